-- The workers that declare each version, and what was configured before a queue's first worker.
-- functions/declarations describes both.

CREATE TABLE queen.declaring_workers (
    tenant_id  uuid NOT NULL,
    queue      text NOT NULL,
    kind       text NOT NULL,     -- as in declared_versions, or `schedules` for the names of all that an App has
    subject    text NOT NULL,
    worker     uuid NOT NULL,     -- the nil UUID stands for all workers that send no id
    digest     text NOT NULL,
    may_change boolean NOT NULL,  -- its role allows it to apply the version
    retention  interval NOT NULL,
    seen_at    timestamptz NOT NULL,  -- an outage moves it forward
    stopped    boolean NOT NULL DEFAULT false,
    PRIMARY KEY (tenant_id, queue, kind, subject, worker, digest, may_change)
) WITH (fillfactor = 70);

-- @
-- Whether, at its last declaration, one of its live workers had that role.
ALTER TABLE queen.declared_versions ADD COLUMN may_change boolean NOT NULL DEFAULT true;

-- @
CREATE TABLE queen.queue_configurations (
    queue_id    uuid PRIMARY KEY REFERENCES queen.queues (id) ON DELETE CASCADE,
    named       text[] NOT NULL,  -- the options to which an operator has given a value
    only_merged boolean NOT NULL  -- nothing but merging requests has ever set its options
);
