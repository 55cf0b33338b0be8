-- One round of an individual claim. In its visit i, the pop visitors[i] reaches the candidate places[i], whose name is
-- names[keys[i]].
CREATE TYPE queen.claim_round_v2 AS (
    consumer_group text,
    at             timestamptz,
    individual     boolean,    -- the group gets new messages individually
    want_load      boolean,
    visitors       integer[],
    places         integer[],
    keys           integer[],
    names          text[],
    demands        integer[],  -- by key, if the round has several pops: the messages that they take together
    counts         integer[],  -- by key, if the pop has counts
    spreads        boolean,    -- the pop is divided among its keys, and does not exhaust one after the other
    by_priority    boolean,
    allowed        bigint,     -- the messages that the queue's limit leaves; null without one
    bytes_left     bigint,     -- what the statement may still return
    started        integer[]); -- the pops that have messages

-- What a cumulative claim has decided, before it writes. The first three fields are those of pop_result.
CREATE TYPE queen.batch_visits AS (
    limits     queen.pop_limits[],
    verdicts   queen.verdict[],
    claims     queen.granted[],
    sizes      bigint[],            -- the uncompressed bytes of each claim
    bytes      bigint,              -- their sum
    conflating integer[],           -- the candidates whose groups conflate
    individual queen.verdict[],     -- of the pops that have reached an individual partition with nothing taken
    emptied    queen.settlement[],  -- moves the cursors whose pending messages retention has all deleted
    restricted boolean,             -- a queue has maxDeliveries, or segments for a single group
    consumes   boolean);            -- a pop has auto-ack

-- A key whose cursor the short individual claim has locked.
CREATE TYPE queen.short_key AS (
    id            uuid,
    last_offset   bigint,
    jobs_to       bigint,
    tid           tid,          -- of its cursor
    first_new     bigint,
    unfinished    integer,
    due           timestamptz,  -- the cursor's deadline
    running       bigint,       -- null if none run, or if no source asks for the load
    running_limit integer,
    weight        integer,
    lease_time    integer,
    limits        queen.pop_limits);
