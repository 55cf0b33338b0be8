// Setting and cancelling at /api/v1/timers.
#include "base/text/base64.hpp"
#include "http/routes/timer_routes.hpp"
#include "model/encryption.hpp"
#include "model/segment.hpp"

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr const char* kDelay = "(extract(epoch from deliver_at - updated_at) * 1e6)::bigint";

TEST_F(TimerRoutes, ResultsStandWhereTheirOpsDo) {
    post(array({OpText{.key = R"("gone")", .txn = R"("its")"}}));
    const auto reply = post(array(
        {OpText{.delay = "1500"}, OpText{.op = R"("cancel")", .key = R"("gone")"},
         OpText{.op = R"("reschedule")",
                .queue = R"("r")",
                .delay = "-3",
                .more = R"("partition":"p","payloadZstd":false,"encrypted":false,"x":[1])"}}));
    EXPECT_EQ(reply.status, 200);
    EXPECT_EQ(stored("queue || '/' || partition"), "q/Default r/p");
    EXPECT_EQ(stored(kDelay), "1500000 -3000");
    EXPECT_EQ(stored("encode(payload, 'escape')"), "1 1");
    const auto scheduled = [&](const std::string& queue, const std::string& result) {
        const std::string id = at(reply.body, result + ".messageId");
        EXPECT_THAT(stored("message_id"), HasSubstr(id));
        return R"({"ok":true,"status":"scheduled","queue":")" + queue +
               R"(","timerKey":"k","txn":"t","messageId":")" + id + R"(","deliverAt":")" +
               at(reply.body, result + ".deliverAt") + "\"}";
    };
    EXPECT_EQ(
        reply.body,
        R"({"results":[)" + scheduled("q", "results.0") +
            R"(,{"ok":true,"status":"cancelled","queue":"q","timerKey":"gone","txn":"its"},)" +
            scheduled("r", "results.2") + "]}");
}

TEST_F(TimerRoutes, AClaimedTimerCannotBeReplaced) {
    post(array({OpText{}}));
    api.select("update queen.log_timers set claimed_until = now() + '1 h', claim_token = "
               "gen_random_uuid() where tenant_id = $1");
    const auto reply = post(array({OpText{}}));
    EXPECT_EQ(at(reply.body, "results.0.ok"), "false");
    EXPECT_EQ(at(reply.body, "results.0.status"), "too_late");
}

TEST_F(TimerRoutes, ATimerMayBeDueAtAGivenTime) {
    const auto reply =
        post(array({OpText{.delay = "", .more = R"("at":"2020-01-01T02:00:00.5+02:00")"}}));
    EXPECT_EQ(at(reply.body, "results.0.deliverAt"), "2020-01-01T00:00:00.500000Z");
    expect_refusal(array({OpText{.delay = "", .more = R"("at":"9999-01-01T00:00:00Z")"}}), 403,
                   "timer_horizon_exceeded", "timers_horizon");
}

TEST_F(TimerRoutes, RecurrencesAreSetAloneOrInATransactionAndShown) {
    post(array({OpText{.key = R"("every")", .delay = "", .more = R"("everyMs":60000)"}}));
    const auto reply =
        api.ask("POST", "/api/v1/transaction",
                R"({"timers":)" +
                    array({OpText{.key = R"("once")"},
                           OpText{.key = R"("cron")",
                                  .delay = "",
                                  .more = R"("cron":"@yearly","timezone":"Asia/Tokyo")"}}) +
                    "}");
    EXPECT_THAT(at(reply.body, "results.1.txn"), testing::MatchesRegex("t@.*-12-31T15:00:00.000Z"))
        << reply.body;
    const auto rows = api.ask("GET", "/api/v1/timers/q").body;
    EXPECT_EQ(at(rows, "rows.0.cron"), "@yearly");
    EXPECT_EQ(at(rows, "rows.0.timezone"), "Asia/Tokyo");
    EXPECT_EQ(at(rows, "rows.1.everyMs"), "60000");
    EXPECT_EQ(at(rows, "rows.2.everyMs"), "<missing>");
}

TEST_F(TimerRoutes, InvalidSchedulesAreRejected) {
    for (const auto& [members, reason] : std::vector<std::pair<std::string, std::string>>{
             {R"("at":"2020-01-01T00:00:00Z","delayMs":1)", "timers_bad_schedule"},
             {R"("at":"2020-01-01T00:00:00")", "timers_bad_schedule"},
             {R"("at":"1969-01-01T00:00:00Z")", "timers_bad_schedule"},
             {R"("at":7)", "timers_bad_schedule"},
             {R"("everyMs":999)", "timers_bad_schedule"},
             {R"("everyMs":"1000")", "timers_bad_schedule"},
             {R"("everyMs":1000,"cron":"@daily")", "timers_bad_schedule"},
             {R"("everyMs":1000,"timezone":"UTC")", "timers_bad_schedule"},
             {R"("cron":7)", "timers_bad_cron"},
             {R"("cron":"* * * * *\u0000")", "timers_bad_cron"},
             {R"("cron":"@daily","timezone":"CET")", "timers_bad_timezone"},
             {R"("cron":"@daily","timezone":"Europe/Rome+3")", "timers_bad_timezone"},
             {R"("cron":"@daily","timezone":"UTC\u0000")", "timers_bad_timezone"},
             {R"("cron":"@daily","timezone":"Europe/Atlantis")", "timers_bad_timezone"}}) {
        const OpText op{.delay = "", .more = members};
        expect_bad(array({op}), reason);
        EXPECT_EQ(
            api.ask("POST", "/api/v1/transaction", R"({"timers":)" + array({op}) + "}").status, 400)
            << members;
    }
}

TEST_F(TimerRoutes, BodiesAreAnArrayOrAnObjectWithOne) {
    for (const auto& body :
         {std::string("[]"), std::string(R"({"operations":[]})"),
          R"({"operations":)" + array({OpText{}}) + R"(,"operations":[],"x":{"a":[]}})"}) {
        const auto reply = post(body);
        EXPECT_EQ(reply.status, 200) << body;
        EXPECT_EQ(reply.body, R"({"results":[]})");
    }
    EXPECT_THAT(stored("timer_key"), IsEmpty());
    EXPECT_EQ(at(post(R"({"x":1,"operations":)" + array({OpText{}}) + "}").body, "results"), "[1]");
    for (const std::string body :
         {"", "{", "{}", "7", "null", R"("x")", R"({"operations":null})", R"({"operations":{}})",
          R"({"operations":7})", R"({"ops":[]})", "[] []"}) {
        expect_bad(body, "timers_bad_body");
    }
    for (const std::string body : {"[7]", "[null]", "[[]]", R"({"operations":["x"]})"}) {
        expect_bad(body, "timers_bad_op");
    }
}

TEST_F(TimerRoutes, EachFaultOfAnOpHasItsReason) {
    const double before = refused("shape");
    struct Case {
        OpText op;
        const char* reason;
    };
    const std::string control = R"("a\u0000b")";
    for (const auto& [op, reason] : std::vector<Case>{
             {{.op = ""}, "timers_bad_op"},
             {{.op = R"("fire")"}, "timers_bad_op"},
             {{.op = "null"}, "timers_bad_op"},
             {{.queue = ""}, "timers_queue_required"},
             {{.queue = R"("")"}, "timers_queue_required"},
             {{.queue = "7"}, "timers_queue_required"},
             {{.queue = "null"}, "timers_queue_required"},
             {{.queue = control}, "timers_bad_name"},
             {{.queue = R"("..")"}, "timers_bad_name"},
             {{.key = ""}, "timers_key_required"},
             {{.key = R"("")"}, "timers_key_required"},
             {{.key = "[]"}, "timers_key_required"},
             {{.key = control}, "timers_bad_name"},
             {{.txn = ""}, "timers_txn_required"},
             {{.txn = R"("")"}, "timers_txn_required"},
             {{.txn = "7"}, "timers_txn_required"},
             {{.txn = control}, "timers_bad_txn"},
             {{.delay = ""}, "timers_delay_required"},
             {{.delay = "null"}, "timers_delay_required"},
             {{.delay = R"("5")"}, "timers_delay_required"},
             {{.delay = "true"}, "timers_delay_required"},
             {{.delay = "[5]"}, "timers_delay_required"},
             {{.payload = ""}, "timers_payload_required"},
             {{.payload = "null"}, "timers_payload_required"},
             {{.payload = R"("")"}, "timers_payload_required"},
             {{.payload = "7"}, "timers_payload_not_base64"},
             {{.payload = R"({"a":1})"}, "timers_payload_not_base64"},
             {{.payload = R"("MQ")"}, "timers_payload_not_base64"},
             {{.payload = R"("M Q=")"}, "timers_payload_not_base64"},
             {{.payload = R"("e30x")"}, "timers_payload_not_json"},
             {{.payload = R"("/w==")"}, "timers_payload_not_json"},
             {{.more = R"("payloadZstd":true)"}, "timers_payload_not_zstd"},
             {{.more = R"("payloadZstd":1)"}, "timers_bad_op"},
             {{.more = R"("encrypted":"yes")"}, "timers_bad_op"},
             {{.more = R"("partition":7)"}, "timers_bad_op"},
             {{.more = R"("partition":".")"}, "timers_bad_name"},
         }) {
        expect_bad(array({op}), reason);
    }
    EXPECT_EQ(refused("shape") - before, 36);
    EXPECT_THAT(at(post(array({OpText{}, OpText{.queue = ""}})).body, "detail"),
                HasSubstr("operation 1: queue"));
    const auto reply = post(array({OpText{.more = R"("partition":"","payloadZstd":null)"}}));
    EXPECT_EQ(reply.status, 200) << reply.body;
    EXPECT_EQ(stored("partition"), "Default");
}

TEST_F(TimerRoutes, WhatTheServerOwnsIsRefusedInEveryOp) {
    for (const std::string name :
         {"_messageId", "_", "producerSub", "producer_sub", "messageId", "message_id", "tenant",
          "tenantId", "tenant_id", "deliverAt", "deliver_at", "delaySeconds", "delay_seconds",
          "attempts", "claimToken", "claim_token", "claimedUntil", "claimed_until"}) {
        for (const char* op : {R"("schedule")", R"("cancel")"}) {
            for (const char* value : {"null", "7", "{}"}) {
                expect_bad(array({OpText{.op = op, .more = "\"" + name + "\":" + value}}),
                           "timers_server_owned_field");
            }
        }
    }
}

TEST_F(TimerRoutes, DelaysAreNumbersThatNeverWrap) {
    const double before = refused("horizon");
    struct Case {
        const char* delay;
        std::chrono::microseconds length;
    };
    const auto horizon = std::chrono::microseconds(90 * 24h);
    for (const auto& [delay, length] : std::vector<Case>{{"-1", -1ms},
                                                         {"0", 0us},
                                                         {"-0", 0us},
                                                         {"1", 1ms},
                                                         {"1.5", 1500us},
                                                         {"0.0001", 1us},
                                                         {"1e3", 1s},
                                                         {"1e-400", 0us},
                                                         {"2147483647", 2'147'483'647ms},
                                                         {"2147483648", 2'147'483'648ms},
                                                         {"4294967296", 4'294'967'296ms},
                                                         {"7776000000", horizon},
                                                         {"-9007199254740992", -horizon},
                                                         {"-1e30", -horizon},
                                                         {"-1e400", -horizon}}) {
        EXPECT_EQ(post(array({OpText{.delay = delay}})).status, 200) << delay;
        EXPECT_EQ(stored(kDelay), std::to_string(length.count())) << delay;
    }
    for (const char* delay :
         {"7776000001", "7776000000.1", "9007199254740992", "1e30", "1e308", "1e400"}) {
        expect_refusal(array({OpText{.delay = delay}}), 403, "timer_horizon_exceeded",
                       "timers_horizon");
    }
    EXPECT_EQ(refused("horizon") - before, 6);
}

class TimerRoutesWithLimits : public TimerRoutes {
protected:
    TimerRoutesWithLimits()
        : TimerRoutes({.config = "timers: {max_payload: 1KiB, max_horizon: 1s, max_ops: 2}"}) {}
};

TEST_F(TimerRoutesWithLimits, LimitsAreThoseOfTheSettings) {
    const double before = refused("payload_too_large");
    const std::string largest = json::quoted(std::string(1022, 'x'));
    const auto payload = [](const std::string& bytes) { return "\"" + to_base64(bytes) + "\""; };
    EXPECT_EQ(post(array({OpText{.delay = "1000", .payload = payload(largest)}})).status, 200);
    expect_refusal(array({OpText{.payload = payload(largest + " ")}}), 413, "payload_too_large",
                   "timers_payload_too_large");
    expect_refusal(array({OpText{.delay = "1001"}}), 403, "timer_horizon_exceeded",
                   "timers_horizon");
    std::vector<std::string> ops{OpText{.key = R"("a")"}, OpText{.key = R"("b")"}};
    EXPECT_EQ(post(array(ops)).status, 200);
    ops.push_back(OpText{.key = R"("c")"});
    expect_bad(array(ops), "timers_too_many_ops");
    expect_refusal(array({OpText{.queue = "\"" + std::string(256, 'q') + "\""}}), 413,
                   "name_too_long", "timers_name_too_long");
    expect_refusal(array({OpText{.key = "\"" + std::string(256, 'q') + "\""}}), 413,
                   "name_too_long", "timers_name_too_long");
    EXPECT_EQ(refused("payload_too_large") - before, 1);
}

TEST_F(TimerRoutes, OneKeyStandsOnceInARequest) {
    expect_bad(array({OpText{}, OpText{.op = R"("cancel")"}}), "timers_duplicate_key");
    EXPECT_EQ(post(array({OpText{}, OpText{.queue = R"("r")"}})).status, 200);
}

TEST_F(TimerRoutesWithLimits, APackedPayloadIsStoredAsItCame) {
    const std::string packed = compress_segment(R"({"a":1})");
    const auto op = [](const std::string& bytes) {
        return array(
            {OpText{.payload = "\"" + to_base64(bytes) + "\"", .more = R"("payloadZstd":true)"}});
    };
    EXPECT_EQ(post(op(packed)).status, 200);
    EXPECT_EQ(stored("encode(payload, 'base64')"), to_base64(packed));
    EXPECT_EQ(stored("payload_zstd"), "t");
    expect_bad(op(compress_segment("no JSON")), "timers_payload_not_json");
    expect_bad(op(compress_segment("\"" + std::string(2000, 'x') + "\"")),
               "timers_payload_not_zstd");
}

TEST_F(TimerRoutes, TheSwitchHoldsNewTimersBackAndNoCancel) {
    const double before = refused("disabled");
    const std::string off = R"({"timersSchedule":false})";
    EXPECT_EQ(api.ask("POST", "/api/v1/system/kv-timers", off).status, 200);
    auto reply = post(array({OpText{}}));
    EXPECT_EQ(reply.status, 503);
    EXPECT_EQ(header(reply, "Retry-After"), "1");
    EXPECT_EQ(at(reply.body, "error"), "timers_unavailable");
    EXPECT_EQ(at(reply.body, "reason"), "timers_schedule_disabled");
    EXPECT_EQ(header(reply, "x-queen-timers-hint"), "");
    reply = post(array({OpText{}, OpText{.op = R"("cancel")", .key = R"("c")"}}));
    EXPECT_EQ(reply.status, 503) << "refused whole";
    EXPECT_THAT(header(reply, "x-queen-timers-hint"), HasSubstr("cancellations"));
    EXPECT_THAT(stored("timer_key"), IsEmpty());
    EXPECT_EQ(refused("disabled") - before, 2);
    EXPECT_EQ(post(array({OpText{.op = R"("cancel")"}})).status, 200);
    EXPECT_EQ(api.ask("DELETE", "/api/v1/timers/q/k").status, 200);
    EXPECT_EQ(post("[]").status, 200);
}

TEST_F(TimerRoutes, ErrorsOfTheStoreAreNamedByTheirClass) {
    struct Case {
        const char* state;
        int status;
        const char* word;
        const char* reason;
    };
    for (const auto& [state, status, word, reason] :
         {Case{"57014", 503, "timers_unavailable", "timers_timeout"},
          Case{"53200", 503, "timers_unavailable", "boom"},
          Case{"22023", 400, "timers_bad_request", "boom"},
          Case{"42883", 500, "timers_misconfigured", "boom"},
          Case{"XX000", 500, "timers_error", "boom"}}) {
        const FailingFunctions failing(api, "^log_timers_(apply|peek|list|count)", state);
        for (const auto& [method, target, body] :
             {std::tuple{"POST", kTimerRoute, array({OpText{}})},
              {"DELETE", "/api/v1/timers/q/k", ""},
              {"GET", "/api/v1/timers/q/k", ""},
              {"GET", "/api/v1/timers/q", ""},
              {"GET", "/api/v1/timers/q?mode=count&prefix=a", ""}}) {
            const auto reply = api.ask(method, target, body);
            EXPECT_EQ(reply.status, status) << method << target << state;
            EXPECT_EQ(at(reply.body, "error"), word) << reply.body;
            EXPECT_EQ(at(reply.body, "reason"), reason) << reply.body;
            EXPECT_EQ(header(reply, "Retry-After"), status == 503 ? "1" : "");
        }
    }
}

TEST_F(TimerRoutes, ALostRaceIsRunAgain) {
    api.sql().script(R"(
        create sequence tries;
        create function lose_twice() returns trigger language plpgsql as $$ begin
            if nextval('tries') < 3 then raise deadlock_detected; end if;
            return new;
        end $$;
        create trigger lose_twice before insert on queen.log_timers
            for each row execute function lose_twice())");
    EXPECT_EQ(post(array({OpText{}})).status, 200);
    EXPECT_EQ(api.sql().integer("select last_value from tries"), 3);
    api.sql().script("drop function lose_twice cascade; drop sequence tries");
}

TEST_F(TimerRoutes, AnEncryptedQueueTakesNoTimerWithoutAKey) {
    Api(with_key('7'))
        .ask("POST", "/api/v1/configure", R"({"queue":"vault","encryptionEnabled":true})",
             {{"X-Queen-Tenant", api.tenant()}});
    expect_bad(array({OpText{}, OpText{.queue = R"("vault")"}}), "timers_encrypted_conflict");
    EXPECT_EQ(post(array({OpText{.op = R"("cancel")", .queue = R"("vault")"}})).status, 200);
    expect_bad(array({OpText{.more = R"("encrypted":true)"}}), "timers_encrypted_conflict");
}

class TimerRoutesWithKey : public TimerRoutes {
protected:
    TimerRoutesWithKey() : TimerRoutes(with_key('7')) {}
};

TEST_F(TimerRoutesWithKey, PayloadsAreSealedAsTheirQueueWantsItNow) {
    api.ask("POST", "/api/v1/configure", R"({"queue":"v","encryptionEnabled":true})");
    const std::string packed = "\"" + to_base64(compress_segment("22")) + "\"";
    EXPECT_EQ(post(array({OpText{.queue = R"("v")"},
                          OpText{.queue = R"("v")",
                                 .key = R"("z")",
                                 .payload = packed,
                                 .more = R"("payloadZstd":true,"encrypted":true)"},
                          OpText{}}))
                  .status,
              200);
    EXPECT_EQ(stored("encrypted"), "f t t");
    EXPECT_EQ(stored("payload_zstd"), "f f f");
    const auto cipher = Cipher::from_hex(std::string(64, '7'));
    for (const auto& [key, clear] : {std::pair{"k", "1"}, {"z", "22"}}) {
        const auto sealed =
            api.select(std::string("select encode(payload, 'escape') from queen.log_timers where "
                                   "tenant_id = $1 and queue = 'v' and timer_key = '") +
                       key + "'");
        EXPECT_EQ(cipher.value().open(sealed).value_or("sealed"), clear);
    }
    api.select("update queen.queues set encryption_enabled = false where tenant_id = $1");
    EXPECT_EQ(post(array({OpText{.queue = R"("v")"}})).status, 200);
    EXPECT_EQ(stored("encrypted"), "f f t") << "the broker does not cache the option";
}

TEST_F(TimerRoutes, AQueueWhoseFormIsUnknownTakesNoTimer) {
    const FailingFunctions failing(api, "^queues_encrypted", "57014");
    const auto reply = post(array({OpText{}}));
    EXPECT_EQ(reply.status, 503);
    EXPECT_EQ(at(reply.body, "reason"), "timers_timeout");
    EXPECT_THAT(stored("timer_key"), IsEmpty());
}

} // namespace
} // namespace queen::test
