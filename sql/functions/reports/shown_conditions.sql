-- The conditions as the API and the metrics show them, with their levels and their advice.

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

-- A lease keeps expired messages stored, although their groups skip them. If the queue has since been told to keep
-- messages for longer, they stay. Null unless messages of that age are stored.
CREATE OR REPLACE FUNCTION queen._recovery_advice(p_qid uuid, p_group text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT format('The queue now keeps messages for longer, so some of these may still be stored. A seek '
                          'recovers them, and also delivers again what the group has finished since: '
                          'queenctl groups seek %s %s --time %s',
                          queen._shell_word(p_group), queen._shell_word(q.name), queen._iso(o.oldest))
            FROM queen.queues q,
                 LATERAL (SELECT max(l.cutoff) AS cutoff FROM queen.group_losses l
                          WHERE l.queue_id = q.id AND l.consumer_group = p_group) l,
                 LATERAL (SELECT min(p.oldest_live_at) AS oldest FROM queen.log_partitions p WHERE p.queue_id = q.id) o
            WHERE q.id = p_qid AND o.oldest < l.cutoff
              AND (l.cutoff > queen._clock() - make_interval(secs => queen._lifetime(q))) IS NOT FALSE);
END $$;

-- Advice that fits better than that of the condition's kind; null if there is none.
CREATE OR REPLACE FUNCTION queen._advice(p_qid uuid, p_reason text, p_group text, p_messages bigint, p_error_type text)
RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF p_reason = 'no_consumer' AND p_group <> queen._queue_mode() THEN
        RETURN queen._unused_group_advice(p_qid, p_group, p_messages);
    ELSIF p_reason = 'expired' THEN
        RETURN queen._recovery_advice(p_qid, coalesce(p_group, queen._queue_mode()));
    ELSIF p_reason = 'hook_dead' THEN
        RETURN (SELECT format('Fix the hook, and replay the dead letters of the queue %s.', queen._notice_queue(q.name))
                FROM queen.queues q WHERE q.id = p_qid);
    ELSIF p_error_type = 'Expired' THEN
        RETURN 'Add workers or raise the limits, so that jobs start before they expire.';
    END IF;
    RETURN NULL;
END $$;

-- The current conditions of some queues, those of their last progress checks, and the late timers of p_tenant. Each has
-- its place among the kinds. The planner inlines this, so `shown` costs nothing unless it is read.
CREATE OR REPLACE FUNCTION queen._all_conditions(p_tenant uuid, p_qids uuid[], p_now timestamptz)
RETURNS TABLE (tenant_id uuid, queue text, ord integer, reason text, level text, task text, error_type text,
               shown jsonb)
LANGUAGE sql STABLE AS $$
    SELECT c.tenant_id, c.queue, k.ord, c.reason, l.level, c.task, c.error_type, jsonb_build_object(
               'reason', c.reason, 'needsAction', k.needs_action, 'level', l.level, 'group', c.consumer_group,
               'messages', c.messages, 'at', queen._iso_ms(c.at),
               'message', concat(
                   coalesce(CASE WHEN c.reason = 'limited' THEN queen._hold_message(c.queue_id, p_now) END, k.message),
                   c.detail, CASE c.reason
                       WHEN 'failing' THEN queen._failing_key(
                           c.queue_id, coalesce(c.consumer_group, queen._queue_mode()), c.task, p_now)
                       WHEN 'leased' THEN queen._describe_stuck_key(c.queue_id, p_now)
                       WHEN 'throttled' THEN queen._throttling_source(c.queue_id, c.consumer_group) END,
                   queen._option_hint(c.queue, c.reason, c.outcome)),
               'nextStep', coalesce(queen._advice(c.queue_id, c.reason, c.consumer_group, c.messages, c.error_type),
                                    k.next_step))
           || jsonb_strip_nulls(jsonb_build_object(
               'taskName', c.task, 'errorType', c.error_type,
               'since', CASE WHEN k.needs_action THEN queen._iso_ms(
                   coalesce(c.since, queen._onset(c.queue_id, c.reason, c.consumer_group, c.task, p_now))) END))
           || c.stored
    FROM (SELECT q.tenant_id, q.name AS queue, c.*
          FROM (SELECT c.*, '{}'::jsonb AS stored FROM queen._current_conditions(p_qids, p_now) c
                UNION ALL
                SELECT g.queue_id, c ->> 'reason', c ->> 'outcome', nullif(g.consumer_group, queen._queue_mode()), NULL,
                       NULL, (c ->> 'since')::timestamptz, ' ' || (c ->> 'detail'), c ->> 'taskName', NULL,
                       c - '{detail,outcome}'::text[]
                FROM queen.group_progress g, unnest(g.conditions) c
                WHERE g.queue_id = ANY (p_qids)
                  -- A crashing job appears once, under its task.
                  AND NOT (c ->> 'reason' = 'crashing' AND g.consumer_group = queen._queue_mode()
                           AND EXISTS (SELECT FROM queen._crashing_tasks(g.queue_id, p_now)))) c
          JOIN queen.queues q ON q.id = c.queue_id
          UNION ALL
          SELECT t.tenant_id, t.queue, NULL, 'timers_overdue', t.outcome, NULL, t.timers, t.at, t.at, t.detail,
                 NULL, NULL, '{}'
          FROM queen._late_timers(p_tenant, p_now) t) c
    JOIN queen._condition_kinds() k USING (reason), LATERAL (SELECT queen._level(c.outcome, k.needs_action) AS level) l
$$;

-- {conditions, truncated, oldestSnapshotSeconds}: the first p_limit conditions of a tenant's queues that need action,
-- from the cached statistics.
CREATE OR REPLACE FUNCTION queen.tenant_conditions_v1(p_tenant uuid, p_limit integer) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_qids   uuid[] := queen._queue_ids(p_tenant, NULL);
    v_now    timestamptz := queen._clock();
    v_report jsonb;
BEGIN
    SELECT jsonb_build_object('truncated', count(*) > p_limit,
                              'oldestSnapshotSeconds', queen._oldest_snapshot_seconds(),
                              'conditions',
                              coalesce(jsonb_agg(l.shown ORDER BY l.n) FILTER (WHERE l.n <= p_limit), '[]'))
    INTO v_report
    FROM (SELECT c.shown || jsonb_build_object('queue', c.queue) AS shown,
                 row_number() OVER (ORDER BY c.level, c.ord,
                                             (c.shown ->> 'messages')::bigint DESC NULLS LAST, c.queue,
                                             c.shown ->> 'group', c.shown ->> 'taskName') AS n
          FROM queen._all_conditions(p_tenant, v_qids, v_now) c
          WHERE c.level IS NOT NULL) l;
    RETURN v_report;
END $$;

-- {queue, pending, conditions, suspended, backlogs, routesDiffer}, after a refresh of the queue's statistics. A large
-- queue has those of the last scheduled refresh, so that the cost is bounded. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.queue_conditions_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_qids uuid[] := queen._queue_ids(p_tenant, p_queue);
    v_now  timestamptz;
BEGIN
    IF v_qids = '{}' THEN
        RETURN NULL;
    END IF;
    PERFORM queen.refresh_stats_step_v1(
        (SELECT q.id FROM queen.queues q WHERE q.id < v_qids[1] ORDER BY q.id DESC LIMIT 1), 1, false)
    WHERE NOT EXISTS (SELECT FROM queen.large_queue_stats l WHERE l.queue_id = v_qids[1]);
    v_now := queen._clock();
    RETURN (SELECT jsonb_build_object(
        'queue', p_queue, 'suspended', queen._suspended_jobs(v_qids),
        'backlogs', queen._backlog_forecasts(v_qids[1], v_now),
        'pending', coalesce((SELECT s.backlog - s.processing FROM queen.queue_stats s WHERE s.queue_id = v_qids[1]), 0),
        'conditions', coalesce(jsonb_agg(c.shown ORDER BY c.level, c.ord, c.shown ->> 'group', c.task), '[]'))
        || jsonb_strip_nulls(jsonb_build_object('routesDiffer', nullif(queen._routes_differ(v_now), false)))
        FROM queen._all_conditions(p_tenant, v_qids, v_now) c WHERE c.queue = p_queue);
END $$;

-- The level that a series without the label `level` has. Released alert rules rely on it.
CREATE OR REPLACE FUNCTION queen._unlabelled_level(p_reason text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_reason IN ('no_worker', 'no_consumer', 'jobs_unread', 'stalled', 'locked', 'staged',
                                  'undecryptable', 'corrupt') THEN 'critical' ELSE 'warning' END
$$;

-- [{queue, reason, task, errorType, tenant, level}] over all tenants, for the metrics, worst first. A tolerated wait is
-- left out, because released dashboards would show its reason as a problem.
CREATE OR REPLACE FUNCTION queen._condition_series(p_limit integer, p_now timestamptz) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_qids   uuid[] := ARRAY(SELECT q.id FROM queen.queues q);
    v_series jsonb;
BEGIN
    SELECT coalesce(jsonb_agg(jsonb_strip_nulls(jsonb_build_object(
               'queue', l.queue, 'reason', l.reason, 'task', l.task, 'errorType', l.error_type,
               'level', nullif(l.level, queen._unlabelled_level(l.reason)),
               'tenant', nullif(l.tenant_id, '00000000-0000-0000-0000-000000000001')))), '[]')
    INTO v_series
    FROM (SELECT DISTINCT c.level, c.ord, c.queue, c.tenant_id, c.reason, c.task, c.error_type
          FROM queen._all_conditions(NULL, v_qids, p_now) c WHERE c.reason <> 'tolerated'
          ORDER BY c.level, c.ord, c.queue LIMIT p_limit) l;
    RETURN v_series;
END $$;
