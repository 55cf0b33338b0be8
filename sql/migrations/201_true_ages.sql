-- Unlike waits_oldest, this includes the time under a limit or a hold.
ALTER TABLE queen.group_stats ADD COLUMN oldest_at timestamptz;
-- @
-- A saved step or a report of progress has a time, but says nothing about how long jobs run.
ALTER TABLE queen.task_suspensions ALTER COLUMN longest DROP NOT NULL;
