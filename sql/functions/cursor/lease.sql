-- Starts leases.

-- The length of a lease: what the pop asks for, else the queue's setting, else a minute.
CREATE OR REPLACE FUNCTION queen._lease_seconds(p_asked integer, p_queue integer) RETURNS integer
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT coalesce(nullif(greatest(p_asked, 0), 0), nullif(greatest(p_queue, 0), 0), 60)
$$;

-- Leases the batches of the claims with the verdict `took`, and returns those claims with their attempt. If
-- two pops took the same cursor, only one of them is returned. A claim without a batch_start is empty, and is
-- not a delivery.
CREATE OR REPLACE FUNCTION queen._lease_batches(p_claims queen.claimed_v2[], p_pops queen.pop[], p_now timestamptz)
RETURNS queen.claimed_v2[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_leased  queen.claimed_v2[] := '{}';
    v_claim   queen.claimed_v2;
    v_n       integer;
    v_attempt integer;
BEGIN
    FOR v_n, v_attempt IN
        WITH leased AS (
            UPDATE queen.log_consumers k SET
                worker_id = (p_pops[c.pop]).lease, lease_acquired_at = p_now,
                lease_expires_at = p_now + c.lease_ms * interval '1 ms',
                batch_end = c.batch_end, lease_conflated = c.conflates,
                prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
                attempt_offset = coalesce(c.batch_start, k.attempt_offset),
                attempt_count = CASE WHEN c.batch_start IS NULL THEN k.attempt_count
                                     WHEN k.attempt_offset = c.batch_start THEN k.attempt_count + 1 ELSE 1 END
            FROM unnest(p_claims) WITH ORDINALITY c,
                 queen._cursor(c.partition_id, (p_pops[c.pop]).consumer_group) s
            WHERE c.verdict = 'took' AND NOT (p_pops[c.pop]).auto_ack AND k.ctid = s.tid
              -- Retention may have deleted the batch just before the cursor was locked.
              AND (c.batch_start IS NULL OR EXISTS (
                       SELECT FROM queen.log_segments g
                       WHERE g.partition_id = c.partition_id AND g.base_offset = c.base_offset OFFSET 0))
            RETURNING c.ordinality, k.attempt_count, k.worker_id, k.partition_id, k.consumer_group),
        indexed AS (
            INSERT INTO queen.log_leases SELECT l.worker_id, l.partition_id, l.consumer_group FROM leased l)
        SELECT l.ordinality, l.attempt_count FROM leased l
    LOOP
        v_claim := p_claims[v_n];
        v_claim.attempt := v_attempt;
        v_leased := array_append(v_leased, v_claim);
    END LOOP;
    RETURN v_leased;
END $$;

-- Records that the messages up to p_last are delivered one at a time, and the deliveries that the one at
-- p_first has had.
CREATE OR REPLACE FUNCTION queen._narrow_batch(
    p_cursor queen.log_consumers, p_first bigint, p_last bigint, p_attempts integer)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET narrowed_to = p_last, attempt_offset = p_first, attempt_count = p_attempts
    WHERE c.ctid = (SELECT k.tid FROM queen._cursor(p_cursor.partition_id, p_cursor.consumer_group) k);
END $$;

-- Applies the claims of a cursor to the runs that they were taken from. Both are in the same order. A run
-- without a last_offset stands for the messages after delivered_to. The runs at the positions p_void have no
-- message for the group, and are dropped. Returns the arguments of _write_runs.
CREATE OR REPLACE FUNCTION queen._lease_runs(
    INOUT p_cursor queen.log_consumers, p_runs queen.log_runs[], p_void integer[], p_claims queen.claimed_v2[],
    p_pops queen.pop[], p_now timestamptz, OUT o_rows queen.log_runs[])
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_n     integer := 1;
    v_claim queen.claimed_v2 := p_claims[1];
    v_run   queen.log_runs;
    v_part  queen.log_runs;
    v_parts queen.log_runs[];
    v_end   bigint;  -- after the last message that was taken from the run
BEGIN
    o_rows := '{}';
    FOREACH v_run IN ARRAY p_runs LOOP
        v_parts := '{}';
        v_end := NULL;
        WHILE v_claim.offsets <@ v_run.offsets LOOP
            IF (p_pops[v_claim.pop]).auto_ack AND v_claim.verdict <> 'exhausted' THEN
                p_cursor.total_consumed := p_cursor.total_consumed + v_claim.messages;
            ELSE
                v_part := v_run;
                v_part.offsets := v_claim.offsets;
                v_part.last_offset := v_claim.batch_end;
                v_part.state := 'leased';
                v_part.lease := (p_pops[v_claim.pop]).lease;
                v_part.visible_at := p_now + v_claim.lease_ms * interval '1 ms';
                v_part.first_at := coalesce(v_run.first_at, p_now);
                v_part.attempts := v_claim.attempt;
                p_cursor.tracks := CASE WHEN v_claim.jobs <> '{}' THEN true ELSE p_cursor.tracks END;
                v_part.expiries := v_run.expiries + (v_run.state = 'leased')::integer;
                v_part.error_type := CASE WHEN v_run.state = 'leased' THEN 'LeaseExpired' ELSE v_run.error_type END;
                v_parts := array_append(v_parts, v_part);
                p_cursor.unfinished := p_cursor.unfinished + v_claim.messages;
                p_cursor.lease_expires_at := least(p_cursor.lease_expires_at, v_part.visible_at);
            END IF;
            v_end := v_claim.batch_end + 1;
            v_n := v_n + 1;
            v_claim := p_claims[v_n];
        END LOOP;
        CONTINUE WHEN v_end IS NULL;
        o_rows := array_cat(o_rows, v_parts);
        IF v_run.last_offset IS NULL THEN
            p_cursor.delivered_to := v_end - 1;
        ELSE
            -- Claims take a run from its start. An offset that they passed has no message for the group.
            p_cursor.unfinished := p_cursor.unfinished - queen._size(v_run.offsets);
            v_run.offsets := queen._from(v_run.offsets, v_end);
            p_cursor.unfinished := p_cursor.unfinished + queen._size(v_run.offsets);
            IF v_run.last_offset IS DISTINCT FROM (v_parts[cardinality(v_parts)]).last_offset THEN
                o_rows := array_append(o_rows, v_run);
            END IF;
        END IF;
    END LOOP;
    FOREACH v_n IN ARRAY p_void LOOP
        v_run := p_runs[v_n];
        IF v_run.last_offset IS NULL THEN
            p_cursor.delivered_to := upper(v_run.offsets) - 1;
        ELSE
            p_cursor.unfinished := p_cursor.unfinished - queen._size(v_run.offsets);
            v_run.offsets := '{}';
            o_rows := array_append(o_rows, v_run);
        END IF;
    END LOOP;
    p_cursor.claims := (p_cursor.claims + (p_claims <> '{}')::integer) % 1000000;
END $$;
