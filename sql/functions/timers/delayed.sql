-- Delayed pushes. While one waits, a push with its id replaces it. Once it has been appended, a row of log_timer_keys
-- makes that id a duplicate for the queue's dedup window. With `deduplicate`, _admit_timer writes the row in advance.

-- The timers that hold a queue's delayed pushes, in the order of their keys. core/broker/timers/delayed_message.cpp
-- makes those.
CREATE OR REPLACE FUNCTION queen._delayed_pushes(p_tenant uuid, p_queue text) RETURNS TABLE (timer_key text)
LANGUAGE sql STABLE AS $$
    (SELECT t.timer_key FROM queen.log_timers t
     WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key >= 'debounce:' AND t.timer_key < 'debounce;'
       AND t.latest_at IS NOT NULL ORDER BY t.timer_key)
    UNION ALL
    (SELECT t.timer_key FROM queen.log_timers t
     WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key >= 'delay:' AND t.timer_key < 'delay;'
       AND length(t.timer_key) = 38 AND ltrim(substr(t.timer_key, 7), '0123456789abcdef') = '' ORDER BY t.timer_key)
$$;

-- Whether a timer is a delayed push whose producer has chosen the transaction id.
CREATE OR REPLACE FUNCTION queen._may_be_resent(p_key text, p_txn text, p_message_id uuid) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT starts_with(p_key, 'delay:') AND length(p_key) = 38 AND p_txn <> p_message_id::text
$$;

CREATE OR REPLACE FUNCTION queen._is_taken(p_tenant uuid, p_op queen.timer_operation_v2, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.log_timer_keys k
                   WHERE k.tenant_id = p_tenant AND k.queue = p_op.queue COLLATE "C" AND k.timer_key = p_op.key COLLATE "C"
                     AND k.expires_at >= p_now AND NOT queen._frees_timer_key(p_tenant, p_op, k.hash));
END $$;

-- Records the ids of the delayed pushes among some locked timers, which are being appended. The arrays are parallel.
-- A job's row gets its hash, by which a purge can free the id.
CREATE OR REPLACE FUNCTION queen._take_ids(p_rows tid[], p_hashes bytea[], p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.log_timer_keys AS k (tenant_id, queue, timer_key, task, hash, expires_at)
    SELECT n.tenant_id, n.queue, unnest(n.keys), unnest(n.tasks), unnest(n.hashes), queen._call_expiry(q, p_now, p_now)
    FROM (SELECT t.tenant_id, t.queue, array_agg(t.timer_key) AS keys, array_agg(t.task) AS tasks,
                 array_agg(CASE WHEN t.task IS NOT NULL THEN r.hash END) AS hashes
          FROM unnest(p_rows, p_hashes) AS r (tid, hash),
               LATERAL (SELECT * FROM queen.log_timers t WHERE t.ctid = r.tid OFFSET 0) t
          WHERE queen._may_be_resent(t.timer_key, t.txn, t.message_id)
          GROUP BY 1, 2) n, queen._queue(n.tenant_id, n.queue COLLATE "default") q
    WHERE q.dedup_window_seconds IS DISTINCT FROM 0
    ON CONFLICT (tenant_id, queue, timer_key) DO UPDATE SET
        task = excluded.task, hash = excluded.hash,
        -- The window of a row that was written in advance stays, so that no index changes.
        expires_at = CASE WHEN k.hash IS NULL AND k.expires_at >= p_now THEN k.expires_at ELSE excluded.expires_at END
    WHERE excluded.hash IS NOT NULL OR k.expires_at < p_now;
END $$;

-- Frees the ids of delayed pushes that have been deleted before their time.
CREATE OR REPLACE FUNCTION queen._free_timer_keys(p_tenant uuid, p_queue text, p_keys text[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM queen.log_timer_keys k WHERE k.ctid = ANY (ARRAY(
        SELECT l.ctid FROM unnest(p_keys) AS u (key), LATERAL (
            SELECT l.ctid FROM queen.log_timer_keys l
            WHERE l.tenant_id = p_tenant AND l.queue = p_queue COLLATE "C" AND l.timer_key = u.key COLLATE "C"
            OFFSET 0) l));
END $$;
