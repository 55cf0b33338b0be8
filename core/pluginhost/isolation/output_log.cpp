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
    if (allowed_ > 0) {
        --allowed_;
        log_(one_line(line_));
    } else if (!std::exchange(drops_, true)) {
        log_("the source prints too much, so some of its lines are dropped");
    }
    line_.clear();
}

} // namespace queen::pluginhost::isolation
