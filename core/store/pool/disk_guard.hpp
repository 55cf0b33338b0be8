#pragma once
#include "base/clock.hpp"
#include "store/pool/session.hpp"

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace queen::store {

/// Keeps the database's disk from filling up, and knows when it is full all the same.
///
/// If the broker can see the disk, statements that add data (see Growth) are rejected below a
/// reserve of free space. The reserve is left to the statements that consume and delete data, and
/// to their WAL. Of any other database, the guard only learns from failed statements.
///
/// Locks: `mutex_` is taken before the locks of `free_bytes` and `log`.
/// @thread any
class DiskGuard {
public:
    /// How long the disk counts as full after PostgreSQL reported that. A load balancer sends no
    /// writes to a broker that is not ready, so there may be no later statement to learn from.
    static constexpr std::chrono::seconds kFailureTime{10};

    struct Options {
        std::function<std::int64_t()> free_bytes{}; ///< null if the disk is not visible
        std::int64_t reserve = 0;
        /// Called once when the disk becomes full, and once when that ends.
        std::function<void(bool full, const std::string& line)> log{};
    };
    struct Status {
        bool full = false;
        std::int64_t free_bytes = 0, reserve = 0; ///< both 0 if the disk is not visible
        std::uint64_t rejected = 0;               ///< statements since the start
    };

    DiskGuard(Options options, const Clock& clock) : options_(std::move(options)), clock_(clock) {}

    /// Wraps a session so that its statements go through the guard, which must outlive it.
    /// A rejected statement fails as overloaded, with the SQLSTATE disk_full.
    std::unique_ptr<Session> guard(std::unique_ptr<Session> session);

    /// Reads the free space again.
    Status status();
    /// Reports the space inside the tables that new messages can reuse. PostgreSQL returns only the
    /// end of a table to the file system, and retention deletes from the start.
    void set_reusable(std::int64_t bytes);

private:
    class GuardedSession;

    Result<Rows> run(Session& session, const Statement& statement, const Parameters& parameters);
    Result<void> admit(Growth growth, std::int64_t bytes);
    void note_failure(const Error& error);
    std::int64_t usable() const; // Requires mutex_.
    void refresh();              // Requires mutex_.

    const Options options_;
    const Clock& clock_;
    std::mutex mutex_;
    std::int64_t free_ = 0, reusable_ = 0;
    std::int64_t writing_ = 0; ///< bytes of the admitted statements that have not ended
    bool below_reserve_ = false, full_ = false;
    SteadyTime failing_until_ = SteadyTime::min();
    std::string failure_;
    std::uint64_t rejected_ = 0;
};

} // namespace queen::store
