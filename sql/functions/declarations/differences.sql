-- Reports how a queue differs from what a worker's code declares, for that worker's log and the queue's conditions.

-- {status, detail} for a current version: whether all its options are in the declared layer, and if not, why.
CREATE OR REPLACE FUNCTION queen._version_status(v queen.declared_versions, p_options jsonb) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_kept   text[] := queen._differing_options(p_options, (queen._declaration(v.tenant_id, v.queue)).options);
    v_others text[] := nullif(array_remove(v_kept, 'encryptionEnabled'), '{}');
    v_rivals text;
BEGIN
    SELECT string_agg(format('it declares %s as %s, and %s as %s', o.option, left((p_options -> o.option)::text, 80),
                             coalesce('App ' || nullif(o.owner, ''), 'an App without a name'), left(o.value::text, 80)),
                      '; ' ORDER BY o.option, o.owner)
    INTO v_rivals FROM queen._owned_options(v.tenant_id, v.queue) o WHERE o.value <> p_options -> o.option;
    RETURN CASE
        WHEN v_rivals IS NOT NULL THEN jsonb_build_object('status', 'conflict', 'detail', v_rivals)
        WHEN v_kept <> '{}' THEN jsonb_build_object('status', 'partial', 'detail', concat_ws('; ',
            'only a new version or an operator changes ' || array_to_string(v_others, ', '),
            CASE WHEN 'encryptionEnabled' = ANY (v_kept)
                 THEN 'encryptionEnabled stays on, because false was declared before and may be a rollback' END))
        ELSE '{"status": "current"}' END;
END $$;

-- The options whose stored value is not the one that this code would give a new queue. An option that the code leaves
-- open is no difference if an operator or another application has set it. `resets` says that a reset gives `wanted`.
CREATE OR REPLACE FUNCTION queen._differences(v queen.declared_versions, p_defaults jsonb, p_options jsonb)
RETURNS TABLE (option text, stored jsonb, wanted jsonb, origin text, resets boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_queue    queen.queues := queen._queue(v.tenant_id, v.queue);
    v_declared queen.queue_declarations := queen._declaration(v.tenant_id, v.queue);
    v_layer    jsonb := coalesce(v_declared.options, '{}');
    v_operator jsonb := queen._operator_layer(v_queue, v_declared);
    v_wanted   jsonb := queen._resulting_values(queen._stream_defaults(v_queue, v_declared) || p_defaults
                                                || p_options);
BEGIN
    RETURN QUERY
    SELECT s.key, s.value, v_wanted -> s.key,
           CASE WHEN v_operator ? s.key THEN 'set by an operator'
                WHEN v_layer ? s.key THEN 'declared by other code'
                WHEN s.key = 'ackMode' AND queen._has_cumulative_groups(v_queue)
                THEN 'consumer groups may rely on it' END,
           (queen._resulting_values(v_declared.defaults || v_layer) -> s.key = v_wanted -> s.key) IS TRUE
    FROM jsonb_each(queen._stored_values(v_queue)) s
    WHERE queen._differs_from(v_queue, s.key, s.value, v_wanted)
      AND (p_options ? s.key
           OR (p_defaults ? s.key OR v_layer ? s.key) AND NOT v_operator ? s.key AND NOT EXISTS (
               SELECT FROM queen._owned_options(v.tenant_id, v.queue) o
               WHERE o.option = s.key AND o.owner <> v.subject));
END $$;

CREATE OR REPLACE FUNCTION queen._shown_value(p_value jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_value IN ('null', '""') THEN 'not set' ELSE left(p_value::text, 80) END
$$;

CREATE OR REPLACE FUNCTION queen._shell_word(p_text text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_text ~ '^[A-Za-z0-9_./:=-]+$' THEN p_text
                ELSE '''' || replace(p_text, '''', '''"''"''') || '''' END
$$;

-- An argument of `queenctl queues configure`. Zero has the effect of a delay that is not set.
CREATE OR REPLACE FUNCTION queen._option_argument(p_option text, p_value jsonb) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._shell_word(p_option || '=' || CASE WHEN length(p_value::text) > 500 THEN 'VALUE'
                                                     ELSE coalesce(p_value #>> '{}', '0') END)
$$;

-- Lists the differences, with the command that removes them. Null if there are none.
CREATE OR REPLACE FUNCTION queen._describe_differences(v queen.declared_versions, p_defaults jsonb, p_options jsonb)
RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT string_agg(format('%s is %s%s instead of %s', d.option, queen._shown_value(d.stored),
                             ' (' || d.origin || ')', queen._shown_value(d.wanted)), ', ' ORDER BY d.option)
           || format('; to apply the code''s values, run `%s`', concat_ws(
                  ' ', 'queenctl queues configure', queen._shell_word(v.queue),
                  string_agg(queen._option_argument(d.option, d.wanted), ' ' ORDER BY d.option)
                      FILTER (WHERE NOT d.resets),
                  '--reset ' || string_agg(d.option, ',' ORDER BY d.option) FILTER (WHERE d.resets)))
    FROM queen._differences(v, p_defaults, coalesce(p_options, '{}')) d
$$;
