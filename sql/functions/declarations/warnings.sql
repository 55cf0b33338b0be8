-- The `warnings` in the response to a declaration: what it has ended or changed that somebody may rely on.
-- Each function returns null, or an empty array, if there is nothing to report.

CREATE OR REPLACE FUNCTION queen._with_warnings(p_result jsonb, p_warnings text[]) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN array_remove(p_warnings, NULL) <> '{}'
                THEN p_result || jsonb_build_object(
                         'warnings', coalesce(p_result -> 'warnings', '[]') || to_jsonb(array_remove(p_warnings, NULL)))
                ELSE p_result END
$$;

-- Says how p_before differs from the values of q, with the command that sets them again.
CREATE OR REPLACE FUNCTION queen._describe_changes(q queen.queues, p_before jsonb) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT string_agg(CASE WHEN b.value = s.stored -> b.key
                           THEN format('%s is still %s but now follows the code', b.key, queen._shown_value(b.value))
                           ELSE format('%s was %s and is now %s', b.key, queen._shown_value(b.value),
                                       queen._shown_value(s.stored -> b.key)) END, ', ' ORDER BY b.key)
           || format('; to keep the earlier values, run `queenctl queues configure %s %s`',
                     queen._shell_word(q.name),
                     string_agg(queen._option_argument(b.key, b.value), ' ' ORDER BY b.key))
    FROM jsonb_each(p_before) b, queen._stored_values(q) AS s (stored)
$$;

-- The values that a queue had, or that a deleted one would have come back with.
CREATE OR REPLACE FUNCTION queen._earlier_values(q queen.queues, d queen.queue_declarations) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN q.id IS NULL THEN coalesce(d.defaults || d.options, '{}') ELSE queen._stored_values(q) END
$$;

-- The protections that a declaration has just ended. p_earlier has the _earlier_values, and p_operator those of an
-- operator's values that it may have ended.
CREATE OR REPLACE FUNCTION queen._ended_protections(p_tenant uuid, p_name text, p_earlier jsonb, p_operator jsonb)
RETURNS text[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_encrypted CONSTANT jsonb := '{"encryptionEnabled": true}';
    v_queue     queen.queues := queen._queue(p_tenant, p_name);
    v_warnings  text[] := '{}';
BEGIN
    IF p_earlier @> c_encrypted AND NOT v_queue.encryption_enabled THEN
        v_warnings := ARRAY['this declaration has switched encryption off, so new payloads are readable: '
                            || queen._describe_changes(v_queue, c_encrypted)];
        p_operator := p_operator - 'encryptionEnabled';
    END IF;
    IF p_operator = '{}' THEN
        RETURN v_warnings;
    END IF;
    p_operator := p_operator
                  - queen._option_names(queen._operator_layer(v_queue, queen._declaration(p_tenant, p_name)));
    RETURN v_warnings
           || ('this declaration has ended what an operator had set: ' || queen._describe_changes(v_queue, p_operator));
END $$;

-- Those of the options p_names to which the first worker of a configured queue has just given its defaults.
CREATE OR REPLACE FUNCTION queen._late_defaults(p_tenant uuid, p_name text, p_earlier jsonb, p_names text[])
RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT 'its first worker has applied the defaults of a task queue: ' || queen._describe_changes(
               q, queen._only_options(p_earlier, queen._differing_options(queen._only_options(p_earlier, p_names),
                                                                          queen._stored_values(q))))
    FROM queen._queue(p_tenant, p_name) q WHERE p_names <> '{}'
$$;

-- A schedule that is older than its queue's encryption. A declared one is left out, because its worker sets it again.
CREATE OR REPLACE FUNCTION queen._readable_schedule(q queen.queues) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT format('the schedule %s is older than the queue''s encryption, so its stored arguments are '
                          'readable; set it again, and likewise any other that is as old', t.timer_key)
            FROM queen.log_timers t
            WHERE q.encryption_enabled AND t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C"
              AND t.recurrence IS NOT NULL AND NOT t.encrypted AND t.owner IS NULL
              AND NOT EXISTS (SELECT FROM queen.declared_versions v
                              WHERE (v.tenant_id, v.queue, v.kind) = (q.tenant_id, q.name, 'schedule')
                                AND v.subject = t.timer_key COLLATE "default" AND v.owns IS NOT NULL OFFSET 0)
            ORDER BY t.timer_key LIMIT 1);
END $$;
