-- Functions that only brokers of schemas 1 and 2 call. They keep those
-- brokers working during a rolling upgrade. The pops translate to and from log_claim_v1, so brokers
-- of different releases follow the same claim rules.

-- These brokers do not send their response limit. This is its default.
CREATE OR REPLACE FUNCTION queen._pop_bytes() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 67108864::bigint $$;

-- The rows of a claim as JSON. `blobs` follows the order of the segments in `meta`.
CREATE OR REPLACE FUNCTION queen._pop_json(
    p_rows queen.claim_result[], p_auto_ack boolean, p_by_labels boolean,
    OUT meta jsonb, OUT blobs bytea[], OUT states jsonb)
LANGUAGE plpgsql AS $$
DECLARE
    v_row    record;
    v_parts  jsonb[] := '{}';
    v_states jsonb[] := '{}';
BEGIN
    blobs := '{}';
    FOR v_row IN
        SELECT (r.claim).*, r.attempt, r.bases, r.ends, r.times, r.blobs
        FROM unnest(p_rows) r ORDER BY candidate
    LOOP
        meta := coalesce(meta, jsonb_build_object(
            'seeded', v_row.registered, 'delay', coalesce(v_row.delay_s, 0),
            'window', coalesce(v_row.window_s, 0),
            'minWait', CASE WHEN NOT p_by_labels THEN coalesce(v_row.min_wait_ms, 0) END,
            'conflation', nullif(v_row.conflates, false),
            'conflationConflict', nullif(v_row.conflict, false)));
        v_states := array_append(v_states,
            jsonb_build_object('p', v_row.partition, 'id', v_row.partition_id, 's', v_row.verdict)
            || CASE v_row.verdict
               WHEN 'took' THEN jsonb_build_object('lastOff', v_row.last_offset)
               WHEN 'leased' THEN jsonb_build_object(
                   'leftMs', v_row.lease_ms,
                   'until', queen._iso(queen._clock() + v_row.lease_ms * interval '1 ms'))
               ELSE '{}' END);
        CONTINUE WHEN v_row.verdict IS DISTINCT FROM 'took';
        blobs := blobs || v_row.blobs;
        v_parts := array_append(v_parts, jsonb_build_object(
            'queue', CASE WHEN p_by_labels THEN v_row.queue END, 'partition', v_row.partition,
            'partitionId', v_row.partition_id, 'deliveryAttempt', v_row.attempt,
            'lastOff', v_row.last_offset, 'batchEnd', v_row.batch_end,
            'leaseLeftMs', CASE WHEN NOT p_auto_ack THEN v_row.lease_ms END,
            'segments', ARRAY(
                SELECT jsonb_build_object(
                    'seq', s.base, 'startOff', greatest(v_row.batch_start - s.base, 0),
                    'take', least(s.last, v_row.batch_end) - greatest(s.base, v_row.batch_start) + 1,
                    'msgCount', s.last - s.base + 1, 'createdAt', queen._iso(s.at))
                FROM unnest(v_row.bases, v_row.ends, v_row.times) AS s (base, last, at))));
    END LOOP;
    meta := jsonb_strip_nulls(coalesce(meta, '{"seeded": false}')
                              || jsonb_build_object('partitions', v_parts));
    states := jsonb_strip_nulls(to_jsonb(v_states));
END $$;

CREATE OR REPLACE FUNCTION queen.log_pop_list_v1(
    p_queue text, p_group text, p_names text[], p_budget integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL,
    p_sub_mode text DEFAULT 'all', p_sub_from text DEFAULT '', p_skip_window boolean DEFAULT false,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_conflate boolean DEFAULT NULL,
    OUT meta jsonb, OUT blobs bytea[], OUT states jsonb)
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._subscription(p_sub_mode, p_sub_from);
    p_names := ARRAY(SELECT u.name FROM unnest(p_names) WITH ORDINALITY AS u (name, i)
                     GROUP BY u.name ORDER BY min(u.i));
    SELECT * INTO meta, blobs, states FROM queen._pop_json(ARRAY(SELECT r FROM queen.log_claim_v1(
        array_fill(p_queue, ARRAY[cardinality(p_names)]), p_names, ARRAY[cardinality(p_names)],
        ARRAY[p_tenant], ARRAY[p_group], ARRAY[p_worker], ARRAY[p_budget], ARRAY[p_max_partitions],
        ARRAY[queen._pop_bytes()], ARRAY[p_lease_s], ARRAY[p_auto_ack], ARRAY[p_sub_mode],
        ARRAY[p_sub_from], ARRAY[p_conflate], ARRAY[p_skip_window]) r), p_auto_ack, false);
END $$;

CREATE OR REPLACE FUNCTION queen.log_pop_specific_bin_v1(
    p_queue text, p_partition text, p_group text, p_budget integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean DEFAULT false, p_sub_mode text DEFAULT 'all',
    p_sub_from text DEFAULT '',
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_conflate boolean DEFAULT NULL,
    OUT meta jsonb, OUT blobs bytea[])
LANGUAGE plpgsql AS $$
BEGIN
    SELECT l.meta, l.blobs INTO meta, blobs
    FROM queen.log_pop_list_v1(p_queue, p_group, ARRAY[p_partition], p_budget, p_lease_s, p_worker,
                               p_auto_ack, 1, p_sub_mode, p_sub_from, false, p_tenant,
                               p_conflate) l;
END $$;

CREATE OR REPLACE FUNCTION queen.log_pop_wildcard_bin_v1(
    p_queue text, p_group text, p_budget integer, p_lease_s integer, p_worker text,
    p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL,
    p_sub_mode text DEFAULT 'all', p_sub_from text DEFAULT '',
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_conflate boolean DEFAULT NULL,
    OUT meta jsonb, OUT blobs bytea[])
LANGUAGE sql AS $$
    SELECT j.meta, j.blobs FROM queen._pop_json(ARRAY(SELECT r FROM queen.log_claim_queue_v1(
        p_queue,
        p_tenant, p_group, p_worker, p_budget, p_max_partitions, queen._pop_bytes(), p_lease_s,
        p_auto_ack, p_sub_mode, p_sub_from, p_conflate) r), p_auto_ack, false) j
$$;

CREATE OR REPLACE FUNCTION queen.log_pop_discover_bin_v1(
    p_namespace text, p_task text, p_group text, p_budget integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL,
    p_sub_mode text DEFAULT 'all', p_sub_from text DEFAULT '',
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_conflate boolean DEFAULT NULL,
    OUT meta jsonb, OUT blobs bytea[])
LANGUAGE sql AS $$
    SELECT j.meta, j.blobs FROM queen._pop_json(ARRAY(SELECT r FROM queen.log_claim_labels_v1(
        coalesce(p_namespace, ''), coalesce(p_task, ''),
        p_tenant, p_group, p_worker, p_budget, p_max_partitions, queen._pop_bytes(), p_lease_s,
        p_auto_ack, p_sub_mode, p_sub_from, p_conflate) r), p_auto_ack, true) j
$$;

-- A page of the hashes in a partition's dedup window, for brokers that compare by themselves
-- (DED-5). It begins with the row that holds offset p_edge, by whose stamp the reader sees that
-- these are the neighbours of what it has, and goes downwards, newest first, as far as the window
-- reaches, or upwards, oldest first. It ends with the row that brings what follows the first one to
-- p_bytes of hashes; a smaller page was the last one. No lock: rows commit in the order of their
-- offsets.
CREATE OR REPLACE FUNCTION queen.log_window_hashes_v1(
    p_pid uuid, p_edge bigint, p_downwards boolean, p_bytes bigint)
RETURNS TABLE (base_offset bigint, end_offset bigint, created_at timestamptz, hashes bytea)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_start timestamptz;
    v_left  bigint := p_bytes;
    v_edge  bigint;  -- within the stored hashes
BEGIN
    SELECT queen._clock() - make_interval(secs => q.dedup_window_seconds),
           least(greatest(p_edge, p.txns_start), p.last_offset)
    INTO v_start, v_edge
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    IF p_downwards THEN
        FOR base_offset, end_offset, created_at, hashes IN
            SELECT t.base_offset, t.end_offset, t.created_at, t.hashes
            FROM queen._hash_row(p_pid, p_edge) e,
                 queen._hash_rows(p_pid, e.base_offset - p_bytes / 16 - 1, e.base_offset) t
            ORDER BY t.base_offset DESC
        LOOP
            EXIT WHEN v_left <= 0 OR created_at < v_start;
            RETURN NEXT;
            v_left := v_left - CASE WHEN end_offset < p_edge THEN octet_length(hashes) ELSE 0 END;
        END LOOP;
    ELSE
        FOR base_offset, end_offset, created_at, hashes IN
            SELECT t.base_offset, t.end_offset, t.created_at, t.hashes
            FROM queen._hash_rows(p_pid, v_edge, v_edge) e,
                 queen._hash_rows_from(p_pid, e.base_offset, e.end_offset + p_bytes / 16 + 1) t
            ORDER BY t.base_offset
        LOOP
            EXIT WHEN v_left <= 0;
            RETURN NEXT;
            v_left := v_left - CASE WHEN base_offset > p_edge THEN octet_length(hashes) ELSE 0 END;
        END LOOP;
    END IF;
END $$;

-- Completes positions up to p_upto, or with p_ok false gives the batch back. The lease is checked
-- when p_worker is not empty. Reaching the end of the batch ends the lease and clears retry and
-- attempt counters, as on the hash path; less moves the cursor and keeps the lease (AK-9).
-- Result: {ok, acked, leaseReleased, covered, queue, partition} or {ok: false, acked: 0, error,
-- ...}; acked: how far the cursor moved; covered: this ack ended the lease with its whole batch
-- completed. p_count: messages in the caller's eyes, for total_consumed; 0: as far as the cursor
-- moved. p_tenant, when given, must own the partition. p_first, when given, is the first offset of
-- the batch, and refused is what was begun already: the caller can then not tell what it completes
-- from what it repeats (AR-3). Completing the one message of a conflated batch counts as one, and
-- conflated says how many it skipped (CF-2).
CREATE OR REPLACE FUNCTION queen.log_ack_at_v1(
    p_pid uuid, p_group text, p_worker text, p_upto bigint, p_ok boolean DEFAULT true,
    p_count bigint DEFAULT 0, p_tenant uuid DEFAULT NULL, p_first bigint DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_part    record;
    v_row     record;
    v_to      bigint;
    v_error   text;
    v_end     boolean;
    v_skipped bigint := 0;
BEGIN
    SELECT q.tenant_id, q.name AS queue, p.name AS part INTO v_part
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid;
    IF v_part.tenant_id <> p_tenant THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0,
                                  'error', 'partition not owned by tenant',
                                  'leaseReleased', false, 'covered', false);
    END IF;
    SELECT c.committed, c.batch_end, c.worker_id, c.lease_expires_at, c.lease_conflated
    INTO v_row
    FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
    FOR UPDATE;
    IF NOT FOUND THEN
        v_error := 'consumer not found';
    ELSIF coalesce(p_worker, '') <> ''
          AND (v_row.worker_id IS DISTINCT FROM p_worker
               OR coalesce(v_row.lease_expires_at <= queen._clock(), true)) THEN
        v_error := 'invalid or expired lease';
    ELSIF v_row.batch_end IS NULL THEN
        v_error := 'no leased batch';
    ELSIF p_ok AND p_upto > v_row.batch_end THEN
        v_error := 'position beyond leased batch';
    ELSIF p_ok AND v_row.committed >= p_first THEN
        v_error := 'batch was begun';
    END IF;
    IF v_error IS NOT NULL THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0, 'error', v_error,
                                  'leaseReleased', false, 'covered', false);
    END IF;

    v_to := CASE WHEN p_ok THEN greatest(p_upto, v_row.committed) ELSE v_row.committed END;
    v_end := NOT p_ok OR v_to >= v_row.batch_end;
    IF v_row.lease_conflated AND p_ok AND v_end THEN
        v_skipped := greatest(v_to - v_row.committed - 1, 0);
    END IF;
    PERFORM queen._settle(p_pid, p_group, v_to, v_end, NULL, false,
                          CASE WHEN p_ok AND p_count > 0 THEN p_count
                               ELSE v_to - v_row.committed - v_skipped END);
    RETURN jsonb_build_object('ok', true, 'acked', v_to - v_row.committed,
                              'leaseReleased', v_end, 'covered', p_ok AND v_end,
                              'queue', v_part.queue, 'partition', v_part.part)
        || CASE WHEN v_skipped > 0 THEN jsonb_build_object('conflated', v_skipped)
                ELSE '{}' END;
END $$;

-- Many positional acks in one transaction, executed in (partition, group) order, answered in input
-- order: {ok: true, results: [...]}. A refused one leaves its neighbours alone. p_firsts as
-- p_first of log_ack_at_v1.
CREATE OR REPLACE FUNCTION queen.log_ack_multi_v1(
    p_pids uuid[], p_groups text[], p_ends bigint[], p_workers text[], p_counts bigint[],
    p_tenant uuid DEFAULT NULL, p_firsts bigint[] DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_n       integer := coalesce(cardinality(p_pids), 0);
    v_results jsonb[] := array_fill(NULL::jsonb, ARRAY[v_n]);
    v_ack     record;
BEGIN
    IF coalesce(cardinality(p_groups), 0) <> v_n OR coalesce(cardinality(p_ends), 0) <> v_n
       OR coalesce(cardinality(p_workers), 0) <> v_n
       OR coalesce(cardinality(p_counts), 0) <> v_n
       OR coalesce(cardinality(p_firsts), v_n) <> v_n THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    FOR v_ack IN
        SELECT u.*
        FROM unnest(p_pids, p_groups, p_ends, p_workers, p_counts, p_firsts) WITH ORDINALITY
             AS u (pid, grp, upto, worker, count, first, ord)
        ORDER BY u.pid, u.grp, u.ord
    LOOP
        v_results[v_ack.ord::integer] := queen.log_ack_at_v1(
            v_ack.pid, v_ack.grp, v_ack.worker, v_ack.upto, true, v_ack.count, p_tenant,
            v_ack.first);
    END LOOP;
    RETURN jsonb_build_object('ok', true, 'results', to_jsonb(v_results));
END $$;

-- log_ack_at_v1 by queue and partition name.
CREATE OR REPLACE FUNCTION queen.log_ack_v1(
    p_queue text, p_partition text, p_group text, p_worker text, p_upto bigint,
    p_ok boolean DEFAULT true, p_acked_count bigint DEFAULT 0,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_pid uuid := (SELECT p.id FROM queen.queues q
                   CROSS JOIN LATERAL queen._partition_by_name(q.id, p_partition) p
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    IF v_pid IS NULL THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0, 'error', 'partition not found',
                                  'leaseReleased', false, 'covered', false);
    END IF;
    RETURN queen.log_ack_at_v1(v_pid, p_group, p_worker, p_upto, p_ok, p_acked_count);
END $$;

-- The claim on one named partition: rows of slices, none when nothing is to be had. Lease of zero
-- or null seconds: the queue's. The list pop as rows, so that there is one claim.
CREATE OR REPLACE FUNCTION queen.log_pop_v1(
    p_queue text, p_partition text, p_group text, p_budget integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean DEFAULT false, p_sub_mode text DEFAULT 'all',
    p_sub_from text DEFAULT '', p_skip_window boolean DEFAULT false,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001', p_conflate boolean DEFAULT NULL)
RETURNS TABLE (r_base bigint, r_start_idx integer, r_take integer, r_msg_count integer,
               r_created_at timestamptz, r_blob bytea)
LANGUAGE plpgsql AS $$
DECLARE
    v_pop record;
BEGIN
    SELECT l.meta, l.blobs INTO v_pop
    FROM queen.log_pop_list_v1(p_queue, p_group, ARRAY[p_partition], p_budget, p_lease_s, p_worker,
                               p_auto_ack, 1, p_sub_mode, p_sub_from, p_skip_window, p_tenant,
                               p_conflate) l;
    RETURN QUERY
        SELECT (s.seg ->> 'seq')::bigint, (s.seg ->> 'startOff')::integer,
               (s.seg ->> 'take')::integer, (s.seg ->> 'msgCount')::integer,
               (s.seg ->> 'createdAt')::timestamptz, v_pop.blobs[s.n]
        FROM jsonb_array_elements(v_pop.meta #> '{partitions,0,segments}') WITH ORDINALITY
             AS s (seg, n);
END $$;

-- Brokers up to schema 3 call the next two functions, which return a page as one row for each
-- partition. A last row without a name holds the key to continue from.
CREATE OR REPLACE FUNCTION queen.log_hotlist_reseed_v1(
    p_queue text, p_group text, p_after uuid, p_limit integer,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS TABLE (id uuid, name text)
LANGUAGE sql STABLE AS $$
    SELECT u.*
    FROM queen.log_reseed_v1(
             ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_group], ARRAY[p_limit],
             ARRAY[coalesce(p_after, '00000000-0000-0000-0000-000000000000')], '{0}', NULL, NULL) r,
         unnest(r.ids || r.next_id, r.names) u (id, name)
    WHERE u.id IS NOT NULL
$$;

-- `cutoff` has no meaning, but these brokers require a value.
CREATE OR REPLACE FUNCTION queen.log_hotlist_reseed_window_v1(
    p_queue text, p_group text, p_after_write timestamptz, p_after uuid, p_limit integer,
    p_window_ms bigint, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001',
    p_cutoff timestamptz DEFAULT NULL)
RETURNS TABLE (id uuid, name text, write timestamptz, cutoff timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT u.*, r.next_write, r.next_write
    FROM queen.log_reseed_v1(
             ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_group], ARRAY[p_limit],
             ARRAY[coalesce(p_after, '00000000-0000-0000-0000-000000000000')], ARRAY[p_window_ms],
             ARRAY[p_after_write], NULL) r,
         unnest(r.ids || r.next_id, r.names) u (id, name)
    WHERE u.id IS NOT NULL
$$;
