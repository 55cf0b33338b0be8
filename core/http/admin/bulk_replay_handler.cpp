#include "base/text/text.hpp"
#include "broker/dead_letters/replay.hpp"
#include "http/parsing/body_value.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/queue_checks.hpp"
#include "model/names.hpp"

namespace queen::http {
namespace {

using broker::BulkReplayRequest;

constexpr std::int32_t kMaxReplayed = 1'000;
constexpr std::size_t kMaxBodyBytes = 65'536;

Result<void> read_ids(BodyValue value, std::vector<Uuid>& ids) {
    bool valid = value.is(json::Kind::array) && !value.has_more_children_than(kMaxReplayed);
    ids.clear();
    for (const auto& child : value) {
        const auto id = parse_uuid(child.value.text());
        valid = valid && id;
        ids.push_back(id.value_or(Uuid{}));
    }
    if (!valid || ids.empty()) {
        return fail(Errc::invalid_argument, "ids must be an array of 1 to 1000 UUIDs");
    }
    return {};
}

/// Ignoring a misspelled or null filter would replay more than the caller intended, so this reader
/// is stricter than BodyObject.
Result<void> read_field(std::string_view name, BodyValue value, BulkReplayRequest& request) {
    for (const auto& [key, filter] :
         {std::pair{"queue", &request.queue}, std::pair{"consumerGroup", &request.group},
          std::pair{"partition", &request.partition}}) {
        if (name == key) {
            if (!value.is(json::Kind::string)) {
                return fail(Errc::invalid_argument, std::string(name) + " must be a string");
            }
            return check_name(name, filter->emplace(value.text()));
        }
    }
    if (name == "ids") {
        return read_ids(value, request.ids);
    }
    if (name == "toGroup") {
        if (!value.is(json::Kind::boolean)) {
            return fail(Errc::invalid_argument, "toGroup must be a boolean");
        }
        request.to_group = value.bytes() == "true";
        return {};
    }
    if (name == "limit") {
        const std::int64_t limit = value.integer().value_or(0);
        if (limit < 1 || limit > kMaxReplayed) {
            return fail(Errc::invalid_argument, "limit must be a whole number from 1 to 1000");
        }
        request.limit = static_cast<std::int32_t>(limit);
        return {};
    }
    if (name == "after") {
        request.after = broker::read_replay_cursor(value.text());
        if (!request.after && value.given()) {
            return fail(not_allowed(name, "the next value of a previous response", value.text()));
        }
        return {};
    }
    return fail(not_allowed("a field",
                            "queue, consumerGroup, partition, ids, toGroup, limit or after", name));
}

Result<BulkReplayRequest> read_request(std::string_view body) {
    if (body.size() > kMaxBodyBytes) {
        return fail(Errc::too_large, "the body is larger than 64 KiB");
    }
    const auto root = BodyValue::parse(body);
    if (!root) {
        return fail(root.error());
    }
    if (!root->is(json::Kind::object)) {
        return fail(Errc::invalid_argument, "expected an object");
    }
    BulkReplayRequest request;
    request.limit = kMaxReplayed;
    for (const auto& member : *root) {
        if (auto read = read_field(member.name, member.value, request); !read) {
            return fail(read.error());
        }
    }
    if (!request.queue && request.ids.empty()) {
        return fail(Errc::invalid_argument, "queue or ids is required");
    }
    return request;
}

Reply bulk_reply(const broker::BulkReplay& result) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(!result.error);
    if (result.error) {
        out.key("error").string(result.error->message);
        out.key("code").string(rule_for(result.error->code).code);
    }
    out.key("replayed").integer(result.replayed).key("skipped").begin_array();
    for (const auto& [id, reason] : result.skipped) {
        out.begin_object().key("id").string(to_string(id));
        out.key("reason").string(reason).end_object();
    }
    out.end_array().key("next");
    if (result.next) {
        out.string(broker::write_cursor(*result.next));
    } else {
        out.null();
    }
    out.end_object();
    Reply reply = result.error ? error_reply(*result.error) : Reply{};
    reply.body = std::move(body);
    return reply;
}

Response post_bulk_replay(Call& call) {
    QUEEN_TRY(const auto request, bad_body(read_request(call.request().body)));
    if (request.queue) {
        QUEEN_CHECK(call.queues().check(*request.queue));
    }
    QUEEN_CHECK(check_dead_letters(call, request.ids));
    QUEEN_AWAIT(const auto result, call.engine().replayer.replay_many(call.tenant(), request));
    co_return bulk_reply(result);
}

constexpr Route kBulkReplayRoutes[] = {
    {"POST", "/api/v1/dlq/replay", Level::read_write, post_bulk_replay},
};

} // namespace

std::span<const Route> bulk_replay_routes() {
    return kBulkReplayRoutes;
}

} // namespace queen::http
