-- 007_log_stats.sql: where the statistics are kept, which 008 reads and 014 refreshes.
--
-- Lock order: leaves. Whoever writes rows takes them by queue id (LK-5).

-- The figures of a queue as they were at the last refresh that saw them differ. behind and what
-- begins with lag_ or waits_ are over its partitions with a backlog: how many, how many messages
-- each has, since when its oldest has been stored; times, so that ages grow while nothing is
-- written. pushed and consumed only count up: offsets given out, and messages that groups were
-- done with; as of counted_at. sampled_* are earlier values of them, newest first, kept for rates.
CREATE TABLE IF NOT EXISTS queen.queue_stats (
    queue_id         uuid PRIMARY KEY REFERENCES queen.queues (id) ON DELETE CASCADE,
    partitions       bigint NOT NULL,
    segments         bigint NOT NULL,
    bytes            bigint NOT NULL,
    total            bigint NOT NULL,
    backlog          bigint NOT NULL,
    processing       bigint NOT NULL,
    dead             bigint NOT NULL,
    dead_kept        bigint NOT NULL,
    behind           bigint NOT NULL,
    lag_min          bigint,
    lag_max          bigint,
    lag_median       bigint,
    waits_oldest     timestamptz,
    waits_newest     timestamptz,
    waits_mean       timestamptz,
    waits_median     timestamptz,
    pushed           bigint NOT NULL,
    consumed         bigint NOT NULL,
    counted_at       timestamptz NOT NULL,
    sampled_at       timestamptz[] NOT NULL,
    sampled_pushed   bigint[] NOT NULL,
    sampled_consumed bigint[] NOT NULL
);

-- @
-- The queue's _queue_fingerprints value at the last refresh; null if it changed during the refresh.
SELECT queen._add_column('queen.queue_stats', 'fingerprint', 'bigint');

-- @
SELECT queen._add_column('queen.queue_stats', 'dropped', 'bigint NOT NULL DEFAULT 0');

-- @
-- When a large queue was last counted. Its ages and rates are reported as of that time. Null for a
-- queue that every refresh checks.
SELECT queen._add_column('queen.queue_stats', 'as_of', 'timestamptz');
DO $$
BEGIN
    IF to_regclass('queen.queue_stats_large') IS NULL THEN
        CREATE INDEX queue_stats_large ON queen.queue_stats (queue_id) WHERE as_of IS NOT NULL;
        UPDATE queen.queue_stats SET fingerprint = NULL;  -- the next refresh then sets as_of
    END IF;
END $$;

-- @
-- For each queue with an id in the range, a hash of the row versions and live leases that its
-- statistics are computed from. It costs a fraction of the statistics: range scans, and no segments.
CREATE OR REPLACE FUNCTION queen._queue_fingerprints(p_low uuid, p_high uuid, p_now timestamptz)
RETURNS TABLE (queue_id uuid, fingerprint bigint)
LANGUAGE sql STABLE AS $$
    SELECT r.id, bit_xor(r.hash)
    FROM (SELECT q.id, 0::bigint AS hash FROM queen.queues q WHERE q.id BETWEEN p_low AND p_high
          UNION ALL
          SELECT p.queue_id, hash_record_extended(
                     ROW(p.ctid, p.xmin, c.ctid, c.xmin, c.lease_expires_at >= p_now), 1)
          FROM queen.log_partitions p
          LEFT JOIN LATERAL (SELECT c.ctid, c.xmin, c.lease_expires_at FROM queen.log_consumers c
                             WHERE c.partition_id = p.id OFFSET 0) c ON true
          WHERE p.queue_id BETWEEN p_low AND p_high
          UNION ALL
          SELECT m.queue_id, hash_record_extended(ROW(m.ctid, m.xmin), 2)
          FROM queen.consumer_groups_metadata m WHERE m.queue_id BETWEEN p_low AND p_high
          UNION ALL
          SELECT d.queue_id, uuid_hash_extended(d.id, 3)
          FROM queen.log_dlq d WHERE d.queue_id BETWEEN p_low AND p_high) r
    GROUP BY r.id
$$;

-- @
-- The same for each group of a queue, queue mode where it has a cursor.
CREATE TABLE IF NOT EXISTS queen.group_stats (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group text NOT NULL,
    backlog        bigint NOT NULL,
    waits_oldest   timestamptz,
    PRIMARY KEY (queue_id, consumer_group)
);

-- @
-- The last refresh that reached its end; one row.
CREATE TABLE IF NOT EXISTS queen.stats_state (
    only_row   boolean PRIMARY KEY DEFAULT true CHECK (only_row),
    started_at timestamptz NOT NULL,
    took_ms    bigint NOT NULL
);

-- @
-- The number of a tenant's keys and the bytes of their values, as of the last expiry sweep.
CREATE TABLE IF NOT EXISTS queen.kv_stats (
    tenant_id uuid PRIMARY KEY,
    keys      bigint NOT NULL,
    bytes     bigint NOT NULL
);

-- @
-- How many timers a tenant has, and the bytes of their payloads, as of the last count.
CREATE TABLE IF NOT EXISTS queen.timer_stats (
    tenant_id  uuid PRIMARY KEY,
    timers     bigint NOT NULL,
    bytes      bigint NOT NULL,
    counted_at timestamptz NOT NULL
);

-- @
-- Small rows that are written again and again: room for their next version, early vacuum.
SELECT queen._storage('queen.queue_stats', ARRAY[
    'fillfactor=70', 'autovacuum_vacuum_scale_factor=0', 'autovacuum_vacuum_threshold=1000']);

-- @
SELECT queen._storage('queen.group_stats', ARRAY[
    'fillfactor=70', 'autovacuum_vacuum_scale_factor=0', 'autovacuum_vacuum_threshold=1000']);

-- @
-- How much pushed and consumed grew per second over the 5 minutes before p_now, or over what is
-- known of them; null when that is less than 3 s (ST-4). p_pushed and p_consumed are the values at
-- p_now. Values that fell (a group or a partition was deleted) count as no growth.
CREATE OR REPLACE FUNCTION queen._rates(
    p_stats queen.queue_stats, p_now timestamptz, p_pushed bigint, p_consumed bigint,
    OUT pushed numeric, OUT consumed numeric)
LANGUAGE sql STABLE AS $$
    SELECT greatest(p_pushed - b.pushed, 0) / b.seconds,
           greatest(p_consumed - b.consumed, 0) / b.seconds
    FROM (SELECT c.pushed, c.consumed, CASE
                 -- Nothing changed between this sample and the next, for long: the growth is later.
                 -- A large queue is sampled at every count, so its gaps are not idle time.
                 WHEN c.at < p_now - interval '345 seconds'
                      AND (p_stats.as_of IS NULL OR c.at = 'epoch') THEN 300
                 ELSE extract(epoch FROM p_now - c.at) END AS seconds
          FROM (SELECT p_stats.counted_at AS at, p_stats.pushed, p_stats.consumed
                UNION ALL
                SELECT * FROM unnest(p_stats.sampled_at, p_stats.sampled_pushed,
                                     p_stats.sampled_consumed)) c
          ORDER BY CASE WHEN c.at <= p_now - interval '5 minutes' THEN c.at END DESC NULLS LAST,
                   c.at
          LIMIT 1) b
    WHERE b.seconds >= 3
$$;

-- @
SELECT queen._keep_only(ARRAY[
    '_queue_fingerprints(uuid, uuid, timestamptz)',
    '_rates(queen.queue_stats, timestamptz, bigint, bigint)']);
