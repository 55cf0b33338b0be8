// What a claim and an ack read must not depend on how many jobs or priorities wait.
#include "sql/deliveries_fixture.hpp"

namespace queen::test {
namespace {

class JobsPlan : public DeliveryTest {
protected:
    /// Appends segments of 100 tracked jobs with alternating priorities.
    void append(int segments) {
        sql.query(R"(select count(*) from generate_series(1, $2::int) n,
            lateral (select string_agg(uuid_send(gen_random_uuid()), '') as hashes,
                            array_agg((i, i % 2, gen_random_uuid(), 'm', null)::queen.job_frame_v2) as jobs
                     from generate_series(0 * n, 99) i) s,
            unnest(queen.log_append_v3(
                array[queen._plain_segment($1, 'q', 'p', s.hashes, 'x', false, -2, s.jobs)],
                true, null)))",
                  {kTenant, segments});
    }

    /// Claims ten jobs and completes them. Returns how many rows of jobs and runs that has read.
    std::int64_t rows_for_a_batch() {
        const char* read = "select sum(pg_stat_get_xact_tuples_returned(oid)) from pg_class "
                           "where relname like 'jobs%' or relname like 'log_runs%'";
        const std::string lease = "w" + std::to_string(++leases_);
        sql.script("begin");
        const auto before = sql.integer(read);
        const std::string offsets =
            sql.one("select range_agg(int8range(o, o + 1)) from " + claimed_messages(),
                    arguments({.workers = {lease}, .messages = 10, .group = "__QUEUE_MODE__"}));
        EXPECT_EQ(
            sql.one("select (ack).completed from tests.consume(array[($1, $2, "
                    "'__QUEUE_MODE__', $3, $4, true)::queen.completion], '{}', '{}', false, null)",
                    {kTenant, pid(), lease, offsets}),
            "10");
        const auto used = sql.integer(read) - before;
        sql.script("commit");
        return used;
    }

    void expect_flat_cost(const char* prepare) {
        configure("q", R"({"ordering":"none"})");
        append(1);
        sql.script(prepare);
        for (int i = 0; i < 7; ++i) { // PostgreSQL may keep a plan from the sixth execution on
            rows_for_a_batch();
        }
        append(200);
        rows_for_a_batch(); // sorts them by priority
        EXPECT_LT(rows_for_a_batch(), 100);
        EXPECT_EQ(sql.integer("select count(*) from queen.jobs where outcome = 'completed'"), 90);
    }

private:
    int leases_ = 0;
};

TEST_F(JobsPlan, ABatchReadsItsOwnJobsWithPlansMadeForFewJobs) {
    expect_flat_cost("discard plans");
}

TEST_F(JobsPlan, ABatchReadsItsOwnJobsWithStatisticsOfFewJobs) {
    expect_flat_cost("analyze queen.jobs, queen.log_runs, queen.log_priorities");
}

} // namespace
} // namespace queen::test
