// Validates the bodies of the stream routes. Each error names its field.
#pragma once
#include "broker/streams/streams.hpp"
#include "broker/transactions/transaction_request.hpp"

namespace queen::http {

struct CycleBody {
    broker::StreamCycle cycle;
    broker::TransactionRequest transaction;
    std::size_t state_ops = 0; ///< including those that a later one for the same key replaced
};

/// @errors invalid_argument, name_too_long
Result<broker::StreamQuery> read_stream_query(std::string_view body);

/// @errors invalid_argument, too_large
Result<broker::StateFilter> read_state_filter(std::string_view body);

/// @errors invalid_argument
Result<broker::StatePartitions> read_state_partitions(std::string_view body);

/// @errors invalid_argument, name_too_long, too_large
Result<broker::StreamClaim> read_stream_claim(std::string_view body);

/// Payloads are slices of `body`, which the transaction keeps alive.
/// @errors invalid_argument, name_too_long, too_large
Result<CycleBody> read_cycle(std::string_view tenant, std::shared_ptr<const std::string> body);

} // namespace queen::http
