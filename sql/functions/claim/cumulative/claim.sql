-- The claim of cumulative batches. It decides which offsets a pop receives and writes the lease. It works on one row of
-- queen.claimed_v2 for each candidate, which _batch_result turns into the result.
--
-- Every pop ends in _claim_among, unless functions/consume has a shortcut for it. Pops differ only in who picks the
-- candidate partitions: the client, a candidate source, or the scans of functions/candidates/scan.sql.
--
-- A claim never waits for another transaction. It skips a cursor that is locked, and it locks only the
-- cursors that it reaches. Assumes READ COMMITTED.

-- What a claim needs to know about a candidate. Always returns one row. `pending` is false while the
-- queue is stopped or its window holds the partition back, and `due` is the newest timestamp that its
-- delay lets through. A registered group keeps the conflation setting that it was registered with.
--
-- `individual` partitions are claimed by functions/claim. A conflating group gets one
-- message at a time anyway, so it stays cumulative. `restricted` is for functions/claim/cumulative/restricted.sql.
CREATE OR REPLACE FUNCTION queen._claim_target(
    p_tenant uuid, p_queue text, p_partition text, p_group text, p_conflate boolean,
    p_skip_window boolean, p_now timestamptz)
RETURNS TABLE (queue_id uuid, lease_time integer, delay_s integer, window_s integer,
               min_wait_ms integer, due timestamptz, registered boolean, conflates boolean, id uuid,
               last_offset bigint, log_start bigint, cursor_row tid, held_until timestamptz,
               pending boolean, individual boolean, restricted boolean, lifetime integer,
               settings queen.queues, cursor queen.log_consumers, jobs_to bigint)
LANGUAGE sql STABLE AS $$
    SELECT q.id, q.lease_time, q.delayed_processing, q.window_buffer, q.min_pop_wait_time,
           queen._older(p_now, q.delayed_processing), q.conflation IS NOT NULL,
           coalesce(q.conflation, queen._conflates(p_group, p_conflate)),
           p.id, p.last_offset, p.log_start, c.tid,
           CASE WHEN queen._is_live(c.lease_expires_at, p_now) THEN c.lease_expires_at END,
           p.id IS NOT NULL AND (c.tid IS NULL OR c.committed < p.last_offset) AND NOT q.stopped
               AND (p_skip_window OR p.newest_at IS NULL
                    OR p.newest_at <= queen._older(p_now, q.window_buffer)),
           c.delivered_to IS NOT NULL OR q.ack_mode = 'individual'
               AND NOT coalesce(q.conflation, queen._conflates(p_group, p_conflate)),
           q.restricted, q.lifetime, q.settings, c.whole, p.jobs_to
    FROM (SELECT) one
    LEFT JOIN (SELECT q.id, q.lease_time, q.delayed_processing, q.window_buffer, q.min_pop_wait_time,
                      queen._is_stopped(q) AS stopped, q.ack_mode, queen._lifetime(q) AS lifetime, q AS settings,
                      q.max_deliveries > 0 OR q.has_group_segments AS restricted,
                      (SELECT m.conflation FROM queen.consumer_groups_metadata m
                       WHERE m.queue_id = q.id AND m.consumer_group = p_group LIMIT 1)
               FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue LIMIT 1) q ON true
    LEFT JOIN LATERAL queen._partition_by_name(q.id, p_partition) p ON true
    LEFT JOIN LATERAL queen._cursor(p.id, p_group) c ON true
    OFFSET 0
$$;

-- Leases or, with auto-ack, consumes the batches with the verdict `took`, and returns the claims. If two pops
-- took the same cursor, only one of them keeps its claim.
CREATE OR REPLACE FUNCTION queen._apply_claims(p_claims queen.claimed_v2[], p_pops queen.pop[], p_now timestamptz)
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_others   queen.claimed_v2[] := '{}';
    v_leased   queen.claimed_v2[] := '{}';
    v_consumed queen.claimed_v2[] := '{}';
    v_passed   queen.settlement[] := '{}';
    v_cursors  text[] := '{}';
    v_cursor   text;
    v_claim    queen.claimed_v2;
BEGIN
    FOREACH v_claim IN ARRAY p_claims LOOP
        IF v_claim.verdict <> 'took' THEN
            v_others := array_append(v_others, v_claim);
            CONTINUE;
        END IF;
        v_cursor := v_claim.partition_id::text || (p_pops[v_claim.pop]).consumer_group;
        CONTINUE WHEN v_cursor = ANY (v_cursors);
        IF cardinality(p_pops) > 1 THEN
            v_cursors := array_append(v_cursors, v_cursor);
        END IF;
        IF (p_pops[v_claim.pop]).auto_ack THEN
            v_claim.attempt := 1;
            v_consumed := array_append(v_consumed, v_claim);
            v_passed := array_append(v_passed, queen._new_settlement(
                v_claim.partition_id, (p_pops[v_claim.pop]).consumer_group, v_claim.batch_end, v_claim.messages));
        ELSE
            v_leased := array_append(v_leased, v_claim);
        END IF;
    END LOOP;
    IF v_passed <> '{}' THEN
        PERFORM queen._settle(v_passed);
    END IF;
    IF cardinality(v_leased) > 0 THEN
        v_leased := queen._lease_batches(v_leased, p_pops, p_now);
    END IF;
    RETURN v_leased || v_consumed || v_others;
END $$;

-- Decides the cumulative claims of the pops at the positions p_active, and locks their cursors. Each step of
-- the recursion visits the next candidate of every pop.
--
--   o_individual  the pops that have reached a partition of functions/claim with nothing taken
--   o_emptied     moves the cursors whose pending messages retention has all deleted
CREATE OR REPLACE FUNCTION queen._walk_candidates(
    p_pops queen.pop[], p_candidates queen.candidate[], p_active integer[], p_now timestamptz,
    OUT o_claims queen.claimed_v2[], OUT o_individual queen.claimed_v2[], OUT o_emptied queen.settlement[],
    OUT o_restricted boolean, OUT o_bytes bigint)
LANGUAGE plpgsql AS $$
BEGIN
    WITH RECURSIVE walk (n, pop, next, messages, partitions, bytes, claim, restricted, emptied) AS (
        SELECT i, p_pops[i], (p_pops[i]).first_candidate, greatest((p_pops[i]).messages, 1),
               CASE WHEN (p_pops[i]).partitions > 0 THEN (p_pops[i]).partitions ELSE 2147483647 END,
               (p_pops[i]).bytes, NULL::queen.claimed_v2, false, false
        FROM unnest(p_active) i
      UNION ALL
        SELECT w.n, w.pop, w.next + 1,
               CASE WHEN t.individual AND t.pending THEN 0 ELSE w.messages - coalesce(b.messages, 0) END,
               w.partitions - (b.messages IS NOT NULL)::integer, w.bytes - coalesce(b.bytes, 0),
               ROW(w.n, w.next, (p_candidates[w.next]).queue, (p_candidates[w.next]).partition, t.id,
                   CASE WHEN b.messages > 0 THEN 'took'
                        WHEN b.bytes > 0 THEN NULL  -- it does not fit, which ends the pop
                        WHEN t.individual AND t.pending THEN CASE WHEN w.bytes = (w.pop).bytes THEN 'individual' END
                        WHEN t.held_until IS NOT NULL OR t.pending AND k.committed IS NULL THEN 'leased'
                        ELSE 'empty' END,
                   CASE WHEN b.messages > 0
                        THEN queen._lease_seconds((w.pop).lease_seconds, t.lease_time) * 1000::bigint
                        ELSE coalesce(ceil(extract(epoch FROM t.held_until - p_now) * 1000)::bigint, 250) END,
                   t.last_offset, t.registered, t.conflates, coalesce(t.conflates <> (w.pop).conflate, false),
                   t.delay_s, t.window_s, t.min_wait_ms, h.start, b.batch_end, h.base_offset, b.messages,
                   coalesce(b.bytes, 0), NULL, NULL, NULL, NULL, NULL, NULL)::queen.claimed_v2,
               t.restricted, k.committed < t.last_offset AND h.base_offset IS NULL
        FROM walk w
        -- Read the queue, the partition and the cursor, without locks.
        CROSS JOIN LATERAL queen._claim_target(
            (w.pop).tenant, (p_candidates[w.next]).queue, (p_candidates[w.next]).partition,
            (w.pop).consumer_group, (w.pop).conflate, (w.pop).skip_window, p_now) t
        -- Lock the cursor. Only a missing one is inserted: inserts make pops wait for each other.
        LEFT JOIN LATERAL (
            SELECT * FROM (SELECT k.committed, k.attempt_offset FROM queen.log_consumers k
                           WHERE t.pending AND t.held_until IS NULL AND k.ctid = t.cursor_row
                             AND NOT t.individual AND queen._is_idle(k, p_now)
                           FOR UPDATE SKIP LOCKED) existing
            UNION ALL
            SELECT k.committed, k.attempt_offset FROM queen._lock_new_cursor(t.queue_id, t.id, w.pop) k
            WHERE t.pending AND t.cursor_row IS NULL AND NOT t.individual AND queen._is_idle(k, p_now)
            LIMIT 1) k ON true
        -- Find the start of the batch. A conflating group starts at the newest message that is due,
        -- and a redelivery after the messages that have expired.
        LEFT JOIN LATERAL (
            SELECT s.base_offset, greatest(s.base_offset, f.wanted) AS start
            FROM (SELECT greatest(k.committed + 1, CASE
                      WHEN t.conflates AND t.due = 'infinity' THEN t.last_offset
                      WHEN t.conflates THEN queen._offset_until(
                          t.id, t.due, greatest(k.committed, t.log_start - 1), t.last_offset) END, CASE
                      WHEN t.lifetime > 0 AND k.attempt_offset > k.committed THEN 1 + queen._expired_until(
                          t.id, t.lifetime, greatest(k.committed, t.log_start - 1), t.last_offset, p_now) END)
                      AS wanted
                  WHERE k.committed < t.last_offset OFFSET 0) f,
                 queen._next_segment(t.id, f.wanted) s
            OFFSET 0) h ON true
        CROSS JOIN LATERAL queen._batch(
            t.id, h.base_offset, h.start, t.due, CASE WHEN t.conflates THEN 1 ELSE w.messages END,
            w.bytes, w.bytes = (w.pop).bytes, NOT (w.pop).auto_ack) b
        WHERE w.next <= (w.pop).last_candidate AND w.messages > 0 AND w.partitions > 0 AND w.bytes > 0)
    SELECT coalesce(array_agg(w.claim) FILTER (WHERE (w.claim).verdict <> 'individual'), '{}'),
           array_agg(w.claim) FILTER (WHERE (w.claim).verdict = 'individual'),
           array_agg(queen._new_settlement((w.claim).partition_id, (w.pop).consumer_group, (w.claim).last_offset))
               FILTER (WHERE w.emptied),
           bool_or(w.restricted), sum((w.claim).bytes)
    INTO o_claims, o_individual, o_emptied, o_restricted, o_bytes
    FROM walk w WHERE (w.claim).verdict IS NOT NULL;
END $$;

-- The typed result of cumulative claims.
CREATE OR REPLACE FUNCTION queen._batch_result(p_rows queen.claimed_v2[], p_pops queen.pop[], p_offers queen.offers)
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    v_limits   queen.pop_limits[];
    v_verdicts queen.verdict[];
    v_claims   queen.granted[];
    v_verdict  queen.verdict;
    v_seen     boolean[];  -- by pop
    v_load     record;
    c          queen.claimed_v2;
BEGIN
    FOREACH c IN ARRAY p_rows LOOP
        IF v_seen[c.pop] IS NULL THEN
            v_seen[c.pop] := true;
            v_limits := array_append(v_limits, ROW(
                c.pop, c.registered, c.conflates, c.conflict, c.delay_s, c.window_s, c.min_wait_ms, NULL, NULL, NULL,
                NULL, NULL, NULL)::queen.pop_limits);
        END IF;
        v_verdict := queen._new_verdict(
            c.pop, c.candidate, ROW(c.queue, c.partition), c.partition_id,
            CASE WHEN c.attempt IS NULL THEN c.verdict ELSE 'took' END, p_shared => false, p_wait_ms => c.lease_ms,
            p_last_offset => c.last_offset, p_drained => (c.batch_end >= c.last_offset) IS TRUE);
        IF p_offers.want_load[c.pop] THEN
            v_load := queen.log_backlogs_v1(ARRAY[c.partition_id], (p_pops[c.pop]).consumer_group,
                                            coalesce(c.batch_end, -1));
            v_verdict.backlog := v_load.messages[1];
            v_verdict.oldest := v_load.oldest[1];
        END IF;
        v_verdicts := array_append(v_verdicts, v_verdict);
        CONTINUE WHEN c.attempt IS NULL;
        v_claims := array_append(v_claims, ROW(
            c.pop, c.candidate, c.partition_id, CASE c.verdict WHEN 'took' THEN 'delivered' ELSE c.verdict END,
            c.lease_ms, NULL, c.batch_start, c.batch_end, c.base_offset, c.messages, c.attempt, 0, 0, NULL, false,
            NULL)::queen.granted);
    END LOOP;
    RETURN ROW(v_limits, v_verdicts, v_claims)::queen.pop_result;
END $$;
