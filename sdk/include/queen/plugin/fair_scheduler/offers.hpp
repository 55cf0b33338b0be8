// Part of RankedSource, and not a stable interface.
#pragma once
#include <queen/plugin/fair_scheduler/key_choice.hpp>

namespace queen::plugin::fair_scheduler {

/// A candidate between take() and settle(). Its token is its index plus 1.
struct Offer {
    RankedEntry* entry;
    int level;
    double job_cost;
    // These three are the entry's, from before the claim.
    std::uint64_t marked, priority_reports;
    bool unverified;
    bool strays;             ///< the entry prefers another worker
    std::uint64_t count = 0; ///< the reserved messages
    double service = 0;      ///< its part of Account::reserved
};

/// The result of one take().
struct Offers {
    std::vector<Offer> list;
    std::string consumer;
    std::uint64_t max_messages = 0; ///< see Selection
    bool counted = false;
    bool keeps_counts = false; ///< see Selection
    bool overdue = false;      ///< the first one goes ahead of its rank

    void write(Names& out) const {
        bool has_room = true;
        for (std::size_t i = 0; i < list.size() && has_room; ++i) {
            const std::string& name = list[i].entry->name;
            has_room = counted
                           ? out.add_counted(name, i + 1, static_cast<std::uint32_t>(list[i].count))
                           : out.add(name, i + 1);
        }
    }
};

/// Fills one pop with the keys that a KeyChoice names, and reserves and charges what it should get.
///
/// An unordered partition that is offered with a count stays on offer while it has more. Any other
/// belongs to one pop until its verdict.
class OfferBuilder {
public:
    using Entry = RankedEntry;

    OfferBuilder(RankedState& state, const Take& take, SteadyTime now)
        : state_(state), shares_(state.turns.shares()), take_(take), now_(now),
          offers_{.list = {},
                  .consumer = std::string(take.consumer),
                  .counted = take.unordered &&
                             (state.keyed || state.policy.ranking().evens_running_jobs())},
          choice_(state, take, offers_.counted, now) {}

    Offers build() && {
        reserve_batch();
        add_spares();
        // Backwards, each spare returns to the front of the order without a search.
        for (std::size_t i = offers_.list.size(); i-- > 0;) {
            Entry& entry = *offers_.list[i].entry;
            state_.attach(entry, now_);
            const bool may_have_more = offers_.list[i].unverified || entry.uncounted;
            if (offers_.counted && !state_.places() && entry.state == Entry::State::detached &&
                may_have_more) {
                state_.keys.add_joinable(entry);
            }
        }
        state_.placed.wake_others(choice_.targets());
        offers_.overdue = choice_.served_overdue();
        offers_.keeps_counts =
            state_.usage.counts_slots() &&
            std::ranges::none_of(offers_.list, [&](const Offer& offer) {
                return offer.count > 0 && offer.entry->stalled_at && !offer.entry->is_stalled(now_);
            });
        return std::move(offers_);
    }

private:
    // These limits are guesses.
    /// A larger pop is reserved several messages at a time.
    static constexpr std::uint64_t kMaxPicks = 256;
    static constexpr std::uint64_t kSparesWithCounts = 3;
    static constexpr std::uint64_t kCrowd = 16; ///< ready keys; see Usage::turn_cost()

    /// Chooses the partitions that should fill the pop. With counts it chooses again for each
    /// message.
    void reserve_batch() {
        const bool by_job = state_.keyed || offers_.counted;
        std::uint64_t messages = by_job ? take_.batch : take_.messages;
        const std::uint64_t step = take_.batch / kMaxPicks + 1;
        for (std::uint32_t partitions = take_.partitions; messages > 0;) {
            if (state_.keyed && !shares_.empty()) {
                shares_.advance_by_job(state_.usage.turn_cost(
                    *shares_.least(), shares_.has_classes() && state_.keys.partitions() >= kCrowd));
            }
            Entry* entry = next_unthrottled();
            const auto known = std::ranges::find(offers_.list, entry, &Offer::entry);
            const bool is_new = known == offers_.list.end();
            if (entry == nullptr || (is_new && (partitions == 0 || !has_room()))) {
                return;
            }
            if (offers_.list.empty() && entry->metered() != nullptr) {
                offers_.max_messages = messages =
                    std::min(messages, entry->metered()->throttle.allowance(now_));
            }
            Offer& offer = is_new ? add_offer(*entry) : *known;
            state_.detach(*entry);
            if (entry->leased) {
                continue; // a recheck usually finds the lease still held
            }
            const std::uint64_t count = std::clamp<std::uint64_t>(
                by_job ? std::max(step, jobs_in_slice(offer)) : entry->backlog.messages, 1,
                messages);
            messages -= count;
            partitions -= is_new ? 1 : 0;
            reserve(offer, count);
            state_.attach(*entry, now_);
        }
    }

    void reserve(Offer& offer, std::uint64_t count) {
        Entry& entry = *offer.entry;
        const double cost = static_cast<double>(count) * offer.job_cost;
        offer.count += count;
        entry.reserve(count);
        state_.turns.serve(entry, offer.level, cost);
        if (state_.keyed) {
            offer.service += cost / entry.account->weight;
            entry.account->reserved += cost / entry.account->weight;
        }
        state_.throttle(entry, static_cast<double>(count), true, now_);
    }

    /// A claim costs PostgreSQL about the same for each key, however many jobs it takes. While
    /// there are more keys than a pop can serve, a key with short jobs therefore gets several
    /// in a turn.
    std::uint64_t jobs_in_slice(const Offer& offer) const {
        constexpr double kSlice = 0.1; // seconds; the libraries prefetch as much
        constexpr std::uint64_t kMostJobs = 5;
        const Entry& entry = *offer.entry;
        const bool limit_is_known = entry.settled_at != SteadyTime::min();
        if (!state_.usage.charges_time() || !entry.shareable || !limit_is_known ||
            offer.level > 0 || state_.keys.partitions() <= take_.batch) {
            return 1;
        }
        const double jobs = kSlice / entry.account->duration.value_or(kSlice);
        return std::min({static_cast<std::uint64_t>(jobs), kMostJobs, entry.unreserved()});
    }

    /// Spares get a pop past stale entries and limits. Without counts, concurrent pops cannot see
    /// them, so only later rounds have any. Leaves every offered entry detached.
    void add_spares() {
        std::uint64_t spares = (std::uint64_t{1} << (3 * std::min(take_.round, 3U))) - 1;
        for (const Offer& offer : offers_.list) {
            state_.detach(*offer.entry);
            // A priority may cover only the first of its messages.
            spares += offers_.counted && offer.level > 0 ? offer.count : 0;
        }
        spares += offers_.counted ? kSparesWithCounts : 0;
        for (; spares > 0 && has_room(); --spares) {
            Entry* entry = next_unthrottled();
            if (entry == nullptr) {
                break;
            }
            add_offer(*entry);
        }
        // A pop that has nothing else joins the claims whose backlog is only a guess.
        if (offers_.list.empty() && offers_.counted && take_.round == 0) {
            for (Entry* entry : state_.keys.joinable()) {
                if (has_room() && !entry->account->throttle.limited()) {
                    add_offer(*entry);
                }
            }
        }
    }

    bool has_room() const { return offers_.list.size() < take_.limit; }

    Offer& add_offer(Entry& entry) {
        const bool strays = entry.preference && !entry.preference->is_among(choice_.targets());
        state_.detach(entry);
        ++entry.claims;
        entry.shareable = offers_.counted;
        entry.released = false;
        state_.throttle(entry, 0, true, now_);
        offers_.list.push_back({&entry, entry.level, state_.usage.job_cost(*entry.account),
                                entry.marked, entry.priority_reports,
                                std::exchange(entry.unverified, false), strays});
        return offers_.list.back();
    }

    /// The partition to offer next, or null. A claim has one message limit, so a share with a rate
    /// limit is offered alone.
    Entry* next_unthrottled() {
        for (int i = 0; i < RankedState::kMaxSteps; ++i) {
            Entry* entry = next();
            if (entry == nullptr) {
                return nullptr;
            }
            // `shares_` skips a share that is at a limit, but the other queues do not.
            const Throttle& throttle = entry->account->throttle;
            const SteadyTime allowed = throttle.full() && !entry->in_flight
                                           ? now_ + Entry::kEmptyRecheck
                                           : throttle.refilled_at();
            if (allowed <= now_) {
                const bool fits = offers_.list.empty() ||
                                  entry->metered() == offers_.list.front().entry->metered();
                return fits ? entry : nullptr;
            }
            state_.detach(*entry);
            entry->ready.expect_at(allowed);
            state_.attach(*entry, now_);
        }
        return nullptr;
    }

    Entry* next() {
        if (Entry* leased = state_.turns.recheck()) {
            return leased;
        }
        if (offers_.list.empty() && !state_.keyed && !shares_.empty()) {
            shares_.advance();
        }
        return choice_.next(offers_.list.empty());
    }

    RankedState& state_;
    FairQueue<Entry>& shares_;
    const Take& take_;
    const SteadyTime now_;
    Offers offers_;
    KeyChoice choice_;
};

} // namespace queen::plugin::fair_scheduler
