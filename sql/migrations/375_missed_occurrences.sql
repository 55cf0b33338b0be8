-- The latest occurrence that a schedule has left out because no live worker declared it.
ALTER TABLE queen.log_timers ADD COLUMN missed_at timestamptz;
