-- The segments that a retention step removes from the front of one partition.
CREATE TYPE queen.log_front AS (
    partition_id    uuid,
    queue_id        uuid,
    segment_rows    tid[],
    log_start       bigint,       -- before the step
    new_start       bigint,
    oldest          timestamptz,  -- of the segments that stay
    segments        bigint,
    frames          bigint,
    size            bigint,
    consumed        bigint,       -- these three count the part that goes because it was consumed
    consumed_frames bigint,
    consumed_size   bigint,
    more            boolean,      -- the step's bounds leave segments that are due
    has_jobs        boolean,
    hashes_expired  boolean       -- the hashes have expired too, and no older ones are left in log_txns
);
