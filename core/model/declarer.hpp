#pragma once
#include <queen/plugin/types.hpp>

#include <optional>

namespace queen {

/// The worker that sends a declaration of options or schedules.
struct Declarer {
    std::optional<Uuid> id; ///< without one, only silence ends its declaration
    bool stopped = false;   ///< the request ends its declaration, and applies nothing
};

} // namespace queen
