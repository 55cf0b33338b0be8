-- Finds the worker that holds a lease.
CREATE INDEX workers_tag ON queen.workers (tag, tenant_id);
