#pragma once
#include "base/result.hpp"
#include "broker/transactions/transaction_request.hpp"
#include "http/timers/timer_reader.hpp"

#include <expected>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

/// Pushed messages and acks of one transaction: it holds the locks of all its partitions until it
/// commits, so it is shorter than a push.
inline constexpr std::size_t kMaxTransactionItems = 10'000;

/// The body of a transaction. The answer has one element for each item, in the order of the
/// operations, whatever they are.
struct TransactionBody {
    enum class Kind { push, ack };
    broker::TransactionRequest request;
    std::vector<Kind> order; ///< each the next of its kind in `request`
    std::string_view kv{};   ///< the JSON array, not yet validated; empty if absent
};

/// Why a body cannot be run: about its timers in their words, else an error.
struct TransactionRefusal {
    Error error; ///< its message names operation and item
    std::optional<TimerRefusal> timers{};
};

/// Payloads are slices of `body`, byte for byte; the request keeps
/// `body` alive.
/// @errors invalid_argument, name_too_long; too_large
std::expected<TransactionBody, TransactionRefusal>
read_transaction(std::string_view tenant, std::shared_ptr<const std::string> body,
                 const settings::TimerSettings& timers, RequestCheck* check = nullptr);

} // namespace queen::http
