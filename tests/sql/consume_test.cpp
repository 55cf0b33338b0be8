// The flat statements of queen.consume against the general functions.
#include "sql/deliveries_fixture.hpp"

#include <algorithm>
#include <array>
#include <random>

namespace queen::test {
namespace {

class Consume : public DeliveryTest {
protected:
    struct Run {
        std::string partition_id, worker;
        std::int64_t first, last;
    };
    struct Request {
        std::vector<Run> runs;
        std::vector<BatchedPop> pops;
        bool shared = false;
    };

    Consume() {
        sql.script(R"(
            create temporary table result (ack queen.ack_result, claim tests.claim_row);
            create temporary view acks as select (ack).* from result where (ack).n > 0;
            create temporary view claims as select (claim).*, bases, ends, times
                from tests.claim_results(array(select claim from result where (claim).pop > 0)))");
    }

    /// Runs the statement, and leaves its rows in the table `result`.
    void consume(const Request& request) {
        const auto completions = sql_array("queen.completion", request.runs, [&](const Run& run) {
            return sql_row("tests.completion",
                           {run.partition_id, "g", run.worker, run.first, run.last});
        });
        sql.script("delete from result");
        sql.query("insert into result select ack, claim from tests.consume(" + completions + ", " +
                      pops_and_candidates(request.pops) + ", $1, null, $1)",
                  {request.shared});
    }
    /// "pop:verdict" for a run, and "pop:verdict first-last" for a pop.
    std::string summary() {
        return sql
            .query(R"(
            select n || case when released then ':released' else ':acked' end, 0, n from acks
            union all
            select pop || ':' || verdict || coalesce(' ' || batch_start || '-' || batch_end, ''),
                   candidate, pop from claims order by 2, 3)")
            .column(0);
    }
    /// Until the rollback, a statement that needs the general claim fails.
    void begin_without_general_claim() {
        sql.script("begin; alter function queen._claim_batches rename to absent");
    }
    void register_group() {
        sql.query("select queen.log_subscribe_v1($1, 'q', '', '', '', 'g', 'all', null)",
                  {kTenant});
    }

    void TearDown() override { sql.script("rollback"); }
};

TEST_F(Consume, AnAckFreesItsPartitionForAPopOfTheSameStatement) {
    fill(0, 3);
    register_group();
    consume({.pops = {{"first"}}});
    begin_without_general_claim();
    consume({.runs = {{pid(), "first", 0, 0}}, .pops = {{"second", {"p"}, 5}}});
    EXPECT_EQ(summary(), "1:released 1:took 1-2");
    EXPECT_EQ(cursor("worker_id"), "second");
    EXPECT_EQ(sql.one("select tests.renew_lease('second', 9) ->> 'renewed'"), "1");
}

TEST_F(Consume, AcksInOrderNeedNoGeneralFunction) {
    for (const bool shared : {false, true}) {
        sql.script("begin; alter function queen._complete_batches rename to absent;"
                   "alter function queen._complete_individually rename to missing");
        configure("q", shared ? R"({"ordering":"none"})" : "{}");
        fill(0, 3);
        register_group();
        consume({.pops = {{"first", {"p"}, 3}}, .shared = shared});
        consume({.runs = {{pid(), "first", 0, 0}}});
        EXPECT_EQ(summary(), "1:acked");
        consume({.runs = {{pid(), "first", 1, 2}}});
        EXPECT_EQ(summary(), "1:released");
        EXPECT_EQ(cursor("committed"), "2");
        sql.script("rollback");
    }
}

TEST_F(Consume, AnEmptyCandidateNeedsNoGeneralClaim) {
    configure("q", R"({"minPopWaitTime":9})");
    fill(0, 1);
    register_group();
    consume({.pops = {{"first"}}});
    consume({.runs = {{pid(), "first", 0, 0}}});
    const std::string general =
        sql.one("select (tests.claims(" + pops_and_candidates({{"second"}}) + "))[1]");
    begin_without_general_claim();
    consume({.pops = {{"second"}}});
    EXPECT_EQ(summary(), "1:empty");
    EXPECT_EQ(sql.one("select claim from result"), general);
}

TEST_F(Consume, OnlyOneOfTwoPopsGetsAnOrderedPartition) {
    fill(0, 3);
    register_group();
    consume({.pops = {{"first"}}});
    consume({.runs = {{pid(), "first", 0, 0}}, .pops = {{"second"}, {"third"}}});
    EXPECT_EQ(summary(), "1:released 1:took 1-1 2:leased");
}

TEST_F(Consume, AFirstIndividualDeliveryNeedsNoGeneralClaim) {
    configure("q", R"({"ackMode":"individual"})");
    fill(0, 3);
    register_group();
    consume({.pops = {{"first"}}});
    begin_without_general_claim();
    consume({.runs = {{pid(), "first", 0, 0}}, .pops = {{"second", {"p"}, 5}}});
    EXPECT_EQ(summary(), "1:released 1:individual 1-2");
    EXPECT_EQ(unfinished(), "1 2");
}

TEST_F(Consume, ConsumersOfAnUnorderedPartitionShareOneWrite) {
    configure("q", R"({"ordering":"none"})");
    fill(0, 5);
    register_group();
    consume({.pops = {{"a", {"p"}, 2}, {"b"}}, .shared = true});
    begin_without_general_claim();
    consume({.runs = {{pid(), "b", 2, 2},
                      {pid(), "b", 2, 2},
                      {pid(), "a", 1, 1},
                      {pid(), "stranger", 0, 0}},
             .pops = {{"c"}, {"d", {"p"}, 9}, {"e"}},
             .shared = true});
    EXPECT_EQ(summary(), "1:released 3:acked 1:shared 3-3 2:shared 4-4 3:hidden");
    EXPECT_EQ(unfinished(), "0 3 4");
}

TEST_F(Consume, AllAcksAndAllFirstDeliveriesUpdateAnUnorderedCursorOnceEach) {
    configure("q", R"({"ordering":"none"})");
    fill(0, 5);
    register_group();
    consume({.pops = {{"a"}, {"b"}}, .shared = true});
    const char* const updates =
        "select pg_stat_get_xact_tuples_updated('queen.log_consumers'::regclass)";
    begin_without_general_claim();
    const auto before = sql.integer(updates);
    consume({.runs = {{pid(), "a", 0, 0}}, .pops = {{"c"}, {"d"}}, .shared = true});
    EXPECT_EQ(sql.integer(updates) - before, 2);
    EXPECT_EQ(unfinished(), "1 2 3");
}

TEST_F(Consume, ALateAckComesBeforeARedeliveryOfTheSameStatement) {
    configure("q", R"({"ordering":"none"})");
    fill(0, 5);
    register_group();
    consume({.pops = {{"a"}, {"b"}}, .shared = true});
    clock(3600);
    consume({.runs = {{pid(), "a", 0, 0}}, .pops = {{"c"}, {"d"}}, .shared = true});
    EXPECT_EQ(summary(), "1:released 1:shared 1-1 2:shared 2-2");
}

TEST_F(Consume, ASegmentIsSentOnceAndOnlyIfTheBrokerLacksItsContents) {
    configure("q", R"({"ordering":"none"})");
    fill(0, 9);
    register_group();
    const auto blobs = [&](const std::string& time_shift, const std::string& server_shift) {
        return sql
            .query(
                R"(select (segment).blob is not null from queen.log_segments g, tests.consume('{}',
            array(select ($1, 'g', gen_random_uuid(), 1, 1, 999, 0, false, 'all', '', null, false,
                          1, 1, 0)::queen.pop_v2
                  from generate_series(1, 2)), array[('q', 'p')::queen.candidate], false,
            uuid_send(g.partition_id) || int8send(g.base_offset) || timestamptz_send(g.created_at + $2::interval)
                || timestamptz_send(pg_postmaster_start_time() - $3::interval))
            where (segment).base_offset is not null)",
                {kTenant, time_shift, server_shift})
            .column(0);
    };
    EXPECT_EQ(blobs("0", "0"), "f");
    EXPECT_EQ(blobs("1 us", "0"), "t") << "another segment has its offsets";
    EXPECT_EQ(blobs("0", "1 s"), "t") << "after a failover, even the timestamp may repeat";
}

class ConsumeHistory : public Consume, public testing::WithParamInterface<unsigned> {
protected:
    int below(std::size_t limit) { return static_cast<int>(random_() % limit); }

    void change_queue() {
        static constexpr std::array kOptions{
            R"({"delayedProcessing":5})",  R"({"windowBuffer":5})",   R"({"maxDeliveries":2})",
            R"({"dedupWindowSeconds":0})", R"({"leaseTime":7})",      R"({"ackMode":"individual"})",
            R"({"ordering":"none"})",      R"({"minPopWaitTime":9})", R"({"maxInFlight":3})"};
        sql.query(
            "select queen.configure_queue_v1('q', '{\"maxDeliveries\":0}'::jsonb || $1::jsonb "
            "|| $2::jsonb)",
            {usual_, below(2) == 0 ? "{}" : kOptions.at(random_() % kOptions.size())});
    }

    Request random_request() {
        Request request{.shared = below(10) == 0 ? !shared_ : shared_};
        for (int i = below(4); i > 0 && !held_.empty(); --i) {
            const auto place = held_.end() - 1 - below(std::min<std::size_t>(held_.size(), 4));
            Run run = *place;
            if (below(3) == 0) {
                run.first = run.last = run.first + below(3);
            } else if (below(4) > 0) {
                held_.erase(place);
            }
            request.runs.push_back(run);
        }
        Strings names{"a", "b", "c"};
        std::ranges::shuffle(names, random_);
        const int pops = below(4);
        for (int i = 0; i < pops; ++i) {
            BatchedPop one{"w" + std::to_string(++workers_), names,
                           below(2) == 0 ? 1 : 1 + below(8), below(3), below(8) == 0 ? 3 : 1 << 20};
            if (pops > 1) { // which of two pops gets an ordered partition is not defined
                one.partitions = {names.at(shared_ ? 0 : static_cast<std::size_t>(i))};
            }
            request.pops.push_back(std::move(one));
        }
        return request;
    }

    /// The deliveries in `result`, and the stored state. A shared cursor's time is only a bound.
    std::string outcome() {
        return sql.one(R"(select concat_ws(e'\n',
            (select string_agg((pop, candidate, partition, verdict, lease_ms, batch_start, batch_end,
                                registered, conflates, conflict, delay_s, window_s, min_wait_ms, attempt,
                                bases, ends, times)::text, e'\n' order by candidate, batch_start)
             from claims where attempt is not null),
            (select string_agg((to_jsonb(c) - '{created_at,claims}'::text[] - case when shared
                                then '{lease_expires_at}'::text[] else '{}' end)::text,
                               e'\n' order by partition_id) from queen.log_consumers c),
            (select string_agg(d::text, e'\n' order by d) from tests.deliveries() d),
            (select string_agg(l::text, e'\n' order by l) from queen.log_leases l)))");
    }

    void ack_in_general(const Run& run, const std::string& expected) {
        EXPECT_EQ(
            sql.one(R"(select concat_ws(' ', error, completed, conflated) from queen.log_ack_v3(
            array(select queen._new_ack($5, $1, 'g', $2, 'completed', p_offset => o, p_error => '')
                  from generate_series($3::bigint, $4) o), true, '{}', false))",
                    {run.partition_id, run.worker, run.first, run.last, kTenant}),
            expected);
    }

    void compare(const Request& request) {
        sql.script("begin");
        consume(request);
        const std::string actual = outcome();
        const auto acked = sql.query("select n, completed || ' ' || conflated from acks");
        sql.script("rollback; delete from result");

        for (std::size_t i = 0; i < acked.size(); ++i) {
            ack_in_general(request.runs.at(static_cast<std::size_t>(acked.integer(i, 0)) - 1),
                           acked.get(i, 1));
        }
        sql.script("insert into result (claim) select c from unnest(tests.claims(" +
                   pops_and_candidates(request.pops) + ")) c");
        ASSERT_EQ(actual, outcome());

        const auto taken = sql.query("select partition_id, pop, batch_start, batch_end from claims "
                                     "where attempt is not null order by candidate, batch_start");
        for (std::size_t i = 0; i < taken.size(); ++i) {
            held_.push_back(
                {taken.get(i, 0),
                 request.pops.at(static_cast<std::size_t>(taken.integer(i, 1)) - 1).worker,
                 taken.integer(i, 2), taken.integer(i, 3)});
        }
        completed_ += acked.size();
    }

    std::mt19937 random_{GetParam()};
    const bool shared_ = GetParam() % 3 == 0;
    const char* const usual_ =
        std::array{R"({"ordering":"none"})", R"({"ordering":"partition","ackMode":"cumulative"})",
                   R"({"ordering":"partition","ackMode":"individual"})"}
            .at(GetParam() % 3);
    std::vector<Run> held_;
    int workers_ = 0;
    std::size_t completed_ = 0;
};

TEST_P(ConsumeHistory, HasTheEffectOfTheGeneralFunctions) {
    configure("q", usual_);
    register_group();
    consume({});
    int now = 0;
    int ids = 0;
    for (int step = 0; step < 250 && !HasFailure(); ++step) {
        SCOPED_TRACE(step);
        const int choice = below(20);
        if (choice < 6) {
            Strings batch;
            for (int i = below(8); i >= 0; --i) {
                batch.push_back("m" + std::to_string(ids++));
            }
            push("q", std::string(1, static_cast<char>('a' + below(3))), batch);
        } else if (choice < 8) {
            clock(now += below(2) == 0 ? 4 : 61);
        } else if (choice < 9) {
            change_queue();
        } else {
            compare(random_request());
        }
    }
    EXPECT_GT(completed_, 5U);
}

INSTANTIATE_TEST_SUITE_P(Seeds, ConsumeHistory, testing::Range(1U, 7U));

} // namespace
} // namespace queen::test
