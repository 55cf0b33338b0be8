#include "simulation/wakeup_scenario.hpp"

#include "base/json/json.hpp"

#include <algorithm>
#include <array>

namespace queen::test {
namespace {

constexpr WakeupScenario::Time kCheckInterval{420};
constexpr std::size_t kShownEvents = 30;
constexpr std::size_t kRememberedJobs = 4;

constexpr std::array kModeOptions{R"("ackMode":"cumulative")", R"("ackMode":"individual")",
                                  R"("ordering":"none")", R"("ordering":"none","keyed":true)"};

/// The oracle claims from every partition that has messages, and undoes that claim.
constexpr const char* kInstallOracle = R"sql(
CREATE FUNCTION public.deliverable(p_queue text, OUT o_key text) LANGUAGE plpgsql AS $$
DECLARE
    v_queue queen.queues := (SELECT q FROM queen.queues q WHERE q.name = p_queue);
    v_keys  queen.candidate[] := ARRAY(
        SELECT ROW(p_queue, p.name)::queen.candidate
        FROM queen.log_partitions p LEFT JOIN queen.log_consumers c ON c.partition_id = p.id
        WHERE p.queue_id = v_queue.id AND p.last_offset > coalesce(c.committed, -1));
    v_pop   queen.pop_v2 := ROW(v_queue.tenant_id, '__QUEUE_MODE__', 'oracle', 1, 1, 1000000, 0, false, 'all', '', NULL,
                             false, 1, cardinality(v_keys), 0);
BEGIN
    IF v_keys <> '{}' THEN
        SELECT v.partition INTO o_key
        FROM queen.consume('{}', ARRAY[v_pop], v_keys, NULL, false, NULL, NULL, false, true) r,
             unnest((r.result).verdicts) v
        WHERE v.state = 'took';
        RAISE SQLSTATE 'TUNDO';
    END IF;
EXCEPTION WHEN SQLSTATE 'TUNDO' THEN
    NULL;
END $$)sql";

} // namespace

void WakeupScenario::prepare(SimulatedCluster& cluster) {
    cluster.sql(kInstallOracle);
}

WakeupScenario::WakeupScenario(SimulatedCluster& cluster, QueueMode mode, std::uint32_t seed)
    : cluster_(cluster), mode_(mode), random_(seed), queue_("q" + std::to_string(seed)) {
    cluster.call(queue_.configure(
        0, std::string(kModeOptions.at(static_cast<std::size_t>(mode))) +
               R"(,"retryLimit":1000,"dedupWindowSeconds":0,"retentionEnabled":true,)"
               R"("completedRetentionSeconds":1,"leaseTime":)" +
               std::to_string(lease_time_.count())));
    toggle_consumer(any_broker());
    cluster.after({}, [this] { next_event(); });
    cluster.after({}, [this] { check(); });
}

void WakeupScenario::next_event() {
    if (!violation_.empty()) {
        return;
    }
    if (!leases_.empty() && chance(60)) {
        end_delivery();
    } else if (has_limits_ && chance(25)) {
        change_limits();
    } else if (!tracked_.empty() && chance(20)) {
        operate_on_job();
    } else if (chance(15)) {
        toggle_consumer(any_broker());
    } else if (chance(6)) {
        pause_for_a_while();
    } else if (chance(15)) {
        clean_up_keys();
    } else {
        push();
    }
    const Time pause{chance(4) ? 13'000 : any_of({0, 0, 20, 100, 600, 1'100, 1'100, 3'000, 4'500})};
    cluster_.after(pause, [this] { next_event(); });
}

void WakeupScenario::push() {
    const std::size_t broker = any_broker();
    const std::string key = any_key();
    std::string members = chance(10) ? R"(,"delayMs":1500)" : "";
    if (is_unordered() && chance(20)) {
        members += R"(,"priority":2)";
    }
    if (!is_individual() || chance(50)) {
        send(queue_.push(broker, key, any_of({1, 1, 3}), members));
        return;
    }
    tracked_.push_front(queue_.next_id());
    tracked_.resize(std::min(tracked_.size(), kRememberedJobs));
    send(queue_.push(broker, key, 1, members + R"(,"jobId":)" + json::quoted(tracked_.front())));
}

void WakeupScenario::end_delivery() {
    const auto chosen = leases_.begin() + static_cast<std::ptrdiff_t>(random_() % leases_.size());
    const Lease lease = *chosen;
    const std::size_t broker = chance(80) ? lease.broker : any_broker();
    const auto ack = [&](const char* status, const std::string& members = {}) {
        send(SimulatedQueue::ack(broker, {&lease.job, 1}, status, members));
    };
    const std::string delay = R"(,"delayMs":)" + std::to_string(any_of({1, 1, 1, 2, 25}) * 1'000);
    leases_.erase(chosen);
    excuse_peers_of(broker, cluster_.now());
    if (is_unordered() && std::ranges::count(tracked_, lease.job.id) > 0 && chance(30)) {
        send({broker, "POST", "/steps",
              R"({"items":[{"op":"await","suspend":true,"waits":[{"name":"go","signals":["go"],)"
              R"("sleep":true,"timeoutMs":15000}],)" +
                  lease.job.fence + "}]}"});
    } else if (chance(30)) {
        ack("failed", delay);
    } else if (is_individual() && chance(12)) {
        ack("postponed", delay + any_of({R"(,"hold":"partition")", R"(,"hold":"queue")"}));
    } else if (chance(12)) {
        ack("postponed", delay + any_of({"", R"(,"started":false)"}));
    } else {
        ack(chance(80) ? "completed" : any_of({"retry", "dlq"}));
    }
}

void WakeupScenario::operate_on_job() {
    const std::size_t broker = any_broker();
    const std::string job = "/jobs/" + queue_.name() + "/" + tracked_[random_() % tracked_.size()];
    if (chance(35)) {
        send({broker, "DELETE", job});
    } else if (chance(50)) {
        send({broker, "POST", job + "/retry", "{}"});
    } else {
        send({broker, "POST", job + "/signals/go", R"({"value":1})"});
    }
}

void WakeupScenario::change_limits() {
    const std::size_t broker = any_broker();
    std::string key = any_key();
    if (chance(15)) {
        send(queue_.operate(broker, "POST", "/unthrottle",
                            chance(50) ? "{}" : R"({"key":)" + json::quoted(key) + "}"));
    } else if (chance(40)) {
        key += any_of({"", "", "*"});
        const char* values =
            any_of({R"({"running":1})", R"({"rate":"3/m"})", R"({"running":0,"rate":""})"});
        send(chance(30) ? queue_.operate(broker, "DELETE", "/limits/" + key)
                        : queue_.operate(broker, "PUT", "/limits/" + key, values));
    } else if (is_unordered() && chance(30)) {
        send(queue_.configure(broker, R"("maxInFlight":)" + std::to_string(any_of({0, 1, 1, 2}))));
    } else {
        send(queue_.configure(broker,
                              any_of({R"("maxRunning":1)", R"("maxRunning":3)", R"("rate":"1/3s")",
                                      R"("maxRunning":0,"rate":"")", R"("partitionRate":"1/8s")",
                                      R"("partitionRate":"")"})));
    }
}

void WakeupScenario::pause_for_a_while() {
    send(queue_.operate(any_broker(), "POST", "/pause"));
    cluster_.after(Time(any_of({500, 6'000})), [this] {
        const std::size_t broker = any_broker();
        excuse_peers_of(broker, cluster_.now());
        send(queue_.operate(broker, "POST", "/resume"));
    });
}

/// Deletes the drained partitions without the usual wait.
void WakeupScenario::clean_up_keys() {
    note("cleaned up " +
         cluster_.sql("SELECT queen._delete_unused(array_agg(p.id), queen._clock()) FROM "
                      "queen.log_partitions p JOIN queen.queues q ON q.id = p.queue_id "
                      "WHERE q.name = '" +
                      queue_.name() + "'"));
}

void WakeupScenario::toggle_consumer(std::size_t broker) {
    Consumer& consumer = consumers_[broker];
    note("broker " + std::to_string(broker) + (consumer.connection ? " loses" : " gains") +
         " its consumer");
    if (!consumer.connection) {
        consumer.connection.emplace();
        pop(broker);
        return;
    }
    std::exchange(consumer.connection, std::nullopt)->request_stop();
    consumer.owed_since.reset();
    cluster_.after(Time(any_of({500, 5'000, 35'000})), [this] {
        if (std::ranges::none_of(consumers_, [](auto& at) { return at.connection.has_value(); })) {
            toggle_consumer(any_broker());
        }
    });
}

void WakeupScenario::pop(std::size_t broker) {
    const std::stop_token gone = consumers_[broker].connection.value().get_token();
    const auto on_reply = [this, broker, gone](const http::Reply& reply) {
        for (const PoppedJob& job : jobs_in(reply)) {
            note("broker " + std::to_string(broker) + " delivers " + job.id + " of " + job.key);
            ++deliveries_;
            leases_.push_back({job, broker, cluster_.now() + lease_time_});
            for (Consumer& consumer : consumers_) {
                consumer.owed_since.reset();
            }
        }
        if (!gone.stop_requested() && violation_.empty()) {
            pop(broker);
        }
    };
    cluster_.send(queue_.pop(broker, any_of({1, 1, 4})), on_reply, gone);
}

void WakeupScenario::send(SimulatedCluster::Request request) {
    note("broker " + std::to_string(request.broker) + " " + request.method + " " + request.target +
         " " + request.body);
    cluster_.send(std::move(request), [this](const http::Reply& reply) {
        // A random command may name a job or an override that is not there, or not in that state.
        if (reply.status >= 300 && reply.status != 404 && reply.status != 409) {
            report("a request has failed: " + reply.body);
        }
    });
}

void WakeupScenario::excuse_peers_of(std::size_t broker, Time from) {
    for (std::size_t peer = 0; peer < consumers_.size(); ++peer) {
        if (Time& until = consumers_[peer].excused_until; peer != broker) {
            until = std::max(until, from + kLimitAfterPeer);
        }
    }
}

void WakeupScenario::check() {
    const Time now = cluster_.now();
    for (const Lease& lease : leases_) {
        if (lease.until <= now) {
            excuse_peers_of(lease.broker, lease.until);
        }
    }
    std::erase_if(leases_, [now](const Lease& lease) { return lease.until <= now; });

    // The oracle is expensive, and only a consumer that waits can be owed a job.
    const bool awaited = std::ranges::any_of(consumers_, [](const Consumer& consumer) {
        return static_cast<bool>(consumer.connection);
    });
    const std::string key =
        awaited ? cluster_.sql("SELECT public.deliverable('" + queue_.name() + "')") : "";
    for (Consumer& consumer : consumers_) {
        if (key.empty() || !consumer.connection) {
            consumer.owed_since.reset();
        } else if (!consumer.owed_since) {
            consumer.owed_since = now;
        } else if (now > std::max(*consumer.owed_since + kLimit, consumer.excused_until)) {
            report("broker " + std::to_string(&consumer - consumers_.data()) +
                   " has a waiting pop, and key " + key + " could deliver since " +
                   std::to_string(consumer.owed_since->count()));
        }
    }
    if (violation_.empty()) {
        cluster_.after(kCheckInterval, [this] { check(); });
    }
}

void WakeupScenario::note(const std::string& event) {
    events_.push_back(std::to_string(cluster_.now().count()) + " " + event);
    if (events_.size() > kShownEvents) {
        events_.pop_front();
    }
}

void WakeupScenario::report(const std::string& problem) {
    if (!violation_.empty()) {
        return;
    }
    note(problem);
    violation_ = queue_.name() + " with " + kModeOptions.at(static_cast<std::size_t>(mode_)) +
                 " and leases of " + std::to_string(lease_time_.count()) + " s";
    for (const std::string& event : events_) {
        violation_ += "\n  " + event;
    }
}

} // namespace queen::test
