-- The short path of an individual ack: one completion in a lease that has one run, for plain, keyed and tracked jobs.
-- It has the effect of complete.sql, with statements that each read one table.

-- Returns null, and has written nothing, if the cursor is locked or anything else is the case. p_result is that of a
-- single tracked job.
CREATE OR REPLACE FUNCTION queen._complete_run(
    c queen.completion, p_now timestamptz, p_result bytea DEFAULT NULL, p_encrypted boolean DEFAULT NULL)
RETURNS queen.ack_result
LANGUAGE plpgsql AS $$
DECLARE
    v_run   queen.log_runs;
    v_row   tid;      -- of the run
    v_size  integer;  -- of the run
    v_count integer;
    p       record;
    q       record;
    k       record;
BEGIN
    SELECT l.queue_id, l.name INTO p FROM queen.log_partition_keys l WHERE l.id = c.partition_id;
    SELECT l.name, l.tenant_id, l.ordering, l.max_running, l.encryption_enabled INTO q
    FROM queen.queues l WHERE l.id = p.queue_id;
    IF q.tenant_id IS DISTINCT FROM c.tenant OR queen._counts_endings(q.max_running) THEN
        RETURN NULL;
    END IF;
    SELECT l.ctid AS tid, l.shared, l.unfinished, l.tracks, l.full_until INTO k FROM queen.log_consumers l
    WHERE l.partition_id = c.partition_id AND l.consumer_group BETWEEN c.consumer_group AND c.consumer_group
    ORDER BY l.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED;
    IF k.shared IS DISTINCT FROM (q.ordering = 'none') THEN
        RETURN NULL;
    END IF;
    SELECT r.ctid, r.partition_id, r.offsets, r.lease, r.visible_at, r.first_at, r.attempts, r.charged_at
    INTO v_row, v_run.partition_id, v_run.offsets, v_run.lease, v_run.visible_at, v_run.first_at, v_run.attempts,
         v_run.charged_at
    FROM queen.log_runs r
    WHERE r.partition_id = c.partition_id AND r.consumer_group = c.consumer_group AND r.priority = 0
      AND r.last_offset >= lower(c.offsets)
    ORDER BY r.last_offset LIMIT 1;
    v_size := queen._size(v_run.offsets);
    IF (v_run.lease = c.lease AND c.offsets <@ v_run.offsets
        AND (k.shared OR v_size = k.unfinished AND queen._run_is_leased(v_run, p_now))) IS NOT TRUE THEN
        RETURN NULL;
    ELSIF v_size < k.unfinished THEN
        PERFORM FROM queen._runs_of(c.lease, c.partition_id, c.consumer_group) OFFSET 1 LIMIT 1;
        IF FOUND THEN
            RETURN NULL;
        END IF;
    END IF;

    IF k.tracks AND c.consumer_group = queen._queue_mode() THEN
        PERFORM queen._finish_jobs(v_run, c.offsets, 'completed',
                                   queen._storable_result(p_result, p_encrypted, q.encryption_enabled), p_encrypted);
    END IF;
    v_count := queen._size(c.offsets);
    IF v_count = k.unfinished THEN
        PERFORM queen._write_last_completion(k.tid, v_row);
    ELSE
        PERFORM queen._write_completions(ARRAY[k.tid], ARRAY[v_count], ARRAY[v_row], ARRAY[v_run.offsets - c.offsets]);
    END IF;
    RETURN queen._completion_result(1, q.name, p.name, v_count, p_ends_lease => v_count = v_size, p_shared => k.shared,
                                    p_was_full => k.full_until IS NOT NULL, p_frees => q.max_running > 0);
END $$;

-- The same for an ack that the broker could not send as a completion only because it has a result.
CREATE OR REPLACE FUNCTION queen._complete_with_result(a queen.ack_v2, OUT o_result queen.ack_result)
LANGUAGE plpgsql AS $$
BEGIN
    IF a.status = 'completed' AND a.result IS NOT NULL AND a.hash IS NULL AND a.redriven IS NOT TRUE
       AND a."offset" BETWEEN 0 AND 9223372036854775806 THEN
        o_result := queen._complete_run(
            ROW(a.tenant, a.partition_id, a.consumer_group, a.lease, queen._span(a."offset", a."offset"), true),
            queen._clock(), a.result, a.encrypted);
    END IF;
    IF o_result.n IS NOT NULL THEN
        o_result.n := a.n;
        o_result.outcomes := '{applied}';
    END IF;
END $$;
