-- The acks of each named group, and those of queue mode that name no task. The columns are as in task_minutes.
CREATE TABLE queen.group_minutes (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    minute         timestamptz NOT NULL,
    completed      bigint NOT NULL,
    failed         bigint NOT NULL,
    dead           bigint NOT NULL,  -- including the messages that left no dead letter
    timed          bigint NOT NULL,
    longest_ms     bigint NOT NULL,
    consumer_group text NOT NULL,
    error_type     text NOT NULL,
    PRIMARY KEY (queue_id, minute, consumer_group, error_type)
) WITH (fillfactor = 80, vacuum_truncate = false);
CREATE INDEX group_minutes_minute ON queen.group_minutes (minute);
CREATE INDEX group_minutes_group ON queen.group_minutes (queue_id, consumer_group, minute) WHERE error_type = '';

-- The messages that a group with a backlog has finished. It comes from the same snapshot as that backlog, which
-- queue_stats.pushed does not.
ALTER TABLE queen.group_stats ADD COLUMN finished bigint;

-- @
-- Finds the last death of a scheduled task.
CREATE INDEX CONCURRENTLY IF NOT EXISTS task_minutes_dead ON queen.task_minutes (queue_id, task, minute)
    WHERE dead > 0 OR dropped > 0;
