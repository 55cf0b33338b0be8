-- Keeps auto-ack from consuming a message that the broker cannot decrypt. SQL cannot read a segment, so an auto-ack pop
-- gets a lease if its queue may hold encrypted messages. The broker completes those that it has decrypted.
--
-- A broker passes p_confirms to a scan, and p_general to consume, whenever a pop has auto-ack. Without them, those skip
-- this work.

-- Turns off auto-ack in the pops that need a lease, and returns their positions, or null if there are none.
CREATE OR REPLACE FUNCTION queen._lease_ciphertext(
    INOUT p_pops queen.pop_v2[], p_candidates queen.candidate[], OUT o_leased integer[])
LANGUAGE plpgsql AS $$
DECLARE
    v_pop queen.pop_v2;
BEGIN
    FOR i IN 1..cardinality(p_pops) LOOP
        v_pop := p_pops[i];
        CONTINUE WHEN NOT v_pop.auto_ack;
        PERFORM FROM queen.queues q
        WHERE q.tenant_id = v_pop.tenant AND q.name = (p_candidates[v_pop.first_candidate]).queue AND q.has_ciphertext;
        IF FOUND THEN
            v_pop.auto_ack := false;
            p_pops[i] := v_pop;
            o_leased := o_leased || i;
        END IF;
    END LOOP;
END $$;

-- Gives the claims of the pops at the positions p_leased the kind `unconfirmed`.
CREATE OR REPLACE FUNCTION queen._unconfirmed(INOUT p_result queen.pop_result, p_leased integer[])
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_claims queen.granted[] := p_result.claims;
    v_claim  queen.granted;
BEGIN
    FOR i IN 1..coalesce(cardinality(v_claims), 0) LOOP
        v_claim := v_claims[i];
        IF v_claim.pop = ANY (p_leased) AND v_claim.kind <> 'exhausted' THEN
            v_claim.kind := 'unconfirmed';
            v_claims[i] := v_claim;
        END IF;
    END LOOP;
    p_result.claims := v_claims;
END $$;
