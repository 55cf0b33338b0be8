-- The acks of a transaction. The ack arrays are parallel, with one element for each message.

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

-- Locks the tenant's cursors in order, before any of them is changed. Each is looked up on its own,
-- because a join that was planned while the tables were small would read them whole.
CREATE OR REPLACE FUNCTION queen._lock_ack_cursors(p_tenant uuid, p_pids uuid[], p_groups text[])
RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_ack record;
BEGIN
    FOR v_ack IN SELECT DISTINCT a.pid, a.grp FROM unnest(p_pids, p_groups) AS a (pid, grp)
                 ORDER BY 1, 2 LOOP
        PERFORM FROM queen.log_consumers c
        WHERE c.partition_id = v_ack.pid AND c.consumer_group = v_ack.grp
          AND p_tenant = (SELECT n.tenant_id FROM queen._partition_names(v_ack.pid) n)
        FOR UPDATE OF c;
    END LOOP;
END $$;

-- Returns the lease of each ack, and checks the required leases.
--
-- An ack without a lease of its own takes that of its cursor or message, which must be one that the
-- transaction names. If the transaction names none, the ack has none. A required lease must be live,
-- unless an ack uses it for a message that was completed under it by the ack of a later one.
CREATE OR REPLACE FUNCTION queen._ack_leases(
    p_tenant uuid, p_pids uuid[], p_groups text[], p_workers text[], p_required text[],
    p_hashes bytea[], p_offsets bigint[])
RETURNS text[]
LANGUAGE plpgsql AS $$
DECLARE
    v_named    text[] := array_remove(array_remove(p_workers, ''), NULL) || p_required;
    v_now      timestamptz := queen._clock();
    v_workers  text[];
    v_valid    text[];
    v_rejected jsonb;
    v_lost     text[];
BEGIN
    SELECT array_agg(coalesce(w.worker, '') ORDER BY a.n),
           array_agg(c.holder) || array_agg(nullif(c.implied_lease, '')) FILTER (WHERE w.worker = c.implied_lease),
           jsonb_agg(jsonb_build_object('n', a.n - 1, 'error', 'invalid or expired lease') ORDER BY a.n)
               FILTER (WHERE w.worker IS NULL AND cardinality(v_named) > 0 AND c.found)
    INTO v_workers, v_valid, v_rejected
    FROM unnest(p_pids, p_groups, p_workers, p_hashes, p_offsets)
         WITH ORDINALITY AS a (pid, grp, worker, hash, pos, n)
    LEFT JOIN LATERAL (SELECT true AS found, k.implied_lease, k.unfinished,
                              CASE WHEN k.lease_expires_at > v_now THEN k.worker_id END AS holder
                       FROM queen.log_consumers k
                       WHERE k.partition_id = a.pid AND k.consumer_group = a.grp
                       OFFSET 0) c ON true
    CROSS JOIN LATERAL (SELECT CASE
        WHEN a.worker <> '' THEN a.worker
        WHEN c.unfinished IS NOT NULL AND a.pos >= 0 THEN (
            SELECT d.lease FROM queen._deliveries(a.pid, a.grp, a.pos, a.pos) d WHERE d.lease = ANY (v_named))
        WHEN c.unfinished IS NOT NULL THEN (
            SELECT d.lease FROM (SELECT * FROM queen.log_deliveries d
                                 WHERE d.lease = ANY (v_named) AND d.hash = a.hash OFFSET 0) d
            WHERE d.partition_id = a.pid AND d.consumer_group = a.grp LIMIT 1)
        WHEN c.holder = ANY (v_named) THEN c.holder
        WHEN c.implied_lease = ANY (v_named) THEN c.implied_lease END AS worker) w;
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

-- The elements of p_items whose outcome is p_outcome.
CREATE OR REPLACE FUNCTION queen._pick(p_items integer[], p_outcomes text[], p_outcome text)
RETURNS integer[]
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF p_outcome = ANY (p_outcomes) THEN
        RETURN ARRAY(SELECT p_items[n] FROM unnest(array_positions(p_outcomes, p_outcome)) n);
    END IF;
    RETURN '{}';
END $$;

-- Applies the acks of each partition, group and lease together, and returns one result for each such
-- set. Rolls the transaction back unless every ack takes effect.
CREATE OR REPLACE FUNCTION queen._apply_acks(
    p_tenant uuid, p_pids uuid[], p_groups text[], p_workers text[], p_hashes bytea[],
    p_offsets bigint[], p_statuses text[], p_errors text[], p_messages queen.failed_message[],
    p_final boolean, p_delays integer[])
RETURNS jsonb
LANGUAGE plpgsql AS $$
DECLARE
    v_set     record;
    v_ack     record;
    v_results jsonb[] := '{}';
    v_wanted  jsonb[] := '{}';
BEGIN
    FOR v_set IN
        SELECT s.*, coalesce(m.messages, '{}') AS messages
        FROM (SELECT a.pid, a.grp, a.worker, array_agg(a.n::integer - 1 ORDER BY a.n) AS items,
                     array_agg(a.hash ORDER BY a.n) AS hashes,
                     array_agg(a.pos ORDER BY a.n) AS offsets,
                     array_agg(a.status ORDER BY a.n) AS statuses,
                     array_agg(a.error ORDER BY a.n) AS errors,
                     array_agg(a.delay ORDER BY a.n) AS delays
              FROM unnest(p_pids, p_groups, p_workers, p_hashes, p_offsets, p_statuses, p_errors, p_delays)
                   WITH ORDINALITY AS a (pid, grp, worker, hash, pos, status, error, delay, n)
              GROUP BY 1, 2, 3) s
        LEFT JOIN (SELECT m.partition_id, array_agg(m) AS messages FROM unnest(p_messages) m
                   GROUP BY 1) m ON m.partition_id = s.pid
        ORDER BY 1, 2, 3
    LOOP
        v_ack := queen._ack(p_tenant, v_set.pid, v_set.grp, v_set.worker, v_set.hashes, v_set.offsets,
                            v_set.statuses, v_set.errors, v_set.messages, p_final, true, v_set.delays);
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
        v_results := array_append(v_results, jsonb_build_object(
            'partitionId', v_set.pid, 'group', v_set.grp, 'queue', v_ack.queue,
            'partition', v_ack.partition, 'leaseReleased', v_ack.released, 'freed', v_ack.freed,
            'covered', v_ack.covered, 'completed', v_ack.completed,
            'dropped', 'dropped' = ANY (v_ack.outcomes), 'items', v_set.items,
            'filed', queen._pick(v_set.items, v_ack.outcomes, 'filed'),
            'droppedItems', queen._pick(v_set.items, v_ack.outcomes, 'dropped'),
            'redeliveredItems', queen._pick(v_set.items, v_ack.outcomes, 'redelivered')));
    END LOOP;
    IF v_wanted <> '{}' THEN
        RAISE EXCEPTION 'QDLQ: % acks want dead letters', cardinality(v_wanted)
            USING ERRCODE = 'QDLQ0', DETAIL = to_jsonb(v_wanted)::text;
    END IF;
    RETURN to_jsonb(v_results);
END $$;
