-- Appends segments. Pushes, transactions, timers and dead-letter replays all go
-- through log_append_v1.
--
-- An append holds the row locks of its partitions until it commits, and a partition's timestamps never
-- go back. Offset order, commit order and timestamp order are therefore the same. The locks are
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

-- Creates the named partitions and returns their ids, in input order. With p_wait it locks them, and
-- does not use the ids in p_cached. Without, the id is null for a partition that another transaction
-- is creating.
CREATE OR REPLACE FUNCTION queen._open_partitions(
    p_tenants uuid[], p_queues text[], p_partitions text[], p_cached uuid[], p_wait boolean)
RETURNS uuid[]
LANGUAGE plpgsql AS $$
DECLARE
    v_ids uuid[] := CASE WHEN NOT p_wait THEN p_cached END;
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
-- Returns one row for each segment, numbered from 1 and in any order, except for partitions that it
-- could not lock without waiting. Only a segment with the status `queued` was written:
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
    v_ids       uuid[];
    v_now       timestamptz;
    -- These are parallel to the arguments.
    v_rows      tid[];          -- the locked partition; null if nothing is to be written to it
    v_ats       timestamptz[];  -- the segment's timestamp
    v_tips      timestamptz[];  -- that of the segment before it
    v_windows   integer[];
    v_encrypted boolean[];
    v_usual     boolean[];      -- the segment can be written without a check
BEGIN
    IF p_lock_timeout IS NOT NULL THEN
        p_lock_timeout := set_config('lock_timeout', p_lock_timeout, true);
    END IF;
    v_ids := queen._open_partitions(p_tenants, p_queues, p_partitions, p_range_pids, p_wait);
    v_now := queen._clock();

    -- PostgreSQL sets up every plan node of a statement on every call. The first and the last
    -- statement therefore do only what the usual segment needs: its broker has verified the window.
    SELECT array_agg(p.tid), array_agg(p.at), array_agg(p.newest_at), array_agg(q.dedup_window),
           array_agg(q.encrypted),
           array_agg(p.tid IS NULL OR (q.encrypted <> p_encrypted[w.n]) IS NOT TRUE AND (
               q.dedup_window = 0 OR p.lowest > p.last_offset OR p_verified[w.n] = -2
               OR p.at_tip AND w.suspects IN ('{}', '{(,0)}')
                  AND (p_range_from[w.n] < p.lowest
                       OR (SELECT h.created_at < p.at - make_interval(secs => q.dedup_window)
                           FROM queen._hash_row(w.id, p_range_from[w.n]) h))) IS TRUE)
    INTO v_rows, v_ats, v_tips, v_windows, v_encrypted, v_usual
    FROM (SELECT generate_subscripts(v_ids, 1) AS n, unnest(v_ids) AS id,
                 unnest(p_suspects) AS suspects) w
    LEFT JOIN LATERAL (
        SELECT p.ctid AS tid, p.queue_id, p.last_offset, p.newest_at,
               -- The subquery finds a row only if the clock was set back behind a subscription.
               greatest(v_now, p.newest_at, CASE WHEN EXISTS (
                   SELECT FROM queen.consumer_groups_metadata m
                   WHERE m.subscription_mode = 'new' AND m.subscription_timestamp > v_now)
                   THEN queen._latest_subscription(p.queue_id, v_now) END) AS at,
               queen._lowest_unverified(p.txns_start, p.last_offset, p_verified[w.n]) AS lowest,
               (p.id, p.last_offset, p.newest_at)
                   = (p_range_pids[w.n], p_range_upto[w.n], p_range_at[w.n]) AS at_tip
        FROM queen.log_partitions p
        WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1
        FOR NO KEY UPDATE SKIP LOCKED) p ON true
    LEFT JOIN LATERAL (
        SELECT q.dedup_window_seconds AS dedup_window, q.encryption_enabled AS encrypted
        FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q ON true;

    IF false = ANY (v_usual) THEN
        FOR n, status, partition_id, base_offset, created_at, encrypted, dedup_window, trusted, tip,
            tip_at, above, below, frames, offsets, probed IN
            SELECT i, CASE WHEN v_encrypted[i] <> p_encrypted[i] THEN 'form'
                           WHEN d.deferred THEN 'deferred'
                           WHEN d.frames IS NOT NULL THEN 'duplicate' ELSE 'queued' END,
                   p.id, p.last_offset + 1, v_ats[i], v_encrypted[i], v_windows[i],
                   coalesce(d.trusted, false), coalesce(d.tip, p.last_offset),
                   coalesce(d.tip_at, p.newest_at), d.above, d.below, d.frames, d.offsets, d.probed
            FROM unnest(array_positions(v_usual, false)) i
            CROSS JOIN LATERAL (SELECT * FROM queen.log_partitions p
                                WHERE p.ctid = v_rows[i] OFFSET 0) p
            LEFT JOIN LATERAL (
                SELECT * FROM queen._check_duplicates(
                    p.id, p.last_offset, p.newest_at,
                    queen._lowest_unverified(p.txns_start, p.last_offset, p_verified[i]),
                    v_ats[i] - make_interval(secs => v_windows[i]), p_hashes[i], p_range_from[i],
                    CASE WHEN p_range_pids[i] = p.id THEN p_range_upto[i] END, p_range_at[i],
                    nullif(p_suspects[i], '')::int8multirange,
                    CASE WHEN p_suspects[i] <> ''
                         THEN greatest(queen._dedup_page() / cardinality(v_ids), 1) ELSE 0 END,
                    (p_suspects[i] <> '' AND NOT p_wait) IS TRUE)
                WHERE (v_encrypted[i] <> p_encrypted[i]) IS NOT TRUE OFFSET 0) d ON true
        LOOP
            RETURN NEXT;
            v_rows[n] := CASE WHEN status = 'queued' THEN v_rows[n] END;
        END LOOP;
    END IF;

    RETURN QUERY
    -- The indexed columns change only for an empty partition or once a second, so the update is HOT.
    WITH advanced AS (
        UPDATE queen.log_partitions p SET
            last_offset = p.last_offset + octet_length(w.hashes) / 16,
            newest_at = w.at,
            segment_count = p.segment_count + coalesce(w.bundled, 1),
            stored_bytes = p.stored_bytes + octet_length(w.blob) - coalesce(8 + 16 * w.bundled, 0),
            oldest_live_at = CASE WHEN p.segment_count = 0 THEN w.at ELSE p.oldest_live_at END,
            oldest_txn_at = CASE WHEN p.txns_start > p.last_offset THEN w.at ELSE p.oldest_txn_at END,
            last_write_at = CASE WHEN p.last_write_at < v_now - interval '1 s' THEN v_now
                                 ELSE p.last_write_at END
        FROM (SELECT u.*, queen._bundled_segments(u.blob) AS bundled
              FROM (SELECT generate_subscripts(v_rows, 1) AS n, unnest(v_rows) AS tid,
                           unnest(v_ats) AS at, unnest(v_windows) AS dedup_window,
                           unnest(v_encrypted) AS encrypted, unnest(v_tips) AS tip_at,
                           unnest(p_hashes) AS hashes, unnest(p_blobs) AS blob) u OFFSET 0) w
        WHERE p.ctid = w.tid
        RETURNING w.*, p.id, p.last_offset, p.last_offset + 1 - octet_length(w.hashes) / 16 AS base,
                  CASE WHEN p_verified[w.n] >= 0 THEN NULL WHEN p_verified[w.n] = -2 THEN '-infinity'
                       WHEN w.dedup_window > 0 THEN w.at - make_interval(secs => w.dedup_window)
                       ELSE 'infinity' END AS distinct_since),
    stored AS (
        INSERT INTO queen.log_segments
            (partition_id, base_offset, end_offset, created_at, blob, distinct_since, hashes)
        SELECT a.id, a.base, a.last_offset, a.at, a.blob, a.distinct_since, a.hashes
        FROM advanced a
        WHERE CASE WHEN a.bundled IS NULL THEN true  -- a bundle is stored as its segments instead
                   ELSE queen._store_bundle(a.id, a.base, a.at, a.distinct_since, a.hashes, a.blob)
                        IS NULL END)
    SELECT a.n, 'queued', a.id, a.base, a.at, a.encrypted, a.dedup_window,
           ((a.id, a.base - 1, a.tip_at)
            = (p_range_pids[a.n], p_range_upto[a.n], p_range_at[a.n])) IS TRUE,
           a.base - 1, a.tip_at, NULL::bytea, NULL::bytea, NULL::integer[], NULL::bigint[], NULL::bigint
    FROM advanced a WHERE v_usual[a.n];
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
