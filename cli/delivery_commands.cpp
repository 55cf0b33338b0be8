// Commands that intervene in the delivery of a queue or of single messages.
#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/message_cells.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr Flag kGroup{"group", "NAME", "Consumer group, if not the default one."};

constexpr std::array kLease{
    Flag{"for", "TIME", "New duration from now, such as 30s. 0s ends the lease. Required."},
    Flag{"offset", "N", "Offset of the message. Its transaction id is then optional."},
    kGroup,
};
constexpr std::array kDlqAdd{
    kGroup,
    Flag{"offset", "N", "Offset of the message, if several have the transaction id."},
    Flag{"error", "TEXT", "Reason to store with the dead letter."},
};

/// Posts to a route of the queue, and prints the queue's name followed by `describe(response)`.
Result<Exit> operate(Session& session, const std::string& operation,
                     std::string (*describe)(json::Value)) {
    if (auto words = session.arguments.expect(1, 1, "QUEUE"); !words) {
        return fail(words.error());
    }
    const std::string& name = session.arguments.words()[0];
    const auto reply =
        ask(session, "POST", "/api/v1/resources/queues" + segment(name) + "/" + operation);
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        session.terminal.out << printable(name + describe(reply->document.root())) << "\n";
    }
    return Exit::ok;
}

std::string describe_pause(json::Value response) {
    return response["paused"].boolean() == true ? " is paused" : " is running";
}

} // namespace

constinit const std::span<const Flag> kLeaseFlags = kLease;
constinit const std::span<const Flag> kDlqAddFlags = kDlqAdd;

Result<Exit> pause_queue(Session& session) {
    return operate(session, "pause", describe_pause);
}

Result<Exit> resume_queue(Session& session) {
    return operate(session, "resume", describe_pause);
}

Result<Exit> purge_queue(Session& session) {
    return operate(session, "purge", purge_summary);
}

Result<Exit> change_lease(Session& session) {
    const Arguments& arguments = session.arguments;
    const bool by_offset = arguments.has("offset");
    const auto words = by_offset ? arguments.expect(2, 3, "ID or PARTITION_ID")
                                 : arguments.expect(3, SIZE_MAX, "ID, PARTITION_ID or TRANSACTION");
    const auto offset = arguments.whole("offset", 0, 0, INT64_MAX);
    const auto duration = arguments.milliseconds("for");
    if (const Error* error = first_error(words, offset, duration)) {
        return fail(*error);
    }
    if (!*duration) {
        return fail(Errc::invalid_argument, "--for is missing");
    }
    std::vector<std::string> ids(arguments.words().begin() + 2, arguments.words().end());
    ids.resize(std::max<std::size_t>(ids.size(), 1));
    std::string body;
    json::Writer out(body);
    out.begin_object();
    if (arguments.has("group")) {
        out.key("consumerGroup").string(arguments.text("group"));
    }
    out.key("messages").begin_array();
    for (const std::string& id : ids) {
        out.begin_object().key("partitionId").string(arguments.words()[1]);
        if (!id.empty()) {
            out.key("transactionId").string(id);
        }
        if (by_offset) {
            out.key("offset").integer(*offset);
        }
        out.key("leaseMs").integer((*duration)->count()).end_object();
    }
    out.end_array().end_object();
    const auto reply = ask(session, "POST",
                           "/api/v1/lease" + segment(arguments.words()[0]) + "/messages", {}, body);
    if (!reply) {
        return fail(reply.error());
    }
    const json::Value results = reply->document.root()["results"];
    TextTable table({{"MESSAGE"}, {"RESULT"}, {"ERROR"}});
    bool all_changed = true;
    for (std::size_t i = 0; i < ids.size(); ++i) {
        const bool changed = results.at(i)["success"].boolean() == true;
        all_changed = all_changed && changed;
        table.add({ids[i].empty() ? "offset " + std::to_string(*offset) : ids[i],
                   changed ? "changed" : "rejected", to_plain(results.at(i)["error"])});
    }
    if (!session.json()) {
        table.print(session.terminal.out);
    }
    return all_changed ? Exit::ok : Exit::failed;
}

Result<Exit> dlq_add(Session& session) {
    const Arguments& arguments = session.arguments;
    const auto words = arguments.expect(2, 2, "PARTITION_ID or TRANSACTION");
    const auto offset = arguments.whole("offset", 0, 0, INT64_MAX);
    if (const Error* error = first_error(words, offset)) {
        return fail(*error);
    }
    Query query;
    if (arguments.has("offset")) {
        query.emplace_back("offset", std::to_string(*offset));
    }
    std::string body;
    json::Writer out(body);
    out.begin_object();
    if (arguments.has("group")) {
        out.key("consumerGroup").string(arguments.text("group"));
    }
    if (arguments.has("error")) {
        out.key("error").string(arguments.text("error"));
    }
    out.end_object();
    const std::string message = segment(arguments.words()[0]) + segment(arguments.words()[1]);
    const auto reply =
        ask(session, "POST", "/api/v1/messages" + message + "/dead-letter", query, body);
    if (!reply) {
        return fail(reply.error());
    }
    if (!session.json()) {
        const json::Value root = reply->document.root();
        session.terminal.out << printable("dead-lettered offset " + to_plain(root["offset"]) +
                                          " for " + group_label(root["consumerGroup"]))
                             << "\n";
    }
    return Exit::ok;
}

} // namespace queen::ctl
