#pragma once
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace queen {

class Cipher;
struct Frame;

inline constexpr std::int32_t kMaxPriority = 5;

/// The nearest valid priority, or 0 if there is no number.
constexpr std::int32_t clamp_priority(std::optional<std::int64_t> number) {
    return static_cast<std::int32_t>(std::clamp<std::int64_t>(number.value_or(0), 0, kMaxPriority));
}

/// The options that are stored with a message. The database keeps the first two in its rows, and
/// ignores one that the queue does not support. The others are carried with the payload; see
/// headers.hpp.
struct JobFields {
    std::int32_t priority = 0; ///< higher first; needs a queue without ordering
    std::string id{};          ///< the job is tracked under it; needs per-message acks
    std::string task{};
    /// Those of the job's first message. A replay sets them, because its message gets new ones.
    std::string original_id{}, original_transaction_id{};

    /// Whether the database has something to keep.
    bool any() const noexcept { return priority > 0 || !id.empty(); }
    /// The carried options as the members of a JSON object, named as in the API; "" for none.
    /// @param all includes the others
    std::string members(bool all = false) const;
    /// Reverses members(). It skips whatever it cannot read.
    static JobFields of_members(std::string_view members);
};

/// The task that a stored message names; empty if it names none, or cannot be decrypted.
/// @param cipher null if no key is configured
std::string task_of(const Frame& frame, const Cipher* cipher);

/// Delayed messages of a queue that share a key replace each other while they wait.
struct Debounce {
    static constexpr std::size_t kMaxKeyBytes = 200;

    std::string key{};                                   ///< empty: the message is not debounced
    std::optional<std::chrono::milliseconds> max_wait{}; ///< since the first of them
};

} // namespace queen
