-- The claim of partitions that are delivered message by message. log_claim_v1 calls it.
--
-- Each result row is a run of consecutive messages, so a candidate can have several rows. Its verdict:
--
--   individual  the pop has leased the run, and the partition is hidden for lease_ms
--   shared      the same with `ordering: none`: other pops can go on claiming the partition
--   last, last_shared
--               the same for the last delivery of a message whose lease has expired before. It may
--               be what kills its consumers, so the pop gets nothing else.
--   exhausted   the run has reached maxDeliveries; the broker must dead-letter it under the pop's lease
--   leased      the oldest unfinished message is hidden for lease_ms
--   hidden      `ordering: none`: nothing is visible for lease_ms, unless a message is pushed
--   empty       as in log_claim_v1

-- Locks a cursor. The row is null if that takes too long. Only a shared cursor is worth waiting for: all
-- its consumers lock it, each for one short statement. The timeout also ends any deadlock.
CREATE OR REPLACE FUNCTION queen._try_lock_cursor(p_pid uuid, p_group text, p_wait boolean)
RETURNS queen.log_consumers
LANGUAGE plpgsql SET lock_timeout = '100ms' AS $$
DECLARE
    v_cursor queen.log_consumers;
BEGIN
    SELECT * INTO v_cursor FROM queen.log_consumers c
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(p_pid, p_group) k) FOR UPDATE SKIP LOCKED;
    IF NOT FOUND AND p_wait THEN
        BEGIN
            SELECT * INTO v_cursor FROM queen._locked_cursor(p_pid, p_group);
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            RETURN NULL;
        END;
    END IF;
    RETURN v_cursor;
END $$;

-- Up to p_limit unfinished messages that can be delivered again, in offset order. With ordering, they
-- end before the first hidden one.
CREATE OR REPLACE FUNCTION queen._redeliverable(
    p_cursor queen.log_consumers, p_limit integer, p_now timestamptz)
RETURNS queen.log_deliveries[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_pid   uuid := p_cursor.partition_id;
    v_group text := p_cursor.consumer_group;
BEGIN
    IF p_cursor.shared THEN
        RETURN ARRAY(SELECT e.d
                     FROM (SELECT d, d."offset"
                           FROM queen._deliveries_visible(v_pid, v_group, p_cursor.lease_expires_at, p_now) d
                           LIMIT p_limit) e
                     ORDER BY e."offset");
    END IF;
    RETURN ARRAY(SELECT e.d
                 FROM (SELECT d, bool_and(d.visible_at <= p_now) OVER (ROWS UNBOUNDED PRECEDING) AS visible
                       FROM queen._deliveries(v_pid, v_group, p_cursor.committed + 1, p_cursor.delivered_to) d
                       LIMIT p_limit) e
                 WHERE e.visible);
END $$;

-- The unfinished messages to deliver again to pops that want p_wanted messages, and those among the
-- visible ones that have expired instead.
--
-- Redeliveries come first. Without ordering, every fourth delivery of a cursor is the turn of the new
-- messages, so that neither kind can starve the other.
CREATE OR REPLACE FUNCTION queen._redeliveries(
    p_cursor queen.log_consumers, p_queue queen.queues, p_wanted integer, p_last_offset bigint,
    p_now timestamptz, OUT again queen.log_deliveries[], OUT expired bigint[])
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_pid     uuid := p_cursor.partition_id;
    v_first   bigint;
    v_expired bigint;
BEGIN
    IF p_cursor.shared AND p_queue.ordering = 'none' AND p_cursor.attempt_count % 4 = 3 THEN
        v_first := queen._first_for_group(v_pid, p_cursor.consumer_group, p_cursor.delivered_to + 1,
                                          p_last_offset);
        IF (SELECT s.created_at <= queen._older(p_now, p_queue.delayed_processing)
            FROM queen._next_segment(v_pid, v_first) s) THEN
            p_wanted := greatest(p_wanted - (p_last_offset - v_first + 1), 0);
        END IF;
    END IF;
    again := queen._redeliverable(p_cursor, p_wanted, p_now);
    expired := '{}';
    IF queen._lifetime(p_queue) > 0 THEN
        v_expired := queen._expired_until(v_pid, queen._lifetime(p_queue), p_cursor.committed,
                                          p_cursor.delivered_to, p_now);
        expired := ARRAY(SELECT d."offset" FROM unnest(again) d WHERE d."offset" <= v_expired);
        again := again[cardinality(expired) + 1:];
    END IF;
END $$;

-- The messages to hand out, numbered in order: p_again, then up to p_new messages from p_start on that
-- are due. `repeats` is the number of the previous message with the same transaction id.
CREATE OR REPLACE FUNCTION queen._next_messages(
    p_pid uuid, p_group text, p_again queen.log_deliveries[], p_start bigint, p_new integer,
    p_due timestamptz)
RETURNS TABLE (n bigint, pos bigint, hash bytea, base_offset bigint, frames bigint, bytes bigint,
               repeats bigint)
LANGUAGE sql STABLE AS $$
    SELECT m.*, lag(m.n) OVER (PARTITION BY m.hash ORDER BY m.n)
    FROM (SELECT row_number() OVER () AS n, a.*
          FROM (SELECT d."offset" AS pos, d.hash, s.base_offset, s.end_offset - s.base_offset + 1,
                       queen._uncompressed_size(s.blob)
                FROM unnest(p_again) d, queen.log_segment_at_v1(p_pid, d."offset") s
                UNION ALL
                (SELECT o, substring(s.hashes FROM (o - s.first)::integer * 16 + 1 FOR 16),
                        s.base_offset, s.frames, s.bytes
                 FROM (SELECT g.base_offset, g.end_offset - g.base_offset + 1 AS frames, r.first, r.last,
                              queen._uncompressed_size(g.blob) AS bytes,
                              (SELECT string_agg(h.hashes, '' ORDER BY h.first)
                               FROM queen._hash_slices(p_pid, r.first, r.last) h) AS hashes
                       FROM queen.log_segments g,
                            LATERAL (SELECT greatest(g.base_offset, p_start) AS first,
                                            least(g.end_offset, p_start + p_new - 1) AS last) r
                       WHERE p_new > 0 AND g.partition_id = p_pid AND g.base_offset < p_start + p_new
                         AND g.base_offset >= (SELECT f.base_offset FROM queen._next_segment(p_pid, p_start) f)
                         AND g.created_at <= p_due AND coalesce(g.only_group = p_group, true)
                       ORDER BY g.base_offset OFFSET 0) s,
                      generate_series(s.first, s.last) o)) a) m
    ORDER BY m.n
$$;

-- Shares the visible messages of one locked cursor among the pops p_pops, in their order, and returns
-- their rows without segments. p_base has the fields that all rows have in common. p_messages and p_bytes
-- are what each pop of the statement still wants. A pop gets no row if the statement has no room for it.
-- p_started are the pops that have messages of other partitions already.
--
-- A pop's messages have distinct transaction ids, so that an ack by id names one message. A queue whose
-- mode has changed gets no new messages until those of the old mode are finished.
CREATE OR REPLACE FUNCTION queen._deliver(
    p_cursor queen.log_consumers, p_queue queen.queues, p_base queen.claim, p_pops integer[],
    p_workers text[], p_messages integer[], p_bytes bigint[], p_lease_s integer[], p_auto_ack boolean[],
    p_started integer[], p_room bigint, p_now timestamptz)
RETURNS queen.claim_result[]
LANGUAGE plpgsql AS $$
DECLARE
    c_horizon CONSTANT interval := '1 s';  -- bounds the finished rows that a busy cursor scans
    v_before  bigint := coalesce(p_cursor.delivered_to, p_cursor.committed);
    v_shared  boolean := coalesce(p_cursor.shared, p_queue.ordering = 'none');
    v_recheck boolean := coalesce(p_cursor.unfinished > 0 AND p_cursor.lease_expires_at <= p_now, false);
    v_wanted  integer := 0;
    v_new     integer := 0;
    v_again   queen.log_deliveries[] := '{}';
    v_removed bigint[] := '{}';
    v_added   queen.log_deliveries[] := '{}';
    v_results queen.claim_result[] := '{}';
    v_run     queen.claim := p_base;
    v_runs    integer := 0;
    v_attempt integer;
    v_row     queen.log_deliveries;
    v_message record;
    v_served  integer := 0;  -- position in p_pops of the pop that is being filled
    v_pop     integer;
    v_first   bigint;        -- the number of its first message
    v_segment bigint;        -- of its last message
    v_verdict text;
    v_cost    bigint;
    v_last    boolean;
    v_back    record;
BEGIN
    FOREACH v_pop IN ARRAY CASE WHEN v_shared THEN p_pops ELSE p_pops[:1] END LOOP
        v_wanted := least(v_wanted::bigint + p_messages[v_pop], 1000000);
    END LOOP;
    IF v_recheck THEN
        v_back := queen._redeliveries(p_cursor, p_queue, v_wanted, p_base.last_offset, p_now);
        v_again := v_back.again;
        v_removed := v_back.expired;
    END IF;
    p_cursor.shared := v_shared;
    p_cursor.delivered_to := v_before;
    IF p_queue.ack_mode = 'individual' AND v_shared = (p_queue.ordering = 'none')
       AND (v_shared OR cardinality(v_again) + cardinality(v_removed) = coalesce(p_cursor.unfinished, 0))
       AND v_before < p_base.last_offset THEN
        v_new := v_wanted - cardinality(v_again);
        p_cursor.delivered_to := queen._first_for_group(
            p_cursor.partition_id, p_cursor.consumer_group, v_before + 1, p_base.last_offset) - 1;
    END IF;

    FOR v_message IN
        SELECT * FROM queen._next_messages(p_cursor.partition_id, p_cursor.consumer_group, v_again,
                                           p_cursor.delivered_to + 1, v_new,
                                           queen._older(p_now, p_queue.delayed_processing))
    LOOP
        v_row := v_again[v_message.n];
        IF v_row IS NULL THEN
            v_row := ROW(p_cursor.partition_id, v_message.pos, NULL, p_now, 0, 0, 0,
                         p_cursor.consumer_group, NULL, v_message.hash);
        END IF;
        v_verdict := CASE WHEN v_shared THEN 'shared' ELSE 'individual' END;
        IF p_queue.max_deliveries BETWEEN 1 AND v_row.attempts THEN
            v_verdict := 'exhausted';
        ELSE
            v_row.attempts := v_row.attempts + 1;
        END IF;
        v_last := v_verdict <> 'exhausted' AND v_row.attempts = p_queue.max_deliveries
                  AND (v_row.expiries > 0 OR v_row.lease IS NOT NULL);
        IF v_last THEN
            v_verdict := CASE WHEN v_shared THEN 'last_shared' ELSE 'last' END;
        END IF;

        -- Every run carries its segments, and pays for them.
        v_cost := CASE WHEN v_message.pos = v_run.batch_end + 1 AND v_message.base_offset = v_segment
                            AND v_row.attempts = v_attempt AND v_verdict = v_run.verdict
                       THEN 0 ELSE v_message.bytes END;
        IF v_served = 0 OR p_messages[v_pop] = 0 OR v_cost > greatest(p_bytes[v_pop], 0)
           OR v_message.repeats >= v_first OR v_last THEN
            EXIT WHEN v_served = cardinality(p_pops) OR v_served > 0 AND (NOT v_shared OR p_room <= 0);
            EXIT WHEN v_last AND p_pops[v_served + 1] = ANY (p_started);
            v_served := v_served + 1;
            v_pop := p_pops[v_served];
            v_first := v_message.n;
            v_cost := v_message.bytes;
            IF v_cost > p_bytes[v_pop] THEN  -- a share of the segment, as in _batch
                p_messages[v_pop] := least(p_messages[v_pop],
                                           greatest(v_message.frames * p_bytes[v_pop] / v_cost, 1));
            END IF;
        END IF;
        IF (v_pop = v_run.pop AND v_message.pos = v_run.batch_end + 1 AND v_row.attempts = v_attempt
            AND v_verdict = v_run.verdict) IS NOT TRUE THEN
            v_runs := v_runs + 1;
            v_attempt := v_row.attempts;
            v_run.pop := v_pop;
            v_run.verdict := v_verdict;
            v_run.lease_ms := queen._lease_seconds(p_lease_s[v_pop], p_queue.lease_time) * 1000::bigint;
            v_run.batch_start := v_message.pos;
            v_run.base_offset := v_message.base_offset;
            v_run.messages := 0;
            v_run.bytes := 0;
        END IF;
        v_run.batch_end := v_message.pos;
        v_run.messages := v_run.messages + 1;
        v_run.bytes := v_run.bytes + v_cost;
        v_results[v_runs] := ROW(v_run, v_attempt, NULL, NULL, NULL, NULL)::queen.claim_result;
        v_segment := v_message.base_offset;
        p_messages[v_pop] := CASE WHEN v_last THEN 0 ELSE p_messages[v_pop] - 1 END;
        p_bytes[v_pop] := p_bytes[v_pop] - v_cost;
        p_room := p_room - v_cost;

        IF v_message.n <= cardinality(v_again) THEN
            v_removed := array_append(v_removed, v_message.pos);
        ELSE
            p_cursor.delivered_to := v_message.pos;
        END IF;
        IF p_auto_ack[v_pop] AND v_verdict <> 'exhausted' THEN
            p_cursor.total_consumed := p_cursor.total_consumed + 1;
        ELSE
            v_row.expiries := v_row.expiries + (v_row.lease IS NOT NULL)::integer;
            v_row.lease := p_workers[v_pop];
            v_row.visible_at := p_now + v_run.lease_ms * interval '1 ms';
            v_added := array_append(v_added, v_row);
        END IF;
    END LOOP;

    IF v_runs > 0 OR v_recheck OR p_cursor.delivered_to > v_before THEN
        -- The starvation guard recognizes a delivery by this count.
        p_cursor.attempt_count := (p_cursor.attempt_count + least(v_runs, 1)) % 1000000;
        p_cursor := queen._write_deliveries(
            p_cursor, v_removed, v_added, p_now,
            CASE WHEN v_runs = 0 THEN 'infinity' WHEN v_recheck THEN p_now + c_horizon END);
    END IF;

    -- The other pops are sent again if something may be left for them.
    v_run := p_base;
    v_run.lease_ms := greatest(ceil(extract(epoch FROM p_cursor.lease_expires_at - p_now) * 1000), 0);
    v_run.verdict := CASE WHEN p_cursor.unfinished IS NOT NULL
                          THEN CASE WHEN v_shared THEN 'hidden' ELSE 'leased' END
                          WHEN v_new = 0 AND p_cursor.committed < p_base.last_offset THEN 'leased'  -- a new mode
                          ELSE 'empty' END;
    IF v_run.verdict = 'hidden' AND v_runs = 0 AND v_new > 0 AND p_cursor.delivered_to < p_base.last_offset THEN
        v_run.lease_ms := least(v_run.lease_ms, 1000);  -- the queue's delay holds new messages back
    END IF;
    IF v_runs = 0 AND (v_removed = '{}' OR v_run.verdict = 'empty')
       OR v_run.verdict = 'leased' AND v_run.lease_ms > 0
       OR coalesce(p_cursor.delivered_to, p_cursor.committed) >= p_base.last_offset
          AND (p_cursor.lease_expires_at <= p_now) IS NOT TRUE THEN
        FOREACH v_pop IN ARRAY p_pops[v_served + 1:] LOOP
            v_run.pop := v_pop;
            v_results := array_append(v_results, ROW(v_run, NULL, NULL, NULL, NULL, NULL)::queen.claim_result);
        END LOOP;
    END IF;
    RETURN v_results;
END $$;

-- Continues the pops of log_claim_v1 that have reached such a partition, at the candidates p_from. Each
-- round visits the next candidate of every pop, and serves all pops of one cursor together.
CREATE OR REPLACE FUNCTION queen._claim_individually(
    p_from queen.claim[], p_queues text[], p_partitions text[], p_ends integer[], p_tenants uuid[],
    p_groups text[], p_workers text[], p_messages integer[], p_max_partitions integer[], p_bytes bigint[],
    p_lease_s integer[], p_auto_ack boolean[], p_sub_modes text[], p_sub_from text[],
    p_conflate boolean[], p_skip_window boolean[], p_room bigint, p_cached bytea)
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql AS $$
DECLARE
    v_next    integer[] := array_fill(NULL::integer, ARRAY[cardinality(p_ends)]);
    v_wait    boolean := true;  -- only the first round locks in the order of other transactions
    v_now     timestamptz := queen._clock();
    v_active  integer[] := '{}';
    v_results queen.claim_result[] := '{}';
    v_rows    queen.claim_result[];
    v_row     queen.claim_result;
    v_claim   queen.claim;
    v_cursor  queen.log_consumers;
    v_at      record;
    v_pop     integer;
    v_counted integer;
    v_started integer[] := '{}';
BEGIN
    FOREACH v_claim IN ARRAY p_from LOOP
        v_pop := v_claim.pop;
        v_active := array_append(v_active, v_pop);
        v_next[v_pop] := v_claim.candidate;
        p_messages[v_pop] := greatest(p_messages[v_pop], 1);
        p_max_partitions[v_pop] := coalesce(nullif(greatest(p_max_partitions[v_pop], 0), 0), 2147483647);
    END LOOP;
    WHILE v_active <> '{}' AND p_room > 0 LOOP
        FOR v_at IN
            SELECT g.*, t.*, (SELECT q FROM queen.queues q WHERE q.id = t.queue_id) AS settings
            FROM (SELECT p_tenants[i] AS tenant, p_queues[v_next[i]] AS queue,
                         p_partitions[v_next[i]] AS partition, p_groups[i] AS grp,
                         p_conflate[i] AS conflate, p_skip_window[i] AS skip_window,
                         array_agg(i) AS pops
                  FROM unnest(v_active) i GROUP BY 1, 2, 3, 4, 5, 6) g,
                 queen._claim_target(g.tenant, g.queue, g.partition, g.grp, g.conflate, g.skip_window,
                                     v_now) t
            ORDER BY t.id, g.grp
        LOOP
            CONTINUE WHEN v_at.pending AND NOT v_at.individual;  -- another queue of a scan
            EXIT WHEN p_room <= 0;
            v_claim := ROW(NULL, NULL, v_at.queue, v_at.partition, v_at.id, 'empty', 250, v_at.last_offset,
                           NULL, NULL, v_at.registered, v_at.conflates,
                           coalesce(v_at.conflates <> v_at.conflate, false), v_at.delay_s, v_at.window_s,
                           v_at.min_wait_ms, NULL, NULL, NULL, 0);
            v_cursor := NULL;
            IF v_at.held_until IS NOT NULL AND NOT (v_at.pending AND v_at.shared AND v_at.undelivered) THEN
                v_claim.verdict := CASE WHEN v_at.shared THEN 'hidden' ELSE 'leased' END;
                v_claim.lease_ms := ceil(extract(epoch FROM v_at.held_until - v_now) * 1000);
            ELSIF v_at.pending THEN
                IF v_at.cursor_row IS NULL THEN
                    PERFORM queen._lock_new_cursor(v_at.queue_id, v_at.id, v_at.grp, p_sub_modes[v_at.pops[1]],
                                                   p_sub_from[v_at.pops[1]], v_now);
                END IF;
                v_cursor := queen._try_lock_cursor(v_at.id, v_at.grp, v_wait AND v_at.unordered);
                v_wait := v_wait AND (v_cursor.partition_id IS NOT NULL OR NOT v_at.unordered);
                v_now := queen._clock();
                v_claim.verdict := CASE WHEN v_at.unordered THEN 'hidden' ELSE 'leased' END;
                v_claim.lease_ms := CASE WHEN v_at.unordered THEN 20 ELSE 250 END;
            END IF;

            -- A cumulative lease or retry delay from before a change of mode has to end first.
            IF v_cursor.unfinished IS NOT NULL
               OR v_cursor.partition_id IS NOT NULL AND (v_cursor.lease_expires_at >= v_now) IS NOT TRUE THEN
                v_rows := queen._deliver(v_cursor, v_at.settings, v_claim, v_at.pops, p_workers, p_messages,
                                         p_bytes, p_lease_s, p_auto_ack, v_started, p_room, v_now);
            ELSE
                v_rows := '{}';
                FOREACH v_pop IN ARRAY v_at.pops LOOP
                    v_claim.pop := v_pop;
                    v_row := ROW(v_claim, NULL, NULL, NULL, NULL, NULL);
                    v_rows := array_append(v_rows, v_row);
                END LOOP;
            END IF;
            v_counted := 0;
            FOREACH v_row IN ARRAY v_rows LOOP
                v_claim := v_row.claim;
                v_pop := v_claim.pop;
                v_claim.candidate := v_next[v_pop];
                v_row.claim := v_claim;
                v_results := array_append(v_results, v_row);
                CONTINUE WHEN v_claim.messages IS NULL;
                v_started := array_append(v_started, v_pop);
                p_messages[v_pop] := CASE WHEN v_claim.verdict IN ('last', 'last_shared') THEN 0
                                          ELSE p_messages[v_pop] - v_claim.messages END;
                p_bytes[v_pop] := p_bytes[v_pop] - v_claim.bytes;
                p_room := p_room - v_claim.bytes;
                p_max_partitions[v_pop] := p_max_partitions[v_pop] - (v_pop <> v_counted)::integer;
                v_counted := v_pop;
            END LOOP;
        END LOOP;
        v_wait := false;
        FOREACH v_pop IN ARRAY v_active LOOP
            v_next[v_pop] := v_next[v_pop] + 1;
            IF v_next[v_pop] > p_ends[v_pop]
               OR least(p_messages[v_pop], p_max_partitions[v_pop], p_bytes[v_pop]) <= 0 THEN
                v_active := array_remove(v_active, v_pop);
            END IF;
        END LOOP;
    END LOOP;
    RETURN QUERY SELECT r.claim, r.attempt, s.*
                 FROM unnest(v_results) r, queen._claimed_segments(r.claim, p_cached) s;
END $$;
