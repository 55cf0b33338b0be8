-- Dead letters: reading, removing and replaying them. Filing them is the acks' and
-- the timers' business.
--
-- Order: a letter's place in a list is (failed_at, id), newest first, so that equal stamps have an
-- order too (K41). Nothing here tells one tenant about another's letters: each statement joins the
-- queue.
-- Lock order: log_dlq_move_v1 takes its letter before the partition it appends to, the other way
-- round than a delete of the letter's queue, which reaches the letters last. So it holds the queue
-- row first, FOR KEY SHARE, which such a delete waits for; the letter next; then what a push takes.
-- Several letters are locked by ascending id.
-- Errors: 22023 for an empty destination; those of a push from a move: the letter stays.

-- The dead letters of one message, newest first. Among the messages with this transaction id it is the
-- one at p_offset or, with null, the one that failed last. Timers have the offset -1.
CREATE OR REPLACE FUNCTION queen._message_letters(
    p_tenant uuid, p_pid uuid, p_txn text, p_offset bigint)
RETURNS uuid[]
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT ARRAY(
        SELECT m.id
        FROM (SELECT l.id, l.failed_at, l."offset", l.timer_key,
                     first_value(l."offset") OVER newest AS newest_offset,
                     first_value(l.timer_key) OVER newest AS newest_key
              FROM (SELECT * FROM queen.log_dlq d
                    WHERE hashtextextended(d.transaction_id, uuid_hash(d.partition_id))
                          = hashtextextended(p_txn, uuid_hash(p_pid)) OFFSET 0) l
              WHERE l.partition_id = p_pid AND l.transaction_id = p_txn
                AND l."offset" = coalesce(p_offset, l."offset")
                AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = l.queue_id)
              WINDOW newest AS (ORDER BY l.failed_at DESC, l.id DESC)) m
        WHERE m."offset" = m.newest_offset AND m.timer_key IS NOT DISTINCT FROM m.newest_key
        ORDER BY m.failed_at DESC, m.id DESC)
$$;

-- Letters by id, in the order of the ids, with the names they go by. From the first letter that
-- brings payloads and error texts over p_bytes together, payloads stay behind (o_available is
-- false) and errors are cut to 1,000 characters; the first letter is always whole.
-- Those that hand it on have its columns, so all four come in one transaction (DM-4). A version
-- before this one had no timer_key.
CREATE OR REPLACE FUNCTION queen._letters(p_ids uuid[], p_bytes bigint)
RETURNS TABLE (id uuid, partition_id uuid, queue text, partition text, consumer_group text,
               "offset" bigint, message_id uuid, transaction_id text, trace_id uuid,
               producer_sub text, payload bytea, encrypted boolean, available boolean, error text,
               retry_count integer, created_at timestamptz, failed_at timestamptz, timer_key text)
LANGUAGE sql STABLE AS $$
    SELECT d.id, d.partition_id, q.name::text, coalesce(p.name, d.partition_name, ''),
           d.consumer_group, d."offset", d.message_id, d.transaction_id, d.trace_id, d.producer_sub,
           CASE WHEN d.fits THEN d.payload END, d.encrypted, d.fits,
           CASE WHEN d.fits THEN d.error ELSE left(d.error, 1000) END, d.retry_count,
           d.created_at, d.failed_at, d.timer_key
    FROM (SELECT l.*, w.ord,
                 w.ord = 1 OR sum(coalesce(octet_length(l.payload), 0)::bigint
                                  + coalesce(octet_length(l.error), 0)) OVER (ORDER BY w.ord)
                              <= p_bytes AS fits
          FROM unnest(p_ids) WITH ORDINALITY AS w (id, ord)
          CROSS JOIN LATERAL (SELECT * FROM queen.log_dlq l WHERE l.id = w.id OFFSET 0) l) d
    CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = d.queue_id OFFSET 0) q
    LEFT JOIN LATERAL (SELECT p.name FROM queen.log_partitions p
                       WHERE p.id = d.partition_id OFFSET 0) p ON true
    ORDER BY d.ord
$$;

-- A page of a tenant's letters, newest first, and in each row how many match in all; one row
-- without an id when the page is empty. Null filters match everything. p_to is exclusive. A page
-- that goes on behind (p_after_at, p_after_id) has no offset.
--
-- The page is taken before anything is joined or aggregated, from as many index steps as offset and
-- page together have letters, for each queue (F-62); a filter for a group reads past the others, one
-- for a partition past the timers' letters of its queue that were for another.
-- The total is counted, over index entries when there is no filter for a group.
CREATE OR REPLACE FUNCTION queen.log_dlq_list_v1(
    p_tenant uuid, p_queue text, p_group text, p_partition text, p_from timestamptz,
    p_to timestamptz, p_after_at timestamptz, p_after_id uuid, p_limit integer, p_offset integer,
    p_bytes bigint)
RETURNS TABLE (total bigint, id uuid, partition_id uuid, queue text, partition text,
               consumer_group text, "offset" bigint, message_id uuid, transaction_id text,
               trace_id uuid, producer_sub text, payload bytea, encrypted boolean,
               available boolean, error text, retry_count integer, created_at timestamptz,
               failed_at timestamptz, timer_key text)
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_from  timestamptz := coalesce(p_from, '-infinity');
    v_to    timestamptz := coalesce(p_to, 'infinity');
    v_at    timestamptz := v_to;
    v_id    uuid := '00000000-0000-0000-0000-000000000000';
    v_qids  uuid[] := queen._queue_ids(p_tenant, p_queue);
    v_pids  uuid[];
    v_ids   uuid[];
    v_total bigint;
BEGIN
    IF (p_after_at, p_after_id) < (v_at, v_id) THEN
        v_at := p_after_at;
        v_id := p_after_id;
    END IF;

    IF p_partition IS NULL THEN
        v_ids := ARRAY(
            SELECT d.id
            FROM unnest(v_qids) AS u (qid)
            CROSS JOIN LATERAL (
                SELECT l.id, l.failed_at FROM queen.log_dlq l
                WHERE l.queue_id = u.qid AND (l.failed_at, l.id) < (v_at, v_id)
                  AND l.failed_at >= v_from
                  AND (p_group IS NULL OR l.consumer_group = p_group)
                ORDER BY l.failed_at DESC, l.id DESC LIMIT p_limit::bigint + p_offset) d
            ORDER BY d.failed_at DESC, d.id DESC LIMIT p_limit OFFSET p_offset);
        IF p_group IS NULL THEN
            SELECT coalesce(sum(c.n), 0) INTO v_total
            FROM unnest(v_qids) AS u (qid)
            CROSS JOIN LATERAL (
                SELECT count(*) AS n FROM queen.log_dlq l
                WHERE l.queue_id = u.qid AND l.failed_at >= v_from AND l.failed_at < v_to) c;
        ELSE
            SELECT coalesce(sum(c.n), 0) INTO v_total
            FROM unnest(v_qids) AS u (qid)
            CROSS JOIN LATERAL (
                SELECT count(*) AS n FROM queen.log_dlq l
                WHERE l.queue_id = u.qid AND l.failed_at >= v_from AND l.failed_at < v_to
                  AND l.consumer_group = p_group) c;
        END IF;
    ELSE
        v_pids := v_qids || ARRAY(SELECT queen._partition_id(q, p_partition) FROM unnest(v_qids) q);
        v_ids := ARRAY(
            SELECT d.id
            FROM unnest(v_pids) AS u (pid)
            CROSS JOIN LATERAL (
                SELECT l.id, l.failed_at FROM queen.log_dlq l
                WHERE l.partition_id = u.pid AND l.failed_at <= v_at
                  AND (l.failed_at, l.id) < (v_at, v_id) AND l.failed_at >= v_from
                  AND (l.partition_id <> l.queue_id OR l.partition_name = p_partition)
                  AND (p_group IS NULL OR l.consumer_group = p_group)
                ORDER BY l.failed_at DESC, l.id DESC LIMIT p_limit::bigint + p_offset) d
            ORDER BY d.failed_at DESC, d.id DESC LIMIT p_limit OFFSET p_offset);
        SELECT coalesce(sum(c.n), 0) INTO v_total
        FROM unnest(v_pids) AS u (pid)
        CROSS JOIN LATERAL (
            SELECT count(*) AS n FROM queen.log_dlq l
            WHERE l.partition_id = u.pid AND l.failed_at >= v_from AND l.failed_at < v_to
              AND (l.partition_id <> l.queue_id OR l.partition_name = p_partition)
              AND (p_group IS NULL OR l.consumer_group = p_group)) c;
    END IF;

    RETURN QUERY
    SELECT v_total, x.*
    FROM (SELECT) one
    LEFT JOIN LATERAL queen._letters(v_ids, p_bytes) x ON true;
END $$;

-- One letter of a tenant; no row when there is none of that id.
CREATE OR REPLACE FUNCTION queen.log_dlq_find_v1(p_tenant uuid, p_id uuid)
RETURNS TABLE (id uuid, partition_id uuid, queue text, partition text, consumer_group text,
               "offset" bigint, message_id uuid, transaction_id text, trace_id uuid,
               producer_sub text, payload bytea, encrypted boolean, available boolean, error text,
               retry_count integer, created_at timestamptz, failed_at timestamptz, timer_key text)
LANGUAGE sql STABLE AS $$
    SELECT x.*
    FROM queen.log_dlq d
    CROSS JOIN LATERAL queen._letters(ARRAY[d.id], 0) x
    WHERE d.id = p_id AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = d.queue_id)
$$;

-- The newest letter of a message, whichever group gave it up.
CREATE OR REPLACE FUNCTION queen.log_dlq_newest_v1(
    p_tenant uuid, p_pid uuid, p_txn text, p_offset bigint DEFAULT NULL)
RETURNS TABLE (id uuid, partition_id uuid, queue text, partition text, consumer_group text,
               "offset" bigint, message_id uuid, transaction_id text, trace_id uuid,
               producer_sub text, payload bytea, encrypted boolean, available boolean, error text,
               retry_count integer, created_at timestamptz, failed_at timestamptz, timer_key text)
LANGUAGE sql STABLE AS $$
    SELECT x.* FROM queen._message_letters(p_tenant, p_pid, p_txn, p_offset) ids,
                    queen._letters(ids[:1], 0) x
$$;

-- Removes the letters of one message, those of all groups. @return how many
CREATE OR REPLACE FUNCTION queen.delete_message_v1(
    p_tenant uuid, p_pid uuid, p_txn text, p_offset bigint DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_ids  uuid[] := queen._message_letters(p_tenant, p_pid, p_txn, p_offset);
    v_gone bigint;
BEGIN
    PERFORM 1 FROM queen.log_dlq l WHERE l.id = ANY (v_ids) ORDER BY l.id FOR UPDATE;
    DELETE FROM queen.log_dlq l WHERE l.id = ANY (v_ids);
    GET DIAGNOSTICS v_gone = ROW_COUNT;
    RETURN v_gone;
END $$;

-- Removes the letters of a queue, of one group or, with null, of all. @return how many
CREATE OR REPLACE FUNCTION queen.purge_dlq_v1(
    p_tenant uuid, p_queue text, p_group text DEFAULT NULL)
RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_qid  uuid := (SELECT q.id FROM queen.queues q
                    WHERE q.tenant_id = p_tenant AND q.name = p_queue);
    v_gone bigint;
BEGIN
    WITH mine AS MATERIALIZED (
        SELECT l.id FROM queen.log_dlq l
        WHERE l.queue_id = v_qid AND (p_group IS NULL OR l.consumer_group = p_group)
        ORDER BY l.id FOR UPDATE)
    DELETE FROM queen.log_dlq l USING mine WHERE l.id = mine.id;
    GET DIAGNOSTICS v_gone = ROW_COUNT;
    RETURN v_gone;
END $$;

-- The next dead letters of a bulk replay: those in p_ids or, if it is empty, those of p_queue. One
-- ack can fail several messages at the same time, so the offset breaks ties. The last four arguments
-- are the last row of the previous call, or null.
CREATE OR REPLACE FUNCTION queen.log_dlq_oldest_v1(
    p_tenant uuid, p_queue text, p_group text, p_partition text, p_ids uuid[], p_limit integer,
    p_until timestamptz, p_after_at timestamptz, p_after_offset bigint, p_after_id uuid)
RETURNS TABLE (until timestamptz, failed_at timestamptz, "offset" bigint, id uuid)
LANGUAGE plpgsql STABLE  -- without statistics, the planner would sort the whole queue for each batch
SET enable_seqscan = off SET enable_sort = off SET jit = off
SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_until timestamptz := coalesce(p_until, queen._clock());
    v_qid   uuid := (SELECT q.id FROM queen.queues q
                     WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    RETURN QUERY
    SELECT v_until, l.failed_at, l."offset", l.id
    FROM queen.log_dlq l
    WHERE CASE WHEN p_queue IS NOT NULL THEN l.queue_id = v_qid
               ELSE p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = l.queue_id) END
      AND (cardinality(p_ids) = 0 OR l.id = ANY (p_ids))
      AND l.failed_at BETWEEN coalesce(p_after_at, '-infinity') AND v_until
      AND (p_after_at IS NULL
           OR (l.failed_at, l."offset", l.id) > (p_after_at, p_after_offset, p_after_id))
      AND (p_group IS NULL OR l.consumer_group = p_group)
      AND (p_partition IS NULL OR p_partition = coalesce(
               (SELECT p.name FROM queen.log_partitions p WHERE p.id = l.partition_id),
               l.partition_name))
    ORDER BY l.failed_at, l."offset", l.id LIMIT p_limit;
END $$;

-- Puts a letter back into a queue and removes it, both or neither (DQ-4): appends p_blob, one frame
-- whose hash is p_hashes, to the destination, which is made if need be, like a push. The frame's
-- transaction id is 'dlq:' and the letter's, so whatever was replayed once is a duplicate later,
-- and the original's own id, in the dedup window or not, is no obstacle (K45).
-- Result: {result: moved, consumerGroup, queue, partition, partitionId, offset}; {result:
-- duplicate, ...} with the offset of what is there, and the letter stays; {result: gone} when there
-- is no such letter, or somebody else moved it first: he holds it until he is done; {result:
-- refused, encrypted, ...} when the destination wants the frame in the other form, which encrypted
-- says, and the letter stays (ENC-5).
-- p_encrypted: whether the frame is; null: as the letter is stored. p_to_group: only the group that
-- failed receives the message. A timer's dead letter has no such group, and goes to all.
-- The predecessor goes in the same transaction: two that fit one call would fail it (DM-4).
CREATE OR REPLACE FUNCTION queen.log_dlq_move_v1(
    p_tenant uuid, p_id uuid, p_queue text, p_partition text, p_hashes bytea, p_blob bytea,
    p_encrypted boolean DEFAULT NULL, p_to_group boolean DEFAULT false)
RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_group  text;
    v_sealed boolean;
    v_failed timestamptz;
    v_timer  boolean;
    v_older  bigint;
    v_pushed jsonb;
BEGIN
    IF coalesce(p_queue, '') = '' OR coalesce(p_partition, '') = '' THEN
        RAISE EXCEPTION 'QDLQ: empty queue or partition name' USING ERRCODE = '22023';
    END IF;
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    PERFORM 1 FROM queen.queues q
    WHERE (q.tenant_id = p_tenant) IS TRUE  -- not an index condition: look the queue up by id
      AND q.id = (SELECT l.queue_id FROM queen.log_dlq l WHERE l.id = p_id)
    FOR KEY SHARE;
    IF NOT FOUND THEN
        RETURN jsonb_build_object('result', 'gone');
    END IF;
    SELECT l.consumer_group, l.encrypted, l.failed_at, l."offset" < 0
    INTO v_group, v_sealed, v_failed, v_timer
    FROM queen.log_dlq l WHERE l.id = p_id FOR UPDATE;
    IF NOT FOUND THEN
        RETURN jsonb_build_object('result', 'gone');
    END IF;
    IF p_to_group AND NOT v_timer THEN
        PERFORM queen._provision_queues(ARRAY[p_tenant], ARRAY[p_queue]);
        UPDATE queen.queues q SET has_group_segments = true
        WHERE q.tenant_id = p_tenant AND q.name = p_queue AND NOT q.has_group_segments;
    END IF;
    -- The new id contains the dead letter's, so no message stored before the failure can have it.
    SELECT nullif(queen._offset_until(p.id, v_failed - interval '1 microsecond', p.log_start - 1,
                                      p.last_offset), p.log_start - 1)
    INTO v_older
    FROM queen.queues q, queen._partition_by_name(q.id, p_partition) p
    WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    v_pushed := queen.log_push_one_v1(p_queue, p_partition, 1, p_hashes, coalesce(v_older, -1), p_blob,
                                      p_tenant => p_tenant,
                                      p_encrypted => coalesce(p_encrypted, v_sealed));
    IF v_pushed ->> 'status' = 'queued' THEN
        DELETE FROM queen.log_dlq l WHERE l.id = p_id;
        UPDATE queen.log_segments s SET only_group = v_group
        WHERE p_to_group AND NOT v_timer AND s.partition_id = (v_pushed ->> 'partitionId')::uuid
          AND s.base_offset = (v_pushed ->> 'baseOffset')::bigint;
    END IF;
    RETURN jsonb_build_object(
        'result', CASE v_pushed ->> 'status' WHEN 'queued' THEN 'moved'
                                             WHEN 'duplicate' THEN 'duplicate'
                                             ELSE 'refused' END,
        'consumerGroup', v_group, 'queue', p_queue, 'partition', p_partition,
        'partitionId', v_pushed -> 'partitionId',
        'offset', coalesce(v_pushed -> 'baseOffset', v_pushed #> '{dups,0,off}'),
        'encrypted', v_pushed -> 'encrypted');
END $$;
