// pluginhost/host_services.hpp - the services that the broker provides to the plugin host and,
// through it, to plugins.
#pragma once
#include "base/clock.hpp"

#include <queen/plugin/abi.h>
#include <queen/plugin/candidates.hpp>
#include <queen/plugin/mesh.hpp>

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

namespace queen::pluginhost {

/// Every function may be called from any thread and must return immediately. The functions must
/// stay callable until the last selection has settled, because a selection keeps its plugin
/// instance alive. An empty function is skipped.
struct HostServices {
    const Clock* clock = nullptr; ///< required
    /// Returns the CPU time of the calling thread. If it is null, calls into plugins are measured
    /// by elapsed time only.
    Nanoseconds (*thread_time)() noexcept = nullptr;
    /// Writes one log line. `plugin` is the plugin's name in the configuration.
    std::function<void(std::string_view plugin, queen_log_level, std::string_view text)> log;
    /// Wakes parked pops of the queue; an empty group means every group.
    std::function<void(const plugin::Queue&, std::string_view group, std::uint64_t ready)> wake;
    /// Starts a scan of the scope's partitions for the named source. A worker calls reseed_page()
    /// for each page and then reseed_done() exactly once. Neither runs inside this call.
    std::function<void(std::string_view source, const plugin::Scope&, plugin::Ticket,
                       Nanoseconds window)>
        reseed;
    /// Requests a call of PluginHost::run_ticks() at `when`, which may be earlier than the time
    /// that run_ticks() last returned.
    std::function<void(SteadyTime when)> tick_at;
    /// Delivers hints that the named mesh received from a peer. They are valid during the call.
    /// Called only between the call to the mesh's start() and the return of its stop().
    std::function<void(std::string_view plugin, std::span<const plugin::Hint>)> heard = {};
    /// Reports that the named mesh may have lost hints from peers. Called only during the same
    /// period as `heard`.
    std::function<void(std::string_view plugin)> missed = {};
    /// The current libpq connection string, for plugins that open their own connections. Null:
    /// plugins have no database access. @thread any
    std::function<std::string()> conninfo = {};
    /// Wakes one waiting pop of the scope that carries this consumer id.
    std::function<void(const plugin::Scope&, std::string_view consumer)> wake_consumer = {};
    /// See queen_host_candidates::cluster_share. Null: this broker has the whole limit.
    std::function<double(const plugin::Scope&, std::string_view name, double demand)>
        cluster_share = {};
    /// Reports an error of the named source. The text is as the plugin wrote it.
    std::function<void(std::string_view source, const plugin::Scope&, std::string_view text)>
        scope_error = {};
    /// Wakes one parked pop of each scope.
    std::function<void()> wake_all = {};
};

} // namespace queen::pluginhost
