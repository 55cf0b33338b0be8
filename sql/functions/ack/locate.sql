-- Finds messages by transaction id, in either ack mode.

-- How far from the cursor an id is searched for: the size of the largest batch.
CREATE OR REPLACE FUNCTION queen._ack_reach() RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT 10000 $$;

-- Fills in the offsets that are null by searching for their hashes from p_first to p_last. A hash that
-- is given several times takes its occurrences in ascending order, and the last one for the rest.
CREATE OR REPLACE FUNCTION queen._locate(
    p_pid uuid, p_hashes bytea[], p_offsets bigint[], p_first bigint, p_last bigint)
RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_wanted bytea;
    v_found  record;
BEGIN
    IF (p_first <= p_last) IS NOT TRUE OR array_position(p_offsets, NULL) IS NULL THEN
        RETURN p_offsets;
    END IF;
    SELECT string_agg(u.hash, '') INTO v_wanted
    FROM unnest(p_hashes, p_offsets) AS u (hash, pos)
    WHERE u.pos IS NULL AND octet_length(u.hash) = 16;
    IF v_wanted IS NULL THEN
        RETURN p_offsets;
    END IF;
    -- Grouping pairs the hashes with their offsets; a join could be planned as a nested loop.
    FOR v_found IN
        SELECT w.n, g.positions[least(w.rank, cardinality(g.positions))] AS pos
        FROM (SELECT array_agg(b.n ORDER BY b.n) FILTER (WHERE b.n IS NOT NULL) AS items,
                     array_agg(b.pos ORDER BY b.pos) FILTER (WHERE b.pos IS NOT NULL) AS positions
              FROM (SELECT u.hash, u.n, u.pos
                    FROM unnest(p_hashes, p_offsets) WITH ORDINALITY AS u (hash, pos, n)
                    WHERE u.pos IS NULL
                    UNION ALL
                    SELECT f.hash, NULL, f.pos
                    FROM queen._find_hashes(p_pid, v_wanted,
                                            int8multirange(int8range(p_first, p_last, '[]')),
                                            '-infinity') f) b
              GROUP BY b.hash) g,
             unnest(g.items) WITH ORDINALITY AS w (n, rank)
        WHERE g.positions IS NOT NULL
    LOOP
        p_offsets[v_found.n] := v_found.pos;
    END LOOP;
    RETURN p_offsets;
END $$;

-- _locate among the messages up to p_last. It searches ranges of growing size, because a
-- resent ack usually names a recent message.
CREATE OR REPLACE FUNCTION queen._locate_before(p_pid uuid, p_last bigint, p_hashes bytea[], p_offsets bigint[])
RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_last  bigint := p_last;
    v_first bigint;
    v_floor bigint := greatest(v_last - queen._ack_reach() + 1, 0);
    v_size  bigint := 16;
BEGIN
    WHILE v_last >= v_floor AND array_position(p_offsets, NULL) IS NOT NULL LOOP
        v_first := greatest(v_last - v_size + 1, v_floor);
        p_offsets := queen._locate(p_pid, p_hashes, p_offsets, v_first, v_last);
        v_last := v_first - 1;
        v_size := v_size * 8;
    END LOOP;
    RETURN p_offsets;
END $$;
