// store/pg/answers.hpp - from the procedures' answers to the values of the Store port. Pure
// functions over decoded rows and JSON text.
#pragma once
#include "ports/store.hpp"
#include "store/pool/rows.hpp"

#include <string_view>
#include <vector>

namespace queen::store {

/// The segments of a committed transaction, in input order.
/// @errors internal: the answer is not what the contract between our SQL and our C++ says; so below
Result<std::vector<PushOutcome>> read_push(std::string_view json, std::size_t segments);

Result<HashAckOutcome> read_hash_ack(std::string_view json);
Result<RenewOutcome> read_renew(std::string_view json);

} // namespace queen::store
