#pragma once
#include "app/embedded/child_process.hpp"

#include <atomic>
#include <cstdint>
#include <map>
#include <string>

namespace queen::app {

/// The free space that the embedded database keeps if it can grow to `room` bytes.
/// @param configured database.disk_reserve; 0 derives it from `room`
std::int64_t disk_reserve(std::int64_t room, std::int64_t configured);

/// The most shared buffers that the default reserve allows. Deleting messages writes each of their
/// pages to the WAL, faster than a checkpoint writes the buffers. The WAL then exceeds its limit by
/// up to three times the buffers, and the reserve has to hold that.
/// @param current the value in effect, or 0
std::int64_t buffer_limit(std::int64_t room, std::int64_t current);

/// The max_wal_size for a volume with `room` bytes that are free or already hold WAL.
/// @param current the value in effect, or 0
std::int64_t wal_limit(std::int64_t room, std::int64_t current);

/// The file system of a data directory, and the two files that adapt PostgreSQL to it:
///
///   <data>/ballast               holds space for a full volume. A running server gets some for its
///                                tables. The rest is kept for crash recovery, which must write
///                                WAL.
///   <data>/postgres/volume.conf  shrinks the WAL as the volume fills
///
/// @thread const functions: any; the others: one at a time
class Volume {
public:
    using Settings = std::map<std::string, std::string>;
    static constexpr std::int64_t kWalSegment = 16 << 20;

    Volume(const std::string& data_directory, Account owner);

    /// The free space plus what the database occupies. It reads every directory of the cluster.
    std::int64_t room() const;
    /// Excludes the ballast's space even while the ballast is smaller, so it can be negative.
    std::int64_t free_bytes() const;
    std::int64_t wal_bytes() const;
    /// Whether `path`, which need not exist yet, is on this volume.
    bool contains(const std::string& path) const;
    /// Adds the limit on shared_buffers, unless `settings` has a value or `buffers` are within it.
    /// @param current see buffer_limit()
    Settings limit_buffers(Settings settings, std::uint64_t buffers, std::int64_t current) const;

    /// Frees enough of the ballast for the server to start, and writes volume.conf.
    void prepare_start();
    /// Shrinks or restores the ballast. Call it only while the server is running.
    void adapt_ballast();
    /// Updates volume.conf. A failure leaves the old file, and the next call tries again.
    /// @return whether the server must reload its configuration
    bool adapt_wal();

private:
    std::int64_t available() const;
    std::int64_t ballast_bytes() const;
    void resize_ballast(std::int64_t bytes) const;

    const std::string cluster_, ballast_;
    const Account owner_;
    std::atomic<std::int64_t> full_ballast_;
    std::int64_t wal_limit_ = 0;
};

} // namespace queen::app
