#include "broker/queues/operations.hpp"

#include "broker/groups/cursor_changes.hpp"
#include "broker/long_polling/announce.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

struct Resumed {
    std::vector<std::string> groups;
};

struct PurgePosition {
    std::optional<WallTime> until;
    std::optional<Uuid> next;
};

struct PurgeStep {
    Purged purged;
    PurgePosition position;
    ResumedCursors resumed;
};

const Query<std::optional<Resumed>(Tenant, Text queue, bool paused)> kPause{
    "pause_queue", "select groups from queen.pause_queue_v1($1, $2, $3)" QUEEN_REPLICATED};
const Query<std::optional<PurgeStep>(Tenant, Text queue, PurgePosition,
                                     std::optional<std::string> key)>
    kPurgeQueue{"purge_queue",
                "select s.*, queen.resumed_groups_v1($1, $2), p.* "
                "from queen.purge_step($1, $2, $3, $4, p_key => $5) s, "
                "queen.changed_partition_v1($1, $2, $5) p" QUEEN_REPLICATED,
                {.limit = StatementClass::maintenance}};

auto no_such_queue() {
    return fail(Errc::not_found, "Queue not found");
}

} // namespace

Task<Result<void>> set_queue_paused(Engine& engine, std::string_view tenant, std::string_view queue,
                                    bool paused) {
    QUEEN_TRY(const auto resumed, engine.database.run(kPause(tenant, queue, paused)));
    if (!resumed) {
        co_return no_such_queue();
    }
    // The sources took the paused partitions for empty.
    for (const std::string& group : resumed->groups) {
        announce_cursor_change(engine.pop, engine.announcer,
                               {std::string(tenant), std::string(queue), group});
    }
    if (!paused) {
        engine.announcer.wake(tenant, queue, {}, {}); // groups of pinned pops are not registered
    }
    co_return Result<void>();
}

Task<Result<Purged>> purge_queue(Engine& engine, std::string_view tenant, std::string_view queue,
                                 std::optional<std::string> key) {
    Purged purged;
    PurgePosition position;
    do {
        QUEEN_TRY(const auto step, engine.database.run(kPurgeQueue(tenant, queue, position, key)));
        if (!step) {
            co_return no_such_queue();
        }
        purged.messages += step->purged.messages;
        purged.workflows += step->purged.workflows;
        position = step->position;
        if (key) {
            announce_resumed(engine, tenant, queue, key, step->resumed);
        }
    } while (position.next);
    // Otherwise the sources would hold new messages back for leases that have ended.
    if (!key) {
        engine.announcer.forget(tenant, queue, {});
    }
    co_return purged;
}

} // namespace queen::broker
