// messages and tail: looking at a queue without taking anything from it.
#include "base/text/text.hpp"
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/message_cells.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <ostream>

namespace queen::ctl {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kPayloadColumns = 60; ///< of a payload in the table, without --full

constexpr std::array kMessageListFlags{
    Flag{"partition", "NAME", "Filter by partition."},
    Flag{"status", "STATUS", "pending, processing, completed, dropped or dead_letter."},
    Flag{"from", "TIME", "Earliest creation time (default: one hour ago)."},
    Flag{"to", "TIME", "Latest creation time, rounded up to the end of the minute."},
    Flag{"limit", "N", "Page size, 1 to 1000 (default: 200)."},
    Flag{"after", "CURSOR", "Continue from the cursor printed after the previous page."},
    Flag{"full", "", "Do not truncate payloads."},
};
constexpr std::array kFollow{
    Flag{"partition", "NAME", "Filter by partition."},
    Flag{"lines", "N", "Number of existing messages to print first (default: 10)."},
    Flag{"every", "TIME", "Polling interval (default: 1s)."},
    Flag{"full", "", "Do not truncate payloads."},
};

constexpr std::int64_t kMessagesPerPage = 1'000;
constexpr int kPages = 10; ///< of one look

/// Partitions commit side by side: a message may turn up with a stamp a little older than one that
/// was seen. A look goes back that far and leaves out what was shown. A push waits 5 s for a locked
/// row at most; the stamp is read after the wait.
constexpr auto kOverlap = 5s;

std::string data_of(json::Value row, bool full) {
    const std::string data = row["payloadAvailable"].boolean() == false
                                 ? "(not shown: page size limit reached)"
                                 : printable(to_json(row["data"]));
    return full ? data : cut_to(data, kPayloadColumns);
}

/// One row of the broker's, kept beyond its document.
struct Line {
    std::string text;
    std::string partition_id;
    std::int64_t offset = 0;
    WallTime at{};
};

/// What tail has seen so far.
class Follower {
public:
    Follower(Session& session, Client client, Query query, bool full)
        : session_(session), client_(std::move(client)), query_(std::move(query)), full_(full) {}

    /// What is new since the last look, newest first; the first time all that was looked at.
    Result<std::vector<Line>> look() {
        const bool first = !newest_;
        Query query = query_;
        query.emplace_back("limit", std::to_string(kMessagesPerPage));
        if (newest_) {
            query.emplace_back("from", format_micros(*newest_ - kOverlap));
        }
        std::vector<Line> fresh;
        std::string after;
        for (int page = 0;; ++page) {
            Query asked = query;
            if (!after.empty()) {
                asked.emplace_back("after", after);
            }
            const auto rows = ask_page(asked, after);
            if (!rows) {
                return fail(rows.error());
            }
            const std::size_t before_page = fresh.size();
            for (const Line& line : *rows) {
                const auto seen = seen_.find(line.partition_id);
                if (first || seen == seen_.end() || line.offset > seen->second) {
                    fresh.push_back(line);
                }
            }
            const bool far =
                first && !rows->empty() && rows->back().at < rows->front().at - kOverlap;
            if (after.empty() || far) {
                break;
            }
            if (page + 1 == kPages) {
                if (!first && fresh.size() > before_page) { // the next page may have new ones too
                    session_.terminal.err
                        << "queenctl messages tail: messages arrive faster than they can be "
                           "printed; some were skipped\n";
                }
                break;
            }
        }
        for (const Line& line : fresh) {
            std::int64_t& highest = seen_.try_emplace(line.partition_id, -1).first->second;
            highest = std::max(highest, line.offset);
            newest_ = std::max(newest_.value_or(line.at), line.at);
        }
        return fresh;
    }

private:
    Result<std::vector<Line>> ask_page(const Query& query, std::string& after) {
        const auto answer = client_.call("GET", "/api/v1/messages", query);
        if (!answer) {
            return fail(answer.error());
        }
        if (answer->status != 200) {
            return fail(Errc::store_failed, refusal(*answer));
        }
        const auto document = json::Document::parse(answer->body);
        if (!document || !document->root()["messages"].is(json::Kind::array)) {
            return fail(
                Errc::store_failed,
                "the response has no messages array; check that the URL points to a broker");
        }
        const json::Value rows = document->root()["messages"];
        std::vector<Line> lines;
        for (std::size_t i = 0; i < rows.size(); ++i) {
            const json::Value row = rows.at(i);
            const auto at = parse_time(row["createdAt"].string());
            const auto offset = row["offset"].integer();
            if (!at || !offset) {
                return fail(Errc::store_failed, "a message has no createdAt or offset; check that "
                                                "the URL points to a compatible broker");
            }
            lines.push_back({text_of(row), to_plain(row["partitionId"]), *offset, *at});
        }
        after = to_plain(document->root()["pagination"]["next"]);
        return lines;
    }

    std::string text_of(json::Value row) const {
        if (session_.json()) {
            return to_json(row);
        }
        const std::string headers = headers_cell(row, full_);
        return printable(to_plain(row["createdAt"]) + "  " + to_plain(row["partition"]) + "  " +
                         to_plain(row["offset"]) + "  " + to_plain(row["transactionId"])) +
               "  " + data_of(row, full_) + (headers.empty() ? "" : "  headers " + headers);
    }

    Session& session_;
    Client client_;
    const Query query_;
    const bool full_;
    std::map<std::string, std::int64_t> seen_; ///< highest offset by partition
    std::optional<WallTime> newest_;
};

/// The list is also empty for a queue that does not exist, and for one that has been quiet.
void explain_empty_list(Session& session, const std::string& queue) {
    auto client = session.client();
    if (!client) {
        return;
    }
    const auto answer =
        client->call("GET", "/api/v1/resources/queues" + segment(queue) + "/depth", {});
    if (answer && answer->status == 404) {
        session.terminal.err << "there is no queue " << printable(queue) << "\n";
    } else if (!session.arguments.has("from") && !session.arguments.has("to")) {
        session.terminal.err << "no message of the last hour matches; --from shows older ones\n";
    }
}

} // namespace

constinit const std::span<const Flag> kMessagesFlags = kMessageListFlags;
constinit const std::span<const Flag> kTailFlags = kFollow;

Result<Exit> messages(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(1, 1, "QUEUE");
    const auto limit = arguments.whole("limit", 200, 1, kMessagesPerPage);
    if (const Error* error = first_error(words, limit)) {
        return fail(*error);
    }
    Query query{{"queue", arguments.words()[0]}, {"limit", std::to_string(*limit)}};
    for (const char* name : {"partition", "status", "from", "to", "after"}) {
        if (arguments.has(name)) {
            query.emplace_back(name, arguments.text(name));
        }
    }
    const auto reply = ask(session, "GET", "/api/v1/messages", query);
    if (!reply) {
        return fail(reply.error());
    }
    if (session.json()) {
        return Exit::ok;
    }
    const json::Value root = reply->document.root();
    const json::Value rows = root["messages"];
    TextTable table({{"STORED"},
                     {"PARTITION"},
                     {"OFFSET", true},
                     {"STATUS"},
                     {"TRANSACTION"},
                     {"DATA"},
                     {"PARTITION ID"},
                     TextTable::if_used("HEADERS"),
                     TextTable::if_used("DELIVERIES")});
    for (std::size_t i = 0; i < rows.size(); ++i) {
        const json::Value row = rows.at(i);
        table.add({to_plain(row["createdAt"]), to_plain(row["partition"]), to_plain(row["offset"]),
                   // A message whose dead letter was deleted also has this status.
                   row["status"].string() == "completed" ? "finished" : to_plain(row["status"]),
                   to_plain(row["transactionId"]), data_of(row, session.full()),
                   to_plain(row["partitionId"]), headers_cell(row, session.full()),
                   deliveries_cell(row)});
    }
    std::ostream& out = session.terminal.out;
    table.print(out);
    if (rows.size() == 0 && root["complete"].boolean() != false && !arguments.has("after")) {
        explain_empty_list(session, arguments.words()[0]);
    }
    const std::string next = to_plain(root["pagination"]["next"]);
    if (!next.empty()) {
        out << "more with --after " << shell_word(next) << "\n";
    }
    if (root["complete"].boolean() == false) {
        out << "incomplete: the scan limit was reached; specify a partition or a shorter time "
               "range\n";
    }
    return Exit::ok;
}

Result<Exit> tail(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(1, 1, "QUEUE");
    const auto lines = arguments.whole("lines", 10, 0, kMessagesPerPage);
    const auto every = arguments.duration("every");
    if (const Error* error = first_error(words, lines, every)) {
        return fail(*error);
    }
    const auto pause = std::chrono::duration_cast<std::chrono::milliseconds>(every->value_or(1s));
    if (pause < 100ms) {
        return fail(Errc::invalid_argument, "--every must be at least 100ms");
    }
    auto client = session.client();
    if (!client) {
        return fail(client.error());
    }
    Query query{{"queue", arguments.words()[0]}};
    if (arguments.has("partition")) {
        query.emplace_back("partition", arguments.text("partition"));
    }
    Follower follower(session, std::move(*client), std::move(query), session.full());
    Terminal& terminal = session.terminal;
    for (bool first = true;; first = false) {
        const auto fresh = follower.look();
        if (!fresh) {
            return fail(fresh.error());
        }
        std::size_t show = fresh->size();
        if (first) {
            show = std::min(show, static_cast<std::size_t>(*lines));
        }
        for (std::size_t i = show; i > 0; --i) { // oldest first
            terminal.out << (*fresh)[i - 1].text << "\n";
        }
        if (!terminal.out.flush()) {
            return fail(Errc::store_failed, "the output could not be written");
        }
        terminal.pause(pause);
    }
}

} // namespace queen::ctl
