// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/detail/fair_queue.hpp>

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
};

/// The partitions of one scope that may have messages. Not thread-safe.
///
///     mark, reseed -> ready -> claiming -> removed, if nothing is left
///                       ^         |
///                       +----- blocked by a lease, a delay or a window
///
/// Invariant: a ready entry is in `order_` and `ready_`, a blocked one is in `blocked_`, and a
/// claiming one belongs to exactly one Offer. An entry is detached before its keys change.
class RankedPartitions {
    struct Entry;

public:
    /// A candidate between take() and settle(). Its token is its index plus 1.
    struct Offer {
        Entry* entry;
        Backlog backlog;       ///< the estimate before the claim
        std::uint64_t charged; ///< messages charged to its share in advance
    };

    RankedPartitions(const Scope& scope, const Ranking& ranking, RankedCounters& counters,
                     Nanoseconds max_wait)
        : scope_(scope), ranking_(ranking), counters_(counters), max_wait_(max_wait) {}
    ~RankedPartitions() { counters_.partitions -= entries_.size(); }

    Readiness peek(SteadyTime now) const {
        const auto due = blocked_.empty() ? SteadyTime::max() : (*blocked_.begin())->ready_at;
        return {ready_.empty() && due > now ? ReadyState::nothing : ReadyState::ready,
                ready_.size(), ready_messages_, due};
    }

    /// Offers only as many partitions as should fill the pop, because concurrent pops cannot see an
    /// offered partition. Later rounds add spares, to get past stale entries.
    std::vector<Offer> take(const Take& take, Names& out, SteadyTime now) {
        unblock(now);
        std::vector<Offer> offers;
        std::uint64_t messages = take.messages;
        std::uint32_t partitions = take.partitions;
        std::uint64_t spares = (std::uint64_t{1} << (3 * std::min(take.round, 3U))) - 1;
        while (!ready_.empty() && offers.size() < take.limit) {
            const bool full = messages == 0 || partitions == 0;
            if (full && spares-- == 0) {
                break;
            }
            Entry& entry = offers.empty() ? first_candidate(now) : order_.front();
            detach(entry);
            std::uint64_t expected = 0;
            if (!full && !entry.leased) { // a recheck usually finds the lease still held
                expected = std::clamp<std::uint64_t>(entry.backlog.messages, 1, messages);
                messages -= expected;
                --partitions;
                order_.charge(*entry.account, static_cast<double>(expected));
            }
            entry.unverified = entry.released = false;
            offers.push_back({&entry, std::exchange(entry.backlog, {}), expected});
            if (!out.add(entry.name, offers.size())) {
                break;
            }
        }
        return offers;
    }

    void settle(std::span<const Offer> offers, std::span<const Verdict> verdicts, SteadyTime now) {
        std::vector<Verdict> by_offer(offers.size()); // requeue by default
        for (const Verdict& verdict : verdicts) {
            if (verdict.token >= 1 && verdict.token <= offers.size()) {
                by_offer[verdict.token - 1] = verdict;
            }
        }
        for (std::size_t i = 0; i < offers.size(); ++i) {
            apply(offers[i], by_offer[i], now);
        }
    }

    void mark(const Mark& mark, SteadyTime now) {
        Entry& entry = find_or_add(mark.partition, mark.partition_id, now);
        entry.marked_at = now;
        set_backlog(entry, sum(entry.backlog, {std::max<std::uint64_t>(mark.frames, 1), now}), now);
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

    enum class State { added, ready, claiming, blocked };

    struct Entry {
        std::string name;
        Uuid id;
        FairQueue<Entry>::Account* account = nullptr;
        State state = State::added;
        Backlog backlog; ///< without `batch`; while claiming, only the marks since take()
        Backlog batch;   ///< leased through this source
        double rank = 0;
        SteadyTime ready_at;        ///< when it became ready, or will
        std::uint64_t sequence = 0; ///< orders entries with the same `ready_at`
        SteadyTime marked_at = SteadyTime::min();
        SteadyTime settled_at = SteadyTime::min();
        int misses = 0;          ///< consecutive claims that delivered nothing
        bool leased = false;     ///< as far as this source knows
        bool released = false;   ///< a lease ended during the claim
        bool unverified = false; ///< only another claim can show that the partition is empty

        auto key() const { return std::tie(rank, backlog.oldest, name); }
    };
    struct ByReadyTime {
        bool operator()(const Entry* a, const Entry* b) const {
            return std::tie(a->ready_at, a->sequence) < std::tie(b->ready_at, b->sequence);
        }
    };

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
            entry->account = &order_.join(ranking_.share(scope_, name));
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

    Entry& first_candidate(SteadyTime now) {
        order_.advance();
        Entry& longest_waiting = **ready_.begin();
        if (now - longest_waiting.ready_at > max_wait_ && ++overdue_pops_ % kOverduePeriod == 0) {
            ++counters_.overdue;
            return longest_waiting;
        }
        return order_.front();
    }

    void apply(const Offer& offer, const Verdict& verdict, SteadyTime now) {
        Entry& entry = *offer.entry;
        identify(entry, verdict.partition_id);
        order_.charge(*entry.account,
                      static_cast<double>(verdict.frames) - static_cast<double>(offer.charged));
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
            break;
        }
        entry.settled_at = now;
        entry.backlog = sum(left, entry.backlog);
        attach_or_remove(entry, now);
    }

    void unblock(SteadyTime now) {
        for (int i = 0; i < kMaxUnblocked && !blocked_.empty(); ++i) {
            Entry& entry = **blocked_.begin();
            if (entry.ready_at > now) {
                break;
            }
            detach(entry);
            attach(entry, now);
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
            order_.erase(*entry.account, entry);
            ready_.erase(&entry);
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
        if (entry.ready_at > now) {
            entry.state = State::blocked;
            blocked_.insert(&entry);
            return;
        }
        entry.state = State::ready;
        entry.rank = rank_of(entry);
        order_.insert(*entry.account, entry);
        ready_.insert(ready_.end(), &entry);
        ready_messages_ += entry.backlog.messages;
    }

    void attach_or_remove(Entry& entry, SteadyTime now) {
        if (entry.backlog.messages > 0 || entry.leased || entry.unverified) {
            attach(entry, now);
            return;
        }
        order_.leave(*entry.account);
        by_id_.erase(entry.id);
        entries_.erase(entries_.find(entry.name));
        --counters_.partitions;
    }

    /// An exception or a NaN would corrupt the order, so such a partition goes last.
    double rank_of(const Entry& entry) const {
        double rank = 0;
        try {
            rank = ranking_.rank({scope_, entry.name, sum(entry.backlog, entry.batch), priority_});
        } catch (...) {
            rank = std::numeric_limits<double>::quiet_NaN();
        }
        if (std::isnan(rank)) {
            ++counters_.rank_errors;
            return std::numeric_limits<double>::infinity();
        }
        return rank;
    }

    const Scope scope_;
    const Ranking& ranking_;
    RankedCounters& counters_;
    const Nanoseconds max_wait_;
    QueueConfig config_;
    std::int32_t priority_ = 0;

    std::unordered_map<std::string_view, std::unique_ptr<Entry>> entries_;
    std::unordered_map<Uuid, Entry*> by_id_;
    FairQueue<Entry> order_;
    std::set<Entry*, ByReadyTime> ready_;
    std::set<Entry*, ByReadyTime> blocked_;
    std::uint64_t ready_messages_ = 0;
    std::uint64_t overdue_pops_ = 0;
    std::uint64_t added_ = 0;
};

} // namespace queen::plugin::detail
