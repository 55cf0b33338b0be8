-- The reasons for which a queue's messages wait, are rejected or leave it unprocessed.
--
-- They are derived from the cached statistics, a few lookups by key, and events: things that only a broker or
-- a retention step sees happen. The metrics can therefore cover every queue. functions/conditions finds the work that
-- stops for any other reason.

-- The queues in which a slow or idle transaction has locked a partition or a cursor. Without such a
-- transaction, it reads no partition.
--
-- The age of another role's transaction is hidden. It counts as slow if its id is older than the row of a
-- maintenance task that ran over 5 s ago. A row that was locked after a savepoint has a subtransaction's id.
CREATE OR REPLACE FUNCTION queen._lock_holders(p_qids uuid[])
RETURNS TABLE (queue_id uuid, pid integer, since timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT q.id, a.pid, a.xact_start
    FROM (SELECT a.pid, a.xact_start, queen._full_xid(a.backend_xid) AS first, h.horizon,
                 ARRAY(SELECT l.transactionid FROM pg_locks l
                       WHERE l.pid = a.pid AND l.locktype = 'transactionid' AND l.granted) AS xids
          FROM (SELECT max(queen._full_xid(m.xmin)) AS horizon FROM queen.maintenance_leases m
                WHERE now() - greatest(m.last_start_at, m.last_end_at) BETWEEN '5 s' AND '1 hour') h, pg_stat_activity a
          WHERE a.datname = current_database() AND a.backend_xid IS NOT NULL AND a.pid <> pg_backend_pid()
            AND coalesce(a.state = 'idle in transaction' OR a.xact_start < now() - interval '5 s',
                         queen._full_xid(a.backend_xid) < h.horizon)
            AND EXISTS (SELECT FROM pg_locks l
                        WHERE l.pid = a.pid AND l.mode <> 'AccessShareLock'
                          AND l.relation IN ('queen.log_partitions'::regclass, 'queen.log_consumers'::regclass))
          OFFSET 0) a, unnest(p_qids) AS q (id)
    WHERE EXISTS (SELECT FROM queen.log_partitions p,
                       LATERAL (SELECT p.xmax
                                UNION ALL
                                SELECT c.xmax FROM queen.log_consumers c WHERE c.partition_id = p.id) r (locker)
                  WHERE p.queue_id = q.id AND (r.locker = ANY (a.xids) OR CASE
                      WHEN queen._full_xid(r.locker) BETWEEN a.first AND a.horizon
                      THEN pg_xact_status(queen._full_xid(r.locker)::text::xid8) = 'in progress' END) OFFSET 0)
$$;

-- Since when queue mode has left tracked jobs waiting while named groups consume; null unless some of the newest wait.
CREATE OR REPLACE FUNCTION queen._jobs_unread_since(q queen.queues, p_now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF (SELECT bool_and(e.consumer_group NOT IN ('', queen._queue_mode())) FROM queen.queue_events e
        WHERE e.queue_id = q.id AND e.kind = 'polled' AND e.at > p_now - interval '2 minutes')
       AND EXISTS (SELECT FROM (SELECT j FROM queen.jobs j WHERE j.queue_id = q.id AND j.created_at > '-infinity'
                                ORDER BY j.created_at DESC LIMIT 10) n
                   WHERE (queen._job_status(n.j)).state = 'waiting') THEN
        RETURN coalesce((SELECT coalesce(g.waits_oldest, p_now) FROM queen.group_stats g
                         WHERE g.queue_id = q.id AND g.consumer_group = queen._queue_mode()),
                        (SELECT min(j.created_at) FROM queen.jobs j
                         WHERE j.queue_id = q.id AND j.created_at > '-infinity'));
    END IF;
    RETURN NULL;
END $$;

-- Since when a group has had a message that it could take; null if it has none. One that has never popped could take
-- the queue's oldest.
CREATE OR REPLACE FUNCTION queen._due_since(q queen.queues, s queen.queue_stats, p_group text, p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_since timestamptz;
BEGIN
    SELECT g.waits_oldest INTO v_since FROM queen.group_stats g WHERE g.queue_id = q.id AND g.consumer_group = p_group;
    v_since := CASE WHEN FOUND THEN v_since ELSE s.waits_oldest END + make_interval(secs => q.delayed_processing);
    RETURN CASE WHEN NOT queen._is_stopped(q) AND NOT (queen.read_switches_v1()).pop_maintenance
                     AND (q.delayed_processing = 0 OR v_since <= p_now) THEN v_since END;
END $$;

-- A sentence that names a worker whose jobs all fail while those of another do not; null if there is none.
CREATE OR REPLACE FUNCTION queen._failing_worker(p_qid uuid, p_now timestamptz) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT (array_agg(format(' The last %s attempts on %s (pid %s) have all failed, unlike those of another '
                                     'worker.', r."failedInARow", w.report ->> 'host', w.report ->> 'pid')
                              ORDER BY r."failedInARow" DESC))[1]
            FROM queen.queues q JOIN queen.workers w ON w.tenant_id = q.tenant_id AND q.name = ANY (w.queues),
                 jsonb_to_recordset(w.report -> 'queues') AS r (name text, "failedInARow" bigint)
            WHERE q.id = p_qid AND r.name = q.name AND r."failedInARow" IS NOT NULL
              AND queen._worker_state(w, p_now) = 'live'
            HAVING max(r."failedInARow") >= 10 AND min(r."failedInARow") = 0);
END $$;

-- The queues of one tenant, or with null of all, whose timers are late. It reads the first timers of each tenant, and
-- needs no timer driver. A queue may not exist before its first timer fires.
CREATE OR REPLACE FUNCTION queen._late_timers(p_tenant uuid, p_now timestamptz)
RETURNS TABLE (tenant_id uuid, queue text, outcome text, timers bigint, at timestamptz, detail text)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    v_old   timestamptz := p_now - interval '5 minutes';
    v_fires boolean := (queen.read_switches_v1()).timers_fire;
BEGIN
    RETURN QUERY
    SELECT n.id, t.queue COLLATE "default", CASE WHEN v_fires THEN 'broken' END, count(*), min(t.deliver_at),
           CASE WHEN NOT v_fires THEN ' An operator has switched their firing off.' END
    FROM unnest(CASE WHEN p_tenant IS NULL THEN queen._due_tenants(-1, v_old) ELSE ARRAY[p_tenant] END) AS n (id),
         LATERAL (SELECT t.queue, t.deliver_at, t.created_at, t.paused FROM queen.log_timers t
                  WHERE t.tenant_id = n.id AND t.attempts >= 0
                    AND queen._timer_place(t.attempts, t.deliver_at, t.visible_at) < v_old
                  ORDER BY queen._timer_place(t.attempts, t.deliver_at, t.visible_at) LIMIT 10000) t
    WHERE t.paused IS NOT TRUE AND t.created_at < v_old
      AND NOT EXISTS (SELECT FROM queen.frozen_tenants f WHERE f.tenant_id = n.id)
    GROUP BY n.id, t.queue;
END $$;

-- The groups of a queue that have messages outside a lease, and no consumer.
-- The group is null if the queue has none. A fetch names no group, and counts for all.
CREATE OR REPLACE FUNCTION queen._unread_groups(s queen.queue_stats, p_now timestamptz)
RETURNS TABLE (consumer_group text, messages bigint)
LANGUAGE sql STABLE AS $$
    SELECT g.* FROM (SELECT g.consumer_group::text, g.backlog FROM queen.group_stats g WHERE g.queue_id = s.queue_id
                     UNION ALL
                     SELECT NULL, s.backlog
                     WHERE NOT EXISTS (SELECT FROM queen.group_stats g WHERE g.queue_id = s.queue_id)) g
    WHERE s.backlog > 0 AND g.backlog > 0 AND CASE
        WHEN EXISTS (SELECT FROM queen.queue_events e
                     WHERE e.queue_id = s.queue_id AND e.kind = 'polled' AND e.at > p_now - interval '2 minutes'
                       AND e.consumer_group IN ('', coalesce(g.consumer_group, e.consumer_group))) THEN false
        WHEN g.backlog > s.processing THEN true
        -- The cached leases are those of the whole queue, and may be another group's.
        ELSE EXISTS (SELECT FROM queen._group_figures(s.queue_id, g.consumer_group, p_now,
                                                      queen._partitions_with_backlog(s.queue_id, p_now)) f
                     WHERE f.backlog > f.processing) END
$$;

-- Whether the last worker of a queue to report has vanished without stopping.
CREATE OR REPLACE FUNCTION queen._has_lost_worker(q queen.queues, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT queen._worker_state(w, p_now) = 'lost' FROM queen.workers w
            WHERE w.tenant_id = q.tenant_id AND q.name = ANY (w.queues) ORDER BY w.seen_at DESC LIMIT 1) IS TRUE;
END $$;

-- Describes the p_count entities of a queue that have ended with unread messages, and names the one that did so first.
CREATE OR REPLACE FUNCTION queen._describe_left_entities(p_qid uuid, p_count bigint) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    j queen.jobs := (SELECT k FROM queen.jobs k WHERE k.run_id = (
                         SELECT m.run_id FROM queen.mailboxes m WHERE m.queue_id = p_qid AND m.left_at IS NOT NULL
                         ORDER BY m.left_at LIMIT 1));
BEGIN
    RETURN concat(format(' Their number is %s, and the first has the job id %s.', p_count, j.job_id), (
        SELECT format(' Its failure hook has undone its steps, so bulk retries skip it. To start it again, run '
                      '`queenctl jobs retry %s %s --restart`.', queen._shell_word(q.name), queen._shell_word(j.job_id))
        FROM queen.queues q WHERE q.id = p_qid AND queen._compensation(queen._dead_letter_of(j)) = 'compensated'));
END $$;

-- conditions/levels.sql defines the outcomes. `since` is null where it would cost a lookup, which onsets.sql then makes.
CREATE OR REPLACE FUNCTION queen._current_conditions(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, reason text, outcome text, consumer_group text, messages bigint, at timestamptz,
               since timestamptz, detail text, task text, error_type text)
LANGUAGE sql STABLE AS $$
    WITH losses AS (SELECT * FROM queen._recent_losses(p_qids, p_now)),
    with_failures AS (
        SELECT q.id FROM unnest(p_qids) AS q (id)
        WHERE EXISTS (SELECT FROM queen.task_minutes m
                      WHERE m.queue_id = q.id AND m.minute > p_now - interval '15 minutes' AND m.failed > 0
                      UNION ALL
                      SELECT FROM queen.group_minutes m
                      WHERE m.queue_id = q.id AND m.minute > p_now - interval '15 minutes' AND m.failed > 0
                      UNION ALL
                      SELECT FROM queen.queue_minutes m
                      WHERE m.queue_id = q.id AND m.minute > p_now - interval '15 minutes' AND m.ack_failed > 0))
    SELECT q.id, c.*, NULL, NULL, NULL
    -- A full join is never a nested loop.
    FROM (SELECT * FROM unnest(p_qids) AS u (queue_id)
          FULL JOIN queen._queue_workers(p_qids, p_now) w USING (queue_id) OFFSET 0) r
    -- Without statistics, PostgreSQL 18 would run a plain join as a scan of all queues for each one.
    CROSS JOIN LATERAL (SELECT * FROM queen.queues q WHERE q.id = r.queue_id OFFSET 0) q
    LEFT JOIN queen.queue_stats s ON s.queue_id = q.id
    LEFT JOIN queen.queue_waits w ON w.queue_id = q.id
    CROSS JOIN LATERAL (
        SELECT s.backlog > 0 AND NOT r.live AND r.seen_at < p_now - interval '25 s' AND NOT EXISTS (
            SELECT FROM queen.queue_events e
            WHERE e.queue_id = q.id AND e.kind = 'polled' AND e.consumer_group = queen._queue_mode()
              AND e.at > r.seen_at + queen._pop_record_lag()) AS deserted OFFSET 0) d
    CROSS JOIN LATERAL (
        SELECT v.reason, NULL::text, NULL::text, v.messages, NULL::timestamptz, NULL::timestamptz
        FROM (VALUES
            ('paused', NULL::bigint, q.paused),
            ('maintenance', NULL, s.backlog > 0 AND (SELECT m.pop_maintenance FROM queen.read_switches_v1() m)),
            ('frozen', NULL, q.frozen),
            ('dead_letters', s.dead, s.dead > 0),
            ('leased', s.processing, s.processing > 0),
            ('backing_off', w.backing_off, w.backing_off > 0),
            ('in_flight_limit', NULL, w.at_limit AND q.max_in_flight > 0),
            ('limited', NULL, w.limited AND NOT w.at_limit
                              OR s.backlog > s.processing AND queen._limits_groups(q, p_now) AND EXISTS (
                SELECT FROM queen.group_limits l
                WHERE l.queue_id = q.id AND queen._last_limited(q.id, l.consumer_group,
                                                                p_now) > p_now - interval '5 s')),
            ('delayed', NULL, s.backlog > 0 AND q.delayed_processing + q.window_buffer::bigint > 0 AND EXISTS (
                SELECT FROM queen.log_partitions p
                WHERE p.queue_id = q.id AND p.last_write_at > p_now - make_interval(
                          secs => greatest(q.delayed_processing, q.window_buffer) + 1.0))),
            ('scheduled', NULL, EXISTS (SELECT FROM queen.log_timers t
                                        WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" OFFSET 0))
        ) v (reason, messages, holds) WHERE v.holds
        UNION ALL
        SELECT CASE WHEN o.is_tolerated AND NOT (u.reason = 'no_worker' AND queen._has_lost_worker(q, p_now))
                    THEN 'tolerated' ELSE u.reason END, o.outcome, u.consumer_group, u.messages, NULL, NULL
        FROM (SELECT 'no_worker', NULL, s.backlog, coalesce(queen._due_since(q, s, queen._queue_mode(), p_now),
                                                            CASE WHEN s.processing > 0 THEN r.seen_at END)
              WHERE d.deserted
              UNION ALL
              SELECT 'no_consumer', g.consumer_group, g.messages, queen._due_since(q, s, g.consumer_group, p_now)
              FROM queen._unread_groups(s, p_now) g
              WHERE CASE WHEN g.consumer_group IS NULL THEN d.deserted
                         WHEN g.consumer_group = queen._queue_mode() THEN d.deserted OR r.live END IS NOT TRUE
              UNION ALL
              SELECT 'jobs_unread', NULL, NULL, queen._jobs_unread_since(q, p_now)
              WHERE q.ack_mode = 'individual' AND EXISTS (
                  SELECT FROM queen.queue_events e
                  WHERE e.queue_id = q.id AND e.kind = 'polled' AND e.consumer_group <> queen._queue_mode() OFFSET 0)
              OFFSET 0) u (reason, consumer_group, messages, since),
             queen._unserved_state(q, coalesce(u.consumer_group, queen._queue_mode()), u.since, p_now) o
        UNION ALL
        SELECT e.kind, CASE WHEN e.kind IN ('undecryptable', 'corrupt') THEN 'broken' END,
               nullif(e.consumer_group, ''), NULL, e.at, least(e.since, e.at)
        FROM queen.queue_events e JOIN queen._condition_kinds() k ON k.reason = e.kind
        WHERE e.queue_id = q.id AND e.kind NOT IN ('polled', 'unknown_task', 'code_error')
          AND CASE WHEN e.at > p_now - k.lasts THEN true
                   WHEN e.kind = 'undecryptable' THEN queen._awaits_key(q.id, e.at, p_now) END
          AND NOT queen._concerns_source(e.kind)
          AND (e.kind <> 'expired' OR q.id NOT IN (SELECT l.queue_id FROM losses l))
          AND (e.kind <> 'dropped' OR NOT q.loss_expected)
          AND (e.kind <> 'throttled' OR s.backlog > s.processing + coalesce(w.backing_off, 0))) c
    UNION ALL
    SELECT l.queue_id, 'locked', NULL, NULL, NULL, NULL, l.since, format(' Its process id is %s.', l.pid), NULL, NULL
    FROM queen._lock_holders(p_qids) l
    UNION ALL
    SELECT d.queue_id, d.reason, NULL, NULL, NULL, d.at, d.since, d.detail, NULL, NULL
    FROM queen._version_conditions(p_qids, p_now) d
    UNION ALL
    SELECT q.id, 'failing', NULL, nullif(f.consumer_group, queen._queue_mode()), f.failed, NULL, NULL,
           concat(coalesce(' The task ' || f.task, ' The group ' || nullif(f.consumer_group, queen._queue_mode()))
                  || ' fails most' || coalesce(', usually with ' || f.error_type, '') || '.',
                  format(' In 15 minutes, %s attempts have failed and %s jobs have completed.', f.failed, f.completed),
                  queen._failing_worker(q.id, p_now)),
           f.task, f.error_type
    FROM with_failures q, queen._most_failing(q.id, p_now) f
    UNION ALL
    SELECT s.queue_id, 'jobs_lost', t.outcome, t.consumer_group, t.dead, NULL, NULL, t.detail, t.task, t.error_type
    FROM (SELECT s.queue_id FROM queen.queue_stats s WHERE s.queue_id = ANY (p_qids) AND s.dead > 0
          UNION
          SELECT e.queue_id FROM queen.queue_events e
          WHERE e.queue_id = ANY (p_qids) AND e.kind = 'dropped' AND e.at > p_now - interval '15 minutes') s,
         queen._lost_jobs(s.queue_id, p_now) t
    UNION ALL
    SELECT l.queue_id, 'expired', l.outcome, l.consumer_group, l.messages, l.at, l.since,
           format(' Retention has removed %s that %s had not finished.', l.messages,
                  coalesce('the group ' || l.consumer_group, 'the consumers')), NULL, NULL
    FROM losses l
    UNION ALL
    SELECT h.queue_id, 'hook_dead', queen._loss_outcome(h.notice_queue_id, false), NULL, h.messages, h.at, NULL,
           concat(' The task is ' || h.task || '.', ' The error is ' || h.error_type || '.'), NULL, h.error_type
    FROM queen._dead_hooks(p_qids) h
    UNION ALL
    SELECT q.id, e.kind, NULL, NULL, NULL, e.at, least(e.since, e.at), ' The task is ' || e.consumer_group || '.',
           e.consumer_group, NULL
    FROM queen.queues q JOIN queen.queue_stats s ON s.queue_id = q.id
    JOIN queen.queue_events e ON e.queue_id = q.id AND e.kind IN ('unknown_task', 'code_error')
    JOIN queen._condition_kinds() k ON k.reason = e.kind
    WHERE q.id = ANY (p_qids) AND s.backlog > 0 AND e.at > p_now - k.lasts
      AND (e.kind = 'code_error' OR NOT queen._has_worker_for(q, e.consumer_group, p_now))
    UNION ALL
    SELECT o.queue_id, 'unknown_task', NULL, NULL, o.jobs, NULL, o.since,
           format(' The task is %s, and %s of its jobs are suspended.', o.task, o.jobs), o.task, NULL
    FROM queen._orphaned_tasks(p_qids, p_now) o
    UNION ALL
    SELECT e.queue_id, e.kind, NULL, NULL, NULL, e.at, least(e.since, e.at),
           concat(' The source is ' || nullif(e.consumer_group, '') || '.', ' Its error: ' || e.error,
                  (SELECT ' Weights need a keyed queue, so give its tasks a key.' FROM queen.queues q
                   WHERE q.id = e.queue_id AND e.kind = 'weights_ignored' AND NOT q.keyed)),
           NULL, NULL
    FROM queen.queue_events e JOIN queen._condition_kinds() k ON k.reason = e.kind
    WHERE e.queue_id = ANY (p_qids) AND e.at > p_now - k.lasts AND queen._concerns_source(e.kind)
    UNION ALL
    SELECT z.queue_id, 'zone_missing', NULL, NULL, NULL, NULL, z.since, ' The zone is ' || z.zone || '.', NULL, NULL
    FROM queen._missing_zones(p_qids) z
    UNION ALL
    SELECT e.queue_id, 'endpoint_down', NULL, nullif(e.consumer_group, queen._queue_mode()), NULL, NULL, NULL, NULL,
           NULL, NULL
    FROM queen._groups_without_endpoint(p_qids, p_now) e
    UNION ALL
    SELECT s.queue_id, 'experiment_stopped', NULL, NULL, NULL, NULL, s.since, s.detail, NULL, NULL
    FROM queen._stopped_queues(p_qids, p_now) s
    UNION ALL
    SELECT m.queue_id, 'messages_unread', NULL, NULL, NULL, NULL, min(m.left_at),
           queen._describe_left_entities(m.queue_id, count(*)), NULL, NULL
    FROM queen.mailboxes m WHERE m.queue_id = ANY (p_qids) AND m.left_at IS NOT NULL GROUP BY m.queue_id
    UNION ALL
    SELECT q.id, 'crashing', NULL, NULL, m.failed, NULL, NULL, ' The task is ' || m.task || '.', m.task, 'LeaseExpired'
    FROM with_failures q, queen._crashing_tasks(q.id, p_now) m
    UNION ALL
    SELECT q.id, 'staged', 'broken', NULL, count(*), NULL, min(s.created_at), NULL, NULL, NULL
    FROM (SELECT s.tenant_id, s.queue, s.created_at FROM queen.log_staged s ORDER BY s.id LIMIT 10000) s
    JOIN queen.queues q ON q.tenant_id = s.tenant_id AND q.name = s.queue COLLATE "default"
    WHERE q.id = ANY (p_qids) AND s.created_at < p_now - interval '10 s' GROUP BY q.id
$$;
