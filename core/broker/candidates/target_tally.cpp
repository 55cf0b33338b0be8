#include "broker/candidates/target_tally.hpp"

#include <algorithm>
#include <cmath>
#include <tuple>
#include <utility>

namespace queen::broker {
namespace {

/// Every broker runs the test, and the first alarm stops an arm for good. With 0.05, two brokers
/// stopped 5% of the simulated runs with equal arms and a few customers.
constexpr double kFalseAlarmRisk = 0.01;

std::size_t parity(std::int64_t pair) noexcept {
    return static_cast<std::size_t>(pair) & 1U;
}

/// Whether the job at the target's percentile is late.
bool misses(const JobCounts& counts, const settings::WaitTarget& target) {
    constexpr double kRounding = 1e-9;
    return static_cast<double>(counts.jobs - counts.late) <
           std::ceil(target.quantile * static_cast<double>(counts.jobs) - kRounding);
}

/// The mean wealth of three gamblers who keep betting a part of it on an arm's loss. With equal
/// arms, the chance that it ever reaches x is at most 1/x (Ville's inequality).
double evidence(std::int64_t lost, std::int64_t won) {
    constexpr std::array kBets{0.3, 0.6, 0.9};
    double wealth = 0;
    for (const double bet : kBets) {
        wealth += std::exp(static_cast<double>(lost) * std::log1p(bet) +
                           static_cast<double>(won) * std::log1p(-bet));
    }
    return wealth / kBets.size();
}

} // namespace

double JobCounts::late_share() const noexcept {
    return jobs == 0 ? 0 : static_cast<double>(late) / static_cast<double>(jobs);
}

void TargetTally::add(const std::string& customer, const settings::WaitTarget& target,
                      std::int64_t pair, std::size_t arm, JobCounts counts) {
    std::vector<Entry>& entries = customers_[customer];
    const auto found = std::ranges::find(entries, &target, &Entry::target);
    Entry& entry = found != entries.end() ? *found : entries.emplace_back(Entry{&target});
    used_.insert(&target);
    JobCounts& sum = entry.open.at(parity(pair)).at(arm);
    sum.jobs += counts.jobs;
    sum.late += counts.late;
}

void TargetTally::close(std::int64_t pair) {
    for (auto& [customer, entries] : customers_) {
        for (Entry& entry : entries) {
            close(entry, pair);
        }
    }
}

void TargetTally::discard(std::int64_t pair) {
    for (auto& [customer, entries] : customers_) {
        for (Entry& entry : entries) {
            entry.open.at(parity(pair)) = {};
        }
    }
}

void TargetTally::close(Entry& entry, std::int64_t pair) {
    const auto counts = std::exchange(entry.open.at(parity(pair)), {});
    std::array<double, 2> missed_by{};
    for (const std::size_t arm : {0U, 1U}) {
        entry.totals.at(arm).jobs += counts.at(arm).jobs;
        entry.totals.at(arm).late += counts.at(arm).late;
        missed_by.at(arm) = misses(counts.at(arm), *entry.target) ? counts.at(arm).late_share() : 0;
    }
    if (missed_by[0] != missed_by[1]) {
        tests_ += entry.lost[0] + entry.lost[1] == 0 ? 1U : 0U;
        ++entry.lost.at(missed_by[0] > missed_by[1] ? 0 : 1);
    }
}

std::vector<MissedTarget> TargetTally::clearly_worse(std::size_t all_tests) const {
    const double needed =
        static_cast<double>(all_tests) / kFalseAlarmRisk; // the Bonferroni correction
    std::vector<MissedTarget> worse;
    for (const auto& [customer, entries] : customers_) {
        for (const Entry& entry : entries) {
            const std::size_t arm = entry.lost[0] > entry.lost[1] ? 0 : 1;
            if (entry.lost.at(arm) > 0 && misses(entry.totals.at(arm), *entry.target) &&
                evidence(entry.lost.at(arm), entry.lost.at(1 - arm)) >= needed) {
                worse.push_back({customer, entry.target->text, arm, entry.totals, entry.lost});
            }
        }
    }
    std::ranges::sort(worse, {}, [](const MissedTarget& missed) {
        return std::tuple(-missed.totals.at(missed.arm).late_share(),
                          std::string_view(missed.customer), std::string_view(missed.target));
    });
    return worse;
}

} // namespace queen::broker
