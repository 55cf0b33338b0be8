-- How brokers learn of each other's messages, and how they share limits.

-- Records that a broker is running.
CREATE OR REPLACE FUNCTION queen.broker_heartbeat_v1(p_process uuid) RETURNS void
LANGUAGE sql AS $$
    SELECT queen._discount_outage(p_process, queen._clock());
    DELETE FROM queen.brokers b WHERE b.process IN (
        SELECT o.process FROM queen.brokers o WHERE o.seen_at < queen._clock() - interval '1 minute'
        FOR UPDATE SKIP LOCKED);
    INSERT INTO queen.brokers VALUES (p_process, queen._clock())
    ON CONFLICT (process) DO UPDATE SET seen_at = excluded.seen_at;
$$;

-- The partitions of some queues that may have been written since the given times; null looks back a minute.
-- `since` is the time to pass next. It overlaps, because last_write_at moves once a second and is set before the
-- commit. A slower commit, or more than p_limit partitions, are left to the sources' own scans.
-- `repaired_at` changes when a broker has moved or resumed a cursor of any queue.
-- There are no rows unless another broker is running.
CREATE OR REPLACE FUNCTION queen.recent_writes_v2(p_process uuid, p_queues queen.watched_queue[], p_limit integer)
RETURNS TABLE (n bigint, since timestamptz, names text[], ids uuid[], last_offsets bigint[], priorities integer[],
               repaired_at timestamptz)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_sort = off
SET enable_bitmapscan = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    IF NOT EXISTS (SELECT FROM queen.brokers b WHERE b.process <> p_process) THEN
        RETURN;
    END IF;
    RETURN QUERY
    SELECT w.ordinality, v_now - interval '3 s', found.*,
           queen.log_waiting_priorities_v1(q.id, found.ids, queen._queue_mode()),
           (SELECT max(r.repair_at) FROM queen.hotlist_repairs r)
    FROM unnest(p_queues) WITH ORDINALITY w,
         LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = w.tenant AND q.name = w.queue LIMIT 1) q,
         LATERAL (SELECT array_agg(p.name::text), array_agg(p.id) AS ids, array_agg(p.last_offset)
                  FROM (SELECT p.name, p.id, p.last_offset FROM queen.log_partitions p
                        WHERE (p.queue_id, p.last_write_at) >= (q.id, coalesce(w.since, v_now - interval '1 minute'))
                          AND p.queue_id <= q.id
                        ORDER BY p.queue_id DESC, p.last_write_at DESC LIMIT p_limit) p) found;
END $$;

-- Stores a broker's demands. Returns a row for each, in order, with the recent demands of the other brokers for
-- the same limit. `brokers` counts those with a recent demand for any limit.
CREATE OR REPLACE FUNCTION queen.exchange_demands_v1(p_process uuid, p_demands queen.demand[])
RETURNS TABLE (brokers bigint, others bigint[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_since timestamptz := v_now - interval '3 s';
BEGIN
    INSERT INTO queen.demands SELECT d.name, p_process, d.millionths, v_now FROM unnest(p_demands) d
    ON CONFLICT (name, process) DO UPDATE SET millionths = excluded.millionths, at = v_now;
    DELETE FROM queen.demands d WHERE d.ctid = ANY (ARRAY(
        SELECT o.ctid FROM queen.demands o
        WHERE o.at NOT BETWEEN v_now - interval '1 minute' AND v_now + interval '1 minute' FOR UPDATE SKIP LOCKED));
    RETURN QUERY
    SELECT (SELECT count(DISTINCT o.process) FROM queen.demands o WHERE o.at > v_since),
           ARRAY(SELECT o.millionths::bigint FROM queen.demands o
                 WHERE o.name = d.name AND o.process <> p_process AND o.at > v_since)
    FROM unnest(p_demands) d;
END $$;

-- Stores the partitions that a broker's acks have freed, if another broker is running. Returns those that the others
-- have stored since p_since, with the time of each report. Every row has the time to pass next, which overlaps.
CREATE OR REPLACE FUNCTION queen.exchange_freed_v1(p_process uuid, p_freed queen.freed_partition[], p_since timestamptz)
RETURNS TABLE (since timestamptz, at timestamptz, tenant text, queue text, partitions text[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    IF cardinality(p_freed) > 0 AND EXISTS (SELECT FROM queen.brokers b WHERE b.process <> p_process) THEN
        INSERT INTO queen.freed_partitions
        SELECT v_now, p_process, f.tenant, f.queue, array_agg(f.partition) FROM unnest(p_freed) f
        GROUP BY f.tenant, f.queue;
        DELETE FROM queen.freed_partitions f WHERE f.ctid = ANY (ARRAY(
            SELECT o.ctid FROM queen.freed_partitions o WHERE o.at < v_now - interval '30 s' FOR UPDATE SKIP LOCKED));
    END IF;
    RETURN QUERY
    SELECT v_now - interval '1 s', f.at, f.tenant_id::text, f.queue, f.partitions FROM queen.freed_partitions f
    WHERE f.at >= coalesce(p_since, v_now - interval '30 s') AND f.process <> p_process;
END $$;
