#include "sqs/fifo.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "broker/push/pending_limits.hpp"
#include "broker/transactions/transaction.hpp"
#include "model/names.hpp"
#include "sqs/state.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

using broker::PushItemResult;
using broker::PushStatus;
using Verdict = broker::TransactionResult::Verdict;

/// A deduplication id has no spaces.
constexpr std::string_view kPurgeMark = " purged:";

broker::TransactionRequest transaction_for(const Queue& queue, const broker::PushRequest& request,
                                           std::span<const std::size_t> items) {
    static Uuid7 ids;
    broker::TransactionRequest transaction;
    transaction.tenant = request.tenant;
    transaction.producer_sub = request.producer_sub;
    for (const std::size_t i : items) {
        broker::PushItem& push = transaction.pushes.emplace_back(request.items[i]);
        push.message_id = ids.next();
        broker::KvOp& key = transaction.kv.emplace_back();
        key.kind = broker::KvOp::Kind::put_if_absent;
        key.ns = kStateNamespace;
        key.key = "sent/" + to_string(queue.id) + "/" + push.transaction_id;
        key.value = json::quoted(to_string(push.message_id));
        key.ttl = kDeduplicationWindow;
        key.expect = 0;
        key.required = true;
    }
    return transaction;
}

PushItemResult duplicate_of(const Uuid& message_id) {
    PushItemResult result;
    result.status = PushStatus::duplicate;
    result.message_id = message_id;
    return result;
}

Error error_of(const broker::TransactionResult& result) {
    if (result.verdict != Verdict::kv_disabled) {
        return result.error;
    }
    return {Errc::unavailable,
            "Queue-wide deduplication needs the key-value store, which is switched off.",
            {}};
}

/// Stores `items`, whose transaction ids are distinct, and sets their results.
Task<Result<void>> store(broker::Engine& engine, const Queue& queue,
                         const broker::PushRequest& request, std::vector<std::size_t> items,
                         broker::PushResults& results) {
    // The partition may know an id that has no key: one from a native push, or from before a change
    // of DeduplicationScope. The transaction does not say which, so the rest goes one by one.
    std::size_t limit = items.size();
    while (!items.empty()) {
        const auto taken = std::span(items).first(std::min(limit, items.size()));
        auto transaction = transaction_for(queue, request, taken);
        QUEEN_AWAIT(const auto result, engine.transactions.run(transaction));
        if (result.verdict == Verdict::committed) {
            for (std::size_t n = 0; n < taken.size(); ++n) {
                PushItemResult& stored = results[taken[n]];
                stored.status = PushStatus::queued;
                stored.message_id = result.pushes[n].message_id;
                stored.offset = result.pushes[n].offset;
                stored.created_at = result.pushes[n].created_at;
            }
            items.erase(items.begin(), items.begin() + std::ssize(taken));
        } else if (const auto& conflict = result.kv.conflict) {
            const auto original = json::Document::parse(conflict->value);
            results[items.at(conflict->index)] = duplicate_of(
                parse_uuid(original ? original->root().string() : "").value_or(Uuid{}));
            items.erase(items.begin() + static_cast<std::ptrdiff_t>(conflict->index));
        } else if (result.verdict != Verdict::duplicate) {
            co_return fail(error_of(result));
        } else if (taken.size() > 1) {
            limit = 1;
        } else { // a plain push finds the original
            broker::PushRequest one{request.tenant, {}, request.hold, request.producer_sub};
            one.items.push_back(request.items[items.front()]);
            QUEEN_TRY(auto pushed, broker::push(engine, one));
            results[items.front()] = std::move(pushed.front());
            items.erase(items.begin());
        }
    }
    co_return {};
}

} // namespace

std::optional<std::string_view> read_token(Input& input, const std::string& name) {
    constexpr std::size_t kMaxLength = 128;
    const auto token = input.string(name);
    if (token && (token->empty() || token->size() > kMaxLength ||
                  !std::ranges::all_of(*token, [](char c) { return c > ' ' && c <= '~'; }))) {
        input.reject(invalid_value(name, *token,
                                   name + " can only include alphanumeric and punctuation "
                                          "characters. 1 to 128 in length."));
    }
    return token;
}

std::string to_transaction_id(const Queue& queue, std::string_view deduplication_id) {
    std::string id(deduplication_id);
    return queue.purged_at == 0 ? id : id.append(kPurgeMark) + std::to_string(queue.purged_at);
}

std::string_view to_deduplication_id(std::string_view transaction_id) {
    return transaction_id.substr(0, transaction_id.rfind(kPurgeMark));
}

std::string sequence_number(WallTime created_at, Offset offset) {
    constexpr std::int64_t kTenDigits = 10'000'000'000;
    const auto seconds = std::chrono::floor<std::chrono::seconds>(created_at.time_since_epoch());
    return std::to_string(seconds.count()) +
           std::to_string(kTenDigits + offset.value() % kTenDigits).substr(1);
}

Task<Result<broker::PushResults>> push_once(broker::Engine& engine, const Queue& queue,
                                            const broker::PushRequest& request) {
    const auto first_with_id = [&items = request.items](std::size_t i) {
        const auto first =
            std::ranges::find(items, items[i].transaction_id, &broker::PushItem::transaction_id);
        return static_cast<std::size_t>(first - items.begin());
    };
    QUEEN_CHECK(engine.pending_limits.admit(request));
    broker::PushResults results(request.items.size());
    std::vector<std::size_t> distinct;
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (first_with_id(i) == i) {
            distinct.push_back(i);
        }
    }
    QUEEN_CHECK(store(engine, queue, request, std::move(distinct), results));
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (const std::size_t first = first_with_id(i); first != i) {
            results[i] = results[first];
        }
    }
    co_return results;
}

} // namespace queen::sqs
