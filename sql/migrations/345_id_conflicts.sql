-- What the broker needs to tell whether a duplicate is the job of another task.
ALTER TABLE queen.log_timer_keys ADD COLUMN task text;
COMMENT ON COLUMN queen.log_timer_keys.task IS 'Of the message that has taken the key';
-- @
ALTER TABLE queen.log_staged ADD COLUMN task_aliases jsonb;
COMMENT ON COLUMN queen.log_staged.task_aliases IS 'An array with the other names of its task';
