// Plays the broker's part around a source, with a fixed seed and simulated time. Each step advances
// every pop and reseed by one phase, so pushes and acks land between a read and its report. The
// broker's own fallback scans are left out, because they would hide a source that loses partitions.
#include "delivery.hpp"

#include "base/text/formatted.hpp"
#include "simulator/simulated_queue.hpp"

#include <algorithm>
#include <array>
#include <deque>
#include <random>

namespace queen::conformance {
namespace {

using namespace std::chrono_literals;
using plugin::Pick;
using plugin::Verdict;
using plugin::VerdictKind;

constexpr plugin::Queue kQueue{"00000000-0000-0000-0000-000000000001\x1forders",
                               "00000000-0000-0000-0000-000000000001", "orders"};
constexpr std::array<std::string_view, 2> kGroups{"billing", "shipping"};
constexpr auto kStep = 100ms;
/// Long enough for a source that does a full reseed every five minutes.
constexpr auto kDeadline = 10min;
constexpr std::size_t kPageRows = 32;

/// The percentage of operations that each event affects.
struct Chances {
    unsigned failed_claim = 0;
    unsigned nack = 0;
    unsigned lost_consumer = 0;
    unsigned other_broker = 0; ///< a push or an ack that the source is not notified of
    unsigned failed_reseed = 0;
};

class Delivery : public Suite<DeliverySubject> {
protected:
    void start(Chances chances = {}, Nanoseconds delay = {}, bool unordered = false) {
        chances_ = chances;
        delay_ = delay;
        loaded_ = GetParam().load(
            [this](const plugin::Scope& scope, plugin::Ticket ticket, Nanoseconds window) {
                // The database widens a window by two minutes.
                auto rows = queue_of(scope.group).pending(window > 0s ? window + 2min : window);
                reseeds_.push_back({std::string(scope.group), ticket, std::move(rows)});
            });
        names_ = GetParam().partitions;
        names_.insert(names_.end(), {"Default", "42", "a b/c:d", "日本", std::string(255, 'x')});
        for (int i = 0; i < 40; ++i) {
            names_.push_back(formatted("customer{}-{}", i % 5, i));
        }
        for (const auto group : kGroups) {
            queues_.emplace_back(*loaded_.clock, QueueRules{.delay = delay}, unordered);
            consumers_.push_back({.take = {{kQueue, group}, 0, 1, 20, 16}});
            consumers_.push_back({.take = {{kQueue, group}, 0, 1, 20, 16, "worker-1"}});
            consumers_.push_back({.take = {{kQueue, group}, 0, 4, 20, 16, "worker-2"}});
        }
    }

    /// Pushes at random while the consumers run.
    void produce(Nanoseconds duration) {
        for (auto steps = duration / kStep; steps > 0; --steps) {
            if (chance(50)) {
                // Many pushes go to a few partitions, so that they collide with claims.
                const auto& name = names_[random_() % (chance(50) ? 3 : names_.size())];
                const plugin::Mark mark = store(name, 1 + random_() % 8);
                if (!chance(chances_.other_broker)) {
                    source().mark(kQueue, {}, plugin::Origin::push, {&mark, 1});
                }
            }
            step();
        }
    }

    /// Runs the consumers until every group has acknowledged every message.
    void drain() {
        const SteadyTime deadline = loaded_.clock->now() + kDeadline;
        for (const auto group : kGroups) {
            for (auto left = queue_of(group).pending(); !left.empty();
                 left = queue_of(group).pending()) {
                require(loaded_.clock->now() < deadline,
                        formatted("undelivered after {} simulated minutes: {} messages in "
                                  "partition \"{}\" (partitions affected: {})",
                                  kDeadline.count(), left[0].backlog->messages, left[0].partition,
                                  left.size()));
                for (auto steps = 1s / kStep; steps > 0; --steps) {
                    step();
                }
            }
        }
    }

    /// A later push would hide a lost partition, so the queue has to drain after each burst.
    void run_bursts() {
        for (int i = 0; i < 10; ++i) {
            produce(5s);
            drain();
        }
    }

    void TearDown() override {
        QUEEN_EXPECT(loaded_.faults().empty(), "contract violations: " + loaded_.faults());
    }
    /// Gives every consumer a new id, as a deployment does.
    void replace_consumers() {
        for (Consumer& consumer : consumers_) {
            consumer.take.consumer = consumer.take.partitions == 1 ? "worker-3" : "worker-4";
        }
    }
    plugin::CandidateSource& source() { return *loaded_.source; }

    SimulatedQueue& queue_of(std::string_view group) {
        return queues_.at(group == kGroups[0] ? 0 : 1);
    }

    /// Stores messages for every group, without notifying the source.
    plugin::Mark store(const std::string& partition, std::uint64_t count) {
        plugin::Mark mark;
        for (SimulatedQueue& queue : queues_) {
            const std::uint32_t key = queue.key_of(partition);
            for (std::uint64_t i = 0; i < count; ++i) {
                queue.push(key);
            }
            mark = queue.mark_of(key);
        }
        mark.frames = count;
        return mark;
    }

    void push(const std::string& partition, std::uint64_t count) {
        const plugin::Mark mark = store(partition, count);
        source().mark(kQueue, {}, plugin::Origin::push, {&mark, 1});
    }

    /// Advances the clock by one step, without the consumers.
    void pass_time() {
        loaded_.clock->advance(kStep);
        source().tick(loaded_.clock->now());
        if (!reseeds_.empty() && !send_page(reseeds_.front())) {
            reseeds_.pop_front();
        }
    }

    /// Makes a whole pop of one job from an unordered queue. @return its partition, or "" for none
    std::string pop_job(std::string_view worker) {
        Consumer consumer{.take = {{kQueue, kGroups[0]}, 0, 1, 1, 16, worker}};
        do {
            (this->*consumer.next)(consumer);
        } while (consumer.next != &Delivery::acknowledge &&
                 (consumer.next != &Delivery::select || consumer.take.round > 0));
        const auto& jobs = consumer.claim.jobs;
        return jobs.empty() ? "" : std::string(queues_[0].mark_of(jobs[0].key).partition);
    }

    bool has_metric(std::string_view wanted) {
        struct Names final : plugin::Stats {
            void add(std::string_view name, double /*value*/) override { all.emplace_back(name); }
            std::vector<std::string> all;
        } names;
        source().stats(names);
        return std::ranges::contains(names.all, wanted);
    }
    bool is_withheld(std::string_view partition) {
        return source().withheld_until({kQueue, kGroups[0]}, partition) > loaded_.clock->now();
    }

    std::deque<SimulatedQueue> queues_; ///< by group
    std::vector<std::string> names_;

private:
    struct Consumer {
        plugin::Take take;
        void (Delivery::*next)(Consumer&) = &Delivery::select;
        plugin::Selection selection{};
        Offers candidates{};
        SimulatedQueue::Claim claim{};
    };
    struct Reseed {
        std::string group;
        plugin::Ticket ticket;
        std::vector<plugin::ReseedRow> rows;
        std::size_t sent = 0;
    };

    bool chance(unsigned percent) { return random_() % 100 < percent; }

    void step() {
        pass_time();
        for (Consumer& consumer : consumers_) {
            (this->*consumer.next)(consumer);
        }
    }

    /// @return whether another page follows
    bool send_page(Reseed& reseed) {
        const plugin::Scope scope{kQueue, reseed.group};
        bool complete = false;
        if (!chance(chances_.failed_reseed)) {
            const auto page =
                std::span(reseed.rows)
                    .subspan(reseed.sent, std::min(kPageRows, reseed.rows.size() - reseed.sent));
            reseed.sent += page.size();
            complete = reseed.sent == reseed.rows.size();
            source().configured(kQueue, {delay_, 0s, loaded_.clock->now(), 0});
            if (source().reseed_page(scope, reseed.ticket, page) && !complete) {
                return true;
            }
        }
        source().reseed_done(scope, reseed.ticket, complete);
        return false;
    }

    void select(Consumer& consumer) {
        plugin::Take& take = consumer.take;
        if (take.round == 0 && source().peek(take.scope).state == plugin::ReadyState::nothing) {
            return;
        }
        take.limit = take.round == 0 ? std::max(16U, 8 * take.partitions) : 256;
        consumer.claim = {};
        consumer.candidates = {};
        consumer.selection = source().take(take, consumer.candidates);
        consumer.next =
            consumer.selection.pick == Pick::none ? &Delivery::settle : &Delivery::claim;
    }

    void claim(Consumer& consumer) {
        consumer.next = &Delivery::settle;
        if (chance(chances_.failed_claim)) {
            return;
        }
        const bool scan = consumer.selection.pick == Pick::scan;
        SimulatedQueue& queue = queue_of(consumer.take.scope.group);
        if (scan) {
            consumer.candidates = queue.scan(consumer.take.partitions);
        }
        plugin::Take limited = consumer.take;
        if (!scan && consumer.selection.max_messages > 0) {
            limited.messages = std::min(limited.messages, consumer.selection.max_messages);
        }
        consumer.claim = queue.claim(
            consumer.candidates, static_cast<std::int64_t>(limited.messages), limited.partitions);
        if (scan) {
            consumer.claim.reduce_to_scan();
        }
        const bool auto_ack = chance(25);
        for (Verdict& verdict : consumer.claim.verdicts) {
            if (auto_ack && verdict.kind == VerdictKind::took_leased) {
                verdict.kind = VerdictKind::took_acked;
                verdict.until = {};
                end_lease(consumer, verdict, std::nullopt);
            }
        }
        source().configured(kQueue, {delay_, 0s, loaded_.clock->now()});
    }

    void settle(Consumer& consumer) {
        source().settle(consumer.take.scope, std::move(consumer.selection.cookie),
                        consumer.claim.verdicts);
        consumer.next = &Delivery::select;
        bool another_round =
            consumer.selection.pick == Pick::names && !consumer.claim.verdicts.empty();
        for (const Verdict& verdict : consumer.claim.verdicts) {
            if (verdict.frames > 0) {
                source().learn(kQueue, verdict.partition, verdict.partition_id);
                consumer.next = &Delivery::acknowledge;
                another_round = false;
            }
        }
        consumer.take.round = another_round ? (consumer.take.round + 1) % 4 : 0;
    }

    void acknowledge(Consumer& consumer) {
        consumer.next = &Delivery::select;
        const auto group = consumer.take.scope.group;
        for (const Verdict& verdict : consumer.claim.verdicts) {
            if (verdict.kind != VerdictKind::took_leased) {
                continue;
            }
            if (chance(chances_.lost_consumer)) {
                end_lease(consumer, verdict, verdict.until);
                continue;
            }
            const bool completed = !chance(chances_.nack);
            end_lease(consumer, verdict,
                      completed ? std::nullopt : std::optional(loaded_.clock->now()));
            if (!chance(chances_.other_broker)) {
                source().released(kQueue, group, verdict.partition_id, completed);
            }
        }
    }

    void end_lease(const Consumer& consumer, const Verdict& batch,
                   std::optional<SteadyTime> retry_at) {
        SimulatedQueue& queue = queue_of(consumer.take.scope.group);
        for (const SimulatedQueue::Job& job : consumer.claim.jobs) {
            if (job.key == queue.key_of(batch.partition)) {
                queue.finish(job, retry_at);
            }
        }
    }

    Chances chances_;
    Nanoseconds delay_{};
    std::mt19937 random_{1};
    std::deque<Reseed> reseeds_;
    Loaded loaded_;
    std::deque<Consumer> consumers_;
};

QUEEN_CHECK(Delivery, DeliversABacklogFromBeforeItsStart) {
    start();
    for (const std::string& name : names_) {
        store(name, 30);
    }
    for (int i = 0; i < 300; ++i) { // more than one take() can offer
        store("p" + std::to_string(i), 1);
    }
    drain();
}

QUEEN_CHECK(Delivery, DeliversUnderSustainedLoad) {
    start();
    produce(6min);
    drain();
}

QUEEN_CHECK(Delivery, DeliversAfterFailedClaims) {
    start({.failed_claim = 30});
    run_bursts();
}

QUEEN_CHECK(Delivery, DeliversAfterNacksAndExpiredLeases) {
    start({.nack = 20, .lost_consumer = 5});
    run_bursts();
}

QUEEN_CHECK(Delivery, DeliversDelayedMessages) {
    start({}, 7s);
    run_bursts();
}

QUEEN_CHECK(Delivery, DeliversPushesToOtherBrokers) {
    start({.nack = 10, .other_broker = 50});
    run_bursts();
}

QUEEN_CHECK(Delivery, DeliversAfterFailedReseeds) {
    start({.other_broker = 50, .failed_reseed = 30});
    run_bursts();
}

QUEEN_CHECK(Delivery, DeliversAfterConsumersLeave) {
    start();
    produce(20s);
    replace_consumers();
    run_bursts();
}

QUEEN_CHECK(Delivery, DeliversAgainAfterASeek) {
    start();
    produce(20s);
    queue_of(kGroups[0]).rewind();
    source().forget(kQueue.tenant, kQueue.name, kGroups[0]);
    drain();
}

QUEEN_CHECK(Delivery, IdleWorkersOfAnUnorderedQueueGetJobs) {
    start({}, {}, true);
    push("Default", 1000);
    int busy = 0;
    int idle = 0;
    for (auto steps = 30s / kStep; steps > 0; --steps) {
        pass_time();
        idle += busy > 0 && !pop_job("worker-2").empty() ? 1 : 0;
        busy += pop_job("worker-1").empty() ? 0 : 1;
    }
    QUEEN_EXPECT(idle > 0 || busy < 10,
                 formatted("one worker got all {} jobs while another asked first", busy));
}

QUEEN_CHECK(Delivery, PrioritiesGoFirstUnlessTheSourceSaysOtherwise) {
    start({}, {}, true);
    for (const std::string& name : names_) {
        push(name, 100);
    }
    for (auto steps = 10s / kStep; steps > 0; --steps) {
        pass_time();
        pop_job("worker-1");
    }
    // It is the newest partition, and its prefix has had its turns.
    const std::string urgent = "customer0-urgent";
    push(urgent, 10);
    const plugin::WaitingPriority waiting{urgent, {}, 5};
    int urgent_jobs = 0;
    int other_jobs = 0;
    for (auto steps = 10s / kStep; steps > 0 && urgent_jobs < 10; --steps) {
        pass_time();
        source().prioritized(kQueue, kGroups[0], {&waiting, 1});
        const bool withheld = is_withheld(urgent);
        const std::string partition = pop_job("worker-1");
        urgent_jobs += partition == urgent ? 1 : 0;
        other_jobs += partition != urgent && !partition.empty() && !withheld ? 1 : 0;
    }
    QUEEN_EXPECT(other_jobs <= 10 || has_metric(plugin::kIgnoresPriorities),
                 std::to_string(other_jobs) +
                     " jobs went before those with priority 5; offer what prioritized() reports "
                     "first, or report the metric ignores_priorities");
}

} // namespace
} // namespace queen::conformance
