// The layout of a backup directory:
//
//   database.dump   the queen schema in pg_dump's custom format
//   spool/          a copy of the broker's disk spool
//   manifest.json   versions and checksums; written last, so it marks the backup as complete
#pragma once
#include "base/result.hpp"

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>

namespace queen::ctl {

inline constexpr const char* kArchiveName = "database.dump";

struct Manifest {
    std::string started_at;
    std::int64_t schema_version = 0;
    std::int64_t postgres_major = 0;
    std::string key_check; ///< a constant encrypted with the broker's key; empty without a key
};

/// Runs `fill` on a new or empty directory and then writes the manifest. After an error, the
/// directory is left as it was.
Result<void> write_backup(const std::filesystem::path& backup, const Manifest& manifest,
                          const std::function<Result<void>()>& fill);

/// Reads the manifest and verifies the checksum of every file.
/// @errors corrupt, unsupported
Result<Manifest> verify_backup(const std::filesystem::path& backup);

/// Copies the spool of a broker, which may be running. Call it before taking the database snapshot:
/// the broker deletes a spool file only after the database has stored its messages.
Result<void> save_spool(const std::filesystem::path& spool, const std::filesystem::path& backup);

/// Copies the saved files into `spool` and runs `load_database` while holding the spool's lock.
/// The copies are removed if that fails.
/// @errors conflict: a broker uses the spool, or it has files that the backup does not have
Result<void> restore_spool(const std::filesystem::path& backup, const std::filesystem::path& spool,
                           const std::function<Result<void>()>& load_database);

} // namespace queen::ctl
