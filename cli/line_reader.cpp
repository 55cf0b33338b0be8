#include "cli/line_reader.hpp"

#include <poll.h>
#include <sys/ioctl.h>

#include <atomic>
#include <utility>

namespace queen::ctl {
namespace {

std::atomic<bool> signalled{false};

} // namespace

LineReader::LineReader(int descriptor, std::string encoding)
    : descriptor_(descriptor), decoder_(std::move(encoding)) {
    signalled = false;
    struct sigaction action{};
    action.sa_handler = [](int) { signalled = true; };
    action.sa_flags = static_cast<int>(SA_RESTART | SA_RESETHAND);
    for (std::size_t i = 0; i < kSignals.size(); ++i) {
        ::sigaction(kSignals[i], nullptr, &previous_[i]);
        if (previous_[i].sa_handler != SIG_IGN) { // as under nohup
            ::sigaction(kSignals[i], &action, nullptr);
        }
    }
}

LineReader::~LineReader() {
    for (std::size_t i = 0; i < kSignals.size(); ++i) {
        ::sigaction(kSignals[i], &previous_[i], nullptr);
    }
}

/// What is already in a pipe would be lost at exit. The rest of a file can be read again.
Result<std::string> LineReader::read_rest_of_pipe() const {
    std::string bytes;
    int available = 0;
    if (::lseek(descriptor_, 0, SEEK_CUR) >= 0 || ::ioctl(descriptor_, FIONREAD, &available) != 0) {
        return bytes;
    }
    while (std::cmp_less(bytes.size(), available)) {
        auto chunk = read_chunk(descriptor_);
        if (!chunk) {
            return chunk;
        }
        if (chunk->empty()) {
            break;
        }
        bytes += *chunk;
    }
    return bytes;
}

Result<bool> LineReader::fill(std::chrono::milliseconds timeout) {
    text_.erase(0, std::exchange(begin_, 0));
    pollfd input{descriptor_, POLLIN, 0};
    const bool ready = !signalled && ::poll(&input, 1, static_cast<int>(timeout.count())) > 0;
    interrupted_ = signalled;
    if (!ready && !interrupted_) {
        return false;
    }
    const auto chunk = interrupted_ ? read_rest_of_pipe() : read_chunk(descriptor_);
    if (!chunk) {
        return fail(chunk.error());
    }
    const bool end_of_file = !interrupted_ && chunk->empty();
    ended_ = interrupted_ || end_of_file;
    if (const auto decoded = decoder_.feed(*chunk, end_of_file, text_); !decoded) {
        return fail(decoded.error());
    }
    if (end_of_file && !text_.empty() && !text_.ends_with('\n')) {
        text_ += '\n';
    }
    return !chunk->empty();
}

std::optional<std::string_view> LineReader::next() {
    const auto rest = std::string_view(text_).substr(begin_);
    const auto end = rest.find('\n', scanned_);
    if (end == std::string_view::npos) {
        scanned_ = rest.size();
        return std::nullopt;
    }
    begin_ += end + 1;
    scanned_ = 0;
    const auto line = rest.substr(0, end);
    // `cat a b` leaves the byte order mark of b at the start of a line.
    return line.substr(line.starts_with(kUtf8Bom) ? kUtf8Bom.size() : 0);
}

} // namespace queen::ctl
