-- When the incident began to which the last event belongs. It is null if that event was the first.
ALTER TABLE queen.queue_events ADD COLUMN since timestamptz;

-- @
ALTER TABLE queen.group_losses ADD COLUMN since timestamptz;

-- @
-- Unlike oldest_at, this continues when a step's retries start again with a new attempt of the job.
ALTER TABLE queen.suspended_stats ADD COLUMN failing_since timestamptz;
