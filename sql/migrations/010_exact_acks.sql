-- What acknowledgements need in order to apply once, to the message that they name.

-- The ids of a segment differ from each other, and from those of the partition's earlier segments
-- that were created at or after this time. Null if that is not known. It saves most claims from
-- comparing the ids of their batch.
ALTER TABLE queen.log_segments ADD COLUMN distinct_since timestamptz;

-- @
-- The offsets that were completed only by the ack of a later message, and the lease under which that
-- happened ('' for none). Each of them can still commit one transaction.
ALTER TABLE queen.log_consumers ADD COLUMN implied int8multirange, ADD COLUMN implied_lease text;

-- @
-- A stored message that the broker has read for an ack that dead-letters it.
CREATE TYPE queen.failed_message AS (
    partition_id   uuid,
    "offset"       bigint,
    message_id     uuid,
    transaction_id text,
    trace_id       uuid,         -- all zeros: none
    producer_sub   text,         -- '': none
    payload        bytea,        -- as stored
    encrypted      boolean,
    created_at     timestamptz);

-- @
-- Lets an append find out in one step whether the clock was set back behind a subscription.
CREATE INDEX CONCURRENTLY IF NOT EXISTS consumer_groups_metadata_new
    ON queen.consumer_groups_metadata (subscription_timestamp) WHERE subscription_mode = 'new';

-- @
-- True after a flush was skipped because the value had changed, until the value is read again.
ALTER TABLE queen.stream_state ADD COLUMN flush_skipped boolean;

-- @
-- Lists the partitions of a query. With `key`, a lookup that prefers it to the primary key costs the same.
CREATE INDEX CONCURRENTLY IF NOT EXISTS stream_state_query
    ON queen.stream_state (query_id, partition_id, key);
