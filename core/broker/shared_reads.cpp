#include "broker/shared_reads.hpp"

namespace queen::broker {

std::string SharedReads::key(std::initializer_list<std::string_view> parts) {
    std::string text;
    for (const std::string_view part : parts) {
        text.append(std::to_string(part.size())).append(1, ':').append(part);
    }
    return text;
}

Task<Report> SharedReads::share(std::string key, Task<Report> read) {
    co_return co_await suspend<Report>([&, this](Resume<Report> resume) {
        {
            const std::lock_guard lock(mutex_);
            Entry& entry = entries_[key];
            if (!entry.running && entry.waiting.empty()) {
                order_.push_back(key);
            }
            entry.waiting.push_back({clock_.now() + wait_, &read, std::move(resume)});
        }
        start_runs();
    });
}

void SharedReads::start_runs() {
    std::unique_lock lock(mutex_);
    while (running_ < kAtOnce && !order_.empty()) {
        std::string key = std::move(order_.front());
        order_.pop_front();
        Entry& entry = entries_.at(key);
        auto callers = std::exchange(entry.waiting, {});
        std::vector<Caller> late;
        std::erase_if(callers, [&, now = clock_.now()](const Caller& caller) {
            return caller.deadline <= now && (late.push_back(caller), true);
        });
        if (callers.empty()) {
            entries_.erase(key);
        } else {
            entry.running = true;
            ++running_;
        }
        lock.unlock();
        for (const Caller& caller : std::exchange(late, {})) {
            caller.resume(fail(Errc::unavailable,
                               "timed out waiting for other statistics queries; try again"));
        }
        if (!callers.empty()) {
            spawn(run(std::move(key), std::move(callers)));
        }
        lock.lock();
    }
}

Task<> SharedReads::run(std::string key, std::vector<Caller> callers) {
    Report report = fail(Errc::internal, "internal error; see the broker's log");
    try {
        report = co_await std::move(*callers.back().read);
    } catch (const std::exception& thrown) { // the turn must pass on in any case
        report.error().message = thrown.what();
    }
    {
        const std::lock_guard lock(mutex_);
        --running_;
        Entry& entry = entries_.at(key);
        entry.running = false;
        if (entry.waiting.empty()) {
            entries_.erase(key);
        } else {
            order_.push_back(key);
        }
    }
    start_runs(); // the next statement runs while these responses are rendered
    for (std::size_t i = 0; i + 1 < callers.size(); ++i) {
        callers[i].resume(report);
    }
    callers.back().resume(std::move(report));
}

} // namespace queen::broker
