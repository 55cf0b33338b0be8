-- The pops and acks of 0.8.0.
CREATE OR REPLACE FUNCTION queen.log_consume_v5(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[], p_offers queen.offers,
    p_wait boolean, p_cached bytea, p_shared boolean, p_confirms boolean DEFAULT false)
RETURNS TABLE (acks queen.ack_result[], result queen.pop_result, segment queen.claimed_segment)
LANGUAGE sql AS $$
    SELECT c.acks, c.result, c.segment
    FROM queen.consume(p_completions, p_pops, p_candidates, p_offers, p_wait, NULL, p_cached, p_shared, true) c
$$;
