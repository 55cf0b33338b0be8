#include "replay/assumptions.hpp"

#include "base/estimate.hpp"
#include "cli/text_table.hpp"
#include "replay/fields.hpp"
#include "replay/queue_description.hpp"

#include <algorithm>
#include <cmath>

namespace queen::bench::replay {

std::string format_time(double milliseconds) {
    const auto [size, unit] = milliseconds < 999.5     ? std::pair(1.0, " ms")
                              : milliseconds < 120e3   ? std::pair(1e3, " s")
                              : milliseconds < 7'200e3 ? std::pair(60e3, " min")
                                                       : std::pair(3'600e3, " h");
    const double value = milliseconds / size;
    return format_number(value < 10 ? std::round(10 * value) / 10 : std::round(value)) + unit;
}

std::string format_time(Nanoseconds time) {
    return format_time(std::chrono::duration<double, std::milli>(time).count());
}

std::vector<std::string> assumptions_of(const Recording& recording,
                                        std::optional<Nanoseconds> work_time) {
    const conformance::QueueRules& rules = recording.rules;
    std::string options;
    json::Writer out(options);
    write_options(out.begin_object(), rules);
    out.end_object();
    std::vector<std::string> lines{
        "The queue has " + (options == "{}" ? "the default options" : "the options " + options) +
        ", " + counted(std::ssize(rules.overrides), "override") + " and " +
        counted(std::ssize(rules.weights) + std::ssize(rules.operator_weights), "weight") +
        " throughout."};
    if (!recording.describes_queue) {
        lines.emplace_back(
            "This older file has no keys, limits, durations or retries; record again to get them.");
    }
    std::int64_t unfinished = 0, retried = 0, backlog = 0;
    for (const Arrival& arrival : recording.arrivals) {
        unfinished += recording.finished(arrival) ? 0 : 1;
        retried += arrival.runs > 0 && recording.runs_of(arrival).front().retry_after ? 1 : 0;
        backlog += arrival.time < recording.opens ? 1 : 0;
    }
    lines.push_back("The recording has the durations of " + recording.coverage().text() +
                    ", and the retries of " + counted(retried, "job") + ".");
    if (unfinished > 0) {
        const bool estimated = !work_time && unfinished < std::ssize(recording.arrivals);
        lines.push_back("The duration of " + counted(unfinished, "job") +
                        " without a recorded end is " +
                        (estimated ? "that of a finished job of the same key, or else of the queue"
                                   : format_time(work_time.value_or(Nanoseconds{}))) +
                        ".");
    }
    if (backlog > 0) {
        lines.push_back("The workers start idle, with a backlog of " + counted(backlog, "job") +
                        ".");
    }
    if (recording.workers_estimated && recording.workers.slots > 0) {
        lines.emplace_back(
            "No worker reported its slots, so they are the most that were busy at once.");
    }
    lines.emplace_back(
        "Durations, failures and arrivals do not depend on the load or on the waits.");
    lines.emplace_back("No job arrives after the recording ends, no lease expires, and nothing "
                       "holds a key or pauses the queue.");
    return lines;
}

std::string missing_evidence(const Recording& recording, std::optional<Nanoseconds> work_time) {
    std::string lacking;
    for (const std::string& name : recording.unmodelled) {
        lacking += (lacking.empty() ? "" : " and ") + ctl::printable(name);
    }
    if (!lacking.empty()) {
        return "the queue has " + lacking + ", which a recording cannot reproduce";
    }
    const Coverage coverage = recording.coverage();
    return work_time || coverage.sufficient()
               ? ""
               : "the recording has the durations of " + coverage.text() +
                     "; describe the other jobs with --set work_time=TIME";
}

} // namespace queen::bench::replay
