// Plays traffic through a real candidate source in virtual time, with a model of the broker, the
// database and the workers. `queen-bench what-if` and `queenctl plugin test` use it.
#pragma once
#include "queue_rules.hpp"
#include "runner.hpp"

#include <span>

namespace queen::conformance {

struct WorkerPool {
    std::int64_t slots = 0; ///< in all processes together
    std::int64_t processes = 1;
    /// With 0, the workers pop and prefetch as the libraries do. Otherwise each slot pops this many
    /// messages from up to `partitions`, and acknowledges them together.
    std::int64_t batch = 0, partitions = 1;
    /// From the end of a job to the start of the next, unless that was prefetched.
    Nanoseconds round_trip = std::chrono::milliseconds(3);
};

/// All times count from the first job's arrival.
struct JobTraffic {
    struct Run {
        Nanoseconds duration;
        std::optional<Nanoseconds> retry_after{}; ///< if it is set, the job's next run follows
    };
    struct Job {
        Nanoseconds stored;
        std::uint32_t key;
        std::uint32_t first_run;
        std::uint8_t priority = 0;
    };
    std::span<const std::string> keys;
    std::vector<Job> jobs{}; ///< in the order of their times
    std::vector<Run> runs{};
    Nanoseconds opens{};   ///< the workers start
    Nanoseconds horizon{}; ///< the simulation stops, even if jobs are left
};

struct Scenario {
    Target source;
    QueueRules rules{};
    bool unordered = true;
    WorkerPool workers{};
    bool guarded = true;                ///< the starvation guard runs
    std::vector<Nanoseconds> reloads{}; ///< when a new instance replaces the source, in order
};

struct JobTimes {
    static constexpr Nanoseconds kNever = Nanoseconds::max();
    Nanoseconds started = kNever; ///< for the first time
    Nanoseconds finished = kNever;
    Nanoseconds worked{};
    std::int64_t worker = 0; ///< the process of its last run
};

struct SimulationResult {
    std::vector<JobTimes> times;         ///< of each job
    bool chose_workers = false;          ///< the source has named a worker for some key
    std::vector<std::string> warnings{}; ///< that the source has logged
};

/// Runs in a child process.
/// @errors invalid_argument: the plugin does not load, crashes, hangs or violates its contract
/// @thread the only thread of the process
Result<SimulationResult> simulate(const Scenario& scenario, const JobTraffic& traffic);

} // namespace queen::conformance
