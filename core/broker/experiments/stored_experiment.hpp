// The counts and the totals of an experiment in PostgreSQL. Each group has rows of its own, so that
// they go with their tenant.
#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/experiments/split_stop.hpp"
#include "broker/experiments/totals.hpp"
#include "model/uuid7.hpp"
#include "store/query.hpp"

namespace queen::broker {

/// The lane of acks stays free while a harmful arm keeps the other connections busy.
inline constexpr store::QueryOptions kExperimentQuery{.lane = store::Lane::ack,
                                                      .repeat = store::Repeat::once};

/// Counts in their stored form. A batch counts once, however often it is sent.
struct CountsBatch {
    struct Row {
        std::int64_t pair;
        std::string tenant, queue, json;
    };

    explicit CountsBatch(const CountsByPair& counts);

    Uuid id = Uuid7().next();
    std::vector<Row> rows;
    std::vector<std::int64_t> left_out_pairs;
};

struct StoredExperiment {
    WallTime start;
    std::int64_t judged_pair;
    ExperimentTotals totals;
    CountsByPair counts; ///< of all brokers, for pairs after `judged_pair`
};

/// Ignores the pairs that are judged, and everything if the experiment has started again.
Task<Result<void>> add_counts(store::Database& database, const std::string& id, WallTime start,
                              const CountsBatch& batch);

/// Reads the totals, and the counts up to `last_pair`.
Task<Result<std::optional<StoredExperiment>>>
read_experiment(store::Database& database, const std::string& id, std::int64_t last_pair);

/// Replaces the totals that were read as `read` by those that it has now, up to `last_pair`.
/// @return false if another broker has been first
Task<Result<bool>> store_totals(store::Database& database, const std::string& id,
                                const StoredExperiment& read, std::int64_t last_pair,
                                const std::optional<ExperimentStop>& stop);

} // namespace queen::broker
