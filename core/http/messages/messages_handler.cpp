// Browsing messages, and the dead letters of one message.
#include "base/text/text.hpp"
#include "broker/messages/deliveries.hpp"
#include "broker/messages/message_browser.hpp"
#include "http/ack/ack_fields.hpp"
#include "http/messages/browsing.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "model/names.hpp"

namespace queen::http {
namespace {

constexpr std::int32_t kDefaultMessages = 200;

Response get_messages(Call& call) {
    const Query& query = call.query();
    QUEEN_TRY(const PageQuery page, read_page(query, kDefaultMessages));
    broker::MessageFilter filter;
    filter.from = page.from;
    filter.to = page.to;
    QUEEN_TRY(filter.queue, read_filter(query, "queue"));
    QUEEN_TRY(filter.partition, read_filter(query, "partition"));
    QUEEN_TRY(filter.name_space, read_filter(query, "namespace"));
    QUEEN_TRY(const auto alias, read_filter(query, "ns"));
    QUEEN_TRY(filter.task, read_filter(query, "task"));
    if (!filter.name_space) {
        filter.name_space = alias;
    } else if (alias && alias != filter.name_space) {
        co_return fail(Errc::invalid_argument,
                       "namespace and its alias ns have different values; specify only one");
    }
    QUEEN_TRY(const auto status, query.text("status"));
    if (status && !status->empty()) {
        filter.status = broker::parse_message_status(*status);
        if (!filter.status) {
            co_return fail(not_allowed(
                "status", "pending, processing, completed, dropped or dead_letter", *status));
        }
    }
    QUEEN_TRY(const auto request, read_page_request(page, broker::read_message_cursor));
    auto list = co_await call.engine().messages.list(call.tenant(), filter, request);
    co_return report_reply(std::move(list));
}

Result<broker::MessageAddress> read_address(const Call& call) {
    const auto partition = read_id("partitionId", call.parameter("partitionId"));
    const auto id = call.parameter("transactionId");
    const auto valid = check_transaction_id("transactionId", id);
    const auto text = call.query().text("offset");
    if (!partition || !valid || !text) {
        return fail(!partition ? partition.error() : !valid ? valid.error() : text.error());
    }
    broker::MessageAddress address{*partition, std::string(id), {}};
    if (*text) {
        const auto offset = parse_int(**text);
        if (!offset || *offset < -1) { // the dead letter of a timer has the offset -1
            return fail(not_allowed("offset", "the offset of a message", **text));
        }
        address.offset = Offset{*offset};
    }
    return address;
}

Task<Result<broker::MessageAddress>> allowed_address(const Call& call) {
    QUEEN_TRY(auto address, read_address(call));
    QUEEN_CHECK(check_partition(call, address.partition_id));
    co_return address;
}

Response get_message(Call& call) {
    QUEEN_TRY(const auto address, allowed_address(call));
    auto message = co_await call.engine().messages.find(call.tenant(), address);
    co_return report_reply(std::move(message), "Message not found");
}

Response delete_message(Call& call) {
    QUEEN_TRY(const auto address, allowed_address(call));
    QUEEN_TRY(const auto deleted,
              broker::delete_dead_letters(call.engine(), call.tenant(), address));
    const ErrorRule missing = rule_for(Errc::not_found);
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(deleted > 0);
    out.key("partitionId").string(to_string(address.partition_id));
    out.key("transactionId").string(address.transaction_id);
    if (deleted > 0) {
        out.key("deleted").integer(deleted).key("message").string("Message deleted successfully");
    } else {
        out.key("error").string("Message not found").key("code").string(missing.code);
        out.key("message").string(
            "No dead letter matches these ids; messages in a queue cannot be deleted");
    }
    out.end_object();
    co_return json_reply(std::move(body), deleted > 0 ? 200 : missing.status);
}

std::string_view optional_body(Call& call) {
    const std::string_view body = call.request().body;
    return body.find_first_not_of(" \t\r\n") == std::string_view::npos ? "{}" : body;
}

Response post_dead_letter(Call& call) {
    QUEEN_TRY(const auto address, allowed_address(call));
    BodyObject fields(optional_body(call), {"consumerGroup", "error"});
    const std::string group = fields.check(read_group(fields.string("consumerGroup")));
    QUEEN_CHECK(bad_body(fields.finish()));
    QUEEN_TRY(const Offset offset,
              broker::dead_letter_message(call.engine(), call.tenant(), address, group,
                                          read_reason(fields["error"])));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true);
    out.key("partitionId").string(to_string(address.partition_id));
    out.key("offset").integer(offset.value()).key("consumerGroup").string(group).end_object();
    co_return json_reply(std::move(body));
}

/// Queen MQ's clients may send a body that is not a JSON object, which has never mattered.
Result<std::optional<broker::Recipients>> read_to_group(std::string_view text) {
    const auto root = BodyValue::parse_object(text);
    if (root) {
        return read_recipients((*root)["toGroup"]);
    }
    if (text.contains("toGroup")) {
        return fail(root.error());
    }
    return std::nullopt;
}

Response post_retry(Call& call) {
    QUEEN_TRY(const auto address, allowed_address(call));
    QUEEN_TRY(const auto recipients, bad_body(read_to_group(call.request().body)));
    const auto replay =
        co_await call.engine().replayer.replay_newest(call.tenant(), address, recipients);
    const std::string partition = to_string(address.partition_id);
    co_return replay_reply(call.check(), replay,
                           {{"partitionId", partition}, {"transactionId", address.transaction_id}});
}

constexpr Route kMessageRoutes[] = {
    {"GET", "/api/v1/messages", Level::read_only, get_messages, "list failed"},
    {"GET", "/api/v1/messages/:partitionId/:transactionId", Level::read_only, get_message,
     "message failed"},
    {"DELETE", "/api/v1/messages/:partitionId/:transactionId", Level::read_write, delete_message,
     "delete failed"},
    {"POST", "/api/v1/messages/:partitionId/:transactionId/retry", Level::read_write, post_retry},
    {"POST", "/api/v1/messages/:partitionId/:transactionId/dead-letter", Level::read_write,
     post_dead_letter, "dead-letter failed"},
};

} // namespace

std::span<const Route> messages_routes() {
    return kMessageRoutes;
}

} // namespace queen::http
