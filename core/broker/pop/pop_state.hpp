#pragma once
#include "base/burst_workers.hpp"
#include "base/response_budget.hpp"
#include "broker/candidates/source_threads.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/consumers.hpp"
#include "broker/pop/fill_wait.hpp"
#include "broker/pop/held_back.hpp"
#include "broker/pop/held_messages.hpp"
#include "broker/pop/keyed_queues.hpp"
#include "broker/pop/long_poll.hpp"
#include "broker/pop/pending_probe.hpp"
#include "broker/pop/pop.hpp"
#include "broker/pop/seeded_groups.hpp"
#include "broker/pop/shared_partitions.hpp"
#include "broker/pop/starvation_guard.hpp"
#include "model/names.hpp"
#include "model/uuid7.hpp"

#include <atomic>

namespace queen::broker {

/// The services and caches that all pops of a broker share.
struct PopContext : Pop::Services {
    bool paused() const { return options.paused && options.paused(); }

    const Pop::Options options;
    const std::shared_ptr<metrics::Activity> activity =
        metrics::Activity::or_own(options.activity, clock);
    BurstWorkers burst{workers, ticker, clock};
    const LongPoll long_poll{parking, workers, burst, ticker, clock, options.parked};
    PendingProbe probe{database, clock, activity->pop};
    StarvationGuard guard{database,
                          parking,
                          workers,
                          ticker,
                          clock,
                          options.starvation_limit,
                          options.withhold_limit,
                          options.warn};
    SeededGroups seeded{clock};
    SharedPartitions shared{database, announcer, workers, ticker, clock};
    Consumers consumers{clock};
    HeldMessages held_messages{};
    HeldBack held_back{};
    QueueConfigs configs{};
    KeyedQueues keyed_queues{database, clock};
    Uuid7 ids{};
    std::atomic<SteadyTime> next_warning{};
    SourceThreads source_threads{}; ///< is last, because its threads use the other members
};

/// One pop, across its polls and until its response is sent.
struct PopState {
    PopState(PopContext& common, PopRequest pop, std::string lease)
        : context(common), request(std::move(pop)), lease_id(std::move(lease)) {}

    /// The bytes that the batch can still take. The first call of a poll reserves their memory.
    std::int64_t byte_limit() {
        if (!memory && context.options.responses != nullptr) {
            max_bytes = memory.emplace(context.options.responses->reserve(max_bytes)).bytes();
        }
        return max_bytes;
    }

    PopContext& context;
    const PopRequest request;
    const std::string lease_id;
    const std::string key = queue_key(request.tenant, request.queue);
    const SteadyTime deadline = context.clock.now() + request.timeout;
    /// Of a wildcard pop, unless the guard is off.
    const std::shared_ptr<GroupWatch> watch =
        request.shape == PopRequest::Shape::wildcard
            ? context.guard.watch(request.tenant, request.queue, request.group)
            : nullptr;
    /// Of a waiting wildcard pop with `gather`.
    const GatheringGroups::Group gathering =
        request.shape == PopRequest::Shape::wildcard && request.wait && request.gather.count() > 0
            ? context.announcer.gathering().find_or_add(key, request.group, context.clock.now())
            : nullptr;
    std::int64_t max_bytes = context.options.max_bytes;
    std::optional<ResponseBudget::Reservation> memory; ///< from a claim until the pop parks or ends
    std::optional<SteadyTime> loading_until;  ///< when to stop waiting for a source that is loading
    std::vector<std::string> unpolled_queues; ///< of a discovery pop that waits for such a source
    FillWait fill{deadline, context.activity->pop};

    std::vector<ClaimedPartition> partitions;
    Delivery::Info info;
    bool conflation_known = false;  ///< a claim has set the conflation flags of `info`
    bool removed_exhausted = false; ///< in this poll; other messages may have waited behind them
    bool sweeps = false;            ///< the next claim only sorts messages out; see decryption.hpp
    bool abandoned = false;         ///< the client left before anything was taken
};

} // namespace queen::broker
