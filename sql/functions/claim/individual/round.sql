-- One round of a claim. Each stage runs once for all keys, and docs/internals/deliveries.md has a diagram.
--
--   lock    locks cursors in the offered order, until they can fill the pops
--   plan    decides how many messages each key delivers, and from which runs
--   read    finds the segments of those messages
--   fill    divides them among the pops
--   write   stores the leases and the cursors; see functions/cursor/grant.sql
--   report  gives each reached candidate a verdict
--
-- A round ends with all its changes written. Rare work stands behind an IF, because PL/pgSQL prepares only the
-- branches that it takes.

-- Adds to the result, and updates the pops and the totals of the round. o_reported are the pops that get a verdict, and
-- o_reached is the number of keys that it has reached.
CREATE OR REPLACE FUNCTION queen._claim_round(
    q queen.queues, INOUT r queen.claim_round_v2, INOUT p_pops queen.pop_v2[],
    INOUT p_result queen.pop_result, OUT o_reported integer[], OUT o_reached integer)
LANGUAGE plpgsql AS $$
DECLARE
    v_pop    queen.pop_v2 := p_pops[r.visitors[1]];
    v_wanted integer := least(greatest(v_pop.messages, 1), r.allowed, 1000000);
    v_keys   queen.reached_key[];
    v_kept   integer;
    v_claims queen.granted[];
    v_plan   record;
    v_read   record;
    v_filled  record;
    v_found  record;
BEGIN
    LOOP  -- again after removing messages that cannot be delivered
        v_keys := queen._lock_keys(q, r, v_pop, v_wanted);
        v_kept := CASE WHEN r.spreads AND 0 > ANY (r.counts) THEN queen._kept_counts(v_keys) ELSE 0 END;
        v_plan := queen._plan_runs(q, r, v_keys, v_wanted - v_kept);
        v_read := queen._read_parts(q, r, v_plan.o_runs);
        IF v_read.o_missing THEN
            PERFORM queen._skip_missing(r, v_keys, v_plan.o_runs);
            CONTINUE;
        END IF;
        v_filled := queen._fill_pops(q, v_read.o_parts, r, p_pops);
        v_claims := v_filled.o_claims;
        EXIT WHEN NOT v_plan.o_tracked OR v_claims IS NULL;
        v_found := queen._with_jobs(q, v_claims, p_pops, r.at);
        v_claims := v_found.p_claims;
        EXIT WHEN NOT v_found.o_withdrawn;
    END LOOP;

    IF v_claims IS NOT NULL THEN
        PERFORM queen._write_claims(q, r, v_keys, v_claims, p_pops, v_plan.o_stored);
    END IF;
    IF v_plan.o_stale THEN
        PERFORM queen._refresh_deadlines(r, v_keys);
    END IF;
    IF v_plan.o_charged THEN
        PERFORM queen._charge_keys(r, v_keys, v_claims);
    END IF;

    r := v_filled.r;
    p_pops := v_filled.p_pops;
    IF v_kept > 0 THEN  -- a further round would give the kept messages to other keys
        v_pop := p_pops[r.visitors[1]];
        v_pop.messages := 0;
        p_pops[r.visitors[1]] := v_pop;
    END IF;
    v_found := queen._report(q, r, v_keys, v_plan.o_quotas, v_filled.o_taken, p_pops);
    p_result.verdicts := p_result.verdicts || v_found.o_verdicts;
    p_result.claims := p_result.claims || v_claims;
    o_reported := v_found.o_reported;
    o_reached := cardinality(v_keys);
END $$;

-- Adds its tracked jobs to each claim, and completes those that were taken with auto-ack. With o_withdrawn, it has
-- instead removed a message that must not be delivered: its job is cancelled, has left it before a seek, or waits
-- for a predecessor.
CREATE OR REPLACE FUNCTION queen._with_jobs(
    q queen.queues, INOUT p_claims queen.granted[], p_pops queen.pop_v2[], p_now timestamptz, OUT o_withdrawn boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_at    record;
    v_claim queen.granted;
    v_run   queen.log_runs;
BEGIN
    o_withdrawn := false;
    FOR v_at IN
        SELECT c.ordinality AS n, j.*
        FROM unnest(p_claims) WITH ORDINALITY c,
             LATERAL (SELECT array_agg(j.claimed) FILTER (WHERE (j.claimed).id IS NOT NULL) AS jobs, count(*),
                             min(j."offset") FILTER (WHERE j.outcome = 'cancelled') AS cancelled,
                             bool_or(j.follows) AS follows
                      FROM queen._jobs_in(c.partition_id, c.offsets) j) j
    LOOP
        v_claim := p_claims[v_at.n];
        IF v_at.count < v_claim.messages THEN
            v_at.cancelled := least(v_at.cancelled, (
                SELECT min(w.pos) FROM queen._moved_among(v_claim.partition_id, v_claim.offsets) w));
        END IF;
        IF v_at.cancelled IS NOT NULL THEN
            PERFORM queen._drop_cancelled(queen._opened(c, q.ordering = 'none'), q, v_at.cancelled, p_now)
            FROM queen._locked_cursor(v_claim.partition_id, queen._queue_mode()) c;
            o_withdrawn := true;
        ELSIF v_at.follows THEN
            o_withdrawn := queen._hide_successors(q, v_claim.partition_id, v_claim.offsets, p_now) OR o_withdrawn;
        END IF;
        v_claim.jobs := v_at.jobs;
        p_claims[v_at.n] := v_claim;
    END LOOP;
    FOREACH v_claim IN ARRAY p_claims LOOP
        CONTINUE WHEN o_withdrawn OR v_claim.jobs IS NULL OR queen._is_lease(v_claim, p_pops);
        v_run.partition_id := v_claim.partition_id;
        v_run.attempts := v_claim.attempt;
        PERFORM queen._finish_jobs(v_run, v_claim.offsets, 'completed', NULL, NULL);
    END LOOP;
END $$;
