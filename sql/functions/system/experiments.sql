-- The stops of guarded experiments. Each is a row of system_state, keyed by the text of its route.

CREATE OR REPLACE FUNCTION queen._experiment_key(p_route text) RETURNS text
LANGUAGE sql STABLE AS $$ SELECT 'experiment_stop:' || encode(sha256(convert_to(p_route, 'UTF8')), 'hex') $$;

-- Stores a stop, unless another broker has been first.
CREATE OR REPLACE FUNCTION queen.stop_experiment_v1(
    p_route text, p_tenant uuid, p_queue text, p_reason text, p_mixed boolean)
RETURNS void
LANGUAGE sql AS $$
    INSERT INTO queen.system_state (key, value, updated_at)
    VALUES (queen._experiment_key(p_route),
            jsonb_build_object('tenant', p_tenant, 'queue', p_queue, 'reason', p_reason, 'mixed', p_mixed),
            queen._clock())
    ON CONFLICT (key) DO NOTHING
$$;

-- A row for each of the routes that is stopped.
CREATE OR REPLACE FUNCTION queen.experiment_stops_v1(p_routes text[])
RETURNS TABLE (route text, tenant text, queue text, reason text, mixed boolean, stopped_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT r.route, coalesce(s.value ->> 'tenant', ''), coalesce(s.value ->> 'queue', ''),
           coalesce(s.value ->> 'reason', ''), (s.value -> 'mixed')::boolean, s.updated_at
    FROM unnest(p_routes) AS r (route) JOIN queen.system_state s ON s.key = queen._experiment_key(r.route)
$$;

-- A deleted tenant's names go. The stop stays, because the route may serve other tenants.
CREATE OR REPLACE FUNCTION queen._forget_reasons_of_stops(p_tenant uuid) RETURNS void
LANGUAGE sql AS $$
    UPDATE queen.system_state s SET value = s.value - '{tenant,queue,reason}'::text[]
    WHERE starts_with(s.key, 'experiment_stop:') AND s.value ->> 'tenant' = p_tenant::text
$$;
