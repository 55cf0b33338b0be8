// The errors with which log_transaction_v3 rolls a transaction back, and their texts for clients.
#pragma once
#include "broker/ack/failed_messages.hpp"
#include "broker/push/freed_ids.hpp"
#include "broker/transactions/prepared_transaction.hpp"

namespace queen::broker {

inline constexpr std::string_view kWrongEncryptionMode = "QFRM0";
inline constexpr std::string_view kWantsDeadLetters = "QDLQ0";

/// For kWrongEncryptionMode: groups of the layout, each with whether it must be encrypted.
std::vector<std::pair<std::size_t, bool>> wanted_modes(const Error& error);
/// For kWantsDeadLetters.
FailedMessages::Wanted wanted_messages(const Error& error);

/// The pushes that the error names as duplicates; none for any other error.
std::vector<RepeatedId> repeated_ids(const Error& error, const PreparedTransaction& transaction);

/// The result of a transaction that has ended with this error. It has no id.
TransactionResult rejection_of(Error error, const PreparedTransaction& transaction);
/// The result of a transaction in which some ack has no valid partition id. It has no id.
TransactionResult rejection_of_partition_ids(const TransactionRequest& request);

/// A name in quotes, shortened if it is very long.
std::string quoted_name(std::string_view name);

/// The SQLSTATE for messages whose jobs are unfinished.
inline constexpr std::string_view kJobsExist = "QJOB0";
/// Those messages, as positions in the request.
std::vector<std::size_t> existing_jobs(const Error& error, const PushLayout& layout);

} // namespace queen::broker
