// Positions in the lists of messages and dead letters. A client receives one as an opaque string,
// and may send it to any broker.
#pragma once
#include "base/clock.hpp"

#include <queen/plugin/types.hpp>

#include <optional>
#include <string>
#include <string_view>

namespace queen::broker {

struct MessageKey {
    WallTime created_at{};
    Uuid partition_id;
    Offset offset{-1};
    friend bool operator==(const MessageKey&, const MessageKey&) = default;
};

struct DeadLetterKey {
    WallTime failed_at{};
    Uuid id;
    friend bool operator==(const DeadLetterKey&, const DeadLetterKey&) = default;
};

/// A position in a bulk replay, which runs in the order (stored_at, offset, id).
struct ReplayKey {
    /// When the replay began. Later failures are excluded, so that a replay ends even if consumers
    /// keep failing its messages.
    WallTime until{};
    WallTime stored_at{};
    Offset offset{-1};
    Uuid id;
};

std::string write_cursor(const MessageKey& key);
std::string write_cursor(const DeadLetterKey& key);
std::string write_cursor(const ReplayKey& key);

// These return nullopt for a malformed cursor.
std::optional<MessageKey> read_message_cursor(std::string_view text);
std::optional<DeadLetterKey> read_dead_letter_cursor(std::string_view text);
std::optional<ReplayKey> read_replay_cursor(std::string_view text);

/// One field of an optional key, as the argument of a statement.
template <class Key, class Field>
std::optional<Field> field_of(const std::optional<Key>& key, Field Key::* field) {
    return key ? std::optional((*key).*field) : std::nullopt;
}

} // namespace queen::broker
