#include "script_source.hpp"

namespace {

namespace plugin = queen::plugin;
using queen::script::Policy;
using queen::script::ScriptSource;
using namespace std::chrono_literals;

constexpr queen_option kOptions[] = {
    plugin::text("script", {.fallback = ""},
                 "Lua code that defines any of rank, share, not_before and worker."),
    plugin::text_file_option("file", {.fallback = ""},
                             "A file with that code, in place of script."),
    plugin::duration("wait", {.fallback = "2s", .min = 1ms, .max = 5min},
                     "How long a job waits for the worker that the script has chosen."),
    plugin::boolean("strict_shares", {.fallback = "false"},
                    "A priority counts only within its share, and takes no turn from another."),
    plugin::duration("max_wait", {.fallback = "30s", .min = 100ms, .max = 24h},
                     "Keys that have waited longer get one start in eight, whatever their rank."),
    plugin::duration("reseed_interval", {.fallback = "30s", .min = 1s, .max = 5min},
                     "Interval between scans for messages that this broker was not notified of."),
};

std::unique_ptr<Policy> load_policy(const plugin::Host& host) {
    const std::string script = host.string("script");
    const auto [path, content] = host.text_file("file");
    if (script.empty() == path.empty()) {
        throw plugin::ConfigError("", "needs exactly one of the options script and file");
    }
    const std::string name = path.empty() ? "script" : path.substr(path.rfind('/') + 1);
    const auto warn = [&host](const std::string& text) {
        host.log(plugin::LogLevel::warning, text);
    };
    try {
        return std::make_unique<Policy>(name, path.empty() ? script : content, host.clock(), warn);
    } catch (const std::invalid_argument& error) {
        throw plugin::ConfigError(path.empty() ? "script" : "file", error.what());
    }
}

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    const ScriptSource::Options options{
        .timing = {host.duration("max_wait"), host.duration("reseed_interval")},
        .wait = host.duration("wait"),
        .strict_shares = host.boolean("strict_shares")};
    return std::make_unique<ScriptSource>(host, host.clock(), load_policy(host), options);
}

} // namespace

QUEEN_PLUGIN("queen.script", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
