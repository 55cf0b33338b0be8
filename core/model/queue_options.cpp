#include "model/queue_options.hpp"

#include "base/text/formatted.hpp"

#include <algorithm>

namespace queen {
namespace {

using enum QueueOption::Type;

bool is_on(json::Value value) {
    return value.boolean().value_or(value.integer().value_or(0) != 0);
}

std::string_view needs_retention(json::Value age, json::Value options) {
    return is_on(age) && !is_on(options["retentionEnabled"]) ? "retentionEnabled is false" : "";
}

constexpr std::array<std::string_view, 2> kAckModes{"cumulative", "individual"};
constexpr std::array<std::string_view, 2> kOrderings{"partition", "none"};
constexpr std::array<std::string_view, 2> kRateWindows{"bucket", "sliding"};
constexpr std::string_view kOnlyStored = "it is only stored";

// A new option needs a row here, its column in sql/functions/queues/configure.sql, and an entry in
// openapi.json. Tests compare the other two with this table.
// clang-format off
constexpr auto kOptions = std::to_array<QueueOption>({
    {.name = "priority", .min = std::numeric_limits<std::int32_t>::min(),
     .unused = "only a candidate source that ranks by it reads it"},
    {.name = "leaseTime", .unit = "s", .fallback = 300, .min = 1},
    {.name = "retryLimit", .fallback = 3},
    {.name = "retryDelay", .unit = "ms"},
    {.name = "maxSize", .alias = "maxQueueSize", .unused = kOnlyStored},
    {.name = "ttl", .unit = "s"},
    {.name = "deadLetterQueue", .type = boolean, .fallback = 1,
     .overridden = [](json::Value options) -> std::string_view {
         return !is_on(options["deadLetterQueue"]) && is_on(options["dlqAfterMaxRetries"])
                    ? "dlqAfterMaxRetries keeps the dead letter queue on" : "";
     }},
    {.name = "dlqAfterMaxRetries", .type = boolean, .fallback = 1,
     .overridden = [](json::Value options) -> std::string_view {
         return !is_on(options["dlqAfterMaxRetries"]) && is_on(options["deadLetterQueue"])
                    ? "deadLetterQueue keeps the dead letter queue on" : "";
     }},
    {.name = "delayedProcessing", .unit = "s"},
    {.name = "windowBuffer", .unit = "s"},
    {.name = "retentionSeconds", .unit = "s",
     .overridden = [](json::Value options) {
         return needs_retention(options["retentionSeconds"], options);
     }},
    {.name = "completedRetentionSeconds", .unit = "s",
     .overridden = [](json::Value options) {
         return needs_retention(options["completedRetentionSeconds"], options);
     }},
    {.name = "retentionEnabled", .type = boolean,
     .overridden = [](json::Value options) -> std::string_view {
         return is_on(options["retentionEnabled"]) && !is_on(options["retentionSeconds"]) &&
                        !is_on(options["completedRetentionSeconds"])
                    ? "retentionSeconds and completedRetentionSeconds are 0" : "";
     }},
    {.name = "encryptionEnabled", .type = boolean, .kept_by_replace = true, .needs_key = true},
    {.name = "maxWaitTimeSeconds", .unit = "s"},
    {.name = "minPopWaitTime", .unit = "ms", .max = 60'000, .clamps = true},
    {.name = "dedupWindowSeconds", .unit = "s", .fallback = 3600, .clamps = true},
    {.name = "retentionSinkHold", .type = text, .max = 64, .unused = kOnlyStored},
    {.name = "retentionSinkHoldMaxSeconds", .unit = "s", .fallback = 604'800, .min = 60,
     .max = 31'536'000, .unused = kOnlyStored},
    {.name = "ackMode", .type = text, .choices = kAckModes, .kept_by_replace = true},
    {.name = "ordering", .type = text, .choices = kOrderings, .kept_by_replace = true},
    {.name = "maxDeliveries", .kept_by_replace = true},
    {.name = "redriveQueue", .type = text, .max = 255, .kept_by_replace = true,
     .overridden = [](json::Value options) -> std::string_view {
         return !options["redriveQueue"].string().empty() && !is_on(options["maxDeliveries"])
                    ? "maxDeliveries is 0" : "";
     }},
    {.name = "retryBackoff", .fallback = 1, .min = 1, .max = 100, .fractional = true,
     .kept_by_replace = true},
    {.name = "retryDelayMax", .unit = "ms", .kept_by_replace = true},
    {.name = "maxPending", .kept_by_replace = true},
    {.name = "maxInFlight", .kept_by_replace = true,
     .overridden = [](json::Value options) -> std::string_view {
         return is_on(options["maxInFlight"]) && options["ordering"].string() != "none"
                    ? "ordering is not none" : "";
     }},
    {.name = "jobRetentionSeconds", .unit = "s", .fallback = 86'400, .min = 1,
     .kept_by_replace = true},
    {.name = "deadLetterRetentionSeconds", .unit = "s", .kept_by_replace = true},
    {.name = "maxRunning", .max = 10'000, .kept_by_replace = true},
    {.name = "rate", .type = text, .max = 255, .kept_by_replace = true},
    {.name = "rateBurst", .max = 10'000, .kept_by_replace = true},
    {.name = "partitionRate", .type = text, .max = 255, .kept_by_replace = true},
    {.name = "partitionRateBurst", .max = 10'000, .kept_by_replace = true},
    {.name = "keyed", .type = boolean, .kept_by_replace = true},
    {.name = "rateWindow", .type = text, .choices = kRateWindows, .kept_by_replace = true},
    {.name = "partitionRateWindow", .type = text, .choices = kRateWindows, .kept_by_replace = true},
    {.name = "weights", .type = weights, .max = 1'000, .kept_by_replace = true},
    {.name = "toleratedWaitSeconds", .unit = "s", .kept_by_replace = true},
    {.name = "lossExpected", .type = boolean, .kept_by_replace = true},
    {.name = "alertAfterSeconds", .unit = "s", .kept_by_replace = true},
});
// clang-format on

} // namespace

std::span<const QueueOption> queue_options() {
    return kOptions;
}

const QueueOption* find_queue_option(std::string_view name) {
    const auto* found = std::ranges::find(kOptions, name, &QueueOption::name);
    return found != kOptions.end() ? found : nullptr;
}

bool is_queue_label(std::string_view name) {
    return std::ranges::contains(kQueueLabels, name);
}

std::string queue_option_names() {
    std::string names = joined(kQueueLabels);
    for (const QueueOption& option : kOptions) {
        names.append(", ").append(option.name);
    }
    return names;
}

std::string default_text(const QueueOption& option) {
    switch (option.type) {
    case integer:
        return std::to_string(option.fallback);
    case boolean:
        return option.fallback != 0 ? "true" : "false";
    case weights:
        return "{}";
    case text:
        break;
    }
    return std::string(option.choices.empty() ? "" : option.choices.front());
}

bool is_default(const QueueOption& option, json::Value value) {
    switch (option.type) {
    case integer:
        return !value.is(json::Kind::number) || value.integer() == option.fallback;
    case boolean:
        return !value.is(json::Kind::boolean) || value.boolean() == (option.fallback != 0);
    case weights:
        return value.size() == 0;
    case text:
        break;
    }
    return !value.is(json::Kind::string) || value.string() == default_text(option);
}

std::string_view why_ineffective(const QueueOption& option, json::Value options) {
    return option.overridden != nullptr ? option.overridden(options) : option.unused;
}

} // namespace queen
