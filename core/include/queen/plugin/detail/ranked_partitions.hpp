// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/detail/ranked_usage.hpp>

namespace queen::plugin::detail {

/// Offers the partitions of a RankedIndex to pops. take() reserves and charges what a pop should
/// get, and settle() corrects that by what it got. Not thread-safe.
///
/// An unordered partition that is offered with a count stays on offer while it has more. Any other
/// belongs to one pop until its verdict.
class RankedPartitions : public RankedUsage {
public:
    /// A candidate between take() and settle(). Its token is its index plus 1.
    struct Offer {
        Entry* entry;
        int level;
        double job_cost;
        // These three are the entry's, from before the claim.
        std::uint64_t marked, priority_reports;
        bool unverified;
        std::uint64_t count = 0; ///< the reserved messages
        double service = 0;      ///< its part of Account::reserved
    };

    /// The result of one take().
    struct Offers {
        std::vector<Offer> list;
        std::string consumer;
        std::uint64_t max_messages = 0; ///< see Selection
        bool counted = false;
        bool overdue = false;                 ///< the first one goes ahead of its rank
        Placements<Entry>::Targets targets{}; ///< if places()
    };

    using RankedUsage::RankedUsage;

    Readiness peek(SteadyTime now) const {
        const auto due =
            std::min({blocked_.empty() ? SteadyTime::max() : (*blocked_.begin())->due(),
                      order_.next_resume(), reserved_.next_deadline(), placed_.next_deadline()});
        const bool idle = order_.empty() && reserved_.empty() && rechecks_.empty() &&
                          joinable_.empty() && due > now;
        if (idle) {
            return {ReadyState::nothing, 0, 0, due};
        }
        return {ReadyState::ready, ready_partitions_, ready_messages_, due};
    }

    Offers take(const Take& take, Names& out, SteadyTime now) {
        reserved_.polled(take.consumer, now);
        prepare(take, now);
        unblock(now);
        Offers offers{.list = {},
                      .consumer = std::string(take.consumer),
                      .counted = take.unordered && (keyed_ || ranking_.evens_running_jobs())};
        if (places()) {
            offers.targets = Placements<Entry>::targets_of(take);
        }
        reserve_batch(take, offers, now);
        add_spares(take, offers, now);
        // Backwards, each spare returns to the front of the order without a search.
        for (std::size_t i = offers.list.size(); i-- > 0;) {
            attach(*offers.list[i].entry, now);
        }
        bool has_room = true;
        for (std::size_t i = 0; i < offers.list.size(); ++i) {
            const Offer& offer = offers.list[i];
            Entry& entry = *offer.entry;
            if (offers.counted && !places() && entry.state == State::detached) {
                joinable_.insert(&entry);
            }
            has_room = has_room &&
                       (offers.counted ? out.add_counted(entry.name, i + 1,
                                                         static_cast<std::uint32_t>(offer.count))
                                       : out.add(entry.name, i + 1));
        }
        if (offers.list.empty()) {
            reserved_.remind(now);
        }
        reserved_.polled(take.consumer, now); // the taken partitions no longer wait for it
        placed_.wake_others(offers.targets);
        ask_for_recounts(take, offers.list.empty() ? nullptr : offers.list.front().entry, now);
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
                ask(false, [&](Withholding& policy) {
                    policy.delivered(scope_, offers.list[i].entry->name,
                                     by_offer[i].shared() && !places() ? "" : offers.consumer);
                    return true;
                });
            }
            apply(offers.list[i], by_offer[i], now);
            starts_in_order_ += by_offer[i].frames;
        }
        if (offers.overdue && !by_offer.empty() && by_offer.front().kind != VerdictKind::requeue) {
            starts_in_order_ = 0;
        }
        drop_oldest_resting(now);
        if (delivered) {
            reserved_.wake_again(offers.consumer, now);
        } else {
            reserved_.take_wakes(); // discard them, or a failing pop would keep waking itself
        }
    }

private:
    // These limits are guesses.
    /// The backoff of kLeaseRecheck starts here if a claim is empty although messages are pending.
    static constexpr Nanoseconds kEmptyRecheck = std::chrono::milliseconds(100);
    /// Overdue partitions get one pop, or with counts one start, in this many, so that the ranking
    /// survives an overload.
    static constexpr std::uint64_t kOverduePeriod = 8;
    /// A larger pop is reserved several messages at a time.
    static constexpr std::uint64_t kMaxPicks = 256;
    static constexpr std::uint64_t kSparesWithCounts = 3;

    /// Chooses the partitions that should fill the pop. With counts it chooses again for each
    /// message.
    void reserve_batch(const Take& take, Offers& offers, SteadyTime now) {
        std::uint64_t messages = keyed_ || offers.counted ? take.batch : take.messages;
        const std::uint64_t step = take.batch / kMaxPicks + 1;
        for (std::uint32_t partitions = take.partitions; messages > 0;) {
            if (keyed_ && !order_.empty()) {
                order_.advance_by_job(turn_cost());
            }
            Entry* entry = next_for(offers, now);
            const auto known = std::ranges::find(offers.list, entry, &Offer::entry);
            const bool is_new = known == offers.list.end();
            if (entry == nullptr ||
                (is_new && (partitions == 0 || offers.list.size() >= take.limit))) {
                return;
            }
            if (offers.list.empty() && entry->metered() != nullptr) {
                offers.max_messages = messages =
                    std::min(messages, entry->metered()->throttle.allowance(now));
            }
            Offer& offer = is_new ? add_offer(offers, *entry, now) : *known;
            detach(*entry);
            if (entry->leased) {
                continue; // a recheck usually finds the lease still held
            }
            const std::uint64_t count = std::clamp<std::uint64_t>(
                offers.counted || keyed_ ? std::max(step, jobs_in_slice(offer, take))
                                         : entry->backlog.messages,
                1, messages);
            offer.count += count;
            entry->reserved += count;
            messages -= count;
            partitions -= is_new ? 1 : 0;
            serve(*entry, offer.level, static_cast<double>(count) * offer.job_cost);
            if (keyed_) {
                const double service =
                    static_cast<double>(count) * offer.job_cost / entry->account->weight;
                offer.service += service;
                entry->account->reserved += service;
            }
            charge(*entry, static_cast<double>(count), true, now);
            attach(*entry, now);
        }
    }

    /// A claim costs PostgreSQL about the same for each key, however many jobs it takes. While
    /// there are more keys than a pop can serve, a key with short jobs therefore gets several
    /// in a turn.
    std::uint64_t jobs_in_slice(const Offer& offer, const Take& take) const {
        constexpr double kSlice = 0.1; // seconds; the libraries prefetch as much
        constexpr std::uint64_t kMostJobs = 5;
        const Entry& entry = *offer.entry;
        const bool limit_is_known = entry.settled_at != SteadyTime::min();
        if (!charges_time_ || !entry.shareable || !limit_is_known || offer.level > 0 ||
            ready_partitions_ <= take.batch) {
            return 1;
        }
        const double jobs = kSlice / entry.account->duration.value_or(kSlice);
        return std::min({static_cast<std::uint64_t>(jobs), kMostJobs, entry.unreserved()});
    }

    /// Spares get a pop past stale entries and limits. Without counts, concurrent pops cannot see
    /// them, so only later rounds have any. Leaves every offered entry detached.
    void add_spares(const Take& take, Offers& offers, SteadyTime now) {
        std::uint64_t spares = (std::uint64_t{1} << (3 * std::min(take.round, 3U))) - 1;
        for (const Offer& offer : offers.list) {
            detach(*offer.entry);
            // A priority may cover only the first of its messages.
            spares += offers.counted && offer.level > 0 ? offer.count : 0;
        }
        spares += offers.counted ? kSparesWithCounts : 0;
        for (; spares > 0 && offers.list.size() < take.limit; --spares) {
            Entry* entry = next_for(offers, now);
            if (entry == nullptr) {
                break;
            }
            add_offer(offers, *entry, now);
        }
        // A backlog is an estimate, so a pop that has nothing else joins the claims in progress.
        if (offers.list.empty() && offers.counted && take.round == 0) {
            for (Entry* entry : joinable_) {
                if (offers.list.size() < take.limit && !entry->account->throttle.limited()) {
                    add_offer(offers, *entry, now);
                }
            }
        }
    }

    Offer& add_offer(Offers& offers, Entry& entry, SteadyTime now) {
        detach(entry);
        ++entry.claims;
        entry.shareable = offers.counted;
        entry.released = false;
        charge(entry, 0, true, now);
        offers.list.push_back({&entry, entry.level, job_cost(*entry.account), entry.marked,
                               entry.priority_reports, std::exchange(entry.unverified, false)});
        return offers.list.back();
    }

    /// The partition to offer next, or null. A claim has one message limit, so a share with a rate
    /// limit is offered alone.
    Entry* next_for(Offers& offers, SteadyTime now) {
        for (int i = 0; i < kMaxUnblocked; ++i) {
            Entry* entry = rechecks_.empty() ? best_for(offers, now) : *rechecks_.begin();
            if (entry == nullptr) {
                return nullptr;
            }
            // `order_` skips a share that is at a limit, but the other queues do not.
            const Throttle& throttle = entry->account->throttle;
            const SteadyTime allowed =
                throttle.full() && !entry->in_flight ? now + kEmptyRecheck : throttle.refilled_at();
            if (allowed <= now) {
                const bool fits =
                    offers.list.empty() || entry->metered() == offers.list.front().entry->metered();
                return fits ? entry : nullptr;
            }
            detach(*entry);
            entry->ready_at = allowed;
            attach(*entry, now);
        }
        return nullptr;
    }

    Entry* best_for(Offers& offers, SteadyTime now) {
        const bool first = offers.list.empty();
        Entry* own = reserved_.front(offers.consumer);
        if (first && !keyed_ && !order_.empty()) {
            order_.advance();
        }
        if (Entry* next = next_in_order(offers, now)) {
            Entry* common =
                first && serves_overdue(offers, now) ? unlimited_.begin()->second : next;
            return own != nullptr && own->key() < common->key() ? own : common;
        }
        if (own != nullptr || !first) {
            return own;
        }
        return reserved_.surplus(
            [&](const Entry& entry) { return now - entry.backlog.oldest > max_wait_; });
    }

    static bool may_take(const Offers& offers, const Entry& entry) {
        return !entry.placement || entry.placement->allows(offers.targets);
    }

    /// The entry whose turn it is among those that the pop may take, or null. One that has its
    /// share of the slots lets the others of its priority go first.
    Entry* next_in_order(const Offers& offers, SteadyTime now) {
        const auto allowed = [&](const Entry& entry) { return may_take(offers, entry); };
        Entry* next = charged_front(allowed, now);
        if (next == nullptr) { // many entries for other workers may hide this one's
            return order_.empty() ? nullptr : placed_.oldest_for(offers.targets);
        }
        if (!has_its_slots(*next)) {
            return next;
        }
        Entry* other = charged_front(
            [&](const Entry& entry) {
                // An old count is refreshed before it excludes the entry.
                return allowed(entry) && (!has_its_slots(entry) || is_charge_due(entry, now));
            },
            now);
        return other != nullptr && other->level == next->level ? other : next;
    }

    Entry* charged_front(const auto& accepts, SteadyTime now) {
        Entry* next = order_.front(accepts);
        for (int i = 0; i < kMaxUnblocked && next != nullptr && is_charge_due(*next, now); ++i) {
            charge_running(*next, now);
            next = order_.front(accepts);
        }
        return next;
    }

    /// Whether the pop begins with the entry that has waited longest.
    bool serves_overdue(Offers& offers, SteadyTime now) {
        if (unlimited_.empty() || now - unlimited_.begin()->second->due() <= max_wait_ ||
            !may_take(offers, *unlimited_.begin()->second)) {
            return false;
        }
        Entry& longest = *unlimited_.begin()->second;
        if (ranking_.shares_time() && longest.running > 0) { // it has its share of the workers
            auto node = unlimited_.extract(unlimited_.begin());
            longest.ready_at = now;
            node.key() = longest.ready_time();
            longest.unlimited_place = unlimited_.insert(unlimited_.end(), std::move(node));
            return false;
        }
        offers.overdue = offers.counted
                             ? starts_in_order_ + 1 >= kOverduePeriod && longest.claims == 0
                             : ++overdue_pops_ % kOverduePeriod == 0;
        counters_.overdue += offers.overdue ? 1 : 0;
        return offers.overdue;
    }

    void apply(const Offer& offer, const Verdict& verdict, SteadyTime now) {
        Entry& entry = *offer.entry;
        // Most spares are not reached, and stay where they are.
        const bool stays = offer.count == 0 && verdict.kind == VerdictKind::requeue &&
                           entry.state == State::ready && entry.backlog.messages > 0;
        if (!stays) {
            detach(entry);
        }
        joinable_.erase(&entry);
        --entry.claims;
        entry.reserved -= offer.count;
        entry.account->reserved -= offer.service;
        identify(entry, verdict.partition_id);
        if (verdict.kind == VerdictKind::requeue) {
            entry.unverified |= offer.unverified || !entry.shareable;
        } else {
            update_state(offer, verdict, now);
        }
        const double more = static_cast<double>(verdict.frames) - static_cast<double>(offer.count);
        serve(entry, offer.level, more * offer.job_cost);
        charge(entry, more, entry.leased || entry.claims > 0, now);
        if (verdict.frames > 0) {
            count_turns(entry, verdict.frames);
            entry.last_claimed = verdict.frames;
            set_running(entry, entry.running + (verdict.shared() ? verdict.frames : 0));
            if (charges_time_ && (entry.leased || verdict.shared())) {
                entry.ledger.open(verdict.frames, offer.job_cost, now);
                entry.ledger_level = offer.level;
            }
        }
        entry.settled_at = now;
        entry.account->has_backlog = keyed_ && entry.backlog.messages > 0;
        if (!stays) {
            attach_or_remove(entry, now);
        }
    }

    /// For a partition that the claim has reached.
    void update_state(const Offer& offer, const Verdict& verdict, SteadyTime now) {
        Entry& entry = *offer.entry;
        const Backlog left = verdict.backlog.value_or(Backlog{0, now});
        const int backoff = 1 << std::min(entry.misses++, 3);
        if (verdict.kind == VerdictKind::leased) {
            entry.leased = !entry.released;
            entry.ready_at =
                entry.leased ? std::min(verdict.until, now + kLeaseRecheck * backoff) : now;
            entry.unverified = true;
        } else if (verdict.kind == VerdictKind::empty) {
            entry.leased = false;
            entry.batch = {};
            entry.ready_at = left.messages > 0 ? now + kEmptyRecheck * backoff : now;
        } else {
            entry.misses = 0;
            entry.leased = verdict.kind == VerdictKind::took_leased;
            entry.batch = {entry.leased ? verdict.frames : 0, entry.backlog.oldest};
            entry.ready_at = entry.leased ? std::min(verdict.until, now + kLeaseRecheck) : now;
            entry.unverified |= !verdict.drained;
        }
        // The verdict `leased` also counts the batch that this source has leased.
        if (verdict.kind != VerdictKind::leased || entry.batch.messages == 0) {
            entry.backlog = sum(left, {entry.marked - offer.marked, entry.marked_at});
        }
        if (entry.priority_reports == offer.priority_reports) {
            entry.waiting_priority = 0;
        }
    }

    std::set<Entry*> joinable_; ///< shareable entries of which pops have reserved everything
    std::uint64_t overdue_pops_ = 0;
    std::uint64_t starts_in_order_ = 0; ///< since an overdue partition had its turn
};

} // namespace queen::plugin::detail
