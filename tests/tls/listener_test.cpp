#include "auth/tls_context.hpp"
#include "http/server/front_fixture.hpp"
#include "tls/support.hpp"

#include <gmock/gmock.h>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

/// Runs with each protocol version.
class TlsListener : public FrontTest, public testing::WithParamInterface<int> {
protected:
    void SetUp() override {
        start({});
        use_tls();
    }
    void use_tls(const std::string& client_ca = "") {
        front_->use_tls(auth::make_server_tls({pem("server.crt"), pem("server.key"), client_ca})
                            .value()
                            .context);
    }
    TlsClient secure(TlsClientOptions options = {}) {
        options.max_version = GetParam();
        return TlsClient(port(), options);
    }
    /// Returns after the server has handled the input and timeouts that were due before the call.
    void catch_up() { EXPECT_EQ(secure().ask(get("/echo")).status, 200); }
};

INSTANTIATE_TEST_SUITE_P(Versions, TlsListener, testing::Values(TLS1_2_VERSION, TLS1_3_VERSION));

/// No two parts are alike, so a repeated or reordered record shows.
std::string numbered(std::size_t size) {
    std::string text;
    while (text.size() < size) {
        text += std::to_string(text.size()) + std::string(90, '.');
    }
    return text.substr(0, size);
}

TEST_P(TlsListener, KeepsTheConnectionAliveAndClosesItCleanly) {
    auto client = secure();
    EXPECT_EQ(client.ask(post("/echo", "one")).body, "POST /echo?\none");
    EXPECT_EQ(SSL_version(client.ssl()), GetParam());
    EXPECT_EQ(SSL_get_negotiated_group(client.ssl()), NID_X25519);
    EXPECT_EQ(client.ask(get("/empty")).status, 204);
    EXPECT_EQ(client.ask(get("/close")).status, 200);
    EXPECT_TRUE(client.receives_close_notify());
}

TEST_P(TlsListener, EchoesLargeBodiesToAClientThatReadsLate) {
    auto client = secure();
    for (const std::size_t size : {16'383, 16'384, 65'537, (1 << 20) + 1, 12 << 20}) {
        const std::string body = numbered(size);
        client.send(post("/hold", body));
        const Held held = handler_.held.get();
        held.exchange->reply({.body = held.request.body});
        catch_up(); // the largest response has filled the socket
        EXPECT_TRUE(client.read().body == body) << size;
    }
}

TEST_P(TlsListener, ServesARequestThatSharesARecordWithThePreviousBody) {
    auto client = secure();
    EXPECT_EQ(
        client
            .ask("POST /a HTTP/1.1\r\nHost: b\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n")
            .status,
        100);
    EXPECT_EQ(client.ask("body" + get("/b") + get("/c")).body, "POST /a?\nbody");
    EXPECT_EQ(client.read().body, "GET /b?\n");
    EXPECT_EQ(client.read().body, "GET /c?\n");
}

TEST_P(TlsListener, ALongPollOutlastsTimeoutsAPipelinedRequestAndANewContext) {
    auto client = secure();
    client.send(get("/park"));
    const Held held = handler_.held.get();
    client.send(get("/next"));
    clock_.advance(1h);
    use_tls();
    catch_up();
    held.exchange->reply({.body = "message"});
    EXPECT_EQ(client.read().body, "message");
    EXPECT_EQ(client.read().body, "GET /next?\n");
    EXPECT_EQ(handler_.gone.size(), 0u);
}

TEST_P(TlsListener, DetectsEveryWayOfLeavingALongPoll) {
    const std::pair<std::string, std::function<void(TlsClient&)>> ways[] = {
        {"close_notify", &TlsClient::send_close_notify},
        {"fin", &TlsClient::finish_sending},
        {"reset", &TlsClient::reset},
        {"garbage", [](TlsClient& client) { ::send(client.descriptor(), "garbage", 7, 0); }}};
    for (const auto& [name, leave] : ways) {
        auto client = secure();
        client.send(get("/park?" + name));
        const Held held = handler_.held.get();
        leave(client);
        EXPECT_EQ(handler_.gone.get(), name);
        held.exchange->reply({}, [this] { handler_.undelivered.put("late"); });
        EXPECT_EQ(handler_.undelivered.get(), "late");
    }
}

TEST_P(TlsListener, RespondsToAnOrdinaryRequestAfterAHalfClose) {
    auto client = secure();
    client.send(get("/hold"));
    const Held held = handler_.held.get();
    client.send_close_notify();
    catch_up();
    held.exchange->reply({.body = "done"});
    EXPECT_EQ(client.read().body, "done");
    EXPECT_TRUE(client.receives_close_notify());
}

TEST_P(TlsListener, ReportsAnAbandonedResponseAsUndelivered) {
    for (const bool resets : {true, false}) {
        auto client = secure({.receive_buffer = 4096});
        client.send(get("/hold"));
        handler_.held.get().exchange->reply({.body = std::string(32 << 20, 'x')},
                                            [this] { handler_.undelivered.put("large"); });
        catch_up();
        if (resets) {
            client.reset();
        }
        // The kernel can accept more bytes for a while, which restarts the timeout.
        for (int i = 0; !resets && i < 10 && handler_.undelivered.size() == 0; ++i) {
            clock_.advance(http::Limits{}.write_time);
            catch_up();
        }
        EXPECT_EQ(handler_.undelivered.get(), "large");
    }
}

TEST_P(TlsListener, AStalledHandshakeBlocksNobodyAndTimesOut) {
    RawClient silent = connect();
    RawClient slow = connect();
    slow.send("\x16\x03"); // the start of a handshake record
    catch_up();
    clock_.advance(http::Limits{}.head_time - 1s);
    slow.send("\x01"); // progress does not extend the timeout
    catch_up();
    EXPECT_EQ(front_->statistics().timed_out, 0u);
    clock_.advance(1s);
    catch_up();
    EXPECT_TRUE(silent.ended());
    EXPECT_TRUE(slow.ended());
    EXPECT_EQ(front_->statistics().timed_out, 2u);
}

TEST_P(TlsListener, RejectsPlainHttpWithAnExplanation) {
    RawClient client = connect();
    const Answer response = client.ask(get("/echo") + get("/echo"));
    EXPECT_EQ(response.status, 400);
    EXPECT_THAT(response.body, HasSubstr("https://"));
    EXPECT_TRUE(client.ended());
    EXPECT_EQ(handler_.count, 0u);
}

TEST_P(TlsListener, SendsLimitErrorsOverTls) {
    start({.body_bytes = 1024, .connections = 1});
    use_tls();
    auto first = secure();
    EXPECT_EQ(first.ask(get("/echo")).status, 200);
    EXPECT_EQ(secure().ask(get("/echo")).status, 503);
    EXPECT_EQ(first.ask(post("/echo", numbered(1 << 20))).status, 413);
}

TEST_P(TlsListener, RequiresAValidCertificateFromTheClientCa) {
    use_tls(pem("ca.crt"));
    for (const char* identity : {"", "other", "expired"}) {
        EXPECT_THROW(secure({.identity = identity}).ask(get("/echo")), Ended) << identity;
    }
    EXPECT_EQ(handler_.count, 0u);
    EXPECT_EQ(secure({.identity = "client"}).ask(get("/echo")).status, 200);

    use_tls(pem("other-ca.crt") + pem("issuer.crt"));
    EXPECT_EQ(secure({.identity = "other"}).ask(get("/echo")).status, 200);
    EXPECT_EQ(secure({.identity = "server"}).ask(get("/echo")).status, 200);
    EXPECT_THROW(secure({.identity = "client"}).ask(get("/echo")), Ended);
}

TEST_P(TlsListener, ResumesSessionsUntilTheContextChanges) {
    use_tls(pem("ca.crt"));
    auto first = secure({.identity = "client"});
    first.ask(get("/echo"));
    auto second = secure({.resume = SSL_get_session(first.ssl())});
    EXPECT_EQ(second.ask(get("/echo")).status, 200);
    use_tls(pem("other-ca.crt"));
    EXPECT_THROW(secure({.resume = SSL_get_session(second.ssl())}).ask(get("/echo")), Ended);
}

TEST(TlsContext, NamesTheOptionThatIsWrong) {
    const auto error = [](const settings::TlsSettings& settings) {
        const auto tls = auth::make_server_tls(settings);
        return tls ? "accepted" : tls.error().message;
    };
    const std::string chain = pem("server.crt"), key = pem("server.key");
    EXPECT_EQ(error({key, chain}), "tls.certificate: contains no PEM certificate");
    EXPECT_EQ(error({chain.substr(0, chain.size() - 100), key}),
              "tls.certificate: certificate 2 is damaged");
    EXPECT_EQ(error({chain, pem("other.key")}), "tls.key: does not match tls.certificate");
    EXPECT_EQ(error({chain, pem("encrypted.key")}),
              "tls.key: contains no unencrypted PEM private key");
    EXPECT_EQ(error({chain, key, key}), "tls.client_ca: contains no PEM certificate");
    EXPECT_EQ(error({chain + key, chain + key}), "accepted");
}

TEST(TlsContext, WarnsAboutAnExpiredCertificate) {
    EXPECT_THAT(auth::make_server_tls({pem("expired.crt"), pem("expired.key")}).value().warnings,
                ElementsAre(HasSubstr("clients will reject it")));
}

} // namespace
} // namespace queen::test
