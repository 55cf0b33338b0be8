#include "scale.hpp"

#include "harness/api.hpp"
#include "harness/eventually.hpp"
#include "harness/sql_session.hpp"
#include "load/deployment.hpp"
#include "load/sql_baseline.hpp"
#include "pause.hpp"
#include "quantiles.hpp"
#include "subject.hpp"

#include <iostream>
#include <map>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

SteadyTime now() {
    return SystemClock::instance().now();
}

/// CPU seconds used so far by the broker and PostgreSQL.
double server_cpu(const Deployment& deployment) {
    const CpuTimes times = deployment.cpu();
    return times.broker.value_or(0) + times.postgres.value_or(0);
}

void check(bool condition, const std::string& problem) {
    if (!condition) {
        throw std::runtime_error(problem);
    }
}

void lease_partitions(const Deployment& deployment, std::size_t count) {
    test::Api api(deployment.broker().port());
    test::SqlSession sql(deployment.conninfo());
    constexpr std::size_t kPerPush = 250;
    for (std::size_t first = 0; first < count; first += kPerPush) {
        std::vector<std::array<std::string, 3>> items;
        for (std::size_t i = first; i < std::min(first + kPerPush, count); ++i) {
            items.push_back({"leased" + std::to_string(i), "m", "1"});
        }
        const auto response = api.push("q", items);
        check(response.status == 201, "push failed: " + response.body);
        if (first % 10'000 == kPerPush) { // as autovacuum would, with a slower producer
            sql.script("ANALYZE queen.log_partitions");
        }
    }
    for (std::size_t leased = 0; leased < count;) {
        const auto popped = api.pop("q", "wait=true&partitions=64&batch=64&leaseSeconds=3600");
        check(!popped.messages.empty(), "cannot lease all partitions: " + popped.body);
        leased += popped.messages.size();
    }
}

/// Pushes, pops and acknowledges one message at a time, and long-polls for 20 ms in between.
/// @return server CPU seconds per message
double deliver(const Deployment& deployment, const std::string& phase, Nanoseconds duration) {
    test::Api api(deployment.broker().port());
    Quantiles latency;
    const double before = server_cpu(deployment);
    for (const SteadyTime end = now() + duration; now() < end;) {
        const SteadyTime sent = now();
        api.push_ids("q", "free" + std::to_string(latency.count() % 10),
                     {phase + std::to_string(latency.count())});
        const auto popped = api.pop("q", "wait=true&batch=1");
        check(popped.messages.size() == 1, "a message was not delivered: " + popped.body);
        latency.add(now() - sent);
        check(api.ack(popped.messages.front()) == "true", "an acknowledgement failed");
        check(api.pop("q", "wait=true&timeout=20").messages.empty(), "a lease was broken");
    }
    const double cost = (server_cpu(deployment) - before) / static_cast<double>(latency.count());
    std::cout << "  " << phase << ": " << fixed(cost * 1000, 2)
              << " ms of CPU per pop, p99 delivery " << fixed(latency.milliseconds(0.99), 1)
              << " ms\n";
    return cost;
}

void leases(Deployment& deployment) {
    const auto cost_with = [&](std::size_t count) {
        deployment.reset();
        lease_partitions(deployment, count);
        std::cout << count << " leased partitions\n";
        deliver(deployment, "first 20 s", 20s);       // rechecks are still backing off
        return deliver(deployment, "next 30 s", 30s); // one full round of rechecks
    };
    const double few = cost_with(1'000);
    const double many = cost_with(30'000);
    std::cout << "leases: cost per pop grows " << fixed(many / few, 2) << "x (target: under 2x)\n";
}

void timers(Deployment& deployment) {
    constexpr int kTimers = 100'000;
    constexpr int kPartitions = 1'000;
    deployment.reset();
    const double unit = measure_unit(deployment.conninfo(), 3s);
    test::SqlSession sql(deployment.conninfo());
    // Consecutive timers go to different partitions, which is the most expensive order.
    sql.query(R"sql(
        INSERT INTO queen.log_timers (queue, "partition", timer_key, deliver_at, txn, message_id, payload)
        SELECT 'q', i % $2, i, now() - interval '1 hour' + i * interval '1 ms', i, gen_random_uuid(),
               convert_to(rpad('"' || md5(i || 'a') || md5(i || 'b') || md5(i || 'c'), 255) || '"', 'UTF8')
        FROM generate_series(0, $1 - 1) i)sql",
              {kTimers, kPartitions});
    check(
        test::eventually([&] { return sql.yes("SELECT EXISTS (SELECT FROM queen.queues)"); }, 10s),
        "no timer fired");
    const SteadyTime start = now();
    while (sql.integer("SELECT sum(last_offset + 1) FROM queen.log_partitions") < kTimers) {
        check(now() - start < 10min, "the timers did not fire in 10 minutes");
        pause(100ms);
    }
    const double rate = kTimers / to_seconds(now() - start);
    std::cout << "timers: " << fixed(rate, 0) << "/s, " << fixed(rate / unit, 2)
              << " U (target: 0.5 U; U is " << fixed(unit, 0) << "/s)\n";

    test::Api api(deployment.broker().port());
    for (int delivered = 0; delivered < kTimers;) {
        const auto popped = api.pop("q", "wait=true&autoAck=true&batch=100");
        check(!popped.messages.empty(), "timers were lost");
        for (const auto& message : popped.messages) {
            check(std::stoll(message.transaction_id) / kPartitions == message.offset,
                  "timer " + message.transaction_id + " is out of due order");
            ++delivered;
        }
    }
}

void idle(Deployment& deployment) {
    constexpr auto kDuration = 30s; // three statistics refreshes and six retention runs
    deployment.reset();
    test::SqlSession sql(deployment.conninfo());
    sql.script("INSERT INTO queen.queues (name) SELECT generate_series(1, 24000)");
    const auto refreshed =
        test::HttpClient(deployment.broker().port()).post("/api/v1/stats/refresh", "{}");
    check(refreshed.status == 200, "cannot refresh the statistics: " + refreshed.body);
    sql.script("VACUUM ANALYZE"); // else autovacuum does this once, during the measurement
    const double before = server_cpu(deployment);
    pause(kDuration);
    std::cout << "idle: 24000 empty queues use "
              << fixed(100 * (server_cpu(deployment) - before) / to_seconds(kDuration), 1)
              << " % of a core (target: 2 %)\n";
}

int run_scale(const ctl::Arguments& arguments) {
    const std::map<std::string, void (*)(Deployment&)> cases{
        {"leases", leases}, {"timers", timers}, {"idle", idle}};
    const auto names = split(arguments.text("cases", "leases,timers,idle"));
    for (const auto& name : names) {
        if (!cases.contains(name)) {
            throw std::invalid_argument("--cases " + name + ": must be leases, timers or idle");
        }
    }
    std::cout << std::unitbuf;
    Deployment::Options options;
    options.queend = arguments.text("queend");
    Deployment deployment(options);
    for (const auto& name : names) {
        cases.at(name)(deployment);
    }
    return 0;
}

} // namespace

Command scale_command() {
    return {"scale",
            "measure many long leases, a timer backlog and many idle queues",
            {{"cases", "A,B", "cases to run (leases,timers,idle)"},
             {"queend", "PATH", "broker program to start (the queend beside queen-bench)"},
             {"help", "", "show this help"}},
            run_scale};
}

} // namespace queen::bench
