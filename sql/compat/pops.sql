-- For brokers of 0.7.0, whose pops have no limit on deliveries, and cannot confirm an auto-ack.
CREATE OR REPLACE FUNCTION queen._without_limit(p_pop queen.pop) RETURNS queen.pop_v2
LANGUAGE sql IMMUTABLE AS $$ SELECT ROW(p_pop.*, 0)::queen.pop_v2 $$;

CREATE OR REPLACE FUNCTION queen.log_consume_v4(
    p_completions queen.completion[], p_pops queen.pop[], p_candidates queen.candidate[], p_offers queen.offers,
    p_wait boolean, p_cached bytea, p_shared boolean)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment)
LANGUAGE plpgsql AS $$
BEGIN
    RETURN QUERY SELECT * FROM queen.log_consume_v5(
        p_completions, ARRAY(SELECT queen._without_limit(p) FROM unnest(p_pops) p), p_candidates, p_offers, p_wait,
        p_cached, p_shared);
END $$;

CREATE OR REPLACE FUNCTION queen.log_claim_queue_v4(p_queue text, p_pop queen.pop, p_scan text, p_create boolean)
RETURNS queen.pop_result
LANGUAGE sql AS $$ SELECT queen.log_claim_queue_v5(p_queue, queen._without_limit(p_pop), p_scan, p_create) $$;

CREATE OR REPLACE FUNCTION queen.log_claim_labels_v4(p_namespace text, p_task text, p_pop queen.pop, p_scan text)
RETURNS queen.pop_result
LANGUAGE sql AS $$ SELECT queen.log_claim_labels_v5(p_namespace, p_task, queen._without_limit(p_pop), p_scan) $$;
