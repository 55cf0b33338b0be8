// Finds and removes jobs by their arguments. Those travel in the body, to stay out of access logs.
#include "broker/jobs/find_jobs.hpp"
#include "http/parsing/selection_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

struct JobSearchRequest {
    broker::JobSearch search;
    std::int32_t limit = 100;
    broker::RemovalOptions removal;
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

/// @param fields those of the route, besides taskName and state
Result<JobSearchRequest> read_job_search(Call& call,
                                         std::initializer_list<std::string_view> fields) {
    JobSearchRequest request;
    const auto read_other = [&](std::string_view name, BodyValue value) -> Result<void> {
        if (name == "args") {
            return read_argument_filter(value, request.search.arguments);
        }
        if (name == "limit") {
            return read_command_limit(value).transform([&](auto limit) { request.limit = limit; });
        }
        if (name == "dryRun" || name == "unfinished") {
            bool& option = name == "dryRun" ? request.removal.dry_run : request.removal.unfinished;
            option = value.boolean() == true;
            return value.is(json::Kind::boolean)
                       ? Result<void>()
                       : fail(Errc::invalid_argument, std::string(name) + " must be true or false");
        }
        if (!value.given()) {
            return {};
        }
        return broker::ScanPlace::of_cursor(value.text()).transform([&](broker::ScanPlace place) {
            request.search.after = std::move(place);
        });
    };
    return bad_body(read_command(call.request().body, Selected::payloads, fields, read_other))
        .transform([&](broker::JobSelection selection) {
            request.search.task = std::move(selection.task);
            request.search.state = std::move(selection.state);
            return std::move(request);
        });
}

Result<JobSearchRequest> read_finding(Call& call) {
    return read_job_search(call, {"args", "after", "limit"});
}

Result<JobSearchRequest> read_removal(Call& call) {
    return read_job_search(call, {"args", "after", "dryRun", "unfinished"});
}

Response post_find_jobs(Call& call) {
    QUEEN_TRY(const auto request, read_finding(call));
    QUEEN_TRY(auto body, broker::find_jobs(call.engine(), call.tenant(), call.parameter("queue"),
                                           request.search, request.limit));
    co_return json_reply(std::move(body));
}

Response post_remove_matching(Call& call) {
    QUEEN_TRY(auto request, read_removal(call));
    request.search.arguments.prefer_own_arguments();
    const broker::JobSearch& search = request.search;
    if (search.state && request.removal.unfinished) {
        co_return fail(Errc::invalid_argument, "state cannot be combined with unfinished");
    }
    if (search.state.value_or("waiting") != "waiting") {
        co_return fail(
            Errc::invalid_argument,
            "only waiting jobs can be removed, or with unfinished all that are not running");
    }
    if (!search.task && search.arguments.empty()) {
        co_return fail(Errc::invalid_argument, "taskName or args is required");
    }
    QUEEN_TRY(auto body,
              broker::remove_matching_jobs(call.engine(), call.tenant(), call.parameter("queue"),
                                           search, request.removal));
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
