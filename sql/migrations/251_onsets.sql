-- When the incident began to which the last event belongs. It is null if that event was the first.
ALTER TABLE queen.queue_events ADD COLUMN since timestamptz;

-- @
ALTER TABLE queen.group_losses ADD COLUMN since timestamptz;
