// The checks on this very tree. checks_test.cpp shows that each of them can fail.
#include "project/checks.hpp"
#include "support/paths.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace queen::project {
namespace {

using testing::IsEmpty;

class ProjectTest : public testing::Test {
protected:
    const Tree tree_ = read_tree(source_path());
};

TEST_F(ProjectTest, TheTreeIsReadWhole) {
    EXPECT_TRUE(tree_.contains("CMakeLists.txt"));
    EXPECT_TRUE(tree_.contains("core/base/clock.cpp"));
    EXPECT_TRUE(tree_.contains("tests/project/project_test.cpp"));
}

TEST_F(ProjectTest, DependenciesPointDownwards) {
    EXPECT_THAT(layers(tree_), IsEmpty());
    EXPECT_THAT(include_arrows(tree_), IsEmpty());
    EXPECT_THAT(broker_has_no_cycle(tree_), IsEmpty());
}

TEST_F(ProjectTest, ProtocolsSeeNoStorage) {
    EXPECT_THAT(protocols_see_no_storage(tree_), IsEmpty());
    EXPECT_THAT(protocols_see_no_storage({{"core/http/a.cpp", "#include \"broker/b.hpp\""},
                                          {"core/broker/b.hpp", "#include \"model/frame.hpp\""}}),
                testing::ElementsAre("core/broker/b.hpp:1: core/http reaches model/frame.hpp"));
}

TEST_F(ProjectTest, PluginsAreBuiltAsAVendorWould) {
    EXPECT_THAT(plugins_stand_alone(tree_), IsEmpty());
}

TEST_F(ProjectTest, TheCoreNamesNoPlugin) {
    EXPECT_THAT(core_names_no_plugin(tree_), IsEmpty());
}

TEST_F(ProjectTest, EachFolderSaysWhatItIsFor) {
    EXPECT_THAT(readmes(tree_), IsEmpty());
}

TEST_F(ProjectTest, FilesAreShortEnoughToRead) {
    EXPECT_THAT(file_sizes(tree_), IsEmpty());
}

TEST_F(ProjectTest, TimeComesFromAClockAndNobodySleeps) {
    EXPECT_THAT(clocks(tree_), IsEmpty());
}

TEST_F(ProjectTest, NothingIsCaughtAndForgotten) {
    EXPECT_THAT(silent_catches(tree_), IsEmpty());
}

TEST_F(ProjectTest, NoStructuredBindingAwaits) {
    EXPECT_THAT(awaited_bindings(tree_), IsEmpty());
}

TEST_F(ProjectTest, CitedRulesStandInTheirPage) {
    EXPECT_THAT(rule_citations(tree_), IsEmpty());
}

TEST_F(ProjectTest, WhatSemanticsPromiseIsTested) {
    EXPECT_THAT(proofs(tree_), IsEmpty());
}

} // namespace
} // namespace queen::project
