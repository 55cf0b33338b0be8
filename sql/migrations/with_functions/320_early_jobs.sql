-- The dead letters that schema 6 stored get the ids of their jobs. An id that starts with chr(1) is not shown.
UPDATE queen.log_dlq l SET job_id = j.job_id
FROM queen.jobs j
WHERE l.job_id IS NULL AND l.consumer_group = '__QUEUE_MODE__'
  AND (j.partition_id, j."offset") = (l.partition_id, l."offset") AND j.outcome = 'dead' AND ascii(j.job_id) > 1;

-- The jobs that schema 7 suspended get the record of their wait. Only their timer had its deadline, and a wait for
-- children had none.
WITH suspended AS (
    UPDATE queen.jobs j SET awaits = ARRAY[j.waits_for, chr(1) || j.waits_for]
    WHERE j.waits_for IS NOT NULL AND j.awaits IS NULL
    RETURNING j.queue_id, j.run_id, j.waits_for, j.timer_key)
INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, started_at, deadline, signals, sleeps, started)
SELECT s.run_id, now(), false, s.waits_for, CASE WHEN c.created IS NULL THEN 'wait' ELSE 'join' END, 'null', now(),
       coalesce(t.deliver_at, now()) + CASE WHEN c.created IS NULL THEN interval '0' ELSE interval '2160 hours' END,
       CASE WHEN c.created IS NULL THEN ARRAY[s.waits_for] END, c.created IS NULL, c.created
FROM suspended s
JOIN queen.queues q ON q.id = s.queue_id
LEFT JOIN queen.log_timers t ON t.tenant_id = q.tenant_id AND t.queue = q.name AND t.timer_key = s.timer_key
CROSS JOIN LATERAL (SELECT max(c.n) + 1 AS created FROM queen.job_children c
                    WHERE c.run_id = s.run_id AND c.step = s.waits_for COLLATE "C") c
ON CONFLICT DO NOTHING;
