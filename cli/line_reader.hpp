#pragma once
#include "base/text/text_input.hpp"

#include <array>
#include <chrono>
#include <csignal>
#include <optional>
#include <string>
#include <string_view>

namespace queen::ctl {

/// Reads lines from a file or a pipe without blocking indefinitely.
///
/// While a reader exists, SIGINT, SIGTERM and SIGHUP end its input instead of the process, so that
/// the caller can send the lines that it has. Repeating the signal ends the process.
class LineReader {
public:
    /// @param encoding as for TextDecoder
    explicit LineReader(int descriptor, std::string encoding = {});
    ~LineReader();
    LineReader(const LineReader&) = delete;
    LineReader& operator=(const LineReader&) = delete;

    /// Waits up to `timeout` for more input. @return false if none arrived
    /// @errors invalid_argument: the input cannot be read or decoded
    Result<bool> fill(std::chrono::milliseconds timeout);
    /// The next complete line, valid until fill().
    std::optional<std::string_view> next();

    bool ended() const { return ended_; }
    bool interrupted() const { return interrupted_; }
    /// Whether text is left that next() does not return. An interrupt can cut a line in two.
    bool has_partial_line() const { return begin_ < text_.size(); }

private:
    static constexpr std::array kSignals{SIGINT, SIGTERM, SIGHUP};
    Result<std::string> read_rest_of_pipe() const;

    const int descriptor_;
    std::array<struct sigaction, kSignals.size()> previous_{};
    TextDecoder decoder_;
    std::string text_;
    std::size_t begin_ = 0;   ///< of the next line in text_
    std::size_t scanned_ = 0; ///< bytes from begin_ that hold no line break
    bool ended_ = false, interrupted_ = false;
};

} // namespace queen::ctl
