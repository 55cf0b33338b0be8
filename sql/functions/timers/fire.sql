-- Fires claimed timers, releases them, or moves them to the dead letters.
-- The table is described in functions/timers/schedule.sql.
--
-- Nobody waits for a timer's row here: what somebody else has locked is skipped, and counts as lost
-- where it was in hand.
-- Lock order: log_timers, then what a push takes; a dead letter: log_timers, queues, leaves.
-- Isolation: READ COMMITTED. Time: queen._clock().
-- Errors: 22023 for arguments that do not fit together (QTIMER), before anything is written; those
-- of a push from the fire and 40001 from the dead letters: nothing was done. What counts as
-- an attempt is the caller's matter: 40001, 40P01, 23503 and 55P03 are lost races.

-- Locks the named timers that the caller still holds and returns the addresses of their rows, in input
-- order. The address is null for a timer that is gone, has another token, or is locked.
CREATE OR REPLACE FUNCTION queen._lock_timers(
    p_tenants uuid[], p_queues text[], p_keys text[], p_tokens uuid[])
RETURNS tid[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        SELECT (SELECT t.ctid FROM queen.log_timers t
                WHERE t.claim_token = k.token
                  AND t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
                FOR UPDATE SKIP LOCKED)
        FROM unnest(p_tenants, p_queues, p_keys, p_tokens) AS k (tenant, queue, key, token));
END $$;

-- How long a fire waits for a partition that a push, an ack or an administrator has locked: shorter
-- than a push, which waits for itself alone, while here the timers of other tenants stand behind it. A
-- guess. A function, so that a test can lower it.
CREATE OR REPLACE FUNCTION queen._fire_lock_timeout() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '1s' $$;

-- The priorities and job ids of some locked timers, as the frames of their segments. The id '' gives each occurrence
-- its own.
CREATE OR REPLACE FUNCTION queen._timer_jobs(p_rows tid[], p_segments integer[])
RETURNS TABLE (segment integer, jobs queen.job_frame_v2[])
LANGUAGE sql STABLE AS $$
    SELECT r.seg, array_agg(ROW(r.frame, t.priority, CASE WHEN t.job_id = '' THEN t.message_id::text ELSE t.job_id END,
                                t.txn, t.task)::queen.job_frame_v2)
    FROM (SELECT r.*, row_number() OVER (PARTITION BY r.seg ORDER BY r.n) - 1 AS frame
          FROM unnest(p_rows, p_segments) WITH ORDINALITY AS r (tid, seg, n)) r,
         LATERAL (SELECT * FROM queen.log_timers t
                  WHERE t.ctid = r.tid AND (t.priority > 0 OR t.job_id IS NOT NULL) OFFSET 0) t
    GROUP BY r.seg
$$;

-- log_append_v3 for fired timers. The claim has checked their job ids. If one has been taken since, or two timers
-- share it, that message is stored without tracking.
CREATE OR REPLACE FUNCTION queen._append_fired(p_segments queen.segment_v2[], p_lock_timeout text)
RETURNS queen.append_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_results queen.append_result[] := queen.log_append_v3(p_segments, true, p_lock_timeout);
    v_result  queen.append_result;
    v_segment queen.segment_v2;
BEGIN
    FOR i IN 1..cardinality(v_results) LOOP
        v_result := v_results[i];
        CONTINUE WHEN v_result.status = 'queued';
        v_segment := p_segments[i];
        v_segment.jobs := ARRAY(
            SELECT ROW(f.frame, f.priority, CASE WHEN f.frame <> ALL (v_result.frames) THEN f.job_id END,
                       f.transaction_id, f.task)::queen.job_frame_v2 FROM unnest(v_segment.jobs) f);
        v_result := (queen._append_fired(ARRAY[v_segment], p_lock_timeout))[1];
        v_result.n := i;
        v_results[i] := v_result;
    END LOOP;
    RETURN v_results;
END $$;

-- Appends segments and deletes their timers in one transaction, so a timer is either still scheduled
-- or in the log. The first six arrays have one element per segment, with at most one segment per
-- (tenant, queue, partition). The p_row arrays have one element per message, and p_row_segments
-- gives the index of its segment, counted from 1.
--
-- The caller must still hold every timer of a segment. If one was cancelled, was claimed by another
-- broker after the lease expired, or is locked right now, the segment is stale. None of it is stored,
-- and its remaining timers are released at once.
--
-- Queues and partitions are created as by a push. Messages are checked against neither the queue's
-- encryption mode, which the broker has read with the claim, nor the dedup window.
--
-- Returns one row per segment: fired, with its pid and first_offset, or stale.
CREATE OR REPLACE FUNCTION queen.log_timers_fire_v1(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[],
    p_blobs bytea[], p_row_segments integer[], p_row_keys text[], p_row_tokens uuid[])
RETURNS TABLE (status text, pid uuid, first_offset bigint)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off AS $$
#variable_conflict use_column
DECLARE
    v_n        integer := coalesce(cardinality(p_tenants), 0);
    v_rows     integer := coalesce(cardinality(p_row_segments), 0);
    v_held     tid[];      -- by row
    v_whole    boolean[];  -- by segment: all of its rows are held
    v_fired    tid[];      -- the rows of those
    v_segments queen.segment_v2[];  -- the whole ones
    v_places   integer[];        -- and their positions
    v_resumed  integer[];        -- the positions of those that resume jobs
    v_results  queen.append_result[];
    -- While it waits for one tenant's partition, the fire holds the others' and delays their pushes.
    v_timeout  text := CASE WHEN p_tenants[1] = ALL (p_tenants) THEN queen._fire_lock_timeout()
                            ELSE '50ms' END;
BEGIN
    IF v_n <> ANY (ARRAY[
            coalesce(cardinality(p_queues), 0), coalesce(cardinality(p_partitions), 0),
            coalesce(cardinality(p_counts), 0), coalesce(cardinality(p_hashes), 0),
            coalesce(cardinality(p_blobs), 0)])
       OR v_rows <> ANY (ARRAY[coalesce(cardinality(p_row_keys), 0),
                               coalesce(cardinality(p_row_tokens), 0)]) THEN
        RAISE EXCEPTION 'QTIMER: arrays of different length' USING ERRCODE = '22023';
    END IF;
    PERFORM 1
    FROM unnest(p_tenants, p_queues, p_partitions) AS s (tenant, queue, part)
    WHERE s.tenant IS NULL OR coalesce(s.queue, '') = '' OR coalesce(s.part, '') = '';
    IF FOUND OR p_counts <> ARRAY(SELECT count(*)::integer FROM unnest(p_row_segments) r
                                  GROUP BY r ORDER BY r) THEN
        RAISE EXCEPTION 'QTIMER: a segment without a name, or with other rows than messages'
            USING ERRCODE = '22023';
    END IF;
    IF p_row_segments <> '{1}' THEN  -- a lone timer can have none of these errors
        PERFORM 1 FROM unnest(p_tenants, p_queues, p_partitions) AS s (tenant, queue, part)
        GROUP BY s.tenant, s.queue COLLATE "C", s.part COLLATE "C"
        HAVING count(*) > 1;
        IF FOUND THEN
            RAISE EXCEPTION 'QTIMER: two segments of one partition' USING ERRCODE = '22023';
        END IF;
        PERFORM 1
        FROM unnest(p_row_segments, p_row_keys) AS r (seg, key)
        WHERE NOT coalesce(r.seg BETWEEN 1 AND v_n, false)
        UNION ALL
        SELECT 1
        FROM unnest(p_row_segments, p_row_keys) AS r (seg, key)
        GROUP BY p_tenants[r.seg], p_queues[r.seg] COLLATE "C", r.key COLLATE "C"
        HAVING count(*) > 1;
        IF FOUND THEN
            RAISE EXCEPTION 'QTIMER: a row without a segment, or in two' USING ERRCODE = '22023';
        END IF;
    END IF;
    IF v_n = 0 THEN
        RETURN;
    END IF;

    v_held := queen._lock_timers(ARRAY(SELECT p_tenants[s] FROM unnest(p_row_segments) s),
                                 ARRAY(SELECT p_queues[s] FROM unnest(p_row_segments) s),
                                 p_row_keys, p_row_tokens);
    v_whole := ARRAY(SELECT bool_and(r.tid IS NOT NULL)
                     FROM unnest(p_row_segments, v_held) AS r (seg, tid)
                     GROUP BY r.seg ORDER BY r.seg);
    IF false = ANY (v_whole) THEN
        UPDATE queen.log_timers t SET claim_token = NULL, claimed_until = NULL
        WHERE t.ctid = ANY (ARRAY(SELECT r.tid FROM unnest(p_row_segments, v_held) AS r (seg, tid)
                                  WHERE NOT v_whole[r.seg]));
    END IF;
    -- Timers are not deduplicated.
    SELECT array_agg(n ORDER BY n),
           array_agg(queen._plain_segment(p_tenants[n], p_queues[n], p_partitions[n], p_hashes[n], p_blobs[n], NULL,
                                          9223372036854775807, j.jobs) ORDER BY n),
           array_agg(n) FILTER (WHERE j.jobs IS NOT NULL)
    INTO v_places, v_segments, v_resumed
    FROM unnest(array_positions(v_whole, true)) n
    LEFT JOIN queen._timer_jobs(v_held, p_row_segments) j ON j.segment = n;
    v_resumed := ARRAY(SELECT r.seg FROM unnest(p_row_segments, v_held) AS r (seg, tid)
                       WHERE r.seg = ANY (v_resumed) GROUP BY 1
                       HAVING bool_and((SELECT t.resumes FROM queen.log_timers t WHERE t.ctid = r.tid) IS TRUE));
    v_fired := ARRAY(SELECT r.tid FROM unnest(p_row_segments, v_held) AS r (seg, tid) WHERE v_whole[r.seg]);
    PERFORM queen._take_ids(array_agg(r.tid), array_agg(substr(p_hashes[r.seg], 16 * r.frame::integer + 1, 16)),
                            queen._clock())
    FROM (SELECT r.*, row_number() OVER (PARTITION BY r.seg ORDER BY r.n) - 1 AS frame
          FROM unnest(p_row_segments, v_held, p_row_keys) WITH ORDINALITY AS r (seg, tid, key, n)) r
    WHERE v_whole[r.seg] AND starts_with(r.key, 'delay:') HAVING count(*) > 0;
    PERFORM queen._finish_timers(v_fired);
    PERFORM set_config('lock_timeout', v_timeout, true);
    PERFORM queen._allow_group_segments(s.tenant, s.queue)
    FROM (SELECT DISTINCT p_tenants[n] AS tenant, p_queues[n] AS queue FROM unnest(v_resumed) n ORDER BY 1, 2) s;

    -- The append comes last, because pushes to these partitions wait from here to the commit.
    v_results := CASE WHEN v_places IS NOT NULL THEN queen._append_fired(v_segments, v_timeout) END;
    PERFORM queen._restrict_to_group(v_results[array_position(v_places, n)], queen._queue_mode())
    FROM unnest(v_resumed) n;
    RETURN QUERY
    SELECT r.status, r.id, r.base_offset
    FROM (SELECT v_places[a.n] AS n, 'fired' AS status, a.partition_id AS id, a.base_offset
          FROM unnest(v_results) a
          UNION ALL
          SELECT unnest(array_positions(v_whole, false)), 'stale', NULL, NULL) r
    ORDER BY r.n;
END $$;

-- Releases the timers that the caller holds, so that they can be cancelled at once. The claim does
-- not see them for p_backoff_ms; without a backoff, they keep their place. With p_counted, the failure
-- counts as an attempt and p_error is stored. The caller does not count a database outage, which must
-- not dead-letter timers. Returns the timers that have now had p_most attempts, and in locked the
-- number that the caller still holds because another transaction has locked them.
CREATE OR REPLACE FUNCTION queen.log_timers_fail_v1(
    p_tenants uuid[], p_queues text[], p_keys text[], p_tokens uuid[], p_backoff_ms bigint,
    p_error text, p_counted boolean, p_most integer)
RETURNS TABLE (failed bigint, tenants uuid[], queues text[], keys text[], locked bigint)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_held   tid[] := queen._lock_timers(p_tenants, p_queues, p_keys, p_tokens);
    v_locked bigint;
BEGIN
    SELECT count((SELECT 1 FROM queen.log_timers t
                  WHERE t.claim_token = k.token
                    AND t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key))
    INTO v_locked
    FROM unnest(p_tenants, p_queues, p_keys, p_tokens, v_held) AS k (tenant, queue, key, token, tid)
    WHERE k.tid IS NULL;
    RETURN QUERY
    WITH given AS (
        UPDATE queen.log_timers t SET
            claim_token = NULL,
            claimed_until = CASE WHEN p_backoff_ms > 0
                                 THEN v_now + p_backoff_ms * interval '1 millisecond' END,
            attempts = t.attempts + p_counted::integer,
            last_error = CASE WHEN p_counted THEN p_error ELSE t.last_error END,
            updated_at = v_now
        WHERE t.ctid = ANY (v_held)
        RETURNING t.tenant_id, t.queue, t.timer_key, t.attempts)
    SELECT (SELECT count(*) FROM given),
           coalesce(array_agg(g.tenant_id), '{}'), coalesce(array_agg(g.queue), '{}'),
           coalesce(array_agg(g.timer_key), '{}'), v_locked
    FROM (SELECT * FROM given WHERE p_counted AND given.attempts >= p_most
          ORDER BY given.tenant_id, given.queue, given.timer_key) g;
END $$;

-- A payload as a dead letter keeps it: JSON text as it is. Anything else, compressed bytes too,
-- which cannot be unpacked here, becomes an object with the bytes in base64.
CREATE OR REPLACE FUNCTION queen._timer_letter(
    p_payload bytea, p_zstd boolean, p_encrypted boolean, OUT payload bytea, OUT encrypted boolean)
LANGUAGE plpgsql STABLE AS $$
BEGIN
    IF NOT p_zstd THEN
        PERFORM convert_from(p_payload, 'UTF8')::json; -- not jsonb, which refuses the NUL escape
        payload := p_payload;
        encrypted := p_encrypted;
        RETURN;
    END IF;
    RAISE data_exception;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation THEN
    payload := convert_to(
        (jsonb_build_object('_raw_b64', translate(encode(p_payload, 'base64'), E'\n', ''))
         || CASE WHEN p_zstd THEN '{"_zstd": true}' ELSE '{}' END::jsonb
         || CASE WHEN p_encrypted THEN '{"_encrypted": true}' ELSE '{}' END::jsonb)::text, 'UTF8');
    encrypted := false;
END $$;

-- Makes dead letters of timers that nobody has in hand and that have had p_most attempts: group
-- __timer__, offset -1, and the id of their queue in place of a partition, so that a letter keeps no
-- partition from being cleaned up and none has to be made. Their queue is made if need be.
-- @return how many
CREATE OR REPLACE FUNCTION queen.log_timers_dlq_v1(
    p_tenants uuid[], p_queues text[], p_keys text[], p_most integer)
RETURNS bigint
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_hashjoin = off
SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
    v_ok  tid[];
    v_n   bigint;
BEGIN
    v_ok := ARRAY(
        SELECT DISTINCT t.ctid
        FROM unnest(p_tenants, p_queues, p_keys) AS k (tenant, queue, key),
             LATERAL (SELECT t.ctid FROM queen.log_timers t
                      WHERE t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
                        AND t.claim_token IS NULL AND t.attempts >= p_most
                      FOR UPDATE SKIP LOCKED) t);
    IF cardinality(v_ok) = 0 THEN
        RETURN 0;
    END IF;
    PERFORM queen._provision_queues(array_agg(t.tenant_id), array_agg(t.queue COLLATE "default"))
    FROM queen.log_timers t WHERE t.ctid = ANY (v_ok);
    INSERT INTO queen.log_dlq
        (queue_id, partition_id, partition_name, timer_key, consumer_group, "offset", message_id,
         transaction_id, producer_sub, payload, encrypted, error, retry_count, created_at,
         failed_at, task)
    SELECT q.id, q.id, g."partition", g.timer_key, '__timer__', -1, g.message_id, g.txn,
           g.producer_sub, l.payload, l.encrypted, g.last_error, g.attempts, g.created_at, v_now, g.task
    FROM queen.log_timers g
    CROSS JOIN LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = g.tenant_id
                          AND q.name = g.queue COLLATE "default" OFFSET 0) q
    CROSS JOIN LATERAL queen._timer_letter(g.payload, g.payload_zstd, g.encrypted) l
    WHERE g.ctid = ANY (v_ok);
    GET DIAGNOSTICS v_n = ROW_COUNT;
    IF v_n <> cardinality(v_ok) THEN
        RAISE EXCEPTION 'QVANISHED: a queue was deleted' USING ERRCODE = '40001';
    END IF;
    PERFORM queen._notify_timers(v_ok, 'failed');
    PERFORM queen._end_scheduled_job(t.tenant_id, t.queue, t.timer_key, t.job_id, 'dead')
    FROM queen.log_timers t WHERE t.ctid = ANY (v_ok);
    PERFORM queen._finish_timers(v_ok);
    RETURN v_n;
END $$;
