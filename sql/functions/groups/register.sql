-- Registers consumer groups and creates their cursors.
--
-- A pop never waits for another transaction here. It skips a locked cursor, and creates a row only
-- under a lock that it got without waiting. If a foreign key check could wait for a row, the pop
-- first locks that row with SKIP LOCKED. The next pop retries whatever was skipped.
--
-- To create                                             a pop holds
--   a queue                                             the queue's creation key
--   a group's registration, all cursors and watermark   the group key, exclusive
--   one cursor                                          the group key, shared, and the cursor's key
--
-- Assumes READ COMMITTED. Raises 22023 for an unknown subscription mode, and 22007 or 22008 for an
-- invalid time.

-- A subscription to new messages is a time, and must hold when the clock is set back. Its time is
-- therefore later than every stored message, and no later message gets an earlier timestamp. These two
-- functions give the bounds. Ordinarily the clock is later than both.
CREATE OR REPLACE FUNCTION queen._after_stored(p_qids uuid[], p_now timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT coalesce(max(p.newest_at) + interval '1 microsecond', p_now)
    FROM unnest(p_qids) AS q (id),
         LATERAL (SELECT max(p.newest_at) AS newest_at FROM queen.log_partitions p
                  WHERE p.queue_id = q.id AND p.newest_at > p_now) p
$$;

CREATE OR REPLACE FUNCTION queen._latest_subscription(p_qid uuid, p_now timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT max(m.subscription_timestamp)
            FROM queen.queues q, queen.consumer_groups_metadata m
            WHERE q.id = p_qid AND m.subscription_mode = 'new' AND m.subscription_timestamp > p_now
              AND (m.queue_id = q.id
                   OR m.queue_id IS NULL AND m.tenant_id = q.tenant_id
                      AND m.namespace IN ('', q.namespace) AND m.task IN ('', q.task)));
END $$;

-- Whether a group that is not registered conflates: as the pop wants it. Queue mode never does.
CREATE OR REPLACE FUNCTION queen._conflates(p_group text, p_asked boolean) RETURNS boolean
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT p_group <> queen._queue_mode() AND coalesce(p_asked, false)
$$;

-- Takes a group's lock exclusively, or returns false. Queue mode waits briefly for those that only share the lock,
-- because a stream of signals to jobs that have not started would never leave it free. The timeout ends any deadlock.
CREATE OR REPLACE FUNCTION queen._lock_to_register(p_qid uuid, p_group text) RETURNS boolean
LANGUAGE plpgsql SET lock_timeout = '500ms' AS $$
DECLARE
    v_key bigint := queen._group_lock(p_qid, p_group);
BEGIN
    IF pg_try_advisory_xact_lock(v_key) THEN
        RETURN true;
    ELSIF p_group <> queen._queue_mode()
          OR EXISTS (SELECT FROM pg_locks l WHERE l.locktype = 'advisory' AND l.mode = 'ExclusiveLock'
                                              AND (l.classid::bigint << 32 | l.objid::bigint) = v_key) THEN
        RETURN false;
    END IF;
    PERFORM pg_advisory_xact_lock(v_key);
    RETURN true;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN false;
END $$;

-- Registers a group with a queue and creates its cursor in every partition. This happens once, on
-- the group's first wildcard or discovery pop. Returns whether the group conflates, as that pop
-- requested. Returns null if another transaction is registering the group or deleting the queue;
-- the caller then skips the queue this time. Queue mode always starts at the beginning.
CREATE OR REPLACE FUNCTION queen._register_group(
    p_tenant uuid, p_qid uuid, p_group text, p_mode text, p_at timestamptz, p_conflate boolean)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_mode text := CASE WHEN p_group = queen._queue_mode() THEN 'all' ELSE p_mode END;
    v_at   timestamptz := CASE WHEN p_group = queen._queue_mode() THEN 'epoch' ELSE p_at END;
    v_is   boolean;
BEGIN
    -- The marker is looked for again under the lock: its last holder may have committed one.
    FOR v_try IN 1..2 LOOP
        SELECT m.conflation INTO v_is FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = p_qid AND m.consumer_group = p_group;
        IF FOUND THEN
            RETURN v_is;
        END IF;
        IF v_try = 1 AND NOT queen._lock_to_register(p_qid, p_group) THEN
            RETURN NULL;
        END IF;
    END LOOP;
    PERFORM 1 FROM queen.queues q WHERE q.id = p_qid FOR KEY SHARE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;

    WITH sought AS (
        DELETE FROM queen.group_seeks s WHERE s.queue_id = p_qid AND s.consumer_group = p_group RETURNING s.at)
    SELECT least(v_at, min(s.at)) INTO v_at FROM sought s;
    v_is := queen._conflates(p_group, p_conflate);
    INSERT INTO queen.consumer_groups_metadata
        (tenant_id, consumer_group, queue_id, subscription_mode, subscription_timestamp,
         conflation)
    VALUES (p_tenant, p_group, p_qid, v_mode, v_at, v_is)
    ON CONFLICT DO NOTHING;
    INSERT INTO queen.consumer_watermarks (queue_id, consumer_group, updated_at)
    VALUES (p_qid, p_group, 'epoch')
    ON CONFLICT DO NOTHING;
    -- A partition that is being deleted is skipped. A row that exists keeps its cursor.
    INSERT INTO queen.log_consumers (partition_id, consumer_group, committed)
    SELECT p.id, p_group,
           CASE WHEN v_mode = 'all' THEN greatest(p.log_start - 1, -1)
                ELSE queen._offset_before(p.id, v_at, p.log_start, p.last_offset, p.newest_at) END
    FROM (SELECT l.id, l.log_start, l.last_offset, l.newest_at
          FROM queen.log_partitions l WHERE l.queue_id = p_qid
          ORDER BY l.id
          FOR KEY SHARE SKIP LOCKED) p
    ON CONFLICT (partition_id, consumer_group) DO NOTHING;
    RETURN v_is;
END $$;

-- Registers a group with a queue, creating the queue if necessary: a group may subscribe before the
-- first push. `conflates` is null while another transaction is doing either. With the mode `none`
-- it does neither, and `conflates` is null unless the group is registered already.
CREATE OR REPLACE FUNCTION queen._join_queue(
    p_tenant uuid, p_queue text, p_group text, p_sub_mode text, p_sub_from text, p_conflate boolean,
    p_create boolean DEFAULT true, OUT queue queen.queues, OUT conflates boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_sub record;
BEGIN
    IF p_sub_mode = 'none' THEN
        SELECT * INTO queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
        SELECT m.conflation INTO conflates FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = queue.id AND m.consumer_group = p_group;
        RETURN;
    END IF;
    v_sub := queen._subscription(p_sub_mode, p_sub_from);
    FOR v_try IN 1..2 LOOP
        SELECT * INTO queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
        EXIT WHEN FOUND OR v_try = 2 OR NOT p_create;
        PERFORM queen._provision_queues(ARRAY[p_tenant], ARRAY[p_queue], false);
    END LOOP;
    IF queue.id IS NOT NULL THEN
        IF v_sub.mode = 'new' AND NOT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                                              WHERE m.queue_id = queue.id
                                                AND m.consumer_group = p_group) THEN
            v_sub.at := queen._after_stored(ARRAY[queue.id], v_sub.at);
        END IF;
        conflates := queen._register_group(p_tenant, queue.id, p_group, v_sub.mode, v_sub.at,
                                           p_conflate);
    END IF;
END $$;

-- A group's subscription to a namespace and task. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._label_subscription(p_tenant uuid, p_namespace text, p_task text, p_group text)
RETURNS SETOF queen.consumer_groups_metadata
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.consumer_groups_metadata m
    WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL
      AND m.partition_name = '' AND m.namespace = p_namespace AND m.task = p_task
$$;

-- Registers a group with a namespace and task, and returns its stored subscription. The result is
-- null while another transaction is registering it.
CREATE OR REPLACE FUNCTION queen._join_labels(
    p_tenant uuid, p_namespace text, p_task text, p_group text, p_sub_mode text, p_sub_from text,
    p_conflate boolean, OUT mode text, OUT at timestamptz, OUT conflates boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_asked record := queen._subscription(p_sub_mode, p_sub_from);
BEGIN
    IF p_namespace = '' AND p_task = '' THEN
        RAISE EXCEPTION 'namespace or task is required' USING ERRCODE = '22023';
    END IF;
    FOR v_try IN 1..2 LOOP
        SELECT m.subscription_mode, m.subscription_timestamp, m.conflation INTO mode, at, conflates
        FROM queen._label_subscription(p_tenant, p_namespace, p_task, p_group) m;
        EXIT WHEN FOUND OR v_try = 2 OR NOT pg_try_advisory_xact_lock(hashtextextended(
            p_tenant || '/' || p_namespace || '/' || p_task || '/' || p_group, 45));
        IF v_asked.mode = 'new' THEN
            v_asked.at := queen._after_stored(ARRAY(
                SELECT q.id FROM queen.queues q
                WHERE q.tenant_id = p_tenant AND p_namespace IN ('', q.namespace)
                  AND p_task IN ('', q.task)), v_asked.at);
        END IF;
        INSERT INTO queen.consumer_groups_metadata
            (tenant_id, consumer_group, namespace, task, subscription_mode,
             subscription_timestamp, conflation)
        VALUES (p_tenant, p_group, p_namespace, p_task,
                CASE WHEN p_group = queen._queue_mode() THEN 'all' ELSE v_asked.mode END,
                CASE WHEN p_group = queen._queue_mode() THEN 'epoch' ELSE v_asked.at END,
                queen._conflates(p_group, p_conflate))
        ON CONFLICT DO NOTHING;
    END LOOP;
END $$;

-- Records the queue at which the registration of a subscription to labels has stopped, or null at its end. That is only
-- a hint, because a pop checks every queue before it claims. A locked row is therefore skipped.
CREATE OR REPLACE FUNCTION queen._note_registration(p_id uuid, p_queue text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.consumer_groups_metadata m SET registered_to = p_queue
    WHERE m.id = (SELECT l.id FROM queen.consumer_groups_metadata l WHERE l.id = p_id FOR NO KEY UPDATE SKIP LOCKED);
END $$;

-- The first queue after p_sub.registered_to that has the labels and lacks the group. A sort would read them all.
CREATE OR REPLACE FUNCTION queen._next_unregistered(
    p_sub queen.consumer_groups_metadata, OUT o_id uuid, OUT o_name text)
LANGUAGE plpgsql STABLE SET enable_sort = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    SELECT q.id, q.name INTO o_id, o_name FROM queen.queues q
    WHERE q.tenant_id = p_sub.tenant_id AND q.name > p_sub.registered_to
      AND p_sub.namespace IN ('', q.namespace) AND p_sub.task IN ('', q.task)
      AND NOT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = q.id AND m.consumer_group = p_sub.consumer_group OFFSET 0)
    ORDER BY q.name LIMIT 1;
END $$;

-- Continues a registration that has stopped, as far as one transaction may. Returns whether it has registered a queue.
CREATE OR REPLACE FUNCTION queen._continue_registration(p_sub queen.consumer_groups_metadata) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_joined integer := 0;
    v_qid    uuid;
BEGIN
    WHILE v_joined < queen._max_advisory_locks() LOOP
        SELECT n.o_id, n.o_name INTO v_qid, p_sub.registered_to FROM queen._next_unregistered(p_sub) n;
        EXIT WHEN v_qid IS NULL;
        IF queen._register_group(p_sub.tenant_id, v_qid, p_sub.consumer_group, p_sub.subscription_mode,
                                 p_sub.subscription_timestamp, p_sub.conflation) IS NOT NULL THEN
            v_joined := v_joined + 1;
        END IF;
    END LOOP;
    PERFORM queen._note_registration(p_sub.id, p_sub.registered_to);
    RETURN v_joined > 0;
END $$;

-- Records where a group starts, for a pop that cannot claim: pops are paused, or it names a
-- partition that does not exist. Otherwise a group that wants only new messages would skip those
-- that arrive before its next pop. The scope is a partition, which is created empty; a queue, if
-- p_partition is ''; or the labels, if p_queue is '' too. Unlike a claim, this waits for locks.
CREATE OR REPLACE FUNCTION queen.log_subscribe_v1(
    p_tenant uuid, p_queue text, p_partition text, p_namespace text, p_task text, p_group text,
    p_sub_mode text, p_conflate boolean)
RETURNS void
LANGUAGE plpgsql SET lock_timeout = '1s' SET enable_seqscan = off AS $$
DECLARE
    v_qid uuid;
BEGIN
    IF p_queue = '' THEN
        PERFORM queen._join_labels(p_tenant, p_namespace, p_task, p_group, p_sub_mode, '', p_conflate);
        RETURN;
    END IF;
    PERFORM queen._provision_queues(ARRAY[p_tenant], ARRAY[p_queue]);
    SELECT q.id INTO v_qid FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    PERFORM pg_advisory_xact_lock(queen._group_lock(v_qid, p_group));
    IF p_partition = '' THEN
        PERFORM queen._join_queue(p_tenant, p_queue, p_group, p_sub_mode, '', p_conflate);
    ELSE
        PERFORM queen._provision(ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_partition]);
        PERFORM queen._create_cursor(v_qid, p.id, p_group, p_sub_mode, NULL)
        FROM queen._partition_by_name(v_qid, p_partition) p;
    END IF;
END $$;
