// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/detail/ranked_state.hpp>

namespace queen::plugin::detail {

/// The scheduling policy: which key gets the next job of one pop.
class KeyChoice {
public:
    using Entry = RankedEntry;
    using Targets = Placements<Entry>::Targets;

    /// @param counted the pop's offers have counts
    KeyChoice(RankedState& state, const Take& take, bool counted, SteadyTime now)
        : state_(state), shares_(state.turns.shares()), take_(take), now_(now), counted_(counted),
          targets_(state.places() ? Placements<Entry>::targets_of(take) : Targets()) {}

    /// @param first the pop has no offer yet
    /// @return null if the pop may take no key
    Entry* next(bool first) {
        Entry* reserved = state_.reserved.front(take_.consumer);
        Entry* chosen = fair();
        if (chosen == nullptr) {
            return reserved == nullptr && first ? abandoned() : reserved;
        }
        if (Entry* longest = first ? overdue() : nullptr) {
            chosen = longest;
        }
        return reserved != nullptr && reserved->key() < chosen->key() ? reserved : chosen;
    }

    /// The workers and labels to which the pop belongs.
    const Targets& targets() const { return targets_; }
    /// Whether the first key went ahead of its rank.
    bool served_overdue() const { return served_overdue_; }

private:
    bool may_take(const Entry& entry) const {
        return !entry.placement || entry.placement->allows(targets_);
    }

    /// The key whose turn it is among those that the pop may take, or null.
    Entry* fair() {
        Entry* next = within_slots([&](const Entry& entry) { return may_take(entry); });
        // Many entries for other workers may hide this one's.
        return next != nullptr || shares_.empty() ? next : state_.placed.oldest_for(targets_);
    }

    /// The first accepted key. One that has its share of the slots lets the others of its priority
    /// go first.
    Entry* within_slots(const auto& accepts) {
        Entry* next = by_time(accepts);
        if (next == nullptr || !has_its_slots(*next)) {
            return next;
        }
        Entry* other = by_time([&](const Entry& entry) {
            // An old count is refreshed before it excludes the entry.
            return accepts(entry) && (!has_its_slots(entry) || is_charge_due(entry));
        });
        return other != nullptr && other->level == next->level ? other : next;
    }
    bool has_its_slots(const Entry& entry) const {
        return state_.usage.has_its_slots(entry, shares_.part_of(*entry.account));
    }

    /// The first accepted key after its running jobs have been charged their time so far. A count
    /// that may keep a key from a claim is checked in the database.
    Entry* by_time(const auto& accepts) {
        Entry* next = shares_.front(accepts);
        for (int i = 0; i < RankedState::kMaxSteps && next != nullptr && is_charge_due(*next);
             ++i) {
            next->charged_at = now_;
            const double seconds = next->ledger.charge_until(now_);
            state_.turns.serve(*next, next->ledger_level, seconds);
            if (seconds > 0 || has_its_slots(*next)) {
                state_.recounts.doubt(*next);
            }
            next = shares_.front(accepts);
        }
        return next;
    }
    bool is_charge_due(const Entry& entry) const {
        return state_.usage.counts_slots() && state_.recounts.is_due(entry, now_);
    }

    /// The key that has waited longest if it goes ahead of its rank, or null.
    Entry* overdue() {
        Entry* longest = state_.turns.overdue(now_);
        if (longest == nullptr || !may_take(*longest)) {
            return nullptr;
        }
        if (state_.policy.ranking().shares_time() && longest->running > 0) {
            state_.turns.excuse_overdue(now_); // it has its share of the workers
            return nullptr;
        }
        served_overdue_ = state_.turns.take_overdue_turn(*longest, counted_);
        state_.policy.counters().overdue += served_overdue_ ? 1 : 0;
        return served_overdue_ ? longest : nullptr;
    }

    /// A key of another consumer that is far behind, or null.
    Entry* abandoned() const {
        return state_.reserved.surplus([&](const Entry& entry) {
            return now_ - entry.backlog.oldest > state_.turns.max_wait();
        });
    }

    RankedState& state_;
    const FairQueue<Entry>& shares_;
    const Take& take_;
    const SteadyTime now_;
    const bool counted_;
    const Targets targets_;
    bool served_overdue_ = false;
};

} // namespace queen::plugin::detail
