-- Stream queries and their state.

CREATE TABLE IF NOT EXISTS queen.stream_queries (
    id           uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    tenant_id    uuid NOT NULL,
    name         text NOT NULL,
    source_queue text NOT NULL,
    sink_queue   text,
    config_hash  text NOT NULL,
    created_at   timestamptz NOT NULL DEFAULT now(),
    UNIQUE (tenant_id, name)
);

-- @
-- The type json keeps a value as it was sent. The broker extracts window_end, because PostgreSQL
-- cannot read the members of a value that contains \u0000. Half of each page stays free for HOT
-- updates, as in log_consumers, which is written as often.
-- There is no index on query_id: only a reset needs one, and a plan made while the table is empty
-- could prefer it to the primary key.
CREATE TABLE IF NOT EXISTS queen.stream_state (
    partition_id uuid NOT NULL REFERENCES queen.log_partition_keys (id) ON DELETE CASCADE,
    query_id     uuid NOT NULL REFERENCES queen.stream_queries (id) ON DELETE CASCADE,
    key          text COLLATE "C" NOT NULL,
    value        json NOT NULL,
    window_end   bigint,
    updated_at   timestamptz NOT NULL,
    flush_stale  boolean,  -- whether it changed since it was read as ripe; null before such a read
    PRIMARY KEY (partition_id, query_id, key)
) WITH (fillfactor = 50, vacuum_truncate = false);
