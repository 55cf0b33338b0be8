#include "http/routes/api.hpp"

namespace queen::test {
namespace {

constexpr const char* kMaintenance = "/api/v1/system/maintenance";
constexpr const char* kPop = "/api/v1/system/maintenance/pop";

class SystemRoutes : public ApiTest {
protected:
    void pause(bool paused) {
        EXPECT_EQ(
            api.ask("POST", kPop, paused ? R"({"enabled":true})" : R"({"enabled":false})").status,
            200);
    }
    /// The switches in the database that differ from their default.
    std::string stored() const {
        return api.sql()
            .query("select key from queen.system_state where (value ->> 'enabled')::bool = (key "
                   "like '%maintenance%') order by key")
            .column(0);
    }
};

TEST_F(SystemRoutes, MaintenanceIsOffAndItsBufferEmpty) {
    const auto reply = api.ask("GET", kMaintenance);
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body,
              R"({"maintenanceMode":false,"popMaintenanceMode":false,"bufferedMessages":0,)"
              R"("bufferHealthy":true,"bufferStats":{"pendingCount":0,"failedCount":0,)"
              R"("dbHealthy":true}})");
    pause(true);
    EXPECT_EQ(at(api.ask("GET", kMaintenance).body, "popMaintenanceMode"), "true");
}

TEST_F(SystemRoutes, PushMaintenanceIsStoredAndReported) {
    auto reply = api.ask("POST", kMaintenance, R"({"enabled":true})");
    EXPECT_EQ(at(reply.body, "maintenanceMode"), "true");
    EXPECT_EQ(at(api.ask("GET", kMaintenance).body, "maintenanceMode"), "true");
    EXPECT_EQ(at(api.ask("GET", "/api/v1/system/shared-state").body, "maintenance_mode"), "true");
    EXPECT_EQ(stored(), "maintenance_mode");
    reply = api.ask("POST", kMaintenance, R"({"enabled":false})");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body,
              R"({"maintenanceMode":false,"bufferedMessages":0,"bufferHealthy":true,"message":)"
              R"("Maintenance mode DISABLED. Background processor will drain buffer to DB."})");
    EXPECT_EQ(stored(), "");
}

TEST_F(SystemRoutes, ABodyWithoutABooleanIsRefused) {
    for (const char* route : {kMaintenance, kPop}) {
        for (const char* body : {"", "{}", "[]", "{", R"({"enabled":"true"})", R"({"enabled":1})",
                                 R"({"enabled":null})"}) {
            const auto reply = api.ask("POST", route, body);
            EXPECT_EQ(reply.status, 400) << body;
            EXPECT_EQ(at(reply.body, "error"), "enabled (boolean) is required") << body;
            EXPECT_EQ(at(reply.body, "code"), "bad_request");
        }
    }
    EXPECT_EQ(stored(), "");
}

TEST_F(SystemRoutes, PopMaintenanceIsStoredAndTold) {
    EXPECT_EQ(at(api.ask("GET", kPop).body, "popMaintenanceMode"), "false");
    auto reply = api.ask("POST", kPop, R"({"enabled":true})");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "popMaintenanceMode"), "true");
    EXPECT_THAT(at(reply.body, "message"), testing::HasSubstr("ENABLED"));
    EXPECT_EQ(at(api.ask("GET", kPop).body, "popMaintenanceMode"), "true");
    EXPECT_EQ(stored(), "pop_maintenance_mode");
    reply = api.ask("POST", kPop, R"({"enabled":false})");
    EXPECT_EQ(at(reply.body, "popMaintenanceMode"), "false");
    EXPECT_EQ(at(api.ask("GET", kPop).body, "popMaintenanceMode"), "false");
    EXPECT_EQ(stored(), "");
}

TEST_F(SystemRoutes, ASwitchThatWasNotStoredDoesNotHold) {
    const FailingFunctions failing(api, "^set_switch", "53200");
    const auto reply = api.ask("POST", kPop, R"({"enabled":true})");
    EXPECT_EQ(reply.status, 503);
    EXPECT_EQ(at(api.ask("GET", kPop).body, "popMaintenanceMode"), "false");
}

constexpr const char* kTimers = "/api/v1/system/kv-timers";

TEST_F(SystemRoutes, TimersAreOnUntilTheyAreSwitchedOff) {
    auto reply = api.ask("GET", kTimers);
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body,
              R"({"kvEnabled":true,"timersScheduleEnabled":true,"timersFireEnabled":true,)"
              R"("quotaTenants":0,"quotaAgeMs":null,"quotaHot":false})");
    reply = api.ask("POST", kTimers, R"({"timersFire":false})");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "timersFireEnabled"), "false");
    EXPECT_EQ(at(reply.body, "timersScheduleEnabled"), "true");
    reply = api.ask("POST", kTimers, R"({"timersFire":true,"kv":false,"timersSchedule":false})");
    EXPECT_EQ(at(reply.body, "timersFireEnabled"), "true");
    EXPECT_EQ(at(reply.body, "timersScheduleEnabled"), "false");
    EXPECT_EQ(reply.body, api.ask("GET", kTimers).body);
    EXPECT_EQ(stored(), "kv_enabled timers_schedule_enabled");
}

TEST_F(SystemRoutes, ABodyWithoutASwitchOfTimersIsRefused) {
    for (const char* body : {"", "{}", "[]", "{"}) {
        const auto reply = api.ask("POST", kTimers, body);
        EXPECT_EQ(reply.status, 400) << body;
        EXPECT_EQ(at(reply.body, "error"),
                  "at least one of kv, timersSchedule, timersFire (boolean) is required");
    }
    for (const std::string field : {"kv", "timersSchedule", "timersFire"}) {
        for (const std::string value : {"1", "null", "\"true\"", "{}"}) {
            const auto reply = api.ask(
                "POST", kTimers, R"({"timersSchedule":false,")" + field + "\":" + value + "}");
            EXPECT_EQ(reply.status, 400) << field << value;
            EXPECT_EQ(at(reply.body, "error"), field + " must be a boolean");
        }
    }
    EXPECT_EQ(stored(), "");
}

TEST_F(SystemRoutes, OfTwoSwitchesTheFirstHoldsWhenTheSecondFails) {
    api.sql().script("alter table queen.system_state add constraint no_fire check (key not like "
                     "'%fire%') not valid");
    const auto reply = api.ask("POST", kTimers, R"({"timersFire":false,"timersSchedule":false})");
    EXPECT_EQ(reply.status, 500);
    api.sql().script("alter table queen.system_state drop constraint no_fire");
    EXPECT_THAT(at(reply.body, "error"), testing::StartsWith("kv-timers failed: "));
    EXPECT_EQ(at(api.ask("GET", kTimers).body, "timersScheduleEnabled"), "false");
    EXPECT_EQ(at(api.ask("GET", kTimers).body, "timersFireEnabled"), "true");
}

TEST_F(SystemRoutes, SharedStateSaysWhatHolds) {
    pause(true);
    const auto reply = api.ask("GET", "/api/v1/system/shared-state");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "enabled"), "false");
    EXPECT_EQ(at(reply.body, "maintenance_mode"), "false");
    EXPECT_EQ(at(reply.body, "pop_maintenance_mode"), "true");
    EXPECT_NE(at(reply.body, "reason"), "");
}

TEST_F(SystemRoutes, PopsAreAnsweredWithNothingAndLeaveMessagesAlone) {
    api.ask("POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":1}]})");
    pause(true);
    for (const char* target : {"/api/v1/pop/queue/q", "/api/v1/pop/queue/q?wait=true&timeout=30000",
                               "/api/v1/pop/queue/q/partition/Default?autoAck=true",
                               "/api/v1/pop?namespace=n", "/api/v1/pop/queue/q?conflation=false"}) {
        EXPECT_EQ(api.ask("GET", target).status, 204) << target;
    }
    EXPECT_EQ(api.ask("POST", "/api/v1/push", R"({"items":[{"queue":"q","payload":2}]})").status,
              201);
    pause(false);
    EXPECT_EQ(at(api.ask("GET", "/api/v1/pop/queue/q").body, "messages"), "[2]");
}

TEST_F(SystemRoutes, APausedPopOfTheNewestIsToldThatItIsPaused) {
    pause(true);
    const auto reply = api.ask("GET", "/api/v1/pop/queue/q?conflation=true&consumerGroup=g");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(reply.body, R"({"messages":[],"paused":true,"conflation":true})");
}

TEST_F(SystemRoutes, ParkedPopsAreAnsweredWhenPopsArePaused) {
    auto plain = api.send("GET", "/api/v1/pop/queue/q?wait=true&timeout=60000");
    auto newest = api.send(
        "GET", "/api/v1/pop/queue/q?wait=true&timeout=60000&conflation=true&consumerGroup=g");
    api.await_parked(2);
    pause(true);
    EXPECT_EQ(plain.read().status, 204);
    EXPECT_EQ(at(newest.read().body, "paused"), "true");
}

TEST_F(SystemRoutes, ARefreshGoesOverAllQueuesAndSaysWhatItDid) {
    api.select("insert into queen.queues (tenant_id, name) select $1, 'q' || i from "
               "generate_series(1, 600) i");
    auto reply = api.ask("POST", "/api/v1/stats/refresh");
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(at(reply.body, "success"), "true");
    EXPECT_EQ(at(reply.body, "refreshed"), "true");
    EXPECT_EQ(at(reply.body, "queues"), api.sql().one("select count(*) from queen.queues"));
    EXPECT_EQ(at(reply.body, "partitions"),
              api.sql().one("select count(*) from queen.log_partitions"));
    const FailingFunctions failing(api, "^refresh_stats");
    reply = api.ask("POST", "/api/v1/stats/refresh");
    EXPECT_EQ(reply.status, 500);
    EXPECT_EQ(at(reply.body, "error"), "stats refresh failed: boom");
}

TEST_F(SystemRoutes, CachedFiguresComeFromTheStatistics) {
    const FailingFunctions failing(api, "_cached_");
    for (const auto& [target, status] : {std::pair{"queues?stats=cached", 500},
                                         {"overview?stats=cached", 500},
                                         {"overview?stats=live", 200},
                                         {"overview", 200},
                                         {"overview?stats=now", 400}}) {
        EXPECT_EQ(api.ask("GET", std::string("/api/v1/resources/") + target).status, status)
            << target;
    }
}

} // namespace
} // namespace queen::test
