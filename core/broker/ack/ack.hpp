#pragma once
#include "base/permits.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/ack/ack_item.hpp"
#include "broker/ack/ack_registry.hpp"
#include "broker/engine.hpp"
#include "broker/long_polling/announce.hpp"
#include "metrics/activity.hpp"

#include <memory>
#include <stop_token>
#include <vector>

namespace queen::broker {

class ConsumerBatches;
class Segments;

struct AckRequest {
    std::string tenant;
    std::string group;
    std::vector<AckItem> items;
};

struct AckItemResult {
    bool success = false;
    std::string error; ///< the reason for a failure, or a warning; may be empty
    bool lease_released = false;
    bool dlq = false;            ///< the message became a dead letter
    bool noop = false;           ///< the message was completed before
    std::int64_t conflated = 0;  ///< messages that this ack skipped
    std::optional<Errc> cause{}; ///< set if the statement failed
    bool dropped = false;        ///< the message was given up without a dead letter
    bool redelivery = false;     ///< it is completed, but will be delivered again
};

struct Renewal {
    std::int64_t renewed = 0;           ///< partitions
    std::optional<WallTime> expires_at; ///< the earliest expiry
    // The lease's messages whose jobs are cancelled.
    std::vector<Uuid> cancelled_in{};
    std::vector<Offset> cancelled{};
};

/// Acknowledges messages and extends leases. The items of one partition and lease succeed or fail
/// together, and take the first of these paths that can serve them. All have the same result.
///
/// 1. Completed messages whose offsets the registry knows go to ConsumerBatches.
/// 2. Other acks share a general statement, which finds their messages and applies nacks.
/// 3. Acks that have to wait for a lock share a statement with those of their cursor only.
/// 4. An ack runs alone if it has to supply messages for dead letters.
///
/// @thread worker
class Acks {
public:
    struct Dependencies {
        store::Database& database;
        ConsumerBatches& batches;
        Segments& segments;
        Announcer& announcer;
        Workers& workers;
        const Clock& clock;
        metrics::Activity& activity;
        AckRegistry* registry = nullptr; ///< null: the first path is not used
    };
    struct Options {
        std::chrono::milliseconds wait{30'000};       ///< for a statement to start
        std::size_t max_batches = Permits::kMinLimit; ///< upper bound of each adaptive limit
    };

    Acks(Dependencies dependencies, Options options);
    ~Acks();

    /// @return the results in item order
    Task<std::vector<AckItemResult>> ack(const AckRequest& request);
    /// Acknowledges while `pop` runs, so that both can share a statement.
    /// @param failed stopped if the database fails to record an ack, to end the pop's wait
    Task<std::vector<AckItemResult>> ack_beside(const AckRequest& request, Task<> pop,
                                                std::stop_source failed);
    /// Extends a live lease to `time` from now. It never shortens one.
    Task<Result<Renewal>> extend(std::string_view tenant, Uuid lease_id, std::chrono::seconds time);

    /// By statement name.
    std::vector<std::pair<std::string_view, Permits::Stats>> permits() const;

private:
    struct Batchers;
    class Operation;

    const Dependencies parts_;
    const Options options_;
    const std::unique_ptr<Batchers> batchers_;
};

} // namespace queen::broker
