-- A queue's options together with its metadata.

CREATE OR REPLACE FUNCTION queen.queue_record_v1(p_tenant uuid, p_name text)
RETURNS TABLE (id uuid, created_at timestamptz, options jsonb, metadata jsonb, version bigint)
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
BEGIN
    RETURN QUERY
    SELECT q.id, q.created_at, queen._options_of(q), coalesce(m.entries, '{}'), coalesce(m.version, 0)
    FROM queen.queues q
    LEFT JOIN queen.queue_metadata m ON m.queue_id = q.id
    WHERE q.tenant_id = p_tenant AND q.name = p_name;
END $$;

-- Replaces a queue's metadata and merges p_options into its options, if it still has the id and the
-- version that the caller read. A null p_id creates the queue. Returns null if that condition fails, and
-- otherwise what configure_queue_v1 returns, or {} if there are no options to set.
CREATE OR REPLACE FUNCTION queen.save_queue_record_v1(
    p_tenant uuid, p_name text, p_id uuid, p_version bigint, p_options jsonb, p_metadata jsonb)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_stored record;
    v_result jsonb := '{}';
BEGIN
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    SELECT r.id, r.version INTO v_stored FROM queen.queue_record_v1(p_tenant, p_name) r;
    IF v_stored.id IS DISTINCT FROM p_id OR v_stored.version <> p_version THEN
        RETURN NULL;
    END IF;
    IF p_id IS NULL OR p_options <> '{}' THEN
        v_result := queen.configure_queue_v1(p_name, p_options || '{"mode": "merge"}', p_tenant);
        IF v_result ? 'error' THEN
            RAISE EXCEPTION '%', v_result ->> 'error' USING ERRCODE = '22023';
        END IF;
    END IF;
    INSERT INTO queen.queue_metadata (queue_id, version, entries)
    VALUES (coalesce(p_id, (v_result ->> 'queueId')::uuid), p_version + 1, p_metadata)
    ON CONFLICT (queue_id) DO UPDATE SET version = excluded.version, entries = excluded.entries;
    RETURN v_result;
END $$;

-- A page of the names that start with p_prefix. Unless p_redrive_queue is '', only of the queues that
-- redrive their messages to it.
CREATE OR REPLACE FUNCTION queen.queue_names_v1(
    p_tenant uuid, p_prefix text, p_redrive_queue text, p_after text, p_limit integer)
RETURNS SETOF text
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT q.name::text FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name > p_after AND starts_with(q.name, p_prefix)
      AND (p_redrive_queue = '' OR q.redrive_queue = p_redrive_queue AND q.max_deliveries > 0)
    ORDER BY q.name LIMIT p_limit
$$;

-- The messages of a queue as queue mode sees them; no row for an unknown queue. `examined` is the number of
-- partitions that it read.
CREATE OR REPLACE FUNCTION queen.count_messages_v1(p_tenant uuid, p_name text)
RETURNS TABLE (waiting bigint, leased bigint, delayed bigint, examined bigint)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qid   uuid;
    v_until timestamptz;  -- later messages are held back by delayedProcessing
    v_pids  uuid[];
BEGIN
    SELECT q.id, v_now - make_interval(secs => nullif(q.delayed_processing, 0)) INTO v_qid, v_until
    FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name;
    IF NOT FOUND THEN
        RETURN;
    ELSIF EXISTS (SELECT FROM queen.group_stats g
                  WHERE g.queue_id = v_qid AND g.consumer_group = queen._queue_mode()) THEN
        v_pids := queen._partitions_with_backlog(v_qid, v_now);
    END IF;
    SELECT coalesce(sum(c.pending - c.held), 0), coalesce(sum(c.processing), 0), coalesce(sum(c.held), 0), count(*)
    INTO waiting, leased, delayed, examined
    FROM (SELECT f.processing, f.backlog - f.processing AS pending,
                 least(f.backlog - f.processing, f.delayed + CASE WHEN f.newest_at > v_until THEN
                     f.last_offset - queen._offset_until(f.pid, v_until, f.done, f.last_offset) ELSE 0 END) AS held
          FROM queen._group_figures(v_qid, queen._queue_mode(), v_now, v_pids) f OFFSET 0) c;
    delayed := delayed + (SELECT count(*) FROM queen._delayed_pushes(p_tenant, p_name));
    RETURN NEXT;
END $$;
