// Commands for workers, schedules and limits.
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/message_cells.hpp"
#include "cli/text_table.hpp"

#include <array>

namespace queen::ctl {
namespace {

constexpr std::array kLimitOptions{
    Flag{"running", "N", "How many jobs of the key may run at once; 0 lifts the limit."},
    Flag{"rate", "RATE", "How many may start, such as 100/m; none lifts the limit."},
    Flag{"burst", "N", "How many of those may start together."},
    Flag{"weight", "N", "The key's share of the workers, from 1 to 1000."}};
constexpr std::array kUnsetOptions{Flag{"weight", "", "Remove the weight instead of the limits."}};
constexpr std::array kLimitsOptions{
    Flag{"group", "NAME", "Consumer group, if not the default one."}};

/// The word "list" is a verb, unless the list has entries for a queue of that name.
std::vector<std::string> named_queues(Session& session, const std::string& path) {
    const std::vector<std::string>& words = session.arguments.words();
    if (words.size() == 1 && words[0] == "list") {
        const auto reply = ask_quietly(session, "GET", path, {{"queue", "list"}, {"limit", "1"}});
        if (reply && reply->document.root()["total"].integer() == 0) {
            return {};
        }
    }
    return words;
}

/// Prints all pages of a list, for the queue that the command line may name.
template <class Row>
Result<Exit> print_list(Session& session, const std::string& name,
                        std::vector<TextTable::Column> columns, Row row) {
    constexpr std::int64_t kPage = 1'000;
    if (const auto words = session.arguments.expect(0, 1, ""); !words) {
        return fail(words.error());
    }
    const auto queues = named_queues(session, "/api/v1/" + name);
    TextTable table(std::move(columns));
    std::string next; // workers have only offsets
    bool more = true;
    for (std::int64_t offset = 0; more; offset += kPage) {
        Query query{{"limit", std::to_string(kPage)}};
        query.emplace_back(next.empty() ? "offset" : "after",
                           next.empty() ? std::to_string(offset) : next);
        for (const std::string& queue : queues) {
            query.emplace_back("queue", queue);
        }
        const auto reply = ask(session, "GET", "/api/v1/" + name, query);
        if (!reply) {
            return fail(reply.error());
        }
        const json::Value rows = reply->document.root()[name];
        const bool by_offset = next.empty();
        next = to_plain(reply->document.root()["next"]);
        more = !next.empty() ||
               (by_offset && offset + kPage < reply->document.root()["total"].integer());
        for (std::size_t i = 0; i < rows.size(); ++i) {
            table.add(row(rows.at(i)));
        }
    }
    if (!session.json() && table.empty()) {
        session.terminal.out << "there are no " << name << "\n";
    } else if (!session.json()) {
        table.print(session.terminal.out);
    }
    return Exit::ok;
}

std::vector<std::string> limit_cells(std::string level, json::Value limit, json::Value window) {
    std::vector<std::string> cells{std::move(level)};
    for (const char* name : {"running", "rate", "burst"}) {
        const std::string text = to_plain(limit[name]);
        const bool none = text.empty() || text == "0";
        cells.push_back(limit[name].is(json::Kind::null) ? "(as each key)" : none ? "-" : text);
    }
    cells.emplace_back(window.string() == "sliding" ? "sliding" : "");
    return cells;
}

void print_weights_and_holds(std::ostream& out, json::Value root) {
    TextTable weights({{"WEIGHT FOR"}, {"WEIGHT", true}, {"SET BY"}});
    for (std::size_t i = 0; i < root["weights"].size(); ++i) {
        weights.add(cells_of(root["weights"].at(i), {"key", "weight", "setBy"}));
    }
    TextTable holds({{"HELD UNTIL RELEASED"}, {"SINCE"}});
    for (std::size_t i = 0; i < root["holds"].size(); ++i) {
        holds.add(cells_of(root["holds"].at(i), {"key", "since"}));
    }
    for (const TextTable* table : {&weights, &holds}) {
        if (!table->empty()) {
            table->print(out << "\n");
        }
    }
}

void print_limits(std::ostream& out, json::Value root) {
    TextTable limits(
        {{"LIMIT FOR"}, {"RUNNING"}, {"RATE"}, {"BURST"}, TextTable::if_used("WINDOW")});
    limits.add(limit_cells("the queue", root["limit"], root["window"]));
    limits.add(limit_cells("each key", root["limitPerKey"], root["windowPerKey"]));
    for (std::size_t i = 0; i < root["overrides"].size(); ++i) {
        limits.add(limit_cells("key " + to_plain(root["overrides"].at(i)["key"]),
                               root["overrides"].at(i), root["windowPerKey"]));
    }
    limits.print(out);
    if (const json::Value source = root["source"]; source["withholds"].boolean() == true) {
        out << "\nthe plugin " << printable(to_plain(source["name"]))
            << " serves this queue, and holds jobs back by its own rules\n";
        for (std::size_t i = 0; i < source["options"].size(); ++i) {
            out << "  " << printable(source["options"].key_at(i)) << ": "
                << printable(source["options"].value_at(i).string()) << "\n";
        }
    }
    print_weights_and_holds(out, root);
    if (root["partial"].boolean() == true) {
        out << "\nto see all held keys, run: queenctl limits show "
            << last_argument(to_plain(root["queue"])) << "\n";
        return;
    }
    const std::string held_by = printable(to_plain(root["heldBy"]));
    out << "\nrunning: " << printable(to_plain(root["running"]))
        << "; held keys: " << printable(to_plain(root["heldKeyCount"]))
        << (held_by.empty() ? "" : "; the whole queue is held: " + held_by) << "\n";
    TextTable held({{"KEY"}, {"HELD BY"}, {"RUNNING", true}, {"WAITING", true}, {"AT MOST UNTIL"}});
    for (std::size_t i = 0; i < root["heldKeys"].size(); ++i) {
        held.add(
            cells_of(root["heldKeys"].at(i), {"key", "reason", "running", "waiting", "until"}));
    }
    if (!held.empty()) {
        held.print(out);
    }
}

void print_top_keys(Terminal& terminal, json::Value root) {
    if (root["busiest"].size() == 0) {
        terminal.out << "no key has a backlog\n";
    }
    const char* separator = "";
    for (const auto& [list, title] :
         {std::pair{"busiest", "BUSIEST"}, {"longestWaiting", "LONGEST WAITING"}}) {
        TextTable table(
            {{title}, {"BACKLOG", true}, {"RUNNING", true}, {"WEIGHT", true}, {"WAIT S", true}});
        for (std::size_t i = 0; i < root[list].size(); ++i) {
            table.add(
                cells_of(root[list].at(i), {"key", "backlog", "running", "weight", "waitSeconds"}));
        }
        if (!table.empty()) {
            table.print(terminal.out << separator);
            separator = "\n";
        }
    }
    if (root["partial"].boolean() == true) {
        terminal.err << "the queue has more keys than were examined\n";
    }
}

/// A worker's report may omit the slots of a queue.
std::string queue_with_slots(json::Value queue) {
    std::string slots = to_plain(queue["slots"]);
    for (std::size_t i = 0; i < queue["groups"].size(); ++i) {
        if (const std::string cause = to_plain(queue["groups"].at(i)["waitsFor"]); !cause.empty()) {
            slots += ", waits for " + cause;
        }
    }
    return to_plain(queue["name"]) +
           (queue["slots"].integer() ? " (" + to_plain(queue["running"]) + "/" + slots + ")" : "");
}

std::string limited_queue_path(const Session& session) {
    return "/api/v1/resources/queues" + segment(session.arguments.words()[0]);
}

/// Every route for limits returns them all.
Result<Exit> call_limits(Session& session, const std::string& method, const std::string& rest,
                         const std::string& body = {}) {
    Query query;
    if (session.arguments.has("group")) {
        query.emplace_back("group", session.arguments.text("group"));
    }
    return ask(session, method, limited_queue_path(session) + rest, query, body)
        .transform([&](const Reply& reply) {
            if (!session.json()) {
                print_limits(session.terminal.out, reply.document.root());
            }
            return Exit::ok;
        });
}

Result<Exit> call_for_key(Session& session, const std::string& method, const std::string& route,
                          const std::string& body = {}) {
    return session.arguments.expect(2, 2, "QUEUE and KEY").and_then([&] {
        return call_limits(session, method, route + segment(session.arguments.words()[1]), body);
    });
}

Result<Exit> change_schedule(Session& session, const std::string& action, std::string_view done) {
    const auto& words = session.arguments.words();
    return session.arguments.expect(2, 2, "QUEUE and KEY")
        .and_then([&] {
            const std::string path = "/api/v1/schedules" + segment(words[0]) + "/" + action;
            auto reply = ask_quietly(session, "POST", path + segment(words[1]));
            if (!reply && reply.error().code == Errc::not_found) {
                // The libraries put this before the name that a program gives its schedule.
                reply = ask_quietly(session, "POST", path + segment("schedule:" + words[1]));
            }
            return reply;
        })
        .transform([&](const Reply& reply) {
            session.terminal.out << (session.json() ? std::string_view(reply.body) : done) << "\n";
            return Exit::ok;
        });
}

} // namespace

constinit const std::span<const Flag> kLimitsFlags = kLimitsOptions;
constinit const std::span<const Flag> kLimitsSetFlags = kLimitOptions;
constinit const std::span<const Flag> kLimitsUnsetFlags = kUnsetOptions;

Result<Exit> workers(Session& session) {
    return print_list(
        session, "workers",
        {{"STATE"},
         {"APP"},
         {"HOST"},
         {"PID", true},
         {"LIBRARY"},
         {"RUNNING", true},
         {"SLOTS", true},
         {"LAST SEEN"},
         {"QUEUES"},
         TextTable::if_used("LONGEST JOB"),
         TextTable::if_used("LABELS")},
        [](json::Value worker) {
            auto cells = cells_of(
                worker, {"state", "app", "host", "pid", "library", "running", "slots", "seenAt"});
            std::string& queues = cells.emplace_back();
            for (std::size_t i = 0; i < worker["queues"].size(); ++i) {
                queues += (i == 0 ? "" : ", ") + queue_with_slots(worker["queues"].at(i));
            }
            const json::Value job = worker["jobs"].at(0);
            cells.push_back(worker["jobs"].size() == 0 ? ""
                                                       : to_plain(job["taskName"]) + " since " +
                                                             to_plain(job["startedAt"]));
            cells.push_back(to_plain(worker["labels"]));
            return cells;
        });
}

Result<Exit> schedules(Session& session) {
    return print_list(session, "schedules",
                      {{"QUEUE"},
                       {"KEY"},
                       TextTable::if_used("OWNER"),
                       TextTable::if_used("TASK"),
                       {"LAST RUN"},
                       {"SKIPPED", true},
                       TextTable::if_used("LAST SKIPPED"),
                       {"NEXT RUN"},
                       {"REPEATS"}},
                      [](json::Value schedule) {
                          auto cells = cells_of(schedule, {"queue", "timerKey", "owner", "taskName",
                                                           "lastAt", "skipped", "lastSkippedAt"});
                          cells.push_back(schedule["paused"].boolean() == true
                                              ? "paused"
                                              : to_plain(schedule["nextAt"]));
                          cells.push_back(recurrence_of(schedule));
                          return cells;
                      });
}

Result<Exit> schedule_run(Session& session) {
    return change_schedule(session, "run", "enqueued");
}

Result<Exit> schedule_pause(Session& session) {
    return change_schedule(session, "pause", "paused");
}

Result<Exit> schedule_resume(Session& session) {
    return change_schedule(session, "resume", "resumed");
}

Result<Exit> limits(Session& session) {
    return session.arguments.expect(1, 1, "QUEUE").and_then([&] {
        return call_limits(session, "GET", "/limits");
    });
}

Result<Exit> top_keys(Session& session) {
    return session.arguments.expect(1, 1, "QUEUE")
        .and_then([&] { return ask(session, "GET", limited_queue_path(session) + "/top-keys"); })
        .transform([&](const Reply& reply) {
            if (!session.json()) {
                print_top_keys(session.terminal, reply.document.root());
            }
            return Exit::ok;
        });
}

Result<Exit> limits_set(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(2, 2, "QUEUE and KEY");
    const auto running = arguments.whole("running", 0, 0, INT32_MAX);
    const auto burst = arguments.whole("burst", 0, 0, INT32_MAX);
    const auto weight = arguments.whole("weight", 1, 1, 1'000);
    if (const Error* error = first_error(words, running, burst, weight)) {
        return fail(*error);
    }
    std::string body;
    json::Writer out(body);
    out.begin_object();
    for (const auto& [name, value] : {std::pair{"running", *running}, {"burst", *burst}}) {
        if (arguments.has(name)) {
            out.key(name).integer(value);
        }
    }
    if (const std::string rate = arguments.text("rate"); arguments.has("rate")) {
        out.key("rate").string(rate == "none" ? "" : rate);
    }
    out.end_object();
    if (!arguments.has("weight")) {
        if (body == "{}") {
            return fail(Errc::invalid_argument, "specify --running, --rate, --burst or --weight");
        }
        return call_for_key(session, "PUT", "/limits", body);
    }
    if (body != "{}") {
        const std::string path =
            limited_queue_path(session) + "/limits" + segment(arguments.words()[1]);
        if (const auto stored = ask_quietly(session, "PUT", path, {}, body); !stored) {
            return fail(stored.error());
        }
    }
    return call_for_key(session, "PUT", "/weights",
                        R"({"weight":)" + std::to_string(*weight) + "}");
}

Result<Exit> limits_unset(Session& session) {
    return call_for_key(session, "DELETE",
                        session.arguments.has("weight") ? "/weights" : "/limits");
}

Result<Exit> limits_hold(Session& session) {
    return call_for_key(session, "PUT", "/holds");
}

Result<Exit> limits_release(Session& session) {
    return call_for_key(session, "DELETE", "/holds");
}

Result<Exit> limits_purge(Session& session) {
    if (const auto words = session.arguments.expect(2, 2, "QUEUE and KEY"); !words) {
        return fail(words.error());
    }
    const std::string& key = session.arguments.words()[1];
    const auto reply = ask(session, "POST", limited_queue_path(session) + "/purge-key", {},
                           R"({"key":)" + json::quoted(key) + "}");
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        session.terminal.out << printable(key + purge_summary(reply->document.root())) << "\n";
    }
    return Exit::ok;
}

Result<Exit> limits_unthrottle(Session& session) {
    const auto& words = session.arguments.words();
    return session.arguments.expect(1, 2, "QUEUE").and_then([&] {
        return call_limits(session, "POST", "/unthrottle",
                           words.size() > 1 ? R"({"key":)" + json::quoted(words[1]) + "}" : "{}");
    });
}

} // namespace queen::ctl
