#include "kv/kv_fixture.hpp"

#include <atomic>
#include <future>

namespace queen::test {
namespace {

using testing::HasSubstr;

const std::string kAcquire = "'op':'acquire','ttlSeconds':10";
const std::string kRenew = "'op':'renew','ttlSeconds':10";

TEST_F(KvTest, ALockIsAcquiredRenewedAndReleasedByToken) {
    EXPECT_TRUE(has(lock(kAcquire + ",'owner':'a'"), "'index':0,'acquired':true,'token':1"));
    EXPECT_TRUE(has(lock(kAcquire + ",'owner':'a'"), "'already':true,'slot':0,'token':1"));
    EXPECT_TRUE(has(lock(kAcquire + ",'owner':'b'"),
                    "'acquired':false,'reason':'held','holders':[{'slot':0,'owner':'a'}]"));
    set_clock("3");
    EXPECT_TRUE(has(lock(kRenew + ",'token':1,'owner':'b'"), "'renewed':true,'token':2"));
    EXPECT_TRUE(has(lock(kRenew + ",'token':1"), "'renewed':false,'reason':'lost'"));
    set_clock("12");
    EXPECT_TRUE(has(lock(kRenew + ",'token':1,'owner':'a'"), "'renewed':true,'token':3"));
    EXPECT_TRUE(has(lock("'op':'get'"),
                    "'held':true,'holders':[{'owner':'a','since':'2100-01-01T00:00:00+00:00',"
                    "'renewedAt':'2100-01-01T00:00:12+00:00',"
                    "'expiresAt':'2100-01-01T00:00:22+00:00'}]"));
    EXPECT_TRUE(has(lock("'op':'release','token':2,'owner':'a'"), "'released':false"));
    EXPECT_TRUE(has(lock("'op':'release','token':3"), "'released':true"));
    EXPECT_EQ(select(lock("'op':'release','token':3"), "$.results.holders"), "[[]]");
    EXPECT_TRUE(has(lock("'op':'get'"), "'held':false"));
}

TEST_F(KvTest, TheGuardOfAnExpiredLockFailsATransaction) {
    const auto guarded =
        "{'kv':" + select(lock(kAcquire + ",'owner':'a'"), "$.results.guard") + "}";
    EXPECT_TRUE(has(call("POST", kTransaction, guarded), "'applied':true"));
    set_clock("10");
    EXPECT_TRUE(has(lock(kRenew + ",'token':1,'owner':'a'"), "'reason':'lost'"));
    EXPECT_THAT(call("POST", kTransaction, guarded), HasSubstr("'kvReason':'absent'"));
    lock(kAcquire + ",'owner':'b'");
    EXPECT_THAT(call("POST", kTransaction, guarded),
                HasSubstr("'kvReason':'version','version':2,'value':{'owner':'b'}"));
}

TEST_F(KvTest, TheSlotsOfASemaphoreAreOrdinaryKeys) {
    const std::string key = "/api/v1/kv/queen-locks/job%23";
    for (const char* slot : {"1", "02", "x", "99999999999"}) {
        call("PUT", key + slot, R"({'value':['\u0000'],'forever':true})");
    }
    EXPECT_TRUE(has(lock(kAcquire + ",'limit':3"), "'slot':0,'owner':null"));
    EXPECT_TRUE(has(lock(kAcquire + ",'limit':3"), "'slot':2"));
    EXPECT_EQ(select(lock(kAcquire + ",'limit':2"), "$.results.holders.slot"), "[0,1]");
    call("DELETE", key + "1");
    EXPECT_TRUE(has(lock(kAcquire + ",'limit':3"), "'slot':1"));
}

TEST_F(KvTest, HoldersOfHigherSlotsCountAgainstALowerLimit) {
    for (const std::string owner : {"a", "b", "c", "d"}) {
        lock(kAcquire + ",'limit':4,'owner':'" + owner + "'");
    }
    lock("'op':'release','slot':0,'token':1");
    lock("'op':'release','slot':1,'token':2");
    EXPECT_TRUE(has(lock(kAcquire + ",'limit':2,'owner':'e'"),
                    "'acquired':false,'holders':[{'slot':2,'owner':'c'},{'slot':3,'owner':'d'}]"));
    EXPECT_TRUE(has(lock(kAcquire), "'acquired':false"));
    EXPECT_TRUE(
        has(lock(kAcquire + ",'limit':3,'owner':'d'"), "'already':true,'slot':3,'token':4"));
    lock("'op':'release','slot':2,'token':3");
    EXPECT_TRUE(has(lock(kAcquire + ",'limit':2,'owner':'e'"), "'acquired':true,'slot':0"));
    EXPECT_TRUE(has(lock(kAcquire + ",'limit':2,'owner':'f'"), "'acquired':false"));
}

TEST_F(KvTest, InvalidLockOperationsNameTheFieldAndAcquireNothing) {
    const std::vector<std::array<std::string, 3>> cases{
        {"'op':'steal'", "unknown_op", "op"},
        {kAcquire + ",'name':'a#0'", "bad_name", "name"},
        {kAcquire + ",'name':'first'", "duplicate_in_call", "name"},
        {kAcquire + ",'forever':false", "ttl_required", "ttlSeconds"},
        {kAcquire + ",'ttlSeconds':1.5", "bad_ttl", "ttlSeconds"},
        {kAcquire + ",'owner':'a\\n'", "bad_owner", "owner"},
        {kAcquire + ",'limit':1025", "bad_limit", "limit"},
        {kRenew, "token_required", "token"},
        {kRenew + ",'token':0", "bad_token", "token"},
        {kRenew + ",'token':1,'slot':1024", "bad_slot", "slot"},
    };
    const std::string start = "[{'name':'first'," + kAcquire + "},{'name':'job',";
    for (const auto& [members, reason, field] : cases) {
        EXPECT_THAT(call("POST", kLocks, start + members + "}]", 400),
                    HasSubstr("'reason':'locks_" + reason + "','detail':'operation 1: " + field));
    }
    EXPECT_EQ(sql.integer("select count(*) from queen.kv"), 0);
}

// The table lock stops an acquire between its read and its write, which is where two could race.
TEST_F(KvTest, OnlyOneOfTwoBrokersGetsAFreeOrExpiredLock) {
    HttpClient other = connect(1);
    const std::string body = as_json("[{'name':'job'," + kAcquire + "}]");
    for (const char* seconds : {"0", "10"}) {
        set_clock(seconds);
        sql.script("begin; lock queen.kv in share mode");
        http.start("POST", kLocks, body);
        await_blocked(1);
        other.start("POST", kLocks, body);
        await_blocked(2);
        sql.script("commit");
        EXPECT_TRUE(has(http.read().body, "'acquired':true"));
        EXPECT_TRUE(has(other.read().body, "'acquired':false"));
    }
}

TEST_F(KvTest, ALockNeverHasTwoHoldersAcrossTwoBrokers) {
    std::atomic<int> holders{0};
    std::atomic<std::int64_t> last_token{0};
    const auto contend = [&](std::size_t broker) {
        HttpClient near = connect(broker), far = connect(broker + 1);
        const auto token_of = [](HttpClient& client, const std::string& members) {
            const auto response = client.post(kLocks, as_json("[{'name':'job'," + members + "}]"));
            EXPECT_EQ(response.status, 200) << response.body;
            const auto document = json::Document::parse(response.body).value();
            return document.root()["results"].at(0)["token"].integer().value_or(0);
        };
        for (int attempt = 0; attempt < 60; ++attempt) {
            if (const auto token = token_of(near, kAcquire); token != 0) {
                EXPECT_EQ(++holders, 1);
                const auto renewed = token_of(far, kRenew + ",'token':" + std::to_string(token));
                EXPECT_GT(renewed, token);
                EXPECT_LT(last_token.exchange(renewed), token);
                --holders;
                token_of(near, "'op':'release','token':" + std::to_string(renewed));
            }
        }
    };
    std::array<std::future<void>, 6> clients;
    for (std::size_t i = 0; i < clients.size(); ++i) {
        clients.at(i) = std::async(std::launch::async, contend, i);
    }
    for (auto& client : clients) {
        client.get();
    }
    EXPECT_GT(last_token, 0);
    EXPECT_TRUE(has(lock("'op':'get'"), "'held':false"));
}

} // namespace
} // namespace queen::test
