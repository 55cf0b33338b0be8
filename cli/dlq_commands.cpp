#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/message_cells.hpp"
#include "cli/safeguards.hpp"
#include "cli/selection.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <ostream>
#include <ranges>

namespace queen::ctl {
namespace {

constexpr std::size_t kErrorColumns = 60; ///< of an error in the table, without --full

constexpr Flag kFailedFrom{"from", "TIME", "Earliest failure time, such as 2026-01-31T12:00:00Z."};
constexpr Flag kFailedTo{"to", "TIME", "Latest failure time, rounded up to the end of the minute."};
constexpr Flag kToGroup{"to-group", "",
                        "Deliver only to the group that failed (default in its queue)."};
constexpr Flag kDeliverTo{"deliver-to", "GROUP",
                          "Deliver only to this group; the default one is __QUEUE_MODE__."};
constexpr Flag kAllGroups{"all-groups", "", "Deliver to every consumer group."};

constexpr std::array kDlqListOptions{
    kGroupFilter,
    kPartitionFilter,
    kTaskFilter,
    kErrorTypeFilter,
    kErrorPlaceFilter,
    kErrorFilter,
    kFailedFrom,
    kFailedTo,
    Flag{"limit", "N", "Page size, 1 to 1000 (default: 100)."},
    kAfterPage,
    Flag{"full", "", "Do not truncate error messages."},
};
constexpr std::array kReplay{
    Flag{"queue", "NAME", "Replay into this queue instead, creating it if necessary."},
    Flag{"partition", "NAME", "Replay into this partition instead."},
    kToGroup,
    kDeliverTo,
    kAllGroups,
};
constexpr std::array kReplayAll{kGroupFilter,      kPartitionFilter, kTaskFilter, kErrorTypeFilter,
                                kErrorPlaceFilter, kErrorFilter,     kFailedFrom, kFailedTo,
                                kToGroup,          kDeliverTo,       kAllGroups,  kYes};
constexpr std::array kDlqDeleteOptions{
    Flag{"offset", "N", "Offset of the message, if several have the transaction id."},
};
constexpr std::array kPurge{kGroupFilter,      kPartitionFilter, kTaskFilter, kErrorTypeFilter,
                            kErrorPlaceFilter, kErrorFilter,     kFailedFrom, kFailedTo};

/// Of the options that choose the recipients, the first in this list wins.
void warn_of_ignored_recipients(Session& session) {
    const char* winner = nullptr;
    for (const char* flag : {"deliver-to", "to-group", "all-groups"}) {
        if (session.arguments.has(flag) && winner != nullptr) {
            session.terminal.err << "warning: --" << flag << " has no effect beside --" << winner
                                 << "\n";
        } else if (session.arguments.has(flag)) {
            winner = flag;
        }
    }
}

/// Returns JSON, or nothing for the broker's default.
std::optional<std::string> to_group_of(const Arguments& arguments) {
    if (arguments.has("deliver-to")) {
        return json::quoted(arguments.text("deliver-to"));
    }
    if (arguments.has("to-group") || arguments.has("all-groups")) {
        return arguments.has("to-group") ? "true" : "false";
    }
    return std::nullopt;
}

std::string replay_body(const Arguments& arguments) {
    std::string body;
    json::Writer out(body);
    out.begin_object();
    for (const char* name : {"queue", "partition"}) {
        if (arguments.has(name)) {
            out.key(name).string(arguments.text(name));
        }
    }
    if (const auto to_group = to_group_of(arguments)) {
        out.key("toGroup").raw(*to_group);
    }
    out.end_object();
    return body;
}

/// "moved to orders/cust-42 at offset 17", or why not.
std::string replay_summary(json::Value root) {
    const std::string result = to_plain(root["result"]);
    const std::string place = to_plain(root["queue"]) + "/" + to_plain(root["partition"]) +
                              " at offset " + to_plain(root["replayedAs"]["offset"]);
    return result == "duplicate" ? "already exists in " + place + "; the dead letter was kept"
                                 : "moved to " + place;
}

/// Sorts dead letters by their offsets, so that those of a partition return in their first order.
Result<std::vector<std::string>> in_first_order(Session& session, std::vector<std::string> ids) {
    constexpr std::size_t kIdsPerRequest = 1'000;
    std::vector<std::string> valid; // the replay of any other reports its error
    for (const std::string& id : ids) {
        if (parse_uuid(id)) {
            valid.push_back(json::quoted(id));
        }
    }
    if (valid.size() < 2) {
        return ids;
    }
    std::map<std::optional<Uuid>, std::int64_t> offsets;
    for (const auto part : valid | std::views::chunk(kIdsPerRequest)) {
        const std::string listed = joined(std::ranges::to<std::vector>(part), ",");
        const auto reply = ask_quietly(session, "POST", "/api/v1/dlq/replay", {},
                                       R"({"dryRun":true,"ids":[)" + listed + "]}");
        if (!reply) {
            return fail(reply.error());
        }
        const json::Value letters = reply->document.root()["deadLetters"];
        for (std::size_t i = 0; i < letters.size(); ++i) {
            offsets[parse_uuid(letters.at(i)["id"].string())] =
                letters.at(i)["offset"].integer().value_or(0);
        }
    }
    std::ranges::stable_sort(ids, {},
                             [&](const std::string& id) { return offsets[parse_uuid(id)]; });
    return ids;
}

Result<Exit> remove(Session& session, const std::string& target, const Query& query) {
    const auto reply = ask(session, "DELETE", target, query);
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        session.terminal.out << to_plain(reply->document.root()["deleted"])
                             << " dead letters deleted\n";
    }
    return Exit::ok;
}

} // namespace

constinit const std::span<const Flag> kDlqListFlags = kDlqListOptions;
constinit const std::span<const Flag> kDlqReplayFlags = kReplay;
constinit const std::span<const Flag> kDlqReplayAllFlags = kReplayAll;
constinit const std::span<const Flag> kDlqDeleteFlags = kDlqDeleteOptions;
constinit const std::span<const Flag> kDlqPurgeFlags = kPurge;

Result<Exit> dlq_list(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(0, 1, "");
    const auto limit = arguments.whole("limit", 100, 1, 1'000);
    if (const Error* error = first_error(words, limit)) {
        return fail(*error);
    }
    Query query = selection_of(arguments);
    query.emplace_back("limit", std::to_string(*limit));
    if (!arguments.words().empty()) {
        query.emplace_back("queue", arguments.words()[0]);
    }
    auto reply = ask_quietly(session, "GET", "/api/v1/dlq", query);
    while (reply && reply->document.root()["messages"].size() == 0 &&
           !reply->document.root()["pagination"]["next"].string().empty()) {
        std::erase_if(query, [](const auto& field) { return field.first == "after"; });
        query.emplace_back("after", reply->document.root()["pagination"]["next"].string());
        reply = ask_quietly(session, "GET", "/api/v1/dlq", query);
    }
    if (!reply) {
        return fail(reply.error());
    }
    if (session.json()) {
        session.terminal.out << reply->body << "\n";
        return Exit::ok;
    }
    const json::Value root = reply->document.root();
    const json::Value rows = root["messages"];
    TextTable table({{"FAILED"},
                     {"QUEUE"},
                     {"PARTITION"},
                     {"GROUP"},
                     {"TRIES", true},
                     {"TRANSACTION"},
                     {"ERROR"},
                     {"ID"},
                     {"OFFSET", true},
                     TextTable::if_used("TASK"),
                     TextTable::if_used("JOB"),
                     TextTable::if_used("HEADERS")});
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const json::Value row = rows.at(i);
        const std::string error = printable(to_plain(row["errorMessage"]));
        table.add({to_plain(row["failedAt"]), to_plain(row["queue"]), to_plain(row["partition"]),
                   group_label(row["consumerGroup"]), to_plain(row["retryCount"]),
                   to_plain(row["transactionId"]),
                   session.full() ? error : cut_to(error, kErrorColumns), to_plain(row["id"]),
                   to_plain(row["offset"]), to_plain(row["taskName"]), to_plain(row["jobId"]),
                   headers_cell(row, session.full())});
    }
    std::ostream& out = session.terminal.out;
    table.print(out);
    const std::string next = to_plain(root["pagination"]["next"]);
    out << (root["atLeast"].boolean() == true ? "at least " : "") << to_plain(root["total"])
        << " in total" << (next.empty() ? "" : "; more with --after " + shell_word(next)) << "\n";
    return Exit::ok;
}

Result<Exit> dlq_replay(Session& session) {
    const Arguments& arguments = session.arguments;
    if (auto words = arguments.expect(1, SIZE_MAX, "ID"); !words) {
        return fail(words.error());
    }
    auto client = session.client();
    if (!client) {
        return fail(client.error());
    }
    warn_of_ignored_recipients(session);
    const std::string body = replay_body(arguments);
    const auto ids = in_first_order(session, arguments.words());
    if (!ids) {
        return fail(ids.error());
    }
    bool all = true;
    for (const std::string& id : *ids) {
        const auto answer = client->call("POST", "/api/v1/dlq" + segment(id) + "/replay", {}, body);
        if (!answer) {
            return fail(answer.error());
        }
        const auto document = json::Document::parse(answer->body);
        const bool moved =
            answer->status == 200 && document && document->root()["result"].string() == "moved";
        all = all && moved;
        if (session.json()) {
            session.terminal.out << answer->body << "\n";
        } else if (answer->status == 200 && document) {
            session.terminal.out << printable(id + " " + replay_summary(document->root())) << "\n";
        } else {
            session.terminal.out << printable(id) << " not moved: " << refusal(*answer) << "\n";
        }
    }
    return all ? Exit::ok : Exit::failed;
}

Result<Exit> dlq_delete(Session& session) {
    if (auto words = session.arguments.expect(2, 2, "PARTITION_ID and TRANSACTION"); !words) {
        return fail(words.error());
    }
    const auto& words = session.arguments.words();
    Query query;
    if (session.arguments.has("offset")) {
        query.emplace_back("offset", session.arguments.text("offset"));
    }
    return remove(session, "/api/v1/messages" + segment(words[0]) + segment(words[1]), query);
}

Result<Exit> dlq_purge(Session& session) {
    if (auto words = session.arguments.expect(1, 1, "QUEUE"); !words) {
        return fail(words.error());
    }
    Query query = selection_of(session.arguments);
    const Query queue{{"queue", session.arguments.words()[0]}};
    if (query.size() > (session.arguments.has("group") ? 1U : 0U)) {
        return run_bulk(session, {"/api/v1/dlq/delete", "deleted", "dead letters deleted", queue});
    }
    query.push_back(queue.front());
    return remove(session, "/api/v1/dlq", query);
}

Result<Exit> dlq_replay_all(Session& session) {
    warn_of_ignored_recipients(session);
    return session.arguments.expect(1, 1, "QUEUE")
        .and_then([&] { return confirm_despite_hooks(session, session.arguments.words()[0]); })
        .and_then([&] {
            return run_bulk(session, {"/api/v1/dlq/replay",
                                      "replayed",
                                      "dead letters replayed",
                                      {{"queue", session.arguments.words()[0]}},
                                      to_group_of(session.arguments)});
        });
}

} // namespace queen::ctl
