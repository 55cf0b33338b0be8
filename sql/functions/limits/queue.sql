-- The limit of a whole queue, which each group has for itself in group_limits.
--
-- An advisory lock guards that row. Claims only try to take it, whoever waits for it does so before any cursor, and
-- acks never need it. The row counts nothing. It lists the leases that claims have granted, and each claim looks up
-- which of them are still live. That reads no index entries of other leases, however old a snapshot keeps them.

CREATE OR REPLACE FUNCTION queen._limit_lock(p_qid uuid, p_group text) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT hashtextextended(p_qid::text || '/' || p_group, 49) $$;

-- Waits briefly for the limits of some queues. The arrays are parallel.
CREATE OR REPLACE FUNCTION queen._await_limits(p_qids uuid[], p_groups text[]) RETURNS void
LANGUAGE plpgsql STRICT SET lock_timeout = '100ms' AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(k.key)
    FROM (SELECT DISTINCT queen._limit_lock(u.qid, u.grp) AS key FROM unnest(p_qids, p_groups) AS u (qid, grp)
          ORDER BY 1) k;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    NULL;
END $$;

-- A group's row, also if it is not stored. If its leases are not known, they are searched among those of all queues.
CREATE OR REPLACE FUNCTION queen._group_limit(q queen.queues, p_group text) RETURNS queen.group_limits
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_row queen.group_limits;
BEGIN
    SELECT * INTO v_row FROM queen.group_limits l
    WHERE l.queue_id = q.id AND l.consumer_group BETWEEN p_group AND p_group ORDER BY l.consumer_group DESC LIMIT 1;
    v_row.queue_id := q.id;
    v_row.consumer_group := p_group;
    IF q.max_running = 0 THEN
        v_row.leases := NULL;
        v_row.partitions := NULL;
    ELSIF v_row.leases IS NULL THEN
        SELECT coalesce(array_agg(r.lease), '{}'), coalesce(array_agg(r.partition_id), '{}')
        INTO v_row.leases, v_row.partitions
        FROM (SELECT DISTINCT r.lease, r.partition_id FROM queen.log_runs r
              WHERE r.lease IS NOT NULL AND r.consumer_group = p_group) r
        WHERE (SELECT k.queue_id FROM queen.log_partition_keys k WHERE k.id = r.partition_id) = q.id;
    END IF;
    RETURN v_row;
END $$;

-- Whether a lease that looks expired may still be live, because its renewal had not committed. A renewal reads the
-- clock under the cursor's lock, so none can succeed once this has returned false.
CREATE OR REPLACE FUNCTION queen._may_be_renewed(r queen.log_runs, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT queen._lock_cursor_now(r.partition_id, r.consumer_group) THEN
        RETURN true;
    END IF;
    RETURN EXISTS (SELECT FROM queen._runs_of(r.lease, r.partition_id, r.consumer_group) n
                   WHERE queen._run_is_leased(n, p_now));
END $$;

-- What a group's limit allows now. With p_exact, which a claim needs, it locks the cursors of expired leases.
--
--   p_limit    lists only the live leases afterwards
--   o_room     how many messages may be delivered; null if there is no bound
--   o_held_by  running, rate or throttled, if there is no room
--   o_until    when there is room again, unless an ack comes first
CREATE OR REPLACE FUNCTION queen._queue_room(
    q queen.queues, INOUT p_limit queen.group_limits, p_exact boolean, p_now timestamptz,
    OUT o_running bigint, OUT o_room bigint, OUT o_held_by text, OUT o_until timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_burst  integer := queen._burst(q.rate_gap, q.rate_burst);
    v_tokens bigint := queen._tokens(p_limit.rate_at, q.rate_gap, v_burst, p_now);
BEGIN
    IF q.max_running > 0 THEN
        SELECT coalesce(array_agg(h.lease), '{}'), coalesce(array_agg(h.pid), '{}'), coalesce(sum(h.messages), 0),
               min(h.until)
        INTO p_limit.leases, p_limit.partitions, o_running, o_until
        FROM (SELECT u.lease, u.pid, n.*
              FROM unnest(p_limit.leases, p_limit.partitions) AS u (lease, pid),
                   LATERAL (SELECT sum(queen._size(r.offsets)) AS messages, min(r.visible_at) AS until
                            FROM queen._runs_of(u.lease, u.pid, p_limit.consumer_group) r
                            WHERE CASE WHEN queen._run_is_leased(r, p_now) THEN true
                                       WHEN p_exact THEN queen._may_be_renewed(r, p_now) END) n) h
        WHERE h.messages > 0;
    END IF;
    p_limit.rate_at := queen._spent(p_limit.rate_at, q.rate_gap, v_burst, 0, p_now);
    o_held_by := CASE WHEN queen._is_live(p_limit.throttled_until, p_now) THEN 'throttled'
                      WHEN v_tokens <= 0 THEN 'rate' WHEN o_running >= q.max_running THEN 'running' END;
    o_room := CASE WHEN o_held_by IS NULL THEN least(q.max_running - o_running, v_tokens) ELSE 0 END;
    o_until := CASE o_held_by WHEN 'throttled' THEN p_limit.throttled_until WHEN 'running' THEN o_until
                              WHEN 'rate' THEN queen._next_token(p_limit.rate_at, q.rate_gap, v_burst) END;
END $$;

CREATE OR REPLACE FUNCTION queen._store_limit(l queen.group_limits) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.group_limits s SET
        rate_at = l.rate_at, throttled_until = l.throttled_until, limited_at = l.limited_at, leases = l.leases,
        partitions = l.partitions
    WHERE s.ctid = (SELECT o.ctid FROM queen.group_limits o
                    WHERE o.queue_id = l.queue_id AND o.consumer_group BETWEEN l.consumer_group AND l.consumer_group
                    ORDER BY o.consumer_group DESC LIMIT 1);
    IF NOT FOUND THEN
        INSERT INTO queen.group_limits SELECT (l).* FROM queen.queues q WHERE q.id = l.queue_id
        FOR KEY SHARE SKIP LOCKED;
    END IF;
END $$;

-- Records the claims of a pass in a locked limit, which had p_room before them. Returns when the queue has room again,
-- or null if it has some now.
CREATE OR REPLACE FUNCTION queen._spend_limit(
    q queen.queues, p_limit queen.group_limits, p_room bigint, p_until timestamptz, p_claims queen.claimed_v2[],
    p_pops queen.pop[], p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_burst integer := queen._burst(q.rate_gap, q.rate_burst);
    v_taken bigint := 0;
    v_claim queen.claimed_v2;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        CONTINUE WHEN v_claim.messages IS NULL;
        v_taken := v_taken + v_claim.messages;
        IF v_claim.verdict <> 'exhausted' THEN
            p_limit.rate_at := p_limit.rate_at + v_claim.messages * q.rate_gap;
        END IF;
        CONTINUE WHEN q.max_running = 0;
        IF (SELECT true FROM unnest(array_positions(p_limit.partitions, v_claim.partition_id)) i
            WHERE p_limit.leases[i] = (p_pops[v_claim.pop]).lease LIMIT 1) IS NULL THEN
            p_limit.leases := array_append(p_limit.leases, (p_pops[v_claim.pop]).lease);
            p_limit.partitions := array_append(p_limit.partitions, v_claim.partition_id);
        END IF;
    END LOOP;
    IF v_taken > 0 AND v_taken >= p_room THEN
        p_until := CASE WHEN queen._tokens(p_limit.rate_at, q.rate_gap, v_burst, p_now) <= 0
                        THEN queen._next_token(p_limit.rate_at, q.rate_gap, v_burst)
                        WHEN q.max_running > 0 AND NOT (p_pops[v_claim.pop]).auto_ack
                        THEN p_now + interval '1 s' END;  -- no lease is shorter
    END IF;
    IF v_taken > 0 OR p_until IS NOT NULL AND NOT queen._is_live(p_limit.limited_at + interval '1 s', p_now) THEN
        p_limit.limited_at := CASE WHEN p_until IS NULL THEN p_limit.limited_at ELSE p_now END;
        PERFORM queen._store_limit(p_limit);
    END IF;
    RETURN p_until;
END $$;

-- Until when the queue's own limit has kept a group waiting: now if it does, and null if it never has.
CREATE OR REPLACE FUNCTION queen._last_limited(p_qid uuid, p_group text, p_now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_queue queen.queues := (SELECT q FROM queen.queues q WHERE q.id = p_qid);
    v_found record;
BEGIN
    IF NOT queen._limits_groups(v_queue, '-infinity') THEN
        RETURN NULL;
    END IF;
    v_found := queen._queue_room(v_queue, queen._group_limit(v_queue, p_group), false, p_now);
    RETURN CASE WHEN v_found.o_room = 0 THEN p_now
                ELSE greatest((v_found.p_limit).limited_at, (v_found.p_limit).throttled_until) END;
END $$;
