-- Deleting a tenant. The broker deletes the queues one at a time, and then the
-- remaining rows in batches, so that no transaction is long and an interrupted delete can be repeated.

-- The tenant's queues, including those that so far exist only as the target of a timer or of a
-- staged message.
CREATE OR REPLACE FUNCTION queen.tenant_queues_v1(p_tenant uuid) RETURNS SETOF text
LANGUAGE sql STABLE AS $$
    SELECT q.name::text COLLATE "C" FROM queen.queues q WHERE q.tenant_id = p_tenant
    UNION
    SELECT t.queue COLLATE "C" FROM queen.log_timers t WHERE t.tenant_id = p_tenant
    UNION
    SELECT s.queue COLLATE "C" FROM queen.log_staged s WHERE s.tenant_id = p_tenant
$$;

-- The tables that tenant_purge_v1 empties. They come from the catalog, so that a new feature only
-- has to name its column tenant_id. Rows of `queues` must go through delete_queue_v1. A freeze stays,
-- because a client that still reaches the old shard of a moved tenant must not get its writes confirmed.
CREATE OR REPLACE FUNCTION queen._tenant_tables() RETURNS SETOF text
LANGUAGE sql STABLE AS $$
    SELECT c.relname::text FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
    WHERE c.relnamespace = 'queen'::regnamespace AND c.relkind = 'r' AND c.relname NOT IN ('queues', 'frozen_tenants')
      AND a.attname = 'tenant_id' AND a.atttypid = 'uuid'::regtype
    ORDER BY 1
$$;

-- Deletes up to p_batch of the tenant's rows from the first table at or after p_table. Returns the
-- table to continue with, or null after the last one.
CREATE OR REPLACE FUNCTION queen.tenant_purge_v1(
    p_tenant uuid, p_table text, p_batch integer DEFAULT 10000)
RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_tables text[] := ARRAY(SELECT t FROM queen._tenant_tables() t WHERE t >= p_table ORDER BY t);
    v_rows   tid[];
BEGIN
    PERFORM queen._forget_reasons_of_stops(p_tenant);
    EXECUTE format('SELECT ARRAY(SELECT ctid FROM queen.%I WHERE tenant_id = $1 LIMIT $2 FOR UPDATE)',
                   v_tables[1]) INTO v_rows USING p_tenant, p_batch;
    EXECUTE format('DELETE FROM queen.%I WHERE ctid = ANY ($1)', v_tables[1]) USING v_rows;
    RETURN CASE WHEN cardinality(v_rows) = p_batch THEN v_tables[1] ELSE v_tables[2] END;
END $$;
