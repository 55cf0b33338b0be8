-- The dedup index (functions/push/dedup_index.sql). Both tables are derived from log_txns, and
-- emptying both together loses nothing.

-- A range of offsets whose hashes are indexed. There is no foreign key, because the purge deletes
-- the runs of deleted partitions in batches. Ids are random, because logical replication does not
-- copy sequences.
CREATE TABLE queen.log_dedup_runs (
    id           bigint PRIMARY KEY DEFAULT uuid_hash_extended(gen_random_uuid(), 0),
    partition_id uuid,                          -- null while the run is being purged
    offsets      int8range NOT NULL,
    started_at   timestamptz NOT NULL,
    newest_at    timestamptz NOT NULL,          -- timestamp of its last message
    purged_upto  integer NOT NULL DEFAULT -2147483648  -- entries with smaller keys are deleted
) WITH (fillfactor = 70, vacuum_truncate = false);
CREATE INDEX log_dedup_runs_partition ON queen.log_dedup_runs (partition_id);

CREATE TABLE queen.log_dedup_index (
    run   bigint NOT NULL,
    key   integer NOT NULL,  -- the first four bytes of the hash
    place integer NOT NULL,  -- the offset, counted from the start of the run
    PRIMARY KEY (run, key, place)
) WITH (autovacuum_vacuum_scale_factor = 0.1, autovacuum_vacuum_cost_delay = 0,
        vacuum_truncate = false);
