-- Messages that only the ack of a later one has completed. Each row is from one ack of a cumulative cursor.
CREATE TABLE queen.log_implied (
    partition_id   uuid NOT NULL,
    last_offset    bigint NOT NULL,
    expires_at     timestamptz NOT NULL,
    consumer_group text NOT NULL,
    lease          text NOT NULL,
    offsets        int8multirange NOT NULL,
    FOREIGN KEY (partition_id, consumer_group) REFERENCES queen.log_consumers ON DELETE CASCADE
);
ALTER TABLE queen.log_implied REPLICA IDENTITY FULL;
CREATE INDEX log_implied_cursor ON queen.log_implied (partition_id, consumer_group, last_offset);
CREATE INDEX log_implied_expiry ON queen.log_implied (expires_at);
COMMENT ON COLUMN queen.log_implied.last_offset IS 'The highest offset that the row has had';
COMMENT ON COLUMN queen.log_implied.lease IS 'The lease that delivered the messages, or empty';
COMMENT ON COLUMN queen.log_implied.offsets IS 'The messages that have had no ack of their own since';
