ALTER TABLE queen.job_steps ADD COLUMN woke_at timestamptz, ADD COLUMN passed_over boolean;
COMMENT ON COLUMN queen.job_steps.woke_at IS
    'When the job last woke with a message for this receive, so that its waits were left to its worker';
COMMENT ON COLUMN queen.job_steps.passed_over IS 'Whether an await has left this receive out since that wake';
