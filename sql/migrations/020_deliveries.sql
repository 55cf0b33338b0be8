-- Per-message delivery, delivery limits, back-off and pausing.

ALTER TABLE queen.queues
    ADD COLUMN ack_mode text NOT NULL DEFAULT 'cumulative',
    ADD COLUMN ordering text NOT NULL DEFAULT 'partition',
    ADD COLUMN max_deliveries integer NOT NULL DEFAULT 0,
    ADD COLUMN redrive_queue text NOT NULL DEFAULT '',
    ADD COLUMN retry_backoff double precision NOT NULL DEFAULT 1,
    ADD COLUMN retry_delay_max integer NOT NULL DEFAULT 0,
    ADD COLUMN paused boolean NOT NULL DEFAULT false,
    ADD COLUMN has_group_segments boolean NOT NULL DEFAULT false;  -- see log_segments.only_group

-- @
-- The first three are null unless the cursor has rows in log_deliveries.
ALTER TABLE queen.log_consumers
    ADD COLUMN delivered_to bigint,  -- the last offset that was delivered
    ADD COLUMN unfinished integer,   -- the number of rows
    ADD COLUMN shared boolean,       -- they were delivered with `ordering: none`
    ADD COLUMN narrowed_to bigint;   -- the end of a failed batch that is redelivered one by one

-- @
-- The only group that receives the segment. Null for all groups.
ALTER TABLE queen.log_segments ADD COLUMN only_group text;

-- @
-- The messages that were delivered individually and are not finished. Writers hold the lock of the
-- cursor. A foreign key would check the cursor for every row, so a trigger deletes the rows instead.
CREATE TABLE queen.log_deliveries (
    partition_id   uuid NOT NULL,
    "offset"       bigint NOT NULL,
    visible_at     timestamptz NOT NULL,  -- the end of the lease or of the retry delay
    first_at       timestamptz NOT NULL,  -- the first delivery
    attempts       integer NOT NULL,      -- deliveries
    failures       integer NOT NULL,      -- retries used
    expiries       integer NOT NULL,      -- leases that ran out before a redelivery
    consumer_group text NOT NULL,
    lease          text COLLATE "C",      -- null after a nack
    hash           bytea,                 -- of the transaction id
    PRIMARY KEY (partition_id, consumer_group, "offset")
) WITH (autovacuum_vacuum_cost_delay = 0, autovacuum_vacuum_scale_factor = 0,
        autovacuum_vacuum_threshold = 5000, vacuum_truncate = false);
CREATE INDEX log_deliveries_lease ON queen.log_deliveries (lease, hash) WHERE lease IS NOT NULL;
-- The predicate is always true. It hides the index from lookups by offset.
CREATE INDEX log_deliveries_visible
    ON queen.log_deliveries (partition_id, consumer_group, visible_at, "offset") WHERE attempts >= 0;
