-- Settings of a queue.
--
-- Lock order: the queue's creation key, then its row. The row is locked FOR NO KEY UPDATE, because
-- pops check foreign keys against it and must never wait. Validation errors are returned, not
-- raised: {error, invalid: [option names]}.

-- The options of configure with their column, type, default and bounds, in the order in which they
-- are echoed. clamped: out of bounds is brought to the bound, as the contract has it, not refused.
CREATE OR REPLACE FUNCTION queen._queue_options()
RETURNS TABLE (option text, kind text, fallback jsonb, low bigint, high bigint, clamped boolean,
               ord integer)
LANGUAGE sql IMMUTABLE ROWS 40 AS $$
    VALUES
    ('namespace', 'text', '""'::jsonb, 0::bigint, 255::bigint, false, 1),
    ('task', 'text', '""', 0, 255, false, 2),
    ('priority', 'integer', '0', -2147483648, 2147483647, false, 3),
    ('leaseTime', 'integer', '300', 1, 2147483647, false, 4),
    ('retryLimit', 'integer', '3', 0, 2147483647, false, 5),
    ('retryDelay', 'integer', '0', 0, 2147483647, false, 6),
    ('maxSize', 'integer', '0', 0, 2147483647, false, 7),
    ('ttl', 'integer', '0', 0, 2147483647, false, 8),
    ('deadLetterQueue', 'boolean', 'true', NULL, NULL, false, 9),
    ('dlqAfterMaxRetries', 'boolean', 'true', NULL, NULL, false, 10),
    ('delayedProcessing', 'integer', '0', 0, 2147483647, false, 11),
    ('windowBuffer', 'integer', '0', 0, 2147483647, false, 12),
    ('retentionSeconds', 'integer', '0', 0, 2147483647, false, 13),
    ('completedRetentionSeconds', 'integer', '0', 0, 2147483647, false, 14),
    ('retentionEnabled', 'boolean', 'false', NULL, NULL, false, 15),
    ('encryptionEnabled', 'boolean', 'false', NULL, NULL, false, 16),
    ('maxWaitTimeSeconds', 'integer', '0', 0, 2147483647, false, 17),
    ('minPopWaitTime', 'integer', '0', 0, 60000, true, 18),
    ('dedupWindowSeconds', 'integer', '3600', 0, 2147483647, true, 19),
    ('retentionSinkHold', 'text', '""', 0, 64, false, 20),
    ('retentionSinkHoldMaxSeconds', 'integer', '604800', 60, 31536000, false, 21),
    ('ackMode', 'text', '"cumulative"', 0, 255, false, 22),
    ('ordering', 'text', '"partition"', 0, 255, false, 23),
    ('maxDeliveries', 'integer', '0', 0, 2147483647, false, 24),
    ('redriveQueue', 'text', '""', 0, 255, false, 25),
    ('retryBackoff', 'number', '1', 1, 100, false, 26),
    ('retryDelayMax', 'integer', '0', 0, 2147483647, false, 27),
    ('maxPending', 'integer', '0', 0, 2147483647, false, 28),
    ('maxInFlight', 'integer', '0', 0, 2147483647, false, 29),
    ('jobRetentionSeconds', 'integer', '86400', 1, 2147483647, false, 30),
    ('deadLetterRetentionSeconds', 'integer', '0', 0, 2147483647, false, 31),
    ('maxRunning', 'integer', '0', 0, 10000, false, 32),
    ('rate', 'text', '""', 0, 255, false, 33),
    ('rateBurst', 'integer', '0', 0, 10000, false, 34),
    ('partitionRate', 'text', '""', 0, 255, false, 35),
    ('partitionRateBurst', 'integer', '0', 0, 10000, false, 36),
    ('keyed', 'boolean', 'false', NULL, NULL, false, 37),
    ('rateWindow', 'text', '"bucket"', 0, 255, false, 38),
    ('partitionRateWindow', 'text', '"bucket"', 0, 255, false, 39),
    ('weights', 'weights', '{}', 0, 1000, false, 40),
    ('toleratedWaitSeconds', 'integer', '0', 0, 2147483647, false, 41),
    ('lossExpected', 'boolean', 'false', NULL, NULL, false, 42),
    ('alertAfterSeconds', 'integer', '0', 0, 2147483647, false, 43)
$$;

-- Whether a replace resets an option that it does not name. Queen MQ's clients know only the first 21.
CREATE OR REPLACE FUNCTION queen._is_replaced(p_option text, p_ord integer) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_ord <= 21 AND p_option <> 'encryptionEnabled' $$;

-- The delay before the first retry, in milliseconds. By default there is none, unless a backoff needs one to multiply.
CREATE OR REPLACE FUNCTION queen._first_retry_delay(p_queue queen.queues) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(p_queue.retry_delay, CASE WHEN p_queue.retry_backoff = 1 THEN 0 ELSE 1000 END)
$$;

CREATE OR REPLACE FUNCTION queen._window_name(p_sliding boolean) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_sliding THEN 'sliding' ELSE 'bucket' END $$;

-- The settings of a queue as options, labels included; every option has a value.
CREATE OR REPLACE FUNCTION queen._options_of(p_queue queen.queues) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object(
        'namespace', coalesce(p_queue.namespace, ''), 'task', coalesce(p_queue.task, ''),
        'priority', p_queue.priority, 'leaseTime', p_queue.lease_time,
        'retryLimit', p_queue.retry_limit, 'retryDelay', queen._first_retry_delay(p_queue),
        'maxSize', p_queue.max_queue_size, 'ttl', coalesce(p_queue.ttl, 0),
        'deadLetterQueue', p_queue.dead_letter_queue,
        'dlqAfterMaxRetries', p_queue.dlq_after_max_retries,
        'delayedProcessing', p_queue.delayed_processing, 'windowBuffer', p_queue.window_buffer,
        'retentionSeconds', p_queue.retention_seconds,
        'completedRetentionSeconds', p_queue.completed_retention_seconds,
        'retentionEnabled', p_queue.retention_enabled,
        'encryptionEnabled', p_queue.encryption_enabled,
        'maxWaitTimeSeconds', p_queue.max_wait_time_seconds,
        'minPopWaitTime', p_queue.min_pop_wait_time,
        'dedupWindowSeconds', p_queue.dedup_window_seconds,
        'retentionSinkHold', p_queue.retention_sink_hold,
        'retentionSinkHoldMaxSeconds', p_queue.retention_sink_hold_max_seconds,
        'ackMode', p_queue.ack_mode, 'ordering', p_queue.ordering,
        'maxDeliveries', p_queue.max_deliveries, 'redriveQueue', p_queue.redrive_queue,
        'retryBackoff', p_queue.retry_backoff, 'retryDelayMax', p_queue.retry_delay_max,
        'maxPending', p_queue.max_pending, 'maxInFlight', p_queue.max_in_flight,
        'jobRetentionSeconds', p_queue.job_retention_seconds,
        'deadLetterRetentionSeconds', p_queue.dead_letter_retention_seconds,
        'maxRunning', p_queue.max_running, 'rate', p_queue.rate, 'rateBurst', p_queue.rate_burst,
        'partitionRate', p_queue.partition_rate, 'partitionRateBurst', p_queue.partition_rate_burst,
        'keyed', p_queue.keyed, 'rateWindow', queen._window_name(p_queue.rate_sliding),
        'partitionRateWindow', queen._window_name(p_queue.partition_rate_sliding),
        'weights', CASE WHEN p_queue.has_weights THEN queen._declared_weights(p_queue.id) ELSE '{}' END,
        'toleratedWaitSeconds', p_queue.tolerated_wait_seconds, 'lossExpected', p_queue.loss_expected,
        'alertAfterSeconds', p_queue.alert_after_seconds)
$$;

-- `unsetOptions`. The libraries give a consumer a backoff of their own unless its queue has chosen a delay, even 0.
CREATE OR REPLACE FUNCTION queen._unset_options(p_queue queen.queues) RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_queue.retry_delay IS NULL THEN ARRAY['retryDelay'] ELSE '{}' END
$$;

-- The options that are stored and returned but have no effect. docs/internals/decisions.md says why.
CREATE OR REPLACE FUNCTION queen._stored_only() RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY['maxSize', 'priority', 'retentionSinkHold', 'retentionSinkHoldMaxSeconds']
$$;

-- What is wrong with one given value, null when nothing is. A JSON null asks for the default.
CREATE OR REPLACE FUNCTION queen._option_fault(p_option text, p_value jsonb) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_opt  record;
    v_text text := p_value #>> '{}';
BEGIN
    SELECT * INTO v_opt FROM queen._queue_options() o WHERE o.option = p_option;
    IF NOT FOUND THEN
        RETURN format('unknown option "%s"; allowed: %s', p_option,
                      (SELECT string_agg(o.option, ', ' ORDER BY o.ord)
                       FROM queen._queue_options() o));
    ELSIF jsonb_typeof(p_value) = 'null' THEN
        RETURN NULL;
    ELSIF v_opt.kind = 'weights' THEN
        RETURN queen._weights_error(p_value, v_opt.high);
    ELSIF v_opt.kind = 'boolean' THEN
        RETURN CASE WHEN jsonb_typeof(p_value) <> 'boolean'
                    THEN format('%s must be a boolean', p_option) END;
    ELSIF v_opt.kind IN ('integer', 'number') THEN
        IF v_opt.kind = 'number' AND jsonb_typeof(p_value) <> 'number' THEN
            RETURN format('%s must be a number', p_option);
        ELSIF jsonb_typeof(p_value) <> 'number'
              OR v_opt.kind = 'integer' AND v_text::numeric <> trunc(v_text::numeric) THEN
            RETURN format('%s must be an integer', p_option);
        ELSIF NOT v_opt.clamped AND v_text::numeric NOT BETWEEN v_opt.low AND v_opt.high THEN
            RETURN format('%s must be between %s and %s', p_option, v_opt.low, v_opt.high);
        ELSIF p_option = 'alertAfterSeconds' AND v_text::numeric BETWEEN 1 AND 59 THEN
            RETURN 'alertAfterSeconds must be 0, which turns it off, or at least 60';
        END IF;
    ELSIF jsonb_typeof(p_value) <> 'string' THEN
        RETURN format('%s must be a string', p_option);
    ELSIF octet_length(v_text) > v_opt.high THEN
        RETURN format('%s must have at most %s bytes', p_option, v_opt.high);
    ELSIF p_option = 'retentionSinkHold' AND v_text !~ '^[A-Za-z0-9._-]*$' THEN
        RETURN format('%s may hold letters, digits, dot, underscore and hyphen only', p_option);
    ELSIF p_option IN ('rate', 'partitionRate') AND v_text <> '' AND queen._rate_gap(v_text) IS NULL THEN
        RETURN format('%s must be like "100/m" or "5/10s": up to 1000000 in up to 30 days, with the unit s, m, h or d',
                      p_option);
    ELSIF p_option IN ('rateWindow', 'partitionRateWindow') AND v_text NOT IN ('bucket', 'sliding') THEN
        RETURN format('%s must be "bucket" or "sliding"', p_option);
    ELSIF p_option = 'ackMode' AND v_text NOT IN ('cumulative', 'individual') THEN
        RETURN 'ackMode must be "cumulative" or "individual"';
    ELSIF p_option = 'ordering' AND v_text NOT IN ('partition', 'none') THEN
        RETURN 'ordering must be "partition" or "none"';
    END IF;
    RETURN NULL;
END $$;

-- Lets the hidden cursors of a queue that has just lost its ordering deliver again.
CREATE OR REPLACE FUNCTION queen._unorder_cursors(q queen.queues) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_groups text[];
BEGIN
    SELECT array_agg(DISTINCT w.consumer_group) INTO v_groups
    FROM (SELECT c.* FROM queen.log_partitions p,
               LATERAL (SELECT c.partition_id, c.consumer_group FROM queen.log_consumers c
                        WHERE c.partition_id = p.id AND (NOT c.shared OR queen._is_delayed(c, v_now)) OFFSET 0) c
          WHERE p.queue_id = q.id ORDER BY 1, 2) w,
         queen._locked_cursor(w.partition_id, w.consumer_group) c
    WHERE queen._stop_ordering(c, v_now);
    PERFORM queen._note_repair(q.tenant_id, q.name, g, NULL, 'resumed') FROM unnest(v_groups) g;
END $$;

CREATE OR REPLACE FUNCTION queen._needs_individual_acks(p_options jsonb) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT (p_options -> 'maxRunning' > '0'
            OR concat(p_options ->> 'rate', p_options ->> 'partitionRate') <> '') IS TRUE
$$;

-- The options that a request sets or resets.
CREATE OR REPLACE FUNCTION queen._assigned_options(p_given jsonb, p_mode text) RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT o.option FROM queen._queue_options() o
                 WHERE p_given ? o.option OR p_mode = 'replace' AND queen._is_replaced(o.option, o.ord))
$$;

-- Creates a queue or sets its options, including its labels. It creates no partition. An omitted
-- option returns to its default, or keeps its value with "mode": "merge". Null selects the default
-- in either mode. With "create", an existing queue stays as it is.
-- An unknown option is rejected, and the error names it. The values in p_below take the place of the defaults.
--
-- Returns {configured, queueId, partitionId: null, queue, namespace, task, storage, options,
-- storedOnly}. options also reports maxSize as maxQueueSize. storedOnly lists the given options that
-- have no effect, and `reset` has the earlier values of those that changed because they were omitted.
-- Both are present only if there are any.
CREATE OR REPLACE FUNCTION queen._set_options(p_tenant uuid, p_name text, p_options jsonb, p_below jsonb DEFAULT NULL)
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_given  jsonb := p_options;
    v_mode   text;
    v_faults record;
    v_queue  queen.queues;
    v_new    boolean;
    v_is     jsonb;   -- options as they are, for merge
    v_opt    jsonb;   -- options as they will be
BEGIN
    IF coalesce(p_name, '') = '' THEN
        RETURN jsonb_build_object('error', 'queue is required', 'invalid', '["queue"]'::jsonb);
    ELSIF jsonb_typeof(v_given) <> 'object' THEN
        RETURN jsonb_build_object('error', 'options must be an object',
                                  'invalid', '["options"]'::jsonb);
    END IF;
    v_mode := coalesce(v_given ->> 'mode', 'replace');
    IF v_mode NOT IN ('merge', 'replace', 'create') THEN
        RETURN jsonb_build_object(
            'error', format('mode must be "merge", "replace" or "create", got "%s"', v_mode),
            'invalid', '["mode"]'::jsonb);
    END IF;
    v_given := v_given - 'mode' || queen._only_options(p_below - queen._option_names(jsonb_strip_nulls(v_given)),
                                                       queen._assigned_options(v_given, v_mode));
    SELECT string_agg(f.fault, '; ' ORDER BY f.option) AS error,
           jsonb_agg(f.option ORDER BY f.option) AS invalid
    INTO v_faults
    FROM (SELECT g.key AS option, queen._option_fault(g.key, g.value) AS fault
          FROM jsonb_each(v_given) g) f
    WHERE f.fault IS NOT NULL;
    IF v_faults.error IS NOT NULL THEN
        RETURN jsonb_build_object('error', v_faults.error, 'invalid', v_faults.invalid);
    ELSIF v_given ->> 'redriveQueue' = p_name THEN
        RETURN jsonb_build_object('error', 'redriveQueue must be another queue',
                                  'invalid', '["redriveQueue"]'::jsonb);
    ELSIF v_given ->> 'ackMode' = 'cumulative' AND 'none' = (CASE
              WHEN v_given ? 'ordering' THEN v_given ->> 'ordering'
              ELSE (SELECT q.ordering FROM queen.queues q
                    WHERE q.tenant_id = p_tenant AND q.name = p_name) END) THEN
        RETURN jsonb_build_object('error', 'ackMode "cumulative" needs ordering "partition"',
                                  'invalid', '["ackMode"]'::jsonb);
    END IF;

    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    v_opt := coalesce((SELECT queen._options_of(q) FROM queen.queues q
                       WHERE q.tenant_id = p_tenant AND q.name = p_name),
                      '{}') || v_given;
    IF queen._needs_individual_acks(v_opt)
       AND (v_opt ->> 'ackMode' = 'individual' OR v_opt ->> 'ordering' = 'none') IS NOT TRUE THEN
        RETURN jsonb_build_object('error', 'maxRunning, rate and partitionRate need ackMode "individual"',
                                  'invalid', '["ackMode"]'::jsonb);
    END IF;
    INSERT INTO queen.queues (tenant_id, name, frozen)
    SELECT p_tenant, p_name, EXISTS (SELECT FROM queen.frozen_tenants f WHERE f.tenant_id = p_tenant)
    WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                      WHERE q.tenant_id = p_tenant AND q.name = p_name)
    ON CONFLICT (tenant_id, name) DO NOTHING;
    v_new := FOUND;
    DELETE FROM queen.deleted_queues d WHERE v_new AND d.tenant_id = p_tenant AND d.name = p_name;
    SELECT * INTO v_queue FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_name
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'QVANISHED: queue % was deleted', p_name USING ERRCODE = '40001';
    END IF;
    IF v_mode = 'create' AND NOT v_new THEN
        v_mode := 'merge';
        v_given := '{}';
    END IF;

    v_is := CASE WHEN v_new THEN '{}' ELSE queen._options_of(v_queue) END;
    SELECT jsonb_object_agg(o.option, CASE
               WHEN o.kind = 'integer'
               THEN to_jsonb(greatest(o.low, least(o.high, n.value::numeric)))
               ELSE n.json END)
    INTO v_opt
    FROM queen._queue_options() o
    CROSS JOIN LATERAL (
        SELECT CASE WHEN v_given ? o.option
                    THEN coalesce(nullif(v_given -> o.option, 'null'), o.fallback)
                    WHEN v_mode = 'merge' OR NOT queen._is_replaced(o.option, o.ord)
                    THEN coalesce(v_is -> o.option, o.fallback)
                    ELSE o.fallback END AS json) j
    CROSS JOIN LATERAL (SELECT j.json AS json, j.json #>> '{}' AS value) n;
    IF v_queue.ack_mode = 'individual' AND v_opt ->> 'ackMode' = 'cumulative' AND v_opt ->> 'ordering' <> 'none'
       AND queen._has_unfinished_jobs(v_queue.id) THEN
        RETURN jsonb_build_object('error', 'ackMode cannot become "cumulative" while tracked jobs are unfinished',
                                  'invalid', '["ackMode"]'::jsonb);
    ELSIF v_queue.has_holds AND v_opt ->> 'ackMode' = 'cumulative' AND v_opt ->> 'ordering' <> 'none' THEN
        RETURN jsonb_build_object('error', 'ackMode cannot become "cumulative" while an operator holds a key',
                                  'invalid', '["ackMode"]'::jsonb);
    END IF;

    IF v_opt -> 'weights' <> coalesce(v_is -> 'weights', '{}') THEN
        PERFORM queen._declare_weights(v_queue.id, v_opt -> 'weights');
    END IF;
    UPDATE queen.queues q SET
        implicit = q.implicit AND v_mode = 'merge' AND v_given = '{}',
        namespace = v_opt ->> 'namespace',
        task = v_opt ->> 'task',
        priority = (v_opt ->> 'priority')::numeric,
        lease_time = (v_opt ->> 'leaseTime')::numeric,
        retry_limit = (v_opt ->> 'retryLimit')::numeric,
        -- Null stays "nobody has set it" until a value is given.
        retry_delay = CASE WHEN v_given -> 'retryDelay' <> 'null'
                           THEN (v_opt ->> 'retryDelay')::numeric
                           WHEN v_mode = 'merge' AND NOT v_given ? 'retryDelay'
                           THEN q.retry_delay END,
        ttl = nullif((v_opt ->> 'ttl')::numeric, 0),
        max_queue_size = (v_opt ->> 'maxSize')::numeric,
        dead_letter_queue = (v_opt ->> 'deadLetterQueue')::boolean,
        dlq_after_max_retries = (v_opt ->> 'dlqAfterMaxRetries')::boolean,
        delayed_processing = (v_opt ->> 'delayedProcessing')::numeric,
        window_buffer = (v_opt ->> 'windowBuffer')::numeric,
        retention_seconds = (v_opt ->> 'retentionSeconds')::numeric,
        completed_retention_seconds = (v_opt ->> 'completedRetentionSeconds')::numeric,
        retention_enabled = (v_opt ->> 'retentionEnabled')::boolean,
        encryption_enabled = (v_opt ->> 'encryptionEnabled')::boolean,
        has_ciphertext = q.has_ciphertext OR (v_opt ->> 'encryptionEnabled')::boolean,
        max_wait_time_seconds = (v_opt ->> 'maxWaitTimeSeconds')::numeric,
        min_pop_wait_time = (v_opt ->> 'minPopWaitTime')::numeric,
        dedup_window_seconds = (v_opt ->> 'dedupWindowSeconds')::numeric,
        retention_sink_hold = v_opt ->> 'retentionSinkHold',
        retention_sink_hold_max_seconds = (v_opt ->> 'retentionSinkHoldMaxSeconds')::numeric,
        ack_mode = CASE v_opt ->> 'ordering' WHEN 'none' THEN 'individual' ELSE v_opt ->> 'ackMode' END,
        ordering = v_opt ->> 'ordering',
        max_deliveries = (v_opt ->> 'maxDeliveries')::numeric,
        redrive_queue = v_opt ->> 'redriveQueue',
        retry_backoff = (v_opt ->> 'retryBackoff')::numeric,
        retry_delay_max = (v_opt ->> 'retryDelayMax')::numeric,
        max_pending = (v_opt ->> 'maxPending')::numeric,
        max_in_flight = (v_opt ->> 'maxInFlight')::numeric,
        job_retention_seconds = (v_opt ->> 'jobRetentionSeconds')::numeric,
        dead_letter_retention_seconds = (v_opt ->> 'deadLetterRetentionSeconds')::numeric,
        max_running = (v_opt ->> 'maxRunning')::numeric,
        rate = v_opt ->> 'rate',
        rate_gap = queen._rate_gap(v_opt ->> 'rate'),
        rate_burst = (v_opt ->> 'rateBurst')::numeric,
        partition_rate = v_opt ->> 'partitionRate',
        partition_rate_gap = queen._rate_gap(v_opt ->> 'partitionRate'),
        partition_rate_burst = (v_opt ->> 'partitionRateBurst')::numeric,
        keyed = (v_opt ->> 'keyed')::boolean,
        rate_sliding = v_opt ->> 'rateWindow' = 'sliding',
        partition_rate_sliding = v_opt ->> 'partitionRateWindow' = 'sliding',
        tolerated_wait_seconds = (v_opt ->> 'toleratedWaitSeconds')::numeric,
        loss_expected = (v_opt ->> 'lossExpected')::boolean,
        alert_after_seconds = (v_opt ->> 'alertAfterSeconds')::numeric
    WHERE q.id = v_queue.id
    RETURNING * INTO v_queue;
    v_opt := queen._options_of(v_queue);
    IF EXISTS (SELECT
               FROM unnest('{maxRunning,maxInFlight,partitionRate,partitionRateBurst,partitionRateWindow}'::text[]) o
               WHERE v_is -> o <> v_opt -> o) THEN
        PERFORM queen._review_limits(v_queue, NULL, false, false);
    END IF;
    IF EXISTS (SELECT
               FROM unnest('{rate,rateBurst,rateWindow,partitionRate,partitionRateBurst,partitionRateWindow}'::text[]) o
               WHERE v_is -> o <> v_opt -> o) THEN
        PERFORM queen._end_refunds(v_queue.id);
    END IF;
    IF v_is ->> 'ordering' = 'partition' AND v_queue.ordering = 'none' THEN
        PERFORM queen._unorder_cursors(v_queue);
    END IF;
    IF v_is -> 'delayedProcessing' NOT IN ('0', v_opt -> 'delayedProcessing') THEN
        PERFORM queen._reapply_delay(v_queue);
    END IF;
    IF EXISTS (SELECT FROM unnest('{rate,rateBurst,rateWindow}'::text[]) o WHERE v_is -> o <> v_opt -> o) THEN
        PERFORM queen._note_room(v_queue);
    END IF;
    RETURN jsonb_build_object(
        'configured', true, 'queueId', v_queue.id, 'partitionId', NULL, 'queue', v_queue.name,
        'namespace', v_opt -> 'namespace', 'task', v_opt -> 'task', 'storage', 'segments',
        'unsetOptions', queen._unset_options(v_queue),
        'options', (v_opt - 'namespace' - 'task')
                   || jsonb_build_object('maxQueueSize', v_opt -> 'maxSize'))
        || coalesce((SELECT jsonb_build_object('storedOnly', jsonb_agg(s.option ORDER BY s.option))
                     FROM unnest(queen._stored_only()) AS s (option)
                     WHERE v_given -> s.option <> 'null'
                     HAVING count(*) > 0), '{}')
        || coalesce((SELECT jsonb_build_object('reset', jsonb_object_agg(o.key, o.value)) FROM jsonb_each(v_is) o
                     WHERE NOT p_options ? o.key AND o.value <> v_opt -> o.key AND o.key <> 'ackMode'
                     HAVING count(*) > 0), '{}');
END $$;

-- Whether the payloads of each queue are to be encrypted, in the order of the names; not those of a
-- queue that does not exist.
CREATE OR REPLACE FUNCTION queen.queues_encrypted_v1(p_tenant uuid, p_queues text[])
RETURNS TABLE (encrypted boolean)
LANGUAGE sql STABLE ROWS 10 AS $$
    SELECT coalesce(q.encryption_enabled, false)
    FROM unnest(p_queues) WITH ORDINALITY AS n (name, at)
    LEFT JOIN queen.queues q ON q.tenant_id = p_tenant AND q.name = n.name
    ORDER BY n.at
$$;

-- The same for the queue of a timer that is being fired.
CREATE OR REPLACE FUNCTION queen.is_encrypted_v1(p_tenant uuid, p_queue text) RETURNS boolean
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.queues q
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue AND q.encryption_enabled);
END $$;

-- The queue to which a queue's exhausted messages move, or null if they become dead letters. A missing one is
-- created with the mode and the encryption of its source. The target of a queue that another protocol manages was
-- deleted on purpose.
CREATE OR REPLACE FUNCTION queen.open_redrive_queue_v1(p_tenant uuid, p_queue text) RETURNS text
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_source queen.queues;
BEGIN
    SELECT * INTO v_source FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_queue AND q.redrive_queue <> '';
    IF NOT FOUND OR EXISTS (SELECT queen._kept_deleted(p_tenant, ARRAY[v_source.redrive_queue])) THEN
        RETURN NULL;
    ELSIF queen._queue_ids(p_tenant, v_source.redrive_queue) = '{}' THEN
        IF EXISTS (SELECT FROM queen.queue_metadata m WHERE m.queue_id = v_source.id) THEN
            RETURN NULL;
        END IF;
        PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, v_source.redrive_queue));
        INSERT INTO queen.queues (tenant_id, name, namespace, task, ack_mode, ordering, encryption_enabled)
        SELECT p_tenant, v_source.redrive_queue, l.namespace, l.task, v_source.ack_mode, v_source.ordering,
               v_source.encryption_enabled
        FROM queen._labels(v_source.redrive_queue) l
        ON CONFLICT (tenant_id, name) DO NOTHING;
        PERFORM queen._restore_declared(p_tenant, ARRAY[v_source.redrive_queue]) WHERE FOUND;
    END IF;
    UPDATE queen.queues q SET has_ciphertext = true
    WHERE v_source.has_ciphertext AND q.tenant_id = p_tenant AND q.name = v_source.redrive_queue
      AND NOT q.has_ciphertext;
    RETURN v_source.redrive_queue;
END $$;

-- The groups of a queue whose cursors this transaction has let deliver again.
CREATE OR REPLACE FUNCTION queen.resumed_groups_v1(p_tenant uuid, p_name text) RETURNS text[]
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    RETURN ARRAY(SELECT r.consumer_group FROM queen.hotlist_repairs r
                 WHERE r.tenant_id = p_tenant AND r.queue_name = p_name
                   AND r.xmin = xid(pg_current_xact_id_if_assigned()));
END $$;

CREATE OR REPLACE FUNCTION queen._only_options(p_options jsonb, p_names text[]) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_object_agg(o.key, o.value), '{}') FROM jsonb_each(p_options) o WHERE o.key = ANY (p_names)
$$;

CREATE OR REPLACE FUNCTION queen._option_names(p_options jsonb) RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$ SELECT ARRAY(SELECT jsonb_object_keys(p_options) ORDER BY 1) $$;
