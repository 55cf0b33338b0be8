#pragma once
#include "base/task.hpp"

#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <string>
#include <thread>

namespace queen::broker {

/// One thread for each isolated source. A call of such a source waits for another process, so a
/// pop makes it on that thread, and the workers stay free for the other queues.
///
/// Locks: `mutex_` is a leaf.
/// @thread any
class SourceThreads {
public:
    SourceThreads() = default;
    SourceThreads(const SourceThreads&) = delete;
    SourceThreads& operator=(const SourceThreads&) = delete;
    ~SourceThreads() { close(); }

    /// Continues the task on the thread of the named source, behind those that already wait for it.
    Task<> enter(const std::string& source);
    /// Runs the tasks that are waiting, and ends the threads. Later tasks stay on their own.
    /// @thread any but one of these
    void close();

private:
    struct Line {
        std::condition_variable changed;
        std::deque<Resume<void>> waiting;
        std::thread thread;
    };

    /// @return false if the task should stay on this thread
    bool add(const std::string& source, const Resume<void>& task);
    void serve(Line& line);

    std::mutex mutex_;
    std::map<std::string, Line> lines_;
    bool closed_ = false;
};

} // namespace queen::broker
