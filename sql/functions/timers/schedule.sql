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
-- log_timers_apply_v3 and the deletion of a queue wait for them. Firing uses SKIP LOCKED, because one
-- cancel in a long transaction would otherwise stop a broker's whole batch.
--
-- A claim is never a HOT update, so the table's fillfactor made no measurable difference.
-- `queen-bench vacuum` measures the cost of vacuuming.
--
-- Errors: 22023 (QTIMER) for invalid arguments, raised before anything is written.

-- Checks all operations before the first write. Undoing one by itself would need a subtransaction for each, and
-- more than 64 of those slow down every session of the server.
CREATE OR REPLACE FUNCTION queen._check_timer_operations(p_operations queen.timer_operation_v2[]) RETURNS void
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_wrong record;
BEGIN
    SELECT w.* INTO v_wrong
    FROM (SELECT o.ordinality AS n, CASE
              WHEN o.kind IS NULL OR o.kind NOT IN ('schedule', 'reschedule', 'cancel', 'debounce')
                  THEN format('op "%s" is none of schedule, reschedule, cancel, debounce', o.kind)
              WHEN coalesce(o.queue, '') = '' THEN 'empty queue name'
              WHEN length(o.queue) > 255 THEN 'queue name of more than 255 characters'
              WHEN coalesce(o.key, '') = '' THEN 'empty timer key'
              WHEN o.kind <> 'debounce' AND count(*) OVER (PARTITION BY o.queue COLLATE "C", o.key COLLATE "C") > 1
                  THEN format('timer "%s" of queue "%s" more than once in a call', o.key, o.queue)
              WHEN o.kind = 'cancel' THEN NULL
              WHEN coalesce(o.partition, '') = '' THEN 'empty partition name'
              WHEN coalesce(o.transaction_id, '') = '' THEN 'empty transaction id'
              WHEN o.delay_us IS NULL AND o.at IS NULL AND o.recurrence IS NULL THEN 'no delay'
              WHEN o.delay_us > queen._longest_delay() THEN 'delay of more than a century'
              WHEN o.message_id IS NULL THEN 'no message id'
              WHEN o.payload IS NULL THEN 'no payload'
              WHEN o.payload_zstd IS NULL OR o.encrypted IS NULL THEN 'no form of the payload'
              END AS why
          FROM unnest(p_operations) WITH ORDINALITY o) w
    WHERE w.why IS NOT NULL
    ORDER BY w.n LIMIT 1;
    IF FOUND THEN
        RAISE EXCEPTION 'QTIMER: operation %: %', v_wrong.n - 1, v_wrong.why USING ERRCODE = '22023';
    END IF;
END $$;

-- A century in microseconds, which is far from an overflow.
CREATE OR REPLACE FUNCTION queen._longest_delay() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 36525::bigint * 86400 * 1000000 $$;

-- When an operation wants its timer to be due; null if it does not say.
CREATE OR REPLACE FUNCTION queen._requested_time(o queen.timer_operation_v2, p_now timestamptz) RETURNS timestamptz
LANGUAGE sql STABLE AS $$
    SELECT coalesce(o.at, p_now + interval '1 microsecond' * CASE WHEN o.delay_us < -queen._longest_delay()
                                                                  THEN -queen._longest_delay() ELSE o.delay_us END)
$$;

-- Applies one operation. Returns null if a concurrent call has just inserted the timer.
CREATE OR REPLACE FUNCTION queen._apply_timer(p_tenant uuid, p_op queen.timer_operation_v2) RETURNS queen.timer_result
LANGUAGE plpgsql AS $$
DECLARE
    v_old    record;
    v_exists boolean;
    v_firing boolean;
    v_latest timestamptz;
    v_now    timestamptz;
    v_at     timestamptz;
    v_txn    text := p_op.transaction_id;
    v_series text := CASE WHEN p_op.recurrence IS NOT NULL THEN p_op.transaction_id END;
BEGIN
    SELECT t.txn, t.claim_token, t.claimed_until, t.deliver_at, t.recurrence, t.job_id, t.latest_at, t.next_at, t.task,
           t.last_error, t.ctid AS tid
    INTO v_old
    FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_op.queue AND t.timer_key = p_op.key
    FOR UPDATE;
    v_exists := FOUND;
    v_now := queen._clock(); -- after any wait for the lock
    v_firing := v_old.claim_token IS NOT NULL AND v_old.claimed_until > v_now AND v_old.recurrence IS NULL;
    IF v_firing AND p_op.kind <> 'debounce' THEN
        RETURN ROW('too_late', v_old.txn, NULL, NULL, NULL)::queen.timer_result;
    ELSIF p_op.kind = 'cancel' AND NOT v_exists THEN
        RETURN ROW('absent', v_txn, NULL, NULL, NULL)::queen.timer_result;
    ELSIF p_op.kind = 'cancel' THEN
        IF coalesce(v_old.job_id, v_old.task) IS NOT NULL THEN
            PERFORM queen._notify_timers(ARRAY[v_old.tid], 'cancelled');
            PERFORM queen._keep_payloads(ARRAY[v_old.tid]);
        END IF;
        DELETE FROM queen.log_timers t
        WHERE t.tenant_id = p_tenant AND t.queue = p_op.queue AND t.timer_key = p_op.key;
        PERFORM queen._end_scheduled_job(p_tenant, p_op.queue, p_op.key, v_old.job_id, 'cancelled');
        RETURN ROW('cancelled', v_old.txn, NULL, NULL, NULL)::queen.timer_result;
    END IF;

    v_at := queen._requested_time(p_op, v_now);
    IF p_op.kind = 'debounce' THEN
        -- The first call since the timer began to fire starts the longest wait.
        v_latest := coalesce(CASE WHEN NOT v_firing OR v_old.next_at IS NOT NULL THEN v_old.latest_at END,
                             v_now + p_op.max_wait_ms * interval '1 ms', 'infinity');
        v_at := least(v_at, v_latest);
    END IF;
    IF p_op.recurrence IS NOT NULL THEN
        v_at := queen._first_occurrence(p_op.recurrence, v_at, CASE
            WHEN v_old.recurrence = p_op.recurrence AND v_old.last_error IS DISTINCT FROM queen._unknown_zone()
            THEN v_old.deliver_at END, v_now);
        v_txn := queen._occurrence_txn(v_txn, v_at);
    ELSIF (CASE WHEN p_op.deduplicate OR p_op.job_id IS NOT NULL OR v_latest IS NOT NULL
                THEN NOT queen._admit_timer(p_tenant, p_op, v_at, v_firing)
                WHEN NOT v_exists AND queen._may_be_resent(p_op.key, v_txn, p_op.message_id)
                THEN queen._is_taken(p_tenant, p_op, v_now) END) THEN
        RETURN ROW('duplicate', v_txn, NULL, NULL, NULL)::queen.timer_result;
    END IF;
    IF v_firing THEN  -- the broker has read the old message, and _finish_timers sets the timer again for this one
        UPDATE queen.log_timers t SET
            "partition" = p_op.partition, payload = p_op.payload, payload_zstd = p_op.payload_zstd,
            encrypted = p_op.encrypted, producer_sub = nullif(p_op.producer, ''), task = p_op.task,
            priority = nullif(p_op.priority, 0), latest_at = v_latest, next_at = v_at, next_txn = v_txn,
            updated_at = v_now
        WHERE t.tenant_id = p_tenant AND t.queue = p_op.queue AND t.timer_key = p_op.key;
    ELSIF v_exists THEN
        IF v_old.job_id IS DISTINCT FROM p_op.job_id OR p_op.recurrence IS NOT NULL THEN
            PERFORM queen._end_scheduled_job(p_tenant, p_op.queue, p_op.key, v_old.job_id, 'removed');
        END IF;
        UPDATE queen.log_timers t SET
            "partition" = p_op.partition, deliver_at = v_at, txn = v_txn, message_id = p_op.message_id,
            payload = p_op.payload, payload_zstd = p_op.payload_zstd, encrypted = p_op.encrypted,
            producer_sub = nullif(p_op.producer, ''), recurrence = p_op.recurrence, series_txn = v_series,
            priority = nullif(p_op.priority, 0), job_id = p_op.job_id, task = p_op.task, latest_at = v_latest,
            next_at = NULL, next_txn = NULL, parked = NULL, resumes = NULL,
            paused = CASE WHEN p_op.recurrence IS NOT NULL THEN t.paused END,
            attempts = 0, last_error = NULL, claimed_until = NULL, claim_token = NULL, updated_at = v_now
        WHERE t.tenant_id = p_tenant AND t.queue = p_op.queue AND t.timer_key = p_op.key;
    ELSE
        INSERT INTO queen.log_timers
            (tenant_id, queue, timer_key, "partition", deliver_at, txn, message_id, payload, payload_zstd,
             encrypted, producer_sub, created_at, updated_at, recurrence, series_txn, priority, job_id, task, latest_at)
        VALUES (p_tenant, p_op.queue, p_op.key, p_op.partition, v_at, v_txn, p_op.message_id, p_op.payload,
                p_op.payload_zstd, p_op.encrypted, nullif(p_op.producer, ''), v_now, v_now, p_op.recurrence, v_series,
                nullif(p_op.priority, 0), p_op.job_id, p_op.task, v_latest)
        ON CONFLICT (tenant_id, queue, timer_key) DO NOTHING;
        IF NOT FOUND THEN
            DELETE FROM queen.log_timer_keys k  -- the next attempt records the call again
            WHERE k.tenant_id = p_tenant AND k.queue = p_op.queue AND k.timer_key = queen._call_key(p_op)
              AND p_op.kind = 'debounce';
            RETURN NULL;
        END IF;
    END IF;
    RETURN ROW(CASE WHEN v_exists THEN 'rescheduled' ELSE 'scheduled' END, v_txn, p_op.message_id, v_at,
               extract(epoch FROM v_at - v_now) * 1000000)::queen.timer_result;
END $$;

-- Sets and cancels timers, all or none. Only debounce may repeat a queue and key.
--
-- The kinds are schedule, its synonym reschedule, debounce, and cancel, which uses only queue, key and transaction id.
-- A recurring timer (see recurrence.sql) needs neither a time nor a delay.
--
-- Returns a result for each operation. Its status is scheduled, rescheduled, cancelled, absent (with the
-- caller's transaction id), duplicate (see _admit_timer and delayed.sql), or too_late, for a claimed timer. A recurring
-- timer is never too late, because it would go on recurring; its fire then finds the claim gone. left_us is the time
-- until deliver_at.
CREATE OR REPLACE FUNCTION queen.log_timers_apply_v3(p_tenant uuid, p_operations queen.timer_operation_v2[])
RETURNS queen.timer_result[]
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_results queen.timer_result[];
    v_n       integer;
BEGIN
    IF p_tenant IS NULL THEN
        RAISE EXCEPTION 'QTIMER: no tenant' USING ERRCODE = '22023';
    END IF;
    PERFORM queen._check_timer_operations(p_operations);
    PERFORM pg_advisory_xact_lock_shared(queen._lock_number('deletion'), s.stripe)
    FROM (SELECT DISTINCT queen._deletion_stripe(p_tenant, o.queue) AS stripe FROM unnest(p_operations) o ORDER BY 1) s;
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    PERFORM queen._reject_deleted(p_tenant, ARRAY(SELECT o.queue FROM unnest(p_operations) o WHERE o.kind <> 'cancel'));
    IF cardinality(p_operations) > 1 THEN
        v_results := queen._insert_timers(p_tenant, p_operations);
        IF v_results IS NOT NULL THEN
            RETURN v_results;
        END IF;
    END IF;
    v_results := array_fill(NULL::queen.timer_result, ARRAY[cardinality(p_operations)]);
    FOR v_n IN SELECT o.ordinality FROM unnest(p_operations) WITH ORDINALITY o
               ORDER BY o.queue COLLATE "C", o.key COLLATE "C", 1 -- the order of locks
    LOOP
        WHILE (v_results[v_n]).status IS NULL LOOP
            v_results[v_n] := queen._apply_timer(p_tenant, p_operations[v_n]);
        END LOOP;
    END LOOP;
    RETURN v_results;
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
LANGUAGE sql VOLATILE AS $$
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
       OR NOT pg_try_advisory_xact_lock(queen._lock_number('timer_statistics'), 64) THEN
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
