#include "base/text/text.hpp"
#include "http/routes/api.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

HttpResponse ask(Api& api, const std::string& body) {
    return api.ask("POST", "/api/v1/transaction", body);
}

std::string operations(const std::string& all, const std::string& more = "") {
    return R"({"operations":[)" + all + "]" + more + "}";
}

std::string ack(const std::string& members = "", std::string_view partition_id = kPartitionId) {
    return R"({"type":"ack","transactionId":"in-1","partitionId":")" + std::string(partition_id) +
           "\"" + members + "}";
}

/// Pushes and pops the message "in-1". @return an operation that acknowledges it
std::string leased_ack(const Api& api, const std::string& members = "",
                       const std::string& queue = "in") {
    api.push(queue, "p", "1", "in-1");
    const auto popped = api.ask("GET", "/api/v1/pop/queue/" + queue).body;
    return ack(R"(,"leaseId":")" + at(popped, "leaseId") + "\"" + members,
               at(popped, "partitionId"));
}

std::vector<std::string> payloads(const Api& api, const std::string& path) {
    return raw_payloads(api.ask("GET", "/api/v1/pop/queue/" + path).body);
}

class TransactionRoute : public ApiTest {};

/// Refused as the contract says, with this text, and without storing anything.
void expect_refusal(const std::string& body, const std::string& text, int status = 400,
                    const std::string& reason = "bad_request") {
    Api api;
    const auto reply = ask(api, body);
    EXPECT_EQ(reply.status, status) << body;
    EXPECT_EQ(at(reply.body, "success"), "false");
    EXPECT_EQ(at(reply.body, "reason"), reason) << reply.body;
    EXPECT_THAT(at(reply.body, "error"), HasSubstr(text)) << body;
    EXPECT_EQ(at(reply.body, "results"), "[0]");
    EXPECT_TRUE(parse_uuid(at(reply.body, "transactionId")));
    EXPECT_TRUE(api.stored_nothing());
}

TEST_F(TransactionRoute, AnswersOneElementAnItemInTheContractsForm) {
    const auto reply = ask(
        api, operations(R"({"type":"push","items":[{"queue":"q","payload":1,"transactionId":"a"},)"
                        R"({"queue":"r","partition":"p","data":2,"transactionId":"b"}]},)" +
                        leased_ack(api) + R"(,{"type":"push","queue":"q","transactionId":"a"})"));
    EXPECT_EQ(reply.status, 200);
    const auto id = at(reply.body, "transactionId");
    const auto message = at(reply.body, "results.0.messageId");
    EXPECT_TRUE(parse_uuid(message));
    EXPECT_EQ(reply.body,
              R"({"transactionId":")" + id + R"(","success":true,"results":[)" +
                  R"({"index":0,"type":"push","success":true,"transactionId":"a","messageId":")" +
                  message + R"(","queueName":"q"},)" +
                  R"({"index":1,"type":"push","success":true,"transactionId":"b","messageId":")" +
                  at(reply.body, "results.1.messageId") + R"(","queueName":"r"},)" +
                  R"({"index":2,"type":"ack","success":true,"transactionId":"in-1","error":null,)" +
                  R"("dlq":false},)" +
                  R"({"index":3,"type":"push","success":true,"transactionId":"a","messageId":")" +
                  message + R"(","queueName":"q","duplicate":true}]})");
    EXPECT_THAT(payloads(api, "q/partition/Default"), ElementsAre("1"));
    EXPECT_THAT(payloads(api, "r/partition/p"), ElementsAre("2"));
}

// Bytes as sent, whatever they are; the flat form is the same as one item.
TEST_F(TransactionRoute, PayloadsAreStoredByteForByteWithTheirTraceId) {
    const std::string payload = R"({"i":18446744073709551615, "e":1e400,"s":"é\u0000"})";
    const auto reply = ask(
        api, operations(R"({"payload":)" + payload + R"(,"type":"push","queue":"q","traceId":")" +
                        std::string(kPartitionId) +
                        R"("},{"type":"push","queue":"q","traceId":"no uuid","data":[1, 2]},)"
                        R"({"type":"push","queue":"q","payload":null,"data":1},)"
                        R"({"type":"push","queue":"q"})"));
    EXPECT_EQ(reply.status, 200) << reply.body;
    const auto popped = api.ask("GET", "/api/v1/pop/queue/q").body;
    EXPECT_THAT(raw_payloads(popped), ElementsAre(payload, "[1, 2]", "null", "{}"));
    EXPECT_THAT(popped,
                HasSubstr(R"("traceId":")" + std::string(kPartitionId) + R"(","data":{"i")"));
    EXPECT_THAT(popped, HasSubstr(R"("traceId":null,"data":[1, 2])"));
    EXPECT_EQ(at(reply.body, "results.0.transactionId"), at(reply.body, "results.0.messageId"));
}

TEST_F(TransactionRoute, AcksKeepWhatTheySay) {
    const auto all =
        operations(leased_ack(api, R"(,"status":"FAILED","error":{"why":"\u0000"})", "a") + "," +
                       leased_ack(api, R"(,"status":null,"consumerGroup":"")", "b") + "," +
                       leased_ack(api, R"(,"status":"complete")", "c"),
                   R"(,"requiredLeases":[null,""])");
    const auto reply = ask(api, all);
    EXPECT_EQ(reply.status, 200) << reply.body;
    EXPECT_EQ(api.cursors("committed || '/' || batch_retry_count"), "-1/1 0/0 -1/1");
    EXPECT_THAT(at(reply.body, "results.2.error"), HasSubstr("'complete' counts as failed"));
    EXPECT_EQ(at(reply.body, "results.2.success"), "true");
}

TEST_F(TransactionRoute, NothingToDoSucceeds) {
    for (const std::string body :
         {R"({"operations":[]})", R"({"operations":[],"kv":null,"timers":null})",
          R"({"operations":[],"requiredLeases":null,"kv":[],"timers":[]})", R"({"kv":[]})",
          R"({"operations":[{"type":"push","items":[]}]})"}) {
        const auto reply = ask(api, body);
        EXPECT_EQ(reply.status, 200) << body;
        EXPECT_EQ(at(reply.body, "success"), "true") << body;
        EXPECT_EQ(at(reply.body, "results"), "[0]");
    }
}

TEST_F(TransactionRoute, MalformedBundlesAreRefusedByName) {
    const std::string needs = "transaction requires an operations array (or a top-level kv/timers "
                              "array)";
    expect_refusal("{}", needs);
    expect_refusal(R"({"operations":null})", needs);
    expect_refusal(R"({"operations":{}})", "operations is not an array");
    expect_refusal(R"({"operations":7})", "operations is not an array");
    expect_refusal("[]", "the body is not an object");
    expect_refusal("3", "the body is not an object");
    expect_refusal("{", "");
    expect_refusal(operations("7"), "operation 0: is not an object");
    expect_refusal(operations("[]"), "operation 0: is not an object");
    const std::string type = "every transaction operation needs a type of push or ack";
    expect_refusal(operations("{}"), type);
    expect_refusal(operations(R"({"type":1})"), type);
    expect_refusal(operations(R"({"type":null,"queue":"q"})"), type);
    expect_refusal(operations(R"({"type":"pop"})"),
                   "segments transaction supports only push and ack operations, got `pop`");
    expect_refusal(operations(R"({"type":"kv"})"), "their own top-level arrays");
    expect_refusal(operations(ack() + R"(,{"type":"push","items":[{"queue":"q"},{}]})"),
                   "operation 1, item 1: queue is missing");
    expect_refusal(operations(R"({"type":"push","payload":1})"), "operation 0: queue is missing");
    expect_refusal(operations(R"({"type":"push","items":7})"),
                   "operation 0: items is not an array");
    expect_refusal(operations(R"({"type":"push","items":{}})"),
                   "operation 0: items is not an array");
    expect_refusal(operations(R"({"type":"push","items":[[]]})"),
                   "operation 0, item 0: is not an object");
    expect_refusal(operations(R"({"type":"push","items":["q"]})"),
                   "operation 0, item 0: is not an object");
    expect_refusal(operations(R"({"type":"push","queue":["q"]})"),
                   "operation 0: queue is not a string");
    expect_refusal(operations(R"({"type":"push","queue":"a\u0001"})"), "control");
    expect_refusal(operations(R"({"type":"push","queue":""})"), "queue");
    expect_refusal(operations(R"({"type":"push","queue":"q","transactionId":""})"),
                   "transactionId");
    expect_refusal(operations(R"({"type":"ack","partitionId":"p"})"),
                   "operation 0: transactionId is missing");
    expect_refusal(operations(R"({"type":"ack","transactionId":"t"})"),
                   "operation 0: partitionId is missing");
    expect_refusal(operations(ack(R"(,"leaseId":7)")), "operation 0: leaseId is not a string");
    expect_refusal(operations(ack(R"(,"status":"")")), "operation 0: status must be one of");
    expect_refusal(operations(ack(R"(,"status":[])")), "operation 0: status must be one of");
    expect_refusal(operations(ack(R"(,"consumerGroup":"..")")), "consumerGroup");
    expect_refusal(operations(ack(), R"(,"requiredLeases":"x")"), "requiredLeases is not an array");
    expect_refusal(operations(ack(), R"(,"requiredLeases":[7])"), "requiredLeases must contain");
    expect_refusal(operations(ack(), R"(,"requiredLeases":[[]])"), "requiredLeases must contain");
}

TEST_F(TransactionRoute, RidersOfLaterVersionsAreRefusedNotDropped) {
    expect_refusal(operations(ack(), R"(,"kv":{})"), "kv is not an array");
    expect_refusal(operations(ack(), R"(,"timers":"x")"), "timers is not an array");
}

std::string timer(const std::string& more = R"("op":"schedule","delayMs":5,"payload":"MQ==")",
                  const std::string& key = "k") {
    return R"({"queue":"later","timerKey":")" + key + R"(","txn":"t",)" + more + "}";
}
std::string with_timers(const std::string& timers,
                        const std::string& operation = R"({"type":"push","queue":"q"})") {
    return operations(operation, R"(,"timers":[)" + timers + "]");
}

TEST_F(TransactionRoute, TimersRideAlongBehindTheItems) {
    ask(api, with_timers(timer(R"("op":"schedule","delayMs":5,"payload":"MQ==")", "l")));
    const auto reply =
        ask(api, with_timers(timer() + "," + timer(R"("op":"cancel","x":{"y":[1]})", "l"),
                             leased_ack(api)));
    EXPECT_EQ(reply.status, 200) << reply.body;
    EXPECT_EQ(at(reply.body, "results"), "[3]");
    EXPECT_EQ(at(reply.body, "results.0.type"), "ack");
    for (const auto& [path, value] : {std::pair{"results.1.index", "1"},
                                      {"results.1.opIndex", "0"},
                                      {"results.1.type", "timer"},
                                      {"results.1.ok", "true"},
                                      {"results.1.status", "scheduled"},
                                      {"results.1.queue", "later"},
                                      {"results.1.timerKey", "k"},
                                      {"results.1.txn", "t"},
                                      {"results.2.index", "2"},
                                      {"results.2.opIndex", "1"},
                                      {"results.2.status", "cancelled"},
                                      {"results.2.ok", "true"}}) {
        EXPECT_EQ(at(reply.body, path), value) << path;
    }
    EXPECT_EQ(at(reply.body, "results.1.messageId"),
              api.select("select message_id from queen.log_timers where tenant_id = $1"));
    const auto alone = ask(api, R"({"timers":[)" + timer() + "]}");
    EXPECT_EQ(at(alone.body, "results.0.index"), "0") << alone.body;
    EXPECT_EQ(at(ask(api, R"({"timers":[7],"timers":[]})").body, "success"), "false");
    EXPECT_EQ(at(ask(api, R"({"timers":[)" + timer() + R"(],"timers":[]})").body, "results"),
              "[0]");
}

TEST_F(TransactionRoute, TimersAreRefusedInTheWordsOfTransactions) {
    expect_refusal(with_timers("7"), "timers: operation 0: is not an object (timers_bad_op)");
    expect_refusal(with_timers("[]"), "timers_bad_op");
    expect_refusal(with_timers(R"({"op":"schedule"})"), "timers_queue_required");
    expect_refusal(with_timers(timer() + "," + timer()), "timers_duplicate_key");
    expect_refusal(with_timers(timer(R"("op":"cancel","_x":1)")), "timers_server_owned_field");
    expect_refusal(with_timers(timer(R"("op":"schedule","delayMs":1e12,"payload":"MQ==")")),
                   "timers_horizon", 403, "timer_horizon_exceeded");
    expect_refusal(with_timers(timer(R"("op":"cancel")", std::string(256, 'k'))),
                   "timers_name_too_long", 413, "name_too_long");
    const std::string large(((std::size_t{1} << 20) + 3) / 3 * 4, 'A');
    expect_refusal(with_timers(timer(R"("op":"schedule","delayMs":1,"payload":")" + large + "\"")),
                   "timers_payload_too_large", 413, "payload_too_large");
    std::string many;
    for (int i = 0; i < 257; ++i) {
        many += (i == 0 ? "" : ",") + timer(R"("op":"cancel")", std::to_string(i));
    }
    expect_refusal(with_timers(many), "timers_too_many_ops");
}

TEST_F(TransactionRoute, TimersThatAreSwitchedOffAre403AndCancelsAreNot) {
    api.ask("POST", "/api/v1/system/kv-timers", R"({"timersSchedule":false})");
    const auto reply = ask(api, with_timers(timer()));
    EXPECT_EQ(reply.status, 403);
    EXPECT_EQ(at(reply.body, "reason"), "timers_schedule_disabled");
    EXPECT_EQ(at(reply.body, "success"), "false");
    EXPECT_TRUE(api.stored_nothing());
    EXPECT_EQ(ask(api, with_timers(timer(R"("op":"cancel")"))).status, 200);
    EXPECT_EQ(ask(api, operations(ack())).status, 200);
}

TEST_F(TransactionRoute, TimersThatCannotBeMadeReadyRunNothing) {
    Api(with_key('7'))
        .ask("POST", "/api/v1/configure", R"({"queue":"later","encryptionEnabled":true})",
             {{"X-Queen-Tenant", api.tenant()}});
    auto reply = ask(api, with_timers(timer()));
    EXPECT_EQ(reply.status, 400);
    EXPECT_EQ(at(reply.body, "reason"), "bad_request");
    EXPECT_THAT(at(reply.body, "error"), HasSubstr("no encryption key"));
    const FailingFunctions failing(api, "^queues_encrypted", "53200");
    reply = ask(api, with_timers(timer()));
    EXPECT_EQ(reply.status, 503);
    EXPECT_EQ(api.select("select name from queen.queues where tenant_id = $1"), "later");
}

TEST_F(TransactionRoute, LongNamesAndManyItemsAre413) {
    expect_refusal(operations(R"({"type":"push","queue":")" + std::string(300, 'q') + "\"}"),
                   "queue", 413, "name_too_long");
    std::string items;
    for (std::size_t i = 0; i <= 10'000; ++i) {
        items += (i == 0 ? "" : ",") + std::string(R"({"queue":"q"})");
    }
    expect_refusal(operations(R"({"type":"push","items":[)" + items + "]}"),
                   "more than 10000 messages and acks", 413, "payload_too_large");
    std::string acks;
    for (std::size_t i = 0; i <= 10'000; ++i) {
        acks += (i == 0 ? "" : ",") + ack();
    }
    expect_refusal(operations(acks), "more than 10000 messages and acks", 413, "payload_too_large");
}

TEST_F(TransactionRoute, OfRepeatedKeysTheLastCounts) {
    const auto reply = ask(
        api, R"({"operations":[{"type":"push","queue":"a"}],"requiredLeases":["x"],)"
             R"("kv":[1],"kv":null,"requiredLeases":[],)"
             R"("operations":[{"type":"push","items":[{"queue":"b"}],"items":[{"queue":"c"}]}]})");
    EXPECT_EQ(at(reply.body, "results"), "[1]") << reply.body;
    EXPECT_EQ(at(reply.body, "results.0.queueName"), "c");
    EXPECT_EQ(at(reply.body, "success"), "true");
}

TEST_F(TransactionRoute, AnEncryptedQueueIs400WithoutAKey) {
    Api(with_key('7'))
        .ask("POST", "/api/v1/configure", R"({"queue":"vault","encryptionEnabled":true})",
             {{"X-Queen-Tenant", api.tenant()}});
    const auto reply = ask(api, operations(R"({"type":"push","queue":"vault","payload":1})"));
    EXPECT_EQ(reply.status, 400);
    EXPECT_EQ(at(reply.body, "success"), "false");
    EXPECT_EQ(at(reply.body, "reason"), "bad_request");
    EXPECT_EQ(at(reply.body, "error"),
              "queue 'vault': the queue is encrypted and this broker has no encryption key");
    EXPECT_EQ(at(reply.body, "results"), "[0]");
}

TEST_F(TransactionRoute, AStoreThatRefusesIsDbError) {
    const FailingFunctions failing(api, "^log_transaction", "XX000", "disk on fire");
    const auto reply = ask(api, operations(ack()));
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "reason"), "db_error");
    EXPECT_EQ(at(reply.body, "error"), "disk on fire");
}

TEST_F(TransactionRoute, AMalformedLeaseIdIsNotAnAbsentOne) {
    api.push("in", "p", "1", "in-1");
    const auto id = at(api.ask("GET", "/api/v1/pop/queue/in").body, "partitionId");
    for (const auto& body : {operations(ack(R"(,"leaseId":"mine")", id)),
                             operations(ack("", id), R"(,"requiredLeases":["x"])")}) {
        const auto reply = ask(api, body);
        EXPECT_EQ(reply.status, 200);
        EXPECT_EQ(at(reply.body, "reason"), "rejected_ack") << body;
        EXPECT_THAT(at(reply.body, "error"), StartsWith("QTXN"));
        EXPECT_EQ(at(reply.body, "results"), "[0]");
    }
}

} // namespace
} // namespace queen::test
