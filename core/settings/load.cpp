#include "base/text/formatted.hpp"
#include "base/text/text_input.hpp"
#include "model/names.hpp"
#include "settings/address.hpp"
#include "settings/authentication.hpp"
#include "settings/connection.hpp"
#include "settings/environment.hpp"
#include "settings/layers.hpp"
#include "settings/plugin_options.hpp"
#include "settings/routes.hpp"
#include "settings/security_options.hpp"
#include "settings/spool_options.hpp"
#include "settings/sqs_options.hpp"
#include "settings/values.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <random>

namespace queen::settings {
namespace {

constexpr std::uintmax_t kLargestFile = 4u << 20;

std::string variable(const Environment& env, const char* name) {
    const auto found = env.find(name);
    return found == env.end() ? std::string() : found->second;
}

std::string folder_of(const std::string& file) {
    const auto parent = std::filesystem::path(file).parent_path();
    return parent.empty() ? "." : parent.string();
}

/// The position at which to report a conflict between two options. A value that the user set is
/// preferred to a built-in default, because the user can correct it there.
const Place& written_place(const Held& a, const Held& b) {
    return a.built_in ? b.place : a.place;
}

/// `small` must not exceed `large`.
void check_order(Layers& layers, std::string_view small, std::string_view large) {
    if (layers.faulty(small) || layers.faulty(large)) {
        return;
    }
    const Held& less = layers.held(small);
    const Held& more = layers.held(large);
    if (less.value.number > more.value.number) {
        const bool blame_small = !less.built_in;
        layers.complain(
            written_place(less, more), blame_small ? small : large,
            blame_small
                ? "is above " + std::string(large) + "; lower this value or raise that one"
                : "is below " + std::string(small) + "; raise this value or lower that one");
    }
}

void resolve_data(Layers& layers, const Environment& env) {
    Held& data = layers.held("data");
    std::string& path = data.value.text;
    const std::string xdg = variable(env, "XDG_DATA_HOME");
    const std::string home = variable(env, "HOME");
    if (path == kAuto) {
        if (geteuid() == 0) {
            path = "/var/lib/queen";
        } else if (xdg.starts_with('/')) { // the XDG specification ignores relative paths
            path = xdg + "/queen";
        } else if (home.starts_with('/')) {
            path = home + "/.local/share/queen";
        } else {
            layers.complain(data.place, "data",
                            "is auto, and neither XDG_DATA_HOME nor HOME is set; allowed: a path");
        }
    } else if (path.starts_with('~')) {
        layers.complain(data.place, "data",
                        shown(path) + " is not expanded; allowed: a path without ~");
    } else {
        std::error_code failed;
        const auto absolute = std::filesystem::absolute(path, failed);
        path = failed ? path : absolute.lexically_normal().string();
    }
}

/// The id is sent to peers, shown to administrators and stored in the database, so it must be a
/// valid name.
void resolve_server_id(Layers& layers, const Environment& env) {
    const Held& held = layers.held("server_id");
    std::string& id = layers.held("server_id").value.text;
    if (id != kAuto) {
        if (const auto sound = check_name("it", id); !sound) {
            layers.complain(held.place, "server_id",
                            shown(id) + " is not a valid server id: " + sound.error().message +
                                "; allowed: 1 to 255 bytes of UTF-8 without control characters");
        }
        return;
    }
    id = variable(env, "HOSTNAME");
    if (!check_name("it", id)) {
        id.clear();
    }
    if (id.empty()) {
        std::random_device device;
        std::array<char, 16> digits{};
        std::snprintf(digits.data(), digits.size(), "%08x", static_cast<unsigned>(device()));
        id = "queen-" + std::string(digits.data());
        layers.held("server_id").generated = true;
    }
}

void resolve_folders(Layers& layers) {
    auto& folders = layers.held("plugin_folders").value.texts;
    if (!folders.empty()) {
        return;
    }
    std::error_code failed;
    const auto program = std::filesystem::read_symlink("/proc/self/exe", failed);
    const auto beside = failed ? std::filesystem::path(".") : program.parent_path();
    for (const char* folder : {"../plugins", "../lib/queen/plugins"}) {
        folders.push_back((beside / folder).lexically_normal().string());
    }
}

std::string format_list(const std::vector<std::string>& items) {
    return "[" + joined(items) + "]";
}

std::string text_of(const Option& option, const Value& value) {
    switch (option.type) {
    case Type::text:
    case Type::choice:
        return value.text;
    case Type::whole:
        return std::to_string(value.number);
    case Type::real:
        return format_real(value.real);
    case Type::boolean:
        return value.flag ? "true" : "false";
    case Type::duration:
        return format_duration(std::chrono::milliseconds(value.number));
    case Type::size:
        return format_size(value.number);
    case Type::address:
        return format_address({value.text, static_cast<std::uint16_t>(value.number)});
    case Type::secret:
        return value.text == kNone ? value.text : "***";
    case Type::connection:
        return value.text == "embedded" ? value.text : masked_connection(value.text);
    case Type::texts:
    case Type::routes:
    case Type::keys:
    case Type::plugins:
        return format_list(value.texts);
    }
    return {};
}

/// The core does not know which plugin options are secret, so it guesses from the name.
bool secret_name(std::string_view name) {
    constexpr std::array<std::string_view, 4> kWords{"secret", "password", "token", "key"};
    return std::ranges::any_of(kWords, [&](std::string_view word) { return name.contains(word); });
}

std::size_t fingerprint(const std::string& text) {
    return std::hash<std::string>{}(text);
}

std::size_t fingerprint(const Option& option, const Held& held) {
    if (held.generated) {
        return 0;
    }
    // The broker rereads a connection file by itself, so only its path counts.
    const Value& value = held.value;
    return fingerprint(value.file.empty() ? text_of(option, value) + value.text : value.file);
}

std::vector<Effective> effective_of(const Layers& layers) {
    std::vector<Effective> out;
    for (const Option& option : options()) {
        const Held& held = layers.held(option.name);
        const std::string source = to_string(held.place);
        if (option.type == Type::routes) {
            std::size_t index = 0;
            for (const RouteSettings& route : held.value.routes) {
                const auto text = format_route(route);
                out.push_back({formatted("{}[{}]", option.name, index++), text,
                               to_string(route.place), fingerprint(text)});
            }
            continue;
        }
        if (option.type == Type::keys) {
            for (const SqsKey& key : held.value.keys) {
                const auto text = "{secret: ***, role: " + key.role + ", tenant: " + key.tenant +
                                  (key.queues ? ", queues: " + format_list(*key.queues) : "") + "}";
                out.push_back({std::string(option.name) + "." + key.id, text, to_string(key.place),
                               fingerprint(text + key.secret)});
            }
            continue;
        }
        if (option.type != Type::plugins) {
            out.push_back({std::string(option.name), text_of(option, held.value),
                           source + (held.reference.empty() ? "" : ", " + held.reference),
                           fingerprint(option, held), held.built_in});
            continue;
        }
        for (const PluginSettings& plugin : held.value.plugins) {
            const std::string name = "plugins." + plugin.name;
            const bool built_in = held.built_in && plugin.place.file == held.place.file;
            const std::string place = built_in ? source : to_string(plugin.place);
            out.push_back({name + ".path", plugin.path, place, fingerprint(plugin.path)});
            if (plugin.isolate) {
                const std::string text = *plugin.isolate ? "true" : "false";
                out.push_back({name + ".isolate", text, place, fingerprint(text)});
            }
            for (const auto& [key, value] : plugin.options) {
                out.push_back({name + ".options." + key,
                               secret_name(key)              ? "***"
                               : value.scalar || value.items ? value.text
                                                             : "(not a single value)",
                               to_string(value.place), fingerprint(value.text)});
            }
        }
    }
    return out;
}

/// @param in_file auth.enabled before the environment was read
std::expected<Loaded, Problems> finish(Layers& layers, const Environment& env,
                                       const Held& in_file) {
    check_order(layers, "limits.uri", "limits.head");
    check_order(layers, "limits.body", "limits.bodies_in_flight");
    check_order(layers, "pop.backoff_initial", "pop.backoff_max");
    check_order(layers, "pop.default_timeout", "limits.max_wait");
    resolve_plugins(layers);
    check_security(layers);
    resolve_authentication(layers, in_file);
    resolve_data(layers, env);
    resolve_spool(layers, env);
    resolve_server_id(layers, env);
    resolve_folders(layers);
    resolve_candidate_sources(layers);
    if (!layers.problems().empty()) {
        return std::unexpected(std::move(layers.problems()));
    }
    Loaded loaded;
    loaded.effective = effective_of(layers);
    loaded.settings.default_source_place = layers.held("candidates.default").place;
    loaded.settings.keyed_source_place = layers.held("candidates.keyed").place;
    for (const Option& option : options()) {
        option.put(loaded.settings, layers.held(option.name).value);
    }
    loaded.warnings = std::move(layers.warnings());
    return loaded;
}

std::expected<Loaded, Problems> load_layers(const std::optional<std::string>& name,
                                            const std::string& yaml, const Environment& env,
                                            const std::map<std::string, std::string>& overrides) {
    Layers layers;
    const bool blank_file = name && !layers.add_file(*name, yaml, folder_of(*name));
    const Held in_file = layers.held("auth.enabled");
    Environment rest = without_service_links(env, layers.warnings());
    // A database given on the command line disables all PG_* variables.
    if (overrides.contains("database.url") || overrides.contains("database")) {
        std::erase_if(rest, [](const auto& entry) { return entry.first.starts_with("PG_"); });
    }
    layers.add_environment(rest);
    layers.add_overrides(overrides);
    auto loaded = finish(layers, env, in_file);
    if (loaded) {
        loaded->blank_file = blank_file;
    }
    return loaded;
}

} // namespace

std::expected<Loaded, Problems> load(const std::optional<std::string>& file, const Environment& env,
                                     const std::map<std::string, std::string>& overrides) {
    if (!file) {
        return load_layers(std::nullopt, {}, env, overrides);
    }
    const auto bytes = read_input(*file, kLargestFile);
    if (!bytes) {
        return std::unexpected(Problems{*file + ": " + bytes.error().message});
    }
    return load_layers(*file, *bytes, env, overrides);
}

std::expected<Loaded, Problems> load_text(const std::string& name, const std::string& yaml,
                                          const Environment& env,
                                          const std::map<std::string, std::string>& overrides) {
    return load_layers(name, yaml, env, overrides);
}

} // namespace queen::settings
