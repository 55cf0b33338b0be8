-- Lists, deletes and replays dead letters. The ack and timer functions create them.
--
-- Lists are sorted by (failed_at, id), newest first. The id breaks ties, so paging neither repeats
-- nor skips a row. Each statement joins the queue, so no tenant sees another tenant's dead letters.
--
-- Lock order: log_dlq_move_v5 locks the dead letter before the partition that it appends to. Deleting
-- the dead letter's queue locks them in the opposite order. To avoid a deadlock, the move first locks
-- the queue row FOR KEY SHARE, which makes such a deletion wait. It then locks the dead letter, and
-- then the rows that a push locks. Several dead letters are locked in ascending id order.
--
-- Errors: 22023 for an empty destination. A move can also raise the errors of a push, and the dead
-- letter then stays.

-- The dead letters of one message, newest first. Among the messages with this transaction id it is the
-- one at p_offset or, with null, the one that failed last. Timers have the offset -1.
CREATE OR REPLACE FUNCTION queen._message_letters(
    p_tenant uuid, p_pid uuid, p_txn text, p_offset bigint)
RETURNS uuid[]
LANGUAGE sql STABLE AS $$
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

-- The dead letters with these ids, in the order of p_ids, with their queue and partition names. Once
-- payloads and error texts together exceed p_bytes, that entry and the later ones have no payload
-- (available is false), and their errors are cut to 1,000 characters. The first entry is always
-- complete.
CREATE OR REPLACE FUNCTION queen._letters(p_ids uuid[], p_bytes bigint)
RETURNS SETOF queen.dead_letter
LANGUAGE sql STABLE AS $$
    SELECT d.id, d.partition_id, q.name::text, coalesce(p.name, d.partition_name, ''),
           d.consumer_group, d."offset", d.message_id, d.transaction_id, d.trace_id, d.producer_sub,
           CASE WHEN d.fits THEN d.payload END, d.encrypted, d.fits,
           CASE WHEN d.fits THEN d.error ELSE queen._error_head(d.error, 1000) END, d.retry_count,
           d.created_at, d.failed_at, d.timer_key, d.job_id, d.task, d.error_type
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

-- A page of a tenant's dead letters, newest first. Each row carries the total number of matches, and
-- an empty page is one row without an id. A null filter matches everything, and p_to is exclusive. A
-- page that continues after (p_after_at, p_after_id) has no offset.
--
-- The page is selected before any join or aggregation, so it reads at most p_offset + p_limit index
-- entries per queue. A group filter also reads past the entries of other groups. A partition filter
-- also reads past the queue's failed timers for other partitions. Without a group filter, the total
-- is counted from the index alone.
CREATE OR REPLACE FUNCTION queen.log_dlq_list_v2(
    p_tenant uuid, p_queue text, p_group text, p_partition text, p_from timestamptz,
    p_to timestamptz, p_after_at timestamptz, p_after_id uuid, p_limit integer, p_offset integer,
    p_bytes bigint)
RETURNS TABLE (total bigint, letter queen.dead_letter)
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
    SELECT v_total, x
    FROM (SELECT) one
    LEFT JOIN LATERAL queen._letters(v_ids, p_bytes) x ON true;
END $$;

-- Whether a dead letter is selected, apart from its time.
CREATE OR REPLACE FUNCTION queen._selects_letter(s queen.selection_v2, l queen.log_dlq, p_partition_id uuid)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT l.consumer_group = coalesce(s.consumer_group, l.consumer_group)
           AND (s.partition IS NULL OR l.partition_id = p_partition_id OR l.partition_name = s.partition) IS TRUE
           AND queen._selects_failure(s, l.task, l.error_type, l.error)
$$;

-- log_dlq_list_v2 for any selection. One by task or error needs a queue and takes no offset. It examines a bounded
-- number of dead letters, and `total` counts the selected ones among those. If more follow the page, resume_at and
-- resume_id say where to continue.
CREATE OR REPLACE FUNCTION queen.log_dlq_page_v2(
    p_tenant uuid, p_queue text, p_selection queen.selection_v2, p_after_at timestamptz, p_after_id uuid,
    p_limit integer, p_offset integer, p_bytes bigint)
RETURNS TABLE (total bigint, at_least boolean, resume_at timestamptz, resume_id uuid, letter queen.dead_letter)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    v_qid    uuid := (queen._queue(p_tenant, p_queue)).id;
    v_pid    uuid := queen._partition_id(v_qid, p_selection.partition);
    v_budget integer := queen._page_budget(p_selection);
    v_ids    uuid[];
BEGIN
    IF num_nonnulls(p_selection.task, p_selection.error_type, p_selection.error, p_selection.error_place) = 0 THEN
        RETURN QUERY SELECT l.total, false, resume_at, resume_id, l.letter
                     FROM queen.log_dlq_list_v2(p_tenant, p_queue, p_selection.consumer_group, p_selection.partition,
                                                p_selection.from_at, p_selection.to_at, p_after_at, p_after_id,
                                                p_limit, p_offset, p_bytes) l;
        RETURN;
    END IF;
    SELECT coalesce(array_agg(d.id) FILTER (WHERE d.selected), '{}'),
           (array_agg(d.id) FILTER (WHERE d.n = v_budget))[1]
    INTO v_ids, resume_id
    FROM (SELECT d.*, row_number() OVER () AS n
          FROM (SELECT l.id, queen._selects_letter(p_selection, l, v_pid) AS selected FROM queen.log_dlq l
                WHERE l.queue_id = v_qid AND l.failed_at >= coalesce(p_selection.from_at, '-infinity')
                  AND (l.failed_at, l.id) < (coalesce(p_after_at, p_selection.to_at, 'infinity'),
                                             coalesce(p_after_id, '00000000-0000-0000-0000-000000000000'))
                ORDER BY l.failed_at DESC, l.id DESC LIMIT v_budget) d) d;
    total := cardinality(v_ids);
    at_least := resume_id IS NOT NULL;
    resume_id := CASE WHEN total > p_limit THEN v_ids[p_limit] ELSE resume_id END;
    resume_at := (SELECT l.failed_at FROM queen.log_dlq l WHERE l.id = resume_id);
    RETURN QUERY SELECT total, at_least, resume_at, resume_id, x
                 FROM (SELECT) one LEFT JOIN LATERAL queen._letters(v_ids[:p_limit], p_bytes) x ON true;
END $$;

-- The tenant's dead letters among p_ids, as _letters returns them.
CREATE OR REPLACE FUNCTION queen.log_dlq_find_v2(p_tenant uuid, p_ids uuid[], p_bytes bigint)
RETURNS SETOF queen.dead_letter
LANGUAGE plpgsql STABLE SET enable_seqscan = off AS $$
DECLARE
    v_ids uuid[] := queen._own_letters(p_tenant, p_ids);
BEGIN
    RETURN QUERY SELECT * FROM queen._letters(v_ids, p_bytes);
END $$;

CREATE OR REPLACE FUNCTION queen._own_letters(p_tenant uuid, p_ids uuid[]) RETURNS uuid[]
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN ARRAY(SELECT u.id FROM unnest(p_ids) AS u (id)
                 WHERE p_tenant = (SELECT (SELECT q.tenant_id FROM queen.queues q WHERE q.id = l.queue_id)
                                   FROM queen.log_dlq l WHERE l.id = u.id));
END $$;

-- The newest letter of a message, whichever group gave it up.
CREATE OR REPLACE FUNCTION queen.log_dlq_newest_v2(
    p_tenant uuid, p_pid uuid, p_txn text, p_offset bigint DEFAULT NULL)
RETURNS SETOF queen.dead_letter
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT x.* FROM queen._message_letters(p_tenant, p_pid, p_txn, p_offset) ids,
                    queen._letters(ids[:1], 0) x
$$;

-- Deletes the tenant's dead letters among p_ids, and returns their number. An empty array implies the predicate of any
-- index, so a plan for one could read a whole partial index.
CREATE OR REPLACE FUNCTION queen.delete_dead_letters_v1(p_tenant uuid, p_ids uuid[]) RETURNS bigint
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_ids  uuid[] := queen._own_letters(p_tenant, p_ids);
    v_gone bigint;
BEGIN
    PERFORM FROM queen.log_dlq l WHERE l.id = ANY (v_ids) ORDER BY l.id FOR UPDATE;
    DELETE FROM queen.log_dlq l WHERE l.id = ANY (v_ids);
    GET DIAGNOSTICS v_gone = ROW_COUNT;
    RETURN v_gone;
END $$;

-- The same for the dead letters of one message, in all groups.
CREATE OR REPLACE FUNCTION queen.delete_message_v1(
    p_tenant uuid, p_pid uuid, p_txn text, p_offset bigint DEFAULT NULL)
RETURNS bigint
LANGUAGE sql SET enable_seqscan = off AS $$
    SELECT queen.delete_dead_letters_v1(p_tenant, queen._message_letters(p_tenant, p_pid, p_txn, p_offset))
$$;

-- The next page of a bulk command: the selected dead letters in p_ids or, if it is empty, those of p_queue, in the
-- order in which their messages were stored. Within a partition, that is the order of their offsets. The result
-- `failed_at` is that time too.
--
-- The page ends after p_limit of them, or when it has examined enough. Unless it is the last, it returns the keys
-- that the next call passes as its last four arguments. `until` keeps later failures out, so the command ends.
CREATE OR REPLACE FUNCTION queen.log_dlq_oldest_v3(
    p_tenant uuid, p_queue text, p_selection queen.selection_v2, p_ids uuid[], p_limit integer,
    p_until timestamptz, p_after_at timestamptz, p_after_offset bigint, p_after_id uuid,
    OUT ids uuid[], OUT until timestamptz, OUT failed_at timestamptz, OUT "offset" bigint, OUT id uuid)
LANGUAGE plpgsql STABLE  -- without statistics, the planner would sort the whole queue for each page
SET enable_seqscan = off SET enable_sort = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    v_qid    uuid := (queen._queue(p_tenant, p_queue)).id;
    v_pid    uuid := queen._partition_id(v_qid, p_selection.partition);
    v_budget integer := queen._page_budget(p_selection);
    v_letter record;
BEGIN
    ids := '{}';
    until := coalesce(p_until, least(queen._clock(), p_selection.to_at - interval '1 microsecond'));
    FOR v_letter IN
        SELECT coalesce(l.created_at, l.failed_at) AS stored_at, l."offset", l.id,
               l.failed_at BETWEEN coalesce(p_selection.from_at, '-infinity') AND until AND queen._selects_letter(
                   p_selection, l, CASE WHEN p_queue IS NULL THEN queen._partition_id(l.queue_id, p_selection.partition)
                                        ELSE v_pid END) AS selected
        FROM queen.log_dlq l
        WHERE CASE WHEN p_queue IS NOT NULL THEN l.queue_id = v_qid
                   ELSE p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = l.queue_id) END
          AND (cardinality(p_ids) = 0 OR l.id = ANY (p_ids))
          AND l."offset" IS NOT NULL
          AND (p_after_at IS NULL OR (coalesce(l.created_at, l.failed_at), l."offset", l.id)
                                     > (p_after_at, p_after_offset, p_after_id))
        ORDER BY 1, 2, 3 LIMIT v_budget
    LOOP
        v_budget := v_budget - 1;
        IF v_letter.selected THEN
            ids := array_append(ids, v_letter.id);
        END IF;
        IF v_budget = 0 OR cardinality(ids) = p_limit THEN
            SELECT v_letter.stored_at, v_letter."offset", v_letter.id INTO failed_at, "offset", id;
            RETURN;
        END IF;
    END LOOP;
END $$;

-- Some dead letters in the order of log_dlq_oldest_v3.
CREATE OR REPLACE FUNCTION queen._in_stored_order(p_ids uuid[]) RETURNS uuid[]
LANGUAGE plpgsql STABLE SET enable_sort = on AS $$
BEGIN
    RETURN ARRAY(SELECT l.id
                 FROM unnest(p_ids) AS u (id), LATERAL (SELECT * FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l
                 ORDER BY coalesce(l.created_at, l.failed_at), l."offset", l.id);
END $$;
