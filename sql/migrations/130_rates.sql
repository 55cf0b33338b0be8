-- Sliding windows, refunds, and large running limits. functions/limits describes them.

-- Starts that a rate has counted. `at` is the time of the last of them.
CREATE TYPE queen.charge AS (at timestamptz, starts integer);
CREATE TYPE queen.rate_state AS (full_at timestamptz, charges queen.charge[]);

ALTER TABLE queen.queues ADD COLUMN rates_changed_at timestamptz;  -- earlier charges are not refunded

-- @
ALTER TABLE queen.log_consumers ADD COLUMN charges queen.charge[];

-- @
ALTER TABLE queen.group_limits
    ADD COLUMN charges queen.charge[],
    ADD COLUMN most_running bigint,   -- an upper bound of the running messages
    ADD COLUMN counted_at timestamptz,
    ADD COLUMN first_page bigint,     -- of its rows in lease_pages; null without any
    ADD COLUMN next_page bigint,
    ADD COLUMN page_room bigint,      -- how many more leases its pages take before they are rewritten
    ADD COLUMN credits_from xid8,     -- it has applied the credits of all earlier transactions,
    ADD COLUMN credits_of xid8[];     -- except for these

-- @
-- The older part of a long list of leases in group_limits.
CREATE TABLE queen.lease_pages (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group text NOT NULL,
    page           bigint NOT NULL,
    leases         text[] NOT NULL,
    partitions     uuid[] NOT NULL,
    PRIMARY KEY (queue_id, consumer_group, page)
) WITH (toast_tuple_target = 8160, vacuum_truncate = false);

-- Room that acks have returned to a row of group_limits, until a claim applies it.
CREATE TABLE queen.limit_credits (
    queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
    consumer_group text NOT NULL,
    writer         xid8 NOT NULL DEFAULT pg_current_xact_id(),
    ended          bigint NOT NULL,  -- messages that no longer run
    refunds        queen.charge[] NOT NULL
) WITH (autovacuum_vacuum_cost_delay = 0, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 5000,
        vacuum_truncate = false);
ALTER TABLE queen.limit_credits REPLICA IDENTITY FULL;
CREATE INDEX limit_credits_writer ON queen.limit_credits (queue_id, consumer_group, writer);
