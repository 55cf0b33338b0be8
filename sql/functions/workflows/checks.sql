-- What follows from the end of a job, and the checks that do it outside the transaction that has ended the job.
--
-- A row of job_checks is due at `at`, and is one of these:
--
--   with timer_key  a timer of the queue was locked when it should have become due
--   with offsets    the partition `subject` has lost these messages without an ack
--   otherwise       the job whose uid is `subject` may have to wake or be followed, or its children may need something
--
-- Checks that wake come before those for `cleanup`, and tenants and their queues take turns in both. Nothing that only
-- waits has a check. Maintenance visits each job now and then, and ends one whose end has gone unnoticed.

-- The trigger for a job whose outcome is set or cleared, or whose row is deleted.
CREATE OR REPLACE FUNCTION queen._job_ended() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_deleted boolean := TG_OP = 'DELETE';
    v_outcome text := CASE WHEN v_deleted THEN 'removed' ELSE NEW.outcome END;
BEGIN
    IF OLD.parent_run IS NULL THEN
        NULL;
    ELSIF (CASE WHEN v_outcome = 'cancelled'
           THEN queen._run_is_leased((queen._job_status(NEW)).run, queen._clock()) END) THEN
        PERFORM queen._ask_for_check(OLD.queue_id, OLD.parent_run, false);
    ELSIF queen._record_child(coalesce(NEW, OLD), v_outcome, CASE WHEN v_deleted OR OLD.outcome IS NULL THEN false
                              ELSE queen._is_open_join(OLD.parent_run, OLD.parent_step) END) THEN
        PERFORM queen._ask_for_check(OLD.queue_id, OLD.parent_run, false);
    END IF;
    IF OLD.outcome = 'cancelled' AND v_outcome = 'completed' THEN
        DELETE FROM queen.log_withdrawn w WHERE w.partition_id = OLD.partition_id AND w."offset" = OLD."offset";
        -- The job's row may be gone by the time that a broker takes the notice.
        PERFORM queen._revoke_notice(queen._ending(OLD.partition_id, OLD."offset", NULL, NULL));
    END IF;
    IF OLD.outcome = 'dead' AND (v_outcome IN ('completed', 'dead') AND NEW.finished_at > OLD.finished_at
                                 OR v_outcome IS NULL AND NEW.timer_key IS NOT NULL) THEN
        PERFORM queen._delete_outdated_letters(OLD, coalesce(NEW.attempt_at, NEW.finished_at));
    END IF;
    IF OLD.blocks IS NOT NULL THEN
        PERFORM queen._make_due(OLD.queue_id, k) FROM unnest(OLD.blocks) k;
    END IF;
    IF NEW.is_entity THEN
        PERFORM queen._return_unseen_message(NEW)
        WHERE OLD.outcome IS NULL AND v_outcome IN ('cancelled', 'removed') AND NOT queen._has_deferred_wake(OLD);
        PERFORM queen._review_mailbox(NEW);
    ELSIF queen._has_deferred_wake(OLD) AND OLD.outcome IS NULL AND v_outcome IN ('cancelled', 'dead') THEN
        PERFORM queen._take_waking_message(OLD);
    END IF;
    IF OLD.run_id IS NOT NULL AND v_deleted THEN
        DELETE FROM queen.mailboxes m WHERE m.run_id = OLD.run_id;
        DELETE FROM queen.job_steps s WHERE s.run_id = OLD.run_id;
        PERFORM queen._ask_for_check(OLD.queue_id, OLD.run_id, true) FROM queen.job_children c
        WHERE c.run_id = OLD.run_id LIMIT 1;
    ELSIF OLD.run_id IS NOT NULL AND v_outcome IS NOT NULL THEN
        PERFORM queen._ask_for_check(OLD.queue_id, OLD.run_id, true) FROM queen.job_children c
        WHERE c.run_id = OLD.run_id AND c.outcome IS NULL LIMIT 1;
        -- Only a dead job can come back for the children that it owns.
        PERFORM queen._give_up_child(OLD.run_id, NULL) FROM queen.job_children c
        WHERE c.run_id = OLD.run_id AND v_outcome <> 'dead' LIMIT 1;
    END IF;
    RETURN NULL;
END $$;

-- Deletes the dead letters of a job that a seek has run again since p_start, whose replay would run it once more. Dead
-- letters come first in the lock order, so it skips one that is locked.
CREATE OR REPLACE FUNCTION queen._delete_outdated_letters(j queen.jobs, p_start timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM queen.log_dlq l WHERE l.id = ANY (ARRAY(
        SELECT o.id FROM queen._dead_letters_at(j.partition_id, j."offset") d,
             LATERAL (SELECT o.id FROM queen.log_dlq o WHERE o.id = d.id AND o.failed_at < p_start
                      FOR UPDATE SKIP LOCKED) o));
END $$;

CREATE OR REPLACE FUNCTION queen._is_open_join(p_uid uuid, p_step text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN NOT EXISTS (SELECT FROM queen._step(p_uid, p_step) s WHERE queen._is_entry(s.kind));
END $$;

-- Ends some of the children and predecessors among lost messages. Returns the offsets that are left.
CREATE OR REPLACE FUNCTION queen._end_lost_jobs(p_pid uuid, p_offsets int8range) RETURNS int8range
LANGUAGE plpgsql AS $$
DECLARE
    v_rows tid[];
    v_last bigint;
BEGIN
    SELECT array_agg(j.tid) FILTER (WHERE j.awaited), CASE WHEN count(*) = 200 THEN max(j."offset") END
    INTO v_rows, v_last
    FROM (SELECT j.ctid AS tid, j."offset", j.outcome IS NULL
          AND num_nonnulls(j.parent_run, j.run_id, j.blocks) > 0 AS awaited
          FROM queen.jobs j WHERE j.partition_id = p_pid AND j."offset" >= lower(p_offsets)
              AND j."offset" < upper(p_offsets)
          ORDER BY j."offset" LIMIT 200) j;
    UPDATE queen.jobs j SET outcome = 'removed', finished_at = queen._clock()
    WHERE j.ctid = ANY (v_rows) AND CASE WHEN j.outcome IS NULL THEN (queen._job_status(j)).state = 'removed' END;
    RETURN CASE WHEN v_last IS NOT NULL THEN int8range(v_last + 1, upper(p_offsets)) END;
END $$;

-- Starts the children of a job, and wakes it if one of its joins has finished. o_again is when to check again.
CREATE OR REPLACE FUNCTION queen._check_wakes(j queen.jobs, OUT o_woken boolean, OUT o_again timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_step    queen.job_steps;
    v_started integer;
    v_join    record;
BEGIN
    IF j.waits_for = queen._continuation_wait() AND j.awaits = '{}' AND NOT queen._is_stopping(j.run_id, NULL) THEN
        PERFORM queen._make_due(j.queue_id, j.timer_key);
        o_woken := true;
    END IF;
    FOR v_step IN SELECT * FROM queen.job_steps s
                  WHERE s.run_id = j.run_id AND s.started IS NOT NULL AND s.list IS NOT NULL LOOP
        CONTINUE WHEN v_step.started >= queen._children_created(j.run_id, v_step.name);
        v_started := queen._start_children(v_step);
        o_woken := o_woken OR v_started > v_step.started;
        o_again := least(o_again, queen._clock() + interval '50 ms' * CASE WHEN v_started > v_step.started THEN 1
                         ELSE 3 END);
    END LOOP;
    FOR v_step.name IN SELECT s.name FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.kind = 'join' LOOP
        v_join := queen._check_join(j.run_id, v_step.name);
        o_again := least(o_again, v_join.o_again);
        CONTINUE WHEN NOT (v_join.o_finished AND queen._is_awaited(j, v_step.name));
        CONTINUE WHEN queen._give_up_child(j.run_id, v_step.name) OR queen._is_stopping(j.run_id, v_step.name);
        PERFORM queen._make_due(j.queue_id, j.timer_key);
        o_woken := true;
    END LOOP;
END $$;

-- Discards, cancels or forgets some children of a job, which may be gone. Returns whether there may be more.
CREATE OR REPLACE FUNCTION queen._clean_up(p_uid uuid, j queen.jobs) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_step text;
BEGIN
    IF j.run_id IS NULL THEN
        DELETE FROM queen.job_children c WHERE c.ctid = ANY (ARRAY(
            SELECT k.ctid FROM queen.job_children k WHERE k.run_id = p_uid AND k.outcome IS NOT NULL LIMIT 1000));
        IF FOUND THEN
            RETURN true;
        END IF;
        v_step := (SELECT c.step FROM queen.job_children c WHERE c.run_id = p_uid LIMIT 1);
        RETURN CASE WHEN v_step IS NULL THEN false ELSE queen._discard_children(p_uid, v_step) END;
    END IF;
    -- The list of a job that has ended cannot win any more.
    UPDATE queen.job_steps s SET list = queen._discarded_list()
    WHERE s.run_id = p_uid AND s.kind = 'list' AND s.list <> queen._discarded_list() AND s.at <= j.finished_at;
    v_step := (SELECT s.name FROM queen.job_steps s
               WHERE s.run_id = p_uid AND s.list = queen._discarded_list() AND NOT queen._is_stopping(p_uid, s.name)
               LIMIT 1);
    IF v_step IS NOT NULL THEN
        PERFORM queen._discard_children(p_uid, v_step);
        RETURN true;
    END IF;
    RETURN CASE WHEN queen._cancels_children(j) THEN queen._cancel_children(p_uid) ELSE false END;
END $$;

-- Does a bounded part of a check, and stores the rest. Returns whether it has made a timer due.
CREATE OR REPLACE FUNCTION queen._do_check(k queen.job_checks) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_job   queen.jobs;
    v_woken boolean := true;
BEGIN
    k.at := NULL;
    IF k.timer_key IS NOT NULL THEN
        PERFORM queen._make_due(k.queue_id, k.timer_key);
    ELSIF k.offsets IS NOT NULL THEN
        k.offsets := queen._end_lost_jobs(k.subject, k.offsets);
        PERFORM queen._note_lost_messages(k.queue_id, k.subject, lower(k.offsets), upper(k.offsets) - 1)
        WHERE NOT isempty(k.offsets);
    ELSE
        v_job := (SELECT j FROM queen.jobs j WHERE j.run_id = k.subject);
        v_woken := false;
        IF k.cleanup THEN
            k.at := CASE WHEN queen._clean_up(k.subject, v_job) THEN queen._clock()
                         ELSE queen._advance_stops(v_job) END;
        END IF;
        IF k.at IS NULL AND v_job.run_id IS NOT NULL AND NOT queen._cancels_children(v_job) THEN
            SELECT w.o_woken IS TRUE, w.o_again, false INTO v_woken, k.at, k.cleanup FROM queen._check_wakes(v_job) w;
            -- One later look is enough, however many children have asked.
            DELETE FROM queen.job_checks l
            WHERE k.at IS NOT NULL AND (l.cleanup, l.queue_id) = (false, v_job.queue_id) AND l.at > queen._clock()
              AND l.at >= k.at - interval '150 ms' AND l.at <= k.at AND l.subject = k.subject;
            k.queue_id := v_job.queue_id;
        END IF;
        IF queen._needs_successor(v_job) THEN
            v_woken := queen._start_successor(v_job) OR v_woken;
        END IF;
        INSERT INTO queen.job_checks SELECT (k).* WHERE k.at IS NOT NULL ON CONFLICT DO NOTHING;
    END IF;
    RETURN v_woken;
END $$;

-- The next due checks of one class, in turns. Those for the same job are done as one.
CREATE OR REPLACE FUNCTION queen._due_checks(p_cleanup boolean, p_now timestamptz, p_limit integer)
RETURNS TABLE (tids tid[], whole queen.job_checks, turn bigint)
LANGUAGE sql STABLE AS $$
    WITH RECURSIVE queues (id) AS (
        (SELECT k.queue_id FROM queen.job_checks k WHERE k.cleanup = p_cleanup ORDER BY k.cleanup, k.queue_id LIMIT 1)
        UNION ALL
        SELECT (SELECT k.queue_id FROM queen.job_checks k WHERE k.cleanup = p_cleanup AND k.queue_id > q.id
                ORDER BY k.cleanup, k.queue_id LIMIT 1)
        FROM queues q WHERE q.id IS NOT NULL)
    SELECT c.tids, c.whole, row_number() OVER (PARTITION BY t.tenant ORDER BY c.turn, (c.whole).at)
    FROM queues q,
         LATERAL (SELECT (SELECT o.tenant_id FROM queen.queues o WHERE o.id = q.id) AS tenant OFFSET 0) t,
         LATERAL (SELECT array_agg(k.tid) AS tids, (array_agg(k.whole))[1] AS whole,
                         row_number() OVER (ORDER BY min((k.whole).at)) AS turn
                  FROM (SELECT k.ctid AS tid, k AS whole FROM queen.job_checks k
                        WHERE k.cleanup = p_cleanup AND k.queue_id = q.id AND k.at <= p_now
                        ORDER BY k.cleanup, k.queue_id, k.at LIMIT p_limit) k
                  GROUP BY (k.whole).subject, (k.whole).offsets) c
    ORDER BY 3, (c.whole).at
$$;

-- Does checks that are due, for a short time. `more` says that others may be.
--
-- Checks take locks in no common order, so they wait only briefly. A timeout undoes the checks of its class, and the
-- one that has waited is put off. Clean-up therefore never undoes a wake.
CREATE OR REPLACE FUNCTION queen.check_children_v1(OUT woken boolean, OUT more boolean)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan
SET lock_timeout = '100ms' AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_cleanup boolean;
    v_until   timestamptz;
    v_check   record;
    v_tids    tid[];
BEGIN
    woken := false;
    more := false;
    IF NOT pg_try_advisory_xact_lock(queen._lock_number('job_checks')) THEN
        RETURN;
    END IF;
    FOREACH v_cleanup IN ARRAY ARRAY[false, true] LOOP
        v_until := clock_timestamp() + CASE WHEN v_cleanup THEN interval '15 ms' ELSE interval '50 ms' END;
        BEGIN
            FOR v_check IN SELECT * FROM queen._due_checks(v_cleanup, v_now, CASE WHEN v_cleanup THEN 50 ELSE 500 END)
            LOOP
                v_tids := v_check.tids;
                DELETE FROM queen.job_checks k WHERE k.ctid = ANY (v_tids);
                woken := queen._do_check(v_check.whole) OR woken;
                EXIT WHEN clock_timestamp() > v_until;
            END LOOP;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            UPDATE queen.job_checks k SET at = v_now + interval '250 ms' * (1 + random()) WHERE k.ctid = v_tids[1];
            DELETE FROM queen.job_checks k WHERE k.ctid = ANY (v_tids[2:]);
        END;
    END LOOP;
    more := EXISTS (SELECT FROM queen.job_checks k WHERE k.at <= v_now);
END $$;
