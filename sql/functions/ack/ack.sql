-- Moving cursors, ending leases, filing dead letters.
--
-- An ack locks the cursor row and, for several rows, in (partition, group) order; it may wait for
-- a pop that holds the row, which is short. The row is validated under the lock, so an ack of an
-- expired or lost lease changes nothing (K08). Only the database's clock judges a lease.
-- Lock order: log_consumers, then log_dlq. An ack that brings letters first locks its
-- queue row FOR KEY SHARE, since log_dlq refers to it and whoever deletes the queue locks from the
-- queue downwards. Settings are read without a lock.
-- Expected refusals are values: partition not found, consumer not found, invalid or expired lease,
-- no leased batch, position beyond leased batch, batch was begun, partition not owned by tenant.
-- Raises 22023 for arrays of different length and unknown words.
--
-- Dead letters in two steps. SQL cannot open a segment, so the first call, with letters '{}',
-- changes nothing when dead letters are due and answers with their offsets; the broker reads these
-- messages and calls again. The second call judges everything anew: what it needs may have become
-- more.
--
-- Inside a transaction of one's own: call log_ack_by_hash_v1 for each (partition, group), in that
-- order, after all locks of 1 to 3 of the lock order: that is, lock each queue that gets letters
-- FOR KEY SHARE before any partition. Give p_letter_offsets '{}' at first. Answers to tell apart:
-- ok false, refused; letters not null, nothing was done: roll back, read those messages, run the
-- transaction again with them; else settled, filedItems became dead letters, rejectedItems could
-- not, and noopHashes, staleHashes and unresolvedHashes were not honoured (a completed noop is
-- harmless). After the commit announce when leaseReleased or freed, with covered.

-- Writes the outcome of an ack to a cursor row that the caller has locked: the cursor, the end of
-- the lease if p_release, a charge of the retry budget on the head p_charge if that is not null,
-- or with p_reset a fresh budget. A batch that is not complete leaves the attempt count with its
-- first open offset, so that the next delivery goes on counting (K18). Completing the batch or
-- passing the head that was charged gives a fresh budget. What follows a message that was given up
-- counts its deliveries from one. p_hold: until then nobody gets the
-- partition in this group; needs p_release.
CREATE OR REPLACE FUNCTION queen._settle(
    p_pid uuid, p_group text, p_committed bigint, p_release boolean, p_charge bigint,
    p_reset boolean, p_consumed bigint, p_hold timestamptz DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.log_consumers c SET
        committed = p_committed,
        total_consumed = c.total_consumed + p_consumed,
        worker_id = CASE WHEN p_hold IS NOT NULL THEN ''
                         WHEN p_release THEN NULL ELSE c.worker_id END,
        lease_expires_at = CASE WHEN p_release THEN p_hold ELSE c.lease_expires_at END,
        lease_acquired_at = CASE WHEN p_release THEN NULL ELSE c.lease_acquired_at END,
        batch_end = CASE WHEN p_release THEN NULL ELSE c.batch_end END,
        attempt_offset = CASE WHEN p_committed = c.committed THEN c.attempt_offset
                              WHEN p_reset THEN NULL
                              WHEN p_committed < c.batch_end THEN p_committed + 1 END,
        attempt_count = CASE WHEN p_committed = c.committed THEN c.attempt_count
                             WHEN p_reset THEN 0
                             WHEN p_committed < c.batch_end THEN c.attempt_count ELSE 0 END,
        prior_attempt_offset = NULL,
        prior_attempt_count = 0,
        batch_retry_count = CASE WHEN f.fresh THEN 0 ELSE c.batch_retry_count END
                            + CASE WHEN p_charge IS NULL THEN 0 ELSE 1 END,
        retry_offset = greatest(CASE WHEN f.fresh THEN NULL ELSE c.retry_offset END, p_charge)
    FROM (SELECT k.partition_id, k.consumer_group,
                 p_reset OR coalesce(p_committed >= k.batch_end, false)
                     OR coalesce(p_committed >= k.retry_offset, false) AS fresh
          FROM queen.log_consumers k
          WHERE k.partition_id = p_pid AND k.consumer_group = p_group) f
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group;
END $$;

-- Completes whole leased batches, for many consumers at once. Batch i runs from p_firsts[i] to
-- p_lasts[i]. Returns a row for each batch that it completed, numbered from 1.
--
-- It never waits. It leaves a batch alone if the cursor is locked, the lease is not live and the
-- worker's, part of the batch was acknowledged before, or the partition is another tenant's. The
-- broker then calls log_ack_by_hash_v1, which waits and reports the reason for each message.
CREATE OR REPLACE FUNCTION queen.log_ack_batches_v1(
    p_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[], p_firsts bigint[],
    p_lasts bigint[])
RETURNS TABLE (n integer, acked bigint, conflated bigint, queue text, partition text)
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off
SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET enable_memoize = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    UPDATE queen.log_consumers c SET
        committed = c.batch_end, total_consumed = c.total_consumed + a.acked - a.conflated,
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0, batch_retry_count = 0, retry_offset = NULL
    FROM (SELECT i, p.queue, p.partition, k.tid, k.acked,
                 CASE WHEN k.lease_conflated THEN k.acked - 1 ELSE 0 END AS conflated
          FROM generate_subscripts(p_pids, 1) i,
               queen._partition_names(p_pids[i]) p,
               LATERAL (SELECT k.ctid AS tid, k.batch_end - k.committed AS acked, k.lease_conflated
                        FROM queen.log_consumers k
                        WHERE p.tenant_id = p_tenants[i] AND k.partition_id = p_pids[i]
                          AND k.consumer_group BETWEEN p_groups[i] AND p_groups[i]
                          AND k.worker_id = p_workers[i] AND k.lease_expires_at > v_now
                          AND k.committed < p_firsts[i] AND k.batch_end = p_lasts[i]
                        ORDER BY k.consumer_group DESC LIMIT 1
                        FOR UPDATE SKIP LOCKED) k
          OFFSET 0) a
    WHERE c.ctid = a.tid
    RETURNING a.i, a.acked, a.conflated, a.queue, a.partition;
END $$;

-- Where in a partition these hashes sit between two offsets, both inclusive. A hash that was given
-- several times takes its positions in ascending order, the last one for whatever is left over.
CREATE OR REPLACE FUNCTION queen._resolve(
    p_pid uuid, p_hashes bytea[], p_from bigint, p_to bigint)
RETURNS TABLE (n integer, pos bigint)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_hashes bytea := (SELECT string_agg(h, '') FROM unnest(p_hashes) h WHERE octet_length(h) = 16);
BEGIN
    IF p_from > p_to THEN
        RETURN;
    END IF;
    -- Grouping pairs the hashes with their positions; a join could be planned as a nested loop.
    RETURN QUERY
    SELECT w.ord::integer, g.positions[least(w.rank, cardinality(g.positions))]
    FROM (SELECT array_agg(b.ord ORDER BY b.ord) FILTER (WHERE b.ord IS NOT NULL) AS ords,
                 array_agg(b.pos ORDER BY b.pos) FILTER (WHERE b.pos IS NOT NULL) AS positions
          FROM (SELECT u.hash, u.ord, NULL::bigint AS pos
                FROM unnest(p_hashes) WITH ORDINALITY AS u (hash, ord)
                UNION ALL
                SELECT f.hash, NULL, f.pos
                FROM queen._find_hashes(
                    p_pid, v_hashes,
                    int8multirange(int8range(p_from, least(p_to, 9223372036854775806), '[]')),
                    '-infinity') f) b
          GROUP BY b.hash) g,
         unnest(g.ords) WITH ORDINALITY AS w (ord, rank)
    WHERE g.positions IS NOT NULL;
END $$;

-- Acks messages by the hashes of their transaction ids. Statuses: completed, failed, retry, dlq.
-- A hash is looked for in the leased span, or without a lease anywhere above the cursor (AK-2);
-- what is not there is reported: below the cursor noop, elsewhere stale, nowhere unresolved
-- (AK-5, F-35). The cursor goes to the highest completed position (AK-3), never past the lowest
-- signal, the head (AK-4, F-36); at one position dlq beats failed beats retry.
--
-- Signals are settled in order, each as the head it becomes when those before it are out of the
-- way. What has to come back ends it: a retry, free of charge (AK-6); a failed one whose budget
-- lasts, charged once (AK-7). What is given up is passed: dlq, and failed when the budget is spent,
-- as a dead letter if the queue wants them, else failed is dropped. After that, a message that
-- nobody named ends it too, unless a completed one lies above it. Passing a message gives what
-- follows a fresh budget. Any signal ends the lease. With the queue's retry_delay set, a charge
-- keeps the partition from the group for that long.
--
-- Letters, arrays side by side, one element a message: offset, message id, transaction id, trace id
-- (zeros: none), producer ('': none), payload as stored, whether it is encrypted, time of its
-- segment. p_letter_offsets null is a caller that has none, and so is p_last: the first position
-- whose letter is missing stays, and ends it (brokers of the first release call so). Otherwise
-- missing letters are asked for, and nothing is changed: the answer has their offsets as letters.
-- p_errors: what consumers said of each hash, '' for nothing; none at all is '{}' or null (DQ-3).
--
-- Of a conflated batch only its last offset was delivered: hashes are looked for there alone, since
-- what it skipped may bear the same. A newer head than the one that was charged has a fresh budget.
--
-- Result: {ok, acked, off (the head, null without one), dlq (a dead letter was filed, or should
-- have been), dropped, leaseReleased, freed (a retry delay ended early), covered, conflated
-- (messages skipped, when there are any), queue, partition,
-- letters, filed (offsets), filedItems, rejectedItems (places in p_hashes, from 0), noopHashes,
-- staleHashes, unresolvedHashes} with hashes in hex; ok false comes with error. p_tenant, when
-- given, must own the partition. repeated: the lease is not the caller's any more, and everything it
-- completes was completed before; nothing was done. droppedItems and redeliveredItems (completed, but
-- behind a message that comes back) are places in p_hashes, present only if there are any.
CREATE OR REPLACE FUNCTION queen.log_ack_by_hash_v1(
    p_pid uuid, p_group text, p_worker text, p_hashes bytea[], p_statuses text[],
    p_tenant uuid DEFAULT NULL, p_errors text[] DEFAULT NULL,
    p_letter_offsets bigint[] DEFAULT NULL, p_letter_ids uuid[] DEFAULT NULL,
    p_letter_txns text[] DEFAULT NULL, p_letter_traces uuid[] DEFAULT NULL,
    p_letter_producers text[] DEFAULT NULL, p_letter_payloads bytea[] DEFAULT NULL,
    p_letter_encrypted boolean[] DEFAULT NULL, p_letter_times timestamptz[] DEFAULT NULL,
    p_last boolean DEFAULT false)
RETURNS jsonb
LANGUAGE plpgsql
SET plan_cache_mode = force_generic_plan SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_n          integer := coalesce(cardinality(p_letter_offsets), 0);
    v_last       boolean := p_last OR p_letter_offsets IS NULL;
    v_result     jsonb := jsonb_build_object(
        'ok', false, 'acked', 0, 'off', NULL, 'dlq', false, 'dropped', false,
        'leaseReleased', false, 'freed', false, 'covered', false, 'letters', NULL,
        'filed', '[]'::jsonb, 'filedItems', '[]'::jsonb, 'rejectedItems', '[]'::jsonb,
        'noopHashes', '[]'::jsonb, 'staleHashes', '[]'::jsonb, 'unresolvedHashes', '[]'::jsonb);
    v_part       record;
    v_row        record;
    v_now        timestamptz;
    v_held       boolean;           -- a live lease bounds the span
    v_waiting    boolean;           -- a retry delay keeps the partition
    v_alone      boolean;           -- of the batch only the end was delivered
    v_skipped    bigint := 0;
    v_positions  bigint[];
    v_rest       bytea[];
    v_completed  bigint;
    v_to         bigint;
    v_signal     record;
    v_head       bigint;            -- the lowest signal
    v_passed     boolean := false;  -- one was given up
    v_stopped    boolean := false;  -- one has to come back
    v_spent      integer;           -- of the budget of the signal at hand
    v_charge     bigint;
    v_hold       timestamptz;
    v_dropped    bigint[] := '{}';
    v_filed      bigint[] := '{}';
    v_retries    integer[] := '{}';
    v_missing    boolean := false;  -- a letter that can still be brought
    v_rejected   bigint;            -- the position whose letter cannot
    v_release    boolean;
    v_covered    boolean := false;
    v_lists      record;
BEGIN
    IF coalesce(cardinality(p_hashes), 0) <> coalesce(cardinality(p_statuses), 0)
       OR coalesce(nullif(cardinality(p_errors), 0), cardinality(p_hashes))
          <> cardinality(p_hashes)
       OR v_n > 0 AND (
           cardinality(p_letter_ids) IS DISTINCT FROM v_n
           OR cardinality(p_letter_txns) IS DISTINCT FROM v_n
           OR cardinality(p_letter_traces) IS DISTINCT FROM v_n
           OR cardinality(p_letter_producers) IS DISTINCT FROM v_n
           OR cardinality(p_letter_payloads) IS DISTINCT FROM v_n
           OR cardinality(p_letter_encrypted) IS DISTINCT FROM v_n
           OR cardinality(p_letter_times) IS DISTINCT FROM v_n) THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    IF EXISTS (SELECT 1 FROM unnest(p_statuses) s
               WHERE s IS NULL OR s NOT IN ('completed', 'failed', 'retry', 'dlq')) THEN
        RAISE EXCEPTION 'unknown ack status; allowed: completed, failed, retry, dlq'
            USING ERRCODE = '22023';
    END IF;
    IF v_n > 0 THEN
        PERFORM 1 FROM queen.queues q
        WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_pid)
        FOR KEY SHARE;
    END IF;
    SELECT q.id AS queue_id, q.tenant_id, q.name AS queue, p.name AS part, p.txns_start,
           p.log_start, q.retry_limit, q.retry_delay,
           q.dead_letter_queue OR q.dlq_after_max_retries AS dead_letters
    INTO v_part
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN v_result || jsonb_build_object('error', 'partition not found');
    ELSIF v_part.tenant_id <> p_tenant THEN
        RETURN v_result || jsonb_build_object('error', 'partition not owned by tenant');
    END IF;
    v_result := v_result || jsonb_build_object('queue', v_part.queue, 'partition', v_part.part);
    SELECT c.committed, c.batch_end, c.worker_id, c.lease_expires_at,
           c.batch_retry_count, c.retry_offset, c.lease_conflated
    INTO v_row
    FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN v_result || jsonb_build_object('error', 'consumer not found');
    END IF;
    v_now := queen._clock();
    v_held := v_row.batch_end IS NOT NULL AND v_row.worker_id IS NOT NULL
              AND coalesce(v_row.lease_expires_at > v_now, false);
    IF coalesce(p_worker, '') <> ''
       AND NOT (v_held AND v_row.worker_id = p_worker) THEN
        -- Clients send an ack again whose answer they lost, and it ended the lease: what it
        -- completed is completed. The look stays near the cursor, no pop gives more than that.
        IF cardinality(p_hashes) > 0 AND v_row.committed >= 0 AND NOT EXISTS (
               SELECT 1 FROM unnest(p_statuses) s WHERE s <> 'completed')
           AND NOT EXISTS (
               SELECT 1 FROM generate_subscripts(p_hashes, 1) AS u (ord)
               LEFT JOIN queen._resolve(
                   p_pid, p_hashes, greatest(v_row.committed - 9999, v_part.txns_start),
                   v_row.committed) r ON r.n = u.ord
               WHERE r.n IS NULL) THEN
            RETURN v_result || jsonb_build_object(
                'ok', true, 'repeated', true,
                'noopHashes', (SELECT jsonb_agg(encode(h, 'hex')) FROM unnest(p_hashes) h));
        END IF;
        RETURN v_result || jsonb_build_object('error', 'invalid or expired lease');
    END IF;

    v_alone := v_held AND v_row.lease_conflated;
    SELECT array_agg(r.pos ORDER BY u.ord) INTO v_positions
    FROM generate_subscripts(p_hashes, 1) AS u (ord)
    LEFT JOIN queen._resolve(
        p_pid, p_hashes, CASE WHEN v_alone THEN v_row.batch_end
                              ELSE greatest(v_row.committed + 1, v_part.txns_start) END,
        CASE WHEN v_held THEN v_row.batch_end ELSE 9223372036854775807 END) r ON r.n = u.ord;
    SELECT max(a.pos) INTO v_completed
    FROM unnest(v_positions, p_statuses) AS a (pos, word) WHERE a.word = 'completed';

    v_to := v_row.committed;
    v_completed := greatest(v_completed, v_to);
    FOR v_signal IN
        SELECT n.pos, n.rank, l.pos IS NOT NULL AS letter
        FROM (SELECT a.pos, min(array_position(ARRAY['dlq', 'failed', 'retry'], a.word)) AS rank
              FROM unnest(v_positions, p_statuses) AS a (pos, word)
              WHERE a.pos IS NOT NULL AND a.word <> 'completed'
              GROUP BY a.pos) n
        LEFT JOIN unnest(p_letter_offsets) AS l (pos) ON l.pos = n.pos
        ORDER BY n.pos
    LOOP
        v_head := coalesce(v_head, v_signal.pos);
        v_to := greatest(v_to, least(v_completed, v_signal.pos - 1));
        -- The budget counts once per call, and starts anew when this call passes what was charged.
        v_spent := CASE WHEN v_passed OR v_to >= v_row.retry_offset
                             OR v_alone AND v_signal.pos > v_row.retry_offset
                        THEN 0 ELSE v_row.batch_retry_count END;
        v_stopped := true;
        EXIT WHEN v_signal.rank = 3 OR v_passed AND v_to < v_signal.pos - 1;
        IF v_signal.rank = 2 AND v_spent < v_part.retry_limit THEN
            v_charge := v_signal.pos;
            EXIT;
        ELSIF v_signal.rank = 1 OR v_part.dead_letters THEN
            IF v_last AND NOT v_signal.letter THEN
                v_rejected := v_signal.pos;
                EXIT;
            END IF;
            v_missing := v_missing OR NOT v_signal.letter;
            v_filed := array_append(v_filed, v_signal.pos);
            v_retries := array_append(v_retries, v_spent);
        ELSE
            v_dropped := array_append(v_dropped, v_signal.pos);
        END IF;
        v_stopped := false;
        v_passed := true;
        v_to := v_signal.pos;
    END LOOP;
    IF NOT v_stopped THEN
        v_to := greatest(v_to, v_completed);
    END IF;
    IF v_missing THEN
        RETURN v_result || jsonb_build_object(
            'ok', true, 'off', v_head, 'dlq', true, 'letters', to_jsonb(v_filed));
    END IF;

    v_waiting := coalesce(v_row.worker_id = '' AND v_row.lease_expires_at > v_now, false)
                 AND v_row.batch_end IS NULL;
    IF v_waiting THEN
        -- Ends with the head it was for; whatever else is acked meanwhile does not hasten that.
        v_release := v_charge IS NOT NULL OR coalesce(v_to >= v_row.retry_offset, false);
    ELSIF v_head IS NOT NULL THEN
        v_release := true;
    ELSE
        v_release := coalesce(v_to >= v_row.batch_end, false);
        v_covered := v_release AND v_held;
    END IF;
    IF v_alone AND v_to >= v_row.batch_end THEN
        v_skipped := greatest(v_to - v_row.committed - 1, 0);
    END IF;
    IF v_charge IS NOT NULL AND v_part.retry_delay > 0 THEN
        v_hold := v_now + v_part.retry_delay * interval '1 ms';
    END IF;
    IF v_release OR v_to > v_row.committed THEN
        PERFORM queen._settle(p_pid, p_group, v_to, v_release, v_charge,
                              v_passed OR v_alone AND coalesce(v_head > v_row.retry_offset, false),
                              v_to - v_row.committed - v_skipped, v_hold);
    END IF;
    IF v_skipped > 0 THEN
        v_result := v_result || jsonb_build_object('conflated', v_skipped);
    END IF;
    IF cardinality(v_filed) > 0 THEN
        INSERT INTO queen.log_dlq
            (queue_id, partition_id, consumer_group, "offset", message_id, transaction_id,
             trace_id, producer_sub, payload, encrypted, error, retry_count, created_at, failed_at)
        SELECT v_part.queue_id, p_pid, p_group, f.pos, l.id, l.txn,
               nullif(l.trace, '00000000-0000-0000-0000-000000000000'), nullif(l.producer, ''),
               l.payload, l.encrypted, coalesce(o.error, h.error, 'Retries exhausted'), f.retries,
               l.at, v_now
        FROM unnest(v_filed, v_retries) AS f (pos, retries)
        JOIN unnest(p_letter_offsets, p_letter_ids, p_letter_txns, p_letter_traces,
                    p_letter_producers, p_letter_payloads, p_letter_encrypted, p_letter_times)
             AS l (pos, id, txn, trace, producer, payload, encrypted, at) ON l.pos = f.pos
        LEFT JOIN (
            SELECT DISTINCT ON (a.pos) a.pos, a.error
            FROM unnest(v_positions, p_statuses, p_errors) WITH ORDINALITY
                 AS a (pos, word, error, ord)
            WHERE a.word <> 'completed' AND a.error <> ''
            ORDER BY a.pos, a.ord) o ON o.pos = f.pos
        LEFT JOIN (
            SELECT a.error
            FROM unnest(v_positions, p_statuses, p_errors) WITH ORDINALITY
                 AS a (pos, word, error, ord)
            WHERE a.word <> 'completed' AND a.error <> ''
            ORDER BY a.pos IS DISTINCT FROM v_head, a.ord LIMIT 1) h ON true
        ORDER BY f.pos;
    END IF;
    IF cardinality(v_filed) > 0 OR v_rejected IS NOT NULL THEN
        SELECT coalesce(jsonb_agg(a.ord - 1 ORDER BY a.ord)
                            FILTER (WHERE a.pos IS DISTINCT FROM v_rejected), '[]') AS filed,
               coalesce(jsonb_agg(a.ord - 1 ORDER BY a.ord)
                            FILTER (WHERE a.pos = v_rejected), '[]') AS rejected
        INTO v_lists
        FROM unnest(v_positions, p_statuses) WITH ORDINALITY AS a (pos, word, ord)
        JOIN unnest(array_append(v_filed, v_rejected)) AS f (pos) ON f.pos = a.pos
        WHERE a.word IN ('dlq', 'failed');
        v_result := v_result || jsonb_build_object(
            'dlq', true, 'filed', to_jsonb(v_filed), 'filedItems', v_lists.filed,
            'rejectedItems', v_lists.rejected);
    END IF;
    IF v_dropped <> '{}' THEN
        INSERT INTO queen.log_dropped
        SELECT v_part.queue_id, p_pid, pos FROM unnest(v_dropped) pos WHERE pos >= v_part.log_start
        ON CONFLICT DO NOTHING;
        v_result := v_result || jsonb_build_object('droppedItems', ARRAY(
            SELECT a.ord - 1 FROM unnest(v_positions, p_statuses) WITH ORDINALITY AS a (pos, word, ord)
            WHERE a.word = 'failed' AND a.pos IN (SELECT unnest(v_dropped)) ORDER BY 1));
    END IF;
    IF v_completed > v_to THEN
        v_result := v_result || jsonb_build_object('redeliveredItems', ARRAY(
            SELECT a.ord - 1 FROM unnest(v_positions, p_statuses) WITH ORDINALITY AS a (pos, word, ord)
            WHERE a.word = 'completed' AND a.pos > v_to ORDER BY 1));
    END IF;

    -- What was not in the span is classified by a second look, which is rare.
    IF array_position(v_positions, NULL) IS NOT NULL THEN
        v_rest := ARRAY(SELECT a.hash FROM unnest(p_hashes, v_positions) WITH ORDINALITY
                             AS a (hash, pos, ord) WHERE a.pos IS NULL ORDER BY a.ord);
        SELECT coalesce(jsonb_agg(encode(h.hash, 'hex') ORDER BY h.ord)
                            FILTER (WHERE r.pos <= v_row.committed), '[]') AS noop,
               coalesce(jsonb_agg(encode(h.hash, 'hex') ORDER BY h.ord)
                            FILTER (WHERE r.pos > v_row.committed), '[]') AS stale,
               coalesce(jsonb_agg(encode(h.hash, 'hex') ORDER BY h.ord)
                            FILTER (WHERE r.pos IS NULL), '[]') AS unresolved
        INTO v_lists
        FROM unnest(v_rest) WITH ORDINALITY AS h (hash, ord)
        LEFT JOIN queen._resolve(p_pid, v_rest, v_part.txns_start, 9223372036854775807) r
          ON r.n = h.ord;
        v_result := v_result || jsonb_build_object(
            'noopHashes', v_lists.noop, 'staleHashes', v_lists.stale,
            'unresolvedHashes', v_lists.unresolved);
    END IF;
    RETURN v_result || jsonb_build_object(
        'ok', true, 'acked', v_to - v_row.committed, 'off', v_head, 'dropped', v_dropped <> '{}',
        'covered', v_covered, 'freed', v_waiting AND v_release AND v_hold IS NULL,
        'leaseReleased', v_release AND coalesce(v_row.worker_id, '') <> '');
END $$;
