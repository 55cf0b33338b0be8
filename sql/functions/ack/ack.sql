-- Chooses the path of each ack. docs/internals/architecture.md has a table of the paths, and docs/api/messaging.md
-- states the rules.
--
-- A statement that tenants share never waits. It returns no result for a request whose cursor is locked, and
-- the broker sends that request again in a statement that may wait.
--
-- An ack validates its lease under the lock of the cursor row, so a lost lease changes nothing.
-- Lock order: the queue FOR KEY SHARE if the ack brings dead letters, log_consumers, log_dlq.
--
-- SQL cannot read a segment, so dead-lettering takes two calls. The first changes nothing and returns
-- the offsets that it needs. The broker reads those messages and calls again. The second call decides
-- everything again, and may ask for more.

-- Reads the queue's settings and locks the cursor, or says why an ack cannot proceed.
CREATE OR REPLACE FUNCTION queen._lock_for_ack(
    p_tenant uuid, p_pid uuid, p_group text, p_files boolean, OUT o_at queen.ack_target)
LANGUAGE plpgsql AS $$
DECLARE
    v_found  record;
    v_cursor queen.log_consumers;
BEGIN
    IF p_files THEN
        PERFORM FROM queen.queues q
        WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_pid)
        FOR KEY SHARE;
    END IF;
    SELECT p.name, p.log_start, p.last_offset,
           (SELECT q FROM queen.queues q WHERE q.id = p.queue_id) AS settings
    INTO v_found
    FROM queen.log_partitions p WHERE p.id BETWEEN p_pid AND p_pid ORDER BY p.id DESC LIMIT 1;
    o_at.settings := v_found.settings;
    IF NOT FOUND THEN
        o_at.error := 'partition not found';
    ELSIF (o_at.settings).tenant_id <> p_tenant THEN
        o_at.error := 'partition not owned by tenant';
    ELSE
        o_at.queue := (o_at.settings).name;
        o_at.partition := v_found.name;
        o_at.log_start := v_found.log_start;
        SELECT * INTO v_cursor FROM queen.log_consumers c
        WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
        ORDER BY c.consumer_group DESC LIMIT 1 FOR UPDATE;
        o_at.error := CASE WHEN NOT FOUND THEN 'consumer not found' END;
        o_at.cursor := v_cursor;
        -- A claim may have leased newer messages while this waited for the lock.
        o_at.last_offset := greatest(v_found.last_offset, v_cursor.batch_end, v_cursor.committed);
    END IF;
END $$;

-- Applies acks of one cursor, and returns a result for each of their sets. The acks of a set are adjacent.
--
-- With p_once the acks belong to a transaction, whose effects must not repeat. An ack then has the
-- outcome `applied` at most once for each delivery of a message. That includes the first ack of a
-- message that a later message's ack has completed.
CREATE OR REPLACE FUNCTION queen._ack(
    p_acks queen.ack_v2[], p_messages queen.failed_message[], p_final boolean, p_once boolean)
RETURNS SETOF queen.ack_result
LANGUAGE plpgsql AS $$
DECLARE
    v_first   queen.ack_v2 := p_acks[1];
    v_several boolean := v_first.n <> (p_acks[cardinality(p_acks)]).n;
    v_at      record := queen._lock_for_ack(v_first.tenant, v_first.partition_id, v_first.consumer_group,
                                            cardinality(p_messages) > 0);
    v_result  queen.ack_result;
BEGIN
    IF v_at.error IS NULL AND queen._acks_individually(v_at.cursor, v_at.settings) THEN
        FOR v_result IN
            SELECT * FROM queen._ack_individually(v_at.cursor, v_at.settings, p_acks, p_messages, p_final, p_once)
        LOOP
            EXIT WHEN v_several AND v_result.wanted IS NOT NULL;  -- one set's dead letter must not stop the others
            v_several := false;
            v_result.queue := v_at.queue;
            v_result.partition := v_at.partition;
            RETURN NEXT v_result;
        END LOOP;
    ELSIF NOT v_several THEN
        v_result := queen._new_ack_result(v_first.n, coalesce(v_at.queue, ''), coalesce(v_at.partition, ''));
        v_result.error := v_at.error;
        IF v_at.error IS NULL THEN
            v_result := queen._ack_batch(v_result, v_at.cursor, v_at.settings, v_at.log_start, v_at.last_offset,
                                         p_acks, p_messages, p_final, p_once);
            IF (v_at.settings).ordering = 'none' THEN  -- it was leased before a change of mode
                PERFORM queen._stop_ordering(queen._locked_cursor(v_first.partition_id, v_first.consumer_group),
                                             queen._clock());
            END IF;
        END IF;
        RETURN NEXT v_result;
    END IF;
    IF v_several THEN
        RETURN QUERY
        SELECT r.* FROM (SELECT array_agg(p_acks[i] ORDER BY i) AS acks FROM generate_subscripts(p_acks, 1) i
                         GROUP BY (p_acks[i]).n ORDER BY min(i)) s,
                        queen._ack(s.acks, p_messages, p_final, p_once) r;
    END IF;
END $$;

-- Has the effect of _ack with a `completed` ack of each of the completions' offsets.
-- Returns a result for each completion that it has applied, numbered by its position.
--
-- It skips a completion that is not the plain case, or whose partition is not the tenant's. The broker then calls
-- log_ack_v3, which reports the reason for each message. p_results are those that have been applied already.
CREATE OR REPLACE FUNCTION queen._complete(
    p_completions queen.completion[], p_now timestamptz, INOUT p_results queen.ack_result[] DEFAULT '{}')
LANGUAGE plpgsql AS $$
DECLARE
    v_first      queen.completion := p_completions[1];
    v_completion queen.completion;
    v_flat       boolean := v_first.individual;
    v_leases     text[] := '{}';
    v_individual boolean;
    v_cumulative boolean;
BEGIN
    IF v_flat AND cardinality(p_completions) > 1 THEN  -- it takes one cursor, and each lease once
        FOREACH v_completion IN ARRAY p_completions LOOP
            v_flat := v_completion.individual AND v_completion.lease <> ALL (v_leases)
                      AND (v_completion.tenant, v_completion.partition_id, v_completion.consumer_group)
                          = (v_first.tenant, v_first.partition_id, v_first.consumer_group);
            EXIT WHEN v_flat IS NOT TRUE;
            v_leases := array_append(v_leases, v_completion.lease);
        END LOOP;
    END IF;
    IF v_flat THEN
        p_results := queen._complete_flat_runs(p_completions, p_now);
        IF cardinality(p_results) = cardinality(p_completions) THEN
            RETURN;
        END IF;
    END IF;
    FOR i IN 1..cardinality(p_results) LOOP
        p_completions[(p_results[i]).n] := NULL;
    END LOOP;
    FOREACH v_completion IN ARRAY p_completions LOOP
        v_individual := v_individual OR v_completion.individual;
        v_cumulative := v_cumulative OR NOT v_completion.individual;
    END LOOP;
    IF v_individual THEN
        p_results := p_results || queen._complete_individually(p_completions, p_now);
    END IF;
    IF v_cumulative THEN
        p_results := p_results || queen._complete_batches(p_completions, p_now);
    END IF;
END $$;

-- Calls _ack for each cursor, in the lock order. p_messages and p_final are for dead letters. p_unstarted has the
-- positions of the acks whose jobs never started.
--
-- Without p_wait, it also skips acks by id without a lease on a cursor that nobody holds, because the search
-- for their messages is not bounded.
CREATE OR REPLACE FUNCTION queen.log_ack_v3(
    p_acks queen.ack_v2[], p_wait boolean, p_messages queen.failed_message[], p_final boolean,
    p_unstarted bigint[] DEFAULT '{}')
RETURNS SETOF queen.ack_result
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_at     record;
    v_result queen.ack_result;
BEGIN
    IF cardinality(p_acks) = 1 AND cardinality(p_unstarted) + cardinality(p_messages) = 0 THEN
        v_result := queen._complete_with_result(p_acks[1]);
        IF v_result.n IS NOT NULL THEN
            RETURN NEXT v_result;
            RETURN;
        END IF;
    END IF;
    FOR v_at IN
        SELECT (p_acks[i]).partition_id AS pid, (p_acks[i]).consumer_group AS grp, (p_acks[i]).tenant,
               array_agg(p_acks[i] ORDER BY i) AS acks,
               array_agg(p_acks[i]) FILTER (WHERE i = ANY (p_unstarted)) AS unstarted,
               bool_or((p_acks[i]).lease = '' AND (p_acks[i])."offset" IS NULL) AS searches
        FROM generate_subscripts(p_acks, 1) i GROUP BY 1, 2, 3 ORDER BY 1, 2, 3
    LOOP
        IF NOT p_wait THEN
            IF v_at.searches THEN
                CONTINUE WHEN NOT EXISTS (SELECT FROM queen._cursor(v_at.pid, v_at.grp) c
                                          WHERE queen._is_leased(c.whole, queen._clock()));
            END IF;
            -- Another tenant's cursor is not locked, and _ack rejects its acks.
            CONTINUE WHEN EXISTS (SELECT FROM queen._partition_names(v_at.pid) p
                                  WHERE CASE WHEN p.tenant_id = v_at.tenant
                                             THEN NOT queen._lock_cursor_now(v_at.pid, v_at.grp) END);
        END IF;
        IF v_at.unstarted IS NULL THEN
            RETURN QUERY SELECT * FROM queen._ack(v_at.acks, p_messages, p_final, false);
        ELSE
            RETURN QUERY SELECT * FROM queen._ack_with_refunds(v_at.acks, v_at.unstarted, p_messages, p_final);
        END IF;
    END LOOP;
END $$;

-- _ack for acks among which p_unstarted say that their jobs never started. Such an ack gets a refund if it ends its
-- message's live lease, so a resent one gets none.
CREATE OR REPLACE FUNCTION queen._ack_with_refunds(
    p_acks queen.ack_v2[], p_unstarted queen.ack_v2[], p_messages queen.failed_message[], p_final boolean)
RETURNS SETOF queen.ack_result
LANGUAGE plpgsql AS $$
DECLARE
    v_at      record := queen._lock_for_ack((p_acks[1]).tenant, (p_acks[1]).partition_id, (p_acks[1]).consumer_group,
                                            cardinality(p_messages) > 0);
    v_queue   queen.queues := v_at.settings;
    v_limits  queen.key_rules := queen._key_rules(v_queue, v_at.partition);
    v_now     timestamptz := queen._clock();
    v_offsets bigint[];
    v_times   timestamptz[];  -- of their charges
    v_refunds queen.charge[];
    v_results queen.ack_result[];
    v_result  queen.ack_result;
BEGIN
    IF (v_at.cursor).unfinished > 0 AND coalesce(v_queue.rate_gap, v_limits.gap) IS NOT NULL THEN
        SELECT array_agg(a.pos), array_agg(r.charged_at) INTO v_offsets, v_times
        FROM unnest(queen._run_offsets(v_at.cursor, v_queue, p_unstarted)) WITH ORDINALITY AS a (pos, n),
             queen._run_at(v_at.cursor, a.pos) r
        WHERE r.lease = (p_unstarted[a.n]).lease AND queen._run_is_leased(r, v_now) AND r.charged_at IS NOT NULL;
    END IF;
    v_results := ARRAY(SELECT r FROM queen._ack(p_acks, p_messages, p_final, false) r);
    v_refunds := ARRAY(SELECT ROW(m.at, count(DISTINCT m.pos))::queen.charge
                       FROM unnest(v_offsets, v_times) AS m (pos, at)
                       WHERE (SELECT r.lease FROM queen._run_at(v_at.cursor, m.pos) r) IS NULL
                       GROUP BY m.at ORDER BY m.at DESC);
    IF v_refunds <> '{}' AND v_queue.rate_gap IS NOT NULL THEN
        PERFORM queen._add_credit(v_queue.id, (v_at.cursor).consumer_group, 0, v_refunds);
    END IF;
    IF v_refunds <> '{}' AND v_limits.gap IS NOT NULL THEN
        PERFORM queen._refund_key(v_at.cursor, v_limits, v_refunds, v_queue.rates_changed_at, v_now);
    END IF;
    FOREACH v_result IN ARRAY v_results LOOP
        IF v_refunds <> '{}' THEN  -- pops that wait for a rate would sleep until its next token
            v_result.freed := true;
            v_result.covered := false;
        END IF;
        RETURN NEXT v_result;
    END LOOP;
END $$;
