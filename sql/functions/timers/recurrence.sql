-- Recurring timers. The transaction that fires an occurrence moves the timer's row to the next one,
-- so each occurrence fires once. Brokers only see ordinary timers.
--
-- A recurrence is {everyMs}, or {cron, timezone} with the expression as the broker parsed it:
-- minutes, hours, days, months and weekdays as bit sets (Sunday is 0, and day 0 is the last of the month), and
-- eitherDay, which says that a date has to match only one of days and weekdays.

-- The distance from bit p_from to the next set bit, which must exist; 0 if p_from is set.
CREATE OR REPLACE FUNCTION queen._distance_to_bit(p_bits bigint, p_from integer) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$
    SELECT bit_count((((p_bits >> p_from) & -(p_bits >> p_from)) - 1)::bit(64))
$$;

-- The first local time after p_after that matches a cron expression.
CREATE OR REPLACE FUNCTION queen._cron_local_after(p_cron jsonb, p_after timestamp)
RETURNS timestamp
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    -- The extra bits stand for the start of the next hour and the next day.
    v_minutes  bigint := (p_cron -> 'minutes')::bigint | (1::bigint << 60);
    v_hours    bigint := (p_cron -> 'hours')::bigint | (1 << 24);
    v_days     bigint := p_cron -> 'days';
    v_months   bigint := p_cron -> 'months';
    v_weekdays bigint := p_cron -> 'weekdays';
    v_needed   integer := CASE WHEN (p_cron -> 'eitherDay')::boolean THEN 1 ELSE 2 END;
    v_at       timestamp := date_trunc('minute', p_after) + interval '1 minute';
    v_skip     bigint;
BEGIN
    -- 29 February falls on each weekday at least every 40 years.
    WHILE v_at < p_after + interval '41 years' LOOP
        IF (v_months >> date_part('month', v_at)::integer) & 1 = 0 THEN
            v_at := date_trunc('month', v_at) + interval '1 month';
        ELSIF (((v_days >> date_part('day', v_at)::integer)
                | (v_days & (date_part('day', v_at + interval '1 day') = 1)::integer)) & 1)
              + ((v_weekdays >> date_part('dow', v_at)::integer) & 1) < v_needed THEN
            v_at := date_trunc('day', v_at) + interval '1 day';
        ELSE
            v_skip := queen._distance_to_bit(v_hours, date_part('hour', v_at)::integer);
            IF v_skip > 0 THEN
                v_at := date_trunc('hour', v_at) + v_skip * interval '1 hour';
                CONTINUE;
            END IF;
            v_skip := queen._distance_to_bit(v_minutes, date_part('minute', v_at)::integer);
            IF v_skip = 0 THEN
                RETURN v_at;
            END IF;
            v_at := v_at + v_skip * interval '1 minute';
        END IF;
    END LOOP;
    RAISE EXCEPTION 'QTIMER: the cron expression matches no date' USING ERRCODE = '22008';
END $$;

-- By how much a zone's clocks change within a day of an instant; usually zero.
CREATE OR REPLACE FUNCTION queen._clock_change(p_at timestamptz, p_zone text) RETURNS interval
LANGUAGE sql STABLE AS $$
    SELECT abs(date_part('epoch', ((p_at + interval '24 hours') AT TIME ZONE p_zone)
                                  - ((p_at - interval '24 hours') AT TIME ZONE p_zone)) - 48 * 3600)
           * interval '1 second'
$$;

-- The first instant after p_after that matches a cron expression in a time zone.
--
-- A local time that the clocks skip is shifted by the length of the gap. One that they repeat
-- matches only its first instant, unless the expression matches every hour. Near such a change,
-- local times and instants are in different orders, so the search covers its length on both sides.
CREATE OR REPLACE FUNCTION queen._cron_after(p_cron jsonb, p_zone text, p_after timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE STRICT AS $$
DECLARE
    v_hourly boolean := (p_cron -> 'hours')::bigint = (1 << 24) - 1;
    v_local  timestamp := (p_after AT TIME ZONE p_zone) - queen._clock_change(p_after, p_zone);
    v_limit  timestamp := 'infinity';
    v_best   timestamptz := 'infinity';
    v_first  timestamptz;
    v_last   timestamptz;
BEGIN
    WHILE v_local < v_limit LOOP
        v_local := queen._cron_local_after(p_cron, v_local);
        v_last := v_local AT TIME ZONE p_zone;
        v_first := ((v_local - interval '1 day') AT TIME ZONE p_zone) + interval '24 hours';
        IF v_first AT TIME ZONE p_zone <> v_local THEN
            v_first := v_last;
        END IF;
        v_best := least(v_best, CASE WHEN v_first > p_after THEN v_first
                                     WHEN v_hourly AND v_last > p_after THEN v_last END);
        v_limit := CASE WHEN isfinite(v_best)
                        THEN (v_best AT TIME ZONE p_zone) + queen._clock_change(v_best, p_zone)
                        ELSE 'infinity' END;
    END LOOP;
    RETURN v_best;
END $$;

-- The first occurrence after p_after. Those of everyMs are whole periods after p_origin. Null for an unknown zone.
CREATE OR REPLACE FUNCTION queen._occurrence_after(
    p_recurrence jsonb, p_origin timestamptz, p_after timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_period bigint := p_recurrence -> 'everyMs';
BEGIN
    IF v_period IS NOT NULL THEN
        RETURN p_origin + (floor(extract(epoch FROM p_after - p_origin) * 1000 / v_period) + 1)
                          * v_period * interval '1 millisecond';
    END IF;
    RETURN queen._cron_after(p_recurrence, queen._known_zone(p_recurrence ->> 'timezone'), p_after);
END $$;

-- When a recurring timer that is being set is due. p_start is the requested start, if any, and
-- p_pending the next occurrence of the timer that it replaces, if that has the same recurrence.
-- An application may set its timers at every startup, which must not skip or delay an occurrence.
CREATE OR REPLACE FUNCTION queen._first_occurrence(
    p_recurrence jsonb, p_start timestamptz, p_pending timestamptz, p_now timestamptz)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT CASE
        WHEN p_start IS NULL
            THEN coalesce(p_pending, queen._occurrence_after(p_recurrence, p_now, p_now))
        ELSE queen._occurrence_after(
                 p_recurrence, p_start,
                 greatest(p_start, least(p_pending, p_now)) - interval '1 microsecond') END
$$;

-- A version 7 UUID, as the broker assigns to messages.
CREATE OR REPLACE FUNCTION queen._message_id(p_now timestamptz) RETURNS uuid
LANGUAGE sql VOLATILE AS $$
    SELECT (lpad(to_hex((extract(epoch FROM p_now) * 1000)::bigint), 12, '0') || '7'
            || substr(gen_random_uuid()::text, 16))::uuid
$$;

-- Whether the App of a schedule has live workers, and none of them declares it, as after a deploy that has renamed it.
CREATE OR REPLACE FUNCTION queen._is_undeclared(t queen.log_timers) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN EXISTS (SELECT FROM queen._live_workers(t.tenant_id, '', 'schedules', t.owner COLLATE "default", v_now))
           AND NOT EXISTS (SELECT FROM queen._live_workers(t.tenant_id, t.queue COLLATE "default", 'schedule',
                                                           t.timer_key COLLATE "default", v_now));
END $$;

-- Whether a recurring timer lets its times pass without a message.
CREATE OR REPLACE FUNCTION queen._rests(t queen.log_timers) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN t.paused OR t.last_error = queen._unknown_zone() THEN true
                WHEN t.owner IS NOT NULL THEN queen._is_undeclared(t) END
$$;

-- Deletes locked timers that have been fired or dead-lettered, and moves recurring ones to their
-- next occurrence. Without p_fired, they have been left out.
--
-- Occurrences that are already more than a minute overdue are skipped. That is
-- longer than the lease after which a broker takes over from one that died.
CREATE OR REPLACE FUNCTION queen._finish_timers(p_rows tid[], p_fired boolean DEFAULT true) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz;
    v_deleted integer;
BEGIN
    DELETE FROM queen.log_timers t WHERE t.ctid = ANY (p_rows) AND t.recurrence IS NULL AND t.next_at IS NULL;
    GET DIAGNOSTICS v_deleted = ROW_COUNT;
    IF v_deleted = cardinality(p_rows) THEN
        RETURN;
    END IF;
    v_now := queen._clock();
    UPDATE queen.log_timers t SET
        (deliver_at, txn, last_error) = (
            SELECT coalesce(n.at, v_now + interval '1 minute'),
                   coalesce(t.next_txn, queen._occurrence_txn(t.series_txn, n.at), t.txn),
                   CASE WHEN n.at IS NULL THEN queen._unknown_zone() END
            FROM (SELECT coalesce(t.next_at, queen._occurrence_after(
                      t.recurrence, t.deliver_at, greatest(t.deliver_at, v_now - interval '1 minute'))) AS at
                  OFFSET 0) n),
        next_at = NULL, next_txn = NULL, last_at = CASE WHEN p_fired THEN v_now ELSE t.last_at END,
        skipped = CASE WHEN p_fired OR queen._rests(t) THEN t.skipped ELSE coalesce(t.skipped, 0) + 1 END,
        skipped_at = CASE WHEN p_fired OR queen._rests(t) THEN t.skipped_at ELSE v_now END,
        missed_at = CASE WHEN p_fired OR t.paused OR t.last_error = queen._unknown_zone() THEN NULL
                         WHEN queen._rests(t) THEN t.deliver_at END,
        message_id = queen._message_id(v_now),
        attempts = 0, claim_token = NULL, claimed_until = NULL
    WHERE t.ctid = ANY (p_rows);
END $$;
