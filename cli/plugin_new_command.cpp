// `queenctl plugin new`: writes a project around one of the files in sdk/templates.
#include "cli/command.hpp"
#include "cli/plugin_examples.hpp"
#include "cli/text_table.hpp"

#include <Poco/String.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>
#include <set>

namespace queen::ctl {
namespace {

namespace fs = std::filesystem;

constexpr std::array kPluginNewOptions{
    Flag{"kind", "candidates|timers|mesh", "Kind of plugin (default: candidates)."},
    Flag{"language", "c++|c", "Language of the source file (default: c++)."},
};

struct Kind {
    std::string_view name;
    const char* description;
    const char* config; ///< queen.yaml
    const char* last_steps;
};

constexpr const char* kExtraPlugin = R"(extra_plugins:
  - name: "@NAME@"
    path: @LIBRARY@
)";

constexpr std::array kKinds{
    Kind{"candidates", "A candidate source", R"(@EXTRA_PLUGIN@    options: @OPTIONS@
candidates:
  default: "@NAME@"
)",
         "    queen-bench ab --a hotlist --b build/@NAME@.so\n"},
    Kind{"timers", "A timer driver",
         R"(# A broker has one timer driver, so this list replaces the default plugins.
plugins:
  - {name: hotlist, path: hotlist.so}
  - name: "@NAME@"
    path: @LIBRARY@
    options: {interval: 1s}
)",
         ""},
    Kind{"mesh", "A mesh", "@EXTRA_PLUGIN@", ""},
};

struct Language {
    std::string_view name;
    const char* extension;
    const char* cmake_name;
    const char* source_options; ///< of its candidate source
};

constexpr std::array kLanguages{
    Language{"c++", ".cpp", "CXX", "{prefixes: [urgent-]}"},
    Language{"c", ".c", "C", "{prefix: urgent-}"},
};

constexpr const char* kBuild = R"(cmake_minimum_required(VERSION 4.4)
set(CMAKE_BUILD_TYPE RelWithDebInfo CACHE STRING "Unoptimized plugins can exceed the CPU budget")
project(@NAME@ VERSION 1.0.0 LANGUAGES @LANGUAGE@)

# To use an SDK in another place, pass -DCMAKE_PREFIX_PATH=PREFIX.
find_package(queen-plugin 2 REQUIRED HINTS [==[@PREFIX@]==])
queen_add_plugin(@NAME@ @SOURCE@)
target_compile_options(@NAME@ PRIVATE -Wall -Wextra)
install(TARGETS @NAME@ LIBRARY DESTINATION lib/queen/plugins)

enable_testing()
find_program(QUEENCTL queenctl HINTS [==[@PREFIX@/bin]==])
add_test(NAME conformance COMMAND "${QUEENCTL}" plugin test $<TARGET_FILE:@NAME@>)

set(CPACK_GENERATOR DEB)
string(REPLACE _ - CPACK_PACKAGE_NAME queen-plugin-@NAME@)
set(CPACK_PACKAGE_CONTACT "The authors of @NAME@" CACHE STRING "Maintainer field of the package")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "@KIND@ for Queen broker")
set(CPACK_DEBIAN_PACKAGE_DEPENDS queen-broker)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
include(CPack)
)";

constexpr const char* kSteps = R"(    cmake -B build && cmake --build build
    queenctl plugin test build/@NAME@.so    # or: ctest --test-dir build
    queend --config queen.yaml    # after each rebuild: queenctl reload
@LAST_STEPS@    cmake --build build --target package    # a Debian package in build/
)";

/// The row that a flag names, or the first if the flag is absent.
template <class Row, std::size_t N>
Result<Row> choose(const Arguments& arguments, const Flag& flag, const std::array<Row, N>& rows) {
    if (!arguments.has(flag.name)) {
        return rows.front();
    }
    const auto found = std::ranges::find(rows, arguments.text(flag.name), &Row::name);
    if (found == rows.end()) {
        return fail(Errc::invalid_argument,
                    "--" + std::string(flag.name) + " must be one of " + std::string(flag.value));
    }
    return *found;
}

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

const std::span<const Flag> kPluginNewFlags = kPluginNewOptions;

Result<Exit> plugin_new(Session& session) {
    if (auto words = session.arguments.expect(1, 1, "NAME"); !words) {
        return fail(words.error());
    }
    const std::string& name = session.arguments.words()[0];
    if (auto valid = validate(name); !valid) {
        return fail(valid.error());
    }
    const auto kind = choose(session.arguments, kPluginNewOptions[0], kKinds);
    const auto language = choose(session.arguments, kPluginNewOptions[1], kLanguages);
    if (!kind || !language) {
        return fail(kind ? language.error() : kind.error());
    }
    std::error_code error;
    if (!fs::create_directory(name, error)) {
        return fail(Errc::invalid_argument, "cannot create directory " + name + ": " +
                                                (error ? error.message() : "it already exists"));
    }
    const fs::path directory = fs::absolute(name);
    const fs::path prefix = fs::read_symlink("/proc/self/exe", error).parent_path().parent_path();
    const std::string library = json::quoted((directory / "build" / (name + ".so")).string());
    const std::string source = std::string("plugin") + language->extension;
    const std::pair<std::string, std::string> replacements[] = {
        {"@EXTRA_PLUGIN@", kExtraPlugin},
        {"@LAST_STEPS@", kind->last_steps},
        {"@KIND@", kind->description},
        {"@LANGUAGE@", language->cmake_name},
        {"@OPTIONS@", language->source_options},
        {"@SOURCE@", source},
        {"com.example.mine", "com.example.@NAME@"},
        {"@NAME@", name},
        {"@PREFIX@", prefix},
        {"@LIBRARY@", library}};
    const auto fill = [&](std::string text) {
        for (const auto& [from, to] : replacements) {
            Poco::replaceInPlace(text, from, to);
        }
        return text;
    };
    const std::map<std::string, std::string> files{
        {source, std::string(plugin_example(std::string(kind->name) + language->extension))},
        {"CMakeLists.txt", kBuild},
        {"queen.yaml", kind->config},
        {"README.md", std::string("# @NAME@\n\n@KIND@ for Queen broker.\n\n") + kSteps},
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
            << fill("Created @NAME@. The code is in @NAME@/@SOURCE@. Next:\n\n    cd @NAME@\n")
            << fill(kSteps);
    }
    return Exit::ok;
}

} // namespace queen::ctl
