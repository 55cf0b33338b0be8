-- The routes that each broker has loaded.

CREATE OR REPLACE FUNCTION queen._live_routes(p_now timestamptz) RETURNS SETOF queen.broker_routes
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.broker_routes b WHERE b.routes IS NOT NULL AND b.seen_at > p_now - interval '30 s'
$$;

CREATE OR REPLACE FUNCTION queen._routes_differ(p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT count(DISTINCT jsonb_path_query_array(b.routes, '$[*].digest')) > 1 FROM queen._live_routes(p_now) b);
END $$;

-- Stores a broker's routes, which it does every 10 s. Returns those of all live brokers, its own first.
CREATE OR REPLACE FUNCTION queen.report_routes_v1(
    p_process uuid, p_server_id text, p_address text, p_routes queen.broker_route[])
RETURNS TABLE (at timestamptz, broker text, names text[], digests text[])
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    -- A broker that has crashed could not withdraw its routes, so its successor does.
    PERFORM queen.withdraw_routes_v1(b.process) FROM queen._live_routes(v_now) b
    WHERE b.address = p_address AND NOT EXISTS (SELECT FROM queen.broker_routes o WHERE o.process = p_process);
    INSERT INTO queen.broker_routes VALUES (p_process, p_server_id, p_address, to_jsonb(p_routes), v_now)
    ON CONFLICT (process) DO UPDATE SET routes = excluded.routes, seen_at = v_now;
    DELETE FROM queen.broker_routes b WHERE b.process = ANY (ARRAY(
        SELECT o.process FROM queen.broker_routes o WHERE o.seen_at < v_now - interval '5 minutes'
        FOR UPDATE SKIP LOCKED));
    PERFORM queen._expire_experiments(ARRAY(SELECT r.experiment FROM unnest(p_routes) r WHERE r.experiment <> ''), v_now);
    RETURN QUERY
    SELECT v_now, b.server_id || ' at ' || b.address, r.*
    FROM queen._live_routes(v_now) b,
         LATERAL (SELECT array_agg(r.name ORDER BY r.ordinality), array_agg(r.digest ORDER BY r.ordinality)
                  FROM jsonb_populate_recordset(NULL::queen.broker_route, b.routes) WITH ORDINALITY r) r
    ORDER BY b.process <> p_process, b.server_id;
END $$;

CREATE OR REPLACE FUNCTION queen.withdraw_routes_v1(p_process uuid) RETURNS void
LANGUAGE sql AS $$
    DELETE FROM queen.broker_routes b WHERE b.process = p_process
$$;

-- Whether every live broker has an experiment's route.
CREATE OR REPLACE FUNCTION queen._has_all_brokers(p_experiment text, p_now timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT NOT EXISTS (SELECT FROM queen._live_routes(p_now) b
                       WHERE NOT b.routes @> jsonb_build_array(jsonb_build_object('experiment', p_experiment)))
$$;
