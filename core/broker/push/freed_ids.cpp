#include "broker/push/freed_ids.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

struct WantedId {
    store::Tenant tenant;
    store::Text queue, partition;
    Offset offset;
    std::int64_t age_ms;
};

const store::Query<std::vector<std::size_t>(std::vector<WantedId>)> kFreeIds{
    "free_ids",
    "select * from queen.free_ids($1, $2, $3, $4, $5)",
    {.lane = store::Lane::push, .repeat = store::Repeat::once}};

} // namespace

Task<Result<std::vector<std::size_t>>> free_ids(store::Database& database,
                                                std::span<const RepeatedId> repeats) {
    std::vector<WantedId> wanted;
    std::vector<std::size_t> positions;
    for (std::size_t i = 0; i < repeats.size(); ++i) {
        const auto& [tenant, item, first] = repeats[i];
        if (item->first_sent && !item->job.task.empty() && first >= Offset{0}) {
            const auto age = std::chrono::floor<std::chrono::milliseconds>(
                SystemClock::instance().now() - *item->first_sent);
            wanted.push_back({tenant, item->queue, item->partition, first, age.count()});
            positions.push_back(i);
        }
    }
    if (wanted.empty()) {
        co_return positions;
    }
    QUEEN_TRY(auto freed, database.run(kFreeIds(wanted).owned_by(wanted.front().tenant.text)));
    for (std::size_t& position : freed) {
        position = positions.at(position - 1);
    }
    co_return freed;
}

} // namespace queen::broker
