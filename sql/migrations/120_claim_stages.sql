-- The typed result of a claim, and the rows that its stages pass on. functions/claim/round.sql explains the stages.

-- In a keyed queue: when the cursor last delivered. Scans use it to give the keys turns.
ALTER TABLE queen.log_consumers ADD COLUMN served_at timestamptz;

-- @
-- What the candidate sources of a statement's pops have asked for.
CREATE TYPE queen.offers AS (
    counts          integer[],   -- by candidate: the messages to take from it. Null for a pop without counts.
    ignore_priority boolean[],   -- by pop
    want_load       boolean[]);  -- by pop: fill in the last five fields of its verdicts

-- A claim: messages of one partition that a pop has received.
CREATE TYPE queen.granted AS (
    pop            integer,
    candidate      integer,
    partition_id   uuid,
    kind           text,            -- functions/claim/report.sql lists them
    lease_ms       bigint,
    offsets        int8multirange,  -- null for a cumulative batch, which has no gaps
    batch_start    bigint,
    batch_end      bigint,
    base_offset    bigint,          -- its segments begin here or later
    messages       integer,
    attempt        integer,
    priority       integer,
    failures       integer,
    run            bigint,          -- the last_offset of the stored run that had them; null for new messages
    follows_expiry boolean,         -- their previous lease has expired
    jobs           queen.claimed_job_v2[]);

-- The state in which a pop has left a candidate that it has reached.
CREATE TYPE queen.verdict AS (
    pop              integer,
    candidate        integer,
    queue            text,
    partition        text,
    partition_id     uuid,
    state            text,     -- functions/claim/report.sql lists them
    shared           boolean,  -- other pops can claim it beside this one
    drained          boolean,  -- after `took`: it has nothing more to deliver for now
    limited          boolean,  -- a limit of its key holds it
    wait_ms          bigint,   -- until it may deliver again
    last_offset      bigint,
    waiting_priority integer,  -- the highest among the messages that are left
    backlog          bigint,
    oldest           timestamptz,
    running          bigint,
    running_limit    integer,
    weight           integer);

-- The limits and settings under which a pop was served. A pop without this row was not served.
CREATE TYPE queen.pop_limits AS (
    pop         integer,
    registered  boolean,  -- the group, with the queue
    conflates   boolean,
    conflict    boolean,  -- the pop asked for the opposite of `conflates`
    delay_s     integer,
    window_s    integer,
    min_wait_ms integer,
    unordered   boolean,  -- this field and the next four are null if the claim has not read them
    keyed       boolean,
    limited     boolean,  -- the queue or its keys have limits
    rated       boolean,  -- the whole queue has a rate
    weighted    boolean,
    full_ms     bigint);  -- the queue's limit has no room for this long

CREATE TYPE queen.pop_result AS (limits queen.pop_limits[], verdicts queen.verdict[], claims queen.granted[]);

-- One round of a claim. In its visit i, the pop visitors[i] reaches the candidate places[i], whose name is
-- names[keys[i]].
CREATE TYPE queen.claim_round AS (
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
    room           bigint,     -- the bytes that the statement may still return
    started        integer[]); -- the pops that have messages

-- The limits of a key. `period` is that of a sliding window, and null for a token bucket.
CREATE TYPE queen.key_rules AS (running integer, gap interval, burst integer, period interval);

-- A key after the lock stage.
CREATE TYPE queen.reached_key AS (
    id          uuid,
    last_offset bigint,
    jobs_to     bigint,
    pending     boolean,           -- it has unfinished messages, and no pause or window holds them back
    tid         tid,               -- of its cursor. This field and the next ones are set only if that is locked.
    shared      boolean,
    tracked     boolean,           -- its messages may be tracked jobs
    first_new   bigint,
    unfinished  integer,
    running     bigint,            -- null if nothing needs it
    limits      queen.key_rules,
    room        integer,           -- what it may deliver in this round
    available   integer,           -- what it can deliver, within that
    priority    integer,           -- the highest among those messages
    urgent      integer,           -- how many have that priority
    runs        queen.log_runs[]); -- in the order of delivery; null if no stored run can be visible

-- The planned messages of one run. `run` is null for new messages.
CREATE TYPE queen.planned_run AS (
    key integer, partition_id uuid, shared boolean, quota integer, offsets int8multirange, run queen.log_runs);

-- Those of them that lie in one segment.
CREATE TYPE queen.segment_part AS (
    key            integer,
    partition_id   uuid,
    shared         boolean,
    run            queen.log_runs,
    offsets        int8multirange,
    base_offset    bigint,
    frames         integer,
    bytes          bigint,
    created_at     timestamptz,
    distinct_since timestamptz,
    repeats        boolean); -- its first transaction id also occurs earlier among the key's parts

-- The cursor of a key after the claims of a round.
CREATE TYPE queen.key_grant AS (
    tid           tid,
    shared        boolean,
    delivered_to  bigint,
    last_offset   bigint,
    unfinished    integer,
    added         integer,      -- the leased messages that were in no run
    consumed      integer,      -- with auto-ack
    first         bigint,       -- the first leased offset
    until         timestamptz,  -- when the first of the new leases ends
    tracks        boolean,
    running       bigint,
    running_limit integer);

-- A completion whose cursor is locked.
CREATE TYPE queen.locked_completion AS (
    n integer, partition_id uuid, consumer_group text, lease text COLLATE "C", offsets int8multirange, tid tid,
    shared boolean, unfinished integer, tracks boolean, was_full boolean, frees boolean, queue text, partition text,
    credited uuid);  -- its queue, if the running limit counts the jobs that end
