// A broker behind the HAProxy and nginx examples. Only addresses, paths and the user are replaced.
#include "base/text/base64.hpp"
#include "harness/free_port.hpp"
#include "packaging/example_file.hpp"
#include "postgresql/deployment.hpp"
#include "support/exposition.hpp"
#include "support/tokens.hpp"

#include <fstream>

namespace queen::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

const std::string kSecret(32, 's');

class ProxyTest : public DeploymentTest {
protected:
    void start(const std::string& program, const std::string& config = "",
               Replacements changes = {}) {
        auto options = broker_options(url);
        options.config += config;
        options.data_directory = data_.path();
        broker.emplace(options);
        port = free_port();
        changes.insert(changes.end(), {{"127.0.0.1:8080", loopback(port)},
                                       {"broker1.example:6632", loopback(broker->port())},
                                       {"broker2.example:6632", loopback(broker->port())}});
        const std::string file = proxy.directory() + "/proxy.conf";
        if (program == "haproxy") {
            // Only root can change its user.
            changes.emplace_back("    user haproxy\n    group haproxy\n", "");
            std::ofstream(file) << example_file("proxy/haproxy.cfg", changes);
            proxy.launch({"/usr/sbin/haproxy", "-db", "-f", file});
        } else {
            prefix = "/queen";
            std::ofstream(file) << "daemon off; master_process off; pid pid; events {}\n"
                                   "http { access_log off; client_body_temp_path temp;\n"
                                   "proxy_temp_path temp; fastcgi_temp_path temp;\n"
                                   "uwsgi_temp_path temp; scgi_temp_path temp;\n"
                                << example_file("proxy/nginx.conf", changes) << "}\n";
            proxy.launch({"/usr/sbin/nginx", "-e", "stderr", "-p", proxy.directory(), "-c", file});
        }
        ASSERT_TRUE(eventually([&] {
            try {
                return get("/health/ready").status == 200;
            } catch (const std::exception&) {
                return false; // not listening yet
            }
        })) << proxy.log();
    }
    HttpResponse get(const std::string& path, const Headers& headers = {}) const {
        return HttpClient(port, 120s).request("GET", prefix + path, "", headers);
    }
    HttpResponse push(const std::string& queue, const Headers& headers = {},
                      const std::string& payload = "1") const {
        return HttpClient(port).request("POST", prefix + "/api/v1/push",
                                        R"({"items":[{"transactionId":"a","queue":")" + queue +
                                            R"(","payload":)" + payload + "}]}",
                                        headers);
    }
    /// Waits until one of the broker's gauges has the value.
    bool reaches(const char* series, const char* value) const {
        HttpClient direct(broker->port());
        return eventually([&] {
            return parse_exposition(direct.get("/metrics/prometheus").body).value(series) == value;
        });
    }

private:
    TempDirectory data_;

protected:
    std::optional<BrokerProcess> broker;
    Daemon proxy;
    std::uint16_t port = 0;
    std::string prefix;
};

class Proxy : public ProxyTest, public testing::WithParamInterface<const char*> {};
INSTANTIATE_TEST_SUITE_P(Examples, Proxy, testing::Values("haproxy", "nginx"),
                         [](const auto& each) { return std::string(each.param); });

TEST_P(Proxy, AConsumerThatHasDisconnectedTakesNoMessage) {
    ASSERT_NO_FATAL_FAILURE(start(GetParam(), "limits: {max_wait: 5m}\n"));
    HttpClient consumer(port);
    consumer.start("GET", prefix + Api::pop_target("q", "autoAck=true&wait=true&timeout=300000"));
    ASSERT_TRUE(reaches("queen_parked_pops", "1"));
    consumer.close();
    ASSERT_TRUE(reaches("queen_parked_pops", "0"));
    EXPECT_EQ(push("q").status, 201);
    EXPECT_THAT(Api::read_pop(get(Api::pop_target("q", "wait=true"))).ids(), ElementsAre("a"));
}

TEST_P(Proxy, PassesEncodedNamesLargeRequestsAndBrowserRequests) {
    ASSERT_NO_FATAL_FAILURE(start(GetParam()));
    for (const char* queue : {"eu/orders", "a//b", "50% ?#+"}) {
        EXPECT_EQ(push(queue).status, 201);
        EXPECT_THAT(Api::read_pop(get(Api::pop_target(queue, "wait=true"))).ids(), ElementsAre("a"))
            << queue;
    }
    const Headers long_header{{"Authorization", std::string(15'800, 'x')}};
    EXPECT_EQ(push("large", long_header, json::quoted(std::string(2 << 20, 'x'))).status, 201);

    // HttpClient sends Host: 127.0.0.1.
    EXPECT_EQ(push("page", {{"Origin", "http://127.0.0.1"}}).status, 201);
    EXPECT_EQ(push("page", {{"Origin", "http://other.example"}}).status, 403);
    EXPECT_EQ(get("/auth/login").header("Location"), prefix + "/");
}

TEST_P(Proxy, KeepsTheMetricsAndTheTenantHeaderFromClients) {
    ASSERT_NO_FATAL_FAILURE(start(GetParam(), "tenancy: {header: true, trusted_proxy: true}\n"));
    for (const char* path : {"/metrics", "/metrics/prometheus", "/%6detrics/prometheus"}) {
        EXPECT_EQ(get(path).status, 403) << path;
    }
    EXPECT_EQ(push("q", {{"x-queen-tenant", "00000000-0000-0000-0000-000000000002"}}).status, 400);
    EXPECT_EQ(push("q").status, 201);
    EXPECT_THAT(Api(broker->port()).pop("q", "wait=true").ids(), ElementsAre("a"));
}

TEST_P(Proxy, TheLongestWaitEndsWithTheBrokersResponse) {
    ASSERT_NO_FATAL_FAILURE(start(GetParam()));
    EXPECT_EQ(get(Api::pop_target("q", "wait=true&timeout=60000")).status, 204);
}

TEST_F(ProxyTest, HaproxyUsesABrokerThatIsNotReadyIfNoneIs) {
    ASSERT_NO_FATAL_FAILURE(start("haproxy", "", {{"inter 2s", "inter 100ms"}}));
    ASSERT_EQ(push("q").status, 201);
    configure_server("default_transaction_read_only", "on");
    ASSERT_TRUE(eventually(
        [&] { return proxy.log().find("'ready' has no server available") != std::string::npos; }));
    EXPECT_EQ(get("/health/live").status, 200);
}

TEST_F(ProxyTest, NginxAsksForAPasswordWithoutBlockingTokens) {
    const std::string passwords = proxy.directory() + "/htpasswd";
    std::ofstream(passwords) << "ada:{PLAIN}secret\n";
    ASSERT_NO_FATAL_FAILURE(
        start("nginx", "auth: {enabled: true, secret: " + kSecret + "}\n",
              {{"#auth_basic", "auth_basic"}, {"/etc/nginx/queen.htpasswd", passwords}}));
    const Headers password{{"Authorization", "Basic " + to_base64("ada:secret")}};
    const Headers token{{"Authorization", "Bearer " + token_of_role("admin", kSecret)}};
    EXPECT_THAT(get("/").header("WWW-Authenticate"), HasSubstr("Basic"));
    EXPECT_EQ(get("/", password).status, HttpClient(broker->port()).get("/").status);
    EXPECT_THAT(get("/auth/me", password).body, HasSubstr("auth_required"));
    EXPECT_EQ(get("/auth/me", token).status, 200);
    EXPECT_EQ(push("q", token).status, 201);
    EXPECT_EQ(push("q", password).status, 401);
}

TEST_F(ProxyTest, WithoutAProxyTheMetricsRequireAToken) {
    auto options = broker_options(url);
    options.config += "auth: {enabled: true, secret: " + kSecret + "}\n";
    const BrokerProcess direct(options);
    HttpClient http(direct.port());
    const Headers token{{"Authorization", "Bearer " + token_of_role("metrics", kSecret)}};
    for (const char* path : {"/metrics", "/metrics/prometheus"}) {
        EXPECT_EQ(http.get(path).status, 401);
        EXPECT_EQ(http.request("GET", path, "", token).status, 200);
    }
}

} // namespace
} // namespace queen::test
