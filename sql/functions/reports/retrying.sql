-- Lists and counts the messages of a queue that wait for another delivery.

-- Whether a cursor without runs has delivered its next message, and nobody holds that now.
CREATE OR REPLACE FUNCTION queen._head_is_retrying(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (c.unfinished IS NULL AND NOT queen._is_leased(c, p_now)
            AND (c.attempt_offset > c.committed OR queen._is_delayed(c, p_now))) IS TRUE
$$;

CREATE OR REPLACE FUNCTION queen._run_is_retrying(r queen.log_runs, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (NOT queen._run_is_leased(r, p_now) AND (r.attempts > 0 OR queen._run_is_delayed(r, p_now))) IS TRUE
$$;

CREATE OR REPLACE FUNCTION queen._retrying_json(p_partition text, r queen.log_runs, p_offset bigint) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_job queen.jobs := (SELECT j FROM queen._job_at(r.partition_id, p_offset) j
                         WHERE r.consumer_group = queen._queue_mode());
BEGIN
    RETURN jsonb_build_object(
        'partition', p_partition, 'partitionId', r.partition_id, 'offset', p_offset, 'consumerGroup', r.consumer_group,
        'attempts', r.attempts, 'priority', r.priority, 'retryAt', queen._iso_ms(r.visible_at), 'lastError', r.error,
        'errorType', r.error_type, 'taskName', coalesce(r.task, v_job.task),
        'jobId', queen._shown_job_id(v_job.job_id));
END $$;

-- The first p_limit retrying messages of a queue, soonest first; null if there is no such queue.
CREATE OR REPLACE FUNCTION queen.list_retrying_v1(p_tenant uuid, p_queue text, p_limit integer) RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off SET enable_sort = off AS $$
    SELECT (SELECT jsonb_build_object(
                'truncated', count(*) > p_limit,
                'messages', coalesce(jsonb_agg(queen._retrying_json(m.partition, m.run, m.pos) ORDER BY m.n)
                                     FILTER (WHERE m.n <= p_limit), '[]'))
            FROM (SELECT s.*, row_number() OVER () AS n
                  FROM (SELECT p.name AS partition, r.run, r.pos
                        FROM queen.log_partitions p,
                             LATERAL (SELECT c FROM queen.log_consumers c
                                      WHERE c.partition_id = p.id AND c.committed < p.last_offset OFFSET 0) k,
                             LATERAL (SELECT r.* FROM generate_series(0, coalesce((k.c).top_priority, 0)) n,
                                           unnest('{released,leased}'::text[]) s,
                                           LATERAL (SELECT r AS run, o.pos
                                                    FROM queen._runs_visible(
                                                             k.c, n, s, '-infinity',
                                                             CASE WHEN s = 'leased' THEN t.now ELSE 'infinity' END) r,
                                                         queen._each(r.offsets) o
                                                    WHERE queen._run_is_retrying(r, t.now) LIMIT p_limit + 1) r
                                      WHERE (k.c).unfinished > 0
                                      UNION ALL
                                      SELECT queen._head_run(k.c, t.now), (k.c).committed + 1
                                      WHERE queen._head_is_retrying(k.c, t.now)) r
                        WHERE p.queue_id = q.id AND p.segment_count > 0
                        ORDER BY (r.run).visible_at, p.name, r.pos LIMIT p_limit + 1) s) m)
    FROM queen.queues q, queen._clock() AS t (now) WHERE q.tenant_id = p_tenant AND q.name = p_queue
$$;

-- Examines the next p_budget runs of a queue, in the order of partition id, group, priority and offset. p_after are
-- those four keys of the last message that the caller has dealt with. A partition or a cursor without runs takes a
-- row too, so the cost is bounded. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._scan_retrying(
    p_qid uuid, s queen.selection_v2, p_after text[], p_budget integer, p_now timestamptz)
RETURNS TABLE (n bigint, partition text, run queen.log_runs, offsets int8multirange, selected boolean, place text[])
LANGUAGE sql STABLE AS $$
    SELECT row_number() OVER (), p.name, r.run, r.offsets,
           queen._run_is_retrying(r.run, p_now) AND NOT isempty(r.offsets)
               AND queen._selects_failure(s, (r.run).task, (r.run).error_type, (r.run).error),
           ARRAY[p.id::text, coalesce((k.c).consumer_group, ''), coalesce((r.run).priority, 6)::text,
                 coalesce((r.run).last_offset, -1)::text]
    FROM (SELECT coalesce(p_after[1], '00000000-0000-0000-0000-000000000000')::uuid AS pid,
                 coalesce(p_after[2], '') AS grp, coalesce(p_after[3]::integer, 0) AS priority,
                 coalesce(p_after[4]::bigint, -1) AS pos OFFSET 0) a
    CROSS JOIN LATERAL (SELECT p.id, p.name, p.last_offset FROM queen.log_partitions p
                        WHERE (p.queue_id, p.id) >= (p_qid, a.pid) AND p.queue_id <= p_qid
                        ORDER BY p.queue_id, p.id OFFSET 0) p
    LEFT JOIN LATERAL (SELECT c, (p.id, c.consumer_group) = (a.pid, a.grp) AS resumed FROM queen.log_consumers c
                       WHERE c.partition_id = p.id AND c.committed < p.last_offset
                         AND (p.id, c.consumer_group) >= (a.pid, a.grp)
                         AND c.consumer_group = coalesce(s.consumer_group, c.consumer_group)
                         AND p.name = coalesce(s.partition, p.name)
                       ORDER BY c.consumer_group OFFSET 0) k ON true
    LEFT JOIN LATERAL (
        SELECT r.run, queen._from((r.run).offsets, f.first) AS offsets
        FROM (SELECT n, CASE WHEN k.resumed AND n = a.priority THEN a.pos + 1 ELSE 0 END AS first
              FROM generate_series(CASE WHEN k.resumed THEN a.priority ELSE 0 END, coalesce((k.c).top_priority, 0)) n
              OFFSET 0) f,
             LATERAL ((SELECT r AS run FROM queen._runs_from(p.id, (k.c).consumer_group, f.n,
                                                             greatest(f.first, (k.c).committed + 1)) r OFFSET 0)
                      UNION ALL
                      SELECT queen._head_run(k.c, p_now) WHERE queen._head_is_retrying(k.c, p_now)) r
        OFFSET 0) r ON true
    -- The place of p_after takes no row, or a budget of 1 would never get past it.
    WHERE (NOT isempty(r.offsets) OR (p.id, coalesce((k.c).consumer_group, '')) > (a.pid, a.grp)) IS TRUE
    LIMIT p_budget
$$;

CREATE OR REPLACE FUNCTION queen._retrying_keys(p_after text) RETURNS text[]
LANGUAGE sql STABLE AS $$ SELECT queen._page_keys(p_after, 'uuid', 'text', 'smallint', 'bigint') $$;

-- One page of the selected messages in the order of _scan_retrying: {messages, truncated, next}, or with p_count
-- {count, atLeast}. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.search_retrying_v2(
    p_tenant uuid, p_queue text, p_selection queen.selection_v2, p_after text, p_limit integer, p_count boolean)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_qid      uuid := (queen._queue(p_tenant, p_queue)).id;
    v_keys     text[] := queen._retrying_keys(p_after);
    v_budget   integer := queen._page_budget(p_selection);
    v_now      timestamptz := queen._clock();
    v_messages jsonb[] := '{}';
    v_next     text;
    v_at       record;
    v_offset   bigint;
BEGIN
    IF v_qid IS NULL THEN
        RETURN NULL;
    ELSIF p_count THEN
        RETURN (SELECT jsonb_build_object('count', coalesce(sum(queen._size(r.offsets)) FILTER (WHERE r.selected), 0),
                                          'atLeast', count(*) = v_budget)
                FROM queen._scan_retrying(v_qid, p_selection, v_keys, v_budget, v_now) r);
    END IF;
    <<runs>>
    FOR v_at IN SELECT * FROM queen._scan_retrying(v_qid, p_selection, v_keys, v_budget, v_now) r
                WHERE r.selected OR r.n = v_budget
    LOOP
        FOR v_offset IN SELECT o.pos FROM queen._each(v_at.offsets) o WHERE v_at.selected LOOP
            v_messages := array_append(v_messages, queen._retrying_json(v_at.partition, v_at.run, v_offset));
            IF cardinality(v_messages) = p_limit THEN
                v_next := queen._page_cursor(VARIADIC v_at.place[:3] || v_offset::text);
                EXIT runs;
            END IF;
        END LOOP;
        v_next := CASE WHEN v_at.n = v_budget THEN queen._page_cursor(VARIADIC v_at.place) END;
    END LOOP;
    RETURN jsonb_build_object('messages', v_messages, 'truncated', v_next IS NOT NULL, 'next', v_next);
END $$;

-- The last errors of some delivered messages; '' for none.
CREATE OR REPLACE FUNCTION queen.log_last_errors_v1(p_pid uuid, p_group text, p_offsets bigint[]) RETURNS text[]
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT ARRAY(SELECT coalesce((SELECT r.error FROM queen._run_at(c.whole, o) r),
                                 CASE WHEN o = c.committed + 1 THEN (c.whole).last_error END, '')
                 FROM unnest(p_offsets) o LEFT JOIN queen._cursor(p_pid, p_group) c ON true)
$$;

-- Whether a queue whose messages were last found undecryptable at p_found_at still hides some. A broker hides them for
-- up to an hour. Only the first runs are examined.
CREATE OR REPLACE FUNCTION queen._awaits_key(p_qid uuid, p_found_at timestamptz, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_all queen.selection_v2;
BEGIN
    RETURN p_found_at > p_now - interval '65 minutes' AND EXISTS (
        SELECT FROM queen._scan_retrying(p_qid, v_all, NULL, 1000, p_now) r
        WHERE (r.run).error_type = 'Undecryptable' AND queen._run_is_delayed(r.run, p_now));
END $$;
