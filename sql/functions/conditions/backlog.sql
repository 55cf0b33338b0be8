-- A backlog that does not grow: whether newer jobs overtake it, and when it will end.

-- Whether jobs that have just finished were enqueued after p_since. The estimate of their age errs on the old side.
CREATE OR REPLACE FUNCTION queen._finishes_newer(p_qid uuid, p_since timestamptz, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.task_minutes m
                   WHERE m.queue_id = p_qid AND m.minute > p_now - interval '3 minutes' AND m.completed > 0
                     AND m.minute - (m.longest_ms + m.wait_ms / nullif(m.started, 0)) * interval '1 ms' > p_since);
END $$;

-- The condition `falling_behind` for the oldest job that newer ones overtake; null if there is none.
--
-- A job that waits for its key's limit or share does not count. It must therefore have been passed over within its
-- key, or its key must get no turn while another has priorities.
CREATE OR REPLACE FUNCTION queen._overtaken_json(q queen.queues, d queen.due_jobs, p_now timestamptz) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_old  timestamptz := p_now - queen._least_tolerance(q);
    v_pids uuid[];
    v_job  record;
    v_task text;
BEGIN
    IF (d.since < v_old AND queen._finishes_newer(q.id, d.since, p_now)) IS NOT TRUE THEN
        RETURN NULL;
    END IF;
    v_pids := queen._partitions_with_backlog(q.id, p_now);
    WITH keys AS MATERIALIZED (
        SELECT * FROM queen._group_figures(q.id, queen._queue_mode(), p_now, v_pids) f WHERE f.backlog > f.processing)
    SELECT k.pid, k.name, s.at, coalesce(w.pos, (k.cursor).delivered_to + 1, k.done + 1) AS pos INTO v_job
    FROM keys k, queen._runnable_since(k.pid, k.cursor, k.done, p_now) AS s (at),
         LATERAL (SELECT min(lower(r.offsets)) AS pos
                  FROM queen._first_runs(ARRAY[k.pid], queen._queue_mode(), 'waiting', '-infinity') r) w
    WHERE s.at < v_old AND NOT queen._is_on_hold(queen._key_rules(q, k.name))
      AND (w.pos IS NOT NULL AND ((k.cursor).top_priority > 0 OR NOT q.keyed)
           OR q.keyed AND k.processing = 0 AND coalesce((k.cursor).served_at < v_old, true)
              AND EXISTS (SELECT FROM keys o WHERE (o.cursor).top_priority > 0))
    ORDER BY s.at LIMIT 1;
    IF NOT FOUND OR NOT queen._finishes_newer(q.id, v_job.at, p_now) THEN
        RETURN NULL;
    END IF;
    v_task := (SELECT j.task FROM queen._job_at(v_job.pid, v_job.pos) j);
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'reason', 'falling_behind', 'taskName', v_task, 'messages', d.jobs, 'since', queen._iso_ms(v_job.at),
        'detail', concat('A job', ' of the task ' || v_task, ' has waited ',
                         queen._duration_text(queen._in_ms(p_now - v_job.at)), ' while newer jobs finish.'),
        'nextStep', 'Raise its priority, give it its own queue, or add workers. If it may wait, set '
                    'toleratedWaitSeconds.',
        'evidence', jsonb_build_object('waitMs', queen._in_ms(p_now - v_job.at), 'partition', v_job.name)));
END $$;

-- A key of the group with waiting jobs, whose running ones have let none start for the longest time, and for over five
-- minutes. Only a group with jobs of that age has its keys read.
CREATE OR REPLACE FUNCTION queen._stuck_key(b queen.group_stats, p_now timestamptz)
RETURNS TABLE (name text, since timestamptz)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    v_old timestamptz := p_now - interval '5 minutes';
BEGIN
    IF b.oldest_at < v_old THEN
        RETURN QUERY
        SELECT f.name, s.at
        FROM queen._group_figures(b.queue_id, b.consumer_group, p_now,
                                  queen._partitions_with_backlog(b.queue_id, p_now)) f,
             coalesce((f.cursor).served_at, (f.cursor).lease_acquired_at) AS s (at)
        WHERE f.processing > 0 AND f.backlog > f.processing AND s.at < v_old
          AND (NOT f.shared OR queen._is_limited(f.cursor, p_now))
        ORDER BY s.at LIMIT 1;
    END IF;
END $$;

-- The sentences about such a key of a queue; null if it has none.
CREATE OR REPLACE FUNCTION queen._describe_stuck_key(p_qid uuid, p_now timestamptz) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT concat(' No job of the key ', k.name, ' has started for ',
                          queen._duration_text(queen._in_ms(p_now - k.since)), ', because its running jobs do not end.',
                          (SELECT ' To be paged for such a wait, set alertAfterSeconds.' FROM queen.queues q
                           WHERE q.id = p_qid AND q.alert_after_seconds = 0))
            FROM queen.group_stats b, queen._stuck_key(b, p_now) k WHERE b.queue_id = p_qid LIMIT 1);
END $$;

-- [{group, jobs, waitMs, endsInMs, message}] for the ten largest backlogs of a queue that are over a minute old. The
-- estimate is for the jobs that wait now, at the pace of the last 15 minutes. That pace says nothing about jobs that a
-- candidate source withholds, or about a key that does not move.
CREATE OR REPLACE FUNCTION queen._backlog_forecasts(p_qid uuid, p_now timestamptz) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT to_jsonb(ARRAY(
        SELECT jsonb_build_object(
            'group', nullif(g.consumer_group, queen._queue_mode()), 'jobs', b.backlog, 'waitMs', e.wait,
            'endsInMs', e.rest, 'message', concat(
                coalesce('The group ' || nullif(g.consumer_group, queen._queue_mode()), 'The queue'), ' has ',
                b.backlog, ' unfinished jobs, and the oldest has waited ', queen._duration_text(e.wait),
                '. At the present pace, they need about ', queen._duration_text(e.rest), '.',
                (SELECT ' To be warned of such a wait, set alertAfterSeconds or toleratedWaitSeconds.'
                 FROM queen.queues q
                 WHERE q.id = p_qid AND q.tolerated_wait_seconds = 0 AND q.alert_after_seconds = 0)))
        FROM queen.group_progress g JOIN queen.group_stats b USING (queue_id, consumer_group),
             LATERAL (SELECT s AS sample FROM unnest(g.samples) s
                      WHERE s.at BETWEEN g.checked_at - interval '15 minutes' AND g.checked_at - interval '1 s'
                      ORDER BY s.at LIMIT 1) o,
             LATERAL (SELECT queen._in_ms(p_now - b.oldest_at) AS wait,
                             queen._in_ms(g.checked_at - (o.sample).at) * b.backlog
                             / nullif(queen._finished_since(g, o.sample), 0) AS rest) e
        WHERE g.queue_id = p_qid AND e.wait > 60000 AND e.rest IS NOT NULL
          AND NOT EXISTS (SELECT FROM queen._stuck_key(b, p_now))
          AND NOT EXISTS (SELECT FROM queen.queue_events t
                          WHERE (t.queue_id, t.kind, t.consumer_group) = (p_qid, 'throttled', g.consumer_group)
                            AND t.at > p_now - interval '2 minutes')
        ORDER BY b.backlog DESC LIMIT 10))
$$;
