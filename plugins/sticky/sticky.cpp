#include "sticky.hpp"

namespace queen::sticky {

Sticky::Key Sticky::key_of(const plugin::Scope& scope, std::string_view partition) {
    constexpr Key kOddMultiplier = 0x9e3779b97f4a7c15;
    Key key = 0;
    for (const std::string_view part : {scope.queue.key, scope.group, partition}) {
        key = key * kOddMultiplier + std::hash<std::string_view>{}(part);
    }
    return key;
}

std::string Sticky::reserved_for(const plugin::Scope& scope, std::string_view partition) const {
    const Key key = key_of(scope, partition);
    const std::lock_guard lock(mutex_);
    const auto found = by_key_.find(key);
    return found == by_key_.end() ? std::string() : found->second->consumer;
}

void Sticky::delivered(const plugin::Scope& scope, std::string_view partition,
                       std::string_view consumer) {
    const Key key = key_of(scope, partition);
    const std::lock_guard lock(mutex_);
    if (const auto found = by_key_.find(key); found != by_key_.end()) {
        if (found->second->consumer == consumer) {
            ++kept_;
            by_use_.splice(by_use_.begin(), by_use_, found->second);
            return;
        }
        ++moved_;
        by_use_.erase(found->second);
        by_key_.erase(found);
    }
    if (consumer.empty()) {
        return;
    }
    by_use_.push_front({key, std::string(consumer)});
    by_key_.emplace(key, by_use_.begin());
    if (by_use_.size() > options_.max_assignments) {
        by_key_.erase(by_use_.back().key);
        by_use_.pop_back();
    }
}

void Sticky::stats(plugin::Stats& out) {
    WithholdingSource::stats(out);
    const std::lock_guard lock(mutex_);
    out.add("assignments", static_cast<double>(by_use_.size()));
    out.add("kept_total", static_cast<double>(kept_));
    out.add("moved_total", static_cast<double>(moved_));
}

} // namespace queen::sticky
