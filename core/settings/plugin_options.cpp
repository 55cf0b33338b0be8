#include "settings/plugin_options.hpp"

#include "settings/layers.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>
#include <utility>

namespace queen::settings {
namespace {

constexpr std::array kPlugins{
    Option{.name = "plugins",
           .type = Type::plugins,
           .fallback = "[{name: hotlist, path: hotlist.so}, {name: sqlscan, path: sqlscan.so}, "
                       "{name: timers, path: timers.so}]",
           .meaning = "Plugins to load. Each entry has a unique name, the path of the library and, "
                      "optionally, options. A script, or a source from outside this package, runs "
                      "in a child process. `isolate: false` runs it inside the broker, and "
                      "`isolate: true` isolates one of ours.",
           .put = [](Settings& s, Value v) { s.plugins = std::move(v.plugins); }},
    Option{
        .name = "extra_plugins",
        .type = Type::plugins,
        .fallback = "[]",
        .meaning =
            "Plugins to load in addition. An entry replaces the entry of the same name in plugins.",
        .put = [](Settings&, Value) {}}, // see resolve_plugins()
    Option{.name = "candidates.default",
           .type = Type::text,
           .fallback = "hotlist",
           .meaning =
               "Name of the plugin that selects the partitions for a pop if no route matches.",
           .put = [](Settings& s, Value v) { s.default_source = std::move(v.text); }},
    Option{.name = "candidates.keyed",
           .type = Type::text,
           .fallback = "auto",
           .meaning = "The same for keyed queues. auto means fairshare if candidates.default is "
                      "hotlist, and otherwise candidates.default.",
           .put = [](Settings& s, Value v) { s.keyed_source = std::move(v.text); }},
    Option{.name = "candidates.routes",
           .type = Type::routes,
           .fallback = "[]",
           .meaning = "Candidate sources by queue name. The first match wins. An entry has a queue "
                      "pattern, optionally a tenant, and either source: NAME or "
                      "split: {a: NAME, b: NAME} with period: TIME for an experiment or percent: "
                      "SHARE_OF_B for a canary. An experiment may have targets and a guard.",
           .put = [](Settings& s, Value v) { s.routes = std::move(v.routes); }},
    Option{.name = "plugin_folders",
           .type = Type::texts,
           .fallback = "[]",
           .meaning =
               "Directories searched, in order, for relative plugin paths. An empty list means "
               "../plugins and ../lib/queen/plugins, relative to the executable.",
           .put = [](Settings& s, Value v) { s.plugin_folders = std::move(v.texts); }}};

void require_plugin(Layers& layers, std::string_view option, const Place& place,
                    const std::string& name) {
    std::string names;
    for (const PluginSettings& plugin : layers.held("plugins").value.plugins) {
        if (plugin.name == name) {
            return;
        }
        names += (names.empty() ? "" : ", ") + plugin.name;
    }
    layers.complain(place, option,
                    name + " is not a configured plugin; allowed: " +
                        (names.empty() ? "the name of a plugin under plugins" : names));
}

/// @return an empty path if no plugin folder has the file
std::filesystem::path locate_plugin(Layers& layers, const std::filesystem::path& path) {
    for (const std::string& folder : layers.held("plugin_folders").value.texts) {
        if (std::error_code ignored; std::filesystem::exists(folder / path, ignored)) {
            return std::filesystem::absolute(folder / path, ignored);
        }
    }
    return {};
}

bool is_same_plugin(Layers& layers, const std::filesystem::path& one,
                    const std::filesystem::path& other) {
    std::error_code ignored;
    return std::filesystem::equivalent(locate_plugin(layers, one), locate_plugin(layers, other),
                                       ignored);
}

const PluginSettings* plugin_named(Layers& layers, std::string_view name) {
    const auto& plugins = layers.held("plugins").value.plugins;
    const auto found = std::ranges::find(plugins, name, &PluginSettings::name);
    return found == plugins.end() ? nullptr : &*found;
}

/// Adds fairshare.so from the folder of the hot-list, unless it is configured under its own name.
/// A configuration with plugin folders of its own may lack that file, and must still start.
/// @return the plugin's name, which is longer if another library is named fairshare
std::optional<std::string> add_fairshare(Layers& layers) {
    const PluginSettings* hotlist = plugin_named(layers, "hotlist");
    const std::filesystem::path hotlist_path = hotlist != nullptr ? hotlist->path : "";
    const auto beside = [](std::filesystem::path path) {
        return path.replace_filename("fairshare.so");
    };
    std::string path = beside(hotlist_path);
    if (locate_plugin(layers, path).empty()) {
        // The hot-list may be a user's own, with the shipped library listed beside it.
        const PluginSettings* listed = plugin_named(layers, "fairshare");
        const bool is_shipped =
            listed != nullptr && is_same_plugin(layers, "fairshare.so", listed->path);
        return is_shipped ? std::optional(listed->name) : std::nullopt;
    }
    const auto neighbour = beside(locate_plugin(layers, hotlist_path));
    if (!locate_plugin(layers, neighbour).empty() && !is_same_plugin(layers, neighbour, path)) {
        path = neighbour; // an earlier folder has another file of that name
    }
    std::string name = "fairshare";
    for (; plugin_named(layers, name) != nullptr; name += "_shipped") {
        if (is_same_plugin(layers, path, plugin_named(layers, name)->path)) {
            return name;
        }
    }
    layers.held("plugins").value.plugins.push_back(
        {name, path, layers.held("candidates.keyed").place, {}});
    return name;
}

/// Like require_plugin(), but fairshare need not be listed.
void require_source(Layers& layers, std::string_view option, const Place& place,
                    const std::string& name) {
    if (name == "fairshare" && plugin_named(layers, name) == nullptr) {
        add_fairshare(layers);
    }
    require_plugin(layers, option, place, name);
}

} // namespace

std::span<const Option> plugin_options() {
    return kPlugins;
}

void resolve_plugins(Layers& layers) {
    if (layers.faulty("plugins") || layers.faulty("extra_plugins")) {
        return;
    }
    Held& listed = layers.held("plugins");
    auto& plugins = listed.value.plugins;
    for (auto& extra : std::exchange(layers.held("extra_plugins").value.plugins, {})) {
        const auto same = std::ranges::find(plugins, extra.name, &PluginSettings::name);
        (same == plugins.end() ? plugins.emplace_back() : *same) = std::move(extra);
    }
    if (!layers.faulty("candidates.default")) {
        const Held& source = layers.held("candidates.default");
        require_plugin(layers, "candidates.default", source.built_in ? listed.place : source.place,
                       source.value.text);
    }
}

void resolve_candidate_sources(Layers& layers) {
    if (layers.faulty("plugins") || layers.faulty("extra_plugins")) {
        return;
    }
    for (const RouteSettings& route : layers.held("candidates.routes").value.routes) {
        for (const std::string& name : route.sources) {
            require_source(layers, "candidates.routes", route.place, name);
        }
    }
    if (!layers.problems().empty()) {
        return;
    }
    Held& keyed = layers.held("candidates.keyed");
    const std::string& fallback = layers.held("candidates.default").value.text;
    if (keyed.value.text == "auto") {
        keyed.value.text =
            fallback == "hotlist" ? add_fairshare(layers).value_or(fallback) : fallback;
    }
    require_source(layers, "candidates.keyed", keyed.place, keyed.value.text);
    if (layers.problems().empty() && plugin_named(layers, "hotlist") != nullptr) {
        add_fairshare(layers); // it serves the keyed queues while their own source fails
    }
}

} // namespace queen::settings
