#pragma once
#include "base/clock.hpp"
#include "broker/claims/queue_traits.hpp"
#include "broker/segment_cache.hpp"
#include "model/offset_range.hpp"
#include "model/segment.hpp"
#include "store/fields.hpp"

#include <queen/plugin/candidates.hpp>

#include <chrono>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// The claimed frames of one segment.
struct ClaimedSegment {
    Offset base{-1};
    std::uint32_t start = 0; ///< the first claimed frame
    std::uint32_t take = 0;  ///< the number of claimed frames
    WallTime created_at{};
    std::int32_t attempt = 1; ///< the number of deliveries of these frames, this one included
    std::uint32_t frames = 0; ///< of the whole segment
    std::string blob;         ///< unless it is `shared`
    SegmentPtr shared{};
    std::int32_t priority = 0;
    std::int32_t failures = 0; ///< their earlier `failed` acks; 0 in a cumulative batch
    std::optional<WallTime> first_delivered_at{}; ///< see date_lost_deliveries()
    // decrypt_batches() sets these two.
    std::shared_ptr<const DecodedSegment> decoded{};
    /// Of the claimed frames, if any is encrypted; nullopt for one that no key decrypts.
    std::vector<std::optional<std::string>> plaintexts{};

    std::size_t size() const noexcept {
        return shared ? shared->size() : stated_segment_size(blob);
    }
    Decoded decode() const {
        return decoded ? Decoded(decoded) : shared ? shared->decode() : decode_segment(blob);
    }
};

struct ClaimedJob {
    Offset offset{-1};
    std::string id;
    bool has_steps = false;
    std::int32_t attempts = 0, failures = 0; ///< from before it was last suspended
    QUEEN_SQL_ROW(claimed_job_v2, offset, id, has_steps, attempts, failures)
};

/// The batch that a claim took from one partition.
struct ClaimedPartition {
    enum class Mode {
        cumulative, ///< the messages are consecutive
        individual,
        shared ///< individual, and other pops can go on claiming the partition
    };

    std::size_t messages() const noexcept {
        std::size_t count = 0;
        for (const ClaimedSegment& segment : segments) {
            count += segment.take;
        }
        return count;
    }

    std::string queue;
    std::string partition;
    Uuid partition_id;
    Mode mode = Mode::cumulative;
    std::optional<std::chrono::milliseconds> lease_left; ///< nullopt if auto-ack has consumed it
    bool drained = false;                                ///< the batch ends with the last message
    bool last_delivery = false; ///< its only message may be what kills its consumers
    std::vector<ClaimedSegment> segments;
    std::map<Offset, ClaimedJob> jobs{};    ///< the tracked ones
    std::vector<OffsetRange> expired{};     ///< the messages whose previous lease has expired
    std::vector<OffsetRange> interrupted{}; ///< those that a consumer has started and postponed
};

/// Messages that have reached their queue's maxDeliveries, and the lease that a pop has on them.
struct Exhausted {
    std::string_view tenant, group, lease_id;
    const ClaimedPartition& batch;
};

/// What a claim found for one candidate. Candidates that it did not reach have none.
struct CandidateState {
    enum class Kind { took, empty, leased } kind = Kind::empty;
    std::string partition;
    Uuid partition_id;
    /// The queue has no ordering, and messages of the partition are hidden. It is never `leased`.
    bool shared = false;
    std::chrono::milliseconds left{0};        ///< leased or shared: until a message may be visible
    std::optional<plugin::Backlog> backlog{}; ///< without the batch that was taken
    bool locked = false;               ///< another transaction had its cursor or the queue's limit
    std::int32_t waiting_priority = 0; ///< the highest among the messages that are left
    std::optional<plugin::Running> running{}; ///< read with the backlog
    bool stalled = false;                     ///< locked, and a claim has waited for it in vain
};

struct ClaimResult {
    std::vector<ClaimedPartition> partitions;
    std::vector<CandidateState> states;
    /// Leased messages that have reached maxDeliveries, and must not be delivered.
    std::vector<ClaimedPartition> exhausted{};
    bool unordered = false; ///< the claim has shown that the queue has no ordering
    bool registered = true; ///< the group, in this queue
    // The queue's settings; zero for a discovery.
    std::chrono::seconds delay{0}, window{0};
    std::chrono::milliseconds min_pop_wait{0};
    bool conflates = false;           ///< the group takes only the newest message of a partition
    bool conflation_conflict = false; ///< and the pop asked for the opposite
    std::vector<std::string> pending_queues{}; ///< with claimable messages, in random order
    bool has_queue = true;                     ///< false also for a discovery
    std::optional<QueueTraits> traits{};
    std::optional<std::chrono::milliseconds> full_for{}; ///< the queue's limit has no room left
};

} // namespace queen::broker
