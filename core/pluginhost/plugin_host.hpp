// pluginhost/plugin_host.hpp - finds, validates, loads, configures and owns the plugins of one
// broker, and reports the status of each. It does not refer to any plugin by name.
#pragma once
#include "model/source_health.hpp"
#include "pluginhost/candidate_adapter.hpp"
#include "pluginhost/guard.hpp"
#include "pluginhost/host_services.hpp"
#include "pluginhost/isolation/limits.hpp"
#include "pluginhost/mesh_adapter.hpp"
#include "pluginhost/options.hpp"
#include "pluginhost/timers_adapter.hpp"
#include "settings/changes.hpp"
#include "settings/settings.hpp"

#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::pluginhost {

class ReseedGate;
namespace isolation {
class IsolatedSource;
}

struct NamedSource {
    std::string name; ///< the name in the configuration
    std::shared_ptr<plugin::CandidateSource> source;
    std::shared_ptr<SourceHealth> health; ///< null unless it is isolated
    std::string content;                  ///< see content_of()
    std::string id;                       ///< such as "queen.hotlist"
};

struct NamedMesh {
    std::string name; ///< the name in the configuration
    std::shared_ptr<plugin::MeshLink> mesh;
};

/// The status of a configured plugin. For a rejected one, only name, path and verdict are set.
struct PluginStatus {
    std::string name;
    std::string path; ///< the resolved path, or the configured one if the file was not found
    std::string id, version;
    std::vector<std::string> kinds;
    bool loaded = false;
    bool paused = false; ///< paused after three consecutive slow calls
    std::string verdict; ///< "loaded", or the reason for the rejection
    FaultCounts faults;
    Nanoseconds busy{0}; ///< spent in calls into the plugin
    std::uint64_t reseed_pages = 0;
    std::shared_ptr<const SourceHealth> health{}; ///< null unless it is isolated
};

/// The error message for a second timer driver. `first` and `place` identify the first one.
std::string second_driver(std::string_view first, const settings::Place& place);

/// Returns one error for each name in the candidates section that `is_source` rejects.
settings::Problems check_routes(const settings::Settings& settings,
                                const std::function<bool(const std::string&)>& is_source);

/// A broker has at most one timer driver, and two different files may not have the same plugin id.
/// @thread load(), reload() and unload() main; the rest any
/// Locks: `mutex_` is a leaf; no plugin and no service is called while it is held.
class PluginHost {
public:
    struct Config {
        std::vector<std::string> folders; ///< where relative paths are looked up, in order
        settings::Environment environment;
        Inherited inherited; ///< core settings that options may inherit
        GuardLimits limits;
        HostBuild build = this_build();
        isolation::Limits isolation{};
    };
    PluginHost(Config config, HostServices services);
    PluginHost(const PluginHost&) = delete;
    PluginHost& operator=(const PluginHost&) = delete;
    /// Sources, meshes and drivers that are still referenced stay valid, as do unsettled
    /// selections.
    ~PluginHost();

    /// Loads the plugins in order. It rejects a plugin that is incompatible or whose name is
    /// already loaded, and continues with the next. The caller decides whether the broker starts
    /// without it.
    /// @return printable errors; empty if every plugin was loaded
    settings::Problems load(const std::vector<settings::PluginSettings>& plugins);

    /// Makes the plugins match `settings`. A plugin whose library and options are unchanged keeps
    /// its instance. A replaced source lives until its last selection has settled. The caller stops
    /// a replaced driver or mesh and starts the new one; a new driver needs serve_timers().
    /// @return the changes of files, which a comparison of the settings does not show
    /// @errors all errors, in printable form; in that case nothing has changed
    std::expected<std::vector<settings::Change>, settings::Problems>
    reload(const settings::Settings& settings);

    /// Removes a plugin. Its instance is destroyed when the last reference is gone and its last
    /// selection has settled. A running mesh or driver is stopped at that point.
    /// @return false if no loaded plugin has that name
    bool unload(std::string_view name);

    std::vector<NamedSource> sources() const; ///< in configuration order
    std::shared_ptr<plugin::CandidateSource> source(std::string_view name) const; ///< or nullptr
    /// The loaded meshes, in configuration order. The broker starts them when it is ready to
    /// receive hints.
    std::vector<NamedMesh> meshes() const;
    /// The timer driver, or nullptr if none is loaded. Without one, this broker fires no timers.
    std::shared_ptr<plugin::TimerDriver> timer_driver() const;
    /// Sets the store that serves the driver's calls. Call this before the first tick: until then,
    /// and after the store is destroyed, the calls fail as they do during shutdown. The store's
    /// tick_at() is never called.
    /// @thread any
    void serve_timers(std::weak_ptr<plugin::TimerHost> store);

    std::vector<PluginStatus> status() const; ///< loaded and rejected, in configuration order

    /// Calls tick() on each source and driver that is due.
    /// @return the time of the next call, or max() for none. HostServices::tick_at reports an
    /// earlier time.
    /// @thread ticker
    SteadyTime run_ticks(SteadyTime now);

    /// Counts a contract violation that only the broker can detect, such as a partition name that
    /// the database does not know.
    void report(std::string_view name, Fault fault, std::string_view detail);

private:
    struct Plugin {
        std::string name;
        settings::Place place;
        std::shared_ptr<const Library> library; ///< null if the plugin was rejected
        OptionValues options;
        std::shared_ptr<Instance> instance = {}; ///< null for an isolated source
        std::shared_ptr<isolation::IsolatedSource> isolated = {};
        // One of these three is set, depending on the plugin's kind.
        std::shared_ptr<plugin::CandidateSource> source = {};
        std::shared_ptr<plugin::MeshLink> mesh = {};
        std::shared_ptr<plugin::TimerDriver> driver = {};
        PluginStatus refused = {}; ///< the status, if there is no library
        std::shared_ptr<ReseedGate> reseeds = {};
        std::shared_ptr<TimerStoreSlot> timer_store = {}; ///< used by a driver
    };
    /// Opens the library and validates the options of a plugin that is to join `others`.
    std::expected<Instance::Parts, settings::Problems>
    prepare(const settings::PluginSettings& settings, const std::vector<std::string>& folders,
            const std::vector<Plugin>& others) const;
    std::expected<Plugin, settings::Problems>
    create(Instance::Parts parts, std::shared_ptr<TimerStoreSlot> timer_store) const;
    /// Adds one plugin to `next`, the list that reload() is building.
    settings::Problems stage(Instance::Parts parts, std::vector<Plugin>& next,
                             std::vector<settings::Change>& rebuilt) const;
    void commit(std::vector<Plugin> next);
    /// Why the library cannot be loaded together with `others`; "" if it can.
    static std::string clash_of(const Library& library, const std::vector<Plugin>& others);
    static PluginStatus status_of(const Plugin& plugin);
    std::vector<std::shared_ptr<Instance>> instances() const;

    const Config config_;
    const HostServices services_;
    mutable std::mutex mutex_;
    /// The store slot of the current driver.
    std::shared_ptr<TimerStoreSlot> timer_store_ = std::make_shared<TimerStoreSlot>();
    std::vector<Plugin> plugins_;
};

} // namespace queen::pluginhost
