#include "bench/program.hpp"
#include "harness/temp_directory.hpp"
#include "sweep/growth.hpp"
#include "sweep/plan.hpp"

#include <gmock/gmock.h>

#include <fstream>

namespace queen::bench::sweep {
namespace {

using testing::HasSubstr;

app::Finished sweep_file(const std::string& yaml) {
    const test::TempDirectory directory;
    const std::string path = directory.path() + "/cases.yaml";
    std::ofstream(path) << yaml;
    return run_bench({"sweep", "--quick", "--quiet", "--statistics", "fresh", "--file", path});
}

TEST(Sweep, EveryRouteHasACase) {
    Plan plan = Plan::parse(built_in_plan());
    EXPECT_THAT(plan.missing_routes(), testing::IsEmpty()) << "add them to bench/sweep/cases.yaml";
    std::erase_if(plan.cases, [](const Case& one) { return one.route == "GET /health"; });
    EXPECT_THAT(plan.missing_routes(), testing::ElementsAre("GET /health"));
}

TEST(Sweep, NoRouteGrowsFasterThanItsOwnWork) {
    const app::Finished finished = run_bench({"sweep", "--quick", "--quiet"});
    EXPECT_TRUE(finished.succeeded()) << finished.output;
}

TEST(Sweep, ReportsGrowthThatWasNotDeclared) {
    const app::Finished finished = sweep_file(R"(
config: {tenancy: {header: true, trusted_proxy: true}}
dimensions:
  queues:
    quick: 20
    full: 20
    setup: ['POST /api/v1/push {"items":[<${n}:{"queue":"${i}","payload":1}>]}']
cases:
  - {request: GET /api/v1/resources/queues, linear: [queues]}
  - {request: GET /api/v1/resources/overview}
  - {request: DELETE /api/v1/resources/tenant, once: true})");
    EXPECT_FALSE(finished.succeeded());
    EXPECT_THAT(finished.output, HasSubstr("resources/overview should be flat in queues"));
    EXPECT_THAT(finished.output, HasSubstr("resources/tenant should be flat in queues"));
    EXPECT_THAT(finished.output, HasSubstr("2 of 3 measurements"));
}

TEST(Sweep, DoesNotMeasureARequestThatFails) {
    const app::Finished finished = sweep_file(R"(
dimensions: {none: {quick: 1, full: 1}}
config: {tenancy: {header: true, trusted_proxy: true}}
cases: [request: GET /api/v1/resources/queues/missing])");
    EXPECT_FALSE(finished.succeeded());
    EXPECT_THAT(finished.output, HasSubstr("unexpected response 404"));
}

TEST(Sweep, RejectsMistakesInTheTable) {
    for (const char* yaml : {"cases: [request: GET /unknown]", "cases: [request: GET]",
                             "cases: [{request: GET /health, linear: [unknown]}]",
                             "cases: [{request: GET /health, lineal: []}]",
                             "cases: [request: GET /health, request: GET /health]",
                             "cases: [request: 'GET /api/v1/dlq?limit=${items}']",
                             "cases: [request: IDLE soon]", "cases: ["}) {
        EXPECT_THROW(Plan::parse(yaml), std::invalid_argument) << yaml;
    }
}

TEST(Sweep, ExpandsRepetitionsAndSavedResponses) {
    Variables variables;
    variables.set("n", 2);
    variables.save("batch", R"({"messages":[{"id":"a"},{"id":7}]})");
    EXPECT_EQ(variables.expand("[<${n}:${i}=${batch.messages.i.id}>] ${batch.messages.last.id}"),
              "[0=a,1=7] 7");
    EXPECT_THROW(variables.expand("${batch.messages.2.id}"), std::runtime_error);
}

TEST(Sweep, ALinearRouteMayNotGrowQuadratically) {
    const auto too_fast = [](Cost large) {
        return Growth{.linear = true, .small = {100, 1}, .large = large}.too_fast();
    };
    EXPECT_FALSE(too_fast({1'200, 12}));
    EXPECT_TRUE(too_fast({10'000, 12}));
    EXPECT_TRUE(too_fast({1'200, 100}));
}

TEST(Sweep, RowsMayGrowWithTheWorkAndPlansMayNot) {
    const auto too_fast = [](Cost large) {
        return Growth{.linear = true, .small = {100, 1, 20, 100}, .large = large}.too_fast();
    };
    EXPECT_FALSE(too_fast({100, 1, 40, 1'000}));
    EXPECT_TRUE(too_fast({100, 1, 200, 1'000}));
    EXPECT_TRUE(too_fast({100, 1, 40, 10'000}));
}

TEST(Sweep, AnIdleCaseIsJudgedByItsShareOfACore) {
    const auto too_fast = [](double cpu_ms) {
        return Growth{.small = {0, 10}, .large = {0, cpu_ms}, .idle_seconds = 60}.too_fast();
    };
    EXPECT_FALSE(too_fast(1'100));
    EXPECT_TRUE(too_fast(1'300));
}

} // namespace
} // namespace queen::bench::sweep
