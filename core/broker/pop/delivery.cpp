#include "broker/pop/delivery.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/ack/ack_registry.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/pop_state.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/job_fields.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;
using Mode = ClaimedPartition::Mode;

/// Returns the positions, from 1, of the partitions that the lease still held.
const Query<std::vector<std::size_t>(std::vector<Uuid> partitions, Text group, Text lease_id)>
    kReleaseUndelivered{"release_undelivered",
                        "select queen.log_release_batches_v1($1, $2, $3)",
                        {.lane = Lane::ack}};

/// After a failure, the lease expires in its own time.
Task<> release_batches(PopContext& context, std::string tenant, std::string group,
                       std::string lease_id, std::vector<ClaimedPartition> batches) {
    std::vector<Uuid> ids;
    for (ClaimedPartition& batch : batches) {
        ids.push_back(batch.partition_id);
        batch.segments.clear();
    }
    const auto released = co_await context.database.run(kReleaseUndelivered(ids, group, lease_id));
    for (std::size_t i = 0; released && i < released->size(); ++i) {
        const ClaimedPartition& batch = batches.at((*released)[i] - 1);
        context.activity->pop.given_back.add();
        context.announcer.freed(tenant, batch.queue, batch.partition, batch.partition_id, group,
                                false);
    }
}

std::vector<OffsetRange> offsets_of(const ClaimedPartition& batch) {
    std::vector<OffsetRange> ranges;
    for (const ClaimedSegment& segment : batch.segments) {
        const std::int64_t first = segment.base.value() + segment.start;
        if (ranges.empty() || ranges.back().last.value() + 1 != first) {
            ranges.push_back({Offset{first}});
        }
        ranges.back().last = Offset{first + segment.take - 1};
    }
    return ranges;
}

AckRegistry::Origin origin_of(std::string_view tenant, const ClaimedPartition& batch) {
    return {batch.mode != Mode::cumulative,
            batch.mode == Mode::shared ? std::optional(shared_queue_id(tenant, batch.queue))
                                       : std::nullopt,
            batch.queue, batch.partition};
}

std::string_view payload_of(const ClaimedSegment& segment, const Frame& frame, std::size_t index) {
    if (!segment.plaintexts.empty()) {
        return segment.plaintexts[index].value();
    }
    return frame.payload.empty() ? "null" : frame.payload;
}

template <class Visit>
Result<void> read_frames(const ClaimedSegment& segment, Visit visit) {
    const auto decoded = segment.decode();
    if (!decoded) {
        return fail(decoded.error());
    }
    const std::vector<Frame>& frames = (*decoded)->frames;
    const std::size_t end = std::size_t{segment.start} + segment.take;
    if (end > frames.size()) {
        return fail(Errc::corrupt,
                    formatted("the segment at offset {} has {} frames, the claim covers {}",
                              segment.base.value(), frames.size(), end));
    }
    for (std::size_t i = segment.start; i < end; ++i) {
        visit(frames[i], payload_of(segment, frames[i], i - segment.start),
              Offset{segment.base.value() + static_cast<std::int64_t>(i)});
    }
    return {};
}

std::string describe_damage(const ClaimedPartition& batch, const ClaimedSegment& segment,
                            const Error& error, bool auto_ack) {
    const auto first = segment.base.value() + segment.start;
    const auto problem = formatted("cannot read offsets {} to {} of queue {}, partition {}: {}",
                                   first, first + segment.take - 1, json::quoted(batch.queue),
                                   json::quoted(batch.partition), error.message);
    if (auto_ack) {
        return problem + ". autoAck has skipped these offsets; pop again to continue.";
    }
    return formatted("{}. To skip the segment, acknowledge the messages before it and run this in "
                     "PostgreSQL: SELECT queen.skip_segment_v1('{}', {});",
                     problem, to_string(batch.partition_id), segment.base.value());
}

/// Reads the options of a partition's messages. Neighbours mostly have the same ones.
class CarriedOptions {
public:
    void read(const std::string& stored) {
        if (stored != stored_) {
            stored_ = stored;
            fields_ = JobFields::of_members(stored);
            members_ = fields_.members();
        }
    }
    const std::string& task() const { return fields_.task; }
    const std::string& members() const { return members_; }

private:
    std::string stored_, members_;
    JobFields fields_;
};

bool contains(std::span<const OffsetRange> ranges, Offset offset) {
    return std::ranges::any_of(ranges, [offset](const OffsetRange& range) {
        return range.first <= offset && offset <= range.last;
    });
}

void count_expired_lease(const PopState& pop, std::string_view queue, std::string_view task) {
    const auto count_in = [&](metrics::TaskTable& table, std::string_view name) {
        table.add(pop.request.tenant, queue, {{{name, "LeaseExpired"}, {.failed = 1}}});
    };
    if (!task.empty()) {
        count_in(pop.context.activity->tasks, task);
    }
    if (metrics::counts_for_group(pop.request.group, task)) {
        count_in(pop.context.activity->groups, pop.request.group);
    }
}

} // namespace

Delivery::Delivery(std::unique_ptr<PopState> pop) : pop_(std::move(pop)) {}

Delivery::Delivery(Delivery&&) noexcept = default;

Delivery::~Delivery() {
    if (pop_ && !confirmed_) {
        release();
    }
}

const PopRequest& Delivery::request() const noexcept {
    return pop_->request;
}

const Delivery::Info& Delivery::info() const noexcept {
    return pop_->info;
}

std::string_view Delivery::lease_id() const noexcept {
    return pop_->request.auto_ack || pop_->partitions.empty() ? std::string_view() : pop_->lease_id;
}

std::size_t Delivery::partitions() const noexcept {
    return pop_->partitions.size();
}

Delivery::Partition Delivery::partition(std::size_t index) const {
    const ClaimedPartition& batch = pop_->partitions.at(index);
    std::size_t bytes = 0;
    for (const ClaimedSegment& segment : batch.segments) {
        bytes += segment.size() * segment.take / std::max(segment.frames, 1U);
    }
    return {batch.queue, batch.partition, batch.partition_id, batch.messages(), bytes};
}

std::vector<std::string> Delivery::read(std::size_t index,
                                        const std::function<void(const DeliveredMessage&)>& visit) {
    ClaimedPartition& batch = pop_->partitions.at(index);
    const Pop::Options& options = pop_->context.options;
    const bool auto_ack = pop_->request.auto_ack;
    hashes_.resize(partitions());
    hashes_[index].clear();
    std::vector<std::string> damage;
    CarriedOptions carried;
    for (ClaimedSegment& segment : batch.segments) {
        const auto done =
            read_frames(segment, [&](const Frame& frame, std::string_view payload, Offset offset) {
                const auto content = detach_headers(payload);
                carried.read(content.options);
                if (contains(batch.expired, offset)) {
                    count_expired_lease(*pop_, batch.queue, carried.task());
                }
                static const ClaimedJob kUntracked;
                const auto found = batch.jobs.find(offset);
                const ClaimedJob& job = found != batch.jobs.end() ? found->second : kUntracked;
                if (job.has_steps && !auto_ack) { // a job with steps is likely to wait again
                    pop_->context.held_messages.add({pop_->lease_id, batch.partition_id, offset},
                                                    frame);
                }
                visit({frame.message_id, frame.trace_id, frame.transaction_id, frame.producer_sub,
                       content.payload, content.headers, offset, segment.created_at,
                       segment.attempt + job.attempts, batch.last_delivery, segment.priority,
                       job.id, segment.failures + job.failures, job.has_steps, carried.members(),
                       segment.first_delivered_at, contains(batch.interrupted, offset)});
                if (!auto_ack && options.registry != nullptr) {
                    hashes_[index].push_back(hash_transaction_id(frame.transaction_id));
                }
            });
        segment.decoded.reset(); // the response has its own copy
        if (!done) {
            damage.push_back(describe_damage(batch, segment, done.error(), auto_ack));
            if (!auto_ack && batch.mode != Mode::shared) {
                break;
            }
        }
    }
    if (!damage.empty()) {
        pop_->context.activity->events.add(
            {pop_->request.tenant, batch.queue, metrics::QueueEvent::Kind::corrupt});
    }
    return damage;
}

void Delivery::confirm(std::size_t count) {
    release_from(count);
    confirmed_ = true;
    hashes_.resize(partitions());
    for (std::size_t i = 0; i < partitions(); ++i) {
        ClaimedPartition& batch = pop_->partitions[i];
        if (!hashes_[i].empty() && hashes_[i].size() == batch.messages()) {
            pop_->context.options.registry->remember(
                {pop_->request.tenant, batch.partition_id, pop_->request.group}, pop_->lease_id,
                offsets_of(batch), std::move(hashes_[i]), batch.lease_left,
                origin_of(pop_->request.tenant, batch));
        }
        batch.segments.clear(); // a slow client may keep the delivery alive for long
    }
    pop_->memory.reset();
}

void Delivery::release_from(std::size_t first) {
    auto& all = pop_->partitions;
    if (first >= all.size()) {
        return;
    }
    const auto from = all.begin() + static_cast<std::ptrdiff_t>(first);
    if (!pop_->request.auto_ack) {
        spawn(release_batches(pop_->context, pop_->request.tenant, pop_->request.group,
                              pop_->lease_id,
                              {std::make_move_iterator(from), std::make_move_iterator(all.end())}));
    }
    all.erase(from, all.end());
}

} // namespace queen::broker
