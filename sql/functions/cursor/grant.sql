-- The write stage of a claim; see functions/claim/individual/round.sql.

-- Whether the messages of a claim stay unfinished. The others were taken with auto-ack.
CREATE OR REPLACE FUNCTION queen._is_lease(c queen.granted, p_pops queen.pop_v2[]) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT NOT (p_pops[c.pop]).auto_ack OR c.kind = 'exhausted' $$;

-- Takes the claims out of their stored runs, and stores their leases. Claims take a run from its start, and an offset
-- that they have passed has no message for the group. Returns, by key, how many offsets have left those runs.
CREATE OR REPLACE FUNCTION queen._lease_stored(
    r queen.claim_round_v2, p_keys queen.reached_key[], p_claims queen.granted[], p_pops queen.pop_v2[])
RETURNS integer[]
LANGUAGE plpgsql AS $$
DECLARE
    v_removed integer[];
    v_rows    queen.log_runs[] := '{}';
    v_claim   queen.granted;
    v_next    queen.granted;
    v_key     integer;
    v_at      integer[];  -- by key: the position of its current run
    v_run     queen.log_runs;
    v_leased  queen.log_runs;
BEGIN
    FOR i IN 1..cardinality(p_claims) LOOP
        v_claim := p_claims[i];
        CONTINUE WHEN v_claim.run IS NULL;
        v_key := r.keys[array_position(r.places, v_claim.candidate)];
        WHILE (v_run.partition_id, v_run.priority, v_run.last_offset)
              IS DISTINCT FROM (v_claim.partition_id, v_claim.priority, v_claim.run) LOOP
            v_at[v_key] := coalesce(v_at[v_key], 0) + 1;
            v_run := (p_keys[v_key]).runs[v_at[v_key]];
        END LOOP;
        v_leased := NULL;
        IF queen._is_lease(v_claim, p_pops) THEN
            v_leased := v_run;
            v_leased.offsets := v_claim.offsets;
            v_leased.last_offset := v_claim.batch_end;
            v_leased.state := 'leased';
            v_leased.lease := (p_pops[v_claim.pop]).lease;
            v_leased.visible_at := r.at + v_claim.lease_ms * interval '1 ms';
            v_leased.first_at := coalesce(v_run.first_at, r.at);
            v_leased.charged_at := r.at;
            v_leased.attempts := v_claim.attempt;
            v_leased.expiries := v_run.expiries + v_claim.follows_expiry::integer;
            v_leased.error_type := CASE WHEN v_claim.follows_expiry THEN 'LeaseExpired' ELSE v_run.error_type END;
            v_rows := array_append(v_rows, v_leased);
        END IF;
        v_next := p_claims[i + 1];
        CONTINUE WHEN (v_next.partition_id, v_next.priority, v_next.run)
                      = (v_claim.partition_id, v_claim.priority, v_claim.run);
        v_removed[v_key] := coalesce(v_removed[v_key], 0)
                            + queen._size(v_run.offsets * queen._span(0, v_claim.batch_end));
        IF v_run.last_offset IS DISTINCT FROM v_leased.last_offset THEN
            v_run.offsets := queen._from(v_run.offsets, v_claim.batch_end + 1);
            v_rows := array_append(v_rows, v_run);
        END IF;
    END LOOP;
    PERFORM queen._merge_runs(v_rows);
    RETURN v_removed;
END $$;

-- When a cursor can next deliver a stored run, after a claim has changed its runs. A busy shared cursor looks ahead by
-- only a second, which bounds the deleted rows that it scans.
CREATE OR REPLACE FUNCTION queen._deadline_after_claim(c queen.log_consumers, p_now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN CASE WHEN c.shared THEN queen._next_visible(c, p_now + interval '1 s')
                ELSE (queen._first_run(c.partition_id, c.consumer_group, NULL, c.committed)).visible_at END;
END $$;

-- The served_at of the key p_n among the p_keys of a round. The keys that got most have their next turn last.
CREATE OR REPLACE FUNCTION queen._turn_time(p_now timestamptz, p_messages integer, p_n bigint, p_keys integer)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT p_now + interval '1 microsecond' * (p_messages * p_keys + p_n) $$;

-- Stores the leases of a round's claims, and updates their cursors. p_stored says that some come from stored runs.
CREATE OR REPLACE FUNCTION queen._write_claims(
    q queen.queues, r queen.claim_round_v2, p_keys queen.reached_key[], p_claims queen.granted[], p_pops queen.pop_v2[],
    p_stored boolean)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_removed integer[];
BEGIN
    IF p_stored THEN
        v_removed := queen._lease_stored(r, p_keys, p_claims, p_pops);
    END IF;
    INSERT INTO queen.log_runs (partition_id, consumer_group, priority, last_offset, offsets, state, lease, visible_at,
                                first_at, charged_at, attempts, failures, expiries)
    SELECT c.partition_id, r.consumer_group, 0, c.batch_end, c.offsets, 'leased', (p_pops[c.pop]).lease,
           r.at + c.lease_ms * interval '1 ms', r.at, r.at, 1, 0, 0
    FROM unnest(p_claims) c WHERE c.run IS NULL AND queen._is_lease(c, p_pops);

    UPDATE queen.log_consumers k SET
        committed = CASE WHEN g.unfinished = 0 THEN g.delivered_to WHEN k.unfinished IS NULL THEN g.first - 1
                         WHEN g.unfinished = k.unfinished + g.added THEN k.committed
                         ELSE lower((queen._first_run(k.partition_id, k.consumer_group, k.top_priority,
                                                      k.committed)).offsets) - 1 END,
        lease_expires_at = CASE WHEN g.unfinished = 0 THEN NULL WHEN k.unfinished IS NULL THEN g.until
                                WHEN k.shared AND queen._is_live(k.lease_expires_at, r.at)
                                THEN least(k.lease_expires_at, g.until) ELSE queen._deadline_after_claim(k, r.at) END,
        -- An ack clears it. Otherwise room comes when a lease ends, which is not before the cursor's deadline.
        full_until = CASE WHEN (g.running >= g.running_limit
                                AND (g.delivered_to < g.last_offset OR g.unfinished > g.running)) IS NOT TRUE
                          THEN NULL WHEN k.unfinished IS NULL THEN g.until
                          ELSE (queen._leased_in(k, r.at)).o_until END,
        unfinished = nullif(g.unfinished, 0), delivered_to = CASE WHEN g.unfinished > 0 THEN g.delivered_to END,
        shared = CASE WHEN g.unfinished > 0 THEN g.shared END,
        top_priority = CASE WHEN g.unfinished > 0 THEN k.top_priority END,
        tracks = CASE WHEN g.unfinished > 0 AND (k.tracks OR g.tracks) THEN true END,
        total_consumed = k.total_consumed + g.consumed, claims = (k.claims + 1) % 1000000,
        served_at = CASE WHEN q.keyed
                         THEN queen._turn_time(r.at, g.added + g.consumed, g.ordinality, cardinality(p_keys)) END,
        -- What a cumulative lease may have left behind.
        batch_end = NULL, worker_id = NULL, lease_acquired_at = NULL, attempt_offset = NULL, attempt_count = 0,
        batch_retry_count = 0, retry_offset = NULL, expired_to = NULL, last_error = NULL
    FROM unnest(queen._grants(r, p_keys, p_claims, p_pops, v_removed)) WITH ORDINALITY g WHERE k.ctid = g.tid;
END $$;

-- Sums up the claims of each key, which are neighbours. p_removed is the result of _lease_stored.
CREATE OR REPLACE FUNCTION queen._grants(
    r queen.claim_round_v2, p_keys queen.reached_key[], p_claims queen.granted[], p_pops queen.pop_v2[],
    p_removed integer[])
RETURNS queen.key_grant[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_grants queen.key_grant[];
    v_count  integer := 0;
    v_claim  queen.granted;
    v_key    queen.reached_key;
    v_n      integer;
    g        queen.key_grant;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        IF v_claim.partition_id IS DISTINCT FROM v_key.id THEN
            v_count := v_count + 1;
            v_n := r.keys[array_position(r.places, v_claim.candidate)];
            v_key := p_keys[v_n];
            g := ROW(v_key.tid, v_key.shared, /* delivered_to */ v_key.first_new - 1, v_key.last_offset,
                     /* unfinished */ v_key.unfinished - coalesce(p_removed[v_n], 0), /* added */ 0, /* consumed */ 0,
                     /* first */ NULL, /* until */ NULL, /* tracks */ false, v_key.running,
                     /* running_limit */ (v_key.limits).running)::queen.key_grant;
        END IF;
        IF v_claim.run IS NULL THEN
            g.delivered_to := v_claim.batch_end;
        END IF;
        IF queen._is_lease(v_claim, p_pops) THEN
            g.unfinished := g.unfinished + v_claim.messages;
            g.added := g.added + CASE WHEN v_claim.run IS NULL THEN v_claim.messages ELSE 0 END;
            g.running := g.running + v_claim.messages;
            g.first := coalesce(g.first, v_claim.batch_start);
            g.until := least(g.until, r.at + v_claim.lease_ms * interval '1 ms');
            g.tracks := g.tracks OR v_claim.jobs IS NOT NULL;
        ELSE
            g.consumed := g.consumed + v_claim.messages;
        END IF;
        v_grants[v_count] := g;
    END LOOP;
    RETURN v_grants;
END $$;

-- Spends the rates of a round's keys, and holds those that have no room.
CREATE OR REPLACE FUNCTION queen._charge_keys(
    r queen.claim_round_v2, p_keys queen.reached_key[], p_claims queen.granted[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_spent integer[];  -- by key
    v_claim queen.granted;
    v_n     integer;
BEGIN
    FOREACH v_claim IN ARRAY coalesce(p_claims, '{}') LOOP
        v_n := r.keys[array_position(r.places, v_claim.candidate)];
        v_spent[v_n] := coalesce(v_spent[v_n], 0) + CASE v_claim.kind WHEN 'exhausted' THEN 0 ELSE v_claim.messages END;
    END LOOP;
    UPDATE queen.log_consumers c SET
        full_until = (n.cursor).full_until, rate_at = (n.cursor).rate_at, charges = (n.cursor).charges,
        limited_until = (n.cursor).limited_until
    FROM (SELECT s.tid, queen._charged(s.whole, k.limits, coalesce(v_spent[k.ordinality], 0), CASE
                     WHEN k.room > 0 THEN (s.whole).full_until
                     WHEN k.running >= (k.limits).running THEN (queen._leased_in(s.whole, r.at)).o_until END,
                     r.at) AS cursor
          FROM unnest(p_keys) WITH ORDINALITY k, queen._cursor(k.id, r.consumer_group) s
          WHERE k.room <= 0 OR (k.limits).gap IS NOT NULL AND v_spent[k.ordinality] IS NOT NULL
          OFFSET 0) n
    WHERE c.ctid = n.tid;
END $$;

-- Moves the deadline of each cursor that has searched its stored runs and delivered nothing.
CREATE OR REPLACE FUNCTION queen._refresh_deadlines(r queen.claim_round_v2, p_keys queen.reached_key[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._write_runs(ARRAY(SELECT s.whole FROM unnest(p_keys) k, queen._cursor(k.id, r.consumer_group) s
                                    WHERE k.runs IS NOT NULL AND s.tid = k.tid), '{}', r.at);
END $$;

-- Finishes the offsets at the start of each planned run that have no message for the group.
CREATE OR REPLACE FUNCTION queen._skip_missing(
    r queen.claim_round_v2, p_keys queen.reached_key[], p_runs queen.planned_run[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_planned queen.planned_run;
    v_cursor  queen.log_consumers;
    v_run     queen.log_runs;
    v_next    bigint;
BEGIN
    FOREACH v_planned IN ARRAY p_runs LOOP
        v_run := v_planned.run;
        v_next := queen._first_for_group(v_planned.partition_id, r.consumer_group, lower(v_planned.offsets),
                                         coalesce(v_run.last_offset, (p_keys[v_planned.key]).last_offset));
        CONTINUE WHEN v_next = lower(v_planned.offsets);
        v_cursor := queen._opened(queen._locked_cursor(v_planned.partition_id, r.consumer_group), v_planned.shared);
        IF v_run.last_offset IS NULL THEN
            v_cursor.delivered_to := v_next - 1;
            PERFORM queen._store_runs(v_cursor, '{}', r.at);
        ELSE
            v_cursor.unfinished := v_cursor.unfinished - queen._size(v_run.offsets * queen._span(0, v_next - 1));
            v_run.offsets := queen._from(v_run.offsets, v_next);
            PERFORM queen._store_runs(v_cursor, ARRAY[v_run], r.at);
        END IF;
    END LOOP;
END $$;
