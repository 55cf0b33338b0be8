ALTER TABLE queen.log_consumers ADD COLUMN expiries integer;
COMMENT ON COLUMN queen.log_consumers.expiries IS 'How many cumulative leases of the message at attempt_offset expired';

-- @
CREATE TABLE queen.group_seeks (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group text NOT NULL,
    at             timestamptz NOT NULL,
    PRIMARY KEY (queue_id, consumer_group));
COMMENT ON TABLE queen.group_seeks IS 'The target of a seek before a group''s registration, for later partitions';
