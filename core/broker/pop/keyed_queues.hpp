// What a source needs to share a keyed queue's workers, and cannot learn from its claims.
#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "broker/cache_pruner.hpp"
#include "broker/claims/pop_request.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// The weights of a queue's keys, by the rules of queen._key_weight.
class KeyWeights {
public:
    struct Rule {
        bool declared, prefix;
        std::string key;
        std::int32_t weight;
    };
    explicit KeyWeights(std::span<const Rule> rules = {});

    std::uint32_t of(std::string_view key) const;
    /// A hash of the rules; 0 for none.
    std::uint64_t version() const { return version_; }

private:
    struct Layer {
        std::map<std::string, std::uint32_t, std::less<>> keys, prefixes;
        std::set<std::size_t, std::greater<>> prefix_sizes;
    };
    std::array<Layer, 2> layers_; ///< the operator's, and then the declared ones
    std::uint64_t version_ = 0;
};

struct KeyedQueue {
    std::uint64_t slots = 0; ///< of the live workers, within the queue's limit
    KeyWeights weights{};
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
    std::uint32_t weight_of(std::string_view key) const override { return queue_->weights.of(key); }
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
