-- The messages that a flat statement has leased to a pop. They are consecutive, and have never been delivered.
CREATE TYPE queen.taken AS (
    pop          integer,
    partition_id uuid,
    first        bigint,
    last         bigint,
    behind       bigint,        -- the messages of the partition after them
    lease_ms     bigint,
    oldest       timestamptz);  -- when the first of those was stored; null unless the pop's source asks for the load

-- What the pops of a flat statement have in common, if they have taken messages of one key without ordering.
CREATE TYPE queen.taken_key AS (
    keyed         boolean,
    weighted      boolean,
    wait_ms       bigint,   -- until the cursor may deliver a message again
    running       bigint,   -- before these pops; null unless a source asks for the load
    running_limit integer,
    weight        integer,  -- null unless a source asks for the load
    jobs          queen.claimed_job_v2[]);
