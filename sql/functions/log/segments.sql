-- Finds the segments of a partition. The planner inlines the SQL functions.

-- The first segment that holds p_offset or a later offset. Each branch takes one index step, so the
-- cost does not depend on how much of the partition has been consumed.
CREATE OR REPLACE FUNCTION queen._next_segment(p_pid uuid, p_offset bigint)
RETURNS TABLE (base_offset bigint, created_at timestamptz)
LANGUAGE sql STABLE AS $$
    (SELECT h.base_offset, h.created_at
     FROM (SELECT s.base_offset, s.end_offset, s.created_at FROM queen.log_segments s
           WHERE s.partition_id = p_pid AND s.base_offset <= p_offset
           ORDER BY s.base_offset DESC LIMIT 1) h
     WHERE h.end_offset >= p_offset)
    UNION ALL
    (SELECT s.base_offset, s.created_at FROM queen.log_segments s
     WHERE s.partition_id = p_pid AND s.base_offset > p_offset
     ORDER BY s.base_offset LIMIT 1)
    LIMIT 1
$$;

-- Retention leaves the row of a freed segment in place, as an empty one that is meant for no group.
CREATE OR REPLACE FUNCTION queen._is_freed(p_only_group text) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_only_group IS NOT DISTINCT FROM '' $$;

-- The segment that holds an offset, or no row once retention took it.
CREATE OR REPLACE FUNCTION queen.log_segment_at_v1(p_pid uuid, p_offset bigint)
RETURNS TABLE (base_offset bigint, end_offset bigint, created_at timestamptz, blob bytea)
LANGUAGE sql STABLE AS $$
    SELECT s.base_offset, s.end_offset, s.created_at, s.blob
    FROM (SELECT * FROM queen.log_segments l
          WHERE l.partition_id = p_pid AND l.base_offset <= p_offset
          ORDER BY l.base_offset DESC LIMIT 1) s
    WHERE s.end_offset >= p_offset AND NOT queen._is_freed(s.only_group)
$$;

-- log_segment_at_v1 for several offsets. The rows are numbered by their position in the input.
CREATE OR REPLACE FUNCTION queen.log_segments_at_v1(p_pids uuid[], p_offsets bigint[])
RETURNS TABLE (n integer, base_offset bigint, end_offset bigint, created_at timestamptz, blob bytea)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    RETURN QUERY SELECT i, s.* FROM generate_subscripts(p_pids, 1) i,
                                    queen.log_segment_at_v1(p_pids[i], p_offsets[i]) s;
END $$;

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

-- The segments that hold some of p_offsets for a group, in order. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._segments_of(p_pid uuid, p_group text, p_offsets int8multirange)
RETURNS SETOF queen.log_segments
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_segments g
    WHERE g.partition_id = p_pid AND g.base_offset < upper(p_offsets)
      AND g.base_offset >= coalesce((SELECT f.base_offset FROM queen.log_segments f
                                     WHERE f.partition_id = p_pid AND f.base_offset <= lower(p_offsets)
                                     ORDER BY f.base_offset DESC LIMIT 1), 0)
      AND p_offsets && int8range(g.base_offset, g.end_offset + 1) AND coalesce(g.only_group = p_group, true)
    ORDER BY g.base_offset
$$;

-- The first offset from p_from on that is stored and meant for the group; p_last + 1 if there is none.
CREATE OR REPLACE FUNCTION queen._first_for_group(p_pid uuid, p_group text, p_from bigint, p_last bigint)
RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT greatest(g.base_offset, p_from) FROM queen.log_segments g
                     WHERE g.partition_id = p_pid AND g.base_offset <= p_last
                       AND g.base_offset >= (SELECT f.base_offset FROM queen._next_segment(p_pid, p_from) f)
                       AND coalesce(g.only_group = p_group, true)
                     ORDER BY g.base_offset LIMIT 1), p_last + 1);
END $$;

-- The last offset in (p_low, p_high] that was stored at or before p_at, or p_low if there is none.
-- Timestamps grow with offsets, so this is a binary search over the primary key. It takes 20 steps
-- for a million messages, where a scan would read every segment of the period.
CREATE OR REPLACE FUNCTION queen._offset_until(
    p_pid uuid, p_at timestamptz, p_low bigint, p_high bigint)
RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_low  bigint := p_low;
    v_high bigint := p_high;
    v_seg  record;
BEGIN
    WHILE v_low < v_high LOOP
        SELECT s.base_offset, s.end_offset, s.created_at INTO v_seg
        FROM queen.log_segments s
        WHERE s.partition_id = p_pid AND s.base_offset <= v_low + (v_high - v_low + 1) / 2
        ORDER BY s.base_offset DESC LIMIT 1;
        IF NOT FOUND THEN
            RETURN p_low;  -- retention emptied the partition after the caller looked
        ELSIF v_seg.created_at > p_at THEN
            v_high := v_seg.base_offset - 1;
        ELSE
            v_low := least(v_seg.end_offset, v_high);
        END IF;
    END LOOP;
    RETURN v_low;
END $$;

-- The last offset after p_after and up to p_last that has expired; p_after if there is none. Retention
-- spares a leased message, and a waiting consumer leases it again before retention returns. Claims
-- therefore check what they deliver again.
CREATE OR REPLACE FUNCTION queen._expired_until(
    p_pid uuid, p_lifetime integer, p_after bigint, p_last bigint, p_now timestamptz)
RETURNS bigint
LANGUAGE sql STABLE AS $$
    SELECT queen._offset_until(p_pid, p_now - make_interval(secs => p_lifetime) - interval '1 microsecond',
                               p_after, p_last)
$$;

-- The uncompressed bytes after which a statement serves no further pop.
CREATE OR REPLACE FUNCTION queen._result_bytes() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 16::bigint << 20 $$;

-- A segment for the broker. The planner inlines this.
--
-- p_cached lists the broker's copies, with 40 bytes for each. A failover or a restore can put other messages
-- at the same offsets, even with the same timestamp if the clock was set back. A copy therefore counts only
-- until the server changes. With a null p_cached, no blob is read.
CREATE OR REPLACE FUNCTION queen._segment_row(
    p_pid uuid, p_base bigint, p_end bigint, p_at timestamptz, p_blob bytea, p_cached bytea)
RETURNS queen.claimed_segment
LANGUAGE sql STABLE AS $$
    SELECT ROW(p_pid, p_base, p_end, p_at, pg_postmaster_start_time(),
               CASE WHEN position(uuid_send(p_pid) || int8send(p_base) || timestamptz_send(p_at)
                                  || timestamptz_send(pg_postmaster_start_time()) IN p_cached) = 0
                    THEN p_blob END)::queen.claimed_segment
$$;

-- When the message at an offset was stored.
CREATE OR REPLACE FUNCTION queen._stored_at(p_pid uuid, p_offset bigint) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT g.created_at FROM queen.log_segments g WHERE g.partition_id = p_pid AND g.base_offset <= p_offset
            ORDER BY g.base_offset DESC LIMIT 1);
END $$;

-- Whether a segment is still stored. It is VOLATILE, so that it sees what has committed since its caller began.
CREATE OR REPLACE FUNCTION queen._still_stored(p_pid uuid, p_base bigint) RETURNS boolean
LANGUAGE plpgsql VOLATILE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.log_segments g WHERE g.partition_id = p_pid AND g.base_offset = p_base);
END $$;
