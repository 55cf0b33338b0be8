// The disk spool, a layer in front of GroupCommit.
//
//   push() --maintenance, or a partition has spooled messages--> queue -> file -> `buffered`
//      \--> database --outage, if enabled-----------------------/           \-> replay -> database
#pragma once
#include "base/workers.hpp"
#include "broker/push/push_request.hpp"
#include "broker/spool/replay.hpp"
#include "broker/spool/write_rules.hpp"
#include "model/uuid7.hpp"
#include "spool/files.hpp"

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// Invariant: a push that starts after another one returned `buffered` is stored after it in every
/// partition that the two share.
/// Invariant: `buffered` is reported only after the record and its directory entry are synced.
/// Invariant: a file is deleted only when each of its messages is in the database or in failed/.
/// Invariant: one replay request is in flight at a time. Of two, only the second might be stored.
/// Locks: `mutex_` is taken before the mutex of Files.
/// @thread any
class Spool {
public:
    /// Everything here outlives the spool, except that `thread` is destroyed after stop() and
    /// before the spool.
    struct Dependencies {
        std::function<Task<PushResults>(PushRequest&)> store; ///< stores in the database
        std::function<bool()> maintenance; ///< whether push maintenance is on; must not block
        std::function<void(const std::string&)> warn;
        queen::store::Database& database;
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

    /// While replay makes progress, a push to a spooled partition waits this long for the partition
    /// to drain before it is spooled. Otherwise a steady producer would keep the spool in use
    /// forever.
    static constexpr std::chrono::milliseconds kDrainWait{250};

    Spool(Dependencies dependencies, Options options);

    /// Recovers existing files and starts replay. Call it before the first push. Unless outage
    /// spooling is on, the directory is created on first use, so the broker needs no writable disk.
    /// @errors see spool::Files::open()
    Task<Result<void>> start();
    /// Stops replay, and ends when no replay request is in flight.
    Task<> stop();
    void maintenance_changed();
    /// Rereads the write rules before the next push is spooled.
    void queues_changed();

    /// See broker::push().
    Task<PushResults> push(PushRequest& request);
    SpoolStatus status() const;

private:
    /// A request that may have to be spooled.
    struct Job {
        PushRequest& request;
        std::vector<spool::PartitionHash> partitions{}; ///< by item
        PushResults results{};                          ///< by item; empty before the first attempt
        SteadyTime deadline{};                          ///< of the wait for its partitions to drain
    };
    struct Waiting {
        Job* job;
        Resume<bool> resume;
    };

    Task<PushResults> store_or_spool(PushRequest& request);
    bool must_spool(const Job& job) const;
    /// @return true if the job has its results; false if it can go to the database after all
    Task<bool> enqueue(Job& job);
    void update_bypass();
    void post(std::function<void()> task);

    // These run on the spool's thread.
    void step();
    void wake_at(SteadyTime when);
    void start_refresh();
    Task<> refresh();
    void dispatch();
    void write(const std::vector<Waiting>& jobs);
    Result<spool::Files::Records> encode(Job& job);
    void finish(const Waiting& waiting, const Result<void>& written);
    void replay();
    Task<> send_replay(PushRequest request);
    Result<void> load_file();
    Result<void> remove_file();
    void record_replay(const std::optional<std::string>& error);
    void set_error(bool SpoolStatus::* field, const char* action, const std::string& error);

    const Dependencies with_;
    const Options options_;
    spool::Files files_;
    WriteRules rules_;
    Uuid7 ids_;
    std::atomic<bool> bypass_{true}; ///< empty, no maintenance and no outage spooling
    std::atomic<bool> running_{false};

    mutable std::mutex mutex_;
    std::vector<Waiting> incoming_;
    SpoolStatus status_; ///< without the usage of the files

    // Owned by the spool's thread.
    std::vector<Waiting> waiting_;
    std::optional<FileReplay> replay_;
    bool replay_in_flight_ = false;
    std::chrono::milliseconds backoff_{0}; ///< zero unless the last replay attempt failed
    SteadyTime next_replay_{};
    std::optional<SteadyTime> refresh_started_; ///< set while a refresh is in flight
    SteadyTime next_refresh_{};
    bool list_is_stale_ = false; ///< the queues have changed since the last refresh that has ended
    std::optional<std::pair<SteadyTime, Ticker::Id>> timer_;
    std::optional<Resume<void>> stopped_;
};

} // namespace queen::broker
