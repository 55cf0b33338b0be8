// The database's side of the delivery guarantee, and the probe of recent partitions.
#include "sql/sql_fixture.hpp"

namespace queen::test {
namespace {

constexpr const char* kFirstPage = "00000000-0000-0000-0000-000000000000";

class Starvation : public SqlTest {
protected:
    std::string audit(const std::string& column, const std::string& after = kFirstPage,
                      const std::string& page = "100") {
        return sql.one(
            "select " + column +
                " from queen.log_audit_v1("
                "'{00000000-0000-0000-0000-000000000001}', '{q}', '{g}', array[$1::uuid], $2::int)",
            {after, page});
    }
    bool recent_is_pending() {
        return sql.yes("select queen.log_recent_has_pending_v1('q', 'g', "
                       "'00000000-0000-0000-0000-000000000001')");
    }
};

TEST_F(Starvation, TheAuditListsOnlyWhatAPopCouldClaim) {
    configure("q", R"({"delayedProcessing": 10})");
    for (const char* partition : {"waiting", "leased", "consumed"}) {
        push("q", partition, {"a"});
    }
    clock(20);
    push("q", "delayed", {"a"});
    pop({.partition = "leased"});
    pop({.partition = "consumed", .auto_ack = true});
    EXPECT_EQ(audit("names"), "{waiting}");
}

TEST_F(Starvation, OnlyADeliveryChangesAFingerprint) {
    wildcard({});
    push("q", "p", {"a"});
    const auto first = audit("fingerprints");
    clock(5);
    push("q", "p", {"b"});
    EXPECT_EQ(audit("fingerprints"), first);
    pop({.lease = 1});
    clock(10);
    const auto expired = audit("fingerprints");
    EXPECT_NE(expired, first);
    pop({.budget = 1, .auto_ack = true});
    EXPECT_NE(audit("fingerprints"), expired);
}

TEST_F(Starvation, PagesCoverEveryPartitionAndEachIncludesTheNewest) {
    for (int i = 0; i < 5; ++i) {
        clock(i * 10);
        push("q", std::to_string(i), {"a"});
    }
    std::string seen;
    for (std::string after = kFirstPage; after != "end";
         after = audit("coalesce(page_end::text, 'end')", after, "2")) {
        EXPECT_EQ(audit("names @> '{3,4}' and cardinality(names) <= 4", after, "2"), "t");
        seen += audit("names", after, "2");
    }
    for (const char name : {'0', '1', '2'}) {
        EXPECT_NE(seen.find(name), std::string::npos) << name;
    }
}

TEST_F(Starvation, TheRecentProbeReadsTenThousandPartitionsAtMost) {
    EXPECT_TRUE(recent_is_pending()) << "the group is not registered";
    push("q", "p", {"a"});
    sql.query("insert into queen.log_partitions (queue_id, name, last_write_at) "
              "select id, n, queen._clock() + interval '5 s' from queen.queues, generate_series(1, "
              "10000) n");
    wildcard({.lease = 1});
    clock(10);
    EXPECT_FALSE(recent_is_pending());
    push("q", "p", {"b"});
    EXPECT_TRUE(recent_is_pending());
}

} // namespace
} // namespace queen::test
