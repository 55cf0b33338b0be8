-- Freezes a tenant, so that a backup holds all that it has confirmed. Appends, timers, keys and queen.enqueue are
-- rejected, and nothing is claimed, fired or relayed. Acks and lease extensions go on, so running jobs can finish.
--
-- Writers take no lock for this. One that began before the freeze may miss it, so the status counts those.

CREATE OR REPLACE FUNCTION queen.frozen_tenants_v1() RETURNS SETOF uuid
LANGUAGE sql STABLE AS $$ SELECT f.tenant_id FROM queen.frozen_tenants f $$;

-- The open transactions of this database that began before the transaction p_xid, each as an operator can find it.
CREATE OR REPLACE FUNCTION queen._transactions_before(p_xid bigint) RETURNS text[]
LANGUAGE sql STABLE AS $$
    SELECT ARRAY(SELECT format('process %s (%s %s)', a.pid, a.usename, a.application_name) FROM pg_stat_activity a
                 WHERE a.datname = current_database() AND a.usesysid IS NOT NULL AND a.pid <> pg_backend_pid()
                   AND a.backend_type IS DISTINCT FROM 'walsender'
                   AND least(queen._full_xid(a.backend_xid), queen._full_xid(a.backend_xmin)) < p_xid
                 UNION ALL
                 SELECT format('prepared transaction %L', x.gid) FROM pg_prepared_xacts x
                 WHERE x.database = current_database() AND queen._full_xid(x.transaction) < p_xid)
$$;

-- {frozen, since, leased, writers, settled}. `leased` counts the messages under a live lease, and `writers` lists the
-- transactions that may have missed the freeze. `settled` says that the tenant's data can no longer change.
CREATE OR REPLACE FUNCTION queen.freeze_status_v1(p_tenant uuid) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_freeze  queen.frozen_tenants := (SELECT f FROM queen.frozen_tenants f WHERE f.tenant_id = p_tenant);
    v_writers text[] := queen._transactions_before(v_freeze.barrier);
    v_scope   queen.report_scope;
    v_leases  jsonb;
BEGIN
    v_scope.queue_ids := queen._queue_ids(p_tenant, NULL);
    v_leases := queen._lease_status(v_scope, queen._clock());
    RETURN jsonb_build_object(
        'frozen', v_freeze.since IS NOT NULL, 'since', queen._iso_ms(v_freeze.since),
        'leased', v_leases -> 'totalBatchSize', 'writers', v_writers,
        'settled', v_freeze.barrier IS NOT NULL AND v_writers = '{}' AND v_leases -> 'active' = '0'
                   AND NOT EXISTS (SELECT FROM queen.queues q WHERE q.tenant_id = p_tenant AND NOT q.frozen));
END $$;

-- Freezes a tenant, or lifts that. A freeze takes two calls: the first commits it, and the next one that finds nothing
-- left to do records the barrier. Returns the queues and groups that may have messages again.
CREATE OR REPLACE FUNCTION queen.freeze_tenant_v1(p_tenant uuid, p_frozen boolean)
RETURNS TABLE (queue text, consumer_group text)
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '2s' AS $$
DECLARE
    v_changed boolean;
    v_qids    uuid[];
BEGIN
    PERFORM pg_advisory_xact_lock(queen._lock_key('freeze', p_tenant::text));
    IF p_frozen THEN
        INSERT INTO queen.frozen_tenants VALUES (p_tenant, queen._clock()) ON CONFLICT DO NOTHING;
    ELSE
        DELETE FROM queen.frozen_tenants f WHERE f.tenant_id = p_tenant;
    END IF;
    v_changed := FOUND;
    v_qids := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.frozen <> p_frozen
                    ORDER BY q.name FOR NO KEY UPDATE);
    UPDATE queen.queues q SET frozen = p_frozen WHERE q.id = ANY (v_qids);
    IF p_frozen THEN
        -- A barrier from another server, which came with a backup, may lie in the future.
        UPDATE queen.frozen_tenants f SET barrier = CASE WHEN NOT v_changed AND v_qids = '{}'
                                                         THEN least(f.barrier, pg_current_xact_id()::text::bigint) END
        WHERE f.tenant_id = p_tenant;
        RETURN;
    END IF;
    FOR queue, consumer_group IN SELECT q.name, m.consumer_group
                                 FROM queen.queues q JOIN queen.consumer_groups_metadata m ON m.queue_id = q.id
                                 WHERE q.id = ANY (v_qids) ORDER BY 1, 2
    LOOP
        PERFORM queen._note_repair(p_tenant, queue, consumer_group, NULL, 'resumed');
        RETURN NEXT;
    END LOOP;
END $$;
