#include "sweep/growth.hpp"

#include "sweep/plan.hpp"

#include <algorithm>
#include <iomanip>
#include <ostream>

namespace queen::bench::sweep {
namespace {

/// The growth that passes. It allows for deeper indexes and sorting; the next order is 10 or 100.
constexpr double kFlatLimit = 2;
constexpr double kLinearLimit = 3 * kFactor;
/// Differences below these are noise: a small table that is read whole, or a thread's wake-up.
constexpr double kBufferSlack = 50;
constexpr double kCpuSlackMs = 1;
constexpr double kRowSlack = 1'000;
/// PostgreSQL plans a statement for its first five executions in each session.
constexpr double kPlanSlack = 50;
/// A table of one page is read at a cost that says nothing about the cost per row.
constexpr std::int64_t kFewestBuffers = 5;
constexpr std::int64_t kFewestRows = 10;

/// What an idle broker and PostgreSQL may use of a core.
constexpr double kIdlePercent = 2;

double ratio(const Growth& row) {
    return row.small.cpu_ms > 0 ? row.large.cpu_ms / row.small.cpu_ms
                                : static_cast<double>(row.large.buffers + 1) /
                                      static_cast<double>(row.small.buffers + 1);
}

std::vector<std::string> distinct(const Report& report, std::string Growth::* field) {
    std::vector<std::string> values;
    for (const Growth& row : report.rows) {
        if (!std::ranges::contains(values, row.*field)) {
            values.push_back(row.*field);
        }
    }
    return values;
}

void print_table(std::ostream& out, const Report& report) {
    constexpr int kWidth = 11;
    const auto dimensions = distinct(report, &Growth::dimension);
    for (const auto& dimension : dimensions) {
        out << std::setw(kWidth) << dimension << " ";
    }
    out << "\n";
    for (const auto& name : distinct(report, &Growth::name)) {
        for (const auto& dimension : dimensions) {
            const auto row = std::ranges::find_if(report.rows, [&](const Growth& one) {
                return one.name == name && one.dimension == dimension;
            });
            out << std::setw(kWidth);
            if (row == report.rows.end()) {
                out << '-' << ' ';
            } else {
                out << ratio(*row) << (row->too_fast() ? '!' : row->linear ? '*' : ' ');
            }
        }
        out << " " << name << "\n";
    }
}

} // namespace

bool Growth::too_fast() const {
    if (idle_seconds > 0) {
        return idle_percent() > kIdlePercent;
    }
    const double allowed = linear ? kLinearLimit : kFlatLimit;
    const auto exceeds = [](std::int64_t at_large, std::int64_t at_small, double factor,
                            double slack) {
        return static_cast<double>(at_large) > factor * static_cast<double>(at_small) + slack;
    };
    // No work needs a plan for each row, so plans must stay flat in every dimension.
    return exceeds(large.buffers, std::max(small.buffers, kFewestBuffers), allowed, kBufferSlack) ||
           exceeds(large.rows, std::max(small.rows, kFewestRows), allowed, kRowSlack) ||
           exceeds(large.plans, small.plans, kFlatLimit, kPlanSlack) ||
           large.cpu_ms > allowed * small.cpu_ms + kCpuSlackMs;
}

bool Report::passed() const {
    return std::ranges::none_of(rows, &Growth::too_fast);
}

void print(std::ostream& out, const Report& report) {
    const bool cpu = !report.rows.empty() && report.rows.front().small.cpu_ms > 0;
    out << std::fixed << std::setprecision(1) << (cpu ? "CPU time" : "Buffers") << " at " << kFactor
        << " times the size, as a ratio (* may grow linearly, ! grows too fast, ' has the "
           "statistics of empty tables)\n\n";
    print_table(out, report);
    out << "\n";
    for (const Growth& row : report.rows) {
        if (row.idle_seconds > 0) {
            out << row.name << " in " << row.dimension << ": " << row.idle_percent()
                << "% of a core\n";
        }
        if (row.idle_seconds > 0 || !row.too_fast()) {
            continue;
        }
        out << row.name << " should be " << (row.linear ? "linear" : "flat") << " in "
            << row.dimension << ": " << row.small.buffers << " to " << row.large.buffers
            << " buffers, " << row.small.rows << " to " << row.large.rows << " rows, "
            << row.small.plans << " to " << row.large.plans << " plans";
        if (cpu) {
            out << ", " << row.small.cpu_ms << " to " << row.large.cpu_ms << " ms";
        }
        out << "\n    most read: " << row.large.most_read
            << "\n    most planned: " << row.large.most_planned << "\n";
    }
    out << std::ranges::count_if(report.rows, &Growth::too_fast) << " of " << report.rows.size()
        << " measurements grow too fast.\n";
}

void write(json::Writer& out, const Report& report) {
    const auto write_cost = [&](std::string_view key, const Cost& cost) {
        out.key(key).begin_object().key("buffers").integer(cost.buffers);
        out.key("rows").integer(cost.rows).key("plans").integer(cost.plans);
        if (cost.cpu_ms > 0) {
            out.key("cpu_ms").number(cost.cpu_ms);
        }
        out.end_object();
    };
    out.begin_array();
    for (const Growth& row : report.rows) {
        out.begin_object().key("case").string(row.name).key("dimension").string(row.dimension);
        out.key("allowed").string(row.linear ? "linear" : "flat").key("ratio").number(ratio(row));
        write_cost("small", row.small);
        write_cost("large", row.large);
        out.key("too_fast").boolean(row.too_fast()).end_object();
    }
    out.end_array();
}

} // namespace queen::bench::sweep
