-- Sets of offsets, as values of int8multirange.

-- The offsets from p_first to p_last.
CREATE OR REPLACE FUNCTION queen._span(p_first bigint, p_last bigint) RETURNS int8multirange
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_first <= p_last THEN int8multirange(int8range(p_first, p_last + 1)) ELSE '{}' END
$$;

CREATE OR REPLACE FUNCTION queen._size(p_offsets int8multirange) RETURNS bigint
LANGUAGE plpgsql IMMUTABLE STRICT AS $$
BEGIN
    IF p_offsets @> range_merge(p_offsets) THEN
        RETURN coalesce(upper(p_offsets) - lower(p_offsets), 0);
    END IF;
    RETURN (SELECT sum(upper(r) - lower(r)) FROM (SELECT unnest(p_offsets) AS r) ranges);
END $$;

-- The set of some offsets.
CREATE OR REPLACE FUNCTION queen._set_of(p_offsets bigint[]) RETURNS int8multirange
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    RETURN (SELECT coalesce(range_agg(int8range(o, o + 1)), '{}') FROM unnest(p_offsets) o WHERE o IS NOT NULL);
END $$;

-- The p_count lowest offsets.
CREATE OR REPLACE FUNCTION queen._lowest(p_offsets int8multirange, p_count bigint) RETURNS int8multirange
LANGUAGE plpgsql IMMUTABLE STRICT AS $$
DECLARE
    v_end   bigint := least(lower(p_offsets) + p_count, upper(p_offsets));
    v_range int8range;
BEGIN
    IF v_end = upper(p_offsets) OR p_offsets @> int8range(lower(p_offsets), v_end) THEN
        RETURN p_offsets * int8multirange(int8range(NULL, v_end));
    END IF;
    FOR v_range IN SELECT unnest(p_offsets) LOOP
        v_end := lower(v_range) + p_count;
        p_count := v_end - upper(v_range);
        EXIT WHEN p_count <= 0;
    END LOOP;
    RETURN p_offsets * int8multirange(int8range(NULL, v_end));
END $$;

-- The offsets from p_first on.
CREATE OR REPLACE FUNCTION queen._from(p_offsets int8multirange, p_first bigint) RETURNS int8multirange
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN upper(p_offsets) <= p_first THEN '{}'
                WHEN lower(p_offsets) >= p_first THEN p_offsets
                ELSE p_offsets * int8multirange(int8range(p_first, NULL)) END
$$;

-- Each offset as a row. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._each(p_offsets int8multirange) RETURNS TABLE (pos bigint)
LANGUAGE sql IMMUTABLE AS $$
    SELECT generate_series(lower(r), upper(r) - 1) FROM unnest(p_offsets) r
$$;

-- Some offsets as one range, if their gaps are so small that one index scan costs less than a scan for each range. A
-- range takes about 20 bytes, so that applies up to about five offsets for each.
CREATE OR REPLACE FUNCTION queen._without_small_gaps(p_offsets int8multirange) RETURNS int8multirange
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN upper(p_offsets) - lower(p_offsets) < pg_column_size(p_offsets) / 4
                THEN int8multirange(range_merge(p_offsets)) ELSE p_offsets END
$$;
