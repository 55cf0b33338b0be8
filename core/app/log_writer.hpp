#pragma once
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

namespace queen::app {

/// Writes lines to a descriptor on its own thread, so that no caller waits for a full pipe or a
/// slow disk. A line that does not fit in the buffer, or whose write fails, is dropped and counted.
///
/// Locks: one mutex, which is a leaf and is not held during a write.
/// @thread any
class LogWriter {
public:
    /// @param descriptor must stay open while a write may be in progress
    /// @param capacity bytes that may wait for the descriptor
    LogWriter(int descriptor, std::size_t capacity);
    /// Does not wait: the thread may be blocked for good. It writes what is left and then ends.
    ~LogWriter();
    LogWriter(const LogWriter&) = delete;
    LogWriter& operator=(const LogWriter&) = delete;

    /// @param line ends in a newline
    /// @return false if the buffer is full
    bool write(std::string_view line);
    /// Waits until the buffer is empty. @return false if that takes longer than `timeout`
    bool flush(std::chrono::milliseconds timeout);
    std::uint64_t dropped() const; ///< lines since the start

private:
    struct State;
    const std::shared_ptr<State> state_;
};

} // namespace queen::app
