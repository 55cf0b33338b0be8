-- Advisory locks. They live in the server's lock table, which all sessions share and which by
-- default has room for 64 locks per connection. The number that a transaction takes must therefore
-- not follow the size of a request. docs/internals/locks.md has the lock order.

-- The number that identifies a kind of lock. The planner replaces a call with its value, and an unknown kind is an
-- error. The numbers must not change, because statements of two releases may run together.
CREATE OR REPLACE FUNCTION queen._lock_number(p_kind text) RETURNS integer
LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE AS $$
BEGIN
    CASE p_kind
        -- The key of the lock, or the first of its two keys.
        WHEN 'kv' THEN RETURN 778120020;
        WHEN 'timer_statistics' THEN RETURN 778120025;
        WHEN 'timer_claim' THEN RETURN 778120026;
        WHEN 'relay' THEN RETURN 778120030;
        WHEN 'queue_event' THEN RETURN 778120031;
        WHEN 'deletion' THEN RETURN 778120032;
        WHEN 'job_checks' THEN RETURN 778120051;
        WHEN 'discard_children' THEN RETURN 778120052;
        WHEN 'progress' THEN RETURN 778120060;
        WHEN 'suspension' THEN RETURN 778120061;
        -- The seed of _lock_key.
        WHEN 'new_queue' THEN RETURN 41;
        WHEN 'new_cursor' THEN RETURN 42;
        WHEN 'group' THEN RETURN 43;
        WHEN 'new_watermark' THEN RETURN 44;
        WHEN 'stream' THEN RETURN 46;
        WHEN 'many_new_queues' THEN RETURN 47;
        WHEN 'many_groups' THEN RETURN 48;
        WHEN 'limit', 'freeze' THEN RETURN 49;
        WHEN 'schedules' THEN RETURN 150;
        WHEN 'outage' THEN RETURN 180;
    END CASE;
END $$;

CREATE OR REPLACE FUNCTION queen._lock_key(p_kind text, p_subject text) RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT hashtextextended(p_subject, queen._lock_number(p_kind)) $$;

-- Key of the lock that whoever creates a queue holds: pushes and configure wait for it, a pop that
-- does not get it leaves. So no pop ever waits for another's insert of the same queue.
CREATE OR REPLACE FUNCTION queen._queue_lock(p_tenant uuid, p_name text) RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT queen._lock_key('new_queue', p_tenant::text || '/' || p_name)
$$;

-- How many advisory locks of one kind a statement takes before it does something else.
CREATE OR REPLACE FUNCTION queen._max_advisory_locks() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 128 $$;

-- Takes a lock until commit. Returns false if p_wait is false and the lock is not free.
CREATE OR REPLACE FUNCTION queen._advisory_lock(p_key bigint, p_shared boolean, p_wait boolean)
RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT p_wait THEN
        RETURN CASE WHEN p_shared THEN pg_try_advisory_xact_lock_shared(p_key)
                    ELSE pg_try_advisory_xact_lock(p_key) END;
    ELSIF p_shared THEN
        PERFORM pg_advisory_xact_lock_shared(p_key);
    ELSE
        PERFORM pg_advisory_xact_lock(p_key);
    END IF;
    RETURN true;
END $$;

-- Locks the creation of these queues, and returns the names that it locked. Many names take the
-- tenant's lock exclusively instead of one lock each.
CREATE OR REPLACE FUNCTION queen._lock_new_queues(p_tenant uuid, p_names text[], p_wait boolean)
RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_few boolean := cardinality(p_names) <= queen._max_advisory_locks();
BEGIN
    IF NOT queen._advisory_lock(queen._lock_key('many_new_queues', p_tenant::text), v_few, p_wait) THEN
        RETURN '{}';
    ELSIF NOT v_few THEN
        RETURN p_names;
    END IF;
    RETURN ARRAY(SELECT k.name
                 FROM (SELECT n AS name, queen._queue_lock(p_tenant, n) AS key
                       FROM unnest(p_names) n ORDER BY 2 OFFSET 0) k
                 WHERE queen._advisory_lock(k.key, false, p_wait));
END $$;

-- Key of the lock on a group of a queue.
CREATE OR REPLACE FUNCTION queen._group_lock(p_qid uuid, p_group text) RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT queen._lock_key('group', p_qid::text || '/' || p_group)
$$;

-- Takes up to 1,000 distinct group locks exclusively. A tenant's calls that take many run one at a
-- time.
CREATE OR REPLACE FUNCTION queen._lock_groups(p_tenant uuid, p_keys bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF cardinality(p_keys) > queen._max_advisory_locks() THEN
        PERFORM pg_advisory_xact_lock(queen._lock_key('many_groups', p_tenant::text));
    END IF;
    PERFORM pg_advisory_xact_lock(k.key) FROM (SELECT unnest(p_keys) AS key ORDER BY 1) k;
END $$;

CREATE OR REPLACE FUNCTION queen._new_cursor_lock(p_pid uuid, p_group text) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._lock_key('new_cursor', p_pid::text || '/' || p_group) $$;

-- Locks the creation of one cursor, or returns false if that would mean waiting. After as many
-- cursors as a batch of small pops can create, it takes the group's lock exclusively instead.
CREATE OR REPLACE FUNCTION queen._try_lock_new_cursor(p_qid uuid, p_pid uuid, p_group text)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_held integer := coalesce(nullif(current_setting('queen.cursor_locks', true), ''), '0');
BEGIN
    IF v_held >= 2 * queen._max_advisory_locks() THEN
        RETURN pg_try_advisory_xact_lock(queen._group_lock(p_qid, p_group));
    END IF;
    PERFORM set_config('queen.cursor_locks', (v_held + 1)::text, true);
    RETURN pg_try_advisory_xact_lock_shared(queen._group_lock(p_qid, p_group))
       AND pg_try_advisory_xact_lock(queen._new_cursor_lock(p_pid, p_group));
END $$;
