-- Locks cursors, so that functions/cursor may change them. docs/internals/locks.md has the lock order.

-- Locks a cursor, and waits for it if necessary.
CREATE OR REPLACE FUNCTION queen._locked_cursor(p_pid uuid, p_group text)
RETURNS SETOF queen.log_consumers
LANGUAGE plpgsql ROWS 1 AS $$
BEGIN
    RETURN QUERY SELECT * FROM queen.log_consumers c
                 WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
                 ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE;
END $$;

-- Keeps other transactions from creating the missing cursors of queue mode in some partitions, and waits for those that
-- are doing so. Call it before locking any of the cursors. Otherwise a worker could get a new one meanwhile, and change
-- the jobs that it guards. Many missing cursors take the group's lock exclusively instead of one lock each.
CREATE OR REPLACE FUNCTION queen._reserve_cursors(p_qid uuid, p_pids uuid[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_missing uuid[] := ARRAY(
        SELECT u.pid FROM (SELECT DISTINCT unnest(p_pids)) AS u (pid)
        WHERE CASE WHEN (SELECT true FROM queen._cursor(u.pid, queen._queue_mode())) THEN false
                   ELSE (SELECT true FROM queen.log_partition_keys k WHERE k.id = u.pid) END
        ORDER BY u.pid);
BEGIN
    IF cardinality(v_missing) > queen._max_advisory_locks() THEN
        PERFORM pg_advisory_xact_lock(queen._group_lock(p_qid, queen._queue_mode()));
    ELSIF v_missing <> '{}' THEN
        PERFORM pg_advisory_xact_lock_shared(queen._group_lock(p_qid, queen._queue_mode()));
        PERFORM pg_advisory_xact_lock(queen._new_cursor_lock(pid, queen._queue_mode())) FROM unnest(v_missing) pid;
    END IF;
END $$;

-- Locks a cursor unless that needs a wait. Also returns true if there is no such cursor.
CREATE OR REPLACE FUNCTION queen._lock_cursor_now(p_pid uuid, p_group text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
    ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED;
    IF FOUND THEN
        RETURN true;
    END IF;
    RETURN NOT EXISTS (SELECT FROM queen._cursor(p_pid, p_group));
END $$;

-- Waits briefly for cursors, in the lock order, and returns whether it has locked them all. All consumers
-- of a queue without ordering lock the same cursor, each for one short statement, so that one is worth
-- waiting for. For a missing cursor, it waits for whoever is creating it. The timeout also ends any deadlock.
CREATE OR REPLACE FUNCTION queen._await_cursors(p_pids uuid[], p_groups text[]) RETURNS boolean
LANGUAGE plpgsql SET lock_timeout = '100ms' AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(queen._new_cursor_lock(w.pid, w.grp))
    FROM (SELECT DISTINCT * FROM unnest(p_pids, p_groups) AS u (pid, grp) ORDER BY 1, 2) w
    LEFT JOIN LATERAL (SELECT true AS locked FROM queen.log_consumers c
                       WHERE c.partition_id = w.pid AND c.consumer_group BETWEEN w.grp AND w.grp
                       ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE) l ON true
    WHERE l.locked IS NULL;
    RETURN true;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN false;
END $$;
