-- For brokers of 0.8.0, which do not count workflows.
CREATE OR REPLACE FUNCTION queen.purge_queue_step_v1(
    p_tenant uuid, p_queue text, p_until timestamptz, p_from uuid, p_max_rows integer DEFAULT 2000,
    p_key text DEFAULT NULL)
RETURNS TABLE (messages bigint, until timestamptz, next uuid)
LANGUAGE sql AS $$
    SELECT s.messages, s.until, s.next FROM queen.purge_step(p_tenant, p_queue, p_until, p_from, p_max_rows, p_key) s
$$;
