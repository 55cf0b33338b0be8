-- Sentences that name the keys or the source behind a condition. Only reports for people ask, so checks and metrics
-- pay nothing.

-- Names the key that has nine in ten of the failed messages of a task or a group, among a bounded number of retrying
-- messages and recent dead letters. Null if there is none, or if the queue has no other key.
CREATE OR REPLACE FUNCTION queen._failing_key(p_qid uuid, p_group text, p_task text, p_now timestamptz) RETURNS text
LANGUAGE plpgsql STABLE SET enable_bitmapscan = off SET enable_sort = off SET enable_incremental_sort = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_budget CONSTANT integer := 2000;
    v_all    queen.selection_v2;
BEGIN
    IF NOT EXISTS (SELECT FROM queen.log_partitions p WHERE p.queue_id = p_qid OFFSET 1) THEN
        RETURN NULL;
    END IF;
    RETURN (
        WITH scanned AS MATERIALIZED (SELECT * FROM queen._scan_retrying(p_qid, v_all, NULL, c_budget, p_now)),
        keys AS (
            SELECT f.key, sum(f.messages) AS messages, sum(sum(f.messages)) OVER () AS total
            FROM (SELECT r.partition AS key, (r.run).consumer_group, (r.run).task, queen._size(r.offsets) AS messages
                  FROM scanned r WHERE r.selected AND (r.run).failures > 0
                  UNION ALL
                  SELECT (SELECT k.name FROM queen.log_partition_keys k WHERE k.id = l.partition_id), l.consumer_group,
                         l.task, 1
                  FROM queen._letters_since(p_qid, queen._recent_from(p_now)) l) f
            WHERE coalesce(f.task = p_task, f.consumer_group = p_group) GROUP BY f.key)
        SELECT format(' The key %s has %s of the %s failed jobs that were examined.', k.key, k.messages, k.total)
        FROM keys k WHERE k.key <> 'Default' AND 10 * k.messages >= 9 * k.total);
END $$;

-- The message of the condition `limited` while workers hold the queue or some of its first keys; otherwise null.
CREATE OR REPLACE FUNCTION queen._hold_message(p_qid uuid, p_now timestamptz) RETURNS text
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_budget CONSTANT integer := 2000;
    q        queen.queues := (SELECT n FROM queen.queues n WHERE n.id = p_qid);
BEGIN
    RETURN 'Messages are waiting for a hold. Workers hold ' || coalesce(
        (SELECT 'the queue until ' || queen._iso(max(l.throttled_until)) FROM queen.group_limits l
         WHERE l.queue_id = p_qid AND l.throttled_until > p_now),
        (SELECT 'the key ' || (array_agg(p.name ORDER BY c.throttled_until DESC))[1]
                || ' until ' || queen._iso(max(c.throttled_until))
                || coalesce(', and ' || nullif(count(DISTINCT p.id) - 1, 0) || ' more', '')
         FROM (SELECT p.id, p.name FROM queen.log_partitions p WHERE p.queue_id = p_qid LIMIT c_budget) p,
              LATERAL (SELECT c.throttled_until FROM queen.log_consumers c WHERE c.partition_id = p.id OFFSET 0) c
         WHERE c.throttled_until > p_now)) || '.'
        || CASE WHEN q.rate <> '' OR q.partition_rate <> '' OR q.max_running > 0 OR q.has_overrides OR q.has_holds
                THEN ' Others may be waiting for a limit.' ELSE '' END;
END $$;

-- Names the candidate source that withholds a group's messages.
CREATE OR REPLACE FUNCTION queen._throttling_source(p_qid uuid, p_group text) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT ' The source is ' || nullif(e.error, '') || '.' FROM queen.queue_events e
            WHERE e.queue_id = p_qid AND e.kind = 'throttled'
              AND e.consumer_group = coalesce(p_group, queen._queue_mode()));
END $$;
