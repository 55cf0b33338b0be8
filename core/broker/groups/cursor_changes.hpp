// Keeps candidate sources correct when cursors are moved or deleted on request.
//
// A source cannot see a cursor move back, and would offer nothing until its next reseed. The broker
// that makes the change therefore notifies its sources and wakes its waiting pops before it
// responds. The same transaction writes a row, from which the other brokers learn of the change.
#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"

#include <queen/plugin/types.hpp>

#include <map>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <tuple>
#include <vector>

namespace queen::broker {

struct CursorChange {
    std::string tenant, queue, group;
    std::optional<std::string> partition{}; ///< nullopt: every partition of the queue
    Uuid partition_id{};                    ///< unknown without a partition, or if it was deleted
    bool delayed = false;                   ///< the queue has a delay or a window
};

/// Updates this broker's sources and wakes its waiting pops. @thread worker
void apply_cursor_change(Pop& pop, Announcer& announcer, const CursorChange& change);
/// Applies a change that this broker made, and notifies its peers. @thread worker
void announce_cursor_change(Pop& pop, Announcer& announcer, const CursorChange& change);

/// The groups that may have more to deliver, followed by a row of changed_partition_v1.
struct ResumedCursors {
    std::vector<std::string> groups;
    Uuid partition_id;
    bool delayed;
};

/// Announces a change of one partition, or with nullopt of all, for each group. @thread worker
void announce_resumed(Engine& engine, std::string_view tenant, std::string_view queue,
                      const std::optional<std::string>& partition, const ResumedCursors& resumed);

/// Polls the cursor changes of the last hour and applies the new ones. It needs no mesh; a hint
/// from a mesh only brings the next poll forward.
///
/// Rows are compared one by one and not with the latest time seen, because a row's time is taken
/// before its commit. This broker's own changes are applied twice, which is cheaper than
/// recognizing them.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class CursorWatcher {
public:
    struct Options {
        std::chrono::milliseconds interval;
        /// If it throws, the change is applied again after the next poll.
        std::function<void(const CursorChange&)> apply;
    };

    CursorWatcher(store::Database& database, Ticker& ticker, Workers& workers, const Clock& clock,
                  Options options)
        : database_(database), ticker_(ticker), workers_(workers), clock_(clock),
          options_(std::move(options)) {}

    /// Polls at once, and then at the interval until a stop is requested.
    Task<> run(std::stop_token stop);
    /// Polls now, or again after the running poll, which may have started before the change.
    void poll_soon();

private:
    /// Tenant, queue, group and partition.
    using Key = std::tuple<std::string, std::string, std::string, std::optional<std::string>>;

    Task<> poll();
    std::stop_token begin_round();

    store::Database& database_;
    Ticker& ticker_;
    Workers& workers_;
    const Clock& clock_;
    const Options options_;
    std::map<Key, WallTime> applied_; ///< used only by run()

    std::mutex mutex_;
    std::stop_source wake_; ///< ends the pause after the current poll
};

} // namespace queen::broker
