#include "base/text/formatted.hpp"
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/safeguards.hpp"
#include "cli/text_table.hpp"
#include "model/names.hpp"

#include <array>
#include <functional>
#include <ostream>
#include <sstream>

namespace queen::ctl {
namespace {

constexpr std::array kLagging{
    Flag{"min", "TIME", "Minimum lag (default: 1h)."},
    Flag{"limit", "N", "Maximum number of rows, 1 to 10000. The largest lag comes first."},
};

constexpr std::array kSeek{
    Flag{"partition", "NAME", "Move this partition only."},
    Flag{"to-end", "", "Skip all stored messages."},
    Flag{"time", "TIME", "Resume from the first message stored at or after TIME."},
    Flag{"offset", "N", "Resume from this message. It needs --partition."},
    kYes,
};

constexpr std::array kGroupDeleteFlags{
    Flag{"keep-subscription", "",
         "Delete only the cursors. The group restarts at its original starting point."},
    kYes,
};

constexpr std::int64_t kMostLagging = 10'000;
constexpr std::size_t kGroupsPerPage = 500;

std::string group_path(const std::string& group) {
    return "/api/v1/consumer-groups" + segment(group);
}

Result<Exit> one_group(Session& session, const std::string& group) {
    const auto reply = ask(session, "GET", group_path(group));
    if (!reply) {
        return fail(reply.error());
    }
    if (session.json()) {
        return Exit::ok;
    }
    TextTable table({{"QUEUE"},
                     {"PARTITION"},
                     {"LAG", true},
                     {"SECONDS", true},
                     {"CONSUMED", true},
                     {"LEASED BY"}});
    const json::Value root = reply->document.root();
    std::ostringstream rest;
    for (std::size_t i = 0; i < root.size(); ++i) {
        const std::string queue(root.key_at(i));
        const json::Value partitions = root.value_at(i)["partitions"];
        for (std::size_t j = 0; j < partitions.size(); ++j) {
            const json::Value one = partitions.at(j);
            table.add({queue, to_plain(one["partition"]), to_plain(one["offsetLag"]),
                       to_plain(one["timeLagSeconds"]), to_plain(one["totalConsumed"]),
                       to_plain(one["workerId"])});
        }
        const auto count = root.value_at(i)["partitionCount"].integer();
        if (count && *count > static_cast<std::int64_t>(partitions.size())) {
            rest << printable(queue) << ": " << partitions.size() << " of " << *count
                 << " partitions are listed\n";
        }
    }
    table.print(session.terminal.out);
    session.terminal.out << rest.str();
    return Exit::ok;
}

Result<std::vector<json::Document>> group_pages(Session& session) {
    const Query first{{"limit", std::to_string(kGroupsPerPage)}};
    std::vector<json::Document> pages;
    for (Query query = first;;) {
        auto reply = ask_quietly(session, "GET", "/api/v1/consumer-groups", query);
        if (!reply) {
            return fail(reply.error());
        }
        const json::Value rows = reply->document.root();
        const json::Value last = rows.at(kGroupsPerPage - 1);
        Query next = first;
        next.emplace_back("after", last["name"].string());
        next.emplace_back("afterQueue", last["queueName"].string());
        const bool full = rows.size() == kGroupsPerPage;
        pages.push_back(std::move(reply->document));
        if (!full) {
            return pages;
        }
        query = std::move(next);
    }
}

/// Prints the answer of whatever moved or removed something.
Result<Exit> change_group(Session& session, const std::string& method, const std::string& path,
                          const Query& query, const std::string& body,
                          const std::function<std::string(json::Value)>& say) {
    const auto reply = ask(session, method, path, query, body);
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        session.terminal.out << say(reply->document.root()) << "\n";
    }
    return Exit::ok;
}

std::string partitions(const std::string& count) {
    return printable(count) + (count == "1" ? " partition" : " partitions");
}

/// The messages that a deleted group had not finished, as a further line; empty if there were none.
std::string describe_dropped(json::Value deletion) {
    const auto messages = deletion["unfinishedMessages"].integer().value_or(0);
    const auto replays = deletion["unfinishedReplays"].integer().value_or(0);
    if (messages == 0) {
        return "";
    }
    return formatted("\nunfinished messages dropped for this group: {}{}", messages,
                     replays == 0
                         ? ""
                         : "\nreplayed dead letters among them, which no other group receives: " +
                               std::to_string(replays));
}

/// Says what a seek will skip and repeat, and asks if that loses messages or runs jobs again.
Result<void> confirm_seek(Session& session, const std::string& queue_path,
                          const std::string& body) {
    const auto preview = ask_quietly(session, "POST", queue_path + "/seek-preview", {}, body);
    if (!preview && preview.error().code == Errc::not_found) {
        // A seek may place a group before its first pop.
        return warn_and_confirm(session, "the queue, the partition or the group does not exist; "
                                         "a seek creates a missing group");
    }
    if (!preview) {
        return fail(preview.error());
    }
    const json::Value counts = preview->document.root();
    const auto skipped = counts["skipped"].integer().value_or(0);
    const auto repeated = counts["repeated"].integer().value_or(0);
    session.terminal.err << "unfinished messages that this skips: " << skipped
                         << "\nfinished messages that this repeats: " << repeated << "\n";
    const bool reruns_jobs = repeated > 0 && counts["taskQueue"].boolean() == true;
    return skipped > 0 || reruns_jobs ? confirm(session) : Result<void>();
}

} // namespace

constinit const std::span<const Flag> kLaggingFlags = kLagging;
constinit const std::span<const Flag> kSeekFlags = kSeek;
constinit const std::span<const Flag> kDeleteGroupFlags = kGroupDeleteFlags;

Result<Exit> groups(Session& session) {
    if (auto words = session.arguments.expect(0, 1, "GROUP"); !words) {
        return fail(words.error());
    }
    if (!session.arguments.words().empty()) {
        return one_group(session, session.arguments.words()[0]);
    }
    const auto pages = group_pages(session);
    if (!pages) {
        return fail(pages.error());
    }
    std::vector<json::Value> rows;
    for (const json::Document& page : *pages) {
        for (std::size_t i = 0; i < page.root().size(); ++i) {
            rows.push_back(page.root().at(i));
        }
    }
    if (session.json()) {
        std::string text;
        json::Writer writer(text);
        writer.begin_array();
        for (const json::Value one : rows) {
            writer.raw(to_json(one));
        }
        writer.end_array();
        session.terminal.out << text << "\n";
        return Exit::ok;
    }
    TextTable table({{"GROUP"},
                     {"QUEUE"},
                     {"STATE"},
                     {"CURSORS", true},
                     {"BEHIND", true},
                     {"LAG", true},
                     {"SECONDS", true},
                     {"BEGINS"}});
    for (const json::Value one : rows) {
        const std::string mode = to_plain(one["subscriptionMode"]);
        // The API calls a group that has consumed nothing "Dead", even while it polls.
        const std::string state = one["state"].string() == "Dead" ? "New" : to_plain(one["state"]);
        table.add(
            {group_label(one["name"]), to_plain(one["queueName"]), state,
             to_plain(one["partitionCursors"]), to_plain(one["partitionsWithLag"]),
             to_plain(one["totalLag"]), to_plain(one["maxTimeLag"]),
             mode.empty() || mode == "all" ? "start" : to_plain(one["subscriptionTimestamp"])});
    }
    table.print(session.terminal.out);
    return Exit::ok;
}

Result<Exit> lagging(Session& session) {
    if (auto words = session.arguments.expect(0, 0, ""); !words) {
        return fail(words.error());
    }
    const auto least = session.arguments.duration("min");
    const auto limit = session.arguments.whole("limit", kMostLagging, 1, kMostLagging);
    if (const Error* error = first_error(least, limit)) {
        return fail(*error);
    }
    const auto seconds =
        std::chrono::duration_cast<std::chrono::seconds>(least->value_or(std::chrono::hours(1)));
    const auto reply = ask(
        session, "GET", "/api/v1/consumer-groups/lagging",
        {{"minLagSeconds", std::to_string(seconds.count())}, {"limit", std::to_string(*limit)}});
    if (!reply) {
        return fail(reply.error());
    }
    if (session.json()) {
        return Exit::ok;
    }
    TextTable table({{"GROUP"},
                     {"QUEUE"},
                     {"PARTITION"},
                     {"LAG", true},
                     {"SECONDS", true},
                     {"SINCE"},
                     {"LEASED BY"}});
    const json::Value list = reply->document.root();
    for (std::size_t i = 0; i < list.size(); ++i) {
        const json::Value one = list.at(i);
        table.add({group_label(one["consumer_group"]), to_plain(one["queue_name"]),
                   to_plain(one["partition_name"]), to_plain(one["offset_lag"]),
                   to_plain(one["time_lag_seconds"]), to_plain(one["oldest_unconsumed_at"]),
                   to_plain(one["worker_id"])});
    }
    table.print(session.terminal.out);
    return Exit::ok;
}

Result<Exit> seek(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(2, 2, "GROUP QUEUE");
    const auto one = arguments.exclusive({"to-end", "time", "offset"});
    const auto offset = arguments.whole("offset", 0, 0, INT64_MAX);
    if (const Error* error = first_error(words, one, offset)) {
        return fail(*error);
    }
    if (!arguments.has("to-end") && !arguments.has("time") && !arguments.has("offset")) {
        return fail(Errc::invalid_argument, "specify --to-end, --time TIME or --offset N");
    }
    if (arguments.words()[0] == kDefaultGroupLabel) {
        return fail(Errc::invalid_argument,
                    "the name of the default group is " + std::string(kQueueModeGroup));
    }
    std::string body;
    json::Writer writer(body);
    writer.begin_object();
    if (arguments.has("to-end")) {
        writer.key("toEnd").boolean(true);
    } else if (arguments.has("offset")) {
        writer.key("offset").integer(*offset);
    } else {
        writer.key("timestamp").string(arguments.text("time"));
    }
    writer.end_object();
    std::string path = group_path(arguments.words()[0]) + "/queues" + segment(arguments.words()[1]);
    std::string preview = body;
    if (arguments.has("partition")) {
        preview.insert(1, R"("partition":)" + json::quoted(arguments.text("partition")) + ",");
    }
    if (const auto confirmed = confirm_seek(session, path, preview); !confirmed) {
        return fail(confirmed.error());
    }
    if (arguments.has("partition")) {
        path += "/partitions" + segment(arguments.text("partition"));
    }
    return change_group(session, "POST", path + "/seek", {}, body, [](json::Value said) {
        const std::string to = said["targetOffset"].integer()
                                   ? "offset " + to_plain(said["targetOffset"])
                                   : to_plain(said["targetTimestamp"]);
        return "moved in " + partitions(to_plain(said["partitionsUpdated"])) + " to " +
               (to.empty() ? "the end" : printable(to));
    });
}

Result<Exit> delete_group(Session& session) {
    const Arguments& arguments = session.arguments;
    if (auto words = arguments.expect(1, 2, "GROUP [QUEUE]"); !words) {
        return fail(words.error());
    }
    if (arguments.words()[0] == kQueueModeGroup) {
        if (const auto confirmed = warn_and_confirm(
                session, "this group is how workers consume, so every stored job will run again");
            !confirmed) {
            return fail(confirmed.error());
        }
    }
    std::string path = group_path(arguments.words()[0]);
    if (arguments.words().size() > 1) {
        path += "/queues" + segment(arguments.words()[1]);
    }
    Query query;
    if (arguments.has("keep-subscription")) {
        query.emplace_back("deleteMetadata", "false");
    }
    return change_group(session, "DELETE", path, query, "", [](json::Value said) {
        const bool subscription = said["metadataDeleted"].boolean().value_or(false);
        return "deleted in " + partitions(to_plain(said["deletedPartitions"])) +
               (subscription ? ", with its subscription" : "") + describe_dropped(said);
    });
}

Result<Exit> subscription(Session& session) {
    const Arguments& arguments = session.arguments;
    if (auto words = arguments.expect(2, 2, "GROUP TIME"); !words) {
        return fail(words.error());
    }
    std::string body;
    json::Writer(body)
        .begin_object()
        .key("subscriptionTimestamp")
        .string(arguments.words()[1])
        .end_object();
    return change_group(session, "POST", group_path(arguments.words()[0]) + "/subscription", {},
                        body, [](json::Value said) {
                            return "begins at " + printable(to_plain(said["newTimestamp"])) +
                                   " in partitions without a cursor; subscriptions changed: " +
                                   printable(to_plain(said["rowsUpdated"]));
                        });
}

} // namespace queen::ctl
