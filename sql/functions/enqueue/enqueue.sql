-- The functions that applications call to enqueue messages in their own transactions. They insert
-- into log_staged, from where brokers relay the messages (relay.sql).
--
-- They are public API: their names, arguments and SQLSTATEs are documented, and a changed signature
-- would drop the grants. They run as their owner, so a caller needs no access to any table. They
-- take no row lock, and work at every isolation level.
-- Errors: 22023 for invalid input or a job id that its queue cannot track, 55000 for an encrypted queue,
-- 55006 while the tenant is frozen.

-- Why a message is invalid, or null. The rules for names are those of core/model/names.hpp. The
-- planner inlines this function.
CREATE OR REPLACE FUNCTION queen._enqueue_error(
    p_queue text, p_partition text, p_transaction_id text, p_payload jsonb, p_text text, p_headers jsonb)
RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE
        WHEN p_queue IS NULL OR octet_length(p_queue) NOT BETWEEN 1 AND 255
            THEN 'queue must have 1 to 255 bytes'
        WHEN octet_length(p_partition) > 255 THEN 'partition must have at most 255 bytes'
        WHEN octet_length(p_queue) + octet_length(p_partition) > 411
            THEN 'queue and partition together must have at most 411 bytes'
        WHEN p_queue IN ('.', '..') OR p_partition IN ('.', '..')
            THEN 'queue and partition must not be "." or ".."'
        WHEN octet_length(p_transaction_id) NOT BETWEEN 1 AND 65535
            THEN 'the transaction id must have 1 to 65535 bytes'
        WHEN (p_queue || p_partition || coalesce(p_transaction_id, '')) COLLATE "C"
             ~ E'[\\u0001-\\u001f\\u007f-\\u009f]'
            THEN 'queue, partition and transaction id must not contain control characters'
        WHEN p_text IS NULL THEN 'payload is required'
        WHEN octet_length(p_text) > 16777216 THEN 'payload must have at most 16 MiB'
        WHEN octet_length(p_text) > 1000 AND p_payload @? 'strict $.**{501}'
            THEN 'payload must have at most 500 levels of nesting'
        WHEN p_headers IS NULL THEN NULL
        WHEN jsonb_typeof(p_headers) <> 'object' THEN 'headers must be a JSON object'
        WHEN octet_length(p_headers::text) > 65536 THEN 'headers must have at most 64 KiB'
        WHEN p_headers @? 'strict $.**{501}' THEN 'headers must have at most 500 levels of nesting'
    END
$$;

CREATE OR REPLACE FUNCTION queen._reject_encrypted(p_queue text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    RAISE object_not_in_prerequisite_state
        USING MESSAGE = format('cannot enqueue to the encrypted queue "%s"', p_queue),
              DETAIL = 'The payload would be written to the database in plaintext.',
              HINT = 'Push the message to a broker instead.';
END $$;

-- Enqueues one message for the default tenant. It does not call the batch form, which costs more.
CREATE OR REPLACE FUNCTION queen.enqueue(
    queue text, payload jsonb, partition text DEFAULT 'Default', transaction_id text DEFAULT NULL,
    headers jsonb DEFAULT NULL)
RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    v_payload text := payload::text;
    v_names   text := queue || E'\n' || partition || E'\n' || coalesce(transaction_id, '-');
    v_headers text;
    v_error   text;
BEGIN
    -- Each transaction compiles the expressions that it reaches, and the full check would add a third
    -- of an INSERT. A small message with plain ASCII names is certainly valid.
    IF (headers IS NULL AND octet_length(v_payload) <= 1000 AND octet_length(v_names) <= 255
        AND v_names COLLATE "C" ~ E'^\\w[ -~]*\n\\w[ -~]*\n[ -~]+$') IS NOT TRUE THEN
        partition := coalesce(nullif(partition, ''), 'Default');
        headers := nullif(headers, 'null');
        v_headers := headers::text;
        v_error := queen._enqueue_error(queue, partition, transaction_id, payload, v_payload, headers);
        IF v_error IS NOT NULL THEN
            RAISE invalid_parameter_value USING MESSAGE = v_error;
        END IF;
    END IF;
    IF EXISTS (SELECT FROM queen.queues q
               WHERE q.tenant_id = '00000000-0000-0000-0000-000000000001'
                 AND q.name = queue COLLATE "default" AND q.encryption_enabled) THEN
        PERFORM queen._reject_encrypted(queue);
    END IF;
    INSERT INTO queen.log_staged (created_at, tenant_id, queue, partition, transaction_id, headers, payload)
    VALUES (queen._clock(), '00000000-0000-0000-0000-000000000001', queue, partition, transaction_id,
            v_headers, v_payload);
    -- After the insert, so that a freeze which this misses waits for the transaction.
    IF EXISTS (SELECT FROM queen.frozen_tenants f WHERE f.tenant_id = '00000000-0000-0000-0000-000000000001') THEN
        PERFORM queen._raise_frozen('55006');
    END IF;
END $$;

REVOKE ALL ON FUNCTION queen.enqueue(text, jsonb, text, text, jsonb) FROM PUBLIC;

-- The elements of a batch as columns, numbered from 0. `payloadText` keeps what jsonb would change: the order of keys,
-- and how numbers are written.
CREATE OR REPLACE FUNCTION queen._enqueue_items(p_items jsonb)
RETURNS TABLE (n bigint, item jsonb, queue text, partition text, transaction_id text, payload jsonb,
               headers jsonb)
LANGUAGE sql IMMUTABLE AS $$
    SELECT e.n - 1, e.item, e.item ->> 'queue', coalesce(nullif(e.item ->> 'partition', ''), 'Default'),
           e.item ->> 'transactionId', coalesce(e.item -> 'payload', (e.item ->> 'payloadText')::jsonb),
           nullif(e.item -> 'headers', 'null')
    FROM jsonb_array_elements(p_items) WITH ORDINALITY AS e (item, n)
$$;

-- Null for null, as is the next one.
CREATE OR REPLACE FUNCTION queen._is_name(p_value jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT jsonb_typeof(p_value) = 'string' AND octet_length(p_value #>> '{}') BETWEEN 1 AND 255
           AND p_value #>> '{}' NOT IN ('.', '..')
           AND (p_value #>> '{}') COLLATE "C" !~ E'[\\u0001-\\u001f\\u007f-\\u009f]'
$$;

CREATE OR REPLACE FUNCTION queen._is_time(p_text text) RETURNS boolean
LANGUAGE plpgsql STABLE STRICT AS $$
BEGIN
    RETURN p_text::timestamptz IS NOT NULL;
EXCEPTION WHEN data_exception THEN
    RETURN false;
END $$;

-- Whether a value is a number of milliseconds that a delay may have. Null for null.
CREATE OR REPLACE FUNCTION queen._is_duration(p_value jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_value BETWEEN '0' AND '999999999999' $$;

-- Why the job options of an item are invalid, or null. core/http/jobs/job_options.cpp has the same rules, but a
-- function cannot warn its caller, so this one also rejects what that one ignores.
CREATE OR REPLACE FUNCTION queen._job_fields_error(p_item jsonb) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v jsonb := jsonb_strip_nulls(p_item - '{payload,payloadText,headers}'::text[]);
BEGIN
    RETURN CASE
        WHEN NOT queen._is_name(v -> 'taskName')
            THEN 'taskName must be a string of 1 to 255 bytes without control characters'
        WHEN jsonb_typeof(v -> 'taskAliases') <> 'array' OR v @? 'strict $.taskAliases[*] ? (@.type() != "string")'
            THEN 'taskAliases must be an array of strings'
        WHEN NOT queen._is_name(v -> 'jobId')
            THEN 'jobId must be a string of 1 to 255 bytes without control characters'
        WHEN jsonb_typeof(v -> 'track') <> 'boolean' THEN 'track must be a boolean'
        WHEN CASE WHEN jsonb_typeof(v -> 'priority') = 'number' THEN (v -> 'priority')::numeric % 1 <> 0
            ELSE v ? 'priority' END
            THEN 'priority must be a whole number'
        WHEN v -> 'deduplicate' <> 'true' THEN 'deduplicate must be true: enqueued messages are always deduplicated'
        WHEN NOT queen._is_name(v -> 'debounceKey') OR octet_length(v ->> 'debounceKey') > 200
            THEN 'debounceKey must be a string of 1 to 200 bytes without control characters'
        WHEN v ? 'maxWaitMs' AND NOT v ? 'debounceKey' THEN 'maxWaitMs needs debounceKey'
        WHEN NOT queen._is_duration(v -> 'maxWaitMs') THEN 'maxWaitMs must be a number from 0 to 999999999999'
        WHEN v ? 'delayMs' AND v ? 'deliverAt' THEN 'delayMs and deliverAt cannot be combined'
        WHEN NOT queen._is_duration(v -> 'delayMs') THEN 'delayMs must be a number from 0 to 999999999999'
        WHEN v ->> 'deliverAt' !~ '^(19[7-9]|2[0-1][0-9])[0-9]-[0-9]{2}-[0-9]{2}[T ][0-9:.]+(Z|[+-][0-9:]+)$'
             OR NOT queen._is_time(v ->> 'deliverAt')
            THEN 'deliverAt must be a time with a UTC offset, such as 2030-01-31T09:00:00Z' END;
END $$;

-- Raises an error if an item relies on a job id that its queue would ignore. JobQueues in
-- core/http/jobs/job_reader.hpp has the same rule.
CREATE OR REPLACE FUNCTION queen._require_tracking(p_tenant uuid, p_items jsonb) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_queue text;
BEGIN
    SELECT q.name INTO v_queue FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.ack_mode = 'cumulative' AND q.name = ANY (ARRAY(
        SELECT DISTINCT i.queue FROM queen._enqueue_items(p_items) i
        WHERE coalesce(i.item ->> 'jobId' NOT IN (coalesce(i.transaction_id, ''), coalesce(i.item ->> 'debounceKey', '')),
                       i.item -> 'track' = 'true')));
    IF FOUND THEN
        RAISE invalid_parameter_value
            USING MESSAGE = format('queue %s has cumulative acks, so it cannot track a job', v_queue),
                  HINT = 'Give it ackMode individual or ordering none, or omit jobId and track.';
    END IF;
END $$;

-- The headers of a message with the options that are carried in them; see core/model/headers.hpp.
CREATE OR REPLACE FUNCTION queen._with_options(p_headers jsonb, p_options jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_options = '{}' THEN p_headers::text
                ELSE '{"queen.job":' || p_options::text || E'\n'
                    || coalesce(',' || substr(nullif(p_headers, '{}')::text, 2), '}') END
$$;

-- Enqueues an array of push items for any tenant, in order. Null, which jsonb_agg returns for no
-- rows, is an empty batch.
CREATE OR REPLACE FUNCTION queen.enqueue_for_tenant(tenant uuid, items jsonb) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    c_carried CONSTANT text[] := ARRAY['taskName'];
    c_others  CONSTANT text[] := ARRAY['queue', 'payload', 'payloadText', 'partition', 'transactionId', 'headers',
                                       'priority', 'jobId', 'track', 'delayMs', 'deliverAt', 'deduplicate',
                                       'debounceKey', 'maxWaitMs', 'taskAliases'];
    c_fields  CONSTANT text[] := c_others || c_carried;
    v_error   text;
BEGIN
    IF tenant IS NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = 'tenant is required';
    ELSIF jsonb_typeof(items) <> 'array' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'items must be a JSON array';
    END IF;
    SELECT format('item %s: %s', c.n, c.error) INTO v_error
    FROM (SELECT i.n, CASE
              WHEN jsonb_typeof(i.item) <> 'object' THEN 'it must be a JSON object'
              WHEN i.item - c_fields <> '{}'
                  THEN format('unknown field "%s"; allowed: %s',
                              (SELECT min(k) FROM jsonb_object_keys(i.item - c_fields) k),
                              array_to_string(c_fields, ', '))
              WHEN jsonb_typeof(i.item -> 'queue') NOT IN ('string', 'null')
                   OR jsonb_typeof(i.item -> 'partition') NOT IN ('string', 'null')
                   OR jsonb_typeof(i.item -> 'transactionId') NOT IN ('string', 'null')
                  THEN 'queue, partition and transactionId must be strings'
              WHEN i.item ? 'payload' AND i.item ? 'payloadText' OR jsonb_typeof(i.item -> 'payloadText') <> 'string'
                  THEN 'payloadText must be a string, and takes the place of payload'
              ELSE coalesce(queen._enqueue_error(i.queue, i.partition, i.transaction_id, i.payload, i.text, i.headers),
                            CASE WHEN i.item ?| c_fields[7:] THEN queen._job_fields_error(i.item) END) END AS error
          FROM (SELECT e.*, coalesce(e.item ->> 'payloadText', e.payload::text) AS text
                FROM queen._enqueue_items(items) e OFFSET 0) i
          OFFSET 0) c
    WHERE c.error IS NOT NULL LIMIT 1;
    IF FOUND THEN
        RAISE invalid_parameter_value USING MESSAGE = v_error;
    END IF;
    PERFORM queen._reject_encrypted(q.name) FROM queen.queues q
    WHERE q.tenant_id = tenant AND q.encryption_enabled
      AND q.name = ANY (ARRAY(SELECT DISTINCT i.queue FROM queen._enqueue_items(items) i));
    IF items @? '$[*].jobId' OR items @? '$[*].track' THEN
        PERFORM queen._require_tracking(tenant, items);
    END IF;
    INSERT INTO queen.log_staged (created_at, tenant_id, queue, partition, transaction_id, headers, payload,
                                  priority, job_id, task, task_aliases, debounce_key, max_wait_ms, deliver_at)
    SELECT queen._clock(), tenant, i.queue, i.partition, i.transaction_id,
           queen._with_options(i.headers, jsonb_strip_nulls(i.item - c_others)),
           coalesce(i.item ->> 'payloadText', i.payload::text),
           nullif(least(greatest((i.item ->> 'priority')::numeric, 0), 5), 0),
           coalesce(i.item ->> 'jobId', CASE WHEN i.item -> 'track' = 'true' THEN gen_random_uuid()::text END),
           i.item ->> 'taskName', nullif(i.item -> 'taskAliases', 'null'), i.item ->> 'debounceKey',
           ceil((i.item ->> 'maxWaitMs')::numeric),
           coalesce((i.item ->> 'deliverAt')::timestamptz,
                    queen._clock() + nullif(ceil((i.item ->> 'delayMs')::numeric), 0) * interval '1 ms',
                    CASE WHEN i.item ->> 'debounceKey' IS NOT NULL THEN queen._clock() END)
    FROM queen._enqueue_items(items) i ORDER BY i.n;
    PERFORM queen._raise_frozen('55006') FROM queen.frozen_tenants f WHERE f.tenant_id = tenant;
END $$;

REVOKE ALL ON FUNCTION queen.enqueue_for_tenant(uuid, jsonb) FROM PUBLIC;

-- Enqueues an array of push items for the default tenant.
CREATE OR REPLACE FUNCTION queen.enqueue_batch(items jsonb) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM queen.enqueue_for_tenant('00000000-0000-0000-0000-000000000001', items);
END $$;
REVOKE ALL ON FUNCTION queen.enqueue_batch(jsonb) FROM PUBLIC;
