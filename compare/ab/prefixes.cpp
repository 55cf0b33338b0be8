#include "ab/prefixes.hpp"

#include "base/estimate.hpp"
#include "model/names.hpp"

#include <algorithm>

namespace queen::bench::ab {

std::vector<PrefixRow> prefix_rows(const Case& test) {
    std::map<std::pair<std::string, std::string>, std::array<std::vector<Round::Part>, 2>> samples;
    for (const std::size_t side : {0U, 1U}) {
        for (const Round& round : test.outcomes[side].rounds) {
            for (const auto& [key, part] : round.parts) {
                samples[key][side].push_back(part);
            }
        }
    }
    std::vector<PrefixRow> rows;
    for (const auto& [key, sides] : samples) {
        PrefixRow& row = rows.emplace_back(PrefixRow{key.first, key.second});
        for (const std::size_t side : {0U, 1U}) {
            Round::Part mean;
            for (const Round::Part& part : sides[side]) {
                mean.share += part.share / static_cast<double>(test.outcomes[side].rounds.size());
                mean.time += part.time / static_cast<double>(test.outcomes[side].rounds.size());
                mean.p50_ms += part.p50_ms / static_cast<double>(sides[side].size());
                mean.p95_ms += part.p95_ms / static_cast<double>(sides[side].size());
                mean.p99_ms += part.p99_ms / static_cast<double>(sides[side].size());
            }
            row.sides[side] = sides[side].empty() ? std::nullopt : std::optional(mean);
        }
    }
    std::ranges::stable_sort(rows, std::greater{}, [](const PrefixRow& row) {
        return row.sides[0].value_or(Round::Part{}).share;
    });
    rows.resize(rows.size() > 1 ? rows.size() : 0);
    return rows;
}

std::vector<std::vector<std::string>> prefix_table(const Experiment& experiment, const Case& test) {
    constexpr std::array kColumns{
        std::pair{" share (%)", &Round::Part::share}, std::pair{" p50 (ms)", &Round::Part::p50_ms},
        std::pair{" p99 (ms)", &Round::Part::p99_ms}, std::pair{" time (%)", &Round::Part::time}};
    std::vector<std::vector<std::string>> table{{"group", "customer"}};
    for (const auto& column : kColumns) {
        for (const Side& side : experiment.sides) {
            table.front().push_back(side.label + column.first);
        }
    }
    const char* unnamed = test.workload.noisy_partitions > 0 ? "(other customers)" : "(none)";
    for (const PrefixRow& row : prefix_rows(test)) {
        auto& cells = table.emplace_back();
        cells = {row.group == kQueueModeGroup ? "-" : row.group,
                 row.prefix.empty() ? unnamed : row.prefix};
        for (const auto& column : kColumns) {
            for (const auto& part : row.sides) {
                cells.push_back(part ? format_number((*part).*column.second) : "-");
            }
        }
    }
    table.resize(table.size() > 1 ? table.size() : 0);
    return table;
}

} // namespace queen::bench::ab
