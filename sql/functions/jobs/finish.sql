-- What claims, acks and timers record in tracked jobs, in the transaction that changes their messages.

-- Ends the jobs among p_offsets, which belong to p_run. A cancelled job can only become `completed`. One that
-- its parent had stopped is marked again when it ends, so that `force` allows only one run.
CREATE OR REPLACE FUNCTION queen._finish_jobs(
    p_run queen.log_runs, p_offsets int8multirange, p_outcome text, p_result bytea, p_encrypted boolean)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_offset  bigint;
    v_repeats boolean;
BEGIN
    FOR v_offset, v_repeats IN
        UPDATE queen.jobs j SET
            outcome = CASE WHEN j.outcome = 'cancelled' AND p_outcome <> 'completed' THEN j.outcome ELSE p_outcome END,
            finished_at = v_now, started_at = least(j.started_at, p_run.first_at, v_now), attempts = p_run.attempts,
            result = p_result, result_encrypted = p_encrypted, history = queen._with_outcome(j),
            attempt_at = nullif(queen._attempt_start(j, p_run), least(j.started_at, p_run.first_at)),
            undone = CASE WHEN j.stopped_by IS NOT NULL THEN true ELSE j.undone END
        WHERE j.partition_id = p_run.partition_id AND j."offset" >= lower(p_offsets) AND j."offset" < upper(p_offsets)
          AND p_offsets @> j."offset"
        RETURNING j."offset", j.output_lease <> p_run.lease
    LOOP
        CONTINUE WHEN v_repeats IS NOT TRUE;
        PERFORM queen._take_over_values(j, p_run) FROM queen._job_at(p_run.partition_id, v_offset) j;
    END LOOP;
END $$;

-- The part of an error that is kept as a message's last one; null if there is none. A postponement has one only
-- with an error type.
CREATE OR REPLACE FUNCTION queen._kept_error(a queen.ack_v2) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN a.status IN ('completed', 'extend') OR a.error = '' THEN NULL
                WHEN a.status NOT IN ('failed', 'retry', 'dlq') AND a.error_type IS NULL THEN NULL
                ELSE queen._shortened_error(a.error) END
$$;

-- A broker without the key must not store plaintext in an encrypted queue.
CREATE OR REPLACE FUNCTION queen._storable_result(p_result bytea, p_encrypted boolean, p_queue_encrypts boolean)
RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_encrypted OR NOT p_queue_encrypts THEN p_result END $$;

-- Records the acks that _ack_runs has applied. The arrays are parallel.
CREATE OR REPLACE FUNCTION queen._record_job_acks(
    p_queue queen.queues, p_acks queen.ack_v2[], p_offsets bigint[], p_outcomes text[], p_runs queen.log_runs[])
RETURNS void
LANGUAGE plpgsql SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    v_ack       queen.ack_v2;
    v_n         integer := 0;
    v_has_error boolean;
BEGIN
    FOREACH v_ack IN ARRAY p_acks LOOP
        v_n := v_n + 1;
        CONTINUE WHEN p_outcomes[v_n] NOT IN ('applied', 'filed', 'dropped', 'withdrawn');
        v_has_error := queen._kept_error(v_ack) IS NOT NULL
                       OR v_ack.error_type IS NOT NULL AND v_ack.status <> 'completed';
        IF v_has_error THEN
            UPDATE queen.jobs j SET
                history = queen._with_failure(j, p_runs[v_n], v_ack, true), attempt_at = NULL,
                task = coalesce(j.task, v_ack.task), error_type = v_ack.error_type, failing_step = NULL,
                errors = jsonb_path_query_array(coalesce(j.errors, '[]') || jsonb_strip_nulls(jsonb_build_object(
                    'at', queen._iso_ms(queen._clock()),
                    'attempt', (p_runs[v_n]).attempts + coalesce(j.earlier_attempts, 0), 'step', j.failing_step,
                    'error', coalesce(queen._kept_error(v_ack), v_ack.error_type), 'errorType', v_ack.error_type)),
                    '$[last - 9 to last]')
            WHERE j.partition_id = v_ack.partition_id AND j."offset" = p_offsets[v_n];
        ELSIF v_ack.status IN ('failed', 'retry', 'dlq') THEN
            UPDATE queen.jobs j SET history = queen._with_failure(j, p_runs[v_n], v_ack, false), attempt_at = NULL
            WHERE j.partition_id = v_ack.partition_id AND j."offset" = p_offsets[v_n];
        END IF;
        CONTINUE WHEN p_outcomes[v_n] = 'applied' AND v_ack.status <> 'completed';
        PERFORM queen._finish_jobs(
            p_runs[v_n], queen._span(p_offsets[v_n], p_offsets[v_n]),
            CASE WHEN v_ack.status <> 'completed' OR v_ack.redriven THEN 'dead' ELSE 'completed' END,
            queen._storable_result(v_ack.result, v_ack.encrypted, p_queue.encryption_enabled), v_ack.encrypted);
    END LOOP;
END $$;

-- Ends the job of a locked timer that will not fire.
CREATE OR REPLACE FUNCTION queen._end_scheduled_job(p_tenant uuid, p_queue text, p_key text, p_id text, p_outcome text)
RETURNS void
LANGUAGE plpgsql STRICT AS $$
BEGIN
    UPDATE queen.jobs j SET outcome = p_outcome, finished_at = queen._clock()
    FROM queen._find_job(p_tenant, p_queue COLLATE "default", p_id) f
    WHERE j.queue_id = f.queue_id AND j.job_id = f.job_id AND j.timer_key = p_key COLLATE "C" AND j.outcome IS NULL;
END $$;

-- The messages among p_offsets whose jobs have gone on elsewhere. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._moved_among(p_pid uuid, p_offsets int8multirange) RETURNS TABLE (pos bigint)
LANGUAGE sql STABLE AS $$
    SELECT w."offset" FROM unnest(p_offsets) r,
         LATERAL (SELECT w."offset" FROM queen.log_withdrawn w
                  WHERE w.partition_id = p_pid AND w."offset" >= lower(r) AND w."offset" < upper(r)
                    AND w.moved OFFSET 0) w
$$;

-- Keeps stored messages from counting as completed. With p_moved, they do not count at all, and a seek skips them.
CREATE OR REPLACE FUNCTION queen._record_withdrawn(p_pid uuid, p_offsets bigint[], p_moved boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.log_withdrawn
    SELECT p_pid, o, p_moved FROM unnest(p_offsets) o
    WHERE o >= (SELECT p.log_start FROM queen.log_partitions p WHERE p.id = p_pid LIMIT 1)
    ON CONFLICT (partition_id, "offset") DO UPDATE SET moved = excluded.moved;
END $$;

-- Takes out of a locked cursor a message whose job has gone on as a timer.
CREATE OR REPLACE FUNCTION queen._leave_message(p_cursor queen.log_consumers, p_offset bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._skip_runs(p_cursor, queen._span(p_offset, p_offset), false, queen._clock());
    PERFORM queen._record_withdrawn(p_cursor.partition_id, ARRAY[p_offset], true);
END $$;

-- A report calls this for every partition. If few of them have rows here, each would otherwise get a plan of its own.
CREATE OR REPLACE FUNCTION queen._count_withdrawn(p_pid uuid, p_moved boolean) RETURNS bigint
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT count(*) FROM queen.log_withdrawn w WHERE w.partition_id = p_pid AND w.moved = p_moved);
END $$;

-- The number of a partition's stored messages that have moved, or else were cancelled. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._withdrawn_count(p_pid uuid, p_has_jobs boolean, p_moved boolean) RETURNS bigint
LANGUAGE sql STABLE AS $$ SELECT CASE WHEN p_has_jobs THEN queen._count_withdrawn(p_pid, p_moved) ELSE 0 END $$;

-- Makes the timer of a suspended job, or a parked call, due. It may run against the lock order, so it never waits.
CREATE OR REPLACE FUNCTION queen._make_due(p_qid uuid, p_key text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_at record;
BEGIN
    SELECT (SELECT l.ctid FROM queen.log_timers l
            WHERE (l.tenant_id, l.queue, l.timer_key) = (t.tenant_id, t.queue, t.timer_key)
            FOR UPDATE SKIP LOCKED) AS tid
    INTO v_at FROM queen.queues q,
         LATERAL (SELECT t.tenant_id, t.queue, t.timer_key FROM queen.log_timers t
                  WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.timer_key = p_key COLLATE "C"
                  OFFSET 0) t
    WHERE q.id = p_qid;
    IF FOUND AND v_at.tid IS NULL THEN
        INSERT INTO queen.job_checks VALUES (queen._clock() + interval '20 ms', gen_random_uuid(), false, p_qid, NULL,
                                             p_key);
    ELSIF FOUND THEN
        UPDATE queen.log_timers t SET deliver_at = least(t.deliver_at, queen._clock()), claimed_until = NULL,
            parked = NULL
        WHERE t.ctid = v_at.tid AND t.claim_token IS NULL AND (t.parked OR t.latest_at IS NULL);
    END IF;
END $$;
