-- Only pending joins need the time. A child whose job is forgotten counts as in time.
UPDATE queen.job_children c SET ended_at = coalesce(
    (SELECT j.finished_at FROM queen._child_job(c) j), least(s.deadline, now()))
FROM queen.job_steps s
WHERE s.kind = 'join' AND c.run_id = s.run_id AND c.step = s.name AND c.outcome IS NOT NULL AND c.ended_at IS NULL;
