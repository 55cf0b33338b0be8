-- Limits for queues and their keys, failure notices, workers' reports, and the history of schedules.

ALTER TABLE queen.queues
    ADD COLUMN max_running integer NOT NULL DEFAULT 0,
    ADD COLUMN rate text NOT NULL DEFAULT '',
    ADD COLUMN rate_gap interval,  -- between two tokens
    ADD COLUMN rate_burst integer NOT NULL DEFAULT 0,
    ADD COLUMN partition_rate text NOT NULL DEFAULT '',
    ADD COLUMN partition_rate_gap interval,
    ADD COLUMN partition_rate_burst integer NOT NULL DEFAULT 0,
    ADD COLUMN keyed boolean NOT NULL DEFAULT false,
    ADD COLUMN has_overrides boolean NOT NULL DEFAULT false,
    ADD COLUMN throttled_until timestamptz,  -- the latest among its groups
    ADD COLUMN notices_until timestamptz;

-- @
ALTER TABLE queen.log_consumers
    ADD COLUMN rate_at timestamptz,          -- when its bucket is full again
    ADD COLUMN throttled_until timestamptz,
    ADD COLUMN limited_until timestamptz;    -- the later of that and its next token

-- @
ALTER TABLE queen.queue_waits ADD COLUMN limited boolean;

-- @
ALTER TABLE queen.log_timers
    ADD COLUMN paused boolean,
    ADD COLUMN last_at timestamptz,
    ADD COLUMN skipped bigint,
    ADD COLUMN skipped_at timestamptz;
CREATE INDEX log_timers_recurring ON queen.log_timers (tenant_id) WHERE recurrence IS NOT NULL;

-- @
-- A queue's limit for one group. functions/limits/queue.sql describes it.
CREATE TABLE queen.group_limits (
    queue_id        uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group  text NOT NULL,
    rate_at         timestamptz,
    throttled_until timestamptz,
    limited_at      timestamptz,  -- when a claim last used up its room, to the second
    leases          text[],       -- that may be live; null if they are not known
    partitions      uuid[],       -- of those
    PRIMARY KEY (queue_id, consumer_group)
) WITH (fillfactor = 50, vacuum_truncate = false);
ALTER TABLE queen.group_limits ALTER leases SET STORAGE EXTERNAL, ALTER partitions SET STORAGE EXTERNAL;

-- An operator's limits for one key, or with `prefix` for all that start with it. Null keeps the queue's value.
CREATE TABLE queen.limit_overrides (
    queue_id uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    prefix   boolean NOT NULL,
    key      text COLLATE "C" NOT NULL,
    running  integer,
    rate     text,
    rate_gap interval,
    burst    integer,
    PRIMARY KEY (queue_id, prefix, key)
);

-- Jobs that have ended badly, until their notices are enqueued. functions/jobs/notices.sql describes them.
CREATE TABLE queen.notices (
    id           bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    due_at       timestamptz NOT NULL,
    writer       xid8 NOT NULL DEFAULT pg_current_xact_id(),
    queue_id     uuid NOT NULL,
    partition_id uuid,
    "offset"     bigint,
    base_offset  bigint,  -- of its segment in notice_segments, if it has no payload
    ending       text COLLATE "C" NOT NULL,
    facts        jsonb NOT NULL,
    payload      bytea,
    payload_zstd boolean NOT NULL DEFAULT false,
    encrypted    boolean NOT NULL DEFAULT false
) WITH (vacuum_truncate = false);
CREATE INDEX notices_due ON queen.notices (due_at, id);
CREATE INDEX notices_ending ON queen.notices (ending);
CREATE INDEX notices_segment ON queen.notices (partition_id, base_offset, writer) WHERE base_offset IS NOT NULL;

CREATE TABLE queen.notice_segments (
    partition_id uuid NOT NULL,
    base_offset  bigint NOT NULL,
    writer       xid8 NOT NULL DEFAULT pg_current_xact_id(),
    blob         bytea NOT NULL,
    PRIMARY KEY (partition_id, base_offset, writer)
) WITH (vacuum_truncate = false);

-- Workers report again within seconds, so a crash loses nothing that matters.
CREATE UNLOGGED TABLE queen.workers (
    tenant_id uuid NOT NULL,
    id        text COLLATE "C" NOT NULL,
    tag       text NOT NULL,  -- the end of its leases' ids
    seen_at   timestamptz NOT NULL,
    stopped   boolean NOT NULL,
    queues    text[] NOT NULL,
    report    jsonb NOT NULL,
    PRIMARY KEY (tenant_id, id)
) WITH (fillfactor = 50, vacuum_truncate = false);

-- Keys that an ack has freed, for brokers without a mesh.
CREATE UNLOGGED TABLE queen.freed_partitions (
    at         timestamptz NOT NULL,
    process    uuid NOT NULL,
    tenant_id  uuid NOT NULL,
    queue      text NOT NULL,
    partitions text[] NOT NULL
) WITH (vacuum_truncate = false);
ALTER TABLE queen.freed_partitions REPLICA IDENTITY FULL;
CREATE INDEX freed_partitions_at ON queen.freed_partitions (at);

CREATE TYPE queen.key_limits AS (running integer, gap interval, burst integer);
CREATE TYPE queen.freed_partition AS (tenant uuid, queue text, partition text);
