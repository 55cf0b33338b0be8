-- The flat claim without ordering: new messages of one key, for plain, keyed and tracked jobs. It has the effect of the
-- stages, reads each row once, and writes nothing until it has checked everything.
--
-- The lock is a statement of its own, because only a later one sees the jobs that its previous holder has cancelled.

-- The segments of the messages from p_first to p_last, if pops can take those as they are: all are stored and meant for
-- the group, their transaction ids are known to differ, and their segments fit in p_bytes. Otherwise null.
CREATE OR REPLACE FUNCTION queen._deliverable_segments(
    p_pid uuid, p_group text, p_first bigint, p_last bigint, p_bytes bigint, p_needs_distinct boolean, p_cached bytea)
RETURNS queen.claimed_segment[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_base     bigint;
    v_segments queen.claimed_segment[];
BEGIN
    SELECT g.base_offset,
           CASE WHEN g.end_offset >= p_last AND coalesce(g.only_group = p_group, true)
                     AND (p_first = p_last OR queen._uncompressed_size(g.blob) <= p_bytes)
                     AND (NOT p_needs_distinct OR g.distinct_since IS NOT NULL)
                THEN ARRAY[queen._segment_row(p_pid, g.base_offset, g.end_offset, g.created_at, g.blob, p_cached)] END
    INTO v_base, v_segments FROM queen.log_segments g WHERE g.partition_id = p_pid AND g.base_offset <= p_first
    ORDER BY g.base_offset DESC LIMIT 1;
    IF v_segments IS NULL AND p_first < p_last THEN
        SELECT ARRAY(SELECT queen._segment_row(p_pid, g.base_offset, g.end_offset, g.created_at, g.blob, p_cached)
                     FROM queen.log_segments g WHERE g.partition_id = p_pid AND g.base_offset BETWEEN v_base AND p_last)
        INTO v_segments FROM queen.log_segments s
        WHERE s.partition_id = p_pid AND s.base_offset BETWEEN v_base AND p_last AND coalesce(s.only_group = p_group, true)
        HAVING sum(least(s.end_offset, p_last) - s.base_offset + 1) = p_last - v_base + 1 AND count(*) > 1
           AND sum(queen._uncompressed_size(s.blob)) <= p_bytes
           AND (NOT p_needs_distinct OR min(s.created_at) >= max(coalesce(s.distinct_since, 'infinity')));
    END IF;
    RETURN v_segments;
END $$;

-- The tracked jobs among some new messages. Null if _with_jobs would withdraw or hide one of these.
CREATE OR REPLACE FUNCTION queen._new_jobs(p_pid uuid, p_first bigint, p_end bigint) RETURNS queen.claimed_job_v2[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_jobs queen.claimed_job_v2[] := ARRAY(SELECT j.claimed FROM queen._jobs_from(p_pid, p_first, p_end) j
                                           WHERE j.outcome IS NULL AND NOT j.follows AND (j.claimed).id IS NOT NULL);
BEGIN
    IF cardinality(v_jobs) < p_end - p_first THEN  -- the others must be untracked
        IF EXISTS (SELECT FROM queen._jobs_from(p_pid, p_first, p_end) OFFSET cardinality(v_jobs))
           OR EXISTS (SELECT FROM queen._moved_among(p_pid, queen._span(p_first, p_end - 1))) THEN
            RETURN NULL;
        END IF;
    END IF;
    RETURN v_jobs;
END $$;

-- Serves the first pops, for as long as each needs only the first pop's first candidate.
CREATE OR REPLACE FUNCTION queen._lease_flat_runs(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_offers queen.offers, p_cached bytea,
    OUT o_taken queen.taken[], OUT o_segments queen.claimed_segment[], OUT o_key queen.taken_key)
LANGUAGE plpgsql AS $$
DECLARE
    v_now       timestamptz := queen._clock();
    v_first     queen.pop_v2 := p_pops[1];
    v_candidate queen.candidate := p_candidates[v_first.first_candidate];
    v_want_load boolean := (true = ANY (p_offers.want_load)) IS TRUE;
    k           record;
    v_pop       queen.pop_v2;
    v_taken     queen.taken[] := '{}';
    v_leases    text[];
    v_next      bigint;
    v_end       bigint;  -- after the messages of v_pop
    v_lease_ms  bigint;
    v_bytes     bigint;  -- the smallest limit of a pop
    v_jobs      queen.claimed_job_v2[];
BEGIN
    SELECT q.*, p.id, p.last_offset, p.jobs_to, c.* INTO k
    FROM (SELECT q.id AS queue_id, q.lease_time, q.keyed, q.has_weights, nullif(q.max_in_flight, 0) AS running_limit
          FROM queen.queues q
          WHERE q.tenant_id = v_first.tenant AND q.name = v_candidate.queue AND q.ordering = 'none'
            AND queen._delivers_at_once(q) AND NOT (queen._limits_groups(q, v_now) OR queen._has_key_rules(q))
            AND (v_first.first_candidate = v_first.last_candidate
                 OR NOT q.keyed AND p_offers.counts[v_first.first_candidate] IS NULL)
            AND (SELECT NOT m.conflation FROM queen.consumer_groups_metadata m
                 WHERE m.queue_id = q.id AND m.consumer_group = v_first.consumer_group LIMIT 1)
          OFFSET 0) q,
         queen._partition_by_name(q.queue_id, v_candidate.partition) p,
         LATERAL (SELECT c.ctid AS tid, queen._first_new(c) AS first_new, coalesce(c.unfinished, 0) AS unfinished,
                         c.lease_expires_at AS due
                  FROM queen.log_consumers c
                  WHERE c.partition_id = p.id
                    AND c.consumer_group BETWEEN v_first.consumer_group AND v_first.consumer_group
                    AND queen._first_new(c) <= p.last_offset AND queen._delivers_new_next(c, v_now)
                    AND (c.top_priority IS NULL OR NOT v_want_load)
                  ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) c;
    IF NOT FOUND THEN
        RETURN;
    ELSIF k.jobs_to >= k.first_new THEN
        PERFORM FROM queen._any_priority(k.id, true);
        IF FOUND THEN
            RETURN;
        END IF;
    END IF;

    v_next := k.first_new;
    FOREACH v_pop IN ARRAY p_pops LOOP
        v_end := least(v_next + v_pop.messages, k.last_offset + 1);
        IF v_leases IS NOT NULL THEN
            EXIT WHEN NOT queen._pops_alike(v_pop, v_first) OR p_candidates[v_pop.first_candidate] <> v_candidate;
        END IF;
        IF v_pop.first_candidate < v_pop.last_candidate THEN  -- it must not be spread, or go on to another key
            EXIT WHEN k.keyed OR p_offers.counts[v_pop.first_candidate] IS NOT NULL
                      OR v_end - v_next < v_pop.messages AND v_pop.partitions IS DISTINCT FROM 1;
        END IF;
        -- The stages hold a key that reaches its limit while more of its messages wait.
        EXIT WHEN v_end <= v_next OR v_pop.auto_ack OR v_pop.conflate
                  OR k.unfinished + least(v_end, k.last_offset) - k.first_new >= k.running_limit;
        v_lease_ms := queen._lease_seconds(v_pop.lease_seconds, k.lease_time) * 1000::bigint;
        v_leases := array_append(v_leases, v_pop.lease);
        v_taken := array_append(v_taken, ROW(
            cardinality(v_leases), k.id, v_next, v_end - 1, k.last_offset - v_end + 1, v_lease_ms,
            CASE WHEN v_want_load AND v_end <= k.last_offset THEN queen._stored_at(k.id, v_end) END)::queen.taken);
        k.due := least(k.due, v_now + v_lease_ms * interval '1 ms');
        v_bytes := least(v_bytes, v_pop.bytes, queen._result_bytes());
        v_next := v_end;
    END LOOP;
    IF v_leases IS NULL THEN
        RETURN;
    ELSIF k.jobs_to >= k.first_new AND v_first.consumer_group = queen._queue_mode() THEN
        v_jobs := queen._new_jobs(k.id, k.first_new, least(v_next, k.jobs_to + 1));
        IF v_jobs IS NULL THEN
            RETURN;
        END IF;
    END IF;
    o_segments := queen._deliverable_segments(k.id, v_first.consumer_group, k.first_new, v_next - 1, v_bytes,
                                              v_next - k.first_new > cardinality(v_leases), p_cached);
    IF o_segments IS NULL THEN
        RETURN;
    END IF;
    o_taken := v_taken;
    o_key := ROW(k.keyed, k.has_weights, /* wait_ms */ ceil(date_part('epoch', k.due - v_now) * 1000),
                 /* running */ NULL, k.running_limit, /* weight */ NULL, v_jobs);
    IF v_want_load AND (k.unfinished > 0 OR k.has_weights) THEN
        SELECT CASE WHEN k.unfinished > 0 THEN queen._running_in(c, v_now) END,
               (SELECT queen._key_weight(q, v_candidate.partition) FROM queen.queues q
                WHERE q.id = k.queue_id AND q.has_weights)
        INTO o_key.running, o_key.weight FROM queen.log_consumers c WHERE c.ctid = k.tid;
    END IF;
    PERFORM queen._lease_new_messages(k.tid, v_first.consumer_group, v_taken, v_leases, k.due,
                                      p_tracks => v_jobs <> '{}', p_keyed => k.keyed, p_now => v_now);
END $$;
