#include "broker/peers/cluster_routes.hpp"

#include "base/await.hpp"
#include "base/repeat.hpp"
#include "base/text/one_line.hpp"
#include "broker/experiments/experiment.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;

constexpr std::chrono::seconds kRoundInterval{1};
constexpr std::chrono::seconds kReportInterval{10};
/// The time for reloading one broker after the other.
constexpr std::chrono::minutes kToleratedDifference{2};

struct RouteArgument {
    std::string name, digest;
    std::optional<std::string> tenant{}, pattern{}, source_b{}, stop{}, experiment{};
    QUEEN_SQL_ROW(broker_route, name, digest, tenant, pattern, source_b, stop, experiment)
};
struct BrokerRow {
    WallTime now;
    std::string broker;
    std::vector<std::string> names, digests;
};
const Query<std::vector<BrokerRow>(Uuid process, Text server_id, Text address,
                                   std::vector<RouteArgument>)>
    kReportRoutes{"report_routes",
                  "select * from queen.report_routes_v1($1, $2, $3, $4)",
                  {.repeat = Repeat::once}};
const Query<void(Uuid process)> kWithdrawRoutes{
    "withdraw_routes", "select queen.withdraw_routes_v1($1)", {.repeat = Repeat::once}};

/// A report that waits for a connection holds up the round of the splits.
Lane lane_of(const Sources::Table& table) {
    const auto is_split = [](const Sources::Route& route) { return route.b != nullptr; };
    return std::ranges::any_of(table.routes, is_split) ? kExperimentQuery.lane : Lane::admin;
}

std::vector<RouteArgument> routes_of(const Sources::Table& table) {
    std::vector<RouteArgument> routes;
    for (const Sources::Route& route : table.routes) {
        RouteArgument& added = routes.emplace_back(route.queue, route.digest);
        added.pattern = route.queue;
        if (!route.tenant.empty()) {
            added.name += " of the tenant " + route.tenant;
            added.tenant = route.tenant;
        }
        if (route.b) {
            added.source_b = route.b->name;
            added.stop = route.b->stop->id();
        }
        if (route.a->experiment) {
            added.experiment = route.a->experiment->id();
        }
    }
    routes.push_back({"(keyed)", table.entry(table.keyed->name).content});
    routes.push_back({"(default)", table.entry(table.fallback->name).content});
    return routes;
}

} // namespace

ClusterRoutes::ClusterRoutes(Dependencies dependencies)
    : with_(std::move(dependencies)), turn_(with_.workers),
      splits_(with_.database, with_.stop_changed) {}

Task<> ClusterRoutes::run(std::stop_token stop) {
    return repeat_until_stopped(with_.ticker, with_.workers, with_.clock,
                                {[this] { return run_round(); }, with_.warn, kRoundInterval},
                                std::move(stop));
}

/// The next round makes up for one that fails.
Task<SteadyTime> ClusterRoutes::run_round() {
    const auto turn = co_await turn_.lock();
    const SteadyTime now = with_.clock.now();
    if (!has_left_) {
        const auto table = with_.sources.table();
        if (now >= next_report_) {
            std::ignore = co_await report(table);
        }
        const auto exchanged = co_await splits_.run_round(table);
        if (!exchanged && errors_.allow("splits", now)) {
            with_.warn("cannot exchange the counts and stops of splits: " +
                       exchanged.error().message);
        }
    }
    co_return now + kRoundInterval;
}

Task<Result<ClusterRoutes::Others>> ClusterRoutes::announce() {
    const auto turn = co_await turn_.lock();
    const auto table = with_.sources.table();
    next_report_ = SteadyTime::min();
    QUEEN_TRY(Others others, report(table));
    QUEEN_CHECK(splits_.run_round(table));
    co_return others;
}

Task<Result<void>> ClusterRoutes::leave() {
    const auto turn = co_await turn_.lock();
    has_left_ = true;
    QUEEN_CHECK(splits_.store_last_counts(with_.sources.table()));
    co_return co_await with_.database.run(kWithdrawRoutes(with_.process));
}

Task<Result<bool>> ClusterRoutes::lift(std::string stop) {
    const auto turn = co_await turn_.lock();
    QUEEN_TRY(const bool lifted, lift_stop(with_.database, std::move(stop)));
    std::ignore = co_await splits_.run_round(with_.sources.table());
    co_return lifted;
}

Task<Result<ClusterRoutes::Others>>
ClusterRoutes::report(std::shared_ptr<const Sources::Table> table) {
    QUEEN_TRY(const auto rows, with_.database.run(kReportRoutes(with_.process, with_.server_id,
                                                                with_.address, routes_of(*table))
                                                      .in(lane_of(*table))));
    next_report_ = with_.clock.now() + kReportInterval;
    std::vector<BrokerRoutes> brokers; // this one is the first
    Others others{.count = rows.size() - 1, .differing = {}};
    for (const BrokerRow& row : rows) {
        brokers.push_back({row.broker, row.names, row.digests});
        if (row.digests != rows.front().digests) {
            others.differing.push_back(row.broker);
        }
    }
    note(find_differences(brokers), rows.at(0).now);
    co_return others;
}

void ClusterRoutes::note(std::vector<RouteDifference> differences, WallTime now) {
    std::erase_if(differing_since_, [&](const auto& entry) {
        return !std::ranges::contains(differences, entry.first, &RouteDifference::route);
    });
    const std::vector<Warning> earlier = warnings();
    std::vector<Warning> current;
    for (RouteDifference& difference : differences) {
        const WallTime since = differing_since_.try_emplace(difference.route, now).first->second;
        if (now - since < kToleratedDifference) {
            continue;
        }
        const auto is_same = [&](const Warning& old) {
            return old.difference.route == difference.route;
        };
        if (std::ranges::none_of(earlier, is_same)) {
            with_.warn(one_line(describe(difference)));
        }
        current.push_back({std::move(difference), since});
    }
    const std::lock_guard lock(mutex_);
    warnings_ = std::move(current);
}

std::vector<ClusterRoutes::Warning> ClusterRoutes::warnings() const {
    const std::lock_guard lock(mutex_);
    return warnings_;
}

} // namespace queen::broker
