#include "metrics/traffic.hpp"

#include "model/names.hpp"

namespace queen::metrics {

void TrafficTable::add(std::string_view tenant, std::string_view queue,
                       const QueueFigures& messages, const RequestCounts& requests) {
    if (!enabled_.load(std::memory_order_relaxed)) {
        return;
    }
    thread_local std::string key; // reused, so that counting does not allocate
    key.assign(tenant).append(1, kKeySeparator).append(queue);
    Shard& shard = shards_[std::hash<std::string>{}(key) % kShards];
    const std::lock_guard lock(shard.mutex);
    Counts& counts = shard.queues[key];
    counts.messages.add(messages);
    counts.requests.pops += requests.pops;
    counts.requests.acks += requests.acks;
    counts.requests.transactions += requests.transactions;
    counts.requests.dead_letters += requests.dead_letters;
}

TrafficTable::ByQueue TrafficTable::take() {
    ByQueue all;
    for (Shard& shard : shards_) {
        ByQueue taken;
        {
            const std::lock_guard lock(shard.mutex);
            taken.swap(shard.queues);
        }
        all.merge(taken);
    }
    return all;
}

} // namespace queen::metrics
