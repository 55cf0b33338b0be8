#pragma once
#include "base/result.hpp"
#include "broker/claims/pop_request.hpp"
#include "http/parsing/body_value.hpp"
#include "http/parsing/query.hpp"
#include "settings/settings.hpp"

#include <string_view>

namespace queen::http {

inline constexpr std::int32_t kMaxBatch = 10'000;     ///< messages a pop
inline constexpr std::int32_t kMaxPartitions = 1'000; ///< partitions a pop
inline constexpr std::int32_t kMaxLeaseSeconds = 86'400 * 7;

/// Where a pop looks, as its path says; names are checked.
struct PopTarget {
    broker::PopRequest::Shape shape;
    std::string_view tenant;
    std::string_view queue;     ///< wildcard and pinned
    std::string_view partition; ///< pinned
};

/// Reads the parameters of a pop. A malformed or out-of-range value is never replaced by a default:
/// it is an error that names the parameter and the allowed values. The exception is `timeout`,
/// which is capped at the configured maximum. With a `timeout` of 0 or less, the pop does not wait.
/// @errors invalid_argument, name_too_long
Result<broker::PopRequest> read_pop(const PopTarget& target, const Query& query,
                                    const settings::Settings& settings);

/// Reads the `next` object of an ack: the parameters of a pop, with `queue` and `partition` instead
/// of its path. The pop is in the ack's group and takes a lease.
/// @errors as read_pop
Result<broker::PopRequest> read_next_pop(BodyValue next, std::string_view tenant,
                                         std::string_view group,
                                         const settings::Settings& settings);

} // namespace queen::http
