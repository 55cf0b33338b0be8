#include "broker/experiments/target_tally.hpp"

#include <algorithm>
#include <cmath>
#include <set>
#include <tuple>

namespace queen::broker {
namespace {

/// The first alarm stops an arm until an operator lifts the stop.
constexpr double kFalseAlarmRisk = 0.01;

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

void TargetTally::add(const std::string& customer, std::span<const TargetCounts> pair,
                      Targets targets) {
    std::vector<Entry>& entries = customers_[customer];
    for (const auto& [target, counts] : pair) {
        Entry& entry = entry_of_target(entries, target);
        std::array<double, 2> missed_by{};
        for (const std::size_t arm : {0U, 1U}) {
            const JobCounts& jobs = counts.at(arm);
            entry.totals.at(arm).add(jobs);
            missed_by.at(arm) = misses(jobs, targets.at(target)) ? jobs.late_share() : 0;
        }
        if (missed_by[0] != missed_by[1]) {
            tests_ += entry.lost[0] + entry.lost[1] == 0 ? 1U : 0U;
            ++entry.lost.at(missed_by[0] > missed_by[1] ? 0 : 1);
        }
    }
}

std::vector<std::string> TargetTally::unused(Targets targets) const {
    std::set<std::size_t> used;
    for (const auto& [customer, entries] : customers_) {
        for (const Entry& entry : entries) {
            used.insert(entry.target);
        }
    }
    std::vector<std::string> texts;
    for (std::size_t i = 0; i < targets.size(); ++i) {
        if (!used.contains(i)) {
            texts.push_back(targets[i].text);
        }
    }
    return texts;
}

std::vector<MissedTarget> TargetTally::missed(Targets targets, std::size_t all_tests) const {
    const double needed =
        static_cast<double>(all_tests) / kFalseAlarmRisk; // the Bonferroni correction
    std::vector<MissedTarget> all;
    for (const auto& [customer, entries] : customers_) {
        for (const auto& [index, totals, lost] : entries) {
            const settings::WaitTarget& target = targets.at(index);
            const std::array by{misses(totals[0], target), misses(totals[1], target)};
            const std::size_t loser = lost[0] > lost[1] ? 0 : 1;
            const bool is_clear = lost.at(loser) > 0 && by.at(loser) &&
                                  evidence(lost.at(loser), lost.at(1 - loser)) >= needed;
            const std::size_t later = totals[0].late_share() > totals[1].late_share() ? 0 : 1;
            if (by[0] || by[1]) {
                all.push_back({customer, target.text, is_clear ? loser : later, totals, lost,
                               by[0] && by[1], is_clear});
            }
        }
    }
    std::ranges::sort(all, {}, [](const MissedTarget& each) {
        const JobCounts& jobs = each.totals.at(each.arm);
        // Without clear evidence, one late job out of one must not come before 90 out of 100.
        const double excess = static_cast<double>(jobs.jobs) *
                              (jobs.late_share() - each.totals.at(1 - each.arm).late_share());
        return std::tuple(each.is_clear ? -jobs.late_share() : -excess, -jobs.late,
                          std::string_view(each.customer), std::string_view(each.target));
    });
    return all;
}

} // namespace queen::broker
