// Single tracked jobs.
#include "base/text/formatted.hpp"
#include "broker/jobs/jobs.hpp"
#include "broker/workflows/repair.hpp"
#include "http/jobs/job_options.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"

namespace queen::http {
namespace {

Response get_job(Call& call) {
    QUEEN_TRY(const auto job, job_in_path(call));
    QUEEN_TRY(const auto wait, call.query().boolean("wait"));
    QUEEN_TRY(const auto timeout, read_number(call.query(), "timeout", 30'000, 0, 60'000));
    QUEEN_TRY(const auto with_data, call.query().boolean("withData"));
    QUEEN_TRY(const auto with_history, call.query().boolean("withHistory"));
    const std::stop_source gone;
    if (wait == true) {
        call.exchange().watch([gone] { gone.request_stop(); });
    }
    const broker::JobRead read{.wait = std::chrono::milliseconds(wait == true ? timeout : 0),
                               .with_payload = with_data == true,
                               .awaits_relay = true,
                               .with_history = with_history == true,
                               .sees_any_queue = !call.queues().limited()};
    QUEEN_TRY(auto body, broker::read_job(call.engine(), job, read, gone.get_token()));
    co_return json_reply(std::move(body));
}

Response delete_job(Call& call) {
    QUEEN_TRY(const auto job, relayed_job_in_path(call));
    QUEEN_TRY(auto body, broker::cancel_job(call.engine(), job));
    co_return json_reply(std::move(body));
}

Result<broker::JobRepair> read_repair(std::string_view body) {
    constexpr std::size_t kMaxNames = 1'000;
    // A retry without these options may have any body.
    BodyObject fields(BodyValue::parse(!body.contains('{') ? "{}" : body),
                      {"forget", "children", "restart", "force"});
    broker::JobRepair repair{{},
                             fields.boolean("children", false),
                             fields.boolean("restart", false),
                             fields.boolean("force", false)};
    fields.each("forget", kMaxNames, [&](BodyValue name) {
        return check_name("the name of a step", repair.forget.emplace_back(name.text()));
    });
    if (repair.restart && (repair.children || repair.force || !repair.forget.empty())) {
        fields.reject("restart cannot be combined with forget, children or force");
    }
    return fields.finish(std::move(repair));
}

Response post_retry(Call& call) {
    QUEEN_TRY(const auto job, relayed_job_in_path(call));
    QUEEN_TRY(const auto repair, bad_body(read_repair(call.request().body)));
    if (!repair.any()) {
        QUEEN_TRY(auto body, broker::retry_job(call.engine(), job));
        co_return json_reply(std::move(body));
    }
    call.set_audited();
    if (!call.may(Level::read_write)) {
        co_return fail(Errc::forbidden,
                       "forget, children, restart and force need the role read-write");
    }
    std::vector<broker::DeadChildren> children;
    if (repair.children) {
        QUEEN_TRY(children, broker::find_dead_children(call.engine(), job));
        QUEEN_CHECK(check_queues(call, children, &broker::DeadChildren::queue));
    }
    QUEEN_TRY(auto body, broker::repair_job(call.engine(), job, repair, children));
    co_return json_reply(std::move(body));
}

Result<broker::DueTime> read_due_time(std::string_view body, std::chrono::milliseconds horizon) {
    JobOptionReader options(nullptr);
    BodyObject fields(BodyValue::parse(body), {}, options.collector());
    broker::PushItem item;
    fields.check(options.read(item));
    if (options["delayMs"].empty() && !item.at) {
        fields.reject("delayMs or deliverAt is required");
    } else if (item.at ? *item.at - SystemClock::wall() > horizon : item.delay > horizon) {
        fields.reject(formatted("the time must not be more than {} ms from now", horizon.count()));
    }
    return fields.finish(broker::DueTime{item.delay, item.at});
}

Response post_reschedule(Call& call) {
    QUEEN_TRY(const auto job, relayed_job_in_path(call));
    const auto horizon = call.services().settings.timers.max_horizon;
    QUEEN_TRY(const auto due, bad_body(read_due_time(call.request().body, horizon)));
    QUEEN_TRY(auto body, broker::reschedule_job(call.engine(), job, due));
    co_return json_reply(std::move(body));
}

constexpr Route kJobRoutes[] = {
    {"GET", "/api/v1/jobs/:queue/:jobId", Level::follow, get_job},
    {"DELETE", "/api/v1/jobs/:queue/:jobId", Level::consume, delete_job},
    {"POST", "/api/v1/jobs/:queue/:jobId/retry", Level::consume, post_retry},
    {"POST", "/api/v1/jobs/:queue/:jobId/reschedule", Level::consume, post_reschedule},
};

} // namespace

std::span<const Route> job_routes() {
    return kJobRoutes;
}

} // namespace queen::http
