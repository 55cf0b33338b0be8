#pragma once
#include "http/kv/fields.hpp"
#include "ports/kv_store.hpp"

namespace queen::http::kv {

Validated<std::vector<LockOp>> read_lock_ops(std::string_view body);

} // namespace queen::http::kv
