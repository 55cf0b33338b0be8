// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/detail/fair_queue.hpp>
#include <queen/plugin/detail/ranked_entry.hpp>
#include <queen/plugin/detail/reservations.hpp>

#include <atomic>
#include <cmath>
#include <limits>
#include <memory>
#include <utility>
#include <vector>

namespace queen::plugin::detail {

/// Totals over all scopes of a source.
struct RankedCounters {
    std::atomic<std::uint64_t> partitions{0};
    std::atomic<std::uint64_t> overdue{0};
    std::atomic<std::uint64_t> rank_errors{0};
    std::atomic<std::uint64_t> throttled{0};
};

/// The partitions of one scope that may have messages. Not thread-safe.
///
///     mark, reseed -> ready -> claiming -> removed, if nothing is left
///                       ^         |
///                       +----- blocked by a lease, a delay, a window or not_before()
///
/// Invariant: a ready entry is in one of `order_`, `reserved_` and `rechecks_`, a blocked one is in
/// `blocked_`, and a claiming one belongs to exactly one Offer. An entry is detached before its
/// keys change.
class RankedPartitions {
    using Entry = RankedEntry;
    using State = Entry::State;
    using Account = Entry::Account;

public:
    /// A candidate between take() and settle(). Its token is its index plus 1.
    struct Offer {
        Entry* entry;
        Backlog backlog;       ///< the estimate before the claim
        std::uint64_t charged; ///< messages charged to its share in advance
        std::int32_t waiting_priority;
    };

    /// The result of one take().
    struct Offers {
        std::vector<Offer> list;
        std::string consumer;
        std::uint64_t max_messages = 0; ///< see Selection
        bool joins = false;             ///< the pop shares the candidate of another
    };

    /// @param withholding null if the source withholds nothing
    RankedPartitions(const Scope& scope, const Ranking& ranking, Withholding* withholding,
                     CandidateHost& host, RankedCounters& counters, Nanoseconds max_wait)
        : scope_(scope), ranking_(ranking), withholding_(withholding), host_(host),
          counters_(counters), max_wait_(max_wait),
          reserved_(withholding != nullptr ? withholding->consumer_timeout() : Nanoseconds{0}) {}
    ~RankedPartitions() { counters_.partitions -= entries_.size(); }

    Readiness peek(SteadyTime now) const {
        const auto due =
            std::min({blocked_.empty() ? SteadyTime::max() : (*blocked_.begin())->due(),
                      order_.next_resume(), reserved_.next_deadline()});
        const bool idle = order_.empty() && reserved_.empty() && rechecks_.empty() && due > now;
        if (idle) {
            return {ReadyState::nothing, 0, 0, due};
        }
        return {ReadyState::ready, ready_partitions_, ready_messages_, due};
    }

    /// Offers only as many partitions as should fill the pop, because concurrent pops cannot see an
    /// offered partition. Later rounds add spares, to get past stale entries.
    ///
    /// A claim has one message limit, so a share with a rate limit is offered alone.
    Offers take(const Take& take, Names& out, SteadyTime now) {
        reserved_.polled(take.consumer, now);
        unblock(now);
        Offers offers{.list = {}, .consumer = std::string(take.consumer)};
        if (const Entry* claimed = claim_to_join(take)) {
            out.add(claimed->name, 0);
            offers.joins = true;
            return offers;
        }
        const Account* metered = nullptr;
        std::uint64_t messages = take.messages;
        std::uint32_t partitions = take.partitions;
        std::uint64_t spares = (std::uint64_t{1} << (3 * std::min(take.round, 3U))) - 1;
        while (offers.list.size() < take.limit) {
            const bool full = messages == 0 || partitions == 0;
            const bool first = offers.list.empty();
            Entry* entry = full && spares-- == 0 ? nullptr : next_for(take.consumer, first, now);
            if (entry == nullptr || (!first && entry->metered() != metered)) {
                break;
            }
            if (!first && !full && ranking_.evens_running_jobs() &&
                entry->running >= offers.list.front().entry->running + take.partitions) {
                break;
            }
            if (first && (metered = entry->metered()) != nullptr) {
                offers.max_messages = messages =
                    std::min(messages, metered->throttle.allowance(now));
            }
            detach(*entry);
            std::uint64_t expected = 0;
            if (!full && !entry->leased) { // a recheck usually finds the lease still held
                expected = std::clamp<std::uint64_t>(entry->backlog.messages, 1, messages);
                messages -= expected;
                --partitions;
            }
            charge(*entry, static_cast<double>(expected), true, now);
            entry->unverified = entry->released = false;
            offers.list.push_back({entry, std::exchange(entry->backlog, {}), expected,
                                   std::exchange(entry->waiting_priority, 0)});
            if (!out.add(entry->name, offers.list.size())) {
                break;
            }
        }
        if (offers.list.empty()) {
            reserved_.remind(now);
        } else if (ranking_.evens_running_jobs() && withholding_ == nullptr) {
            first_offers_.push_back(offers.list.front());
        }
        reserved_.polled(take.consumer, now); // the taken partitions no longer wait for it
        return offers;
    }

    void settle(const Offers& offers, std::span<const Verdict> verdicts, SteadyTime now) {
        std::erase_if(first_offers_, [&](const Offer& offer) {
            return !offers.list.empty() && offer.entry == offers.list.front().entry;
        });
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
                                     by_offer[i].shared() ? "" : offers.consumer);
                    return true;
                });
            }
            apply(offers.list[i], by_offer[i], now);
        }
        if (delivered) {
            reserved_.wake_again(offers.consumer, now);
        } else {
            reserved_.take_wakes(); // discard them, or a failing pop would keep waking itself
        }
    }

    /// Returns the consumers to wake because partitions are reserved for them, and clears the list.
    std::vector<std::string> take_wakes() { return reserved_.take_wakes(); }

    /// See FairQueue::divide_rates().
    bool divide_rates(const auto& part_of, SteadyTime now) {
        return order_.divide_rates(part_of, now);
    }

    SteadyTime withheld_until(std::string_view partition, SteadyTime now) const {
        const auto found = entries_.find(partition);
        if (found == entries_.end()) {
            return SteadyTime::min();
        }
        // A limited share that could be served right now may still have to serve others first.
        const Entry& entry = *found->second;
        const Throttle& throttle = entry.account->throttle;
        if (throttle.limited() || entry.consumer != nullptr) {
            return std::max({entry.not_before, throttle.refilled_at(), now});
        }
        return entry.not_before;
    }

    void mark(const Mark& mark, SteadyTime now) {
        Entry& entry = find_or_add(mark.partition, mark.partition_id, now);
        entry.marked_at = now;
        set_backlog(entry, sum(entry.backlog, {std::max<std::uint64_t>(mark.frames, 1), now}), now);
    }

    void prioritize(const WaitingPriority& waiting, SteadyTime now) {
        Entry& entry = find_or_add(waiting.partition, waiting.partition_id, now);
        if (waiting.priority <= entry.waiting_priority) {
            return;
        }
        const bool claiming = entry.state == State::claiming;
        detach(entry);
        entry.waiting_priority = waiting.priority;
        if (!claiming) {
            attach(entry, now);
        }
    }

    void count_running(const Running& running, SteadyTime now) {
        const auto found = by_id_.find(running.partition_id);
        if (found == by_id_.end()) {
            return;
        }
        Entry& entry = *found->second;
        const std::uint64_t jobs = running.finished > 0
                                       ? entry.running - std::min(entry.running, running.finished)
                                       : running.jobs;
        if (std::exchange(entry.running, jobs) != jobs) {
            set_backlog(entry, entry.backlog, now); // which ranks it again
        }
    }

    void released(const Uuid& id, bool covered, SteadyTime now) {
        const auto found = by_id_.find(id);
        if (found == by_id_.end()) {
            return;
        }
        Entry& entry = *found->second;
        const Backlog batch = std::exchange(entry.batch, {});
        entry.leased = false;
        if (entry.state == State::claiming) {
            entry.released = true;
            return;
        }
        detach(entry);
        charge(entry, 0, false, now);
        entry.ready_at = std::min(entry.ready_at, now);
        entry.settled_at = now;
        if (!covered) {
            entry.backlog = sum(entry.backlog, batch);
        }
        entry.unverified |= !covered || batch.messages == 0;
        attach_or_remove(entry, now);
    }

    /// @param started when the scan began; later marks and claims may be newer than the row
    void reseed(const ReseedRow& row, SteadyTime started, SteadyTime now) {
        Entry& entry = find_or_add(row.partition, row.partition_id, now);
        Backlog backlog = row.backlog.value_or(Backlog{1, now});
        if (entry.state == State::claiming || entry.batch.messages > 0 ||
            entry.settled_at >= started) {
            entry.unverified = true;
            return;
        }
        if (entry.marked_at >= started) {
            backlog.messages = std::max(backlog.messages, entry.backlog.messages);
        }
        // Most rows change nothing, apart from the rounding of their time.
        if (entry.state == State::added || backlog.messages != entry.backlog.messages ||
            std::chrono::abs(backlog.oldest - entry.backlog.oldest) >
                std::chrono::milliseconds(1)) {
            set_backlog(entry, backlog, now);
        }
    }

    void configure(const QueueConfig& config, SteadyTime now) {
        const auto before = std::tuple(config_.delay, config_.window, priority_);
        priority_ = config.priority.value_or(priority_);
        if (config.read_at >= config_.read_at) {
            config_ = config;
        }
        if (before == std::tuple(config_.delay, config_.window, priority_)) {
            return;
        }
        for (const auto& [name, entry] : entries_) {
            if (entry->state != State::claiming) {
                detach(*entry);
                entry->ready_at = std::min(entry->ready_at, now);
                attach(*entry, now);
            }
        }
    }

private:
    // These limits are guesses.
    /// A lease can end on another broker, so it is rechecked after 1, 2, 4 and then every 8 s.
    static constexpr Nanoseconds kLeaseRecheck = std::chrono::seconds(1);
    /// The same backoff starts here if a claim is empty although messages are pending.
    static constexpr Nanoseconds kEmptyRecheck = std::chrono::milliseconds(100);
    /// Overdue partitions get one pop in this many, so that the ranking survives an overload.
    static constexpr std::uint64_t kOverduePeriod = 8;
    /// Keeps one take() within its CPU budget.
    static constexpr int kMaxUnblocked = 64;

    static Backlog sum(const Backlog& a, const Backlog& b) {
        if (a.messages == 0 || b.messages == 0) {
            return b.messages == 0 ? a : b;
        }
        return {a.messages + b.messages, std::min(a.oldest, b.oldest)};
    }

    Entry& find_or_add(std::string_view name, const Uuid& id, SteadyTime now) {
        auto found = entries_.find(name);
        if (found == entries_.end()) {
            auto entry = std::make_unique<Entry>();
            entry->name = name;
            entry->ready_at = now;
            entry->sequence = ++added_;
            const Share share = ranking_.share(scope_, name);
            const auto limits = [&] {
                return ask(ShareLimits{},
                           [&](auto& policy) { return policy.limits(scope_, share.name); });
            };
            entry->account = &order_.join(share, limits, now);
            const std::string_view key = entry->name;
            found = entries_.emplace(key, std::move(entry)).first;
            ++counters_.partitions;
        }
        identify(*found->second, id);
        return *found->second;
    }

    /// A partition that is deleted and created again has a new id.
    void identify(Entry& entry, const Uuid& id) {
        if (id.known() && id != entry.id) {
            by_id_.erase(entry.id);
            entry.id = id;
            by_id_[id] = &entry;
        }
    }

    /// A partition that another pop is claiming, if it has fewer running jobs than the best ready
    /// one even after that claim. Short jobs keep their partition in claims for much of the time,
    /// and it would lose a worker to the long jobs whenever two pops overlap.
    const Entry* claim_to_join(const Take& take) {
        if (first_offers_.empty() || order_.empty() || take.round > 0) {
            return nullptr;
        }
        const Entry& ready = order_.front();
        const auto found = std::ranges::find_if(first_offers_, [&](const Offer& offer) {
            return offer.backlog.messages > 1 && offer.waiting_priority >= ready.waiting_priority &&
                   offer.entry->running + take.partitions < ready.running;
        });
        return found == first_offers_.end() ? nullptr : found->entry;
    }

    /// The partition to offer next, or null.
    Entry* next_for(std::string_view consumer, bool first, SteadyTime now) {
        for (int i = 0; i < kMaxUnblocked; ++i) {
            Entry* entry = rechecks_.empty() ? best_for(consumer, first, now) : *rechecks_.begin();
            if (entry == nullptr) {
                return nullptr;
            }
            // `order_` skips a share that is at a limit, but the other queues do not.
            const Throttle& throttle = entry->account->throttle;
            const SteadyTime allowed =
                throttle.full() && !entry->in_flight ? now + kEmptyRecheck : throttle.refilled_at();
            if (allowed <= now) {
                return entry;
            }
            detach(*entry);
            entry->ready_at = allowed;
            attach(*entry, now);
        }
        return nullptr;
    }

    Entry* best_for(std::string_view consumer, bool first, SteadyTime now) {
        Entry* own = reserved_.front(consumer);
        if (!order_.empty()) {
            Entry& common = first ? first_candidate(now) : order_.front();
            return own != nullptr && own->key() < common.key() ? own : &common;
        }
        if (own != nullptr || !first) {
            return own;
        }
        return reserved_.surplus(
            [&](const Entry& entry) { return now - entry.backlog.oldest > max_wait_; });
    }

    Entry& first_candidate(SteadyTime now) {
        order_.advance();
        if (!unlimited_.empty() && now - (*unlimited_.begin())->due() > max_wait_ &&
            ++overdue_pops_ % kOverduePeriod == 0) {
            ++counters_.overdue;
            return **unlimited_.begin();
        }
        return order_.front();
    }

    void charge(Entry& entry, double messages, bool in_flight, SteadyTime now) {
        const int change = int{in_flight} - int{std::exchange(entry.in_flight, in_flight)};
        if ((messages != 0 || change != 0) &&
            order_.charge(*entry.account, entry.level, messages, change, now)) {
            ++counters_.throttled;
        }
    }

    void apply(const Offer& offer, const Verdict& verdict, SteadyTime now) {
        Entry& entry = *offer.entry;
        identify(entry, verdict.partition_id);
        Backlog left = verdict.backlog.value_or(Backlog{0, now});
        const int backoff = 1 << std::min(entry.misses, 3);
        switch (verdict.kind) {
        case VerdictKind::took_leased:
        case VerdictKind::took_acked:
            entry.misses = 0;
            entry.leased = verdict.kind == VerdictKind::took_leased;
            entry.batch = {entry.leased ? verdict.frames : 0, offer.backlog.oldest};
            entry.ready_at = entry.leased ? std::min(verdict.until, now + kLeaseRecheck) : now;
            entry.unverified |= !verdict.drained;
            break;
        case VerdictKind::leased:
            ++entry.misses;
            entry.leased = !entry.released;
            entry.ready_at =
                entry.leased ? std::min(verdict.until, now + kLeaseRecheck * backoff) : now;
            entry.unverified = true;
            if (entry.batch.messages > 0) { // the verdict counts that batch too
                left = offer.backlog;
            }
            break;
        case VerdictKind::empty:
            ++entry.misses;
            entry.leased = false;
            entry.batch = {};
            entry.ready_at = left.messages > 0 ? now + kEmptyRecheck * backoff : now;
            break;
        case VerdictKind::requeue:
            entry.unverified = true;
            left = offer.backlog;
            entry.waiting_priority = std::max(entry.waiting_priority, offer.waiting_priority);
            break;
        }
        charge(entry, static_cast<double>(verdict.frames) - static_cast<double>(offer.charged),
               entry.leased, now);
        entry.settled_at = now;
        entry.backlog = sum(left, entry.backlog);
        attach_or_remove(entry, now);
    }

    void unblock(SteadyTime now) {
        order_.resume_due(now, kMaxUnblocked);
        for (int i = 0; i < kMaxUnblocked; ++i) {
            const bool due = !blocked_.empty() && (*blocked_.begin())->due() <= now;
            Entry* entry = due ? *blocked_.begin() : reserved_.expired(now);
            if (entry == nullptr) {
                break;
            }
            detach(*entry);
            attach(*entry, now);
        }
    }

    void set_backlog(Entry& entry, const Backlog& backlog, SteadyTime now) {
        const bool claiming = entry.state == State::claiming;
        detach(entry);
        entry.backlog = backlog;
        if (!claiming) {
            attach(entry, now);
        }
    }

    void detach(Entry& entry) {
        if (entry.state == State::ready) {
            if (entry.consumer != nullptr) {
                reserved_.erase(*std::exchange(entry.consumer, nullptr), entry);
            } else if (rechecks_.erase(&entry) == 0) {
                order_.erase(*entry.account, entry);
                unlimited_.erase(&entry);
            }
            --ready_partitions_;
            ready_messages_ -= entry.backlog.messages;
        } else if (entry.state == State::blocked) {
            blocked_.erase(&entry);
        }
        entry.state = State::claiming;
    }

    void attach(Entry& entry, SteadyTime now) {
        // The database's clock may be ahead of the broker's.
        entry.backlog.oldest = std::min(entry.backlog.oldest, now);
        if (config_.delay.count() > 0 && entry.backlog.messages > 0 && !entry.leased &&
            !entry.unverified) {
            entry.ready_at = std::max(entry.ready_at, entry.backlog.oldest + config_.delay);
        }
        if (config_.window.count() > 0) {
            entry.ready_at = std::max(entry.ready_at, entry.marked_at + config_.window);
        }
        entry.not_before =
            ask(SteadyTime::min(), [&](auto& policy) { return policy.not_before(pending(entry)); });
        if (entry.due() > now) {
            entry.state = State::blocked;
            blocked_.insert(&entry);
            return;
        }
        entry.state = State::ready;
        entry.rank = rank_of(entry);
        entry.level = ranking_.priorities_span_shares()
                          ? std::clamp(entry.waiting_priority, 0, FairQueue<Entry>::kTopLevel)
                          : 0;
        enqueue(entry, now);
        ++ready_partitions_;
        ready_messages_ += entry.backlog.messages;
    }

    void enqueue(Entry& entry, SteadyTime now) {
        const Throttle& throttle = entry.account->throttle;
        if (entry.leased && throttle.limits_partitions()) {
            rechecks_.insert(&entry); // it already counts as in flight
            return;
        }
        if (!entry.leased) { // any consumer may recheck a lease, because its holder may be gone
            const auto consumer = ask(std::string(), [&](auto& policy) {
                return policy.reserved_for(scope_, entry.name);
            });
            entry.consumer = consumer.empty() ? nullptr : reserved_.insert(consumer, entry, now);
        }
        if (entry.consumer == nullptr) {
            order_.insert(*entry.account, entry);
            if (!throttle.limited()) {
                unlimited_.insert(unlimited_.end(), &entry);
            }
        }
    }

    void attach_or_remove(Entry& entry, SteadyTime now) {
        if (entry.backlog.messages > 0 || entry.leased || entry.unverified) {
            attach(entry, now);
            return;
        }
        order_.leave(*entry.account, now);
        by_id_.erase(entry.id);
        entries_.erase(entries_.find(entry.name));
        --counters_.partitions;
    }

    PendingPartition pending(const Entry& entry) const {
        return {scope_, entry.name, sum(entry.backlog, entry.batch), priority_, entry.running};
    }

    /// Calls the source's Withholding. Returns `fallback` if the call throws, because an exception
    /// would leave an entry detached.
    template <class Value, class Question>
    Value ask(Value fallback, const Question& question) {
        if (withholding_ == nullptr) {
            return fallback;
        }
        try {
            return question(*withholding_);
        } catch (...) {
            count_error("a function of Withholding: " + current_error());
            return fallback;
        }
    }

    /// An exception or a NaN would corrupt the order, so such a partition goes last.
    double rank_of(const Entry& entry) const {
        try {
            if (const double rank = ranking_.rank(pending(entry)); !std::isnan(rank)) {
                return rank;
            }
            count_error("rank() returned NaN");
        } catch (...) {
            count_error("rank(): " + current_error());
        }
        return std::numeric_limits<double>::infinity();
    }

    void count_error(const std::string& text) const {
        ++counters_.rank_errors;
        host_.report_error(text);
    }

    const Scope scope_;
    const Ranking& ranking_;
    Withholding* const withholding_;
    CandidateHost& host_;
    RankedCounters& counters_;
    const Nanoseconds max_wait_;
    QueueConfig config_;
    std::int32_t priority_ = 0;

    std::unordered_map<std::string_view, std::unique_ptr<Entry>> entries_;
    std::unordered_map<Uuid, Entry*> by_id_;
    FairQueue<Entry> order_;
    std::set<Entry*, ByReadyTime> unlimited_; ///< the entries of `order_` that may become overdue
    Reservations<Entry> reserved_;
    std::set<Entry*, ByReadyTime> rechecks_; ///< leased entries that count against a limit
    std::set<Entry*, ByReadyTime> blocked_;
    std::vector<Offer> first_offers_; ///< of the claims in progress that other pops may join
    std::uint64_t ready_partitions_ = 0;
    std::uint64_t ready_messages_ = 0;
    std::uint64_t overdue_pops_ = 0;
    std::uint64_t added_ = 0;
};

} // namespace queen::plugin::detail
