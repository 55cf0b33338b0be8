-- Per-minute counters. Each broker adds a sample to its own rows every few
-- seconds, so brokers never wait for each other. Both tables are leaves in the lock order.
--
-- A gauge is stored as its value times the sample's length, in a column named *_seconds. Such
-- columns add up like counters, and dividing by the recorded time gives the gauge's mean.

-- Adds a sample, or returns false if it was added before. The keys of p_sample are columns of
-- broker_minutes, and `queues` lists objects with `tenant`, `queue` and columns of queue_minutes.
CREATE OR REPLACE FUNCTION queen.analytics_record_v1(p_sample jsonb) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_new queen.broker_minutes := jsonb_populate_record(NULL::queen.broker_minutes, p_sample);
BEGIN
    -- Samples end just after a minute boundary, so the midpoint decides.
    v_new.minute := date_trunc('minute', v_new.began_at + (v_new.ended_at - v_new.began_at) / 2);
    v_new.queue_rows := 0;
    INSERT INTO queen.broker_minutes AS b SELECT v_new.*
    ON CONFLICT (minute, process) DO UPDATE SET
        last_sample = excluded.last_sample,
        ended_at = greatest(b.ended_at, excluded.ended_at),
        cpu_user_seconds = b.cpu_user_seconds + excluded.cpu_user_seconds,
        cpu_system_seconds = b.cpu_system_seconds + excluded.cpu_system_seconds,
        rss_byte_seconds = b.rss_byte_seconds + excluded.rss_byte_seconds,
        pool_size_seconds = b.pool_size_seconds + excluded.pool_size_seconds,
        pool_active_seconds = b.pool_active_seconds + excluded.pool_active_seconds,
        pool_min_free = least(b.pool_min_free, excluded.pool_min_free),
        statements = b.statements + excluded.statements,
        db_errors = b.db_errors + excluded.db_errors,
        loop_lags = b.loop_lags + excluded.loop_lags,
        loop_lag_sum_ms = b.loop_lag_sum_ms + excluded.loop_lag_sum_ms,
        loop_lag_max_ms = greatest(b.loop_lag_max_ms, excluded.loop_lag_max_ms)
    WHERE b.last_sample < excluded.last_sample;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    WITH stored AS (
        INSERT INTO queen.queue_minutes AS m
        SELECT q.id, v_new.minute, v_new.broker, n.push_requests, n.push_messages, n.pop_requests,
               n.pop_messages, n.pop_empty, n.ack_requests, n.ack_completed, n.ack_failed,
               n.dead_letters, n.transactions, n.lag_sum_ms, n.lag_max_ms, n.parked_seconds,
               s.partitions
        FROM jsonb_array_elements(p_sample -> 'queues') AS e (entry),
             jsonb_populate_record(NULL::queen.queue_minutes, e.entry) n,
             LATERAL (SELECT q.id FROM queen.queues q  -- skips a queue that is being deleted
                      WHERE q.tenant_id = (e.entry ->> 'tenant')::uuid
                        AND q.name = e.entry ->> 'queue' FOR KEY SHARE SKIP LOCKED) q
             LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats s WHERE s.queue_id = q.id OFFSET 0) s ON true
        ORDER BY q.id
        ON CONFLICT (queue_id, minute, broker) DO UPDATE SET
            push_requests = m.push_requests + excluded.push_requests,
            push_messages = m.push_messages + excluded.push_messages,
            pop_requests = m.pop_requests + excluded.pop_requests,
            pop_messages = m.pop_messages + excluded.pop_messages,
            pop_empty = m.pop_empty + excluded.pop_empty,
            ack_requests = m.ack_requests + excluded.ack_requests,
            ack_completed = m.ack_completed + excluded.ack_completed,
            ack_failed = m.ack_failed + excluded.ack_failed,
            dead_letters = m.dead_letters + excluded.dead_letters,
            transactions = m.transactions + excluded.transactions,
            lag_sum_ms = m.lag_sum_ms + excluded.lag_sum_ms,
            lag_max_ms = greatest(m.lag_max_ms, excluded.lag_max_ms),
            parked_seconds = m.parked_seconds + excluded.parked_seconds,
            partitions = excluded.partitions
        RETURNING m.xmax = 0 AS inserted)
    UPDATE queen.broker_minutes b SET queue_rows = b.queue_rows + s.added
    FROM (SELECT count(*) AS added FROM stored WHERE inserted) s
    WHERE b.minute = v_new.minute AND b.process = v_new.process AND s.added > 0;
    RETURN true;
END $$;

-- Drops the minutes that are too old or that take queue_minutes above p_max_rows. The broker rows
-- go first, which hides a minute while its queue rows are deleted, p_batch at a time. Returns true
-- if there may be more.
CREATE OR REPLACE FUNCTION queen.analytics_prune_v1(
    p_max_age_ms bigint, p_max_rows bigint, p_batch integer DEFAULT 10000)
RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_cutoff timestamptz := queen._clock() - p_max_age_ms * interval '1 ms';
    v_due    tid[];
    v_backlogs integer;
    v_tasks  integer;
    v_groups integer;
BEGIN
    SELECT greatest(v_cutoff, max(b.minute)) INTO v_cutoff
    FROM (SELECT b.minute, sum(b.queue_rows) OVER (ORDER BY b.minute DESC) AS total
          FROM queen.broker_minutes b) b
    WHERE b.total > p_max_rows;
    DELETE FROM queen.broker_minutes b WHERE b.minute <= v_cutoff;
    v_due := ARRAY(
        SELECT m.ctid FROM queen.queue_minutes m
        WHERE m.minute < (SELECT coalesce(min(b.minute), 'infinity') FROM queen.broker_minutes b)
        LIMIT p_batch FOR UPDATE SKIP LOCKED);
    DELETE FROM queen.queue_minutes m WHERE m.ctid = ANY (v_due);
    DELETE FROM queen.queue_backlogs m WHERE m.ctid = ANY (ARRAY(
        SELECT m.ctid FROM queen.queue_backlogs m
        WHERE m.minute < (SELECT coalesce(min(b.minute), 'infinity') FROM queen.broker_minutes b)
        LIMIT p_batch FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_backlogs = ROW_COUNT;
    DELETE FROM queen.task_minutes m WHERE m.ctid = ANY (ARRAY(
        SELECT m.ctid FROM queen.task_minutes m WHERE m.minute <= v_cutoff LIMIT p_batch FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_tasks = ROW_COUNT;
    DELETE FROM queen.group_minutes m WHERE m.ctid = ANY (ARRAY(
        SELECT m.ctid FROM queen.group_minutes m WHERE m.minute <= v_cutoff LIMIT p_batch FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_groups = ROW_COUNT;
    RETURN p_batch IN (cardinality(v_due), v_backlogs, v_tasks, v_groups);
END $$;
