#include "sqs/queues.hpp"

#include "base/eviction.hpp"
#include "broker/queues/queues.hpp"
#include "model/names.hpp"

namespace queen::sqs {
namespace {

// Guesses.
constexpr std::chrono::seconds kLifetime{1};
constexpr std::size_t kMaxCachedQueues = 10'000;
/// The counts of a queue with more partitions to read are cached.
constexpr std::int64_t kMaxExactPartitions = 10'000;
constexpr int kAttempts = 20;

} // namespace

Task<Result<QueuePtr>> Queues::find(std::string_view tenant, std::string_view name) {
    if (!check_name("queue", name)) {
        co_return nullptr;
    }
    const std::uint64_t changes = changes_;
    QUEEN_TRY(const auto record, broker::read_queue_record(engine_, tenant, name));
    auto queue = record ? std::make_shared<const Queue>(std::string(name), *record) : nullptr;
    const std::lock_guard lock(mutex_);
    if (!queue || changes != changes_) {
        cache_.erase(queue_key(tenant, name));
        co_return queue;
    }
    if (cache_.size() >= kMaxCachedQueues) {
        evict_a_tenth(cache_);
    }
    cache_[queue_key(tenant, name)] = {queue, engine_.clock.now() + kLifetime};
    co_return queue;
}

Task<Result<QueuePtr>> Queues::find_cached(std::string_view tenant, std::string_view name) {
    QueuePtr known;
    {
        const std::lock_guard lock(mutex_);
        if (const auto found = cache_.find(queue_key(tenant, name)); found != cache_.end()) {
            known = found->second.queue;
            const SteadyTime now = engine_.clock.now();
            if (now < found->second.expires) {
                co_return known;
            }
            // Only this request reads the queue again. Those right behind it use the old entry.
            found->second.expires = now + kLifetime;
        }
    }
    auto current = co_await find(tenant, name);
    co_return current || !known ? current : known;
}

Task<Result<broker::MessageCounts>> Queues::count(std::string_view tenant, std::string_view name) {
    const std::string key = queue_key(tenant, name);
    {
        const std::lock_guard lock(mutex_);
        if (const auto found = counts_.find(key); found != counts_.end()) {
            const SteadyTime now = engine_.clock.now();
            Counted& known = found->second;
            // Only one request counts again. Those right behind it use the old result.
            if (now < known.expires ||
                (now < known.expires + kLifetime && std::exchange(known.renewing, true))) {
                co_return known.counts;
            }
        }
    }
    QUEEN_TRY(const auto counts, broker::count_messages(engine_, tenant, name));
    const std::lock_guard lock(mutex_);
    counts_.erase(key);
    if (counts.examined > kMaxExactPartitions) {
        counts_[key] = {counts, engine_.clock.now() + kLifetime};
    }
    co_return counts;
}

Task<Result<bool>> Queues::save(std::string_view tenant, const Queue& queue) {
    const broker::QueueRecord record = queue.to_record();
    auto saved = co_await broker::save_queue_record(engine_, tenant, queue.name, record);
    forget(tenant, queue.name);
    co_return saved;
}

Task<ApiResult<void>> Queues::update(std::string_view tenant, QueuePtr queue,
                                     std::function<ApiResult<void>(Queue&)> change) {
    for (int attempt = 0; attempt < kAttempts; ++attempt) {
        Queue changed = *queue;
        QUEEN_CHECK(change(changed));
        QUEEN_TRY(const bool saved, save(tenant, changed));
        if (saved) {
            co_return {};
        }
        QUEEN_TRY(queue, find(tenant, changed.name));
        if (!queue) {
            co_return fail(no_such_queue());
        }
    }
    co_return fail(kRequestThrottled, "Other requests keep changing the queue.");
}

Task<Result<bool>> Queues::remove(std::string_view tenant, std::string_view name) {
    // A full disk rejects this, and must not fail the delete that frees it.
    std::ignore = co_await broker::keep_deleted(engine_, tenant, name);
    auto existed = co_await broker::delete_queue(engine_, tenant, name);
    forget(tenant, name);
    co_return existed;
}

void Queues::forget(std::string_view tenant, std::string_view name) {
    const std::lock_guard lock(mutex_);
    ++changes_;
    counts_.erase(queue_key(tenant, name));
    cache_.erase(queue_key(tenant, name));
}

} // namespace queen::sqs
