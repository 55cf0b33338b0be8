// Decides when the guard returns a route to arm a.
#pragma once
#include "broker/experiments/split_stop.hpp"
#include "broker/experiments/verdict.hpp"

namespace queen::broker {

/// The stop that an experiment calls for: arm b is clearly worse for a customer of some group, or
/// has a clearly lower throughput there.
std::optional<ExperimentStop> find_harm(const ExperimentAnalysis& analysis);

/// "the guard has stopped SOURCE because of the queue QUEUE: REASON"
std::string describe(const ExperimentStop& stop, const std::string& source);

} // namespace queen::broker
