#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"

#include <chrono>
#include <deque>
#include <initializer_list>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

/// A JSON document; nullopt if its subject does not exist.
using Report = Result<std::optional<std::string>>;

/// Limits the reads whose cost grows with the stored data, such as lists and statistics, so that
/// dashboards cannot overload the database. Only a few run at a time. Equal requests that arrive
/// while their read is running share the next run.
///
/// Invariant: a caller gets the result of a run that started after its call.
/// Invariant: a key has one run at a time.
/// Locks: `mutex_` is a leaf.
/// @thread any
class SharedReads {
public:
    /// Two, so that one slow read does not block the others. More would take the connections that
    /// configuration changes and health checks need (guess).
    static constexpr std::size_t kAtOnce = 2;

    /// @param wait the longest wait for a turn
    SharedReads(const Clock& clock, std::chrono::milliseconds wait) : clock_(clock), wait_(wait) {}

    /// Joins strings of any content so that different lists give different keys.
    static std::string key(std::initializer_list<std::string_view> parts);

    /// Runs `read`, or the read of another caller with the same key.
    /// @errors those of the read; unavailable: no turn in time
    Task<Report> share(std::string key, Task<Report> read);

private:
    struct Caller {
        SteadyTime deadline;
        Task<Report>* read;
        Resume<Report> resume;
    };
    struct Entry {
        bool running = false;
        std::vector<Caller> waiting; ///< for the next run, in order of arrival
    };

    void start_runs();
    Task<> run(std::string key, std::vector<Caller> callers);

    const Clock& clock_;
    const std::chrono::milliseconds wait_;
    std::mutex mutex_;
    std::map<std::string, Entry> entries_; ///< the keys that wait or run
    std::deque<std::string> order_;        ///< the keys that wait and do not run
    std::size_t running_ = 0;
};

} // namespace queen::broker
