#include "broker/pop/queue_configs.hpp"

namespace queen::broker {

void QueueConfigs::learn(const std::string& queue_key, const QueueSettings& settings) {
    if (settings.min_pop_wait > Nanoseconds::zero()) {
        any_min_pop_wait_.store(true, std::memory_order_relaxed);
    }
    const std::lock_guard lock(mutex_);
    if (const auto known = settings_.find(queue_key); known != settings_.end()) {
        // Answers may overtake each other.
        if (known->second.visible.read_at <= settings.visible.read_at) {
            known->second = {settings.visible, settings.min_pop_wait,
                             settings.traits ? settings.traits : known->second.traits};
        }
        return;
    }
    // Pops need a window, a minimum wait or keys before they claim, so those entries do not expire.
    constexpr std::chrono::minutes kMaxAge{1};
    pruner_.prune(settings_, [&](const QueueSettings& other) {
        return settings.visible.read_at - other.visible.read_at > kMaxAge &&
               other.visible.window == Nanoseconds::zero() &&
               other.min_pop_wait == Nanoseconds::zero() && !(other.traits && other.traits->keyed);
    });
    settings_.emplace(queue_key, settings);
}

std::optional<QueueSettings> QueueConfigs::known(const std::string& queue_key, SteadyTime now,
                                                 Nanoseconds age) const {
    const std::lock_guard lock(mutex_);
    const auto found = settings_.find(queue_key);
    if (found == settings_.end() || now - found->second.visible.read_at > age) {
        return std::nullopt;
    }
    return found->second;
}

Nanoseconds QueueConfigs::min_pop_wait(const std::string& queue_key) const {
    if (!any_min_pop_wait_.load(std::memory_order_relaxed)) {
        return Nanoseconds::zero();
    }
    const std::lock_guard lock(mutex_);
    const auto found = settings_.find(queue_key);
    return found == settings_.end() ? Nanoseconds::zero() : found->second.min_pop_wait;
}

QueueTraits QueueConfigs::traits(const std::string& queue_key) const {
    const std::lock_guard lock(mutex_);
    const auto found = settings_.find(queue_key);
    return found == settings_.end() ? QueueTraits() : found->second.traits.value_or(QueueTraits());
}

std::vector<std::string> QueueConfigs::weighted() const {
    std::vector<std::string> keys;
    visit_in_slices(
        mutex_, settings_, [&keys] { keys.clear(); },
        [&keys](const auto& entry) {
            if (entry.second.traits && entry.second.traits->weighted) {
                keys.push_back(entry.first);
            }
        });
    return keys;
}

void QueueConfigs::forget(const std::string& queue_key) {
    const std::lock_guard lock(mutex_);
    settings_.erase(queue_key);
}

void QueueConfigs::add_holders(QueueHolders& holders) const {
    visit_in_slices(
        mutex_, settings_, [] {}, // who was added twice is there once
        [&holders](const auto& entry) { add_holder(holders, entry.first); });
}

} // namespace queen::broker
