#include "auth/queue_limit.hpp"

#include "base/json/json.hpp"
#include "settings/routes.hpp"

#include <algorithm>

namespace queen::auth {

bool QueueLimit::allows(std::string_view queue) const noexcept {
    return !patterns || std::ranges::any_of(*patterns, [queue](const std::string& pattern) {
        return settings::matches_pattern(pattern, queue);
    });
}

Result<void> QueueLimit::check(std::string_view queue) const {
    if (!allows(queue)) {
        return fail(Errc::forbidden, "Insufficient permissions: the queue " + json::quoted(queue) +
                                         " is not allowed");
    }
    return {};
}

} // namespace queen::auth
