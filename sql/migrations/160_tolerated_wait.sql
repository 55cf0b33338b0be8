-- The queue option toleratedWaitSeconds.
ALTER TABLE queen.queues ADD COLUMN tolerated_wait_seconds integer NOT NULL DEFAULT 0;
