-- The claim. It decides which offsets a pop receives and writes the lease.
--
-- Every pop ends in log_claim_v1, unless functions/consume has a shortcut for it. Pops differ only in
-- who picks the candidate partitions: the client, a candidate source, or the scans of functions/pop/scan.sql.
--
-- A claim never waits for another transaction. It skips a cursor that is locked, and it locks only
-- the cursors that it reaches. The one exception is in functions/deliveries/claim.sql. Assumes
-- READ COMMITTED.

-- The length of a lease: what the pop asks for, else the queue's setting, else a minute.
CREATE OR REPLACE FUNCTION queen._lease_seconds(p_asked integer, p_queue integer) RETURNS integer
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT coalesce(nullif(greatest(p_asked, 0), 0), nullif(greatest(p_queue, 0), 0), 60)
$$;

-- The time that lies p_seconds back, for delay and window; without one everything is older.
CREATE OR REPLACE FUNCTION queen._older(p_now timestamptz, p_seconds integer) RETURNS timestamptz
LANGUAGE sql STABLE PARALLEL SAFE AS $$
    SELECT CASE WHEN p_seconds > 0 THEN p_now - make_interval(secs => p_seconds)
                ELSE 'infinity' END
$$;

-- What a claim needs to know about a candidate. Always returns one row. `pending` is false while the
-- queue is paused or its window holds the partition back, and `due` is the newest timestamp that its
-- delay lets through. A registered group keeps the conflation setting that it was registered with.
--
-- `individual` partitions are claimed by functions/deliveries/claim.sql. A conflating group gets one
-- message at a time anyway, so it stays cumulative. `restricted` is for functions/pop/restricted.sql.
CREATE OR REPLACE FUNCTION queen._claim_target(
    p_tenant uuid, p_queue text, p_partition text, p_group text, p_conflate boolean,
    p_skip_window boolean, p_now timestamptz)
RETURNS TABLE (queue_id uuid, lease_time integer, delay_s integer, window_s integer,
               min_wait_ms integer, due timestamptz, registered boolean, conflates boolean, id uuid,
               last_offset bigint, log_start bigint, cursor_row tid, held_until timestamptz,
               pending boolean, individual boolean, unordered boolean, shared boolean,
               undelivered boolean, restricted boolean, lifetime integer)
LANGUAGE sql STABLE AS $$
    SELECT q.id, q.lease_time, q.delayed_processing, q.window_buffer, q.min_pop_wait_time,
           queen._older(p_now, q.delayed_processing), q.conflation IS NOT NULL,
           coalesce(q.conflation, queen._conflates(p_group, p_conflate)),
           p.id, p.last_offset, p.log_start, c.tid,
           CASE WHEN c.worker_id IS NOT NULL AND c.lease_expires_at >= p_now
                THEN c.lease_expires_at END,
           p.id IS NOT NULL AND (c.tid IS NULL OR c.committed < p.last_offset) AND NOT q.paused
               AND (p_skip_window OR p.newest_at IS NULL
                    OR p.newest_at <= queen._older(p_now, q.window_buffer)),
           c.delivered_to IS NOT NULL OR q.ack_mode = 'individual'
               AND NOT coalesce(q.conflation, queen._conflates(p_group, p_conflate)),
           q.ordering = 'none', c.shared IS TRUE, c.delivered_to < p.last_offset, q.restricted, q.lifetime
    FROM (SELECT) one
    LEFT JOIN (SELECT q.id, q.lease_time, q.delayed_processing, q.window_buffer, q.min_pop_wait_time,
                      q.paused, q.ack_mode, q.ordering, queen._lifetime(q) AS lifetime,
                      q.max_deliveries > 0 OR q.has_group_segments AS restricted,
                      (SELECT m.conflation FROM queen.consumer_groups_metadata m
                       WHERE m.queue_id = q.id AND m.consumer_group = p_group LIMIT 1)
               FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue LIMIT 1) q ON true
    LEFT JOIN LATERAL queen._partition_by_name(q.id, p_partition) p ON true
    LEFT JOIN LATERAL queen._cursor(p.id, p_group) c ON true
    OFFSET 0
$$;

-- The uncompressed size of a segment, from its zstd frame header (RFC 8878, section 3.1.1.1). Brokers
-- of every release write the size there. A blob without it counts with its stored size.
CREATE OR REPLACE FUNCTION queen._uncompressed_size(p_blob bytea) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_head bytea := substring(p_blob FOR 10);
    v_at   integer;
BEGIN
    IF octet_length(v_head) < 10 OR substring(v_head FOR 4) <> '\x28b52ffd' THEN
        RETURN octet_length(p_blob);
    END IF;
    v_at := 6 - (get_byte(v_head, 4) >> 5 & 1);  -- a window descriptor may come first
    RETURN CASE get_byte(v_head, 4) >> 6
        WHEN 0 THEN CASE v_at WHEN 5 THEN get_byte(v_head, 5) ELSE octet_length(p_blob) END
        WHEN 1 THEN 256 + get_byte(v_head, v_at) + (get_byte(v_head, v_at + 1) << 8)
        ELSE get_byte(v_head, v_at) + (get_byte(v_head, v_at + 1) << 8)
             + (get_byte(v_head, v_at + 2) << 16) + (get_byte(v_head, v_at + 3)::bigint << 24) END;
END $$;

-- The last offset up to which the messages from p_first on have distinct transaction ids.
CREATE OR REPLACE FUNCTION queen._distinct_until(p_pid uuid, p_first bigint, p_last bigint)
RETURNS bigint
LANGUAGE plpgsql STABLE SET enable_sort = on AS $$
BEGIN
    RETURN (SELECT coalesce(min(r.pos) - 1, p_last)
            FROM (SELECT h.pos, row_number() OVER (PARTITION BY h.hash ORDER BY h.pos) AS occurrence
                  FROM queen._hashes_between(p_pid, p_first, p_last) h) r
            WHERE r.occurrence = 2);
END $$;

-- The batch that starts at offset p_start in the segment at p_base: at most p_messages messages, in
-- segments that are due by p_due and that fit in p_bytes when uncompressed. With p_at_least_one, a
-- first segment that is too large gives a proportional share of its messages. All columns but
-- `bytes` are null if nothing fits; `bytes` includes the segments that did not fit.
--
-- With p_distinct the batch ends before a repeated transaction id, so that an ack by id names one
-- message. The ids are compared only if deduplication has not shown them to differ.
CREATE OR REPLACE FUNCTION queen._batch(
    p_pid uuid, p_base bigint, p_start bigint, p_due timestamptz, p_messages integer,
    p_bytes bigint, p_at_least_one boolean, p_distinct boolean)
RETURNS TABLE (batch_end bigint, messages integer, bytes bigint)
LANGUAGE sql STABLE AS $$
    SELECT e.last, (b.messages - (b.last - e.last))::integer, b.bytes
    FROM (SELECT max(t.first + t.count - 1) AS last, sum(t.count) AS messages, max(t.total) AS bytes,
                 bool_or(t.distinct_since IS NULL) OR min(t.created_at)
                     < max(t.distinct_since) FILTER (WHERE t.first > p_start) AS unchecked
          FROM (SELECT s.first, s.total, s.created_at, s.distinct_since,
                       CASE WHEN s.total <= p_bytes THEN s.last - s.first + 1
                            WHEN p_at_least_one AND s.first = p_start
                            THEN least(s.last - s.first + 1, greatest(s.frames * p_bytes / s.total, 1))
                       END AS count
                FROM (SELECT greatest(g.base_offset, p_start) AS first,
                             least(g.end_offset, p_start + p_messages - 1) AS last,
                             g.end_offset - g.base_offset + 1 AS frames, g.created_at, g.distinct_since,
                             sum(least(queen._uncompressed_size(g.blob), 2147483647)::integer)
                                 OVER (ORDER BY g.base_offset ROWS UNBOUNDED PRECEDING) AS total
                      FROM queen.log_segments g
                      WHERE g.partition_id = p_pid AND g.base_offset >= p_base
                        AND g.base_offset < p_start + p_messages AND g.created_at <= p_due) s
                OFFSET 0) t) b,
         LATERAL (SELECT CASE WHEN p_distinct AND b.unchecked AND b.messages > 1
                              THEN queen._distinct_until(p_pid, p_start, b.last)
                              ELSE b.last END AS last
                  OFFSET 0) e
$$;

-- Creates and locks a missing cursor. Returns no row if that would mean waiting.
CREATE OR REPLACE FUNCTION queen._lock_new_cursor(
    p_qid uuid, p_pid uuid, p_group text, p_sub_mode text, p_sub_from text, p_now timestamptz)
RETURNS TABLE (tid tid, committed bigint, attempt_offset bigint)
LANGUAGE plpgsql ROWS 1 AS $$
DECLARE
    v_sub record := queen._subscription(p_sub_mode, p_sub_from);
BEGIN
    IF queen._create_cursor(p_qid, p_pid, p_group, v_sub.mode, v_sub.at) THEN
        RETURN QUERY
        SELECT k.ctid, k.committed, k.attempt_offset FROM queen.log_consumers k
        WHERE k.partition_id = p_pid AND k.consumer_group = p_group AND k.delivered_to IS NULL
          AND (k.worker_id IS NOT NULL AND k.lease_expires_at >= p_now) IS NOT TRUE
        FOR UPDATE SKIP LOCKED;
    END IF;
END $$;

-- A segment's blob, or an empty one if the broker has it. p_cached lists the broker's copies, with 32 bytes
-- for each. The time tells a segment from one that had its offsets before a failover or a restore.
CREATE OR REPLACE FUNCTION queen._blob_to_send(
    p_pid uuid, p_base bigint, p_at timestamptz, p_blob bytea, p_cached bytea)
RETURNS bytea
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_cached <> ''
                     AND position(uuid_send(p_pid) || int8send(p_base) || timestamptz_send(p_at) IN p_cached) > 0
                THEN '' ELSE p_blob END
$$;

-- The segments that hold a claimed batch. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._claimed_segments(c queen.claim, p_cached bytea)
RETURNS TABLE (bases bigint[], ends bigint[], times timestamptz[], blobs bytea[])
LANGUAGE sql STABLE AS $$
    SELECT array_agg(g.base_offset), array_agg(g.end_offset), array_agg(g.created_at),
           array_agg(queen._blob_to_send(g.partition_id, g.base_offset, g.created_at, g.blob, p_cached))
    FROM (SELECT * FROM queen.log_segments g
          WHERE g.partition_id = c.partition_id AND g.base_offset BETWEEN c.base_offset AND c.batch_end
            AND g.end_offset >= c.batch_start  -- it may just have been split
          ORDER BY g.base_offset) g
$$;

-- Writes the decisions of log_claim_v1 and returns them with their segments. If two pops took the
-- same cursor, the update applies to one of them, and the other gets no row for that candidate.
CREATE OR REPLACE FUNCTION queen._apply_claims(
    p_claims queen.claim[], p_workers text[], p_auto_ack boolean[], p_now timestamptz,
    p_cached bytea DEFAULT '')
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY
    WITH leased AS (
        UPDATE queen.log_consumers k SET
            worker_id = p_workers[c.pop], lease_acquired_at = p_now,
            lease_expires_at = p_now + c.lease_ms * interval '1 ms',
            batch_end = c.batch_end, lease_conflated = c.conflates,
            prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
            attempt_offset = c.batch_start,
            attempt_count = CASE WHEN k.attempt_offset = c.batch_start
                                 THEN k.attempt_count + 1 ELSE 1 END
        FROM unnest(p_claims) c
        WHERE c.verdict = 'took' AND NOT p_auto_ack[c.pop] AND k.ctid = c.cursor_row
          -- Retention may have deleted the batch just before the cursor was locked.
          AND EXISTS (SELECT FROM queen.log_segments g
                      WHERE g.partition_id = c.partition_id AND g.base_offset = c.base_offset OFFSET 0)
        RETURNING c, k.attempt_count, k.worker_id, k.partition_id, k.consumer_group),
    indexed AS (
        INSERT INTO queen.log_leases
        SELECT l.worker_id, l.partition_id, l.consumer_group FROM leased l),
    consumed AS (
        UPDATE queen.log_consumers k SET
            committed = c.batch_end, total_consumed = k.total_consumed + c.messages,
            worker_id = NULL, lease_acquired_at = NULL, lease_expires_at = NULL, batch_end = NULL
        FROM unnest(p_claims) c
        WHERE c.verdict = 'took' AND p_auto_ack[c.pop] AND k.ctid = c.cursor_row
        RETURNING c)
    SELECT t.c, t.attempt_count, s.*
    FROM (SELECT l.c, l.attempt_count FROM leased l
          UNION ALL SELECT a.c, 1 FROM consumed a
          UNION ALL SELECT c, NULL FROM unnest(p_claims) c WHERE c.verdict <> 'took') t,
         queen._claimed_segments(t.c, p_cached) s;
END $$;

-- Claims messages for a batch of pops. p_queues and p_partitions list the candidates of all pops,
-- those of pop i ending at p_ends[i]. The other arrays have one element for each pop.
--
-- A pop visits its candidates in order until it has p_messages messages, p_max_partitions
-- partitions or p_bytes uncompressed bytes. Each step of the recursion visits the next candidate of
-- every pop. Returns one row for each visited candidate, in no particular order:
--
--   took    the pop has a lease on the batch or, with auto-ack, has consumed it
--   leased  another consumer holds the partition; a cursor that is merely locked counts for 250 ms
--   empty   nothing is pending, or the queue's delay or window holds it back
--
-- A pop without any row was not served and should be sent again: another pop of the batch took its
-- partition, or the result was large enough already.
--
-- p_extended says that the broker also knows the verdicts of functions/deliveries/claim.sql. Without
-- it, a partition that is delivered individually is `empty`, and maxDeliveries does not apply. A pop
-- that has taken a cumulative batch ends at such a partition.
CREATE OR REPLACE FUNCTION queen.log_claim_v1(
    p_queues text[], p_partitions text[], p_ends integer[], p_tenants uuid[], p_groups text[],
    p_workers text[], p_messages integer[], p_max_partitions integer[], p_bytes bigint[],
    p_lease_s integer[], p_auto_ack boolean[], p_sub_modes text[], p_sub_from text[],
    p_conflate boolean[], p_skip_window boolean[], p_extended boolean DEFAULT false,
    p_cached bytea DEFAULT '')
RETURNS SETOF queen.claim_result
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET enable_memoize = off SET enable_sort = off SET work_mem = '256MB' AS $$
DECLARE
    c_result_bytes CONSTANT bigint := 16 << 20;
    v_now     timestamptz := queen._clock();
    v_claims  queen.claim[];
    v_bytes   bigint;
    v_expired boolean;
    v_individual queen.claim[];
    v_restricted boolean;
BEGIN
    WITH RECURSIVE walk (pop, next, messages, partitions, bytes, claim, restricted) AS (
        SELECT i, coalesce(p_ends[i - 1], 0) + 1, greatest(p_messages[i], 1),
               CASE WHEN p_max_partitions[i] > 0 THEN p_max_partitions[i] ELSE 2147483647 END,
               p_bytes[i], NULL::queen.claim, false
        FROM generate_subscripts(p_ends, 1) i
      UNION ALL
        SELECT w.pop, w.next + 1,
               CASE WHEN t.individual AND t.pending AND p_extended THEN 0
                    ELSE w.messages - coalesce(b.messages, 0) END,
               w.partitions - (b.messages IS NOT NULL)::integer, w.bytes - coalesce(b.bytes, 0),
               ROW(w.pop, w.next, p_queues[w.next], p_partitions[w.next], t.id,
                   CASE WHEN b.messages > 0 THEN 'took'
                        WHEN b.bytes > 0 THEN NULL  -- it does not fit, which ends the pop
                        WHEN t.individual AND t.pending THEN CASE
                            WHEN NOT p_extended THEN 'empty'
                            WHEN w.bytes = p_bytes[w.pop] THEN 'individual' END
                        WHEN t.held_until IS NOT NULL OR t.pending AND k.tid IS NULL THEN 'leased'
                        ELSE 'empty' END,
                   CASE WHEN b.messages > 0
                        THEN queen._lease_seconds(p_lease_s[w.pop], t.lease_time) * 1000::bigint
                        ELSE coalesce(ceil(extract(epoch FROM t.held_until - v_now) * 1000)::bigint,
                                      250) END,
                   t.last_offset, h.start, b.batch_end, t.registered, t.conflates,
                   coalesce(t.conflates <> p_conflate[w.pop], false), t.delay_s, t.window_s,
                   t.min_wait_ms, k.tid, h.base_offset, b.messages,
                   coalesce(b.bytes, 0))::queen.claim,
               t.restricted
        FROM walk w
        -- Read the queue, the partition and the cursor, without locks.
        CROSS JOIN LATERAL queen._claim_target(
            p_tenants[w.pop], p_queues[w.next], p_partitions[w.next], p_groups[w.pop],
            p_conflate[w.pop], p_skip_window[w.pop], v_now) t
        -- Lock the cursor. Only a missing one is inserted: inserts make pops wait for each other.
        LEFT JOIN LATERAL (
            SELECT * FROM (SELECT k.ctid AS tid, k.committed, k.attempt_offset FROM queen.log_consumers k
                           WHERE t.pending AND t.held_until IS NULL AND k.ctid = t.cursor_row
                             AND NOT t.individual AND k.delivered_to IS NULL
                             AND (k.worker_id IS NOT NULL AND k.lease_expires_at >= v_now) IS NOT TRUE
                           FOR UPDATE SKIP LOCKED) existing
            UNION ALL
            SELECT * FROM queen._lock_new_cursor(t.queue_id, t.id, p_groups[w.pop],
                                                 p_sub_modes[w.pop], p_sub_from[w.pop], v_now)
            WHERE t.pending AND t.cursor_row IS NULL AND NOT t.individual
            LIMIT 1) k ON true
        -- Find the start of the batch. A conflating group starts at the newest message that is due,
        -- and a redelivery after the messages that have expired.
        LEFT JOIN LATERAL (
            SELECT s.base_offset, greatest(s.base_offset, f.wanted) AS start
            FROM (SELECT greatest(k.committed + 1, CASE
                      WHEN t.conflates AND t.due = 'infinity' THEN t.last_offset
                      WHEN t.conflates THEN queen._offset_until(
                          t.id, t.due, greatest(k.committed, t.log_start - 1), t.last_offset) END, CASE
                      WHEN t.lifetime > 0 AND k.attempt_offset > k.committed THEN 1 + queen._expired_until(
                          t.id, t.lifetime, greatest(k.committed, t.log_start - 1), t.last_offset, v_now) END)
                      AS wanted
                  WHERE k.committed < t.last_offset OFFSET 0) f,
                 queen._next_segment(t.id, f.wanted) s
            OFFSET 0) h ON true
        CROSS JOIN LATERAL queen._batch(
            t.id, h.base_offset, h.start, t.due, CASE WHEN t.conflates THEN 1 ELSE w.messages END,
            w.bytes, w.bytes = p_bytes[w.pop], NOT p_auto_ack[w.pop]) b
        WHERE w.next <= p_ends[w.pop] AND w.messages > 0 AND w.partitions > 0 AND w.bytes > 0)
    SELECT array_agg(w.claim) FILTER (WHERE (w.claim).verdict <> 'individual'),
           array_agg(w.claim) FILTER (WHERE (w.claim).verdict = 'individual'),
           bool_or(w.restricted), sum((w.claim).bytes),
           bool_or((w.claim).cursor_row IS NOT NULL AND (w.claim).base_offset IS NULL)
    INTO v_claims, v_individual, v_restricted, v_bytes, v_expired
    FROM walk w WHERE (w.claim).verdict IS NOT NULL;

    -- Where retention has deleted every pending message, move the cursor to the end.
    IF v_expired THEN
        UPDATE queen.log_consumers k SET committed = c.last_offset
        FROM unnest(v_claims) c
        WHERE c.base_offset IS NULL AND k.ctid = c.cursor_row AND k.committed < c.last_offset;
    END IF;
    IF v_bytes > c_result_bytes THEN
        v_claims := ARRAY(
            SELECT s.c
            FROM (SELECT c, sum(c.bytes) OVER (ORDER BY c.pop RANGE BETWEEN UNBOUNDED PRECEDING
                                                                        AND 1 PRECEDING) AS before
                  FROM unnest(v_claims) c) s
            WHERE coalesce(s.before, 0) < c_result_bytes);
    END IF;
    IF v_restricted AND v_claims IS NOT NULL THEN
        RETURN QUERY SELECT * FROM queen._apply_restricted_claims(v_claims, p_tenants, p_workers,
                                                                  p_auto_ack, p_extended, v_now);
    ELSIF v_claims IS NOT NULL THEN
        RETURN QUERY SELECT * FROM queen._apply_claims(v_claims, p_workers, p_auto_ack, v_now, p_cached);
    END IF;
    IF v_individual IS NOT NULL THEN
        RETURN QUERY SELECT * FROM queen._claim_individually(
            v_individual, p_queues, p_partitions, p_ends, p_tenants, p_groups, p_workers, p_messages,
            p_max_partitions, p_bytes, p_lease_s, p_auto_ack, p_sub_modes, p_sub_from, p_conflate,
            p_skip_window, c_result_bytes - v_bytes, p_cached);
    END IF;
END $$;
