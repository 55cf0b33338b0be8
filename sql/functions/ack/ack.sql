-- Acknowledges messages of one partition and group. docs/api/messaging.md states the rules.
--
-- An ack validates its lease under the lock of the cursor row, so a lost lease changes nothing.
-- Lock order: the queue FOR KEY SHARE if the ack brings dead letters, log_consumers, log_dlq.
--
-- SQL cannot read a segment, so dead-lettering takes two calls. The first changes nothing and returns
-- the offsets that it needs. The broker reads those messages and calls again. The second call decides
-- everything again, and may ask for more.

-- Reads the queue's settings and locks the cursor, or says why an ack cannot proceed.
CREATE OR REPLACE FUNCTION queen._lock_for_ack(
    p_tenant uuid, p_pid uuid, p_group text, p_files boolean, OUT o_at queen.ack_target)
LANGUAGE plpgsql AS $$
DECLARE
    v_found  record;
    v_cursor queen.log_consumers;
BEGIN
    IF p_files THEN
        PERFORM FROM queen.queues q
        WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_pid)
        FOR KEY SHARE;
    END IF;
    SELECT p.name, p.log_start, p.last_offset,
           (SELECT q FROM queen.queues q WHERE q.id = p.queue_id) AS settings
    INTO v_found
    FROM queen.log_partitions p WHERE p.id BETWEEN p_pid AND p_pid ORDER BY p.id DESC LIMIT 1;
    o_at.settings := v_found.settings;
    IF NOT FOUND THEN
        o_at.error := 'partition not found';
    ELSIF (o_at.settings).tenant_id <> p_tenant THEN
        o_at.error := 'partition not owned by tenant';
    ELSE
        o_at.queue := (o_at.settings).name;
        o_at.partition := v_found.name;
        o_at.log_start := v_found.log_start;
        SELECT * INTO v_cursor FROM queen.log_consumers c
        WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
        ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE;
        o_at.error := CASE WHEN NOT FOUND THEN 'consumer not found' END;
        o_at.cursor := v_cursor;
        -- A claim may have leased newer messages while this waited for the lock.
        o_at.last_offset := greatest(v_found.last_offset, v_cursor.batch_end, v_cursor.committed);
    END IF;
END $$;

-- `postponed` needs the lease, so that a resend refunds nothing.
CREATE OR REPLACE FUNCTION queen._lacks_lease(p_status text, p_lease text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_status = 'postponed' AND p_lease = '' $$;

-- Records the messages that acks have given up: the dead letters p_filed with the retries that they used, and
-- p_dropped. p_offsets are those of the acks. The reason of a dead letter is its message's own error, or else
-- that of the lowest nack p_head, or else the first one given.
CREATE OR REPLACE FUNCTION queen._give_up(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[], p_offsets bigint[],
    p_messages queen.failed_message[], p_filed bigint[], p_retries integer[], p_dropped bigint[], p_head bigint)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    IF p_dropped <> '{}' THEN
        INSERT INTO queen.log_dropped SELECT p_queue.id, p_cursor.partition_id, unnest(p_dropped)
        ON CONFLICT DO NOTHING;
    END IF;
    IF p_filed = '{}' THEN
        RETURN;
    END IF;
    WITH reason AS (
        SELECT p_offsets[a.ordinality] AS pos, nullif(a.error, '') AS error, a.task, a.error_type, a.ordinality AS n
        FROM unnest(p_acks) WITH ORDINALITY a WHERE a.status <> 'completed')
    INSERT INTO queen.log_dlq
        (queue_id, partition_id, consumer_group, "offset", message_id, transaction_id, trace_id,
         producer_sub, payload, encrypted, error, retry_count, created_at, failed_at, priority, job_id, task,
         error_type)
    SELECT p_queue.id, m.partition_id, p_cursor.consumer_group, f.pos, m.message_id, m.transaction_id,
           nullif(m.trace_id, '00000000-0000-0000-0000-000000000000'), nullif(m.producer_sub, ''),
           m.payload, m.encrypted,
           coalesce(own.error,
                    (SELECT r.error FROM reason r WHERE r.error IS NOT NULL
                     ORDER BY r.pos IS DISTINCT FROM p_head, r.n LIMIT 1),
                    'Retries exhausted'),
           f.retries, m.created_at, v_now,
           CASE WHEN p_cursor.top_priority > 0 THEN queen._priority_at(m.partition_id, f.pos) END,
           queen._shown_job_id(j.job_id), coalesce(own.task, j.task), own.error_type
    FROM unnest(p_filed, p_retries) AS f (pos, retries)
    JOIN unnest(p_messages) m ON m."offset" = f.pos AND m.partition_id = p_cursor.partition_id
    LEFT JOIN (SELECT DISTINCT ON (r.pos) * FROM reason r ORDER BY r.pos, r.error IS NULL, r.n) own ON own.pos = f.pos
    LEFT JOIN LATERAL (SELECT * FROM queen._job_at(m.partition_id, f.pos) WHERE p_cursor.tracks) j ON true
    ORDER BY f.pos;
END $$;

-- Applies acks of one cursor, and returns a result for each of their sets. The acks of a set are adjacent.
--
-- With p_once the acks belong to a transaction, whose effects must not repeat. An ack then has the
-- outcome `applied` at most once for each delivery of a message. That includes the first ack of a
-- message that a later message's ack has completed.
CREATE OR REPLACE FUNCTION queen._ack(
    p_acks queen.ack_v2[], p_messages queen.failed_message[], p_final boolean, p_once boolean)
RETURNS SETOF queen.ack_result
LANGUAGE plpgsql AS $$
DECLARE
    v_first   queen.ack_v2 := p_acks[1];
    v_several boolean := v_first.n <> (p_acks[cardinality(p_acks)]).n;
    v_at      record := queen._lock_for_ack(v_first.tenant, v_first.partition_id, v_first.consumer_group,
                                            cardinality(p_messages) > 0);
    v_result  queen.ack_result;
BEGIN
    IF v_at.error IS NULL AND queen._acks_individually(v_at.cursor, v_at.settings) THEN
        FOR v_result IN
            SELECT * FROM queen._ack_individually(v_at.cursor, v_at.settings, p_acks, p_messages, p_final, p_once)
        LOOP
            EXIT WHEN v_several AND v_result.wanted IS NOT NULL;  -- one set's dead letter must not stop the others
            v_several := false;
            v_result.queue := v_at.queue;
            v_result.partition := v_at.partition;
            RETURN NEXT v_result;
        END LOOP;
    ELSIF NOT v_several THEN
        v_result := queen._new_ack_result(v_first.n, coalesce(v_at.queue, ''), coalesce(v_at.partition, ''));
        v_result.error := v_at.error;
        IF v_at.error IS NULL THEN
            v_result := queen._ack_batch(v_result, v_at.cursor, v_at.settings, v_at.log_start, v_at.last_offset,
                                         p_acks, p_messages, p_final, p_once);
            IF (v_at.settings).ordering = 'none' THEN  -- it was leased before a change of mode
                PERFORM queen._stop_ordering(queen._locked_cursor(v_first.partition_id, v_first.consumer_group),
                                             queen._clock());
            END IF;
        END IF;
        RETURN NEXT v_result;
    END IF;
    IF v_several THEN
        RETURN QUERY
        SELECT r.* FROM (SELECT array_agg(p_acks[i] ORDER BY i) AS acks FROM generate_subscripts(p_acks, 1) i
                         GROUP BY (p_acks[i]).n ORDER BY min(i)) s,
                        queen._ack(s.acks, p_messages, p_final, p_once) r;
    END IF;
END $$;
