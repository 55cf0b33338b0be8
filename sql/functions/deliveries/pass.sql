-- Walks the candidates of pops in the per-message modes, and writes all their cursors together. claim.sql has the
-- verdicts.

-- The candidates at p_places, in a queue that does or does not deliver new messages individually. A cursor is locked
-- when its row is fetched, if it may deliver. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._reached_cursors(
    q queen.queues, p_pop queen.pop, p_individual boolean, p_candidates queen.candidate[], p_places integer[],
    p_now timestamptz)
RETURNS TABLE (n bigint, id uuid, last_offset bigint, jobs_to bigint, pending boolean, individual boolean,
               seen queen.log_consumers, locked queen.log_consumers)
LANGUAGE sql STABLE AS $$
    SELECT t.n, t.id, t.last_offset, t.jobs_to, t.pending, t.individual, t.seen,
           (SELECT k FROM queen.log_consumers k
            WHERE k.ctid = t.tid AND t.pending AND t.individual AND NOT queen._is_held(t.seen, t.last_offset, p_now)
            FOR UPDATE SKIP LOCKED)
    FROM (SELECT u.n, p.id, p.last_offset, p.jobs_to, c.tid, c.whole AS seen,
                 p_individual OR c.delivered_to IS NOT NULL AS individual,
                 p.id IS NOT NULL AND (c.tid IS NULL OR c.committed < p.last_offset) AND NOT queen._is_stopped(q)
                     AND (p_pop.skip_window OR p.newest_at IS NULL
                          OR p.newest_at <= queen._older(p_now, q.window_buffer)) AS pending
          FROM unnest(p_places) WITH ORDINALITY AS u (place, n)
          LEFT JOIN LATERAL queen._partition_by_name(q.id, (p_candidates[u.place]).partition) p ON true
          LEFT JOIN LATERAL queen._cursor(p.id, p_pop.consumer_group) c ON true
          OFFSET 0) t
$$;

-- The same in the order in which a pop is spread over them: by priority, and those that have least first, so that the
-- others make up for them. `peers` counts the rows from this one on that have its priority, and `later` all of them.
-- `available` is an estimate of its messages of that priority, and `lower` is the priority of the next row.
CREATE OR REPLACE FUNCTION queen._spread_cursors(
    q queen.queues, p_pop queen.pop, p_individual boolean, p_candidates queen.candidate[], p_places integer[],
    p_now timestamptz)
RETURNS TABLE (n bigint, id uuid, last_offset bigint, jobs_to bigint, pending boolean, individual boolean,
               seen queen.log_consumers, locked queen.log_consumers, priority integer, available bigint, peers bigint,
               later bigint, lower integer)
LANGUAGE sql STABLE AS $$
    SELECT r.*, count(*) OVER (PARTITION BY r.priority ORDER BY r.available DESC, r.n DESC),
           row_number() OVER w, lag(r.priority) OVER w
    FROM (SELECT r.*, CASE
              WHEN NOT r.pending OR queen._is_held(r.seen, r.last_offset, p_now) THEN 0
              WHEN r.priority > 0 THEN queen._waiting_count(r.id, r.seen, r.priority, p_now)
              ELSE least(r.last_offset - coalesce((r.seen).delivered_to, (r.seen).committed, -1)
                         + CASE WHEN queen._may_redeliver(r.seen, p_now) THEN (r.seen).unfinished ELSE 0 END,
                         nullif(q.max_in_flight, 0), p_pop.messages) END AS available
          FROM (SELECT r.*, CASE WHEN r.jobs_to > coalesce((r.seen).committed, -1)
                                 THEN coalesce(queen._waiting_priority(r.id, p_pop.consumer_group, p_now), 0)
                                 ELSE 0 END AS priority
                FROM queen._reached_cursors(q, p_pop, p_individual, p_candidates, p_places, p_now) r OFFSET 0) r
          OFFSET 0) r
    WINDOW w AS (ORDER BY r.priority, r.available DESC, r.n DESC)
    ORDER BY 12 DESC
$$;

-- Whether a cursor has new messages, and can deliver them without reading its stored runs.
CREATE OR REPLACE FUNCTION queen._delivers_only_new(
    c queen.log_consumers, q queen.queues, p_last bigint, p_jobs_to bigint, p_now timestamptz)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (c.shared AND c.delivered_to < p_last AND queen._is_live(c.lease_expires_at, p_now)
            AND NOT queen._limits_keys(q) AND coalesce(p_jobs_to <= c.committed, true)) IS TRUE
$$;

-- A note for the broker, from the fields that a queue's claims share. It sorts behind a scan's header.
CREATE OR REPLACE FUNCTION queen._note(INOUT p_claim queen.claimed_v2, p_pop integer, p_verdict text, p_ms bigint)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    p_claim.pop := p_pop;
    p_claim.candidate := 0;
    p_claim.priority := -1;
    p_claim.verdict := p_verdict;
    p_claim.lease_ms := p_ms;
END $$;

-- Serves the pops at the positions p_served, which are alike, from the queue q. Several pops visit only their first
-- candidates, and share those that they have in common. A single pop goes on up to p_last. p_base has the fields that
-- all claims share.
--
-- p_room are the bytes and p_allowed the messages that are left for all pops. p_started are the pops that have
-- messages, p_cursors and p_rows have not been written yet, and p_touched are the partitions whose cursors this pass
-- has changed.
CREATE OR REPLACE FUNCTION queen._visit_candidates(
    q queen.queues, p_base queen.claimed_v2, p_candidates queen.candidate[], p_served integer[], p_last integer,
    p_now timestamptz, INOUT p_pops queen.pop[], INOUT p_room bigint, INOUT p_allowed bigint, INOUT p_started integer[],
    INOUT p_cursors queen.log_consumers[], INOUT p_rows queen.log_runs[], INOUT p_touched uuid[],
    OUT o_claims queen.claimed_v2[])
LANGUAGE plpgsql AS $$
DECLARE
    v_first      queen.pop := p_pops[p_served[1]];
    v_alone      boolean := cardinality(p_served) = 1;
    v_individual boolean := q.ack_mode = 'individual' AND NOT p_base.conflates;
    v_spreads    boolean := q.keyed AND p_last > v_first.first_candidate;
    v_places     integer[] := '{}';
    v_names      text[] := '{}';
    v_rows_of    integer[];  -- by position in p_served: the pop's row
    c_reached    refcursor;
    v_at         record;
    v_done       record;
    v_seen       queen.log_consumers;
    v_cursor     queen.log_consumers;
    v_slot       integer;  -- of v_cursor in p_cursors
    v_most       bigint;
    v_claims     queen.claimed_v2[];
    v_claim      queen.claimed_v2;
    v_left       integer[];
    v_pop        queen.pop;
    v_n          integer;
BEGIN
    o_claims := '{}';
    IF v_alone THEN
        FOR i IN v_first.first_candidate..p_last LOOP
            v_places := array_append(v_places, i);
        END LOOP;
    ELSE
        FOREACH v_n IN ARRAY p_served LOOP
            v_slot := (p_pops[v_n]).first_candidate;
            IF (p_candidates[v_slot]).partition <> ALL (v_names) THEN
                v_names := array_append(v_names, (p_candidates[v_slot]).partition);
                v_places := array_append(v_places, v_slot);
            END IF;
            v_rows_of := array_append(v_rows_of, array_position(v_names, (p_candidates[v_slot]).partition));
        END LOOP;
    END IF;
    IF NOT v_spreads THEN  -- FETCH locks no further than necessary, whereas a FOR loop reads ahead
        OPEN c_reached NO SCROLL FOR
            SELECT * FROM queen._reached_cursors(q, v_first, v_individual, p_candidates, v_places, p_now);
    ELSE
        OPEN c_reached NO SCROLL FOR
            SELECT * FROM queen._spread_cursors(q, v_first, v_individual, p_candidates, v_places, p_now);
    END IF;
    FOR i IN 1..cardinality(v_places) LOOP
        EXIT WHEN p_room <= 0 OR p_allowed <= 0 OR v_alone AND least(v_pop.messages, v_pop.bytes) <= 0;
        FETCH c_reached INTO v_at;
        CONTINUE WHEN v_at.pending AND NOT v_at.individual;
        v_left := p_served;
        IF NOT v_alone THEN
            v_left := '{}';
            FOREACH v_n IN ARRAY array_positions(v_rows_of, v_at.n::integer) LOOP
                v_left := array_append(v_left, p_served[v_n]);
            END LOOP;
        END IF;
        v_most := p_allowed;
        IF v_spreads THEN
            v_most := least((p_pops[v_left[1]]).messages, p_allowed);
            -- Its share of its own priority. If no higher priority follows, also a share of the rest.
            v_most := greatest(
                least((v_most - 1) / v_at.peers + 1, CASE WHEN v_at.priority > 0 THEN v_at.available END), 1,
                CASE WHEN v_at.peers = 1 AND coalesce(v_at.lower, 0) = 0 THEN (v_most - 1) / v_at.later + 1 END);
        END IF;
        p_base.partition := (p_candidates[v_places[v_at.n]]).partition;
        p_base.partition_id := v_at.id;
        p_base.last_offset := v_at.last_offset;
        v_seen := v_at.seen;
        v_cursor := v_at.locked;
        IF v_at.pending AND v_seen.partition_id IS NULL AND v_at.id <> ALL (p_touched) THEN
            SELECT * INTO v_cursor FROM queen._lock_new_cursor(q.id, v_at.id, p_pops[v_left[1]]);
        END IF;
        v_claims := '{}';
        LOOP
            v_slot := cardinality(p_cursors) + 1;
            IF v_at.pending AND v_at.id = ANY (p_touched) THEN  -- the row that was read is out of date
                FOR k IN 1..cardinality(p_cursors) LOOP
                    v_cursor := p_cursors[k];
                    v_slot := k;
                    EXIT WHEN v_cursor.partition_id = v_at.id AND v_cursor.consumer_group = v_first.consumer_group;
                    v_slot := k + 1;
                END LOOP;
                IF v_slot > cardinality(p_cursors) OR v_claims <> '{}'
                   OR NOT queen._delivers_only_new(v_cursor, q, v_at.last_offset, v_at.jobs_to, p_now) THEN
                    IF v_slot <= cardinality(p_cursors) THEN
                        PERFORM queen._write_runs(p_cursors, p_rows, p_now);
                        p_cursors := '{}';
                        p_rows := '{}';
                        v_slot := 1;
                    END IF;
                    SELECT * INTO v_cursor FROM queen._lock_or_create_cursor(q.id, v_at.id, p_pops[v_left[1]]);
                END IF;
                v_seen := coalesce(v_cursor, v_seen);
            END IF;
            -- A cumulative lease or retry delay from before a change of mode has to end first.
            EXIT WHEN v_cursor.partition_id IS NULL OR queen._is_held(v_cursor, v_at.last_offset, p_now);
            v_done := queen._deliver(v_cursor, q, v_at.jobs_to, p_base, p_pops, v_left, p_started, p_room, v_most,
                                     p_now);
            FOREACH v_claim IN ARRAY v_done.o_claims LOOP
                v_pop := p_pops[v_claim.pop];
                IF v_claim.pop = ANY (v_left) THEN
                    v_left := array_remove(v_left, v_claim.pop);
                    p_started := array_append(p_started, v_claim.pop);
                    v_pop.messages := CASE WHEN v_pop.partitions = 1 THEN 0 ELSE v_pop.messages END;
                    v_pop.partitions := v_pop.partitions - 1;
                END IF;
                v_pop.messages := CASE WHEN v_claim.verdict IN ('last', 'last_shared') THEN 0
                                       ELSE v_pop.messages - v_claim.messages END;
                v_pop.bytes := v_pop.bytes - v_claim.bytes;
                p_pops[v_claim.pop] := v_pop;
                p_room := p_room - v_claim.bytes;
                p_allowed := p_allowed - v_claim.messages;
                v_most := v_most - v_claim.messages;
                v_claims := array_append(v_claims, v_claim);
            END LOOP;
            EXIT WHEN (v_done.o_cursor).partition_id IS NULL;
            v_cursor := v_done.o_cursor;
            p_cursors[v_slot] := v_cursor;
            p_rows := array_cat(p_rows, v_done.o_rows);
            p_touched := array_append(p_touched, v_at.id);
            IF p_room <= 0 OR p_allowed <= 0 THEN
                v_left := '{}';
            END IF;
            EXIT WHEN v_left = '{}' OR queen._is_limited(v_cursor, p_now);
        END LOOP;
        IF v_claims <> '{}' AND v_cursor.shared AND queen._is_limited(v_cursor, p_now) THEN
            v_n := NULL;
            FOREACH v_claim IN ARRAY v_claims LOOP
                CONTINUE WHEN v_claim.pop = v_n;
                v_n := v_claim.pop;
                o_claims := array_append(o_claims, queen._note(p_base, v_n, 'held', queen._held_ms(v_cursor, p_now)));
            END LOOP;
        END IF;
        IF v_left <> '{}' THEN
            v_claim := queen._verdict_without_messages(p_base, v_cursor, v_seen, q, v_at.pending, v_at.jobs_to, p_now);
            FOREACH v_claim.pop IN ARRAY v_left LOOP
                v_claims := array_append(v_claims, v_claim);
            END LOOP;
        END IF;
        FOREACH v_claim IN ARRAY v_claims LOOP
            v_claim.candidate := CASE WHEN v_alone THEN v_places[v_at.n] ELSE (p_pops[v_claim.pop]).first_candidate END;
            o_claims := array_append(o_claims, v_claim);
        END LOOP;
    END LOOP;
    CLOSE c_reached;
    FOREACH v_n IN ARRAY p_served LOOP
        v_pop := p_pops[v_n];
        v_pop.first_candidate := CASE WHEN v_alone THEN p_last ELSE v_pop.first_candidate END + 1;
        p_pops[v_n] := v_pop;
    END LOOP;
END $$;

-- What the pops at the positions p_served learn about a queue with keys or limits, after it has given them p_claims.
-- p_until is when its limit has room again. If it has none, a pop without messages also gets the verdict `leased`
-- for its candidates, because a broker of schema 7 would offer them again at once.
CREATE OR REPLACE FUNCTION queen._queue_notes(
    q queen.queues, p_base queen.claimed_v2, p_pops queen.pop[], p_candidates queen.candidate[], p_served integer[],
    p_claims queen.claimed_v2[], p_until timestamptz, p_now timestamptz)
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_ms       bigint := CASE WHEN p_until IS NOT NULL
                              THEN greatest(ceil(date_part('epoch', p_until - p_now) * 1000), 1) END;
    v_notes    queen.claimed_v2[] := '{}';
    v_answered integer[] := '{}';
    v_claim    queen.claimed_v2;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        v_answered := array_append(v_answered, v_claim.pop);
    END LOOP;
    FOREACH p_base.pop IN ARRAY p_served LOOP
        CONTINUE WHEN p_base.pop <> ALL (v_answered) AND v_ms IS NULL;  -- it was not served
        IF q.keyed THEN
            v_notes := array_append(v_notes, queen._note(p_base, p_base.pop, 'keyed', NULL));
        END IF;
        IF queen._limits_keys(q) OR queen._limits_groups(q, p_now) THEN
            v_notes := array_append(v_notes, queen._note(p_base, p_base.pop, 'limited', v_ms));
        END IF;
        CONTINUE WHEN p_base.pop = ANY (v_answered);
        v_claim := p_base;
        v_claim.verdict := 'leased';
        v_claim.lease_ms := least(v_ms, 250);
        FOR i IN (p_pops[p_base.pop]).first_candidate..(p_pops[p_base.pop]).last_candidate LOOP
            EXIT WHEN (p_candidates[i]).queue <> p_base.queue;
            v_claim.candidate := i;
            v_claim.partition := (p_candidates[i]).partition;
            v_notes := array_append(v_notes, v_claim);
        END LOOP;
    END LOOP;
    RETURN v_notes;
END $$;

-- Claims for the pops at the positions p_active, from their first candidates on, until the claims have p_room bytes.
-- p_cursors and p_rows are changes that have not been written yet. They share the write of the claims.
CREATE OR REPLACE FUNCTION queen._claim_individually(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_room bigint,
    p_cursors queen.log_consumers[], p_rows queen.log_runs[])
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_claims  queen.claimed_v2[] := '{}';
    v_started integer[] := '{}';
    v_touched uuid[] := '{}';
    v_now     timestamptz;
    v_first   queen.pop;
    v_pop     queen.pop;
    v_n       integer;
    v_alike   integer[];  -- the pops that go to the same queue as v_first, in the same way
    v_next    integer[];
    v_served  integer[];
    v_last    integer;
    v_scope   record;
    v_queue   queen.queues;
    v_base    queen.claimed_v2;
    v_own     queen.claimed_v2[];  -- the claims of these pops
    v_given   queen.pop[];
    v_limited boolean;
    v_limit   record;
    v_allowed bigint;
    v_until   timestamptz;
    v_done    record;
BEGIN
    FOR i IN 1..cardinality(p_cursors) LOOP
        v_touched[i] := (p_cursors[i]).partition_id;
    END LOOP;
    WHILE p_active <> '{}' AND p_room > 0 LOOP
        v_first := p_pops[p_active[1]];
        v_base.queue := (p_candidates[v_first.first_candidate]).queue;
        v_alike := '{}';
        FOREACH v_n IN ARRAY p_active LOOP
            v_pop := p_pops[v_n];
            CONTINUE WHEN (v_pop.tenant, v_pop.consumer_group, v_pop.conflate, v_pop.skip_window,
                           (p_candidates[v_pop.first_candidate]).queue) IS DISTINCT FROM
                          (v_first.tenant, v_first.consumer_group, v_first.conflate, v_first.skip_window, v_base.queue);
            v_alike := array_append(v_alike, v_n);
            p_active := array_remove(p_active, v_n);
        END LOOP;
        SELECT q AS queue, (SELECT m.conflation FROM queen.consumer_groups_metadata m
                            WHERE m.queue_id = q.id AND m.consumer_group = v_first.consumer_group LIMIT 1)
        INTO v_scope FROM queen.queues q WHERE q.tenant_id = v_first.tenant AND q.name = v_base.queue LIMIT 1;
        v_queue := v_scope.queue;
        v_base := queen._new_claim(
            v_base.queue, NULL, NULL, 'empty', 250, NULL, v_scope.conflation IS NOT NULL,
            coalesce(v_scope.conflation, queen._conflates(v_first.consumer_group, v_first.conflate)),
            v_queue.min_pop_wait_time, p_delay_s => v_queue.delayed_processing, p_window_s => v_queue.window_buffer);
        v_base.conflict := coalesce(v_base.conflates <> v_first.conflate, false);
        v_now := queen._clock();
        v_allowed := NULL;
        v_until := NULL;
        v_limited := queen._limits_groups(v_queue, v_now) AND NOT queen._is_stopped(v_queue);
        IF v_limited THEN
            IF NOT pg_try_advisory_xact_lock(queen._limit_lock(v_queue.id, v_first.consumer_group)) THEN
                v_claims := array_cat(v_claims, queen._locked_out(v_queue, v_base, p_pops, p_candidates, v_alike));
                CONTINUE;
            ELSIF v_queue.max_running > 0 AND p_cursors <> '{}' THEN
                PERFORM queen._write_runs(p_cursors, p_rows, v_now);
                p_cursors := '{}';
                p_rows := '{}';
            END IF;
            v_limit := queen._queue_room(v_queue, queen._group_limit(v_queue, v_first.consumer_group), true, v_now);
            v_allowed := v_limit.o_room;
        END IF;

        v_own := '{}';
        v_given := p_pops;
        v_next := v_alike;
        v_served := CASE WHEN v_queue.keyed THEN v_next[:1] ELSE v_next END;
        WHILE v_next <> '{}' AND p_room > 0 AND v_allowed IS DISTINCT FROM 0 LOOP
            v_pop := p_pops[v_served[1]];
            v_last := v_pop.first_candidate;
            WHILE cardinality(v_served) = 1 AND v_last < v_pop.last_candidate
                  AND (p_candidates[v_last + 1]).queue = v_base.queue LOOP
                EXIT WHEN v_queue.keyed AND v_last - v_pop.first_candidate + 1
                          >= least(v_pop.messages, CASE WHEN v_pop.partitions > 0 THEN v_pop.partitions END, v_allowed);
                v_last := v_last + 1;
            END LOOP;
            v_done := queen._visit_candidates(v_queue, v_base, p_candidates, v_served, v_last, v_now, p_pops, p_room,
                                              v_allowed, v_started, p_cursors, p_rows, v_touched);
            v_own := array_cat(v_own, v_done.o_claims);
            p_pops := v_done.p_pops;
            p_room := v_done.p_room;
            v_allowed := v_done.p_allowed;
            v_started := v_done.p_started;
            p_cursors := v_done.p_cursors;
            p_rows := v_done.p_rows;
            v_touched := v_done.p_touched;
            FOREACH v_n IN ARRAY v_served LOOP
                v_pop := p_pops[v_n];
                IF v_pop.messages <= 0 OR v_pop.bytes <= 0 OR v_pop.first_candidate > v_pop.last_candidate THEN
                    v_next := array_remove(v_next, v_n);
                ELSIF (p_candidates[v_pop.first_candidate]).queue <> v_base.queue THEN
                    v_next := array_remove(v_next, v_n);
                    p_active := array_append(p_active, v_n);
                END IF;
            END LOOP;
            v_served := v_next[:1];
        END LOOP;

        IF v_limited THEN
            v_until := queen._spend_limit(v_queue, v_limit.p_limit, v_limit.o_room, v_limit.o_until, v_own, p_pops,
                                          v_now);
        END IF;
        IF NOT queen._is_unlimited(v_queue, v_now) THEN
            v_own := array_cat(v_own, queen._queue_notes(v_queue, v_base, v_given, p_candidates, v_alike, v_own,
                                                         v_until, v_now));
        END IF;
        v_claims := array_cat(v_claims, v_own);
    END LOOP;
    IF p_cursors <> '{}' THEN
        PERFORM queen._write_runs(p_cursors, p_rows, coalesce(v_now, queen._clock()));
    END IF;
    RETURN v_claims;
END $$;
