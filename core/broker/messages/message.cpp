#include "broker/messages/message.hpp"

#include "model/names.hpp"

#include <algorithm>
#include <array>

namespace queen::broker {
namespace {

/// Indexed by MessageStatus.
constexpr std::array<std::string_view, 5> kStatusNames{"pending", "processing", "completed",
                                                       "dead_letter", "dropped"};

bool holds(const GroupPosition& group, Offset offset) {
    return group.leased_to && group.committed < offset && offset <= *group.leased_to;
}

} // namespace

Progress progress_of(const PartitionState& partition, Offset offset) {
    Progress progress;
    bool held = false;
    bool queue_mode_done = false;
    for (const GroupPosition& group : partition.groups) {
        const bool done = offset <= group.committed;
        if (holds(group, offset)) {
            held = true;
            if (group.lease_expires_at && (!progress.lease_expires_at ||
                                           *group.lease_expires_at < *progress.lease_expires_at)) {
                progress.lease_expires_at = group.lease_expires_at;
            }
        }
        if (group.name == kQueueModeGroup) {
            queue_mode_done = done;
            progress.queue_mode = done                   ? MessageStatus::completed
                                  : holds(group, offset) ? MessageStatus::processing
                                                         : MessageStatus::pending;
        } else {
            ++progress.named_groups;
            progress.consumed_by += done ? 1 : 0;
        }
    }
    const bool completed =
        progress.named_groups > 0 ? progress.consumed_by == progress.named_groups : queue_mode_done;
    const auto consumed =
        partition.dropped.contains(offset) ? MessageStatus::dropped : MessageStatus::completed;
    progress.status = partition.dead.contains(offset) ? MessageStatus::dead_letter
                      : completed                     ? consumed
                      : held                          ? MessageStatus::processing
                                                      : MessageStatus::pending;
    return progress;
}

std::string_view name_of(MessageStatus status) noexcept {
    return kStatusNames[static_cast<std::size_t>(status)];
}

std::optional<MessageStatus> parse_message_status(std::string_view name) noexcept {
    const auto* found = std::find(kStatusNames.begin(), kStatusNames.end(), name);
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
