// Each side keeps one broker and one PostgreSQL server for a whole case, and the traffic alternates
// between them. Restarting the broker for every round would hide all work with a period longer than
// a round, such as the reseed floor.
#include "ab/runner.hpp"

#include "ab/analysis.hpp"
#include "ab/load.hpp"
#include "ab/setup.hpp"
#include "cli/text_table.hpp"
#include "pause.hpp"
#include "scrape.hpp"

#include <algorithm>
#include <cmath>
#include <future>

namespace queen::bench::ab {
namespace {

using namespace std::chrono_literals;

/// A cold source may have to read every partition first, so the warm-up gets more time.
constexpr int kWarmUpGraces = 4;

std::map<std::string, double> nonzero(std::map<std::string, double> values) {
    std::erase_if(values, [](const auto& entry) { return entry.second == 0; });
    return values;
}

/// One side during one case.
/// Invariant: the deployment exists until the side drops out.
class Contender {
public:
    /// @thread one that outlives the object, because the servers end with it
    Contender(Experiment& experiment, Case& test, std::size_t side)
        : experiment_(experiment), test_(test), outcome_(test.outcomes[side]),
          deployment_(Deployment::Options{.queend = experiment.queend,
                                          .config = experiment.sides[side].config}) {
        deployment_->reset();
        experiment.sides[side].loaded =
            inspect_side(experiment.sides[side], deployment_->endpoint());
    }
    ~Contender() { shut_down(); }

    using Step = void (Contender::*)();

    /// Runs a step unless the side has dropped out. An error in the step makes it drop out.
    void attempt(Step step) {
        try {
            if (deployment_) {
                (this->*step)();
            }
        } catch (const TooSlow& error) {
            drop_out(Status::too_slow, error.what());
        } catch (const std::runtime_error& error) {
            drop_out(Status::failed, error.what());
        }
    }

    void prepare() { load_ = prepare_load(*deployment_, test_, experiment_.seed); }

    /// Continues until the source has read its initial state, or the time for that is up.
    void warm_up() {
        const Nanoseconds grace = kWarmUpGraces * experiment_.grace;
        const Nanoseconds step = std::min<Nanoseconds>(experiment_.slice(test_), 1s);
        // Waiting pops poll more often during their first seconds.
        const SteadyTime earliest =
            now() + (test_.idle() ? std::min<Nanoseconds>(test_.workload.duration / 3, 12s) : step);
        do {
            load_->warm_up(step, grace, outcome_);
            outcome_.warm = now() >= earliest && scrape().sum("queen_reseed_walks") == 0;
        } while (!outcome_.warm && now() < earliest + grace);
    }

    // The scrapes lie outside the CPU readings, because they would dominate an idle broker's cost.
    void begin_round() {
        if (outcome_.rounds.empty()) {
            first_counters_ = counters_ = scrape();
        }
        cpu_ = deployment_->cpu();
        started_ = now();
    }

    void run_slice() {
        const Nanoseconds slice = experiment_.slice(test_);
        load_->run(test_.idle() ? 2 * slice : slice, experiment_.grace, round_, outcome_);
    }

    void end_round() {
        const CpuTimes cpu = deployment_->cpu() - cpu_;
        round_.seconds = to_seconds(now() - started_);
        // A process that exits during a reading can make the difference negative.
        round_.broker_cpu = std::max(0.0, cpu.broker.value());
        round_.postgres_cpu = std::max(0.0, cpu.postgres.value());

        const Scrape before = std::exchange(counters_, scrape());
        const Scrape added = counters_.since(before);
        round_.statements = added.sum("queen_store_statements_total");
        round_.scans = 0;
        for (const auto& [name, count] : added.by("queen_store_statements_total", "statement")) {
            round_.scans += name == "pop_wildcard" || name.ends_with("has_pending") ? count : 0;
        }
        outcome_.rounds.push_back(round_);

        const Scrape total = counters_.since(first_counters_);
        outcome_.reseeds = std::llround(total.sum("queen_reseed_walks_total"));
        outcome_.contract_violations = nonzero(total.by("queen_plugin_faults_total", "kind"));
        outcome_.statement_seconds =
            nonzero(total.by("queen_store_statement_seconds_total", "statement"));
    }

    void probe() {
        load_->probe(experiment_.slice(test_), experiment_.grace, outcome_.rounds.at(probes_++),
                     outcome_);
    }

private:
    Scrape scrape() const { return Scrape::of(deployment_->broker().port()); }

    void drop_out(Status status, const std::string& reason) {
        const std::optional<int> exit = deployment_->broker().wait(0ms);
        outcome_.status = exit ? Status::failed : status;
        outcome_.reason = exit ? "the broker exited with status " + std::to_string(*exit) : reason;
        shut_down(); // its backlog would slow down the other side
    }

    void shut_down() {
        if (deployment_) {
            deployment_->broker().kill9(); // a graceful stop would wait for a stuck plugin
            deployment_.reset();
        }
    }

    const Experiment& experiment_;
    const Case& test_;
    Outcome& outcome_;
    std::optional<Deployment> deployment_;
    std::unique_ptr<Load> load_;

    Scrape first_counters_; ///< at the end of the warm-up
    Round round_;
    std::size_t probes_ = 0;
    // The readings at the start of the round.
    Scrape counters_;
    CpuTimes cpu_;
    SteadyTime started_{};
};

std::string last_round(const Experiment& experiment, const Case& test, std::size_t side) {
    const std::string label = experiment.sides[side].label + " ";
    const Outcome& outcome = test.outcomes[side];
    if (!outcome.completed()) {
        return label + to_string(outcome.status);
    }
    const Round& round = outcome.rounds.back();
    if (test.idle()) {
        return label + format_number(round.statements / round.seconds) + " statements/s";
    }
    return label + format_number(round.messages / round.traffic_seconds) + " msg/s, p99 " +
           format_number(round.p99_ms) + " ms";
}

double measured_cpu(const Case& test) {
    double seconds = 0;
    for (const Outcome& outcome : test.outcomes) {
        for (const Round& round : outcome.rounds) {
            seconds += round.broker_cpu + round.postgres_cpu;
        }
    }
    return seconds;
}

Nanoseconds length_of(const Case& test) {
    return test.workload.duration * (test.probed ? 2 : 1);
}

void run_case(Experiment& experiment, Case& test, std::ostream& progress) {
    Contender sides[] = {{experiment, test, 0}, {experiment, test, 1}};
    const auto on_both = [&](Contender::Step step) {
        auto other = std::async(std::launch::async, [&] { sides[1].attempt(step); });
        sides[0].attempt(step);
        other.get();
    };
    on_both(&Contender::prepare);
    progress << "  warming up\n";
    on_both(&Contender::warm_up);
    const LoadMeter meter;
    for (std::int64_t round = 0; round < experiment.rounds; ++round) {
        const SteadyTime end = now() + (test.replay ? 0s : 2 * experiment.slice(test));
        on_both(&Contender::begin_round);
        if (test.idle()) { // waiting consumers cannot be paused
            on_both(&Contender::run_slice);
        } else { // the order AB, BA cancels a steady drift of the machine
            sides[round % 2].attempt(&Contender::run_slice);
            sides[1 - round % 2].attempt(&Contender::run_slice);
        }
        if (std::ranges::none_of(test.outcomes, &Outcome::completed)) {
            return;
        }
        pause(end - now()); // a side that runs alone must do the same amount of periodic work
        on_both(&Contender::end_round);
        progress << "  round " << round + 1 << "/" << experiment.rounds << ": "
                 << last_round(experiment, test, 0) << "; " << last_round(experiment, test, 1)
                 << "\n";
    }
    test.load = meter.read(measured_cpu(test));
    if (test.probed) {
        progress << "  measuring empty polls and the highest rate\n";
        for (std::int64_t round = 0; round < experiment.rounds; ++round) {
            sides[round % 2].attempt(&Contender::probe);
            sides[1 - round % 2].attempt(&Contender::probe);
        }
    }
}

/// Whether a side has kept up at first, and was then too slow. A pause of the machine does that
/// too.
bool was_late_once(const Outcome& outcome) {
    return outcome.status == Status::too_slow && outcome.warm;
}

} // namespace

void run_experiment(Experiment& experiment, std::ostream& progress) {
    std::size_t cases = 0;
    Nanoseconds remaining{};
    for (const Series& series : experiment.series) {
        cases += series.cases.size();
        remaining += length_of(series.cases.front()) * std::ssize(series.cases);
    }
    std::size_t number = 0;
    for (Series& series : experiment.series) {
        for (Case& test : series.cases) {
            progress << "[" << ++number << "/" << cases << "] "
                     << ctl::printable(title_of(series, test)) << " ("
                     << format_number(to_seconds(remaining)) << " s of measurement left)\n";
            run_case(experiment, test, progress);
            if (std::ranges::any_of(test.outcomes, was_late_once)) {
                progress << "  a round was late, so the case is repeated\n";
                test.outcomes = {};
                test.load.reset();
                run_case(experiment, test, progress);
            }
            progress << "  " << verdict_of(experiment, test).text << "\n";
            remaining -= length_of(test);
        }
    }
}

} // namespace queen::bench::ab
