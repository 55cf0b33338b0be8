#include "replay/attempts.hpp"

#include "base/text/text.hpp"

#include <algorithm>
#include <numeric>
#include <unordered_map>

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;
using std::chrono::microseconds;
using EventKind = DeliveryEvent::Kind;

bool is_delivery(const DeliveryEvent& event) {
    return event.kind == EventKind::delivered || event.kind == EventKind::consumed;
}

bool states_duration(const Attempt& attempt) {
    return attempt.ack != nullptr && attempt.ack->duration_ms >= 0;
}

/// Applies the acks that name a lease, or else those that do not. An ack without an offset ends the
/// first attempts that have none yet. Brokers' clocks differ, so times are not compared.
void match_acks(std::vector<Attempt>& attempts, std::span<const DeliveryEvent> events,
                bool by_lease) {
    const auto place = [by_lease](const Attempt& attempt) {
        return std::tuple(attempt.delivery->partition_id, by_lease ? attempt.delivery->lease : 0,
                          attempt.offset);
    };
    std::ranges::sort(attempts, {}, [&](const Attempt& attempt) {
        return std::pair(place(attempt), attempt.delivery->at);
    });
    std::map<std::pair<Uuid, std::uint32_t>, std::int64_t> reached; // by acks without an offset
    for (const DeliveryEvent& ack : events) {
        if (is_delivery(ack) || (ack.lease != 0) != by_lease) {
            continue;
        }
        std::int64_t named = ack.offset;
        std::int64_t& from = named >= 0 ? named : reached[{ack.partition_id, ack.lease}];
        const std::tuple last(ack.partition_id, ack.lease, named >= 0 ? named : INT64_MAX);
        auto next = std::ranges::lower_bound(
            attempts, std::tuple(ack.partition_id, ack.lease, from), {}, place);
        for (auto left = ack.messages; left > 0 && next != attempts.end() && place(*next) <= last;
             ++next) {
            if (next->ack == nullptr) {
                next->ack = &ack;
                from = next->offset;
                --left;
            }
        }
    }
}

struct PoppedBatch {
    WallTime ended{};
    std::int64_t messages = 0, partitions = 0;
    Uuid last_partition;
};
using PoppedBatches =
    std::map<std::pair<WallTime, std::uint32_t>, PoppedBatch>; ///< by time and lease

PoppedBatches batches_of(std::span<const Attempt> attempts) {
    PoppedBatches batches;
    for (const Attempt& attempt : attempts) {
        const DeliveryEvent& delivery = *attempt.delivery;
        PoppedBatch& batch = batches[{delivery.at, delivery.lease}];
        batch.ended = std::max(
            {batch.ended, delivery.at, attempt.ack != nullptr ? attempt.ack->at : delivery.at});
        ++batch.messages;
        batch.partitions +=
            std::exchange(batch.last_partition, delivery.partition_id) != delivery.partition_id ? 1
                                                                                                : 0;
    }
    return batches;
}

/// The libraries state durations. Another consumer's time under lease is divided among its batch.
void add_times(std::vector<Attempt>& attempts) {
    const bool stated = std::ranges::any_of(attempts, states_duration);
    const PoppedBatches batches = stated ? PoppedBatches() : batches_of(attempts);
    for (Attempt& attempt : attempts) {
        const DeliveryEvent& delivery = *attempt.delivery;
        const DeliveryEvent* ack = attempt.ack;
        attempt.started = delivery.at;
        if (ack == nullptr || !ack->started) {
            continue;
        }
        if (!stated) {
            const PoppedBatch& batch = batches.at({delivery.at, delivery.lease});
            attempt.duration = (batch.ended - delivery.at) / batch.messages;
            continue;
        }
        attempt.duration = states_duration(attempt) ? ack->duration_ms * 1'000us
                                                    : std::max(ack->at - delivery.at, 0us);
        const WallTime latest = std::max(ack->at - attempt.duration, delivery.at);
        attempt.started = ack->wait_ms < 0
                              ? latest
                              : std::clamp<WallTime>(delivery.stored_at + ack->wait_ms * 1ms,
                                                     delivery.at, latest);
    }
}

} // namespace

DeliveryEvent read_event(json::Value event) {
    const auto number = [&](const char* name) {
        return event[name].integer().value_or(DeliveryEvent::kUnknown);
    };
    const auto small = [&](const char* name) { return static_cast<std::int32_t>(number(name)); };
    const auto& kinds = DeliveryEvent::kKindNames;
    return {.kind = static_cast<EventKind>(std::ranges::find(kinds, event["kind"].string()) -
                                           kinds.begin()),
            .priority = static_cast<std::uint8_t>(std::max(small("priority"), 0)),
            .started = event["started"].boolean().value_or(true),
            .lease = static_cast<std::uint32_t>(number("lease")),
            .partition_id = parse_uuid(event["partitionId"].string()).value_or(Uuid()),
            .offset = number("offset"),
            .messages = small("messages"),
            .duration_ms = small("durationMs"),
            .wait_ms = small("waitMs"),
            .delay_ms = small("delayMs"),
            .stored_at = WallTime(microseconds(number("storedAtUs"))),
            .at = WallTime(microseconds(number("atUs")))};
}

std::vector<Attempt> join_attempts(std::span<const DeliveryEvent> events) {
    std::vector<Attempt> all;
    for (const DeliveryEvent& event : events) {
        for (std::int64_t i = 0; is_delivery(event) && i < event.messages; ++i) {
            all.push_back(
                {&event, event.offset + i, event.kind == EventKind::consumed ? &event : nullptr});
        }
    }
    match_acks(all, events, true);
    match_acks(all, events, false);
    std::vector<Attempt> attempts;
    for (std::size_t i = 0; i < all.size(); ++i) {
        const bool is_last = i + 1 == all.size() || all[i + 1].message() != all[i].message();
        if (all[i].retried() ? all[i].ack->started : is_last) {
            attempts.push_back(all[i]);
        }
    }
    add_times(attempts);
    return attempts;
}

conformance::WorkerPool infer_workers(std::span<const Attempt> attempts, bool limited,
                                      bool acks_may_wait) {
    conformance::WorkerPool pool;
    std::vector<std::pair<WallTime, int>> changes;
    std::vector<microseconds> trips;
    for (const Attempt& attempt : attempts) {
        if (!states_duration(attempt)) {
            continue;
        }
        // Times are rounded to milliseconds, so a slot's jobs would seem to overlap.
        const microseconds busy = std::max(attempt.duration - 2ms, 1us);
        changes.insert(changes.end(), {{attempt.started, 1}, {attempt.started + busy, -1}});
        if (limited || attempt.ack->wait_ms >= 0) {
            trips.push_back(attempt.ack->at - attempt.duration -
                            (limited ? attempt.delivery->at : attempt.started));
        }
    }
    for (const auto& [pop, batch] : changes.empty() ? batches_of(attempts) : PoppedBatches()) {
        if (batch.ended > pop.first) {
            changes.insert(changes.end(), {{pop.first, 1}, {batch.ended, -1}});
            pool.batch = std::max(pool.batch, batch.messages);
            pool.partitions = std::max(pool.partitions, batch.partitions);
        }
    }
    std::ranges::sort(changes);
    std::int64_t busy = 0;
    for (const auto& [time, change] : changes) {
        pool.slots = std::clamp(busy += change, pool.slots, kMaxSlots);
    }
    if (!trips.empty()) { // the mean without the slowest hundredth, which an outage would dominate
        std::ranges::sort(trips);
        trips.resize(trips.size() - trips.size() / 100);
        pool.round_trip =
            std::max(std::accumulate(trips.begin(), trips.end(), 0us) / std::ssize(trips), 0us);
        if (acks_may_wait) {                 // the quickest have not waited
            constexpr auto kUsualWait = 3ms; // of an ack on which a slot depends
            pool.round_trip = std::min<Nanoseconds>(
                pool.round_trip, std::max(trips[trips.size() / 20], 0us) + kUsualWait);
        }
    }
    return pool;
}

} // namespace queen::bench::replay
