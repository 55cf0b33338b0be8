-- Finds the messages of a segment that are already in the dedup window.
--
-- A broker caches the hashes of a range of offsets, (from, upto], and compares new messages with
-- them in memory. It sends that verified range with each segment, along with the offsets inside it
-- that may match. The database compares only those suspects and the rest of the window:
--
--     older than the window | below | verified range | above | new segment
--
-- It returns the hashes below and above the range, and the broker's cache grows from them. If the
-- cache is full, it indexes the offsets below the range instead (dedup_index.sql).

-- The lowest offset that an append has to compare, if its caller has verified those up to p_verified.
CREATE OR REPLACE FUNCTION queen._lowest_unverified(p_txns_start bigint, p_last bigint, p_verified bigint)
RETURNS bigint
LANGUAGE sql IMMUTABLE PARALLEL SAFE AS $$
    SELECT greatest(p_txns_start, least(coalesce(p_verified, -1), p_last) + 1)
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

-- How many offsets' hashes one append returns in each direction, shared among its segments: 2 MiB.
-- Tests replace this function.
CREATE OR REPLACE FUNCTION queen._dedup_page() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 131072 $$;

-- Checks one segment against the window that starts at p_since. The caller holds the partition's
-- row lock. Offsets below p_lowest are not compared.
--
-- The verified range is trusted if the row that holds p_upto still has the timestamp p_at. After a
-- failover that lost commits, the same offsets hold other messages with other timestamps.
-- Suspects that include the negative offsets, '{(,0)}', mean that the broker's cache is full.
--
--   frames, offsets  the duplicates: position in the segment and earliest offset; null if none
--   above, below     hashes next to the range, about p_page offsets each; a range that is not
--                    trusted counts as an empty one at the end of the partition
--   tip, tip_at      offset and timestamp at which `above` ends
--   deferred         with p_defer: nothing was compared, because the broker does it faster from
--                    the returned hashes, or because a long comparison would delay the flush
CREATE OR REPLACE FUNCTION queen._check_duplicates(
    p_pid uuid, p_last bigint, p_newest_at timestamptz, p_lowest bigint, p_since timestamptz,
    p_hashes bytea, p_from bigint, p_upto bigint, p_at timestamptz, p_suspects int8multirange,
    p_page integer, p_defer boolean,
    OUT frames integer[], OUT offsets bigint[], OUT probed bigint, OUT deferred boolean,
    OUT trusted boolean, OUT tip bigint, OUT tip_at timestamptz, OUT above bytea, OUT below bytea)
LANGUAGE plpgsql AS $$
DECLARE
    -- Comparing this many offsets costs about as much as another round trip.
    c_worth_deferring CONSTANT integer := 1024;
    -- Fewer offsets are compared again instead of indexed, so that inserts come in batches.
    c_worth_indexing CONSTANT integer := queen._dedup_page() / 512;
    -- What may have collected since the previous append, if the index keeps up.
    c_recent  CONSTANT integer := 2 * (c_worth_indexing + octet_length(p_hashes) / 16);
    v_full    boolean := coalesce(lower_inf(p_suspects), false);
    v_below   int8range;
    v_index   record;
    v_compare int8multirange := int8multirange();  -- below the range, in the window, and not indexed
    v_range   int8range;
    v_unknown bigint := 0;             -- how much of it the cache will not take
    v_oldest  int8range;               -- the first range of that
BEGIN
    p_suspects := p_suspects * '{[0,)}';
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
        FROM queen._hash_rows_from(p_pid, p_upto + 1, p_upto + p_page) t;
    END IF;
    p_suspects := coalesce(p_suspects, '{}');
    probed := 0;
    IF p_lowest <= p_from THEN
        v_below := int8range(p_lowest, p_from + 1);
        SELECT * INTO v_index FROM queen._search_dedup_index(p_pid, p_hashes, v_below, p_since);
        p_suspects := p_suspects + v_index.suspects;
        FOR v_range IN SELECT unnest(int8multirange(v_below) - v_index.indexed) LOOP
            v_range := queen._within_window(p_pid, v_range, p_since);
            CONTINUE WHEN isempty(v_range);
            v_compare := v_compare + int8multirange(v_range);
            probed := probed + upper(v_range) - lower(v_range);
            IF p_page > 0 AND NOT v_full AND upper(v_range) > p_from THEN
                SELECT string_agg(s.hashes, '' ORDER BY s.first) INTO below
                FROM queen._hash_slices(p_pid, greatest(lower(v_range), p_from + 1 - p_page), p_from) s;
            ELSIF p_page > 0 THEN
                v_unknown := v_unknown + upper(v_range) - lower(v_range);
                v_oldest := coalesce(v_oldest, v_range);
            END IF;
        END LOOP;
    END IF;
    deferred := p_defer AND (tip < p_last OR v_unknown > c_recent + p_page / 16
                             OR coalesce(octet_length(below) / 16, 0)
                                >= least(p_page, c_worth_deferring));
    IF deferred THEN
        probed := NULL;
        RETURN;
    END IF;
    IF v_unknown > c_worth_indexing THEN
        PERFORM queen._extend_dedup_index(
            p_pid, lower(v_oldest), least(upper(v_oldest), lower(v_oldest) + c_recent + p_page) - 1,
            p_since);
    END IF;

    p_upto := greatest(p_upto, p_lowest - 1);
    probed := probed + (p_last - p_upto);
    -- A window function pairs messages with matches, since the pinned plans have no hash join.
    SELECT array_agg(m.frame ORDER BY m.frame), array_agg(m.pos ORDER BY m.frame)
    INTO frames, offsets
    FROM (WITH found AS (
              SELECT f.hash, f.pos, NULL::integer AS frame
              FROM queen._find_hashes(
                  p_pid, p_hashes,
                  p_suspects + v_compare + int8multirange(int8range(p_upto + 1, p_last + 1)),
                  p_since) f)
          SELECT b.frame, min(b.pos) OVER (PARTITION BY b.hash) AS pos
          FROM (TABLE found
                UNION ALL
                SELECT n.h, NULL, n.idx FROM queen.log_unnest_hashes(p_hashes) n
                WHERE EXISTS (TABLE found)) b) m
    WHERE m.frame IS NOT NULL AND m.pos IS NOT NULL;
END $$;
