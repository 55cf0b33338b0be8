#include "broker/maintenance/lease_purge.hpp"

#include "broker/maintenance/batched_task.hpp"

namespace queen::broker {
namespace {

constexpr std::chrono::seconds kPeriod{30};
constexpr std::int32_t kPagesPerStep = 128; ///< about 10,000 leases

} // namespace

MaintenanceTask lease_purge_task(RetentionStore& store, const Clock& clock,
                                 std::chrono::milliseconds wait) {
    // The position outlives a run, so an interrupted one does not start over.
    const auto page = std::make_shared<std::int64_t>(0);
    const BatchStep step = [&store, &clock, wait, page](Done<bool> done) {
        store.lease_purge_step(clock.now() + wait, *page, kPagesPerStep,
                               [page, done = std::move(done)](const Result<bool>& more) {
                                   if (more) {
                                       *page = *more ? *page + kPagesPerStep : 0;
                                   }
                                   done(more);
                               });
    };
    return {"lease_purge", kPeriod, std::bind_front(run_batches, step)};
}

} // namespace queen::broker
