#include "cli/command.hpp"
#include "cli/json_text.hpp"
#include "cli/text_table.hpp"

#include <algorithm>
#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

constexpr std::array kAckOptions{
    Flag{"offset", "N", "Offset of the message. Its transaction id is then optional."},
    Flag{"lease", "ID", "Lease id returned by the pop. If omitted, the lease is not checked."},
    Flag{"group", "NAME", "Consumer group, if not the default one."},
    Flag{"status", "WORD", "completed (the default), failed, retry, dlq or postponed."},
    Flag{"delay", "TIME", "Delay before the redelivery, with --status failed, retry or postponed."},
    Flag{"error", "TEXT", "Reason for the failure, stored with the dead letter."},
};

constexpr std::array<std::string_view, 5> kStatuses{"completed", "failed", "retry", "dlq",
                                                    "postponed"};

} // namespace

constinit const std::span<const Flag> kAckFlags = kAckOptions;

Result<Exit> ack(Session& session) {
    const Arguments& arguments = session.arguments;
    const bool by_offset = arguments.has("offset");
    const auto words = by_offset ? arguments.expect(1, 2, "PARTITION_ID")
                                 : arguments.expect(2, SIZE_MAX, "PARTITION_ID or TRANSACTION");
    const auto offset = arguments.whole("offset", 0, 0, INT64_MAX);
    const auto delay = arguments.milliseconds("delay");
    if (const Error* error = first_error(words, offset, delay)) {
        return fail(*error);
    }
    std::vector<std::string> ids(arguments.words().begin() + 1, arguments.words().end());
    ids.resize(std::max<std::size_t>(ids.size(), 1));
    const std::string status = arguments.text("status", "completed");
    if (!std::ranges::contains(kStatuses, status)) {
        return fail(Errc::invalid_argument,
                    "--status " + status + ": must be completed, failed, retry, dlq or postponed");
    }
    if (*delay && (status == "completed" || status == "dlq")) {
        return fail(Errc::invalid_argument, "--delay needs --status failed, retry or postponed");
    }
    if (arguments.has("error") && status == "completed") {
        return fail(Errc::invalid_argument, "--error needs --status failed, retry or dlq");
    }
    std::string body;
    json::Writer out(body);
    out.begin_object();
    if (arguments.has("group")) {
        out.key("consumerGroup").string(arguments.text("group"));
    }
    out.key("acknowledgments").begin_array();
    for (const std::string& id : ids) {
        out.begin_object();
        out.key("transactionId").string(id);
        if (by_offset) {
            out.key("offset").integer(*offset);
        }
        out.key("partitionId").string(arguments.words()[0]);
        out.key("status").string(status);
        if (*delay) {
            out.key("delayMs").integer((*delay)->count());
        }
        if (arguments.has("lease")) {
            out.key("leaseId").string(arguments.text("lease"));
        }
        if (arguments.has("error")) {
            out.key("error").string(arguments.text("error"));
        }
        out.end_object();
    }
    out.end_array().end_object();
    const auto reply = ask(session, "POST", "/api/v1/ack/batch", {}, body);
    if (!reply) {
        return fail(reply.error());
    }
    const json::Value results = reply->document.root();
    TextTable table({{"TRANSACTION"}, {"RESULT"}, {"LEASE"}, {"ERROR"}});
    bool accepted = results.is(json::Kind::array) && results.size() == ids.size();
    for (std::size_t i = 0; i < results.size(); ++i) {
        const json::Value r = results.at(i);
        const bool success = r["success"].boolean() == true;
        accepted = accepted && success;
        table.add({to_plain(r["transactionId"]),
                   !success                      ? "refused"
                   : r["dlq"].boolean() == true  ? "dead letter"
                   : r["noop"].boolean() == true ? "already acked"
                                                 : "accepted",
                   r["leaseReleased"].boolean() == true ? "released" : "", to_plain(r["error"])});
    }
    if (!session.json()) {
        table.print(session.terminal.out);
    }
    return accepted ? Exit::ok : Exit::failed;
}

} // namespace queen::ctl
