-- Pops that find their candidates by a scan, and the probes for pending work.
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
LANGUAGE plpgsql STABLE
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_sort = off AS $$
BEGIN
    RETURN coalesce((SELECT p.last_write_at + interval '1 microsecond' FROM queen.log_partitions p
                     WHERE p.queue_id = p_qid ORDER BY p.last_write_at DESC OFFSET 10000 LIMIT 1),
                    '-infinity');
END $$;

-- The partitions of a queue from which a group can claim now: messages are pending, no lease covers
-- them, and neither a pause nor the queue's delay or window holds them back. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._claimable(
    p_qid uuid, p_delay integer, p_window integer, p_group text, p_now timestamptz)
RETURNS TABLE (id uuid, name text, last_write_at timestamptz, committed bigint, attempts integer)
LANGUAGE sql STABLE AS $$
    SELECT p.id, p.name, p.last_write_at, c.committed, c.attempt_count
    FROM queen.log_partitions p
    LEFT JOIN queen.log_consumers c ON c.partition_id = p.id AND c.consumer_group = p_group
    WHERE p.queue_id = p_qid AND NOT (SELECT q.paused FROM queen.queues q WHERE q.id = p_qid)
      AND (c.partition_id IS NULL OR p.last_offset > c.committed)
      AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL OR c.lease_expires_at < p_now
           OR c.shared AND c.delivered_to < p.last_offset)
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
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT greatest(s.created_at, c.lease_expires_at)
            FROM (SELECT) one
            LEFT JOIN queen._cursor(p_pid, p_group) c ON true
            CROSS JOIN LATERAL queen._next_segment(p_pid, coalesce(c.committed + 1, 0)) s);
END $$;

-- Scans queues that the group is registered with for candidates. A random sample spreads consumers over
-- the partitions. The watermark keeps a consumer that has caught up from reading every partition.
--
--   p_scan  full    claims among the candidates
--           recent  the same, for recently written partitions only
--           queues  claims nothing, and returns a row with the verdict `pending` for each queue
--                   that has a candidate
CREATE OR REPLACE FUNCTION queen._claim_scanned(
    p_qids uuid[], p_tenant uuid, p_group text, p_worker text, p_messages integer,
    p_max_partitions integer, p_bytes bigint, p_lease_s integer, p_auto_ack boolean, p_scan text,
    p_extended boolean)
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql SET jit = off AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_limit  integer := CASE WHEN p_max_partitions BETWEEN 1 AND 127
                             THEN greatest(p_max_partitions * 4, 64) ELSE 512 END;
    v_queues text[];
    v_names  text[];
    v_ids    uuid[];
    v_sorted boolean;
    v_row    queen.claim_result;
BEGIN
    -- OFFSET 0 makes the planner scan each queue's own index range.
    SELECT array_agg(s.queue), array_agg(s.name), array_agg(s.id), bool_and(s.sorted)
    INTO v_queues, v_names, v_ids, v_sorted
    FROM (SELECT q.name AS queue, l.name, l.id, q.sorted
          FROM unnest(p_qids) AS u (qid),
               LATERAL (SELECT q.name, q.delayed_processing AS delay, q.window_buffer AS wait,
                               queen._offers_in_order(q) AS sorted,
                               greatest(queen._scan_floor(q.id, p_group, v_now),
                                        CASE p_scan WHEN 'recent' THEN queen._recent_floor(q.id) END)
                                   AS floor
                        FROM queen.queues q WHERE q.id = u.qid OFFSET 0) q,
               LATERAL ((SELECT c.name, c.id
                         FROM queen._claimable(u.qid, q.delay, q.wait, p_group, v_now) c
                         WHERE p_scan <> 'queues' AND c.last_write_at >= q.floor OFFSET 0)
                        UNION ALL
                        -- One candidate is enough, and the latest write is the likeliest.
                        (SELECT c.name, c.id
                         FROM queen._claimable(u.qid, q.delay, q.wait, p_group, v_now) c
                         WHERE p_scan = 'queues' AND c.last_write_at >= q.floor
                         ORDER BY c.last_write_at DESC LIMIT 1)) l
          ORDER BY random()
          LIMIT v_limit) s;
    IF v_names IS NOT NULL AND p_scan = 'queues' THEN
        v_row.claim.pop := 1;
        v_row.claim.verdict := 'pending';
        FOR i IN 1..cardinality(v_queues) LOOP
            v_row.claim.candidate := i;
            v_row.claim.queue := v_queues[i];
            RETURN NEXT v_row;
        END LOOP;
        RETURN;
    ELSIF v_names IS NOT NULL THEN
        IF v_sorted AND cardinality(p_qids) = 1 THEN
            v_names := ARRAY(SELECT c.name FROM unnest(v_names, v_ids) AS c (name, id)
                             ORDER BY queen._waiting_since(c.id, p_group));
        END IF;
        RETURN QUERY
        SELECT * FROM queen.log_claim_v1(
            v_queues, v_names, ARRAY[cardinality(v_names)], ARRAY[p_tenant], ARRAY[p_group],
            ARRAY[p_worker], ARRAY[p_messages], ARRAY[p_max_partitions], ARRAY[p_bytes],
            ARRAY[p_lease_s], ARRAY[p_auto_ack], '{all}', '{""}', NULL, '{f}', p_extended) r
        WHERE (r.claim).verdict NOT IN ('empty', 'leased', 'hidden');
    END IF;
    IF (v_names IS NULL OR NOT FOUND) AND p_scan <> 'recent' THEN
        PERFORM queen._note_empty_scan(p_qids, p_group, v_now);
    END IF;
END $$;

-- Pops across the partitions of a queue, after registering the group. Returns a header row with the
-- settings of the queue and the group, and the rows of _claim_scanned. The header's verdict is `shared`
-- for a queue without ordering. Without p_create, a missing queue is empty and the group is not registered.
CREATE OR REPLACE FUNCTION queen.log_claim_queue_v1(
    p_queue text,
    p_tenant uuid, p_group text, p_worker text, p_messages integer, p_max_partitions integer,
    p_bytes bigint, p_lease_s integer, p_auto_ack boolean, p_sub_mode text, p_sub_from text,
    p_conflate boolean, p_scan text DEFAULT 'full', p_extended boolean DEFAULT false,
    p_create boolean DEFAULT true)
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql SET work_mem = '256MB' AS $$
DECLARE
    v_group  record := queen._join_queue(p_tenant, p_queue, p_group, p_sub_mode, p_sub_from,
                                         p_conflate, p_create);
    v_header queen.claim_result;
BEGIN
    v_header.claim.pop := 1;
    v_header.claim.candidate := 0;
    v_header.claim.registered := v_group.conflates IS NOT NULL;
    v_header.claim.conflates := coalesce(v_group.conflates, queen._conflates(p_group, p_conflate));
    v_header.claim.conflict := coalesce((v_header.claim).conflates <> p_conflate, false);
    v_header.claim.delay_s := (v_group.queue).delayed_processing;
    v_header.claim.window_s := (v_group.queue).window_buffer;
    v_header.claim.verdict := CASE WHEN (v_group.queue).ordering = 'none' THEN 'shared' END;
    v_header.claim.min_wait_ms := (v_group.queue).min_pop_wait_time;
    RETURN NEXT v_header;
    IF v_group.conflates IS NOT NULL THEN
        RETURN QUERY SELECT * FROM queen._claim_scanned(
            ARRAY[(v_group.queue).id], p_tenant, p_group, p_worker, p_messages, p_max_partitions,
            p_bytes, p_lease_s, p_auto_ack, p_scan, p_extended);
    END IF;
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
-- log_claim_queue_v1. The group is registered with the labels once, and from that record with each
-- queue, so a queue that is created later is read from the subscription time on. A queue that the
-- group joined earlier keeps its own conflation setting.
--
-- One call registers a limited number of queues. If more are left it returns no row, and the caller
-- calls again in a new transaction.
CREATE OR REPLACE FUNCTION queen.log_claim_labels_v1(
    p_namespace text, p_task text,
    p_tenant uuid, p_group text, p_worker text, p_messages integer, p_max_partitions integer,
    p_bytes bigint, p_lease_s integer, p_auto_ack boolean, p_sub_mode text, p_sub_from text,
    p_conflate boolean, p_scan text DEFAULT 'full', p_extended boolean DEFAULT false)
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql SET work_mem = '256MB' SET enable_seqscan = off SET jit = off AS $$
DECLARE
    v_sub      record := queen._join_labels(p_tenant, p_namespace, p_task, p_group, p_sub_mode,
                                            p_sub_from, p_conflate);
    v_is       boolean := coalesce(v_sub.conflates, queen._conflates(p_group, p_conflate));
    v_complete boolean := v_sub.mode IS NOT NULL;
    v_conflict boolean := v_is <> p_conflate;
    v_joined   integer := 0;
    v_qids     uuid[] := '{}';
    v_queue    record;
    v_header   queen.claim_result;
BEGIN
    FOR v_queue IN
        SELECT q.id, (SELECT m.conflation FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = q.id AND m.consumer_group = p_group LIMIT 1)
        FROM queen._labelled_queues(p_tenant, p_namespace, p_task) q
        WHERE v_sub.mode IS NOT NULL
        ORDER BY q.name
    LOOP
        IF v_queue.conflation IS NULL THEN
            IF v_joined = queen._max_advisory_locks() THEN
                RETURN;
            END IF;
            v_queue.conflation := queen._register_group(p_tenant, v_queue.id, p_group, v_sub.mode,
                                                        v_sub.at, v_sub.conflates);
            IF v_queue.conflation IS NULL THEN
                v_complete := false;
                CONTINUE;
            END IF;
            v_joined := v_joined + 1;
        END IF;
        v_qids := array_append(v_qids, v_queue.id);
        v_conflict := v_conflict OR v_queue.conflation <> p_conflate;
    END LOOP;
    v_header.claim.pop := 1;
    v_header.claim.candidate := 0;
    v_header.claim.registered := v_complete;
    v_header.claim.conflates := v_is;
    v_header.claim.conflict := coalesce(v_conflict, false);
    RETURN NEXT v_header;
    RETURN QUERY SELECT * FROM queen._claim_scanned(
        v_qids, p_tenant, p_group, p_worker, p_messages, p_max_partitions, p_bytes, p_lease_s,
        p_auto_ack, p_scan, p_extended);
END $$;

-- Whether partitions of these queues hold work for a group that no live lease covers. An expired
-- lease counts. Says yes too often rather than not: a group not registered with one of the queues
-- is pending, because the pop that registers it is still owed.
CREATE OR REPLACE FUNCTION queen._any_pending(p_qids uuid[], p_group text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    PERFORM 1 FROM unnest(p_qids) AS u (qid)
    WHERE NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = u.qid AND m.consumer_group = p_group);
    IF FOUND THEN
        RETURN true;
    END IF;
    RETURN EXISTS (
        SELECT 1
        FROM unnest(p_qids) AS u (qid)
        CROSS JOIN LATERAL (
            SELECT 1
            FROM queen.log_partitions p
            LEFT JOIN queen.log_consumers c
              ON c.partition_id = p.id AND c.consumer_group = p_group
            WHERE p.queue_id = u.qid AND NOT (SELECT q.paused FROM queen.queues q WHERE q.id = u.qid)
              AND p.last_write_at >= (SELECT queen._scan_floor(u.qid, p_group, v_now))
              AND (c.partition_id IS NULL OR p.last_offset > c.committed)
              AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                   OR c.lease_expires_at < v_now OR c.shared AND c.delivered_to < p.last_offset)
            LIMIT 1) l);
END $$;

-- Probe of a wildcard scope. An unknown queue is pending: the pop creates it.
CREATE OR REPLACE FUNCTION queen.log_has_pending_v1(
    p_queue text, p_group text,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_qid uuid := (SELECT q.id FROM queen.queues q
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    RETURN v_qid IS NULL OR queen._any_pending(ARRAY[v_qid], p_group);
END $$;

-- The same probe for recently written partitions only.
CREATE OR REPLACE FUNCTION queen.log_recent_has_pending_v1(p_queue text, p_group text, p_tenant uuid)
RETURNS boolean
LANGUAGE plpgsql STABLE SET jit = off SET enable_seqscan = off SET enable_mergejoin = off
SET enable_hashjoin = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qid   uuid := (SELECT q.id FROM queen.queues q
                     JOIN queen.consumer_groups_metadata m ON m.queue_id = q.id
                     WHERE q.tenant_id = p_tenant AND q.name = p_queue AND m.consumer_group = p_group
                     LIMIT 1);
    v_floor timestamptz := greatest(queen._scan_floor(v_qid, p_group, v_now),
                                    queen._recent_floor(v_qid));
BEGIN
    RETURN v_qid IS NULL OR EXISTS (SELECT FROM queen._claimable(v_qid, 0, 0, p_group, v_now) c
                                    WHERE c.last_write_at >= v_floor);
END $$;

-- Probe of a pinned scope. What retention took does not count; no such partition, or no cursor in
-- it yet, is pending.
CREATE OR REPLACE FUNCTION queen.log_partition_has_pending_v1(
    p_queue text, p_partition text, p_group text,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS boolean
LANGUAGE sql VOLATILE SET enable_sort = off SET enable_seqscan = off AS $$
    SELECT coalesce((
        SELECT NOT q.paused AND (c.tid IS NULL
            OR (p.last_offset > greatest(c.committed, p.log_start - 1)
                AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                     OR c.lease_expires_at < queen._clock()
                     OR (c.shared AND c.delivered_to < p.last_offset) IS TRUE)))
        FROM queen.queues q
        CROSS JOIN LATERAL queen._partition_by_name(q.id, p_partition) p
        LEFT JOIN LATERAL queen._cursor(p.id, p_group) c ON true
        WHERE q.tenant_id = p_tenant AND q.name = p_queue), true)
$$;

-- Probe of a discovery scope. Labels the group is not registered with are pending.
CREATE OR REPLACE FUNCTION queen.log_discover_has_pending_v1(
    p_namespace text, p_task text, p_group text,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_ns   text := coalesce(p_namespace, '');
    v_task text := coalesce(p_task, '');
BEGIN
    PERFORM 1 FROM queen.consumer_groups_metadata m
    WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL
      AND m.partition_name = '' AND m.namespace = v_ns AND m.task = v_task;
    RETURN NOT FOUND OR queen._any_pending(
        ARRAY(SELECT q.id FROM queen._labelled_queues(p_tenant, v_ns, v_task) q), p_group);
END $$;
