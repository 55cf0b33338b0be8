#include "broker/maintenance/kv_sweep.hpp"

namespace queen::broker {
namespace {

// Both are guesses. A write to an expired key waits for at most one step.
constexpr std::chrono::minutes kPeriod{1};
constexpr std::int32_t kKeysPerStep = 2'000;

void sweep(KvStore& store, const TaskTurnPtr& turn) {
    store.sweep(kKeysPerStep, [&store, turn](const Result<std::int64_t>& deleted) {
        if (!deleted) {
            turn->finish(fail(deleted.error()));
        } else if (turn->over()) {
            turn->finish(fail(Errc::shutting_down, "the sweep was interrupted"));
        } else if (*deleted == kKeysPerStep) {
            sweep(store, turn);
        } else {
            store.refresh_statistics(std::bind_front(&TaskTurn::finish, turn));
        }
    });
}

} // namespace

MaintenanceTask kv_sweep_task(KvStore& store) {
    return {"kv_sweep", kPeriod, [&store](const TaskTurnPtr& turn) { sweep(store, turn); }};
}

} // namespace queen::broker
