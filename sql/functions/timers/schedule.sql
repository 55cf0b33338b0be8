-- Sets, cancels and reads timers. claim.sql and fire.sql move them into the log.
--
-- A timer cannot wait inside the log. A pop reads offsets without gaps, so a message that is not due
-- would block its partition; a message in a compressed segment cannot be cancelled; and it would keep
-- all later segments from expiring. So a timer waits in a row of its own. Firing stores the message
-- and deletes the row in one transaction, which needs no deduplication or tombstone. The price is
-- that a cancel after the fire reports "absent", which does not mean "not delivered".
--
-- Rows are keyed by names, without a queue or partition id:
--   - The queue may not exist until the timer fires. Setting a timer never writes to `queues`, where
--     two statements of one transaction could deadlock on the unique index.
--   - Partition cleanup does not read this table, so it does not slow down as timers grow.
--
-- A timer is claimed if claim_token is set and claimed_until is in the future. One that waits for
-- another attempt has no token, so it cannot be claimed yet but can be cancelled.
--
-- Lock order: these rows come before all others, by tenant, queue and key in byte order. Only
-- log_timers_apply_v1 and the deletion of a queue wait for them. Firing uses SKIP LOCKED, because one
-- cancel in a long transaction would otherwise stop a broker's whole batch.
--
-- A claim is never a HOT update, so the table's fillfactor made no measurable difference.
-- `queen-bench vacuum` measures the cost of vacuuming.
--
-- Errors: 22023 (QTIMER) for invalid arguments, raised before anything is written.

-- Sets and cancels timers, all or none. Each queue and key may occur once.
--
-- p_kinds: schedule, its synonym reschedule, or cancel, which uses only queue, key and transaction id.
-- p_delays: microseconds from now. p_schedules: null, or a JSON array with an object for each
-- operation, which may have `at` (in place of the delay) and `recurrence` (see recurrence.sql).
-- A recurring timer needs neither `at` nor a delay.
--
-- Returns a row for each operation. Its status is scheduled, rescheduled, cancelled, absent (with the
-- caller's transaction id) or too_late, for a claimed timer. A recurring timer is never too late,
-- because it would go on recurring; its fire then finds the claim gone. left_us is the time until
-- deliver_at.
CREATE OR REPLACE FUNCTION queen.log_timers_apply_v1(
    p_tenant uuid, p_kinds text[], p_queues text[], p_keys text[], p_txns text[],
    p_partitions text[], p_delays bigint[], p_ids uuid[], p_payloads bytea[], p_zstd boolean[],
    p_encrypted boolean[], p_producer text, p_schedules jsonb DEFAULT NULL)
RETURNS TABLE (status text, txn text, message_id uuid, deliver_at timestamptz, left_us bigint)
LANGUAGE plpgsql
SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    c_longest CONSTANT bigint := 36525::bigint * 86400 * 1000000; -- a century: far from overflow
    v_n        integer := coalesce(cardinality(p_kinds), 0);
    v_statuses text[] := array_fill(NULL::text, ARRAY[v_n]);
    v_txns     text[] := array_fill(NULL::text, ARRAY[v_n]);
    v_times    timestamptz[] := array_fill(NULL::timestamptz, ARRAY[v_n]);
    v_wrong    record;
    v_op       record;
    v_row      record;
    v_now      timestamptz;
    v_at       timestamptz;
    v_txn      text;
BEGIN
    IF p_tenant IS NULL THEN
        RAISE EXCEPTION 'QTIMER: no tenant' USING ERRCODE = '22023';
    ELSIF v_n <> ANY (ARRAY[
            coalesce(cardinality(p_queues), 0), coalesce(cardinality(p_keys), 0),
            coalesce(cardinality(p_txns), 0), coalesce(cardinality(p_partitions), 0),
            coalesce(cardinality(p_delays), 0), coalesce(cardinality(p_ids), 0),
            coalesce(cardinality(p_payloads), 0), coalesce(cardinality(p_zstd), 0),
            coalesce(cardinality(p_encrypted), 0)]) THEN
        RAISE EXCEPTION 'QTIMER: arrays of different length' USING ERRCODE = '22023';
    END IF;
    -- All of it before the first write: to take one op back by itself would need a subtransaction
    -- each, and more than 64 of them slow down every session of the server.
    SELECT w.* INTO v_wrong
    FROM (SELECT o.n, CASE
              WHEN o.kind IS NULL OR o.kind NOT IN ('schedule', 'reschedule', 'cancel')
                  THEN format('op "%s" is none of schedule, reschedule, cancel', o.kind)
              WHEN coalesce(o.queue, '') = '' THEN 'empty queue name'
              WHEN length(o.queue) > 255 THEN 'queue name of more than 255 characters'
              WHEN coalesce(o.key, '') = '' THEN 'empty timer key'
              WHEN count(*) OVER (PARTITION BY o.queue COLLATE "C", o.key COLLATE "C") > 1
                  THEN format('timer "%s" of queue "%s" more than once in a call', o.key, o.queue)
              WHEN o.kind = 'cancel' THEN NULL
              WHEN coalesce(o.part, '') = '' THEN 'empty partition name'
              WHEN coalesce(o.txn, '') = '' THEN 'empty transaction id'
              WHEN o.delay IS NULL AND coalesce(p_schedules -> (o.n::integer - 1), '{}') = '{}'
                  THEN 'no delay'
              WHEN o.delay > c_longest THEN 'delay of more than a century'
              WHEN o.id IS NULL THEN 'no message id'
              WHEN o.payload IS NULL THEN 'no payload'
              WHEN o.zstd IS NULL OR o.encrypted IS NULL THEN 'no form of the payload'
              END AS why
          FROM unnest(p_kinds, p_queues, p_keys, p_txns, p_partitions, p_delays, p_ids, p_payloads,
                      p_zstd, p_encrypted) WITH ORDINALITY
               AS o (kind, queue, key, txn, part, delay, id, payload, zstd, encrypted, n)) w
    WHERE w.why IS NOT NULL
    ORDER BY w.n LIMIT 1;
    IF FOUND THEN
        RAISE EXCEPTION 'QTIMER: operation %: %', v_wrong.n - 1, v_wrong.why
            USING ERRCODE = '22023';
    END IF;

    FOR v_op IN
        SELECT o.n::integer AS n, o.kind, o.queue, o.key,
               CASE WHEN o.delay < -c_longest THEN -c_longest ELSE o.delay END AS delay,
               (p_schedules -> (o.n::integer - 1) ->> 'at')::timestamptz AS at,
               p_schedules -> (o.n::integer - 1) -> 'recurrence' AS recurrence
        FROM unnest(p_kinds, p_queues, p_keys, p_delays) WITH ORDINALITY
             AS o (kind, queue, key, delay, n)
        ORDER BY o.queue COLLATE "C", o.key COLLATE "C" -- the order of locks
    LOOP
        LOOP
            SELECT t.txn, t.claim_token, t.claimed_until, t.deliver_at, t.recurrence INTO v_row
            FROM queen.log_timers t
            WHERE t.tenant_id = p_tenant AND t.queue = v_op.queue AND t.timer_key = v_op.key
            FOR UPDATE;
            v_now := queen._clock(); -- after any wait for the lock
            IF v_row.claim_token IS NOT NULL AND v_row.claimed_until > v_now
               AND v_row.recurrence IS NULL THEN
                v_statuses[v_op.n] := 'too_late';
                v_txns[v_op.n] := v_row.txn;
                EXIT;
            ELSIF v_op.kind = 'cancel' AND NOT FOUND THEN
                v_statuses[v_op.n] := 'absent';
                v_txns[v_op.n] := p_txns[v_op.n];
                EXIT;
            ELSIF v_op.kind = 'cancel' THEN
                DELETE FROM queen.log_timers t
                WHERE t.tenant_id = p_tenant AND t.queue = v_op.queue AND t.timer_key = v_op.key;
                v_statuses[v_op.n] := 'cancelled';
                v_txns[v_op.n] := v_row.txn;
                EXIT;
            END IF;

            v_at := coalesce(v_op.at, v_now + v_op.delay * interval '1 microsecond');
            v_txn := p_txns[v_op.n];
            IF v_op.recurrence IS NOT NULL THEN
                v_at := queen._first_occurrence(
                    v_op.recurrence, v_at,
                    CASE WHEN v_row.recurrence = v_op.recurrence THEN v_row.deliver_at END, v_now);
                v_txn := queen._occurrence_txn(v_txn, v_at);
            END IF;
            IF FOUND THEN
                UPDATE queen.log_timers t SET
                    "partition" = p_partitions[v_op.n], deliver_at = v_at, txn = v_txn,
                    message_id = p_ids[v_op.n],
                    payload = p_payloads[v_op.n], payload_zstd = p_zstd[v_op.n],
                    encrypted = p_encrypted[v_op.n], producer_sub = nullif(p_producer, ''),
                    recurrence = v_op.recurrence,
                    series_txn = CASE WHEN v_op.recurrence IS NOT NULL THEN p_txns[v_op.n] END,
                    attempts = 0, last_error = NULL, claimed_until = NULL, claim_token = NULL,
                    updated_at = v_now
                WHERE t.tenant_id = p_tenant AND t.queue = v_op.queue AND t.timer_key = v_op.key;
                v_statuses[v_op.n] := 'rescheduled';
            ELSE
                INSERT INTO queen.log_timers
                    (tenant_id, queue, timer_key, "partition", deliver_at, txn, message_id, payload,
                     payload_zstd, encrypted, producer_sub, created_at, updated_at, recurrence,
                     series_txn)
                VALUES (p_tenant, v_op.queue, v_op.key, p_partitions[v_op.n], v_at, v_txn,
                        p_ids[v_op.n], p_payloads[v_op.n], p_zstd[v_op.n], p_encrypted[v_op.n],
                        nullif(p_producer, ''), v_now, v_now, v_op.recurrence,
                        CASE WHEN v_op.recurrence IS NOT NULL THEN p_txns[v_op.n] END)
                ON CONFLICT (tenant_id, queue, timer_key) DO NOTHING;
                CONTINUE WHEN NOT FOUND; -- a concurrent call inserted the row; lock it
                v_statuses[v_op.n] := 'scheduled';
            END IF;
            v_times[v_op.n] := v_at;
            v_txns[v_op.n] := v_txn;
            EXIT;
        END LOOP;
    END LOOP;

    IF array_position(v_statuses, NULL) IS NOT NULL THEN
        RAISE EXCEPTION 'QTIMER: an operation without a result' USING ERRCODE = 'XX000';
    END IF;
    v_now := queen._clock();
    RETURN QUERY
    SELECT r.status, r.txn, CASE WHEN r.at IS NOT NULL THEN p_ids[r.n] END, r.at,
           (extract(epoch FROM r.at - v_now) * 1000000)::bigint
    FROM unnest(v_statuses, v_txns, v_times) WITH ORDINALITY AS r (status, txn, at, n)
    ORDER BY r.n;
END $$;

-- One timer as it waits; no row when there is none.
CREATE OR REPLACE FUNCTION queen.log_timers_peek_v2(p_tenant uuid, p_queue text, p_key text)
RETURNS TABLE (timer_key text, "partition" text, deliver_at timestamptz, txn text, message_id uuid,
               payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text,
               attempts integer, last_error text, claimed boolean, created_at timestamptz,
               updated_at timestamptz, every_ms bigint, cron text, timezone text)
LANGUAGE sql VOLATILE AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, t.payload,
           t.payload_zstd, t.encrypted, t.producer_sub, t.attempts, t.last_error,
           t.claim_token IS NOT NULL AND t.claimed_until > queen._clock(),
           t.created_at, t.updated_at, (t.recurrence -> 'everyMs')::bigint,
           t.recurrence ->> 'cron', t.recurrence ->> 'timezone'
    FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key = p_key
$$;

-- A page of a queue's timers from behind a key, in byte order, without payloads: p_limit rows, 1 to
-- 1000, and one more when there are more.
CREATE OR REPLACE FUNCTION queen.log_timers_list_v2(
    p_tenant uuid, p_queue text, p_after text, p_limit integer)
RETURNS TABLE (timer_key text, "partition" text, deliver_at timestamptz, txn text, message_id uuid,
               payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text,
               attempts integer, last_error text, claimed boolean, created_at timestamptz,
               updated_at timestamptz, every_ms bigint, cron text, timezone text)
LANGUAGE sql VOLATILE
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, ''::bytea,
           t.payload_zstd, t.encrypted, t.producer_sub, t.attempts, t.last_error,
           t.claim_token IS NOT NULL AND t.claimed_until > queen._clock(),
           t.created_at, t.updated_at, (t.recurrence -> 'everyMs')::bigint,
           t.recurrence ->> 'cron', t.recurrence ->> 'timezone'
    FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key > coalesce(p_after, '')
    ORDER BY t.timer_key
    LIMIT least(greatest(p_limit, 1), 1000) + 1
$$;

-- The same in the order of due time and key, from behind p_due and p_key. An index for it would slow
-- down every timer, so a page reads all timers of the queue.
CREATE OR REPLACE FUNCTION queen.log_timers_by_due_v1(
    p_tenant uuid, p_queue text, p_due timestamptz, p_key text, p_limit integer)
RETURNS TABLE (timer_key text, "partition" text, deliver_at timestamptz, txn text, message_id uuid,
               payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text,
               attempts integer, last_error text, claimed boolean, created_at timestamptz,
               updated_at timestamptz, every_ms bigint, cron text, timezone text)
LANGUAGE sql VOLATILE SET jit = off AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, ''::bytea,
           t.payload_zstd, t.encrypted, t.producer_sub, t.attempts, t.last_error,
           t.claim_token IS NOT NULL AND t.claimed_until > queen._clock(),
           t.created_at, t.updated_at, (t.recurrence -> 'everyMs')::bigint,
           t.recurrence ->> 'cron', t.recurrence ->> 'timezone'
    FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue
      AND (t.deliver_at, t.timer_key) > (coalesce(p_due, '-infinity'), p_key COLLATE "C")
    ORDER BY t.deliver_at, t.timer_key
    LIMIT least(greatest(p_limit, 1), 1000) + 1
$$;

-- How many keys begin with a prefix, literally. No key of the length that routes allow goes beyond
-- the prefix and 64 times the highest character.
CREATE OR REPLACE FUNCTION queen.log_timers_count_v1(p_tenant uuid, p_queue text, p_prefix text)
RETURNS bigint
LANGUAGE sql STABLE
SET enable_seqscan = off AS $$
    SELECT count(*) FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key >= p_prefix
      AND t.timer_key <= p_prefix || repeat(chr(1114111), 64)
$$;

-- Counts the timers of all tenants for their lists of queues, unless that was done in the last five
-- minutes or is being done: it reads the whole table, payloads that are stored apart excepted. A
-- million timers of 300 bytes take 0.2 to 0.4 s (2026-11-30, 2 shared cores, in memory).
-- @return whether it did
CREATE OR REPLACE FUNCTION queen.refresh_timer_stats_v1() RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    IF EXISTS (SELECT FROM queen.timer_stats s
               WHERE s.counted_at > v_now - interval '5 minutes' AND s.counted_at <= v_now)
       OR NOT pg_try_advisory_xact_lock(778120025, 64) THEN -- those below it are of the shards
        RETURN false;
    END IF;
    WITH counted AS (
        SELECT t.tenant_id, count(*) AS timers, sum(octet_length(t.payload)) AS bytes
        FROM queen.log_timers t
        GROUP BY t.tenant_id),
    gone AS (
        DELETE FROM queen.timer_stats s
        WHERE NOT EXISTS (SELECT FROM counted c WHERE c.tenant_id = s.tenant_id))
    INSERT INTO queen.timer_stats AS s (tenant_id, timers, bytes, counted_at)
    SELECT c.tenant_id, c.timers, c.bytes, v_now FROM counted c
    ON CONFLICT (tenant_id) DO UPDATE SET
        timers = excluded.timers, bytes = excluded.bytes, counted_at = excluded.counted_at;
    RETURN true;
END $$;
