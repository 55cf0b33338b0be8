// Validates the bodies of the stream routes. Each error names its field.
#pragma once
#include "broker/push/transaction.hpp"
#include "ports/stream_store.hpp"

namespace queen::http {

struct CycleBody {
    StreamCycle cycle;
    broker::TransactionRequest transaction;
    std::size_t state_ops = 0; ///< including those that a later one for the same key replaced
};

/// @errors invalid_argument, name_too_long
Result<StreamQuery> read_stream_query(std::string_view tenant, std::string_view body);

/// @errors invalid_argument, too_large
Result<StateFilter> read_state_filter(std::string_view tenant, std::string_view body);

/// @errors invalid_argument
Result<StatePartitions> read_state_partitions(std::string_view tenant, std::string_view body);

/// @errors invalid_argument, name_too_long, too_large
Result<StreamClaim> read_stream_claim(std::string_view tenant, std::string_view body);

/// Payloads are slices of `body`, which the transaction keeps alive.
/// @errors invalid_argument, name_too_long, too_large
Result<CycleBody> read_cycle(std::string_view tenant, std::shared_ptr<const std::string> body);

} // namespace queen::http
