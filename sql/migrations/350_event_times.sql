-- Waits finish in the order of their events, so the end of a join needs a time.
ALTER TABLE queen.job_children ADD COLUMN ended_at timestamptz;
COMMENT ON COLUMN queen.job_children.ended_at IS 'When its outcome was recorded';
