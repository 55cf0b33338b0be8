// What brokers count in a pair of periods. Every array with two elements is by arm. The lists of
// fields are a stored format.
#pragma once
#include "model/customers.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <unordered_map>
#include <vector>

namespace queen::broker {

/// Bounds the memory and the size of a report. A guess.
inline constexpr std::size_t kMaxExperimentGroups = 100;
/// The further customers of a group count together, as kOtherCustomers.
inline constexpr std::size_t kMaxListedCustomers = 50;
inline constexpr std::string_view kOtherCustomers = "*";
/// The customers that are judged by targets, in all groups together.
inline constexpr std::size_t kMaxJudgedCustomers = 10'000;

/// The cost and the yield of one or more database calls.
struct ArmWork {
    double messages = 0;
    double lag_seconds = 0; ///< summed over the messages
    double claim_seconds = 0;
    double calls = 0;
    double finished = 0, finish_seconds = 0; ///< see FinishedJobs

    void add(const ArmWork& other) noexcept;
    auto fields(this auto& self) {
        return std::tie(self.messages, self.lag_seconds, self.claim_seconds, self.calls,
                        self.finished, self.finish_seconds);
    }
};

/// What a customer has received from one arm.
struct Received {
    double messages = 0, lag_seconds = 0;
    Waits waits{};

    auto fields(this auto& self) { return std::tie(self.messages, self.lag_seconds, self.waits); }
};
using ListedCustomers = std::map<std::string, std::array<Received, 2>, std::less<>>;
void add_customers(ListedCustomers& sum, const ListedCustomers& more);

/// The entry of a customer, or that of the others once the list is full.
template <class Map>
Map::mapped_type& entry_of_customer(Map& customers, std::string_view name) {
    auto found = customers.find(name);
    if (found == customers.end() && customers.size() >= kMaxListedCustomers) {
        name = kOtherCustomers;
        found = customers.find(name);
    }
    return found != customers.end() ? found->second : customers[std::string(name)];
}

struct JobCounts {
    std::int64_t jobs = 0;
    std::int64_t late = 0; ///< those that waited for longer than the target

    void add(const JobCounts& other) noexcept;
    double late_share() const noexcept;
    auto fields(this auto& self) { return std::tie(self.jobs, self.late); }
};

/// The jobs of one customer that count for one target.
struct TargetCounts {
    std::size_t target = 0; ///< its index in the route
    std::array<JobCounts, 2> arms{};

    auto fields(this auto& self) { return std::tie(self.target, self.arms); }
};

/// The entry for a target among those of one customer.
template <class Entry>
Entry& entry_of_target(std::vector<Entry>& entries, std::size_t target) {
    for (Entry& entry : entries) {
        if (entry.target == target) {
            return entry;
        }
    }
    return entries.emplace_back(Entry{.target = target});
}

/// Late jobs that were claimed after their pair had been judged, so that they count for no arm.
struct OverdueJobs {
    std::int64_t jobs = 0;
    std::string customer{}; ///< of the latest

    void add(const OverdueJobs& other);
    auto fields(this auto& self) { return std::tie(self.jobs, self.customer); }
};

struct GroupCounts {
    bool has_claimed = false; ///< also in the time that is not measured
    std::array<ArmWork, 2> arms{};
    CustomerNames names{}; ///< of the customers in the next fields
    ListedCustomers customers{};
    std::array<CustomerWaits, 2> waits{}; ///< for the metric `wait`
    std::unordered_map<std::string, std::vector<TargetCounts>> targets{};
    OverdueJobs overdue{};

    /// Forgets the customers if `others` defines them differently.
    void use_names(const CustomerNames& others);
    void add(GroupCounts other);
    auto fields(this auto& self) {
        return std::tie(self.has_claimed, self.arms, self.names, self.customers, self.waits,
                        self.targets, self.overdue);
    }
};

/// A tenant, a queue and a consumer group.
using GroupKey = std::tuple<std::string, std::string, std::string>;
using GroupKeyView = std::tuple<std::string_view, std::string_view, std::string_view>;
struct GroupOrder {
    using is_transparent = void;
    bool operator()(const GroupKeyView& a, const GroupKeyView& b) const { return a < b; }
};
template <class Value>
using ByGroup = std::map<GroupKey, Value, GroupOrder>;

struct PairCounts {
    bool is_left_out = false; ///< because the process of an arm was dead
    ByGroup<GroupCounts> groups{};

    void add(const GroupKey& key, GroupCounts counts);
};
using CountsByPair = std::map<std::int64_t, PairCounts>;

} // namespace queen::broker
