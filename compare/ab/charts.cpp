#include "ab/charts.hpp"

#include "ab/analysis.hpp"
#include "cli/text_table.hpp"
#include "reports/canvas.hpp"

#include <Poco/URI.h>

#include <algorithm>
#include <cmath>

namespace queen::bench::ab {
namespace {

using namespace reports;

std::vector<std::string> legend_of(const Experiment& experiment) {
    return {experiment.sides[0].label, experiment.sides[1].label};
}

Axis value_axis(std::span<const Row> rows, double from, double to, bool allow_log) {
    double least = HUGE_VAL;
    double most = 0;
    for (const Row& row : rows) {
        for (const auto& estimate : row.sides) {
            if (estimate) { // a very wide interval must not flatten the values
                least = std::min(least, std::max(estimate->low, estimate->value / 2));
                most = std::max(most, std::min(estimate->high, estimate->value * 2));
            }
        }
    }
    return round_axis(least, most, from, to, allow_log);
}

std::string bar_chart(const Experiment& experiment, const Series& series) {
    constexpr Point kPanel{480, 84};
    constexpr double kLongestBar = 380;
    const Case& test = series.cases.front();
    const std::vector<Row> rows = rows_of(test);
    const auto corner = [&](std::size_t panel) {
        return Point{kMargin + kPanel.x * static_cast<double>(panel % 2),
                     kHeaderHeight + kPanel.y * static_cast<double>(panel / 2)};
    };
    Canvas canvas({2 * (kPanel.x + kMargin), corner(rows.size() + 1).y - 10},
                  ctl::cut_to(title_of(series, test) + ": " + test.workload.description, 110),
                  legend_of(experiment));
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const Row& row = rows[i];
        const Point at = corner(i);
        const Axis x = value_axis({&row, 1}, at.x, at.x + kLongestBar, false);
        canvas.text(at,
                    row.metric.title() + (row.metric.higher_is_better ? ", higher is better" : ""));
        for (const std::size_t side : {0U, 1U}) {
            const double y = at.y + (side == 0 ? 18 : 40);
            const char* color = kSideColors[side];
            if (const auto& estimate = row.sides[side]) {
                canvas.line({at.x, y}, {std::max(x(estimate->value), at.x + 1), y}, color, 18);
                canvas.line({x(estimate->low), y}, {x(estimate->high), y}, kInk, 1.5);
                canvas.text({x(estimate->high) + 6, y + 4}, format_number(estimate->value), "start",
                            color);
            } else {
                canvas.text({at.x, y + 4}, to_string(test.outcomes[side].status), "start", color);
            }
        }
    }
    return canvas.finish();
}

/// @param rows the same metric for each case of the series
std::string line_chart(const Experiment& experiment, const Series& series,
                       std::span<const Row> rows) {
    constexpr Point kSize{490, 320};
    constexpr double kLeft = 64, kRight = kSize.x - kMargin, kBottom = kSize.y - 54;
    const auto size = [&](std::size_t i) { return static_cast<double>(series.cases[i].size()); };
    const Axis x{size(0), size(rows.size() - 1), kLeft + 30, kRight - 40, true};
    const Axis y = value_axis(rows, kBottom, kHeaderHeight + 10, true);

    Canvas canvas(kSize, rows.front().metric.title() + (y.logarithmic ? ", log scale" : ""),
                  legend_of(experiment));
    for (const double tick : y.ticks) {
        canvas.line({kLeft, y(tick)}, {kRight, y(tick)}, kGrid);
        canvas.text({kLeft - 8, y(tick) + 4}, format_number(tick), "end");
    }
    canvas.text({(kLeft + kRight) / 2, kBottom + 42}, series.axis, "middle");
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const double at = x(size(i));
        const auto& sides = rows[i].sides;
        canvas.text({at, kBottom + 24}, format_number(size(i)), "middle");
        for (const std::size_t side : {0U, 1U}) {
            const char* color = kSideColors[side];
            if (!sides[side]) {
                canvas.text({at, kHeaderHeight - (side == 0 ? 12 : 0)},
                            to_string(series.cases[i].outcomes[side].status), "middle", color);
                continue;
            }
            const Point point{at, y(sides[side]->value)};
            if (i > 0 && rows[i - 1].sides[side]) {
                canvas.line({x(size(i - 1)), y(rows[i - 1].sides[side]->value)}, point, color, 2);
            }
            canvas.line({at, y(sides[side]->low)}, {at, y(sides[side]->high)}, color);
            canvas.dot(point, color);
            // The labels face away from each other, and sit left of a line that usually rises.
            const bool lower =
                sides[1 - side] && (sides[0]->value <= sides[1]->value) == (side == 0);
            canvas.text(lower ? Point{at + 6, point.y + 14} : Point{at - 5, point.y - 7},
                        format_number(sides[side]->value), lower ? "start" : "end", color);
        }
    }
    return canvas.finish();
}

} // namespace

std::vector<Chart> charts_of(const Experiment& experiment, const Series& series) {
    std::string name;
    Poco::URI::encode(series.cases.front().workload.name, "/", name);
    if (series.cases.size() == 1) {
        return {{name + ".svg", bar_chart(experiment, series)}};
    }
    std::vector<Chart> charts;
    const std::size_t metrics = rows_of(series.cases.front()).size();
    for (std::size_t metric = 0; metric < metrics; ++metric) {
        std::vector<Row> rows;
        for (const Case& test : series.cases) {
            rows.push_back(rows_of(test)[metric]);
        }
        charts.push_back(
            {name + "-" + rows.front().metric.key + ".svg", line_chart(experiment, series, rows)});
    }
    return charts;
}

} // namespace queen::bench::ab
