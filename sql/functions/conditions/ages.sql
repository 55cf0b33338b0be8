-- The ages that pages and metrics show for a group.

-- The groups of a queue, with the time from which their lag counts. The statistics leave out the wait for a limit or a
-- hold, but those excuse nothing in a group that is stalled or falling behind. oldest_at includes that wait, and
-- retries.
--
-- The planner inlines this. It reads one range of each table, where a join would cost a lookup for each group.
CREATE OR REPLACE FUNCTION queen._group_waits(p_qid uuid)
RETURNS TABLE (consumer_group text, backlog bigint, since timestamptz, oldest_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT u.consumer_group, max(u.backlog),
           least(min(u.waits_oldest), CASE WHEN max(u.backlog) > 0 THEN min(u.due_since) END),
           min(least(u.oldest_at, u.waits_oldest))
    FROM (SELECT s.consumer_group, s.backlog, s.waits_oldest, s.oldest_at, NULL::timestamptz AS due_since
          FROM queen.group_stats s WHERE s.queue_id = p_qid
          UNION ALL
          SELECT g.consumer_group, NULL, NULL, g.failing_since,
                 CASE WHEN g.conditions <> '{}' THEN (g.samples[1]).due_since END
          FROM queen.group_progress g WHERE g.queue_id = p_qid) u
    GROUP BY u.consumer_group HAVING max(u.backlog) IS NOT NULL
$$;
