// Finds and removes jobs by their arguments. Those travel in the body, to stay out of access logs.
#include "broker/jobs/find_jobs.hpp"
#include "http/admin/selection_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

struct JobSearchRequest {
    broker::JobSearch search;
    std::int32_t limit = 100;
    bool dry_run = false;
};

Result<void> read_argument_filter(BodyValue args, ArgumentFilter& filter) {
    if (!args.is(json::Kind::object) ||
        args.has_more_children_than(ArgumentFilter::kMaxConditions)) {
        return fail(Errc::invalid_argument, "args must be an object with at most 16 members");
    }
    for (const auto& [index, name, value] : args) {
        if (value.is(json::Kind::object) || value.is(json::Kind::array)) {
            return fail(Errc::invalid_argument, "a value in args must be a string, number, boolean "
                                                "or null; name a nested member as in order.id");
        }
        filter.require(std::string(name),
                       value.is(json::Kind::string) ? value.text() : std::string(value.bytes()));
    }
    return {};
}

/// @param option the field that only this route has
Result<JobSearchRequest> read_job_search(Call& call, std::string_view option) {
    JobSearchRequest request;
    const auto read_other = [&](std::string_view name, BodyValue value) -> Result<void> {
        if (name == "args") {
            return read_argument_filter(value, request.search.arguments);
        }
        if (name == "limit") {
            return read_command_limit(value).map([&](auto limit) { request.limit = limit; });
        }
        if (name == "dryRun") {
            request.dry_run = value.boolean() == true;
            return value.is(json::Kind::boolean)
                       ? Result<void>()
                       : fail(Errc::invalid_argument, "dryRun must be true or false");
        }
        if (!value.given()) {
            return {};
        }
        return broker::ScanPlace::of_cursor(value.text()).map([&](broker::ScanPlace place) {
            request.search.after = std::move(place);
        });
    };
    return bad_body(read_command(call.request().body, Selected::payloads, {"args", "after", option},
                                 read_other))
        .map([&](broker::JobSelection selection) {
            request.search.task = std::move(selection.task);
            request.search.state = std::move(selection.state);
            return std::move(request);
        });
}

Response post_find_jobs(Call& call) {
    QUEEN_TRY(const auto request, read_job_search(call, "limit"));
    QUEEN_TRY(auto body, broker::find_jobs(call.engine(), call.tenant(), call.parameter("queue"),
                                           request.search, request.limit));
    co_return json_reply(std::move(body));
}

Response post_remove_matching(Call& call) {
    QUEEN_TRY(const auto request, read_job_search(call, "dryRun"));
    const broker::JobSearch& search = request.search;
    if (search.state.value_or("waiting") != "waiting") {
        co_return fail(Errc::invalid_argument, "only waiting jobs can be removed");
    }
    if (!search.task && search.arguments.empty()) {
        co_return fail(Errc::invalid_argument, "taskName or args is required");
    }
    QUEEN_TRY(auto body,
              broker::remove_matching_jobs(call.engine(), call.tenant(), call.parameter("queue"),
                                           search, request.dry_run));
    co_return json_reply(std::move(body));
}

constexpr Route kFindJobsRoutes[] = {
    {"POST", "/api/v1/resources/queues/:queue/find-jobs", Level::read_only, post_find_jobs},
    {"POST", "/api/v1/resources/queues/:queue/remove-matching", Level::read_write,
     post_remove_matching},
};

} // namespace

std::span<const Route> find_jobs_routes() {
    return kFindJobsRoutes;
}

} // namespace queen::http
