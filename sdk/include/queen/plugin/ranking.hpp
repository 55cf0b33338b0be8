// queen/plugin/ranking.hpp - the decisions that a ranking strategy makes. Derive from RankedSource
// in ranked_source.hpp, which supplies everything else.
#pragma once
#include <queen/plugin/candidates.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace queen::plugin {

/// A partition that has messages for a consumer group. The views are valid during the call.
struct PendingPartition {
    Scope scope;
    std::string_view name;
    Backlog backlog; ///< an estimate, which each claim and reseed corrects
    std::int32_t queue_priority = 0;
    std::uint64_t running = 0; ///< its leased messages, in a queue without ordering
};

/// A set of partitions. Shares with a backlog receive messages in proportion to their weights.
struct Share {
    std::string name;
    std::uint32_t weight = 1; ///< at least 1, and the same for all partitions of the share
};

/// @thread any. Calls run under a lock, so they must be quick and must not call the source.
class Ranking {
public:
    virtual ~Ranking() = default;
    /// Within a share, the lowest rank is served first, and equal ranks are served oldest first.
    /// In a keyed queue, equal ranks within a named share take turns instead.
    /// The result is cached until the argument changes, so do not base it on the current time.
    virtual double rank(const PendingPartition& partition) const = 0;
    /// Assigns a partition to a share. By default, all partitions are in the same one.
    virtual Share share(const Scope&, std::string_view /*partition*/) const { return {}; }
    /// Whether a share with a higher waiting priority goes before the others. If not, priorities
    /// only order the partitions within a share. The result must not change.
    virtual bool priorities_span_shares() const noexcept { return true; }
    /// Whether the rank depends on the running jobs. Equal ranks then take turns, and each job of a
    /// pop is chosen separately also in a queue without keys. The result must not change.
    virtual bool evens_running_jobs() const noexcept { return false; }
    /// Whether the shares divide the workers' time and not the messages. Under a queue's rate they
    /// divide its starts. The result must not change.
    virtual bool shares_time() const noexcept { return false; }
    /// Whether a share has the weight that the queue stores for its key, in place of Share::weight.
    /// The result must not change.
    virtual bool uses_key_weights() const noexcept { return false; }
};

} // namespace queen::plugin
