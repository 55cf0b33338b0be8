// An SQS message's body and attributes, and their form as a payload with headers.
#pragma once
#include "sqs/protocol/value.hpp"

#include <queen/plugin/types.hpp>

namespace queen::sqs {

inline constexpr std::size_t kMaxMessageBytes = std::size_t{1} << 20;

/// The one system attribute that a sender may set.
inline constexpr std::string_view kTraceAttribute = "AWSTraceHeader";

struct MessageAttribute {
    bool is_binary() const noexcept { return type.starts_with("Binary"); }

    std::string type; ///< String, Number or Binary, and optionally `.label`
    std::string value;
};
using MessageAttributes = std::map<std::string, MessageAttribute, std::less<>>;

struct Message {
    /// What counts towards MaximumMessageSize.
    std::size_t size() const noexcept;

    std::string body;
    MessageAttributes attributes{};
    MessageAttributes system_attributes{};
};

/// Reads MessageBody, MessageAttributes and MessageSystemAttributes. A body with characters that
/// are not allowed is accepted here, because it fails only its own entry of a batch.
Message read_message(Input& input);

/// Keeps the attributes that a filter matches: a name, `prefix.*`, or `All`, `*` or `.*`.
void filter_attributes(MessageAttributes& attributes, std::span<const std::string_view> filters);
void write_attributes(Value& out, const MessageAttributes& attributes);
/// The MD5 digest in hex.
std::string digest_of(const MessageAttributes& attributes);

/// A body that is a JSON object or array is the payload itself. Any other becomes a JSON string.
std::string to_payload(std::string_view body);
/// A String attribute is a header with a string. Any other is `{"type": ..., "value": ...}`.
/// @return "" if there are no attributes
std::string to_headers(const Message& message);
/// Reverses both. It also accepts whatever the native API may have stored, and leaves out the
/// headers that cannot be attributes.
Message from_stored(std::string_view payload, std::string_view headers);

/// The message id's time, or `fallback` if it has none.
std::chrono::milliseconds time_in_id(const Uuid& id, std::chrono::milliseconds fallback);

} // namespace queen::sqs
