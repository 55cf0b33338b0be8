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

/// Defines the two symbols that a plugin exports: its ABI metadata and its entry point. Vendors use
/// a reverse-DNS name as ID. OPTIONS is an array of queen_option, or kNoOptions. TABLE is the C
/// table for its KIND, such as `candidates<make>`.
#define QUEEN_PLUGIN(ID, VERSION, OPTIONS, KIND, TABLE)                                            \
    extern "C" {                                                                                   \
    extern const queen_build_stamp queen_plugin_stamp                                              \
        __attribute__((visibility("default"), section(QUEEN_STAMP_SECTION)));                      \
    extern const queen_plugin_entry queen_plugin __attribute__((visibility("default")));           \
    constinit const queen_build_stamp queen_plugin_stamp =                                         \
        ::queen::plugin::make_stamp(ID, VERSION, KIND);                                            \
    constinit const queen_plugin_entry queen_plugin = {                                            \
        sizeof(queen_plugin_entry), ::queen::plugin::detail::option_count(OPTIONS),                \
        ::queen::plugin::detail::option_rows(OPTIONS), &(TABLE)};                                  \
    }
