// Tries every route of a real broker with the ids of another tenant, and with restricted tokens.
#include "broker/analytics/sample.hpp"
#include "http/broker/security_fixture.hpp"
#include "http/broker/tenant_probes.hpp"
#include "http/routing/route_policy.hpp"
#include "http/routing/route_table.hpp"
#include "model/names.hpp"
#include "support/tokens.hpp"

#include <map>
#include <sstream>

namespace queen::test {
namespace {

using testing::HasSubstr;
using testing::Not;

const std::string kOne = "3f2504e0-4f89-11d3-9a0c-0305e82c3301";
const std::string kTwo = "3f2504e0-4f89-11d3-9a0c-0305e82c3302";

/// What tenant one learnt; tenant two tries it.
struct Learnt {
    std::string queue, partition, partition_id, transaction_id, message_id, lease_id, dead;
    std::string name_space, task; ///< of the queue
    std::string partitions;       ///< how many the tenant has
    std::string stream_id;
    std::string fence,
        job_lease; ///< of the running job "r"; the cancelled job "c" shares the lease
};

/// Routes that are about the broker, not about anything of a tenant.
bool is_of_the_broker(const http::Route& route) {
    const std::string_view path = route.pattern;
    return path.starts_with("/api/v1/system/") || path.starts_with("/internal/") ||
           path.starts_with("/auth/") || path.starts_with("/health") || path == "/status" ||
           path.starts_with("/metrics") || path == "/api/v1/stats/refresh" ||
           path == "/api/v1/status/buffers" || path == "/openapi.json" ||
           path == "/api/v1/capabilities" || path == "/api/v1/database" || path == "/" ||
           path.starts_with("/console/");
}

std::string filled(std::string text, const Learnt& learnt) {
    for (const auto& [name, value] : {std::pair{"$queue", learnt.queue},
                                      {"$part", learnt.partition},
                                      {"$pid", learnt.partition_id},
                                      {"$txn", learnt.transaction_id},
                                      {"$namespace", learnt.name_space},
                                      {"$task", learnt.task},
                                      {"$stream", learnt.stream_id},
                                      {"$fence", learnt.fence},
                                      {"$held", learnt.job_lease},
                                      {"$count", learnt.partitions},
                                      {"$lease", learnt.lease_id}}) {
        for (std::size_t at = 0; (at = text.find(name, at)) != std::string::npos;) {
            text.replace(at, std::string_view(name).size(), value);
        }
    }
    return text;
}

std::string path_of(const http::Route& route, const Learnt& learnt) {
    const std::map<std::string_view, std::string> values{{":queue", learnt.queue},
                                                         {":partition", learnt.partition},
                                                         {":leaseId", learnt.lease_id},
                                                         {":partitionId", learnt.partition_id},
                                                         {":group", "g"},
                                                         {":jobId", "j"},
                                                         {":list", "queues"},
                                                         {":transactionId", learnt.transaction_id},
                                                         {":id", learnt.dead},
                                                         {":ns", learnt.queue},
                                                         {"*key", "k"},
                                                         {"*timerKey", "k"},
                                                         {":view", "queue-lag"},
                                                         {":action", "pause"},
                                                         {":name", "n"}};
    std::string path;
    std::string_view rest = route.pattern;
    while (!rest.empty()) {
        rest.remove_prefix(1);
        const std::string_view segment = rest.substr(0, rest.find('/'));
        rest.remove_prefix(segment.size());
        const auto value = values.find(segment);
        path += "/" + (value == values.end() ? std::string(segment) : value->second);
    }
    return path;
}

/// Rows of a tenant, of every table that hangs on its queues, as one text.
std::string rows_of(SqlSession& sql, const std::string& tenant) {
    std::string out;
    for (const std::string table :
         {"log_partitions", "log_dlq", "consumer_groups_metadata", "consumer_watermarks", "traces",
          "jobs", "limit_overrides", "key_weights", "key_holds"}) {
        out += sql.one("select coalesce(string_agg(t::text, E'\\n' order by t::text), '') from "
                       "queen." +
                           table +
                           " t join queen.queues q on q.id = t.queue_id "
                           "where q.tenant_id = $1",
                       {tenant}) +
               "\n";
    }
    out += sql.one("select coalesce(string_agg(t::text, E'\\n' order by t::text), '') from "
                   "queen.log_timers t where t.tenant_id = $1",
                   {tenant});
    out += sql.one("select array_agg(k order by version) from queen.kv k where tenant_id = $1",
                   {tenant});
    out += sql.one("select array_agg(w order by id) from queen.workers w where tenant_id = $1",
                   {tenant});
    for (const std::string table :
         {"log_segments", "log_consumers", "log_runs", "log_txns", "stream_state"}) {
        out += sql.one("select coalesce(string_agg(t::text, E'\\n' order by t::text), '') from "
                       "queen." +
                           table +
                           " t join queen.log_partitions p on p.id = t.partition_id "
                           "join queen.queues q on q.id = p.queue_id where q.tenant_id = $1",
                       {tenant}) +
               "\n";
    }
    return out + sql.one("select string_agg(q::text, E'\\n' order by q.name) from queen.queues q "
                         "where q.tenant_id = $1",
                         {tenant});
}

class TenantsTest : public SecurityTest {
protected:
    TenantsTest()
        : TenantsTest({"QUEEN_TENANCY_HEADER=1", "QUEEN_KV_TRUSTED_PROXY=1"},
                      {{"x-queen-tenant", kOne}}, {{"x-queen-tenant", kTwo}}) {}
    TenantsTest(const std::vector<std::string>& environment, Headers first, Headers second)
        : broker_(start(environment)), one(std::move(first)), two(std::move(second)) {}

    /// Leaves the job "j" waiting for its retry.
    void fail_a_job(const std::string& queue) {
        http.request("POST", "/api/v1/push",
                     R"({"items":[{"queue":")" + queue + R"(","jobId":"j","payload":1}]})", one);
        const auto job = Api::read_pop(http.request("GET", "/api/v1/pop/queue/" + queue, "", one));
        http.request("POST", "/api/v1/ack",
                     R"({"status":"failed","error":"sesame","taskName":"sesame",)"
                     R"("delayMs":3600000,"transactionId":")" +
                         job.messages.at(0).transaction_id + R"(","partitionId":")" +
                         job.messages.at(0).partition_id + R"(","leaseId":")" + job.lease_id +
                         R"("})",
                     one);
    }
    /// Gives the job "j" a step, and leases two more jobs.
    void hold_jobs(Learnt& learnt) {
        const std::string job = "/api/v1/jobs/" + learnt.queue;
        http.request("POST", job + "/j/signals/s", R"({"value":"sesame"})", one);
        const std::string item =
            R"({"queue":")" + learnt.queue + R"(","partition":"run","payload":1,)";
        http.request("POST", "/api/v1/push",
                     R"({"items":[)" + item + R"("jobId":"r"},)" + item + R"("jobId":"c"}]})", one);
        const auto held = Api::read_pop(http.request(
            "GET", "/api/v1/pop/queue/" + learnt.queue + "/partition/run?batch=2&leaseSeconds=3600",
            "", one));
        http.request("DELETE", job + "/c", "", one);
        learnt.job_lease = held.lease_id;
        learnt.fence = R"("offset":0,"partitionId":")" + held.messages.at(0).partition_id +
                       R"(","leaseId":")" + held.lease_id + '"';
    }
    /// A queue of tenant one with a message under lease, which is a dead letter of the group too.
    Learnt learn(const std::string& queue, const std::string& ack_mode = "cumulative") {
        session.query("select queen.freeze_tenant_v1(tenant_id, false) from queen.frozen_tenants");
        Learnt learnt;
        learnt.queue = queue;
        learnt.name_space = queue.substr(0, queue.find('.'));
        learnt.task = queue.substr(queue.find('.') + 1);
        learnt.partition = "mine";
        if (ack_mode != "cumulative") {
            const std::string options =
                ack_mode == "unordered" ? R"({"ordering":"none"})" : R"({"ackMode":"individual"})";
            EXPECT_EQ(http.request("POST", "/api/v1/configure",
                                   R"({"queue":")" + queue + R"(","options":)" + options + "}", one)
                          .status,
                      200);
            fail_a_job(queue);
            hold_jobs(learnt);
        }
        const auto pushed =
            http.request("POST", "/api/v1/push",
                         R"({"items":[{"queue":")" + queue +
                             R"(","partition":"mine",)"
                             R"("transactionId":"tenant-one-txn","payload":"sesame"}]})",
                         one);
        EXPECT_EQ(pushed.status, 201);
        const auto held = Api::read_pop(http.request(
            "GET",
            "/api/v1/pop/queue/" + queue + (ack_mode == "cumulative" ? "" : "/partition/mine") +
                "?consumerGroup=g&leaseSeconds=3600",
            "", one));
        EXPECT_EQ(held.messages.size(), 1u);
        learnt.partition_id = held.messages.at(0).partition_id;
        learnt.transaction_id = held.messages.at(0).transaction_id;
        learnt.message_id = held.messages.at(0).id;
        learnt.lease_id = held.lease_id;
        learnt.stream_id = session.one(
            "insert into queen.stream_state select $3, query_id, 'k', '\"sesame\"', null, now() "
            "from queen.stream_register_v1($1, $2, $2, '', 'old', false) returning query_id",
            {kOne, queue, learnt.partition_id});
        // A dead letter, as a route that makes one would leave it.
        learnt.dead = session.one(
            "insert into queen.log_dlq (queue_id, partition_id, consumer_group, \"offset\", "
            "transaction_id, payload) select p.queue_id, p.id, 'g', 0, 'tenant-one-txn', "
            "'\"sesame\"' from queen.log_partitions p where p.id = $1 returning id",
            {learnt.partition_id});
        http.request("PUT", "/api/v1/kv/" + queue + "/k", R"({"value":"sesame","forever":true})",
                     one);
        session.query(
            "select queen.trace_add_v1($1, $2, $3, 'g', 'info', '{n}', '\"sesame\"', 'b')",
            {kOne, learnt.partition_id, learnt.transaction_id});
        const broker::BrokerReading reading{.at = parse_time("2200-01-01").value()};
        session.query("select queen.analytics_record_v1($1)",
                      {broker::encode_sample(
                          {.broker = "b",
                           .process = parse_uuid(learnt.partition_id).value(),
                           .before = reading,
                           .after = reading,
                           .traffic = {{queue_key(kOne, queue), {{.push_messages = 4242}, {}}}}})});
        // A timer whose message is "sesame" as well.
        EXPECT_EQ(http.request("POST", "/api/v1/timers",
                               R"([{"op":"schedule","queue":")" + queue +
                                   R"(","timerKey":"k","delayMs":86400000,"txn":"one",)"
                                   R"("payload":"InNlc2FtZSI="}])",
                               one)
                      .status,
                  200);
        learnt.partitions =
            session.one("select count(*) from queen.log_partitions p join queen.queues q on q.id = "
                        "p.queue_id where q.tenant_id = $1",
                        {kOne});
        return learnt;
    }
    HttpResponse ask(const http::Route& route, const Probe& probe, const Learnt& learnt,
                     const Headers& tenant) {
        return http.request(route.method,
                            path_of(route, learnt) +
                                (probe.query.empty() ? "" : "?" + filled(probe.query, learnt)),
                            filled(probe.body, learnt), tenant);
    }
    Learnt learn_for(const Probe& probe, const std::string& queue) {
        Learnt learnt = learn(queue, probe.ack_mode);
        if (!probe.sql.empty()) {
            session.query(filled(probe.sql, learnt));
        }
        for (const http::Route& route : http::all_routes()) {
            if (std::string(route.method) + " " + std::string(route.pattern) == probe.after) {
                EXPECT_LT(ask(route, probes().at(probe.after), learnt, one).status, 300);
            }
        }
        return learnt;
    }

    std::unique_ptr<BrokerProcess> broker_;
    HttpClient http{broker_->port()};
    const Headers one, two;
    SqlSession session = sql();
};

// Each route is asked by the other tenant, for whom it shows and changes nothing of the first
// one's, and then the same question by the first, for whom it does: so the question was a real one.
TEST_F(TenantsTest, TEN3_WhatOneTenantLearntDoesNothingForAnother) {
    std::size_t walked = 0;
    for (const http::Route& route : http::all_routes()) {
        const std::string name = std::string(route.method) + " " + std::string(route.pattern);
        if (is_of_the_broker(route)) {
            continue;
        }
        SCOPED_TRACE(name);
        const auto found = probes().find(name);
        ASSERT_NE(found, probes().end()) << "how does another tenant try it?";
        const Probe& probe = found->second;
        const std::string step = std::to_string(++walked);
        const Learnt learnt = learn_for(probe, "walk" + step + ".step" + step);
        if (name.ends_with("/freeze") && route.method != "POST") {
            session.query("select queen.freeze_tenant_v1($1, true)", {kOne});
        }
        const auto before = rows_of(session, kOne);
        ASSERT_THAT(before, HasSubstr(learnt.queue));

        const auto stranger = ask(route, probe, learnt, two);
        EXPECT_LT(stranger.status, 500) << stranger.body;
        EXPECT_NE(stranger.status, 400) << "a question that nobody may ask: " << stranger.body;
        EXPECT_THAT(stranger.body, Not(HasSubstr("sesame")));
        EXPECT_THAT(stranger.body, Not(HasSubstr("InNlc2FtZSI=")));
        EXPECT_THAT(stranger.body, Not(HasSubstr(learnt.message_id)));
        EXPECT_THAT(stranger.body, Not(HasSubstr("\"mine\":"))) << "partitions";
        EXPECT_EQ(rows_of(session, kOne), before) << "changed what is not its own";

        const auto owner = ask(route, probe, learnt, one);
        EXPECT_LT(owner.status, 300) << owner.body;
        const bool shown =
            !probe.own.empty()
                ? owner.body.find(filled(probe.own, learnt)) != std::string::npos &&
                      stranger.body.find(filled(probe.own, learnt)) == std::string::npos
                : owner.body.find("sesame") != std::string::npos ||
                      (owner.body.find(learnt.queue) != std::string::npos &&
                       owner.body != stranger.body);
        EXPECT_TRUE(shown || rows_of(session, kOne) != before)
            << "of no effect for its owner either: " << owner.body
            << "\nand for another: " << stranger.body;
    }
    EXPECT_GE(walked, 36u);
}

TEST_F(TenantsTest, TEN3_IdsOfAnotherTenantAreUnknownIds) {
    const Learnt learnt = learn("walk.it");
    const auto told = [&](const std::string& method, const std::string& target,
                          const std::string& body = {}) {
        const auto answer = http.request(method, target, filled(body, learnt), two);
        return std::to_string(answer.status) + " " + answer.body;
    };
    const std::string message =
        "/api/v1/messages/" + learnt.partition_id + "/" + learnt.transaction_id;
    const auto ack = http.request("POST", "/api/v1/ack",
                                  filled(probes().at("POST /api/v1/ack").body, learnt), two);
    EXPECT_EQ(member(ack, 0, "error"), "partition not owned by tenant");
    EXPECT_THAT(told("POST", "/api/v1/lease/" + learnt.lease_id + "/extend", R"({"seconds":600})"),
                HasSubstr(R"("success":false,"renewed":0)"));
    EXPECT_THAT(told("POST", "/api/v1/transaction", probes().at("POST /api/v1/transaction").body),
                HasSubstr(R"("reason":"rejected_ack")"));
    const auto own_stream = session.one(
        "select query_id from queen.stream_register_v1($1, 's', 'q', '', 'h', false)", {kTwo});
    EXPECT_THAT(told("POST", "/streams/v1/cycle",
                     R"({"query_id":")" + own_stream + R"(","partition_id":"$pid"})"),
                HasSubstr("partition not found"));
    EXPECT_THAT(told("GET", message), testing::StartsWith("404 "));
    EXPECT_THAT(told("DELETE", message), testing::StartsWith("404 "));
    EXPECT_THAT(told("POST", message + "/retry"), testing::StartsWith("404 "));
    EXPECT_THAT(told("POST", "/api/v1/dlq/" + learnt.dead + "/replay"),
                testing::StartsWith("404 "));
    EXPECT_THAT(told("DELETE", "/api/v1/dlq?queue=walk.it"), HasSubstr(R"("deleted":0)"));
    EXPECT_THAT(told("POST", "/api/v1/consumer-groups/g/queues/walk.it/seek", R"({"toEnd":true})"),
                testing::StartsWith("404 "));
    for (const std::string target :
         {"/api/v1/resources/queues/walk.it", "/api/v1/resources/queues/walk.it/depth",
          "/api/v1/resources/queues/walk.it/sizes", "/api/v1/consumer-groups/g"}) {
        EXPECT_THAT(told("GET", target), testing::StartsWith("404 ")) << target;
    }

    // And its owner still can.
    EXPECT_THAT(http.request("POST", "/api/v1/lease/" + learnt.lease_id + "/extend",
                             R"({"seconds":7200})", one)
                    .body,
                HasSubstr(R"("renewed":1)"));
    const auto mine = http.request("POST", "/api/v1/ack",
                                   filled(probes().at("POST /api/v1/ack").body, learnt), one);
    EXPECT_THAT(mine.body, HasSubstr(R"("success":true)"));
    EXPECT_EQ(http.request("GET", "/status", "", {{"x-queen-tenant", "nobody"}}).status, 400);
}

// Two tenants' queues of one name are two queues; figures by queue name sum over them.
TEST_F(TenantsTest, TEN4_QueuesOfOneNameAreKeptApartAndCountedTogether) {
    for (const std::string& tenant : {kOne, kTwo}) {
        http.request("POST", "/api/v1/push",
                     R"({"items":[{"queue":"same","transactionId":"t","payload":")" + tenant +
                         R"("}]})",
                     {{"x-queen-tenant", tenant}});
    }
    for (const std::string& tenant : {kOne, kTwo}) {
        const auto popped = Api::read_pop(http.request("GET", "/api/v1/pop/queue/same?autoAck=true",
                                                       "", {{"x-queen-tenant", tenant}}));
        ASSERT_EQ(popped.messages.size(), 1u);
        EXPECT_EQ(popped.messages[0].data, "\"" + tenant + "\"");
    }
    EXPECT_EQ(http.request("GET", "/api/v1/pop/queue/same", "").status, 204)
        << "nor has the default tenant any of it";
    const auto page = http.get("/metrics/prometheus").body;
    EXPECT_THAT(page, HasSubstr("queen_queue_metrics_tracked 1\n")) << "one name, one series";
    // A condition names its tenant, and the first statistics may have found no consumer.
    std::istringstream lines(page);
    for (std::string line; std::getline(lines, line);) {
        EXPECT_THAT(line, testing::AnyOf(Not(HasSubstr(kOne)),
                                         testing::StartsWith("queen_queue_condition{")));
    }
}

const std::string kSecret(32, 's');

/// An admin of the tenant. @param queues a JSON array, or "" for no limit
Headers admin(const std::string& name, const std::string& tenant, const std::string& queues = "") {
    const std::string claims = R"({"role":"admin","sub":")" + name + R"(","queen_tenant":")" +
                               tenant +
                               (queues.empty() ? "\"}" : R"(","queen_queues":)" + queues + "}");
    return {{"Authorization", signed_token(R"({"alg":"HS256"})", claims, kSecret)}};
}

class RestrictedTokens : public TenantsTest {
protected:
    RestrictedTokens()
        : TenantsTest({"JWT_ENABLED=true", "JWT_SECRET=" + kSecret, "JWT_SKIP_PATHS=/"},
                      admin("one", kOne), admin("two", kTwo)) {}

    /// Calls `check` with the name, the probe and a new queue for each route that reads a token.
    template <class Check>
    void sweep(Check check) {
        int step = 0;
        for (const http::Route& route : http::all_routes()) {
            const std::string name = std::string(route.method) + " " + std::string(route.pattern);
            SCOPED_TRACE(name);
            if (route.level != auth::Level::open && name != "GET /health" &&
                name != "GET /status" && name != "GET /api/v1/database") {
                const Probe probe = is_of_the_broker(route) ? Probe{} : probes().at(name);
                check(route, name, probe, learn_for(probe, "sweep.n" + std::to_string(++step)));
            }
        }
    }
};

TEST(RoutePolicies, EachRowNamesARouteAndNoTenantRouteLacksOne) {
    std::size_t found = 0;
    for (const http::Route& route : http::all_routes()) {
        const bool has_row = http::policy_of(route).reach != http::Reach::broker;
        found += has_row ? 1 : 0;
        EXPECT_TRUE(has_row || is_of_the_broker(route)) << route.method << " " << route.pattern;
    }
    EXPECT_EQ(found, http::route_policies().size());

    const auto unlisted = http::policy_of({"POST", "/new", auth::Level::read_write, nullptr});
    EXPECT_EQ(unlisted.reach, http::Reach::broker);
    EXPECT_EQ(unlisted.audit, http::Audit::yes);
}

TEST_F(RestrictedTokens, ABoundTokenReachesNeitherAnotherTenantNorTheBroker) {
    sweep([&](const http::Route& route, const std::string&, const Probe& probe,
              const Learnt& learnt) {
        const auto before = rows_of(session, kOne);
        const auto response = ask(route, probe, learnt, two);
        EXPECT_EQ(response.status == 403, is_of_the_broker(route)) << response.body;
        EXPECT_THAT(response.body, Not(HasSubstr("sesame")));
        Headers forged = two;
        forged.emplace_back("x-queen-tenant", kOne);
        EXPECT_EQ(ask(route, probe, learnt, forged).status, 403);
        EXPECT_EQ(rows_of(session, kOne), before);
    });
    for (const std::string view : {"worker-metrics", "system-metrics", "postgres-stats"}) {
        EXPECT_EQ(http.request("GET", "/api/v1/analytics/" + view, "", two).status, 403) << view;
    }
}

// Each route is denied for a queue outside the patterns. For a queue inside them, it works if its
// policy says so, and then shows nothing of the tenant's other queues.
TEST_F(RestrictedTokens, ALimitedTokenReachesOnlyItsQueues) {
    const Learnt neighbour = learn("neighbour.queue");
    const Headers outsider = admin("outsider", kOne, R"(["q","sweep"])");
    const Headers insider = admin("insider", kOne, R"(["q","sweep.*"])");
    sweep(
        [&](const http::Route& route, const std::string& name, Probe probe, const Learnt& learnt) {
            const auto before = rows_of(session, kOne);
            const auto policy = http::policy_of(route);
            EXPECT_EQ(ask(route, probe, learnt, outsider).status, 403);
            if (policy.reach == http::Reach::query_queue) {
                probe.query = "";
                EXPECT_EQ(ask(route, probe, learnt, insider).status, 403);
                probe.query = "queue=$queue";
            } else if (name == "POST /api/v1/consumer-groups/positions") {
                probe.body =
                    R"({"consumerGroup":"g","entries":[{"queue":"$queue","partition":"$part"}]})";
            }
            EXPECT_EQ(ask(route, probe, learnt, outsider).status, 403);
            EXPECT_EQ(rows_of(session, kOne), before);
            if (policy.audit == http::Audit::yes) {
                EXPECT_TRUE(broker_->printed("action=\"" + name + R"(" caller="outsider")",
                                             std::chrono::seconds(60)));
            }

            const auto response = ask(route, probe, learnt, insider);
            const bool denied =
                policy.reach == http::Reach::broker || policy.reach == http::Reach::tenant;
            EXPECT_TRUE(denied ? response.status == 403 : response.status < 300) << response.body;
            EXPECT_THAT(response.body, Not(HasSubstr("neighbour")));
            EXPECT_THAT(response.body, Not(HasSubstr(neighbour.partition_id)));
        });
}

TEST_F(RestrictedTokens, AnAllowedQueueDoesNotCarryAnotherIntoTheRequest) {
    const Learnt own = learn("own");
    const Learnt other = learn("other");
    const Headers token = admin("worker", kOne, R"(["own"])");
    const std::string push = R"({"type":"push","items":[{"queue":"own","payload":1}]})";
    const std::string own_ack = filled(R"({"transactionId":"$txn","partitionId":"$pid"})", own);
    const std::string cycle = filled(R"({"query_id":"$stream","partition_id":"$pid",)", own);
    const std::string own_stream =
        R"({"query_id":")" + own.stream_id + R"(","partition_id":"$pid"})";
    const std::string timer = R"({"op":"cancel","queue":"other","timerKey":"k"})";
    const std::string transaction = R"({"operations":[)" + push;
    const std::pair<std::string, std::string> requests[] = {
        {"/api/v1/push",
         R"({"items":[{"queue":"own","payload":1},{"queue":"other","payload":1}]})"},
        {"/api/v1/ack/batch", R"({"acknowledgments":[)" + own_ack +
                                  R"(,{"transactionId":"$txn","partitionId":"$pid"}]})"},
        {"/api/v1/ack/batch", R"({"acknowledgments":[],"next":{"queue":"other"}})"},
        {"/api/v1/ack/batch", R"({"acknowledgments":[],"next":{"namespace":"other"}})"},
        {"/api/v1/lease/" + own.lease_id + "/messages",
         R"({"messages":[{"partitionId":"$pid","offset":0,"leaseMs":1}]})"},
        {"/api/v1/transaction",
         transaction + R"(,{"type":"push","items":[{"queue":"other","payload":1}]}]})"},
        {"/api/v1/transaction",
         transaction + R"(,{"type":"ack","transactionId":"$txn","partitionId":"$pid"}]})"},
        {"/api/v1/transaction", transaction + R"(],"requiredLeases":["$lease"]})"},
        {"/api/v1/transaction", transaction + R"(],"timers":[)" + timer + "]}"},
        {"/api/v1/transaction",
         transaction + R"(],"kv":[{"op":"delete","ns":"other","key":"k"}]})"},
        {"/api/v1/transaction",
         transaction +
             R"(],"positions":[{"queue":"other","partition":"mine","consumerGroup":"g","offset":0}]})"},
        {"/api/v1/timers", R"([{"op":"cancel","queue":"own","timerKey":"k"},)" + timer + "]"},
        {"/api/v1/configure", R"({"queue":"own","options":{"redriveQueue":"other"}})"},
        {"/api/v1/dlq/" + own.dead + "/replay", R"({"queue":"other"})"},
        {"/api/v1/dlq/" + other.dead + "/replay", R"({"queue":"own"})"},
        {"/api/v1/dlq/replay", R"({"ids":[")" + own.dead + R"(",")" + other.dead + R"("]})"},
        {"/api/v1/fetch",
         R"({"entries":[{"queue":"own","partition":"mine","offset":0},{"queue":"other","partition":"mine","offset":0}]})"},
        {"/streams/v1/queries", R"({"name":"new","source_queue":"other","config_hash":"h"})"},
        {"/streams/v1/queries",
         R"({"name":"new","source_queue":"own","sink_queue":"other","config_hash":"h"})"},
        {"/streams/v1/state/get", own_stream},
        {"/streams/v1/cycle", own_stream},
        {"/streams/v1/cycle",
         R"({"query_id":"$stream","partition_id":")" + own.partition_id + "\"}"},
        {"/streams/v1/cycle", cycle + R"("push_items":[{"queue":"other","payload":1}]})"}};
    const auto before = rows_of(session, kOne);
    for (const auto& [path, body] : requests) {
        const auto response = http.request("POST", path, filled(body, other), token);
        EXPECT_EQ(response.status, 403) << path << body << response.body;
    }
    EXPECT_EQ(rows_of(session, kOne), before);
    EXPECT_THAT(http.request("POST", "/api/v1/transaction", transaction + "]}", token).body,
                HasSubstr(R"("success":true)"));
}

} // namespace
} // namespace queen::test
