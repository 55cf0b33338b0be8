// Resolves each option to one value. The layers are read in this order: built-in defaults, file,
// environment, command line. A later layer overrides an earlier one.
#pragma once
#include "settings/table.hpp"
#include "settings/yaml.hpp"

#include <map>
#include <set>
#include <string>
#include <string_view>

namespace queen::settings {

/// The value of an option after the layers read so far.
struct Held {
    Value value;
    Place place;
    bool built_in = true;   ///< no layer has overridden the default
    std::string reference;  ///< `file:PATH` the value was read from
    bool generated = false; ///< random, so it differs on every load
};

class Layers {
public:
    /// Reads the built-in defaults. An error in them is a bug in the broker and aborts the program.
    Layers();

    /// @param folder the base directory of relative `file:` references
    /// @return false if the file holds nothing but white space and comments
    bool add_file(const std::string& name, const std::string& text, const std::string& folder);
    void add_environment(const Environment& env);
    void add_overrides(const std::map<std::string, std::string>& overrides);

    const Held& held(std::string_view option) const;
    Held& held(std::string_view option);
    Problems& problems() { return problems_; }
    std::vector<std::string>& warnings() { return warnings_; }

    /// Records the error `place: option: what`.
    void complain(const Place& place, std::string_view option, const std::string& what);
    /// Whether an error was recorded for the option. If so, its value is not the one that the user
    /// intended, and checks that depend on it should be skipped.
    bool faulty(std::string_view option) const;

private:
    void read_section(const yaml::Node& map, const std::string& prefix);
    void read_member(const yaml::Node& member, const std::string& name, const std::string& prefix);
    void read_option(const Option& option, const yaml::Node& node);
    void read_secret(const Option& option, const Place& place, const std::string& text);
    void read_connection(const yaml::Node& node, std::string text);
    std::vector<PluginSettings> read_plugins(const std::string& list_name, const yaml::Node& list);
    PluginSettings read_plugin(const std::string& list_name, const yaml::Node& map);
    void unknown(const yaml::Node& member, const std::string& name, const std::string& prefix);
    void read_variable(const Option& option, std::string_view variable, const std::string& text);
    /// Sets the port of an address and keeps its host.
    void read_port(const Option& option, const Place& place, const std::string& text);
    void read_database_variables(const Environment& env);
    void put(std::string_view option, Value value, const Place& place);

    std::map<std::string, Held, std::less<>> held_;
    std::set<std::string, std::less<>> faulty_;
    Problems problems_;
    std::vector<std::string> warnings_;
    std::string folder_;
    bool built_in_ = true; ///< true while the built-in defaults are being read
};

} // namespace queen::settings
