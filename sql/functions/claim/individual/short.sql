-- The short path of the individual claim: new messages of one key without ordering, for plain, keyed and tracked jobs.
-- It has the effect of the stages. Most of the cost of a job that arrives alone is the start of plans, so each
-- statement here reads one table. It writes nothing until it has checked everything.

-- Where the segment of the offset p_first begins, if pops can take the messages up to p_last as they are: all are
-- stored and meant for the group, their transaction ids are known to differ, and their segments fit in p_bytes.
-- Otherwise null.
CREATE OR REPLACE FUNCTION queen._deliverable_from(
    p_pid uuid, p_group text, p_first bigint, p_last bigint, p_bytes bigint, p_needs_distinct boolean)
RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
    g record;
BEGIN
    SELECT s.base_offset, s.end_offset, s.only_group, s.distinct_since,
           CASE WHEN p_first < p_last THEN queen._uncompressed_size(s.blob) ELSE 0 END AS bytes
    INTO g FROM queen.log_segments s WHERE s.partition_id = p_pid AND s.base_offset <= p_first
    ORDER BY s.base_offset DESC LIMIT 1;
    IF NOT FOUND OR g.only_group <> p_group OR g.bytes > p_bytes OR p_needs_distinct AND g.distinct_since IS NULL THEN
        RETURN NULL;
    ELSIF g.end_offset >= p_last THEN
        RETURN g.base_offset;
    END IF;
    PERFORM FROM queen.log_segments s
    WHERE s.partition_id = p_pid AND s.base_offset BETWEEN g.base_offset AND p_last
      AND coalesce(s.only_group = p_group, true)
    HAVING sum(least(s.end_offset, p_last) - s.base_offset + 1) = p_last - g.base_offset + 1
       AND sum(queen._uncompressed_size(s.blob)) <= p_bytes
       AND (NOT p_needs_distinct OR min(s.created_at) >= max(coalesce(s.distinct_since, 'infinity')));
    RETURN CASE WHEN FOUND THEN g.base_offset END;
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

-- Locks the key of a pop's first candidate, if the queue and the cursor allow the short path. Otherwise `tid` is null.
CREATE OR REPLACE FUNCTION queen._lock_short_key(
    p_pop queen.pop_v2, p_candidate queen.candidate, p_want_load boolean, p_now timestamptz)
RETURNS queen.short_key
LANGUAGE plpgsql AS $$
DECLARE
    v_qid uuid;
    k     queen.short_key;
BEGIN
    SELECT q.id, q.lease_time, nullif(q.max_in_flight, 0), queen._pop_limits(q, p_pop, false, p_now),
           CASE WHEN q.has_weights AND p_want_load THEN queen._key_weight(q, p_candidate.partition) END
    INTO v_qid, k.lease_time, k.running_limit, k.limits, k.weight FROM queen.queues q
    WHERE q.tenant_id = p_pop.tenant AND q.name = p_candidate.queue AND q.ordering = 'none'
      AND queen._delivers_at_once(q) AND NOT (queen._limits_groups(q, p_now) OR queen._has_key_rules(q))
      AND NOT (q.keyed AND p_pop.first_candidate < p_pop.last_candidate)
      AND (SELECT NOT m.conflation FROM queen.consumer_groups_metadata m
           WHERE m.queue_id = q.id AND m.consumer_group = p_pop.consumer_group LIMIT 1);
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    SELECT p.id, p.last_offset, p.jobs_to INTO k.id, k.last_offset, k.jobs_to
    FROM queen._partition_by_name(v_qid, p_candidate.partition) p;
    SELECT c.ctid, queen._first_new(c), coalesce(c.unfinished, 0), c.lease_expires_at
    INTO k.tid, k.first_new, k.unfinished, k.due FROM queen.log_consumers c
    WHERE c.partition_id = k.id AND c.consumer_group BETWEEN p_pop.consumer_group AND p_pop.consumer_group
      AND queen._first_new(c) <= k.last_offset AND queen._delivers_new_next(c, p_now)
      AND (c.top_priority IS NULL OR NOT p_want_load)
    ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED;
    IF k.jobs_to >= k.first_new THEN
        PERFORM FROM queen._any_priority(k.id, true);
        IF FOUND THEN
            RETURN NULL;
        END IF;
    END IF;
    IF p_want_load AND k.unfinished > 0 THEN
        SELECT queen._running_in(c, p_now) INTO k.running FROM queen.log_consumers c WHERE c.ctid = k.tid;
    END IF;
    RETURN k;
END $$;

-- When the message at an offset was stored.
CREATE OR REPLACE FUNCTION queen._stored_at(p_pid uuid, p_offset bigint) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT g.created_at FROM queen.log_segments g WHERE g.partition_id = p_pid AND g.base_offset <= p_offset
            ORDER BY g.base_offset DESC LIMIT 1);
END $$;

-- Serves the pops at the start of p_active, for as long as each needs only the first pop's first candidate. Returns
-- null if it serves none.
CREATE OR REPLACE FUNCTION queen._claim_new_messages(
    p_pops queen.pop_v2[], p_candidates queen.candidate[], p_active integer[], p_offers queen.offers)
RETURNS queen.pop_result
LANGUAGE plpgsql AS $$
DECLARE
    v_now       timestamptz := queen._clock();
    v_first     queen.pop_v2 := p_pops[p_active[1]];
    v_candidate queen.candidate := p_candidates[v_first.first_candidate];
    v_want_load boolean := (true = ANY (p_offers.want_load)) IS TRUE;
    k           queen.short_key;
    v_pop       queen.pop_v2;
    v_limit     queen.pop_limits;
    v_claim     queen.granted;
    v_verdict   queen.verdict;
    v_limits    queen.pop_limits[];
    v_claims    queen.granted[];
    v_verdicts  queen.verdict[];
    v_next      bigint;
    v_count     integer;
    v_offsets   int8multirange;
    v_bytes     bigint;  -- the smallest limit of a pop
    v_jobs      queen.claimed_job_v2[];
    v_tracks    boolean;
BEGIN
    IF v_first.auto_ack
       OR v_first.first_candidate < v_first.last_candidate AND p_offers.counts[v_first.first_candidate] IS NOT NULL THEN
        RETURN NULL;
    END IF;
    k := queen._lock_short_key(v_first, v_candidate, v_want_load, v_now);
    IF k.tid IS NULL THEN
        RETURN NULL;
    END IF;
    v_next := k.first_new;
    v_limit := k.limits;
    FOREACH v_limit.pop IN ARRAY p_active LOOP
        v_pop := p_pops[v_limit.pop];
        v_count := least(v_pop.messages, k.last_offset - v_next + 1);
        IF v_claims IS NOT NULL THEN
            EXIT WHEN v_pop.auto_ack OR NOT queen._pops_alike(v_pop, v_first)
                      OR p_candidates[v_pop.first_candidate] <> v_candidate;
        END IF;
        IF v_pop.first_candidate < v_pop.last_candidate THEN  -- it must not be spread, or go on to another key
            EXIT WHEN v_limit.keyed OR p_offers.counts[v_pop.first_candidate] IS NOT NULL
                      OR v_count < v_pop.messages AND v_pop.partitions IS DISTINCT FROM 1;
        END IF;
        -- The stages hold a key that reaches its limit while more of its messages wait.
        EXIT WHEN v_count <= 0
                  OR k.unfinished + least(v_next + v_count, k.last_offset) - k.first_new >= k.running_limit;

        v_offsets := int8multirange(int8range(v_next, v_next + v_count));
        v_claim := queen._run_claim(v_limit.pop, v_pop.first_candidate, k.id, 'delivered',
                                    queen._lease_seconds(v_pop.lease_seconds, k.lease_time),
                                    p_offsets => v_offsets, p_messages => v_count, p_base => v_next, p_run => NULL);
        IF k.jobs_to >= v_next AND v_pop.consumer_group = queen._queue_mode() THEN
            v_jobs := queen._new_jobs(k.id, v_next, least(v_claim.batch_end, k.jobs_to) + 1);
            EXIT WHEN v_jobs IS NULL;
            IF cardinality(v_jobs) > 0 THEN
                v_claim.jobs := v_jobs;
                v_tracks := true;
            END IF;
        END IF;
        v_next := v_next + v_count;
        v_bytes := least(v_bytes, v_pop.bytes, queen._result_bytes());
        k.due := least(k.due, v_now + v_claim.lease_ms * interval '1 ms');
        v_verdict := queen._new_verdict(
            v_limit.pop, v_pop.first_candidate, v_candidate, k.id, 'took', p_shared => true,
            p_wait_ms => ceil(date_part('epoch', k.due - v_now) * 1000)::bigint, p_last_offset => k.last_offset,
            p_drained => v_next > k.last_offset);
        IF v_want_load THEN
            v_verdict := queen._with_load(
                v_verdict, p_backlog => k.last_offset - v_claim.batch_end,
                p_oldest => coalesce(CASE WHEN NOT v_verdict.drained THEN queen._stored_at(k.id, v_next) END, v_now),
                p_running => coalesce(k.running, 0) + v_next - k.first_new, p_running_limit => k.running_limit,
                p_weight => k.weight);
        END IF;
        v_limits := array_append(v_limits, v_limit);
        v_claims := array_append(v_claims, v_claim);
        v_verdicts := array_append(v_verdicts, v_verdict);
    END LOOP;
    IF v_claims IS NULL THEN
        RETURN NULL;
    END IF;

    v_claim := v_claims[1];
    v_claim.base_offset := queen._deliverable_from(k.id, v_first.consumer_group, k.first_new, v_next - 1, v_bytes,
                                                   p_needs_distinct => v_next - k.first_new > cardinality(v_claims));
    IF v_claim.base_offset IS NULL THEN
        RETURN NULL;
    END IF;
    v_claims[1] := v_claim;
    PERFORM queen._lease_new_messages(k.tid, v_claims, p_pops, k.due, v_tracks, v_limit.keyed, v_now);
    RETURN ROW(v_limits, v_verdicts, v_claims)::queen.pop_result;
END $$;
