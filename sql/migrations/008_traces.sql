-- Events that consumers attach to messages.

-- A trace outlives its message and its partition, but not its queue. `data` is json, not jsonb, so
-- that it keeps the client's bytes. A transaction id can be too long for an index, hence the hash.
DO $$
BEGIN
    IF to_regclass('queen.traces') IS NULL THEN
        CREATE TABLE queen.traces (
            seq            bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
            id             uuid NOT NULL DEFAULT gen_random_uuid(),
            queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
            partition_id   uuid NOT NULL,
            partition_name text NOT NULL,
            transaction_id text NOT NULL,
            consumer_group text NOT NULL,
            event_type     text NOT NULL,
            names          text[] NOT NULL,
            data           json NOT NULL,
            broker         text NOT NULL,
            created_at     timestamptz NOT NULL
        ) WITH (vacuum_truncate = false);
        CREATE INDEX traces_queue ON queen.traces (queue_id);
        CREATE INDEX traces_message
            ON queen.traces (partition_id, hashtextextended(transaction_id, 0));
        CREATE INDEX traces_names ON queen.traces USING gin (names);
    END IF;
END $$;
