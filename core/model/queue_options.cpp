#include "model/queue_options.hpp"

#include <algorithm>
#include <array>
#include <limits>

namespace queen {
namespace {

using enum QueueOption::Type;

constexpr std::int64_t kMinInt = std::numeric_limits<std::int32_t>::min(); // columns are 32-bit
constexpr std::int64_t kMaxInt = std::numeric_limits<std::int32_t>::max();

// clang-format off
constexpr std::array kOptions{
    QueueOption{"priority", integer, "", 0, kMinInt, kMaxInt,
        "Stored for the operator; delivery ignores it."},
    QueueOption{"leaseTime", integer, "s", 300, 1, kMaxInt,
        "How long popped messages stay leased before they can be redelivered."},
    QueueOption{"retryLimit", integer, "", 3, 0, kMaxInt,
        "Failed acks of one message before it is dead-lettered or skipped."},
    QueueOption{"retryDelay", integer, "ms", 1000, 0, kMaxInt,
        "Delay before a failed message is redelivered. Applies only if set explicitly."},
    QueueOption{"maxSize", integer, "", 0, 0, kMaxInt,
        "Intended maximum number of messages, 0 for no limit. Stored but not enforced."},
    QueueOption{"ttl", integer, "s", 3600, 0, kMaxInt,
        "Age at which a message expires. Applies only if set explicitly."},
    QueueOption{"deadLetterQueue", boolean, "", 1, 0, 1,
        "Keep messages that used up their retries as dead letters."},
    QueueOption{"dlqAfterMaxRetries", boolean, "", 1, 0, 1,
        "The same as deadLetterQueue; either one enables it."},
    QueueOption{"delayedProcessing", integer, "s", 0, 0, kMaxInt,
        "How long a message stays invisible after its push."},
    QueueOption{"windowBuffer", integer, "s", 0, 0, kMaxInt,
        "How long a partition must be quiet before it is offered."},
    QueueOption{"retentionSeconds", integer, "s", 0, 0, kMaxInt,
        "Age at which messages are removed, consumed or not; 0 keeps them."},
    QueueOption{"completedRetentionSeconds", integer, "s", 0, 0, kMaxInt,
        "Age at which messages that every group has consumed are removed; 0 keeps them."},
    QueueOption{"retentionEnabled", boolean, "", 0, 0, 1,
        "Enable retentionSeconds and completedRetentionSeconds."},
    QueueOption{"encryptionEnabled", boolean, "", 0, 0, 1,
        "Payloads are stored encrypted."},
    QueueOption{"maxWaitTimeSeconds", integer, "s", 0, 0, kMaxInt,
        "Age at which unconsumed messages are evicted; 0 never."},
    QueueOption{"minPopWaitTime", integer, "ms", 0, 0, 60'000,
        "Minimum time that a pop waits for a fuller batch.", true},
    QueueOption{"dedupWindowSeconds", integer, "s", 3600, 0, kMaxInt,
        "How long a transactionId is remembered as used; 0 turns the check off.", true},
    QueueOption{"retentionSinkHold", text, "", 0, 0, 64,
        "Name of a retention sink. Stored but not used."},
    QueueOption{"retentionSinkHoldMaxSeconds", integer, "s", 604'800, 60, 31'536'000,
        "Maximum hold time for the retention sink. Stored but not used."},
};
// clang-format on

} // namespace

std::span<const QueueOption> queue_options() {
    return kOptions;
}

const QueueOption* find_queue_option(std::string_view name) {
    const auto* found = std::ranges::find(kOptions, name, &QueueOption::name);
    return found != kOptions.end() ? found : nullptr;
}

bool is_default(const QueueOption& option, json::Value value) {
    switch (option.type) {
    case integer:
        return value.integer().value_or(option.fallback) == option.fallback;
    case boolean:
        return value.boolean().value_or(option.fallback != 0) == (option.fallback != 0);
    case text:
        break;
    }
    return value.string().empty();
}

std::string_view why_ineffective(const QueueOption& option, json::Value options) {
    const std::string_view name = option.name;
    const auto on = [&](std::string_view key) {
        return options[key].boolean().value_or(options[key].integer().value_or(0) != 0);
    };
    if (name == "priority") {
        return "only a candidate source that ranks by it reads it";
    }
    if (name == "maxSize" || name.starts_with("retentionSinkHold")) {
        return "it is only stored";
    }
    if (name == "retentionSeconds" || name == "completedRetentionSeconds") {
        return on(name) && !on("retentionEnabled") ? "retentionEnabled is false" : "";
    }
    if (name == "retentionEnabled" && on(name) && !on("retentionSeconds") &&
        !on("completedRetentionSeconds")) {
        return "retentionSeconds and completedRetentionSeconds are 0";
    }
    if (name == "deadLetterQueue" && !on(name) && on("dlqAfterMaxRetries")) {
        return "dlqAfterMaxRetries keeps the dead letter queue on";
    }
    if (name == "dlqAfterMaxRetries" && !on(name) && on("deadLetterQueue")) {
        return "deadLetterQueue keeps the dead letter queue on";
    }
    return {};
}

} // namespace queen
