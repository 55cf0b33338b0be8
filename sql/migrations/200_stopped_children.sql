-- Stopping the descendants of a job, before its compensation or at the timeout of a join.

ALTER TABLE queen.jobs
    ADD COLUMN undone boolean,
    ADD COLUMN ended_run uuid;
COMMENT ON COLUMN queen.jobs.undone IS 'It was stopped for good, so a seek does not deliver it again';
COMMENT ON COLUMN queen.jobs.ended_run IS 'Of a notice: the uid of the job that has ended';

-- @
ALTER TABLE queen.job_steps ADD COLUMN expired boolean;
COMMENT ON COLUMN queen.job_steps.expired IS
    'Of a join that cancels its children at its deadline: whether it has begun to';

-- @
COMMENT ON COLUMN queen.log_dlq.compensated IS
    'True if a hook that undoes the steps of its job has started, and false if an ancestor has stopped the job';
