#include "replay/observations.hpp"

#include "base/splitmix.hpp"

#include <algorithm>
#include <cmath>

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;
using std::chrono::microseconds;

microseconds within_a_recording(microseconds time) {
    return std::clamp<microseconds>(time, 0us, kMaxLength);
}

/// @param seed stands in for the jitter, which takes up to a fifth from a growing delay
microseconds retry_delay(const RetryPolicy& policy, const DeliveryEvent& ack, std::size_t earlier,
                         std::uint64_t seed) {
    if (ack.delay_ms >= 0 || ack.kind == DeliveryEvent::Kind::postponed) {
        return std::max(ack.delay_ms, 0) * 1ms;
    }
    const double growth = std::pow(policy.backoff, std::min(static_cast<double>(earlier), 100.0));
    const double jitter = policy.backoff > 1 ? static_cast<double>(splitmix(seed) % 200) : 0;
    const double delay =
        std::min(policy.delay_ms * growth, policy.max_ms > 0 ? policy.max_ms : INT32_MAX);
    return microseconds(std::llround(delay * (1'000 - jitter)));
}

void add_runs(Recording& recording, Arrival& arrival, std::span<const Attempt> attempts,
              const RetryPolicy& policy) {
    arrival.wait = within_a_recording(attempts.front().started.time_since_epoch() - arrival.time);
    arrival.first_run = static_cast<std::uint32_t>(recording.runs.size());
    for (std::size_t i = 0; i < attempts.size() && attempts[i].ack != nullptr;
         ++i, ++arrival.runs) {
        const DeliveryEvent& ack = *attempts[i].ack;
        Run& run = recording.runs.emplace_back(Run{within_a_recording(attempts[i].duration)});
        if (attempts[i].retried()) {
            const microseconds gap = i + 1 < attempts.size() ? attempts[i + 1].delivery->at - ack.at
                                                             : microseconds::max();
            run.retry_after = within_a_recording(
                std::min(gap, retry_delay(policy, ack, i, recording.runs.size())));
        }
    }
}

/// Only the logs show the part of the opening backlog that has been consumed since.
void add_consumed_backlog(ObservedPartition& partition, std::span<const Attempt> attempts,
                          WallTime opened) {
    constexpr std::uint32_t kUsualBytes = 100; // a guess
    const std::uint32_t bytes =
        partition.messages.empty() ? kUsualBytes : partition.messages.begin()->second.bytes;
    for (auto next = std::ranges::lower_bound(attempts, std::pair(partition.id, std::int64_t{0}),
                                              {}, &Attempt::message);
         next != attempts.end() && next->delivery->partition_id == partition.id; ++next) {
        if (const DeliveryEvent& delivery = *next->delivery;
            delivery.stored_at < opened && delivery.at >= opened) {
            partition.messages.insert(
                {next->message(), {delivery.stored_at, bytes, delivery.priority}});
        }
    }
}

/// The depth says how many messages are unfinished. They are taken to be the newest without an ack.
void add_partition(Recording& recording, ObservedPartition& partition, std::span<const Attempt> all,
                   const Observations& seen) {
    const auto first = std::ssize(recording.arrivals);
    std::int64_t unfinished = partition.pending + partition.processing;
    for (auto next = partition.messages.rbegin(); next != partition.messages.rend(); ++next) {
        const auto& [place, message] = *next;
        const std::span attempts(std::ranges::lower_bound(all, place, {}, &Attempt::message),
                                 std::ranges::upper_bound(all, place, {}, &Attempt::message));
        Arrival arrival{
            std::max<WallTime>(message.stored, seen.closed - kMaxLength).time_since_epoch(),
            static_cast<std::uint32_t>(recording.partitions.size()), message.bytes,
            message.priority};
        if (!attempts.empty()) {
            if (message.stored < seen.opened && attempts.front().delivery->at < seen.opened) {
                continue;
            }
            add_runs(recording, arrival, attempts, seen.retries);
        }
        arrival.open = !recording.finished(arrival) && unfinished-- > 0;
        if (arrival.wait || (arrival.open ? !partition.held : message.stored >= seen.opened)) {
            recording.arrivals.push_back(arrival);
        }
    }
    std::reverse(recording.arrivals.begin() + first, recording.arrivals.end());
}

/// Workers may have started after the first messages arrived.
microseconds first_start(const Recording& recording) {
    const Arrival& first = recording.arrivals.front();
    microseconds start = microseconds::max();
    for (const Arrival& arrival : recording.arrivals) {
        start = arrival.wait ? std::min(start, arrival.time + *arrival.wait) : start;
    }
    const bool known = (first.wait || first.open) && start != microseconds::max();
    return known && start > first.time + 100ms + recording.rules.delay + recording.rules.window
               ? start
               : first.time;
}

} // namespace

void add_observations(Recording& recording, Observations seen) {
    std::ranges::stable_sort(seen.events, {}, &DeliveryEvent::at);
    std::vector<Attempt> attempts = join_attempts(seen.events);
    for (auto& [name, partition] : seen.partitions) {
        const std::size_t before = recording.arrivals.size();
        add_consumed_backlog(partition, attempts, seen.opened);
        add_partition(recording, partition, attempts, seen);
        if (recording.arrivals.size() > before) {
            recording.partitions.push_back(name);
        }
    }
    if (recording.arrivals.empty()) {
        return;
    }
    std::ranges::stable_sort(recording.arrivals, {}, &Arrival::time);
    const microseconds origin = recording.arrivals.front().time;
    recording.opens = within_a_recording(
        std::max(first_start(recording), seen.opened.time_since_epoch()) - origin);
    recording.closes = within_a_recording(seen.closed.time_since_epoch() - origin);
    for (Arrival& arrival : recording.arrivals) {
        arrival.time -= origin;
    }

    std::erase_if(attempts,
                  [&](const Attempt& attempt) { return attempt.delivery->at < seen.opened; });
    const bool limited = recording.rules.limited();
    const bool acks_may_wait =
        recording.delivery == DeliveryMode::unordered && !recording.rules.keyed && !limited;
    const auto reported =
        std::exchange(recording.workers, infer_workers(attempts, limited, acks_may_wait));
    recording.workers_estimated = reported.slots == 0;
    if (reported.slots > 0) {
        recording.workers = {.slots = reported.slots,
                             .processes = reported.processes,
                             .round_trip = recording.workers.round_trip};
    }
}

} // namespace queen::bench::replay
