#include "broker/experiments/counts.hpp"

#include <utility>

namespace queen::broker {

void ArmWork::add(const ArmWork& other) noexcept {
    messages += other.messages;
    lag_seconds += other.lag_seconds;
    claim_seconds += other.claim_seconds;
    calls += other.calls;
    finished += other.finished;
    finish_seconds += other.finish_seconds;
}

void add_customers(ListedCustomers& sum, const ListedCustomers& more) {
    for (const auto& [name, arms] : more) {
        std::array<Received, 2>& totals = entry_of_customer(sum, name);
        for (const std::size_t arm : {0U, 1U}) {
            totals.at(arm).messages += arms.at(arm).messages;
            totals.at(arm).lag_seconds += arms.at(arm).lag_seconds;
            totals.at(arm).waits.add(arms.at(arm).waits);
        }
    }
}

void JobCounts::add(const JobCounts& other) noexcept {
    jobs += other.jobs;
    late += other.late;
}

double JobCounts::late_share() const noexcept {
    return jobs == 0 ? 0 : static_cast<double>(late) / static_cast<double>(jobs);
}

void OverdueJobs::add(const OverdueJobs& other) {
    jobs += other.jobs;
    customer = other.jobs > 0 ? other.customer : customer;
}

void GroupCounts::use_names(const CustomerNames& others) {
    if (!names.agrees_with(others)) {
        customers.clear();
        waits = {};
        targets.clear();
    }
    names = others;
}

void GroupCounts::add(GroupCounts other) {
    CustomerNames both = names;
    both.add(other.names);
    use_names(both);
    other.use_names(both);

    has_claimed |= other.has_claimed;
    overdue.add(other.overdue);
    add_customers(customers, other.customers);
    for (const std::size_t arm : {0U, 1U}) {
        arms.at(arm).add(other.arms.at(arm));
        for (const auto& [name, more] : other.waits.at(arm)) {
            entry_of_customer(waits.at(arm), name).add(more);
        }
    }
    targets.merge(other.targets); // leaves the customers that both have
    for (const auto& [name, entries] : other.targets) {
        for (const TargetCounts& more : entries) {
            TargetCounts& sum = entry_of_target(targets[name], more.target);
            sum.arms[0].add(more.arms[0]);
            sum.arms[1].add(more.arms[1]);
        }
    }
}

void PairCounts::add(const GroupKey& key, GroupCounts counts) {
    if (const auto found = groups.find(key); found != groups.end()) {
        found->second.add(std::move(counts));
    } else {
        groups.emplace(key, std::move(counts));
    }
}

} // namespace queen::broker
