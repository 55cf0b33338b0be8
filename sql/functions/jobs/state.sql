-- The state of tracked jobs.
--
-- A row of `jobs` names a timer or a message, and stores only how the job has ended. While the job is
-- unfinished, its state is read from that timer or from queue mode's cursor. No seek, purge or retention step
-- can therefore leave a state that contradicts the deliveries, and none of them has to know about jobs.
--
-- Lock order: timers, partitions, cursors, jobs.

-- run_at is when a job that waits for a time is due. The caller must have locked p_job, or read it in the same
-- statement. An older row could have an outcome that contradicts the lease.
CREATE OR REPLACE FUNCTION queen._job_status(
    p_job queen.jobs, OUT state text, OUT run queen.log_runs, OUT run_at timestamptz)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_cursor queen.log_consumers;
BEGIN
    IF p_job.partition_id IS NULL THEN
        SELECT CASE WHEN t.parked IS NULL THEN t.deliver_at END INTO run_at
        FROM queen.queues q, queen._job_timer(q, p_job) t
        WHERE q.id = p_job.queue_id AND p_job.outcome IS NULL;
        state := CASE WHEN FOUND THEN 'scheduled' ELSE coalesce(p_job.outcome, 'removed') END;
        RETURN;
    END IF;
    v_cursor := (SELECT c.whole FROM queen._cursor(p_job.partition_id, '__QUEUE_MODE__') c);
    run := (SELECT r FROM queen._run_at(v_cursor, p_job."offset") r);
    state := CASE
        WHEN p_job.outcome = 'cancelled' THEN 'cancelled'
        WHEN queen._run_is_leased(run, v_now) THEN 'running'
        WHEN run.attempts > 0 THEN 'retrying'
        WHEN run.state IS NOT NULL OR queen._is_undelivered(p_job, v_cursor) THEN 'waiting'
        ELSE coalesce(p_job.outcome, 'removed') END;
    run_at := CASE WHEN state = 'retrying' OR state = 'waiting' AND run.state = 'released' THEN run.visible_at END;
END $$;

CREATE OR REPLACE FUNCTION queen._is_undelivered(j queen.jobs, c queen.log_consumers) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT j."offset" > coalesce(c.delivered_to, c.committed, -1)
           AND EXISTS (SELECT FROM queen.log_partitions p WHERE p.id = j.partition_id AND p.log_start <= j."offset")
           AND NOT EXISTS (SELECT FROM queen.log_freed f
                           WHERE f.partition_id = j.partition_id AND f.offsets @> j."offset")
$$;

-- Whether a job's row is needed: its message or timer may still be delivered, or it has to stop its message, or to
-- start or stop its children.
CREATE OR REPLACE FUNCTION queen._is_needed(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_status record := queen._job_status(j);
BEGIN
    RETURN queen._is_unfinished(v_status.state) OR (v_status.run).state IS NOT NULL
           OR (v_status.state = 'cancelled'
               AND queen._is_undelivered(j, (SELECT c.whole
                                             FROM queen._cursor(j.partition_id, '__QUEUE_MODE__') c))) IS TRUE
           OR EXISTS (SELECT FROM queen.job_children c WHERE c.run_id = j.run_id AND c.outcome IS NULL)
              AND (queen._cancels_children(j) OR EXISTS (
                       SELECT FROM queen.job_steps s
                       WHERE s.run_id = j.run_id AND s.started < queen._children_created(s.run_id, s.name)));
END $$;

CREATE OR REPLACE FUNCTION queen._job_timer(q queen.queues, j queen.jobs) RETURNS SETOF queen.log_timers
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_timers t
    WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.timer_key = j.timer_key
      AND t.job_id = j.job_id AND t.txn = j.transaction_id AND t.recurrence IS NULL
$$;

CREATE OR REPLACE FUNCTION queen._is_unfinished(p_state text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_state IN ('scheduled', 'waiting', 'running', 'retrying') $$;

-- Takes the place of a finished job's id when a new job uses it. No request can name it.
CREATE OR REPLACE FUNCTION queen._replaced_job_id() RETURNS text
LANGUAGE sql VOLATILE AS $$ SELECT chr(1) || gen_random_uuid() $$;

-- A stored id as the API shows it; null if it was replaced, or if the broker has made it for a debounced call.
CREATE OR REPLACE FUNCTION queen._shown_job_id(p_id text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN ascii(p_id) > 1 THEN p_id END $$;

CREATE OR REPLACE FUNCTION queen._job_at(p_pid uuid, p_offset bigint) RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$ SELECT * FROM queen.jobs j WHERE j.partition_id = p_pid AND j."offset" = p_offset LIMIT 1 $$;

-- The jobs among some messages of a partition. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._jobs_in(p_pid uuid, p_offsets int8multirange)
RETURNS TABLE (tid tid, "offset" bigint, outcome text, follows boolean, claimed queen.claimed_job_v2)
LANGUAGE sql STABLE AS $$
    SELECT j.* FROM unnest(p_offsets) r,
         LATERAL (SELECT j.ctid, j."offset", j.outcome, j.follows IS NOT NULL,
                         ROW(j."offset", queen._shown_job_id(j.job_id), j.run_id IS NOT NULL,
                             coalesce(j.earlier_attempts, 0), coalesce(j.earlier_failures, 0))::queen.claimed_job_v2
                  FROM queen.jobs j
                  WHERE j.partition_id = p_pid AND j."offset" >= lower(r) AND j."offset" < upper(r) OFFSET 0) j
$$;

CREATE OR REPLACE FUNCTION queen._find_job(p_tenant uuid, p_queue text, p_id text) RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.jobs j
    WHERE j.queue_id = (SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue)
      AND j.job_id = p_id COLLATE "C"
$$;

-- The planner inlines this. A scan of many jobs calls it, because _dead_letter_of would copy each row.
CREATE OR REPLACE FUNCTION queen._dead_letters_at(p_pid uuid, p_offset bigint) RETURNS TABLE (id uuid)
LANGUAGE sql STABLE AS $$
    SELECT l.id FROM queen.log_dlq l
    WHERE l.partition_id = p_pid AND l."offset" = p_offset AND l.consumer_group = '__QUEUE_MODE__'
$$;

CREATE OR REPLACE FUNCTION queen._dead_letter_of(j queen.jobs) RETURNS uuid
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT l.id FROM queen._dead_letters_at(j.partition_id, j."offset") l WHERE j.outcome = 'dead' LIMIT 1);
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
BEGIN
    IF NOT v_open AND j.finished_at + make_interval(secs => q.job_retention_seconds) < v_now
       AND queen._dead_letter_of(j) IS NULL THEN
        RETURN NULL;
    END IF;
    RETURN jsonb_build_object(
        'queue', q.name, 'jobId', j.job_id, 'taskName', j.task, 'state', p_state, 'held', v_held,
        'priority', j.priority, 'transactionId', j.transaction_id, 'partitionId', j.partition_id, 'offset', j."offset",
        'partition', queen._job_partition(q, j), 'hasSteps', j.run_id IS NOT NULL, 'timerKey', j.timer_key,
        'hookRan', CASE WHEN v_open OR q.notices_until IS NULL THEN false ELSE queen._hook_ran(q, j) END,
        'hookState', CASE WHEN NOT v_open AND q.notices_until IS NOT NULL THEN queen._hook_state(q, j) END,
        'compensation', CASE WHEN p_state = 'dead' AND q.notices_until IS NOT NULL
                             THEN queen._compensation(queen._dead_letter_of(j)) END,
        'waitsForPredecessor', j.follows IS NOT NULL AND v_open AND queen._waits_for_predecessor(j),
        'attempts', greatest(p_run.attempts, j.attempts) + coalesce(j.earlier_attempts, 0),
        'waitsFor', CASE WHEN p_state = 'scheduled' THEN j.waits_for END, 'failedStep', queen._failed_step(j),
        'suspended', queen._listed_state(j, p_state) = 'suspended', 'encrypted', q.encryption_enabled,
        'parent', (SELECT jsonb_build_object('queue', (SELECT k.name FROM queen.queues k WHERE k.id = p.queue_id),
                                             'jobId', queen._shown_job_id(p.job_id))
                   FROM queen.jobs p WHERE p.run_id = j.parent_run),
        'createdAt', queen._iso_ms(j.created_at), 'runAt', queen._iso_ms(p_run_at),
        'startedAt', queen._iso_ms(least(p_run.first_at, j.started_at)),
        'finishedAt', CASE WHEN NOT v_open THEN queen._iso_ms(j.finished_at) END,
        'lastError', j.errors -> -1 -> 'error', 'errorType', j.error_type, 'errors', coalesce(j.errors, '[]'));
END $$;

CREATE OR REPLACE FUNCTION queen._job_partition(q queen.queues, j queen.jobs) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT k.name FROM queen.log_partition_keys k WHERE k.id = j.partition_id),
                    (SELECT t.partition COLLATE "C" FROM queen._job_timer(q, j) t));
END $$;

-- There is no row for an unknown or forgotten job. A cancelled job is not `finished` while a worker holds it. A caller
-- that only polls passes p_polls, which leaves out the counts of an unfinished job's children.
CREATE OR REPLACE FUNCTION queen.job_v2(p_tenant uuid, p_queue text, p_id text, p_polls boolean DEFAULT false)
RETURNS TABLE (finished boolean, job jsonb, result bytea, encrypted boolean, progress bytea, progress_encrypted boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT NOT queen._is_unfinished(s.state) AND o.json -> 'held' = 'false',
           o.json || jsonb_build_object('worker', CASE
               WHEN NOT p_polls AND o.json -> 'held' = 'true' THEN queen._lease_holder(p_tenant, p_queue, (s.run).lease)
           END, 'children', (
               SELECT queen._child_counts(j.run_id, array_agg(f.name)) FROM unnest(queen._fan_outs(j.run_id)) f
               WHERE j.run_id IS NOT NULL AND NOT (p_polls AND queen._is_unfinished(s.state)) HAVING count(*) > 0)),
           CASE WHEN s.state = 'completed' THEN j.result END, j.result_encrypted IS TRUE, g.value, g.encrypted IS TRUE
    FROM queen._find_job(p_tenant, p_queue, p_id) j
    LEFT JOIN queen._step(j.run_id, '') g ON true, queen._job_status(j) s,
         LATERAL (SELECT queen._job_json(j, q, s.state, s.run, s.run_at) AS json
                  FROM queen.queues q WHERE q.id = j.queue_id OFFSET 0) o
    WHERE o.json IS NOT NULL;
END $$;

CREATE OR REPLACE FUNCTION queen._has_unfinished_jobs(p_qid uuid) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM queen.jobs j WHERE j.queue_id = p_qid
                     AND CASE WHEN j.outcome IS NULL AND queen._shown_job_id(j.job_id) IS NOT NULL
                              THEN queen._is_unfinished((queen._job_status(j)).state) END)
$$;
