-- Timers. functions/timers/schedule.sql explains the table and its storage settings.

-- shard spreads contention over 64 ranges of the index, for good; nobody owns one. Only the column
-- is read: the hash is another in other versions of PostgreSQL.
-- visible_at says when a driver next has work: the probe reads one range per shard and filters
-- nothing. The price is that a claim writes an indexed column and is never a HOT update.
-- The claim reads in due order, through the index in functions/timers/claim.sql.
CREATE TABLE IF NOT EXISTS queen.log_timers (
    tenant_id     uuid NOT NULL DEFAULT '00000000-0000-0000-0000-000000000001',
    queue         text COLLATE "C" NOT NULL,
    timer_key     text COLLATE "C" NOT NULL,
    "partition"   text NOT NULL DEFAULT 'Default',
    deliver_at    timestamptz NOT NULL,                -- no earlier than this
    txn           text NOT NULL,                       -- transaction id of the future message
    message_id    uuid NOT NULL,                       -- minted when it was set, stays (TM-6)
    payload       bytea NOT NULL,                      -- as it will be in the frame
    payload_zstd  boolean NOT NULL DEFAULT false,
    encrypted     boolean NOT NULL DEFAULT false,      -- the flag travels with the frame
    producer_sub  text,
    attempts      integer NOT NULL DEFAULT 0,          -- permanent failures only (F-41)
    last_error    text,
    claimed_until timestamptz,
    claim_token   uuid,
    shard         smallint NOT NULL
                  GENERATED ALWAYS AS ((hashtextextended(timer_key, 0) & 63)::smallint) STORED,
    visible_at    timestamptz NOT NULL GENERATED ALWAYS AS (
                      CASE WHEN claimed_until IS NULL OR claimed_until < deliver_at
                           THEN deliver_at ELSE claimed_until END) STORED,
    created_at    timestamptz NOT NULL DEFAULT now(),
    updated_at    timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (tenant_id, queue, timer_key)
);

-- @
-- Asked for by name first: IF NOT EXISTS locks the table before it looks (F-25).
DO $$
BEGIN
    IF to_regclass('queen.idx_log_timers_visible') IS NULL THEN
        CREATE INDEX idx_log_timers_visible ON queen.log_timers (shard, visible_at);
    END IF;
END $$;

-- @
-- What these were measured at stands at the head of this file.
SELECT queen._storage('queen.log_timers', ARRAY[
    'fillfactor=70', 'autovacuum_vacuum_scale_factor=0', 'autovacuum_vacuum_threshold=500',
    'autovacuum_vacuum_cost_delay=0', 'vacuum_truncate=false']);
