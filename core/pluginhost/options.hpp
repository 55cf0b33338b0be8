// pluginhost/options.hpp - validates the configuration and the environment against a plugin's
// option table. This happens before an instance exists, so an invalid option produces an error
// message without a call into the plugin.
#pragma once
#include "base/result.hpp"
#include "settings/settings.hpp"

#include <queen/plugin/abi.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::pluginhost {

/// One row of the option table, copied from the library.
struct OptionSpec {
    std::string name;
    queen_option_type type = QUEEN_OPTION_STRING;
    std::string unit;
    std::optional<std::string> fallback; ///< YAML text; nullopt: the option is required
    std::int64_t min = 0, max = 0;       ///< inclusive; durations in ns
    std::string doc;
    std::string env;      ///< "" for none
    std::string inherits; ///< core setting or environment variable, "" for none

    bool is_file() const { return type == QUEEN_OPTION_STRING && unit == QUEEN_UNIT_TEXT_FILE; }
};

/// Copies and validates a plugin's option table.
/// @errors corrupt if a row has no name, a duplicate name, an unknown type, a minimum above its
/// maximum, or a default that is not valid for that row
Result<std::vector<OptionSpec>> read_option_table(const queen_option* rows, std::size_t count);

/// The effective value of one option and the location where it was set.
struct OptionValue {
    queen_option_type type = QUEEN_OPTION_STRING;
    std::int64_t number = 0; ///< integers, durations in ns, booleans as 0 or 1
    std::string text;        ///< as written; for a list, the items, each followed by a NUL
    settings::Place place;   ///< location of the value; line is 0 if it is not from a file
    bool is_default = false; ///< it is inherited, or equals the plugin's default

    bool is_text() const noexcept {
        return type == QUEEN_OPTION_STRING || type == QUEEN_OPTION_LIST;
    }
};
using OptionValues = std::map<std::string, OptionValue, std::less<>>;

/// The broker's settings by name, as YAML text. An option with `inherits` falls back to one of
/// them.
using Inherited = std::map<std::string, std::string, std::less<>>;

/// The value of the environment variable that an option inherits, if the option accepts it. Another
/// value is not an error, because the variable is not the option's own.
std::optional<std::string> inherited_variable(const OptionSpec& option,
                                              const settings::Environment& environment);

/// Computes and validates the effective value of each option. The order of precedence is the
/// environment, YAML, the inherited setting, and the default. All errors are reported, each as
/// `file:line:column: plugin 'NAME': OPTION: REASON; allowed: VALUES`.
std::expected<OptionValues, settings::Problems>
check_options(const settings::PluginSettings& plugin, const std::vector<OptionSpec>& table,
              const settings::Environment& environment, const Inherited& inherited);

/// Appends a NUL and the file's content to each option that names a file, and replaces `file:PATH`
/// in the option `secret` with its content. A relative path starts at the folder of the
/// configuration file that has it.
std::expected<OptionValues, settings::Problems>
with_file_contents(std::string_view plugin, const std::vector<OptionSpec>& table,
                   OptionValues values);

/// Formats an error message about a plugin. `option` may be empty.
std::string problem(const settings::Place& place, std::string_view plugin, std::string_view option,
                    std::string_view what);

/// Describes the values that an option accepts, such as "1 to 64 partitions", "10ms or more" or
/// "true or false". Error messages and `queenctl plugin inspect` use it.
std::string allowed(const OptionSpec& option);

} // namespace queen::pluginhost
