#include "app/reload_requests.hpp"

#include <utility>

namespace queen::app {

void ReloadRequests::add(Reply reply) {
    std::unique_lock lock(mutex_);
    waiting_.push_back(std::move(reply));
    added_.notify_one();
    if (closed_) {
        lock.unlock();
        close();
    }
}

void ReloadRequests::serve(const std::stop_token& stop,
                           const std::function<Result<std::string>()>& reload) {
    while (!stop.stop_requested()) {
        std::unique_lock lock(mutex_);
        if (!added_.wait(lock, stop, [this] { return !waiting_.empty(); })) {
            return;
        }
        const auto replies = std::exchange(waiting_, {});
        lock.unlock();
        const auto report = reload();
        for (const auto& reply : replies) {
            reply(report);
        }
    }
}

void ReloadRequests::close() {
    std::unique_lock lock(mutex_);
    closed_ = true;
    const auto replies = std::exchange(waiting_, {});
    lock.unlock();
    for (const auto& reply : replies) {
        reply(fail(Errc::shutting_down, "the broker is shutting down"));
    }
}

} // namespace queen::app
