#pragma once
#include "broker/kv/kv_op.hpp"
#include "http/kv/fields.hpp"

namespace queen::http::kv {

struct Limits {
    std::size_t ops;
    std::size_t keys;
    bool prefix_reads;
};
inline constexpr Limits kCallLimits{256, kMaxKeysPerCall, true};
/// Lower, because a transaction holds partition locks while it runs the operations.
inline constexpr Limits kTransactionLimits{64, 256, false};

Validated<std::vector<broker::KvOp>> read_ops(std::string_view body, const Limits& limits);

/// Reads a request whose path names the key. The body may be empty.
Validated<broker::KvOp> read_single_op(broker::KvOp::Kind kind, std::string_view ns,
                                       std::string_view key, std::string_view body);

struct ListRequest {
    broker::KvOp page;
    bool include_expired = false;
};
Validated<ListRequest> read_list(std::string_view body);

} // namespace queen::http::kv
