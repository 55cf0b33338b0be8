#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/candidates/experiment.hpp"
#include "broker/engine.hpp"
#include "model/uuid7.hpp"

#include <functional>
#include <optional>

namespace queen::broker {

class Sources;

/// The stop that an experiment's results call for: arm b is clearly worse for a customer of some
/// group, or has a clearly lower throughput there.
/// @param sources the names of the sources of arms a and b
/// @param others_gain by group, whether the other brokers deliver more with arm b. This broker's
/// throughput then shows only that b has moved pops to them. Empty without other brokers.
std::optional<ExperimentStop> find_harm(const Experiment::Results& results,
                                        const std::array<std::string, 2>& sources,
                                        const std::vector<bool>& others_gain = {});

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
    Task<Result<void>> judge(Experiment& experiment, std::array<std::string, 2> names);

    store::Database& database_;
    const Sources& sources_;
    const Halted halted_;
    const Uuid process_ = Uuid7().next();
};

} // namespace queen::broker
