CREATE TABLE queen.job_output (
    output_id uuid NOT NULL,
    last      bigint NOT NULL,
    total     bigint NOT NULL,
    seq       bigint NOT NULL,
    entries   integer NOT NULL,
    bytes     integer NOT NULL,
    attempt   integer NOT NULL,
    is_log    boolean NOT NULL,
    encrypted boolean NOT NULL,
    lease     text NOT NULL,
    source    text NOT NULL,
    value     bytea,
    PRIMARY KEY (output_id, is_log, last)
) WITH (vacuum_truncate = false);
COMMENT ON COLUMN queen.job_output.last IS 'The offset of its last line or value';
COMMENT ON COLUMN queen.job_output.total IS 'The bytes of the log, or of the values, up to and including this row';
COMMENT ON COLUMN queen.job_output.seq IS 'With the lease, it identifies a resend';
COMMENT ON COLUMN queen.job_output.source IS 'The worker of lines, or the step of values. It is empty for the handler';
COMMENT ON COLUMN queen.job_output.value IS 'A JSON array, or null for a start';

CREATE TYPE queen.output_write AS (
    partition_id uuid, "offset" bigint, lease text, seq bigint, is_log boolean, source text, restarts boolean,
    entries integer, bytes integer, value bytea, encrypted boolean);
CREATE TYPE queen.output_position AS (queue text, job_id text, after bigint);

-- @
ALTER TABLE queen.jobs ADD COLUMN output_id uuid, ADD COLUMN output_lease text, ADD COLUMN output_steps text[];
COMMENT ON COLUMN queen.jobs.output_lease IS 'The lease that owns the values of the handler and of the unsaved steps';
COMMENT ON COLUMN queen.jobs.output_steps IS 'The steps that have values which no start has discarded';
