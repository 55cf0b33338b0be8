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

-- How many offsets' hashes one append returns in each direction, shared among its segments: 2 MiB.
-- Tests replace this function.
CREATE OR REPLACE FUNCTION queen._dedup_page() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 131072 $$;

-- The messages of a segment whose hash occurs among p_offsets since p_since: each one's position in the
-- segment, and the earliest such offset. Both are null if there are none.
CREATE OR REPLACE FUNCTION queen._repeated_frames(
    p_pid uuid, p_hashes bytea, p_offsets int8multirange, p_since timestamptz,
    OUT frames integer[], OUT offsets bigint[])
LANGUAGE plpgsql STABLE AS $$
BEGIN
    -- A window function pairs messages with matches, since the pinned plans have no hash join.
    SELECT array_agg(m.frame ORDER BY m.frame), array_agg(m.pos ORDER BY m.frame)
    INTO frames, offsets
    FROM (WITH found AS (
              SELECT f.hash, f.pos, NULL::integer AS frame
              FROM queen._find_hashes(p_pid, p_hashes, p_offsets, p_since) f)
          SELECT b.frame, min(b.pos) OVER (PARTITION BY b.hash) AS pos
          FROM (TABLE found
                UNION ALL
                SELECT n.h, NULL, n.idx FROM queen.log_unnest_hashes(p_hashes) n
                WHERE EXISTS (TABLE found)) b) m
    WHERE m.frame IS NOT NULL AND m.pos IS NOT NULL;
END $$;

-- Examines the offsets p_offsets of a window, which lie below the verified range. With p_fill, the broker's
-- cache takes the p_page newest of them.
--
--   compare  the offsets that may match: the suspects of the dedup index, and all that it lacks
--   probed   how many it lacks
--   unknown  how many of those the cache will not take, and `oldest` the first range of them
CREATE OR REPLACE FUNCTION queen._below_range(
    p_pid uuid, p_hashes bytea, p_offsets int8range, p_since timestamptz, p_page integer, p_fill boolean,
    OUT compare int8multirange, OUT probed bigint, OUT below bytea, OUT unknown bigint, OUT oldest int8range)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_indexed int8multirange;
    v_range   int8range;
BEGIN
    probed := 0;
    unknown := 0;
    compare := '{}';
    IF isempty(p_offsets) THEN
        RETURN;
    END IF;
    SELECT * INTO v_indexed, compare FROM queen._search_dedup_index(p_pid, p_hashes, p_offsets, p_since);
    FOR v_range IN SELECT unnest(int8multirange(p_offsets) - v_indexed) LOOP
        v_range := queen._within_window(p_pid, v_range, p_since);
        CONTINUE WHEN isempty(v_range);
        compare := compare + int8multirange(v_range);
        probed := probed + upper(v_range) - lower(v_range);
        IF p_page > 0 AND p_fill AND upper(v_range) = upper(p_offsets) THEN
            SELECT string_agg(s.hashes, '' ORDER BY s.first) INTO below
            FROM queen._hash_slices(p_pid, greatest(lower(v_range), upper(v_range) - p_page), upper(v_range) - 1) s;
        ELSIF p_page > 0 THEN
            unknown := unknown + upper(v_range) - lower(v_range);
            oldest := coalesce(oldest, v_range);
        END IF;
    END LOOP;
END $$;

-- Checks one segment against its queue's window, and completes p_result. That comes with the partition's last
-- offset and timestamp as tip and tip_at. The caller holds the partition's row lock. Offsets below p_lowest are
-- not compared.
--
-- The verified range is trusted if it applies, and the row that holds its end still has its timestamp. Suspects
-- that include the negative offsets, '{(,0)}', mean that the broker's cache is full.
--
--   frames, offsets  those of _repeated_frames
--   above, below     hashes next to the range, about p_page offsets each; a range that is not
--                    trusted counts as an empty one at the end of the partition
--   tip, tip_at      offset and timestamp at which `above` ends
--
-- With p_defer the status may be `deferred`: nothing was compared, because the broker does it faster from the
-- returned hashes, or because a long comparison would delay the flush.
CREATE OR REPLACE FUNCTION queen._check_duplicates(
    INOUT p_result queen.append_result, p_segment queen.segment_v2, p_lowest bigint, p_page integer, p_defer boolean)
LANGUAGE plpgsql AS $$
DECLARE
    -- Comparing this many offsets costs about as much as another round trip.
    c_worth_deferring CONSTANT integer := 1024;
    -- Fewer offsets are compared again instead of indexed, so that inserts come in batches.
    c_worth_indexing CONSTANT integer := queen._dedup_page() / 512;
    -- What may have collected since the previous append, if the index keeps up.
    c_recent   CONSTANT integer := 2 * (c_worth_indexing + octet_length(p_segment.hashes) / 16);
    v_pid      uuid := p_result.partition_id;
    v_last     bigint := p_result.tip;
    v_since    timestamptz := p_result.created_at - make_interval(secs => p_result.dedup_window);
    v_from     bigint := p_segment.range_from;
    v_upto     bigint := CASE WHEN queen._range_applies(p_segment, v_pid) THEN p_segment.range_upto END;
    v_suspects int8multirange := coalesce(nullif(p_segment.suspects, '')::int8multirange, '{}');
    v_full     boolean := lower_inf(v_suspects);
    v_below    record;
    v_repeated record;
BEGIN
    p_result.trusted := coalesce(v_from <= v_upto AND v_upto = v_last AND p_segment.range_at = p_result.tip_at, false);
    IF v_from <= v_upto AND v_upto < v_last THEN
        p_result.trusted := EXISTS (SELECT FROM queen._hash_row(v_pid, v_upto) h
                                    WHERE h.created_at = p_segment.range_at);
    END IF;
    IF NOT p_result.trusted THEN
        v_from := v_last;
        v_upto := v_last;
        v_suspects := '{}';
    END IF;
    IF p_page > 0 AND v_upto < v_last THEN
        SELECT string_agg(t.hashes, '' ORDER BY t.base_offset), coalesce(max(t.end_offset), v_last),
               coalesce(max(t.created_at), p_result.tip_at)
        INTO p_result.above, p_result.tip, p_result.tip_at
        FROM queen._hash_rows_from(v_pid, v_upto + 1, v_upto + p_page) t;
    END IF;
    v_below := queen._below_range(v_pid, p_segment.hashes, int8range(least(p_lowest, v_from + 1), v_from + 1),
                                  v_since, p_page, NOT v_full);
    p_result.below := v_below.below;
    IF p_defer AND (p_result.tip < v_last OR v_below.unknown > c_recent + p_page / 16
                    OR coalesce(octet_length(v_below.below) / 16, 0) >= least(p_page, c_worth_deferring)) THEN
        p_result.status := 'deferred';
        RETURN;
    END IF;
    IF v_below.unknown > c_worth_indexing THEN
        PERFORM queen._extend_dedup_index(
            v_pid, lower(v_below.oldest), least(upper(v_below.oldest), lower(v_below.oldest) + c_recent + p_page) - 1,
            v_since);
    END IF;

    v_upto := greatest(v_upto, p_lowest - 1);
    v_repeated := queen._repeated_frames(
        v_pid, p_segment.hashes, v_suspects * '{[0,)}' + v_below.compare + queen._span(v_upto + 1, v_last), v_since);
    p_result.probed := v_below.probed + v_last - v_upto;
    p_result.frames := v_repeated.frames;
    p_result.offsets := v_repeated.offsets;
    p_result.status := CASE WHEN v_repeated.frames IS NULL THEN 'queued' ELSE 'duplicate' END;
END $$;
