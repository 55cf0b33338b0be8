// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/ready_keys.hpp>

#include <unordered_set>

namespace queen::plugin::fair_scheduler {

/// Whose turn it is: by the shares, by the turns within a share, and by the longest wait.
///
/// Invariant: an inserted entry is in `shares_` or in `rechecks_`.
class Turns {
public:
    using Entry = RankedEntry;

    /// @param uses_key_weights the queue's weights replace Share::weight
    Turns(Nanoseconds max_wait, bool uses_key_weights)
        : max_wait_(max_wait), uses_key_weights_(uses_key_weights) {}

    FairQueue<Entry>& shares() { return shares_; }
    const FairQueue<Entry>& shares() const { return shares_; }
    bool empty() const { return shares_.empty() && rechecks_.empty(); }
    Nanoseconds max_wait() const { return max_wait_; }

    /// @param limits returns the ShareLimits of a new share
    void join(Entry& entry, const Share& share, const auto& limits, SteadyTime now) {
        entry.next_turn = current_turn_ + 1;
        entry.account = &shares_.join(share, limits, now);
        if (!uses_key_weights_) {
            shares_.set_weight(*entry.account, std::max(share.weight, 1U));
        } else if (weights_version_ != 0) {
            unweighted_.insert(&entry);
        }
    }
    void leave(Entry& entry, SteadyTime now) {
        unweighted_.erase(&entry);
        shares_.leave(*entry.account, now);
    }

    void set_key_weight(const Entry& entry, std::uint32_t weight) {
        if (uses_key_weights_) {
            shares_.set_weight(*entry.account, std::max(weight, 1U));
        }
    }
    /// Reads the weights of the new keys, or of all if the weights have changed.
    void read_weights(const Take& take, const ReadyKeys& keys) {
        if (take.keys == nullptr || !uses_key_weights_) {
            return;
        }
        if (std::exchange(weights_version_, take.weights_version) != take.weights_version) {
            for (const auto& [name, entry] : keys.by_name()) {
                set_key_weight(*entry, take.keys->weight_of(name));
            }
        }
        for (const Entry* entry : std::exchange(unweighted_, {})) {
            set_key_weight(*entry, take.keys->weight_of(entry->name));
        }
    }

    /// A leased entry already counts against its share's limit of partitions, so it needs no turn.
    static bool needs_turn(const Entry& entry) {
        return !entry.leased || !entry.account->throttle.limits_partitions();
    }
    /// An entry that needs no turn, or null.
    Entry* recheck() const { return rechecks_.empty() ? nullptr : *rechecks_.begin(); }

    void insert(Entry& entry) {
        if (!needs_turn(entry)) {
            rechecks_.insert(&entry);
            return;
        }
        shares_.insert(*entry.account, entry);
        if (!entry.account->throttle.limited()) {
            entry.unlimited_place =
                unlimited_.emplace_hint(unlimited_.end(), entry.ready_time(), &entry);
        }
    }
    void erase(Entry& entry) {
        if (rechecks_.erase(&entry) == 0) {
            shares_.erase(*entry.account, entry);
        }
        if (const auto place = std::exchange(entry.unlimited_place, std::nullopt)) {
            unlimited_.erase(*place);
        }
    }

    /// @param cost in messages or seconds; negative for a refund
    void serve(const Entry& entry, int level, double cost) {
        if (cost != 0) {
            shares_.serve(*entry.account, level, cost);
        }
    }
    /// A partition makes up for a few turns that it has missed.
    void count_starts(Entry& entry, std::uint64_t messages) {
        constexpr std::uint64_t kMaxOwed = 8; // a guess
        current_turn_ = std::max(current_turn_, entry.next_turn);
        entry.next_turn =
            current_turn_ - std::min(current_turn_ - entry.next_turn, kMaxOwed) + messages;
        starts_in_order_ += messages;
    }

    /// The entry that has waited longest if that is too long, or null.
    Entry* overdue(SteadyTime now) const {
        Entry* longest = unlimited_.empty() ? nullptr : unlimited_.begin()->second;
        return longest != nullptr && now - longest->due() > max_wait_ ? longest : nullptr;
    }
    /// Starts the wait of overdue() again.
    void excuse_overdue(SteadyTime now) {
        auto node = unlimited_.extract(unlimited_.begin());
        Entry& entry = *node.mapped();
        entry.ready.expect_at(now);
        node.key() = entry.ready_time();
        entry.unlimited_place = unlimited_.insert(unlimited_.end(), std::move(node));
    }
    /// Overdue entries get one pop, or with counts one start, in eight, so that the ranking
    /// survives an overload. Call it once for a pop.
    bool take_overdue_turn(const Entry& entry, bool counted) {
        constexpr std::uint64_t kPeriod = 8; // a guess
        return counted ? starts_in_order_ + 1 >= kPeriod && entry.claims == 0
                       : ++overdue_pops_ % kPeriod == 0;
    }
    void end_overdue_turn() { starts_in_order_ = 0; }

private:
    const Nanoseconds max_wait_;
    const bool uses_key_weights_;
    FairQueue<Entry> shares_;
    Entry::ByWait unlimited_; ///< the entries of `shares_` that may become overdue
    std::set<Entry*, ByReadyTime> rechecks_;
    std::unordered_set<Entry*> unweighted_; ///< added since the last read_weights()
    std::uint64_t weights_version_ = 0;
    std::uint64_t current_turn_ = 0;
    std::uint64_t overdue_pops_ = 0;
    std::uint64_t starts_in_order_ = 0; ///< since an overdue entry had its turn
};

} // namespace queen::plugin::fair_scheduler
