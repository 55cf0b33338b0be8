-- Queue options that follow the live workers. Each application has a current version (versions.sql), and together
-- these make up the declared layer (layers.sql).
--
-- Lock order: the queue's creation key, its versions, its row, its declaration.
-- Errors: QDECL, if the options cannot be applied. The entry functions catch it.

-- The options that the current versions of a queue declare.
CREATE OR REPLACE FUNCTION queen._owned_options(p_tenant uuid, p_queue text)
RETURNS TABLE (owner text, option text, value jsonb)
LANGUAGE sql STABLE ROWS 10 AS $$
    SELECT v.subject, o.key, o.value FROM queen.declared_versions v, jsonb_each(v.owns) o
    WHERE v.tenant_id = p_tenant AND v.queue = p_queue AND v.kind = 'options'
$$;

-- The declared layer that the current versions ask for. An option keeps its value if they disagree, or if it has no
-- owner and is not in p_dropped. A structural option changes the queue only if it is in p_deliberate.
CREATE OR REPLACE FUNCTION queen._agreed_layer(
    q queen.queues, d queen.queue_declarations, p_dropped text[], p_deliberate text[])
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_strip_nulls(coalesce(jsonb_object_agg(key, CASE
               WHEN key = ANY (queen._structural_options()) AND key <> ALL (p_deliberate)
                    AND (o.wanted[1] = queen._stored_values(q) -> key) IS NOT TRUE THEN b.value
               WHEN cardinality(o.wanted) = 1 THEN o.wanted[1]
               WHEN o.wanted IS NOT NULL OR key <> ALL (p_dropped) THEN b.value END), '{}'))
    FROM jsonb_each(coalesce(d.live, d.options)) b
    FULL JOIN (SELECT o.option AS key, array_agg(DISTINCT o.value) AS wanted
               FROM queen._owned_options(d.tenant_id, d.name) o GROUP BY 1) o USING (key)
$$;

-- Whether a newer version than v has been current.
CREATE OR REPLACE FUNCTION queen._is_rollback(v queen.declared_versions) RETURNS boolean
LANGUAGE sql STABLE AS $$ SELECT EXISTS (SELECT FROM queen._versions_like(v) o WHERE o.accepted AND o.rank > v.rank) $$;

-- Those of v's options whose value no version of the queue has had while it was current, in whichever application.
-- Any other value may have come back with a rollback, also if something else in the version is new.
CREATE OR REPLACE FUNCTION queen._new_values(v queen.declared_versions, p_options jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT coalesce(jsonb_object_agg(n.key, n.value), '{}') FROM jsonb_each(p_options) n
    WHERE NOT v.accepted AND NOT EXISTS (
        SELECT FROM queen.declared_versions o
        WHERE (o.tenant_id, o.queue, o.kind) = (v.tenant_id, v.queue, v.kind) AND o.options -> n.key = n.value)
$$;

-- The options that v changes even if they are structural. p_owned are those of the version that it replaces.
-- Any version switches encryption on, and only a new value switches it off.
CREATE OR REPLACE FUNCTION queen._deliberate_options(
    d queen.queue_declarations, v queen.declared_versions, p_options jsonb, p_owned text[])
RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_encryption CONSTANT text := 'encryptionEnabled';
    v_names text[] := '{}';
BEGIN
    IF d.live IS NULL THEN
        v_names := queen._structural_options();
    ELSIF p_options IS NOT NULL AND v.owns IS NULL AND NOT queen._is_rollback(v) THEN
        v_names := p_owned || queen._option_names(p_options);
    END IF;
    IF p_options -> c_encryption = 'true' OR queen._new_values(v, p_options) -> c_encryption = 'false' THEN
        RETURN v_names || c_encryption;
    END IF;
    RETURN array_remove(v_names, c_encryption);
END $$;

-- Those of p_options whose declared value is another one, or none. A structural value that has merely stayed after its
-- declaration is not declared.
CREATE OR REPLACE FUNCTION queen._changed_options(d queen.queue_declarations, p_options jsonb) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT queen._only_options(p_options, queen._differing_options(p_options, coalesce(
        d.live - ARRAY(SELECT unnest(queen._structural_options())
                       EXCEPT SELECT o.option FROM queen._owned_options(d.tenant_id, d.name) o),
        d.options)))
$$;

-- Makes p_layer the declared layer, and gives the queue the resulting values. That also undoes what a producer
-- has declared meanwhile. p_needed has defaults that apply too, unless a higher layer names them. Each of
-- p_fresh that is in the layer ends an operator's value.
--
-- Returns {applied: []}, or what _set_options does, with the names of the changed options in `applied`.
CREATE OR REPLACE FUNCTION queen._apply_layer(
    q queen.queues, d queen.queue_declarations, p_layer jsonb, p_needed jsonb, p_fresh jsonb, p_may_change boolean)
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_stored  jsonb := queen._stored_values(q);
    v_before  jsonb := coalesce(d.live, d.options);
    v_new     text[] := queen._differing_options(p_layer, v_before);
    v_wanted  jsonb;
    v_changed text[];
    v_result  jsonb := '{}';
BEGIN
    d.overrides := coalesce(d.overrides, queen._operator_layer(q, d) - queen._option_names(p_needed))
                   - queen._option_names(p_fresh - queen._differing_options(p_fresh, p_layer));
    v_wanted := queen._resulting_values(d.defaults || p_needed || p_layer || d.overrides)
                || queen._only_options(p_layer - queen._option_names(d.overrides), v_new);
    v_changed := queen._differing_options(queen._only_options(
        v_wanted, queen._option_names(p_needed || d.options || v_before || p_layer || d.overrides)), v_stored);
    IF v_changed <> '{}' AND NOT p_may_change THEN
        PERFORM queen._reject_for_role(v_changed);
    ELSIF v_changed <> '{}' OR q.id IS NULL THEN
        v_result := queen._set_options(d.tenant_id, d.name,
                                       queen._only_options(v_wanted, v_changed) || '{"mode": "merge"}');
    END IF;
    IF v_result ? 'error' THEN
        RAISE SQLSTATE 'QDECL' USING MESSAGE = v_result ->> 'error', DETAIL = v_result ->> 'invalid';
    END IF;
    INSERT INTO queen.queue_declarations AS o (tenant_id, name, defaults, options, live, overrides, created_queue)
    VALUES (d.tenant_id, d.name, d.defaults, p_layer, CASE WHEN d.live IS NOT NULL THEN p_layer END, d.overrides,
            d.created_queue OR q.id IS NULL)
    ON CONFLICT (tenant_id, name) DO UPDATE SET defaults = excluded.defaults, options = excluded.options,
        live = excluded.live, overrides = excluded.overrides, forget_at = NULL, created_queue = excluded.created_queue
    WHERE o IS DISTINCT FROM excluded;
    RETURN v_result || jsonb_build_object('applied', v_changed);
END $$;

CREATE OR REPLACE FUNCTION queen._reject_for_role(p_names text[]) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    RAISE SQLSTATE 'QDECL' USING MESSAGE = format(
        'changing %s needs the role read-write, and the worker has produce-consume', array_to_string(p_names, ', '));
END $$;

-- Whether v has been declared without a gap for a whole retention period in which p_other was silent.
CREATE OR REPLACE FUNCTION queen._outlives(v queen.declared_versions, p_other queen.declared_versions) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT v.seen_at - greatest(v.since, p_other.seen_at) >= greatest(v.retention, p_other.retention)
$$;

-- Makes v current. An application that has fallen silent, for example after a rename, loses the options that v
-- declares. One without a name loses all. One with a lower role cannot hold on to a value that v changes or removes.
CREATE OR REPLACE FUNCTION queen._take_options(v queen.declared_versions, p_options jsonb, p_owned text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_names text[] := queen._option_names(p_options);
BEGIN
    PERFORM queen._make_current(v, coalesce(p_options, '{}'));
    UPDATE queen.declared_versions o SET options = p_options
    WHERE (o.tenant_id, o.queue, o.kind, o.subject, o.digest) = (v.tenant_id, v.queue, v.kind, v.subject, v.digest)
      AND v.options IS DISTINCT FROM p_options;
    UPDATE queen.declared_versions o SET owns = CASE WHEN o.subject = '' THEN '{}' ELSE o.owns - v_names END
    WHERE (o.tenant_id, o.queue, o.kind) = (v.tenant_id, v.queue, v.kind) AND o.subject <> v.subject
      AND (o.owns ?| v_names OR o.subject = '' AND o.owns <> '{}' AND p_options IS NOT NULL) AND queen._outlives(v, o);
    UPDATE queen.declared_versions o SET owns = o.owns - v_names - p_owned
    WHERE (o.tenant_id, o.queue, o.kind) = (v.tenant_id, v.queue, v.kind) AND o.subject <> v.subject
      AND o.owns ?| (v_names || p_owned) AND v.may_change AND NOT o.may_change;
END $$;

-- Applies a version that may be current. v is null for a caller that only brings defaults.
CREATE OR REPLACE FUNCTION queen._apply_version(
    p_tenant uuid, p_name text, v queen.declared_versions, p_defaults jsonb, p_options jsonb, p_may_change boolean)
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_queue      queen.queues := queen._queue(p_tenant, p_name);
    v_declared   queen.queue_declarations := queen._declaration(p_tenant, p_name);
    v_unused     boolean := v_queue.id IS NULL OR v_queue.implicit AND NOT queen._was_consumed(v_queue.id);
    v_owned      text[] := queen._option_names((SELECT o.owns FROM queen._versions_like(v) o WHERE o.owns IS NOT NULL));
    v_earlier    jsonb := queen._earlier_values(v_queue, v_declared);
    v_stream     jsonb := queen._stream_defaults(v_queue, v_declared);
    v_dropped    text[] := v_owned;
    v_deliberate text[];
    v_needed     jsonb := '{}';
    v_fresh      jsonb := '{}';
    v_untouched  text[] := '{}';
    v_unmet      text[];
    v_operator   jsonb;
    v_result     jsonb;
BEGIN
    IF v_declared.name IS NULL THEN
        v_declared := ROW(p_tenant, p_name, '{}', '{}', NULL, NULL, NULL, false);
    END IF;
    v_unmet := queen._differing_options(
        queen._only_options(p_options, queen._differing_options(p_options, v_declared.options)),
        queen._stored_values(v_queue));
    IF v_unmet <> '{}' AND NOT (p_may_change OR v_unused) THEN  -- another application's worker could apply them later
        PERFORM queen._reject_for_role(v_unmet);
    END IF;

    -- A worker without the role may only take over the values with which a producer has created the queue.
    IF p_may_change OR v_declared.overrides IS NULL THEN
        v_fresh := queen._changed_options(v_declared, queen._new_values(v, p_options));
    END IF;
    v_deliberate := queen._deliberate_options(v_declared, v, p_options, v_owned);
    IF p_options IS NOT NULL THEN
        v_declared.live := coalesce(v_declared.live, v_declared.options);
        v_dropped := queen._option_names(v_declared.live);
    END IF;

    IF v_unused THEN
        v_needed := v_stream || queen._first_defaults(v_queue, p_defaults);
        v_declared.defaults := v_needed;
    ELSE
        IF p_may_change AND p_options IS NOT NULL AND p_defaults <> '{}' THEN
            -- A producer may have copied these from the declaration, which would keep them from leaving it.
            v_declared.defaults := v_declared.defaults - ARRAY(SELECT unnest(v_dropped)
                                                               INTERSECT SELECT unnest(v_deliberate));
        END IF;
        v_declared.defaults := v_stream || queen._later_defaults(v_queue, v_declared, p_defaults, p_may_change);
        IF p_may_change THEN
            v_needed := queen._untouched_defaults(v_queue, v_declared, p_defaults);
            v_untouched := queen._option_names(v_needed - queen._option_names(p_options));
        END IF;
        IF NOT queen._is_rollback(v) THEN
            v_needed := v_needed || queen._needed_defaults(v_queue, p_defaults, p_options);
        END IF;
    END IF;

    PERFORM queen._take_options(v, p_options, v_owned) WHERE v.rank IS NOT NULL;
    v_operator := queen._operator_layer(v_queue, v_declared);
    v_result := queen._apply_layer(v_queue, v_declared,
                                   queen._agreed_layer(v_queue, v_declared, v_dropped, v_deliberate),
                                   v_needed, v_fresh, p_may_change OR v_unused);
    RETURN queen._with_warnings(v_result, queen._ended_protections(p_tenant, p_name, v_earlier, v_operator)
                                          || queen._late_defaults(p_tenant, p_name, v_earlier, v_untouched));
END $$;

-- Records a worker's declaration, and applies it if it counts. p_owner is empty for an application without a name, and
-- p_options is null if its code has no options for the queue. p_error says why the broker has found them invalid.
--
-- Returns {queue, status, detail, applied, warnings}, also with the result of _set_options if the queue has changed.
-- The status is current, waiting, conflict, partial or forbidden. Invalid options return {error, invalid}.
-- With p_stopped, it only ends the worker's declaration, and the status is stopped.
CREATE OR REPLACE FUNCTION queen.repeat_declaration_v1(
    p_tenant uuid, p_name text, p_owner text, p_retention_ms bigint, p_defaults jsonb, p_options jsonb,
    p_may_change boolean, p_error text, p_worker uuid DEFAULT NULL, p_stopped boolean DEFAULT false)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_base    jsonb := jsonb_build_object('queue', p_name, 'status', 'current', 'applied', '[]'::jsonb);
    v_version queen.declared_versions;
    v_result  jsonb := '{}';
    v_invalid text;
    v_detail  text;
BEGIN
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    IF p_stopped THEN
        PERFORM queen._stop_worker(p_tenant, p_name, 'options', p_owner, p_worker);
        RETURN v_base || '{"status": "stopped"}';
    END IF;
    IF jsonb_strip_nulls(p_options) <> p_options THEN  -- a null asks for the broker's default
        p_options := jsonb_strip_nulls(queen._only_options(queen._resulting_values(p_options),
                                                           queen._option_names(p_options)));
    END IF;
    v_version := queen._see_version(queen._declarer(
        p_tenant, p_name, 'options', p_owner, queen._digest(coalesce(p_error, p_options::text, '')), p_worker,
        p_retention_ms, p_may_change));
    BEGIN
        IF p_error IS NOT NULL THEN
            RAISE SQLSTATE 'QDECL' USING MESSAGE = p_error, DETAIL = '[]';
        ELSIF p_owner = '' AND p_options IS NULL THEN  -- the options may be those of another program without a name
            v_result := queen._apply_version(p_tenant, p_name, NULL, p_defaults, NULL, p_may_change);
        ELSIF NOT queen._is_superseded(v_version) THEN
            v_result := queen._apply_version(p_tenant, p_name, v_version, p_defaults, p_options, p_may_change);
            v_result := v_result || queen._version_status(v_version, p_options);
        ELSE
            IF (queen._queue(p_tenant, p_name)).id IS NULL THEN
                v_result := queen._apply_version(p_tenant, p_name, NULL, p_defaults, NULL, p_may_change);
            END IF;
            v_result := v_result || jsonb_build_object('status', 'waiting', 'detail', queen._waiting_detail(v_version));
        END IF;
    EXCEPTION WHEN SQLSTATE 'QDECL' THEN
        GET STACKED DIAGNOSTICS v_invalid = PG_EXCEPTION_DETAIL;
        IF v_invalid <> '' THEN
            PERFORM queen._set_version_condition(v_version, 'declaration_failed', SQLERRM);
            RETURN jsonb_build_object('error', SQLERRM, 'invalid', v_invalid::jsonb);
        END IF;
        v_result := jsonb_build_object('status', 'forbidden', 'detail', SQLERRM);
    END;
    v_result := queen._with_warnings(v_base || v_result,
                                     ARRAY[queen._readable_schedule(queen._queue(p_tenant, p_name))]);
    v_detail := concat_ws('; ', v_result ->> 'detail', queen._describe_differences(v_version, p_defaults, p_options));
    IF v_detail = '' THEN
        RETURN v_result;
    END IF;
    PERFORM queen._set_version_condition(v_version, CASE v_result ->> 'status'
        WHEN 'current' THEN 'declaration_differs' WHEN 'waiting' THEN 'declaration_waiting'
        WHEN 'conflict' THEN 'declaration_conflict' ELSE 'declaration_failed' END, v_detail);
    RETURN v_result || jsonb_build_object('detail', v_detail);
END $$;

-- Takes an application's options out of the declared layer, until one of its workers declares them again. Returns
-- {queue, applied} as repeat_declaration_v1 does.
CREATE OR REPLACE FUNCTION queen.withdraw_declaration_v1(p_tenant uuid, p_name text, p_owner text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_result   jsonb := jsonb_build_object('queue', p_name, 'applied', '[]'::jsonb);
    v_queue    queen.queues;
    v_declared queen.queue_declarations;
    v_dropped  text[];
BEGIN
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    v_queue := queen._queue(p_tenant, p_name);
    v_declared := queen._declaration(p_tenant, p_name);
    IF v_queue.id IS NULL THEN
        RETURN '{"error": "Queue not found"}';
    END IF;
    v_dropped := ARRAY(SELECT o.option FROM queen._owned_options(p_tenant, p_name) o WHERE o.owner = p_owner);
    UPDATE queen.declared_versions v SET owns = '{}', reason = NULL
    WHERE (v.tenant_id, v.queue, v.kind, v.subject) = (p_tenant, p_name, 'options', p_owner) AND v.owns <> '{}';
    IF NOT FOUND OR v_declared.name IS NULL THEN
        RETURN v_result;
    END IF;
    RETURN v_result || queen._apply_layer(v_queue, v_declared,
                                          queen._agreed_layer(v_queue, v_declared, v_dropped, '{}'), '{}', '{}', true);
EXCEPTION WHEN SQLSTATE 'QDECL' THEN
    RETURN jsonb_build_object('error', SQLERRM, 'invalid', '[]'::jsonb);
END $$;
