// main() of every test program. It adds one flag to GoogleTest's:
//
//   --sources=tests/a_test.cpp,tests/b_test.cpp   run only the tests that these files define
//
// ctest uses it to run parts of one program side by side.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <iostream>
#include <string>
#include <string_view>

namespace {

/// Adds the tests of all other files to the negative part of the filter.
/// @return false if the files define no test
bool select_sources(std::string_view list) {
    const std::string wanted = "," + std::string(list) + ",";
    std::string filter = GTEST_FLAG_GET(filter);
    filter += filter.find('-') == std::string::npos ? "-" : ":";
    bool found = false;
    const testing::UnitTest& tests = *testing::UnitTest::GetInstance();
    for (int s = 0; s < tests.total_test_suite_count(); ++s) {
        const testing::TestSuite& suite = *tests.GetTestSuite(s);
        for (int t = 0; t < suite.total_test_count(); ++t) {
            const testing::TestInfo& test = *suite.GetTestInfo(t);
            const std::string path = test.file();
            if (wanted.find("," + path.substr(path.rfind("tests/")) + ",") != std::string::npos) {
                found = true;
            } else {
                filter += std::string(suite.name()) + "." + test.name() + ":";
            }
        }
    }
    GTEST_FLAG_SET(filter, filter);
    return found;
}

} // namespace

int main(int argc, char** argv) {
    testing::InitGoogleMock(&argc, argv);
    constexpr std::string_view kFlag = "--sources=";
    for (int i = 1; i < argc; ++i) {
        const std::string_view argument = argv[i];
        if (argument.starts_with(kFlag) && !select_sources(argument.substr(kFlag.size()))) {
            std::cerr << argument << " selects no test\n";
            return 2;
        }
    }
    return RUN_ALL_TESTS();
}
