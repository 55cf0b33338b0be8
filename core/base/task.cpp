#include "base/task.hpp"

#include <Poco/Logger.h>

namespace queen {
namespace {

/// A coroutine that starts at once and frees itself.
struct Detached {
    struct promise_type {
        Detached get_return_object() noexcept { return {}; }
        std::suspend_never initial_suspend() noexcept { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() noexcept {}
        void unhandled_exception() noexcept { std::terminate(); }
    };
};

Detached run_detached(Task<> task) {
    try {
        co_await task;
    } catch (const Abandoned&) {
        Poco::Logger::get("queen.executor").debug("task abandoned");
    } catch (const std::exception& thrown) {
        Poco::Logger::get("queen.executor")
            .error("task failed error=\"" + std::string(thrown.what()) + "\"");
    }
}

} // namespace

void spawn(Task<> task) {
    run_detached(std::move(task));
}

} // namespace queen
