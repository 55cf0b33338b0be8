-- The depth's slotsWanted: how many jobs would run at once if there were enough workers.

-- How many slots some limits let jobs of p_seconds keep busy; null if there is no bound.
CREATE OR REPLACE FUNCTION queen._allowed_slots(l queen.key_rules, p_throttled boolean, p_seconds numeric)
RETURNS numeric
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_throttled OR queen._is_on_hold(l) THEN 0
                ELSE least(l.running, p_seconds / extract(epoch FROM l.gap)) END
$$;

-- Whether a queue that may deliver has completed a job in the last one or two minutes. Short jobs are rarely running
-- when an autoscaler asks, but still need a worker. The workers of a queue also run its hooks.
CREATE OR REPLACE FUNCTION queen._is_in_use(q queen.queues, p_group text, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_from timestamptz := date_trunc('minute', p_now - interval '1 minute');
BEGIN
    RETURN (EXISTS (SELECT FROM queen.task_minutes m WHERE m.queue_id = q.id AND m.minute >= v_from AND m.completed > 0)
            OR EXISTS (SELECT FROM queen.queue_minutes m
                       WHERE m.queue_id = q.id AND m.minute >= v_from AND m.ack_completed > 0))
       AND q.name NOT LIKE queen._notice_queue('%') AND NOT queen._is_stopped(q)
       AND NOT (queen.read_switches_v1()).pop_maintenance AND NOT queen._is_on_hold(queen._key_rules(q, 'Default'))
       AND NOT EXISTS (SELECT FROM queen.group_limits l
                       WHERE l.queue_id = q.id AND l.consumer_group = p_group AND l.throttled_until > p_now);
END $$;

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
    IF v_slots = 0 AND queen._is_in_use(q, p_group, v_now) THEN
        RETURN 1;
    END IF;
    RETURN ceil(round(v_slots, 12));  -- a sum of thirds must not gain a slot
END $$;
