#pragma once
#include <queen/plugin/types.hpp>

namespace queen {

/// The worker that sends a declaration of options or schedules.
struct Declarer {
    Uuid id;
    bool stopped = false; ///< the request ends its declaration, and applies nothing
};

} // namespace queen
