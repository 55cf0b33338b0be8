// An acknowledgement applies once, to the message that it names.
#include "base/on_exit.hpp"
#include "http/resends/resends_fixture.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

constexpr Naming kWithoutLease{.lease = false};
constexpr Naming kByOffset{.id = false, .offset = true};

TEST_F(Resends, ABatchEndsBeforeAnIdThatRepeatsAfterTheDedupWindow) {
    api.configure(queue, R"({"dedupWindowSeconds":60})");
    push({"x"});
    sql.script("update queen.log_segments set created_at = created_at - interval '2 minutes'");
    push({"a", "b", "x", "c"});
    const auto batch = pop(10);
    ASSERT_THAT(batch.ids(), ElementsAre("x", "a", "b"));
    EXPECT_EQ(ack(batch.messages[0]), "ok");
    EXPECT_EQ(ack(batch.messages[0]), "noop");
    EXPECT_EQ(cursor(batch.messages[0]), 0);

    EXPECT_EQ(ack(batch.messages[2]), "ok");
    EXPECT_THAT(pop(10).ids(), ElementsAre("x", "c"));
    EXPECT_EQ(ack(batch.messages[0]), "noop") << "the new lease has another message with this id";
    EXPECT_EQ(cursor(batch.messages[0]), 2);
}

TEST_F(Resends, ABatchEndsBeforeAnIdThatTimersRepeat) {
    for (const std::string key : {"k1", "k2"}) {
        api.http.post("/api/v1/timers", R"({"operations":[{"op":"schedule","queue":")" + queue +
                                            R"(","partition":"p","timerKey":")" + key +
                                            R"(","txn":"x","delayMs":0,"payload":"MQ=="}]})");
    }
    sql.wait_for("exists (select from queen.log_partitions p, queen.queues q where q.name = $1 and "
                 "p.queue_id = q.id and p.last_offset = 1)",
                 {queue});
    EXPECT_THAT(pop(10).ids(), ElementsAre("x"));
}

TEST_F(Resends, AResentAckWithoutALeaseCompletesNothingAtAnyDistance) {
    std::vector<std::string> others;
    others.reserve(12'000);
    for (int i = 0; i < 12'000; ++i) {
        others.push_back(std::to_string(i));
    }
    push({"x"});
    api.push_ids(queue, "p", others);
    push({"y", "x"});
    const Message message = pop(1).messages.at(0);
    EXPECT_EQ(ack(message, kWithoutLease), "ok");
    EXPECT_EQ(ack(message, kWithoutLease), "noop");
    EXPECT_EQ(cursor(message), 0);

    for (int batch = 0; batch < 2; ++batch) {
        EXPECT_EQ(ack(pop(6'000).messages.at(5'999), {.offset = true}), "ok");
    }
    EXPECT_EQ(ack(message, kWithoutLease), "noop");
    EXPECT_EQ(cursor(message), 12'000);
}

TEST_F(Resends, AResentNackWithoutALeaseUsesOneRetry) {
    api.configure(queue, R"({"retryLimit":1})");
    push({"x"});
    const Message message = pop(1).messages.at(0);
    EXPECT_TRUE(commits(transaction(message, kWithoutLease, "failed")));
    for (int resend = 0; resend < 3; ++resend) {
        EXPECT_EQ(ack(message, kWithoutLease, "failed"), "ok");
        EXPECT_FALSE(commits(transaction(message, kWithoutLease, "failed")));
        EXPECT_FALSE(commits(transaction(message, kWithoutLease, "retry")));
    }
    EXPECT_THAT(pop(1).ids(), ElementsAre("x"));
    EXPECT_THAT(output(), ElementsAre("0"));
}

TEST_F(Resends, AnOffsetNamesTheMessageAndMustAgreeWithTheId) {
    push({"a", "b", "c", "d"});
    const auto batch = pop(3).messages;
    Message wrong = batch.at(1);
    wrong.transaction_id = "a";
    EXPECT_THAT(ack(wrong, {.offset = true}), HasSubstr("has another transactionId"));
    EXPECT_FALSE(commits(transaction(wrong, {.offset = true})));
    wrong.offset = 3;
    EXPECT_EQ(ack(wrong, kByOffset), "position beyond leased batch");
    wrong.offset = 4;
    EXPECT_THAT(ack(wrong, kByOffset), StartsWith("unresolvable"));
    wrong.offset = -1;
    EXPECT_THAT(ack(wrong, kByOffset), HasSubstr("offset must be a whole number"));
    EXPECT_EQ(cursor(wrong), -1);

    EXPECT_EQ(ack(batch[1], kByOffset), "ok");
    EXPECT_EQ(ack(batch[1], kByOffset), "noop");
    EXPECT_TRUE(commits(transaction(batch[2], kByOffset)));
    EXPECT_THAT(pop(3).ids(), ElementsAre("d"));
}

TEST_F(Resends, DeadLetterRoutesReachOneOfTheMessagesWithAnId) {
    push({"x", "x", "x"});
    Message message;
    for (int i = 0; i < 3; ++i) {
        const auto batch = pop(3).messages;
        ASSERT_EQ(batch.size(), 1U);
        message = batch[0];
        EXPECT_EQ(ack(message, {}, "dlq"), "ok");
    }
    const auto dead_letters = [&] {
        return sql
            .query("select convert_from(payload, 'UTF8') from queen.log_dlq where partition_id = "
                   "$1 order by 1",
                   {message.partition_id})
            .column(0);
    };
    ASSERT_EQ(dead_letters(), "0 1 2");
    const std::string path = "/api/v1/messages/" + message.partition_id + "/x";
    EXPECT_THAT(api.http.get(path + "?offset=1").body, HasSubstr(R"("data":1)"));
    EXPECT_EQ(api.http.get(path + "?offset=3").status, 404);
    EXPECT_EQ(api.http.get(path + "?offset=one").status, 400);

    EXPECT_EQ(api.http.post(path + "/retry?offset=0", "").status, 200);
    EXPECT_EQ(pop(3).messages.at(0).data, "0");
    EXPECT_THAT(api.http.request("DELETE", path).body, HasSubstr(R"("deleted":1)"));
    EXPECT_EQ(dead_letters(), "1") << "without an offset, the message that failed last";
    EXPECT_EQ(api.http.request("DELETE", path + "?offset=2").status, 404);
    EXPECT_EQ(api.http.request("DELETE", path + "?offset=1").status, 200);
}

TEST_F(Resends, ATransactionCommitsOnceForEachMessageInAnyOrder) {
    push({"a", "b", "c", "d", "e"});
    const auto batch = pop(4).messages;
    // Queen MQ's clients name the lease in requiredLeases.
    const auto request = [&](std::size_t i) {
        return transaction(batch[i], kWithoutLease, "completed",
                           R"(,"requiredLeases":[")" + batch[i].lease_id + R"("])");
    };
    for (const std::size_t i : {1U, 0U, 3U}) {
        EXPECT_TRUE(commits(request(i))) << i;
        EXPECT_FALSE(commits(request(i))) << i;
    }
    ASSERT_THAT(pop(4).ids(), ElementsAre("e")) << "the last message has ended the lease";
    EXPECT_TRUE(commits(request(2)));
    for (std::size_t i = 0; i < batch.size(); ++i) {
        EXPECT_FALSE(commits(request(i))) << i;
        EXPECT_FALSE(commits(transaction(batch[i], kWithoutLease))) << i;
    }
    EXPECT_THAT(output(), ElementsAre("1", "0", "3", "2"));
}

TEST_F(Resends, MetricsCountMessagesAndNotAcks) {
    const auto acknowledged = [&] {
        const std::string name = "\nqueen_process_ack_messages_total ";
        const auto page = api.http.get("/metrics/prometheus").body;
        return std::stoll(page.substr(page.find(name) + name.size(), 20));
    };
    push({"a", "b", "c", "d", "e"});
    const auto batch = pop(5).messages;
    const auto before = acknowledged();
    ack(batch.at(2));
    EXPECT_EQ(acknowledged(), before + 3);
    ack(batch[2]);
    ack(batch[0]);
    EXPECT_EQ(acknowledged(), before + 3);
    commits(transaction(batch.at(4)));
    EXPECT_EQ(acknowledged(), before + 5);
}

TEST_F(Resends, ANewSubscriptionHoldsWhenTheClockIsSetBack) {
    const auto set_clock_back = [&](int seconds) {
        sql.script("create or replace function queen._clock() returns timestamptz language sql as "
                   "$$ select clock_timestamp() - interval '" +
                   std::to_string(seconds) + " s' $$");
    };
    const OnExit restore([&]() noexcept { set_clock_back(0); });
    const std::string options = "subscriptionMode=new&autoAck=true&partitions=9&consumerGroup=";
    const auto by_queue = [&] { return api.pop(queue, options + "queue").ids(); };
    const auto by_label = [&] {
        return Api::read_pop(api.http.get("/api/v1/pop?namespace=clock&" + options + "label"))
            .ids();
    };
    api.http.post("/api/v1/configure", R"({"queue":")" + queue + R"(","namespace":"clock"})");
    push({"old"});
    set_clock_back(60);
    EXPECT_THAT(by_queue(), ElementsAre());
    EXPECT_THAT(by_label(), ElementsAre());

    set_clock_back(120);
    push({"a"});
    push({"b"}, "new");
    api.push_ids("clock.other", "p", {"c"});
    EXPECT_THAT(by_queue(), testing::UnorderedElementsAre("a", "b"));
    EXPECT_THAT(by_label(), testing::UnorderedElementsAre("a", "b", "c"));
}

} // namespace
} // namespace queen::test
