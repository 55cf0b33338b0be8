// Statements that tenants share do not wait for one of them, and no statement fills the lock table.
#include "sql/groups_fixture.hpp"

namespace queen::test {
namespace {

class SharedLocks : public GroupsTest {
protected:
    /// Appends to partition `new` of each queue without waiting. Returns the positions that it
    /// stored.
    std::string flush(const std::vector<std::string>& queues) {
        return sql
            .query(R"(
            select n from unnest(queen.log_append_v3(
                array(select tests.segment(q, 'new', $2) from unnest($1::text[]) q), false, null))
            order by n)",
                   {queues, hash("m")})
            .column(0);
    }

    static void create_queues(SqlSession& session, int count, std::string_view tenant = kTenant) {
        session.query("select queen._provision(array_agg($1::uuid), array_agg('q' || i), "
                      "array_agg('p'::text)) from generate_series(1, $2) i",
                      {tenant, count});
    }

    static std::int64_t advisory_locks(SqlSession& session) {
        return session.integer(
            "select count(*) from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()");
    }

    SqlSession slow = connect();
};

TEST_F(SharedLocks, AFlushSkipsOnlyTheQueuesThatAreBeingDeletedOrCreated) {
    push("deleted", "p", {"a"});
    push("kept", "p", {"a"});
    slow.script("begin");
    slow.query("select queen.delete_queue_v1($1, 'deleted')", {kTenant});
    create_queues(slow, 1);
    EXPECT_EQ(flush({"deleted", "kept", "q1", "unknown"}), "2 4");
    slow.script("commit");
    EXPECT_EQ(flush({"deleted", "q1"}), "1 2");
}

TEST_F(SharedLocks, CreatingManyQueuesTakesOneLockAndBlocksNoOtherTenant) {
    slow.script("begin");
    create_queues(slow, 200, kOtherTenant);
    EXPECT_EQ(advisory_locks(slow), 1);
    EXPECT_EQ(flush({"q1"}), "1");
}

TEST_F(SharedLocks, PopsAndFlushesDoNotWaitForManyNewQueues) {
    push("kept", "p", {"a"});
    slow.script("begin");
    create_queues(slow, 200);
    EXPECT_EQ(wildcard({.queue = "q1"}), "");
    EXPECT_EQ(flush({"q1", "kept"}), "2");
}

TEST_F(SharedLocks, APopThatCreatesManyCursorsTakesFewLocks) {
    std::vector<std::string> names;
    for (int i = 0; i < 600; ++i) {
        names.push_back(std::to_string(i));
    }
    sql.query("select count(tests.push_one('q', p, 1, $2, -1, 'x')) from unnest($1::text[]) p",
              {names, hash("m")});
    slow.script("begin");
    list(names, {.budget = 1000}, &slow, 1000);
    EXPECT_EQ(slow.integer("select count(*) from queen.log_consumers where worker_id = 'w'"), 600);
    EXPECT_LT(advisory_locks(slow), 300);
}

TEST_F(SharedLocks, CallsThatLockManyGroupsRunOneAtATime) {
    const std::string lock =
        "select queen._lock_groups($1, array(select generate_series($2::bigint, $2 + 999)))";
    slow.script("begin");
    slow.query(lock, {kTenant, 0});
    SqlSession second = connect();
    second.send(lock, {kTenant, 1000});
    await_lock(second);
    sql.query(lock, {kOtherTenant, 2000});
    EXPECT_EQ(sql.integer("select count(*) from pg_locks where locktype = 'advisory' and pid = $1",
                          {second.pid()}),
              1);
    slow.script("commit");
    second.finish();
}

TEST_F(SharedLocks, OnlyAFireOfOneTenantWaitsLongForAPartition) {
    const auto lock_timeout = [&](std::string_view second_tenant) {
        slow.script("begin");
        slow.query("insert into queen.log_timers (tenant_id, queue, timer_key, deliver_at, txn, "
                   "message_id, payload, claim_token, claimed_until) select t, q, 'k', now(), 't', "
                   "t, '1', t, now() from (values ($1::uuid, 'a'), ($2, 'b')) v (t, q)",
                   {kTenant, second_tenant});
        slow.query("select queen.log_timers_fire_v1(t, '{a,b}', '{p,p}', '{1,1}', array[h, h], "
                   "'{x,x}', '{1,2}', '{k,k}', t) from (select array[$1, $2]::uuid[], $3::bytea) "
                   "v (t, h)",
                   {kTenant, second_tenant, hash("m")});
        std::string timeout = slow.one("show lock_timeout");
        slow.script("rollback");
        return timeout;
    };
    EXPECT_EQ(lock_timeout(kTenant), "1s");
    EXPECT_EQ(lock_timeout(kOtherTenant), "50ms");
}

} // namespace
} // namespace queen::test
