#include "app/log_writer.hpp"

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <string>
#include <thread>

namespace queen::app {
namespace {

/// Returns the number of bytes written, which is short only after an error.
std::size_t write_fully(int descriptor, std::string_view text) {
    std::size_t done = 0;
    while (done < text.size()) {
        const ssize_t written = ::write(descriptor, text.data() + done, text.size() - done);
        if (written > 0) {
            done += static_cast<std::size_t>(written);
        } else if (written < 0 && errno == EAGAIN) { // the parent made the descriptor non-blocking
            pollfd writable{descriptor, POLLOUT, 0};
            ::poll(&writable, 1, -1);
        } else if (written == 0 || errno != EINTR) {
            break;
        }
    }
    return done;
}

} // namespace

struct LogWriter::State {
    State(int target, std::size_t limit) : descriptor(target), capacity(limit) {}

    /// One write per line, because a pipe keeps short writes apart from those of other processes.
    void run() {
        ::pthread_setname_np(::pthread_self(), "queen-log");
        bool torn = false;
        std::unique_lock lock(mutex);
        while (true) {
            added.wait(lock, [this] { return closed || !lines.empty(); });
            if (lines.empty()) {
                return;
            }
            const std::string line = std::move(lines.front());
            lines.pop_front();
            lock.unlock();
            torn = torn && write_fully(descriptor, "\n") == 0;
            const std::size_t written = torn ? 0 : write_fully(descriptor, line);
            if (written < line.size()) {
                torn = torn || written > 0;
                ++dropped;
            }
            lock.lock();
            bytes -= line.size();
            if (bytes == 0) {
                drained.notify_all();
            }
        }
    }

    const int descriptor;
    const std::size_t capacity;
    std::atomic<std::uint64_t> dropped{0};
    std::mutex mutex;
    std::condition_variable added, drained;
    std::deque<std::string> lines;
    std::size_t bytes = 0; ///< of `lines` and of the line being written
    bool closed = false;
};

LogWriter::LogWriter(int descriptor, std::size_t capacity)
    : state_(std::make_shared<State>(descriptor, capacity)) {
    // The thread blocks all signals. It cannot take one that is meant for StopSignal, and SIGPIPE
    // and SIGXFSZ become errors of the write.
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, &before);
    std::thread([state = state_] { state->run(); }).detach();
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

LogWriter::~LogWriter() {
    const std::lock_guard lock(state_->mutex);
    state_->closed = true;
    state_->added.notify_one();
}

bool LogWriter::write(std::string_view line) {
    const std::lock_guard lock(state_->mutex);
    if (line.size() > state_->capacity - state_->bytes) {
        ++state_->dropped;
        return false;
    }
    state_->lines.emplace_back(line);
    state_->bytes += line.size();
    state_->added.notify_one();
    return true;
}

bool LogWriter::flush(std::chrono::milliseconds timeout) {
    std::unique_lock lock(state_->mutex);
    return state_->drained.wait_for(lock, timeout, [this] { return state_->bytes == 0; });
}

std::uint64_t LogWriter::dropped() const {
    return state_->dropped;
}

} // namespace queen::app
