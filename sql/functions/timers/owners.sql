-- Recurring timers that an application declares in its code.

-- Records that p_owner still declares these timers. Returns timers, each with one of these kinds:
--
--   missing  it is declared, and does not exist
--   stale    it is the owner's, and nobody has declared it for p_stale_ms; the broker cancels it
--   unowned  it is a library's schedule in one of p_queues, and has no owner
--
-- It waits for no lock. A timer that is firing is recorded by the next call.
CREATE OR REPLACE FUNCTION queen.declare_timers_v1(
    p_tenant uuid, p_owner text, p_timers queen.timer_name[], p_stale_ms bigint, p_queues text[])
RETURNS TABLE (kind text, queue text, key text)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    UPDATE queen.log_timers t SET owner = p_owner, declared_at = v_now
    WHERE t.ctid = ANY (ARRAY(
        SELECT l.ctid FROM unnest(p_timers) n,
             LATERAL (SELECT l.ctid FROM queen.log_timers l
                      WHERE l.tenant_id = p_tenant AND l.queue = n.queue AND l.timer_key = n.key
                        AND l.recurrence IS NOT NULL FOR UPDATE SKIP LOCKED) l));
    RETURN QUERY
    SELECT 'missing', n.queue, n.key FROM unnest(p_timers) n
    WHERE NOT EXISTS (SELECT FROM queen.log_timers l
                      WHERE l.tenant_id = p_tenant AND l.queue = n.queue AND l.timer_key = n.key OFFSET 0)
    UNION ALL
    (SELECT 'stale', l.queue COLLATE "default", l.timer_key COLLATE "default" FROM queen.log_timers l
     WHERE l.tenant_id = p_tenant AND l.owner = p_owner AND l.recurrence IS NOT NULL
       AND l.declared_at < v_now - p_stale_ms * interval '1 ms'
       AND (l.queue, l.timer_key) NOT IN (SELECT * FROM unnest(p_timers)) LIMIT 1000)
    UNION ALL
    (SELECT 'unowned', q.name, l.timer_key COLLATE "default" FROM unnest(p_queues) AS q (name),
          LATERAL (SELECT l.timer_key FROM queen.log_timers l
                   WHERE l.tenant_id = p_tenant AND l.queue = q.name AND l.timer_key >= 'schedule:'
                     AND l.timer_key < 'schedule;' AND l.recurrence IS NOT NULL AND l.owner IS NULL OFFSET 0) l
     ORDER BY 2, l.timer_key LIMIT 1000);
END $$;
