#include "http/routing/queue_checks.hpp"

#include "base/text/text.hpp"
#include "broker/queues/queue_lookup.hpp"
#include "broker/transactions/transaction_request.hpp"

#include <algorithm>
#include <set>

namespace queen::http {
namespace {

using broker::QueueLookup;

/// The error does not name the queue, which the caller may not know.
Check check_found(const Call& call, QueueLookup::Names lookup) {
    const auto names = co_await lookup;
    if (!names && names.error().code != Errc::not_found) {
        co_return fail(names.error());
    }
    if (!names || !check_queues(call, *names)) {
        co_return fail(Errc::forbidden, "Insufficient permissions: an id in the request does not "
                                        "belong to an allowed queue");
    }
    co_return {};
}

Check check_partitions(const Call& call, std::vector<Uuid> ids) {
    co_return co_await check_found(call,
                                   call.engine().queue_lookup.of_partitions(call.tenant(), ids));
}

Check allow() {
    co_return {};
}

/// An invalid id becomes the nil UUID, which no partition has.
Uuid partition_of(const broker::AckItem& ack) {
    return parse_uuid(ack.partition_id).value_or(Uuid{});
}

std::vector<Uuid> partitions_of(const broker::TransactionRequest& request) {
    std::vector<Uuid> ids;
    ids.reserve(request.acks.size() + 1);
    for (const auto& ack : request.acks) {
        ids.push_back(partition_of(ack.item));
    }
    if (request.cycle) {
        ids.push_back(request.cycle->partition_id);
    }
    return ids;
}

/// Leaves out the leases of acks: an ack fails unless its lease covers its checked partition.
std::vector<std::string> other_leases_of(const broker::TransactionRequest& request) {
    std::set<std::string_view> ids(request.required_leases.begin(), request.required_leases.end());
    for (const auto& ack : request.acks) {
        ids.erase(ack.item.lease_id);
    }
    return {ids.begin(), ids.end()};
}

} // namespace

Check check_partition(const Call& call, Uuid id) {
    return call.queues().limited() ? check_partitions(call, {id}) : allow();
}

Check check_acks(const Call& call, std::span<const broker::AckItem> acks) {
    if (!call.queues().limited()) {
        return allow();
    }
    std::vector<Uuid> ids(acks.size());
    std::ranges::transform(acks, ids.begin(), partition_of);
    return check_partitions(call, std::move(ids));
}

Check check_leases(const Call& call, std::vector<std::string> ids) {
    if (!call.queues().limited() || ids.empty()) {
        co_return {};
    }
    co_return co_await check_found(call, call.engine().queue_lookup.of_leases(call.tenant(), ids));
}

Check check_lease(const Call& call, Uuid id) {
    return call.queues().limited() ? check_leases(call, {to_string(id)}) : allow();
}

Check check_dead_letters(const Call& call, std::span<const Uuid> ids) {
    if (!call.queues().limited() || ids.empty()) {
        return allow();
    }
    return check_found(
        call, call.engine().queue_lookup.of_dead_letters(call.tenant(), {ids.begin(), ids.end()}));
}

Check check_stream(const Call& call, Uuid query_id) {
    return call.queues().limited()
               ? check_found(call, call.engine().queue_lookup.of_stream(call.tenant(), query_id))
               : allow();
}

Check check_stream_named(const Call& call, std::string_view name) {
    return call.queues().limited()
               ? check_found(call, call.engine().queue_lookup.of_stream_named(call.tenant(), name))
               : allow();
}

Check check_transaction(const Call& call, const broker::TransactionRequest& request) {
    if (!call.may(auth::Level::read_write) && !(request.kv.empty() && request.positions.empty())) {
        co_return fail(Errc::forbidden,
                       "Insufficient permissions: keys and positions need the read-write role");
    }
    if (!call.queues().limited()) {
        co_return {};
    }
    if (!request.kv.empty()) {
        co_return fail(Errc::forbidden, "Insufficient permissions: the token is limited to some "
                                        "queues, and keys belong to the whole tenant");
    }
    QUEEN_CHECK(check_queues(call, request.pushes, &broker::PushItem::queue));
    QUEEN_CHECK(check_queues(call, request.timers, &broker::TimerOp::queue));
    QUEEN_CHECK(check_queues(call, request.positions, &broker::PositionOp::queue));
    QUEEN_CHECK(check_partitions(call, partitions_of(request)));
    QUEEN_CHECK(check_leases(call, other_leases_of(request)));
    if (request.cycle) {
        QUEEN_CHECK(check_stream(call, request.cycle->query_id));
    }
    co_return {};
}

} // namespace queen::http
