// From the candidates section of a configuration to the source that a pop gets.
#include "broker/candidates/counted_source.hpp"
#include "broker/experiments/experiment.hpp"
#include "broker/experiments/split_stop.hpp"
#include "broker/peers/route_differences.hpp"
#include "pluginhost/reseed_gate.hpp"
#include "settings/changes.hpp"
#include "settings/routes.hpp"
#include "support/idle_source.hpp"

#include <fnmatch.h>
#include <gmock/gmock.h>

#include <random>

namespace queen {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

auto load(const std::string& yaml, settings::Environment environment = {}) {
    environment["HOME"] = "/";
    return settings::load_text("q.yaml", yaml, environment, {});
}

std::string routes(const std::string& entries) {
    return "candidates: {routes: [" + entries + "]}";
}

TEST(RouteSyntax, PatternsMatchLikeFnmatchButOnlyTheStarIsSpecial) {
    std::mt19937 random(1);
    const auto word = [&](std::string_view alphabet) {
        std::string text(random() % 8, ' ');
        std::ranges::generate(text, [&] { return alphabet[random() % alphabet.size()]; });
        return text;
    };
    for (int i = 0; i < 20'000; ++i) {
        const auto pattern = word("ab*");
        const auto name = word("ab");
        ASSERT_EQ(settings::matches_pattern(pattern, name),
                  fnmatch(pattern.c_str(), name.c_str(), 0) == 0)
            << pattern << " " << name;
    }
    EXPECT_FALSE(settings::matches_pattern("a?", "ab"));
    EXPECT_FALSE(settings::matches_pattern("A*", "ab"));
    EXPECT_TRUE(settings::matches_pattern("[a]*", "[a]/b"));
}

TEST(RouteSyntax, EachMistakeGivesOneError) {
    const std::pair<const char*, const char*> cases[] = {
        {"orders", "1:23: candidates.routes: expected a map"},
        {"{source: hotlist}", "queue is missing"},
        {"{queue: [a], source: hotlist}", "queue must be a string"},
        {"{queue: '', source: hotlist}", "1:31: candidates.routes: queue"},
        {"{queue: a}", "exactly one of source and split"},
        {"{queue: a, source: hotlist, split: {}}", "exactly one of source and split"},
        {"{queue: a, queue: b, source: hotlist}", "queue is repeated"},
        {"{queue: a, source: hotlist, group: g}", "\"group\" is unknown"},
        {"{queue: a, source: hotlist, tenant: acme}", "tenant must be a UUID"},
        {"{queue: a, source: absent}", "absent is not a configured plugin"},
        {"{queue: a, split: 50}", "expected a map of a, b, percent"},
        {"{queue: a, split: {a: hotlist}}", "b is missing"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, percent: 101}}", "from 0 to 100"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 30}}", "from 100ms to 1d"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 0s}}", "from 100ms to 1d"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, keys: gold/*}}", "keys needs a period"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 1s, keys: a*b}}", "ends with *"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 1s, keys: a, decide: lag}}",
         "no other metric"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, targets: [p95=1s]}}", "needs a period"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: [p95=1s], keys: a}}",
         "excludes keys and decide"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: [p95=5s]}}",
         "it needs period: 15s"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: [p95=9h]}}",
         "the longest period"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: [fast]}}", "percentile"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: []}}", "percentile"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: ['*/a:p95=1s']}}",
         "ends with *"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, guard: true}}", "needs targets"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 9s, targets: p50=1s, guard: 2}}",
         "true or false"},
        {"{queue: a, split: {a: hotlist, b: sqlscan, period: 1s, percent: 5}}", "not both"}};
    for (const auto& [entry, message] : cases) {
        const auto loaded = load(routes(entry));
        ASSERT_FALSE(loaded) << entry;
        EXPECT_THAT(loaded.error(), ElementsAre(HasSubstr(message)));
    }
}

TEST(RouteSyntax, AnUnreachableRouteGivesAWarning) {
    const std::string wide = "{queue: a*, source: hotlist},";
    const std::string narrow = "{queue: ab*, source: sqlscan},";
    EXPECT_THAT(load(routes(wide + narrow)).value().warnings, ElementsAre(HasSubstr("never used")));
    EXPECT_THAT(load(routes(narrow + wide)).value().warnings, IsEmpty());
}

// Results and the stops of schema 13 are stored under this text, and it seeds the order of the
// arms.
TEST(RouteSyntax, TheTextOfAGuardedRouteStaysTheSame) {
    const auto loaded = load(routes("{split: {guard: true, targets: 'gold/*:p95=5s,p50=1s', "
                                    "period: 30000ms, b: sqlscan, a: hotlist}, queue: exports}"));
    EXPECT_EQ(settings::format_route(loaded.value().settings.routes.at(0)),
              R"({queue: "exports", split: {a: hotlist, b: sqlscan, period: 30s, )"
              R"(targets: ["gold/*:p95=5s", "p50=1s"], guard: true}})");
}

TEST(RouteSyntax, ARouteMayNameFairshareWithoutListingIt) {
    const auto loaded =
        load("candidates: {default: sqlscan, routes: [{queue: a, source: fairshare}]}");
    EXPECT_EQ(loaded.value().settings.plugins.back().path, "fairshare.so");
}

TEST(RouteSyntax, DisablingTheHotListOverridesTheRoutes) {
    const auto loaded = load(routes("{queue: a, source: hotlist}"), {{"QUEEN_HOTLIST", "0"}});
    EXPECT_THAT(loaded.value().settings.routes, IsEmpty());
}

TEST(ExtraPlugins, AddToTheListOrReplaceTheEntryOfTheSameName) {
    const auto loaded = load("extra_plugins: [{name: x, path: x.so}, {name: sqlscan, path: y.so}]");
    std::vector<std::string> paths;
    for (const auto& plugin : loaded.value().settings.plugins) {
        paths.push_back(plugin.path);
    }
    EXPECT_THAT(paths, ElementsAre("hotlist.so", "y.so", "timers.so", "x.so", "fairshare.so"));
}

TEST(Changes, IncludeSecretsMaskedButNotAGeneratedServerIdOrAnotherSpelling) {
    const auto with = [](char key, const std::string& wait) {
        return load("encryption: {key: " + std::string(64, key) + "}\nlimits: {max_wait: " + wait +
                    "}")
            .value()
            .effective;
    };
    const auto changes = settings::compare(with('a', "1m"), with('b', "60s"));
    ASSERT_EQ(changes.size(), 1U);
    EXPECT_EQ(changes[0].option, "encryption.key");
    EXPECT_EQ(changes[0].to, "***");
}

class Routing : public testing::Test {
protected:
    void load_routes(const std::string& entries) {
        sources_.replace(entries_, "hotlist", load(routes(entries)).value().settings.routes);
    }
    /// As if the database had no stop.
    void route(const std::string& entries) {
        load_routes(entries);
        for (const auto table = sources_.table(); const auto& each : table->routes) {
            if (each.b) {
                each.b->stop->set(std::nullopt);
            }
        }
    }
    void split(int percent) {
        route("{queue: '*', split: {a: hotlist, b: sqlscan, percent: " + std::to_string(percent) +
              "}}");
    }
    broker::ServingPtr serving(std::string_view queue, std::string_view tenant = "t") const {
        return sources_.serving({{queue, tenant, queue}, "g"});
    }
    broker::Sources::Route first_route() const { return sources_.table()->routes.at(0); }

    std::vector<broker::Sources::Entry> entries_{{"hotlist", std::make_shared<test::IdleSource>()},
                                                 {"sqlscan", std::make_shared<test::IdleSource>()}};
    broker::Sources sources_{entries_, "hotlist", [](auto key) { return key == "windowed"; }};
};

TEST_F(Routing, TheFirstMatchWins) {
    route("{queue: audit.eu, tenant: 00000000-0000-0000-0000-00000000000A, source: hotlist},"
          "{queue: audit.*, source: sqlscan}");
    EXPECT_EQ(serving("audit.eu", "00000000-0000-0000-0000-00000000000a")->name, "hotlist");
    EXPECT_EQ(serving("audit.eu")->name, "sqlscan");
    EXPECT_EQ(serving("orders")->name, "hotlist");
}

TEST_F(Routing, ASplitGivesArmBItsShare) {
    for (const int percent : {0, 10, 50, 100}) {
        split(percent);
        for (int i = 0; i < 10'000; ++i) {
            serving("orders");
        }
        const auto b = first_route().b->cost.polls.value();
        EXPECT_NEAR(static_cast<double>(b), percent * 100, percent % 100 == 0 ? 0 : 150);
        EXPECT_EQ(first_route().a->cost.polls.value() + b, 10'000U);
    }
}

TEST_F(Routing, AnExperimentGivesOneArmEveryPollAndLastsUntilItChanges) {
    const std::string entry = "{queue: '*', split: {a: hotlist, b: sqlscan, period: ";
    route(entry + "1d}}");
    const auto experiment = first_route().a->experiment;
    for (int i = 0; i < 100; ++i) {
        const std::size_t before = experiment->design().schedule.arm_at(SystemClock::wall());
        const std::size_t arm = serving("orders")->arm;
        ASSERT_TRUE(arm == before ||
                    arm == experiment->design().schedule.arm_at(SystemClock::wall()));
    }
    route(entry + "24h}}");
    EXPECT_EQ(first_route().b->experiment, experiment);
    route(entry + "1h}}");
    EXPECT_EQ(first_route().b->experiment->design().schedule.period(), std::chrono::hours(1));
    split(50);
    EXPECT_EQ(first_route().b->experiment, nullptr);
}

TEST_F(Routing, ArmBServesOnlyWhileTheDatabaseIsKnownToHaveNoStop) {
    load_routes("{queue: '*', split: {a: hotlist, b: sqlscan, percent: 100}}");
    EXPECT_EQ(serving("orders")->name, "hotlist");
    EXPECT_FALSE(first_route().a->stop->set(std::nullopt));
    EXPECT_EQ(serving("orders")->name, "sqlscan");
    EXPECT_TRUE(first_route().a->stop->set(broker::ExperimentStop()));
    EXPECT_EQ(serving("orders")->name, "hotlist");
}

TEST_F(Routing, AStopBelongsToThePatternTheTenantAndTheContentOfArmB) {
    const auto stop_of = [&](const std::string& place, const std::string& split) {
        route("{" + place + ", split: {" + split + "}}");
        return first_route().a->stop->id();
    };
    entries_[1].content = "first";
    const std::string stop = stop_of("queue: q", "a: hotlist, b: sqlscan");
    EXPECT_EQ(stop, "518b461e6bb84ad6982cddfb5dc92eda") << "it is stored";
    EXPECT_EQ(stop_of("queue: q", "a: sqlscan, b: sqlscan, period: 9s, targets: p95=1s"), stop);
    EXPECT_NE(stop_of("queue: q*", "a: hotlist, b: sqlscan"), stop);
    EXPECT_NE(
        stop_of("queue: q, tenant: 00000000-0000-0000-0000-00000000000a", "a: hotlist, b: sqlscan"),
        stop);
    entries_[0].content = std::exchange(entries_[1].content, "second");
    EXPECT_NE(stop_of("queue: q", "a: hotlist, b: sqlscan"), stop);
    EXPECT_EQ(stop_of("queue: q", "a: sqlscan, b: hotlist"), stop);
}

TEST(RouteDifferences, NameTheRouteAndGroupTheBrokers) {
    std::vector<broker::BrokerRoutes> brokers{{"c", {"a*", "ab"}, {"1", "2"}},
                                              {"b", {"a*", "ab"}, {"1", "2"}},
                                              {"a", {"a*", "ab"}, {"1", "2"}}};
    EXPECT_THAT(broker::find_differences(brokers), IsEmpty());
    brokers[2] = {"a", {"new", "a*", "ab"}, {"3", "1", "2"}};
    ASSERT_EQ(broker::find_differences(brokers).size(), 1U);
    EXPECT_THAT(describe(broker::find_differences(brokers)[0]),
                HasSubstr("route new or its sources: one version is on b, c, and another on a;"));
    brokers[2] = {"a", {"ab", "a*"}, {"2", "1"}};
    EXPECT_EQ(broker::find_differences(brokers).size(), 2U) << "their order differs";
}

TEST_F(Routing, AQueueWithAWindowStaysOutOfASplit) {
    split(100);
    EXPECT_EQ(serving("windowed")->name, "hotlist");
    EXPECT_EQ(first_route().a->cost.polls.value(), 0U);
}

TEST_F(Routing, CountersLastUntilTheSplitOrTheSourceChanges) {
    split(100);
    serving("orders");
    split(100);
    EXPECT_EQ(first_route().b->cost.polls.value(), 1U);
    split(99);
    EXPECT_EQ(first_route().b->cost.polls.value(), 0U);
    EXPECT_EQ(first_route().b->counted.cost().polls.value(), 1U);
    entries_[1].source = std::make_shared<test::IdleSource>();
    split(99);
    EXPECT_EQ(first_route().b->counted.cost().polls.value(), 0U);
}

TEST_F(Routing, AReplacedSourceLivesAsLongAsItsLastPoll) {
    const std::weak_ptr old = entries_[0].source;
    auto poll = serving("orders");
    entries_[0].source = std::make_shared<test::IdleSource>();
    route("");
    EXPECT_FALSE(old.expired());
    poll.reset();
    EXPECT_TRUE(old.expired());
}

TEST(ReseedGate, HoldsEarlyRequestsAndDropsLateOnes) {
    std::vector<std::string> groups;
    pluginhost::ReseedGate gate(
        [&](auto, const plugin::Scope& scope, auto...) { groups.emplace_back(scope.group); });
    const auto request = [&](const std::string& group) { gate.request("s", {{}, group}, 1, {}); };
    request("early");
    EXPECT_THAT(groups, IsEmpty());
    gate.open();
    request("loaded");
    gate.close();
    request("late");
    EXPECT_THAT(groups, ElementsAre("early", "loaded"));
}

} // namespace
} // namespace queen
