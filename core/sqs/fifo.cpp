#include "sqs/fifo.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "broker/kv/kv.hpp"
#include "broker/peers/switches.hpp"
#include "model/names.hpp"
#include "sqs/state.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

using broker::PushStatus;

/// A deduplication id has no spaces.
constexpr std::string_view kPurgeMark = " purged:";

/// The key that remembers the first send with a deduplication id, as "MESSAGE_ID GROUP".
broker::KvOp claim_for(const Queue& queue, const broker::PushItem& item) {
    static Uuid7 ids;
    broker::KvOp key;
    key.ns = kStateNamespace;
    key.key = "sent/" + to_string(queue.id) + "/" + item.transaction_id;
    key.value = json::quoted(to_string(ids.next()) + ' ' + item.partition);
    key.ttl = kDeduplicationWindow;
    return key;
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
    if (!engine.switches.kv()) {
        co_return fail(
            Errc::unavailable,
            "Queue-wide deduplication needs the key-value store, which is switched off.");
    }
    std::vector<broker::KvOp> keys;
    for (const broker::PushItem& item : request.items) {
        keys.push_back(claim_for(queue, item));
    }
    QUEEN_TRY(const auto claims, engine.kv.claim(request.tenant, keys));

    // A repeat goes to the group of the first send, which rejects it unless that send has failed.
    broker::PushResults results(claims.size());
    broker::PushRequest routed{request.tenant, {}, request.hold, request.producer_sub};
    std::vector<std::size_t> positions;
    for (std::size_t i = 0; i < claims.size(); ++i) {
        QUEEN_TRY(const auto document, json::Document::parse(claims[i]));
        const std::string_view claim = document.root().string();
        const std::size_t space = claim.find(' ');
        results[i].status = PushStatus::duplicate;
        results[i].message_id = parse_uuid(claim.substr(0, space)).value_or(Uuid{});
        if (space != std::string_view::npos) { // a key without a group was stored with its message
            broker::PushItem& item = routed.items.emplace_back(request.items[i]);
            item.partition = claim.substr(space + 1);
            item.message_id = results[i].message_id;
            positions.push_back(i);
        }
    }
    QUEEN_TRY(auto pushed, broker::push(engine, routed));
    for (std::size_t n = 0; n < pushed.size(); ++n) {
        if (!pushed[n].message_id.known()) {
            pushed[n].message_id = results[positions[n]].message_id;
        }
        results[positions[n]] = std::move(pushed[n]);
    }
    co_return results;
}

} // namespace queen::sqs
