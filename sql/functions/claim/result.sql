-- The result of every claim.

-- p_stored is the conflation setting of the pop's group, and null if that is not registered.
CREATE OR REPLACE FUNCTION queen._pop_limits(q queen.queues, p_pop queen.pop, p_stored boolean, p_now timestamptz)
RETURNS queen.pop_limits
LANGUAGE sql STABLE AS $$
    SELECT ROW(1, p_stored IS NOT NULL, coalesce(p_stored, queen._conflates(p_pop.consumer_group, p_pop.conflate)),
               (coalesce(p_stored, queen._conflates(p_pop.consumer_group, p_pop.conflate)) <> p_pop.conflate) IS TRUE,
               q.delayed_processing, q.window_buffer, q.min_pop_wait_time, q.ordering = 'none',
               q.keyed AND q.ack_mode = 'individual', queen._limits_keys(q) OR queen._limits_groups(q, p_now),
               q.rate_gap IS NOT NULL, q.has_weights, NULL)::queen.pop_limits
$$;

-- A claim of individual messages. p_run is their stored run, and null for new ones. p_base is the first offset at which
-- a segment may begin that no earlier claim of the statement has.
CREATE OR REPLACE FUNCTION queen._run_claim(
    p_pop integer, p_candidate integer, p_pid uuid, p_kind text, p_seconds integer, p_offsets int8multirange,
    p_messages integer, p_base bigint, p_run queen.log_runs)
RETURNS queen.granted
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pop, p_candidate, p_pid, p_kind, p_seconds * 1000::bigint, p_offsets, lower(p_offsets),
               upper(p_offsets) - 1, p_base, p_messages, coalesce(p_run.attempts + (p_kind <> 'exhausted')::integer, 1),
               coalesce(p_run.priority, 0), coalesce(p_run.failures, 0), p_run.last_offset,
               (p_run.state = 'leased') IS TRUE, NULL)::queen.granted
$$;

CREATE OR REPLACE FUNCTION queen._new_verdict(
    p_pop integer, p_place integer, p_candidate queen.candidate, p_pid uuid, p_state text, p_shared boolean,
    p_wait_ms bigint, p_last_offset bigint DEFAULT NULL, p_drained boolean DEFAULT false)
RETURNS queen.verdict
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pop, p_place, p_candidate.queue, p_candidate.partition, p_pid, p_state, p_shared, p_drained, false,
               p_wait_ms, p_last_offset, NULL, NULL, NULL, NULL, NULL, NULL)::queen.verdict
$$;

CREATE OR REPLACE FUNCTION queen._merged(a queen.pop_result, b queen.pop_result) RETURNS queen.pop_result
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN ROW(a.limits || b.limits, a.verdicts || b.verdicts, a.claims || b.claims)::queen.pop_result;
END $$;

-- The segments of some claims. The planner inlines this.
--
-- p_cached lists the broker's copies, with 40 bytes for each. A failover or a restore can put other messages
-- at the same offsets, even with the same timestamp if the clock was set back. A copy therefore counts only
-- until the server changes. With a null p_cached, no blob is read.
CREATE OR REPLACE FUNCTION queen._claimed_segments(p_claims queen.granted[], p_cached bytea)
RETURNS SETOF queen.claimed_segment
LANGUAGE sql STABLE AS $$
    SELECT g.partition_id, g.base_offset, g.end_offset, g.created_at, pg_postmaster_start_time(),
           CASE WHEN position(uuid_send(g.partition_id) || int8send(g.base_offset)
                              || timestamptz_send(g.created_at) || timestamptz_send(pg_postmaster_start_time())
                              IN p_cached) = 0
                THEN g.blob END
    FROM unnest(p_claims) c,
         LATERAL (SELECT * FROM queen.log_segments g
                  WHERE g.partition_id = c.partition_id AND g.base_offset BETWEEN c.base_offset AND c.batch_end
                    AND (c.offsets && int8range(g.base_offset, g.end_offset + 1)
                         OR g.base_offset = c.base_offset) IS NOT FALSE
                  OFFSET 0) g
$$;
