#include "broker/pop/first_deliveries.hpp"

#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

const store::Query<std::vector<FirstDelivery>(std::vector<Uuid> partitions, std::vector<Offset>,
                                              store::Text group)>
    kFirstDeliveries{"first_deliveries",
                     "select * from queen.log_first_deliveries_v1($1, $2, $3)",
                     {.lane = store::Lane::pop, .repeat = store::Repeat::once}};

bool follows_lost_delivery(const ClaimedSegment& segment) {
    return segment.attempt > 1 && segment.failures == 0;
}

} // namespace

Task<std::vector<FirstDelivery>> read_first_deliveries(store::Database& database,
                                                       std::string_view group,
                                                       std::vector<Uuid> partitions,
                                                       std::vector<Offset> offsets) {
    if (offsets.empty()) {
        co_return std::vector<FirstDelivery>{};
    }
    auto found = co_await database.run(kFirstDeliveries(partitions, offsets, group));
    co_return std::move(found).value_or(std::vector<FirstDelivery>{});
}

bool has_lost_delivery(const ClaimedPartition& batch) {
    return batch.mode != ClaimedPartition::Mode::cumulative && batch.lease_left &&
           std::ranges::any_of(batch.segments, follows_lost_delivery);
}

Task<> date_lost_deliveries(store::Database& database, std::string_view group,
                            std::span<ClaimedPartition> batches) {
    std::vector<ClaimedSegment*> segments;
    std::vector<Uuid> partitions;
    std::vector<Offset> offsets;
    for (ClaimedPartition& batch : batches) {
        for (ClaimedSegment& segment : batch.segments) {
            if (follows_lost_delivery(segment)) { // its messages belong to one run
                segments.push_back(&segment);
                partitions.push_back(batch.partition_id);
                offsets.emplace_back(segment.base.value() + segment.start);
            }
        }
    }
    const auto found =
        co_await read_first_deliveries(database, group, std::move(partitions), std::move(offsets));
    for (const FirstDelivery& first : found) {
        segments.at(first.index)->first_delivered_at = first.at;
    }
}

} // namespace queen::broker
