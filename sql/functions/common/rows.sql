-- Constructors for the rows with many fields. Callers name their arguments, and the planner inlines the call.

CREATE OR REPLACE FUNCTION queen._new_ack(
    p_tenant uuid, p_partition_id uuid, p_group text, p_lease text, p_status text, p_n integer DEFAULT 1,
    p_hash bytea DEFAULT NULL, p_offset bigint DEFAULT NULL, p_error text DEFAULT NULL, p_delay_ms integer DEFAULT NULL)
RETURNS queen.ack_v2
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_n, p_tenant, p_partition_id, p_group, p_lease, p_hash, p_offset, p_status, p_error, p_delay_ms,
               NULL, NULL, NULL, NULL, NULL, NULL)::queen.ack_v2
$$;

-- With the defaults, the acks have had no effect.
CREATE OR REPLACE FUNCTION queen._new_ack_result(
    p_n integer, p_queue text, p_partition text, p_completed bigint DEFAULT 0, p_conflated bigint DEFAULT 0,
    p_released boolean DEFAULT false, p_covered boolean DEFAULT false, p_freed boolean DEFAULT false)
RETURNS queen.ack_result
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_n, p_queue, p_partition, p_completed, p_conflated, p_released, p_covered, p_freed, false, NULL, NULL,
               NULL)::queen.ack_result
$$;

-- With the defaults, it moves a cursor to p_committed and ends its lease.
CREATE OR REPLACE FUNCTION queen._new_settlement(
    p_pid uuid, p_group text, p_committed bigint, p_consumed bigint DEFAULT 0, p_release boolean DEFAULT true,
    p_reset boolean DEFAULT false, p_charge bigint DEFAULT NULL, p_implied int8multirange DEFAULT NULL,
    p_implied_lease text DEFAULT NULL, p_tid tid DEFAULT NULL)
RETURNS queen.settlement
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(p_pid, p_group, p_committed, p_consumed, p_release, p_reset, false, p_charge, NULL, p_implied,
               p_implied_lease, NULL, p_tid)::queen.settlement
$$;

-- With the defaults, messages that were never delivered. Without a last_offset, the run is not stored.
CREATE OR REPLACE FUNCTION queen._new_run(
    c queen.log_consumers, p_offsets int8multirange, p_last_offset bigint DEFAULT NULL, p_state text DEFAULT 'waiting',
    p_visible_at timestamptz DEFAULT NULL, p_attempts integer DEFAULT 0, p_failures integer DEFAULT 0,
    p_error text DEFAULT NULL)
RETURNS queen.log_runs
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(c.partition_id, p_last_offset, p_visible_at, NULL, p_attempts, p_failures, 0, 0, c.consumer_group,
               p_state, NULL, p_offsets, p_error, 0, NULL, NULL, NULL, NULL)::queen.log_runs
$$;

CREATE OR REPLACE FUNCTION queen._new_append_result(
    p_n integer, p_status text, p_partition_id uuid, p_base_offset bigint, p_created_at timestamptz,
    p_encrypted boolean, p_dedup_window integer, p_trusted boolean, p_tip bigint, p_tip_at timestamptz)
RETURNS queen.append_result
LANGUAGE sql STABLE AS $$
    SELECT ROW(p_n, p_status, p_partition_id, p_base_offset, p_created_at, pg_postmaster_start_time(), p_encrypted,
               p_dedup_window, p_trusted, p_tip, p_tip_at, NULL, NULL, NULL, NULL, NULL)::queen.append_result
$$;
