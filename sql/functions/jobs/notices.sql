-- Tells an application that a job of queue mode is dead or cancelled.
--
-- The commit that ends the job records a row of `notices`. SQL cannot read a segment, so a broker turns that row into a
-- tracked job of the queue's notice queue. The row keeps the payload or a copy of its segment, because retention does
-- not wait for it. Its `ending` is the id of that job.

CREATE OR REPLACE FUNCTION queen._has_notices(q queen.queues, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._is_live(q.notices_until, p_now) $$;

-- core/model/names.hpp has the same suffix.
CREATE OR REPLACE FUNCTION queen._notice_queue(p_queue text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT p_queue || '$failures' $$;

-- Names the end of a message or, without an offset, of a timer.
CREATE OR REPLACE FUNCTION queen._ending(p_pid uuid, p_offset bigint, p_timer text, p_transaction_id text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_offset >= 0 THEN p_pid::text || ':' || p_offset::text
                ELSE 'timer:' || md5(p_timer COLLATE "C" || E'\n' || p_transaction_id) END
$$;

-- What a notice says about a job, whose row j is null if it is not tracked.
CREATE OR REPLACE FUNCTION queen._notice_facts(
    p_cause text, p_partition text, j queen.jobs, p_task text, p_attempts integer, p_error text, p_error_type text)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'partition', p_partition, 'state', CASE WHEN p_cause = 'cancelled' THEN 'cancelled' ELSE 'dead' END,
        'cause', p_cause, 'jobId', coalesce(queen._shown_job_id(j.job_id), j.former_id), 'uid', j.run_id,
        'taskName', coalesce(j.task, p_task),
        'attempts', greatest(p_attempts, j.attempts, 0) + coalesce(j.earlier_attempts, 0), 'error', p_error,
        'errorType', p_error_type, 'failedStep', CASE WHEN p_cause = 'failed' THEN queen._failed_step(j) END,
        'endedAt', queen._iso_ms(queen._clock()))
$$;

-- Records notices for the stored messages among p_offsets, before they leave their runs. An expired one whose job has
-- ended or moved already gets none. p_message is the only one, if the caller has it.
CREATE OR REPLACE FUNCTION queen._notify_messages(
    q queen.queues, p_pid uuid, p_offsets int8multirange, p_cause text, p_run queen.log_runs, p_error text,
    p_error_type text, p_message queen.failed_message)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor queen.log_consumers := (SELECT c.whole FROM queen._cursor(p_pid, queen._queue_mode()) c);
    v_name   text := (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = p_pid);
BEGIN
    WITH added AS (
        INSERT INTO queen.notices (due_at, queue_id, partition_id, "offset", base_offset, ending, facts, payload,
                                   encrypted)
        SELECT queen._clock(), q.id, p_pid, o.pos, CASE WHEN p_message.payload IS NULL THEN g.base_offset END,
               queen._ending(p_pid, o.pos, NULL, NULL),
               queen._notice_facts(p_cause, v_name, j, coalesce(p_run.task, r.task),
                                   coalesce(p_run.attempts, r.attempts), p_error, p_error_type)
               || jsonb_build_object('transactionId', p_message.transaction_id, 'id', p_message.message_id),
               p_message.payload, p_message.encrypted IS TRUE
        FROM unnest(p_offsets) a,
             LATERAL (SELECT g.base_offset, g.end_offset FROM queen.log_segments g
                      WHERE g.partition_id = p_pid AND g.base_offset < upper(a)
                        AND g.base_offset >= (SELECT s.base_offset FROM queen._next_segment(p_pid, lower(a)) s)
                        AND coalesce(g.only_group = queen._queue_mode(), true) OFFSET 0) g,
             generate_series(greatest(lower(a), g.base_offset), least(upper(a) - 1, g.end_offset)) AS o (pos)
        LEFT JOIN LATERAL queen._job_at(p_pid, o.pos) j ON true
        LEFT JOIN LATERAL queen._run_at(v_cursor, o.pos) r ON true
        WHERE CASE p_cause WHEN 'failed' THEN j.outcome IS DISTINCT FROM 'cancelled' WHEN 'cancelled' THEN true
              ELSE j.outcome IS NULL AND NOT EXISTS (SELECT FROM queen.log_withdrawn w
                                                     WHERE w.partition_id = p_pid AND w."offset" = o.pos) END
        RETURNING base_offset)
    INSERT INTO queen.notice_segments (partition_id, base_offset, blob)
    SELECT p_pid, b.base_offset, (SELECT g.blob FROM queen.log_segments g
                                  WHERE g.partition_id = p_pid AND g.base_offset = b.base_offset)
    FROM (SELECT DISTINCT a.base_offset FROM added a WHERE a.base_offset IS NOT NULL) b
    ON CONFLICT DO NOTHING;
END $$;

-- The same for the messages that acks have given up. The arrays up to p_runs are parallel.
CREATE OR REPLACE FUNCTION queen._notify_given_up(
    q queen.queues, p_acks queen.ack_v2[], p_offsets bigint[], p_outcomes text[], p_runs queen.log_runs[],
    p_messages queen.failed_message[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_ack queen.ack_v2;
    v_run queen.log_runs;
BEGIN
    FOR i IN 1..cardinality(p_acks) LOOP
        v_ack := p_acks[i];
        CONTINUE WHEN (p_outcomes[i] IN ('filed', 'dropped')
                       OR p_outcomes[i] = 'applied' AND v_ack.redriven) IS NOT TRUE;
        v_run := p_runs[i];
        v_run.task := coalesce(v_ack.task, v_run.task);
        PERFORM queen._notify_messages(
            q, v_ack.partition_id, queen._span(p_offsets[i], p_offsets[i]), 'failed', v_run,
            coalesce(queen._kept_error(v_ack), nullif(v_ack.error, ''), v_run.error), v_ack.error_type,
            (SELECT m FROM unnest(p_messages) m
             WHERE m."offset" = p_offsets[i] AND m.partition_id = v_ack.partition_id));
    END LOOP;
END $$;

-- The same for locked timers that will not fire. A timer that names neither a job nor a task is not a job.
CREATE OR REPLACE FUNCTION queen._notify_timers(p_rows tid[], p_cause text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.notices (due_at, queue_id, ending, facts, payload, payload_zstd, encrypted)
    SELECT queen._clock(), q.id, queen._ending(NULL, NULL, t.timer_key, t.txn),
           queen._notice_facts(p_cause, t.partition, j, t.task, 0,
                               CASE WHEN p_cause = 'failed' THEN t.last_error END, NULL)
           || jsonb_build_object('transactionId', t.txn, 'id', t.message_id), t.payload, t.payload_zstd, t.encrypted
    FROM queen.log_timers t
    CROSS JOIN LATERAL (SELECT * FROM queen.queues q
                        WHERE q.tenant_id = t.tenant_id AND q.name = t.queue COLLATE "default" OFFSET 0) q
    LEFT JOIN LATERAL (SELECT * FROM queen.jobs j
                       WHERE j.queue_id = q.id AND j.job_id = t.job_id AND j.timer_key = t.timer_key OFFSET 0) j ON true
    WHERE t.ctid = ANY (p_rows) AND queen._has_notices(q, queen._clock()) AND coalesce(t.job_id, t.task) IS NOT NULL
      AND (t.recurrence IS NULL OR p_cause = 'failed');
END $$;

-- Finishes a locked cursor's messages up to p_last, except the leased ones, because they are too old. Returns the
-- cursor.
CREATE OR REPLACE FUNCTION queen._drop_expired(
    p_cursor queen.log_consumers, p_last bigint, p_notified queen.queues, p_is_loss boolean, p_now timestamptz)
RETURNS queen.log_consumers
LANGUAGE plpgsql AS $$
DECLARE
    v_after queen.log_consumers;
BEGIN
    IF queen._has_notices(p_notified, p_now) AND p_cursor.consumer_group = queen._queue_mode()
        AND p_last > p_cursor.committed THEN
        PERFORM queen._notify_messages(
            p_notified, p_cursor.partition_id,
            queen._from(queen._span(0, p_last), coalesce(p_cursor.delivered_to, p_cursor.committed) + 1)
            + coalesce(range_agg(r.offsets), '{}') * queen._span(0, p_last), 'expired', NULL, NULL, NULL, NULL)
        FROM queen._runs_between(p_cursor, 0, p_last) r WHERE NOT queen._run_is_leased(r, p_now);
    END IF;
    v_after := CASE WHEN p_cursor.unfinished IS NULL THEN queen._skip(p_cursor, 0, p_last)
                    ELSE queen._skip_runs(p_cursor, queen._span(0, p_last), true, p_now) END;
    IF p_is_loss AND p_last > p_cursor.committed THEN
        PERFORM queen._note_loss(p_cursor.partition_id, p_cursor.consumer_group,
                                 queen._passed_to(v_after) - queen._passed_to(p_cursor));
    END IF;
    RETURN v_after;
END $$;

-- Makes sure that a hook starts after this commit, which has changed the records of a message's dead or cancelled job.
-- A notice that has not been sent gets a new id, because a broker may have read it already.
CREATE OR REPLACE FUNCTION queen._notify_again(q queen.queues, p_pid uuid, p_offset bigint) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_job queen.jobs := (SELECT j FROM queen._job_at(p_pid, p_offset) j);
BEGIN
    UPDATE queen.notices n SET
        id = DEFAULT, due_at = queen._clock(), facts = n.facts || jsonb_build_object('uid', v_job.run_id)
    WHERE n.ending = queen._ending(p_pid, p_offset, NULL, NULL) COLLATE "C";
    IF FOUND OR queen._has_notices(q, queen._clock()) IS NOT TRUE THEN
        RETURN;
    ELSIF v_job.outcome = 'dead' THEN
        PERFORM queen._notify_messages(q, p_pid, queen._span(p_offset, p_offset), 'failed', NULL,
                                       v_job.errors -> -1 ->> 'error', v_job.error_type, NULL);
    ELSE
        PERFORM queen._notify_messages(q, p_pid, queen._span(p_offset, p_offset), 'cancelled', NULL, NULL, NULL, NULL);
    END IF;
END $$;

-- Deletes the notice of an ending, unless it has been sent.
CREATE OR REPLACE FUNCTION queen._revoke_notice(p_ending text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._delete_notices(array_agg(n.id)) FROM queen.notices n WHERE n.ending = p_ending COLLATE "C"
    HAVING count(*) > 0;
END $$;

-- Drops the notices of dead letters that are being replayed, or marks them if their hooks have started. It waits for no
-- timer or cursor, which come earlier in the lock order.
CREATE OR REPLACE FUNCTION queen._drop_notices(p_letters uuid[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_at  record;
    v_job queen.jobs;
BEGIN
    FOR v_at IN SELECT q.tenant_id, queen._notice_queue(q.name) AS queue,
                       queen._ending(l.partition_id, l."offset", l.timer_key,
                                     l.transaction_id) COLLATE "default" AS ending
                FROM unnest(p_letters) AS u (id),
                     LATERAL (SELECT * FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l,
                     LATERAL (SELECT * FROM queen.queues q WHERE q.id = l.queue_id OFFSET 0) q
                WHERE q.notices_until IS NOT NULL AND l.consumer_group IN (queen._queue_mode(), '__timer__') ORDER BY 3
    LOOP
        PERFORM queen._revoke_notice(v_at.ending);
        UPDATE queen.jobs j SET retried = true
        WHERE j.queue_id = (queen._queue(v_at.tenant_id, v_at.queue)).id AND j.job_id = v_at.ending COLLATE "C";
        -- In one statement: with two snapshots, a notice whose timer fires between them would look removed.
        v_job := (SELECT j FROM queen._find_job(v_at.tenant_id, v_at.queue, v_at.ending) j, queen._job_status(j) s
                  WHERE j.started_at IS NULL AND s.state IN ('scheduled', 'waiting'));
        CONTINUE WHEN v_job.job_id IS NULL;
        DELETE FROM queen.log_timers t WHERE t.ctid = (
            SELECT l.ctid FROM queen.log_timers l
            WHERE l.tenant_id = v_at.tenant_id AND l.queue = v_at.queue COLLATE "C" AND l.timer_key = v_job.timer_key
            FOR UPDATE SKIP LOCKED);
        -- Its timer is firing, and would replace a cancelled job with a new one. _register_jobs cancels it instead.
        CONTINUE WHEN NOT FOUND AND v_job.partition_id IS NULL;
        UPDATE queen.jobs j SET outcome = 'cancelled', finished_at = queen._clock()
        WHERE j.queue_id = v_job.queue_id AND j.job_id = v_job.job_id AND j.outcome IS NULL;
    END LOOP;
END $$;

-- Deletes notices, and the segments that only they have needed. It also looks at a few others, which two brokers may
-- each have left to the other.
CREATE OR REPLACE FUNCTION queen._delete_notices(p_ids bigint[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_segments tid[];
BEGIN
    WITH gone AS (DELETE FROM queen.notices n
                  WHERE n.id = ANY (p_ids) RETURNING n.partition_id, n.base_offset, n.writer)
    SELECT ARRAY(SELECT s.ctid FROM (SELECT DISTINCT * FROM gone) g, LATERAL (
                     SELECT s.ctid FROM queen.notice_segments s
                     WHERE (s.partition_id, s.base_offset, s.writer) = (g.partition_id, g.base_offset, g.writer)
                     OFFSET 0) s)
           || ARRAY(SELECT s.ctid FROM queen.notice_segments s ORDER BY s.partition_id LIMIT 10) INTO v_segments;
    DELETE FROM queen.notice_segments s WHERE s.ctid = ANY (ARRAY(
        SELECT o.ctid FROM queen.notice_segments o
        WHERE o.ctid = ANY (v_segments) AND NOT EXISTS (
            SELECT FROM queen.notices n
            WHERE (n.partition_id, n.base_offset, n.writer) = (o.partition_id, o.base_offset, o.writer) OFFSET 0)
        FOR UPDATE SKIP LOCKED));
END $$;
