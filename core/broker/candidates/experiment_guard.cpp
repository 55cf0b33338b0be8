#include "broker/candidates/experiment_guard.hpp"

#include "base/await.hpp"
#include "base/repeat.hpp"
#include "base/text/one_line.hpp"
#include "broker/candidates/counted_source.hpp"
#include "broker/candidates/experiment_verdict.hpp"
#include "broker/candidates/sources.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <cmath>
#include <iterator>

namespace queen::broker {
namespace {

using namespace store;

/// A starved customer also lowers the throughput. Waiting this long lets the stop name it.
constexpr std::size_t kMinThroughputPairs = 16;
constexpr std::uint64_t kMaxDeaths = 3;

struct StoredStop {
    std::string route, tenant, queue, reason;
    bool mixed;
    WallTime at;
};

// The lane of acks stays free while a harmful arm keeps the other connections busy.
const Query<void(Text route, Tenant, Text queue, Text reason, bool mixed)> kStopExperiment{
    "stop_experiment",
    "select queen.stop_experiment_v1($1, $2, $3, $4, $5)",
    {.lane = Lane::ack, .repeat = Repeat::once}};
const Query<std::vector<StoredStop>(std::vector<std::string> routes)> kExperimentStops{
    "experiment_stops",
    "select * from queen.experiment_stops_v1($1)",
    {.lane = Lane::ack, .repeat = Repeat::once}};

struct OthersGain {
    bool gains;
};
const Query<std::vector<OthersGain>(Uuid process, Text route, std::vector<std::string> groups,
                                    std::vector<std::int64_t> millionths)>
    kExchangeGains{"exchange_gains",
                   "select * from queen.exchange_gains_v1($1, $2, $3, $4)",
                   {.lane = Lane::ack, .repeat = Repeat::once}};

/// How many more messages a second arm b has delivered than arm a, in millionths. A pair in which
/// the group got nothing has no sample, and counts as no gain.
std::int64_t gain_of(const Experiment::GroupSamples& group, double elapsed_pairs) {
    const PairedSamples& throughput = group.samples[Experiment::kThroughput];
    return std::llround(1e6 * (throughput.mean(1) - throughput.mean(0)) *
                        static_cast<double>(throughput.size()) / std::max(elapsed_pairs, 1.0));
}

std::vector<Sources::Route> routes_to_guard(const Sources& sources) {
    std::vector<Sources::Route> routes = sources.table()->routes;
    std::erase_if(routes, [](const Sources::Route& route) {
        const auto& experiment = route.a->experiment;
        return !experiment || !experiment->criterion().guard || experiment->stop() != nullptr;
    });
    return routes;
}

} // namespace

std::optional<ExperimentStop> find_harm(const Experiment::Results& results,
                                        const std::array<std::string, 2>& sources,
                                        const std::vector<bool>& others_gain) {
    const ExperimentAnalysis analysis = analyze(results, sources);
    for (std::size_t i = 0; i < results.groups.size(); ++i) {
        const GroupAnalysis& group = analysis.groups[i];
        const bool judges_throughput =
            results.groups[i].samples.front().size() >= kMinThroughputPairs &&
            (i >= others_gain.size() || !others_gain[i]);
        const std::string& harm = group.missed_target.empty() && judges_throughput
                                      ? group.lower_throughput
                                      : group.missed_target;
        if (!harm.empty()) {
            return ExperimentStop{.source = sources[1],
                                  .tenant = results.groups[i].tenant,
                                  .queue = results.groups[i].queue,
                                  .reason = harm,
                                  .mixed = analysis.verdict.outcome ==
                                           ExperimentVerdict::Outcome::mixed};
        }
    }
    return std::nullopt;
}

std::string describe(const ExperimentStop& stop) {
    const std::string place = stop.queue.empty() ? "" : " because of the queue " + stop.queue;
    return "the guard has stopped " + stop.source +
           (stop.reason.empty() ? "" : place + ": " + stop.reason);
}

Task<> ExperimentGuard::run(Ticker& ticker, Workers& workers, const Clock& clock,
                            std::stop_token stop) {
    const auto round = [](ExperimentGuard* self, const Clock* time) -> Task<SteadyTime> {
        QUEEN_RUN(self->check()); // the next round makes up for one that fails
        co_return time->now() + kInterval;
    };
    return repeat_until_stopped(
        ticker, workers, clock,
        {std::bind_front(round, this, &clock), [](const auto&) {}, kInterval}, std::move(stop));
}

/// Stores a stop if this broker's results call for one.
Task<Result<void>> ExperimentGuard::judge(Experiment& experiment,
                                          std::array<std::string, 2> names) {
    const WallTime now = SystemClock::wall();
    const Experiment::Results results = experiment.results(now);
    if (results.groups.empty()) {
        co_return {};
    }
    const double pairs =
        std::chrono::duration<double>(now - experiment.start()) / (2 * experiment.period());
    std::vector<std::string> groups;
    std::vector<std::int64_t> gains;
    for (const Experiment::GroupSamples& group : results.groups) {
        groups.push_back(queue_key(group.tenant, group.queue) + kKeySeparator + group.group);
        gains.push_back(gain_of(group, pairs));
    }
    QUEEN_TRY(const auto rows,
              database_.run(kExchangeGains(process_, experiment.route(), groups, gains)));
    std::vector<bool> others_gain;
    std::ranges::transform(rows, std::back_inserter(others_gain), &OthersGain::gains);
    if (const auto harm = find_harm(results, names, others_gain)) {
        QUEEN_CHECK(database_.run(kStopExperiment(experiment.route(), harm->tenant, harm->queue,
                                                  harm->reason, harm->mixed)));
    }
    co_return {};
}

Task<Result<void>> ExperimentGuard::check() {
    const std::vector<Sources::Route> routes = routes_to_guard(sources_);
    if (routes.empty()) {
        co_return {};
    }
    std::vector<std::string> texts;
    for (const Sources::Route& route : routes) {
        Experiment& experiment = *route.a->experiment;
        texts.push_back(experiment.route());
        if (route.b->counted.deaths() >= route.earlier_deaths + kMaxDeaths) {
            const std::string reason = "its process has died three times";
            QUEEN_CHECK(database_.run(
                kStopExperiment(experiment.route(), kDefaultTenant, "", reason, false)));
        }
        const std::array names{route.a->name, route.b->name};
        QUEEN_CHECK(judge(experiment, names));
    }
    QUEEN_TRY(const auto stops, database_.run(kExperimentStops(texts)));
    for (const Sources::Route& route : routes) {
        Experiment& experiment = *route.a->experiment;
        const auto stored = std::ranges::find(stops, experiment.route(), &StoredStop::route);
        if (stored == stops.end()) {
            experiment.resume();
            continue;
        }
        const ExperimentStop stop{route.b->name,  stored->tenant, stored->queue,
                                  stored->reason, stored->mixed,  stored->at};
        experiment.halt(stop);
        halted_(one_line(describe(stop) + "; " + route.a->name + " serves the route " +
                         route.queue + " alone"));
    }
    co_return {};
}

} // namespace queen::broker
