-- Computes the cached statistics (functions/statistics/rates.sql), a page of queues at a time.
-- Lock order: queues FOR KEY SHARE, skipping those that are being deleted, then statistics by queue id.

-- Locks the statistics of these queues, and returns the queues that it has not skipped.
CREATE OR REPLACE FUNCTION queen._lock_statistics(p_qids uuid[]) RETURNS uuid[]
LANGUAGE plpgsql AS $$
DECLARE
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.id = ANY (p_qids)
                           ORDER BY q.id FOR KEY SHARE SKIP LOCKED);
BEGIN
    PERFORM 1 FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids) ORDER BY s.queue_id FOR NO KEY UPDATE;
    RETURN v_qids;
END $$;

-- Returns a fingerprint if it still holds, and else null. The statements that follow it have their own snapshots.
CREATE OR REPLACE FUNCTION queen._unchanged_fingerprint(p_qid uuid, p_fingerprint bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN (SELECT f.fingerprint FROM queen._queue_fingerprints(p_qid, p_qid, p_now) f
            WHERE f.fingerprint = p_fingerprint);
END $$;

-- Refreshes those queues from p_first to p_last whose fingerprint has changed. None of them is large.
CREATE OR REPLACE FUNCTION queen._refresh_small_queues(
    p_first uuid, p_last uuid, p_now timestamptz, OUT o_queues bigint, OUT o_partitions bigint, OUT o_written bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_changed      uuid[];
    v_fingerprints bigint[];
    v_qids         uuid[];
    v_stored       record;
BEGIN
    SELECT count(*) FILTER (WHERE f.same), coalesce(sum(f.partitions) FILTER (WHERE f.same), 0), 0,
           array_agg(f.queue_id) FILTER (WHERE NOT f.same), array_agg(f.fingerprint) FILTER (WHERE NOT f.same)
    INTO o_queues, o_partitions, o_written, v_changed, v_fingerprints
    FROM (SELECT queue_id, n.fingerprint, o.partitions, (n.fingerprint = o.fingerprint) IS TRUE AS same
          FROM queen._queue_fingerprints(p_first, p_last, p_now) n
          FULL JOIN (SELECT * FROM queen.queue_stats s  -- a full join is never a nested loop
                     WHERE s.queue_id BETWEEN p_first AND p_last) o USING (queue_id)) f;
    v_qids := queen._lock_statistics(v_changed);
    IF cardinality(v_qids) = 0 THEN
        RETURN;
    END IF;
    DELETE FROM queen.large_queue_stats l WHERE l.queue_id = ANY (v_qids);
    v_stored := queen._store_queue_stats(v_qids, NULL, NULL, NULL, p_now);
    o_queues := o_queues + cardinality(v_qids);
    o_partitions := o_partitions + v_stored.o_partitions;
    o_written := v_stored.o_written + queen._store_group_stats(v_qids, NULL, NULL, p_now);
    UPDATE queen.queue_stats s
    SET as_of = NULL,
        fingerprint = queen._unchanged_fingerprint(s.queue_id, v_fingerprints[array_position(v_changed, s.queue_id)], p_now)
    WHERE s.queue_id = ANY (v_qids);
END $$;

-- Whether a large queue's last scan is so recent that no new one is due.
CREATE OR REPLACE FUNCTION queen._scan_is_recent(l queen.large_queue_stats, p_now timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT p_now BETWEEN l.scanned_at
                 AND l.scanned_at + greatest(queen._recount_interval(l.examined), queen._quiet_interval(l))
$$;

-- Refreshes a large queue (large.sql). Without p_force, it leaves one alone that was scanned recently or is unchanged.
CREATE OR REPLACE FUNCTION queen._refresh_large_queue(
    p_qid uuid, p_partitions bigint, p_force boolean, p_now timestamptz,
    OUT o_queues bigint, OUT o_partitions bigint, OUT o_written bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_fingerprint bigint;
    v_active      uuid[];  -- the partitions to compute
    v_groups      text[];
    v_top         integer;  -- of a keyed queue: how many keys of each ranking to store
    v_stored      record;
BEGIN
    SELECT 1, p_partitions, 0 INTO o_queues, o_partitions, o_written;
    IF NOT p_force AND EXISTS (SELECT FROM queen.large_queue_stats l
                               WHERE l.queue_id = p_qid AND queen._scan_is_recent(l, p_now)) THEN
        RETURN;
    END IF;
    IF cardinality(queen._lock_statistics(ARRAY[p_qid])) = 0 THEN
        SELECT 0, 0 INTO o_queues, o_partitions;
        RETURN;
    END IF;
    v_fingerprint := queen._quiet_fingerprint(p_qid, p_partitions, p_now);
    IF NOT p_force AND queen._confirm_statistics(p_qid, v_fingerprint, p_now) THEN
        RETURN;
    END IF;
    -- A fingerprint stands for the whole queue, so it needs a full scan.
    SELECT * INTO v_active, v_groups
    FROM queen._scan_large_queue(p_qid, p_partitions, p_now, p_force OR v_fingerprint IS NOT NULL);
    -- Some of the top keys will have drained by the time of a report.
    v_top := (SELECT 5 * queen._top_key_count() FROM queen.queues q WHERE q.id = p_qid AND q.keyed);
    v_stored := queen._store_queue_stats(ARRAY[p_qid], v_active, p_partitions, v_top, p_now);
    o_partitions := v_stored.o_partitions;
    o_written := v_stored.o_written + queen._store_group_stats(ARRAY[p_qid], v_active, v_groups, p_now);
    UPDATE queen.queue_stats s
    SET as_of = CASE WHEN v_active IS NOT NULL THEN p_now END,
        fingerprint = queen._unchanged_fingerprint(p_qid, v_fingerprint, p_now)
    WHERE s.queue_id = p_qid;
END $$;

-- Refreshes the next p_limit queues behind p_after. `next` is null after the last one. The result also counts the
-- queues that needed no work. A large queue is a page of its own.
CREATE OR REPLACE FUNCTION queen.refresh_stats_step_v1(
    p_after uuid, p_limit integer, p_force boolean DEFAULT true,
    OUT queues bigint, OUT partitions bigint, OUT written bigint, OUT next uuid)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_page  uuid[] := ARRAY(SELECT q.id FROM queen.queues q
                            WHERE q.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                            ORDER BY q.id LIMIT p_limit + 1);
    v_last  uuid := v_page[least(cardinality(v_page), p_limit)];
    v_large record;
BEGIN
    SELECT k.queue_id AS id, count(*) AS size INTO v_large FROM queen.log_partition_keys k
    WHERE k.queue_id BETWEEN v_page[1] AND v_last
    GROUP BY k.queue_id HAVING queen._is_large_queue(count(*)) ORDER BY k.queue_id LIMIT 1;
    IF FOUND THEN
        v_last := v_page[greatest(array_position(v_page, v_large.id) - 1, 1)];
    END IF;
    next := nullif(v_last, v_page[cardinality(v_page)]);
    IF v_large.id = v_page[1] THEN
        SELECT * INTO queues, partitions, written FROM queen._refresh_large_queue(v_large.id, v_large.size, p_force, v_now);
    ELSE
        SELECT * INTO queues, partitions, written FROM queen._refresh_small_queues(v_page[1], v_last, v_now);
    END IF;
END $$;
