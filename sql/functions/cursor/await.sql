-- The wait of acks and pops that have met a lock. docs/internals/locks.md explains it.

-- Waits briefly for the limits of the pops' queues, and then for the cursors of the completions and of each pop's first
-- candidate. p_only is explained at consume.
CREATE OR REPLACE FUNCTION queen._await_consumers(
    p_completions queen.completion[], p_pops queen.pop_v2[], p_candidates queen.candidate[], p_only queen.candidate)
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_group text := coalesce((p_pops[1]).consumer_group, (p_completions[1]).consumer_group);
BEGIN
    IF p_only.queue IS NOT NULL THEN  -- usually nothing needs a wait, and the statements below are costly
        PERFORM FROM (SELECT q.id FROM queen.queues q
                      WHERE q.tenant_id = coalesce((p_pops[1]).tenant, (p_completions[1]).tenant) AND q.name = p_only.queue
                        AND NOT queen._limits_groups(q, queen._clock()) OFFSET 0) q,
                     queen._partition_by_name(q.id, p_only.partition) p,
                     LATERAL (SELECT FROM queen.log_consumers c
                              WHERE c.partition_id = p.id AND c.consumer_group BETWEEN v_group AND v_group
                              ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE SKIP LOCKED) c;
        IF FOUND THEN
            RETURN;
        END IF;
    END IF;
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
