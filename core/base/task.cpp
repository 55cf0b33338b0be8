#include "base/task.hpp"

#include <Poco/Logger.h>

namespace queen {
namespace {

/// A coroutine that frees itself. It must not start inside the call that creates it: GCC changes a
/// plain counter in the frame when that call returns, and again on the thread that ends the body.
struct Detached {
    struct promise_type {
        Detached get_return_object() noexcept {
            return {std::coroutine_handle<promise_type>::from_promise(*this)};
        }
        std::suspend_always initial_suspend() noexcept { return {}; }
        std::suspend_never final_suspend() noexcept { return {}; }
        void return_void() noexcept {}
        void unhandled_exception() noexcept { std::terminate(); }
    };

    std::coroutine_handle<> handle;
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

namespace detail {

Thrown::~Thrown() = default;

void Thrown::unhandled_exception() noexcept {
    exception_ = std::current_exception();
}

void Thrown::set_exception(std::exception_ptr exception) noexcept {
    exception_ = std::move(exception);
}

void Thrown::rethrow() const {
    if (exception_) {
        std::rethrow_exception(exception_);
    }
}

} // namespace detail

void spawn(Task<> task) {
    run_detached(std::move(task)).handle.resume();
}

} // namespace queen
