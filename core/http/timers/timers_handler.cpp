#include "base/text/text.hpp"
#include "broker/push/encryption.hpp"
#include "broker/timers/owners.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/timers/timer_reader.hpp"
#include "http/timers/timer_writer.hpp"
#include "model/headers.hpp"

#include <algorithm>

namespace queen::http {
namespace {

using broker::TimerOp;

constexpr std::size_t kMaxPrefixBytes = 128;
constexpr std::int32_t kDefaultTimers = 100;

Reply bad_request(std::string reason, std::string detail) {
    return timer_refusal_reply({.reason = std::move(reason), .detail = std::move(detail)});
}

Reply timer_failure(const Error& error) {
    return timer_refusal_reply(timer_refusal(error));
}

Reply count_and_reject(Call& call, const TimerRefusal& refusal) {
    call.engine().timers.count_rejected(refusal.why);
    return timer_refusal_reply(refusal);
}

/// The whole batch is rejected. The header says that its cancellations alone would succeed.
Reply reject_as_disabled(Call& call, std::span<const TimerOp> ops) {
    Reply reply = count_and_reject(
        call, {.status = 503,
               .error = "timers_unavailable",
               .reason = "timers_schedule_disabled",
               .detail = "timer scheduling is disabled; timers can still be cancelled",
               .why = metrics::TimerRefused::disabled,
               .retry = true});
    if (!std::ranges::all_of(ops, &TimerOp::sets)) {
        reply.headers.emplace_back("x-queen-timers-hint",
                                   "send cancellations in a separate request, or use DELETE");
    }
    return reply;
}

std::optional<Reply> reject_key(std::string_view key) {
    if (key.empty()) {
        return bad_request("timers_key_required", "timerKey is missing from the path");
    }
    if (const auto valid = check_timer_key(key); !valid) {
        return timer_refusal_reply(timer_name_refusal(valid.error()));
    }
    return std::nullopt;
}

/// A caller that may not DELETE a timer cannot end or move an application's schedule either.
Check check_owned_timers(const Call& call, std::span<const TimerOp> ops) {
    if (call.may(Level::consume)) {
        co_return {};
    }
    QUEEN_TRY(const bool owned, broker::changes_owned_timer(call.engine(), call.tenant(), ops));
    if (owned) {
        co_return fail(Errc::forbidden, "Insufficient permissions: this role cannot remove or "
                                        "move a schedule that an application declares");
    }
    co_return {};
}

Response change_timers(Call& call) {
    auto ops = read_timers(call.tenant(), call.request().body, call.services().settings.timers,
                           &call.check());
    if (!ops) {
        co_return count_and_reject(call, ops.error());
    }
    if (ops->empty()) {
        co_return json_reply(R"({"results":[]})");
    }
    QUEEN_CHECK(check_queues(call, *ops, &TimerOp::queue));
    QUEEN_CHECK(check_owned_timers(call, *ops));
    broker::Timers& timers = call.engine().timers;
    if (!timers.accepts(*ops)) {
        co_return reject_as_disabled(call, *ops);
    }
    const JobQueues jobs({}, *ops);
    QUEEN_CHECK(jobs.require_tracking(call));
    const auto verdicts = co_await timers.apply(call.tenant(), call.subject(), *ops);
    if (!verdicts) {
        co_return count_and_reject(call, timer_refusal(verdicts.error()));
    }
    co_await jobs.warn(call);
    constexpr std::size_t kBytesPerResult = 256; // a guess
    Reply reply;
    reply.body.reserve(ops->size() * kBytesPerResult);
    json::Writer writer(reply.body);
    writer.begin_object().key("results").begin_array();
    for (std::size_t i = 0; i < ops->size(); ++i) {
        write_timer_result(writer.begin_object(), (*ops)[i], (*verdicts)[i]);
        writer.end_object();
    }
    writer.end_array().end_object();
    co_return reply;
}

Result<std::string> read_txn(const Query& query) {
    return query.text("txn").and_then([](std::optional<std::string_view> given) {
        const std::string txn(given.value_or(""));
        return txn.empty()
                   ? txn
                   : check_transaction_id("txn", txn).transform([&] { return std::string(txn); });
    });
}

Response cancel_timer(Call& call) {
    TimerOp op;
    op.kind = TimerOp::Kind::cancel;
    op.queue = call.parameter("queue");
    op.key = call.parameter("timerKey");
    if (auto rejection = reject_key(op.key)) {
        co_return std::move(*rejection);
    }
    const auto txn = read_txn(call.query());
    if (!txn) {
        co_return bad_request("timers_bad_txn", txn.error().message);
    }
    op.transaction_id = *txn;
    const auto verdicts =
        co_await call.engine().timers.apply(call.tenant(), call.subject(), std::span(&op, 1));
    if (!verdicts) {
        co_return timer_failure(verdicts.error());
    }
    Reply reply;
    json::Writer writer(reply.body);
    write_timer_result(writer.begin_object(), op, verdicts->front());
    writer.end_object();
    co_return reply;
}

/// Whoever may read a timer may also read its message once it has fired.
void write_decrypted(json::Writer& writer, const broker::WaitingTimer& timer,
                     const Cipher* cipher) {
    if (!timer.encrypted || timer.payload_zstd) {
        return;
    }
    std::string scratch;
    const auto clear = decrypt(timer.payload, true, cipher, scratch);
    if (!clear) {
        writer.key("undecryptable").boolean(true);
    } else if (const auto data = detach_headers(*clear).payload; json::check(data)) {
        writer.key("data").raw(data);
    }
}

Response peek_timer(Call& call) {
    const auto queue = call.parameter("queue");
    const auto key = call.parameter("timerKey");
    if (auto rejection = reject_key(key)) {
        co_return std::move(*rejection);
    }
    const auto timer = co_await call.engine().timers.peek(call.tenant(), queue, key);
    if (!timer) {
        co_return timer_failure(timer.error());
    }
    Reply reply;
    json::Writer writer(reply.body);
    writer.begin_object().key("found").boolean(timer->has_value());
    if (const auto& found = *timer) {
        write_waiting_timer(writer, queue, *found, true);
        write_decrypted(writer, *found, call.engine().encryption.cipher());
    } else {
        writer.key("queue").string(queue).key("timerKey").string(key);
    }
    writer.end_object();
    co_return reply;
}

std::expected<std::string_view, Reply> read_prefix(const Query& query) {
    const auto invalid = [](std::string reason, std::string detail) {
        return std::unexpected(bad_request(std::move(reason), std::move(detail)));
    };
    for (const char* name : {"after", "limit"}) {
        if (const auto given = query.text(name); !given || *given) {
            return invalid("timers_count_page_parameters",
                           "after and limit cannot be used with mode=count");
        }
    }
    const auto given = query.text("prefix");
    if (!given) {
        return invalid("timers_count_prefix_invalid", given.error().message);
    }
    const std::string_view prefix = given->value_or("");
    if (prefix.empty()) {
        return invalid("timers_count_prefix_required", "prefix must have 1 to 128 bytes");
    }
    if (prefix.contains('\0')) {
        return invalid("timers_count_prefix_invalid", "prefix must not contain a NUL byte");
    }
    if (prefix.size() > kMaxPrefixBytes) {
        return invalid("timers_count_prefix_too_long", "prefix must have 1 to 128 bytes");
    }
    return prefix;
}

Response count_timers(Call& call) {
    auto prefix = read_prefix(call.query());
    if (!prefix) {
        co_return std::move(prefix.error());
    }
    const auto count =
        co_await call.engine().timers.count(call.tenant(), call.parameter("queue"), *prefix);
    co_return count ? json_reply(R"({"count":)" + std::to_string(*count) + "}")
                    : timer_failure(count.error());
}

/// In the order of due time, a cursor is that time, a space and the key.
std::string cursor_after(const broker::WaitingTimer& timer, bool by_due) {
    return by_due ? format_micros(timer.deliver_at) + " " + timer.key : timer.key;
}

Result<broker::TimerCursor> read_cursor(const Query& query) {
    const auto order =
        query.text("order").transform([](auto given) { return given.value_or("key"); });
    const auto after = query.text("after").transform([](auto given) { return given.value_or(""); });
    if (!order || (*order != "key" && *order != "due")) {
        return fail(Errc::invalid_argument, "order must be key or due");
    }
    if (!after) {
        return fail(after.error());
    }
    if (after->find('\0') != std::string_view::npos) {
        return fail(Errc::invalid_argument, "after must not contain a NUL byte");
    }
    if (*order == "key" || after->empty()) {
        return broker::TimerCursor{.by_due = *order == "due", .key = std::string(*after)};
    }
    const auto space = after->find(' ');
    const auto due = parse_time(after->substr(0, space));
    if (!due || space == std::string_view::npos) {
        return fail(Errc::invalid_argument, "with order=due, after must be a nextAfter");
    }
    return broker::TimerCursor{true, due, std::string(after->substr(space + 1))};
}

Reply page_reply(std::string_view queue, const broker::TimerPage& page, bool by_due) {
    Reply reply;
    json::Writer writer(reply.body);
    writer.begin_object().key("rows").begin_array();
    for (const auto& timer : page.rows) {
        write_waiting_timer(writer.begin_object(), queue, timer, false);
        writer.end_object();
    }
    writer.end_array().key("truncated").boolean(page.truncated);
    writer.key("nextAfter")
        .raw(page.truncated ? json::quoted(cursor_after(page.rows.back(), by_due)) : "null");
    writer.end_object();
    return reply;
}

Response list_timers(Call& call) {
    const Query& query = call.query();
    const auto mode = query.text("mode").transform([](auto given) { return given.value_or(""); });
    if (mode && *mode == "count") {
        co_return co_await count_timers(call);
    }
    if (!mode || !(mode->empty() || *mode == "list")) {
        co_return bad_request("timers_read_mode_unknown", "mode must be list or count");
    }
    const auto after = read_cursor(query);
    const auto limit = query.integer("limit", "a whole number (clamped to between 1 and 1000)");
    if (!after || !limit) {
        co_return bad_request("timers_list_page_parameters",
                              (after ? limit.error() : after.error()).message);
    }
    const auto queue = call.parameter("queue");
    const auto page = co_await call.engine().timers.list(call.tenant(), queue, *after,
                                                         limit->value_or(kDefaultTimers));
    co_return page ? page_reply(queue, *page, after->by_due) : timer_failure(page.error());
}

constexpr Route kTimerRoutes[] = {
    {"POST", "/api/v1/timers", Level::write_only, change_timers},
    {"GET", "/api/v1/timers/:queue", Level::follow, list_timers},
    {"GET", "/api/v1/timers/:queue/*timerKey", Level::follow, peek_timer},
    {"DELETE", "/api/v1/timers/:queue/*timerKey", Level::consume, cancel_timer},
};

} // namespace

std::span<const Route> timers_routes() {
    return kTimerRoutes;
}

} // namespace queen::http
