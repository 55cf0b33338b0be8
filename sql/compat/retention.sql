-- For brokers of 0.5.0, which ask for each partition of log_due_v1.
CREATE OR REPLACE FUNCTION queen.log_has_finished_v1(p_pid uuid, p_cutoff timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._has_finished(p_pid, p_cutoff) f WHERE f.has);
END $$;
