-- The functions that brokers of schema 7 call and this release does not.

CREATE OR REPLACE FUNCTION queen._from_v7(w queen.step_write) RETURNS queen.step_request
LANGUAGE sql IMMUTABLE AS $$
    SELECT ROW(w.partition_id, w."offset", w.lease, w.kind, w.name, NULL, w.value, w.encrypted, 0, NULL, NULL, false,
               w.wait_ms, '{}', w.message_id, w.producer)::queen.step_request
$$;

CREATE OR REPLACE FUNCTION queen.write_steps_v1(p_tenant uuid, p_writes queen.step_write[])
RETURNS TABLE (n integer, status text, error text, kind text, value bytea, encrypted boolean, ack queen.ack_result)
LANGUAGE sql AS $$
    SELECT r.n, o.status, r.error, s.kind, s.value, s.encrypted, o.ack
    FROM queen.write_steps_v2(p_tenant, ARRAY(SELECT queen._from_v7(w) FROM unnest(p_writes) w)) r
    CROSS JOIN LATERAL (VALUES (r.status, NULL), ('acked', r.ack)) AS o (status, ack)
    LEFT JOIN unnest(r.records[:1]) s ON o.status = 'exists'
    WHERE o.status <> 'acked' OR (r.ack).n IS NOT NULL
$$;

CREATE OR REPLACE FUNCTION queen.create_children_v1(
    p_tenant uuid, w queen.step_write, p_first integer, p_segments queen.segment_v2[], p_queues text[], p_ids text[],
    OUT created integer, OUT results queen.append_result[])
LANGUAGE plpgsql AS $$
DECLARE
    v_status text := 'again';
BEGIN
    WHILE v_status = 'again' LOOP
        SELECT * INTO v_status, created, results FROM queen.create_children_v2(
            p_tenant, queen._from_v7(w), NULL, p_first, false, p_segments, '{}', p_queues, p_ids);
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION queen.job_steps_v1(p_tenant uuid, p_queue text, p_id text)
RETURNS TABLE (item jsonb, value bytea, encrypted boolean)
LANGUAGE sql STABLE AS $$
    SELECT o.item, o.value, o.encrypted FROM queen.job_steps_v2(p_tenant, p_queue, p_id, NULL) j, LATERAL (
        SELECT '-infinity', jsonb_build_object('waitsFor', j.waits_for, 'children', coalesce(j.fan_outs, '{}'))
               || CASE WHEN EXISTS (SELECT FROM unnest(j.records) s WHERE s.kind IN ('failure', 'abandoned'))
                       THEN '{"status": "lost"}' ELSE '{}' END::jsonb, NULL, false
        UNION ALL
        SELECT s.at, jsonb_build_object('name', s.name, 'kind', replace(s.kind, 'sent', 'signal'), 'at',
                                        queen._iso_ms(s.at)),
               s.value, s.encrypted
        FROM unnest(j.records) s
        WHERE queen._is_entry(s.kind) OR s.kind = 'sent'
              AND s.name NOT IN (SELECT e.name FROM unnest(j.records) e WHERE e.kind <> 'sent')
        ) AS o (at, item, value, encrypted)
    ORDER BY o.at
$$;

CREATE OR REPLACE FUNCTION queen.job_children_v1(
    p_tenant uuid, p_queue text, p_id text, p_step text, p_after integer, p_limit integer)
RETURNS TABLE (item jsonb, value bytea, encrypted boolean)
LANGUAGE sql STABLE AS $$
    WITH c AS (SELECT * FROM queen.job_children_v2(p_tenant, p_queue, p_id, p_step, NULL, p_after, p_limit + 1))
    SELECT jsonb_build_object('next', CASE WHEN count(*) > p_limit THEN p_after + p_limit END), NULL::bytea, false
    FROM c HAVING coalesce(min(c.n), 0) >= 0
    UNION ALL
    (SELECT jsonb_build_object('index', c.n, 'queue', c.queue, 'jobId', c.job_id, 'outcome', c.outcome, 'error',
                               c.error),
            c.result, c.encrypted
     FROM c WHERE c.n >= 0 LIMIT p_limit)
$$;
