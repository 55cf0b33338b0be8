-- The retention history is summed by queue, rule and minute. Older rows name a partition instead of
-- a queue, and stay until they expire. There is no foreign key: a retention step holds its
-- partition, which comes after the queue in the lock order.
ALTER TABLE queen.retention_history
    ADD COLUMN IF NOT EXISTS queue_id uuid,
    ALTER COLUMN partition_id DROP NOT NULL;

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS retention_history_minute
    ON queen.retention_history (executed_at, queue_id);

-- @
DROP INDEX IF EXISTS queen.retention_history_executed;
