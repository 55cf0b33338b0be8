#include "command_line.hpp"

#include "base/text/text_input.hpp"
#include "cli/text_table.hpp"
#include "commands.hpp"
#include "settings/values.hpp"

#include <unistd.h>

#include <algorithm>
#include <fstream>

namespace queen::bench {

namespace fs = std::filesystem;
using ctl::Arguments;
using ctl::Flag;

std::vector<Flag> join(std::initializer_list<std::span<const Flag>> lists) {
    std::vector<Flag> flags;
    for (const auto list : lists) {
        flags.insert(flags.end(), list.begin(), list.end());
    }
    return flags;
}

void check_usage(bool ok, const std::string& message) {
    if (!ok) {
        throw std::invalid_argument(message);
    }
}

std::string read_file(const std::string& path, std::size_t max_bytes) {
    auto text = read_input(path, max_bytes).and_then(decode_text);
    if (!text) {
        throw std::invalid_argument(ctl::printable(path) + ": " + text.error().message);
    }
    return std::move(*text);
}

void check_writable(const fs::path& file) {
    const fs::path target = fs::exists(file) ? file : "." / file.parent_path() / ".";
    check_usage(file.has_filename() && !fs::is_directory(file) && access(target.c_str(), W_OK) == 0,
                "cannot write " + ctl::printable(file.string()));
}

void save(const fs::path& file, const std::string& content) {
    if (std::ofstream out(file); !(out << content).flush()) {
        throw std::runtime_error("cannot write " + ctl::printable(file.string()));
    }
}

std::ostream& progress(const Arguments& arguments) {
    static std::ostream discard(nullptr);
    return arguments.has("quiet") ? discard : std::cerr;
}

/// The path is made absolute because the broker starts in the root directory.
std::string queend_path(const Arguments& arguments) {
    return arguments.has("queend") ? std::filesystem::absolute(arguments.text("queend")).string()
                                   : "";
}

std::vector<Workload> known_workloads(const Arguments& arguments) {
    const std::string file = arguments.text("file", "the built-in workloads");
    return valid(read_workloads(file, arguments.has("file") ? read_file(file)
                                                            : std::string(built_in_workloads())));
}

Workload find_workload(const std::vector<Workload>& all, const std::string& name) {
    const auto found = std::ranges::find(all, name, &Workload::name);
    check_usage(found != all.end(), "unknown workload " + settings::shown(name) + "; see --list");
    return *found;
}

Overrides overrides_of(const Arguments& arguments) {
    Overrides overrides;
    if (arguments.has("duration")) {
        overrides.emplace_back("duration", arguments.text("duration"));
    }
    for (const std::string& setting : split(arguments.text("set"))) {
        const std::size_t equals = setting.find('=');
        check_usage(equals != std::string::npos, "--set expects KEY=VALUE");
        overrides.emplace_back(setting.substr(0, equals), setting.substr(equals + 1));
    }
    return overrides;
}

void apply_overrides(const Overrides& overrides, Workload& workload) {
    for (const auto& [key, value] : overrides) {
        valid(set_option(workload, key, value));
    }
}

int list(const std::vector<Workload>& workloads) {
    ctl::TextTable table({{"workload"}, {"duration", true}, {"description"}});
    for (const Workload& workload : workloads) {
        table.add(
            {workload.name, settings::format_duration(workload.duration), workload.description});
    }
    table.print(std::cout);
    return 0;
}

} // namespace queen::bench
