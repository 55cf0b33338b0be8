-- The flat individual ack: completions of one cursor whose leases have one run each, for plain, keyed and tracked jobs.
-- It has the effect of complete.sql, and reads the queue and the cursor once.

-- The row of the run that holds some messages of a lease, if the flat ack can complete them. p_shared and p_unfinished
-- are the fields of the locked cursor. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._only_run(
    p_pid uuid, p_group text, p_lease text, p_offsets int8multirange, p_shared boolean, p_unfinished integer,
    p_now timestamptz)
RETURNS TABLE (tid tid)
LANGUAGE sql STABLE AS $$
    SELECT r.ctid
    FROM (SELECT r.ctid, r.offsets, r.lease, r.visible_at FROM queen.log_runs r
          WHERE r.partition_id = p_pid AND r.consumer_group = p_group AND r.priority = 0
            AND r.last_offset >= lower(p_offsets)
          ORDER BY r.last_offset LIMIT 1) r
    WHERE r.lease = p_lease AND p_offsets <@ r.offsets
      AND CASE WHEN queen._size(r.offsets) = p_unfinished THEN p_shared OR queen._is_live(r.visible_at, p_now)
               ELSE p_shared AND NOT EXISTS (SELECT FROM queen._runs_of(p_lease, p_pid, p_group) o
                                             WHERE o.offsets <> r.offsets) END
    OFFSET 0
$$;

-- Returns the results of those that it has applied. Their leases must differ. p_result is that of a single tracked job.
-- The runs are read by later statements than the lock; see complete.sql.
CREATE OR REPLACE FUNCTION queen._complete_flat_runs(
    p_completions queen.completion[], p_now timestamptz, p_result bytea DEFAULT NULL, p_encrypted boolean DEFAULT NULL)
RETURNS queen.ack_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_first   queen.completion := p_completions[1];
    k         record;
    v_results queen.ack_result[] := '{}';
    v_runs    queen.log_runs[];  -- parallel to those, if the cursor has tracked jobs
    v_count   integer := 0;
BEGIN
    SELECT p.name AS partition, q.*, c.* INTO k
    FROM queen.log_partition_keys p,
         LATERAL (SELECT q.name AS queue, q.ordering = 'none' AS shared, q.max_running > 0 AS frees, q.encryption_enabled
                  FROM queen.queues q
                  WHERE q.id = p.queue_id AND (q.tenant_id = v_first.tenant) IS TRUE
                    AND NOT queen._counts_endings(q.max_running)
                  OFFSET 0) q,
         LATERAL (SELECT c.ctid AS tid, c.unfinished, c.full_until IS NOT NULL AS was_full,
                         c.tracks AND c.consumer_group = queen._queue_mode() AS tracks
                  FROM queen.log_consumers c
                  WHERE c.partition_id = p.id AND c.consumer_group BETWEEN v_first.consumer_group AND v_first.consumer_group
                    AND c.shared = q.shared AND c.top_priority IS NULL
                  ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) c
    WHERE p.id = v_first.partition_id;
    IF NOT FOUND THEN
        RETURN v_results;
    END IF;
    WITH ended AS (
        DELETE FROM queen.log_runs r
        USING unnest(p_completions) WITH ORDINALITY c,
              queen._only_run(c.partition_id, c.consumer_group, c.lease, c.offsets, k.shared, k.unfinished, p_now) o
        WHERE r.ctid = o.tid AND r.offsets = c.offsets
        RETURNING CASE WHEN k.tracks THEN r END AS run, queen._completion_result(
            c.ordinality::integer, k.queue, k.partition, queen._size(c.offsets), p_ends_lease => true,
            p_shared => k.shared, p_was_full => k.was_full, p_frees => k.frees) AS result)
    SELECT ARRAY(SELECT e.result FROM ended e), ARRAY(SELECT e.run FROM ended e) INTO v_results, v_runs;
    IF cardinality(v_results) < cardinality(p_completions) THEN
        WITH cut AS (
            UPDATE queen.log_runs r SET offsets = r.offsets - c.offsets
            FROM unnest(p_completions) WITH ORDINALITY c,
                 queen._only_run(c.partition_id, c.consumer_group, c.lease, c.offsets, k.shared, k.unfinished, p_now) o
            WHERE r.ctid = o.tid
            RETURNING CASE WHEN k.tracks THEN r END AS run, queen._completion_result(
                c.ordinality::integer, k.queue, k.partition, queen._size(c.offsets), p_ends_lease => false,
                p_shared => k.shared, p_was_full => k.was_full, p_frees => k.frees) AS result)
        SELECT v_results || ARRAY(SELECT e.result FROM cut e), v_runs || ARRAY(SELECT e.run FROM cut e)
        INTO v_results, v_runs;
    END IF;
    FOR i IN 1..cardinality(v_results) LOOP
        v_count := v_count + (v_results[i]).completed;
    END LOOP;
    IF v_count > 0 THEN
        PERFORM queen._count_completed(k.tid, v_count, v_count = k.unfinished);
    END IF;
    FOR i IN 1..CASE WHEN k.tracks THEN cardinality(v_results) ELSE 0 END LOOP
        PERFORM queen._finish_jobs(v_runs[i], (p_completions[(v_results[i]).n]).offsets, 'completed',
                                   queen._storable_result(p_result, p_encrypted, k.encryption_enabled), p_encrypted);
    END LOOP;
    RETURN v_results;
END $$;

-- The same for an ack that the broker could not send as a completion only because it has a result.
CREATE OR REPLACE FUNCTION queen._complete_with_result(a queen.ack_v2, OUT o_result queen.ack_result)
LANGUAGE plpgsql AS $$
BEGIN
    IF a.status = 'completed' AND a.result IS NOT NULL AND a.hash IS NULL AND a.redriven IS NOT TRUE
       AND a."offset" BETWEEN 0 AND 9223372036854775806 THEN
        o_result := (queen._complete_flat_runs(
            ARRAY[ROW(a.tenant, a.partition_id, a.consumer_group, a.lease, queen._span(a."offset", a."offset"),
                      true)::queen.completion],
            queen._clock(), a.result, a.encrypted))[1];
    END IF;
    IF o_result.n IS NOT NULL THEN
        o_result.n := a.n;
        o_result.outcomes := '{applied}';
    END IF;
END $$;
