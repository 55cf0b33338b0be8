#pragma once
#include "broker/kv/kv_op.hpp"
#include "http/kv/fields.hpp"

namespace queen::http::kv {

Validated<std::vector<broker::LockOp>> read_lock_ops(std::string_view body);

} // namespace queen::http::kv
