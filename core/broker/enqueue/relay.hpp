#pragma once
#include "base/workers.hpp"
#include "broker/enqueue/conflicts.hpp"
#include "broker/enqueue/staging.hpp"
#include "model/segment.hpp"

#include <map>
#include <mutex>
#include <stop_token>

namespace queen::metrics {
struct Activity;
}

namespace queen::broker {

class Announcer;
class Timers;
class DedupCache;
class WorkProbe;

/// Moves the messages of queen.enqueue from the staging table into their partitions. Every broker
/// runs one. The database lets one of them append a row, and keeps their order.
///
/// A row leaves the table only in the transaction that stores it, or as a duplicate. A partition
/// that cannot be written is set aside for a while, with all its rows, so that the other partitions
/// go on.
///
/// Locks: `mutex_` is a leaf.
/// @thread stats(): any. The rest: worker, one task at a time.
class Relay {
public:
    struct Dependencies {
        store::Database& database;
        Announcer& announcer;
        Timers& timers;
        Originals& originals;
        metrics::Activity& activity;
        Ticker& ticker;
        Workers& workers;
        const Clock& clock;
        const Cipher* cipher;          ///< null: the broker has no key
        DedupCache* dedup;             ///< null: the database compares the whole window
        std::function<bool()> enabled; ///< false while nothing may be stored
        std::function<void(const std::string&)> warn;
    };
    struct Options {
        std::chrono::milliseconds interval{50};
        int zstd_level = kDefaultZstdLevel;
        std::int32_t batch_messages = 2000; ///< a guess, as is the size
        std::int64_t batch_bytes = 8 << 20;
    };
    struct Stats {
        StagingBacklog backlog{};  ///< of all brokers; a few seconds old
        std::uint64_t relayed = 0; ///< messages that this broker stored
        std::uint64_t failures = 0;
    };
    /// What a round found, in ascending order of precedence.
    enum class Progress {
        unused,    ///< no application calls queen.enqueue
        idle,      ///< no message that it could relay
        caught_up, ///< it has dealt with all that it read, and there were no more
        more,      ///< another round should follow at once
        lost,      ///< another broker is relaying the same messages
    };

    Relay(Dependencies dependencies, Options options);

    /// Most installations never call queen.enqueue. Until the first call, the relay waits for the
    /// probe, which should run at least once in this many intervals.
    static constexpr int kUnusedSpacing = 5;

    /// Relays until a stop is requested.
    Task<> run(WorkProbe& probe, std::stop_token stop);
    /// Relays one batch.
    Task<Result<Progress>> relay_once(std::vector<StagingTarget> skipped = {});
    Stats stats() const;

private:
    /// A partition's messages, ready to be appended.
    struct Packed {
        struct Row {
            const StagedMessage* message;
            std::uint32_t frame;
        };
        const StagedPartition* partition;
        PushSegment segment;
        std::vector<Row> rows{};
    };

    Task<SteadyTime> run_round(WorkProbe& probe, std::stop_token stop);
    Task<Result<Progress>> poll();
    Task<> measure_backlog();
    Task<> schedule(const StagedPartition& partition);
    Packed pack(const StagedPartition& partition);
    Task<Result<Progress>> append(std::span<const Packed> batch, AppendMode mode,
                                  std::vector<Packed>& to_wait_for);
    Progress apply(std::span<const Packed> batch, std::span<const PushOutcome> outcomes,
                   std::vector<Packed>& to_wait_for);
    void note_duplicates(const Packed& packed, const PushOutcome& outcome);
    Task<> reject_duplicates();
    void set_aside(StagingTarget target, std::chrono::seconds time, std::string_view reason);
    void report_failure(const std::string& line);

    const Dependencies with_;
    const Options options_;
    const SegmentPacker packer_;
    Uuid7 ids_;
    std::map<StagingTarget, SteadyTime> set_aside_; ///< until when
    SteadyTime next_measurement_{}, next_warning_{}, in_use_until_{};
    SteadyTime next_overtaking_ = SteadyTime::min();
    std::vector<StagingTarget> last_queues_;  ///< of the latest batch
    std::vector<StagedDuplicate> duplicates_; ///< of the current batch, to which they refer
    bool idle_ = true;                        ///< the last round found nothing

    mutable std::mutex mutex_;
    Stats stats_;
};

} // namespace queen::broker
