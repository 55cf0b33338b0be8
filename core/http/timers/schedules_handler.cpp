// Schedules: the recurring timers that applications declare and operators control.
#include "broker/timers/owners.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/queues/configure_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/timers/timer_reader.hpp"

#include <Poco/RegularExpression.h>

namespace queen::http {
namespace {

using broker::TimerName;

Result<broker::TimerDeclaration> read_timer_declaration(std::string_view body) {
    constexpr std::size_t kMaxNames = 1'000;
    BodyObject root(
        body, {"owner", "timers", "queues", "removeAfterMs", "retentionMs", "worker", "stopped"});
    broker::TimerDeclaration read;
    read.remove_after = read_period(root, "removeAfterMs", 0);
    read.retention = read_period(root, "retentionMs", 1);
    if (read.retention) {
        read.worker = read_declarer(root);
    }
    root.each("timers", kMaxNames, [&](BodyValue value) {
        BodyObject fields(value, {"queue", "timerKey", "version", "messageId"});
        broker::TimerVersion& timer = read.timers.emplace_back();
        timer.queue = fields.required("queue");
        timer.key = fields.required("timerKey");
        if (read.retention) {
            timer.version = fields.required("version");
            fields.check(check_name("version", timer.version));
        }
        if (read.retention && fields["messageId"].given()) {
            timer.message_id = fields.uuid("messageId");
        }
        fields.check(check_name("queue", timer.queue));
        fields.check(check_name("timerKey", timer.key));
        return fields.finish();
    });
    root.each("queues", kMaxNames, [&](BodyValue name) {
        return check_name("queue", read.queues.emplace_back(name.text()));
    });
    if (root["owner"].given() || (!read.timers.empty() && !read.retention) || read.remove_after) {
        read.owner = root.required("owner");
        root.check(check_name("owner", read.owner));
    }
    return root.finish(std::move(read));
}

void write_timer_names(json::Writer& out, std::span<const TimerName> timers) {
    out.begin_array();
    for (const TimerName& timer : timers) {
        out.begin_object().key("queue").string(timer.queue);
        out.key("timerKey").string(timer.key).end_object();
    }
    out.end_array();
}

void warn_of_contested(RequestCheck& check, std::span<const broker::ContestedSchedule> schedules) {
    constexpr std::size_t kMaxNamed = 4; // with escaped names, more could exceed a proxy's buffer
    constexpr std::string_view kPrefix = "schedule:";
    for (const auto& [timer, owner] : schedules.first(std::min(schedules.size(), kMaxNamed))) {
        const std::string name =
            timer.key.substr(timer.key.starts_with(kPrefix) ? kPrefix.size() : 0);
        check.warn("App " + RequestCheck::escaped(owner) + " has declared another schedule named " +
                   RequestCheck::escaped(name) + " in queue " + RequestCheck::escaped(timer.queue) +
                   "; only the newer one runs unless you give them different names");
    }
}

Response post_declare_timers(Call& call) {
    QUEEN_TRY(auto declaration, bad_body(read_timer_declaration(call.request().body)));
    declaration.may_take = call.may(Level::consume);
    if (declaration.retention && !declaration.may_take) {
        co_return fail(Errc::forbidden,
                       "Insufficient permissions: versions need the role produce-consume");
    }
    QUEEN_CHECK(check_queues(call, declaration.timers, &broker::TimerVersion::queue));
    QUEEN_CHECK(check_queues(call, declaration.queues));
    const auto may_change = [&call](std::string_view queue) {
        return call.may(Level::consume) && call.queues().allows(queue);
    };
    QUEEN_TRY(const auto declared,
              broker::declare_timers(call.engine(), call.tenant(), declaration, may_change));
    warn_of_contested(call.check(), declared.contested);
    Reply reply;
    json::Writer out(reply.body);
    write_timer_names(out.begin_object().key("missing"), declared.missing);
    write_timer_names(out.key("removed"), declared.removed);
    write_timer_names(out.key("unowned"), declared.unowned);
    if (declaration.retention) {
        write_timer_names(out.key("waiting"), declared.waiting);
        out.key("staleQueues").begin_array();
        for (const std::string& queue : declared.stale_queues) {
            out.string(queue);
        }
        out.end_array();
    }
    out.end_object();
    co_return reply;
}

/// The text has the total, the length of the queue's name, and then that name and the key.
Result<broker::ScheduleCursor> read_schedule_cursor(const std::string& text) {
    static const Poco::RegularExpression kCursor("^([0-9]{1,15}):([0-9]{1,3}):(.+)$");
    if (std::vector<std::string> parts; kCursor.split(text, parts) == 4) {
        const std::size_t length = std::min(std::stoul(parts[2]), parts[3].size());
        broker::ScheduleCursor cursor{std::stoll(parts[1]), parts[3].substr(0, length),
                                      parts[3].substr(length)};
        if (check_name("queue", cursor.queue) && check_timer_key(cursor.key)) {
            return cursor;
        }
    }
    return fail(Errc::invalid_argument, "after must be the value of next in the previous page");
}

Response get_schedules(Call& call) {
    QUEEN_TRY(const PageQuery page, read_page(call.query(), 100));
    QUEEN_TRY(const auto queue, read_filter(call.query(), "queue"));
    QUEEN_TRY(const auto text, read_filter(call.query(), "search"));
    if (page.after) {
        QUEEN_TRY(const auto after, read_schedule_cursor(*page.after));
        auto rest = co_await broker::list_schedules(call.engine(), call.tenant(), queue, text,
                                                    page.limit, after);
        co_return report_reply(std::move(rest));
    }
    auto list = co_await broker::list_schedules(call.engine(), call.tenant(), queue, text,
                                                page.limit, page.offset);
    co_return report_reply(std::move(list));
}

Response post_schedule_action(Call& call) {
    const std::string_view action = call.parameter("action");
    if (action != "run" && action != "pause" && action != "resume") {
        co_return fail(not_allowed("action", "run, pause or resume", action));
    }
    const TimerName timer{std::string(call.parameter("queue")),
                          std::string(call.parameter("timerKey"))};
    QUEEN_CHECK(check_timer_key(timer.key));
    QUEEN_TRY(auto schedule, broker::change_schedule(call.engine(), call.tenant(), timer, action));
    co_return json_reply(std::move(schedule));
}

constexpr Route kSchedulesRoutes[] = {
    {"GET", "/api/v1/schedules", Level::read_only, get_schedules},
    {"POST", "/api/v1/schedules/:queue/:action/*timerKey", Level::read_write, post_schedule_action},
    {"POST", "/api/v1/timers/declare", Level::write_only, post_declare_timers},
};

} // namespace

std::span<const Route> schedules_routes() {
    return kSchedulesRoutes;
}

} // namespace queen::http
