-- Bulk commands go through dead letters in the order in which their messages were stored. The predicate is always
-- true, and hides the index from lookups by id.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_dlq_stored
ON queen.log_dlq (queue_id, (coalesce(created_at, failed_at)), "offset", id) WHERE "offset" IS NOT NULL;
