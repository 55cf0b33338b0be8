-- Change detection and rates for the cached statistics.

-- For each queue with an id in the range, a hash of the row versions and live leases that its
-- statistics are computed from. It costs a fraction of the statistics: range scans, and no segments.
CREATE OR REPLACE FUNCTION queen._queue_fingerprints(p_low uuid, p_high uuid, p_now timestamptz)
RETURNS TABLE (queue_id uuid, fingerprint bigint)
LANGUAGE sql STABLE AS $$
    SELECT r.id, bit_xor(r.hash)
    FROM (SELECT q.id, 0::bigint AS hash FROM queen.queues q WHERE q.id BETWEEN p_low AND p_high
          UNION ALL
          SELECT p.queue_id, hash_record_extended(
                     ROW(p.ctid, p.xmin, c.ctid, c.xmin, queen._is_live(c.lease_expires_at, p_now),
                         queen._is_live(c.limited_until, p_now),
                         -- The leases of single messages expire without a trace in the cursor. Those of a key at its
                         -- limit last until both of these times.
                         CASE WHEN queen._is_live(c.full_until, p_now) AND queen._is_live(c.lease_expires_at, p_now)
                              THEN NULL
                              WHEN c.unfinished > 0 THEN p_now END), 1)
          FROM queen.log_partitions p
          LEFT JOIN LATERAL (SELECT c.ctid, c.xmin, c.lease_expires_at, c.unfinished, c.limited_until, c.full_until
                             FROM queen.log_consumers c
                             WHERE c.partition_id = p.id OFFSET 0) c ON true
          WHERE p.queue_id BETWEEN p_low AND p_high
          UNION ALL
          SELECT m.queue_id, hash_record_extended(ROW(m.ctid, m.xmin), 2)
          FROM queen.consumer_groups_metadata m WHERE m.queue_id BETWEEN p_low AND p_high
          UNION ALL
          SELECT d.queue_id, uuid_hash_extended(d.id, 3)
          FROM queen.log_dlq d WHERE d.queue_id BETWEEN p_low AND p_high) r
    GROUP BY r.id
$$;

-- The growth of pushed and consumed per second over the 5 minutes before p_now, or over the part of
-- them that has samples; null if that is under 3 s. p_pushed and p_consumed are the values at p_now.
-- A value that fell, because a group or partition was deleted, counts as no growth.
CREATE OR REPLACE FUNCTION queen._rates(
    p_stats queen.queue_stats, p_now timestamptz, p_pushed bigint, p_consumed bigint,
    OUT pushed numeric, OUT consumed numeric)
LANGUAGE sql STABLE AS $$
    SELECT greatest(p_pushed - b.pushed, 0) / b.seconds,
           greatest(p_consumed - b.consumed, 0) / b.seconds
    FROM (SELECT c.pushed, c.consumed, CASE
                 -- Nothing changed between this sample and the next, for long: the growth is later.
                 -- A large queue is sampled at every count, so its gaps are not idle time.
                 WHEN c.at < p_now - interval '345 seconds'
                      AND (p_stats.as_of IS NULL OR c.at = 'epoch') THEN 300
                 ELSE extract(epoch FROM p_now - c.at) END AS seconds
          FROM (SELECT p_stats.counted_at AS at, p_stats.pushed, p_stats.consumed
                UNION ALL
                SELECT * FROM unnest(p_stats.sampled_at, p_stats.sampled_pushed,
                                     p_stats.sampled_consumed)) c
          ORDER BY CASE WHEN c.at <= p_now - interval '5 minutes' THEN c.at END DESC NULLS LAST,
                   c.at
          LIMIT 1) b
    WHERE b.seconds >= 3
$$;
