-- Recurring timers that an application declares in its code.

-- When a schedule that is declared again is due. It makes up for the occurrence that it has missed, unless another one has
-- fired the same call since. Encrypted calls cannot be compared, so a newer schedule of the task counts then.
CREATE OR REPLACE FUNCTION queen._resumed_time(t queen.log_timers) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN CASE WHEN t.claim_token IS NULL AND NOT EXISTS (
                    SELECT FROM queen.log_timers o
                    WHERE o.tenant_id = t.tenant_id AND o.owner = t.owner AND o.last_at >= t.missed_at AND o.task = t.task
                      AND (o.payload = t.payload OR t.encrypted AND o.created_at > t.created_at))
                THEN t.missed_at ELSE t.deliver_at END;
END $$;

-- Records that p_owner still declares these timers. Returns timers, each with one of these kinds:
--
--   missing  it is declared, and does not exist
--   stale    it is the owner's, and nobody has declared it for p_stale_ms; the broker cancels it
--   unowned  it is a library's schedule in one of p_queues, and has no owner
--
-- It waits for no lock. A timer that is firing is recorded by the next call.
CREATE OR REPLACE FUNCTION queen._keep_timers(
    p_tenant uuid, p_owner text, p_timers queen.timer_name[], p_stale_ms bigint, p_queues text[])
RETURNS TABLE (kind text, queue text, key text)
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    UPDATE queen.log_timers t SET
        owner = p_owner, declared_at = v_now, missed_at = NULL,
        (deliver_at, txn) = (
            SELECT r.at, CASE WHEN r.at = t.deliver_at THEN t.txn ELSE queen._occurrence_txn(t.series_txn, r.at) END
            FROM (SELECT CASE WHEN t.missed_at IS NULL THEN t.deliver_at ELSE queen._resumed_time(t) END AS at OFFSET 0) r)
    WHERE t.ctid = ANY (ARRAY(
        SELECT l.ctid FROM unnest(p_timers) n,
             LATERAL (SELECT l.ctid FROM queen.log_timers l
                      WHERE l.tenant_id = p_tenant AND l.queue = n.queue AND l.timer_key = n.key
                        AND l.recurrence IS NOT NULL FOR UPDATE SKIP LOCKED) l));
    RETURN QUERY
    SELECT 'missing', n.queue, n.key FROM unnest(p_timers) n
    WHERE NOT EXISTS (SELECT FROM queen.log_timers l
                      WHERE l.tenant_id = p_tenant AND l.queue = n.queue AND l.timer_key = n.key OFFSET 0)
    UNION ALL
    (SELECT 'stale', l.queue COLLATE "default", l.timer_key COLLATE "default" FROM queen.log_timers l
     WHERE l.tenant_id = p_tenant AND l.owner = p_owner AND l.recurrence IS NOT NULL
       AND l.declared_at < v_now - p_stale_ms * interval '1 ms'
       AND (l.queue, l.timer_key) NOT IN (SELECT * FROM unnest(p_timers)) LIMIT 1000)
    UNION ALL
    (SELECT 'unowned', q.name, l.timer_key COLLATE "default" FROM unnest(p_queues) AS q (name),
          LATERAL (SELECT l.timer_key FROM queen.log_timers l
                   WHERE l.tenant_id = p_tenant AND l.queue = q.name AND l.timer_key >= 'schedule:'
                     AND l.timer_key < 'schedule;' AND l.recurrence IS NOT NULL AND l.owner IS NULL OFFSET 0) l
     ORDER BY 2, l.timer_key LIMIT 1000);
END $$;

-- What a recurring timer enqueues and when. It does not change as the timer fires.
CREATE OR REPLACE FUNCTION queen._timer_fingerprint(t queen.log_timers) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_array(encode(sha256(t.payload), 'base64'), t.recurrence, t.series_txn, t.partition, t.priority,
                             t.job_id, t.task)
$$;

-- Whether v is a schedule that was removed, while a live worker of its App still has other schedules than p_app. That
-- may be another program with the App's name, so the schedule returns anyway after a retention period.
CREATE OR REPLACE FUNCTION queen._stays_removed(v queen.declared_versions, p_app queen.declaring_workers)
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN v.accepted AND v.owns IS NULL AND v.seen_at - v.since < v.retention
           AND NOT EXISTS (SELECT FROM queen._versions_like(v) o WHERE o.owns IS NOT NULL)
           AND EXISTS (SELECT FROM queen._live_workers(v.tenant_id, p_app.queue, p_app.kind, p_app.subject, v.seen_at) w
                       WHERE w.digest <> p_app.digest);
END $$;

-- Records a worker's version of a schedule. Returns `waiting` if another version counts, `missing` if the worker has
-- to set the timer, and null if the timer is as this version has set it.
--
-- The payload may be encrypted, so the worker's word identifies a version. Its message id proves that nobody else has
-- set the timer in between.
CREATE OR REPLACE FUNCTION queen._repeat_schedule(
    p_app queen.declaring_workers, n queen.timer_version, p_retention_ms bigint)
RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_version queen.declared_versions := queen._see_version(queen._declarer(
        p_app.tenant_id, n.queue, 'schedule', n.key, n.version, p_app.worker, p_retention_ms));
    v_stored  jsonb;
BEGIN
    IF queen._is_superseded(v_version) OR queen._stays_removed(v_version, p_app) THEN
        PERFORM queen._set_version_condition(v_version, 'declaration_waiting', queen._waiting_detail(v_version));
        RETURN 'waiting';
    END IF;
    SELECT queen._timer_fingerprint(t) INTO v_stored FROM queen.log_timers t
    WHERE t.tenant_id = p_app.tenant_id AND t.queue = n.queue AND t.timer_key = n.key
      AND (t.message_id = n.message_id OR queen._timer_fingerprint(t) = v_version.owns);
    IF v_stored IS NULL AND n.message_id IS NULL THEN  -- a version whose timer is rejected must not become current
        RETURN 'missing';
    END IF;
    PERFORM queen._make_current(v_version, coalesce(v_stored, '[]'));
    RETURN CASE WHEN v_stored IS NULL THEN 'missing' END;
END $$;

-- Declares an application's timers. With p_retention_ms they have versions, and p_owner may be empty. It returns the
-- kinds of _keep_timers and _repeat_schedule, and:
--
--   foreign     the timer has another owner and p_may_take is false; nothing has changed
--   staleQueue  the owner has options in this queue that nobody has declared for p_stale_ms
--
-- With p_stopped, it only ends the worker's declaration.
CREATE OR REPLACE FUNCTION queen.declare_timers_v2(
    p_tenant uuid, p_owner text, p_timers queen.timer_version[], p_stale_ms bigint, p_queues text[],
    p_retention_ms bigint, p_may_take boolean, p_worker uuid DEFAULT NULL, p_stopped boolean DEFAULT false)
RETURNS TABLE (kind text, queue text, key text)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_names queen.timer_name[] := ARRAY(SELECT ROW(n.queue, n.key)::queen.timer_name FROM unnest(p_timers) n
                                        WHERE p_owner <> '');
    v_app   queen.declaring_workers;
    v_row   record;
BEGIN
    RETURN QUERY SELECT 'foreign', n.queue, n.key FROM unnest(v_names) n
    WHERE NOT p_may_take AND EXISTS (SELECT FROM queen.log_timers t
                                     WHERE t.tenant_id = p_tenant AND t.queue = n.queue AND t.timer_key = n.key
                                       AND t.owner <> p_owner OFFSET 0);
    IF FOUND THEN
        RETURN;
    ELSIF p_retention_ms IS NULL THEN
        RETURN QUERY SELECT * FROM queen._keep_timers(p_tenant, p_owner, v_names, p_stale_ms, p_queues);
        RETURN;
    END IF;

    PERFORM pg_advisory_xact_lock(queen._lock_key('schedules', p_tenant::text));
    IF p_stopped THEN
        PERFORM queen._stop_worker(p_tenant, '', 'schedules', p_owner, p_worker);
        PERFORM queen._stop_worker(p_tenant, n.queue, 'schedule', n.key, p_worker) FROM unnest(p_timers) n;
        RETURN;
    END IF;
    v_app := queen._declarer(p_tenant, '', 'schedules', p_owner,
                             queen._digest(ARRAY(SELECT unnest(v_names) ORDER BY 1)::text), p_worker, p_retention_ms);
    PERFORM queen._see_worker(v_app) WHERE p_owner <> '';
    RETURN QUERY SELECT r.kind, n.queue, n.key
    FROM unnest(p_timers) n, queen._repeat_schedule(v_app, n, p_retention_ms) AS r (kind) WHERE r.kind IS NOT NULL;
    FOR v_row IN SELECT * FROM queen._keep_timers(p_tenant, p_owner, v_names, p_stale_ms, p_queues) d
                 WHERE d.kind <> 'missing'
    LOOP
        UPDATE queen.declared_versions v SET owns = NULL  -- a restart of an old worker must not bring it back
        WHERE (v.tenant_id, v.queue, v.kind, v.subject) = (p_tenant, v_row.queue, 'schedule', v_row.key)
          AND v_row.kind = 'stale' AND v.owns IS NOT NULL;
        RETURN QUERY SELECT v_row.kind, v_row.queue, v_row.key;
    END LOOP;
    RETURN QUERY SELECT 'staleQueue', v.queue, '' FROM queen.declared_versions v
    WHERE v.tenant_id = p_tenant AND v.kind = 'options' AND v.subject = p_owner
    GROUP BY v.queue
    HAVING bool_or(v.owns <> '{}') AND max(v.seen_at) < queen._clock() - p_stale_ms * interval '1 ms'
       AND (queen._queue(p_tenant, v.queue)).id IS NOT NULL
    LIMIT 1000;
END $$;

-- Those of an App's schedules that another App has declared last, while another version of them counts.
CREATE OR REPLACE FUNCTION queen.contested_schedules_v1(p_tenant uuid, p_owner text, p_timers queen.timer_version[])
RETURNS TABLE (queue text, key text, owner text)
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT n.queue, n.key, t.owner FROM unnest(p_timers) n, LATERAL (
        SELECT t.owner FROM queen.log_timers t
        WHERE t.tenant_id = p_tenant AND t.queue = n.queue AND t.timer_key = n.key OFFSET 0) t
    WHERE t.owner <> p_owner AND EXISTS (
        SELECT FROM queen.declared_versions v
        WHERE (v.tenant_id, v.queue, v.kind, v.subject) = (p_tenant, n.queue, 'schedule', n.key)
          AND v.owns IS NOT NULL AND v.digest <> n.version OFFSET 0)
$$;

-- Whether any of these writes would remove a schedule that has an owner, or change its times.
CREATE OR REPLACE FUNCTION queen.changes_owned_timer_v1(p_tenant uuid, p_writes queen.timer_write[]) RETURNS boolean
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT EXISTS (SELECT FROM unnest(p_writes) w, LATERAL (
        SELECT FROM queen.log_timers t
        WHERE t.tenant_id = p_tenant AND t.queue = w.queue AND t.timer_key = w.key AND t.owner IS NOT NULL
          AND ((t.recurrence -> 'everyMs')::bigint = w.every_ms
               OR t.recurrence ->> 'cron' = w.cron AND t.recurrence ->> 'timezone' = w.timezone) IS NOT TRUE
        OFFSET 0) t)
$$;
