#include "http/transactions/position_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "http/parsing/request_names.hpp"

#include <set>

namespace queen::http {
namespace {

// The limits of the Queen MQ API.
constexpr std::size_t kMaxPositionOps = 16'384;
constexpr std::size_t kMaxMetadataBytes = 4'096;

/// Each pair of queue and group takes one of the few thousand slots in PostgreSQL's lock table.
constexpr std::size_t kMaxScopes = 1'000;

Result<broker::PositionOp> read_position_op(std::string_view tenant, BodyValue value) {
    BodyObject object(
        value, {"queue", "partition", "consumerGroup", "offset", "metadata", "subscriptionMode"});
    broker::PositionOp op;
    op.queue = object.check(read_queue(object.required("queue")));
    op.partition = object.check(read_partition(object.string("partition")));
    op.group = object.check(read_group(object.required("consumerGroup")));
    object.check(check_fit(tenant, op.queue, op.group, op.partition));
    if (object["offset"].bytes() != "null") { // a missing offset must not delete the cursor
        op.offset = parse_int(object["offset"].bytes());
        if (op.offset.value_or(-1) < 0) {
            object.reject("offset must be null or a whole number, 0 or more");
        }
    }
    if (object["metadata"].given()) {
        const auto& metadata = op.metadata.emplace(object.string("metadata"));
        if (metadata.size() > kMaxMetadataBytes) {
            object.reject(formatted("metadata is longer than {} bytes", kMaxMetadataBytes));
        } else if (metadata.contains('\0')) {
            object.reject("metadata must not contain a NUL character");
        }
    }
    op.mode = object.string("subscriptionMode");
    if (!op.mode.empty() && op.mode != "all" && op.mode != "new") {
        object.reject(R"(subscriptionMode must be "all" or "new")");
    }
    return object.finish(std::move(op));
}

} // namespace

std::vector<broker::PositionOp> read_position_ops(std::string_view tenant, BodyObject& root) {
    std::vector<broker::PositionOp> ops;
    std::set<std::pair<std::string, std::string>> scopes;
    root.each("positions", kMaxPositionOps, [&](BodyValue element) {
        return read_position_op(tenant, element).transform([&](broker::PositionOp op) {
            scopes.emplace(op.queue, op.group);
            ops.push_back(std::move(op));
        });
    });
    if (scopes.size() > kMaxScopes) {
        root.reject(
            formatted("positions has more than {} pairs of queue and consumerGroup", kMaxScopes),
            Errc::too_large);
    }
    return ops;
}

} // namespace queen::http
