#include "pluginhost/isolation/output_log.hpp"

#include "base/text/one_line.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <span>
#include <utility>

namespace queen::pluginhost::isolation {
namespace {

constexpr std::size_t kPipeBytes = 65'536;
constexpr std::size_t kMaxLineBytes = 2'000;

} // namespace

void OutputLog::read(int pipe) {
    std::array<char, kPipeBytes> buffer{};
    const ssize_t size = std::max<ssize_t>(::read(pipe, buffer.data(), buffer.size()), 0);
    for (const char byte : std::span(buffer).first(static_cast<std::size_t>(size))) {
        if (byte == '\n') {
            add_line();
        } else if (line_.size() < kMaxLineBytes) {
            line_ += byte;
        }
    }
}

void OutputLog::tick() {
    allowed_ = std::min(allowed_ + 1, kBurst);
    drops_ = drops_ && allowed_ < kBurst;
}

void OutputLog::finish() {
    if (!line_.empty()) {
        add_line();
    }
}

void OutputLog::add_line() {
    add(QUEEN_LOG_INFO, one_line(std::exchange(line_, {})));
}

void OutputLog::add(queen_log_level level, std::string_view line) {
    if (level == QUEEN_LOG_DEBUG || allowed_ > 0) {
        allowed_ -= level == QUEEN_LOG_DEBUG ? 0 : 1;
        log_(level, line);
    } else if (!std::exchange(drops_, true)) {
        log_(QUEEN_LOG_INFO, "the source prints too much, so some of its lines are dropped");
    }
}

} // namespace queen::pluginhost::isolation
