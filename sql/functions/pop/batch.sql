-- Cuts batches from the segments of a partition, and reads the segments of what was claimed.

-- The uncompressed size of a segment, from its zstd frame header (RFC 8878, section 3.1.1.1). Brokers
-- of every release write the size there. A blob without it counts with its stored size.
CREATE OR REPLACE FUNCTION queen._uncompressed_size(p_blob bytea) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_head bytea := substring(p_blob FOR 10);
    v_at   integer;
BEGIN
    IF octet_length(v_head) < 10 OR substring(v_head FOR 4) <> E'\\x28b52ffd' THEN
        RETURN octet_length(p_blob);
    END IF;
    v_at := 6 - (get_byte(v_head, 4) >> 5 & 1);  -- a window descriptor may come first
    RETURN CASE get_byte(v_head, 4) >> 6
        WHEN 0 THEN CASE v_at WHEN 5 THEN get_byte(v_head, 5) ELSE octet_length(p_blob) END
        WHEN 1 THEN 256 + get_byte(v_head, v_at) + (get_byte(v_head, v_at + 1) << 8)
        ELSE get_byte(v_head, v_at) + (get_byte(v_head, v_at + 1) << 8)
             + (get_byte(v_head, v_at + 2) << 16) + (get_byte(v_head, v_at + 3)::bigint << 24) END;
END $$;

-- The last offset up to which the messages from p_first on have distinct transaction ids.
CREATE OR REPLACE FUNCTION queen._distinct_until(p_pid uuid, p_first bigint, p_last bigint)
RETURNS bigint
LANGUAGE plpgsql STABLE SET enable_sort = on AS $$
BEGIN
    RETURN (SELECT coalesce(min(r.pos) - 1, p_last)
            FROM (SELECT h.pos, row_number() OVER (PARTITION BY h.hash ORDER BY h.pos) AS occurrence
                  FROM queen._hashes_between(p_pid, p_first, p_last) h) r
            WHERE r.occurrence = 2);
END $$;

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

-- The segments of some claims. The planner inlines this.
--
-- p_cached lists the broker's copies, with 40 bytes for each. A failover or a restore can put other messages
-- at the same offsets, even with the same timestamp if the clock was set back. A copy therefore counts only
-- until the server changes. With a null p_cached, no blob is read.
CREATE OR REPLACE FUNCTION queen._claimed_segments(p_claims queen.granted[], p_cached bytea)
RETURNS SETOF queen.claimed_segment
LANGUAGE sql STABLE AS $$
    SELECT g.partition_id, g.base_offset, g.end_offset, g.created_at, pg_postmaster_start_time(),
           CASE WHEN position(uuid_send(g.partition_id) || int8send(g.base_offset)
                              || timestamptz_send(g.created_at) || timestamptz_send(pg_postmaster_start_time())
                              IN p_cached) = 0
                THEN g.blob END
    FROM unnest(p_claims) c,
         LATERAL (SELECT * FROM queen.log_segments g
                  WHERE g.partition_id = c.partition_id AND g.base_offset BETWEEN c.base_offset AND c.batch_end
                    AND (c.offsets && int8range(g.base_offset, g.end_offset + 1)
                         OR g.base_offset = c.base_offset) IS NOT FALSE
                  OFFSET 0) g
$$;
