-- Applies the queue's delayedProcessing to stored runs.
--
-- A claim checks the age of new messages only. To remove a message that is not due yet, those before it must become
-- runs. These are in the state `waiting`, and become visible when they are due.

-- Hides the waiting runs of a locked cursor from p_first on until they are due. The messages of one second share a run.
CREATE OR REPLACE FUNCTION queen._apply_delay(
    p_cursor queen.log_consumers, q queen.queues, p_first bigint, p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_delay interval := make_interval(secs => q.delayed_processing);
    v_rows  queen.log_runs[] := '{}';
    v_run   queen.log_runs;
    v_part  queen.log_runs;
    v_at    record;
BEGIN
    FOR v_run IN SELECT * FROM queen._runs_between(p_cursor, p_first, p_cursor.delivered_to) r WHERE r.state = 'waiting'
    LOOP
        FOR v_at IN
            SELECT s.due, int8range(lag(s.last + 1) OVER w, CASE WHEN lead(true) OVER w THEN s.last + 1 END) AS span
            FROM (SELECT max(g.created_at) + v_delay AS due, max(g.end_offset) AS last
                  FROM queen._segments_of(v_run.partition_id, v_run.consumer_group, v_run.offsets) g
                  GROUP BY CASE WHEN g.created_at > p_now - v_delay THEN date_trunc('second', g.created_at) END) s
            WINDOW w AS (ORDER BY s.last)
        LOOP
            v_part := v_run;
            v_part.offsets := v_run.offsets * int8multirange(v_at.span);
            v_part.visible_at := greatest(v_at.due, p_now);
            IF NOT upper_inf(v_at.span) THEN  -- the last part replaces the stored row
                v_part.last_offset := upper(v_part.offsets) - 1;
            END IF;
            v_rows := array_append(v_rows, v_part);
        END LOOP;
    END LOOP;
    IF v_rows <> '{}' THEN
        p_cursor.lease_expires_at := least(p_cursor.lease_expires_at, p_now);  -- so that it is computed again
        PERFORM queen._store_runs(p_cursor, v_rows, p_now);
    END IF;
END $$;

-- The first offset of a cursor's runs that is not due yet; null if there is none.
CREATE OR REPLACE FUNCTION queen._first_not_due(c queen.log_consumers, p_now timestamptz) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT min(lower(r.offsets)) FROM generate_series(0, coalesce(c.top_priority, 0)) p,
                 LATERAL (SELECT * FROM queen._runs_visible(c, p, 'waiting', p_now + interval '1 microsecond',
                                                            'infinity') LIMIT 1) r);
END $$;

-- For a queue whose delay has just changed.
CREATE OR REPLACE FUNCTION queen._reapply_delay(q queen.queues) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    PERFORM queen._apply_delay(c, q, w.first, v_now)
    FROM (SELECT p.id, f.first FROM queen.log_partitions p, queen._cursor(p.id, queen._queue_mode()) k,
                                    queen._first_not_due(k.whole, v_now) AS f (first)
          WHERE p.queue_id = q.id AND (k.whole).unfinished > 0 AND f.first IS NOT NULL ORDER BY p.id) w,
         queen._locked_cursor(w.id, queen._queue_mode()) c;
    IF FOUND THEN
        PERFORM queen._note_repair(q.tenant_id, q.name, queen._queue_mode(), NULL, 'resumed');
    END IF;
END $$;

-- How many messages after p_done a group cannot receive yet, because they were stored after p_visible.
CREATE OR REPLACE FUNCTION queen._count_not_due(
    p_pid uuid, p_group text, p_done bigint, p_last bigint, p_visible timestamptz, p_now timestamptz)
RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_due bigint := queen._offset_until(p_pid, p_visible, p_done, p_last);
BEGIN
    RETURN coalesce((SELECT p_last - c.delivered_to + n.messages
                     FROM queen._cursor(p_pid, p_group) c,
                          queen._count_runs(c.whole, '{waiting}', p_now + interval '1 microsecond', 'infinity', NULL) n
                     WHERE c.delivered_to > v_due), p_last - v_due);
END $$;
