#include "what_if/command.hpp"

#include "base/text/formatted.hpp"
#include "cli/plugin_files.hpp"
#include "cli/text_table.hpp"
#include "command_line.hpp"
#include "replay/assumptions.hpp"
#include "replay/fields.hpp"
#include "reports/canvas.hpp"
#include "what_if/report.hpp"

namespace queen::bench::what_if {
namespace {

constexpr ctl::Flag kWhatIfFlags[] = {
    {"try", "KEY=VALUE,...",
     "an alternative, such as slots=40, limit_per_key.running=5 or source=mine.lua; repeat it for "
     "more"},
    {"set", "KEY=VALUE,...",
     "correct or complete the present set-up, such as slots=20,work_time=1s"},
    {"target", "[KEY:]pN=TIME,...",
     "find the fewest slots with which every customer meets this wait, such as p95=30s or "
     "'gold/*:p95=5s'; repeat it for more"},
    {"report", "FILE", "where to write the HTML report (queen-what-if.html)"},
};

std::vector<std::string> model_assumptions(const Setup& setup) {
    const auto& [slots, processes, batch, partitions, round_trip] = setup.workers;
    std::string source = std::filesystem::path(setup.scenario().source.library.path).stem();
    for (const auto& [name, value] : setup.source.options) {
        source.append(", ").append(name).append(": ").append(value);
    }
    return {
        "The workers have " + replay::counted(slots, "slot") + " throughout, " +
            (batch > 0
                 ? "and each pops up to " + replay::counted(batch, "message") + " of " +
                       replay::counted(partitions, "partition") + " without waiting for more."
                 : "in " +
                       (processes == 1 ? "1 process" : std::to_string(processes) + " processes") +
                       " of a client library."),
        "One broker with default settings serves them, with the source " + source +
            ". A source reads only the host's clock.",
        "A round trip takes " + replay::format_time(round_trip) +
            " at any load. CPU is not predicted; queen-bench ab measures it.",
        "No pop is held. On a busy queue, the workers' gather adds up to 25 ms to a wait by "
        "default."};
}

/// Describes what decides where the jobs of a set-up run.
std::string placement_of(const Setup& setup) {
    const conformance::Target source = setup.scenario().source;
    std::string text = source.library.path;
    for (const auto& [name, value] : source.options) {
        text.append(",").append(name).append("=").append(value);
    }
    return text;
}

bool runs_script(const Setup& setup) {
    return std::filesystem::path(setup.scenario().source.library.path).filename() ==
           ctl::kScriptLibrary;
}

void add_warning(Study& study, const std::string& warning) {
    if (!std::ranges::contains(study.warnings, warning)) {
        study.warnings.push_back(warning);
    }
}

Study run_study(const ctl::Arguments& arguments, replay::Recording recording) {
    Setup present(recording);
    for (const std::string& changes : arguments.parts("set")) {
        present.apply(changes);
    }
    recording.rules = present.rules;
    recording.workers_estimated &= recording.workers.slots == present.workers.slots;
    std::vector<std::pair<std::string, Setup>> setups{{"now", present}};
    for (const std::string& changes : arguments.parts("try")) {
        Setup& setup = setups.emplace_back(changes, present).second;
        setup.apply(changes);
        setup.scenario(); // reports a mistake before the first simulation
        check_usage(setup.work_time == present.work_time,
                    "work_time describes the recording, so it belongs in --set");
    }
    check_usage(setups.size() <= reports::kSideColors.size(),
                formatted("--try may be given at most {} times", reports::kSideColors.size() - 1));
    const auto targets = read_targets(arguments.parts("target"), recording.partitions);

    Study study{.queue = recording.queue,
                .summary = recording.summary(),
                .no_winner = replay::missing_evidence(recording, present.work_time),
                .assumptions = replay::assumptions_of(recording, present.work_time)};
    std::ranges::copy(model_assumptions(present), std::back_inserter(study.assumptions));
    const Predictor predictor(recording, present.work_time);
    for (const auto& [label, setup] : setups) {
        const auto [times, chose_workers, warnings] = predictor.play(setup);
        for (const std::string& warning : warnings) {
            add_warning(study, warning);
        }
        if (recording.has_hashed_names() && runs_script(setup)) {
            add_warning(study, "the recording has hashed names, so a script that compares names "
                               "with its own finds no match; record without --hash-names");
        }
        if (study.alternatives.empty()) {
            study.self_check = predictor.check(times);
        }
        if (study.self_check.outcome == SelfCheck::Outcome::disagrees && study.no_winner.empty()) {
            study.no_winner = "the model does not match the recording";
        }
        Alternative alternative{label, predictor.summarize(setup, times),
                                chose_workers ? placement_of(setup) : ""};
        if (!targets.empty()) {
            alternative.fewest =
                study.no_winner.empty()
                    ? find_slots(predictor, setup, targets)
                    : FewestSlots{.text = "No slots are recommended: " + study.no_winner + "."};
        }
        if (states_purpose(targets)) {
            alternative.targets = check_targets(predictor, times, targets);
        }
        study.alternatives.push_back(std::move(alternative));
    }
    return study;
}

int run_what_if(const ctl::Arguments& arguments) {
    const std::filesystem::path page = arguments.text("report", "queen-what-if.html");
    check_writable(page);
    const std::string& file = arguments.words().back();
    auto recording = valid(
        replay::parse_recording(ctl::printable(file), read_file(file, replay::kMaxFileBytes)));
    const Study study = run_study(arguments, std::move(recording));
    report(arguments, study);
    for (const std::string& warning : study.warnings) {
        std::cerr << "warning: " << ctl::printable(warning) << "\n";
    }
    save(page, html_report(study));
    progress(arguments) << "\nReport: " << ctl::printable(std::filesystem::absolute(page).string())
                        << "\n";
    return 0;
}

} // namespace

Command command() {
    std::vector<ctl::Flag> flags = join({kWhatIfFlags, kCommonFlags});
    std::erase_if(flags, [](const ctl::Flag& flag) { return flag.name == "queend"; });
    return {"what-if", "predict a recorded queue's waits with other slots, limits or plugins",
            std::move(flags), run_what_if, "FILE"};
}

} // namespace queen::bench::what_if
