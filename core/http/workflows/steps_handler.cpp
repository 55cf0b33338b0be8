// The steps, signals, messages and children of tracked jobs.
#include "base/await.hpp"
#include "broker/workflows/children.hpp"
#include "broker/workflows/entities.hpp"
#include "http/jobs/job_reader.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/push/push_reader.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "http/workflows/steps_reader.hpp"
#include "http/workflows/steps_writer.hpp"

#include <limits>

namespace queen::http {
namespace {

/// Responds with stored values, whose size only the database knows.
/// @param read takes a limit in bytes, and returns a task with a broker::Sized
template <class Read, class Render>
Response read_within_budget(Call& call, Read read, Render render) {
    constexpr std::int64_t kSmallRead = 256 << 10;
    Call::LargeRead room;
    QUEEN_TRY(auto found, read(kSmallRead));
    if (!found.value) {
        QUEEN_TRY(room, call.admit_large_read(found.bytes));
        QUEEN_TRY(found, read(std::numeric_limits<std::int64_t>::max()));
    }
    co_return json_reply(render(std::move(found.value).value()));
}

Response post_steps(Call& call) {
    QUEEN_TRY(const auto requests, bad_body(read_step_requests(call.request().body)));
    for (std::size_t i = 0; i < requests.size() && call.queues().limited(); ++i) {
        QUEEN_CHECK(check_partition(call, requests[i].partition_id));
    }
    QUEEN_TRY(const auto results, broker::write_steps(call.engine(), call.tenant(), requests));
    co_return json_reply(render_step_results(requests, results));
}

Response post_children(Call& call) {
    const auto body = std::make_shared<const std::string>(std::move(call.request().body));
    QUEEN_TRY(auto children, bad_body(read_push(call.tenant(), body, &call.check())));
    QUEEN_TRY(const auto part, bad_body(read_children_part(*body, children)));
    QUEEN_CHECK(check_queues(call, children.items, &broker::PushItem::queue));
    QUEEN_CHECK(check_partition(call, part.parent.partition_id));
    children.producer_sub = call.subject();
    QUEEN_TRY(const auto created, broker::create_children(call.engine(), part, children));
    co_return json_reply(render_created_children(created));
}

Response post_signal(Call& call) {
    QUEEN_TRY(const auto job, job_in_path(call));
    QUEEN_CHECK(check_name("name", call.parameter("name")));
    QUEEN_TRY(const auto value, bad_body(read_signal_value(call.request().body)));
    QUEEN_TRY(const bool stored,
              broker::signal_job(call.engine(), job, call.parameter("name"), value));
    co_return json_reply(stored ? R"({"stored":true})" : R"({"stored":false})");
}

Response post_job_message(Call& call) {
    QUEEN_TRY(const auto job, job_in_path(call));
    QUEEN_CHECK(check_name("the topic", call.parameter("name")));
    QUEEN_TRY(const auto message, bad_body(read_job_message(call.request().body)));
    QUEEN_TRY(const bool stored,
              broker::send_to_job(call.engine(), job, call.parameter("name"), message));
    co_return json_reply(stored ? R"({"stored":true})" : R"({"stored":false})");
}

Response post_starting_message(Call& call) {
    QUEEN_TRY(const auto job, job_in_path(call));
    QUEEN_CHECK(check_name("the topic", call.parameter("name")));
    QUEEN_TRY(const auto message, bad_body(read_job_message(call.request().body)));
    QUEEN_TRY(auto item, bad_body(read_start_call(call.request().body, job, &call.check())));
    const broker::StartCall start{std::move(item), std::string(call.subject())};
    QUEEN_TRY(const auto sent,
              broker::send_or_start(call.engine(), job, call.parameter("name"), message, start));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("stored").boolean(sent.stored).key("started").boolean(sent.started);
    out.end_object();
    co_return json_reply(std::move(body));
}

Result<std::optional<Uuid>> read_uid(const Query& query) {
    return query.text("uid").and_then([](const auto& text) -> Result<std::optional<Uuid>> {
        if (!text) {
            return std::nullopt;
        }
        return read_id("uid", *text).transform([](const Uuid& uid) { return std::optional(uid); });
    });
}

Response get_steps(Call& call) {
    QUEEN_TRY(const auto job, job_in_path(call));
    QUEEN_TRY(const auto uid, read_uid(call.query()));
    QUEEN_TRY(const auto for_replay, call.query().boolean("replay"));
    if (for_replay.value_or(false)) {
        const auto read = std::bind_front(broker::read_replay, std::ref(call.engine()), job, uid);
        const auto render = [&](const broker::ReplayListing& replay) {
            return render_replay(replay, call.queues());
        };
        co_return co_await read_within_budget(call, read, render);
    }
    const auto read = std::bind_front(broker::read_steps, std::ref(call.engine()), job, uid, false);
    co_return co_await read_within_budget(call, read, render_steps);
}

Response get_children(Call& call) {
    QUEEN_TRY(const auto job, relayed_job_in_path(call));
    QUEEN_TRY(const auto name, read_filter(call.query(), "name"));
    QUEEN_TRY(const auto outcome, read_filter(call.query(), "outcome"));
    QUEEN_TRY(const auto after, read_number(call.query(), "after", -1, -1, 1'000'000));
    QUEEN_TRY(const auto limit, read_number(call.query(), "limit", 100, 1, 1'000));
    if (!name) {
        co_return fail(Errc::invalid_argument, "name is required");
    }
    if (outcome && outcome != "completed" && outcome != "dead" && outcome != "cancelled" &&
        outcome != "removed" && outcome != "unfinished") {
        co_return fail(
            not_allowed("outcome", "completed, dead, cancelled, removed or unfinished", *outcome));
    }
    QUEEN_TRY(const auto uid, read_uid(call.query()));
    const broker::ChildrenPage page{*name, outcome, after, limit + 1, uid};
    const auto read =
        std::bind_front(broker::read_children, std::ref(call.engine()), job, std::cref(page));
    const auto render = [&](std::span<const broker::Child> children) {
        return render_children(children, static_cast<std::size_t>(limit), call.queues());
    };
    co_return co_await read_within_budget(call, read, render);
}

constexpr Route kStepRoutes[] = {
    {"POST", "/api/v1/steps", Level::consume, post_steps},
    {"POST", "/api/v1/steps/children", Level::consume, post_children},
    {"GET", "/api/v1/jobs/:queue/:jobId/steps", Level::follow, get_steps},
    {"GET", "/api/v1/jobs/:queue/:jobId/children", Level::follow, get_children},
    {"POST", "/api/v1/jobs/:queue/:jobId/signals/:name", Level::write_only, post_signal},
    {"POST", "/api/v1/jobs/:queue/:jobId/messages/:name", Level::write_only, post_job_message},
    {"POST", "/api/v1/jobs/:queue/:jobId/start/:name", Level::write_only, post_starting_message},
};

} // namespace

std::span<const Route> step_routes() {
    return kStepRoutes;
}

} // namespace queen::http
