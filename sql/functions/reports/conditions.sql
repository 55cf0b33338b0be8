-- The reasons for which a queue's messages wait, are rejected or leave it unprocessed.
--
-- They are derived from the cached statistics, a few lookups by key, and events: things that only a broker or
-- a retention step sees happen. The metrics can therefore cover every queue. functions/progress finds the work that
-- stops for any other reason.

-- The queues in which a slow or idle transaction has locked a partition or a cursor. Without such a
-- transaction, it reads no partition.
--
-- The age of another role's transaction is hidden. It counts as slow if its id is older than the row of a
-- maintenance task that ran over 5 s ago. A row that was locked after a savepoint has a subtransaction's id.
CREATE OR REPLACE FUNCTION queen._locked_queues(p_qids uuid[]) RETURNS TABLE (queue_id uuid, pid integer)
LANGUAGE sql STABLE AS $$
    SELECT q.id, a.pid
    FROM (SELECT a.pid, queen._full_xid(a.backend_xid) AS first, h.horizon,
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

-- Whether queue mode leaves the newest tracked jobs of a queue waiting while named groups consume.
CREATE OR REPLACE FUNCTION queen._has_unread_jobs(p_qid uuid, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT bool_and(e.consumer_group NOT IN ('', queen._queue_mode())) FROM queen.queue_events e
            WHERE e.queue_id = p_qid AND e.kind = 'polled' AND e.at > p_now - interval '2 minutes')
       AND EXISTS (SELECT FROM (SELECT j FROM queen.jobs j WHERE j.queue_id = p_qid AND j.created_at > '-infinity'
                                ORDER BY j.created_at DESC LIMIT 10) n
                   WHERE (queen._job_status(n.j)).state = 'waiting');
END $$;

-- Whether a group has a message that it could take now. One that has never popped could take the queue's oldest.
CREATE OR REPLACE FUNCTION queen._has_due_work(q queen.queues, s queen.queue_stats, p_group text, p_now timestamptz)
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_since timestamptz;
BEGIN
    SELECT g.waits_oldest INTO v_since FROM queen.group_stats g WHERE g.queue_id = q.id AND g.consumer_group = p_group;
    v_since := CASE WHEN FOUND THEN v_since ELSE s.waits_oldest END;
    RETURN v_since IS NOT NULL AND NOT queen._is_stopped(q) AND NOT (queen.read_switches_v1()).pop_maintenance
       AND (q.delayed_processing = 0 OR v_since <= p_now - make_interval(secs => q.delayed_processing));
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

-- For how many seconds the oldest transaction has held back vacuum. Without pg_monitor, other roles' times are hidden.
CREATE OR REPLACE FUNCTION queen._oldest_snapshot_seconds() RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT queen._seconds_since(least(min(a.xact_start), (SELECT min(x.prepared) FROM pg_prepared_xacts x)), now())
    FROM pg_stat_activity a
    WHERE a.pid <> pg_backend_pid() AND a.usesysid IS NOT NULL
      AND (a.backend_xid IS NOT NULL OR a.backend_xmin IS NOT NULL AND a.datname = current_database())
$$;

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

CREATE OR REPLACE FUNCTION queen._conditions(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, reason text, consumer_group text, messages bigint, at timestamptz, detail text,
               task text, error_type text)
LANGUAGE sql STABLE AS $$
    SELECT q.id, c.*, NULL, NULL, NULL
    FROM queen.queues q
    LEFT JOIN queen.queue_stats s ON s.queue_id = q.id
    LEFT JOIN queen.queue_waits w ON w.queue_id = q.id
    LEFT JOIN queen._queue_workers(p_qids, p_now) r ON r.queue_id = q.id
    -- A worker's last pop is recorded up to 14 s after its last report. A later one is another consumer's.
    CROSS JOIN LATERAL (
        SELECT s.backlog > 0 AND NOT r.live AND r.seen_at < p_now - interval '25 s' AND NOT EXISTS (
            SELECT FROM queen.queue_events e
            WHERE e.queue_id = q.id AND e.kind = 'polled' AND e.consumer_group = queen._queue_mode()
              AND e.at > r.seen_at + interval '14 s') AS deserted OFFSET 0) d
    CROSS JOIN LATERAL (
        SELECT v.reason, NULL::text, v.messages, NULL::timestamptz
        FROM (VALUES
            ('paused', NULL::bigint, q.paused),
            ('maintenance', NULL, s.backlog > 0 AND (SELECT m.pop_maintenance FROM queen.read_switches_v1() m)),
            ('frozen', NULL, q.frozen),
            ('no_worker', s.backlog, CASE WHEN d.deserted THEN
                s.processing > 0 OR queen._has_due_work(q, s, queen._queue_mode(), p_now) END),
            ('jobs_unread', NULL, q.ack_mode = 'individual' AND queen._has_unread_jobs(q.id, p_now)),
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
        SELECT 'no_consumer', g.consumer_group, g.messages, NULL FROM queen._unread_groups(s, p_now) g
        WHERE ((r.live OR d.deserted) AND coalesce(g.consumer_group = queen._queue_mode(), true)) IS NOT TRUE
          AND queen._has_due_work(q, s, g.consumer_group, p_now)
        UNION ALL
        SELECT e.kind, nullif(e.consumer_group, ''), NULL, e.at
        FROM queen.queue_events e JOIN queen._condition_kinds() k ON k.reason = e.kind
        WHERE e.queue_id = q.id AND e.at > p_now - k.lasts AND e.kind <> 'unknown_task' AND e.kind !~ '^source_'
          AND (e.kind <> 'throttled' OR s.backlog > s.processing + coalesce(w.backing_off, 0))) c
    WHERE q.id = ANY (p_qids)
    UNION ALL
    SELECT l.queue_id, 'locked', NULL, NULL, NULL, format(' Its process id is %s.', l.pid), NULL, NULL
    FROM queen._locked_queues(p_qids) l
    UNION ALL
    SELECT d.queue_id, d.reason, NULL, NULL, d.at, d.detail, NULL, NULL
    FROM queen._declaration_conditions(p_qids, p_now) d
    UNION ALL
    SELECT q.id, 'failing', NULL, f.failed, NULL,
           concat(' The task ' || f.task || ' fails most' || coalesce(', usually with ' || f.error_type, '') || '.',
                  queen._failing_worker(q.id, p_now)),
           f.task, f.error_type
    FROM unnest(p_qids) AS q (id), queen._failing_task(q.id, p_now) f
    UNION ALL
    SELECT q.id, e.kind, NULL, NULL, e.at, ' The task is ' || e.consumer_group || '.', e.consumer_group, NULL
    FROM queen.queues q JOIN queen.queue_stats s ON s.queue_id = q.id
    JOIN queen.queue_events e ON e.queue_id = q.id AND e.kind = 'unknown_task' JOIN queen._condition_kinds() k
        ON k.reason = e.kind
    WHERE q.id = ANY (p_qids) AND s.backlog > 0 AND e.at > p_now - k.lasts
      AND NOT queen._has_worker_for(q, e.consumer_group, p_now)
    UNION ALL
    SELECT e.queue_id, e.kind, NULL, NULL, e.at,
           concat(' The source is ', e.consumer_group, '.', ' Its error: ' || e.error), NULL, NULL
    FROM queen.queue_events e JOIN queen._condition_kinds() k ON k.reason = e.kind
    WHERE e.queue_id = ANY (p_qids) AND e.kind ~ '^source_' AND e.at > p_now - k.lasts
    UNION ALL
    SELECT q.id, 'crashing', NULL, m.failed, NULL, ' The task is ' || m.task || '.', m.task, 'LeaseExpired'
    FROM unnest(p_qids) AS q (id),
         LATERAL (SELECT m.task, sum(m.failed)::bigint AS failed FROM queen.task_minutes m
                  WHERE m.queue_id = q.id AND m.minute > p_now - interval '15 minutes' GROUP BY m.task
                  -- One dead worker loses many leases, of tasks that otherwise complete.
                  HAVING sum(m.failed) FILTER (WHERE m.error_type = 'LeaseExpired') >= greatest(3,
                                                                                                sum(m.completed) / 9)) m
    UNION ALL
    SELECT q.id, 'staged', NULL, count(*), NULL, NULL, NULL, NULL
    FROM (SELECT s.tenant_id, s.queue, s.created_at FROM queen.log_staged s ORDER BY s.id LIMIT 10000) s
    JOIN queen.queues q ON q.tenant_id = s.tenant_id AND q.name = s.queue COLLATE "default"
    WHERE q.id = ANY (p_qids) AND s.created_at < p_now - interval '10 s' GROUP BY q.id
$$;

-- One pop creates a group, so a group without a consumer is often a leftover.
CREATE OR REPLACE FUNCTION queen._unused_group_advice(p_qid uuid, p_group text, p_messages bigint) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT concat(
                CASE WHEN q.retention_enabled AND q.completed_retention_seconds > 0 THEN format(
                    'This group keeps retention from removing the messages that it has not read (%s so far). ',
                    p_messages) END,
                format('Start a consumer, or delete the group if it is unused: queenctl groups delete %s %s',
                       queen._shell_word(p_group), queen._shell_word(q.name)))
            FROM queen.queues q WHERE q.id = p_qid);
END $$;

-- The conditions of some queues as the API shows them, each with its place.
CREATE OR REPLACE FUNCTION queen._shown_conditions(p_qids uuid[])
RETURNS TABLE (queue_id uuid, ord integer, needs_action boolean, shown jsonb)
LANGUAGE sql STABLE AS $$
    SELECT c.queue_id, k.ord, k.needs_action, jsonb_build_object(
               'reason', c.reason, 'needsAction', k.needs_action, 'group', c.consumer_group, 'messages', c.messages,
               'level', CASE WHEN k.needs_action THEN queen._level_of(c.reason) END,
               'at', queen._iso_ms(c.at), 'message', concat(k.message, c.detail),
               'nextStep', CASE WHEN c.reason = 'no_consumer' AND c.consumer_group <> queen._queue_mode()
                                THEN queen._unused_group_advice(c.queue_id, c.consumer_group, c.messages)
                                ELSE k.next_step END)
           || jsonb_strip_nulls(jsonb_build_object('taskName', c.task, 'errorType', c.error_type))
    FROM queen._conditions(p_qids, queen._clock()) c JOIN queen._condition_kinds() k USING (reason)
    UNION ALL
    SELECT c.queue_id, k.ord, k.needs_action, c.shown
    FROM queen._progress_conditions(p_qids) c JOIN queen._condition_kinds() k USING (reason)
$$;

-- {conditions, truncated, oldestSnapshotSeconds}: the first p_limit conditions of a tenant's queues that need action,
-- from the cached statistics.
CREATE OR REPLACE FUNCTION queen.tenant_conditions_v1(p_tenant uuid, p_limit integer) RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT jsonb_build_object('truncated', count(*) > p_limit,
                              'oldestSnapshotSeconds', queen._oldest_snapshot_seconds(),
                              'conditions',
                              coalesce(jsonb_agg(l.shown ORDER BY l.n) FILTER (WHERE l.n <= p_limit), '[]'))
    FROM (SELECT c.shown || jsonb_build_object('queue', q.name) AS shown,
                 row_number() OVER (ORDER BY c.shown ->> 'level' <> 'critical', c.ord,
                                             (c.shown ->> 'messages')::bigint DESC NULLS LAST, q.name,
                                             c.shown ->> 'group', c.shown ->> 'taskName') AS n
          FROM queen._shown_conditions(queen._queue_ids(p_tenant, NULL)) c JOIN queen.queues q ON q.id = c.queue_id
          WHERE c.needs_action) l
$$;

-- {queue, pending, conditions, suspended, backlogs}, after a refresh of the queue's statistics. A large queue has those
-- of the last scheduled refresh, so that the cost is bounded. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.queue_conditions_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_qids uuid[] := queen._queue_ids(p_tenant, p_queue);
BEGIN
    IF v_qids = '{}' THEN
        RETURN NULL;
    END IF;
    PERFORM queen.refresh_stats_step_v1(
        (SELECT q.id FROM queen.queues q WHERE q.id < v_qids[1] ORDER BY q.id DESC LIMIT 1), 1, false)
    WHERE NOT EXISTS (SELECT FROM queen.large_queue_stats l WHERE l.queue_id = v_qids[1]);
    RETURN (SELECT jsonb_build_object(
        'queue', p_queue, 'suspended', queen._suspended_jobs(v_qids),
        'backlogs', queen._backlog_forecasts(v_qids[1], queen._clock()),
        'pending', coalesce((SELECT s.backlog - s.processing FROM queen.queue_stats s WHERE s.queue_id = v_qids[1]), 0),
        'conditions', coalesce(jsonb_agg(c.shown ORDER BY c.ord, c.shown ->> 'group', c.shown ->> 'taskName'), '[]'))
        FROM queen._shown_conditions(v_qids) c);
END $$;

-- [{queue, reason, task, errorType, tenant, level}] over all tenants, for the metrics. Those that need action come
-- first. Only a condition that is below its usual level has one.
CREATE OR REPLACE FUNCTION queen._condition_series(p_limit integer, p_now timestamptz) RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT coalesce(jsonb_agg(jsonb_strip_nulls(jsonb_build_object(
               'queue', l.name, 'reason', l.reason, 'task', l.task, 'errorType', l.error_type, 'level', l.level,
               'tenant', nullif(l.tenant_id, '00000000-0000-0000-0000-000000000001')))), '[]')
    FROM (SELECT DISTINCT k.ord, q.name, q.tenant_id, c.reason, c.task, c.error_type, c.level
          FROM (SELECT c.queue_id, c.reason, c.task, c.error_type, NULL AS level
                FROM queen._conditions(ARRAY(SELECT q.id FROM queen.queues q), p_now) c
                UNION ALL
                SELECT c.queue_id, c.reason, c.task, NULL, nullif(c.shown ->> 'level', queen._level_of(c.reason))
                FROM queen._progress_conditions(ARRAY(SELECT q.id FROM queen.queues q)) c) c
          JOIN queen._condition_kinds() k USING (reason) JOIN queen.queues q ON q.id = c.queue_id
          ORDER BY k.ord, q.name LIMIT p_limit) l
$$;
