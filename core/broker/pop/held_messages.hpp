#pragma once
#include "model/frame.hpp"

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

/// Keeps the messages of the workflows that this broker has just delivered. A workflow that waits
/// becomes a timer with its message, which would otherwise be read from the database again.
///
/// Invariant: an entry is found only with the lease that delivered it, so it is never stale. Each
/// has one place in a table of fixed size, and replaces whatever was there.
/// Locks: `mutex_` is a leaf.
/// @thread any
class HeldMessages {
public:
    /// With kPlaces, this bounds the memory at about 16 MiB. Both are guesses.
    static constexpr std::size_t kMaxPayload = 4096;
    static constexpr std::size_t kPlaces = 4096;

    struct Key {
        std::string lease;
        Uuid partition_id;
        Offset offset;
        friend bool operator==(const Key&, const Key&) = default;
    };
    /// The parts of a message that its timer keeps.
    struct Message {
        Uuid id;
        std::string producer_sub;
        std::string payload; ///< as stored, with its headers
        bool encrypted = false;
    };

    /// Ignores a payload above kMaxPayload.
    void add(Key key, const Frame& frame);
    /// Removes the entry. @return nullopt if there is none
    std::optional<Message> take(const Key& key);

private:
    struct Entry {
        Key key;
        Message message;
    };

    std::unique_ptr<Entry>& place_of(const Key& key);

    std::mutex mutex_;
    std::vector<std::unique_ptr<Entry>> places_{kPlaces};
};

} // namespace queen::broker
