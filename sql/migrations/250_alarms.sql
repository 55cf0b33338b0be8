-- The queue option lossExpected.
ALTER TABLE queen.queues ADD COLUMN loss_expected boolean NOT NULL DEFAULT false;

-- @
-- The jobs that were given up without a dead letter.
ALTER TABLE queen.task_minutes ADD COLUMN dropped bigint NOT NULL DEFAULT 0;

-- @
ALTER TABLE queen.group_progress
    ADD COLUMN unserved_at timestamptz,    -- when it last had no consumer, filled a batch, or its source held jobs back
    ADD COLUMN hold_until timestamptz,     -- the end of the first hold since its last progress
    ADD COLUMN failing_since timestamptz;  -- of its oldest unfinished job that has failed

-- @
-- How many of the jobs that wait for a step's retry have exceeded the least tolerance.
ALTER TABLE queen.suspended_stats ADD COLUMN overdue bigint;

-- @
-- What a group has waiting. It replaces due_work, which the functions of schema 10 use.
CREATE TYPE queen.due_jobs AS (
    jobs          bigint,
    since         timestamptz,
    hold          jsonb,          -- the workers' hold on them, as the API shows it
    busy          uuid[],         -- some partitions with leases,
    blocked_since timestamptz[],  -- and since when their other jobs have waited for those leases
    open          uuid[],         -- some partitions with delivered, unfinished jobs
    started       uuid[],         -- all such partitions,
    has_retries   boolean);       -- and whether some of their jobs have come back

-- Work of one task that is unfinished for one cause. It replaces waiting_work, which the functions of schema 10 use.
CREATE TYPE queen.unfinished_work AS (
    cause    text,
    task     text,
    since    timestamptz,  -- it has been due, and without progress, since then
    jobs     bigint,       -- all that are affected
    waits    boolean,      -- whether some of them cannot start
    started  bigint,       -- how many have been running or failing for longer than the least tolerance
    timeout  interval,     -- of the running job that it waits for
    evidence jsonb);

-- @
-- The messages that retention has removed before a group finished them. Parallel steps can each add a row for a group.
CREATE TABLE queen.group_losses (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group text NOT NULL,
    id             uuid NOT NULL DEFAULT gen_random_uuid(),
    at             timestamptz NOT NULL,  -- of the last loss
    total          bigint NOT NULL,
    recent         bigint NOT NULL,       -- since the last hour without a loss
    unlogged       bigint NOT NULL,
    PRIMARY KEY (queue_id, consumer_group, id)
) WITH (fillfactor = 50, vacuum_truncate = false);

-- The next transaction id at some times, while a standby holds back vacuum.
CREATE TABLE queen.xid_samples (
    at       timestamptz PRIMARY KEY,
    next_xid bigint NOT NULL
) WITH (vacuum_truncate = false);
