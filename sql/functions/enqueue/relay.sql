-- Moves staged messages into their partitions.
--
-- A broker reads the oldest visible rows, packs them, and appends and deletes them in one
-- transaction. It always reads from the lowest id, so it finds a row that commits late. For each
-- partition, a batch therefore holds every remaining row that was committed before any of its rows
-- was inserted. Brokers can thus relay side by side without a leader and keep that order.
-- Lock order: the relay's advisory lock and staged rows, neither with a wait, then those of an append.

-- The oldest staged messages with the settings of their queues: up to p_rows, and the first that
-- reach p_bytes. Leaves out frozen tenants and the named partitions; the partition '' stands for a whole queue.
CREATE OR REPLACE FUNCTION queen.log_staged_read_v3(
    p_rows integer, p_bytes bigint, p_skip_tenants uuid[], p_skip_queues text[], p_skip_partitions text[])
RETURNS TABLE (id bigint, tenant_id uuid, queue text, partition text, transaction_id text,
               headers text, payload text, encrypted boolean, deduplicates boolean, is_last boolean,
               priority integer, job_id text, deliver_at timestamptz, task text, debounce_key text, max_wait_ms bigint)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_sort = off AS $$
BEGIN
    RETURN QUERY
    WITH skipped AS (
        SELECT * FROM unnest(p_skip_tenants, p_skip_queues, p_skip_partitions) AS k (tenant, queue, part))
    SELECT b.id, b.tenant_id, b.queue, b.partition, b.transaction_id, b.headers, b.payload,
           coalesce(q.encryption_enabled, false), coalesce(q.dedup_window_seconds > 0, true),
           b.rows = p_rows OR b.bytes >= p_bytes, coalesce(b.priority, 0), b.job_id, b.deliver_at, b.task,
           b.debounce_key, b.max_wait_ms
    FROM (SELECT s.*, count(*) OVER w AS rows, sum(s.size) OVER w AS bytes
          FROM (SELECT s.*, octet_length(s.payload) + coalesce(octet_length(s.transaction_id), 0)
                            + coalesce(octet_length(s.headers), 0) AS size
                FROM queen.log_staged s
                WHERE (s.tenant_id, s.queue, s.partition) NOT IN (TABLE skipped)
                  AND (s.tenant_id, s.queue, '') NOT IN (TABLE skipped)
                  AND s.tenant_id NOT IN (SELECT f.tenant_id FROM queen.frozen_tenants f)
                ORDER BY s.id LIMIT p_rows) s
          WINDOW w AS (ORDER BY s.id ROWS UNBOUNDED PRECEDING)) b
    LEFT JOIN LATERAL (SELECT q.encryption_enabled, q.dedup_window_seconds FROM queen.queues q
                       WHERE q.tenant_id = b.tenant_id AND q.name = b.queue LIMIT 1) q ON true
    WHERE b.bytes - b.size < p_bytes
    ORDER BY b.id;
END $$;

-- log_append_v3 for staged messages. Deletes the rows of the segments that it stored, and the rows
-- that it found to be duplicates. A duplicate that has the frame -1 stays, for log_staged_reject_v1.
--
-- If another broker is relaying, or a row is gone or locked, it does nothing and returns null. Without the
-- advisory lock, two brokers could each lock some rows and both give up.
CREATE OR REPLACE FUNCTION queen.log_staged_append_v3(
    p_frames queen.staged_frame[], p_segments queen.segment_v2[], p_wait boolean, p_lock_timeout text)
RETURNS queen.append_result[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_locked  bigint;
    v_results queen.append_result[];
BEGIN
    IF pg_try_advisory_xact_lock(queen._lock_number('relay'), 0) THEN
        PERFORM FROM queen.log_staged s WHERE s.id = ANY (ARRAY(SELECT f.id FROM unnest(p_frames) f))
        FOR UPDATE SKIP LOCKED;
        GET DIAGNOSTICS v_locked = ROW_COUNT;
    END IF;
    IF v_locked IS DISTINCT FROM cardinality(p_frames) THEN
        RETURN NULL;
    END IF;
    v_results := queen.log_append_v3(p_segments, p_wait, p_lock_timeout);
    DELETE FROM queen.log_staged s WHERE s.id = ANY (ARRAY(
        SELECT f.id FROM unnest(p_frames) f
        WHERE f.segment IN (SELECT a.n FROM unnest(v_results) a WHERE a.status = 'queued')
           OR (f.segment, f.frame) IN (SELECT a.n, unnest(a.frames) FROM unnest(v_results) a
                                       WHERE a.status = 'duplicate')));
    RETURN v_results;
END $$;

-- Replaces staged messages of one tenant with timers; the arrays are parallel. It skips a row that is gone or
-- locked, and returns the results of the others. A duplicate for which p_keeps is true stays, for log_staged_reject_v1.
CREATE OR REPLACE FUNCTION queen.log_staged_schedule_v2(
    p_tenant uuid, p_ids bigint[], p_operations queen.timer_operation_v2[], p_keeps boolean[] DEFAULT NULL)
RETURNS SETOF queen.timer_result
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '100ms' AS $$
DECLARE
    v_result queen.timer_result;
BEGIN
    PERFORM queen._provision_queues(array_agg(p_tenant), array_agg(o.queue), false, array_agg(true))
    FROM unnest(p_operations) o WHERE o.job_id IS NOT NULL HAVING count(*) > 0;
    FOR i IN 1..cardinality(p_ids) LOOP
        PERFORM FROM queen.log_staged s WHERE s.id = p_ids[i] FOR UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        v_result := (queen.log_timers_apply_v3(p_tenant, ARRAY[p_operations[i]]))[1];
        IF (p_keeps[i] AND v_result.status IN ('duplicate', 'too_late')) IS NOT TRUE THEN
            DELETE FROM queen.log_staged s WHERE s.id = p_ids[i];
        END IF;
        RETURN NEXT v_result;
    END LOOP;
END $$;

-- The number of staged messages, counted up to p_limit, and the age of the first.
CREATE OR REPLACE FUNCTION queen.log_staged_backlog_v1(p_limit integer, OUT messages bigint, OUT age_ms bigint)
LANGUAGE sql SET enable_seqscan = off AS $$
    SELECT count(*), coalesce(greatest(extract(epoch FROM queen._clock() - min(s.created_at)), 0) * 1000, 0)::bigint
    FROM (SELECT l.created_at FROM queen.log_staged l ORDER BY l.id LIMIT p_limit) s
$$;

-- Whether a job with this id waits for the relay, and will not be dropped as the duplicate of an unfinished one.
CREATE OR REPLACE FUNCTION queen.is_job_staged_v1(p_tenant uuid, p_queue text, p_id text) RETURNS boolean
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.log_staged s
                   WHERE s.job_id = p_id AND s.tenant_id = p_tenant AND s.queue = p_queue)
           AND NOT EXISTS (SELECT FROM queen._find_job(p_tenant, p_queue, p_id) j
                           WHERE queen._is_unfinished((queen._job_status(j)).state));
END $$;
