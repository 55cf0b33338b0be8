-- A parent owns the child that it invokes with cancel_on_timeout.

ALTER TABLE queen.jobs ADD COLUMN stopped_by jsonb;
COMMENT ON COLUMN queen.jobs.undone IS 'It was stopped, so a seek does not deliver it again, and a replay has to ask';
COMMENT ON COLUMN queen.jobs.stopped_by IS
    '{queue, jobId} of the parent that has stopped it, and whether a hook has `compensated` it or an ancestor';

-- @
ALTER TABLE queen.job_steps ADD COLUMN ownership text;
COMMENT ON COLUMN queen.job_steps.ownership IS
    'Of a join that owns its child: `owned`, or `given_up` once it has begun to stop that child';

-- @
COMMENT ON COLUMN queen.log_dlq.compensated IS 'True if a hook that undoes the steps of its job has started';
