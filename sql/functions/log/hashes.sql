-- Reads the hashes of the transaction ids in a partition.

-- The hashes of a sidecar row: idx from zero, h of 16 bytes.
CREATE OR REPLACE FUNCTION queen.log_unnest_hashes(p_hashes bytea)
RETURNS TABLE (idx integer, h bytea)
LANGUAGE sql IMMUTABLE PARALLEL SAFE ROWS 100 AS $$
    SELECT i, substring(p_hashes FROM i * 16 + 1 FOR 16)
    FROM generate_series(0, octet_length(p_hashes) / 16 - 1) AS i
$$;

-- Hashes of transaction ids are stored in the row of their segment. They are in log_txns instead if
-- retention has removed the segment, or if an earlier release wrote it.

-- The row of hashes that holds an offset.
CREATE OR REPLACE FUNCTION queen._hash_row(p_pid uuid, p_offset bigint)
RETURNS TABLE (base_offset bigint, created_at timestamptz)
LANGUAGE sql STABLE AS $$
    (SELECT s.base_offset, s.created_at FROM queen.log_segments s
     WHERE s.partition_id = p_pid AND s.base_offset <= p_offset
     ORDER BY s.base_offset DESC LIMIT 1)
    UNION ALL
    (SELECT t.base_offset, t.created_at FROM queen.log_txns t
     WHERE t.partition_id = p_pid AND t.base_offset <= p_offset
     ORDER BY t.base_offset DESC LIMIT 1)
    LIMIT 1
$$;

-- The rows of hashes that begin in a range of offsets, in no particular order.
CREATE OR REPLACE FUNCTION queen._hash_rows_from(p_pid uuid, p_first bigint, p_last bigint)
RETURNS SETOF queen.log_txns
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_txns t
    WHERE t.partition_id = p_pid AND t.base_offset BETWEEN p_first AND p_last
    UNION ALL
    SELECT s.partition_id, s.base_offset, s.end_offset, s.created_at, s.hashes FROM queen.log_segments s
    WHERE s.partition_id = p_pid AND s.base_offset BETWEEN p_first AND p_last AND s.hashes IS NOT NULL
$$;

-- The rows of hashes that overlap a range of offsets, in no particular order.
CREATE OR REPLACE FUNCTION queen._hash_rows(p_pid uuid, p_first bigint, p_last bigint)
RETURNS SETOF queen.log_txns
LANGUAGE sql STABLE AS $$
    SELECT t.*
    FROM (SELECT coalesce((SELECT h.base_offset FROM queen._hash_row(p_pid, p_first) h), p_first) AS base
          OFFSET 0) b,
         LATERAL (SELECT * FROM queen._hash_rows_from(p_pid, b.base, p_last) OFFSET 0) t
    WHERE t.end_offset >= p_first
    OFFSET 0
$$;

-- The hashes of a range of offsets, in one slice for each stored row.
CREATE OR REPLACE FUNCTION queen._hash_slices(p_pid uuid, p_first bigint, p_last bigint)
RETURNS TABLE (first bigint, created_at timestamptz, hashes bytea)
LANGUAGE sql STABLE AS $$
    SELECT b.first, t.created_at,
           substring(t.hashes FROM ((b.first - t.base_offset) * 16 + 1)::integer
                              FOR ((b.last - b.first + 1) * 16)::integer)
    FROM queen._hash_rows(p_pid, p_first, p_last) t,
         LATERAL (SELECT greatest(t.base_offset, p_first) AS first,
                         least(t.end_offset, p_last) AS last) b
    OFFSET 0
$$;

-- The offsets in a range whose hash is one of p_hashes (16 bytes each), in time linear in both.
-- OFFSET 0 reads each stored value once, and IS TRUE turns the IN into a hash table.
CREATE OR REPLACE FUNCTION queen._find_hashes(
    p_pid uuid, p_hashes bytea, p_ranges int8multirange, p_since timestamptz)
RETURNS TABLE (hash bytea, pos bigint)
LANGUAGE sql STABLE AS $$
    SELECT u.h, s.first + u.idx
    FROM (SELECT t.first, t.hashes
          FROM unnest(p_ranges) r, queen._hash_slices(p_pid, lower(r), upper(r) - 1) t
          WHERE t.created_at >= p_since
          OFFSET 0) s,
         queen.log_unnest_hashes(s.hashes) u
    -- A single hash is searched for without splitting the row.
    WHERE (octet_length(p_hashes) > 16 OR position(p_hashes IN s.hashes) > 0)
      AND (u.h IN (SELECT n.h FROM queen.log_unnest_hashes(p_hashes) n)) IS TRUE
    OFFSET 0
$$;

-- The hashes of the transaction ids from p_first to p_last.
CREATE OR REPLACE FUNCTION queen._hashes_between(p_pid uuid, p_first bigint, p_last bigint)
RETURNS TABLE (pos bigint, hash bytea)
LANGUAGE sql STABLE AS $$
    SELECT t.first + u.idx, u.h
    FROM queen._hash_slices(p_pid, p_first, p_last) t, queen.log_unnest_hashes(t.hashes) u
$$;

CREATE OR REPLACE FUNCTION queen._hash_at(p_pid uuid, p_offset bigint) RETURNS bytea
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT h.hash FROM queen._hashes_between(p_pid, p_offset, p_offset) h);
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

-- The part of a range of offsets that lies in the window that starts at p_since.
CREATE OR REPLACE FUNCTION queen._within_window(p_pid uuid, p_offsets int8range, p_since timestamptz)
RETURNS int8range
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_old  bigint := lower(p_offsets) - 1;
    v_new  bigint := upper(p_offsets);
    v_next bigint := v_new - 1;
BEGIN
    -- A binary search that tries both ends first, since the range is usually all old or all new.
    WHILE v_old + 1 < v_new LOOP
        IF (SELECT h.created_at < p_since FROM queen._hash_row(p_pid, v_next) h) THEN
            v_old := v_next;
        ELSE
            v_new := v_next;
        END IF;
        v_next := CASE WHEN v_old < lower(p_offsets) THEN v_old + 1 ELSE (v_old + v_new) / 2 END;
    END LOOP;
    RETURN int8range(v_new, upper(p_offsets));
END $$;
