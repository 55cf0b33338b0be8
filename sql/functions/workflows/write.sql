-- What a worker writes for the jobs that it holds. The kinds of request:
--
--   step, failure, abandoned  save an entry of that kind
--   unstorable                the same, for a step whose value cannot be stored
--   interrupted               records that the worker has cut a step off
--   attempt                   records a failed attempt of a step that has its own retries
--   progress                  overwrites the job's progress
--   await                     reaches some waits, and finishes those that can finish
--   suspend                   the same, and suspends the job if none has finished
--   continue                  starts the job's next run; see functions/workflows/continuation.sql
--   fail, forget              name the step at which the attempt fails; `forget` also deletes its saved failure
--   release                   gives back the signal or the message that a wait has taken
--   hook, compensate          start the hooks of a notice; see functions/workflows/compensation.sql

-- The job of a message, if the lease may write its steps. Otherwise o_status is lost, cancelled or rejected.
CREATE OR REPLACE FUNCTION queen._fenced_job(
    p_cursor queen.log_consumers, p_offset bigint, p_lease text,
    OUT o_status text, OUT o_error text, OUT o_job queen.jobs, OUT o_run queen.log_runs)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    o_run := (SELECT r FROM queen._run_at(p_cursor, p_offset) r);
    o_job := (SELECT j FROM queen._job_at(p_cursor.partition_id, p_offset) j);
    o_status := CASE
        WHEN o_run.lease IS DISTINCT FROM p_lease
             OR NOT (p_cursor.shared OR queen._run_is_leased(o_run, queen._clock()))
        THEN 'lost'
        WHEN o_job.outcome = 'cancelled' THEN 'cancelled'
        WHEN queen._shown_job_id(o_job.job_id) IS NULL THEN 'rejected' END;
    o_error := CASE WHEN o_status = 'rejected' THEN 'only a tracked job can have steps' END;
END $$;

-- Writes an entry or an attempt in place of any pending record. An entry is written once: the status is then `exists`,
-- and o_step is that entry.
CREATE OR REPLACE FUNCTION queen._save_step(
    j queen.jobs, w queen.step_request_v2, OUT o_status text, OUT o_error text, OUT o_step queen.job_steps)
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_totals record := queen._step_totals(j.run_id);
BEGIN
    o_step := (SELECT s FROM queen._step(j.run_id, w.name) s);
    o_error := queen._exceeded_limit(v_totals.names + (o_step.name IS NULL)::integer,
                                     v_totals.bytes - coalesce(o_step.bytes, 0) + w.bytes);
    IF w.kind = 'unstorable' AND v_totals.names < 2000 THEN  -- a limit may be the reason for it
        o_error := NULL;
    END IF;
    o_status := CASE WHEN queen._is_entry(o_step.kind) THEN 'exists'
                     WHEN o_error IS NOT NULL THEN 'rejected' ELSE 'saved' END;
    IF o_status <> 'saved' OR w.attempts <= o_step.attempts THEN
        o_error := CASE WHEN o_status = 'rejected' THEN o_error END;
        RETURN;
    ELSIF o_step.name IS NOT NULL THEN
        PERFORM queen._give_up_child(j.run_id, o_step.name) WHERE o_step.ownership = 'owned';
        DELETE FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.name = o_step.name;
        IF o_step.kind = 'list' THEN
            o_step.list := queen._discarded_list();
            PERFORM queen._ask_for_check(j.queue_id, j.run_id, true);
        END IF;
    END IF;
    INSERT INTO queen.job_steps AS s (run_id, at, encrypted, name, kind, value, seq, started_at, deadline, attempts,
                                      bytes, parent, list, started, has_won, ownership, types)
    VALUES (j.run_id, v_now, w.encrypted, w.name, w.kind, w.value,
            CASE WHEN w.kind <> 'attempt' THEN v_totals.seq + 1 END,
            coalesce(o_step.started_at, v_now - w.duration_ms * interval '1 ms'),
            CASE WHEN w.kind = 'attempt' THEN v_now + coalesce(w.wait_ms, 0) * interval '1 ms' END,
            coalesce(w.attempts, o_step.attempts), w.bytes, w.parent, o_step.list, o_step.started, o_step.has_won,
            CASE WHEN o_step.ownership IS NOT NULL THEN 'given_up' END, w.types)
    RETURNING s.name, s.kind, s.seq, s.at, 'null', false
    INTO o_step.name, o_step.kind, o_step.seq, o_step.at, o_step.value, o_step.encrypted;  -- the caller has the value
END $$;

-- The result is like that of _save_step.
CREATE OR REPLACE FUNCTION queen._mark_interrupted(j queen.jobs, p_name text, OUT o_status text, OUT o_error text)
LANGUAGE plpgsql AS $$
BEGIN
    o_error := queen._exceeded_limit((SELECT count(*) + 1 FROM queen.job_steps s
                                      WHERE s.run_id = j.run_id AND s.kind = 'interrupted'), 0);
    INSERT INTO queen.job_steps
    SELECT j.run_id, queen._clock(), false, queen._interruption_key(p_name), 'interrupted', 'null'
    WHERE o_error IS NULL ON CONFLICT DO NOTHING;
    o_status := CASE WHEN FOUND THEN 'saved' WHEN o_error IS NULL THEN 'exists' ELSE 'rejected' END;
END $$;

-- Whether a request is applied although its worker must stop. What a step has done matters to the next attempt until
-- another lease takes the job. It matters to the hook of a dead or cancelled job at any time.
CREATE OR REPLACE FUNCTION queen._is_late_save(j queen.jobs, p_run queen.log_runs, w queen.step_request_v2)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (coalesce(queen._shown_job_id(j.job_id), j.former_id) IS NOT NULL AND CASE
        WHEN w.kind IN ('step', 'unstorable', 'interrupted')
        THEN p_run.lease = w.lease
             OR j.outcome IN ('cancelled', 'dead') AND coalesce(j.started_at, p_run.first_at) IS NOT NULL
        ELSE w.kind IN ('failure', 'abandoned', 'attempt') AND p_run.lease = w.lease END) IS TRUE
$$;

-- Gives a held job all of its retries and deliveries again.
CREATE OR REPLACE FUNCTION queen._renew_job(p_cursor queen.log_consumers, j queen.jobs, p_run queen.log_runs)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._restart_counts(p_cursor, p_run, j."offset");
    UPDATE queen.jobs k SET earlier_attempts = coalesce(k.earlier_attempts, 0) + p_run.attempts - 1,
                            earlier_failures = NULL, attempt_at = queen._attempt_start(k, p_run)
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
END $$;

-- Applies one request under the lock of its cursor. The statuses are those of _fenced_job, _start_hook and these:
--
--   saved      it is done, and o_records has the new entry's number, or the records of the waits
--   exists     the entry was written before, and is in o_records
--   suspended  the job waits
--
-- With `rejected`, o_name may name the wait at fault.
CREATE OR REPLACE FUNCTION queen._apply_step_request(
    p_cursor queen.log_consumers, q queen.queues, p_partition text, w queen.step_request_v2,
    OUT o_status text, OUT o_error text, OUT o_name text, OUT o_records queen.step_record_v2[])
LANGUAGE plpgsql AS $$
DECLARE
    v_held record := queen._fenced_job(p_cursor, w."offset", w.lease);
    v_job  queen.jobs := v_held.o_job;
    v_done record;
BEGIN
    o_status := v_held.o_status;
    o_error := v_held.o_error;
    IF v_job.output_lease <> w.lease AND (v_held.o_run).lease = w.lease THEN
        v_job := queen._take_over_values(v_job, v_held.o_run);
    END IF;
    IF o_status IS NOT NULL THEN
        IF v_job.outcome = 'dead' THEN  -- a retry takes no cursor, and must see the notice that a late save causes
            SELECT * INTO v_job FROM queen.jobs j
            WHERE j.partition_id = w.partition_id AND j."offset" = w."offset" FOR UPDATE;
        END IF;
        IF NOT queen._is_late_save(v_job, v_held.o_run, w) THEN
            RETURN;
        END IF;
    ELSIF w.kind IN ('hook', 'compensate') THEN
        SELECT * INTO o_status, o_error FROM queen._start_hook(q, v_job, w.name, w.kind = 'compensate');
        RETURN;
    ELSIF w.kind IN ('await', 'suspend') THEN
        SELECT * INTO o_status, o_error, o_name, o_records
        FROM queen._await(p_cursor, q, p_partition, v_job, v_held.o_run, w);
        RETURN;
    ELSIF w.kind = 'continue' THEN
        SELECT * INTO o_status, o_error FROM queen._continue_job(p_cursor, q, p_partition, v_job, v_held.o_run, w);
        RETURN;
    END IF;
    o_status := 'saved';
    IF w.kind = 'unstorable' AND q.encryption_enabled AND NOT w.encrypted THEN
        w.value := '{"message": "the broker has no encryption key"}';
    END IF;
    IF w.kind IN ('fail', 'forget') THEN
        UPDATE queen.jobs j SET failing_step = w.name WHERE j.queue_id = v_job.queue_id AND j.job_id = v_job.job_id;
        DELETE FROM queen.job_steps s
        WHERE s.run_id = v_job.run_id AND s.name = w.name COLLATE "C" AND s.list IS NULL
          AND (s.kind = 'attempt' OR w.kind = 'forget' AND s.kind IN ('failure', 'abandoned'));
    ELSIF w.kind = 'release' THEN
        PERFORM queen._release_wait(v_job.run_id, w.name);
    ELSIF w.kind = 'interrupted' THEN
        SELECT * INTO o_status, o_error FROM queen._mark_interrupted(queen._with_run(v_job), w.name);
    ELSIF queen._plaintext_error(q, w.encrypted) IS NOT NULL AND w.kind <> 'unstorable' THEN
        o_status := 'rejected';
        o_error := queen._plaintext_error(q, w.encrypted);
    ELSIF w.kind = 'progress' THEN
        v_job := queen._with_run(v_job);
        INSERT INTO queen.job_steps VALUES (v_job.run_id, queen._clock(), w.encrypted, '', w.kind, w.value)
        ON CONFLICT (run_id, name) DO UPDATE SET at = excluded.at, encrypted = excluded.encrypted,
            value = excluded.value;
    ELSE
        v_done := queen._save_step(queen._with_run(v_job), w);
        o_status := v_done.o_status;
        o_error := v_done.o_error;
        o_records := ARRAY[queen._step_record(v_done.o_step, NULL)];
        IF w.renews AND o_status = 'saved' AND w.kind <> 'attempt' AND v_held.o_status IS NULL
           AND ((v_held.o_run).attempts > 1 OR v_job.earlier_failures > 0) THEN
            PERFORM queen._renew_job(p_cursor, v_job, v_held.o_run);
        END IF;
    END IF;
    IF v_held.o_status IS NULL AND o_status = 'saved' AND w.kind IN ('step', 'progress') THEN
        PERFORM queen._note_progress(q.id, coalesce(v_job.task, ''), NULL, queen._clock());
    ELSIF v_held.o_status IS NOT NULL THEN
        PERFORM queen._notify_again(q, w.partition_id, w."offset")
        WHERE o_status = 'saved' AND v_job.outcome IN ('cancelled', 'dead');
        o_records := CASE WHEN o_status <> 'rejected' THEN o_records END;
        o_status := CASE WHEN (v_held.o_run).state IS NULL AND v_job.outcome = 'cancelled' THEN 'cancelled'
                         ELSE v_held.o_status END;
    END IF;
END $$;

-- Whether a request of this kind may turn its job into a timer. The broker then sends the job's message with it.
CREATE OR REPLACE FUNCTION queen._may_suspend(p_kind text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_kind IN ('suspend', 'continue') $$;

-- Returns a row for each request, with its position. `ack` is set for one that has ended the delivery of its message.
CREATE OR REPLACE FUNCTION queen.write_steps_v3(p_tenant uuid, p_requests queen.step_request_v2[])
RETURNS TABLE (n integer, status text, error text, name text, records queen.step_record_v2[], ack queen.ack_result)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_partition  record;
    v_at         record;
    v_has_cursor boolean;  -- whether v_at has the partition's current cursor
    v_done       record;
    v_request    queen.step_request_v2;
BEGIN
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    -- A suspension sets a timer, which the deletion of its queue must not miss.
    IF cardinality(p_requests) > 1 OR queen._may_suspend((p_requests[1]).kind) THEN
        PERFORM pg_advisory_xact_lock_shared(queen._lock_number('deletion'), s.stripe)
        FROM (SELECT DISTINCT queen._deletion_stripe(p_tenant, k.queue) AS stripe
              FROM (SELECT DISTINCT w.partition_id FROM unnest(p_requests) w WHERE queen._may_suspend(w.kind)) w,
                   queen._partition_names(w.partition_id) k ORDER BY 1) s;
    END IF;
    FOR v_partition IN SELECT w.partition_id AS id, array_agg(w.ordinality::integer ORDER BY w.ordinality) AS requests
                       FROM unnest(p_requests) WITH ORDINALITY w GROUP BY 1 ORDER BY 1
    LOOP
        v_has_cursor := false;
        FOREACH n IN ARRAY v_partition.requests LOOP
            IF NOT v_has_cursor THEN
                v_at := queen._lock_for_ack(p_tenant, v_partition.id, queen._queue_mode(), false);
            END IF;
            v_request := p_requests[n];
            v_done := queen._apply_step_request(v_at.cursor, v_at.settings, v_at.partition, v_request);
            status := v_done.o_status;
            error := v_done.o_error;
            name := v_done.o_name;
            records := CASE WHEN status IN ('saved', 'exists', 'suspended', 'cancelled') THEN v_done.o_records END;
            ack := NULL;
            IF status = 'suspended' THEN
                ack := queen._new_ack_result(
                    n, v_at.queue, v_at.partition,
                    p_freed => (v_at.cursor).full_until IS NOT NULL OR (v_at.settings).max_running > 0,
                    p_covered => (v_at.cursor).full_until IS NULL,
                    p_released => NOT EXISTS (SELECT
                                              FROM queen._runs_of(v_request.lease, v_partition.id,
                                                                  queen._queue_mode())));
            END IF;
            v_has_cursor := status <> 'suspended';
            RETURN NEXT;
        END LOOP;
    END LOOP;
END $$;

-- The names under which the broker counts a failed attempt of a step.
CREATE OR REPLACE FUNCTION queen.task_of_job_v1(p_pid uuid, p_offset bigint) RETURNS TABLE (queue text, task text)
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT (SELECT q.name FROM queen.queues q WHERE q.id = j.queue_id), j.task
    FROM queen._job_at(p_pid, p_offset) j WHERE j.task IS NOT NULL
$$;
