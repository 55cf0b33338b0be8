#pragma once
#include "broker/transactions/transaction_request.hpp"
#include "http/parsing/body_object.hpp"

namespace queen::http {

/// Reads the `positions` array of a transaction's body. Errors are recorded in `root`.
std::vector<broker::PositionOp> read_position_ops(std::string_view tenant, BodyObject& root);

} // namespace queen::http
