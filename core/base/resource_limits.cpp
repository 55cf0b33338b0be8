#include "base/resource_limits.hpp"

#include <sched.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>
#include <vector>

namespace queen {
namespace {

namespace fs = std::filesystem;

bool list_contains(const std::string& list, const std::string& item) {
    return ("," + list + ",").contains("," + item + ",");
}

/// The process's cgroup for a v1 controller, or its v2 cgroup if `controller` is empty.
fs::path own_cgroup(const std::string& process, const std::string& controller) {
    std::ifstream file(process + "/cgroup"); // ID:CONTROLLERS:PATH
    for (std::string id, controllers, path; std::getline(file, id, ':') &&
                                            std::getline(file, controllers, ':') &&
                                            std::getline(file, path);) {
        if (list_contains(controllers, controller)) {
            return path;
        }
    }
    return {};
}

/// The directories of the process's cgroup and of its visible ancestors, in v1 and v2.
std::vector<fs::path> cgroup_directories(const std::string& process,
                                         const std::string& controller) {
    std::vector<fs::path> directories;
    std::ifstream mounts(process + "/mountinfo");
    for (std::string line; std::getline(mounts, line);) {
        // ID PARENT DEVICE ROOT MOUNT_POINT ... - TYPE SOURCE OPTIONS
        std::istringstream fields(line);
        std::string skipped, root, mount_point, type, options;
        fields >> skipped >> skipped >> skipped >> root >> mount_point;
        while (fields >> skipped && skipped != "-") {
        }
        fields >> type >> skipped >> options;
        if (type != "cgroup2" && (type != "cgroup" || !list_contains(options, controller))) {
            continue;
        }
        directories.emplace_back(mount_point);
        const fs::path own = own_cgroup(process, type == "cgroup" ? controller : "");
        for (const fs::path& part : own.lexically_relative(root)) {
            if (part == "..") {
                break;
            }
            directories.push_back(directories.back() / part);
        }
    }
    return directories;
}

/// The number at the start of a file. 0 if there is none, as for the unlimited "max".
std::int64_t first_number(const fs::path& path) {
    std::int64_t number = 0;
    std::ifstream(path) >> number;
    return number;
}

/// In v1, this value also covers the ancestors that a container cannot see.
std::int64_t hierarchical_limit(const fs::path& directory) {
    std::ifstream file(directory / "memory.stat");
    std::string name;
    for (std::int64_t value = 0; file >> name >> value;) {
        if (name == "hierarchical_memory_limit") {
            return value;
        }
    }
    return 0;
}

} // namespace

std::uint64_t usable_memory(const std::string& process) {
    std::int64_t bytes = std::int64_t{sysconf(_SC_PHYS_PAGES)} * sysconf(_SC_PAGESIZE);
    for (const fs::path& directory : cgroup_directories(process, "memory")) {
        for (const std::int64_t limit :
             {first_number(directory / "memory.max"), first_number(directory / "memory.high"),
              first_number(directory / "memory.limit_in_bytes"), hierarchical_limit(directory)}) {
            bytes = limit > 0 ? std::min(bytes, limit) : bytes;
        }
    }
    return static_cast<std::uint64_t>(bytes);
}

unsigned usable_cores(const std::string& process) {
    cpu_set_t mask; // too small on a machine with more than 1,024 CPUs
    std::int64_t cores = sched_getaffinity(0, sizeof mask, &mask) == 0
                             ? CPU_COUNT(&mask)
                             : static_cast<int>(std::thread::hardware_concurrency());
    for (const fs::path& directory : cgroup_directories(process, "cpu")) {
        std::int64_t quota = 0, period = 0;
        if (!(std::ifstream(directory / "cpu.max") >> quota >> period)) {
            quota = first_number(directory / "cpu.cfs_quota_us");
            period = first_number(directory / "cpu.cfs_period_us");
        }
        if (quota > 0 && period > 0) {
            cores = std::min(cores, (quota + period - 1) / period);
        }
    }
    return static_cast<unsigned>(std::max<std::int64_t>(cores, 1));
}

} // namespace queen
