-- The types, indexes and small tables that claims, retention and the browsers need.

DO $$
BEGIN
    IF to_regtype('queen.claim') IS NULL THEN
        -- The decision about one candidate.
        CREATE TYPE queen.claim AS (
            pop          integer,  -- position in the batch, from 1
            candidate    integer,  -- position in the candidate arrays; 0 in the header row of a scan
            queue        text,
            partition    text,
            partition_id uuid,     -- null if the partition does not exist
            verdict      text,     -- took, leased (by another consumer) or empty
            lease_ms     bigint,   -- time left on the new lease, or on the other consumer's
            last_offset  bigint,   -- of the partition
            batch_start  bigint,
            batch_end    bigint,
            registered   boolean,  -- the group is registered with the queue
            conflates    boolean,
            conflict     boolean,  -- the pop asked for the opposite of `conflates`
            delay_s      integer,  -- the queue's delayedProcessing, windowBuffer and minPopWaitTime
            window_s     integer,
            min_wait_ms  integer,
            cursor_row   tid,      -- the cursor, if the claim has locked it
            base_offset  bigint,   -- of the first pending segment
            messages     integer,
            bytes        bigint);
        -- The decision, with the segments that hold the batch.
        CREATE TYPE queen.claim_result AS (
            claim queen.claim, attempt integer, bases bigint[], ends bigint[], times timestamptz[],
            blobs bytea[]);
    END IF;
END $$;

-- @
SELECT queen._add_column('queen.log_consumers', 'expired_to', 'bigint');

-- @
-- What retention looks for, oldest first within a queue: partitions with messages, and partitions
-- with hashes of removed messages. A push to a partition that has messages touches neither index.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_partitions_live
    ON queen.log_partitions (queue_id, oldest_live_at, id) WHERE oldest_live_at IS NOT NULL;

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_partitions_purgeable
    ON queen.log_partitions (queue_id, oldest_txn_at, id) WHERE txns_start < log_start;

-- @
-- Partitions without messages, longest unwritten first: what the cleanup looks at.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_partitions_idle
    ON queen.log_partitions (last_write_at, id) WHERE oldest_live_at IS NULL;

-- @
-- The order of full walks: a partition keeps its place in it for life.
DO $$
BEGIN
    IF to_regclass('queen.log_partitions_walked') IS NULL THEN
        CREATE INDEX log_partitions_walked ON queen.log_partitions (queue_id, id);
    END IF;
END $$;

-- @
-- What is known of the messages at some offsets of a partition: the browser's question.
DO $$
BEGIN
    IF to_regclass('queen.log_dlq_position') IS NULL THEN
        CREATE INDEX log_dlq_position ON queen.log_dlq (partition_id, "offset");
    END IF;
END $$;

-- @
-- Indexes a hash, because a transaction id may be too long for an index entry.
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_dlq_message
    ON queen.log_dlq (hashtextextended(transaction_id, uuid_hash(partition_id)));

-- @
-- A separate table keeps the cursor rows narrow. Writers hold the lock of the cursor row.
CREATE TABLE IF NOT EXISTS queen.position_metadata (
    partition_id   uuid NOT NULL,
    consumer_group text NOT NULL,
    metadata       text NOT NULL,
    PRIMARY KEY (partition_id, consumer_group),
    FOREIGN KEY (partition_id, consumer_group) REFERENCES queen.log_consumers ON DELETE CASCADE
);

-- @
-- Repairs are few and go after an hour; whoever writes one looks for the old ones.
DO $$
BEGIN
    IF to_regclass('queen.hotlist_repairs_at') IS NULL THEN
        CREATE INDEX hotlist_repairs_at ON queen.hotlist_repairs (repair_at);
    END IF;
END $$;
