// pluginhost/library.hpp - loads a compatible plugin library. The order is fixed: open the file,
// validate its ABI metadata, and only then load it through the same descriptor. The code that runs
// is therefore the code that was validated, even if the path is replaced in between.
//
// A library is never unloaded, because its code may still be on a thread's stack and its
// thread-local destructors run when threads exit. A new build of a plugin is loaded alongside the
// old one. The descriptor also stays open: the dynamic loader identifies the library by the name
// /proc/self/fd/N, so that name must never refer to another file.
#pragma once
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

/// The extension ids of the plugin kinds that this broker supports.
const std::vector<std::string>& known_kinds();

/// @thread main for open(); any for the rest
class Library {
public:
    /// Validates the file and loads it. No plugin code runs unless the ABI metadata is compatible.
    /// @errors not_found if the file does not exist. unsupported if the ABI metadata is
    /// incompatible, or the library does not implement exactly one known kind. corrupt if the
    /// dynamic loader rejects the file, or its entry point is missing or invalid. The message
    /// begins with the path.
    static Result<std::shared_ptr<const Library>> open(const std::string& path,
                                                       const HostBuild& host);

    const std::string& path() const noexcept { return path_; }
    const Stamp& stamp() const noexcept { return stamp_; }
    const std::vector<OptionSpec>& options() const noexcept { return options_; }
    /// The plugin's kind, which is one of known_kinds().
    const std::string& kind() const noexcept { return kind_; }
    /// Returns the function table for an extension id, or nullptr if the plugin is of another kind.
    const void* factory(const std::string& kind) const;
    /// Whether both libraries are the same file on disk, even if their paths differ.
    bool same_file(const Library& other) const noexcept;

private:
    Library() = default;
    Result<void> read_entry(const void* symbol);

    std::string path_;
    Stamp stamp_;
    std::vector<OptionSpec> options_;
    std::string kind_;
    const void* (*get_factory_)(const char*) = nullptr;
    std::uint64_t device_ = 0, inode_ = 0;
};

/// Copies the plugin's function table, truncated or padded to the size that this broker knows.
/// Functions that the plugin does not have are nullptr.
/// @errors corrupt if the table is too short for the required functions, or one of them is null
Result<queen_candidates> read_candidates_table(const void* factory);
Result<queen_mesh> read_mesh_table(const void* factory);     ///< likewise
Result<queen_timers> read_timers_table(const void* factory); ///< likewise

/// The data that `queenctl plugin inspect` prints. inspect() loads the file if its ABI metadata is
/// compatible.
struct Inspection {
    std::string path;
    std::optional<Stamp> stamp; ///< nullopt if the file has no readable ABI metadata
    std::vector<std::string> kinds;
    std::vector<OptionSpec> options;
    bool fits = false;
    std::string verdict; ///< says that the file is compatible, or why it was rejected
};
Inspection inspect(const std::string& path, const HostBuild& host = this_build());

} // namespace queen::pluginhost
