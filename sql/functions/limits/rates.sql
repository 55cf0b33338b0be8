-- The arithmetic of rates, for queues and keys alike. A rate_state has two parts:
--
--   full_at  when the rate has all its room again; null if it has. A token bucket needs nothing else to grant starts.
--   charges  the recent starts, oldest first. A sliding window counts them, and a refund finds its own among them.

-- The period of a well-formed rate.
CREATE OR REPLACE FUNCTION queen._rate_period_ms(p_rate text) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(nullif(rtrim(split_part(p_rate, '/', 2), 'smhd'), ''), '1')::bigint
           * CASE WHEN right(p_rate, 2) = 'ms' THEN 1
                  ELSE ('{1000,60000,3600000,86400000}'::integer[])[position(right(p_rate, 1) IN 'smhd')] END
$$;

-- The time between two tokens of a rate such as 100/m or 5/10s; null if the text is none.
CREATE OR REPLACE FUNCTION queen._rate_gap(p_rate text) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN r.count BETWEEN 1 AND least(1000000, r.ms * 1000) AND r.ms / 1000 <= 30 * 86400
                THEN ceil(r.ms * 1000 / r.count) * interval '1 microsecond' END
    FROM regexp_match(p_rate, '^(([0-9]{1,7})/[0-9]{0,7}(?:ms|[smhd]))$') m,
         LATERAL (SELECT m[2]::numeric, queen._rate_period_ms(m[1])::numeric) r (count, ms)
$$;

-- The size of a bucket. The default makes up for the time that a pop needs to wake.
CREATE OR REPLACE FUNCTION queen._burst(p_gap interval, p_given integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_given > 0 THEN p_given ELSE ceil(0.2 / date_part('epoch', p_gap))::integer END
$$;

-- A bucket after p_count tokens were taken. One that an earlier, lower rate has overdrawn is merely empty.
CREATE OR REPLACE FUNCTION queen._spent(
    p_full_at timestamptz, p_gap interval, p_burst integer, p_count bigint, p_now timestamptz)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT least(greatest(p_full_at, p_now), p_now + p_burst * p_gap) + p_count * p_gap $$;

-- The whole tokens in a bucket; null without a rate.
CREATE OR REPLACE FUNCTION queen._tokens(p_full_at timestamptz, p_gap interval, p_burst integer, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT floor(p_burst + 1e-9 - date_part('epoch', queen._spent(p_full_at, p_gap, p_burst, 0, p_now) - p_now)
                                  / date_part('epoch', p_gap))::bigint
$$;

CREATE OR REPLACE FUNCTION queen._next_token(p_full_at timestamptz, p_gap interval, p_burst integer)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT p_full_at - (p_burst - 1) * p_gap $$;

-- Limits as they are configured. The burst of a sliding window is the count of its rate.
CREATE OR REPLACE FUNCTION queen._new_limits(
    p_running integer, p_rate text, p_gap interval, p_burst integer, p_sliding boolean)
RETURNS queen.key_rules
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_sliding AND p_gap IS NOT NULL
                THEN ROW(nullif(p_running, 0), p_gap, split_part(p_rate, '/', 1)::integer,
                         queen._rate_period_ms(p_rate) * interval '1 ms')::queen.key_rules
                ELSE ROW(nullif(p_running, 0), p_gap, queen._burst(p_gap, p_burst), NULL)::queen.key_rules END
$$;

-- For how long a charge can take room.
CREATE OR REPLACE FUNCTION queen._rate_memory(l queen.key_rules) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT coalesce(l.period, l.burst * l.gap) $$;

-- The room in a sliding window and, if it has none, when it has some again.
CREATE OR REPLACE FUNCTION queen._window(
    p_charges queen.charge[], l queen.key_rules, p_now timestamptz, OUT o_room bigint, OUT o_until timestamptz)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    o_room := l.burst;
    FOR i IN REVERSE coalesce(cardinality(p_charges), 0)..1 LOOP
        EXIT WHEN NOT queen._is_live((p_charges[i]).at + l.period, p_now);
        o_room := greatest(o_room - (p_charges[i]).starts, 0);
        IF o_room = 0 THEN
            o_until := (p_charges[i]).at + l.period;
            RETURN;
        END IF;
    END LOOP;
END $$;

-- How many starts a rate allows now; null without a rate.
CREATE OR REPLACE FUNCTION queen._rate_room(r queen.rate_state, l queen.key_rules, p_now timestamptz) RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN l.period IS NULL THEN queen._tokens(r.full_at, l.gap, l.burst, p_now)
                ELSE (queen._window(r.charges, l, p_now)).o_room END
$$;

-- When a rate allows the next start; null if it does now.
CREATE OR REPLACE FUNCTION queen._next_start(r queen.rate_state, l queen.key_rules, p_now timestamptz)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN l.period IS NOT NULL THEN (queen._window(r.charges, l, p_now)).o_until
                WHEN queen._tokens(r.full_at, l.gap, l.burst, p_now) <= 0
                THEN queen._next_token(r.full_at, l.gap, l.burst) END
$$;

-- Adds a charge, and drops those that are older than p_memory. A list that has grown long keeps one charge for each
-- tenth of that time, so a start may count as that much later than it was.
CREATE OR REPLACE FUNCTION queen._with_charge(
    p_charges queen.charge[], p_starts bigint, p_memory interval, p_now timestamptz)
RETURNS queen.charge[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_most CONSTANT integer := 16;  -- merging leaves at most 11
    -- A claim reads the clock before it has its locks, so the previous one may have read a later time.
    v_at   timestamptz := greatest(p_now, (p_charges[cardinality(p_charges)]).at);
BEGIN
    WHILE v_at - (p_charges[1]).at >= p_memory LOOP
        p_charges := p_charges[2:];
    END LOOP;
    IF cardinality(p_charges) >= c_most THEN
        p_charges := ARRAY(SELECT ROW(max(c.at), sum(c.starts))::queen.charge FROM unnest(p_charges) c
                           GROUP BY floor(10 * extract(epoch FROM c.at) / extract(epoch FROM p_memory))
                           ORDER BY max(c.at));
    END IF;
    IF (p_charges[cardinality(p_charges)]).at = v_at THEN
        p_starts := p_starts + (p_charges[cardinality(p_charges)]).starts;
        p_charges := trim_array(p_charges, 1);
    END IF;
    RETURN array_append(p_charges, ROW(v_at, p_starts)::queen.charge);
END $$;

-- A rate after p_starts more starts, which may be none.
CREATE OR REPLACE FUNCTION queen._rate_charged(
    INOUT r queen.rate_state, l queen.key_rules, p_starts bigint, p_now timestamptz)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    r.charges := CASE WHEN l.gap IS NULL THEN NULL WHEN p_starts = 0 THEN r.charges
                      ELSE queen._with_charge(r.charges, p_starts, queen._rate_memory(l), p_now) END;
    r.full_at := CASE WHEN l.period IS NULL THEN queen._spent(r.full_at, l.gap, l.burst, p_starts, p_now)
                      ELSE (r.charges[cardinality(r.charges)]).at + l.period END;
END $$;

-- A rate without the charges p_refunds. Those up to p_changed_at were made under another rate or none, and stay.
--
-- Time replaces a bucket's tokens in the order in which they were taken. The tokens of later starts therefore stay
-- missing, and a refund returns only what is missing beyond them.
CREATE OR REPLACE FUNCTION queen._rate_refunded(
    INOUT r queen.rate_state, l queen.key_rules, p_refunds queen.charge[], p_changed_at timestamptz, p_now timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_refund queen.charge;
    v_own    queen.charge;
    v_place  integer;
    v_later  bigint;
BEGIN
    FOREACH v_refund IN ARRAY p_refunds LOOP
        -- Not p_now: a claim that read a later time may have dropped the charge.
        CONTINUE WHEN l.gap IS NULL OR v_refund.at <= p_changed_at
                      OR queen._clock() - v_refund.at >= queen._rate_memory(l);
        SELECT min(c.ordinality), sum(c.starts) INTO v_place, v_later
        FROM unnest(r.charges) WITH ORDINALITY c WHERE c.at >= v_refund.at;
        CONTINUE WHEN v_place IS NULL;
        v_own := r.charges[v_place];
        v_refund.starts := least(v_refund.starts, v_own.starts);
        v_own.starts := v_own.starts - v_refund.starts;
        v_later := v_later - v_refund.starts;
        r.charges := r.charges[:v_place - 1] || CASE WHEN v_own.starts > 0 THEN ARRAY[v_own] END
                     || r.charges[v_place + 1:];
        IF l.period IS NULL THEN
            r.full_at := greatest(r.full_at - v_refund.starts * l.gap, least(r.full_at, p_now + v_later * l.gap));
        END IF;
    END LOOP;
    r := queen._rate_charged(r, l, 0, p_now);
END $$;
