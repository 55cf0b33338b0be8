-- Completes messages that were delivered individually, in three stages: lock, decide and write. Each runs once for all
-- cursors.

-- Locks the cursors of the individual completions, unless that needs a wait.
CREATE OR REPLACE FUNCTION queen._lock_completions(p_completions queen.completion[])
RETURNS queen.locked_completion[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT ROW(a.ordinality, a.partition_id, a.consumer_group, a.lease, a.offsets, k.ctid, k.shared, k.unfinished,
                   k.tracks, /* was_full */ k.full_until IS NOT NULL, /* frees */ q.max_running > 0,
                   /* queue */ q.name, /* partition */ p.name,
                   /* credited */ CASE WHEN queen._counts_endings(q.max_running) THEN p.queue_id END
               )::queen.locked_completion
        FROM unnest(p_completions) WITH ORDINALITY a,
             LATERAL (SELECT p.queue_id, p.name FROM queen.log_partition_keys p
                      WHERE p.id = a.partition_id OFFSET 0) p,
             LATERAL (SELECT q.tenant_id, q.name, q.ordering, q.max_running FROM queen.queues q
                      WHERE q.id = p.queue_id OFFSET 0) q,
             LATERAL (SELECT k.ctid, k.shared, k.unfinished, k.tracks, k.full_until FROM queen.log_consumers k
                      WHERE q.tenant_id = a.tenant AND k.partition_id = a.partition_id
                        AND k.consumer_group BETWEEN a.consumer_group AND a.consumer_group
                        AND k.shared = (q.ordering = 'none')
                      ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k
        WHERE a.individual);
END $$;

-- p_was_full says that the key was at its limit, and p_frees that the queue has a running limit.
CREATE OR REPLACE FUNCTION queen._completion_result(
    p_n integer, p_queue text, p_partition text, p_count bigint, p_ends_lease boolean, p_shared boolean,
    p_was_full boolean, p_frees boolean)
RETURNS queen.ack_result
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._new_ack_result(p_n, p_queue, p_partition, p_count, p_released => p_ends_lease,
                                 p_covered => NOT p_was_full AND (p_shared OR p_ends_lease),
                                 p_freed => p_was_full OR p_frees)
$$;

-- _complete for the individual completions. It skips one unless its lease holds all of its messages, and with ordering
-- unless that lease is live and has the cursor to itself.
--
-- The runs are read by a later statement than the lock, because only that one sees what the previous holder of the lock
-- has committed.
CREATE OR REPLACE FUNCTION queen._complete_individually(p_completions queen.completion[], p_now timestamptz)
RETURNS queen.ack_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_locked  queen.locked_completion[] := queen._lock_completions(p_completions);
    v_results queen.ack_result[];
    v_cursors tid[];
    v_counts  integer[];           -- by cursor
    v_runs    tid[];
    v_rests   int8multirange[];    -- by run: what its lease keeps
    v_queues  uuid[];              -- by run: the queue that gets a credit
    v_tracks  boolean;
    v_lease   tid[];               -- the runs of the current lease
    v_rest    int8multirange;
    v_count   integer;
    v_cursor  integer := 0;
    c         record;
BEGIN
    FOR c IN
        SELECT a.*, l.*
        FROM (SELECT * FROM unnest(v_locked) a ORDER BY a.tid, a.lease, a.n) a,
             LATERAL (SELECT array_agg(r.ctid) AS runs, range_agg(r.offsets) AS held, min(r.visible_at) AS until
                      FROM (SELECT r.ctid, r.offsets, r.visible_at, r.consumer_group FROM queen.log_runs r
                            WHERE (r.lease, r.partition_id)
                                  BETWEEN (a.lease, a.partition_id) AND (a.lease, a.partition_id)
                              AND r.lease = a.lease OFFSET 0) r  -- as in _runs_of
                      WHERE r.consumer_group = a.consumer_group) l
    LOOP
        IF c.runs IS DISTINCT FROM v_lease THEN
            v_lease := c.runs;
            v_rest := c.held;
        END IF;
        CONTINUE WHEN (c.offsets <@ v_rest AND (c.shared OR cardinality(c.runs) = 1 AND queen._is_live(c.until, p_now)
                                                            AND queen._size(c.held) = c.unfinished)) IS NOT TRUE;
        IF c.tid IS DISTINCT FROM v_cursors[v_cursor] THEN
            v_cursor := v_cursor + 1;
            v_cursors[v_cursor] := c.tid;
            v_tracks := v_tracks OR c.tracks;
        END IF;
        IF v_rest = c.held THEN
            v_runs := v_runs || c.runs;
        END IF;
        v_rest := v_rest - c.offsets;
        FOR i IN cardinality(v_runs) - cardinality(c.runs) + 1..cardinality(v_runs) LOOP
            v_rests[i] := v_rest;
            IF c.credited IS NOT NULL THEN
                v_queues[i] := c.credited;
            END IF;
        END LOOP;
        v_count := queen._size(c.offsets);
        v_counts[v_cursor] := coalesce(v_counts[v_cursor], 0) + v_count;
        v_results := array_append(v_results, queen._completion_result(
            c.n, c.queue, c.partition, v_count, isempty(v_rest), c.shared, c.was_full, c.frees));
    END LOOP;
    IF v_tracks THEN
        PERFORM queen._finish_jobs(r, r.offsets - u.rest, 'completed', NULL, NULL)
        FROM unnest(v_runs, v_rests) AS u (tid, rest),
             LATERAL (SELECT * FROM queen.log_runs r WHERE r.ctid = u.tid OFFSET 0) r
        WHERE r.consumer_group = queen._queue_mode();
    END IF;
    IF v_queues IS NOT NULL THEN
        PERFORM queen._credit_completions(v_queues, v_runs, v_rests);
    END IF;
    IF v_results IS NOT NULL THEN
        PERFORM queen._write_completions(v_cursors, v_counts, v_runs, v_rests);
    END IF;
    RETURN v_results;
END $$;
