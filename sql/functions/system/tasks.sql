-- Schedules the tasks that one broker at a time runs for the whole cluster.
--
-- A broker runs a task under a lease on the task's row. The task is due once next_due_at has passed,
-- and free once its lease was released or has expired. Each run increments fence, so a broker whose
-- lease was taken over changes nothing when it releases it. next_due_at advances on release. If it
-- advanced on acquisition, a broker that died would also delay the task by a whole period.
--
-- Each call locks one row of maintenance_leases, in a transaction of its own. These functions raise
-- no errors of their own.

-- Makes a task known. Whoever starts last says how often; a shorter period holds at once. enabled
-- is the operator's and stays as it is.
CREATE OR REPLACE FUNCTION queen.task_register_v1(p_task text, p_period_ms bigint) RETURNS void
LANGUAGE sql AS $$
    INSERT INTO queen.maintenance_leases AS l (task, period_ms, next_due_at)
    VALUES (p_task, p_period_ms, queen._clock())
    ON CONFLICT (task) DO UPDATE SET
        period_ms = EXCLUDED.period_ms,
        next_due_at = least(l.next_due_at,
                            queen._clock() + EXCLUDED.period_ms * interval '1 ms')
    WHERE l.period_ms <> EXCLUDED.period_ms
$$;

-- Takes a turn: its fence and since when it was due, or no row.
CREATE OR REPLACE FUNCTION queen.task_claim_v1(p_task text, p_holder text, p_lease_ms bigint)
RETURNS TABLE (fence bigint, late_ms bigint)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    UPDATE queen.maintenance_leases l SET
        lease_until = queen._clock() + p_lease_ms * interval '1 ms',
        holder = p_holder, fence = l.fence + 1, last_start_at = queen._clock()
    WHERE l.task = p_task AND l.enabled AND l.next_due_at <= queen._clock()
      AND (l.lease_until IS NULL OR l.lease_until <= queen._clock())
    RETURNING l.fence,
              (extract(epoch FROM queen._clock() - l.next_due_at) * 1000)::bigint;
END $$;

-- Gives a turn back; false when it is somebody else's by now. A task that was cut short is due at
-- once, here or elsewhere.
CREATE OR REPLACE FUNCTION queen.task_release_v1(
    p_task text, p_fence bigint, p_complete boolean DEFAULT true)
RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.maintenance_leases l SET
        next_due_at = CASE WHEN p_complete
                           THEN greatest(l.next_due_at + l.period_ms * interval '1 ms',
                                         queen._clock())
                           ELSE l.next_due_at END,
        lease_until = NULL, holder = NULL, last_end_at = queen._clock(), runs = l.runs + 1,
        last_duration_ms = extract(epoch FROM queen._clock() - l.last_start_at) * 1000
    WHERE l.task = p_task AND l.fence = p_fence AND l.holder IS NOT NULL;
    RETURN FOUND;
END $$;
