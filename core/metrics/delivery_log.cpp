#include "metrics/delivery_log.hpp"

#include "base/splitmix.hpp"

#include <algorithm>

namespace queen::metrics {

std::uint32_t lease_number(std::string_view lease_id) noexcept {
    std::uint64_t hash = 0;
    for (const char c : lease_id) {
        hash = hash * 131 + static_cast<unsigned char>(c);
    }
    return lease_id.empty() ? 0 : static_cast<std::uint32_t>(splitmix(hash)) | 1U;
}

void DeliveryLog::add(const Group& group, std::span<const DeliveryEvent> events, WallTime now) {
    if (events.empty()) {
        return;
    }
    const std::lock_guard lock(mutex_);
    auto found = groups_.find(group);
    if (found == groups_.end()) {
        if (groups_.size() == kMaxGroups) {
            drop_idle_groups();
        }
        found =
            groups_.emplace(Groups::key_type(group), Events{now.time_since_epoch().count()}).first;
    }
    found->second.added_at = now;
    for (const DeliveryEvent& event : events) {
        found->second.list.emplace_back(event).at = now;
    }
    size_ += events.size();
    if (size_ > capacity_) {
        shorten_longest();
    }
}

DeliveryLog::Page DeliveryLog::read(const Group& group, std::int64_t from,
                                    std::size_t limit) const {
    const std::lock_guard lock(mutex_);
    const auto found = groups_.find(group);
    if (found == groups_.end()) {
        return {{}, from};
    }
    const auto& [first, list, added_at] = found->second;
    const auto begin = std::clamp<std::int64_t>(from - first, 0, std::ssize(list));
    const auto end = std::min(begin + static_cast<std::int64_t>(limit), std::ssize(list));
    return {{list.begin() + begin, list.begin() + end}, first + end};
}

void DeliveryLog::forget(std::string_view tenant, std::string_view queue) {
    const std::lock_guard lock(mutex_);
    auto group = groups_.lower_bound(Group(tenant, queue, ""));
    while (group != groups_.end() && std::get<0>(group->first) == tenant &&
           std::get<1>(group->first) == queue) {
        group = erase(group);
    }
}

DeliveryLog::Groups::iterator DeliveryLog::erase(Groups::iterator group) {
    size_ -= group->second.list.size();
    return groups_.erase(group);
}

/// Drops the quarter of the groups that have been idle for longest.
void DeliveryLog::drop_idle_groups() {
    std::vector<WallTime> times;
    for (const auto& [name, events] : groups_) {
        times.push_back(events.added_at);
    }
    const auto limit = times.begin() + std::ssize(times) / 4;
    std::ranges::nth_element(times, limit);
    for (auto group = groups_.begin(); group != groups_.end();) {
        group = group->second.added_at <= *limit ? erase(group) : std::next(group);
    }
}

/// Frees an eighth of the log. The groups share the rest equally, as far as they need it.
void DeliveryLog::shorten_longest() {
    std::vector<Events*> all;
    for (auto& [name, events] : groups_) {
        all.push_back(&events);
    }
    std::ranges::sort(all, {}, [](const Events* events) { return events->list.size(); });
    size_ = 0;
    for (std::size_t i = 0; i < all.size(); ++i) {
        auto& list = all[i]->list;
        const std::size_t share = (capacity_ - capacity_ / 8 - size_) / (all.size() - i);
        const auto dropped = static_cast<std::int64_t>(list.size() - std::min(list.size(), share));
        list.erase(list.begin(), list.begin() + dropped);
        all[i]->first += dropped;
        size_ += list.size();
    }
}

} // namespace queen::metrics
