-- Advisory locks. They live in the server's lock table, which all sessions share and which by
-- default has room for 64 locks per connection. The number that a transaction takes must therefore
-- not follow the size of a request. docs/internals/locks.md has the lock order.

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
    IF NOT queen._advisory_lock(hashtextextended(p_tenant::text, 47), v_few, p_wait) THEN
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
    SELECT hashtextextended(p_qid::text || '/' || p_group, 43)
$$;

-- Takes up to 1,000 distinct group locks exclusively. A tenant's calls that take many run one at a
-- time.
CREATE OR REPLACE FUNCTION queen._lock_groups(p_tenant uuid, p_keys bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF cardinality(p_keys) > queen._max_advisory_locks() THEN
        PERFORM pg_advisory_xact_lock(hashtextextended(p_tenant::text, 48));
    END IF;
    PERFORM pg_advisory_xact_lock(k.key) FROM (SELECT unnest(p_keys) AS key ORDER BY 1) k;
END $$;

CREATE OR REPLACE FUNCTION queen._new_cursor_lock(p_pid uuid, p_group text) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT hashtextextended(p_pid::text || '/' || p_group, 42) $$;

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
