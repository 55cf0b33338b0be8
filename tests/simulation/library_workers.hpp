#pragma once
#include "simulation/simulated_queue.hpp"

#include <deque>
#include <map>
#include <random>

namespace queen::test {

/// Workers that behave like those of the libraries: they report their slots, refill each as it
/// becomes free, and do not wait for their acks.
class LibraryWorkers {
public:
    using Milliseconds = std::chrono::milliseconds;

    struct Options {
        int workers = 1;
        int slots = 10;    ///< of each
        bool next = false; ///< acks carry the next pop; otherwise it overtakes them
        bool prefetch = false;
        Milliseconds stall{0}; ///< one ack request in ten takes effect this much later
        std::function<Milliseconds(const PoppedJob&, int worker)> duration;
        /// Called with the jobs of a pop, before they count as held.
        std::function<void(const std::vector<PoppedJob>&)> on_pop{};
    };
    struct Run {
        PoppedJob job;
        int worker;
        Milliseconds start, end;
    };

    LibraryWorkers(SimulatedCluster& cluster, const SimulatedQueue& queue, Options options);
    LibraryWorkers(const LibraryWorkers&) = delete;
    LibraryWorkers& operator=(const LibraryWorkers&) = delete;

    /// Ends a worker's long poll, and reports that it has stopped.
    void stop(int worker);

    const std::vector<Run>& runs() const { return runs_; }
    /// The jobs of a key that are running or prefetched.
    int held(const std::string& key) const { return held_.contains(key) ? held_.at(key) : 0; }
    /// The seconds for which a key's jobs run in a period.
    double worked(const std::string& key, Milliseconds from, Milliseconds to) const;

private:
    struct Worker {
        int number;
        std::string id = "w" + std::to_string(number);
        int running = 0;
        bool popping = false;
        Milliseconds usual{0};
        std::deque<PoppedJob> fetched{};
        std::vector<PoppedJob> finished{};
        std::stop_source stopped{};
    };

    void report(Worker& worker);
    int demand(const Worker& worker) const;
    void pop(Worker& worker);
    void receive(Worker& worker, const http::Reply& reply);
    void start_jobs(Worker& worker);
    void finish(Worker& worker, PoppedJob job, Milliseconds duration);
    void send_acks(Worker& worker);

    SimulatedCluster& cluster_;
    const SimulatedQueue& queue_;
    const Options options_;
    std::mt19937 random_{static_cast<std::uint32_t>(options_.slots)};
    std::deque<Worker> workers_;
    std::vector<Run> runs_;
    std::map<std::string, int> held_;
};

} // namespace queen::test
