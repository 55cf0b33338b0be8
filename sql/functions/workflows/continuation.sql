-- A continuation starts the handler of a job again, with a new payload and no steps. It is a suspension that forgets
-- the steps and counts a restart, so the job stays the same and enters its queue behind the others.

-- What a job waits for while the children of its last run stop.
CREATE OR REPLACE FUNCTION queen._continuation_wait() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '$continue' $$;

-- Deletes the records of a run, apart from its progress, its messages and its untaken signals. Its owned children stop,
-- unless they have completed. The others go on alone.
CREATE OR REPLACE FUNCTION queen._forget_run(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    c_fold CONSTANT integer := 32;  -- read messages; each fold rewrites up to 16 kB of ids
    v_won  text[];
BEGIN
    PERFORM queen._give_up_child(j.run_id, NULL);
    WITH lists AS (
        UPDATE queen.job_steps s SET ownership = CASE WHEN queen._is_stopping(j.run_id, s.name) THEN 'given_up' END
        WHERE s.run_id = j.run_id AND s.list IS NOT NULL RETURNING s.name, s.started, s.has_won)
    SELECT array_agg(l.name) INTO v_won FROM lists l WHERE l.started IS NOT NULL OR l.has_won;
    PERFORM queen._remember_read_messages(j) FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.kind = 'read'
    HAVING count(*) >= c_fold;
    -- The next run may reuse the name of the wait that has read a message, and must not release that message.
    UPDATE queen.job_steps s SET parent = NULL WHERE s.run_id = j.run_id AND s.kind = 'read' AND s.parent IS NOT NULL;
    PERFORM queen._delete_steps(j, ARRAY(
        SELECT s.name FROM queen.job_steps s
        WHERE s.run_id = j.run_id AND (queen._is_step_name(s.name) OR s.kind = 'interrupted')
        UNION
        SELECT f.name FROM unnest(queen._fan_outs(j.run_id)) f));
    UPDATE queen.job_steps s SET has_won = true WHERE s.run_id = j.run_id AND s.name = ANY (v_won);
END $$;

-- _apply_step_request for the kind continue. w.value is the stored form of the new payload.
CREATE OR REPLACE FUNCTION queen._continue_job(
    p_cursor queen.log_consumers, q queen.queues, p_partition text, j queen.jobs, p_run queen.log_runs,
    w queen.step_request_v2, OUT o_status text, OUT o_error text)
LANGUAGE plpgsql AS $$
DECLARE
    v_stops boolean;
BEGIN
    o_error := CASE WHEN p_cursor.shared AND q.ordering = 'none' THEN queen._plaintext_error(q, w.encrypted)
                    ELSE 'continuing needs a queue with ordering none' END;
    o_status := CASE WHEN o_error IS NULL THEN 'suspended' ELSE 'rejected' END;
    IF o_error IS NOT NULL THEN
        RETURN;
    END IF;
    j := queen._end_run_values(queen._with_run(j));
    PERFORM queen._forget_run(j);
    v_stops := queen._is_stopping(j.run_id, NULL);
    w.wait_ms := CASE WHEN NOT v_stops THEN 0 END;
    j.priority := coalesce(j.first_priority, j.priority);
    PERFORM queen._suspend_job(p_cursor, q, p_partition, j, p_run, w, '{}');
    UPDATE queen.jobs k SET
        waits_for = CASE WHEN v_stops THEN queen._continuation_wait() END,
        earlier_runs = coalesce(k.earlier_runs, 0) + 1, restarts = coalesce(k.restarts, 0) + 1, forgotten = NULL,
        earlier_failures = NULL, failing_step = NULL,
        output_lease = NULL, output_steps = NULL, output_from = j.output_from, output_kept = j.output_kept
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
    PERFORM queen._note_progress(q.id, coalesce(j.task, ''), queen._clock() - p_run.charged_at, queen._clock());
END $$;

-- Whether the broker must encrypt the payload with which a job of this partition continues.
CREATE OR REPLACE FUNCTION queen.is_partition_encrypted_v1(p_tenant uuid, p_pid uuid) RETURNS boolean
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT EXISTS (SELECT FROM queen._partition_names(p_pid) k
                   WHERE k.tenant_id = p_tenant AND (queen._queue(p_tenant, k.queue)).encryption_enabled)
$$;
