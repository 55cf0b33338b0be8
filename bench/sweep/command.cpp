#include "sweep/command.hpp"

#include "command_line.hpp"
#include "sweep/runner.hpp"

#include <algorithm>

namespace queen::bench::sweep {
namespace {

constexpr ctl::Flag kSweepFlags[] = {
    {"quick", "", "use small sizes, and leave out the CPU time"},
    {"dimensions", "A,B", "dimensions to grow (all)"},
    {"statistics", "fresh|empty",
     "when the tables were analyzed: with their data, or while empty (both)"},
    {"match", "TEXT", "run only the cases whose name contains TEXT"},
    {"file", "PATH", "cases to run instead of the built-in ones"},
};

void keep_dimensions(Plan& plan, const std::vector<std::string>& names) {
    std::vector<Dimension> kept;
    for (const auto& name : names) {
        const auto found = std::ranges::find(plan.dimensions, name, &Dimension::name);
        check_usage(found != plan.dimensions.end(), "--dimensions: unknown dimension " + name);
        kept.push_back(*found);
    }
    plan.dimensions = std::move(kept);
}

std::vector<Statistics> statistics_of(const ctl::Arguments& arguments) {
    if (!arguments.has("statistics")) {
        return {Statistics::fresh, Statistics::empty};
    }
    const std::string wanted = arguments.text("statistics");
    check_usage(wanted == "fresh" || wanted == "empty", "--statistics must be fresh or empty");
    return {wanted == "fresh" ? Statistics::fresh : Statistics::empty};
}

int run_command(const ctl::Arguments& arguments) {
    Plan plan = Plan::parse(arguments.has("file") ? read_file(arguments.text("file"))
                                                  : std::string(built_in_plan()));
    if (arguments.has("dimensions")) {
        keep_dimensions(plan, split(arguments.text("dimensions")));
    }
    const std::string match = arguments.text("match");
    std::erase_if(plan.cases, [&](const Case& one) { return !one.name.contains(match); });
    check_usage(!plan.cases.empty(), "no case matches");
    const Report results =
        run(plan, {queend_path(arguments), arguments.has("quick"), statistics_of(arguments)},
            progress(arguments));
    report(arguments, results);
    return results.passed() ? 0 : 1;
}

} // namespace

Command command() {
    return {"sweep", "measure how the cost of every route grows with the data",
            join({kSweepFlags, kCommonFlags}), run_command};
}

} // namespace queen::bench::sweep
