-- The layers of a declared queue's options: an operator's value, else the declared one, else the default.
--
-- The row of `queues` always has the resulting values, so nothing else reads the layers. A JSON null stands for a
-- retryDelay that is not set. Locks: whoever changes a layer holds the queue's creation key.

CREATE OR REPLACE FUNCTION queen._declaration(p_tenant uuid, p_name text) RETURNS queen.queue_declarations
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.queue_declarations d WHERE d.tenant_id = p_tenant AND d.name = p_name
$$;

-- The options that decide how stored jobs are delivered or protected. _deliberate_options says when they change.
CREATE OR REPLACE FUNCTION queen._structural_options() RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$ SELECT ARRAY['ordering', 'ackMode', 'keyed', 'encryptionEnabled'] $$;

-- The names of those of p_options that p_others lacks, or has with another value.
CREATE OR REPLACE FUNCTION queen._differing_options(p_options jsonb, p_others jsonb) RETURNS text[]
LANGUAGE sql IMMUTABLE AS $$
    SELECT ARRAY(SELECT o.key FROM jsonb_each(p_options) o WHERE o.value IS DISTINCT FROM p_others -> o.key ORDER BY 1)
$$;

-- The values of all options of a queue; none for a missing queue.
CREATE OR REPLACE FUNCTION queen._stored_values(q queen.queues) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN q.id IS NULL THEN '{}'
                ELSE queen._options_of(q) || jsonb_build_object('retryDelay', q.retry_delay) END
$$;

-- The values that all options would have if only p_given were set.
CREATE OR REPLACE FUNCTION queen._resulting_values(p_given jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_object_agg(o.option, o.fallback) || '{"retryDelay": null}' || jsonb_strip_nulls(p_given)
           || CASE WHEN p_given ->> 'ordering' = 'none' THEN '{"ackMode": "individual"}'::jsonb ELSE '{}' END
    FROM queen._queue_options() o
$$;

-- The operator's layer. Until a worker has repeated a declaration, it is what requests have named. If those are
-- unknown, it is each value that neither the lower layers nor the broker's defaults explain.
CREATE OR REPLACE FUNCTION queen._operator_layer(q queen.queues, d queen.queue_declarations) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_object_agg(s.key, s.value), '{}')
    FROM jsonb_each(queen._stored_values(q)) s,
         queen._resulting_values(coalesce(d.defaults || d.options, '{}')) AS b (below),
         queen._resulting_values(coalesce(d.options, '{}')) AS w (without_defaults)
    LEFT JOIN queen.queue_configurations c ON c.queue_id = q.id
    WHERE CASE WHEN d.overrides IS NOT NULL THEN s.value = d.overrides -> s.key
               WHEN c.named IS NOT NULL THEN s.key = ANY (c.named) AND s.value IS DISTINCT FROM d.options -> s.key
               ELSE NOT q.implicit AND queen._differs_from(q, s.key, s.value, b.below)
                    AND queen._differs_from(q, s.key, s.value, w.without_defaults) END
$$;

-- Whether an option's stored value differs from that in p_values. An unordered queue has no choice of ackMode.
CREATE OR REPLACE FUNCTION queen._differs_from(q queen.queues, p_option text, p_stored jsonb, p_values jsonb)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_stored <> p_values -> p_option AND NOT (p_option = 'ackMode' AND q.ordering = 'none')
$$;

-- Records which options a request has named. q is the queue before it, and null if it was missing.
CREATE OR REPLACE FUNCTION queen._note_configured(
    p_qid uuid, q queen.queues, d queen.queue_declarations, p_given jsonb, p_mode text)
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO queen.queue_configurations
    SELECT p_qid, queen._option_names(queen._operator_layer(q, d)), q.implicit IS NOT FALSE
    WHERE NOT EXISTS (SELECT FROM queen.queue_configurations c WHERE c.queue_id = p_qid);
    UPDATE queen.queue_configurations c
    SET named = ARRAY(SELECT unnest(c.named) EXCEPT SELECT unnest(queen._assigned_options(p_given, p_mode)))
                || queen._option_names(jsonb_strip_nulls(p_given) - 'mode'),
        only_merged = c.only_merged AND p_mode = 'merge'
    WHERE c.queue_id = p_qid;
END $$;

-- {optionSources: {option: {source, resetsTo}}} for a declared queue, and otherwise {}.
CREATE OR REPLACE FUNCTION queen._option_sources(q queen.queues) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_declared queen.queue_declarations := queen._declaration(q.tenant_id, q.name);
    v_operator jsonb;
    v_below    jsonb;
BEGIN
    IF v_declared.name IS NULL THEN
        RETURN '{}';
    END IF;
    v_operator := queen._operator_layer(q, v_declared);
    v_below := queen._resulting_values(v_declared.defaults || v_declared.options);
    RETURN (SELECT jsonb_build_object('optionSources', jsonb_object_agg(s.key, CASE
                       WHEN v_operator ? s.key
                       THEN jsonb_build_object('source', 'operator', 'resetsTo', v_below -> s.key)
                       WHEN v_declared.options ? s.key THEN '{"source": "declaration"}'
                       WHEN queen._differs_from(q, s.key, s.value, v_below)
                       THEN jsonb_build_object('source', 'default', 'resetsTo', v_below -> s.key)
                       ELSE '{"source": "default"}' END))
            FROM jsonb_each(queen._stored_values(q)) s);
END $$;

-- An operator's change; see _set_options. On a declared queue, it changes only the operator's layer.
-- A replace never switches encryption off, because Queen MQ's clients send false with every `create()`.
CREATE OR REPLACE FUNCTION queen.configure_queue_v1(
    p_name text, p_options jsonb,
    p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001')
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_mode     text := coalesce(p_options ->> 'mode', 'replace');
    v_given    jsonb := coalesce(nullif(p_options, 'null'), '{}');
    v_queue    queen.queues;
    v_declared queen.queue_declarations;
    v_result   jsonb;
BEGIN
    IF v_mode = 'replace' AND v_given -> 'encryptionEnabled' IN ('false', 'null') THEN
        v_given := v_given - 'encryptionEnabled';
    END IF;
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    v_queue := queen._queue(p_tenant, p_name);
    IF v_queue.retry_delay IS NULL AND v_given @> '{"retryDelay": 0, "retryBackoff": 1}' THEN
        v_given := v_given - 'retryDelay';  -- the reported defaults, written back
    END IF;
    v_declared := queen._declaration(p_tenant, v_queue.name);
    v_result := queen._set_options(p_tenant, p_name, v_given, v_declared.defaults || v_declared.options);
    IF v_result ? 'error' THEN
        RETURN v_result;
    ELSIF v_declared.overrides IS NULL AND v_mode <> 'create' THEN
        PERFORM queen._note_configured((v_result ->> 'queueId')::uuid, v_queue, v_declared, v_given, v_mode);
    END IF;
    IF v_queue.id IS NULL THEN
        DELETE FROM queen.queue_declarations d WHERE d.tenant_id = p_tenant AND d.name = p_name;
        RETURN v_result;
    END IF;
    v_queue := queen._queue(p_tenant, p_name);
    UPDATE queen.queue_declarations d
    SET overrides = d.overrides - queen._assigned_options(v_given, v_mode) || queen._only_options(
            queen._stored_values(v_queue), queen._option_names(jsonb_strip_nulls(v_given)))
    WHERE d.tenant_id = p_tenant AND d.name = p_name AND d.overrides IS NOT NULL AND v_mode <> 'create';
    RETURN v_result || queen._option_sources(v_queue);
END $$;

-- The first few named groups. One that pops only named partitions is not registered. Finding it scans the partitions,
-- so that is done only if it may keep the queue from getting the acks that its tasks need.
CREATE OR REPLACE FUNCTION queen._first_groups(q queen.queues) RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_groups text[] := ARRAY(SELECT m.consumer_group FROM queen.consumer_groups_metadata m
                             WHERE m.queue_id = q.id AND m.consumer_group <> queen._queue_mode() ORDER BY 1 LIMIT 10);
BEGIN
    IF v_groups = '{}' AND q.ack_mode = 'cumulative'
       AND (queen._declaration(q.tenant_id, q.name)).defaults ->> 'ackMode' = 'individual' THEN
        RETURN ARRAY(SELECT g.name FROM queen._consuming_groups(q.id) AS g (name)
                     WHERE g.name <> queen._queue_mode() LIMIT 1);
    END IF;
    RETURN v_groups;
END $$;

-- {queue, options, unsetOptions, paused, failureHooks, consumerGroups, workerLeaseTime, consumerLimits, optionSources},
-- without any statistics. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.queue_options_v1(p_tenant uuid, p_name text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT jsonb_build_object('queue', q.name, 'options', queen._options_of(q) - 'namespace' - 'task',
                                      'unsetOptions', queen._unset_options(q), 'paused', q.paused,
                                      'failureHooks', queen._has_notices(q, queen._clock()),
                                      'consumerGroups', queen._first_groups(q),
                                      'workerLeaseTime', queen._worker_lease_time(q),
                                      'consumerLimits', queen._consumer_limits(q))
                   || queen._option_sources(q)
            FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name);
END $$;
