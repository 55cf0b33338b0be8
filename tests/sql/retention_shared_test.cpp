// Steps of retention that several partitions share.
#include "sql/retention_fixture.hpp"

namespace queen::test {
namespace {

/// The partitions a, b and c have three segments each, from seconds 0, 1 and 2.
class SharedRetention : public RetentionTest {
protected:
    SharedRetention() {
        for (const int second : {0, 1, 2}) {
            clock(second);
            for (const std::string partition : {"a", "b", "c"}) {
                push("q", partition, {"m" + std::to_string(second)});
            }
        }
        clock(100);
    }

    void consume(const std::string& partition, int messages) {
        pop({.partition = partition, .budget = messages, .auto_ack = true});
    }
    /// Runs a step for all partitions. @return the deleted rows, and the finished partitions
    std::string share(const std::string& function, int rows) {
        return sql.one("select s.deleted || ': ' || array_to_string(array(select name from "
                       "queen.log_partitions where id = any (s.finished) order by name), ' ') "
                       "from queen." +
                           function +
                           "(array(select id from queen.log_partitions), queen._clock(), $1) s",
                       {rows});
    }
    std::string remove_consumed(int rows = 100) {
        return share("log_shared_retention_step_v1", rows);
    }
    std::string purge_hashes(int rows = 100) {
        return share("log_shared_txns_purge_step_v1", rows);
    }
    std::string of_each(const std::string& column) {
        return sql.one("select string_agg(" + column +
                       "::text, ' ' order by name) from queen.log_partitions");
    }
};

TEST_F(SharedRetention, EachPartitionLosesWhatItsOwnGroupsHaveConsumed) {
    consume("a", 3);
    consume("b", 1);
    EXPECT_EQ(remove_consumed(), "4: a b c");
    EXPECT_EQ(of_each("log_start"), "3 1 0");
    EXPECT_EQ(history(), "completed_retention:4");
    EXPECT_EQ(push("q", "a", {"m1"}), "duplicate 0:1");
    expect_invariants();
    EXPECT_EQ(purge_hashes(), "4: a b c");
    EXPECT_EQ(of_each("txns_start"), "3 1 0");
    expect_invariants();
}

TEST_F(SharedRetention, OnlyThePartitionsWhoseHashesHaveExpiredLoseThem) {
    clock(100'000);
    push("q", "b", {"young"});
    clock(100'001);
    consume("a", 3);
    consume("b", 4);
    EXPECT_EQ(remove_consumed(), "7: a b c");
    EXPECT_EQ(of_each("txns_start"), "3 0 0");
    EXPECT_EQ(push("q", "b", {"young"}), "duplicate 0:3");
    expect_invariants();
}

TEST_F(SharedRetention, ThePartitionsShareTheLimitOfRows) {
    consume("a", 3);
    consume("b", 2);
    consume("c", 3);
    EXPECT_EQ(remove_consumed(6), "6: b");
    EXPECT_EQ(remove_consumed(6), "2: a b c");
    EXPECT_EQ(purge_hashes(6), "6: b");
    expect_invariants();
}

TEST_F(SharedRetention, ALockedPartitionIsLeftUnfinished) {
    for (const std::string partition : {"a", "b", "c"}) {
        consume(partition, 3);
    }
    SqlSession pusher = connect();
    pusher.script("begin");
    pusher.query("select tests.push_one('q', 'b', 1, $1, -1, 'x')", {hash("new")});
    EXPECT_EQ(remove_consumed(), "6: a c");
    EXPECT_EQ(purge_hashes(), "6: a c");
    pusher.script("commit");
    EXPECT_EQ(of_each("log_start"), "3 0 3");
    expect_invariants();
}

} // namespace
} // namespace queen::test
