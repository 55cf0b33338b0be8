ALTER TABLE queen.jobs ADD COLUMN stays_dead boolean;
COMMENT ON COLUMN queen.jobs.stays_dead IS
    'True if it was cancelled while dead. False from its own retry until its replay, whatever its ancestors have';

-- @
ALTER TABLE queen.queue_declarations ADD COLUMN created_queue boolean;
COMMENT ON COLUMN queen.queue_declarations.created_queue IS 'True if it has created its queue, in schema 12 or later';

-- @
ALTER TABLE queen.group_losses ADD COLUMN cutoff timestamptz;
COMMENT ON COLUMN queen.group_losses.cutoff IS 'The lost messages were pushed before this time. A seek clears it';
