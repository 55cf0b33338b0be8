// Brings back the messages that a broker without their key has hidden (pop/decryption.hpp).
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"

namespace queen::broker {

/// Makes such messages visible at the start, and then after pauses that double up to an hour,
/// because a broker that is being replaced may hide them again. It leaves out the queues for which
/// this broker has lacked a key itself.
Task<> retry_undecryptable(Engine& engine, std::stop_token stop);

} // namespace queen::broker
