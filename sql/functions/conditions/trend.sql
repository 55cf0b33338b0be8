-- Whether a backlog keeps growing: the condition `falling_behind`. All thresholds are guesses.

-- The samples of the last p_minutes, newest first; null if they do not reach back that far. There are fewer than one a
-- minute while many groups take turns.
CREATE OR REPLACE FUNCTION queen._recent_samples(p_samples queen.progress_sample[], p_minutes integer)
RETURNS queen.progress_sample[]
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_span interval := (p_minutes - 2) * interval '1 minute' + queen._check_interval();
BEGIN
    FOR i IN 3 .. coalesce(cardinality(p_samples), 0) LOOP
        IF (p_samples[1]).at - (p_samples[i]).at >= v_span THEN
            RETURN p_samples[:i];
        END IF;
    END LOOP;
    RETURN NULL;
END $$;

-- Whether the due jobs and their wait have grown from each third of the samples to the next, while jobs finished.
-- Both the peaks and the troughs must rise, so that a batch that drains does not count.
CREATE OR REPLACE FUNCTION queen._keeps_growing(p_samples queen.progress_sample[]) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_count integer := cardinality(p_samples);
BEGIN
    IF ((p_samples[1]).due > (p_samples[v_count]).due) IS NOT TRUE THEN
        RETURN false;
    END IF;
    RETURN (WITH periods AS (
                SELECT (3 * s.ordinality - 1) / v_count AS age, min(s.due) AS trough, max(s.due) AS peak,
                       max(s.at - s.due_since) AS wait, max(s.progress_at) AS progress_at
                FROM unnest(p_samples) WITH ORDINALITY s GROUP BY 1)
            SELECT count(*) = 2 FROM periods n JOIN periods o ON o.age = n.age + 1
            WHERE n.trough > o.trough AND n.peak > o.peak AND n.wait > o.wait AND n.progress_at > o.progress_at);
END $$;

-- How many jobs a group has finished since a sample. Its counter falls when partitions are deleted, and the task
-- statistics lack unnamed jobs, so the larger count is the better one.
CREATE OR REPLACE FUNCTION queen._finished_since(g queen.group_progress, s queen.progress_sample) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN greatest(0, g.finished - s.finished, (
        SELECT sum(m.completed) FROM queen.task_minutes m
        WHERE g.consumer_group = queen._queue_mode() AND m.queue_id = g.queue_id AND m.minute >= s.at));
END $$;

-- Since when a group has been falling behind; null if it is not.
CREATE OR REPLACE FUNCTION queen._behind_since(q queen.queues, g queen.group_progress, d queen.due_jobs)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    -- In minutes. Longer windows find slow jobs, and arrivals in bursts.
    c_windows CONSTANT integer[] := '{6,15,60}';
    v_window  integer;
    v_samples queen.progress_sample[];
    v_first   queen.progress_sample;
BEGIN
    IF q.tolerated_wait_seconds > 0 THEN
        RETURN CASE WHEN d.since IS NOT NULL
                         AND g.checked_at - greatest(d.since, g.excused_at) > queen._least_tolerance(q)
                    THEN coalesce(g.behind_since, d.since) END;
    ELSIF (g.checked_at - d.since >= interval '2 minutes') IS NOT TRUE THEN
        RETURN NULL;
    END IF;
    FOREACH v_window IN ARRAY c_windows LOOP
        v_samples := queen._recent_samples(g.samples, v_window);
        EXIT WHEN v_samples IS NULL;
        v_first := v_samples[cardinality(v_samples)];
        IF v_window = c_windows[1] AND g.behind_since IS NOT NULL AND d.jobs > v_first.due THEN
            RETURN g.behind_since;
        END IF;
        CONTINUE WHEN NOT queen._keeps_growing(v_samples);
        -- A rate exists to spread bursts, so a queue that uses all of it gets the longest window.
        CONTINUE WHEN v_window < c_windows[3]
                      AND (queen._finished_since(g, v_first) + 1) * q.rate_gap >= 0.8 * (g.checked_at - v_first.at);
        RETURN coalesce(g.behind_since, v_first.due_since, v_first.at);
    END LOOP;
    RETURN NULL;
END $$;
