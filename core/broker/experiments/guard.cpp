#include "broker/experiments/guard.hpp"

namespace queen::broker {
namespace {

/// A starved customer also lowers the throughput. Waiting this long lets the stop name it.
constexpr std::size_t kMinThroughputPairs = 16;

} // namespace

std::optional<ExperimentStop> find_harm(const ExperimentAnalysis& analysis) {
    for (const GroupAnalysis& group : analysis.groups) {
        const bool judges_throughput =
            group.totals->samples[ExperimentMetric::kThroughput].size() >= kMinThroughputPairs;
        const std::string& harm = group.missed_target.empty() && judges_throughput
                                      ? group.lower_throughput
                                      : group.missed_target;
        if (!harm.empty()) {
            return ExperimentStop{.tenant = std::get<0>(group.key),
                                  .queue = std::get<1>(group.key),
                                  .reason = harm,
                                  .mixed = analysis.verdict.outcome ==
                                           ExperimentVerdict::Outcome::mixed};
        }
    }
    return std::nullopt;
}

std::string describe(const ExperimentStop& stop, const std::string& source) {
    const std::string place = stop.queue.empty() ? "" : " because of the queue " + stop.queue;
    return "the guard has stopped " + source +
           (stop.reason.empty() ? "" : place + ": " + stop.reason);
}

} // namespace queen::broker
