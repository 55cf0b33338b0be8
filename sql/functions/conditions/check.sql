-- Checks after each refresh of the statistics whether work still finishes, and stores the conditions. Reports and
-- metrics only read them, so they agree, and cost the same however often they are requested.
--
-- Lock order: the advisory lock of the check, then queues FOR KEY SHARE, skipping those that are being deleted.

-- When a group last made progress. g is its previous check, and has null counters if there was none.
--
-- The task statistics have the time for named jobs. For others, the counters show that some have finished since the
-- previous check. Individual messages also leave the backlog when they are cancelled, and then are not consumed.
CREATE OR REPLACE FUNCTION queen._progress_time(
    q queen.queues, g queen.group_progress, s queen.queue_stats, p_finished bigint, p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_named timestamptz := CASE WHEN g.consumer_group = queen._queue_mode() THEN queen._last_progress(q.id, NULL) END;
BEGIN
    RETURN least(p_now, CASE
        WHEN g.checked_at IS NULL THEN coalesce(v_named, CASE WHEN p_finished > 0 THEN s.counted_at END, 'epoch')
        WHEN v_named > g.checked_at THEN v_named
        WHEN p_finished > g.finished AND (s.consumed > g.consumed OR q.ack_mode = 'cumulative') THEN p_now
        WHEN p_finished < g.finished AND v_named IS NULL THEN p_now  -- a seek or a deleted partition hides the count
        ELSE g.progress_at END);
END $$;

-- A group's row after a check. g is the row before it, or null.
CREATE OR REPLACE FUNCTION queen._checked_group(
    q queen.queues, s queen.queue_stats, b queen.group_stats, g queen.group_progress, p_maintenance boolean,
    p_now timestamptz)
RETURNS queen.group_progress
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_due       queen.due_jobs := queen._due_jobs(q, b.consumer_group, p_now);
    v_may_stall boolean;
    v_watched   boolean := queen._is_within(g.checked_at, interval '10 minutes', p_now);
    v_running   queen.running_job[];
    v_pending   queen.unfinished_work[];
    v_failing   queen.unfinished_work[];
    v_found     record;
    v_crashing  jsonb[] := '{}';
BEGIN
    IF g.checked_at > p_now THEN  -- the clock was set back
        g := NULL;
    END IF;
    IF b.backlog IS NULL THEN  -- it has never received a message, so its time starts now
        b.backlog := s.backlog;
        g.unserved_at := coalesce(g.unserved_at, p_now);
    END IF;
    g.queue_id := q.id;
    g.consumer_group := b.consumer_group;
    b.finished := coalesce(b.finished, s.pushed - b.backlog);
    g.progress_at := queen._progress_time(q, g, s, b.finished, p_now);
    g.finished := b.finished;
    g.consumed := s.consumed;
    g.checked_at := p_now;
    g.failing_since := NULL;
    IF v_due.has_retries OR queen._has_retried(g, v_due) THEN
        v_crashing := array_remove(ARRAY[queen._crashing_json(b.consumer_group, v_due.open, g.conditions, p_now)],
                                   NULL);
        v_found := queen._failing_work(q, g, v_due);
        v_failing := v_found.o_work;
        g.failing_since := v_found.o_since;
    END IF;
    v_may_stall := p_now - s.waits_oldest > queen._least_tolerance(q) AND queen._may_stall(q, g, v_due);
    IF v_due.busy IS NOT NULL AND v_may_stall THEN
        v_running := queen._running_jobs(q, b.consumer_group, v_due, p_now);
    END IF;

    IF v_due.hold IS NOT NULL OR g.hold_until IS NOT NULL THEN
        g := queen._with_hold(q, g, v_due);
    END IF;
    IF p_maintenance OR queen._is_stopped(q) THEN
        g.excused_at := p_now;
    ELSIF queen._is_unserved(q, g, v_due)
          OR v_may_stall AND queen._fills_batch(q, g, coalesce((v_running[1]).started_at, v_due.since)) THEN
        g.unserved_at := p_now;
    ELSIF NOT v_watched THEN  -- an outage may have ended just before the running jobs started
        g.unserved_at := greatest(g.unserved_at, (v_running[1]).started_at);
    END IF;

    IF p_now IN (g.excused_at, g.unserved_at) THEN
        g.samples := NULL;
        g.behind_since := NULL;
    ELSE
        IF NOT queen._is_within((g.samples[1]).at, queen._check_interval(), p_now) THEN
            g.samples := ROW(p_now, g.progress_at, g.finished, v_due.jobs, v_due.since)::queen.progress_sample
                         || coalesce(queen._recent_samples(g.samples, 60), g.samples);
        END IF;
        IF v_due.has_retries OR g.postponed IS NOT NULL THEN
            g.postponed := queen._postponed_tasks(v_due.open, b.consumer_group, g.postponed, p_now);
        END IF;
        g.behind_since := queen._behind_since(q, g, v_due);
        v_pending := CASE WHEN v_may_stall THEN queen._all_pending_work(q, g, v_due, v_running) END;
    END IF;

    g.conditions := '{}';
    IF v_pending <> '{}' OR v_failing <> '{}' THEN
        g.conditions := queen._stalls(q, g, v_pending, v_failing, v_running);
    END IF;
    IF g.behind_since IS NOT NULL AND (g.conditions = '{}' OR p_now - g.progress_at <= queen._least_tolerance(q)) THEN
        g.conditions := g.conditions || queen._falling_behind_json(
            q, g, v_due, coalesce(v_running, queen._running_jobs(q, b.consumer_group, v_due, p_now)));
    ELSIF g.conditions = '{}' AND g.samples IS NOT NULL AND g.consumer_group = queen._queue_mode()
          AND q.ordering = 'none' AND p_now - v_due.since > queen._least_tolerance(q) THEN
        g.conditions := array_remove(ARRAY[queen._overtaken_json(q, v_due, p_now)], NULL);
    END IF;
    IF q.alert_after_seconds > 0 AND NOT p_maintenance AND NOT queen._is_stopped(q) THEN
        g.conditions := array_remove(g.conditions || queen._alert_json(q, s, g.consumer_group, p_now), NULL);
    END IF;
    g.conditions := v_crashing || g.conditions;
    RETURN g;
END $$;

-- With a refresh every 10 s, this makes a minute.
CREATE OR REPLACE FUNCTION queen._check_interval() RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT interval '55 s' $$;

-- Whether p_at is less than p_age ago. It is not after the clock has been set back.
CREATE OR REPLACE FUNCTION queen._is_within(p_at timestamptz, p_age interval, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_at <= p_now AND p_now - p_at < p_age) IS TRUE $$;

CREATE OR REPLACE FUNCTION queen._no_group_stats(p_group text, OUT o_row queen.group_stats)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    o_row.consumer_group := p_group;
END $$;

-- The groups that may be stalled or falling behind. A queue whose messages all finish within seconds has none. The planner
-- inlines this.
--
-- A suspended job is not part of a backlog. A queue has no statistics of groups until one has popped.
CREATE OR REPLACE FUNCTION queen._waiting_groups(p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text, of_queue queen.queue_stats, of_group queen.group_stats)
LANGUAGE sql STABLE AS $$
    SELECT s.queue_id, coalesce(b.consumer_group, e.name), s,
           CASE WHEN e.name IS NULL THEN b.whole ELSE queen._no_group_stats(e.name) END
    FROM queen.queue_stats s
    LEFT JOIN LATERAL (SELECT b AS whole, b.* FROM queen.group_stats b WHERE b.queue_id = s.queue_id OFFSET 0) b ON true
    LEFT JOIN LATERAL (SELECT e.consumer_group AS name FROM queen.queue_events e
                       WHERE b.queue_id IS NULL AND e.queue_id = s.queue_id AND e.kind = 'polled'
                         AND e.consumer_group <> '' AND e.at > p_now - interval '2 minutes' OFFSET 0) e ON true
    WHERE s.waits_oldest < p_now - interval '15 s' AND (b.backlog > 0 OR e.name IS NOT NULL)
    UNION ALL
    SELECT r.queue_id, (b.whole).consumer_group, s.whole, b.whole
    FROM (SELECT DISTINCT r.queue_id FROM queen.suspended_stats r WHERE r.kind = 'retry') r,
         LATERAL (SELECT s AS whole FROM queen.queue_stats s WHERE s.queue_id = r.queue_id OFFSET 0) s,
         LATERAL (SELECT coalesce((SELECT b FROM queen.group_stats b
                                   WHERE b.queue_id = r.queue_id AND b.consumer_group = queen._queue_mode()),
                                  queen._no_group_stats(queen._queue_mode())) AS whole OFFSET 0) b
    WHERE ((s.whole).waits_oldest < p_now - interval '15 s' AND (b.whole).backlog > 0) IS NOT TRUE
$$;

-- The groups that need checks. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._watched_groups(p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text, of_queue queen.queue_stats, of_group queen.group_stats)
LANGUAGE sql STABLE AS $$
    SELECT queue_id, consumer_group, coalesce(w.of_queue, o.of_queue), coalesce(w.of_group, o.of_group)
    FROM queen._waiting_groups(p_now) w FULL JOIN queen._groups_with_old_work(p_now) o USING (queue_id, consumer_group)
$$;

-- How many groups may be checked now. It follows the time since the last check, so that neither the cost nor the delay
-- depends on how often the statistics are refreshed. 1,000 groups get a check every two minutes, which finds both
-- conditions within ten. docs/performance.md has the cost.
CREATE OR REPLACE FUNCTION queen._check_allowance(p_now timestamptz) RETURNS integer
LANGUAGE sql STABLE AS $$
    SELECT least(greatest(ceil(extract(epoch FROM p_now - max(g.checked_at)) * 1000 / 120), 40), 500)::integer
    FROM queen.group_progress g
$$;

-- Checks the groups that have waited longest for it, and counts the suspended jobs. A group with a condition is
-- checked at every refresh, so that the condition ends soon after its cause. Such a check costs twice as much, so at
-- most c_rechecks of them run.
CREATE OR REPLACE FUNCTION queen._check_groups() RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_rechecks      CONSTANT integer := 40;
    c_per_partition CONSTANT interval := '5 ms';  -- see docs/performance.md
    v_maintenance   boolean := (queen.read_switches_v1()).pop_maintenance;
    v_now           timestamptz;
    v_at            record;
    v_queue         queen.queues;
    v_row           queen.group_progress;
BEGIN
    PERFORM pg_advisory_xact_lock(queen._lock_number('progress'));
    v_now := queen._clock();
    PERFORM queen._count_suspended(v_now);
    PERFORM queen._note_unlisted_tasks(v_now);
    FOR v_at IN
        WITH due AS (
            SELECT queue_id, consumer_group, w.of_queue, w.of_group,
                   -- A new backlog goes ahead of a full round, because its trend needs an early sample.
                   coalesce(g.checked_at, least((w.of_queue).waits_oldest, v_now) - interval '2 minutes') AS since,
                   (w.queue_id IS NOT NULL AND g.conditions <> '{}') IS TRUE AS is_recheck
            FROM queen._watched_groups(v_now) w FULL JOIN queen.group_progress g USING (queue_id, consumer_group)
            WHERE w.queue_id IS NULL OR NOT queen._is_within(g.checked_at, greatest(
                      CASE WHEN g.conditions = '{}' THEN queen._check_interval() END,
                      ((w.of_queue).behind - 1) * c_per_partition), v_now))
        (SELECT * FROM due d WHERE d.is_recheck ORDER BY d.since LIMIT c_rechecks)
        UNION ALL
        SELECT * FROM due d WHERE NOT d.is_recheck
        ORDER BY since LIMIT (SELECT queen._check_allowance(v_now))
    LOOP
        SELECT * INTO v_queue FROM queen.queues q WHERE q.id = v_at.queue_id FOR KEY SHARE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        DELETE FROM queen.group_progress g WHERE g.queue_id = v_at.queue_id AND g.consumer_group = v_at.consumer_group
        RETURNING * INTO v_row;
        CONTINUE WHEN v_at.of_group IS NULL;
        v_row := queen._checked_group(v_queue, v_at.of_queue, v_at.of_group, v_row, v_maintenance, v_now);
        INSERT INTO queen.group_progress VALUES (v_row.*);
    END LOOP;
    PERFORM queen._sample_xids(v_now);
    DELETE FROM queen.task_suspensions s WHERE s.ctid = ANY (ARRAY(
        SELECT o.ctid FROM queen.task_suspensions o WHERE o.at < v_now - interval '7 days' FOR UPDATE SKIP LOCKED));
END $$;
