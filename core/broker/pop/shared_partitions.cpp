#include "broker/pop/shared_partitions.hpp"

#include "broker/long_polling/announce.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using std::chrono::milliseconds;

// These three are guesses.
constexpr std::size_t kMaxOpen = 16;
constexpr std::chrono::minutes kIdleTime{5};
constexpr std::size_t kMaxChecked = 1000; ///< in one statement

/// For each partition, when it can deliver; nullopt if it has nothing left.
struct Visibility {
    std::vector<std::optional<milliseconds>> left;
};
const store::Query<Visibility(std::vector<Uuid> partitions, store::Text group)> kVisibleIn{
    "visible_in",
    "select queen.log_visible_in_v1($1, $2)",
    {.lane = store::Lane::pop, .repeat = store::Repeat::once}};

std::string key_of(const plugin::Scope& scope) {
    return std::string(scope.queue.key).append(1, '\0').append(scope.group);
}

void add_open(std::vector<std::string>& open, const std::string& partition) {
    if (!std::ranges::contains(open, partition)) {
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

SharedPartitions::Group& SharedPartitions::find_or_add(const plugin::Scope& scope) {
    if (Group* group = find(scope)) {
        return *group;
    }
    const auto now = clock_.now();
    pruner_.prune(groups_, [now](const Group& old) {
        return old.check_at == SteadyTime::max() && old.used_at + kIdleTime < now;
    });
    in_use_ = true;
    return groups_[key_of(scope)] = {.tenant = std::string(scope.queue.tenant),
                                     .queue = std::string(scope.queue.name),
                                     .name = std::string(scope.group),
                                     .used_at = now};
}

bool SharedPartitions::knows(const plugin::Scope& scope) {
    if (!in_use_) {
        return false;
    }
    const std::lock_guard lock(mutex_);
    return find(scope) != nullptr;
}

void SharedPartitions::offered(const plugin::Scope& scope, std::span<const std::string> partitions,
                               bool counted) {
    if (!in_use_) {
        return;
    }
    const std::lock_guard lock(mutex_);
    if (Group* group = find(scope)) {
        group->counted = counted;
        for (const auto& partition :
             partitions.first(counted ? 0 : std::min(partitions.size(), kMaxOpen))) {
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
    return group != nullptr && !group->counted ? group->open : std::vector<std::string>();
}

void SharedPartitions::claimed(const plugin::Scope& scope, const ClaimResult& result) {
    if (!result.unordered && !in_use_) {
        return;
    }
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    Group* group = result.unordered ? &find_or_add(scope) : find(scope);
    if (group == nullptr) {
        return;
    }
    if (!result.unordered && !result.partitions.empty()) { // the queue has ordering again
        for (const auto& [id, hidden] : group->hidden) {
            workers_.post(
                [this, id = id, name = hidden.name, tenant = group->tenant, queue = group->queue,
                 of = group->name] { announcer_.released(tenant, queue, name, id, of, false); });
        }
        groups_.erase(key_of(scope));
        return;
    }
    group->used_at = now;
    for (const CandidateState& state : result.states) {
        std::erase(group->open, state.partition);
        // Sources keep a partition that can go on delivering.
        if (state.shared &&
            (state.kind != CandidateState::Kind::took || state.left > milliseconds{0})) {
            add_hidden(*group, state.partition_id, state.partition, state.left);
        }
    }
    for (const ClaimedPartition& batch : result.partitions) {
        if (!batch.drained && !group->counted) {
            add_open(group->open, batch.partition);
        }
    }
    schedule_check(key_of(scope), *group);
}

void SharedPartitions::hide(const plugin::Scope& scope, const Uuid& id, std::string_view name,
                            milliseconds left) {
    const std::lock_guard lock(mutex_);
    Group& group = find_or_add(scope);
    add_hidden(group, id, name, left);
    schedule_check(key_of(scope), group);
}

/// Keeps the earlier of two deadlines, because verdicts can arrive out of order.
void SharedPartitions::add_hidden(Group& group, Uuid partition, std::string_view name,
                                  milliseconds left) {
    const SteadyTime until = clock_.now() + left;
    const auto [found, added] =
        group.hidden.try_emplace(partition, Hidden{std::string(name), until});
    if (added || until < found->second.until) {
        group.deadlines.erase({std::exchange(found->second.until, until), partition});
        group.deadlines.emplace(until, partition);
    }
}

void SharedPartitions::schedule_check(const std::string& key, Group& group) {
    if (!group.deadlines.empty() && group.deadlines.begin()->first < group.check_at) {
        const SteadyTime at = group.check_at = group.deadlines.begin()->first;
        ticker_.at(at,
                   [this, key, at] { workers_.post([this, key, at] { spawn(check(key, at)); }); });
    }
}

/// Asks the database about the partitions whose deadlines have passed, because most leases have
/// ended or been renewed by then. A failed check offers them all, and so does that of a group which
/// has stopped popping.
Task<> SharedPartitions::check(std::string key, SteadyTime at) {
    std::vector<Uuid> ids;
    std::vector<std::string> names;
    Group of;
    {
        const std::lock_guard lock(mutex_);
        const auto found = groups_.find(key);
        if (found == groups_.end() || found->second.check_at != at) {
            co_return; // an earlier check has replaced this one
        }
        Group& group = found->second;
        group.check_at = SteadyTime::min();
        of = {.tenant = group.tenant,
              .queue = group.queue,
              .name = group.name,
              .used_at = group.used_at};
        const SteadyTime now = std::max(at, clock_.now());
        while (!group.deadlines.empty() && group.deadlines.begin()->first <= now &&
               ids.size() < kMaxChecked) {
            ids.push_back(group.deadlines.extract(group.deadlines.begin()).value().second);
            names.push_back(std::move(group.hidden.extract(ids.back()).mapped().name));
        }
    }
    const auto visible = co_await database_.run(kVisibleIn(ids, of.name));
    const bool give_up = !visible || of.used_at + kIdleTime < clock_.now();
    for (std::size_t i = 0; i < ids.size(); ++i) {
        if (give_up || visible->left.at(i) == milliseconds{0}) {
            announcer_.offer(of.tenant, of.queue, names[i], ids[i], of.name);
        }
    }
    const std::lock_guard lock(mutex_);
    const auto found = groups_.find(key);
    if (found == groups_.end()) {
        co_return;
    }
    for (std::size_t i = 0; !give_up && i < ids.size(); ++i) {
        if (const auto left = visible->left[i].value_or(milliseconds{0}); left > milliseconds{0}) {
            add_hidden(found->second, ids[i], names[i], left);
        }
    }
    found->second.check_at = SteadyTime::max();
    schedule_check(key, found->second);
}

} // namespace queen::broker
