#pragma once
#include "base/result.hpp"

#include <queen/plugin/types.hpp>

#include <string>
#include <string_view>

namespace queen {

inline constexpr std::string_view kQueueModeGroup = "__QUEUE_MODE__"; ///< group of the group-less
inline constexpr std::string_view kDefaultPartition = "Default";
inline constexpr std::string_view kDefaultTenant = "00000000-0000-0000-0000-000000000001";
/// Follows the name of a queue in that of the queue for its failure notices.
inline constexpr std::string_view kNoticeSuffix = "$failures";
inline constexpr char kKeySeparator = '\x1f'; ///< between tenant and queue in every key in memory
inline constexpr std::size_t kMaxNameBytes = 255;
inline constexpr std::size_t kMaxNamesBytes = 447; ///< tenant + queue + max(group, partition)
inline constexpr std::size_t kMaxTransactionIdBytes = 65535;

/// Validates a name. The same rule applies in a path, a query and a body: 1 to 255 bytes of UTF-8,
/// no control characters, and not "." or "..". The error message names `field`.
/// @errors invalid_argument; name_too_long
Result<void> check_name(std::string_view field, std::string_view name);

/// The budget over names used together: the index row must hold them.
/// @errors name_too_long
Result<void> check_names_fit(std::string_view tenant, std::string_view queue,
                             std::string_view group_or_partition);

/// Validates a transaction id: 1 to 65,535 bytes of UTF-8 without control characters.
/// @errors invalid_argument, also for an id that is too long, which is never truncated
Result<void> check_transaction_id(std::string_view field, std::string_view id);

/// tenant 0x1f queue: key of gates, marks and every other map over queues.
std::string queue_key(std::string_view tenant, std::string_view queue);

/// The part of a partition's name before its first hyphen, by which reports group partitions. Empty
/// if the name has no hyphen.
inline std::string_view partition_prefix(std::string_view name) noexcept {
    const std::size_t end = name.find('-');
    return name.substr(0, end == std::string_view::npos ? 0 : end);
}

} // namespace queen
