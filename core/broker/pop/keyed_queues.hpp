// What a source needs to share a keyed queue's workers, and cannot learn from its claims.
#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "broker/cache_pruner.hpp"
#include "broker/claims/pop_request.hpp"
#include "model/key_weights.hpp"

#include <queen/plugin/candidates.hpp>

#include <memory>
#include <mutex>
#include <unordered_map>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

struct KeyedQueue {
    std::uint64_t slots = 0; ///< of the live workers, within the queue's limit
    KeyWeights weights;
};

/// Caches a KeyedQueue for each queue. One pop reads it again when it is a few seconds
/// old, and the others meanwhile use the old one.
/// Locks: `mutex_` is a leaf.
/// @thread any
class KeyedQueues {
public:
    KeyedQueues(store::Database& database, const Clock& clock)
        : database_(database), clock_(clock) {}

    /// Never null. If the read fails, the result is the previous one.
    /// @param contended several keys are waiting; otherwise nothing is worth a query
    Task<std::shared_ptr<const KeyedQueue>> get(const PopRequest& pop, bool contended,
                                                SteadyTime deadline);

private:
    struct Cached {
        std::shared_ptr<const KeyedQueue> queue = std::make_shared<KeyedQueue>();
        SteadyTime expires{}, used{};
    };
    Task<Result<Cached>> read(const PopRequest& pop, SteadyTime deadline);

    store::Database& database_;
    const Clock& clock_;
    std::mutex mutex_;
    std::unordered_map<std::string, Cached> cache_;
    CachePruner pruner_;
};

/// Serves a source during the takes of one poll.
class PollKeys final : public plugin::Keys {
public:
    explicit PollKeys(std::shared_ptr<const KeyedQueue> queue) : queue_(std::move(queue)) {}

    void add_to(plugin::Take& take);
    std::span<const queen_weight> weights() const override { return queue_->weights.table(); }
    void recount(const Uuid& partition_id) override;

    bool has_recounts() const { return !asked_.empty(); }
    /// Reads the counts that the source has asked for, and reports them. After a failure, the
    /// source asks again or learns them from its next reseed.
    Task<> report_recounts(store::Database& database, plugin::CandidateSource& source,
                           plugin::Scope scope, SteadyTime deadline);

private:
    const std::shared_ptr<const KeyedQueue> queue_;
    std::vector<Uuid> asked_;
};

} // namespace queen::broker
