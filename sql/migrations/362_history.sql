-- What a job's history needs and its other columns lose, and the arguments of a job that was cancelled as a timer.
ALTER TABLE queen.jobs ADD COLUMN history jsonb, ADD COLUMN attempt_at timestamptz, ADD COLUMN payload bytea,
    ADD COLUMN payload_encrypted boolean, ADD COLUMN payload_zstd boolean;
COMMENT ON COLUMN queen.jobs.history IS 'Its rare events; see functions/jobs/history.sql';
COMMENT ON COLUMN queen.jobs.attempt_at IS 'The start of an attempt that has outlasted its lease, or has ended the job';
COMMENT ON COLUMN queen.jobs.payload IS 'That of its timer, if it was cancelled while it had no message';

-- @
ALTER TABLE queen.suspended_stats ADD COLUMN unlisted_since timestamptz;
COMMENT ON COLUMN queen.suspended_stats.unlisted_since IS 'No worker has listed the task since then';
