-- Pausing, resuming and purging a queue.

-- Pauses or resumes the pops of a queue. Returns no row if there is no such queue, and otherwise one row
-- with the groups that may have messages again. Other brokers learn of those from hotlist_repairs.
CREATE OR REPLACE FUNCTION queen.pause_queue_v1(p_tenant uuid, p_queue text, p_paused boolean)
RETURNS TABLE (changed boolean, groups text[])
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_qid uuid;
BEGIN
    SELECT q.id, q.paused <> p_paused INTO v_qid, changed FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_queue FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    UPDATE queen.queues q SET paused = p_paused WHERE q.id = v_qid AND changed;
    PERFORM queen._note_event(v_qid, 'paused') WHERE changed AND p_paused;
    groups := ARRAY(SELECT m.consumer_group FROM queen.consumer_groups_metadata m
                    WHERE m.queue_id = v_qid AND changed AND NOT p_paused ORDER BY 1);
    PERFORM queen._note_repair(p_tenant, p_queue, g, NULL, 'resumed') FROM unnest(groups) g;
    PERFORM queen._prune_repairs(queen._clock());
    RETURN NEXT;
END $$;

-- Moves every cursor of a locked partition past p_offset. A lease ends unless it reaches further.
CREATE OR REPLACE FUNCTION queen._skip_to(p_pid uuid, p_offset bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor queen.log_consumers;
BEGIN
    FOR v_cursor IN SELECT * FROM queen.log_consumers c
                    WHERE c.partition_id = p_pid AND c.committed < p_offset
                    ORDER BY c.consumer_group FOR UPDATE
    LOOP
        PERFORM queen._skip(v_cursor, 0, p_offset);
    END LOOP;
END $$;

-- Ends those of some purged jobs that are workflows, and returns their number. With p_cancels, their children are
-- cancelled.
CREATE OR REPLACE FUNCTION queen._end_workflows(p_rows tid[], p_cancels boolean) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_count bigint;
BEGIN
    UPDATE queen.jobs j SET outcome = 'removed', finished_at = queen._clock(), cancels_children = nullif(p_cancels, false)
    WHERE j.ctid = ANY (p_rows) AND j.outcome IS NULL AND j.run_id IS NOT NULL AND queen._has_begun(j);
    GET DIAGNOSTICS v_count = ROW_COUNT;
    RETURN v_count;
END $$;

-- Deletes up to p_limit of the delayed pushes and suspended jobs that a queue had at p_until.
CREATE OR REPLACE FUNCTION queen._purge_timers(
    p_tenant uuid, p_queue text, p_key text, p_until timestamptz, p_limit integer,
    OUT o_count bigint, OUT o_workflows bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_qid  uuid := (queen._queue(p_tenant, p_queue)).id;
    v_keys text[];
    v_ids  text[];
BEGIN
    WITH gone AS (
        DELETE FROM queen.log_timers t
        WHERE t.ctid = ANY (ARRAY(
            SELECT l.ctid FROM queen._delayed_pushes(p_tenant, p_queue) d,
                 LATERAL (SELECT l.ctid FROM queen.log_timers l
                          WHERE l.tenant_id = p_tenant AND l.queue = p_queue AND l.timer_key = d.timer_key
                            AND l.created_at <= p_until AND (p_key IS NULL OR l."partition" = p_key)
                          FOR UPDATE) l LIMIT p_limit))
        RETURNING t.timer_key, t.job_id)
    SELECT count(*), array_agg(g.timer_key), array_agg(g.job_id) INTO o_count, v_keys, v_ids FROM gone g;
    PERFORM queen._free_timer_keys(p_tenant, p_queue, v_keys);
    o_workflows := queen._end_workflows(ARRAY(
        SELECT j.ctid FROM unnest(v_keys, v_ids) AS g (key, id), LATERAL (
            SELECT j.ctid FROM queen.jobs j
            WHERE j.queue_id = v_qid AND j.job_id = g.id COLLATE "C" AND j.timer_key = g.key COLLATE "C" OFFSET 0) j),
        p_cancels => p_key IS NOT NULL);
    -- A push with the ids of a job that has not ended would continue it.
    PERFORM queen._end_scheduled_job(p_tenant, p_queue, g.key, g.id, 'removed') FROM unnest(v_keys, v_ids) AS g (key, id);
END $$;

-- Purges together those of some locked partitions that are small and have nothing newer than p_until. A
-- retention step for each would cost ten times as much. Returns the number of messages.
CREATE OR REPLACE FUNCTION queen._purge_small(p_qid uuid, p_pids uuid[], p_until timestamptz) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_messages bigint;
    v_passed   queen.settlement;
    v_all      queen.settlement[] := '{}';
BEGIN
    SELECT coalesce(array_agg(p.id), '{}'), coalesce(sum(p.last_offset - p.log_start + 1), 0) INTO p_pids, v_messages
    FROM queen.log_partitions p
    WHERE p.id = ANY (p_pids) AND p.newest_at <= p_until AND p.segment_count BETWEEN 1 AND 4
      AND p.stored_bytes < 65536 AND (p.jobs_to >= p.log_start) IS NOT TRUE;
    PERFORM queen._note_unreceived((SELECT q FROM queen.queues q WHERE q.id = p_qid), array_agg(p.id), array_agg(p.offsets))
    FROM (SELECT p.id, queen._span(p.log_start, p.last_offset) AS offsets FROM queen.log_partitions p
          WHERE p.id = ANY (p_pids) ORDER BY p.id) p;
    FOR v_passed IN
        SELECT (queen._new_settlement(p.id, c.consumer_group, p.last_offset, p_reset => true)).*
        FROM (SELECT p.id, p.last_offset FROM queen.log_partitions p WHERE p.id = ANY (p_pids) ORDER BY p.id) p,
             LATERAL (SELECT c.consumer_group FROM queen.log_consumers c
                      WHERE c.partition_id = p.id AND c.committed < p.last_offset AND c.unfinished IS NULL
                      ORDER BY c.consumer_group FOR UPDATE) c
    LOOP
        v_all := array_append(v_all, v_passed);
    END LOOP;
    PERFORM queen._settle(v_all);
    PERFORM queen._skip_to(p.id, p.last_offset)  -- the cursors that have runs
    FROM (SELECT p.id, p.last_offset FROM queen.log_partitions p
          WHERE p.id = ANY (p_pids) AND EXISTS (SELECT FROM queen.log_consumers c
                                                WHERE c.partition_id = p.id AND c.committed < p.last_offset OFFSET 0)
          ORDER BY p.id OFFSET 0) p;
    WITH removed AS (
        DELETE FROM queen.log_segments s WHERE s.partition_id = ANY (p_pids)
        RETURNING s.partition_id, s.base_offset, s.end_offset, s.created_at, s.hashes)
    INSERT INTO queen.log_txns SELECT * FROM removed r WHERE r.hashes IS NOT NULL;
    DELETE FROM queen.log_dropped d WHERE d.queue_id = p_qid AND d.partition_id = ANY (p_pids);
    UPDATE queen.log_partitions p
    SET log_start = p.last_offset + 1, segment_count = 0, stored_bytes = 0, oldest_live_at = NULL
    WHERE p.id = ANY (p_pids);
    PERFORM queen._record_removal(p_qid, 'purge', v_messages);
    RETURN v_messages;
END $$;

-- One step of a purge, which removes the messages that were stored when its first step ran, leased or
-- not. The first step passes nulls, and each later one the `until` and `next` of the step before. The
-- last one returns a null `next`. There is no row if the queue does not exist and nothing was on its way to it.
--
-- A step deletes a bounded amount. Its partitions' cursors move past all purged messages at once.
-- With p_key, it purges only that partition, and cancels the children of its workflows.
CREATE OR REPLACE FUNCTION queen.purge_step(
    p_tenant uuid, p_queue text, p_until timestamptz, p_from uuid, p_max_rows integer DEFAULT 2000,
    p_key text DEFAULT NULL)
RETURNS TABLE (messages bigint, workflows bigint, until timestamptz, next uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_sort = off AS $$
DECLARE
    c_partitions CONSTANT integer := 200;  -- locked until the step commits; a guess
    c_timers     CONSTANT integer := 1000;
    c_first      CONSTANT uuid := '00000000-0000-0000-0000-000000000000';
    v_qid   uuid;
    v_page  uuid[];
    v_part  record;
    v_step  record;
    v_last  bigint;
    v_bytes bigint := 0;
BEGIN
    until := coalesce(p_until, queen._after_stored(ARRAY[(queen._queue(p_tenant, p_queue)).id], queen._clock()));
    messages := 0;
    workflows := 0;
    IF coalesce(p_from, c_first) = c_first THEN
        SELECT * INTO messages, workflows FROM queen._purge_timers(p_tenant, p_queue, p_key, until, c_timers);
        next := CASE WHEN messages = c_timers THEN c_first END;
    END IF;
    IF p_until IS NULL THEN
        WITH gone AS (DELETE FROM queen.log_staged s WHERE s.id >= 0 AND s.tenant_id = p_tenant AND s.queue = p_queue
                        AND (p_key IS NULL OR s.partition = p_key)
                      RETURNING 1)
        SELECT messages + count(*) INTO messages FROM gone;
    END IF;
    SELECT q.id INTO v_qid FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_queue AND next IS NULL FOR KEY SHARE;
    IF NOT FOUND THEN
        RETURN QUERY SELECT messages, workflows, until, next WHERE messages > 0 OR p_until IS NOT NULL;
        RETURN;
    END IF;
    IF p_key IS NULL THEN
        v_page := ARRAY(SELECT p.id FROM queen.log_partitions p
                        WHERE (p.queue_id, p.id) >= (v_qid, coalesce(p_from, c_first))
                          AND p.queue_id <= v_qid AND p.segment_count > 0
                        ORDER BY p.queue_id, p.id LIMIT c_partitions + 1);
    ELSE
        v_page := ARRAY(SELECT p.id FROM queen._partition_by_name(v_qid, p_key) p);
    END IF;
    next := v_page[c_partitions + 1];
    PERFORM FROM queen.log_partitions p WHERE p.id = ANY (v_page[:c_partitions]) ORDER BY p.id FOR UPDATE;
    IF p_max_rows >= 4 * c_partitions THEN
        messages := messages + queen._purge_small(v_qid, v_page[:c_partitions], until);
    END IF;
    FOR v_part IN SELECT p.id, p.log_start, p.last_offset FROM queen.log_partitions p
                  WHERE p.id = ANY (v_page[:c_partitions]) AND p.segment_count > 0 ORDER BY p.id
    LOOP
        IF p_max_rows <= 0 OR v_bytes >= queen._step_bytes() THEN
            next := v_part.id;
            EXIT;
        END IF;
        v_last := queen._offset_until(v_part.id, until, v_part.log_start - 1, v_part.last_offset);
        PERFORM queen._note_unreceived(q, ARRAY[v_part.id], ARRAY[queen._span(v_part.log_start, v_last)])
        FROM queen.queues q WHERE q.id = v_qid;
        PERFORM queen._skip_to(v_part.id, v_last);
        SELECT * INTO v_step FROM queen.log_retention_step_v1(
            v_part.id, until + interval '1 microsecond', NULL, p_max_rows, 'purge');
        messages := messages + v_step.messages;
        v_last := (SELECT p.log_start - 1 FROM queen.log_partitions p WHERE p.id = v_part.id LIMIT 1);
        workflows := workflows + queen._end_workflows(ARRAY(
            SELECT j.ctid FROM queen.jobs j
            WHERE j.partition_id = v_part.id AND j."offset" BETWEEN v_part.log_start AND v_last AND j.run_id IS NOT NULL),
            p_cancels => p_key IS NOT NULL);
        p_max_rows := p_max_rows - v_step.deleted;
        v_bytes := v_bytes + v_step.bytes;
        IF NOT v_step.done THEN
            next := v_part.id;
            EXIT;
        END IF;
    END LOOP;
    PERFORM queen._purge_mailboxes(v_qid, p_key, until) WHERE next IS NULL;
    IF p_key IS NOT NULL AND next IS NULL THEN  -- sources would wait for the leases that have ended
        PERFORM queen._note_repair(p_tenant, p_queue, g, p_key, 'resumed')
        FROM unnest(ARRAY(SELECT c.consumer_group FROM queen.log_consumers c WHERE c.partition_id = v_page[1]
                          ORDER BY 1)) g;
    END IF;
    RETURN NEXT;
END $$;
