#include "bench/program.hpp"

#include <gtest/gtest.h>

namespace queen::bench {
namespace {

TEST(Chaos, NoFaultLosesDuplicatesOrReordersAMessage) {
    const auto document = bench_report({"chaos", "--faults", "18"});
    const json::Value report = document.root();
    EXPECT_EQ(report["faults"].size() + report["skipped"].size(), 14U);
    EXPECT_GT(report["errors"].integer(), 0) << "the faults did not affect any request";
    EXPECT_GT(report["resent"].integer(), 0);
    EXPECT_GT(report["enqueues"].integer(), 0);
    EXPECT_GT(report["withheld"].integer(), 0);
    EXPECT_GT(report["cancelled"].integer(), 0);

    // Three groups read each of three queues, including the first message of 32 partitions.
    const json::Value verification = report["verification"];
    EXPECT_EQ(verification["verified"].integer(), 9 * (32 + report["pushed"].integer().value()));
    EXPECT_EQ(verification["firstViolation"].string(), "");
}

} // namespace
} // namespace queen::bench
