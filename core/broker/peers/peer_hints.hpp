// Applies the hints that other brokers send through a mesh. The mesh's thread validates them and
// copies them into a bounded queue, which one task on the workers drains.
//
// A hint is never trusted. It only says what to check:
//
//   stored      the candidate sources get a mark, and parked pops are woken
//   moved       the group's parked pops are woken, and offset change events are read
//   configured  the queue's cached configuration is dropped, and read again for the sources
//   deleted     everything cached about the queue is dropped, and parked pops are woken
//   switched    the switches are reloaded
//
// A needless hint costs one claim, and a lost one delays delivery until the next poll. Hints are
// not forwarded to other brokers.
#pragma once
#include "base/async_mutex.hpp"
#include "broker/candidates/reseed_pages.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/long_polling/queue_holders.hpp"
#include "broker/peers/hint_batch.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/encryption.hpp"

#include <set>

namespace queen::broker {

/// A hint without a tenant applies to every tenant that uses a queue of that name on this broker.
///
/// Invariant: one batch is applied at a time, so a flood of hints or a slow source occupies at most
/// one worker.
/// Locks: `mutex_` is a leaf.
/// @thread any
class PeerHints {
public:
    struct Options {
        bool tenants = false; ///< whether a header, token or key can name a tenant
        /// The hints that may be queued: as many as a sender keeps. The other limits are guesses.
        std::size_t waiting = 200'000;
        std::size_t waiting_bytes = 32u << 20;
        /// If a queue's hints times its tenants exceed this, one hint for the whole queue replaces
        /// them.
        std::size_t fan_out = 16'384;
        std::size_t config_reads = 10'000; ///< queues whose configuration waits to be read
    };
    struct Callbacks {
        std::function<void()> moved;    ///< reads the offset change events
        std::function<void()> switched; ///< reloads the switches
        std::function<void()> missed;   ///< hints may have been lost; runs on the mesh's thread
    };
    struct Stats {
        HintCounts heard;   ///< all hints, by kind
        Counter malformed;  ///< with a missing or invalid name
        Counter foreign;    ///< for another tenant than the default, while tenancy is off
        Counter nobody;     ///< without a tenant, for a queue that no tenant uses here
        Counter fanned_out; ///< without a tenant, applied to each that uses the queue
        Counter overflowed;
        Counter missed; ///< reports from a mesh that it may have lost hints
        Counter config_reads_done;
        Counter config_reads_failed;
    };

    PeerHints(ReadReseedPage read_page, Pop& pop, Announcer& announcer, const Parking& parking,
              Encryption& encryption, Workers& workers, const Clock& clock, Callbacks callbacks,
              Options options)
        : read_page_(std::move(read_page)), pop_(pop), announcer_(announcer), parking_(parking),
          encryption_(encryption), workers_(workers), clock_(clock),
          callbacks_(std::move(callbacks)), options_(options), applier_(workers), reader_(workers) {
    }

    /// Copies the hints and returns.
    void heard(std::span<const plugin::Hint> hints);
    /// Reports that hints may have been lost on their way here.
    void missed();
    /// Drops the queued hints and all later ones.
    void stop();

    const Stats& stats() const noexcept { return stats_; }
    std::size_t waiting() const;

private:
    struct Step;
    using QueueName = std::pair<std::string, std::string>; ///< tenant, queue

    bool enqueue(const plugin::Hint& hint);
    std::optional<HintBatch> next_batch();
    Task<> apply_next_batch(PendingJob::Request request);
    Task<> apply(const HintBatch& batch);
    QueueHolders holders_of(std::span<const plugin::Hint> hints) const;
    std::vector<Step> plan(std::span<const plugin::Hint> hints, const QueueHolders& holders);
    void apply(const Step& step, const std::string& tenant);
    void request_config(QueueName name);
    std::optional<QueueName> next_config();
    void schedule_config_read();
    Task<> read_next_config(PendingJob::Request request);
    Task<> read_config(const std::string& tenant, const std::string& queue);

    const ReadReseedPage read_page_;
    Pop& pop_;
    Announcer& announcer_;
    const Parking& parking_;
    Encryption& encryption_;
    Workers& workers_;
    const Clock& clock_;
    const Callbacks callbacks_;
    const Options options_;
    Stats stats_;

    mutable std::mutex mutex_;
    std::deque<HintBatch> waiting_;
    std::size_t waiting_hints_ = 0, waiting_bytes_ = 0;
    std::set<QueueName> configs_; ///< to be read
    std::atomic<bool> stopped_{false};

    PendingJob pending_apply_, pending_read_;
    AsyncMutex applier_, reader_;
};

} // namespace queen::broker
