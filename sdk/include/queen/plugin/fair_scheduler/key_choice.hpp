// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/ranked_state.hpp>

namespace queen::plugin::fair_scheduler {

/// The scheduling policy: which key gets the next job of one pop.
class KeyChoice {
public:
    using Entry = RankedEntry;
    using Targets = Placements<Entry>::Targets;

    /// @param counted the pop's offers have counts
    KeyChoice(RankedState& state, const Take& take, bool counted, SteadyTime now)
        : state_(state), shares_(state.turns.shares()), take_(take), now_(now), counted_(counted),
          targets_(state.places() ? Placements<Entry>::targets_of(take) : Targets()) {
        state.preferred.polled(targets_, now);
    }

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
        } else if (Entry* own = own_instead_of(*chosen)) {
            chosen = own;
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

    /// A key that may go ahead of one that prefers another worker, or null. That worker will come
    /// for its key. If it cannot keep up, its key falls too far behind, and moves.
    Entry* own_instead_of(const Entry& fair) {
        const bool shares_time = state_.policy.ranking().shares_time();
        if (!fair.preference || fair.waiting_priority > 0 ||
            !(shares_time || state_.policy.ages_own_partitions())) {
            return nullptr;
        }
        // A worker does not poll while all its slots are busy.
        const std::chrono::duration<double> busy(2 * state_.usage.expected_seconds(fair));
        const auto since =
            now_ - state_.policy.consumer_timeout() - std::chrono::ceil<Nanoseconds>(busy);
        const auto is_own = [&](const Entry& entry) {
            return !state_.preferred.is_foreign(*entry.preference, since) && may_take(entry);
        };
        if (is_own(fair)) {
            return nullptr;
        }
        Entry* own = within_slots(is_own);
        own = own != nullptr ? own : state_.preferred.least_served(targets_);
        if (own == nullptr || own->level != fair.level || own->account->resumes_at) {
            return nullptr;
        }
        return (shares_time ? is_within_slack(*own, fair) : leads_if_aged(*own, fair)) ? own
                                                                                       : nullptr;
    }
    bool is_within_slack(const Entry& own, const Entry& fair) const {
        constexpr double kSlackJobs = 4; // in simulations with caches, fewer lose hits
        const Usage& usage = state_.usage;
        const double job = std::min(usage.job_cost(*own.account), usage.job_cost(*fair.account));
        return shares_.lead(*own.account, *fair.account) <= kSlackJobs * job;
    }
    bool leads_if_aged(const Entry& own, const Entry& fair) const {
        if (own.account != fair.account) {
            return false;
        }
        PendingPartition aged = state_.describe(own);
        aged.backlog.oldest -= state_.placement_wait;
        return std::pair(state_.policy.rank(aged), aged.backlog.oldest) <
               std::pair(fair.rank, fair.backlog.oldest);
    }

    /// The first accepted key by time, unless the slots speak for another of its priority. Time
    /// alone would let a share fill every slot at once, and a job cannot be interrupted.
    Entry* within_slots(const auto& accepts) {
        Entry* next = by_time(accepts);
        const auto pass_to = [&](const auto& deserves) {
            Entry* other = by_time([&](const Entry& entry) {
                // An old count is refreshed before it excludes the entry.
                return accepts(entry) && leads_its_share(entry) &&
                       (deserves(entry) || is_charge_due(entry));
            });
            return other != nullptr && other->level == next->level ? other : next;
        };
        if (next != nullptr && has_its_slots(*next)) {
            charge_all_keys(*next->account);
            next = pass_to([&](const Entry& entry) { return is_owed_slot(entry, *next); });
        }
        // The first round has found the cursor still locked.
        if (next != nullptr && take_.round > 0 && next->is_stalled(now_)) {
            next = pass_to([&](const Entry& entry) {
                return !entry.is_stalled(now_) && !has_its_slots(entry);
            });
        }
        return next;
    }
    /// The slots never decide against a rank.
    static bool leads_its_share(const Entry& entry) {
        return entry.rank <= (*entry.account->queued.begin())->rank;
    }
    bool has_its_slots(const Entry& entry) const {
        return state_.usage.has_its_slots(*entry.account, shares_.part_of(*entry.account), now_);
    }
    /// Whether a key goes before one whose share has its slots. Until a job of each has finished,
    /// their times are guesses, and only the slots decide.
    bool is_owed_slot(const Entry& entry, const Entry& full) const {
        if (entry.is_stalled(now_)) { // its jobs may have ended, but their acks wait
            return true;
        }
        if (!full.account->duration.known()) {
            return !has_its_slots(entry) || (may_lack_slots(entry) && !may_lack_slots(full));
        }
        const Entry::Account& account = *entry.account;
        return may_lack_slots(entry) &&
               (!account.duration.known() ||
                shares_.is_behind(account, state_.usage.job_cost(account)));
    }
    bool may_lack_slots(const Entry& entry) const {
        return state_.usage.may_lack_slots(*entry.account, shares_.part_of(*entry.account), now_);
    }

    /// The first accepted key after its running jobs have been charged their time so far.
    Entry* by_time(const auto& accepts) {
        Entry* next = shares_.front(accepts);
        for (int i = 0; i < RankedState::kMaxSteps && next != nullptr && is_charge_due(*next);
             ++i) {
            charge(*next);
            next = shares_.front(accepts);
        }
        return next;
    }
    /// A key without a backlog gets no turn, so nothing else would check its count.
    void charge_all_keys(const Entry::Account& share) {
        for (const auto& [sequence, entry] : share.jobs.holders) {
            if (is_charge_due(*entry)) {
                charge(*entry);
            }
        }
    }
    /// A count that may keep a key from a claim is checked in the database.
    void charge(Entry& entry) {
        const double seconds = entry.running.charge_until(now_);
        state_.turns.serve(entry, entry.running.level(), seconds);
        if (seconds > 0 || has_its_slots(entry)) {
            state_.recounts.doubt(entry);
        }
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
        if (state_.policy.ranking().shares_time() && longest->running.count() > 0) {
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

} // namespace queen::plugin::fair_scheduler
