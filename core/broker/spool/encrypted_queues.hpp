#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <mutex>
#include <optional>
#include <string>
#include <unordered_set>

namespace queen::broker {

/// A cached list of the encrypted queues. The database normally rejects plaintext for these
/// queues, but the spool has to decide without it.
/// Locks: `mutex_` is a leaf.
/// @thread any
class EncryptedQueues {
public:
    static constexpr std::chrono::seconds kRefreshInterval{5};

    EncryptedQueues(store::Database& database, const Clock& clock)
        : database_(database), clock_(clock) {}

    /// Reads the list. A failed read keeps the previous one.
    Task<> refresh();
    /// @errors conflict: the queue is encrypted; unavailable: the list has never been read
    Result<void> check_clear_text(std::string_view tenant, std::string_view queue) const;

private:
    store::Database& database_;
    const Clock& clock_;
    mutable std::mutex mutex_;
    std::optional<std::unordered_set<std::string>> keys_;
};

} // namespace queen::broker
