-- Saved failures, waits for several things, lists of children, and parked timers.

ALTER TABLE queen.jobs
    ADD COLUMN awaits text[],
    ADD COLUMN blocks text[],
    ADD COLUMN failing_step text,
    ADD COLUMN cancels_children boolean;
COMMENT ON COLUMN queen.jobs.run_id IS
    'Its uid, which names its steps and children and outlasts its id. Null until it has any';
COMMENT ON COLUMN queen.jobs.waits_for IS 'While it is suspended: the first of its waits';
COMMENT ON COLUMN queen.jobs.awaits IS 'While it is suspended: the names of its waits, and the keys of their signals';
COMMENT ON COLUMN queen.jobs.blocks IS 'The keys of the parked timers that hold newer calls of it';
COMMENT ON COLUMN queen.jobs.failing_step IS 'The step that its next error names';
COMMENT ON COLUMN queen.jobs.cancels_children IS 'It was cancelled after it had finished';

-- @
ALTER TABLE queen.job_steps
    ADD COLUMN seq integer,             -- of an entry: its place in the order of completion
    ADD COLUMN started_at timestamptz,
    ADD COLUMN deadline timestamptz,    -- of a wait, or of a step's back-off
    ADD COLUMN attempts integer,        -- the failed ones of a step that has its own retries
    ADD COLUMN bytes integer,           -- of the value before encryption
    ADD COLUMN parent text,             -- the step inside which it was reached
    ADD COLUMN signals text[],          -- that can end a wait
    ADD COLUMN signal text,             -- that has ended it
    ADD COLUMN sleeps boolean,          -- its deadline is not a failure
    ADD COLUMN list uuid,               -- of children; all zeros while they are being discarded
    ADD COLUMN started integer,         -- how many of them may run; null until the list has won
    DROP CONSTRAINT job_steps_kind_check;

-- @
ALTER TABLE queen.log_timers
    ADD COLUMN parked boolean,   -- an event makes it due, and deliver_at is only a safety net
    ADD COLUMN resumes boolean;  -- it is a suspended job, which named groups have received already

-- @
-- Stored messages that queue mode has left without completing them. With `moved`, the job has gone on elsewhere.
-- Otherwise it was cancelled.
CREATE TABLE queen.log_withdrawn (
    partition_id uuid NOT NULL REFERENCES queen.log_partition_keys (id) ON DELETE CASCADE,
    "offset"     bigint NOT NULL,
    moved        boolean NOT NULL,
    PRIMARY KEY (partition_id, "offset")
) WITH (vacuum_truncate = false);

CREATE TYPE queen.step_wait AS (
    name    text,
    kind    text,    -- wait, sleep or join
    parent  text,
    signals text[],
    wait_ms bigint,
    until   timestamptz);  -- in place of wait_ms

CREATE TYPE queen.step_request AS (
    partition_id uuid,
    "offset"     bigint,
    lease        text,
    kind         text,     -- functions/steps/write.sql lists them
    name         text,
    parent       text,
    value        bytea,    -- to suspend, the payload of the job's message as it is stored
    encrypted    boolean,
    bytes        integer,
    duration_ms  bigint,
    attempts     integer,
    renews       boolean,
    wait_ms      bigint,
    waits        queen.step_wait[],
    message_id   uuid,     -- to suspend, like the next field
    producer     text);

CREATE TYPE queen.step_record AS (
    name         text,
    kind         text,
    parent       text,
    seq          integer,
    value        bytea,
    encrypted    boolean,
    bytes        integer,
    started_at   timestamptz,
    at           timestamptz,
    attempts     integer,
    signal       text,
    signals      text[],
    deadline     timestamptz,
    remaining_ms bigint);

CREATE TYPE queen.fan_out AS (name text, created bigint, finished bigint);

-- The unfinished messages of queue mode in one partition.
CREATE TYPE queen.live_offsets AS (
    partition_id uuid, running int8multirange, retrying int8multirange, waiting int8multirange);
