// The macros that define conformance checks. The same checks run in two ways: `queenctl plugin
// test` builds them with QUEEN_STANDALONE_CHECKS and runs them on a library, and a vendor can add
// them to a GoogleTest program to run them on a class.
//
//   QUEEN_CHECK(Fixture, Name) { ... }    defines a check; Fixture derives from Suite<Subject>
//   QUEEN_EXPECT(condition, message)      records a failure and continues
#pragma once
#include <queen/plugin/common.hpp>

#include <cmath>
#include <string>
#include <string_view>
#include <vector>

#ifdef QUEEN_STANDALONE_CHECKS

namespace queen::conformance {

/// @thread any
void report_failure(std::string_view message, std::string_view file, int line);

/// The part of GoogleTest's TestWithParam that the fixtures use.
template <class Subject>
class Suite {
public:
    struct Check {
        std::string_view name;
        void (*run)(const Subject&);
    };
    static std::vector<Check>& checks() {
        static std::vector<Check> all;
        return all;
    }
    template <class Derived>
    static bool enlist(std::string_view name) {
        checks().push_back({name, [](const Subject& subject) { Derived().run_on(subject); }});
        return true;
    }
    virtual ~Suite() = default;

protected:
    const Subject& GetParam() const { return *subject_; }
    virtual void SetUp() {}
    virtual void TestBody() = 0;
    virtual void TearDown() {}

private:
    void run_on(const Subject& subject) {
        subject_ = &subject;
        SetUp();
        TestBody();
        TearDown();
    }

    const Subject* subject_ = nullptr;
};

} // namespace queen::conformance

#define QUEEN_CHECK(FIXTURE, NAME)                                                                 \
    class FIXTURE##NAME final : public FIXTURE {                                                   \
        void TestBody() override;                                                                  \
    };                                                                                             \
    [[maybe_unused]] const bool k##FIXTURE##NAME = FIXTURE::enlist<FIXTURE##NAME>(#NAME);          \
    void FIXTURE##NAME::TestBody()
#define QUEEN_EXPECT(CONDITION, MESSAGE)                                                           \
    ((CONDITION) ? void() : ::queen::conformance::report_failure(MESSAGE, __FILE__, __LINE__))

#else
#include <gtest/gtest.h>

namespace queen::conformance {
template <class Subject>
using Suite = testing::TestWithParam<Subject>;
} // namespace queen::conformance

#define QUEEN_CHECK(FIXTURE, NAME) TEST_P(FIXTURE, NAME)
#define QUEEN_EXPECT(CONDITION, MESSAGE) EXPECT_TRUE(CONDITION) << (MESSAGE)

#endif

namespace queen::conformance {

/// Ends the check as failed unless the condition holds.
inline void require(bool condition, const std::string& message) {
    if (!condition) {
        throw std::runtime_error(message);
    }
}

/// Fails the check for each invalid metric.
struct ValidStats final : plugin::Stats {
    void add(std::string_view name, double value) override {
        QUEEN_EXPECT(!name.empty(), "a metric has no name");
        QUEEN_EXPECT(std::isfinite(value), "metric " + std::string(name) + " is not finite");
    }
};

} // namespace queen::conformance
