-- Changes limits from outside a claim, and reports them. Lock order: the queue, its limits, cursors.

-- Makes every broker ask again for the groups that may be waiting for the queue's own limit. Returns them.
CREATE OR REPLACE FUNCTION queen._note_room(q queen.queues) RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_groups text[] := ARRAY(SELECT l.consumer_group FROM queen.group_limits l WHERE l.queue_id = q.id ORDER BY 1);
BEGIN
    PERFORM queen._note_repair(q.tenant_id, q.name, g, NULL, 'resumed') FROM unnest(v_groups) g;
    RETURN v_groups;
END $$;

-- Makes claims decide again on the keys that match, or on all with null. With p_unthrottles, it also ends what workers
-- have asked for. Returns the groups that may have more to deliver.
CREATE OR REPLACE FUNCTION queen._review_limits(q queen.queues, p_key text, p_prefix boolean, p_unthrottles boolean)
RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_groups text[];
BEGIN
    IF p_key IS NULL THEN
        v_groups := ARRAY(SELECT l.consumer_group FROM queen.group_limits l WHERE l.queue_id = q.id);
        PERFORM pg_advisory_xact_lock(k.key)
        FROM (SELECT queen._limit_lock(q.id, g) AS key FROM unnest(v_groups) g ORDER BY 1) k;
        UPDATE queen.group_limits l SET
            leases = NULL, partitions = NULL, throttled_until = CASE WHEN NOT p_unthrottles THEN l.throttled_until END
        WHERE l.queue_id = q.id AND l.consumer_group = ANY (v_groups);
    END IF;
    v_groups := queen._lift_holds(ARRAY(
        SELECT p.id FROM queen._partition_by_name(q.id, p_key) p WHERE NOT p_prefix
        UNION ALL
        SELECT p.id FROM queen.log_partitions p
        WHERE p.queue_id = q.id AND (p_key IS NULL OR p_prefix) AND starts_with(p.name, coalesce(p_key, ''))),
        p_unthrottles);
    PERFORM queen._hold_cursors(queen._partition_id(q.id, m.key COLLATE "default"))
    FROM (SELECT h.key FROM queen.key_holds h WHERE h.queue_id = q.id AND NOT p_prefix AND h.key = p_key
          UNION ALL
          SELECT h.key FROM queen.key_holds h
          WHERE h.queue_id = q.id AND (p_key IS NULL OR p_prefix) AND starts_with(h.key, coalesce(p_key, ''))) m;
    PERFORM queen._note_repair(q.tenant_id, q.name, g, CASE WHEN NOT p_prefix THEN p_key END, 'resumed')
    FROM unnest(v_groups) g;
    IF p_key IS NULL THEN
        v_groups := ARRAY(SELECT DISTINCT unnest(v_groups || queen._note_room(q)));
    END IF;
    RETURN v_groups;
END $$;

-- Holds a partition, or its whole queue, for a group. The lease must have had messages there.
CREATE OR REPLACE FUNCTION queen.log_throttle_v1(
    p_tenant uuid, p_pid uuid, p_group text, p_lease text, p_ms bigint, p_whole boolean)
RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_until timestamptz := queen._clock() + p_ms * interval '1 ms';
    v_queue queen.queues := (SELECT q FROM queen.log_partition_keys k JOIN queen.queues q ON q.id = k.queue_id
                             WHERE k.id = p_pid AND q.tenant_id = p_tenant);
    v_limit queen.group_limits;
BEGIN
    IF v_queue.id IS NULL OR NOT EXISTS (SELECT FROM queen._runs_of(p_lease, p_pid, p_group)) THEN
        RETURN;
    ELSIF NOT p_whole THEN
        PERFORM queen._throttle(c, v_until) FROM queen._locked_cursor(p_pid, p_group) c;
        RETURN;
    END IF;
    UPDATE queen.queues q SET throttled_until = greatest(q.throttled_until, v_until) WHERE q.id = v_queue.id;
    PERFORM pg_advisory_xact_lock(queen._limit_lock(v_queue.id, p_group));
    v_limit := queen._group_limit(v_queue, p_group);
    v_limit.throttled_until := greatest(v_limit.throttled_until, v_until);
    PERFORM queen._store_limit(v_limit);
END $$;

-- Stores an override in a locked queue. Returns a validation error, or null.
CREATE OR REPLACE FUNCTION queen._set_override(q queen.queues, p_key text, p_prefix boolean, p_values jsonb)
RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_error text := coalesce(
        replace(queen._option_fault('maxInFlight', coalesce(p_values -> 'running', 'null')), 'maxInFlight', 'running'),
        queen._option_fault('rate', coalesce(p_values -> 'rate', 'null')),
        replace(queen._option_fault('rateBurst', coalesce(p_values -> 'burst', 'null')), 'rateBurst', 'burst'));
BEGIN
    IF v_error IS NOT NULL THEN
        RETURN v_error;
    ELSIF q.ack_mode <> 'individual' THEN
        RETURN 'limits need ackMode "individual"';
    ELSIF p_prefix AND queen._max_prefixes() <= (
            SELECT count(*) FROM queen.limit_overrides o
            WHERE o.queue_id = q.id AND o.prefix AND o.key <> p_key COLLATE "C") THEN
        RETURN format('a queue can have overrides for at most %s prefixes', queen._max_prefixes());
    END IF;
    INSERT INTO queen.limit_overrides
    VALUES (q.id, p_prefix, p_key, (p_values ->> 'running')::numeric, p_values ->> 'rate',
            queen._rate_gap(p_values ->> 'rate'), (p_values ->> 'burst')::numeric)
    ON CONFLICT (queue_id, prefix, key) DO UPDATE SET
        running = excluded.running, rate = excluded.rate, rate_gap = excluded.rate_gap, burst = excluded.burst;
    RETURN NULL;
END $$;

-- Applies an operator's action to a key or prefix. Returns the groups that may have more to deliver. There is no row
-- for an unknown queue, or if there is nothing to remove.
--
--   set, delete                an override with the running, rate and burst in p_values
--   set_weight, delete_weight  the weight in p_values
--   hold, release              a hold until further notice
--   unthrottle                 ends what workers have asked for; a null key means the queue and all its keys
CREATE OR REPLACE FUNCTION queen.change_limits_v1(
    p_tenant uuid, p_queue text, p_action text, p_key text, p_values jsonb)
RETURNS TABLE (error text, groups text[])
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_prefix boolean := queen._is_prefix(p_key);
    v_key    text := queen._key_of(p_key);
    v_queue  queen.queues;
BEGIN
    SELECT * INTO v_queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN;
    ELSIF p_action = 'set' THEN
        error := queen._set_override(v_queue, v_key, v_prefix, p_values);
    ELSIF p_action = 'set_weight' THEN
        error := queen._set_weight(v_queue, v_key, v_prefix, p_values -> 'weight');
    ELSIF p_action = 'hold' THEN
        error := queen._set_hold(v_queue, v_key, v_prefix);
    ELSIF p_action = 'delete' THEN
        DELETE FROM queen.limit_overrides o WHERE (o.queue_id, o.prefix, o.key) = (v_queue.id, v_prefix, v_key);
    ELSIF p_action = 'delete_weight' THEN
        DELETE FROM queen.key_weights w
        WHERE (w.queue_id, w.prefix, w.key) = (v_queue.id, v_prefix, v_key) AND NOT w.declared;
    ELSIF p_action = 'release' THEN
        DELETE FROM queen.key_holds h WHERE (h.queue_id, h.key) = (v_queue.id, p_key);
    END IF;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    PERFORM queen._update_key_flags(v_queue.id);
    IF error IS NULL AND p_action IN ('set', 'delete') THEN
        PERFORM queen._end_refunds(v_queue.id);
    END IF;
    groups := CASE WHEN error IS NULL AND p_action IN ('set', 'delete', 'release', 'unthrottle')
                   THEN queen._review_limits(v_queue, v_key, v_prefix, p_action = 'unthrottle') ELSE '{}' END;
    RETURN NEXT;
END $$;

-- A queue's limits, and what they hold back for one group. Null for an unknown queue. It reads at most p_scanned keys,
-- and reports `partial` if the queue has more.
CREATE OR REPLACE FUNCTION queen.queue_limits_v1(
    p_tenant uuid, p_queue text, p_group text, p_limit integer, p_scanned integer DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_room  record;
BEGIN
    IF v_queue.id IS NULL THEN
        RETURN NULL;
    END IF;
    v_room := queen._queue_room(v_queue, queen._group_limit(v_queue, p_group), false, v_now);
    RETURN (
        WITH keys AS MATERIALIZED (
            SELECT p.id, p.name, p.log_start, p.last_offset,
                   v_queue.has_holds AND queen._has_hold(v_queue.id, p.name) AS on_hold
            FROM queen.log_partitions p WHERE p.queue_id = v_queue.id LIMIT p_scanned + 1),
        behind AS MATERIALIZED (
            SELECT p.name, p.on_hold, c.whole AS c,
                   p.last_offset - coalesce(c.delivered_to - (c.whole).unfinished, c.committed, p.log_start - 1)
                       AS backlog
            FROM (TABLE keys LIMIT p_scanned) p LEFT JOIN queen._cursor(p.id, p_group) c ON true
            WHERE p.last_offset > coalesce(c.committed, p.log_start - 1)),
        holds AS (SELECT * FROM queen.key_holds h WHERE h.queue_id = v_queue.id ORDER BY h.key LIMIT p_scanned + 1),
        held AS (SELECT * FROM behind b WHERE b.on_hold OR queen._is_limited(b.c, v_now))
        SELECT jsonb_build_object(
            'queue', p_queue, 'keyed', v_queue.keyed,
            'partial', (greatest((SELECT count(*) FROM keys), (SELECT count(*) FROM holds)) > p_scanned) IS TRUE,
            'window', queen._window_name(v_queue.rate_sliding),
            'windowPerKey', queen._window_name(v_queue.partition_rate_sliding),
            'limit', jsonb_build_object('running', v_queue.max_running, 'rate', v_queue.rate, 'burst',
                                        v_queue.rate_burst),
            'limitPerKey', jsonb_build_object('running', v_queue.max_in_flight, 'rate', v_queue.partition_rate,
                                              'burst', v_queue.partition_rate_burst),
            'running', coalesce(v_room.o_running, (SELECT sum((queen._leased_in(b.c, v_now)).o_messages) FROM behind b
                                                   WHERE (b.c).unfinished > 0), 0),
            'heldBy', v_room.o_held_by, 'heldUntil', queen._iso_ms(v_room.o_until),
            'overrides', ARRAY(
                SELECT jsonb_build_object('key', queen._pattern(o.key, o.prefix), 'running', o.running,
                                          'rate', o.rate, 'burst', o.burst)
                FROM queen.limit_overrides o WHERE o.queue_id = v_queue.id ORDER BY o.prefix DESC, o.key LIMIT 10000),
            'weights', ARRAY(
                SELECT jsonb_build_object('key', queen._pattern(w.key, w.prefix), 'weight', w.weight,
                                          'setBy', CASE WHEN w.declared THEN 'option' ELSE 'operator' END)
                FROM queen.key_weights w WHERE w.queue_id = v_queue.id
                ORDER BY w.declared DESC, w.prefix DESC, w.key LIMIT 10000),
            'holds', ARRAY(
                SELECT jsonb_build_object('key', h.key, 'since', queen._iso_ms(h.held_at))
                FROM holds h LIMIT coalesce(p_scanned, 10000)),
            'heldKeyCount', (SELECT count(*) FROM held),
            'heldKeys', ARRAY(
                SELECT jsonb_build_object(
                    'key', h.name, 'running', n.o_messages, 'waiting', h.backlog - n.o_messages,
                    'until', CASE WHEN NOT h.on_hold
                                  THEN queen._iso_ms(greatest((h.c).limited_until, (h.c).full_until)) END,
                    'reason', CASE WHEN h.on_hold THEN 'operator'
                                   WHEN queen._is_live((h.c).throttled_until, v_now) THEN 'throttled'
                                   WHEN queen._is_live((h.c).limited_until, v_now) THEN 'rate' ELSE 'running' END)
                FROM (SELECT * FROM held ORDER BY backlog DESC, name
                      LIMIT p_limit) h, queen._leased_in(h.c, v_now) n)));
END $$;

-- Stores a hold in a locked queue. Returns a validation error, or null.
CREATE OR REPLACE FUNCTION queen._set_hold(q queen.queues, p_key text, p_prefix boolean) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    IF p_prefix THEN
        RETURN 'a hold needs one key, not a prefix';
    ELSIF q.ack_mode <> 'individual' THEN
        RETURN 'holds need ackMode "individual"';
    END IF;
    INSERT INTO queen.key_holds VALUES (q.id, p_key, queen._clock()) ON CONFLICT DO NOTHING;
    PERFORM queen._hold_cursors(queen._partition_id(q.id, p_key));
    RETURN NULL;
END $$;
