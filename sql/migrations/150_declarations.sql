-- The layers of a queue's options, and the versions of declarations. functions/declarations describes them.

-- The queue was created by its first use, and nobody has set an option since.
ALTER TABLE queen.queues ADD COLUMN implicit boolean NOT NULL DEFAULT false;

-- @
ALTER TABLE queen.queue_declarations
    ADD COLUMN live jsonb,       -- what the current versions declare; null until one has had options
    ADD COLUMN overrides jsonb;  -- an operator's values; null until a worker has repeated a declaration

-- @
CREATE TABLE queen.declared_versions (
    tenant_id uuid NOT NULL,
    queue     text NOT NULL,
    kind      text NOT NULL,         -- options or schedule
    subject   text NOT NULL,         -- the application's name, which may be empty, or the timer's key
    digest    text NOT NULL,
    rank      bigint NOT NULL,       -- the order of first appearance
    retention interval NOT NULL,
    since     timestamptz NOT NULL,  -- it has been declared without a gap from then until seen_at
    seen_at   timestamptz NOT NULL,
    accepted  boolean NOT NULL DEFAULT false,  -- it has been the current version
    owns      jsonb,                 -- only of the current version: its options, or its timer's fingerprint
    reason    text,                  -- a condition of the queue
    detail    text,
    PRIMARY KEY (tenant_id, queue, kind, subject, digest)
) WITH (fillfactor = 70);
CREATE INDEX declared_versions_owner ON queen.declared_versions (tenant_id, subject) WHERE kind = 'options';

-- message_id confirms that this version has just set the timer.
CREATE TYPE queen.timer_version AS (queue text, key text, version text, message_id uuid);
-- A write of a timer. The last three are null unless it only repeats a recurrence.
CREATE TYPE queen.timer_write AS (queue text, key text, every_ms bigint, cron text, timezone text);

-- @
CREATE INDEX CONCURRENTLY IF NOT EXISTS log_staged_job ON queen.log_staged (job_id) WHERE job_id IS NOT NULL;
