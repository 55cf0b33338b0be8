// queen/plugin/entry.hpp - exports a C++ class as the C tables in abi.h. Include it in one source
// file of the plugin, usually plugin.cpp. No C++ type, exception or allocation crosses the library
// boundary: each wrapper catches exceptions and returns a non-zero value, which the host counts.
//
//     std::unique_ptr<CandidateSource> make(Host& host) {
//         return std::make_unique<Recent>(Options{host.size("capacity")}, host.clock());
//     }
//     QUEEN_PLUGIN("com.acme.recent", "1.0.0", kOptions, QUEEN_CANDIDATES, candidates<make>)
//
// For a mesh, make() takes a MeshPluginHost& and the last arguments are QUEEN_MESH, mesh<make>. For
// a timer driver, it takes a TimerPluginHost& and they are QUEEN_TIMERS, timers<make>.
#pragma once
#include <queen/plugin/entry_candidates.hpp>
#include <queen/plugin/entry_common.hpp>
#include <queen/plugin/entry_mesh.hpp>
#include <queen/plugin/entry_timers.hpp>

#include <cstring>

namespace queen::plugin::detail {

template <class Table>
const Table& exported(const Table& table) {
    return table;
}

/// A plugin may copy `candidates<make>` and replace a function. The host prefers that function's
/// later versions, which would bypass the replacement, so they are removed from such a table.
inline queen_candidates exported(const queen_candidates& table) {
    queen_candidates result = table;
    if (table.take_v2 == source::take_v2 && table.take != source::take) {
        result.take_v2 = nullptr;
    }
    if (table.take_v3 == source::take_v3 && result.take_v2 != source::take_v2) {
        result.take_v3 = nullptr;
    }
    if (table.take_v4 == source::take_v4 && result.take_v3 != source::take_v3) {
        result.take_v4 = nullptr;
    }
    if (table.running_v2 == source::running_v2 && table.running != source::running) {
        result.running_v2 = nullptr;
    }
    return result;
}

} // namespace queen::plugin::detail

/// Defines the two symbols that a plugin exports: its ABI metadata and its entry point. Vendors use
/// a reverse-DNS name as ID. OPTIONS is an array of queen_option, or kNoOptions. TABLE is the C
/// table that implements EXTENSION, such as `candidates<make>`.
#define QUEEN_PLUGIN(ID, VERSION, OPTIONS, EXTENSION, TABLE)                                       \
    QUEEN_PLUGIN_SINCE(::queen::plugin::minor_of(EXTENSION), ID, VERSION, OPTIONS, EXTENSION,      \
                       (TABLE))

/// QUEEN_PLUGIN for a plugin that needs ABI 1.MINOR. Older brokers reject it.
#define QUEEN_PLUGIN_SINCE(MINOR, ID, VERSION, OPTIONS, EXTENSION, TABLE)                          \
    extern "C" {                                                                                   \
    extern const queen_build_stamp queen_plugin_stamp                                              \
        __attribute__((visibility("default"), section(QUEEN_STAMP_SECTION)));                      \
    extern const queen_plugin_entry queen_plugin __attribute__((visibility("default")));           \
    constinit const queen_build_stamp queen_plugin_stamp =                                         \
        ::queen::plugin::make_stamp(ID, VERSION, "", MINOR);                                       \
    constinit const queen_plugin_entry queen_plugin = {                                            \
        sizeof(queen_plugin_entry), ::queen::plugin::detail::option_count(OPTIONS),                \
        ::queen::plugin::detail::option_rows(OPTIONS), [](const char* id) -> const void* {         \
            static const auto& queen_table = ::queen::plugin::detail::exported(TABLE);             \
            return std::strcmp(id, EXTENSION) == 0 ? static_cast<const void*>(&queen_table)        \
                                                   : nullptr;                                      \
        }};                                                                                        \
    }
