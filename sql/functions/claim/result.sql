-- The result of every claim. The kinds of a claim:
--
--   delivered    the pop has a lease on the messages or, with auto-ack, has consumed them
--   interrupted  the same for messages that a consumer has started and then postponed
--   last         the same for the last delivery of a message whose lease has expired before. It may be what kills its
--                consumers, so the pop gets nothing else.
--   exhausted    the messages have reached their limit; the broker must dead-letter them under the pop's lease
--   unconfirmed  an auto-ack pop has a lease instead; see functions/consume/ciphertext.sql
--
-- The states of a verdict:
--
--   took     the candidate has claims
--   empty    nothing is pending, or the queue's pause, delay or window holds it back
--   leased   with ordering: its oldest unfinished message is hidden, or its cursor is locked
--   hidden   without ordering: nothing is visible unless a message is pushed, or the key has reached a limit
--   locked   another transaction has the queue's limit or an unordered cursor, and the pop should wait for it
--   pending  a scan that claims nothing has found messages in the queue
--
-- The planner inlines the constructors of its rows.

-- p_stored is the conflation setting of the pop's group, and null if that is not registered.
CREATE OR REPLACE FUNCTION queen._pop_limits(q queen.queues, p_pop queen.pop_v2, p_stored boolean, p_now timestamptz)
RETURNS queen.pop_limits
LANGUAGE sql STABLE AS $$
    SELECT ROW(
        /* pop */         1,
        /* registered */  p_stored IS NOT NULL,
        /* conflates */   coalesce(p_stored, queen._conflates(p_pop.consumer_group, p_pop.conflate)),
        /* conflict */    (coalesce(p_stored, queen._conflates(p_pop.consumer_group, p_pop.conflate))
                           <> p_pop.conflate) IS TRUE,
        /* delay_s */     q.delayed_processing,
        /* window_s */    q.window_buffer,
        /* min_wait_ms */ q.min_pop_wait_time,
        /* unordered */   q.ordering = 'none',
        /* keyed */       q.keyed AND q.ack_mode = 'individual',
        /* limited */     queen._limits_keys(q) OR queen._limits_groups(q, p_now),
        /* rated */       q.rate_gap IS NOT NULL,
        /* weighted */    q.has_weights,
        /* full_ms */     NULL)::queen.pop_limits
$$;

-- The same row for a cumulative claim, which reads no limits.
CREATE OR REPLACE FUNCTION queen._batch_limits(
    p_pop integer, p_registered boolean, p_conflates boolean, p_conflict boolean, p_delay_s integer, p_window_s integer,
    p_min_wait_ms integer)
RETURNS queen.pop_limits
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pop, p_registered, p_conflates, p_conflict, p_delay_s, p_window_s, p_min_wait_ms, NULL, NULL, NULL,
               NULL, NULL, NULL)::queen.pop_limits
$$;

-- A claim of a cumulative batch. p_base is the first offset of its first segment, and p_failures are those of its
-- first message.
CREATE OR REPLACE FUNCTION queen._batch_claim(
    p_pop integer, p_candidate integer, p_pid uuid, p_lease_ms bigint, p_first bigint, p_last bigint, p_base bigint,
    p_messages bigint, p_attempt integer, p_failures integer)
RETURNS queen.granted
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pop, p_candidate, p_pid, /* kind */ 'delivered', p_lease_ms, /* offsets */ NULL, p_first, p_last,
               p_base, p_messages, p_attempt, /* priority */ 0, p_failures, /* run */ NULL,
               /* follows_expiry */ false, /* jobs */ NULL)::queen.granted
$$;

-- A claim of individual messages. p_run is their stored run, and null for new ones. p_base is the first offset at which
-- a segment may begin that no earlier claim of the statement has.
CREATE OR REPLACE FUNCTION queen._run_claim(
    p_pop integer, p_candidate integer, p_pid uuid, p_kind text, p_seconds integer, p_offsets int8multirange,
    p_messages integer, p_base bigint, p_run queen.log_runs)
RETURNS queen.granted
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(
        p_pop, p_candidate, p_pid, p_kind,
        /* lease_ms */       p_seconds * 1000::bigint,
        /* offsets */        p_offsets,
        /* batch_start */    lower(p_offsets),
        /* batch_end */      upper(p_offsets) - 1,
        /* base_offset */    p_base,
        /* messages */       p_messages,
        /* attempt */        coalesce(p_run.attempts + (p_kind <> 'exhausted')::integer, 1),
        /* priority */       coalesce(p_run.priority, 0),
        /* failures */       coalesce(p_run.failures, 0),
        /* run */            p_run.last_offset,
        /* follows_expiry */ (p_run.state = 'leased') IS TRUE,
        /* jobs */           NULL)::queen.granted
$$;

CREATE OR REPLACE FUNCTION queen._new_verdict(
    p_pop integer, p_place integer, p_candidate queen.candidate, p_pid uuid, p_state text, p_shared boolean,
    p_wait_ms bigint, p_last_offset bigint DEFAULT NULL, p_drained boolean DEFAULT false,
    p_limited boolean DEFAULT false)
RETURNS queen.verdict
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pop, p_place, p_candidate.queue, p_candidate.partition, p_pid, p_state, p_shared, p_drained, p_limited,
               p_wait_ms, p_last_offset, NULL, NULL, NULL, NULL, NULL, NULL)::queen.verdict
$$;

-- A verdict with the load of its key, for a source that asks for it.
CREATE OR REPLACE FUNCTION queen._with_load(
    v queen.verdict, p_backlog bigint, p_oldest timestamptz, p_running bigint DEFAULT NULL,
    p_running_limit integer DEFAULT NULL, p_weight integer DEFAULT NULL)
RETURNS queen.verdict
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(v.pop, v.candidate, v.queue, v.partition, v.partition_id, v.state, v.shared, v.drained, v.limited,
               v.wait_ms, v.last_offset, v.waiting_priority, p_backlog, p_oldest, p_running, p_running_limit,
               p_weight)::queen.verdict
$$;

CREATE OR REPLACE FUNCTION queen._merged(a queen.pop_result, b queen.pop_result) RETURNS queen.pop_result
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF a.limits IS NULL THEN
        RETURN b;
    END IF;
    RETURN ROW(a.limits || b.limits, a.verdicts || b.verdicts, a.claims || b.claims)::queen.pop_result;
END $$;

-- The segments of some claims. p_cached is explained at _segment_row. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._claimed_segments(p_claims queen.granted[], p_cached bytea)
RETURNS SETOF queen.claimed_segment
LANGUAGE sql STABLE AS $$
    SELECT (queen._segment_row(g.partition_id, g.base_offset, g.end_offset, g.created_at, g.blob, p_cached)).*
    FROM unnest(p_claims) c,
         LATERAL (SELECT * FROM queen.log_segments g
                  WHERE g.partition_id = c.partition_id AND g.base_offset BETWEEN c.base_offset AND c.batch_end
                    AND (c.offsets && int8range(g.base_offset, g.end_offset + 1)
                         OR g.base_offset = c.base_offset) IS NOT FALSE
                  OFFSET 0) g
$$;
