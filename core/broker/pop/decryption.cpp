#include "broker/pop/decryption.hpp"

#include "base/await.hpp"
#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "model/encryption.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <ranges>

namespace queen::broker {
namespace {

const store::Query<bool(Uuid partition, store::Text group, store::Text lease_id, Offset last)>
    kShortenBatch{"shorten_batch",
                  "select queen.log_shorten_batch_v1($1, $2, $3, $4)",
                  {.lane = store::Lane::ack}};

std::string held_back_scope(const PopState& pop) {
    const PopRequest& request = pop.request;
    return pop.key + '\n' + request.partition + '\n' + request.ns + '\n' + request.task + '\n' +
           request.group;
}

/// @return false if no key decrypts one of its claimed frames
bool decrypt_segment(ClaimedSegment& segment, const Cipher* cipher) {
    segment.decoded = segment.decode().value_or(nullptr);
    if (!segment.decoded || segment.start + segment.take > segment.decoded->frames.size()) {
        return true;
    }
    const auto frames = std::span(segment.decoded->frames).subspan(segment.start, segment.take);
    if (std::ranges::none_of(frames, &Frame::encrypted)) {
        return true;
    }
    std::string scratch;
    for (const Frame& frame : frames) {
        const auto payload = decrypt(frame.payload, frame.encrypted, cipher, scratch);
        segment.plaintexts.push_back(payload ? std::optional<std::string>(*payload) : std::nullopt);
    }
    return std::ranges::all_of(segment.plaintexts,
                               [](const auto& text) { return text.has_value(); });
}

Offset offset_in(const ClaimedSegment& segment, std::uint32_t index) {
    return Offset{segment.base.value() + segment.start + index};
}

/// The claimed frames of a segment from `first` to before `end`, counted from its first claimed
/// one.
ClaimedSegment part_of(ClaimedSegment segment, std::uint32_t first, std::uint32_t end) {
    segment.start += first;
    segment.take = end - first;
    if (auto& texts = segment.plaintexts; !texts.empty()) {
        texts.resize(end);
        texts.erase(texts.begin(), texts.begin() + first);
    }
    return segment;
}

/// Removes the messages that must not be delivered from a batch, and returns their offsets.
std::vector<Offset> take_undeliverable(ClaimedPartition& batch) {
    const bool is_ordered = batch.mode != ClaimedPartition::Mode::shared;
    std::vector<Offset> taken;
    for (const ClaimedSegment& segment : std::exchange(batch.segments, {})) {
        std::uint32_t first = 0; // of the messages that stay
        for (std::uint32_t i = 0; i <= segment.take; ++i) {
            const bool is_end = i == segment.take;
            if (is_end || (is_ordered && !taken.empty()) ||
                (!segment.plaintexts.empty() && !segment.plaintexts[i])) {
                if (first < i) {
                    batch.segments.push_back(part_of(segment, first, i));
                }
                if (!is_end) {
                    taken.push_back(offset_in(segment, i));
                }
                first = i + 1;
            }
        }
    }
    return taken;
}

bool is_shared_and_unreadable(const ClaimedPartition& batch) {
    return batch.mode == ClaimedPartition::Mode::shared &&
           std::ranges::all_of(batch.segments, [](const ClaimedSegment& segment) {
               return !segment.plaintexts.empty() &&
                      std::ranges::none_of(segment.plaintexts,
                                           [](const auto& text) { return text.has_value(); });
           });
}

AckItem ack_of(const PopState& pop, const ClaimedPartition& batch, Offset offset,
               AckStatus status) {
    AckItem item;
    item.partition_id = to_string(batch.partition_id);
    item.lease_id = pop.lease_id;
    item.offset = offset;
    item.status = status;
    return item;
}

Task<Result<void>> send_acks(const PopState& pop, std::vector<AckItem> items) {
    const AckRequest request{pop.request.tenant, pop.request.group, std::move(items)};
    const auto results = co_await pop.context.options.acknowledge(request);
    for (const AckItemResult& result : results) {
        if (!result.success) {
            co_return fail(result.cause.value_or(Errc::transient), result.error);
        }
    }
    co_return {};
}

/// A nack would end the lease of a cumulative batch, so one that has messages left is cut short.
Task<Result<void>> hold_back(const PopState& pop, ClaimedPartition& batch,
                             const std::vector<Offset>& offsets) {
    PopContext& context = pop.context;
    const PopRequest& request = pop.request;
    if (batch.mode == ClaimedPartition::Mode::cumulative && !batch.segments.empty()) {
        const Offset last{offsets.front().value() - 1};
        QUEEN_TRY(const bool is_held, context.database.run(kShortenBatch(
                                          batch.partition_id, request.group, pop.lease_id, last)));
        context.announcer.freed(request.tenant, batch.queue, batch.partition, batch.partition_id,
                                request.group, false);
        co_return is_held ? Result<void>() : fail(Errc::transient, ack_errors::kLostLease);
    }
    // Only individual messages keep the mark by which a broker with their key finds them.
    const bool is_marked = batch.mode != ClaimedPartition::Mode::cumulative;
    const auto time = context.held_back.add(
        {.queue_key = queue_key(request.tenant, batch.queue),
         .scope = held_back_scope(pop),
         .messages = is_marked ? std::ssize(offsets) : 1,
         .longest = is_marked ? Nanoseconds(std::chrono::hours(1)) : std::chrono::minutes(1)},
        context.clock.now());
    std::vector<AckItem> items;
    for (const Offset offset : offsets) {
        AckItem& item = items.emplace_back(ack_of(pop, batch, offset, AckStatus::postponed));
        item.delay = time;
        item.started = false;
        item.undecryptable = true;
    }
    co_return co_await send_acks(pop, std::move(items));
}

Task<Result<void>> settle_batch(const PopState& pop, ClaimedPartition& batch) {
    const std::vector<Offset> offsets = take_undeliverable(batch);
    if (!offsets.empty()) {
        pop.context.activity->events.add(
            {pop.request.tenant, batch.queue, metrics::QueueEvent::Kind::undecryptable});
        if (!batch.lease_left) { // the queue's row does not show that it has been encrypted
            co_return fail(
                Errc::undecryptable,
                formatted(
                    "autoAck has passed messages that no key decrypts, in queue {}, partition {}; "
                    "add their key to encryption.decryption_keys, and seek the group to offset {}",
                    json::quoted(batch.queue), json::quoted(batch.partition),
                    (batch.segments.empty() ? offsets.front()
                                            : offset_in(batch.segments.front(), 0))
                        .value()));
        }
        QUEEN_CHECK(hold_back(pop, batch, offsets));
    }
    if (!(pop.request.auto_ack || pop.sweeps) || !batch.lease_left || batch.segments.empty()) {
        co_return {};
    }
    std::vector<AckItem> items;
    for (const ClaimedSegment& segment : batch.segments) {
        for (std::uint32_t i = 0; i < segment.take; ++i) {
            AckItem& item =
                items.emplace_back(ack_of(pop, batch, offset_in(segment, i), AckStatus::completed));
            if (pop.sweeps) {
                item.status = AckStatus::postponed;
                item.started = false;
            }
        }
    }
    if (pop.sweeps) {
        batch.segments.clear();
    }
    co_return co_await send_acks(pop, std::move(items));
}

} // namespace

bool decrypt_batches(PopState& pop) {
    bool is_settled = !pop.sweeps || pop.partitions.empty();
    for (ClaimedPartition& batch : pop.partitions) {
        is_settled = is_settled && !(pop.request.auto_ack && batch.lease_left);
        for (ClaimedSegment& segment : batch.segments) {
            is_settled = decrypt_segment(segment, pop.context.options.cipher) && is_settled;
        }
    }
    return !is_settled;
}

Task<Result<void>> settle_batches(PopState& pop) {
    const bool sweeps_next = std::ranges::all_of(pop.partitions, is_shared_and_unreadable);
    // They run together, so that the acks of many partitions share their statements.
    std::vector<Task<Result<void>>> tasks;
    for (ClaimedPartition& batch : pop.partitions) {
        tasks.push_back(settle_batch(pop, batch));
    }
    auto results = co_await when_all(std::move(tasks));
    Result<void> all;
    for (auto&& [batch, settled] : std::views::zip(pop.partitions, results)) {
        if (!settled) {
            batch.segments.clear();
            all = std::move(settled);
        }
    }
    std::erase_if(pop.partitions,
                  [](const ClaimedPartition& batch) { return batch.segments.empty(); });
    pop.sweeps = sweeps_next;
    co_return all;
}

Result<void> check_held_back(const PopState& pop) {
    const HeldBack& held = pop.context.held_back;
    const SteadyTime now = pop.context.clock.now();
    if (!held.has_any(now) || !held.contains(held_back_scope(pop), now)) {
        return {};
    }
    return fail(Errc::undecryptable, "no configured key decrypts the waiting messages; add their "
                                     "key to encryption.decryption_keys");
}

} // namespace queen::broker
