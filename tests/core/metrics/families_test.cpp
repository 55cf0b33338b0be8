#include "metrics/families.hpp"

#include <gtest/gtest.h>

#include <set>

namespace queen::metrics {
namespace {

TEST(Families, NamesAreUniqueAndTellTheirKind) {
    std::set<std::string_view> names;
    for (const auto* family : all_families()) {
        EXPECT_TRUE(names.insert(family->name).second) << family->name;
        EXPECT_TRUE(family->name.starts_with("queen_")) << family->name;
        EXPECT_EQ(family->kind == Kind::counter, family->name.ends_with("_total")) << family->name;
        EXPECT_FALSE(family->help.empty()) << family->name;
        EXPECT_EQ(family->help.find_first_of("\\\n"), std::string_view::npos) << family->name;
    }
}

} // namespace
} // namespace queen::metrics
