#pragma once
#include "base/clock.hpp"
#include "base/result.hpp"

#include <optional>
#include <string>
#include <string_view>

namespace queen {

/// Where a group begins on first contact.
struct Subscription {
    enum class Mode { all, fresh, from } mode = Mode::all;
    std::optional<WallTime> from; ///< with Mode::from

    std::string_view sql_mode() const noexcept; ///< 'all' or 'new': p_sub_mode
    std::string sql_from() const;               ///< '' or ISO time: p_sub_from
};

/// Parses subscriptionMode and subscriptionFrom. The mode is `all` or `new` (also spelled new-only,
/// new_only and newonly). `from` is empty, `now` (the same as mode `new`), or a time that
/// parse_time accepts, which overrides the mode. An invalid value is an error and never falls back
/// to all messages.
/// @errors invalid_argument
Result<Subscription> parse_subscription(std::string_view mode, std::string_view from,
                                        Subscription::Mode fallback);

} // namespace queen
