-- Brokers up to schema 4 read timers without their recurrence.
CREATE OR REPLACE FUNCTION queen.log_timers_peek_v1(p_tenant uuid, p_queue text, p_key text)
RETURNS TABLE (timer_key text, "partition" text, deliver_at timestamptz, txn text, message_id uuid,
               payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text,
               attempts integer, last_error text, claimed boolean, created_at timestamptz,
               updated_at timestamptz)
LANGUAGE sql VOLATILE AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, t.payload, t.payload_zstd,
           t.encrypted, t.producer_sub, t.attempts, t.last_error, t.claimed, t.created_at, t.updated_at
    FROM queen.log_timers_peek_v2(p_tenant, p_queue, p_key) t
$$;

CREATE OR REPLACE FUNCTION queen.log_timers_list_v1(
    p_tenant uuid, p_queue text, p_after text, p_limit integer)
RETURNS TABLE (timer_key text, "partition" text, deliver_at timestamptz, txn text, message_id uuid,
               payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text,
               attempts integer, last_error text, claimed boolean, created_at timestamptz,
               updated_at timestamptz)
LANGUAGE sql VOLATILE AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, t.payload, t.payload_zstd,
           t.encrypted, t.producer_sub, t.attempts, t.last_error, t.claimed, t.created_at, t.updated_at
    FROM queen.log_timers_list_v2(p_tenant, p_queue, p_after, p_limit) t
$$;
