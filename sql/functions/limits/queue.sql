-- The limit of a whole queue, which each group has for itself in group_limits.
--
-- An advisory lock guards that row. Claims only try to take it, whoever waits for it does so before any cursor, and
-- acks never need it. running.sql counts its running messages, and credits.sql returns room to it.

CREATE OR REPLACE FUNCTION queen._limit_lock(p_qid uuid, p_group text) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._lock_key('limit', p_qid::text || '/' || p_group) $$;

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
        v_row.page_room := 0;  -- the next claim counts, and replaces the pages
        SELECT coalesce(array_agg(r.lease), '{}'), coalesce(array_agg(r.partition_id), '{}')
        INTO v_row.leases, v_row.partitions
        FROM (SELECT DISTINCT r.lease, r.partition_id FROM queen.log_runs r
              WHERE r.lease IS NOT NULL AND r.consumer_group = p_group) r
        WHERE (SELECT k.queue_id FROM queen.log_partition_keys k WHERE k.id = r.partition_id) = q.id;
    END IF;
    RETURN v_row;
END $$;

-- What a group's limit allows now. A claim, which has locked the limit, passes p_exact. The call then locks the cursors
-- of expired leases, and may store the limit. Otherwise it changes nothing.
--
--   p_limit    is up to date afterwards
--   o_running  with p_exact, it may be an upper bound
--   o_room     how many messages may be delivered; null if there is no bound
--   o_held_by  running, rate or throttled, if there is no room
--   o_until    when there is room again, unless an ack comes first
CREATE OR REPLACE FUNCTION queen._queue_room(
    q queen.queues, INOUT p_limit queen.group_limits, p_exact boolean, p_now timestamptz,
    OUT o_running bigint, OUT o_room bigint, OUT o_held_by text, OUT o_until timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_limits  queen.key_rules := queen._queue_limits(q);
    v_credits record := queen._credited(q, p_limit, p_now);
    v_stores  boolean := p_exact AND v_credits.o_applied IS NOT NULL;
    v_count   record;
    v_rate    queen.rate_state;
    v_starts  bigint;
BEGIN
    p_limit := v_credits.p_limit;
    IF v_stores THEN
        DELETE FROM queen.limit_credits c WHERE c.ctid = ANY (v_credits.o_applied);
    END IF;
    IF q.max_running > 0 AND NOT p_exact THEN
        SELECT l.o_running, l.o_until INTO o_running, o_until FROM queen._live_leases(p_limit, false, p_now) l;
    ELSIF q.max_running > 0 AND queen._needs_count(p_limit, q.max_running, p_now) THEN
        v_count := queen._recount(p_limit, p_now);
        v_stores := v_stores OR coalesce(p_limit.first_page, (v_count.p_limit).first_page) IS NOT NULL;
        p_limit := v_count.p_limit;
        o_running := v_count.o_running;
        o_until := v_count.o_until;
    ELSIF q.max_running > 0 THEN
        o_running := p_limit.most_running;
        o_until := queen._next_count(p_limit);
    END IF;
    v_rate := queen._rate_charged(ROW(p_limit.rate_at, p_limit.charges), v_limits, 0, p_now);
    v_starts := queen._rate_room(v_rate, v_limits, p_now);
    IF v_stores THEN
        PERFORM queen._store_limit(p_limit);
    END IF;
    o_held_by := CASE WHEN queen._is_live(p_limit.throttled_until, p_now) THEN 'throttled'
                      WHEN v_starts <= 0 THEN 'rate' WHEN o_running >= q.max_running THEN 'running' END;
    o_room := CASE WHEN o_held_by IS NULL THEN least(q.max_running - o_running, v_starts) ELSE 0 END;
    o_until := CASE o_held_by WHEN 'throttled' THEN p_limit.throttled_until WHEN 'running' THEN o_until
                              WHEN 'rate' THEN queen._next_start(v_rate, v_limits, p_now) END;
END $$;

CREATE OR REPLACE FUNCTION queen._store_limit(l queen.group_limits) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.group_limits s SET
        rate_at = l.rate_at, throttled_until = l.throttled_until, limited_at = l.limited_at, leases = l.leases,
        partitions = l.partitions, charges = l.charges, most_running = l.most_running, counted_at = l.counted_at,
        first_page = l.first_page, next_page = l.next_page, page_room = l.page_room, credits_from = l.credits_from,
        credits_of = l.credits_of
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
    q queen.queues, p_limit queen.group_limits, p_room bigint, p_until timestamptz, p_claims queen.granted[],
    p_pops queen.pop_v2[], p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_rules queen.key_rules := queen._queue_limits(q);
    v_rate  queen.rate_state;
    v_spent bigint := 0;
    v_taken bigint := 0;
    v_claim queen.granted;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        v_taken := v_taken + v_claim.messages;
        IF v_claim.kind <> 'exhausted' THEN
            v_spent := v_spent + v_claim.messages;
        END IF;
        CONTINUE WHEN q.max_running = 0;
        IF v_claim.kind = 'exhausted' OR NOT (p_pops[v_claim.pop]).auto_ack THEN
            p_limit.most_running := p_limit.most_running + v_claim.messages;
        END IF;
        IF (SELECT true FROM unnest(array_positions(p_limit.partitions, v_claim.partition_id)) i
            WHERE p_limit.leases[i] = (p_pops[v_claim.pop]).lease LIMIT 1) IS NULL THEN
            p_limit.leases := array_append(p_limit.leases, (p_pops[v_claim.pop]).lease);
            p_limit.partitions := array_append(p_limit.partitions, v_claim.partition_id);
        END IF;
    END LOOP;
    v_rate := queen._rate_charged(ROW(p_limit.rate_at, p_limit.charges), v_rules, v_spent, p_now);
    p_limit.rate_at := v_rate.full_at;
    p_limit.charges := v_rate.charges;
    IF v_taken > 0 AND v_taken >= p_room THEN
        p_until := CASE WHEN queen._rate_room(v_rate, v_rules, p_now) <= 0
                        THEN queen._next_start(v_rate, v_rules, p_now)
                        WHEN q.max_running > 0 AND NOT (p_pops[v_claim.pop]).auto_ack
                        THEN p_now + interval '1 s' END;  -- no lease is shorter
    END IF;
    IF v_taken > 0 OR p_until IS NOT NULL AND NOT queen._is_live(p_limit.limited_at + interval '1 s', p_now) THEN
        p_limit.limited_at := CASE WHEN p_until IS NULL THEN p_limit.limited_at ELSE p_now END;
        PERFORM queen._store_limit(queen._spill_leases(p_limit));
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
