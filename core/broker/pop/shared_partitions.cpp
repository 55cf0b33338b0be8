#include "broker/pop/shared_partitions.hpp"

#include "broker/cluster/announce.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using std::chrono::milliseconds;

// These four are guesses.
constexpr std::size_t kMaxOpen = 16;
constexpr std::chrono::minutes kIdleTime{5};
/// Another broker may end a lease early, and sends no hint.
constexpr milliseconds kRecheckInterval{1000};
/// Stretches that interval, so that a group causes at most 1,000 such checks a second.
constexpr milliseconds kRecheckCost{1};

std::string key_of(const plugin::Scope& scope) {
    return std::string(scope.queue.key).append(1, '\0').append(scope.group);
}

void add_open(std::vector<std::string>& open, const std::string& partition) {
    if (std::ranges::find(open, partition) == open.end()) {
        if (open.size() == kMaxOpen) {
            open.erase(open.begin());
        }
        open.push_back(partition);
    }
}

} // namespace

SharedPartitions::Group* SharedPartitions::find(const plugin::Scope& scope) {
    const auto found = groups_.find(key_of(scope));
    return found != groups_.end() ? &found->second : nullptr;
}

bool SharedPartitions::knows(const plugin::Scope& scope) {
    if (!in_use_) {
        return false;
    }
    const std::lock_guard lock(mutex_);
    return find(scope) != nullptr;
}

void SharedPartitions::offered(const plugin::Scope& scope,
                               std::span<const std::string> partitions) {
    if (!in_use_) {
        return;
    }
    const std::lock_guard lock(mutex_);
    if (Group* group = find(scope)) {
        for (const auto& partition : partitions.first(std::min(partitions.size(), kMaxOpen))) {
            add_open(group->open, partition);
        }
    }
}

std::vector<std::string> SharedPartitions::open(const plugin::Scope& scope) {
    if (!in_use_) {
        return {};
    }
    const std::lock_guard lock(mutex_);
    const Group* group = find(scope);
    return group != nullptr ? group->open : std::vector<std::string>();
}

void SharedPartitions::claimed(const plugin::Scope& scope, const ClaimResult& result) {
    if (!result.unordered && !in_use_) {
        return;
    }
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    Group* group = find(scope);
    if (group == nullptr && result.unordered) {
        pruner_.prune(groups_, [now](const Group& old) { return old.used_at + kIdleTime < now; });
        group = &groups_[key_of(scope)];
        in_use_ = true;
    }
    if (group == nullptr) {
        return;
    }
    if (!result.unordered && !result.partitions.empty()) { // the queue has ordering again
        groups_.erase(key_of(scope));
        return;
    }
    group->used_at = now;
    for (const CandidateState& state : result.states) {
        std::erase(group->open, state.partition);
        if (state.shared) {
            schedule(*group, scope, state);
        }
    }
    for (const ClaimedPartition& batch : result.partitions) {
        if (!batch.drained) {
            add_open(group->open, batch.partition);
        }
    }
}

void SharedPartitions::schedule(Group& group, const plugin::Scope& scope,
                                const CandidateState& state) {
    const auto interval =
        std::max<milliseconds>(kRecheckInterval, kRecheckCost * std::ssize(group.rechecks));
    const SteadyTime at = clock_.now() + std::min(state.left, interval);
    const auto [place, added] = group.rechecks.try_emplace(state.partition_id, at);
    if (!added && place->second <= at) {
        return;
    }
    place->second = at;
    const Recheck recheck{.key = key_of(scope),
                          .tenant = std::string(scope.queue.tenant),
                          .queue = std::string(scope.queue.name),
                          .group = std::string(scope.group),
                          .partition = state.partition,
                          .partition_id = state.partition_id,
                          .at = at};
    ticker_.at(at, [this, recheck] { workers_.post([this, recheck] { offer_again(recheck); }); });
}

void SharedPartitions::offer_again(const Recheck& recheck) {
    {
        const std::lock_guard lock(mutex_);
        if (const auto group = groups_.find(recheck.key); group != groups_.end()) {
            auto& rechecks = group->second.rechecks;
            const auto current = rechecks.find(recheck.partition_id);
            if (current == rechecks.end() || current->second != recheck.at) {
                return; // an earlier one has replaced it
            }
            rechecks.erase(current);
        }
    }
    announcer_.released(recheck.tenant, recheck.queue, recheck.partition, recheck.partition_id,
                        recheck.group, false);
}

} // namespace queen::broker
