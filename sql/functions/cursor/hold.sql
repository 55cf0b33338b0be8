-- Holds cursors for their limits. An ack clears full_until. Only time, a refund or an operator ends limited_until.

-- An open cursor after it has delivered p_count messages under the limits l. p_full_until is when a lease ends, if it
-- has no room for another running message and has one that waits.
CREATE OR REPLACE FUNCTION queen._charged(
    INOUT p_cursor queen.log_consumers, l queen.key_rules, p_count bigint, p_full_until timestamptz, p_now timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_rate queen.rate_state;
BEGIN
    p_cursor.full_until := p_full_until;
    IF queen._is_on_hold(l) THEN
        p_cursor.limited_until := greatest(p_cursor.limited_until, queen._hold_deadline(p_cursor.partition_id, p_now));
        RETURN;
    END IF;
    v_rate := queen._rate_charged(ROW(p_cursor.rate_at, p_cursor.charges), l, p_count, p_now);
    p_cursor.rate_at := v_rate.full_at;
    p_cursor.charges := v_rate.charges;
    p_cursor.limited_until := coalesce(queen._next_start(v_rate, l, p_now), p_cursor.limited_until);
END $$;

-- Applies _rate_refunded to a locked cursor, and shortens its wait for the rate.
CREATE OR REPLACE FUNCTION queen._refund_key(
    p_cursor queen.log_consumers, l queen.key_rules, p_refunds queen.charge[], p_changed_at timestamptz,
    p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_rate  queen.rate_state := queen._rate_refunded(ROW(p_cursor.rate_at, p_cursor.charges), l, p_refunds,
                                                     p_changed_at, p_now);
    v_until timestamptz := greatest(p_now, p_cursor.throttled_until, queen._next_start(v_rate, l, p_now));
BEGIN
    UPDATE queen.log_consumers c SET
        rate_at = v_rate.full_at, charges = v_rate.charges,
        limited_until = CASE WHEN c.limited_until > v_until THEN v_until ELSE c.limited_until END
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(p_cursor.partition_id, p_cursor.consumer_group) k);
END $$;

CREATE OR REPLACE FUNCTION queen._throttle(p_cursor queen.log_consumers, p_until timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET
        throttled_until = greatest(c.throttled_until, p_until), limited_until = greatest(c.limited_until, p_until)
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(p_cursor.partition_id, p_cursor.consumer_group) k);
END $$;

-- Stops the cursors of a key that an operator holds. It waits for none: the next claim stops one that is locked.
CREATE OR REPLACE FUNCTION queen._hold_cursors(p_pid uuid) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    v_until timestamptz := queen._hold_deadline(p_pid, queen._clock());
    v_rows  tid[] := ARRAY(SELECT c.ctid FROM queen.log_consumers c
                           WHERE c.partition_id = p_pid FOR UPDATE SKIP LOCKED);
BEGIN
    UPDATE queen.log_consumers c SET limited_until = greatest(c.limited_until, v_until) WHERE c.ctid = ANY (v_rows);
END $$;

-- Locks the limited cursors of some partitions, and ends the holds that a claim would work out again. Returns their
-- groups.
CREATE OR REPLACE FUNCTION queen._lift_holds(p_pids uuid[], p_unthrottles boolean) RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_rows   tid[];
    v_groups text[];
BEGIN
    SELECT array_agg(l.tid), coalesce(array_agg(DISTINCT l.grp), '{}') INTO v_rows, v_groups
    FROM (SELECT unnest(p_pids) AS pid ORDER BY 1) u,
         LATERAL (SELECT c.ctid AS tid, c.consumer_group AS grp FROM queen.log_consumers c
                  WHERE c.partition_id = u.pid AND queen._is_limited(c, v_now) ORDER BY 2 FOR UPDATE) l;
    UPDATE queen.log_consumers c SET
        full_until = NULL, throttled_until = CASE WHEN NOT p_unthrottles THEN c.throttled_until END,
        limited_until = greatest(v_now, CASE WHEN NOT p_unthrottles THEN c.throttled_until END)
    WHERE c.ctid = ANY (v_rows);
    RETURN v_groups;
END $$;
