#include "broker/experiments/experiment.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {
namespace {

/// Counts that could not be stored for this long are too late for their pair.
constexpr std::chrono::seconds kMaxDelay{30};

/// A customer that the totals list must not count among the others, and the reverse.
std::array<Received, 2>& listed_entry(GroupCounts& counts, const GroupTotals* totals,
                                      const std::string& customer) {
    if (totals != nullptr && totals->customers.contains(customer)) {
        return counts.customers[customer];
    }
    const bool is_full = totals != nullptr && totals->customers.size() >= kMaxListedCustomers;
    return entry_of_customer(counts.customers, is_full ? kOtherCustomers : customer);
}

} // namespace

void Experiment::set_clock(WallTime database, WallTime asked, WallTime answered) noexcept {
    clock_offset_ =
        std::clamp(clock_offset_.load(), database - std::max(answered, asked), database - asked);
}

/// Twice as many groups as the totals hold, so that those notice when they must leave one out.
Experiment::GroupEntry* Experiment::find_group(const GroupKeyView& key, bool may_add) {
    if (const auto found = groups_.find(key); found != groups_.end()) {
        return &*found;
    }
    return may_add && groups_.size() < 2 * kMaxExperimentGroups
               ? &*groups_.emplace(GroupKey(key), Group()).first
               : nullptr;
}

PairCounts& Experiment::counts_of(std::int64_t pair) {
    const auto [entry, is_new] = counts_.try_emplace(pair);
    if (is_new) {
        const std::int64_t oldest = pair - 3 - kMaxDelay / (2 * design_.schedule.period());
        counts_.erase(counts_.begin(), counts_.lower_bound(oldest));
        judged_customers_.erase(judged_customers_.begin(), judged_customers_.lower_bound(oldest));
    }
    return entry->second;
}

GroupCounts& Experiment::counts_of(std::int64_t pair, const GroupEntry& group) {
    const auto [entry, is_new] = counts_of(pair).groups.try_emplace(group.first);
    if (is_new || !entry->second.names.agrees_with(group.second.names)) {
        entry->second.use_names(group.second.names);
    }
    return entry->second;
}

void Experiment::record(const plugin::Scope& scope, std::size_t arm, const ArmWork& work,
                        WallTime time, const Deliveries& deliveries) {
    const Schedule& schedule = design_.schedule;
    const bool measured = schedule.is_measured(time) && schedule.arm_at(time) == arm;
    const std::int64_t pair = schedule.pair_at(time);

    const std::lock_guard lock(mutex_);
    if (!state_.start) {
        return;
    }
    const WallTime start = *state_.start;
    GroupEntry* group =
        find_group({scope.queue.tenant, scope.queue.name, scope.group}, work.messages > 0);
    if (group == nullptr) {
        return;
    }
    auto& [names, last_claim, totals] = group->second;
    for (const Deliveries::Part& part : deliveries.parts) {
        names.add(part.partition, deliveries.keyed, deliveries.unordered);
    }
    GroupCounts& counts = counts_of(pair, *group);
    if (work.messages > 0) {
        counts.has_claimed = true;
        last_claim = pair;
    }
    if (measured) {
        counts.arms.at(arm).add(work);
    }
    for (const Deliveries::Part& part : deliveries.parts) {
        const std::string customer = with_priority(names.of(part.partition), part.priority);
        if (measured) {
            const std::chrono::duration<double> lag = time - std::min(part.stored_at, time);
            Received& received = listed_entry(counts, totals, customer).at(arm);
            received.messages += part.messages;
            received.lag_seconds += part.messages * lag.count();
        }
        if (!part.redelivered && part.stored_at >= start && schedule.is_measured(part.stored_at)) {
            add_wait(*group, customer, part, time);
        }
        const auto covers = [&](const settings::WaitTarget& target) {
            return matches_key(target.pattern, part.partition);
        };
        if (!part.redelivered && schedule.pair_at(std::max(part.stored_at, start)) < pair - 1 &&
            std::ranges::any_of(design_.criterion.targets, covers)) {
            counts.overdue.add({part.messages, customer});
        }
    }
}

/// A job of an earlier pair than the previous one counts only in the list of customers.
void Experiment::add_wait(const GroupEntry& group, const std::string& customer,
                          const Deliveries::Part& part, WallTime now) {
    const auto& [schedule, criterion] = design_;
    const std::size_t arm = schedule.arm_at(part.stored_at);
    const Nanoseconds wait =
        std::min<Nanoseconds>(now - part.stored_at, schedule.left_of_period(part.stored_at));
    const std::int64_t current = schedule.pair_at(now);
    const std::int64_t pair = schedule.pair_at(part.stored_at);
    const bool is_open = pair == current || pair == current - 1;

    GroupCounts& counts = counts_of(is_open ? pair : current, group);
    listed_entry(counts, group.second.totals, customer).at(arm).waits.add(wait, part.messages);
    if (!is_open) {
        return;
    }
    if (criterion.keys.empty() || matches_key(criterion.keys, part.partition)) {
        entry_of_customer(counts.waits.at(arm), customer).add(wait, part.messages);
    }
    count_for_targets(group, customer, part, now);
}

/// A job counts for the period in which it was stored, if that period left it the time to be late.
void Experiment::count_for_targets(const GroupEntry& group, const std::string& customer,
                                   const Deliveries::Part& part, WallTime now) {
    const auto& [schedule, criterion] = design_;
    const std::int64_t pair = schedule.pair_at(part.stored_at);
    for (std::size_t i = 0; i < criterion.targets.size(); ++i) {
        const settings::WaitTarget& target = criterion.targets[i];
        const std::chrono::duration<double, std::milli> allowed(target.milliseconds);
        if (schedule.left_of_period(part.stored_at) < allowed ||
            !settings::applies(target, part.partition, criterion.targets)) {
            continue;
        }
        auto& customers = counts_of(pair, group).targets;
        auto entry = customers.find(customer);
        if (entry == customers.end()) {
            // One more than the totals hold, so that those notice when they must leave one out.
            const GroupTotals* totals = group.second.totals;
            if (judged_customers_[pair]++ > kMaxJudgedCustomers &&
                (totals == nullptr || !totals->tally.contains(customer))) {
                return;
            }
            entry = customers.try_emplace(customer).first;
        }
        entry_of_target(entry->second, i)
            .arms.at(schedule.arm_at(part.stored_at))
            .add({part.messages, now - part.stored_at > allowed ? part.messages : 0});
    }
}

void Experiment::leave_out(WallTime time) {
    const std::lock_guard lock(mutex_);
    counts_of(design_.schedule.pair_at(time)).is_left_out = true;
}

CountsByPair Experiment::take_counts() {
    const std::lock_guard lock(mutex_);
    judged_customers_.clear();
    return std::exchange(counts_, {});
}

Experiment::State Experiment::state() const {
    const std::lock_guard lock(mutex_);
    return state_;
}

void Experiment::set_state(State state) {
    const std::lock_guard lock(mutex_);
    if (state.start != state_.start) {
        counts_.clear();
        judged_customers_.clear();
        groups_.clear();
    }
    std::swap(state_, state); // the old totals are freed after the unlock
    std::erase_if(groups_, [&](const GroupEntry& group) {
        return group.second.last_claim <= state_.judged_pair &&
               !state_.totals->groups.contains(group.first);
    });
    for (auto& [key, group] : groups_) {
        group.totals = nullptr;
    }
    for (const auto& [key, totals] : state_.totals->groups) {
        Group& group = groups_[key];
        CustomerNames names = totals.names;
        names.add(group.names);
        group.names = std::move(names);
        group.totals = &totals;
    }
}

} // namespace queen::broker
