// The statements that serve many requests at once, and how their cost grows.
#include "base/text/text.hpp"
#include "model/segment.hpp"
#include "sql/sql_fixture.hpp"

namespace queen::test {
namespace {

class Batch : public SqlTest {
protected:
    Batch() : SqlTest(Database::own) {
        sql.script(R"(
            create function ids(first integer, last integer) returns bytea language sql
                return (select string_agg(decode(md5(i::text), 'hex'), '')
                        from generate_series(first, last) i);
            create function fill(q text, first integer, last integer) returns integer language sql
                return cardinality(queen.log_append_v3(
                    array(select tests.segment(q, 'p' || i, ids(i, i), ids(i, i))
                          from generate_series(first, last) i), true, null)))");
    }

    /// Appends one new message to each partition of q without waiting.
    std::string append(const std::vector<std::string>& partitions, const SqlArg& cached = nullptr) {
        return sql
            .query(R"(
            select n || '=' || status from unnest(queen.log_append_v3(
                array(select tests.segment('q', p, ids($2, $2), p_range_partition => $3)
                      from unnest($1::text[]) p), false, '20ms')))",
                   {partitions, ++last_id_, cached})
            .column(0);
    }

    struct Pop {
        std::string group;
        std::vector<std::string> partitions = {"p"};
    };
    /// Pop i takes one partition of q for the worker w<i>.
    std::string claim(const std::vector<Pop>& pops, int bytes = 1 << 30) {
        std::vector<BatchedPop> batch;
        batch.reserve(pops.size());
        for (const Pop& pop : pops) {
            batch.push_back(
                {"w" + std::to_string(batch.size() + 1), pop.partitions, 100, 1, bytes, pop.group});
        }
        return sql
            .query("select concat_ws(':', (claim).pop, (claim).partition, (claim).verdict, "
                   "(claim).messages) from tests.claim_results(tests.claims(" +
                   pops_and_candidates(batch) + ")) order by (claim).candidate")
            .column(0);
    }

    void store_compressed(const std::string& partition, int messages, std::size_t bytes) {
        sql.query("select tests.push_one('q', $1, $2, ids($3, $3::int + $2::int - 1), -1, $4)",
                  {partition, messages, last_id_ += 100,
                   "\\x" + to_hex(compress_segment(std::string(bytes, 'x')))});
    }

    /// The pages that a statement touches, in shared buffers and in temporary files.
    std::int64_t pages(const std::string& statement) {
        return sql.integer("select sum(value::bigint) from jsonb_each_text($1::jsonb #> "
                           "'{0,Plan}') where key ~ '(Shared (Hit|Read)|Temp .*) Blocks'",
                           {sql.one("explain (analyze, buffers, format json) " + statement)});
    }

private:
    int last_id_ = 1'000'000;
};

TEST_F(Batch, TheFirstPopOfANamespaceIsLinearInItsQueues) {
    const auto pages_per_queue = [&](int queues) {
        const std::string name = "n" + std::to_string(queues);
        sql.query("insert into queen.queues (name, namespace, task) select $1::text || '.' || i, "
                  "$1::text, i from generate_series(1, $2::int) i",
                  {name, queues});
        std::int64_t total = 0;
        for (int left = queues; left > 0; left -= 128) { // what one call registers
            total += pages("select tests.claim_labels('" + name + "', '', 'g', 1, 0, 'w')");
        }
        EXPECT_TRUE(sql.yes("select bool_and((claim).registered) is true from "
                            "tests.claim_labels($1, '', 'g', 1, 0, 'w')",
                            {name}));
        return total / queues;
    };
    const auto few = pages_per_queue(1'000);
    EXPECT_LT(pages_per_queue(6'000), few * 5 / 4);
}

TEST_F(Batch, AnAppendSkipsAPartitionThatIsLockedOrBeingCreated) {
    sql.script("select fill('q', 1, 3)");
    SqlSession other = connect();
    other.script("begin; select fill('q', 3, 4)");
    EXPECT_EQ(append({"p1", "p3", "p4", "p2"}), "1=queued 4=queued");
    other.script("commit");
    EXPECT_EQ(append({"p3", "p4", "p5"}), "1=queued 2=queued 3=queued");
}

TEST_F(Batch, AnAppendSkipsACachedIdOfADeletedPartition) {
    append({"p"});
    const auto id = pid();
    EXPECT_EQ(append({"p"}, id), "1=queued");
    sql.query("select queen.delete_queue_v1($1, 'q')", {kTenant});
    EXPECT_EQ(append({"p"}, id), "");
    EXPECT_EQ(sql.integer("select count(*) from queen.log_segments"), 0);
}

TEST_F(Batch, AColdCacheGetsOnePageOfALargeWindowInsteadOfAComparison) {
    sql.script("select tests.push(array[tests.segment('q', 'p', ids(i + 1, i + 10000), "
               "p_verified => 1000000)]) from generate_series(0, 190000, 10000) i");
    EXPECT_EQ(sql.one("select concat_ws(' ', status, tip, below = ids(68929, 200000)) from "
                      "unnest(queen.log_append_v3(array[tests.segment('q', 'p', ids(1, 1), "
                      "p_suspects => '{}')], false, null))"),
              "deferred 199999 t");
}

TEST_F(Batch, CreatingPartitionsFindingDuplicatesAndAckingByHashAreLinear) {
    const auto cost = [&](int size) {
        const auto n = std::to_string(size);
        const auto segment =
            "select tests.push_one('d" + n + "', 'p', " + n + ", ids(1, " + n + "), -1, 'x')";
        sql.script(segment);
        pop({.queue = "d" + n, .budget = size});
        return std::vector{
            pages("select fill('q" + n + "', 1, " + n + ")"), pages(segment),
            pages("select tests.ack_by_hash(array_agg(queen._new_ack(null, '" + pid("p", "d" + n) +
                  "', 'g', 'w', 'completed', 1, ids(i, i)))) from generate_series(1, " + n +
                  ") i")};
    };
    cost(1); // the plans are made while the tables are empty
    const auto small = cost(500);
    const auto large = cost(5000);
    for (std::size_t i = 0; i < small.size(); ++i) {
        EXPECT_LT(large[i], 15 * small[i]) << i;
    }
}

TEST_F(Batch, EachPopVisitsItsOwnCandidatesAndGetsItsOwnLease) {
    sql.script("select fill('q', 1, 3)");
    EXPECT_EQ(claim({{"g", {"none", "p1", "p3"}}, {"g", {"p2"}}, {"h", {"p1"}}}),
              "1:none:empty 1:p1:took:1 2:p2:took:1 3:p1:took:1");
    EXPECT_EQ(cursor("worker_id", "p1") + cursor("worker_id", "p2") +
                  cursor("worker_id", "p1", "h"),
              "w1w2w3");
}

TEST_F(Batch, TwoPopsInOneBatchNeverGetTheSamePartition) {
    append({"p"});
    for (int attempt = 1; attempt <= 2; ++attempt) { // with a new cursor, then with an existing one
        EXPECT_EQ(claim({{"g"}, {"g"}}), "1:p:took:1");
        EXPECT_EQ(cursor("worker_id || ' ' || attempt_count"), "w1 " + std::to_string(attempt));
        clock(100);
    }
}

TEST_F(Batch, TheUncompressedSizeIsReadFromEveryKindOfHeader) {
    for (const std::size_t size : {20u, 255u, 256u, 65'791u, 65'792u, 20u << 20}) {
        EXPECT_EQ(sql.one("select queen._uncompressed_size($1)",
                          {"\\x" + to_hex(compress_segment(std::string(size, 'x')))}),
                  std::to_string(size));
    }
}

TEST_F(Batch, APopIsBoundedByUncompressedBytes) {
    for (int i = 0; i < 4; ++i) {
        store_compressed("p", 10, 20'000);
    }
    EXPECT_EQ(claim({{"a"}}, 64'000), "1:p:took:30");
    EXPECT_EQ(claim({{"b"}}, 10'000), "1:p:took:5");
    EXPECT_EQ(claim({{"c"}}, 1), "1:p:took:1");
}

TEST_F(Batch, PopsThatWouldMakeTheResultTooLargeAreLeftForTheNextBatch) {
    store_compressed("p", 1, 10u << 20);
    EXPECT_EQ(claim({{"a"}, {"b"}, {"c"}}), "1:p:took:1 2:p:took:1");
    EXPECT_EQ(claim({{"c"}}), "1:p:took:1");
}

TEST_F(Batch, AnAckCompletesOnlyOpenRunsOfLiveBatchesAndSkipsLockedCursors) {
    for (const char* name : {"1-good", "2-locked", "3-expired", "4-begun", "5-foreign", "6-good"}) {
        push("q", name, {"a", "b"});
        pop({.partition = name,
             .lease = name[0] == '3' ? 1 : 60,
             .worker = name[0] == '5' ? "other" : "w"});
    }
    ack({{"a", "completed"}}, "w", "4-begun");
    clock(2);
    SqlSession other = connect();
    other.script("begin; select from queen.log_consumers where partition_id = '" + pid("2-locked") +
                 "' for update");
    EXPECT_EQ(sql.query(R"(
        select (ack).n || '=' || (ack).completed from tests.consume(
            array(select tests.completion(id, 'g', 'w', 0, 1) from queen.log_partitions order by name),
            '{}', '{}', false, null))")
                  .column(0),
              "1=2 6=2");
}

TEST_F(Batch, ExtendingALeaseDoesNotReadOtherCursorsAndEndedLeasesArePurged) {
    push("q", "p", {"a"});
    pop({});
    const std::string extend = "select tests.renew_lease('w', 600)";
    sql.script(extend);
    sql.script("insert into queen.log_consumers (partition_id, consumer_group) select id, 'g' || "
               "generate_series(1, 20000) from queen.log_partitions");
    EXPECT_LT(pages(extend), 50);
    EXPECT_FALSE(sql.yes("select queen.log_purge_leases_step_v1(0, 100)"));
    EXPECT_EQ(member(sql.one(extend), "renewed"), "1");
    ack({{"a", "completed"}});
    sql.script("select queen.log_purge_leases_step_v1(0, 100)");
    EXPECT_EQ(sql.integer("select count(*) from queen.log_leases"), 0);
}

TEST_F(Batch, AStepOfTheLeasePurgeReadsOnlyItsOwnPages) {
    sql.script("insert into queen.log_leases "
               "select i, gen_random_uuid(), 'g' from generate_series(1, 30000) i");
    const auto size = sql.integer("select pg_relation_size('queen.log_leases') / 8192");
    const auto leases = [&] { return sql.integer("select count(*) from queen.log_leases"); };
    const auto per_page = sql.integer("select count(*) from queen.log_leases where ctid < '(1,0)'");
    EXPECT_TRUE(sql.yes("select queen.log_purge_leases_step_v1(0, 1)"));
    EXPECT_EQ(leases(), 30000 - per_page);
    EXPECT_LT(pages("select queen.log_purge_leases_step_v1(0, 1)"), size / 10);
    EXPECT_TRUE(sql.yes("select queen.log_purge_leases_step_v1(1, $1)", {size - 2}));
    EXPECT_FALSE(sql.yes("select queen.log_purge_leases_step_v1($1, 1)", {size - 1}));
    EXPECT_EQ(leases(), 0);
}

TEST_F(Batch, LookupsAndUpdatesDoNotVisitTheRowVersionsThatAnOpenSnapshotKeeps) {
    append({"p"});
    pop({});
    SqlSession dump = connect();
    dump.script("begin isolation level repeatable read; select count(*) from queen.queues");
    sql.script("do $$ begin for i in 1..2000 loop update queen.log_partitions set stored_bytes = "
               "i; update queen.log_consumers set total_consumed = i; end loop; end $$");
    EXPECT_LT(pages("select * from queen.queues q, queen._partition_by_name(q.id, 'p') p, "
                    "queen._cursor(p.id, 'g') c, queen._partition_names(p.id) n"),
              16);
    // Changing an indexed column makes the update insert into every index.
    EXPECT_LT(pages("update queen.log_partitions set last_write_at = 'epoch' where ctid = '" +
                    sql.one("select ctid from queen.log_partitions") + "'"),
              40);
}

TEST_F(Batch, PartitionsThatAreNotDueDoNotHideOneThatIs) {
    for (const std::string option : {"delayedProcessing", "windowBuffer"}) {
        configure(option, "{\"" + option + "\": 60}");
        clock(0);
        push(option, "due", {"a"});
        clock(60);
        sql.query("select fill($1, 1, 3000)", {option});
        EXPECT_EQ(wildcard({.queue = option, .partitions = 1}), "due:0+0*1") << option;
    }
}

} // namespace
} // namespace queen::test
