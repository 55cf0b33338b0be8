// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/guarded_policy.hpp>
#include <queen/plugin/fair_scheduler/recounts.hpp>
#include <queen/plugin/fair_scheduler/turns.hpp>
#include <queen/plugin/fair_scheduler/usage.hpp>

namespace queen::plugin::fair_scheduler {

/// The parts of one scope's scheduler, and the steps that must change several of them together.
///
/// Invariant: a ready entry is in `turns` or in `reserved`. If places(), it is also in `placed`
/// and `preferred` while it needs a turn.
struct RankedState {
    using Entry = RankedEntry;

    /// Bounds each loop of one take(), for its CPU budget. A guess.
    static constexpr int kMaxSteps = 64;

    RankedState(const GuardedPolicy& decisions, Nanoseconds max_wait)
        : policy(decisions), placement_wait(policy.reservation_wait()),
          turns(max_wait, policy.ranking().uses_key_weights()),
          reserved(policy.consumer_timeout()) {}
    ~RankedState() { policy.counters().partitions -= keys.by_name().size(); }

    const GuardedPolicy policy;
    const Nanoseconds placement_wait;
    ReadyKeys keys;
    Usage usage;
    Recounts recounts;
    Turns turns;
    Reservations<Entry> reserved;
    Placements<Entry> placed;
    Preferences<Entry> preferred;
    bool keyed = false;

    /// Whether a key only prefers a worker. Otherwise it is reserved for it.
    bool places() const { return placement_wait.count() > 0; }

    Entry& find_or_add(std::string_view name, const Uuid& id, SteadyTime now) {
        Entry* entry = keys.find(name);
        if (entry == nullptr) {
            const Share share = policy.ranking().share(policy.scope(), name);
            const auto limits = [&] { return policy.limits(share.name); };
            entry = &keys.add(name, now);
            turns.join(*entry, share, limits, now);
            ++policy.counters().partitions;
        }
        keys.identify(*entry, id);
        return *entry;
    }
    /// For an entry that is not ready.
    void remove(Entry& entry, SteadyTime now) {
        recounts.forget(entry);
        usage.drop(entry, entry.running.count());
        turns.leave(entry, now);
        keys.remove(entry);
        --policy.counters().partitions;
    }

    void detach(Entry& entry) {
        if (entry.consumer != nullptr) {
            reserved.erase(*std::exchange(entry.consumer, nullptr), entry);
        } else if (entry.state == Entry::State::ready) {
            turns.erase(entry);
        }
        if (const auto place = std::exchange(entry.placement, std::nullopt)) {
            placed.erase(*place);
        }
        if (const auto place = std::exchange(entry.preference, std::nullopt)) {
            preferred.erase(*place);
        }
        keys.detach(entry);
    }

    /// An entry as the plugin sees it.
    PendingPartition describe(const Entry& entry) const {
        return {policy.scope(), entry.name, sum(entry.backlog, entry.batch), keys.queue_priority(),
                entry.running.count() + entry.reserved};
    }

    /// Leaves an entry detached if pops are taking all that it has.
    void attach(Entry& entry, SteadyTime now) {
        if (!entry.can_be_offered()) {
            return;
        }
        // The database's clock may be ahead of the broker's.
        entry.backlog.oldest = std::min(entry.backlog.oldest, now);
        const PendingPartition pending = describe(entry);
        entry.not_before = policy.not_before(pending);
        if (!keys.attach(entry, now)) {
            return;
        }
        rank(entry, pending);
        if (Turns::needs_turn(entry)) {
            places() ? place(entry, now) : reserve(entry, now);
        }
        if (entry.consumer == nullptr) {
            turns.insert(entry);
        }
    }

    void attach_or_remove(Entry& entry, SteadyTime now) {
        if (entry.backlog.messages > 0 || entry.leased || entry.unverified || entry.claims > 0) {
            attach(entry, now);
        } else if (entry.running.are_timed()) {
            keys.rest(entry);
        } else {
            remove(entry, now);
        }
    }

    /// Counts messages, and whether the entry is in flight, against the limits of its share.
    void throttle(Entry& entry, double messages, bool in_flight, SteadyTime now) {
        const int change = int{in_flight} - int{std::exchange(entry.in_flight, in_flight)};
        if ((messages != 0 || change != 0) &&
            turns.shares().charge(*entry.account, messages, change, now)) {
            ++policy.counters().throttled;
        }
    }

    /// Applies what the passing of time has changed.
    void catch_up(SteadyTime now) {
        for (int i = 0; i < kMaxSteps && recounts.distrusted(now) != nullptr; ++i) {
            Entry& entry = *recounts.distrusted(now);
            detach(entry);
            usage.drop(entry, 1);
            recounts.trust(entry, usage.last_duration(entry), now);
            attach_or_remove(entry, now);
        }
        turns.shares().resume_due(now, kMaxSteps);
        for (int i = 0; i < kMaxSteps; ++i) {
            Entry* entry = keys.due(now);
            if (entry == nullptr) {
                entry = places() ? placed.expired(now) : reserved.expired(now);
            }
            if (entry == nullptr) {
                break;
            }
            detach(*entry);
            attach(*entry, now);
        }
    }

private:
    void rank(Entry& entry, const PendingPartition& pending) const {
        const Ranking& ranking = policy.ranking();
        entry.rank = policy.rank(pending);
        const bool takes_turns =
            ranking.evens_running_jobs() || (keyed && !entry.account->name.empty());
        entry.turn = takes_turns ? entry.next_turn + entry.reserved : 0;
        entry.level = ranking.priorities_span_shares()
                          ? std::clamp(entry.waiting_priority, 0, FairQueue<Entry>::kTopLevel)
                          : 0;
    }

    /// Any consumer may recheck a lease, because its holder may be gone.
    void reserve(Entry& entry, SteadyTime now) {
        const std::string target = entry.leased ? "" : policy.reserved_for(entry.name);
        if (!target.empty()) {
            entry.consumer = reserved.insert(target, entry, now);
        }
    }

    /// The wait for a worker begins again when a lease or a back-off ends. Either can end early on
    /// another broker, so until then it also begins with each recheck.
    void place(Entry& entry, SteadyTime now) {
        const std::string target = policy.reserved_for(entry.name);
        const bool is_held = entry.held_until > now;
        const SteadyTime until =
            std::max(keys.waiting_since(entry), is_held ? entry.due() : entry.held_until) +
            placement_wait;
        if (!target.empty() && until > now && !preferred.is_stopped(target)) {
            entry.placement = placed.insert(target, entry, until, until);
        } else {
            const SteadyTime review_at = is_held ? entry.held_until : SteadyTime::max();
            entry.placement = placed.insert("", entry, until, review_at);
        }
        entry.preference = preferred.insert(target, entry, entry.account->service[entry.level]);
    }
};

} // namespace queen::plugin::fair_scheduler
