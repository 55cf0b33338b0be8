#include "http/timers/timer_reader.hpp"

#include "base/json/json.hpp"
#include "base/text/base64.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/timers/timer_payload.hpp"
#include "http/jobs/job_options.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/message_headers.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/error_map.hpp"
#include "model/headers.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <array>
#include <cmath>
#include <cstdlib>
#include <set>

namespace queen::http {
namespace {

using broker::TimerOp;
using metrics::TimerRefused;

/// The fields that only the broker sets, besides every name that begins with '_'.
constexpr std::array<std::string_view, 16> kServerOwned{
    "producerSub", "producer_sub", "messageId",    "message_id",   "tenant",        "tenantId",
    "tenant_id",   "deliverAt",    "deliver_at",   "delaySeconds", "delay_seconds", "attempts",
    "claimToken",  "claim_token",  "claimedUntil", "claimed_until"};

// The reasons that op_refusal() treats specially.
constexpr std::string_view kBadName = "timers_bad_name";
constexpr std::string_view kBeyondHorizon = "timers_horizon";
constexpr std::string_view kPayloadTooLarge = "timers_payload_too_large";

constexpr std::string_view kBadSchedule = "timers_bad_schedule";
constexpr std::string_view kBadTimeZone = "timers_bad_timezone";

/// Other brokers find a timer within a second, so shorter periods could not be kept.
constexpr std::int64_t kMinEveryMs = 1'000;

std::int64_t horizon_ms(const settings::TimerSettings& limits) {
    return std::chrono::floor<std::chrono::milliseconds>(limits.max_horizon).count();
}

TimerOp::Kind read_kind(BodyObject& fields) {
    const std::string word = fields["op"].text();
    if (word == "cancel") {
        return TimerOp::Kind::cancel;
    }
    if (word == "reschedule") {
        return TimerOp::Kind::reschedule;
    }
    if (word != "schedule") {
        fields.reject("op must be schedule, reschedule or cancel");
    }
    return TimerOp::Kind::schedule;
}

void reject_server_owned(BodyValue object, BodyObject& fields) {
    for (const auto& member : object) {
        if (member.name.starts_with('_') || std::ranges::contains(kServerOwned, member.name)) {
            fields.reject_as("timers_server_owned_field",
                             "'" + std::string(member.name) +
                                 "' is set by the broker; remove it from the request");
            return;
        }
    }
}

void read_identity(BodyObject& fields, TimerOp& op) {
    op.queue = fields["queue"].text();
    op.key = fields["timerKey"].text();
    op.transaction_id = fields["txn"].text();
    if (op.queue.empty()) {
        fields.reject_as("timers_queue_required", "queue must be a non-empty string");
    }
    if (op.key.empty()) {
        fields.reject_as("timers_key_required", "timerKey must be a non-empty string");
    }
    fields.check(read_queue(op.queue), kBadName);
    fields.check(check_timer_key(op.key), kBadName);
    if (fields["txn"].given() && !fields["txn"].is(json::Kind::string)) {
        fields.reject_as("timers_txn_required", "txn is not a string");
    }
    if (!op.transaction_id.empty()) {
        fields.check(check_transaction_id("txn", op.transaction_id), "timers_bad_txn");
    }
}

/// Rounds up to microseconds, so that a timer never fires early. A negative delay is limited to the
/// horizon.
std::chrono::microseconds read_delay(BodyObject& fields, const settings::TimerSettings& limits) {
    if (!fields["delayMs"].is(json::Kind::number)) {
        fields.reject_as("timers_delay_required",
                         "delayMs must be a JSON number: the delay in milliseconds");
        return {};
    }
    const auto horizon = static_cast<double>(horizon_ms(limits));
    // Unlike BodyValue::number(), strtod returns infinity for a number beyond a double.
    const double delay = std::strtod(std::string(fields["delayMs"].bytes()).c_str(), nullptr);
    if (delay > horizon) {
        fields.reject_as(kBeyondHorizon,
                         "delayMs must not exceed " + std::to_string(horizon_ms(limits)));
        return {};
    }
    return std::chrono::microseconds(
        static_cast<std::int64_t>(std::ceil(std::max(delay, -horizon) * 1000)));
}

std::optional<WallTime> read_at(BodyObject& fields, const settings::TimerSettings& limits) {
    const auto at = parse_instant(fields["at"].text());
    if (!at) {
        fields.reject_as(
            kBadSchedule,
            "at must be a time since 1970 with a UTC offset, such as 2030-01-31T09:00:00Z");
    } else if (*at - SystemClock::wall() >
               std::chrono::floor<std::chrono::microseconds>(limits.max_horizon)) {
        fields.reject_as(kBeyondHorizon,
                         formatted("at must not be more than {} ms from now", horizon_ms(limits)));
    }
    return at;
}

void read_recurrence(BodyObject& fields, const settings::TimerSettings& limits, TimerOp& op) {
    if (fields["everyMs"].given() && fields["cron"].given()) {
        fields.reject_as(kBadSchedule, "everyMs and cron cannot be combined");
    } else if (fields["everyMs"].given()) {
        const std::int64_t every = parse_int(fields["everyMs"].bytes()).value_or(0);
        if (every < kMinEveryMs) {
            fields.reject_as(kBadSchedule, "everyMs must be a whole number of at least " +
                                               std::to_string(kMinEveryMs));
        } else if (every > horizon_ms(limits)) {
            fields.reject_as(kBeyondHorizon,
                             "everyMs must not exceed " + std::to_string(horizon_ms(limits)));
        }
        op.every = std::chrono::milliseconds(every);
    } else if (fields["cron"].given()) {
        op.cron = fields.check(broker::parse_cron(fields["cron"].text()), "timers_bad_cron");
        op.timezone = fields["timezone"].given() ? fields["timezone"].text() : "UTC";
        if (!broker::is_time_zone_name(op.timezone)) {
            fields.reject_as(kBadTimeZone,
                             "timezone must be UTC or an IANA name such as Europe/Rome");
        }
    }
    if (fields["timezone"].given() && !op.cron) {
        fields.reject_as(kBadSchedule, "timezone requires cron");
    }
    constexpr std::size_t kMaxSeriesBytes =
        kMaxTransactionIdBytes - std::string_view("@2030-01-31T09:00:00.000Z").size();
    if (op.recurs() && op.transaction_id.size() > kMaxSeriesBytes) {
        fields.reject_as(
            "timers_bad_txn",
            formatted("txn of a recurring timer must not exceed {} bytes", kMaxSeriesBytes));
    }
}

void read_schedule(BodyObject& fields, const settings::TimerSettings& limits, TimerOp& op) {
    read_recurrence(fields, limits, op);
    if (fields["at"].given() && fields["delayMs"].given()) {
        fields.reject_as(kBadSchedule, "at and delayMs cannot be combined");
    } else if (fields["at"].given()) {
        op.at = read_at(fields, limits);
    } else if (fields["delayMs"].given() || !op.recurs()) {
        op.delay = read_delay(fields, limits);
    }
}

/// The payload must be JSON, because a pop copies it into its response.
std::string read_payload(BodyObject& fields, bool compressed, std::size_t max_bytes) {
    const BodyValue field = fields["payload"];
    if (!field.given() || field.bytes() == R"("")") {
        fields.reject_as("timers_payload_required",
                         "payload is missing; provide the message as base64-encoded JSON");
    }
    const std::string limit = std::to_string(max_bytes) + " bytes";
    auto payload = field.is(json::Kind::string) ? from_base64(field.text()) : std::nullopt;
    if (!payload) {
        fields.reject_as("timers_payload_not_base64", "payload must be a padded base64 string");
        return {};
    }
    if (payload->size() > max_bytes) {
        fields.reject_as(kPayloadTooLarge, "payload must not exceed " + limit);
        return {};
    }
    const auto unpacked =
        compressed ? broker::unpack_timer_payload(*payload, max_bytes) : std::string();
    if (!unpacked) {
        fields.reject_as("timers_payload_not_zstd",
                         "payloadZstd is true, but payload is not a single zstd frame of at most " +
                             limit);
    } else if (const auto valid = json::check(compressed ? *unpacked : *payload); !valid) {
        fields.reject_as("timers_payload_not_json", "payload: " + valid.error().message);
    }
    return std::move(*payload);
}

/// The fields of schedule and reschedule.
void read_message(std::string_view tenant, BodyObject& fields,
                  const settings::TimerSettings& limits, TimerOp& op) {
    if (fields["partition"].given() && !fields["partition"].is(json::Kind::string)) {
        fields.reject("partition is not a string");
    }
    op.partition = fields.check(read_partition(fields["partition"].text()), kBadName);
    fields.check(check_fit(tenant, op.queue, {}, op.partition), kBadName);
    if (op.transaction_id.empty()) {
        fields.reject_as("timers_txn_required", "txn must be a non-empty string");
    }
    read_schedule(fields, limits, op);
    op.payload_zstd = fields.boolean("payloadZstd", false);
    op.encrypted = fields.boolean("encrypted", false);
    op.payload =
        read_payload(fields, op.payload_zstd, static_cast<std::size_t>(limits.max_payload));
    const auto headers = fields.check(read_headers(fields["headers"].bytes()));
    const std::string carried = op.job.members();
    if ((!headers.empty() || !carried.empty()) && fields.ok()) {
        const bool compressed = std::exchange(op.payload_zstd, false);
        op.payload = attach_headers(
            compressed ? fields.check(broker::unpack_timer_payload(
                             op.payload, static_cast<std::size_t>(limits.max_payload)))
                       : op.payload,
            headers, carried);
    }
}

/// @param reason empty for the general one
TimerRefusal op_refusal(std::size_t index, std::string_view reason, const Error& error) {
    const std::string where = formatted("operation {}: ", index);
    if (reason == kBadName) {
        return timer_name_refusal(error, where);
    }
    TimerRefusal refusal{.reason = std::string(reason.empty() ? "timers_bad_op" : reason),
                         .detail = where + error.message};
    if (reason == kBeyondHorizon) {
        refusal.status = 403;
        refusal.error = "timer_horizon_exceeded";
        refusal.why = TimerRefused::horizon;
    } else if (reason == kPayloadTooLarge) {
        refusal.status = 413;
        refusal.error = "payload_too_large";
        refusal.why = TimerRefused::payload_too_large;
    }
    return refusal;
}

TimerRefusal bad_body(std::string detail) {
    return {.reason = "timers_bad_body", .detail = std::move(detail)};
}

TimerRefusal unavailable(std::string reason, std::string detail) {
    return {.status = 503,
            .error = "timers_unavailable",
            .reason = std::move(reason),
            .detail = std::move(detail),
            .why = TimerRefused::unavailable,
            .retry = true};
}

} // namespace

Reply timer_refusal_reply(const TimerRefusal& refusal) {
    Reply reply;
    reply.status = refusal.status;
    json::Writer writer(reply.body);
    writer.begin_object().key("error").string(refusal.error);
    writer.key("code").string(refusal.error);
    if (!refusal.reason.empty()) {
        writer.key("reason").string(refusal.reason);
    }
    if (!refusal.detail.empty()) {
        writer.key("detail").string(refusal.detail);
    }
    writer.end_object();
    if (refusal.retry) {
        reply.headers.emplace_back("Retry-After", "1");
    }
    return reply;
}

TimerRefusal timer_refusal(const Error& error) {
    switch (error.code) {
    case Errc::unavailable:
        return unavailable(error.message == "pool" ? "timers_pool_exhausted" : "connection",
                           error.message);
    case Errc::timeout:
        return unavailable("timers_timeout", error.message);
    case Errc::transient:
        return error.sqlstate.empty() ? unavailable("connection", error.message)
                                      : unavailable(error.message, {});
    case Errc::overloaded:
    case Errc::shutting_down:
    case Errc::undecryptable:
        return unavailable(error.message, {});
    case Errc::conflict:
        if (error.sqlstate.empty()) { // from Timers::stage()
            return {.reason = "timers_encrypted_conflict", .detail = error.message};
        }
        break;
    case Errc::not_found:
        if (error.sqlstate.empty()) {
            return {.reason = std::string(kBadTimeZone), .detail = error.message};
        }
        break;
    case Errc::invalid_argument:
    case Errc::bad_body:
    case Errc::forbidden:
        return {.reason = error.message};
    case Errc::name_too_long:
    case Errc::store_failed:
    case Errc::corrupt:
    case Errc::unsupported:
    case Errc::internal:
    case Errc::too_large:
        break;
    }
    if (error.sqlstate == "22023") { // invalid_parameter_value
        return {.reason = error.message};
    }
    const bool schema = error.sqlstate.starts_with("42");
    return {.status = 500,
            .error = schema ? "timers_misconfigured" : "timers_error",
            .reason = error.message,
            .why = TimerRefused::unavailable};
}

TimerRefusal timer_name_refusal(const Error& error, const std::string& where) {
    if (error.code == Errc::name_too_long) {
        return {.status = 413,
                .error = "name_too_long",
                .reason = "timers_name_too_long",
                .detail = where + error.message};
    }
    return {.reason = "timers_bad_name", .detail = where + error.message};
}

Result<void> check_timer_key(std::string_view key) {
    return check_name("timerKey", key);
}

std::expected<std::vector<TimerOp>, TimerRefusal>
read_timer_ops(std::string_view tenant, BodyValue array, const settings::TimerSettings& limits,
               RequestCheck* check) {
    std::vector<TimerOp> ops;
    std::set<std::pair<std::string, std::string>> keys;
    for (const auto& element : array) {
        if (!element.value.is(json::Kind::object)) {
            return std::unexpected(
                op_refusal(element.index, {}, {Errc::invalid_argument, "is not an object", {}}));
        }
        if (element.index >= static_cast<std::size_t>(limits.max_ops)) {
            return std::unexpected(TimerRefusal{
                .reason = "timers_too_many_ops",
                .detail = formatted("more than {} operations in one request", limits.max_ops)});
        }
        JobOptionReader options(check);
        BodyObject fields(element.value,
                          {"op", "queue", "timerKey", "txn", "partition", "delayMs", "at",
                           "everyMs", "cron", "timezone", "payload", "payloadZstd", "encrypted",
                           "headers"},
                          options.collector());
        TimerOp& op = ops.emplace_back();
        op.kind = read_kind(fields);
        reject_server_owned(element.value, fields);
        read_identity(fields, op);
        if (op.kind != TimerOp::Kind::cancel) {
            op.job = fields.check(options.fields());
            op.tracks_each = options["track"] == "true" && options["jobId"].empty();
            read_message(tenant, fields, limits, op);
        }
        if (!keys.emplace(op.queue, op.key).second) {
            fields.reject_as("timers_duplicate_key",
                             "another operation in this request has the same queue and timerKey");
        }
        if (!fields.ok()) {
            return std::unexpected(
                op_refusal(element.index, fields.reason(), fields.finish().error()));
        }
    }
    return ops;
}

std::expected<std::vector<TimerOp>, TimerRefusal> read_timers(std::string_view tenant,
                                                              std::string_view body,
                                                              const settings::TimerSettings& limits,
                                                              RequestCheck* check) {
    const auto root = BodyValue::parse(body);
    if (!root) {
        return std::unexpected(bad_body(root.error().message));
    }
    if (root->is(json::Kind::array)) {
        return read_timer_ops(tenant, *root, limits, check);
    }
    std::expected<std::vector<TimerOp>, TimerRefusal> ops = std::unexpected(
        bad_body("the body must be an array of operations or an object with an operations array"));
    for (const auto& member : *root) {
        if (member.name == "operations") { // if it is repeated, each must be valid
            ops = member.value.is(json::Kind::array)
                      ? read_timer_ops(tenant, member.value, limits, check)
                      : std::unexpected(bad_body("operations is not an array"));
            if (!ops) {
                break;
            }
        }
    }
    return ops;
}

} // namespace queen::http
