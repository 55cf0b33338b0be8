-- The defaults that a worker brings for its tasks' queue. They change a queue only before anything can rely on it.

-- The groups that have consumed a queue, or have tried to. A group may appear many times.
CREATE OR REPLACE FUNCTION queen._consuming_groups(p_qid uuid) RETURNS SETOF text
LANGUAGE sql STABLE AS $$
    SELECT m.consumer_group FROM queen.consumer_groups_metadata m WHERE m.queue_id = p_qid
    UNION ALL
    SELECT c.consumer_group FROM queen.log_partitions p,
         LATERAL (SELECT c.consumer_group FROM queen.log_consumers c WHERE c.partition_id = p.id OFFSET 0) c
    WHERE p.queue_id = p_qid
$$;

CREATE OR REPLACE FUNCTION queen._was_consumed(p_qid uuid) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.queue_events e WHERE e.queue_id = p_qid AND e.kind = 'polled')
           OR EXISTS (SELECT FROM queen._consuming_groups(p_qid));
END $$;

-- Whether named groups may rely on a queue's cumulative acks. With individual ones, they would get messages again.
CREATE OR REPLACE FUNCTION queen._has_cumulative_groups(q queen.queues) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN q.ack_mode = 'cumulative'
           AND EXISTS (SELECT FROM queen._consuming_groups(q.id) AS g (name) WHERE g.name <> queen._queue_mode());
END $$;

-- The defaults below those that a declaration brings. A queue that has the lease of one that a push creates keeps
-- that as its default, unless it was configured before its first declaration.
CREATE OR REPLACE FUNCTION queen._stream_defaults(q queen.queues, d queen.queue_declarations) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_defaults CONSTANT jsonb := '{"leaseTime": 60}';
BEGIN
    IF q.id IS NOT NULL AND d.defaults @> c_defaults
       OR d.name IS NULL AND queen._stored_values(q) @> c_defaults
          AND NOT EXISTS (SELECT FROM queen.queue_configurations c WHERE c.queue_id = q.id) THEN
        RETURN c_defaults;
    END IF;
    RETURN '{}';
END $$;

-- The defaults that a queue takes when it is created or adopted. Whoever has named partitions may rely on their order.
CREATE OR REPLACE FUNCTION queen._first_defaults(q queen.queues, p_defaults jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT p_defaults || CASE
        WHEN p_defaults ->> 'ordering' = 'none'
             AND EXISTS (SELECT FROM queen.log_partitions p WHERE p.queue_id = q.id AND p.name <> 'Default')
        THEN '{"ordering": "partition", "ackMode": "individual"}'::jsonb ELSE '{}' END
$$;

-- The defaults of an existing queue after a worker has declared p_defaults. They change no value, but decide what a
-- reset does. So a caller without the right to change options only adds those that the queue has anyway.
CREATE OR REPLACE FUNCTION queen._later_defaults(q queen.queues, d queen.queue_declarations, p_defaults jsonb,
                                                 p_may_change boolean)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_defaults = '{}' OR NOT p_may_change
                THEN p_defaults - queen._differing_options(p_defaults, s.stored) || d.defaults
                ELSE p_defaults || queen._only_options(d.defaults - queen._differing_options(d.defaults, s.stored),
                                                       queen._structural_options()) END
    FROM queen._stored_values(q) AS s (stored)
$$;

-- The defaults that the first worker of an unconsumed queue applies, if an operator has only merged other options into
-- it. A queue that another protocol manages takes none.
CREATE OR REPLACE FUNCTION queen._untouched_defaults(q queen.queues, d queen.queue_declarations, p_defaults jsonb)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF d.overrides IS NOT NULL OR d.options <> '{}' OR queen._was_consumed(q.id)
       OR EXISTS (SELECT FROM queen.queue_metadata m WHERE m.queue_id = q.id) THEN
        RETURN '{}';
    END IF;
    RETURN coalesce((SELECT p_defaults - c.named - queen._structural_options() FROM queen.queue_configurations c
                     WHERE c.queue_id = q.id AND c.only_merged), '{}');
END $$;

-- The defaults that apply also to a queue in use, because the tasks' keys, order or limits need them. Only a limit
-- changes the acks of named groups, because it cannot be stored otherwise.
CREATE OR REPLACE FUNCTION queen._needed_defaults(q queen.queues, p_defaults jsonb, p_options jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._only_options(p_defaults, CASE
        WHEN p_defaults ? 'ackMode' AND NOT queen._needs_individual_acks(p_options) AND queen._has_cumulative_groups(q)
        THEN ARRAY['keyed'] ELSE ARRAY['keyed', 'ackMode'] END)
$$;

-- Up to 100 segments of a queue whose first worker could switch retention on; none for any other queue. The broker
-- looks in them for messages that are not tasks.
CREATE OR REPLACE FUNCTION queen.unadopted_segments_v1(p_tenant uuid, p_name text) RETURNS SETOF bytea
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    q queen.queues := queen._queue(p_tenant, p_name);
BEGIN
    IF NOT q.retention_enabled AND NOT queen._was_consumed(q.id) THEN
        RETURN QUERY
        SELECT s.blob FROM (
            SELECT g.blob, sum(octet_length(g.blob)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(g.blob) AS before
            FROM queen.log_partitions p,
                 LATERAL (SELECT g.blob FROM queen.log_segments g WHERE g.partition_id = p.id
                          ORDER BY g.base_offset LIMIT 100) g
            WHERE p.queue_id = q.id LIMIT 100) s
        WHERE s.before < 1048576;
    END IF;
END $$;
