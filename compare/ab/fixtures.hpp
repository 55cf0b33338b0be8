// Writes the starting state of a case straight into the broker's tables. Creating a million
// partitions through the HTTP API would take minutes.
#pragma once
#include "load/clients.hpp"
#include "load/workload.hpp"

namespace queen::bench::ab {

/// Creates the groups' queues, and registers each group as having no backlog.
void create_groups(const std::string& conninfo, const std::deque<Group>& groups);

/// Gives every queue the workload's partitions, empty and with a cursor for each group.
/// @param names of the active partitions; by default, they are named pN
void create_partitions(const std::string& conninfo, const Workload& workload,
                       const std::vector<std::string>& names = {});

} // namespace queen::bench::ab
