// Lists of jobs, retrying messages and tasks, and commands on many jobs.
#include "base/text/text.hpp"
#include "broker/jobs/all_jobs.hpp"
#include "broker/jobs/many_jobs.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/selection_reader.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

using broker::JobPage;

constexpr std::int32_t kCommandPage = 1'000;
constexpr std::array kJobFilters{"parent", "waitsFor", "minDurationMs"};

Result<JobPage> read_list_page(const Call& call, Selected subject) {
    auto selection = read_selection(call.query(), subject);
    const auto limit = read_number(call.query(), "limit", 100, 1, 1'000);
    const auto after = call.query().text("after");
    if (!selection || !limit || !after) {
        return fail(!selection ? selection.error() : !limit ? limit.error() : after.error());
    }
    JobPage page{call.tenant(), call.parameter("queue"), std::move(*selection), {}, *limit};
    if (!after->value_or("").empty()) {
        page.after = **after;
    }
    return page;
}

/// Sets one of the filters that only jobs have.
Result<void> set_job_filter(JobPage& page, std::string_view name, std::string_view text) {
    if (name == "waitsFor") {
        page.waits_for = text;
        return check_name(name, text);
    }
    if (name == "minDurationMs") {
        constexpr std::size_t kMaxDigits = 12;
        if (text.empty() || text.size() > kMaxDigits ||
            text.find_first_not_of("0123456789") != std::string_view::npos) {
            return fail(not_allowed(name, "a whole number of at most 12 digits", text));
        }
        page.min_duration_ms = text;
        return {};
    }
    // A queue's name may have slashes too, so it is percent-encoded.
    const std::size_t slash = std::min(text.find('/'), text.size());
    page.parent_queue = percent_decode(text.substr(0, slash), false);
    page.parent_id = text.substr(std::min(slash + 1, text.size()));
    if (!check_name(name, page.parent_queue.value_or("")) || !check_name(name, *page.parent_id)) {
        return fail(Errc::invalid_argument, "parent must be QUEUE/ID");
    }
    return {};
}

struct JobCommand {
    JobPage page;
    std::string action{};
    bool paged = false; ///< the body has `limit` or `after`
};

Result<JobCommand> read_job_command(Call& call, Selected subject,
                                    std::initializer_list<std::string_view> others) {
    JobCommand command{{call.tenant(), call.parameter("queue"), {}, {}, kCommandPage}};
    const auto read_other = [&](std::string_view name, BodyValue value) -> Result<void> {
        if (name == "action") {
            command.action = value.text();
            return {};
        }
        if (name == "parent" || name == "waitsFor") {
            return set_job_filter(command.page, name, value.text());
        }
        if (name == "minDurationMs") {
            return set_job_filter(command.page, name,
                                  value.is(json::Kind::string) ? value.text()
                                                               : std::string(value.bytes()));
        }
        command.paged = true;
        if (name == "limit") {
            return read_command_limit(value).transform(
                [&](auto limit) { command.page.limit = limit; });
        }
        if (value.given()) {
            command.page.after = value.text();
        }
        return {};
    };
    return bad_body(read_command(call.request().body, subject, others, read_other))
        .transform([&](broker::JobSelection selection) {
            command.page.selection = std::move(selection);
            return std::move(command);
        });
}

Response get_jobs(Call& call) {
    QUEEN_TRY(auto page, read_list_page(call, Selected::jobs));
    for (const char* name : kJobFilters) {
        QUEEN_TRY(const auto text, call.query().text(name));
        if (!text.value_or("").empty()) {
            QUEEN_CHECK(set_job_filter(page, name, *text));
        }
    }
    QUEEN_TRY(const auto count, call.query().boolean("count"));
    QUEEN_TRY(const auto all, call.query().boolean("all"));
    QUEEN_TRY(const auto finished, call.query().boolean("finished"));
    if (finished == true && count == true) {
        co_return co_await call.report(broker::count_all_jobs(call.engine(), page));
    }
    if (all == true && count == true) {
        co_return fail(Errc::invalid_argument, "all cannot be used with count");
    }
    if (all == true || finished == true) {
        co_return co_await call.report(
            broker::list_all_jobs(call.engine(), page, finished == true));
    }
    co_return co_await call.report(broker::list_jobs(call.engine(), page, count == true));
}

Response post_jobs(Call& call) {
    const std::initializer_list<std::string_view> others{"action", "limit",    "after",
                                                         "parent", "waitsFor", "minDurationMs"};
    QUEEN_TRY(const auto command, read_job_command(call, Selected::jobs, others));
    const std::string& action = command.action;
    if (action != "cancel" && action != "retry" && action != "delete") {
        co_return fail(bad_body(not_allowed("action", "cancel, retry or delete", action)));
    }
    QUEEN_TRY(const auto result, broker::change_jobs(call.engine(), command.page, action));
    co_return bulk_reply(result, "changed");
}

Response get_retrying(Call& call) {
    QUEEN_TRY(const auto page, read_list_page(call, Selected::retrying));
    QUEEN_TRY(const auto count, call.query().boolean("count"));
    const broker::JobSelection& selected = page.selection;
    if (count == true || page.after || selected.names_failure() || selected.partition ||
        selected.consumer_group) {
        co_return co_await call.report(broker::search_retrying(call.engine(), page, count == true));
    }
    co_return co_await call.report(broker::list_retrying(call.engine(), page));
}

/// Without `limit` or `after`, it does every page.
Response post_run_retries(Call& call) {
    const std::initializer_list<std::string_view> others{"limit", "after"};
    QUEEN_TRY(auto command, read_job_command(call, Selected::retrying, others));
    broker::BulkResult total;
    do {
        QUEEN_TRY(const auto result, broker::run_retries(call.engine(), command.page));
        total.changed += result.changed;
        total.next = command.page.after = result.next;
    } while (total.next && !command.paged);
    co_return bulk_reply(total, "messages");
}

Response get_failures(Call& call) {
    return call.report(
        broker::report_failures(call.engine(), call.tenant(), call.parameter("queue")));
}

Response get_task_report(Call& call) {
    QUEEN_TRY(auto queue, read_filter(call.query(), "queue"));
    QUEEN_TRY(const auto minutes, read_number(call.query(), "minutes", 60, 1, 1'440));
    co_return co_await call.report(
        broker::report_tasks(call.engine(), call.tenant(), std::move(queue), minutes));
}

constexpr Route kManyJobsRoutes[] = {
    {"GET", "/api/v1/jobs/:queue", Level::read_only, get_jobs},
    {"POST", "/api/v1/jobs/:queue", Level::read_write, post_jobs},
    {"GET", "/api/v1/resources/queues/:queue/retrying", Level::read_only, get_retrying},
    {"POST", "/api/v1/resources/queues/:queue/retrying/run", Level::read_write, post_run_retries},
    {"GET", "/api/v1/resources/queues/:queue/failures", Level::read_only, get_failures},
    {"GET", "/api/v1/tasks", Level::read_only, get_task_report},
};

} // namespace

std::span<const Route> many_jobs_routes() {
    return kManyJobsRoutes;
}

} // namespace queen::http
