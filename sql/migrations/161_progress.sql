-- The state of functions/progress.

CREATE TYPE queen.progress_sample AS (
    at          timestamptz,
    progress_at timestamptz,
    finished    bigint,
    due         bigint,
    due_since   timestamptz);

-- A consumer group that has had a backlog for a while, as of its last check.
CREATE TABLE queen.group_progress (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group text NOT NULL,
    checked_at     timestamptz NOT NULL,
    finished       bigint NOT NULL,  -- messages that have left the group's backlog
    consumed       bigint NOT NULL,  -- as in queue_stats
    progress_at    timestamptz,      -- no job has finished or suspended since
    excused_at     timestamptz,      -- when the queue was last stopped, or had no consumer
    behind_since   timestamptz,      -- while it is falling behind
    postponed      jsonb,            -- for each task, since when its jobs are being postponed
    samples        queen.progress_sample[],  -- newest first
    conditions     jsonb[] NOT NULL,
    PRIMARY KEY (queue_id, consumer_group)
) WITH (toast_tuple_target = 8160, vacuum_truncate = false);

-- When a job of a task last suspended, and the longest that one has recently run before it did.
CREATE TABLE queen.task_suspensions (
    queue_id   uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    task       text NOT NULL,
    at         timestamptz NOT NULL,
    longest    interval NOT NULL,
    longest_at timestamptz NOT NULL,
    PRIMARY KEY (queue_id, task)
) WITH (fillfactor = 50, vacuum_truncate = false);

-- The suspended jobs, as of their last count. An empty task or waits_for stands for all that have no row of their own.
CREATE TABLE queen.suspended_stats (
    queue_id  uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    task      text NOT NULL,
    kind      text NOT NULL,
    waits_for text NOT NULL,
    jobs      bigint NOT NULL,
    oldest_at timestamptz NOT NULL,
    PRIMARY KEY (queue_id, task, kind, waits_for)
) WITH (fillfactor = 50, vacuum_truncate = false);

CREATE TYPE queen.due_work AS (
    jobs          bigint,
    since         timestamptz,
    hold          jsonb,          -- the workers' hold on them, as the API shows it
    busy          uuid[],         -- some partitions with leases,
    blocked_since timestamptz[],  -- and since when their other jobs have waited for those leases
    open          uuid[]);        -- some partitions with delivered, unfinished jobs

CREATE TYPE queen.running_job AS (
    task          text,
    started_at    timestamptz,
    timeout       interval,
    blocked_since timestamptz,
    partition_id  uuid,
    "offset"      bigint,
    job_id        text,
    lease         text);

-- Work of one task that waits for one cause.
CREATE TYPE queen.waiting_work AS (
    cause    text,
    task     text,
    since    timestamptz,
    jobs     bigint,
    timeout  interval,  -- of the running job that it waits for
    evidence jsonb);

-- @
ALTER TABLE queen.stats_state ADD COLUMN suspended_counted_at timestamptz;

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS task_minutes_task ON queen.task_minutes (queue_id, task, minute)
WHERE error_type = '';

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_timers_resumes ON queen.log_timers (tenant_id) WHERE resumes;

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_timers_skipping ON queen.log_timers (queue) WHERE skipped_at IS NOT NULL;
