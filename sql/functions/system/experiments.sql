-- The results of experiments. Brokers add their counts, and whichever comes first adds the complete pairs of periods
-- to the totals. core/broker/experiments does the arithmetic.
--
-- Locks: the row of `experiments` comes before its counts and totals, and before a stop.

-- A row for each split, in order. p_experiments has null for a canary. A new experiment starts now.
CREATE OR REPLACE FUNCTION queen.read_splits_v1(p_stops text[], p_routes text[], p_experiments text[])
RETURNS TABLE (at timestamptz, stopped_at timestamptz, tenant text, queue text, reason text, mixed boolean,
               started_at timestamptz, judged_pair bigint, next_pair bigint, has_all_brokers boolean,
               last_without_all timestamptz)
LANGUAGE plpgsql AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    INSERT INTO queen.experiments (id, stop, started_at, seen_at)
    SELECT n.id, n.stop, v_now, v_now FROM unnest(p_experiments, p_stops) AS n (id, stop)
    WHERE n.id IS NOT NULL AND NOT EXISTS (SELECT FROM queen.experiments e WHERE e.id = n.id) ORDER BY n.id
    ON CONFLICT (id) DO NOTHING;
    UPDATE queen.experiments e SET last_without_all = v_now WHERE e.id = ANY (ARRAY(
        SELECT o.id FROM queen.experiments o
        WHERE o.id = ANY (p_experiments) AND NOT queen._has_all_brokers(o.id, v_now)
          AND (o.last_without_all > v_now - interval '1 s') IS NOT TRUE FOR NO KEY UPDATE SKIP LOCKED));
    PERFORM queen._convert_stop(n.stop, n.route) FROM unnest(p_stops, p_routes) AS n (stop, route)
    WHERE EXISTS (SELECT FROM queen.system_state s
                  WHERE s.key = queen._experiment_key(n.route) AND s.value -> 'stop' IS NULL);
    RETURN QUERY
    SELECT v_now, s.updated_at, coalesce(s.value ->> 'tenant', ''), coalesce(s.value ->> 'queue', ''),
           coalesce(s.value ->> 'reason', ''), (s.value -> 'mixed')::boolean IS TRUE,
           e.started_at, coalesce(e.judged_pair, -1),
           least((SELECT min(c.pair) FROM queen.experiment_counts c WHERE c.experiment = e.id),
                 (SELECT min(p) FROM unnest(e.left_out_pairs) p)),
           queen._has_all_brokers(e.id, v_now), e.last_without_all
    FROM unnest(p_stops, p_experiments) WITH ORDINALITY AS n (stop, id, place)
    LEFT JOIN queen.system_state s ON s.key = queen._experiment_key(n.stop)
    LEFT JOIN queen.experiments e ON e.id = n.id
    ORDER BY n.place;
END $$;

-- Keeps the experiments that a broker has, and deletes those that none has had for a week.
CREATE OR REPLACE FUNCTION queen._expire_experiments(p_loaded text[], p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.experiments e SET seen_at = p_now WHERE e.id = ANY (ARRAY(
        SELECT o.id FROM queen.experiments o WHERE o.id = ANY (p_loaded) AND o.seen_at < p_now - interval '1 hour'
        FOR NO KEY UPDATE SKIP LOCKED));
    DELETE FROM queen.experiments e WHERE e.id = ANY (ARRAY(
        SELECT o.id FROM queen.experiments o WHERE o.id <> ALL (p_loaded) AND o.seen_at < p_now - interval '7 days'
        FOR UPDATE SKIP LOCKED));
END $$;

-- Adds one broker's counts, once for each p_batch. Those of a judged pair or of a deleted queue are dropped.
CREATE OR REPLACE FUNCTION queen.add_experiment_counts_v1(
    p_id text, p_started_at timestamptz, p_batch uuid, p_pairs bigint[], p_tenants uuid[], p_queues text[],
    p_counts text[], p_left_out_pairs bigint[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_judged bigint;
BEGIN
    SELECT e.judged_pair INTO v_judged FROM queen.experiments e
    WHERE e.id = p_id AND e.started_at = p_started_at FOR NO KEY UPDATE;
    INSERT INTO queen.experiment_counts
    SELECT p_id, c.pair, p_batch, c.n, c.tenant, c.counts
    FROM unnest(p_pairs, p_tenants, p_queues, p_counts) WITH ORDINALITY AS c (pair, tenant, queue, counts, n)
    WHERE c.pair > v_judged AND (queen._queue(c.tenant, c.queue)).id IS NOT NULL
    ON CONFLICT DO NOTHING;
    UPDATE queen.experiments e
    SET left_out_pairs = ARRAY(SELECT DISTINCT p FROM unnest(e.left_out_pairs || p_left_out_pairs) p WHERE p > v_judged)
    WHERE e.id = p_id AND v_judged < ANY (p_left_out_pairs);
END $$;

-- The totals, and the counts up to p_last_pair.
CREATE OR REPLACE FUNCTION queen.read_experiment_v1(p_id text, p_last_pair bigint)
RETURNS TABLE (started_at timestamptz, judged_pair bigint, omissions text, totals text[], pairs bigint[],
               counts text[], left_out_pairs bigint[])
LANGUAGE sql STABLE AS $$
    SELECT e.started_at, e.judged_pair, e.omissions,
           ARRAY(SELECT t.totals FROM queen.experiment_totals t WHERE t.experiment = e.id), c.*,
           ARRAY(SELECT p FROM unnest(e.left_out_pairs) p WHERE p <= p_last_pair)
    FROM queen.experiments e,
         LATERAL (SELECT array_agg(c.pair), array_agg(c.counts) FROM queen.experiment_counts c
                  WHERE c.experiment = e.id AND c.pair <= p_last_pair) c
    WHERE e.id = p_id
$$;

-- Replaces the totals up to p_judged_pair by those up to p_last_pair, unless another broker has been first.
-- p_stop is null, or a JSON array with the tenant, the queue, the reason and `mixed` of a stop.
CREATE OR REPLACE FUNCTION queen.store_experiment_totals(
    p_id text, p_started_at timestamptz, p_judged_pair bigint, p_last_pair bigint, p_omissions text, p_tenants uuid[],
    p_queues text[], p_totals text[], p_stop text)
RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_stop  text;
    v_found jsonb := p_stop::jsonb;
BEGIN
    UPDATE queen.experiments e
    SET judged_pair = p_last_pair, omissions = p_omissions,
        left_out_pairs = ARRAY(SELECT p FROM unnest(e.left_out_pairs) p WHERE p > p_last_pair)
    WHERE e.id = p_id AND e.started_at = p_started_at AND e.judged_pair = p_judged_pair
    RETURNING e.stop INTO v_stop;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    DELETE FROM queen.experiment_counts c WHERE c.experiment = p_id AND c.pair <= p_last_pair;
    DELETE FROM queen.experiment_totals t WHERE t.experiment = p_id;
    INSERT INTO queen.experiment_totals
    SELECT p_id, t.n, t.tenant, t.totals
    FROM unnest(p_tenants, p_queues, p_totals) WITH ORDINALITY AS t (tenant, queue, totals, n)
    WHERE (queen._queue(t.tenant, t.queue)).id IS NOT NULL;
    IF v_found IS NOT NULL THEN
        PERFORM queen.stop_split(v_stop, (v_found ->> 0)::uuid, v_found ->> 1, v_found ->> 2, (v_found -> 3)::boolean);
    END IF;
    RETURN true;
END $$;
