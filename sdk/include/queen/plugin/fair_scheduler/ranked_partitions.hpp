// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/offers.hpp>

namespace queen::plugin::fair_scheduler {

/// Applies the broker's calls for one scope to its RankedState. take() reserves and charges what a
/// pop should get, and settle() corrects that by what it got. Not thread-safe.
class RankedPartitions {
public:
    using Entry = RankedEntry;
    using State = Entry::State;

    RankedPartitions(const GuardedPolicy& policy, Nanoseconds max_wait)
        : state_(policy, max_wait) {}

    /// Learns what kind of queue it is.
    void describe(const Take& take) {
        state_.keyed = take.keyed;
        state_.usage.set_charges_time(state_.policy.ranking().shares_time() && !take.rated);
        state_.turns.shares().set_keyed(take.keyed);
    }

    bool is_timing_jobs() const { return state_.usage.is_timing_jobs(); }

    Readiness peek(SteadyTime now) const {
        const auto due = std::min({state_.keys.next_due(), state_.turns.shares().next_resume(),
                                   state_.reserved.next_deadline(), state_.placed.next_deadline()});
        if (state_.turns.empty() && state_.reserved.empty() && state_.keys.joinable().empty() &&
            due > now) {
            return {ReadyState::nothing, 0, 0, due};
        }
        return {ReadyState::ready, state_.keys.partitions(), state_.keys.messages(), due};
    }

    Offers take(const Take& take, Names& out, SteadyTime now) {
        state_.reserved.polled(take.consumer, now);
        state_.turns.read_weights(take, state_.keys);
        state_.usage.prepare(take);
        state_.catch_up(now);
        Offers offers = OfferBuilder(state_, take, now).build();
        offers.write(out);
        if (offers.list.empty()) {
            state_.reserved.remind(now);
        }
        state_.reserved.polled(take.consumer, now); // the taken partitions no longer wait for it
        state_.recounts.ask(take.keys, state_.keys,
                            offers.list.empty() ? nullptr : offers.list.front().entry, now);
        return offers;
    }

    void settle(const Offers& offers, std::span<const Verdict> verdicts, SteadyTime now) {
        std::vector<Verdict> by_offer(offers.list.size()); // requeue by default
        for (const Verdict& verdict : verdicts) {
            if (verdict.token >= 1 && verdict.token <= by_offer.size()) {
                by_offer[verdict.token - 1] = verdict;
            }
        }
        bool delivered = false;
        for (std::size_t i = 0; i < by_offer.size(); ++i) {
            const VerdictKind kind = by_offer[i].kind;
            if (kind == VerdictKind::took_leased || kind == VerdictKind::took_acked) {
                delivered = true;
                const bool is_anonymous = by_offer[i].shared() && !state_.places();
                state_.policy.delivered(offers.list[i].entry->name,
                                        is_anonymous ? std::string_view() : offers.consumer);
            }
            apply(offers.list[i], by_offer[i], now);
        }
        if (offers.overdue && !by_offer.empty() && by_offer.front().kind != VerdictKind::requeue) {
            state_.turns.end_overdue_turn();
        }
        while (Entry* oldest = state_.keys.surplus_resting()) {
            state_.remove(*oldest, now);
        }
        if (delivered) {
            state_.reserved.wake_again(offers.consumer, now);
        } else {
            state_.reserved.take_wakes(); // discard them, or a failing pop would keep waking itself
        }
    }

    /// Returns the consumers to wake because partitions are reserved for them, and clears the list.
    std::vector<std::string> take_wakes() {
        return state_.places() ? state_.placed.take_wakes() : state_.reserved.take_wakes();
    }

    /// See FairQueue::divide_rates().
    bool divide_rates(const auto& part_of, SteadyTime now) {
        return state_.turns.shares().divide_rates(part_of, now);
    }

    SteadyTime withheld_until(std::string_view partition, SteadyTime now) const {
        const Entry* found = state_.keys.find(partition);
        if (found == nullptr) {
            return SteadyTime::min();
        }
        // A limited share that could be served right now may still have to serve others first.
        const Entry& entry = *found;
        const Throttle& throttle = entry.account->throttle;
        if (throttle.limited() || entry.consumer != nullptr) {
            return std::max({entry.not_before, throttle.refilled_at(), now});
        }
        if (entry.placement && !entry.placement->target->first.empty()) {
            return entry.placement->in_target->first;
        }
        return entry.not_before;
    }

    void mark(const Mark& mark, Origin origin, SteadyTime now) {
        Entry& entry = state_.find_or_add(mark.partition, mark.partition_id, now);
        entry.marked_at = now;
        const auto frames = std::max<std::uint64_t>(mark.frames, 1);
        entry.marked += frames;
        entry.uncounted |= origin == Origin::peer || mark.frames == 0;
        if (origin == Origin::peer && entry.leased) { // that broker may have ended the wait
            state_.detach(entry);
            entry.misses = 0;
            entry.ready.no_later_than(entry.settled_at + Entry::kLeaseRecheck);
        }
        set_backlog(entry, sum(entry.backlog, {frames, now}), now);
    }

    /// @param highest no other message of the partition has a higher priority
    void prioritize(const WaitingPriority& waiting, bool highest, SteadyTime now) {
        Entry& entry = state_.find_or_add(waiting.partition, waiting.partition_id, now);
        ++entry.priority_reports;
        if (waiting.priority > entry.waiting_priority || (highest && entry.claims > 0)) {
            state_.detach(entry);
            entry.waiting_priority = waiting.priority;
            entry.unverified |= entry.claims == 0;
            state_.attach(entry, now);
        }
    }

    void released(const Uuid& id, bool covered, SteadyTime now) {
        Entry* found = state_.keys.find(id);
        if (found == nullptr) {
            return;
        }
        Entry& entry = *found;
        const Backlog batch = std::exchange(entry.batch, {});
        // A worker also releases messages that it has only fetched. If their key has strayed, they
        // must not wait again for a worker that does not come.
        const bool has_strayed = std::exchange(entry.strayed, false);
        if (std::exchange(entry.leased, false)) {
            entry.held_until = covered || has_strayed ? SteadyTime::min() : now;
        }
        if (entry.shareable && covered) {
            return; // an unordered partition has nothing new
        }
        if (entry.claims > 0) {
            entry.released = true;
            return;
        }
        state_.detach(entry);
        state_.throttle(entry, 0, false, now);
        entry.ready.no_later_than(now);
        entry.settled_at = now;
        if (!covered) {
            entry.backlog = sum(entry.backlog, batch);
        }
        entry.unverified |= !covered || batch.messages == 0;
        state_.attach_or_remove(entry, now);
    }

    /// @param started when the scan began; later marks and claims may be newer than the row
    void reseed(const ReseedRow& row, SteadyTime started, SteadyTime now) {
        Entry& entry = state_.find_or_add(row.partition, row.partition_id, now);
        Backlog backlog = row.backlog.value_or(Backlog{1, now});
        entry.uncounted |= !row.backlog;
        if (entry.claims > 0 || entry.batch.messages > 0 || entry.settled_at >= started) {
            entry.unverified = true;
            if (entry.state == State::resting) {
                set_backlog(entry, backlog, now);
            }
            return;
        }
        if (entry.marked_at >= started) {
            backlog.messages = std::max(backlog.messages, entry.backlog.messages);
        }
        // Most rows change nothing, apart from the rounding of their time.
        if (entry.state == State::added || entry.state == State::resting ||
            backlog.messages != entry.backlog.messages ||
            std::chrono::abs(backlog.oldest - entry.backlog.oldest) >
                std::chrono::milliseconds(1)) {
            set_backlog(entry, backlog, now);
        }
    }

    /// @return whether partitions were waiting for the worker
    bool worker_stopped(std::string_view worker, SteadyTime now) {
        if (!state_.places() || worker.empty()) {
            return false;
        }
        state_.preferred.stopped(std::string(worker));
        return state_.placed.expire(worker, now);
    }

    void configure(const QueueConfig& config, SteadyTime now) {
        if (!state_.keys.configure(config)) {
            return;
        }
        for (const auto& [name, entry] : state_.keys.by_name()) {
            if (entry->state == State::ready || entry->state == State::blocked) {
                state_.detach(*entry);
                entry->ready.no_later_than(now);
                state_.attach(*entry, now);
            }
        }
    }

    void count_running(const Running& running, SteadyTime now) {
        Entry* found = state_.keys.find(running.partition_id);
        if (found == nullptr || !found->running.accept(running)) {
            return;
        }
        Entry& entry = *found;
        if (running.finished > 0) {
            entry.stalled_at.reset();
        }
        const std::uint64_t before = entry.running.count();
        state_.turns.serve(entry, entry.running.level(), state_.usage.count(entry, running, now));
        if (running.weight > 0) {
            entry.running.set_limit(running.limit);
            state_.turns.set_key_weight(entry, running.weight);
        }
        if (state_.policy.ranking().evens_running_jobs()) {
            state_.recounts.trust(entry, state_.usage.last_duration(entry), now);
        }
        if (entry.running.count() != before || entry.state == State::resting) {
            state_.detach(entry);
            state_.attach_or_remove(entry, now); // which ranks it again
        }
    }

private:
    void set_backlog(Entry& entry, const Backlog& backlog, SteadyTime now) {
        // A key that was alone has taken its time from nobody. If it paid for that later, the key
        // that arrives now would get every slot for a round.
        const bool arrives = entry.state == State::added || entry.state == State::resting;
        if (arrives && state_.keys.partitions() == 1 && !state_.turns.shares().empty()) {
            (*state_.turns.shares().least()->queued.begin())->running.waive_until(now);
        }
        state_.detach(entry);
        entry.backlog = backlog;
        entry.unverified |= backlog.messages == 0;
        state_.attach(entry, now);
    }

    void apply(const Offer& offer, const Verdict& verdict, SteadyTime now) {
        Entry& entry = *offer.entry;
        // Most spares are not reached, and stay where they are.
        const bool stays = offer.count == 0 && verdict.kind == VerdictKind::requeue &&
                           entry.state == State::ready && entry.backlog.messages > 0;
        if (!stays) {
            state_.detach(entry);
        }
        state_.keys.remove_joinable(entry);
        --entry.claims;
        entry.unreserve(offer.count);
        entry.account->reserved -= offer.service;
        state_.keys.identify(entry, verdict.partition_id);
        if (verdict.kind == VerdictKind::requeue) {
            entry.unverified |= offer.unverified || !entry.shareable;
            if (verdict.stalled && !entry.stalled_at) {
                entry.stalled_at = now;
            }
        } else {
            entry.stalled_at.reset();
            update_state(offer, verdict, now);
        }
        const double more = static_cast<double>(verdict.frames) - static_cast<double>(offer.count);
        // Acks that shared the claim's statement may have changed the price.
        const double cost = state_.usage.job_cost(*entry.account);
        state_.turns.serve(entry, offer.level,
                           static_cast<double>(verdict.frames) * cost -
                               static_cast<double>(offer.count) * offer.job_cost);
        state_.throttle(entry, more, entry.leased || entry.claims > 0, now);
        if (verdict.frames > 0) {
            state_.turns.count_starts(entry, verdict.frames);
            state_.usage.start(entry, verdict, cost, offer.level, now);
        }
        entry.settled_at = now;
        entry.account->has_backlog = state_.keyed && entry.backlog.messages > 0;
        if (!stays) {
            state_.attach_or_remove(entry, now);
        }
    }

    /// For a partition that the claim has reached.
    static void update_state(const Offer& offer, const Verdict& verdict, SteadyTime now) {
        Entry& entry = *offer.entry;
        const Backlog left = verdict.backlog.value_or(Backlog{0, now});
        entry.uncounted &= !verdict.backlog || entry.marked != offer.marked;
        const int backoff = 1 << std::min(entry.misses++, 3);
        if (verdict.kind == VerdictKind::leased) {
            entry.leased = !entry.released;
            entry.ready.expect_at(
                entry.leased ? std::min(verdict.until, now + Entry::kLeaseRecheck * backoff) : now);
            entry.unverified = true;
        } else if (verdict.kind == VerdictKind::empty) {
            entry.leased = false;
            entry.batch = {};
            entry.ready.expect_at(left.messages > 0 ? now + Entry::kEmptyRecheck * backoff : now);
        } else {
            entry.misses = 0;
            entry.leased = verdict.kind == VerdictKind::took_leased;
            entry.batch = {entry.leased ? verdict.frames : 0, entry.backlog.oldest};
            entry.strayed = offer.strays;
            entry.ready.expect_at(entry.leased ? std::min(verdict.until, now + Entry::kLeaseRecheck)
                                               : now);
            entry.unverified |= !verdict.drained;
        }
        // After a release during the claim, its verdict is already out of date.
        if (entry.leased || !entry.released) {
            entry.held_until = entry.leased ? verdict.until : SteadyTime::min();
        }
        // The verdict `leased` also counts the batch that this source has leased.
        if (verdict.kind != VerdictKind::leased || entry.batch.messages == 0) {
            entry.backlog = sum(left, {entry.marked - offer.marked, entry.marked_at});
        }
        if (entry.priority_reports == offer.priority_reports) {
            entry.waiting_priority = 0;
        }
    }

    RankedState state_;
};

} // namespace queen::plugin::fair_scheduler
