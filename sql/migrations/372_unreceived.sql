-- The messages that a purge or a removal has taken before any group received them. A new job may take their ids.
CREATE TABLE queen.log_unreceived (
    partition_id uuid NOT NULL REFERENCES queen.log_partition_keys (id) ON DELETE CASCADE,
    removed_at   timestamptz NOT NULL,
    expires_at   timestamptz NOT NULL,  -- the end of their dedup window
    offsets      int8multirange NOT NULL,
    PRIMARY KEY (partition_id, removed_at)
);
CREATE INDEX log_unreceived_expiry ON queen.log_unreceived (expires_at);
