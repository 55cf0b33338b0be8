-- Reports on queues, their depth and sizes, namespaces and tasks. statistics/counts.sql defines their counts.

-- The message counts of the contract. pending is net of processing; failed is not counted: what
-- failed is pending again, a dead letter or dropped.
CREATE OR REPLACE FUNCTION queen._message_stats(
    p_total numeric, p_backlog numeric, p_processing numeric, p_dead numeric, p_dead_kept numeric, p_dropped numeric)
RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$
    SELECT jsonb_build_object(
        'total', coalesce(p_total, 0),
        'pending', coalesce(p_backlog - p_processing, 0),
        'processing', coalesce(p_processing, 0),
        'completed', coalesce(greatest(p_total - p_backlog - p_dead_kept - p_dropped, 0), 0),
        'failed', NULL, 'deadLetter', coalesce(p_dead, 0), 'dropped', coalesce(p_dropped, 0))
$$;

-- The queues that a list shows.
CREATE OR REPLACE FUNCTION queen._newest_queues(p_tenant uuid) RETURNS SETOF queen.queues
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.queues q WHERE q.tenant_id = p_tenant
    ORDER BY q.created_at DESC, q.name LIMIT 10000
$$;

-- A queue in a list.
CREATE OR REPLACE FUNCTION queen._queue_row(
    q queen.queues, p_partitions bigint, p_bytes numeric, p_segments numeric, p_total numeric,
    p_backlog numeric, p_processing numeric, p_dead numeric, p_dead_kept numeric,
    p_dropped numeric DEFAULT 0)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'id', q.id, 'name', q.name, 'queue', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'storage', 'segments', 'paused', q.paused,
        'createdAt', queen._iso_ms(q.created_at), 'partitions', coalesce(p_partitions, 0),
        'retainedBytes', coalesce(p_bytes, 0),
        'messages', queen._message_stats(p_total, p_backlog, p_processing, p_dead, p_dead_kept,
                                         p_dropped) - 'failed',
        'segments', jsonb_build_object('segments', coalesce(p_segments, 0),
                                       'messages', coalesce(p_total, 0)),
        'options', queen._options_of(q) - 'namespace' - 'task')
$$;

-- What stands around the rows of a list. Keys and timers are expensive to count, so their numbers
-- come from the last run of a maintenance task.
CREATE OR REPLACE FUNCTION queen._queue_list(p_tenant uuid, p_rows jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'queues', coalesce(p_rows, '[]'),
        'queueCount', (SELECT count(*) FROM queen.queues q WHERE q.tenant_id = p_tenant),
        'kvRows', coalesce((SELECT s.keys FROM queen.kv_stats s WHERE s.tenant_id = p_tenant), 0),
        'kvBytes', coalesce((SELECT s.bytes FROM queen.kv_stats s WHERE s.tenant_id = p_tenant), 0),
        'timerRows', coalesce((SELECT s.timers FROM queen.timer_stats s
                               WHERE s.tenant_id = p_tenant), 0),
        'timerBytes', coalesce((SELECT s.bytes FROM queen.timer_stats s
                                WHERE s.tenant_id = p_tenant), 0))
$$;

-- The queues of a tenant, newest first: {queues: [{id, name, queue, namespace, task, storage,
-- createdAt, partitions, retainedBytes, messages: {total, pending, processing, completed,
-- deadLetter, dropped}, segments: {segments, messages}, options}], queueCount, kvRows, kvBytes, timerRows,
-- timerBytes}. The 10,000 newest are listed and counted in full; queueCount says how many there
-- are.
CREATE OR REPLACE FUNCTION queen.list_queues_v1(p_tenant uuid) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(queen._queue_row(q, f.partitions, f.bytes, f.segments, f.total, f.backlog,
                                      f.processing, f.dead, f.dead_kept, f.dropped)
                     ORDER BY q.created_at DESC, q.name)
    INTO v_rows
    FROM queen._newest_queues(p_tenant) q
    CROSS JOIN LATERAL (
        SELECT count(*) AS partitions, sum(f.bytes) AS bytes, sum(f.segments) AS segments,
               sum(f.total) AS total, sum(f.backlog) AS backlog, sum(f.processing) AS processing,
               sum(f.dead) AS dead, sum(f.dead_kept) AS dead_kept, sum(f.dropped) AS dropped
        FROM queen._queue_figures(ARRAY[q.id], v_now) f) f;
    RETURN queen._queue_list(p_tenant, v_rows) || jsonb_build_object('statsAge', 0);
END $$;

-- Names that partition lists name, and where the next page begins: the name to give as p_after,
-- null on the last page.
CREATE OR REPLACE FUNCTION queen._page_end(p_rows bigint, p_limit integer, p_last text)
RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$ SELECT to_jsonb(CASE WHEN p_rows > p_limit THEN p_last END) $$;

-- One queue in full, null when there is none. Totals cover every partition; the list names up to
-- p_limit of them by name, those behind p_after; partitionCount says how many there are and next
-- where to go on.
CREATE OR REPLACE FUNCTION queen.queue_detail_v1(
    p_tenant uuid, p_name text, p_after text DEFAULT NULL, p_limit integer DEFAULT 10000)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_queue queen.queues;
    v_qids  uuid[];
    v_is    record;
BEGIN
    SELECT * INTO v_queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_qids := ARRAY[v_queue.id];
    WITH figures AS MATERIALIZED (SELECT * FROM queen._queue_figures(v_qids, v_now)),
    page AS (
        SELECT f.*, row_number() OVER (ORDER BY f.name) AS place
        FROM (SELECT * FROM figures WHERE p_after IS NULL OR figures.name > p_after
              ORDER BY figures.name LIMIT p_limit + 1) f),
    listed AS MATERIALIZED (
        SELECT f.name, f.place, queen._message_stats(f.total, f.backlog, f.processing, f.dead,
                                                    f.dead_kept, f.dropped) AS stats,
               jsonb_build_object(
                   'id', f.pid, 'name', f.name, 'createdAt', queen._iso_ms(f.created_at),
                   'oldestMessage', queen._iso_ms(o.created_at),
                   'newestMessage', CASE WHEN f.segments > 0 THEN queen._iso_ms(f.newest_at) END,
                   'lastActivity', queen._iso_ms(f.last_write_at), 'retainedBytes', f.bytes,
                   'cursor', jsonb_build_object('totalConsumed', f.consumed,
                                                'batchesConsumed', 0)) AS part
        FROM page f
        LEFT JOIN LATERAL (
            SELECT s.created_at FROM queen.log_segments s
            WHERE s.partition_id = f.pid AND s.base_offset = f.log_start OFFSET 0) o ON true
        WHERE f.place <= p_limit)
    SELECT t.*, l.*, (SELECT count(*) FROM page) AS rows
    INTO v_is
    FROM (SELECT count(*) AS partitions, sum(f.total) AS total, sum(f.backlog) AS backlog,
                 sum(f.processing) AS processing, sum(f.dead) AS dead,
                 sum(f.dead_kept) AS dead_kept, sum(f.dropped) AS dropped,
                 coalesce(sum(f.segments), 0) AS segments,
                 coalesce(sum(f.bytes), 0) AS bytes
          FROM figures f) t
    CROSS JOIN (SELECT coalesce(jsonb_agg(
                           d.part || jsonb_build_object('stats', d.stats, 'messages', d.stats)
                           ORDER BY d.place), '[]') AS parts,
                       max(d.name) FILTER (WHERE d.place = p_limit) AS last
                FROM listed d) l;
    RETURN jsonb_build_object(
        'id', v_queue.id, 'name', v_queue.name, 'namespace', coalesce(v_queue.namespace, ''),
        'task', coalesce(v_queue.task, ''), 'createdAt', queen._iso_ms(v_queue.created_at),
        'paused', v_queue.paused, 'partitions', v_is.parts, 'partitionCount', v_is.partitions,
        'next', queen._page_end(v_is.rows, p_limit, v_is.last),
        'totals', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                       v_is.dead_kept, v_is.dropped),
        'retainedBytes', v_is.bytes,
        'segments', jsonb_build_object('segments', v_is.segments,
                                       'messages', coalesce(v_is.total, 0)),
        'unsetOptions', queen._unset_options(v_queue),
        'options', queen._options_of(v_queue) - 'namespace' - 'task') || queen._option_sources(v_queue);
END $$;

-- How much waits in a queue for one group, or, with p_group null, in the queue as a whole: {queue,
-- group, pending, processing, ready, delayed, partitionsPending, partitionsReady, conflation,
-- effectivePending, effectiveReady, slotsWanted, partitionCount, partitions: [{partition, pending, processing,
-- ready}], next}; null when there is no such queue. A queue as a whole has nothing ready in a
-- partition that any group holds. The effective figures are what will be delivered: of a group that
-- conflates one message a partition, else the plain ones.
CREATE OR REPLACE FUNCTION queen.log_queue_depth_v1(
    p_queue text, p_group text DEFAULT NULL,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_after text DEFAULT NULL,
    p_limit integer DEFAULT 10000)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_queue record;
    v_qids  uuid[];
    v_is    record;
    v_group text;     -- whose limits apply
    v_room  bigint;
    v_mean  numeric;  -- seconds that a job takes
    v_alone boolean;  -- the group takes the newest message of each partition alone
BEGIN
    SELECT q.id, v_now - make_interval(secs => q.delayed_processing) AS visible,
           q.delayed_processing > 0 AS delays, queen._is_stopped(q) AS paused, q.ordering = 'none' AS unordered,
           q AS whole, CASE WHEN q.ordering <> 'none' THEN 1 END AS slots_of_key,
           CASE WHEN q.window_buffer > 0
                THEN v_now - make_interval(secs => q.window_buffer) END AS quiet
    INTO v_queue
    FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_qids := ARRAY[v_queue.id];
    v_group := coalesce(p_group, (SELECT min(m.consumer_group) FROM queen.consumer_groups_metadata m
                                  WHERE m.queue_id = v_queue.id HAVING count(*) = 1), queen._queue_mode());
    IF queen._limits_groups(v_queue.whole, v_now) THEN
        v_room := (queen._queue_room(v_queue.whole, queen._group_limit(v_queue.whole, v_group), false, v_now)).o_room;
    END IF;
    IF (v_queue.whole).rate_gap IS NOT NULL OR queen._limits_keys(v_queue.whole) THEN
        v_mean := queen._mean_seconds(v_queue.id);
    END IF;
    v_alone := coalesce((SELECT m.conflation FROM queen.consumer_groups_metadata m
                         WHERE m.queue_id = v_queue.id AND m.consumer_group = p_group LIMIT 1),
                        false);
    WITH unlimited AS MATERIALIZED (
        SELECT f.pid, f.name, f.backlog - f.processing AS pending, f.processing,
               least(f.delayed + y.young, f.backlog - f.processing) AS delayed, CASE
            -- After a change of mode, new messages wait for those that were delivered without ordering.
            WHEN f.held AND NOT (f.shared AND v_queue.unordered) OR v_queue.paused OR f.newest_at > v_queue.quiet THEN 0
            ELSE greatest(f.backlog - f.processing - f.delayed - y.young, 0) END AS ready
        FROM (SELECT g.pid, g.name, g.newest_at, g.last_offset, g.done, g.backlog, g.processing,
                     g.held, g.delayed, g.shared
              FROM queen._group_figures(v_queue.id, p_group, v_now) g
              WHERE p_group IS NOT NULL
              UNION ALL
              SELECT w.pid, w.name, w.newest_at, w.last_offset, w.done, w.backlog, w.processing,
                     w.held, w.delayed, w.shared
              FROM queen._queue_figures(v_qids, v_now) w
              WHERE p_group IS NULL) f,
             LATERAL (SELECT CASE WHEN v_queue.delays AND f.backlog > 0 AND f.newest_at > v_queue.visible
                                  THEN queen._count_not_due(f.pid, v_group, f.done, f.last_offset, v_queue.visible,
                                                            v_now)
                                  ELSE 0 END AS young OFFSET 0) y),
    figures AS MATERIALIZED (
        SELECT f.name, f.pending, f.processing, f.delayed, f.ready AS visible, least(f.ready, v_room, k.room) AS ready,
               least(f.processing, v_queue.slots_of_key) AS running,
               least(f.processing + f.ready, CASE k.slots WHEN 0 THEN f.processing ELSE k.slots END,
                     v_queue.slots_of_key) AS usable
        FROM unlimited f
        LEFT JOIN LATERAL (
            SELECT queen._key_room(c.whole, l, CASE WHEN v_queue.unordered THEN f.processing END, v_now) AS room,
                   queen._allowed_slots(l, (c.whole).throttled_until > v_now, v_mean) AS slots
            FROM queen._key_rules(v_queue.whole, f.name) l LEFT JOIN queen._cursor(f.pid, v_group) c ON true
            WHERE f.ready > 0 AND (v_queue.whole).ack_mode = 'individual' OFFSET 0) k ON true),
    page AS (
        SELECT f.*, row_number() OVER (ORDER BY f.name) AS place
        FROM (SELECT * FROM figures WHERE p_after IS NULL OR figures.name > p_after
              ORDER BY figures.name LIMIT p_limit + 1) f)
    SELECT t.*, l.*
    INTO v_is
    FROM (SELECT count(*) AS partitions, coalesce(sum(f.pending), 0) AS pending,
                 coalesce(sum(f.processing), 0) AS processing, least(coalesce(sum(f.ready), 0), v_room) AS ready,
                 coalesce(sum(f.delayed), 0) AS delayed, coalesce(sum(f.visible), 0) AS visible,
                 coalesce(sum(f.running), 0) AS running, coalesce(sum(f.usable), 0) AS usable,
                 count(*) FILTER (WHERE f.pending > 0) AS partitions_pending,
                 least(count(*) FILTER (WHERE f.ready > 0), v_room) AS partitions_ready
          FROM figures f) t
    CROSS JOIN (SELECT coalesce(jsonb_agg(jsonb_build_object(
                           'partition', d.name, 'pending', d.pending,
                           'processing', d.processing, 'ready', d.ready)
                           ORDER BY d.place) FILTER (WHERE d.place <= p_limit), '[]') AS parts,
                       count(*) AS rows, max(d.name) FILTER (WHERE d.place = p_limit) AS last
                FROM page d) l;
    RETURN jsonb_build_object(
        'queue', p_queue, 'group', p_group, 'pending', v_is.pending,
        'processing', v_is.processing, 'ready', v_is.ready, 'delayed', v_is.delayed,
        'limited', v_is.visible - v_is.ready,
        'partitionsPending', v_is.partitions_pending, 'partitionsReady', v_is.partitions_ready,
        'slotsWanted', queen._slots_wanted(v_queue.whole, v_group, v_is.running, v_is.usable, v_is.ready > 0, v_mean),
        'conflation', v_alone,
        'effectivePending', CASE WHEN v_alone THEN v_is.partitions_pending ELSE v_is.pending END,
        'effectiveReady', CASE WHEN v_alone THEN v_is.partitions_ready ELSE v_is.ready END,
        'partitionCount', v_is.partitions, 'partitions', v_is.parts,
        'next', queen._page_end(v_is.rows, p_limit, v_is.last));
END $$;

-- Stored bytes of a queue by partition: {queue, partitions: {name: bytes}, partitionCount,
-- retainedBytes, next}; null when there is no such queue.
CREATE OR REPLACE FUNCTION queen.queue_sizes_v1(
    p_tenant uuid, p_name text, p_after text DEFAULT NULL, p_limit integer DEFAULT 10000)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_qid uuid;
    v_all record;
    v_is  record;
BEGIN
    SELECT q.id INTO v_qid FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    SELECT count(*) AS partitions, coalesce(sum(p.stored_bytes), 0) AS bytes INTO v_all
    FROM queen.log_partitions p WHERE p.queue_id = v_qid;
    SELECT coalesce(jsonb_object_agg(d.name, d.stored_bytes) FILTER (WHERE d.place <= p_limit),
                    '{}') AS sizes,
           count(*) AS rows, max(d.name) FILTER (WHERE d.place = p_limit) AS last
    INTO v_is
    FROM (SELECT p.name, p.stored_bytes, row_number() OVER (ORDER BY p.name) AS place
          FROM queen.log_partitions p
          WHERE p.queue_id = v_qid AND (p_after IS NULL OR p.name > p_after)
          ORDER BY p.name LIMIT p_limit + 1) d;
    RETURN jsonb_build_object(
        'queue', p_name, 'partitions', v_is.sizes, 'partitionCount', v_all.partitions,
        'retainedBytes', v_all.bytes, 'next', queen._page_end(v_is.rows, p_limit, v_is.last));
END $$;

-- The values of a label, by name: {namespaces: [{namespace, queues, partitions, messages: {total,
-- pending}}], namespaceCount}, or the same of tasks. Queues without the label are in no row. The
-- first 10,000 are listed and counted; the count says how many there are.
CREATE OR REPLACE FUNCTION queen.list_labels_v1(p_tenant uuid, p_label text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_labels text[];
    v_rows   jsonb;
BEGIN
    IF p_label NOT IN ('namespace', 'task') THEN
        RAISE EXCEPTION 'unknown label "%"; allowed: namespace, task', p_label
            USING ERRCODE = '22023';
    END IF;
    v_labels := ARRAY(SELECT DISTINCT CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END
                      FROM queen.queues q WHERE q.tenant_id = p_tenant
                        AND CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END <> ''
                      ORDER BY 1);
    WITH labels AS (
        SELECT q.label, count(DISTINCT q.id) AS queues, count(f.pid) AS partitions,
               coalesce(sum(f.total), 0) AS total,
               coalesce(sum(f.backlog - f.processing), 0) AS pending
        FROM (SELECT q.id, CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END AS label
              FROM queen.queues q WHERE q.tenant_id = p_tenant) q
        LEFT JOIN LATERAL queen._queue_figures(ARRAY[q.id], v_now) f ON true
        WHERE q.label <> '' AND q.label <= coalesce((SELECT v_labels[10000]), q.label)
        GROUP BY q.label)
    SELECT jsonb_agg(jsonb_build_object(
               p_label, l.label, 'queues', l.queues, 'partitions', l.partitions,
               'messages', jsonb_build_object('total', l.total, 'pending', l.pending))
               ORDER BY l.label)
    INTO v_rows
    FROM labels l;
    RETURN jsonb_build_object(p_label || 's', coalesce(v_rows, '[]'),
                              p_label || 'Count', cardinality(v_labels));
END $$;

-- A tenant at one glance: {queues, partitions, namespaces, tasks, messages, lag: {time, offset},
-- throughput, timestamp, statsAge: 0}. lag is over the partitions with a backlog: how many messages
-- it has and for how many seconds the oldest has been stored; zeros when there is none.
-- ingestedPerSecond: messages of the last 5 minutes that are still stored. processedPerSecond is
-- counted from the statistics on, and null while there are none: rows say what groups are done
-- with, not when they were.
CREATE OR REPLACE FUNCTION queen.resources_overview_v1(p_tenant uuid) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_since timestamptz := v_now - interval '5 minutes';
    v_qids  uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_names record;
    v_is    record;
BEGIN
    SELECT count(DISTINCT nullif(q.namespace, '')) AS namespaces,
           count(DISTINCT nullif(q.task, '')) AS tasks
    INTO v_names
    FROM queen.queues q WHERE q.tenant_id = p_tenant;
    WITH parts AS MATERIALIZED (
        SELECT w.queue_id, w.total, w.backlog, w.processing, w.dead, w.dead_kept, w.dropped, w.consumed,
               CASE WHEN w.backlog > 0 THEN greatest(0, extract(epoch FROM v_now - (
                   SELECT s.created_at FROM queen.log_segments s
                   WHERE s.partition_id = w.pid AND s.base_offset <= w.done + 1
                   ORDER BY s.base_offset DESC LIMIT 1))) END AS age,
               CASE WHEN w.newest_at >= v_since
                    THEN w.last_offset - queen._offset_until(
                        w.pid, v_since, w.log_start - 1, w.last_offset) END AS ingested
        FROM queen._queue_figures(v_qids, v_now) w)
    SELECT t.*, r.consumed
    INTO v_is
    FROM (SELECT count(*) AS partitions, sum(f.total) AS total, sum(f.backlog) AS backlog,
                 sum(f.processing) AS processing, sum(f.dead) AS dead,
                 sum(f.dead_kept) AS dead_kept, sum(f.dropped) AS dropped,
                 queen._spread(array_agg(f.age)) AS ages,
                 queen._spread(array_agg(f.backlog) FILTER (WHERE f.backlog > 0)) AS offsets,
                 coalesce(sum(f.ingested), 0) AS ingested
          FROM parts f) t
    CROSS JOIN (SELECT sum(g.consumed) AS consumed
                FROM (SELECT f.queue_id, sum(f.consumed)::bigint AS consumed
                      FROM parts f GROUP BY f.queue_id) f
                CROSS JOIN LATERAL (
                    SELECT g.consumed
                    FROM queen.queue_stats s, queen._rates(s, v_now, s.pushed, f.consumed) g
                    WHERE s.queue_id = f.queue_id OFFSET 0) g) r;
    RETURN jsonb_build_object(
        'queues', cardinality(v_qids), 'partitions', v_is.partitions,
        'namespaces', v_names.namespaces, 'tasks', v_names.tasks,
        'messages', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                         v_is.dead_kept, v_is.dropped),
        'lag', jsonb_build_object('time', v_is.ages, 'offset', v_is.offsets),
        'throughput', jsonb_build_object(
            'ingestedPerSecond', trim_scale(round(v_is.ingested / 300, 3)),
            'processedPerSecond', trim_scale(round(v_is.consumed, 3))),
        'timestamp', queen._iso_ms(v_now), 'statsAge', 0);
END $$;

-- Average, median, least and greatest, to three decimals; zeros for what is null.
CREATE OR REPLACE FUNCTION queen._spread_of(
    p_avg numeric, p_median numeric, p_min numeric, p_max numeric)
RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$
    SELECT jsonb_build_object(
        'avg', coalesce(trim_scale(round(p_avg, 3)), 0),
        'median', coalesce(trim_scale(round(p_median, 3)), 0),
        'min', coalesce(trim_scale(round(p_min, 3)), 0),
        'max', coalesce(trim_scale(round(p_max, 3)), 0))
$$;

-- The same of some numbers; zeros of none.
CREATE OR REPLACE FUNCTION queen._spread(p_values numeric[]) RETURNS jsonb
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._spread_of(avg(v), (percentile_cont(0.5) WITHIN GROUP (ORDER BY v))::numeric,
                            min(v), max(v))
    FROM unnest(p_values) AS u (v)
$$;
