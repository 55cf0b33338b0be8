-- For brokers of 0.7.0, which judge their own pops, and store a stop under the text of its route.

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

-- Stores a broker's gain for each of a route's groups. Returns, in order, whether the other brokers together gain.
CREATE OR REPLACE FUNCTION queen.exchange_gains_v1(
    p_process uuid, p_route text, p_groups text[], p_millionths bigint[])
RETURNS SETOF boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_subjects bytea[] := ARRAY(SELECT sha256(convert_to(p_route || g, 'UTF8')) FROM unnest(p_groups) g);
BEGIN
    INSERT INTO queen.experiment_gains
    SELECT n.subject, p_process, n.gain, v_now FROM unnest(v_subjects, p_millionths) AS n (subject, gain)
    ON CONFLICT (subject, process) DO UPDATE SET gain = excluded.gain, at = v_now;
    DELETE FROM queen.experiment_gains g WHERE g.ctid = ANY (ARRAY(
        SELECT o.ctid FROM queen.experiment_gains o
        WHERE o.at NOT BETWEEN v_now - interval '1 minute' AND v_now + interval '1 minute' FOR UPDATE SKIP LOCKED));
    RETURN QUERY
    SELECT (SELECT coalesce(sum(o.gain), 0) > 0 FROM queen.experiment_gains o
            WHERE o.subject = s AND o.process <> p_process)
    FROM unnest(v_subjects) s;
END $$;
