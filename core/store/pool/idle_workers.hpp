#pragma once
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <vector>

namespace queen::store {

/// A stack of sleeping threads. The thread that went to sleep last is woken first, because its
/// stack and allocator caches are still warm.
///
/// Locks: every function requires the owner's mutex.
class IdleWorkers {
public:
    explicit IdleWorkers(std::size_t threads) : workers_(threads) { stack_.reserve(threads); }

    bool empty() const noexcept { return stack_.empty(); }
    /// Whether a thread has been woken and has not run yet.
    bool waking() const noexcept { return waking_ > 0; }

    /// Blocks thread number `thread` until it is woken.
    void wait(std::unique_lock<std::mutex>& lock, std::size_t thread) {
        Worker& worker = workers_[thread];
        worker.woken = false;
        stack_.push_back(&worker);
        worker.signal.wait(lock, [&worker] { return worker.woken; });
        --waking_;
    }

    /// Releases the lock before it signals, so that the woken thread does not block on it.
    void unlock_and_wake_one(std::unique_lock<std::mutex>& lock) {
        Worker* const worker = empty() ? nullptr : &pop();
        lock.unlock();
        if (worker != nullptr) {
            worker->signal.notify_one();
        }
    }

    void wake_all() {
        while (!empty()) {
            pop().signal.notify_one();
        }
    }

private:
    struct Worker {
        std::condition_variable signal;
        bool woken = false;
    };

    Worker& pop() {
        Worker& worker = *stack_.back();
        stack_.pop_back();
        worker.woken = true;
        ++waking_;
        return worker;
    }

    std::vector<Worker> workers_;
    std::vector<Worker*> stack_;
    std::size_t waking_ = 0;
};

} // namespace queen::store
