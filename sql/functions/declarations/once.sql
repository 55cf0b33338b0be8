-- Declarations that a program sends once: those of producers, and of workers whose role is too low to repeat them. Only
-- a change of the declaration changes the queue, so a restart does not undo what an operator has set.

-- A missing queue is created with p_defaults and p_options. Otherwise, the options whose declaration has changed are
-- applied, and one that has left it returns to its default. A null p_options keeps the declaration.
--
-- Once workers repeat their declarations, their defaults stay, and so does a structural option that p_options omits.
-- Their next repetition undoes the other changes. Encryption stays if it is omitted, or if those workers declared it.
--
-- Returns what _set_options does, the names of the options that it has set in `applied`, and any `warnings`.
CREATE OR REPLACE FUNCTION queen.declare_queue_v1(p_tenant uuid, p_name text, p_defaults jsonb, p_options jsonb)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    c_encrypted CONSTANT jsonb := '{"encryptionEnabled": true}';
    v_queue     queen.queues;
    v_declared  queen.queue_declarations;
    v_stream    jsonb;
    v_operator  jsonb;
    v_before    jsonb;
    v_changes   jsonb;
    v_result    jsonb;
BEGIN
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    v_queue := queen._queue(p_tenant, p_name);
    v_declared := queen._declaration(p_tenant, p_name);
    v_stream := queen._stream_defaults(v_queue, v_declared);
    v_before := coalesce(v_declared.options, '{}');
    p_options := queen._only_options(v_declared.live, queen._structural_options())
                 || queen._only_options(v_before, '{encryptionEnabled}')
                 || coalesce(p_options, v_before)
                 || CASE WHEN v_declared.live @> c_encrypted THEN c_encrypted ELSE '{}' END;
    IF v_declared.overrides IS NOT NULL AND v_declared.defaults NOT IN ('{}', v_stream) THEN
        p_defaults := v_declared.defaults || CASE WHEN v_declared.forget_at IS NULL THEN '{}'
                                                  ELSE queen._only_options(p_defaults, '{encryptionEnabled}') END;
    END IF;
    p_defaults := v_stream || p_defaults;
    IF v_queue.id IS NULL THEN
        v_changes := p_defaults || p_options;
    ELSE
        SELECT coalesce(jsonb_object_agg(k, coalesce(p_options -> k, p_defaults -> k, 'null')), '{}') INTO v_changes
        FROM jsonb_object_keys(v_before || p_options) k WHERE p_options -> k IS DISTINCT FROM v_before -> k;
    END IF;
    v_operator := queen._only_options(queen._operator_layer(v_queue, v_declared), queen._option_names(v_changes));
    v_result := queen._set_options(p_tenant, p_name, v_changes || '{"mode": "merge"}');
    IF v_result ? 'error' THEN
        RETURN v_result;
    END IF;
    -- A producer's values must not look like an operator's when a worker brings other defaults.
    INSERT INTO queen.queue_configurations SELECT (v_result ->> 'queueId')::uuid, '{}', false WHERE v_queue.id IS NULL;
    INSERT INTO queen.queue_declarations AS d (tenant_id, name, defaults, options, created_queue)
    VALUES (p_tenant, p_name, p_defaults, p_options, v_queue.id IS NULL)
    ON CONFLICT (tenant_id, name) DO UPDATE SET defaults = excluded.defaults, options = excluded.options,
        overrides = CASE WHEN d.live IS NULL THEN d.overrides - queen._option_names(v_changes) ELSE d.overrides END,
        forget_at = NULL, created_queue = d.created_queue OR excluded.created_queue
    WHERE (d.defaults, d.options) <> (excluded.defaults, excluded.options) OR d.forget_at IS NOT NULL;
    RETURN queen._with_warnings(
        v_result || jsonb_build_object('applied', queen._option_names(v_changes)),
        queen._ended_protections(p_tenant, p_name, queen._earlier_values(v_queue, v_declared), v_operator));
END $$;
