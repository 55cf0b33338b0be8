-- The wait of acks and pops that have met a lock. docs/internals/locks.md explains it.

-- Waits briefly for the limits of the pops' queues, and then for the cursors of the completions and of each pop's first
-- candidate.
CREATE OR REPLACE FUNCTION queen._await_consumers(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[])
RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM queen._await_limits(array_agg(q.id), array_agg(o.consumer_group))
    FROM unnest(p_pops) o, LATERAL (SELECT q.id FROM queen.queues q
                                    WHERE q.tenant_id = o.tenant AND q.name = (p_candidates[o.first_candidate]).queue
                                      AND queen._limits_groups(q, queen._clock()) LIMIT 1) q;
    PERFORM queen._await_cursors(array_agg(w.pid), array_agg(w.grp))
    FROM (SELECT c.partition_id, c.consumer_group
          FROM (SELECT DISTINCT c.tenant, c.partition_id, c.consumer_group FROM unnest(p_completions) c) c,
               queen._partition_names(c.partition_id) n
          WHERE n.tenant_id = c.tenant
          UNION ALL
          SELECT p.id, o.consumer_group
          FROM (SELECT DISTINCT o.tenant, o.consumer_group, (p_candidates[o.first_candidate]).*
                FROM unnest(p_pops) o) o,
               queen._find_partition(o.tenant, o.queue, o.partition) p) AS w (pid, grp);
END $$;
