-- Bundles: how a broker passes several segments of one partition in place of one blob. A bundle is
-- never stored. Its numbers have four bytes, big-endian:
--
--   'QSEG', the number of segments
--   for each segment: its first frame, its number of frames, the position and the size of its blob
--   the blobs

-- The four bytes at a position, counted from 0, as a big-endian number.
CREATE OR REPLACE FUNCTION queen._int4_at(p_bytes bytea, p_at integer) RETURNS integer
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT (get_byte(p_bytes, p_at) << 24) | (get_byte(p_bytes, p_at + 1) << 16)
           | (get_byte(p_bytes, p_at + 2) << 8) | get_byte(p_bytes, p_at + 3)
$$;

CREATE OR REPLACE FUNCTION queen._is_bundle(p_blob bytea) RETURNS boolean
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$ SELECT substring(p_blob FOR 4) = 'QSEG' $$;

-- The number of segments in a bundle; null for a blob that is a single segment.
CREATE OR REPLACE FUNCTION queen._bundled_segments(p_blob bytea) RETURNS integer
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT CASE WHEN queen._is_bundle(p_blob) THEN queen._int4_at(p_blob, 4) END
$$;

-- Stores the segments of a bundle from offset p_base on, and returns their number and stored size.
-- The caller holds the partition's row lock and updates that row.
CREATE OR REPLACE FUNCTION queen._store_bundle(
    p_pid uuid, p_base bigint, p_at timestamptz, p_distinct_since timestamptz, p_hashes bytea,
    p_bundle bytea, OUT o_segments integer, OUT o_bytes bigint)
LANGUAGE plpgsql AS $$
DECLARE
    v_frames bigint;
BEGIN
    WITH parts AS (
        SELECT queen._int4_at(p_bundle, entry) AS first, queen._int4_at(p_bundle, entry + 4) AS frames,
               queen._int4_at(p_bundle, entry + 8) AS start, queen._int4_at(p_bundle, entry + 12) AS size
        FROM generate_series(8, 16 * queen._int4_at(p_bundle, 4), 16) entry),
    stored AS (
        INSERT INTO queen.log_segments
            (partition_id, base_offset, end_offset, created_at, blob, distinct_since, hashes)
        SELECT p_pid, p_base + p.first, p_base + p.first + p.frames - 1, p_at,
               substring(p_bundle FROM p.start + 1 FOR p.size), p_distinct_since,
               substring(p_hashes FROM p.first * 16 + 1 FOR p.frames * 16)
        FROM parts p)
    SELECT count(*), sum(p.size), sum(p.frames) INTO o_segments, o_bytes, v_frames FROM parts p;
    IF v_frames * 16 IS DISTINCT FROM octet_length(p_hashes) THEN
        RAISE EXCEPTION 'QPUSH: a bundle of % messages has % bytes of hashes', v_frames,
            octet_length(p_hashes) USING ERRCODE = '22023';
    END IF;
END $$;
