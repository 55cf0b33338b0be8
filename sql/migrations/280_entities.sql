CREATE TABLE queen.mailboxes (
    run_id       uuid PRIMARY KEY,
    queue_id     uuid NOT NULL,
    left_at      timestamptz,
    priority     integer,
    was_active   boolean NOT NULL DEFAULT false,
    encrypted    boolean,
    "partition"  text,
    task         text,
    producer_sub text,
    payload      bytea,
    read_ids     uuid[] NOT NULL DEFAULT '{}'
) WITH (fillfactor = 70, vacuum_truncate = false);
CREATE INDEX mailboxes_queue ON queen.mailboxes (queue_id, left_at);
COMMENT ON COLUMN queen.mailboxes.left_at IS 'Since when a finished job has had unread messages and no successor';
COMMENT ON COLUMN queen.mailboxes.was_active IS 'A message has arrived during the job, or an earlier run has read one';
COMMENT ON COLUMN queen.mailboxes.payload IS 'Of the latest start call; null after a cancellation';
COMMENT ON COLUMN queen.mailboxes.read_ids IS 'Hashes of the ids of the last messages that earlier runs have read';

-- @
ALTER TABLE queen.job_output ADD COLUMN run integer NOT NULL DEFAULT 0, ADD COLUMN is_gap boolean;
COMMENT ON COLUMN queen.job_output.is_gap IS 'It stands for the deleted values up to its offset';

-- @
ALTER TABLE queen.job_steps ADD COLUMN has_won boolean;
COMMENT ON COLUMN queen.job_steps.has_won IS 'Of a discarded list: its parked children start, and are not deleted';

-- @
ALTER TABLE queen.jobs ADD COLUMN is_entity boolean, ADD COLUMN earlier_runs integer, ADD COLUMN first_priority integer,
    ADD COLUMN output_from bigint, ADD COLUMN output_kept bigint;
COMMENT ON COLUMN queen.jobs.is_entity IS 'Its id has had a start call';
COMMENT ON COLUMN queen.jobs.earlier_runs IS 'Its continuations, and the runs of the entity''s earlier jobs';
COMMENT ON COLUMN queen.jobs.first_priority IS 'Its priority before a suspension raised that';
COMMENT ON COLUMN queen.jobs.output_from IS 'The offset of the last value of the earlier runs';
COMMENT ON COLUMN queen.jobs.output_kept IS 'The bytes of the stored values of the earlier runs';
