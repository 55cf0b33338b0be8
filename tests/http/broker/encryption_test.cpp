// Encrypted queues over two brokers of one database, of which one has the key.
#include "http/broker/security_fixture.hpp"

namespace queen::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::Not;

const std::string kKey(64, '7');

/// How a message is stored, as a broker without a key shows it.
std::string stored_as(Api& keyless, const std::string& queue, const std::string& txn) {
    const auto listing =
        json::Document::parse(keyless.http.get("/api/v1/messages?queue=" + queue).body);
    const json::Value messages = listing.value().root()["messages"];
    for (std::size_t i = 0; i < messages.size(); ++i) {
        if (const json::Value message = messages.at(i); message["transactionId"].string() == txn) {
            return message["data"]["authTag"].is(json::Kind::string) ? "ciphertext" : "plaintext";
        }
    }
    return "missing";
}

HttpResponse switch_off(Api& api, const std::string& queue) {
    return api.http.post("/api/v1/configure",
                         R"({"mode":"merge","encryptionEnabled":false,"queue":)" +
                             json::quoted(queue) + "}");
}

/// A broker with the key and one without.
class EncryptedBrokers : public SecurityTest {
protected:
    EncryptedBrokers()
        : with_(start({"QUEEN_ENCRYPTION_KEY=" + kKey})), without_(start({})), a(with_->port()),
          b(without_->port()) {}

    static std::string push_of(const std::string& queue, const std::string& txn,
                               const std::string& payload) {
        return R"({"type":"push","items":[{"queue":")" + queue +
               R"(","partition":"p","transactionId":")" + txn + R"(","payload":)" + payload + "}]}";
    }
    static std::string ack_of(const Message& message, const std::string& status) {
        return R"({"type":"ack","transactionId":")" + message.transaction_id +
               R"(","partitionId":")" + message.partition_id + R"(","leaseId":")" +
               message.lease_id + R"(","consumerGroup":"g","status":")" + status + "\"}";
    }
    static HttpResponse transact(Api& api, const std::vector<std::string>& operations) {
        std::string body;
        for (const auto& operation : operations) {
            body += (body.empty() ? "" : ",") + operation;
        }
        return api.http.post("/api/v1/transaction", R"({"operations":[)" + body + "]}");
    }
    void encrypt(const std::string& queue, bool on) {
        const auto response =
            on ? a.configure(queue, R"({"encryptionEnabled":true})") : switch_off(a, queue);
        ASSERT_EQ(response.status, 200);
    }
    /// Pushes a message to a queue as it is and gives it up. @return the letter's id
    std::string bury(const std::string& queue, const std::string& txn, const std::string& payload) {
        a.push(queue, {{"p", txn, payload}});
        const auto held = a.pop(queue, "consumerGroup=g");
        EXPECT_EQ(held.ids(), std::vector<std::string>{txn});
        EXPECT_EQ(a.ack(held.messages.at(0), "dlq", "g"), "true");
        auto session = sql();
        return session.one("select id from queen.log_dlq where transaction_id = $1", {txn});
    }
    static std::string text(const HttpResponse& response, std::string_view name) {
        const auto document = json::Document::parse(response.body);
        return document ? std::string(document->root()[name].string()) : response.body;
    }

    std::unique_ptr<BrokerProcess> with_, without_;
    Api a, b;
};

TEST_F(EncryptedBrokers, ENC5_ATransactionStoresInEachQueueAsItWants) {
    encrypt("vault", true);
    ASSERT_EQ(a.push("in", {{"p", "i1", "1"}}).status, 201);
    const auto held = a.pop("in", "consumerGroup=g");
    ASSERT_EQ(held.ids(), std::vector<std::string>{"i1"});
    const std::vector<std::string> both{push_of("plain", "t1", R"("open")"),
                                        push_of("vault", "t2", R"("sesame")"),
                                        ack_of(held.messages[0], "completed")};

    const auto refused = transact(b, both);
    EXPECT_EQ(refused.status, 400) << refused.body;
    EXPECT_EQ(text(refused, "reason"), "bad_request");
    EXPECT_THAT(text(refused, "error"), HasSubstr("no encryption key"));
    EXPECT_EQ(a.pop("plain", "consumerGroup=h").status, 204) << "all or nothing";
    const auto done = transact(a, both);
    EXPECT_THAT(done.body, HasSubstr(R"("success":true)")) << "the ack was still to be had";

    EXPECT_EQ(b.pop("plain", "consumerGroup=h").messages.at(0).data, R"("open")");
    EXPECT_EQ(a.pop("vault", "consumerGroup=h&autoAck=true").messages.at(0).data, R"("sesame")");
    EXPECT_EQ(b.pop("vault", "consumerGroup=keyless").status, 503);
    const auto sealed = a.pop("vault", "consumerGroup=g").messages.at(0);

    // As a dead letter of a transaction it stays what it is.
    EXPECT_THAT(transact(b, {ack_of(sealed, "dlq")}).body, HasSubstr(R"("dlq":true)"));
    EXPECT_THAT(a.http.get("/api/v1/dlq?queue=vault").body, HasSubstr(R"("data":"sesame")"));
    EXPECT_THAT(b.http.get("/api/v1/dlq?queue=vault").body, Not(HasSubstr("sesame")));

    encrypt("vault", false);
    EXPECT_THAT(transact(a, {push_of("vault", "t3", "3")}).body, HasSubstr(R"("success":true)"));
    encrypt("vault", true);
    EXPECT_THAT(transact(a, {push_of("vault", "t4", "4")}).body, HasSubstr(R"("success":true)"));
    EXPECT_THAT(a.pop("vault", "consumerGroup=i").ids(), ElementsAre("t2", "t3", "t4"));
    EXPECT_EQ(stored_as(b, "vault", "t3"), "plaintext");
    EXPECT_EQ(stored_as(b, "vault", "t4"), "ciphertext");
}

TEST_F(EncryptedBrokers, ENC3_MessagesAndLettersAreShownOpenedToWhoAsksTheBrokerWithTheKey) {
    encrypt("vault", true);
    bury("vault", "t1", R"("sesame")");
    const auto held = a.pop("vault", "consumerGroup=h");
    const std::string detail = "/api/v1/messages/" + held.messages.at(0).partition_id + "/t1";
    for (const std::string& target :
         {std::string("/api/v1/messages?queue=vault"), detail, std::string("/api/v1/dlq")}) {
        const auto opened = a.http.get(target);
        EXPECT_EQ(opened.status, 200) << target;
        EXPECT_THAT(opened.body, HasSubstr(R"("data":"sesame","payload":"sesame",)"
                                           R"("payloadAvailable":true,"isEncrypted":true)"));
        const auto sealed = b.http.get(target);
        EXPECT_EQ(sealed.status, 200) << target;
        EXPECT_THAT(sealed.body, HasSubstr(R"("isEncrypted":true)"));
        EXPECT_THAT(sealed.body, HasSubstr(R"("authTag":)")) << target;
        EXPECT_THAT(sealed.body, Not(HasSubstr("sesame"))) << target;
    }
}

TEST_F(EncryptedBrokers, ENC5_AReplayGoesBackInTheFormThatItsQueueWantsByThen) {
    struct Case {
        std::string queue;
        bool then, now; ///< whether it is encrypted
    };
    for (const Case& each : {Case{"on", false, true}, {"off", true, false}, {"kept", true, true}}) {
        encrypt(each.queue, each.then);
        const auto letter = bury(each.queue, "txn-" + each.queue, R"("sesame")");
        encrypt(each.queue, each.now);
        const std::string target = "/api/v1/dlq/" + letter + "/replay";
        if (each.then != each.now) {
            const auto refused = b.http.post(target, "");
            EXPECT_EQ(refused.status, 409) << refused.body;
            EXPECT_EQ(text(refused, "reason"), "not_replayable");
            EXPECT_THAT(text(refused, "error"), HasSubstr("encryption key"));
            EXPECT_EQ(a.http.post(target, "").status, 200) << "it stayed";
        } else {
            EXPECT_EQ(b.http.post(target, "").status, 200) << "moved as it is stored";
        }
        const auto opened = a.pop(each.queue, "consumerGroup=g&autoAck=true");
        EXPECT_THAT(opened.ids(), ElementsAre("dlq:" + letter));
        EXPECT_EQ(opened.messages.at(0).data, R"("sesame")");
        EXPECT_EQ(stored_as(b, each.queue, "dlq:" + letter), each.now ? "ciphertext" : "plaintext")
            << each.queue;
    }
}

TEST_F(EncryptedBrokers, AReplayIntoAnotherQueueKeepsItsEncryption) {
    encrypt("pay", true);
    const auto letter = bury("pay", "t", R"("sesame")");
    const std::string target = "/api/v1/dlq/" + letter + "/replay";
    const auto rejected = a.http.post(target, R"({"queue":"retry"})");
    EXPECT_EQ(rejected.status, 409) << rejected.body;
    EXPECT_THAT(text(rejected, "error"), HasSubstr("set its encryptionEnabled first"));
    encrypt("retry", true);
    EXPECT_EQ(a.http.post(target, R"({"queue":"retry"})").status, 200);
    EXPECT_EQ(stored_as(b, "retry", "dlq:" + letter), "ciphertext");
}

TEST_F(SecurityTest, ENC5_PayloadsOfAnEncryptedQueueAreNeverStoredInClearTextByAnyBroker) {
    const auto with = start({"QUEEN_ENCRYPTION_KEY=" + kKey});
    const auto without = start({});
    EXPECT_TRUE(with->printed("encryption on", std::chrono::seconds(1)));
    EXPECT_TRUE(without->printed("encryption off", std::chrono::seconds(1)));
    Api a(with->port());
    Api b(without->port());

    // Off, on, off, on: what either broker remembers of the queue is out of date each time.
    ASSERT_EQ(a.push("vault", {{"p", "t0", R"("clear")"}}).status, 201);
    ASSERT_EQ(b.configure("vault", R"({"encryptionEnabled":true})").status, 400);
    ASSERT_EQ(a.configure("vault", R"({"encryptionEnabled":true})").status, 200);
    EXPECT_EQ(member(a.push("vault", {{"p", "t1", R"("sesame")"}}), 0, "status"), "queued");
    const auto refused = b.push("vault", {{"p", "t2", R"("sesame")"}});
    EXPECT_EQ(refused.status, 409);
    EXPECT_EQ(member(refused, 0, "status"), "error");
    EXPECT_THAT(member(refused, 0, "error"), HasSubstr("no encryption key"));
    ASSERT_EQ(switch_off(b, "vault").status, 200);
    EXPECT_EQ(member(a.push("vault", {{"p", "t3", R"("clear too")"}}), 0, "status"), "queued");
    EXPECT_EQ(member(b.push("vault", {{"p", "t4", R"("clear as well")"}}), 0, "status"), "queued");
    ASSERT_EQ(a.configure("vault", R"({"encryptionEnabled":true})").status, 200);
    EXPECT_EQ(member(a.push("vault", {{"p", "t5", R"({"n":5})"}}), 0, "status"), "queued");

    const auto read = a.pop("vault", "consumerGroup=g&autoAck=true");
    ASSERT_THAT(read.ids(), ElementsAre("t0", "t1", "t3", "t4", "t5"));
    EXPECT_EQ(read.messages[1].data, R"("sesame")");
    EXPECT_EQ(read.messages[4].data, R"({"n":5})");
    EXPECT_THAT(b.pop("vault", "consumerGroup=h&autoAck=true").ids(), ElementsAre("t0"));
    for (const char* id : {"t1", "t5"}) {
        EXPECT_EQ(stored_as(b, "vault", id), "ciphertext");
    }
}

// Brokers at neighbouring steps of a rotation run side by side, as they do in a rolling restart.
TEST_F(EncryptedBrokers, StoredPayloadsStayReadableThroughAKeyRotation) {
    const std::string new_key(64, '8');
    encrypt("vault", true);
    encrypt("later", true);
    const std::string letter = bury("vault", "dead", R"("buried")");
    ASSERT_EQ(a.push("vault", {{"p", "old", R"("before")"}}).status, 201);
    ASSERT_EQ(a.http
                  .post("/api/v1/timers",
                        R"([{"op":"schedule","queue":"later","timerKey":"k","partition":"p",)"
                        R"("delayMs":0,"txn":"timer","payload":"InRpbWVkIg=="}])")
                  .status,
              200);
    const auto prepared =
        start({"QUEEN_ENCRYPTION_KEY=" + kKey, "QUEEN_DECRYPTION_KEYS=" + new_key});
    const auto switched =
        start({"QUEEN_ENCRYPTION_KEY=" + new_key, "QUEEN_DECRYPTION_KEYS=" + kKey});
    const auto payloads = [](Api& api, const std::string& group) {
        std::vector<std::string> all;
        for (const auto& message : api.pop("vault", "consumerGroup=" + group).messages) {
            all.push_back(message.data);
        }
        return all;
    };
    Api second(prepared->port());
    Api third(switched->port());
    ASSERT_EQ(second.push("vault", {{"p", "between", "2"}}).status, 201);
    ASSERT_EQ(third.push("vault", {{"p", "new", "3"}}).status, 201);

    const auto readable = ElementsAre(R"("buried")", R"("before")", "2", "3");
    EXPECT_THAT(payloads(second, "second"), readable);
    EXPECT_THAT(payloads(third, "third"), readable);
    EXPECT_THAT(payloads(a, "first"), ElementsAre(R"("buried")", R"("before")", "2"));
    EXPECT_EQ(third.pop("later", "wait=true").messages.at(0).data, R"("timed")");
    EXPECT_THAT(third.http.get("/api/v1/dlq").body, HasSubstr("buried"));
    encrypt("again", true);
    EXPECT_EQ(third.http.post("/api/v1/dlq/" + letter + "/replay", R"({"queue":"again"})").status,
              200);
    EXPECT_EQ(third.pop("again").messages.at(0).data, R"("buried")");
    EXPECT_THAT(switched->output(), Not(HasSubstr(kKey)));
}

} // namespace
} // namespace queen::test
