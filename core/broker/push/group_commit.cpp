#include "broker/push/group_commit.hpp"

#include "broker/push/dedup_cache.hpp"
#include "broker/push/lost_race.hpp"

#include <map>
#include <new>
#include <utility>

namespace queen::broker {
namespace {

using Status = PushOutcome::Status;

constexpr int kMaxLostRaces = 3;
constexpr std::string_view kLockNotAvailable = "55P03";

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

void mark_stored(FlushQueue::Flush& flush, FlushQueue::Segment& segment, Offset base) {
    for (const auto& part : segment.parts) {
        part.job->set_stored(part.group, base);
        base = Offset{base.value() + static_cast<std::int64_t>(part.size())};
    }
    flush.finished.splice(flush.finished.end(), segment.parts);
}

/// The other messages stay in the segment and are sent again.
void remove_duplicates(FlushQueue::Flush& flush, FlushQueue::Segment& segment,
                       const PushOutcome& outcome) {
    std::size_t frames = 0;
    std::size_t left = 0;
    for (auto next = segment.parts.begin(); next != segment.parts.end();) {
        const auto part = next++;
        part->job->set_duplicates(part->group, std::exchange(frames, frames + part->size()),
                                  outcome);
        left += part->size();
        if (part->size() == 0) {
            flush.finished.splice(flush.finished.end(), segment.parts, part);
        }
    }
    if (left == frames) {
        fail_parts(flush, segment, kBadResult);
    }
}

} // namespace

GroupCommit::GroupCommit(Store& store, Announcer& announcer, const Clock& clock,
                         Push::Options options, DedupCache* dedup)
    : store_(store), announcer_(announcer), clock_(clock), options_(std::move(options)),
      dedup_(dedup), encryption_(Encryption::or_none(options_.encryption)),
      packer_(options_.zstd_level, encryption_->cipher()), queue_(clock, options_) {}

void GroupCommit::add(const std::shared_ptr<PushJob>& job) {
    if (queue_.add(job)) {
        start_flushes();
        return;
    }
    for (std::size_t group = 0; group < job->groups(); ++group) {
        job->set_failed(group, kOverloaded);
        job->finish(group);
    }
}

void GroupCommit::start_flushes() {
    while (auto next = queue_.take()) {
        const auto flush = std::make_shared<Flush>(Flush{std::move(*next)});
        flush->statements.push_back(flush->partitions);
        run(flush);
    }
}

/// Sends the flush's next statement, or ends the flush.
void GroupCommit::run(const std::shared_ptr<Flush>& flush) {
    while (!flush->statements.empty()) {
        auto segments = pack(*flush, flush->statements.back());
        flush->statements.pop_back();
        if (segments.empty()) {
            continue;
        }
        store_.push(clock_.now() + options_.wait, std::move(segments), flush->mode,
                    [this, flush](const Result<std::vector<PushOutcome>>& outcomes) {
                        if (outcomes && outcomes->size() == flush->sent.size()) {
                            on_results(*flush, *outcomes);
                        } else {
                            on_error(*flush, outcomes ? kBadResult : outcomes.error());
                        }
                        run(flush);
                        start_flushes();
                    });
        return;
    }
    end(*flush);
}

std::vector<PushSegment> GroupCommit::pack(Flush& flush, std::span<Partition* const> partitions) {
    const auto expired = clock_.now() - options_.wait;
    std::vector<PushSegment> packed;
    std::vector<SegmentPacker::Part> parts;
    packed.reserve(partitions.size());
    flush.sent.clear();
    flush.sent.reserve(partitions.size());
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
            segment.form = SegmentForm{encryption_->wanted(tenant, parts.front().group.queue)};
        }
        try {
            packed.push_back(packer_.pack(tenant, parts, segment.form->encrypted));
        } catch (const std::bad_alloc&) {
            fail_parts(flush, segment, kOverloaded);
            continue;
        }
        auto& sent = flush.sent.emplace_back(Sent{partition, packed.back().hashes});
        if (dedup_ != nullptr) {
            packed.back().verified = sent.range =
                dedup_->verify(*partition->key, sent.hashes, packed.back().generated_ids);
        }
    }
    return packed;
}

void GroupCommit::end(Flush& flush) {
    queue_.release(flush);
    for (const auto& part : flush.finished) {
        part.job->finish(part.group);
    }
}

void GroupCommit::on_results(Flush& flush, const std::vector<PushOutcome>& outcomes) {
    std::map<std::pair<std::string_view, std::string_view>, std::vector<Arrival>> by_queue;
    std::size_t messages = 0;
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
        const auto& sent = flush.sent[i];
        const auto count = sent.hashes.size() / sizeof(TxnHash);
        messages += count;
        if (outcomes[i].status == Status::queued) {
            const auto& part = sent.partition->segment.parts.front();
            const auto& names = part.messages().group;
            by_queue[{part.job->tenant(), names.queue}].push_back(
                {names.partition, outcomes[i].partition_id, count});
        }
        on_result(flush, sent, outcomes[i]);
    }
    for (const auto& [queue, arrivals] : by_queue) {
        announcer_.arrived(queue.first, queue.second, plugin::Origin::push, arrivals);
    }
    flush.permit.completed(messages);
}

void GroupCommit::on_result(Flush& flush, const Sent& sent, const PushOutcome& outcome) {
    auto& segment = sent.partition->segment;
    const auto learn = [&] {
        return dedup_ != nullptr &&
               dedup_->learn(*sent.partition->key, sent.hashes, sent.range, outcome);
    };
    segment.mode = AppendMode::immediate;
    switch (outcome.status) {
    case Status::queued:
        learn();
        mark_stored(flush, segment, outcome.base);
        break;
    case Status::duplicate:
        learn();
        remove_duplicates(flush, segment, outcome);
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
    case Status::wrong_form: {
        const auto& part = segment.parts.front();
        const auto changed =
            encryption_->change(*segment.form, part.job->tenant(), part.messages().group.queue,
                                !segment.form->encrypted);
        if (!changed) {
            fail_parts(flush, segment, changed.error());
        }
        break;
    }
    }
}

void GroupCommit::on_error(Flush& flush, const Error& error) {
    const auto& sent = flush.sent;
    const bool permanent = error.code == Errc::store_failed || error.code == Errc::invalid_argument;
    if (permanent && sent.size() > 1) {
        // Halve the statement until the bad segment is alone.
        const auto first = flush.statements.size();
        flush.statements.resize(first + 2);
        for (std::size_t i = 0; i < sent.size(); ++i) {
            flush.statements[first + i % 2].push_back(sent[i].partition);
        }
        return;
    }
    for (const auto& one : sent) {
        auto& segment = one.partition->segment;
        if (error.sqlstate == kLockNotAvailable) {
            // The next attempt stores the partitions that are free and skips the others.
            segment.mode = AppendMode::immediate;
            fail_parts(flush, segment, kLocked, clock_.now() - options_.lock_wait);
        } else if (!lost_a_race(error) || ++segment.lost_races == kMaxLostRaces) {
            fail_parts(flush, segment, error);
        }
    }
}

} // namespace queen::broker
