#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <functional>
#include <string>

namespace queen::broker {

class WorkProbe;

/// Does the checks of sql/functions/workflows/checks.sql, and relays failure notices, until a stop
/// is requested. Any broker may ask for one, so it polls their table while there have been some
/// lately, and otherwise waits for the probe.
Task<> run_job_checks(Engine& engine, WorkProbe& probe,
                      std::function<void(const std::string&)> warn, std::stop_token stop);

} // namespace queen::broker
