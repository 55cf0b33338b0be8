-- What changes in the records of a job when an operator runs it again.

-- Makes pending again the joins that a dead job has not passed, and the wait whose timeout has killed it.
CREATE OR REPLACE FUNCTION queen._reopen_waits(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_step queen.job_steps;
BEGIN
    FOREACH v_step IN ARRAY ARRAY(
        SELECT s FROM queen.job_steps s
        WHERE s.run_id = j.run_id
          AND CASE WHEN s.kind IN ('children', 'timeout', 'join') THEN queen._may_reopen(s, j) END)
    LOOP
        DELETE FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.name = v_step.name;
        PERFORM queen._recount_children(j.run_id, v_step.name);
        CONTINUE WHEN v_step.deadline IS NULL;  -- schema 7 has written it; the handler reaches it again
        v_step.kind := CASE WHEN v_step.started IS NULL THEN 'wait' ELSE 'join' END;
        v_step.deadline := v_now + (v_step.deadline - v_step.started_at);
        v_step.started_at := v_now;
        v_step.seq := NULL;
        v_step.woke_at := NULL;
        v_step.ownership := CASE WHEN v_step.ownership IS NOT NULL THEN 'owned' END;
        v_step.value := 'null';
        INSERT INTO queen.job_steps SELECT (v_step).*;
    END LOOP;
END $$;

-- One of the names under which a job has neither a record, nor children, nor its failed step; null if there is none.
CREATE OR REPLACE FUNCTION queen._unknown_step(j queen.jobs, p_names text[]) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT min(n) FROM unnest(p_names) n
            WHERE n IS DISTINCT FROM queen._failed_step(j) AND queen._children_created(j.run_id, n) = 0
              AND NOT EXISTS (SELECT FROM queen.job_steps s
                              WHERE s.run_id = j.run_id
                                AND s.name IN (n, queen._signal_key(n), queen._interruption_key(n))));
END $$;

-- Deletes the named records of a locked job, with the signals that they have taken. The children of a step stay as jobs
-- of their own. One that the step owns is stopped first, and the job is not delivered until then.
CREATE OR REPLACE FUNCTION queen._delete_steps(j queen.jobs, p_names text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_owning text[] := ARRAY(SELECT s.name FROM queen.job_steps s
                             WHERE s.run_id = j.run_id AND s.name = ANY (p_names) AND s.ownership IS NOT NULL);
BEGIN
    DELETE FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.name = ANY (ARRAY(
        SELECT unnest(ARRAY[n, queen._interruption_key(n), queen._stop_key(n),
                            queen._signal_key(CASE WHEN k.name IS NULL THEN n ELSE k.signal END)])
        FROM unnest(p_names) n LEFT JOIN LATERAL queen._step(j.run_id, n) k ON true));
    INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, list, ownership)
    SELECT j.run_id, queen._clock(), false, n, 'list', 'null', queen._discarded_list(),
           CASE WHEN n = ANY (v_owning) THEN 'given_up' END
    FROM (SELECT DISTINCT unnest(p_names)) AS u (n) WHERE queen._children_created(j.run_id, n) > 0;
    PERFORM queen._ask_for_check(j.queue_id, j.run_id, true) WHERE FOUND;
    PERFORM queen._begin_stop(j.queue_id, j.run_id, v_owning);
END $$;

-- Deletes the named records of a locked job, or with p_restart all. It counts that, which changes idempotency keys.
-- An entity keeps its unread messages and its message ids.
CREATE OR REPLACE FUNCTION queen._forget_steps(j queen.jobs, p_names text[], p_restart boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.jobs k SET
        restarts = coalesce(k.restarts, 0) + p_restart::integer,
        history = queen._with_event(k, 'forgot', queen._clock(),
                                    jsonb_build_object('steps', CASE WHEN NOT p_restart THEN p_names[:10] END), NULL),
        forgotten = CASE WHEN NOT p_restart THEN coalesce(k.forgotten, '{}') || (
            SELECT jsonb_object_agg(n, coalesce((k.forgotten ->> n)::integer, 0) + 1) FROM unnest(p_names) n) END
    WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id;
    IF p_restart THEN
        PERFORM queen._remember_read_messages(j) WHERE j.is_entity;
        DELETE FROM queen.mailboxes m WHERE m.run_id = j.run_id AND j.is_entity IS NULL;
        p_names := ARRAY(SELECT s.name FROM queen.job_steps s
                         WHERE s.run_id = j.run_id AND (s.kind <> 'unread' OR j.is_entity IS NULL)
                         UNION
                         SELECT f.name FROM unnest(queen._fan_outs(j.run_id)) f);
    END IF;
    PERFORM queen._delete_steps(j, p_names);
END $$;

-- The dead letters of a job's dead children, each with its queue.
CREATE OR REPLACE FUNCTION queen.dead_children_v1(p_tenant uuid, p_queue text, p_id text)
RETURNS TABLE (queue text, dead_letters uuid[])
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT (SELECT q.name::text FROM queen.queues q WHERE q.id = c.queue_id),
           queen._in_stored_order(array_agg(l.id))
    FROM queen._find_job(p_tenant, p_queue, p_id) j,
         LATERAL (SELECT * FROM queen.job_children c WHERE c.run_id = j.run_id AND c.outcome = 'dead' OFFSET 0) c,
         LATERAL (SELECT queen._dead_letter_of(k) AS id FROM queen._child_job(c) k OFFSET 0) l
    WHERE l.id IS NOT NULL GROUP BY c.queue_id;
END $$;

-- The dead letters among p_ids whose jobs have died of a child that is still dead, and is not among p_ids.
CREATE OR REPLACE FUNCTION queen.parents_of_dead_children(p_ids uuid[]) RETURNS SETOF uuid
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT u.id FROM unnest(p_ids) AS u (id),
         LATERAL (SELECT queen._job_behind(l) AS job FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) p
    WHERE EXISTS (SELECT FROM queen.job_children c,
                       LATERAL (SELECT queen._dead_letter_of(k) AS id FROM queen._child_job(c) k OFFSET 0) l
                  WHERE c.run_id = (p.job).run_id AND c.step = queen._failed_step(p.job) COLLATE "C"
                    AND c.outcome = 'dead' AND l.id IS NOT NULL AND l.id <> ALL (p_ids) OFFSET 0);
END $$;

-- Prepares the retry of a job if it is dead and can be replayed: forgets steps, and keeps any hook from compensating.
-- Returns its state, its dead letter, and a name that it lacks. The state is that of _replay_obstacle if that forbids
-- the retry. There is no row for an unknown job.
--
-- A restart is rejected as `hook_pending` until the hook has finished. It changes the idempotency keys, so nothing
-- could undo the first run's effects afterwards. If a hook has died while compensating, only p_force retries the job,
-- and the state is otherwise `hook_dead`. Both options also let a job run that its parent has given up and stopped.
CREATE OR REPLACE FUNCTION queen.forget_steps_v1(
    p_tenant uuid, p_queue text, p_id text, p_names text[], p_restart boolean DEFAULT false,
    p_force boolean DEFAULT false)
RETURNS TABLE (state text, dead_letter uuid, unknown text)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_job queen.jobs := (queen._lock_with_dead_letters(queen._queue(p_tenant, p_queue), ARRAY[p_id]))[1];
BEGIN
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    IF v_job.job_id IS NULL THEN
        RETURN;
    END IF;
    dead_letter := queen._dead_letter_of(v_job);
    state := CASE WHEN dead_letter IS NOT NULL THEN queen._replay_obstacle(v_job) END;
    IF state = 'compensating' AND NOT queen._is_hook_pending(v_job.queue_id, queen._ending_of(v_job)) THEN
        state := CASE WHEN NOT p_force THEN 'hook_dead' END;
    ELSIF state <> 'compensating' AND (p_restart OR p_force) AND NOT queen._is_being_given_up(v_job) THEN
        state := NULL;
    END IF;
    state := coalesce(state, queen._listed_state(v_job, (queen._job_status(v_job)).state));
    IF state = 'dead' AND p_restart AND queen._is_hook_pending(v_job.queue_id, queen._ending_of(v_job)) THEN
        state := 'hook_pending';
    END IF;
    unknown := CASE WHEN dead_letter IS NOT NULL THEN queen._unknown_step(v_job, p_names) END;
    IF state = 'dead' AND dead_letter IS NOT NULL AND unknown IS NULL THEN
        PERFORM queen._forget_steps(queen._with_run(v_job), p_names, p_restart) WHERE p_restart OR p_names <> '{}';
        PERFORM queen._lift_cancellation(v_job);  -- the broker replays its children before it
        PERFORM queen._drop_notices(ARRAY[dead_letter]);
        UPDATE queen.log_dlq l SET compensated = NULL
        WHERE l.id = ANY (ARRAY(SELECT d.id FROM queen._dead_letters_at(v_job.partition_id, v_job."offset") d))
          AND l.compensated IS NOT NULL;
        UPDATE queen.jobs k SET undone = NULL
        WHERE k.queue_id = v_job.queue_id AND k.job_id = v_job.job_id AND k.undone AND (p_restart OR p_force);
    END IF;
    RETURN NEXT;
END $$;
