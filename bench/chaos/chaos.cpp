#include "chaos/chaos.hpp"

#include "chaos/canceller.hpp"
#include "chaos/enqueuer.hpp"
#include "chaos/stepper.hpp"
#include "cli/text_table.hpp"
#include "load/report.hpp"
#include "load/sqs_messages.hpp"
#include "pause.hpp"
#include "subject.hpp"

#include <algorithm>

namespace queen::bench {
namespace {

constexpr int kMaxFaultMilliseconds = 100;
constexpr std::size_t kLogTailBytes = 4'000;

Workload chaos_workload(std::int64_t rate) {
    return {.partitions = 32,
            // With this lease, a lost pop response blocks a partition only briefly.
            .queue_options = R"({"leaseTime":1,"maxInFlight":4})",
            .producers = 6,
            .push_batch = 3,
            .scatter = true,
            .rate = rate,
            .consumers = 2,
            .pop_batch = 50,
            .pop_partitions = 4,
            .groups = 2, // one forwards in transactions, and the other sends plain acks
            .stages = 3,
            .resend = true,
            .modes = {DeliveryMode::cumulative, DeliveryMode::individual, DeliveryMode::unordered},
            .priorities = 3,
            .tracked_every = 2}; // a job id could hide a duplicate of its message
}

/// A FIFO queue with queue-wide deduplication.
Workload sqs_workload(std::int64_t rate) {
    Workload workload = chaos_workload(rate);
    workload.consumers = 4;
    workload.pop_batch = kMaxSqsBatch;
    workload.groups = workload.stages = 1;
    workload.modes = {DeliveryMode::individual};
    workload.sqs = true;
    workload.priorities = 1;
    workload.tracked_every = 0;
    return workload;
}

std::vector<FaultKind> plan(const std::vector<FaultKind>& kinds, std::int64_t faults,
                            std::mt19937_64& random) {
    std::vector<int> weights;
    std::ranges::transform(kinds, std::back_inserter(weights), &FaultKind::weight);
    std::discrete_distribution<std::size_t> choose(weights.begin(), weights.end());
    std::vector<FaultKind> sequence = kinds;
    std::ranges::shuffle(sequence, random);
    while (std::ssize(sequence) < faults) {
        sequence.push_back(kinds[choose(random)]);
    }
    sequence.resize(static_cast<std::size_t>(faults));
    return sequence;
}

void check_in_flight(const Testbed& testbed) {
    const auto exceeded = testbed.postgres.connect().query(R"(
        select sum(queen._size(r.offsets)), q.name
        from queen.log_runs r join queen.log_consumers c using (partition_id, consumer_group)
        join queen.log_partition_keys k on k.id = r.partition_id join queen.queues q on q.id = k.queue_id
        where c.shared and r.state = 'leased' and r.visible_at > clock_timestamp()
        group by q.id, r.consumer_group, rollup (r.partition_id)
        having sum(queen._size(r.offsets))
               > nullif(case when r.partition_id is null then q.max_running else q.max_in_flight end, 0))");
    if (exceeded.size() > 0) {
        throw std::runtime_error(exceeded.get(0, 0) + " messages of " + exceeded.get(0, 1) +
                                 " were leased at once, which exceeds a limit");
    }
}

/// Call it when every message has been acknowledged.
void check_jobs(const Testbed& testbed) {
    const auto jobs = testbed.postgres.connect().query(
        "select count(*), count(*) filter (where (queen._job_status(j)).state <> 'completed') from "
        "queen.jobs j join queen.queues q on q.id = j.queue_id where q.name not in ($1, $2)",
        {Canceller::kQueue, Stepper::kQueue});
    if (jobs.integer(0, 0) == 0 || jobs.integer(0, 1) > 0) {
        throw std::runtime_error(jobs.get(0, 1) + " of " + jobs.get(0, 0) +
                                 " tracked jobs are not completed");
    }
}

void inject_faults(const ChaosOptions& options, Testbed& testbed, Traffic& traffic,
                   ChaosResult& result, std::ostream& progress) {
    std::vector<FaultKind> kinds;
    for (const FaultKind& kind : options.kinds) {
        if (kind.needs_mount && !testbed.spool_disk.mounted()) {
            result.skipped.push_back(kind.name);
        } else {
            kinds.push_back(kind);
        }
    }
    if (kinds.empty()) {
        throw std::runtime_error("the chosen faults require permission to mount a tmpfs");
    }

    std::mt19937_64 random(options.run.seed);
    const auto any_length = [&] {
        return std::chrono::milliseconds(random() % kMaxFaultMilliseconds);
    };
    BackgroundTraffic background(traffic);
    std::int64_t number = 0;
    for (const FaultKind& kind : plan(kinds, options.faults, random)) {
        pause(any_length());
        testbed.check_brokers();
        progress << "fault " << ++number << "/" << options.faults << ": " << kind.name << "\n";
        const SteadyTime start = now();
        kind.inject({testbed, background, testbed.brokers[random() % testbed.brokers.size()],
                     any_length()});
        testbed.restore_links();
        if (!background.await_progress(options.run.stall_timeout)) {
            throw std::runtime_error("messages stopped flowing after " + std::string(kind.name));
        }
        check_in_flight(testbed);
        ++result.faults[kind.name].count;
        result.faults[kind.name].seconds += to_seconds(now() - start);
    }
}

std::string log_tails(Testbed& testbed) {
    std::string tails;
    for (LinkedBroker& broker : testbed.brokers) {
        const std::string log = broker.process().output();
        tails += "\nLast output of the broker at " + broker.endpoint().authority + ":\n";
        tails += log.substr(log.size() - std::min(log.size(), kLogTailBytes));
    }
    return tails;
}

} // namespace

ChaosResult run_chaos(const ChaosOptions& options, std::ostream& progress) {
    progress << "starting a primary, a standby and two brokers\n";
    Testbed testbed(options.queend);
    Enqueuer first(testbed.application.conninfo()), second(testbed.application.conninfo());
    Traffic traffic((options.sqs ? sqs_workload : chaos_workload)(options.rate),
                    {testbed.brokers[0].endpoint(), testbed.brokers[1].endpoint()},
                    options.run.seed, options.run.stall_timeout);
    ChaosResult result{.seed = options.run.seed};
    try {
        traffic.prepare();
        traffic.start(std::array{first.transport(), second.transport()});
        const auto canceller = options.sqs ? nullptr : std::make_unique<Canceller>(testbed);
        const auto stepper = options.sqs ? nullptr : std::make_unique<Stepper>(testbed);
        inject_faults(options, testbed, traffic, result, progress);
        result.parents = stepper ? stepper->finish() : 0;
        result.cancelled = canceller ? canceller->finish() : 0;
        traffic.stop();
        result.statistics = traffic.statistics();
        result.enqueues = first.commits() + second.commits();
        progress << "verifying\n";
        if (!options.sqs) { // SQS has no consumer groups
            traffic.add_audit_groups();
        }
        result.verification = traffic.verify();
        if (!options.sqs && result.verification.clean()) {
            check_jobs(testbed);
        }
    } catch (const std::runtime_error& error) {
        throw std::runtime_error(error.what() + log_tails(testbed));
    }
    for (LinkedBroker& broker : testbed.brokers) {
        stop_broker(broker.process());
    }
    return result;
}

void print(std::ostream& out, const ChaosResult& result) {
    ctl::TextTable table({{"fault"}, {"count", true}, {"seconds each", true}});
    for (const auto& [name, tally] : result.faults) {
        table.add({std::string(name), std::to_string(tally.count),
                   fixed(tally.seconds / static_cast<double>(tally.count), 2)});
    }
    table.print(out);
    for (const std::string_view name : result.skipped) {
        out << name << " was skipped: it requires permission to mount a tmpfs\n";
    }
    const Statistics& statistics = result.statistics;
    out << "\nseed " << result.seed << ": " << statistics.pushed << " messages pushed, "
        << statistics.buffered << " spooled, " << statistics.delivered
        << " acknowledged during the faults\n  " << statistics.errors << " requests failed, "
        << statistics.throttled << " of them with status 429; the brokers deduplicated "
        << statistics.deduplicated << " resent messages\n  " << statistics.resent
        << " acks and transactions were sent again after their response\n  " << result.enqueues
        << " batches went through queen.enqueue; " << statistics.withheld
        << " messages were left out of an individual ack; " << result.cancelled
        << " jobs were cancelled; " << result.parents << " waited for children\n";
    print(out, result.verification);
}

void write(json::Writer& json, const ChaosResult& result) {
    json.begin_object().key("seed").integer(static_cast<std::int64_t>(result.seed));
    json.key("faults").begin_object();
    for (const auto& [name, tally] : result.faults) {
        json.key(name).integer(tally.count);
    }
    json.end_object().key("skipped").begin_array();
    for (const std::string_view name : result.skipped) {
        json.string(name);
    }
    json.end_array();
    json.key("pushed").integer(result.statistics.pushed);
    json.key("spooled").integer(result.statistics.buffered);
    json.key("deduplicated").integer(result.statistics.deduplicated);
    json.key("resent").integer(result.statistics.resent);
    json.key("enqueues").integer(result.enqueues);
    json.key("cancelled").integer(result.cancelled);
    json.key("parents").integer(result.parents);
    json.key("withheld").integer(result.statistics.withheld);
    json.key("errors").integer(result.statistics.errors);
    json.key("throttled").integer(result.statistics.throttled);
    write(json.key("verification"), result.verification);
    json.end_object();
}

} // namespace queen::bench
