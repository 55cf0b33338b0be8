-- The acks and lease extensions of brokers of earlier releases.

CREATE OR REPLACE FUNCTION queen.log_renew_lease_v1(
    p_worker text, p_seconds integer, p_pids uuid[] DEFAULT NULL, p_tenant uuid DEFAULT NULL)
RETURNS jsonb
LANGUAGE sql AS $$
    SELECT jsonb_build_object('renewed', r.o_renewed, 'expiresAt', queen._iso(r.o_earliest))
    FROM queen._renew_lease(p_tenant, p_worker, p_seconds, p_pids) r
$$;
