-- Cuts a cumulative batch from the segments of a partition.

-- The batch that starts at offset p_start in the segment at p_base: at most p_messages messages, in
-- segments that are due by p_due and that fit in p_bytes when uncompressed. With p_at_least_one, a
-- first segment that is too large gives a proportional share of its messages. All columns but
-- `bytes` are null if nothing fits; `bytes` includes the segments that did not fit.
--
-- With p_distinct the batch ends before a repeated transaction id, so that an ack by id names one
-- message. The ids are compared only if deduplication has not shown them to differ.
CREATE OR REPLACE FUNCTION queen._batch(
    p_pid uuid, p_base bigint, p_start bigint, p_due timestamptz, p_messages integer,
    p_bytes bigint, p_at_least_one boolean, p_distinct boolean)
RETURNS TABLE (batch_end bigint, messages integer, bytes bigint)
LANGUAGE sql STABLE AS $$
    SELECT e.last, (b.messages - (b.last - e.last))::integer, b.bytes
    FROM (SELECT max(t.first + t.count - 1) AS last, sum(t.count) AS messages, max(t.total) AS bytes,
                 bool_or(t.distinct_since IS NULL) OR min(t.created_at)
                     < max(t.distinct_since) FILTER (WHERE t.first > p_start) AS unchecked
          FROM (SELECT s.first, s.total, s.created_at, s.distinct_since,
                       CASE WHEN s.total <= p_bytes THEN s.last - s.first + 1
                            WHEN p_at_least_one AND s.first = p_start
                            THEN least(s.last - s.first + 1, greatest(s.frames * p_bytes / s.total, 1))
                       END AS count
                FROM (SELECT greatest(g.base_offset, p_start) AS first,
                             least(g.end_offset, p_start + p_messages - 1) AS last,
                             g.end_offset - g.base_offset + 1 AS frames, g.created_at, g.distinct_since,
                             sum(least(queen._uncompressed_size(g.blob), 2147483647)::integer)
                                 OVER (ORDER BY g.base_offset ROWS UNBOUNDED PRECEDING) AS total
                      FROM queen.log_segments g
                      WHERE g.partition_id = p_pid AND g.base_offset >= p_base
                        AND g.base_offset < p_start + p_messages AND g.created_at <= p_due) s
                OFFSET 0) t) b,
         LATERAL (SELECT CASE WHEN p_distinct AND b.unchecked AND b.messages > 1
                              THEN queen._distinct_until(p_pid, p_start, b.last)
                              ELSE b.last END AS last
                  OFFSET 0) e
$$;
