-- The results of an ack's internal steps.

CREATE TYPE queen.ack_target AS (
    error       text,  -- why the ack cannot proceed
    queue       text,
    partition   text,
    log_start   bigint,
    last_offset bigint,
    settings    queen.queues,
    cursor      queen.log_consumers);

CREATE TYPE queen.screened_acks AS (
    outcomes text[],
    offsets  bigint[],  -- null for the acks that do not apply
    statuses text[],    -- as _plan_ack takes them
    late     bigint[],  -- implied messages that get their transaction
    repeated boolean);  -- the lease has ended

CREATE TYPE queen.ack_plan AS (
    target        bigint,   -- the new cursor
    head          bigint,   -- the lowest nack
    passed        boolean,  -- a message was dead-lettered or dropped
    charge        bigint,   -- the offset that uses a retry
    dropped       bigint[],
    filed         bigint[],
    filed_retries integer[],
    missing       boolean,  -- the broker has to read the messages of `filed`
    rejected      bigint);  -- the dead letter whose message cannot be read

CREATE TYPE queen.acked_run AS (
    outcomes text[],
    parts    queen.log_runs[],  -- the rows that replace the run
    finished bigint);           -- messages
