// The table that defines all core options, one per row. The loader, `config show`, the JSON Schema,
// the default configuration file and its test all read this table.
#pragma once
#include "settings/settings.hpp"

#include <array>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>

namespace queen::settings {

enum class Type {
    text,
    whole,      ///< an integer; `unit` names what it counts
    real,       ///< a number with decimals
    boolean,    ///< may also be `auto`, if that is the default
    duration,   ///< written with a unit in YAML, stored as whole milliseconds
    size,       ///< written with a unit in YAML, stored as bytes
    choice,     ///< one of `choices`
    address,    ///< address:port
    connection, ///< `embedded`, a libpq URI or keyword list, or file:PATH; may hold a password
    secret,     ///< text that is never shown, or file:PATH to read it from
    texts,      ///< a list of strings
    routes,     ///< a list of {queue, tenant, source or split}
    keys,       ///< a list of {id, secret, role, tenant}
    plugins     ///< a list of {name, path, options}
};

constexpr bool is_list(Type type) noexcept {
    return type == Type::texts || type == Type::routes || type == Type::keys ||
           type == Type::plugins;
}

/// The value of an option that the broker derives from others. A boolean holds it in `text`.
inline constexpr std::string_view kAuto = "auto";

/// A validated value. Depending on the option's type, `number` is an integer, milliseconds, bytes
/// or a port.
struct Value {
    std::int64_t number = 0;
    double real = 0;
    bool flag = false;
    std::string text;
    std::vector<std::string> texts;
    std::vector<PluginSettings> plugins;
    std::vector<RouteSettings> routes;
    std::vector<SqsKey> keys;
    std::string file; ///< for a connection: the absolute path that `text` was read from
};

struct Option {
    std::string_view name; ///< dotted path, such as "limits.body"
    Type type;
    /// For an integer, the unit shown to users, such as "messages". For a duration, the unit of its
    /// environment variable, where "" means ms. Otherwise "".
    std::string_view unit;
    std::string_view fallback;                    ///< the default, as YAML text
    std::int64_t min, max;                        ///< inclusive; ms, bytes, or in `unit`
    std::string_view choices;                     ///< "a|b"
    std::string_view meaning;                     ///< help text, on one line
    std::array<std::string_view, 2> env;          ///< variable names; the first that is set wins
    void (*put)(Settings& settings, Value value); ///< stores the value in `settings`
};

/// All options, in the order of the default configuration file.
std::span<const Option> options();
const Option* find_option(std::string_view name);

/// Describes the allowed values for messages and documentation, such as "250ms to 1h".
std::string allowed(const Option& option);

/// The unit of the option's environment variable, or "" if it has none. Queen MQ's variables hold
/// bare numbers, whose unit is either part of the variable's name or implied.
std::string_view env_unit(const Option& option);

/// Parses a value from its YAML text and checks its bounds.
/// @errors invalid_argument; the message says what is wrong and what is allowed
Result<Value> read_value(const Option& option, std::string_view text);
/// Like read_value(), but for an environment variable, whose numbers have no unit suffix.
Result<Value> read_env_value(const Option& option, std::string_view text);

} // namespace queen::settings
