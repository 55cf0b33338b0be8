-- Extends leases, and ends them without an ack. These functions lock the cursor themselves.

-- A run after its lease has ended. It is visible again at p_at. With p_refund, its delivery does not count.
CREATE OR REPLACE FUNCTION queen._released(INOUT p_run queen.log_runs, p_at timestamptz, p_refund boolean)
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    p_run.state := 'released';
    p_run.lease := NULL;
    p_run.charged_at := NULL;
    p_run.error_type := nullif(nullif(p_run.error_type, 'LeaseExpired'), 'Undecryptable');
    p_run.visible_at := p_at;
    p_run.attempts := greatest(p_run.attempts - p_refund::integer, 0);
END $$;

-- Extends the runs that a live lease holds on a cursor to p_until, or with null releases them. Returns
-- their earliest visible_at, or null if there are none.
CREATE OR REPLACE FUNCTION queen._change_leased_runs(p_pid uuid, p_group text, p_lease text, p_until timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor   queen.log_consumers := queen._locked_cursor(p_pid, p_group);
    v_now      timestamptz := queen._clock();
    v_run      queen.log_runs;
    v_runs     queen.log_runs[] := '{}';
    v_earliest timestamptz;
BEGIN
    IF p_until IS NULL THEN
        PERFORM queen._credit_endings(q.id, ARRAY(SELECT r FROM queen._runs_of(p_lease, p_pid, p_group) r), '{}')
        FROM queen.queues q
        WHERE q.id = (SELECT k.queue_id FROM queen.log_partition_keys k WHERE k.id = p_pid)
          AND queen._counts_endings(q.max_running);
    END IF;
    FOR v_run IN SELECT * FROM queen._runs_of(p_lease, p_pid, p_group) r WHERE queen._run_is_leased(r, v_now) LOOP
        IF p_until IS NULL THEN
            v_run := queen._released(v_run, v_now, true);
            v_cursor.full_until := NULL;
        ELSE
            v_run.visible_at := greatest(v_run.visible_at, p_until);
        END IF;
        v_runs := array_append(v_runs, v_run);
        v_earliest := least(v_earliest, v_run.visible_at);
    END LOOP;
    IF v_runs <> '{}' THEN
        v_cursor.lease_expires_at := least(v_cursor.lease_expires_at, v_earliest);
        PERFORM queen._write_runs(ARRAY[v_cursor], v_runs, v_now);
    END IF;
    RETURN v_earliest;
END $$;

-- Extends a live lease on one cursor to p_until, unless it lasts longer already. Returns its deadline, or
-- null if it holds nothing there.
CREATE OR REPLACE FUNCTION queen._renew(p_pid uuid, p_group text, p_lease text, p_until timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_expires timestamptz;
BEGIN
    UPDATE queen.log_consumers c SET lease_expires_at = greatest(c.lease_expires_at, p_until)
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
      AND queen._is_leased_by(c, p_lease, queen._clock())
    RETURNING c.lease_expires_at INTO v_expires;
    RETURN coalesce(v_expires, queen._change_leased_runs(p_pid, p_group, p_lease, p_until));
END $$;

-- Ends a live lease on one cursor as if its messages had never been delivered. Returns whether there was one.
CREATE OR REPLACE FUNCTION queen._release(p_pid uuid, p_group text, p_lease text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        attempt_offset = c.prior_attempt_offset, attempt_count = c.prior_attempt_count,
        prior_attempt_offset = NULL, prior_attempt_count = 0
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
      AND queen._is_leased_by(c, p_lease, queen._clock());
    IF FOUND THEN
        RETURN true;
    ELSIF EXISTS (SELECT FROM queen._runs_of(p_lease, p_pid, p_group)) THEN
        RETURN queen._change_leased_runs(p_pid, p_group, p_lease, NULL) IS NOT NULL;
    END IF;
    RETURN false;
END $$;

-- Ends the batch of a live cumulative lease at p_last, before its consumer has seen it. Returns whether there was one.
CREATE OR REPLACE FUNCTION queen.log_shorten_batch_v1(p_pid uuid, p_group text, p_lease text, p_last bigint)
RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    UPDATE queen.log_consumers c SET batch_end = least(c.batch_end, p_last)
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group AND queen._is_leased_by(c, p_lease, queen._clock());
    RETURN FOUND;
END $$;

-- Hides the visible ones among some messages of a locked cursor's runs until p_until, without counting a delivery.
CREATE OR REPLACE FUNCTION queen._hide_messages(
    p_cursor queen.log_consumers, p_offsets int8multirange, p_until timestamptz, p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_rows queen.log_runs[] := '{}';
    v_run  queen.log_runs;
    v_part queen.log_runs;
BEGIN
    FOR v_run IN SELECT * FROM queen._runs_among(p_cursor, p_offsets) r
                 WHERE r.state = 'waiting' OR NOT queen._is_live(r.visible_at, p_now)
    LOOP
        v_part := queen._released(v_run, greatest(p_until, v_run.visible_at), false);
        v_part.offsets := v_run.offsets * p_offsets;
        v_rows := v_rows || queen._split_run(v_run, v_run.offsets - p_offsets, ARRAY[v_part]);
    END LOOP;
    PERFORM queen._store_runs(p_cursor, v_rows, p_now);
END $$;

-- Ends the retry delays of some messages of a cursor that the caller has locked, and returns how many had one.
CREATE OR REPLACE FUNCTION queen._end_delays(p_cursor queen.log_consumers, p_offsets int8multirange) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_count bigint := 0;
    v_rows  queen.log_runs[] := '{}';
    v_run   queen.log_runs;
    v_part  queen.log_runs;
BEGIN
    IF queen._is_delayed(p_cursor, v_now) THEN
        RETURN cardinality(queen._settle(ARRAY[
            queen._new_settlement(p_cursor.partition_id, p_cursor.consumer_group, p_cursor.committed)]));
    END IF;
    FOR v_run IN SELECT * FROM queen._runs_among(p_cursor, p_offsets) r WHERE queen._run_is_delayed(r, v_now) LOOP
        v_part := v_run;
        v_part.visible_at := v_now;
        IF v_run.offsets <@ p_offsets THEN
            v_count := v_count + queen._size(v_part.offsets);
            v_rows := array_append(v_rows, v_part);
            CONTINUE;
        END IF;
        v_part.offsets := v_run.offsets * p_offsets;
        v_count := v_count + queen._size(v_part.offsets);
        FOREACH v_part IN ARRAY queen._split_run(v_run, v_run.offsets - p_offsets, ARRAY[v_part]) LOOP
            v_rows := array_append(v_rows, v_part);
        END LOOP;
    END LOOP;
    IF v_count > 0 THEN
        PERFORM queen._store_runs(p_cursor, v_rows, v_now);
    END IF;
    RETURN v_count;
END $$;

-- Makes the current delivery of one message of a leased run its first. The caller has locked the cursor.
CREATE OR REPLACE FUNCTION queen._restart_counts(p_cursor queen.log_consumers, p_run queen.log_runs, p_offset bigint)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_part queen.log_runs := p_run;
BEGIN
    v_part.offsets := queen._span(p_offset, p_offset);
    v_part.attempts := 1;
    v_part.failures := 0;
    v_part.excused := 0;
    v_part.expiries := 0;
    PERFORM queen._store_runs(p_cursor, queen._split_run(p_run, p_run.offsets - v_part.offsets, ARRAY[v_part]),
                              queen._clock());
END $$;
