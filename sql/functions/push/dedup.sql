-- Finds the messages of a segment that are already in the dedup window.
--
-- A broker caches the hashes of a range of offsets, (from, upto], and compares new messages with
-- them in memory. It sends that verified range with each segment, along with the offsets inside it
-- that may match. The database compares only those suspects and the rest of the window:
--
--     older than the window | below | verified range | above | new segment
--
-- It returns the hashes below and above the range, and the broker's cache grows from them.

-- The rows of hashes that overlap a range of offsets.
CREATE OR REPLACE FUNCTION queen._hash_rows(p_pid uuid, p_first bigint, p_last bigint)
RETURNS SETOF queen.log_txns
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.log_txns t
    WHERE t.partition_id = p_pid AND t.base_offset <= p_last AND t.end_offset >= p_first
      AND t.base_offset >= coalesce((SELECT h.base_offset FROM queen._hash_row(p_pid, p_first) h),
                                    p_first)
    OFFSET 0
$$;

-- The offsets in a range whose hash is one of p_hashes (16 bytes each), in time linear in both.
-- OFFSET 0 reads each stored value once, and IS TRUE turns the IN into a hash table.
CREATE OR REPLACE FUNCTION queen._find_hashes(
    p_pid uuid, p_hashes bytea, p_ranges int8multirange, p_since timestamptz)
RETURNS TABLE (hash bytea, pos bigint)
LANGUAGE sql STABLE AS $$
    SELECT u.h, s.first + u.idx
    FROM (SELECT b.first,
                 substring(t.hashes FROM ((b.first - t.base_offset) * 16 + 1)::integer
                                    FOR ((b.last - b.first + 1) * 16)::integer) AS hashes
          FROM unnest(p_ranges) r,
               queen._hash_rows(p_pid, lower(r), upper(r) - 1) t,
               LATERAL (SELECT greatest(t.base_offset, lower(r)) AS first,
                               least(t.end_offset, upper(r) - 1) AS last) b
          WHERE t.created_at >= p_since
          OFFSET 0) s,
         queen.log_unnest_hashes(s.hashes) u
    -- A single hash is searched for without splitting the row.
    WHERE (octet_length(p_hashes) > 16 OR position(p_hashes IN s.hashes) > 0)
      AND (u.h IN (SELECT n.h FROM queen.log_unnest_hashes(p_hashes) n)) IS TRUE
    OFFSET 0
$$;

-- How many offsets' hashes one append returns in each direction, shared among its segments: 2 MiB.
-- Tests replace this function.
CREATE OR REPLACE FUNCTION queen._dedup_page() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 131072 $$;

-- Checks one segment against the window that starts at p_since. The caller holds the partition's
-- row lock. Offsets below p_lowest are not compared.
--
-- The verified range is trusted if the row that holds p_upto still has the timestamp p_at. After a
-- failover that lost commits, the same offsets hold other messages with other timestamps.
--
--   frames, offsets  the duplicates: position in the segment and earliest offset; null if none
--   above, below     hashes next to the range, about p_page offsets each; a range that is not
--                    trusted counts as an empty one at the end of the partition
--   tip, tip_at      offset and timestamp at which `above` ends
--   deferred         with p_defer: nothing was compared, because the broker does it faster from
--                    the returned hashes
CREATE OR REPLACE FUNCTION queen._check_duplicates(
    p_pid uuid, p_last bigint, p_newest_at timestamptz, p_lowest bigint, p_since timestamptz,
    p_hashes bytea, p_from bigint, p_upto bigint, p_at timestamptz, p_suspects int8multirange,
    p_page integer, p_defer boolean,
    OUT frames integer[], OUT offsets bigint[], OUT probed bigint, OUT deferred boolean,
    OUT trusted boolean, OUT tip bigint, OUT tip_at timestamptz, OUT above bytea, OUT below bytea)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    -- Comparing this many offsets costs about as much as another round trip.
    c_worth_deferring CONSTANT integer := 1024;
    v_first bigint;  -- where the part of the window below the range starts
BEGIN
    tip := p_last;
    tip_at := p_newest_at;
    trusted := coalesce(p_from <= p_upto AND p_upto = p_last AND p_at = p_newest_at, false);
    IF p_from <= p_upto AND p_upto < p_last THEN
        trusted := EXISTS (SELECT FROM queen._hash_row(p_pid, p_upto) h WHERE h.created_at = p_at);
    END IF;
    IF NOT trusted THEN
        p_from := p_last;
        p_upto := p_last;
        p_suspects := NULL;
    END IF;

    IF p_page > 0 AND p_upto < p_last THEN
        SELECT string_agg(t.hashes, '' ORDER BY t.base_offset), max(t.end_offset), max(t.created_at)
        INTO above, tip, tip_at
        FROM queen.log_txns t
        WHERE t.partition_id = p_pid AND t.base_offset BETWEEN p_upto + 1 AND p_upto + p_page;
    END IF;
    v_first := least(greatest(p_lowest, CASE WHEN p_defer THEN p_from + 1 - p_page END), p_from + 1);
    IF v_first <= p_from THEN
        v_first := coalesce((SELECT least(t.end_offset, p_from) + 1 FROM queen.log_txns t
                             WHERE t.partition_id = p_pid AND t.created_at < p_since
                               AND t.base_offset BETWEEN v_first AND p_from
                             ORDER BY t.base_offset DESC LIMIT 1), v_first);
    END IF;
    IF p_page > 0 AND v_first <= p_from THEN
        SELECT string_agg(t.hashes, '' ORDER BY t.base_offset) INTO below
        FROM queen._hash_rows(p_pid, greatest(v_first, p_from + 1 - p_page), p_from) t
        WHERE t.created_at >= p_since;
    END IF;
    deferred := p_defer AND (tip < p_last OR coalesce(octet_length(below) / 16, 0)
                                             >= least(p_page, c_worth_deferring));
    IF deferred THEN
        RETURN;
    END IF;

    p_upto := greatest(p_upto, p_lowest - 1);
    probed := (p_from + 1 - v_first) + (p_last - p_upto);
    -- A window function pairs messages with matches, since the pinned plans have no hash join.
    SELECT array_agg(m.frame ORDER BY m.frame), array_agg(m.pos ORDER BY m.frame)
    INTO frames, offsets
    FROM (WITH found AS (
              SELECT f.hash, f.pos, NULL::integer AS frame
              FROM queen._find_hashes(
                  p_pid, p_hashes,
                  coalesce(p_suspects, '{}') + int8multirange(int8range(v_first, p_from + 1),
                                                              int8range(p_upto + 1, p_last + 1)),
                  p_since) f)
          SELECT b.frame, min(b.pos) OVER (PARTITION BY b.hash) AS pos
          FROM (TABLE found
                UNION ALL
                SELECT n.h, NULL, n.idx FROM queen.log_unnest_hashes(p_hashes) n
                WHERE EXISTS (TABLE found)) b) m
    WHERE m.frame IS NOT NULL AND m.pos IS NOT NULL;
END $$;
