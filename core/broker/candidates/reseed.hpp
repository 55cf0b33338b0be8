// The scans by which candidate sources recover lost marks.
//
// A scan reads one page at a time, and passes the queue's settings and the page's partitions to the
// source. It is complete after its last page. It ends incomplete if a read fails, if the source
// needs no more, at the page limit, if too many scans are waiting, and at shutdown. In every case
// the source is notified exactly once, and never inside reseed().
//
// A scan does not name deleted partitions, so a source that keeps names would keep theirs for ever.
// Each page therefore says how many partitions the queue has lost. If a full scan finds that 1,000
// per page have gone since the source began to know the queue, or that the queue was recreated, the
// source is told to forget the queue and starts again. A source thus keeps at most a tenth more
// names than there are partitions, or 1,000 more, plus those deleted since the last full scan.
//
// A scan keeps its source alive, so a source that is unloaded meanwhile is still notified.
#pragma once
#include "broker/cache_pruner.hpp"
#include "broker/candidates/reseed_pages.hpp"
#include "broker/candidates/sources.hpp"
#include "model/polling.hpp"

#include <deque>
#include <mutex>
#include <string_view>
#include <unordered_map>

namespace queen::broker {

/// Runs the scans of all sources, a limited number at a time and in the order of their requests.
/// It must outlive the workers' last task.
///
/// Invariant: from open() to close(), no scan waits while fewer than `parallel` run.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Reseeder {
public:
    struct Options {
        std::size_t parallel = 128;   ///< their pages are read in shared statements
        std::size_t waiting = 20'000; ///< a few times the rings of a large broker (guess)
        std::int32_t partitions = polling::kReseedPartitions; ///< that a page examines
        std::uint32_t pages = 10'000;                         ///< of one scan
        std::int64_t gone = 1'000; ///< deleted partitions per page; see above
        /// Called after a source was told to forget a queue.
        std::function<void(std::string_view tenant, std::string_view queue)> forgot;
        /// Takes a partition that a limit holds, in place of the source.
        std::function<void(const plugin::Scope&, const Uuid& id, std::string_view name,
                           std::chrono::milliseconds left)>
            limited{};
    };
    /// Returns the source of that name, or null. Called from any thread.
    using Find = std::function<SourcePtr(std::string_view name)>;

    Reseeder(ReadReseedPage read, Workers& workers, const Clock& clock, Find find, Options options);

    /// Starts the scans that were requested so far. Every source can be found from now on.
    void open();
    /// Ends waiting and later scans at once, and running ones after their page.
    void close();

    /// Requests a scan. The window is rounded up to milliseconds; zero or less means all
    /// partitions.
    void reseed(std::string_view source, const plugin::Scope& scope, plugin::Ticket ticket,
                Nanoseconds window);

    struct Stats {
        std::uint64_t full = 0;      ///< completed scans of all partitions
        std::uint64_t window = 0;    ///< completed scans of recently written partitions
        std::uint64_t failed = 0;    ///< scans that ended incomplete, for whatever reason
        std::uint64_t pages = 0;     ///< that were read
        std::uint64_t rows = 0;      ///< partitions that the pages named
        std::uint64_t forgotten = 0; ///< queues that a source was told to forget
        std::size_t walking = 0;     ///< scans that are running
        std::size_t waiting = 0;
    };
    Stats stats() const;

private:
    enum class State { fresh, open, closed };

    /// What a source has seen of a queue.
    struct Seen {
        Uuid queue_id;
        std::int64_t deleted = 0; ///< when it began to know the queue
        SteadyTime expires = SteadyTime::max();
    };
    struct Scan {
        plugin::Scope scope() const { return {{key, query.tenant, query.queue}, query.group}; }

        std::string source_name;
        SourcePtr source; ///< null while its plugin is being loaded
        std::string key;
        plugin::Ticket ticket = 0;
        ReseedQuery query;
        std::uint32_t pages = 0;
        Seen last{}; ///< from the latest page
    };

    void start_waiting();
    Task<> run(Scan scan);
    /// @return whether the scan is complete
    Task<bool> read_pages(Scan& scan);
    void reject(Scan scan);
    bool should_forget(const Scan& scan);
    bool closed() const;

    const ReadReseedPage read_;
    Workers& workers_;
    const Clock& clock_;
    const Find find_;
    const Options options_;

    mutable std::mutex mutex_;
    State state_ = State::fresh;
    std::deque<Scan> waiting_;
    std::unordered_map<std::string, Seen> seen_; ///< by source and queue
    CachePruner pruner_;
    Stats stats_;
};

} // namespace queen::broker
