-- The shortcut of log_consume_v1 for `ordering: none`. All acks and pops of a cursor share one lock and one
-- write. It delivers only messages that were never delivered, and only while no other one is due again.

-- Visits the cursors in lock order. The arguments are those of log_consume_v1.
CREATE OR REPLACE FUNCTION queen._consume_shared(
    p_run_tenants uuid[], p_run_pids uuid[], p_run_groups text[], p_run_workers text[], p_firsts bigint[],
    p_lasts bigint[], p_pops integer[], p_at integer[], p_whole boolean[], p_queues text[],
    p_partitions text[], p_ends integer[], p_tenants uuid[], p_groups text[], p_workers text[],
    p_messages integer[], p_bytes bigint[], p_lease_s integer[], p_cached bytea)
RETURNS queen.consume_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_rows    queen.consume_result[] := '{}';
    v_row     queen.consume_result;
    v_at      record;
    v_cursor  queen.log_consumers;
    v_run     record;
    v_runs    integer[];
    v_removed bigint[];
    v_added   queen.log_deliveries[];
    v_segment record;
    v_served  integer;
    v_pop     integer;
    v_next    bigint;
    v_until   timestamptz;
    v_wait    boolean := true;  -- one timeout at most, because other queues share the statement
BEGIN
    FOR v_at IN
        SELECT g.*, t.*
        FROM (SELECT a.tenant, a.queue, a.partition, a.grp,
                     array_agg(a.run) FILTER (WHERE a.run > 0) AS runs,
                     array_agg(a.pop) FILTER (WHERE a.pop > 0) AS pops
              FROM (SELECT n.tenant_id, n.queue, n.partition, p_run_groups[i], i, 0
                    FROM generate_subscripts(p_run_pids, 1) i, queen._partition_names(p_run_pids[i]) n
                    WHERE n.tenant_id = p_run_tenants[i]
                    UNION ALL
                    SELECT p_tenants[i], p_queues[p_at[i]], p_partitions[p_at[i]], p_groups[i], 0, i
                    FROM unnest(p_pops) i) a (tenant, queue, partition, grp, run, pop)
              GROUP BY 1, 2, 3, 4) g,
             queen._claim_target(g.tenant, g.queue, g.partition, g.grp, NULL, false, v_now) t
        WHERE t.unordered AND t.individual AND t.cursor_row IS NOT NULL AND NOT t.conflates
          AND (g.runs IS NOT NULL OR t.pending AND t.undelivered IS NOT FALSE)
        ORDER BY t.id, g.grp
    LOOP
        v_cursor := queen._try_lock_cursor(v_at.id, v_at.grp, v_wait);
        v_wait := v_wait AND v_cursor.partition_id IS NOT NULL;
        v_now := queen._clock();
        -- Messages that were delivered before a change of mode have to finish first.
        CONTINUE WHEN v_cursor.partition_id IS NULL
                      OR NOT coalesce(v_cursor.shared, v_cursor.lease_expires_at IS NULL);

        v_runs := '{}';
        v_removed := '{}';
        IF v_at.runs IS NOT NULL THEN
            FOR v_run IN
                SELECT i, ARRAY(SELECT d."offset"
                                FROM queen._deliveries(v_at.id, v_at.grp, p_firsts[i], p_lasts[i]) d
                                WHERE d.lease = p_run_workers[i]) AS offsets
                FROM unnest(v_at.runs) i
            LOOP
                CONTINUE WHEN cardinality(v_run.offsets) <= p_lasts[v_run.i] - p_firsts[v_run.i]
                              OR v_run.offsets && v_removed;
                v_runs := array_append(v_runs, v_run.i);
                v_removed := array_cat(v_removed, v_run.offsets);
            END LOOP;
        END IF;

        v_row := ROW(NULL, NULL, v_at.queue, v_at.partition, v_at.id, 'shared', NULL, v_at.last_offset, NULL,
                     NULL, v_at.registered, false, false, v_at.delay_s, v_at.window_s, v_at.min_wait_ms, 1,
                     NULL, NULL, NULL, NULL, NULL, NULL);
        v_added := '{}';
        v_served := 0;
        v_next := coalesce(v_cursor.delivered_to, v_cursor.committed) + 1;
        IF v_at.pops IS NOT NULL AND v_at.pending AND (v_cursor.lease_expires_at <= v_now) IS NOT TRUE THEN
            <<segments>>
            FOR v_segment IN
                SELECT g.base_offset, g.end_offset, g.created_at,
                       CASE WHEN queen._plain_segment(g.only_group, g.blob) THEN queen._blob_to_send(
                           g.partition_id, g.base_offset, g.created_at, g.blob, p_cached) END AS blob,
                       CASE WHEN g.distinct_since IS NOT NULL AND 1 < ANY (p_messages)
                            THEN queen._uncompressed_size(g.blob) END AS size,
                       substring(g.hashes FROM 1) AS hashes  -- read once; null if an earlier release wrote it
                FROM queen.log_segments g
                WHERE g.partition_id = v_at.id AND g.created_at <= v_at.due
                  AND g.base_offset >= (SELECT f.base_offset FROM queen._next_segment(v_at.id, v_next) f)
                  AND g.base_offset < v_next + (SELECT sum(p_messages[i]) FROM unnest(v_at.pops) i)
                ORDER BY g.base_offset LIMIT cardinality(v_at.pops)
            LOOP
                EXIT WHEN v_segment.base_offset > v_next OR v_segment.blob IS NULL OR v_segment.hashes IS NULL;
                v_row.bases := ARRAY[v_segment.base_offset];
                v_row.ends := ARRAY[v_segment.end_offset];
                v_row.times := ARRAY[v_segment.created_at];
                v_row.blobs := ARRAY[v_segment.blob];
                WHILE v_next <= v_segment.end_offset LOOP
                    v_pop := v_at.pops[v_served + 1];
                    EXIT segments WHEN (
                        queen._holds_batch(v_segment.end_offset, v_segment.size, v_next, p_messages[v_pop],
                                           v_at.last_offset, p_bytes[v_pop])
                        AND (p_whole[v_pop] OR v_next + p_messages[v_pop] - 1 <= v_segment.end_offset)) IS NOT TRUE;
                    v_served := v_served + 1;
                    v_row.pop := v_pop;
                    v_row.candidate := p_at[v_pop];
                    v_row.lease_ms := queen._lease_seconds(p_lease_s[v_pop], v_at.lease_time) * 1000::bigint;
                    v_row.batch_start := v_next;
                    v_row.batch_end := least(v_next + p_messages[v_pop] - 1, v_segment.end_offset);
                    v_rows := array_append(v_rows, v_row);
                    v_row.blobs := '{""}';  -- the broker has it from the row before
                    v_until := v_now + v_row.lease_ms * interval '1 ms';
                    WHILE v_next <= v_row.batch_end LOOP
                        v_added := array_append(v_added, ROW(
                            v_at.id, v_next, v_until, v_now, 1, 0, 0, v_at.grp, p_workers[v_pop],
                            substring(v_segment.hashes FROM (v_next - v_segment.base_offset)::integer * 16 + 1
                                      FOR 16))::queen.log_deliveries);
                        v_next := v_next + 1;
                    END LOOP;
                END LOOP;
            END LOOP;
        END IF;
        CONTINUE WHEN v_served = 0 AND v_runs = '{}';

        v_cursor.shared := true;
        v_cursor.delivered_to := v_next - 1;
        v_cursor.total_consumed := v_cursor.total_consumed + cardinality(v_removed);
        v_cursor.attempt_count := (v_cursor.attempt_count + least(v_served, 1)) % 1000000;  -- see _deliver
        v_cursor := queen._write_deliveries(v_cursor, v_removed, v_added, v_now);

        -- Pops without another candidate have nothing left to try.
        IF v_next > v_at.last_offset AND v_at.pending AND (v_cursor.lease_expires_at <= v_now) IS NOT TRUE THEN
            v_row := ROW(NULL, NULL, v_at.queue, v_at.partition, v_at.id,
                         CASE WHEN v_cursor.shared THEN 'hidden' ELSE 'empty' END,
                         coalesce(ceil(extract(epoch FROM v_cursor.lease_expires_at - v_now) * 1000), 0),
                         v_at.last_offset, NULL, NULL, v_at.registered, false, false, v_at.delay_s,
                         v_at.window_s, v_at.min_wait_ms, NULL, NULL, NULL, NULL, NULL, NULL, NULL);
            FOREACH v_pop IN ARRAY coalesce(v_at.pops[v_served + 1:], '{}') LOOP
                CONTINUE WHEN p_at[v_pop] < p_ends[v_pop];
                v_row.pop := v_pop;
                v_row.candidate := p_at[v_pop];
                v_rows := array_append(v_rows, v_row);
            END LOOP;
        END IF;

        CONTINUE WHEN v_runs = '{}';
        v_row := NULL;
        v_row.candidate := 0;
        v_row.queue := v_at.queue;
        v_row.partition := v_at.partition;
        v_row.conflated := 0;
        FOR v_row.pop, v_row.completed, v_row.verdict IN
            SELECT i, p_lasts[i] - p_firsts[i] + 1,
                   coalesce((SELECT 'acked' FROM queen._deliveries_of(p_run_workers[i]) d
                             WHERE d.partition_id = v_at.id AND d.consumer_group = v_at.grp LIMIT 1), 'released')
            FROM unnest(v_runs) i
        LOOP
            v_rows := array_append(v_rows, v_row);
        END LOOP;
    END LOOP;
    RETURN v_rows;
END $$;
