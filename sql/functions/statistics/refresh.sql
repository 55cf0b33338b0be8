-- Computes the cached statistics (functions/statistics/rates.sql), a page of queues at a time.
-- Lock order: queues FOR KEY SHARE, skipping those that are being deleted, then statistics by queue id.

-- Refreshes the next p_limit queues behind p_after. next is null after the last one. Queues whose
-- fingerprint is unchanged are counted in the result but not computed again. So is a large queue
-- (large.sql) whose _recount_interval has not passed, unless p_force is set.
CREATE OR REPLACE FUNCTION queen.refresh_stats_step_v1(
    p_after uuid, p_limit integer, p_force boolean DEFAULT true,
    OUT queues bigint, OUT partitions bigint, OUT written bigint, OUT next uuid)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    v_now  timestamptz := queen._clock();
    v_page uuid[] := ARRAY(SELECT q.id FROM queen.queues q
                           WHERE q.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                           ORDER BY q.id LIMIT p_limit + 1);
    v_last uuid := v_page[least(cardinality(v_page), p_limit)];
    v_qids uuid[];
    v_large record;
    v_changed uuid[];
    v_fingerprints bigint[];
    v_active uuid[];  -- of a large queue: the partitions to compute; null for other queues
    v_groups text[];
    v_stored record;
    v_top integer;  -- of a large keyed queue: how many keys of each ranking to store
BEGIN
    -- A large queue is a page of its own.
    SELECT k.id, k.partitions, p_force OR NOT EXISTS (
               SELECT FROM queen.large_queue_stats l
               WHERE l.queue_id = k.id
                 AND v_now BETWEEN l.scanned_at AND l.scanned_at + greatest(queen._recount_interval(l.examined),
                                                                              queen._quiet_interval(l))) AS due
    INTO v_large
    FROM (SELECT k.queue_id AS id, count(*) AS partitions FROM queen.log_partition_keys k
          WHERE k.queue_id BETWEEN v_page[1] AND v_last
          GROUP BY k.queue_id HAVING queen._is_large_queue(count(*))
          ORDER BY k.queue_id LIMIT 1) k;
    IF FOUND THEN
        v_last := v_page[greatest(array_position(v_page, v_large.id) - 1, 1)];
    END IF;
    next := nullif(v_last, v_page[cardinality(v_page)]);
    queues := 0;
    partitions := 0;
    written := 0;
    IF v_large.id IS DISTINCT FROM v_page[1] THEN
        SELECT count(*) FILTER (WHERE f.same),
               coalesce(sum(f.partitions) FILTER (WHERE f.same), 0),
               array_agg(f.queue_id) FILTER (WHERE NOT f.same),
               array_agg(f.fingerprint) FILTER (WHERE NOT f.same)
        INTO queues, partitions, v_changed, v_fingerprints
        FROM (SELECT queue_id, n.fingerprint, o.partitions, (n.fingerprint = o.fingerprint) IS TRUE AS same
              FROM queen._queue_fingerprints(v_page[1], v_last, v_now) n
              FULL JOIN (SELECT * FROM queen.queue_stats s  -- a full join is never a nested loop
                         WHERE s.queue_id BETWEEN v_page[1] AND v_last) o USING (queue_id)) f;
    ELSIF v_large.due THEN
        v_changed := ARRAY[v_large.id];
    ELSIF NOT v_large.due THEN
        queues := 1;
        partitions := v_large.partitions;
    END IF;
    v_qids := ARRAY(SELECT q.id FROM queen.queues q WHERE q.id = ANY (v_changed)
                    ORDER BY q.id FOR KEY SHARE SKIP LOCKED);
    queues := queues + cardinality(v_qids);
    IF cardinality(v_qids) = 0 THEN
        RETURN;
    END IF;
    PERFORM 1 FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids)
    ORDER BY s.queue_id FOR NO KEY UPDATE;
    IF v_large.id = v_page[1] THEN
        v_fingerprints := ARRAY[queen._quiet_fingerprint(v_large.id, v_large.partitions, v_now)];
        IF NOT p_force AND queen._confirm_statistics(v_large.id, v_fingerprints[1], v_now) THEN
            partitions := v_large.partitions;
            RETURN;
        END IF;
        -- A fingerprint stands for the whole queue, so it needs a full scan.
        SELECT * INTO v_active, v_groups
        FROM queen._scan_large_queue(v_large.id, v_large.partitions, v_now, p_force OR v_fingerprints[1] IS NOT NULL);
        -- Some of them will have drained by the time of a report.
        v_top := (SELECT 5 * queen._top_key_count() FROM queen.queues q WHERE q.id = v_large.id AND q.keyed);
    ELSE
        DELETE FROM queen.large_queue_stats l WHERE l.queue_id = ANY (v_qids);
    END IF;

    v_stored := queen._store_queue_stats(v_qids, v_active, v_large.partitions, v_top, v_now);
    partitions := partitions + v_stored.o_partitions;
    written := v_stored.o_written + queen._store_group_stats(v_qids, v_active, v_groups, v_now);

    -- The statements above had their own snapshots: a fingerprint is valid only if it still holds.
    UPDATE queen.queue_stats s SET
        as_of = CASE WHEN v_active IS NOT NULL THEN v_now END,
        fingerprint = CASE WHEN v_active IS NULL OR v_fingerprints[1] IS NOT NULL THEN (
            SELECT f.fingerprint FROM queen._queue_fingerprints(s.queue_id, s.queue_id, v_now) f
            WHERE f.fingerprint = v_fingerprints[array_position(v_changed, s.queue_id)]) END
    WHERE s.queue_id = ANY (v_qids);
END $$;
