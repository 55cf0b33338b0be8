// Waiting for threads, times and other tasks.
#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"

#include <future>
#include <stop_token>
#include <vector>

namespace queen {

/// Continues the task on a worker, behind the work that is already queued.
Task<> switch_to(Workers& workers);

/// Continues the task on a worker at `when`, or as soon as a stop is requested.
/// @return false if a stop was requested
Task<bool> sleep_until(Ticker& ticker, Workers& workers, SteadyTime when,
                       std::stop_token stop = {});

/// Runs the tasks concurrently, and continues when all have ended.
/// @throws the first exception of a task, after all have ended
Task<> when_all(std::vector<Task<>> tasks);

namespace detail {

template <class T>
Task<> store_in(std::optional<T>& slot, Task<T> task) {
    T result = co_await task;
    slot.emplace(std::move(result));
}

template <class T>
Task<> fulfil(std::promise<T> promise, Task<T> task) {
    if constexpr (std::is_void_v<T>) {
        co_await task;
        promise.set_value();
    } else {
        T result = co_await task;
        promise.set_value(std::move(result));
    }
}

} // namespace detail

/// Like when_all() above. The results are in the order of the tasks.
template <class T>
Task<std::vector<T>> when_all(std::vector<Task<T>> tasks) {
    std::vector<std::optional<T>> slots(tasks.size());
    std::vector<Task<>> storing;
    for (std::size_t i = 0; i < tasks.size(); ++i) {
        storing.push_back(detail::store_in(slots[i], std::move(tasks[i])));
    }
    co_await when_all(std::move(storing));
    std::vector<T> results;
    results.reserve(slots.size());
    for (auto& slot : slots) {
        results.push_back(std::move(*slot));
    }
    co_return results;
}

/// Starts a task for a thread that may block, such as the main thread. The promise is broken if the
/// task ends with an exception.
template <class T>
std::future<T> start(Task<T> task) {
    std::promise<T> promise;
    auto future = promise.get_future();
    spawn(detail::fulfil(std::move(promise), std::move(task)));
    return future;
}

} // namespace queen
