-- Messages to a job. They are stored like signals, but a topic can have many, and each ends one wait.

-- A message without an id gets a new one.
CREATE OR REPLACE FUNCTION queen._message_key(p_id text) RETURNS text
LANGUAGE sql AS $$ SELECT chr(3) || coalesce(p_id, gen_random_uuid()::text) $$;

-- Names a topic in the `awaits` of a suspended job.
CREATE OR REPLACE FUNCTION queen._topic_key(p_topic text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT chr(4) || p_topic $$;

-- Is among the `awaits` of a suspended job whose messages are left to its worker. No topic is empty.
CREATE OR REPLACE FUNCTION queen._deferral_key() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._topic_key('') $$;

-- Whether a job has woken from a suspension that leaves its messages to its worker. That wake has taken none.
CREATE OR REPLACE FUNCTION queen._has_deferred_wake(j queen.jobs) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT j.last_waits IS NOT NULL AND j.awaits IS NULL $$;

-- Whether a job is suspended at one receive, and at no other wait or step.
CREATE OR REPLACE FUNCTION queen._awaits_only_messages(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN (SELECT count(*) FILTER (WHERE queen._is_step_name(k)) = 1 AND bool_or(k = queen._deferral_key())
            FROM unnest(j.awaits) k) IS TRUE;
END $$;

-- The oldest unread message of some topics. It leaves a topic to any pending wait among p_newer that has it too.
CREATE OR REPLACE FUNCTION queen._next_message(p_uid uuid, p_topics text[], p_newer text[])
RETURNS SETOF queen.job_steps
LANGUAGE plpgsql STABLE STRICT ROWS 1 AS $$
DECLARE
    v_topics text[] := ARRAY(SELECT unnest(p_topics)
                             EXCEPT
                             SELECT unnest(s.topics) FROM queen.job_steps s
                             WHERE s.run_id = p_uid AND s.kind = 'wait' AND s.name = ANY (p_newer));
BEGIN
    RETURN QUERY SELECT * FROM queen.job_steps m
                 WHERE m.run_id = p_uid AND m.kind = 'unread' AND m.topic = ANY (v_topics) ORDER BY m.place LIMIT 1;
END $$;

-- Deletes the entry of a wait that has taken a signal or a message, so that another wait can take that.
CREATE OR REPLACE FUNCTION queen._release_wait(p_uid uuid, p_name text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_wait queen.job_steps := (SELECT s FROM queen._step(p_uid, p_name) s);
BEGIN
    UPDATE queen.job_steps m SET kind = 'unread', value = v_wait.value, encrypted = v_wait.encrypted, parent = NULL
    WHERE m.run_id = p_uid AND v_wait.kind = 'message' AND m.name = (  -- a forgotten wait has had the older ones
        SELECT r.name FROM queen.job_steps r WHERE r.run_id = p_uid AND r.kind = 'read' AND r.parent = p_name
        ORDER BY r.place DESC LIMIT 1);
    IF FOUND OR v_wait.kind = 'signal' THEN
        DELETE FROM queen.job_steps s WHERE s.run_id = p_uid AND s.name = v_wait.name;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION queen._knows_message(j queen.jobs, p_key text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._step(j.run_id, p_key))
           OR EXISTS (SELECT FROM queen.mailboxes m
                      WHERE m.run_id = j.run_id AND queen._message_hash(p_key) = ANY (m.read_ids));
END $$;

-- Why a job that may receive messages cannot get another; null if it can.
CREATE OR REPLACE FUNCTION queen._message_error(q queen.queues, j queen.jobs, p_encrypted boolean) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN NOT queen._is_full(j) THEN queen._plaintext_error(q, p_encrypted)
                WHEN num_nonnulls(j.is_entity, j.earlier_runs) = 0
                THEN 'a job can have at most 1000 signals and messages'
                ELSE 'a job can have at most 1000 signals and unread messages' END
$$;

-- Stores a message, which wakes a job that waits for its topic.
--
-- The first unread one of another topic also wakes a job that only receives, because the code that is deployed now may
-- receive that topic. A job with other waits keeps its timer, which must end those on time. So does a job in a queue
-- whose messages expire, because it could expire once it is awake.
CREATE OR REPLACE FUNCTION queen._add_message(
    j queen.jobs, p_topic text, p_key text, p_value bytea, p_encrypted boolean)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_place    integer;
    v_is_first boolean;
BEGIN
    SELECT coalesce(max(s.place), 0) + 1, bool_or(s.kind = 'unread' AND s.topic = p_topic) IS NOT TRUE
    INTO v_place, v_is_first FROM queen.job_steps s WHERE s.run_id = j.run_id;
    INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, topic, place)
    VALUES (j.run_id, queen._clock(), p_encrypted, p_key, 'unread', p_value, p_topic, v_place);
    IF queen._is_awaited(j, queen._topic_key(p_topic))
       OR v_is_first AND queen._awaits_only_messages(j)
          AND (SELECT queen._lifetime(q) IS NULL FROM queen.queues q WHERE q.id = j.queue_id) THEN
        PERFORM queen._make_due(j.queue_id, j.timer_key);
    END IF;
END $$;

-- Appends a message, unless the job has one with this id. The result is like that of signal_job_v1.
CREATE OR REPLACE FUNCTION queen.send_to_job_v1(
    p_tenant uuid, p_queue text, p_id text, p_topic text, p_message_id text, p_value bytea, p_encrypted boolean)
RETURNS TABLE (stored boolean, error text)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_job   queen.jobs := (queen._lock_jobs(v_queue, ARRAY[p_id]))[1];
    v_state text := (queen._job_status(v_job)).state;
    v_key   text := queen._message_key(p_message_id);
BEGIN
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    IF v_job.job_id IS NULL THEN
        RETURN;
    END IF;
    stored := NOT queen._knows_message(v_job, v_key);
    error := CASE WHEN NOT stored THEN NULL
                  WHEN NOT queen._is_unfinished(v_state) THEN format('a job that is %s cannot get a message', v_state)
                  ELSE queen._message_error(v_queue, v_job, p_encrypted) END;
    stored := stored AND error IS NULL;
    IF stored THEN
        UPDATE queen.mailboxes m SET was_active = true WHERE v_job.is_entity AND m.run_id = v_job.run_id;
        PERFORM queen._add_message(queen._with_run(v_job), p_topic, v_key, p_value, p_encrypted);
    END IF;
    RETURN NEXT;
END $$;
