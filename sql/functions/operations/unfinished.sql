-- Removes the unfinished jobs that the broker has found by their payloads, whether they wait, are delayed or are
-- retrying. Running jobs and recurring schedules stay. A job with saved steps or a parent is cancelled instead, so that
-- its failure hook runs. functions/reports/find_jobs.sql describes the places.
--
-- Lock order: timers or else partitions and their cursors, then jobs.

CREATE OR REPLACE FUNCTION queen._remove_timers(
    q queen.queues, p_keys text[], p_checksums bigint[], p_dry boolean, INOUT r queen.removal)
LANGUAGE plpgsql AS $$
DECLARE
    v_at        record;
    v_job       queen.jobs;
    v_rows      tid[] := '{}';
    v_removed   text[] := '{}';
    v_cancelled text[] := '{}';
    v_locked    queen.jobs[];
BEGIN
    FOR v_at IN
        SELECT t.* FROM (SELECT * FROM unnest(p_keys, p_checksums) AS u (key, checksum) ORDER BY u.key COLLATE "C") u,
             LATERAL (SELECT t.ctid AS tid, t.timer_key, t.job_id, t.recurrence IS NOT NULL AS recurs,
                             queen._payload_checksum(t.payload) <> u.checksum AS has_changed
                      FROM queen.log_timers t
                      WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C"
                        AND t.timer_key = u.key COLLATE "C" FOR UPDATE) t
    LOOP
        IF v_at.recurs THEN
            r.schedules := r.schedules || (v_at.timer_key COLLATE "default");
            CONTINUE;
        ELSIF v_at.has_changed THEN  -- a debounced call has new arguments
            r.left_scheduled := r.left_scheduled + 1;
            CONTINUE;
        END IF;
        -- The id of a debounced call may still belong to an earlier job.
        v_job := (SELECT j FROM queen.jobs j WHERE j.queue_id = q.id AND j.job_id = v_at.job_id COLLATE "C"
                                               AND j.timer_key = v_at.timer_key AND j.outcome IS NULL);
        r.scheduled := r.scheduled + (v_job.waits_for IS NULL)::integer;
        r.suspended := r.suspended + (v_job.waits_for IS NOT NULL)::integer;
        IF queen._has_begun(v_job) THEN
            v_cancelled := array_append(v_cancelled, v_job.job_id);
        ELSE
            v_rows := array_append(v_rows, v_at.tid);
            v_removed := array_append(v_removed, v_job.job_id);
        END IF;
    END LOOP;
    r.cancelled := cardinality(v_cancelled);
    IF p_dry THEN
        RETURN;
    END IF;
    v_locked := queen._lock_jobs(q, v_removed || v_cancelled);
    WITH gone AS (DELETE FROM queen.log_timers t WHERE t.ctid = ANY (v_rows) RETURNING t.timer_key)
    SELECT array_agg(g.timer_key) INTO p_keys FROM gone g;
    PERFORM queen._free_timer_keys(q.tenant_id, q.name, p_keys);
    UPDATE queen.jobs j SET outcome = 'removed', finished_at = queen._clock()
    WHERE j.ctid = ANY (ARRAY(SELECT k.tid FROM queen._job_rows(q, v_removed) k));
    PERFORM queen._cancel_jobs(q, ARRAY(SELECT j FROM unnest(v_locked) j WHERE j.job_id = ANY (v_cancelled)));
END $$;

-- Removes some messages that are not running, even if the queue's delay still hides them. Returns their number.
CREATE OR REPLACE FUNCTION queen._remove_despite_delay(
    q queen.queues, p_pid uuid, p_offsets int8multirange, p_dry boolean, OUT o_count bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_undelayed queen.queues := q;
    v_first_new bigint := coalesce((SELECT c.delivered_to + 1 FROM queen._cursor(p_pid, queen._queue_mode()) c), 0);
BEGIN
    v_undelayed.delayed_processing := 0;
    o_count := (queen._remove_waiting(v_undelayed, p_pid, 'infinity', lower(p_offsets),
                                      (upper(p_offsets) - lower(p_offsets))::integer, p_offsets, p_dry,
                                      p_started_too => true)).o_count;
    IF q.delayed_processing > 0 AND NOT p_dry THEN
        PERFORM queen._apply_delay(c, q, v_first_new, queen._clock())
        FROM queen._locked_cursor(p_pid, queen._queue_mode()) c WHERE c.delivered_to >= v_first_new;
    END IF;
END $$;

-- For some messages of one partition, whose cursor is locked if it exists.
CREATE OR REPLACE FUNCTION queen._remove_messages(
    q queen.queues, p_pid uuid, p_offsets int8multirange, p_dry boolean, INOUT r queen.removal)
LANGUAGE plpgsql AS $$
DECLARE
    v_now       timestamptz := queen._clock();
    v_cursor    queen.log_consumers := queen._locked_cursor(p_pid, queen._queue_mode());
    v_running   int8multirange;
    v_retrying  int8multirange;
    v_cancelled text[];
    v_plain     int8multirange;
    v_count     bigint;
BEGIN
    SELECT p_offsets * queen._offsets_to_list(p, v_cursor, NULL, 'infinity', '', v_now, false) INTO p_offsets
    FROM queen._partitions_of(q.id, ARRAY[p_pid]) p;
    IF isempty(p_offsets) IS NOT FALSE THEN
        RETURN;
    END IF;
    SELECT p_offsets * coalesce(range_agg(n.offsets) FILTER (WHERE queen._run_is_leased(n, v_now)), '{}'),
           p_offsets * coalesce(range_agg(n.offsets) FILTER (WHERE n.attempts > 0), '{}')
    INTO v_running, v_retrying FROM queen._runs_between(v_cursor, lower(p_offsets), upper(p_offsets) - 1) n;
    p_offsets := p_offsets - v_running;
    SELECT coalesce(array_agg(j.job_id), '{}'), p_offsets - queen._set_of(array_agg(j."offset"))
    INTO v_cancelled, v_plain FROM queen.jobs j
    WHERE j.partition_id = p_pid AND j."offset" BETWEEN lower(p_offsets) AND upper(p_offsets)
      AND p_offsets @> j."offset" AND queen._has_begun(j);

    v_count := cardinality(v_cancelled);
    IF NOT isempty(v_plain) THEN
        v_count := v_count + queen._remove_despite_delay(q, p_pid, v_plain, p_dry);
    END IF;
    IF v_cancelled <> '{}' AND NOT p_dry THEN
        PERFORM queen._cancel_jobs(q, queen._lock_jobs(q, v_cancelled));
    END IF;
    r.cancelled := r.cancelled + cardinality(v_cancelled);
    r.retrying := r.retrying + queen._size(v_retrying - v_running);
    r.waiting := r.waiting + v_count - queen._size(v_retrying - v_running);
    r.left_running := r.left_running + queen._size(v_running);
    r.left_scheduled := r.left_scheduled + queen._size(p_offsets) - v_count;  -- a change of mode holds them back
END $$;

-- With p_dry it only counts.
CREATE OR REPLACE FUNCTION queen.remove_unfinished_v1(
    p_qid uuid, p_source integer, p_keys text[], p_positions bigint[], p_dry boolean)
RETURNS queen.removal
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET enable_hashjoin = off
SET enable_mergejoin = off SET lock_timeout = '5s' AS $$
DECLARE
    q       queen.queues := (SELECT n FROM queen.queues n WHERE n.id = p_qid);
    r       queen.removal := ROW(0, 0, 0, 0, 0, 0, 0, '{}');
    v_only  record;
    v_whole record;
    v_at    record;
BEGIN
    IF p_source = 3 AND p_dry THEN  -- it would count the same timers again
        RETURN r;
    ELSIF p_source IN (0, 3) THEN
        RETURN queen._remove_timers(q, p_keys, p_positions, p_dry, r);
    END IF;
    v_only := queen._by_partition(p_keys, p_positions);
    PERFORM queen._lock_for_removal(p_qid, v_only.pids);
    PERFORM FROM unnest(v_only.pids) pid, queen._locked_cursor(pid, queen._queue_mode());
    SELECT w.* INTO v_whole
    FROM (SELECT array_agg(u.pid) AS pids, array_agg(u.offsets) AS offsets
          FROM unnest(v_only.pids, v_only.offsets) AS u (pid, offsets)
          WHERE NOT EXISTS (SELECT FROM queen.jobs j
                            WHERE j.partition_id = u.pid AND j."offset" BETWEEN lower(u.offsets) AND upper(u.offsets)
                              AND queen._has_begun(j) OFFSET 0)) plain,
         queen._remove_whole_backlogs(q, plain.pids, 'infinity', cardinality(p_positions), plain.offsets, p_dry) w;
    r.waiting := v_whole.o_count;
    FOR v_at IN SELECT * FROM unnest(v_only.pids, v_only.offsets) AS u (pid, offsets)
                WHERE u.pid <> ALL (v_whole.o_pids)
    LOOP
        r := queen._remove_messages(q, v_at.pid, v_at.offsets, p_dry, r);
    END LOOP;
    -- Other brokers would keep waiting for the end of a delay that held back an ordered or a full key.
    PERFORM queen._note_repair(q.tenant_id, q.name, queen._queue_mode(), NULL, 'resumed')
    WHERE r.waiting + r.retrying > 0 AND NOT p_dry;
    RETURN r;
END $$;
