#include "broker/push/group_commit.hpp"

#include "base/await.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/push/append.hpp"
#include "broker/push/dedup_cache.hpp"
#include "broker/push/lost_race.hpp"
#include "broker/segment_cache.hpp"

#include <algorithm>
#include <map>
#include <new>
#include <utility>

namespace queen::broker {
namespace {

using Status = PushOutcome::Status;

constexpr int kMaxLostRaces = 3;

const Error kOverloaded{Errc::overloaded,
                        "too many messages are waiting to be stored; try again later"};
const Error kExpired{Errc::unavailable,
                     "the database did not accept the messages in time; try again"};
const Error kLocked{Errc::transient, "the partition is locked in the database; try again"};
const Error kBadResult{Errc::internal,
                       "the database returned a result that does not match the request"};

/// Fails the parts of a segment that arrived no later than `cutoff`.
void fail_parts(FlushQueue::Flush& flush, FlushQueue::Segment& segment, const Error& error,
                SteadyTime cutoff = SteadyTime::max()) {
    auto& parts = segment.parts;
    while (!parts.empty() && parts.front().job->arrived() <= cutoff) {
        parts.front().job->set_failed(parts.front().group, error);
        flush.finished.splice(flush.finished.end(), parts, parts.begin());
    }
}

void mark_stored(FlushQueue::Flush& flush, FlushQueue::Segment& segment,
                 const PushOutcome& outcome) {
    Offset base = outcome.base;
    for (const auto& part : segment.parts) {
        part.job->set_stored(part.group, base, outcome.created_at);
        base = Offset{base.value() + static_cast<std::int64_t>(part.size())};
    }
    flush.finished.splice(flush.finished.end(), segment.parts);
}

/// The other messages stay in the segment and are sent again.
void remove_duplicates(FlushQueue::Flush& flush, FlushQueue::Segment& segment,
                       const PushSegment& sent, const PushOutcome& outcome) {
    const auto places = original_places(sent, outcome);
    std::size_t frames = 0;
    std::size_t left = 0;
    for (auto next = segment.parts.begin(); next != segment.parts.end();) {
        const auto part = next++;
        part->job->set_duplicates(part->group, std::exchange(frames, frames + part->size()),
                                  outcome, places);
        left += part->size();
        if (part->size() == 0) {
            flush.finished.splice(flush.finished.end(), segment.parts, part);
        }
    }
    if (left == frames) {
        fail_parts(flush, segment, kBadResult);
    }
}

std::vector<RepeatedId> repeats_in(const FlushQueue::Segment& segment, const PushOutcome& outcome) {
    std::vector<RepeatedId> repeats;
    auto repeat = outcome.repeats.begin();
    std::size_t first_frame = 0;
    for (const auto& part : segment.parts) {
        const SegmentPacker::Part messages = part.messages();
        for (; repeat != outcome.repeats.end() && repeat->frame < first_frame + part.size();
             ++repeat) {
            const std::size_t item = messages.group.items[repeat->frame - first_frame];
            repeats.push_back({part.job->tenant(), &messages.items[item], repeat->first});
        }
        first_frame += part.size();
    }
    return repeats;
}

void count(metrics::Activity& activity, const PushRequest& request, const PushResults& results) {
    std::map<std::string_view, std::uint64_t> stored; ///< by queue
    std::uint64_t messages = 0, duplicates = 0;
    for (std::size_t i = 0; i < results.size(); ++i) {
        const bool queued = results[i].status == PushStatus::queued;
        stored[request.items[i].queue] += queued ? 1 : 0;
        messages += queued ? 1 : 0;
        duplicates += results[i].status == PushStatus::duplicate ? 1 : 0;
    }
    activity.push.messages.add(messages);
    activity.push.duplicates.add(duplicates);
    activity.push.failed.add(results.size() - messages - duplicates);
    for (const auto& [queue, queued] : stored) {
        activity.count(request.tenant, queue, {.push_requests = 1, .push_messages = queued});
    }
}

} // namespace

GroupCommit::GroupCommit(Dependencies dependencies, Options options)
    : with_(std::move(dependencies)), options_(options),
      packer_(options.zstd_level, with_.encryption.cipher()), queue_(with_.clock, options.limits) {}

Task<PushResults> GroupCommit::store(PushRequest& request) {
    with_.activity.push.requests.add();
    PushJob job(request, ids_, with_.clock.now());
    co_await suspend([this, &job](const Resume<void>& resume) {
        if (queue_.add(job, resume)) {
            start_flushes();
            return;
        }
        for (std::size_t group = 0; group < job.groups(); ++group) {
            job.set_failed(group, kOverloaded);
        }
        resume();
    });
    if (job.has_duplicates()) {
        co_await job.read_originals(with_.originals);
    }
    auto results = job.take_results();
    count(with_.activity, request, results);
    co_return results;
}

void GroupCommit::start_flushes() {
    while (auto flush = queue_.take()) {
        spawn(run(std::move(*flush)));
    }
}

Task<> GroupCommit::run(Flush flush) {
    bool suspended = false;
    // A flush is one statement, unless that has to be halved until a bad segment is alone.
    std::vector<Partitions> statements(1, flush.partitions);
    while (!statements.empty()) {
        Partitions partitions = std::move(statements.back());
        statements.pop_back();
        const auto sent = pack(flush, partitions);
        if (sent.empty()) {
            continue;
        }
        const auto outcomes = co_await with_.append(sent, flush.mode);
        suspended = true;
        if (outcomes) {
            std::size_t messages = 0;
            for (std::size_t i = 0; i < sent.size(); ++i) {
                if ((*outcomes)[i].status != Status::duplicate) {
                    apply(flush, *partitions[i], sent[i], (*outcomes)[i]);
                }
                messages += sent[i].count;
            }
            announce(sent, *outcomes);
            if (std::ranges::contains(*outcomes, Status::duplicate, &PushOutcome::status)) {
                co_await apply_duplicates(flush, partitions, sent, *outcomes);
            }
            flush.permit.completed(messages);
        } else if (is_permanent(outcomes.error()) && sent.size() > 1) {
            const auto middle = partitions.begin() + std::ssize(partitions) / 2;
            statements.emplace_back(middle, partitions.end());
            statements.emplace_back(partitions.begin(), middle);
        } else {
            for (auto* partition : partitions) {
                retry_or_fail(flush, partition->segment, outcomes.error());
            }
        }
    }
    queue_.release(flush);
    for (const auto& part : flush.finished) {
        if (part.job->finish_group()) {
            part.resume();
        }
    }
    if (suspended) { // otherwise the loop in start_flushes() is still running
        start_flushes();
    }
}

/// A segment for which an id has been freed is sent again as it is, which keeps its order.
Task<> GroupCommit::apply_duplicates(Flush& flush, const Partitions& partitions,
                                     std::span<const PushSegment> sent,
                                     std::span<const PushOutcome> outcomes) {
    std::vector<RepeatedId> repeats;
    std::vector<std::size_t> segment_of; ///< each of them
    for (std::size_t i = 0; i < sent.size(); ++i) {
        if (outcomes[i].status == Status::duplicate) {
            repeats.append_range(repeats_in(partitions[i]->segment, outcomes[i]));
            segment_of.resize(repeats.size(), i);
        }
    }
    const auto freed = co_await with_.originals.free(repeats);
    std::vector<bool> is_sent_again(sent.size());
    for (const std::size_t position : freed.value_or(std::vector<std::size_t>())) {
        is_sent_again[segment_of[position]] = true;
    }
    for (std::size_t i = 0; i < sent.size(); ++i) {
        if (outcomes[i].status != Status::duplicate || is_sent_again[i]) {
            continue;
        }
        if (freed) {
            apply(flush, *partitions[i], sent[i], outcomes[i]);
        } else {
            retry_or_fail(flush, partitions[i]->segment, freed.error());
        }
    }
}

/// Packs one segment for each partition, and removes the partitions that have nothing to send.
std::vector<PushSegment> GroupCommit::pack(Flush& flush, Partitions& partitions) {
    const auto expired = with_.clock.now() - options_.wait;
    std::vector<PushSegment> packed;
    std::vector<SegmentPacker::Part> parts;
    packed.reserve(partitions.size());
    for (auto* partition : partitions) {
        auto& segment = partition->segment;
        fail_parts(flush, segment, kExpired, expired);
        if (segment.parts.empty()) {
            continue;
        }
        parts.clear();
        for (const auto& part : segment.parts) {
            parts.push_back(part.messages());
        }
        const auto& tenant = segment.parts.front().job->tenant();
        if (!segment.form) {
            segment.form = SegmentForm{with_.encryption.wanted(tenant, parts.front().group.queue)};
        }
        try {
            packed.push_back(packer_.pack(tenant, parts, segment.form->encrypted));
        } catch (const std::bad_alloc&) {
            fail_parts(flush, segment, kOverloaded);
            continue;
        }
        if (auto& last = packed.back(); with_.dedup != nullptr) {
            last.verified = with_.dedup->verify(*partition->key, last.hashes, last.generated_ids);
        }
    }
    std::erase_if(partitions, [](const Partition* one) { return one->segment.parts.empty(); });
    return packed;
}

void GroupCommit::announce(std::span<const PushSegment> sent,
                           std::span<const PushOutcome> outcomes) const {
    std::map<std::pair<std::string_view, std::string_view>, std::vector<Arrival>> by_queue;
    for (std::size_t i = 0; i < sent.size(); ++i) {
        if (outcomes[i].status == Status::queued) {
            by_queue[{sent[i].tenant, sent[i].queue}].push_back(
                {sent[i].partition, outcomes[i].partition_id, sent[i].count, sent[i].top_priority});
        }
    }
    for (const auto& [queue, arrivals] : by_queue) {
        with_.announcer.arrived(queue.first, queue.second, plugin::Origin::push, arrivals);
    }
}

void GroupCommit::apply(Flush& flush, Partition& partition, const PushSegment& sent,
                        const PushOutcome& outcome) const {
    auto& segment = partition.segment;
    const auto learn = [&] {
        return sent.verified &&
               with_.dedup->learn(*partition.key, sent.hashes, *sent.verified, outcome);
    };
    segment.mode = AppendMode::immediate;
    switch (outcome.status) {
    case Status::queued:
        learn();
        if (with_.cache != nullptr) {
            with_.cache->written(
                {sent.tenant, sent.queue, sent.partition},
                {outcome.partition_id, outcome.base, outcome.created_at, outcome.server_start},
                sent.count, sent.blob);
        }
        mark_stored(flush, segment, outcome);
        break;
    case Status::duplicate:
        learn();
        remove_duplicates(flush, segment, sent, outcome);
        break;
    case Status::deferred:
        // Without new hashes for the cache, the database has to compare and index the rest.
        if (!learn() || (outcome.update.above.empty() && outcome.update.below.empty())) {
            segment.mode = AppendMode::waiting;
        }
        break;
    case Status::locked:
        segment.mode = AppendMode::waiting;
        break;
    case Status::wrong_form:
        if (const auto changed =
                with_.encryption.change(*segment.form, sent.tenant, sent.queue, !sent.encrypted);
            !changed) {
            fail_parts(flush, segment, changed.error());
        }
        break;
    }
}

void GroupCommit::retry_or_fail(Flush& flush, FlushQueue::Segment& segment,
                                const Error& error) const {
    if (error.sqlstate == kLockNotAvailable) {
        // The next attempt stores the partitions that are free and skips the others.
        segment.mode = AppendMode::immediate;
        fail_parts(flush, segment, kLocked, with_.clock.now() - options_.lock_wait);
    } else if (!lost_a_race(error) || ++segment.lost_races == kMaxLostRaces) {
        fail_parts(flush, segment, error);
    }
}

} // namespace queen::broker
