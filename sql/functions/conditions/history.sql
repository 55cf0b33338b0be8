-- What is usual for a task or a group. Only completions and suspensions count, so jobs that hang, time out or are
-- postponed do not change the baseline.

-- Whether some work has the statistics of its task. Any other has those of its group.
CREATE OR REPLACE FUNCTION queen._counts_by_task(p_group text, p_task text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_task IS NOT NULL AND p_group = queen._queue_mode() $$;

-- The statistics of a task or a group from p_from on. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._minutes_of(p_qid uuid, p_group text, p_task text, p_from timestamptz)
RETURNS TABLE (minute timestamptz, error_type text, completed bigint, failed bigint, dead bigint)
LANGUAGE sql STABLE AS $$
    SELECT m.minute, m.error_type, m.completed, m.failed, m.dead + m.dropped FROM queen.task_minutes m
    WHERE queen._counts_by_task(p_group, p_task) AND m.queue_id = p_qid AND m.minute >= p_from AND m.task = p_task
    UNION ALL
    SELECT m.minute, m.error_type, m.completed, m.failed, m.dead FROM queen.group_minutes m
    WHERE NOT queen._counts_by_task(p_group, p_task) AND m.queue_id = p_qid AND m.minute >= p_from
      AND m.consumer_group = p_group
$$;

-- The minutes before p_before in which a task completed jobs, newest first. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._completed_minutes(p_qid uuid, p_task text, p_before timestamptz)
RETURNS SETOF queen.task_minutes
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.task_minutes m
    WHERE m.queue_id = p_qid AND m.task BETWEEN p_task AND p_task AND m.error_type = '' AND m.minute < p_before
      AND m.completed > 0
    ORDER BY m.task DESC, m.minute DESC
$$;

-- The last p_count minutes in which a task or a group completed jobs. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._last_completions(p_qid uuid, p_group text, p_task text, p_count integer)
RETURNS TABLE (minute timestamptz, timed bigint, longest_ms bigint)
LANGUAGE sql STABLE AS $$
    (SELECT m.minute, m.timed, m.longest_ms FROM queen._completed_minutes(p_qid, p_task, 'infinity') m
     WHERE queen._counts_by_task(p_group, p_task) LIMIT p_count)
    UNION ALL
    (SELECT m.minute, m.timed, m.longest_ms FROM queen.group_minutes m
     WHERE NOT queen._counts_by_task(p_group, p_task) AND m.queue_id = p_qid
       AND m.consumer_group BETWEEN p_group AND p_group AND m.error_type = '' AND m.completed > 0
     ORDER BY m.consumer_group DESC, m.minute DESC LIMIT p_count)
$$;

-- The end of the last minute in which a task or a group completed a job; -infinity if the statistics have none.
CREATE OR REPLACE FUNCTION queen._completed_until(p_qid uuid, p_group text, p_task text) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT m.minute + interval '1 minute' FROM queen._last_completions(p_qid, p_group, p_task, 1) m),
                    '-infinity');
END $$;

-- When a job of a task, or with null of any task, last completed, suspended, saved a step or reported progress. A
-- completion counts from the end of its minute.
CREATE OR REPLACE FUNCTION queen._last_progress(p_qid uuid, p_task text) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF p_task IS NULL THEN
        RETURN greatest((SELECT max(s.at) FROM queen.task_suspensions s WHERE s.queue_id = p_qid),
                        (SELECT m.minute + interval '1 minute' FROM queen.task_minutes m
                         WHERE m.queue_id = p_qid AND m.completed > 0 ORDER BY m.minute DESC LIMIT 1));
    END IF;
    RETURN greatest(
        (SELECT s.at FROM queen.task_suspensions s WHERE s.queue_id = p_qid AND s.task = p_task),
        (SELECT m.minute + interval '1 minute' FROM queen._completed_minutes(p_qid, p_task, 'infinity') m LIMIT 1));
END $$;

-- How long the slower jobs of a task or a group usually run; null without history. The percentile leaves out earlier
-- incidents.
CREATE OR REPLACE FUNCTION queen._usual_duration(p_qid uuid, p_group text, p_task text) RETURNS interval
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT CASE WHEN h.jobs >= 3 OR s.longest IS NOT NULL THEN greatest(h.usual, s.longest) END
            FROM (SELECT percentile_disc(0.9) WITHIN GROUP (ORDER BY m.longest_ms) * interval '1 ms' AS usual,
                         sum(m.timed) AS jobs
                  FROM queen._last_completions(p_qid, p_group, p_task, 60) m) h
            LEFT JOIN queen.task_suspensions s ON s.queue_id = p_qid AND s.task = p_task);
END $$;

-- The task of all recent attempts in a queue; null if they had several.
CREATE OR REPLACE FUNCTION queen._only_task(p_qid uuid) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT min(m.task)
            FROM (SELECT m.task FROM queen.task_minutes m WHERE m.queue_id = p_qid ORDER BY m.minute DESC LIMIT 60) m
            HAVING min(m.task) = max(m.task));
END $$;

-- The error type of a task's latest failures.
CREATE OR REPLACE FUNCTION queen._last_error_type(p_qid uuid, p_task text, p_now timestamptz) RETURNS text
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN (SELECT m.error_type FROM queen.task_minutes m
            WHERE m.queue_id = p_qid AND m.minute > p_now - interval '1 hour' AND m.task = p_task AND m.error_type <> ''
            ORDER BY m.minute DESC LIMIT 1);
END $$;

-- The mean duration of a queue's recent attempts in seconds, or 1 without history.
CREATE OR REPLACE FUNCTION queen._mean_seconds(p_qid uuid) RETURNS numeric
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT coalesce(greatest(sum(m.duration_ms), 1) / nullif(sum(m.timed), 0) / 1000, 1)
            FROM (SELECT * FROM queen.task_minutes m WHERE m.queue_id = p_qid ORDER BY m.minute DESC LIMIT 60) m);
END $$;

-- Among the tasks that take at least twice as long as before p_onset, the one that has added the most time lately. The
-- baseline is a low percentile, because a task slows down some time before its queue falls behind.
CREATE OR REPLACE FUNCTION queen._slower_task(p_qid uuid, p_onset timestamptz, p_now timestamptz)
RETURNS TABLE (task text, usual_ms bigint, recent_ms bigint)
LANGUAGE sql STABLE AS $$
    SELECT r.task, b.ms, r.ms
    FROM (SELECT m.task, sum(m.timed) AS jobs, (sum(m.duration_ms) / sum(m.timed))::bigint AS ms
          FROM queen.task_minutes m WHERE m.queue_id = p_qid AND m.minute > p_now - interval '5 minutes' AND m.timed > 0
          GROUP BY m.task ORDER BY sum(m.duration_ms) DESC LIMIT 5) r,
         LATERAL (SELECT percentile_disc(0.25) WITHIN GROUP (ORDER BY m.duration_ms / nullif(m.timed, 0)) AS ms
                  FROM (SELECT * FROM queen._completed_minutes(p_qid, r.task, p_onset) LIMIT 60) m) b
    WHERE r.ms > 2 * b.ms + 1 ORDER BY r.jobs * (r.ms - b.ms) DESC LIMIT 1
$$;
