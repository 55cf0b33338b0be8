// The disk spool, a layer in front of broker::Push.
//
//   push() --maintenance, or a partition has spooled messages--> queue -> file -> `buffered`
//      \--> database --outage, if enabled-----------------------/           \-> replay -> database
#pragma once
#include "base/workers.hpp"
#include "broker/push/push.hpp"
#include "model/uuid7.hpp"
#include "spool/encrypted_queues.hpp"
#include "spool/files.hpp"
#include "spool/replay.hpp"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace queen::spool {

/// Invariant: a push that starts after another one returned `buffered` is stored after it in every
/// partition that the two share.
/// Locks: `mutex_` is taken before the mutex of Files.
/// @thread any
class Spool {
public:
    using Results = std::vector<broker::PushItemResult>;
    using PushDone = std::function<void(Results)>;

    /// Everything here outlives the spool, except that `thread` is destroyed after stop() and
    /// before the spool.
    struct Dependencies {
        std::function<void(broker::PushRequest, PushDone)> push; ///< stores in the database
        std::function<bool()> maintenance; ///< whether push maintenance is on; must not block
        std::function<void(const std::string&)> warn;
        FormStore& forms;
        Ticker& thread; ///< dedicated to the spool, whose tasks block on the disk
        Workers& workers;
        const Clock& clock;
        const Cipher* cipher = nullptr; ///< if set, every spooled payload is encrypted
        /// Whether the disk may take this many more bytes; null: until a write fails.
        std::function<bool(std::uint64_t)> has_room{};
    };
    struct Options {
        std::string directory;
        bool on_outage = false;
        std::uint64_t max_bytes = 1u << 30;
    };
    struct Status {
        Files::Usage usage;
        std::uint64_t buffered = 0, not_buffered = 0;       ///< messages since the start
        bool write_failing = false, replay_failing = false; ///< the last attempt failed
    };

    /// While replay makes progress, a push to a spooled partition waits this long for the partition
    /// to drain before it is spooled. Otherwise a steady producer would keep the spool in use
    /// forever.
    static constexpr std::chrono::milliseconds kDrainWait{250};

    Spool(Dependencies dependencies, Options options);

    /// Recovers existing files and starts replay. Call it before the first push. Unless outage
    /// spooling is on, the directory is created on first use, so the broker needs no writable disk.
    /// @errors see Files::open()
    Result<void> start();
    /// Stops replay. `done` runs when no replay request is in flight.
    void stop(std::function<void()> done);
    void maintenance_changed();
    /// Rereads the list of encrypted queues before the next push is spooled.
    void queues_changed();

    /// As broker::Push::push(). An item that cannot be written gets status `failed`, with cause
    /// `overloaded` if the spool or its disk is full.
    void push(broker::PushRequest request, PushDone done);
    Status status() const;

private:
    struct Job;
    using JobPtr = std::shared_ptr<Job>;

    bool must_spool(const Job& job) const;
    void push_to_database(const JobPtr& job);
    void enqueue(const JobPtr& job);
    void update_bypass();
    void post(std::function<void()> task);

    // These run on the spool's thread.
    void step();
    void wake_at(SteadyTime when);
    void refresh_encrypted_queues();
    void dispatch();
    void write(const std::vector<JobPtr>& jobs);
    Result<Files::Records> encode(Job& job);
    void finish(const JobPtr& job, const Result<void>& written);
    void replay();
    Result<void> load_file();
    Result<void> remove_file();
    void record_replay(const std::optional<std::string>& error);
    void set_error(bool Status::*field, const char* action, const std::string& error);

    const Dependencies with_;
    const Options options_;
    Files files_;
    EncryptedQueues encrypted_queues_;
    Uuid7 ids_;
    std::atomic<bool> bypass_{true}; ///< empty, no maintenance and no outage spooling
    std::atomic<bool> running_{false};

    mutable std::mutex mutex_;
    std::vector<JobPtr> incoming_;
    Status status_;

    // Owned by the spool's thread.
    std::vector<JobPtr> waiting_;
    std::optional<Replay> replay_;
    bool replay_in_flight_ = false;
    std::chrono::milliseconds backoff_{0}; ///< zero unless the last replay attempt failed
    SteadyTime next_replay_{};
    std::optional<SteadyTime> refresh_started_; ///< set while a refresh is in flight
    SteadyTime next_refresh_{};
    std::optional<std::pair<SteadyTime, Ticker::Id>> timer_;
    std::function<void()> stopped_;
};

} // namespace queen::spool
