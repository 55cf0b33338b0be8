#include "broker/pop/seeded_groups.hpp"

#include "model/names.hpp"

namespace queen::broker {
namespace {

/// A group that has not polled for this long may have to register again. A guess.
constexpr std::chrono::minutes kMaxIdle{1};

std::string group_key(const std::string& queue_key, const std::string& group) {
    return queue_key + kKeySeparator + group;
}

} // namespace

std::optional<bool> SeededGroups::conflates(const std::string& queue_key,
                                            const std::string& group) const {
    const auto key = group_key(queue_key, group);
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    const auto known = groups_.find(key);
    if (known == groups_.end()) {
        return std::nullopt;
    }
    known->second.used = now;
    return known->second.conflates;
}

void SeededGroups::add(const std::string& queue_key, const std::string& group, bool conflates) {
    const auto key = group_key(queue_key, group);
    const auto now = clock_.now();
    const std::lock_guard lock(mutex_);
    pruner_.prune(groups_, [&](const Group& other) { return now - other.used > kMaxIdle; });
    groups_[key] = {conflates, now};
}

void SeededGroups::forget(const std::string& queue_key, const std::string& group) {
    const std::lock_guard lock(mutex_);
    groups_.erase(group_key(queue_key, group));
}

void SeededGroups::forget(const std::string& queue_key) {
    const auto prefix = group_key(queue_key, "");
    const std::lock_guard lock(mutex_);
    std::erase_if(groups_, [&](const auto& entry) { return entry.first.starts_with(prefix); });
}

} // namespace queen::broker
