-- What the statistics of a large queue remember between refreshes (functions/statistics/large.sql).
-- Deleting a row of large_queue_stats loses nothing.

CREATE TABLE queen.large_queue_stats (
    queue_id     uuid PRIMARY KEY REFERENCES queen.queues (id) ON DELETE CASCADE,
    fingerprint  bigint,                     -- of the queue's options and groups
    full_scan_at timestamptz,
    scanned_at   timestamptz,
    examined     bigint NOT NULL DEFAULT 0,  -- partitions, by the last scan
    -- Sums over partition_stats.
    segments     bigint NOT NULL DEFAULT 0,
    bytes        bigint NOT NULL DEFAULT 0,
    total        bigint NOT NULL DEFAULT 0,
    pushed       bigint NOT NULL DEFAULT 0,
    consumed     bigint NOT NULL DEFAULT 0
);

-- The numbers of an idle partition, or zeros for an active one. A missing row stands for an idle
-- partition that has never had a message.
CREATE TABLE queen.partition_stats (
    queue_id     uuid NOT NULL,  -- a trigger deletes the rows with that of large_queue_stats
    partition_id uuid NOT NULL,
    segments     bigint NOT NULL,
    bytes        bigint NOT NULL,
    total        bigint NOT NULL,
    pushed       bigint NOT NULL,
    consumed     bigint NOT NULL,
    due_at       timestamptz,  -- from then on it may change without a push; -infinity if it is active
    PRIMARY KEY (queue_id, partition_id)
) WITH (fillfactor = 85, vacuum_truncate = false);
CREATE INDEX partition_stats_due ON queen.partition_stats (queue_id, due_at) WHERE due_at IS NOT NULL;
