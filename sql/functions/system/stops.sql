-- The stops of arms b. Each is a row of system_state, keyed by a digest of the route's tenant and pattern and of the
-- arm's content.
--
-- Schemas 13 and 14 have also keyed a stop by the text of its route. Such a row has the field `stop` once its stop
-- exists in the present form, and then means nothing.

CREATE OR REPLACE FUNCTION queen._experiment_key(p_route text) RETURNS text
LANGUAGE sql STABLE AS $$ SELECT 'experiment_stop:' || encode(sha256(convert_to(p_route, 'UTF8')), 'hex') $$;

-- Stores a stop, unless another broker has been first.
CREATE OR REPLACE FUNCTION queen.stop_split(p_stop text, p_tenant uuid, p_queue text, p_reason text, p_mixed boolean)
RETURNS void
LANGUAGE sql AS $$
    INSERT INTO queen.system_state (key, value, updated_at)
    VALUES (queen._experiment_key(p_stop),
            jsonb_build_object('tenant', p_tenant, 'queue', p_queue, 'reason', p_reason, 'mixed', p_mixed), queen._clock())
    ON CONFLICT (key) DO NOTHING
$$;

-- Gives a stop of schema 13 its present form, for the content that the arm has now.
CREATE OR REPLACE FUNCTION queen._convert_stop(p_stop text, p_route text) RETURNS void
LANGUAGE sql AS $$
    WITH old AS (UPDATE queen.system_state s SET value = s.value || jsonb_build_object('stop', p_stop)
                 WHERE s.key = queen._experiment_key(p_route) AND s.value -> 'stop' IS NULL
                 RETURNING s.value, s.updated_at)
    INSERT INTO queen.system_state (key, value, updated_at)
    SELECT queen._experiment_key(p_stop), old.value - 'stop', old.updated_at FROM old
    ON CONFLICT (key) DO NOTHING
$$;

-- Deletes a stop and the results of its experiments. Returns whether it existed.
CREATE OR REPLACE FUNCTION queen.lift_stop_v1(p_stop text) RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM queen.system_state s WHERE s.key = queen._experiment_key(p_stop)) THEN
        RETURN false;
    END IF;
    DELETE FROM queen.experiments e WHERE e.stop = p_stop;
    DELETE FROM queen.system_state s WHERE starts_with(s.key, 'experiment_stop:') AND s.value ->> 'stop' = p_stop;
    DELETE FROM queen.system_state s WHERE s.key = queen._experiment_key(p_stop);
    RETURN true;
END $$;

-- A deleted tenant's names go. The stop stays, because the route may serve other tenants.
CREATE OR REPLACE FUNCTION queen._forget_reasons_of_stops(p_tenant uuid) RETURNS void
LANGUAGE sql AS $$
    UPDATE queen.system_state s SET value = s.value - '{tenant,queue,reason}'::text[]
    WHERE starts_with(s.key, 'experiment_stop:') AND s.value ->> 'tenant' = p_tenant::text
$$;

-- The queues whose route a live broker serves with arm a alone. Only the queue that was harmed gets the reason.
CREATE OR REPLACE FUNCTION queen._stopped_queues(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, since timestamptz, detail text)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
DECLARE
    v_routes jsonb[] := ARRAY(
        SELECT DISTINCT b.routes FROM queen._live_routes(p_now) b
        WHERE EXISTS (SELECT FROM jsonb_populate_recordset(NULL::queen.broker_route, b.routes) r
                      JOIN queen.system_state s ON s.key = queen._experiment_key(r.stop)));
BEGIN
    IF cardinality(v_routes) = 0 THEN
        RETURN;
    END IF;
    RETURN QUERY
    WITH routes AS MATERIALIZED (
        SELECT l.list, r.ordinality, r.tenant::uuid, r.source_b, s.value, s.updated_at,
               replace(regexp_replace(r.pattern, E'[\\\\%_]', E'\\\\\\&', 'g'), '*', '%') AS pattern
        FROM unnest(v_routes) WITH ORDINALITY AS l (routes, list)
        CROSS JOIN jsonb_populate_recordset(NULL::queen.broker_route, l.routes) WITH ORDINALITY r
        LEFT JOIN queen.system_state s ON s.key = queen._experiment_key(r.stop))
    SELECT DISTINCT ON (q.id) q.id, r.updated_at,
           concat(' Arm b is ', r.source_b, '.',
                  CASE WHEN r.value ->> 'queue' = ''
                            OR (r.value ->> 'tenant', r.value ->> 'queue') = (q.tenant_id::text, q.name)
                       THEN ' The reason: ' || (r.value ->> 'reason') || '.' END)
    FROM unnest(p_qids) AS u (id),
         LATERAL (SELECT q.id, q.tenant_id, q.name FROM queen.queues q WHERE q.id = u.id OFFSET 0) q,
         LATERAL (SELECT DISTINCT ON (r.list) r.* FROM routes r
                  WHERE q.name LIKE r.pattern AND q.tenant_id = coalesce(r.tenant, q.tenant_id)
                  ORDER BY r.list, r.ordinality) r
    WHERE r.value IS NOT NULL ORDER BY q.id, r.updated_at;
END $$;
