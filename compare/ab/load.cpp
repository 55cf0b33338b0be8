#include "ab/load.hpp"

#include "ab/fixtures.hpp"
#include "load/traffic.hpp"
#include "pause.hpp"
#include "replay/player.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::bench::ab {
namespace {

using namespace std::chrono_literals;

double percent(std::int64_t part, std::int64_t whole) {
    return 100.0 * static_cast<double>(part) /
           static_cast<double>(std::max<std::int64_t>(whole, 1));
}

void record_breakdown(const Breakdown& breakdown, Round& round) {
    std::map<std::string_view, std::int64_t> by_group, work;
    for (const auto& [key, part] : breakdown.parts) {
        by_group[key.first] += part.contended;
        work[key.first] += part.work.count();
    }
    round.parts.clear();
    for (const auto& [key, part] : breakdown.parts) {
        round.parts[key] = {percent(part.contended, by_group[key.first]),
                            part.latencies.milliseconds(0.5), part.latencies.milliseconds(0.99),
                            percent(part.work.count(), work[key.first]),
                            part.latencies.milliseconds(0.95)};
    }
    round.typical_wait_ms = typical_wait(breakdown.customers);
    round.handovers = percent(breakdown.handovers, breakdown.batches);
}

/// Records a run of a Traffic or a Player. @throws as Load::run()
template <class Clients>
void record(const Clients& traffic, bool finished, Nanoseconds elapsed, Nanoseconds grace,
            Round& round, Outcome& outcome) {
    const Statistics& statistics = traffic.statistics();
    round.traffic_seconds = to_seconds(elapsed);
    round.messages = static_cast<double>(statistics.pushed);
    round.p50_ms = statistics.end_to_end.milliseconds(0.5);
    round.p99_ms = statistics.end_to_end.milliseconds(0.99);
    record_breakdown(statistics.breakdown, round);

    Verification verification = traffic.verification();
    outcome.verified = verification.verified;
    outcome.failed_requests += statistics.errors;
    const std::int64_t undelivered = std::exchange(verification.lost, 0);
    if (!verification.clean()) {
        throw std::runtime_error(verification.first_violation);
    }
    if (!finished) {
        throw TooSlow((undelivered > 0 ? std::to_string(undelivered) + " deliveries" : "requests") +
                      " were still outstanding " + settings::format_duration(grace) +
                      " after the producers stopped");
    }
}

class MessageLoad final : public Load {
public:
    MessageLoad(const Deployment& deployment, const Workload& workload, std::uint64_t seed)
        : deployment_(deployment), seed_(seed),
          traffic_(workload, {deployment.endpoint()}, seed, {}) {
        traffic_.configure_queues();
        create_groups(deployment.conninfo(), traffic_.groups());
        create_partitions(deployment.conninfo(), workload);
    }

    void run(Nanoseconds duration, Nanoseconds grace, Round& round, Outcome& outcome) override {
        const SteadyTime start = now();
        // A seed per round keeps the sides in step after one has sent more than the other.
        const bool finished = traffic_.burst(duration, grace, seed_ + outcome.rounds.size());
        record(traffic_, finished, now() - start, grace, round, outcome);
    }

    void probe(Nanoseconds duration, Nanoseconds grace, Round& round, Outcome& outcome) override {
        constexpr std::int64_t kBacklogPerProducer = 50;
        round.empty_poll_ms = empty_poll_ms(duration / 2);
        traffic_.lift_rate(kBacklogPerProducer);
        Round saturated;
        run(duration / 2, grace, saturated, outcome);
        round.highest_rate = saturated.messages / saturated.traffic_seconds;
    }

private:
    /// The previous run has left the queue empty.
    double empty_poll_ms(Nanoseconds duration) const {
        const Group& group = traffic_.groups().front();
        const std::string pop = "/api/v1/pop/queue/" + group.queue + "?consumerGroup=" + group.name;
        BlockingClient client(deployment_.endpoint());
        client.call("GET", pop); // the consumers' last pops end meanwhile
        const CpuTimes before = deployment_.cpu();
        double polls = 0;
        for (const SteadyTime end = now() + duration; polls == 0 || now() < end; ++polls) {
            client.call("GET", pop);
        }
        const CpuTimes used = deployment_.cpu() - before;
        return 1000 * std::max(0.0, used.broker.value() + used.postgres.value()) / polls;
    }

    const Deployment& deployment_;
    const std::uint64_t seed_;
    Traffic traffic_;
};

class ReplayLoad final : public Load {
public:
    ReplayLoad(const Deployment& deployment, const Case& test)
        : replay_(*test.replay),
          player_(replay_.recording, test.workload, deployment.endpoint(), replay_.speed) {
        create_groups(deployment.conninfo(), player_.groups());
        create_partitions(deployment.conninfo(), test.workload, replay_.recording.partitions);
    }

    void run(Nanoseconds /*duration*/, Nanoseconds grace, Round& round, Outcome& outcome) override {
        warm_up(0s, grace, outcome); // the source may have dropped the queue while it rested
        play(replay_.recording.arrivals, grace, round, outcome);
    }

    /// Plays a few of the first messages an extra time.
    void warm_up(Nanoseconds duration, Nanoseconds grace, Outcome& outcome) override {
        // Extra jobs take time, and would use up a rate.
        const std::ptrdiff_t most = replay_.recording.rules.limited() ? 1 : 20;
        const auto& all = replay_.recording.arrivals;
        const auto early = std::ranges::count_if(all, [&](const replay::Arrival& arrival) {
            return arrival.time - all.front().time <= duration * replay_.speed;
        });
        Round ignored;
        play({all.begin(), all.begin() + std::min(early, most)}, grace, ignored, outcome);
        pause(duration / 10); // the caller repeats the warm-up, and must not flood the queue
    }

private:
    void play(std::span<const replay::Arrival> arrivals, Nanoseconds grace, Round& round,
              Outcome& outcome) {
        const SteadyTime start = now();
        const bool finished = player_.play(arrivals, grace);
        record(player_, finished, now() - start, grace, round, outcome);
    }

    const Replay& replay_;
    replay::Player player_;
};

/// Consumers that each wait on an empty queue of their own.
class IdleLoad final : public Load {
public:
    IdleLoad(const Deployment& deployment, std::int64_t consumers)
        : endpoint_(deployment.endpoint()) {
        for (std::int64_t i = 0; i < consumers; ++i) {
            groups_.push_back({.queue = "idle" + std::to_string(i),
                               .name = "group",
                               .verifier = Verifier(context_.producers, 0)});
        }
        create_groups(deployment.conninfo(), groups_);
        create_partitions(deployment.conninfo(), {.partitions = 1});
        // The first refresh writes a row for every queue, which is not a recurring cost.
        BlockingClient(endpoint_).call("POST", "/api/v1/stats/refresh", "{}");
    }

    void run(Nanoseconds duration, Nanoseconds /*grace*/, Round& /*round*/,
             Outcome& outcome) override {
        while (consumers_.size() < groups_.size()) {
            consumers_.emplace_back(context_, endpoint_, groups_[consumers_.size()],
                                    Consumer::Options{.wait = kPopTimeout});
            run_for(kConnectInterval);
        }
        run_for(duration);
        outcome.failed_requests = context_.statistics.errors;
    }

private:
    static constexpr auto kPopTimeout = 30s;        ///< the broker's default
    static constexpr auto kConnectInterval = 500us; ///< keeps the listen queue from overflowing

    void run_for(Nanoseconds time) {
        context_.loop.run_until(now() + time, [] { return false; });
    }

    const Endpoint endpoint_;
    ClientContext context_;
    std::deque<Group> groups_;
    std::deque<Consumer> consumers_;
};

} // namespace

std::unique_ptr<Load> prepare_load(const Deployment& deployment, const Case& test,
                                   std::uint64_t seed) {
    if (test.replay) {
        return std::make_unique<ReplayLoad>(deployment, test);
    }
    if (test.idle()) {
        return std::make_unique<IdleLoad>(deployment, test.idle_consumers);
    }
    return std::make_unique<MessageLoad>(deployment, test.workload, seed);
}

} // namespace queen::bench::ab
