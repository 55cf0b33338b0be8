#pragma once
#include "pluginhost/plugin_check.hpp"
#include "settings/settings.hpp"

namespace queen::app {

/// How much the broker that will read a configuration has in common with this process.
enum class CheckTarget {
    other_host,
    this_host,    ///< but perhaps another user and other environment variables
    this_process, ///< the same user and environment
    open_storage, ///< also the same data directory and spool, which need no check
};

/// Finds the errors that would stop a broker from starting, except those that only a plugin
/// instance can detect (see try_plugins()). It changes nothing, takes no lock and opens no
/// connection, so the broker may be running.
/// @thread main
pluginhost::Findings check_startup(const settings::Loaded& loaded,
                                   const settings::Environment& environment, CheckTarget target);

} // namespace queen::app
