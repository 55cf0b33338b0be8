-- Pops that find their candidates by a scan.
--
-- The scan's filter is coarse on purpose: the claim verifies under the row lock, so a stale
-- candidate costs one empty claim. Waiting, locks and errors: see functions/pop/claim.sql.

-- The oldest last_write_at a scan has to look at: the watermark less two minutes, which cover the
-- second by which last_write_at is rounded and pushes that commit late. Epoch without a watermark,
-- and with one in the future: the clock was set back, and what is written now lies below it.
CREATE OR REPLACE FUNCTION queen._scan_floor(p_qid uuid, p_group text, p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT w.last_empty_scan_at FROM queen.consumer_watermarks w
                     WHERE w.queue_id = p_qid AND w.consumer_group = p_group
                       AND w.last_empty_scan_at <= p_now),
                    'epoch') - interval '2 minutes';
END $$;

-- Called after a scan of these queues claimed nothing. Moves each queue's watermark to p_scan_at if
-- its last check is 30 s old and it has no pending messages, leased or not. If it has some, only the
-- time of the check is recorded, so later scans still find a backlog that is leased now. A check
-- in the future was made before the clock was set back, and counts as old.
CREATE OR REPLACE FUNCTION queen._note_empty_scan(
    p_qids uuid[], p_group text, p_scan_at timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_qid  uuid;
    v_mark record;
    v_locks integer := 0;
BEGIN
    FOREACH v_qid IN ARRAY p_qids LOOP
        SELECT w.last_empty_scan_at, w.updated_at INTO v_mark
        FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
        IF NOT FOUND THEN
            -- Somebody who moved cursors back has deleted it: the scan starts at the epoch again.
            v_locks := v_locks + 1;
            CONTINUE WHEN v_locks > queen._max_advisory_locks();
            IF pg_try_advisory_xact_lock(hashtextextended(v_qid || '/' || p_group, 44)) THEN
                PERFORM 1 FROM queen.queues q WHERE q.id = v_qid FOR KEY SHARE SKIP LOCKED;
                IF FOUND THEN
                    INSERT INTO queen.consumer_watermarks (queue_id, consumer_group, updated_at)
                    VALUES (v_qid, p_group, 'epoch')
                    ON CONFLICT DO NOTHING;
                END IF;
            END IF;
            CONTINUE;
        END IF;
        CONTINUE WHEN v_mark.updated_at > p_scan_at - interval '30 s'
            AND v_mark.updated_at < p_scan_at + interval '30 s';
        SELECT w.last_empty_scan_at, w.updated_at INTO v_mark
        FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group
        FOR UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND OR (v_mark.updated_at > p_scan_at - interval '30 s'
                                    AND v_mark.updated_at < p_scan_at + interval '30 s');
        UPDATE queen.consumer_watermarks w SET
            updated_at = p_scan_at,
            last_empty_scan_at = CASE WHEN EXISTS (
                SELECT 1
                FROM queen.log_partitions p
                LEFT JOIN queen.log_consumers c
                  ON c.partition_id = p.id AND c.consumer_group = p_group
                WHERE p.queue_id = v_qid
                  AND p.last_write_at >= (SELECT queen._scan_floor(v_qid, p_group, p_scan_at))
                  AND (c.partition_id IS NULL OR p.last_offset > c.committed))
                THEN CASE WHEN w.last_empty_scan_at > p_scan_at THEN 'epoch'
                          ELSE w.last_empty_scan_at END
                ELSE p_scan_at END
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
    END LOOP;
END $$;

-- A lower bound of last_write_at that at most 10,000 partitions of the queue reach. It keeps the
-- broker's periodic checks cheap on a queue of any size.
CREATE OR REPLACE FUNCTION queen._recent_floor(p_qid uuid) RETURNS timestamptz
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_sort = off AS $$
BEGIN
    RETURN coalesce((SELECT p.last_write_at + interval '1 microsecond' FROM queen.log_partitions p
                     WHERE p.queue_id = p_qid ORDER BY p.last_write_at DESC OFFSET 10000 LIMIT 1),
                    '-infinity');
END $$;

-- The partitions of a queue from which a group can claim now: messages are pending, no lease covers
-- them, and neither a pause nor the queue's delay or window holds them back. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._claimable(
    p_qid uuid, p_delay integer, p_window integer, p_group text, p_now timestamptz)
RETURNS TABLE (id uuid, name text, last_write_at timestamptz, committed bigint, attempts integer, priority integer,
               served_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT p.id, p.name, p.last_write_at, c.committed, c.attempt_count + c.claims,
           CASE WHEN p.jobs_to > coalesce(c.committed, -1) THEN queen._waiting_priority(p.id, p_group, p_now) END,
           coalesce(c.served_at, p.created_at)
    FROM queen.log_partitions p
    LEFT JOIN queen.log_consumers c ON c.partition_id = p.id AND c.consumer_group = p_group
    WHERE p.queue_id = p_qid AND NOT (SELECT queen._is_stopped(q) FROM queen.queues q WHERE q.id = p_qid)
      AND (c.partition_id IS NULL OR p.last_offset > c.committed)
      AND NOT queen._is_held(c, p.last_offset, p_now)
      AND (p.newest_at > queen._older(p_now, p_window)) IS NOT TRUE
      AND (p.newest_at > queen._older(p_now, p_delay)
           AND (SELECT n.created_at > queen._older(p_now, p_delay)
                FROM queen._next_segment(p.id, coalesce(c.committed + 1, 0)) n)) IS NOT TRUE
$$;

-- Whether scans offer the longest-waiting partition of a queue first, as Amazon SQS does with the
-- message groups of a FIFO queue. That costs two index lookups for each candidate.
CREATE OR REPLACE FUNCTION queen._offers_in_order(q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.ack_mode = 'individual' AND q.ordering <> 'none' $$;

-- When the group's next message in a partition arrived or, if it has been delivered, is visible again.
CREATE OR REPLACE FUNCTION queen._waiting_since(p_pid uuid, p_group text) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT greatest(s.created_at, c.lease_expires_at)
            FROM (SELECT) one
            LEFT JOIN queen._cursor(p_pid, p_group) c ON true
            CROSS JOIN LATERAL queen._next_segment(p_pid, coalesce(c.committed + 1, 0)) s);
END $$;

-- A random sample of the partitions from which a pop can claim, which spreads consumers over them. Those
-- with the highest priority come first, and in a keyed queue then those whose last turn is longest ago. The watermark
-- keeps a consumer that has caught up from reading every partition. p_scan is that of _claim_scanned.
CREATE OR REPLACE FUNCTION queen._scan_candidates(p_qids uuid[], p_pop queen.pop, p_scan text, p_now timestamptz)
RETURNS queen.candidate[]
LANGUAGE plpgsql AS $$
DECLARE
    v_group      text := p_pop.consumer_group;
    v_limit      integer := CASE WHEN p_pop.partitions BETWEEN 1 AND 127
                                 THEN greatest(p_pop.partitions * 4, 64) ELSE 512 END;
    v_candidates queen.candidate[];
    v_ids        uuid[];
    v_sorted     boolean;
BEGIN
    -- OFFSET 0 makes the planner scan each queue's own index range.
    SELECT array_agg(ROW(s.queue, s.name)::queen.candidate), array_agg(s.id), bool_and(s.sorted)
    INTO v_candidates, v_ids, v_sorted
    FROM (SELECT q.name AS queue, l.name, l.id, q.sorted
          FROM unnest(p_qids) AS u (qid),
               LATERAL (SELECT q.name, q.delayed_processing AS delay, q.window_buffer AS wait,
                               q.keyed AND q.ack_mode = 'individual' AS turns,
                               queen._offers_in_order(q) AND NOT q.keyed AS sorted,
                               greatest(queen._scan_floor(q.id, v_group, p_now),
                                        CASE p_scan WHEN 'recent' THEN queen._recent_floor(q.id) END)
                                   AS floor
                        FROM queen.queues q WHERE q.id = u.qid OFFSET 0) q,
               LATERAL ((SELECT c.name, c.id, c.priority, c.served_at
                         FROM queen._claimable(u.qid, q.delay, q.wait, v_group, p_now) c
                         WHERE p_scan <> 'queues' AND c.last_write_at >= q.floor OFFSET 0)
                        UNION ALL
                        -- One candidate is enough, and the latest write is the likeliest.
                        (SELECT c.name, c.id, NULL, NULL
                         FROM queen._claimable(u.qid, q.delay, q.wait, v_group, p_now) c
                         WHERE p_scan = 'queues' AND c.last_write_at >= q.floor
                         ORDER BY c.last_write_at DESC LIMIT 1)) l
          ORDER BY l.priority DESC NULLS LAST, CASE WHEN q.turns THEN l.served_at END, random()
          LIMIT v_limit) s;
    IF v_sorted AND cardinality(p_qids) = 1 AND p_scan <> 'queues' THEN
        RETURN ARRAY(SELECT v_candidates[i] FROM generate_subscripts(v_ids, 1) i
                     ORDER BY queen._waiting_since(v_ids[i], v_group));
    END IF;
    RETURN v_candidates;
END $$;

-- Scans queues that the group is registered with. The result has p_limits, and only the verdicts that took something.
--
--   p_scan  full    claims among the candidates
--           recent  the same, for recently written partitions only
--           queues  claims nothing, and returns the verdict `pending` for each queue that has a candidate
CREATE OR REPLACE FUNCTION queen._claim_scanned(p_qids uuid[], p_pop queen.pop, p_scan text, p_limits queen.pop_limits)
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
        v_result := queen._claim_among(ARRAY[p_pop], v_candidates, '{1}', NULL);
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

-- A result and its segments, as the rows of log_consume_v4.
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
-- the group is not registered.
CREATE OR REPLACE FUNCTION queen.log_claim_queue_v4(p_queue text, p_pop queen.pop, p_scan text, p_create boolean)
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
    END IF;
    RETURN queen._claim_scanned(ARRAY[v_queue.id], p_pop, p_scan, v_limits);
END $$;

-- The queues with these labels. One of them may be empty, and then matches any.
CREATE OR REPLACE FUNCTION queen._labelled_queues(p_tenant uuid, p_namespace text, p_task text)
RETURNS TABLE (id uuid, name text)
LANGUAGE sql STABLE AS $$
    SELECT q.id, q.name::text FROM queen.queues q
    WHERE p_namespace <> '' AND q.tenant_id = p_tenant AND q.namespace = p_namespace
      AND (p_task = '' OR q.task = p_task)
    UNION ALL
    SELECT q.id, q.name::text FROM queen.queues q
    WHERE p_namespace = '' AND q.tenant_id = p_tenant AND q.task = p_task
$$;

-- Pops across every queue with these labels; an empty label matches any. The result is that of
-- log_claim_queue_v4. The group is registered with the labels once, and from that record with each
-- queue, so a queue that is created later is read from the subscription time on. A queue that the
-- group joined earlier keeps its own conflation setting.
--
-- One call registers a limited number of queues. If more are left it returns nothing, and the caller
-- calls again in a new transaction. That call continues where this one has stopped.
CREATE OR REPLACE FUNCTION queen.log_claim_labels_v4(p_namespace text, p_task text, p_pop queen.pop, p_scan text)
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
