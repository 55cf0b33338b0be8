#include "broker/queues/limits.hpp"

#include "broker/cluster/announce.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct ChangedLimits {
    std::optional<std::string> error;
    std::vector<std::string> groups;
};

const Query<std::optional<ChangedLimits>(Tenant, Text queue, Text action,
                                         std::optional<std::string> key, Jsonb)>
    kChangeLimits{"change_limits",
                  "select * from queen.change_limits_v1($1, $2, $3, $4, $5)" QUEEN_REPLICATED};
const Query<std::optional<std::string>(Tenant, Text queue, Text group, std::int32_t keys)>
    kReadLimits{"queue_limits", "select queen.queue_limits_v1($1, $2, $3, $4)", kRead};

} // namespace

Task<Result<void>> change_limits(Engine& engine, std::string_view tenant, std::string_view queue,
                                 const LimitChange& change) {
    QUEEN_TRY(const auto changed, engine.database.run(kChangeLimits(tenant, queue, change.action,
                                                                    change.key, change.values)));
    if (!changed) {
        co_return fail(Errc::not_found, change.action == "delete" ? "Queue or override not found"
                                                                  : "Queue not found");
    }
    if (changed->error) {
        co_return fail(Errc::invalid_argument, *changed->error);
    }
    for (const std::string& group : changed->groups) {
        announce_cursor_change(engine.pop, engine.announcer,
                               {std::string(tenant), std::string(queue), group});
    }
    engine.announcer.wake(tenant, queue, {}, {});
    co_return {};
}

Task<Report> read_limits(Engine& engine, std::string_view tenant, std::string_view queue,
                         std::string_view group, std::int32_t keys) {
    return engine.database.run(kReadLimits(tenant, queue, group, keys));
}

} // namespace queen::broker
