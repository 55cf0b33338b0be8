#include "broker/candidates/source_threads.hpp"

namespace queen::broker {

Task<> SourceThreads::enter(const std::string& source) {
    return suspend([this, &source](const Resume<void>& task) {
        if (!add(source, task)) {
            task();
        }
    });
}

bool SourceThreads::add(const std::string& source, const Resume<void>& task) {
    std::unique_lock lock(mutex_);
    if (closed_) {
        return false;
    }
    Line& line = lines_[source];
    if (line.thread.get_id() == std::this_thread::get_id()) {
        return false;
    }
    if (!line.thread.joinable()) {
        line.thread = std::thread(&SourceThreads::serve, this, std::ref(line));
    }
    line.waiting.push_back(task);
    lock.unlock();
    line.changed.notify_one();
    return true;
}

void SourceThreads::serve(Line& line) {
    for (;;) {
        std::unique_lock lock(mutex_);
        line.changed.wait(lock, [&] { return closed_ || !line.waiting.empty(); });
        if (line.waiting.empty()) {
            return;
        }
        const Resume<void> task = std::move(line.waiting.front());
        line.waiting.pop_front();
        lock.unlock();
        task();
    }
}

void SourceThreads::close() {
    if (const std::lock_guard lock(mutex_); std::exchange(closed_, true)) {
        return;
    }
    for (auto& [source, line] : lines_) {
        line.changed.notify_one();
        if (line.thread.joinable()) {
            line.thread.join();
        }
    }
}

} // namespace queen::broker
