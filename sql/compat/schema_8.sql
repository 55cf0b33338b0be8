-- The functions that brokers of schema 8 call and this release does not.

CREATE OR REPLACE FUNCTION queen.recent_writes_v1(p_process uuid, p_queues queen.watched_queue[], p_limit integer)
RETURNS TABLE (n bigint, since timestamptz, names text[], ids uuid[], last_offsets bigint[])
LANGUAGE sql STABLE AS $$
    SELECT w.n, w.since, w.names, w.ids, w.last_offsets FROM queen.recent_writes_v2(p_process, p_queues, p_limit) w
$$;

-- Such a broker would pass new kinds of record to any library. The error makes it respond with status 503.
CREATE OR REPLACE FUNCTION queen.job_steps_v2(p_tenant uuid, p_queue text, p_id text, p_uid uuid)
RETURNS TABLE (waits_for text, failed_step text, records queen.step_record[], fan_outs queen.fan_out[])
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_job record;
BEGIN
    FOR v_job IN SELECT * FROM queen.job_steps_v3(p_tenant, p_queue, p_id, p_uid) LOOP
        IF v_job.needs_sagas THEN
            RAISE serialization_failure USING MESSAGE = 'the steps of this job need a newer broker';
        END IF;
        RETURN QUERY SELECT v_job.waits_for, v_job.failed_step,
                            ARRAY(SELECT r FROM unnest(v_job.records) r WHERE r.kind <> 'unread'), v_job.fan_outs;
    END LOOP;
END $$;

-- One event for each queue and group.
CREATE OR REPLACE FUNCTION queen.log_hotlist_repairs_v1()
RETURNS TABLE (tenant_id uuid, queue_name text, consumer_group text, partition_name text,
               repair_at timestamptz, partition_id uuid, waits boolean)
LANGUAGE sql STABLE ROWS 10 AS $$
    SELECT r.tenant_id, r.queue_name, r.consumer_group, r.partition_name, r.repair_at, p.*
    FROM queen.hotlist_repairs r, queen.changed_partition_v1(r.tenant_id, r.queue_name, r.partition_name) p
$$;

-- A result in the rows of schema 8, where a verdict is part of each claim and the candidate 0 marks a note. A scan's
-- result begins with a header.
CREATE OR REPLACE FUNCTION queen._claims_v8(p_result queen.pop_result, p_header boolean) RETURNS queen.claimed_v2[]
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_hashjoin = on SET enable_sort = on AS $$
BEGIN
    RETURN ARRAY(
        WITH pops AS (SELECT DISTINCT ON (l.pop) * FROM unnest(p_result.limits) WITH ORDINALITY l
                      ORDER BY l.pop, l.ordinality),
        notes (pop, verdict, lease_ms, priority, partition_id) AS (
            SELECT l.pop, CASE WHEN l.unordered THEN 'shared' END, NULL::bigint, NULL::integer, NULL::uuid
            FROM pops l WHERE p_header
            UNION ALL
            SELECT l.pop, 'keyed', NULL, -1, NULL FROM unnest(p_result.limits) l WHERE l.keyed
            UNION ALL
            SELECT l.pop, 'limited', max(l.full_ms), -1, NULL FROM unnest(p_result.limits) l WHERE l.limited GROUP BY 1
            UNION ALL
            SELECT v.pop, 'held', v.wait_ms, -1, v.partition_id FROM unnest(p_result.verdicts) v
            WHERE v.state = 'took' AND v.shared AND v.limited)
        SELECT ROW(n.pop, 0, NULL, NULL, n.partition_id, n.verdict, n.lease_ms, NULL, l.registered, l.conflates,
                   l.conflict, l.delay_s, l.window_s, l.min_wait_ms, NULL, NULL, NULL, NULL, 0, NULL, NULL, n.priority,
                   NULL, NULL, NULL)::queen.claimed_v2
        FROM notes n JOIN pops l USING (pop)
        UNION ALL
        (SELECT ROW(v.pop, v.candidate, v.queue, v.partition, v.partition_id,
                    CASE WHEN c.kind = 'exhausted' THEN c.kind WHEN c.offsets IS NULL THEN v.state
                         WHEN c.kind = 'last' THEN CASE WHEN v.shared THEN 'last_shared' ELSE 'last' END
                         WHEN v.shared THEN 'shared' ELSE 'individual' END,
                    coalesce(c.lease_ms, v.wait_ms), v.last_offset, l.registered, l.conflates, l.conflict, l.delay_s,
                    l.window_s, l.min_wait_ms, c.batch_start, c.batch_end, c.base_offset, c.messages, 0, c.attempt,
                    c.offsets, c.priority,
                    -- A priority of 0 says that messages are left, even if the last one was taken.
                    coalesce(v.waiting_priority, CASE WHEN v.state = 'took' AND v.shared AND NOT v.drained THEN 0 END),
                    c.jobs, c.failures)::queen.claimed_v2
         FROM unnest(p_result.verdicts) WITH ORDINALITY v JOIN pops l USING (pop)
         LEFT JOIN unnest(p_result.claims) WITH ORDINALITY c USING (pop, candidate)
         ORDER BY v.ordinality, c.ordinality));
END $$;

CREATE OR REPLACE FUNCTION queen.log_consume_v3(
    p_completions queen.completion[], p_pops queen.pop[], p_candidates queen.candidate[], p_wait boolean,
    p_cached bytea, p_shared boolean DEFAULT false, p_whole boolean DEFAULT false)
RETURNS TABLE (ack queen.ack_result, claim queen.claimed_v2, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET work_mem = '256MB' AS $$
BEGIN
    RETURN QUERY
    SELECT o.*
    FROM queen.log_consume_v4(p_completions, p_pops, p_candidates, NULL, p_wait, p_cached, p_shared) r, LATERAL (
        SELECT unnest(r.acks), NULL::queen.claimed_v2, NULL::queen.claimed_segment
        UNION ALL
        SELECT NULL, unnest(queen._claims_v8(r.result, false)), NULL WHERE (r.result).limits IS NOT NULL
        UNION ALL
        SELECT NULL, NULL, r.segment WHERE (r.segment).partition_id IS NOT NULL) o;
END $$;

CREATE OR REPLACE FUNCTION queen.log_claim_queue_v3(p_queue text, p_pop queen.pop, p_scan text, p_create boolean)
RETURNS queen.claimed_v2[]
LANGUAGE sql AS $$ SELECT queen._claims_v8(queen.log_claim_queue_v4(p_queue, p_pop, p_scan, p_create), true) $$;

CREATE OR REPLACE FUNCTION queen.log_claim_labels_v3(p_namespace text, p_task text, p_pop queen.pop, p_scan text)
RETURNS queen.claimed_v2[]
LANGUAGE sql AS $$ SELECT queen._claims_v8(queen.log_claim_labels_v4(p_namespace, p_task, p_pop, p_scan), true) $$;

CREATE OR REPLACE FUNCTION queen.log_with_segments_v2(p_claims queen.claimed_v2[])
RETURNS TABLE (ack queen.ack_result, claim queen.claimed_v2, segment queen.claimed_segment)
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET work_mem = '256MB' AS $$
BEGIN
    FOREACH claim IN ARRAY p_claims LOOP
        RETURN NEXT;
    END LOOP;
    RETURN QUERY SELECT NULL::queen.ack_result, NULL::queen.claimed_v2, s
                 FROM queen._claimed_segments(ARRAY(
                     SELECT ROW(c.pop, c.candidate, c.partition_id, NULL, NULL, c.offsets, c.batch_start, c.batch_end,
                                c.base_offset, NULL, NULL, NULL, NULL, NULL, NULL, NULL)::queen.granted
                     FROM unnest(p_claims) c), '') s;
END $$;

-- Whether a claim has leased messages whose previous lease had expired.
CREATE OR REPLACE FUNCTION queen.follows_expiry_v1(c queen.claimed_v2, p_group text) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN EXISTS (SELECT FROM (SELECT * FROM queen._runs_from(c.partition_id, p_group, c.priority, c.batch_start)
                                LIMIT 1) r
                   WHERE r.offsets @> c.batch_start AND r.error_type = 'LeaseExpired');
END $$;

CREATE OR REPLACE FUNCTION queen.has_owned_timer_v1(p_tenant uuid, p_timers queen.timer_name[]) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT queen.changes_owned_timer_v1(p_tenant, ARRAY(
        SELECT ROW(n.queue, n.key, NULL, NULL, NULL)::queen.timer_write FROM unnest(p_timers) n))
$$;
