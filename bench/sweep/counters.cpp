#include "sweep/counters.hpp"

namespace queen::bench::sweep {

// A session publishes its counts of rows once a second, unless it has asked to do so before its
// next response. Each function that the broker calls therefore gets that request. An SQL function
// that another one calls is left out, because the planner could no longer inline it.
void prepare_counters(test::SqlSession& sql) {
    sql.script(R"sql(
CREATE EXTENSION IF NOT EXISTS pg_stat_statements;
SET pg_stat_statements.track = none;
SET check_function_bodies = off;
DO $patch$
DECLARE
    f record;
BEGIN
    FOR f IN SELECT p.prosrc AS body, pg_get_functiondef(p.oid) AS definition, l.lanname = 'sql' AS is_sql
             FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
             WHERE p.pronamespace = 'queen'::regnamespace AND p.proname ~ '^[a-z].*_v[0-9]+$' AND p.prosrc <> ''
               AND strpos(p.prosrc, 'pg_stat_force_next_flush') = 0
               AND (l.lanname = 'plpgsql' OR NOT EXISTS (
                   SELECT FROM pg_proc c
                   WHERE c.pronamespace = p.pronamespace AND strpos(c.prosrc, p.proname) > 0))
    LOOP
        EXECUTE replace(f.definition, f.body, CASE
            WHEN f.is_sql THEN 'SELECT pg_stat_force_next_flush(); ' || f.body
            ELSE regexp_replace(f.body, '^BEGIN$', 'BEGIN PERFORM pg_stat_force_next_flush();', 'n') END);
    END LOOP;
END $patch$)sql");
}

void reset_counters(test::SqlSession& sql) {
    sql.script("SELECT pg_stat_statements_reset(), pg_stat_reset()");
}

Cost read_counters(test::SqlSession& sql) {
    const auto totals = sql.query(R"sql(
SELECT s.buffers, s.plans, r.rows, s.most_planned, r.most_read
FROM (SELECT coalesce(sum(shared_blks_hit + shared_blks_read) FILTER (WHERE toplevel), 0), coalesce(sum(plans), 0),
             coalesce(left(regexp_replace((array_agg(query ORDER BY plans DESC))[1], '\s+', ' ', 'g'), 120), '')
      FROM pg_stat_statements) s (buffers, plans, most_planned),
     (SELECT sum(n), (array_agg(c.relname ORDER BY n DESC))[1] FROM pg_class c, pg_stat_get_tuples_returned(c.oid) n
      WHERE c.relnamespace = 'queen'::regnamespace AND c.relkind IN ('r', 'i')) r (rows, most_read))sql");
    return {.buffers = std::stoll(totals.column(0)),
            .plans = std::stoll(totals.column(1)),
            .rows = std::stoll(totals.column(2)),
            .most_planned = totals.column(3),
            .most_read = totals.column(4)};
}

// A table whose rows come and go has pages when it is empty, so the planner expects no rows however
// much it has grown. The tables of queues, groups and partitions are empty only while they are new.
void analyze_as_empty(test::SqlSession& sql) {
    sql.script(R"sql(
DELETE FROM pg_statistic s USING pg_class c WHERE s.starelid = c.oid AND c.relnamespace = 'queen'::regnamespace;
UPDATE pg_class c SET reltuples = 0, relallvisible = 0, relpages = (c.relkind = 'i')::integer + (
    coalesce((SELECT i.indrelid FROM pg_index i WHERE i.indexrelid = c.oid), c.oid)::regclass <> ALL (
        '{queen.queues,queen.consumer_groups_metadata,queen.log_partitions,queen.log_partition_keys}'::regclass[]))::integer
WHERE c.relnamespace = 'queen'::regnamespace AND c.relkind IN ('r', 'i'))sql");
}

} // namespace queen::bench::sweep
