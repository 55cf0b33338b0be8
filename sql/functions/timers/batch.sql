-- Stores a batch of new timers with one statement for each table.

-- Has the effect of _apply_timer for each operation, if all set timers that fire once and their timers, calls and jobs
-- are new. Otherwise it returns null, and has written nothing.
--
-- It writes table after table, which is not the lock order, and so gives up after a short wait.
CREATE OR REPLACE FUNCTION queen._insert_timers(p_tenant uuid, p_operations queen.timer_operation_v2[])
RETURNS queen.timer_result[]
LANGUAGE plpgsql SET lock_timeout = '10ms' AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_names  text[];
    v_queues queen.queues[];  -- of those names
    v_tracks boolean;
BEGIN
    SELECT array_agg(DISTINCT o.queue COLLATE "C"), bool_or(o.job_id IS NOT NULL) INTO v_names, v_tracks
    FROM unnest(p_operations) o
    HAVING bool_and(o.kind IN ('schedule', 'reschedule') AND o.recurrence IS NULL
                    AND NOT starts_with(o.transaction_id, 'dlq:'));
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_queues := ARRAY(SELECT queen._queue(p_tenant, n) FROM unnest(v_names) n);

    INSERT INTO queen.log_timer_keys (tenant_id, queue, timer_key, task, expires_at)
    SELECT p_tenant, o.queue, queen._call_key(o), o.task,
           queen._call_expiry(s.q, queen._requested_time(o, v_now), v_now)
    FROM unnest(p_operations) o, LATERAL (SELECT v_queues[array_position(v_names, o.queue)] AS q) s
    WHERE o.deduplicate AND (s.q).dedup_window_seconds IS DISTINCT FROM 0;
    IF v_tracks THEN
        INSERT INTO queen.jobs (queue_id, job_id, timer_key, transaction_id, priority, task, created_at, check_at)
        SELECT (s.q).id, o.job_id, o.key, o.transaction_id,
               CASE WHEN (s.q).ordering = 'none' THEN coalesce(o.priority, 0) ELSE 0 END, o.task, v_now,
               queen._job_check_time(s.q, v_now)
        FROM unnest(p_operations) o, LATERAL (SELECT v_queues[array_position(v_names, o.queue)] AS q) s
        WHERE o.job_id IS NOT NULL AND (s.q).ack_mode = 'individual';
    END IF;
    -- Claims take timers with the same time in the order of their rows, and fire them in the order of their keys.
    INSERT INTO queen.log_timers
        (tenant_id, queue, timer_key, "partition", deliver_at, txn, message_id, payload, payload_zstd, encrypted,
         producer_sub, created_at, updated_at, priority, job_id, task)
    SELECT p_tenant, o.queue, o.key, o.partition, queen._requested_time(o, v_now), o.transaction_id, o.message_id,
           o.payload, o.payload_zstd, o.encrypted, nullif(o.producer, ''), v_now, v_now, nullif(o.priority, 0),
           o.job_id, o.task
    FROM unnest(p_operations) o ORDER BY o.key COLLATE "C";
    -- This follows the insert, which has waited for a timer that was being appended.
    IF EXISTS (SELECT FROM unnest(p_operations) o
               WHERE CASE WHEN NOT o.deduplicate AND queen._may_be_resent(o.key, o.transaction_id, o.message_id)
                          THEN queen._is_taken(p_tenant, o, v_now) END) THEN
        RAISE unique_violation;
    END IF;

    RETURN ARRAY(SELECT ROW('scheduled', o.transaction_id, o.message_id, s.at,
                            date_part('epoch', s.at - v_now) * 1000000)::queen.timer_result
                 FROM unnest(p_operations) o, LATERAL (SELECT queen._requested_time(o, v_now) AS at) s);
EXCEPTION WHEN unique_violation OR lock_not_available OR deadlock_detected THEN
    RETURN NULL;
END $$;
