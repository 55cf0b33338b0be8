-- Acknowledges messages that were delivered individually.

-- The retries that a message has used, including those of its job before a suspension.
CREATE OR REPLACE FUNCTION queen._failures(r queen.log_runs, j queen.jobs) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT r.failures + coalesce(j.earlier_failures, 0) $$;

-- The outcome of an ack, as in functions/ack/cumulative/locate.sql. p_run is the run of its message, and null if there
-- is none. p_job is its job, if it is tracked. A lease ends at its deadline or, on a shared
-- cursor, when the message is delivered again.
--
--   stale      the message was not delivered
--   lost       the lease does not hold it
--   ended      it is completed too late: its job is dead or cancelled
--   withdrawn  a nack finishes it, because its job is cancelled; the broker sees `applied`
CREATE OR REPLACE FUNCTION queen._run_outcome(
    p_cursor queen.log_consumers, p_queue queen.queues, p_run queen.log_runs, p_ack queen.ack_v2, p_offset bigint,
    p_job queen.jobs, p_now timestamptz)
RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN CASE
        WHEN p_offset > coalesce(p_cursor.delivered_to, p_cursor.committed) OR p_run.state = 'waiting' THEN 'stale'
        WHEN p_run.state IS NULL AND p_ack.status = 'completed' AND p_job.outcome IN ('dead', 'cancelled') THEN 'ended'
        WHEN p_run.state IS NULL THEN 'noop'
        WHEN p_ack."offset" IS NOT NULL AND p_ack.hash IS NOT NULL
             AND p_ack.hash <> queen._hash_at(p_cursor.partition_id, p_offset) THEN 'mismatch'
        WHEN p_ack.lease <> '' AND (p_ack.lease IS DISTINCT FROM p_run.lease
                                    OR NOT p_cursor.shared AND NOT queen._run_is_leased(p_run, p_now)) THEN 'lost'
        WHEN queen._lacks_lease(p_ack.status, p_ack.lease) THEN 'lost'
        -- Another message may have taken its place under the limit.
        WHEN p_ack.status = 'extend' AND (queen._limits_keys(p_queue) OR p_queue.max_running > 0)
             AND NOT queen._run_is_leased(p_run, p_now) THEN 'lost'
        WHEN p_ack.status IN ('completed', 'extend') THEN 'applied'
        WHEN p_job.outcome = 'cancelled' THEN 'withdrawn'
        -- The message was not delivered since its last nack, so this one uses no retry.
        WHEN p_run.state = 'released' AND p_ack.status IN ('failed', 'retry') THEN 'undelivered'
        ELSE CASE queen._fate(p_queue, p_ack.status, queen._failures(p_run, p_job),
                              p_run.attempts - p_run.excused, p_ack.retry_limit)
             WHEN 'retry' THEN 'applied' WHEN 'drop' THEN 'dropped' ELSE 'filed' END END;
END $$;

-- A message after an ack that leaves it unfinished. The ack's delay is the new deadline with `extend`, which
-- keeps the lease, and otherwise replaces the queue's retry delay.
CREATE OR REPLACE FUNCTION queen._after_nack(
    INOUT p_run queen.log_runs, p_queue queen.queues, p_ack queen.ack_v2, p_job queen.jobs, p_outcome text,
    p_now timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_at timestamptz := p_now + coalesce(
        queen._ack_delay(p_ack.delay_ms),
        CASE WHEN p_ack.status = 'failed' THEN queen._retry_delay(p_queue, queen._failures(p_run, p_job)) END, '0');
BEGIN
    IF p_ack.status = 'extend' THEN
        p_run.visible_at := v_at;
        RETURN;
    END IF;
    p_run := queen._released(p_run, v_at, queen._postpones(p_ack.status));
    IF p_ack.status = 'interrupted' THEN
        p_run.interrupted := true;
    ELSIF p_ack.status = 'undecryptable' THEN
        p_run.error_type := 'Undecryptable';
    END IF;
    p_run.task := coalesce(p_ack.task, p_run.task);
    IF queen._kept_error(p_ack) IS NOT NULL OR p_ack.error_type IS NOT NULL THEN
        p_run.error := queen._kept_error(p_ack);
        p_run.error_type := p_ack.error_type;
    END IF;
    IF p_ack.status = 'failed' AND p_outcome = 'applied' THEN
        p_run.failures := p_run.failures + 1;
        p_run.excused := p_run.excused + (p_ack.retry_limit IS NOT NULL)::integer;
    END IF;
END $$;

-- Decides what the acks at the positions p_items do to one run, as if they came one after the other. They are
-- in the order of their offsets. p_jobs are the jobs of the acks. p_readable has the only offsets that can become
-- dead letters, and is null while the broker may still read more messages.
CREATE OR REPLACE FUNCTION queen._ack_run(
    p_cursor queen.log_consumers, p_queue queen.queues, p_run queen.log_runs, p_acks queen.ack_v2[],
    p_offsets bigint[], p_jobs queen.jobs[], p_items integer[], p_readable bigint[], p_now timestamptz,
    OUT o_done queen.acked_run)
LANGUAGE plpgsql AS $$
DECLARE
    v_offsets  int8multirange := p_run.offsets;
    v_parts    queen.log_runs[] := '{}';
    v_changed  int8range[] := '{}';  -- an array, because every addition to a multirange rebuilds it
    v_message  queen.log_runs;       -- of the current ack, as earlier acks left it
    v_one      int8range;
    v_n        integer;
    v_outcome  text;
    v_outcomes text[] := '{}';
BEGIN
    o_done.finished := 0;
    p_run.offsets := NULL;
    FOREACH v_n IN ARRAY p_items LOOP
        IF lower(v_one) IS DISTINCT FROM p_offsets[v_n] THEN
            v_one := int8range(p_offsets[v_n], p_offsets[v_n] + 1);
            v_message := p_run;
            v_message.offsets := int8multirange(v_one);
        END IF;
        v_outcome := queen._run_outcome(p_cursor, p_queue, v_message, p_acks[v_n], p_offsets[v_n],
                                        p_jobs[v_n], p_now);
        IF v_outcome = 'filed' AND p_offsets[v_n] <> ALL (p_readable) THEN
            v_outcome := 'rejected';
        END IF;
        v_outcomes := array_append(v_outcomes, v_outcome);
        CONTINUE WHEN v_outcome NOT IN ('applied', 'dropped', 'rejected', 'filed', 'withdrawn');
        IF v_changed[cardinality(v_changed)] = v_one THEN
            v_parts := trim_array(v_parts, 1);
        END IF;
        v_changed := array_append(v_changed, v_one);
        IF v_outcome IN ('filed', 'dropped', 'withdrawn') OR (p_acks[v_n]).status = 'completed' THEN
            o_done.finished := o_done.finished + 1;
            v_message := NULL;
        ELSE
            v_message := queen._after_nack(v_message, p_queue, p_acks[v_n], p_jobs[v_n], v_outcome, p_now);
            v_parts := array_append(v_parts, v_message);
        END IF;
    END LOOP;
    o_done.outcomes := v_outcomes;
    o_done.parts := CASE WHEN v_changed = '{}' THEN '{}'
                         ELSE queen._split_run(p_run, v_offsets - int8multirange(VARIADIC v_changed), v_parts) END;
END $$;

-- Applies acks to one locked cursor. They may come from different consumers, each with its own lease. An ack
-- changes only its own message. o_cursor is the cursor afterwards. With o_wanted set, nothing was changed.
CREATE OR REPLACE FUNCTION queen._ack_runs(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[], p_messages queen.failed_message[],
    p_final boolean, p_now timestamptz, OUT o_outcomes text[], OUT o_wanted bigint[], OUT o_cursor queen.log_consumers)
LANGUAGE plpgsql AS $$
DECLARE
    v_offsets   bigint[] := queen._run_offsets(p_cursor, p_queue, p_acks);
    v_available bigint[] := ARRAY(SELECT m."offset" FROM unnest(p_messages) m
                                  WHERE m.partition_id = p_cursor.partition_id);
    v_after     queen.log_consumers := p_cursor;
    v_rows      queen.log_runs[] := '{}';
    v_replaced  queen.log_runs[] := '{}';  -- by those
    v_row       queen.log_runs;
    v_ack       queen.ack_v2;
    v_jobs      queen.jobs[];      -- of each ack
    v_filed     bigint[] := '{}';
    v_retries   integer[] := '{}';
    v_dropped   bigint[] := '{}';
    v_runs      queen.log_runs[];  -- of each ack, for tracked jobs and notices
    v_at        record;
    v_done      queen.acked_run;
BEGIN
    o_outcomes := array_fill('unresolved'::text, ARRAY[cardinality(p_acks)]);
    o_cursor := p_cursor;
    FOR v_at IN
        SELECT (array_agg(a.run))[1] AS run, array_agg(a.n::integer ORDER BY a.pos, a.n) AS items
        FROM (SELECT u.*, (SELECT r FROM queen._run_at(p_cursor, u.pos) r) AS run
              FROM unnest(v_offsets) WITH ORDINALITY AS u (pos, n) WHERE u.pos >= 0 OFFSET 0) a
        GROUP BY (a.run).last_offset, (a.run).priority ORDER BY (a.run).last_offset
    LOOP
        IF v_jobs IS NULL AND p_cursor.consumer_group = queen._queue_mode()
           AND (p_cursor.tracks OR (v_at.run).state IS NULL) THEN
            v_jobs := ARRAY(SELECT (SELECT j FROM queen._job_at(p_cursor.partition_id, o) j) FROM unnest(v_offsets) o);
        END IF;
        v_done := queen._ack_run(p_cursor, p_queue, v_at.run, p_acks, v_offsets, v_jobs, v_at.items,
                                 CASE WHEN p_final THEN v_available END, p_now);
        FOREACH v_row IN ARRAY v_done.parts LOOP
            v_rows := array_append(v_rows, v_row);
        END LOOP;
        IF v_done.parts <> '{}' THEN
            v_replaced := array_append(v_replaced, v_at.run);
        END IF;
        v_after := queen._finished(v_after, v_done.finished);
        FOR i IN 1..cardinality(v_at.items) LOOP
            o_outcomes[v_at.items[i]] := v_done.outcomes[i];
            IF p_cursor.tracks OR p_queue.notices_until IS NOT NULL THEN
                v_runs[v_at.items[i]] := v_at.run;
            END IF;
            IF v_done.outcomes[i] = 'filed' THEN
                v_filed := array_append(v_filed, v_offsets[v_at.items[i]]);
                v_retries := array_append(v_retries, queen._failures(v_at.run, v_jobs[v_at.items[i]]));
                v_ack := p_acks[v_at.items[i]];  -- the broker's own acks do not know the task
                v_ack.task := coalesce(v_ack.task, (v_at.run).task);
                p_acks[v_at.items[i]] := v_ack;
            ELSIF v_done.outcomes[i] = 'dropped' THEN
                v_dropped := array_append(v_dropped, v_offsets[v_at.items[i]]);
            END IF;
        END LOOP;
    END LOOP;
    IF NOT v_filed <@ v_available THEN
        o_wanted := v_filed;
        RETURN;
    ELSIF v_rows = '{}' THEN
        RETURN;
    END IF;
    o_cursor := queen._store_runs(v_after, v_rows, p_now);
    IF queen._counts_endings(p_queue.max_running) THEN
        PERFORM queen._credit_endings(p_queue.id, v_replaced, v_rows);
    END IF;
    IF p_cursor.tracks THEN
        PERFORM queen._record_job_acks(p_queue, p_acks, v_offsets, o_outcomes, v_runs);
        -- A newer call may replace a job that has failed.
        PERFORM queen._make_due(j.queue_id, k) FROM unnest(v_jobs) j, unnest(j.blocks) k WHERE j.blocks IS NOT NULL;
    END IF;
    PERFORM queen._give_up(p_cursor, p_queue, p_acks, v_offsets, p_messages, v_filed, v_retries, v_dropped,
                           v_filed[1]);
    IF queen._has_notices(p_queue, p_now) AND p_cursor.consumer_group = queen._queue_mode() THEN
        PERFORM queen._notify_given_up(p_queue, p_acks, v_offsets, o_outcomes, v_runs, p_messages);
    END IF;
    o_outcomes := array_replace(o_outcomes, 'withdrawn', 'applied');
END $$;

-- _ack for a cursor that acknowledges individually.
--
-- The broker offers the partition to its pops again after `released` or `freed`, unless it is `covered`.
-- It tells other brokers of `freed`, which also stands for room under the queue's limit.
-- A shared partition stays on offer anyway, so it is covered unless a message can be delivered earlier.
CREATE OR REPLACE FUNCTION queen._ack_individually(
    p_cursor queen.log_consumers, p_queue queen.queues, p_acks queen.ack_v2[], p_messages queen.failed_message[],
    p_final boolean, p_once boolean)
RETURNS SETOF queen.ack_result
LANGUAGE plpgsql AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_done    record := queen._ack_runs(p_cursor, p_queue, p_acks, p_messages, p_final, v_now);
    v_after   queen.log_consumers := v_done.o_cursor;
    v_shared  boolean := p_cursor.shared IS TRUE AND p_queue.ordering = 'none';
    v_earlier boolean := (v_after.lease_expires_at < p_cursor.lease_expires_at) IS TRUE
                         OR NOT v_shared AND queen._is_live(p_cursor.lease_expires_at, v_now)
                            AND NOT queen._is_live(v_after.lease_expires_at, v_now)
                         -- A shared cursor's deadline is only a lower bound, so it need not show a nack.
                         OR v_shared AND EXISTS (SELECT FROM unnest(p_acks) a WHERE a.status <> 'completed')
                         OR p_cursor.full_until IS NOT NULL;
    v_set     record;
    v_result  queen.ack_result;
BEGIN
    v_result.wanted := v_done.o_wanted;
    v_result.conflated := 0;
    FOR v_set IN
        SELECT a.n, array_agg(a.outcome ORDER BY a.i) AS outcomes,
               bool_or(a.outcome IN ('applied', 'filed', 'dropped', 'rejected')) AND v_done.o_wanted IS NULL AS applied,
               bool_or(a.outcome IN ('applied', 'filed', 'dropped', 'rejected')) AS valid,
               bool_or(a.resent) AS resent,
               array_agg(CASE WHEN a.resent THEN a.outcome ELSE 'lost' END ORDER BY a.i) AS resent_outcomes,
               count(*) FILTER (WHERE a.outcome = 'applied' AND a.status = 'completed') AS completed,
               a.lease <> '' AND (SELECT true
                                  FROM queen._runs_of(a.lease, p_cursor.partition_id, p_cursor.consumer_group) r
                                  WHERE p_cursor.shared OR queen._run_is_leased(r, v_now) LIMIT 1) IS NULL AS ended
        FROM (SELECT a.n, a.lease, a.status, a.ordinality AS i, v_done.o_outcomes[a.ordinality] AS outcome,
                     v_done.o_outcomes[a.ordinality] IN ('noop', 'ended') AND a.status = 'completed' AS resent
              FROM unnest(p_acks) WITH ORDINALITY a) a
        GROUP BY a.n, a.lease
    LOOP
        v_result.n := v_set.n;
        v_result.repeated := v_set.ended AND NOT v_set.valid;
        v_result.outcomes := CASE WHEN v_result.repeated AND v_set.resent THEN v_set.resent_outcomes
                                  WHEN p_once THEN v_set.outcomes
                                  ELSE array_replace(v_set.outcomes, 'undelivered', 'applied') END;
        v_result.error := CASE WHEN v_result.repeated AND NOT v_set.resent THEN 'invalid or expired lease' END;
        v_result.completed := CASE WHEN v_set.applied THEN v_set.completed ELSE 0 END;
        v_result.released := v_set.applied AND v_set.ended;
        v_result.freed := v_set.applied AND (v_earlier AND (v_shared OR NOT v_set.ended) OR p_queue.max_running > 0);
        v_result.covered := v_set.applied AND CASE WHEN v_shared THEN NOT v_earlier
                                                   ELSE v_after.unfinished IS NULL AND NOT p_cursor.shared END;
        RETURN NEXT v_result;
    END LOOP;
END $$;
