-- The acks of a transaction.

-- The leases among p_leases that are not live in this tenant.
CREATE OR REPLACE FUNCTION queen._lost_leases(p_tenant uuid, p_leases text[])
RETURNS text[]
LANGUAGE sql STABLE AS $$
    SELECT ARRAY(SELECT DISTINCT l FROM unnest(p_leases) l
                 WHERE NOT EXISTS (SELECT FROM queen._leased_cursors(p_tenant, l, queen._clock()))
                 ORDER BY 1)
$$;

-- Rolls the transaction back if there are rejections: [{n, error}], with the position of the ack.
CREATE OR REPLACE FUNCTION queen._reject_acks(p_rejections jsonb) RETURNS void
LANGUAGE plpgsql STRICT AS $$
BEGIN
    RAISE EXCEPTION 'QTXN: % acks refused', jsonb_array_length(p_rejections)
        USING ERRCODE = 'QTXN0', DETAIL = p_rejections::text;
END $$;

-- Locks the tenant's cursors of the acks and the positions in order, before any of them is changed. Each is
-- looked up on its own, because a join that was planned while the tables were small would read them whole.
CREATE OR REPLACE FUNCTION queen._lock_transaction_cursors(
    p_tenant uuid, p_acks queen.ack_v2[], p_positions queen.position_change[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_key record;
BEGIN
    FOR v_key IN SELECT a.partition_id AS pid, a.consumer_group AS grp FROM unnest(p_acks) a
                 UNION
                 SELECT o.pid, o.grp FROM queen._position_ops(p_tenant, p_positions) o
                 ORDER BY 1, 2
    LOOP
        PERFORM FROM queen.log_consumers c
        WHERE c.partition_id = v_key.pid AND c.consumer_group = v_key.grp
          AND p_tenant = (SELECT n.tenant_id FROM queen._partition_names(v_key.pid) n)
        FOR UPDATE OF c;
    END LOOP;
END $$;

-- The lease among p_leases that holds the message of an ack, on a cursor with runs.
CREATE OR REPLACE FUNCTION queen._holding_lease(p_ack queen.ack_v2, p_leases text[]) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT l FROM (SELECT DISTINCT unnest(p_leases) l) n,
                          queen._runs_of(l, p_ack.partition_id, p_ack.consumer_group) r
            WHERE coalesce(r.offsets @> p_ack."offset", EXISTS (
                      SELECT FROM queen._find_hashes(p_ack.partition_id, p_ack.hash, r.offsets, '-infinity')))
            LIMIT 1);
END $$;

-- Returns the lease of each ack, and checks the required leases.
--
-- An ack without a lease of its own takes that of its cursor or message, which must be one that the
-- transaction names. If the transaction names none, the ack has none. A required lease must be live,
-- unless an ack uses it for a message that was completed under it by the ack of a later one.
CREATE OR REPLACE FUNCTION queen._ack_leases(p_tenant uuid, p_acks queen.ack_v2[], p_required text[])
RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_named    text[] := ARRAY(SELECT DISTINCT a.lease FROM unnest(p_acks) a WHERE a.lease <> '') || p_required;
    v_now      timestamptz := queen._clock();
    v_workers  text[];
    v_valid    text[];
    v_rejected jsonb;
    v_lost     text[];
BEGIN
    SELECT array_agg(coalesce(w.worker, '') ORDER BY a.n),
           array_agg(c.holder) || array_agg(w.worker) FILTER (WHERE CASE
               WHEN w.worker <> coalesce(c.holder, '') AND c.unfinished IS NULL
               THEN w.worker = queen._implying_lease(a.pid, a.grp, ARRAY[w.worker]) END),
           jsonb_agg(jsonb_build_object('n', a.n - 1, 'error', 'invalid or expired lease') ORDER BY a.n)
               FILTER (WHERE w.worker IS NULL AND cardinality(v_named) > 0 AND c.found)
    INTO v_workers, v_valid, v_rejected
    FROM (SELECT a.ordinality AS n, a.partition_id AS pid, a.consumer_group AS grp, a.lease AS worker
          FROM unnest(p_acks) WITH ORDINALITY a) a
    LEFT JOIN LATERAL (SELECT true AS found, k.unfinished,
                              CASE WHEN queen._is_leased(k, v_now) THEN k.worker_id END AS holder
                       FROM queen.log_consumers k
                       WHERE k.partition_id = a.pid AND k.consumer_group = a.grp
                       OFFSET 0) c ON true
    CROSS JOIN LATERAL (SELECT CASE
        WHEN a.worker <> '' THEN a.worker
        WHEN c.unfinished IS NOT NULL THEN queen._holding_lease(p_acks[a.n], v_named)
        WHEN c.holder = ANY (v_named) THEN c.holder
        WHEN cardinality(v_named) > 0 THEN queen._implying_lease(a.pid, a.grp, v_named) END AS worker OFFSET 0) w;
    PERFORM queen._reject_acks(v_rejected);

    -- The cursor of any other required lease is not locked: a lease can end at any moment anyway.
    v_lost := ARRAY(SELECT unnest(p_required) EXCEPT SELECT unnest(v_valid));
    IF v_lost <> '{}' THEN
        v_lost := queen._lost_leases(p_tenant, v_lost);
    END IF;
    IF v_lost <> '{}' THEN
        RAISE EXCEPTION 'QTXN: % required leases are not live', cardinality(v_lost)
            USING ERRCODE = 'QTXN0', DETAIL = (
                SELECT jsonb_agg(jsonb_build_object('lease', l)) FROM unnest(v_lost) l)::text;
    END IF;
    RETURN v_workers;
END $$;

-- Applies the acks of each partition, group and lease together. p_leases are those of _ack_leases. Rolls the
-- transaction back unless every ack takes effect.
CREATE OR REPLACE FUNCTION queen._apply_acks(
    p_tenant uuid, p_acks queen.ack_v2[], p_leases text[], p_messages queen.failed_message[], p_final boolean)
RETURNS queen.applied_acks[]
LANGUAGE plpgsql AS $$
DECLARE
    v_set     record;
    v_ack     queen.ack_result;
    v_results queen.applied_acks[] := '{}';
    v_wanted  jsonb[] := '{}';
    v_item    queen.ack_v2;
BEGIN
    FOR i IN 1..coalesce(cardinality(p_acks), 0) LOOP
        v_item := p_acks[i];
        v_item.n := 1;
        v_item.tenant := p_tenant;
        v_item.lease := p_leases[i];
        p_acks[i] := v_item;
    END LOOP;
    FOR v_set IN
        SELECT s.*, coalesce(m.messages, '{}') AS messages
        FROM (SELECT a.partition_id AS pid, a.consumer_group AS grp, p_leases[a.ordinality] AS lease,
                     array_agg(a.ordinality::integer - 1 ORDER BY a.ordinality) AS items,
                     array_agg(p_acks[a.ordinality] ORDER BY a.ordinality) AS acks
              FROM unnest(p_acks) WITH ORDINALITY a GROUP BY 1, 2, 3) s
        LEFT JOIN (SELECT m.partition_id, array_agg(m) AS messages FROM unnest(p_messages) m
                   GROUP BY 1) m ON m.partition_id = s.pid
        ORDER BY 1, 2, 3
    LOOP
        SELECT * INTO v_ack FROM queen._ack(v_set.acks, v_set.messages, p_final, true);
        IF v_ack.error IS NOT NULL OR NOT v_ack.outcomes <@ '{applied,filed,dropped,redelivered}' THEN
            PERFORM queen._reject_acks(jsonb_agg(jsonb_build_object('n', i.n, 'error', coalesce(
                        v_ack.error, CASE WHEN v_ack.repeated THEN 'invalid or expired lease'
                                          WHEN i.outcome = 'rejected' THEN 'dlq'
                                          ELSE i.outcome END)) ORDER BY i.n))
            FROM unnest(v_set.items, v_ack.outcomes) AS i (n, outcome)
            WHERE v_ack.error IS NOT NULL
               OR i.outcome NOT IN ('applied', 'filed', 'dropped', 'redelivered');
        END IF;
        IF v_ack.wanted IS NOT NULL THEN
            v_wanted := array_append(v_wanted, jsonb_build_object('partitionId', v_set.pid,
                                                                  'offsets', v_ack.wanted));
        END IF;
        v_results := array_append(v_results, ROW(v_set.pid, v_set.grp, v_set.items, v_ack)::queen.applied_acks);
    END LOOP;
    IF v_wanted <> '{}' THEN
        RAISE EXCEPTION 'QDLQ: % acks want dead letters', cardinality(v_wanted)
            USING ERRCODE = 'QDLQ0', DETAIL = to_jsonb(v_wanted)::text;
    END IF;
    RETURN v_results;
END $$;
