-- The depth's slotsWanted: how many jobs would run at once if there were enough workers.

-- How many slots some limits let jobs of p_seconds keep busy; null if there is no bound.
CREATE OR REPLACE FUNCTION queen._allowed_slots(l queen.key_rules, p_throttled boolean, p_seconds numeric)
RETURNS numeric
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_throttled OR queen._is_on_hold(l) THEN 0
                ELSE least(l.running, p_seconds / extract(epoch FROM l.gap)) END
$$;

-- p_usable is what the keys could use under their own limits. It may be a fraction, and covers running jobs. With
-- p_can_start, the result exceeds p_running, so that long jobs under a rate cannot keep the next one from a slot.
CREATE OR REPLACE FUNCTION queen._slots_wanted(
    q queen.queues, p_group text, p_running numeric, p_usable numeric, p_can_start boolean, p_seconds numeric)
RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_slots numeric := p_running;
BEGIN
    IF p_usable > p_running OR p_can_start THEN
        SELECT CASE WHEN m.pop_maintenance THEN p_running
                    ELSE greatest(p_running + p_can_start::integer, least(p_usable, queen._allowed_slots(
                             queen._queue_limits(q), l.throttled_until > v_now, p_seconds))) END
        INTO v_slots
        FROM queen.read_switches_v1() m
        LEFT JOIN queen.group_limits l ON l.queue_id = q.id AND l.consumer_group = p_group;
    END IF;
    IF q.notices_until IS NOT NULL AND p_group = queen._queue_mode() THEN
        v_slots := v_slots + coalesce((queen.log_queue_depth_v1(
            queen._notice_queue(q.name), p_group, q.tenant_id, NULL, 1) ->> 'slotsWanted')::bigint, 0);
    END IF;
    RETURN ceil(round(v_slots, 12));  -- a sum of thirds must not gain a slot
END $$;
