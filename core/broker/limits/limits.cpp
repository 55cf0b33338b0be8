#include "broker/limits/limits.hpp"

#include "broker/groups/cursor_changes.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct ChangedLimits {
    std::optional<std::string> error;
    ResumedCursors resumed;
};

const Query<std::optional<ChangedLimits>(Tenant, Text queue, Text action,
                                         std::optional<std::string> key, Jsonb)>
    kChangeLimits{"change_limits", "select * from queen.change_limits_v1($1, $2, $3, $4, $5) c, "
                                   "queen.changed_partition_v1($1, $2, $4) p" QUEEN_REPLICATED};
const Query<std::optional<LimitsReport>(Tenant, Text queue, Text group, std::int32_t keys,
                                        std::optional<std::int32_t> scanned)>
    kReadLimits{"queue_limits",
                "select r, (r -> 'keyed')::boolean "
                "from queen.queue_limits_v1($1, $2, $3, $4, $5) r where r is not null",
                kRead};
const Query<std::optional<std::string>(Tenant, Text queue)> kTopKeys{
    "top_keys", "select queen.top_keys_v1($1, $2)", kRead};

const char* not_found_message(std::string_view action) {
    return action == "delete"          ? "Queue or override not found"
           : action == "delete_weight" ? "Queue or operator's weight not found"
           : action == "release"       ? "Queue or hold not found"
                                       : "Queue not found";
}

} // namespace

Task<Result<void>> change_limits(Engine& engine, std::string_view tenant, std::string_view queue,
                                 const LimitChange& change) {
    QUEEN_TRY(const auto changed, engine.database.run(kChangeLimits(tenant, queue, change.action,
                                                                    change.key, change.values)));
    if (!changed) {
        co_return fail(Errc::not_found, not_found_message(change.action));
    }
    if (changed->error) {
        co_return fail(Errc::invalid_argument, *changed->error);
    }
    const bool one_key = change.key && !change.key->ends_with('*');
    announce_resumed(engine, tenant, queue, one_key ? change.key : std::nullopt, changed->resumed);
    co_return {};
}

Task<Result<LimitsReport>> read_limits(Engine& engine, std::string_view tenant,
                                       std::string_view queue, std::string_view group,
                                       std::int32_t keys, std::optional<std::int32_t> scanned) {
    QUEEN_TRY(auto limits, engine.database.run(kReadLimits(tenant, queue, group, keys, scanned)));
    if (!limits) {
        co_return fail(Errc::not_found, "Queue not found");
    }
    co_return std::move(*limits);
}

Task<Report> read_top_keys(Engine& engine, std::string_view tenant, std::string_view queue) {
    return engine.database.run(kTopKeys(tenant, queue));
}

} // namespace queen::broker
