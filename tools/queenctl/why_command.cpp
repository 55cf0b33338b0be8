#include "model/names.hpp"
#include "queenctl/command.hpp"
#include "queenctl/json_text.hpp"
#include "queenctl/text_table.hpp"

#include <ostream>

namespace queen::ctl {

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
    TextTable table(
        {{"REASON"}, {"GROUP"}, {"MESSAGES"}, {"EXPLANATION"}, TextTable::if_used("NEXT STEP")});
    for (std::size_t i = 0; i < conditions.size(); ++i) {
        const json::Value condition = conditions.at(i);
        const std::string_view group = condition["group"].string();
        table.add({to_plain(condition["reason"]),
                   std::string(group == kQueueModeGroup ? "(queue mode)" : group),
                   condition["messages"].integer() ? to_plain(condition["messages"]) : "",
                   to_plain(condition["message"]), to_plain(condition["nextStep"])});
    }
    table.print(session.terminal.out);
    return Exit::ok;
}

} // namespace queen::ctl
