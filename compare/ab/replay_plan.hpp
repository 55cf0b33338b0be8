#pragma once
#include "ab/experiment.hpp"
#include "command_line.hpp"

namespace queen::bench::ab {

/// Plans the case of --replay.
/// @param overrides of the clients' options
Case plan_replay(const ctl::Arguments& arguments, std::int64_t rounds, const Overrides& overrides);

} // namespace queen::bench::ab
