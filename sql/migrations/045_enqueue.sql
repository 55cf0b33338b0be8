-- The staging table of queen.enqueue, and the queue option maxPending.

-- Messages that applications have enqueued and no broker has appended yet. Every index and
-- constraint would be paid for in the application's transaction, so there is only the key.
--
-- The sequence must not cache values: a row that is inserted after another has committed needs the
-- higher id, whichever sessions insert them.
CREATE TABLE queen.log_staged (
    id             bigint GENERATED ALWAYS AS IDENTITY (CACHE 1) PRIMARY KEY,
    created_at     timestamptz NOT NULL,
    tenant_id      uuid NOT NULL,
    queue          text NOT NULL,
    partition      text NOT NULL,
    transaction_id text,           -- null: the message id
    headers        text,           -- a JSON object
    payload        text NOT NULL   -- JSON
) WITH (autovacuum_vacuum_cost_delay = 0, autovacuum_vacuum_scale_factor = 0,
        autovacuum_vacuum_threshold = 5000, vacuum_truncate = false);

-- @
ALTER TABLE queen.queues ADD COLUMN max_pending integer NOT NULL DEFAULT 0;

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS queues_max_pending
    ON queen.queues (tenant_id, name) WHERE max_pending > 0;

-- @
-- Every call of queen.enqueue checks this index, which is usually empty.
CREATE INDEX CONCURRENTLY IF NOT EXISTS queues_encrypted
    ON queen.queues (tenant_id, name) WHERE encryption_enabled;
