-- The acks and lease extensions of many consumers in one statement.
--
-- The arrays are parallel, and each result row has the position of its input, from 1. A statement
-- that consumers share never waits. It returns no row for an input whose cursor is locked, and the
-- broker sends that input again on its own. The one exception is _ack_shared_cursors.

-- Whether the messages from p_first to p_last are unacknowledged and were delivered under the live
-- lease p_worker. A conflated batch delivered only its last message.
CREATE OR REPLACE FUNCTION queen._holds_run(
    p_cursor queen.log_consumers, p_worker text, p_first bigint, p_last bigint, p_now timestamptz)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_cursor.worker_id = p_worker AND p_cursor.lease_expires_at > p_now
           AND p_cursor.committed < p_first AND p_last <= p_cursor.batch_end
           AND (NOT p_cursor.lease_conflated OR p_first = p_cursor.batch_end)
$$;

-- The cursor's `implied` after the run from p_first to p_last, as _ack computes it. The messages from
-- p_open up to the run become implied.
CREATE OR REPLACE FUNCTION queen._implied_after_run(
    p_cursor queen.log_consumers, p_open bigint, p_first bigint, p_last bigint, p_once boolean)
RETURNS int8multirange
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_kept int8multirange := p_cursor.implied - int8multirange(int8range(p_first, p_last, '[]'));
    v_own  boolean := p_cursor.implied_lease = p_cursor.worker_id;
BEGIN
    IF p_last = p_cursor.batch_end AND NOT p_once AND (p_open < p_first OR v_own) THEN
        RETURN int8multirange();
    ELSIF p_open >= p_first THEN
        RETURN v_kept;
    END IF;
    RETURN int8multirange(int8range(p_open, p_first)) + CASE WHEN v_own THEN v_kept ELSE '{}' END
           - int8multirange(int8range(NULL, p_last - queen._ack_reach(), '(]'));
END $$;

-- Completes runs of consecutive messages. For each, it has the effect of _ack with a `completed` ack
-- of every offset from p_firsts to p_lasts. p_once is that of _ack.
--
-- It skips a run unless _holds_run is true and the partition is the tenant's, and it applies at most one
-- run to a cursor. The broker then calls log_ack_v1, which reports the reason for each message.
CREATE OR REPLACE FUNCTION queen.log_complete_v1(
    p_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[], p_firsts bigint[],
    p_lasts bigint[], p_once boolean DEFAULT false, p_now timestamptz DEFAULT NULL)
RETURNS TABLE (n integer, queue text, partition text, completed bigint, conflated bigint,
               released boolean, covered boolean, freed boolean)
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET enable_memoize = off AS $$
BEGIN
    p_now := coalesce(p_now, queen._clock());
    RETURN QUERY
    UPDATE queen.log_consumers c SET
        committed = a.last,
        total_consumed = c.total_consumed + a.last - c.committed - a.conflated,
        worker_id = CASE WHEN a.goes_on THEN c.worker_id END,
        lease_expires_at = CASE WHEN a.goes_on THEN c.lease_expires_at END,
        lease_acquired_at = CASE WHEN a.goes_on THEN c.lease_acquired_at END,
        batch_end = CASE WHEN a.goes_on THEN c.batch_end END,
        attempt_offset = CASE WHEN a.goes_on THEN a.last + 1 END,
        attempt_count = CASE WHEN a.goes_on THEN c.attempt_count ELSE 0 END,
        prior_attempt_offset = NULL, prior_attempt_count = 0,
        batch_retry_count = CASE WHEN a.fresh THEN 0 ELSE c.batch_retry_count END,
        retry_offset = CASE WHEN NOT a.fresh THEN c.retry_offset END,
        implied = CASE WHEN a.open < a.first OR NOT isempty(c.implied)
                       THEN queen._implied_after_run(c, a.open, a.first, a.last, p_once)
                       ELSE c.implied END,
        implied_lease = CASE WHEN a.open < a.first THEN c.worker_id ELSE c.implied_lease END
    FROM (SELECT i, p_firsts[i] AS first, p_lasts[i] AS last, q.name::text AS queue,
                 p.name AS partition, k.*
          FROM generate_subscripts(p_pids, 1) i,
               LATERAL (SELECT p.queue_id, p.name, p.log_start FROM queen.log_partitions p
                        WHERE p.id BETWEEN p_pids[i] AND p_pids[i] ORDER BY p.id DESC LIMIT 1) p,
               LATERAL (SELECT q.tenant_id, q.name FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q,
               LATERAL (SELECT k.ctid AS tid, p_lasts[i] < k.batch_end AS goes_on,
                               p_lasts[i] >= least(k.batch_end, k.retry_offset) AS fresh,
                               CASE WHEN k.lease_conflated THEN k.batch_end
                                    ELSE greatest(k.committed + 1, p.log_start) END AS open,
                               CASE WHEN k.lease_conflated THEN k.batch_end - k.committed - 1
                                    ELSE 0 END AS conflated
                        FROM queen.log_consumers k
                        WHERE q.tenant_id = p_tenants[i] AND k.partition_id = p_pids[i]
                          AND k.consumer_group BETWEEN p_groups[i] AND p_groups[i]
                          AND queen._holds_run(k, p_workers[i], p_firsts[i], p_lasts[i], p_now)
                        ORDER BY k.consumer_group DESC LIMIT 1
                        FOR UPDATE SKIP LOCKED) k
          OFFSET 0) a
    WHERE c.ctid = a.tid
    RETURNING a.i, a.queue, a.partition, greatest(a.last - a.open + 1, 0), a.conflated,
              NOT a.goes_on, NOT a.goes_on, false;
END $$;

-- Locks a cursor unless that needs a wait. Also returns true if there is no such cursor.
CREATE OR REPLACE FUNCTION queen._lock_cursor_now(p_pid uuid, p_group text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
    ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED;
    IF FOUND THEN
        RETURN true;
    END IF;
    RETURN NOT EXISTS (SELECT FROM queen._cursor(p_pid, p_group));
END $$;

-- Calls _ack for each cursor in turn. The first five arrays have an element for each cursor, and the
-- next five one for each ack. The acks of cursor i end at position p_ends[i].
--
-- Without p_wait, it also skips acks without a lease on a cursor that nobody holds, because the
-- search for their messages is not bounded.
CREATE OR REPLACE FUNCTION queen.log_ack_v1(
    p_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[], p_ends integer[],
    p_hashes bytea[], p_offsets bigint[], p_statuses text[], p_errors text[], p_delays integer[],
    p_wait boolean, p_messages queen.failed_message[] DEFAULT '{}', p_final boolean DEFAULT false)
RETURNS TABLE (n integer, queue text, partition text, completed bigint, conflated bigint,
               released boolean, covered boolean, freed boolean, error text, outcomes text[],
               wanted bigint[])
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_from integer;
    v_to   integer;
    v_ack  record;
    v_done boolean[] := '{}';
BEGIN
    IF cardinality(p_pids) > 1 THEN
        FOR n, queue, partition, completed, conflated, released, covered, freed, error, outcomes, wanted IN
            SELECT * FROM queen._ack_shared_cursors(p_tenants, p_pids, p_groups, p_workers, p_ends,
                                                    p_hashes, p_offsets, p_statuses, p_errors, p_delays)
        LOOP
            v_done[n] := true;
            RETURN NEXT;
        END LOOP;
    END IF;
    FOR i IN 1..cardinality(p_pids) LOOP
        CONTINUE WHEN v_done[i];
        v_from := coalesce(p_ends[i - 1], 0) + 1;
        v_to := p_ends[i];
        IF NOT p_wait THEN
            IF p_workers[i] = '' AND array_position(p_offsets[v_from:v_to], NULL) IS NOT NULL THEN
                CONTINUE WHEN NOT EXISTS (SELECT FROM queen._cursor(p_pids[i], p_groups[i]) c
                                          WHERE c.worker_id <> '' AND c.lease_expires_at > queen._clock());
            END IF;
            -- Another tenant's cursor is not locked, and _ack rejects its acks.
            CONTINUE WHEN EXISTS (SELECT FROM queen._partition_names(p_pids[i]) p
                                  WHERE CASE WHEN p.tenant_id = p_tenants[i]
                                             THEN NOT queen._lock_cursor_now(p_pids[i], p_groups[i]) END);
        END IF;
        v_ack := queen._ack(p_tenants[i], p_pids[i], p_groups[i], p_workers[i], p_hashes[v_from:v_to],
                            p_offsets[v_from:v_to], p_statuses[v_from:v_to], p_errors[v_from:v_to],
                            p_messages, p_final, false, p_delays[v_from:v_to]);
        n := i;
        queue := coalesce(v_ack.queue, '');
        partition := coalesce(v_ack.partition, '');
        completed := coalesce(v_ack.completed, 0);
        conflated := coalesce(v_ack.conflated, 0);
        released := v_ack.released IS TRUE;
        covered := v_ack.covered IS TRUE;
        freed := v_ack.freed IS TRUE;
        error := v_ack.error;
        outcomes := v_ack.outcomes;
        wanted := v_ack.wanted;
        RETURN NEXT;
    END LOOP;
END $$;

-- Calls _renew_lease for each lease. Without p_wait, it skips a lease if any of its cursors is locked.
CREATE OR REPLACE FUNCTION queen.log_renew_leases_v1(
    p_tenants uuid[], p_workers text[], p_seconds integer[], p_wait boolean)
RETURNS TABLE (n integer, renewed integer, expires_at timestamptz)
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
BEGIN
    FOR i IN 1..cardinality(p_workers) LOOP
        CONTINUE WHEN NOT p_wait AND (
            SELECT bool_and(queen._lock_cursor_now(l.partition_id, l.consumer_group))
            FROM queen._leased_cursors(p_tenants[i], p_workers[i], queen._clock()) l) IS FALSE;
        RETURN QUERY SELECT i, r.* FROM queen._renew_lease(p_tenants[i], p_workers[i], p_seconds[i], NULL) r;
    END LOOP;
END $$;
