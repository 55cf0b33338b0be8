#include "settings/plugin_options.hpp"

#include "settings/layers.hpp"

#include <algorithm>
#include <array>
#include <utility>

namespace queen::settings {
namespace {

constexpr std::array kPlugins{
    Option{.name = "plugins",
           .type = Type::plugins,
           .fallback = "[{name: hotlist, path: hotlist.so}, {name: sqlscan, path: sqlscan.so}, "
                       "{name: timers, path: timers.so}]",
           .meaning = "Plugins to load. Each entry has a unique name, the path of the library and, "
                      "optionally, options.",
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
    Option{.name = "candidates.routes",
           .type = Type::routes,
           .fallback = "[]",
           .meaning = "Candidate sources by queue name. The first match wins. An entry has a queue "
                      "pattern, optionally a tenant, and either source: NAME or "
                      "split: {a: NAME, b: NAME} with period: TIME for an experiment or percent: "
                      "SHARE_OF_B for a canary.",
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
    for (const RouteSettings& route : layers.held("candidates.routes").value.routes) {
        for (const std::string& name : route.sources) {
            require_plugin(layers, "candidates.routes", route.place, name);
        }
    }
}

} // namespace queen::settings
