#include "pluginhost/plugin_host.hpp"

#include "base/assert.hpp"
#include "base/text/formatted.hpp"
#include "pluginhost/content.hpp"
#include "pluginhost/isolation/isolated_source.hpp"
#include "pluginhost/reseed_gate.hpp"
#include "settings/yaml.hpp"

#include <algorithm>

namespace queen::pluginhost {
namespace {

bool same_values(const OptionValues& a, const OptionValues& b) {
    return std::ranges::equal(a, b, [](const auto& x, const auto& y) {
        return x.first == y.first && x.second.text == y.second.text &&
               x.second.number == y.second.number;
    });
}

void add_edited_files(const OptionValues& before, const Instance::Parts& parts,
                      std::vector<settings::Change>& changes) {
    for (const OptionSpec& option : parts.library->options()) {
        const auto old = before.find(option.name);
        const std::string& text = parts.options.at(option.name).text;
        const std::string path = text.substr(0, text.find('\0'));
        if (option.is_file() && old != before.end() && old->second.text != text &&
            old->second.text.starts_with(path + '\0')) {
            changes.push_back({"plugins." + parts.name + ".options." + option.name, path,
                               path + " (new content)"});
        }
    }
}

} // namespace

std::string second_driver(std::string_view first, const settings::Place& place) {
    return "is a second timer driver after '" + std::string(first) + "' (" + to_string(place) +
           "); remove one of them";
}

settings::Problems check_routes(const settings::Settings& settings,
                                const std::function<bool(const std::string&)>& is_source) {
    settings::Problems problems;
    const auto check = [&](const settings::Place& place, const char* option,
                           const std::string& name) {
        if (!is_source(name)) {
            problems.push_back(
                to_string(place) + ": " + option + ": plugin '" + name +
                "' is not a candidate source; run queenctl plugin list to see each plugin's kind");
        }
    };
    check(settings.default_source_place, "candidates.default", settings.default_source);
    if (!settings.keyed_source.empty() && settings.keyed_source != settings.default_source) {
        check(settings.keyed_source_place, "candidates.keyed", settings.keyed_source);
    }
    for (const auto& route : settings.routes) {
        for (const auto& name : route.sources) {
            check(route.place, "candidates.routes", name);
        }
    }
    return problems;
}

PluginHost::PluginHost(Config config, HostServices services)
    : config_(std::move(config)), services_(std::move(services)) {
    QUEEN_ASSERT(services_.clock != nullptr, "the plugin host needs a clock");
}

PluginHost::~PluginHost() = default;

std::expected<Instance::Parts, settings::Problems>
PluginHost::prepare(const settings::PluginSettings& settings,
                    const std::vector<std::string>& folders,
                    const std::vector<Plugin>& others) const {
    const auto refused = [&](const std::string& why) {
        return std::unexpected(settings::Problems{problem(settings.place, settings.name, "", why)});
    };
    for (const Plugin& other : others) {
        if (other.name == settings.name) {
            return refused("the name is already used at " + to_string(other.place));
        }
    }
    const auto path = find_library(folders, settings.path);
    if (!path) {
        return refused(path.error().message);
    }
    auto library = Library::open(*path, config_.build, settings.isolate);
    if (!library) {
        return refused(library.error().message);
    }
    if (const std::string clash = clash_of(**library, others); !clash.empty()) {
        return refused(clash);
    }
    auto values =
        check_options(settings, (*library)->options(), config_.environment, config_.inherited)
            .and_then(std::bind_front(with_file_contents, settings.name, (*library)->options()));
    if (!values) {
        return std::unexpected(std::move(values.error()));
    }
    return Instance::Parts{settings.name,      settings.place, std::move(*library),
                           std::move(*values), config_.limits, services_};
}

std::expected<PluginHost::Plugin, settings::Problems>
PluginHost::create(Instance::Parts parts, std::shared_ptr<TimerStoreSlot> timer_store) const {
    const std::string kind = parts.library->kind();
    Plugin plugin{parts.name, parts.place, parts.library, parts.options};
    plugin.timer_store = std::move(timer_store);
    plugin.reseeds = std::make_shared<ReseedGate>(services_.reseed);
    parts.services.reseed = std::bind_front(&ReseedGate::request, plugin.reseeds);
    /// Stores a new instance and its adapter in `plugin`, or returns the error if creation failed.
    const auto keep = [&](auto made, auto wrap) -> std::optional<std::string> {
        if (!made) {
            return std::move(made.error());
        }
        wrap(*made);
        plugin.instance = std::move(*made);
        return std::nullopt;
    };
    std::optional<std::string> refusal;
    if (plugin.library->is_isolated()) {
        auto made = isolation::IsolatedSource::create(std::move(parts), config_.isolation);
        if (made) {
            plugin.source = plugin.isolated = std::move(*made);
        } else {
            refusal = std::move(made.error());
        }
    } else if (kind == QUEEN_MESH) {
        refusal = keep(MeshInstance::create(std::move(parts)), [&](auto made) {
            plugin.mesh = std::make_shared<MeshAdapter>(std::move(made));
        });
    } else if (kind == QUEEN_TIMERS) {
        refusal =
            keep(TimersInstance::create(std::move(parts), plugin.timer_store), [&](auto made) {
                plugin.driver = std::make_shared<TimersAdapter>(std::move(made));
            });
    } else {
        refusal = keep(CandidateInstance::create(std::move(parts)), [&](auto made) {
            plugin.source = std::make_shared<CandidateAdapter>(std::move(made));
        });
    }
    if (refusal) {
        return std::unexpected(settings::Problems{std::move(*refusal)});
    }
    return plugin;
}

std::string PluginHost::clash_of(const Library& library, const std::vector<Plugin>& others) {
    for (const Plugin& other : others) {
        if (library.kind() == QUEEN_TIMERS && other.driver) {
            return second_driver(other.name, other.place);
        }
    }
    return "";
}

settings::Problems PluginHost::load(const std::vector<settings::PluginSettings>& plugins) {
    settings::Problems all;
    for (const settings::PluginSettings& settings : plugins) {
        auto loaded =
            prepare(settings, config_.folders, plugins_).and_then([this](Instance::Parts parts) {
                return create(std::move(parts), timer_store_);
            });
        if (loaded) {
            loaded->reseeds->open();
        }
        const std::lock_guard lock(mutex_);
        std::erase_if(plugins_, [&](const Plugin& plugin) { // drop an earlier rejection
            return plugin.library == nullptr && plugin.refused.name == settings.name;
        });
        if (loaded) {
            plugins_.push_back(std::move(*loaded));
            continue;
        }
        Plugin refused{};
        refused.place = settings.place;
        refused.refused.name = settings.name;
        refused.refused.path = find_library(config_.folders, settings.path).value_or(settings.path);
        refused.refused.verdict = joined(loaded.error(), "; ");
        plugins_.push_back(std::move(refused));
        all.insert(all.end(), loaded.error().begin(), loaded.error().end());
    }
    return all;
}

std::expected<std::vector<settings::Change>, settings::Problems>
PluginHost::reload(const settings::Settings& settings) {
    std::vector<settings::Change> rebuilt;
    settings::Problems all;
    std::vector<Plugin> next;
    for (const auto& plugin : settings.plugins) {
        auto parts = prepare(plugin, settings.plugin_folders, next);
        const auto problems = parts ? stage(std::move(*parts), next, rebuilt) : parts.error();
        all.insert(all.end(), problems.begin(), problems.end());
    }
    if (!all.empty()) {
        return std::unexpected(std::move(all));
    }
    // Checked against the staged instances, because a file may have changed since any earlier
    // check.
    all = check_routes(settings, [&](const std::string& name) {
        const auto found = std::ranges::find(next, name, &Plugin::name);
        return found != next.end() && found->source != nullptr;
    });
    if (!all.empty()) {
        return std::unexpected(std::move(all));
    }
    commit(std::move(next));
    return rebuilt;
}

settings::Problems PluginHost::stage(Instance::Parts parts, std::vector<Plugin>& next,
                                     std::vector<settings::Change>& rebuilt) const {
    const Library& library = *parts.library;
    if (const auto old = std::ranges::find(plugins_, parts.name, &Plugin::name);
        old != plugins_.end()) {
        const Library& loaded = *old->library;
        if (loaded.kind() != library.kind()) {
            return {problem(parts.place, parts.name, "",
                            "is loaded as " + loaded.kind() +
                                "; use another name, or restart the broker")};
        }
        const bool same_file = loaded.same_file(library);
        if (!same_file && (loaded.path() == library.path() ||
                           loaded.stamp().plugin_version != library.stamp().plugin_version)) {
            rebuilt.push_back({"plugins." + parts.name + ".build", loaded.stamp().plugin_version,
                               library.stamp().plugin_version + " (new file)"});
        }
        add_edited_files(old->options, parts, rebuilt);
        if (same_file && loaded.is_isolated() == library.is_isolated() &&
            same_values(old->options, parts.options)) {
            next.push_back(*old);
            return {};
        }
    }
    auto created = create(std::move(parts), std::make_shared<TimerStoreSlot>());
    if (!created) {
        return created.error();
    }
    next.push_back(std::move(*created));
    return {};
}

void PluginHost::commit(std::vector<Plugin> next) {
    for (const Plugin& old : plugins_) {
        if (old.source && !std::ranges::contains(next, old.source, &Plugin::source)) {
            old.reseeds->close();
        }
    }
    {
        const std::lock_guard lock(mutex_);
        plugins_.swap(next);
        for (const Plugin& plugin : plugins_) {
            if (plugin.driver) {
                timer_store_ = plugin.timer_store;
            }
        }
    }
    for (const Plugin& plugin : plugins_) {
        plugin.reseeds->open();
    }
    if (services_.tick_at) { // the first tick of a new instance is due at once
        services_.tick_at(services_.clock->now());
    }
}

bool PluginHost::unload(std::string_view name) {
    Plugin dropped; // destroyed after the unlock, because that calls into the plugin
    const std::lock_guard lock(mutex_);
    const auto found = std::ranges::find_if(plugins_, [&](const Plugin& plugin) {
        return plugin.library != nullptr && plugin.name == name;
    });
    if (found == plugins_.end()) {
        return false;
    }
    dropped = std::move(*found);
    plugins_.erase(found);
    return true;
}

std::vector<NamedSource> PluginHost::sources() const {
    const std::lock_guard lock(mutex_);
    std::vector<NamedSource> out;
    for (const Plugin& plugin : plugins_) {
        if (plugin.source != nullptr) {
            out.push_back(
                {plugin.name, plugin.source, plugin.isolated ? plugin.isolated->health() : nullptr,
                 content_of(*plugin.library, plugin.options), plugin.library->stamp().plugin_id});
        }
    }
    return out;
}

std::shared_ptr<plugin::CandidateSource> PluginHost::source(std::string_view name) const {
    const std::lock_guard lock(mutex_);
    for (const Plugin& plugin : plugins_) {
        if (plugin.source != nullptr && plugin.name == name) {
            return plugin.source;
        }
    }
    return nullptr;
}

std::vector<NamedMesh> PluginHost::meshes() const {
    const std::lock_guard lock(mutex_);
    std::vector<NamedMesh> out;
    for (const Plugin& plugin : plugins_) {
        if (plugin.mesh != nullptr) {
            out.push_back({plugin.name, plugin.mesh});
        }
    }
    return out;
}

std::shared_ptr<plugin::TimerDriver> PluginHost::timer_driver() const {
    const std::lock_guard lock(mutex_);
    for (const Plugin& plugin : plugins_) {
        if (plugin.driver != nullptr) {
            return plugin.driver;
        }
    }
    return nullptr;
}

void PluginHost::serve_timers(std::weak_ptr<plugin::TimerHost> store) {
    const std::lock_guard lock(mutex_);
    timer_store_->set(std::move(store));
}

PluginStatus PluginHost::status_of(const Plugin& plugin) {
    if (plugin.library == nullptr) {
        return plugin.refused;
    }
    const Library& library = *plugin.library;
    const GuardCounters counters =
        plugin.isolated ? plugin.isolated->counters() : plugin.instance->guard().counters();
    return {plugin.name,
            library.path(),
            library.stamp().plugin_id,
            library.stamp().plugin_version,
            {library.kind()},
            true,
            counters.paused,
            "loaded",
            counters.faults,
            counters.busy,
            counters.reseed_pages,
            plugin.isolated ? plugin.isolated->health() : nullptr};
}

std::vector<PluginStatus> PluginHost::status() const {
    std::unique_lock lock(mutex_);
    const std::vector<Plugin> plugins = plugins_;
    lock.unlock(); // an isolated source is asked
    std::vector<PluginStatus> out;
    std::ranges::transform(plugins, std::back_inserter(out), status_of);
    return out;
}

std::vector<std::shared_ptr<Instance>> PluginHost::instances() const {
    const std::lock_guard lock(mutex_);
    std::vector<std::shared_ptr<Instance>> out;
    for (const Plugin& plugin : plugins_) {
        if (plugin.instance != nullptr) {
            out.push_back(plugin.instance);
        }
    }
    return out;
}

SteadyTime PluginHost::run_ticks(SteadyTime now) {
    const auto all = instances();
    for (const auto& instance : all) {
        instance->tick_if_due(now);
    }
    SteadyTime next = SteadyTime::max();
    for (const auto& instance : all) { // after all ticks: one may have moved another earlier
        next = std::min(next, instance->tick_due());
    }
    return next;
}

void PluginHost::report(std::string_view name, Fault fault, std::string_view detail) {
    for (const auto& instance : instances()) {
        if (instance->name() == name) {
            instance->guard().count(fault, detail);
            return;
        }
    }
}

} // namespace queen::pluginhost
