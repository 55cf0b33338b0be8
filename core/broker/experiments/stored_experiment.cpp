#include "broker/experiments/stored_experiment.hpp"

#include "base/await.hpp"
#include "base/json/fields.hpp"
#include "store/database.hpp"

#include <ranges>

namespace queen::broker {
namespace {

using namespace store;

struct CountsArgument {
    std::int64_t pair;
    Tenant tenant;
    Text queue, json;
};
const Query<void(Text id, WallTime start, Uuid batch, std::vector<CountsArgument>,
                 std::vector<std::int64_t> left_out_pairs)>
    kAddCounts{"add_experiment_counts",
               "select queen.add_experiment_counts_v1($1, $2, $3, $4, $5, $6, $7, $8)",
               kExperimentQuery};

struct ExperimentRow {
    WallTime start;
    std::int64_t judged_pair;
    std::string omissions;
    std::vector<std::string> totals;
    std::vector<std::int64_t> pairs;
    std::vector<std::string> counts; ///< one for each of `pairs`
    std::vector<std::int64_t> left_out_pairs;
};
const Query<std::optional<ExperimentRow>(Text id, std::int64_t last_pair)> kReadExperiment{
    "read_experiment", "select * from queen.read_experiment_v1($1, $2)", kExperimentQuery};

struct TotalsArgument {
    Tenant tenant;
    Text queue;
    std::string json;
};
const Query<bool(Text id, WallTime start, std::int64_t judged_pair, std::int64_t last_pair,
                 Text omissions, std::vector<TotalsArgument>, std::optional<Text> stop)>
    kStoreTotals{"store_experiment_totals",
                 "select queen.store_experiment_totals($1, $2, $3, $4, $5, $6, $7, $8, $9)",
                 kExperimentQuery};

Result<StoredExperiment> decode(const ExperimentRow& row) {
    const auto omissions = json::from_text<Omissions>(row.omissions);
    if (!omissions) {
        return fail(omissions.error());
    }
    StoredExperiment stored{row.start, row.judged_pair, {.omissions = *omissions}, {}};
    for (const std::string& text : row.totals) {
        auto group = json::from_text<std::pair<GroupKey, GroupTotals>>(text);
        if (!group) {
            return fail(group.error());
        }
        stored.totals.groups.insert(std::move(*group));
    }
    for (const auto& [pair, text] : std::views::zip(row.pairs, row.counts)) {
        auto group = json::from_text<std::pair<GroupKey, GroupCounts>>(text);
        if (!group) {
            return fail(group.error());
        }
        stored.counts[pair].add(group->first, std::move(group->second));
    }
    for (const std::int64_t pair : row.left_out_pairs) {
        stored.counts[pair].is_left_out = true;
    }
    return stored;
}

} // namespace

CountsBatch::CountsBatch(const CountsByPair& counts) {
    for (const auto& [pair, of_pair] : counts) {
        if (of_pair.is_left_out) {
            left_out_pairs.push_back(pair);
            continue;
        }
        for (const auto& group : of_pair.groups) {
            const auto& [tenant, queue, name] = group.first;
            rows.push_back({pair, tenant, queue, json::to_text(group)});
        }
    }
}

Task<Result<void>> add_counts(Database& database, const std::string& id, WallTime start,
                              const CountsBatch& batch) {
    if (batch.rows.empty() && batch.left_out_pairs.empty()) {
        co_return {};
    }
    std::vector<CountsArgument> rows;
    rows.reserve(batch.rows.size());
    for (const CountsBatch::Row& row : batch.rows) {
        rows.push_back({row.pair, row.tenant, row.queue, row.json});
    }
    co_return co_await database.run(kAddCounts(id, start, batch.id, rows, batch.left_out_pairs));
}

Task<Result<std::optional<StoredExperiment>>>
read_experiment(Database& database, const std::string& id, std::int64_t last_pair) {
    QUEEN_TRY(const auto row, database.run(kReadExperiment(id, last_pair)));
    if (!row) {
        co_return std::nullopt;
    }
    co_return decode(*row);
}

Task<Result<bool>> store_totals(Database& database, const std::string& id,
                                const StoredExperiment& read, std::int64_t last_pair,
                                const std::optional<ExperimentStop>& stop) {
    std::vector<TotalsArgument> groups;
    for (const auto& group : read.totals.groups) {
        const auto& [tenant, queue, name] = group.first;
        groups.push_back({tenant, queue, json::to_text(group)});
    }
    const auto stop_text = stop.transform([](const ExperimentStop& found) {
        return json::to_text(std::tie(found.tenant, found.queue, found.reason, found.mixed));
    });
    const std::string omissions = json::to_text(read.totals.omissions);
    co_return co_await database.run(
        kStoreTotals(id, read.start, read.judged_pair, last_pair, omissions, groups, stop_text));
}

} // namespace queen::broker
