-- The queue option alertAfterSeconds: a group is stalled whenever an unfinished job or message is older than that. Only
-- a job's first attempt and an operator's stop excuse it. Unlike the rest of this folder, it estimates nothing.

-- Work that is older than this raises the alert; null if the queue has none.
CREATE OR REPLACE FUNCTION queen._alert_cutoff(q queen.queues, p_now timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE AS $$ SELECT p_now - make_interval(secs => nullif(q.alert_after_seconds, 0)) $$;

-- The steps that have been retried for over a minute, with their jobs. A step that has lost a race keeps its record, so
-- the next try of a suspended job must still be ahead. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._retried_steps(p_now timestamptz)
RETURNS TABLE (queue_id uuid, name text, since timestamptz, due_at timestamptz, job queen.jobs)
LANGUAGE sql STABLE AS $$
    SELECT j.queue_id, s.name, s.started_at, s.deadline, j.whole
    FROM queen.job_steps s,
         LATERAL (SELECT j AS whole, j.* FROM queen.jobs j WHERE j.run_id = s.run_id OFFSET 0) j
    WHERE s.attempts IS NOT NULL AND s.deadline > p_now - interval '1 day' AND s.kind = 'attempt'
      AND s.started_at < p_now - interval '1 minute' AND j.outcome IS NULL
      AND (j.waits_for IS NULL OR s.deadline > p_now - interval '1 minute')
$$;

-- The groups that may have work past the cutoff. A queue without a group counts as queue mode. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._groups_with_old_work(p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text, of_queue queen.queue_stats, of_group queen.group_stats)
LANGUAGE sql STABLE AS $$
    SELECT o.queue_id, o.name, (SELECT s FROM queen.queue_stats s WHERE s.queue_id = o.queue_id),
           coalesce((SELECT b FROM queen.group_stats b WHERE b.queue_id = o.queue_id AND b.consumer_group = o.name),
                    queen._no_group_stats(o.name))
    FROM (SELECT s.queue_id, coalesce(b.consumer_group, queen._queue_mode()) AS name
          FROM queen.queue_stats s LEFT JOIN LATERAL (
              SELECT * FROM queen.group_stats b WHERE b.queue_id = s.queue_id OFFSET 0) b ON true
          WHERE s.waits_oldest < p_now - interval '1 minute' AND (b.queue_id IS NULL OR b.backlog > 0)
            AND s.waits_oldest < (SELECT queen._alert_cutoff(q, p_now) FROM queen.queues q WHERE q.id = s.queue_id)
          UNION
          SELECT m.queue_id, queen._queue_mode()
          FROM (SELECT m.queue_id, min(m.left_at) AS since FROM queen.mailboxes m WHERE m.left_at IS NOT NULL
                GROUP BY m.queue_id
                UNION ALL
                SELECT r.queue_id, min(r.since) FROM queen._retried_steps(p_now) r GROUP BY r.queue_id) m
          WHERE m.since < (SELECT queen._alert_cutoff(q, p_now) FROM queen.queues q WHERE q.id = m.queue_id)
            AND EXISTS (SELECT FROM queen.queue_stats s WHERE s.queue_id = m.queue_id)) o
    WHERE EXISTS (SELECT FROM queen.queues q WHERE q.alert_after_seconds > 0)
$$;

-- Whether a run's messages are being worked on for the first time. A postponed message has a later `charged_at`.
CREATE OR REPLACE FUNCTION queen._is_first_attempt(r queen.log_runs, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._run_is_leased(r, p_now) AND r.attempts = 1 AND (r.charged_at > r.first_at) IS NOT TRUE
$$;

-- The same for the batch of a cumulative cursor.
CREATE OR REPLACE FUNCTION queen._is_first_batch(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (queen._is_leased(c, p_now) AND c.attempt_count <= 1 AND c.retry_offset IS DISTINCT FROM c.committed + 1
            AND queen._was_postponed(c) IS NOT TRUE) IS TRUE
$$;

-- The first unfinished message of a cursor that is not in its first attempt; null if there is none. p_done is the
-- cursor's last finished offset. With ordering, the rest of a lease waits for its first message. A cancelled job stays
-- in its segment until a claim reaches it.
CREATE OR REPLACE FUNCTION queen._first_unexcused(
    p_pid uuid, c queen.log_consumers, p_done bigint, p_last bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_new bigint := 1 + greatest(p_done, CASE WHEN c.unfinished IS NOT NULL THEN c.delivered_to
                                              WHEN queen._is_first_batch(c, p_now) THEN p_done + 1 END);
    v_old bigint;
BEGIN
    IF c.unfinished > 0 THEN
        SELECT min(r.pos) INTO v_old FROM generate_series(0, coalesce(c.top_priority, 0)) p,
               LATERAL (SELECT u.pos FROM queen.log_runs r,
                             lower(CASE WHEN NOT queen._is_first_attempt(r, p_now) THEN r.offsets
                                        WHEN c.shared IS NOT TRUE
                                        THEN r.offsets - multirange(int8range(p_done + 1, p_done + 2)) END) AS u (pos)
                        WHERE (r.partition_id, r.consumer_group, r.priority) = (p_pid, c.consumer_group, p)
                          AND r.last_offset > p_done AND u.pos IS NOT NULL
                        ORDER BY r.last_offset LIMIT 1) r;
    END IF;
    IF v_old IS NULL AND coalesce(c.consumer_group, queen._queue_mode()) = queen._queue_mode() THEN
        WHILE EXISTS (SELECT FROM queen._job_at(p_pid, v_new) j WHERE j.outcome = 'cancelled') LOOP
            v_new := v_new + 1;
        END LOOP;
    END IF;
    RETURN coalesce(v_old, CASE WHEN v_new <= p_last THEN v_new END);
END $$;

-- When the windowBuffer of a message ended, or will end: at the first pause of that length between the pushes to its
-- partition. After 1,000 segments without one, it takes the last of those.
CREATE OR REPLACE FUNCTION queen._window_end(p_pid uuid, p_base_offset bigint, p_window interval) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT p.created_at + p_window
            FROM (SELECT s.base_offset, s.created_at, lead(s.created_at) OVER (ORDER BY s.base_offset) AS next_at
                  FROM (SELECT s.base_offset, s.created_at FROM queen.log_segments s
                        WHERE s.partition_id = p_pid AND s.base_offset >= p_base_offset
                        ORDER BY s.base_offset LIMIT 1000) s) p
            WHERE (p.next_at < p.created_at + p_window) IS NOT TRUE ORDER BY p.base_offset LIMIT 1);
END $$;

-- What keeps the message at p_offset from finishing, as the end of a sentence.
CREATE OR REPLACE FUNCTION queen._what_holds_back(
    q queen.queues, p_group text, c queen.log_consumers, p_offset bigint, p_running bigint, p_now timestamptz)
RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    r        queen.log_runs := (SELECT x FROM queen._run_at(c, p_offset) x WHERE c.unfinished > 0);
    v_events text[];
BEGIN
    IF queen._run_is_leased(r, p_now) AND NOT queen._is_first_attempt(r, p_now)
       OR queen._is_leased(c, p_now) AND p_offset <= c.batch_end AND NOT queen._is_first_batch(c, p_now) THEN
        RETURN 'It is running again after an earlier attempt.';
    ELSIF r.error_type = 'UnknownTask' THEN
        RETURN 'No worker has its task.';
    ELSIF r.error_type = 'CodeError' THEN
        RETURN 'It waits for a correction of its code.';
    ELSIF queen._is_live(c.throttled_until, p_now) OR queen._is_live(q.throttled_until, p_now) THEN
        RETURN 'Workers keep it on hold.';
    ELSIF queen._run_is_delayed(r, p_now) OR queen._is_delayed(c, p_now) THEN
        RETURN CASE WHEN r.attempts = 0 OR queen._was_postponed(c) THEN 'A worker has postponed it.'
                    ELSE 'It waits for its retry.' END;
    ELSIF queen._is_limited(c, p_now) THEN
        RETURN 'It waits for the running limit or the rate of its key.';
    ELSIF p_running > 0 AND q.ordering <> 'none' THEN
        RETURN 'It waits for an earlier job of its key.';
    ELSIF queen._last_limited(q.id, p_group, p_now) >= p_now THEN
        RETURN 'It waits for the running limit or the rate of the queue.';
    END IF;
    v_events := ARRAY(SELECT e.kind FROM queen.queue_events e
                      WHERE e.queue_id = q.id AND e.consumer_group IN ('', p_group)
                        AND e.at > p_now - interval '2 minutes');
    RETURN CASE WHEN 'throttled' = ANY (v_events) THEN 'The candidate source holds it back.'
                WHEN 'polled' = ANY (v_events) THEN 'The consumers have not taken it.'
                ELSE 'No consumer is asking for jobs.' END;
END $$;

-- A group's oldest message that is past the cutoff and has no excuse.
CREATE OR REPLACE FUNCTION queen._overdue_message(q queen.queues, p_group text, p_now timestamptz)
RETURNS TABLE (since timestamptz, key text, task text, job_id text, obstacle text)
LANGUAGE sql STABLE AS $$
    SELECT o.since, o.name, coalesce(j.task, (SELECT r.task FROM queen._run_at(o.cursor, o.pos) r)), j.job_id,
           queen._what_holds_back(q, p_group, o.cursor, o.pos, o.processing, p_now)
    FROM (SELECT f.pid, f.name, f.cursor, f.processing, u.pos, a.since
          FROM (SELECT * FROM queen._group_figures(q.id, p_group, p_now, queen._partitions_with_backlog(q.id, p_now)) f
                WHERE f.backlog > 0 AND NOT (q.has_holds AND queen._has_hold(q.id, f.name)) OFFSET 0) f,
               queen._first_unexcused(f.pid, f.cursor, f.done, f.last_offset, p_now) AS u (pos),
               queen._next_segment(f.pid, u.pos) s,
               greatest(s.created_at + make_interval(secs => q.delayed_processing),
                        CASE WHEN q.window_buffer > 0 AND s.created_at < queen._alert_cutoff(q, p_now)
                             THEN queen._window_end(f.pid, s.base_offset, make_interval(secs => q.window_buffer)) END)
                   AS a (since)
          WHERE a.since < queen._alert_cutoff(q, p_now) ORDER BY a.since, f.name LIMIT 1) o
    LEFT JOIN LATERAL queen._job_at(o.pid, o.pos) j ON true
$$;

-- A job that has been retrying a step since before the cutoff. It gets a new message at each try, or has none. Only a
-- queue with failures has the steps searched.
CREATE OR REPLACE FUNCTION queen._overdue_step(q queen.queues, p_now timestamptz)
RETURNS TABLE (since timestamptz, key text, task text, job_id text, obstacle text)
LANGUAGE sql STABLE AS $$
    SELECT r.since, k.name, (r.job).task, (r.job).job_id, format('It keeps retrying its step %s.', r.name)
    FROM queen._retried_steps(p_now) r,
         coalesce((SELECT t."partition"::text FROM queen.log_timers t
                   WHERE (t.tenant_id, t.queue, t.timer_key) = (q.tenant_id, q.name COLLATE "C", (r.job).timer_key)),
                  (SELECT p.name::text FROM queen.log_partitions p WHERE p.id = (r.job).partition_id)) AS k (name)
    WHERE r.queue_id = q.id AND r.since < queen._alert_cutoff(q, p_now) AND r.due_at > queen._alert_cutoff(q, p_now)
      AND NOT (q.has_holds AND queen._has_hold(q.id, k.name))
      AND EXISTS (SELECT FROM queen.suspended_stats s WHERE s.queue_id = q.id AND s.kind = 'retry'
                  UNION ALL
                  SELECT FROM queen.task_minutes m
                  WHERE m.queue_id = q.id AND m.minute > p_now - interval '1 day' AND m.failed > 0)
    ORDER BY r.since LIMIT 1
$$;

-- An entity that ended before the cutoff, and has unread messages.
CREATE OR REPLACE FUNCTION queen._overdue_entity(q queen.queues, p_now timestamptz)
RETURNS TABLE (since timestamptz, key text, task text, job_id text, obstacle text)
LANGUAGE sql STABLE AS $$
    SELECT m.left_at, m."partition", j.task, j.job_id, 'Its entity has ended with unread messages.'
    FROM (SELECT * FROM queen.mailboxes m WHERE m.queue_id = q.id AND m.left_at < queen._alert_cutoff(q, p_now)
          ORDER BY m.left_at LIMIT 1) m
    LEFT JOIN LATERAL (SELECT * FROM queen.jobs j WHERE j.run_id = m.run_id OFFSET 0) j ON true
$$;

-- The condition `stalled` for a group's oldest work that is past the cutoff; null if there is none.
CREATE OR REPLACE FUNCTION queen._alert_json(q queen.queues, s queen.queue_stats, p_group text, p_now timestamptz)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_work record;
    v_age  bigint;
BEGIN
    SELECT * INTO v_work
    FROM (SELECT * FROM queen._overdue_message(q, p_group, p_now) WHERE s.waits_oldest < queen._alert_cutoff(q, p_now)
          UNION ALL
          SELECT * FROM queen._overdue_step(q, p_now) WHERE p_group = queen._queue_mode()
          UNION ALL
          SELECT * FROM queen._overdue_entity(q, p_now) WHERE p_group = queen._queue_mode()) w
    ORDER BY w.since LIMIT 1;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_age := queen._in_ms(p_now - v_work.since);
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'reason', 'stalled', 'outcome', 'alert', 'taskName', v_work.task, 'since', queen._iso_ms(v_work.since),
        'detail', concat(coalesce('The job ' || queen._shown_job_id(v_work.job_id), 'A job'),
                         ' of the task ' || v_work.task, ' with the key ' || nullif(v_work.key, 'Default'),
                         ' has been unfinished for ',
                         queen._duration_text(v_age), ', which is over the queue''s alertAfterSeconds. ',
                         v_work.obstacle),
        'nextStep', 'Remove what holds it back. The queue''s other conditions may say how.',
        'evidence', jsonb_build_object('cause', 'age', 'partition', v_work.key, 'waitMs', v_age,
                                       'toleratedMs', q.alert_after_seconds * 1000::bigint)));
END $$;
