-- Finds the candidates of a pop by a scan.
--
-- The filter is coarse on purpose. The claim checks again under the row lock, so a stale candidate costs only one empty
-- claim.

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
            IF pg_try_advisory_xact_lock(queen._lock_key('new_watermark', v_qid || '/' || p_group)) THEN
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
CREATE OR REPLACE FUNCTION queen._scan_candidates(p_qids uuid[], p_pop queen.pop_v2, p_scan text, p_now timestamptz)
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
