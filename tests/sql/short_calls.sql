-- The schema `tests`. Its functions build the rows that the broker sends, call what the broker calls, or flatten a
-- result. They have defaults for the arguments that most tests leave alone.
CREATE SCHEMA tests;

-- The microseconds that SqlTest::clock sets.
CREATE UNLOGGED SEQUENCE tests.time MINVALUE -9223372036854775808;
GRANT USAGE ON SCHEMA tests TO PUBLIC;
GRANT SELECT ON SEQUENCE tests.time TO PUBLIC;

CREATE FUNCTION tests.tenant() RETURNS uuid
LANGUAGE sql IMMUTABLE AS $$ SELECT '00000000-0000-0000-0000-000000000001'::uuid $$;

CREATE FUNCTION tests.hash_rows() RETURNS SETOF queen.log_txns LANGUAGE sql STABLE AS $$
    TABLE queen.log_txns
    UNION ALL
    SELECT partition_id, base_offset, end_offset, created_at, hashes FROM queen.log_segments
    WHERE hashes IS NOT NULL
$$;

-- Moves hashes from their segments to log_txns, where earlier releases wrote them.
CREATE FUNCTION tests.separate_hashes(p_upto bigint = NULL) RETURNS void LANGUAGE sql AS $$
    INSERT INTO queen.log_txns
    SELECT partition_id, base_offset, end_offset, created_at, hashes FROM queen.log_segments
    WHERE hashes IS NOT NULL AND (base_offset > p_upto) IS NOT TRUE;
    UPDATE queen.log_segments SET hashes = NULL WHERE (base_offset > p_upto) IS NOT TRUE;
$$;

CREATE FUNCTION tests.segment(
    p_queue text, p_partition text, p_hashes bytea, p_blob bytea = 'x', p_encrypted boolean = false,
    p_tenant uuid = tests.tenant(), p_verified bigint = -1, p_range_partition uuid = NULL, p_range_from bigint = NULL,
    p_range_upto bigint = NULL, p_range_at timestamptz = NULL, p_suspects text = NULL)
RETURNS queen.segment_v2 LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_tenant, p_queue, p_partition, p_hashes, p_blob, p_encrypted, p_verified, p_range_partition,
               p_range_from, p_range_upto, p_range_at, NULL, p_suspects, NULL)::queen.segment_v2
$$;

CREATE FUNCTION tests.pop(
    p_group text, p_worker text, p_messages integer, p_max_partitions integer, p_lease_s integer,
    p_auto_ack boolean, p_bytes bigint = 67108864, p_first_candidate integer = 0, p_last_candidate integer = 0,
    p_mode text = 'all', p_from text = '', p_conflate boolean = NULL, p_skip_window boolean = false,
    p_tenant uuid = tests.tenant())
RETURNS queen.pop_v2 LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_tenant, p_group, p_worker, p_messages, p_max_partitions, p_bytes, p_lease_s, p_auto_ack, p_mode,
               p_from, p_conflate, p_skip_window, p_first_candidate, p_last_candidate, 0)::queen.pop_v2
$$;

CREATE FUNCTION tests.completion(
    p_pid uuid, p_group text, p_worker text, p_first bigint, p_last bigint, p_tenant uuid = tests.tenant())
RETURNS queen.completion LANGUAGE sql STABLE AS $$
    SELECT ROW(p_tenant, p_pid, p_group, p_worker, queen._span(p_first, p_last),
               EXISTS (SELECT FROM queen._cursor(p_pid, p_group) c WHERE c.delivered_to IS NOT NULL))::queen.completion
$$;

CREATE FUNCTION tests.timer_operation(
    p_kind text, p_queue text, p_key text, p_txn text, p_partition text, p_delay_us bigint, p_id uuid,
    p_payload bytea, p_zstd boolean, p_encrypted boolean, p_producer text)
RETURNS queen.timer_operation_v2 LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_kind, p_queue, p_key, p_txn, p_partition, p_delay_us, NULL, NULL, p_id, p_payload, p_zstd,
               p_encrypted, p_producer, NULL, NULL, NULL, NULL, NULL)::queen.timer_operation_v2
$$;

-- Appends segments of distinct partitions, and waits for locks as long as a push does.
CREATE FUNCTION tests.push(p_segments queen.segment_v2[]) RETURNS SETOF queen.append_result LANGUAGE sql AS $$
    SELECT * FROM unnest(queen.log_append_v3(p_segments, true, queen._push_lock_timeout()))
$$;

-- The same for one segment, with the result as JSON.
CREATE FUNCTION tests.push_one(
    p_queue text, p_partition text, p_count integer, p_hashes bytea, p_verified bigint, p_blob bytea,
    p_tenant uuid = tests.tenant(), p_vouch_pid uuid = NULL, p_vouch_from bigint = NULL, p_vouch_upto bigint = NULL,
    p_vouch_at timestamptz = NULL, p_encrypted boolean = false)
RETURNS jsonb LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    r queen.append_result := tests.push(ARRAY[tests.segment(
        p_queue, p_partition, p_hashes, p_blob, p_encrypted, p_tenant, p_verified, p_vouch_pid, p_vouch_from,
        p_vouch_upto, p_vouch_at)]);
BEGIN
    RETURN jsonb_build_object('status', r.status, 'encrypted', r.encrypted, 'partitionId', r.partition_id,
                              'window', r.dedup_window, 'probed', coalesce(r.probed, 0))
        || CASE r.status
           WHEN 'queued' THEN jsonb_build_object('baseOffset', r.base_offset, 'createdAt', queen._iso(r.created_at),
                                                 'after', CASE WHEN r.dedup_window > 0 THEN queen._iso(r.tip_at) END)
           ELSE jsonb_build_object('dups', ARRAY(SELECT d FROM unnest(r.frames, r.offsets) d (i, off))) END;
END $$;

-- A claim with its verdict and settings. 0.2.0 returned these fields, so its functions can serve as an oracle.
CREATE TYPE tests.claim_row AS (
    pop integer, candidate integer, queue text, partition text, partition_id uuid, verdict text, lease_ms bigint,
    last_offset bigint, registered boolean, conflates boolean, conflict boolean, delay_s integer, window_s integer,
    min_wait_ms integer, batch_start bigint, batch_end bigint, base_offset bigint, messages integer, bytes bigint,
    attempt integer, offsets int8multirange, priority integer, waiting_priority integer, jobs queen.claimed_job_v2[],
    failures integer);

-- A row for each claim of a result, and for each verdict without one. With p_header, a row with the candidate 0 and
-- the pop's settings comes first.
CREATE FUNCTION tests.claim_rows(p_result queen.pop_result, p_header boolean = false) RETURNS tests.claim_row[]
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_hashjoin = on SET enable_sort = on AS $$
BEGIN
    IF p_header THEN
        p_result.verdicts := queen._new_verdict(1, 0, NULL, NULL, NULL, NULL, NULL) || p_result.verdicts;
    END IF;
    RETURN ARRAY(
        SELECT ROW(v.pop, v.candidate, v.queue, v.partition, v.partition_id,
                   CASE WHEN c.kind = 'exhausted' THEN c.kind WHEN c.offsets IS NULL THEN v.state
                        WHEN c.kind = 'last' THEN CASE WHEN v.shared THEN 'last_shared' ELSE 'last' END
                        WHEN v.shared THEN 'shared' ELSE 'individual' END,
                   coalesce(c.lease_ms, v.wait_ms), v.last_offset, l.registered, l.conflates, l.conflict, l.delay_s,
                   l.window_s, l.min_wait_ms, c.batch_start, c.batch_end, c.base_offset, c.messages, 0, c.attempt,
                   c.offsets, c.priority, v.waiting_priority, c.jobs, c.failures)::tests.claim_row
        FROM unnest(p_result.verdicts) WITH ORDINALITY v
        JOIN (SELECT DISTINCT ON (l.pop) * FROM unnest(p_result.limits) WITH ORDINALITY l
              ORDER BY l.pop, l.ordinality) l USING (pop)
        LEFT JOIN unnest(p_result.claims) WITH ORDINALITY c USING (pop, candidate)
        ORDER BY v.ordinality, c.ordinality);
END $$;

-- The pops that a flat statement has served, as the general claim reports them.
CREATE FUNCTION tests.widened(
    p_taken queen.taken[], k queen.taken_key, p_segments queen.claimed_segment[], p_pops queen.pop_v2[],
    p_candidates queen.candidate[], p_offers queen.offers)
RETURNS queen.pop_result LANGUAGE sql AS $$
    SELECT array_agg(CASE WHEN s.shared
                          THEN ROW(t.pop, true, false, false, 0, 0, 0, true, k.keyed, k.running_limit IS NOT NULL, false,
                                   k.weighted, NULL)::queen.pop_limits
                          ELSE queen._batch_limits(t.pop, true, false, false, 0, 0, 0) END),
           array_agg(CASE WHEN p_offers.want_load[t.pop] THEN queen._with_load(
                              v, t.behind, coalesce(t.oldest, queen._clock()),
                              CASE WHEN s.shared THEN coalesce(k.running, 0) + t.last - (p_taken[1]).first + 1 END,
                              k.running_limit, k.weight)
                          ELSE v END),
           array_agg(ROW(t.pop, s.place, t.partition_id, 'delivered', t.lease_ms,
                         CASE WHEN s.shared THEN queen._span(t.first, t.last) END, t.first, t.last,
                         (SELECT max(g.base_offset) FROM unnest(p_segments) g
                          WHERE g.partition_id = t.partition_id AND g.base_offset <= t.first),
                         t.last - t.first + 1, 1, 0, 0, NULL, false,
                         (SELECT array_agg(j) FROM unnest(k.jobs) j WHERE j."offset" BETWEEN t.first AND t.last)
                     )::queen.granted)
    FROM unnest(p_taken) t,
         LATERAL (SELECT k.keyed IS NOT NULL AS shared, (p_pops[t.pop]).first_candidate AS place) s,
         queen._new_verdict(t.pop, s.place, p_candidates[s.place], t.partition_id, 'took', s.shared,
                            coalesce(k.wait_ms, t.lease_ms), t.last + t.behind, t.behind = 0) v
$$;

-- queen.consume, with the results of both paths in one form.
CREATE FUNCTION tests.consumed(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[], p_offers queen.offers,
    p_wait boolean, p_cached bytea, p_shared boolean, p_general boolean = false)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment) LANGUAGE sql AS $$
    SELECT o.*
    FROM queen.consume(p_completions, p_pops, p_candidates, p_offers, p_wait, NULL, p_cached, p_shared, p_general) r, LATERAL (
        SELECT r.acks, CASE WHEN r.taken <> '{}' THEN queen._merged(
                   tests.widened(r.taken, r.key, r.segments, p_pops, p_candidates, p_offers), r.result) ELSE r.result END,
               r.segment
        UNION ALL
        SELECT NULL, NULL, g FROM unnest(r.segments) g) o
$$;

-- The same with a row for each ack, claim and segment.
CREATE FUNCTION tests.consume(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[], p_wait boolean,
    p_cached bytea, p_shared boolean = false)
RETURNS TABLE (ack queen.ack_result, claim tests.claim_row, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT o.*
    FROM tests.consumed(p_completions, p_pops, p_candidates, NULL, p_wait, p_cached, p_shared) r, LATERAL (
        SELECT unnest(r.acks), NULL::tests.claim_row, NULL::queen.claimed_segment
        UNION ALL
        SELECT NULL, unnest(tests.claim_rows(r.result)), NULL WHERE (r.result).limits IS NOT NULL
        UNION ALL
        SELECT NULL, NULL, r.segment WHERE (r.segment).partition_id IS NOT NULL) o;
END $$;

-- The general claims without the flat statements, with the settings that they inherit from queen.consume.
CREATE FUNCTION tests.claims(p_pops queen.pop_v2[], p_candidates queen.candidate[])
RETURNS tests.claim_row[] LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET work_mem = '256MB' AS $$
DECLARE
    b record := queen._claim_batches(p_pops, p_candidates, ARRAY(SELECT generate_subscripts(p_pops, 1)), NULL);
BEGIN
    RETURN tests.claim_rows(queen._merged(b.o_result, (queen._claim_in_stages(
        b.p_pops, p_candidates, b.o_individual, NULL, queen._result_bytes() - b.o_bytes, false)).o_result));
END $$;

CREATE TYPE tests.claim_result AS (
    claim tests.claim_row, attempt integer, bases bigint[], ends bigint[], times timestamptz[], blobs bytea[]);

-- Flattens claims to a row for each stretch of consecutive messages, with its segments.
CREATE FUNCTION tests.claim_results(p_claims tests.claim_row[]) RETURNS SETOF tests.claim_result
LANGUAGE plpgsql SET enable_seqscan = off SET work_mem = '256MB' AS $$
BEGIN
    RETURN QUERY
    SELECT jsonb_populate_record(c, jsonb_build_object(
               'verdict', CASE c.verdict WHEN 'last' THEN 'individual' WHEN 'last_shared' THEN 'shared'
                                         WHEN 'locked' THEN 'hidden' ELSE c.verdict END,
               'batch_start', b.first, 'batch_end', b.last, 'messages', b.last - b.first + 1)),
           c.attempt, s.*
    FROM unnest(p_claims) c
    LEFT JOIN LATERAL unnest(c.offsets) r ON true
    CROSS JOIN LATERAL (SELECT coalesce(lower(r), c.batch_start) AS first,
                               coalesce(upper(r) - 1, c.batch_end) AS last) b
    CROSS JOIN LATERAL (
        SELECT array_agg(g.base_offset), array_agg(g.end_offset), array_agg(g.created_at), array_agg(g.blob)
        FROM (SELECT * FROM queen.log_segments g
              WHERE c.attempt IS NOT NULL AND g.partition_id = c.partition_id AND g.base_offset <= b.last
                AND g.base_offset >= (SELECT f.base_offset FROM queen._next_segment(c.partition_id, b.first) f)
              ORDER BY g.base_offset) g) s;
END $$;

-- The general claim for one pop of the named partitions.
CREATE FUNCTION tests.claim_list(p_queue text, p_names text[], p_pop queen.pop_v2) RETURNS SETOF tests.claim_result
LANGUAGE plpgsql AS $$
BEGIN
    p_pop.first_candidate := 1;
    p_pop.last_candidate := cardinality(p_names);
    RETURN QUERY SELECT * FROM tests.claim_results(tests.claims(
        ARRAY[p_pop], ARRAY(SELECT (p_queue, n)::queen.candidate FROM unnest(p_names) n)));
END $$;

-- The default limit of a response.
CREATE FUNCTION tests.pop_bytes() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 67108864::bigint $$;

-- The rows of a claim as JSON. `blobs` follows the order of the segments in `meta`.
CREATE FUNCTION tests.pop_json(
    p_rows tests.claim_result[], p_auto_ack boolean, p_by_labels boolean,
    OUT meta jsonb, OUT blobs bytea[], OUT states jsonb)
LANGUAGE plpgsql AS $$
DECLARE
    v_row    record;
    v_parts  jsonb[] := '{}';
    v_states jsonb[] := '{}';
BEGIN
    blobs := '{}';
    FOR v_row IN
        SELECT (r.claim).*, r.bases, r.ends, r.times, r.blobs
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

CREATE FUNCTION tests.pop_list(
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
    SELECT * INTO meta, blobs, states FROM tests.pop_json(ARRAY(SELECT r FROM tests.claim_list(
        p_queue, p_names,
        tests.pop(p_group, p_worker, p_budget, p_max_partitions, p_lease_s, p_auto_ack, tests.pop_bytes(), 0, 0,
                  p_sub_mode, p_sub_from, p_conflate, p_skip_window, p_tenant)) r), p_auto_ack, false);
END $$;

-- The positions of an outcome, counted from 0.
CREATE FUNCTION tests.items_with(p_outcomes text[], p_outcome text) RETURNS integer[] LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT n - 1 FROM unnest(array_positions(p_outcomes, p_outcome)) n)
$$;

CREATE FUNCTION tests.hashes_at(p_acks queen.ack_v2[], p_items integer[]) RETURNS text[] LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT encode((p_acks[i + 1]).hash, 'hex') FROM unnest(p_items) i)
$$;

-- Applies the acks of one cursor and lease, and describes their effect as JSON. p_messages are for dead letters. A
-- caller that cannot read any more of them passes p_last, or null for p_messages. `acked` is how far the cursor moved,
-- `off` the lowest nack, and `letters` the messages that the broker would have to read.
CREATE FUNCTION tests.ack_by_hash(
    p_acks queen.ack_v2[], p_messages queen.failed_message[] = NULL, p_last boolean = false)
RETURNS jsonb
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_pid   uuid := (p_acks[1]).partition_id;
    v_group text := (p_acks[1]).consumer_group;
    v_at    record := queen._lock_for_ack((p_acks[1]).tenant, v_pid, v_group, cardinality(p_messages) > 0);
    v_nacks integer[] := ARRAY(SELECT a.ordinality FROM unnest(p_acks) WITH ORDINALITY a WHERE a.status <> 'completed');
    v_pos   bigint[];
    v_ack   queen.ack_result;
    v_done  text[];
BEGIN
    IF v_at.error IS NULL AND v_nacks <> '{}' THEN
        v_pos := (queen._screen_acks(v_at.cursor, v_at.log_start, v_at.last_offset, p_acks,
                                     queen._is_leased(v_at.cursor, queen._clock()), false)).offsets;
    END IF;
    SELECT * INTO v_ack FROM queen._ack(p_acks, coalesce(p_messages, '{}'), p_last OR p_messages IS NULL, false);
    v_done := CASE WHEN v_ack.error IS NULL AND v_ack.wanted IS NULL THEN v_ack.outcomes ELSE '{}' END;
    RETURN jsonb_build_object(
        'ok', v_ack.error IS NULL, 'outcomes', v_done, 'letters', v_ack.wanted,
        'off', (SELECT min(v_pos[i]) FROM unnest(v_nacks) i),
        'acked', coalesce((SELECT c.committed FROM queen._cursor(v_pid, v_group) c) - (v_at.cursor).committed, 0),
        'completed', v_ack.completed, 'leaseReleased', v_ack.released, 'freed', v_ack.freed, 'covered', v_ack.covered,
        'filed', ARRAY(SELECT DISTINCT v_pos[i] FROM unnest(array_positions(v_done, 'filed')) i ORDER BY 1),
        'dlq', v_ack.wanted IS NOT NULL OR v_done && '{filed,rejected}',
        'dropped', 'dropped' = ANY (v_done),
        'filedItems', tests.items_with(v_done, 'filed'),
        'rejectedItems', tests.items_with(v_done, 'rejected'),
        'noopHashes', tests.hashes_at(p_acks, tests.items_with(v_done, 'noop')),
        'staleHashes', tests.hashes_at(p_acks, tests.items_with(v_done, 'stale')),
        'unresolvedHashes', tests.hashes_at(p_acks, tests.items_with(v_done, 'unresolved')))
        || jsonb_strip_nulls(jsonb_build_object(
            'error', v_ack.error, 'queue', nullif(v_ack.queue, ''), 'partition', nullif(v_ack.partition, ''),
            'repeated', nullif(v_ack.repeated AND v_ack.error IS NULL, false),
            'conflated', nullif(v_ack.conflated, 0),
            'droppedItems', nullif(tests.items_with(v_done, 'dropped'), '{}'),
            'redeliveredItems', nullif(tests.items_with(v_done, 'redelivered'), '{}')));
END $$;

CREATE FUNCTION tests.renew_lease(p_worker text, p_seconds integer, p_tenant uuid DEFAULT tests.tenant())
RETURNS jsonb LANGUAGE sql AS $$
    SELECT jsonb_build_object('renewed', r.renewed, 'expiresAt', queen._iso(r.expires_at))
    FROM queen.log_renew_leases_v2(ARRAY[ROW(p_tenant, p_worker, p_seconds)::queen.lease_extension], true) r
$$;

CREATE FUNCTION tests.release_undelivered(p_pid uuid, p_group text, p_worker text)
RETURNS boolean LANGUAGE sql AS $$
    SELECT count(*) > 0 FROM queen.log_release_batches_v1(ARRAY[p_pid], p_group, p_worker)
$$;

-- The unfinished messages of all cursors, each with the state of its run.
CREATE FUNCTION tests.deliveries()
RETURNS TABLE (partition_id uuid, consumer_group text, "offset" bigint, visible_at timestamptz, first_at timestamptz,
               attempts integer, failures integer, expiries integer, lease text)
LANGUAGE sql STABLE AS $$
    SELECT r.partition_id, r.consumer_group, o.pos, r.visible_at, r.first_at, r.attempts, r.failures, r.expiries,
           r.lease
    FROM queen.log_runs r, queen._each(r.offsets) o
$$;

CREATE FUNCTION tests.claim(
    p_queue text, p_group text, p_names text[], p_messages integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean = false, p_max_partitions integer = NULL,
    p_conflate boolean = NULL)
RETURNS SETOF tests.claim_result LANGUAGE sql AS $$
    SELECT * FROM tests.claim_list(p_queue, p_names, tests.pop(
        p_group, p_worker, p_messages, p_max_partitions, p_lease_s, p_auto_ack, p_conflate => p_conflate))
$$;

CREATE FUNCTION tests.claim_queue(
    p_queue text, p_group text, p_messages integer, p_lease_s integer, p_worker text,
    p_auto_ack boolean = false, p_max_partitions integer = NULL, p_mode text = 'all',
    p_conflate boolean = NULL)
RETURNS SETOF tests.claim_result LANGUAGE sql AS $$
    SELECT * FROM tests.claim_results(tests.claim_rows(queen.log_claim_queue_v5(p_queue, tests.pop(
        p_group, p_worker, p_messages, p_max_partitions, p_lease_s, p_auto_ack, p_mode => p_mode,
        p_conflate => p_conflate), 'full', true), true))
$$;

CREATE FUNCTION tests.claim_labels(
    p_namespace text, p_task text, p_group text, p_messages integer, p_lease_s integer,
    p_worker text, p_auto_ack boolean = false, p_max_partitions integer = NULL,
    p_mode text = 'all', p_conflate boolean = NULL)
RETURNS SETOF tests.claim_result LANGUAGE sql AS $$
    SELECT * FROM tests.claim_results(tests.claim_rows(queen.log_claim_labels_v5(p_namespace, p_task, tests.pop(
        p_group, p_worker, p_messages, p_max_partitions, p_lease_s, p_auto_ack, p_mode => p_mode,
        p_conflate => p_conflate), 'full'), true))
$$;

-- Completes the whole leased batch that ends at p_last. Returns no row if there is no such batch.
CREATE FUNCTION tests.ack_batch(p_pid uuid, p_group text, p_worker text, p_last bigint)
RETURNS TABLE (acked bigint, conflated bigint) LANGUAGE sql AS $$
    SELECT (r.ack).completed + (r.ack).conflated, (r.ack).conflated
    FROM queen.log_consumers c,
         tests.consume(ARRAY[tests.completion(c.partition_id, p_group, p_worker, c.batch_end, p_last)], '{}',
                       '{}', false, NULL) r
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group AND c.batch_end = p_last
$$;

-- Acknowledges the message at an offset, if there is one.
CREATE FUNCTION tests.ack_offset(
    p_queue text, p_partition text, p_group text, p_worker text, p_offset bigint,
    p_status text = 'completed')
RETURNS jsonb LANGUAGE sql AS $$
    SELECT tests.ack_by_hash(ARRAY[queen._new_ack(NULL, p.id, p_group, p_worker, p_status, p_hash => h.hash)])
    FROM queen.queues q JOIN queen.log_partitions p ON p.queue_id = q.id,
         queen._hashes_between(p.id, p_offset, p_offset) h
    WHERE q.tenant_id = tests.tenant() AND q.name = p_queue AND p.name = p_partition
$$;

-- One page of a scan. A window of 0 scans the whole queue.
CREATE FUNCTION tests.reseed(
    p_queue text, p_group text, p_limit integer, p_window_ms bigint = 0, p_after uuid = NULL,
    p_after_write timestamptz = NULL)
RETURNS TABLE (names text[], next_id uuid, next_write timestamptz) LANGUAGE sql STABLE AS $$
    SELECT names, next_id, next_write FROM queen.log_reseed_v1(
        ARRAY[tests.tenant()], ARRAY[p_queue], ARRAY[p_group], ARRAY[p_limit],
        ARRAY[coalesce(p_after, '00000000-0000-0000-0000-000000000000')], ARRAY[p_window_ms],
        ARRAY[p_after_write], NULL)
$$;

CREATE FUNCTION tests.dead_letters(
    p_tenant uuid, p_queue text, p_group text, p_partition text, p_from timestamptz, p_to timestamptz,
    p_after_at timestamptz, p_after_id uuid, p_limit integer, p_offset integer, p_bytes bigint)
RETURNS TABLE (total bigint, id uuid, partition_id uuid, queue text, partition text, consumer_group text,
               "offset" bigint, message_id uuid, transaction_id text, trace_id uuid, producer_sub text, payload bytea,
               encrypted boolean, available boolean, error text, retry_count integer, created_at timestamptz,
               failed_at timestamptz, timer_key text, job_id text, task text, error_type text)
LANGUAGE sql AS $$
    SELECT r.total, (r.letter).* FROM queen.log_dlq_list_v2(p_tenant, p_queue, p_group, p_partition, p_from, p_to,
                                                            p_after_at, p_after_id, p_limit, p_offset, p_bytes) r
$$;

-- A selection from the names of its fields.
CREATE FUNCTION tests.selection(p_fields jsonb = '{}') RETURNS queen.selection_v2
LANGUAGE sql STABLE AS $$ SELECT jsonb_populate_record(NULL::queen.selection_v2, p_fields) $$;

-- Deletes the dead letters of a queue page by page, and returns their number.
CREATE FUNCTION tests.purge_dead_letters(p_tenant uuid, p_queue text, p_group text = NULL) RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_only    queen.selection_v2 := tests.selection(jsonb_build_object('consumer_group', p_group));
    v_page    record := queen.log_dlq_oldest_v3(p_tenant, p_queue, v_only, '{}', 1000, 'infinity', NULL, NULL, NULL);
    v_deleted bigint := 0;
BEGIN
    LOOP
        v_deleted := v_deleted + queen.delete_dead_letters_v1(p_tenant, v_page.ids);
        EXIT WHEN v_page.id IS NULL;
        v_page := queen.log_dlq_oldest_v3(p_tenant, p_queue, v_only, '{}', 1000, v_page.until, v_page.failed_at,
                                          v_page."offset", v_page.id);
    END LOOP;
    RETURN v_deleted;
END $$;
