#include "ab/setup.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "load/deployment.hpp"
#include "pluginhost/plugin_check.hpp"
#include "process_figures.hpp"
#include "settings/values.hpp"

#include <Poco/Environment.h>
#include <Poco/String.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <fstream>

namespace queen::bench::ab {
namespace {

std::string format_option(const pluginhost::OptionValue& value) {
    switch (value.type) {
    case QUEEN_OPTION_INT:
        return std::to_string(value.number);
    case QUEEN_OPTION_DURATION:
        return settings::format_duration(Nanoseconds(value.number));
    case QUEEN_OPTION_BOOL:
        return value.number != 0 ? "true" : "false";
    case QUEEN_OPTION_STRING:
        return json::quoted(value.text);
    case QUEEN_OPTION_LIST:
        break;
    }
    std::string items;
    for (std::size_t at = 0; at < value.text.size();) {
        const std::string_view item = value.text.c_str() + at; // each ends with a NUL
        items += (at == 0 ? "" : ", ") + json::quoted(item);
        at += item.size() + 1;
    }
    return "[" + items + "]";
}

/// Resolves the options as the broker did, which got none of this process's variables. They stay
/// empty if the broker is another build, whose configuration or plugin this one cannot read.
void add_options(const Side& side, Loaded& loaded) {
    const auto config = settings::load_text("", side.config, {}, {{"data", "."}});
    if (!config) {
        return;
    }
    pluginhost::Inherited inherited;
    for (const settings::Effective& entry : config->effective) {
        inherited[entry.name] = entry.value;
        if (!entry.built_in && entry.name.contains('.') && !entry.name.starts_with("candidates.") &&
            !entry.name.starts_with("plugins")) {
            loaded.broker_options[entry.name] = entry.value;
        }
    }
    const auto values = pluginhost::check_options(
        config->settings.plugins.front(), pluginhost::inspect(loaded.path).options, {}, inherited);
    for (const auto& [name, value] : values.value_or(pluginhost::OptionValues())) {
        loaded.options[name] = format_option(value);
    }
}

} // namespace

std::string describe_machine() {
    using Poco::Environment;
    std::string processor = Environment::osArchitecture();
    std::ifstream cpuinfo("/proc/cpuinfo");
    for (std::string line; std::getline(cpuinfo, line);) {
        if (line.starts_with("model name")) {
            processor = Poco::trim(line.substr(line.find(':') + 1));
        }
    }
    return formatted("{} CPUs, {}, {} {}", Environment::processorCount(), processor,
                     Environment::osName(), Environment::osVersion());
}

Loaded inspect_side(const Side& side, const Endpoint& broker) {
    const auto status =
        require(json::Document::parse(BlockingClient(broker).call("GET", "/status")));
    const json::Value plugin = status.root()["plugins"].at(0);
    Loaded loaded{.id = std::string(plugin["id"].string()),
                  .version = std::string(plugin["version"].string()),
                  .path = std::string(plugin["path"].string()),
                  .broker_version = std::string(status.root()["version"].string()),
                  .is_isolated = !plugin["process"].string().empty()};
    add_options(side, loaded);
    return loaded;
}

LoadMeter::LoadMeter() {
    getloadavg(&average_, 1);
}

LoadMeter::Reading LoadMeter::take_reading() {
    constexpr int kFields = 8; // user, nice, system, idle, iowait, irq, softirq, steal
    Reading reading{.own = to_seconds(cpu_of(getpid()))};
    std::ifstream stat("/proc/stat");
    std::string label;
    stat >> label;
    double ticks = 0;
    for (int field = 0; field < kFields && stat >> ticks; ++field) {
        const double seconds = ticks / static_cast<double>(sysconf(_SC_CLK_TCK));
        reading.total += seconds;
        reading.busy += field == 3 || field == 4 ? 0 : seconds;
    }
    return reading;
}

MachineLoad LoadMeter::read(double measured_cpu) const {
    const Reading end = take_reading();
    const double others = end.busy - start_.busy - (end.own - start_.own) - measured_cpu;
    const double total = end.total - start_.total;
    return {average_, total > 0 ? std::clamp(100 * others / total, 0.0, 100.0) : 0};
}

} // namespace queen::bench::ab
