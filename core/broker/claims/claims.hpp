// The arguments of a claim, and the claims that scan. ConsumerBatches runs the others.
#pragma once
#include "base/task.hpp"
#include "broker/claims/claim_result.hpp"
#include "broker/claims/pop_request.hpp"
#include "store/arguments.hpp"

namespace queen::store {
class Database;
}

namespace queen::broker {

/// The limits and options of one claim.
struct ClaimTerms {
    store::Tenant tenant;
    store::Text consumer_group, lease;
    std::int32_t messages, partitions;
    std::int64_t bytes;         ///< uncompressed
    std::int32_t lease_seconds; ///< 0: the queue's
    bool auto_ack;
    store::Text subscription_mode;
    std::string subscription_from;
    std::optional<bool> conflate;
    std::int32_t max_deliveries = 0; ///< see PopRequest
    bool skip_window = false;        ///< the source has already waited for windowBuffer
    std::int32_t first_candidate = 0, last_candidate = 0; ///< set by ConsumerBatches
    bool wants_load = false; ///< also read CandidateState::backlog and CandidateState::running
    QUEEN_SQL_ROW(pop_v2, tenant, consumer_group, lease, messages, partitions, bytes, lease_seconds,
                  auto_ack, subscription_mode, subscription_from, conflate, skip_window,
                  first_candidate, last_candidate, max_deliveries)
};

/// What a claim does with the count of a partition whose cursor stays locked; see StuckCursors.
enum class OnStall {
    deal,   ///< gives it to the other candidates
    report, ///< keeps it, and returns even if it has nothing
    wait    ///< keeps it, and waits for the lock if it has nothing
};

/// How many messages a source wants from each candidate.
struct ClaimCounts {
    std::span<const std::int32_t> counts{};
    bool ignores_priorities = false;
    OnStall on_stall = OnStall::deal;
};

/// A claim among named partitions of one queue.
struct ListClaim {
    ClaimTerms terms;
    std::string_view queue;
    std::span<const std::string> partitions; ///< distinct; at least one
    std::span<const std::int32_t> counts{};  ///< one for each partition, or none
    bool ignores_priorities = false;         ///< when it grants the counts
    bool pinned = false;                     ///< the client named the partition; for metrics
    bool shared = false;                     ///< the queue probably has no ordering
    OnStall on_stall = OnStall::deal;
};

/// What a scan does after it has registered the group.
enum class Scan {
    full,   ///< claims among all partitions
    recent, ///< claims among the 10,000 most recently written partitions
    queues  ///< claims nothing, and fills ClaimResult::pending_queues
};

/// Lets the database find the candidates, in the request's queue or under its labels.
Task<Result<ClaimResult>> claim_by_scan(store::Database& database, const PopRequest& request,
                                        ClaimTerms terms, Scan extent, SteadyTime deadline);

/// Records where the group starts, without claiming. Creates the partition of a pinned pop.
/// @param mode "all" or "new"
Task<Result<void>> subscribe(store::Database& database, const PopRequest& request,
                             std::string_view mode, SteadyTime deadline);

} // namespace queen::broker
