-- Moves staged messages into their partitions.
--
-- A broker reads the oldest visible rows, packs them, and appends and deletes them in one
-- transaction. It always reads from the lowest id, so it finds a row that commits late. For each
-- partition, a batch therefore holds every remaining row that was committed before any of its rows
-- was inserted. Brokers can thus relay side by side without a leader and keep that order.
-- Lock order: the relay's advisory lock and staged rows, neither with a wait, then those of an append.

-- The oldest staged messages with the settings of their queues: up to p_rows, and the first that
-- reach p_bytes. Leaves out the named partitions; the partition '' stands for a whole queue.
CREATE OR REPLACE FUNCTION queen.log_staged_read_v1(
    p_rows integer, p_bytes bigint, p_skip_tenants uuid[], p_skip_queues text[], p_skip_partitions text[])
RETURNS TABLE (id bigint, tenant_id uuid, queue text, partition text, transaction_id text,
               headers text, payload text, encrypted boolean, deduplicates boolean, is_last boolean)
LANGUAGE plpgsql STABLE
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_sort = off AS $$
BEGIN
    RETURN QUERY
    WITH skipped AS (
        SELECT * FROM unnest(p_skip_tenants, p_skip_queues, p_skip_partitions) AS k (tenant, queue, part))
    SELECT b.id, b.tenant_id, b.queue, b.partition, b.transaction_id, b.headers, b.payload,
           coalesce(q.encryption_enabled, false), coalesce(q.dedup_window_seconds > 0, true),
           b.rows = p_rows OR b.bytes >= p_bytes
    FROM (SELECT s.*, count(*) OVER w AS rows, sum(s.size) OVER w AS bytes
          FROM (SELECT s.*, octet_length(s.payload) + coalesce(octet_length(s.transaction_id), 0)
                            + coalesce(octet_length(s.headers), 0) AS size
                FROM queen.log_staged s
                WHERE (s.tenant_id, s.queue, s.partition) NOT IN (TABLE skipped)
                  AND (s.tenant_id, s.queue, '') NOT IN (TABLE skipped)
                ORDER BY s.id LIMIT p_rows) s
          WINDOW w AS (ORDER BY s.id ROWS UNBOUNDED PRECEDING)) b
    LEFT JOIN LATERAL (SELECT q.encryption_enabled, q.dedup_window_seconds FROM queen.queues q
                       WHERE q.tenant_id = b.tenant_id AND q.name = b.queue LIMIT 1) q ON true
    WHERE b.bytes - b.size < p_bytes
    ORDER BY b.id;
END $$;

-- log_append_v1 for staged messages. Deletes the rows of the segments that it stored, and the rows
-- that it found to be duplicates. The row p_ids[i] is the frame p_frames[i], counted from 0, of the
-- segment p_segments[i], counted from 1.
--
-- If another broker is relaying, or a row is gone or locked, it does nothing and returns one row
-- with n = 0. Without the advisory lock, two brokers could each lock some rows and both give up.
CREATE OR REPLACE FUNCTION queen.log_staged_append_v1(
    p_ids bigint[], p_segments integer[], p_frames integer[],
    p_tenants uuid[], p_queues text[], p_partitions text[], p_hashes bytea[], p_blobs bytea[],
    p_encrypted boolean[], p_range_pids uuid[], p_range_from bigint[], p_range_upto bigint[],
    p_range_at timestamptz[], p_suspects text[], p_wait boolean, p_lock_timeout text, p_verified bigint[])
RETURNS TABLE (n integer, status text, partition_id uuid, base_offset bigint, created_at timestamptz,
               dedup_window integer, trusted boolean, tip bigint, tip_at timestamptz, above bytea,
               below bytea, frames integer[], offsets bigint[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_locked bigint;
BEGIN
    IF pg_try_advisory_xact_lock(778120030, 0) THEN
        PERFORM FROM queen.log_staged s WHERE s.id = ANY (p_ids) FOR UPDATE SKIP LOCKED;
        GET DIAGNOSTICS v_locked = ROW_COUNT;
    END IF;
    IF v_locked IS DISTINCT FROM cardinality(p_ids) THEN
        RETURN QUERY SELECT 0, 'taken', NULL::uuid, -1::bigint, queen._clock(), 0, false, -1::bigint,
                            NULL::timestamptz, NULL::bytea, NULL::bytea, NULL::integer[], NULL::bigint[];
        RETURN;
    END IF;
    RETURN QUERY
    WITH appended AS MATERIALIZED (
        SELECT * FROM queen.log_append_v1(
            p_tenants, p_queues, p_partitions, p_hashes, p_blobs, p_encrypted, p_range_pids, p_range_from,
            p_range_upto, p_range_at, p_suspects, p_wait, p_lock_timeout, p_verified)),
    deleted AS (
        DELETE FROM queen.log_staged s WHERE s.id = ANY (ARRAY(
            SELECT r.id FROM unnest(p_ids, p_segments, p_frames) AS r (id, segment, frame)
            WHERE r.segment IN (SELECT a.n FROM appended a WHERE a.status = 'queued')
               OR (r.segment, r.frame) IN (SELECT a.n, unnest(a.frames) FROM appended a
                                           WHERE a.status = 'duplicate'))))
    SELECT a.n, a.status, a.partition_id, a.base_offset, a.created_at, a.dedup_window, a.trusted, a.tip,
           a.tip_at, a.above, a.below, a.frames, a.offsets
    FROM appended a;
END $$;

-- The number of staged messages, counted up to p_limit, and the age of the first.
CREATE OR REPLACE FUNCTION queen.log_staged_backlog_v1(p_limit integer, OUT messages bigint, OUT age_ms bigint)
LANGUAGE sql SET enable_seqscan = off SET jit = off AS $$
    SELECT count(*), coalesce(greatest(extract(epoch FROM queen._clock() - min(s.created_at)), 0) * 1000, 0)::bigint
    FROM (SELECT l.created_at FROM queen.log_staged l ORDER BY l.id LIMIT p_limit) s
$$;
