ALTER TABLE queen.job_steps ADD COLUMN deferred boolean;
COMMENT ON COLUMN queen.job_steps.deferred IS
    'True if the job woke with only messages of other topics, so that the wait was left to its worker';
