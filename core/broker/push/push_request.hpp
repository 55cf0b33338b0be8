// What a protocol needs to store messages.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/push/segment_packer.hpp"

#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// Bounds the memory that one request can take for each of its bytes.
inline constexpr std::size_t kMaxPushItems = 100'000;

struct PushRequest {
    std::string tenant;
    std::vector<PushItem> items;
    std::shared_ptr<const std::string> hold; ///< owns the bytes behind the payloads
    std::string producer_sub{};              ///< the subject of the request's token, if any
};

enum class PushStatus {
    queued,
    duplicate,
    buffered, ///< written to the spool
    failed,   ///< the spool could not take it; the cause is `overloaded` if it or its disk is full
    error,
};

struct PushItemResult {
    PushStatus status = PushStatus::error;
    Uuid message_id; ///< for a duplicate, that of the original; zeros if that has been deleted
    std::string transaction_id;
    std::optional<Offset> offset; ///< if queued or a duplicate, and not delayed
    std::string error;
    Errc cause = Errc::internal;
    WallTime created_at{};    ///< of its segment, if it was queued without a delay
    std::string first_task{}; ///< of a duplicate that names a task: the original's, if it is known
    std::string first_partition{}; ///< see Original::other_partition
};
using PushResults = std::vector<PushItemResult>;

/// Gives each item that repeats an id inside the request the result of the first one, and moves the
/// transaction ids from the items to their results.
void finish_results(PushResults& results, std::vector<PushItem>& items, const PushLayout& layout);

struct SpoolStatus {
    std::uint64_t messages = 0, bytes = 0, files = 0;       ///< waiting for replay
    std::uint64_t rejected_messages = 0, damaged_files = 0; ///< in failed/
    std::uint64_t buffered = 0, not_buffered = 0;           ///< messages since the start
    bool write_failing = false, replay_failing = false;     ///< the last attempt failed
};

} // namespace queen::broker
