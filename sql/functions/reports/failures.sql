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
                         (SELECT left(l.error, 4096) FROM queen.log_dlq l WHERE l.id = d.id)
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
