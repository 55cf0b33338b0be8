-- The counts of partitions and groups, from which reports and statistics are made.
--
-- Every count is computed on request from partition and cursor rows, without reading messages, so
-- its cost depends on the partitions and not on the backlog. A report only reads, from one snapshot.
--
-- All reports use these definitions:
--   total       stored messages, consumed or not, except those whose job has gone on in another
--   backlog     stored messages above a cursor, except those acknowledged individually. A whole
--               queue uses the lowest cursor of its groups. Beside named groups, queue mode counts
--               once it has consumed. Without any group, every stored message counts.
--   processing  the part of the backlog under live leases
--   pending     backlog - processing
--   ready       the part of pending that a pop would get now. It excludes partitions that are leased
--               or held back by the window, and messages that are younger than the delay.
--   dead        dead letters, one for each group that gave up on a message
--   dead_kept   dead-lettered and cancelled messages that are still stored and below the backlog
--   dropped     stored messages below the backlog that a group gave up on without a dead letter
--   completed   total - backlog - dead_kept - dropped
-- A group counts in each partition where it has a cursor. A registered group without one counts from
-- where _create_cursor would start it. An unknown group counts from the beginning.
--
-- The functions that clients call disable sequential scans. Whatever the statistics say, a queue is
-- then one index range of partitions, and one key range of cursors for each partition.
-- _queue_figures and _group_figures must be inlined, or each result goes through a temporary file.
-- Keep them single STABLE selects without SET, and call them with plain variables. OFFSET 0 keeps a
-- subquery a lookup by key; as a join planned without statistics, it can become quadratic.
-- tests/sql/scaling_test.cpp checks every operation for that.
--
-- A report is slowest when every partition is behind and was written to recently. For 100,000 such
-- partitions with two groups, on two cores with a warm cache, depth and lists take about half a
-- second, the detail or a depth with a delay nearly one, and the overview one and a half.
-- Two of them at a time are the most that a broker asks for (broker/shared_reads.hpp).

-- The group that does not count beside a queue's named groups: queue mode, or '' once that has consumed. To bound
-- the cost, a pop is enough in a queue with many partitions.
CREATE OR REPLACE FUNCTION queen._uncounted_group(p_qid uuid) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF (SELECT count(*) > 1 AND bool_or(m.consumer_group = queen._queue_mode())
        FROM queen.consumer_groups_metadata m WHERE m.queue_id = p_qid) THEN
        PERFORM FROM (SELECT p.id, row_number() OVER () AS n FROM queen.log_partitions p WHERE p.queue_id = p_qid) p
        WHERE p.n > 100 OR (SELECT c.total_consumed > 0 FROM queen.log_consumers c
                            WHERE c.partition_id = p.id AND c.consumer_group = queen._queue_mode())
        LIMIT 1;
    END IF;
    RETURN CASE WHEN FOUND THEN '' ELSE queen._queue_mode() END;
END $$;

-- The partitions of some queues, each as its queue as a whole sees it. done: the offset that the
-- backlog lies above. held: a live lease, or the delay after a failure, keeps it from somebody.
CREATE OR REPLACE FUNCTION queen._queue_figures(p_qids uuid[], p_now timestamptz, p_pids uuid[] DEFAULT NULL)
RETURNS TABLE (queue_id uuid, pid uuid, name text, created_at timestamptz,
               last_write_at timestamptz, newest_at timestamptz, log_start bigint,
               last_offset bigint, segments bigint, bytes bigint, total bigint, done bigint,
               backlog bigint, processing bigint, held boolean, consumed bigint, dead bigint,
               dead_kept bigint, dropped bigint, delayed bigint, shared boolean, limited boolean)
LANGUAGE sql STABLE ROWS 1000 AS $$
    SELECT p.queue_id, p.id, p.name, p.created_at, p.last_write_at, p.newest_at, p.log_start,
           p.last_offset, p.segment_count, p.stored_bytes,
           p.last_offset - p.log_start + 1 - queen._withdrawn_count(p.id, p.jobs_to >= p.log_start, true), d.done,
           d.backlog, least(coalesce(k.leased, 0)::bigint + coalesce(h.leased, 0), d.backlog),
           coalesce(k.held, false), coalesce(k.consumed, 0)::bigint, x.dead,
           x.kept + queen._withdrawn_count(p.id, p.jobs_to >= p.log_start, false),
           CASE WHEN y.has_dropped THEN (
               SELECT count(*) FROM queen.log_dropped o
               WHERE o.queue_id = u.qid AND o.partition_id = p.id
                 AND o."offset" BETWEEN p.log_start AND greatest(d.done, k.delivered_to)
                 AND o."offset" NOT IN (SELECT l."offset" FROM queen.log_dlq l
                                        WHERE l.partition_id = p.id)) ELSE 0 END,
           coalesce(h.delayed, 0), k.shared IS TRUE, k.limited IS TRUE
    FROM (SELECT qid, queen._uncounted_group(qid) AS uncounted FROM unnest(p_qids) qid OFFSET 0) u
    CROSS JOIN LATERAL (
        SELECT bit_xor(hashtextextended(m.consumer_group, 0)) AS names
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = u.qid
          AND m.consumer_group <> u.uncounted) g
    CROSS JOIN LATERAL (
        SELECT EXISTS (SELECT 1 FROM queen.log_dlq l WHERE l.queue_id = u.qid) AS has_any,
               (SELECT true FROM queen.log_dropped o WHERE o.queue_id = u.qid LIMIT 1) AS has_dropped
        OFFSET 0) y
    CROSS JOIN LATERAL (
        SELECT * FROM queen._partitions_of(u.qid, p_pids) OFFSET 0) p
    CROSS JOIN LATERAL (
        SELECT min(c.committed) FILTER (WHERE c.consumer_group <> u.uncounted) AS named,
               min(c.committed) AS lowest,
               -- The same as if the unfinished messages came last.
               min(coalesce(c.delivered_to - c.unfinished, c.committed))
                   FILTER (WHERE c.consumer_group <> u.uncounted) AS named_finished,
               min(coalesce(c.delivered_to - c.unfinished, c.committed)) AS lowest_finished,
               max(c.delivered_to) AS delivered_to, bool_or(c.shared) AS shared,
               bit_xor(hashtextextended(c.consumer_group, 0))
                   FILTER (WHERE c.consumer_group <> u.uncounted) AS names,
               sum(greatest(c.batch_end - greatest(c.committed, p.log_start - 1), 0))
                   FILTER (WHERE queen._is_leased(c, p_now)) AS leased,
               bool_or(queen._is_live(c.lease_expires_at, p_now)) AS held,
               bool_or(queen._is_limited(c, p_now)) AS limited,
               sum(c.total_consumed) AS consumed
        FROM queen.log_consumers c
        WHERE c.partition_id = p.id) k
    CROSS JOIN LATERAL (
        SELECT min(queen._offset_before(p.id, m.subscription_timestamp, p.log_start,
                                        p.last_offset, p.newest_at)) AS seed
        FROM queen.consumer_groups_metadata m
        WHERE g.names <> coalesce(k.names, 0)  -- equal hashes: every group has a cursor here
          AND m.queue_id = u.qid
          AND m.consumer_group <> u.uncounted
          AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                          WHERE c.partition_id = p.id
                            AND c.consumer_group = m.consumer_group OFFSET 0)) r
    CROSS JOIN LATERAL (
        SELECT greatest(coalesce(least(k.named, r.seed), k.lowest, -1), p.log_start - 1)
            AS done,
               greatest(p.last_offset - greatest(coalesce(least(k.named_finished, r.seed),
                                                          k.lowest_finished, -1), p.log_start - 1), 0)
            AS backlog) d
    LEFT JOIN LATERAL (
        SELECT sum(n.leased)::bigint AS leased, sum(n.delayed)::bigint AS delayed
        FROM queen.log_consumers c,
             queen._hidden_counts(c, p_now) n
        WHERE k.delivered_to IS NOT NULL AND c.partition_id = p.id AND c.unfinished > 0) h ON true
    CROSS JOIN LATERAL (
        SELECT count(*) AS dead,
               count(DISTINCT l."offset") FILTER (
                   WHERE l."offset" BETWEEN p.log_start
                                        AND least(greatest(d.done, k.delivered_to), p.last_offset)) AS kept
        FROM queen.log_dlq l
        WHERE y.has_any AND l.partition_id = p.id) x
$$;

-- The partitions of one queue as one group sees them.
CREATE OR REPLACE FUNCTION queen._group_figures(
    p_qid uuid, p_group text, p_now timestamptz, p_pids uuid[] DEFAULT NULL)
RETURNS TABLE (pid uuid, name text, newest_at timestamptz, last_offset bigint, done bigint,
               backlog bigint, processing bigint, held boolean, delayed bigint, shared boolean,
               cursor queen.log_consumers)
LANGUAGE sql STABLE ROWS 1000 AS $$
    SELECT p.id, p.name, p.newest_at, p.last_offset, d.done,
           greatest(p.last_offset - coalesce(c.delivered_to - c.unfinished, d.done), 0),
           CASE WHEN c.unfinished IS NOT NULL THEN coalesce(h.leased, 0)
                WHEN queen._is_leased(c.whole, p_now)
                THEN least(greatest(c.batch_end - d.done, 0), greatest(p.last_offset - d.done, 0))
                ELSE 0 END,
           queen._is_live(c.lease_expires_at, p_now),
           coalesce(h.delayed, 0), c.shared IS TRUE, c.whole
    FROM (SELECT min(m.subscription_timestamp) AS at
          FROM queen.consumer_groups_metadata m
          WHERE m.queue_id = p_qid AND m.consumer_group = p_group
            AND p_group <> queen._queue_mode()) g
    CROSS JOIN LATERAL (
        SELECT * FROM queen._partitions_of(p_qid, p_pids) OFFSET 0) p
    LEFT JOIN LATERAL (
        SELECT *, l AS whole FROM queen.log_consumers l
        WHERE l.partition_id = p.id AND l.consumer_group = p_group OFFSET 0) c ON true
    LEFT JOIN LATERAL (
        SELECT * FROM queen._hidden_counts(c.whole, p_now)
        WHERE c.unfinished > 0 OFFSET 0) h ON true
    CROSS JOIN LATERAL (
        SELECT greatest(p.log_start - 1, CASE
            WHEN c.partition_id IS NOT NULL THEN c.committed
            WHEN g.at IS NOT NULL
            THEN queen._offset_before(p.id, g.at, p.log_start, p.last_offset, p.newest_at)
            ELSE -1 END) AS done) d
$$;
