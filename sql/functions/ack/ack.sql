-- Acknowledges messages of one partition and group. docs/api/messaging.md states the rules.
--
-- An ack validates its lease under the lock of the cursor row, so a lost lease changes nothing.
-- Lock order: the queue FOR KEY SHARE if the ack brings dead letters, log_consumers, log_dlq.
--
-- SQL cannot read a segment, so dead-lettering takes two calls. The first changes nothing and returns
-- the offsets that it needs. The broker reads those messages and calls again. The second call decides
-- everything again, and may ask for more.

-- Decides where the cursor goes. It moves to the highest completed offset, but not past a message that
-- is redelivered. p_offsets is null for the acks that do not apply.
--
-- Nacks are handled in offset order, and `dlq` wins over `failed` and `retry`. A `retry` stops the
-- cursor, and so does a `failed` with retries left, which uses one. Any other nack is passed, as a dead
-- letter or by dropping its message. After that, a message that the call does not mention stops the
-- cursor, unless a completed message follows it.
--
--   p_available  the offsets of the messages that the broker has read
--   p_final      the broker cannot read more, so a dead letter without its message stops the cursor
--   p_newest     the lease is conflated, and a newer message than the one that failed starts afresh
CREATE OR REPLACE FUNCTION queen._plan_ack(
    p_cursor queen.log_consumers, p_offsets bigint[], p_statuses text[], p_retry_limit integer,
    p_dead_letters boolean, p_available bigint[], p_final boolean, p_newest boolean,
    OUT target bigint,      -- the new cursor
    OUT head bigint,        -- the lowest nack
    OUT passed boolean,     -- a message was dead-lettered or dropped
    OUT charge bigint,      -- the offset that uses a retry
    OUT dropped bigint[], OUT filed bigint[], OUT filed_retries integer[],
    OUT missing boolean,    -- the broker has to read the messages of `filed`
    OUT rejected bigint)    -- the dead letter whose message cannot be read
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_completed bigint;
    v_nack      record;
    v_used      integer;
BEGIN
    target := p_cursor.committed;
    passed := false;
    missing := false;
    dropped := '{}';
    filed := '{}';
    SELECT greatest(max(a.pos), target) INTO v_completed
    FROM unnest(p_offsets, p_statuses) AS a (pos, status) WHERE a.status = 'completed';
    FOR v_nack IN
        SELECT n.pos, n.rank, l.pos IS NOT NULL AS available
        FROM (SELECT a.pos, min(array_position(ARRAY['dlq', 'failed', 'retry'], a.status)) AS rank
              FROM unnest(p_offsets, p_statuses) AS a (pos, status)
              WHERE a.pos IS NOT NULL AND a.status <> 'completed'
              GROUP BY a.pos) n
        LEFT JOIN unnest(p_available) AS l (pos) ON l.pos = n.pos
        ORDER BY n.pos
    LOOP
        head := coalesce(head, v_nack.pos);
        target := greatest(target, least(v_completed, v_nack.pos - 1));
        v_used := CASE WHEN passed OR target >= p_cursor.retry_offset
                            OR p_newest AND v_nack.pos > p_cursor.retry_offset
                       THEN 0 ELSE p_cursor.batch_retry_count END;
        IF v_nack.rank = 3 OR passed AND target < v_nack.pos - 1 THEN
            RETURN;
        ELSIF v_nack.rank = 2 AND v_used < p_retry_limit THEN
            charge := v_nack.pos;
            RETURN;
        ELSIF v_nack.rank = 2 AND NOT p_dead_letters THEN
            dropped := array_append(dropped, v_nack.pos);
        ELSIF p_final AND NOT v_nack.available THEN
            rejected := v_nack.pos;
            RETURN;
        ELSE
            missing := missing OR NOT v_nack.available;
            filed := array_append(filed, v_nack.pos);
            filed_retries := array_append(filed_retries, v_used);
        END IF;
        passed := true;
        target := v_nack.pos;
    END LOOP;
    target := greatest(target, v_completed);
END $$;

-- Stores the dead letters of an ack. The reason is the message's own error, or else that of the lowest
-- nack p_head, or else the first one given.
CREATE OR REPLACE FUNCTION queen._file_dead_letters(
    p_queue_id uuid, p_group text, p_filed bigint[], p_retries integer[],
    p_messages queen.failed_message[], p_offsets bigint[], p_statuses text[], p_errors text[],
    p_head bigint)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    WITH reason AS (
        SELECT a.pos, a.error, a.n
        FROM unnest(p_offsets, p_statuses, p_errors) WITH ORDINALITY AS a (pos, status, error, n)
        WHERE a.status <> 'completed' AND a.error <> '')
    INSERT INTO queen.log_dlq
        (queue_id, partition_id, consumer_group, "offset", message_id, transaction_id, trace_id,
         producer_sub, payload, encrypted, error, retry_count, created_at, failed_at)
    SELECT p_queue_id, m.partition_id, p_group, f.pos, m.message_id, m.transaction_id,
           nullif(m.trace_id, '00000000-0000-0000-0000-000000000000'), nullif(m.producer_sub, ''),
           m.payload, m.encrypted,
           coalesce(own.error,
                    (SELECT r.error FROM reason r ORDER BY r.pos IS DISTINCT FROM p_head, r.n LIMIT 1),
                    'Retries exhausted'),
           f.retries, m.created_at, v_now
    FROM unnest(p_filed, p_retries) AS f (pos, retries)
    JOIN unnest(p_messages) m ON m."offset" = f.pos
    LEFT JOIN (SELECT DISTINCT ON (r.pos) r.pos, r.error FROM reason r ORDER BY r.pos, r.n) own
      ON own.pos = f.pos
    ORDER BY f.pos;
END $$;

-- The cursor's `implied` and `implied_lease` after an ack that moves it from p_first - 1 to p_target
-- and names the offsets p_named. The cursor remembers the implied messages of one lease.
CREATE OR REPLACE FUNCTION queen._implied_after(
    p_cursor queen.log_consumers, p_first bigint, p_target bigint, p_named bigint[],
    OUT offsets int8multirange, OUT lease text)
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_named int8multirange;
    v_new   int8multirange := '{}';
BEGIN
    SELECT coalesce(range_agg(int8range(n, n, '[]')), '{}') INTO v_named
    FROM unnest(p_named) n WHERE n IS NOT NULL;
    IF p_first <= p_target THEN
        v_new := int8multirange(int8range(p_first, p_target, '[]')) - v_named;
    END IF;
    offsets := p_cursor.implied - v_named;
    lease := p_cursor.implied_lease;
    IF v_new <> '{}' THEN
        lease := coalesce(p_cursor.worker_id, '');
        offsets := (v_new + CASE WHEN lease = p_cursor.implied_lease THEN offsets ELSE '{}' END)
                   - int8multirange(int8range(NULL, p_target - queen._ack_reach(), '(]'));
    END IF;
END $$;

-- Refines the outcomes `applied` by what the plan does with each message:
--
--   filed        it became a dead letter
--   rejected     it should have, but cannot be read and stays
--   dropped      it ran out of retries, and the queue keeps no dead letters
--   redelivered  it is completed, but follows a message that is redelivered
CREATE OR REPLACE FUNCTION queen._planned_outcomes(
    p_outcomes text[], p_offsets bigint[], p_statuses text[], p_target bigint, p_filed bigint[],
    p_dropped bigint[], p_rejected bigint)
RETURNS text[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN ARRAY(
        SELECT CASE
            WHEN a.status = 'completed' AND a.pos > p_target THEN 'redelivered'
            WHEN a.status IN ('completed', 'retry') THEN a.outcome
            WHEN a.pos = p_rejected THEN 'rejected'
            WHEN a.pos IN (SELECT unnest(p_filed)) THEN 'filed'
            WHEN a.pos IN (SELECT unnest(p_dropped)) THEN 'dropped'
            ELSE a.outcome END
        FROM unnest(p_outcomes, p_offsets, p_statuses) AS a (outcome, pos, status));
END $$;

-- Reads the queue's settings and locks the cursor, or says why an ack cannot proceed.
CREATE OR REPLACE FUNCTION queen._lock_for_ack(
    p_tenant uuid, p_pid uuid, p_group text, p_files boolean,
    OUT error text, OUT queue_id uuid, OUT queue text, OUT partition text, OUT log_start bigint,
    OUT last_offset bigint, OUT settings queen.queues, OUT dead_letters boolean,
    OUT cursor queen.log_consumers)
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
    settings := v_found.settings;
    IF NOT FOUND THEN
        error := 'partition not found';
    ELSIF settings.tenant_id <> p_tenant THEN
        error := 'partition not owned by tenant';
    ELSE
        queue_id := settings.id;
        queue := settings.name;
        partition := v_found.name;
        log_start := v_found.log_start;
        dead_letters := settings.dead_letter_queue OR settings.dlq_after_max_retries;
        SELECT * INTO v_cursor FROM queen.log_consumers c
        WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
        ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE;
        error := CASE WHEN NOT FOUND THEN 'consumer not found' END;
        cursor := v_cursor;
        -- A claim may have leased newer messages while this waited for the lock.
        last_offset := greatest(v_found.last_offset, v_cursor.batch_end, v_cursor.committed);
    END IF;
END $$;

-- Applies acks under the lease p_worker, or without a lease if it is ''. An ack has an offset, the
-- hash of a transaction id, or both. p_offsets, p_errors and p_delays may be null. A delay, in
-- milliseconds, replaces the queue's retry delay for a nack.
--
-- With p_once the acks belong to a transaction, whose effects must not repeat. An ack then has the
-- outcome `applied` at most once for each delivery of a message. That includes the first ack of a
-- message that a later message's ack has completed.
--
-- With `error` or `wanted` set, nothing was changed.
CREATE OR REPLACE FUNCTION queen._ack(
    p_tenant uuid, p_pid uuid, p_group text, p_worker text, p_hashes bytea[], p_offsets bigint[],
    p_statuses text[], p_errors text[], p_messages queen.failed_message[], p_final boolean,
    p_once boolean, p_delays integer[] DEFAULT NULL,
    OUT error text, OUT queue text, OUT partition text,
    OUT outcomes text[],    -- of _ack_outcomes and _planned_outcomes, one for each ack
    OUT wanted bigint[],    -- the messages that the broker has to read
    OUT repeated boolean,   -- the lease has ended, and all the messages were completed before
    OUT head bigint, OUT filed bigint[],
    OUT acked bigint,       -- how far the cursor moved
    OUT completed bigint,   -- how many delivered messages that completed
    OUT conflated bigint,   -- how many it skipped
    OUT released boolean,   -- a lease ended
    OUT covered boolean,    -- with its whole batch completed
    OUT freed boolean)      -- a retry delay ended early
LANGUAGE plpgsql AS $$
DECLARE
    v_at      record := queen._lock_for_ack(p_tenant, p_pid, p_group, cardinality(p_messages) > 0);
    v_cursor  queen.log_consumers := v_at.cursor;
    v_now     timestamptz := queen._clock();
    v_live    boolean := coalesce(v_cursor.lease_expires_at > v_now, false);
    v_held    boolean := v_live AND v_cursor.batch_end IS NOT NULL AND v_cursor.worker_id IS NOT NULL;
    v_delayed boolean := v_live AND v_cursor.batch_end IS NULL AND v_cursor.worker_id IS NOT DISTINCT FROM '';
    v_newest  boolean := v_held AND v_cursor.lease_conflated;
    v_first   bigint := greatest(v_cursor.committed + 1, v_at.log_start);
    v_offsets bigint[];
    v_late    bigint[] := '{}';  -- implied messages that get their transaction
    v_plan    record;
    v_implied record;
    v_release boolean;
    v_hold    timestamptz;
    v_given   text[] := p_statuses;
    v_nack    record;
    v_refund  boolean := false;
BEGIN
    error := v_at.error;
    queue := v_at.queue;
    partition := v_at.partition;
    IF error IS NOT NULL THEN
        RETURN;
    ELSIF queen._acks_individually(v_cursor, v_at.settings) THEN
        SELECT a.error, a.outcomes, a.wanted, a.repeated, a.filed, a.acked, a.completed, 0, a.released,
               a.covered, a.freed
        INTO error, outcomes, wanted, repeated, filed, acked, completed, conflated, released, covered, freed
        FROM queen._ack_individually(
            v_cursor, v_at.settings, array_fill(1, ARRAY[cardinality(p_statuses)]),
            array_fill(p_worker, ARRAY[cardinality(p_statuses)]), p_hashes, p_offsets, p_statuses, p_delays,
            p_errors, p_messages, p_final, p_once) a;
        RETURN;
    ELSIF 'extend' = ANY (p_statuses) THEN
        error := 'the lease of one message can change only with ackMode individual';
        RETURN;
    END IF;
    v_offsets := queen._ack_offsets(
        v_cursor, v_at.log_start, p_worker, v_held, p_hashes,
        coalesce(p_offsets, array_fill(NULL::bigint, ARRAY[cardinality(p_hashes)])));
    outcomes := queen._ack_outcomes(v_cursor, v_at.last_offset, v_held, p_hashes, p_offsets, v_offsets);

    repeated := p_worker <> '' AND NOT (v_held AND v_cursor.worker_id = p_worker);
    IF repeated AND NOT (outcomes <> '{}' AND 'noop' = ALL (outcomes) AND 'completed' = ALL (p_statuses)) THEN
        error := 'invalid or expired lease';
        RETURN;
    END IF;
    FOR i IN 1..cardinality(outcomes) LOOP
        -- `postponed` is a `retry` that needs the lease, and whose delivery does not count.
        IF p_statuses[i] = 'postponed' THEN
            p_statuses[i] := 'retry';
            outcomes[i] := CASE WHEN p_worker = '' THEN 'lost' ELSE outcomes[i] END;
        END IF;
        IF outcomes[i] <> 'applied' THEN
            IF p_once AND outcomes[i] = 'noop' AND p_statuses[i] = 'completed'
               AND v_cursor.implied @> v_offsets[i] AND p_worker IN ('', v_cursor.implied_lease) THEN
                outcomes[i] := 'applied';
                v_late := array_append(v_late, v_offsets[i]);
            END IF;
            v_offsets[i] := NULL;
        ELSIF v_cursor.batch_end IS NULL
              AND (p_statuses[i] = 'retry'
                   OR p_statuses[i] = 'failed' AND v_offsets[i] <= v_cursor.retry_offset) THEN
            -- The message was not delivered since its last nack, so this one uses no retry.
            p_statuses[i] := 'retry';
            outcomes[i] := CASE WHEN p_once THEN 'undelivered' ELSE 'applied' END;
        END IF;
    END LOOP;

    v_plan := queen._plan_ack(
        v_cursor, v_offsets, p_statuses,
        -- The count of deliveries is a message's own only if it was delivered alone.
        queen._retry_limit(v_at.settings, CASE WHEN v_cursor.batch_end = v_cursor.attempt_offset
                                               THEN v_cursor.attempt_count ELSE 0 END),
        v_at.dead_letters,
        ARRAY(SELECT m."offset" FROM unnest(p_messages) m), p_final, v_newest);
    head := v_plan.head;
    IF v_plan.missing THEN
        wanted := v_plan.filed;
        RETURN;
    END IF;

    -- A retry delay ends with the message that started it.
    v_release := NOT repeated AND coalesce(CASE
        WHEN v_delayed THEN v_plan.charge IS NOT NULL OR v_plan.target >= v_cursor.retry_offset
        ELSE head IS NOT NULL OR v_plan.target >= v_cursor.batch_end END, false);
    IF head IS NOT NULL AND v_release THEN
        -- The first nack that is redelivered decides.
        SELECT a.delay, a.status INTO v_nack FROM unnest(v_offsets, v_given, p_delays) AS a (pos, status, delay)
        WHERE a.pos > v_plan.target AND a.status <> 'completed' ORDER BY a.pos LIMIT 1;
        v_refund := coalesce(v_nack.status = 'postponed', false) AND v_plan.charge IS NULL;
        v_hold := nullif(v_now + coalesce(
            v_nack.delay * interval '1 ms',
            CASE WHEN v_plan.charge IS NOT NULL THEN queen._retry_delay(
                v_at.settings, CASE WHEN v_plan.charge <= v_cursor.retry_offset AND NOT v_plan.passed
                                    THEN v_cursor.batch_retry_count ELSE 0 END) END), v_now);
    END IF;
    filed := v_plan.filed;
    acked := v_plan.target - v_cursor.committed;
    conflated := CASE WHEN v_newest AND acked > 0 THEN acked - 1 ELSE 0 END;
    v_first := CASE WHEN v_newest THEN v_cursor.batch_end ELSE v_first END;
    completed := greatest(v_plan.target - v_first + 1 - cardinality(filed || v_plan.dropped), 0);
    released := v_release AND coalesce(v_cursor.worker_id, '') <> '';
    covered := v_release AND v_held AND head IS NULL AND acked > 0;
    freed := v_release AND v_delayed AND v_hold IS NULL;

    v_implied := queen._implied_after(v_cursor, v_first, v_plan.target, v_offsets || v_late);
    IF released AND NOT p_once AND v_implied.lease = v_cursor.worker_id THEN
        v_implied.offsets := '{}';  -- the consumer has finished the batch without transactions
    END IF;
    IF v_release OR acked > 0 THEN
        PERFORM queen._settle(
            p_pid, p_group, v_plan.target, v_release, v_plan.charge,
            v_plan.passed OR v_newest AND coalesce(head > v_cursor.retry_offset, false),
            acked - conflated, v_hold, v_implied.offsets, v_implied.lease, v_refund);
    ELSIF v_late <> '{}' THEN
        UPDATE queen.log_consumers c SET implied = v_implied.offsets
        WHERE c.partition_id = p_pid AND c.consumer_group = p_group;
    END IF;
    IF filed <> '{}' THEN
        PERFORM queen._file_dead_letters(v_at.queue_id, p_group, filed, v_plan.filed_retries,
                                         p_messages, v_offsets, p_statuses, p_errors, head);
    END IF;
    IF v_plan.dropped <> '{}' THEN
        INSERT INTO queen.log_dropped
        SELECT v_at.queue_id, p_pid, pos FROM unnest(v_plan.dropped) pos WHERE pos >= v_at.log_start
        ON CONFLICT DO NOTHING;
    END IF;
    IF head IS NOT NULL THEN
        outcomes := queen._planned_outcomes(outcomes, v_offsets, p_statuses, v_plan.target, filed,
                                            v_plan.dropped, v_plan.rejected);
    END IF;
END $$;
