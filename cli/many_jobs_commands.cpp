// Commands that list or change many jobs or retrying messages, and that report on tasks.
#include "base/text/formatted.hpp"
#include "cli/job_search.hpp"
#include "cli/json_text.hpp"
#include "cli/safeguards.hpp"
#include "cli/selection.hpp"
#include "cli/text_table.hpp"

#include <array>

namespace queen::ctl {
namespace {

constexpr Flag kPageSize{"limit", "N", "Page size, 1 to 1000 (default: 100)."};
constexpr std::array kJobsOptions{
    kArgumentFilter,
    Flag{"all", "", "Add the untracked jobs, and the arguments."},
    Flag{"full", "", "Do not truncate arguments."},
    Flag{"state", "STATE", "Filter by state, such as suspended, retrying or dead."},
    Flag{"parent", "QUEUE/ID", "Filter by parent."},
    Flag{"waits-for", "NAME", "Filter by a wait or signal of a suspended job."},
    kTaskFilter,
    kErrorTypeFilter,
    kErrorPlaceFilter,
    kErrorFilter,
    kPartitionFilter,
    Flag{"min-duration-ms", "N", "Least time from the first start to the end, or to now."},
    Flag{"id-prefix", "TEXT", "Filter by the start of the job id."},
    Flag{"from", "TIME", "Earliest creation time, such as 2026-01-31T12:00:00Z."},
    Flag{"to", "TIME", "Latest creation time, rounded up to the end of the minute."},
    kPageSize,
    kAfterPage,
    kCountOnly,
    Flag{"cancel", "", "Cancel the unfinished ones, or with --state dead the dead."},
    Flag{"retry", "", "Run the scheduled, retrying and dead ones now."},
    Flag{"delete", "", "Forget the finished ones, and delete their dead letters."},
    kYes,
};
constexpr std::array kRetryingOptions{
    kTaskFilter,       kErrorTypeFilter,
    kErrorPlaceFilter, kErrorFilter,
    kPartitionFilter,  kGroupFilter,
    kPageSize,         kAfterPage,
    kCountOnly,        Flag{"run", "", "End their retry delays instead of listing them."}};
constexpr std::array kTaskStatsOptions{
    Flag{"minutes", "N", "How far to look back, 1 to 1440 (default: 60)."}};

/// Calls `row` for each element, and prints the table or `if_empty`.
template <class Row>
void print_rows(Session& session, json::Value rows, std::vector<TextTable::Column> columns,
                std::string_view if_empty, Row row) {
    TextTable table(std::move(columns));
    for (std::size_t i = 0; i < rows.size(); ++i) {
        table.add(row(rows.at(i)));
    }
    if (table.empty()) {
        session.terminal.out << if_empty << "\n";
    } else {
        table.print(session.terminal.out);
    }
}

std::string arguments_cell(const Session& session, json::Value data) {
    constexpr std::size_t kArgumentColumns = 60;
    const std::string text = to_plain(data["args"].is(json::Kind::missing) ? data : data["args"]);
    return session.full() ? text : cut_to(text, kArgumentColumns);
}

void print_jobs(Session& session, json::Value page) {
    print_rows(session, page["jobs"],
               {{"CREATED"},
                {"JOB"},
                TextTable::if_used("TASK"),
                {"STATE"},
                {"PARTITION"},
                {"ATTEMPTS", true},
                TextTable::if_used("ERROR TYPE"),
                TextTable::if_used("WAITS FOR"),
                TextTable::if_used("ARGUMENTS")},
               "no job matches", [&](json::Value job) {
                   auto cells = cells_of(job, {"createdAt", "jobId", "taskName", "state",
                                               "partition", "attempts", "errorType", "waitsFor"});
                   cells.push_back(arguments_cell(session, job["data"]));
                   return cells;
               });
    if (page["jobs"].size() == 0 && !session.arguments.has("all") &&
        !session.arguments.has("arg")) {
        session.terminal.err << "--all and --arg also find untracked jobs\n";
    }
}

void print_retrying(Session& session, json::Value page) {
    print_rows(session, page["messages"],
               {{"RETRY AT"},
                {"PARTITION"},
                {"OFFSET", true},
                {"GROUP"},
                TextTable::if_used("JOB"),
                TextTable::if_used("TASK"),
                {"ATTEMPTS", true},
                {"LAST ERROR"}},
               "no message waits for a retry", [&](json::Value message) {
                   return std::vector{
                       to_plain(message["retryAt"]),  to_plain(message["partition"]),
                       to_plain(message["offset"]),   group_label(message["consumerGroup"]),
                       to_plain(message["jobId"]),    to_plain(message["taskName"]),
                       to_plain(message["attempts"]), error_cell(session, message["lastError"])};
               });
    if (page["truncated"].boolean() == true && page["next"].string().empty()) {
        session.terminal.err << "there are more; raise --limit to see them\n";
    }
}

void print_failures(Session& session, json::Value report) {
    print_rows(session, report["groups"],
               {{"TASK"},
                {"ERROR TYPE"},
                TextTable::if_used("PLACE"),
                {"RETRYING", true},
                {"DEAD LETTERS", true},
                {"EXAMPLE"}},
               "nothing is retrying or dead-lettered", [&](json::Value group) {
                   auto cells = cells_of(
                       group, {"taskName", "errorType", "errorPlace", "retrying", "deadLetters"});
                   cells.push_back(error_cell(session, group["example"]));
                   return cells;
               });
    if (report["atLeast"].boolean() == true) {
        session.terminal.err << "there are more than were counted\n";
    }
}

void print_task_stats(Session& session, json::Value report) {
    print_rows(session, report["tasks"],
               {{"QUEUE"},
                {"TASK"},
                {"COMPLETED", true},
                {"FAILED", true},
                {"DEAD", true},
                {"MEAN MS", true},
                {"LONGEST MS", true},
                {"WAIT MS", true},
                {"P50 MS", true},
                {"P95 MS", true},
                {"WAIT P50 MS", true},
                {"WAIT P95 MS", true},
                TextTable::if_used("COMMON ERROR"),
                TextTable::if_used("LAST COMPLETED")},
               "no task has run in this time", [](json::Value task) {
                   auto cells =
                       cells_of(task, {"queue", "taskName", "completed", "failed", "deadLettered",
                                       "durationMs", "longestMs", "waitMs", "durationP50Ms",
                                       "durationP95Ms", "waitP50Ms", "waitP95Ms"});
                   cells.push_back(to_plain(task["errorTypes"].at(0)["errorType"]));
                   cells.push_back(to_plain(task["lastCompletedAt"]));
                   return cells;
               });
    // A workflow that has only waited so far is not among those.
    if (report["suspended"].size() > 0) {
        session.terminal.out << "\n";
        print_rows(session, report["suspended"],
                   {{"QUEUE"}, {"TASK"}, {"SUSPENDED", true}, {"KIND"}, {"WAITS FOR"}, {"OLDEST"}},
                   "", [](json::Value wait) {
                       return cells_of(
                           wait, {"queue", "taskName", "jobs", "kind", "waitsFor", "oldestAt"});
                   });
    }
}

Result<Exit> show_report(Session& session, const std::string& path, const Query& query,
                         void (*print)(Session&, json::Value)) {
    return ask(session, "GET", path, query).transform([&](const Reply& reply) {
        if (!session.json()) {
            print(session, reply.document.root());
        }
        return Exit::ok;
    });
}

/// Warns if the selection has jobs that are not due yet.
Result<void> confirm_early_runs(Session& session, const std::string& path) {
    Query query = selection_of(session.arguments);
    query.emplace_back("count", "true");
    const auto counts = ask_quietly(session, "GET", path, query);
    std::string jobs = "any scheduled jobs"; // counting a huge queue can time out
    if (counts) {
        const auto early = counts->document.root()["states"]["scheduled"].integer().value_or(0);
        if (early == 0) {
            return {};
        }
        jobs = formatted("scheduled jobs ({})", early);
    }
    return warn_and_confirm(
        session, "without --state, this also runs " + jobs +
                     " before their time; --state dead or --state retrying leaves them alone");
}

Result<void> confirm_retry(Session& session, const std::string& path) {
    const std::string state = session.arguments.text("state");
    if (auto confirmed = state.empty() ? confirm_early_runs(session, path) : Result<void>();
        !confirmed) {
        return confirmed;
    }
    return state.empty() || state == "dead"
               ? confirm_despite_hooks(session, session.arguments.words()[0])
               : Result<void>();
}

/// Untracked jobs have no row that the other filters could read.
Result<void> check_filters_of_all(const Arguments& arguments) {
    for (const char* flag : {"parent", "waits-for", "error-type", "error-place", "error",
                             "partition", "min-duration-ms", "id-prefix", "from", "to"}) {
        if (arguments.has("all") && arguments.has(flag)) {
            return fail(Errc::invalid_argument, "--all cannot be used with --" + std::string(flag) +
                                                    "; it filters only by --state and --task");
        }
    }
    return {};
}

std::string queue_path(const Session& session, std::string_view rest) {
    return "/api/v1/resources/queues" + segment(session.arguments.words()[0]) + std::string(rest);
}

} // namespace

constinit const std::span<const Flag> kJobsFlags = kJobsOptions;
constinit const std::span<const Flag> kRetryingFlags = kRetryingOptions;
constinit const std::span<const Flag> kTaskStatsFlags = kTaskStatsOptions;

Result<Exit> jobs(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(1, 1, "QUEUE");
    const auto mode = arguments.exclusive({"limit", "count", "cancel", "retry", "delete"});
    const auto scope = arguments.exclusive({"arg", "all", "count", "cancel", "retry", "delete"});
    if (words && arguments.has("cancel")) {
        session.terminal.err
            << "--cancel applies to tracked jobs; queenctl jobs remove --unfinished also removes "
               "untracked jobs, by --task or --arg\n";
    }
    const auto filters = check_filters_of_all(arguments);
    if (const Error* error = first_error(words, mode, scope, filters)) {
        return fail(*error);
    }
    if (arguments.words()[0] == "list") { // a verb, unless a queue has that name
        const auto queue = ask_quietly(session, "GET", "/api/v1/jobs/list", {{"limit", "1"}});
        if (!queue && queue.error().message.contains("Queue not found")) {
            return fail(queue.error().code,
                        "name a queue, as in queenctl jobs list QUEUE; queenctl queues lists them");
        }
    }
    if (arguments.has("arg")) {
        return search_jobs(session, print_jobs);
    }
    const std::string path = "/api/v1/jobs" + segment(arguments.words()[0]);
    if (const auto confirmed =
            arguments.has("retry") ? confirm_retry(session, path) : Result<void>();
        !confirmed) {
        return fail(confirmed.error());
    }
    for (const auto& [action, label] : {std::pair{"cancel", "jobs cancelled"},
                                        {"retry", "jobs that are due now"},
                                        {"delete", "jobs deleted"}}) {
        if (arguments.has(action)) {
            return run_bulk(session, {path, "changed", label, {{"action", action}}});
        }
    }
    return show_selected(session, path, print_jobs);
}

Result<Exit> retrying(Session& session) {
    const auto words = session.arguments.expect(1, 1, "QUEUE");
    const auto mode = session.arguments.exclusive({"limit", "count", "run"});
    if (const Error* error = first_error(words, mode)) {
        return fail(*error);
    }
    if (session.arguments.has("run")) {
        return run_bulk(session, {queue_path(session, "/retrying/run"), "messages",
                                  "messages that are due now"});
    }
    return show_selected(session, queue_path(session, "/retrying"), print_retrying);
}

Result<Exit> failures(Session& session) {
    return session.arguments.expect(1, 1, "QUEUE").and_then([&] {
        return show_report(session, queue_path(session, "/failures"), {}, print_failures);
    });
}

Result<Exit> task_stats(Session& session) {
    const auto words = session.arguments.expect(0, 1, "");
    const auto minutes = session.arguments.whole("minutes", 60, 1, 1'440);
    if (const Error* error = first_error(words, minutes)) {
        return fail(*error);
    }
    Query query{{"minutes", std::to_string(*minutes)}};
    for (const std::string& queue : session.arguments.words()) {
        query.emplace_back("queue", queue);
    }
    return show_report(session, "/api/v1/tasks", query, print_task_stats);
}

} // namespace queen::ctl
