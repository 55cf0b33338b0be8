#include "broker/long_polling/gathering.hpp"

#include <algorithm>

namespace queen::broker {

GatheringGroup::View GatheringGroup::view(SteadyTime now) const {
    const std::lock_guard lock(mutex_);
    return {.at = now,
            .version = version_,
            .caught_up_at = caught_up_ ? std::optional(claimed_at_) : std::nullopt,
            .holds = caught_up_ && trial_.holds()};
}

void GatheringGroup::note_hold() {
    const std::lock_guard lock(mutex_);
    trial_.note_hold();
}

bool GatheringGroup::note_claim(const View& before, const Claim& claim) {
    const std::lock_guard lock(mutex_);
    claimed_at_ = std::max(claimed_at_, before.at);
    caught_up_ = claim.took_all && before.version == version_;
    ordered_source_ = claim.ordered_source;
    trial_.note_claim(claim.messages, claim.took_all, claim.gather, claimed_at_);
    return claim.took_all && trial_.is_busy();
}

void GatheringGroup::hurry() {
    const std::lock_guard lock(mutex_);
    ++version_;
    caught_up_ = false;
}

std::shared_ptr<plugin::CandidateSource> GatheringGroup::ordered_source() const {
    const std::lock_guard lock(mutex_);
    return trial_.holds() ? ordered_source_.lock() : nullptr;
}

SteadyTime GatheringGroup::claimed_at() const {
    const std::lock_guard lock(mutex_);
    return claimed_at_;
}

GatheringGroups::Group GatheringGroups::find_or_add(const std::string& queue_key,
                                                    const std::string& group, SteadyTime now) {
    if (Group known = find(queue_key, group)) {
        return known;
    }
    const auto is_unused = [now](const Groups::value_type& entry) {
        return entry.second.use_count() == 1 &&
               entry.second->claimed_at() + std::chrono::minutes{1} < now;
    };
    const std::lock_guard lock(mutex_);
    in_use_ = true;
    pruner_.prune(queues_, [&](const Groups& old) { return std::ranges::all_of(old, is_unused); });
    Groups& groups = queues_[queue_key];
    std::erase_if(groups, is_unused);
    return groups.try_emplace(group, std::make_shared<GatheringGroup>()).first->second;
}

GatheringGroups::Group GatheringGroups::find(const std::string& queue_key,
                                             std::string_view group) const {
    if (!in_use_) {
        return nullptr;
    }
    const std::lock_guard lock(mutex_);
    const auto queue = queues_.find(queue_key);
    if (queue == queues_.end()) {
        return nullptr;
    }
    const auto found = queue->second.find(group);
    return found != queue->second.end() ? found->second : nullptr;
}

void GatheringGroups::hurry(const std::string& queue_key) {
    if (!in_use_) {
        return;
    }
    const std::lock_guard lock(mutex_);
    if (const auto queue = queues_.find(queue_key); queue != queues_.end()) {
        for (const auto& [name, group] : queue->second) {
            group->hurry();
        }
    }
}

} // namespace queen::broker
