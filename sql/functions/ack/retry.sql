-- The rules of a nack in either ack mode: when its message is delivered again, and when it is given up.

-- The delay before the next delivery of a message that has failed p_failures times before. A growing
-- delay is up to a fifth shorter at random, so that messages that failed together come back apart.
CREATE OR REPLACE FUNCTION queen._retry_delay(p_queue queen.queues, p_failures integer) RETURNS interval
LANGUAGE sql VOLATILE AS $$
    SELECT interval '1 ms' * least(
        CASE WHEN p_queue.retry_backoff = 1 THEN queen._first_retry_delay(p_queue)
             ELSE queen._first_retry_delay(p_queue) * exp(least(p_failures * ln(p_queue.retry_backoff), 30))
        END,
        coalesce(nullif(p_queue.retry_delay_max, 0), 2147483647))
        * CASE WHEN p_queue.retry_backoff = 1 THEN 1 ELSE 1 - random() / 5 END
$$;

-- The delay that an ack asks for. A negative one is in seconds, because an integer holds only 24 days of milliseconds.
CREATE OR REPLACE FUNCTION queen._ack_delay(p_delay_ms integer) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_delay_ms * CASE WHEN p_delay_ms < 0 THEN interval '-1 s' ELSE interval '1 ms' END
$$;

-- What a nack does to a message: retry, drop or dead_letter. p_failures are the retries that the message has used,
-- and p_deliveries those that count towards maxDeliveries. p_own_limit is the ack's, and replaces both limits of
-- the queue. Without it, the last delivery has no retry left, unless the next claim is to redrive the message.
CREATE OR REPLACE FUNCTION queen._fate(
    q queen.queues, p_status text, p_failures integer, p_deliveries integer, p_own_limit integer)
RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN p_status = 'dlq' THEN 'dead_letter'
        WHEN p_status <> 'failed' OR p_failures < coalesce(p_own_limit, CASE
             WHEN q.max_deliveries BETWEEN 1 AND p_deliveries AND q.redrive_queue = '' THEN 0
             ELSE q.retry_limit END) THEN 'retry'
        WHEN q.dead_letter_queue OR q.dlq_after_max_retries THEN 'dead_letter'
        ELSE 'drop' END
$$;

-- Whether an ack gives its delivery back. `interrupted` is a `postponed` of a message that its consumer has started,
-- and `undecryptable` one for which the broker lacks the key.
CREATE OR REPLACE FUNCTION queen._postpones(p_status text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_status IN ('postponed', 'interrupted', 'undecryptable') $$;

-- Such an ack needs the lease, so that a resend refunds nothing.
CREATE OR REPLACE FUNCTION queen._lacks_lease(p_status text, p_lease text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._postpones(p_status) AND p_lease = '' $$;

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
