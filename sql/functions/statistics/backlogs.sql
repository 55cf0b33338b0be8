-- Keeps the backlogs that a refresh has counted, for the history charts.

-- Records the backlogs in the statistics of these queues, if they differ from the last recorded ones.
-- Without analytics, nothing would delete the rows, so it records nothing.
CREATE OR REPLACE FUNCTION queen._record_backlogs(p_queues uuid[], p_now timestamptz) RETURNS void
LANGUAGE sql AS $$
    INSERT INTO queen.queue_backlogs
    SELECT s.queue_id, date_trunc('minute', p_now), s.backlog FROM queen.queue_stats s
    WHERE s.queue_id = ANY (p_queues) AND EXISTS (SELECT FROM queen.broker_minutes)
      AND s.backlog IS DISTINCT FROM (SELECT b.backlog FROM queen.queue_backlogs b WHERE b.queue_id = s.queue_id
                                      ORDER BY b.minute DESC LIMIT 1)
    ON CONFLICT (queue_id, minute) DO UPDATE SET backlog = excluded.backlog
$$;

-- The same for their groups. These can be many, so each keeps its last 120 changes, which cover at least two hours.
CREATE OR REPLACE FUNCTION queen._record_group_backlogs(p_queues uuid[], p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    WITH recorded AS (
        INSERT INTO queen.group_backlogs AS n
        SELECT s.queue_id, s.consumer_group, date_trunc('minute', p_now), s.backlog FROM queen.group_stats s
        WHERE s.queue_id = ANY (p_queues) AND EXISTS (SELECT FROM queen.broker_minutes)
          AND s.backlog IS DISTINCT FROM (SELECT b.backlog FROM queen.group_backlogs b
                                          WHERE b.queue_id = s.queue_id AND b.consumer_group = s.consumer_group
                                          ORDER BY b.minute DESC LIMIT 1)
        ON CONFLICT (queue_id, consumer_group, minute) DO UPDATE SET backlog = excluded.backlog
        RETURNING n.queue_id, n.consumer_group, n.xmax = 0 AS inserted)
    DELETE FROM queen.group_backlogs d WHERE d.ctid = ANY (ARRAY(
        SELECT o.tid FROM recorded r,
             LATERAL (SELECT b.ctid AS tid FROM queen.group_backlogs b
                      WHERE b.queue_id = r.queue_id AND b.consumer_group = r.consumer_group
                      ORDER BY b.minute DESC OFFSET 119) o  -- this does not see the new row
        WHERE r.inserted));
END $$;

CREATE OR REPLACE FUNCTION queen._top_key_count() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 10 $$;
