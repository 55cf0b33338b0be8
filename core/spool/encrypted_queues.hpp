#pragma once
#include "base/workers.hpp"
#include "ports/form_store.hpp"

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_set>

namespace queen::spool {

/// A cached list of the encrypted queues. The database
/// normally rejects clear text for these queues, but the spool has to decide without it.
/// Locks: `mutex_` is a leaf.
/// @thread any
class EncryptedQueues {
public:
    static constexpr std::chrono::seconds kRefreshInterval{5};

    EncryptedQueues(FormStore& store, const Clock& clock) : store_(store), clock_(clock) {}

    /// Reads the list, then calls `done`. A failed read keeps the previous list.
    void refresh(std::function<void()> done);
    /// @errors conflict: the queue is encrypted; unavailable: the list has never been read
    Result<void> check_clear_text(std::string_view tenant, std::string_view queue) const;

private:
    FormStore& store_;
    const Clock& clock_;
    mutable std::mutex mutex_;
    std::optional<std::unordered_set<std::string>> keys_;
};

} // namespace queen::spool
