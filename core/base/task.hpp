// Coroutines for the engine.
//
// A Task starts when it is awaited, and continues on whichever thread resumes it. Two rules keep
// that safe:
//
// - A reference or view parameter must outlive the task. A temporary does that only if the task is
//   awaited in the statement that creates it.
// - A lambda with captures must not be a coroutine. It may return the task of a named function.
#pragma once
#include "base/result.hpp"

#include <atomic>
#include <coroutine>
#include <exception>
#include <functional>
#include <memory>
#include <new>
#include <optional>
#include <utility>
#include <variant>

namespace queen {
namespace detail {

/// The part of an Outcome that does not depend on its type, and is therefore compiled only once.
class Thrown {
public:
    void unhandled_exception() noexcept;
    void set_exception(std::exception_ptr exception) noexcept;

protected:
    Thrown() = default;
    ~Thrown();
    void rethrow() const;

private:
    std::exception_ptr exception_;
};

/// The value or exception that a coroutine waits for. It has a union, because a std::optional of
/// every Result is slow to compile.
template <class T>
class Outcome : public Thrown {
public:
    Outcome() noexcept {}
    Outcome(const Outcome&) = delete;
    Outcome& operator=(const Outcome&) = delete;
    ~Outcome() {
        if (has_value_) {
            value_.~T();
        }
    }

    /// One of these may be called, once.
    void return_value(T result) { emplace(std::move(result)); }
    template <class... Argument>
    void emplace(Argument&&... arguments) {
        new (&value_) T(std::forward<Argument>(arguments)...);
        has_value_ = true;
    }

    T take() {
        rethrow();
        return std::move(value_);
    }

private:
    union {
        T value_;
    };
    bool has_value_ = false;
};

template <>
class Outcome<void> : public Thrown {
public:
    void return_void() noexcept {}
    void take() const { rethrow(); }
};

} // namespace detail

/// An operation that produces a T. It can be awaited once.
template <class T = void>
class [[nodiscard]] Task {
public:
    struct promise_type : detail::Outcome<T> {
        struct ResumeCaller : std::suspend_always {
            std::coroutine_handle<>
            await_suspend(std::coroutine_handle<promise_type> self) noexcept {
                return self.promise().caller;
            }
        };
        Task get_return_object() noexcept { return Task(Handle::from_promise(*this)); }
        std::suspend_always initial_suspend() noexcept { return {}; }
        ResumeCaller final_suspend() noexcept { return {}; }

        std::coroutine_handle<> caller;
    };

    Task(Task&& other) noexcept : handle_(std::exchange(other.handle_, {})) {}
    Task& operator=(Task other) noexcept {
        std::swap(handle_, other.handle_);
        return *this;
    }
    ~Task() {
        if (handle_) {
            handle_.destroy();
        }
    }

    struct Awaiter : std::suspend_always {
        std::coroutine_handle<> await_suspend(std::coroutine_handle<> caller) noexcept {
            task->handle_.promise().caller = caller;
            return task->handle_;
        }
        T await_resume() {
            const Task finished = std::move(*task); // frees the arguments now
            return finished.handle_.promise().take();
        }

        Task* task;
    };
    Awaiter operator co_await() noexcept { return {{}, this}; }

private:
    using Handle = std::coroutine_handle<promise_type>;
    explicit Task(Handle handle) noexcept : handle_(handle) {}

    Handle handle_;
};

/// Unwinds a task whose Resume was dropped, as happens to timers and posted work at shutdown. It is
/// not a std::exception, so only spawn() catches it.
struct Abandoned {};

/// Continues a suspended task with a value, on the calling thread and before the call returns. Of
/// all calls to all copies, only the first has an effect. Do not call it, or drop its last copy,
/// while holding a lock.
/// @thread any
template <class T>
class Resume {
public:
    Resume(std::coroutine_handle<> task, detail::Outcome<T>& outcome)
        : state_(std::make_shared<State>(task, outcome)) {}

    template <class... Value>
    void operator()(Value&&... value) const {
        if (!state_->used.exchange(true)) {
            if constexpr (!std::is_void_v<T>) {
                state_->outcome.emplace(std::forward<Value>(value)...);
            }
            state_->task.resume();
        }
    }
    void raise(std::exception_ptr exception) const { state_->raise(std::move(exception)); }

private:
    struct State {
        State(std::coroutine_handle<> suspended, detail::Outcome<T>& awaited)
            : task(suspended), outcome(awaited) {}
        ~State() {
            if (!used) {
                raise(std::make_exception_ptr(Abandoned{}));
            }
        }
        void raise(std::exception_ptr exception) {
            if (!used.exchange(true)) {
                outcome.set_exception(std::move(exception));
                task.resume();
            }
        }

        const std::coroutine_handle<> task;
        detail::Outcome<T>& outcome;
        std::atomic<bool> used{false};
    };
    std::shared_ptr<State> state_;
};

namespace detail {

template <class T>
struct Suspension : std::suspend_always {
    // Once `start` has shared the Resume, another thread may destroy this object. It is not
    // inlined, so that the compiler cannot keep its local variables in the coroutine's frame.
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> task) {
        const auto run = std::move(start);
        const Resume<T> resume(task, outcome);
        try {
            run(resume);
        } catch (...) {
            resume.raise(std::current_exception());
        }
    }
    T await_resume() { return outcome.take(); }

    std::function<void(Resume<T>)> start;
    Outcome<T> outcome;
};

template <class T>
struct Ready : std::suspend_never {
    std::remove_const_t<T> await_resume() { return std::move(*value); }

    T* value;
};

} // namespace detail

/// Suspends the task, and calls `start` with the means to continue it. The task may continue, and
/// end, as soon as `start` has passed the Resume on.
template <class T = void>
Task<T> suspend(std::type_identity_t<std::function<void(Resume<T>)>> start) {
    detail::Suspension<T> suspension;
    suspension.start = std::move(start);
    co_return co_await suspension;
}

/// Runs a task that nobody awaits, on this thread until it first suspends. An exception is logged.
void spawn(Task<> task);

namespace detail {

template <class T>
Task<> report(Task<T> task, std::function<void(T)> done) {
    done(co_await task);
}

} // namespace detail

/// Like spawn(), and passes the result to `done`. For callers that cannot be coroutines.
template <class T>
void spawn(Task<T> task, std::type_identity_t<std::function<void(T)>> done) {
    spawn(detail::report(std::move(task), std::move(done)));
}

/// These let QUEEN_TRY take a result as well as a task that produces one. A named result is copied.
template <class T, class E>
detail::Ready<std::expected<T, E>> operator co_await(std::expected<T, E>&& result) noexcept {
    return {{}, &result};
}
template <class T, class E>
detail::Ready<const std::expected<T, E>> operator co_await(const std::expected<T, E>& result) {
    return {{}, &result};
}

} // namespace queen

#define QUEEN_JOIN_TOKENS(a, b) a##b
#define QUEEN_RESULT(id) QUEEN_JOIN_TOKENS(result_, id)
#define QUEEN_CHECK_AS(result, ...)                                                                \
    auto result = co_await (__VA_ARGS__);                                                          \
    if (!result)                                                                                   \
    co_return ::queen::fail(std::move(result.error()))
#define QUEEN_TRY_AS(result, target, ...)                                                          \
    QUEEN_CHECK_AS(result, __VA_ARGS__);                                                           \
    target = std::move(*result)

// Each of these is several statements. `target` is a declaration or an existing variable.

/// Takes a Result, or awaits one. Assigns its value, or returns its error from the coroutine.
#define QUEEN_TRY(target, ...) QUEEN_TRY_AS(QUEEN_RESULT(__COUNTER__), target, __VA_ARGS__)
/// Like QUEEN_TRY, without a value.
#define QUEEN_CHECK(...) QUEEN_CHECK_AS(QUEEN_RESULT(__COUNTER__), __VA_ARGS__)
