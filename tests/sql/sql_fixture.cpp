#include "sql/sql_fixture.hpp"

#include "base/text/text.hpp"
#include "model/hash.hpp"
#include "support/paths.hpp"
#include "support/postgres.hpp"
#include "support/sql_files.hpp"

#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iomanip>
#include <sstream>
#include <stdexcept>
#include <utility>

namespace queen::test {
namespace {

TestPostgres& server() {
    static TestPostgres postgres({
        // Room for a hundred consumers at once beside the watchers.
        {"max_connections", "160"},
        {"deadlock_timeout", "100ms"},
        // The tests decide which statistics the planner has. Autovacuum would also discard cached
        // plans, and planning again adds hundreds of buffers to a statement that a test measures.
        {"autovacuum", "off"},
    });
    return postgres;
}

/// Copies a template, because that costs much less than installing the schema.
std::string new_database() {
    static const std::string kTemplate = [] {
        const std::string name = server().create_installed_database();
        SqlSession session(server().conninfo(name));
        install_short_calls(session);
        return name;
    }();
    static int copies = 0;
    const std::string name = "copy" + std::to_string(++copies);
    server().execute("postgres", "CREATE DATABASE " + name + " TEMPLATE " + kTemplate);
    return name;
}

/// Drops the previous test's database, or they would add up to gigabytes.
std::string own_database() {
    static std::string name;
    if (!name.empty()) {
        server().execute("postgres", "DROP DATABASE " + name + " WITH (FORCE)");
    }
    name = new_database();
    return name;
}

const std::string& shared_database() {
    static const std::string name = new_database();
    return name;
}

/// Empties the shared database, and ends every statement of the test before. The session stays,
/// because a new one would compile each function again.
SqlSession shared_session() {
    static SqlSession session(server().conninfo(shared_database()));
    session.script("rollback");
    session.script("discard all");
    session.wait_for("count(pg_terminate_backend(pid)) = 0 from pg_stat_activity where datname = "
                     "current_database() and pid <> pg_backend_pid() and backend_type = "
                     "'client backend'");
    session.script(
        "truncate queen.queues, queen.log_segments, queen.log_txns, queen.log_leases, "
        "queen.log_runs, queen.jobs, "
        "queen.log_dropped, queen.log_dedup_runs, queen.log_dedup_index, queen.log_timers cascade");
    session.take_notices();
    return session;
}

// Each segment of a claimed batch as "base+start*take".
constexpr const char* kSlice =
    "base || '+' || start - base || '*' || least(last, (claim).batch_end) - start + 1";
constexpr const char* kSlices =
    ", unnest(bases, ends) s (base, last), greatest(base, (claim).batch_start) start";

/// Selects `column` from the claim of one pop over these candidates.
std::string claim(SqlSession& session, const std::string& column, const std::string& tail,
                  const std::vector<std::string>& names, const PopCall& what, int partitions) {
    return session
        .query("select " + column +
                   " from tests.claim_list($1, $2, tests.pop($3, $4, $5, $6, $7, $8, p_mode => $9, "
                   "p_from => $10, p_skip_window => $11)) " +
                   tail,
               {what.queue, names, what.group, what.worker, what.budget, partitions, what.lease,
                what.auto_ack, what.mode, what.from, what.skip_window})
        .column(0);
}

} // namespace

void install_short_calls(SqlSession& session) {
    std::ostringstream text;
    text << std::ifstream(source_path("tests/sql/short_calls.sql")).rdbuf();
    session.script(text.str());
}

std::string hash_hex(std::string_view id) {
    return to_hex(hash_transaction_id(id).view());
}

std::string hash(std::string_view id) {
    return "\\x" + hash_hex(id);
}

std::string sql_row(std::string_view constructor, const std::vector<SqlArg>& args) {
    std::ostringstream text;
    text << constructor << '(';
    for (const char* separator = ""; const SqlArg& arg : args) {
        text << std::exchange(separator, ", ");
        if (arg.text()) {
            text << std::quoted(*arg.text(), '\'', '\'');
        } else {
            text << "null";
        }
    }
    return text.str() + ")";
}

std::string pops_and_candidates(const std::vector<BatchedPop>& pops) {
    std::vector<std::string> candidates;
    const std::string rows = sql_array("queen.pop_v2", pops, [&](const BatchedPop& pop) {
        const std::size_t first = candidates.size() + 1;
        for (const std::string& partition : pop.partitions) {
            candidates.push_back(sql_row("row", {"q", partition}));
        }
        return sql_row("tests.pop", {pop.group, pop.worker, pop.messages, pop.max_partitions, 0,
                                     false, pop.bytes, first, candidates.size()});
    });
    return rows + ", " + sql_array("queen.candidate", candidates);
}

SqlTest::SqlTest(Database database)
    : database_name(database == Database::own ? own_database() : shared_database()),
      sql(database == Database::own ? connect() : shared_session()) {
    clock(0);
}

SqlSession SqlTest::connect() const {
    return SqlSession(server().conninfo(database_name));
}

// A sequence holds the time. Replacing the function each time would discard every cached plan.
void SqlTest::clock(double seconds) {
    if (!sql.yes("select strpos(prosrc, 'tests.time') > 0 from pg_proc where proname = '_clock'")) {
        sql.script("CREATE OR REPLACE FUNCTION queen._clock() RETURNS timestamptz LANGUAGE sql "
                   "VOLATILE AS $$ SELECT timestamptz '2030-01-01 00:00:00+00' + "
                   "pg_sequence_last_value('tests.time') * interval '1 us' $$");
    }
    sql.script("SELECT setval('tests.time', (" + std::to_string(seconds) + " * 1e6)::bigint)");
}

void SqlTest::run_clock() {
    sql.script("CREATE OR REPLACE FUNCTION queen._clock() RETURNS timestamptz LANGUAGE sql "
               "VOLATILE AS $$ SELECT clock_timestamp() $$");
}

std::string SqlTest::push(const std::string& queue, const std::string& partition,
                          const std::vector<std::string>& ids, std::int64_t verified) {
    std::string hashes = "\\x";
    for (const std::string& id : ids) {
        hashes += hash_hex(id);
    }
    const std::string answer =
        sql.one("select tests.push_one($1, $2, $3, $4, $5, $6)",
                {queue, partition, ids.size(), hashes, verified, "\\x" + to_hex(ids.front())});
    return sql.one(
        "select ($1::jsonb ->> 'status') || coalesce(' ' || ($1::jsonb ->> 'baseOffset'), '') || "
        "coalesce((select ' ' || string_agg((d ->> 'i') || ':' || (d ->> 'off'), ' ') from "
        "jsonb_array_elements($1::jsonb -> 'dups') d), '')",
        {answer});
}

void SqlTest::configure(const std::string& queue, const std::string& options) {
    const std::string answer = sql.one("select queen.configure_queue_v1($1, $2)", {queue, options});
    ASSERT_EQ(member(answer, "configured"), "true") << answer;
}

std::string SqlTest::pop(const PopCall& what, SqlSession* session) {
    return claim(session != nullptr ? *session : sql, kSlice, kSlices, {what.partition}, what, 1);
}

std::string SqlTest::wildcard(const WildcardCall& what, SqlSession* session) {
    return (session != nullptr ? *session : sql)
        .query(
            "select (claim).partition || ':' || " + std::string(kSlice) +
                " from tests.claim_results(tests.claim_rows(queen.log_claim_queue_v5($1, "
                "tests.pop($2, $3, $4, $5, $6, $7, p_mode => $8, p_from => $9), 'full', true))) " +
                kSlices + " order by 1",
            {what.queue, what.group, what.worker, what.budget, what.partitions, what.lease,
             what.auto_ack, what.mode, what.from})
        .column(0);
}

std::string SqlTest::list(const std::vector<std::string>& names, const PopCall& what,
                          SqlSession* session, int partitions) {
    return claim(session != nullptr ? *session : sql,
                 "(claim).partition || '=' || (claim).verdict || case (claim).verdict when "
                 "'leased' then '(' || (claim).lease_ms || ')' else '' end",
                 "order by (claim).candidate", names, what, partitions);
}

std::string SqlTest::pid(const std::string& partition, const std::string& queue) {
    return sql.one("select p.id from queen.log_partitions p join queen.queues q on q.id = "
                   "p.queue_id where q.name = $1 and p.name = $2",
                   {queue, partition});
}

std::string SqlTest::cursor(const std::string& column, const std::string& partition,
                            const std::string& group, const std::string& queue) {
    return sql.one("select " + column +
                       " from queen.log_consumers c where c.partition_id = (select p.id from "
                       "queen.log_partitions p join queen.queues q on q.id = p.queue_id where "
                       "q.name = $1 and p.name = $2) and c.consumer_group = $3",
                   {queue, partition, group});
}

std::string SqlTest::ack(const std::vector<std::pair<std::string, std::string>>& items,
                         const std::string& worker, const std::string& partition,
                         const std::string& group) {
    const std::string id = pid(partition);
    const std::string acks = sql_array("queen.ack_v2", items, [&](const auto& item) {
        return sql_row("queen._new_ack",
                       {nullptr, id, group, worker, item.second, 1, hash(item.first)});
    });
    return sql.one("select tests.ack_by_hash(" + acks + ")");
}

std::string SqlTest::mutate(const Mutation& mutation) {
    const std::string whole =
        sql.one("select pg_get_functiondef(p.oid) from pg_proc p where p.pronamespace in "
                "('queen'::regnamespace, 'tests'::regnamespace) and p.proname = $1",
                {mutation.function});
    const std::size_t at = whole.find(mutation.from);
    if (at == std::string::npos) {
        throw std::runtime_error(std::string(mutation.from) + " is not in " + whole);
    }
    if (whole.find(mutation.from, at + 1) != std::string::npos) {
        throw std::runtime_error(std::string(mutation.from) + " is twice in " + whole);
    }
    sql.script(std::string(whole).replace(at, std::strlen(mutation.from), mutation.to));
    return whole;
}

void SqlTest::expect_caught(const Mutation& mutation, unsigned seeds,
                            const std::function<bool(unsigned seed)>& fails) {
    const std::string original = mutate(mutation);
    if (std::getenv("QUEEN_ONLY_APPLY_MUTATIONS") == nullptr) {
        bool caught = false;
        for (unsigned seed = 1; seed <= seeds && !caught; ++seed) {
            caught = fails(seed);
        }
        EXPECT_TRUE(caught) << mutation.function << ": " << mutation.from << " -> " << mutation.to
                            << " was not noticed";
        sql.script("ROLLBACK"); // a failure may leave a transaction open
    }
    sql.script(original);
}

void SqlTest::await_lock(const SqlSession& session) {
    sql.wait_for("exists (select from pg_stat_activity where pid = $1::int and wait_event_type = "
                 "'Lock')",
                 {session.pid()});
}

std::int64_t SqlTest::deadlocks() {
    sql.script("select pg_stat_force_next_flush()");
    return sql.integer("select deadlocks from pg_stat_database where datname = "
                       "current_database()");
}

std::vector<std::string> SqlTest::nested_plans(SqlSession& session,
                                               const std::function<void()>& call) {
    session.script("load 'auto_explain'; set auto_explain.log_nested_statements = on; "
                   "set auto_explain.log_analyze = on; set auto_explain.log_timing = off; "
                   "set auto_explain.log_format = json; set auto_explain.log_level = notice; "
                   "set client_min_messages = notice");
    session.take_notices();
    session.script("set auto_explain.log_min_duration = 0");
    call();
    session.script("set auto_explain.log_min_duration = -1");
    std::vector<std::string> plans;
    for (const std::string& notice : session.take_notices()) {
        if (const auto at = notice.find('{'); at != std::string::npos) {
            plans.push_back(notice.substr(at));
        }
    }
    return plans;
}

std::string SqlTest::member(const std::string& json, const std::string& name) {
    return sql.one("select $1::jsonb ->> $2::text", {json, name});
}

} // namespace queen::test
