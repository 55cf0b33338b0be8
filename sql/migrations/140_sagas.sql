-- Idempotency keys, reused ids, compensation and messages of tracked jobs.

ALTER TABLE queen.jobs
    ADD COLUMN restarts integer,
    ADD COLUMN forgotten jsonb,
    ADD COLUMN former_id text,
    ADD COLUMN follows text[],
    ADD COLUMN retried boolean;
COMMENT ON COLUMN queen.jobs.restarts IS 'How often an operator has forgotten all of its records';
COMMENT ON COLUMN queen.jobs.forgotten IS 'How often an operator has forgotten each step, by name';
COMMENT ON COLUMN queen.jobs.former_id IS 'The id that a newer job has taken from it';
COMMENT ON COLUMN queen.jobs.follows IS 'The stored ids of the earlier jobs with its id that it may have to wait for';
COMMENT ON COLUMN queen.jobs.retried IS 'Of a notice: the dead job has been retried since';

-- @
ALTER TABLE queen.job_steps
    ADD COLUMN topics text[],  -- whose messages can end a wait
    ADD COLUMN topic text,     -- of a message, and of the wait that it has ended
    ADD COLUMN place integer;  -- of a message, in the order of sending

-- @
ALTER TABLE queen.log_dlq ADD COLUMN compensated boolean;
COMMENT ON COLUMN queen.log_dlq.compensated IS 'A hook that undoes the steps of its job has started';
