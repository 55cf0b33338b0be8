-- Reads the state of deliveries, in either ack mode. Takes no lock.

-- The messages from p_first to p_last that a cursor has delivered and not finished. A cumulative cursor
-- counts deliveries for its batch as a whole, and knows neither the first delivery nor the expiries.
CREATE OR REPLACE FUNCTION queen._unfinished(
    c queen.log_consumers, p_first bigint, p_last bigint, p_now timestamptz)
RETURNS TABLE ("offset" bigint, attempts integer, failures integer, expiries integer, leased boolean,
               visible_at timestamptz, first_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT d."offset", d.attempts, d.failures,
           d.expiries + (d.lease IS NOT NULL AND d.visible_at <= p_now)::integer,
           d.lease IS NOT NULL AND d.visible_at > p_now, d.visible_at, d.first_at
    FROM queen._deliveries(c.partition_id, c.consumer_group, greatest(p_first, c.committed + 1), p_last) d
    WHERE c.unfinished IS NOT NULL
    UNION ALL
    SELECT o, c.attempt_count, CASE WHEN o = c.retry_offset THEN c.batch_retry_count ELSE 0 END, NULL,
           coalesce(c.batch_end IS NOT NULL AND c.lease_expires_at >= p_now, false), c.lease_expires_at, NULL
    FROM generate_series(greatest(p_first, c.attempt_offset, c.committed + 1),
                         least(p_last, coalesce(c.batch_end, c.attempt_offset))) o
    WHERE c.attempt_offset IS NOT NULL
$$;

-- How many messages of a cursor are leased individually, and how many wait for a retry delay.
CREATE OR REPLACE FUNCTION queen._hidden_counts(
    p_pid uuid, p_group text, p_committed bigint, p_now timestamptz, OUT leased bigint, OUT delayed bigint)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    SELECT count(d.lease), count(*) - count(d.lease) INTO leased, delayed
    FROM queen._deliveries(p_pid, p_group, p_committed + 1, 9223372036854775807) d
    WHERE d.visible_at > p_now;
END $$;

-- The state of some messages for a group: a row for each offset that the partition stores and the group
-- has not finished. `next` says that the message can be finished without finishing any other.
CREATE OR REPLACE FUNCTION queen.log_deliveries_v1(
    p_tenant uuid, p_pid uuid, p_group text, p_offsets bigint[])
RETURNS TABLE ("offset" bigint, attempts integer, failures integer, expiries integer, leased boolean,
               visible_at timestamptz, first_at timestamptz, next boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    SELECT o, coalesce(u.attempts, 0), coalesce(u.failures, 0), u.expiries, u.leased IS TRUE, u.visible_at,
           u.first_at, CASE WHEN queen._acks_individually(k.c, q.q) THEN u."offset" IS NOT NULL
                            ELSE o = greatest((k.c).committed + 1, p.log_start) END
    FROM queen.log_partitions p
    CROSS JOIN LATERAL (SELECT q FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
    CROSS JOIN LATERAL (SELECT c FROM queen.log_consumers c
                        WHERE c.partition_id = p_pid AND c.consumer_group = p_group OFFSET 0) k
    CROSS JOIN unnest(p_offsets) o
    LEFT JOIN LATERAL queen._unfinished(k.c, o, o, v_now) u ON true
    WHERE p.id = p_pid AND (q.q).tenant_id = p_tenant AND o BETWEEN p.log_start AND p.last_offset
      AND (u."offset" IS NOT NULL OR o > coalesce((k.c).delivered_to, (k.c).committed));
END $$;
