#include "model/names.hpp"
#include "queenctl/command.hpp"
#include "queenctl/json_text.hpp"
#include "queenctl/text_table.hpp"

#include <ostream>

namespace queen::ctl {
namespace {

void print_conditions(std::ostream& out, json::Value conditions) {
    TextTable table({{"REASON"},
                     TextTable::if_used("GROUP"),
                     {"MESSAGES"},
                     {"EXPLANATION"},
                     TextTable::if_used("NEXT STEP")});
    for (std::size_t i = 0; i < conditions.size(); ++i) {
        const json::Value condition = conditions.at(i);
        const std::string_view group = condition["group"].string();
        table.add({to_plain(condition["reason"]),
                   std::string(group == kQueueModeGroup ? "" : group),
                   to_plain(condition["messages"]), to_plain(condition["message"]),
                   to_plain(condition["nextStep"])});
    }
    table.print(out);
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

} // namespace

Result<Exit> why(Session& session) {
    if (const auto words = session.arguments.expect(1, 1, "QUEUE"); !words) {
        return fail(words.error());
    }
    const auto reply =
        ask(session, "GET",
            "/api/v1/resources/queues" + segment(session.arguments.words()[0]) + "/conditions");
    if (!reply) {
        return fail(reply.error());
    }
    if (session.json()) {
        return Exit::ok;
    }
    const json::Value conditions = reply->document.root()["conditions"];
    if (conditions.size() == 0) {
        session.terminal.out << (reply->document.root()["pending"].integer() > 0
                                     ? "Nothing holds messages back, and consumers are polling.\n"
                                     : "No message is waiting.\n");
        return Exit::ok;
    }
    print_conditions(session.terminal.out, conditions);
    print_slot_holders(session.terminal.out, conditions);
    print_suspended_jobs(session.terminal.out, reply->document.root()["suspended"]);
    return Exit::ok;
}

} // namespace queen::ctl
