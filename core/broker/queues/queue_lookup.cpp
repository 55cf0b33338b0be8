#include "broker/queues/queue_lookup.hpp"

#include "base/eviction.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;
using Queues = std::vector<std::string>;

struct PartitionQueue {
    Uuid partition_id;
    std::string queue;
};

/// These precede acks, so they must not wait behind administrative statements.
constexpr QueryOptions kBeforeAck{.lane = Lane::ack, .repeat = Repeat::once};

const Query<std::vector<PartitionQueue>(Tenant, std::vector<Uuid> ids)> kOfPartitions{
    "queues_of_partitions", "select * from queen.queues_of_partitions_v1($1, $2)", kBeforeAck};
const Query<Queues(Tenant, std::span<const std::string> ids)> kOfLeases{
    "queues_of_leases", "select * from queen.queues_of_leases_v1($1, $2)", kBeforeAck};
const Query<Queues(Tenant, std::vector<Uuid> ids)> kOfDeadLetters{
    "queues_of_dead_letters", "select * from queen.queues_of_dead_letters_v1($1, $2)", kRead};
const Query<Queues(Tenant, std::optional<Uuid> id, std::optional<std::string> name)> kOfStream{
    "queues_of_stream", "select * from queen.queues_of_stream_v1($1, $2, $3)", kBeforeAck};

} // namespace

std::vector<Uuid> QueueLookup::find_cached(std::string_view tenant, std::span<const Uuid> ids,
                                           std::vector<std::string>& names) const {
    std::vector<Uuid> distinct(ids.begin(), ids.end());
    std::ranges::sort(distinct);
    distinct.erase(std::unique(distinct.begin(), distinct.end()), distinct.end());

    std::vector<Uuid> missing;
    const std::lock_guard lock(mutex_);
    for (const Uuid& id : distinct) {
        const auto found = partitions_.find(id);
        if (found != partitions_.end() && found->second.tenant == tenant) {
            names.push_back(found->second.queue);
        } else {
            missing.push_back(id);
        }
    }
    return missing;
}

QueueLookup::Names QueueLookup::of_partitions(std::string_view tenant, std::span<const Uuid> ids) {
    Queues names;
    const std::vector<Uuid> missing = find_cached(tenant, ids, names);
    if (missing.empty()) {
        co_return names;
    }
    QUEEN_TRY(auto rows, database_.run(kOfPartitions(tenant, missing).owned_by(tenant)));
    for (PartitionQueue& row : rows) {
        remember(tenant, row.partition_id, row.queue);
        names.push_back(std::move(row.queue));
    }
    if (rows.size() < missing.size()) {
        co_return fail(Errc::not_found, "Partition not found");
    }
    co_return names;
}

void QueueLookup::remember(std::string_view tenant, const Uuid& partition_id,
                           std::string_view queue) {
    const std::lock_guard lock(mutex_);
    if (partitions_.contains(partition_id)) {
        return;
    }
    if (partitions_.size() >= kMaxPartitions) {
        evict_a_tenth(partitions_);
    }
    partitions_.emplace(partition_id, Owner{std::string(tenant), std::string(queue)});
}

QueueLookup::Names QueueLookup::of_leases(std::string_view tenant,
                                          std::span<const std::string> ids) {
    return database_.run(kOfLeases(tenant, ids).owned_by(tenant));
}

QueueLookup::Names QueueLookup::of_dead_letters(std::string_view tenant,
                                                const std::vector<Uuid>& ids) {
    return database_.run(kOfDeadLetters(tenant, ids));
}

QueueLookup::Names QueueLookup::of_stream(std::string_view tenant, Uuid query_id) {
    return database_.run(kOfStream(tenant, query_id, std::nullopt).owned_by(tenant));
}

QueueLookup::Names QueueLookup::of_stream_named(std::string_view tenant, std::string_view name) {
    return database_.run(kOfStream(tenant, std::nullopt, std::string(name)).owned_by(tenant));
}

} // namespace queen::broker
