#include "broker/candidates/experiment.hpp"

#include "base/splitmix.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {
namespace {

/// std::hash would do, except that brokers of different builds must agree.
std::uint64_t seed_of(std::string_view route) {
    std::uint64_t seed = 0;
    for (const char c : route) {
        seed = splitmix(seed + static_cast<unsigned char>(c));
    }
    return seed;
}

template <class Map>
typename Map::mapped_type& entry_of_customer(Map& customers, const std::string& name) {
    const bool listed = customers.size() < Experiment::kMaxCustomers || customers.contains(name);
    return customers[listed ? name : "*"];
}

} // namespace

Experiment::Experiment(std::string_view route, Nanoseconds period, WallTime start,
                       Criterion criterion)
    : route_(route), seed_(seed_of(route)), period_(period), start_(start),
      criterion_(std::move(criterion)),
      state_(criterion_.guard ? State::unchecked : State::running), pair_(pair_at(start)) {}

void Experiment::resume() noexcept {
    State expected = State::unchecked;
    state_.compare_exchange_strong(expected, State::running);
}

void Experiment::halt(ExperimentStop stop) {
    if (state_ != State::halted) {
        stop_ = std::move(stop);
        state_ = State::halted;
    }
}

std::int64_t Experiment::pair_at(WallTime time) const noexcept {
    return time.time_since_epoch() / (2 * period_);
}

std::size_t Experiment::arm_at(WallTime time) const noexcept {
    if (!is_running()) {
        return 0;
    }
    const auto number = static_cast<std::uint64_t>(time.time_since_epoch() / period_);
    return (splitmix(seed_ + number / 2) ^ number) & 1U;
}

bool Experiment::is_measured(WallTime time) const noexcept {
    return time.time_since_epoch() % period_ >= discarded();
}

void Experiment::record(const plugin::Scope& scope, std::size_t arm, const Work& work,
                        WallTime time, const Deliveries& deliveries) {
    if (!is_running()) {
        return;
    }
    const bool measured = is_measured(time) && arm_at(time) == arm;
    const std::int64_t pair = pair_at(time);
    const KeyView key(scope.queue.tenant, scope.queue.name, scope.group);

    const std::lock_guard lock(mutex_);
    advance(pair);
    auto found = groups_.find(key);
    if (found == groups_.end()) {
        if (work.messages == 0) {
            return;
        }
        if (groups_.size() == kMaxGroups) {
            truncated_ = true;
            return;
        }
        found = groups_.emplace(Key(key), Group()).first;
    }
    Group& group = found->second;
    if (measured && pair == pair_) {
        Work& sum = group.arms[arm];
        sum.messages += work.messages;
        sum.lag_seconds += work.lag_seconds;
        sum.claim_seconds += work.claim_seconds;
        sum.calls += work.calls;
        sum.finished += work.finished;
        sum.finish_seconds += work.finish_seconds;
    }
    for (const Deliveries::Part& part : deliveries.parts) {
        if (group.names.add(part.partition, deliveries.keyed, deliveries.unordered)) {
            group.customers.clear();
            group.waits.clear();
            group.tally = {};
        }
    }
    for (const Deliveries::Part& part : deliveries.parts) {
        const std::string customer = with_priority(group.names.of(part.partition), part.priority);
        if (measured) {
            Received& total = entry_of_customer(group.customers, customer)[arm];
            total.messages += part.messages;
            total.lag_seconds +=
                part.messages *
                std::max(std::chrono::duration<double>(time - part.stored_at).count(), 0.0);
        }
        if (!part.redelivered && part.stored_at >= start_ && is_measured(part.stored_at)) {
            add_wait(group, customer, part, time);
            count_for_targets(group, customer, part, time);
        }
    }
}

void Experiment::add_wait(Group& group, const std::string& customer, const Deliveries::Part& part,
                          WallTime now) const {
    const std::size_t arm = arm_at(part.stored_at);
    const Nanoseconds wait = std::min<Nanoseconds>(
        now - part.stored_at, period_ - part.stored_at.time_since_epoch() % period_);
    entry_of_customer(group.customers, customer)[arm].waits.add(wait, part.messages);
    const std::int64_t pair = pair_at(part.stored_at);
    if ((pair == pair_ || pair == pair_ - 1) &&
        (criterion_.keys.empty() || matches_key(criterion_.keys, part.partition))) {
        entry_of_customer(group.waits[pair][arm], customer).add(wait, part.messages);
    }
}

/// A job counts for the period in which it was stored, if that period left it the time to be late.
void Experiment::count_for_targets(Group& group, const std::string& customer,
                                   const Deliveries::Part& part, WallTime now) {
    const std::int64_t pair = pair_at(part.stored_at);
    if (pair != pair_ && pair != pair_ - 1) {
        return;
    }
    const Nanoseconds left = period_ - part.stored_at.time_since_epoch() % period_;
    for (const settings::WaitTarget& target : criterion_.targets) {
        const std::chrono::duration<double, std::milli> allowed(target.milliseconds);
        if (left >= allowed && settings::applies(target, part.partition, criterion_.targets) &&
            admits(group, customer)) {
            group.tally.add(customer, target, pair, arm_at(part.stored_at),
                            {part.messages, now - part.stored_at > allowed ? part.messages : 0});
        }
    }
}

bool Experiment::admits(const Group& group, const std::string& customer) {
    if (group.tally.contains(customer)) {
        return true;
    }
    std::size_t judged = 0;
    for (const auto& [key, other] : groups_) {
        judged += other.tally.customers();
    }
    customers_truncated_ |= judged >= kMaxJudgedCustomers;
    return judged < kMaxJudgedCustomers;
}

void Experiment::add_wait_samples(Group& group) const {
    while (!group.waits.empty() && group.waits.begin()->first < pair_ - 1) {
        const auto& [a, b] = group.waits.begin()->second;
        if (!a.empty() && !b.empty() && !left_out_.contains(group.waits.begin()->first) &&
            (group.customers.size() > 1 || !criterion_.keys.empty())) {
            group.samples[kWait].add(typical_wait(a), typical_wait(b));
        }
        group.waits.erase(group.waits.begin());
    }
}

void Experiment::advance(std::int64_t pair) {
    if (pair <= pair_) {
        return;
    }
    const std::int64_t ended = std::exchange(pair_, pair);
    const bool full = groups_.size() == kMaxGroups;
    for (auto entry = groups_.begin(); entry != groups_.end();) {
        Group& group = entry->second;
        const bool active = group.arms[0].messages + group.arms[1].messages > 0;
        if (active && group.whole_pair && !left_out_.contains(ended)) {
            add_samples(group);
        }
        add_wait_samples(group);
        for (std::int64_t old = ended - 1; old <= std::min(ended, pair - 2); ++old) {
            left_out_.contains(old) ? group.tally.discard(old) : group.tally.close(old);
        }
        group.whole_pair = true;
        group.arms = {};
        // Short-lived groups must not take the place of those that stay.
        const bool evict = full && !active && group.samples.front().size() < 2;
        entry = evict ? groups_.erase(entry) : std::next(entry);
    }
    left_out_.erase(left_out_.begin(), left_out_.lower_bound(pair - 1));
}

void Experiment::leave_out(WallTime time) {
    const std::lock_guard lock(mutex_);
    advance(pair_at(time));
    left_out_pairs_ += left_out_.insert(pair_).second ? 1 : 0;
}

/// Adds the current pair, in the order and the units of kMetrics.
void Experiment::add_samples(Group& group) const {
    const Work& a = group.arms[0];
    const Work& b = group.arms[1];
    auto& [throughput, wait, lag, claim_time, calls, finish] = group.samples;
    // An empty period counts as half a message, so that an arm that never delivers has a ratio.
    const double seconds = std::chrono::duration<double>(period_ - discarded()).count();
    throughput.add(std::max(a.messages, 0.5) / seconds, std::max(b.messages, 0.5) / seconds);
    if (a.messages > 0 && b.messages > 0) {
        lag.add(1e3 * a.lag_seconds / a.messages, 1e3 * b.lag_seconds / b.messages);
        if (std::min(a.lag_seconds / a.messages, b.lag_seconds / b.messages) >
            std::chrono::duration<double>(period_).count()) {
            ++group.backlogged;
        }
        claim_time.add(1e3 * a.claim_seconds / a.messages, 1e3 * b.claim_seconds / b.messages);
        calls.add(a.calls / a.messages, b.calls / b.messages);
    }
    if (a.finished > 0 && b.finished > 0) {
        finish.add(1e3 * a.finish_seconds / a.finished, 1e3 * b.finish_seconds / b.finished);
    }
}

Experiment::Results Experiment::results(WallTime now) {
    const std::lock_guard lock(mutex_);
    if (is_running()) {
        advance(pair_at(now));
    }
    Results results{.groups = {},
                    .truncated = truncated_,
                    .criterion = criterion_,
                    .customers_truncated = customers_truncated_,
                    .left_out_pairs = left_out_pairs_};
    std::size_t tests = 0;
    for (const auto& [key, group] : groups_) {
        tests += group.tally.tests();
    }
    for (const auto& [key, group] : groups_) {
        const auto& [tenant, queue, name] = key;
        results.groups.push_back({tenant, queue, name, group.samples, group.customers,
                                  group.backlogged, group.tally.customers(),
                                  group.tally.clearly_worse(tests)});
        for (const settings::WaitTarget& target : criterion_.targets) {
            if (!group.tally.has_counted(target)) {
                results.groups.back().unused_targets.push_back(target.text);
            }
        }
    }
    return results;
}

} // namespace queen::broker
