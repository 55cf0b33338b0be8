-- How acks return room to the limits.
--
-- An ack holds its cursor, so it changes its key's rate itself. It never takes the lock of the queue's limit. It
-- inserts a row of limit_credits instead, which the next claim applies and deletes.

CREATE OR REPLACE FUNCTION queen._add_credit(p_qid uuid, p_group text, p_ended bigint, p_refunds queen.charge[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    -- The queue comes before cursors in the lock order. Only its deletion can make this skip it.
    INSERT INTO queen.limit_credits (queue_id, consumer_group, ended, refunds)
    SELECT q.id, p_group, p_ended, p_refunds FROM queen.queues q WHERE q.id = p_qid FOR KEY SHARE SKIP LOCKED;
END $$;

-- Whether a running limit is so large that its claims rely on credits.
CREATE OR REPLACE FUNCTION queen._counts_endings(p_max_running integer) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_max_running > queen._few_leases() $$;

-- Credits the messages that stop running when the runs p_before become p_after. The caller has locked their cursors.
--
-- A claim may have stopped counting an expired lease just before that lock, so this reads the clock again. An ending
-- without a credit is safe: its place stays taken until the next count.
CREATE OR REPLACE FUNCTION queen._credit_endings(p_qid uuid, p_before queen.log_runs[], p_after queen.log_runs[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_ended bigint := queen._leased_among(p_before, v_now) - queen._leased_among(p_after, v_now);
BEGIN
    IF v_ended > 0 THEN
        PERFORM queen._add_credit(p_qid, (p_before[1]).consumer_group, v_ended, '{}');
    END IF;
END $$;

-- The same for stored runs that are about to be cut down to p_rests. p_qids has the queues of those that count.
CREATE OR REPLACE FUNCTION queen._credit_completions(p_qids uuid[], p_runs tid[], p_rests int8multirange[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    PERFORM queen._add_credit(p_qids[u.n], r.consumer_group, sum(queen._size(r.offsets - u.rest))::bigint, '{}')
    FROM unnest(p_runs, p_rests) WITH ORDINALITY AS u (tid, rest, n),
         LATERAL (SELECT * FROM queen.log_runs r WHERE r.ctid = u.tid AND queen._run_is_leased(r, v_now) OFFSET 0) r
    WHERE p_qids[u.n] IS NOT NULL GROUP BY p_qids[u.n], r.consumer_group;
END $$;

CREATE OR REPLACE FUNCTION queen._leased_among(p_runs queen.log_runs[], p_now timestamptz) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN (SELECT coalesce(sum(queen._size(r.offsets)), 0) FROM unnest(p_runs) r WHERE queen._run_is_leased(r, p_now));
END $$;

-- The credits that a limit has not applied. Searching by writer passes over the deleted ones that an old snapshot
-- keeps. A restore into another cluster may set transaction ids back, and the search then starts again.
CREATE OR REPLACE FUNCTION queen._new_credits(l queen.group_limits)
RETURNS TABLE (tid tid, ended bigint, refunds queen.charge[])
LANGUAGE sql STABLE AS $$
    SELECT c.*
    FROM (SELECT CASE WHEN l.credits_from <= pg_snapshot_xmax(pg_current_snapshot()) THEN l.credits_from ELSE '0' END
          OFFSET 0) s (first),
         LATERAL (SELECT s.first, '9223372036854775807'::xid8
                  UNION ALL
                  SELECT x, x FROM unnest(l.credits_of) x WHERE x < s.first) w (first, last),
         LATERAL (SELECT c.ctid, c.ended, c.refunds FROM queen.limit_credits c
                  WHERE c.queue_id = l.queue_id AND c.consumer_group = l.consumer_group
                    AND c.writer BETWEEN w.first AND w.last
                  OFFSET 0) c
$$;

-- A limit after its new credits. Whoever stores it must delete the rows o_applied, which is null without any.
CREATE OR REPLACE FUNCTION queen._credited(
    q queen.queues, INOUT p_limit queen.group_limits, p_now timestamptz, OUT o_applied tid[])
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_rate   queen.rate_state := ROW(p_limit.rate_at, p_limit.charges);
    v_credit record;
BEGIN
    FOR v_credit IN SELECT *, pg_current_snapshot() AS snapshot FROM queen._new_credits(p_limit) LOOP
        o_applied := array_append(o_applied, v_credit.tid);
        p_limit.most_running := p_limit.most_running - v_credit.ended;
        IF v_credit.refunds <> '{}' THEN
            v_rate := queen._rate_refunded(v_rate, queen._queue_limits(q), v_credit.refunds, q.rates_changed_at, p_now);
        END IF;
    END LOOP;
    IF FOUND THEN
        p_limit.rate_at := v_rate.full_at;
        p_limit.charges := v_rate.charges;
        p_limit.credits_from := pg_snapshot_xmax(v_credit.snapshot);
        -- A snapshot does not list its own transaction, which may add more credits.
        p_limit.credits_of := ARRAY(SELECT pg_snapshot_xip(v_credit.snapshot)
                                    UNION
                                    SELECT x FROM pg_current_xact_id_if_assigned() x WHERE x < p_limit.credits_from);
    END IF;
END $$;

-- Makes the charges of a locked queue final when one of its rates changes. A refund at the new rate could return more
-- than its job has paid.
CREATE OR REPLACE FUNCTION queen._end_refunds(p_qid uuid) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.queues q SET rates_changed_at = queen._clock() WHERE q.id = p_qid;
END $$;
