#include "http/analytics/tenant_fixture.hpp"

namespace queen::test {
namespace {

class TenantDelete : public TenantFixture {
protected:
    HttpResponse remove(const std::string& query = "") {
        return http->request("DELETE", "/api/v1/resources/tenant" + query, "", headers());
    }

    /// Uses every feature. Returns a pattern for the ids of the tenant, its queue and its
    /// partition.
    std::string populate() {
        push("shop.q", "p", 2);
        const auto message = pop("shop.q", "consumerGroup=g&batch=1").at(0);
        post("traces", about(message, R"("data":1)"));
        post("ack", about(message, R"("consumerGroup":"g","status":"dlq")"));
        get("pop?namespace=shop&consumerGroup=h");
        post("timers", R"([{"op":"schedule","queue":"later","timerKey":"k","delayMs":86400000,)"
                       R"("txn":"t","payload":"MQ=="}])");
        post("kv", R"([{"op":"put","ns":"n","key":"k","value":1,"forever":true}])");
        post("locks", R"({"operations":[{"op":"acquire","name":"l","ttlSeconds":600}]})");
        sql.query("insert into queen.stream_state (partition_id, query_id, key, value, updated_at) "
                  "select $2, query_id, 'k', '1', now() "
                  "from queen.stream_register_v1($1, 's', 'shop.q', '', 'h', false)",
                  {tenant, message.partition_id});
        await_recorded("count(*) > 0");
        return tenant + "|" + message.partition_id + "|" + pick(get("status"), "$.queues[0].id");
    }

    /// The tables that have a matching row, except those that background tasks fill and empty.
    std::vector<std::string> tables_with(const std::string& pattern) {
        const auto tables =
            sql.query("select tablename from pg_tables where schemaname = 'queen' "
                      "and tablename !~ '_stats$' and tablename <> 'log_leases' order by 1");
        std::vector<std::string> found;
        for (std::size_t i = 0; i < tables.size(); ++i) {
            if (sql.yes("select count(*) > 0 from queen." + tables.get(i, 0) +
                            " t where t::text ~ $1",
                        {pattern})) {
                found.push_back(tables.get(i, 0));
            }
        }
        return found;
    }
};

TEST_F(TenantDelete, RemovesOneTenantAndKeepsTheOthers) {
    const auto kept = populate();
    const auto before = tables_with(kept);
    ASSERT_THAT(before, testing::IsSupersetOf({"kv", "log_dlq", "log_segments", "log_timers",
                                               "queue_minutes", "stream_state", "traces"}));
    tenant = sql.one("select gen_random_uuid()");
    const auto deleted = populate();

    EXPECT_EQ(pick(remove(), "$.queuesDeleted"), "2");
    EXPECT_THAT(tables_with(deleted), testing::IsEmpty());
    EXPECT_THAT(tables_with(kept), testing::IsSupersetOf(before));
    EXPECT_EQ(pick(remove(), "$.queuesDeleted"), "0");

    push("shop.q", "p", 1);
    EXPECT_EQ(pop("shop.q", "consumerGroup=g").at(0).offset, 0);
}

TEST_F(TenantDelete, ContinuesAfterAFullBatch) {
    sql.query("insert into queen.stream_queries (tenant_id, name, source_queue, config_hash) "
              "select $1, n, 'q', 'h' from generate_series(1, 3) n",
              {tenant});
    const std::string step = "select queen.tenant_purge_v1($1, 'stream_queries', 2)";
    EXPECT_EQ(sql.one(step, {tenant}), "stream_queries");
    EXPECT_NE(sql.one(step, {tenant}), "stream_queries");
    EXPECT_THAT(tables_with(tenant), testing::IsEmpty());
}

TEST_F(TenantDelete, CoversEveryTable) {
    const std::vector<std::string> exempt{
        // Not tenant data.
        "broker_minutes", "broker_routes", "brokers", "cluster_counts", "count_sources", "demands",
        "experiments", "function_revision", "maintenance_leases", "migrations", "stats_state",
        "system_state", "xid_samples",
        // A freeze outlives the data.
        "frozen_tenants",
        // Deleted by delete_queue_v1.
        "jobs", "log_dropped", "log_segments", "log_txns",
        // Deleted by a trigger, with the cursor or with the queue's statistics.
        "log_runs", "log_freed", "partition_stats",
        // Deleted with their job, by a trigger and by the check that it asks for.
        "job_checks", "job_children", "job_output", "job_steps", "mailboxes",
        // Deleted by the relay, once their queue is gone.
        "notices", "notice_segments",
        // Bookkeeping by id, which maintenance tasks purge.
        "log_dedup_index", "log_dedup_runs", "log_leases", "retention_history"};
    const auto forgotten = sql.query(R"(
        with recursive covered (oid) as (
            select ('queen.' || t)::regclass::oid
            from unnest(array(select queen._tenant_tables()) || array['queues']) t
            union
            select k.conrelid from pg_constraint k join covered c on k.confrelid = c.oid
            where k.confdeltype = 'c')
        select relname from pg_class
        where relnamespace = 'queen'::regnamespace and relkind = 'r'
          and oid not in (table covered) and relname <> all ($1::name[]))",
                                     {exempt});
    EXPECT_EQ(forgotten.column(0), "") << "add a tenant_id column or ON DELETE CASCADE";
}

TEST_F(TenantDelete, RejectsTheDefaultTenantAndAConflictingParameter) {
    push("q", "p", 1);
    expect_error(http->request("DELETE", "/api/v1/resources/tenant"), 403, "reserved_tenant");
    expect_error(remove("?tenant=" + sql.one("select gen_random_uuid()")), 400, "x-queen-tenant");
    EXPECT_EQ(pick(remove("?tenant=" + tenant), "$.queuesDeleted"), "1");
}

} // namespace
} // namespace queen::test
