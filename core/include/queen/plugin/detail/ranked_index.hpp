// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/detail/fair_queue.hpp>
#include <queen/plugin/detail/ranked_entry.hpp>
#include <queen/plugin/detail/reservations.hpp>

#include <atomic>
#include <cmath>
#include <limits>
#include <memory>
#include <unordered_set>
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

/// The partitions of one scope that may have messages, in their order. Not thread-safe.
///
///     mark, reseed -> ready -> detached for a claim -> resting while its jobs run, or else removed
///                       ^         |
///                       +----- blocked by a lease, a delay, a window or not_before()
///
/// Invariant: a ready entry is in one of `order_`, `reserved_` and `rechecks_`, a blocked one is in
/// `blocked_`, and a resting one in `resting_`. An entry is detached before its keys change.
class RankedIndex {
public:
    using Entry = RankedEntry;
    using State = Entry::State;
    using Account = Entry::Account;

    /// @param withholding null if the source withholds nothing
    RankedIndex(const Scope& scope, const Ranking& ranking, Withholding* withholding,
                CandidateHost& host, RankedCounters& counters, Nanoseconds max_wait)
        : scope_(scope), ranking_(ranking), withholding_(withholding), host_(host),
          counters_(counters), max_wait_(max_wait),
          placement_wait_(withholding != nullptr ? withholding->reservation_wait()
                                                 : Nanoseconds{0}),
          reserved_(withholding != nullptr ? withholding->consumer_timeout() : Nanoseconds{0}) {}
    ~RankedIndex() { counters_.partitions -= entries_.size(); }

    /// Learns what kind of queue it is.
    void describe(const Take& take) {
        keyed_ = take.keyed;
        charges_time_ = ranking_.shares_time() && !take.rated;
        order_.set_keyed(keyed_);
    }

    /// Returns the consumers to wake because partitions are reserved for them, and clears the list.
    std::vector<std::string> take_wakes() {
        return places() ? placed_.take_wakes() : reserved_.take_wakes();
    }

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
        if (entry.placement && !entry.placement->target->first.empty()) {
            return entry.placement->in_target->first;
        }
        return entry.not_before;
    }

    void mark(const Mark& mark, Origin origin, SteadyTime now) {
        Entry& entry = find_or_add(mark.partition, mark.partition_id, now);
        entry.marked_at = now;
        const auto frames = std::max<std::uint64_t>(mark.frames, 1);
        entry.marked += frames;
        if (origin == Origin::peer && entry.leased) { // that broker may have ended the wait
            detach(entry);
            entry.misses = 0;
            entry.ready_at = std::min(entry.ready_at, entry.settled_at + kLeaseRecheck);
        }
        set_backlog(entry, sum(entry.backlog, {frames, now}), now);
    }

    /// @param highest no other message of the partition has a higher priority
    void prioritize(const WaitingPriority& waiting, bool highest, SteadyTime now) {
        Entry& entry = find_or_add(waiting.partition, waiting.partition_id, now);
        ++entry.priority_reports;
        if (waiting.priority > entry.waiting_priority || (highest && entry.claims > 0)) {
            detach(entry);
            entry.waiting_priority = waiting.priority;
            entry.unverified |= entry.claims == 0;
            attach(entry, now);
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
        if (entry.shareable && covered) {
            return; // an unordered partition has nothing new
        }
        if (entry.claims > 0) {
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
            if (entry->state == State::ready || entry->state == State::blocked) {
                detach(*entry);
                entry->ready_at = std::min(entry->ready_at, now);
                attach(*entry, now);
            }
        }
    }

protected:
    /// Keeps one take() within its CPU budget. A guess.
    static constexpr int kMaxUnblocked = 64;
    /// A lease can end on another broker, so it is rechecked after 1, 2, 4 and then every 8 s.
    static constexpr Nanoseconds kLeaseRecheck = std::chrono::seconds(1);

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
            entry->ready_at = entry->ended_at = now;
            entry->sequence = ++added_;
            entry->next_turn = current_turn_ + 1;
            const Share share = ranking_.share(scope_, name);
            const auto limits = [&] {
                return ask(ShareLimits{},
                           [&](auto& policy) { return policy.limits(scope_, share.name); });
            };
            entry->account = &order_.join(share, limits, now);
            if (!ranking_.uses_key_weights()) {
                order_.set_weight(*entry->account, std::max(share.weight, 1U));
            } else if (weights_version_ != 0) {
                unweighted_.insert(entry.get());
            }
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

    /// A partition makes up for a few turns that it has missed.
    void count_turns(Entry& entry, std::uint64_t messages) {
        constexpr std::uint64_t kMaxOwed = 8; // a guess
        current_turn_ = std::max(current_turn_, entry.next_turn);
        entry.next_turn =
            current_turn_ - std::min(current_turn_ - entry.next_turn, kMaxOwed) + messages;
    }

    bool places() const { return placement_wait_.count() > 0; }

    void charge(Entry& entry, double messages, bool in_flight, SteadyTime now) {
        const int change = int{in_flight} - int{std::exchange(entry.in_flight, in_flight)};
        if ((messages != 0 || change != 0) &&
            order_.charge(*entry.account, messages, change, now)) {
            ++counters_.throttled;
        }
    }

    void unblock(SteadyTime now) {
        order_.resume_due(now, kMaxUnblocked);
        for (int i = 0; i < kMaxUnblocked; ++i) {
            const bool due = !blocked_.empty() && (*blocked_.begin())->due() <= now;
            Entry* entry = due        ? *blocked_.begin()
                           : places() ? placed_.expired(now)
                                      : reserved_.expired(now);
            if (entry == nullptr) {
                break;
            }
            detach(*entry);
            attach(*entry, now);
        }
    }

    void set_backlog(Entry& entry, const Backlog& backlog, SteadyTime now) {
        detach(entry);
        entry.backlog = backlog;
        entry.unverified |= backlog.messages == 0;
        attach(entry, now);
    }

    void detach(Entry& entry) {
        if (entry.state == State::ready) {
            if (entry.consumer != nullptr) {
                reserved_.erase(*std::exchange(entry.consumer, nullptr), entry);
            } else if (rechecks_.erase(&entry) == 0) {
                order_.erase(*entry.account, entry);
                if (const auto place = std::exchange(entry.unlimited_place, std::nullopt)) {
                    unlimited_.erase(*place);
                }
                if (const auto place = std::exchange(entry.placement, std::nullopt)) {
                    placed_.erase(*place);
                }
            }
            --ready_partitions_;
            ready_messages_ -= entry.backlog.messages;
        } else if (entry.state == State::blocked) {
            blocked_.erase(&entry);
        } else if (entry.state == State::resting) {
            resting_.erase(&entry);
        }
        entry.state = State::detached;
    }

    /// Leaves an entry detached if pops are taking all that it has.
    void attach(Entry& entry, SteadyTime now) {
        if (!entry.can_be_offered()) {
            return;
        }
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
        const bool takes_turns =
            ranking_.evens_running_jobs() || (keyed_ && !entry.account->name.empty());
        entry.turn = takes_turns ? entry.next_turn + entry.reserved : 0;
        entry.level = ranking_.priorities_span_shares()
                          ? std::clamp(entry.waiting_priority, 0, FairQueue<Entry>::kTopLevel)
                          : 0;
        enqueue(entry, now);
        ++ready_partitions_;
        ready_messages_ += entry.backlog.messages;
    }

    /// The target for which an entry is reserved, or empty. Any consumer may recheck a lease,
    /// because its holder may be gone.
    std::string target_of(const Entry& entry, SteadyTime now) {
        if (entry.leased || (places() && placed_until(entry) <= now)) {
            return {};
        }
        return ask(std::string(),
                   [&](auto& policy) { return policy.reserved_for(scope_, entry.name); });
    }
    SteadyTime placed_until(const Entry& entry) const {
        return std::max(entry.backlog.oldest + config_.delay, entry.not_before) + placement_wait_;
    }

    void enqueue(Entry& entry, SteadyTime now) {
        const Throttle& throttle = entry.account->throttle;
        if (entry.leased && throttle.limits_partitions()) {
            rechecks_.insert(&entry); // it already counts as in flight
            return;
        }
        if (const std::string target = target_of(entry, now); places()) {
            entry.placement = placed_.insert(target, entry, placed_until(entry));
        } else if (!target.empty()) {
            entry.consumer = reserved_.insert(target, entry, now);
        }
        if (entry.consumer == nullptr) {
            order_.insert(*entry.account, entry);
            if (!throttle.limited()) {
                entry.unlimited_place =
                    unlimited_.emplace_hint(unlimited_.end(), entry.ready_time(), &entry);
            }
        }
    }

    void attach_or_remove(Entry& entry, SteadyTime now) {
        if (entry.backlog.messages > 0 || entry.leased || entry.unverified || entry.claims > 0) {
            attach(entry, now);
        } else if (!entry.ledger.empty()) {
            entry.state = State::resting;
            resting_.insert(resting_.end(), &entry);
        } else {
            remove(entry, now);
        }
    }

    /// The acks of a resting entry may all go to other brokers.
    void drop_oldest_resting(SteadyTime now) {
        constexpr std::size_t kMaxResting = 10'000; // a guess
        while (resting_.size() > kMaxResting) {
            remove(*resting_.extract(resting_.begin()).value(), now);
        }
    }

    void remove(Entry& entry, SteadyTime now) {
        trusted_.erase({entry.running_trusted_until, &entry});
        unweighted_.erase(&entry);
        running_ -= entry.running;
        order_.leave(*entry.account, now);
        by_id_.erase(entry.id);
        entries_.erase(entries_.find(entry.name));
        --counters_.partitions;
    }

    PendingPartition pending(const Entry& entry) const {
        return {scope_, entry.name, sum(entry.backlog, entry.batch), priority_,
                entry.running + entry.reserved};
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
    const Nanoseconds max_wait_, placement_wait_;
    QueueConfig config_;
    std::int32_t priority_ = 0;

    std::unordered_map<std::string_view, std::unique_ptr<Entry>> entries_;
    std::unordered_map<Uuid, Entry*> by_id_;
    FairQueue<Entry> order_;
    Entry::ByWait unlimited_; ///< the entries of `order_` that may become overdue
    Reservations<Entry> reserved_;
    Placements<Entry> placed_;              ///< the entries of `order_`, if places()
    std::unordered_set<Entry*> unweighted_; ///< added since the last take()
    std::uint64_t weights_version_ = 0;
    std::uint64_t running_ = 0;              ///< of all entries
    std::set<Entry*, ByReadyTime> rechecks_; ///< leased entries that count against a limit
    std::set<Entry*, ByReadyTime> blocked_;
    std::set<Entry*, ByReadyTime> resting_;
    std::set<std::pair<SteadyTime, Entry*>> trusted_; ///< by running_trusted_until
    std::uint64_t ready_partitions_ = 0;
    std::uint64_t ready_messages_ = 0;
    std::uint64_t added_ = 0;
    std::uint64_t current_turn_ = 0;
    bool keyed_ = false;
    bool charges_time_ = false;
};

} // namespace queen::plugin::detail
