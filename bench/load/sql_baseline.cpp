#include "load/sql_baseline.hpp"

#include "base/text/formatted.hpp"
#include "harness/sql_session.hpp"
#include "load/sql_driver.hpp"
#include "load/traffic.hpp"

#include <algorithm>
#include <cmath>
#include <iostream>

namespace queen::bench {
namespace {

constexpr std::size_t kUnitConnections = 16;
constexpr std::size_t kLimitConnections = 2;
constexpr std::int64_t kAppendWidth = 32, kClaimWidth = 16;

constexpr const char* kCopyTables = R"(
    CREATE TABLE partitions (LIKE queen.log_partitions INCLUDING ALL) WITH (fillfactor = 70);
    CREATE TABLE consumers (LIKE queen.log_consumers INCLUDING ALL) WITH (fillfactor = 50);
    CREATE TABLE segments (LIKE queen.log_segments INCLUDING ALL);
    INSERT INTO partitions (queue_id, name) SELECT gen_random_uuid(), generate_series(1, 1024);
    INSERT INTO consumers (partition_id) SELECT id FROM partitions)";

constexpr const char* kAppend = R"(
    allocated AS (
        UPDATE partitions p
        SET last_offset = last_offset + messages, segment_count = segment_count + 1,
            stored_bytes = stored_bytes + bytes, newest_at = now()
        FROM unnest($1::uuid[]) WITH ORDINALITY AS u (id, n), size
        WHERE p.id = u.id
        RETURNING p.id, last_offset - messages + 1 AS base, last_offset, u.n::int - 1 AS n)
    INSERT INTO segments (partition_id, base_offset, end_offset, created_at, blob, hashes)
    SELECT id, base, last_offset, now(), substr($2, n * bytes + 1, bytes), substr($2, 1, 16 * messages)
    FROM allocated, size)";

// Every claim reads the partition's only segment, so the run needs no backlog.
constexpr const char* kClaim = R"(
    claimed AS (
        UPDATE consumers
        SET batch_end = committed + messages, worker_id = 'bench', lease_acquired_at = now(),
            lease_expires_at = now() + interval '1 minute'
        FROM size
        WHERE partition_id = ANY ($1::uuid[]) AND lease_expires_at IS NULL
        RETURNING partition_id)
    SELECT partition_id, (SELECT blob FROM segments s WHERE s.partition_id = c.partition_id)
    FROM claimed c)";

constexpr const char* kAck = R"(
    UPDATE consumers
    SET committed = batch_end, batch_end = NULL, worker_id = NULL, lease_expires_at = NULL
    WHERE partition_id = ANY ($1::uuid[]) AND worker_id = 'bench')";

/// A connection that creates scratch objects and drops them in its destructor.
class Scratch : public test::SqlSession {
public:
    Scratch(const std::string& conninfo, const std::string& create, std::string drop)
        : SqlSession(conninfo), drop_(std::move(drop)) {
        script(create);
    }
    Scratch(const Scratch&) = delete;
    Scratch& operator=(const Scratch&) = delete;
    ~Scratch() {
        try {
            script(drop_);
        } catch (const test::SqlError& error) {
            std::cerr << "queen-bench: " << drop_ << " failed: " << error.what() << "\n";
        }
    }

private:
    const std::string drop_;
};

Scratch scratch_schema(const std::string& conninfo, const std::string& name) {
    return {conninfo, "CREATE SCHEMA " + name + "; SET search_path = " + name,
            "DROP SCHEMA " + name + " CASCADE"};
}

std::string sample_payload() {
    std::string payload;
    append_payload(payload, {});
    return payload;
}

double repeat(const std::string& conninfo, const std::string& statement, const SqlCall& call,
              Nanoseconds duration) {
    return run_sql_load(conninfo,
                        {.connections = kUnitConnections,
                         .statements = {statement},
                         .next = [&](auto...) { return call; }},
                        duration);
}

/// The first column of a result as an array literal.
std::string array_of(const PGresult* result) {
    std::string array = "{";
    for (int row = 0; row < PQntuples(result); ++row) {
        array.append(row > 0 ? "," : "").append(PQgetvalue(result, row, 0));
    }
    return array + "}";
}

} // namespace

double measure_unit(const std::string& conninfo, Nanoseconds duration) {
    const std::string schema = unique_name();
    Scratch sql = scratch_schema(conninfo, schema);
    sql.script("CREATE TABLE unit (id bigserial PRIMARY KEY, payload text NOT NULL)");
    return repeat(conninfo, "INSERT INTO " + schema + ".unit (payload) VALUES ($1)",
                  {.text = sample_payload(), .messages = 1}, duration);
}

double measure_sql_limit(const std::string& conninfo, SqlOperation operation,
                         Nanoseconds duration) {
    const std::int64_t width = operation.push ? kAppendWidth : kClaimWidth;
    // About the size of a compressed segment of the generator's messages.
    const std::int64_t bytes = 100 + 70 * operation.messages;
    const std::string blobs(static_cast<std::size_t>(width * bytes), 'x'); // stored uncompressed
    const std::string with_size =
        formatted("WITH size (messages, bytes) AS NOT MATERIALIZED (SELECT {}, {}),",
                  operation.messages, bytes);

    const std::string schema = unique_name();
    Scratch sql = scratch_schema(conninfo, schema);
    sql.script(kCopyTables);
    sql.query("INSERT INTO segments (partition_id, base_offset, end_offset, created_at, blob) "
              "SELECT id, -1, -1, now(), repeat('x', $1)::bytea FROM partitions",
              {bytes});
    sql.script("ANALYZE partitions, consumers, segments");
    const auto sets =
        sql.query("SELECT array_agg(id) FROM partitions GROUP BY (name::int - 1) / $1", {width});

    SqlLoad load{
        .connections = kLimitConnections,
        .session_setup =
            "SET enable_seqscan = off; SET enable_hashjoin = off; SET enable_mergejoin = off;"
            "SET plan_cache_mode = force_generic_plan; SET search_path = " +
            schema,
        .statements = {with_size + (operation.push ? kAppend : kClaim)},
        .binary_results = true};
    if (!operation.push) {
        load.statements.emplace_back(kAck);
    }
    const std::size_t steps = load.statements.size();
    load.next = [&](std::size_t connection, std::size_t step, const PGresult*) {
        return SqlCall{
            .statement = step % steps,
            .text = sets.get((step / steps * kLimitConnections + connection) % sets.size(), 0),
            .bytes = operation.push ? std::string_view(blobs) : std::string_view(),
            .messages = step % steps == steps - 1 ? width * operation.messages : 0};
    };
    return run_sql_load(conninfo, load, duration);
}

std::optional<double> measure_pgmq(const std::string& conninfo, SqlOperation operation,
                                   Nanoseconds duration) {
    if (!test::SqlSession(conninfo).yes("SELECT to_regclass('pgmq.meta') IS NOT NULL")) {
        return std::nullopt;
    }
    const std::string name = unique_name();
    const std::string queue = std::string("'").append(name).append("'");
    Scratch sql(conninfo, "SELECT pgmq.create(" + queue + ")",
                "SELECT pgmq.drop_queue(" + queue + ")");
    if (operation.push && operation.messages == 1) {
        return repeat(conninfo, "SELECT pgmq.send(" + queue + ", $1::jsonb)",
                      {.text = sample_payload(), .messages = 1}, duration);
    }
    if (operation.push) {
        const std::string batch = sql.one("SELECT array_fill($1::text, ARRAY[$2::int])",
                                          {sample_payload(), operation.messages});
        return repeat(conninfo, "SELECT pgmq.send_batch(" + queue + ", $1::jsonb[])",
                      {.text = batch, .messages = operation.messages}, duration);
    }

    // A guess at what pgmq can consume. The run ends early if the backlog runs out.
    const std::int64_t thousands =
        std::llround(std::ceil(to_seconds(duration) * (operation.messages == 1 ? 10 : 80)));
    for (std::int64_t i = 0; i < thousands; ++i) {
        sql.query("SELECT pgmq.send_batch($1, array_fill($2::jsonb, ARRAY[1000]))",
                  {name, sample_payload()});
    }
    sql.script("ANALYZE pgmq.q_" + name);
    SqlLoad load{.connections = kUnitConnections,
                 .statements = {"SELECT msg_id, message FROM pgmq.read(" + queue + ", 60, $1::int)",
                                "SELECT pgmq.delete(" + queue + ", $1::bigint[])"}};
    load.next = [&](std::size_t, std::size_t step, const PGresult* read) -> std::optional<SqlCall> {
        if (step % 2 == 0) {
            return SqlCall{.text = std::to_string(operation.messages)};
        }
        if (PQntuples(read) == 0) {
            return std::nullopt;
        }
        return SqlCall{.statement = 1, .text = array_of(read), .messages = PQntuples(read)};
    };
    return run_sql_load(conninfo, load, duration);
}

} // namespace queen::bench
