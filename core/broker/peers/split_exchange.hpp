#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "broker/candidates/sources.hpp"
#include "broker/engine.hpp"
#include "broker/experiments/stored_experiment.hpp"

#include <functional>
#include <map>

namespace queen::broker {

/// Connects this broker's splits to the database. Each round reads their stops, stores the counts
/// of the periods that have ended, and judges the complete pairs unless another broker has.
/// @thread one call at a time, on a worker
class SplitExchange {
public:
    /// Receives a line for the log when a stop begins or is lifted.
    using StopChanged = std::function<void(const std::string&)>;

    SplitExchange(store::Database& database, StopChanged stop_changed)
        : database_(database), stop_changed_(std::move(stop_changed)) {}

    /// It calls the database only if the table has a split.
    Task<Result<void>> run_round(std::shared_ptr<const Sources::Table> table);
    /// Stores all counts, before the broker stops.
    Task<Result<void>> store_last_counts(std::shared_ptr<const Sources::Table> table);

    struct SplitRow;

private:
    /// What this broker owes to one experiment.
    struct Part {
        WallTime start{};
        WallTime batch_at{};               ///< see Schedule::last_batch()
        std::optional<CountsBatch> unsent; ///< is sent again after an error
    };
    /// The deaths of a source before its split was last allowed to use it.
    using EarlierDeaths = std::map<std::shared_ptr<const Serving>, std::uint64_t>;

    void apply_stop(const Sources::Route& route, const SplitRow& row) const;
    Task<Result<void>> stop_if_dying(const Sources::Route& route);
    Task<Result<void>> follow(const Sources::Route& route, const SplitRow& row);
    Task<Result<void>> store_counts(Experiment& experiment, Part& part);
    Task<Result<void>> judge(const Sources::Route& route, const SplitRow& row);

    store::Database& database_;
    const StopChanged stop_changed_;
    std::map<std::string, Part> parts_; ///< by the id of the experiment
    EarlierDeaths earlier_deaths_;      ///< by arm b
};

/// Ends a stop, and starts the experiments that it has stopped from zero.
/// @return false if there is no such stop
Task<Result<bool>> lift_stop(store::Database& database, std::string id);

} // namespace queen::broker
