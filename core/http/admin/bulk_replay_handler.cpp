#include "base/json.hpp"
#include "base/text.hpp"
#include "broker/ack/dead_letters.hpp"
#include "broker/admin/page_cursor.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {
namespace {

constexpr std::int32_t kMostReplayed = 1'000;
constexpr std::size_t kMostBodyBytes = 65'536;

Result<void> read_ids(json::Value value, std::vector<Uuid>& ids) {
    constexpr const char* kProblem = "ids must be an array of 1 to 1000 UUIDs";
    if (!value.is(json::Kind::array) || value.size() == 0 || value.size() > kMostReplayed) {
        return fail(Errc::invalid_argument, kProblem);
    }
    ids.clear();
    for (std::size_t i = 0; i < value.size(); ++i) {
        const auto id = parse_uuid(value.at(i).string());
        if (!id) {
            return fail(Errc::invalid_argument, kProblem);
        }
        ids.push_back(*id);
    }
    return {};
}

Result<void> read_field(std::string_view name, json::Value value, ReplayQuery& query) {
    for (const auto& [key, filter] :
         {std::pair{"queue", &query.queue}, std::pair{"consumerGroup", &query.group},
          std::pair{"partition", &query.partition}}) {
        if (name == key) {
            if (!value.is(json::Kind::string)) {
                return fail(Errc::invalid_argument, std::string(name) + " must be a string");
            }
            *filter = value.string();
            return check_name(name, value.string());
        }
    }
    if (name == "ids") {
        return read_ids(value, query.ids);
    }
    if (name == "limit") {
        const std::int64_t limit = value.integer().value_or(0);
        if (limit < 1 || limit > kMostReplayed) {
            return fail(Errc::invalid_argument, "limit must be a whole number from 1 to 1000");
        }
        query.limit = static_cast<std::int32_t>(limit);
        return {};
    }
    if (name == "after") {
        query.after = broker::read_replay_cursor(value.string());
        if (!query.after && !value.is(json::Kind::null)) {
            return fail(not_allowed(name, "the next value of a previous response", value.string()));
        }
        return {};
    }
    // Ignoring a misspelled filter would replay more than the caller intended.
    return fail(
        not_allowed("a field", "queue, consumerGroup, partition, ids, limit or after", name));
}

Result<ReplayQuery> read_query(std::string_view tenant, std::string_view body) {
    if (body.size() > kMostBodyBytes) {
        return fail(Errc::too_large, "the body is larger than 64 KiB");
    }
    const auto document = json::Document::parse(body);
    if (!document) {
        return fail(document.error());
    }
    const json::Value root = document->root();
    if (!root.is(json::Kind::object)) {
        return fail(Errc::invalid_argument, "expected an object");
    }
    ReplayQuery query;
    query.tenant = tenant;
    query.limit = kMostReplayed;
    for (std::size_t i = 0; i < root.size(); ++i) {
        if (auto read = read_field(root.key_at(i), root.value_at(i), query); !read) {
            return fail(read.error());
        }
    }
    if (!query.queue && query.ids.empty()) {
        return fail(Errc::invalid_argument, "queue or ids is required");
    }
    return query;
}

Reply render(const broker::BulkReplay& result) {
    std::string body;
    json::Writer writer(body);
    writer.begin_object().key("success").boolean(!result.error);
    if (result.error) {
        writer.key("error").string(result.error->message);
        writer.key("code").string(rule_for(result.error->code).code);
    }
    writer.key("replayed").integer(result.replayed).key("skipped").begin_array();
    for (const auto& [id, reason] : result.skipped) {
        writer.begin_object().key("id").string(to_string(id));
        writer.key("reason").string(reason).end_object();
    }
    writer.end_array().key("next");
    if (result.next) {
        writer.string(broker::write_cursor(*result.next));
    } else {
        writer.null();
    }
    writer.end_object();
    Reply reply = result.error ? error_reply(*result.error) : Reply{};
    reply.body = std::move(body);
    return reply;
}

} // namespace

void replay_letters(const std::shared_ptr<Call>& call) {
    const auto query = read_query(call->tenant(), call->request().body);
    if (!query) {
        call->reply(bad_body_reply(query.error()));
        return;
    }
    call->engine().letters.replay_many(*query, [call](const broker::BulkReplay& result) {
        call->guard([&] { call->reply(render(result)); });
    });
}

std::span<const Route> bulk_replay_routes() {
    static constexpr Route kRoutes[] = {
        {"POST", "/api/v1/dlq/replay", Level::read_write, replay_letters},
    };
    return kRoutes;
}

} // namespace queen::http
