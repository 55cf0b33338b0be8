-- What a protocol keeps about a queue besides its options, and the tasks that move messages.

-- Separate from `queues`, whose rows every claim reads whole.
CREATE TABLE queen.queue_metadata (
    queue_id   uuid PRIMARY KEY REFERENCES queen.queues ON DELETE CASCADE,
    version    bigint NOT NULL,
    entries    jsonb NOT NULL  -- an object of strings
);

-- The last ten moves out of each queue.
CREATE TABLE queen.queue_moves (
    id          uuid PRIMARY KEY DEFAULT gen_random_uuid(),
    queue_id    uuid NOT NULL REFERENCES queen.queues ON DELETE CASCADE,
    started_at  timestamptz NOT NULL,
    lease_until timestamptz NOT NULL,  -- after that, another broker continues the move
    total       bigint NOT NULL,
    moved       bigint NOT NULL DEFAULT 0,
    per_second  integer NOT NULL,      -- 0: no limit
    destination text NOT NULL,         -- '': the queue that each message was redriven from
    status      text NOT NULL DEFAULT 'running',  -- or completed, cancelled, failed
    failure     text NOT NULL DEFAULT ''
);
CREATE INDEX queue_moves_queue ON queen.queue_moves (queue_id, started_at);
CREATE UNIQUE INDEX queue_moves_running ON queen.queue_moves (queue_id) WHERE status = 'running';
