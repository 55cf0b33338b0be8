-- The queue option alertAfterSeconds.
ALTER TABLE queen.queues ADD COLUMN alert_after_seconds integer NOT NULL DEFAULT 0;
-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS queues_with_alert ON queen.queues (id) WHERE alert_after_seconds > 0;
-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS mailboxes_left ON queen.mailboxes (queue_id, left_at) WHERE left_at IS NOT NULL;
-- @
-- The steps that are being retried. Naming `kind` instead would make every finished wait update the table's indexes.
CREATE INDEX CONCURRENTLY IF NOT EXISTS job_steps_retried ON queen.job_steps (deadline)
    WHERE attempts IS NOT NULL AND deadline IS NOT NULL;
