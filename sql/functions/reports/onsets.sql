-- Finds when the problem behind a condition began. Only reports for people ask, so checks and metrics pay nothing.

-- The first minute between two times whose own attempts have the share of failures that raises p_reason. Without a
-- group, it reads the statistics of the whole queue.
CREATE OR REPLACE FUNCTION queen._first_bad_minute(
    p_qid uuid, p_reason text, p_group text, p_task text, p_from timestamptz, p_before timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_weight integer := CASE p_reason WHEN 'jobs_lost' THEN 1 ELSE 9 END;  -- a half, or a tenth
BEGIN
    IF p_group IS NULL THEN
        RETURN (SELECT m.minute FROM queen.queue_minutes m
                WHERE m.queue_id = p_qid AND m.minute >= p_from AND m.minute < p_before GROUP BY m.minute
                HAVING v_weight * sum(CASE p_reason WHEN 'jobs_lost' THEN m.dead_letters ELSE m.ack_failed END)
                       >= greatest(sum(m.ack_completed), 1)
                ORDER BY m.minute LIMIT 1);
    END IF;
    RETURN (SELECT m.minute FROM queen._minutes_of(p_qid, p_group, p_task, p_from) m WHERE m.minute < p_before
            GROUP BY m.minute
            HAVING v_weight * sum(CASE WHEN p_reason = 'jobs_lost' THEN m.dead
                                       WHEN (p_reason = 'crashing') = (m.error_type = 'LeaseExpired') THEN m.failed END)
                   >= greatest(sum(m.completed), 1)
            ORDER BY m.minute LIMIT 1);
END $$;

-- The first of a series of bad minutes; null if none is recent. The gap that ends the series grows with its age, so
-- that a week takes about 50 steps.
CREATE OR REPLACE FUNCTION queen._failures_onset(
    p_qid uuid, p_reason text, p_group text, p_task text, p_now timestamptz, OUT o_since timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_gap CONSTANT interval := '15 minutes';
    v_earlier timestamptz := queen._first_bad_minute(p_qid, p_reason, p_group, p_task, p_now - c_gap, 'infinity');
BEGIN
    WHILE v_earlier IS NOT NULL LOOP
        o_since := v_earlier;
        v_earlier := queen._first_bad_minute(p_qid, p_reason, p_group, p_task,
                                             o_since - greatest(c_gap, (p_now - o_since) / 10), o_since);
    END LOOP;
END $$;

-- When jobs began to die. Those since the last completion are one incident, however far apart they are. The statistics
-- may lack a group, and the jobs that died without an ack.
CREATE OR REPLACE FUNCTION queen._losses_onset(p_qid uuid, p_group text, p_task text, p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_completed timestamptz := queen._completed_until(p_qid, p_group, p_task);
BEGIN
    RETURN coalesce(
        least(queen._failures_onset(p_qid, 'jobs_lost', p_group, p_task, p_now),
              (SELECT min(m.minute) FROM queen._minutes_of(p_qid, p_group, p_task, v_completed) m WHERE m.dead > 0)),
        CASE WHEN p_task IS NULL THEN queen._failures_onset(p_qid, 'jobs_lost', NULL, NULL, p_now) END,
        (SELECT min(l.failed_at) FROM queen._letters_since(p_qid, least(v_completed, queen._recent_from(p_now))) l
         WHERE l.consumer_group = p_group AND (p_task IS NULL OR l.task = p_task)));
END $$;

-- Since when a group has had due messages and no consumer. Retention may have removed the oldest of them.
CREATE OR REPLACE FUNCTION queen._unserved_onset(q queen.queues, p_group text, p_now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN greatest(
        least((SELECT queen._due_since(q, s, p_group, p_now) FROM queen.queue_stats s WHERE s.queue_id = q.id),
              (SELECT l.since - make_interval(secs => queen._lifetime(q))
               FROM queen._recent_losses(ARRAY[q.id], p_now) l
               WHERE coalesce(l.consumer_group, queen._queue_mode()) = p_group)),
        (SELECT g.excused_at FROM queen.group_progress g WHERE g.queue_id = q.id AND g.consumer_group = p_group),
        (SELECT max(e.at) FROM queen.queue_events e
         WHERE e.queue_id = q.id AND e.kind = 'polled' AND e.consumer_group IN ('', p_group)));
END $$;

CREATE OR REPLACE FUNCTION queen._oldest_letter(p_qid uuid) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT l.failed_at FROM queen.log_dlq l WHERE l.queue_id = p_qid ORDER BY l.failed_at LIMIT 1);
END $$;

-- For a condition that needs action, and whose own row lacks the time.
CREATE OR REPLACE FUNCTION queen._onset(p_qid uuid, p_reason text, p_group text, p_task text, p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    q       queen.queues := (SELECT n FROM queen.queues n WHERE n.id = p_qid);
    v_group text := coalesce(p_group, queen._queue_mode());
BEGIN
    CASE p_reason
    WHEN 'paused' THEN
        RETURN (SELECT e.at FROM queen.queue_events e WHERE e.queue_id = p_qid AND e.kind = 'paused');
    WHEN 'maintenance' THEN
        RETURN (SELECT s.updated_at FROM queen.system_state s WHERE s.key = 'pop_maintenance_mode');
    WHEN 'frozen' THEN
        RETURN (SELECT f.since FROM queen.frozen_tenants f WHERE f.tenant_id = q.tenant_id);
    WHEN 'no_worker', 'no_consumer' THEN
        RETURN queen._unserved_onset(q, v_group, p_now);
    WHEN 'jobs_unread' THEN
        RETURN queen._jobs_unread_since(q, p_now);
    WHEN 'failing', 'crashing' THEN
        RETURN coalesce(queen._failures_onset(p_qid, p_reason, v_group, p_task, p_now),
                        CASE WHEN p_task IS NULL THEN queen._failures_onset(p_qid, p_reason, NULL, NULL, p_now) END);
    WHEN 'jobs_lost' THEN
        RETURN queen._losses_onset(p_qid, v_group, p_task, p_now);
    WHEN 'dead_letters' THEN
        RETURN queen._oldest_letter(p_qid);
    WHEN 'hook_dead' THEN
        RETURN queen._oldest_letter((queen._queue(q.tenant_id, queen._notice_queue(q.name))).id);
    ELSE
        RETURN NULL;
    END CASE;
END $$;
