#include "broker/messages/deliveries.hpp"

#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "broker/messages/errors.hpp"
#include "broker/messages/message_queries.hpp"
#include "store/database.hpp"

#include <span>

namespace queen::broker {
namespace {

using namespace store;

struct DeliveryState {
    Offset offset;
    UnfinishedDelivery delivery;      ///< without attempts if it was never delivered
    std::optional<WallTime> first_at; ///< known only with individual acks
    bool next;                        ///< it can be finished without finishing another message
};

/// Returns the state of those messages that are stored and that the group has not finished.
const Query<std::vector<DeliveryState>(Tenant, Uuid partition, Text group, std::span<const Offset>)>
    kInspect{"deliveries", "select * from queen.log_deliveries_v1($1, $2, $3, $4)", kRead};

} // namespace

Task<Result<Offset>> dead_letter_message(Engine& engine, std::string_view tenant,
                                         const MessageAddress& address, std::string group,
                                         std::string reason) {
    QUEEN_TRY(const auto found, find_message(engine.database, tenant, address));
    if (!found || !found->segment) {
        co_return fail(Errc::not_found, "Message not found");
    }
    const std::span offset(&found->offset, 1);
    QUEEN_TRY(const auto states,
              engine.database.run(kInspect(tenant, address.partition_id, group, offset)));
    if (states.empty()) {
        co_return fail(Errc::conflict,
                       "the group has finished this message, or does not read its partition");
    }
    // In a cumulative queue, the ack would also complete the messages before it.
    if (!states.front().next) {
        co_return fail(Errc::conflict, "the group has not reached this message");
    }

    AckRequest request{std::string(tenant), std::move(group), {}};
    AckItem& item = request.items.emplace_back();
    item.partition_id = to_string(address.partition_id);
    item.offset = found->offset;
    item.status = AckStatus::dlq;
    item.error = reason.empty() ? "dead-lettered by an operator" : std::move(reason);
    QUEEN_CHECK(encrypt_errors(engine, std::vector{&item}));
    const auto results = co_await engine.acks.ack(request);
    if (const AckItemResult& result = results.front(); !result.success) {
        co_return fail(result.cause.value_or(Errc::conflict), result.error);
    }
    co_return found->offset;
}

} // namespace queen::broker
