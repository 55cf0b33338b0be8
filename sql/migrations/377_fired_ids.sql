ALTER TABLE queen.log_timer_keys ADD COLUMN IF NOT EXISTS hash bytea;
COMMENT ON COLUMN queen.log_timer_keys.hash IS 'of the transaction id, once a delayed job has been appended';
