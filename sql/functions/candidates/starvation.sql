-- The check behind the broker's delivery guarantee. It takes no lock.

-- Lists claimable partitions for several consumer groups, in one row for each whose queue exists.
-- For each it examines the p_page partitions after the id p_after and, if the queue has more, the
-- recently written ones. `page_end` is the id to continue from, or null on the last page.
--
-- A fingerprint changes with every delivery from the partition. One that two calls return therefore
-- identifies a partition that the group did not receive in between. The longest wait comes last.
--
-- A key that has a running job is not starved, and is not listed. Without p_limited, a queue that has just been at its
-- own limit lists nothing.
CREATE OR REPLACE FUNCTION queen.log_audit_v1(
    p_tenants uuid[], p_queues text[], p_groups text[], p_after uuid[], p_page integer DEFAULT 10000,
    p_limited boolean DEFAULT false)
RETURNS TABLE (n integer, page_end uuid, names text[], fingerprints bigint[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_hashjoin = off SET enable_mergejoin = off SET enable_sort = off SET enable_incremental_sort = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    SELECT i, CASE WHEN cardinality(page.ids) = p_page THEN page.ids[p_page] END, found.*
    FROM generate_subscripts(p_queues, 1) i,
         LATERAL (SELECT q.id, q.delayed_processing AS delay, q.window_buffer AS wait, q.keyed,
                         NOT p_limited AND queen._is_live(
                             queen._last_limited(q.id, p_groups[i], v_now) + interval '10 s', v_now) AS limited
                  FROM queen.queues q
                  WHERE q.tenant_id = p_tenants[i] AND q.name = p_queues[i] LIMIT 1) q,
         LATERAL (SELECT ARRAY(SELECT p.id FROM queen.log_partitions p
                               WHERE (p.queue_id, p.id) > (q.id, p_after[i]) AND p.queue_id <= q.id
                               ORDER BY p.queue_id, p.id LIMIT p_page) AS ids OFFSET 0) page,
         LATERAL (SELECT array_agg(c.name ORDER BY c.served_at DESC, c.id),
                         array_agg(hashtextextended(concat_ws('/', c.id, c.committed, c.attempts), 0)
                                   ORDER BY c.served_at DESC, c.id)
                  FROM (SELECT unnest(page.ids)
                        UNION
                        (SELECT p.id FROM queen.log_partitions p
                         WHERE p.queue_id = q.id
                           AND (cardinality(page.ids) = p_page
                                OR p_after[i] <> '00000000-0000-0000-0000-000000000000')
                         ORDER BY p.last_write_at DESC LIMIT p_page)) AS examined (id),
                       LATERAL (SELECT * FROM queen._claimable(q.id, q.delay, q.wait, p_groups[i], v_now) c
                                WHERE c.id = examined.id LIMIT 1) c
                  WHERE NOT q.limited AND (CASE WHEN q.keyed THEN (
                      SELECT queen._running_in(k.whole, v_now) > 0 FROM queen._cursor(c.id, p_groups[i]) k
                      WHERE (k.whole).shared) END) IS NOT TRUE) found;
END $$;
