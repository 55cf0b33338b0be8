// Compares the manual's tables, links and paths with the code. generated_test.py checks the
// generated pages.
#include "docs/manual.hpp"
#include "http/routing/route_table.hpp"
#include "settings/table.hpp"
#include "store/schema/installer.hpp"
#include "support/paths.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cctype>
#include <filesystem>
#include <set>

namespace queen::docs {
namespace {

namespace fs = std::filesystem;
using Defaults = std::map<std::string, std::string>;

/// The rows of a page's tables whose first columns are "Option" and "Default".
Defaults documented_defaults(const std::string& path) {
    Defaults defaults;
    for (const Match& table : matches(pages().at(path), R"(^\| Option \| Default .*\n(\|.*\n)+)")) {
        for (const Match& row : matches(table[0], R"(^\| `([\w.]+)` \| `?([^`| ]*))")) {
            defaults[row[1]] = row[2];
        }
    }
    return defaults;
}

/// The link targets that a page's headings define.
std::set<std::string> anchors(const std::string& page) {
    std::set<std::string> result;
    for (const Match& heading : matches(page, "^#+ (.+)")) {
        std::string anchor;
        for (const char c : heading[1]) {
            const auto byte = static_cast<unsigned char>(c);
            if (c == ' ' || c == '-') {
                anchor += '-';
            } else if (std::isalnum(byte) != 0 || c == '_') {
                anchor += static_cast<char>(std::tolower(byte));
            }
        }
        result.insert(anchor);
    }
    return result;
}

TEST(ManualReference, ListsOnlyRoutesThatExist) {
    std::set<std::string> served;
    for (const http::Route& route : http::all_routes()) {
        served.insert(std::string(route.method) + " " + std::string(route.pattern));
    }
    std::set<std::string> documented;
    for (const auto& [path, page] : pages()) {
        if (path.starts_with("docs/api/")) {
            for (const Match& route : matches(page, "`([A-Z]+ /[^`?]*)")) {
                documented.insert(route[1]);
            }
        }
    }
    EXPECT_THAT(documented, testing::IsSubsetOf(served)); // openapi.json lists all of them
}

TEST(ManualReference, HttpLimitsMatchTheSettings) {
    const Defaults documented = documented_defaults("docs/api/README.md");
    ASSERT_FALSE(documented.empty());
    for (const auto& [name, value] : documented) {
        const settings::Option* option = settings::find_option(name);
        ASSERT_NE(option, nullptr) << name;
        EXPECT_EQ(value, option->fallback) << name;
    }
}

TEST(ManualReference, TheUpgradeNamesTheCurrentSchema) {
    const auto found =
        matches(pages().at("docs/operations/README.md"), R"(\sto\sversion (\d+), from any)");
    ASSERT_EQ(found.size(), 1U);
    EXPECT_EQ(found[0][1], std::to_string(store::kSchemaVersion));
}

TEST(ManualReference, LinksResolve) {
    for (const auto& [path, page] : pages()) {
        for (const Match& link : matches(page, R"(\]\(([^):#]*)#?([\w-]*)\))")) {
            SCOPED_TRACE(path + ": " + link[0]);
            const fs::path source(path);
            const fs::path target =
                link[1].empty() ? source : (source.parent_path() / link[1]).lexically_normal();
            ASSERT_TRUE(fs::exists(fs::path(source_path()) / target));
            if (!link[2].empty()) {
                EXPECT_THAT(anchors(pages().at(target)), testing::Contains(link[2]));
            }
        }
    }
}

TEST(ManualReference, SourcePathsExist) {
    const std::string quoted_path =
        R"(`((?:bench|cli|compare|config|core|harness|plugins|sdk|sql|tests|tools)/[\w./-]+)`)";
    for (const auto& [path, page] : pages()) {
        for (const Match& file : matches(page, quoted_path)) {
            EXPECT_TRUE(fs::exists(fs::path(source_path()) / file[1])) << path << ": " << file[1];
        }
    }
}

} // namespace
} // namespace queen::docs
