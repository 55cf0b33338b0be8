-- The fill stage. It reads and writes no table.

-- The kind of the next claim of a stored run.
CREATE OR REPLACE FUNCTION queen._claim_kind(r queen.log_runs, q queen.queues, p_pop queen.pop_v2) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_limit    integer := queen._delivery_limit(q, p_pop);
    v_expiries integer := coalesce(r.expiries, 0) + (r.state = 'leased')::integer;
    v_counted  integer := queen._counted_deliveries(q, r.attempts - r.excused, v_expiries);
BEGIN
    RETURN CASE WHEN v_limit BETWEEN 1 AND v_counted THEN 'exhausted'
                WHEN v_counted + 1 = v_limit AND v_expiries > 0 THEN 'last'
                WHEN r.interrupted THEN 'interrupted' ELSE 'delivered' END;
END $$;

-- Fills the pops that visit each key one after the other, and returns a claim for each pop and run. o_taken has the
-- messages of each visit. It subtracts the claims from the pops and from the round's totals.
--
-- A part that `repeats` goes to the next pop. A pop's messages therefore have distinct transaction ids, and an ack by
-- id names one message.
CREATE OR REPLACE FUNCTION queen._fill_pops(
    q queen.queues, p_parts queen.segment_part[], INOUT r queen.claim_round_v2, INOUT p_pops queen.pop_v2[],
    OUT o_claims queen.granted[], OUT o_taken integer[])
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_part    queen.segment_part;
    v_key     integer;
    v_visit   integer;  -- 0 before the key's first, and null after its last
    v_n       integer;
    v_pop     queen.pop_v2;
    v_takes   integer;  -- what the pop still takes from this key
    v_segment bigint;   -- of the key's previous messages
    v_kind    text;
    v_left    integer;
    v_count   integer;
    v_cost    bigint;   -- the bytes that the part adds to the pop
    v_offsets int8multirange;
    v_claim   queen.granted;
BEGIN
    FOREACH v_part IN ARRAY coalesce(p_parts, '{}') LOOP
        IF v_part.key IS DISTINCT FROM v_key THEN
            v_key := v_part.key;
            v_visit := 0;
            v_segment := NULL;
        END IF;
        v_kind := 'delivered';
        IF v_part.run IS DISTINCT FROM NULL THEN
            v_kind := queen._claim_kind(v_part.run, q, p_pops[r.visitors[1]]);
        END IF;
        v_left := queen._size(v_part.offsets);
        WHILE least(v_left, r.allowed) > 0 AND v_visit IS NOT NULL LOOP
            v_cost := CASE WHEN v_part.base_offset = v_segment THEN 0 ELSE v_part.bytes END;
            IF v_visit = 0                           -- no pop has visited the key yet
               OR v_takes = 0                        -- the pop has its messages
               OR v_cost > greatest(v_pop.bytes, 0)  -- the segment is too large for it
               OR v_kind = 'last'                    -- the message needs a pop to itself
               OR v_part.repeats                     -- the pop has a message with this id
            THEN
                -- Go on to the key's next visitor. An ordered key serves only its first.
                v_visit := CASE WHEN r.bytes_left > 0 AND (v_visit = 0 OR v_part.shared)
                                THEN array_position(r.keys, v_key, v_visit + 1) END;
                EXIT WHEN v_visit IS NULL;
                v_n := r.visitors[v_visit];
                v_pop := p_pops[v_n];
                v_takes := 0;
                IF v_n = ANY (r.started) THEN
                    CONTINUE WHEN v_kind = 'last' OR least(v_pop.messages, v_pop.bytes) <= 0;
                ELSE
                    r.started := array_append(r.started, v_n);
                END IF;
                v_cost := v_part.bytes;
                -- Of a segment that is too large, the pop takes a share, as in _batch.
                v_takes := greatest(least(v_pop.messages, CASE WHEN v_kind = 'last' THEN 1 WHEN v_cost > v_pop.bytes
                                                               THEN v_part.frames * v_pop.bytes / v_cost END), 1);
                IF v_kind = 'last' OR v_pop.partitions = 1 THEN
                    v_pop.messages := 0;  -- it takes nothing from later keys
                END IF;
                v_pop.partitions := v_pop.partitions - 1;
            END IF;

            v_count := least(v_left, v_takes, r.allowed);
            v_offsets := v_part.offsets;
            IF v_count < v_left THEN
                v_offsets := queen._lowest(v_offsets, v_count);
                v_part.offsets := v_part.offsets - v_offsets;
            END IF;
            -- Extend the pop's previous claim if that is from the same run.
            IF o_taken[v_visit] > 0 AND v_claim.priority = coalesce((v_part.run).priority, 0)
               AND v_claim.run IS NOT DISTINCT FROM (v_part.run).last_offset THEN
                v_claim.offsets := v_claim.offsets + v_offsets;
                v_claim.batch_end := upper(v_offsets) - 1;
                v_claim.messages := v_claim.messages + v_count;
                o_claims[cardinality(o_claims)] := v_claim;
            ELSE
                v_claim := queen._run_claim(
                    v_n, r.places[v_visit], v_part.partition_id, v_kind,
                    queen._lease_seconds(v_pop.lease_seconds, q.lease_time), v_offsets, v_count,
                    v_part.base_offset + ((v_part.base_offset = v_segment) IS TRUE)::integer, v_part.run);
                o_claims := array_append(o_claims, v_claim);
            END IF;
            o_taken[v_visit] := coalesce(o_taken[v_visit], 0) + v_count;
            v_segment := v_part.base_offset;
            v_left := v_left - v_count;
            v_takes := v_takes - v_count;
            v_pop.messages := v_pop.messages - v_count;
            v_pop.bytes := v_pop.bytes - v_cost;
            p_pops[v_n] := v_pop;
            r.allowed := r.allowed - v_count;
            r.bytes_left := r.bytes_left - v_cost;
        END LOOP;
    END LOOP;
END $$;
