-- What operators see of timers, and do with schedules, which are the recurring ones.

-- {state, at} for the last job of a schedule that has ended, or null. Only a finished job with the schedule's job id is
-- certain to be its own. Otherwise the statistics of its task give the minute, and a death outweighs a completion.
CREATE OR REPLACE FUNCTION queen._last_outcome(t queen.log_timers) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_qid uuid := (queen._queue(t.tenant_id, t.queue COLLATE "default")).id;
BEGIN
    RETURN (SELECT jsonb_build_object('state', o.state, 'at', queen._iso_ms(o.at))
            FROM (SELECT j.outcome AS state, j.finished_at AS at, true AS is_own FROM queen.jobs j
                  WHERE j.queue_id = v_qid AND j.job_id = t.job_id COLLATE "C" AND j.finished_at IS NOT NULL
                    AND (queen._job_status(j)).state = j.outcome
                  UNION ALL
                  (SELECT 'completed', m.minute, false FROM queen.task_minutes m
                   WHERE m.queue_id = v_qid AND m.task BETWEEN t.task AND t.task AND m.error_type = ''
                     AND m.completed > 0 ORDER BY m.task DESC, m.minute DESC LIMIT 1)
                  UNION ALL
                  (SELECT 'dead', m.minute, false FROM queen.task_minutes m
                   WHERE m.queue_id = v_qid AND m.task BETWEEN t.task AND t.task AND (m.dead > 0 OR m.dropped > 0)
                   ORDER BY m.task DESC, m.minute DESC LIMIT 1)) o
            WHERE t.last_at IS NOT NULL ORDER BY o.is_own DESC, o.at DESC, o.state DESC LIMIT 1);
END $$;

CREATE OR REPLACE FUNCTION queen._schedule_json(t queen.log_timers) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'queue', t.queue, 'timerKey', t.timer_key, 'owner', t.owner, 'taskName', t.task, 'cron', t.recurrence -> 'cron',
        'timezone', t.recurrence -> 'timezone', 'everyMs', t.recurrence -> 'everyMs', 'nextAt',
        queen._iso_ms(t.deliver_at),
        'lastAt', queen._iso_ms(t.last_at), 'skipped', coalesce(t.skipped, 0), 'lastSkippedAt',
        queen._iso_ms(t.skipped_at),
        'paused', t.paused IS TRUE, 'lastOutcome', queen._last_outcome(t))
$$;

-- The schedules of a tenant, or of one of its queues. p_text is a part of their keys or tasks, in either case. The
-- planner inlines this.
CREATE OR REPLACE FUNCTION queen._matching_schedules(p_tenant uuid, p_queue text, p_text text)
RETURNS TABLE (tid tid, queue text, timer_key text)
LANGUAGE sql STABLE AS $$
    SELECT t.ctid, t.queue, t.timer_key FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.recurrence IS NOT NULL AND coalesce(t.queue = p_queue, true)
      AND (queen._contains(t.timer_key COLLATE "default", p_text) OR queen._contains(t.task, p_text))
$$;

-- {total, schedules, next}. `next` has the last three arguments of schedules_after_v1.
CREATE OR REPLACE FUNCTION queen._schedule_page(p_rows tid[], p_limit integer, p_total bigint) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'total', p_total,
        'schedules', ARRAY(SELECT (SELECT queen._schedule_json(t) FROM queen.log_timers t WHERE t.ctid = r.tid)
                           FROM unnest(p_rows[:p_limit]) AS r (tid)),
        'next', (SELECT concat_ws(':', p_total, octet_length(t.queue), t.queue || t.timer_key) FROM queen.log_timers t
                 WHERE t.ctid = p_rows[p_limit] AND cardinality(p_rows) > p_limit))
$$;

-- A page by its offset. It reads all the tenant's schedules.
CREATE OR REPLACE FUNCTION queen.list_schedules_v1(
    p_tenant uuid, p_queue text, p_limit integer, p_offset integer, p_text text DEFAULT NULL)
RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    WITH listed AS MATERIALIZED (SELECT * FROM queen._matching_schedules(p_tenant, p_queue, p_text))
    SELECT queen._schedule_page(
        ARRAY(SELECT l.tid FROM listed l ORDER BY l.queue COLLATE "C", l.timer_key COLLATE "C"
              LIMIT p_limit + 1 OFFSET p_offset), p_limit, (SELECT count(*) FROM listed))
$$;

-- The page after a schedule. It follows the primary key, so all pages together read each timer once.
CREATE OR REPLACE FUNCTION queen.schedules_after_v1(
    p_tenant uuid, p_queue text, p_limit integer, p_text text, p_total bigint, p_after_queue text, p_after_key text)
RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off SET enable_sort = off AS $$
    SELECT queen._schedule_page(
        ARRAY(SELECT l.tid FROM queen._matching_schedules(p_tenant, p_queue, p_text) l
              WHERE (l.queue COLLATE "C", l.timer_key COLLATE "C") > (p_after_queue, p_after_key)
              ORDER BY l.queue COLLATE "C", l.timer_key COLLATE "C" LIMIT p_limit + 1), p_limit, p_total)
$$;

-- The operation that makes a recurring timer's message due once, now.
CREATE OR REPLACE FUNCTION queen._extra_occurrence(
    t queen.log_timers, p_now timestamptz, OUT o queen.timer_operation_v2)
LANGUAGE plpgsql AS $$
BEGIN
    o.kind := 'schedule';
    o.message_id := queen._message_id(p_now);
    o.queue := t.queue;
    o.key := queen._frame_timer(o.message_id::text, 0);
    o.transaction_id := queen._occurrence_txn(t.series_txn, p_now);
    o.partition := t.partition;
    o.delay_us := 0;
    o.payload := t.payload;
    o.payload_zstd := t.payload_zstd;
    o.encrypted := t.encrypted;
    o.producer := t.producer_sub;
    o.priority := coalesce(t.priority, 0);
    o.job_id := CASE WHEN t.job_id = '' THEN o.message_id::text ELSE t.job_id END;
    o.deduplicate := false;
    o.task := t.task;
END $$;

-- Applies pause, resume or run, which adds an occurrence now. Returns the schedule, and whether its job is still
-- unfinished, so that it could not run. There is no row for an unknown schedule.
CREATE OR REPLACE FUNCTION queen.change_schedule_v1(p_tenant uuid, p_queue text, p_key text, p_action text)
RETURNS TABLE (schedule jsonb, busy boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_timer   queen.log_timers;
    v_results queen.timer_result[];
BEGIN
    SELECT * INTO v_timer FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key = p_key AND t.recurrence IS NOT NULL FOR UPDATE;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    busy := false;
    IF p_action = 'run' THEN
        v_results := queen.log_timers_apply_v3(p_tenant, ARRAY[queen._extra_occurrence(v_timer, v_now)]);
        busy := (v_results[1]).status = 'duplicate';
    END IF;
    UPDATE queen.log_timers t SET
        paused = CASE p_action WHEN 'pause' THEN true WHEN 'run' THEN t.paused END,
        last_at = CASE WHEN p_action = 'run' AND NOT busy THEN v_now ELSE t.last_at END
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key = p_key
    RETURNING queen._schedule_json(t) INTO schedule;
    RETURN NEXT;
END $$;

-- The job or schedule that a timer stands for. Always returns one row.
CREATE OR REPLACE FUNCTION queen.timer_job_v1(p_tenant uuid, p_queue text, p_key text)
RETURNS TABLE (job_id text, task text, suspended boolean, owner text, paused boolean)
LANGUAGE sql STABLE ROWS 1 SET enable_seqscan = off AS $$
    SELECT queen._shown_job_id(t.job_id), t.task, j.waits_for IS NOT NULL, t.owner, t.paused IS TRUE
    FROM (SELECT) one
    LEFT JOIN LATERAL (SELECT * FROM queen.log_timers t
                       WHERE t.tenant_id = p_tenant AND t.queue = p_queue COLLATE "C"
                         AND t.timer_key = p_key COLLATE "C"
                       LIMIT 1) t ON true
    LEFT JOIN LATERAL (SELECT * FROM queen._find_job(p_tenant, p_queue, t.job_id COLLATE "default") j
                       WHERE j.timer_key = t.timer_key LIMIT 1) j ON true
$$;
