-- Describes a job that has no row of its own.

CREATE OR REPLACE FUNCTION queen._delivery_state(p_leased boolean, p_attempts integer) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_leased THEN 'running' WHEN p_attempts > 0 THEN 'retrying' ELSE 'waiting' END
$$;

-- Nothing records how a message has ended, so its state is then `finished`, or `removed` if it was taken out. The
-- result is null if its job has gone on as a timer or a dead letter. c is the cursor of queue mode, if there is one.
CREATE OR REPLACE FUNCTION queen._untracked_message_json(
    p_pid uuid, c queen.log_consumers, p_offset bigint, p_now timestamptz)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_run      queen.log_runs := (SELECT r FROM queen._run_at(c, p_offset) r);
    v_delivery record;
    v_moved    boolean;
    v_state    text;
    v_place    jsonb := jsonb_build_object(
        'partitionId', p_pid, 'partition', (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = p_pid),
        'offset', p_offset, 'createdAt', (SELECT queen._iso_ms(s.created_at) FROM queen._hash_row(p_pid, p_offset) s));
BEGIN
    IF v_run.state IS NULL AND p_offset <= coalesce(c.delivered_to, c.committed) THEN
        v_moved := (SELECT w.moved FROM queen.log_withdrawn w WHERE w.partition_id = p_pid AND w."offset" = p_offset);
        RETURN CASE WHEN v_moved IS NOT TRUE AND NOT EXISTS (SELECT FROM queen._dead_letters_at(p_pid, p_offset))
                    THEN v_place || jsonb_build_object(
                        'state', CASE WHEN v_moved IS NULL THEN 'finished' ELSE 'removed' END, 'held', false) END;
    END IF;
    SELECT * INTO v_delivery FROM queen._unfinished(c, p_offset, p_offset, p_now);
    v_state := queen._delivery_state(v_delivery.leased, v_delivery.attempts);
    RETURN v_place || jsonb_build_object(
        'state', v_state, 'held', v_state = 'running', 'attempts', coalesce(v_delivery.attempts, 0),
        'startedAt', queen._iso_ms(v_delivery.first_at), 'lastError', v_run.error, 'errorType', v_run.error_type,
        'runAt', CASE WHEN v_state <> 'running' THEN queen._iso_ms(v_delivery.visible_at) END);
END $$;

CREATE OR REPLACE FUNCTION queen._untracked_timer_json(t queen.log_timers) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'state', 'scheduled', 'held', false, 'attempts', 0, 'taskName', t.task, 'partition', t.partition,
        'timerKey', t.timer_key, 'createdAt', queen._iso_ms(t.created_at),
        'runAt', CASE WHEN t.parked IS NULL THEN queen._iso_ms(t.deliver_at) END)
$$;

CREATE OR REPLACE FUNCTION queen._untracked_dead_letter_json(l queen.log_dlq) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'state', 'dead', 'held', false, 'attempts', l.retry_count + 1, 'taskName', l.task,
        'partition', coalesce(l.partition_name,
                              (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = l.partition_id)),
        'partitionId', l.partition_id, 'offset', l."offset", 'transactionId', l.transaction_id, 'lastError', l.error,
        'errorType', l.error_type, 'createdAt', queen._iso_ms(l.created_at), 'finishedAt', queen._iso_ms(l.failed_at))
$$;
