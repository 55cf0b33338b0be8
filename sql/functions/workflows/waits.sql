-- Waits, signals and suspension.
--
-- Each signal, message, deadline and end of a join is an event with a stored time. Waits finish in the order of those
-- times, so a job that waits for a worker sees the same as one that has one.
--
-- A wait is finished only for the holder of its job, or when the job resumes. The numbers of the entries are therefore
-- the order in which the handler sees them. Where it can, a job leaves a message to its holder, because only that knows
-- the topics of the code that is deployed.
--
-- A suspended job is a timer that is due at its first deadline, so it holds back neither a cursor nor retention. A
-- signal, a message or the last child makes that timer due.

CREATE OR REPLACE FUNCTION queen._default_wait() RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT interval '2160 hours' $$;

-- Ten years of 366 days. core/broker/workflows/steps.hpp has the same.
CREATE OR REPLACE FUNCTION queen._longest_wait() RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT interval '87840 hours' $$;

-- Records the waits that a job reaches for the first time, which fixes their deadlines. If one of them is invalid, it
-- records none, and returns the error and that wait.
CREATE OR REPLACE FUNCTION queen._reach_waits(p_uid uuid, p_waits queen.step_wait[], OUT o_error text, OUT o_name text)
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_new   queen.step_wait[] := ARRAY(
        SELECT DISTINCT ON (w.name) w FROM unnest(p_waits) w
        WHERE (SELECT true FROM queen._step(p_uid, w.name) s WHERE s.kind <> 'attempt') IS NULL);
    v_names bigint;
    v_taken text[];
BEGIN
    IF v_new = '{}' THEN
        RETURN;
    END IF;
    SELECT count(*) FILTER (WHERE queen._is_step_name(s.name)),
           coalesce(array_agg(s.signal) FILTER (WHERE s.signal > ''), '{}')
    INTO v_names, v_taken FROM queen.job_steps s WHERE s.run_id = p_uid AND s.name > '';
    SELECT e.error, w.name INTO o_error, o_name
    FROM unnest(v_new) WITH ORDINALITY w, LATERAL (SELECT CASE
        WHEN w.kind IN ('join', 'stop') AND queen._children_created(p_uid, w.name) = 0 THEN 'the step has no children'
        WHEN w.kind = 'wait' AND w.signals && v_taken
        THEN format('an earlier wait has taken the signal %s; use messages for an event that repeats',
                    (SELECT min(s) FROM unnest(w.signals) s WHERE s = ANY (v_taken)))
        WHEN w.until > v_now + queen._longest_wait() THEN 'a wait can last at most ten years'
        ELSE queen._exceeded_limit(v_names + w.ordinality, 0) END AS error) e
    WHERE e.error IS NOT NULL LIMIT 1;
    IF FOUND THEN
        RETURN;
    END IF;
    DELETE FROM queen.job_steps s USING unnest(v_new) w WHERE s.run_id = p_uid AND s.name = w.name COLLATE "C";
    INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, started_at, deadline, parent, signals,
                                 topics, sleeps, started)
    SELECT p_uid, v_now, false, w.name, CASE WHEN w.kind IN ('join', 'stop') THEN 'join' ELSE 'wait' END, 'null', v_now,
           greatest(coalesce(w.until, v_now + w.wait_ms * interval '1 ms', v_now + queen._default_wait()), v_now),
           w.parent, CASE WHEN w.kind IN ('wait', 'sleep') AND NOT w.signals && v_taken THEN w.signals END,
           CASE WHEN w.kind = 'receive' THEN w.signals END, w.kind = 'sleep',
           CASE WHEN w.kind IN ('join', 'stop') THEN queen._children_created(p_uid, w.name) END
    FROM unnest(v_new) w;
END $$;

-- Adds the current topics to the receives that a job reaches again. Their old topics stay, because the senders of those
-- may not have changed.
CREATE OR REPLACE FUNCTION queen._add_topics(p_uid uuid, p_waits queen.step_wait[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_wait queen.step_wait;
BEGIN
    FOREACH v_wait IN ARRAY p_waits LOOP
        CONTINUE WHEN v_wait.kind <> 'receive';
        UPDATE queen.job_steps s
        SET topics = s.topics || ARRAY(SELECT t FROM unnest(v_wait.signals) t WHERE t <> ALL (s.topics))
        WHERE s.run_id = p_uid AND s.name = v_wait.name COLLATE "C" AND s.kind = 'wait'
          AND NOT s.topics @> v_wait.signals;
    END LOOP;
END $$;

-- Returns when a job has woken for a receive that p_names lacks, but only once for each wake, because a deploy may have
-- removed that receive. A replay that reaches it a moment after the job's other waits thus still gets its message first.
--
-- That protects the receive only from the other waits of its suspension, and only until one of them has finished.
CREATE OR REPLACE FUNCTION queen._pass_over_receives(j queen.jobs, p_names text[]) RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_woke_at timestamptz;
BEGIN
    IF (p_names && j.last_waits AND NOT p_names @> j.last_waits) IS NOT TRUE THEN
        RETURN NULL;
    END IF;
    WITH missing AS (
        UPDATE queen.job_steps s SET passed_over = true
        WHERE s.run_id = j.run_id AND s.kind = 'wait' AND NOT s.passed_over
          AND s.name = ANY (j.last_waits) AND s.name <> ALL (p_names)
        RETURNING s.woke_at)
    SELECT min(m.woke_at) INTO v_woke_at FROM missing m WHERE NOT EXISTS (
        SELECT FROM queen.job_steps s
        WHERE s.run_id = j.run_id AND s.name = ANY (j.last_waits) AND queen._is_entry(s.kind));
    RETURN v_woke_at;
END $$;

-- The time of the oldest signal or message that no wait has taken.
CREATE OR REPLACE FUNCTION queen._first_untaken(p_uid uuid) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT coalesce(min(e.at), 'infinity') FROM queen.job_steps e
            WHERE e.run_id = p_uid AND (e.kind = 'unread' OR e.kind = 'sent' AND substr(e.name, 2) NOT IN (
                SELECT s.signal FROM queen.job_steps s WHERE s.run_id = p_uid AND s.signal IS NOT NULL)));
END $$;

-- Turns the named waits into entries, in the order of their events. It leaves out the events after p_woke_at.
--
-- The handler may react to an entry by leaving a wait or by reaching a new one. A signal or a message therefore
-- finishes alone, nothing else passes one that is untaken, and nothing finishes if one of the waits has already.
--
-- A message or a join after its wait's deadline is too late. A signal is not, because its sender was told that it is
-- stored. Nor are the completed children of a join that would have cancelled them, because a fallback must not follow.
CREATE OR REPLACE FUNCTION queen._finish_waits(p_uid uuid, p_names text[], p_woke_at timestamptz DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_untaken timestamptz;
    v_seq     integer;
    v_wait    record;
BEGIN
    IF EXISTS (SELECT FROM unnest(p_names) n, LATERAL (SELECT s.kind FROM queen._step(p_uid, n) s OFFSET 0) s
               WHERE queen._is_entry(s.kind)) THEN
        RETURN;
    END IF;
    FOR v_wait IN
        SELECT s.name, g.signal, coalesce(g.value, m.value) AS value, coalesce(g.encrypted, m.encrypted) AS encrypted,
               c.at AS joined_at, s.expired, s.ownership, m.name AS message, m.topic,
               CASE WHEN s.expired THEN s.deadline - queen._default_wait() ELSE s.deadline END AS first_deadline,
               coalesce(g.at, m.at, c.at, s.deadline) AS event_at
        FROM (SELECT u.name, min(u.n) AS n FROM unnest(p_names) WITH ORDINALITY AS u (name, n) GROUP BY 1) u
        CROSS JOIN LATERAL (SELECT * FROM queen._step(p_uid, u.name) s WHERE s.kind IN ('wait', 'join') OFFSET 0) s
        LEFT JOIN LATERAL (SELECT n AS signal, g.at, g.value, g.encrypted
                           FROM unnest(s.signals) n,
                                LATERAL (SELECT * FROM queen._step(p_uid, queen._signal_key(n)) OFFSET 0) g
                           ORDER BY g.at LIMIT 1) g ON true
        LEFT JOIN LATERAL queen._next_message(p_uid, s.topics, array_remove(p_names[u.n:], u.name)) m
            ON m.at <= s.deadline
        LEFT JOIN LATERAL (SELECT CASE WHEN (s.expired OR s.ownership = 'given_up')
                                            AND queen._is_stopping(p_uid, s.name) THEN NULL
                                       WHEN s.kind = 'join' THEN queen._join_time(s) END AS at
                           OFFSET 0) c ON c.at <= s.deadline OR s.expired IS NOT NULL
        WHERE num_nonnulls(g.signal, m.name, c.at) > 0 OR s.deadline <= v_now
        ORDER BY event_at, m.place, u.n
    LOOP
        EXIT WHEN v_wait.event_at > p_woke_at;
        IF v_seq IS NOT NULL THEN
            v_untaken := coalesce(v_untaken, queen._first_untaken(p_uid));
            EXIT WHEN v_wait.event_at >= v_untaken;
        END IF;
        IF v_wait.message IS NOT NULL THEN  -- the row stays, so that a resend is recognized
            UPDATE queen.job_steps m SET kind = 'read', value = 'null', encrypted = false, parent = v_wait.name
            WHERE m.run_id = p_uid AND m.name = v_wait.message;
        ELSIF NOT v_wait.expired AND v_wait.joined_at IS NULL THEN
            PERFORM queen._expire_join(p_uid, v_wait.name);
            CONTINUE;
        ELSIF v_wait.ownership = 'owned' THEN
            -- The job must not see the error of its child before that has stopped. A check may have begun the stop.
            CONTINUE WHEN queen._give_up_child(p_uid, v_wait.name) OR queen._is_stopping(p_uid, v_wait.name);
        END IF;
        IF v_wait.joined_at IS NOT NULL THEN
            v_wait.value := queen._join_value(p_uid, v_wait.name, v_wait.expired,
                                              v_wait.joined_at > v_wait.first_deadline);
        END IF;
        v_seq := coalesce(v_seq, (queen._step_totals(p_uid)).seq) + 1;
        UPDATE queen.job_steps s SET
            kind = CASE WHEN v_wait.signal IS NOT NULL THEN 'signal' WHEN v_wait.message IS NOT NULL THEN 'message'
                        WHEN v_wait.value IS NOT NULL THEN 'children' ELSE 'timeout' END,
            seq = v_seq, at = v_now, signal = v_wait.signal, topic = v_wait.topic, encrypted = v_wait.encrypted IS TRUE,
            value = coalesce(v_wait.value, 'null'), expired = CASE WHEN s.expired IS NOT NULL THEN false END,
            deadline = v_wait.first_deadline
        WHERE s.run_id = p_uid AND s.name = v_wait.name;
        EXIT WHEN num_nonnulls(v_wait.signal, v_wait.message) > 0;
    END LOOP;
END $$;

-- Turns a held job into a timer, and takes its message out of the cursor.
CREATE OR REPLACE FUNCTION queen._suspend_job(
    p_cursor queen.log_consumers, q queen.queues, p_partition text, j queen.jobs, p_run queen.log_runs,
    w queen.step_request_v2, p_waits queen.step_record_v2[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_key    text := 'delay:' || replace(gen_random_uuid()::text, '-', '');  -- so that a purge deletes it
    -- w.wait_ms is the delay of a step, whose retry a worker would start before it awaits a message.
    v_defers boolean := w.wait_ms IS NULL AND EXISTS (SELECT FROM unnest(p_waits) s WHERE s.kind = 'receive');
BEGIN
    INSERT INTO queen.log_timers (tenant_id, queue, timer_key, "partition", deliver_at, txn, message_id, payload,
                                  encrypted, producer_sub, created_at, updated_at, priority, job_id, task, resumes)
    VALUES (q.tenant_id, q.name, v_key, p_partition,
            coalesce(least(v_now + w.wait_ms * interval '1 ms', (SELECT min(s.deadline) FROM unnest(p_waits) s)),
                     v_now + queen._default_wait()),
            j.transaction_id, w.message_id, w.value, w.encrypted, nullif(w.producer, ''), v_now, v_now,
            nullif(greatest(j.priority, w.priority), 0), j.job_id, j.task, true);
    UPDATE queen.jobs k SET
        partition_id = NULL, "offset" = NULL, timer_key = v_key, outcome = NULL, finished_at = NULL, attempts = 0,
        waits_for = coalesce((p_waits[1]).name, (SELECT s.name FROM queen.job_steps s
                                                 WHERE s.run_id = j.run_id AND s.kind = 'attempt'
                                                 ORDER BY s.deadline LIMIT 1), ''),
        awaits = ARRAY(SELECT s.name FROM unnest(p_waits) s
                       UNION ALL
                       SELECT CASE s.kind WHEN 'receive' THEN queen._topic_key(n) ELSE queen._signal_key(n) END
                       FROM unnest(p_waits) s, unnest(s.signals) n
                       UNION ALL
                       SELECT queen._deferral_key() WHERE v_defers),
        last_waits = CASE WHEN v_defers THEN ARRAY(SELECT s.name FROM unnest(p_waits) s) END,
        started_at = least(k.started_at, p_run.first_at), attempt_at = queen._attempt_start(k, p_run),
        history = queen._with_outcome(k),
        first_priority = coalesce(k.first_priority, CASE WHEN w.priority > j.priority THEN j.priority END),
        earlier_attempts = coalesce(k.earlier_attempts, 0) + p_run.attempts - 1,
        earlier_failures = coalesce(k.earlier_failures, 0) + p_run.failures
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
    PERFORM queen._leave_message(p_cursor, j."offset");
    IF cardinality(p_waits) > 0 THEN  -- otherwise it continues, or waits to retry a step
        PERFORM queen._note_progress(q.id, coalesce(j.task, ''), v_now - p_run.charged_at, v_now);
    END IF;
    IF queen._counts_endings(q.max_running) AND queen._run_is_leased(p_run, v_now) THEN
        PERFORM queen._add_credit(q.id, p_cursor.consumer_group, 1, '{}');
    END IF;
    -- The last child may be finishing now, and its check would find the job still running.
    PERFORM queen._ask_for_check(j.queue_id, j.run_id, false) FROM unnest(p_waits) s WHERE s.kind = 'join' LIMIT 1;
END $$;

-- _apply_step_request for the kinds await and suspend.
CREATE OR REPLACE FUNCTION queen._await(
    p_cursor queen.log_consumers, q queen.queues, p_partition text, j queen.jobs, p_run queen.log_runs,
    w queen.step_request_v2, OUT o_status text, OUT o_error text, OUT o_name text,
    OUT o_records queen.step_record_v2[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_names text[];
BEGIN
    j := queen._with_run(j);
    SELECT * INTO o_error, o_name FROM queen._reach_waits(j.run_id, w.waits);
    IF o_error IS NULL THEN
        v_names := ARRAY(SELECT n.name FROM unnest(w.waits) n);
        PERFORM queen._add_topics(j.run_id, w.waits);
        PERFORM queen._finish_waits(j.run_id, v_names,
                                    CASE WHEN w.kind = 'await' THEN queen._pass_over_receives(j, v_names) END);
        PERFORM queen._expire_join(j.run_id, s.name)
        FROM unnest(w.waits) n, LATERAL (SELECT * FROM queen._step(j.run_id, n.name) OFFSET 0) s
        WHERE n.kind = 'stop' AND s.kind = 'join';
        o_records := ARRAY(SELECT queen._step_record(s.s, v_now)
                           FROM (SELECT u.name, min(u.n) AS n FROM unnest(v_names) WITH ORDINALITY AS u (name, n)
                                 GROUP BY 1) u,
                                LATERAL (SELECT s FROM queen._step(j.run_id, u.name) s OFFSET 0) s
                           ORDER BY coalesce((s.s).seq, 0), u.n);
        IF w.kind = 'await' OR EXISTS (SELECT FROM unnest(o_records) s WHERE queen._is_entry(s.kind)) THEN
            o_status := 'saved';
            RETURN;
        ELSIF p_cursor.shared AND q.ordering = 'none' THEN
            PERFORM queen._suspend_job(p_cursor, q, p_partition, j, p_run, w, o_records);
            o_status := 'suspended';
            RETURN;
        END IF;
        o_error := 'waiting needs a queue with ordering none';
    END IF;
    o_status := 'rejected';
END $$;

-- Finishes the waits of a suspended job whose timer fires. If a message may finish one of them, it leaves all to the
-- worker, because the handler must see the events in their order.
CREATE OR REPLACE FUNCTION queen._resume_job(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF queen._deferral_key() = ANY (j.awaits) THEN
        UPDATE queen.job_steps s SET woke_at = queen._clock(), passed_over = false
        WHERE s.run_id = j.run_id AND s.name = ANY (j.awaits) AND EXISTS (
            SELECT FROM queen.job_steps m
            WHERE m.run_id = j.run_id AND m.kind = 'unread'
              AND (m.topic = ANY (s.topics) OR queen._awaits_only_messages(j)));
        IF FOUND THEN
            RETURN;
        END IF;
    END IF;
    PERFORM queen._finish_waits(j.run_id, j.awaits);
END $$;

-- Finishes the waits that a wake has left to the worker, if the job ends before it has done anything since. Its failure
-- hook then finds the message among its steps. Other pending waits have lost a race, and must take nothing. Joins are
-- left out, because finishing one can stop children.
CREATE OR REPLACE FUNCTION queen._take_waking_message(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_names   text[];
    v_woke_at timestamptz;
BEGIN
    SELECT array_agg(s.name ORDER BY u.n), max(s.woke_at) INTO v_names, v_woke_at
    FROM unnest(j.last_waits) WITH ORDINALITY AS u (name, n),
         LATERAL (SELECT * FROM queen._step(j.run_id, u.name) s WHERE s.kind = 'wait' OFFSET 0) s;
    IF v_woke_at IS NOT NULL AND NOT EXISTS (
        SELECT FROM queen.job_steps s WHERE s.run_id = j.run_id AND queen._is_entry(s.kind) AND s.at >= v_woke_at) THEN
        PERFORM queen._finish_waits(j.run_id, v_names);
    END IF;
END $$;

-- Whether a suspended job waits for a name or for the key of a signal or a topic.
CREATE OR REPLACE FUNCTION queen._is_awaited(j queen.jobs, p_key text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_key = ANY (j.awaits)) IS TRUE $$;

-- Stores a signal, unless it exists or has come too late. There is no row for an unknown job. With `error`, nothing
-- was written.
CREATE OR REPLACE FUNCTION queen.signal_job_v1(
    p_tenant uuid, p_queue text, p_id text, p_name text, p_value bytea, p_encrypted boolean)
RETURNS TABLE (stored boolean, error text)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_job   queen.jobs := (queen._lock_jobs(v_queue, ARRAY[p_id]))[1];
    v_state text := (queen._job_status(v_job)).state;
    v_key   text := queen._signal_key(p_name);
BEGIN
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    IF v_job.job_id IS NULL THEN
        RETURN;
    END IF;
    stored := NOT EXISTS (SELECT FROM queen._step(v_job.run_id, v_key)) AND (
        NOT EXISTS (SELECT FROM queen._step(v_job.run_id, p_name) s
                    WHERE s.kind = 'timeout' AND NOT (v_state = 'dead' AND queen._has_killed(s, v_job)))
        OR EXISTS (SELECT FROM queen.job_steps s
                   WHERE s.run_id = v_job.run_id AND s.kind = 'wait' AND p_name = ANY (s.signals)));
    error := CASE WHEN NOT stored THEN NULL
                  WHEN NOT queen._is_unfinished(v_state) AND v_state <> 'dead'
                  THEN format('a job that is %s cannot get a signal', v_state)
                  WHEN queen._children_created(v_job.run_id, p_name) > 0 THEN 'this step waits for children'
                  WHEN queen._is_full(v_job) THEN 'a job can have at most 1000 signals'
                  ELSE queen._plaintext_error(v_queue, p_encrypted) END;
    stored := stored AND error IS NULL;
    IF stored THEN
        v_job := queen._with_run(v_job);
        INSERT INTO queen.job_steps VALUES (v_job.run_id, queen._clock(), p_encrypted, v_key, 'sent', p_value);
        PERFORM queen._make_due(v_job.queue_id, v_job.timer_key) WHERE queen._is_awaited(v_job, v_key);
    END IF;
    RETURN NEXT;
END $$;

-- Records that a job has made progress. p_ran is how long it ran before it suspended, or null if it runs on. This
-- writes rarely, and waits for no other job.
CREATE OR REPLACE FUNCTION queen._note_progress(p_qid uuid, p_task text, p_ran interval, p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM queen.task_suspensions s
               WHERE s.queue_id = p_qid AND s.task = p_task AND s.at BETWEEN p_now - interval '5 s' AND p_now
                 AND (p_ran IS NULL OR p_ran <= s.longest + interval '1 s'))
       OR NOT pg_try_advisory_xact_lock(queen._lock_number('suspension'), hashtext(p_qid || p_task) & 127) THEN
        RETURN;
    END IF;
    INSERT INTO queen.task_suspensions AS s
    SELECT q.id, p_task, p_now, p_ran, p_now FROM queen.queues q WHERE q.id = p_qid FOR KEY SHARE SKIP LOCKED
    ON CONFLICT (queue_id, task) DO UPDATE SET
        at = p_now, (longest, longest_at) = (
            SELECT * FROM (VALUES (p_ran, p_now), (s.longest, s.longest_at)) v (ran, at)
            WHERE v.at > p_now - interval '2 days' ORDER BY v.ran DESC NULLS LAST LIMIT 1);
END $$;
