-- Brokers up to schema 4 have no task for the leases and purge them with the history. The first
-- 4,096 pages hold about 300,000 leases, and new rows reuse them.
CREATE OR REPLACE FUNCTION queen.log_history_purge_step_v1(
    p_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (deleted bigint, done boolean)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen.log_purge_leases_step_v1(0, 4096);
    RETURN QUERY SELECT * FROM queen.log_history_purge_step_v2(p_cutoff, p_max_rows);
END $$;
