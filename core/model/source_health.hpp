#pragma once
#include <atomic>
#include <chrono>
#include <cstdint>
#include <mutex>
#include <optional>
#include <string>

namespace queen {

/// The state of an isolated candidate source. Its supervisor writes it, a pop can find it late,
/// and routes and reports read it.
/// Locks: `mutex_` is a leaf.
/// @thread any
class SourceHealth {
public:
    enum class State : std::uint8_t {
        running,
        late, ///< it has kept a pop waiting, and no other waits for it
        dead  ///< also while its process starts
    };
    /// A death, or lateness of over a second.
    struct Failure {
        bool is_death;
        std::string text; ///< such as "crashed with SIGSEGV in take()"
    };

    /// @param timeout how long a pop waits for its turn, and then for each reply
    explicit SourceHealth(std::chrono::milliseconds timeout) : timeout_(timeout) {}

    std::chrono::milliseconds timeout() const noexcept { return timeout_; }
    State state() const noexcept { return state_; }
    void set(State state) noexcept { state_ = state; }
    /// Does nothing unless the source is running.
    void set_late() noexcept {
        State expected = State::running;
        if (state_.compare_exchange_strong(expected, State::late)) {
            has_been_late_ = true;
        }
    }
    /// Whether the source has become late since the last such call.
    bool has_been_late() noexcept { return has_been_late_.exchange(false); }

    void fail(Failure failure) {
        const std::lock_guard lock(mutex_);
        deaths_ += failure.is_death ? 1 : 0;
        last_failure_ = std::move(failure);
        is_recent_ = true;
    }
    void recover() noexcept { is_recent_ = false; }
    std::uint64_t deaths() const noexcept { return deaths_; }
    std::optional<Failure> last_failure() const {
        const std::lock_guard lock(mutex_);
        return last_failure_;
    }
    /// The last failure, until the source has worked for a while. Otherwise it takes no lock.
    std::optional<Failure> recent_failure() const {
        return is_recent_ ? last_failure() : std::nullopt;
    }

private:
    const std::chrono::milliseconds timeout_;
    std::atomic<State> state_{State::dead};
    std::atomic<bool> has_been_late_{false};
    std::atomic<std::uint64_t> deaths_{0};
    std::atomic<bool> is_recent_{false};
    mutable std::mutex mutex_;
    std::optional<Failure> last_failure_;
};

} // namespace queen
