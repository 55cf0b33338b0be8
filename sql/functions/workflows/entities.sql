-- Starts the jobs of entities: for a message, and after a job that has left messages unread. Each is a timer that is
-- due at once, and functions/jobs/entities.sql hands the messages over to it.

-- Sets the timer for a start call, with new ids. Returns false if an unfinished job has the job id.
CREATE OR REPLACE FUNCTION queen._start_entity(p_tenant uuid, o queen.timer_operation_v2) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    o.kind := 'schedule';
    o.message_id := queen._message_id(queen._clock());
    o.transaction_id := o.message_id;
    o.key := queen._frame_timer(o.transaction_id, 0);
    o.delay_us := 0;
    o.payload_zstd := false;
    o.deduplicate := false;
    RETURN (queen._apply_timer(p_tenant, o)).status = 'scheduled';
END $$;

-- The check of a job for which _needs_successor has held. Returns whether it has started another.
CREATE OR REPLACE FUNCTION queen._start_successor(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    q queen.queues := (SELECT n FROM queen.queues n WHERE n.id = j.queue_id);
    o queen.timer_operation_v2;
BEGIN
    PERFORM pg_advisory_xact_lock_shared(queen._lock_number('deletion'), queen._deletion_stripe(q.tenant_id, q.name));
    j := (queen._lock_jobs(q, ARRAY[j.job_id]))[1];
    IF NOT queen._needs_successor(j) THEN
        RETURN false;
    END IF;
    SELECT q.name, j.job_id, m."partition", m.priority, m.task, m.producer_sub, m.payload, m.encrypted
    INTO o.queue, o.job_id, o."partition", o.priority, o.task, o.producer, o.payload, o.encrypted
    FROM queen.mailboxes m WHERE m.run_id = j.run_id;
    RETURN queen._start_entity(q.tenant_id, o);
END $$;

-- Gives back the last message of an entity that has just been cancelled or removed, unless the job has been delivered
-- since. In schema 12, a wait took its message when the job woke, so no handler may have seen that message.
CREATE OR REPLACE FUNCTION queen._return_unseen_message(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF j.started_at IS NOT NULL AND ((queen._job_status(j)).run).first_at IS NULL THEN
        PERFORM queen._release_wait(j.run_id, s.name) FROM queen.job_steps s
        WHERE s.run_id = j.run_id AND s.kind = 'message'
          AND s.at = (SELECT max(l.at) FROM queen.job_steps l
                      WHERE l.run_id = j.run_id AND queen._is_step_name(l.name));
    END IF;
END $$;

-- Whether a job can yet receive a message. A dead one does so after its retry.
CREATE OR REPLACE FUNCTION queen._may_receive(j queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT queen._is_unfinished((queen._job_status(j)).state)
           OR queen._dead_letter_of(j) IS NOT NULL AND NOT queen._stays_dead(j.outcome, j.stays_dead, j.parent_run)
$$;

-- Like send_to_job_v1, but starts the job p_start unless one with its id may receive the message. It creates a missing
-- queue.
CREATE OR REPLACE FUNCTION queen.send_or_start_v1(
    p_tenant uuid, p_start queen.timer_operation_v2, p_topic text, p_message_id text, p_value bytea,
    p_encrypted boolean, OUT stored boolean, OUT error text, OUT started boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET lock_timeout = '5s' AS $$
DECLARE
    v_key  text := queen._message_key(p_message_id);
    q      queen.queues;
    j      queen.jobs;
BEGIN
    PERFORM pg_advisory_xact_lock_shared(queen._lock_number('deletion'),
                                         queen._deletion_stripe(p_tenant, p_start.queue));
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    q := queen._queue(p_tenant, p_start.queue);
    IF q.id IS NULL THEN
        PERFORM queen._reject_deleted(p_tenant, ARRAY[p_start.queue]);
        PERFORM queen.declare_queue_v1(p_tenant, p_start.queue, '{"ordering": "none"}', NULL);
        q := queen._queue(p_tenant, p_start.queue);
    END IF;
    j := (queen._lock_jobs(q, ARRAY[p_start.job_id]))[1];
    started := NOT queen._may_receive(j);
    j := CASE WHEN NOT started OR queen._hands_over(j, q) THEN j END;
    stored := NOT queen._knows_message(j, v_key);
    j.is_entity := true;
    error := CASE WHEN NOT stored THEN NULL
                  WHEN q.ordering <> 'none' THEN 'a start call needs a queue with ordering none'
                  ELSE queen._message_error(q, j, p_encrypted AND p_start.encrypted) END;
    stored := stored AND error IS NULL;
    started := started AND stored;
    IF NOT stored THEN
        RETURN;
    ELSIF started AND NOT queen._start_entity(p_tenant, p_start) THEN
        RAISE serialization_failure USING MESSAGE = 'another transaction has just started the job';
    END IF;
    UPDATE queen.jobs k SET is_entity = true, run_id = coalesce(k.run_id, gen_random_uuid())
    WHERE k.queue_id = q.id AND k.job_id = p_start.job_id COLLATE "C" AND k.is_entity IS NULL;
    j := (SELECT k FROM queen.jobs k WHERE k.queue_id = q.id AND k.job_id = p_start.job_id COLLATE "C");
    INSERT INTO queen.mailboxes (run_id, queue_id, was_active, "partition", priority, task, producer_sub, payload,
                                 encrypted)
    VALUES (j.run_id, q.id, NOT started, p_start."partition", p_start.priority, p_start.task, p_start.producer,
            p_start.payload, p_start.encrypted)
    ON CONFLICT (run_id) DO UPDATE SET
        was_active = excluded.was_active, "partition" = excluded."partition", priority = excluded.priority,
        task = excluded.task, producer_sub = excluded.producer_sub, payload = excluded.payload,
        encrypted = excluded.encrypted;
    PERFORM queen._add_message(j, p_topic, v_key, p_value, p_encrypted);
    PERFORM queen._review_mailbox(j) WHERE j.outcome IS NOT NULL;
END $$;
