#include "sqs/actions/receipts.hpp"

#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "model/names.hpp"
#include "sqs/actions/batch.hpp"

namespace queen::sqs {
namespace {

using broker::AckStatus;
using std::chrono::seconds;

ApiResult<broker::AckItem> read_ack(const Value& entry, const Queue& queue, AckStatus status) {
    Input input(entry);
    const auto handle = input.required("ReceiptHandle");
    std::optional<std::int64_t> timeout;
    if (status == AckStatus::extend) {
        input.required("VisibilityTimeout");
        timeout = input.integer("VisibilityTimeout", 0, kMaxVisibility.count());
    }
    const auto receipt = decode_receipt(handle, queue.id);
    if (!receipt) {
        input.reject({kReceiptHandleIsInvalid, "The input receipt handle \"" + excerpt(handle) +
                                                   "\" is not a valid receipt handle."});
    } else if (timeout && since_epoch<seconds>() + seconds(*timeout) >
                              receipt->received_at + kMaxVisibility + seconds(1)) {
        input.reject(invalid_value("VisibilityTimeout", std::to_string(*timeout),
                                   "Total VisibilityTimeout for the message is beyond the limit "
                                   "[43200 seconds]."));
    }
    return input.status().transform([&] {
        return timeout ? extension_of(*receipt, seconds(*timeout)) : completion_of(*receipt);
    });
}

ApiResult<Value> result_of(const broker::AckItemResult& ack, AckStatus status, const Value& entry,
                           const Queue& queue) {
    if (ack.cause) {
        return fail(ApiError(Error{*ack.cause, ack.error, {}}));
    }
    const auto handle = Input(entry).required("ReceiptHandle");
    if (status == AckStatus::extend && (!ack.success || ack.noop)) {
        return fail(invalid_value("ReceiptHandle", handle,
                                  "Message does not exist or is not available for visibility "
                                  "timeout change."));
    }
    // On a standard queue, an old handle succeeds and deletes nothing.
    if (!ack.success && queue.is_fifo()) {
        return fail(invalid_value("ReceiptHandle", handle, "The receipt handle has expired."));
    }
    return Value{};
}

/// On a standard queue, an old handle changes the visibility of the message's latest delivery.
Task<> extend_later_deliveries(Call& call, const broker::AckRequest& first,
                               std::vector<broker::AckItemResult>& acks) {
    broker::AckRequest request{first.tenant, first.group, {}};
    std::vector<std::size_t> positions;
    for (std::size_t i = 0; i < acks.size(); ++i) {
        if (!acks[i].success && !acks[i].cause) {
            request.items.emplace_back(first.items[i]).lease_id.clear();
            positions.push_back(i);
        }
    }
    if (positions.empty()) {
        co_return;
    }
    auto results = co_await call.engine.acks.ack(request);
    for (std::size_t i = 0; i < positions.size(); ++i) {
        acks[positions[i]] = std::move(results[i]);
    }
}

Task<ApiResult<Results>> acknowledge(Call& call, Entries entries, AckStatus status) {
    QUEEN_CHECK(call.queue->check_receivable());
    broker::AckRequest request{call.tenant, std::string(kQueueModeGroup), {}};
    Results results(entries.all.size());
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (auto ack = read_ack(entries.all[i], *call.queue, status)) {
            request.items.push_back(std::move(*ack));
        } else {
            results[i] = fail(std::move(ack.error()));
        }
    }
    if (request.items.empty()) {
        co_return results;
    }
    auto acks = co_await call.engine.acks.ack(request);
    if (status == AckStatus::extend && !call.queue->is_fifo()) {
        co_await extend_later_deliveries(call, request, acks);
    }
    auto next = acks.begin();
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (results[i]) {
            results[i] = result_of(*next++, status, entries.all[i], *call.queue);
        }
    }
    co_return results;
}

template <AckStatus status>
Task<ApiResult<Results>> acknowledge_as(Call& call, Entries entries) {
    return acknowledge(call, entries, status);
}

constexpr EntriesHandler kDelete = acknowledge_as<AckStatus::completed>;
constexpr EntriesHandler kChange = acknowledge_as<AckStatus::extend>;
constexpr auto kLevel = auth::Level::consume;

constexpr Action kReceiptActions[] = {
    {"DeleteMessage", kLevel, Action::Target::messages, single<kDelete>},
    {"DeleteMessageBatch", kLevel, Action::Target::messages, batch<kDelete>},
    {"ChangeMessageVisibility", kLevel, Action::Target::messages, single<kChange>},
    {"ChangeMessageVisibilityBatch", kLevel, Action::Target::messages, batch<kChange>},
};

} // namespace

broker::AckItem completion_of(const Receipt& receipt) {
    broker::AckItem ack;
    ack.partition_id = to_string(receipt.partition_id);
    ack.lease_id = to_string(receipt.lease_id);
    ack.offset = receipt.offset;
    return ack;
}

broker::AckItem extension_of(const Receipt& receipt, seconds timeout) {
    broker::AckItem ack = completion_of(receipt);
    ack.status = AckStatus::extend;
    ack.delay = timeout;
    return ack;
}

std::span<const Action> receipt_actions() {
    return kReceiptActions;
}

} // namespace queen::sqs
