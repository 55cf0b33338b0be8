-- Removes the hashes of transaction ids whose messages are gone. Below txns_start nothing is left to compare with and
-- nothing to be acked.

-- Removes up to p_max_rows rows that are older than p_cutoff from the front of each locked partition.
CREATE OR REPLACE FUNCTION queen._purge_hashes(p_pids uuid[], p_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (partition_id uuid, deleted bigint, new_txns_start bigint, done boolean)
LANGUAGE plpgsql AS $$
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    RETURN QUERY
    WITH fronts AS MATERIALIZED (
        SELECT p.tid, p.id, f.rows, coalesce(f.start, p.txns_start) AS start, f.more,
               least(f.oldest, (SELECT s.created_at FROM queen._next_segment(p.id, p.log_start) s)) AS oldest
        FROM unnest(p_pids) i (id)
        CROSS JOIN LATERAL (SELECT l.ctid AS tid, l.id, l.txns_start, l.log_start
                            FROM queen.log_partitions l WHERE l.id = i.id LIMIT 1) p
        CROSS JOIN LATERAL (
            SELECT array_agg(w.tid) FILTER (WHERE w.goes) AS rows,
                   max(w.end_offset) FILTER (WHERE w.goes) + 1 AS start,
                   min(w.created_at) FILTER (WHERE NOT w.goes) AS oldest,
                   coalesce(bool_or(w.may AND NOT w.goes), false) AS more
            FROM (SELECT u.*, u.may AND u.n <= greatest(p_max_rows, 1) AS goes
                  FROM (SELECT s.tid, s.end_offset, s.created_at, row_number() OVER o AS n,
                               bool_and(s.created_at < p_cutoff AND s.end_offset < p.log_start) OVER o AS may
                        FROM (SELECT t.ctid AS tid, t.base_offset, t.end_offset, t.created_at
                              FROM queen.log_txns t
                              WHERE t.partition_id = p.id AND t.base_offset >= p.txns_start
                              ORDER BY t.base_offset
                              LIMIT greatest(p_max_rows, 1)::bigint + 1) s
                        WINDOW o AS (ORDER BY s.base_offset ROWS UNBOUNDED PRECEDING)) u) w) f),
    removed AS (
        DELETE FROM queen.log_txns t WHERE t.ctid = ANY (ARRAY(SELECT unnest(f.rows) FROM fronts f))),
    advanced AS (
        UPDATE queen.log_partitions p SET txns_start = f.start, oldest_txn_at = f.oldest
        FROM fronts f
        WHERE p.ctid = f.tid AND (f.rows IS NOT NULL OR f.oldest IS DISTINCT FROM p.oldest_txn_at))
    SELECT f.id, coalesce(cardinality(f.rows), 0)::bigint, f.start, NOT f.more FROM fronts f;
END $$;

-- The step of one partition.
CREATE OR REPLACE FUNCTION queen.log_txns_purge_step_v1(
    p_pid uuid, p_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (deleted bigint, new_txns_start bigint, done boolean)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off AS $$
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR NO KEY UPDATE;
    RETURN QUERY SELECT h.deleted, h.new_txns_start, h.done
                 FROM queen._purge_hashes(ARRAY[p_pid], p_cutoff, p_max_rows) h;
    IF NOT FOUND THEN
        RETURN QUERY SELECT 0::bigint, 0::bigint, true;
    END IF;
END $$;

-- The step of several partitions, as in log_shared_retention_step_v1.
CREATE OR REPLACE FUNCTION queen.log_shared_txns_purge_step_v1(
    p_pids uuid[], p_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (deleted bigint, finished uuid[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off AS $$
DECLARE
    v_locked uuid[] := queen._try_lock_partitions(p_pids);
BEGIN
    RETURN QUERY
    SELECT coalesce(sum(h.deleted), 0)::bigint, coalesce(array_agg(h.partition_id) FILTER (WHERE h.done), '{}')
    FROM queen._purge_hashes(v_locked, p_cutoff, p_max_rows / greatest(cardinality(p_pids), 1)) h;
END $$;
