-- Cached statistics and cluster counters. Writers lock rows in queue id order.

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
-- What brokers have counted since the beginning, and up to which of its deltas each broker's
-- process has been added: one that is told twice counts once.
CREATE TABLE IF NOT EXISTS queen.cluster_counts (
    name  text PRIMARY KEY,
    value bigint NOT NULL
);

-- @
CREATE TABLE IF NOT EXISTS queen.count_sources (
    source  uuid PRIMARY KEY,
    number  bigint NOT NULL,
    told_at timestamptz NOT NULL
);
