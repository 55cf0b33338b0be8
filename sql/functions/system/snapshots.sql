-- What holds back vacuum. A standby reports only a transaction id, so samples translate that into a time.

-- The oldest transaction id that a standby needs, with or without a replication slot.
CREATE OR REPLACE FUNCTION queen._standby_horizon() RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN least((SELECT min(queen._full_xid(r.backend_xmin)) FROM pg_stat_replication r),
                 (SELECT min(queen._full_xid(s.xmin)) FROM pg_replication_slots s));
END $$;

-- Keeps a sample for each minute that a standby has not passed. The caller holds the lock of the progress checks.
CREATE OR REPLACE FUNCTION queen._sample_xids(p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_horizon bigint := queen._standby_horizon();
BEGIN
    DELETE FROM queen.xid_samples s WHERE (s.next_xid > v_horizon AND s.at <= p_now) IS NOT TRUE;
    INSERT INTO queen.xid_samples
    SELECT p_now, pg_snapshot_xmax(pg_current_snapshot())::text::bigint
    WHERE v_horizon IS NOT NULL
      AND NOT EXISTS (SELECT FROM queen.xid_samples s WHERE s.at > p_now - interval '1 minute');
END $$;

-- For how many seconds the oldest transaction or standby has held back vacuum. Without pg_monitor, the times of other
-- roles' transactions are hidden.
CREATE OR REPLACE FUNCTION queen._oldest_snapshot_seconds() RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT greatest(
        queen._seconds_since(least(min(a.xact_start), (SELECT min(x.prepared) FROM pg_prepared_xacts x)), now()),
        (SELECT queen._seconds_since(min(s.at), queen._clock()) FROM queen.xid_samples s
         WHERE s.next_xid > (SELECT queen._standby_horizon())))
    FROM pg_stat_activity a
    WHERE a.pid <> pg_backend_pid() AND a.usesysid IS NOT NULL
      AND (a.backend_xid IS NOT NULL OR a.backend_xmin IS NOT NULL AND a.datname = current_database())
$$;
