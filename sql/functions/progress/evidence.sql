-- The conditions of rules.sql as the API shows them. `detail` continues the message of _condition_kinds.

CREATE OR REPLACE FUNCTION queen._in_ms(p_time interval) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT (extract(epoch FROM p_time) * 1000)::bigint $$;

CREATE OR REPLACE FUNCTION queen._duration_text(p_ms bigint) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_ms < 2000 THEN p_ms || ' ms' WHEN p_ms < 120000 THEN p_ms / 1000 || ' s'
                WHEN p_ms < 7200000 THEN p_ms / 60000 || ' minutes' ELSE p_ms / 3600000 || ' hours' END
$$;

-- The first running jobs of a task, or with null of all tasks, each with its worker. Jobs whose task is unknown may
-- belong to it, and come last.
CREATE OR REPLACE FUNCTION queen._running_json(q queen.queues, p_running queen.running_job[], p_task text) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT jsonb_agg(jsonb_build_object(
                       'taskName', r.task, 'jobId', queen._shown_job_id(r.job_id), 'partitionId', r.partition_id,
                       'partition', (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = r.partition_id),
                       'offset', r."offset", 'startedAt', queen._iso_ms(r.started_at),
                       'worker', queen._lease_holder(q.tenant_id, q.name, r.lease)))
            FROM (SELECT * FROM unnest(p_running) r WHERE (r.task = p_task) IS NOT FALSE
                  ORDER BY r.task = p_task, r.started_at, r."offset" LIMIT 5) r);
END $$;

CREATE OR REPLACE FUNCTION queen._stalled_json(
    q queen.queues, g queen.group_progress, w queen.waiting_work, p_usual interval, p_tolerance interval,
    p_running queen.running_job[])
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_jobs  text := concat('jobs', ' of the task ' || w.task);
    v_time  text := queen._duration_text(queen._in_ms(g.checked_at - w.since));
    v_usual text := ' A job usually takes up to ' || queen._duration_text(queen._in_ms(p_usual)) || '.';
    v_text  text;
    v_next  text;
BEGIN
    CASE w.cause
    WHEN 'running' THEN
        v_text := format('Running %s hold the slots, and none has finished for %s.%s', v_jobs, v_time, v_usual);
        v_next := 'Find out what those jobs wait for. Cancel them, or restart their workers.';
    WHEN 'hold' THEN
        v_text := format('Workers keep %s on hold, and no %s have finished for %s.',
                         CASE WHEN w.evidence #> '{hold,keys}' > '1' THEN w.evidence #>> '{hold,keys}' || ' keys'
                              ELSE 'the queue' END, v_jobs, v_time);
        v_next := 'Check the service that throttles the jobs.';
    WHEN 'postponed' THEN
        v_text := format('Workers keep postponing %s, and none has finished for %s.', v_jobs, v_time);
        v_next := 'Find out what those jobs wait for.';
    WHEN 'hook' THEN
        v_text := format('A failure hook of the queue %s has been failing for %s%s.', w.evidence #>> '{hook,queue}',
                         v_time, ', with ' || (w.evidence #>> '{hook,errorType}'));
        v_next := 'Read its error, fix the hook, and run its retries.';
    WHEN 'schedule' THEN
        v_text := format('The schedule %s skips its runs, because its job %s has not finished in %s.%s',
                         w.evidence #>> '{schedule,timerKey}', w.evidence #>> '{schedule,jobId}', v_time, v_usual);
        v_next := 'Find out why that job does not finish, or cancel it.';
    WHEN 'hanging' THEN
        v_text := format('Some %s are running, and none has finished for %s.%s', v_jobs, v_time, v_usual);
        v_next := 'Find out what those jobs wait for. A long job can report its progress.';
    WHEN 'blocked' THEN
        v_text := format('A job that keeps failing has held back the key %s for %s.', w.evidence ->> 'partition',
                         v_time);
        v_next := 'Read its error. Fix the cause, or dead-letter the job.';
    WHEN 'idle' THEN
        v_text := format('No job is running although the queue has consumers, and none has finished for %s.', v_time);
        v_next := CASE (SELECT mode() WITHIN GROUP (ORDER BY i.waits_for)
                        FROM queen._waiting_workers(q, g.consumer_group, g.checked_at) i)
            WHEN 'endpoint' THEN 'The workers cannot reach their HTTP endpoint. Start the application.'
            WHEN 'slots' THEN 'Other queues hold the workers'' slots. Add slots, or change --queue-order.'
            ELSE 'Read the workers'' logs, and restart those that take no jobs.' END;
    END CASE;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'reason', 'stalled', 'taskName', w.task, 'messages', w.jobs, 'since', queen._iso_ms(w.since),
        -- With these causes, the queue's other work goes on.
        'level', CASE WHEN w.cause IN ('postponed', 'hanging', 'blocked') THEN 'warning' END,
        'detail', v_text, 'nextStep', v_next, 'evidence', w.evidence || jsonb_build_object(
            'cause', w.cause, 'usualMs', queen._in_ms(p_usual), 'toleratedMs', queen._in_ms(p_tolerance),
            'jobs', CASE WHEN w.cause IN ('running', 'schedule', 'hanging')
                         THEN queen._running_json(q, p_running, w.task) END)));
END $$;

CREATE OR REPLACE FUNCTION queen._falling_behind_json(
    q queen.queues, g queen.group_progress, d queen.due_work, p_running queen.running_job[])
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_first     queen.progress_sample := (SELECT s FROM unnest(g.samples) s WHERE s.at >= g.behind_since
                                          ORDER BY s.at LIMIT 1);
    v_minutes   numeric := nullif(extract(epoch FROM g.checked_at - v_first.at), 0) / 60;
    v_finished  bigint := queen._finished_since(g, v_first);
    v_out       numeric := trim_scale(round(v_finished / v_minutes, 1));
    v_in        numeric := trim_scale(round(greatest(v_finished + d.jobs - v_first.due, 0) / v_minutes, 1));
    v_wait      bigint := queen._in_ms(g.checked_at - d.since);
    v_tolerated bigint := nullif(q.tolerated_wait_seconds, 0) * 1000::bigint;
    v_slower    record;
BEGIN
    SELECT * INTO v_slower FROM queen._slower_task(q.id, g.behind_since, g.checked_at);
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'reason', 'falling_behind', 'taskName', v_slower.task, 'messages', d.jobs,
        'since', queen._iso_ms(g.behind_since),
        'detail', concat(
            'Its oldest job has waited ', queen._duration_text(v_wait),
            ', and it tolerates ' || queen._duration_text(v_tolerated), '.',
            ' Each minute, ' || v_in || ' jobs arrive and ' || v_out || ' finish.',
            ' The task ' || v_slower.task || ' now takes ' || queen._duration_text(v_slower.recent_ms)
            || ' instead of ' || queen._duration_text(v_slower.usual_ms) || '.'),
        'nextStep', CASE WHEN v_slower.task IS NOT NULL THEN 'Find out what has slowed that task, or add workers.'
                         WHEN queen._limits_groups(q, g.checked_at) OR queen._limits_keys(q)
                         THEN 'Raise the limit if the queue has reached it, or add workers.'
                         ELSE 'Add workers.' END,
        'evidence', jsonb_build_object(
            'waitMs', v_wait, 'toleratedMs', v_tolerated, 'arrivalsPerMinute', v_in, 'completionsPerMinute', v_out,
            'usualMs', v_slower.usual_ms, 'recentMs', v_slower.recent_ms,
            'jobs', queen._running_json(q, p_running, NULL))));
END $$;

-- What the last checks of some queues have found.
CREATE OR REPLACE FUNCTION queen._progress_conditions(p_qids uuid[])
RETURNS TABLE (queue_id uuid, reason text, task text, shown jsonb)
LANGUAGE sql STABLE AS $$
    SELECT g.queue_id, k.reason, c ->> 'taskName', jsonb_build_object(
               'needsAction', true, 'level', queen._level_of(k.reason),
               'group', nullif(g.consumer_group, queen._queue_mode()),
               'messages', NULL, 'at', NULL,
               'message', k.message || ' ' || (c ->> 'detail')) || (c - 'detail')
    FROM queen.group_progress g, unnest(g.conditions) c JOIN queen._condition_kinds() k ON k.reason = c ->> 'reason'
    WHERE g.queue_id = ANY (p_qids)
$$;

-- The groups of a queue, with the time from which their lag counts. The statistics leave out the wait for a limit or a
-- hold, but those excuse nothing in a group that is stalled or falling behind. oldest_at includes that wait.
--
-- The planner inlines this. It reads one range of each table, where a join would cost a lookup for each group.
CREATE OR REPLACE FUNCTION queen._group_waits(p_qid uuid)
RETURNS TABLE (consumer_group text, backlog bigint, since timestamptz, oldest_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT u.consumer_group, max(u.backlog),
           least(min(u.waits_oldest), CASE WHEN max(u.backlog) > 0 THEN min(u.due_since) END),
           min(least(u.oldest_at, u.waits_oldest))
    FROM (SELECT s.consumer_group, s.backlog, s.waits_oldest, s.oldest_at, NULL::timestamptz AS due_since
          FROM queen.group_stats s WHERE s.queue_id = p_qid
          UNION ALL
          SELECT g.consumer_group, NULL, NULL, NULL, (g.samples[1]).due_since
          FROM queen.group_progress g WHERE g.queue_id = p_qid AND g.conditions <> '{}') u
    GROUP BY u.consumer_group HAVING max(u.backlog) IS NOT NULL
$$;

-- The usual level of a condition that needs action. Critical means that due work is not done, and not by choice.
CREATE OR REPLACE FUNCTION queen._level_of(p_reason text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_reason IN ('no_worker', 'no_consumer', 'jobs_unread', 'stalled', 'locked', 'staged',
                                  'undecryptable', 'corrupt') THEN 'critical' ELSE 'warning' END
$$;

-- The conditions, worst first. Some are events that count for `lasts`.
CREATE OR REPLACE FUNCTION queen._condition_kinds()
RETURNS TABLE (ord integer, reason text, needs_action boolean, lasts interval, message text, next_step text)
LANGUAGE sql IMMUTABLE AS $$
    VALUES
    (1, 'paused', true, NULL::interval, 'The queue is paused.', 'Resume it to deliver its messages.'),
    (2, 'maintenance', true, NULL, 'Pop maintenance is on, so no queue delivers messages.',
     'Switch pop maintenance off.'),
    (3, 'frozen', true, NULL, 'The tenant is frozen for a move.', 'Lift that once the move is done.'),
    (4, 'no_worker', true, NULL, 'Jobs are waiting, and all workers of the queue are lost or have stopped.',
     'Start a worker, and read the log of the last one.'),
    (5, 'no_consumer', true, NULL, 'Messages are waiting, and no consumer has asked for them in two minutes.',
     'Start a consumer.'),
    (6, 'jobs_unread', true, NULL, 'Tracked jobs are waiting, and only named groups consume. A job finishes only '
                                   'through a pop without consumerGroup.', 'Start a worker without a consumer group.'),
    (7, 'crashing', true, NULL, 'Leases keep expiring, so a task may be killing or blocking its workers.',
     'Look for crashes and memory kills in the workers'' logs, and fix or cancel those jobs.'),
    (8, 'unknown_task', true, '6 minutes', 'Jobs are postponed because no worker knows their task.',
     'Deploy a worker that has the task, or give the renamed task an alias.'),
    (9, 'stalled', true, NULL, 'Work has stalled.', NULL),
    (10, 'failing', true, NULL, 'Jobs keep failing.', 'Read their errors, fix the cause, and retry them.'),
    (11, 'falling_behind', true, NULL, 'The queue is falling behind.', NULL),
    (12, 'locked', true, NULL, 'A database transaction keeps a partition locked.', 'End that transaction.'),
    (13, 'staged', true, NULL, 'Messages from queen.enqueue have not been relayed.',
     'Check push maintenance, enqueue.poll_interval and the log.'),
    (14, 'rejected', true, '5 minutes', 'Pushes were rejected because the queue had reached maxPending.',
     'Add consumers, or raise maxPending.'),
    (15, 'undecryptable', true, '5 minutes', 'Messages, steps or results cannot be decrypted.',
     'Add the key that encrypted them to encryption.decryption_keys.'),
    (16, 'corrupt', true, '5 minutes', 'A stored segment is damaged. The errors in the pop response name it.',
     'Restore the segment from a backup, or skip it.'),
    (17, 'dropped', true, '5 minutes', 'Messages were given up without a dead letter.',
     'Enable deadLetterQueue to keep such messages.'),
    (18, 'expired', true, '5 minutes', 'Messages expired before they were processed.',
     'Add consumers, or keep messages for longer.'),
    (19, 'dead_letters', true, NULL, 'Messages are dead-lettered. They stay there until they are replayed.',
     'Read their errors, and replay or delete them.'),
    (20, 'weights_ignored', true, '2 minutes', 'The queue has weights, and its candidate source ignores them.',
     'Give its tasks a key and let fairshare serve it, or remove the weights.'),
    (21, 'source_paused', true, '2 minutes', 'The candidate source was paused for slow calls, so its order and the '
                                             'weights did not apply.', 'Read the broker''s log, and fix the plugin.'),
    (21, 'source_error', true, '2 minutes', 'The candidate source could not decide about some keys, so they went last '
                                            'or got the default.', 'Fix the script or plugin, and reload.'),
    (21, 'source_crashed', true, '2 minutes', 'Arm b of the queue''s split crashed the broker, so arm a serves alone.',
     'Fix the plugin, or remove the split. A reload tries it again.'),
    (22, 'declaration_failed', true, NULL, 'The queue does not have the options that a worker declares.',
     'Correct the code or the worker''s role, or set the values with queenctl configure.'),
    (23, 'declaration_conflict', true, NULL, 'Two applications declare different values, so the stored one stays.',
     'Declare the option in only one of them.'),
    (24, 'declaration_waiting', false, NULL, 'A worker declares options or a schedule that newer code has replaced.',
     NULL),
    (25, 'declaration_differs', false, NULL, 'The queue has other values than a worker''s code.', NULL),
    (26, 'leased', false, NULL, 'Consumers are working on messages. With ordering, the rest of their partitions '
                                'waits for them.', NULL),
    (27, 'backing_off', false, NULL, 'Messages are waiting for a retry.', NULL),
    (28, 'in_flight_limit', false, NULL, 'Partitions have reached maxInFlight.', NULL),
    (29, 'limited', false, NULL, 'Messages are waiting for a limit of the queue or of their keys.', NULL),
    (30, 'throttled', false, '1 minute', 'The candidate source is holding messages back, for example to keep a '
                                         'rate limit.', NULL),
    (31, 'delayed', false, NULL, 'delayedProcessing or windowBuffer is holding recent messages back.', NULL),
    (32, 'scheduled', false, NULL, 'Timers or delayed messages have not fired yet.', NULL)
$$;
