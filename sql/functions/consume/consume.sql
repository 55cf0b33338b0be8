-- The statement of the common ack and the common pop. Waiting acks and pops share it, and so its commit.
--
-- It completes the runs as log_complete_v1 does, and then serves the pops as log_claim_v1 does. Most of that
-- function's cost is the start of its large plan, so a pop that needs a single segment of its first
-- candidate takes a shortcut. A shortcut gives the same result, and leaves every other case to log_claim_v1.
--
-- The verdict of an ack's row is `released` if the lease has ended, and otherwise `acked`. p_shared says
-- that the cursors are expected to have `ordering: none`. p_cached is explained at _blob_to_send.
CREATE OR REPLACE FUNCTION queen.log_consume_v1(
    p_run_tenants uuid[], p_run_pids uuid[], p_run_groups text[], p_run_workers text[], p_firsts bigint[],
    p_lasts bigint[],
    p_queues text[], p_partitions text[], p_ends integer[], p_tenants uuid[], p_groups text[],
    p_workers text[], p_messages integer[], p_max_partitions integer[], p_bytes bigint[],
    p_lease_s integer[], p_auto_ack boolean[], p_sub_modes text[], p_sub_from text[],
    p_conflate boolean[], p_skip_window boolean[], p_shared boolean, p_cached bytea)
RETURNS SETOF queen.consume_result
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET jit = off AS $$
DECLARE
    v_left  integer := cardinality(p_ends);
    v_first integer;
    v_pops  integer[] := '{}';  -- those that may take a shortcut
    v_at    integer[] := '{}';  -- the first candidate of every pop
    v_whole boolean[] := '{}';  -- the pop wants nothing from its other candidates
    v_row   queen.consume_result;
BEGIN
    FOR i IN 1..v_left LOOP
        v_first := coalesce(p_ends[i - 1], 0) + 1;
        v_at[i] := v_first;
        v_whole[i] := v_first = p_ends[i] OR p_max_partitions[i] = 1 OR p_messages[i] = 1;
        IF (v_whole[i] OR p_shared) AND v_first <= p_ends[i] AND p_messages[i] > 0 AND p_bytes[i] > 0
           AND NOT p_auto_ack[i] AND p_conflate[i] IS NOT TRUE THEN
            v_pops := array_append(v_pops, i);
        END IF;
    END LOOP;

    IF p_shared THEN
        FOREACH v_row IN ARRAY queen._consume_shared(
            p_run_tenants, p_run_pids, p_run_groups, p_run_workers, p_firsts, p_lasts, v_pops, v_at, v_whole,
            p_queues, p_partitions, p_ends, p_tenants, p_groups, p_workers, p_messages, p_bytes, p_lease_s,
            p_cached)
        LOOP
            RETURN NEXT v_row;
            CONTINUE WHEN v_row.completed IS NOT NULL;
            p_bytes[v_row.pop] := 0;
            v_left := v_left - 1;
        END LOOP;
    ELSE
        IF cardinality(p_firsts) > 0 THEN
            FOR v_row.pop, v_row.queue, v_row.partition, v_row.verdict, v_row.completed, v_row.conflated IN
                SELECT a.n, a.queue, a.partition, CASE WHEN a.released THEN 'released' ELSE 'acked' END,
                       a.completed, a.conflated
                FROM queen.log_complete_v1(p_run_tenants, p_run_pids, p_run_groups, p_run_workers, p_firsts,
                                           p_lasts) a
            LOOP
                v_row.candidate := 0;
                RETURN NEXT v_row;
            END LOOP;
        END IF;
        IF v_pops <> '{}' THEN
            FOREACH v_row IN ARRAY queen._claim_one_segment(
                v_pops, v_at, p_queues, p_partitions, p_tenants, p_groups, p_workers, p_messages, p_bytes,
                p_lease_s, p_cached)
            LOOP
                RETURN NEXT v_row;
                p_bytes[v_row.pop] := 0;
                v_left := v_left - 1;
            END LOOP;
        END IF;
    END IF;

    -- log_claim_v1 passes over a pop that has no bytes left.
    IF v_left > 0 THEN
        RETURN QUERY
        SELECT (r.claim).pop, (r.claim).candidate, (r.claim).queue, (r.claim).partition,
               (r.claim).partition_id, (r.claim).verdict, (r.claim).lease_ms, (r.claim).last_offset,
               (r.claim).batch_start, (r.claim).batch_end, (r.claim).registered, (r.claim).conflates,
               (r.claim).conflict, (r.claim).delay_s, (r.claim).window_s, (r.claim).min_wait_ms, r.attempt,
               r.bases, r.ends, r.times, r.blobs, NULL::bigint, NULL::bigint
        FROM queen.log_claim_v1(p_queues, p_partitions, p_ends, p_tenants, p_groups, p_workers, p_messages,
                                p_max_partitions, p_bytes, p_lease_s, p_auto_ack, p_sub_modes, p_sub_from,
                                p_conflate, p_skip_window, true, p_cached) r;
    END IF;
END $$;

-- Whether a shortcut may deliver from a segment. The limit on its stored size bounds a statement's result.
CREATE OR REPLACE FUNCTION queen._plain_segment(p_only_group text, p_blob bytea) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_only_group IS NULL AND octet_length(p_blob) <= 66000
$$;

-- Whether the segment that ends at p_end alone holds the batch of p_messages messages from p_first on, as
-- _batch would cut it. p_size is its uncompressed size, or null unless its ids are known to be distinct.
CREATE OR REPLACE FUNCTION queen._holds_batch(
    p_end bigint, p_size bigint, p_first bigint, p_messages integer, p_last_offset bigint, p_bytes bigint)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_end >= least(p_first + p_messages - 1, p_last_offset)
           AND (p_messages = 1 OR p_end = p_first OR p_size <= p_bytes)
$$;

-- The shortcut for cumulative cursors, in queues without a delay, a window or a delivery limit. It
-- leaves out a redelivery that may have expired.
CREATE OR REPLACE FUNCTION queen._claim_one_segment(
    p_pops integer[], p_at integer[], p_queues text[], p_partitions text[], p_tenants uuid[],
    p_groups text[], p_workers text[], p_messages integer[], p_bytes bigint[], p_lease_s integer[],
    p_cached bytea)
RETURNS queen.consume_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_locked  record;
    v_pops    integer[] := '{}';
    v_cursors tid[] := '{}';
    v_lasts   bigint[] := '{}';
    v_lease_s integer[] := '{}';
    v_waits   integer[] := '{}';
    v_row     queen.consume_result;
    v_rows    queen.consume_result[] := '{}';
BEGIN
    FOR v_locked IN
        SELECT i, k.tid, p.last_offset, q.lease_time, q.min_pop_wait_time
        FROM unnest(p_pops) i,
             LATERAL (SELECT q.id, q.lease_time, q.min_pop_wait_time, queen._lifetime(q) AS lifetime
                      FROM queen.queues q
                      WHERE q.tenant_id = p_tenants[i] AND q.name = p_queues[p_at[i]]
                        AND q.ack_mode = 'cumulative' AND NOT (q.paused OR q.has_group_segments)
                        AND q.delayed_processing = 0 AND q.window_buffer = 0 AND q.max_deliveries = 0
                      LIMIT 1) q,
             LATERAL (SELECT FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = q.id AND m.consumer_group = p_groups[i] AND NOT m.conflation
                      LIMIT 1) m,
             queen._partition_by_name(q.id, p_partitions[p_at[i]]) p,
             LATERAL (SELECT k.ctid AS tid FROM queen.log_consumers k
                      WHERE k.partition_id = p.id AND k.consumer_group BETWEEN p_groups[i] AND p_groups[i]
                        AND k.committed < p.last_offset AND k.delivered_to IS NULL
                        AND (q.lifetime > 0 AND k.attempt_offset > k.committed) IS NOT TRUE
                        AND (k.worker_id IS NOT NULL AND k.lease_expires_at >= v_now) IS NOT TRUE
                      ORDER BY k.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) k
    LOOP
        CONTINUE WHEN v_locked.tid = ANY (v_cursors);
        v_pops := array_append(v_pops, v_locked.i);
        v_cursors[v_locked.i] := v_locked.tid;
        v_lasts[v_locked.i] := v_locked.last_offset;
        v_lease_s[v_locked.i] := queen._lease_seconds(p_lease_s[v_locked.i], v_locked.lease_time);
        v_waits[v_locked.i] := v_locked.min_pop_wait_time;
    END LOOP;
    IF v_pops = '{}' THEN
        RETURN v_rows;
    END IF;

    -- A statement of its own, because retention may have deleted a segment before its cursor was locked.
    FOR v_row IN
        WITH leased AS (
            UPDATE queen.log_consumers k SET
                worker_id = p_workers[i], lease_acquired_at = v_now,
                lease_expires_at = v_now + v_lease_s[i] * interval '1 s',
                batch_end = least(k.committed + p_messages[i], g.end_offset), lease_conflated = false,
                prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
                attempt_offset = k.committed + 1,
                attempt_count = CASE WHEN k.attempt_offset = k.committed + 1
                                     THEN k.attempt_count + 1 ELSE 1 END
            FROM unnest(v_pops) i,
                 LATERAL (SELECT c.partition_id, c.committed + 1 AS first FROM queen.log_consumers c
                          WHERE c.ctid = v_cursors[i] OFFSET 0) c,
                 -- An update copies the rows of its subqueries, so a cached blob must not be among them.
                 LATERAL (SELECT g.base_offset, g.end_offset, g.created_at,
                                 queen._blob_to_send(g.partition_id, g.base_offset, g.created_at, g.blob,
                                                     p_cached) AS blob
                          FROM (SELECT * FROM queen.log_segments g
                                WHERE g.partition_id = c.partition_id AND g.base_offset <= c.first
                                ORDER BY g.base_offset DESC LIMIT 1) g
                          WHERE queen._plain_segment(g.only_group, g.blob) AND queen._holds_batch(
                              g.end_offset,
                              CASE WHEN g.distinct_since IS NOT NULL THEN queen._uncompressed_size(g.blob) END,
                              c.first, p_messages[i], v_lasts[i], p_bytes[i])
                          OFFSET 0) g
            WHERE k.ctid = v_cursors[i]
            RETURNING i, k.partition_id, k.attempt_offset, k.batch_end, k.attempt_count, g.base_offset,
                      g.end_offset, g.created_at, g.blob),
        indexed AS (
            INSERT INTO queen.log_leases SELECT p_workers[l.i], l.partition_id, p_groups[l.i] FROM leased l)
        SELECT l.i, p_at[l.i], p_queues[p_at[l.i]], p_partitions[p_at[l.i]], l.partition_id, 'took'::text,
               v_lease_s[l.i] * 1000::bigint, greatest(v_lasts[l.i], l.end_offset), l.attempt_offset,
               l.batch_end, true, false, false, 0, 0, v_waits[l.i], l.attempt_count, ARRAY[l.base_offset],
               ARRAY[l.end_offset], ARRAY[l.created_at], ARRAY[l.blob], NULL::bigint, NULL::bigint
        FROM leased l
    LOOP
        v_rows := array_append(v_rows, v_row);
    END LOOP;
    RETURN v_rows;
END $$;
