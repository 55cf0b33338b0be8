-- The records of a tracked job. They are rows of job_steps under the job's uid, and last as long as its row of `jobs`.
--
--   entries      what has finished, numbered in that order: step, failure, abandoned, unstorable (a step that has run,
--                but has no value), signal, message, timeout and children
--   pending      what has begun: wait, join, list (of children, still incomplete) and attempt (a step between retries)
--   sent         a signal
--   unread       a message. It becomes `read` when a wait takes it.
--   interrupted  a worker has cut a step off
--   stops        cancelling and stopping; see functions/workflows/stopping.sql
--   progress     under the name ''
--
-- The keys of signals, messages and interruptions differ from every name, so they cannot stand in for a step.
--
-- Whoever writes one holds the lock of the job's cursor or, while the job is a timer, that of the timer. The exception
-- is the bookkeeping of a list of children, which functions/workflows/checks.sql does.

CREATE OR REPLACE FUNCTION queen._signal_key(p_name text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT chr(1) || p_name $$;

CREATE OR REPLACE FUNCTION queen._interruption_key(p_name text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT chr(2) || p_name $$;

-- Whether a key is the name of a step or a wait. Names have no control characters.
CREATE OR REPLACE FUNCTION queen._is_step_name(p_key text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_key COLLATE "C" >= ' ' $$;

-- What counts against the limits of a job, and the number of its last entry.
CREATE OR REPLACE FUNCTION queen._step_totals(p_uid uuid, OUT names bigint, OUT bytes bigint, OUT seq integer)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    SELECT count(*) FILTER (WHERE queen._is_step_name(s.name)), coalesce(sum(s.bytes), 0), coalesce(max(s.seq), 0)
    INTO names, bytes, seq FROM queen.job_steps s WHERE s.run_id = p_uid AND s.name > '';
END $$;

-- Whether a job has all the signals and messages that it may. Read messages do not count for an entity, or once the job
-- has continued.
CREATE OR REPLACE FUNCTION queen._is_full(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT count(*) >= 1000 FROM queen.job_steps s
            WHERE s.run_id = j.run_id AND NOT queen._is_step_name(s.name)
              AND (s.kind IN ('sent', 'unread') OR s.kind = 'read' AND num_nonnulls(j.is_entity, j.earlier_runs) = 0));
END $$;

-- Why a job cannot have this many names and bytes; null if it can.
CREATE OR REPLACE FUNCTION queen._exceeded_limit(p_names bigint, p_bytes bigint) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_names > 1000 THEN 'a job can have at most 1000 steps'
                WHEN p_bytes > 67108864 THEN 'the steps of a job can hold at most 64 MiB; store large values elsewhere' END
$$;

CREATE OR REPLACE FUNCTION queen._plaintext_error(q queen.queues, p_encrypted boolean) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN q.encryption_enabled AND NOT p_encrypted
                THEN 'the queue is encrypted and this broker has no encryption key' END
$$;

-- A record as the broker reads it. Topics take the place of signals, and a wait for them is a `receive`.
CREATE OR REPLACE FUNCTION queen._step_record(s queen.job_steps, p_now timestamptz) RETURNS queen.step_record_v2
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(CASE WHEN s.kind IN ('sent', 'unread') THEN substr(s.name, 2) ELSE s.name END,
               CASE WHEN s.topics IS NOT NULL AND s.kind = 'wait' THEN 'receive' ELSE s.kind END,
               s.parent, s.seq, s.value, s.encrypted, coalesce(s.bytes, 0), s.started_at, s.at, s.attempts,
               coalesce(s.signal, s.topic), coalesce(s.signals, s.topics), s.deadline,
               greatest(ceil(extract(epoch FROM s.deadline - p_now) * 1000), 0), s.types, s.ownership IS NOT NULL,
               s.requires_all IS TRUE)::queen.step_record_v2
$$;

-- The job with a uid or, without one, with an id. OFFSET 0 keeps the planner from reading all the queue's jobs.
CREATE OR REPLACE FUNCTION queen._named_job(p_tenant uuid, p_queue text, p_id text, p_uid uuid)
RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen._find_job(p_tenant, p_queue, p_id) WHERE p_uid IS NULL
    UNION ALL
    SELECT * FROM (SELECT * FROM queen.jobs j WHERE j.run_id = p_uid OFFSET 0) j
    WHERE j.queue_id = (queen._queue(p_tenant, p_queue)).id
$$;

-- The size of a job's records, which it does not read. There is no row for an unknown job.
CREATE OR REPLACE FUNCTION queen.job_step_bytes_v1(
    p_tenant uuid, p_queue text, p_id text, p_uid uuid, p_for_replay boolean DEFAULT false)
RETURNS SETOF bigint
LANGUAGE plpgsql STABLE ROWS 1 SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY SELECT (SELECT coalesce(sum(octet_length(s.value)), 0) FROM queen.job_steps s
                         WHERE s.run_id = j.run_id AND s.name > '' AND NOT (p_for_replay AND s.kind = 'unread'))
                 FROM queen._named_job(p_tenant, p_queue, p_id, p_uid) j;
END $$;

-- The records of a job in the order of completion, and its steps that have children. There is no row for an unknown
-- job. docs/reference/http/steps.md describes the columns. For a replay, it only counts the unread messages.
CREATE OR REPLACE FUNCTION queen.job_steps_v4(
    p_tenant uuid, p_queue text, p_id text, p_uid uuid, p_for_replay boolean DEFAULT false)
RETURNS TABLE (waits_for text, failed_step text, records queen.step_record_v2[], fan_outs queen.fan_out[],
               holder_cancelled boolean, restarts integer, forgotten jsonb, uncertain text[], timed_out text[],
               unread jsonb)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    SELECT j.waits_for, queen._failed_step(j), coalesce(r.listed, '{}'), queen._fan_outs(j.run_id),
           (j.outcome = 'cancelled' OR j.follows IS NOT NULL AND queen._waits_for_predecessor(j)) IS TRUE,
           coalesce(j.restarts, 0), coalesce(j.forgotten, '{}'),
           CASE WHEN r.has_doubts THEN queen._uncertain_steps(j.run_id) ELSE '{}' END, coalesce(r.expired, '{}'),
           coalesce((SELECT jsonb_object_agg(t.topic, t.count)
                     FROM (SELECT topic, count(*) FROM unnest(r.topics) topic GROUP BY 1) t), '{}')
    FROM queen._named_job(p_tenant, p_queue, p_id, p_uid) j, LATERAL (
        SELECT array_agg(queen._step_record(s, v_now) ORDER BY coalesce(s.seq, 0), s.place, s.at, s.name)
                   FILTER (WHERE s.kind NOT IN ('list', 'read', 'interrupted', 'cancelling', 'stopping')
                             AND NOT (p_for_replay AND s.kind = 'unread')) AS listed,
               array_agg(s.topic) FILTER (WHERE s.kind = 'unread') AS topics,
               bool_or(s.kind IN ('unstorable', 'interrupted')) AS has_doubts,
               array_agg(s.name COLLATE "default") FILTER (  -- not a join that the job has stopped early
                   WHERE s.kind = 'timeout' AND s.sleeps IS NOT TRUE
                     AND (s.started IS NULL OR s.at < s.deadline IS NOT TRUE)) AS expired
        FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.name > '') r;
END $$;

-- The steps that may have had their effect, but have no value.
CREATE OR REPLACE FUNCTION queen._uncertain_steps(p_uid uuid) RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(SELECT CASE s.kind WHEN 'interrupted' THEN substr(s.name, 2) ELSE s.name END FROM queen.job_steps s
                 WHERE s.run_id = p_uid AND s.kind IN ('unstorable', 'interrupted')
                 EXCEPT
                 SELECT s.name FROM queen.job_steps s WHERE s.run_id = p_uid AND s.kind = 'step' ORDER BY 1);
END $$;

-- How often the step has failed whose retry a suspended job waits for; null if it waits for anything else.
CREATE OR REPLACE FUNCTION queen._step_failures(j queen.jobs) RETURNS integer
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT s.attempts FROM queen._step(j.run_id, j.waits_for) s WHERE s.kind = 'attempt' AND j.outcome IS NULL);
END $$;

-- Whether a suspended job waits to retry a step, perhaps beside other waits.
CREATE OR REPLACE FUNCTION queen._retries_step(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN j.waits_for IS NOT NULL AND j.outcome IS NULL
           AND EXISTS (SELECT FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.kind = 'attempt');
END $$;
