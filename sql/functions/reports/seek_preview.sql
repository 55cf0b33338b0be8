-- Counts what a seek would do.

-- {skipped, repeated, taskQueue}: the unfinished messages that a seek would pass, and the finished ones that it would
-- deliver again. The result is null for an unknown queue, group or partition.
CREATE OR REPLACE FUNCTION queen.preview_seek_v1(
    p_tenant uuid, p_queue text, p_partition text, p_group text, p_at timestamptz, p_offset bigint)
RETURNS jsonb
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_queue    queen.queues := queen._queue(p_tenant, p_queue);
    v_pid      uuid := queen._partition_id(v_queue.id, p_partition);
    v_has_jobs boolean := p_group = queen._queue_mode() AND v_queue.ack_mode = 'individual';
BEGIN
    IF v_queue.id IS NULL OR p_partition IS NOT NULL AND v_pid IS NULL
       OR p_group <> queen._queue_mode() AND NOT queen._group_uses(v_queue.id, p_group) THEN
        RETURN NULL;
    END IF;
    RETURN (
        SELECT jsonb_build_object(
                   'skipped', coalesce(sum(queen._size(s.stored * u.unfinished * queen._span(0, s.target))), 0),
                   'repeated', coalesce(sum(queen._size(s.stored - u.unfinished - queen._span(0, s.target))), 0),
                   'taskQueue', v_has_jobs)
        FROM queen._group_figures(v_queue.id, p_group, queen._clock(), nullif(ARRAY[v_pid], '{NULL}')) f,
             LATERAL (SELECT queen._seek_target(p, p_at, p_offset) AS target,
                             queen._span(p.log_start, p.last_offset) - queen._never_delivered(p, v_has_jobs) AS stored
                      FROM queen.log_partitions p WHERE p.id = f.pid LIMIT 1) s,
             LATERAL (SELECT queen._span(coalesce((f.cursor).delivered_to, f.done) + 1, f.last_offset) + coalesce((
                                 SELECT range_agg(o) FROM queen.log_runs r, unnest(r.offsets) o
                                 WHERE (f.cursor).unfinished > 0 AND r.partition_id = f.pid
                                   AND r.consumer_group = p_group), '{}') AS unfinished OFFSET 0) u);
END $$;

-- The messages of a partition that no seek brings back: their space was freed, or their jobs have moved on or were
-- cancelled.
CREATE OR REPLACE FUNCTION queen._never_delivered(p queen.log_partitions, p_has_jobs boolean) RETURNS int8multirange
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT coalesce(range_agg(g.offsets), '{}') FROM (
        SELECT o FROM queen.log_freed f, unnest(f.offsets) o WHERE f.partition_id = p.id
        UNION ALL
        SELECT int8range(w."offset", w."offset" + 1) FROM queen.log_withdrawn w
        WHERE p_has_jobs AND w.partition_id = p.id
          AND (w.moved OR EXISTS (SELECT FROM queen._job_at(p.id, w."offset") j WHERE j.outcome = 'cancelled'))
        ) g (offsets));
END $$;
