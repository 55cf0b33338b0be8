// Arguments and errors of the functions in sql/functions/kv/kv.sql and sql/functions/kv/locks.sql.
#pragma once
#include "broker/kv/kv_op.hpp"
#include "store/query.hpp"

namespace queen::broker {

/// The SQLSTATE of a failed required condition.
inline constexpr std::string_view kKvConflictState = "QKV00";

std::string encode_op(const KvOp& op);
std::string encode_ops(std::span<const KvOp> ops);
std::string encode_ops(std::span<const LockOp> ops);
store::Growth growth_of(std::span<const KvOp> ops);

/// Turns a failed required condition into an outcome, and returns any other error unchanged.
Result<KvOutcome> read_kv_conflict(const Error& error);

} // namespace queen::broker
