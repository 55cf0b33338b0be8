-- Groups a queue's failures by their cause.
--
-- The place of an error is read from its stored stack trace. It therefore costs an ack nothing, and is known for every
-- consumer that reports a stack trace of Python or JavaScript.

-- The retrying messages and dead letters of a queue by task, error type and place, largest group first:
-- {groups, atLeast}. It examines a bounded number of each, and `atLeast` says that there are more. Null for an unknown
-- queue.
CREATE OR REPLACE FUNCTION queen.report_failures_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_incremental_sort = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_budget CONSTANT integer := 5000;
    v_qid    uuid := (queen._queue(p_tenant, p_queue)).id;
    v_now    timestamptz := queen._clock();
    v_all    queen.selection_v2;
BEGIN
    RETURN (
        WITH retrying AS (
            SELECT r.selected, (r.run).task, (r.run).error_type, queen._error_place((r.run).error) AS error_place,
                   sum(queen._size(r.offsets)) AS messages, count(*) AS examined, min(r.place) AS place
            FROM queen._scan_retrying(v_qid, v_all, NULL, c_budget, v_now) r GROUP BY 1, 2, 3, 4),
        dead AS (
            SELECT l.task, l.error_type, queen._error_place(l.error) AS error_place, count(*) AS messages,
                   (array_agg(l.id))[1] AS id
            FROM (SELECT l.id, l.task, l.error_type, l.error FROM queen.log_dlq l WHERE l.queue_id = v_qid
                  ORDER BY l.failed_at DESC, l.id DESC LIMIT c_budget) l GROUP BY 1, 2, 3),
        groups AS (
            SELECT f.task, f.error_type, f.error_place, sum(f.retrying) AS retrying, sum(f.dead) AS dead,
                   max(f.example) AS example
            FROM (SELECT r.task, r.error_type, r.error_place, r.messages AS retrying, 0 AS dead,
                         (queen.log_last_errors_v1(r.place[1]::uuid, r.place[2], ARRAY[coalesce(
                             (SELECT lower(e.offsets) FROM queen._runs_from(r.place[1]::uuid, r.place[2],
                                                                            r.place[3]::integer, r.place[4]::bigint) e
                              LIMIT 1), r.place[4]::bigint)]))[1] AS example
                  FROM retrying r WHERE r.selected
                  UNION ALL
                  SELECT d.task, d.error_type, d.error_place, 0, d.messages,
                         (SELECT queen._error_head(l.error, 4096) FROM queen.log_dlq l WHERE l.id = d.id)
                  FROM dead d) f
            GROUP BY 1, 2, 3 ORDER BY sum(f.retrying + f.dead) DESC, 1, 2, 3 LIMIT 100)
        SELECT jsonb_build_object(
            'atLeast', c_budget IN ((SELECT sum(r.examined) FROM retrying r),
                                    (SELECT sum(d.messages) FROM dead d)) IS TRUE,
            'groups', ARRAY(SELECT jsonb_build_object('taskName', g.task, 'errorType', g.error_type,
                                                      'errorPlace', g.error_place, 'retrying', g.retrying,
                                                      'deadLetters', g.dead, 'example', nullif(g.example, ''))
                            FROM groups g))
        WHERE v_qid IS NOT NULL);
END $$;

-- Up to p_limit different encrypted errors of a queue, or with null of a tenant, among those that a selection would
-- select without its text.
CREATE OR REPLACE FUNCTION queen.encrypted_errors(
    p_tenant uuid, p_queue text, p_selection queen.selection_v2, p_limit integer)
RETURNS TABLE (digest text, error text)
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    p_selection.error := NULL;
    RETURN QUERY
    SELECT queen._error_field(e.error, 'text'), min(e.error COLLATE "C") COLLATE "default"
    FROM (SELECT q.id FROM queen.queues q
          WHERE q.id = ANY (queen._queue_ids(p_tenant, p_queue)) AND q.has_ciphertext OFFSET 0) q,
         LATERAL (SELECT l.task, l.error_type, l.error FROM queen.log_dlq l WHERE l.queue_id = q.id
                  UNION ALL
                  SELECT j.task, j.error_type, j.errors -> -1 ->> 'error' FROM queen.jobs j
                  WHERE j.queue_id = q.id AND j.errors IS NOT NULL
                  UNION ALL
                  SELECT (r.run).task, (r.run).error_type, (r.run).error
                  FROM queen._scan_retrying(q.id, p_selection, NULL, NULL, queen._clock()) r WHERE r.selected) e
    WHERE queen._is_encrypted_error(e.error) AND queen._selects_failure(p_selection, e.task, e.error_type, e.error)
    GROUP BY 1 LIMIT p_limit;
END $$;
