// queen/plugin/ranked_source.hpp - base classes for candidate sources that rank or withhold
// partitions.
//
//     struct LargestFirst : RankedSource {
//         explicit LargestFirst(Host& host) : RankedSource(host, host.clock()) {}
//         double rank(const PendingPartition& p) const override {
//             return -1.0 * p.backlog.messages;
//         }
//     };
//     QUEEN_RANKED_PLUGIN("com.acme.largest", "1.0.0", kNoOptions, LargestFirst)
#pragma once
#include <queen/plugin/entry.hpp>
#include <queen/plugin/fair_scheduler/ranked_partitions.hpp>
#include <queen/plugin/fair_scheduler/reseed_schedule.hpp>
#include <queen/plugin/withholding.hpp>

#include <array>
#include <map>
#include <mutex>
#include <shared_mutex>

namespace queen::plugin {

struct RankedOptions {
    /// Partitions that have been ready for longer get every eighth pop, whatever their rank.
    Nanoseconds max_wait = std::chrono::seconds(30);
    /// Interval between the scans that find messages for which no mark arrived.
    Nanoseconds reseed_interval = std::chrono::seconds(30);
};

/// Tracks backlogs, leases, delays and reseeds, and offers partitions in the order that the derived
/// class defines by implementing Ranking. A partition with a higher waiting priority goes
/// first, whatever its rank. It keeps only partitions with unacknowledged messages,
/// and only for groups that poll.
///
/// Locks: `mutex_`, then Tracked::mutex. The host is called with neither held, except
/// cluster_share() and report_scope_error().
class RankedSource : public CandidateSource, public Ranking {
public:
    RankedSource(CandidateHost& host, const Clock& clock, RankedOptions options = {})
        : RankedSource(host, clock, options, nullptr) {}

    bool wants_backlog() const final { return true; }
    bool withholds_partitions() const final { return withholding_ != nullptr; }

    SteadyTime withheld_until(const Scope& scope, std::string_view partition) final {
        // Until a scope is loaded, as after a reload, any of its partitions may be withheld.
        SteadyTime until =
            withholds_partitions() ? clock_.now() + kMaxLoadingWait : SteadyTime::min();
        visit(scope, [&](const Tracked& tracked, SteadyTime now) {
            if (tracked.reseeds.loaded() || tracked.reseeds.failing()) {
                until = tracked.partitions.withheld_until(partition, now);
            }
        });
        return until;
    }

    Readiness peek(const Scope& scope) final {
        Readiness found{.state = ReadyState::cold};
        visit(scope, [&](const Tracked& tracked, SteadyTime now) {
            if (tracked.reseeds.loaded()) {
                found = tracked.partitions.peek(now);
                found.next_due = std::min(found.next_due, tracked.reseeds.due(missed_at_));
                if (found.state == ReadyState::nothing && found.next_due <= now) {
                    found.state = ReadyState::cold; // take() has to start the reseed
                }
            }
        });
        return found;
    }

    Selection take(const Take& take, Names& out) final {
        auto claim = std::make_unique<Claim>();
        claim->tracked = track(take.scope);
        Tracked& tracked = *claim->tracked;
        reseed_if_due(tracked, take);

        std::unique_lock lock(tracked.mutex);
        const SteadyTime now = clock_.now();
        Selection selection;
        selection.overrides_priorities = !priorities_span_shares();
        selection.uses_weights = uses_key_weights();
        if (tracked.reseeds.loading(now)) {
            selection.loading = true;
            return selection;
        }
        claim->offers = tracked.partitions.take(take, out, now);
        if (!claim->offers.list.empty()) {
            selection.pick = Pick::names;
            selection.max_messages = claim->offers.max_messages;
            selection.keeps_counts = claim->offers.keeps_counts;
            selection.cookie = std::move(claim);
        } else if (!tracked.reseeds.loaded()) {
            // The first reseed has failed or is very slow. A scan would take withheld partitions.
            selection.loading = withholds_partitions() && !tracked.reseeds.failing();
            selection.pick = selection.loading ? Pick::none : Pick::scan;
        }
        unlock_and_wake(tracked, lock);
        return selection;
    }

    void settle(const Scope&, std::unique_ptr<Cookie> cookie,
                std::span<const Verdict> verdicts) final {
        if (const auto* claim = static_cast<const Claim*>(cookie.get())) {
            std::unique_lock lock(claim->tracked->mutex);
            claim->tracked->partitions.settle(claim->offers, verdicts, clock_.now());
            unlock_and_wake(*claim->tracked, lock);
        }
    }

    void mark(const Queue& queue, std::string_view group, Origin origin,
              std::span<const Mark> marks) final {
        visit({queue, group}, [&](Tracked& tracked, SteadyTime now) {
            for (const Mark& mark : marks) {
                tracked.partitions.mark(mark, origin, now);
            }
        });
    }

    void prioritized(const Queue& queue, std::string_view group,
                     std::span<const WaitingPriority> partitions) final {
        visit({queue, group}, [&](Tracked& tracked, SteadyTime now) {
            for (const WaitingPriority& waiting : partitions) {
                tracked.partitions.prioritize(waiting, !group.empty(), now);
            }
        });
    }

    void report_running(const Scope& scope, std::span<const Running> partitions) final {
        visit(scope, [&](Tracked& tracked, SteadyTime now) {
            for (const Running& running : partitions) {
                tracked.partitions.count_running(running, now);
            }
        });
    }

    void released(const Queue& queue, std::string_view group, const Uuid& id, bool covered) final {
        visit({queue, group}, [&](Tracked& tracked, SteadyTime now) {
            tracked.partitions.released(id, covered, now);
        });
    }

    void consumer_stopped(const Queue& queue, std::string_view consumer) final {
        bool freed = false;
        visit({queue, {}}, [&](Tracked& tracked, SteadyTime now) {
            freed |= tracked.partitions.worker_stopped(consumer, now);
        });
        if (freed) {
            host_.wake(queue, {}, UINT32_MAX);
        }
    }

    void configured(const Queue& queue, const QueueConfig& config) final {
        visit({queue, {}},
              [&](Tracked& tracked, SteadyTime now) { tracked.partitions.configure(config, now); });
    }

    void forget(std::string_view tenant, std::string_view queue, std::string_view group) final {
        Scopes dropped; // freed after the lock is released
        const std::lock_guard lock(mutex_);
        auto next = scopes_.lower_bound({tenant, queue, {}});
        while (next != scopes_.end() && matches(next->first, {tenant, queue, {}})) {
            if (const auto at = next++; matches(at->first, {tenant, queue, group})) {
                dropped.insert(scopes_.extract(at));
            }
        }
    }

    bool reseed_page(const Scope& scope, Ticket ticket, std::span<const ReseedRow> rows) final {
        // A page can take tens of milliseconds, so pushes and pops get the lock between slices.
        constexpr std::size_t kSlice = 128;
        bool wanted = false;
        do {
            const auto slice = rows.first(std::min(kSlice, rows.size()));
            rows = rows.subspan(slice.size());
            wanted = false;
            visit(scope, [&](Tracked& tracked, SteadyTime now) {
                wanted = tracked.reseeds.running(ticket);
                if (!wanted) {
                    return;
                }
                for (const ReseedRow& row : slice) {
                    tracked.partitions.reseed(row, tracked.reseeds.started(), now);
                }
                if (rows.empty()) {
                    tracked.reseeds.count_page();
                }
            });
        } while (wanted && !rows.empty());
        return wanted;
    }

    void reseed_done(const Scope& scope, Ticket ticket, bool complete) final {
        visit(scope, [&](Tracked& tracked, SteadyTime now) {
            if (tracked.reseeds.running(ticket)) {
                tracked.reseeds.finish(complete, now);
            }
        });
        host_.wake(scope.queue, scope.group, std::max<std::uint64_t>(peek(scope).partitions, 1));
    }

    bool missed() final {
        missed_at_ = clock_.now();
        return true;
    }

    /// Drops the scopes that are no longer polled and divides the cluster's rates, a slice at a
    /// time.
    SteadyTime tick(SteadyTime now) final {
        constexpr int kSlice = 64;
        const bool divides = withholding_ != nullptr && withholding_->rates_span_cluster();
        Scopes dropped;
        std::vector<std::shared_ptr<Tracked>> changed;
        std::unique_lock lock(mutex_);
        auto next =
            sweep_from_ ? scopes_.lower_bound(key_of(sweep_from_->scope())) : scopes_.begin();
        for (int i = 0; i < kSlice && next != scopes_.end(); ++i) {
            const auto at = next++;
            Tracked& tracked = *at->second;
            const auto part_of = [&](std::string_view share, double demand) {
                return host_.cluster_share(tracked.scope(), share, demand);
            };
            const std::lock_guard scope_lock(tracked.mutex);
            // Workers do not poll while all their slots are busy.
            const std::chrono::hours grace(tracked.partitions.is_timing_jobs() ? 1 : 0);
            if (tracked.reseeds.abandoned(now - grace)) {
                dropped.insert(scopes_.extract(at));
            } else if (divides && tracked.partitions.divide_rates(part_of, clock_.now())) {
                changed.push_back(at->second);
            }
        }
        sweep_from_ = next == scopes_.end() ? nullptr : next->second;
        const std::chrono::milliseconds pause(sweep_from_ ? 10 : divides ? 1'000 : 10'000);
        lock.unlock();
        for (const auto& tracked : changed) {
            host_.wake(tracked->scope().queue, tracked->group, 1);
        }
        return now + pause;
    }

    void stats(Stats& out) override {
        const std::shared_lock lock(mutex_);
        out.add("scopes", static_cast<double>(scopes_.size()));
        out.add("partitions", static_cast<double>(counters_.partitions));
        out.add("reseeds_total", static_cast<double>(last_ticket_));
        out.add("overdue_total", static_cast<double>(counters_.overdue));
        out.add("rank_errors_total", static_cast<double>(counters_.rank_errors));
        if (!priorities_span_shares()) {
            out.add(kIgnoresPriorities, 1);
        }
        if (counters_.chooses_workers) {
            out.add("chooses_workers", 1);
        }
        if (withholding_ != nullptr) {
            out.add("throttled_total", static_cast<double>(counters_.throttled));
        }
    }

protected:
    /// @param withholding null, or an object that already exists and outlives this one
    RankedSource(CandidateHost& host, const Clock& clock, RankedOptions options,
                 Withholding* withholding)
        : host_(host), clock_(clock), options_(options), withholding_(withholding) {}

    /// Reports an error as a thrown one is reported, for a decision that has a fallback of its own.
    void report_decision_error(const Scope& scope, std::string_view text) const {
        ++counters_.rank_errors;
        host_.report_scope_error(scope, text);
    }

private:
    /// A thread that unlocks this mutex cannot lock it again ahead of the next waiter.
    class TurnstileMutex {
    public:
        void lock() {
            const std::lock_guard next_in_line(turnstile_);
            mutex_.lock();
        }
        void unlock() { mutex_.unlock(); }

    private:
        std::mutex turnstile_;
        std::mutex mutex_;
    };
    /// The state of one scope.
    struct Tracked {
        Tracked(RankedSource& source, const Scope& of)
            : key(of.queue.key), tenant(of.queue.tenant), queue(of.queue.name), group(of.group),
              partitions({scope(), source, source.withholding_, source.host_, source.counters_},
                         source.options_.max_wait),
              reseeds(source.options_.reseed_interval, source.clock_.now()) {}
        Scope scope() const { return {{key, tenant, queue}, group}; }

        const std::string key, tenant, queue, group;
        TurnstileMutex mutex;
        fair_scheduler::RankedPartitions partitions;
        fair_scheduler::ReseedSchedule reseeds;
    };
    /// Shares ownership of the scope, which may be forgotten before the claim ends.
    struct Claim final : Cookie {
        std::shared_ptr<Tracked> tracked;
        fair_scheduler::Offers offers;
    };
    using Key = std::array<std::string_view, 3>;
    using Scopes = std::map<Key, std::shared_ptr<Tracked>>; ///< each key points into its value

    static Key key_of(const Scope& scope) {
        return {scope.queue.tenant, scope.queue.name, scope.group};
    }
    /// An empty part of the pattern matches anything.
    static bool matches(const Key& key, const Key& pattern) {
        return std::equal(key.begin(), key.end(), pattern.begin(),
                          [](auto part, auto wanted) { return wanted.empty() || part == wanted; });
    }

    /// Calls `visitor` with the scope locked, if it is tracked. An empty group means all groups.
    template <class Visitor>
    void visit(const Scope& scope, Visitor&& visitor) {
        const Key key = key_of(scope);
        std::vector<std::pair<std::shared_ptr<Tracked>, std::string>> wakes;
        std::shared_lock lock(mutex_);
        for (auto at = scopes_.lower_bound(key); at != scopes_.end() && matches(at->first, key);
             ++at) {
            const std::lock_guard scope_lock(at->second->mutex);
            visitor(*at->second, clock_.now());
            for (std::string& consumer : at->second->partitions.take_wakes()) {
                wakes.emplace_back(at->second, std::move(consumer));
            }
        }
        lock.unlock();
        for (const auto& [tracked, consumer] : wakes) {
            wake(*tracked, consumer);
        }
    }

    void unlock_and_wake(Tracked& tracked, std::unique_lock<TurnstileMutex>& lock) {
        const auto consumers = tracked.partitions.take_wakes();
        lock.unlock();
        for (const std::string& consumer : consumers) {
            wake(tracked, consumer);
        }
    }

    /// @param target a result of Withholding::reserved_for()
    void wake(const Tracked& tracked, std::string_view target) {
        if (target.starts_with(detail::kLabelMark)) {
            host_.wake(tracked.scope().queue, tracked.group, UINT32_MAX);
        } else {
            host_.wake_consumer(tracked.scope(), target);
        }
    }

    std::shared_ptr<Tracked> track(const Scope& scope) {
        {
            const std::shared_lock lock(mutex_);
            if (const auto found = scopes_.find(key_of(scope)); found != scopes_.end()) {
                return found->second;
            }
        }
        const auto added = std::make_shared<Tracked>(*this, scope);
        const std::lock_guard lock(mutex_);
        return scopes_.emplace(key_of(added->scope()), added).first->second;
    }

    void reseed_if_due(Tracked& tracked, const Take& take) {
        std::unique_lock lock(tracked.mutex);
        tracked.partitions.describe(take); // before the first rows arrive
        if (const SteadyTime now = clock_.now(); tracked.reseeds.due(missed_at_) <= now) {
            const Ticket ticket = ++last_ticket_;
            const Nanoseconds window = tracked.reseeds.start(ticket, now);
            lock.unlock();
            host_.reseed(tracked.scope(), ticket, window);
        }
    }

    CandidateHost& host_;
    const Clock& clock_;
    const RankedOptions options_;
    Withholding* const withholding_;
    mutable fair_scheduler::RankedCounters counters_;
    std::atomic<Ticket> last_ticket_{0};
    std::atomic<SteadyTime> missed_at_{SteadyTime::min()};
    std::shared_mutex mutex_;
    Scopes scopes_;
    std::shared_ptr<Tracked> sweep_from_; ///< where the next tick() continues
};

/// A RankedSource that also keeps partitions waiting, for the reasons that the derived class
/// defines by overriding Withholding. The default order is oldest first.
class WithholdingSource : public Withholding, public RankedSource {
public:
    WithholdingSource(CandidateHost& host, const Clock& clock, RankedOptions options = {})
        : RankedSource(host, clock, options, this) {}

    double rank(const PendingPartition&) const override { return 0; }
};

namespace detail {
template <class Source>
std::unique_ptr<CandidateSource> make_source(Host& host) {
    return std::make_unique<Source>(host);
}
} // namespace detail

} // namespace queen::plugin

/// Exports CLASS, a RankedSource whose constructor takes a Host&. See QUEEN_PLUGIN for the rest.
#define QUEEN_RANKED_PLUGIN(ID, VERSION, OPTIONS, CLASS)                                           \
    QUEEN_PLUGIN(ID, VERSION, OPTIONS, QUEEN_CANDIDATES,                                           \
                 ::queen::plugin::candidates<::queen::plugin::detail::make_source<CLASS>>)
