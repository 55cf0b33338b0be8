#include "http/ack/ack_fields.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/jobs/job_reader.hpp"

#include <algorithm>
#include <cctype>
#include <cmath>

namespace queen::http {
namespace {

using broker::AckStatus;

constexpr std::string_view kAllowedWords =
    "completed, success, acked, ok, failed, retry, dlq, postponed or left out";
// Stands for a leaseId that is not an id: no pop ever mints it, so no lease fits it.
constexpr std::string_view kNobodysLease = "00000000-0000-0000-0000-000000000000";

std::optional<AckStatus> status_of(std::string_view word) {
    std::string lower(word);
    std::transform(lower.begin(), lower.end(), lower.begin(),
                   [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    if (lower == "completed" || lower == "success" || lower == "acked" || lower == "ok") {
        return AckStatus::completed;
    }
    if (lower == "failed") {
        return AckStatus::failed;
    }
    if (lower == "retry") {
        return AckStatus::retry;
    }
    if (lower == "dlq") {
        return AckStatus::dlq;
    }
    if (lower == "postponed") {
        return AckStatus::postponed;
    }
    return std::nullopt;
}

std::optional<std::chrono::milliseconds> read_elapsed(BodyValue value) {
    constexpr double kLongest = 365 * 86'400'000.0; // keeps sums from overflowing
    const auto time = value.number();
    if (!time || *time < 0 || *time > kLongest) {
        return std::nullopt;
    }
    return std::chrono::milliseconds(std::llround(*time));
}

} // namespace

std::string read_text(BodyObject& object, std::string_view name) {
    const BodyValue value = object[name];
    if (value.given() && !value.is(json::Kind::string)) {
        object.reject(std::string(name) + " is not a string");
    }
    return value.text();
}

std::string read_lease_id(std::string_view text) {
    if (text.empty()) {
        return {};
    }
    const auto lease = parse_uuid(text);
    return lease ? to_string(*lease) : std::string(kNobodysLease);
}

void read_ack_status(BodyObject& ack, broker::AckItem& item) {
    if (!ack["status"].given()) {
        if (const BodyValue error = ack["error"]; error.given() && error.bytes() != R"("")") {
            ack.reject("error needs a status, such as failed; the default completes the message");
        }
        return;
    }
    std::string word = ack["status"].text();
    if (word.empty()) {
        ack.reject(bad_ack_status().message);
    } else if (const auto status = status_of(word)) {
        item.status = *status;
    } else {
        item.status = AckStatus::failed; // never loses a message; the item's error names the word
        item.unknown_word = std::move(word);
    }
}

Error bad_ack_status() {
    return {Errc::invalid_argument, "status must be one of " + std::string(kAllowedWords), {}};
}

std::optional<Offset> read_ack_offset(BodyObject& ack) {
    const BodyValue value = ack["offset"];
    if (const auto offset = parse_int(value.bytes()); offset && *offset >= 0) {
        return Offset{*offset};
    }
    if (value.given()) {
        ack.reject("offset must be a whole number from 0");
    }
    return std::nullopt;
}

void read_ack_delay(BodyObject& ack, std::string_view name, std::chrono::milliseconds longest,
                    broker::AckItem& item) {
    const auto delay = ack[name].integer();
    if (delay && *delay >= 0 && *delay <= longest.count()) {
        item.delay.emplace(*delay);
    } else if (ack[name].given()) {
        ack.reject(formatted("{} must be a whole number from 0 to {}", name, longest.count()));
    }
}

void read_ack_result(BodyObject& ack, broker::AckItem& item) {
    constexpr std::size_t kMaxBytes = std::size_t{64} << 10;
    const BodyValue result = ack["result"];
    if (result.bytes().size() > kMaxBytes) {
        ack.reject(formatted("result must not exceed {} bytes", kMaxBytes));
    } else if (result.given() && item.status != AckStatus::postponed) {
        item.result = result.bytes();
    }
}

void read_ack_attempt(BodyObject& ack, broker::AckItem& item) {
    constexpr std::int64_t kMaxRetries = 1'000'000;
    const auto limit = ack["retryLimit"].integer();
    if (limit && *limit >= 0 && *limit <= kMaxRetries) {
        item.retry_limit = static_cast<std::int32_t>(*limit);
    } else if (ack["retryLimit"].given()) {
        ack.reject("retryLimit must be a whole number from 0 to " + std::to_string(kMaxRetries));
    }
    item.task = as_label(ack["taskName"].text());
    item.error_type = as_label(ack["errorType"].text());
    item.duration = read_elapsed(ack["durationMs"]);
    item.wait = read_elapsed(ack["waitMs"]);
}

std::string read_reason(BodyValue value) {
    if (!value.given()) {
        return {};
    }
    const std::string text =
        value.is(json::Kind::string) ? value.text() : value.compact(BodyValue::Escapes::normalize);
    std::string kept;
    for (const char c : std::string_view(text).substr(0, kMaxReasonBytes + 1)) {
        // PostgreSQL's text type cannot hold NUL, and U+0001 begins an encrypted error.
        kept.append(c == '\0' || (c == '\1' && kept.empty()) ? "\xEF\xBF\xBD"
                                                             : std::string_view(&c, 1));
    }
    return cut_between_characters(std::move(kept), kMaxReasonBytes);
}

std::string_view read_payload(const BodyObject& message) {
    const BodyValue payload = message["payload"].exists() ? message["payload"] : message["data"];
    return payload.exists() ? payload.bytes() : "{}";
}

} // namespace queen::http
