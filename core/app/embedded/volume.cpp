#include "app/embedded/volume.hpp"

#include "app/embedded/data_directory.hpp"
#include "base/text/formatted.hpp"
#include "settings/units.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <filesystem>
#include <limits>
#include <utility>

namespace queen::app {
namespace {

namespace fs = std::filesystem;

using settings::kMiB;
/// A volume that does not report its size is treated as one that never fills.
constexpr std::int64_t kUnlimited = std::numeric_limits<std::int64_t>::max() / 4;
/// The server alternates between two segments at least.
constexpr std::int64_t kMinWal = 2 * Volume::kWalSegment;
/// A crash recovery may have to create a segment.
constexpr std::int64_t kForRecovery = Volume::kWalSegment + 4 * kMiB;
/// Less than a segment, so that a burst of WAL cannot use it up.
constexpr std::int64_t kForTables = 12 * kMiB;
/// The ballast grows only beyond this much free space, and shrinks to provide it.
constexpr std::int64_t kWorkingSpace = 8 * kMiB;

/// A new cluster has one segment, so its ballast also holds the space of the second.
std::int64_t full_ballast(std::int64_t wal_bytes) {
    return kForRecovery + kForTables + std::max<std::int64_t>(kMinWal - wal_bytes, 0);
}

std::int64_t floor_to_power_of_two(std::int64_t bytes) {
    return static_cast<std::int64_t>(std::bit_floor(static_cast<std::uint64_t>(bytes)));
}

/// The allocated bytes. It skips what it cannot read and what is deleted meanwhile.
std::int64_t size_of_files(const fs::path& directory) {
    std::int64_t bytes = 0;
    std::error_code error;
    for (fs::directory_iterator it(directory, error), end; it != end; it.increment(error)) {
        struct stat status{};
        if (lstat(it->path().c_str(), &status) == 0) {
            bytes += S_ISDIR(status.st_mode) ? size_of_files(it->path()) : status.st_blocks * 512;
        }
    }
    return bytes;
}

std::string wal_settings(std::int64_t limit) {
    const auto megabytes = [](std::int64_t bytes) { return formatted("'{}MB'\n", bytes / kMiB); };
    std::string text = "# The broker rewrites this file as the disk fills.\n";
    text += "max_wal_size = " + megabytes(limit);
    text += "min_wal_size = " + megabytes(std::min(limit, 80 * kMiB));
    if (limit <= 256 * kMiB) {
        // The WAL can grow past a small limit while a paced checkpoint sleeps. With exactly 0, the
        // checkpoint would begin one segment later.
        text += "checkpoint_completion_target = 0.0001\ncheckpoint_warning = 0\n";
    }
    return text;
}

} // namespace

std::int64_t disk_reserve(std::int64_t room, std::int64_t configured) {
    // A deletion writes as much WAL as it deletes, and a busy machine can delay the checkpoint that
    // removes it. A small volume therefore keeps enough to delete everything without a checkpoint.
    const std::int64_t least = std::clamp(room / 3, 48 * kMiB, 256 * kMiB);
    return configured > 0 ? configured : std::clamp(room / 20, least, 12'288 * kMiB);
}

std::int64_t buffer_limit(std::int64_t room, std::int64_t current) {
    const auto limit_for = [](std::int64_t bytes) {
        return floor_to_power_of_two(std::clamp(bytes / 60, 16 * kMiB, 4096 * kMiB));
    };
    // A changed setting restarts a server that a new broker could have adopted. A new value
    // therefore stays valid until the room has changed by at least a tenth in either direction.
    const bool valid = limit_for(room - room / 5) <= current && current <= limit_for(room);
    return valid ? current : limit_for(room - room / 10);
}

std::int64_t wal_limit(std::int64_t room, std::int64_t current) {
    // Large enough that checkpoints follow the clock, which keeps full-page images rare.
    constexpr std::int64_t kLargest = 4096 * kMiB;
    const auto limit_for = [](std::int64_t bytes) {
        return floor_to_power_of_two(std::clamp(bytes / 4, kMinWal, std::int64_t{kLargest}));
    };
    const std::int64_t limit = limit_for(room);
    // It rises later than it falls, so that it does not alternate between two values.
    return current == 0 || limit <= current ? limit : std::max(current, limit_for(room - room / 5));
}

Volume::Volume(const std::string& data_directory, Account owner)
    : cluster_(data_directory + "/postgres"), ballast_(data_directory + "/ballast"),
      owner_(std::move(owner)), full_ballast_(full_ballast(wal_bytes())) {}

std::int64_t Volume::room() const {
    return available() + ballast_bytes() + size_of_files(cluster_);
}

std::int64_t Volume::available() const {
    struct statvfs info{};
    if (statvfs(cluster_.c_str(), &info) != 0 || info.f_blocks == 0 || info.f_frsize == 0) {
        return kUnlimited;
    }
    const auto blocks = std::min<std::uint64_t>(info.f_bavail, kUnlimited / info.f_frsize);
    return static_cast<std::int64_t>(blocks * info.f_frsize);
}

std::int64_t Volume::ballast_bytes() const {
    struct stat status{};
    return stat(ballast_.c_str(), &status) == 0 ? status.st_size : 0;
}

std::int64_t Volume::free_bytes() const {
    return available() - full_ballast_ + ballast_bytes();
}

std::int64_t Volume::wal_bytes() const {
    return size_of_files(cluster_ + "/pg_wal");
}

bool Volume::contains(const std::string& path) const {
    std::error_code ignored;
    fs::path existing = fs::absolute(path, ignored);
    struct stat other{};
    while (stat(existing.c_str(), &other) != 0 && existing.has_relative_path()) {
        existing = existing.parent_path();
    }
    struct stat own{};
    return stat(cluster_.c_str(), &own) == 0 && own.st_dev == other.st_dev;
}

Volume::Settings Volume::limit_buffers(Settings settings, std::uint64_t buffers,
                                       std::int64_t current) const {
    if (const std::int64_t limit = buffer_limit(room(), current); std::cmp_less(limit, buffers)) {
        settings.try_emplace("shared_buffers", std::to_string(limit / kMiB) + "MB");
    }
    return settings;
}

void Volume::resize_ballast(std::int64_t bytes) const {
    const std::int64_t before = ballast_bytes();
    if (bytes == before) {
        return;
    }
    const UniqueFd file(open(ballast_.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600));
    if (file && (bytes < before || posix_fallocate(file.get(), 0, bytes) != 0)) {
        [[maybe_unused]] const int failed = ftruncate(file.get(), std::min(bytes, before));
    }
}

void Volume::prepare_start() {
    const std::int64_t ballast = ballast_bytes();
    // A recovery may also fill the holes of sparse files, so it gets as much as the ballast holds.
    resize_ballast(std::clamp<std::int64_t>(ballast + available() - full_ballast_, 0, ballast));
    adapt_wal();
}

void Volume::adapt_ballast() {
    if (full_ballast_ > full_ballast(kMinWal)) {
        full_ballast_ = full_ballast(wal_bytes());
    }
    const std::int64_t full = full_ballast_;
    const std::int64_t ballast = ballast_bytes();
    resize_ballast(std::clamp(ballast + available() - kWorkingSpace,
                              std::min(ballast, full - kForTables), full));
}

bool Volume::adapt_wal() {
    // The WAL's files are counted only if the free space alone would lower the limit.
    const std::int64_t free = free_bytes();
    if (wal_limit_ > 0 && wal_limit(free, wal_limit_) == wal_limit_) {
        return false;
    }
    const std::int64_t limit = wal_limit(free + wal_bytes(), wal_limit_);
    if (limit == wal_limit_ ||
        !replace_file(cluster_ + "/volume.conf", wal_settings(limit), owner_)) {
        return false;
    }
    wal_limit_ = limit;
    return true;
}

} // namespace queen::app
