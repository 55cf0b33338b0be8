#pragma once
#include <cstdint>
#include <string>

namespace queen::app {

/// One line per message on standard error: `time level source text`, or a JSON object. Logging
/// never blocks: while standard error accepts nothing, lines are dropped and counted.
/// @param level Poco's word: fatal, critical, error, warning, notice, information, debug, trace
void start_logging(const std::string& level, bool json);

/// Turns the warnings that libpq prints to `stderr` into log records. It prints those of a login,
/// because a connection has no notice receiver yet. Call it before any thread uses `stderr`.
void log_libpq_warnings();

/// Waits until the lines logged so far are written, but for at most two seconds.
void flush_log();

/// Lines that could not be written since the start.
std::uint64_t dropped_log_lines();

/// Prints `text` after the lines logged so far. It waits for at most a few seconds.
void print_after_log(int descriptor, const std::string& text);

} // namespace queen::app
