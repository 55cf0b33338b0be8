-- Requests the checks of functions/workflows/checks.sql.

-- The checks that one transaction asks for share a row.
CREATE OR REPLACE FUNCTION queen._ask_for_check(p_qid uuid, p_uid uuid, p_cleanup boolean) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.job_checks VALUES (least(now(), queen._clock()), p_uid, p_cleanup, p_qid) ON CONFLICT DO NOTHING;
END $$;

-- For the messages from p_first to p_last of a partition with jobs, which are gone or were skipped.
CREATE OR REPLACE FUNCTION queen._note_lost_messages(p_qid uuid, p_pid uuid, p_first bigint, p_last bigint) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.job_checks AS k VALUES (queen._clock(), p_pid, false, p_qid, int8range(p_first, p_last + 1))
    ON CONFLICT (at, subject, cleanup) DO UPDATE SET offsets = range_merge(k.offsets, excluded.offsets);
END $$;
