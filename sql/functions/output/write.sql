-- Appends to the logs and the values of jobs. functions/jobs/output.sql describes the rows.

-- Adds the starts that must precede a write of values.
CREATE OR REPLACE FUNCTION queen._start_values(j queen.jobs, p_run queen.log_runs, w queen.output_write) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF j.output_lease <> w.lease THEN
        j := queen._take_over_values(j, p_run);
    END IF;
    IF (w.source = ANY (j.output_steps)) IS NOT TRUE THEN
        UPDATE queen.jobs k SET output_lease = w.lease, output_steps = array_append(k.output_steps, w.source)
        WHERE k.partition_id = j.partition_id AND k."offset" = j."offset";
    ELSIF NOT w.restarts THEN
        RETURN;
    END IF;
    PERFORM queen._add_start(j, p_run, w.source);
END $$;

-- Returns why the values cannot be stored, or null. Discarded values stay until their room is needed.
CREATE OR REPLACE FUNCTION queen._append_output(j queen.jobs, p_run queen.log_runs, w queen.output_write) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    c_log    CONSTANT integer := 1 << 20;
    c_trim   CONSTANT integer := 1 << 17;  -- bytes of a log between two deletions
    v_run    integer := coalesce(j.earlier_runs, 0);
    v_last   bigint;
    v_total  bigint;
    v_resent boolean;
BEGIN
    IF j.output_id IS NULL THEN
        j.output_id := gen_random_uuid();
        UPDATE queen.jobs k SET output_id = j.output_id
        WHERE k.partition_id = j.partition_id AND k."offset" = j."offset";
    ELSE
        SELECT o.last, CASE WHEN w.is_log OR o.run = v_run THEN o.total END, o.lease = w.lease AND o.seq >= w.seq
        INTO v_last, v_total, v_resent FROM queen._last_output(j.output_id, w.is_log) o;
    END IF;
    v_total := coalesce(v_total, 0) + w.bytes;
    IF v_resent THEN
        RETURN NULL;
    ELSIF NOT w.is_log THEN
        IF cardinality(j.output_steps) > 1000 AND w.source <> ALL (j.output_steps) AND j.output_lease = w.lease THEN
            RETURN queen._exceeded_limit(cardinality(j.output_steps), 0);
        END IF;
        PERFORM queen._start_values(j, p_run, w);
        v_last := (SELECT o.last FROM queen._last_output(j.output_id, false) o);
        IF v_total > queen._max_value_bytes() THEN
            DELETE FROM queen.job_output o WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last = ANY (ARRAY(
                SELECT r.last FROM queen._value_rows(j) r WHERE r.is_discarded));
            v_total := (SELECT sum(r.bytes) + w.bytes FROM queen._value_rows(j) r);
        END IF;
        IF v_total > queen._max_value_bytes() THEN
            RETURN 'the values of a job can hold at most 16 MiB';
        END IF;
    ELSIF v_total > c_log AND v_total / c_trim > (v_total - w.bytes) / c_trim THEN
        DELETE FROM queen.job_output o WHERE o.output_id = j.output_id AND o.is_log AND o.total <= v_total - c_log;
    END IF;
    IF w.entries > 0 THEN
        INSERT INTO queen.job_output (output_id, is_log, run, last, total, lease, seq, entries, bytes, attempt,
                                      encrypted, source, value)
        VALUES (j.output_id, w.is_log, v_run, queen._output_base(v_last) + w.entries, v_total, w.lease, w.seq,
                w.entries, w.bytes, p_run.attempts + coalesce(j.earlier_attempts, 0), w.encrypted, w.source, w.value);
    ELSIF NOT w.is_log THEN  -- so that its resend is recognized
        UPDATE queen.job_output o SET seq = w.seq, lease = w.lease
        WHERE o.output_id = j.output_id AND NOT o.is_log AND o.last = v_last;
    END IF;
    RETURN NULL;
END $$;

-- Stands for the run of a dead or cancelled job that has none any more, if the write has values of the lease that owns
-- its output. A step that ends late is still saved, so it must keep its values. A retry of the job takes no lock of the
-- cursor, so this locks the job.
CREATE OR REPLACE FUNCTION queen._late_run(w queen.output_write, OUT o_run queen.log_runs)
LANGUAGE plpgsql AS $$
BEGIN
    SELECT w.lease, j.attempts INTO o_run.lease, o_run.attempts FROM queen.jobs j
    WHERE j.partition_id = w.partition_id AND j."offset" = w."offset" AND j.outcome IN ('cancelled', 'dead')
      AND j.started_at IS NOT NULL AND coalesce(j.output_lease, w.lease) = w.lease AND NOT w.is_log FOR UPDATE;
END $$;

-- _append_output for the usual writes of a locked partition: each is the first output of its job, and has lines. One
-- statement stores them all. Returns their positions, and leaves any other write alone.
CREATE OR REPLACE FUNCTION queen._start_logs(p_at queen.ack_target, p_writes queen.output_write[]) RETURNS integer[]
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor queen.log_consumers := p_at.cursor;
    v_queue  queen.queues := p_at.settings;
    v_stored integer[];
BEGIN
    WITH started AS (
        UPDATE queen.jobs j SET output_id = gen_random_uuid()
        FROM (SELECT w.*, r.attempts, (SELECT k.ctid FROM queen.jobs k
                                       WHERE k.partition_id = w.partition_id AND k."offset" = w."offset" LIMIT 1) AS tid
              FROM (SELECT DISTINCT ON (w."offset") * FROM unnest(p_writes) WITH ORDINALITY w
                    ORDER BY w."offset", w.ordinality) w,
                   LATERAL (SELECT * FROM queen._run_at(v_cursor, w."offset") OFFSET 0) r
              WHERE w.is_log AND w.entries > 0 AND r.lease = w.lease
                AND queen._plaintext_error(v_queue, w.encrypted) IS NULL OFFSET 0) w
        WHERE j.ctid = w.tid AND j.output_id IS NULL AND queen._shown_job_id(j.job_id) IS NOT NULL
        RETURNING j.output_id, j.earlier_runs, j.earlier_attempts, w.*
    ), inserted AS (
        INSERT INTO queen.job_output (output_id, is_log, run, last, total, lease, seq, entries, bytes, attempt,
                                      encrypted, source, value)
        SELECT s.output_id, true, coalesce(s.earlier_runs, 0), queen._output_base(NULL) + s.entries, s.bytes, s.lease,
               s.seq, s.entries, s.bytes, s.attempts + coalesce(s.earlier_attempts, 0), s.encrypted, s.source, s.value
        FROM started s)
    SELECT array_agg(s.ordinality) INTO v_stored FROM started s;
    RETURN v_stored;
END $$;

-- Returns the position of each write that is not stored, with the status lost or rejected. Only a job's latest lease
-- can write, also after it has expired or the job has been cancelled.
CREATE OR REPLACE FUNCTION queen.write_output_v1(p_tenant uuid, p_writes queen.output_write[])
RETURNS TABLE (n integer, status text, error text)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_partition record;
    v_item      record;
    v_write     queen.output_write;
    v_at        queen.ack_target;
    v_started   integer[];
    v_run       queen.log_runs;
    v_job       queen.jobs;
BEGIN
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    FOR v_partition IN
        SELECT (u.w).partition_id AS id, array_agg(u.w ORDER BY u.place) AS writes,
               array_agg(u.place ORDER BY u.place) AS places, count(*) FILTER (WHERE (u.w).is_log) AS logs
        FROM (SELECT generate_subscripts(p_writes, 1) AS place, unnest(p_writes) AS w) u GROUP BY 1 ORDER BY 1
    LOOP
        v_at := queen._lock_for_ack(p_tenant, v_partition.id, queen._queue_mode(), false);
        v_started := CASE WHEN v_partition.logs > 1 THEN queen._start_logs(v_at, v_partition.writes) END;
        v_run := NULL;
        FOR v_item IN
            SELECT * FROM (SELECT generate_subscripts(v_partition.places, 1) AS i, unnest(v_partition.places) AS place,
                                  unnest(v_partition.writes) AS w) u
            WHERE (u.i = ANY (v_started)) IS NOT TRUE ORDER BY (u.w)."offset", u.place
        LOOP
            n := v_item.place;
            v_write := v_item.w;
            IF (v_run.offsets @> v_write."offset") IS NOT TRUE THEN  -- the jobs of one pop share a run
                SELECT * INTO v_run FROM queen._run_at(v_at.cursor, v_write."offset");
            END IF;
            IF v_run.lease IS NULL AND (v_at.cursor).partition_id IS NOT NULL THEN
                v_run := queen._late_run(v_write);
            END IF;
            IF v_run.lease IS DISTINCT FROM v_write.lease THEN
                RETURN QUERY SELECT n, 'lost', NULL::text;
                CONTINUE;
            END IF;
            SELECT * INTO v_job FROM queen._job_at(v_partition.id, v_write."offset");
            error := CASE WHEN coalesce(queen._shown_job_id(v_job.job_id), v_job.former_id) IS NULL
                          THEN 'only a tracked job can have output'
                          ELSE coalesce(queen._plaintext_error(v_at.settings, v_write.encrypted),
                                        queen._append_output(v_job, v_run, v_write)) END;
            IF error IS NOT NULL THEN
                status := 'rejected';
                RETURN NEXT;
            END IF;
        END LOOP;
    END LOOP;
END $$;
