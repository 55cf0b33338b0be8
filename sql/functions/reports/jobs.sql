-- Lists and counts the tracked jobs of a queue. A count is exact. A page does a bounded amount of work, so one of a
-- very sparse selection may have few jobs or none, and still a cursor.
--
-- p_more has the filters that the type `selection_v2` lacks: parentQueue with parentId, waitsFor and minDurationMs.

CREATE OR REPLACE FUNCTION queen._selects_state(p_wanted text, p_state text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_wanted IS NULL OR p_wanted = p_state OR p_wanted = 'scheduled' AND p_state = 'suspended'
$$;

-- What _job_status reads for one job, for all jobs of some partitions, or with null of a queue. It is complete only
-- for the offsets from p_first to p_last.
CREATE OR REPLACE FUNCTION queen._live_offsets(p_qid uuid, p_pids uuid[], p_first bigint, p_last bigint)
RETURNS queen.live_offsets[]
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_nestloop = on SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN ARRAY(
        SELECT ROW(p.id, r.running, r.retrying,
                   coalesce(r.waiting, '{}')
                   + (queen._span(greatest(coalesce(c.delivered_to, c.committed, -1) + 1, p.log_start), p.last_offset)
                      - coalesce((SELECT f.offsets FROM queen.log_freed f WHERE f.partition_id = p.id), '{}'))
                  )::queen.live_offsets
        FROM queen._partitions_of(p_qid, p_pids) p
        LEFT JOIN LATERAL (SELECT * FROM queen._cursor(p.id, queen._queue_mode())
                           WHERE p.jobs_to >= p.log_start) c ON true
        LEFT JOIN LATERAL (
            SELECT range_agg(r.offsets) FILTER (WHERE queen._run_is_leased(r, v_now)) AS running,
                   range_agg(r.offsets) FILTER (WHERE r.attempts > 0) AS retrying, range_agg(r.offsets) AS waiting
            FROM queen._runs_between(c.whole, least(p_first, p.last_offset), least(p_last, p.last_offset)) r) r ON true
        WHERE p.jobs_to >= greatest(p.log_start, c.committed + 1));
END $$;

-- The jobs among p_rows, or with null of the whole queue, that are selected apart from their state, each with that
-- state. The planner inlines this, and callers let it remove the unused filters.
CREATE OR REPLACE FUNCTION queen._matching_jobs(
    q queen.queues, s queen.selection_v2, p_more jsonb, p_rows tid[], p_live queen.live_offsets[], p_now timestamptz)
RETURNS TABLE (job_id text, created_at timestamptz, state text)
LANGUAGE sql STABLE AS $$
    SELECT j.job_id, j.created_at, CASE
        WHEN j.partition_id IS NULL OR j.outcome = 'cancelled'
        THEN coalesce(j.outcome, CASE WHEN j.waits_for IS NULL THEN 'scheduled' ELSE 'suspended' END)
        WHEN (l.waiting @> j."offset") IS NOT TRUE THEN coalesce(j.outcome, 'removed')
        WHEN l.running @> j."offset" THEN 'running'
        WHEN l.retrying @> j."offset" THEN 'retrying' ELSE 'waiting' END
    FROM queen.jobs j LEFT JOIN unnest(p_live) l ON l.partition_id = j.partition_id
    WHERE CASE WHEN p_rows IS NULL THEN j.queue_id = q.id ELSE j.ctid = ANY (p_rows) END
      AND j.job_id >= ' ' COLLATE "C" IS TRUE
      AND (s.id_prefix IS NULL OR starts_with(j.job_id, s.id_prefix))
      AND (s.from_at IS NULL OR j.created_at >= s.from_at) AND (s.to_at IS NULL OR j.created_at < s.to_at)
      AND queen._selects_failure(s, j.task, j.error_type, j.errors -> -1 ->> 'error')
      AND (s.partition IS NULL OR CASE WHEN j.partition_id IS NULL THEN s.partition = queen._job_partition(q, j)
                                       ELSE j.partition_id = (SELECT queen._partition_id(q.id, s.partition)) END)
      AND (p_more ->> 'parentId' IS NULL OR j.parent_run = (
               SELECT queen._job_uid(q.tenant_id, p_more ->> 'parentQueue', p_more ->> 'parentId')))
      AND (p_more ->> 'waitsFor' IS NULL OR j.outcome IS NULL AND (
               j.waits_for = p_more ->> 'waitsFor'
               OR j.awaits && ARRAY[p_more ->> 'waitsFor', queen._signal_key(p_more ->> 'waitsFor')]))
      AND (p_more ->> 'minDurationMs' IS NULL
           OR CASE WHEN j.outcome IS NOT NULL THEN j.finished_at - j.started_at
                   WHEN l.running @> j."offset" OR l.retrying @> j."offset"
                   THEN p_now - least(j.started_at, ((queen._job_status(j)).run).first_at)
                   ELSE p_now - j.started_at END >= (p_more ->> 'minDurationMs')::bigint * interval '1 ms')
      -- _job_json hides the others.
      AND ((j.finished_at < (SELECT p_now - make_interval(secs => q.job_retention_seconds))) IS NOT TRUE
           OR l.waiting @> j."offset" AND j.outcome <> 'cancelled'
           OR j.is_entity AND queen._has_messages(j.run_id, 'unread')
           OR j.outcome = 'dead' AND EXISTS (SELECT FROM queen._dead_letters_at(j.partition_id, j."offset") OFFSET 0))
$$;

CREATE OR REPLACE FUNCTION queen._job_uid(p_tenant uuid, p_queue text, p_id text) RETURNS uuid
LANGUAGE plpgsql STABLE SET enable_nestloop = on AS $$
BEGIN
    RETURN (SELECT j.run_id FROM queen._find_job(p_tenant, p_queue, p_id) j);
END $$;

-- The rows of some jobs that include all selected ones, if an index shows that these are few. Otherwise null.
CREATE OR REPLACE FUNCTION queen._rare_jobs(q queen.queues, s queen.selection_v2, p_more jsonb) RETURNS tid[]
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_nestloop = on SET enable_hashjoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_rare CONSTANT integer := 10000;
    v_rows tid[];
    v_ids  text[];
    v_pids uuid[];
BEGIN
    IF s.id_prefix IS NOT NULL THEN
        v_rows := ARRAY(SELECT j.ctid FROM queen.jobs j
                        WHERE j.queue_id = q.id
                          AND j.job_id BETWEEN s.id_prefix AND s.id_prefix || repeat(chr(1114111), 64)
                        ORDER BY j.job_id LIMIT c_rare);
    ELSIF p_more ->> 'parentId' IS NOT NULL THEN
        v_ids := ARRAY(SELECT c.job_id FROM queen.job_children c
                       WHERE c.run_id = queen._job_uid(q.tenant_id, p_more ->> 'parentQueue', p_more ->> 'parentId')
                       LIMIT c_rare);
    ELSIF s.state IN ('scheduled', 'suspended') OR p_more ->> 'waitsFor' IS NOT NULL THEN
        v_ids := ARRAY(SELECT t.job_id FROM queen.log_timers t
                       WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C"
                       ORDER BY t.timer_key LIMIT c_rare);
    ELSIF s.state IN ('waiting', 'running', 'retrying') THEN
        v_pids := ARRAY(SELECT p.id FROM queen._partitions_of(q.id, NULL) p LIMIT c_rare / 5);
        IF cardinality(v_pids) < c_rare / 5 AND c_rare > (
               SELECT coalesce(sum(coalesce((c.whole).unfinished, 0) + CASE WHEN s.state = 'waiting'
                          THEN p.last_offset - coalesce(c.delivered_to, c.committed, -1) ELSE 0 END), 0)
               FROM queen._partitions_of(q.id, v_pids) p
               LEFT JOIN queen._cursor(p.id, queen._queue_mode()) c ON true) THEN
            RETURN ARRAY(SELECT j.tid FROM unnest(queen._live_offsets(q.id, v_pids, 0, NULL)) l,
                              queen._jobs_in(l.partition_id, CASE s.state WHEN 'waiting' THEN l.waiting
                                             WHEN 'running' THEN l.running ELSE l.retrying END) j);
        END IF;
    END IF;
    RETURN CASE WHEN cardinality(v_rows) < c_rare THEN v_rows
                WHEN cardinality(v_ids) < c_rare THEN ARRAY(SELECT r.tid FROM queen._job_rows(q, v_ids) r) END;
END $$;

-- Reads the next p_limit jobs of a queue, newest first, or all of p_rare. Returns those that their own columns do not
-- rule out, with their states, and the keys of the last one read. o_last_at is null if no job follows that.
CREATE OR REPLACE FUNCTION queen._next_jobs(
    p_qid uuid, s queen.selection_v2, p_rare tid[], p_before_at timestamptz, p_before_id text, p_limit integer,
    OUT o_rows tid[], OUT o_live queen.live_offsets[], OUT o_last_at timestamptz, OUT o_last_id text)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_incremental_sort = off SET enable_nestloop = on SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_from    timestamptz := coalesce(s.from_at, '-infinity');
    v_outcome text := CASE WHEN s.state IN ('completed', 'dead', 'cancelled') THEN s.state END;
    v_timed   boolean := s.state IN ('scheduled', 'suspended');
    v_task    text := s.task;
    v_type    text := s.error_type;
BEGIN
    IF p_rare IS NOT NULL THEN
        o_rows := ARRAY(SELECT j.ctid FROM queen.jobs j
                        WHERE j.ctid = ANY (p_rare)
                          AND ((j.created_at, j.job_id) < (p_before_at, p_before_id)) IS TRUE);
    ELSE
        SELECT (array_agg(j.created_at))[1], (array_agg(j.job_id))[1] INTO o_last_at, o_last_id
        FROM (SELECT j.created_at, j.job_id FROM queen.jobs j
              WHERE (j.queue_id, j.created_at, j.job_id) < (p_qid, p_before_at, p_before_id)
                AND (j.queue_id, j.created_at) >= (p_qid, v_from) AND j.created_at > '-infinity'
              ORDER BY j.queue_id DESC, j.created_at DESC, j.job_id DESC OFFSET p_limit - 1 LIMIT 2) j
        HAVING count(*) = 2;
        o_rows := ARRAY(
            SELECT j.tid
            FROM (SELECT j.ctid AS tid, j.outcome, j.partition_id, j.task, j.error_type FROM queen.jobs j
                  WHERE (j.queue_id, j.created_at, j.job_id) < (p_qid, p_before_at, p_before_id)
                    AND (j.queue_id, j.created_at) >= (p_qid, v_from) AND j.created_at > '-infinity'
                  ORDER BY j.queue_id DESC, j.created_at DESC, j.job_id DESC LIMIT p_limit) j
            WHERE (v_outcome IS NULL OR j.outcome = v_outcome) AND (v_timed IS NOT TRUE OR j.partition_id IS NULL)
              AND queen._selects_name(v_task, j.task) AND queen._selects_name(v_type, j.error_type));
    END IF;
    SELECT queen._live_offsets(p_qid, coalesce(array_agg(DISTINCT j.partition_id), '{}'),
                               coalesce(min(j."offset"), 0), max(j."offset"))
    INTO o_live FROM queen.jobs j WHERE j.ctid = ANY (o_rows) AND j.partition_id IS NOT NULL;
END $$;

-- The ids of up to p_limit selected jobs after the cursor p_after. o_next is null after the last page.
CREATE OR REPLACE FUNCTION queen._page_of_jobs(
    q queen.queues, s queen.selection_v2, p_more jsonb, p_after text, p_limit integer,
    OUT o_ids text[], OUT o_next text)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_nestloop = off SET enable_mergejoin = off
SET enable_hashjoin = on SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_keys   text[] := queen._page_keys(p_after, 'timestamptz', 'text');
    v_at     timestamptz := coalesce(v_keys[1]::timestamptz, s.to_at, 'infinity');
    v_id     text := coalesce(v_keys[2], '');
    v_now    timestamptz := queen._clock();
    v_budget integer := 10 * queen._page_budget(s);
    v_size   integer := p_limit + 1;
    v_rare   tid[] := queen._rare_jobs(q, s, p_more);
    v_next   record;
    v_rows   tid[];
    v_live   queen.live_offsets[];
    v_job    record;
BEGIN
    o_ids := '{}';
    WHILE v_at IS NOT NULL AND v_budget > 0 LOOP
        v_next := queen._next_jobs(q.id, s, v_rare, v_at, v_id, v_size);
        v_rows := v_next.o_rows;
        v_live := v_next.o_live;
        FOR v_job IN SELECT m.job_id, m.created_at FROM queen._matching_jobs(q, s, p_more, v_rows, v_live, v_now) m
                     WHERE queen._selects_state(s.state, m.state)
                     ORDER BY m.created_at DESC, m.job_id COLLATE "C" DESC LIMIT p_limit + 1
        LOOP
            IF cardinality(o_ids) = p_limit THEN
                RETURN;
            END IF;
            o_ids := array_append(o_ids, v_job.job_id);
            o_next := queen._page_cursor(queen._iso(v_job.created_at), v_job.job_id);
        END LOOP;
        v_at := v_next.o_last_at;
        v_id := v_next.o_last_id;
        v_budget := v_budget - v_size - 4 * cardinality(v_rows);  -- the full check costs that much more
        v_size := least(v_size * 8, v_budget, queen._page_budget(s));
        EXIT WHEN cardinality(o_ids) = p_limit;
    END LOOP;
    o_next := CASE WHEN v_at IS NOT NULL THEN queen._page_cursor(queen._iso(v_at), v_id) END;
END $$;

-- The number of the selected jobs in each state that has any.
CREATE OR REPLACE FUNCTION queen._count_jobs(q queen.queues, s queen.selection_v2, p_more jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = on SET enable_bitmapscan = on SET enable_nestloop = off
SET enable_mergejoin = off SET plan_cache_mode = force_custom_plan SET work_mem = '64MB' AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_live queen.live_offsets[] := queen._live_offsets(q.id, NULL, 0, NULL);
BEGIN
    RETURN (SELECT coalesce(jsonb_object_agg(c.state, c.n), '{}')
            FROM (SELECT m.state, count(*) AS n FROM queen._matching_jobs(q, s, p_more, NULL, v_live, v_now) m
                  GROUP BY 1) c);
END $$;

-- {jobs, next}, or with p_count {count, atLeast, states}. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.list_jobs_v2(
    p_tenant uuid, p_queue text, p_selection queen.selection_v2, p_after text, p_limit integer, p_count boolean,
    p_more jsonb DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_queue  queen.queues := queen._queue(p_tenant, p_queue);
    v_states jsonb;
    v_page   record;
BEGIN
    IF v_queue.id IS NULL THEN
        RETURN NULL;
    ELSIF p_count THEN
        v_states := queen._count_jobs(v_queue, p_selection, p_more);
        RETURN jsonb_build_object('atLeast', false, 'states', v_states, 'count', (
            SELECT coalesce(sum(c.value::bigint), 0) FROM jsonb_each(v_states) c
            WHERE queen._selects_state(p_selection.state, c.key)));
    END IF;
    v_page := queen._page_of_jobs(v_queue, p_selection, p_more, p_after, p_limit);
    RETURN jsonb_build_object('next', v_page.o_next, 'jobs', array_remove(ARRAY(
        SELECT queen._job_json(j.job, v_queue, s.state, s.run, s.run_at) - 'errors'
        FROM unnest(v_page.o_ids) AS u (id),
             LATERAL (SELECT j AS job FROM queen.jobs j WHERE j.queue_id = v_queue.id AND j.job_id = u.id OFFSET 0) j,
             queen._job_status(j.job) s), NULL));
END $$;
