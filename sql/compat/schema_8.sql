-- The functions that brokers of schema 8 call and this release does not.

CREATE OR REPLACE FUNCTION queen.recent_writes_v1(p_process uuid, p_queues queen.watched_queue[], p_limit integer)
RETURNS TABLE (n bigint, since timestamptz, names text[], ids uuid[], last_offsets bigint[])
LANGUAGE sql STABLE AS $$
    SELECT w.n, w.since, w.names, w.ids, w.last_offsets FROM queen.recent_writes_v2(p_process, p_queues, p_limit) w
$$;
