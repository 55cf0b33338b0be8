#include "app/canaries.hpp"

#include "base/json/json.hpp"
#include "base/text/text_input.hpp"
#include "pluginhost/library.hpp"

#include <Poco/Logger.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

namespace queen::app {
namespace {

using pluginhost::CrashRecord;

constexpr std::size_t kMaxHashedBytes = std::size_t{1} << 30;

bool is_canary(const settings::Settings& settings, const std::string& name) {
    const auto is_first = [&](const auto& route) { return route.sources.front() == name; };
    const auto is_last = [&](const auto& route) { return route.sources.back() == name; };
    return name != settings.default_source && name != settings.keyed_source &&
           std::ranges::none_of(settings.routes, is_first) &&
           std::ranges::any_of(settings.routes, is_last);
}

std::vector<CrashRecord> crash_records(const settings::Settings& settings,
                                       const std::string& file) {
    std::vector<CrashRecord> records;
    for (const settings::PluginSettings& plugin : settings.plugins) {
        const auto library = pluginhost::find_library(settings.plugin_folders, plugin.path);
        if (!library || !is_canary(settings, plugin.name)) {
            continue;
        }
        std::string build = read_input(*library, kMaxHashedBytes).value_or("");
        for (const auto& [name, value] : plugin.options) {
            build += json::quoted(name) + json::quoted(value.text);
        }
        records.push_back({.plugin = plugin.name,
                           .library = *library,
                           .file = file,
                           .line = json::quoted(plugin.name) + " " +
                                   std::to_string(std::hash<std::string>()(build)) + "\n"});
    }
    return records;
}

} // namespace

Canaries::Canaries(const std::string& data_directory)
    : directory_(data_directory), file_(data_directory + "/crashed-plugins") {}

settings::Settings Canaries::without_crashed(settings::Settings settings) {
    const std::string crashes = read_input(file_, kMaxHashedBytes).value_or("");
    for (const CrashRecord& canary : crash_records(settings, file_)) {
        if (crashes.find(canary.line) == std::string::npos) {
            continue;
        }
        std::erase_if(settings.plugins, [&](const auto& one) { return one.name == canary.plugin; });
        for (settings::RouteSettings& route : settings.routes) {
            if (route.sources.back() == canary.plugin) {
                route.sources.pop_back();
                route.crashed_source = canary.plugin;
            }
        }
        left_out_.push_back(canary.plugin);
        Poco::Logger::get("queend").warning(
            "the plugin " + json::quoted(canary.plugin) +
            " is left out because it crashed the broker, and arm a serves its splits; run "
            "queenctl reload to try it again");
    }
    return settings;
}

pluginhost::CrashRecords Canaries::watch(const settings::Settings& settings) const {
    auto records = crash_records(settings, file_);
    if (!records.empty()) {
        std::error_code ignored;
        std::filesystem::create_directories(directory_, ignored); // an external database needs none
        if (::access(directory_.c_str(), W_OK) != 0) {
            Poco::Logger::get("queend").warning(
                "the data directory is not writable, so a crash in arm b of a split would repeat "
                "at the next start");
        }
    }
    return pluginhost::record_crashes(std::move(records));
}

std::vector<std::string> Canaries::forget_crashes() {
    std::error_code ignored;
    std::filesystem::remove(file_, ignored);
    return std::exchange(left_out_, {});
}

} // namespace queen::app
