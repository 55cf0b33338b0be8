-- The claim of partitions that are delivered message by message. A candidate can have several claims, one for
-- each run. Their verdicts:
--
--   individual  the pop has leased the messages, and the partition is hidden for lease_ms
--   shared      the same with `ordering: none`: other pops can go on claiming the partition
--   last, last_shared
--               the same for the last delivery of a message whose lease has expired before. It may
--               be what kills its consumers, so the pop gets nothing else.
--   exhausted   the messages have reached maxDeliveries; the broker must dead-letter them under the pop's lease
--   leased      the oldest unfinished message is hidden for lease_ms
--   hidden      `ordering: none`: nothing is visible for lease_ms, unless a message is pushed; or the
--               cursor has reached maxInFlight
--   locked      `ordering: none`: another transaction has the cursor, and the pop should wait for it
--   empty       as in functions/pop/claim.sql

-- Prepares a locked cursor for a claim: it passes the messages that have expired since their last delivery,
-- fills in the columns that are null without runs, and sorts the new messages up to p_jobs_to by priority.
CREATE OR REPLACE FUNCTION queen._open_cursor(
    INOUT p_cursor queen.log_consumers, p_queue queen.queues, p_jobs_to bigint, p_now timestamptz)
LANGUAGE plpgsql AS $$
BEGIN
    IF p_cursor.unfinished > 0 AND queen._may_redeliver(p_cursor, p_now) AND queen._lifetime(p_queue) > 0 THEN
        p_cursor := queen._skip(p_cursor, 0, queen._expired_until(
            p_cursor.partition_id, queen._lifetime(p_queue), p_cursor.committed, p_cursor.delivered_to, p_now), true);
    END IF;
    IF p_cursor.unfinished IS NULL THEN
        p_cursor := queen._opened(p_cursor, p_queue.ordering = 'none');
    END IF;
    IF p_jobs_to > p_cursor.delivered_to AND p_cursor.shared AND queen._takes_new(p_cursor, p_queue) THEN
        p_cursor := queen._sort_by_priority(p_cursor, queen._last_due(p_cursor, p_queue, p_jobs_to, p_now), p_now);
    END IF;
END $$;

-- The last offset up to p_last that the queue's delay lets an open cursor deliver.
CREATE OR REPLACE FUNCTION queen._last_due(c queen.log_consumers, q queen.queues, p_last bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN q.delayed_processing = 0 OR p_last <= c.delivered_to THEN p_last ELSE queen._offset_until(
        c.partition_id, queen._older(p_now, q.delayed_processing), c.delivered_to, p_last) END
$$;

-- Whether a cursor delivers new messages. After a change of mode, those of the old mode finish first.
CREATE OR REPLACE FUNCTION queen._takes_new(c queen.log_consumers, q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.ack_mode = 'individual' AND c.shared = (q.ordering = 'none') $$;

-- Serves the pops at the positions p_order from one locked cursor. p_jobs_to is that of its partition, and the
-- other arguments are those of _share. Returns the claims, and what to pass to _write_runs. o_cursor is null if
-- there is nothing to write.
CREATE OR REPLACE FUNCTION queen._deliver(
    p_cursor queen.log_consumers, p_queue queen.queues, p_jobs_to bigint, p_base queen.claimed_v2, p_pops queen.pop[],
    p_order integer[], p_started integer[], p_room bigint, p_now timestamptz,
    OUT o_claims queen.claimed_v2[], OUT o_cursor queen.log_consumers, OUT o_rows queen.log_runs[])
LANGUAGE plpgsql AS $$
DECLARE
    v_wanted bigint := 0;
    v_runs   queen.log_runs[];
    v_jobs   queen.claimed_job_v2[];
    v_chosen record;
    v_found  record;
    v_n      integer;
    v_due    boolean := queen._may_redeliver(p_cursor, p_now);
BEGIN
    o_claims := '{}';
    o_rows := '{}';
    p_cursor := queen._open_cursor(p_cursor, p_queue, p_jobs_to, p_now);
    v_due := v_due OR queen._may_redeliver(p_cursor, p_now);
    p_order := CASE WHEN p_cursor.shared THEN p_order ELSE p_order[:1] END;
    FOREACH v_n IN ARRAY p_order LOOP
        v_wanted := least(v_wanted + greatest((p_pops[v_n]).messages, 1), 1000000);
    END LOOP;
    IF p_queue.max_in_flight > 0 AND p_cursor.shared THEN
        v_found := queen._room_in_flight(p_cursor, p_queue.max_in_flight, p_now);
        v_wanted := least(v_wanted, v_found.o_room);
        p_cursor := queen._full_until(p_cursor, CASE WHEN v_wanted <= 0 THEN v_found.o_until END);
        IF v_wanted <= 0 THEN
            o_cursor := p_cursor;
            RETURN;
        END IF;
    END IF;
    v_runs := queen._next_runs(p_cursor, p_queue, p_base.last_offset, v_wanted, v_due, p_now);
    v_chosen := queen._pieces(v_runs, v_wanted, queen._older(p_now, p_queue.delayed_processing));
    -- The cursor may be newer than p_jobs_to, which was read before its lock.
    IF (p_jobs_to > p_cursor.committed OR p_cursor.delivered_to > p_base.last_offset)
       AND p_cursor.consumer_group = '__QUEUE_MODE__' THEN
        v_found := queen._chosen_jobs(p_cursor.partition_id, v_chosen.o_pieces);
        IF v_found.o_cancelled IS NOT NULL THEN
            o_cursor := queen._open_cursor(queen._drop_cancelled(p_cursor, p_queue, v_found.o_cancelled, p_now),
                                           p_queue, NULL, p_now);
            RETURN;
        END IF;
        v_jobs := v_found.o_jobs;
    END IF;
    o_claims := queen._share(
        p_base, p_queue, p_cursor.shared, v_runs, v_chosen.o_pieces,
        CASE WHEN v_chosen.o_unchecked THEN queen._repeated_ids(p_cursor.partition_id, v_chosen.o_pieces)
             ELSE '{}' END,
        p_pops, p_order, p_started, p_room);
    IF v_jobs IS NOT NULL THEN
        o_claims := queen._claims_with_jobs(o_claims, v_jobs, p_pops);
    END IF;
    IF p_cursor.top_priority IS NOT NULL OR v_due THEN
        o_claims := queen._with_waiting_priority(o_claims, v_runs);
    END IF;
    IF o_claims <> '{}' OR v_chosen.o_void <> '{}' OR v_due AND v_chosen.o_pieces = '{}' THEN
        v_found := queen._lease_runs(p_cursor, v_runs, v_chosen.o_void, o_claims, p_pops, p_now);
        o_cursor := v_found.p_cursor;
        o_rows := v_found.o_rows;
    END IF;
END $$;

-- The claim of a pop that gets nothing from a cursor.
CREATE OR REPLACE FUNCTION queen._nothing_claimed(
    INOUT p_claim queen.claimed_v2, p_cursor queen.log_consumers, p_queue queen.queues, p_now timestamptz)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    p_claim.verdict := CASE WHEN p_cursor.shared THEN 'hidden'
                            WHEN p_cursor.unfinished > 0 OR queen._is_held(p_cursor, 0, p_now) THEN 'leased'
                            ELSE 'empty' END;
    p_claim.lease_ms := queen._held_ms(p_cursor, p_now);
    IF p_cursor.shared AND queen._takes_new(p_cursor, p_queue)
       AND NOT queen._is_held(p_cursor, p_claim.last_offset, p_now) THEN
        p_claim.lease_ms := least(p_claim.lease_ms, 1000);  -- the queue's delay holds new messages back
    END IF;
END $$;

-- The cursors that the pops at the positions p_active reach next, each with its pops. A cursor is locked if
-- it may deliver. `claim` has the fields that its claims share. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._reached_cursors(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_now timestamptz)
RETURNS TABLE (pops integer[], claim queen.claimed_v2, queue queen.queues, pending boolean, individual boolean,
               seen queen.log_consumers, locked queen.log_consumers, jobs_to bigint)
LANGUAGE sql STABLE AS $$
    SELECT g.pops,
           queen._new_claim(g.queue, g.partition, t.id, 'empty', p_lease_ms => 250, p_last_offset => t.last_offset,
                            p_registered => t.registered, p_conflates => t.conflates, p_delay_s => t.delay_s,
                            p_window_s => t.window_s, p_min_wait_ms => t.min_wait_ms),
           t.settings, t.pending, t.individual, t.cursor,
           (SELECT k FROM queen.log_consumers k
            WHERE k.ctid = t.cursor_row AND t.pending AND t.individual
              AND NOT queen._is_held(t.cursor, t.last_offset, p_now)
            FOR UPDATE SKIP LOCKED), t.jobs_to
    FROM (SELECT (p_pops[i]).tenant, (p_pops[i]).consumer_group,
                 (p_candidates[(p_pops[i]).first_candidate]).*, array_agg(i ORDER BY i) AS pops,
                 bool_and((p_pops[i]).conflate) AS conflate, bool_and((p_pops[i]).skip_window) AS skip_window
          FROM unnest(p_active) i GROUP BY 1, 2, 3, 4) g,
         queen._claim_target(g.tenant, g.queue, g.partition, g.consumer_group, g.conflate, g.skip_window,
                             p_now) t
$$;

-- Whether a cursor has new messages, and can deliver them without reading its stored runs.
CREATE OR REPLACE FUNCTION queen._delivers_only_new(
    c queen.log_consumers, q queen.queues, p_last bigint, p_jobs_to bigint, p_now timestamptz)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (c.shared AND c.delivered_to < p_last AND queen._is_live(c.lease_expires_at, p_now)
            AND q.max_in_flight = 0 AND coalesce(p_jobs_to <= c.committed, true)) IS TRUE
$$;

-- Visits the next candidate of the pops at the positions p_active, and writes all cursors together. Returns
-- the claims, and the pops that should visit the same candidate again because its cursor has changed.
--
-- p_cursors and p_rows are changes that have not been written yet. They share this round's write.
CREATE OR REPLACE FUNCTION queen._claim_round(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_started integer[], p_room bigint,
    p_cursors queen.log_consumers[], p_rows queen.log_runs[],
    OUT o_claims queen.claimed_v2[], OUT o_again integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_earlier integer := cardinality(p_cursors);
    v_place   integer;  -- of v_cursor in p_cursors
    v_at      record;
    v_cursor  queen.log_consumers;
    v_claim   queen.claimed_v2;
    v_done    record;
    v_left    integer[];
BEGIN
    o_claims := '{}';
    o_again := '{}';
    FOR v_at IN SELECT * FROM queen._reached_cursors(p_pops, p_candidates, p_active, v_now) LOOP
        CONTINUE WHEN v_at.pending AND NOT v_at.individual;  -- another queue of a scan
        EXIT WHEN p_room <= 0;
        v_cursor := v_at.locked;
        v_left := v_at.pops;
        v_place := cardinality(p_cursors) + 1;
        FOR i IN 1..v_earlier LOOP
            CONTINUE WHEN (p_cursors[i]).partition_id IS DISTINCT FROM (v_at.claim).partition_id
                          OR (p_cursors[i]).consumer_group <> (p_pops[v_left[1]]).consumer_group;
            v_place := i;
            v_cursor := CASE WHEN v_at.pending AND queen._delivers_only_new(
                p_cursors[i], v_at.queue, (v_at.claim).last_offset, v_at.jobs_to, v_now) THEN p_cursors[i] END;
        END LOOP;
        IF v_at.pending AND (v_at.seen).partition_id IS NULL THEN
            SELECT * INTO v_cursor
            FROM queen._lock_new_cursor((v_at.queue).id, (v_at.claim).partition_id, p_pops[v_left[1]]);
        END IF;
        -- A cumulative lease or retry delay from before a change of mode has to end first.
        IF v_cursor.partition_id IS NOT NULL
           AND NOT queen._is_held(v_cursor, (v_at.claim).last_offset, v_now) THEN
            v_done := queen._deliver(v_cursor, v_at.queue, v_at.jobs_to, v_at.claim, p_pops, v_left, p_started,
                                     p_room, v_now);
            o_claims := array_cat(o_claims, v_done.o_claims);
            FOREACH v_claim IN ARRAY v_done.o_claims LOOP
                v_left := array_remove(v_left, v_claim.pop);
                p_room := p_room - v_claim.bytes;
            END LOOP;
            IF (v_done.o_cursor).partition_id IS NOT NULL THEN
                p_cursors[v_place] := v_done.o_cursor;
                p_rows := array_cat(p_rows, v_done.o_rows);
                o_again := array_cat(o_again, v_left);
                CONTINUE;
            END IF;
        END IF;
        IF v_place <= v_earlier THEN
            o_again := array_cat(o_again, v_left);
            CONTINUE;
        END IF;
        v_claim := v_at.claim;
        IF v_cursor.partition_id IS NOT NULL THEN
            v_claim := queen._nothing_claimed(v_claim, v_cursor, v_at.queue, v_now);
        ELSIF queen._is_held(v_at.seen, v_claim.last_offset, v_now) THEN
            v_claim := queen._nothing_claimed(v_claim, v_at.seen, v_at.queue, v_now);
        ELSIF v_at.pending AND (v_at.queue).ordering = 'none' THEN
            v_claim.verdict := 'locked';
            v_claim.lease_ms := 20;
        ELSIF v_at.pending THEN
            v_claim.verdict := 'leased';
        END IF;
        IF v_claim.verdict IN ('hidden', 'locked') AND v_at.jobs_to > (v_at.seen).committed THEN
            v_claim.waiting_priority := queen._waiting_priority(
                v_claim.partition_id, (v_at.seen).consumer_group, v_now);
        END IF;
        FOREACH v_claim.pop IN ARRAY v_left LOOP
            o_claims := array_append(o_claims, v_claim);
        END LOOP;
    END LOOP;
    IF p_cursors <> '{}' THEN
        PERFORM queen._write_runs(p_cursors, p_rows, v_now);
    END IF;
END $$;

-- Claims for the pops at the positions p_active, from their first candidates on, until the claims have
-- p_room bytes. The first round also writes p_cursors and p_rows.
CREATE OR REPLACE FUNCTION queen._claim_individually(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_room bigint,
    p_cursors queen.log_consumers[], p_rows queen.log_runs[])
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_claims  queen.claimed_v2[] := '{}';
    v_started integer[] := '{}';
    v_round   record;
    v_claim   queen.claimed_v2;
    v_pop     queen.pop;
    v_n       integer;
    v_next    integer[];
BEGIN
    WHILE p_active <> '{}' AND p_room > 0 LOOP
        v_round := queen._claim_round(p_pops, p_candidates, p_active, v_started, p_room, p_cursors, p_rows);
        p_cursors := '{}';
        p_rows := '{}';
        v_n := NULL;
        FOREACH v_claim IN ARRAY v_round.o_claims LOOP
            v_pop := p_pops[v_claim.pop];
            v_claim.candidate := v_pop.first_candidate;
            v_claim.conflict := coalesce(v_claim.conflates <> v_pop.conflate, false);
            v_claims := array_append(v_claims, v_claim);
            CONTINUE WHEN v_claim.messages IS NULL;
            IF v_claim.pop IS DISTINCT FROM v_n THEN
                v_n := v_claim.pop;
                v_started := array_append(v_started, v_n);
                v_pop.messages := CASE WHEN v_pop.partitions = 1 THEN 0 ELSE v_pop.messages END;
                v_pop.partitions := v_pop.partitions - 1;
            END IF;
            v_pop.messages := CASE WHEN v_claim.verdict IN ('last', 'last_shared') THEN 0
                                   ELSE v_pop.messages - v_claim.messages END;
            v_pop.bytes := v_pop.bytes - v_claim.bytes;
            p_pops[v_n] := v_pop;
            p_room := p_room - v_claim.bytes;
        END LOOP;
        v_next := v_round.o_again;
        FOREACH v_n IN ARRAY p_active LOOP
            v_pop := p_pops[v_n];
            CONTINUE WHEN v_pop.messages <= 0 OR v_pop.bytes <= 0 OR v_pop.first_candidate >= v_pop.last_candidate
                          OR v_n = ANY (v_round.o_again);
            v_pop.first_candidate := v_pop.first_candidate + 1;
            p_pops[v_n] := v_pop;
            v_next := array_append(v_next, v_n);
        END LOOP;
        p_active := v_next;
    END LOOP;
    RETURN v_claims;
END $$;
