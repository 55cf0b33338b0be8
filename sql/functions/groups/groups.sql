-- Administration of consumer groups: the list, lag and detail reports, deletion and subscription
-- changes. The lock order below also holds for seek.sql.
--
-- A report only reads, from one snapshot. It defines done, lag and the start of a registered group
-- without a cursor as statistics/counts.sql does. The time lag is the age of the segment that holds
-- the first message above the cursor, which is one primary key lookup.
--
-- Functions that move cursors take locks in this order:
--   group key, exclusive   A seek locks the key of its queue, and a deletion those of all the
--                          group's queues in ascending order. Pops only try this lock. While it
--                          is held, they neither register the group nor create its cursors.
--   queues                 FOR KEY SHARE, by name. Deleting the queue waits from here on.
--   log_partitions         FOR KEY SHARE, by id (seek only)
--   log_consumers          FOR UPDATE, by (partition_id, consumer_group)
--   leaf tables            consumer_groups_metadata, group_seeks, consumer_watermarks, hotlist_repairs
-- A seek or deletion may therefore wait for a pop, an ack or the deletion of the queue. A pop never
-- waits for them: it skips the locked cursors and reports them as leased for 250 ms. Acks of the
-- same group wait. Other groups and all pushes continue.
--
-- Each call is one transaction, even over 100,000 partitions, so a group is never partly moved.
-- The functions assume READ COMMITTED. They lock cursors in one statement and write them in the
-- next, so the write sees the previous lock holder's changes and every push committed until then.
-- Expected failures are returned in an "error" field, not raised.

-- The cursors of some queues for the groups from p_first to p_last, where null is no bound. A
-- registered group without a cursor appears where it will start, with is_row false. oldest_at is when
-- the first message above the cursor was stored, or null if none could run. The planner inlines this.
-- Callers force a custom plan, which turns the bounds into index conditions.
CREATE OR REPLACE FUNCTION queen._cursor_figures(
    p_qids uuid[], p_first text, p_last text, p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text, pid uuid, name text, is_row boolean,
               lag bigint, oldest_at timestamptz, consumed bigint, worker_id text, held boolean)
LANGUAGE sql STABLE ROWS 1000 AS $$
    SELECT p.queue_id, g.consumer_group, p.id, p.name, g.is_row,
           greatest(p.last_offset - d.done - g.finished, 0),
           CASE WHEN (g.runs).unfinished > 0 THEN queen._runnable_since(p.id, g.runs, d.done, p_now)
                WHEN g.backs_off IS NOT TRUE THEN o.created_at END,
           g.consumed, g.worker_id, g.held
    FROM unnest(p_qids) AS u (qid)
    CROSS JOIN LATERAL (
        SELECT * FROM queen.log_partitions l WHERE l.queue_id = u.qid OFFSET 0) p
    CROSS JOIN LATERAL (
        SELECT consumer_group, c.committed IS NOT NULL AS is_row,
               coalesce(c.committed, queen._offset_before(p.id, m.subscription_timestamp, p.log_start,
                                                          p.last_offset, p.newest_at)) AS at,
               coalesce(c.delivered_to - c.committed - c.unfinished, 0) AS finished,  -- above the cursor
               coalesce(c.total_consumed, 0) AS consumed, c.runs, c.backs_off,
               CASE WHEN c.leased THEN c.worker_id END AS worker_id, c.leased IS TRUE AS held
        FROM (SELECT *, CASE WHEN c.unfinished IS NOT NULL THEN c END AS runs,
                     queen._is_delayed(c, p_now) AS backs_off, queen._is_leased(c, p_now) AS leased
              FROM queen.log_consumers c
              WHERE c.partition_id = p.id AND c.consumer_group >= coalesce(p_first, '')
                AND (p_last IS NULL OR c.consumer_group <= p_last)) c
        FULL JOIN (SELECT * FROM queen.consumer_groups_metadata m
                   WHERE m.queue_id = u.qid AND m.consumer_group >= coalesce(p_first, '')
                     AND (p_last IS NULL OR m.consumer_group <= p_last)) m USING (consumer_group)
        OFFSET 0) g
    CROSS JOIN LATERAL (SELECT greatest(g.at, p.log_start - 1) AS done) d
    LEFT JOIN LATERAL (
        SELECT s.created_at FROM queen.log_segments s
        WHERE s.partition_id = p.id AND s.base_offset <= d.done + 1 AND p.last_offset > d.done
        ORDER BY s.base_offset DESC LIMIT 1) o ON true
$$;

-- The first p_limit pairs of a group and a queue after the given pair. A null p_after_queue skips the
-- whole group. A group that is registered only with labels has a null queue_id and an empty queue.
-- Groups of pinned pops are known only from their cursors, so this takes one step in each partition.
-- Without p_limit it leaves them out, because the caller reads all cursors anyway.
CREATE OR REPLACE FUNCTION queen._group_page(
    p_tenant uuid, p_after text, p_after_queue text, p_limit integer)
RETURNS TABLE (consumer_group text, queue_id uuid, queue text)
LANGUAGE sql STABLE AS $$
    SELECT *
    FROM (SELECT g.consumer_group, q.id, q.name::text
          FROM queen.queues q,
               LATERAL ((SELECT m.consumer_group FROM queen.consumer_groups_metadata m
                         WHERE m.queue_id = q.id AND m.consumer_group >= p_after
                         ORDER BY 1 LIMIT p_limit + 1)
                        UNION
                        SELECT c.consumer_group
                        FROM queen.log_partitions p,
                             LATERAL (SELECT c.consumer_group FROM queen.log_consumers c
                                      WHERE c.partition_id = p.id AND c.consumer_group >= p_after
                                      ORDER BY 1 LIMIT p_limit + 1) c
                        WHERE p.queue_id = q.id AND p_limit IS NOT NULL) g
          WHERE q.tenant_id = p_tenant
          UNION ALL
          SELECT DISTINCT m.consumer_group, NULL::uuid, ''
          FROM queen.consumer_groups_metadata m
          WHERE m.tenant_id = p_tenant AND m.queue_id IS NULL AND m.consumer_group >= p_after
            AND NOT EXISTS (SELECT FROM queen.consumer_groups_metadata r
                            WHERE r.tenant_id = p_tenant AND r.consumer_group = m.consumer_group
                              AND r.queue_id IS NOT NULL OFFSET 0)) n
    WHERE (n.consumer_group, n.name) > (p_after, p_after_queue)
    ORDER BY n.consumer_group, n.name LIMIT p_limit
$$;

-- The groups of a tenant, as an array with one element for each group and queue: {name, topics,
-- queueName, members, partitionCursors, partitionsWithLag, totalLag, maxTimeLag (s), state, storage,
-- subscriptionMode, subscriptionTimestamp, subscriptionCreatedAt, conflation, kind}. The subscription
-- fields of queue mode are null. Only the page (see _group_page) is counted. Pages follow the
-- database's collation. Without p_limit, the result has 10,000 elements at most, in byte order.
CREATE OR REPLACE FUNCTION queen.get_consumer_groups_v4(
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_limit integer DEFAULT NULL,
    p_after text DEFAULT NULL, p_after_queue text DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_page record;
    v_rows jsonb;
BEGIN
    SELECT array_agg(n.consumer_group) AS groups, array_agg(n.queue_id) AS qids,
           array_agg(n.queue) AS queues, array_agg(DISTINCT n.queue_id) AS distinct_qids,
           min(n.consumer_group) AS first, max(n.consumer_group) AS last
    INTO v_page
    FROM queen._group_page(p_tenant, coalesce(p_after, ''), p_after_queue, p_limit) n;
    IF p_limit IS NULL THEN
        v_page.distinct_qids := queen._queue_ids(p_tenant, NULL);
        v_page.first := NULL;
        v_page.last := NULL;
    END IF;
    WITH joined AS MATERIALIZED (
        SELECT *
        FROM unnest(v_page.groups, v_page.qids, v_page.queues) AS n (consumer_group, queue_id, name)
        FULL JOIN (SELECT f.queue_id, f.consumer_group, count(*) FILTER (WHERE f.is_row) AS cursors,
                          count(*) FILTER (WHERE f.lag > 0) AS lagging, sum(f.lag) AS lag,
                          sum(f.consumed) AS consumed,
                          queen._seconds_since(min(f.oldest_at), v_now) AS age
                   FROM queen._cursor_figures(v_page.distinct_qids, v_page.first, v_page.last, v_now) f
                   GROUP BY f.queue_id, f.consumer_group) f  -- a full join is never a nested loop
            USING (consumer_group, queue_id)),
    listed AS (
        SELECT j.*, q.queue, row_number() OVER (
                   ORDER BY CASE WHEN p_limit IS NULL THEN j.consumer_group END COLLATE "C",
                            CASE WHEN p_limit IS NULL THEN q.queue END COLLATE "C",
                            j.consumer_group, q.queue) AS place
        FROM joined j,
             LATERAL (SELECT coalesce(j.name, (SELECT q.name FROM queen.queues q
                                               WHERE q.id = j.queue_id)) AS queue) q
        WHERE j.name IS NOT NULL OR p_limit IS NULL)
    SELECT jsonb_agg(jsonb_build_object(
               'name', l.consumer_group,
               'topics', CASE WHEN l.queue = '' THEN '[]' ELSE jsonb_build_array(l.queue) END,
               'queueName', l.queue, 'members', coalesce(l.cursors, 0),
               'partitionCursors', coalesce(l.cursors, 0),
               'partitionsWithLag', coalesce(l.lagging, 0), 'totalLag', coalesce(l.lag, 0),
               'maxTimeLag', coalesce(l.age, 0),
               'state', CASE WHEN l.age > 300 THEN 'Lagging' WHEN l.consumed > 0 THEN 'Stable'
                             ELSE 'Dead' END,
               'storage', 'segments', 'subscriptionMode', s.mode,
               'subscriptionTimestamp', queen._iso_ms(s.at),
               'subscriptionCreatedAt', queen._iso_ms(s.since),
               'conflation', coalesce(s.conflation, false), 'kind', 'queen') ORDER BY l.place)
    INTO v_rows
    FROM listed l
    CROSS JOIN LATERAL (
        SELECT min(m.subscription_mode) AS mode, min(m.subscription_timestamp) AS at,
               min(m.created_at) AS since, bool_or(m.conflation) AS conflation
        FROM (SELECT * FROM queen.consumer_groups_metadata m
              WHERE m.queue_id = l.queue_id AND m.consumer_group = l.consumer_group
              UNION ALL
              SELECT * FROM queen.consumer_groups_metadata m
              WHERE l.queue_id IS NULL AND m.tenant_id = p_tenant
                AND m.consumer_group = l.consumer_group) m
        WHERE l.consumer_group <> queen._queue_mode()) s
    WHERE l.place <= coalesce(p_limit, 10000);
    RETURN coalesce(v_rows, '[]');
END $$;

-- The cursors of a tenant whose first open message is older than p_seconds: an array, the oldest
-- first, at most p_limit. {consumer_group, queue_name, partition_name, partition_id, worker_id,
-- offset_lag, time_lag_seconds, lag_hours, oldest_unconsumed_at, last_consumed_at}; the last is
-- null, for nothing records it. Ages are compared before they are cut to seconds.
CREATE OR REPLACE FUNCTION queen.get_lagging_partitions_v1(
    p_tenant uuid, p_seconds integer, p_limit integer DEFAULT 10000)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(jsonb_build_object(
               'consumer_group', l.consumer_group, 'queue_name', q.name,
               'partition_name', l.name, 'partition_id', l.pid, 'worker_id', l.worker_id,
               'offset_lag', l.lag, 'time_lag_seconds', queen._seconds_since(l.oldest_at, v_now),
               'lag_hours', round(extract(epoch FROM v_now - l.oldest_at) / 3600, 2),
               'oldest_unconsumed_at', queen._iso_ms(l.oldest_at), 'last_consumed_at', NULL)
               ORDER BY l.oldest_at, l.pid, l.consumer_group)
    INTO v_rows
    FROM (SELECT * FROM queen._cursor_figures(v_qids, NULL, NULL, v_now) f
          WHERE f.lag > 0 AND f.oldest_at < v_now - make_interval(secs => p_seconds)
          ORDER BY f.oldest_at, f.pid, f.consumer_group
          LIMIT greatest(p_limit, 1)) l
    CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = l.queue_id OFFSET 0) q;
    RETURN coalesce(v_rows, '[]');
END $$;

-- One group, by queue: {queue: {conflation, partitionCount, partitions: [{partition, workerId,
-- lastConsumedAt, totalConsumed, offsetLag, timeLagSeconds, leaseActive}]}}; null when nobody
-- knows the group. p_queue not null: of that queue only. The first 10,000 partitions, by queue and
-- name, are listed; partitionCount says how many there are.
CREATE OR REPLACE FUNCTION queen.get_consumer_group_detail_v1(
    p_tenant uuid, p_group text, p_queue text DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_qids uuid[] := queen._queue_ids(p_tenant, p_queue);
    v_rows jsonb;
BEGIN
    WITH figures AS (
        SELECT f.*, q.name AS queue, row_number() OVER (
                   ORDER BY q.name COLLATE "C", f.name COLLATE "C") AS place
        FROM queen._cursor_figures(v_qids, p_group, p_group, v_now) f
        CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = f.queue_id OFFSET 0) q),
    by_queue AS (
        SELECT f.queue_id, count(*) AS partitions,
               jsonb_agg(jsonb_build_object(
                   'partition', f.name, 'workerId', f.worker_id, 'lastConsumedAt', NULL,
                   'totalConsumed', f.consumed, 'offsetLag', f.lag, 'timeLagSeconds',
                   coalesce(queen._seconds_since(f.oldest_at, v_now), 0), 'leaseActive', f.held)
                   ORDER BY f.place) FILTER (WHERE f.place <= 10000) AS parts
        FROM figures f
        GROUP BY f.queue_id)
    SELECT jsonb_object_agg(q.name, jsonb_build_object(
               'conflation', coalesce(m.conflation, false),
               'partitionCount', coalesce(b.partitions, 0),
               'partitions', coalesce(b.parts, '[]')))
    INTO v_rows
    FROM unnest(v_qids) AS u (qid)
    FULL JOIN by_queue b ON b.queue_id = u.qid  -- a full join is never a nested loop
    CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = u.qid OFFSET 0) q
    LEFT JOIN LATERAL (SELECT m.id, m.conflation FROM queen.consumer_groups_metadata m
                       WHERE m.queue_id = u.qid AND m.consumer_group = p_group OFFSET 0) m ON true
    WHERE b.queue_id IS NOT NULL OR m.id IS NOT NULL;
    IF v_rows IS NULL AND p_queue IS NULL AND EXISTS (
        SELECT 1 FROM queen.consumer_groups_metadata m
        WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL) THEN
        RETURN '{}';
    END IF;
    RETURN v_rows;
END $$;

-- Whether a group has a subscription to the queue, a seek or a cursor in it.
CREATE OR REPLACE FUNCTION queen._group_uses(p_qid uuid, p_group text) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                   WHERE m.queue_id = p_qid AND m.consumer_group = p_group)
        OR EXISTS (SELECT FROM queen.group_seeks s WHERE s.queue_id = p_qid AND s.consumer_group = p_group)
        OR EXISTS (SELECT FROM queen.log_partitions p,
                        LATERAL (SELECT FROM queen.log_consumers c
                                 WHERE c.partition_id = p.id AND c.consumer_group = p_group
                                 OFFSET 0) c
                   WHERE p.queue_id = p_qid)
$$;

-- Locks a group's cursors in these partitions, in id order, and returns the addresses of their rows.
CREATE OR REPLACE FUNCTION queen._lock_group_cursors(p_pids uuid[], p_group text) RETURNS tid[]
LANGUAGE sql AS $$
    SELECT ARRAY(SELECT c.ctid
                 FROM (SELECT unnest(p_pids) AS pid ORDER BY 1) u,
                      LATERAL (SELECT c.ctid FROM queen.log_consumers c
                               WHERE c.partition_id = u.pid AND c.consumer_group = p_group
                               FOR UPDATE) c)
$$;

-- The messages that a group has not finished in some queues, and how many of them were replayed for it alone.
CREATE OR REPLACE FUNCTION queen._unfinished_of_group(
    p_qids uuid[], p_group text, OUT o_messages bigint, OUT o_replayed bigint)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    SELECT coalesce(sum(f.lag), 0), coalesce(sum(r.messages), 0) INTO o_messages, o_replayed
    FROM (SELECT * FROM queen._cursor_figures(p_qids, p_group, p_group, v_now) f WHERE f.lag > 0 OFFSET 0) f
    LEFT JOIN LATERAL queen._cursor(f.pid, p_group) c ON true
    CROSS JOIN LATERAL (
        SELECT count(*) AS messages FROM queen.log_segments s, generate_series(s.base_offset, s.end_offset) o (pos)
        WHERE (SELECT q.has_group_segments FROM queen.queues q WHERE q.id = f.queue_id)
          AND s.partition_id = f.pid AND s.only_group = p_group
          AND s.base_offset >= (SELECT n.base_offset FROM queen._next_segment(f.pid, coalesce(c.committed + 1, 0)) n)
          AND (o.pos > coalesce(c.delivered_to, c.committed, -1)
               OR EXISTS (SELECT FROM queen._run_at(c.whole, o.pos)))) r;
END $$;

-- Removes the cursors of a group, in one queue or (p_queue null) in every queue of the tenant, and
-- with p_metadata its subscriptions, those to labels only with the whole group. Result:
-- {deletedPartitions, metadataDeleted, queues: [those where there was something], unfinishedMessages,
-- unfinishedReplays}. The next pop registers the group again, or starts where a kept subscription says.
CREATE OR REPLACE FUNCTION queen.log_delete_consumer_group_v1(
    p_group text, p_metadata boolean DEFAULT true,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_queue text DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off AS $$
DECLARE
    v_qids    uuid[];
    v_qid     uuid;
    v_rows    tid[];
    v_touched uuid[];
    v_records bigint := 0;
    v_names   text[];
    v_name    text;
    v_left    record;
BEGIN
    -- Queues where the group has a subscription or a cursor. One that appears while this waits is
    -- first contact after the delete.
    v_qids := ARRAY(SELECT q FROM unnest(queen._queue_ids(p_tenant, p_queue)) q
                    WHERE queen._group_uses(q, p_group)
                    ORDER BY queen._group_lock(q, p_group));
    -- The server's lock table holds only a few thousand locks. In the remaining queues, a cursor that
    -- is created during the delete counts as created after it.
    PERFORM queen._lock_groups(
        p_tenant, ARRAY(SELECT queen._group_lock(q, p_group) FROM unnest(v_qids[:999]) q));
    PERFORM 1 FROM queen.queues q WHERE q.id = ANY (v_qids) ORDER BY q.name FOR KEY SHARE;
    v_rows := queen._lock_group_cursors(
        ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id = ANY (v_qids)), p_group);
    v_left := queen._unfinished_of_group(v_qids, p_group);
    WITH gone AS (
        DELETE FROM queen.log_consumers c WHERE c.ctid = ANY (v_rows) RETURNING c.partition_id)
    SELECT array_agg(DISTINCT (SELECT p.queue_id FROM queen.log_partitions p
                               WHERE p.id = g.partition_id))
    INTO v_touched FROM gone g;
    IF p_metadata THEN
        WITH gone AS (
            DELETE FROM queen.consumer_groups_metadata m
            WHERE m.id = ANY (ARRAY(
                SELECT (SELECT r.id FROM queen.consumer_groups_metadata r
                        WHERE r.queue_id = named.qid AND r.consumer_group = p_group)
                FROM unnest(v_qids) AS named (qid)
                UNION ALL
                SELECT r.id FROM queen.consumer_groups_metadata r
                WHERE r.tenant_id = p_tenant AND r.consumer_group = p_group
                  AND r.queue_id IS NULL AND p_queue IS NULL))
            RETURNING m.queue_id)
        SELECT count(*), coalesce(v_touched, '{}')
                         || coalesce(array_agg(g.queue_id) FILTER (WHERE g.queue_id IS NOT NULL), '{}')
        INTO v_records, v_touched
        FROM gone g;
    END IF;
    FOREACH v_qid IN ARRAY v_qids LOOP
        DELETE FROM queen.group_losses l WHERE l.ctid = ANY (ARRAY(
            SELECT o.ctid FROM queen.group_losses o WHERE o.queue_id = v_qid AND o.consumer_group = p_group
            FOR UPDATE SKIP LOCKED));
        DELETE FROM queen.group_seeks s WHERE s.queue_id = v_qid AND s.consumer_group = p_group;
        DELETE FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
    END LOOP;
    v_names := ARRAY(SELECT q.name FROM queen.queues q WHERE q.id = ANY (v_touched)
                     ORDER BY q.name COLLATE "C");
    FOREACH v_name IN ARRAY v_names LOOP
        PERFORM queen._note_repair(p_tenant, v_name, p_group, NULL, 'group deleted');
    END LOOP;
    PERFORM queen._prune_repairs(queen._clock());
    RETURN jsonb_build_object('deletedPartitions', cardinality(v_rows),
                              'metadataDeleted', v_records > 0, 'queues', to_jsonb(v_names),
                              'unfinishedMessages', v_left.o_messages, 'unfinishedReplays', v_left.o_replayed);
END $$;

-- From now on the group begins at p_at wherever it has no cursor yet: in partitions and, for a
-- subscription to labels, in queues that it has not seen. Cursors stay. @return records changed
CREATE OR REPLACE FUNCTION queen.update_consumer_group_subscription_v1(
    p_group text, p_at timestamptz,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_ids  uuid[];
    v_qids uuid[] := ARRAY(SELECT m.queue_id FROM queen.consumer_groups_metadata m
                           WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group);
BEGIN
    IF p_group = queen._queue_mode() THEN
        RETURN 0;  -- it begins at the start, always
    END IF;
    PERFORM 1 FROM queen.queues q WHERE q.id = ANY (v_qids) ORDER BY q.name FOR KEY SHARE;
    v_ids := ARRAY(SELECT m.id FROM queen.consumer_groups_metadata m
                   WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group
                   ORDER BY m.id FOR UPDATE);
    UPDATE queen.consumer_groups_metadata m
    SET subscription_mode = 'timestamp', subscription_timestamp = p_at
    WHERE m.id = ANY (v_ids);
    -- Where the scan need not look was found out with another subscription.
    DELETE FROM queen.consumer_watermarks w
    WHERE w.queue_id = ANY (v_qids) AND w.consumer_group = p_group;
    RETURN cardinality(v_ids);
END $$;
