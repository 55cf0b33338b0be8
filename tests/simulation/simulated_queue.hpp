#pragma once
#include "simulation/simulated_cluster.hpp"

#include <span>
#include <string>
#include <vector>

namespace queen::test {

struct PoppedJob {
    std::string key;
    std::string id;    ///< its transaction id, which is also the id of a tracked job
    std::string fence; ///< the JSON members by which a request names this delivery
};

/// The jobs in the response to a pop, or to an ack with a pop.
std::vector<PoppedJob> jobs_in(const http::Reply& reply);

/// Writes the requests for one queue. `members` are more JSON members, each after a comma.
class SimulatedQueue {
public:
    using Request = SimulatedCluster::Request;

    explicit SimulatedQueue(std::string name) : name_(std::move(name)) {}

    const std::string& name() const { return name_; }
    /// The id of the next pushed job.
    std::string next_id() const { return "j" + std::to_string(pushed_); }

    /// @param options JSON members
    Request configure(std::size_t broker, const std::string& options) const;
    Request push(std::size_t broker, const std::string& key, int count = 1,
                 const std::string& members = {});
    /// A long poll, as the libraries make it.
    Request pop(std::size_t broker, int batch) const;
    static Request ack(std::size_t broker, std::span<const PoppedJob> jobs,
                       const std::string& status = "completed", const std::string& members = {});
    /// @param path after that of the queue
    Request operate(std::size_t broker, const std::string& method, const std::string& path,
                    const std::string& body = "{}") const;

private:
    std::string name_;
    int pushed_ = 0;
};

} // namespace queen::test
