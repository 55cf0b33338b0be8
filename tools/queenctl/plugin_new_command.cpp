// `queenctl plugin new`: writes the project of a ranking source.
#include "queenctl/command.hpp"
#include "queenctl/text_table.hpp"

#include <Poco/String.h>

#include <filesystem>
#include <fstream>
#include <set>

namespace queen::ctl {
namespace {

namespace fs = std::filesystem;

constexpr const char* kSource =
    R"source(// Serves partitions in the order of their name prefixes, and otherwise oldest first.
#include <queen/plugin/ranked_source.hpp>

namespace plugin = queen::plugin;

constexpr queen_option kOptions[] = {
    plugin::text_list("prefixes", {.fallback = "[urgent-]"}, "Prefixes, most important first."),
};

class Strategy final : public plugin::RankedSource {
public:
    explicit Strategy(plugin::Host& host)
        : RankedSource(host, host.clock()), prefixes_(host.strings("prefixes")) {}

    // The lowest rank is served first.
    double rank(const plugin::PendingPartition& partition) const override {
        std::size_t i = 0;
        while (i < prefixes_.size() && !partition.name.starts_with(prefixes_[i])) {
            ++i;
        }
        return static_cast<double>(i);
    }

private:
    const std::vector<std::string> prefixes_;
};

QUEEN_RANKED_PLUGIN("com.example.@NAME@", "0.1.0", kOptions, Strategy)
)source";

constexpr const char* kBuild = R"(cmake_minimum_required(VERSION 3.25)
set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Unoptimized plugins can exceed the CPU budget")
project(@NAME@ LANGUAGES CXX)

# To use an SDK in another place, pass -DCMAKE_PREFIX_PATH=PREFIX.
find_package(queen-plugin 1.2 REQUIRED HINTS [==[@PREFIX@]==])
queen_add_plugin(@NAME@ plugin.cpp)
target_compile_options(@NAME@ PRIVATE -Wall -Wextra)
)";

constexpr const char* kConfig = R"(extra_plugins:
  - name: "@NAME@"
    path: @LIBRARY@
    options: {prefixes: [urgent-]}
candidates:
  default: "@NAME@"
)";

constexpr const char* kSteps = R"(    cmake -B build && cmake --build build
    queenctl plugin test build/@NAME@.so
    queend --config queen.yaml    # after each rebuild: queenctl reload
    queen-bench ab --a hotlist --b build/@NAME@.so
)";

/// The name becomes a directory, a CMake target and part of the plugin id.
Result<void> validate(const std::string& name) {
    static const std::set<std::string> reserved{"all",        "clean",         "edit_cache",
                                                "help",       "install",       "package",
                                                "preinstall", "rebuild_cache", "test"};
    if (name.empty() || name.size() > 32 || name[0] < 'a' ||
        name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_-") != std::string::npos) {
        return fail(
            Errc::invalid_argument,
            "NAME must start with a letter and have at most 32 lowercase letters, digits, _ or -");
    }
    if (reserved.contains(name)) {
        return fail(Errc::invalid_argument, "CMake reserves the name " + name + "; choose another");
    }
    return {};
}

} // namespace

Result<Exit> plugin_new(Session& session) {
    if (auto words = session.arguments.expect(1, 1, "NAME"); !words) {
        return fail(words.error());
    }
    const std::string& name = session.arguments.words()[0];
    if (auto valid = validate(name); !valid) {
        return fail(valid.error());
    }
    std::error_code error;
    if (!fs::create_directory(name, error)) {
        return fail(Errc::invalid_argument, "cannot create directory " + name + ": " +
                                                (error ? error.message() : "it already exists"));
    }
    const fs::path directory = fs::absolute(name);
    const fs::path prefix = fs::read_symlink("/proc/self/exe", error).parent_path().parent_path();
    const std::string library = json::quoted((directory / "build" / (name + ".so")).string());
    const auto fill = [&](std::string text) {
        Poco::replaceInPlace(text, "@NAME@", name.c_str());
        Poco::replaceInPlace(text, "@PREFIX@", prefix.c_str());
        return Poco::replace(text, "@LIBRARY@", library.c_str());
    };
    const std::map<std::string, std::string> files{
        {"plugin.cpp", kSource},
        {"CMakeLists.txt", kBuild},
        {"queen.yaml", kConfig},
        {"README.md", std::string("# @NAME@\n\nA candidate source for Queen broker.\n\n") + kSteps},
        {".gitignore", "/build/\n"}};
    for (const auto& [file, text] : files) {
        std::ofstream out(directory / file);
        if (!(out << fill(text) << std::flush)) {
            fs::remove_all(directory, error);
            return fail(Errc::internal, "cannot write " + name + "/" + file);
        }
    }
    if (session.json()) {
        session.terminal.out << "{\"directory\":" << json::quoted(printable(directory.string()))
                             << "}\n";
    } else {
        session.terminal.out
            << fill(
                   "Created @NAME@. The strategy is in @NAME@/plugin.cpp. Next:\n\n    cd @NAME@\n")
            << fill(kSteps);
    }
    return Exit::ok;
}

} // namespace queen::ctl
