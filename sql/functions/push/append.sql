-- Appends segments. Pushes, transactions, timers and dead-letter replays all go
-- through log_append_v1.
--
-- An append holds the row locks of its partitions until it commits and reads the clock after it has
-- them. Offset order, commit order and timestamp order are therefore the same. The locks are
-- FOR NO KEY UPDATE, because FOR UPDATE would block the foreign key checks of pops.
-- Lock order: queue creation keys ascending, queues, log_partitions by id, leaves.
-- Errors: 22023 for arguments that do not match (QMULTI, QPUSH, QENCRYPT), 55P03 when a lock is not
-- granted in time, 40001 when a partition was deleted meanwhile (QVANISHED; a retry creates it).

-- The ids of named partitions, in input order; null for one that does not exist. An id that is
-- given in p_known, other than all zeros, is not looked up.
CREATE OR REPLACE FUNCTION queen._partition_ids(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_known uuid[] DEFAULT NULL)
RETURNS uuid[]
LANGUAGE plpgsql STABLE
SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_sort = off AS $$
BEGIN
    RETURN ARRAY(
        SELECT coalesce(nullif(w.known, '00000000-0000-0000-0000-000000000000'),
                        (SELECT p.id FROM queen.queues q, queen._partition_by_name(q.id, w.part) p
                         WHERE q.tenant_id = w.tenant AND q.name = w.queue))
        FROM unnest(p_tenants, p_queues, p_partitions, p_known) AS w (tenant, queue, part, known));
END $$;

-- Creates the named queues that do not exist. Without p_wait, it leaves out those that another
-- transaction may be creating.
CREATE OR REPLACE FUNCTION queen._provision_queues(
    p_tenants uuid[], p_queues text[], p_wait boolean DEFAULT true)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_new   record;
    v_names text[];
BEGIN
    FOR v_new IN
        SELECT w.tenant, array_agg(w.queue) AS names
        FROM (SELECT DISTINCT * FROM unnest(p_tenants, p_queues) AS u (tenant, queue)) w
        WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                          WHERE q.tenant_id = w.tenant AND q.name = w.queue OFFSET 0)
        GROUP BY w.tenant ORDER BY w.tenant
    LOOP
        v_names := queen._lock_new_queues(v_new.tenant, v_new.names, p_wait);
        INSERT INTO queen.queues (tenant_id, name, namespace, task)
        SELECT v_new.tenant, w.queue, l.namespace, l.task
        FROM unnest(v_names) AS w (queue), queen._labels(w.queue) l
        WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                          WHERE q.tenant_id = v_new.tenant AND q.name = w.queue OFFSET 0)
        ORDER BY w.queue
        ON CONFLICT (tenant_id, name) DO NOTHING;
    END LOOP;
END $$;

-- Creates the named queues and partitions that do not exist. Inserts follow the order of their unique
-- keys, so that two callers cannot deadlock. Without p_wait, it leaves out the partitions of queues
-- that are being created or deleted.
CREATE OR REPLACE FUNCTION queen._provision(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_wait boolean DEFAULT true)
RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_ids uuid[] := queen._partition_ids(p_tenants, p_queues, p_partitions);
BEGIN
    IF array_position(v_ids, NULL) IS NULL THEN
        RETURN;
    END IF;
    IF EXISTS (SELECT FROM unnest(p_tenants, p_queues, p_partitions) AS w (tenant, queue, part)
               WHERE (w.tenant IS NOT NULL AND w.queue <> '' AND w.part <> '') IS NOT TRUE) THEN
        RAISE EXCEPTION 'QMULTI: empty tenant, queue or partition name' USING ERRCODE = '22023';
    END IF;
    PERFORM queen._provision_queues(p_tenants, p_queues, p_wait);
    INSERT INTO queen.log_partitions (queue_id, name, last_write_at)
    SELECT q.id, w.part, queen._clock()
    FROM unnest(p_tenants, p_queues, p_partitions, v_ids) AS w (tenant, queue, part, id),
         LATERAL (SELECT q.id FROM queen.queues q
                  WHERE q.tenant_id = w.tenant AND q.name = w.queue LIMIT 1) q
    WHERE w.id IS NULL
      AND (p_wait OR EXISTS (SELECT FROM queen.queues l WHERE l.id = q.id FOR KEY SHARE SKIP LOCKED))
    ORDER BY q.id, w.part
    ON CONFLICT DO NOTHING;  -- needed only during an upgrade, until the insert_key trigger exists
END $$;

-- _provision for a statement that tenants share. The one wait that cannot be skipped is for another
-- transaction's insert of the same partition. After a short time, this call then creates nothing.
CREATE OR REPLACE FUNCTION queen._try_provision(
    p_tenants uuid[], p_queues text[], p_partitions text[])
RETURNS void
LANGUAGE plpgsql SET lock_timeout = '10ms' AS $$
BEGIN
    PERFORM queen._provision(p_tenants, p_queues, p_partitions, false);
EXCEPTION WHEN lock_not_available THEN
    RETURN;
END $$;

-- Creates and locks the named partitions and returns the addresses of their rows, in input order.
-- Without p_wait the address is null for a partition that another transaction has locked or is
-- creating, or whose id in p_cached is out of date. With p_wait the cached ids are not used.
CREATE OR REPLACE FUNCTION queen._lock_partitions(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_cached uuid[], p_wait boolean)
RETURNS tid[]
LANGUAGE plpgsql AS $$
DECLARE
    v_ids  uuid[] := CASE WHEN NOT p_wait THEN p_cached END;
    v_rows tid[];
BEGIN
    IF ('00000000-0000-0000-0000-000000000000' <> ALL (v_ids)) IS NOT TRUE THEN
        v_ids := queen._partition_ids(p_tenants, p_queues, p_partitions, v_ids);
    END IF;
    IF array_position(v_ids, NULL) IS NOT NULL THEN
        IF p_wait THEN
            PERFORM queen._provision(p_tenants, p_queues, p_partitions);
        ELSE
            PERFORM queen._try_provision(p_tenants, p_queues, p_partitions);
        END IF;
        v_ids := queen._partition_ids(p_tenants, p_queues, p_partitions, v_ids);
    END IF;
    IF NOT p_wait THEN
        RETURN ARRAY(SELECT (SELECT p.ctid FROM queen.log_partitions p
                             WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1
                             FOR NO KEY UPDATE SKIP LOCKED)
                     FROM unnest(v_ids) AS w (id));
    END IF;
    SELECT array_agg(l.tid ORDER BY w.n) INTO v_rows
    FROM (SELECT * FROM unnest(v_ids) WITH ORDINALITY AS u (id, n) ORDER BY u.id OFFSET 0) w
    LEFT JOIN LATERAL (SELECT p.ctid AS tid FROM queen.log_partitions p
                       WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1
                       FOR NO KEY UPDATE) l ON true;
    IF array_position(v_rows, NULL) IS NOT NULL THEN
        RAISE EXCEPTION 'QVANISHED: a partition was deleted' USING ERRCODE = '40001';
    END IF;
    RETURN v_rows;
END $$;

-- Appends one segment to each of the named partitions, which must be distinct. The arrays are
-- parallel, and the optional ones may be null. The ids of a segment differ, unless p_verified >= 0.
--
--   p_hashes     16 bytes for each message of the segment
--   p_blobs      the segment, or a bundle of several (bundle.sql)
--   p_encrypted  whether the payloads are encrypted; null skips the check against the queue
--   p_range_*    the broker's verified range (functions/push/dedup.sql) and the partition id it belongs to
--   p_suspects   an int8multirange as text; null or '' if the caller has no cache to fill
--   p_verified   offsets up to this one are not checked for duplicates; -2 if the ids were just
--                generated and so differ from all others
--   p_wait       wait for locked partitions, and compare a window of any size
--
-- Returns one row for each segment, numbered from 1, except for partitions that it could not lock
-- without waiting. Only a segment with the status `queued` was written:
--
--   duplicate   some of its messages are in the dedup window
--   form        the queue requires the other encryption mode
--   deferred    the caller should extend its cache with the returned hashes and send it again
--
-- A row lock writes WAL. A call that finds only duplicates therefore waits for the synchronous
-- standby like any other, and never confirms a message that has not been replicated.
CREATE OR REPLACE FUNCTION queen.log_append_v1(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_hashes bytea[], p_blobs bytea[],
    p_encrypted boolean[] DEFAULT NULL, p_range_pids uuid[] DEFAULT NULL,
    p_range_from bigint[] DEFAULT NULL, p_range_upto bigint[] DEFAULT NULL,
    p_range_at timestamptz[] DEFAULT NULL, p_suspects text[] DEFAULT NULL,
    p_wait boolean DEFAULT true, p_lock_timeout text DEFAULT NULL, p_verified bigint[] DEFAULT NULL)
RETURNS TABLE (n integer, status text, partition_id uuid, base_offset bigint,
               created_at timestamptz, encrypted boolean, dedup_window integer, trusted boolean,
               tip bigint, tip_at timestamptz, above bytea, below bytea, frames integer[],
               offsets bigint[], probed bigint)
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET enable_memoize = off SET work_mem = '32MB' AS $$
DECLARE
    v_page integer := greatest(queen._dedup_page() / greatest(cardinality(p_queues), 1), 1);
    v_rows tid[];
    v_now  timestamptz;
    v_late boolean;  -- the clock was set back behind a subscription
BEGIN
    IF p_lock_timeout IS NOT NULL THEN
        p_lock_timeout := set_config('lock_timeout', p_lock_timeout, true);
    END IF;
    v_rows := queen._lock_partitions(p_tenants, p_queues, p_partitions, p_range_pids, p_wait);
    v_now := queen._clock();
    v_late := EXISTS (SELECT FROM queen.consumer_groups_metadata m
                      WHERE m.subscription_mode = 'new' AND m.subscription_timestamp > v_now);
    RETURN QUERY
    WITH locked AS (
        SELECT w.n::integer, w.tid, p.*, q.*,
               p.at - make_interval(secs => q.dedup_window) AS since,
               CASE WHEN p_verified[w.n] >= 0 THEN NULL WHEN p_verified[w.n] = -2 THEN '-infinity'
                    WHEN q.dedup_window > 0 THEN p.at - make_interval(secs => q.dedup_window)
                    ELSE 'infinity' END AS distinct_since,
               greatest(p.txns_start, least(coalesce(p_verified[w.n], -1), p.last) + 1) AS lowest,
               coalesce(p_verified[w.n] = -2, false) AS generated,
               q.encrypted <> p_encrypted[w.n] AS wrong_form,
               coalesce(p_suspects[w.n] <> '', false) AS cached,
               coalesce(p_range_pids[w.n] = p.id AND p_range_upto[w.n] = p.last
                        AND p_range_at[w.n] = p.newest_at, false) AS at_tip
        FROM unnest(v_rows) WITH ORDINALITY AS w (tid, n),
             LATERAL (SELECT p.id, p.queue_id, p.last_offset AS last, p.txns_start, p.newest_at,
                             greatest(v_now, p.newest_at, CASE WHEN v_late
                                      THEN queen._latest_subscription(p.queue_id, v_now) END) AS at
                      FROM queen.log_partitions p WHERE p.ctid = w.tid OFFSET 0) p,
             LATERAL (SELECT q.dedup_window_seconds AS dedup_window,
                             q.encryption_enabled AS encrypted
                      FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
        OFFSET 0),
    checked AS MATERIALIZED (
        SELECT s.n, s.tid, s.id, s.last, s.at, s.newest_at, s.encrypted, s.dedup_window, s.at_tip, d.*,
               b.o_segments AS bundled, coalesce(b.o_bytes, octet_length(p_blobs[s.n])) AS bytes,
               s.last + octet_length(p_hashes[s.n]) / 16 AS new_last,
               s.distinct_since,
               CASE WHEN s.wrong_form THEN 'form' WHEN d.deferred THEN 'deferred'
                    WHEN d.frames IS NOT NULL THEN 'duplicate' ELSE 'queued' END AS status
        FROM locked s
        LEFT JOIN LATERAL (
            SELECT * FROM queen._check_duplicates(
                s.id, s.last, s.newest_at, s.lowest, s.since, p_hashes[s.n], p_range_from[s.n],
                CASE WHEN p_range_pids[s.n] = s.id THEN p_range_upto[s.n] END, p_range_at[s.n],
                nullif(p_suspects[s.n], '')::int8multirange,
                CASE WHEN s.cached THEN v_page ELSE 0 END, s.cached AND NOT p_wait)
            -- Usually the broker has verified the whole window, and the function is not called.
            WHERE s.dedup_window > 0 AND s.lowest <= s.last AND s.wrong_form IS NOT TRUE
              AND NOT s.generated
              AND (s.at_tip AND p_suspects[s.n] IN ('{}', '{(,0)}')
                   AND (p_range_from[s.n] < s.lowest
                        OR (SELECT h.created_at < s.since
                            FROM queen._hash_row(s.id, p_range_from[s.n]) h))) IS NOT TRUE
            OFFSET 0) d ON true
        LEFT JOIN LATERAL (
            SELECT * FROM queen._store_bundle(s.id, s.last + 1, s.at, s.distinct_since,
                                              p_hashes[s.n], p_blobs[s.n])
            WHERE substring(p_blobs[s.n] FOR 4) = 'QSEG' AND s.wrong_form IS NOT TRUE
              AND d.deferred IS NOT TRUE AND d.frames IS NULL
            OFFSET 0) b ON true),
    -- The indexed columns change only for an empty partition or once a second, so the update is HOT.
    advanced AS (
        UPDATE queen.log_partitions p SET
            last_offset = c.new_last,
            newest_at = c.at,
            segment_count = p.segment_count + coalesce(c.bundled, 1),
            stored_bytes = p.stored_bytes + c.bytes,
            oldest_live_at = CASE WHEN p.segment_count = 0 THEN c.at ELSE p.oldest_live_at END,
            oldest_txn_at = CASE WHEN p.txns_start > c.last THEN c.at ELSE p.oldest_txn_at END,
            last_write_at = CASE WHEN p.last_write_at < v_now - interval '1 s' THEN v_now
                                 ELSE p.last_write_at END
        FROM checked c WHERE c.status = 'queued' AND p.ctid = c.tid),
    segments AS (
        INSERT INTO queen.log_segments
            (partition_id, base_offset, end_offset, created_at, blob, distinct_since)
        SELECT c.id, c.last + 1, c.new_last, c.at, p_blobs[c.n], c.distinct_since
        FROM checked c WHERE c.status = 'queued' AND c.bundled IS NULL),
    hashes AS (
        INSERT INTO queen.log_txns (partition_id, base_offset, end_offset, created_at, hashes)
        SELECT c.id, c.last + 1, c.new_last, c.at, p_hashes[c.n]
        FROM checked c WHERE c.status = 'queued' AND c.bundled IS NULL)
    SELECT c.n, c.status, c.id, c.last + 1, c.at, c.encrypted, c.dedup_window,
           coalesce(c.trusted, c.at_tip), coalesce(c.tip, c.last), coalesce(c.tip_at, c.newest_at),
           c.above, c.below, c.frames, c.offsets, c.probed
    FROM checked c;
END $$;

-- How long a push waits for a row that somebody else has locked. Long beside the queue of pushes for
-- one busy partition, short beside a statement's time-out: one locked partition must not hold up all
-- that came in the same request. A guess. A function, so that a test can lower it.
CREATE OR REPLACE FUNCTION queen._push_lock_timeout() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '5s' $$;

-- log_append_v1 with validated arguments and a JSON result, for transactions and for brokers of
-- earlier releases. It waits for locks. Segments of one partition are stored in input order.
-- Returns an array in input order:
--   {status: queued, partitionId, baseOffset, createdAt, window, probed, after}
--   {status: duplicate, partitionId, dups: [{i, off}], window, probed}
--   {status: form, encrypted}
-- With p_suspects a queued segment also has trusted, tip, above and below (in hex).
-- A caller without p_encrypted cannot encrypt, so an encrypted queue is an error for it.
CREATE OR REPLACE FUNCTION queen.log_push_multi_v1(
    p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[],
    p_verified bigint[], p_blobs bytea[], p_tenants uuid[] DEFAULT NULL,
    p_vouch_pids uuid[] DEFAULT NULL, p_vouch_from bigint[] DEFAULT NULL,
    p_vouch_upto bigint[] DEFAULT NULL, p_vouch_at timestamptz[] DEFAULT NULL,
    p_encrypted boolean[] DEFAULT NULL, p_suspects text[] DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    v_n       integer := coalesce(cardinality(p_queues), 0);
    v_results jsonb[] := array_fill(NULL::jsonb, ARRAY[v_n]);
    v_row     record;
BEGIN
    IF v_n <> ANY (ARRAY[coalesce(cardinality(p_partitions), 0), coalesce(cardinality(p_counts), 0),
                         coalesce(cardinality(p_hashes), 0), coalesce(cardinality(p_verified), 0),
                         coalesce(cardinality(p_blobs), 0), cardinality(p_tenants),
                         cardinality(p_vouch_pids), cardinality(p_encrypted),
                         cardinality(p_suspects)])
       OR cardinality(p_vouch_from) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR cardinality(p_vouch_upto) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR cardinality(p_vouch_at) IS DISTINCT FROM cardinality(p_vouch_pids) THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    FOR i IN 1..v_n LOOP
        IF (p_counts[i] > 0 AND octet_length(p_hashes[i]) = 16 * p_counts[i]::bigint
            AND p_blobs[i] IS NOT NULL) IS NOT TRUE THEN
            RAISE EXCEPTION 'QPUSH: % messages need % bytes of hashes, got %', p_counts[i],
                16 * p_counts[i]::bigint, octet_length(p_hashes[i]) USING ERRCODE = '22023';
        END IF;
    END LOOP;
    p_tenants := coalesce(p_tenants,
                          array_fill('00000000-0000-0000-0000-000000000001'::uuid, ARRAY[v_n]));
    -- One append takes the first segment of every partition, the next one the second, and so on.
    FOR v_row IN
        SELECT r.places[a.n] AS i, a.*
        FROM (SELECT array_agg(i) AS places, array_agg(p_tenants[i]) AS tenants,
                     array_agg(p_queues[i]) AS queues, array_agg(p_partitions[i]) AS partitions,
                     array_agg(p_hashes[i]) AS hashes, array_agg(p_blobs[i]) AS blobs,
                     array_agg(coalesce(p_encrypted[i], false)) AS encrypted,
                     array_agg(p_vouch_pids[i]) AS pids, array_agg(p_vouch_from[i]) AS froms,
                     array_agg(p_vouch_upto[i]) AS uptos, array_agg(p_vouch_at[i]) AS ats,
                     array_agg(p_suspects[i]) AS suspects, array_agg(p_verified[i]) AS verified
              FROM (SELECT i, row_number() OVER (PARTITION BY p_tenants[i], p_queues[i],
                                                              p_partitions[i] ORDER BY i) AS round
                    FROM generate_series(1, v_n) i) s
              GROUP BY s.round ORDER BY s.round) r,
             queen.log_append_v1(r.tenants, r.queues, r.partitions, r.hashes, r.blobs, r.encrypted,
                                 r.pids, r.froms, r.uptos, r.ats, r.suspects, true,
                                 queen._push_lock_timeout(), r.verified) a
    LOOP
        IF v_row.status = 'form' AND p_encrypted[v_row.i] IS NULL THEN
            RAISE EXCEPTION
                'QENCRYPT: queue % is encrypted, and this broker''s version does not encrypt',
                p_queues[v_row.i] USING ERRCODE = '22023';
        ELSIF v_row.status = 'form' THEN
            v_results[v_row.i] := jsonb_build_object('status', 'form', 'encrypted', v_row.encrypted);
        ELSIF v_row.status = 'duplicate' THEN
            v_results[v_row.i] := jsonb_build_object(
                'status', 'duplicate', 'partitionId', v_row.partition_id,
                'window', v_row.dedup_window, 'probed', v_row.probed,
                'dups', (SELECT jsonb_agg(d) FROM unnest(v_row.frames, v_row.offsets) d (i, off)));
        ELSE
            v_results[v_row.i] := jsonb_build_object(
                'status', 'queued', 'partitionId', v_row.partition_id,
                'baseOffset', v_row.base_offset, 'createdAt', queen._iso(v_row.created_at),
                'window', v_row.dedup_window, 'probed', coalesce(v_row.probed, 0),
                'after', CASE WHEN v_row.dedup_window > 0 THEN queen._iso(v_row.tip_at) END)
                || CASE WHEN p_suspects IS NULL THEN '{}' ELSE jsonb_build_object(
                       'trusted', v_row.trusted, 'tip', v_row.tip,
                       'above', encode(v_row.above, 'hex'), 'below', encode(v_row.below, 'hex')) END;
        END IF;
    END LOOP;
    RETURN to_jsonb(v_results);
END $$;

-- log_push_multi_v1 for one segment.
CREATE OR REPLACE FUNCTION queen.log_push_one_v1(
    p_queue text, p_partition text, p_count integer, p_hashes bytea, p_verified bigint,
    p_blob bytea, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001',
    p_vouch_pid uuid DEFAULT NULL, p_vouch_from bigint DEFAULT NULL,
    p_vouch_upto bigint DEFAULT NULL, p_vouch_at timestamptz DEFAULT NULL,
    p_encrypted boolean DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql AS $$
BEGIN
    RETURN queen.log_push_multi_v1(
        ARRAY[p_queue], ARRAY[p_partition], ARRAY[p_count], ARRAY[p_hashes], ARRAY[p_verified],
        ARRAY[p_blob], ARRAY[p_tenant], ARRAY[p_vouch_pid], ARRAY[p_vouch_from],
        ARRAY[p_vouch_upto], ARRAY[p_vouch_at], ARRAY[p_encrypted]) -> 0;
END $$;
