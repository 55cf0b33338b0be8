#pragma once
#include "http/parsing/body_object.hpp"
#include "ports/transaction_store.hpp"

namespace queen::http {

/// Reads the `positions` array of a transaction's body. Errors are recorded in `root`.
std::vector<PositionOp> read_position_ops(std::string_view tenant, BodyObject& root);

} // namespace queen::http
