#include "broker/ack/lease_check.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

const Query<std::vector<CancelledJob>(Tenant, std::span<const std::string> leases)> kCancelledJobs{
    "cancelled_jobs",
    "select * from queen.cancelled_jobs_v1($1, $2)",
    {.lane = Lane::pop, .repeat = Repeat::once}};
const Query<std::vector<StoppedPartition>(Tenant, std::span<const LeasedPartition>)> kStopped{
    "stopped_partitions",
    "select * from queen.stopped_partitions_v1($1, $2, $3)",
    {.lane = Lane::pop, .repeat = Repeat::once}};

} // namespace

Task<Result<LeaseNews>> check_leases(Engine& engine, std::string_view tenant,
                                     std::span<const std::string> leases,
                                     std::span<const LeasedPartition> partitions) {
    LeaseNews news;
    QUEEN_TRY(news.cancelled, engine.database.run(kCancelledJobs(tenant, leases).owned_by(tenant)));
    if (!partitions.empty()) {
        QUEEN_TRY(news.stopped, engine.database.run(kStopped(tenant, partitions).owned_by(tenant)));
    }
    co_return news;
}

} // namespace queen::broker
