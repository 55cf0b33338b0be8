#pragma once
#include "ports/transaction_store.hpp"

namespace queen::http {

/// Reads the `positions` array of a transaction's body.
/// @errors invalid_argument, name_too_long, too_large
Result<std::vector<PositionOp>> read_position_ops(std::string_view tenant, std::string_view body);

} // namespace queen::http
