-- The log and the values of a tracked job. They are rows of job_output, each with the entries of one write, and last as
-- long as the job's row. Whoever adds one holds the lock of the job's cursor.
--
-- A `start` discards the earlier values of its run and step. The handler counts as the step '', which is never saved.
-- The limit and the `total` of values apply to one run.

CREATE OR REPLACE FUNCTION queen._max_value_bytes() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 16 << 20 $$;

CREATE OR REPLACE FUNCTION queen._last_output(p_id uuid, p_is_log boolean) RETURNS SETOF queen.job_output
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.job_output o WHERE o.output_id = p_id AND o.is_log = p_is_log ORDER BY o.last DESC LIMIT 1
$$;

-- Offsets begin at the time in microseconds, so those of a job are above those of an earlier job with its id.
CREATE OR REPLACE FUNCTION queen._output_base(p_last bigint) RETURNS bigint
LANGUAGE sql AS $$ SELECT coalesce(p_last, (date_part('epoch', queen._clock()) * 1e6)::bigint) $$;

CREATE OR REPLACE FUNCTION queen._add_start(j queen.jobs, p_run queen.log_runs, p_step text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.job_output (output_id, is_log, run, last, total, lease, seq, entries, bytes, attempt, encrypted,
                                  source)
    SELECT j.output_id, false, coalesce(j.earlier_runs, 0), queen._output_base(o.last) + 1,
           CASE WHEN o.run = coalesce(j.earlier_runs, 0) THEN o.total ELSE 0 END, p_run.lease,
           CASE WHEN o.lease = p_run.lease THEN o.seq ELSE 0 END, 1, 0,
           p_run.attempts + coalesce(j.earlier_attempts, 0), false, p_step
    FROM (SELECT) one LEFT JOIN queen._last_output(j.output_id, false) o ON true
    WHERE (o.value IS NULL AND o.source = p_step AND o.lease = p_run.lease) IS NOT TRUE;
END $$;

-- Those of output_steps that a later attempt does not repeat.
CREATE OR REPLACE FUNCTION queen._saved_output_steps(j queen.jobs) RETURNS text[]
LANGUAGE sql STABLE AS $$
    SELECT ARRAY(SELECT n FROM unnest(j.output_steps) n
                 WHERE EXISTS (SELECT FROM queen._step(j.run_id, n) s WHERE queen._is_entry(s.kind) OFFSET 0))
$$;

-- Discards the values that an earlier lease has left outside saved steps. It precedes the first value or step of the
-- lease of p_run, and the job's end, so a repetition that writes nothing needs no request. Returns the changed job.
CREATE OR REPLACE FUNCTION queen._take_over_values(INOUT j queen.jobs, p_run queen.log_runs)
LANGUAGE plpgsql AS $$
DECLARE
    v_saved text[] := queen._saved_output_steps(j);
BEGIN
    PERFORM queen._add_start(j, p_run, n) FROM unnest(j.output_steps) n WHERE n <> ALL (v_saved);
    UPDATE queen.jobs k SET output_lease = p_run.lease, output_steps = v_saved
    WHERE k.partition_id = j.partition_id AND k."offset" = j."offset" RETURNING k.* INTO j;
END $$;

-- The rows of the values of a job's current run, and whether a later start has discarded each.
CREATE OR REPLACE FUNCTION queen._value_rows(j queen.jobs)
RETURNS TABLE (last bigint, step text, bytes integer, is_discarded boolean)
LANGUAGE sql STABLE AS $$
    SELECT o.last, o.source, o.bytes, o.last < max(o.last) FILTER (WHERE o.value IS NULL) OVER (PARTITION BY o.source)
    FROM queen.job_output o WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last > coalesce(j.output_from, 0)
$$;

-- Adds the values of the current run to those of the earlier ones, and replaces the oldest by a gap if they exceed the
-- limit. The caller stores the changes of the job.
CREATE OR REPLACE FUNCTION queen._end_run_values(INOUT j queen.jobs)
LANGUAGE plpgsql SET enable_sort = off AS $$
DECLARE
    v_bytes integer;
    v_gap   bigint;
BEGIN
    SELECT coalesce(j.output_kept, 0) + sum(o.bytes), max(o.last) INTO j.output_kept, j.output_from
    FROM (SELECT o.bytes, o.last FROM queen.job_output o
          WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last > coalesce(j.output_from, 0)
          UNION ALL
          SELECT 0, j.output_from) o;
    WHILE j.output_kept > queen._max_value_bytes() LOOP
        SELECT o.last, o.bytes INTO v_gap, v_bytes FROM queen.job_output o
        WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last > coalesce(v_gap, 0) ORDER BY o.last LIMIT 1;
        j.output_kept := j.output_kept - v_bytes;
    END LOOP;
    IF v_gap IS NOT NULL THEN
        DELETE FROM queen.job_output o WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last < v_gap;
        UPDATE queen.job_output o
        SET is_gap = true, entries = 1, bytes = 0, source = '', value = NULL, encrypted = false
        WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last = v_gap;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION queen._delete_output() RETURNS trigger
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    DELETE FROM queen.job_output o WHERE o.output_id = OLD.output_id;
    RETURN NULL;
END $$;
