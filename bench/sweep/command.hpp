#pragma once
#include "commands.hpp"

namespace queen::bench::sweep {

/// Measures how the cost of each route grows with the stored data and with the request.
Command command();

} // namespace queen::bench::sweep
