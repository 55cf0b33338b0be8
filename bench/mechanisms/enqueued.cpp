// What queen.enqueue costs its caller and an idle broker, and how soon its message arrives.
#include "base/text/formatted.hpp"
#include "harness/api.hpp"
#include "harness/sql_session.hpp"
#include "load/deployment.hpp"
#include "load/latency.hpp"
#include "load/messages.hpp"
#include "load/sql_driver.hpp"
#include "pause.hpp"
#include "scenario.hpp"
#include "subject.hpp"

#include <algorithm>
#include <array>
#include <random>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

/// The CPU use of the broker and PostgreSQL without requests, in percent of a core.
double idle_percent(const Deployment& deployment, std::chrono::seconds time) {
    pause(2s); // for the work that follows a start
    const CpuTimes before = deployment.cpu();
    pause(time);
    const CpuTimes used = deployment.cpu() - before;
    return 100 * (used.broker.value_or(0) + used.postgres.value_or(0)) / to_seconds(time);
}

/// Prints the median time of a committed INSERT and of queen.enqueue, from alternating rounds.
void compare_with_insert(const Deployment& deployment, std::ostream& out) {
    constexpr std::size_t kRounds = 9;
    test::SqlSession(deployment.conninfo())
        .script("CREATE TABLE bare (id bigserial PRIMARY KEY, payload jsonb NOT NULL)");
    const std::array statements{"INSERT INTO bare (payload) VALUES ($1::jsonb)",
                                "SELECT queen.enqueue('q', $1::jsonb)"};
    std::string payload;
    append_payload(payload, {});
    SqlLoad load;
    load.next = [&](std::size_t, std::size_t, const PGresult*) {
        return SqlCall{.text = payload, .messages = 1};
    };
    std::array<std::array<double, kRounds>, 2> microseconds{};
    for (std::size_t round = 0; round < kRounds; ++round) {
        for (std::size_t i = 0; i < statements.size(); ++i) {
            load.statements = {statements.at(i)};
            microseconds.at(i).at(round) = 1e6 / run_sql_load(deployment.conninfo(), load, 500ms);
        }
    }
    std::ranges::for_each(microseconds, std::ranges::sort);
    const double insert = microseconds[0][kRounds / 2];
    const double enqueue = microseconds[1][kRounds / 2];
    out << "time per committed call: INSERT " << fixed(insert, 0) << " us, queen.enqueue "
        << fixed(enqueue, 0) << " us (" << fixed(enqueue / insert, 2) << " x)\n";
}

/// From the commit until a waiting consumer has the message.
Latencies delivery_times(const Deployment& deployment, std::int64_t messages) {
    test::SqlSession sql(deployment.conninfo());
    test::Api api(deployment.broker().port());
    std::mt19937 random(1);
    Latencies latencies;
    for (std::int64_t i = 0; i < messages; ++i) {
        api.http.start("GET", test::Api::pop_target("q", "wait=true&autoAck=true&timeout=10000"));
        pause(std::chrono::microseconds(random() % 100'000)); // any phase of the relay's polls
        sql.query("SELECT queen.enqueue('q', $1)", {i});
        const SteadyTime committed = SystemClock::instance().now();
        const auto popped = test::Api::read_pop(api.http.read());
        latencies.add(SystemClock::instance().now() - committed);
        if (popped.messages.size() != 1 || popped.messages[0].data != std::to_string(i)) {
            throw std::runtime_error(formatted("message {} was not delivered", i));
        }
    }
    return latencies;
}

} // namespace

void run(const Enqueued& enqueued, std::ostream& out) {
    const std::chrono::seconds idle_time(enqueued.seconds);
    double without_relay = 0;
    {
        Deployment deployment({.config = "enqueue: {poll_interval: 0s}"});
        deployment.reset();
        without_relay = idle_percent(deployment, idle_time);
        compare_with_insert(deployment, out);
    }
    Deployment deployment({});
    deployment.reset();
    const double with_relay = idle_percent(deployment, idle_time);
    out << "idle broker and PostgreSQL: " << fixed(without_relay, 2) << "% of a core without the "
        << "relay, " << fixed(with_relay, 2) << "% with it\n";
    const Latencies latencies = delivery_times(deployment, enqueued.messages);
    out << "commit to delivery in ms: p50 " << fixed(latencies.milliseconds(0.5), 1) << ", p99 "
        << fixed(latencies.milliseconds(0.99), 1) << ", max " << fixed(latencies.milliseconds(1), 1)
        << "\n";
}

} // namespace queen::bench
