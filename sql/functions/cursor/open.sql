-- Gives a cursor runs. An *open* cursor is a copy in which the columns for runs are filled in, even if it has none.

CREATE OR REPLACE FUNCTION queen._opened(INOUT p_cursor queen.log_consumers, p_shared boolean)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF p_cursor.unfinished IS NULL THEN
        p_cursor.unfinished := 0;
        p_cursor.delivered_to := p_cursor.committed;
        p_cursor.shared := p_shared;
        p_cursor.lease_expires_at := NULL;
    END IF;
END $$;

-- Stores undelivered messages of an open cursor as waiting runs. The other offsets from delivered_to to their end
-- count as finished. Returns the cursor.
CREATE OR REPLACE FUNCTION queen._add_waiting(p_cursor queen.log_consumers, p_runs queen.log_runs[], p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    v_rows queen.log_runs[] := '{}';
    v_run  queen.log_runs;
BEGIN
    FOREACH v_run IN ARRAY p_runs LOOP
        CONTINUE WHEN isempty(v_run.offsets);
        v_run.last_offset := upper(v_run.offsets) - 1;
        v_run.visible_at := p_now;
        v_rows := array_append(v_rows, v_run);
        p_cursor.unfinished := p_cursor.unfinished + queen._size(v_run.offsets);
        p_cursor.delivered_to := greatest(p_cursor.delivered_to, v_run.last_offset);
        p_cursor.top_priority := greatest(p_cursor.top_priority, v_run.priority);
    END LOOP;
    RETURN queen._store_runs(p_cursor, v_rows, p_now);
END $$;

-- Makes a cursor of a queue that has lost its ordering deliver beside its hidden messages. A cumulative batch
-- that is leased has to end first. Returns whether it has changed the cursor.
CREATE OR REPLACE FUNCTION queen._stop_ordering(p_cursor queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_rows queen.log_runs[] := '{}';
BEGIN
    IF queen._is_delayed(p_cursor, p_now) AND NOT p_cursor.lease_conflated THEN
        v_rows := ARRAY[queen._head_run(p_cursor, p_now)];
        p_cursor.unfinished := 1;
        p_cursor.delivered_to := p_cursor.committed + 1;
    ELSIF p_cursor.shared IS DISTINCT FROM false THEN
        RETURN false;
    END IF;
    p_cursor.shared := true;
    p_cursor.lease_expires_at := '-infinity';  -- it was that of the first run, and has to be that of the earliest
    PERFORM queen._store_runs(p_cursor, v_rows, p_now);
    RETURN true;
END $$;

-- The last offset up to p_last that the queue's delay lets an open cursor deliver.
CREATE OR REPLACE FUNCTION queen._last_due(c queen.log_consumers, q queen.queues, p_last bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN q.delayed_processing = 0 OR p_last <= c.delivered_to THEN p_last ELSE queen._offset_until(
        c.partition_id, queen._older(p_now, q.delayed_processing), c.delivered_to, p_last) END
$$;
