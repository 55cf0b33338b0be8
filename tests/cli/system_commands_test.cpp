#include "at_server.hpp"

#include <gmock/gmock.h>

namespace queen::ctl::testing {
namespace {

TEST(SystemCommands, MaintenanceShowsBothSwitches) {
    ScriptedServer server(
        in_order({{200,
                   R"({"maintenanceMode":false,"popMaintenanceMode":true,"bufferedMessages":0})",
                   {},
                   false}}));
    const Outcome outcome = at(server, {"maintenance"});
    EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    EXPECT_EQ(outcome.out, "MAINTENANCE\n"
                           "push         off\n"
                           "pop          on\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/system/maintenance");
}

TEST(SystemCommands, MaintenanceSwitches) {
    ScriptedServer server(
        in_order({{200, R"({"popMaintenanceMode":true,"message":"on\n"})", {}, false},
                  {200, R"({"popMaintenanceMode":false,"message":"off"})", {}, false},
                  {501, R"({"error":"needs a disk spool","code":"not_implemented"})", {}, false}}));
    EXPECT_EQ(at(server, {"maintenance", "pop", "on"}).out, "on\\x0a\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/system/maintenance/pop");
    EXPECT_EQ(server.seen().at(0).body, R"({"enabled":true})");
    EXPECT_EQ(at(server, {"maintenance", "pop", "off", "--json"}).out,
              "{\"popMaintenanceMode\":false,\"message\":\"off\"}\n");
    EXPECT_EQ(server.seen().at(1).body, R"({"enabled":false})");
    const Outcome refused = at(server, {"maintenance", "push", "on"});
    EXPECT_EQ(refused.exit, Exit::failed);
    EXPECT_EQ(refused.err, "queenctl maintenance: the broker returned 501: needs a disk spool\n");
    EXPECT_EQ(server.seen().at(2).target, "/api/v1/system/maintenance");
}

TEST(SystemCommands, WhatIsNoSwitchIsNotSent) {
    ScriptedServer server(in_order({}));
    for (const std::vector<std::string>& words :
         std::vector<std::vector<std::string>>{{"maintenance", "pop"},
                                               {"maintenance", "pop", "yes"},
                                               {"maintenance", "ack", "on"},
                                               {"maintenance", "pop", "on", "now"},
                                               {"stats", "refresh", "q"}}) {
        EXPECT_EQ(at(server, words).exit, Exit::usage) << words.back();
    }
    EXPECT_TRUE(server.seen().empty());
}

TEST(SystemCommands, ARefreshSaysWhatItDid) {
    ScriptedServer server(in_order({{200,
                                     R"({"success":true,"refreshed":true,"queues":3,)"
                                     R"("partitions":12,"written":2,"tookMs":41})",
                                     {},
                                     false}}));
    const Outcome outcome = at(server, {"stats", "refresh"});
    EXPECT_EQ(outcome.exit, Exit::ok) << outcome.err;
    EXPECT_EQ(outcome.out, "queues: 3, partitions: 12, rows changed: 2, milliseconds: 41\n");
    EXPECT_EQ(server.seen().at(0).method, "POST");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/stats/refresh");
}

TEST(SystemCommands, SpoolStatus) {
    ScriptedServer server(in_order(
        {{200, R"({"pending":1,"failed":2,"damagedFiles":3,"bytes":4,"maxBytes":5,"onOutage":true,)"
               R"("maintenanceMode":false,"bufferHealthy":true,"dbHealthy":false})"}}));
    EXPECT_EQ(at(server, {"spool", "status"}).out,
              "SPOOL\n"
              "push maintenance   off\n"
              "outage spooling    on\n"
              "pending messages   1\n"
              "bytes              4 of 5\n"
              "rejected messages  2\n"
              "damaged files      3\n"
              "writes             ok\n"
              "replay             failing; see the broker's log\n");
    EXPECT_EQ(server.seen().at(0).target, "/api/v1/status/buffers");
}

} // namespace
} // namespace queen::ctl::testing
