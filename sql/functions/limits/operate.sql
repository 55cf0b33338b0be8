-- Changes limits from outside a claim, and reports them. Lock order: the queue, its limits, cursors.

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
    PERFORM queen._note_repair(q.tenant_id, q.name, g, CASE WHEN NOT p_prefix THEN p_key END, 'resumed')
    FROM unnest(v_groups) g;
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

-- Sets the override of a key or prefix to p_values, or with the action `delete` removes it. `unthrottle` ends the holds
-- of that key or, with null, all. There is no row for an unknown queue or override.
CREATE OR REPLACE FUNCTION queen.change_limits_v1(
    p_tenant uuid, p_queue text, p_action text, p_key text, p_values jsonb)
RETURNS TABLE (error text, groups text[])
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    c_prefixes CONSTANT integer := 1000;  -- a claim may read them all
    v_prefix   boolean := (right(p_key, 1) = '*') IS TRUE;
    v_key      text COLLATE "C" := CASE WHEN v_prefix THEN left(p_key, -1) ELSE p_key END;
    v_queue    queen.queues;
BEGIN
    SELECT * INTO v_queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN;
    ELSIF p_action = 'delete' THEN
        DELETE FROM queen.limit_overrides o WHERE (o.queue_id, o.prefix, o.key) = (v_queue.id, v_prefix, v_key);
        IF NOT FOUND THEN
            RETURN;
        END IF;
    ELSIF p_action = 'set' THEN
        error := coalesce(
            replace(queen._option_fault('maxInFlight', coalesce(p_values -> 'running', 'null')), 'maxInFlight',
                    'running'),
            queen._option_fault('rate', coalesce(p_values -> 'rate', 'null')),
            replace(queen._option_fault('rateBurst', coalesce(p_values -> 'burst', 'null')), 'rateBurst', 'burst'),
            CASE WHEN v_queue.ack_mode <> 'individual' THEN 'limits need ackMode "individual"'
                 WHEN v_prefix AND (SELECT count(*) FROM queen.limit_overrides o
                                    WHERE o.queue_id = v_queue.id AND o.prefix AND o.key <> v_key) >= c_prefixes
                 THEN format('a queue can have overrides for at most %s prefixes', c_prefixes) END);
        IF error IS NOT NULL THEN
            RETURN QUERY SELECT error, '{}'::text[];
            RETURN;
        END IF;
        INSERT INTO queen.limit_overrides
        VALUES (v_queue.id, v_prefix, v_key, (p_values ->> 'running')::numeric, p_values ->> 'rate',
                queen._rate_gap(p_values ->> 'rate'), (p_values ->> 'burst')::numeric)
        ON CONFLICT (queue_id, prefix, key) DO UPDATE SET
            running = excluded.running, rate = excluded.rate, rate_gap = excluded.rate_gap, burst = excluded.burst;
    END IF;
    UPDATE queen.queues q SET has_overrides = EXISTS (SELECT FROM queen.limit_overrides o WHERE o.queue_id = q.id)
    WHERE q.id = v_queue.id;
    groups := queen._review_limits(v_queue, v_key COLLATE "default", v_prefix, p_action = 'unthrottle');
    RETURN NEXT;
END $$;

-- A queue's limits, and what they hold back for one group. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.queue_limits_v1(p_tenant uuid, p_queue text, p_group text, p_limit integer)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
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
        WITH behind AS MATERIALIZED (
            SELECT p.name, c.whole AS c,
                   p.last_offset - coalesce(c.delivered_to - (c.whole).unfinished, c.committed) AS backlog
            FROM queen.log_partitions p, queen._cursor(p.id, p_group) c
            WHERE p.queue_id = v_queue.id AND p.last_offset > c.committed),
        held AS (SELECT * FROM behind b WHERE queen._is_limited(b.c, v_now))
        SELECT jsonb_build_object(
            'queue', p_queue, 'keyed', v_queue.keyed,
            'limit', jsonb_build_object('running', v_queue.max_running, 'rate', v_queue.rate, 'burst',
                                        v_queue.rate_burst),
            'limitPerKey', jsonb_build_object('running', v_queue.max_in_flight, 'rate', v_queue.partition_rate,
                                              'burst', v_queue.partition_rate_burst),
            'running', coalesce(v_room.o_running, (SELECT sum((queen._leased_in(b.c, v_now)).o_messages) FROM behind b
                                                   WHERE (b.c).unfinished > 0), 0),
            'heldBy', v_room.o_held_by, 'heldUntil', queen._iso_ms(v_room.o_until),
            'overrides', ARRAY(
                SELECT jsonb_build_object('key', o.key || CASE WHEN o.prefix THEN '*' ELSE '' END, 'running', o.running,
                                          'rate', o.rate, 'burst', o.burst)
                FROM queen.limit_overrides o WHERE o.queue_id = v_queue.id ORDER BY o.prefix DESC, o.key LIMIT 10000),
            'heldKeyCount', (SELECT count(*) FROM held),
            'heldKeys', ARRAY(
                SELECT jsonb_build_object(
                    'key', h.name, 'running', n.o_messages, 'waiting', h.backlog - n.o_messages,
                    'until', queen._iso_ms(greatest((h.c).limited_until, (h.c).full_until)),
                    'reason', CASE WHEN queen._is_live((h.c).throttled_until, v_now) THEN 'throttled'
                                   WHEN queen._is_live((h.c).limited_until, v_now) THEN 'rate' ELSE 'running' END)
                FROM (SELECT * FROM held ORDER BY backlog DESC, name
                      LIMIT p_limit) h, queen._leased_in(h.c, v_now) n)));
END $$;
