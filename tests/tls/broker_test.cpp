#include "cli/command_line.hpp"
#include "harness/broker_process.hpp"
#include "support/postgres.hpp"
#include "support/tokens.hpp"
#include "tls/support.hpp"

#include <gmock/gmock.h>

#include <fstream>

namespace queen::test {
namespace {

using ctl::Exit;
using testing::HasSubstr;

const std::string kTls = "tls:\n  certificate: file:tls.crt\n  key: file:tls.key\n";

class TlsBroker : public testing::Test {
protected:
    TlsBroker() { install("server"); }

    void write(const std::string& file, const std::string& text) const {
        std::ofstream(folder_.path() + "/" + file) << text;
    }
    void install(const std::string& name) const {
        write("tls.crt", pem(name + ".crt"));
        write("tls.key", pem(name + ".key"));
    }
    void configure(const std::string& yaml) const {
        write("queen.yaml", yaml + "database: {sessions: 4, url: \"" +
                                TestPostgres::shared().conninfo() + "\"}\n");
    }
    BrokerOptions options() const {
        return {.data_directory = folder_.path() + "/data", .arguments = {"--config", config_}};
    }
    void start(const std::string& yaml) {
        configure(yaml);
        broker_ = std::make_unique<BrokerProcess>(options());
        environment_["QUEEN_URL"] = "https://127.0.0.1:" + std::to_string(broker_->port());
    }
    ctl::testing::Outcome queenctl(const std::vector<std::string>& words,
                                   const std::string& input = "") const {
        return ctl::testing::command_line(words, input, environment_);
    }

    TempDirectory folder_;
    std::string config_ = folder_.path() + "/queen.yaml";
    settings::Environment environment_{{"QUEEN_CA_FILE", pem_path("ca.crt")}};
    std::unique_ptr<BrokerProcess> broker_;
};

TEST_F(TlsBroker, QueenctlPushesAndPopsWithAClientCertificateAndALargeToken) {
    const std::string secret(32, 's');
    start(kTls + "  client_ca: file:" + pem_path("ca.crt") +
          "\nauth: {enabled: true, roles_claim: realm_access.roles, secret: " + secret + "}\n");
    EXPECT_THAT(broker_->output(), HasSubstr("ready on https://"));
    std::string claims = R"({"realm_access":{"roles":[)";
    for (int group = 0; group < 200; ++group) {
        claims += R"("3f2504e0-4f89-11d3-9a0c-0305e82c3301",)";
    }
    environment_["QUEEN_TOKEN"] =
        signed_token(R"({"alg":"HS256"})", claims + R"("read-write"]}})", secret);
    ASSERT_GT(environment_["QUEEN_TOKEN"].size(), 10'000u);

    EXPECT_THAT(queenctl({"health"}).err, HasSubstr("certificate required"));
    environment_["QUEEN_CERT_FILE"] = pem_path("client.crt");
    environment_["QUEEN_KEY_FILE"] = pem_path("client.key");
    const std::string payload(300'000, 'p');
    EXPECT_EQ(queenctl({"push", "orders", "--raw"}, payload).exit, Exit::ok);
    const auto popped = queenctl({"pop", "orders", "--json", "--wait"});
    EXPECT_NE(popped.out.find(payload), std::string::npos) << popped.err;
}

TEST_F(TlsBroker, AReloadReplacesTheCertificateOnlyWithAValidOne) {
    start(kTls);
    const std::string health = "GET /health/live HTTP/1.1\r\nHost: b\r\n\r\n";
    TlsClient connected(broker_->port());
    EXPECT_EQ(connected.ask(health).status, 200);

    write("tls.crt", pem("other.crt"));
    EXPECT_THAT(queenctl({"reload"}).err, HasSubstr("tls.key: does not match"));
    configure("");
    EXPECT_THAT(queenctl({"reload"}).out, testing::StartsWith("Needs a restart:\n- tls.cert"));

    configure(kTls);
    install("other");
    EXPECT_THAT(queenctl({"reload"}).out, HasSubstr("Applied:\n- tls.certificate"));
    EXPECT_THAT(queenctl({"health"}).err, HasSubstr("certificate is not trusted"));
    EXPECT_EQ(connected.ask(health).status, 200);

    install("elsewhere");
    EXPECT_EQ(queenctl({"reload", "--ca-file", pem_path("other-ca.crt")}).exit, Exit::ok);
    EXPECT_THAT(queenctl({"health"}).err, HasSubstr("IP address mismatch"));
    EXPECT_THAT(broker_->output(), testing::Not(HasSubstr("PRIVATE KEY")));
    EXPECT_EQ(broker_->stop(), 0);
}

TEST_F(TlsBroker, AReloadKeepsRequiringClientCertificates) {
    start(kTls + "  client_ca: file:" + pem_path("ca.crt") + "\n");
    const auto anonymous = environment_;
    environment_["QUEEN_CERT_FILE"] = pem_path("client.crt");
    environment_["QUEEN_KEY_FILE"] = pem_path("client.key");
    configure(kTls + "auth: {enabled: true, secret: " + std::string(32, 's') + "}\n");
    EXPECT_EQ(queenctl({"reload"}).exit, Exit::failed);
    environment_ = anonymous;
    EXPECT_THAT(queenctl({"health"}).err, HasSubstr("certificate required"));
}

TEST_F(TlsBroker, ChecksTheOriginOfBrowserRequests) {
    start(kTls + "auth: {allowed_origins: ['https://app.example']}\n");
    TlsClient client(broker_->port());
    const auto pop = [&](const std::string& host, const std::string& origin,
                         const std::string& site) {
        return client
            .ask("GET /api/v1/pop/queue/empty?wait=false HTTP/1.1\r\nHost: " + host +
                 "\r\nOrigin: " + origin + (site.empty() ? "" : "\r\nSec-Fetch-Site: " + site) +
                 "\r\n\r\n")
            .status;
    };
    EXPECT_EQ(pop("queen.example", "https://queen.example", "same-origin"), 204);
    EXPECT_EQ(pop("queen.example", "https://app.example", "cross-site"), 204);
    EXPECT_EQ(pop("queen.example", "https://other.example", "cross-site"), 403);
    EXPECT_EQ(pop("queen.example", "http://queen.example", "cross-site"), 403);
    EXPECT_EQ(pop("127.0.0.1:6632", "https://127.0.0.1:6632", ""), 204);
    EXPECT_EQ(pop("127.0.0.1:6632", "https://other.example", ""), 403);
}

TEST_F(TlsBroker, StartupAndConfigCheckRejectIncompleteSettings) {
    write("tls.key", pem("other.key"));
    const std::pair<std::string, std::string> cases[] = {
        {kTls, "tls.key: does not match"},
        {"tls:\n  certificate: file:tls.crt\n", "tls.certificate: needs tls.key"},
        {"tls:\n  client_ca: file:tls.crt\n", "tls.client_ca: needs tls.certificate"},
        {"tls:\n  certificate: tls.crt\n  key: tls.key\n", "file:PATH"}};
    for (const auto& [yaml, problem] : cases) {
        configure(yaml);
        EXPECT_THAT(queenctl({"config", "check", "--other-host", config_}).err, HasSubstr(problem));
        EXPECT_THAT(BrokerProcess::run_to_end(options()).output, HasSubstr(problem));
    }
}

} // namespace
} // namespace queen::test
