#include "ab/fixtures.hpp"

#include "harness/sql_session.hpp"

#include <algorithm>

namespace queen::bench::ab {

void create_groups(const std::string& conninfo, const std::deque<Group>& groups) {
    std::vector<std::string> queues, names;
    for (const Group& group : groups) {
        queues.push_back(group.queue);
        names.push_back(group.name);
    }
    test::SqlSession sql(conninfo);
    sql.query("INSERT INTO queen.queues (name) SELECT unnest($1::text[]) ON CONFLICT DO NOTHING",
              {queues});
    sql.query(R"sql(
        INSERT INTO queen.consumer_groups_metadata
            (queue_id, consumer_group, subscription_mode, subscription_timestamp)
        SELECT q.id, g.name, 'all', 'epoch'
        FROM unnest($1::text[], $2::text[]) g (queue, name) JOIN queen.queues q ON q.name = g.queue)sql",
              {queues, names});
    // A current watermark lets a scan skip old partitions, as it does in a long-running group.
    sql.script(R"sql(
        INSERT INTO queen.consumer_watermarks (queue_id, consumer_group, last_empty_scan_at)
        SELECT queue_id, consumer_group, now() FROM queen.consumer_groups_metadata)sql");
    sql.script(
        "VACUUM ANALYZE queen.queues, queen.consumer_groups_metadata, queen.consumer_watermarks");
}

void create_partitions(const std::string& conninfo, const Workload& workload,
                       const std::vector<std::string>& names) {
    test::SqlSession sql(conninfo);
    sql.script("SET session_replication_role = replica"); // skips triggers and foreign key checks
    // The old partitions come first, then the active ones, then the recent ones. Ids, names and
    // times all ascend in that order, so PostgreSQL can append to the indexes without searching.
    // The recent ones get a time in the future, to stay recent however long the case runs.
    const std::int64_t inactive = workload.partitions - workload.active();
    const std::int64_t recent =
        std::min(inactive, workload.partitions * workload.recent_percent / 100);
    sql.script("BEGIN");
    sql.query(R"sql(
        INSERT INTO queen.log_partitions (id, queue_id, name, last_write_at)
        SELECT (q.prefix || key)::uuid, q.id,
               CASE WHEN i < $1 THEN 'old' || key
                    WHEN i < $2 THEN coalesce(n.name, 'p' || (i - $1)) ELSE 'recent' || key END,
               now() + CASE WHEN i < $1 THEN interval '-48h' WHEN i < $2 THEN '0' ELSE '48h' END
        FROM (SELECT id, left(id::text, 24) AS prefix FROM queen.queues OFFSET 0) q,
             (SELECT i, to_hex((1::bigint << 44) + i) AS key FROM generate_series(0, $3 - 1) i) s
             LEFT JOIN unnest($4::text[]) WITH ORDINALITY n (name, place) ON n.place = i - $1 + 1)sql",
              {inactive - recent, workload.partitions - recent, workload.partitions, names});
    sql.script(R"sql(
        INSERT INTO queen.log_partition_keys SELECT id, queue_id, name FROM queen.log_partitions;
        INSERT INTO queen.log_consumers (partition_id, consumer_group)
        SELECT p.id, g.consumer_group
        FROM queen.log_partitions p JOIN queen.consumer_groups_metadata g USING (queue_id);
        COMMIT)sql");
    // Autovacuum would otherwise do this during the measurement. The pending insert counts are
    // flushed first, or they would trigger it again.
    sql.query("SELECT pg_stat_force_next_flush()");
    sql.script(
        "VACUUM ANALYZE queen.log_partitions, queen.log_partition_keys, queen.log_consumers");
}

} // namespace queen::bench::ab
