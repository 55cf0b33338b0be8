#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"
#include "model/names.hpp"

#include <ostream>

namespace queen::ctl {
namespace {

void print_condition_table(std::ostream& out, json::Value conditions) {
    TextTable table({TextTable::if_used("QUEUE"),
                     TextTable::if_used("LEVEL"),
                     {"REASON"},
                     TextTable::if_used("GROUP"),
                     {"MESSAGES"},
                     {"EXPLANATION"},
                     TextTable::if_used("NEXT STEP"),
                     TextTable::if_used("SINCE")});
    for (std::size_t i = 0; i < conditions.size(); ++i) {
        const json::Value condition = conditions.at(i);
        const std::string_view group = condition["group"].string();
        const bool has_queue = condition["queue"].is(json::Kind::string);
        table.add({to_plain(condition["queue"]), has_queue ? to_plain(condition["level"]) : "",
                   to_plain(condition["reason"]),
                   std::string(group == kQueueModeGroup ? "" : group),
                   to_plain(condition["messages"]), to_plain(condition["message"]),
                   to_plain(condition["nextStep"]), to_plain(condition["since"])});
    }
    table.print(out);
}

std::string heading_of(json::Value condition) {
    std::string heading;
    const auto add = [&](std::string_view before, std::string_view text, std::string_view after) {
        if (!text.empty() && text != kQueueModeGroup) {
            heading.append(before).append(text).append(after);
        }
    };
    add("", condition["level"].string(), ": ");
    add("", condition["reason"].string(), "");
    add(", queue ", condition["queue"].string(), "");
    add(", group ", condition["group"].string(), "");
    add(", messages ", to_plain(condition["messages"]), "");
    add(", since ", condition["since"].string(), "");
    return heading;
}

/// A terminal gets paragraphs that fit it, and a pipe gets one line for each condition.
void print_conditions(Terminal& terminal, json::Value conditions) {
    if (terminal.columns == 0) {
        print_condition_table(terminal.out, conditions);
        return;
    }
    for (std::size_t i = 0; i < conditions.size(); ++i) {
        const json::Value condition = conditions.at(i);
        terminal.out << (i == 0 ? "" : "\n") << wrap_to(heading_of(condition), terminal.columns)
                     << wrap_to(condition["message"].string(), terminal.columns, 2)
                     << wrap_to(condition["nextStep"].string(), terminal.columns, 2);
    }
}

void print_slot_holders(std::ostream& out, json::Value conditions) {
    TextTable table({TextTable::if_used("TASK"),
                     TextTable::if_used("JOB"),
                     {"PARTITION"},
                     {"OFFSET", true},
                     {"STARTED"},
                     TextTable::if_used("HOST"),
                     TextTable::if_used("PID")});
    for (std::size_t i = 0; i < conditions.size(); ++i) {
        const json::Value jobs = at_path(conditions.at(i), "evidence.jobs");
        for (std::size_t j = 0; j < jobs.size(); ++j) {
            const json::Value job = jobs.at(j);
            auto cells = cells_of(job, {"taskName", "jobId", "partition", "offset", "startedAt"});
            cells.push_back(to_plain(at_path(job, "worker.host")));
            cells.push_back(to_plain(at_path(job, "worker.pid")));
            table.add(std::move(cells));
        }
    }
    if (!table.empty()) {
        out << "\nLongest running jobs:\n";
        table.print(out);
    }
}

void print_suspended_jobs(std::ostream& out, json::Value waits) {
    TextTable table(
        {TextTable::if_used("TASK"), {"WAITS FOR"}, {"NAME"}, {"JOBS", true}, {"SINCE"}});
    for (std::size_t i = 0; i < waits.size(); ++i) {
        table.add(cells_of(waits.at(i), {"taskName", "kind", "waitsFor", "jobs", "oldestAt"}));
    }
    if (!table.empty()) {
        out << "\nSuspended jobs:\n";
        table.print(out);
    }
}

void print_all_queues(Terminal& terminal, json::Value report) {
    if (report["conditions"].size() == 0) {
        terminal.out << "No queue needs action.\n";
        return;
    }
    print_conditions(terminal, report["conditions"]);
    if (report["truncated"].boolean() == true) {
        terminal.err << "these are the worst; there are more\n";
    }
}

void print_one_queue(Terminal& terminal, json::Value report) {
    const json::Value conditions = report["conditions"];
    if (conditions.size() == 0) {
        terminal.out << (report["pending"].integer() > 0
                             ? "Nothing holds messages back, and consumers are polling.\n"
                             : "No message is waiting.\n");
    } else {
        print_conditions(terminal, conditions);
    }
    for (std::size_t i = 0; i < report["backlogs"].size(); ++i) {
        terminal.out << "\n"
                     << wrap_to(report["backlogs"].at(i)["message"].string(), terminal.columns);
    }
    if (report["routesDiffer"].boolean() == true) {
        terminal.out << "\nThe brokers have different routes. `queenctl candidates` shows them.\n";
    }
    print_slot_holders(terminal.out, conditions);
    print_suspended_jobs(terminal.out, report["suspended"]);
}

} // namespace

Result<Exit> why(Session& session) {
    if (const auto words = session.arguments.expect(0, 1, ""); !words) {
        return fail(words.error());
    }
    const auto& words = session.arguments.words();
    const std::string queue = words.empty() ? "" : "/queues" + segment(words[0]);
    return ask(session, "GET", "/api/v1/resources" + queue + "/conditions")
        .transform([&](const Reply& reply) {
            if (!session.json()) {
                (words.empty() ? print_all_queues : print_one_queue)(session.terminal,
                                                                     reply.document.root());
            }
            return Exit::ok;
        });
}

} // namespace queen::ctl
