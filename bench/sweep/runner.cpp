#include "sweep/runner.hpp"

#include "harness/sql_session.hpp"
#include "load/deployment.hpp"
#include "sweep/counters.hpp"

#include <algorithm>
#include <ctime>
#include <iterator>
#include <ostream>

namespace queen::bench::sweep {
namespace {

/// ${items} while another dimension grows.
constexpr std::int64_t kUsualItems = 10;
constexpr int kMostRuns = 10;
constexpr int kMostRebuilds = 2;

/// Unlike /proc, these clocks are exact enough for a single request.
double cpu_ms(const std::vector<pid_t>& processes) {
    double total = 0;
    for (const pid_t pid : processes) {
        clockid_t clock{};
        timespec time{};
        if (clock_getcpuclockid(pid, &clock) == 0 && clock_gettime(clock, &time) == 0) {
            total +=
                static_cast<double>(time.tv_sec) * 1e3 + static_cast<double>(time.tv_nsec) / 1e6;
        }
    }
    return total;
}

Cost lower(const Cost& a, const Cost& b) {
    return {std::min(a.buffers, b.buffers),
            std::min(a.cpu_ms, b.cpu_ms),
            std::min(a.plans, b.plans),
            std::min(a.rows, b.rows),
            b.most_planned,
            b.most_read};
}

struct Form {
    bool quick;
    Statistics statistics;
};

/// One size of one dimension, stored as a tenant of its own.
class Dataset {
public:
    Dataset(const Deployment& deployment, const Plan& plan, const Dimension& dimension,
            const Form& form, std::int64_t factor)
        : quick_(form.quick), factor_(factor),
          size_((quick_ ? dimension.quick : dimension.full) * factor),
          grows_items_(dimension.name == kItems), deployment_(deployment),
          sql_(deployment.conninfo()),
          script_(deployment.broker().port(),
                  "00000000-0000-0000-0000-" + std::to_string(100'000'000'000 + factor)) {
        script_.variables.set("n", size_);
        script_.run(plan.setup);
        script_.run(dimension.setup);
        script_.run(plan.finish);
        prepare_counters(sql_);
        sql_.script("VACUUM ANALYZE");
        if (form.statistics == Statistics::empty) {
            analyze_as_empty(sql_);
        }
    }

    /// Fills in the row's cost at this size with the lowest of several runs, which leaves out cold
    /// caches and the broker's background work. A cost that looks too high gets more runs.
    /// With `again`, the row's present cost counts as one of them.
    void measure(const Case& one, Growth& row, bool again) {
        const std::int64_t items = std::min(size_, one.max_items / kFactor * factor_);
        script_.variables.set("items", grows_items_ ? items : kUsualItems);
        Cost& lowest = factor_ == 1 ? row.small : row.large;
        lowest = again ? lower(lowest, measure_once(one)) : measure_once(one);
        const int usual_runs = quick_ ? 2 : 5;
        for (int run = 1; !one.once && run < (row.too_fast() ? kMostRuns : usual_runs); ++run) {
            lowest = lower(lowest, measure_once(one));
        }
    }

private:
    Cost measure_once(const Case& one) {
        script_.variables.set("run", ++runs_);
        script_.run(one.before);
        const Step request = script_.prepare(one.request);
        const auto processes = quick_ ? std::vector<pid_t>() : deployment_.processes();
        reset_counters(sql_);
        const double cpu_before = cpu_ms(processes);
        script_.send(request, one.expected);
        const double cpu = cpu_ms(processes) - cpu_before;
        Cost cost = read_counters(sql_);
        cost.cpu_ms = cpu;
        script_.run(one.after);
        return cost;
    }

    const bool quick_;
    const std::int64_t factor_, size_;
    const bool grows_items_;
    const Deployment& deployment_;
    test::SqlSession sql_;
    Script script_;
    std::int64_t runs_ = 0;
};

struct Measurement {
    const Case* one;
    Growth row;
};

std::vector<Growth> measure_dimension(Deployment& deployment, const Plan& plan,
                                      const Dimension& dimension, const Form& form) {
    const bool is_empty = form.statistics == Statistics::empty;
    const std::string column = dimension.name + (is_empty ? "'" : "");
    std::vector<Measurement> all;
    for (const Case& one : plan.cases) {
        if (dimension.name != kItems || one.max_items > 0) {
            const bool linear = dimension.name == kItems || one.linear.contains(dimension.name) ||
                                (is_empty && one.linear_if_empty.contains(dimension.name));
            all.push_back({&one, {one.name, column, linear, {}, {}, one.request.idle_seconds()}});
        }
    }
    for (int rebuilds = 0; rebuilds <= kMostRebuilds; ++rebuilds) {
        // A case that destroys the data needs new data for each further run. All such cases run
        // again, because each works on what the earlier ones have left.
        const bool again = std::ranges::any_of(
            all, [](const Measurement& each) { return each.one->once && each.row.too_fast(); });
        std::vector<Measurement*> due;
        for (Measurement& each : all) {
            if (rebuilds == 0 || (again && each.one->once)) {
                due.push_back(&each);
            }
        }
        if (due.empty()) {
            break;
        }
        deployment.reset();
        for (const std::int64_t factor : {std::int64_t{1}, kFactor}) {
            Dataset dataset(deployment, plan, dimension, form, factor);
            for (Measurement* each : due) {
                try {
                    dataset.measure(*each->one, each->row, rebuilds > 0);
                } catch (const std::runtime_error& error) {
                    throw std::runtime_error(each->row.name + ", " + dimension.name + ": " +
                                             error.what());
                }
            }
        }
    }
    std::vector<Growth> rows;
    std::ranges::transform(all, std::back_inserter(rows), &Measurement::row);
    return rows;
}

} // namespace

Report run(const Plan& plan, const RunOptions& options, std::ostream& progress) {
    // Without autovacuum, the planner's statistics are the same in every run.
    Deployment deployment({.queend = options.queend,
                           .config = plan.config,
                           .postgres_settings = {{"shared_preload_libraries", "pg_stat_statements"},
                                                 {"pg_stat_statements.track", "all"},
                                                 {"pg_stat_statements.track_planning", "on"},
                                                 {"pg_stat_statements.max", "50000"},
                                                 {"autovacuum", "off"},
                                                 {"fsync", "off"}}});
    Report report;
    for (const Dimension& dimension : plan.dimensions) {
        progress << dimension.name << "\n";
        for (const Statistics statistics : options.statistics) {
            report.rows.append_range(
                measure_dimension(deployment, plan, dimension, {options.quick, statistics}));
        }
    }
    deployment.stop_brokers();
    return report;
}

} // namespace queen::bench::sweep
