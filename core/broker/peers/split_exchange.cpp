#include "broker/peers/split_exchange.hpp"

#include "base/await.hpp"
#include "base/text/one_line.hpp"
#include "broker/candidates/counted_source.hpp"
#include "broker/experiments/experiment.hpp"
#include "broker/experiments/guard.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <ranges>

namespace queen::broker {

struct SplitExchange::SplitRow {
    WallTime now;
    std::optional<WallTime> stopped_at;
    std::string tenant, queue, reason;
    bool mixed;
    // The other fields are those of an experiment.
    std::optional<WallTime> start;
    std::int64_t judged_pair;
    std::optional<std::int64_t> next_pair; ///< the first with counts that is not judged
    bool has_all_brokers;
    std::optional<WallTime> last_without_all;
};

namespace {

using namespace store;

constexpr std::uint64_t kMaxDeaths = 3;

struct SplitArgument {
    Text stop, route;
    std::optional<Text> experiment;
};
const Query<std::vector<SplitExchange::SplitRow>(std::vector<SplitArgument>)> kReadSplits{
    "read_splits", "select * from queen.read_splits_v1($1, $2, $3)", kExperimentQuery};
const Query<void(Text stop, Tenant, Text queue, Text reason, bool mixed)> kStopSplit{
    "stop_split", "select queen.stop_split($1, $2, $3, $4, $5)", kExperimentQuery};
const Query<bool(Text stop)> kLiftStop{"lift_stop", "select queen.lift_stop_v1($1)"};

std::vector<const Sources::Route*> splits_of(const Sources::Table& table) {
    std::vector<const Sources::Route*> splits;
    for (const Sources::Route& route : table.routes) {
        if (route.b) {
            splits.push_back(&route);
        }
    }
    return splits;
}

} // namespace

Task<Result<void>> SplitExchange::run_round(std::shared_ptr<const Sources::Table> table) {
    const std::vector<const Sources::Route*> splits = splits_of(*table);
    std::vector<SplitArgument> arguments;
    for (const Sources::Route* route : splits) {
        const auto& experiment = route->a->experiment;
        arguments.push_back({route->a->stop->id(), route->text,
                             experiment ? std::optional<Text>(experiment->id()) : std::nullopt});
    }
    std::erase_if(parts_, [&](const auto& entry) {
        return !std::ranges::contains(arguments, entry.first, &SplitArgument::experiment);
    });
    std::erase_if(earlier_deaths_, [&](const auto& entry) {
        return !std::ranges::contains(table->routes, entry.first, &Sources::Route::b);
    });
    if (splits.empty()) {
        co_return {};
    }

    const WallTime asked = SystemClock::wall();
    QUEEN_TRY(const auto rows, database_.run(kReadSplits(arguments)));
    const WallTime answered = SystemClock::wall();
    for (const auto& [route, row] : std::views::zip(splits, rows)) {
        if (route->a->experiment) {
            route->a->experiment->set_clock(row.now, asked, answered);
        }
        apply_stop(*route, row);
    }
    Result<void> outcome; // An error in one experiment must not hold up the others.
    for (std::size_t i = 0; i < splits.size(); ++i) {
        if (splits[i]->a->experiment) {
            const auto followed = co_await follow(*splits[i], rows.at(i));
            outcome = outcome ? followed : outcome;
        }
    }
    co_return outcome;
}

void SplitExchange::apply_stop(const Sources::Route& route, const SplitRow& row) const {
    const auto stop = row.stopped_at.transform([&](WallTime at) {
        return ExperimentStop{row.tenant, row.queue, row.reason, row.mixed, at};
    });
    if (route.a->stop->set(stop)) {
        stop_changed_(one_line(stop ? describe(*stop, route.b->name) + "; " + route.a->name +
                                          " serves the route " + route.queue + " alone"
                                    : "the stop of " + route.b->name + " on the route " +
                                          route.queue + " was lifted"));
    }
}

Task<Result<void>> SplitExchange::follow(const Sources::Route& route, const SplitRow& row) {
    Experiment& experiment = *route.a->experiment;
    Experiment::State state = experiment.state();
    if (state.start != row.start) {
        state = {.start = row.start};
    }
    state.has_all_brokers = row.has_all_brokers;
    experiment.set_state(state);

    const Schedule& schedule = experiment.design().schedule;
    Part& part = parts_[experiment.id()];
    if (const WallTime start = row.start.value_or(WallTime()); part.start != start) {
        part = {.start = start, .batch_at = schedule.last_batch(row.now), .unsent = {}};
    }
    QUEEN_CHECK(stop_if_dying(route));
    if (!row.stopped_at && (part.unsent || schedule.last_batch(row.now) != part.batch_at)) {
        part.batch_at = schedule.last_batch(row.now);
        QUEEN_CHECK(store_counts(experiment, part));
    }
    if (!row.stopped_at && row.next_pair &&
        *row.next_pair <= schedule.last_complete_pair(row.now)) {
        co_return co_await judge(route, row);
    }
    if (row.judged_pair != state.judged_pair) {
        QUEEN_TRY(auto stored, read_experiment(database_, experiment.id(), -1));
        if (stored && stored->start == state.start) {
            state.judged_pair = stored->judged_pair;
            state.totals = std::make_shared<ExperimentTotals>(std::move(stored->totals));
            experiment.set_state(std::move(state));
        }
    }
    co_return {};
}

Task<Result<void>> SplitExchange::stop_if_dying(const Sources::Route& route) {
    const std::uint64_t deaths = route.b->counted.deaths();
    std::uint64_t& earlier = earlier_deaths_.try_emplace(route.b, deaths).first->second;
    if (!route.a->stop->allows_arm_b()) {
        earlier = deaths;
    }
    if (route.a->experiment->design().criterion.guard && deaths >= earlier + kMaxDeaths) {
        QUEEN_CHECK(database_.run(kStopSplit(route.a->stop->id(), kDefaultTenant, "",
                                             "its process has died three times", false)));
    }
    co_return {};
}

Task<Result<void>> SplitExchange::store_counts(Experiment& experiment, Part& part) {
    if (part.unsent) {
        QUEEN_CHECK(add_counts(database_, experiment.id(), part.start, *part.unsent));
    }
    const CountsBatch& batch = part.unsent.emplace(experiment.take_counts());
    QUEEN_CHECK(add_counts(database_, experiment.id(), part.start, batch));
    part.unsent.reset();
    co_return {};
}

Task<Result<void>> SplitExchange::store_last_counts(std::shared_ptr<const Sources::Table> table) {
    for (const Sources::Route* route : splits_of(*table)) {
        const auto& experiment = route->a->experiment;
        if (experiment && route->a->stop->allows_arm_b() && parts_.contains(experiment->id())) {
            QUEEN_CHECK(store_counts(*experiment, parts_.at(experiment->id())));
        }
    }
    co_return {};
}

/// A stop is stored with the totals that call for it, and the next round applies it.
Task<Result<void>> SplitExchange::judge(const Sources::Route& route, const SplitRow& row) {
    Experiment& experiment = *route.a->experiment;
    const Design& design = experiment.design();
    const std::int64_t last_pair = design.schedule.last_complete_pair(row.now);
    QUEEN_TRY(auto stored, read_experiment(database_, experiment.id(), last_pair));
    if (!stored || stored->start != row.start || stored->counts.empty()) {
        co_return {};
    }
    for (auto& [pair, counts] : stored->counts) {
        const bool has_all_brokers =
            !row.last_without_all || design.schedule.pair_at(*row.last_without_all) < pair;
        stored->totals.add(std::move(counts), design, has_all_brokers);
    }
    const auto harm = design.criterion.guard
                          ? find_harm(analyze(stored->totals, design.criterion,
                                              {route.a->name, route.b->name}, row.has_all_brokers))
                          : std::nullopt;
    QUEEN_TRY(const bool is_first,
              store_totals(database_, experiment.id(), *stored, last_pair, harm));
    if (is_first) {
        experiment.set_state({row.start, last_pair,
                              std::make_shared<ExperimentTotals>(std::move(stored->totals)),
                              row.has_all_brokers});
    }
    co_return {};
}

Task<Result<bool>> lift_stop(store::Database& database, std::string id) {
    co_return co_await database.run(kLiftStop(id));
}

} // namespace queen::broker
