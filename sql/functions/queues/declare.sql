-- Queue options that an application declares in its code. Only a change of the declaration changes the queue, so a
-- restart does not undo what an operator has set.

-- Gives queues that were just created the options that they were declared with before their deletion.
CREATE OR REPLACE FUNCTION queen._restore_declared(p_tenant uuid, p_names text[]) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    v_declared queen.queue_declarations;
BEGIN
    FOR v_declared IN UPDATE queen.queue_declarations d SET forget_at = NULL
                      WHERE d.tenant_id = p_tenant AND d.name = ANY (p_names) RETURNING d.*
    LOOP
        PERFORM queen.configure_queue_v1(v_declared.name,
                                         v_declared.defaults || v_declared.options || '{"mode": "merge"}',
                                         p_tenant);
    END LOOP;
END $$;

-- A missing queue is created with p_defaults and p_options. Otherwise, the options whose declaration has changed are
-- applied, and one that has left it returns to its default. A null p_options keeps the declaration.
--
-- The libraries of 0.2.0 cannot name the options in c_newer, so one of those leaves only if p_defaults names it.
--
-- Returns what configure_queue_v1 does, and in `applied` the names of the options that it has set.
CREATE OR REPLACE FUNCTION queen.declare_queue_v1(p_tenant uuid, p_name text, p_defaults jsonb, p_options jsonb)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    c_newer   CONSTANT text[] := '{weights,rateWindow,partitionRateWindow}';
    v_before  jsonb;
    v_changes jsonb;
    v_result  jsonb;
BEGIN
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    v_before := coalesce((SELECT d.options FROM queen.queue_declarations d
                          WHERE d.tenant_id = p_tenant AND d.name = p_name), '{}');
    p_options := (SELECT coalesce(jsonb_object_agg(b.key, b.value), '{}') FROM jsonb_each(v_before) b
                  WHERE b.key = ANY (c_newer) AND NOT p_defaults ? b.key) || coalesce(p_options, v_before);
    IF (queen._queue(p_tenant, p_name)).id IS NULL THEN
        v_changes := p_defaults || p_options;
    ELSE
        SELECT coalesce(jsonb_object_agg(k, coalesce(p_options -> k, p_defaults -> k, 'null')), '{}') INTO v_changes
        FROM jsonb_object_keys(v_before || p_options) k WHERE p_options -> k IS DISTINCT FROM v_before -> k;
    END IF;
    v_result := queen.configure_queue_v1(p_name, v_changes || '{"mode": "merge"}', p_tenant);
    IF v_result ? 'error' THEN
        RETURN v_result;
    END IF;
    INSERT INTO queen.queue_declarations AS d VALUES (p_tenant, p_name, p_defaults, p_options)
    ON CONFLICT (tenant_id, name) DO UPDATE SET defaults = excluded.defaults, options = excluded.options
    WHERE (d.defaults, d.options) <> (excluded.defaults, excluded.options);
    RETURN v_result || jsonb_build_object('applied', ARRAY(SELECT jsonb_object_keys(v_changes) ORDER BY 1));
END $$;

-- {queue, options, unsetOptions, paused, failureHooks}, without any statistics. Null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.queue_options_v1(p_tenant uuid, p_name text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN (SELECT jsonb_build_object('queue', q.name, 'options', queen._options_of(q) - 'namespace' - 'task',
                                      'unsetOptions', queen._unset_options(q), 'paused', q.paused,
                                      'failureHooks', queen._has_notices(q, queen._clock()))
            FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name);
END $$;

-- The groups of a queue whose cursors this transaction has let deliver again.
CREATE OR REPLACE FUNCTION queen.resumed_groups_v1(p_tenant uuid, p_name text) RETURNS text[]
LANGUAGE plpgsql SET enable_seqscan = off AS $$
BEGIN
    RETURN ARRAY(SELECT r.consumer_group FROM queen.hotlist_repairs r
                 WHERE r.tenant_id = p_tenant AND r.queue_name = p_name
                   AND r.xmin = xid(pg_current_xact_id_if_assigned()));
END $$;
