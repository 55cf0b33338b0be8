-- Reads the logs and the values of jobs. functions/jobs/output.sql describes the rows.

-- Returns a page of rows after each position, and then a row with a `state`, unless the job has nothing new:
--
--   open     the job may add more, or the successor of an entity that is due
--   more     more is stored already
--   ended    the job has finished, and no worker holds it
--   unknown  there is no such job
--
-- A finished job stays readable for a minute past its retention, so that its readers get to the end.
CREATE OR REPLACE FUNCTION queen.read_output_v1(p_tenant uuid, p_is_log boolean, p_positions queen.output_position[])
RETURNS TABLE (n integer, state text, first bigint, run integer, attempt integer, source text, is_gap boolean,
               value bytea, encrypted boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_page   CONSTANT integer := 256 << 10;
    c_entry  CONSTANT integer := 100;  -- what a response adds to an entry, apart from its source
    v_now    timestamptz := queen._clock();
    v_room   integer := 4 << 20;
    v_size   integer;
    v_at     queen.output_position;
    v_job    queen.jobs;
    v_row    queen.job_output;
    v_status record;
BEGIN
    n := 0;
    FOREACH v_at IN ARRAY p_positions LOOP
        n := n + 1;
        v_size := 0;
        SELECT * INTO v_job FROM queen._find_job(p_tenant, v_at.queue, v_at.job_id);
        v_status := queen._job_status(v_job);
        state := CASE
            WHEN v_job.job_id IS NULL THEN 'unknown'
            WHEN queen._is_unfinished(v_status.state) OR queen._run_is_leased(v_status.run, v_now) THEN 'open'
            WHEN queen._needs_successor(v_job) THEN 'open'
            WHEN queen._is_past_retention(v_job, queen._queue(p_tenant, v_at.queue), v_now - interval '1 minute')
            THEN 'unknown' ELSE 'ended' END;
        FOR v_row IN SELECT * FROM queen.job_output o
                     WHERE o.output_id = v_job.output_id AND o.is_log = p_is_log AND o.last > v_at.after
                       AND state <> 'unknown' ORDER BY o.last
        LOOP
            IF v_size >= c_page THEN
                state := 'more';
                EXIT;
            END IF;
            v_size := v_size + v_row.bytes + v_row.entries * (c_entry + octet_length(v_row.source));
            RETURN QUERY SELECT n, NULL::text, v_row.last - v_row.entries + 1, v_row.run, v_row.attempt, v_row.source,
                                v_row.is_gap IS TRUE, v_row.value, v_row.encrypted;
        END LOOP;
        IF v_size > 0 OR state <> 'open' THEN
            RETURN QUERY SELECT n, state, 0::bigint, 0, 0, '', false, NULL::bytea, false;
        END IF;
        v_room := v_room - v_size;
        EXIT WHEN v_room <= 0;
    END LOOP;
END $$;

-- What a worker that resumes a job must know of its output. There is no row if the job has none.
CREATE OR REPLACE FUNCTION queen.job_output_v1(p_tenant uuid, p_queue text, p_id text, p_uid uuid)
RETURNS TABLE (has_log boolean, saved_bytes bigint)
LANGUAGE plpgsql STABLE ROWS 1 SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_job   queen.jobs;
    v_saved text[];
BEGIN
    SELECT * INTO v_job FROM queen._named_job(p_tenant, p_queue, p_id, p_uid);
    IF v_job.output_id IS NOT NULL THEN
        v_saved := queen._saved_output_steps(v_job);
        RETURN QUERY SELECT EXISTS (SELECT FROM queen._last_output(v_job.output_id, true)), coalesce(sum(r.bytes), 0)
                     FROM queen._value_rows(v_job) r WHERE NOT r.is_discarded AND r.step = ANY (v_saved);
    END IF;
END $$;
