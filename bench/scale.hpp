#pragma once
#include "commands.hpp"

namespace queen::bench {

/// Measures the cost of many long leases, a backlog of timers, and many idle queues.
Command scale_command();

} // namespace queen::bench
