#include "http/routes/api.hpp"

namespace queen::test {
namespace {

class MetricsRoute : public testing::Test {
protected:
    Api api;
};

TEST_F(MetricsRoute, TheFiguresOfTheDashboardAreJson) {
    const auto reply = api.ask("GET", "/metrics");
    EXPECT_EQ(reply.status, 200);
    EXPECT_NE(at(reply.body, "uptime"), "<missing>");
    EXPECT_EQ(header(reply, "Cache-Control"), "no-cache");
}

TEST_F(MetricsRoute, ABadQueryIsRefusedHereToo) {
    EXPECT_EQ(api.ask("GET", "/metrics?x=%zz").status, 400);
}

TEST_F(MetricsRoute, OnlyGetAndHeadAreAllowed) {
    const auto reply = api.ask("POST", "/metrics/prometheus");
    EXPECT_EQ(reply.status, 405);
    EXPECT_EQ(header(reply, "Allow"), "GET, HEAD");
    EXPECT_EQ(api.ask("GET", "/metrics/other").status, 404);
}

} // namespace
} // namespace queen::test
