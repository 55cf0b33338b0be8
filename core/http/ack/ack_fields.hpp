#pragma once
#include "broker/ack/ack_item.hpp"
#include "http/parsing/body_object.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace queen::http {

// The fields that acks, transactions and stream cycles have in common.

inline constexpr std::size_t kMaxReasonBytes = std::size_t{64} << 10;

/// Like BodyObject::string(), with the error message of the ack and transaction routes.
std::string read_text(BodyObject& object, std::string_view name);

/// The canonical form of a lease id. Any other string becomes an id that no lease has, so its ack
/// is rejected like that of an expired lease. An empty string stays empty.
std::string read_lease_id(std::string_view text);

/// Reads `status`, in any letter case. An unknown word counts as failed, and the item records it.
void read_ack_status(BodyObject& ack, broker::AckItem& item);
Error bad_ack_status();
std::optional<Offset> read_ack_offset(BodyObject& ack);
/// Reads an optional number of milliseconds as the item's delay.
void read_ack_delay(BodyObject& ack, std::string_view name, std::chrono::milliseconds longest,
                    broker::AckItem& item);

/// Reads the `result` of a completed message. Call it after read_ack_status().
void read_ack_result(BodyObject& ack, broker::AckItem& item);
/// Reads `retryLimit`, and what the ack says of its attempt: `taskName`, `errorType`, `durationMs`
/// and `waitMs`. These four only describe it, so an unusable one does not reject the ack.
void read_ack_attempt(BodyObject& ack, broker::AckItem& item);

/// The `error` of an ack, which is never rejected. A value that is not a string is kept as JSON,
/// NUL becomes U+FFFD, and the result is cut to kMaxReasonBytes between characters.
std::string read_reason(BodyValue value);

/// The `payload` or else the `data` of a pushed message, as sent; `{}` if it has neither.
std::string_view read_payload(const BodyObject& message);

} // namespace queen::http
