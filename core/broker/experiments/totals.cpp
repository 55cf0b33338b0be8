#include "broker/experiments/totals.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using Seconds = std::chrono::duration<double>;

double messages_of(const GroupCounts& counts) {
    return counts.arms[0].messages + counts.arms[1].messages;
}

/// Adds one pair, in the order and the units of kExperimentMetrics.
void add_work(GroupTotals& group, const GroupCounts& counts, const Schedule& schedule,
              bool has_all_brokers) {
    const auto& [a, b] = counts.arms;
    auto& [throughput, wait, lag, claim_time, calls, finish] = group.samples;
    ++group.pairs;
    if (has_all_brokers) {
        // An empty period counts as half a message, so that an arm that never delivers has a ratio.
        const double seconds = Seconds(schedule.period() - schedule.discarded()).count();
        throughput.add(std::max(a.messages, 0.5) / seconds, std::max(b.messages, 0.5) / seconds);
    }
    if (a.messages > 0 && b.messages > 0) {
        lag.add(1e3 * a.lag_seconds / a.messages, 1e3 * b.lag_seconds / b.messages);
        if (std::min(a.lag_seconds / a.messages, b.lag_seconds / b.messages) >
            Seconds(schedule.period()).count()) {
            ++group.backlogged;
        }
        claim_time.add(1e3 * a.claim_seconds / a.messages, 1e3 * b.claim_seconds / b.messages);
        calls.add(a.calls / a.messages, b.calls / b.messages);
    }
    if (a.finished > 0 && b.finished > 0) {
        finish.add(1e3 * a.finish_seconds / a.finished, 1e3 * b.finish_seconds / b.finished);
    }
}

void add_waits(GroupTotals& group, GroupCounts& counts, const Criterion& criterion) {
    if (group.names.add(counts.names)) {
        group.customers.clear();
        group.tally = {};
    }
    counts.use_names(group.names);
    add_customers(group.customers, counts.customers);
    const auto& [a, b] = counts.waits;
    if (!a.empty() && !b.empty() && (group.customers.size() > 1 || !criterion.keys.empty())) {
        group.samples[ExperimentMetric::kWait].add(typical_wait(a), typical_wait(b));
    }
}

void add_targets(ExperimentTotals& totals, TargetTally& tally, const GroupCounts& counts,
                 const Criterion& criterion) {
    std::size_t elsewhere = 0;
    for (const auto& [key, group] : totals.groups) {
        elsewhere += &group.tally == &tally ? 0 : group.tally.customers();
    }
    for (const auto& [customer, jobs] : counts.targets) {
        if (elsewhere + tally.customers() < kMaxJudgedCustomers || tally.contains(customer)) {
            tally.add(customer, jobs, criterion.targets);
        } else {
            totals.omissions.customers = true;
        }
    }
}

/// Short-lived groups must not take the place of those that stay.
void make_room(ByGroup<GroupTotals>& groups, const PairCounts& pair) {
    if (groups.size() < kMaxExperimentGroups) {
        return;
    }
    std::erase_if(groups, [&](const auto& entry) {
        const auto counts = pair.groups.find(entry.first);
        return entry.second.pairs < 2 &&
               (counts == pair.groups.end() || messages_of(counts->second) == 0);
    });
}

} // namespace

void ExperimentTotals::add(PairCounts pair, const Design& design, bool has_all_brokers) {
    if (pair.is_left_out) {
        ++omissions.pairs;
        return;
    }
    make_room(groups, pair);
    for (auto& [key, counts] : pair.groups) {
        if (!groups.contains(key) && !counts.has_claimed && counts.customers.empty()) {
            continue;
        }
        if (!groups.contains(key) && groups.size() >= kMaxExperimentGroups) {
            omissions.groups = true;
            continue;
        }
        GroupTotals& group = groups[key];
        if (group.has_claimed && messages_of(counts) > 0) {
            add_work(group, counts, design.schedule, has_all_brokers);
        }
        group.has_claimed |= counts.has_claimed;
        group.overdue.add(counts.overdue);
        add_waits(group, counts, design.criterion);
        add_targets(*this, group.tally, counts, design.criterion);
    }
}

} // namespace queen::broker
