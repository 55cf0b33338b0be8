#include "broker/messages/message.hpp"

#include "model/names.hpp"

#include <algorithm>
#include <array>

namespace queen::broker {
namespace {

/// Indexed by MessageStatus.
constexpr std::array<std::string_view, 5> kStatusNames{"pending", "processing", "completed",
                                                       "dead_letter", "dropped"};

/// The end of the group's live lease on a message, if it has one.
std::optional<WallTime> lease_end(const GroupPosition& group, Offset offset) {
    if (group.leased_to && group.committed < offset && offset <= *group.leased_to) {
        return group.lease_expires_at;
    }
    const auto found = group.unfinished.find(offset);
    return found != group.unfinished.end() && found->second.leased ? found->second.visible_at
                                                                   : std::nullopt;
}

} // namespace

Progress progress_of(const PartitionState& partition, Offset offset) {
    Progress progress;
    bool queue_mode_done = false;
    for (const GroupPosition& group : partition.groups) {
        const bool done = group.has_finished(offset);
        const auto leased_until = lease_end(group, offset);
        if (leased_until) {
            progress.lease_expires_at =
                std::min(*leased_until, progress.lease_expires_at.value_or(*leased_until));
        }
        if (group.name == kQueueModeGroup) {
            queue_mode_done = done;
            progress.queue_mode = done           ? MessageStatus::completed
                                  : leased_until ? MessageStatus::processing
                                                 : MessageStatus::pending;
        } else {
            ++progress.named_groups;
            progress.consumed_by += done ? 1 : 0;
        }
    }
    const bool completed = progress.named_groups > 0
                               ? progress.consumed_by == progress.named_groups &&
                                     (queue_mode_done || !partition.queue_mode_counts)
                               : queue_mode_done;
    const auto consumed =
        partition.dropped.contains(offset) ? MessageStatus::dropped : MessageStatus::completed;
    progress.status = partition.dead.contains(offset) ? MessageStatus::dead_letter
                      : completed                     ? consumed
                      : progress.lease_expires_at     ? MessageStatus::processing
                                                      : MessageStatus::pending;
    return progress;
}

std::string_view name_of(MessageStatus status) noexcept {
    return kStatusNames[static_cast<std::size_t>(status)];
}

std::optional<MessageStatus> parse_message_status(std::string_view name) noexcept {
    const auto* found = std::ranges::find(kStatusNames, name);
    if (found == kStatusNames.end()) {
        return std::nullopt;
    }
    return static_cast<MessageStatus>(found - kStatusNames.begin());
}

void ConsumerMode::add(const PartitionState& partition) {
    for (const GroupPosition& group : partition.groups) {
        if (group.name == kQueueModeGroup) {
            queue_mode = true;
        } else {
            groups.insert(group.name);
        }
    }
}

std::string_view ConsumerMode::type() const noexcept {
    return groups.empty() ? (queue_mode ? "queue" : "none") : (queue_mode ? "hybrid" : "bus");
}

} // namespace queen::broker
