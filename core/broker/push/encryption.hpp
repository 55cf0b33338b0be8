#pragma once
#include "base/task.hpp"
#include "model/encryption.hpp"

#include <cstddef>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

namespace queen::store {
class Database;
}

namespace queen::broker {

/// The encryption mode of a segment, and how often it had to change.
struct SegmentForm {
    bool encrypted = false;
    int changes = 0;
};

/// The broker's key, and the queues that are known to be encrypted. That knowledge is only a hint,
/// which saves packing a segment twice. The database rejects a segment in the wrong mode, so a
/// stale hint costs one round trip and never stores plaintext.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Encryption {
public:
    /// @param cipher null: the broker has no key
    explicit Encryption(std::shared_ptr<const Cipher> cipher = {}) : cipher_(std::move(cipher)) {}

    const Cipher* cipher() const noexcept { return cipher_.get(); }
    /// The hint. It is false if the broker has no key.
    bool wanted(std::string_view tenant, std::string_view queue) const;
    void learn(std::string_view tenant, std::string_view queue, bool wanted);
    /// Asks the database whether each queue is encrypted, and updates the hints. A queue that does
    /// not exist is not encrypted.
    Task<Result<std::vector<bool>>> look_up(store::Database& database, std::string_view tenant,
                                            std::span<const std::string> queues);
    /// Switches `form` to the mode that the queue requires, after the database rejected a segment.
    /// @errors conflict: the queue is encrypted and there is no key; transient: its configuration
    /// changed too often in between
    Result<void> change(SegmentForm& form, std::string_view tenant, std::string_view queue,
                        bool wanted);
    /// Replaces null with an instance that has no key.
    static std::shared_ptr<Encryption> or_none(std::shared_ptr<Encryption> encryption);

private:
    /// Beyond this, some queues are forgotten, which costs each a round trip. A guess.
    static constexpr std::size_t kMaxQueues = 100'000;
    static constexpr int kFormChanges = 4;

    const std::shared_ptr<const Cipher> cipher_;
    mutable std::mutex mutex_;
    std::unordered_set<std::string> queues_;
};

} // namespace queen::broker
