-- The state of per-message delivery. docs/internals/deliveries.md explains the design.
--
-- A cursor with unfinished messages divides its partition in three:
--
--   up to committed      finished
--   up to delivered_to   finished, unless the message has a row in log_deliveries
--   the rest             never delivered
--
-- Its lease_expires_at is when an unfinished message can next be delivered, and its worker_id is ''
-- until then, as during a retry delay. For a shared cursor that time is only a lower bound. A cursor
-- without unfinished messages is an ordinary one.
--
-- Finished rows stay in the indexes while another session holds an old snapshot. Every scan therefore
-- starts at `committed` or at lease_expires_at, which move past them.

-- Locks a cursor, and waits for it if necessary.
CREATE OR REPLACE FUNCTION queen._locked_cursor(p_pid uuid, p_group text)
RETURNS SETOF queen.log_consumers
LANGUAGE plpgsql ROWS 1 AS $$
BEGIN
    RETURN QUERY SELECT * FROM queen.log_consumers c
                 WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
                 ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE;
END $$;

-- The unfinished messages from p_first to p_last, in offset order. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._deliveries(p_pid uuid, p_group text, p_first bigint, p_last bigint)
RETURNS SETOF queen.log_deliveries
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_deliveries d
    WHERE d.partition_id = p_pid AND d.consumer_group = p_group AND d."offset" BETWEEN p_first AND p_last
    ORDER BY d."offset" OFFSET 0
$$;

-- The unfinished messages that become visible from p_from to p_until, earliest first.
CREATE OR REPLACE FUNCTION queen._deliveries_visible(
    p_pid uuid, p_group text, p_from timestamptz, p_until timestamptz)
RETURNS SETOF queen.log_deliveries
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_deliveries d
    WHERE d.partition_id = p_pid AND d.consumer_group = p_group AND d.attempts >= 0
      AND d.visible_at BETWEEN p_from AND p_until
    ORDER BY d.visible_at, d."offset" OFFSET 0
$$;

-- The messages that a lease holds, or held until it expired.
CREATE OR REPLACE FUNCTION queen._deliveries_of(p_lease text) RETURNS SETOF queen.log_deliveries
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_deliveries d WHERE d.lease = p_lease OFFSET 0
$$;

-- Deletes the rows at p_removed, inserts p_added, and updates the locked cursor to match. A changed row
-- is in both. The caller has set the cursor's delivered_to, shared, total_consumed and attempt_count.
-- With p_horizon, a shared cursor's time is made exact if it lies before the horizon.
CREATE OR REPLACE FUNCTION queen._write_deliveries(
    INOUT p_cursor queen.log_consumers, p_removed bigint[], p_added queen.log_deliveries[],
    p_now timestamptz, p_horizon timestamptz DEFAULT NULL)
LANGUAGE plpgsql AS $$
DECLARE
    v_pid    uuid := p_cursor.partition_id;
    v_group  text := p_cursor.consumer_group;
    v_count  integer := coalesce(p_cursor.unfinished, 0) - cardinality(p_removed) + cardinality(p_added);
    v_due    timestamptz := CASE WHEN p_cursor.unfinished > 0 THEN p_cursor.lease_expires_at END;
    v_oldest record;
BEGIN
    IF p_removed <> '{}' THEN
        DELETE FROM queen.log_deliveries d
        WHERE d.partition_id = v_pid AND d.consumer_group = v_group AND d."offset" = ANY (p_removed);
    END IF;
    IF cardinality(p_added) > 0 THEN
        WITH added AS (INSERT INTO queen.log_deliveries SELECT * FROM unnest(p_added) RETURNING visible_at)
        SELECT least(v_due, min(a.visible_at)) INTO v_due FROM added a;
    END IF;
    IF v_count = 0 THEN
        p_cursor.committed := p_cursor.delivered_to;
        p_cursor.delivered_to := NULL;
        p_cursor.shared := NULL;
        p_cursor.attempt_count := 0;
        v_due := NULL;
    ELSE
        SELECT d."offset", d.visible_at INTO v_oldest
        FROM queen._deliveries(v_pid, v_group, p_cursor.committed + 1, p_cursor.delivered_to) d LIMIT 1;
        p_cursor.committed := v_oldest."offset" - 1;
        IF NOT p_cursor.shared THEN
            v_due := v_oldest.visible_at;
        ELSIF v_due < p_horizon THEN
            v_due := coalesce((SELECT d.visible_at
                               FROM queen._deliveries_visible(v_pid, v_group, v_due, p_horizon) d LIMIT 1),
                              p_horizon);
        END IF;
    END IF;
    UPDATE queen.log_consumers c SET
        committed = p_cursor.committed, delivered_to = p_cursor.delivered_to,
        unfinished = nullif(v_count, 0), shared = p_cursor.shared,
        worker_id = CASE WHEN v_due > p_now THEN '' END, lease_expires_at = v_due,
        total_consumed = p_cursor.total_consumed, attempt_count = p_cursor.attempt_count,
        -- What a cumulative lease may have left behind.
        batch_end = NULL, lease_acquired_at = NULL, attempt_offset = NULL, batch_retry_count = 0,
        retry_offset = NULL, expired_to = NULL
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(v_pid, v_group) k)
    RETURNING c.* INTO p_cursor;
END $$;

-- Finishes the messages from p_first to p_last without an ack, and returns their offsets that had a row.
-- Undelivered ones are skipped only if they come next. The caller has locked the cursor, which has
-- unfinished messages.
CREATE OR REPLACE FUNCTION queen._discard_deliveries(
    p_cursor queen.log_consumers, p_first bigint, p_last bigint, p_spare_leased boolean)
RETURNS bigint[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_skips   boolean := p_cursor.delivered_to + 1 BETWEEN p_first AND p_last;
    v_removed bigint[] := ARRAY(
        SELECT d."offset"
        FROM queen._deliveries(p_cursor.partition_id, p_cursor.consumer_group,
                               greatest(p_first, p_cursor.committed + 1), p_last) d
        WHERE NOT (p_spare_leased AND d.lease IS NOT NULL AND d.visible_at > v_now));
BEGIN
    IF v_skips THEN
        p_cursor.delivered_to := p_last;
    END IF;
    IF v_skips OR v_removed <> '{}' THEN
        PERFORM queen._write_deliveries(p_cursor, v_removed, '{}', v_now);
    END IF;
    RETURN v_removed;
END $$;

-- Deletes the rows of a cursor that was deleted or set to a new position.
CREATE OR REPLACE FUNCTION queen._delete_deliveries() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    DELETE FROM queen.log_deliveries d
    WHERE d.partition_id = OLD.partition_id AND d.consumer_group = OLD.consumer_group
      AND d."offset" > OLD.committed;
    RETURN NULL;
END $$;
