#include "broker/groups/groups.hpp"

#include "broker/groups/cursor_changes.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using Json = std::optional<std::string>;
using Name = std::optional<std::string>;

struct SeekResult {
    std::optional<std::string> error;
    std::optional<std::int64_t> moved;
    Uuid partition_id;
    std::optional<bool> delayed;
    std::optional<std::int64_t> offset;
    bool beyond_end = false; ///< otherwise an error says what was not found
};

/// For statements that may change every cursor of a queue.
constexpr QueryOptions kWholeQueue{.limit = StatementClass::maintenance};

const Query<Json(Tenant, GroupPage)> kListGroups{
    "list_groups", "select queen.get_consumer_groups_v4($1, $2, $3, $4)", kRead};
const Query<Json(Tenant, std::int32_t min_lag_seconds, std::int32_t limit)> kLagging{
    "lagging", "select queen.get_lagging_partitions_v1($1, $2, $3)", kRead};
const Query<Json(Tenant, Text group, Name queue)> kGroupDetail{
    "group_detail", "select queen.get_consumer_group_detail_v1($1, $2, $3)", kRead};
const Query<std::int64_t(Text group, WallTime from, Tenant)> kSubscribeGroup{
    "subscribe_group",
    "select queen.update_consumer_group_subscription_v1($1, $2, $3)" QUEEN_REPLICATED};

const Query<SeekResult(Text group, Text queue, bool to_end, std::optional<WallTime>, Tenant)>
    kSeekQueue{"seek_group", R"sql(
select r ->> 'error', (r ->> 'partitionsUpdated')::int8, null::uuid, (r ->> 'waits')::boolean,
       null::int8, false
from queen.log_seek_consumer_group_v1($1, $2, $3, $4, $5) r)sql" QUEEN_REPLICATED,
               kWholeQueue};

const Query<SeekResult(Text group, Text queue, Text partition, bool to_end, std::optional<WallTime>,
                       Tenant, std::optional<std::int64_t> offset)>
    kSeekPartition{"seek_partition", R"sql(
select r ->> 'error', (r ->> 'partitionsUpdated')::int8, (r ->> 'partitionId')::uuid,
       (r ->> 'waits')::boolean, (r ->> 'targetOffset')::int8, r ? 'endOffset'
from queen.log_seek_partition_v1($1, $2, $3, $4, $5, $6, $7) r)sql" QUEEN_REPLICATED};

const Query<Json(Tenant, Text queue, Name partition, Text group, std::optional<WallTime>,
                 std::optional<std::int64_t> offset)>
    kPreviewSeek{"preview_seek", "select queen.preview_seek_v1($1, $2, $3, $4, $5, $6)", kRead};

const Query<DeletedGroup(Text group, bool subscriptions, Tenant, Name queue)> kDeleteGroup{
    "delete_group", R"sql(
select (r ->> 'deletedPartitions')::int8, (r ->> 'metadataDeleted')::boolean,
       array(select jsonb_array_elements_text(r -> 'queues')),
       (r ->> 'unfinishedMessages')::int8, (r ->> 'unfinishedReplays')::int8
from queen.log_delete_consumer_group_v1($1, $2, $3, $4) r)sql" QUEEN_REPLICATED,
    kWholeQueue};

} // namespace

Task<Report> list_groups(Engine& engine, std::string_view tenant, const GroupPage& page) {
    return engine.database.run(kListGroups(tenant, page));
}

Task<Report> lagging_partitions(Engine& engine, std::string_view tenant,
                                std::int32_t min_lag_seconds, std::int32_t limit) {
    return engine.database.run(kLagging(tenant, min_lag_seconds, limit));
}

Task<Report> group_detail(Engine& engine, std::string_view tenant, std::string_view group,
                          const std::optional<std::string>& queue) {
    return engine.database.run(kGroupDetail(tenant, group, queue));
}

Task<Result<MovedCursors>> seek_group(Engine& engine, std::string_view tenant, const Seek& seek) {
    auto statement = seek.partition
                         ? kSeekPartition(seek.group, seek.queue, *seek.partition,
                                          !seek.to && !seek.offset, seek.to, tenant, seek.offset)
                         : kSeekQueue(seek.group, seek.queue, !seek.to, seek.to, tenant);
    QUEEN_TRY(const SeekResult result, engine.database.run(std::move(statement)));
    if (result.error) {
        co_return fail(result.beyond_end ? Errc::invalid_argument : Errc::not_found, *result.error);
    }
    announce_cursor_change(engine.pop, engine.announcer,
                           {.tenant = std::string(tenant),
                            .queue = seek.queue,
                            .group = seek.group,
                            .partition = seek.partition,
                            .partition_id = result.partition_id,
                            .delayed = result.delayed.value_or(false)});
    co_return MovedCursors{result.moved.value_or(0), result.offset};
}

Task<Report> preview_seek(Engine& engine, std::string_view tenant, const Seek& seek) {
    return engine.database.run(
        kPreviewSeek(tenant, seek.queue, seek.partition, seek.group, seek.to, seek.offset));
}

Task<Result<DeletedGroup>> delete_group(Engine& engine, std::string_view tenant,
                                        std::string_view group,
                                        const std::optional<std::string>& queue,
                                        bool subscriptions) {
    QUEEN_TRY(auto deleted, engine.database.run(kDeleteGroup(group, subscriptions, tenant, queue)));
    for (const std::string& name : deleted.queues) {
        announce_cursor_change(engine.pop, engine.announcer,
                               {std::string(tenant), name, std::string(group)});
    }
    co_return deleted;
}

Task<Result<std::int64_t>> set_subscription(Engine& engine, std::string_view tenant,
                                            std::string_view group, WallTime from) {
    return engine.database.run(kSubscribeGroup(group, from, tenant));
}

} // namespace queen::broker
