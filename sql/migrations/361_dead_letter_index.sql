-- The predicate hides this index from a lookup by id. Once the table had been analyzed while empty, the planner would
-- read the whole index for its last column.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_dlq_of_queue ON queen.log_dlq (queue_id, failed_at DESC, id DESC)
WHERE queue_id IS NOT NULL;

-- @
DROP INDEX IF EXISTS queen.log_dlq_queue;
