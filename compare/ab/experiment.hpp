// The plan and the raw results of an A/B comparison. In every pair, A comes first.
#pragma once
#include "load/workload.hpp"
#include "replay/recording.hpp"

#include <array>
#include <map>
#include <memory>
#include <optional>

namespace queen::bench::ab {

inline constexpr std::int64_t kMaxRounds = 1'000;
/// A side rests for two slices in a row, and the hot-list drops a ring after 30 s of rest.
inline constexpr std::chrono::seconds kLongestSlice{10};

/// What a side's broker has loaded.
struct Loaded {
    std::string id, version, path; ///< of the plugin
    std::string broker_version;
    bool is_isolated = false;
    std::map<std::string, std::string> options;        ///< all of the plugin's, as YAML values
    std::map<std::string, std::string> broker_options; ///< those that are not at their default
};

struct Side {
    std::string label;   ///< printable, and different from the other side's
    std::string plugin;  ///< path of the library, as the broker's configuration takes it
    std::string options; ///< a YAML map
    std::string config;  ///< the complete broker configuration
    Loaded loaded;       ///< empty until its broker has started
};

/// One side's measurements in one round. The costs cover the whole round, so they include
/// background work that the side does while the other side has the traffic.
struct Round {
    double seconds = 0;
    double traffic_seconds = 0; ///< from the first push to the last acknowledgement
    double messages = 0;
    double p50_ms = 0, p99_ms = 0;
    double statements = 0;
    double scans = 0;                        ///< statements that searched for a pop's partitions
    double broker_cpu = 0, postgres_cpu = 0; ///< seconds

    struct Part {
        double share = 0; ///< of its group's deliveries while the producers ran, in percent
        double p50_ms = 0, p99_ms = 0;
        double time = 0; ///< like `share`, of the time that the consumers worked
        double p95_ms = 0;
    };
    std::map<std::pair<std::string, std::string>, Part> parts{}; ///< by group and prefix
    double handovers = 0;       ///< the batches that went to another consumer, in percent
    double typical_wait_ms = 0; ///< see kTypicalWait

    // See Case::probed.
    double empty_poll_ms = 0; ///< CPU
    double highest_rate = 0;  ///< messages per second
};

enum class Status { completed, too_slow, failed };

/// One side's results in one case.
struct Outcome {
    Status status = Status::completed;
    std::string reason; ///< why it did not complete
    bool warm = false;  ///< the source had read its initial state before the first round
    std::vector<Round> rounds;
    std::int64_t verified = 0; ///< deliveries, including those of the warm-up
    std::int64_t reseeds = 0;
    std::int64_t failed_requests = 0;
    std::map<std::string, double> contract_violations; ///< by kind
    std::map<std::string, double> statement_seconds;   ///< by statement name

    bool completed() const noexcept { return status == Status::completed; }
};

/// A recording. Each round plays all of it to both sides, because a part would lack its backlog.
struct Replay {
    replay::Recording recording;
    double speed = 1;
    bool has_customers = false; ///< or priorities; the report then has several rows for a group
    std::vector<std::string> assumptions;
    std::string missing_evidence; ///< unless it is empty, no side wins

    Nanoseconds length() const {
        return std::chrono::round<Nanoseconds>(recording.length() / speed);
    }
};

struct MachineLoad {
    double average = 0;        ///< the one-minute load average before the first round
    double others_percent = 0; ///< of all CPUs, used by other processes during the rounds
};

/// A workload, or one point of a sweep.
struct Case {
    Workload workload;                    ///< its duration covers all rounds of both sides
    std::int64_t idle_consumers = 0;      ///< if set, they replace the workload's traffic
    std::shared_ptr<const Replay> replay; ///< if set, it replaces the workload's messages
    std::array<Outcome, 2> outcomes;
    std::optional<MachineLoad> load; ///< missing unless a side completed
    std::string deciding{};          ///< the key of the metric that the user chose; may be empty
    /// Further rounds measure an empty poll and the highest rate, which a fixed rate hides.
    bool probed = false;

    /// Whether the producers push as fast as the consumers allow.
    bool closed_loop() const noexcept { return workload.rate == 0 && !replay; }
    bool idle() const noexcept { return idle_consumers > 0; }
    /// The position on the axis of a sweep.
    std::int64_t size() const noexcept { return idle() ? idle_consumers : workload.partitions; }
};

/// A single case, or the cases of a sweep in ascending order of size.
struct Series {
    std::string axis; ///< what a sweep varies, such as "partitions"; empty for a single case
    std::vector<Case> cases;
};

struct Experiment {
    std::array<Side, 2> sides;
    std::string queend; ///< see Deployment::Options
    std::uint64_t seed = 0;
    std::int64_t rounds = 0;
    Nanoseconds grace{}; ///< time to deliver the remaining messages at the end of a round
    std::string machine;
    std::string command; ///< a shell command that repeats the experiment
    std::vector<Series> series;

    /// How long one side's producers run in one round.
    Nanoseconds slice(const Case& test) const {
        return test.replay ? test.replay->length() : test.workload.duration / (2 * rounds);
    }
};

} // namespace queen::bench::ab
