-- What a queue's options mean for its messages. The planner inlines the SQL functions.

-- The time that lies p_seconds back, for delay and window; without one everything is older.
CREATE OR REPLACE FUNCTION queen._older(p_now timestamptz, p_seconds integer) RETURNS timestamptz
LANGUAGE sql STABLE PARALLEL SAFE AS $$
    SELECT CASE WHEN p_seconds > 0 THEN p_now - make_interval(secs => p_seconds)
                ELSE 'infinity' END
$$;

-- Whether a queue delivers nothing, because it is paused or its tenant is frozen.
CREATE OR REPLACE FUNCTION queen._is_stopped(q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.paused OR q.frozen $$;

-- Whether a queue delivers a message as soon as it is stored.
CREATE OR REPLACE FUNCTION queen._delivers_at_once(q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT NOT queen._is_stopped(q) AND q.delayed_processing = 0 AND q.window_buffer = 0 AND q.min_pop_wait_time = 0
$$;

-- The ages, in seconds, at which the two rules of functions/retention expire messages; null for a rule that is off.
CREATE OR REPLACE FUNCTION queen._retention_age(q queen.queues) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN q.retention_enabled THEN nullif(q.retention_seconds, 0) END $$;

CREATE OR REPLACE FUNCTION queen._max_wait(q queen.queues) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT least(nullif(q.ttl, 0), nullif(q.max_wait_time_seconds, 0)) $$;

-- After how many seconds the messages of a queue expire, consumed or not; null if they never do.
CREATE OR REPLACE FUNCTION queen._lifetime(q queen.queues) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT least(queen._retention_age(q), queen._max_wait(q)) $$;

-- The length of a lease: what the pop asks for, else the queue's setting, else a minute.
CREATE OR REPLACE FUNCTION queen._lease_seconds(p_asked integer, p_queue integer) RETURNS integer
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT coalesce(nullif(greatest(p_asked, 0), 0), nullif(greatest(p_queue, 0), 0), 60)
$$;

CREATE OR REPLACE FUNCTION queen._raise_frozen(p_sqlstate text DEFAULT 'QFRZ0') RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION 'the tenant is frozen for a move; try again later' USING ERRCODE = p_sqlstate;
END $$;

CREATE OR REPLACE FUNCTION queen._reject_frozen(p_tenants uuid[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._raise_frozen() FROM queen.frozen_tenants f WHERE f.tenant_id = ANY (p_tenants);
END $$;
