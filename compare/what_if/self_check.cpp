#include "what_if/self_check.hpp"

#include "replay/assumptions.hpp"
#include "replay/fields.hpp"

#include <algorithm>
#include <cmath>

namespace queen::bench::what_if {
namespace {

/// How far a predicted p95 wait is from the recorded one.
struct Deviation {
    double tolerances = -1;
    std::string text;
};

Deviation deviation_of(std::string_view whose, double real_ms, double predicted_ms,
                       double tolerance) {
    constexpr double kToleranceMs = 100;
    // The model has no network and no polling, so a job that finds a free slot starts at once.
    constexpr double kLongestLatencyMs = 1'000;
    const double allowed =
        predicted_ms <= kToleranceMs
            ? kLongestLatencyMs
            : std::max(kToleranceMs, tolerance * std::max(real_ms, predicted_ms));
    return {std::abs(real_ms - predicted_ms) / allowed,
            "the p95 wait of " + std::string(whose) + " was " + replay::format_time(real_ms) +
                ", and the model gives " + replay::format_time(predicted_ms) + "."};
}

bool starts_differ(std::int64_t real, std::int64_t predicted) {
    constexpr std::int64_t kFewJobs = 10;
    const std::int64_t difference = std::abs(real - predicted);
    return difference > kFewJobs && 4 * difference > real;
}

std::string describe_starts(const std::string& who, std::int64_t real, std::int64_t predicted) {
    return who + " started " + replay::counted(real, "job") + ", and the model starts " +
           replay::counted(predicted, "job") + ". ";
}

SelfCheck disagreement(const std::string& reason) {
    return {SelfCheck::Outcome::disagrees,
            "The model does not match the recording: " + reason +
                " Check the assumptions below, and correct them with --set."};
}

} // namespace

void SelfChecker::add(const Customer& customer, std::optional<Nanoseconds> real,
                      Nanoseconds predicted, Nanoseconds observed) {
    constexpr std::int64_t kEnoughJobs = 200; // the p95 of fewer is mostly chance
    auto& starts = starts_[customer.name];
    starts.real += real && *real <= observed ? 1 : 0;
    starts.predicted += predicted <= observed ? 1 : 0;

    const Sides<Nanoseconds> wait{std::min(real.value_or(observed), observed),
                                  std::min(predicted, observed)};
    auto& pool = pooled_waits_[customer.jobs >= kEnoughJobs ? customer.listed_as : "*"];
    pool.real.add(wait.real);
    pool.predicted.add(wait.predicted);
    waits_.real[customer.name].add(wait.real);
    waits_.predicted[customer.name].add(wait.predicted);
}

SelfCheck SelfChecker::result() const {
    const std::string starts = compare_starts();
    return starts.empty() ? compare_waits() : disagreement(starts);
}

std::string SelfChecker::compare_starts() const {
    Sides<std::int64_t> total;
    std::string worst;
    std::int64_t largest = 0;
    for (const auto& [name, starts] : starts_) {
        total.real += starts.real;
        total.predicted += starts.predicted;
        if (const auto difference = std::abs(starts.real - starts.predicted);
            difference > largest && starts_differ(starts.real, starts.predicted)) {
            largest = difference;
            worst = describe_starts(name, starts.real, starts.predicted) +
                    "The weights, the limits of keys or the source are probably wrong.";
        }
    }
    if (!starts_differ(total.real, total.predicted)) {
        return worst;
    }
    return describe_starts("the workers", total.real, total.predicted) +
           (total.predicted > total.real
                ? "It probably has too many slots, or lacks a limit or an outage."
                : "It probably has too few slots, or too strict a limit.");
}

SelfCheck SelfChecker::compare_waits() const {
    constexpr double kTolerance = 0.25, kMedianTolerance = 0.5;
    Deviation worst;
    std::size_t misses = 0;
    for (const auto& [name, pool] : pooled_waits_) {
        const std::string whose = pooled_waits_.size() == 1 ? "all jobs"
                                  : name == "*"             ? "the smaller customers"
                                                            : name;
        Deviation next = deviation_of(whose, pool.real.milliseconds(0.95),
                                      pool.predicted.milliseconds(0.95), kTolerance);
        misses += next.tolerances > 1 ? 1 : 0;
        if (next.tolerances > worst.tolerances) {
            worst = std::move(next);
        }
    }
    // Verdicts rest on the median customer, whose error a small flood would hide in the pool.
    const Deviation median = deviation_of("the median customer", typical_wait(waits_.real),
                                          typical_wait(waits_.predicted), kMedianTolerance);
    const bool most_agree = 10 * misses <= pooled_waits_.size();
    if (most_agree && median.tolerances <= 1) {
        return {SelfCheck::Outcome::agrees,
                "The model agrees with the recorded waits and starts. At worst, " + worst.text};
    }
    return disagreement((most_agree ? median : worst).text);
}

} // namespace queen::bench::what_if
