// pluginhost/library.hpp - loads a compatible plugin library. It copies the file into sealed
// memory, validates the copy's ABI metadata, and only then loads that copy. The code that runs is
// therefore the code that was validated, whatever happens to the file.
//
// A library is never unloaded, because its code may still be on a thread's stack and its
// thread-local destructors run when threads exit. A new build of a plugin is loaded alongside the
// old one. The descriptor also stays open: the dynamic loader identifies the library by the name
// /proc/self/fd/N, so that name must never refer to another file.
//
// Only child processes load the library of an isolated source. The broker keeps the copy for them.
#pragma once
#include "base/descriptor.hpp"
#include "base/result.hpp"
#include "pluginhost/options.hpp"
#include "pluginhost/stamp.hpp"

#include <queen/plugin/abi.h>

#include <memory>
#include <string>
#include <vector>

namespace queen::pluginhost {

/// Resolves a plugin path from the configuration. An absolute path is returned unchanged. A
/// relative path resolves to the first of `folders` that contains it.
/// @errors not_found if no folder contains it; the message begins with the path
Result<std::string> find_library(const std::vector<std::string>& folders, const std::string& path);

/// Changes when a file is replaced or written to.
struct FileVersion {
    std::uint64_t device = 0, inode = 0;
    std::int64_t bytes = 0, modified_seconds = 0, modified_nanoseconds = 0;
    friend auto operator<=>(const FileVersion&, const FileVersion&) = default;
};

/// @thread main for open(); any for the rest
class Library {
public:
    /// Validates the file and loads it. No plugin code runs unless the ABI metadata is compatible.
    /// @errors not_found if the file does not exist. unsupported if the ABI metadata is
    /// incompatible. corrupt if the
    /// dynamic loader rejects the file, or its entry point is missing or invalid. The message
    /// begins with the path.
    /// @param isolate by default, a candidate source is isolated unless it is one of our own
    static Result<std::shared_ptr<const Library>>
    open(const std::string& path, const HostBuild& host, std::optional<bool> isolate = {});
    /// Like open(), for a child process that has inherited the copy.
    static Result<std::shared_ptr<const Library>> load(Descriptor copy, const std::string& path);

    const std::string& path() const noexcept { return path_; }
    const Stamp& stamp() const noexcept { return stamp_; }
    const std::vector<OptionSpec>& options() const noexcept { return options_; }
    /// QUEEN_CANDIDATES, QUEEN_MESH or QUEEN_TIMERS.
    const std::string& kind() const noexcept { return stamp_.kind; }
    bool is_isolated() const noexcept { return static_cast<bool>(copy_); }
    /// The function table of its kind. Null if it is isolated.
    const void* table() const noexcept { return table_; }
    /// The descriptor from which a child loads an isolated source.
    int copy() const noexcept { return copy_.get(); }
    /// The id of a shipped plugin, whose builds may differ among brokers. For any other plugin, a
    /// digest of its file.
    const std::string& identity() const noexcept { return identity_; }
    /// Whether both libraries are the same unchanged file on disk, even if their paths differ.
    bool same_file(const Library& other) const noexcept { return version_ == other.version_; }

private:
    Library() = default;
    static Result<std::shared_ptr<const Library>>
    open_copy(Descriptor copy, const FileVersion& version, const std::string& path,
              const HostBuild& host, std::optional<bool> isolate);
    Result<void> map(Descriptor& file);
    Result<void> examine_in_child(Descriptor copy);
    Result<void> read_entry(const void* symbol);

    std::string path_, identity_;
    Stamp stamp_;
    std::vector<OptionSpec> options_;
    const void* table_ = nullptr;
    Descriptor copy_;
    FileVersion version_;
};

/// Copies the plugin's function table, truncated or padded to the size that this broker knows.
/// Functions that the plugin does not have are nullptr.
/// @errors corrupt if the table is too short for the required functions, or one of them is null
Result<queen_candidates> read_candidates_table(const void* factory);
Result<queen_mesh> read_mesh_table(const void* factory);     ///< likewise
Result<queen_timers> read_timers_table(const void* factory); ///< likewise

/// The data that `queenctl plugin inspect` prints. inspect() opens the library if its ABI metadata
/// is compatible.
struct Inspection {
    std::string path;
    std::optional<Stamp> stamp; ///< nullopt if the file has no readable ABI metadata
    std::vector<std::string> kinds;
    std::vector<OptionSpec> options;
    bool fits = false;
    std::string verdict; ///< says that the file is compatible, or why it was rejected
};
Inspection inspect(const std::string& path, std::optional<bool> isolate = {});

} // namespace queen::pluginhost
