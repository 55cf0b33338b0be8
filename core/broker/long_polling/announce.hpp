#pragma once
#include "broker/candidates/sources.hpp"
#include "broker/long_polling/full_queues.hpp"
#include "broker/long_polling/gathering.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/meshes.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

struct Arrival {
    std::string partition;
    Uuid partition_id;
    std::uint64_t frames = 1;
    std::int32_t priority = 0; ///< the highest among them
};

/// Notifies this broker and its peers that messages may be ready to pop. Every such notification
/// goes through this class, before the request that caused it gets its response. The order is
/// fixed: mark every loaded source, open the wake gate, then publish a hint to the meshes. If there
/// is no mesh or no peer is listening, the last step only reads a flag. A hint received from a peer
/// is never forwarded.
/// @thread worker
class Announcer {
public:
    /// @param meshes null: none
    Announcer(const Sources& sources, Parking& parking, Meshes* meshes = nullptr)
        : sources_(sources), parking_(parking), meshes_(meshes) {}
    /// Messages were stored. Pushes wake coalesced (5 ms), all else at once. Other brokers hear of
    /// it unless it was one of them that said so.
    void arrived(std::string_view tenant, std::string_view queue, plugin::Origin origin,
                 std::span<const Arrival> arrivals);
    /// A lease ended before its time was up.
    void released(std::string_view tenant, std::string_view queue, std::string_view partition,
                  const Uuid& partition_id, std::string_view group, bool covered);
    /// A partition of a queue without ordering, which the sources may have forgotten, can deliver.
    void offer(std::string_view tenant, std::string_view queue, std::string_view partition,
               const Uuid& partition_id, std::string_view group);
    /// An ack or a command has ended a wait early, or has made room under the queue's limit. Other
    /// brokers hear of it. @param covered the partition itself has nothing new to deliver
    void freed(std::string_view tenant, std::string_view queue, std::string_view partition,
               const Uuid& partition_id, std::string_view group, bool covered);
    /// Some leased messages of a partition are no longer running.
    void finished(std::string_view tenant, std::string_view queue, std::string_view group,
                  const plugin::Running& change);
    /// Jobs have completed, `seconds` in all after their enqueues. An experiment may compare that.
    void completed(std::string_view tenant, std::string_view queue, std::string_view group,
                   double jobs, double seconds);
    /// A worker has reported that it has stopped.
    void consumer_stopped(std::string_view tenant, std::string_view queue,
                          std::string_view consumer);
    /// The tenant, queue and name of the freed partitions, for brokers that no mesh reaches.
    using Unannounced = std::set<std::array<std::string, 3>>;
    Unannounced take_unannounced();
    FullQueues& full_queues() noexcept { return full_queues_; }
    GatheringGroups& gathering() noexcept { return gathering_; }
    /// Passes a queue's new settings to every source. Then it wakes one waiter of each scope of the
    /// queue, and of each discovery scope, to poll again.
    void configured(std::string_view tenant, std::string_view queue,
                    const plugin::QueueConfig& config);
    /// What sources know of a queue or group is void; one waiter of each scope there, and of each
    /// discovery, looks again.
    void forget(std::string_view tenant, std::string_view queue, std::string_view group);
    /// Waiters of a group (empty: of every group) look again, at one partition (empty: at all).
    void wake(std::string_view tenant, std::string_view queue, std::string_view group,
              std::string_view partition);
    /// Tells other brokers what was done here and is more than arrived(): after what this broker
    /// itself makes of it.
    void tell_peers(const plugin::Hint& hint);
    /// The cursor of a group in one partition was moved, and no lease is left there.
    void moved(std::string_view tenant, std::string_view queue, std::string_view group,
               std::string_view partition, const Uuid& partition_id);

private:
    const Sources& sources_;
    Parking& parking_;
    Meshes* meshes_;
    FullQueues full_queues_;
    GatheringGroups gathering_;
    std::mutex mutex_; ///< a leaf, for unannounced_
    Unannounced unannounced_;
};

} // namespace queen::broker
