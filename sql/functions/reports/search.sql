-- Searches, sorts and pages through queues, partitions, groups and timer queues.
--
-- Every search function takes the same arguments and returns {rows, total}, where total counts all
-- matches. p_text is a case-insensitive substring of the name. p_sort is 'name', or a count that is
-- sorted in descending order. Null filters match everything.
--
-- Each function reads all candidate names once and builds JSON only for the page. OFFSET 0 keeps a
-- subquery an index lookup whatever the planner's statistics say.

-- A name without the digits at its end.
CREATE OR REPLACE FUNCTION queen._stem(p_name text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT rtrim(p_name, '0123456789') $$;

-- The lag of a queue's slowest group, and the same with the time under limits and in retries. Without groups,
-- both are the age of the oldest message.
CREATE OR REPLACE FUNCTION queen._queue_ages(s queen.queue_stats) RETURNS TABLE (seconds bigint, oldest bigint)
LANGUAGE sql STABLE AS $$
    SELECT queen._seconds_since(CASE WHEN count(*) > 0 THEN min(g.since) ELSE s.waits_oldest END,
                                coalesce(s.as_of, queen._clock())),
           queen._seconds_since(CASE WHEN count(*) > 0 THEN min(g.oldest_at) ELSE s.waits_oldest END,
                                coalesce(s.as_of, queen._clock()))
    FROM queen._group_waits(s.queue_id) g WHERE s.backlog > 0 OR g.backlog = 0 AND g.oldest_at IS NOT NULL
$$;

-- Queues with their cached statistics.
CREATE OR REPLACE FUNCTION queen.search_queues_v1(
    p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer,
    p_offset integer)
RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    WITH matches AS MATERIALIZED (
        SELECT q.id, q.name, q.paused, q.keyed, CASE WHEN p_sort <> 'name' THEN coalesce((
                   SELECT CASE p_sort
                       WHEN 'partitions' THEN s.partitions
                       WHEN 'pending' THEN s.backlog - s.processing
                       WHEN 'processing' THEN s.processing
                       WHEN 'deadLetter' THEN s.dead
                       WHEN 'total' THEN s.total
                       WHEN 'retainedBytes' THEN s.bytes
                       WHEN 'lagSeconds' THEN (SELECT l.seconds FROM queen._queue_ages(s) l)
                       WHEN 'oldestSeconds' THEN (SELECT l.oldest FROM queen._queue_ages(s) l) END
                   FROM queen.queue_stats s WHERE s.queue_id = q.id), 0) END AS rank
        FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND (p_queue IS NULL OR q.name = p_queue)
          AND queen._contains(q.name, p_text))
    SELECT jsonb_build_object(
        'total', (SELECT count(*) FROM matches),
        'statsAge', queen._stats_age(queen._clock(), p_tenant),
        'rows', coalesce(jsonb_agg(jsonb_build_object(
            'name', m.name, 'paused', m.paused, 'keyed', m.keyed, 'partitions', coalesce(s.partitions, 0),
            'pending', coalesce(s.backlog - s.processing, 0),
            'processing', coalesce(s.processing, 0), 'deadLetter', coalesce(s.dead, 0),
            'total', coalesce(s.total, 0), 'retainedBytes', coalesce(s.bytes, 0),
            'lagSeconds', l.seconds, 'oldestSeconds', l.oldest)
            ORDER BY m.rank DESC, m.name), '[]'))
    FROM (SELECT * FROM matches ORDER BY rank DESC, name LIMIT p_limit OFFSET p_offset) m
    LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats s WHERE s.queue_id = m.id OFFSET 0) s ON true
    CROSS JOIN queen._queue_ages(s) l
$$;

-- The partitions of p_queue with live counts, for p_group or for the queue as a whole. Returns null
-- if the queue does not exist. A custom plan lets PostgreSQL hash the array of ids.
-- A number at the end of a name sorts by its value. Numbers elsewhere would need a regular
-- expression for every partition, or an ICU collation that not every server has.
CREATE OR REPLACE FUNCTION queen.search_partitions_v1(
    p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer,
    p_offset integer)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qids  uuid[] := queen._queue_ids(p_tenant, p_queue);
    v_qid   uuid := v_qids[1];
    v_total bigint;
    v_page  uuid[];  -- null if the order depends on the cursors
    v_rows  jsonb;
BEGIN
    IF v_qid IS NULL THEN
        RETURN NULL;
    END IF;
    -- Reading cursors is the expensive part, so choose the page first when the order allows it.
    WITH matches AS MATERIALIZED (
        SELECT p.id, p.name, CASE p_sort WHEN 'total' THEN p.last_offset - p.log_start
                                         WHEN 'retainedBytes' THEN p.stored_bytes END AS rank
        FROM queen.log_partitions p WHERE p.queue_id = v_qid AND queen._contains(p.name, p_text))
    SELECT (SELECT count(*) FROM matches),
           CASE WHEN p_sort NOT IN ('pending', 'processing') THEN ARRAY(
               SELECT id FROM matches ORDER BY rank DESC, queen._stem(name), length(name), name
               LIMIT p_limit OFFSET p_offset) END
    INTO v_total, v_page;

    WITH page AS (
        SELECT f.*, CASE p_sort WHEN 'pending' THEN f.backlog - f.processing
                                WHEN 'processing' THEN f.processing
                                ELSE -array_position(v_page, f.pid) END AS rank
        FROM (SELECT g.pid, g.name, g.done, g.backlog, g.processing
              FROM queen._group_figures(v_qid, p_group, v_now) g WHERE p_group IS NOT NULL
              UNION ALL
              SELECT w.pid, w.name, w.done, w.backlog, w.processing
              FROM queen._queue_figures(v_qids, v_now) w WHERE p_group IS NULL) f
        WHERE CASE WHEN v_page IS NULL THEN queen._contains(f.name, p_text)
                   ELSE f.pid = ANY (v_page) END
        ORDER BY rank DESC, queen._stem(f.name), length(f.name), f.name
        LIMIT p_limit OFFSET CASE WHEN v_page IS NULL THEN p_offset ELSE 0 END)
    SELECT jsonb_agg(jsonb_build_object(
               'name', f.name, 'id', f.pid, 'pending', f.backlog - f.processing,
               'processing', f.processing, 'total', p.last_offset - p.log_start + 1,
               'retainedBytes', p.stored_bytes, 'newestMessage', queen._iso_ms(p.newest_at),
               'lagSeconds', queen._seconds_since(oldest.created_at, v_now))
               ORDER BY f.rank DESC, queen._stem(f.name), length(f.name), f.name)
    INTO v_rows
    FROM page f
    CROSS JOIN LATERAL (SELECT * FROM queen.log_partitions p WHERE p.id = f.pid OFFSET 0) p
    LEFT JOIN LATERAL (
        SELECT s.created_at FROM queen.log_segments s
        WHERE f.backlog > 0 AND s.partition_id = f.pid AND s.base_offset <= f.done + 1
        ORDER BY s.base_offset DESC LIMIT 1) oldest ON true;
    RETURN jsonb_build_object('total', v_total, 'rows', coalesce(v_rows, '[]'));
END $$;

-- One row per group and queue, from the cached statistics. p_text matches either name.
CREATE OR REPLACE FUNCTION queen.search_groups_v1(
    p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer,
    p_offset integer)
RETURNS jsonb
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    WITH matches AS MATERIALIZED (
        SELECT s.consumer_group AS name, q.name AS queue, s.backlog AS lag,
               queen._seconds_since(s.since, coalesce(l.as_of, (SELECT queen._clock())))
                   AS "lagSeconds",
               queen._seconds_since(s.oldest_at, coalesce(l.as_of, (SELECT queen._clock()))) AS "oldestSeconds"
        FROM queen.queues q
        LEFT JOIN queen.queue_stats l ON l.queue_id = q.id AND l.as_of IS NOT NULL
        CROSS JOIN queen._group_waits(q.id) s
        WHERE q.tenant_id = p_tenant AND (p_queue IS NULL OR q.name = p_queue)
          AND (p_group IS NULL OR s.consumer_group = p_group)
          AND (queen._contains(s.consumer_group, p_text) OR queen._contains(q.name, p_text)))
    SELECT jsonb_build_object(
        'total', (SELECT count(*) FROM matches),
        'statsAge', queen._stats_age(queen._clock(), p_tenant),
        'rows', ARRAY(
            SELECT m FROM matches m
            ORDER BY CASE p_sort WHEN 'lag' THEN m.lag WHEN 'lagSeconds' THEN m."lagSeconds"
                                 WHEN 'oldestSeconds' THEN m."oldestSeconds" END DESC,
                     m.name, m.queue
            LIMIT p_limit OFFSET p_offset))
$$;

-- The queues that have pending timers. Such a queue need not exist yet.
CREATE OR REPLACE FUNCTION queen.search_timers_v1(
    p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer,
    p_offset integer)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    WITH matches AS MATERIALIZED (
        SELECT t.queue AS name, count(*) AS timers, queen._iso_ms(min(t.deliver_at)) AS "nextDue",
               count(*) FILTER (WHERE t.resumes) AS suspended
        FROM queen.log_timers t
        WHERE t.tenant_id = p_tenant AND (p_queue IS NULL OR t.queue = p_queue)
          AND queen._contains(t.queue COLLATE "default", p_text)
        GROUP BY t.queue)
    SELECT jsonb_build_object(
        'total', (SELECT count(*) FROM matches),
        'rows', ARRAY(SELECT m FROM matches m
                      ORDER BY CASE p_sort WHEN 'timers' THEN m.timers WHEN 'suspended' THEN m.suspended END DESC,
                               CASE p_sort WHEN 'nextDue' THEN m."nextDue" END, m.name
                      LIMIT p_limit OFFSET p_offset))
$$;
