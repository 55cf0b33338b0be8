#include "broker/dead_letters/exhausted.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "broker/messages/errors.hpp"
#include "broker/queues/redrive_origin.hpp"
#include "broker/transactions/transaction.hpp"
#include "model/encrypted_error.hpp"
#include "model/encryption.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <deque>

namespace queen::broker {
namespace {

using namespace store;

/// Keeps pops from spinning on a message that cannot be read. A guess.
constexpr std::chrono::seconds kDrainRetryPause{5};

struct Destination {
    std::optional<std::string> redrive_queue;
    std::vector<std::string> errors; ///< the last one of each message; empty for none
};
const Query<Destination(Tenant, Text queue, Uuid partition, Text group, std::vector<Offset>)>
    kDestination{"redrive_queue",
                 "select queen.open_redrive_queue_v1($1, $2), queen.log_last_errors_v1($3, $4, $5)",
                 {.lane = Lane::ack, .repeat = Repeat::once}};

std::vector<Offset> exhausted_offsets(const ClaimedPartition& batch) {
    std::vector<Offset> offsets;
    for (const ClaimedSegment& segment : batch.segments) {
        for (std::uint32_t i = 0; i < segment.take; ++i) {
            offsets.emplace_back(segment.base.value() + segment.start + i);
        }
    }
    return offsets;
}

std::vector<AckItem> acks_of(const Exhausted& messages, AckStatus status,
                             std::span<const std::string> errors, const Cipher* cipher) {
    std::vector<AckItem> items;
    for (const ClaimedSegment& segment : messages.batch.segments) {
        const auto decoded = segment.decode();
        for (std::uint32_t i = 0; i < segment.take; ++i) {
            const std::string& last_error = errors[items.size()];
            AckItem& item = items.emplace_back();
            item.partition_id = to_string(messages.batch.partition_id);
            item.lease_id = messages.lease_id;
            item.offset = Offset{segment.base.value() + segment.start + i};
            item.status = status;
            item.redriven = status == AckStatus::completed;
            item.error_type = last_error.empty() ? "MaxDeliveriesReached" : "";
            if (const Frame* frame = decoded ? (*decoded)->at(segment.start + i) : nullptr) {
                item.task = task_of(*frame, cipher);
            }
            if (status == AckStatus::dlq) {
                item.error = formatted("maxDeliveries reached after {}{}{}", segment.attempt,
                                       segment.attempt == 1 ? " delivery" : " deliveries",
                                       last_error.empty() ? "" : "; last error: " + last_error);
                item.delay = kDrainRetryPause;
            }
        }
    }
    return items;
}

/// Holds what the pushes of a redrive refer to.
struct Storage {
    std::deque<std::string> strings;
    std::vector<std::shared_ptr<const DecodedSegment>> segments;
};

/// @return nullopt if a message cannot be read, or the names are not valid
std::optional<TransactionRequest> redrive_of(const Exhausted& messages, const std::string& target,
                                             std::span<const std::string> errors,
                                             const Cipher* cipher, Storage& storage) {
    const ClaimedPartition& batch = messages.batch;
    if (!check_name("queue", target) ||
        !check_names_fit(messages.tenant, target, batch.partition)) {
        return std::nullopt;
    }
    TransactionRequest request;
    request.tenant = messages.tenant;
    for (const ClaimedSegment& segment : batch.segments) {
        const auto decoded = segment.decode();
        if (!decoded || (*decoded)->frames.size() < std::size_t{segment.start} + segment.take) {
            return std::nullopt;
        }
        const auto& frames = storage.segments.emplace_back(*decoded)->frames;
        for (std::uint32_t i = segment.start; i < segment.start + segment.take; ++i) {
            const Frame& frame = frames[i];
            const auto payload =
                decrypt(frame.payload, frame.encrypted, cipher, storage.strings.emplace_back());
            if (!payload) {
                return std::nullopt;
            }
            const Content content = detach_headers(*payload);
            const auto earlier = origin_in(content.headers).value_or(RedriveOrigin{}).deliveries;
            const auto headers =
                with_origin(content.headers, {batch.queue, earlier + segment.attempt,
                                              errors[request.pushes.size()]});
            // The ack makes the move happen once, so the id only has to be new.
            request.pushes.push_back({.queue = target,
                                      .partition = batch.partition,
                                      .transaction_id = formatted(
                                          "redrive:{}:{}:{}", messages.lease_id,
                                          to_string(batch.partition_id), segment.base.value() + i),
                                      .payload = storage.strings.emplace_back(attach_headers(
                                          content.payload, headers, content.options)),
                                      .trace_id = frame.trace_id,
                                      .producer_sub = frame.producer_sub,
                                      .message_id = frame.message_id,
                                      .always_encrypt = frame.encrypted,
                                      .job = {.priority = segment.priority}});
        }
    }
    for (AckItem& item : acks_of(messages, AckStatus::completed, errors, cipher)) {
        request.acks.push_back({std::move(item), std::string(messages.group)});
    }
    return request;
}

} // namespace

Task<Result<void>> remove_exhausted(Database& database, Acks& acks, Transactions& transactions,
                                    const Cipher* cipher, Exhausted messages) {
    const ClaimedPartition& batch = messages.batch;
    QUEEN_TRY(Destination found,
              database.run(kDestination(messages.tenant, batch.queue, batch.partition_id,
                                        messages.group, exhausted_offsets(batch))));
    bool was_encrypted = false;
    for (std::string& error : found.errors) {
        was_encrypted = was_encrypted || error.starts_with(kEncryptedError);
        error = readable_error(error, cipher);
    }
    const std::string target = found.redrive_queue.value_or("");
    Storage storage;
    auto redrive =
        target.empty() ? std::nullopt : redrive_of(messages, target, found.errors, cipher, storage);
    if (redrive) {
        for (PushItem& push : redrive->pushes) { // its headers have the last error
            push.always_encrypt = push.always_encrypt || (was_encrypted && cipher != nullptr);
        }
        const auto moved = co_await transactions.run(*redrive);
        if (moved.verdict == TransactionResult::Verdict::committed) {
            co_return Result<void>();
        }
        co_return fail(moved.error);
    }
    AckRequest request{std::string(messages.tenant), std::string(messages.group),
                       acks_of(messages, AckStatus::dlq, found.errors, cipher)};
    std::vector<AckItem*> items;
    for (AckItem& item : request.items) {
        items.push_back(&item);
    }
    QUEEN_CHECK(encrypt_errors(database, cipher, std::move(items)));
    const auto results = co_await acks.ack(request);
    for (const AckItemResult& result : results) {
        if (!result.success) {
            co_return fail(result.cause.value_or(Errc::conflict), result.error);
        }
    }
    co_return Result<void>();
}

} // namespace queen::broker
