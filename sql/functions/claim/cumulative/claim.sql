-- The general claim of cumulative batches. One statement decides which offsets each pop receives, and another writes
-- the leases.

-- What a claim needs to know about a candidate. Always returns one row. `pending` is false while the
-- queue is stopped or its window holds the partition back, and `due` is the newest timestamp that its
-- delay lets through. A registered group keeps the conflation setting that it was registered with.
--
-- `individual` partitions are claimed by functions/claim/individual. A conflating group gets one message at a time
-- anyway, so it stays cumulative. `restricted` is for restricted.sql.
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

-- Decides the claims of the pops at the positions p_active, and locks their cursors. Each step of the recursion visits
-- the next candidate of every pop. It writes no lease.
CREATE OR REPLACE FUNCTION queen._visit_candidates(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_now timestamptz,
    OUT o_visits queen.batch_visits)
LANGUAGE plpgsql AS $$
BEGIN
    WITH RECURSIVE visits AS (
        SELECT i AS n, p_pops[i] AS pop, (p_pops[i]).first_candidate AS next,
               greatest((p_pops[i]).messages, 1) AS messages,
               CASE WHEN (p_pops[i]).partitions > 0 THEN (p_pops[i]).partitions ELSE 2147483647 END AS partitions,
               (p_pops[i]).bytes, NULL::queen.pop_limits AS limits, NULL::queen.verdict AS verdict,
               NULL::queen.granted AS claim, NULL::bigint AS size, false AS conflates, false AS restricted,
               false AS emptied
        FROM unnest(p_active) i
      UNION ALL
        SELECT w.n, w.pop, w.next + 1,
               CASE WHEN t.individual AND t.pending THEN 0 ELSE w.messages - coalesce(b.messages, 0) END,
               w.partitions - (b.messages IS NOT NULL)::integer, w.bytes - coalesce(b.bytes, 0),
               CASE WHEN w.next = (w.pop).first_candidate THEN queen._batch_limits(
                   w.n, t.registered, t.conflates, (t.conflates <> (w.pop).conflate) IS TRUE, t.delay_s, t.window_s,
                   t.min_wait_ms) END,
               queen._new_verdict(
                   w.n, w.next, p_candidates[w.next], t.id,
                   p_state => CASE
                       WHEN b.messages > 0 THEN 'took'
                       WHEN b.bytes > 0 THEN NULL  -- it does not fit, which ends the pop
                       WHEN t.individual AND t.pending THEN CASE WHEN w.bytes = (w.pop).bytes THEN 'individual' END
                       WHEN t.held_until IS NOT NULL OR t.pending AND k.committed IS NULL THEN 'leased'
                       ELSE 'empty' END,
                   p_wait_ms => CASE
                       WHEN b.messages > 0 THEN l.ms
                       ELSE coalesce(ceil(extract(epoch FROM t.held_until - p_now) * 1000)::bigint, 250) END,
                   p_shared => false, p_last_offset => t.last_offset,
                   p_drained => (b.batch_end >= t.last_offset) IS TRUE),
               CASE WHEN b.messages > 0 THEN queen._batch_claim(
                   w.n, w.next, t.id, l.ms, p_first => h.start, p_last => b.batch_end, p_base => h.base_offset,
                   p_messages => b.messages,
                   p_failures => CASE WHEN k.retry_offset = h.start THEN k.batch_retry_count ELSE 0 END,
                   p_attempt => CASE WHEN (w.pop).auto_ack THEN 1
                                     ELSE queen._next_attempt(k.attempt_offset, k.attempt_count, h.start) END) END,
               CASE WHEN b.messages > 0 THEN b.bytes END, t.conflates,
               t.restricted OR (w.pop).max_deliveries > 0 AND queen._redelivers_next(t.cursor)
                   OR (h.start > k.committed + 1 AND t.lifetime > 0 AND NOT t.conflates) IS TRUE,
               k.committed < t.last_offset AND h.base_offset IS NULL
        FROM visits w
        -- Read the queue, the partition and the cursor, without locks.
        CROSS JOIN LATERAL queen._claim_target(
            (w.pop).tenant, (p_candidates[w.next]).queue, (p_candidates[w.next]).partition,
            (w.pop).consumer_group, (w.pop).conflate, (w.pop).skip_window, p_now) t
        -- Lock the cursor. Only a missing one is inserted: inserts make pops wait for each other.
        LEFT JOIN LATERAL (
            SELECT * FROM (SELECT k.committed, k.attempt_offset, k.attempt_count, k.retry_offset, k.batch_retry_count
                           FROM queen.log_consumers k
                           WHERE t.pending AND t.held_until IS NULL AND k.ctid = t.cursor_row
                             AND NOT t.individual AND queen._is_idle(k, p_now)
                           FOR UPDATE SKIP LOCKED) existing
            UNION ALL
            SELECT k.committed, k.attempt_offset, k.attempt_count, k.retry_offset, k.batch_retry_count
            FROM queen._lock_new_cursor(t.queue_id, t.id, w.pop) k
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
        CROSS JOIN LATERAL (SELECT queen._lease_seconds((w.pop).lease_seconds, t.lease_time) * 1000::bigint AS ms) l
        WHERE w.next <= (w.pop).last_candidate AND w.messages > 0 AND w.partitions > 0 AND w.bytes > 0)
    SELECT array_agg(w.limits) FILTER (WHERE (w.limits).pop = w.n AND (w.verdict).state <> 'individual') AS limits,
           array_agg(w.verdict) FILTER (WHERE (w.verdict).state <> 'individual') AS verdicts,
           array_agg(w.claim) FILTER (WHERE w.size IS NOT NULL) AS claims,
           array_agg(w.size) FILTER (WHERE w.size IS NOT NULL) AS sizes,
           coalesce(sum(w.size), 0) AS bytes,
           array_agg((w.verdict).candidate) FILTER (WHERE w.conflates) AS conflating,
           array_agg(w.verdict) FILTER (WHERE (w.verdict).state = 'individual') AS individual,
           array_agg(queen._new_settlement((w.verdict).partition_id, (w.pop).consumer_group, (w.verdict).last_offset))
               FILTER (WHERE w.emptied) AS emptied,
           bool_or(w.restricted) AS restricted, bool_or((w.pop).auto_ack) AS consumes
    INTO o_visits FROM visits w WHERE (w.verdict).state IS NOT NULL;
END $$;

-- Leaves out the pops that come after the statement has its bytes.
CREATE OR REPLACE FUNCTION queen._within_result_bytes(INOUT p_visits queen.batch_visits)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_last_pop integer := (
        SELECT min(s.pop) FROM (SELECT c.pop, sum(p_visits.sizes[c.ordinality]) OVER (ORDER BY c.pop) AS bytes
                                FROM unnest(p_visits.claims) WITH ORDINALITY c) s
        WHERE s.bytes >= queen._result_bytes());
BEGIN
    p_visits.limits := ARRAY(SELECT l FROM unnest(p_visits.limits) l WHERE l.pop <= v_last_pop);
    p_visits.verdicts := ARRAY(SELECT v FROM unnest(p_visits.verdicts) v WHERE v.pop <= v_last_pop);
    p_visits.sizes := ARRAY(SELECT p_visits.sizes[c.ordinality] FROM unnest(p_visits.claims) WITH ORDINALITY c
                            WHERE c.pop <= v_last_pop);
    p_visits.claims := ARRAY(SELECT c FROM unnest(p_visits.claims) c WHERE c.pop <= v_last_pop);
END $$;

-- Claims for the pops at the positions p_active. A pop visits its candidates in order until it has its messages, its
-- partitions or its bytes, or reaches a partition that delivers individually.
--
-- o_individual are the pops that have reached one with nothing taken. It is then their first candidate in p_pops.
CREATE OR REPLACE FUNCTION queen._claim_batches(
    INOUT p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers,
    OUT o_result queen.pop_result, OUT o_individual integer[], OUT o_bytes bigint)
LANGUAGE plpgsql SET enable_sort = off AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_visits  queen.batch_visits := queen._visit_candidates(p_pops, p_candidates, p_active, v_now);
    v_verdict queen.verdict;
    v_pop     queen.pop_v2;
BEGIN
    IF v_visits.emptied IS NOT NULL THEN
        PERFORM queen._pass_expired(queen._locked_cursor(s.partition_id, s.consumer_group), s.committed)
        FROM unnest(v_visits.emptied) s;
        PERFORM queen._settle(v_visits.emptied);
    END IF;
    o_bytes := v_visits.bytes;
    IF o_bytes > queen._result_bytes() THEN
        v_visits := queen._within_result_bytes(v_visits);
    END IF;
    IF v_visits.restricted AND v_visits.claims IS NOT NULL THEN
        v_visits := queen._restrict_batches(v_visits, p_pops, v_now);
    END IF;
    o_result := queen._grant_batches(v_visits, p_pops, p_offers, v_now);
    FOREACH v_verdict IN ARRAY coalesce(v_visits.individual, '{}') LOOP
        v_pop := p_pops[v_verdict.pop];
        v_pop.first_candidate := v_verdict.candidate;
        p_pops[v_verdict.pop] := v_pop;
        o_individual := array_append(o_individual, v_verdict.pop);
    END LOOP;
END $$;
