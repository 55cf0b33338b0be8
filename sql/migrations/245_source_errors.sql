-- The latest error that a candidate source has reported for the queue.
ALTER TABLE queen.queue_events ADD COLUMN error text;
