// The request with which tenants_test.cpp tries each route.
#pragma once
#include <map>
#include <string>

namespace queen::test {

/// How each route is asked with the ids of somebody else. `:queue` and the other names of a pattern
/// are filled in; a body likewise. `own` is what the answer shows to whom it belongs; without it,
/// anything that was learnt.
struct Probe {
    std::string query{};
    std::string body{};
    std::string own{};
    std::string ack_mode = "cumulative"; ///< of the queue
    std::string after{};                 ///< the route whose probe the owner sends first
};

inline const std::map<std::string, Probe>& probes() {
    const std::string ack = R"({"transactionId":"$txn","partitionId":"$pid","leaseId":"$lease",)"
                            R"("consumerGroup":"g","status":"completed"})";
    static const std::map<std::string, Probe> kProbes{
        {"POST /api/v1/push",
         {"", R"({"items":[{"queue":"$queue","partition":"$part","transactionId":"$txn",)"
              R"("payload":"two"}]})"}},
        {"GET /api/v1/pop/queue/:queue", {"consumerGroup=h"}},
        {"GET /api/v1/pop/queue/:queue/partition/:partition", {"consumerGroup=h2"}},
        {"GET /api/v1/pop", {"namespace=$namespace&consumerGroup=h3"}},
        {"POST /api/v1/ack", {"", ack}},
        {"POST /api/v1/ack/batch",
         {"", R"({"consumerGroup":"g","acknowledgments":[)" + ack + "]}"}},
        {"POST /api/v1/lease/:leaseId/extend", {"", R"({"seconds":7200})"}},
        {"POST /api/v1/lease/:leaseId/messages",
         {.body = R"({"consumerGroup":"g","messages":[{"partitionId":"$pid","offset":0,)"
                  R"("leaseMs":7200000}]})",
          .ack_mode = "individual"}},
        {"GET /api/v1/jobs/:queue/:jobId", {.own = "sesame", .ack_mode = "individual"}},
        {"DELETE /api/v1/jobs/:queue/:jobId", {.own = "cancelled", .ack_mode = "individual"}},
        {"POST /api/v1/jobs/:queue/:jobId/retry", {.ack_mode = "individual"}},
        {"GET /api/v1/resources/queues/:queue/retrying", {.ack_mode = "individual"}},
        {"POST /api/v1/resources/queues/:queue/retrying/run", {.ack_mode = "individual"}},
        {"GET /api/v1/resources/queues/:queue/failures", {.ack_mode = "individual"}},
        {"GET /api/v1/jobs/:queue", {.own = "sesame", .ack_mode = "individual"}},
        {"POST /api/v1/jobs/:queue", {.body = R"({"action":"cancel"})", .ack_mode = "individual"}},
        {"GET /api/v1/tasks", {"queue=$queue", "", "sesame", "individual"}},
        {"POST /api/v1/lease/check", {"", R"({"leaseIds":["$held"]})", "offset", "individual"}},
        {"GET /api/v1/jobs/:queue/:jobId/steps", {.own = "sesame", .ack_mode = "individual"}},
        {"GET /api/v1/jobs/:queue/:jobId/children", {"name=n", "", "children", "individual"}},
        {"POST /api/v1/jobs/:queue/:jobId/signals/:name",
         {.own = "stored", .ack_mode = "individual"}},
        {"POST /api/v1/steps",
         {"", R"({"items":[{$fence,"op":"save","name":"n"}]})", "saved", "individual"}},
        {"POST /api/v1/steps/children",
         {"", R"({$fence,"name":"n","items":[{"queue":"$queue","payload":1}]})", "ordering none",
          "individual"}},
        {"POST /api/v1/timers/declare",
         {"", R"({"owner":"o","timers":[{"queue":"$queue","timerKey":"k"}]})", R"("missing":[])"}},
        {"GET /api/v1/schedules", {.query = "queue=$queue", .after = "POST /api/v1/timers"}},
        {"POST /api/v1/schedules/:queue/:action/*timerKey", {.after = "POST /api/v1/timers"}},
        {"POST /api/v1/workers",
         {"", R"({"id":"$queue","host":"sesame","queues":[{"name":"$queue"}]})"}},
        {"GET /api/v1/workers", {.query = "queue=$queue", .after = "POST /api/v1/workers"}},
        {"POST /api/v1/resources/queues/:queue/notices", {.ack_mode = "individual"}},
        {"GET /api/v1/resources/queues/:queue/limits", {}},
        {"PUT /api/v1/resources/queues/:queue/limits/*key",
         {.body = R"({"running":1})", .ack_mode = "individual"}},
        {"DELETE /api/v1/resources/queues/:queue/limits/*key",
         {.ack_mode = "individual", .after = "PUT /api/v1/resources/queues/:queue/limits/*key"}},
        {"POST /api/v1/resources/queues/:queue/unthrottle", {}},
        {"GET /api/v1/resources/conditions",
         {.after = "POST /api/v1/resources/queues/:queue/pause"}},
        {"POST /api/v1/dlq/delete", {"", R"({"queue":"$queue"})"}},
        {"GET /api/v1/resources/tenant/freeze", {.own = R"("frozen": true)"}},
        {"POST /api/v1/resources/tenant/freeze", {}},
        {"DELETE /api/v1/resources/tenant/freeze", {}},
        {"GET /api/v1/resources/queues/:queue/options", {}},
        {"GET /api/v1/resources/queues/:queue/conditions", {}},
        {"POST /api/v1/resources/queues/:queue/pause", {}},
        {"POST /api/v1/resources/queues/:queue/resume", {"", "", R"("paused")"}},
        {"POST /api/v1/resources/queues/:queue/purge", {}},
        {"POST /api/v1/messages/:partitionId/:transactionId/dead-letter",
         {"", R"({"consumerGroup":"g"})"}},
        {"POST /api/v1/configure", {"", R"({"queue":"$queue","options":{"leaseTime":7}})"}},
        {"GET /api/v1/resources/queues", {}},
        {"GET /api/v1/resources/queues/:queue", {}},
        {"DELETE /api/v1/resources/queues/:queue", {}},
        {"GET /api/v1/resources/queues/:queue/depth", {}},
        {"GET /api/v1/resources/queues/:queue/sizes", {}},
        {"GET /api/v1/resources/overview", {"", "", R"("partitions": $count)"}},
        {"GET /api/v1/resources/namespaces", {"", "", R"("$namespace")"}},
        {"GET /api/v1/resources/search/:list", {"q=$queue"}},
        {"GET /api/v1/resources/tasks", {"", "", R"("$task")"}},
        {"POST /api/v1/transaction",
         {"", R"({"operations":[{"type":"ack","transactionId":"$txn","partitionId":"$pid",)"
              R"("consumerGroup":"g","status":"completed"}],"requiredLeases":["$lease"]})"}},
        {"POST /streams/v1/queries",
         {"", R"({"name":"$queue","source_queue":"q","config_hash":"new","reset":true})"}},
        {"POST /streams/v1/state/get", {"", R"({"query_id":"$stream","partition_id":"$pid"})"}},
        {"POST /streams/v1/state/partitions", {"", R"({"query_id":"$stream"})", "$pid"}},
        {"POST /streams/v1/claim",
         {"", R"({"query_id":"$stream","partition_ids":["$pid"]})", "$pid"}},
        {"POST /streams/v1/cycle",
         {"", R"({"query_id":"$stream","partition_id":"$pid",)"
              R"("state_ops":[{"type":"delete","key":"k"}]})"}},
        {"GET /api/v1/messages", {}},
        {"GET /api/v1/messages/:partitionId/:transactionId", {}},
        {"DELETE /api/v1/messages/:partitionId/:transactionId", {}},
        {"POST /api/v1/messages/:partitionId/:transactionId/retry", {}},
        {"GET /api/v1/dlq", {}},
        {"DELETE /api/v1/dlq", {"queue=$queue"}},
        {"POST /api/v1/dlq/replay", {"", R"({"queue":"$queue"})"}},
        {"POST /api/v1/dlq/:id/replay", {}},
        {"GET /api/v1/consumer-groups", {}},
        {"GET /api/v1/consumer-groups/lagging", {"minLagSeconds=0"}},
        {"POST /api/v1/consumer-groups/positions", {"", R"({"consumerGroup":"g"})", "$queue"}},
        {"GET /api/v1/consumer-groups/:group", {}},
        {"DELETE /api/v1/consumer-groups/:group", {}},
        {"DELETE /api/v1/consumer-groups/:group/queues/:queue", {}},
        {"POST /api/v1/consumer-groups/:group/subscription",
         {"", R"({"subscriptionTimestamp":"2026-01-01T00:00:00Z"})"}},
        {"POST /api/v1/consumer-groups/:group/queues/:queue/seek", {"", R"({"toEnd":true})"}},
        {"POST /api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek",
         {"", R"({"toEnd":true})"}},
        {"POST /api/v1/kv", {"", R"([{"op":"getMany","ns":"$queue","keys":["k"]}])"}},
        {"GET /api/v1/kv/:ns/*key", {}},
        {"PUT /api/v1/kv/:ns/*key", {"", R"({"value":2,"forever":true})"}},
        {"DELETE /api/v1/kv/:ns/*key", {}},
        {"GET /api/v1/resources/kv/namespaces", {"", "", "$queue"}},
        {"POST /api/v1/resources/kv/list", {"", R"({"namespace":"$queue"})"}},
        {"POST /api/v1/locks", {"", R"([{"op":"acquire","name":"l","ttlSeconds":3600}])"}},
        {"GET /api/v1/timers/:queue", {}},
        {"GET /api/v1/timers/:queue/*timerKey", {}},
        {"DELETE /api/v1/timers/:queue/*timerKey", {}},
        {"POST /api/v1/timers",
         {"", R"([{"op":"reschedule","queue":"$queue","timerKey":"k","everyMs":86400000,)"
              R"("txn":"two","payload":"MQ=="}])"}},
        {"GET /api/v1/status", {}},
        {"GET /api/v1/status/queues", {}},
        {"GET /api/v1/status/queues/:queue", {}},
        {"GET /api/v1/status/analytics", {"queue=$queue&to=2200-01-01", "", "4242"}},
        {"GET /api/v1/analytics/:view", {"to=2200-01-01", "", "$queue"}},
        {"GET /api/v1/traces/names", {"", "", R"("n")"}},
        {"GET /api/v1/traces/by-name/:name", {}},
        {"GET /api/v1/traces/:partitionId/:transactionId", {}},
        {"POST /api/v1/traces", {"", R"({"transactionId":"$txn","partitionId":"$pid","data":1})"}},
        {"POST /api/v1/fetch",
         {"", R"({"entries":[{"queue":"$queue","partition":"$part","offset":0}]})"}},
        {"POST /api/v1/partitions/changed",
         {"", R"({"entries":[{"queue":"$queue"}]})", R"("$part")"}},
        {"DELETE /api/v1/resources/tenant", {}},
    };
    return kProbes;
}

} // namespace queen::test
