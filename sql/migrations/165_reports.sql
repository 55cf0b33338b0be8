-- Error places, the histograms of tasks, and the top keys of large queues.

-- Selects tracked jobs, retrying messages or dead letters. A null field matches everything.
CREATE TYPE queen.selection_v2 AS (
    consumer_group text,
    partition      text,
    task           text,
    error_type     text,
    error          text,         -- a part of the last error
    state          text,         -- of a job
    id_prefix      text,         -- of a job's id
    from_at        timestamptz,  -- when the job was created, or the message became a dead letter
    to_at          timestamptz,  -- exclusive
    error_place    text);        -- see functions/jobs/failures.sql

-- One bucket of the histograms that belong to an element, counted from 1, of an array of task_counts.
CREATE TYPE queen.task_bucket AS (line integer, bucket integer, durations bigint, waits bigint);

-- @
-- See functions/statistics/histograms.sql.
ALTER TABLE queen.task_minutes
    ADD COLUMN durations numeric NOT NULL DEFAULT 0, ADD COLUMN waits numeric NOT NULL DEFAULT 0;

-- @
-- See functions/limits/top_keys.sql.
ALTER TABLE queen.large_queue_stats ADD COLUMN top_keys uuid[];
