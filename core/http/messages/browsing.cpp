#include "http/messages/browsing.hpp"

#include "base/text/text.hpp"
#include "http/routing/error_map.hpp"
#include "model/names.hpp"

namespace queen::http {
namespace {

using Status = broker::Replay::Status;

Reply stored_reply(const broker::Replay& replay) {
    const bool moved = replay.status == Status::moved;
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true);
    out.key("result").string(moved ? "moved" : "duplicate");
    out.key("queue").string(replay.queue).key("partition").string(replay.partition);
    out.key("consumerGroup").string(replay.group).key("dlqId").string(to_string(replay.letter_id));
    out.key("originalTransactionId").string(replay.original_transaction_id);
    out.key("replayedAs").begin_object().key("index").integer(0);
    out.key("message_id").string(to_string(replay.message_id));
    out.key("transaction_id").string(replay.transaction_id).key("queueName").string(replay.queue);
    out.key("status").string(moved ? "queued" : "duplicate");
    out.key("offset").integer(replay.offset.value()).end_object();
    out.key("dlqRowRemoved").boolean(moved).end_object();
    return json_reply(std::move(body));
}

} // namespace

Result<std::optional<broker::Recipients>> read_recipients(BodyValue to_group) {
    if (!to_group.given()) {
        return std::nullopt;
    }
    if (to_group.is(json::Kind::string)) {
        std::string name = to_group.text();
        return check_name("toGroup", name).transform([&] {
            return std::optional(broker::Recipients{.named = std::move(name)});
        });
    }
    if (!to_group.is(json::Kind::boolean)) {
        return fail(Errc::invalid_argument, "toGroup must be a boolean, or the name of a group");
    }
    return broker::Recipients{.failed_group = to_group.boolean() == true};
}

void warn_of_unserved_group(RequestCheck& check, std::string_view group) {
    check.warn("the group " + RequestCheck::escaped(group) +
               " has no consumer, and no other group receives what was replayed for it; start its "
               "consumer before you delete the group");
}

Reply replay_reply(RequestCheck& check, const broker::Replay& replay,
                   std::initializer_list<std::pair<std::string_view, std::string_view>> address) {
    if (replay.unserved_group) {
        warn_of_unserved_group(check, *replay.unserved_group);
    }
    if (replay.status == Status::moved || replay.status == Status::duplicate) {
        return stored_reply(replay);
    }
    const bool gone = replay.status == Status::gone;
    const Error error = gone ? Error{Errc::not_found, "Message not found", {}} : replay.error;
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(false);
    if (gone) {
        out.key("result").string("gone");
    }
    out.key("error").string(error.message).key("code").string(rule_for(error.code).code);
    if (replay.status == Status::rejected) {
        out.key("reason").string("not_replayable");
    }
    for (const auto& [name, value] : address) {
        out.key(name).string(value);
    }
    out.key("dlqRowRemoved").raw(replay.status == Status::unknown ? "null" : "false").end_object();
    Reply reply = error_reply(error); // for its status and headers
    reply.body = std::move(body);
    return reply;
}

} // namespace queen::http
