// The traffic of one queue without its payloads, and its file format. See
// docs/reference/comparisons.md.
#pragma once
#include "base/result.hpp"
#include "load/workload.hpp"
#include "simulator/simulation.hpp"

#include <set>
#include <span>

namespace queen::bench::replay {

inline constexpr std::size_t kMaxFileBytes = std::size_t{256} << 20U;
/// Parsing a line takes many times its size in memory.
inline constexpr std::size_t kMaxLineBytes = std::size_t{32} << 20U;
inline constexpr std::int64_t kMaxMessages = 5'000'000;
inline constexpr std::int64_t kMaxRuns = 2 * kMaxMessages;
inline constexpr std::int64_t kMaxPartitions = 1'000'000; ///< with and without messages
inline constexpr std::int64_t kMaxGroups = 100;
inline constexpr std::int64_t kMaxMessageBytes = 8 << 20;
inline constexpr std::int64_t kMaxSlots = 100'000;
inline constexpr std::chrono::hours kMaxLength{24 * 31};

struct Arrival {
    std::chrono::microseconds time{}; ///< since the start of the recording
    std::uint32_t partition = 0;      ///< an index into Recording::partitions
    std::uint32_t bytes = 0;          ///< of the payload, as JSON
    std::uint8_t priority = 0;

    // What the first group did with it.
    bool open = false;                               ///< it was waiting or running at the end
    std::optional<std::chrono::microseconds> wait{}; ///< until its first start
    std::uint32_t first_run = 0, runs = 0;           ///< in Recording::runs; those that have ended

    friend bool operator==(const Arrival&, const Arrival&) = default;
};

using Run = conformance::JobTraffic::Run;

struct RecordedSource {
    std::string library; ///< the name of its file; empty if it is unknown
    std::map<std::string, std::string> options{};
};

/// How many of the messages that were delivered have a known wait and duration.
struct Coverage {
    std::int64_t seen = 0, unseen = 0;

    bool sufficient() const { return seen > 0 && seen >= 9 * unseen; }
    /// "1,150 of 1,200 deliveries (95%)"
    std::string text() const;
};

struct Recording {
    std::string queue;
    DeliveryMode delivery = DeliveryMode::cumulative;
    std::vector<std::string> groups;
    std::vector<std::string> partitions; ///< those that received messages
    std::int64_t idle_partitions = 0;
    std::vector<Arrival> arrivals; ///< in the order of their times

    /// Whether the file has the following members, which came with version 3.
    bool describes_queue = false;
    conformance::QueueRules rules;
    RecordedSource source;
    conformance::WorkerPool workers; ///< no slots if they are unknown
    bool workers_estimated = false;  ///< from the most jobs that ran at once
    /// Messages from before `opens` are the opening backlog.
    std::chrono::microseconds opens{}, closes{};
    std::vector<Run> runs;
    /// What the queue has and the file cannot describe, such as "workflows".
    std::set<std::string> unmodelled;

    /// From the opening to the last message.
    Nanoseconds length() const;
    /// "1,200 messages to 30 partitions in 4.5 s, for 2 groups"
    std::string summary() const;
    /// The customer of each partition; see CustomerNames.
    std::vector<std::string_view> customers() const;
    /// The same as a report lists them: those beyond the 50 largest count together as `*`.
    std::vector<std::string_view> listed_customers() const;
    bool has_priorities() const;
    /// Whether its names look like those of hash_names(), which leaves no other mark.
    bool has_hashed_names() const;

    std::span<const Run> runs_of(const Arrival& arrival) const {
        return std::span(runs).subspan(arrival.first_run, arrival.runs);
    }
    bool finished(const Arrival& arrival) const {
        return arrival.runs > 0 && !runs_of(arrival).back().retry_after;
    }
    Coverage coverage() const;
    /// The jobs with all their runs. One that did not finish takes `work_time`, or else runs like a
    /// finished job of its key or queue. The result refers to `partitions`.
    conformance::JobTraffic traffic(std::optional<Nanoseconds> work_time) const;
};

std::string format_recording(const Recording& recording);

/// @param file the name to show in error messages
/// @param text UTF-8 with LF line endings
/// @errors invalid_argument, as `file:line: reason`
Result<Recording> parse_recording(const std::string& file, std::string_view text);

/// Replaces every name with a keyed hash. Partitions that share a prefix still do, and every key
/// keeps its limits and weight. The source loses its options, which may contain names.
void hash_names(Recording& recording, const std::string& key);

} // namespace queen::bench::replay
