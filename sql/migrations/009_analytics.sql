-- Per-minute counters. functions/analytics/record.sql explains the columns.

DO $$
BEGIN
    -- A row also shows that the broker was recording. A minute without one is unknown, not idle.
    IF to_regclass('queen.broker_minutes') IS NULL THEN
        CREATE TABLE queen.broker_minutes (
            minute              timestamptz NOT NULL,
            process             uuid NOT NULL,
            broker              text NOT NULL,         -- server id
            last_sample         bigint NOT NULL,
            began_at            timestamptz NOT NULL,
            ended_at            timestamptz NOT NULL,
            cpu_user_seconds    float8 NOT NULL,
            cpu_system_seconds  float8 NOT NULL,
            rss_byte_seconds    float8 NOT NULL,
            pool_size_seconds   float8 NOT NULL,
            pool_active_seconds float8 NOT NULL,
            pool_min_free       integer NOT NULL,
            statements          bigint NOT NULL,
            db_errors           bigint NOT NULL,
            loop_lags           bigint NOT NULL,
            loop_lag_sum_ms     float8 NOT NULL,
            loop_lag_max_ms     float8 NOT NULL,
            queue_rows          bigint NOT NULL DEFAULT 0,  -- rows added to queue_minutes
            PRIMARY KEY (minute, process)
        ) WITH (vacuum_truncate = false);
    END IF;
    -- Idle queues have no rows.
    IF to_regclass('queen.queue_minutes') IS NULL THEN
        CREATE TABLE queen.queue_minutes (
            queue_id       uuid NOT NULL REFERENCES queen.queues (id) ON DELETE CASCADE,
            minute         timestamptz NOT NULL,
            broker         text NOT NULL,
            push_requests  bigint NOT NULL,
            push_messages  bigint NOT NULL,
            pop_requests   bigint NOT NULL,
            pop_messages   bigint NOT NULL,
            pop_empty      bigint NOT NULL,
            ack_requests   bigint NOT NULL,
            ack_completed  bigint NOT NULL,
            ack_failed     bigint NOT NULL,
            dead_letters   bigint NOT NULL,
            transactions   bigint NOT NULL,
            lag_sum_ms     float8 NOT NULL,
            lag_max_ms     float8 NOT NULL,
            parked_seconds float8 NOT NULL,
            partitions     bigint,                     -- as of the last statistics refresh
            PRIMARY KEY (queue_id, minute, broker)
        ) WITH (vacuum_truncate = false);
        CREATE INDEX queue_minutes_minute ON queen.queue_minutes (minute);
    END IF;
END $$;

-- @
-- The queues, brokers and minutes that a report covers.
DO $$
BEGIN
    IF to_regtype('queen.report_scope') IS NULL THEN
        CREATE TYPE queen.report_scope AS (
            queue_ids uuid[],       -- ordered by queue name
            broker    text,         -- null: all
            from_at   timestamptz,
            to_at     timestamptz,  -- exclusive
            minutes   integer       -- bucket width; null: a single bucket
        );
    END IF;
END $$;
