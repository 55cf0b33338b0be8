-- Describes one job, and counts the jobs of a queue.

-- There is no row for an unknown or forgotten job. A cancelled job is not `finished` while a worker holds it. A caller
-- that only polls passes p_polls, which leaves out the counts of an unfinished job's children and messages. p_any_queue is
-- that of _child_rows.
CREATE OR REPLACE FUNCTION queen.job_v2(
    p_tenant uuid, p_queue text, p_id text, p_polls boolean DEFAULT false, p_with_history boolean DEFAULT false,
    p_any_queue boolean DEFAULT false)
RETURNS TABLE (finished boolean, job jsonb, result bytea, encrypted boolean, progress bytea, progress_encrypted boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT NOT queen._is_unfinished(s.state) AND o.json -> 'held' = 'false',
           o.json || jsonb_build_object('worker', CASE
               WHEN NOT p_polls AND o.json -> 'held' = 'true' THEN queen._lease_holder(p_tenant, p_queue, (s.run).lease)
           END, 'unreadMessages', CASE WHEN NOT (p_polls AND queen._is_unfinished(s.state)) THEN (
               SELECT count(*) FROM queen.job_steps m WHERE m.run_id = j.run_id AND m.kind = 'unread')
           END, 'children', (
               SELECT queen._child_counts(j.run_id, array_agg(f.name)) FROM unnest(queen._fan_outs(j.run_id)) f
               WHERE j.run_id IS NOT NULL AND NOT (p_polls AND queen._is_unfinished(s.state)) HAVING count(*) > 0))
           || CASE WHEN p_with_history AND NOT (p_polls AND queen._is_unfinished(s.state))
                   THEN jsonb_build_object('history', queen._job_history(j, s.state, s.run, s.run_at, p_any_queue))
                   ELSE '{}' END
           || CASE WHEN s.state = 'dead' THEN jsonb_build_object('hasDeadLetter', queen._dead_letter_of(j) IS NOT NULL)
                   ELSE '{}' END,
           CASE WHEN s.state = 'completed' THEN j.result END, j.result_encrypted IS TRUE, g.value, g.encrypted IS TRUE
    FROM queen._find_job(p_tenant, p_queue, p_id) j
    LEFT JOIN queen._step(j.run_id, '') g ON true, queen._job_status(j) s,
         LATERAL (SELECT queen._job_json(j, q, s.state, s.run, s.run_at) AS json
                  FROM queen.queues q WHERE q.id = j.queue_id OFFSET 0) o
    WHERE o.json IS NOT NULL;
END $$;

-- The payload of a job that job_v2 has returned in the same statement, in the columns of list_all_jobs_v1. There is no
-- row if it is gone.
CREATE OR REPLACE FUNCTION queen.job_payload_v1(p_tenant uuid, p_queue text, p_job jsonb)
RETURNS TABLE (stored bytea, encrypted boolean, compressed boolean, segment integer, frame integer)
LANGUAGE plpgsql STABLE STRICT SET enable_seqscan = off AS $$
DECLARE
    v_queue  queen.queues := queen._queue(p_tenant, p_queue);
    v_offset bigint := p_job ->> 'offset';
BEGIN
    RETURN QUERY
    SELECT r.*, NULL::integer, NULL::integer FROM queen._payload_in_row(v_queue, p_job) r WHERE r.payload IS NOT NULL
    UNION ALL
    SELECT g.blob, NULL, NULL, 0, (v_offset - g.base_offset)::integer
    FROM queen.log_segment_at_v1((p_job ->> 'partitionId')::uuid, v_offset) g
    LIMIT 1;
END $$;

-- A job as the API shows it, apart from its result. The other arguments come from _job_status. Null if the job has
-- been finished for longer than it is kept.
CREATE OR REPLACE FUNCTION queen._job_json(
    j queen.jobs, q queen.queues, p_state text, p_run queen.log_runs, p_run_at timestamptz)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_held boolean := queen._run_is_leased(p_run, v_now);
    v_open boolean := queen._is_unfinished(p_state) OR v_held;
    v_stop text := CASE WHEN p_state IN ('dead', 'cancelled') AND (q.notices_until IS NOT NULL OR j.undone)
                        THEN queen._replay_obstacle(j) END;
BEGIN
    IF NOT v_open AND queen._is_past_retention(j, q, v_now) THEN
        RETURN NULL;
    END IF;
    RETURN jsonb_build_object(
        'queue', q.name, 'jobId', j.job_id, 'taskName', j.task, 'state', p_state, 'held', v_held,
        'priority', j.priority, 'transactionId', j.transaction_id, 'partitionId', j.partition_id, 'offset', j."offset",
        'partition', queen._job_partition(q, j), 'hasSteps', j.run_id IS NOT NULL, 'timerKey', j.timer_key,
        'hasOutput', j.output_id IS NOT NULL, 'run', coalesce(j.earlier_runs, 0), 'entity', j.is_entity IS TRUE,
        'hookRan', CASE WHEN v_open OR q.notices_until IS NULL THEN false ELSE queen._hook_ran(q, j) END,
        'hookState', CASE WHEN NOT v_open AND q.notices_until IS NOT NULL THEN queen._hook_state(q, j) END,
        'compensation', CASE WHEN p_state <> 'dead' THEN NULL WHEN v_stop <> 'given_up' THEN v_stop
                             WHEN v_stop = 'given_up' AND queen._is_compensated(j) THEN 'compensated' END,
        'givenUpBy', CASE WHEN v_stop = 'given_up' AND j.undone
                               AND (j.stopped_by IS NOT NULL OR j.parent_run IS NOT NULL)
                          THEN queen._given_up_by(j) END,
        'staysDead', queen._stays_dead(j.outcome, j.stays_dead, j.parent_run),
        'waitsForPredecessor', j.follows IS NOT NULL AND v_open AND queen._waits_for_predecessor(j),
        'attempts', greatest(p_run.attempts, j.attempts) + coalesce(j.earlier_attempts, 0),
        'waitsFor', CASE WHEN p_state = 'scheduled' THEN j.waits_for END, 'failedStep', queen._failed_step(j),
        'stepFailures', CASE WHEN j.waits_for IS NOT NULL THEN queen._step_failures(j) END,
        'suspended', queen._listed_state(j, p_state) = 'suspended', 'encrypted', q.encryption_enabled,
        'parent', (SELECT queen._job_name(p) FROM queen.jobs p WHERE p.run_id = j.parent_run),
        'createdAt', queen._iso_ms(j.created_at), 'runAt', queen._iso_ms(p_run_at),
        'startedAt', queen._iso_ms(least(p_run.first_at, j.started_at)),
        'finishedAt', CASE WHEN NOT v_open THEN queen._iso_ms(j.finished_at) END,
        'lastError', j.errors -> -1 -> 'error', 'errorType', j.error_type, 'errors', coalesce(j.errors, '[]'));
END $$;

-- The number of jobs in each state; null for an unknown queue. Of the finished states, only `dead` includes untracked
-- jobs.
CREATE OR REPLACE FUNCTION queen.job_counts_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_queue   queen.queues := queen._queue(p_tenant, p_queue);
    v_depth   jsonb := queen.log_queue_depth_v1(p_queue, queen._queue_mode(), p_tenant, NULL, 1);
    v_tracked jsonb := '{"suspended": 0, "completed": 0, "cancelled": 0, "removed": 0}';
BEGIN
    IF v_queue.id IS NULL OR v_depth IS NULL THEN
        RETURN NULL;
    ELSIF EXISTS (SELECT FROM queen.jobs j WHERE j.queue_id = v_queue.id) THEN
        v_tracked := v_tracked || queen._count_jobs(v_queue, NULL, NULL);
    END IF;
    RETURN v_tracked || jsonb_build_object(
        'queue', p_queue, 'waiting', v_depth -> 'pending', 'running', v_depth -> 'processing',
        'ready', v_depth -> 'ready', 'limited', v_depth -> 'limited', 'retrying', v_depth -> 'delayed',
        'scheduled', (SELECT greatest(count(*) - (v_tracked -> 'suspended')::bigint, 0) FROM queen.log_timers t
                      WHERE t.tenant_id = p_tenant AND t.queue = p_queue COLLATE "C" AND t.recurrence IS NULL),
        'dead', (SELECT count(*) FROM queen.log_dlq l
                 WHERE l.queue_id = v_queue.id AND l.consumer_group = queen._queue_mode()));
END $$;

-- The messages of one consumer group in each state; null for an unknown queue. lagSeconds is the age of the oldest
-- unfinished message, whatever it waits for.
CREATE OR REPLACE FUNCTION queen.group_counts_v1(p_tenant uuid, p_queue text, p_group text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qid   uuid := (queen._queue(p_tenant, p_queue)).id;
    v_depth jsonb := queen.log_queue_depth_v1(p_queue, p_group, p_tenant, NULL, 1);
BEGIN
    IF v_qid IS NULL OR v_depth IS NULL THEN
        RETURN NULL;
    END IF;
    RETURN jsonb_build_object(
        'queue', p_queue, 'waiting', v_depth -> 'pending', 'running', v_depth -> 'processing',
        'ready', v_depth -> 'ready',
        'dead', (SELECT count(*) FROM queen.log_dlq l WHERE l.queue_id = v_qid AND l.consumer_group = p_group),
        'lagSeconds', (SELECT coalesce(queen._seconds_since(min(s.created_at), v_now), 0)
                       FROM queen._group_figures(v_qid, p_group, v_now) f,
                            LATERAL (SELECT s.created_at FROM queen.log_segments s
                                     WHERE f.backlog > 0 AND s.partition_id = f.pid AND s.base_offset <= f.done + 1
                                     ORDER BY s.base_offset DESC LIMIT 1) s));
END $$;
