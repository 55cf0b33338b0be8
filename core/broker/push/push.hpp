#pragma once
#include "base/permits.hpp"
#include "broker/cluster/announce.hpp"
#include "broker/push/encryption.hpp"
#include "broker/push/segment_packer.hpp"
#include "metrics/activity.hpp"
#include "ports/store.hpp"

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

class DedupCache;
class GroupCommit;

struct PushRequest {
    std::string tenant;
    std::vector<PushItem> items;
    std::shared_ptr<const std::string> hold; ///< owns the bytes behind the payloads
    std::string producer_sub{};              ///< of the token it came with; empty: none (PUSH-6)
};

enum class PushStatus { queued, duplicate, buffered, failed, error };

struct PushItemResult {
    PushStatus status = PushStatus::error;
    Uuid message_id; ///< of a duplicate the first message's; all zero when its segment is gone
    std::string transaction_id;
    std::optional<Offset> offset; ///< queued and duplicate
    std::string error;            ///< why, for status error
    Errc cause = Errc::internal;  ///< the kind of that error
};

/// Stores messages. Concurrent requests share segments, statements and commits, and each partition
/// receives its messages in the order of the calls. The partitions of a request succeed or fail
/// independently. Stored messages are announced before the producer gets its response.
class Push {
public:
    struct Options {
        int zstd_level = 3;
        std::chrono::milliseconds wait{30'000};        ///< for a flush to start
        std::chrono::milliseconds lock_wait{15'000};   ///< for a partition that stays locked
        std::size_t call_segments = 512;               ///< most segments in one flush
        std::size_t call_bytes = 4u << 20;             ///< a flush is full at this size
        std::size_t max_flushes = 4;                   ///< upper bound of the adaptive limit
        std::size_t max_pending_bytes = 96u << 20;     ///< beyond it, requests fail as overloaded
        std::shared_ptr<metrics::Activity> activity{}; ///< what is counted into; null: its own
        std::shared_ptr<Encryption> encryption{};      ///< null: no key
    };
    /// @param dedup null: the database compares every message with the whole window
    Push(Store& store, Announcer& announcer, const Clock& clock, Options options,
         DedupCache* dedup = nullptr);
    ~Push();
    /// Results in item order. @thread worker; `done` runs once, on a worker.
    void push(PushRequest request, std::function<void(std::vector<PushItemResult>)> done);

    Permits::Stats permits() const;

private:
    Store& store_;
    const Clock& clock_;
    const std::chrono::milliseconds wait_;
    Uuid7 ids_;
    const std::shared_ptr<metrics::Activity> activity_;
    const std::unique_ptr<GroupCommit> commits_;
};

} // namespace queen::broker
