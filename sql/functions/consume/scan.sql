-- Pops that find their candidates by a scan.

-- _claim_pops for the candidates of a scan, with the planner options that the scan itself must not have.
CREATE OR REPLACE FUNCTION queen._claim_found(p_pop queen.pop_v2, p_candidates queen.candidate[], p_unordered boolean)
RETURNS queen.pop_result
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET enable_memoize = off AS $$
BEGIN
    RETURN queen._claim_pops(ARRAY[p_pop], p_candidates, '{1}', NULL, p_unordered);
END $$;

-- Scans queues that the group is registered with. The result has p_limits, and only the verdicts that took something.
--
--   p_scan  full    claims among the candidates
--           recent  the same, for recently written partitions only
--           queues  claims nothing, and returns the verdict `pending` for each queue that has a candidate
CREATE OR REPLACE FUNCTION queen._claim_scanned(
    p_qids uuid[], p_pop queen.pop_v2, p_scan text, p_limits queen.pop_limits)
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    c_waits CONSTANT integer := 10;  -- of at most 100 ms each
    v_now        timestamptz := queen._clock();
    v_candidates queen.candidate[] := queen._scan_candidates(p_qids, p_pop, p_scan, v_now);
    v_result     queen.pop_result;
    v_verdicts   queen.verdict[];
    v_verdict    queen.verdict;
    v_locked     queen.verdict;
BEGIN
    IF v_candidates IS NOT NULL AND p_scan = 'queues' THEN
        FOR i IN 1..cardinality(v_candidates) LOOP
            v_verdicts[i] := queen._new_verdict(1, i, v_candidates[i], NULL, 'pending', false, 0);
        END LOOP;
        RETURN ROW(ARRAY[p_limits], v_verdicts, NULL)::queen.pop_result;
    END IF;
    p_pop.first_candidate := 1;
    p_pop.last_candidate := cardinality(v_candidates);
    p_pop.subscription_mode := 'all';
    p_pop.subscription_from := '';
    p_pop.conflate := NULL;
    p_pop.skip_window := false;
    FOR attempt IN 0..c_waits LOOP
        EXIT WHEN v_candidates IS NULL;
        v_locked := NULL;
        v_result := queen._claim_found(p_pop, v_candidates, p_limits.unordered IS TRUE);
        FOREACH v_verdict IN ARRAY coalesce(v_result.verdicts, '{}') LOOP
            IF v_verdict.state = 'locked' THEN
                v_locked := v_verdict;
            ELSIF v_verdict.state = 'took' THEN
                v_verdicts := array_append(v_verdicts, v_verdict);
            END IF;
        END LOOP;
        EXIT WHEN v_verdicts IS NOT NULL OR v_locked.state IS NULL OR attempt = c_waits;
        PERFORM queen._await_limits(ARRAY[q.id], ARRAY[p_pop.consumer_group])
        FROM queen._queue(p_pop.tenant, v_locked.queue) q WHERE queen._limits_groups(q, v_now);
        PERFORM queen._await_cursors(ARRAY[v_locked.partition_id], ARRAY[p_pop.consumer_group]);
    END LOOP;
    IF v_verdicts IS NULL AND p_scan <> 'recent' THEN
        PERFORM queen._note_empty_scan(p_qids, p_pop.consumer_group, v_now);
    END IF;
    RETURN ROW(p_limits || v_result.limits, v_verdicts, v_result.claims)::queen.pop_result;
END $$;

-- A result and its segments, as the first columns of consume.
CREATE OR REPLACE FUNCTION queen.log_with_segments_v3(p_result queen.pop_result)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET work_mem = '256MB' AS $$
BEGIN
    result := p_result;
    RETURN NEXT;
    RETURN QUERY SELECT acks, NULL::queen.pop_result, s FROM queen._claimed_segments(p_result.claims, '') s;
END $$;

-- Pops across the partitions of a queue, after registering the group. Without p_create, a missing queue is empty and
-- the group is not registered. ciphertext.sql explains p_confirms.
CREATE OR REPLACE FUNCTION queen.log_claim_queue_v5(
    p_queue text, p_pop queen.pop_v2, p_scan text, p_create boolean, p_confirms boolean DEFAULT false)
RETURNS queen.pop_result
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_group  record := queen._join_queue(p_pop.tenant, p_queue, p_pop.consumer_group, p_pop.subscription_mode,
                                         p_pop.subscription_from, p_pop.conflate, p_create);
    v_queue  queen.queues := v_group.queue;
    v_now    timestamptz := queen._clock();
    v_limits queen.pop_limits := queen._pop_limits(v_queue, p_pop, v_group.conflates, v_now);
BEGIN
    IF NOT v_limits.registered THEN
        RETURN ROW(ARRAY[v_limits], NULL, NULL)::queen.pop_result;
    ELSIF p_confirms AND p_pop.auto_ack AND v_queue.has_ciphertext THEN
        p_pop.auto_ack := false;
        RETURN queen._unconfirmed(queen._claim_scanned(ARRAY[v_queue.id], p_pop, p_scan, v_limits), '{1}');
    END IF;
    RETURN queen._claim_scanned(ARRAY[v_queue.id], p_pop, p_scan, v_limits);
END $$;

-- Pops across every queue with these labels; an empty label matches any. The result is that of
-- log_claim_queue_v5. The group is registered with the labels once, and from that record with each
-- queue, so a queue that is created later is read from the subscription time on. A queue that the
-- group joined earlier keeps its own conflation setting.
--
-- One call registers a limited number of queues. If more are left it returns nothing, and the caller
-- calls again in a new transaction. That call continues where this one has stopped.
CREATE OR REPLACE FUNCTION queen.log_claim_labels_v5(p_namespace text, p_task text, p_pop queen.pop_v2, p_scan text)
RETURNS queen.pop_result
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_group    text := p_pop.consumer_group;
    v_sub      record := queen._join_labels(p_pop.tenant, p_namespace, p_task, v_group, p_pop.subscription_mode,
                                            p_pop.subscription_from, p_pop.conflate);
    v_is       boolean := coalesce(v_sub.conflates, queen._conflates(v_group, p_pop.conflate));
    v_complete boolean := v_sub.mode IS NOT NULL;
    v_conflict boolean := v_is <> p_pop.conflate;
    v_joined   integer := 0;
    v_last     text;
    v_qids     uuid[] := '{}';
    v_queue    record;
    v_limits   queen.pop_limits;
    v_stored   queen.consumer_groups_metadata := (
        SELECT m FROM queen._label_subscription(p_pop.tenant, p_namespace, p_task, v_group) m);
BEGIN
    IF (CASE WHEN v_stored.registered_to IS NOT NULL THEN queen._continue_registration(v_stored) END) THEN
        RETURN NULL;
    END IF;
    FOR v_queue IN
        SELECT q.id, q.name,
               (SELECT m.conflation FROM queen.consumer_groups_metadata m
                WHERE m.queue_id = q.id AND m.consumer_group = v_group LIMIT 1)
        FROM queen._labelled_queues(p_pop.tenant, p_namespace, p_task) q
        WHERE v_sub.mode IS NOT NULL
        ORDER BY q.name
    LOOP
        IF v_queue.conflation IS NULL THEN
            IF v_joined = queen._max_advisory_locks() THEN
                PERFORM queen._note_registration(v_stored.id, v_last);
                RETURN NULL;
            END IF;
            v_queue.conflation := queen._register_group(p_pop.tenant, v_queue.id, v_group, v_sub.mode,
                                                        v_sub.at, v_sub.conflates);
            IF v_queue.conflation IS NULL THEN
                v_complete := false;
                CONTINUE;
            END IF;
            v_joined := v_joined + 1;
            v_last := v_queue.name;
        END IF;
        v_qids := array_append(v_qids, v_queue.id);
        v_conflict := v_conflict OR v_queue.conflation <> p_pop.conflate;
    END LOOP;
    v_limits.pop := 1;
    v_limits.registered := v_complete;
    v_limits.conflates := v_is;
    v_limits.conflict := coalesce(v_conflict, false);
    RETURN queen._claim_scanned(v_qids, p_pop, p_scan, v_limits);
END $$;
