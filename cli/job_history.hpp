// Prints the history that the broker builds for a tracked job.
#pragma once
#include "cli/command.hpp"

namespace queen::ctl {

void print_history(Session& session, json::Value history);

/// Says what a job waits for, unless that includes the signal `name`. It is empty otherwise.
std::string describe_unexpected_signal(json::Value history, std::string_view name);

} // namespace queen::ctl
