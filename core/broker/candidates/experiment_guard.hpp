#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/candidates/experiment.hpp"
#include "broker/engine.hpp"

#include <functional>
#include <optional>

namespace queen::broker {

class Sources;

/// The stop that an experiment's results call for: arm b is clearly worse for a customer of some
/// group, or has a clearly lower throughput there.
/// @param sources the names of the sources of arms a and b
std::optional<ExperimentStop> find_harm(const Experiment::Results& results,
                                        const std::array<std::string, 2>& sources);

/// "the guard has stopped X on QUEUE: REASON"
std::string describe(const ExperimentStop& stop);

/// Returns the routes with a guard to arm a when arm b does harm. Each broker judges its own pops.
/// The first to decide stores the stop, and every broker halts once it has read it.
/// @thread run() on a worker
class ExperimentGuard {
public:
    static constexpr std::chrono::seconds kInterval{1};
    /// Receives a line for the log after an experiment was halted.
    using Halted = std::function<void(const std::string&)>;

    ExperimentGuard(store::Database& database, const Sources& sources, Halted halted)
        : database_(database), sources_(sources), halted_(std::move(halted)) {}

    Task<> run(Ticker& ticker, Workers& workers, const Clock& clock, std::stop_token stop);
    /// One round. It calls the database only while a guarded experiment has not been halted.
    Task<Result<void>> check();

private:
    store::Database& database_;
    const Sources& sources_;
    const Halted halted_;
};

} // namespace queen::broker
