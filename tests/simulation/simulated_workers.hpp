#pragma once
#include "simulation/simulated_queue.hpp"

#include <map>
#include <random>

namespace queen::test {

/// Workers that each pop a batch, run its jobs side by side, and pop again when all have ended.
/// They are spread over the brokers, and each ack goes to any broker.
class SimulatedWorkers {
public:
    struct Options {
        int workers = 1;
        int batch = 1;
        std::size_t jobs = SIZE_MAX; ///< they stop after this many starts
        std::map<std::string, std::chrono::milliseconds> durations{}; ///< by key
    };
    static constexpr std::chrono::milliseconds kUsualDuration{100};

    SimulatedWorkers(SimulatedCluster& cluster, const SimulatedQueue& queue, Options options);
    SimulatedWorkers(const SimulatedWorkers&) = delete;
    SimulatedWorkers& operator=(const SimulatedWorkers&) = delete;

    bool done() const { return starts_.size() >= options_.jobs; }
    /// The key of each started job, in order.
    const std::vector<std::string>& starts() const { return starts_; }
    /// The part of the workers' time that a key has had, from start number `first` on.
    double share_of(const std::string& key, std::size_t first = 0) const;

private:
    std::chrono::milliseconds duration_of(const std::string& key) const;
    void pop(std::size_t worker);
    void run(std::size_t worker, const std::vector<PoppedJob>& jobs);

    SimulatedCluster& cluster_;
    const SimulatedQueue& queue_;
    const Options options_;
    std::mt19937 random_{static_cast<std::uint32_t>(options_.workers)};
    std::vector<std::string> starts_;
};

} // namespace queen::test
