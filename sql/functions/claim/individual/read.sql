-- The read stage.

-- Cuts the planned runs at the ends of segments, and leaves out the new messages that the queue's delay holds back.
--
-- With o_missing, the first message of a run is missing, because retention has removed its segment
-- or it is meant for another group.
CREATE OR REPLACE FUNCTION queen._read_parts(
    q queen.queues, r queen.claim_round_v2, p_runs queen.planned_run[],
    OUT o_parts queen.segment_part[], OUT o_missing boolean)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_due       timestamptz := queen._older(r.at, q.delayed_processing);
    v_unchecked boolean;
BEGIN
    IF p_runs IS NULL THEN
        RETURN;
    END IF;
    SELECT array_agg(ROW(
               p.key, p.partition_id, p.shared, p.run,
               /* offsets */ p.offsets * int8multirange(int8range(g.base_offset, g.end_offset + 1)), g.base_offset,
               /* frames */ g.end_offset - g.base_offset + 1, /* bytes */ queen._uncompressed_size(g.blob),
               g.created_at, g.distinct_since, /* repeats */ false)::queen.segment_part)
               FILTER (WHERE g.created_at <= v_due OR (p.run).last_offset IS NOT NULL),
           count(*) FILTER (WHERE g.base_offset <= lower(p.offsets)) < cardinality(p_runs),
           min(g.created_at) FILTER (WHERE p.quota > 1)
               < max(coalesce(g.distinct_since, 'infinity')) FILTER (WHERE p.quota > 1)
    INTO o_parts, o_missing, v_unchecked
    FROM unnest(p_runs) p, LATERAL (SELECT * FROM queen._segments_of(p.partition_id, r.consumer_group, p.offsets)
                                    OFFSET 0) g;
    IF v_unchecked AND NOT o_missing AND o_parts IS NOT NULL THEN
        o_parts := queen._cut_at_repeats(o_parts);
    END IF;
END $$;

-- Starts a new part at each message whose transaction id also occurs earlier in its key. It reads the ids only where
-- deduplication has not shown them to differ; see _batch.
CREATE OR REPLACE FUNCTION queen._cut_at_repeats(p_parts queen.segment_part[]) RETURNS queen.segment_part[]
LANGUAGE plpgsql STABLE SET enable_sort = on AS $$
DECLARE
    v_parts queen.segment_part[];
    v_part  queen.segment_part;
    v_cuts  bigint[];
    v_of    bigint[];  -- the part of each cut
    v_next  integer := 1;
    v_rest  int8multirange;
BEGIN
    SELECT array_agg(m.n ORDER BY m.n, m.pos), array_agg(m.pos ORDER BY m.n, m.pos) INTO v_of, v_cuts
    FROM (SELECT p.n, h.pos, row_number() OVER (PARTITION BY p.key, h.hash ORDER BY p.n, h.pos) AS occurrence
          FROM (SELECT p.ordinality AS n, p.key, p.partition_id, p.offsets,
                       sum(upper(p.offsets) - lower(p.offsets)) OVER k > 1
                       AND min(p.created_at) OVER k < max(coalesce(p.distinct_since, 'infinity')) OVER k AS unchecked
                FROM unnest(p_parts) WITH ORDINALITY p WINDOW k AS (PARTITION BY p.key)) p,
               queen._hashes_between(p.partition_id, lower(p.offsets), upper(p.offsets) - 1) h
          WHERE p.unchecked AND p.offsets @> h.pos) m
    WHERE m.occurrence > 1;
    IF v_cuts IS NULL THEN
        RETURN p_parts;
    END IF;
    FOR i IN 1..cardinality(p_parts) LOOP
        v_part := p_parts[i];
        WHILE v_of[v_next] = i LOOP
            v_rest := queen._from(v_part.offsets, v_cuts[v_next]);
            v_part.offsets := v_part.offsets - v_rest;
            v_parts := array_append(v_parts, v_part);
            v_part.offsets := v_rest;
            v_part.repeats := true;
            v_next := v_next + 1;
        END LOOP;
        v_parts := array_append(v_parts, v_part);
    END LOOP;
    RETURN v_parts;
END $$;
