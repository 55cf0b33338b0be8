// The disk spool of a real broker, across kills of the broker and of PostgreSQL.
#include "harness/api.hpp"
#include "harness/broker_process.hpp"
#include "support/postgres.hpp"

#include <gmock/gmock.h>

#include <fstream>

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class SpoolCrashTest : public testing::Test {
protected:
    void start(const std::string& config = {}, std::vector<std::string> environment = {}) {
        if (broker_) {
            broker_->kill9();
        }
        broker_.emplace(BrokerOptions{.config = "database: {url: \"" +
                                                postgres_.conninfo(database_) +
                                                "\", sessions: 4}\n" + config,
                                      .data_directory = directory_.path(),
                                      .environment = std::move(environment)});
        api_.emplace(broker_->port());
    }
    void set_maintenance(const std::string& enabled) {
        EXPECT_THAT(
            api_->http.post("/api/v1/system/maintenance", "{\"enabled\":" + enabled + "}").body,
            HasSubstr("\"maintenanceMode\":" + enabled));
    }
    std::vector<std::string> push(const std::vector<std::string>& ids) {
        return column(api_->push_ids("q", "p", ids), "status");
    }
    /// Consumes up to and including `last`, or until a long poll times out.
    std::vector<std::string> consume_until(const std::string& last) {
        std::vector<std::string> ids;
        while (ids.empty() || ids.back() != last) {
            const auto more = api_->pop("q", kLongPoll).ids();
            if (more.empty()) {
                break;
            }
            ids.insert(ids.end(), more.begin(), more.end());
        }
        return ids;
    }

    static constexpr const char* kLongPoll = "wait=true&timeout=20000&autoAck=true&batch=100";
    TestPostgres& postgres_ = TestPostgres::shared();
    std::string database_ = postgres_.create_installed_database();
    TempDirectory directory_;
    std::optional<BrokerProcess> broker_;
    std::optional<Api> api_;
};

TEST_F(SpoolCrashTest, MaintenanceSurvivesAKillWithATornFileAndReplayWakesConsumers) {
    start();
    push({"old"});
    EXPECT_THAT(consume_until("old"), ElementsAre("old"));
    set_maintenance("true");
    const auto response = api_->push_ids("q", "p", {"a", "old", "b"});
    EXPECT_EQ(response.status, 201);
    EXPECT_THAT(column(response, "status"), ElementsAre("buffered", "buffered", "buffered"));
    std::ofstream(directory_.path() + "/spool/0000000000000000001.spool", std::ios::app)
        << "\xffQS";
    start();
    EXPECT_THAT(api_->http.get("/api/v1/status/buffers").body, HasSubstr("\"pending\":3"));
    const auto metrics = api_->http.get("/metrics/prometheus").body;
    EXPECT_THAT(metrics, HasSubstr("\nqueen_file_buffer_pending 3\n"));
    EXPECT_THAT(metrics, HasSubstr("\nqueen_maintenance_mode_enabled 1\n"));

    HttpClient consumer(broker_->port());
    consumer.start("GET", Api::pop_target("q", kLongPoll));
    EXPECT_EQ(api_->pop("q").status, 204);
    set_maintenance("false");
    const auto popped = Api::read_pop(consumer.read());
    ASSERT_THAT(popped.ids(), ElementsAre("a", "b"));
    EXPECT_EQ(popped.messages[0].id, column(response, "message_id")[0]);
}

TEST_F(SpoolCrashTest, ASpooledJobKeepsItsFieldsAndHeaders) {
    start();
    api_->http.post("/api/v1/configure", R"({"queue":"q","options":{"ordering":"none"}})");
    set_maintenance("true");
    api_->http.post(
        "/api/v1/push",
        R"({"items":[{"queue":"q","payload":1,"headers":{"queen.job":[5,"x"],"headers":{}}},)"
        R"({"queue":"q","payload":2,"jobId":"a","priority":3,"headers":{"k": 1}},)"
        R"({"queue":"q","payload":3,"jobId":"a"}]})");
    EXPECT_EQ(api_->http.get("/api/v1/jobs/q/a").status, 404);
    set_maintenance("false");
    const std::string body = api_->http.get(Api::pop_target("q", kLongPoll)).body;
    EXPECT_THAT(
        body,
        HasSubstr(R"("data":2,"headers":{"k": 1},"producerSub":null,"priority":3,"jobId":"a")"));
    EXPECT_THAT(
        body,
        HasSubstr(
            R"("data":1,"headers":{"queen.job":[5,"x"],"headers":{}},"producerSub":null,"createdAt")"));
    EXPECT_THAT(body, testing::Not(HasSubstr(R"("data":3)"))) << "the duplicate is dropped";
    EXPECT_THAT(api_->http.get("/api/v1/jobs/q/a").body, HasSubstr("completed"));
}

TEST_F(SpoolCrashTest, PushesDuringAnOutageArriveOnceAndInOrder) {
    const std::string variable = "FILE_BUFFER_DIR=" + directory_.path() + "/buffers/";
    start({}, {variable});
    EXPECT_THAT(push({"1"}), ElementsAre("queued"));
    postgres_.kill9();
    EXPECT_THAT(push({"1", "2"}), ElementsAre("buffered", "buffered"));
    EXPECT_THAT(push({"3"}), ElementsAre("buffered"));
    postgres_.restart();
    push({"4"});
    start({}, {variable});
    push({"5"});
    EXPECT_THAT(consume_until("5"), ElementsAre("1", "2", "3", "4", "5"));
}

TEST_F(SpoolCrashTest, AFullSpoolResponds429) {
    start("spool: {max_size: 1KiB}\n");
    set_maintenance("true");
    const auto payload = json::quoted(std::string(600, 'x'));
    EXPECT_EQ(api_->push("q", {{"p", "1", payload}}).status, 201);
    const auto full = api_->push("q", {{"p", "2", payload}});
    EXPECT_EQ(full.status, 429);
    EXPECT_EQ(full.header("Retry-After"), "1");
    EXPECT_THAT(column(full, "status"), ElementsAre("failed"));
    set_maintenance("false");
    push({"3"});
    EXPECT_THAT(consume_until("3"), ElementsAre("1", "3"));
}

TEST_F(SpoolCrashTest, AnEncryptedQueueIsSpooledOnlyWithTheKey) {
    const std::string key = "encryption: {key: " + std::string(64, 'a') + "}\n";
    start(key);
    ASSERT_EQ(api_->configure("q", R"({"encryptionEnabled":true})").status, 200);
    set_maintenance("true");
    start();
    EXPECT_THAT(column(api_->push_ids("q", "p", {"1"}), "error"),
                ElementsAre(HasSubstr("no encryption key")));
    start(key);
    EXPECT_THAT(push({"2"}), ElementsAre("buffered"));
    set_maintenance("false");
    const auto popped = api_->pop("q", kLongPoll);
    ASSERT_THAT(popped.ids(), ElementsAre("2"));
    EXPECT_EQ(popped.messages[0].data, "1");
}

TEST_F(SpoolCrashTest, AMessageSpooledForAnEncryptedQueueIsNeverStoredAsPlaintext) {
    const std::string key = "encryption: {key: " + std::string(64, 'a') + "}\n";
    start(key);
    set_maintenance("true");
    for (const char* queue : {"deleted", "turned-off"}) {
        ASSERT_EQ(api_->configure(queue, R"({"encryptionEnabled":true})").status, 200);
    }
    const std::array queues{"deleted", "turned-off", "plain"};
    for (const char* queue : queues) {
        EXPECT_THAT(column(api_->push_ids(queue, "p", {"m"}), "status"), ElementsAre("buffered"));
    }
    ASSERT_EQ(api_->remove("deleted").status, 200);
    ASSERT_EQ(api_->configure("turned-off", "{}").status, 200);
    start(key);
    set_maintenance("false");
    for (const char* queue : queues) {
        EXPECT_THAT(api_->pop(queue, kLongPoll).body, HasSubstr(R"("data":1,)")) << queue;
    }
    start(); // without the key, only plaintext is delivered
    for (const std::string queue : queues) {
        EXPECT_THAT(api_->pop(queue, "consumerGroup=g").body,
                    HasSubstr(queue == "plain" ? R"("data":1,)" : "undecryptable"))
            << queue;
    }
}

} // namespace
} // namespace queen::test
