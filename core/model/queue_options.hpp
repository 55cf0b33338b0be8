#pragma once
#include "base/json/json.hpp"

#include <array>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>

namespace queen {

/// One option of POST /api/v1/configure. Validation, warnings and queenctl follow its declaration.
struct QueueOption {
    enum class Type { integer, boolean, text, weights };

    std::string_view name;
    Type type = Type::integer;
    std::string_view unit{};   ///< "s", "ms" or empty
    std::int64_t fallback = 0; ///< the default of an integer or a boolean (0 or 1)
    std::int64_t min = 0;
    /// Inclusive; the length of a text, or the number of weights. Integer columns have 32 bits.
    std::int64_t max = type == Type::boolean ? 1 : std::numeric_limits<std::int32_t>::max();
    /// The values of a text, with the default first. Without choices, the default is empty and the
    /// text may consist of A-Z a-z 0-9 . _ -
    std::span<const std::string_view> choices{};
    bool fractional = false;      ///< widens an integer to every number in its range, such as 1.5
    bool clamps = false;          ///< an integer out of range becomes the nearest bound
    bool kept_by_replace = false; ///< `replace` keeps it if it is omitted
    bool needs_key = false;       ///< true is rejected if the broker has no encryption key
    std::string_view alias{};     ///< a second name in responses; requests do not accept it
    std::string_view unused{};    ///< why no value has an effect
    /// Why its value has no effect beside the other `options`; empty if it has one.
    std::string_view (*overridden)(json::Value options) = nullptr;
};

/// All options except the labels.
std::span<const QueueOption> queue_options();
const QueueOption* find_queue_option(std::string_view name);

/// Configure accepts these names beside the options.
inline constexpr std::array<std::string_view, 2> kQueueLabels{"namespace", "task"};
bool is_queue_label(std::string_view name);
/// "namespace, task, priority, ...", for error messages.
std::string queue_option_names();

/// The default as plain text: a string has no quotes.
std::string default_text(const QueueOption& option);
/// Whether a value from a response is missing or equals the option's default.
bool is_default(const QueueOption& option, json::Value value);
/// Explains why an option's value has no effect, as in "retentionEnabled is false".
/// @param options the `options` of a response
/// @return empty if the value is in effect
std::string_view why_ineffective(const QueueOption& option, json::Value options);

} // namespace queen
