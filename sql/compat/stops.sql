-- For brokers of 0.8.0, which also pass the text of a stop's route.
CREATE OR REPLACE FUNCTION queen.stop_split_v1(
    p_stop text, p_route text, p_tenant uuid, p_queue text, p_reason text, p_mixed boolean)
RETURNS void
LANGUAGE sql AS $$ SELECT queen.stop_split(p_stop, p_tenant, p_queue, p_reason, p_mixed) $$;

CREATE OR REPLACE FUNCTION queen.store_experiment_totals_v1(
    p_id text, p_started_at timestamptz, p_judged_pair bigint, p_last_pair bigint, p_omissions text, p_tenants uuid[],
    p_queues text[], p_totals text[], p_route text, p_stop text)
RETURNS boolean
LANGUAGE sql AS $$
    SELECT queen.store_experiment_totals(p_id, p_started_at, p_judged_pair, p_last_pair, p_omissions, p_tenants, p_queues,
                                         p_totals, p_stop)
$$;
