#include "cli/job_history.hpp"

#include "base/text/formatted.hpp"
#include "cli/json_text.hpp"
#include "cli/selection.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <ostream>
#include <ranges>

namespace queen::ctl {
namespace {

std::vector<std::string> names_in(json::Value list) {
    std::vector<std::string> names;
    names.reserve(list.size());
    for (std::size_t i = 0; i < list.size(); ++i) {
        names.push_back(to_plain(list.at(i)));
    }
    return names;
}

std::string history_details(const Session& session, json::Value row) {
    std::vector<std::string> parts;
    const auto add = [&parts](std::string_view label, const std::string& text) {
        if (!text.empty()) {
            parts.push_back(std::string(label) + text);
        }
    };
    add("for ", joined(names_in(row["signals"]), " or "));
    add("for ", joined(names_in(row["topics"]), " or "));
    add("until ", to_plain(row["until"]));
    add("failed attempts: ", to_plain(row["attempts"]));
    add("took ", to_plain(row["took"]));
    add("", joined(names_in(row["steps"]), ", "));
    add("on ", to_plain(row["worker"]));
    for (const char* outcome : {"dead", "unfinished", "cancelled", "removed", "completed"}) {
        if (const auto count = row["children"][outcome].integer().value_or(0); count > 0) {
            parts.push_back(formatted("{} {}", count, outcome));
        }
    }
    add("", error_cell(session, row["error"]));
    return joined(parts, ", ");
}

std::string indented_name(json::Value row) {
    const std::string_view kind = row["kind"].string();
    std::size_t depth = kind == "child" || kind == "more" ? 2 : 0;
    if (kind == "step") {
        depth = row["parent"].string().empty() ? 1 : 2;
    }
    return std::string(2 * depth, ' ') + to_plain(row["name"]);
}

} // namespace

void print_history(Session& session, json::Value history) {
    TextTable table(
        {{"HISTORY"}, {"STATE"}, {"STARTED"}, {"ENDED"}, TextTable::if_used("DETAILS")});
    for (std::size_t i = 0; i < history["rows"].size(); ++i) {
        const json::Value row = history["rows"].at(i);
        std::string state = to_plain(row["state"]);
        std::ranges::replace(state, '_', ' ');
        table.add({indented_name(row), state, to_plain(row["startedAt"]), to_plain(row["endedAt"]),
                   history_details(session, row)});
    }
    table.print(session.terminal.out);
    if (const auto omitted = history["omitted"].integer().value_or(0); omitted > 0) {
        session.terminal.out << "earlier events that are no longer stored: " << omitted << "\n";
    }
}

std::string describe_unexpected_signal(json::Value history, std::string_view name) {
    std::vector<std::string> awaited;
    bool is_topic = false;
    for (std::size_t i = 0; i < history["rows"].size(); ++i) {
        const json::Value row = history["rows"].at(i);
        const bool ends_sleep = row["state"].string() == "sleeping" && row["name"].string() == name;
        if (ends_sleep || row["took"].string() == name) {
            return "";
        }
        std::ranges::copy(names_in(row["signals"]), std::back_inserter(awaited));
        is_topic = is_topic || std::ranges::contains(names_in(row["topics"]), name);
    }
    if (std::ranges::contains(awaited, name)) {
        return "";
    }
    if (is_topic) {
        return "the signal is stored, but the job waits for a message with this topic; "
               "queenctl jobs send sends one";
    }
    return "the signal is stored, but no wait expects it yet; the job waits for " +
           (awaited.empty() ? "no signal" : printable(joined(awaited, " or ")));
}

} // namespace queen::ctl
