-- Acknowledges messages that were delivered individually, and changes their leases.

-- The delay before the next delivery of a message that has failed p_failures times before. A growing
-- delay is up to a fifth shorter at random, so that messages that failed together come back apart.
CREATE OR REPLACE FUNCTION queen._retry_delay(p_queue queen.queues, p_failures integer) RETURNS interval
LANGUAGE sql VOLATILE AS $$
    SELECT interval '1 ms' * least(
        CASE WHEN p_queue.retry_backoff = 1 THEN coalesce(p_queue.retry_delay, 0)
             ELSE coalesce(p_queue.retry_delay, 1000) * exp(least(p_failures * ln(p_queue.retry_backoff), 30))
        END,
        coalesce(nullif(p_queue.retry_delay_max, 0), 2147483647))
        * CASE WHEN p_queue.retry_backoff = 1 THEN 1 ELSE 1 - random() / 5 END
$$;

-- The retry limit of a message at its p_attempts-th delivery. It has no retry left after its last
-- delivery, unless the next claim is to move it to a redrive queue.
CREATE OR REPLACE FUNCTION queen._retry_limit(p_queue queen.queues, p_attempts integer) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_queue.max_deliveries BETWEEN 1 AND p_attempts AND p_queue.redrive_queue = ''
                THEN 0 ELSE p_queue.retry_limit END
$$;

-- Fills in the offsets of acks that give only an id. The id names a message of the ack's lease or, without
-- a lease, the oldest unfinished message that has it. Otherwise the ack is late or was resent, and any
-- recent message with that id explains why it does not apply.
CREATE OR REPLACE FUNCTION queen._delivery_offsets(
    p_cursor queen.log_consumers, p_workers text[], p_hashes bytea[], p_offsets bigint[])
RETURNS bigint[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_pid   uuid := p_cursor.partition_id;
    v_group text := p_cursor.consumer_group;
    v_found record;
BEGIN
    p_offsets := ARRAY(
        SELECT coalesce(a.pos, (SELECT d."offset"
                                FROM (SELECT * FROM queen.log_deliveries d
                                      WHERE d.lease = a.worker AND d.hash = a.hash OFFSET 0) d
                                WHERE d.partition_id = v_pid AND d.consumer_group = v_group LIMIT 1))
        FROM unnest(p_workers, p_hashes, p_offsets) AS a (worker, hash, pos));
    IF array_position(p_offsets, NULL) IS NULL THEN
        RETURN p_offsets;
    END IF;
    IF '' = ANY (p_workers) THEN
        FOR v_found IN
            SELECT a.n, min(d."offset") AS pos
            FROM (SELECT * FROM unnest(p_workers, p_hashes, p_offsets) WITH ORDINALITY AS a (worker, hash, pos, n)
                  WHERE a.worker = '' AND a.pos IS NULL) a
            FULL JOIN queen._deliveries(v_pid, v_group, p_cursor.committed + 1, p_cursor.delivered_to) d
                ON d.hash = a.hash  -- a full join is never a nested loop
            GROUP BY a.n
        LOOP
            CONTINUE WHEN v_found.n IS NULL;
            p_offsets[v_found.n] := v_found.pos;
        END LOOP;
    END IF;
    p_cursor.committed := coalesce(p_cursor.delivered_to, p_cursor.committed);
    RETURN queen._locate_completed(p_cursor, p_hashes, p_offsets);
END $$;

-- Applies acks to one locked cursor, as if one after the other. They may come from different consumers:
-- each has its own lease, or '' for none. An ack changes only its own message. A lease ends at its
-- deadline or, on a shared cursor, when the message is delivered again.
--
-- Besides the statuses of _ack there is `extend`, which keeps the lease and moves its deadline. p_delays
-- are milliseconds from now: that deadline, or the delay after a nack. The outcomes are those of _ack;
-- `stale` means that the message was not delivered, and `lost` that the lease does not hold it. With
-- `wanted` set, nothing was changed.
CREATE OR REPLACE FUNCTION queen._ack_deliveries(
    p_cursor queen.log_consumers, p_queue queen.queues, p_workers text[], p_hashes bytea[],
    p_offsets bigint[], p_statuses text[], p_delays integer[], p_errors text[],
    p_messages queen.failed_message[], p_final boolean,
    OUT outcomes text[], OUT wanted bigint[], OUT filed bigint[], OUT cursor queen.log_consumers)
LANGUAGE plpgsql AS $$
DECLARE
    v_now       timestamptz := queen._clock();
    v_reached   bigint := coalesce(p_cursor.delivered_to, p_cursor.committed);
    v_available bigint[] := '{}';
    v_removed   bigint[] := '{}';
    v_kept      queen.log_deliveries[] := '{}';
    v_dropped   bigint[] := '{}';
    v_retries   integer[] := '{}';
    v_row       queen.log_deliveries;  -- the message of the current ack, as earlier acks left it
    v_changed   boolean := false;
    v_pos       bigint;
    v_ack       record;
    v_status    text;
    v_outcome   text;
BEGIN
    filed := '{}';
    cursor := p_cursor;
    outcomes := array_fill('unresolved'::text, ARRAY[cardinality(p_statuses)]);
    IF p_offsets IS NULL OR array_position(p_offsets, NULL) IS NOT NULL THEN
        p_offsets := queen._delivery_offsets(p_cursor, p_workers, p_hashes, p_offsets);
    END IF;
    IF cardinality(p_messages) > 0 THEN
        v_available := ARRAY(SELECT m."offset" FROM unnest(p_messages) m);
    END IF;
    FOR v_ack IN
        SELECT a.*, (SELECT d FROM queen.log_deliveries d
                     WHERE d.partition_id = p_cursor.partition_id
                       AND d.consumer_group = p_cursor.consumer_group AND d."offset" = a.pos) AS stored
        FROM unnest(p_offsets, p_workers, p_hashes, p_statuses, p_delays)
             WITH ORDINALITY AS a (pos, worker, hash, status, delay, n)
        WHERE a.pos >= 0
        ORDER BY a.pos, a.n
    LOOP
        IF v_ack.pos IS DISTINCT FROM v_pos THEN
            IF v_changed AND v_row.partition_id IS NOT NULL THEN
                v_kept := array_append(v_kept, v_row);
            END IF;
            v_pos := v_ack.pos;
            v_row := v_ack.stored;
            v_changed := false;
        END IF;
        v_status := v_ack.status;
        v_outcome := CASE
            WHEN v_pos > v_reached THEN 'stale'
            WHEN v_row IS NULL THEN 'noop'
            WHEN v_ack.hash <> v_row.hash THEN 'mismatch'
            WHEN v_ack.worker <> '' AND (v_ack.worker IS DISTINCT FROM v_row.lease
                                         OR v_row.visible_at <= v_now AND NOT p_cursor.shared) THEN 'lost'
            WHEN v_status = 'postponed' AND v_ack.worker = '' THEN 'lost'
            -- The message was not delivered since its last nack, so this one uses no retry.
            WHEN v_row.lease IS NULL AND v_status IN ('failed', 'retry') THEN 'undelivered'
            WHEN v_status = 'failed' AND v_row.failures < queen._retry_limit(p_queue, v_row.attempts)
                 OR v_status IN ('completed', 'retry', 'postponed', 'extend') THEN 'applied'
            WHEN v_status = 'failed' AND NOT (p_queue.dead_letter_queue OR p_queue.dlq_after_max_retries)
                THEN 'dropped'
            WHEN p_final AND v_pos <> ALL (v_available) THEN 'rejected'
            ELSE 'filed' END;
        outcomes[v_ack.n] := v_outcome;
        CONTINUE WHEN v_outcome NOT IN ('applied', 'dropped', 'rejected', 'filed');

        IF NOT v_changed THEN
            v_removed := array_append(v_removed, v_pos);
            v_changed := true;
        END IF;
        IF v_outcome = 'filed' THEN
            filed := array_append(filed, v_pos);
            v_retries := array_append(v_retries, v_row.failures);
            v_row := NULL;
        ELSIF v_outcome = 'dropped' THEN
            v_dropped := array_append(v_dropped, v_pos);
            v_row := NULL;
        ELSIF v_status = 'completed' THEN
            v_row := NULL;
        ELSE
            v_row.visible_at := v_now + coalesce(
                v_ack.delay * interval '1 ms',
                CASE WHEN v_status = 'failed' THEN queen._retry_delay(p_queue, v_row.failures) END, '0');
            v_row.failures := v_row.failures + (v_status = 'failed' AND v_outcome = 'applied')::integer;
            v_row.attempts := greatest(v_row.attempts - (v_status = 'postponed')::integer, 0);
            v_row.lease := CASE WHEN v_status = 'extend' THEN v_row.lease END;
        END IF;
    END LOOP;
    IF NOT filed <@ v_available THEN
        wanted := filed;
        RETURN;
    ELSIF v_removed = '{}' THEN
        RETURN;
    ELSIF v_changed AND v_row.partition_id IS NOT NULL THEN
        v_kept := array_append(v_kept, v_row);
    END IF;

    p_cursor.total_consumed := p_cursor.total_consumed + cardinality(v_removed) - cardinality(v_kept);
    cursor := queen._write_deliveries(p_cursor, v_removed, v_kept, v_now);
    IF filed <> '{}' THEN
        PERFORM queen._file_dead_letters(p_queue.id, p_cursor.consumer_group, filed, v_retries, p_messages,
                                         p_offsets, p_statuses, p_errors, filed[1]);
    END IF;
    IF v_dropped <> '{}' THEN
        INSERT INTO queen.log_dropped SELECT p_queue.id, p_cursor.partition_id, unnest(v_dropped)
        ON CONFLICT DO NOTHING;
    END IF;
END $$;

-- Whether an ack goes to _ack_deliveries. A cumulative lease from before a change of mode, or of a
-- conflating group, is acknowledged as it was delivered.
CREATE OR REPLACE FUNCTION queen._acks_individually(p_cursor queen.log_consumers, p_queue queen.queues)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_cursor.unfinished IS NOT NULL OR p_queue.ack_mode = 'individual' AND p_cursor.batch_end IS NULL
$$;

-- _ack for a cursor that acknowledges individually, and for several leases at once. p_sets numbers the
-- set that each ack belongs to; the acks of a set have the same lease. Returns _ack's results for each set.
--
-- The broker offers the partition to its pops again after `released` or `freed`, unless it is `covered`.
-- A shared partition stays on offer anyway, so it is covered unless a message becomes visible earlier.
CREATE OR REPLACE FUNCTION queen._ack_individually(
    p_cursor queen.log_consumers, p_queue queen.queues, p_sets integer[], p_workers text[],
    p_hashes bytea[], p_offsets bigint[], p_statuses text[], p_delays integer[], p_errors text[],
    p_messages queen.failed_message[], p_final boolean, p_once boolean)
RETURNS TABLE (n integer, error text, outcomes text[], wanted bigint[], repeated boolean, filed bigint[],
               acked bigint, completed bigint, released boolean, covered boolean, freed boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_ack     record := queen._ack_deliveries(p_cursor, p_queue, p_workers, p_hashes, p_offsets,
                                              p_statuses, p_delays, p_errors, p_messages, p_final);
    v_after   queen.log_consumers := v_ack.cursor;
    v_now     timestamptz := queen._clock();
    v_shared  boolean := p_cursor.shared IS TRUE AND p_queue.ordering = 'none';
    v_earlier boolean := (v_after.lease_expires_at < p_cursor.lease_expires_at) IS TRUE
                         OR v_after.worker_id IS NULL AND p_cursor.worker_id IS NOT NULL AND NOT v_shared;
    v_set     record;
BEGIN
    wanted := v_ack.wanted;
    filed := v_ack.filed;
    FOR v_set IN
        SELECT a.set, a.worker, array_agg(a.outcome) AS outcomes,
               bool_or(a.outcome IN ('applied', 'filed', 'dropped', 'rejected')) AS applied,
               bool_and(a.outcome = 'noop' AND a.status = 'completed') AS resent,
               count(*) FILTER (WHERE a.outcome = 'applied' AND a.status = 'completed') AS completed,
               count(*) FILTER (WHERE a.outcome IN ('filed', 'dropped')) AS given_up,
               (SELECT true FROM queen._deliveries_of(a.worker) d
                WHERE d.partition_id = p_cursor.partition_id AND d.consumer_group = p_cursor.consumer_group
                  AND (d.visible_at > v_now OR p_cursor.shared) LIMIT 1) IS NULL AND a.worker <> '' AS ended
        FROM unnest(p_sets, p_workers, p_statuses, v_ack.outcomes) AS a (set, worker, status, outcome)
        GROUP BY a.set, a.worker
    LOOP
        n := v_set.set;
        outcomes := CASE WHEN p_once THEN v_set.outcomes
                         ELSE array_replace(v_set.outcomes, 'undelivered', 'applied') END;
        repeated := v_set.ended AND NOT v_set.applied;
        error := CASE WHEN repeated AND NOT v_set.resent THEN 'invalid or expired lease' END;
        completed := CASE WHEN error IS NULL AND wanted IS NULL THEN v_set.completed END;
        acked := completed + v_set.given_up;
        released := v_set.applied AND v_set.ended AND wanted IS NULL;
        freed := v_set.applied AND v_earlier;
        covered := v_set.applied AND CASE WHEN v_shared THEN NOT v_earlier
                                          ELSE v_after.unfinished IS NULL AND NOT p_cursor.shared END;
        RETURN NEXT;
    END LOOP;
END $$;

-- The part of log_ack_v1 that applies all sets of one such cursor together. It has the same arguments and
-- results. It leaves out a cursor that has only one set, that stays locked, or that needs dead letters.
CREATE OR REPLACE FUNCTION queen._ack_shared_cursors(
    p_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[], p_ends integer[],
    p_hashes bytea[], p_offsets bigint[], p_statuses text[], p_errors text[], p_delays integer[])
RETURNS TABLE (n integer, queue text, partition text, completed bigint, conflated bigint,
               released boolean, covered boolean, freed boolean, error text, outcomes text[],
               wanted bigint[])
LANGUAGE plpgsql SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    v_at     record;
    v_cursor queen.log_consumers;
    v_wait   boolean := true;  -- one timeout at most, because other queues share the statement
BEGIN
    FOR v_at IN
        SELECT s.pid, s.grp, p.queue, p.partition, q.settings, a.*
        FROM (SELECT a.pid, a.grp, a.tenant, array_agg(a.i::integer) AS sets
              FROM unnest(p_tenants, p_pids, p_groups) WITH ORDINALITY AS a (tenant, pid, grp, i)
              GROUP BY 1, 2, 3 HAVING count(*) > 1) s,
             queen._partition_names(s.pid) p,
             LATERAL (SELECT q AS settings FROM queen.queues q
                      WHERE q.tenant_id = p.tenant_id AND q.name = p.queue AND q.ordering = 'none'
                      LIMIT 1) q,
             LATERAL (SELECT array_agg(i) AS sets, array_agg(p_workers[i]) AS workers,
                             array_agg(p_hashes[k]) AS hashes, array_agg(p_offsets[k]) AS offsets,
                             array_agg(p_statuses[k]) AS statuses, array_agg(p_delays[k]) AS delays,
                             array_agg(p_errors[k]) AS errors
                      FROM unnest(s.sets) i, generate_series(coalesce(p_ends[i - 1], 0) + 1, p_ends[i]) k) a
        WHERE p.tenant_id = s.tenant
        ORDER BY s.pid, s.grp
    LOOP
        v_cursor := queen._try_lock_cursor(v_at.pid, v_at.grp, v_wait);
        v_wait := v_wait AND v_cursor.partition_id IS NOT NULL;
        CONTINUE WHEN v_cursor.partition_id IS NULL OR NOT queen._acks_individually(v_cursor, v_at.settings);
        RETURN QUERY
        SELECT r.n, v_at.queue, v_at.partition, coalesce(r.completed, 0), 0::bigint, r.released,
               r.covered IS TRUE, r.freed, r.error, r.outcomes, r.wanted
        FROM queen._ack_individually(v_cursor, v_at.settings, v_at.sets, v_at.workers, v_at.hashes,
                                     v_at.offsets, v_at.statuses, v_at.delays, v_at.errors, NULL, false,
                                     false) r
        WHERE r.wanted IS NULL;
    END LOOP;
END $$;

-- Sets the deadline of the messages that a lease holds on a cursor, unless it is later already. With
-- null it ends the lease as if they had not been delivered. Returns their earliest deadline, or null if
-- the lease holds none.
CREATE OR REPLACE FUNCTION queen._reset_lease(p_pid uuid, p_group text, p_worker text, p_until timestamptz)
RETURNS timestamptz
LANGUAGE plpgsql AS $$
DECLARE
    v_cursor   queen.log_consumers := queen._locked_cursor(p_pid, p_group);
    v_now      timestamptz := queen._clock();
    v_row      queen.log_deliveries;
    v_rows     queen.log_deliveries[] := '{}';
    v_offsets  bigint[] := '{}';
    v_earliest timestamptz;
BEGIN
    FOR v_row IN SELECT * FROM queen._deliveries_of(p_worker) d
                 WHERE d.partition_id = p_pid AND d.consumer_group = p_group AND d.visible_at > v_now
    LOOP
        IF p_until IS NULL THEN
            v_row.lease := NULL;
            v_row.attempts := greatest(v_row.attempts - 1, 0);
            v_row.visible_at := v_now;
        ELSE
            v_row.visible_at := greatest(v_row.visible_at, p_until);
        END IF;
        v_rows := array_append(v_rows, v_row);
        v_offsets := array_append(v_offsets, v_row."offset");
        v_earliest := least(v_earliest, v_row.visible_at);
    END LOOP;
    IF v_offsets <> '{}' THEN
        PERFORM queen._write_deliveries(v_cursor, v_offsets, v_rows, v_now);
    END IF;
    RETURN v_earliest;
END $$;
