// Makes a loaded library the subject of each suite.
#include "subjects.hpp"

#include "base/text/formatted.hpp"
#include "delivery.hpp"
#include "mesh_conformance.hpp"
#include "simulator/loading.hpp"
#include "timers_conformance.hpp"

#include <unistd.h>

#include <cctype>

namespace queen::conformance {
namespace {

using pluginhost::HostServices;

Loaded load_source(const Target& target, const DeliverySubject::Reseed& reseed) {
    const auto clock = std::make_shared<plugin::ManualClock>();
    HostServices services{.clock = clock.get()};
    if (reseed) {
        services.reseed = [reseed](std::string_view, const auto&... request) {
            reseed(request...);
        };
    }
    const Host host = load_plugin(target, services);
    return {clock, host->sources().front().source, host, [host] { return violations_of(host); }};
}

LoadedDriver load_driver(const Target& target, const std::shared_ptr<ScriptedTimers>& store,
                         const Clock& clock) {
    const Host host = load_plugin(
        target, {.clock = &clock, .tick_at = [store](SteadyTime when) { store->tick_at(when); }});
    host->serve_timers(store);
    return {host->timer_driver(), host, [host] { return violations_of(host); }};
}

/// A loopback address that is unique to this process and node (0 to 3), so ports cannot collide.
std::string loopback_address(std::size_t node) {
    const auto number = static_cast<std::size_t>(::getpid()) << 2 | node;
    return formatted("127.{}.{}.{}", number >> 16 & 0xff, number >> 8 & 0xff, number & 0xff);
}

void replace_all(std::string& text, std::string_view from, const std::string& to) {
    for (auto at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size())) {
        text.replace(at, from.size(), to);
    }
}

Target for_node(Target target, std::size_t node, std::size_t count) {
    target.inherited["server_id"] = "node-" + std::to_string(node);
    for (const auto& option : target.library.options) {
        if (option.name == "listen" || option.name == "peers") {
            target.options.emplace(option.name, option.name == "listen" ? "$address" : "$peers");
        }
    }
    std::string peers;
    for (std::size_t other = 0; other < count; ++other) {
        if (other != node) {
            peers += (peers.empty() ? "" : ",") + loopback_address(other);
        }
    }
    for (auto& [name, text] : target.options) {
        replace_all(text, "$node", std::to_string(node));
        replace_all(text, "$address", loopback_address(node));
        replace_all(text, "$peers", peers);
    }
    return target;
}

LoadedMeshes load_meshes(const Target& target, std::size_t count) {
    LoadedMeshes all;
    std::vector<Host> hosts;
    for (std::size_t node = 0; node < count; ++node) {
        const auto received = std::make_shared<plugin::RecordingMeshHost>();
        HostServices services{.clock = &SystemClock::instance()};
        services.heard = [received](std::string_view, auto hints) { received->heard(hints); };
        services.missed = [received](std::string_view) { received->missed(); };
        hosts.push_back(load_plugin(for_node(target, node, count), services));
        all.nodes.push_back({hosts.back()->meshes().front().mesh, received});
    }
    all.faults = [hosts] {
        const auto found = std::ranges::find_if(
            hosts, [](const Host& host) { return !violations_of(host).empty(); });
        return found == hosts.end() ? "" : violations_of(*found);
    };
    return all;
}

/// "PeekChangesNothing" becomes "peek changes nothing".
std::string sentence(std::string_view identifier) {
    std::string text;
    for (const unsigned char c : identifier) {
        if (std::isupper(c) != 0 && !text.empty()) {
            text += ' ';
        }
        text += static_cast<char>(std::tolower(c));
    }
    return text;
}

template <class SubjectOfKind>
void add_suite(std::vector<Check>& checks, const SubjectOfKind& subject) {
    for (const auto& check : Suite<SubjectOfKind>::checks()) {
        checks.push_back({sentence(check.name), [check, subject] { check.run(subject); }});
    }
}

} // namespace

std::vector<Check> checks_for(const Target& target) {
    const std::string& kind = target.library.kinds.front();
    const auto create = [&] {
        load_plugin(kind == QUEEN_MESH ? for_node(target, 0, 1) : target,
                    {&SystemClock::instance()});
    };
    std::vector<Check> checks{{"the plugin loads", create}};
    if (kind == QUEEN_MESH) {
        add_suite(checks,
                  MeshSubject{.load = [&](auto count) { return load_meshes(target, count); }});
    } else if (kind == QUEEN_TIMERS) {
        add_suite(checks, TimersSubject{.load = [&](auto store, auto clock) {
                      return load_driver(target, store, *clock);
                  }});
    } else {
        const auto source = [&](const auto& reseed) { return load_source(target, reseed); };
        add_suite(checks, Subject{.load = [source] { return source(nullptr); }});
        add_suite(checks, DeliverySubject{source, target.partitions});
    }
    return checks;
}

} // namespace queen::conformance
