// pluginhost/stamp.hpp - reads a plugin's ABI metadata from the file before the library is loaded.
// A rejected plugin therefore runs no code, not even a static constructor.
//
// The reader does not trust the file. It checks each offset and size against the file's length. It
// does not use mmap, because a file that is truncated while it is mapped raises SIGBUS. Any
// inconsistency rejects the file, with a one-sentence message that the caller prefixes with the
// path.
#pragma once
#include "base/result.hpp"

#include <queen/plugin/abi.h>

#include <cstdint>
#include <string>

namespace queen::pluginhost {

/// The ABI metadata of a plugin, which describes how it was built.
struct Stamp {
    std::uint16_t abi_major = 0;
    std::uint16_t abi_minor = 0; ///< of the headers with which it was built
    std::uint32_t build = 0;     ///< QUEEN_BUILD_*
    std::string platform;
    std::string exact_host; ///< "" for any broker of this ABI
    std::string plugin_id;
    std::string plugin_version;
    std::string kind; ///< empty before ABI 2
};

/// The properties of this broker's build that a plugin's ABI metadata is compared with.
struct HostBuild {
    std::uint16_t abi_major = QUEEN_ABI_MAJOR;
    std::uint16_t abi_minor = QUEEN_ABI_MINOR;
    std::uint32_t build = 0;
    std::string platform;
    std::string version;
};
const HostBuild& this_build();

/// Reads the ABI metadata section of an open ELF file. The descriptor's position does not change.
/// @thread any
/// @errors unsupported if it is not a regular file, is not little-endian ELF64 for x86-64, is
/// damaged, or has no ABI metadata
Result<Stamp> read_stamp(int descriptor);

/// Checks that a plugin is compatible with this broker. The ABI major version, the platform and the
/// sanitizers must be equal, and the plugin's minor version must not be newer. A plugin that is
/// pinned to a broker version requires exactly that version. Its kind must be known.
/// @errors unsupported; the message gives the values of both the plugin and the broker
Result<void> judge(const Stamp& stamp, const HostBuild& host);

} // namespace queen::pluginhost
