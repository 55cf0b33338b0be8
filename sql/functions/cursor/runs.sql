-- The state of per-message delivery. docs/internals/deliveries.md explains the design.
--
-- A cursor with unfinished messages divides its partition in three:
--
--   up to committed      finished
--   up to delivered_to   finished, unless the message is in a run; a `waiting` run was never delivered
--   the rest             never delivered
--
-- A run is a row of log_runs: messages that have been treated alike. The runs of one priority do not
-- interleave, so the first run whose last_offset is not below an offset is the only one that can hold it.
--
-- The cursor's `unfinished` counts the messages of its runs. Its lease_expires_at is when one of them can
-- next be delivered. For a shared cursor that time is only a lower bound.
--
-- Deleted rows stay in the indexes while another session holds an old snapshot. Every scan therefore
-- starts at `committed` or at lease_expires_at, which move past them.

-- The rows that replace a stored run. p_rest are the offsets that stay as they are, and p_parts are changed
-- copies of the run for some of the others. An offset that is in neither is finished.
CREATE OR REPLACE FUNCTION queen._split_run(
    p_run queen.log_runs, p_rest int8multirange, p_parts queen.log_runs[])
RETURNS queen.log_runs[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_key     bigint := p_run.last_offset;
    v_rows    queen.log_runs[] := '{}';
    v_row     queen.log_runs;
    v_next    queen.log_runs;
    v_ranges  int8range[];  -- of v_row
    v_range   int8range;
    v_part    integer;
BEGIN
    p_run.offsets := p_rest;
    IF p_parts = '{}' THEN
        RETURN ARRAY[p_run];
    END IF;
    p_parts := array_append(p_parts, p_run);
    FOR v_part, v_range IN SELECT i, r FROM generate_subscripts(p_parts, 1) i, unnest((p_parts[i]).offsets) r
                           ORDER BY r
    LOOP
        v_next := p_parts[v_part];
        v_next.offsets := NULL;
        IF v_ranges IS NOT NULL AND v_next IS DISTINCT FROM v_row THEN
            v_row.offsets := int8multirange(VARIADIC v_ranges);
            v_row.last_offset := upper(v_row.offsets) - 1;
            v_rows := array_append(v_rows, v_row);
            v_ranges := NULL;
        END IF;
        v_row := v_next;
        v_ranges := array_append(v_ranges, v_range);
    END LOOP;
    v_row.offsets := int8multirange(VARIADIC v_ranges);
    v_row.last_offset := v_key;
    RETURN array_append(v_rows, v_row);
END $$;

-- Stores runs, and deletes those without offsets.
CREATE OR REPLACE FUNCTION queen._merge_runs(p_runs queen.log_runs[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    MERGE INTO queen.log_runs r
    USING (SELECT n.*, (SELECT o.ctid FROM queen.log_runs o
                        WHERE o.partition_id = n.partition_id AND o.consumer_group = n.consumer_group
                          AND o.priority = n.priority AND o.last_offset = n.last_offset) AS tid
           FROM unnest(p_runs) n OFFSET 0) n
    ON r.ctid = n.tid
    WHEN MATCHED AND isempty(n.offsets) THEN DELETE
    WHEN MATCHED THEN UPDATE SET
        visible_at = n.visible_at, first_at = n.first_at, attempts = n.attempts, failures = n.failures,
        expiries = n.expiries, state = n.state, lease = n.lease, offsets = n.offsets, error = n.error,
        excused = n.excused, task = n.task, error_type = n.error_type, charged_at = n.charged_at,
        interrupted = n.interrupted
    WHEN NOT MATCHED THEN INSERT VALUES (
        n.partition_id, n.last_offset, n.visible_at, n.first_at, n.attempts, n.failures, n.expiries,
        n.priority, n.consumer_group, n.state, n.lease, n.offsets, n.error, n.excused, n.task, n.error_type,
        n.charged_at, n.interrupted);
END $$;

-- The same, and updates their cursors to match. The caller has set each
-- cursor's delivered_to, unfinished, shared, top_priority, tracks, limits, total_consumed and claims,
-- and has lowered its lease_expires_at to the visible_at of its new rows.
CREATE OR REPLACE FUNCTION queen._write_runs(
    p_cursors queen.log_consumers[], p_runs queen.log_runs[], p_now timestamptz)
RETURNS void
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    IF p_runs <> '{}' THEN
        PERFORM queen._merge_runs(p_runs);
    END IF;
    UPDATE queen.log_consumers k SET
        committed = coalesce(c.first - 1, c.delivered_to),
        delivered_to = CASE WHEN c.first IS NOT NULL THEN c.delivered_to END,
        unfinished = CASE WHEN c.first IS NOT NULL THEN c.unfinished END,
        shared = CASE WHEN c.first IS NOT NULL THEN c.shared END,
        top_priority = CASE WHEN c.first IS NOT NULL THEN c.top_priority END,
        tracks = CASE WHEN c.first IS NOT NULL THEN c.tracks END,
        claims = c.claims, full_until = c.full_until, total_consumed = c.total_consumed, lease_expires_at = c.due,
        rate_at = c.rate_at, charges = c.charges, limited_until = c.limited_until,
        -- What a cumulative lease may have left behind.
        batch_end = NULL, worker_id = NULL, lease_acquired_at = NULL, attempt_offset = NULL, attempt_count = 0,
        batch_retry_count = 0, retry_offset = NULL, expired_to = NULL, last_error = NULL
    FROM (SELECT c.delivered_to, c.unfinished, c.shared, c.top_priority, c.claims, c.full_until,
                 c.rate_at, c.charges, c.limited_until, c.tracks, c.total_consumed, s.tid, o.first,
                 CASE WHEN o.first IS NULL OR NOT c.shared THEN o.visible_at
                      WHEN queen._is_live(c.lease_expires_at, p_now) THEN c.lease_expires_at
                      ELSE queen._next_visible(c, 'infinity') END AS due
          FROM unnest(p_cursors) c,
               queen._cursor(c.partition_id, c.consumer_group) s,
               LATERAL (SELECT min(lower(r.offsets)) AS first, min(r.visible_at) AS visible_at
                        FROM generate_series(0, coalesce(c.top_priority, 0)) p,
                             LATERAL (SELECT * FROM queen._runs_from(c.partition_id, c.consumer_group, p,
                                                                     c.committed + 1) LIMIT 1) r
                        WHERE c.unfinished > 0) o
          OFFSET 0) c
    WHERE k.ctid = c.tid;
END $$;

-- _write_runs for one cursor, whose lease_expires_at it lowers itself. Returns the cursor.
CREATE OR REPLACE FUNCTION queen._store_runs(p_cursor queen.log_consumers, p_runs queen.log_runs[], p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    v_run queen.log_runs;
BEGIN
    FOREACH v_run IN ARRAY p_runs LOOP
        p_cursor.lease_expires_at := least(p_cursor.lease_expires_at, v_run.visible_at);
    END LOOP;
    PERFORM queen._write_runs(ARRAY[p_cursor], p_runs, p_now);
    RETURN queen._locked_cursor(p_cursor.partition_id, p_cursor.consumer_group);
END $$;

-- Deletes the runs of a cursor that was deleted or set to a new position.
CREATE OR REPLACE FUNCTION queen._delete_deliveries() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    IF OLD.tracks AND TG_OP = 'UPDATE' THEN
        PERFORM queen._keep_attempts(r, r.offsets) FROM queen._runs_between(OLD, 0, OLD.delivered_to) r;
    END IF;
    DELETE FROM queen.log_runs r
    WHERE r.partition_id = OLD.partition_id AND r.consumer_group = OLD.consumer_group
      AND r.priority = ANY (ARRAY(SELECT generate_series(0, coalesce(OLD.top_priority, 0))))
      AND r.last_offset > OLD.committed;
    RETURN NULL;
END $$;
