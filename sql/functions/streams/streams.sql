-- Stream queries and their state. Partition cleanup reads these tables.
--
-- A cycle is one statement that calls stream_cycle_v3 and passes its result to log_transaction_v3.
-- The state changes, the output messages and the ack therefore commit or roll back together.
--
-- A flush is a cycle without an ack that emits windows and only deletes state. Clients run it on a
-- timer, concurrently with their batches and without a lease, so _flush_conflict protects it instead.

-- Registers a query by name. If the stored hash differs, p_reset decides between deleting the state
-- (was_reset) and changing nothing (mismatch).
CREATE OR REPLACE FUNCTION queen.stream_register_v1(
    p_tenant uuid, p_name text, p_source text, p_sink text, p_hash text, p_reset boolean,
    OUT query_id uuid, OUT fresh boolean, OUT was_reset boolean, OUT mismatch boolean)
LANGUAGE plpgsql AS $$
DECLARE
    v_query queen.stream_queries;
BEGIN
    INSERT INTO queen.stream_queries (tenant_id, name, source_queue, config_hash)
    VALUES (p_tenant, p_name, p_source, p_hash)
    ON CONFLICT (tenant_id, name) DO NOTHING;
    fresh := FOUND;
    -- This waits for running cycles, so that a reset also deletes their state.
    SELECT * INTO STRICT v_query FROM queen.stream_queries q
    WHERE q.tenant_id = p_tenant AND q.name = p_name FOR UPDATE;
    query_id := v_query.id;
    was_reset := v_query.config_hash <> p_hash AND p_reset;
    mismatch := v_query.config_hash <> p_hash AND NOT p_reset;
    IF was_reset THEN
        DELETE FROM queen.stream_state s WHERE s.query_id = v_query.id;
    END IF;
    IF NOT mismatch THEN
        UPDATE queen.stream_queries q
        SET source_queue = p_source, sink_queue = nullif(p_sink, ''), config_hash = p_hash
        WHERE q.id = v_query.id;
    END IF;
END $$;

CREATE OR REPLACE FUNCTION queen._stream_lock(p_query uuid, p_pid uuid) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._lock_key('stream', p_query::text || '/' || p_pid::text) $$;

-- Orders the reads and cycles of a query in a partition, so that none sees another half done.
CREATE OR REPLACE FUNCTION queen._lock_stream(p_query uuid, p_pid uuid) RETURNS void
LANGUAGE sql AS $$ SELECT pg_advisory_xact_lock(queen._stream_lock(p_query, p_pid)) $$;

-- A query's state in one partition, as a JSON array in key order. The filters combine, and an empty
-- or null filter matches every row. Returns no row for an unknown query, and null instead of an
-- array of more than p_max_bytes.
--
-- A read of ripe windows with p_may_flush starts to watch them for changes. No read ends a conflict
-- that another reader's flush still has to meet: only that flush does, by being skipped.
CREATE OR REPLACE FUNCTION queen.stream_state_v1(
    p_tenant uuid, p_query uuid, p_pid uuid, p_keys text[], p_prefix text, p_ripe_at bigint,
    p_max_bytes bigint, p_may_flush boolean DEFAULT true)
RETURNS SETOF text
LANGUAGE plpgsql
-- A custom plan turns the keys or the prefix into an index condition.
SET plan_cache_mode = force_custom_plan SET enable_seqscan = off AS $$
DECLARE
    v_key   text;
    v_row   text;
    v_keys  text[] := '{}';
    v_rows  text[] := '{}';
    v_bytes bigint := 0;
BEGIN
    PERFORM FROM queen.stream_queries q WHERE q.id = p_query AND q.tenant_id = p_tenant;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    PERFORM queen._lock_stream(p_query, p_pid);
    FOR v_key, v_row IN
        SELECT s.key,
               format('{"key":%s,"value":%s,"updated_at":"%s"}',
                      to_json(s.key), s.value, queen._iso(s.updated_at))
        FROM (SELECT * FROM queen.stream_state s
              WHERE cardinality(p_keys) = 0 AND s.partition_id = p_pid AND s.query_id = p_query
              UNION ALL
              SELECT s.* FROM (SELECT DISTINCT unnest(p_keys)) AS k (key),
                   LATERAL (SELECT * FROM queen.stream_state s
                            WHERE s.partition_id = p_pid AND s.query_id = p_query AND s.key = k.key OFFSET 0) s) s
        WHERE starts_with(s.key, p_prefix)
          AND (p_ripe_at IS NULL OR s.window_end <= p_ripe_at)
        ORDER BY s.key
    LOOP
        v_bytes := v_bytes + octet_length(v_row) + 1;
        IF v_bytes > p_max_bytes THEN
            RETURN NEXT NULL;
            RETURN;
        END IF;
        v_rows := array_append(v_rows, v_row);
        v_keys := array_append(v_keys, v_key);
    END LOOP;
    IF p_may_flush AND p_ripe_at IS NOT NULL AND v_keys <> '{}' THEN
        UPDATE queen.stream_state s SET flush_stale = false, flush_skipped = NULL
        WHERE s.partition_id = p_pid AND s.query_id = p_query AND s.key = ANY (v_keys)
          AND (s.flush_stale IS NULL OR s.flush_skipped);
    END IF;
    RETURN NEXT '[' || array_to_string(v_rows, ',') || ']';
END $$;

-- The unacknowledged messages of a live lease: the first offset and the hashes in offset order. Both
-- are null without such a lease.
CREATE OR REPLACE FUNCTION queen._leased_hashes(
    p_pid uuid, p_group text, p_worker text, OUT first bigint, OUT hashes bytea[])
LANGUAGE plpgsql AS $$
DECLARE
    v_last bigint;
BEGIN
    SELECT CASE WHEN c.lease_conflated THEN c.batch_end
                ELSE greatest(c.committed + 1, p.log_start) END, c.batch_end
    INTO first, v_last
    FROM queen.log_consumers c, queen.log_partitions p
    WHERE p.id = p_pid AND c.partition_id = p_pid AND c.consumer_group = p_group
      AND queen._is_leased_by(c, p_worker, queen._clock());
    IF FOUND THEN
        hashes := ARRAY(SELECT h.hash FROM queen._hashes_between(p_pid, first, v_last) h ORDER BY h.pos);
    END IF;
END $$;

-- Translates a cycle's ack, which names the last of p_count messages, into acks by hash.
-- `acked` is the number of messages covered, or null if p_hash is not in the batch. The empty batch
-- of a claim takes an ack that names no message.
CREATE OR REPLACE FUNCTION queen._stream_acks(
    p_batch bytea[], p_hash bytea, p_count integer, p_status text, p_release boolean,
    OUT acked integer, OUT hashes bytea[], OUT statuses text[])
LANGUAGE plpgsql IMMUTABLE AS $$
DECLARE
    v_last integer;
BEGIN
    IF p_batch = '{}' AND p_count = 0 THEN
        SELECT 0, '{NULL}', '{completed}' INTO acked, hashes, statuses;
        RETURN;
    END IF;
    acked := CASE
        WHEN (p_hash = ANY (p_batch)) IS NOT TRUE THEN NULL
        -- Clients sort a batch by message id, so their last message may not have the last offset.
        WHEN p_release AND p_count >= cardinality(p_batch) THEN cardinality(p_batch)
        -- A batch that was leased before schema 5 can repeat a transaction id.
        WHEN p_batch[p_count] = p_hash THEN p_count
        ELSE array_position(p_batch, p_hash) END;
    -- A retry of the next message ends the lease and does not count against the retry limit.
    v_last := acked + p_release::integer;
    -- Completing a message completes its predecessors, so they need no acks of their own.
    SELECT array_agg(b.hash ORDER BY b.n),
           array_agg(CASE WHEN b.n <= acked THEN p_status ELSE 'retry' END ORDER BY b.n)
    INTO hashes, statuses
    FROM unnest(p_batch[:v_last]) WITH ORDINALITY AS b (hash, n)
    WHERE p_status <> 'completed' OR b.hash IN (SELECT unnest(p_batch[acked:v_last]));
END $$;

-- The reason why a flush of these keys would lose or repeat results, or null if it is safe.
CREATE OR REPLACE FUNCTION queen._flush_conflict(p_query uuid, p_pid uuid, p_group text, p_keys text[])
RETURNS text
LANGUAGE sql AS $$
    SELECT CASE
        WHEN bool_or(s.key IS NULL) THEN 'a window was already flushed'
        WHEN bool_or(s.flush_stale) THEN 'a window changed after it was read'
        -- The lease holder may have read the windows, and would write them back.
        WHEN EXISTS (SELECT FROM queen._cursor(p_pid, p_group) c WHERE queen._is_leased(c.whole, queen._clock()))
            THEN 'a batch is being processed' END
    FROM unnest(p_keys) AS k (key)
    LEFT JOIN LATERAL (SELECT s.key, s.flush_stale FROM queen.stream_state s
                       WHERE s.partition_id = p_pid AND s.query_id = p_query AND s.key = k.key
                       OFFSET 0) s ON true
$$;

-- Sets state, or deletes it where the value is null. Each key occurs once.
-- A window end that is null or the largest bigint means no window.
CREATE OR REPLACE FUNCTION queen._change_state(p_changes queen.state_change[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_row record;
BEGIN
    FOR v_row IN SELECT * FROM unnest(p_changes) AS u (query, pid, key, value) WHERE u.value IS NULL LOOP
        DELETE FROM queen.stream_state s
        WHERE s.partition_id = v_row.pid AND s.query_id = v_row.query AND s.key = v_row.key;
    END LOOP;
    INSERT INTO queen.stream_state AS s (partition_id, query_id, key, value, window_end, updated_at)
    SELECT u.pid, u.query, u.key, u.value::json, nullif(u.window_end, 9223372036854775807), queen._clock()
    FROM unnest(p_changes) AS u (query, pid, key, value, window_end)
    WHERE u.value IS NOT NULL
    ON CONFLICT (partition_id, query_id, key) DO UPDATE
    SET value = excluded.value, window_end = excluded.window_end, updated_at = excluded.updated_at,
        flush_stale = CASE WHEN s.flush_stale IS NOT NULL THEN true END;
END $$;

-- Expands a cycle's ack, which names its message by offset, by hash or by both. With `error` set, there are no acks.
CREATE OR REPLACE FUNCTION queen._cycle_acks(
    p_cycle queen.stream_cycle, p_ack queen.ack_v2, OUT error text, OUT acked integer, OUT acks queen.ack_v2[])
LANGUAGE plpgsql AS $$
DECLARE
    v_batch record := queen._leased_hashes(p_cycle.partition_id, p_cycle.consumer_group, p_ack.lease);
    v_acks  record;
BEGIN
    IF v_batch.hashes IS NULL THEN
        error := CASE WHEN EXISTS (SELECT FROM queen._runs_of(p_ack.lease, p_cycle.partition_id,
                                                              p_cycle.consumer_group))
                      THEN 'the source queue of a stream must have ackMode cumulative'
                      ELSE 'invalid or expired lease' END;
        RETURN;
    END IF;
    IF p_ack."offset" IS NOT NULL THEN
        p_ack.hash := (SELECT b.hash FROM unnest(v_batch.hashes) WITH ORDINALITY AS b (hash, n)
                       WHERE v_batch.first + b.n - 1 = p_ack."offset" AND b.hash = coalesce(p_ack.hash, b.hash));
    END IF;
    v_acks := queen._stream_acks(v_batch.hashes, p_ack.hash, p_cycle.messages, p_ack.status, p_cycle.release);
    acked := v_acks.acked;
    IF acked IS NULL THEN
        error := 'ack.transactionId is already acknowledged or not in the leased batch';
        RETURN;
    END IF;
    -- Dead letters without a reason take that of the first one.
    acks := ARRAY(SELECT queen._new_ack(p_cycle.tenant, p_cycle.partition_id, p_cycle.consumer_group, p_ack.lease,
                                        a.status, p_hash => a.hash, p_error => CASE WHEN a.n = 1 THEN p_ack.error END)
                  FROM unnest(v_acks.hashes, v_acks.statuses) WITH ORDINALITY AS a (hash, status, n));
END $$;

-- Validates a cycle, applies its state changes and returns the acks for log_transaction_v3, which checks the
-- lease again under the cursor's lock. p_ack is null for a cycle without an ack. With `error` set, no value was
-- changed. `skipped` then means that the cycle was a flush with a conflict.
CREATE OR REPLACE FUNCTION queen.stream_cycle_v3(
    p_cycle queen.stream_cycle, p_changes queen.state_change[], p_ack queen.ack_v2, p_has_output boolean,
    OUT error text, OUT skipped boolean, OUT queue text, OUT acked integer, OUT acks queen.ack_v2[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_pid     uuid := p_cycle.partition_id;
    v_deletes text[];
BEGIN
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    PERFORM FROM queen.stream_queries q
    WHERE q.id = p_cycle.query_id AND q.tenant_id = p_cycle.tenant FOR KEY SHARE;
    IF NOT FOUND THEN
        error := 'query not found';
        RETURN;
    END IF;
    -- A resent cycle waits here for the original, and then sees its changes.
    PERFORM queen._lock_stream(p_cycle.query_id, v_pid);
    SELECT q.name INTO queue FROM queen.queues q
    WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = v_pid)
      AND q.tenant_id = p_cycle.tenant
    FOR KEY SHARE;
    IF NOT FOUND THEN
        error := 'partition not found';
        RETURN;
    END IF;

    IF p_ack.lease IS NOT NULL THEN
        SELECT * INTO error, acked, acks FROM queen._cycle_acks(p_cycle, p_ack);
    ELSIF p_has_output THEN
        v_deletes := (SELECT array_agg(c.key) FROM unnest(p_changes) c HAVING count(c.value) = 0);
    END IF;
    IF v_deletes IS NOT NULL THEN
        error := queen._flush_conflict(p_cycle.query_id, v_pid, p_cycle.consumer_group, v_deletes);
        skipped := error IS NOT NULL;
        UPDATE queen.stream_state s SET flush_skipped = true
        WHERE skipped AND s.partition_id = v_pid AND s.query_id = p_cycle.query_id AND s.key = ANY (v_deletes)
          AND s.flush_stale;
    END IF;
    IF error IS NULL THEN
        PERFORM queen._change_state(p_changes);
    END IF;
END $$;
