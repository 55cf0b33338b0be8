-- What a replay needs in order to see the same as the first attempt.
ALTER TABLE queen.job_steps ADD COLUMN types text, ADD COLUMN requires_all boolean;
COMMENT ON COLUMN queen.job_steps.types IS 'Of a step: a JSON object with the types that its value has lost';
COMMENT ON COLUMN queen.job_steps.requires_all IS 'Of a join: it raises an error unless every child has completed';

-- @
CREATE TYPE queen.step_request_v2 AS (
    partition_id uuid,
    "offset"     bigint,
    lease        text,
    kind         text,     -- functions/workflows/write.sql lists them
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
    message_id   uuid,     -- to suspend, like the next two fields
    producer     text,
    priority     integer,  -- the least with which the job resumes
    types        text,
    requires_all boolean);

CREATE TYPE queen.step_record_v2 AS (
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
    remaining_ms bigint,
    types        text,
    owned        boolean,
    requires_all boolean);
