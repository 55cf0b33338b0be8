#include "broker/groups/cursor_changes.hpp"

#include "base/await.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/pop.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <random>

namespace queen::broker {
namespace {

using namespace store;

struct ChangeRow {
    CursorChange change;
    WallTime at;
};

const Query<std::vector<ChangeRow>()> kChanges{"repairs", R"sql(
select tenant_id::text, queue_name, consumer_group, partition_name, partition_id, waits, repair_at
from queen.log_hotlist_repairs_v2())sql",
                                               kRead};

} // namespace

void apply_cursor_change(Pop& pop, Announcer& announcer, const CursorChange& change) {
    announcer.full_queues().note_room(queue_key(change.tenant, change.queue));
    // In a delayed queue, a mark would make the messages wait for a delay that has already passed.
    if (change.partition && change.partition_id.known() && !change.delayed) {
        announcer.moved(change.tenant, change.queue, change.group, *change.partition,
                        change.partition_id);
        return;
    }
    // A source without candidates falls back to the database, so the messages are offered at once.
    // The group's registration may be gone with its cursors, so the next pop registers it again.
    pop.forget(change.tenant, change.queue, change.group);
    announcer.forget(change.tenant, change.queue, change.group);
}

void announce_cursor_change(Pop& pop, Announcer& announcer, const CursorChange& change) {
    apply_cursor_change(pop, announcer, change);
    announcer.tell_peers(
        {.kind = plugin::HintKind::moved,
         .tenant = change.tenant,
         .queue = change.queue,
         .partition = change.partition ? std::string_view(*change.partition) : std::string_view(),
         .group = change.group});
}

void announce_resumed(Engine& engine, std::string_view tenant, std::string_view queue,
                      const std::optional<std::string>& partition, const ResumedCursors& resumed) {
    for (const std::string& group : resumed.groups) {
        announce_cursor_change(engine.pop, engine.announcer,
                               {std::string(tenant), std::string(queue), group, partition,
                                resumed.partition_id, resumed.delayed});
    }
    engine.announcer.wake(tenant, queue, {}, {}); // the queue's own limit may have room
}

Task<> CursorWatcher::run(std::stop_token stop) {
    const std::stop_callback on_stop(stop, std::bind_front(&CursorWatcher::poll_soon, this));
    // The jitter keeps brokers that started together from polling together.
    std::minstd_rand random(std::random_device{}());
    std::uniform_real_distribution<double> jitter(0.75, 1.25);
    for (auto wake = begin_round(); !stop.stop_requested(); wake = begin_round()) {
        try {
            co_await poll();
        } catch (const std::exception&) { // NOLINT(bugprone-empty-catch): the next poll repeats it
        }
        const auto pause =
            std::chrono::duration_cast<Nanoseconds>(options_.interval * jitter(random));
        co_await sleep_until(ticker_, workers_, clock_.now() + pause, wake);
    }
}

std::stop_token CursorWatcher::begin_round() {
    const std::lock_guard lock(mutex_);
    wake_ = {};
    return wake_.get_token();
}

Task<> CursorWatcher::poll() {
    const auto rows = co_await database_.run(kChanges());
    if (!rows) {
        co_return;
    }
    std::map<Key, WallTime> applied;
    for (const ChangeRow& row : *rows) {
        Key key{row.change.tenant, row.change.queue, row.change.group, row.change.partition};
        if (const auto known = applied_.find(key);
            known == applied_.end() || known->second != row.at) {
            try {
                options_.apply(row.change);
            } catch (const std::exception&) {
                continue; // one failure must not hold back the other changes
            }
        }
        applied.emplace(std::move(key), row.at);
    }
    applied_ = std::move(applied);
}

void CursorWatcher::poll_soon() {
    std::unique_lock lock(mutex_);
    std::stop_source wake = wake_;
    lock.unlock();
    wake.request_stop();
}

} // namespace queen::broker
