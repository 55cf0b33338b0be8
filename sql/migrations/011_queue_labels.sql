-- A discovery pop finds its queues by label, without reading the tenant's other queues.
CREATE INDEX CONCURRENTLY IF NOT EXISTS queues_namespace ON queen.queues (namespace, tenant_id);

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS queues_task ON queen.queues (task, tenant_id);
