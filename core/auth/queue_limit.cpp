#include "auth/queue_limit.hpp"

#include "base/json/json.hpp"
#include "model/names.hpp"
#include "settings/routes.hpp"

#include <algorithm>

namespace queen::auth {

bool QueueLimit::allows(std::string_view queue) const noexcept {
    const std::string_view owner =
        queue.substr(0, queue.size() - (queue.ends_with(kNoticeSuffix) ? kNoticeSuffix.size() : 0));
    return !patterns || std::ranges::any_of(*patterns, [owner](const std::string& pattern) {
        return settings::matches_pattern(pattern, owner);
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
