#include "pluginhost/options.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text_input.hpp"
#include "settings/environment.hpp"
#include "settings/secrets.hpp"
#include "settings/values.hpp"
#include "settings/yaml.hpp"

#include <algorithm>
#include <filesystem>
#include <limits>

namespace queen::pluginhost {
namespace {

constexpr std::int64_t kUnbounded = std::numeric_limits<std::int64_t>::max();

/// The origin of a value, which determines the syntax that is accepted.
enum class Written { yaml, environment };

std::string bound_text(const OptionSpec& option, std::int64_t bound) {
    return option.type == QUEEN_OPTION_DURATION
               ? settings::format_duration(std::chrono::nanoseconds(bound))
               : std::to_string(bound);
}

/// Parses `[a, b]` or `a, b` into the format of OptionValue::text.
std::optional<std::string> pack_list(const std::string& text) {
    using settings::yaml::Node;
    settings::Problems problems;
    const Node list =
        settings::yaml::read("", text.starts_with('[') ? text : "[" + text + "]", problems);
    if (!problems.empty() || !list.is(Node::Kind::list)) {
        return std::nullopt;
    }
    std::string packed;
    for (const Node& item : list.items) {
        if (!item.is(Node::Kind::scalar) || item.text.contains('\0')) {
            return std::nullopt;
        }
        packed.append(item.text).push_back('\0');
    }
    return packed;
}

bool has_valid_shape(const OptionSpec& option, const settings::PluginSettings::Value& value) {
    return value.scalar || (option.type == QUEEN_OPTION_LIST && value.items);
}

/// Parses and validates one value. An error message gives the reason and the allowed values.
Result<OptionValue> read_value(const OptionSpec& option, const std::string& text, Written written) {
    OptionValue value;
    value.type = option.type;
    value.text = text;
    const auto wrong = [&](const std::string& why) {
        return fail(Errc::invalid_argument, why + "; allowed: " + allowed(option));
    };
    switch (option.type) {
    case QUEEN_OPTION_STRING:
        if (text.contains('\0')) {
            return wrong("contains a NUL byte");
        }
        return value;
    case QUEEN_OPTION_LIST:
        if (auto packed = pack_list(text)) {
            value.text = std::move(*packed);
            return value;
        }
        return wrong(settings::shown(text) + " is not a valid list");
    case QUEEN_OPTION_BOOL: {
        const auto read = written == Written::environment ? settings::parse_env_boolean(text)
                                                          : settings::parse_yaml_boolean(text);
        if (!read) {
            return wrong(read.error().message);
        }
        value.number = *read ? 1 : 0;
        return value;
    }
    case QUEEN_OPTION_INT: {
        const auto read = settings::parse_whole(text);
        if (!read) {
            return wrong(read.error().message);
        }
        value.number = *read;
        break;
    }
    case QUEEN_OPTION_DURATION: {
        // As in the Queen MQ API, a variable that ends in _MS takes a bare number of milliseconds.
        const auto bare = written == Written::environment && option.env.ends_with("_MS")
                              ? settings::parse_whole(text)
                              : Result<std::int64_t>(fail(Errc::invalid_argument, ""));
        if (bare && *bare >= 0 && *bare <= INT64_MAX / 1'000'000) {
            value.number = *bare * 1'000'000;
            break;
        }
        const auto read = settings::parse_duration(text);
        if (!read) {
            return wrong(read.error().message);
        }
        value.number = read->count();
        break;
    }
    }
    if (value.number < option.min) {
        return wrong(settings::shown(text) + " is too small");
    }
    if (value.number > option.max) {
        return wrong(settings::shown(text) + " is too large");
    }
    return value;
}

std::string text_or_empty(const char* text) {
    return text == nullptr ? std::string() : std::string(text);
}

std::unexpected<Error> bad_table(const std::string& why) {
    return fail(Errc::corrupt, "has an invalid option table: " + why);
}

std::string known_names(const std::vector<OptionSpec>& table) {
    if (table.empty()) {
        return "the plugin takes no options";
    }
    std::string names = "valid options are ";
    for (std::size_t i = 0; i < table.size(); ++i) {
        names += (i == 0 ? "" : i + 1 == table.size() ? " and " : ", ") + table[i].name;
    }
    return names;
}

/// Reports unknown keys, duplicate keys and values of the wrong shape in the plugin's YAML options.
/// Returns the first value of each known option, by name.
std::map<std::string_view, const settings::PluginSettings::Value*>
usable(const settings::PluginSettings& plugin, const std::vector<OptionSpec>& table,
       settings::Problems& problems) {
    std::map<std::string_view, const settings::PluginSettings::Value*> first;
    for (const auto& [name, value] : plugin.options) {
        const auto option = std::ranges::find_if(
            table, [&key = name](const OptionSpec& row) { return row.name == key; });
        if (option == table.end()) {
            problems.push_back(problem(value.key_place, plugin.name, name,
                                       "is not an option; " + known_names(table)));
            continue;
        }
        if (const auto seen = first.find(name); seen != first.end()) {
            problems.push_back(problem(value.key_place, plugin.name, name,
                                       "is given twice, first at " +
                                           settings::to_string(seen->second->key_place)));
            continue;
        }
        first.emplace(name, &value);
        if (!has_valid_shape(*option, value)) {
            const std::string what = option->type == QUEEN_OPTION_LIST
                                         ? "is a map or has an item that is not a string"
                                         : "is a list or a map";
            problems.push_back(
                problem(value.place, plugin.name, name, what + "; allowed: " + allowed(*option)));
        }
    }
    return first;
}

Result<std::string> read_option_file(const std::filesystem::path& path) {
    constexpr std::size_t kMaxBytes = 1 << 20;
    std::error_code ignored;
    // A pipe would block, and has no content at the next reload.
    auto content = std::filesystem::is_other(path, ignored)
                       ? fail(Errc::invalid_argument, "is not a regular file")
                       : read_input(path, kMaxBytes).and_then(decode_text);
    if (!content) {
        return fail(Errc::invalid_argument, path.string() + " " + content.error().message);
    }
    return content;
}

bool is_default(const OptionSpec& option, const OptionValue& value) {
    if (!option.fallback || !option.inherits.empty()) {
        return false;
    }
    const auto fallback = read_value(option, *option.fallback, Written::yaml);
    return fallback &&
           (value.is_text() ? value.text == fallback->text : value.number == fallback->number);
}

} // namespace

std::string problem(const settings::Place& place, std::string_view plugin, std::string_view option,
                    std::string_view what) {
    std::string text = settings::to_string(place);
    if (!text.empty()) {
        text += ": ";
    }
    text += "plugin '" + std::string(plugin) + "': ";
    if (!option.empty()) {
        text += std::string(option) + ": ";
    }
    return text += what;
}

std::string allowed(const OptionSpec& option) {
    switch (option.type) {
    case QUEEN_OPTION_STRING:
        return option.is_file() ? "the path of a text file" : "a string";
    case QUEEN_OPTION_LIST:
        return "a list of strings";
    case QUEEN_OPTION_BOOL:
        return "true or false";
    case QUEEN_OPTION_INT:
    case QUEEN_OPTION_DURATION:
        break;
    }
    std::string text = bound_text(option, option.min);
    text += option.max == kUnbounded ? " or more" : " to " + bound_text(option, option.max);
    if (option.type == QUEEN_OPTION_INT && !option.unit.empty()) {
        text += " " + option.unit;
    }
    return text;
}

Result<std::vector<OptionSpec>> read_option_table(const queen_option* rows, std::size_t count) {
    constexpr std::size_t kMost = 1000; // a larger count was probably never initialized
    if (count > kMost || (count > 0 && rows == nullptr)) {
        return bad_table(
            formatted("it declares {} rows{}", count, count > kMost ? "" : " but provides none"));
    }
    std::vector<OptionSpec> table;
    for (std::size_t i = 0; i < count; ++i) {
        const queen_option& row = rows[i];
        const std::string at = "row " + std::to_string(i + 1);
        if (row.name == nullptr || *row.name == '\0') {
            return bad_table(at + " has no name");
        }
        if (row.type < QUEEN_OPTION_INT || row.type > QUEEN_OPTION_LIST) {
            return bad_table(
                formatted("{} ({}) has type {}; valid types are 1 to 5", at, row.name, row.type));
        }
        OptionSpec option;
        option.name = row.name;
        option.type = static_cast<queen_option_type>(row.type);
        option.unit = text_or_empty(row.unit);
        option.min = row.min;
        option.max = row.max;
        option.doc = text_or_empty(row.doc);
        option.env = text_or_empty(row.env);
        option.inherits = text_or_empty(row.inherits);
        if (row.fallback != nullptr) {
            option.fallback = row.fallback;
        }
        const bool bounded =
            option.type == QUEEN_OPTION_INT || option.type == QUEEN_OPTION_DURATION;
        if (bounded && option.min > option.max) {
            return bad_table(at + " (" + option.name + ") has a minimum above its maximum");
        }
        if (std::ranges::any_of(
                table, [&](const OptionSpec& other) { return other.name == option.name; })) {
            return bad_table(at + " repeats the name " + option.name);
        }
        if (option.fallback) {
            if (const auto value = read_value(option, *option.fallback, Written::yaml); !value) {
                return bad_table(at + " (" + option.name +
                                 ") has an invalid default: " + value.error().message);
            }
        }
        table.push_back(std::move(option));
    }
    return table;
}

std::optional<std::string> inherited_variable(const OptionSpec& option,
                                              const settings::Environment& environment) {
    const auto found = environment.find(option.inherits);
    if (found == environment.end() || found->second.empty() ||
        !read_value(option, found->second, Written::environment)) {
        return std::nullopt;
    }
    return found->second;
}

std::expected<OptionValues, settings::Problems>
check_options(const settings::PluginSettings& plugin, const std::vector<OptionSpec>& table,
              const settings::Environment& environment, const Inherited& inherited) {
    settings::Problems problems;
    const auto written = usable(plugin, table, problems);
    OptionValues values;
    const auto take = [&](const OptionSpec& option, const std::string& text, Written how,
                          const settings::Place& place) {
        auto value = read_value(option, text, how);
        if (!value) {
            problems.push_back(problem(place, plugin.name, option.name, value.error().message));
            return;
        }
        value->place = place;
        value->is_default = is_default(option, *value);
        values.emplace(option.name, std::move(*value));
    };
    const auto inherit = [&](const OptionSpec& option, const std::string& text, Written how,
                             const std::string& origin) {
        take(option, text, how, {origin, 0, 0});
        if (const auto taken = values.find(option.name); taken != values.end()) {
            taken->second.is_default = true;
        }
    };
    for (const OptionSpec& option : table) {
        const auto in_environment =
            option.env.empty() || settings::is_service_link(environment, option.env)
                ? environment.end()
                : environment.find(option.env);
        const auto in_yaml = written.find(option.name);
        const auto in_core =
            option.inherits.empty() ? inherited.end() : inherited.find(option.inherits);
        // Validate the YAML value even if the environment overrides it, so that the file also works
        // without the variable.
        if (in_yaml != written.end() && has_valid_shape(option, *in_yaml->second)) {
            take(option, in_yaml->second->text, Written::yaml, in_yaml->second->place);
        }
        if (in_environment != environment.end()) {
            values.erase(option.name);
            take(option, in_environment->second, Written::environment,
                 {"environment " + option.env, 0, 0});
        } else if (in_yaml != written.end()) {
            continue;
        } else if (in_core != inherited.end()) {
            inherit(option, in_core->second, Written::yaml,
                    "the broker's setting " + option.inherits);
        } else if (const auto variable = inherited_variable(option, environment)) {
            inherit(option, *variable, Written::environment, "environment " + option.inherits);
        } else if (option.fallback) {
            inherit(option, *option.fallback, Written::yaml, "the plugin's default");
        } else {
            problems.push_back(problem(plugin.place, plugin.name, option.name,
                                       "is required; allowed: " + allowed(option)));
        }
    }
    if (!problems.empty()) {
        return std::unexpected(std::move(problems));
    }
    return values;
}

std::expected<OptionValues, settings::Problems>
with_file_contents(std::string_view plugin, const std::vector<OptionSpec>& table,
                   OptionValues values) {
    for (const OptionSpec& option : table) {
        OptionValue& value = values.at(option.name);
        const auto folder = std::filesystem::path(value.place.file).parent_path();
        Result<std::string> text = value.text;
        if (option.is_file() && !value.text.empty()) {
            text = read_option_file(folder / value.text).transform([&](const std::string& content) {
                return value.text + '\0' + content;
            });
        } else if (option.name == "secret" && value.text.starts_with("file:")) {
            text = settings::read_secret_file(value.text, folder);
        }
        if (!text) {
            return std::unexpected(settings::Problems{
                problem(value.place, plugin, option.name, text.error().message)});
        }
        value.text = std::move(*text);
    }
    return values;
}

} // namespace queen::pluginhost
