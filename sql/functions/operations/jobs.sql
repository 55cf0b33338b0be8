-- The commands that cancel, retry, reschedule and delete tracked jobs. A function for one job calls the one for many.

-- Cancels an unfinished or dead job. Returns its partition if that may have held other messages back.
CREATE OR REPLACE FUNCTION queen.cancel_job_v1(p_tenant uuid, p_queue text, p_id text)
RETURNS TABLE (partition text, partition_id uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_jobs  queen.jobs[] := queen._lock_with_dead_letters(v_queue, ARRAY[p_id]);
    v_done  record;
BEGIN
    PERFORM queen._keep_dead(v_queue, v_jobs);
    v_done := queen._cancel_jobs(v_queue, v_jobs);
    RETURN QUERY SELECT k.name COLLATE "default", k.id FROM queen.log_partition_keys k
    WHERE k.id = v_done.o_partitions[1];
END $$;

-- Makes a scheduled or retrying job due now. Returns its state before that, and no row for an unknown job. For a
-- dead job it returns the dead letter, if that exists, and the broker replays it.
CREATE OR REPLACE FUNCTION queen.retry_job_v1(p_tenant uuid, p_queue text, p_id text)
RETURNS TABLE (state text, partition text, partition_id uuid, dead_letter uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_job   queen.jobs := (queen._lock_jobs(v_queue, ARRAY[p_id]))[1];
BEGIN
    IF v_job.job_id IS NULL THEN
        RETURN;
    END IF;
    dead_letter := queen._dead_letter_of(v_job);
    IF dead_letter IS NOT NULL AND queen._replay_obstacle(v_job) IS NULL THEN
        v_job := queen._lift_cancellation(v_job);
    END IF;
    state := CASE WHEN queen._retries_step(v_job) THEN 'scheduled'
                  ELSE queen._listed_state(v_job, (queen._job_status(v_job)).state) END;
    IF (queen._retry_now(v_queue, ARRAY[v_job])).o_count > 0 THEN
        SELECT k.name, k.id INTO partition, partition_id FROM queen.log_partition_keys k
        WHERE k.id = v_job.partition_id;
    END IF;
    RETURN NEXT;
END $$;

-- Forgets steps of a job that waits for its own retry or a step's, or is postponed, and makes it due. The locks exclude
-- a claim and the timer. Nothing changes for any other job, whose `obstacle` says what it is, or if `unknown` names a
-- step that the job lacks. There is no row for an unknown job.
CREATE OR REPLACE FUNCTION queen.mend_waiting_job_v1(p_tenant uuid, p_queue text, p_id text, p_names text[])
RETURNS TABLE (obstacle text, unknown text, partition text, partition_id uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue  queen.queues := queen._queue(p_tenant, p_queue);
    v_job    queen.jobs := (queen._lock_jobs(v_queue, ARRAY[p_id]))[1];
    v_status record := queen._job_status(v_job);
BEGIN
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    IF v_job.job_id IS NULL THEN
        RETURN;
    END IF;
    obstacle := CASE
        WHEN v_status.state IN ('retrying', 'waiting') AND (v_status.run).state = 'released' THEN NULL
        WHEN v_status.state = 'retrying' THEN 'expired'  -- its worker can still save steps
        WHEN v_status.state = 'scheduled' AND queen._retries_step(v_job)
        THEN (SELECT 'waiting' FROM queen._job_timer(v_queue, v_job) t WHERE t.claim_token IS NOT NULL)
        ELSE queen._listed_state(v_job, v_status.state) END;
    unknown := CASE WHEN obstacle IS NULL THEN queen._unknown_step(v_job, p_names) END;
    IF obstacle IS NULL AND unknown IS NULL THEN
        PERFORM queen._hasten_jobs(v_queue, ARRAY[v_job]);  -- this needs the record of a step that is being retried
        v_job := queen._with_run(v_job);
        PERFORM queen._forget_steps(v_job, p_names, false);
        PERFORM queen._note_retry(ARRAY[v_job]);
        UPDATE queen.jobs j SET follows = queen._follows_forgotten_steps()
        WHERE j.queue_id = v_job.queue_id AND j.job_id = v_job.job_id AND queen._is_stopping(v_job.run_id, NULL);
        partition_id := v_job.partition_id;
        partition := CASE WHEN partition_id IS NOT NULL THEN queen._job_partition(v_queue, v_job) END;
    END IF;
    RETURN NEXT;
END $$;

-- Makes a job that waits for a time due at p_at, or else after p_delay_ms. Of any other job, `obstacle` says what it is
-- instead. There is no row for an unknown job.
CREATE OR REPLACE FUNCTION queen.reschedule_job_v1(
    p_tenant uuid, p_queue text, p_id text, p_delay_ms bigint, p_at timestamptz)
RETURNS TABLE (obstacle text, due_in_ms bigint, partition text, partition_id uuid)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '5s' AS $$
DECLARE
    v_queue  queen.queues := queen._queue(p_tenant, p_queue);
    v_job    queen.jobs := (queen._lock_jobs(v_queue, ARRAY[p_id]))[1];
    v_status record := queen._job_status(v_job);
    v_state  text := queen._listed_state(v_job, v_status.state);
    v_now    timestamptz := queen._clock();
    v_at     timestamptz := greatest(coalesce(p_at, v_now + p_delay_ms * interval '1 ms'), v_now);
BEGIN
    IF v_job.job_id IS NULL THEN
        RETURN;
    END IF;
    due_in_ms := ceil(extract(epoch FROM v_at - v_now) * 1000);
    IF v_state = 'scheduled' THEN
        UPDATE queen.log_timers t SET deliver_at = v_at, claimed_until = NULL, updated_at = v_now
        WHERE t.claim_token IS NULL AND t.parked IS NULL AND t.ctid = ANY (queen._timer_rows(v_queue, ARRAY[v_job]));
        obstacle := CASE WHEN NOT FOUND AND v_at > v_now THEN 'already due' END;
    ELSIF v_state NOT IN ('waiting', 'retrying') THEN
        obstacle := v_state;
    ELSIF v_status.run_at IS NULL THEN
        obstacle := CASE WHEN v_at > v_now THEN 'already due' END;
    ELSIF v_at > v_now + interval '2160 hours' THEN  -- the longest delay of an ack
        RAISE EXCEPTION 'a job that has been delivered can wait for at most 90 days' USING ERRCODE = 'QARG0';
    ELSE
        PERFORM queen._hasten_jobs(v_queue, ARRAY[v_job]);
        PERFORM queen._hide_messages(c, queen._span(v_job."offset", v_job."offset"), v_at, queen._clock())
        FROM queen._locked_cursor(v_job.partition_id, queen._queue_mode()) c;
        partition := queen._job_partition(v_queue, v_job);
        partition_id := v_job.partition_id;
    END IF;
    RETURN NEXT;
END $$;

-- Up to p_limit selected jobs that were dead at p_until, in the order of log_dlq_oldest_v3. p_after and o_next have its
-- keys.
CREATE OR REPLACE FUNCTION queen._page_of_dead_jobs(
    q queen.queues, s queen.selection_v2, p_more jsonb, p_until timestamptz, p_after text, p_limit integer,
    OUT o_ids text[], OUT o_next text)
LANGUAGE plpgsql STABLE SET enable_sort = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_keys   text[] := queen._page_keys(p_after, 'timestamptz', 'bigint', 'uuid');
    v_budget integer := queen._page_budget(s) / 4;
    v_now    timestamptz := queen._clock();
    v_letter record;
BEGIN
    o_ids := '{}';
    FOR v_letter IN
        SELECT l.*, (SELECT m.job_id
                     FROM queen._matching_jobs(q, s, p_more, ARRAY(
                         SELECT j.ctid FROM queen.jobs j
                         WHERE j.partition_id = l.partition_id AND j."offset" = l."offset" AND j.outcome = 'dead'
                           AND l.consumer_group = queen._queue_mode() AND l.failed_at <= p_until), '{}', v_now) m)
        FROM (SELECT coalesce(l.created_at, l.failed_at) AS stored_at, l."offset", l.id, l.partition_id,
                     l.consumer_group, l.failed_at
              FROM queen.log_dlq l
              WHERE l.queue_id = q.id AND l."offset" IS NOT NULL
                AND (v_keys IS NULL OR (coalesce(l.created_at, l.failed_at), l."offset", l.id)
                                       > (v_keys[1]::timestamptz, v_keys[2]::bigint, v_keys[3]::uuid))
              ORDER BY 1, 2, 3 LIMIT v_budget) l
    LOOP
        IF v_letter.job_id IS NOT NULL AND cardinality(o_ids) = p_limit THEN
            RETURN;
        END IF;
        v_budget := v_budget - 1;
        o_ids := array_remove(array_append(o_ids, v_letter.job_id COLLATE "default"), NULL);
        o_next := queen._page_cursor(queen._iso(v_letter.stored_at), v_letter."offset"::text, v_letter.id::text);
    END LOOP;
    o_next := CASE WHEN v_budget = 0 THEN o_next END;
END $$;

-- One page of a retry. It first goes through the jobs that wait, and then through those that were dead at its start.
-- The cursor has that time, the part, and the cursor within the part.
CREATE OR REPLACE FUNCTION queen._page_to_retry(
    q queen.queues, s queen.selection_v2, p_more jsonb, p_after text, p_limit integer,
    OUT o_ids text[], OUT o_next text, OUT o_takes_dead boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_keys  text[] := queen._page_keys(p_after, 'timestamptz', 'boolean', 'text');
    v_until timestamptz := coalesce(v_keys[1]::timestamptz, queen._clock());
BEGIN
    o_takes_dead := coalesce(v_keys[2]::boolean, s.state = 'dead', false);
    IF o_takes_dead THEN
        SELECT * INTO o_ids, o_next FROM queen._page_of_dead_jobs(q, s, p_more, v_until, nullif(v_keys[3], ''), p_limit);
    ELSE
        SELECT * INTO o_ids, o_next FROM queen._page_of_jobs(q, s, p_more, v_keys[3], p_limit);
    END IF;
    IF o_next IS NOT NULL THEN
        o_next := queen._page_cursor(queen._iso(v_until), o_takes_dead::text, o_next);
    ELSIF NOT o_takes_dead AND s.state IS NULL THEN
        o_next := queen._page_cursor(queen._iso(v_until), 'true', '');
    END IF;
END $$;

-- Applies an action to one page of the selected jobs: cancel, retry, or delete, which forgets finished jobs with
-- their dead letters. It cancels dead jobs only if the selection names that state. There is no row for an unknown
-- queue. The broker replays `dead_letters`, and offers the partitions again.
CREATE OR REPLACE FUNCTION queen.change_jobs_v2(
    p_tenant uuid, p_queue text, p_action text, p_selection queen.selection_v2, p_after text, p_limit integer,
    p_more jsonb DEFAULT NULL)
RETURNS TABLE (changed bigint, next text, partitions text[], partition_ids uuid[], dead_letters uuid[])
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET lock_timeout = '5s' AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_page  record;
    v_keeps boolean := p_action = 'cancel' AND p_selection.state = 'dead';
    v_jobs  queen.jobs[];
BEGIN
    IF v_queue.id IS NULL THEN
        RETURN;
    END IF;
    IF p_action = 'retry' THEN
        v_page := queen._page_to_retry(v_queue, p_selection, p_more, p_after, p_limit);
    ELSE
        SELECT p.o_ids, p.o_next, true AS o_takes_dead INTO v_page
        FROM queen._page_of_jobs(v_queue, p_selection, p_more, p_after, p_limit) p;
    END IF;
    v_jobs := CASE WHEN v_keeps THEN queen._lock_with_dead_letters(v_queue, v_page.o_ids)
                   ELSE queen._lock_jobs(v_queue, v_page.o_ids) END;
    -- A job that has changed since it was selected must still be one of those that the caller means.
    v_jobs := ARRAY(SELECT s.job FROM queen._with_states(v_jobs) s
                    WHERE queen._selects_state(p_selection.state, queen._listed_state(s.job, s.state))
                      AND queen._selects_failure(p_selection, (s.job).task, (s.job).error_type,
                                                 (s.job).errors -> -1 ->> 'error')
                      AND (p_more ->> 'waitsFor' IS NULL OR (s.job).waits_for IS NOT NULL));
    dead_letters := queen._in_stored_order(ARRAY(SELECT queen._dead_letter_of(j) FROM unnest(v_jobs) j
                                                 WHERE p_action <> 'cancel' AND v_page.o_takes_dead));
    IF p_action = 'cancel' THEN
        SELECT * INTO changed, partition_ids FROM queen._cancel_jobs(v_queue, v_jobs);
        changed := CASE WHEN v_keeps THEN queen._keep_dead(v_queue, v_jobs) ELSE changed END;
    ELSIF p_action = 'retry' THEN
        SELECT * INTO changed, partition_ids FROM queen._retry_now(v_queue, v_jobs);
    ELSE
        -- Without its row, nothing else would keep a seek from delivering a job that was stopped.
        PERFORM queen._record_withdrawn(d.partition_id, ARRAY[d."offset"], true) FROM unnest(v_jobs) d
        WHERE (d.undone OR queen._stays_dead(d.outcome, d.stays_dead, d.parent_run))
          AND d.partition_id IS NOT NULL AND NOT queen._is_needed(d);
        DELETE FROM queen.jobs j WHERE j.ctid = ANY (ARRAY(
            SELECT r.tid FROM unnest(v_jobs) d, queen._job_rows(v_queue, ARRAY[d.job_id]) r
            WHERE NOT queen._is_needed(d)));
        GET DIAGNOSTICS changed = ROW_COUNT;
        PERFORM queen.delete_dead_letters_v1(p_tenant, dead_letters);
        dead_letters := '{}';
    END IF;
    next := v_page.o_next;
    partition_ids := coalesce(partition_ids, '{}');
    partitions := ARRAY(SELECT (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = u.id)
                        FROM unnest(partition_ids) AS u (id));
    RETURN NEXT;
END $$;

-- _hasten_jobs on an operator's command, which goes into the history of each job that was not due yet.
CREATE OR REPLACE FUNCTION queen._retry_now(
    q queen.queues, p_jobs queen.jobs[], OUT o_count bigint, OUT o_partitions uuid[])
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._note_retry(ARRAY(
        SELECT p_jobs[i] FROM generate_subscripts(p_jobs, 1) i, queen._job_status(p_jobs[i]) s
        WHERE s.run_at > queen._clock() AND ((p_jobs[i]).waits_for IS NULL OR queen._retries_step(p_jobs[i]))));
    SELECT * INTO o_count, o_partitions FROM queen._hasten_jobs(q, p_jobs);
END $$;

-- Makes the scheduled and retrying ones among some locked jobs due now, unless they are parked, or suspended for
-- anything but the retry of a step. Returns their number, and their partitions.
CREATE OR REPLACE FUNCTION queen._hasten_jobs(
    q queen.queues, p_jobs queen.jobs[], OUT o_count bigint, OUT o_partitions uuid[])
LANGUAGE plpgsql AS $$
DECLARE
    v_at record;
BEGIN
    UPDATE queen.log_timers t SET deliver_at = least(t.deliver_at, queen._clock()), claimed_until = NULL
    WHERE t.claim_token IS NULL AND t.parked IS NULL AND t.ctid = ANY (queen._timer_rows(q, ARRAY(
        SELECT s.job FROM queen._with_states(p_jobs) s
        WHERE s.state = 'scheduled' AND ((s.job).waits_for IS NULL OR queen._retries_step(s.job)))));
    GET DIAGNOSTICS o_count = ROW_COUNT;
    UPDATE queen.job_steps s SET deadline = least(s.deadline, queen._clock())
    WHERE s.kind = 'attempt'
      AND s.run_id = ANY (ARRAY(SELECT j.run_id FROM unnest(p_jobs) j
                                WHERE j.waits_for IS NOT NULL AND queen._retries_step(j)));
    o_partitions := '{}';
    FOR v_at IN SELECT j.partition_id AS pid, queen._set_of(array_agg(j."offset")) AS offsets
                FROM unnest(p_jobs) j WHERE j.partition_id IS NOT NULL GROUP BY 1 ORDER BY 1
    LOOP
        o_count := o_count + coalesce((SELECT queen._end_delays(c, v_at.offsets)
                                       FROM queen._locked_cursor(v_at.pid, queen._queue_mode()) c
                                       WHERE c.unfinished > 0), 0);
        o_partitions := array_append(o_partitions, v_at.pid);
    END LOOP;
END $$;
