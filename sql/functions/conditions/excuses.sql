-- The time that does not count against a group's tolerance. _due_jobs leaves out delays and the limits of keys.

-- Records the first hold since a group's last progress, and excuses the time until its stated end. Short holds between
-- which jobs finish excuse nothing, because they would hide a task that fails beside them.
CREATE OR REPLACE FUNCTION queen._with_hold(q queen.queues, INOUT g queen.group_progress, d queen.due_jobs)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF d.hold IS NULL AND g.hold_until > g.checked_at THEN  -- it was lifted
        g.hold_until := g.checked_at;
    ELSIF d.hold IS NOT NULL AND (g.hold_until IS NULL OR g.progress_at >= g.hold_until) THEN
        g.hold_until := (d.hold ->> 'until')::timestamptz;
    END IF;
    IF g.hold_until > g.progress_at
       AND g.checked_at - g.progress_at > least(interval '2 minutes', queen._least_tolerance(q) / 2) THEN
        g.excused_at := greatest(g.excused_at, least(g.hold_until, g.checked_at));
    END IF;
END $$;

-- Whether a group starts no jobs because it has no consumer, which is a condition of its own, or because a candidate
-- source, whose pace is unknown, throttles it. Neither excuses the jobs that have failed.
CREATE OR REPLACE FUNCTION queen._is_unserved(q queen.queues, g queen.group_progress, d queen.due_jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_recent timestamptz := g.checked_at - interval '2 minutes';
    v_events text[];
BEGIN
    IF d.since IS NULL OR d.busy IS NOT NULL OR d.hold IS NOT NULL OR g.progress_at > v_recent THEN
        RETURN false;
    END IF;
    v_events := ARRAY(SELECT e.kind FROM queen.queue_events e
                      WHERE e.queue_id = q.id AND e.at > v_recent
                        AND (e.consumer_group IN ('', g.consumer_group) OR e.kind = 'throttled'));
    RETURN 'throttled' = ANY (v_events) OR 'polled' <> ALL (v_events) AND NOT EXISTS (
        SELECT FROM queen.workers w
        WHERE g.consumer_group = queen._queue_mode() AND w.tenant_id = q.tenant_id AND q.name = ANY (w.queues)
          AND queen._worker_state(w, g.checked_at) = 'live');
END $$;

-- Whether a worker still waits for a batch to fill, whose first job was leased or due at p_since.
CREATE OR REPLACE FUNCTION queen._fills_batch(q queen.queues, g queen.group_progress, p_since timestamptz)
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._waiting_workers(q, g.consumer_group, g.checked_at) w
                   WHERE w.waits_for = 'batch' AND p_since + w.wait > g.checked_at);
END $$;
