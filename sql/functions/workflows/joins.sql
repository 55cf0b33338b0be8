-- The outcomes of a job's children.
--
-- A child's ack records its outcome in job_children and asks for a check, so it locks nothing of its parent. The check
-- wakes the parent, which also settles which of two children was the last. The latest outcome counts until the join is
-- written, and does not change afterwards.

CREATE OR REPLACE FUNCTION queen._children_created(p_run uuid, p_step text) RETURNS integer
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT c.n + 1 FROM queen.job_children c WHERE c.run_id = p_run AND c.step = p_step COLLATE "C"
                     ORDER BY c.n DESC LIMIT 1), 0);
END $$;

-- The job of a child, unless it is forgotten or another job has taken its id. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._child_job(c queen.job_children) RETURNS SETOF queen.jobs
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.jobs j
    WHERE j.queue_id = c.queue_id AND j.job_id = c.job_id
      AND ((j.parent_run, j.parent_step COLLATE "C", j.parent_index) = (c.run_id, c.step, c.n)) IS TRUE
$$;

-- The steps of a job that have children. It leaves out a step whose list of children is still being stored or was
-- discarded, because those children have not started.
CREATE OR REPLACE FUNCTION queen._fan_outs(p_uid uuid) RETURNS queen.fan_out[]
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN ARRAY(
        WITH RECURSIVE steps (name) AS (
            SELECT '' COLLATE "C"
            UNION ALL
            SELECT c.step FROM steps s, LATERAL (SELECT c.step FROM queen.job_children c
                                                 WHERE c.run_id = p_uid AND c.step > s.name ORDER BY c.step LIMIT 1) c)
        SELECT ROW(s.name, k.created, k.created - (SELECT count(*) FROM queen.job_children c
                                                   WHERE c.run_id = p_uid AND c.step = s.name AND c.outcome IS NULL)
                  )::queen.fan_out
        FROM steps s, queen._children_created(p_uid, s.name) AS k (created)
        WHERE s.name > '' AND NOT EXISTS (SELECT FROM queen._step(p_uid, s.name) r
                                          WHERE r.list IS NOT NULL AND r.started IS NULL));
END $$;

-- {total, completed, dead, cancelled, removed, unfinished} of the children of some steps.
CREATE OR REPLACE FUNCTION queen._child_counts(p_uid uuid, p_steps text[]) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT jsonb_build_object(
                'total', count(*), 'completed', count(*) FILTER (WHERE c.outcome = 'completed'),
                'dead', count(*) FILTER (WHERE c.outcome = 'dead'),
                'cancelled', count(*) FILTER (WHERE c.outcome = 'cancelled'),
                'removed', count(*) FILTER (WHERE c.outcome = 'removed'),
                'unfinished', count(*) FILTER (WHERE c.outcome IS NULL))
            FROM unnest(p_steps) s, LATERAL (SELECT c.outcome FROM queen.job_children c
                                             WHERE c.run_id = p_uid AND c.step = s COLLATE "C" OFFSET 0) c);
END $$;

-- When the last child of a join has ended; null while one is unfinished.
CREATE OR REPLACE FUNCTION queen._join_time(s queen.job_steps) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN CASE WHEN NOT EXISTS (SELECT FROM queen.job_children c
                                 WHERE c.run_id = s.run_id AND c.step = s.name AND c.outcome IS NULL OFFSET 0)
                THEN (SELECT coalesce(max(c.ended_at), s.started_at) FROM queen.job_children c
                      WHERE c.run_id = s.run_id AND c.step = s.name) END;
END $$;

-- The value of a join whose children have ended; null if it times out. It does so if it has cancelled a child, and if
-- it has ended after its deadline with a child that has not completed.
CREATE OR REPLACE FUNCTION queen._join_value(p_uid uuid, p_step text, p_has_stopped boolean, p_is_late boolean)
RETURNS bytea
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_counts jsonb := queen._child_counts(p_uid, ARRAY[p_step]) - 'unfinished';
BEGIN
    RETURN CASE WHEN p_has_stopped AND v_counts -> 'cancelled' <> '0' THEN NULL
                WHEN p_is_late AND v_counts -> 'completed' <> v_counts -> 'total' THEN NULL
                ELSE convert_to(v_counts::text, 'UTF8') END;
END $$;

-- Copies the outcome of a child's job to its row of job_children. A null one makes the child unfinished again.
CREATE OR REPLACE FUNCTION queen._record_child(j queen.jobs, p_outcome text, p_replaces boolean) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.job_children c SET
        outcome = p_outcome, result = CASE WHEN p_outcome IN ('completed', 'dead') THEN j.result END,
        encrypted = j.result_encrypted, ended_at = CASE WHEN p_outcome IS NOT NULL THEN queen._clock() END,
        error = CASE WHEN p_outcome = 'dead' THEN j.errors -> -1 ->> 'error' END
    WHERE (c.run_id, c.step, c.n) = (j.parent_run, j.parent_step COLLATE "C", j.parent_index)
      AND (p_replaces OR c.outcome IS NULL);
    RETURN FOUND;
END $$;

-- Gives the children of a step that have not completed the outcomes that their jobs have now.
CREATE OR REPLACE FUNCTION queen._recount_children(p_uid uuid, p_step text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._record_child(k.j, (k.j).outcome, true)
    FROM queen.job_children c, LATERAL (SELECT j FROM queen._child_job(c) j OFFSET 0) k
    WHERE c.run_id = p_uid AND c.step = p_step COLLATE "C" AND c.outcome <> 'completed'
      AND (k.j).outcome IS DISTINCT FROM c.outcome;
END $$;

-- Whether a finished child has another outcome than its parent has counted, which a recount would need.
CREATE OR REPLACE FUNCTION queen._awaits_recount(j queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM queen.job_children c
                   WHERE (c.run_id, c.step, c.n) = (j.parent_run, j.parent_step COLLATE "C", j.parent_index)
                     AND c.outcome NOT IN ('completed', j.outcome))
$$;

-- Looks for an unfinished child of a step, and records those that have ended without a record. Children mostly finish
-- in order, so it starts with the last. o_again is when to look again without being asked: a cancelled child counts
-- once its lease has ended.
CREATE OR REPLACE FUNCTION queen._check_join(p_uid uuid, p_step text, OUT o_finished boolean, OUT o_again timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_child record;
BEGIN
    FOR i IN 1..100 LOOP
        -- In one statement: with two snapshots, a child whose timer fires between them would look removed.
        SELECT c.tid, c.job, s.state, s.run INTO v_child
        FROM (SELECT c.ctid AS tid, (SELECT j FROM queen._child_job(c) j) AS job FROM queen.job_children c
              WHERE c.run_id = p_uid AND c.step = p_step COLLATE "C" AND c.outcome IS NULL ORDER BY c.n DESC LIMIT 1) c,
             queen._job_status(c.job) s;
        o_finished := NOT FOUND;
        IF o_finished THEN
            RETURN;
        END IF;
        IF queen._is_unfinished(v_child.state) THEN
            RETURN;
        ELSIF queen._run_is_leased(v_child.run, queen._clock()) THEN
            o_again := (v_child.run).visible_at;
            RETURN;
        ELSIF NOT queen._record_child(v_child.job, v_child.state, false) THEN
            UPDATE queen.job_children c SET outcome = 'removed', ended_at = queen._clock()
            WHERE c.ctid = v_child.tid AND c.outcome IS NULL;
        END IF;
    END LOOP;
    o_again := queen._clock();
END $$;

-- Up to p_limit children of a step after the position p_after. p_outcome selects by outcome, or the `unfinished`.
--
-- A hook names the job by p_uid. It gets the state and result that each child has now, which may be later than the
-- outcome that the parent has counted.
CREATE OR REPLACE FUNCTION queen.job_children_v3(
    p_tenant uuid, p_queue text, p_id text, p_step text, p_outcome text, p_after integer, p_limit integer, p_uid uuid)
RETURNS TABLE (n integer, queue text, job_id text, outcome text, state text, error text, result bytea,
               encrypted boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_job queen.jobs := (SELECT j FROM queen._named_job(p_tenant, p_queue, p_id, p_uid) j);
BEGIN
    IF v_job.job_id IS NULL THEN
        RETURN QUERY SELECT -1, queue, '', outcome, state, error, result, false;  -- there is no such job
        RETURN;
    END IF;
    RETURN QUERY
    SELECT c.n, (SELECT q.name::text FROM queen.queues q
                 WHERE q.id = c.queue_id), c.job_id COLLATE "default", c.outcome,
           coalesce(k.state, c.outcome), CASE WHEN k.state IS DISTINCT FROM 'completed' THEN c.error END,
           CASE WHEN k.state = 'completed' THEN k.result ELSE c.result END,
           CASE WHEN k.state = 'completed' THEN k.result_encrypted ELSE c.encrypted END IS TRUE
    FROM queen.job_children c
    LEFT JOIN LATERAL (SELECT queen._listed_state(j, (queen._job_status(j)).state) AS state, j.result,
                              j.result_encrypted
                       FROM queen._child_job(c) j WHERE c.outcome IS NULL OR p_uid IS NOT NULL OFFSET 0) k ON true
    WHERE c.run_id = v_job.run_id AND c.step = p_step COLLATE "C" AND c.n > p_after
      AND (p_outcome IS NULL OR p_outcome = coalesce(c.outcome, 'unfinished'))
    ORDER BY c.n LIMIT p_limit;
END $$;

-- The child of each join that has finished with exactly one. Their outcomes do not change any more.
CREATE OR REPLACE FUNCTION queen.only_children_v1(p_tenant uuid, p_queue text, p_id text, p_uid uuid)
RETURNS TABLE (step text, queue text, job_id text, outcome text, error text, result bytea, encrypted boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_uid uuid := (SELECT j.run_id FROM queen._named_job(p_tenant, p_queue, p_id, p_uid) j);
BEGIN
    RETURN QUERY
    SELECT s.name COLLATE "default", (SELECT q.name::text FROM queen.queues q WHERE q.id = c.queue_id),
           c.job_id COLLATE "default", c.outcome, c.error, c.result, c.encrypted IS TRUE
    FROM queen.job_steps s, LATERAL (SELECT * FROM queen.job_children c WHERE c.run_id = v_uid AND c.step = s.name
                                     ORDER BY c.n DESC LIMIT 1) c
    WHERE s.run_id = v_uid AND s.kind = 'children' AND c.n = 0 AND c.outcome IS NOT NULL;
END $$;
