// Schedules: the recurring timers that applications declare and operators control.
#include "broker/timers/owners.hpp"
#include "http/messaging/timer_reader.hpp"
#include "http/parsing/body_object.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

namespace queen::http {
namespace {

using broker::TimerName;

Result<broker::TimerDeclaration> read_timer_declaration(std::string_view body) {
    constexpr std::size_t kMaxNames = 1'000;
    constexpr std::int64_t kLongestMs = 365 * 86'400'000LL;
    BodyObject root(body, {"owner", "timers", "queues", "removeAfterMs"});
    broker::TimerDeclaration read;
    root.each("timers", kMaxNames, [&](BodyValue value) {
        BodyObject fields(value, {"queue", "timerKey"});
        const TimerName& timer = read.timers.emplace_back(
            TimerName{fields.required("queue"), fields.required("timerKey")});
        fields.check(check_name("queue", timer.queue));
        fields.check(check_name("timerKey", timer.key));
        return fields.finish();
    });
    root.each("queues", kMaxNames, [&](BodyValue name) {
        return check_name("queue", read.queues.emplace_back(name.text()));
    });
    if (root["removeAfterMs"].given()) {
        const std::int64_t time = root["removeAfterMs"].integer().value_or(-1);
        if (time < 0 || time > kLongestMs) {
            root.reject("removeAfterMs must be a whole number from 0 to " +
                        std::to_string(kLongestMs));
        }
        read.remove_after.emplace(time);
    }
    if (root["owner"].given() || !read.timers.empty() || read.remove_after) {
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

Response post_declare_timers(Call& call) {
    QUEEN_TRY(const auto declaration, bad_body(read_timer_declaration(call.request().body)));
    QUEEN_CHECK(check_queues(call, declaration.timers, &TimerName::queue));
    QUEEN_CHECK(check_queues(call, declaration.queues));
    const auto may_change = [&call](std::string_view queue) {
        return call.may(Level::consume) && call.queues().allows(queue);
    };
    QUEEN_TRY(const auto declared,
              broker::declare_timers(call.engine(), call.tenant(), declaration, may_change));
    Reply reply;
    json::Writer out(reply.body);
    write_timer_names(out.begin_object().key("missing"), declared.missing);
    write_timer_names(out.key("removed"), declared.removed);
    write_timer_names(out.key("unowned"), declared.unowned);
    out.end_object();
    co_return reply;
}

Response get_schedules(Call& call) {
    QUEEN_TRY(const PageQuery page, read_page(call.query(), 100));
    QUEEN_TRY(const auto queue, read_filter(call.query(), "queue"));
    QUEEN_AWAIT(auto list, broker::list_schedules(call.engine(), call.tenant(), queue, page.limit,
                                                  page.offset));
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
