-- Appends segments. Pushes, transactions, timers and dead-letter replays all go
-- through log_append_v3.
--
-- An append holds the row locks of its partitions until it commits, and a partition's timestamps never
-- go back. Offset order, commit order and timestamp order are therefore the same. The locks are
-- FOR NO KEY UPDATE, because FOR UPDATE would block the foreign key checks of pops.
-- Lock order: queue creation keys ascending, queues, log_partitions by id, leaves.
-- Errors: 22023 for arguments that do not match (QMULTI, QPUSH, QENCRYPT), 55P03 when a lock is not
-- granted in time, 40001 when a partition was deleted meanwhile (QVANISHED; a retry creates it), and QFRZ0
-- for a frozen tenant.

-- Creates the partitions of some segments and returns their ids, in input order. With p_wait it locks them, and
-- does not use the ids that the broker has cached. Without, the id is null for a partition that another
-- transaction is creating.
CREATE OR REPLACE FUNCTION queen._open_partitions(p_segments queen.segment_v2[], p_wait boolean) RETURNS uuid[]
LANGUAGE plpgsql AS $$
DECLARE
    v_ids        uuid[] := '{}';
    v_tenants    uuid[];
    v_queues     text[];
    v_partitions text[];
    v_tracked    boolean[];
BEGIN
    FOR i IN 1..cardinality(p_segments) LOOP
        v_ids[i] := CASE WHEN NOT p_wait THEN (p_segments[i]).range_partition END;
    END LOOP;
    IF '00000000-0000-0000-0000-000000000000' <> ALL (v_ids) THEN
        RETURN v_ids;
    END IF;
    FOR i IN 1..cardinality(p_segments) LOOP
        v_tenants[i] := (p_segments[i]).tenant;
        v_queues[i] := (p_segments[i]).queue;
        v_partitions[i] := (p_segments[i]).partition;
    END LOOP;
    v_ids := queen._partition_ids(v_tenants, v_queues, v_partitions, v_ids);
    IF array_position(v_ids, NULL) IS NOT NULL THEN
        v_tracked := ARRAY(SELECT EXISTS (SELECT FROM unnest((p_segments[n]).jobs) f WHERE f.job_id IS NOT NULL)
                           FROM generate_subscripts(p_segments, 1) n);
        IF p_wait THEN
            PERFORM queen._provision(v_tenants, v_queues, v_partitions, true, v_tracked);
        ELSE
            PERFORM queen._try_provision(v_tenants, v_queues, v_partitions, v_tracked);
        END IF;
        v_ids := queen._partition_ids(v_tenants, v_queues, v_partitions, v_ids);
    END IF;
    IF NOT p_wait THEN
        RETURN v_ids;
    END IF;
    PERFORM FROM (SELECT u.id FROM unnest(v_ids) AS u (id) ORDER BY u.id OFFSET 0) w
    WHERE (SELECT p.id FROM queen.log_partitions p
           WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1 FOR NO KEY UPDATE) IS NULL;
    IF FOUND THEN
        RAISE EXCEPTION 'QVANISHED: a partition was deleted' USING ERRCODE = '40001';
    END IF;
    RETURN v_ids;
END $$;

-- Whether a segment's verified range can belong to this partition. After a failover that lost commits, the same
-- offsets hold other messages, even with the same timestamps if the clock was set back.
CREATE OR REPLACE FUNCTION queen._range_applies(s queen.segment_v2, p_pid uuid) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT s.range_partition = p_pid AND coalesce(s.range_server = pg_postmaster_start_time(), true)
$$;

-- Whether that range ends at the partition's last message. The planner inlines this function and the next three.
CREATE OR REPLACE FUNCTION queen._range_at_tip(s queen.segment_v2, p queen.log_partitions) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT queen._range_applies(s, p.id) AND (p.last_offset, p.newest_at) = (s.range_upto, s.range_at)
$$;

-- Whether a segment can be stored without _check_segment: its broker has verified the dedup window, or there is none.
-- p_lowest is that of _lowest_unverified, and p_starts_earlier says that the range starts before the window.
CREATE OR REPLACE FUNCTION queen._needs_no_check(
    s queen.segment_v2, p_encrypted boolean, p_window integer, p_lowest bigint, p_last bigint, p_at_tip boolean,
    p_starts_earlier boolean)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT (p_encrypted <> s.encrypted) IS NOT TRUE
           AND (p_window = 0 OR p_lowest > p_last OR s.verified = -2
                OR p_at_tip AND s.suspects IN ('{}', '{(,0)}') AND (s.range_from < p_lowest OR p_starts_earlier))
$$;

-- The subscriptions that start in the future. There are some only if the clock was set back, and a segment must then
-- not be older than they are.
CREATE OR REPLACE FUNCTION queen._later_subscriptions(p_now timestamptz) RETURNS SETOF queen.consumer_groups_metadata
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.consumer_groups_metadata m
    WHERE m.subscription_mode = 'new' AND m.subscription_timestamp > p_now
$$;

-- The time since which the ids of a segment that is stored at p_at are known to be unique; null if its own may repeat.
CREATE OR REPLACE FUNCTION queen._distinct_since(p_verified bigint, p_window integer, p_at timestamptz)
RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_verified >= 0 THEN NULL WHEN p_verified = -2 THEN '-infinity'
                WHEN p_window > 0 THEN p_at - p_window * interval '1 s' ELSE 'infinity' END
$$;

-- Decides the status of a segment that needs a check. p_row is its locked partition, and p_page is that of
-- _check_duplicates.
CREATE OR REPLACE FUNCTION queen._check_segment(
    INOUT p_result queen.append_result, p_segment queen.segment_v2, p_row tid, p_page integer, p_wait boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_fills boolean := coalesce(p_segment.suspects <> '', false);  -- the caller has a cache
BEGIN
    IF p_result.encrypted <> p_segment.encrypted THEN
        p_result.status := 'form';
        p_result.trusted := false;
        RETURN;
    END IF;
    p_result := queen._check_duplicates(
        p_result, p_segment,
        (SELECT queen._lowest_unverified(p.txns_start, p.last_offset, p_segment.verified)
         FROM queen.log_partitions p WHERE p.ctid = p_row),
        CASE WHEN v_fills THEN p_page ELSE 0 END, v_fills AND NOT p_wait);
END $$;

-- Writes the segments whose result is `queued`. p_rows are the locked partitions of the results.
CREATE OR REPLACE FUNCTION queen._write_segments(
    p_segments queen.segment_v2[], p_results queen.append_result[], p_rows tid[], p_now timestamptz)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    -- The indexed columns change only for an empty partition or once a second, so the update is HOT.
    WITH advanced AS (
        UPDATE queen.log_partitions p SET
            last_offset = p.last_offset + w.messages,
            newest_at = w.at,
            jobs_to = CASE WHEN w.jobs > 0 THEN p.last_offset + w.messages ELSE p.jobs_to END,
            segment_count = p.segment_count + coalesce(w.bundled, 1),
            stored_bytes = p.stored_bytes + w.bytes - coalesce(8 + 16 * w.bundled, 0),
            oldest_live_at = CASE WHEN p.segment_count = 0 THEN w.at ELSE p.oldest_live_at END,
            oldest_txn_at = CASE WHEN p.txns_start > p.last_offset THEN w.at ELSE p.oldest_txn_at END,
            last_write_at = CASE WHEN p.last_write_at < p_now - interval '1 s' THEN p_now
                                 ELSE p.last_write_at END
        FROM (SELECT r.n, r.created_at AS at, r.base_offset AS base, r.dedup_window, p_rows[r.ordinality] AS tid,
                     octet_length((p_segments[r.n]).hashes) / 16 AS messages, (p_segments[r.n]).verified,
                     octet_length((p_segments[r.n]).blob) AS bytes, cardinality((p_segments[r.n]).jobs) AS jobs,
                     queen._bundled_segments((p_segments[r.n]).blob) AS bundled
              FROM unnest(p_results) WITH ORDINALITY r WHERE r.status = 'queued' OFFSET 0) w
        WHERE p.ctid = w.tid
        RETURNING w.n, w.at, w.base, w.bundled, p.id, p.last_offset,
                  queen._distinct_since(w.verified, w.dedup_window, w.at) AS distinct_since)
    INSERT INTO queen.log_segments (partition_id, base_offset, end_offset, created_at, blob, distinct_since, hashes)
    SELECT a.id, a.base, a.last_offset, a.at, (p_segments[a.n]).blob, a.distinct_since, (p_segments[a.n]).hashes
    FROM advanced a
    WHERE CASE WHEN a.bundled IS NULL THEN true  -- a bundle is stored as its segments instead
               ELSE queen._store_bundle(a.id, a.base, a.at, a.distinct_since, (p_segments[a.n]).hashes,
                                        (p_segments[a.n]).blob) IS NULL END;
END $$;

-- Appends segments to the partitions p_ids, with one statement for each table.
CREATE OR REPLACE FUNCTION queen._append_many(p_segments queen.segment_v2[], p_ids uuid[], p_wait boolean)
RETURNS queen.append_result[]
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_results queen.append_result[];
    v_rows    tid[];  -- their locked partitions
    v_jobs    boolean;
    v_frozen  boolean;
BEGIN
    -- PostgreSQL sets up every plan node of a statement on every call. This statement therefore accepts only the
    -- usual segment, whose broker has verified the window, and leaves the status of any other null.
    SELECT array_agg(p.tid), array_agg(queen._new_append_result(
               w.n, CASE WHEN queen._needs_no_check(
                             p_segments[w.n], q.encrypted, q.dedup_window, p.lowest, p.last_offset, p.at_tip,
                             (SELECT h.created_at < p.at - q.dedup_window * interval '1 s'
                              FROM queen._hash_row(w.id, w.range_from) h)) THEN 'queued' END,
               p_partition_id => w.id, p_base_offset => p.last_offset + 1, p_created_at => p.at,
               p_encrypted => q.encrypted, p_dedup_window => q.dedup_window, p_trusted => p.at_tip IS TRUE,
               p_tip => p.last_offset, p_tip_at => p.newest_at)),
           bool_or(cardinality(w.jobs) > 0), bool_or(q.frozen)
    INTO v_rows, v_results, v_jobs, v_frozen
    FROM (SELECT n, p_ids[n] AS id, (p_segments[n]).* FROM generate_subscripts(p_ids, 1) n) w
    CROSS JOIN LATERAL (
        SELECT p.ctid AS tid, p.queue_id, p.last_offset, p.newest_at,
               greatest(v_now, p.newest_at, CASE WHEN EXISTS (SELECT FROM queen._later_subscriptions(v_now))
                                                 THEN queen._latest_subscription(p.queue_id, v_now) END) AS at,
               queen._lowest_unverified(p.txns_start, p.last_offset, w.verified) AS lowest,
               queen._range_at_tip(p_segments[w.n], p) AS at_tip
        FROM queen.log_partitions p
        WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1
        FOR NO KEY UPDATE SKIP LOCKED) p
    CROSS JOIN LATERAL (
        SELECT q.dedup_window_seconds AS dedup_window, q.encryption_enabled AS encrypted, q.frozen
        FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p_wait OR NOT q.frozen;  -- tenants share this statement, so only a call that waits raises the error
    IF v_frozen THEN
        PERFORM queen._raise_frozen();
    END IF;
    FOR i IN 1..coalesce(cardinality(v_results), 0) LOOP
        IF (v_results[i]).status IS NULL THEN
            v_results[i] := queen._check_segment(v_results[i], p_segments[(v_results[i]).n], v_rows[i],
                                                 greatest(queen._dedup_page() / cardinality(p_ids), 1), p_wait);
        END IF;
        IF v_jobs AND (v_results[i]).status = 'queued' AND cardinality((p_segments[(v_results[i]).n]).jobs) > 0 THEN
            v_results[i] := queen._append_jobs(v_results[i], (p_segments[(v_results[i]).n]).jobs);
        END IF;
    END LOOP;
    PERFORM queen._write_segments(p_segments, v_results, v_rows, v_now);
    RETURN coalesce(v_results, '{}');
END $$;

-- Appends one segment to each of the named partitions, which must be distinct. The ids of a segment differ,
-- unless its `verified` is 0 or more. With p_wait, it waits for locked partitions and compares a window of any
-- size.
--
-- Returns a result for each segment, in order and numbered from 1, except for partitions that it could not lock
-- without waiting. Only a segment with the status `queued` was written:
--
--   duplicate   some of its messages are in the dedup window, or else have the id of an unfinished job
--   form        the queue requires the other encryption mode
--   deferred    the caller should extend its cache with the returned hashes and send it again
--
-- A row lock writes WAL. A call that finds only duplicates therefore waits for the synchronous
-- standby like any other, and never confirms a message that has not been replicated.
CREATE OR REPLACE FUNCTION queen.log_append_v3(p_segments queen.segment_v2[], p_wait boolean, p_lock_timeout text)
RETURNS queen.append_result[]
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET work_mem = '32MB' AS $$
DECLARE
    v_ids uuid[];
BEGIN
    IF p_lock_timeout IS NOT NULL THEN
        p_lock_timeout := set_config('lock_timeout', p_lock_timeout, true);
    END IF;
    v_ids := queen._open_partitions(p_segments, p_wait);
    IF cardinality(v_ids) = 1 AND NOT queen._is_bundle((p_segments[1]).blob) THEN
        RETURN queen._append_one(p_segments[1], v_ids[1], p_wait);
    END IF;
    RETURN queen._append_many(p_segments, v_ids, p_wait);
END $$;

-- A segment of a caller without a dedup cache.
CREATE OR REPLACE FUNCTION queen._plain_segment(
    p_tenant uuid, p_queue text, p_partition text, p_hashes bytea, p_blob bytea, p_encrypted boolean,
    p_verified bigint, p_jobs queen.job_frame_v2[] DEFAULT NULL)
RETURNS queen.segment_v2
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_tenant, p_queue, p_partition, p_hashes, p_blob, p_encrypted, p_verified, NULL, NULL, NULL, NULL,
               NULL, NULL, p_jobs)::queen.segment_v2
$$;

-- How long a push waits for a row that somebody else has locked. Long beside the queue of pushes for
-- one busy partition, short beside a statement's time-out: one locked partition must not hold up all
-- that came in the same request. A guess. A function, so that a test can lower it.
CREATE OR REPLACE FUNCTION queen._push_lock_timeout() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '5s' $$;

-- Lets a queue have segments that only one group receives. Call it before the append, which locks partitions.
CREATE OR REPLACE FUNCTION queen._allow_group_segments(p_tenant uuid, p_queue text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.queues q SET has_group_segments = true
    WHERE q.tenant_id = p_tenant AND q.name = p_queue AND NOT q.has_group_segments;
END $$;

-- Keeps from other groups what this transaction has just appended.
CREATE OR REPLACE FUNCTION queen._restrict_to_group(r queen.append_result, p_group text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_segments s SET only_group = p_group
    WHERE s.partition_id = r.partition_id AND s.base_offset >= r.base_offset;
END $$;
