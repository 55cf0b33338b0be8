// pluginhost/isolation/output_log.hpp - turns what a child prints into lines of the log.
#pragma once
#include <functional>
#include <string>
#include <string_view>

namespace queen::pluginhost::isolation {

/// It drops the lines beyond a rate, so that a source that prints in a loop cannot fill the disk.
class OutputLog {
public:
    explicit OutputLog(std::function<void(std::string_view)> log) : log_(std::move(log)) {}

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

    const std::function<void(std::string_view)> log_;
    std::string line_;
    int allowed_ = kBurst;
    bool drops_ = false;
};

} // namespace queen::pluginhost::isolation
