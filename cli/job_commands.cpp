// Commands for single tracked jobs.
#include "cli/command.hpp"
#include "cli/job_history.hpp"
#include "cli/json_text.hpp"
#include "cli/safeguards.hpp"
#include "cli/selection.hpp"
#include "cli/text_table.hpp"

#include <array>
#include <chrono>
#include <ostream>
#include <sstream>

namespace queen::ctl {
namespace {

constexpr std::array kJobOptions{
    Flag{"wait", "", "Wait until the job has finished. Exits with 1 unless it is completed."}};

constexpr std::array kJobLogOptions{
    Flag{"follow", "", "Show new lines until the job has finished."}};

constexpr std::array kJobRetryOptions{
    Flag{"forget", "STEPS", "Forget these steps of a dead or retrying job, separated by commas."},
    Flag{"children", "", "Retry the dead children of a dead job too."},
    Flag{"restart", "", "Forget all steps, signals and messages of a dead job first."},
    Flag{"force", "", "Retry although a hook has undone the job, or its parent has given it up."},
    kYes};

Result<std::string> job_path(const Session& session) {
    return session.arguments.expect(2, 2, "QUEUE or ID").transform([&] {
        const auto& words = session.arguments.words();
        return "/api/v1/jobs" + segment(words[0]) + segment(words[1]);
    });
}

/// The values of the steps, which the history lacks.
void add_steps(Session& session, TextTable& table) {
    const auto reply = ask_quietly(session, "GET", job_path(session).value_or("") + "/steps");
    if (!reply) {
        table.add({"steps", reply.error().message});
        return;
    }
    const json::Value root = reply->document.root();
    for (const char* list : {"steps", "signals"}) {
        for (std::size_t i = 0; i < root[list].size(); ++i) {
            const json::Value step = root[list].at(i);
            const std::string value = printable(to_json(step["value"]));
            const std::string kind =
                list == std::string_view("steps") ? to_plain(step["kind"]) : "received";
            table.add(
                {kind + " " + to_plain(step["name"]), session.full() ? value : cut_to(value, 80)});
        }
    }
    for (std::size_t i = 0; i < root["messages"].size(); ++i) {
        const json::Value message = root["messages"].at(i);
        const std::string value = printable(to_json(message["value"]));
        table.add(
            {"unread " + to_plain(message["topic"]), session.full() ? value : cut_to(value, 80)});
    }
    for (std::size_t i = 0; i < root["uncertain"].size(); ++i) {
        table.add({"uncertain " + to_plain(root["uncertain"].at(i)), "may have had its effect"});
    }
    for (std::size_t i = 0; i < root["pending"].size(); ++i) {
        if (const json::Value step = root["pending"].at(i); step["kind"].string() == "attempt") {
            table.add({"error of " + to_plain(step["name"]),
                       error_cell(session, step["value"]["message"])});
        }
    }
}

void print_job(Session& session, const Reply& reply) {
    if (session.json()) {
        session.terminal.out << reply.body << "\n";
        return;
    }
    const json::Value job = reply.document.root();
    TextTable table({{"FIELD"}, {"VALUE"}});
    for (const char* name :
         {"jobId", "taskName", "state", "priority", "partition", "offset", "attempts", "waitsFor",
          "failedStep", "compensation", "createdAt", "runAt", "startedAt", "finishedAt"}) {
        if (!job[name].is(json::Kind::null) && !job[name].is(json::Kind::missing)) {
            table.add({name, to_plain(job[name])});
        }
    }
    if (const json::Value worker = job["worker"]; worker.is(json::Kind::object)) {
        table.add({"worker", to_plain(worker["app"]) + " on " + to_plain(worker["host"]) +
                                 ", pid " + to_plain(worker["pid"]) + ", " +
                                 to_plain(worker["state"])});
    }
    if (job["state"].string() == "cancelled" && job["held"].boolean() == true) {
        table.add({"held", "a worker has it, and may still complete it"});
    }
    if (job["staysDead"].boolean() == true) {
        table.add({"cancelled", "only a retry of this one job runs it again"});
    }
    if (job["waitsForPredecessor"].boolean() == true) {
        table.add({"waits for", "an earlier job with this id, its hook, or a child to stop"});
    }
    if (const json::Value error = job["lastError"]; error.is(json::Kind::string)) {
        table.add({"lastError", error_cell(session, error)});
    }
    for (const char* name : {"parent", "givenUpBy"}) {
        if (job[name].is(json::Kind::object)) {
            table.add({name, to_json(job[name])});
        }
    }
    for (const char* name : {"progress", "result"}) {
        if (!job[name].is(json::Kind::missing)) {
            table.add({name, to_json(job[name])});
        }
    }
    if (job["hasSteps"].boolean() == true) {
        add_steps(session, table);
    }
    table.print(session.terminal.out);
    if (job["history"].is(json::Kind::object)) {
        session.terminal.out << "\n";
        print_history(session, job["history"]);
    }
}

Result<Exit> change_job(Session& session, const std::string& method, const std::string& suffix,
                        const std::string& body = {}) {
    return job_path(session)
        .and_then([&](const std::string& path) {
            return ask_quietly(session, method, path + suffix, {}, body);
        })
        .transform([&](const Reply& reply) {
            print_job(session, reply);
            return Exit::ok;
        });
}

/// Sends a signal or a message. A message has no id here, so it is never a duplicate.
Result<Exit> post_to_job(Session& session, const char* route) {
    if (auto given = session.arguments.expect(3, 4, "QUEUE, ID or NAME"); !given) {
        return fail(given.error());
    }
    const auto& words = session.arguments.words();
    const std::string value = words.size() > 3 ? words[3] : "null";
    const auto reply =
        ask(session, "POST",
            "/api/v1/jobs" + segment(words[0]) + segment(words[1]) + route + segment(words[2]), {},
            R"({"value":)" + (json::check(value) ? value : json::quoted(value)) + "}");
    return reply.transform([&](const Reply& sent) {
        const bool stored = sent.document.root()["stored"].boolean() == true;
        if (!session.json()) {
            session.terminal.out << (stored
                                         ? "sent\n"
                                         : "not sent: the job has this signal already, or its wait "
                                           "has timed out. To replace it, first run queenctl jobs "
                                           "retry with --forget and the name of the wait\n");
        }
        return stored ? Exit::ok : Exit::failed;
    });
}

/// The further lines of a message are indented, so that none can pass for another message.
void print_log_line(std::ostream& out, json::Value line) {
    out << printable(line["at"].string()) << " #" << printable(to_plain(line["attempt"])) << " "
        << printable(line["level"].string()) << " ";
    if (!line["step"].string().empty()) {
        out << "[" << printable(line["step"].string()) << "] ";
    }
    std::istringstream text{std::string(line["text"].string())};
    std::string_view separator;
    for (std::string part; std::getline(text, part); separator = "\n    ") {
        out << separator << printable(part);
    }
    if (line["event"].string() == "attemptStarted") {
        out << " on " << printable(line["worker"].string());
    }
    out << "\n";
}

/// A worker begins each log with the start of an attempt. Other writers need not, but only a log
/// of more than one page can have been trimmed.
bool lacks_its_start(json::Value first_page) {
    return first_page["more"].boolean() == true && first_page["lines"].size() > 0 &&
           first_page["lines"].at(0)["event"].string() != "attemptStarted";
}

} // namespace

constinit const std::span<const Flag> kJobLogFlags = kJobLogOptions;
constinit const std::span<const Flag> kJobFlags = kJobOptions;
constinit const std::span<const Flag> kJobRetryFlags = kJobRetryOptions;

Result<Exit> show_job(Session& session) {
    const auto path = job_path(session);
    if (!path) {
        return fail(path.error());
    }
    const bool wait = session.arguments.has("wait");
    Query query = wait ? Query{{"wait", "true"}, {"timeout", "1000"}} : Query();
    query.emplace_back("withHistory", "true");
    for (;;) {
        const auto reply = ask_quietly(session, "GET", *path, query);
        if (!reply) {
            return fail(reply.error());
        }
        const std::string_view state = reply->document.root()["state"].string();
        const bool held = reply->document.root()["held"].boolean() == true;
        if (!wait || state == "completed" || state == "dead" || (state == "cancelled" && !held) ||
            state == "removed") {
            print_job(session, *reply);
            return !wait || state == "completed" ? Exit::ok : Exit::failed;
        }
    }
}

/// Asks again until the broker answers, or says that the job is gone.
Result<Reply> ask_through_outage(Session& session, const std::string& path, const Query& query) {
    constexpr std::chrono::milliseconds kPause{500};
    auto reply = ask_quietly(session, "GET", path, query);
    for (bool is_first = true; !reply && reply.error().code != Errc::not_found; is_first = false) {
        if (is_first) {
            session.terminal.err << printable(reply.error().message) << "; trying again\n";
        }
        session.terminal.pause(kPause); // a refused connection fails at once
        reply = ask_quietly(session, "GET", path, query);
    }
    return reply;
}

Result<Exit> job_log(Session& session) {
    const auto path = job_path(session);
    if (!path) {
        return fail(path.error());
    }
    const bool follows = session.arguments.has("follow");
    std::string after = "0";
    bool waits = false; // a wrong URL or token must end the command
    for (bool goes_on = true; goes_on && session.terminal.out.flush(); waits = follows) {
        const Query query{{"after", after}, {"wait", "true"}, {"timeout", follows ? "1000" : "0"}};
        const auto reply = waits ? ask_through_outage(session, *path + "/log", query)
                                 : ask_quietly(session, "GET", *path + "/log", query);
        if (!reply) {
            return fail(reply.error());
        }
        const json::Value page = reply->document.root();
        if (after == "0" && lacks_its_start(page)) {
            session.terminal.err << "the oldest lines were dropped, because a job keeps about "
                                    "1 MiB of its log\n";
        }
        for (std::size_t i = 0; i < page["lines"].size(); ++i) {
            const json::Value line = page["lines"].at(i);
            after = to_plain(line["offset"]);
            if (session.json()) {
                session.terminal.out << to_json(line) << "\n";
            } else {
                print_log_line(session.terminal.out, line);
            }
        }
        goes_on = page["more"].boolean() == true || (follows && page["ended"].boolean() == false);
    }
    if (after == "0") {
        session.terminal.err << "the job has no stored log; its worker needs store_logs, storeLogs "
                                "or --store-logs. The libraries store only what a handler logs "
                                "through a JobLogHandler, console, or pino with storePinoLine.\n";
    }
    return Exit::ok;
}

Result<Exit> cancel_job(Session& session) {
    return change_job(session, "DELETE", "");
}

Result<Exit> retry_job(Session& session) {
    const auto job = job_path(session).and_then(
        [&](const std::string& path) { return ask_quietly(session, "GET", path); });
    // After a compensation, the broker itself asks for --restart or --force.
    if (job && job->document.root()["hookRan"].boolean() == true &&
        job->document.root()["compensation"].string().empty()) {
        if (const auto confirmed =
                warn_and_confirm(session, "the job's failure hook has already run");
            !confirmed) {
            return fail(confirmed.error());
        }
    }
    std::string body;
    json::Writer out(body);
    out.begin_object();
    for (const char* flag : {"children", "restart", "force"}) {
        if (session.arguments.has(flag)) {
            out.key(flag).boolean(true);
        }
    }
    if (session.arguments.has("forget")) {
        out.key("forget").begin_array();
        std::istringstream names(session.arguments.text("forget"));
        for (std::string name; std::getline(names, name, ',');) {
            out.string(name);
        }
        out.end_array();
    }
    out.end_object();
    return change_job(session, "POST", "/retry", body);
}

Result<Exit> signal_job(Session& session) {
    const auto sent = post_to_job(session, "/signals");
    if (sent != Exit::ok) {
        return sent;
    }
    const auto& words = session.arguments.words();
    // A token that may only send cannot read the job.
    if (const auto job =
            ask_quietly(session, "GET", "/api/v1/jobs" + segment(words[0]) + segment(words[1]),
                        {{"withHistory", "true"}})) {
        const std::string note =
            describe_unexpected_signal(job->document.root()["history"], words[2]);
        session.terminal.err << note << (note.empty() ? "" : "\n");
    }
    return Exit::ok;
}

Result<Exit> send_to_job(Session& session) {
    return post_to_job(session, "/messages");
}

Result<Exit> job_children(Session& session) {
    if (auto given = session.arguments.expect(3, 3, "QUEUE, ID or NAME"); !given) {
        return fail(given.error());
    }
    const auto& words = session.arguments.words();
    const std::string path = "/api/v1/jobs" + segment(words[0]) + segment(words[1]) + "/children";
    TextTable table(
        {{"INDEX", true}, {"QUEUE"}, {"JOB"}, {"OUTCOME"}, TextTable::if_used("ERROR")});
    for (std::string after = "-1"; !after.empty();) {
        const auto reply =
            ask(session, "GET", path, {{"name", words[2]}, {"after", after}, {"limit", "1000"}});
        if (!reply) {
            return fail(reply.error());
        }
        const json::Value page = reply->document.root();
        for (std::size_t i = 0; i < page["children"].size(); ++i) {
            const json::Value child = page["children"].at(i);
            table.add({to_plain(child["index"]), to_plain(child["queue"]), to_plain(child["jobId"]),
                       to_plain(child["outcome"]), error_cell(session, child["error"])});
        }
        after = to_plain(page["next"]);
    }
    if (!session.json()) {
        table.print(session.terminal.out);
    }
    return Exit::ok;
}

} // namespace queen::ctl
