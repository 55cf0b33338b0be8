#include "base/async_mutex.hpp"

namespace queen {

Task<AsyncMutex::Guard> AsyncMutex::lock() {
    co_await suspend([this](const Resume<void>& resume) {
        std::unique_lock lock(mutex_);
        if (std::exchange(locked_, true)) {
            waiting_.push_back(resume);
        } else {
            lock.unlock();
            resume();
        }
    });
    co_return Guard(this);
}

bool AsyncMutex::locked() const {
    const std::lock_guard lock(mutex_);
    return locked_;
}

// The next task is posted, not called, so a long queue cannot overflow the stack.
void AsyncMutex::unlock() noexcept {
    std::unique_lock lock(mutex_);
    locked_ = !waiting_.empty();
    if (!locked_) {
        return;
    }
    const Resume<void> next = std::move(waiting_.front());
    waiting_.pop_front();
    lock.unlock();
    try {
        workers_.post(next);
    } catch (const std::exception&) { // out of memory
        next();
    }
}

} // namespace queen
