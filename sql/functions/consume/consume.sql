-- The statement of the common ack and the common pop. Waiting acks and pops share it, and so its commit.

-- Applies the completions, and then serves the pops. Each result row has one of three things: the result of a
-- completion, a claim, or a segment of the claims. p_cached is explained at _claimed_segments.
--
-- Without p_wait, it waits for nothing. With it, it first waits briefly for the cursors of the completions and
-- of each pop's first candidate. The broker passes that only for the requests of a single queue.
--
-- p_shared is a hint that all requests are for queues without ordering. Acks and pops then share one write.
-- p_whole is one that each completion ends its lease.
CREATE OR REPLACE FUNCTION queen.log_consume_v3(
    p_completions queen.completion[], p_pops queen.pop[], p_candidates queen.candidate[], p_wait boolean,
    p_cached bytea, p_shared boolean DEFAULT false, p_whole boolean DEFAULT false)
RETURNS TABLE (ack queen.ack_result, claim queen.claimed_v2, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET work_mem = '256MB' AS $$
DECLARE
    v_acks   queen.ack_result[];
    v_claims queen.claimed_v2[];
    v_shared integer[];
    v_runs   record;
BEGIN
    IF p_wait THEN
        PERFORM queen._await_consumers(p_completions, p_pops, p_candidates);
    END IF;
    IF cardinality(p_completions) = 0 THEN
        v_acks := '{}';
    ELSIF p_shared AND p_whole THEN
        v_acks := queen._complete_plainly(p_completions);
    END IF;
    IF p_shared AND cardinality(p_pops) > 0 THEN
        v_claims := CASE WHEN v_acks IS NOT NULL THEN queen._lease_plainly(p_pops, p_candidates) END;
        IF cardinality(v_claims) IS DISTINCT FROM cardinality(p_pops) THEN
            v_shared := queen._shared_pops(p_pops, p_candidates);
        END IF;
    END IF;
    IF v_shared IS NOT NULL AND v_acks IS NULL THEN
        v_runs := queen._complete_runs(p_completions, queen._clock());
        v_acks := v_runs.o_results;
        v_claims := queen._claim_individually(p_pops, p_candidates, v_shared, queen._result_bytes(),
                                              v_runs.o_cursors, v_runs.o_rows);
    ELSIF v_shared IS NOT NULL THEN
        v_claims := v_claims || queen._claim_individually(
            p_pops, p_candidates, v_shared[coalesce(cardinality(v_claims), 0) + 1:], queen._result_bytes(), '{}', '{}');
    ELSE
        v_acks := coalesce(v_acks, queen._complete(p_completions, false, queen._clock()));
        IF v_claims IS NULL AND cardinality(p_pops) > 0 THEN
            v_claims := queen._serve_pops(p_pops, p_candidates);
        END IF;
    END IF;
    FOREACH ack IN ARRAY v_acks LOOP
        RETURN NEXT;
    END LOOP;
    ack := NULL;
    IF v_claims IS NOT NULL THEN
        FOREACH claim IN ARRAY v_claims LOOP
            RETURN NEXT;
        END LOOP;
        RETURN QUERY SELECT NULL::queen.ack_result, NULL::queen.claimed_v2, s
                     FROM queen._claimed_segments(v_claims, p_cached) s;
    END IF;
END $$;

-- The positions of all pops if each is for a queue without ordering, and of a registered group that does not
-- conflate. Otherwise null.
CREATE OR REPLACE FUNCTION queen._shared_pops(p_pops queen.pop[], p_candidates queen.candidate[])
RETURNS integer[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_all      integer[] := '{}';
    v_pop      queen.pop;
    v_key      text[];
    v_last_key text[];
BEGIN
    FOREACH v_pop IN ARRAY p_pops LOOP
        v_all := array_append(v_all, cardinality(v_all) + 1);
        v_key := ARRAY[(p_candidates[v_pop.first_candidate]).queue, v_pop.consumer_group, v_pop.tenant::text];
        CONTINUE WHEN v_key = v_last_key;
        v_last_key := v_key;
        PERFORM FROM (SELECT q.id, q.ordering FROM queen.queues q
                      WHERE q.tenant_id = v_pop.tenant AND q.name = v_key[1] LIMIT 1) q,
             LATERAL (SELECT FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = q.id AND m.consumer_group = v_pop.consumer_group AND NOT m.conflation
                      LIMIT 1) m
        WHERE q.ordering = 'none';
        IF NOT FOUND THEN
            RETURN NULL;
        END IF;
    END LOOP;
    RETURN v_all;
END $$;

CREATE OR REPLACE FUNCTION queen._await_consumers(
    p_completions queen.completion[], p_pops queen.pop[], p_candidates queen.candidate[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._await_limits(array_agg(q.id), array_agg(o.consumer_group))
    FROM unnest(p_pops) o, LATERAL (SELECT q.id FROM queen.queues q
                                    WHERE q.tenant_id = o.tenant AND q.name = (p_candidates[o.first_candidate]).queue
                                      AND queen._limits_groups(q, queen._clock()) LIMIT 1) q;
    PERFORM queen._await_cursors(array_agg(w.pid), array_agg(w.grp))
    FROM (SELECT c.partition_id, c.consumer_group
          FROM (SELECT DISTINCT c.tenant, c.partition_id, c.consumer_group FROM unnest(p_completions) c) c,
               queen._partition_names(c.partition_id) n
          WHERE n.tenant_id = c.tenant
          UNION ALL
          SELECT p.id, o.consumer_group
          FROM (SELECT DISTINCT o.tenant, o.consumer_group, (p_candidates[o.first_candidate]).*
                FROM unnest(p_pops) o) o,
               queen._find_partition(o.tenant, o.queue, o.partition) p) AS w (pid, grp);
END $$;

-- Has the effect of _claim_among for all pops, whose candidates are in one queue each. Most of that function's
-- cost is the start of its large plan, so the usual pops go round it.
CREATE OR REPLACE FUNCTION queen._serve_pops(p_pops queen.pop[], p_candidates queen.candidate[])
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now        timestamptz := queen._clock();
    v_claims     queen.claimed_v2[];
    v_first_runs queen.claimed_v2[];
    v_cursors    queen.log_consumers[];  -- of those
    v_individual integer[];
    v_others     integer[];
    v_claim      queen.claimed_v2;
BEGIN
    SELECT coalesce(array_agg(s.claim) FILTER (WHERE (s.claim).verdict = 'took'), '{}'),
           array_agg(s.claim) FILTER (WHERE (s.claim).verdict = 'individual'),
           array_agg(s.cursor) FILTER (WHERE (s.claim).verdict = 'individual'),
           array_agg(i) FILTER (WHERE s.individual), array_agg(i) FILTER (WHERE s.individual IS NOT TRUE)
    INTO v_claims, v_first_runs, v_cursors, v_individual, v_others
    FROM generate_subscripts(p_pops, 1) i
    LEFT JOIN LATERAL queen._first_batch(i, p_pops[i], p_candidates[(p_pops[i]).first_candidate], v_now) s ON true;
    IF cardinality(v_claims) > 0 THEN
        v_claims := queen._lease_batches(v_claims, p_pops, v_now);
    END IF;
    IF v_first_runs IS NOT NULL THEN
        v_claims := v_claims || queen._lease_first_runs(v_first_runs, v_cursors, p_pops, v_now);
    END IF;
    FOREACH v_claim IN ARRAY v_claims LOOP
        v_others := array_remove(v_others, v_claim.pop);
        v_individual := array_remove(v_individual, v_claim.pop);
    END LOOP;
    IF v_individual <> '{}' THEN
        v_claims := v_claims || queen._claim_individually(
            p_pops, p_candidates, v_individual, queen._result_bytes(), '{}', '{}');
    END IF;
    IF v_others <> '{}' THEN
        v_claims := v_claims || queen._claim_among(p_pops, p_candidates, v_others);
    END IF;
    RETURN v_claims;
END $$;

-- Leases the `individual` claims of _first_batch, whose cursors have no runs yet, and returns them. If two pops
-- took the same cursor, only the first is returned.
CREATE OR REPLACE FUNCTION queen._lease_first_runs(
    p_claims queen.claimed_v2[], p_cursors queen.log_consumers[], p_pops queen.pop[], p_now timestamptz)
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql AS $$
DECLARE
    v_leased  queen.claimed_v2[] := '{}';
    v_cursors queen.log_consumers[] := '{}';
    v_rows    queen.log_runs[] := '{}';
    v_taken   text[] := '{}';
    v_cursor  queen.log_consumers;
    v_claim   queen.claimed_v2;
    v_done    record;
BEGIN
    FOR i IN 1..cardinality(p_claims) LOOP
        v_cursor := p_cursors[i];
        CONTINUE WHEN v_cursor.partition_id::text || v_cursor.consumer_group = ANY (v_taken);
        v_taken := array_append(v_taken, v_cursor.partition_id::text || v_cursor.consumer_group);
        v_claim := p_claims[i];
        v_claim.offsets := queen._span(v_claim.batch_start, v_claim.batch_end);
        v_claim.attempt := 1;
        v_claim.priority := 0;
        v_done := queen._lease_runs(queen._opened(v_cursor, false),
                                    ARRAY[queen._new_run(v_cursor, v_claim.offsets)], '{}', ARRAY[v_claim], p_pops,
                                    p_now);
        v_leased := array_append(v_leased, v_claim);
        v_cursors := array_append(v_cursors, v_done.p_cursor);
        v_rows := array_cat(v_rows, v_done.o_rows);
    END LOOP;
    PERFORM queen._write_runs(v_cursors, v_rows, p_now);
    RETURN v_leased;
END $$;

-- For the pop p_n of a registered group that does not conflate: whether its queue delivers individually, and its
-- claim, if that is a plain first delivery from one segment of its first candidate, in a queue with ordering. It
-- then locks the cursor. The limit on the segment's stored size bounds a statement's result. The planner inlines
-- this.
CREATE OR REPLACE FUNCTION queen._first_batch(
    p_n integer, p_pop queen.pop, p_candidate queen.candidate, p_now timestamptz)
RETURNS TABLE (individual boolean, claim queen.claimed_v2, cursor queen.log_consumers)
LANGUAGE sql STABLE AS $$
    SELECT q.individual, b.claim, b.cursor
    FROM (SELECT q.id, q.lease_time, q.min_pop_wait_time, q.ack_mode = 'individual' AS individual,
                 q.ordering <> 'none' AND NOT (queen._is_stopped(q) OR q.has_group_segments)
                     AND q.delayed_processing = 0 AND q.window_buffer = 0
                     AND (q.ack_mode <> 'individual' OR queen._is_unlimited(q, p_now)) AS plain,
                 q.max_deliveries > 0 OR queen._lifetime(q) > 0 AS checks_redeliveries
          FROM queen.queues q WHERE q.tenant_id = p_pop.tenant AND q.name = p_candidate.queue LIMIT 1) q
    CROSS JOIN LATERAL (SELECT FROM queen.consumer_groups_metadata m
                        WHERE m.queue_id = q.id AND m.consumer_group = p_pop.consumer_group AND NOT m.conflation
                        LIMIT 1) m
    LEFT JOIN LATERAL (
        SELECT queen._new_claim(
                   p_candidate.queue, p_candidate.partition, p.id,
                   CASE WHEN q.individual THEN 'individual' ELSE 'took' END,
                   queen._lease_seconds(p_pop.lease_seconds, q.lease_time) * 1000::bigint,
                   p_pop => p_n, p_candidate => p_pop.first_candidate, p_last_offset => p.last_offset,
                   p_registered => true, p_conflates => false, p_conflict => p_pop.conflate IS TRUE,
                   p_min_wait_ms => q.min_pop_wait_time, p_batch_start => k.first,
                   p_batch_end => least(k.first + p_pop.messages - 1, g.end_offset), p_base_offset => g.base_offset,
                   p_messages => least(p_pop.messages, g.end_offset - k.first + 1)::integer) AS claim, k.cursor
        FROM queen._partition_by_name(q.id, p_candidate.partition) p,
             LATERAL (SELECT k.committed + 1 AS first, CASE WHEN q.individual THEN k END AS cursor
                      FROM queen.log_consumers k
                      WHERE k.partition_id = p.id
                        AND k.consumer_group BETWEEN p_pop.consumer_group AND p_pop.consumer_group
                        AND k.committed < p.last_offset AND queen._is_idle(k, p_now)
                        AND (q.individual AND (p.jobs_to > k.committed OR queen._is_limited(k, p_now)))
                            IS NOT TRUE
                        AND (q.checks_redeliveries
                             AND greatest(k.attempt_offset, k.narrowed_to) > k.committed) IS NOT TRUE
                      ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k,
             LATERAL (SELECT * FROM queen.log_segments g WHERE g.partition_id = p.id AND g.base_offset <= k.first
                      ORDER BY g.base_offset DESC LIMIT 1) g
        WHERE q.plain AND NOT p_pop.auto_ack AND p_pop.messages > 0 AND p_pop.bytes > 0
          AND 1 IN (p_pop.partitions, p_pop.messages, p_pop.last_candidate - p_pop.first_candidate + 1)
          AND g.only_group IS NULL AND octet_length(g.blob) <= 66000
          -- The segment alone holds the batch, as _batch would cut it.
          AND g.end_offset >= least(k.first + p_pop.messages - 1, p.last_offset)
          AND (p_pop.messages = 1 OR g.end_offset = k.first
               OR g.distinct_since IS NOT NULL AND queen._uncompressed_size(g.blob) <= p_pop.bytes)
        OFFSET 0) b ON true
$$;
