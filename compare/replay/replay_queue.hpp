#pragma once
#include "load/http_connection.hpp"
#include "replay/recording.hpp"

namespace queen::bench::replay {

/// Creates the recorded queue with its options, overrides and weights. Its rates and delays follow
/// `speed`. @return the longest time for which they can hold every message back
/// @throws std::runtime_error
Nanoseconds create_queue(const Endpoint& broker, const Recording& recording, double speed);

} // namespace queen::bench::replay
