#pragma once
#include "app/reload_requests.hpp"
#include "base/clock.hpp"
#include "base/result.hpp"
#include "base/ticker.hpp"
#include "settings/settings.hpp"

#include <chrono>
#include <memory>
#include <stop_token>

namespace queen::http {
class Handler;
}

namespace queen::app {

/// The time of a broker. A simulation passes a clock and a ticker that it advances itself.
struct Timing {
    const Clock& clock = SystemClock::instance();
    std::unique_ptr<Ticker> ticker = std::make_unique<TickerThread>(clock);
};

/// The whole broker: database, plugins, pop path, network. start() to stop(), once.
class BrokerApp {
public:
    using Configuration = std::expected<settings::Loaded, settings::Problems>;

    /// @param reloads receives the reload requests that arrive over HTTP; outlives the broker
    /// @param stop asked for: the start ends as soon as it can, what it began is taken down
    /// @errors one clear line each, joined by newlines when several plugins do not fit;
    /// shutting_down when `stop` ended it
    static Result<std::unique_ptr<BrokerApp>> start(const settings::Loaded& loaded,
                                                    ReloadRequests& reloads,
                                                    const std::stop_token& stop,
                                                    Timing timing = {});
    ~BrokerApp(); ///< stop() with no grace when it was not called
    BrokerApp(const BrokerApp&) = delete;
    BrokerApp& operator=(const BrokerApp&) = delete;

    std::uint16_t port() const noexcept;
    /// Takes requests as the HTTP server passes them on.
    http::Handler& handler() const noexcept;
    /// Waits until no task or statement runs. @return a count that grows with each of them
    std::uint64_t wait_until_idle() const;
    /// Applies the routes and candidate sources of a configuration, and logs the outcome.
    /// @return the response body of POST /api/v1/system/reload
    /// @errors invalid_argument, with one line per problem; nothing has changed then
    /// @thread main
    Result<std::string> reload(const Configuration& loaded);
    /// Parked pops are answered empty, answers in flight go out, statements that run end; then the
    /// threads and an embedded database stop. What takes longer than `grace` is cut off.
    void stop(std::chrono::milliseconds grace);

private:
    struct Parts;
    explicit BrokerApp(std::unique_ptr<Parts> parts);
    std::unique_ptr<Parts> parts_;
};

} // namespace queen::app
