#include "app/embedded/volume.hpp"
#include "base/text/formatted.hpp"
#include "cli/operations/checks.hpp"

#include <algorithm>
#include <fstream>
#include <sstream>

namespace queen::ctl {
namespace {

namespace fs = std::filesystem;
using Status = Finding::Status;

/// A guess at the least that a production broker needs: each waiting consumer holds a socket.
constexpr std::int64_t kMinDescriptors = 8192;

/// The soft limit, or 0 if it cannot be read.
std::int64_t descriptor_limit(const fs::path& process) {
    constexpr std::string_view kRow = "Max open files";
    std::ifstream limits(process / "limits");
    std::int64_t limit = 0;
    for (std::string line; std::getline(limits, line);) {
        if (line.starts_with(kRow)) {
            std::istringstream(line.substr(kRow.size())) >> limit;
        }
    }
    return limit;
}

} // namespace

Finding check_disk(const std::string& name, fs::path directory, std::uintmax_t reserve) {
    std::error_code error;
    while (!fs::exists(directory, error) && !error && directory.has_relative_path()) {
        directory = directory.parent_path(); // the broker creates its directories on first use
    }
    const auto space = fs::space(directory, error);
    if (error) {
        return {name, Status::skipped, directory.string() + ": " + error.message(),
                "Run this command as the broker's user."};
    }
    const auto detail = rounded_size(space.available) + " of " + rounded_size(space.capacity) +
                        " free in " + directory.string();
    const auto wanted = std::max(reserve, space.capacity / 10);
    if (space.available >= wanted) {
        return {name, Status::ok, detail};
    }
    return {name, space.available < reserve / 10 ? Status::error : Status::warning, detail,
            "Keep " + rounded_size(wanted) +
                " free: enlarge the disk, or enable retention on the queues."};
}

Finding check_database_disk(const settings::Settings& settings) {
    const app::Volume volume(settings.data_directory, {});
    const auto reserve = app::disk_reserve(volume.room(), settings.database.disk_reserve);
    Finding finding = check_disk("database disk", settings.data_directory + "/postgres",
                                 static_cast<std::uintmax_t>(reserve + reserve / 2));
    if (finding.status != Status::skipped && volume.free_bytes() < reserve) {
        finding.status = Status::error;
        finding.advice = "The broker rejects new data below " +
                         rounded_size(static_cast<std::uintmax_t>(reserve)) +
                         ". Enlarge the disk, delete data, or run queenctl compact.";
    }
    return finding;
}

Finding check_descriptors(pid_t broker, std::int64_t connections) {
    const std::string name = "file descriptors";
    const fs::path process = "/proc/" + std::to_string(broker);
    std::error_code error;
    std::int64_t open = 0;
    for (fs::directory_iterator it(process / "fd", error), end; it != end; it.increment(error)) {
        ++open;
    }
    const auto limit = descriptor_limit(process);
    if (error || limit == 0) {
        return {name, Status::skipped, "the broker's process is unknown or not accessible",
                "Pass --pid, and run this command as the broker's user."};
    }
    const auto detail = formatted("process {} uses {} of {}", broker, open, limit);
    const auto wanted = std::max(open, connections > 0 ? connections : kMinDescriptors) * 5 / 4;
    if (limit >= wanted) {
        return {name, Status::ok, detail};
    }
    return {
        name, Status::warning, detail,
        formatted(
            "Raise the hard limit to at least {} (LimitNOFILE in systemd) and restart the broker.",
            wanted)};
}

} // namespace queen::ctl
