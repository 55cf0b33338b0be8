#pragma once
#include "base/result.hpp"

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::auth {

/// The queues that a token or an SQS key may use.
struct QueueLimit {
    bool limited() const noexcept { return patterns.has_value(); }
    /// A queue for failure notices has the rights of its queue.
    bool allows(std::string_view queue) const noexcept;
    /// @errors forbidden
    Result<void> check(std::string_view queue) const;

    /// `*` matches any sequence of characters. nullopt allows every queue, and an empty list none.
    std::optional<std::vector<std::string>> patterns{};
};

} // namespace queen::auth
