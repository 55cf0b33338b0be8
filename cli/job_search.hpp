// Finds and removes jobs by their tasks and arguments.
#pragma once
#include "cli/command.hpp"

namespace queen::ctl {

inline constexpr Flag kArgumentFilter{
    "arg", "NAME=VALUE,...", "Filter by an argument, tracked or not. Repeat it for several."};
extern const std::span<const Flag> kRemoveWaitingFlags;

/// Searches until it has --limit jobs, and passes them to `print` as one page.
Result<Exit> search_jobs(Session& session, void (*print)(Session&, json::Value));
Result<Exit> remove_waiting(Session& session);

} // namespace queen::ctl
