#pragma once
#include "app/broker_app.hpp"
#include "harness/temp_directory.hpp"
#include "http/server/message.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"

#include <functional>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

namespace queen::test {

enum class Topology { one_broker, two_brokers, two_with_mesh };

std::string name_of(Topology topology);

/// Brokers over a new database, in virtual time.
///
/// Invariant: time stands still while a broker runs a task or a statement.
/// @thread the test's, which also runs every callback
class SimulatedCluster {
public:
    struct Options {
        Topology topology = Topology::one_broker;
        std::string source;         ///< the plugin that serves every queue; empty: the defaults
        std::string source_options; ///< YAML, without the braces
        std::string settings;       ///< more lines of the configuration
    };
    struct Request {
        std::size_t broker;
        std::string method;
        std::string target; ///< after /api/v1, with the query
        std::string body{};
    };
    using OnReply = std::function<void(const http::Reply&)>;

    explicit SimulatedCluster(const Options& options);
    ~SimulatedCluster();

    std::size_t brokers() const { return brokers_.size(); }
    /// The time since the start.
    std::chrono::milliseconds now() const;

    /// Starts a request. @param gone closes its connection
    void send(Request request, OnReply on_reply, std::stop_token gone = {});
    /// Runs until a request has its response. Do not call it from a callback.
    /// @return the body
    /// @throws std::runtime_error unless the request succeeds
    std::string call(Request request);
    /// @return the first value of the result
    std::string sql(const std::string& query) { return database_.sql(query); }

    /// Calls `action` later, when the brokers have done everything else that is due by then.
    void after(std::chrono::milliseconds delay, std::function<void()> action);
    void run_for(std::chrono::milliseconds duration);

private:
    struct Broker;
    class Exchange;

    std::string configuration(const Options& options, std::size_t index) const;
    void run_until_idle();
    void set_time(SteadyTime time);

    const std::string conninfo_ = installed_database();
    ManualDatabase database_{conninfo_};
    TempDirectory folder_;
    ManualClock clock_{SystemClock::instance().now()}; ///< both clocks start at the real time
    const SteadyTime start_ = clock_.now();
    ManualTicker callbacks_{clock_};
    std::vector<std::unique_ptr<Broker>> brokers_;
};

} // namespace queen::test
