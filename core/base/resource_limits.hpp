// The memory and CPUs that this process may use, which in a container are less than the machine's.
#pragma once
#include <cstdint>
#include <string>

namespace queen {

/// Bytes: the machine's memory, or the lowest limit of the process's cgroup and its ancestors.
/// @param process the process's directory in /proc
std::uint64_t usable_memory(const std::string& process = "/proc/self");

/// The CPUs in the affinity mask, or the lowest cgroup quota, rounded up. At least 1.
unsigned usable_cores(const std::string& process = "/proc/self");

} // namespace queen
