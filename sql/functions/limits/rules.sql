-- What limits a queue and its keys. docs/internals/deliveries.md explains the design. The planner inlines the SQL
-- functions.

-- Whether a key may have other limits than the queue's maxInFlight.
CREATE OR REPLACE FUNCTION queen._has_key_rules(q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.partition_rate_gap IS NOT NULL OR q.has_overrides OR q.has_holds $$;

CREATE OR REPLACE FUNCTION queen._limits_keys(q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.max_in_flight > 0 OR queen._has_key_rules(q) $$;

CREATE OR REPLACE FUNCTION queen._limits_groups(q queen.queues, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT q.max_running > 0 OR q.rate_gap IS NOT NULL OR queen._is_live(q.throttled_until, p_now)
$$;

CREATE OR REPLACE FUNCTION queen._overridden_rules(q queen.queues, p_key text) RETURNS queen.key_rules
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_row queen.limit_overrides := (
        SELECT m.o FROM (SELECT o FROM queen.limit_overrides o
                         WHERE o.queue_id = q.id AND NOT o.prefix AND o.key = p_key COLLATE "C"
                         UNION ALL
                         (SELECT o FROM queen.limit_overrides o
                          WHERE o.queue_id = q.id AND o.prefix AND o.key <= p_key COLLATE "C"
                            AND starts_with(p_key, o.key)
                          ORDER BY o.key DESC LIMIT 1)) m LIMIT 1);
    v_gap interval := CASE WHEN v_row.rate IS NULL THEN q.partition_rate_gap ELSE v_row.rate_gap END;
BEGIN
    RETURN queen._new_limits(coalesce(v_row.running, q.max_in_flight), coalesce(v_row.rate, q.partition_rate), v_gap,
                             coalesce(v_row.burst, q.partition_rate_burst), q.partition_rate_sliding);
END $$;

-- The limits of one key. A field is null if it has no such limit. A key that an operator holds has a burst of 0.
CREATE OR REPLACE FUNCTION queen._key_rules(q queen.queues, p_key text) RETURNS queen.key_rules
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN q.has_holds AND queen._has_hold(q.id, p_key) THEN ROW(NULL, NULL, 0, NULL)::queen.key_rules
                WHEN q.has_overrides THEN queen._overridden_rules(q, p_key)
                ELSE queen._new_limits(q.max_in_flight, q.partition_rate, q.partition_rate_gap, q.partition_rate_burst,
                                       q.partition_rate_sliding) END
$$;

-- The limits of a whole queue, in the same form.
CREATE OR REPLACE FUNCTION queen._queue_limits(q queen.queues) RETURNS queen.key_rules
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._new_limits(q.max_running, q.rate, q.rate_gap, q.rate_burst, q.rate_sliding)
$$;

CREATE OR REPLACE FUNCTION queen._is_on_hold(l queen.key_rules) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (l.burst = 0) IS TRUE $$;

-- How many more messages a key's limits let it deliver while p_running are leased; null if there is no bound.
CREATE OR REPLACE FUNCTION queen._key_room(
    c queen.log_consumers, l queen.key_rules, p_running bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN queen._is_live(c.limited_until, p_now) OR p_running >= l.running OR queen._is_on_hold(l) THEN 0
                ELSE least(l.running - p_running, queen._rate_room(ROW(c.rate_at, c.charges), l, p_now)) END
$$;

-- For each partition of an unordered queue, how many messages are leased.
CREATE OR REPLACE FUNCTION queen.log_running_v1(p_pids uuid[], p_group text) RETURNS bigint[]
LANGUAGE plpgsql STABLE STRICT SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN ARRAY(SELECT coalesce((SELECT (queen._leased_in(c.whole, queen._clock())).o_messages
                                  FROM queen._cursor(u.pid, p_group) c WHERE (c.whole).shared), 0)
                 FROM unnest(p_pids) AS u (pid));
END $$;

-- For each partition of an unordered queue, for how many milliseconds its limits hold it; 0 if they do not. Null for a
-- queue whose keys are not worth that lookup.
CREATE OR REPLACE FUNCTION queen.log_limited_ms_v1(p_qid uuid, p_pids uuid[], p_group text) RETURNS bigint[]
LANGUAGE plpgsql STABLE STRICT SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN (SELECT ARRAY(SELECT coalesce((SELECT queen._held_ms(c.whole, v_now) FROM queen._cursor(u.pid, p_group) c
                                          WHERE queen._is_limited(c.whole, v_now)), 0)
                         FROM unnest(p_pids) AS u (pid))
            FROM queen.queues q WHERE q.id = p_qid AND q.ordering = 'none' AND (q.keyed OR queen._limits_keys(q)));
END $$;

-- Records in a locked queue which of the tables for single keys its claims must read.
CREATE OR REPLACE FUNCTION queen._update_key_flags(p_qid uuid) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.queues q SET has_overrides = f.overrides, has_weights = f.weights, has_holds = f.holds
    FROM (SELECT EXISTS (SELECT FROM queen.limit_overrides o WHERE o.queue_id = p_qid) AS overrides,
                 EXISTS (SELECT FROM queen.key_weights w WHERE w.queue_id = p_qid) AS weights,
                 EXISTS (SELECT FROM queen.key_holds h WHERE h.queue_id = p_qid) AS holds OFFSET 0) f
    WHERE q.id = p_qid AND (q.has_overrides, q.has_weights, q.has_holds) <> (f.overrides, f.weights, f.holds);
END $$;
