-- A job that reuses an id waits while its predecessor holds a lease, and then at most a minute for its hook. A job that
-- is retried waits in the same way until the children that it has given up have stopped.
--
-- Its message is appended as usual, and its row names the predecessors in `follows`. A claim that reaches it too early
-- hides it for a moment instead of delivering it. Acks and other jobs therefore pay nothing.

-- Whether a finished job holds back a successor that was created at p_since.
CREATE OR REPLACE FUNCTION queen._holds_back(j queen.jobs, p_since timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now timestamptz := queen._clock();
    v_run queen.log_runs := CASE WHEN j.outcome = 'cancelled' THEN (queen._job_status(j)).run END;
BEGIN
    RETURN queen._run_is_leased(v_run, v_now)
           OR greatest(p_since, j.finished_at, v_run.visible_at) + interval '1 minute' > v_now
              AND queen._is_hook_pending(j.queue_id, queen._ending_of(j));
END $$;

-- The stored ids of the predecessors that hold a job back.
CREATE OR REPLACE FUNCTION queen._active_predecessors(j queen.jobs) RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(SELECT u.id FROM unnest(j.follows) AS u (id)
                 WHERE (SELECT queen._holds_back(p, j.created_at) FROM queen.jobs p
                        WHERE p.queue_id = j.queue_id AND p.job_id = u.id COLLATE "C"));
END $$;

-- `follows` of a job that has forgotten a step between two attempts. It waits although it has started before.
CREATE OR REPLACE FUNCTION queen._follows_forgotten_steps() RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$ SELECT ARRAY[''] $$;

CREATE OR REPLACE FUNCTION queen._waits_for_predecessor(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF j.follows = queen._follows_forgotten_steps() THEN
        RETURN j.outcome IS NULL AND queen._is_stopping(j.run_id, NULL) AND (queen._job_status(j)).state <> 'running';
    END IF;
    RETURN j.follows IS NOT NULL AND j.outcome IS NULL AND j.started_at IS NULL
           AND (queen._active_predecessors(j) <> '{}' OR queen._is_stopping(j.run_id, NULL))
           AND ((queen._job_status(j)).run).first_at IS NULL;
END $$;

-- Takes the ids from the locked, finished jobs at p_rows. Returns an object with the predecessors for each id.
CREATE OR REPLACE FUNCTION queen._displace_jobs(p_rows tid[]) RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_follows jsonb;
BEGIN
    WITH displaced AS (
        UPDATE queen.jobs j SET job_id = queen._replaced_job_id(), former_id = queen._shown_job_id(j.job_id)
        WHERE j.ctid = ANY (p_rows)
        RETURNING j.former_id, queen._active_predecessors(j)
                               || CASE WHEN queen._holds_back(j, queen._clock()) THEN ARRAY[j.job_id] END AS ids)
    SELECT jsonb_object_agg(d.former_id, d.ids) INTO v_follows
    FROM displaced d WHERE d.former_id IS NOT NULL AND d.ids <> '{}';
    RETURN v_follows;
END $$;

-- For a claim of p_offsets from a locked cursor: if one of them has to wait, hides it and those like it that follow
-- closely. Returns whether it has hidden any.
CREATE OR REPLACE FUNCTION queen._hide_successors(
    q queen.queues, p_pid uuid, p_offsets int8multirange, p_now timestamptz)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    c_reach CONSTANT integer := 1000;  -- so that many successors do not cost a round each; a guess
    v_first   record;
    v_waiting int8multirange;
    v_pause   interval;
BEGIN
    SELECT j."offset", j.created_at INTO v_first FROM unnest(p_offsets) r, queen._waiting_successors(p_pid, r) j
    LIMIT 1;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    v_waiting := queen._set_of(v_first."offset" || ARRAY(
        SELECT j."offset"
        FROM queen._waiting_successors(p_pid, int8range(v_first."offset" + 1, v_first."offset" + c_reach)) j));
    -- The pause grows with the wait, and with the cost of checking again.
    v_pause := least(greatest((p_now - v_first.created_at) / 4, interval '100 ms'), interval '2 s')
               + queen._size(v_waiting) * interval '5 ms';
    PERFORM queen._hide_messages(
        queen._with_runs_to(queen._opened(c, q.ordering = 'none'), q, upper(v_waiting) - 1, p_now), v_waiting,
        p_now + v_pause, p_now)
    FROM queen._locked_cursor(p_pid, queen._queue_mode()) c;
    RETURN true;
END $$;

-- The planner inlines this.
CREATE OR REPLACE FUNCTION queen._waiting_successors(p_pid uuid, p_offsets int8range) RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.jobs j
    WHERE j.partition_id = p_pid AND j."offset" >= lower(p_offsets) AND j."offset" < upper(p_offsets)
      AND j.follows IS NOT NULL AND queen._waits_for_predecessor(j) OFFSET 0
$$;
