// pluginhost/isolation/output_log.hpp - writes what a child prints or logs to the log.
#pragma once
#include <queen/plugin/abi.h>

#include <functional>
#include <string>
#include <string_view>

namespace queen::pluginhost::isolation {

/// It drops the lines beyond a rate, so that a source that prints in a loop cannot fill the disk.
class OutputLog {
public:
    using Log = std::function<void(queen_log_level, std::string_view)>;

    explicit OutputLog(Log log) : log_(std::move(log)) {}

    /// Debug lines do not count, because an operator has to ask for them.
    void add(queen_log_level level, std::string_view line);
    /// Reads what a pipe has, without waiting.
    void read(int pipe);
    /// Allows some more lines.
    void tick();
    /// Logs an unfinished last line.
    void finish();

private:
    /// Enough for the report of a sanitizer.
    static constexpr int kBurst = 300;

    void add_line();

    const Log log_;
    std::string line_;
    int allowed_ = kBurst;
    bool drops_ = false;
};

} // namespace queen::pluginhost::isolation
