// Consumer groups: lists, seeks, subscriptions and deletion.
#include "base/text/text.hpp"
#include "broker/groups/groups.hpp"
#include "http/groups/groups_reader.hpp"
#include "http/parsing/page_reader.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/routing/rejection.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <limits>

namespace queen::http {
namespace {

constexpr std::int32_t kDefaultLagSeconds = 3'600;
constexpr std::int32_t kMaxRows = 10'000;

/// Elsewhere an empty group means queue mode. In these paths it is more likely a forgotten name,
/// and deleting it would delete the cursors of every consumer without a group.
Result<std::string> group_in_path(Call& call) {
    constexpr std::string_view kPrefix = "/consumer-groups/";
    const std::string& path = call.request().path;
    const std::size_t at = path.find(kPrefix) + kPrefix.size();
    if (at >= path.size() || path[at] == '/') {
        return fail(Errc::invalid_argument,
                    "the consumer group in the path is empty; for queue mode, use " +
                        std::string(kQueueModeGroup));
    }
    return std::string(call.parameter("group"));
}

/// A name that only some of a handler's routes have in their path.
std::optional<std::string> optional_parameter(const Call& call, std::string_view name) {
    const auto value = call.parameter(name);
    return value.empty() ? std::nullopt : std::optional<std::string>(value);
}

Reply reject(const GroupBodyError& rejection) {
    return rejection.unreadable ? error_reply(bad_body(rejection.error))
                                : unsuccessful(rejection.error);
}

Response get_groups(Call& call) {
    broker::GroupPage page;
    QUEEN_TRY(const auto limit,
              call.query().integer("limit", "a whole number (clamped to between 1 and 10000)"));
    QUEEN_TRY(page.after, read_filter(call.query(), "after"));
    QUEEN_TRY(page.after_queue, read_filter(call.query(), "afterQueue"));
    if (page.after_queue && !page.after) {
        co_return fail(Errc::invalid_argument, "afterQueue requires after");
    }
    if (limit || page.after) {
        page.limit = std::clamp(limit.value_or(kMaxRows), 1, kMaxRows);
    }
    co_return co_await call.report(broker::list_groups(call.engine(), call.tenant(), page));
}

Response get_lagging(Call& call) {
    QUEEN_TRY(const auto seconds, read_number(call.query(), "minLagSeconds", kDefaultLagSeconds, 0,
                                              std::numeric_limits<std::int32_t>::max()));
    QUEEN_TRY(const auto limit, read_number(call.query(), "limit", kMaxRows, 1, kMaxRows));
    co_return co_await call.report(
        broker::lagging_partitions(call.engine(), call.tenant(), seconds, limit));
}

Response get_group(Call& call) {
    QUEEN_TRY(const auto group, group_in_path(call));
    QUEEN_TRY(const auto named, call.query().text("queue"));
    std::optional<std::string> queue;
    if (named) {
        QUEEN_TRY(queue, read_queue(*named));
    }
    co_return co_await call.report(broker::group_detail(call.engine(), call.tenant(), group, queue),
                                   "Consumer group not found");
}

Response delete_group(Call& call) {
    QUEEN_TRY(const auto group, group_in_path(call));
    QUEEN_TRY(const auto metadata, call.query().boolean("deleteMetadata"));
    const auto queue = optional_parameter(call, "queue");
    QUEEN_TRY(const auto deleted, broker::delete_group(call.engine(), call.tenant(), group, queue,
                                                       metadata.value_or(true)));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true).key("consumerGroup").string(group);
    if (queue) {
        out.key("queueName").string(*queue);
    }
    out.key("deletedPartitions").integer(deleted.cursors);
    out.key("metadataDeleted").boolean(deleted.subscription).key("queues").begin_array();
    for (const std::string& name : deleted.queues) {
        out.string(name);
    }
    out.end_array().key("unfinishedMessages").integer(deleted.unfinished);
    out.key("unfinishedReplays").integer(deleted.unfinished_replays).end_object();
    co_return json_reply(std::move(body));
}

Reply seek_reply(const broker::Seek& seek, const broker::MovedCursors& moved) {
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true).key("consumerGroup").string(seek.group);
    out.key("queueName").string(seek.queue).key("partitionName");
    seek.partition ? out.string(*seek.partition) : out.null();
    out.key("seekToEnd").boolean(!seek.to && !seek.offset).key("targetTimestamp");
    seek.to ? out.string(format_micros(*seek.to)) : out.null();
    if (moved.offset) {
        out.key("targetOffset").integer(*moved.offset);
    }
    out.key("partitionsUpdated").integer(moved.count).key("updated").boolean(true).end_object();
    return json_reply(std::move(body));
}

Response post_seek(Call& call) {
    broker::Seek seek;
    QUEEN_TRY(seek.group, group_in_path(call));
    seek.queue = call.parameter("queue");
    seek.partition = optional_parameter(call, "partition");
    const auto target = read_seek(call.request().body, seek.partition.has_value());
    if (!target) {
        co_return reject(target.error());
    }
    if (target->ignores_offset) {
        call.check().warn(std::string("field offset has no effect beside ") +
                          (target->to ? "timestamp" : "toEnd"));
    }
    seek.to = target->to;
    seek.offset = target->offset;
    const auto moved = co_await broker::seek_group(call.engine(), call.tenant(), seek);
    if (!moved && moved.error().code == Errc::not_found) {
        co_return unsuccessful(moved.error());
    }
    co_return moved.transform(std::bind_front(seek_reply, seek));
}

Response post_seek_preview(Call& call) {
    broker::Seek seek;
    QUEEN_TRY(seek.group, group_in_path(call));
    seek.queue = call.parameter("queue");
    QUEEN_TRY(seek.partition, bad_body(read_seek_partition(call.request().body)));
    const auto target = read_seek(call.request().body, seek.partition.has_value());
    if (!target) {
        co_return reject(target.error());
    }
    seek.to = target->to;
    seek.offset = target->offset;
    call.set_repeatable(true);
    QUEEN_TRY(auto counts, broker::preview_seek(call.engine(), call.tenant(), seek));
    if (!counts) {
        co_return fail(Errc::not_found, "Queue, partition or consumer group not found");
    }
    co_return json_reply(std::move(*counts));
}

/// An unknown group is not an error: no subscription changes.
Response post_subscription(Call& call) {
    QUEEN_TRY(const auto group, group_in_path(call));
    const auto from = read_subscription(call.request().body);
    if (!from) {
        co_return reject(from.error());
    }
    if (group == kQueueModeGroup) {
        co_return unsuccessful(
            {Errc::invalid_argument,
             "queue mode has no subscription: it always starts at the oldest message",
             {}});
    }
    QUEEN_TRY(const auto updated,
              broker::set_subscription(call.engine(), call.tenant(), group, *from));
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(true).key("consumerGroup").string(group);
    out.key("newTimestamp").string(format_micros(*from));
    out.key("rowsUpdated").integer(updated).end_object();
    co_return json_reply(std::move(body));
}

constexpr Route kGroupRoutes[] = {
    {"GET", "/api/v1/consumer-groups", Level::read_only, get_groups, "list failed"},
    {"GET", "/api/v1/consumer-groups/lagging", Level::read_only, get_lagging, "list failed"},
    {"GET", "/api/v1/consumer-groups/:group", Level::read_only, get_group, "group detail failed"},
    {"DELETE", "/api/v1/consumer-groups/:group", Level::admin, delete_group, "delete failed"},
    {"DELETE", "/api/v1/consumer-groups/:group/queues/:queue", Level::admin, delete_group,
     "delete failed"},
    {"POST", "/api/v1/consumer-groups/:group/subscription", Level::read_write, post_subscription,
     "subscription failed"},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/seek", Level::read_write, post_seek,
     "seek failed"},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/seek-preview", Level::read_only,
     post_seek_preview},
    {"POST", "/api/v1/consumer-groups/:group/queues/:queue/partitions/:partition/seek",
     Level::read_write, post_seek, "seek failed"},
};

} // namespace

std::span<const Route> groups_routes() {
    return kGroupRoutes;
}

} // namespace queen::http
