-- Schema 4 with data written by its broker (commit a1f2a0a). Made by pg_dump --inserts.
-- README.md lists the data. Never edit this file.
--
-- PostgreSQL database dump
--


-- Dumped from database version 15.20 (Debian 15.20-0+deb12u1)
-- Dumped by pg_dump version 15.20 (Debian 15.20-0+deb12u1)

SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;

--
-- Name: queen; Type: SCHEMA; Schema: -; Owner: -
--

CREATE SCHEMA queen;


--
-- Name: SCHEMA queen; Type: COMMENT; Schema: -; Owner: -
--

COMMENT ON SCHEMA queen IS 'queen broker schema, version 4';


--
-- Name: claim; Type: TYPE; Schema: queen; Owner: -
--

CREATE TYPE queen.claim AS (
	pop integer,
	candidate integer,
	queue text,
	partition text,
	partition_id uuid,
	verdict text,
	lease_ms bigint,
	last_offset bigint,
	batch_start bigint,
	batch_end bigint,
	registered boolean,
	conflates boolean,
	conflict boolean,
	delay_s integer,
	window_s integer,
	min_wait_ms integer,
	cursor_row tid,
	base_offset bigint,
	messages integer,
	bytes bigint
);


--
-- Name: claim_result; Type: TYPE; Schema: queen; Owner: -
--

CREATE TYPE queen.claim_result AS (
	claim queen.claim,
	attempt integer,
	bases bigint[],
	ends bigint[],
	times timestamp with time zone[],
	blobs bytea[]
);


--
-- Name: report_scope; Type: TYPE; Schema: queen; Owner: -
--

CREATE TYPE queen.report_scope AS (
	queue_ids uuid[],
	broker text,
	from_at timestamp with time zone,
	to_at timestamp with time zone,
	minutes integer
);


--
-- Name: _add_column(regclass, name, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._add_column(p_table regclass, p_column name, p_type text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF NOT EXISTS (SELECT 1 FROM pg_attribute a
                   WHERE a.attrelid = p_table AND a.attname = p_column AND NOT a.attisdropped) THEN
        EXECUTE format('ALTER TABLE %s ADD COLUMN %I %s', p_table, p_column, p_type);
    END IF;
END $$;


--
-- Name: _any_pending(uuid[], text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._any_pending(p_qids uuid[], p_group text) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    PERFORM 1 FROM unnest(p_qids) AS u (qid)
    WHERE NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = u.qid AND m.consumer_group = p_group);
    IF FOUND THEN
        RETURN true;
    END IF;
    RETURN EXISTS (
        SELECT 1
        FROM unnest(p_qids) AS u (qid)
        CROSS JOIN LATERAL (
            SELECT 1
            FROM queen.log_partitions p
            LEFT JOIN queen.log_consumers c
              ON c.partition_id = p.id AND c.consumer_group = p_group
            WHERE p.queue_id = u.qid
              AND p.last_write_at >= (SELECT queen._scan_floor(u.qid, p_group, v_now))
              AND (c.partition_id IS NULL OR p.last_offset > c.committed)
              AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                   OR c.lease_expires_at < v_now)
            LIMIT 1) l);
END $$;


--
-- Name: _apply_claims(queen.claim[], text[], boolean[], timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._apply_claims(p_claims queen.claim[], p_workers text[], p_auto_ack boolean[], p_now timestamp with time zone) RETURNS SETOF queen.claim_result
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN QUERY
    WITH leased AS (
        UPDATE queen.log_consumers k SET
            worker_id = p_workers[c.pop], lease_acquired_at = p_now,
            lease_expires_at = p_now + c.lease_ms * interval '1 ms',
            batch_end = c.batch_end, lease_conflated = c.conflates,
            prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
            attempt_offset = c.batch_start,
            attempt_count = CASE WHEN k.attempt_offset = c.batch_start
                                 THEN k.attempt_count + 1 ELSE 1 END
        FROM unnest(p_claims) c
        WHERE c.verdict = 'took' AND NOT p_auto_ack[c.pop] AND k.ctid = c.cursor_row
          -- Retention may have deleted the batch just before the cursor was locked.
          AND EXISTS (SELECT FROM queen.log_segments g
                      WHERE g.partition_id = c.partition_id AND g.base_offset = c.base_offset OFFSET 0)
        RETURNING c, k.attempt_count, k.worker_id, k.partition_id, k.consumer_group),
    indexed AS (
        INSERT INTO queen.log_leases
        SELECT l.worker_id, l.partition_id, l.consumer_group FROM leased l),
    consumed AS (
        UPDATE queen.log_consumers k SET
            committed = c.batch_end, total_consumed = k.total_consumed + c.messages,
            worker_id = NULL, lease_acquired_at = NULL, lease_expires_at = NULL, batch_end = NULL
        FROM unnest(p_claims) c
        WHERE c.verdict = 'took' AND p_auto_ack[c.pop] AND k.ctid = c.cursor_row
        RETURNING c)
    SELECT t.c, t.attempt_count, s.*
    FROM (SELECT l.c, l.attempt_count FROM leased l
          UNION ALL SELECT a.c, 1 FROM consumed a
          UNION ALL SELECT c, NULL FROM unnest(p_claims) c WHERE c.verdict <> 'took') t,
         LATERAL (SELECT array_agg(g.base_offset), array_agg(g.end_offset),
                         array_agg(g.created_at), array_agg(g.blob)
                  FROM (SELECT * FROM queen.log_segments g
                        WHERE g.partition_id = (t.c).partition_id
                          AND g.base_offset BETWEEN (t.c).base_offset AND (t.c).batch_end
                        ORDER BY g.base_offset) g) s;
END $$;


--
-- Name: _apply_positions(uuid, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._apply_positions(p_tenant uuid, p_positions jsonb) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_op      record;
    v_scope   record;
    v_changed jsonb[] := '{}';
    v_moved   jsonb[] := '{}';
BEGIN
    FOR v_op IN SELECT * FROM queen._position_ops(p_tenant, p_positions) o ORDER BY o.n LOOP
        IF v_op.next_offset > v_op.last_offset + 1 THEN
            RAISE EXCEPTION 'positions[%]: offset must be at most %, the end of the partition',
                v_op.n, v_op.last_offset + 1 USING ERRCODE = 'QPOS1';
        END IF;
        IF queen._set_position(v_op.pid, v_op.grp, v_op.next_offset, v_op.metadata) THEN
            v_changed := array_append(v_changed, (p_positions -> v_op.n::integer) - 'metadata');
        END IF;
        -- Pops create the group's other cursors from this subscription.
        IF v_op.mode <> '' AND v_op.next_offset IS NOT NULL AND v_op.grp <> '__QUEUE_MODE__' THEN
            INSERT INTO queen.consumer_groups_metadata
                (tenant_id, consumer_group, queue_id, subscription_mode, subscription_timestamp)
            SELECT p_tenant, v_op.grp, v_op.qid, s.mode, s.at FROM queen._subscription(v_op.mode, '') s
            ON CONFLICT DO NOTHING;
        END IF;
    END LOOP;
    FOR v_scope IN
        SELECT p_tenant AS tenant, o.queue, o.grp, o.qid, o.waits,
               CASE WHEN count(*) = 1 THEN min(o.part) END AS part,
               CASE WHEN count(*) = 1 THEN min(o.pid::text) END AS pid
        FROM queen._position_ops(p_tenant, to_jsonb(v_changed)) o
        GROUP BY o.queue, o.grp, o.qid, o.waits ORDER BY o.queue COLLATE "C", o.grp
    LOOP
        DELETE FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_scope.qid AND w.consumer_group = v_scope.grp;
        PERFORM queen._note_repair(p_tenant, v_scope.queue, v_scope.grp, v_scope.part, 'position');
        v_moved := array_append(v_moved, to_jsonb(v_scope) - 'qid');
    END LOOP;
    PERFORM queen._prune_repairs(queen._clock());
    RETURN to_jsonb(v_moved);
END $$;


--
-- Name: _await_replication(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._await_replication() RETURNS boolean
    LANGUAGE sql
    AS $$
    SELECT CASE WHEN current_setting('synchronous_standby_names') = '' THEN true
                ELSE setval('queen.replication_barrier', 1) = 1 END
$$;


--
-- Name: _batch(uuid, bigint, bigint, timestamp with time zone, integer, bigint, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._batch(p_pid uuid, p_base bigint, p_start bigint, p_due timestamp with time zone, p_messages integer, p_bytes bigint, p_at_least_one boolean) RETURNS TABLE(batch_end bigint, messages integer, bytes bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT max(t.first + t.count - 1), sum(t.count)::integer, max(t.total)
    FROM (SELECT s.first, s.total,
                 CASE WHEN s.total <= p_bytes THEN s.last - s.first + 1
                      WHEN p_at_least_one AND s.first = p_start
                      THEN least(s.last - s.first + 1, greatest(s.frames * p_bytes / s.total, 1))
                 END AS count
          FROM (SELECT greatest(g.base_offset, p_start) AS first,
                       least(g.end_offset, p_start + p_messages - 1) AS last,
                       g.end_offset - g.base_offset + 1 AS frames,
                       sum(least(queen._uncompressed_size(g.blob), 2147483647)::integer)
                           OVER (ORDER BY g.base_offset ROWS UNBOUNDED PRECEDING) AS total
                FROM queen.log_segments g
                WHERE g.partition_id = p_pid AND g.base_offset >= p_base
                  AND g.base_offset < p_start + p_messages AND g.created_at <= p_due) s
          OFFSET 0) t
$$;


--
-- Name: _brokers(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._brokers(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(jsonb_agg(jsonb_build_object(
        'hostname', b.broker, 'workerId', 0, 'lastSeen', queen._iso_ms(b.seen))
        ORDER BY b.broker), '[]')
    FROM (SELECT m.broker, max(m.ended_at) AS seen FROM queen._scope_minutes(p_scope) m
          GROUP BY m.broker) b
$$;


--
-- Name: _bucket(integer, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._bucket(p_minutes integer, p_at timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT coalesce(date_bin(make_interval(mins => p_minutes), p_at, 'epoch'), 'epoch')
$$;


--
-- Name: _changed_page(uuid, timestamp with time zone, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._changed_page(p_qid uuid, p_since timestamp with time zone, p_after text, p_limit integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_custom_plan'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_page jsonb[] := ARRAY(
        SELECT jsonb_build_object(
            'name', p.name, 'lastOffset', p.last_offset, 'logStart', p.log_start,
            'lastWriteAt', queen._iso(greatest(p.last_write_at, p.newest_at)))
        FROM (SELECT * FROM queen.log_partitions p
              WHERE p.queue_id = p_qid AND p.name > p_after
                AND p.last_write_at >= p_since - interval '1 s'  -- indexed, but up to 1 s behind
                AND greatest(p.last_write_at, p.newest_at) >= p_since
              ORDER BY p.name LIMIT p_limit + 1) p
        ORDER BY p.name);
BEGIN
    RETURN jsonb_build_object('partitions', v_page[:p_limit], 'next', CASE
        WHEN cardinality(v_page) > p_limit
        THEN encode(convert_to(v_page[p_limit] ->> 'name', 'UTF8'), 'hex') END);
END $$;


--
-- Name: _check_duplicates(uuid, bigint, timestamp with time zone, bigint, timestamp with time zone, bytea, bigint, bigint, timestamp with time zone, int8multirange, integer, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._check_duplicates(p_pid uuid, p_last bigint, p_newest_at timestamp with time zone, p_lowest bigint, p_since timestamp with time zone, p_hashes bytea, p_from bigint, p_upto bigint, p_at timestamp with time zone, p_suspects int8multirange, p_page integer, p_defer boolean, OUT frames integer[], OUT offsets bigint[], OUT probed bigint, OUT deferred boolean, OUT trusted boolean, OUT tip bigint, OUT tip_at timestamp with time zone, OUT above bytea, OUT below bytea) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    -- Comparing this many offsets costs about as much as another round trip.
    c_worth_deferring CONSTANT integer := 1024;
    v_first bigint;  -- where the part of the window below the range starts
BEGIN
    tip := p_last;
    tip_at := p_newest_at;
    trusted := coalesce(p_from <= p_upto AND p_upto = p_last AND p_at = p_newest_at, false);
    IF p_from <= p_upto AND p_upto < p_last THEN
        trusted := EXISTS (SELECT FROM queen._hash_row(p_pid, p_upto) h WHERE h.created_at = p_at);
    END IF;
    IF NOT trusted THEN
        p_from := p_last;
        p_upto := p_last;
        p_suspects := NULL;
    END IF;

    IF p_page > 0 AND p_upto < p_last THEN
        SELECT string_agg(t.hashes, '' ORDER BY t.base_offset), max(t.end_offset), max(t.created_at)
        INTO above, tip, tip_at
        FROM queen.log_txns t
        WHERE t.partition_id = p_pid AND t.base_offset BETWEEN p_upto + 1 AND p_upto + p_page;
    END IF;
    v_first := least(greatest(p_lowest, CASE WHEN p_defer THEN p_from + 1 - p_page END), p_from + 1);
    IF v_first <= p_from THEN
        v_first := coalesce((SELECT least(t.end_offset, p_from) + 1 FROM queen.log_txns t
                             WHERE t.partition_id = p_pid AND t.created_at < p_since
                               AND t.base_offset BETWEEN v_first AND p_from
                             ORDER BY t.base_offset DESC LIMIT 1), v_first);
    END IF;
    IF p_page > 0 AND v_first <= p_from THEN
        SELECT string_agg(t.hashes, '' ORDER BY t.base_offset) INTO below
        FROM queen._hash_rows(p_pid, greatest(v_first, p_from + 1 - p_page), p_from) t
        WHERE t.created_at >= p_since;
    END IF;
    deferred := p_defer AND (tip < p_last OR coalesce(octet_length(below) / 16, 0)
                                             >= least(p_page, c_worth_deferring));
    IF deferred THEN
        RETURN;
    END IF;

    p_upto := greatest(p_upto, p_lowest - 1);
    probed := (p_from + 1 - v_first) + (p_last - p_upto);
    -- A window function pairs messages with matches, since the pinned plans have no hash join.
    SELECT array_agg(m.frame ORDER BY m.frame), array_agg(m.pos ORDER BY m.frame)
    INTO frames, offsets
    FROM (WITH found AS (
              SELECT f.hash, f.pos, NULL::integer AS frame
              FROM queen._find_hashes(
                  p_pid, p_hashes,
                  coalesce(p_suspects, '{}') + int8multirange(int8range(v_first, p_from + 1),
                                                              int8range(p_upto + 1, p_last + 1)),
                  p_since) f)
          SELECT b.frame, min(b.pos) OVER (PARTITION BY b.hash) AS pos
          FROM (TABLE found
                UNION ALL
                SELECT n.h, NULL, n.idx FROM queen.log_unnest_hashes(p_hashes) n
                WHERE EXISTS (TABLE found)) b) m
    WHERE m.frame IS NOT NULL AND m.pos IS NOT NULL;
END $$;


--
-- Name: _claim_scanned(uuid[], uuid, text, text, integer, integer, bigint, integer, boolean, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._claim_scanned(p_qids uuid[], p_tenant uuid, p_group text, p_worker text, p_messages integer, p_max_partitions integer, p_bytes bigint, p_lease_s integer, p_auto_ack boolean, p_scan text) RETURNS SETOF queen.claim_result
    LANGUAGE plpgsql
    SET jit TO 'off'
    AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_limit  integer := CASE WHEN p_max_partitions BETWEEN 1 AND 127
                             THEN greatest(p_max_partitions * 4, 64) ELSE 512 END;
    v_queues text[];
    v_names  text[];
    v_row    queen.claim_result;
BEGIN
    -- OFFSET 0 makes the planner scan each queue's own index range.
    SELECT array_agg(s.queue), array_agg(s.name) INTO v_queues, v_names
    FROM (SELECT q.name AS queue, l.name
          FROM unnest(p_qids) AS u (qid),
               LATERAL (SELECT q.name, q.delayed_processing AS delay, q.window_buffer AS wait,
                               greatest(queen._scan_floor(q.id, p_group, v_now),
                                        CASE p_scan WHEN 'recent' THEN queen._recent_floor(q.id) END)
                                   AS floor
                        FROM queen.queues q WHERE q.id = u.qid OFFSET 0) q,
               LATERAL (SELECT c.name FROM queen._claimable(u.qid, q.delay, q.wait, p_group, v_now) c
                        WHERE c.last_write_at >= q.floor
                        OFFSET 0 LIMIT CASE p_scan WHEN 'queues' THEN 1 END) l
          ORDER BY random()
          LIMIT v_limit) s;
    IF v_names IS NOT NULL AND p_scan = 'queues' THEN
        v_row.claim.pop := 1;
        v_row.claim.verdict := 'pending';
        FOR i IN 1..cardinality(v_queues) LOOP
            v_row.claim.candidate := i;
            v_row.claim.queue := v_queues[i];
            RETURN NEXT v_row;
        END LOOP;
        RETURN;
    ELSIF v_names IS NOT NULL THEN
        RETURN QUERY
        SELECT * FROM queen.log_claim_v1(
            v_queues, v_names, ARRAY[cardinality(v_names)], ARRAY[p_tenant], ARRAY[p_group],
            ARRAY[p_worker], ARRAY[p_messages], ARRAY[p_max_partitions], ARRAY[p_bytes],
            ARRAY[p_lease_s], ARRAY[p_auto_ack], '{all}', '{""}', NULL, '{f}') r
        WHERE (r.claim).verdict = 'took';
    END IF;
    IF (v_names IS NULL OR NOT FOUND) AND p_scan <> 'recent' THEN
        PERFORM queen._note_empty_scan(p_qids, p_group, v_now);
    END IF;
END $$;


--
-- Name: _claim_target(uuid, text, text, text, boolean, boolean, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._claim_target(p_tenant uuid, p_queue text, p_partition text, p_group text, p_conflate boolean, p_skip_window boolean, p_now timestamp with time zone) RETURNS TABLE(queue_id uuid, lease_time integer, delay_s integer, window_s integer, min_wait_ms integer, due timestamp with time zone, registered boolean, conflates boolean, id uuid, last_offset bigint, log_start bigint, cursor_row tid, held_until timestamp with time zone, pending boolean)
    LANGUAGE sql STABLE
    AS $$
    SELECT q.id, q.lease_time, q.delayed_processing, q.window_buffer, q.min_pop_wait_time,
           queen._older(p_now, q.delayed_processing), q.conflation IS NOT NULL,
           coalesce(q.conflation, queen._conflates(p_group, p_conflate)),
           p.id, p.last_offset, p.log_start, c.tid,
           CASE WHEN c.worker_id IS NOT NULL AND c.lease_expires_at >= p_now
                THEN c.lease_expires_at END,
           p.id IS NOT NULL AND (c.tid IS NULL OR c.committed < p.last_offset)
               AND (p_skip_window OR p.newest_at IS NULL
                    OR p.newest_at <= queen._older(p_now, q.window_buffer))
    FROM (SELECT) one
    LEFT JOIN (SELECT q.id, q.lease_time, q.delayed_processing, q.window_buffer, q.min_pop_wait_time,
                      (SELECT m.conflation FROM queen.consumer_groups_metadata m
                       WHERE m.queue_id = q.id AND m.consumer_group = p_group LIMIT 1)
               FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue LIMIT 1) q ON true
    LEFT JOIN LATERAL queen._partition_by_name(q.id, p_partition) p ON true
    LEFT JOIN LATERAL queen._cursor(p.id, p_group) c ON true
    OFFSET 0
$$;


--
-- Name: _claimable(uuid, integer, integer, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._claimable(p_qid uuid, p_delay integer, p_window integer, p_group text, p_now timestamp with time zone) RETURNS TABLE(id uuid, name text, last_write_at timestamp with time zone, committed bigint, attempts integer)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.id, p.name, p.last_write_at, c.committed, c.attempt_count
    FROM queen.log_partitions p
    LEFT JOIN queen.log_consumers c ON c.partition_id = p.id AND c.consumer_group = p_group
    WHERE p.queue_id = p_qid
      AND (c.partition_id IS NULL OR p.last_offset > c.committed)
      AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL OR c.lease_expires_at < p_now)
      AND (p.newest_at > queen._older(p_now, p_window)) IS NOT TRUE
      AND (p.newest_at > queen._older(p_now, p_delay)
           AND (SELECT n.created_at > queen._older(p_now, p_delay)
                FROM queen._next_segment(p.id, coalesce(c.committed + 1, 0)) n)) IS NOT TRUE
$$;


--
-- Name: _claimable_timers(uuid, bigint, timestamp with time zone, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._claimable_timers(p_tenant uuid, p_shards bigint, p_now timestamp with time zone, p_want integer, OUT o_rows tid[], OUT o_places timestamp with time zone[], OUT o_bytes integer[]) RETURNS record
    LANGUAGE plpgsql STABLE
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    AS $$
DECLARE
    c_depth CONSTANT integer := 10000;
    v_depth integer := p_want;
    v_read  bigint;
BEGIN
    LOOP
        WITH line AS MATERIALIZED (
            SELECT t.ctid AS tid, t.queue, t."partition", t.visible_at > p_now AS held,
                   queen._timer_place(t.attempts, t.deliver_at, t.visible_at) AS place,
                   octet_length(t.payload) AS bytes
            FROM queen.log_timers t
            WHERE t.tenant_id = p_tenant AND t.attempts >= 0 AND (p_shards >> t.shard) & 1 = 1
              AND queen._timer_place(t.attempts, t.deliver_at, t.visible_at) <= p_now
            ORDER BY place LIMIT v_depth)
        SELECT array_agg(c.tid), array_agg(c.place), array_agg(c.bytes), (SELECT count(*) FROM line)
        INTO o_rows, o_places, o_bytes, v_read
        FROM (SELECT l.tid, l.place, l.bytes
              FROM (SELECT *, min(place) FILTER (WHERE held)
                                  OVER (PARTITION BY "partition" COLLATE "C", queue) AS first_held
                    FROM line) l
              WHERE NOT l.held AND l.place <= coalesce(l.first_held, 'infinity')
              ORDER BY l.place, l.tid LIMIT p_want) c;
        EXIT WHEN cardinality(o_rows) = p_want OR v_read < v_depth OR v_depth >= c_depth;
        v_depth := least(v_depth * 4, c_depth);
    END LOOP;
END $$;


--
-- Name: _clock(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._clock() RETURNS timestamp with time zone
    LANGUAGE sql PARALLEL SAFE
    AS $$ SELECT clock_timestamp() $$;


--
-- Name: _conflates(text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._conflates(p_group text, p_asked boolean) RETURNS boolean
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT p_group <> '__QUEUE_MODE__' AND coalesce(p_asked, false)
$$;


--
-- Name: _consumed_by_all(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._consumed_by_all(p_pid uuid) RETURNS bigint
    LANGUAGE sql STABLE
    AS $$
    SELECT min(g.committed)
    FROM (SELECT c.committed
          FROM queen.log_consumers c WHERE c.partition_id = p_pid
          UNION ALL
          SELECT queen._offset_before(p.id, m.subscription_timestamp, p.log_start, p.last_offset,
                                      p.newest_at)
          FROM queen.log_partitions p
          CROSS JOIN LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
          CROSS JOIN LATERAL (
              SELECT * FROM queen.consumer_groups_metadata m WHERE m.queue_id = q.id
              UNION ALL  -- subscriptions to labels that have not reached the queue yet
              SELECT * FROM (SELECT * FROM queen.consumer_groups_metadata d
                             WHERE d.queue_id IS NULL OFFSET 0) m
              WHERE m.tenant_id = q.tenant_id
                AND m.namespace IN ('', q.namespace) AND m.task IN ('', q.task)
                AND NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata r
                                WHERE r.queue_id = q.id
                                  AND r.consumer_group = m.consumer_group OFFSET 0)
              OFFSET 0) m
          WHERE p.id = p_pid AND m.partition_name = ''
            AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                            WHERE c.partition_id = p_pid
                              AND c.consumer_group = m.consumer_group OFFSET 0)) g
$$;


--
-- Name: _contains(text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._contains(p_name text, p_text text) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT p_text IS NULL OR strpos(lower(p_name), lower(p_text)) > 0 $$;


--
-- Name: _create_cursor(uuid, uuid, text, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._create_cursor(p_qid uuid, p_pid uuid, p_group text, p_mode text, p_at timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_part   record;
    v_stored timestamptz;
    v_seed   bigint := -1;
BEGIN
    IF NOT pg_try_advisory_xact_lock_shared(hashtextextended(p_qid || '/' || p_group, 43))
       OR NOT pg_try_advisory_xact_lock(hashtextextended(p_pid || '/' || p_group, 42)) THEN
        RETURN false;
    END IF;
    SELECT p.log_start, p.last_offset, p.newest_at INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid FOR KEY SHARE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    IF p_group <> '__QUEUE_MODE__' THEN
        SELECT m.subscription_timestamp INTO v_stored
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = p_qid AND m.consumer_group = p_group AND m.partition_name = '';
        IF FOUND OR p_mode = 'timestamp' THEN
            v_seed := queen._offset_before(p_pid, coalesce(v_stored, p_at), v_part.log_start,
                                           v_part.last_offset, v_part.newest_at);
        ELSIF p_mode = 'new' THEN
            v_seed := v_part.last_offset;
        END IF;
    END IF;
    INSERT INTO queen.log_consumers (partition_id, consumer_group, committed)
    VALUES (p_pid, p_group, v_seed)
    ON CONFLICT (partition_id, consumer_group) DO NOTHING;
    RETURN true;
END $$;


--
-- Name: _cursor(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._cursor(p_pid uuid, p_group text) RETURNS TABLE(tid tid, committed bigint, worker_id text, lease_expires_at timestamp with time zone)
    LANGUAGE sql STABLE
    AS $$
    SELECT c.ctid, c.committed, c.worker_id, c.lease_expires_at FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group BETWEEN p_group AND p_group
    ORDER BY c.consumer_group DESC LIMIT 1
$$;


--
-- Name: _cursor_figures(uuid[], text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._cursor_figures(p_qids uuid[], p_group text, p_now timestamp with time zone) RETURNS TABLE(queue_id uuid, consumer_group text, pid uuid, name text, is_row boolean, lag bigint, oldest_at timestamp with time zone, consumed bigint, worker_id text, held boolean)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.queue_id, g.consumer_group, p.id, p.name, g.is_row,
           greatest(p.last_offset - d.done, 0), o.created_at, g.consumed, g.worker_id, g.held
    FROM unnest(p_qids) AS u (qid)
    CROSS JOIN LATERAL (
        SELECT * FROM queen.log_partitions l WHERE l.queue_id = u.qid OFFSET 0) p
    CROSS JOIN LATERAL (
        SELECT c.consumer_group, true AS is_row, c.committed AS at, c.total_consumed AS consumed,
               CASE WHEN c.lease_expires_at >= p_now THEN nullif(c.worker_id, '') END AS worker_id,
               coalesce(c.worker_id <> '' AND c.lease_expires_at >= p_now, false) AS held
        FROM queen.log_consumers c
        WHERE c.partition_id = p.id AND c.consumer_group = coalesce(p_group, c.consumer_group)
        UNION ALL
        SELECT m.consumer_group, false,
               queen._offset_before(p.id, m.subscription_timestamp, p.log_start, p.last_offset,
                                    p.newest_at),
               0, NULL, false
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = u.qid
          AND m.consumer_group = coalesce(p_group, m.consumer_group)
          AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                          WHERE c.partition_id = p.id
                            AND c.consumer_group = m.consumer_group OFFSET 0)) g
    CROSS JOIN LATERAL (SELECT greatest(g.at, p.log_start - 1) AS done) d
    LEFT JOIN LATERAL (
        SELECT s.created_at FROM queen.log_segments s
        WHERE s.partition_id = p.id AND s.base_offset <= d.done + 1 AND p.last_offset > d.done
        ORDER BY s.base_offset DESC LIMIT 1) o ON true
$$;


--
-- Name: _dedup_page(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._dedup_page() RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 131072 $$;


--
-- Name: _delete_partition_key(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._delete_partition_key() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
    DELETE FROM queen.log_partition_keys k WHERE k.id = OLD.id;
    RETURN NULL;
END $$;


--
-- Name: _dlq_status(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._dlq_status(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    WITH letters AS MATERIALIZED (
        SELECT d.partition_id, left(d.error, 200) AS error FROM queen.log_dlq d
        WHERE d.queue_id = ANY (p_scope.queue_ids))
    SELECT jsonb_build_object(
        'totalMessages', count(*), 'currentMessages', count(*),
        'affectedPartitions', count(DISTINCT l.partition_id),
        'topErrors', ARRAY(SELECT jsonb_build_object('error', e.error, 'count', count(*))
                           FROM letters e GROUP BY e.error ORDER BY count(*) DESC, e.error LIMIT 5))
    FROM letters l
$$;


--
-- Name: _drop_invalid_index(text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._drop_invalid_index(p_name text) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF (SELECT NOT i.indisvalid FROM pg_index i
        WHERE i.indexrelid = to_regclass('queen.' || p_name)) THEN
        EXECUTE format('DROP INDEX queen.%I', p_name);
    END IF;
END $$;


--
-- Name: _due_tenants(bigint, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._due_tenants(p_shards bigint, p_now timestamp with time zone) RETURNS uuid[]
    LANGUAGE plpgsql STABLE
    SET enable_sort TO 'off'
    AS $$
DECLARE
    c_few     CONSTANT integer := 200;
    v_tenants uuid[] := ARRAY(
        SELECT t.tenant_id
        FROM queen._timer_shards(p_shards) AS s (shard),
             LATERAL (SELECT t.tenant_id FROM queen.log_timers t
                      WHERE t.shard = s.shard AND t.visible_at <= p_now
                      ORDER BY t.visible_at LIMIT c_few) t
        LIMIT c_few);
BEGIN
    IF cardinality(v_tenants) < c_few THEN
        RETURN ARRAY(SELECT DISTINCT unnest(v_tenants));
    END IF;
    RETURN ARRAY(
        WITH RECURSIVE heads (tenant, place) AS (
            (SELECT t.tenant_id, queen._timer_place(t.attempts, t.deliver_at, t.visible_at)
             FROM queen.log_timers t WHERE t.tenant_id IS NOT NULL AND t.attempts >= 0
             ORDER BY 1, 2 LIMIT 1)
            UNION ALL
            SELECT n.* FROM heads h, LATERAL (
                SELECT t.tenant_id, queen._timer_place(t.attempts, t.deliver_at, t.visible_at)
                FROM queen.log_timers t WHERE t.tenant_id > h.tenant AND t.attempts >= 0
                ORDER BY 1, 2 LIMIT 1) n)
        SELECT h.tenant FROM heads h WHERE h.place <= p_now);
END $$;


--
-- Name: _error_signature(text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._error_signature(p_error text) RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT left(regexp_replace(regexp_replace(regexp_replace(left(coalesce(p_error, ''), 1000),
        '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|\m[0-9a-f]{16,}\M', '<id>', 'gi'),
        '\d{4}-\d\d-\d\d([T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)?)?', '<date>', 'g'),
        '\d+(\.\d+)?', '<n>', 'g'), 120)
$$;


--
-- Name: _expire_behind_leases(uuid, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._expire_behind_leases(p_pid uuid, p_offset bigint) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE queen.log_consumers c SET expired_to = p_offset
    WHERE c.partition_id = p_pid AND c.consumer_group = ANY (ARRAY(
        SELECT k.consumer_group FROM queen.log_consumers k
        WHERE k.partition_id = p_pid AND k.batch_end < p_offset
          AND k.expired_to IS DISTINCT FROM p_offset
        FOR NO KEY UPDATE SKIP LOCKED));
END $$;


--
-- Name: _find_hashes(uuid, bytea, int8multirange, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._find_hashes(p_pid uuid, p_hashes bytea, p_ranges int8multirange, p_since timestamp with time zone) RETURNS TABLE(hash bytea, pos bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT u.h, s.first + u.idx
    FROM (SELECT b.first,
                 substring(t.hashes FROM ((b.first - t.base_offset) * 16 + 1)::integer
                                    FOR ((b.last - b.first + 1) * 16)::integer) AS hashes
          FROM unnest(p_ranges) r,
               queen._hash_rows(p_pid, lower(r), upper(r) - 1) t,
               LATERAL (SELECT greatest(t.base_offset, lower(r)) AS first,
                               least(t.end_offset, upper(r) - 1) AS last) b
          WHERE t.created_at >= p_since
          OFFSET 0) s,
         queen.log_unnest_hashes(s.hashes) u
    -- A single hash is searched for without splitting the row.
    WHERE (octet_length(p_hashes) > 16 OR position(p_hashes IN s.hashes) > 0)
      AND (u.h IN (SELECT n.h FROM queen.log_unnest_hashes(p_hashes) n)) IS TRUE
    OFFSET 0
$$;


--
-- Name: _find_partition(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._find_partition(p_tenant uuid, p_queue text, p_name text) RETURNS TABLE(id uuid, last_offset bigint, log_start bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.id, p.last_offset, p.log_start
    FROM queen.queues q, queen._partition_by_name(q.id, p_name) p
    WHERE q.tenant_id = p_tenant AND q.name = p_queue
$$;


--
-- Name: _fire_lock_timeout(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._fire_lock_timeout() RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT '1s' $$;


--
-- Name: _first_leased_offset(uuid, bigint, bigint, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._first_leased_offset(p_pid uuid, p_log_start bigint, p_last_offset bigint, p_cutoff timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN (
        SELECT min(c.committed + 1) FILTER (WHERE NOT EXISTS (
                   SELECT FROM queen.log_consumers k
                   WHERE k.partition_id = p_pid AND k.consumer_group = c.consumer_group
                     AND (k.batch_end > k.committed AND k.lease_expires_at >= v_now) IS NOT TRUE
                   FOR SHARE SKIP LOCKED))
        FROM queen.log_consumers c
        WHERE c.partition_id = p_pid AND c.committed < p_last_offset
          AND p_cutoff > (SELECT s.created_at FROM queen.log_segments s
                          WHERE s.partition_id = p_pid
                            AND s.base_offset <= greatest(c.committed + 1, p_log_start)
                          ORDER BY s.base_offset DESC LIMIT 1));
END $$;


--
-- Name: _flush_conflict(uuid, uuid, text, text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._flush_conflict(p_query uuid, p_pid uuid, p_group text, p_keys text[]) RETURNS text
    LANGUAGE sql
    AS $$
    SELECT CASE
        WHEN bool_or(s.key IS NULL) THEN 'a window was already flushed'
        WHEN bool_or(s.flush_stale) THEN 'a window changed after it was read'
        -- The lease holder may have read the windows, and would write them back.
        WHEN EXISTS (SELECT FROM queen._cursor(p_pid, p_group) c
                     WHERE c.worker_id <> '' AND c.lease_expires_at > queen._clock())
            THEN 'a batch is being processed' END
    FROM unnest(p_keys) AS k (key)
    LEFT JOIN LATERAL (SELECT s.key, s.flush_stale FROM queen.stream_state s
                       WHERE s.partition_id = p_pid AND s.query_id = p_query AND s.key = k.key
                       OFFSET 0) s ON true
$$;


--
-- Name: _group_figures(uuid, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._group_figures(p_qid uuid, p_group text, p_now timestamp with time zone) RETURNS TABLE(pid uuid, name text, newest_at timestamp with time zone, last_offset bigint, done bigint, backlog bigint, processing bigint, held boolean)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.id, p.name, p.newest_at, p.last_offset, d.done, greatest(p.last_offset - d.done, 0),
           CASE WHEN c.lease_expires_at >= p_now
                THEN least(greatest(c.batch_end - d.done, 0), greatest(p.last_offset - d.done, 0))
                ELSE 0 END,
           coalesce(c.worker_id IS NOT NULL AND c.lease_expires_at >= p_now, false)
    FROM (SELECT min(m.subscription_timestamp) AS at
          FROM queen.consumer_groups_metadata m
          WHERE m.queue_id = p_qid AND m.consumer_group = p_group
            AND p_group <> '__QUEUE_MODE__') g
    CROSS JOIN LATERAL (
        SELECT * FROM queen.log_partitions l WHERE l.queue_id = p_qid OFFSET 0) p
    LEFT JOIN LATERAL (
        SELECT * FROM queen.log_consumers l
        WHERE l.partition_id = p.id AND l.consumer_group = p_group OFFSET 0) c ON true
    CROSS JOIN LATERAL (
        SELECT greatest(p.log_start - 1, CASE
            WHEN c.partition_id IS NOT NULL THEN c.committed
            WHEN g.at IS NOT NULL
            THEN queen._offset_before(p.id, g.at, p.log_start, p.last_offset, p.newest_at)
            ELSE -1 END) AS done) d
$$;


--
-- Name: _group_lock(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._group_lock(p_qid uuid, p_group text) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT hashtextextended(p_qid || '/' || p_group, 43)
$$;


--
-- Name: _group_uses(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._group_uses(p_qid uuid, p_group text) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT EXISTS (SELECT FROM queen.consumer_groups_metadata m
                   WHERE m.queue_id = p_qid AND m.consumer_group = p_group)
        OR EXISTS (SELECT FROM queen.log_partitions p,
                        LATERAL (SELECT FROM queen.log_consumers c
                                 WHERE c.partition_id = p.id AND c.consumer_group = p_group
                                 OFFSET 0) c
                   WHERE p.queue_id = p_qid)
$$;


--
-- Name: _hash_row(uuid, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._hash_row(p_pid uuid, p_offset bigint) RETURNS TABLE(base_offset bigint, created_at timestamp with time zone)
    LANGUAGE sql STABLE
    AS $$
    SELECT t.base_offset, t.created_at FROM queen.log_txns t
    WHERE t.partition_id = p_pid AND t.base_offset <= p_offset
    ORDER BY t.base_offset DESC LIMIT 1
$$;


SET default_tablespace = '';

SET default_table_access_method = heap;

--
-- Name: log_txns; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_txns (
    partition_id uuid NOT NULL,
    base_offset bigint NOT NULL,
    end_offset bigint NOT NULL,
    created_at timestamp with time zone NOT NULL,
    hashes bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.1', autovacuum_vacuum_insert_scale_factor='0.3', autovacuum_vacuum_cost_delay='0', vacuum_truncate='false', toast.autovacuum_vacuum_scale_factor='0.1', toast.autovacuum_vacuum_insert_scale_factor='0.3', toast.autovacuum_vacuum_cost_delay='0', toast.vacuum_truncate='false');
ALTER TABLE ONLY queen.log_txns ALTER COLUMN hashes SET STORAGE EXTERNAL;


--
-- Name: _hash_rows(uuid, bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._hash_rows(p_pid uuid, p_first bigint, p_last bigint) RETURNS SETOF queen.log_txns
    LANGUAGE sql STABLE
    AS $$
    SELECT * FROM queen.log_txns t
    WHERE t.partition_id = p_pid AND t.base_offset <= p_last AND t.end_offset >= p_first
      AND t.base_offset >= coalesce((SELECT h.base_offset FROM queen._hash_row(p_pid, p_first) h),
                                    p_first)
    OFFSET 0
$$;


--
-- Name: _insert_partition_key(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._insert_partition_key() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
    INSERT INTO queen.log_partition_keys VALUES (NEW.id, NEW.queue_id, NEW.name)
    ON CONFLICT DO NOTHING;
    IF NOT FOUND THEN
        -- A data-only restore loads the key before its partition.
        PERFORM FROM queen.log_partition_keys k
        WHERE k.id = NEW.id AND NOT EXISTS (SELECT FROM queen.log_partitions p WHERE p.id = NEW.id);
    END IF;
    RETURN CASE WHEN FOUND THEN NEW END;
END $$;


--
-- Name: _iso(timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._iso(p_at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    SELECT to_char(p_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"')
$$;


--
-- Name: _iso_ms(timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._iso_ms(p_at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    SELECT to_char(p_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
$$;


--
-- Name: _iso_s(timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._iso_s(p_at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    AS $$ SELECT to_char(p_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') $$;


--
-- Name: _join_labels(uuid, text, text, text, text, text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._join_labels(p_tenant uuid, p_namespace text, p_task text, p_group text, p_sub_mode text, p_sub_from text, p_conflate boolean, OUT mode text, OUT at timestamp with time zone, OUT conflates boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_asked record := queen._subscription(p_sub_mode, p_sub_from);
BEGIN
    IF p_namespace = '' AND p_task = '' THEN
        RAISE EXCEPTION 'namespace or task is required' USING ERRCODE = '22023';
    END IF;
    FOR v_try IN 1..2 LOOP
        SELECT m.subscription_mode, m.subscription_timestamp, m.conflation INTO mode, at, conflates
        FROM queen.consumer_groups_metadata m
        WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL
          AND m.partition_name = '' AND m.namespace = p_namespace AND m.task = p_task;
        EXIT WHEN FOUND OR v_try = 2 OR NOT pg_try_advisory_xact_lock(hashtextextended(
            p_tenant || '/' || p_namespace || '/' || p_task || '/' || p_group, 45));
        INSERT INTO queen.consumer_groups_metadata
            (tenant_id, consumer_group, namespace, task, subscription_mode,
             subscription_timestamp, conflation)
        VALUES (p_tenant, p_group, p_namespace, p_task,
                CASE WHEN p_group = '__QUEUE_MODE__' THEN 'all' ELSE v_asked.mode END,
                CASE WHEN p_group = '__QUEUE_MODE__' THEN 'epoch' ELSE v_asked.at END,
                queen._conflates(p_group, p_conflate))
        ON CONFLICT DO NOTHING;
    END LOOP;
END $$;


--
-- Name: queues; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.queues (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    tenant_id uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid NOT NULL,
    name character varying(255) NOT NULL,
    namespace character varying(255),
    task character varying(255),
    priority integer DEFAULT 0 NOT NULL,
    lease_time integer DEFAULT 60 NOT NULL,
    retry_limit integer DEFAULT 3 NOT NULL,
    retry_delay integer,
    ttl integer,
    dead_letter_queue boolean DEFAULT true NOT NULL,
    dlq_after_max_retries boolean DEFAULT true NOT NULL,
    delayed_processing integer DEFAULT 0 NOT NULL,
    window_buffer integer DEFAULT 0 NOT NULL,
    retention_seconds integer DEFAULT 0 NOT NULL,
    completed_retention_seconds integer DEFAULT 0 NOT NULL,
    retention_enabled boolean DEFAULT false NOT NULL,
    encryption_enabled boolean DEFAULT false NOT NULL,
    max_wait_time_seconds integer DEFAULT 0 NOT NULL,
    max_queue_size integer DEFAULT 0 NOT NULL,
    min_pop_wait_time integer DEFAULT 0 NOT NULL,
    dedup_window_seconds integer DEFAULT 3600 NOT NULL,
    retention_sink_hold text DEFAULT ''::text NOT NULL,
    retention_sink_hold_max_seconds integer DEFAULT 604800 NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    partitions_deleted bigint DEFAULT 0 NOT NULL,
    CONSTRAINT queues_name_check CHECK (((name)::text <> ''::text))
);


--
-- Name: _join_queue(uuid, text, text, text, text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._join_queue(p_tenant uuid, p_queue text, p_group text, p_sub_mode text, p_sub_from text, p_conflate boolean, OUT queue queen.queues, OUT conflates boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_sub record;
BEGIN
    IF p_sub_mode = 'none' THEN
        SELECT * INTO queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
        SELECT m.conflation INTO conflates FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = queue.id AND m.consumer_group = p_group;
        RETURN;
    END IF;
    v_sub := queen._subscription(p_sub_mode, p_sub_from);
    FOR v_try IN 1..2 LOOP
        SELECT * INTO queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
        EXIT WHEN FOUND OR v_try = 2
            OR NOT pg_try_advisory_xact_lock(queen._queue_lock(p_tenant, p_queue));
        PERFORM queen._provision_queues(ARRAY[p_tenant], ARRAY[p_queue]);
    END LOOP;
    IF queue.id IS NOT NULL THEN
        conflates := queen._register_group(p_tenant, queue.id, p_group, v_sub.mode, v_sub.at,
                                           p_conflate);
    END IF;
END $$;


--
-- Name: _keep_only(text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._keep_only(p_signatures text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_keep oid[] := ARRAY(SELECT ('queen.' || s)::regprocedure::oid FROM unnest(p_signatures) s);
    v_old  regprocedure;
BEGIN
    FOR v_old IN
        SELECT p.oid::regprocedure
        FROM pg_proc p
        WHERE p.pronamespace = 'queen'::regnamespace
          AND p.proname IN (SELECT k.proname FROM pg_proc k WHERE k.oid = ANY (v_keep))
          AND NOT p.oid = ANY (v_keep)
    LOOP
        EXECUTE format('DROP FUNCTION %s', v_old);
    END LOOP;
END $$;


--
-- Name: _kv_expiry(timestamp with time zone, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_expiry(p_now timestamp with time zone, p_seconds bigint) RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    AS $$
    SELECT CASE WHEN p_seconds = 0 THEN 'infinity' ELSE p_now + make_interval(secs => p_seconds) END
$$;


--
-- Name: _kv_get_many(uuid, jsonb, timestamp with time zone, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_get_many(p_tenant uuid, p_op jsonb, p_now timestamp with time zone, INOUT p_bytes bigint, OUT o_members text) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_key   text;
    v_row   queen.kv;
    v_rows  text[] := '{}';
    v_found text[] := '{}';
BEGIN
    FOR v_key IN
        SELECT DISTINCT e COLLATE "C" FROM jsonb_array_elements_text(p_op -> 'keys') e ORDER BY 1
    LOOP
        SELECT * INTO v_row FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = p_op ->> 'ns' AND k.key = v_key
          AND k.expires_at > p_now;
        CONTINUE WHEN NOT FOUND;
        v_found := v_found || v_key;
        IF p_bytes < queen._kv_read_limit() THEN
            v_rows := v_rows || ('{' || queen._kv_members(v_row, false) || '}');
            p_bytes := p_bytes + octet_length(v_row.value);
        END IF;
    END LOOP;
    o_members := format(
        '"rows":[%s],"missing":%s,"truncated":%s', array_to_string(v_rows, ','),
        to_json(ARRAY(SELECT e FROM jsonb_array_elements_text(p_op -> 'keys') e
                      WHERE e NOT IN (SELECT unnest(v_found)))),
        to_json(cardinality(v_rows) < cardinality(v_found)));
END $$;


--
-- Name: kv; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.kv (
    tenant_id uuid NOT NULL,
    version bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    updated_at timestamp with time zone NOT NULL,
    namespace text NOT NULL COLLATE pg_catalog."C",
    key text NOT NULL COLLATE pg_catalog."C",
    value text NOT NULL
)
WITH (fillfactor='85', autovacuum_vacuum_scale_factor='0.05', vacuum_truncate='false');


--
-- Name: _kv_list_members(queen.kv, boolean, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_list_members(p_row queen.kv, p_keys_only boolean, p_now timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    AS $$
    SELECT format('"key":%s%s,"version":%s,"expiresAt":%s,"updatedAt":"%s","expired":%s',
                  to_json(p_row.key), CASE WHEN NOT p_keys_only THEN ',"value":' || p_row.value END,
                  p_row.version, coalesce('"' || queen._iso(p_row.expires_at) || '"', 'null'),
                  queen._iso(p_row.updated_at), to_json(p_row.expires_at <= p_now))
$$;


--
-- Name: _kv_lock(integer[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_lock(p_stripes integer[]) RETURNS timestamp with time zone
    LANGUAGE plpgsql
    SET lock_timeout TO '5s'
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(778120020, s.stripe)
    FROM (SELECT DISTINCT unnest(p_stripes) AS stripe ORDER BY 1) s;
    RETURN queen._clock();
END $$;


--
-- Name: _kv_members(queen.kv, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_members(p_row queen.kv, p_keys_only boolean) RETURNS text
    LANGUAGE sql STABLE
    AS $$
    SELECT format('"key":%s%s,"version":%s,"expiresAt":%s,"updatedAt":%s', to_json(p_row.key),
                  CASE WHEN NOT p_keys_only THEN ',"value":' || p_row.value END, p_row.version,
                  queen._kv_time(p_row.expires_at), queen._kv_time(p_row.updated_at))
$$;


--
-- Name: _kv_page(uuid, jsonb, timestamp with time zone, boolean, boolean, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_page(p_tenant uuid, p_op jsonb, p_now timestamp with time zone, p_list boolean, p_expired boolean, INOUT p_bytes bigint, OUT o_members text) RETURNS record
    LANGUAGE plpgsql STABLE
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_prefix    text := coalesce(p_op ->> 'prefix', '');
    v_after     text := coalesce(p_op ->> 'after', '');
    v_limit     integer := p_op ->> 'limit';
    v_keys_only boolean := p_op ->> 'keysOnly';
    v_last      text := v_after;
    v_truncated boolean := false;
    v_row       queen.kv;
    v_rows      text[] := '{}';
BEGIN
    FOR v_row IN
        SELECT * FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = p_op ->> 'ns'
          AND k.key >= v_prefix AND k.key > v_after
          -- The first key beyond the prefix ends the scan, even if it has expired.
          AND (p_expired OR k.expires_at > p_now OR NOT starts_with(k.key, v_prefix))
        ORDER BY k.key
        LIMIT v_limit + 1
    LOOP
        EXIT WHEN NOT starts_with(v_row.key, v_prefix);
        v_truncated := cardinality(v_rows) = v_limit
                       OR (NOT v_keys_only AND p_bytes >= queen._kv_read_limit());
        EXIT WHEN v_truncated;
        v_rows := v_rows || ('{' || CASE WHEN p_list
                                         THEN queen._kv_list_members(v_row, v_keys_only, p_now)
                                         ELSE queen._kv_members(v_row, v_keys_only) END || '}');
        v_last := v_row.key;
        IF NOT v_keys_only THEN
            p_bytes := p_bytes + octet_length(v_row.value);
        END IF;
    END LOOP;
    o_members := format('"rows":[%s],"truncated":%s,"nextAfter":%s', array_to_string(v_rows, ','),
                        to_json(v_truncated),
                        CASE WHEN v_truncated THEN to_json(v_last) ELSE 'null' END);
END $$;


--
-- Name: _kv_read_limit(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_read_limit() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 4 * 1024 * 1024::bigint $$;


--
-- Name: _kv_store(uuid, text, text, text, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_store(p_tenant uuid, p_ns text, p_key text, p_value text, p_expires timestamp with time zone, p_now timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_version bigint := nextval('queen.kv_version');
BEGIN
    INSERT INTO queen.kv (tenant_id, namespace, key, value, version, expires_at, updated_at)
    VALUES (p_tenant, p_ns, p_key, p_value, v_version, p_expires, p_now)
    ON CONFLICT (tenant_id, namespace, key) DO UPDATE
    SET value = p_value, version = v_version, expires_at = p_expires, updated_at = p_now;
    RETURN v_version;
END $$;


--
-- Name: _kv_stripe(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_stripe(p_tenant uuid, p_ns text, p_key text) RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT (uuid_hash(p_tenant) # hashtext(p_ns || '/' ||
            CASE WHEN p_ns = 'queen-locks' THEN split_part(p_key, '#', 1) ELSE p_key END)) & 1023
$$;


--
-- Name: _kv_time(timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_time(p_at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    AS $$
    SELECT CASE WHEN p_at = 'infinity' THEN 'null'
                ELSE '"' || rtrim(rtrim(queen._iso(p_at), '0Z'), '.') || '+00:00"' END
$$;


--
-- Name: _kv_write(uuid, jsonb, queen.kv, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._kv_write(p_tenant uuid, p_op jsonb, p_row queen.kv, p_now timestamp with time zone, OUT o_reason text, OUT o_value text, OUT o_version bigint) RETURNS record
    LANGUAGE plpgsql
    AS $_$
DECLARE
    v_expect  bigint := p_op ->> 'expect';
    v_expires timestamptz := queen._kv_expiry(p_now, (p_op ->> 'ttl')::bigint);
    v_sum     numeric;
BEGIN
    o_value := coalesce(p_row.value, 'null');
    o_version := coalesce(p_row.version, 0);
    IF v_expect <> o_version THEN
        o_reason := CASE WHEN v_expect = 0 THEN 'exists' WHEN o_version = 0 THEN 'absent'
                         ELSE 'version' END;
        RETURN;
    END IF;

    CASE p_op ->> 'op'
    WHEN 'check' THEN
        o_value := NULL;
        RETURN;
    WHEN 'delete' THEN
        IF o_version > 0 THEN
            DELETE FROM queen.kv k
            WHERE k.tenant_id = p_tenant AND k.namespace = p_row.namespace AND k.key = p_row.key;
        ELSIF v_expect IS NULL THEN
            o_reason := 'absent';
        END IF;
        RETURN;
    WHEN 'incr' THEN
        o_value := coalesce(p_row.value, '0');
        -- The bounds on length and exponent keep the cast from overflowing.
        IF octet_length(o_value) > 4096 OR o_value !~ '^-?[0-9.]+([eE][-+]?[0-9]{1,3})?$' THEN
            o_reason := 'type';
            o_value := '0';
            RETURN;
        END IF;
        v_sum := o_value::numeric + (p_op ->> 'delta')::numeric;
        IF v_sum < (p_op ->> 'min')::numeric OR v_sum > (p_op ->> 'max')::numeric THEN
            o_reason := 'limit';
            RETURN;
        END IF;
        o_value := trim_scale(v_sum);
        v_expires := coalesce(p_row.expires_at, v_expires);
    WHEN 'put', 'putIfAbsent' THEN
        o_value := p_op ->> 'value';
    END CASE;
    o_version := queen._kv_store(p_tenant, p_op ->> 'ns', p_op ->> 'key', o_value, v_expires, p_now);
END $_$;


--
-- Name: _labels(text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._labels(p_name text, OUT namespace text, OUT task text) RETURNS record
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT split_part(p_name, '.', 1), split_part(p_name, '.', 2)
$$;


--
-- Name: _lease_seconds(integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lease_seconds(p_asked integer, p_queue integer) RETURNS integer
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT coalesce(nullif(greatest(p_asked, 0), 0), nullif(greatest(p_queue, 0), 0), 60)
$$;


--
-- Name: _lease_status(queen.report_scope, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lease_status(p_scope queen.report_scope, p_now timestamp with time zone) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object('active', count(*), 'partitionsWithLeases', count(DISTINCT p.id),
                              'totalBatchSize', coalesce(sum(c.size), 0))
    FROM queen.log_partitions p,
         LATERAL (SELECT c.batch_end - c.committed AS size FROM queen.log_consumers c
                  WHERE c.partition_id = p.id AND c.lease_expires_at >= p_now
                    AND c.batch_end IS NOT NULL OFFSET 0) c
    WHERE p.queue_id = ANY (p_scope.queue_ids)
$$;


--
-- Name: _leased_cursors(uuid, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._leased_cursors(p_tenant uuid, p_worker text, p_now timestamp with time zone) RETURNS TABLE(partition_id uuid, consumer_group text)
    LANGUAGE sql STABLE
    AS $$
    SELECT DISTINCT l.partition_id, l.consumer_group
    FROM queen.log_leases l,
         queen._cursor(l.partition_id, l.consumer_group) c,
         queen._partition_names(l.partition_id) p
    WHERE l.worker_id = p_worker AND c.worker_id = p_worker AND c.lease_expires_at > p_now
      AND p.tenant_id = coalesce(p_tenant, p.tenant_id)
$$;


--
-- Name: _leased_hashes(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._leased_hashes(p_pid uuid, p_group text, p_worker text) RETURNS bytea[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_first bigint;
    v_last  bigint;
BEGIN
    SELECT CASE WHEN c.lease_conflated THEN c.batch_end
                ELSE greatest(c.committed + 1, p.log_start) END, c.batch_end
    INTO v_first, v_last
    FROM queen.log_consumers c, queen.log_partitions p
    WHERE p.id = p_pid AND c.partition_id = p_pid AND c.consumer_group = p_group
      AND c.worker_id = p_worker AND c.lease_expires_at > queen._clock();
    RETURN (SELECT array_agg(u.h ORDER BY t.first, u.idx)
            FROM (SELECT f.first,
                         substring(r.hashes FROM ((f.first - r.base_offset) * 16 + 1)::integer
                                            FOR ((v_last - f.first + 1) * 16)::integer) AS hashes
                  FROM queen._hash_rows(p_pid, v_first, v_last) r,
                       greatest(r.base_offset, v_first) AS f (first)
                  OFFSET 0) t,
                 queen.log_unnest_hashes(t.hashes) u);
END $$;


--
-- Name: _letters(uuid[], bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._letters(p_ids uuid[], p_bytes bigint) RETURNS TABLE(id uuid, partition_id uuid, queue text, partition text, consumer_group text, "offset" bigint, message_id uuid, transaction_id text, trace_id uuid, producer_sub text, payload bytea, encrypted boolean, available boolean, error text, retry_count integer, created_at timestamp with time zone, failed_at timestamp with time zone, timer_key text)
    LANGUAGE sql STABLE
    AS $$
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


--
-- Name: _lock_group_cursors(uuid[], text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lock_group_cursors(p_pids uuid[], p_group text) RETURNS tid[]
    LANGUAGE sql
    AS $$
    SELECT ARRAY(SELECT c.ctid
                 FROM (SELECT unnest(p_pids) AS pid ORDER BY 1) u,
                      LATERAL (SELECT c.ctid FROM queen.log_consumers c
                               WHERE c.partition_id = u.pid AND c.consumer_group = p_group
                               FOR UPDATE) c)
$$;


--
-- Name: _lock_new_cursor(uuid, uuid, text, text, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lock_new_cursor(p_qid uuid, p_pid uuid, p_group text, p_sub_mode text, p_sub_from text, p_now timestamp with time zone) RETURNS TABLE(tid tid, committed bigint)
    LANGUAGE plpgsql ROWS 1
    AS $$
DECLARE
    v_sub record := queen._subscription(p_sub_mode, p_sub_from);
BEGIN
    IF queen._create_cursor(p_qid, p_pid, p_group, v_sub.mode, v_sub.at) THEN
        RETURN QUERY
        SELECT k.ctid, k.committed FROM queen.log_consumers k
        WHERE k.partition_id = p_pid AND k.consumer_group = p_group
          AND (k.worker_id IS NOT NULL AND k.lease_expires_at >= p_now) IS NOT TRUE
        FOR UPDATE SKIP LOCKED;
    END IF;
END $$;


--
-- Name: _lock_partitions(uuid[], text[], text[], uuid[], boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lock_partitions(p_tenants uuid[], p_queues text[], p_partitions text[], p_cached uuid[], p_wait boolean) RETURNS tid[]
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_ids  uuid[] := CASE WHEN NOT p_wait THEN p_cached END;
    v_rows tid[];
BEGIN
    IF ('00000000-0000-0000-0000-000000000000' <> ALL (v_ids)) IS NOT TRUE THEN
        v_ids := queen._partition_ids(p_tenants, p_queues, p_partitions, v_ids);
    END IF;
    IF array_position(v_ids, NULL) IS NOT NULL THEN
        BEGIN
            PERFORM queen._provision(p_tenants, p_queues, p_partitions);
        EXCEPTION WHEN lock_not_available THEN
            IF p_wait THEN
                RAISE;
            END IF;
        END;
        v_ids := queen._partition_ids(p_tenants, p_queues, p_partitions, v_ids);
    END IF;
    IF NOT p_wait THEN
        RETURN ARRAY(SELECT (SELECT p.ctid FROM queen.log_partitions p
                             WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1
                             FOR NO KEY UPDATE SKIP LOCKED)
                     FROM unnest(v_ids) AS w (id));
    END IF;
    SELECT array_agg(l.tid ORDER BY w.n) INTO v_rows
    FROM (SELECT * FROM unnest(v_ids) WITH ORDINALITY AS u (id, n) ORDER BY u.id OFFSET 0) w
    LEFT JOIN LATERAL (SELECT p.ctid AS tid FROM queen.log_partitions p
                       WHERE p.id BETWEEN w.id AND w.id ORDER BY p.id DESC LIMIT 1
                       FOR NO KEY UPDATE) l ON true;
    IF array_position(v_rows, NULL) IS NOT NULL THEN
        RAISE EXCEPTION 'QVANISHED: a partition was deleted' USING ERRCODE = '40001';
    END IF;
    RETURN v_rows;
END $$;


--
-- Name: _lock_position_cursors(uuid, jsonb, uuid[], text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lock_position_cursors(p_tenant uuid, p_positions jsonb, p_ack_pids uuid[], p_ack_groups text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_key record;
BEGIN
    FOR v_key IN
        SELECT o.pid, o.grp FROM queen._position_ops(p_tenant, p_positions) o
        UNION
        SELECT a.pid, a.grp
        FROM unnest(p_ack_pids, p_ack_groups) AS a (pid, grp), queen._partition_names(a.pid) p
        WHERE p.tenant_id = p_tenant
        ORDER BY 1, 2
    LOOP
        PERFORM 1 FROM queen.log_consumers c
        WHERE c.partition_id = v_key.pid AND c.consumer_group = v_key.grp FOR UPDATE;
    END LOOP;
END $$;


--
-- Name: _lock_stream(uuid, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lock_stream(p_query uuid, p_pid uuid) RETURNS void
    LANGUAGE sql
    AS $$ SELECT pg_advisory_xact_lock(hashtextextended(p_query || '/' || p_pid, 46)) $$;


--
-- Name: _lock_timers(uuid[], text[], text[], uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lock_timers(p_tenants uuid[], p_queues text[], p_keys text[], p_tokens uuid[]) RETURNS tid[]
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT (SELECT t.ctid FROM queen.log_timers t
                WHERE t.claim_token = k.token
                  AND t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
                FOR UPDATE SKIP LOCKED)
        FROM unnest(p_tenants, p_queues, p_keys, p_tokens) AS k (tenant, queue, key, token));
END $$;


--
-- Name: _lost_leases(uuid, text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lost_leases(p_tenant uuid, p_leases text[]) RETURNS text[]
    LANGUAGE sql STABLE
    AS $$
    SELECT ARRAY(SELECT DISTINCT l FROM unnest(p_leases) l
                 WHERE NOT EXISTS (SELECT FROM queen._leased_cursors(p_tenant, l, queen._clock()))
                 ORDER BY 1)
$$;


--
-- Name: _max_advisory_locks(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._max_advisory_locks() RETURNS integer
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 128 $$;


--
-- Name: _message_groups(uuid, uuid, bigint, bigint, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_groups(p_qid uuid, p_pid uuid, p_log_start bigint, p_last_offset bigint, p_newest timestamp with time zone, p_now timestamp with time zone) RETURNS TABLE(name text, committed bigint, leased_to bigint, expires_at timestamp with time zone)
    LANGUAGE sql STABLE ROWS 4
    AS $$
    SELECT c.consumer_group, c.committed,
           CASE WHEN c.lease_expires_at >= p_now AND c.batch_end > c.committed
                THEN c.batch_end END,
           CASE WHEN c.lease_expires_at >= p_now AND c.batch_end > c.committed
                THEN c.lease_expires_at END
    FROM queen.log_consumers c
    WHERE c.partition_id = p_pid
    UNION ALL
    SELECT m.consumer_group,
           queen._offset_before(p_pid, m.subscription_timestamp, p_log_start, p_last_offset,
                                p_newest),
           NULL, NULL
    FROM queen.consumer_groups_metadata m
    WHERE m.queue_id = p_qid AND m.consumer_group <> '__QUEUE_MODE__'
      AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                      WHERE c.partition_id = p_pid AND c.consumer_group = m.consumer_group OFFSET 0)
$$;


--
-- Name: _message_letters(uuid, uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_letters(p_tenant uuid, p_pid uuid, p_txn text) RETURNS uuid[]
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    AS $$
    SELECT ARRAY(
        SELECT l.id
        FROM (SELECT * FROM queen.log_dlq d
              WHERE hashtextextended(d.transaction_id, uuid_hash(d.partition_id))
                    = hashtextextended(p_txn, uuid_hash(p_pid)) OFFSET 0) l
        WHERE l.partition_id = p_pid AND l.transaction_id = p_txn
          AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = l.queue_id)
        ORDER BY l.failed_at DESC, l.id DESC)
$$;


--
-- Name: _message_place(uuid, timestamp with time zone, bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_place(p_pid uuid, p_now timestamp with time zone, p_low bigint DEFAULT NULL::bigint, p_high bigint DEFAULT NULL::bigint) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'id', p.id, 'partition', p.name, 'queue', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'priority', q.priority,
        'dropped', ARRAY(SELECT o."offset" FROM queen.log_dropped o
                         WHERE o.queue_id = q.id AND o.partition_id = p.id
                           AND o."offset" BETWEEN p_low AND p_high),
        'groups', (SELECT coalesce(jsonb_agg(jsonb_build_object(
                              'name', g.name, 'committed', g.committed, 'leasedTo', g.leased_to,
                              'expires', (extract(epoch FROM g.expires_at) * 1000000)::bigint)
                              ORDER BY g.name), '[]')
                   FROM queen._message_groups(q.id, p.id, p.log_start, p.last_offset, p.newest_at,
                                              p_now) g))
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid
$$;


--
-- Name: _message_round(uuid[], bigint[], bigint[], timestamp with time zone, integer, integer, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_round(p_pids uuid[], p_lows bigint[], p_highs bigint[], p_from timestamp with time zone, p_most integer, p_want integer, p_dead boolean) RETURNS TABLE(ord bigint, pid uuid, base_offset bigint, created_at timestamp with time zone, low bigint, high bigint, bytes integer, total numeric)
    LANGUAGE sql STABLE
    AS $$
    SELECT w.ord, w.pid, w.base_offset, w.created_at, w.low, w.high, w.bytes, w.total
    FROM (SELECT t.pid, s.*, row_number() OVER newest AS ord,
                 sum(s.high - s.low + 1) OVER newest - (s.high - s.low + 1) AS before,
                 sum(s.high - s.low + 1) OVER () AS total
          FROM unnest(p_pids, p_lows, p_highs) AS t (pid, low, high)
          CROSS JOIN LATERAL queen._message_slices(
              t.pid, t.low, t.high, p_from, p_most, p_dead) s
          WINDOW newest AS (ORDER BY s.created_at DESC, t.pid, s.high DESC)) w
    WHERE w.before < p_want
$$;


--
-- Name: _message_slices(uuid, bigint, bigint, timestamp with time zone, integer, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_slices(p_pid uuid, p_low bigint, p_high bigint, p_from timestamp with time zone, p_most integer, p_dead boolean) RETURNS TABLE(base_offset bigint, created_at timestamp with time zone, low bigint, high bigint, bytes integer)
    LANGUAGE plpgsql STABLE ROWS 10
    AS $$
DECLARE
    v_left bigint := p_most;
    v_end  bigint;
BEGIN
    IF p_high < p_low THEN
        RETURN;
    END IF;
    IF p_dead THEN
        FOR low, base_offset, created_at, bytes IN
            SELECT d.at, s.base_offset, s.created_at, s.bytes
            FROM ((SELECT DISTINCT l."offset" AS at FROM queen.log_dlq l
                   WHERE l.partition_id = p_pid AND l."offset" >= p_low AND l."offset" <= p_high
                   ORDER BY 1 DESC LIMIT p_most)
                  UNION
                  (SELECT o."offset" FROM queen.log_dropped o
                   WHERE o.queue_id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_pid)
                     AND o.partition_id = p_pid AND o."offset" BETWEEN p_low AND p_high
                   ORDER BY 1 DESC LIMIT p_most)
                  ORDER BY 1 DESC) d
            CROSS JOIN LATERAL (
                SELECT g.base_offset, g.created_at, octet_length(g.blob) AS bytes
                FROM queen.log_segments g
                WHERE g.partition_id = p_pid AND g.base_offset <= d.at
                ORDER BY g.base_offset DESC LIMIT 1) s
            ORDER BY d.at DESC
        LOOP
            EXIT WHEN v_left <= 0 OR created_at < p_from;
            high := low;
            RETURN NEXT;
            v_left := v_left - 1;
        END LOOP;
    ELSE
        FOR base_offset, v_end, created_at, bytes IN
            SELECT g.base_offset, g.end_offset, g.created_at, octet_length(g.blob)
            FROM queen.log_segments g
            WHERE g.partition_id = p_pid AND g.base_offset <= p_high
            ORDER BY g.base_offset DESC
        LOOP
            EXIT WHEN v_left <= 0 OR created_at < p_from OR v_end < p_low;
            low := greatest(base_offset, p_low);
            high := least(v_end, p_high);
            RETURN NEXT;
            v_left := v_left - (high - low + 1);
        END LOOP;
    END IF;
END $$;


--
-- Name: _message_stats(numeric, numeric, numeric, numeric, numeric, numeric); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_stats(p_total numeric, p_backlog numeric, p_processing numeric, p_dead numeric, p_dead_kept numeric, p_dropped numeric DEFAULT 0) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT jsonb_build_object(
        'total', coalesce(p_total, 0),
        'pending', coalesce(p_backlog - p_processing, 0),
        'processing', coalesce(p_processing, 0),
        'completed', coalesce(greatest(p_total - p_backlog - p_dead_kept - p_dropped, 0), 0),
        'failed', NULL, 'deadLetter', coalesce(p_dead, 0), 'dropped', coalesce(p_dropped, 0))
$$;


--
-- Name: _newest_queues(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._newest_queues(p_tenant uuid) RETURNS SETOF queen.queues
    LANGUAGE sql STABLE
    AS $$
    SELECT * FROM queen.queues q WHERE q.tenant_id = p_tenant
    ORDER BY q.created_at DESC, q.name LIMIT 10000
$$;


--
-- Name: _next_segment(uuid, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._next_segment(p_pid uuid, p_offset bigint) RETURNS TABLE(base_offset bigint, created_at timestamp with time zone)
    LANGUAGE sql STABLE
    AS $$
    (SELECT h.base_offset, h.created_at
     FROM (SELECT s.base_offset, s.end_offset, s.created_at FROM queen.log_segments s
           WHERE s.partition_id = p_pid AND s.base_offset <= p_offset
           ORDER BY s.base_offset DESC LIMIT 1) h
     WHERE h.end_offset >= p_offset)
    UNION ALL
    (SELECT s.base_offset, s.created_at FROM queen.log_segments s
     WHERE s.partition_id = p_pid AND s.base_offset > p_offset
     ORDER BY s.base_offset LIMIT 1)
    LIMIT 1
$$;


--
-- Name: _note_empty_scan(uuid[], text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._note_empty_scan(p_qids uuid[], p_group text, p_scan_at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_qid  uuid;
    v_mark record;
    v_locks integer := 0;
BEGIN
    FOREACH v_qid IN ARRAY p_qids LOOP
        SELECT w.last_empty_scan_at, w.updated_at INTO v_mark
        FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
        IF NOT FOUND THEN
            -- Somebody who moved cursors back has deleted it: the scan starts at the epoch again.
            v_locks := v_locks + 1;
            CONTINUE WHEN v_locks > queen._max_advisory_locks();
            IF pg_try_advisory_xact_lock(hashtextextended(v_qid || '/' || p_group, 44)) THEN
                PERFORM 1 FROM queen.queues q WHERE q.id = v_qid FOR KEY SHARE SKIP LOCKED;
                IF FOUND THEN
                    INSERT INTO queen.consumer_watermarks (queue_id, consumer_group, updated_at)
                    VALUES (v_qid, p_group, 'epoch')
                    ON CONFLICT DO NOTHING;
                END IF;
            END IF;
            CONTINUE;
        END IF;
        CONTINUE WHEN v_mark.updated_at > p_scan_at - interval '30 s'
            AND v_mark.updated_at < p_scan_at + interval '30 s';
        SELECT w.last_empty_scan_at, w.updated_at INTO v_mark
        FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group
        FOR UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND OR (v_mark.updated_at > p_scan_at - interval '30 s'
                                    AND v_mark.updated_at < p_scan_at + interval '30 s');
        UPDATE queen.consumer_watermarks w SET
            updated_at = p_scan_at,
            last_empty_scan_at = CASE WHEN EXISTS (
                SELECT 1
                FROM queen.log_partitions p
                LEFT JOIN queen.log_consumers c
                  ON c.partition_id = p.id AND c.consumer_group = p_group
                WHERE p.queue_id = v_qid
                  AND p.last_write_at >= (SELECT queen._scan_floor(v_qid, p_group, p_scan_at))
                  AND (c.partition_id IS NULL OR p.last_offset > c.committed))
                THEN CASE WHEN w.last_empty_scan_at > p_scan_at THEN 'epoch'
                          ELSE w.last_empty_scan_at END
                ELSE p_scan_at END
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
    END LOOP;
END $$;


--
-- Name: _note_repair(uuid, text, text, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._note_repair(p_tenant uuid, p_queue text, p_group text, p_partition text, p_reason text) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    INSERT INTO queen.hotlist_repairs AS r
        (tenant_id, queue_name, consumer_group, partition_name, repair_at, reason)
    VALUES (p_tenant, p_queue, p_group, p_partition, v_now, p_reason)
    ON CONFLICT (tenant_id, queue_name, consumer_group) DO UPDATE SET
        partition_name = CASE WHEN r.partition_name = excluded.partition_name
                                OR r.repair_at < v_now - interval '1 hour'
                              THEN excluded.partition_name END,
        repair_at = greatest(excluded.repair_at, r.repair_at + interval '1 microsecond'),
        reason = excluded.reason;
END $$;


--
-- Name: _offset_before(uuid, timestamp with time zone, bigint, bigint, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._offset_before(p_pid uuid, p_at timestamp with time zone, p_log_start bigint, p_last_offset bigint, p_newest timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    IF p_newest < p_at THEN
        RETURN p_last_offset;
    END IF;
    RETURN coalesce((SELECT s.base_offset - 1 FROM queen.log_segments s
                     WHERE s.partition_id = p_pid AND s.base_offset >= p_log_start
                       AND s.created_at >= p_at
                     ORDER BY s.base_offset LIMIT 1), p_last_offset);
END $$;


--
-- Name: _offset_until(uuid, timestamp with time zone, bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._offset_until(p_pid uuid, p_at timestamp with time zone, p_low bigint, p_high bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_low  bigint := p_low;
    v_high bigint := p_high;
    v_seg  record;
BEGIN
    WHILE v_low < v_high LOOP
        SELECT s.base_offset, s.end_offset, s.created_at INTO v_seg
        FROM queen.log_segments s
        WHERE s.partition_id = p_pid AND s.base_offset <= v_low + (v_high - v_low + 1) / 2
        ORDER BY s.base_offset DESC LIMIT 1;
        IF NOT FOUND THEN
            RETURN p_low;  -- retention emptied the partition after the caller looked
        ELSIF v_seg.created_at > p_at THEN
            v_high := v_seg.base_offset - 1;
        ELSE
            v_low := least(v_seg.end_offset, v_high);
        END IF;
    END LOOP;
    RETURN v_low;
END $$;


--
-- Name: _older(timestamp with time zone, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._older(p_now timestamp with time zone, p_seconds integer) RETURNS timestamp with time zone
    LANGUAGE sql STABLE PARALLEL SAFE
    AS $$
    SELECT CASE WHEN p_seconds > 0 THEN p_now - make_interval(secs => p_seconds)
                ELSE 'infinity' END
$$;


--
-- Name: _option_fault(text, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._option_fault(p_option text, p_value jsonb) RETURNS text
    LANGUAGE plpgsql IMMUTABLE
    AS $_$
DECLARE
    v_opt  record;
    v_text text := p_value #>> '{}';
BEGIN
    SELECT * INTO v_opt FROM queen._queue_options() o WHERE o.option = p_option;
    IF NOT FOUND THEN
        RETURN format('unknown option "%s"; allowed: %s', p_option,
                      (SELECT string_agg(o.option, ', ' ORDER BY o.ord)
                       FROM queen._queue_options() o));
    ELSIF jsonb_typeof(p_value) = 'null' THEN
        RETURN NULL;
    ELSIF v_opt.kind = 'boolean' THEN
        RETURN CASE WHEN jsonb_typeof(p_value) <> 'boolean'
                    THEN format('%s must be a boolean', p_option) END;
    ELSIF v_opt.kind = 'integer' THEN
        IF jsonb_typeof(p_value) <> 'number' OR v_text::numeric <> trunc(v_text::numeric) THEN
            RETURN format('%s must be an integer', p_option);
        ELSIF NOT v_opt.clamped AND v_text::numeric NOT BETWEEN v_opt.low AND v_opt.high THEN
            RETURN format('%s must be between %s and %s', p_option, v_opt.low, v_opt.high);
        END IF;
    ELSIF jsonb_typeof(p_value) <> 'string' THEN
        RETURN format('%s must be a string', p_option);
    ELSIF octet_length(v_text) > v_opt.high THEN
        RETURN format('%s must have at most %s bytes', p_option, v_opt.high);
    ELSIF p_option = 'retentionSinkHold' AND v_text !~ '^[A-Za-z0-9._-]*$' THEN
        RETURN format('%s may hold letters, digits, dot, underscore and hyphen only', p_option);
    END IF;
    RETURN NULL;
END $_$;


--
-- Name: _options_of(queen.queues); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._options_of(p_queue queen.queues) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'namespace', coalesce(p_queue.namespace, ''), 'task', coalesce(p_queue.task, ''),
        'priority', p_queue.priority, 'leaseTime', p_queue.lease_time,
        'retryLimit', p_queue.retry_limit, 'retryDelay', coalesce(p_queue.retry_delay, 1000),
        'maxSize', p_queue.max_queue_size, 'ttl', coalesce(p_queue.ttl, 3600),
        'deadLetterQueue', p_queue.dead_letter_queue,
        'dlqAfterMaxRetries', p_queue.dlq_after_max_retries,
        'delayedProcessing', p_queue.delayed_processing, 'windowBuffer', p_queue.window_buffer,
        'retentionSeconds', p_queue.retention_seconds,
        'completedRetentionSeconds', p_queue.completed_retention_seconds,
        'retentionEnabled', p_queue.retention_enabled,
        'encryptionEnabled', p_queue.encryption_enabled,
        'maxWaitTimeSeconds', p_queue.max_wait_time_seconds,
        'minPopWaitTime', p_queue.min_pop_wait_time,
        'dedupWindowSeconds', p_queue.dedup_window_seconds,
        'retentionSinkHold', p_queue.retention_sink_hold,
        'retentionSinkHoldMaxSeconds', p_queue.retention_sink_hold_max_seconds)
$$;


--
-- Name: _page_end(bigint, integer, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._page_end(p_rows bigint, p_limit integer, p_last text) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT to_jsonb(CASE WHEN p_rows > p_limit THEN p_last END) $$;


--
-- Name: _partition_by_name(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._partition_by_name(p_queue_id uuid, p_name text) RETURNS TABLE(id uuid, last_offset bigint, log_start bigint, newest_at timestamp with time zone)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.id, p.last_offset, p.log_start, p.newest_at FROM queen.log_partitions p
    WHERE p.queue_id = p_queue_id AND p.name BETWEEN p_name AND p_name
    ORDER BY p.name DESC LIMIT 1
$$;


--
-- Name: _partition_id(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._partition_id(p_qid uuid, p_name text) RETURNS uuid
    LANGUAGE sql STABLE STRICT
    SET enable_sort TO 'off'
    AS $$
    SELECT p.id FROM queen._partition_by_name(p_qid, p_name) p
$$;


--
-- Name: _partition_ids(uuid[], text[], text[], uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._partition_ids(p_tenants uuid[], p_queues text[], p_partitions text[], p_known uuid[] DEFAULT NULL::uuid[]) RETURNS uuid[]
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT coalesce(nullif(w.known, '00000000-0000-0000-0000-000000000000'),
                        (SELECT p.id FROM queen.queues q, queen._partition_by_name(q.id, w.part) p
                         WHERE q.tenant_id = w.tenant AND q.name = w.queue))
        FROM unnest(p_tenants, p_queues, p_partitions, p_known) AS w (tenant, queue, part, known));
END $$;


--
-- Name: _partition_names(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._partition_names(p_id uuid) RETURNS TABLE(tenant_id uuid, queue text, partition text)
    LANGUAGE sql STABLE
    AS $$
    SELECT q.tenant_id, q.name::text, p.name
    FROM (SELECT p.queue_id, p.name FROM queen.log_partitions p
          WHERE p.id BETWEEN p_id AND p_id ORDER BY p.id DESC LIMIT 1) p,
         LATERAL (SELECT q.tenant_id, q.name FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
$$;


--
-- Name: _pick(integer[], jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._pick(p_items integer[], p_places jsonb) RETURNS integer[]
    LANGUAGE plpgsql IMMUTABLE
    AS $$
BEGIN
    RETURN ARRAY(SELECT p_items[p::integer + 1] FROM jsonb_array_elements(p_places) p);
END $$;


--
-- Name: _points(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._points(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(jsonb_agg(t.traffic || r.resources || jsonb_build_object(
        'timestamp', queen._iso_s(t.bucket),
        'ingested', t.traffic -> 'pushMessages', 'ingestedPerSecond', t.traffic -> 'pushPerSecond',
        'processed', t.traffic -> 'ackMessages', 'processedPerSecond', t.traffic -> 'ackPerSecond')
        ORDER BY t.bucket DESC), '[]')
    FROM queen._traffic(p_scope, 'none') t JOIN queen._resource_use(p_scope) r USING (bucket)
$$;


--
-- Name: _pop_bytes(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._pop_bytes() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 67108864::bigint $$;


--
-- Name: _pop_json(queen.claim_result[], boolean, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._pop_json(p_rows queen.claim_result[], p_auto_ack boolean, p_by_labels boolean, OUT meta jsonb, OUT blobs bytea[], OUT states jsonb) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_row    record;
    v_parts  jsonb[] := '{}';
    v_states jsonb[] := '{}';
BEGIN
    blobs := '{}';
    FOR v_row IN
        SELECT (r.claim).*, r.attempt, r.bases, r.ends, r.times, r.blobs
        FROM unnest(p_rows) r ORDER BY candidate
    LOOP
        meta := coalesce(meta, jsonb_build_object(
            'seeded', v_row.registered, 'delay', coalesce(v_row.delay_s, 0),
            'window', coalesce(v_row.window_s, 0),
            'minWait', CASE WHEN NOT p_by_labels THEN coalesce(v_row.min_wait_ms, 0) END,
            'conflation', nullif(v_row.conflates, false),
            'conflationConflict', nullif(v_row.conflict, false)));
        v_states := array_append(v_states,
            jsonb_build_object('p', v_row.partition, 'id', v_row.partition_id, 's', v_row.verdict)
            || CASE v_row.verdict
               WHEN 'took' THEN jsonb_build_object('lastOff', v_row.last_offset)
               WHEN 'leased' THEN jsonb_build_object(
                   'leftMs', v_row.lease_ms,
                   'until', queen._iso(queen._clock() + v_row.lease_ms * interval '1 ms'))
               ELSE '{}' END);
        CONTINUE WHEN v_row.verdict IS DISTINCT FROM 'took';
        blobs := blobs || v_row.blobs;
        v_parts := array_append(v_parts, jsonb_build_object(
            'queue', CASE WHEN p_by_labels THEN v_row.queue END, 'partition', v_row.partition,
            'partitionId', v_row.partition_id, 'deliveryAttempt', v_row.attempt,
            'lastOff', v_row.last_offset, 'batchEnd', v_row.batch_end,
            'leaseLeftMs', CASE WHEN NOT p_auto_ack THEN v_row.lease_ms END,
            'segments', ARRAY(
                SELECT jsonb_build_object(
                    'seq', s.base, 'startOff', greatest(v_row.batch_start - s.base, 0),
                    'take', least(s.last, v_row.batch_end) - greatest(s.base, v_row.batch_start) + 1,
                    'msgCount', s.last - s.base + 1, 'createdAt', queen._iso(s.at))
                FROM unnest(v_row.bases, v_row.ends, v_row.times) AS s (base, last, at))));
    END LOOP;
    meta := jsonb_strip_nulls(coalesce(meta, '{"seeded": false}')
                              || jsonb_build_object('partitions', v_parts));
    states := jsonb_strip_nulls(to_jsonb(v_states));
END $$;


--
-- Name: _position(text, text, bigint, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._position(p_queue text, p_partition text, p_committed bigint, p_metadata text) RETURNS json
    LANGUAGE sql STABLE
    AS $$
    SELECT json_build_object('queue', p_queue, 'partition', p_partition,
                             'offset', p_committed + 1, 'metadata', p_metadata)
$$;


--
-- Name: _position_ops(uuid, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._position_ops(p_tenant uuid, p_positions jsonb) RETURNS TABLE(n bigint, queue text, part text, grp text, next_offset bigint, metadata text, mode text, qid uuid, waits boolean, pid uuid, last_offset bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT e.n - 1, o.*, q.id, q.waits, p.id, p.last_offset
    FROM jsonb_array_elements(p_positions) WITH ORDINALITY AS e (op, n)
    CROSS JOIN jsonb_to_record(e.op)
        AS o (queue text, part text, grp text, next_offset bigint, metadata text, mode text)
    LEFT JOIN LATERAL (SELECT q.id, q.delayed_processing > 0 OR q.window_buffer > 0 AS waits
                       FROM queen.queues q
                       WHERE q.tenant_id = p_tenant AND q.name = o.queue LIMIT 1) q ON true
    LEFT JOIN LATERAL queen._partition_by_name(q.id, o.part) p ON true
$$;


--
-- Name: _prepare_positions(uuid, jsonb, text[], text[], uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._prepare_positions(p_tenant uuid, p_positions jsonb, p_queues text[], p_partitions text[], p_letter_pids uuid[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_tenants uuid[] := array_fill(p_tenant, ARRAY[cardinality(p_queues)]);
    v_qids    uuid[];
    v_pids    uuid[];
    v_missing record;
BEGIN
    PERFORM queen._provision_queues(v_tenants, p_queues);
    PERFORM pg_advisory_xact_lock(k.key)
    FROM (SELECT DISTINCT queen._group_lock(o.qid, o.grp) AS key
          FROM queen._position_ops(p_tenant, p_positions) o ORDER BY 1) k;
    v_qids := ARRAY(
        SELECT q.id FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND q.name = ANY (p_queues || ARRAY(
            SELECT o.queue FROM queen._position_ops(p_tenant, p_positions) o
            UNION SELECT l.queue FROM unnest(p_letter_pids) pid, queen._partition_names(pid) l))
        ORDER BY q.name FOR KEY SHARE);
    SELECT o.n, o.queue INTO v_missing FROM queen._position_ops(p_tenant, p_positions) o
    WHERE (o.qid = ANY (v_qids)) IS NOT TRUE ORDER BY o.n LIMIT 1;
    IF FOUND THEN
        RAISE EXCEPTION 'positions[%]: queue ''%'' does not exist', v_missing.n, v_missing.queue
            USING ERRCODE = 'QPOS0';
    END IF;

    SELECT v_tenants || array_agg(p_tenant), p_queues || array_agg(o.queue),
           p_partitions || array_agg(o.part)
    INTO v_tenants, p_queues, p_partitions
    FROM queen._position_ops(p_tenant, p_positions) o
    WHERE o.next_offset IS NOT NULL OR o.pid IS NOT NULL;
    PERFORM queen._provision(v_tenants, p_queues, p_partitions);
    v_pids := ARRAY(SELECT DISTINCT unnest(queen._partition_ids(v_tenants, p_queues, p_partitions)));
    IF cardinality(v_pids) <> (
        SELECT count(*) FROM (SELECT FROM queen.log_partitions p WHERE p.id = ANY (v_pids)
                              ORDER BY p.id FOR KEY SHARE) locked) THEN
        RAISE EXCEPTION 'QVANISHED: a partition was deleted' USING ERRCODE = '40001';
    END IF;
END $$;


--
-- Name: _provision(uuid[], text[], text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._provision(p_tenants uuid[], p_queues text[], p_partitions text[]) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_ids uuid[] := queen._partition_ids(p_tenants, p_queues, p_partitions);
BEGIN
    IF array_position(v_ids, NULL) IS NULL THEN
        RETURN;
    END IF;
    IF EXISTS (SELECT FROM unnest(p_tenants, p_queues, p_partitions) AS w (tenant, queue, part)
               WHERE (w.tenant IS NOT NULL AND w.queue <> '' AND w.part <> '') IS NOT TRUE) THEN
        RAISE EXCEPTION 'QMULTI: empty tenant, queue or partition name' USING ERRCODE = '22023';
    END IF;
    PERFORM queen._provision_queues(p_tenants, p_queues);
    INSERT INTO queen.log_partitions (queue_id, name, last_write_at)
    SELECT q.id, w.part, queen._clock()
    FROM unnest(p_tenants, p_queues, p_partitions, v_ids) AS w (tenant, queue, part, id),
         LATERAL (SELECT q.id FROM queen.queues q
                  WHERE q.tenant_id = w.tenant AND q.name = w.queue LIMIT 1) q
    WHERE w.id IS NULL
    ORDER BY q.id, w.part
    ON CONFLICT DO NOTHING;  -- needed only during an upgrade, until the insert_key trigger exists
END $$;


--
-- Name: _provision_queues(uuid[], text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._provision_queues(p_tenants uuid[], p_queues text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM pg_advisory_xact_lock(k.key)
    FROM (SELECT DISTINCT queen._queue_lock(w.tenant, w.queue) AS key
          FROM unnest(p_tenants, p_queues) AS w (tenant, queue)
          WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                            WHERE q.tenant_id = w.tenant AND q.name = w.queue OFFSET 0)
          ORDER BY 1) k;
    IF FOUND THEN
        INSERT INTO queen.queues (tenant_id, name, namespace, task)
        SELECT w.tenant, w.queue, l.namespace, l.task
        FROM (SELECT DISTINCT u.tenant, u.queue
              FROM unnest(p_tenants, p_queues) AS u (tenant, queue)) w
        CROSS JOIN LATERAL queen._labels(w.queue) l
        WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                          WHERE q.tenant_id = w.tenant AND q.name = w.queue OFFSET 0)
        ORDER BY w.tenant, w.queue
        ON CONFLICT (tenant_id, name) DO NOTHING;
    END IF;
END $$;


--
-- Name: _prune_repairs(timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._prune_repairs(p_now timestamp with time zone) RETURNS void
    LANGUAGE sql
    AS $$
    DELETE FROM queen.hotlist_repairs r
    WHERE r.ctid = ANY (ARRAY(SELECT o.ctid FROM queen.hotlist_repairs o
                              WHERE o.repair_at < p_now - interval '1 hour'
                              FOR UPDATE SKIP LOCKED))
$$;


--
-- Name: _push_lock_timeout(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._push_lock_timeout() RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT '5s' $$;


--
-- Name: _queue_figures(uuid[], timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_figures(p_qids uuid[], p_now timestamp with time zone) RETURNS TABLE(queue_id uuid, pid uuid, name text, created_at timestamp with time zone, last_write_at timestamp with time zone, newest_at timestamp with time zone, log_start bigint, last_offset bigint, segments bigint, bytes bigint, total bigint, done bigint, backlog bigint, processing bigint, held boolean, consumed bigint, dead bigint, dead_kept bigint, dropped bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.queue_id, p.id, p.name, p.created_at, p.last_write_at, p.newest_at, p.log_start,
           p.last_offset, p.segment_count, p.stored_bytes, p.last_offset - p.log_start + 1, d.done,
           greatest(p.last_offset - d.done, 0),
           least(coalesce(k.leased, 0)::bigint, greatest(p.last_offset - d.done, 0)),
           coalesce(k.held, false), coalesce(k.consumed, 0)::bigint, x.dead, x.kept,
           CASE WHEN y.has_dropped THEN (
               SELECT count(*) FROM queen.log_dropped o
               WHERE o.queue_id = u.qid AND o.partition_id = p.id
                 AND o."offset" BETWEEN p.log_start AND d.done
                 AND o."offset" NOT IN (SELECT l."offset" FROM queen.log_dlq l
                                        WHERE l.partition_id = p.id)) ELSE 0 END
    FROM unnest(p_qids) AS u (qid)
    CROSS JOIN LATERAL (
        SELECT array_agg(m.consumer_group) AS names
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = u.qid
          AND m.consumer_group <> '__QUEUE_MODE__') g
    CROSS JOIN LATERAL (
        SELECT EXISTS (SELECT 1 FROM queen.log_dlq l WHERE l.queue_id = u.qid) AS has_any,
               (SELECT true FROM queen.log_dropped o WHERE o.queue_id = u.qid LIMIT 1) AS has_dropped
        OFFSET 0) y
    CROSS JOIN LATERAL (
        SELECT * FROM queen.log_partitions l WHERE l.queue_id = u.qid OFFSET 0) p
    CROSS JOIN LATERAL (
        SELECT min(c.committed) FILTER (WHERE c.consumer_group <> '__QUEUE_MODE__') AS named,
               min(c.committed) AS lowest,
               count(*) FILTER (WHERE c.consumer_group = ANY (g.names)) AS registered,
               sum(greatest(c.batch_end - greatest(c.committed, p.log_start - 1), 0))
                   FILTER (WHERE c.lease_expires_at >= p_now) AS leased,
               bool_or(c.worker_id IS NOT NULL AND c.lease_expires_at >= p_now) AS held,
               sum(c.total_consumed) AS consumed
        FROM queen.log_consumers c
        WHERE c.partition_id = p.id) k
    CROSS JOIN LATERAL (
        SELECT min(queen._offset_before(p.id, m.subscription_timestamp, p.log_start,
                                        p.last_offset, p.newest_at)) AS seed
        FROM queen.consumer_groups_metadata m
        WHERE k.registered < cardinality(g.names)
          AND m.queue_id = u.qid
          AND m.consumer_group <> '__QUEUE_MODE__'
          AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                          WHERE c.partition_id = p.id
                            AND c.consumer_group = m.consumer_group OFFSET 0)) r
    CROSS JOIN LATERAL (
        SELECT greatest(coalesce(least(k.named, r.seed), k.lowest, -1), p.log_start - 1)
            AS done) d
    CROSS JOIN LATERAL (
        SELECT count(*) AS dead,
               count(DISTINCT l."offset") FILTER (
                   WHERE l."offset" BETWEEN p.log_start AND least(d.done, p.last_offset)) AS kept
        FROM queen.log_dlq l
        WHERE y.has_any AND l.partition_id = p.id) x
$$;


--
-- Name: _queue_fingerprints(uuid, uuid, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_fingerprints(p_low uuid, p_high uuid, p_now timestamp with time zone) RETURNS TABLE(queue_id uuid, fingerprint bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT r.id, bit_xor(r.hash)
    FROM (SELECT q.id, 0::bigint AS hash FROM queen.queues q WHERE q.id BETWEEN p_low AND p_high
          UNION ALL
          SELECT p.queue_id, hash_record_extended(
                     ROW(p.ctid, p.xmin, c.ctid, c.xmin, c.lease_expires_at >= p_now), 1)
          FROM queen.log_partitions p
          LEFT JOIN LATERAL (SELECT c.ctid, c.xmin, c.lease_expires_at FROM queen.log_consumers c
                             WHERE c.partition_id = p.id OFFSET 0) c ON true
          WHERE p.queue_id BETWEEN p_low AND p_high
          UNION ALL
          SELECT m.queue_id, hash_record_extended(ROW(m.ctid, m.xmin), 2)
          FROM queen.consumer_groups_metadata m WHERE m.queue_id BETWEEN p_low AND p_high
          UNION ALL
          SELECT d.queue_id, uuid_hash_extended(d.id, 3)
          FROM queen.log_dlq d WHERE d.queue_id BETWEEN p_low AND p_high) r
    GROUP BY r.id
$$;


--
-- Name: _queue_ids(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_ids(p_tenant uuid, p_name text) RETURNS uuid[]
    LANGUAGE sql STABLE
    AS $$
    SELECT ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name
                 UNION ALL
                 SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND p_name IS NULL)
$$;


--
-- Name: _queue_lag(text, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_lag(p_queue text, p_traffic jsonb) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object('queueName', p_queue, 'popCount', p_traffic -> 'popMessages',
        'avgLagMs', p_traffic -> 'avgLagMs', 'maxLagMs', p_traffic -> 'maxLagMs')
$$;


--
-- Name: _queue_list(uuid, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_list(p_tenant uuid, p_rows jsonb) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'queues', coalesce(p_rows, '[]'),
        'queueCount', (SELECT count(*) FROM queen.queues q WHERE q.tenant_id = p_tenant),
        'kvRows', coalesce((SELECT s.keys FROM queen.kv_stats s WHERE s.tenant_id = p_tenant), 0),
        'kvBytes', coalesce((SELECT s.bytes FROM queen.kv_stats s WHERE s.tenant_id = p_tenant), 0),
        'timerRows', coalesce((SELECT s.timers FROM queen.timer_stats s
                               WHERE s.tenant_id = p_tenant), 0),
        'timerBytes', coalesce((SELECT s.bytes FROM queen.timer_stats s
                                WHERE s.tenant_id = p_tenant), 0))
$$;


--
-- Name: _queue_lock(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_lock(p_tenant uuid, p_name text) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT hashtextextended(p_tenant::text || '/' || p_name, 41)
$$;


--
-- Name: _queue_options(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_options() RETURNS TABLE(option text, kind text, fallback jsonb, low bigint, high bigint, clamped boolean, ord integer)
    LANGUAGE sql IMMUTABLE ROWS 21
    AS $$
    VALUES
    ('namespace', 'text', '""'::jsonb, 0::bigint, 255::bigint, false, 1),
    ('task', 'text', '""', 0, 255, false, 2),
    ('priority', 'integer', '0', -2147483648, 2147483647, false, 3),
    ('leaseTime', 'integer', '300', 1, 2147483647, false, 4),
    ('retryLimit', 'integer', '3', 0, 2147483647, false, 5),
    ('retryDelay', 'integer', '1000', 0, 2147483647, false, 6),
    ('maxSize', 'integer', '0', 0, 2147483647, false, 7),
    ('ttl', 'integer', '3600', 0, 2147483647, false, 8),
    ('deadLetterQueue', 'boolean', 'true', NULL, NULL, false, 9),
    ('dlqAfterMaxRetries', 'boolean', 'true', NULL, NULL, false, 10),
    ('delayedProcessing', 'integer', '0', 0, 2147483647, false, 11),
    ('windowBuffer', 'integer', '0', 0, 2147483647, false, 12),
    ('retentionSeconds', 'integer', '0', 0, 2147483647, false, 13),
    ('completedRetentionSeconds', 'integer', '0', 0, 2147483647, false, 14),
    ('retentionEnabled', 'boolean', 'false', NULL, NULL, false, 15),
    ('encryptionEnabled', 'boolean', 'false', NULL, NULL, false, 16),
    ('maxWaitTimeSeconds', 'integer', '0', 0, 2147483647, false, 17),
    ('minPopWaitTime', 'integer', '0', 0, 60000, true, 18),
    ('dedupWindowSeconds', 'integer', '3600', 0, 2147483647, true, 19),
    ('retentionSinkHold', 'text', '""', 0, 64, false, 20),
    ('retentionSinkHoldMaxSeconds', 'integer', '604800', 60, 31536000, false, 21)
$$;


--
-- Name: _queue_row(queen.queues, bigint, numeric, numeric, numeric, numeric, numeric, numeric, numeric, numeric); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_row(q queen.queues, p_partitions bigint, p_bytes numeric, p_segments numeric, p_total numeric, p_backlog numeric, p_processing numeric, p_dead numeric, p_dead_kept numeric, p_dropped numeric DEFAULT 0) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'id', q.id, 'name', q.name, 'queue', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'storage', 'segments',
        'createdAt', queen._iso_ms(q.created_at), 'partitions', coalesce(p_partitions, 0),
        'retainedBytes', coalesce(p_bytes, 0),
        'messages', queen._message_stats(p_total, p_backlog, p_processing, p_dead, p_dead_kept,
                                         p_dropped) - 'failed',
        'segments', jsonb_build_object('segments', coalesce(p_segments, 0),
                                       'messages', coalesce(p_total, 0)),
        'options', queen._options_of(q) - 'namespace' - 'task')
$$;


--
-- Name: _queue_status(queen.report_scope, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_status(p_scope queen.report_scope, p_now timestamp with time zone) RETURNS TABLE(name text, entry jsonb)
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT q.name::text, queen._with_counts(jsonb_build_object(
        'id', q.id, 'name', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'createdAt', queen._iso_ms(q.created_at),
        'partitions', f.partitions, 'totalConsumed', coalesce(f.consumed, 0),
        'lagSeconds', greatest(round(extract(epoch FROM p_now - f.oldest), 3), 0)), f.messages)
    FROM queen._scope_queues(p_scope) q,
         LATERAL (SELECT count(*) AS partitions, sum(f.consumed) AS consumed,
                         min((SELECT s.created_at FROM queen._next_segment(f.pid, f.done + 1) s))
                             FILTER (WHERE f.backlog > 0) AS oldest,
                         queen._message_stats(sum(f.total), sum(f.backlog), sum(f.processing),
                                              sum(f.dead), sum(f.dead_kept), sum(f.dropped))
                             AS messages
                  FROM queen._queue_figures(ARRAY[q.id], p_now) f) f
$$;


--
-- Name: queue_stats; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.queue_stats (
    queue_id uuid NOT NULL,
    partitions bigint NOT NULL,
    segments bigint NOT NULL,
    bytes bigint NOT NULL,
    total bigint NOT NULL,
    backlog bigint NOT NULL,
    processing bigint NOT NULL,
    dead bigint NOT NULL,
    dead_kept bigint NOT NULL,
    behind bigint NOT NULL,
    lag_min bigint,
    lag_max bigint,
    lag_median bigint,
    waits_oldest timestamp with time zone,
    waits_newest timestamp with time zone,
    waits_mean timestamp with time zone,
    waits_median timestamp with time zone,
    pushed bigint NOT NULL,
    consumed bigint NOT NULL,
    counted_at timestamp with time zone NOT NULL,
    sampled_at timestamp with time zone[] NOT NULL,
    sampled_pushed bigint[] NOT NULL,
    sampled_consumed bigint[] NOT NULL,
    fingerprint bigint,
    dropped bigint DEFAULT 0 NOT NULL,
    as_of timestamp with time zone
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000');


--
-- Name: _rates(queen.queue_stats, timestamp with time zone, bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._rates(p_stats queen.queue_stats, p_now timestamp with time zone, p_pushed bigint, p_consumed bigint, OUT pushed numeric, OUT consumed numeric) RETURNS record
    LANGUAGE sql STABLE
    AS $$
    SELECT greatest(p_pushed - b.pushed, 0) / b.seconds,
           greatest(p_consumed - b.consumed, 0) / b.seconds
    FROM (SELECT c.pushed, c.consumed, CASE
                 -- Nothing changed between this sample and the next, for long: the growth is later.
                 -- A large queue is sampled at every count, so its gaps are not idle time.
                 WHEN c.at < p_now - interval '345 seconds'
                      AND (p_stats.as_of IS NULL OR c.at = 'epoch') THEN 300
                 ELSE extract(epoch FROM p_now - c.at) END AS seconds
          FROM (SELECT p_stats.counted_at AS at, p_stats.pushed, p_stats.consumed
                UNION ALL
                SELECT * FROM unnest(p_stats.sampled_at, p_stats.sampled_pushed,
                                     p_stats.sampled_consumed)) c
          ORDER BY CASE WHEN c.at <= p_now - interval '5 minutes' THEN c.at END DESC NULLS LAST,
                   c.at
          LIMIT 1) b
    WHERE b.seconds >= 3
$$;


--
-- Name: _ratio(double precision, double precision); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._ratio(p_dividend double precision, p_divisor double precision) RETURNS numeric
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT trim_scale(round((p_dividend / nullif(p_divisor, 0))::numeric, 3))
$$;


--
-- Name: _recent_floor(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._recent_floor(p_qid uuid) RETURNS timestamp with time zone
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    AS $$
BEGIN
    RETURN coalesce((SELECT p.last_write_at + interval '1 microsecond' FROM queen.log_partitions p
                     WHERE p.queue_id = p_qid ORDER BY p.last_write_at DESC OFFSET 10000 LIMIT 1),
                    '-infinity');
END $$;


--
-- Name: _recorded(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._recorded(p_scope queen.report_scope) RETURNS TABLE(bucket timestamp with time zone, seconds double precision)
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._bucket(p_scope.minutes, m.minute), sum(m.seconds)
    FROM (SELECT b.minute, extract(epoch FROM max(b.ended_at) - min(b.began_at))::float8 AS seconds
          FROM queen._scope_minutes(p_scope) b GROUP BY b.minute) m
    GROUP BY 1
$$;


--
-- Name: _recount_interval(bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._recount_interval(p_partitions bigint) RETURNS interval
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT CASE WHEN p_partitions > 50000 THEN p_partitions * interval '300 microseconds' END
$$;


--
-- Name: _register_group(uuid, uuid, text, text, timestamp with time zone, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._register_group(p_tenant uuid, p_qid uuid, p_group text, p_mode text, p_at timestamp with time zone, p_conflate boolean) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_mode text := CASE WHEN p_group = '__QUEUE_MODE__' THEN 'all' ELSE p_mode END;
    v_at   timestamptz := CASE WHEN p_group = '__QUEUE_MODE__' THEN 'epoch' ELSE p_at END;
    v_is   boolean;
BEGIN
    -- The marker is looked for again under the lock: its last holder may have committed one.
    FOR v_try IN 1..2 LOOP
        SELECT m.conflation INTO v_is FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = p_qid AND m.consumer_group = p_group;
        IF FOUND THEN
            RETURN v_is;
        END IF;
        IF v_try = 1 AND NOT pg_try_advisory_xact_lock(
               hashtextextended(p_qid || '/' || p_group, 43)) THEN
            RETURN NULL;
        END IF;
    END LOOP;
    PERFORM 1 FROM queen.queues q WHERE q.id = p_qid FOR KEY SHARE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;

    v_is := queen._conflates(p_group, p_conflate);
    INSERT INTO queen.consumer_groups_metadata
        (tenant_id, consumer_group, queue_id, subscription_mode, subscription_timestamp,
         conflation)
    VALUES (p_tenant, p_group, p_qid, v_mode, v_at, v_is)
    ON CONFLICT DO NOTHING;
    INSERT INTO queen.consumer_watermarks (queue_id, consumer_group, updated_at)
    VALUES (p_qid, p_group, 'epoch')
    ON CONFLICT DO NOTHING;
    -- A partition that is being deleted is skipped. A row that exists keeps its cursor.
    INSERT INTO queen.log_consumers (partition_id, consumer_group, committed)
    SELECT p.id, p_group,
           CASE WHEN v_mode = 'all' THEN greatest(p.log_start - 1, -1)
                ELSE queen._offset_before(p.id, v_at, p.log_start, p.last_offset, p.newest_at) END
    FROM (SELECT l.id, l.log_start, l.last_offset, l.newest_at
          FROM queen.log_partitions l WHERE l.queue_id = p_qid
          ORDER BY l.id
          FOR KEY SHARE SKIP LOCKED) p
    ON CONFLICT (partition_id, consumer_group) DO NOTHING;
    RETURN v_is;
END $$;


--
-- Name: _reject_partition_key_update(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._reject_partition_key_update() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
    RAISE feature_not_supported USING MESSAGE = 'the id, queue and name of a partition cannot change';
END $$;


--
-- Name: _replicate_without_key(regclass); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._replicate_without_key(p_table regclass) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF (SELECT c.relreplident <> 'f' FROM pg_class c WHERE c.oid = p_table) THEN
        EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', p_table);
    END IF;
END $$;


--
-- Name: _reseed_page(uuid, text, uuid, timestamp with time zone, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._reseed_page(p_qid uuid, p_group text, p_after uuid, p_after_write timestamp with time zone, p_limit integer) RETURNS TABLE(names text[], ids uuid[], next_id uuid, next_write timestamp with time zone, examined bigint)
    LANGUAGE sql STABLE
    AS $$
    -- One extra row shows whether there is another page.
    SELECT array_agg(s.name) FILTER (WHERE s.pending), array_agg(s.id) FILTER (WHERE s.pending),
           CASE WHEN count(*) > p_limit THEN (array_agg(s.id) FILTER (WHERE s.n = p_limit))[1] END,
           CASE WHEN count(*) > p_limit THEN max(s.last_write_at) FILTER (WHERE s.n = p_limit) END,
           count(*)
    FROM (SELECT p.*, row_number() OVER () AS n,
                 row_number() OVER () <= p_limit AND p.last_offset > coalesce(
                     (SELECT c.committed FROM queen.log_consumers c
                      WHERE c.partition_id = p.id AND c.consumer_group = p_group), -2) AS pending
          FROM ((SELECT p.id, p.name, p.last_offset, p.last_write_at FROM queen.log_partitions p
                 WHERE p_after_write IS NULL
                   AND (p.queue_id, p.id) > (p_qid, p_after) AND p.queue_id <= p_qid
                 ORDER BY p.queue_id, p.id LIMIT p_limit::bigint + 1)
                UNION ALL
                (SELECT p.id, p.name, p.last_offset, p.last_write_at FROM queen.log_partitions p
                 WHERE p_after_write IS NOT NULL
                   AND (p.queue_id, p.last_write_at, p.id) > (p_qid, p_after_write, p_after)
                   AND p.queue_id <= p_qid
                 ORDER BY p.queue_id, p.last_write_at, p.id LIMIT p_limit::bigint + 1)) p) s
$$;


--
-- Name: _resolve(uuid, bytea[], bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._resolve(p_pid uuid, p_hashes bytea[], p_from bigint, p_to bigint) RETURNS TABLE(n integer, pos bigint)
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_hashes bytea := (SELECT string_agg(h, '') FROM unnest(p_hashes) h WHERE octet_length(h) = 16);
BEGIN
    IF p_from > p_to THEN
        RETURN;
    END IF;
    -- Grouping pairs the hashes with their positions; a join could be planned as a nested loop.
    RETURN QUERY
    SELECT w.ord::integer, g.positions[least(w.rank, cardinality(g.positions))]
    FROM (SELECT array_agg(b.ord ORDER BY b.ord) FILTER (WHERE b.ord IS NOT NULL) AS ords,
                 array_agg(b.pos ORDER BY b.pos) FILTER (WHERE b.pos IS NOT NULL) AS positions
          FROM (SELECT u.hash, u.ord, NULL::bigint AS pos
                FROM unnest(p_hashes) WITH ORDINALITY AS u (hash, ord)
                UNION ALL
                SELECT f.hash, NULL, f.pos
                FROM queen._find_hashes(
                    p_pid, v_hashes,
                    int8multirange(int8range(p_from, least(p_to, 9223372036854775806), '[]')),
                    '-infinity') f) b
          GROUP BY b.hash) g,
         unnest(g.ords) WITH ORDINALITY AS w (ord, rank)
    WHERE g.positions IS NOT NULL;
END $$;


--
-- Name: _resource_use(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._resource_use(p_scope queen.report_scope) RETURNS TABLE(bucket timestamp with time zone, resources jsonb)
    LANGUAGE sql STABLE
    SET enable_nestloop TO 'off'
    AS $$
    SELECT r.bucket, jsonb_build_object(
        'queenCpuUserPct', queen._ratio(100 * sum(b.cpu_user_seconds), r.seconds),
        'queenCpuSysPct', queen._ratio(100 * sum(b.cpu_system_seconds), r.seconds),
        'queenRssMb', queen._ratio(sum(b.rss_byte_seconds) / 2 ^ 20, r.seconds),
        'dbPoolSize', queen._ratio(sum(b.pool_size_seconds), r.seconds),
        'dbPoolActive', queen._ratio(sum(b.pool_active_seconds), r.seconds),
        'dbPoolIdle', queen._ratio(sum(b.pool_size_seconds - b.pool_active_seconds), r.seconds),
        'minFreeSlots', min(b.pool_min_free),
        'jobsDone', sum(b.statements), 'dbErrors', sum(b.db_errors),
        'avgEventLoopLagMs', queen._ratio(sum(b.loop_lag_sum_ms), sum(b.loop_lags)),
        'maxEventLoopLagMs', max(b.loop_lag_max_ms) FILTER (WHERE b.loop_lags > 0))
    FROM queen._recorded(p_scope) r
    JOIN queen._scope_minutes(p_scope) b ON queen._bucket(p_scope.minutes, b.minute) = r.bucket
    GROUP BY r.bucket, r.seconds
$$;


--
-- Name: _scan_floor(uuid, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._scan_floor(p_qid uuid, p_group text, p_now timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    RETURN coalesce((SELECT w.last_empty_scan_at FROM queen.consumer_watermarks w
                     WHERE w.queue_id = p_qid AND w.consumer_group = p_group
                       AND w.last_empty_scan_at <= p_now),
                    'epoch') - interval '2 minutes';
END $$;


--
-- Name: broker_minutes; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.broker_minutes (
    minute timestamp with time zone NOT NULL,
    process uuid NOT NULL,
    broker text NOT NULL,
    last_sample bigint NOT NULL,
    began_at timestamp with time zone NOT NULL,
    ended_at timestamp with time zone NOT NULL,
    cpu_user_seconds double precision NOT NULL,
    cpu_system_seconds double precision NOT NULL,
    rss_byte_seconds double precision NOT NULL,
    pool_size_seconds double precision NOT NULL,
    pool_active_seconds double precision NOT NULL,
    pool_min_free integer NOT NULL,
    statements bigint NOT NULL,
    db_errors bigint NOT NULL,
    loop_lags bigint NOT NULL,
    loop_lag_sum_ms double precision NOT NULL,
    loop_lag_max_ms double precision NOT NULL,
    queue_rows bigint DEFAULT 0 NOT NULL
)
WITH (vacuum_truncate='false');


--
-- Name: _scope_minutes(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._scope_minutes(p_scope queen.report_scope) RETURNS SETOF queen.broker_minutes
    LANGUAGE sql STABLE
    AS $$
    SELECT * FROM queen.broker_minutes b
    WHERE b.minute >= p_scope.from_at AND b.minute < p_scope.to_at
      AND (p_scope.broker IS NULL OR b.broker = p_scope.broker)
$$;


--
-- Name: _scope_queues(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._scope_queues(p_scope queen.report_scope) RETURNS SETOF queen.queues
    LANGUAGE sql STABLE
    AS $$ SELECT * FROM queen.queues q WHERE q.id = ANY (p_scope.queue_ids) $$;


--
-- Name: _seconds_since(timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._seconds_since(p_then timestamp with time zone, p_now timestamp with time zone) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT greatest(floor(extract(epoch FROM p_now - p_then)), 0)::bigint
$$;


--
-- Name: _seek(uuid, text, text, text, boolean, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._seek(p_tenant uuid, p_queue text, p_partition text, p_group text, p_to_end boolean, p_at timestamp with time zone) RETURNS jsonb
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_queue record;
    v_pids  uuid[];
    v_rows  tid[];
    v_pid   uuid;
    v_new   uuid[];
    v_moved bigint;
BEGIN
    IF (coalesce(p_to_end, false)) = (p_at IS NOT NULL) THEN
        RETURN jsonb_build_object('error', 'Must specify toEnd=true or a timestamp');
    END IF;
    SELECT q.id INTO v_queue FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    IF FOUND THEN
        PERFORM pg_advisory_xact_lock(queen._group_lock(v_queue.id, p_group));
        SELECT q.id, q.delayed_processing > 0 OR q.window_buffer > 0 AS waits
        INTO v_queue
        FROM queen.queues q WHERE q.id = v_queue.id FOR KEY SHARE;
    END IF;
    IF NOT FOUND OR NOT EXISTS (SELECT 1 FROM queen.log_partitions p
                                WHERE p.queue_id = v_queue.id) THEN
        RETURN jsonb_build_object('error', 'Queue not found or has no partitions');
    END IF;
    IF p_partition IS NOT NULL THEN
        v_pid := queen._partition_id(v_queue.id, p_partition);
        IF v_pid IS NULL THEN
            RETURN jsonb_build_object('error', 'Partition not found');
        END IF;
        v_pids := ARRAY[v_pid];
    ELSE
        v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id = v_queue.id);
    END IF;

    -- The lock waits for a running retention step; else a pop could lease what that step deletes.
    v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.id = ANY (v_pids)
                    ORDER BY p.id FOR KEY SHARE);
    v_new := ARRAY(SELECT u.pid FROM unnest(v_pids) AS u (pid)
                   WHERE NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                                     WHERE c.partition_id = u.pid AND c.consumer_group = p_group
                                     OFFSET 0));
    INSERT INTO queen.log_consumers (partition_id, consumer_group)
    SELECT n.pid, p_group FROM unnest(v_new) AS n (pid);
    v_rows := queen._lock_group_cursors(v_pids, p_group);
    UPDATE queen.log_consumers c SET
        committed = (SELECT CASE WHEN p_to_end OR p.newest_at < p_at THEN p.last_offset
                                 ELSE queen._offset_until(p.id, p_at - interval '1 microsecond',
                                                          p.log_start - 1, p.last_offset) END
                     FROM queen.log_partitions p WHERE p.id = c.partition_id),
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        lease_conflated = false, batch_retry_count = 0, retry_offset = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0, expired_to = NULL
    WHERE c.ctid = ANY (v_rows);
    GET DIAGNOSTICS v_moved = ROW_COUNT;

    DELETE FROM queen.consumer_watermarks w
    WHERE w.queue_id = v_queue.id AND w.consumer_group = p_group;
    PERFORM queen._note_repair(p_tenant, p_queue, p_group, p_partition, 'seek');
    PERFORM queen._prune_repairs(queen._clock());
    RETURN jsonb_build_object('partitionsUpdated', v_moved, 'partitionId', v_pid,
                              'waits', v_queue.waits);
END $$;


--
-- Name: _seek_answer(jsonb, text, text, text, boolean, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._seek_answer(p_did jsonb, p_queue text, p_partition text, p_group text, p_to_end boolean, p_at timestamp with time zone) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
               'success', NOT p_did ? 'error', 'consumerGroup', p_group, 'queueName', p_queue,
               'partitionName', p_partition, 'seekToEnd', coalesce(p_to_end, false),
               'targetTimestamp', queen._iso(p_at), 'partitionsUpdated', 0,
               'updated', NOT p_did ? 'error')
           || p_did
$$;


--
-- Name: _set_position(uuid, text, bigint, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._set_position(p_pid uuid, p_group text, p_offset bigint, p_metadata text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_forward boolean := (SELECT c.committed < p_offset AND c.lease_expires_at IS NULL
                          FROM queen._cursor(p_pid, p_group) c);
BEGIN
    IF p_offset IS NULL THEN
        DELETE FROM queen.log_consumers c WHERE c.partition_id = p_pid AND c.consumer_group = p_group;
        RETURN FOUND;
    END IF;
    INSERT INTO queen.log_consumers (partition_id, consumer_group, committed)
    VALUES (p_pid, p_group, p_offset - 1)
    ON CONFLICT (partition_id, consumer_group) DO UPDATE SET
        committed = excluded.committed,
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        lease_conflated = false, batch_retry_count = 0, retry_offset = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0, expired_to = NULL;
    IF p_metadata IS NULL THEN
        DELETE FROM queen.position_metadata m
        WHERE m.partition_id = p_pid AND m.consumer_group = p_group;
    ELSE
        INSERT INTO queen.position_metadata VALUES (p_pid, p_group, p_metadata)
        ON CONFLICT (partition_id, consumer_group) DO UPDATE SET metadata = excluded.metadata;
    END IF;
    RETURN v_forward IS NOT TRUE;
END $$;


--
-- Name: _settle(uuid, text, bigint, boolean, bigint, boolean, bigint, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._settle(p_pid uuid, p_group text, p_committed bigint, p_release boolean, p_charge bigint, p_reset boolean, p_consumed bigint, p_hold timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE queen.log_consumers c SET
        committed = p_committed,
        total_consumed = c.total_consumed + p_consumed,
        worker_id = CASE WHEN p_hold IS NOT NULL THEN ''
                         WHEN p_release THEN NULL ELSE c.worker_id END,
        lease_expires_at = CASE WHEN p_release THEN p_hold ELSE c.lease_expires_at END,
        lease_acquired_at = CASE WHEN p_release THEN NULL ELSE c.lease_acquired_at END,
        batch_end = CASE WHEN p_release THEN NULL ELSE c.batch_end END,
        attempt_offset = CASE WHEN p_committed = c.committed THEN c.attempt_offset
                              WHEN p_reset THEN NULL
                              WHEN p_committed < c.batch_end THEN p_committed + 1 END,
        attempt_count = CASE WHEN p_committed = c.committed THEN c.attempt_count
                             WHEN p_reset THEN 0
                             WHEN p_committed < c.batch_end THEN c.attempt_count ELSE 0 END,
        prior_attempt_offset = NULL,
        prior_attempt_count = 0,
        batch_retry_count = CASE WHEN f.fresh THEN 0 ELSE c.batch_retry_count END
                            + CASE WHEN p_charge IS NULL THEN 0 ELSE 1 END,
        retry_offset = greatest(CASE WHEN f.fresh THEN NULL ELSE c.retry_offset END, p_charge)
    FROM (SELECT k.partition_id, k.consumer_group,
                 p_reset OR coalesce(p_committed >= k.batch_end, false)
                     OR coalesce(p_committed >= k.retry_offset, false) AS fresh
          FROM queen.log_consumers k
          WHERE k.partition_id = p_pid AND k.consumer_group = p_group) f
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group;
END $$;


--
-- Name: _single_bucket(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._single_bucket(p_scope queen.report_scope) RETURNS queen.report_scope
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT p_scope.queue_ids, p_scope.broker, p_scope.from_at, p_scope.to_at, NULL::integer
$$;


--
-- Name: _skip_expired(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._skip_expired() RETURNS trigger
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
    IF NEW.batch_end IS NULL AND NEW.committed >= OLD.batch_end
       AND EXISTS (SELECT FROM queen.log_partitions p WHERE p.id = NEW.partition_id
                   FOR KEY SHARE SKIP LOCKED) THEN
        UPDATE queen.log_consumers c
        SET committed = greatest(c.committed, c.expired_to), expired_to = NULL
        WHERE c.partition_id = NEW.partition_id AND c.consumer_group = NEW.consumer_group;
    END IF;
    RETURN NULL;
END $$;


--
-- Name: _slot_acquire(uuid, jsonb, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._slot_acquire(p_tenant uuid, p_op jsonb, p_now timestamp with time zone) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_name    text := p_op ->> 'name';
    v_owner   text := p_op ->> 'owner';
    v_limit   integer := p_op ->> 'limit';
    v_slot    integer := 0; -- the lowest free one
    v_holders jsonb[] := '{}';
    v_holder  record;
    v_token   bigint;
BEGIN
    FOR v_holder IN
        SELECT h.slot, h.owner, h.token FROM queen._slot_holders(p_tenant, v_name, p_now) h
        WHERE h.slot < v_limit ORDER BY h.slot
    LOOP
        IF v_holder.owner = v_owner THEN
            RETURN jsonb_build_object('acquired', true, 'already', true, 'owner', v_owner)
                   || queen._slot_grant(v_name, v_holder.slot, v_holder.token);
        END IF;
        IF v_holder.slot = v_slot THEN
            v_slot := v_slot + 1;
        END IF;
        v_holders := v_holders || jsonb_build_object('slot', v_holder.slot, 'owner', v_holder.owner);
    END LOOP;
    IF v_slot = v_limit THEN
        RETURN jsonb_build_object('acquired', false, 'reason', 'held', 'holders', v_holders);
    END IF;
    v_token := queen._kv_store(p_tenant, 'queen-locks', v_name || '#' || v_slot,
                               format('{"owner":%s}', coalesce(to_json(v_owner), 'null')),
                               queen._kv_expiry(p_now, (p_op ->> 'ttl')::bigint), p_now);
    RETURN jsonb_build_object('acquired', true, 'owner', v_owner)
           || queen._slot_grant(v_name, v_slot, v_token);
END $$;


--
-- Name: _slot_grant(text, integer, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._slot_grant(p_name text, p_slot integer, p_token bigint) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object('slot', p_slot, 'token', p_token, 'guard', jsonb_build_object(
        'op', 'check', 'ns', 'queen-locks', 'key', p_name || '#' || p_slot, 'expect', p_token,
        'required', true))
$$;


--
-- Name: _slot_holders(uuid, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._slot_holders(p_tenant uuid, p_name text, p_now timestamp with time zone) RETURNS TABLE(key text, slot integer, owner text, token bigint, since text, expires_at timestamp with time zone, updated_at timestamp with time zone)
    LANGUAGE sql STABLE
    AS $_$
    SELECT k.key, s.slot, queen._slot_member(k.value, 'owner'), k.version,
           coalesce(queen._slot_member(k.value, 'since'), btrim(queen._kv_time(k.updated_at), '"')),
           k.expires_at, k.updated_at
    FROM queen.kv k,
         LATERAL (SELECT substring(k.key FROM '^[^#]*#(0|[1-9][0-9]{0,3})$')::integer) s (slot)
    WHERE k.tenant_id = p_tenant AND k.namespace = 'queen-locks'
      AND k.key > p_name || '#' AND k.key < p_name || '$' -- the character after #
      AND k.expires_at > p_now AND s.slot < 1024
$_$;


--
-- Name: _slot_member(text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._slot_member(p_value text, p_name text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE
    AS $$
DECLARE
    v_member jsonb;
BEGIN
    v_member := p_value::jsonb -> p_name;
    RETURN CASE WHEN jsonb_typeof(v_member) = 'string' THEN v_member #>> '{}' END;
EXCEPTION WHEN data_exception THEN
    RETURN NULL;
END $$;


--
-- Name: _slot_renew_or_release(uuid, jsonb, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._slot_renew_or_release(p_tenant uuid, p_op jsonb, p_now timestamp with time zone) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_name   text := p_op ->> 'name';
    v_slot   integer := p_op ->> 'slot';
    v_token  bigint := p_op ->> 'token';
    v_renew  boolean := p_op ->> 'op' = 'renew';
    v_key    text := v_name || '#' || v_slot;
    v_holder record;
BEGIN
    SELECT h.owner, h.token, h.since INTO v_holder
    FROM queen._slot_holders(p_tenant, v_name, p_now) h WHERE h.key = v_key COLLATE "C";
    -- The owner may renew with an old token, because the response to its last renewal may be lost.
    IF v_renew AND (v_holder.token = v_token OR v_holder.owner = p_op ->> 'owner') THEN
        v_token := queen._kv_store(
            p_tenant, 'queen-locks', v_key,
            format('{"owner":%s,"since":%s}', coalesce(to_json(v_holder.owner), 'null'),
                   to_json(v_holder.since)),
            queen._kv_expiry(p_now, (p_op ->> 'ttl')::bigint), p_now);
        RETURN jsonb_build_object('renewed', true) || queen._slot_grant(v_name, v_slot, v_token);
    ELSIF NOT v_renew AND v_holder.token = v_token THEN
        DELETE FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = 'queen-locks' AND k.key = v_key;
        RETURN jsonb_build_object('released', true, 'slot', v_slot);
    END IF;
    RETURN jsonb_build_object(
        CASE WHEN v_renew THEN 'renewed' ELSE 'released' END, false, 'reason', 'lost', 'slot', v_slot,
        'holders', ARRAY(SELECT jsonb_build_object('slot', v_slot, 'owner', v_holder.owner)
                         WHERE v_holder.token IS NOT NULL));
END $$;


--
-- Name: _spread(numeric[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._spread(p_values numeric[]) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT queen._spread_of(avg(v), (percentile_cont(0.5) WITHIN GROUP (ORDER BY v))::numeric,
                            min(v), max(v))
    FROM unnest(p_values) AS u (v)
$$;


--
-- Name: _spread_of(numeric, numeric, numeric, numeric); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._spread_of(p_avg numeric, p_median numeric, p_min numeric, p_max numeric) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT jsonb_build_object(
        'avg', coalesce(trim_scale(round(p_avg, 3)), 0),
        'median', coalesce(trim_scale(round(p_median, 3)), 0),
        'min', coalesce(trim_scale(round(p_min, 3)), 0),
        'max', coalesce(trim_scale(round(p_max, 3)), 0))
$$;


--
-- Name: _stats_age(timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._stats_age(p_now timestamp with time zone) RETURNS numeric
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce((SELECT trim_scale(greatest(
        round(extract(epoch FROM p_now - s.started_at), 3), 0)) FROM queen.stats_state s), -1)
$$;


--
-- Name: _stats_age(timestamp with time zone, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._stats_age(p_now timestamp with time zone, p_tenant uuid) RETURNS numeric
    LANGUAGE sql STABLE
    AS $$
    SELECT greatest(queen._stats_age(p_now), trim_scale(round(extract(epoch FROM p_now - min(s.as_of)), 3)))
    FROM queen.queue_stats s
    WHERE s.as_of IS NOT NULL
      AND (SELECT q.tenant_id FROM queen.queues q WHERE q.id = s.queue_id) = p_tenant
$$;


--
-- Name: _step_bytes(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._step_bytes() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 67108864::bigint $$;


--
-- Name: _step_lock_timeout(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._step_lock_timeout() RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT '2s' $$;


--
-- Name: _storage(regclass, text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._storage(p_table regclass, p_options text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_toast oid := (SELECT c.reltoastrelid FROM pg_class c WHERE c.oid = p_table);
    v_has   text[] := (SELECT coalesce(c.reloptions, '{}') FROM pg_class c WHERE c.oid = p_table)
        || coalesce((SELECT array_agg('toast.' || o)
                     FROM pg_class c, unnest(c.reloptions) o WHERE c.oid = v_toast), '{}');
BEGIN
    IF NOT p_options <@ v_has THEN
        EXECUTE format('ALTER TABLE %s SET (%s)', p_table, array_to_string(p_options, ', '));
    END IF;
END $$;


--
-- Name: _stored_only(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._stored_only() RETURNS text[]
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT ARRAY['maxSize', 'priority', 'retentionSinkHold', 'retentionSinkHoldMaxSeconds']
$$;


--
-- Name: _stored_position(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._stored_position(p_pid uuid, p_group text) RETURNS TABLE(committed bigint, metadata text)
    LANGUAGE sql STABLE
    AS $$
    SELECT c.committed, (SELECT m.metadata FROM queen.position_metadata m
                         WHERE m.partition_id = p_pid AND m.consumer_group = p_group)
    FROM queen._cursor(p_pid, p_group) c
$$;


--
-- Name: _stream_acks(bytea[], bytea, integer, text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._stream_acks(p_batch bytea[], p_hash bytea, p_count integer, p_status text, p_release boolean, OUT acked integer, OUT hashes bytea[], OUT statuses text[]) RETURNS record
    LANGUAGE plpgsql IMMUTABLE
    AS $$
DECLARE
    v_last integer;
BEGIN
    acked := CASE
        WHEN p_hash <> ALL (p_batch) THEN NULL
        -- Clients sort a batch by message id, so their last message may not have the last offset.
        WHEN p_release AND p_count >= cardinality(p_batch) THEN cardinality(p_batch)
        -- Without deduplication, a transaction id can occur several times.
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


--
-- Name: _subscription(text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._subscription(p_mode text, p_from text, OUT mode text, OUT at timestamp with time zone) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF coalesce(p_mode, '') NOT IN ('', 'all', 'new', 'new-only', 'new_only', 'newonly') THEN
        RAISE EXCEPTION 'unknown subscriptionMode "%"; allowed: all, new', p_mode
            USING ERRCODE = '22023';
    END IF;
    IF coalesce(p_from, '') NOT IN ('', 'now') THEN
        mode := 'timestamp';
        at := p_from::timestamptz;
    ELSIF p_from = 'now' OR p_mode IN ('new', 'new-only', 'new_only', 'newonly') THEN
        mode := 'new';
        at := queen._clock();
    ELSE
        mode := 'all';
        at := 'epoch';
    END IF;
END $$;


--
-- Name: _sum_points(jsonb, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._sum_points(p_points jsonb, p_key text) RETURNS numeric
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT sum((p.point -> p_key)::numeric) FROM jsonb_array_elements(p_points) AS p (point)
$$;


--
-- Name: _tenant_tables(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._tenant_tables() RETURNS SETOF text
    LANGUAGE sql STABLE
    AS $$
    SELECT c.relname::text FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
    WHERE c.relnamespace = 'queen'::regnamespace AND c.relkind = 'r' AND c.relname <> 'queues'
      AND a.attname = 'tenant_id' AND a.atttypid = 'uuid'::regtype
    ORDER BY 1
$$;


--
-- Name: _time_range(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._time_range(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object('bucketMinutes', p_scope.minutes, 'timeRange', jsonb_build_object(
        'from', queen._iso_s(p_scope.from_at), 'to', queen._iso_s(p_scope.to_at)))
$$;


--
-- Name: _timer_letter(bytea, boolean, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._timer_letter(p_payload bytea, p_zstd boolean, p_encrypted boolean, OUT payload bytea, OUT encrypted boolean) RETURNS record
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    IF NOT p_zstd THEN
        PERFORM convert_from(p_payload, 'UTF8')::json; -- not jsonb, which refuses the NUL escape
        payload := p_payload;
        encrypted := p_encrypted;
        RETURN;
    END IF;
    RAISE data_exception;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation THEN
    payload := convert_to(
        (jsonb_build_object('_raw_b64', translate(encode(p_payload, 'base64'), E'\n', ''))
         || CASE WHEN p_zstd THEN '{"_zstd": true}' ELSE '{}' END::jsonb
         || CASE WHEN p_encrypted THEN '{"_encrypted": true}' ELSE '{}' END::jsonb)::text, 'UTF8');
    encrypted := false;
END $$;


--
-- Name: _timer_place(integer, timestamp with time zone, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._timer_place(p_attempts integer, p_deliver_at timestamp with time zone, p_visible_at timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT CASE WHEN p_attempts = 0 THEN p_deliver_at ELSE p_visible_at END
$$;


--
-- Name: _timer_shards(bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._timer_shards(p_shards bigint) RETURNS SETOF smallint
    LANGUAGE sql IMMUTABLE ROWS 64 PARALLEL SAFE
    AS $$
    SELECT s::smallint FROM generate_series(0, 63) s WHERE (p_shards >> s) & 1 = 1
$$;


--
-- Name: _trace_page(bigint[], integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._trace_page(p_seqs bigint[], p_limit integer, p_offset integer) RETURNS json
    LANGUAGE sql STABLE
    AS $$
    SELECT json_build_object(
        'traces', coalesce(json_agg(json_build_object(
            'traceId', t.id, 'id', t.id,
            'partitionId', t.partition_id, 'partition_id', t.partition_id,
            'transactionId', t.transaction_id, 'transaction_id', t.transaction_id,
            'queue', q.name, 'queue_name', q.name,
            'partition', t.partition_name, 'partition_name', t.partition_name,
            'consumerGroup', t.consumer_group, 'consumer_group', t.consumer_group,
            'eventType', t.event_type, 'event_type', t.event_type,
            'names', t.names, 'trace_names', t.names, 'traceName', t.names[1],
            'worker', t.broker, 'worker_id', t.broker,
            'createdAt', queen._iso_ms(t.created_at), 'created_at', queen._iso_ms(t.created_at),
            'data', t.data) ORDER BY t.seq), '[]'),
        'total', cardinality(p_seqs),
        'pagination', json_build_object('limit', p_limit, 'offset', p_offset))
    FROM queen.traces t,
         LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = t.queue_id OFFSET 0) q
    WHERE t.seq = ANY (ARRAY(SELECT unnest(p_seqs) ORDER BY 1 LIMIT p_limit OFFSET p_offset))
$$;


--
-- Name: _traffic(queen.report_scope, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._traffic(p_scope queen.report_scope, p_split text) RETURNS TABLE(bucket timestamp with time zone, queue queen.queues, broker text, partitions bigint, truncated boolean, traffic jsonb)
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    WITH sums AS (
        SELECT queen._bucket(p_scope.minutes, m.minute) AS bucket,
               CASE WHEN p_split <> 'none' THEN m.queue_id END AS queue_id,
               CASE WHEN p_split = 'broker' THEN m.broker END AS broker,
               sum(m.push_requests) AS pushes, sum(m.push_messages) AS pushed,
               sum(m.pop_requests) AS pops, sum(m.pop_messages) AS popped,
               sum(m.pop_empty) AS empty, sum(m.ack_requests) AS acks,
               sum(m.ack_completed) AS completed, sum(m.ack_failed) AS failed,
               sum(m.dead_letters) AS dead, sum(m.transactions) AS transactions,
               sum(m.lag_sum_ms) AS lag_sum, max(m.lag_max_ms) AS lag_max,
               sum(m.parked_seconds) AS parked, max(m.partitions) AS partitions
        FROM unnest(p_scope.queue_ids) AS u (id),
             LATERAL (SELECT * FROM queen.queue_minutes m
                      -- Row comparisons keep the planner off the index on minute alone.
                      WHERE (m.queue_id, m.minute) >= (u.id, p_scope.from_at)
                        AND (m.queue_id, m.minute) < (u.id, p_scope.to_at) OFFSET 0) m
        WHERE p_scope.broker IS NULL OR m.broker = p_scope.broker
        GROUP BY 1, 2, 3),
    joined AS MATERIALIZED (  -- a full join is never a nested loop
        SELECT * FROM queen._recorded(p_scope) r FULL JOIN sums s USING (bucket))
    SELECT t.bucket, (SELECT q FROM queen.queues q WHERE q.id = t.queue_id), t.broker, t.partitions,
           t.total > 10000, jsonb_build_object(
        'pushRequests', coalesce(t.pushes, 0), 'pushMessages', coalesce(t.pushed, 0),
        'popRequests', coalesce(t.pops, 0), 'popMessages', coalesce(t.popped, 0),
        'popEmpty', coalesce(t.empty, 0), 'ackRequests', coalesce(t.acks, 0),
        'ackMessages', coalesce(t.completed + t.failed, 0),
        'ackSuccess', coalesce(t.completed, 0), 'ackFailed', coalesce(t.failed, 0),
        'dlqCount', coalesce(t.dead, 0), 'transactions', coalesce(t.transactions, 0),
        'pushPerSecond', queen._ratio(coalesce(t.pushed, 0), t.seconds),
        'popPerSecond', queen._ratio(coalesce(t.popped, 0), t.seconds),
        'ackPerSecond', queen._ratio(coalesce(t.completed + t.failed, 0), t.seconds),
        'emptyPerSecond', queen._ratio(coalesce(t.empty, 0), t.seconds),
        'parkedCount', queen._ratio(coalesce(t.parked, 0), t.seconds),
        'avgLagMs', queen._ratio(t.lag_sum, t.popped),
        'maxLagMs', CASE WHEN t.popped > 0 THEN round(t.lag_max::numeric, 3) END)
    FROM (SELECT j.*, count(*) OVER () AS total FROM joined j
          WHERE j.seconds IS NOT NULL AND (p_split = 'none' OR j.queue_id IS NOT NULL)
          ORDER BY j.bucket DESC, j.pushed + j.popped DESC LIMIT 10000) t
$$;


--
-- Name: _uncompressed_size(bytea); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._uncompressed_size(p_blob bytea) RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE
    AS $$
DECLARE
    v_head bytea := substring(p_blob FOR 10);
    v_at   integer;
BEGIN
    IF octet_length(v_head) < 10 OR substring(v_head FOR 4) <> '\x28b52ffd' THEN
        RETURN octet_length(p_blob);
    END IF;
    v_at := 6 - (get_byte(v_head, 4) >> 5 & 1);  -- a window descriptor may come first
    RETURN CASE get_byte(v_head, 4) >> 6
        WHEN 0 THEN CASE v_at WHEN 5 THEN get_byte(v_head, 5) ELSE octet_length(p_blob) END
        WHEN 1 THEN 256 + get_byte(v_head, v_at) + (get_byte(v_head, v_at + 1) << 8)
        ELSE get_byte(v_head, v_at) + (get_byte(v_head, v_at + 1) << 8)
             + (get_byte(v_head, v_at + 2) << 16) + (get_byte(v_head, v_at + 3)::bigint << 24) END;
END $$;


--
-- Name: _with_counts(jsonb, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._with_counts(p_object jsonb, p_messages jsonb) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT p_object || p_messages
        || jsonb_build_object('messages', p_messages, 'dlq', p_messages -> 'deadLetter')
$$;


--
-- Name: _write_lag(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._write_lag() RETURNS interval
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$ SELECT interval '2 minutes' $$;


--
-- Name: add_counts_v1(uuid, bigint, text[], bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.add_counts_v1(p_source uuid, p_number bigint, p_names text[], p_values bigint[]) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    INSERT INTO queen.count_sources AS s (source, number, told_at)
    VALUES (p_source, p_number, v_now)
    ON CONFLICT (source) DO UPDATE SET number = excluded.number, told_at = excluded.told_at
    WHERE s.number < excluded.number;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    INSERT INTO queen.cluster_counts AS c (name, value)
    SELECT d.name, d.value FROM unnest(p_names, p_values) AS d (name, value) ORDER BY d.name
    ON CONFLICT (name) DO UPDATE SET value = c.value + excluded.value;
    DELETE FROM queen.count_sources s
    WHERE s.source IN (SELECT o.source FROM queen.count_sources o
                       WHERE o.told_at < v_now - interval '7 days' FOR UPDATE SKIP LOCKED);
    RETURN true;
END $$;


--
-- Name: analytics_prune_v1(bigint, bigint, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.analytics_prune_v1(p_max_age_ms bigint, p_max_rows bigint, p_batch integer DEFAULT 10000) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_cutoff timestamptz := queen._clock() - p_max_age_ms * interval '1 ms';
    v_due    tid[];
BEGIN
    SELECT greatest(v_cutoff, max(b.minute)) INTO v_cutoff
    FROM (SELECT b.minute, sum(b.queue_rows) OVER (ORDER BY b.minute DESC) AS total
          FROM queen.broker_minutes b) b
    WHERE b.total > p_max_rows;
    DELETE FROM queen.broker_minutes b WHERE b.minute <= v_cutoff;
    v_due := ARRAY(
        SELECT m.ctid FROM queen.queue_minutes m
        WHERE m.minute < (SELECT coalesce(min(b.minute), 'infinity') FROM queen.broker_minutes b)
        LIMIT p_batch FOR UPDATE SKIP LOCKED);
    DELETE FROM queen.queue_minutes m WHERE m.ctid = ANY (v_due);
    RETURN cardinality(v_due) = p_batch;
END $$;


--
-- Name: analytics_record_v1(jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.analytics_record_v1(p_sample jsonb) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_new queen.broker_minutes := jsonb_populate_record(NULL::queen.broker_minutes, p_sample);
BEGIN
    -- Samples end just after a minute boundary, so the midpoint decides.
    v_new.minute := date_trunc('minute', v_new.began_at + (v_new.ended_at - v_new.began_at) / 2);
    v_new.queue_rows := 0;
    INSERT INTO queen.broker_minutes AS b SELECT v_new.*
    ON CONFLICT (minute, process) DO UPDATE SET
        last_sample = excluded.last_sample,
        ended_at = greatest(b.ended_at, excluded.ended_at),
        cpu_user_seconds = b.cpu_user_seconds + excluded.cpu_user_seconds,
        cpu_system_seconds = b.cpu_system_seconds + excluded.cpu_system_seconds,
        rss_byte_seconds = b.rss_byte_seconds + excluded.rss_byte_seconds,
        pool_size_seconds = b.pool_size_seconds + excluded.pool_size_seconds,
        pool_active_seconds = b.pool_active_seconds + excluded.pool_active_seconds,
        pool_min_free = least(b.pool_min_free, excluded.pool_min_free),
        statements = b.statements + excluded.statements,
        db_errors = b.db_errors + excluded.db_errors,
        loop_lags = b.loop_lags + excluded.loop_lags,
        loop_lag_sum_ms = b.loop_lag_sum_ms + excluded.loop_lag_sum_ms,
        loop_lag_max_ms = greatest(b.loop_lag_max_ms, excluded.loop_lag_max_ms)
    WHERE b.last_sample < excluded.last_sample;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    WITH stored AS (
        INSERT INTO queen.queue_minutes AS m
        SELECT q.id, v_new.minute, v_new.broker, n.push_requests, n.push_messages, n.pop_requests,
               n.pop_messages, n.pop_empty, n.ack_requests, n.ack_completed, n.ack_failed,
               n.dead_letters, n.transactions, n.lag_sum_ms, n.lag_max_ms, n.parked_seconds,
               (SELECT s.partitions FROM queen.queue_stats s WHERE s.queue_id = q.id)
        FROM jsonb_array_elements(p_sample -> 'queues') AS e (entry),
             jsonb_populate_record(NULL::queen.queue_minutes, e.entry) n,
             LATERAL (SELECT q.id FROM queen.queues q  -- skips a queue that is being deleted
                      WHERE q.tenant_id = (e.entry ->> 'tenant')::uuid
                        AND q.name = e.entry ->> 'queue' FOR KEY SHARE SKIP LOCKED) q
        ORDER BY q.id
        ON CONFLICT (queue_id, minute, broker) DO UPDATE SET
            push_requests = m.push_requests + excluded.push_requests,
            push_messages = m.push_messages + excluded.push_messages,
            pop_requests = m.pop_requests + excluded.pop_requests,
            pop_messages = m.pop_messages + excluded.pop_messages,
            pop_empty = m.pop_empty + excluded.pop_empty,
            ack_requests = m.ack_requests + excluded.ack_requests,
            ack_completed = m.ack_completed + excluded.ack_completed,
            ack_failed = m.ack_failed + excluded.ack_failed,
            dead_letters = m.dead_letters + excluded.dead_letters,
            transactions = m.transactions + excluded.transactions,
            lag_sum_ms = m.lag_sum_ms + excluded.lag_sum_ms,
            lag_max_ms = greatest(m.lag_max_ms, excluded.lag_max_ms),
            parked_seconds = m.parked_seconds + excluded.parked_seconds,
            partitions = excluded.partitions
        RETURNING m.xmax = 0 AS inserted)
    UPDATE queen.broker_minutes b SET queue_rows = b.queue_rows + s.added
    FROM (SELECT count(*) AS added FROM stored WHERE inserted) s
    WHERE b.minute = v_new.minute AND b.process = v_new.process AND s.added > 0;
    RETURN true;
END $$;


--
-- Name: check_writable_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.check_writable_v1() RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF current_setting('transaction_read_only')::boolean THEN
        RAISE read_only_sql_transaction USING MESSAGE = 'the database is read-only';
    END IF;
    LOCK TABLE queen.queues, queen.log_partitions, queen.log_consumers, queen.log_segments,
               queen.log_txns IN ROW EXCLUSIVE MODE;
    RETURN queen._await_replication();
END $$;


--
-- Name: cluster_figures_v1(integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.cluster_figures_v1(p_most integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN jsonb_build_object(
        'counts', (SELECT coalesce(jsonb_object_agg(c.name, c.value), '{}')
                   FROM queen.cluster_counts c),
        'deadLetters', (SELECT coalesce(sum(s.dead), 0) FROM queen.queue_stats s),
        'queues', (SELECT coalesce(jsonb_agg(to_jsonb(l)), '[]') FROM (
            SELECT q.name AS queue, sum(s.dead) AS "deadLetters"
            FROM queen.queue_stats s JOIN queen.queues q ON q.id = s.queue_id
            WHERE s.dead > 0
            GROUP BY q.name ORDER BY sum(s.dead) DESC, q.name LIMIT p_most) l),
        'groups', (SELECT coalesce(jsonb_agg(to_jsonb(l)), '[]') FROM (
            SELECT q.name AS queue, g.consumer_group AS "group", sum(g.backlog) AS behind,
                   greatest(extract(epoch FROM max(coalesce(s.as_of, v_now) - g.waits_oldest)), 0) AS age
            FROM queen.group_stats g JOIN queen.queues q ON q.id = g.queue_id
            LEFT JOIN queen.queue_stats s ON s.queue_id = g.queue_id AND s.as_of IS NOT NULL
            GROUP BY q.name, g.consumer_group
            ORDER BY sum(g.backlog) DESC, q.name, g.consumer_group LIMIT p_most) l),
        'age', nullif(queen._stats_age(v_now), -1));
END $$;


--
-- Name: configure_queue_v1(text, jsonb, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.configure_queue_v1(p_name text, p_options jsonb, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_given  jsonb := coalesce(nullif(p_options, 'null'), '{}');
    v_mode   text;
    v_faults record;
    v_queue  queen.queues;
    v_new    boolean;
    v_is     jsonb;   -- options as they are, for merge
    v_opt    jsonb;   -- options as they will be
BEGIN
    IF coalesce(p_name, '') = '' THEN
        RETURN jsonb_build_object('error', 'queue is required', 'invalid', '["queue"]'::jsonb);
    ELSIF jsonb_typeof(v_given) <> 'object' THEN
        RETURN jsonb_build_object('error', 'options must be an object',
                                  'invalid', '["options"]'::jsonb);
    END IF;
    v_mode := coalesce(v_given ->> 'mode', 'replace');
    IF v_mode NOT IN ('merge', 'replace') THEN
        RETURN jsonb_build_object(
            'error', format('mode must be "merge" or "replace", got "%s"', v_mode),
            'invalid', '["mode"]'::jsonb);
    END IF;
    v_given := v_given - 'mode';
    SELECT string_agg(f.fault, '; ' ORDER BY f.option) AS error,
           jsonb_agg(f.option ORDER BY f.option) AS invalid
    INTO v_faults
    FROM (SELECT g.key AS option, queen._option_fault(g.key, g.value) AS fault
          FROM jsonb_each(v_given) g) f
    WHERE f.fault IS NOT NULL;
    IF v_faults.error IS NOT NULL THEN
        RETURN jsonb_build_object('error', v_faults.error, 'invalid', v_faults.invalid);
    END IF;

    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    INSERT INTO queen.queues (tenant_id, name)
    SELECT p_tenant, p_name
    WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                      WHERE q.tenant_id = p_tenant AND q.name = p_name)
    ON CONFLICT (tenant_id, name) DO NOTHING;
    v_new := FOUND;
    SELECT * INTO v_queue FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_name
    FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'QVANISHED: queue % was deleted', p_name USING ERRCODE = '40001';
    END IF;

    v_is := CASE WHEN v_mode = 'merge' AND NOT v_new THEN queen._options_of(v_queue) ELSE '{}' END;
    SELECT jsonb_object_agg(o.option, CASE
               WHEN o.kind = 'integer'
               THEN to_jsonb(greatest(o.low, least(o.high, n.value::numeric)))
               ELSE n.json END)
    INTO v_opt
    FROM queen._queue_options() o
    CROSS JOIN LATERAL (
        SELECT CASE WHEN v_given ? o.option
                    THEN coalesce(nullif(v_given -> o.option, 'null'), o.fallback)
                    ELSE coalesce(v_is -> o.option, o.fallback) END AS json) j
    CROSS JOIN LATERAL (SELECT j.json AS json, j.json #>> '{}' AS value) n;

    UPDATE queen.queues q SET
        namespace = v_opt ->> 'namespace',
        task = v_opt ->> 'task',
        priority = (v_opt ->> 'priority')::numeric,
        lease_time = (v_opt ->> 'leaseTime')::numeric,
        retry_limit = (v_opt ->> 'retryLimit')::numeric,
        -- Null stays "nobody has set it" until a value is given.
        retry_delay = CASE WHEN v_given -> 'retryDelay' <> 'null'
                           THEN (v_opt ->> 'retryDelay')::numeric
                           WHEN v_mode = 'merge' AND NOT v_given ? 'retryDelay'
                           THEN q.retry_delay END,
        ttl = CASE WHEN v_given -> 'ttl' <> 'null' THEN (v_opt ->> 'ttl')::numeric
                   WHEN v_mode = 'merge' AND NOT v_given ? 'ttl' THEN q.ttl END,
        max_queue_size = (v_opt ->> 'maxSize')::numeric,
        dead_letter_queue = (v_opt ->> 'deadLetterQueue')::boolean,
        dlq_after_max_retries = (v_opt ->> 'dlqAfterMaxRetries')::boolean,
        delayed_processing = (v_opt ->> 'delayedProcessing')::numeric,
        window_buffer = (v_opt ->> 'windowBuffer')::numeric,
        retention_seconds = (v_opt ->> 'retentionSeconds')::numeric,
        completed_retention_seconds = (v_opt ->> 'completedRetentionSeconds')::numeric,
        retention_enabled = (v_opt ->> 'retentionEnabled')::boolean,
        encryption_enabled = (v_opt ->> 'encryptionEnabled')::boolean,
        max_wait_time_seconds = (v_opt ->> 'maxWaitTimeSeconds')::numeric,
        min_pop_wait_time = (v_opt ->> 'minPopWaitTime')::numeric,
        dedup_window_seconds = (v_opt ->> 'dedupWindowSeconds')::numeric,
        retention_sink_hold = v_opt ->> 'retentionSinkHold',
        retention_sink_hold_max_seconds = (v_opt ->> 'retentionSinkHoldMaxSeconds')::numeric
    WHERE q.id = v_queue.id
    RETURNING * INTO v_queue;
    v_opt := queen._options_of(v_queue);
    RETURN jsonb_build_object(
        'configured', true, 'queueId', v_queue.id, 'partitionId', NULL, 'queue', v_queue.name,
        'namespace', v_opt -> 'namespace', 'task', v_opt -> 'task', 'storage', 'segments',
        'options', (v_opt - 'namespace' - 'task')
                   || jsonb_build_object('maxQueueSize', v_opt -> 'maxSize'))
        || coalesce((SELECT jsonb_build_object('storedOnly', jsonb_agg(s.option ORDER BY s.option))
                     FROM unnest(queen._stored_only()) AS s (option)
                     WHERE v_given -> s.option <> 'null'
                     HAVING count(*) > 0), '{}');
END $$;


--
-- Name: delete_message_v1(uuid, uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.delete_message_v1(p_tenant uuid, p_pid uuid, p_txn text) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_ids  uuid[] := queen._message_letters(p_tenant, p_pid, p_txn);
    v_gone bigint;
BEGIN
    PERFORM 1 FROM queen.log_dlq l WHERE l.id = ANY (v_ids) ORDER BY l.id FOR UPDATE;
    DELETE FROM queen.log_dlq l WHERE l.id = ANY (v_ids);
    GET DIAGNOSTICS v_gone = ROW_COUNT;
    RETURN v_gone;
END $$;


--
-- Name: delete_queue_v1(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.delete_queue_v1(p_tenant uuid, p_name text) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_qid  uuid;
    v_pids uuid[];
    v_rows tid[] := '{}';
BEGIN
    -- First of all (LK-1). During the boot that makes that table there is none yet.
    IF to_regclass('queen.log_timers') IS NOT NULL THEN
        v_rows := ARRAY(SELECT t.ctid FROM queen.log_timers t
                        WHERE t.tenant_id = p_tenant AND t.queue = p_name
                        ORDER BY t.timer_key FOR UPDATE);
        DELETE FROM queen.log_timers t WHERE t.ctid = ANY (v_rows);
    END IF;
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    SELECT q.id INTO v_qid FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_name
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN cardinality(v_rows) > 0;
    END IF;
    v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id = v_qid
                    ORDER BY p.id FOR UPDATE);
    PERFORM 1 FROM queen.log_consumers c WHERE c.partition_id = ANY (v_pids)
    ORDER BY c.partition_id, c.consumer_group FOR UPDATE;
    -- By hand in sets; the cascades would run a statement for each partition, and the sidecar has
    -- no foreign key.
    DELETE FROM queen.log_consumers c WHERE c.partition_id = ANY (v_pids);
    DELETE FROM queen.log_txns t WHERE t.partition_id = ANY (v_pids);
    DELETE FROM queen.log_segments s WHERE s.partition_id = ANY (v_pids);
    DELETE FROM queen.log_dropped d WHERE d.queue_id = v_qid;
    DELETE FROM queen.queues q WHERE q.id = v_qid;
    RETURN true;
END $$;


--
-- Name: get_consumer_group_detail_v1(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.get_consumer_group_detail_v1(p_tenant uuid, p_group text, p_queue text DEFAULT NULL::text) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_qids uuid[] := queen._queue_ids(p_tenant, p_queue);
    v_rows jsonb;
BEGIN
    WITH figures AS (
        SELECT f.*, q.name AS queue, row_number() OVER (
                   ORDER BY q.name COLLATE "C", f.name COLLATE "C") AS place
        FROM queen._cursor_figures(v_qids, p_group, v_now) f
        CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = f.queue_id OFFSET 0) q),
    by_queue AS (
        SELECT f.queue_id, count(*) AS partitions,
               jsonb_agg(jsonb_build_object(
                   'partition', f.name, 'workerId', f.worker_id, 'lastConsumedAt', NULL,
                   'totalConsumed', f.consumed, 'offsetLag', f.lag, 'timeLagSeconds',
                   coalesce(queen._seconds_since(f.oldest_at, v_now), 0), 'leaseActive', f.held)
                   ORDER BY f.place) FILTER (WHERE f.place <= 10000) AS parts
        FROM figures f
        GROUP BY f.queue_id)
    SELECT jsonb_object_agg(q.name, jsonb_build_object(
               'conflation', coalesce(m.conflation, false),
               'partitionCount', coalesce(b.partitions, 0),
               'partitions', coalesce(b.parts, '[]')))
    INTO v_rows
    FROM unnest(v_qids) AS u (qid)
    FULL JOIN by_queue b ON b.queue_id = u.qid  -- a full join is never a nested loop
    CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = u.qid OFFSET 0) q
    LEFT JOIN LATERAL (SELECT m.id, m.conflation FROM queen.consumer_groups_metadata m
                       WHERE m.queue_id = u.qid AND m.consumer_group = p_group OFFSET 0) m ON true
    WHERE b.queue_id IS NOT NULL OR m.id IS NOT NULL;
    IF v_rows IS NULL AND p_queue IS NULL AND EXISTS (
        SELECT 1 FROM queen.consumer_groups_metadata m
        WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL) THEN
        RETURN '{}';
    END IF;
    RETURN v_rows;
END $$;


--
-- Name: get_consumer_groups_v4(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.get_consumer_groups_v4(p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_rows jsonb;
BEGIN
    WITH figures AS MATERIALIZED (
        SELECT f.queue_id, f.consumer_group, count(*) FILTER (WHERE f.is_row) AS cursors,
               count(*) FILTER (WHERE f.lag > 0) AS lagging, sum(f.lag) AS lag,
               sum(f.consumed) AS consumed, min(f.oldest_at) AS oldest_at
        FROM queen._cursor_figures(v_qids, NULL, v_now) f
        GROUP BY f.queue_id, f.consumer_group),
    records AS (
        SELECT m.* FROM queen.consumer_groups_metadata m
        WHERE m.tenant_id = p_tenant AND m.queue_id IS NOT NULL),
    listed AS (
        SELECT coalesce(f.queue_id, m.queue_id) AS queue_id,
               coalesce(f.consumer_group, m.consumer_group) AS consumer_group,
               coalesce(f.cursors, 0) AS cursors, coalesce(f.lagging, 0) AS lagging,
               coalesce(f.lag, 0) AS lag, coalesce(f.consumed, 0) AS consumed, f.oldest_at,
               m.subscription_mode AS mode, m.subscription_timestamp AS at,
               m.created_at AS since, m.conflation
        FROM figures f
        FULL JOIN records m ON m.queue_id = f.queue_id AND m.consumer_group = f.consumer_group
        UNION ALL
        SELECT NULL, m.consumer_group, 0, 0, 0, 0, NULL, min(m.subscription_mode),
               min(m.subscription_timestamp), min(m.created_at), bool_or(m.conflation)
        FROM queen.consumer_groups_metadata m
        WHERE m.tenant_id = p_tenant AND m.queue_id IS NULL
          AND NOT EXISTS (SELECT 1 FROM records r WHERE r.consumer_group = m.consumer_group)
        GROUP BY m.consumer_group)
    SELECT jsonb_agg(t.row ORDER BY t.consumer_group COLLATE "C", t.queue COLLATE "C")
    INTO v_rows
    FROM (SELECT l.consumer_group, coalesce(q.name, '') AS queue, jsonb_build_object(
              'name', l.consumer_group,
              'topics', CASE WHEN q.name IS NULL THEN '[]' ELSE jsonb_build_array(q.name) END,
              'queueName', coalesce(q.name, ''), 'members', l.cursors,
              'partitionCursors', l.cursors, 'partitionsWithLag', l.lagging, 'totalLag', l.lag,
              'maxTimeLag', coalesce(a.age, 0),
              'state', CASE WHEN a.age > 300 THEN 'Lagging' WHEN l.consumed > 0 THEN 'Stable'
                            ELSE 'Dead' END,
              'storage', 'segments',
              'subscriptionMode', CASE WHEN s.named THEN l.mode END,
              'subscriptionTimestamp', CASE WHEN s.named THEN queen._iso_ms(l.at) END,
              'subscriptionCreatedAt', CASE WHEN s.named THEN queen._iso_ms(l.since) END,
              'conflation', coalesce(l.conflation, false), 'kind', 'queen') AS row
          FROM listed l
          LEFT JOIN LATERAL (SELECT q.name FROM queen.queues q
                             WHERE q.id = l.queue_id OFFSET 0) q ON true
          CROSS JOIN LATERAL (SELECT queen._seconds_since(l.oldest_at, v_now) AS age) a
          CROSS JOIN LATERAL (SELECT l.consumer_group <> '__QUEUE_MODE__' AS named) s
          ORDER BY l.consumer_group COLLATE "C", q.name COLLATE "C"
          LIMIT 10000) t;
    RETURN coalesce(v_rows, '[]');
END $$;


--
-- Name: get_lagging_partitions_v1(uuid, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.get_lagging_partitions_v1(p_tenant uuid, p_seconds integer, p_limit integer DEFAULT 10000) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(jsonb_build_object(
               'consumer_group', l.consumer_group, 'queue_name', q.name,
               'partition_name', l.name, 'partition_id', l.pid, 'worker_id', l.worker_id,
               'offset_lag', l.lag, 'time_lag_seconds', queen._seconds_since(l.oldest_at, v_now),
               'lag_hours', round(extract(epoch FROM v_now - l.oldest_at) / 3600, 2),
               'oldest_unconsumed_at', queen._iso_ms(l.oldest_at), 'last_consumed_at', NULL)
               ORDER BY l.oldest_at, l.pid, l.consumer_group)
    INTO v_rows
    FROM (SELECT * FROM queen._cursor_figures(v_qids, NULL, v_now) f
          WHERE f.lag > 0 AND f.oldest_at < v_now - make_interval(secs => p_seconds)
          ORDER BY f.oldest_at, f.pid, f.consumer_group
          LIMIT greatest(p_limit, 1)) l
    CROSS JOIN LATERAL (SELECT q.name FROM queen.queues q WHERE q.id = l.queue_id OFFSET 0) q;
    RETURN coalesce(v_rows, '[]');
END $$;


--
-- Name: kv_apply_v1(uuid, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_apply_v1(p_tenant uuid, p_ops jsonb) RETURNS text[]
    LANGUAGE plpgsql STRICT
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    v_results text[] := array_fill(''::text, ARRAY[jsonb_array_length(p_ops)]);
    v_bytes   bigint := 0;
    v_now     timestamptz;
    v_op      jsonb;
    v_n       integer;
    v_row     queen.kv;
    v_write   record;
    v_members text;
BEGIN
    v_now := queen._kv_lock(ARRAY(SELECT queen._kv_stripe(p_tenant, o ->> 'ns', o ->> 'key')
                                  FROM jsonb_array_elements(p_ops) o
                                  WHERE o ->> 'op' NOT IN ('get', 'getMany', 'getPrefix')));
    FOR v_op, v_n IN
        SELECT o, n FROM jsonb_array_elements(p_ops) WITH ORDINALITY e (o, n)
        ORDER BY CASE WHEN o ? 'key' THEN o ->> 'ns' END COLLATE "C" NULLS LAST,
                 (o ->> 'key') COLLATE "C", n
    LOOP
        SELECT * INTO v_row FROM queen.kv k
        WHERE k.tenant_id = p_tenant AND k.namespace = v_op ->> 'ns' AND k.key = v_op ->> 'key'
          AND k.expires_at > v_now;
        CASE v_op ->> 'op'
        WHEN 'get' THEN
            v_members := CASE WHEN FOUND THEN '"found":true,' || queen._kv_members(v_row, false)
                              ELSE format('"found":false,"key":%s', v_op -> 'key') END;
            v_bytes := v_bytes + coalesce(octet_length(v_row.value), 0);
        WHEN 'getMany' THEN
            SELECT * INTO v_bytes, v_members FROM queen._kv_get_many(p_tenant, v_op, v_now, v_bytes);
        WHEN 'getPrefix' THEN
            SELECT * INTO v_bytes, v_members
            FROM queen._kv_page(p_tenant, v_op, v_now, false, false, v_bytes);
        ELSE
            v_write := queen._kv_write(p_tenant, v_op, v_row, v_now);
            IF v_write.o_reason IS NOT NULL AND (v_op -> 'required')::boolean THEN
                RAISE EXCEPTION 'QKV: a required condition failed'
                    USING ERRCODE = 'QKV00', DETAIL = json_build_object(
                        'index', v_n - 1, 'reason', v_write.o_reason, 'version', v_write.o_version,
                        'value', encode(convert_to(v_write.o_value, 'UTF8'), 'hex'));
            END IF;
            v_members := format('"applied":%s%s,"key":%s%s,"version":%s',
                                to_json(v_write.o_reason IS NULL),
                                ',"reason":"' || v_write.o_reason || '"', v_op -> 'key',
                                ',"value":' || v_write.o_value, v_write.o_version);
        END CASE;
        v_results[v_n] := format('{"op":%s,%s}', v_op -> 'op', v_members);
    END LOOP;
    RETURN v_results;
END $$;


--
-- Name: kv_enabled_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_enabled_v1() RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT NOT EXISTS (SELECT FROM queen.system_state s
                       WHERE s.key = 'kv_enabled' AND s.value -> 'enabled' = 'false')
$$;


--
-- Name: kv_list_v1(uuid, jsonb, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_list_v1(p_tenant uuid, p_op jsonb, p_expired boolean) RETURNS text
    LANGUAGE sql
    AS $$
    SELECT format('{%s,"bytes":%s}', p.o_members, p.p_bytes)
    FROM queen._kv_page(p_tenant, p_op, queen._clock(), true, p_expired, 0) p
$$;


--
-- Name: kv_locks_v1(uuid, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_locks_v1(p_tenant uuid, p_ops jsonb) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    v_results jsonb[] := '{}';
    v_result  jsonb;
    v_op      jsonb;
    v_now     timestamptz;
BEGIN
    v_now := queen._kv_lock(ARRAY(SELECT queen._kv_stripe(p_tenant, 'queen-locks', o ->> 'name')
                                  FROM jsonb_array_elements(p_ops) o WHERE o ->> 'op' <> 'get'));
    FOR v_op IN SELECT jsonb_array_elements(p_ops) LOOP
        CASE v_op ->> 'op'
        WHEN 'acquire' THEN
            v_result := queen._slot_acquire(p_tenant, v_op, v_now);
        WHEN 'renew', 'release' THEN
            v_result := queen._slot_renew_or_release(p_tenant, v_op, v_now);
        WHEN 'get' THEN
            SELECT jsonb_build_object('held', count(*) > 0, 'holders', coalesce(jsonb_agg(
                       jsonb_build_object('slot', h.slot, 'owner', h.owner, 'token', h.token,
                                          'since', h.since,
                                          'expiresAt', queen._kv_time(h.expires_at)::jsonb,
                                          'renewedAt', queen._kv_time(h.updated_at)::jsonb)
                       ORDER BY h.slot), '[]'))
            INTO v_result FROM queen._slot_holders(p_tenant, v_op ->> 'name', v_now) h;
        END CASE;
        v_results := v_results || (v_result || jsonb_build_object(
            'index', cardinality(v_results), 'op', v_op -> 'op', 'name', v_op -> 'name'));
    END LOOP;
    RETURN jsonb_build_object('results', v_results);
END $$;


--
-- Name: kv_namespaces_v1(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_namespaces_v1(p_tenant uuid) RETURNS json
    LANGUAGE sql STABLE
    AS $$
    SELECT to_json(ARRAY(SELECT n
                         FROM (SELECT k.namespace, count(*) AS keys FROM queen.kv k
                               WHERE k.tenant_id = p_tenant GROUP BY 1 ORDER BY 1) n))
$$;


--
-- Name: kv_put_multi_v1(uuid[], text[], text[], text[], bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_put_multi_v1(p_tenants uuid[], p_namespaces text[], p_keys text[], p_values text[], p_ttls bigint[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    v_now      timestamptz;
    v_versions bigint[];
BEGIN
    v_now := queen._kv_lock(ARRAY(SELECT queen._kv_stripe(u.tenant, u.ns, u.key)
                                  FROM unnest(p_tenants, p_namespaces, p_keys) u (tenant, ns, key)));
    v_versions := ARRAY(SELECT nextval('queen.kv_version') FROM unnest(p_ttls));
    INSERT INTO queen.kv (tenant_id, namespace, key, value, version, expires_at, updated_at)
    SELECT DISTINCT ON (1, 2, 3) u.tenant, u.ns COLLATE "C", u.key COLLATE "C", u.value, u.version,
           queen._kv_expiry(v_now, u.ttl), v_now
    FROM unnest(p_tenants, p_namespaces, p_keys, p_values, p_ttls, v_versions)
         u (tenant, ns, key, value, ttl, version)
    ORDER BY 1, 2, 3, u.version DESC
    ON CONFLICT (tenant_id, namespace, key) DO UPDATE
    SET value = excluded.value, version = excluded.version, expires_at = excluded.expires_at,
        updated_at = excluded.updated_at;
    RETURN v_versions;
END $$;


--
-- Name: kv_refresh_stats_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_refresh_stats_v1() RETURNS void
    LANGUAGE sql
    AS $$
    WITH counted AS (SELECT k.tenant_id, count(*), sum(octet_length(k.value))
                     FROM queen.kv k GROUP BY 1),
         emptied AS (DELETE FROM queen.kv_stats s
                     WHERE s.tenant_id NOT IN (SELECT c.tenant_id FROM counted c))
    INSERT INTO queen.kv_stats AS s (tenant_id, keys, bytes)
    SELECT * FROM counted ORDER BY 1
    ON CONFLICT (tenant_id) DO UPDATE SET keys = excluded.keys, bytes = excluded.bytes
    WHERE (s.keys, s.bytes) <> (excluded.keys, excluded.bytes)
$$;


--
-- Name: kv_sweep_v1(integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.kv_sweep_v1(p_limit integer) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_deleted bigint;
BEGIN
    DELETE FROM queen.kv
    WHERE ctid = ANY (ARRAY(SELECT k.ctid FROM queen.kv k
                            WHERE k.expires_at < 'infinity' AND k.expires_at <= v_now
                            ORDER BY k.expires_at LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_deleted = ROW_COUNT;
    RETURN v_deleted;
END $$;


--
-- Name: list_labels_v1(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.list_labels_v1(p_tenant uuid, p_label text) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_labels text[];
    v_rows   jsonb;
BEGIN
    IF p_label NOT IN ('namespace', 'task') THEN
        RAISE EXCEPTION 'unknown label "%"; allowed: namespace, task', p_label
            USING ERRCODE = '22023';
    END IF;
    v_labels := ARRAY(SELECT DISTINCT CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END
                      FROM queen.queues q WHERE q.tenant_id = p_tenant
                        AND CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END <> ''
                      ORDER BY 1);
    WITH labels AS (
        SELECT q.label, count(DISTINCT q.id) AS queues, count(f.pid) AS partitions,
               coalesce(sum(f.total), 0) AS total,
               coalesce(sum(f.backlog - f.processing), 0) AS pending
        FROM (SELECT q.id, CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END AS label
              FROM queen.queues q WHERE q.tenant_id = p_tenant) q
        LEFT JOIN LATERAL queen._queue_figures(ARRAY[q.id], v_now) f ON true
        WHERE q.label <> '' AND q.label <= coalesce((SELECT v_labels[10000]), q.label)
        GROUP BY q.label)
    SELECT jsonb_agg(jsonb_build_object(
               p_label, l.label, 'queues', l.queues, 'partitions', l.partitions,
               'messages', jsonb_build_object('total', l.total, 'pending', l.pending))
               ORDER BY l.label)
    INTO v_rows
    FROM labels l;
    RETURN jsonb_build_object(p_label || 's', coalesce(v_rows, '[]'),
                              p_label || 'Count', cardinality(v_labels));
END $$;


--
-- Name: list_queues_cached_v1(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.list_queues_cached_v1(p_tenant uuid) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(queen._queue_row(q, f.partitions, f.bytes, f.segments, f.total, f.backlog,
                                      f.processing, f.dead, f.dead_kept, f.dropped)
                     ORDER BY q.created_at DESC, q.name)
    INTO v_rows
    FROM queen._newest_queues(p_tenant) q
    LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats s WHERE s.queue_id = q.id OFFSET 0) f ON true;
    RETURN queen._queue_list(p_tenant, v_rows)
        || jsonb_build_object('statsAge', queen._stats_age(v_now, p_tenant));
END $$;


--
-- Name: list_queues_v1(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.list_queues_v1(p_tenant uuid) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(queen._queue_row(q, f.partitions, f.bytes, f.segments, f.total, f.backlog,
                                      f.processing, f.dead, f.dead_kept, f.dropped)
                     ORDER BY q.created_at DESC, q.name)
    INTO v_rows
    FROM queen._newest_queues(p_tenant) q
    CROSS JOIN LATERAL (
        SELECT count(*) AS partitions, sum(f.bytes) AS bytes, sum(f.segments) AS segments,
               sum(f.total) AS total, sum(f.backlog) AS backlog, sum(f.processing) AS processing,
               sum(f.dead) AS dead, sum(f.dead_kept) AS dead_kept, sum(f.dropped) AS dropped
        FROM queen._queue_figures(ARRAY[q.id], v_now) f) f;
    RETURN queen._queue_list(p_tenant, v_rows) || jsonb_build_object('statsAge', 0);
END $$;


--
-- Name: log_ack_at_v1(uuid, text, text, bigint, boolean, bigint, uuid, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_ack_at_v1(p_pid uuid, p_group text, p_worker text, p_upto bigint, p_ok boolean DEFAULT true, p_count bigint DEFAULT 0, p_tenant uuid DEFAULT NULL::uuid, p_first bigint DEFAULT NULL::bigint) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_part    record;
    v_row     record;
    v_to      bigint;
    v_error   text;
    v_end     boolean;
    v_skipped bigint := 0;
BEGIN
    SELECT q.tenant_id, q.name AS queue, p.name AS part INTO v_part
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid;
    IF v_part.tenant_id <> p_tenant THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0,
                                  'error', 'partition not owned by tenant',
                                  'leaseReleased', false, 'covered', false);
    END IF;
    SELECT c.committed, c.batch_end, c.worker_id, c.lease_expires_at, c.lease_conflated
    INTO v_row
    FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
    FOR UPDATE;
    IF NOT FOUND THEN
        v_error := 'consumer not found';
    ELSIF coalesce(p_worker, '') <> ''
          AND (v_row.worker_id IS DISTINCT FROM p_worker
               OR coalesce(v_row.lease_expires_at <= queen._clock(), true)) THEN
        v_error := 'invalid or expired lease';
    ELSIF v_row.batch_end IS NULL THEN
        v_error := 'no leased batch';
    ELSIF p_ok AND p_upto > v_row.batch_end THEN
        v_error := 'position beyond leased batch';
    ELSIF p_ok AND v_row.committed >= p_first THEN
        v_error := 'batch was begun';
    END IF;
    IF v_error IS NOT NULL THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0, 'error', v_error,
                                  'leaseReleased', false, 'covered', false);
    END IF;

    v_to := CASE WHEN p_ok THEN greatest(p_upto, v_row.committed) ELSE v_row.committed END;
    v_end := NOT p_ok OR v_to >= v_row.batch_end;
    IF v_row.lease_conflated AND p_ok AND v_end THEN
        v_skipped := greatest(v_to - v_row.committed - 1, 0);
    END IF;
    PERFORM queen._settle(p_pid, p_group, v_to, v_end, NULL, false,
                          CASE WHEN p_ok AND p_count > 0 THEN p_count
                               ELSE v_to - v_row.committed - v_skipped END);
    RETURN jsonb_build_object('ok', true, 'acked', v_to - v_row.committed,
                              'leaseReleased', v_end, 'covered', p_ok AND v_end,
                              'queue', v_part.queue, 'partition', v_part.part)
        || CASE WHEN v_skipped > 0 THEN jsonb_build_object('conflated', v_skipped)
                ELSE '{}' END;
END $$;


--
-- Name: log_ack_batches_v1(uuid[], uuid[], text[], text[], bigint[], bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_ack_batches_v1(p_tenants uuid[], p_pids uuid[], p_groups text[], p_workers text[], p_firsts bigint[], p_lasts bigint[]) RETURNS TABLE(n integer, acked bigint, conflated bigint, queue text, partition text)
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    UPDATE queen.log_consumers c SET
        committed = c.batch_end, total_consumed = c.total_consumed + a.acked - a.conflated,
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0, batch_retry_count = 0, retry_offset = NULL
    FROM (SELECT i, p.queue, p.partition, k.tid, k.acked,
                 CASE WHEN k.lease_conflated THEN k.acked - 1 ELSE 0 END AS conflated
          FROM generate_subscripts(p_pids, 1) i,
               queen._partition_names(p_pids[i]) p,
               LATERAL (SELECT k.ctid AS tid, k.batch_end - k.committed AS acked, k.lease_conflated
                        FROM queen.log_consumers k
                        WHERE p.tenant_id = p_tenants[i] AND k.partition_id = p_pids[i]
                          AND k.consumer_group BETWEEN p_groups[i] AND p_groups[i]
                          AND k.worker_id = p_workers[i] AND k.lease_expires_at > v_now
                          AND k.committed < p_firsts[i] AND k.batch_end = p_lasts[i]
                        ORDER BY k.consumer_group DESC LIMIT 1
                        FOR UPDATE SKIP LOCKED) k
          OFFSET 0) a
    WHERE c.ctid = a.tid
    RETURNING a.i, a.acked, a.conflated, a.queue, a.partition;
END $$;


--
-- Name: log_ack_by_hash_v1(uuid, text, text, bytea[], text[], uuid, text[], bigint[], uuid[], text[], uuid[], text[], bytea[], boolean[], timestamp with time zone[], boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_ack_by_hash_v1(p_pid uuid, p_group text, p_worker text, p_hashes bytea[], p_statuses text[], p_tenant uuid DEFAULT NULL::uuid, p_errors text[] DEFAULT NULL::text[], p_letter_offsets bigint[] DEFAULT NULL::bigint[], p_letter_ids uuid[] DEFAULT NULL::uuid[], p_letter_txns text[] DEFAULT NULL::text[], p_letter_traces uuid[] DEFAULT NULL::uuid[], p_letter_producers text[] DEFAULT NULL::text[], p_letter_payloads bytea[] DEFAULT NULL::bytea[], p_letter_encrypted boolean[] DEFAULT NULL::boolean[], p_letter_times timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_last boolean DEFAULT false) RETURNS jsonb
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_n          integer := coalesce(cardinality(p_letter_offsets), 0);
    v_last       boolean := p_last OR p_letter_offsets IS NULL;
    v_result     jsonb := jsonb_build_object(
        'ok', false, 'acked', 0, 'off', NULL, 'dlq', false, 'dropped', false,
        'leaseReleased', false, 'freed', false, 'covered', false, 'letters', NULL,
        'filed', '[]'::jsonb, 'filedItems', '[]'::jsonb, 'rejectedItems', '[]'::jsonb,
        'noopHashes', '[]'::jsonb, 'staleHashes', '[]'::jsonb, 'unresolvedHashes', '[]'::jsonb);
    v_part       record;
    v_row        record;
    v_now        timestamptz;
    v_held       boolean;           -- a live lease bounds the span
    v_waiting    boolean;           -- a retry delay keeps the partition
    v_alone      boolean;           -- of the batch only the end was delivered
    v_skipped    bigint := 0;
    v_positions  bigint[];
    v_rest       bytea[];
    v_completed  bigint;
    v_to         bigint;
    v_signal     record;
    v_head       bigint;            -- the lowest signal
    v_passed     boolean := false;  -- one was given up
    v_stopped    boolean := false;  -- one has to come back
    v_spent      integer;           -- of the budget of the signal at hand
    v_charge     bigint;
    v_hold       timestamptz;
    v_dropped    bigint[] := '{}';
    v_filed      bigint[] := '{}';
    v_retries    integer[] := '{}';
    v_missing    boolean := false;  -- a letter that can still be brought
    v_rejected   bigint;            -- the position whose letter cannot
    v_release    boolean;
    v_covered    boolean := false;
    v_lists      record;
BEGIN
    IF coalesce(cardinality(p_hashes), 0) <> coalesce(cardinality(p_statuses), 0)
       OR coalesce(nullif(cardinality(p_errors), 0), cardinality(p_hashes))
          <> cardinality(p_hashes)
       OR v_n > 0 AND (
           cardinality(p_letter_ids) IS DISTINCT FROM v_n
           OR cardinality(p_letter_txns) IS DISTINCT FROM v_n
           OR cardinality(p_letter_traces) IS DISTINCT FROM v_n
           OR cardinality(p_letter_producers) IS DISTINCT FROM v_n
           OR cardinality(p_letter_payloads) IS DISTINCT FROM v_n
           OR cardinality(p_letter_encrypted) IS DISTINCT FROM v_n
           OR cardinality(p_letter_times) IS DISTINCT FROM v_n) THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    IF EXISTS (SELECT 1 FROM unnest(p_statuses) s
               WHERE s IS NULL OR s NOT IN ('completed', 'failed', 'retry', 'dlq')) THEN
        RAISE EXCEPTION 'unknown ack status; allowed: completed, failed, retry, dlq'
            USING ERRCODE = '22023';
    END IF;
    IF v_n > 0 THEN
        PERFORM 1 FROM queen.queues q
        WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_pid)
        FOR KEY SHARE;
    END IF;
    SELECT q.id AS queue_id, q.tenant_id, q.name AS queue, p.name AS part, p.txns_start,
           p.log_start, q.retry_limit, q.retry_delay,
           q.dead_letter_queue OR q.dlq_after_max_retries AS dead_letters
    INTO v_part
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN v_result || jsonb_build_object('error', 'partition not found');
    ELSIF v_part.tenant_id <> p_tenant THEN
        RETURN v_result || jsonb_build_object('error', 'partition not owned by tenant');
    END IF;
    v_result := v_result || jsonb_build_object('queue', v_part.queue, 'partition', v_part.part);
    SELECT c.committed, c.batch_end, c.worker_id, c.lease_expires_at,
           c.batch_retry_count, c.retry_offset, c.lease_conflated
    INTO v_row
    FROM queen.log_consumers c
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN v_result || jsonb_build_object('error', 'consumer not found');
    END IF;
    v_now := queen._clock();
    v_held := v_row.batch_end IS NOT NULL AND v_row.worker_id IS NOT NULL
              AND coalesce(v_row.lease_expires_at > v_now, false);
    IF coalesce(p_worker, '') <> ''
       AND NOT (v_held AND v_row.worker_id = p_worker) THEN
        -- Clients send an ack again whose answer they lost, and it ended the lease: what it
        -- completed is completed. The look stays near the cursor, no pop gives more than that.
        IF cardinality(p_hashes) > 0 AND v_row.committed >= 0 AND NOT EXISTS (
               SELECT 1 FROM unnest(p_statuses) s WHERE s <> 'completed')
           AND NOT EXISTS (
               SELECT 1 FROM generate_subscripts(p_hashes, 1) AS u (ord)
               LEFT JOIN queen._resolve(
                   p_pid, p_hashes, greatest(v_row.committed - 9999, v_part.txns_start),
                   v_row.committed) r ON r.n = u.ord
               WHERE r.n IS NULL) THEN
            RETURN v_result || jsonb_build_object(
                'ok', true, 'repeated', true,
                'noopHashes', (SELECT jsonb_agg(encode(h, 'hex')) FROM unnest(p_hashes) h));
        END IF;
        RETURN v_result || jsonb_build_object('error', 'invalid or expired lease');
    END IF;

    v_alone := v_held AND v_row.lease_conflated;
    SELECT array_agg(r.pos ORDER BY u.ord) INTO v_positions
    FROM generate_subscripts(p_hashes, 1) AS u (ord)
    LEFT JOIN queen._resolve(
        p_pid, p_hashes, CASE WHEN v_alone THEN v_row.batch_end
                              ELSE greatest(v_row.committed + 1, v_part.txns_start) END,
        CASE WHEN v_held THEN v_row.batch_end ELSE 9223372036854775807 END) r ON r.n = u.ord;
    SELECT max(a.pos) INTO v_completed
    FROM unnest(v_positions, p_statuses) AS a (pos, word) WHERE a.word = 'completed';

    v_to := v_row.committed;
    v_completed := greatest(v_completed, v_to);
    FOR v_signal IN
        SELECT n.pos, n.rank, l.pos IS NOT NULL AS letter
        FROM (SELECT a.pos, min(array_position(ARRAY['dlq', 'failed', 'retry'], a.word)) AS rank
              FROM unnest(v_positions, p_statuses) AS a (pos, word)
              WHERE a.pos IS NOT NULL AND a.word <> 'completed'
              GROUP BY a.pos) n
        LEFT JOIN unnest(p_letter_offsets) AS l (pos) ON l.pos = n.pos
        ORDER BY n.pos
    LOOP
        v_head := coalesce(v_head, v_signal.pos);
        v_to := greatest(v_to, least(v_completed, v_signal.pos - 1));
        -- The budget counts once per call, and starts anew when this call passes what was charged.
        v_spent := CASE WHEN v_passed OR v_to >= v_row.retry_offset
                             OR v_alone AND v_signal.pos > v_row.retry_offset
                        THEN 0 ELSE v_row.batch_retry_count END;
        v_stopped := true;
        EXIT WHEN v_signal.rank = 3 OR v_passed AND v_to < v_signal.pos - 1;
        IF v_signal.rank = 2 AND v_spent < v_part.retry_limit THEN
            v_charge := v_signal.pos;
            EXIT;
        ELSIF v_signal.rank = 1 OR v_part.dead_letters THEN
            IF v_last AND NOT v_signal.letter THEN
                v_rejected := v_signal.pos;
                EXIT;
            END IF;
            v_missing := v_missing OR NOT v_signal.letter;
            v_filed := array_append(v_filed, v_signal.pos);
            v_retries := array_append(v_retries, v_spent);
        ELSE
            v_dropped := array_append(v_dropped, v_signal.pos);
        END IF;
        v_stopped := false;
        v_passed := true;
        v_to := v_signal.pos;
    END LOOP;
    IF NOT v_stopped THEN
        v_to := greatest(v_to, v_completed);
    END IF;
    IF v_missing THEN
        RETURN v_result || jsonb_build_object(
            'ok', true, 'off', v_head, 'dlq', true, 'letters', to_jsonb(v_filed));
    END IF;

    v_waiting := coalesce(v_row.worker_id = '' AND v_row.lease_expires_at > v_now, false)
                 AND v_row.batch_end IS NULL;
    IF v_waiting THEN
        -- Ends with the head it was for; whatever else is acked meanwhile does not hasten that.
        v_release := v_charge IS NOT NULL OR coalesce(v_to >= v_row.retry_offset, false);
    ELSIF v_head IS NOT NULL THEN
        v_release := true;
    ELSE
        v_release := coalesce(v_to >= v_row.batch_end, false);
        v_covered := v_release AND v_held;
    END IF;
    IF v_alone AND v_to >= v_row.batch_end THEN
        v_skipped := greatest(v_to - v_row.committed - 1, 0);
    END IF;
    IF v_charge IS NOT NULL AND v_part.retry_delay > 0 THEN
        v_hold := v_now + v_part.retry_delay * interval '1 ms';
    END IF;
    IF v_release OR v_to > v_row.committed THEN
        PERFORM queen._settle(p_pid, p_group, v_to, v_release, v_charge,
                              v_passed OR v_alone AND coalesce(v_head > v_row.retry_offset, false),
                              v_to - v_row.committed - v_skipped, v_hold);
    END IF;
    IF v_skipped > 0 THEN
        v_result := v_result || jsonb_build_object('conflated', v_skipped);
    END IF;
    IF cardinality(v_filed) > 0 THEN
        INSERT INTO queen.log_dlq
            (queue_id, partition_id, consumer_group, "offset", message_id, transaction_id,
             trace_id, producer_sub, payload, encrypted, error, retry_count, created_at, failed_at)
        SELECT v_part.queue_id, p_pid, p_group, f.pos, l.id, l.txn,
               nullif(l.trace, '00000000-0000-0000-0000-000000000000'), nullif(l.producer, ''),
               l.payload, l.encrypted, coalesce(o.error, h.error, 'Retries exhausted'), f.retries,
               l.at, v_now
        FROM unnest(v_filed, v_retries) AS f (pos, retries)
        JOIN unnest(p_letter_offsets, p_letter_ids, p_letter_txns, p_letter_traces,
                    p_letter_producers, p_letter_payloads, p_letter_encrypted, p_letter_times)
             AS l (pos, id, txn, trace, producer, payload, encrypted, at) ON l.pos = f.pos
        LEFT JOIN (
            SELECT DISTINCT ON (a.pos) a.pos, a.error
            FROM unnest(v_positions, p_statuses, p_errors) WITH ORDINALITY
                 AS a (pos, word, error, ord)
            WHERE a.word <> 'completed' AND a.error <> ''
            ORDER BY a.pos, a.ord) o ON o.pos = f.pos
        LEFT JOIN (
            SELECT a.error
            FROM unnest(v_positions, p_statuses, p_errors) WITH ORDINALITY
                 AS a (pos, word, error, ord)
            WHERE a.word <> 'completed' AND a.error <> ''
            ORDER BY a.pos IS DISTINCT FROM v_head, a.ord LIMIT 1) h ON true
        ORDER BY f.pos;
    END IF;
    IF cardinality(v_filed) > 0 OR v_rejected IS NOT NULL THEN
        SELECT coalesce(jsonb_agg(a.ord - 1 ORDER BY a.ord)
                            FILTER (WHERE a.pos IS DISTINCT FROM v_rejected), '[]') AS filed,
               coalesce(jsonb_agg(a.ord - 1 ORDER BY a.ord)
                            FILTER (WHERE a.pos = v_rejected), '[]') AS rejected
        INTO v_lists
        FROM unnest(v_positions, p_statuses) WITH ORDINALITY AS a (pos, word, ord)
        JOIN unnest(array_append(v_filed, v_rejected)) AS f (pos) ON f.pos = a.pos
        WHERE a.word IN ('dlq', 'failed');
        v_result := v_result || jsonb_build_object(
            'dlq', true, 'filed', to_jsonb(v_filed), 'filedItems', v_lists.filed,
            'rejectedItems', v_lists.rejected);
    END IF;
    IF v_dropped <> '{}' THEN
        INSERT INTO queen.log_dropped
        SELECT v_part.queue_id, p_pid, pos FROM unnest(v_dropped) pos WHERE pos >= v_part.log_start
        ON CONFLICT DO NOTHING;
        v_result := v_result || jsonb_build_object('droppedItems', ARRAY(
            SELECT a.ord - 1 FROM unnest(v_positions, p_statuses) WITH ORDINALITY AS a (pos, word, ord)
            WHERE a.word = 'failed' AND a.pos IN (SELECT unnest(v_dropped)) ORDER BY 1));
    END IF;
    IF v_completed > v_to THEN
        v_result := v_result || jsonb_build_object('redeliveredItems', ARRAY(
            SELECT a.ord - 1 FROM unnest(v_positions, p_statuses) WITH ORDINALITY AS a (pos, word, ord)
            WHERE a.word = 'completed' AND a.pos > v_to ORDER BY 1));
    END IF;

    -- What was not in the span is classified by a second look, which is rare.
    IF array_position(v_positions, NULL) IS NOT NULL THEN
        v_rest := ARRAY(SELECT a.hash FROM unnest(p_hashes, v_positions) WITH ORDINALITY
                             AS a (hash, pos, ord) WHERE a.pos IS NULL ORDER BY a.ord);
        SELECT coalesce(jsonb_agg(encode(h.hash, 'hex') ORDER BY h.ord)
                            FILTER (WHERE r.pos <= v_row.committed), '[]') AS noop,
               coalesce(jsonb_agg(encode(h.hash, 'hex') ORDER BY h.ord)
                            FILTER (WHERE r.pos > v_row.committed), '[]') AS stale,
               coalesce(jsonb_agg(encode(h.hash, 'hex') ORDER BY h.ord)
                            FILTER (WHERE r.pos IS NULL), '[]') AS unresolved
        INTO v_lists
        FROM unnest(v_rest) WITH ORDINALITY AS h (hash, ord)
        LEFT JOIN queen._resolve(p_pid, v_rest, v_part.txns_start, 9223372036854775807) r
          ON r.n = h.ord;
        v_result := v_result || jsonb_build_object(
            'noopHashes', v_lists.noop, 'staleHashes', v_lists.stale,
            'unresolvedHashes', v_lists.unresolved);
    END IF;
    RETURN v_result || jsonb_build_object(
        'ok', true, 'acked', v_to - v_row.committed, 'off', v_head, 'dropped', v_dropped <> '{}',
        'covered', v_covered, 'freed', v_waiting AND v_release AND v_hold IS NULL,
        'leaseReleased', v_release AND coalesce(v_row.worker_id, '') <> '');
END $$;


--
-- Name: log_ack_multi_v1(uuid[], text[], bigint[], text[], bigint[], uuid, bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_ack_multi_v1(p_pids uuid[], p_groups text[], p_ends bigint[], p_workers text[], p_counts bigint[], p_tenant uuid DEFAULT NULL::uuid, p_firsts bigint[] DEFAULT NULL::bigint[]) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_n       integer := coalesce(cardinality(p_pids), 0);
    v_results jsonb[] := array_fill(NULL::jsonb, ARRAY[v_n]);
    v_ack     record;
BEGIN
    IF coalesce(cardinality(p_groups), 0) <> v_n OR coalesce(cardinality(p_ends), 0) <> v_n
       OR coalesce(cardinality(p_workers), 0) <> v_n
       OR coalesce(cardinality(p_counts), 0) <> v_n
       OR coalesce(cardinality(p_firsts), v_n) <> v_n THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    FOR v_ack IN
        SELECT u.*
        FROM unnest(p_pids, p_groups, p_ends, p_workers, p_counts, p_firsts) WITH ORDINALITY
             AS u (pid, grp, upto, worker, count, first, ord)
        ORDER BY u.pid, u.grp, u.ord
    LOOP
        v_results[v_ack.ord::integer] := queen.log_ack_at_v1(
            v_ack.pid, v_ack.grp, v_ack.worker, v_ack.upto, true, v_ack.count, p_tenant,
            v_ack.first);
    END LOOP;
    RETURN jsonb_build_object('ok', true, 'results', to_jsonb(v_results));
END $$;


--
-- Name: log_ack_v1(text, text, text, text, bigint, boolean, bigint, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_ack_v1(p_queue text, p_partition text, p_group text, p_worker text, p_upto bigint, p_ok boolean DEFAULT true, p_acked_count bigint DEFAULT 0, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_pid uuid := (SELECT p.id FROM queen.queues q
                   CROSS JOIN LATERAL queen._partition_by_name(q.id, p_partition) p
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    IF v_pid IS NULL THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0, 'error', 'partition not found',
                                  'leaseReleased', false, 'covered', false);
    END IF;
    RETURN queen.log_ack_at_v1(v_pid, p_group, p_worker, p_upto, p_ok, p_acked_count);
END $$;


--
-- Name: log_all_positions_v1(uuid, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_all_positions_v1(p_tenant uuid, p_group text, p_limit integer DEFAULT 250000) RETURNS json
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_entries json[] := ARRAY(
        SELECT queen._position(q.name, p.name, c.committed, c.metadata)
        FROM queen.queues q,
             LATERAL (SELECT p.id, p.name FROM queen.log_partitions p
                      WHERE p.queue_id = q.id OFFSET 0) p,
             queen._stored_position(p.id, p_group) c
        WHERE q.tenant_id = p_tenant ORDER BY q.name, p.name LIMIT p_limit + 1);
BEGIN
    RETURN json_build_object('consumerGroup', p_group, 'entries', v_entries[:p_limit],
                             'truncated', cardinality(v_entries) > p_limit);
END $$;


--
-- Name: log_append_v1(uuid[], text[], text[], bytea[], bytea[], boolean[], uuid[], bigint[], bigint[], timestamp with time zone[], text[], boolean, text, bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_append_v1(p_tenants uuid[], p_queues text[], p_partitions text[], p_hashes bytea[], p_blobs bytea[], p_encrypted boolean[] DEFAULT NULL::boolean[], p_range_pids uuid[] DEFAULT NULL::uuid[], p_range_from bigint[] DEFAULT NULL::bigint[], p_range_upto bigint[] DEFAULT NULL::bigint[], p_range_at timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_suspects text[] DEFAULT NULL::text[], p_wait boolean DEFAULT true, p_lock_timeout text DEFAULT NULL::text, p_verified bigint[] DEFAULT NULL::bigint[]) RETURNS TABLE(n integer, status text, partition_id uuid, base_offset bigint, created_at timestamp with time zone, encrypted boolean, dedup_window integer, trusted boolean, tip bigint, tip_at timestamp with time zone, above bytea, below bytea, frames integer[], offsets bigint[], probed bigint)
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    SET work_mem TO '32MB'
    AS $$
DECLARE
    v_page integer := greatest(queen._dedup_page() / greatest(cardinality(p_queues), 1), 1);
    v_rows tid[];
    v_now  timestamptz;
BEGIN
    IF p_lock_timeout IS NOT NULL THEN
        p_lock_timeout := set_config('lock_timeout', p_lock_timeout, true);
    END IF;
    v_rows := queen._lock_partitions(p_tenants, p_queues, p_partitions, p_range_pids, p_wait);
    v_now := queen._clock();
    RETURN QUERY
    WITH locked AS (
        SELECT w.n::integer, w.tid, p.*, q.*,
               p.at - make_interval(secs => q.dedup_window) AS since,
               greatest(p.txns_start, least(coalesce(p_verified[w.n], -1), p.last) + 1) AS lowest,
               q.encrypted <> p_encrypted[w.n] AS wrong_form,
               coalesce(p_suspects[w.n] <> '', false) AS cached,
               coalesce(p_range_pids[w.n] = p.id AND p_range_upto[w.n] = p.last
                        AND p_range_at[w.n] = p.newest_at, false) AS at_tip
        FROM unnest(v_rows) WITH ORDINALITY AS w (tid, n),
             LATERAL (SELECT p.id, p.queue_id, p.last_offset AS last, p.txns_start, p.newest_at,
                             greatest(v_now, p.newest_at) AS at
                      FROM queen.log_partitions p WHERE p.ctid = w.tid OFFSET 0) p,
             LATERAL (SELECT q.dedup_window_seconds AS dedup_window,
                             q.encryption_enabled AS encrypted
                      FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
        OFFSET 0),
    checked AS MATERIALIZED (
        SELECT s.n, s.tid, s.id, s.last, s.at, s.newest_at, s.encrypted, s.dedup_window, s.at_tip, d.*,
               s.last + octet_length(p_hashes[s.n]) / 16 AS new_last,
               CASE WHEN s.wrong_form THEN 'form' WHEN d.deferred THEN 'deferred'
                    WHEN d.frames IS NOT NULL THEN 'duplicate' ELSE 'queued' END AS status
        FROM locked s
        LEFT JOIN LATERAL (
            SELECT * FROM queen._check_duplicates(
                s.id, s.last, s.newest_at, s.lowest, s.since, p_hashes[s.n], p_range_from[s.n],
                CASE WHEN p_range_pids[s.n] = s.id THEN p_range_upto[s.n] END, p_range_at[s.n],
                nullif(p_suspects[s.n], '')::int8multirange,
                CASE WHEN s.cached THEN v_page ELSE 0 END, s.cached AND NOT p_wait)
            -- Usually the broker has verified the whole window, and the function is not called.
            WHERE s.dedup_window > 0 AND s.lowest <= s.last AND s.wrong_form IS NOT TRUE
              AND (s.at_tip AND p_suspects[s.n] = '{}'
                   AND (p_range_from[s.n] < s.lowest
                        OR (SELECT h.created_at < s.since
                            FROM queen._hash_row(s.id, p_range_from[s.n]) h))) IS NOT TRUE
            OFFSET 0) d ON true),
    -- The indexed columns change only for an empty partition or once a second, so the update is HOT.
    advanced AS (
        UPDATE queen.log_partitions p SET
            last_offset = c.new_last,
            newest_at = c.at,
            segment_count = p.segment_count + 1,
            stored_bytes = p.stored_bytes + octet_length(p_blobs[c.n]),
            oldest_live_at = CASE WHEN p.segment_count = 0 THEN c.at ELSE p.oldest_live_at END,
            oldest_txn_at = CASE WHEN p.txns_start > c.last THEN c.at ELSE p.oldest_txn_at END,
            last_write_at = CASE WHEN p.last_write_at < v_now - interval '1 s' THEN v_now
                                 ELSE p.last_write_at END
        FROM checked c WHERE c.status = 'queued' AND p.ctid = c.tid),
    segments AS (
        INSERT INTO queen.log_segments (partition_id, base_offset, end_offset, created_at, blob)
        SELECT c.id, c.last + 1, c.new_last, c.at, p_blobs[c.n]
        FROM checked c WHERE c.status = 'queued'),
    hashes AS (
        INSERT INTO queen.log_txns (partition_id, base_offset, end_offset, created_at, hashes)
        SELECT c.id, c.last + 1, c.new_last, c.at, p_hashes[c.n]
        FROM checked c WHERE c.status = 'queued')
    SELECT c.n, c.status, c.id, c.last + 1, c.at, c.encrypted, c.dedup_window,
           coalesce(c.trusted, c.at_tip), coalesce(c.tip, c.last), coalesce(c.tip_at, c.newest_at),
           c.above, c.below, c.frames, c.offsets, c.probed
    FROM checked c;
END $$;


--
-- Name: log_audit_v1(uuid[], text[], text[], uuid[], integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_audit_v1(p_tenants uuid[], p_queues text[], p_groups text[], p_after uuid[], p_page integer DEFAULT 10000) RETURNS TABLE(n integer, page_end uuid, names text[], fingerprints bigint[])
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    SELECT i, CASE WHEN cardinality(page.ids) = p_page THEN page.ids[p_page] END, found.*
    FROM generate_subscripts(p_queues, 1) i,
         LATERAL (SELECT q.id, q.delayed_processing AS delay, q.window_buffer AS wait
                  FROM queen.queues q
                  WHERE q.tenant_id = p_tenants[i] AND q.name = p_queues[i] LIMIT 1) q,
         LATERAL (SELECT ARRAY(SELECT p.id FROM queen.log_partitions p
                               WHERE (p.queue_id, p.id) > (q.id, p_after[i]) AND p.queue_id <= q.id
                               ORDER BY p.queue_id, p.id LIMIT p_page) AS ids OFFSET 0) page,
         LATERAL (SELECT array_agg(c.name),
                         array_agg(hashtextextended(concat_ws('/', c.id, c.committed, c.attempts), 0))
                  FROM (SELECT unnest(page.ids)
                        UNION
                        (SELECT p.id FROM queen.log_partitions p
                         WHERE p.queue_id = q.id
                           AND (cardinality(page.ids) = p_page
                                OR p_after[i] <> '00000000-0000-0000-0000-000000000000')
                         ORDER BY p.last_write_at DESC LIMIT p_page)) AS examined (id),
                       LATERAL (SELECT * FROM queen._claimable(q.id, q.delay, q.wait, p_groups[i], v_now) c
                                WHERE c.id = examined.id LIMIT 1) c) found;
END $$;


--
-- Name: log_backlogs_v1(uuid[], text, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_backlogs_v1(p_partitions uuid[], p_group text, p_after bigint, OUT messages bigint[], OUT oldest timestamp with time zone[]) RETURNS record
    LANGUAGE plpgsql STABLE STRICT
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    SELECT array_agg(coalesce(b.messages, 0) ORDER BY i.n),
           array_agg(coalesce(b.created_at, v_now) ORDER BY i.n)
    INTO messages, oldest
    FROM unnest(p_partitions) WITH ORDINALITY i (id, n)
    LEFT JOIN LATERAL (
        SELECT p.last_offset - greatest(p.first, s.base_offset) + 1 AS messages, s.created_at
        FROM (SELECT p.last_offset,
                     greatest((SELECT c.committed FROM queen._cursor(i.id, p_group) c), p_after) + 1 AS first
              FROM queen.log_partitions p WHERE p.id = i.id OFFSET 0) p,
             queen._next_segment(i.id, p.first) s
        WHERE p.first <= p.last_offset OFFSET 0) b ON true;
END $$;


--
-- Name: log_changed_partitions_v1(uuid, text[], timestamp with time zone[], text[], boolean[], integer[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_changed_partitions_v1(p_tenant uuid, p_queues text[], p_since timestamp with time zone[], p_after text[], p_bad_cursor boolean[], p_limits integer[]) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_safe   timestamptz;
    v_hidden boolean;
BEGIN
    SELECT least(now(), min(a.xact_start)),
           bool_or(NOT (pg_has_role(a.usesysid, 'USAGE') OR pg_has_role('pg_read_all_stats', 'USAGE'))
                   OR a.state = 'disabled') IS TRUE
    INTO v_safe, v_hidden
    FROM pg_stat_activity a
    WHERE a.datname = current_database()
      AND has_table_privilege(a.usesysid, 'queen.log_partitions', 'UPDATE');
    IF v_hidden THEN
        v_safe := v_safe - interval '1 minute';
    END IF;
    RETURN jsonb_build_object(
        'safeTime', queen._iso(v_safe), 'safeTimeDegraded', v_hidden, 'entries', ARRAY(
            SELECT jsonb_build_object('queue', e.queue) || CASE
                WHEN q.id IS NULL THEN '{"error": "UNKNOWN_TOPIC_OR_PARTITION"}'
                WHEN e.bad_cursor THEN '{"error": "BAD_CURSOR"}'
                ELSE queen._changed_page(q.id, e.since, e.after, e.size) END
            FROM unnest(p_queues, p_since, p_after, p_bad_cursor, p_limits)
                WITH ORDINALITY AS e (queue, since, after, bad_cursor, size, n)
            LEFT JOIN LATERAL (SELECT q.id FROM queen.queues q
                               WHERE q.tenant_id = p_tenant AND q.name = e.queue OFFSET 0) q ON true
            ORDER BY e.n));
END $$;


--
-- Name: log_claim_labels_v1(text, text, uuid, text, text, integer, integer, bigint, integer, boolean, text, text, boolean, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_claim_labels_v1(p_namespace text, p_task text, p_tenant uuid, p_group text, p_worker text, p_messages integer, p_max_partitions integer, p_bytes bigint, p_lease_s integer, p_auto_ack boolean, p_sub_mode text, p_sub_from text, p_conflate boolean, p_scan text DEFAULT 'full'::text) RETURNS SETOF queen.claim_result
    LANGUAGE plpgsql
    SET work_mem TO '256MB'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_sub      record := queen._join_labels(p_tenant, p_namespace, p_task, p_group, p_sub_mode,
                                            p_sub_from, p_conflate);
    v_is       boolean := coalesce(v_sub.conflates, queen._conflates(p_group, p_conflate));
    v_complete boolean := v_sub.mode IS NOT NULL;
    v_conflict boolean := v_is <> p_conflate;
    v_joined   integer := 0;
    v_qids     uuid[] := '{}';
    v_queue    record;
    v_header   queen.claim_result;
BEGIN
    FOR v_queue IN
        SELECT q.id, (SELECT m.conflation FROM queen.consumer_groups_metadata m
                      WHERE m.queue_id = q.id AND m.consumer_group = p_group LIMIT 1)
        FROM queen.queues q
        WHERE v_sub.mode IS NOT NULL AND q.tenant_id = p_tenant
          AND (p_namespace = '' OR q.namespace = p_namespace) AND (p_task = '' OR q.task = p_task)
        ORDER BY q.name
    LOOP
        IF v_queue.conflation IS NULL THEN
            IF v_joined = queen._max_advisory_locks() THEN
                RETURN;
            END IF;
            v_queue.conflation := queen._register_group(p_tenant, v_queue.id, p_group, v_sub.mode,
                                                        v_sub.at, v_sub.conflates);
            IF v_queue.conflation IS NULL THEN
                v_complete := false;
                CONTINUE;
            END IF;
            v_joined := v_joined + 1;
        END IF;
        v_qids := array_append(v_qids, v_queue.id);
        v_conflict := v_conflict OR v_queue.conflation <> p_conflate;
    END LOOP;
    v_header.claim.pop := 1;
    v_header.claim.candidate := 0;
    v_header.claim.registered := v_complete;
    v_header.claim.conflates := v_is;
    v_header.claim.conflict := coalesce(v_conflict, false);
    RETURN NEXT v_header;
    RETURN QUERY SELECT * FROM queen._claim_scanned(
        v_qids, p_tenant, p_group, p_worker, p_messages, p_max_partitions, p_bytes, p_lease_s,
        p_auto_ack, p_scan);
END $$;


--
-- Name: log_claim_queue_v1(text, uuid, text, text, integer, integer, bigint, integer, boolean, text, text, boolean, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_claim_queue_v1(p_queue text, p_tenant uuid, p_group text, p_worker text, p_messages integer, p_max_partitions integer, p_bytes bigint, p_lease_s integer, p_auto_ack boolean, p_sub_mode text, p_sub_from text, p_conflate boolean, p_scan text DEFAULT 'full'::text) RETURNS SETOF queen.claim_result
    LANGUAGE plpgsql
    SET work_mem TO '256MB'
    AS $$
DECLARE
    v_group  record := queen._join_queue(p_tenant, p_queue, p_group, p_sub_mode, p_sub_from,
                                         p_conflate);
    v_header queen.claim_result;
BEGIN
    v_header.claim.pop := 1;
    v_header.claim.candidate := 0;
    v_header.claim.registered := v_group.conflates IS NOT NULL;
    v_header.claim.conflates := coalesce(v_group.conflates, queen._conflates(p_group, p_conflate));
    v_header.claim.conflict := coalesce((v_header.claim).conflates <> p_conflate, false);
    v_header.claim.delay_s := (v_group.queue).delayed_processing;
    v_header.claim.window_s := (v_group.queue).window_buffer;
    v_header.claim.min_wait_ms := (v_group.queue).min_pop_wait_time;
    RETURN NEXT v_header;
    IF v_group.conflates IS NOT NULL THEN
        RETURN QUERY SELECT * FROM queen._claim_scanned(
            ARRAY[(v_group.queue).id], p_tenant, p_group, p_worker, p_messages, p_max_partitions,
            p_bytes, p_lease_s, p_auto_ack, p_scan);
    END IF;
END $$;


--
-- Name: log_claim_v1(text[], text[], integer[], uuid[], text[], text[], integer[], integer[], bigint[], integer[], boolean[], text[], text[], boolean[], boolean[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_claim_v1(p_queues text[], p_partitions text[], p_ends integer[], p_tenants uuid[], p_groups text[], p_workers text[], p_messages integer[], p_max_partitions integer[], p_bytes bigint[], p_lease_s integer[], p_auto_ack boolean[], p_sub_modes text[], p_sub_from text[], p_conflate boolean[], p_skip_window boolean[]) RETURNS SETOF queen.claim_result
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    SET enable_sort TO 'off'
    SET work_mem TO '256MB'
    AS $$
DECLARE
    c_result_bytes CONSTANT bigint := 16 << 20;
    v_now     timestamptz := queen._clock();
    v_claims  queen.claim[];
    v_bytes   bigint;
    v_expired boolean;
BEGIN
    WITH RECURSIVE walk (pop, next, messages, partitions, bytes, claim) AS (
        SELECT i, coalesce(p_ends[i - 1], 0) + 1, greatest(p_messages[i], 1),
               CASE WHEN p_max_partitions[i] > 0 THEN p_max_partitions[i] ELSE 2147483647 END,
               p_bytes[i], NULL::queen.claim
        FROM generate_subscripts(p_ends, 1) i
      UNION ALL
        SELECT w.pop, w.next + 1, w.messages - coalesce(b.messages, 0),
               w.partitions - (b.messages IS NOT NULL)::integer, w.bytes - coalesce(b.bytes, 0),
               ROW(w.pop, w.next, p_queues[w.next], p_partitions[w.next], t.id,
                   CASE WHEN b.messages > 0 THEN 'took'
                        WHEN b.bytes > 0 THEN NULL  -- it does not fit, which ends the pop
                        WHEN t.held_until IS NOT NULL OR t.pending AND k.tid IS NULL THEN 'leased'
                        ELSE 'empty' END,
                   CASE WHEN b.messages > 0
                        THEN queen._lease_seconds(p_lease_s[w.pop], t.lease_time) * 1000::bigint
                        ELSE coalesce(ceil(extract(epoch FROM t.held_until - v_now) * 1000)::bigint,
                                      250) END,
                   t.last_offset, h.start, b.batch_end, t.registered, t.conflates,
                   coalesce(t.conflates <> p_conflate[w.pop], false), t.delay_s, t.window_s,
                   t.min_wait_ms, k.tid, h.base_offset, b.messages,
                   coalesce(b.bytes, 0))::queen.claim
        FROM walk w
        -- Read the queue, the partition and the cursor, without locks.
        CROSS JOIN LATERAL queen._claim_target(
            p_tenants[w.pop], p_queues[w.next], p_partitions[w.next], p_groups[w.pop],
            p_conflate[w.pop], p_skip_window[w.pop], v_now) t
        -- Lock the cursor. Only a missing one is inserted: inserts make pops wait for each other.
        LEFT JOIN LATERAL (
            SELECT * FROM (SELECT k.ctid AS tid, k.committed FROM queen.log_consumers k
                           WHERE t.pending AND t.held_until IS NULL AND k.ctid = t.cursor_row
                             AND (k.worker_id IS NOT NULL AND k.lease_expires_at >= v_now) IS NOT TRUE
                           FOR UPDATE SKIP LOCKED) existing
            UNION ALL
            SELECT * FROM queen._lock_new_cursor(t.queue_id, t.id, p_groups[w.pop],
                                                 p_sub_modes[w.pop], p_sub_from[w.pop], v_now)
            WHERE t.pending AND t.cursor_row IS NULL
            LIMIT 1) k ON true
        -- Find the start of the batch. A conflating group starts at the newest message that is due.
        LEFT JOIN LATERAL (
            SELECT s.base_offset, greatest(s.base_offset, f.wanted) AS start
            FROM (SELECT greatest(k.committed + 1, CASE
                      WHEN t.conflates AND t.due = 'infinity' THEN t.last_offset
                      WHEN t.conflates THEN queen._offset_until(
                          t.id, t.due, greatest(k.committed, t.log_start - 1), t.last_offset) END)
                      AS wanted
                  WHERE k.committed < t.last_offset OFFSET 0) f,
                 queen._next_segment(t.id, f.wanted) s
            OFFSET 0) h ON true
        CROSS JOIN LATERAL queen._batch(
            t.id, h.base_offset, h.start, t.due, CASE WHEN t.conflates THEN 1 ELSE w.messages END,
            w.bytes, w.bytes = p_bytes[w.pop]) b
        WHERE w.next <= p_ends[w.pop] AND w.messages > 0 AND w.partitions > 0 AND w.bytes > 0)
    SELECT array_agg(w.claim), sum((w.claim).bytes),
           bool_or((w.claim).cursor_row IS NOT NULL AND (w.claim).base_offset IS NULL)
    INTO v_claims, v_bytes, v_expired
    FROM walk w WHERE (w.claim).verdict IS NOT NULL;

    -- Where retention has deleted every pending message, move the cursor to the end.
    IF v_expired THEN
        UPDATE queen.log_consumers k SET committed = c.last_offset
        FROM unnest(v_claims) c
        WHERE c.base_offset IS NULL AND k.ctid = c.cursor_row AND k.committed < c.last_offset;
    END IF;
    IF v_bytes > c_result_bytes THEN
        v_claims := ARRAY(
            SELECT s.c
            FROM (SELECT c, sum(c.bytes) OVER (ORDER BY c.pop RANGE BETWEEN UNBOUNDED PRECEDING
                                                                        AND 1 PRECEDING) AS before
                  FROM unnest(v_claims) c) s
            WHERE coalesce(s.before, 0) < c_result_bytes);
    END IF;
    RETURN QUERY SELECT * FROM queen._apply_claims(v_claims, p_workers, p_auto_ack, v_now);
END $$;


--
-- Name: log_delete_consumer_group_v1(text, boolean, uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_delete_consumer_group_v1(p_group text, p_metadata boolean DEFAULT true, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_queue text DEFAULT NULL::text) RETURNS jsonb
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_qids    uuid[];
    v_qid     uuid;
    v_rows    tid[];
    v_touched uuid[];
    v_records bigint := 0;
    v_names   text[];
    v_name    text;
BEGIN
    -- Queues where the group has a subscription or a cursor. One that appears while this waits is
    -- first contact after the delete.
    v_qids := ARRAY(SELECT q FROM unnest(queen._queue_ids(p_tenant, p_queue)) q
                    WHERE queen._group_uses(q, p_group)
                    ORDER BY queen._group_lock(q, p_group));
    -- The server's lock table holds only a few thousand locks. In the remaining queues, a cursor that
    -- is created during the delete counts as created after it.
    FOREACH v_qid IN ARRAY v_qids[:1000] LOOP
        PERFORM pg_advisory_xact_lock(queen._group_lock(v_qid, p_group));
    END LOOP;
    PERFORM 1 FROM queen.queues q WHERE q.id = ANY (v_qids) ORDER BY q.name FOR KEY SHARE;
    v_rows := queen._lock_group_cursors(
        ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id = ANY (v_qids)), p_group);
    WITH gone AS (
        DELETE FROM queen.log_consumers c WHERE c.ctid = ANY (v_rows) RETURNING c.partition_id)
    SELECT array_agg(DISTINCT (SELECT p.queue_id FROM queen.log_partitions p
                               WHERE p.id = g.partition_id))
    INTO v_touched FROM gone g;
    IF p_metadata THEN
        WITH gone AS (
            DELETE FROM queen.consumer_groups_metadata m
            WHERE m.id = ANY (ARRAY(
                SELECT (SELECT r.id FROM queen.consumer_groups_metadata r
                        WHERE r.queue_id = named.qid AND r.consumer_group = p_group)
                FROM unnest(v_qids) AS named (qid)
                UNION ALL
                SELECT r.id FROM queen.consumer_groups_metadata r
                WHERE r.tenant_id = p_tenant AND r.consumer_group = p_group
                  AND r.queue_id IS NULL AND p_queue IS NULL))
            RETURNING m.queue_id)
        SELECT count(*), coalesce(v_touched, '{}')
                         || coalesce(array_agg(g.queue_id) FILTER (WHERE g.queue_id IS NOT NULL), '{}')
        INTO v_records, v_touched
        FROM gone g;
    END IF;
    FOREACH v_qid IN ARRAY v_qids LOOP
        DELETE FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
    END LOOP;
    v_names := ARRAY(SELECT q.name FROM queen.queues q WHERE q.id = ANY (v_touched)
                     ORDER BY q.name COLLATE "C");
    FOREACH v_name IN ARRAY v_names LOOP
        PERFORM queen._note_repair(p_tenant, v_name, p_group, NULL, 'group deleted');
    END LOOP;
    PERFORM queen._prune_repairs(queen._clock());
    RETURN jsonb_build_object('deletedPartitions', cardinality(v_rows),
                              'metadataDeleted', v_records > 0, 'queues', to_jsonb(v_names));
END $$;


--
-- Name: log_discover_has_pending_v1(text, text, text, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_discover_has_pending_v1(p_namespace text, p_task text, p_group text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_ns   text := coalesce(p_namespace, '');
    v_task text := coalesce(p_task, '');
BEGIN
    PERFORM 1 FROM queen.consumer_groups_metadata m
    WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL
      AND m.partition_name = '' AND m.namespace = v_ns AND m.task = v_task;
    RETURN NOT FOUND OR queen._any_pending(
        ARRAY(SELECT q.id FROM queen.queues q
              WHERE q.tenant_id = p_tenant AND (v_ns = '' OR q.namespace = v_ns)
                AND (v_task = '' OR q.task = v_task)), p_group);
END $$;


--
-- Name: log_dlq_find_v1(uuid, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_dlq_find_v1(p_tenant uuid, p_id uuid) RETURNS TABLE(id uuid, partition_id uuid, queue text, partition text, consumer_group text, "offset" bigint, message_id uuid, transaction_id text, trace_id uuid, producer_sub text, payload bytea, encrypted boolean, available boolean, error text, retry_count integer, created_at timestamp with time zone, failed_at timestamp with time zone, timer_key text)
    LANGUAGE sql STABLE
    AS $$
    SELECT x.*
    FROM queen.log_dlq d
    CROSS JOIN LATERAL queen._letters(ARRAY[d.id], 0) x
    WHERE d.id = p_id AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = d.queue_id)
$$;


--
-- Name: log_dlq_list_v1(uuid, text, text, text, timestamp with time zone, timestamp with time zone, timestamp with time zone, uuid, integer, integer, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_dlq_list_v1(p_tenant uuid, p_queue text, p_group text, p_partition text, p_from timestamp with time zone, p_to timestamp with time zone, p_after_at timestamp with time zone, p_after_id uuid, p_limit integer, p_offset integer, p_bytes bigint) RETURNS TABLE(total bigint, id uuid, partition_id uuid, queue text, partition text, consumer_group text, "offset" bigint, message_id uuid, transaction_id text, trace_id uuid, producer_sub text, payload bytea, encrypted boolean, available boolean, error text, retry_count integer, created_at timestamp with time zone, failed_at timestamp with time zone, timer_key text)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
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


--
-- Name: log_dlq_move_v1(uuid, uuid, text, text, bytea, bytea, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_dlq_move_v1(p_tenant uuid, p_id uuid, p_queue text, p_partition text, p_hashes bytea, p_blob bytea, p_encrypted boolean DEFAULT NULL::boolean) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_group  text;
    v_sealed boolean;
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
    SELECT l.consumer_group, l.encrypted INTO v_group, v_sealed
    FROM queen.log_dlq l WHERE l.id = p_id FOR UPDATE;
    IF NOT FOUND THEN
        RETURN jsonb_build_object('result', 'gone');
    END IF;
    v_pushed := queen.log_push_one_v1(p_queue, p_partition, 1, p_hashes, -1, p_blob,
                                      p_tenant => p_tenant,
                                      p_encrypted => coalesce(p_encrypted, v_sealed));
    IF v_pushed ->> 'status' = 'queued' THEN
        DELETE FROM queen.log_dlq l WHERE l.id = p_id;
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


--
-- Name: log_dlq_newest_v1(uuid, uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_dlq_newest_v1(p_tenant uuid, p_pid uuid, p_txn text) RETURNS TABLE(id uuid, partition_id uuid, queue text, partition text, consumer_group text, "offset" bigint, message_id uuid, transaction_id text, trace_id uuid, producer_sub text, payload bytea, encrypted boolean, available boolean, error text, retry_count integer, created_at timestamp with time zone, failed_at timestamp with time zone, timer_key text)
    LANGUAGE sql STABLE
    AS $$
    SELECT x.* FROM queen._message_letters(p_tenant, p_pid, p_txn) ids, queen._letters(ids[:1], 0) x
$$;


--
-- Name: log_dlq_oldest_v1(uuid, text, text, text, uuid[], integer, timestamp with time zone, timestamp with time zone, bigint, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_dlq_oldest_v1(p_tenant uuid, p_queue text, p_group text, p_partition text, p_ids uuid[], p_limit integer, p_until timestamp with time zone, p_after_at timestamp with time zone, p_after_offset bigint, p_after_id uuid) RETURNS TABLE(until timestamp with time zone, failed_at timestamp with time zone, "offset" bigint, id uuid)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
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


--
-- Name: log_due_v1(text, uuid, timestamp with time zone, uuid, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_due_v1(p_work text, p_after_queue uuid, p_after_at timestamp with time zone, p_after_id uuid, p_limit integer) RETURNS TABLE(queue_id uuid, oldest_at timestamp with time zone, partition_id uuid, cutoff timestamp with time zone, completed_cutoff timestamp with time zone)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    c_nobody CONSTANT uuid := '00000000-0000-0000-0000-000000000000';
    v_now    timestamptz := queen._clock();
    v_left   integer := greatest(p_limit, 1);
    v_at     timestamptz;
    v_id     uuid;
    v_found  integer;
    v_queue  record;
    v_next   uuid := p_after_queue;
    v_done   uuid := c_nobody;
BEGIN
    IF p_work NOT IN ('retention', 'max_wait', 'txns') THEN
        RAISE EXCEPTION 'unknown work "%"; allowed: retention, max_wait, txns', p_work
            USING ERRCODE = '22023';
    END IF;
    LOOP
        IF v_next IS NULL AND p_work = 'txns' THEN
            SELECT p.queue_id INTO v_next FROM queen.log_partitions p
            WHERE p.queue_id > v_done AND p.txns_start < p.log_start
            ORDER BY p.queue_id, p.oldest_txn_at LIMIT 1;
        ELSIF v_next IS NULL THEN
            SELECT p.queue_id INTO v_next FROM queen.log_partitions p
            WHERE p.queue_id > v_done AND p.oldest_live_at IS NOT NULL
            ORDER BY p.queue_id, p.oldest_live_at LIMIT 1;
        END IF;
        SELECT w.id, v_now - make_interval(secs => w.age) AS first_cutoff,
               v_now - make_interval(secs => w.completed_age) AS second_cutoff
        INTO v_queue
        FROM (SELECT q.id,
                     CASE p_work
                         WHEN 'retention' THEN
                             CASE WHEN q.retention_enabled THEN nullif(q.retention_seconds, 0) END
                         WHEN 'max_wait' THEN
                             least(nullif(q.max_wait_time_seconds, 0), nullif(q.ttl, 0))
                         ELSE greatest(q.dedup_window_seconds, q.completed_retention_seconds, 900)
                     END AS age,
                     CASE WHEN p_work = 'retention' AND q.retention_enabled
                          THEN nullif(q.completed_retention_seconds, 0) END AS completed_age
              FROM queen.queues q
              WHERE q.id >= v_next
              ORDER BY q.id OFFSET 0) w
        WHERE w.age IS NOT NULL OR w.completed_age IS NOT NULL
        LIMIT 1;
        EXIT WHEN NOT FOUND;
        v_done := v_queue.id;
        v_next := NULL;
        v_at := CASE WHEN v_queue.id = p_after_queue THEN p_after_at END;
        v_id := CASE WHEN v_queue.id = p_after_queue THEN p_after_id END;
        IF p_work = 'txns' THEN
            RETURN QUERY
            SELECT v_queue.id, p.oldest_txn_at, p.id, v_queue.first_cutoff, NULL::timestamptz
            FROM queen.log_partitions p
            WHERE p.queue_id = v_queue.id AND p.oldest_txn_at < v_queue.first_cutoff
              AND p.txns_start < p.log_start
              AND (p.oldest_txn_at, p.id)
                  > (coalesce(v_at, '-infinity'), coalesce(v_id, c_nobody))
            ORDER BY p.queue_id, p.oldest_txn_at, p.id
            LIMIT v_left;
        ELSE
            RETURN QUERY
            SELECT v_queue.id, p.oldest_live_at, p.id, v_queue.first_cutoff, v_queue.second_cutoff
            FROM queen.log_partitions p
            WHERE p.queue_id = v_queue.id
              AND p.oldest_live_at < greatest(v_queue.first_cutoff, v_queue.second_cutoff)
              AND (p.oldest_live_at, p.id)
                  > (coalesce(v_at, '-infinity'), coalesce(v_id, c_nobody))
            ORDER BY p.queue_id, p.oldest_live_at, p.id
            LIMIT v_left;
        END IF;
        GET DIAGNOSTICS v_found = ROW_COUNT;
        v_left := v_left - v_found;
        EXIT WHEN v_left <= 0;
    END LOOP;
END $$;


--
-- Name: log_evict_max_wait_step_v1(uuid, timestamp with time zone, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_evict_max_wait_step_v1(p_pid uuid, p_cutoff timestamp with time zone, p_max_rows integer) RETURNS TABLE(deleted bigint, new_log_start bigint, done boolean, messages bigint, bytes bigint)
    LANGUAGE plpgsql
    AS $$
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    RETURN QUERY
    SELECT s.deleted, s.new_log_start, s.done, s.messages, s.bytes
    FROM queen.log_retention_step_v1(p_pid, p_cutoff, NULL, p_max_rows,
                                     'max_wait_time_eviction') s;
END $$;


--
-- Name: log_fetch_v1(uuid, text[], text[], bigint[], bigint[], bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_fetch_v1(p_tenant uuid, p_queues text[], p_partitions text[], p_offsets bigint[], p_max_bytes bigint[], p_total_bytes bigint) RETURNS TABLE(n integer, log_start bigint, last_offset bigint, bases bigint[], times timestamp with time zone[], blobs bytea[])
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_pid     uuid;
    v_room    bigint;
    v_segment record;
BEGIN
    FOR n, v_pid, last_offset, log_start IN
        SELECT e.n, p.* FROM unnest(p_queues, p_partitions) WITH ORDINALITY AS e (queue, name, n),
             LATERAL (SELECT * FROM queen._find_partition(p_tenant, e.queue, e.name) OFFSET 0) p
    LOOP
        bases := '{}';
        times := '{}';
        blobs := '{}';
        v_room := least(p_max_bytes[n], p_total_bytes);
        IF v_room > 0 AND p_offsets[n] BETWEEN log_start AND last_offset THEN
            FOR v_segment IN
                SELECT s.base_offset, s.created_at, s.blob FROM queen.log_segments s
                WHERE s.partition_id = v_pid AND s.base_offset >=
                      (SELECT f.base_offset FROM queen._next_segment(v_pid, p_offsets[n]) f)
                ORDER BY s.base_offset
            LOOP
                bases := array_append(bases, v_segment.base_offset);
                times := array_append(times, v_segment.created_at);
                blobs := array_append(blobs, v_segment.blob);
                v_room := v_room - octet_length(v_segment.blob);
                p_total_bytes := p_total_bytes - octet_length(v_segment.blob);
                EXIT WHEN v_room <= 0;
            END LOOP;
        END IF;
        RETURN NEXT;
    END LOOP;
END $$;


--
-- Name: log_has_pending_v1(text, text, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_has_pending_v1(p_queue text, p_group text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_qid uuid := (SELECT q.id FROM queen.queues q
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    RETURN v_qid IS NULL OR queen._any_pending(ARRAY[v_qid], p_group);
END $$;


--
-- Name: log_history_purge_step_v1(timestamp with time zone, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_history_purge_step_v1(p_cutoff timestamp with time zone, p_max_rows integer) RETURNS TABLE(deleted bigint, done boolean)
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_ids bigint[];
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    PERFORM queen.log_purge_leases_v1();
    -- Ids first: a limit inside of a delete's own subquery is no bound when that is run again.
    v_ids := ARRAY(SELECT h.id FROM queen.retention_history h WHERE h.executed_at < p_cutoff
                   ORDER BY h.executed_at LIMIT greatest(p_max_rows, 1));
    DELETE FROM queen.retention_history h WHERE h.id = ANY (v_ids);
    RETURN QUERY SELECT cardinality(v_ids)::bigint, cardinality(v_ids) < greatest(p_max_rows, 1);
END $$;


--
-- Name: log_hotlist_repairs_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_hotlist_repairs_v1() RETURNS TABLE(tenant_id uuid, queue_name text, consumer_group text, partition_name text, repair_at timestamp with time zone, partition_id uuid, waits boolean)
    LANGUAGE sql STABLE ROWS 10
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT r.tenant_id, r.queue_name, r.consumer_group, r.partition_name, r.repair_at,
           queen._partition_id(q.id, r.partition_name),
           coalesce(q.delayed_processing > 0 OR q.window_buffer > 0, false)
    FROM queen.hotlist_repairs r
    LEFT JOIN LATERAL (SELECT * FROM queen.queues q
                       WHERE q.tenant_id = r.tenant_id AND q.name = r.queue_name OFFSET 0) q ON true
$$;


--
-- Name: log_hotlist_reseed_v1(text, text, uuid, integer, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_hotlist_reseed_v1(p_queue text, p_group text, p_after uuid, p_limit integer, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS TABLE(id uuid, name text)
    LANGUAGE sql STABLE
    AS $$
    SELECT u.*
    FROM queen.log_reseed_v1(
             ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_group], ARRAY[p_limit],
             ARRAY[coalesce(p_after, '00000000-0000-0000-0000-000000000000')], '{0}', NULL, NULL) r,
         unnest(r.ids || r.next_id, r.names) u (id, name)
    WHERE u.id IS NOT NULL
$$;


--
-- Name: log_hotlist_reseed_window_v1(text, text, timestamp with time zone, uuid, integer, bigint, uuid, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_hotlist_reseed_window_v1(p_queue text, p_group text, p_after_write timestamp with time zone, p_after uuid, p_limit integer, p_window_ms bigint, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_cutoff timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS TABLE(id uuid, name text, write timestamp with time zone, cutoff timestamp with time zone)
    LANGUAGE sql STABLE
    AS $$
    SELECT u.*, r.next_write, r.next_write
    FROM queen.log_reseed_v1(
             ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_group], ARRAY[p_limit],
             ARRAY[coalesce(p_after, '00000000-0000-0000-0000-000000000000')], ARRAY[p_window_ms],
             ARRAY[p_after_write], NULL) r,
         unnest(r.ids || r.next_id, r.names) u (id, name)
    WHERE u.id IS NOT NULL
$$;


--
-- Name: log_message_v1(uuid, uuid, bytea); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_message_v1(p_tenant uuid, p_pid uuid, p_hash bytea) RETURNS TABLE(place jsonb, options jsonb, "offset" bigint, base_offset bigint, created_at timestamp with time zone, blob bytea)
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._message_place(p.id, queen._clock(), t.at, t.at),
           q.options - 'namespace' - 'task', t.at, s.base_offset, s.created_at, s.blob
    FROM queen.log_partitions p
    JOIN LATERAL (SELECT q.tenant_id, queen._options_of(q) AS options FROM queen.queues q
                  WHERE q.id = p.queue_id OFFSET 0) q ON q.tenant_id = p_tenant
    LEFT JOIN LATERAL (
        SELECT x.base_offset + f.idx AS at
        FROM queen.log_txns x
        CROSS JOIN LATERAL (
            -- Found at a multiple of 16 as a rule; else those bytes may be halves of two hashes.
            SELECT min(u.idx) AS idx FROM queen.log_unnest_hashes(x.hashes) u
            WHERE u.h = p_hash) f
        WHERE x.partition_id = p.id AND position(p_hash IN x.hashes) > 0 AND f.idx IS NOT NULL
        ORDER BY x.base_offset DESC LIMIT 1) t ON true
    LEFT JOIN LATERAL queen.log_segment_at_v1(p.id, t.at) s ON true
    WHERE p.id = p_pid
$$;


--
-- Name: log_messages_v1(uuid, text, text, text, text, text, timestamp with time zone, timestamp with time zone, timestamp with time zone, uuid, bigint, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_messages_v1(p_tenant uuid, p_queue text, p_partition text, p_namespace text, p_task text, p_status text, p_from timestamp with time zone, p_to timestamp with time zone, p_after_at timestamp with time zone, p_after_pid uuid, p_after_offset bigint, p_want integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_from     timestamptz := coalesce(p_from, coalesce(p_to, v_now) - interval '1 hour');
    v_last     timestamptz := coalesce(p_to - interval '1 us', 'infinity');
    -- A write moves last_write_at when it is more than a second old, so a partition's newest
    -- message may be that much younger than it says; twice that for good measure.
    v_slack    interval := '2 s';
    v_bound    timestamptz := least(v_last, coalesce(p_after_at, 'infinity'));
    v_edge     timestamptz;
    v_most     integer := CASE WHEN p_status IS NULL THEN 100000 ELSE 20000 END;
    v_complete boolean;
    v_qids     uuid[];
    v_pids     uuid[];
    v_lows     bigint[];
    v_highs    bigint[];
    v_depth    integer;
    v_floor    timestamptz := v_from;
    v_keep     uuid[];
    v_answer   jsonb;
    v_dead     boolean := coalesce(p_status IN ('dead_letter', 'dropped'), false);
BEGIN
    IF p_queue IS NOT NULL THEN
        v_qids := ARRAY(SELECT q.id FROM queen.queues q
                        WHERE q.tenant_id = p_tenant AND q.name = p_queue
                          AND (p_namespace IS NULL OR q.namespace = p_namespace)
                          AND (p_task IS NULL OR q.task = p_task));
    ELSE
        v_qids := ARRAY(SELECT q.id FROM queen.queues q
                        WHERE q.tenant_id = p_tenant
                          AND (p_namespace IS NULL OR q.namespace = p_namespace)
                          AND (p_task IS NULL OR q.task = p_task)
                        ORDER BY q.created_at DESC, q.id LIMIT 10001);
    END IF;
    v_complete := cardinality(v_qids) <= 10000;
    v_qids := v_qids[:10000];

    -- Partitions in which p_want messages can be found already, the newest of each at least, leave
    -- out all that were last written to before them. A status may leave out that newest one.
    v_edge := v_from;
    IF p_status IS NULL AND p_partition IS NULL THEN
        SELECT CASE WHEN count(*) = p_want THEN greatest(min(w.at), v_from)
                    ELSE v_from END
        INTO v_edge
        FROM (SELECT e.at
              FROM unnest(v_qids) AS u (qid)
              CROSS JOIN LATERAL (
                  SELECT l.last_write_at AS at FROM queen.log_partitions l
                  WHERE l.queue_id = u.qid AND l.last_write_at < v_bound - v_slack
                    AND l.last_write_at >= v_from - v_slack
                    AND l.last_offset >= l.log_start AND l.newest_at >= v_from
                  ORDER BY l.last_write_at DESC LIMIT p_want) e
              ORDER BY e.at DESC LIMIT p_want) w;
    END IF;

    WITH parts AS MATERIALIZED (
        SELECT p.id, p.queue_id, p.log_start, p.last_offset, p.newest_at, p.bound,
               -- The newest message of these is in the list. That of the position's own partition
               -- may be the position.
               p.newest_at <= p.bound AND p.id IS DISTINCT FROM p_after_pid AS sure
        FROM (SELECT l.id, l.queue_id, l.log_start, l.last_offset, l.newest_at, l.last_write_at,
                     least(v_last, CASE WHEN l.id >= p_after_pid THEN p_after_at
                                        ELSE p_after_at - interval '1 us' END) AS bound
              FROM unnest(v_qids) AS u (qid)
              CROSS JOIN LATERAL (
                  (SELECT * FROM queen.log_partitions a
                   WHERE p_partition IS NULL AND a.queue_id = u.qid
                     AND a.last_write_at >= v_edge - v_slack
                     AND a.last_offset >= a.log_start AND a.newest_at >= v_from
                   ORDER BY a.last_write_at DESC LIMIT v_most + 1)
                  UNION ALL
                  (SELECT * FROM queen.log_partitions b
                   WHERE p_partition IS NOT NULL AND b.id = queen._partition_id(u.qid, p_partition)
                     AND b.last_offset >= b.log_start AND b.newest_at >= v_from)) l
              ORDER BY l.last_write_at DESC LIMIT v_most + 1) p),
    few AS (
        (SELECT * FROM parts WHERE parts.sure
         ORDER BY parts.newest_at DESC, parts.id
         LIMIT CASE WHEN p_status IS NULL THEN p_want ELSE v_most END)
        UNION ALL
        (SELECT * FROM parts WHERE NOT parts.sure LIMIT 10000)),
    ranges AS (
        SELECT f.id,
               CASE p_status WHEN 'pending' THEN greatest(s.done + 1, f.log_start)
                             WHEN 'processing' THEN greatest(s.done, s.lease_from) + 1
                             ELSE f.log_start END AS low,
               least(CASE WHEN f.sure THEN f.last_offset
                          ELSE queen._offset_until(f.id, f.bound, f.log_start - 1, f.last_offset)
                          END,
                     CASE WHEN f.id = p_after_pid THEN p_after_offset - 1 END,
                     CASE p_status WHEN 'completed' THEN s.done
                                   WHEN 'processing' THEN coalesce(s.lease_to, -1) END) AS high
        FROM few f
        LEFT JOIN LATERAL (
            SELECT greatest(coalesce(
                       min(g.committed) FILTER (WHERE g.name <> '__QUEUE_MODE__'),
                       min(g.committed), -1), f.log_start - 1) AS done,
                   min(g.committed) FILTER (WHERE g.leased_to IS NOT NULL) AS lease_from,
                   max(g.leased_to) AS lease_to
            FROM queen._message_groups(f.queue_id, f.id, f.log_start, f.last_offset, f.newest_at,
                                       v_now) g) s ON p_status IN ('pending', 'processing', 'completed'))
    SELECT array_agg(r.id), array_agg(r.low), array_agg(r.high),
           v_complete AND (SELECT count(*) <= v_most
                                  AND count(*) FILTER (WHERE NOT parts.sure) <= 10000 FROM parts)
    INTO v_pids, v_lows, v_highs, v_complete
    FROM ranges r
    WHERE r.high >= r.low;

    -- Which slices those are, in up to three rounds: a little of each partition shows how old the
    -- page's oldest message is at most, and which partitions cannot reach that.
    IF cardinality(v_pids) > 8 AND p_want > 8 THEN
        FOREACH v_depth IN ARRAY ARRAY[1, 32] LOOP
            SELECT array_agg(DISTINCT r.pid),
                   CASE WHEN max(r.total) >= p_want THEN min(r.created_at) ELSE v_from END
            INTO v_keep, v_floor
            FROM queen._message_round(v_pids, v_lows, v_highs, v_floor, v_depth, p_want, v_dead) r;
            SELECT array_agg(t.pid), array_agg(t.low), array_agg(t.high)
            INTO v_pids, v_lows, v_highs
            FROM unnest(v_pids, v_lows, v_highs) AS t (pid, low, high)
            JOIN unnest(v_keep) AS k (pid) ON k.pid = t.pid;
        END LOOP;
    END IF;
    WITH slices AS MATERIALIZED (
        SELECT r.* FROM queen._message_round(
            v_pids, v_lows, v_highs, v_floor, p_want, p_want, v_dead) r),
    places AS MATERIALIZED (
        SELECT d.pid, row_number() OVER (ORDER BY d.pid) - 1 AS nth, d.low, d.high
        FROM (SELECT s.pid, min(s.low) AS low, max(s.high) AS high FROM slices s GROUP BY s.pid) d)
    SELECT jsonb_build_object(
        'complete', v_complete,
        'places', (SELECT coalesce(jsonb_agg(queen._message_place(p.pid, v_now, p.low, p.high)
                                             ORDER BY p.nth), '[]')
                   FROM places p),
        'slices', (SELECT coalesce(jsonb_agg(jsonb_build_array(
                              p.nth, s.base_offset,
                              (extract(epoch FROM s.created_at) * 1000000)::bigint,
                              s.low, s.high, s.bytes)
                              ORDER BY s.ord), '[]')
                   FROM slices s JOIN places p ON p.pid = s.pid),
        'dead', (SELECT coalesce(jsonb_agg(DISTINCT jsonb_build_array(p.nth, l."offset")), '[]')
                 FROM slices s JOIN places p ON p.pid = s.pid
                 CROSS JOIN LATERAL (
                     SELECT d."offset" FROM queen.log_dlq d
                     WHERE d.partition_id = s.pid AND d."offset" >= s.low AND d."offset" <= s.high
                     OFFSET 0) l))
    INTO v_answer;
    RETURN v_answer;
END $$;


--
-- Name: log_partition_cleanup_step_v1(timestamp with time zone, integer, timestamp with time zone, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_partition_cleanup_step_v1(p_cutoff timestamp with time zone, p_max_rows integer, p_after_at timestamp with time zone DEFAULT NULL::timestamp with time zone, p_after_id uuid DEFAULT NULL::uuid) RETURNS TABLE(deleted bigint, done boolean, last_at timestamp with time zone, last_id uuid)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    v_limit  integer := greatest(p_max_rows, 1);
    v_page   record;
    v_qids   uuid[];
    v_pids   uuid[];
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    SELECT count(*) AS rows,
           array_agg(w.id) FILTER (WHERE queen.log_partition_dead_v1(w.id, p_cutoff)) AS dead,
           max(w.last_write_at) AS at,
           (array_agg(w.id ORDER BY w.last_write_at DESC, w.id DESC))[1] AS id
    INTO v_page
    FROM (SELECT p.id, p.last_write_at
          FROM queen.log_partitions p
          WHERE p.oldest_live_at IS NULL AND p.last_write_at < p_cutoff
            AND (p.last_write_at, p.id) > (coalesce(p_after_at, '-infinity'),
                coalesce(p_after_id, '00000000-0000-0000-0000-000000000000'))
          ORDER BY p.last_write_at, p.id
          LIMIT v_limit) w;
    v_pids := coalesce(v_page.dead, '{}');
    IF cardinality(v_pids) > 0 THEN
        v_qids := ARRAY(SELECT q.id FROM queen.queues q
                        WHERE q.id = ANY (ARRAY(SELECT p.queue_id FROM queen.log_partitions p
                                                WHERE p.id = ANY (v_pids)))
                        ORDER BY q.tenant_id, q.name
                        FOR NO KEY UPDATE SKIP LOCKED);
        v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p
                        WHERE p.id = ANY (v_pids) AND (p.queue_id = ANY (v_qids)) IS TRUE
                        ORDER BY p.id
                        FOR UPDATE SKIP LOCKED);
        -- A transaction that is inserting stream state has locked only the key.
        v_pids := ARRAY(SELECT k.id FROM queen.log_partition_keys k WHERE k.id = ANY (v_pids)
                        FOR UPDATE SKIP LOCKED);
        PERFORM 1 FROM queen.log_consumers c WHERE c.partition_id = ANY (v_pids)
        ORDER BY c.partition_id, c.consumer_group FOR UPDATE;
        v_pids := ARRAY(SELECT u.pid FROM unnest(v_pids) AS u (pid)
                        WHERE queen.log_partition_dead_v1(u.pid, p_cutoff));
        UPDATE queen.queues q SET partitions_deleted = q.partitions_deleted + w.n
        FROM (SELECT p.queue_id, count(*) AS n FROM queen.log_partitions p
              WHERE p.id = ANY (v_pids) GROUP BY p.queue_id) w
        WHERE q.id = w.queue_id AND q.id = ANY (v_qids);
        INSERT INTO queen.retention_history
            (partition_id, messages_deleted, retention_type, executed_at)
        SELECT u.pid, 0, '__partition_deleted__', queen._clock() FROM unnest(v_pids) AS u (pid);
        DELETE FROM queen.log_consumers c WHERE c.partition_id = ANY (v_pids);
        DELETE FROM queen.log_txns t WHERE t.partition_id = ANY (v_pids);
        DELETE FROM queen.log_partitions p WHERE p.id = ANY (v_pids);
    END IF;
    RETURN QUERY SELECT cardinality(v_pids)::bigint, v_page.rows < v_limit, v_page.at, v_page.id;
END $$;


--
-- Name: log_partition_dead_v1(uuid, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_partition_dead_v1(p_pid uuid, p_cutoff timestamp with time zone) RETURNS boolean
    LANGUAGE sql STABLE
    AS $$
    SELECT EXISTS (
        SELECT 1
        FROM queen.log_partitions p
        CROSS JOIN LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
        WHERE p.id = p_pid AND p.created_at < p_cutoff AND p.last_write_at < p_cutoff
          AND p.segment_count = 0
          AND (p.newest_at IS NULL
               OR p.newest_at < queen._clock() - make_interval(secs => q.dedup_window_seconds))
          AND NOT EXISTS (SELECT 1 FROM queen.log_segments s WHERE s.partition_id = p.id)
          AND NOT EXISTS (SELECT 1 FROM queen.log_dlq d WHERE d.partition_id = p.id)
          AND NOT EXISTS (SELECT 1 FROM queen.stream_state t WHERE t.partition_id = p.id)
          AND NOT EXISTS (
              SELECT 1 FROM queen.log_consumers c
              WHERE c.partition_id = p.id
                AND ((c.batch_end IS NOT NULL
                      AND (c.lease_expires_at IS NULL OR c.lease_expires_at > queen._clock()))
                     OR c.created_at >= p_cutoff OR c.lease_acquired_at >= p_cutoff
                     OR c.lease_expires_at >= p_cutoff
                     OR (c.consumer_group <> '__QUEUE_MODE__'
                         AND NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                                         WHERE m.queue_id = p.queue_id
                                           AND m.consumer_group = c.consumer_group
                                           AND m.partition_name = '' OFFSET 0)))))
$$;


--
-- Name: log_partition_has_pending_v1(text, text, text, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_partition_has_pending_v1(p_queue text, p_partition text, p_group text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS boolean
    LANGUAGE sql
    SET enable_sort TO 'off'
    SET enable_seqscan TO 'off'
    AS $$
    SELECT coalesce((
        SELECT c.tid IS NULL
            OR (p.last_offset > greatest(c.committed, p.log_start - 1)
                AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                     OR c.lease_expires_at < queen._clock()))
        FROM queen.queues q
        CROSS JOIN LATERAL queen._partition_by_name(q.id, p_partition) p
        LEFT JOIN LATERAL queen._cursor(p.id, p_group) c ON true
        WHERE q.tenant_id = p_tenant AND q.name = p_queue), true)
$$;


--
-- Name: log_pop_discover_bin_v1(text, text, text, integer, integer, text, boolean, integer, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_discover_bin_v1(p_namespace text, p_task text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean, OUT meta jsonb, OUT blobs bytea[]) RETURNS record
    LANGUAGE sql
    AS $$
    SELECT j.meta, j.blobs FROM queen._pop_json(ARRAY(SELECT r FROM queen.log_claim_labels_v1(
        coalesce(p_namespace, ''), coalesce(p_task, ''),
        p_tenant, p_group, p_worker, p_budget, p_max_partitions, queen._pop_bytes(), p_lease_s,
        p_auto_ack, p_sub_mode, p_sub_from, p_conflate) r), p_auto_ack, true) j
$$;


--
-- Name: log_pop_list_v1(text, text, text[], integer, integer, text, boolean, integer, text, text, boolean, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_list_v1(p_queue text, p_group text, p_names text[], p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_skip_window boolean DEFAULT false, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean, OUT meta jsonb, OUT blobs bytea[], OUT states jsonb) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM queen._subscription(p_sub_mode, p_sub_from);
    p_names := ARRAY(SELECT u.name FROM unnest(p_names) WITH ORDINALITY AS u (name, i)
                     GROUP BY u.name ORDER BY min(u.i));
    SELECT * INTO meta, blobs, states FROM queen._pop_json(ARRAY(SELECT r FROM queen.log_claim_v1(
        array_fill(p_queue, ARRAY[cardinality(p_names)]), p_names, ARRAY[cardinality(p_names)],
        ARRAY[p_tenant], ARRAY[p_group], ARRAY[p_worker], ARRAY[p_budget], ARRAY[p_max_partitions],
        ARRAY[queen._pop_bytes()], ARRAY[p_lease_s], ARRAY[p_auto_ack], ARRAY[p_sub_mode],
        ARRAY[p_sub_from], ARRAY[p_conflate], ARRAY[p_skip_window]) r), p_auto_ack, false);
END $$;


--
-- Name: log_pop_specific_bin_v1(text, text, text, integer, integer, text, boolean, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_specific_bin_v1(p_queue text, p_partition text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean, OUT meta jsonb, OUT blobs bytea[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
BEGIN
    SELECT l.meta, l.blobs INTO meta, blobs
    FROM queen.log_pop_list_v1(p_queue, p_group, ARRAY[p_partition], p_budget, p_lease_s, p_worker,
                               p_auto_ack, 1, p_sub_mode, p_sub_from, false, p_tenant,
                               p_conflate) l;
END $$;


--
-- Name: log_pop_v1(text, text, text, integer, integer, text, boolean, text, text, boolean, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_v1(p_queue text, p_partition text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_skip_window boolean DEFAULT false, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean) RETURNS TABLE(r_base bigint, r_start_idx integer, r_take integer, r_msg_count integer, r_created_at timestamp with time zone, r_blob bytea)
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_pop record;
BEGIN
    SELECT l.meta, l.blobs INTO v_pop
    FROM queen.log_pop_list_v1(p_queue, p_group, ARRAY[p_partition], p_budget, p_lease_s, p_worker,
                               p_auto_ack, 1, p_sub_mode, p_sub_from, p_skip_window, p_tenant,
                               p_conflate) l;
    RETURN QUERY
        SELECT (s.seg ->> 'seq')::bigint, (s.seg ->> 'startOff')::integer,
               (s.seg ->> 'take')::integer, (s.seg ->> 'msgCount')::integer,
               (s.seg ->> 'createdAt')::timestamptz, v_pop.blobs[s.n]
        FROM jsonb_array_elements(v_pop.meta #> '{partitions,0,segments}') WITH ORDINALITY
             AS s (seg, n);
END $$;


--
-- Name: log_pop_wildcard_bin_v1(text, text, integer, integer, text, boolean, integer, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_wildcard_bin_v1(p_queue text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean, OUT meta jsonb, OUT blobs bytea[]) RETURNS record
    LANGUAGE sql
    AS $$
    SELECT j.meta, j.blobs FROM queen._pop_json(ARRAY(SELECT r FROM queen.log_claim_queue_v1(
        p_queue,
        p_tenant, p_group, p_worker, p_budget, p_max_partitions, queen._pop_bytes(), p_lease_s,
        p_auto_ack, p_sub_mode, p_sub_from, p_conflate) r), p_auto_ack, false) j
$$;


--
-- Name: log_positions_v1(uuid, text, text[], text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_positions_v1(p_tenant uuid, p_group text, p_queues text[], p_partitions text[]) RETURNS json
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT json_build_object('consumerGroup', p_group, 'truncated', false, 'entries', ARRAY(
        SELECT queen._position(e.queue, e.name, c.committed, c.metadata)
        FROM unnest(p_queues, p_partitions) WITH ORDINALITY AS e (queue, name, n)
        LEFT JOIN LATERAL (SELECT s.* FROM queen._find_partition(p_tenant, e.queue, e.name) p,
                                           queen._stored_position(p.id, p_group) s LIMIT 1) c ON true
        ORDER BY e.n))
$$;


--
-- Name: log_purge_leases_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_purge_leases_v1() RETURNS bigint
    LANGUAGE sql
    SET jit TO 'off'
    AS $$
    WITH purged AS (
        DELETE FROM queen.log_leases l
        WHERE NOT EXISTS (SELECT FROM queen._cursor(l.partition_id, l.consumer_group) c
                          WHERE c.worker_id = l.worker_id)
        RETURNING 1)
    SELECT count(*) FROM purged
$$;


--
-- Name: log_push_multi_v1(text[], text[], integer[], bytea[], bigint[], bytea[], uuid[], uuid[], bigint[], bigint[], timestamp with time zone[], boolean[], text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_push_multi_v1(p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[], p_verified bigint[], p_blobs bytea[], p_tenants uuid[] DEFAULT NULL::uuid[], p_vouch_pids uuid[] DEFAULT NULL::uuid[], p_vouch_from bigint[] DEFAULT NULL::bigint[], p_vouch_upto bigint[] DEFAULT NULL::bigint[], p_vouch_at timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_encrypted boolean[] DEFAULT NULL::boolean[], p_suspects text[] DEFAULT NULL::text[]) RETURNS jsonb
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    v_n       integer := coalesce(cardinality(p_queues), 0);
    v_results jsonb[] := array_fill(NULL::jsonb, ARRAY[v_n]);
    v_row     record;
BEGIN
    IF v_n <> ANY (ARRAY[coalesce(cardinality(p_partitions), 0), coalesce(cardinality(p_counts), 0),
                         coalesce(cardinality(p_hashes), 0), coalesce(cardinality(p_verified), 0),
                         coalesce(cardinality(p_blobs), 0), cardinality(p_tenants),
                         cardinality(p_vouch_pids), cardinality(p_encrypted),
                         cardinality(p_suspects)])
       OR cardinality(p_vouch_from) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR cardinality(p_vouch_upto) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR cardinality(p_vouch_at) IS DISTINCT FROM cardinality(p_vouch_pids) THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    FOR i IN 1..v_n LOOP
        IF (p_counts[i] > 0 AND octet_length(p_hashes[i]) = 16 * p_counts[i]::bigint
            AND p_blobs[i] IS NOT NULL) IS NOT TRUE THEN
            RAISE EXCEPTION 'QPUSH: % messages need % bytes of hashes, got %', p_counts[i],
                16 * p_counts[i]::bigint, octet_length(p_hashes[i]) USING ERRCODE = '22023';
        END IF;
    END LOOP;
    p_tenants := coalesce(p_tenants,
                          array_fill('00000000-0000-0000-0000-000000000001'::uuid, ARRAY[v_n]));
    -- One append takes the first segment of every partition, the next one the second, and so on.
    FOR v_row IN
        SELECT r.places[a.n] AS i, a.*
        FROM (SELECT array_agg(i) AS places, array_agg(p_tenants[i]) AS tenants,
                     array_agg(p_queues[i]) AS queues, array_agg(p_partitions[i]) AS partitions,
                     array_agg(p_hashes[i]) AS hashes, array_agg(p_blobs[i]) AS blobs,
                     array_agg(coalesce(p_encrypted[i], false)) AS encrypted,
                     array_agg(p_vouch_pids[i]) AS pids, array_agg(p_vouch_from[i]) AS froms,
                     array_agg(p_vouch_upto[i]) AS uptos, array_agg(p_vouch_at[i]) AS ats,
                     array_agg(p_suspects[i]) AS suspects, array_agg(p_verified[i]) AS verified
              FROM (SELECT i, row_number() OVER (PARTITION BY p_tenants[i], p_queues[i],
                                                              p_partitions[i] ORDER BY i) AS round
                    FROM generate_series(1, v_n) i) s
              GROUP BY s.round ORDER BY s.round) r,
             queen.log_append_v1(r.tenants, r.queues, r.partitions, r.hashes, r.blobs, r.encrypted,
                                 r.pids, r.froms, r.uptos, r.ats, r.suspects, true,
                                 queen._push_lock_timeout(), r.verified) a
    LOOP
        IF v_row.status = 'form' AND p_encrypted[v_row.i] IS NULL THEN
            RAISE EXCEPTION
                'QENCRYPT: queue % is encrypted, and this broker''s version does not encrypt',
                p_queues[v_row.i] USING ERRCODE = '22023';
        ELSIF v_row.status = 'form' THEN
            v_results[v_row.i] := jsonb_build_object('status', 'form', 'encrypted', v_row.encrypted);
        ELSIF v_row.status = 'duplicate' THEN
            v_results[v_row.i] := jsonb_build_object(
                'status', 'duplicate', 'partitionId', v_row.partition_id,
                'window', v_row.dedup_window, 'probed', v_row.probed,
                'dups', (SELECT jsonb_agg(d) FROM unnest(v_row.frames, v_row.offsets) d (i, off)));
        ELSE
            v_results[v_row.i] := jsonb_build_object(
                'status', 'queued', 'partitionId', v_row.partition_id,
                'baseOffset', v_row.base_offset, 'createdAt', queen._iso(v_row.created_at),
                'window', v_row.dedup_window, 'probed', coalesce(v_row.probed, 0),
                'after', CASE WHEN v_row.dedup_window > 0 THEN queen._iso(v_row.tip_at) END)
                || CASE WHEN p_suspects IS NULL THEN '{}' ELSE jsonb_build_object(
                       'trusted', v_row.trusted, 'tip', v_row.tip,
                       'above', encode(v_row.above, 'hex'), 'below', encode(v_row.below, 'hex')) END;
        END IF;
    END LOOP;
    RETURN to_jsonb(v_results);
END $$;


--
-- Name: log_push_one_v1(text, text, integer, bytea, bigint, bytea, uuid, uuid, bigint, bigint, timestamp with time zone, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_push_one_v1(p_queue text, p_partition text, p_count integer, p_hashes bytea, p_verified bigint, p_blob bytea, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_vouch_pid uuid DEFAULT NULL::uuid, p_vouch_from bigint DEFAULT NULL::bigint, p_vouch_upto bigint DEFAULT NULL::bigint, p_vouch_at timestamp with time zone DEFAULT NULL::timestamp with time zone, p_encrypted boolean DEFAULT NULL::boolean) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
BEGIN
    RETURN queen.log_push_multi_v1(
        ARRAY[p_queue], ARRAY[p_partition], ARRAY[p_count], ARRAY[p_hashes], ARRAY[p_verified],
        ARRAY[p_blob], ARRAY[p_tenant], ARRAY[p_vouch_pid], ARRAY[p_vouch_from],
        ARRAY[p_vouch_upto], ARRAY[p_vouch_at], ARRAY[p_encrypted]) -> 0;
END $$;


--
-- Name: log_queue_depth_v1(text, text, uuid, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_queue_depth_v1(p_queue text, p_group text DEFAULT NULL::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_after text DEFAULT NULL::text, p_limit integer DEFAULT 10000) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_queue record;
    v_qids  uuid[];
    v_is    record;
    v_alone boolean;  -- the group takes the newest message of each partition alone
BEGIN
    SELECT q.id, v_now - make_interval(secs => q.delayed_processing) AS visible,
           q.delayed_processing > 0 AS delays,
           CASE WHEN q.window_buffer > 0
                THEN v_now - make_interval(secs => q.window_buffer) END AS quiet
    INTO v_queue
    FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_qids := ARRAY[v_queue.id];
    v_alone := coalesce((SELECT m.conflation FROM queen.consumer_groups_metadata m
                         WHERE m.queue_id = v_queue.id AND m.consumer_group = p_group LIMIT 1),
                        false);
    WITH figures AS MATERIALIZED (
        SELECT f.name, f.backlog - f.processing AS pending, f.processing, CASE
            WHEN f.held OR f.backlog = 0 OR f.newest_at > v_queue.quiet THEN 0
            WHEN NOT v_queue.delays OR f.newest_at <= v_queue.visible THEN f.backlog
            ELSE queen._offset_until(f.pid, v_queue.visible, f.done, f.last_offset) - f.done
            END AS ready
        FROM (SELECT g.pid, g.name, g.newest_at, g.last_offset, g.done, g.backlog, g.processing,
                     g.held
              FROM queen._group_figures(v_queue.id, p_group, v_now) g
              WHERE p_group IS NOT NULL
              UNION ALL
              SELECT w.pid, w.name, w.newest_at, w.last_offset, w.done, w.backlog, w.processing,
                     w.held
              FROM queen._queue_figures(v_qids, v_now) w
              WHERE p_group IS NULL) f),
    page AS (
        SELECT f.*, row_number() OVER (ORDER BY f.name) AS place
        FROM (SELECT * FROM figures WHERE p_after IS NULL OR figures.name > p_after
              ORDER BY figures.name LIMIT p_limit + 1) f)
    SELECT t.*, l.*
    INTO v_is
    FROM (SELECT count(*) AS partitions, coalesce(sum(f.pending), 0) AS pending,
                 coalesce(sum(f.processing), 0) AS processing, coalesce(sum(f.ready), 0) AS ready,
                 count(*) FILTER (WHERE f.pending > 0) AS partitions_pending,
                 count(*) FILTER (WHERE f.ready > 0) AS partitions_ready
          FROM figures f) t
    CROSS JOIN (SELECT coalesce(jsonb_agg(jsonb_build_object(
                           'partition', d.name, 'pending', d.pending,
                           'processing', d.processing, 'ready', d.ready)
                           ORDER BY d.place) FILTER (WHERE d.place <= p_limit), '[]') AS parts,
                       count(*) AS rows, max(d.name) FILTER (WHERE d.place = p_limit) AS last
                FROM page d) l;
    RETURN jsonb_build_object(
        'queue', p_queue, 'group', p_group, 'pending', v_is.pending,
        'processing', v_is.processing, 'ready', v_is.ready,
        'partitionsPending', v_is.partitions_pending, 'partitionsReady', v_is.partitions_ready,
        'conflation', v_alone,
        'effectivePending', CASE WHEN v_alone THEN v_is.partitions_pending ELSE v_is.pending END,
        'effectiveReady', CASE WHEN v_alone THEN v_is.partitions_ready ELSE v_is.ready END,
        'partitionCount', v_is.partitions, 'partitions', v_is.parts,
        'next', queen._page_end(v_is.rows, p_limit, v_is.last));
END $$;


--
-- Name: log_recent_has_pending_v1(text, text, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_recent_has_pending_v1(p_queue text, p_group text, p_tenant uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_hashjoin TO 'off'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qid   uuid := (SELECT q.id FROM queen.queues q
                     JOIN queen.consumer_groups_metadata m ON m.queue_id = q.id
                     WHERE q.tenant_id = p_tenant AND q.name = p_queue AND m.consumer_group = p_group
                     LIMIT 1);
    v_floor timestamptz := greatest(queen._scan_floor(v_qid, p_group, v_now),
                                    queen._recent_floor(v_qid));
BEGIN
    RETURN v_qid IS NULL OR EXISTS (SELECT FROM queen._claimable(v_qid, 0, 0, p_group, v_now) c
                                    WHERE c.last_write_at >= v_floor);
END $$;


--
-- Name: log_release_undelivered_v1(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_release_undelivered_v1(p_pid uuid, p_group text, p_worker text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE queen.log_consumers c SET
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        attempt_offset = c.prior_attempt_offset, attempt_count = c.prior_attempt_count,
        prior_attempt_offset = NULL, prior_attempt_count = 0
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
      AND c.worker_id = p_worker AND p_worker <> '' AND c.lease_expires_at > queen._clock();
    RETURN FOUND;
END $$;


--
-- Name: log_renew_lease_v1(text, integer, uuid[], uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_renew_lease_v1(p_worker text, p_seconds integer, p_pids uuid[] DEFAULT NULL::uuid[], p_tenant uuid DEFAULT NULL::uuid) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_cursor   record;
    v_expires  timestamptz;
    v_earliest timestamptz;
    v_renewed  integer := 0;
BEGIN
    FOR v_cursor IN
        SELECT * FROM queen._leased_cursors(p_tenant, p_worker, v_now) l
        WHERE p_pids IS NULL OR l.partition_id = ANY (p_pids)
        ORDER BY l.partition_id, l.consumer_group
    LOOP
        UPDATE queen.log_consumers c SET lease_expires_at = greatest(
            c.lease_expires_at, v_now + make_interval(secs => greatest(p_seconds, 1)))
        WHERE c.partition_id = v_cursor.partition_id AND c.consumer_group = v_cursor.consumer_group
          AND c.worker_id = p_worker AND c.lease_expires_at > v_now
        RETURNING c.lease_expires_at INTO v_expires;
        v_renewed := v_renewed + FOUND::integer;
        v_earliest := least(v_earliest, v_expires);
    END LOOP;
    RETURN jsonb_build_object('renewed', v_renewed, 'expiresAt', queen._iso(v_earliest));
END $$;


--
-- Name: log_reseed_v1(uuid[], text[], text[], integer[], uuid[], bigint[], timestamp with time zone[], boolean[], integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_reseed_v1(p_tenants uuid[], p_queues text[], p_groups text[], p_limits integer[], p_after uuid[], p_window_ms bigint[], p_after_write timestamp with time zone[], p_backlogs boolean[], p_budget integer DEFAULT 10000) RETURNS TABLE(n integer, queue_id uuid, delay_s integer, window_s integer, priority integer, deleted bigint, names text[], ids uuid[], next_id uuid, next_write timestamp with time zone, messages bigint[], oldest timestamp with time zone[])
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_examined bigint;
    -- FETCH computes one page at a time, whereas a FOR loop would read ahead of the budget.
    pages NO SCROLL CURSOR FOR
        SELECT i, q.*, p.*
        FROM generate_subscripts(p_queues, 1) i
        LEFT JOIN LATERAL (
            SELECT q.id, q.delayed_processing, q.window_buffer, q.priority, q.partitions_deleted
            FROM queen.queues q
            WHERE q.tenant_id = p_tenants[i] AND q.name = p_queues[i] LIMIT 1) q ON true
        CROSS JOIN LATERAL queen._reseed_page(
            q.id, p_groups[i], p_after[i],
            CASE WHEN p_window_ms[i] <= 0 THEN NULL
                 WHEN p_after[i] <> '00000000-0000-0000-0000-000000000000' THEN p_after_write[i]
                 ELSE v_now - p_window_ms[i] * interval '1 ms' - queen._write_lag() END,
            greatest(p_limits[i], 1)) p;
BEGIN
    OPEN pages;
    WHILE p_budget > 0 LOOP
        FETCH pages INTO n, queue_id, delay_s, window_s, priority, deleted, names, ids, next_id,
                         next_write, v_examined;
        EXIT WHEN NOT FOUND;
        messages := NULL;
        oldest := NULL;
        IF p_backlogs[n] THEN
            SELECT * INTO messages, oldest FROM queen.log_backlogs_v1(ids, p_groups[n], -1);
        END IF;
        RETURN NEXT;
        p_budget := p_budget - v_examined;
    END LOOP;
    CLOSE pages;
END $$;


--
-- Name: log_retention_step_v1(uuid, timestamp with time zone, timestamp with time zone, integer, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_retention_step_v1(p_pid uuid, p_all_cutoff timestamp with time zone, p_completed_cutoff timestamp with time zone, p_max_rows integer, p_history_type text DEFAULT NULL::text) RETURNS TABLE(deleted bigint, new_log_start bigint, done boolean, messages bigint, bytes bigint, consumed_deleted bigint, consumed_messages bigint, consumed_bytes bigint)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
DECLARE
    v_part record;
    v_upto bigint;
    v_keep bigint;  -- the first offset that a lease protects
    v_walk record;
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR UPDATE;
    IF p_completed_cutoff IS NOT NULL THEN
        v_upto := queen._consumed_by_all(p_pid);
    END IF;
    SELECT p.queue_id, p.log_start, p.last_offset, p.oldest_live_at INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN QUERY SELECT 0::bigint, 0::bigint, true, 0::bigint, 0::bigint, 0::bigint, 0::bigint,
                            0::bigint;
        RETURN;
    END IF;
    IF p_all_cutoff IS NOT NULL THEN
        v_keep := queen._first_leased_offset(p_pid, v_part.log_start, v_part.last_offset,
                                             p_all_cutoff);
    END IF;

    SELECT count(*) FILTER (WHERE w.goes) AS segments,
           coalesce(sum(w.frames) FILTER (WHERE w.goes), 0)::bigint AS frames,
           coalesce(sum(w.size) FILTER (WHERE w.goes), 0)::bigint AS size,
           count(*) FILTER (WHERE w.goes AND NOT w.aged) AS consumed,
           coalesce(sum(w.frames) FILTER (WHERE w.goes AND NOT w.aged), 0)::bigint
               AS consumed_frames,
           coalesce(sum(w.size) FILTER (WHERE w.goes AND NOT w.aged), 0)::bigint AS consumed_size,
           max(w.end_offset) FILTER (WHERE w.goes) + 1 AS start,
           min(w.created_at) FILTER (WHERE NOT w.goes) AS oldest,
           coalesce(bool_or(w.may AND NOT w.goes), false) AS more
    INTO v_walk
    FROM (SELECT u.*, u.may AND u.n <= greatest(p_max_rows, 1)
                      AND (u.n = 1 OR u.before < queen._step_bytes()) AS goes
          FROM (SELECT s.end_offset, s.created_at, s.size, s.aged,
                       s.end_offset - s.base_offset + 1 AS frames,
                       row_number() OVER f AS n,
                       coalesce(sum(s.size) OVER (f ROWS BETWEEN UNBOUNDED PRECEDING
                                                          AND 1 PRECEDING), 0) AS before,
                       bool_and(s.aged OR s.completed) OVER f AS may
                FROM (SELECT g.base_offset, g.end_offset, g.created_at,
                             octet_length(g.blob) AS size,
                             coalesce(g.created_at < p_all_cutoff, false)
                                 AND coalesce(g.end_offset < v_keep, true) AS aged,
                             coalesce(g.created_at < p_completed_cutoff
                                      AND g.end_offset <= v_upto, false) AS completed
                      FROM queen.log_segments g
                      WHERE g.partition_id = p_pid AND g.base_offset >= v_part.log_start
                      ORDER BY g.base_offset
                      LIMIT greatest(p_max_rows, 1)::bigint + 1) s
                WINDOW f AS (ORDER BY s.base_offset)) u) w;

    IF v_walk.segments > 0 THEN
        DELETE FROM queen.log_segments s
        WHERE s.partition_id = p_pid AND s.base_offset >= v_part.log_start
          AND s.base_offset < v_walk.start;
        DELETE FROM queen.log_dropped d
        WHERE d.queue_id = v_part.queue_id AND d.partition_id = p_pid AND d."offset" < v_walk.start;
        UPDATE queen.log_partitions p SET
            log_start = v_walk.start,
            segment_count = p.segment_count - v_walk.segments,
            stored_bytes = p.stored_bytes - v_walk.size,
            oldest_live_at = v_walk.oldest
        WHERE p.id = p_pid;
        INSERT INTO queen.retention_history
            (partition_id, messages_deleted, retention_type, executed_at)
        SELECT p_pid, h.messages, h.type, queen._clock()
        FROM (VALUES (v_walk.frames - v_walk.consumed_frames,
                      coalesce(p_history_type, 'retention')),
                     (v_walk.consumed_frames, 'completed_retention')) AS h (messages, type)
        WHERE h.messages > 0;
    ELSIF v_walk.oldest IS DISTINCT FROM v_part.oldest_live_at THEN
        -- Else a watermark that is wrong would bring the partition here for ever.
        UPDATE queen.log_partitions p SET oldest_live_at = v_walk.oldest WHERE p.id = p_pid;
    END IF;
    IF v_keep IS NOT NULL AND NOT v_walk.more THEN
        PERFORM queen._expire_behind_leases(p_pid, queen._offset_until(
            p_pid, p_all_cutoff - interval '1 microsecond',
            coalesce(v_walk.start, v_part.log_start) - 1, v_part.last_offset));
    END IF;
    RETURN QUERY SELECT v_walk.segments, coalesce(v_walk.start, v_part.log_start), NOT v_walk.more,
                        v_walk.frames, v_walk.size, v_walk.consumed, v_walk.consumed_frames,
                        v_walk.consumed_size;
END $$;


--
-- Name: log_seek_consumer_group_v1(text, text, boolean, timestamp with time zone, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_seek_consumer_group_v1(p_group text, p_queue text, p_to_end boolean DEFAULT false, p_at timestamp with time zone DEFAULT NULL::timestamp with time zone, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS jsonb
    LANGUAGE sql
    AS $$
    SELECT queen._seek_answer(queen._seek(p_tenant, p_queue, NULL, p_group, p_to_end, p_at),
                              p_queue, NULL, p_group, p_to_end, p_at)
$$;


--
-- Name: log_seek_partition_v1(text, text, text, boolean, timestamp with time zone, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_seek_partition_v1(p_group text, p_queue text, p_partition text, p_to_end boolean DEFAULT false, p_at timestamp with time zone DEFAULT NULL::timestamp with time zone, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS jsonb
    LANGUAGE sql
    AS $$
    SELECT queen._seek_answer(queen._seek(p_tenant, p_queue, p_partition, p_group, p_to_end, p_at),
                              p_queue, p_partition, p_group, p_to_end, p_at)
$$;


--
-- Name: log_segment_at_v1(uuid, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_segment_at_v1(p_pid uuid, p_offset bigint) RETURNS TABLE(base_offset bigint, end_offset bigint, created_at timestamp with time zone, blob bytea)
    LANGUAGE sql STABLE
    AS $$
    SELECT s.base_offset, s.end_offset, s.created_at, s.blob
    FROM (SELECT * FROM queen.log_segments l
          WHERE l.partition_id = p_pid AND l.base_offset <= p_offset
          ORDER BY l.base_offset DESC LIMIT 1) s
    WHERE s.end_offset >= p_offset
$$;


--
-- Name: log_segments_at_v1(uuid[], bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_segments_at_v1(p_pids uuid[], p_offsets bigint[]) RETURNS TABLE(n integer, base_offset bigint, end_offset bigint, created_at timestamp with time zone, blob bytea)
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
    RETURN QUERY SELECT i, s.* FROM generate_subscripts(p_pids, 1) i,
                                    queen.log_segment_at_v1(p_pids[i], p_offsets[i]) s;
END $$;


--
-- Name: log_segments_v1(uuid[], bigint[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_segments_v1(p_pids uuid[], p_bases bigint[]) RETURNS TABLE(nth bigint, blob bytea)
    LANGUAGE sql STABLE
    AS $$
    SELECT w.ord - 1, s.blob
    FROM unnest(p_pids, p_bases) WITH ORDINALITY AS w (pid, base, ord)
    JOIN queen.log_segments s ON s.partition_id = w.pid AND s.base_offset = w.base
    ORDER BY w.ord
$$;


--
-- Name: log_subscribe_v1(uuid, text, text, text, text, text, text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_subscribe_v1(p_tenant uuid, p_queue text, p_partition text, p_namespace text, p_task text, p_group text, p_sub_mode text, p_conflate boolean) RETURNS void
    LANGUAGE plpgsql
    SET lock_timeout TO '1s'
    AS $$
DECLARE
    v_qid uuid;
BEGIN
    IF p_queue = '' THEN
        PERFORM queen._join_labels(p_tenant, p_namespace, p_task, p_group, p_sub_mode, '', p_conflate);
        RETURN;
    END IF;
    PERFORM queen._provision_queues(ARRAY[p_tenant], ARRAY[p_queue]);
    SELECT q.id INTO v_qid FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    PERFORM pg_advisory_xact_lock(hashtextextended(v_qid || '/' || p_group, 43));
    IF p_partition = '' THEN
        PERFORM queen._join_queue(p_tenant, p_queue, p_group, p_sub_mode, '', p_conflate);
    ELSE
        PERFORM queen._provision(ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_partition]);
        PERFORM queen._create_cursor(v_qid, p.id, p_group, p_sub_mode, NULL)
        FROM queen._partition_by_name(v_qid, p_partition) p;
    END IF;
END $$;


--
-- Name: log_timers_apply_v1(uuid, text[], text[], text[], text[], text[], bigint[], uuid[], bytea[], boolean[], boolean[], text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_apply_v1(p_tenant uuid, p_kinds text[], p_queues text[], p_keys text[], p_txns text[], p_partitions text[], p_delays bigint[], p_ids uuid[], p_payloads bytea[], p_zstd boolean[], p_encrypted boolean[], p_producer text) RETURNS TABLE(status text, txn text, message_id uuid, deliver_at timestamp with time zone, left_us bigint)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    c_longest CONSTANT bigint := 36525::bigint * 86400 * 1000000; -- a century: far from overflow
    v_n        integer := coalesce(cardinality(p_kinds), 0);
    v_statuses text[] := array_fill(NULL::text, ARRAY[v_n]);
    v_txns     text[] := array_fill(NULL::text, ARRAY[v_n]);
    v_times    timestamptz[] := array_fill(NULL::timestamptz, ARRAY[v_n]);
    v_wrong    record;
    v_op       record;
    v_row      record;
    v_now      timestamptz;
BEGIN
    IF p_tenant IS NULL THEN
        RAISE EXCEPTION 'QTIMER: no tenant' USING ERRCODE = '22023';
    ELSIF v_n <> ANY (ARRAY[
            coalesce(cardinality(p_queues), 0), coalesce(cardinality(p_keys), 0),
            coalesce(cardinality(p_txns), 0), coalesce(cardinality(p_partitions), 0),
            coalesce(cardinality(p_delays), 0), coalesce(cardinality(p_ids), 0),
            coalesce(cardinality(p_payloads), 0), coalesce(cardinality(p_zstd), 0),
            coalesce(cardinality(p_encrypted), 0)]) THEN
        RAISE EXCEPTION 'QTIMER: arrays of different length' USING ERRCODE = '22023';
    END IF;
    -- All of it before the first write: to take one op back by itself would need a subtransaction
    -- each, and more than 64 of them slow down every session of the server.
    SELECT w.* INTO v_wrong
    FROM (SELECT o.n, CASE
              WHEN o.kind IS NULL OR o.kind NOT IN ('schedule', 'reschedule', 'cancel')
                  THEN format('op "%s" is none of schedule, reschedule, cancel', o.kind)
              WHEN coalesce(o.queue, '') = '' THEN 'empty queue name'
              WHEN length(o.queue) > 255 THEN 'queue name of more than 255 characters'
              WHEN coalesce(o.key, '') = '' THEN 'empty timer key'
              WHEN count(*) OVER (PARTITION BY o.queue COLLATE "C", o.key COLLATE "C") > 1
                  THEN format('timer "%s" of queue "%s" more than once in a call', o.key, o.queue)
              WHEN o.kind = 'cancel' THEN NULL
              WHEN coalesce(o.part, '') = '' THEN 'empty partition name'
              WHEN coalesce(o.txn, '') = '' THEN 'empty transaction id'
              WHEN o.delay IS NULL THEN 'no delay'
              WHEN o.delay > c_longest THEN 'delay of more than a century'
              WHEN o.id IS NULL THEN 'no message id'
              WHEN o.payload IS NULL THEN 'no payload'
              WHEN o.zstd IS NULL OR o.encrypted IS NULL THEN 'no form of the payload'
              END AS why
          FROM unnest(p_kinds, p_queues, p_keys, p_txns, p_partitions, p_delays, p_ids, p_payloads,
                      p_zstd, p_encrypted) WITH ORDINALITY
               AS o (kind, queue, key, txn, part, delay, id, payload, zstd, encrypted, n)) w
    WHERE w.why IS NOT NULL
    ORDER BY w.n LIMIT 1;
    IF FOUND THEN
        RAISE EXCEPTION 'QTIMER: operation %: %', v_wrong.n - 1, v_wrong.why
            USING ERRCODE = '22023';
    END IF;

    FOR v_op IN
        SELECT o.n::integer AS n, o.kind, o.queue, o.key,
               greatest(o.delay, -c_longest) AS delay
        FROM unnest(p_kinds, p_queues, p_keys, p_delays) WITH ORDINALITY
             AS o (kind, queue, key, delay, n)
        ORDER BY o.queue COLLATE "C", o.key COLLATE "C" -- the order of locks
    LOOP
        LOOP
            SELECT t.txn, t.claim_token, t.claimed_until INTO v_row FROM queen.log_timers t
            WHERE t.tenant_id = p_tenant AND t.queue = v_op.queue AND t.timer_key = v_op.key
            FOR UPDATE;
            IF NOT FOUND THEN
                IF v_op.kind = 'cancel' THEN
                    v_statuses[v_op.n] := 'absent';
                    v_txns[v_op.n] := p_txns[v_op.n];
                    EXIT;
                END IF;
                v_now := queen._clock();
                v_times[v_op.n] := v_now + v_op.delay * interval '1 microsecond';
                INSERT INTO queen.log_timers
                    (tenant_id, queue, timer_key, "partition", deliver_at, txn, message_id, payload,
                     payload_zstd, encrypted, producer_sub, created_at, updated_at)
                VALUES (p_tenant, v_op.queue, v_op.key, p_partitions[v_op.n], v_times[v_op.n],
                        p_txns[v_op.n], p_ids[v_op.n], p_payloads[v_op.n], p_zstd[v_op.n],
                        p_encrypted[v_op.n], nullif(p_producer, ''), v_now, v_now)
                ON CONFLICT (tenant_id, queue, timer_key) DO NOTHING;
                CONTINUE WHEN NOT FOUND; -- somebody was faster: there is a row to look at now
                v_statuses[v_op.n] := 'scheduled';
                v_txns[v_op.n] := p_txns[v_op.n];
                EXIT;
            END IF;
            v_now := queen._clock(); -- now that the row is ours
            IF v_row.claim_token IS NOT NULL AND v_row.claimed_until > v_now THEN
                v_statuses[v_op.n] := 'too_late';
                v_txns[v_op.n] := v_row.txn;
            ELSIF v_op.kind = 'cancel' THEN
                DELETE FROM queen.log_timers t
                WHERE t.tenant_id = p_tenant AND t.queue = v_op.queue AND t.timer_key = v_op.key;
                v_statuses[v_op.n] := 'cancelled';
                v_txns[v_op.n] := v_row.txn;
            ELSE
                v_times[v_op.n] := v_now + v_op.delay * interval '1 microsecond';
                UPDATE queen.log_timers t SET
                    "partition" = p_partitions[v_op.n], deliver_at = v_times[v_op.n],
                    txn = p_txns[v_op.n], message_id = p_ids[v_op.n],
                    payload = p_payloads[v_op.n], payload_zstd = p_zstd[v_op.n],
                    encrypted = p_encrypted[v_op.n], producer_sub = nullif(p_producer, ''),
                    attempts = 0, last_error = NULL, claimed_until = NULL, claim_token = NULL,
                    updated_at = v_now
                WHERE t.tenant_id = p_tenant AND t.queue = v_op.queue AND t.timer_key = v_op.key;
                v_statuses[v_op.n] := 'rescheduled';
                v_txns[v_op.n] := p_txns[v_op.n];
            END IF;
            EXIT;
        END LOOP;
    END LOOP;

    IF array_position(v_statuses, NULL) IS NOT NULL THEN
        RAISE EXCEPTION 'QTIMER: an operation without a result' USING ERRCODE = 'XX000';
    END IF;
    v_now := queen._clock();
    RETURN QUERY
    SELECT r.status, r.txn, CASE WHEN r.at IS NOT NULL THEN p_ids[r.n] END, r.at,
           (extract(epoch FROM r.at - v_now) * 1000000)::bigint
    FROM unnest(v_statuses, v_txns, v_times) WITH ORDINALITY AS r (status, txn, at, n)
    ORDER BY r.n;
END $$;


--
-- Name: log_timers_claim_v1(bigint, bigint, integer, integer, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_claim_v1(p_shards bigint, p_lease_ms bigint, p_rows integer, p_per_tenant integer, p_bytes bigint DEFAULT 33554432) RETURNS TABLE(tenant_id uuid, queue text, timer_key text, partition text, claim_token uuid, txn text, message_id uuid, payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text, attempts integer, late_us bigint)
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
#variable_conflict use_column
DECLARE
    v_now    timestamptz := queen._clock();
    v_rows   integer := greatest(p_rows, 1);
    v_locked uuid[];
    v_share  integer;
    v_chosen tid[];
BEGIN
    -- A statement of its own, so that the next one sees what the last holder claimed. The limit
    -- spares the lock table, and the random order keeps it from starving a tenant.
    v_locked := ARRAY(
        SELECT d.tenant
        FROM (SELECT u.tenant FROM unnest(queen._due_tenants(p_shards, v_now)) AS u (tenant)
              ORDER BY random() LIMIT 200) d
        WHERE pg_try_advisory_xact_lock(778120026, uuid_hash(d.tenant)));
    IF cardinality(v_locked) = 0 THEN
        RETURN;
    END IF;
    -- Up to four equal shares, so that a tenant can use what the others leave.
    v_share := least(greatest(p_per_tenant, 1), v_rows, ceil(4.0 * v_rows / cardinality(v_locked)));
    v_chosen := ARRAY(
        SELECT r.tid
        FROM (SELECT c.tid, row_number() OVER turns AS n, sum(c.bytes) OVER turns - c.bytes AS before
              FROM unnest(v_locked) AS u (tenant),
                   queen._claimable_timers(u.tenant, p_shards, v_now, v_share) f,
                   unnest(f.o_rows, f.o_places, f.o_bytes) WITH ORDINALITY
                       AS c (tid, place, bytes, turn)
              WINDOW turns AS (ORDER BY c.turn, c.place ROWS UNBOUNDED PRECEDING)) r
        WHERE r.n <= v_rows AND r.before < greatest(p_bytes, 1));
    RETURN QUERY
    WITH taken AS (
        UPDATE queen.log_timers t SET
            claimed_until = v_now + greatest(p_lease_ms, 1) * interval '1 millisecond',
            claim_token = gen_random_uuid()
        -- IS TRUE keeps the planner from answering this from the index on visible_at.
        WHERE t.ctid = ANY (ARRAY(SELECT l.ctid FROM queen.log_timers l
                                  WHERE l.ctid = ANY (v_chosen) AND (l.visible_at <= v_now) IS TRUE
                                  FOR UPDATE SKIP LOCKED))
        RETURNING t.*)
    SELECT t.tenant_id, t.queue, t.timer_key, t."partition", t.claim_token, t.txn, t.message_id,
           t.payload, t.payload_zstd, t.encrypted, t.producer_sub, t.attempts,
           (extract(epoch FROM v_now - t.deliver_at) * 1000000)::bigint
    FROM taken t
    ORDER BY t.deliver_at, t.tenant_id, t.queue, t.timer_key;
END $$;


--
-- Name: log_timers_count_v1(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_count_v1(p_tenant uuid, p_queue text, p_prefix text) RETURNS bigint
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    AS $$
    SELECT count(*) FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key >= p_prefix
      AND t.timer_key <= p_prefix || repeat(chr(1114111), 64)
$$;


--
-- Name: log_timers_dlq_v1(uuid[], text[], text[], integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_dlq_v1(p_tenants uuid[], p_queues text[], p_keys text[], p_most integer) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
    v_ok  tid[];
    v_n   bigint;
BEGIN
    v_ok := ARRAY(
        SELECT DISTINCT t.ctid
        FROM unnest(p_tenants, p_queues, p_keys) AS k (tenant, queue, key),
             LATERAL (SELECT t.ctid FROM queen.log_timers t
                      WHERE t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
                        AND t.claim_token IS NULL AND t.attempts >= p_most
                      FOR UPDATE SKIP LOCKED) t);
    IF cardinality(v_ok) = 0 THEN
        RETURN 0;
    END IF;
    PERFORM queen._provision_queues(array_agg(t.tenant_id), array_agg(t.queue COLLATE "default"))
    FROM queen.log_timers t WHERE t.ctid = ANY (v_ok);
    WITH gone AS (
        DELETE FROM queen.log_timers t WHERE t.ctid = ANY (v_ok)
        RETURNING t.*)
    INSERT INTO queen.log_dlq
        (queue_id, partition_id, partition_name, timer_key, consumer_group, "offset", message_id,
         transaction_id, producer_sub, payload, encrypted, error, retry_count, created_at,
         failed_at)
    SELECT q.id, q.id, g."partition", g.timer_key, '__timer__', -1, g.message_id, g.txn,
           g.producer_sub, l.payload, l.encrypted, g.last_error, g.attempts, g.created_at, v_now
    FROM gone g
    CROSS JOIN LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = g.tenant_id
                          AND q.name = g.queue COLLATE "default" OFFSET 0) q
    CROSS JOIN LATERAL queen._timer_letter(g.payload, g.payload_zstd, g.encrypted) l;
    GET DIAGNOSTICS v_n = ROW_COUNT;
    IF v_n <> cardinality(v_ok) THEN
        RAISE EXCEPTION 'QVANISHED: a queue was deleted' USING ERRCODE = '40001';
    END IF;
    RETURN v_n;
END $$;


--
-- Name: log_timers_due_v1(bigint, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_due_v1(p_shards bigint, p_cap integer) RETURNS TABLE(next_us bigint, due bigint, capped boolean, late_us bigint)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_cap   bigint := greatest(p_cap, 1);
    v_first timestamptz;
    v_due   bigint;
BEGIN
    SELECT min(h.visible_at) INTO v_first
    FROM queen._timer_shards(p_shards) AS s (shard)
    CROSS JOIN LATERAL (SELECT t.visible_at FROM queen.log_timers t WHERE t.shard = s.shard
                        ORDER BY t.visible_at LIMIT 1) h;
    SELECT count(*) INTO v_due
    FROM (SELECT 1
          FROM queen._timer_shards(p_shards) AS s (shard)
          CROSS JOIN LATERAL (SELECT 1 FROM queen.log_timers t
                              WHERE t.shard = s.shard AND t.visible_at <= v_now
                              ORDER BY t.visible_at LIMIT v_cap + 1) h
          LIMIT v_cap + 1) w;
    RETURN QUERY
    SELECT (extract(epoch FROM v_first - v_now) * 1000000)::bigint, least(v_due, v_cap),
           v_due > v_cap,
           greatest((extract(epoch FROM v_now - v_first) * 1000000)::bigint, 0);
END $$;


--
-- Name: log_timers_fail_v1(uuid[], text[], text[], uuid[], bigint, text, boolean, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_fail_v1(p_tenants uuid[], p_queues text[], p_keys text[], p_tokens uuid[], p_backoff_ms bigint, p_error text, p_counted boolean, p_most integer) RETURNS TABLE(failed bigint, tenants uuid[], queues text[], keys text[], locked bigint)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_held   tid[] := queen._lock_timers(p_tenants, p_queues, p_keys, p_tokens);
    v_locked bigint;
BEGIN
    SELECT count((SELECT 1 FROM queen.log_timers t
                  WHERE t.claim_token = k.token
                    AND t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key))
    INTO v_locked
    FROM unnest(p_tenants, p_queues, p_keys, p_tokens, v_held) AS k (tenant, queue, key, token, tid)
    WHERE k.tid IS NULL;
    RETURN QUERY
    WITH given AS (
        UPDATE queen.log_timers t SET
            claim_token = NULL,
            claimed_until = CASE WHEN p_backoff_ms > 0
                                 THEN v_now + p_backoff_ms * interval '1 millisecond' END,
            attempts = t.attempts + p_counted::integer,
            last_error = CASE WHEN p_counted THEN p_error ELSE t.last_error END,
            updated_at = v_now
        WHERE t.ctid = ANY (v_held)
        RETURNING t.tenant_id, t.queue, t.timer_key, t.attempts)
    SELECT (SELECT count(*) FROM given),
           coalesce(array_agg(g.tenant_id), '{}'), coalesce(array_agg(g.queue), '{}'),
           coalesce(array_agg(g.timer_key), '{}'), v_locked
    FROM (SELECT * FROM given WHERE p_counted AND given.attempts >= p_most
          ORDER BY given.tenant_id, given.queue, given.timer_key) g;
END $$;


--
-- Name: log_timers_fire_v1(uuid[], text[], text[], integer[], bytea[], bytea[], integer[], text[], uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_fire_v1(p_tenants uuid[], p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[], p_blobs bytea[], p_row_segments integer[], p_row_keys text[], p_row_tokens uuid[]) RETURNS TABLE(status text, pid uuid, first_offset bigint)
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    v_n        integer := coalesce(cardinality(p_tenants), 0);
    v_rows     integer := coalesce(cardinality(p_row_segments), 0);
    v_held     tid[];      -- by row
    v_whole    boolean[];  -- by segment: all of its rows are held
BEGIN
    IF v_n <> ANY (ARRAY[
            coalesce(cardinality(p_queues), 0), coalesce(cardinality(p_partitions), 0),
            coalesce(cardinality(p_counts), 0), coalesce(cardinality(p_hashes), 0),
            coalesce(cardinality(p_blobs), 0)])
       OR v_rows <> ANY (ARRAY[coalesce(cardinality(p_row_keys), 0),
                               coalesce(cardinality(p_row_tokens), 0)]) THEN
        RAISE EXCEPTION 'QTIMER: arrays of different length' USING ERRCODE = '22023';
    END IF;
    PERFORM 1
    FROM unnest(p_tenants, p_queues, p_partitions) AS s (tenant, queue, part)
    WHERE s.tenant IS NULL OR coalesce(s.queue, '') = '' OR coalesce(s.part, '') = '';
    IF FOUND OR p_counts <> ARRAY(SELECT count(*)::integer FROM unnest(p_row_segments) r
                                  GROUP BY r ORDER BY r) THEN
        RAISE EXCEPTION 'QTIMER: a segment without a name, or with other rows than messages'
            USING ERRCODE = '22023';
    END IF;
    PERFORM 1 FROM unnest(p_tenants, p_queues, p_partitions) AS s (tenant, queue, part)
    GROUP BY s.tenant, s.queue COLLATE "C", s.part COLLATE "C"
    HAVING count(*) > 1;
    IF FOUND THEN
        RAISE EXCEPTION 'QTIMER: two segments of one partition' USING ERRCODE = '22023';
    END IF;
    PERFORM 1
    FROM unnest(p_row_segments, p_row_keys) AS r (seg, key)
    WHERE NOT coalesce(r.seg BETWEEN 1 AND v_n, false)
    UNION ALL
    SELECT 1
    FROM unnest(p_row_segments, p_row_keys) AS r (seg, key)
    GROUP BY p_tenants[r.seg], p_queues[r.seg] COLLATE "C", r.key COLLATE "C"
    HAVING count(*) > 1;
    IF FOUND THEN
        RAISE EXCEPTION 'QTIMER: a row without a segment, or in two' USING ERRCODE = '22023';
    END IF;
    IF v_n = 0 THEN
        RETURN;
    END IF;

    v_held := queen._lock_timers(ARRAY(SELECT p_tenants[s] FROM unnest(p_row_segments) s),
                                 ARRAY(SELECT p_queues[s] FROM unnest(p_row_segments) s),
                                 p_row_keys, p_row_tokens);
    v_whole := ARRAY(SELECT bool_and(r.tid IS NOT NULL)
                     FROM unnest(p_row_segments, v_held) AS r (seg, tid)
                     GROUP BY r.seg ORDER BY r.seg);
    UPDATE queen.log_timers t SET claim_token = NULL, claimed_until = NULL
    WHERE t.ctid = ANY (ARRAY(SELECT r.tid FROM unnest(p_row_segments, v_held) AS r (seg, tid)
                              WHERE NOT v_whole[r.seg]));
    DELETE FROM queen.log_timers t
    WHERE t.ctid = ANY (ARRAY(SELECT r.tid FROM unnest(p_row_segments, v_held) AS r (seg, tid)
                              WHERE v_whole[r.seg]));

    -- The append comes last, because pushes to these partitions wait from here to the commit.
    RETURN QUERY
    SELECT r.status, r.id, r.base_offset
    FROM (SELECT w.places[a.n] AS n, 'fired' AS status, a.partition_id AS id, a.base_offset
          FROM (SELECT array_agg(n) AS places, array_agg(p_tenants[n]) AS tenants,
                       array_agg(p_queues[n]) AS queues, array_agg(p_partitions[n]) AS partitions,
                       array_agg(p_hashes[n]) AS hashes, array_agg(p_blobs[n]) AS blobs,
                       array_agg(9223372036854775807) AS verified  -- timers are not deduplicated
                FROM unnest(array_positions(v_whole, true)) n) w,
               queen.log_append_v1(w.tenants, w.queues, w.partitions, w.hashes, w.blobs,
                                   p_lock_timeout => queen._fire_lock_timeout(),
                                   p_verified => w.verified) a
          UNION ALL
          SELECT unnest(array_positions(v_whole, false)), 'stale', NULL, NULL) r
    ORDER BY r.n;
END $$;


--
-- Name: log_timers_list_v1(uuid, text, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_list_v1(p_tenant uuid, p_queue text, p_after text, p_limit integer) RETURNS TABLE(timer_key text, partition text, deliver_at timestamp with time zone, txn text, message_id uuid, payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text, attempts integer, last_error text, claimed boolean, created_at timestamp with time zone, updated_at timestamp with time zone)
    LANGUAGE sql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, ''::bytea,
           t.payload_zstd, t.encrypted, t.producer_sub, t.attempts, t.last_error,
           t.claim_token IS NOT NULL AND t.claimed_until > queen._clock(),
           t.created_at, t.updated_at
    FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key > coalesce(p_after, '')
    ORDER BY t.timer_key
    LIMIT least(greatest(p_limit, 1), 1000) + 1
$$;


--
-- Name: log_timers_peek_v1(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_timers_peek_v1(p_tenant uuid, p_queue text, p_key text) RETURNS TABLE(timer_key text, partition text, deliver_at timestamp with time zone, txn text, message_id uuid, payload bytea, payload_zstd boolean, encrypted boolean, producer_sub text, attempts integer, last_error text, claimed boolean, created_at timestamp with time zone, updated_at timestamp with time zone)
    LANGUAGE sql
    AS $$
    SELECT t.timer_key, t."partition", t.deliver_at, t.txn, t.message_id, t.payload,
           t.payload_zstd, t.encrypted, t.producer_sub, t.attempts, t.last_error,
           t.claim_token IS NOT NULL AND t.claimed_until > queen._clock(),
           t.created_at, t.updated_at
    FROM queen.log_timers t
    WHERE t.tenant_id = p_tenant AND t.queue = p_queue AND t.timer_key = p_key
$$;


--
-- Name: log_transaction_v1(uuid, text[], text[], integer[], bytea[], bigint[], bytea[], uuid[], bigint[], bigint[], timestamp with time zone[], uuid[], text[], text[], bytea[], text[], text[], text[], uuid[], bigint[], uuid[], text[], uuid[], text[], bytea[], boolean[], timestamp with time zone[], boolean, boolean[], text[], text[], text[], text[], text[], bigint[], uuid[], bytea[], boolean[], boolean[], text, text[], jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_transaction_v1(p_tenant uuid, p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[], p_verified bigint[], p_blobs bytea[], p_vouch_pids uuid[], p_vouch_from bigint[], p_vouch_upto bigint[], p_vouch_at timestamp with time zone[], p_ack_pids uuid[], p_ack_groups text[], p_ack_workers text[], p_ack_hashes bytea[], p_ack_statuses text[], p_ack_errors text[], p_leases text[], p_letter_pids uuid[] DEFAULT '{}'::uuid[], p_letter_offsets bigint[] DEFAULT '{}'::bigint[], p_letter_ids uuid[] DEFAULT '{}'::uuid[], p_letter_txns text[] DEFAULT '{}'::text[], p_letter_traces uuid[] DEFAULT '{}'::uuid[], p_letter_producers text[] DEFAULT '{}'::text[], p_letter_payloads bytea[] DEFAULT '{}'::bytea[], p_letter_encrypted boolean[] DEFAULT '{}'::boolean[], p_letter_times timestamp with time zone[] DEFAULT '{}'::timestamp with time zone[], p_last boolean DEFAULT false, p_encrypted boolean[] DEFAULT NULL::boolean[], p_timer_kinds text[] DEFAULT '{}'::text[], p_timer_queues text[] DEFAULT '{}'::text[], p_timer_keys text[] DEFAULT '{}'::text[], p_timer_txns text[] DEFAULT '{}'::text[], p_timer_partitions text[] DEFAULT '{}'::text[], p_timer_delays bigint[] DEFAULT '{}'::bigint[], p_timer_ids uuid[] DEFAULT '{}'::uuid[], p_timer_payloads bytea[] DEFAULT '{}'::bytea[], p_timer_zstd boolean[] DEFAULT '{}'::boolean[], p_timer_encrypted boolean[] DEFAULT '{}'::boolean[], p_timer_producer text DEFAULT NULL::text, p_suspects text[] DEFAULT NULL::text[], p_positions jsonb DEFAULT NULL::jsonb) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    v_n       integer := coalesce(cardinality(p_ack_pids), 0);
    v_pushes  jsonb := '[]';
    v_acks    jsonb[] := '{}';
    v_timers  jsonb;
    v_leases  text[];
    v_workers text[];
    v_lost    text[];
    v_wrong   jsonb;
    v_wanted  jsonb := '[]';
    v_ack     record;
    v_letters record;
    v_answer  jsonb;
BEGIN
    IF coalesce(cardinality(p_ack_groups), 0) <> v_n OR coalesce(cardinality(p_ack_workers), 0) <> v_n
       OR coalesce(cardinality(p_ack_hashes), 0) <> v_n
       OR coalesce(cardinality(p_ack_statuses), 0) <> v_n
       OR coalesce(cardinality(p_ack_errors), 0) <> v_n
       OR cardinality(p_letter_pids) <> cardinality(p_letter_offsets) THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);

    IF cardinality(p_timer_kinds) > 0 THEN -- before all other locks (LK-1)
        SELECT jsonb_agg(jsonb_build_object(
                   'status', t.status, 'txn', t.txn, 'id', t.message_id,
                   'at', (extract(epoch FROM t.deliver_at) * 1000000)::bigint) ORDER BY t.n)
        INTO v_timers
        FROM queen.log_timers_apply_v1(
                 p_tenant, p_timer_kinds, p_timer_queues, p_timer_keys, p_timer_txns,
                 p_timer_partitions, p_timer_delays, p_timer_ids, p_timer_payloads, p_timer_zstd,
                 p_timer_encrypted, p_timer_producer)
             WITH ORDINALITY AS t (status, txn, message_id, deliver_at, left_us, n);
    END IF;

    IF p_positions IS NOT NULL THEN
        PERFORM queen._prepare_positions(p_tenant, p_positions, p_queues, p_partitions, p_letter_pids);
    END IF;

    IF cardinality(p_letter_pids) > 0 THEN
        IF cardinality(p_queues) > 0 THEN -- its keys come before the queues, so it comes first
            PERFORM queen._provision(array_fill(p_tenant, ARRAY[cardinality(p_queues)]),
                                     p_queues, p_partitions);
        END IF;
        PERFORM 1 FROM queen.queues q
        WHERE q.tenant_id = p_tenant
          AND q.id IN (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = ANY (p_letter_pids))
        ORDER BY q.tenant_id, q.name
        FOR KEY SHARE;
    END IF;

    IF cardinality(p_queues) > 0 THEN
        v_pushes := queen.log_push_multi_v1(
            p_queues, p_partitions, p_counts, p_hashes, p_verified, p_blobs,
            array_fill(p_tenant, ARRAY[cardinality(p_queues)]),
            p_vouch_pids, p_vouch_from, p_vouch_upto, p_vouch_at, p_encrypted, p_suspects);
        IF v_pushes @> '[{"status": "form"}]' THEN -- first: such a segment was not compared
            SELECT jsonb_agg(jsonb_build_object('s', p.n - 1, 'encrypted', p.result -> 'encrypted')
                             ORDER BY p.n)
            INTO v_wrong
            FROM jsonb_array_elements(v_pushes) WITH ORDINALITY AS p (result, n)
            WHERE p.result ->> 'status' = 'form';
            RAISE EXCEPTION 'QFORM: % segments are not as their queues want them',
                jsonb_array_length(v_wrong) USING ERRCODE = 'QFRM0', DETAIL = v_wrong::text;
        END IF;
        IF v_pushes @> '[{"status": "duplicate"}]' THEN
            SELECT jsonb_agg(jsonb_build_object('s', p.n - 1, 'i', d -> 'i', 'off', d -> 'off')
                             ORDER BY p.n, d -> 'i')
            INTO v_wrong
            FROM jsonb_array_elements(v_pushes) WITH ORDINALITY AS p (result, n)
            CROSS JOIN LATERAL jsonb_array_elements(p.result -> 'dups') d
            WHERE p.result ->> 'status' = 'duplicate';
            RAISE EXCEPTION 'QDUP: % pushed before', jsonb_array_length(v_wrong)
                USING ERRCODE = '23505', DETAIL = v_wrong::text;
        END IF;
    END IF;

    IF p_positions IS NOT NULL THEN
        PERFORM queen._lock_position_cursors(p_tenant, p_positions, p_ack_pids, p_ack_groups);
    END IF;

    -- All cursors in order; the locks of the acks below find them held. A partition of another
    -- tenant is not touched. One look-up each, here and below: a join would read whole tables for
    -- as long as it was planned while they were small.
    FOR v_ack IN
        SELECT DISTINCT a.pid, a.grp FROM unnest(p_ack_pids, p_ack_groups) AS a (pid, grp)
        ORDER BY 1, 2
    LOOP
        PERFORM 1 FROM queen.log_consumers c
        WHERE c.partition_id = v_ack.pid AND c.consumer_group = v_ack.grp
          AND p_tenant = (SELECT q.tenant_id FROM queen.queues q
                          WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p
                                        WHERE p.id = v_ack.pid))
        FOR UPDATE OF c;
    END LOOP;

    v_leases := array_remove(array_remove(p_ack_workers, ''), NULL) || p_leases;
    SELECT array_agg(CASE WHEN a.worker <> '' THEN a.worker
                          WHEN cardinality(v_leases) > 0 THEN c.worker_id END ORDER BY a.n),
           jsonb_agg(jsonb_build_object('n', a.n - 1, 'error', 'invalid or expired lease')
                     ORDER BY a.n)
               FILTER (WHERE coalesce(a.worker, '') = '' AND cardinality(v_leases) > 0
                       AND c.partition_id IS NOT NULL
                       AND NOT coalesce(c.worker_id = ANY (v_leases)
                                        AND c.lease_expires_at > queen._clock(), false))
    INTO v_workers, v_wrong
    FROM unnest(p_ack_pids, p_ack_groups, p_ack_workers) WITH ORDINALITY AS a (pid, grp, worker, n)
    LEFT JOIN LATERAL (SELECT k.partition_id, k.worker_id, k.lease_expires_at
                       FROM queen.log_consumers k
                       WHERE k.partition_id = a.pid AND k.consumer_group = a.grp
                       OFFSET 0) c ON true;
    IF v_wrong IS NOT NULL THEN
        RAISE EXCEPTION 'QTXN: % acks refused', jsonb_array_length(v_wrong)
            USING ERRCODE = 'QTXN0', DETAIL = v_wrong::text;
    END IF;

    -- A required lease is mostly that of an ack. One that is not is looked for; its cursor is not
    -- locked: a lease may run out at any moment anyhow.
    v_lost := ARRAY(
        SELECT unnest(p_leases)
        EXCEPT SELECT c.worker_id
        FROM unnest(p_ack_pids, p_ack_groups) AS a (pid, grp)
        CROSS JOIN LATERAL (SELECT k.worker_id
                            FROM queen.log_consumers k
                            WHERE k.partition_id = a.pid AND k.consumer_group = a.grp
                              AND k.lease_expires_at > queen._clock()
                            OFFSET 0) c);
    IF cardinality(v_lost) > 0 THEN
        v_lost := queen._lost_leases(p_tenant, v_lost);
        IF cardinality(v_lost) > 0 THEN
            RAISE EXCEPTION 'QTXN: % required leases are not live', cardinality(v_lost)
                USING ERRCODE = 'QTXN0', DETAIL = (
                    SELECT jsonb_agg(jsonb_build_object('lease', l)) FROM unnest(v_lost) l)::text;
        END IF;
    END IF;

    FOR v_ack IN
        SELECT a.pid, a.grp, coalesce(a.worker, '') AS worker,
               array_agg(a.n::integer - 1 ORDER BY a.n) AS items,
               array_agg(a.hash ORDER BY a.n) AS hashes,
               array_agg(a.status ORDER BY a.n) AS statuses,
               array_agg(coalesce(a.error, '') ORDER BY a.n) AS errors
        FROM unnest(p_ack_pids, p_ack_groups, v_workers, p_ack_hashes, p_ack_statuses,
                    p_ack_errors)
             WITH ORDINALITY AS a (pid, grp, worker, hash, status, error, n)
        GROUP BY 1, 2, 3
        ORDER BY 1, 2, 3
    LOOP
        SELECT coalesce(array_agg(l.pos), '{}') AS offsets, array_agg(l.id) AS ids,
               array_agg(l.txn) AS txns, array_agg(l.trace) AS traces,
               array_agg(l.producer) AS producers, array_agg(l.payload) AS payloads,
               array_agg(l.encrypted) AS encrypted, array_agg(l.at) AS times
        INTO v_letters
        FROM unnest(p_letter_pids, p_letter_offsets, p_letter_ids, p_letter_txns, p_letter_traces,
                    p_letter_producers, p_letter_payloads, p_letter_encrypted, p_letter_times)
             AS l (pid, pos, id, txn, trace, producer, payload, encrypted, at)
        WHERE l.pid = v_ack.pid;
        v_answer := queen.log_ack_by_hash_v1(
            v_ack.pid, v_ack.grp, v_ack.worker, v_ack.hashes, v_ack.statuses, p_tenant,
            v_ack.errors, v_letters.offsets, v_letters.ids, v_letters.txns, v_letters.traces,
            v_letters.producers, v_letters.payloads, v_letters.encrypted, v_letters.times, p_last);
        SELECT jsonb_agg(jsonb_build_object('n', i.n, 'error', e.error) ORDER BY i.n)
        INTO v_wrong
        FROM unnest(v_ack.items, v_ack.hashes, v_ack.statuses) WITH ORDINALITY
             AS i (n, hash, status, place)
        CROSS JOIN LATERAL (SELECT CASE
            WHEN NOT (v_answer -> 'ok')::boolean THEN v_answer ->> 'error'
            -- Somebody else settled it: what goes with this ack must not happen a second time.
            WHEN v_answer ? 'repeated' THEN 'invalid or expired lease'
            WHEN v_answer -> 'unresolvedHashes' ? encode(i.hash, 'hex') THEN 'unresolved'
            WHEN v_answer -> 'staleHashes' ? encode(i.hash, 'hex') THEN 'stale'
            WHEN i.status <> 'completed'
                 AND v_answer -> 'noopHashes' ? encode(i.hash, 'hex') THEN 'noop'
            WHEN v_answer -> 'rejectedItems' @> to_jsonb(i.place - 1) THEN 'dlq'
            END AS error) e
        WHERE e.error IS NOT NULL;
        IF v_wrong IS NOT NULL THEN
            RAISE EXCEPTION 'QTXN: % acks refused', jsonb_array_length(v_wrong)
                USING ERRCODE = 'QTXN0', DETAIL = v_wrong::text;
        END IF;
        IF v_answer -> 'letters' <> 'null' THEN
            v_wanted := v_wanted || jsonb_build_object('partitionId', v_ack.pid,
                                                       'offsets', v_answer -> 'letters');
        END IF;
        v_acks := v_acks || jsonb_build_object(
            'partitionId', v_ack.pid, 'group', v_ack.grp, 'queue', v_answer -> 'queue',
            'partition', v_answer -> 'partition', 'leaseReleased', v_answer -> 'leaseReleased',
            'freed', v_answer -> 'freed', 'covered', v_answer -> 'covered',
            'dropped', v_answer -> 'dropped', 'items', to_jsonb(v_ack.items),
            'filed', queen._pick(v_ack.items, v_answer -> 'filedItems'),
            'droppedItems', queen._pick(v_ack.items, v_answer -> 'droppedItems'),
            'redeliveredItems', queen._pick(v_ack.items, v_answer -> 'redeliveredItems'));
    END LOOP;
    IF v_wanted <> '[]' THEN
        RAISE EXCEPTION 'QDLQ: % acks want dead letters', jsonb_array_length(v_wanted)
            USING ERRCODE = 'QDLQ0', DETAIL = v_wanted::text;
    END IF;
    RETURN jsonb_build_object('pushes', v_pushes, 'acks', to_jsonb(v_acks))
        || CASE WHEN p_positions IS NULL THEN '{}'
                ELSE jsonb_build_object('moved', queen._apply_positions(p_tenant, p_positions)) END
        || CASE WHEN v_timers IS NULL THEN '{}'
                ELSE jsonb_build_object(
                    'timers', v_timers,
                    'now', (extract(epoch FROM queen._clock()) * 1000000)::bigint) END;
END $$;


--
-- Name: log_txns_purge_step_v1(uuid, timestamp with time zone, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_txns_purge_step_v1(p_pid uuid, p_cutoff timestamp with time zone, p_max_rows integer) RETURNS TABLE(deleted bigint, new_txns_start bigint, done boolean)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
DECLARE
    v_part record;
    v_walk record;
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR NO KEY UPDATE;
    SELECT p.txns_start, p.log_start, p.oldest_txn_at INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN QUERY SELECT 0::bigint, 0::bigint, true;
        RETURN;
    END IF;
    SELECT count(*) FILTER (WHERE w.goes) AS rows,
           max(w.end_offset) FILTER (WHERE w.goes) + 1 AS start,
           min(w.created_at) FILTER (WHERE NOT w.goes) AS oldest,
           coalesce(bool_or(w.may AND NOT w.goes), false) AS more
    INTO v_walk
    FROM (SELECT u.*, u.may AND u.n <= greatest(p_max_rows, 1) AS goes
          FROM (SELECT s.end_offset, s.created_at, row_number() OVER f AS n,
                       bool_and(s.created_at < p_cutoff
                                AND s.end_offset < v_part.log_start) OVER f AS may
                FROM (SELECT t.base_offset, t.end_offset, t.created_at
                      FROM queen.log_txns t
                      WHERE t.partition_id = p_pid AND t.base_offset >= v_part.txns_start
                      ORDER BY t.base_offset
                      LIMIT greatest(p_max_rows, 1)::bigint + 1) s
                WINDOW f AS (ORDER BY s.base_offset)) u) w;
    IF v_walk.rows > 0 THEN
        DELETE FROM queen.log_txns t
        WHERE t.partition_id = p_pid AND t.base_offset >= v_part.txns_start
          AND t.base_offset < v_walk.start;
        UPDATE queen.log_partitions p SET
            txns_start = v_walk.start, oldest_txn_at = v_walk.oldest
        WHERE p.id = p_pid;
    ELSIF v_walk.oldest IS DISTINCT FROM v_part.oldest_txn_at THEN
        UPDATE queen.log_partitions p SET oldest_txn_at = v_walk.oldest WHERE p.id = p_pid;
    END IF;
    RETURN QUERY SELECT v_walk.rows, coalesce(v_walk.start, v_part.txns_start), NOT v_walk.more;
END $$;


--
-- Name: log_unnest_hashes(bytea); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_unnest_hashes(p_hashes bytea) RETURNS TABLE(idx integer, h bytea)
    LANGUAGE sql IMMUTABLE ROWS 100 PARALLEL SAFE
    AS $$
    SELECT i, substring(p_hashes FROM i * 16 + 1 FOR 16)
    FROM generate_series(0, octet_length(p_hashes) / 16 - 1) AS i
$$;


--
-- Name: log_watermark_walk_step_v1(uuid, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_watermark_walk_step_v1(p_after uuid, p_max_rows integer DEFAULT 5000) RETURNS TABLE(scanned bigint, repaired bigint, last_id uuid, done boolean)
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
    c_repairs CONSTANT integer := 200;
    v_limit   integer := least(greatest(p_max_rows, 1), 5000);
    v_page    record;
    v_wrong   uuid[];
BEGIN
    SELECT count(*) AS rows, (array_agg(w.id ORDER BY w.ord DESC))[1] AS last,
           array_agg(w.id ORDER BY w.ord) FILTER (WHERE w.live IS DISTINCT FROM w.oldest_live_at
                                               OR w.txn IS DISTINCT FROM w.oldest_txn_at) AS wrong
    INTO v_page
    FROM (SELECT p.id, p.oldest_live_at, p.oldest_txn_at, row_number() OVER (ORDER BY p.id) AS ord,
                 (SELECT s.created_at FROM queen.log_segments s
                  WHERE s.partition_id = p.id AND s.base_offset >= p.log_start
                  ORDER BY s.base_offset LIMIT 1) AS live,
                 (SELECT t.created_at FROM queen.log_txns t
                  WHERE t.partition_id = p.id AND t.base_offset >= p.txns_start
                  ORDER BY t.base_offset LIMIT 1) AS txn
          FROM (SELECT l.id, l.log_start, l.txns_start, l.oldest_live_at, l.oldest_txn_at
                FROM queen.log_partitions l
                WHERE l.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                ORDER BY l.id LIMIT v_limit) p) w;
    v_wrong := coalesce(v_page.wrong, '{}');
    IF cardinality(v_wrong) > c_repairs THEN
        v_wrong := v_wrong[1:c_repairs];
        v_page.last := v_wrong[c_repairs];
    END IF;
    IF cardinality(v_wrong) > 0 THEN
        PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
        PERFORM 1 FROM queen.log_partitions p
        WHERE p.id = ANY (v_wrong) ORDER BY p.id FOR NO KEY UPDATE;
        UPDATE queen.log_partitions p SET
            (oldest_live_at, oldest_txn_at) = (
                SELECT (SELECT s.created_at FROM queen.log_segments s
                        WHERE s.partition_id = p.id AND s.base_offset >= p.log_start
                        ORDER BY s.base_offset LIMIT 1),
                       (SELECT t.created_at FROM queen.log_txns t
                        WHERE t.partition_id = p.id AND t.base_offset >= p.txns_start
                        ORDER BY t.base_offset LIMIT 1))
        WHERE p.id = ANY (v_wrong);
    END IF;
    RETURN QUERY SELECT v_page.rows, cardinality(v_wrong)::bigint, v_page.last,
                        v_page.rows < v_limit AND cardinality(v_wrong) < c_repairs;
END $$;


--
-- Name: log_window_hashes_v1(uuid, bigint, boolean, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_window_hashes_v1(p_pid uuid, p_edge bigint, p_downwards boolean, p_bytes bigint) RETURNS TABLE(base_offset bigint, end_offset bigint, created_at timestamp with time zone, hashes bytea)
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_start timestamptz;
    v_left  bigint := p_bytes;
BEGIN
    SELECT queen._clock() - make_interval(secs => q.dedup_window_seconds) INTO v_start
    FROM queen.log_partitions p,
         LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id LIMIT 1) q
    WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    IF p_downwards THEN
        FOR base_offset, end_offset, created_at, hashes IN
            SELECT t.base_offset, t.end_offset, t.created_at, t.hashes FROM queen.log_txns t
            WHERE t.partition_id = p_pid AND t.base_offset <= p_edge
            ORDER BY t.base_offset DESC
        LOOP
            EXIT WHEN v_left <= 0 OR created_at < v_start;
            RETURN NEXT;
            v_left := v_left - CASE WHEN end_offset < p_edge THEN octet_length(hashes) ELSE 0 END;
        END LOOP;
    ELSE
        FOR base_offset, end_offset, created_at, hashes IN
            SELECT t.base_offset, t.end_offset, t.created_at, t.hashes FROM queen.log_txns t
            WHERE t.partition_id = p_pid
              AND t.base_offset >= coalesce((SELECT e.base_offset FROM queen.log_txns e
                                             WHERE e.partition_id = p_pid
                                               AND e.base_offset <= p_edge
                                             ORDER BY e.base_offset DESC LIMIT 1), p_edge)
            ORDER BY t.base_offset
        LOOP
            EXIT WHEN v_left <= 0;
            RETURN NEXT;
            v_left := v_left - CASE WHEN base_offset > p_edge THEN octet_length(hashes) ELSE 0 END;
        END LOOP;
    END IF;
END $$;


--
-- Name: purge_dlq_v1(uuid, text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.purge_dlq_v1(p_tenant uuid, p_queue text, p_group text DEFAULT NULL::text) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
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


--
-- Name: queue_detail_v1(uuid, text, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.queue_detail_v1(p_tenant uuid, p_name text, p_after text DEFAULT NULL::text, p_limit integer DEFAULT 10000) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_queue queen.queues;
    v_qids  uuid[];
    v_is    record;
BEGIN
    SELECT * INTO v_queue FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    v_qids := ARRAY[v_queue.id];
    WITH figures AS MATERIALIZED (SELECT * FROM queen._queue_figures(v_qids, v_now)),
    page AS (
        SELECT f.*, row_number() OVER (ORDER BY f.name) AS place
        FROM (SELECT * FROM figures WHERE p_after IS NULL OR figures.name > p_after
              ORDER BY figures.name LIMIT p_limit + 1) f),
    listed AS (
        SELECT f.name, f.place, queen._message_stats(f.total, f.backlog, f.processing, f.dead,
                                                    f.dead_kept, f.dropped) AS stats,
               jsonb_build_object(
                   'id', f.pid, 'name', f.name, 'createdAt', queen._iso_ms(f.created_at),
                   'oldestMessage', queen._iso_ms(o.created_at),
                   'newestMessage', CASE WHEN f.segments > 0 THEN queen._iso_ms(f.newest_at) END,
                   'lastActivity', queen._iso_ms(f.last_write_at), 'retainedBytes', f.bytes,
                   'cursor', jsonb_build_object('totalConsumed', f.consumed,
                                                'batchesConsumed', 0)) AS part
        FROM page f
        LEFT JOIN LATERAL (
            SELECT s.created_at FROM queen.log_segments s
            WHERE s.partition_id = f.pid AND s.base_offset = f.log_start OFFSET 0) o ON true
        WHERE f.place <= p_limit)
    SELECT t.*, l.*, (SELECT count(*) FROM page) AS rows
    INTO v_is
    FROM (SELECT count(*) AS partitions, sum(f.total) AS total, sum(f.backlog) AS backlog,
                 sum(f.processing) AS processing, sum(f.dead) AS dead,
                 sum(f.dead_kept) AS dead_kept, sum(f.dropped) AS dropped,
                 coalesce(sum(f.segments), 0) AS segments,
                 coalesce(sum(f.bytes), 0) AS bytes
          FROM figures f) t
    CROSS JOIN (SELECT coalesce(jsonb_agg(
                           d.part || jsonb_build_object('stats', d.stats, 'messages', d.stats)
                           ORDER BY d.place), '[]') AS parts,
                       max(d.name) FILTER (WHERE d.place = p_limit) AS last
                FROM listed d) l;
    RETURN jsonb_build_object(
        'id', v_queue.id, 'name', v_queue.name, 'namespace', coalesce(v_queue.namespace, ''),
        'task', coalesce(v_queue.task, ''), 'createdAt', queen._iso_ms(v_queue.created_at),
        'partitions', v_is.parts, 'partitionCount', v_is.partitions,
        'next', queen._page_end(v_is.rows, p_limit, v_is.last),
        'totals', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                       v_is.dead_kept, v_is.dropped),
        'retainedBytes', v_is.bytes,
        'segments', jsonb_build_object('segments', v_is.segments,
                                       'messages', coalesce(v_is.total, 0)),
        'unsetOptions', array_remove(ARRAY[CASE WHEN v_queue.retry_delay IS NULL THEN 'retryDelay' END,
                                           CASE WHEN v_queue.ttl IS NULL THEN 'ttl' END], NULL),
        'options', queen._options_of(v_queue) - 'namespace' - 'task');
END $$;


--
-- Name: queue_sizes_v1(uuid, text, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.queue_sizes_v1(p_tenant uuid, p_name text, p_after text DEFAULT NULL::text, p_limit integer DEFAULT 10000) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_qid uuid;
    v_all record;
    v_is  record;
BEGIN
    SELECT q.id INTO v_qid FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    SELECT count(*) AS partitions, coalesce(sum(p.stored_bytes), 0) AS bytes INTO v_all
    FROM queen.log_partitions p WHERE p.queue_id = v_qid;
    SELECT coalesce(jsonb_object_agg(d.name, d.stored_bytes) FILTER (WHERE d.place <= p_limit),
                    '{}') AS sizes,
           count(*) AS rows, max(d.name) FILTER (WHERE d.place = p_limit) AS last
    INTO v_is
    FROM (SELECT p.name, p.stored_bytes, row_number() OVER (ORDER BY p.name) AS place
          FROM queen.log_partitions p
          WHERE p.queue_id = v_qid AND (p_after IS NULL OR p.name > p_after)
          ORDER BY p.name LIMIT p_limit + 1) d;
    RETURN jsonb_build_object(
        'queue', p_name, 'partitions', v_is.sizes, 'partitionCount', v_all.partitions,
        'retainedBytes', v_all.bytes, 'next', queen._page_end(v_is.rows, p_limit, v_is.last));
END $$;


--
-- Name: queues_encrypted_v1(uuid, text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.queues_encrypted_v1(p_tenant uuid, p_queues text[]) RETURNS TABLE(encrypted boolean)
    LANGUAGE sql STABLE ROWS 10
    AS $$
    SELECT coalesce(q.encryption_enabled, false)
    FROM unnest(p_queues) WITH ORDINALITY AS n (name, at)
    LEFT JOIN queen.queues q ON q.tenant_id = p_tenant AND q.name = n.name
    ORDER BY n.at
$$;


--
-- Name: read_switches_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.read_switches_v1(OUT maintenance boolean, OUT pop_maintenance boolean, OUT timers_schedule boolean, OUT timers_fire boolean) RETURNS record
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(bool_or(s.value -> 'enabled' = 'true') FILTER (WHERE s.key = 'maintenance_mode'),
                    false),
           coalesce(bool_or(s.value -> 'enabled' = 'true')
                        FILTER (WHERE s.key = 'pop_maintenance_mode'), false),
           coalesce(bool_and(s.value -> 'enabled' <> 'false')
                        FILTER (WHERE s.key = 'timers_schedule_enabled'), true),
           coalesce(bool_and(s.value -> 'enabled' <> 'false')
                        FILTER (WHERE s.key = 'timers_fire_enabled'), true)
    FROM queen.system_state s
    WHERE s.key IN ('maintenance_mode', 'pop_maintenance_mode', 'timers_schedule_enabled',
                    'timers_fire_enabled')
$$;


--
-- Name: refresh_stats_step_v1(uuid, integer, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.refresh_stats_step_v1(p_after uuid, p_limit integer, p_force boolean DEFAULT true, OUT queues bigint, OUT partitions bigint, OUT written bigint, OUT next uuid) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    v_now  timestamptz := queen._clock();
    v_page uuid[] := ARRAY(SELECT q.id FROM queen.queues q
                           WHERE q.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                           ORDER BY q.id LIMIT p_limit + 1);
    v_last uuid := v_page[least(cardinality(v_page), p_limit)];
    v_qids uuid[];
    v_large record;
    v_changed uuid[];
    v_fingerprints bigint[];
    v_rows bigint;
BEGIN
    -- A large queue is a page of its own. It gets no fingerprint, which would read it twice more.
    SELECT s.queue_id AS id, s.partitions,
           p_force OR v_now NOT BETWEEN s.as_of AND s.as_of + queen._recount_interval(s.partitions) AS due
    INTO v_large
    FROM queen.queue_stats s WHERE s.as_of IS NOT NULL AND s.queue_id BETWEEN v_page[1] AND v_last
    ORDER BY s.queue_id LIMIT 1;
    IF FOUND THEN
        v_last := v_page[greatest(array_position(v_page, v_large.id) - 1, 1)];
    END IF;
    next := nullif(v_last, v_page[cardinality(v_page)]);
    queues := 0;
    partitions := 0;
    written := 0;
    IF v_large.id IS DISTINCT FROM v_page[1] THEN
        SELECT count(*) FILTER (WHERE f.same),
               coalesce(sum(f.partitions) FILTER (WHERE f.same), 0),
               array_agg(f.queue_id) FILTER (WHERE NOT f.same),
               array_agg(f.fingerprint) FILTER (WHERE NOT f.same)
        INTO queues, partitions, v_changed, v_fingerprints
        FROM (SELECT queue_id, n.fingerprint, o.partitions, (n.fingerprint = o.fingerprint) IS TRUE AS same
              FROM queen._queue_fingerprints(v_page[1], v_last, v_now) n
              FULL JOIN (SELECT * FROM queen.queue_stats s  -- a full join is never a nested loop
                         WHERE s.queue_id BETWEEN v_page[1] AND v_last) o USING (queue_id)) f;
    ELSIF v_large.due THEN
        v_changed := ARRAY[v_large.id];
    ELSIF NOT v_large.due THEN
        queues := 1;
        partitions := v_large.partitions;
    END IF;
    v_qids := ARRAY(SELECT q.id FROM queen.queues q WHERE q.id = ANY (v_changed)
                    ORDER BY q.id FOR KEY SHARE SKIP LOCKED);
    queues := queues + cardinality(v_qids);
    IF cardinality(v_qids) = 0 THEN
        RETURN;
    END IF;
    PERFORM 1 FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids)
    ORDER BY s.queue_id FOR NO KEY UPDATE;

    WITH figures AS (
        SELECT f.queue_id, count(*) AS partitions, sum(f.segments)::bigint AS segments,
               sum(f.bytes)::bigint AS bytes, sum(f.total)::bigint AS total,
               sum(f.backlog)::bigint AS backlog, sum(f.processing)::bigint AS processing,
               sum(f.dead)::bigint AS dead, sum(f.dead_kept)::bigint AS dead_kept,
               sum(f.dropped)::bigint AS dropped,
               count(*) FILTER (WHERE f.backlog > 0) AS behind,
               min(f.backlog) FILTER (WHERE f.backlog > 0) AS lag_min,
               max(f.backlog) AS lag_max,
               percentile_disc(0.5) WITHIN GROUP (ORDER BY f.backlog)
                   FILTER (WHERE f.backlog > 0) AS lag_median,
               min(f.waits) AS waits_oldest, max(f.waits) AS waits_newest,
               to_timestamp(avg(extract(epoch FROM f.waits))) AS waits_mean,
               percentile_disc(0.5) WITHIN GROUP (ORDER BY f.waits) AS waits_median,
               sum(f.last_offset + 1)::bigint AS pushed, sum(f.consumed)::bigint AS consumed
        FROM (SELECT w.*, CASE WHEN w.backlog > 0 THEN (
                         SELECT s.created_at FROM queen.log_segments s
                         WHERE s.partition_id = w.pid AND s.base_offset <= w.done + 1
                         ORDER BY s.base_offset DESC LIMIT 1) END AS waits
              FROM queen._queue_figures(v_qids, v_now) w
              OFFSET 0) f  -- else each aggregate looks the time up again
        GROUP BY f.queue_id),
    now_is AS (
        SELECT q.id AS queue_id, q.created_at, coalesce(f.partitions, 0) AS partitions,
               coalesce(f.segments, 0) AS segments, coalesce(f.bytes, 0) AS bytes,
               coalesce(f.total, 0) AS total, coalesce(f.backlog, 0) AS backlog,
               coalesce(f.processing, 0) AS processing, coalesce(f.dead, 0) AS dead,
               coalesce(f.dead_kept, 0) AS dead_kept, coalesce(f.behind, 0) AS behind, f.lag_min,
               CASE WHEN f.behind > 0 THEN f.lag_max END AS lag_max, f.lag_median, f.waits_oldest,
               f.waits_newest, f.waits_mean, f.waits_median, coalesce(f.pushed, 0) AS pushed,
               coalesce(f.consumed, 0) AS consumed, coalesce(f.dropped, 0) AS dropped
        FROM queen.queues q
        LEFT JOIN figures f ON f.queue_id = q.id
        WHERE q.id = ANY (v_qids)),
    stored AS (
        INSERT INTO queen.queue_stats AS s
        SELECT n.queue_id, n.partitions, n.segments, n.bytes, n.total, n.backlog, n.processing,
               n.dead, n.dead_kept, n.behind, n.lag_min, n.lag_max, n.lag_median, n.waits_oldest,
               n.waits_newest, n.waits_mean, n.waits_median, n.pushed, n.consumed,
               CASE WHEN c.moved THEN v_now ELSE o.counted_at END,
               CASE WHEN c.born THEN ARRAY['epoch'::timestamptz]
                    WHEN o.queue_id IS NULL THEN '{}'
                    WHEN c.sampled THEN (o.counted_at || o.sampled_at)[:16]
                    ELSE o.sampled_at END,
               CASE WHEN c.born THEN ARRAY[0::bigint]
                    WHEN o.queue_id IS NULL THEN '{}'
                    WHEN c.sampled THEN (o.pushed || o.sampled_pushed)[:16]
                    ELSE o.sampled_pushed END,
               CASE WHEN c.born THEN ARRAY[0::bigint]
                    WHEN o.queue_id IS NULL THEN '{}'
                    WHEN c.sampled THEN (o.consumed || o.sampled_consumed)[:16]
                    ELSE o.sampled_consumed END,
               o.fingerprint, n.dropped
        FROM now_is n
        LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats o
                           WHERE o.queue_id = n.queue_id OFFSET 0) o ON true
        CROSS JOIN LATERAL (
            SELECT m.moved,
                   o.queue_id IS NULL AND n.created_at > v_now - interval '5 minutes' AS born,
                   m.moved AND coalesce(o.sampled_at[1] <= v_now - interval '45 seconds', true)
                       AS sampled
            FROM (SELECT (o.pushed, o.consumed) IS DISTINCT FROM (n.pushed, n.consumed)
                         OR o.as_of IS NOT NULL AS moved) m) c
        WHERE o.queue_id IS NULL
           OR (o.partitions, o.segments, o.bytes, o.total, o.backlog, o.processing, o.dead,
               o.dead_kept, o.behind, o.lag_min, o.lag_max, o.lag_median, o.waits_oldest,
               o.waits_newest, o.waits_mean, o.waits_median, o.pushed, o.consumed, o.dropped)
              IS DISTINCT FROM
              (n.partitions, n.segments, n.bytes, n.total, n.backlog, n.processing, n.dead,
               n.dead_kept, n.behind, n.lag_min, n.lag_max, n.lag_median, n.waits_oldest,
               n.waits_newest, n.waits_mean, n.waits_median, n.pushed, n.consumed, n.dropped)
           OR o.as_of IS NOT NULL
        ORDER BY n.queue_id
        ON CONFLICT (queue_id) DO UPDATE SET
            partitions = excluded.partitions, segments = excluded.segments,
            bytes = excluded.bytes, total = excluded.total, backlog = excluded.backlog,
            processing = excluded.processing, dead = excluded.dead, dropped = excluded.dropped,
            dead_kept = excluded.dead_kept, behind = excluded.behind, lag_min = excluded.lag_min,
            lag_max = excluded.lag_max, lag_median = excluded.lag_median,
            waits_oldest = excluded.waits_oldest, waits_newest = excluded.waits_newest,
            waits_mean = excluded.waits_mean, waits_median = excluded.waits_median,
            pushed = excluded.pushed, consumed = excluded.consumed,
            counted_at = excluded.counted_at, sampled_at = excluded.sampled_at,
            sampled_pushed = excluded.sampled_pushed,
            sampled_consumed = excluded.sampled_consumed
        RETURNING 1)
    SELECT (SELECT coalesce(sum(n.partitions), 0) FROM now_is n),
           (SELECT count(*) FROM stored)
    INTO v_rows, written;
    partitions := partitions + v_rows;

    -- Most groups have a cursor in every partition of their queue, and one walk over the cursors has
    -- all of them. The others, and registered ones without any, are asked about one by one.
    WITH seen AS MATERIALIZED (
        SELECT p.queue_id, c.consumer_group, count(*) AS partitions,
               sum(d.backlog)::bigint AS backlog, min(d.waits) AS waits_oldest
        FROM unnest(v_qids) AS u (qid)
        CROSS JOIN LATERAL (
            SELECT * FROM queen.log_partitions l WHERE l.queue_id = u.qid OFFSET 0) p
        CROSS JOIN LATERAL (
            SELECT l.consumer_group, greatest(l.committed, p.log_start - 1) AS done
            FROM queen.log_consumers l WHERE l.partition_id = p.id OFFSET 0) c
        CROSS JOIN LATERAL (
            SELECT greatest(p.last_offset - c.done, 0) AS backlog,
                   CASE WHEN p.last_offset > c.done THEN (
                       SELECT s.created_at FROM queen.log_segments s
                       WHERE s.partition_id = p.id AND s.base_offset <= c.done + 1
                       ORDER BY s.base_offset DESC LIMIT 1) END AS waits) d
        GROUP BY p.queue_id, c.consumer_group),
    whole AS (
        SELECT w.queue_id, w.consumer_group, w.backlog, w.waits_oldest
        FROM seen w, LATERAL (SELECT q.partitions FROM queen.queue_stats q
                              WHERE q.queue_id = w.queue_id OFFSET 0) q
        WHERE w.partitions = q.partitions),
    rest AS (
        SELECT w.queue_id, w.consumer_group FROM seen w
        UNION
        SELECT m.queue_id, m.consumer_group
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = ANY (v_qids)
          AND m.consumer_group <> '__QUEUE_MODE__'
        EXCEPT
        SELECT w.queue_id, w.consumer_group FROM whole w),
    now_is AS (
        SELECT * FROM whole
        UNION ALL
        SELECT g.queue_id, g.consumer_group, coalesce(sum(f.backlog), 0)::bigint,
               min(CASE WHEN f.backlog > 0 THEN (
                   SELECT s.created_at FROM queen.log_segments s
                   WHERE s.partition_id = f.pid AND s.base_offset <= f.done + 1
                   ORDER BY s.base_offset DESC LIMIT 1) END)
        FROM rest g
        LEFT JOIN LATERAL queen._group_figures(g.queue_id, g.consumer_group, v_now) f ON true
        GROUP BY g.queue_id, g.consumer_group),
    gone AS (
        DELETE FROM queen.group_stats o
        WHERE o.queue_id = ANY (v_qids)
          AND NOT EXISTS (SELECT 1 FROM now_is n
                          WHERE n.queue_id = o.queue_id AND n.consumer_group = o.consumer_group)
        RETURNING 1),
    stored AS (
        INSERT INTO queen.group_stats AS s
        SELECT n.* FROM now_is n
        LEFT JOIN LATERAL (
            SELECT * FROM queen.group_stats o
            WHERE o.queue_id = n.queue_id AND o.consumer_group = n.consumer_group OFFSET 0) o ON true
        WHERE o.queue_id IS NULL
           OR (o.backlog, o.waits_oldest) IS DISTINCT FROM (n.backlog, n.waits_oldest)
        ORDER BY n.queue_id, n.consumer_group
        ON CONFLICT (queue_id, consumer_group) DO UPDATE SET
            backlog = excluded.backlog, waits_oldest = excluded.waits_oldest
        RETURNING 1)
    SELECT (SELECT count(*) FROM gone) + (SELECT count(*) FROM stored) INTO v_rows;
    written := written + v_rows;

    -- The statements above had their own snapshots: a fingerprint is valid only if it still holds.
    UPDATE queen.queue_stats s SET
        as_of = CASE WHEN queen._recount_interval(s.partitions) IS NOT NULL THEN v_now END,
        fingerprint = CASE WHEN queen._recount_interval(s.partitions) IS NULL THEN (
            SELECT f.fingerprint FROM queen._queue_fingerprints(s.queue_id, s.queue_id, v_now) f
            WHERE f.fingerprint = v_fingerprints[array_position(v_changed, s.queue_id)]) END
    WHERE s.queue_id = ANY (v_qids);
END $$;


--
-- Name: refresh_timer_stats_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.refresh_timer_stats_v1() RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    IF EXISTS (SELECT FROM queen.timer_stats s
               WHERE s.counted_at > v_now - interval '5 minutes' AND s.counted_at <= v_now)
       OR NOT pg_try_advisory_xact_lock(778120025, 64) THEN -- those below it are of the shards
        RETURN false;
    END IF;
    WITH counted AS (
        SELECT t.tenant_id, count(*) AS timers, sum(octet_length(t.payload)) AS bytes
        FROM queen.log_timers t
        GROUP BY t.tenant_id),
    gone AS (
        DELETE FROM queen.timer_stats s
        WHERE NOT EXISTS (SELECT FROM counted c WHERE c.tenant_id = s.tenant_id))
    INSERT INTO queen.timer_stats AS s (tenant_id, timers, bytes, counted_at)
    SELECT c.tenant_id, c.timers, c.bytes, v_now FROM counted c
    ON CONFLICT (tenant_id) DO UPDATE SET
        timers = excluded.timers, bytes = excluded.bytes, counted_at = excluded.counted_at;
    RETURN true;
END $$;


--
-- Name: report_dlq_signatures_v1(uuid, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_dlq_signatures_v1(p_tenant uuid, p_name text, p_limit integer) RETURNS jsonb
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    AS $$
    WITH queue AS (SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_name),
    sample AS MATERIALIZED (
        SELECT d.consumer_group, d.retry_count, d.failed_at, octet_length(d.payload) AS bytes,
               (d.failed_at AT TIME ZONE 'UTC')::date AS day,
               queen._error_signature(d.error) AS signature
        FROM queen.log_dlq d WHERE d.queue_id = (SELECT id FROM queue)
        ORDER BY d.failed_at DESC, d.id DESC LIMIT p_limit)
    SELECT jsonb_build_object(
        'queue', p_name, 'rowsNow', (SELECT count(*) FROM queen.log_dlq d WHERE d.queue_id = q.id),
        'sample', t.size, 'oldest', queen._iso_ms(t.oldest), 'newest', queen._iso_ms(t.newest),
        'avgBytes', t.bytes,
        'retryCounts', ARRAY(SELECT jsonb_build_object('retryCount', s.retry_count, 'n', count(*))
                             FROM sample s GROUP BY s.retry_count ORDER BY s.retry_count),
        'groups', ARRAY(SELECT jsonb_build_object('group', s.consumer_group, 'n', count(*))
                        FROM sample s GROUP BY s.consumer_group ORDER BY s.consumer_group),
        'byDay', ARRAY(SELECT jsonb_build_object('day', s.day, 'n', count(*))
                       FROM sample s GROUP BY s.day ORDER BY s.day),
        'signatures', ARRAY(SELECT jsonb_build_object('text', s.signature, 'n', count(*),
                                                      'share', queen._ratio(count(*), t.size))
                            FROM sample s GROUP BY s.signature
                            ORDER BY count(*) DESC, s.signature LIMIT 8))
    FROM queue q, (SELECT count(*) AS size, min(s.failed_at) AS oldest, max(s.failed_at) AS newest,
                          round(avg(s.bytes)) AS bytes FROM sample s) t
$$;


--
-- Name: report_liveness_v1(queen.report_scope, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_liveness_v1(p_scope queen.report_scope, p_limit integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN jsonb_build_object('capturedAt', queen._iso_ms(v_now), 'rows', ARRAY(
        SELECT to_jsonb(f) || jsonb_build_object(
            'queue', q.name, 'namespace', coalesce(q.namespace, ''), 'task', coalesce(q.task, ''))
        FROM queen._scope_queues(p_scope) q, LATERAL (
            SELECT count(*) AS partitions,
                   count(*) FILTER (WHERE f.newest_at > v_now - interval '1 h') AS live1h,
                   count(*) FILTER (WHERE f.newest_at > v_now - interval '24 h') AS live24h,
                   count(*) FILTER (WHERE f.newest_at > v_now - interval '168 h') AS live7d,
                   count(*) FILTER (WHERE f.created_at > v_now - interval '24 h') AS created24h,
                   queen._iso_ms(min(f.newest_at)) AS "oldestWriteAt",
                   queen._iso_ms(max(f.newest_at)) AS "newestWriteAt",
                   coalesce(sum(f.backlog - f.processing), 0) AS pending
            FROM queen._queue_figures(ARRAY[q.id], v_now) f) f
        ORDER BY f.partitions DESC, q.name LIMIT p_limit));
END $$;


--
-- Name: report_parked_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_parked_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'series', coalesce(jsonb_agg(jsonb_build_object(
            'bucket', queen._iso_s(t.bucket), 'queueName', (t.queue).name, 'hostname', t.broker,
            'workerId', 0, 'parkedCount', t.traffic -> 'parkedCount')
            ORDER BY t.bucket, (t.queue).name, t.broker), '[]'),
        'replicas', queen._brokers(p_scope), 'truncated', bool_or(t.truncated) IS TRUE)
    FROM queen._traffic(p_scope, 'broker') t
$$;


--
-- Name: report_postgres_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_postgres_v1() RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'timestamp', queen._iso_ms(queen._clock()),
        'database', jsonb_build_object(
            'version', current_setting('server_version'), 'bytes', pg_database_size(d.datid),
            'maxConnections', current_setting('max_connections')::integer,
            'commits', d.xact_commit, 'rollbacks', d.xact_rollback, 'deadlocks', d.deadlocks,
            'tempBytes', d.temp_bytes,
            'cacheHitRatio', queen._ratio(d.blks_hit, d.blks_hit + d.blks_read)),
        'connections', (SELECT jsonb_object_agg(a.state, a.count)
                        FROM (SELECT coalesce(a.state, 'unknown') AS state, count(*)
                              FROM pg_stat_activity a WHERE a.datid = d.datid GROUP BY 1) a),
        'tables', ARRAY(
            SELECT jsonb_build_object(
                'name', t.relname, 'bytes', pg_total_relation_size(t.relid),
                'liveRows', t.n_live_tup, 'deadRows', t.n_dead_tup,
                'hotUpdateRatio', queen._ratio(t.n_tup_hot_upd, t.n_tup_upd),
                'lastVacuum', queen._iso_ms(greatest(t.last_vacuum, t.last_autovacuum)))
            FROM pg_stat_user_tables t WHERE t.schemaname = 'queen' ORDER BY t.relname))
    FROM pg_stat_database d WHERE d.datname = current_database()
$$;


--
-- Name: report_pushes_v1(queen.report_scope, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_pushes_v1(p_scope queen.report_scope, p_interval text) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    AS $$
BEGIN
    p_scope.minutes := CASE p_interval WHEN 'minute' THEN 1 WHEN 'hour' THEN 60 ELSE 1440 END;
    RETURN (queen._time_range(p_scope) -> 'timeRange') || (
        SELECT jsonb_build_object(
            'interval', p_interval, 'truncated', bool_or(t.truncated) IS TRUE,
            'dataPoints', coalesce(jsonb_agg(jsonb_build_object(
                'timestamp', queen._iso_s(t.bucket), 'messages', t.traffic -> 'pushMessages')
                ORDER BY t.bucket), '[]'))
        FROM queen._traffic(p_scope, 'none') t);
END $$;


--
-- Name: report_queue_lag_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_queue_lag_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce(jsonb_agg(queen._queue_lag((t.queue).name, t.traffic) || jsonb_build_object(
        'bucketMinutes', p_scope.minutes, 'bucketTime', queen._iso_s(t.bucket))
        ORDER BY t.bucket DESC, (t.queue).name), '[]')
    FROM queen._traffic(p_scope, 'queue') t
$$;


--
-- Name: report_queue_ops_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_queue_ops_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    SET enable_nestloop TO 'off'
    SET jit TO 'off'
    AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'series', coalesce(jsonb_agg(t.traffic || jsonb_build_object(
            'bucket', queen._iso_s(t.bucket), 'queueName', (t.queue).name,
            'partitionCount', t.partitions, 'partitionsCreated', coalesce(c.created, 0),
            'partitionsDeleted', NULL) ORDER BY t.bucket, (t.queue).name), '[]'),
        'queues', coalesce(jsonb_agg(DISTINCT (t.queue).name), '[]'),
        'truncated', bool_or(t.truncated) IS TRUE)
    FROM queen._traffic(p_scope, 'queue') t
    LEFT JOIN (SELECT p.queue_id, queen._bucket(p_scope.minutes, p.created_at) AS bucket,
                      count(*) AS created
               FROM unnest(p_scope.queue_ids) AS u (id),
                    LATERAL (SELECT p.queue_id, p.created_at FROM queen.log_partitions p
                             WHERE p.queue_id = u.id AND p.last_write_at >= p_scope.from_at
                             OFFSET 0) p
               WHERE p.created_at >= p_scope.from_at AND p.created_at < p_scope.to_at
               GROUP BY 1, 2) c ON c.queue_id = (t.queue).id AND c.bucket = t.bucket
$$;


--
-- Name: report_queue_v1(uuid, text, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_queue_v1(p_tenant uuid, p_name text, p_after text, p_limit integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_detail  jsonb := queen.queue_detail_v1(p_tenant, p_name, p_after, p_limit);
    v_options jsonb := v_detail -> 'options';
BEGIN
    RETURN queen._with_counts(v_detail, v_detail -> 'totals') || jsonb_build_object(
        'queue', jsonb_build_object(
            'id', v_detail -> 'id', 'name', p_name, 'namespace', v_detail -> 'namespace',
            'task', v_detail -> 'task', 'createdAt', v_detail -> 'createdAt',
            'priority', v_options -> 'priority',
            'config', v_options || jsonb_build_object('maxQueueSize', v_options -> 'maxSize')),
        'totals', queen._with_counts('{}', v_detail -> 'totals'),
        'partitions', ARRAY(SELECT queen._with_counts(p.entry, p.entry -> 'stats')
                            FROM jsonb_array_elements(v_detail -> 'partitions') AS p (entry)));
END $$;


--
-- Name: report_queues_v1(queen.report_scope, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_queues_v1(p_scope queen.report_scope, p_limit integer, p_offset integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_total integer := cardinality(p_scope.queue_ids);
BEGIN
    p_scope.queue_ids := ARRAY(SELECT unnest(p_scope.queue_ids) LIMIT p_limit OFFSET p_offset);
    RETURN jsonb_build_object(
        'queues', ARRAY(SELECT s.entry FROM queen._queue_status(p_scope, queen._clock()) s
                        ORDER BY s.name),
        'pagination', jsonb_build_object('limit', p_limit, 'offset', p_offset, 'total', v_total));
END $$;


--
-- Name: report_retention_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_retention_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'series', coalesce(jsonb_agg(jsonb_build_object(
            'bucket', queen._iso_s(r.bucket), 'retentionMsgs', coalesce(r.old, 0),
            'completedRetentionMsgs', coalesce(r.completed, 0),
            'evictionMsgs', coalesce(r.evicted, 0), 'totalMsgs', r.total) ORDER BY r.bucket), '[]'))
    FROM (SELECT queen._bucket(p_scope.minutes, h.executed_at) AS bucket,
                 sum(h.messages_deleted) AS total,
                 sum(h.messages_deleted) FILTER (WHERE h.retention_type = 'retention') AS old,
                 sum(h.messages_deleted)
                     FILTER (WHERE h.retention_type = 'completed_retention') AS completed,
                 sum(h.messages_deleted)
                     FILTER (WHERE h.retention_type = 'max_wait_time_eviction') AS evicted
          FROM queen.retention_history h
          WHERE h.executed_at >= p_scope.from_at AND h.executed_at < p_scope.to_at
            AND (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = h.partition_id)
                IN (SELECT unnest(p_scope.queue_ids)) IS TRUE  -- a hashed filter, never a join
          GROUP BY 1) r
$$;


--
-- Name: report_scope_v1(uuid, text, text, text, text, timestamp with time zone, timestamp with time zone, interval); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_scope_v1(p_tenant uuid, p_queue text, p_namespace text, p_task text, p_broker text, p_from timestamp with time zone, p_to timestamp with time zone, p_span interval DEFAULT '01:00:00'::interval, OUT scope queen.report_scope) RETURNS queen.report_scope
    LANGUAGE plpgsql STABLE
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
DECLARE
    v_span interval;
BEGIN
    scope.queue_ids := ARRAY(
        SELECT q.id FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND (p_queue IS NULL OR q.name = p_queue)
          AND (p_namespace IS NULL OR q.namespace = p_namespace)
          AND (p_task IS NULL OR q.task = p_task)
        ORDER BY q.name);
    scope.broker := p_broker;
    scope.to_at := coalesce(p_to, date_trunc('minute', queen._clock()) + interval '1 minute');
    scope.from_at := coalesce(date_trunc('minute', p_from), scope.to_at - p_span);
    v_span := scope.to_at - scope.from_at - interval '2 minutes';  -- both ends were rounded outwards
    scope.minutes := CASE WHEN v_span <= '1 hour' THEN 1
                          WHEN v_span <= '6 hours' THEN 5
                          WHEN v_span <= '24 hours' THEN 15
                          WHEN v_span <= '7 days' THEN 60 ELSE 360 END;
END $$;


--
-- Name: report_status_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_status_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_points   jsonb := queen._points(p_scope);
    v_queues   jsonb[] := ARRAY(SELECT s.entry FROM queen._queue_status(p_scope, v_now) s
                                ORDER BY s.name);
    v_messages jsonb;
    v_requests jsonb;
BEGIN
    SELECT jsonb_object_agg(k.key, (SELECT coalesce(sum((q.entry -> k.key)::numeric), 0)
                                    FROM unnest(v_queues) AS q (entry)))
    INTO v_messages
    FROM unnest(ARRAY['total', 'pending', 'processing', 'completed', 'deadLetter', 'dropped'])
        AS k (key);
    SELECT jsonb_build_object(
        'requests', jsonb_object_agg(o.name, r.requests),
        'batchEfficiency', jsonb_object_agg(o.name, queen._ratio(
            queen._sum_points(v_points, o.name || 'Messages'), r.requests)))
    INTO v_requests
    FROM unnest(ARRAY['push', 'pop', 'ack']) AS o (name),
         queen._sum_points(v_points, o.name || 'Requests') AS r (requests);
    RETURN queen._time_range(p_scope) || jsonb_build_object(
        'throughput', v_points, 'pointCount', jsonb_array_length(v_points),
        'queues', v_queues[:10000], 'messages', v_messages || v_requests || '{"failed": null}',
        'leases', queen._lease_status(p_scope, v_now),
        'deadLetterQueue', queen._dlq_status(p_scope), 'workers', queen._brokers(p_scope),
        'errors', jsonb_build_object('dbErrors', queen._sum_points(v_points, 'dbErrors'),
                                     'ackFailed', queen._sum_points(v_points, 'ackFailed'),
                                     'dlqMessages', queen._sum_points(v_points, 'dlqCount')),
        'statsAge', 0);
END $$;


--
-- Name: report_system_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_system_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'replicas', coalesce(jsonb_agg(b.broker || jsonb_build_object('timeSeries', (
            SELECT jsonb_agg(r.resources || jsonb_build_object('timestamp', queen._iso_s(r.bucket))
                             ORDER BY r.bucket)
            FROM queen._resource_use(ROW('{}', b.broker ->> 'hostname', p_scope.from_at,
                                         p_scope.to_at, p_scope.minutes)) r))), '[]'))
    FROM jsonb_array_elements(queen._brokers(p_scope)) AS b (broker)
$$;


--
-- Name: report_workers_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_workers_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'timeSeries', p.points, 'pointCount', jsonb_array_length(p.points),
        'workers', queen._brokers(p_scope),
        'queues', (SELECT coalesce(jsonb_agg(queen._queue_lag((t.queue).name, t.traffic)
                                             ORDER BY (t.queue).name), '[]')
                   FROM queen._traffic(queen._single_bucket(p_scope), 'queue') t),
        'summary', jsonb_build_object(
            'totalPushMessages', queen._sum_points(p.points, 'pushMessages'),
            'totalPopMessages', queen._sum_points(p.points, 'popMessages'),
            'totalAckMessages', queen._sum_points(p.points, 'ackMessages'),
            'totalPushRequests', queen._sum_points(p.points, 'pushRequests'),
            'totalPopRequests', queen._sum_points(p.points, 'popRequests'),
            'totalAckRequests', queen._sum_points(p.points, 'ackRequests'),
            'totalAckFailed', queen._sum_points(p.points, 'ackFailed'),
            'totalDlq', queen._sum_points(p.points, 'dlqCount'),
            'totalDbErrors', queen._sum_points(p.points, 'dbErrors'),
            'pendingMessages', (SELECT sum(s.backlog - s.processing) FROM queen.queue_stats s
                                WHERE s.queue_id = ANY (p_scope.queue_ids))))
    FROM queen._points(p_scope) AS p (points)
$$;


--
-- Name: report_workload_v1(queen.report_scope); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.report_workload_v1(p_scope queen.report_scope) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._time_range(p_scope) || jsonb_build_object(
        'rows', coalesce(jsonb_agg(t.traffic || jsonb_build_object(
            'queueName', (t.queue).name, 'namespace', coalesce((t.queue).namespace, ''),
            'task', coalesce((t.queue).task, '')) ORDER BY t.ordinality), '[]'),
        'truncated', bool_or(t.truncated) IS TRUE)
    FROM queen._traffic(queen._single_bucket(p_scope), 'queue') WITH ORDINALITY t
$$;


--
-- Name: resources_overview_cached_v1(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.resources_overview_cached_v1(p_tenant uuid) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qids  uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_names record;
    v_is    record;
    v_ages  jsonb;
    v_lags  jsonb;
BEGIN
    SELECT count(DISTINCT nullif(q.namespace, '')) AS namespaces,
           count(DISTINCT nullif(q.task, '')) AS tasks
    INTO v_names
    FROM queen.queues q WHERE q.tenant_id = p_tenant;
    SELECT coalesce(sum(s.partitions), 0) AS partitions, sum(s.total) AS total,
           sum(s.backlog) AS backlog, sum(s.processing) AS processing, sum(s.dead) AS dead,
           sum(s.dead_kept) AS dead_kept, sum(s.dropped) AS dropped, sum(s.behind) AS behind,
           sum(s.backlog)::numeric / nullif(sum(s.behind), 0) AS lag_mean,
           min(s.lag_min) AS lag_min, max(s.lag_max) AS lag_max,
           max(t.at - s.waits_oldest) AS oldest, min(t.at - s.waits_newest) AS newest,
           sum(extract(epoch FROM t.at - s.waits_mean) * s.behind) / nullif(sum(s.behind), 0)
               AS mean_age,
           sum(r.pushed) AS pushed, sum(r.consumed) AS consumed
    INTO v_is
    FROM queen.queue_stats s
    CROSS JOIN LATERAL (SELECT coalesce(s.as_of, v_now) AS at) t
    CROSS JOIN LATERAL (
        SELECT * FROM (SELECT 1) one
        LEFT JOIN queen._rates(s, t.at, s.pushed, s.consumed) g ON true) r
    WHERE s.queue_id = ANY (v_qids);
    v_lags := queen._spread_of(v_is.lag_mean, (
        SELECT min(m.lag_median) FROM (
            SELECT s.lag_median, sum(s.behind) OVER (ORDER BY s.lag_median) AS upto
            FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids) AND s.behind > 0) m
        WHERE m.upto * 2 >= v_is.behind), v_is.lag_min, v_is.lag_max);
    v_ages := queen._spread_of(v_is.mean_age, extract(epoch FROM (
        SELECT max(m.age) FROM (
            SELECT a.age, sum(s.behind) OVER (ORDER BY a.age DESC NULLS LAST) AS upto
            FROM queen.queue_stats s, LATERAL (SELECT coalesce(s.as_of, v_now) - s.waits_median AS age) a
            WHERE s.queue_id = ANY (v_qids) AND s.behind > 0) m
        WHERE m.upto * 2 >= v_is.behind)), extract(epoch FROM v_is.newest),
        extract(epoch FROM v_is.oldest));
    RETURN jsonb_build_object(
        'queues', cardinality(v_qids), 'partitions', v_is.partitions,
        'namespaces', v_names.namespaces, 'tasks', v_names.tasks,
        'messages', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                         v_is.dead_kept, v_is.dropped),
        'lag', jsonb_build_object('time', v_ages, 'offset', v_lags),
        'throughput', jsonb_build_object(
            'ingestedPerSecond', trim_scale(round(v_is.pushed, 3)),
            'processedPerSecond', trim_scale(round(v_is.consumed, 3))),
        'timestamp', queen._iso_ms(v_now), 'statsAge', queen._stats_age(v_now, p_tenant));
END $$;


--
-- Name: resources_overview_v1(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.resources_overview_v1(p_tenant uuid) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_since timestamptz := v_now - interval '5 minutes';
    v_qids  uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    v_names record;
    v_is    record;
BEGIN
    SELECT count(DISTINCT nullif(q.namespace, '')) AS namespaces,
           count(DISTINCT nullif(q.task, '')) AS tasks
    INTO v_names
    FROM queen.queues q WHERE q.tenant_id = p_tenant;
    WITH parts AS MATERIALIZED (
        SELECT w.queue_id, w.total, w.backlog, w.processing, w.dead, w.dead_kept, w.dropped, w.consumed,
               CASE WHEN w.backlog > 0 THEN greatest(0, extract(epoch FROM v_now - (
                   SELECT s.created_at FROM queen.log_segments s
                   WHERE s.partition_id = w.pid AND s.base_offset <= w.done + 1
                   ORDER BY s.base_offset DESC LIMIT 1))) END AS age,
               CASE WHEN w.newest_at >= v_since
                    THEN w.last_offset - queen._offset_until(
                        w.pid, v_since, w.log_start - 1, w.last_offset) END AS ingested
        FROM queen._queue_figures(v_qids, v_now) w)
    SELECT t.*, r.consumed
    INTO v_is
    FROM (SELECT count(*) AS partitions, sum(f.total) AS total, sum(f.backlog) AS backlog,
                 sum(f.processing) AS processing, sum(f.dead) AS dead,
                 sum(f.dead_kept) AS dead_kept, sum(f.dropped) AS dropped,
                 queen._spread(array_agg(f.age)) AS ages,
                 queen._spread(array_agg(f.backlog) FILTER (WHERE f.backlog > 0)) AS offsets,
                 coalesce(sum(f.ingested), 0) AS ingested
          FROM parts f) t
    CROSS JOIN (SELECT sum(g.consumed) AS consumed
                FROM (SELECT f.queue_id, sum(f.consumed)::bigint AS consumed
                      FROM parts f GROUP BY f.queue_id) f
                CROSS JOIN LATERAL (
                    SELECT g.consumed
                    FROM queen.queue_stats s, queen._rates(s, v_now, s.pushed, f.consumed) g
                    WHERE s.queue_id = f.queue_id OFFSET 0) g) r;
    RETURN jsonb_build_object(
        'queues', cardinality(v_qids), 'partitions', v_is.partitions,
        'namespaces', v_names.namespaces, 'tasks', v_names.tasks,
        'messages', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                         v_is.dead_kept, v_is.dropped),
        'lag', jsonb_build_object('time', v_is.ages, 'offset', v_is.offsets),
        'throughput', jsonb_build_object(
            'ingestedPerSecond', trim_scale(round(v_is.ingested / 300, 3)),
            'processedPerSecond', trim_scale(round(v_is.consumed, 3))),
        'timestamp', queen._iso_ms(v_now), 'statsAge', 0);
END $$;


--
-- Name: search_groups_v1(uuid, text, text, text, text, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.search_groups_v1(p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer, p_offset integer) RETURNS jsonb
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    WITH matches AS MATERIALIZED (
        SELECT s.consumer_group AS name, q.name AS queue, s.backlog AS lag,
               queen._seconds_since(s.waits_oldest, coalesce(l.as_of, (SELECT queen._clock())))
                   AS "lagSeconds"
        FROM queen.queues q
        LEFT JOIN queen.queue_stats l ON l.queue_id = q.id AND l.as_of IS NOT NULL
        CROSS JOIN LATERAL (SELECT * FROM queen.group_stats s WHERE s.queue_id = q.id OFFSET 0) s
        WHERE q.tenant_id = p_tenant AND (p_queue IS NULL OR q.name = p_queue)
          AND (p_group IS NULL OR s.consumer_group = p_group)
          AND (queen._contains(s.consumer_group, p_text) OR queen._contains(q.name, p_text)))
    SELECT jsonb_build_object(
        'total', (SELECT count(*) FROM matches),
        'statsAge', queen._stats_age(queen._clock(), p_tenant),
        'rows', ARRAY(
            SELECT m FROM matches m
            ORDER BY CASE p_sort WHEN 'lag' THEN m.lag WHEN 'lagSeconds' THEN m."lagSeconds" END DESC,
                     m.name, m.queue
            LIMIT p_limit OFFSET p_offset))
$$;


--
-- Name: search_partitions_v1(uuid, text, text, text, text, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.search_partitions_v1(p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer, p_offset integer) RETURNS jsonb
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_qids  uuid[] := queen._queue_ids(p_tenant, p_queue);
    v_qid   uuid := v_qids[1];
    v_total bigint;
    v_page  uuid[];  -- null if the order depends on the cursors
    v_rows  jsonb;
BEGIN
    IF v_qid IS NULL THEN
        RETURN NULL;
    END IF;
    -- Reading cursors is the expensive part, so choose the page first when the order allows it.
    WITH matches AS MATERIALIZED (
        SELECT p.id, p.name, CASE p_sort WHEN 'total' THEN p.last_offset - p.log_start
                                         WHEN 'retainedBytes' THEN p.stored_bytes END AS rank
        FROM queen.log_partitions p WHERE p.queue_id = v_qid AND queen._contains(p.name, p_text))
    SELECT (SELECT count(*) FROM matches),
           CASE WHEN p_sort NOT IN ('pending', 'processing') THEN ARRAY(
               SELECT id FROM matches ORDER BY rank DESC, name LIMIT p_limit OFFSET p_offset) END
    INTO v_total, v_page;

    WITH page AS (
        SELECT f.*, CASE p_sort WHEN 'pending' THEN f.backlog - f.processing
                                WHEN 'processing' THEN f.processing
                                ELSE -array_position(v_page, f.pid) END AS rank
        FROM (SELECT g.pid, g.name, g.done, g.backlog, g.processing
              FROM queen._group_figures(v_qid, p_group, v_now) g WHERE p_group IS NOT NULL
              UNION ALL
              SELECT w.pid, w.name, w.done, w.backlog, w.processing
              FROM queen._queue_figures(v_qids, v_now) w WHERE p_group IS NULL) f
        WHERE CASE WHEN v_page IS NULL THEN queen._contains(f.name, p_text)
                   ELSE f.pid = ANY (v_page) END
        ORDER BY rank DESC, f.name
        LIMIT p_limit OFFSET CASE WHEN v_page IS NULL THEN p_offset ELSE 0 END)
    SELECT jsonb_agg(jsonb_build_object(
               'name', f.name, 'id', f.pid, 'pending', f.backlog - f.processing,
               'processing', f.processing, 'total', p.last_offset - p.log_start + 1,
               'retainedBytes', p.stored_bytes, 'newestMessage', queen._iso_ms(p.newest_at),
               'lagSeconds', queen._seconds_since(oldest.created_at, v_now))
               ORDER BY f.rank DESC, f.name)
    INTO v_rows
    FROM page f
    CROSS JOIN LATERAL (SELECT * FROM queen.log_partitions p WHERE p.id = f.pid OFFSET 0) p
    LEFT JOIN LATERAL (
        SELECT s.created_at FROM queen.log_segments s
        WHERE f.backlog > 0 AND s.partition_id = f.pid AND s.base_offset <= f.done + 1
        ORDER BY s.base_offset DESC LIMIT 1) oldest ON true;
    RETURN jsonb_build_object('total', v_total, 'rows', coalesce(v_rows, '[]'));
END $$;


--
-- Name: search_queues_v1(uuid, text, text, text, text, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.search_queues_v1(p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer, p_offset integer) RETURNS jsonb
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
    WITH matches AS MATERIALIZED (
        SELECT q.id, q.name, CASE WHEN p_sort <> 'name' THEN coalesce((
                   SELECT CASE p_sort
                       WHEN 'partitions' THEN s.partitions
                       WHEN 'pending' THEN s.backlog - s.processing
                       WHEN 'processing' THEN s.processing
                       WHEN 'deadLetter' THEN s.dead
                       WHEN 'total' THEN s.total
                       WHEN 'retainedBytes' THEN s.bytes
                       WHEN 'lagSeconds'
                       THEN queen._seconds_since(s.waits_oldest,
                                                 coalesce(s.as_of, (SELECT queen._clock()))) END
                   FROM queen.queue_stats s WHERE s.queue_id = q.id), 0) END AS rank
        FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND (p_queue IS NULL OR q.name = p_queue)
          AND queen._contains(q.name, p_text))
    SELECT jsonb_build_object(
        'total', (SELECT count(*) FROM matches),
        'statsAge', queen._stats_age(queen._clock(), p_tenant),
        'rows', coalesce(jsonb_agg(jsonb_build_object(
            'name', m.name, 'partitions', coalesce(s.partitions, 0),
            'pending', coalesce(s.backlog - s.processing, 0),
            'processing', coalesce(s.processing, 0), 'deadLetter', coalesce(s.dead, 0),
            'total', coalesce(s.total, 0), 'retainedBytes', coalesce(s.bytes, 0),
            'lagSeconds', queen._seconds_since(s.waits_oldest, coalesce(s.as_of, queen._clock())))
            ORDER BY m.rank DESC, m.name), '[]'))
    FROM (SELECT * FROM matches ORDER BY rank DESC, name LIMIT p_limit OFFSET p_offset) m
    LEFT JOIN LATERAL (SELECT * FROM queen.queue_stats s WHERE s.queue_id = m.id OFFSET 0) s ON true
$$;


--
-- Name: search_timers_v1(uuid, text, text, text, text, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.search_timers_v1(p_tenant uuid, p_queue text, p_group text, p_text text, p_sort text, p_limit integer, p_offset integer) RETURNS jsonb
    LANGUAGE sql STABLE
    SET jit TO 'off'
    AS $$
    WITH matches AS MATERIALIZED (
        SELECT t.queue AS name, count(*) AS timers, queen._iso_ms(min(t.deliver_at)) AS "nextDue"
        FROM queen.log_timers t
        WHERE t.tenant_id = p_tenant AND (p_queue IS NULL OR t.queue = p_queue)
          AND queen._contains(t.queue COLLATE "default", p_text)
        GROUP BY t.queue)
    SELECT jsonb_build_object(
        'total', (SELECT count(*) FROM matches),
        'rows', ARRAY(SELECT m FROM matches m
                      ORDER BY CASE p_sort WHEN 'timers' THEN m.timers END DESC, m.name
                      LIMIT p_limit OFFSET p_offset))
$$;


--
-- Name: set_switch_v1(text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.set_switch_v1(p_key text, p_enabled boolean) RETURNS void
    LANGUAGE sql
    AS $$
    INSERT INTO queen.system_state AS s (key, value, updated_at)
    VALUES (p_key, jsonb_build_object('enabled', p_enabled), queen._clock())
    ON CONFLICT (key) DO UPDATE SET value = excluded.value, updated_at = excluded.updated_at
$$;


--
-- Name: skip_segment_v1(uuid, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.skip_segment_v1(p_pid uuid, p_base bigint) RETURNS integer
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_segment record;
    v_cursor  record;
    v_groups  text[] := '{}';
    v_first   bigint;
BEGIN
    SELECT s.end_offset, p.log_start, p.queue_id, n.tenant_id, n.queue, n.partition INTO v_segment
    FROM queen.log_segments s, queen.log_partitions p, queen._partition_names(p_pid) n
    WHERE s.partition_id = p_pid AND s.base_offset = p_base AND p.id = p_pid;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'no segment starts at offset % of partition %', p_base, p_pid
            USING ERRCODE = '22023';
    END IF;
    FOR v_cursor IN
        SELECT c.consumer_group, c.committed FROM queen.log_consumers c
        WHERE c.partition_id = p_pid
          AND (greatest(c.committed + 1, v_segment.log_start) BETWEEN p_base AND v_segment.end_offset
               OR c.lease_conflated AND c.batch_end BETWEEN p_base AND v_segment.end_offset)
        ORDER BY c.consumer_group FOR UPDATE
    LOOP
        PERFORM queen._settle(p_pid, v_cursor.consumer_group, v_segment.end_offset,
                              p_release => true, p_charge => NULL, p_reset => true, p_consumed => 0);
        v_groups := v_groups || v_cursor.consumer_group;
        v_first := least(v_first, greatest(v_cursor.committed + 1, p_base));
    END LOOP;
    INSERT INTO queen.log_dropped
    SELECT v_segment.queue_id, p_pid, generate_series(v_first, v_segment.end_offset)
    ON CONFLICT DO NOTHING;
    PERFORM queen._note_repair(v_segment.tenant_id, v_segment.queue, g, v_segment.partition, 'seek')
    FROM unnest(v_groups) g;
    RETURN cardinality(v_groups);
END $$;


--
-- Name: stats_refreshed_v1(bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.stats_refreshed_v1(p_took_ms bigint) RETURNS void
    LANGUAGE sql
    AS $$
    INSERT INTO queen.stats_state AS s (started_at, took_ms)
    VALUES (queen._clock() - make_interval(secs => p_took_ms / 1000.0), p_took_ms)
    ON CONFLICT (only_row) DO UPDATE SET started_at = excluded.started_at, took_ms = excluded.took_ms
$$;


--
-- Name: stats_state_v1(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.stats_state_v1(OUT age_ms bigint, OUT took_ms bigint) RETURNS record
    LANGUAGE sql STABLE
    AS $$
    SELECT (SELECT floor(extract(epoch FROM queen._clock() - s.started_at) * 1000)::bigint
            FROM queen.stats_state s),
           coalesce((SELECT s.took_ms FROM queen.stats_state s), 0)
$$;


--
-- Name: stream_cycle_v1(uuid, uuid, uuid, text[], text[], bigint[], text[], text, text, bytea, text, text, integer, boolean, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.stream_cycle_v1(p_tenant uuid, p_query uuid, p_pid uuid, p_keys text[], p_values text[], p_window_ends bigint[], p_deletes text[], p_group text, p_worker text, p_hash bytea, p_status text, p_reason text, p_count integer, p_release boolean, p_has_output boolean, OUT error text, OUT skipped boolean, OUT queue text, OUT acked integer, OUT pids uuid[], OUT groups text[], OUT workers text[], OUT hashes bytea[], OUT statuses text[], OUT reasons text[]) RETURNS record
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
DECLARE
    v_batch bytea[];
    v_key   text;
BEGIN
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    PERFORM FROM queen.stream_queries q
    WHERE q.id = p_query AND q.tenant_id = p_tenant FOR KEY SHARE;
    IF NOT FOUND THEN
        error := 'query not found';
        RETURN;
    END IF;
    -- A resent cycle waits here for the original, and then sees its changes.
    PERFORM queen._lock_stream(p_query, p_pid);
    SELECT q.name INTO queue FROM queen.queues q
    WHERE q.id = (SELECT p.queue_id FROM queen.log_partitions p WHERE p.id = p_pid)
      AND q.tenant_id = p_tenant
    FOR KEY SHARE;
    IF NOT FOUND THEN
        error := 'partition not found';
        RETURN;
    END IF;

    IF p_worker IS NOT NULL THEN
        v_batch := queen._leased_hashes(p_pid, p_group, p_worker);
        IF v_batch IS NULL THEN
            error := 'invalid or expired lease';
            RETURN;
        END IF;
        SELECT * INTO acked, hashes, statuses
        FROM queen._stream_acks(v_batch, p_hash, p_count, p_status, p_release);
        IF acked IS NULL THEN
            error := 'ack.transactionId is already acknowledged or not in the leased batch';
            RETURN;
        END IF;
        -- Dead letters without a reason take that of the first one.
        SELECT array_agg(p_pid), array_agg(p_group), array_agg(p_worker),
               array_agg(CASE WHEN i = 1 THEN p_reason END ORDER BY i)
        INTO pids, groups, workers, reasons
        FROM generate_subscripts(hashes, 1) i;
    ELSIF p_has_output AND p_keys = '{}' AND p_deletes <> '{}' THEN
        error := queen._flush_conflict(p_query, p_pid, p_group, p_deletes);
        skipped := error IS NOT NULL;
        IF skipped THEN
            RETURN;
        END IF;
    END IF;

    FOREACH v_key IN ARRAY p_deletes LOOP
        DELETE FROM queen.stream_state s
        WHERE s.partition_id = p_pid AND s.query_id = p_query AND s.key = v_key;
    END LOOP;
    INSERT INTO queen.stream_state AS s (partition_id, query_id, key, value, window_end, updated_at)
    SELECT p_pid, p_query, u.key, u.value::json, nullif(u.window_end, 9223372036854775807),
           queen._clock()
    FROM unnest(p_keys, p_values, p_window_ends) AS u (key, value, window_end)
    ON CONFLICT (partition_id, query_id, key) DO UPDATE
    SET value = excluded.value, window_end = excluded.window_end, updated_at = excluded.updated_at,
        flush_stale = CASE WHEN s.flush_stale IS NOT NULL THEN true END;
END $$;


--
-- Name: stream_register_v1(uuid, text, text, text, text, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.stream_register_v1(p_tenant uuid, p_name text, p_source text, p_sink text, p_hash text, p_reset boolean, OUT query_id uuid, OUT fresh boolean, OUT was_reset boolean, OUT mismatch boolean) RETURNS record
    LANGUAGE plpgsql
    AS $$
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


--
-- Name: stream_state_v1(uuid, uuid, uuid, text[], text, bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.stream_state_v1(p_tenant uuid, p_query uuid, p_pid uuid, p_keys text[], p_prefix text, p_ripe_at bigint, p_max_bytes bigint) RETURNS SETOF text
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_custom_plan'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    AS $$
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
        FROM queen.stream_state s
        WHERE s.partition_id = p_pid AND s.query_id = p_query
          AND (cardinality(p_keys) = 0 OR s.key = ANY (p_keys))
          AND starts_with(s.key, p_prefix)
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
    IF p_ripe_at IS NOT NULL AND v_keys <> '{}' THEN
        UPDATE queen.stream_state s SET flush_stale = false
        WHERE s.partition_id = p_pid AND s.query_id = p_query AND s.key = ANY (v_keys);
    END IF;
    RETURN NEXT '[' || array_to_string(v_rows, ',') || ']';
END $$;


--
-- Name: task_claim_v1(text, text, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.task_claim_v1(p_task text, p_holder text, p_lease_ms bigint) RETURNS TABLE(fence bigint, late_ms bigint)
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    AS $$
BEGIN
    RETURN QUERY
    UPDATE queen.maintenance_leases l SET
        lease_until = queen._clock() + p_lease_ms * interval '1 ms',
        holder = p_holder, fence = l.fence + 1, last_start_at = queen._clock()
    WHERE l.task = p_task AND l.enabled AND l.next_due_at <= queen._clock()
      AND (l.lease_until IS NULL OR l.lease_until <= queen._clock())
    RETURNING l.fence,
              (extract(epoch FROM queen._clock() - l.next_due_at) * 1000)::bigint;
END $$;


--
-- Name: task_register_v1(text, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.task_register_v1(p_task text, p_period_ms bigint) RETURNS void
    LANGUAGE sql
    AS $$
    INSERT INTO queen.maintenance_leases AS l (task, period_ms, next_due_at)
    VALUES (p_task, p_period_ms, queen._clock())
    ON CONFLICT (task) DO UPDATE SET
        period_ms = EXCLUDED.period_ms,
        next_due_at = least(l.next_due_at,
                            queen._clock() + EXCLUDED.period_ms * interval '1 ms')
    WHERE l.period_ms <> EXCLUDED.period_ms
$$;


--
-- Name: task_release_v1(text, bigint, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.task_release_v1(p_task text, p_fence bigint, p_complete boolean DEFAULT true) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
BEGIN
    UPDATE queen.maintenance_leases l SET
        next_due_at = CASE WHEN p_complete
                           THEN greatest(l.next_due_at + l.period_ms * interval '1 ms',
                                         queen._clock())
                           ELSE l.next_due_at END,
        lease_until = NULL, holder = NULL, last_end_at = queen._clock(), runs = l.runs + 1,
        last_duration_ms = extract(epoch FROM queen._clock() - l.last_start_at) * 1000
    WHERE l.task = p_task AND l.fence = p_fence AND l.holder IS NOT NULL;
    RETURN FOUND;
END $$;


--
-- Name: tenant_purge_v1(uuid, text, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.tenant_purge_v1(p_tenant uuid, p_table text, p_batch integer DEFAULT 10000) RETURNS text
    LANGUAGE plpgsql
    AS $_$
DECLARE
    v_tables text[] := ARRAY(SELECT t FROM queen._tenant_tables() t WHERE t >= p_table ORDER BY t);
    v_rows   tid[];
BEGIN
    EXECUTE format('SELECT ARRAY(SELECT ctid FROM queen.%I WHERE tenant_id = $1 LIMIT $2 FOR UPDATE)',
                   v_tables[1]) INTO v_rows USING p_tenant, p_batch;
    EXECUTE format('DELETE FROM queen.%I WHERE ctid = ANY ($1)', v_tables[1]) USING v_rows;
    RETURN CASE WHEN cardinality(v_rows) = p_batch THEN v_tables[1] ELSE v_tables[2] END;
END $_$;


--
-- Name: tenant_queues_v1(uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.tenant_queues_v1(p_tenant uuid) RETURNS SETOF text
    LANGUAGE sql STABLE
    AS $$
    SELECT q.name::text COLLATE "C" FROM queen.queues q WHERE q.tenant_id = p_tenant
    UNION
    SELECT t.queue COLLATE "C" FROM queen.log_timers t WHERE t.tenant_id = p_tenant
$$;


--
-- Name: trace_add_v1(uuid, uuid, text, text, text, text[], text, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.trace_add_v1(p_tenant uuid, p_pid uuid, p_transaction text, p_group text, p_event text, p_names text[], p_data text, p_broker text, OUT trace_id text) RETURNS text
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
BEGIN
    INSERT INTO queen.traces (queue_id, partition_id, partition_name, transaction_id,
                              consumer_group, event_type, names, data, broker, created_at)
    SELECT p.queue_id, p.id, p.name, p_transaction, p_group, p_event, p_names, p_data::json,
           p_broker, queen._clock()
    FROM queen.log_partitions p
    WHERE p.id = p_pid
      AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = p.queue_id)
    RETURNING id INTO trace_id;
END $$;


--
-- Name: trace_names_v1(uuid, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.trace_names_v1(p_tenant uuid, p_limit integer, p_offset integer) RETURNS json
    LANGUAGE sql STABLE
    SET jit TO 'off'
    AS $$
    WITH names AS MATERIALIZED (
        SELECT m.name, sum(m.traces) AS traces, count(*) AS messages, min(m.first) AS first,
               max(m.last) AS last
        FROM (SELECT n.name, count(*) AS traces, min(t.created_at) AS first,
                     max(t.created_at) AS last
              FROM queen.queues q JOIN queen.traces t ON t.queue_id = q.id,
                   unnest(t.names) AS n (name)
              WHERE q.tenant_id = p_tenant
              GROUP BY n.name, t.partition_id, t.transaction_id) m
        GROUP BY m.name)
    SELECT json_build_object(
        'names', coalesce(json_agg(json_build_object(
            'name', n.name, 'count', n.traces, 'messageCount', n.messages,
            'firstSeen', queen._iso_ms(n.first), 'lastSeen', queen._iso_ms(n.last))
            ORDER BY n.last DESC, n.name), '[]'),
        'trace_names', coalesce(json_agg(json_build_object(
            'trace_name', n.name, 'trace_count', n.traces, 'message_count', n.messages,
            'last_seen', queen._iso_ms(n.last)) ORDER BY n.last DESC, n.name), '[]'),
        'total', (SELECT count(*) FROM names),
        'pagination', json_build_object('limit', p_limit, 'offset', p_offset))
    FROM (SELECT * FROM names ORDER BY last DESC, name LIMIT p_limit OFFSET p_offset) n
$$;


--
-- Name: traces_by_name_v1(uuid, text, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.traces_by_name_v1(p_tenant uuid, p_name text, p_limit integer, p_offset integer) RETURNS json
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    AS $$
    SELECT queen._trace_page(ARRAY(
        SELECT t.seq FROM queen.traces t
        WHERE t.names @> ARRAY[p_name]
          AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = t.queue_id)),
        p_limit, p_offset)
$$;


--
-- Name: traces_of_message_v1(uuid, uuid, text, integer, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.traces_of_message_v1(p_tenant uuid, p_pid uuid, p_transaction text, p_limit integer, p_offset integer) RETURNS json
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'off'
    AS $$
    SELECT queen._trace_page(ARRAY(
        SELECT t.seq FROM queen.traces t
        WHERE t.partition_id = p_pid AND t.transaction_id = p_transaction
          AND hashtextextended(t.transaction_id, 0) = hashtextextended(p_transaction, 0)
          AND p_tenant = (SELECT q.tenant_id FROM queen.queues q WHERE q.id = t.queue_id)),
        p_limit, p_offset)
$$;


--
-- Name: traces_prune_v1(bigint, bigint, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.traces_prune_v1(p_max_age_ms bigint, p_max_rows bigint, p_batch integer DEFAULT 5000) RETURNS boolean
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
DECLARE
    v_cutoff timestamptz := queen._clock() - p_max_age_ms * interval '1 ms';
    v_excess bigint := (SELECT max(t.seq) - p_max_rows FROM queen.traces t);
    v_oldest bigint[] := ARRAY(SELECT t.seq FROM queen.traces t ORDER BY t.seq LIMIT p_batch);
    v_due    bigint[];
BEGIN
    v_due := ARRAY(SELECT t.seq FROM queen.traces t
                   WHERE t.seq = ANY (v_oldest) AND (t.seq <= v_excess OR t.created_at < v_cutoff)
                   FOR UPDATE SKIP LOCKED);
    DELETE FROM queen.traces t WHERE t.seq = ANY (v_due);
    RETURN cardinality(v_due) = p_batch;
END $$;


--
-- Name: update_consumer_group_subscription_v1(text, timestamp with time zone, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.update_consumer_group_subscription_v1(p_group text, p_at timestamp with time zone, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS bigint
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off'
    AS $$
DECLARE
    v_ids  uuid[];
    v_qids uuid[] := ARRAY(SELECT m.queue_id FROM queen.consumer_groups_metadata m
                           WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group);
BEGIN
    IF p_group = '__QUEUE_MODE__' THEN
        RETURN 0;  -- it begins at the start, always
    END IF;
    PERFORM 1 FROM queen.queues q WHERE q.id = ANY (v_qids) ORDER BY q.name FOR KEY SHARE;
    v_ids := ARRAY(SELECT m.id FROM queen.consumer_groups_metadata m
                   WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group
                   ORDER BY m.id FOR UPDATE);
    UPDATE queen.consumer_groups_metadata m
    SET subscription_mode = 'timestamp', subscription_timestamp = p_at
    WHERE m.id = ANY (v_ids);
    -- Where the scan need not look was found out with another subscription.
    DELETE FROM queen.consumer_watermarks w
    WHERE w.queue_id = ANY (v_qids) AND w.consumer_group = p_group;
    RETURN cardinality(v_ids);
END $$;


--
-- Name: cluster_counts; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.cluster_counts (
    name text NOT NULL,
    value bigint NOT NULL
);


--
-- Name: consumer_groups_metadata; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.consumer_groups_metadata (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    tenant_id uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid NOT NULL,
    consumer_group text NOT NULL,
    queue_id uuid,
    partition_name text DEFAULT ''::text NOT NULL,
    namespace text DEFAULT ''::text NOT NULL,
    task text DEFAULT ''::text NOT NULL,
    subscription_mode text NOT NULL,
    subscription_timestamp timestamp with time zone NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    conflation boolean DEFAULT false NOT NULL
);


--
-- Name: consumer_watermarks; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.consumer_watermarks (
    queue_id uuid NOT NULL,
    consumer_group character varying(255) DEFAULT '__QUEUE_MODE__'::character varying NOT NULL,
    last_empty_scan_at timestamp with time zone DEFAULT '1970-01-01 00:00:00+00'::timestamp with time zone NOT NULL,
    updated_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: count_sources; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.count_sources (
    source uuid NOT NULL,
    number bigint NOT NULL,
    told_at timestamp with time zone NOT NULL
);


--
-- Name: group_stats; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.group_stats (
    queue_id uuid NOT NULL,
    consumer_group text NOT NULL,
    backlog bigint NOT NULL,
    waits_oldest timestamp with time zone
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='1000');


--
-- Name: hotlist_repairs; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.hotlist_repairs (
    tenant_id uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid NOT NULL,
    queue_name text NOT NULL,
    consumer_group text NOT NULL,
    partition_name text,
    repair_at timestamp with time zone DEFAULT now() NOT NULL,
    reason text NOT NULL
);


--
-- Name: kv_stats; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.kv_stats (
    tenant_id uuid NOT NULL,
    keys bigint NOT NULL,
    bytes bigint NOT NULL
);


--
-- Name: kv_version; Type: SEQUENCE; Schema: queen; Owner: -
--

CREATE SEQUENCE queen.kv_version
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    MAXVALUE 9007199254740991
    CACHE 1;


--
-- Name: log_consumers; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_consumers (
    partition_id uuid NOT NULL,
    consumer_group text DEFAULT '__QUEUE_MODE__'::text NOT NULL,
    committed bigint DEFAULT '-1'::integer NOT NULL,
    batch_end bigint,
    worker_id text,
    lease_expires_at timestamp with time zone,
    lease_acquired_at timestamp with time zone,
    batch_retry_count integer DEFAULT 0 NOT NULL,
    retry_offset bigint,
    attempt_offset bigint,
    attempt_count integer DEFAULT 0 NOT NULL,
    prior_attempt_offset bigint,
    prior_attempt_count integer DEFAULT 0 NOT NULL,
    total_consumed bigint DEFAULT 0 NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    lease_conflated boolean DEFAULT false NOT NULL,
    expired_to bigint
)
WITH (fillfactor='50', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='500', autovacuum_vacuum_cost_delay='0', vacuum_truncate='false');


--
-- Name: log_dlq; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_dlq (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    queue_id uuid NOT NULL,
    partition_id uuid NOT NULL,
    consumer_group text NOT NULL,
    "offset" bigint NOT NULL,
    message_id uuid,
    transaction_id text,
    trace_id uuid,
    producer_sub text,
    payload bytea,
    encrypted boolean DEFAULT false NOT NULL,
    error text,
    retry_count integer DEFAULT 0 NOT NULL,
    created_at timestamp with time zone,
    failed_at timestamp with time zone DEFAULT now() NOT NULL,
    partition_name text,
    timer_key text
);


--
-- Name: log_dropped; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_dropped (
    queue_id uuid NOT NULL,
    partition_id uuid NOT NULL,
    "offset" bigint NOT NULL
);


--
-- Name: log_leases; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_leases (
    worker_id text NOT NULL COLLATE pg_catalog."C",
    partition_id uuid NOT NULL,
    consumer_group text NOT NULL
)
WITH (vacuum_truncate='false');

ALTER TABLE ONLY queen.log_leases REPLICA IDENTITY FULL;


--
-- Name: log_partition_keys; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_partition_keys (
    id uuid NOT NULL,
    queue_id uuid NOT NULL,
    name text NOT NULL COLLATE pg_catalog."C"
)
WITH (vacuum_truncate='false');


--
-- Name: log_partitions; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_partitions (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    queue_id uuid NOT NULL,
    name text DEFAULT 'Default'::text NOT NULL,
    last_offset bigint DEFAULT '-1'::integer NOT NULL,
    log_start bigint DEFAULT 0 NOT NULL,
    txns_start bigint DEFAULT 0 NOT NULL,
    segment_count bigint DEFAULT 0 NOT NULL,
    stored_bytes bigint DEFAULT 0 NOT NULL,
    newest_at timestamp with time zone,
    last_write_at timestamp with time zone DEFAULT now() NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    oldest_live_at timestamp with time zone,
    oldest_txn_at timestamp with time zone,
    CONSTRAINT log_partitions_name_check CHECK ((name <> ''::text))
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='500', autovacuum_vacuum_cost_delay='0', vacuum_truncate='false');

ALTER TABLE ONLY queen.log_partitions REPLICA IDENTITY FULL;


--
-- Name: log_segments; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_segments (
    partition_id uuid NOT NULL,
    base_offset bigint NOT NULL,
    end_offset bigint NOT NULL,
    created_at timestamp with time zone NOT NULL,
    blob bytea NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0.1', autovacuum_vacuum_insert_scale_factor='0.3', autovacuum_vacuum_cost_limit='4000', autovacuum_vacuum_cost_delay='0', vacuum_truncate='false', toast.autovacuum_vacuum_scale_factor='0.1', toast.autovacuum_vacuum_insert_scale_factor='0.3', toast.autovacuum_vacuum_cost_limit='4000', toast.autovacuum_vacuum_cost_delay='0', toast.vacuum_truncate='false');
ALTER TABLE ONLY queen.log_segments ALTER COLUMN blob SET STORAGE EXTERNAL;


--
-- Name: log_timers; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.log_timers (
    tenant_id uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid NOT NULL,
    queue text NOT NULL COLLATE pg_catalog."C",
    timer_key text NOT NULL COLLATE pg_catalog."C",
    partition text DEFAULT 'Default'::text NOT NULL,
    deliver_at timestamp with time zone NOT NULL,
    txn text NOT NULL,
    message_id uuid NOT NULL,
    payload bytea NOT NULL,
    payload_zstd boolean DEFAULT false NOT NULL,
    encrypted boolean DEFAULT false NOT NULL,
    producer_sub text,
    attempts integer DEFAULT 0 NOT NULL,
    last_error text,
    claimed_until timestamp with time zone,
    claim_token uuid,
    shard smallint GENERATED ALWAYS AS (((hashtextextended(timer_key, (0)::bigint) & (63)::bigint))::smallint) STORED NOT NULL,
    visible_at timestamp with time zone GENERATED ALWAYS AS (
CASE
    WHEN ((claimed_until IS NULL) OR (claimed_until < deliver_at)) THEN deliver_at
    ELSE claimed_until
END) STORED NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL,
    updated_at timestamp with time zone DEFAULT now() NOT NULL
)
WITH (fillfactor='70', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='500', autovacuum_vacuum_cost_delay='0', vacuum_truncate='false');


--
-- Name: maintenance_leases; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.maintenance_leases (
    task text NOT NULL,
    period_ms bigint NOT NULL,
    next_due_at timestamp with time zone DEFAULT now() NOT NULL,
    lease_until timestamp with time zone,
    holder text,
    fence bigint DEFAULT 0 NOT NULL,
    last_start_at timestamp with time zone,
    last_end_at timestamp with time zone,
    last_duration_ms bigint,
    runs bigint DEFAULT 0 NOT NULL,
    enabled boolean DEFAULT true NOT NULL
);


--
-- Name: position_metadata; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.position_metadata (
    partition_id uuid NOT NULL,
    consumer_group text NOT NULL,
    metadata text NOT NULL
);


--
-- Name: queue_minutes; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.queue_minutes (
    queue_id uuid NOT NULL,
    minute timestamp with time zone NOT NULL,
    broker text NOT NULL,
    push_requests bigint NOT NULL,
    push_messages bigint NOT NULL,
    pop_requests bigint NOT NULL,
    pop_messages bigint NOT NULL,
    pop_empty bigint NOT NULL,
    ack_requests bigint NOT NULL,
    ack_completed bigint NOT NULL,
    ack_failed bigint NOT NULL,
    dead_letters bigint NOT NULL,
    transactions bigint NOT NULL,
    lag_sum_ms double precision NOT NULL,
    lag_max_ms double precision NOT NULL,
    parked_seconds double precision NOT NULL,
    partitions bigint
)
WITH (vacuum_truncate='false');


--
-- Name: replication_barrier; Type: SEQUENCE; Schema: queen; Owner: -
--

CREATE SEQUENCE queen.replication_barrier
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;


--
-- Name: retention_history; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.retention_history (
    id bigint NOT NULL,
    partition_id uuid NOT NULL,
    messages_deleted bigint NOT NULL,
    retention_type character varying(50) NOT NULL,
    executed_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: retention_history_id_seq; Type: SEQUENCE; Schema: queen; Owner: -
--

ALTER TABLE queen.retention_history ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME queen.retention_history_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Name: stats_state; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.stats_state (
    only_row boolean DEFAULT true NOT NULL,
    started_at timestamp with time zone NOT NULL,
    took_ms bigint NOT NULL,
    CONSTRAINT stats_state_only_row_check CHECK (only_row)
);


--
-- Name: stream_queries; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.stream_queries (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    tenant_id uuid NOT NULL,
    name text NOT NULL,
    source_queue text NOT NULL,
    sink_queue text,
    config_hash text NOT NULL,
    created_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: stream_state; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.stream_state (
    partition_id uuid NOT NULL,
    query_id uuid NOT NULL,
    key text NOT NULL COLLATE pg_catalog."C",
    value json NOT NULL,
    window_end bigint,
    updated_at timestamp with time zone NOT NULL,
    flush_stale boolean
)
WITH (fillfactor='50', vacuum_truncate='false');


--
-- Name: system_state; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.system_state (
    key text NOT NULL,
    value jsonb NOT NULL,
    updated_at timestamp with time zone DEFAULT now() NOT NULL
);


--
-- Name: timer_stats; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.timer_stats (
    tenant_id uuid NOT NULL,
    timers bigint NOT NULL,
    bytes bigint NOT NULL,
    counted_at timestamp with time zone NOT NULL
);


--
-- Name: traces; Type: TABLE; Schema: queen; Owner: -
--

CREATE TABLE queen.traces (
    seq bigint NOT NULL,
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    queue_id uuid NOT NULL,
    partition_id uuid NOT NULL,
    partition_name text NOT NULL,
    transaction_id text NOT NULL,
    consumer_group text NOT NULL,
    event_type text NOT NULL,
    names text[] NOT NULL,
    data json NOT NULL,
    broker text NOT NULL,
    created_at timestamp with time zone NOT NULL
)
WITH (vacuum_truncate='false');


--
-- Name: traces_seq_seq; Type: SEQUENCE; Schema: queen; Owner: -
--

ALTER TABLE queen.traces ALTER COLUMN seq ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME queen.traces_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);


--
-- Data for Name: broker_minutes; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.broker_minutes VALUES ('2026-12-26 04:05:00+00', '01a2b086-8a20-72b7-831d-d267b87f1fb6', 'queen-a409e1c0', 1, '2026-12-26 04:05:36.957981+00', '2026-12-26 04:05:41.233357+00', 0.081455, 0.002204, 138817149.140992, 17.101504, 0, 4, 79, 0, 24, 57.02800599999999, 50, 4);


--
-- Data for Name: cluster_counts; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.cluster_counts VALUES ('ack_completed', 2);
INSERT INTO queen.cluster_counts VALUES ('ack_dlq', 1);
INSERT INTO queen.cluster_counts VALUES ('ack_messages', 3);
INSERT INTO queen.cluster_counts VALUES ('ack_requests', 2);
INSERT INTO queen.cluster_counts VALUES ('dlq', 1);
INSERT INTO queen.cluster_counts VALUES ('pop_messages', 10);
INSERT INTO queen.cluster_counts VALUES ('pop_requests', 5);
INSERT INTO queen.cluster_counts VALUES ('push_messages', 1210);
INSERT INTO queen.cluster_counts VALUES ('push_requests', 9);
INSERT INTO queen.cluster_counts VALUES ('transactions', 2);


--
-- Data for Name: consumer_groups_metadata; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.consumer_groups_metadata VALUES ('65c6cfa8-7814-4f7c-85bb-db761e6a19d0', '00000000-0000-0000-0000-000000000001', 'billing', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', '', '', '', 'all', '1970-01-01 00:00:00+00', '2026-12-26 04:05:39.501326+00', false);
INSERT INTO queen.consumer_groups_metadata VALUES ('5a2656a2-21ad-4434-b290-21e229788115', '00000000-0000-0000-0000-000000000001', 'late', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', '', '', '', 'new', '2026-12-26 04:05:39.777674+00', '2026-12-26 04:05:39.777333+00', false);
INSERT INTO queen.consumer_groups_metadata VALUES ('7f61190e-6b4c-4786-9ad9-66ec7162281b', '00000000-0000-0000-0000-000000000001', 'holder', '203d741c-b4f7-4ab0-86d9-871e872c4ec7', '', '', '', 'all', '1970-01-01 00:00:00+00', '2026-12-26 04:05:39.968188+00', false);
INSERT INTO queen.consumer_groups_metadata VALUES ('18874466-0873-4df9-831b-d1d8a7986464', '00000000-0000-0000-0000-000000000001', 'failing', '203d741c-b4f7-4ab0-86d9-871e872c4ec7', '', '', '', 'all', '1970-01-01 00:00:00+00', '2026-12-26 04:05:40.066775+00', false);


--
-- Data for Name: consumer_watermarks; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.consumer_watermarks VALUES ('dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'billing', '1970-01-01 00:00:00+00', '1970-01-01 00:00:00+00');
INSERT INTO queen.consumer_watermarks VALUES ('dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'late', '2026-12-26 04:05:39.7788+00', '2026-12-26 04:05:39.7788+00');
INSERT INTO queen.consumer_watermarks VALUES ('203d741c-b4f7-4ab0-86d9-871e872c4ec7', 'holder', '1970-01-01 00:00:00+00', '1970-01-01 00:00:00+00');
INSERT INTO queen.consumer_watermarks VALUES ('203d741c-b4f7-4ab0-86d9-871e872c4ec7', 'failing', '1970-01-01 00:00:00+00', '1970-01-01 00:00:00+00');


--
-- Data for Name: count_sources; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.count_sources VALUES ('01a2b086-8a21-733f-8828-e5f07b57bc29', 1, '2026-12-26 04:05:41.230531+00');


--
-- Data for Name: group_stats; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: hotlist_repairs; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.hotlist_repairs VALUES ('00000000-0000-0000-0000-000000000001', 'orders', 'export', 'a', '2026-12-26 04:05:40.966729+00', 'position');


--
-- Data for Name: kv; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.kv VALUES ('00000000-0000-0000-0000-000000000001', 1, 'infinity', '2026-12-26 04:05:40.973519+00', 'orders', '17', '"paid"');


--
-- Data for Name: kv_stats; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: log_consumers; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_consumers VALUES ('41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 'billing', -1, 0, '01a2b086-941b-706b-8c54-1aedf04c4081', '2026-12-26 04:06:39.628648+00', '2026-12-26 04:05:39.628648+00', 0, NULL, 0, 1, NULL, 0, 0, '2026-12-26 04:05:39.501326+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'billing', 0, 2, '01a2b086-941b-706b-8c54-1aedf04c4081', '2026-12-26 04:06:39.628648+00', '2026-12-26 04:05:39.628648+00', 0, NULL, 1, 1, NULL, 0, 1, '2026-12-26 04:05:39.501326+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'late', 2, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 0, '2026-12-26 04:05:39.777333+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 'late', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 0, '2026-12-26 04:05:39.777333+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 'holder', -1, 3, '01a2b086-95fd-72b2-addb-a93868719e35', '2026-12-26 04:10:39.988282+00', '2026-12-26 04:05:39.988282+00', 0, NULL, 0, 1, NULL, 0, 0, '2026-12-26 04:05:39.968188+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 'failing', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 1, '2026-12-26 04:05:40.066775+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'totals', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 1, '2026-12-26 04:05:40.713306+00', false, NULL);
INSERT INTO queen.log_consumers VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'export', 1, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 0, '2026-12-26 04:05:40.920355+00', false, NULL);


--
-- Data for Name: log_dlq; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_dlq VALUES ('649641ce-52c6-473e-87e5-d709a4c71cd7', '203d741c-b4f7-4ab0-86d9-871e872c4ec7', '06980814-5042-4c22-9409-3ca89a6e000f', 'failing', 0, '01a2b086-95ae-7340-b085-30a5546a9c38', 'x', NULL, NULL, '\x7b226e223a20307d', false, 'card declined', 0, '2026-12-26 04:05:39.888291+00', '2026-12-26 04:05:40.202238+00', NULL, NULL);


--
-- Data for Name: log_dropped; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: log_leases; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_leases VALUES ('01a2b086-941b-706b-8c54-1aedf04c4081', '3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'billing');
INSERT INTO queen.log_leases VALUES ('01a2b086-941b-706b-8c54-1aedf04c4081', '41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 'billing');
INSERT INTO queen.log_leases VALUES ('01a2b086-95fd-72b2-addb-a93868719e35', '06980814-5042-4c22-9409-3ca89a6e000f', 'holder');
INSERT INTO queen.log_leases VALUES ('01a2b086-9662-7184-a074-f8bba0d8d20b', '06980814-5042-4c22-9409-3ca89a6e000f', 'failing');
INSERT INTO queen.log_leases VALUES ('01a2b086-98dd-729d-9b51-6308b3914347', '3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'totals');


--
-- Data for Name: log_partition_keys; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_partition_keys VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'a');
INSERT INTO queen.log_partition_keys VALUES ('41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'Zürich');
INSERT INTO queen.log_partition_keys VALUES ('6e9e09ae-5cd6-4029-aae6-74452d027791', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'b');
INSERT INTO queen.log_partition_keys VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', '203d741c-b4f7-4ab0-86d9-871e872c4ec7', 'p');
INSERT INTO queen.log_partition_keys VALUES ('9e7964b0-9c1d-496a-a5c5-f58f77688a97', '02daf991-5b32-40e1-bf5d-7ea4b05644c1', 'p');
INSERT INTO queen.log_partition_keys VALUES ('ff9cc523-f49c-44ee-9f1a-a772941e6c91', '81ad95a0-1753-4f35-b151-f9c5cde817fc', 'p');


--
-- Data for Name: log_partitions; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_partitions VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'a', 2, 0, 0, 1, 86, '2026-12-26 04:05:39.365056+00', '2026-12-26 04:05:39.363227+00', '2026-12-26 04:05:39.349311+00', '2026-12-26 04:05:39.365056+00', '2026-12-26 04:05:39.365056+00');
INSERT INTO queen.log_partitions VALUES ('41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'Zürich', 0, 0, 0, 1, 46, '2026-12-26 04:05:39.410521+00', '2026-12-26 04:05:39.41023+00', '2026-12-26 04:05:39.409325+00', '2026-12-26 04:05:39.410521+00', '2026-12-26 04:05:39.410521+00');
INSERT INTO queen.log_partitions VALUES ('6e9e09ae-5cd6-4029-aae6-74452d027791', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', 'b', 0, 0, 0, 1, 46, '2026-12-26 04:05:39.814499+00', '2026-12-26 04:05:39.814184+00', '2026-12-26 04:05:39.813375+00', '2026-12-26 04:05:39.814499+00', '2026-12-26 04:05:39.814499+00');
INSERT INTO queen.log_partitions VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', '203d741c-b4f7-4ab0-86d9-871e872c4ec7', 'p', 3, 0, 0, 4, 180, '2026-12-26 04:05:39.938031+00', '2026-12-26 04:05:39.88792+00', '2026-12-26 04:05:39.887199+00', '2026-12-26 04:05:39.888291+00', '2026-12-26 04:05:39.888291+00');
INSERT INTO queen.log_partitions VALUES ('9e7964b0-9c1d-496a-a5c5-f58f77688a97', '02daf991-5b32-40e1-bf5d-7ea4b05644c1', 'p', 0, 0, 0, 1, 135, '2026-12-26 04:05:40.285705+00', '2026-12-26 04:05:40.267493+00', '2026-12-26 04:05:40.266959+00', '2026-12-26 04:05:40.285705+00', '2026-12-26 04:05:40.285705+00');
INSERT INTO queen.log_partitions VALUES ('ff9cc523-f49c-44ee-9f1a-a772941e6c91', '81ad95a0-1753-4f35-b151-f9c5cde817fc', 'p', 1199, 0, 0, 1, 13367, '2026-12-26 04:05:40.554469+00', '2026-12-26 04:05:40.554206+00', '2026-12-26 04:05:40.55336+00', '2026-12-26 04:05:40.554469+00', '2026-12-26 04:05:40.554469+00');


--
-- Data for Name: log_segments; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_segments VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 0, 2, '2026-12-26 04:05:39.365056+00', '\x28b52ffd24634d0200c4031d0000000001a2b086938373989e76cf386eb6d2b1020061317b226e223a20307d9f903772dc82fa0c0200613231a04565d04620e1cc02006133327d04006048202fc052c8a19e9b3abe5a');
INSERT INTO queen.log_segments VALUES ('41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 0, 0, '2026-12-26 04:05:39.410521+00', '\x28b52ffd24210901001d0000000001a2b08693cc704aa9c147d2dc9243ba02007a317b226e223a20307d182b5c98');
INSERT INTO queen.log_segments VALUES ('6e9e09ae-5cd6-4029-aae6-74452d027791', 0, 0, '2026-12-26 04:05:39.814499+00', '\x28b52ffd24210901001d0000000001a2b086956173648b03534ae5cd77f6020062317b226e223a20307dbdfa100e');
INSERT INTO queen.log_segments VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 0, 0, '2026-12-26 04:05:39.888291+00', '\x28b52ffd24200101001c0000000001a2b08695ae7340b08530a5546a9c380100787b226e223a20307d0e726a8d');
INSERT INTO queen.log_segments VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 1, 1, '2026-12-26 04:05:39.905878+00', '\x28b52ffd24200101001c0000000001a2b08695b9718d9aaf683d9f9a5ea00100797b226e223a20317dabbe4242');
INSERT INTO queen.log_segments VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 2, 2, '2026-12-26 04:05:39.92349+00', '\x28b52ffd24200101001c0000000001a2b08695d2712fb975eeb01100f3830100787b226e223a20327d6b03791f');
INSERT INTO queen.log_segments VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 3, 3, '2026-12-26 04:05:39.938031+00', '\x28b52ffd24200101001c0000000001a2b08695de714e8b5cabe363678c250100787b226e223a20337d1ffa8ccb');
INSERT INTO queen.log_segments VALUES ('9e7964b0-9c1d-496a-a5c5-f58f77688a97', 0, 0, '2026-12-26 04:05:40.285705+00', '\x28b52ffd247ad10300760000000401a2b0869725734b9f6311653ab34457020073317b22656e63727970746564223a2236727a7a472b35507669343d222c226976223a22494833466c38765063664d48377845335351435032413d3d222c2261757468546167223a22484f6b6f3148616536664766464269556f4e663943413d3d227d6b03716f');
INSERT INTO queen.log_segments VALUES ('ff9cc523-f49c-44ee-9f1a-a772941e6c91', 0, 1199, '2026-12-26 04:05:40.554469+00', '\x28b52ffd649a824da101ecb002160000000001a2b08698047353be7983c6ce296b4b02006c3030bf392831ea3bf5fd02006c3154800c3af501ed7df502006c32816f64c1a62deb0102006c33822adced21104a2702006c3483a41da5b851e29002006c35841ca0be9dc4f68402006c36858d2a50b1bb7a4e02006c3786f4762856e7b8b102006c388704f659d7db592502006c39301788eed714b328b87f03006c3130892e647b30db5f01318a64cbb73ef4400a328bdfb90509db95e8338c04dcf2e59ddfaf348d9baeb6546241b3358e4eacaae29741aa368f40be7416e1a5d337905c5631e2b8f9843891bdfbe4a962cdc139925939ed384ab75603006c323093c8f8d9415ead873194da84824c4e29cc32950c711497f6df083396bff3a24ebd6ebb3497a720f8decf240d35980d5ca9e701b5d936999174e2e1f8915e379a717853b49c0b8c389bee1fdb5563119e399c68e581ccf5f79b03006c33309da72548a872dc3c319ef7ee955003584d329f5cc922a489899133a04bbbb3644d5b9334a1dd4c9e1494064a35a20c9c80abcd72e436a3af8aa1c0a2e70737a451f7ba3003933538a5020f475b3fa34539a6b839c1056b781403006c3430a798d4cd5791440231a891f8ef5390cf8032a90285da1c1c70b433aaa1a61aaa32a95834ab9672a3c57994a135ac6bea6638c6a4ea36adad1003842c89d837aea61eb48b7af49938afc49eab695b723739b058a1019069c72903006c3530b19fb35c5b2da54031b235bc0859ab889532b345e84eb2d522ce33b47ee245a4cb516e34b5c0233dd5a736a135b6bfe3dd050dd9c236b78461d1c8377f3437b85dcbb21bc612f238b9bde9e522dcd58839ba27bdd4e9c004e803006c3630bbeff6a348cc619a31bcc8162658a5067c32bdb20097b200354333be8a9cc14233ba4134bf3d73014fb0db5f35558067758ed7a5df6a368130bf93395ae6823782a0a17c10d1c8be388356e4a173d8c29d3984edc880abada63503006c373085aa5f2c8109db88318654f0d7d252fa2c328708997964010c923388bd7496b19db9653489fd1f4434973205358a9812e20ff2be5e368bb9d126cfed266e378cd2af58f119f155388da258fb1e2de85d398e53a28f7423c53203006c38308f5047b1da95e00e3190a1dd9fb87867ca329156653c1474f9f73392ccbca6dde82b31349342612f3902fe773594e19621405accd73695ba475f5b0f5a803796cf28889d7fab9b3897399c95d11fa9a9399868af8dcb22e72303006c393099a47bd9e2e305cd319aac332c6edda128329bd0cc44cc1fa1c6339cd6e84d95275302349d70f231279a0fb1359e74c27015ebcfee369fbe283c4fbeed3437a08c63c8213bba2838a104fad5ce4183aa393018a202322604e6816304a3a792a15d9435cf31a4fb3c080521631032a52d63186e431e9733a644274ff0aa116234a7dca321388bcdb635a88b43996210821a36a96b2afaf379261f37aa7a8709ef297f7938ab4b3b37df87d9d339ac10e080d3dcaef83130ad87750895b7f7e631ae427453746a850c32afee01f744ab6e8333b027d85ced7452bf34b1b359295ac7b25235b2cf0b2652f9105a36b33cb4069ed32ce137b4fd5744d357f29d38b5251fdd4ba3fd2239b65326f902987dbb3230b7926f1a56157fb331b805570faa29306b32b990b73398d8eaec33bac4f48d4caee8cb34bbad5b3e6f51b13135bca477fc9ac4509e36bd3e387f09766ba337be783fc614099d5938bf7cab38ee29a207395680e86691ba5b1fd63330819d7aaa48144ceb31824caecae5026e893283c86b6924dd528233841b45d04748866834857ac91472ddf32b3586d07387dd60ab913687655706ceb8fecb37881f1406c16da59e3889aa0bda952d0b64398a313af9ac1f143e34308bca99a93992a3cc318cd9d8668e8eef8d328df5a94b8be3fc05338ee90a452243095c348f090e7d5ae0f883359023eb417fc431073691665df9bc3010b137924be0c040d518573893899ebc8e5fd82039947671de1370d0073530950bda30c7938bf03196c24d0ae8542278329726b398f9ec3d86339826d8a6426bef6034991b7e0ea1acc5c8359a224344dc57b1a1369bcacbc517c2ec1a379c658a65207126e7389d5011c2a0ee9327399e817f86ba95101836309f457b3e0742ff3f31a075afd6a94407c032a10c0303e40f427e33a2568757f219064034a35067fa364139cf35a49d750b0e98f39236a58ca9795447d0ce37a67f95b8d4d92b7d38a758b5be177e62b239a898007fa54c96d93730a9aed74206a8624531aaa99c73c81cfe4632abaf1cd6143001d033ac9fbe133df5c98b34ada1e4695e6a4e6a35aef881c8d44e657b36af280903c2d6411f37b083c1edf979c77738b10e64033b81733139b22022388e93de6e3830b306fc5a437b93d431b44c469e8c6b783d32b591438a4cca917e33b623d2ed28f3b2dd34b75024a994ed6f4835b8fb5b9cb235a44036b93abc74492ecacd37ba1391839502fd3238bb2d310f685d0bc439bc83147a0c4352f63930bdc7c8d629fdcafe31bee0507388eba65632bfaaaacb83a331b6335780271471a82b8a933481fd1bbcc82a174f358204e6fe07fcea683683fa4bda61331c7c37840139aa63e875c03885a5532a60df6507398684eedee3cbdbbc0487fde60a1319108e3188fa41eb56dee5e83289d1cd49b9d5095f338a62f6e6892e91f4348b68d17c49999f3c358c7957c39e0560e8368d296e5a3376a3d9378ee307e3d89dd297388fdaf27958eb9d1d3990088ec82f2594bb57911cd81f647a77e104006c3257921c09552a7318d75793ddf1b2067dacbf57942326394c0e6e405795c178ccc45e63ab5796ad841b7a380e3957975264fedc3ced545798aaabc1094398c057994d3a9ba13f3568579a038c0ba08c96ce04579b07b55d9c75bf5b579c86207d4f80becb579d8c9aacbb5345579e5e8632596608b4579f22579b17a3b98b57a0fbd19a9e54240857a17b2a1cef8080ba57a2588fe32dcaf63157a3b23d3848bdfca057a4e2330514df7f57a5bb98f1b34a429a04006c3257a6947c744b4edb8c57a77f03fda8b23257a898cffc206f466057a97f7d321db302ec57aa7bb0245b7ab7a857ab21b2c5d5712a3e57ac17853a7780a66c57ad34e5f15836450a57aecc8792fc81ce260457afd82fad85be48b657b07bfeb26f132057b1a3a1732a6881c257b23cc5ccf319fb1f57b31900770ced234f57b4e23c8880a3c0e657b5a930dd23d54b6e57b6564bf709bfaced57b794afba7ddf44eb57b87095dbbe17e2a10457b92340e7494fc257ba49959562e74ac957bbedb269fb08ce6657bc61650c8496d1c857bd3476bbbcf1b20657bea92de25588084b57bf1f2d57c4bab3af5880feb4c2daf682c55881ecee8a3d91f47858823c9d1041638e5883189e4c8da873be04006c3258847eb047e08bad42588586723c54edf56758863f0fbaa78650f8588710448b83bc7f7d5888099b084cd01dfb5889051e3be4c89d90588ad135d80d0706ca588b879adc6e1283fa588c6f4250d9fda58604588d971f7807bec68a588eac9b048262cd6b588f21927a27da5ba958909723676186162d58917bdb5a0ca44e3f5892df34317635aabd5893ac06764cf432f25894c06e54acc75ade58951023f952e74af95896da40d2bc6ff59304589741552954abda435898fe09b1e2d98d055899107a23174a09589a98ca96cef1aa589b679aaa363524d1589c5b3923eff65800589da92d0330e2eb589ed2cb73aaee0cb7589fc2a82a8942e458a05ef05e7b7ce80b0458a110c50741f70fd058a26ad1f25fd9f12158a3d15a4fd390c22a58a4fa62573908cf2458a5525779b4f92458a68da7271ca6a558a774c51ce06837d858a86151c5d875c01b58a950f50af5169e9258aa506b499565c28a0458ab21beddd0fca9d558ac88e9e4a611682258ad063aef4bf76f4058ae141b5a905b2d9358afa217a659736a3d58b08c5d5079ae3bd358b1233d39e540483358b26fe6d14b3e60ec58b3ad7ef22d5173fb58b467ff66e61903410458b5b9ecb97709a18158b6a2e14299bae43b58b71c4c2b418417b558b828a766376ddc9158b9f1a3b7c49f0bb258ba9edd913509246d58bbddaa4bac0f29ca58bc7344c419795f1a58bd09d7a83ec1dbf258be02592c14844ef10458bfd18e74a1f972c0598069c3b3d8add45981273feed2c613135982df6fb931e158a05983addd7f2ed913e45984a3ff06aa007efe598514cc998dc43a2459862f3bf83f5aa335598712788385bbd1598898ce70f9c5c3d904598946693019690827598a227554dda25eeb598b68f8f57ac8f87f598c8a8f621565ec2f598d36ea0d5f16c18e598e112cc09b2661cb598fb9f4cbf11150cd59906cb4727214babc59912a7db0fe5a756259923a35e948f3a2510459930846f3c3fa128259941d8c5b5f363359951a56d0aee0e34b59965ef797d346d3b359974c9cf7e4f4455e59984a2471d454c4f359998b6330f3eaa803599a183f25720d81f7599bab27a4a6aca24e599ccb41007fb796599d43444cbc7b742c04006c33599e78066d44094800599fb95ee5a6668cf859a0d1bb80925dccab59a1ce4701401191a659a213a551ad5d9f59a3ea9ebcc445af4359a4e6f5426b869edd59a5a9d8397a66ae59a63da9192b384a140459a7ea7ab15caccc5859a80edf04a9cea3be59a9471c4cae856259aaa1fb2c65849df059abe5302793399659ac80708d6227a94d59ad2283a3e06a301c59ae1d30dc6386cf3159afde46fc54d75a3a59b0b3f2b022015ccc0459b1f3766cfc27e76459b2a21ee498ccf6e559b3e3bc057f4551c159b4836ef1ec4cdf59b549991f5701696e59b6736078b996298659b7a470c6bca9d49d59b85be5c9c4f530c859b9053e75674817a559ba32127204f21c370459bb00b9a7b38e712d59bc5624f85ce02f1959bd6a788a3acb248859bedc4ecb017ee26a59bf007441d3ffe65a8013a78b8aece2955a813565a5f4c73c5a826e54ed792db0e05a839ffced5b3f6ce65a8491f577acbcb36b045a854b86016b9b2f8d5a86275bd64fec74f95a870a015b9b779da35a882f01e2f8fddce85a895492d77c74765a8a1c6270a986085a8b865e1f7143c2475a8c9b5d168985f8e75a8df83c4683e0b75a8e9b2cb36a8091b7045a8f1e1c03ec6673e25a90e456ccf55eb9bf5a910478da1dbb3a085a9216116f3df6860f5a935b799a8c671b1b5a9428ff87e6994bf05a958a210b9b6155505a9658ef5a5c74d2ef5a9713f3fa3c2fc5685a98b7ef5514b18801045a99901b3ff257a62e5a9ae1c4bf9a6acf725a9b77cf646a0347bd5a9cef8d60792beb435a9df22e65802040a75a9ea5a40916b4e54c5a9fd3c4e541077a875aa0b82bf79093fd495aa1b292c25268b6925aa2f9ce75034bba5aa3ff77194564825704006c345aa45e89e1ecb63e0d5aa50b8a55ae160d3f5aa634a4003b62ac5aa73d07ea82e481245aa8d44d75b64c4dc15aa900070832051c045aaa7365521d037ac85aabaceb76d6b52c545aac0ede9d74291a36045aad2b1e795f88a8215aae6db73df55a73285aaf32be3bba26bc955ab048ca9ac6940c4f5ab116a20dbe9bd6835ab27a17582646f8e35ab3f0e3bf2209b0ed5ab4e0d739900925e45ab57e66ad4c66dd345ab6cf6dad91525af1045ab7c01c44bd70245ab835f93a9ced218b5ab9478db9d20480295abad828b93d46b9ee5abbcd2b3f6b28c7c95abc45bb53019dd6145abd3aa13f177219bc5abeb699e604b4e9235abf317fdb1017875b800f6064190851f2045b81a834d4fd66c15d5b821bf09fc16ff75e5b8367c4e12fc48a5b84dd21cd2561c05b85a89b3c2a1e5dd15b86f6566b94eddf6e5b87c2f083d6822cf55b88b7cce41964e7705b89eac08b317dbf3b5b8a9b7fda73be2597045b8b13138749487b005b8c5cd09c468c8b7d5b8d28bbec643f3d1c5b8e5629d69142bb985b8fe21429478b60a95b903197a9e2d20f315b914a43ec406d575b924d0219c62ca1475b93e963766eba116d5b94e67e8d2e240e5b95862546df95847304006c345b96753ce10138b15b970c896e4a994e855b9815005ce6330daf5b99ad35d6925bfac55b9a4a3a3c4fc1c65b9bc6537d650be75b9c32b83b4e7c437a5b9d4c28ff9d3579f35b9e0397dc05f60e0b045b9fd0d1beae3be8ca5ba09208dad01764035ba171429b805d835ba2107245cfad21cc5ba34e30493d6275ae5ba471c2158b60fb5ba5fc282bf263c7b65ba69ffc5c0f89e71f5ba73f4fc25d89935ba87d0c20d4be175ba960c37f2426cb5baa4fe15796b08b6904006c345bab5f4360427318d25bac744449d83c3c5bad4ae2ea688f135bae35d47ae71797cb5baf72969aff9a86155bb0929d1de554527c5bb14a57263b2d549d5bb215aae1cf3e13f4045bb3f0c70d01ce907d5bb4eb9d308f53d9475bb5e351c465004cac5bb6f29771319191795bb7cb68f8e0783c6f5bb851a737167eb1d75bb9f2ed1b5e2a03195bba50fefbdeab405bbb2d0f65d4ad7e085bbc4f5028282ea6e704006c355bbd306dfcab34b1f15bbe47157d20d4073e5bbf12767cbac946945c802e596aeb7310215c815a5c4e062cc1b45c823e15cda7397c375c830955a8c9eed9fd5c840b04a27f64f25c85f4b999c2380e175c86bb4ab1cfd88949045c87efb76567a9bce35c88de36a9dfcf7e155c8975936669814db75c8a7c6948e85a95395c8bac5c69541a8ad15c8c6953b6cdb3432d5c8d3ccebcd24672455c8e82b41b83a0d9c05c8fcdfe96bd0e03105c9015e66e29f09e5c045c91c641f5ca7684aa5c925deb4d39fdce5c93346e8429d901a75c9429a4256231075c95ba76481c24815c96fe1e4779d5bcf55c976cfcc2799510825c983360eb0bfac7145c999235238e18cf2c5c9a45b78434e76ce1045c9bd2ea5a5690ddfe5c9c252bcbfb2226345c9d0d1f5cb362b3a15c9e0b8af4c662685c9f21044dd8a156ce5ca0d86f689720d8ca5ca187f61d8556057c5ca2e3c3005e8642755ca39c8f91c8590ade5ca4f304284131dd3c045ca5dfc7deefac42525ca668112373621af85ca7982cc843e734875ca862b2a90a1d41c65ca96d42d90b3098965caa3dd2604ceb1df65cabf94b5063b74f055cacc80e3d126005b85cadfc42742a7610355cae8991a2a02911be045caf239f259f11ece45cb0da92949b91c5745cb1d8073d1508e9895cb28effa72000e5d25cb340fd99b89545f95cb4cb076fce179c8a5cb556808eb2dab44e5cb6c7be37dc655be85cb70991db439e53595cb86b4f5fa06d2e5cb97a84c27c6fe58004006c355cba9fc7ce2fa375e05cbbc126a51ba62b575cbc784310718719a05cbdf96dd96aeb7cc45cbe669f709b4d769d5cbf5fab0bd059625d804c9abc116cb0ff5d811dde9ad413225d824520685d0bd94d045d831357696ecf6b465d844d26c5c0b804ea5d853aee2d8c3e2a5d868190eb041640d05d873a42ec66db655d5d88c65356d55527bc5d8942308de20706fa5d8aad9c6e193d6e5d8bd642e856102d615d8cd55dc5df9b8e71045d8d0a1e957b4966ba5d8e4ad1d0629ae77e5d8f4fcd13a51ecf5d90efaaf4512621915d91865b9a870d65f25d9244885a914f6f8e5d93fd1ca628f9ae185d94713b2cc76e4b5d95ddec15d58926695d96cf98737553056804006c365d9768c94d16c55f925d980b486a38f96f755d991918487e56e0075d9a15f2f235b12fd05d9b3194c78230f25a5d9cbb1485008af8705d9dd328e09bd2ea0a5d9ee18b3505cc2e695d9fdb7958397d2ad15da0803fe2f97bc35b045da1850bf3ae7cf6d25da2f64e842e04e2325da3bb57688e973de55da481846ea3051ddb5da597db6208ec2e5da6e2dc178a2c705f5da711c34e25d291435da84a11e1a79c3c3f5da95e84be0756e2d45daadd7e02f5a47738045dab2c7ef80f72cbc75dacd98912faf02ada5dad0d179e6c28886c5daed2b843b90832785dafe805d21cd0d8035db07cbd48c3853ae95db1ed10f9ea3f1c815db2604bf642be094f5db3b867f0a29b77c15db40d262cb73fbbf3045db5b223eee165185db62aa865c5e51a7e5db724bbd27b5307bd5db828ad7442c2afd85db963c26889c0c85dbadb2a3c34c669d75dbb770b5ce8e7f0c05dbc4d8d41177f3d5dbd1704ac15c06b425dbed6499ec34ecc5dbf0f299c79ec905e800a3cf817c4410904006c365e8130f083421dc3ba5e820fb6535934525e83bab1f690958b585e84f60c29509d373d5e85747d6c43e75c465e86bfaee372940cb65e879937677c5bd91a5e887ce81627a86e6e045e8969910638890ede5e8a5f9664c0e0acb05e8b8dc0c6a870fd915e8c0529790a794c415e8d28c8342d1282b75e8eeb9dc048f204655e8f083bc0ef6b0e965e90ec81ad847221465e910a1fad192548bc5e92a7bdbe8cfd1128045e93b21d8d942c725e9462b92652a6bd5e95013afb5262279a5e96c1738d00e9150c5e97c751a2f486995e98e8a95bd1ab32575e9919feeb434b2ed65e9a9c75dc754294dd5e9b10458ef9a02fa65e9c30575c6dd6c522045e9dfb889d134decf15e9efd224cb918b57d5e9f6f8c7e36093f4a5ea0159cd34fb40caf5ea1404c4a68fc1e305ea233243ea4d440335ea30f0c13676bd46a5ea4c71efb5ea989cc5ea5145ccd80ffbd725ea681c38d83b2606d045ea762e82fc41f122e5ea8322d660c8279045ea9cda44aa2b95f215eaa52f9a85d93375eabc826714e381f175eace6f82e7d27375ead1a17383bb376c85eaec9960acd11951b5eaf70bc2aede8598e5eb0cd86444bece1a5045eb1229eda50d8595eb25b706d39daa3065eb38b7958ecb0aecd5eb49c9907e787aeb55eb596802ba54bea5eb6a8d33a6b18d60b5eb710232101d710405eb8489c1cef3d365eb9fc92ef5d0f02855ebabb82611533f2fd04006c375ebb746f315a0119825ebc790d9caef343be5ebd2f4de4e67a6c5b5ebee67407f452814e5ebfc7a7bd402fb8015f801b0cf1569673fc5f81f99f2257a421f45f823a5f4c849a3f355f83c765fd492917ae5f8479aaa4d6d0619a04006c375f851948dd3eb6c8635f863630ed89c24a5f5f8765c104d1561b755f888560a05ac9ef5f891452994e85926d5f8af36015f9ebb7035f8bf3b4b3d46b93575f8ccde244c241f9a35f8d40810583f0da5f8e3d59ddf26992f1045f8f86429ff71d9c785f906687990533dfcf5f9156a09109439ee95f92ef92d67248c45c5f93bf3775d92289875f94b129df2abc59ff5f95f93c083af13bdc5f9602e8dba582b2aa5f97f6086710e8975f98e8f198a2f0662a04006c375f998d8d9ea7cbf2215f9ae5f0b7db376e395f9b583a2db52dd8685f9cf174485eee635f9de991c66943d1465f9e08eaffb2f5fbf25f9f683007df60c5845fa095755009e880c65fa1e4b5e492b0f88e5fa27697349cad67ee045fa32d0d9ea272692e5fa499340aa6c916fa5fa54bc2c5b10677e85fa628a25b17bef3d85fa74bd28c6b595cf75fa856ef289b3f0c765fa953563b6717b6975faa59b23b9cd62d2c5fab93cd55b562ec9e5fac36d1a84fb7c90804006c375fad27078ff3fdc07d5faee962d7703e813a5faf6bc2d9fb4c06af5fb0042cae291ce91e5fb135084e6af53d045fb249b3c9486701ca5fb33b9033b17a765fb4f101145245563f5fb55d7888983348325fb64d5b5d1ab25d7704006c375fb72e5f82caafd25fb8df7e3e774f192f5fb9f6fdb5b9ff17ec5fba2abe6fcf64c81a5fbbebc2b87dbb55065fbcb04af4699d6b5fbd0e440103ac175fbe4d255f77b403a25fbf7f68a3c9f71060808afb62efd06cd60460811f78d7714477f66082005e969eecb27e6083ce565dd870986084317e548f3429e0608533f0166868b960867b95df7822800f6087d432b8cb311c6088de82b200747c60895fc4cb2a9b2514608a02c074913af73404608b8e3d839dd321cb608c307b7d1b9b3a9f608dbeb553c5867515608e6585ccf747cf55608fb5a31638b9316090e5af7f8c873b2560913086819f17090d6092a723249844376093cd7c4bbbf9e5ae60949f4660f6f0dcf9046095d4ac630d7e1c7460966a92cc6659d4609759548414fbc08a6098fc69e0976ea360994ffac01adaf1609a467f392ce8c367609bc2e8f6f6de1544609c82193ea41d313e609d8b25e65b984e1b609eef7f0809a84a2004609fbc05e0ed4574d860a044a8a81cd8694660a1f3297417740a60a2ccf08945f96e5d60a3f73e6414328f5960a4dd76018b018de360a529ad853d94dfdc60a6162235c6f03ebc60a7e7721400001f60a86710829b86b74a04006c3860a91ea5f9a9c78360aaa738ff1daa207960abda028e010f3cc660acc861a5b82d946060adcb7b04e5cce32860ae5265991894578060af4e8ce01d17772960b054cd62e5c4859b60b170a66e00081b3960b28356d25bc60e850460b300e115380ee32460b4506aa8924489c460b5e55c63da5c6e1360b67098e41fd052b360b703bd62eacc695560b8a535b884b0984060b931ade157e4389360ba3d71137f0341b160bb6b2fd3323def5e60bc8ee48ce18d9d60bda04d89387f8860be1015eb6d169b4404006c3860bf834c16e7e220d061802f75753a2ad342618178a0902eddb1676182f3eab9924d58d26183961e37a8d14a226184aaf20c26fef54e61859590b18f6217cb6186bd8d016dfbeae8046187739784f1615eda6188fa0b676b5d7d6189e27ab20c21f86f618a3423338aa60a97618b23b6c2bd3f0fa5618c8f9c4fda74295b618dcabe145b70e5618ed46f379d0066ef618f4f51960c27186190d5bf457327777f04619170b2e471ced8d5619292deacc7480261930ced450b62dd07619408582a41e9aa6861952866602bdeac00619681dcc3164b7c6197eb16e12327b161980cdf7147ff94736199a66c822b4f7b9a619ad972cb405d3c0404619b202b3a54d34078619cbe922641e4b538619d1ea0b4eaec73f2619edd98f2e2327571619f1961c34c90cc6e61a0307b4236aead8b61a12506cc64413ae561a295efb230e15c61a342127a75d59561a47771acc90ba861a5d10bebe907d1fb04006c3861a60d8f68cd45bc2c61a77a88bf704660ac61a837eff145eb9fa861a93d27db221fe961aadaebf61a015d9861abafc5984205782e61ac06e630c2a9f06361ad893f3871e95f3d61ae0c976ba4e851e40461af0a624115d2d161b0dc4a61ec11eb7261b1ef178a901fcb0861b28c634fb497207761b3515bf30fede1ca61b4faeb7ef8156b61b56e92292de0345861b60619e11ae6428261b735b79b74dfd06261b84a96deae302561b913aa779c2cd4ed04006c3861ba825cccedf540e261bba32ec202c0cd61bcc7e73b1ba49661bddce54c9222965161bee43c16b4d57d61bfd76dbbf5678a62802fd91e26361162816f6f80f4707d6282ff9640e4d4697b0462830ddaab4f7c60766284987d8e49adae9e628516f4af5294ad186286d7a87adfe5240d62870f4aa7f7eedee76288ab45e454433c24628918a81ea48eacd1628a2feffe1db8c455628b283f0e5089fa9c628cb9158e0c06215404628d5ae371991d949a628ed114cd5eaa9a628f1285899a07c80662903e26397b6df8b86291f956e594d701d662921a30b47b5b0ca26293454261ca56966d6294ec76ed834adfdd6295077cbaa9d2914a62969ed9a18dfeec230462973d7e81e65131006298eb61d4deeba6ed629929ef27e5e8ad04629a868b029fa96671629b114aec3702dca0629c9382caed1a3a629d09dfee313a112d629e5533572e5ecd629f11e58fa9a2ac1562a036bec7cb0769110462a132ca1bce12314262a2690b9c908b7a62a3b828d48d01196262a427eb50e578601062a525a8b93715e92562a651ec7669adc40862a731e62345905c2162a8ccc9864b62cc7c62a947f2cd6519f962aa3b394537cfd9fc0462ab468621b7a9f89762ac8b5b87290e419062ad16901e5221d7f162ae8f8ed375e6613b62afc3b052b4304eff62b0e00fa6f4d9033862b15d08d7d5762f0a62b26b346106f109ba62b3325c75522a5c0162b4e59fbc5c04b562b54ccbbfc8730f3f04006c3962b677d55a22f37a3962b7024910a1e7601e62b812744845b28d6c62b9859f63b477899362ba55fabe8338661462bbf214de5bc77e4162bcd7ede5839e606562bd0b34ed112a0462bed239b0077ce362bfe7bb1a257f69e904006c396380e6758b5a188c7a6381c24b147f758663825b5fb3f51a44638391694edd455e036384adede97b26ba446385f9ad18befdd1638637a5b1100ec1706387fdd9cbbc4665c96388647a3021ebc2120463899d99697436be638ab4acbf19fb69638b3e07a43f2b1cc0638ca961e149ed5ff5638d7f754852bf10df638e1b4d62c93e1e638ff568d97d5d01d96390196a2eddff315963914d46202f9bf41a6392fa41ec01e114750463932a521cad746d63947da50ad78bb56395563cf0434b9b946396de79923a901ae6639714cc63618aca1c63981de31d580a93ef6399005b2141c439639a353054a60b16639bbeabe6d57d2e92639c1d7d561b05006b04639d9a89fb3d735ef2639e00237f12071dd5639f4c3c541d3784db63a0914eea09df9263a1ccef3d717632cf63a2feb5f0d171ce63a3fe5a02945f9763a4ed6226cb12c70763a5380ad8bd4fa530393019a6c8081846fb2bd505a7828200fd18ec3c31a82e0f6c8a642a1132a9b4ccf040b0f47033aa52f04145eee3b634ab0724d475c2860335ac4db6cba35b721136adc0688c0888dca837aeb5ceba9641301338af1dcdf3c60ae3cd39b0993a6b5d66abf93130b1aa19bbba958f8a31b2f8bbd8d2d5008b32b3ab417ad847bedf33b454344eaeb8550f34b5b3391af5d9035535b6961b9d6d51d42636b75e66920ef0f4bb37b808de8a51c438f138b966c8b0637df56a39ba730d3220b517bd3230bbc408247a4729be31bcc2b6b2deab779932bd9c922580b312c533be2bb9961839f20934bfc29e2027f371d635648016364fc6eae2f43681a39a44a0794c9d3782485469242e5ce2388395f19cfca9aa3039840e3caf015615233330852bb741083ffb7b31860c85d29ab787fe32875cc72382eeb0343388eb0c05aecea83034897684ded3013764358a879a7adc758bdf368b40cf12d274d105378cd755e30ca7d558388d6752447aee63f2398ee4028aecfc329034308fe943b8af107105319009a8d7fe6387983291705482df51840d339256c56b83c478ae3493b24dbea36b464135946ae4e0b762f12f36957977570d619101379625c19156e905713897482fe817c665bd3998a283380482c555353099e99500d6c3aa0f319a80fd1395f0307e329b5f52d56778df1e339c105d976aefb165349dc06fc55e2f0b20359e3ba67dbdb8e5da369f2d58c66ea014a837a07f836daeae232038a18be0c9e7a8bd9239a2088f0f831863883630a3d9f0b92fa983d831a4c386d57650c50332a5256af4f4e3115f33a680220d729b9f5534a7dc85f4787e916235a87dd0bcf4fbbf3736a9206b66d551d62237aa3f94e7960d761038ab9dfe85105a40e639ac974d2b204f1b543730ad8c0352b1e42cf731ae9ebf1d6d7790f132afaf8a7e9f65532033b0d092dfe4ade9ad34b1d3eba7ee79cc2035b2e6d19417ef5df736b398b3a21a327d0d37b4d3b76af8784cf738b53adf754846451639b68a096f971f41473830b7bfc72c54ff602631b88ff7a22fc03b0f32b9069b56381864ae33ba9c009f19a07f7634bb40a5a1ab376a2335bc96c36a46d98fdd36bdb7c6f644a7d97137be93ec356fe4464938bf25efef4fcd0044396580b0edfa78b556d43930816c30f647e2a1683182e5fcf26c9272d9328336185ef1b709923384fe1caf557397e03485b38e382d99bd023586707457001a15353687e8f39d74ef23ad3788a0978638b297df3889a812a5a2301580398a0c9de5aa75d46731658bda643dbf0a7c4e31658cbe289785708c9e31658d218bc0964a21b531658eb295c01e2c898631658f87e5de792fb6aa3165907e2ed4a96cdcd531659190ae12232a9c1631659278a2eb21ffeea831659375b7d7e97df111316594a204c8fbd76ce93165959e5c40bc8d97bc3165965c8f4370add6f1316597bbb73754ac606f3165981f94c389df7f06316599341c0c59c3753131659aac08276180a24631659bfc9789eaeb7e4b31659c967affa06e698131659d2eeee8e39b9fd431659e98f7cf13702daf31659f383babff81af1a3165a0a0b5aba68865063165a16046e0655285213165a2aa5200d3d9449e3165a365680370cbd9083165a4b48a376055f2253165a5aa5bb493b959f43165a68ac4223ce88b883165a787166ec43d9e4a3165a8d62561f6e6a0313165a9ca1ffb8b0b49323165aa94bac751c14ecc3165ab6efb755b9a1bea3165acd66739f1e58a983165ad5693da8e5ff7133165ae0a44852d8a4ac33165afea548946361d4c3165b02d5328971a24f23165b1855a91b01c635e3165b2340d83602397a23165b3e1e47a9b2a993c3165b4a0764419cf72273165b56bb3e97ec19b373165b68f834ee7cb64a53165b76b97d2849584083165b856790bcb707c5d3165b93abed8b794c3793165ba4516a7c7f7239d3165bbc494e71c0ed5e93165bce7982df7ac829b3165bdebeb789f131aa43165bed14bdbf5e760ae3165bf3cafef021b92f031668034bed772b69b683166818cb4e5a0307aaa316682c7660cabcc66c53166839e6536530de1f131668414316abdcb6375316685960acba05ac3fd316686f357cfddbb4468316687a8a2ef35b0b23931668836f743b79e941a316689b515c572bc907331668a892285f0204fdb31668b63fc6e104b9b9b31668c108edaaf12a04331668d012df98c95325c31668eaa7822e468057531668fda0bd6bf6e66bd316690e95103c6d467b6316691943c951ad70448316692e6c8fb71e89e62316693552a181221a707316694049651674b17b2316695a8a2888e153a9031669617bbd723b87fbe316697c5b2c43ceed15331669849b41ce333e876316699c66e2bd7f1a2c831669ac763d5b756f4a631669b93c29e97cb3c9931669cc46ff65b5035d931669d33d4af494812e031669ead6d1eec37655331669f06ad8e0eff159d3166a0c888cd2af463de3166a1311fd6b4c22f723166a2b5d67ef4c1095c3166a3cb6f9b048ccc353166a42784dcc4bb17503166a58065b75b4a79ea3166a6aed722bc058cb63166a79fa7e08c01f5dd3166a88a82bea740261e3166a9aedb07bc9adf0e3166aabacf71cf66c60a3166ab69e1b3f3ada1293166ac58123299a1d4a33166ad220d9abe0542d0313939308936a8544aaa002040002ef416a6e900b31a7843344486f1140015bb30020ec061f90748d3280d6f6ec9667d1271137587d70e15601d7667d878a7fa993ff4078bca563f0be9715efcade112aaa37b8817aaac95f65366ee697df7a6710be7c4a71d10a32ab84f9979cff55c3be6461ee5957f0275a376fc5d6239a661d6188ff49997f4077bda927dfbe1701ee685ee1b22a33a781fd8699d7a5966e6673ccdaa7f0aefe2e6f85c5122a84317399fe95c9bee47fee413bde265a1161ee65e6df041c1779ad732c664ee425333bfea42305972de23ce7fb3d23987d5f3acee1fbaf86e9855e71f6afe673dab226c8195a837c1eb11f7af7bb35621326d0bacb69c375aef7a873afec388a6785ec049e6cfc0ba8a7debd2cdcb10c9b785573e9f1db1d5dc4f8fccfcc6499857b054f566f8ba44b529770803e9b793ec9cbafc775c93798b38fda189e721a6f0abcba322f7a2ad89bd1d89fc8e332190ed3951dd5bff4fe8571ee6c4fad0c4f4da17a43b1b7ad16feafd97ab5d58b2cda5c53efee8247369ef1ae7fa211fd3cbe36b6f73195739a2362293072e79525fde9ba6fdb6ea07fa867fcd838caa1f5c5db3317cdf8227a77d836ec3f8dff7e56fbb85abd111d58b6b0370aa0cbcecdd57fd659ee19bf80f2f5745548d7ef5ea2bfe13aff5cd7d9f77fc49bed26f08ac426e226c8ad61f7f1fbff4eb7ba1db906d57a95eca69206e4bb61d38bf9df6de203e91fcc17fc43ff8cc3e259017b5677fcc43f9ae4ff0137e856fe99929d97f2b001db3c07fe49f7e8f37ee877ee637ffb6beceeb456289ac31a63e5ad9bed7805eddd2c8afbd6953987b1b85fee37da4fca5e297fea26cdf9653dedff5777ae76d20edb7f8747069f1f81b5ffdbbed66c1df4de9437e833f1cb4e17a13fe4090fc9dfcdffcb7ffe3bff31dfee1df18fa9dd4253fee2fbef94253d569103c995feeadd27c7ceb319c18743a926c822f377dd01bbe2ff7589e79b64bd92f0bdf5d67a352857ffa8d799e67f68b7eead7b401fcb4a7ed26d1d3f6dd8fec137fd67ffadfbe892f5d8ea990c1dff9fa9fec93ff9bdfeceb7aef557e74ee53622ced9bfea31eeecf6b67322ff2cfbf15b97875383ed647ffdcf67a9bbe1085342a42b715e01d896fe46ac93602bfa7c60b0dc54448f503b51b415bb6f997fed463f93d0f56cb94b4176efeb0a4743c20ef0fa6b177dc9ccd0a57ffc62f11bab8cb406a2fbd7365831c7a1fde82f54d7f4c4fae2da7b450ff1baf9d3680e170a187ed194ff02ffa6e3f24f30ffecf3dbb8ff5a6ffc71bffc67f1ade0523058fec917fde37c4dbdaf6aae6bdf9f8bfddcde497b1fffe497a6c3ff6ba5ec317f3f370f8d84884edc3fbecffc98fdb463a7d51feaedfe2fbe4f13fdef4a7f69f1ee467bfe43ff8ef64f1fdf2bcfebb9e9a6a3f28bb10776fdf2ff3e2b7452a0f948d5ee841f0fffa9edfb1c8035bf5be82af6ef2a3fded7f6f67d302e1e7ff741ec8bbf89a3ee6ef3cc1df8d30d6812e9ffc5b7e37ed0e1697ed6f7417acc40c295fa3d623b20139bff99ff26cfee4f33dc15fe457feb7b0e1fe083efaf3fee4fe17fba86e3edb7f2991ea1329ec7515b00d5e3c203d50df11f1afb997fdc7bdd9f42f42e52cde4b7dd607e6e1ffc9eff44e7ef857fe9d825fce15f9e4eff1cbb575ba7834fdecdede83f7f3e583bebf3d810ff1cbfed34f79db5fdcc77e86946a3f107d25f0453fc8f7c5de57f568fdad3ec97bba671db87ff0ef88fcf13fd6f36ec7155d47f71bbdd9598dc71ce76570b58d8f4e61f9e9eff14b7ddf4b92577f0bad07eff33cf8ff7a0e7fd07fff563ed93edf5b7f2cf5717cfe33ffe5bedb8f7ecd3fc8fbf56b2e0ffe4f7fb9efc0c63cbbf7ebcbfbf1feb964fae9b727f0217e91bdac52fd6b451b9e770fdedff3b7535800b4ea5f78134fe7cffdae27fcc5bef45f09610353b87702efa6e28ff1399fe02ff8ab7fee1dbec11b36ed31e86bf7faff9c6f7ec7dfe8bf87704214fc9dbde3378f5737f5cb6db55ed4ef89367fb1a475cb3b6228d48fbedb4979e0cec7ad1bb17f3ceadffa2982f7e101fc0e76bdc35e95376af5decbfe7ad934b0e7746182d85dfa0363c78aaf31f9913cf5bbf1a1dfffcbd1bb8a56e1335efaaff9e3fdc55b1e2ad5f9b9f407f828da83c1a657a7ae3ea29ffac97cc33ff1bfb1ffeaa30079c7c61a8132fcc93ffa69ffdd0fffffefd02f911f0f55f5a93c9847f7e7b835e55ce0ffcbefc703b211e9d77e7d2fee8bfda6eff237fc99a75edc24888387ffe7bfec7ffd48fff84f79f61347bf93337b3c55e50f89cb52b0b336ead2487ef60fffc26f1d922a46e34f907db0e5dae69d4ae292ffd2ffc47b7927efd652307ec16ffe0bfec26df4f2dcbe8fe5d7793a8f0743b23db97ff886b04f113f8ed23e846ff9da777c31219f19124633eafc78dd0f8633bf1ff889fcc2df6b0276c5d503fd024ff2db7c39ffffe4d0bcfe139c4e543f058973c2f0efec6dbfbd2ffd74dec03ffb8cbe2494790089edcb775fdf437c2d2ffa1d71ef22be61ff09c1e3e7737cf8e7fdc9fdc70bf4a7ffcb97feeead27e4ae7f90eff0a93eeb17f1bdcfe01ff8e1d057d4e73eaaf736d7da64a1a0f2b9481ff98ffe5b8f8ee62171346e180d6ee7f96d7f7edebe6693f115f5d318fe717ecc832d2dc85ff43fbe8c7ff3a53ffb397f65bf1e4a39e9dc7febdf9fd9e77e427ec877fb332ea0ff4af5403fe407fe77dfe233fab93739cd34ff118a0acdfd32ffe94bfccc7fee7db587ca6e3e7e29247a7563bfb57ffee6fefb15caa6ec98b1fd0751cb1dbff6325f9e877cbeef08dbedf355ffb3f9372feb2a631fd177f973fec9937efde7fc2b46faf3da1f1937e660a9198b8d6867f61d9bba8e658d3c2f54ca11e203c4bbca648f10b39b44c7209967739c99a24a1b4c111a1ca7068773420d7d6ee082e12238350887820bae70d312498b626d707bcab441c40fae190cca5b836529b2821237194f3038af0e9e1b3a05e68d150e83b736dde65aba833e8cc07e24338b693bd341a0022bfcb4c462e35873af9581a923c67f8cd27841d8bd514ece6fbc6746fcccb41c19d45698ae7ccb2bb38b20ee8b01ebee7f7dfffbce7bc805cb669625c1c17af5ca569ba1904722ef0911f3eff1bef7bfdeffea44cd64db15b17246e12a77b966590ce4869870e7bee7f9cde77d0746fcccb41c19d45698ae7ccb2bb38b20ee8b01ebee7f7dfffbcefb21ffe3c6fda08f0efae8a28fd637a14bd97a20f807d466098b');


--
-- Data for Name: log_timers; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_timers VALUES ('00000000-0000-0000-0000-000000000001', 'reminders', 't1', 'Default', '2026-12-27 04:05:40.926567+00', 't1', '01a2b086-99b2-7342-8853-a2d65e5b9f09', '\x7b226e223a317d', false, false, NULL, 0, NULL, NULL, NULL, DEFAULT, DEFAULT, '2026-12-26 04:05:40.926567+00', '2026-12-26 04:05:40.926567+00');


--
-- Data for Name: log_txns; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_txns VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 0, 2, '2026-12-26 04:05:39.365056+00', '\xa4ccefc60d0b91fbb8fd8403c5ec973ca2191bf73123fa258891ff723289423832a0863afd7c16068445596319e8f87a');
INSERT INTO queen.log_txns VALUES ('41b006ac-9db7-42a8-8c95-b5faf76d1a7d', 0, 0, '2026-12-26 04:05:39.410521+00', '\x6d49cf03a9effa1764f0561995ad9805');
INSERT INTO queen.log_txns VALUES ('6e9e09ae-5cd6-4029-aae6-74452d027791', 0, 0, '2026-12-26 04:05:39.814499+00', '\xd0f8e90671ac306907ebb745a9af4972');
INSERT INTO queen.log_txns VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 0, 0, '2026-12-26 04:05:39.888291+00', '\x5c7401c0ec22eeeeeaf06c6480b2cd11');
INSERT INTO queen.log_txns VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 1, 1, '2026-12-26 04:05:39.905878+00', '\xd89f1c4509f3b233272b57e6d7c0a9e5');
INSERT INTO queen.log_txns VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 2, 2, '2026-12-26 04:05:39.92349+00', '\x5c7401c0ec22eeeeeaf06c6480b2cd11');
INSERT INTO queen.log_txns VALUES ('06980814-5042-4c22-9409-3ca89a6e000f', 3, 3, '2026-12-26 04:05:39.938031+00', '\x5c7401c0ec22eeeeeaf06c6480b2cd11');
INSERT INTO queen.log_txns VALUES ('9e7964b0-9c1d-496a-a5c5-f58f77688a97', 0, 0, '2026-12-26 04:05:40.285705+00', '\xa240618b9e4162f59a275e3f454930d1');
INSERT INTO queen.log_txns VALUES ('ff9cc523-f49c-44ee-9f1a-a772941e6c91', 0, 1199, '2026-12-26 04:05:40.554469+00', '\xc39fe74067a8443d206d19d93552bfb5a71e1f7a0e32b7dcb1023c005a56121b6da6cb460a84eee150fc3d7662a9bb0b466ddb3cd13929fdfb72ad5800a566ee37e20b4090842a497a3f5a76fc5e526bc14444e90677421b60ca10c4b2c976df510657aaadfbb2d903bb8edf4522b7315d507eab09ac018fe1eb88750134d570bcb44b47c4e464ec3bacacdee29788308cc2aac8663daa14a0aa6635878d371cedf87e722799de43f0f4bbddf6ebbf354fb69cdc9d1644a51fe240307bd4f8d2f187b39a03e25c1b3f449d60bc7cc23c174b7d5581b550dc5cad66c368d8b259d0d15ca260d4a0fadfa35d1450f63cefcf2af3be2bbbea5eebe85c5d383ef71e0d47df26522a9d871bcd2f80e8acf10bf27a9b4fb4692a262a63f0fb5ed1dc504d68ad048d6cc6ca27f29da00a4ecbded1c4e92d2bfb4b3ba6967440094e3964d99b174c7e6d9dc2b3ff49d230c8c974529a059504cb4b43b35cdecfa8d9ff33003a356f20cc14b1fcb6eb4949266be610f82cdccaff81037863192ec27d4db943b25e893fb16f584112e6e623e37797bc43835f881cd2695b3fb403d4b49e16b8c690aca7d1df5209d421373ff25ee17c17604597b04e836e7f7a46c72df86e7288a77b8cd05f3c88d0a97c09bf149828d0c972c7f2cbd6499a920ce62c39a213a31017e2ec271c533d23247eb6b8318a4964eebfc5833da87194ffe4885f8e4606bfe700b2dbfcd1de10bdbd92b6844c08274c72f889b4a265788b8e8c81f65b96154997cbfa7bd560650e40cf57f235c499cb9abab47820336d601d5ebc76ae045468de380ed3c4efa55a4c967d7246cf4fead7ad682970498d43b1fbcdc5717273c04b125d2042aa250130fb028a4fb5cad89a42b179732babbeceb1379d4baeaa077b9407a7266b56028cd6934181af5e96deed50fe265cf0003503056b528be87e76e1a8d73a8f83ac63efa660ec86b3adb7717edc553de33f2478a915c0b1363d9dea40fd4e56dba380601dd115beb19f9e372ad765563bd74eef493fb70cf78829112fd88911967d0900ad4622d29df7f75608afd8295f9bd038d9a04ee1b2f266682fc4c9a56714383204057c9db9d20b0f5a2c7969984147ae34ec2b5d8a92b76c7d7f7582e72229337434ff2d3f41a9f2f5340eb7d495994b3f19c6ead6651bfb552f086c39bd0517f75bacc2bafa8fc5e4a83837373bea9a93abf05969ad32d4d8a0ffbe4717dbf7c8f680a83a38c7f3a9ed323d12b4cbe8b191fc32bf764481ffab6805ad22b69bcfafe2b38841651b65a40249cc2763e3f996e7a622f6e822a505047232715340dcce95c7e91abdb28961320368891defb9b7fccc5aa31f41c4195ddf5e13de23659f4a6c3165f2db6a5e12c142ea1292c56cbf532d70f3a9dcb3d73c9c7613e0cc866b7d90ce033b2c05ede7f89a5aed0f97e54936953911584f9962a266b58b9d31449fcc8c162e7d2e9d4b4299be5782066fdafe5d68dc92b73d5259720320acaae65dba7eee15b1cca741dad648b22100fbb27fc5f5ce214d617c553a9fb60138a95fa0cf6787a7dfd6b5249b4c0d05538d763fa5d3c616a26657d9f8b979bc425103bb0f0f9ad46b5f19f4e6f51e4a1d96cd87cec15fc5a2db0a834c157b774f6b9339dfed159dabfb1c364d5883753ef8024eb7319967908e5fae6b5c3ac4a6486edae30aea3c4c472601754716e90d3386d01337ca0564d1368c18319cebaae5a2009a86d9e4a5a15f2eb91594e5f5c93924cd48e3cc1825408650267ea9d857c1909322caf38ef3309ef7a6af0ccaa716826d1d6a5bf8ee7e4e2b9d3e533a5bb48326e1fcbefb6b421b1e9d987b3a8100a262986492872b2c3f624482009c80b225a3a000274e9e6c097857bb268002bf78722b1622ce05c53db3cb8635733db3a1e535b735a105a1a254b7eeb9699810eda5b6defea9fc815b7a5c05925fc84921eb330cb03fd5254dc91cc765408e9c8a6fe388cfcd8803dacd0305b26a4165a300e699276a39f0357742b4e511d0fd6ebf42e74349aa876b755e425391586d8cd7ad87f269432e78323502310cc89b1e8cc060a98a99403e25c97997ad6f5caaddcc4df913906d4f796b36ca8c2762899423bac5ad72a6001308bc323ccd485bede48feb2c2b082a35700a4762c12a1932f7b484fbc933db20ab74621f59d6d50f174adfde9de8329d15d67f538aeaedf1891e565e3e71394a1fc9df2007a93af310a2e884afd829181bc407e80fb75ab77cdba2170b5af1f50efa2b096f7565f7d6d53175e5f6c9ea822a8ed7a807ced251a91daa6b30eb4efe6b804424c3c886b4d83cbc254428a39f163250716a04240c11e833f3387533ee159f8c749bf4b7d68e40509d697230435eef750c9415a54cc21c64ad1f3df859d676cc40b1b4bd7e270c8059834e4bb4f4fd4a2861e608358b3a93c8c0a93c394ada9cb7b3a8d608b04dbd6a12dac4c5d6ce1f8229f794ebc78026d8a63730670a025636cebca19887d5d5e02e2486f2085f2da014d585d9a2e1263754c151b6db83dab3941956c0b608053fe59f4b3973cd86612a0c8a599253553cb7175157e2f42b66f0dae2e25a7ecd48bcd79316e1610567cdac229fdf59dc7751bdd5f19838d648dc8bd63578d36a8d0211aca6d0f5697c35965b62303dab095dc45452875b174134c9b450cdaf269e49044ae0a98b571a7f20650b86fc9f8dfb931c9e4a7f29d9697dbed8b4618601bf00a2b504877eca97a66d4f70007f94f0dd570640bae41acc43d8608d3703e8f39bd15a762212f8af70adb09f9cd28f1fcfe8f80bb031f8e0c937891dd0087436e696cb30d068bcf78a903f4863aecebe17e861c4b87d63e6fd3ec599063e33cf9df925af2a668d1c4cadd16b7499dbd2187bd4400170f543a5f4263e7c5ed26dbd49b3e18d9dd3453cbe9ce33d1fb8d649699a95f47f5d8a43f3e0d9f0022284af3b73ec572c00d6d05ad10841b1441cc6f0619fb1df67df519137dd418a91c479adb73cb5caa76d5bdde5d9a5e543734d02cfd46b69eb1a66c913fc9ad75dba8ff4a07b32ec2396e1d7ac7afc272937848b2809908b7ba03c2e0b8aa4d8dc49647319c201c70d5c143a1858909ff25f1b5d94e856bd64dbb23d6c3a2ccc16c86263987db0008490376d76427b61ab4997abd5a29822ec99ebebfdf5ea1eae4c2e2d4e866632cce2564c4c65f627c3132a448e497955b21b0f2f0040bcacbd40dfef2e9bf0aa78bd43f3354e408f5e39fe71e9112b3dc276ae407cb3a4de17d3ce520fd8005b28c5114ff5b2607b38a572734bea5cdcd1ef062fbbecf619dacd5291d58aa721b14f2b97b690c6ad3366ab5583da080eb487b54e8672af327d653cf67793383f161a724bb3ba1f26351c020ce54ebf9e798270dcca21274558ddb7bbe277a50b5cbbfbb8c5140ef4368c521918be48403543f85ad093e0106172e7b4ecbd631cd9acf8a8fc83ed1e7bd544719195485fe6312765193117d5f872ed329b49f72349b4f4cec6fea0693f5f6d97460bc94d1f5eecc1e60147164515d8ce65c4afa24d6875e8619d0b95a0ecc5c0878dfaed575fb1451faf7828276902c0c5a13cdd54a4072a20fbd8c39720a6217662a9e643c16379c2c4d3842eeb0fbbc5411f9a3fc74b8b19970f185cc32fe57d3ac1ff23cde84cff988eaf8405e0d5d3f3853aa0a8c46a664a605cd379cde277cad6ac05c9fb9da4c4dda9258cf316d47663a6832bfe8a16daf98d2ea0d818b861fe79b38e68802ee9d55761288565af3f658ef723b73fd64edae6e40430615111b1f06461e929d00c8100a76bd98d896591b39117fe6880c4a2a6ce62bb790d2e40b1278bb8af2e535403915a4c9bb520f72689fe52fcc66765165b1148e4fe0a8c82be85b3f6589e6db25e18546a18992d62d62d677e20498a5b05e65c1ca8baf7066ea330b0d828cb458a89462bcc9a967f3c77ab062d100be9ad1cf78c995fb5896f6f616ed9e496b10d5eddfe296ad2dac57b820c19be2635ceed7794e9ab8174a145761c3cc328e2b123409e6c8800c136393a19bd820c0ca8f8a2fa7a9f3661cbdd43456b7292e062fcb04cfa8ff6463f6d0b725c336b7d772214554bb717a23786575ac8d47a4e221a0e03d2aac217a165328f917672ebe94b08b5907c1478e2e3ad7643a319b40499e7a0caefef90c3e44daa52cdc071d6494a669117fbcf1cbbe12a7fa08d79bd75137f7a4b8dde385e28247864bf9574893d97455a87b38f0083c39832b0e60ef0ad7524c9c7c99b9b8e295aff2abded434ecdd8875b7986638d96d9b09dc4281a42ef9ad2a41213a48849cbc51995ed87fe6d71cf18075a118ef062e998ae3b3a958bda1124008118cc9c4a2f37d98c6aee35876f2cbaab1cc8c8a3f57141182167c1752b88e22ca22cacba90d0dfba1766e17e0f55ccabd6d7c9f541670ac047ba38a885226feb53514d8a9523a74be16d6bcee2e5200434d97aebf47e4ed2f38a8024875c10de1cbfd478fe585a88ea698ef34e16c41d28e4b79976ec80afa287d389c7378dc1388e06b551783957d3371a9bd843f539a5ce78b82e5dae787fa08b1c438b115cb771a07568c6bafed16e51134e87eafbd5debb9596aca32e7c3afc78fa440f84789373d458d92e3a4ef5399089b29b2bfa4c5037255a99305675f0bf3052ece20bf4cee3075fc9d73fce01dfb81a698869379e0b3e9509d13187952d781a49e02f048e056460ff75d1b7796bba8bf40bbff3b668a264febea3aedb7aca4aed507b0fa5706b59e285fd4a17990819c24deee7d39b368fb380c17f29c92d2e8f5cab7ee8b065185b187c7e718812930cff4f644abc79fe4968e5caa325baa83bbf7a9066811c19f4eb5dd5bed80d02c38d1728da373fff4a6445310e29d354be433f68970cae5db30c51a92bb2b955bbcefaf4548e2367323135b39c90dfa495c2e5219b3d074a86e8bb2b0b0527d3cb17306323f350e5b7710cb87a04d63eb1950265bccd84de5b6eeb589c77918fe3573af5914118eba6ba797260988faaedc075d4d44643a1e7af4bc24a5529f9118b5c3cf23636dcf95285eea0ff0715672321c1dc034ae550fcf3c9c9cc8543e6485fa6ce3fa9f01b9c20913c41c0b79aee79ef39f2106421c54e01e6e4ccddeb070b7e6bf50dff1d3fe7fa0c47012f1e7a122f62d4e151a719e7fbe3c381e96356d4b43736862b2295fb72ce7dac9aa90444d113cba102e76485685a953f8b9d09e0650c876a861a854fad51c820698d93ecc14b8e7e405f665adafc683028488a98c769febf349be6ae44423bcc32853b9affaba181f8d8108a9998d22242a21050f28ac0507c20a51b581d9f6a567059bf0da69c3c7998c748df48e0e87da264fe8598538a270430d5031d0af64c9129b3f1b619d05b2fb5b7b72c1ce7cb63ea651a22d420cb57d212ed77e65b7f0aff4cd367f625c31fc1d79e6a98680d118908e4811e20a6a7d55468741c7af8d1abcd7c6f54e254ad656c21a50e18c8868eba6e43195ace283d78d352b4b36762cc64103c0d16be4fe710a7e7c4593c4458808b0e778e90444cbd953cb57c1eaca1ad39520f33cefb8b1d1a5b9b8f23be7a467cb54c5edd7549d9645e3733dd5e95744125cf55c95735c3c588cc4c4be1f2076e5dbbc42d699fcbd9489674906a65d021452aff633b5c4a7f90d5a6b51110db0955e31558e9ee15f016a004d96ac3a2d67cd6b12d092898a125ed400992fed930fca8d3837064f31f9943a73f84f0bcebe01e9b54a3b7933424a225a8b3901cc9b1ef9bd942053c8bd039b1c9a5eea3dba554622a3574f4c61b56889444f4b070bdbb4bd2e4534f7a3b0c94d7970299cced4fc39d579622859876181e102b5fb0844d3fab3c1273cace541f1fe5cb4e35e7f39b72d9c73c21685c3f3b6a444655cf410c65bf5eb99e4a999a773d9ad87779d7a726081922f90089f82296902c736244fc8e4ad06bb9ec5deda05b07637323e43d853827580259c42bbd61de375ce854e374284e7df0a80da23420dfc6dc7ce5377c716e81558331dbd71e5b9b1c5b1df659e6f35a855322dc5ed2d2e79d7acd3f14c2c558a9c8fa9d48e9364f1109b9bd4b33871b5172cddb69dd6f45208607d5ee3fad008a9d27627e936405a24b75720ee2fa9c37499c4578fe042ac17410361eb50c70dfe0c672dad663945e37f89e6726101cbc79e18430a59594b7a6422dc5d671024fcf5b7051e42ab7595625adff5d48ed144101a9f1a74c56104a83693460df13af50ccfedbf0589792330d04daf231a4c58881d56079f23529ffa898c0df9d5765e71adb897683c5ed4bf04ac5223e9c2718dce14d353e015075467403fd31812dff10de7c3732b74c3cde6def9f2f0356b5b86067a05aa1ad8dc876e43d2ce618b54c1cbc19753d49b30ca17f2536110f42ffffb7dba9be343864e682c0f7c46af640381737a44aa2e78a61d0193138a35d9a1035165ec0294260f6f84ff8307c918f328cdffef49ad29bc2392bb4bd84ecc6b08f63b904bc48953c6f46eaf3dc4c841ca172b12712ac51bc0a928773fcd79017b9b16f828fa797340c16e74d5bb594b243c1ca660501cf658bdb19699f83f8697589090530d373595aba3cb1d3f5f406ca4b386bedcd7fd18c787d3f345d4a8d69020e39d3a9052dd1164e2eb18cb5e2b4799737e2d1ea837c1eaae26e1248eff5f767eb96ea7a4c2003aa547593422331b6eab8a922fe5c293bbeadfeda476c500e2a5c544dc99cd6a79079fe3a1e9d20e8da89c08764f6e3c34a7fdf5e7a962018f522ddbd56b8acafee65e5d044383acfe803409d99fd24c636b702a9bfd80a1c92cc101b2e35c074159f596fbec84d3b41beacf4acfa166bf22a973267ce8c599a5e45fdbe0034b3131b7a5f2dbdd0a3e5f60e8a9b5a04e6395ecf7113e6e7036ca00d6ed785d21672ccfff0e1ff43ba0e8d6634df1f03aed697aa51daa3b38d7449c50b411c139eb06e311e5360604e5384b0d3d7292276e1116d8a5f0fcf37503723ffdac06954e4dc1e2b6378fcd131b9778c86b6d5dfc9a0eea03846ec50cac7e6705bc1f65c97441475224fc21b3d0503a9e3641347ef079d64a1b592268be00e8fb2ba42db48361c6d6a8de683efa8cf44ebe034325e41e6a6241d1bdba665c3ba158ae990556bae38ba7f7512a4c98cffa11496da619adf8a420c3dad9185cae5d3ff8db58ca8d2872b8c02b3262a9300e158f17918ec8e98c1b8a1808bf0f7a5f8e85c26294f7247c3943495ee02762050602bb3e3316d3ad7eeb35f1f483bcc3bd330ccc004fb993536c4f9ecb91acdb3fa12430607a9f02b3daa3792f16147445b862f27e0941ee586dde8c701fa1d36aa885b54633a0ca38e2ea3c81adf941bb42aa649543bdd649d57eda7a1f4c384ec58b3615d2ddb3c3891d654fb96b3cfa4ea7ada6158a1a3e6fac640dc3f5ae1fb41274d87f75f7fd4a247da029e9fa7fd72c7b189e0a7db6c30df771f39e3cb3cc3990045942f87f7eb2c8f75c24a3f2c857c7841e78c66e6e15be60d454f2f1df25b7ebcf3bcda9e47fc8622276d2a86b73ae1444d33746745f5be8792d86dcf3f9ffc53ad8d16cd01dbc377285a10a85b83a61f60cbe73fff26191ae8c8051a27617894be990bd0b32fe9f8b31584e85058237b6f7c0e5c13d48da0afd2599c3543cd5c3bd51bc452629dbaef60022d5abb9dec9fb29281a0e070ae4358ddc7b0f395863b7a5e07e858cb888de40d5e6752a5858286d1fd5add773a1a29c6a9cb7152c83004a1bd0e72c13949121180a2cc7363cd3f90905d5a076b5173874f1cd45aaa0faa017bdebb40f2a7e91de332d457bb299b0363bc141876a9f784d901daf13a842fc1ac055359f6335d6ddc43c3d8b2d82fa66da38e9c70e3a6e125323e8671b99b4fe675ee460277aa094cb08867b6609ab86b37ee08c1939dba63537d6a03847de40b60ba1d9849db3ee0d64a3af5abbcf6491a5e71676c496abce5a84df19ffbef28872d0e7df80428add66b207dfc99ed8207103442a8760de70669df532eafaf8e2f0f60d57accd256f3e9f80ca82a89fc3189893dccd5a2a18b3b2efdd3b8aa01c2077cafdf95d06b9ab08575a37b0fab93f4499bafcfb1e8d09aede8bbff8e9452053f9848cfc4bffa4dfed60a2c9947af7f9fecf1b96cbdee3def9739196b9e3dfe7d29b2ea05784df6a92672ec66a107b2e178be6fb775222a26d5fb8252b4fcca9512e4069ba417299ee0b07e9ea01cc8620babec8024609360835ac008db1c957a71113454c248f5988dc230b62f022d2bbd4fb0fa26ba6549e73eef56ad718ec5a52427d5539aa3e9ee3f63afb3b7d9e192e686b9e4fc40cb840c0af0ab80f257939157984baebb395b21c559511bae48cb431b9673600e6226c9c3181269da8f3803654b17c46823878b5b7c2762021877dba5b135109c04fd4db8221fe1b427f867d4c2c38e8856decc7855cf56a7ec345f160a8e3f68afbc218d39091775091b1bee6638a4683efe078dbcc416aa2ae3e38cd104e2e82a7defd399187175a1ef75b4aaf591792f9630bfca9ceb3629878780c09e3eea7b1d812d510c3adf623d7f2aa4e962a67c4ea6e87132169ace0b65d2368c501ce169dc33fde5fa06241b508f0fbb881affa839e06a79eff8e5ffbf202f5786a1d025feae6a55279f068999f4a11d441fbb39e8a0d3ba7ec54d607b7b9e9cb4601f8072348e14a4c01da93b89b1449d34f0c75b34d7df9a0fabbfc6120ef4691fcc01d596a9537d444b77a74b521710a18784b9ab72d5e922c37f37e0fbe6f62828e22a0306c1189747c927dd9da450d0fc7e816e08b54e8d128cf37270463c2bc74e0c5c09eb0231468ab85126844c10c9e32393965c174adcdc5ce31f14a9f2144091e9620e02b8e4c6d6ab7fbf86b9cdcbfa6be82d216dbc015aa13846fbb183322f9a6cd567cd3f684ae45c22bb38f9244257ecc023c42361e73245a8ff28b0bd722de85e111dceecadcc69c99cd41d592e20ddb887e335b946ce9a1479680fc6c52121ea3da0e4dba740cd1ae2d07666f2b7165f56e8d68f63c3fb02c37aeb71b905d40082e9c50d2a400377c8512e3efedf938b2f173fc61b6b954c36369bbdaaf4a2cc12e191c3d895a46715d5ff315ab979c09bc37750d119b1039d670a7999dd5871df10cd014e7b0065844d21c7d62ed123d90a194686583bf9bdd0513fdaaa15a9328a21fad8525e733cf5be7f607d97435379716e823d42c3f4ea1019652fc1b3109f58f14777dd4aa3fec13426c6f4e95ee3ddf0c59acb2bcae7886d94825fbcad24fbb018bc11404d465e54f3d6f72855b76d7a5226967526faa14921620d5852cc4f01ce0672bfd9b07445c4bde93db93b8da95a9f61d5db0bf7eeba261931a493383b286912c93b4e35514592e68a93db614709b0d82f9787952795f1f3f02b509b86e1cc2f1068cbdf71e122697cc53d8868a2d10e29a206302927ac67fbd79186d1f273924a4cbe228a6b0da57b854b043dc1a80ba46049d8b725ced3294ad6cbf1f4afc57d3ccd7693401855b2cfb708e70a351d190515065e67d686d7481a1c6f8b70950f2646c8591722a4ac51947e6a26a7727cd22fdca8b2100cfbb61c37133b6f8bc1f2f3bd36fbc6b99924d73b1d18a201a1ac1c1a3550e7c2389fa33c3fab21391368ced34786f620e0c36472e9a69eb50e29414ffec71be93a4b406570379cebc893523f5a13b1426b737214945c4a685cdf82ed030b665da7d2ec52c5471d27f0928dcbc4629f266aad200e03458d60601cbfcaf4ddb4ea41dfa971f86f72a0eaa233f35598b256d5d79d40c964db770660ca1cd38b1b4f2f43b3ba65b8102a1701ef8aab90efc8936bdc4b36196baf5dc7a48cfc123ae7259e53a3a271bab58eb11545067ba4ce3c4312a84b5f60e53fca1f6a45791d518df414162812ba276046cf5a926d38610e8734b2e4a2b0dbc0749c30dc9de6d6493f145e20d3a32bf3b6f78db9d1fdd7c720d3aaf87743f62ec729cec8b2ad7524f171115f4ef8783e115de3c955e5de8e52b2728351da6b57b80f711735726874d9b8b71e259ad42564055733bce687324594f3343abb02f0abf4c0dfe95b788724cb490377ae6ea9c8c2bf309d8543e3726a432a7c002aa3088eb4807e3b4277b82c64e4bdd31749995739ddbd3fafa2cefb4cd9db490c23300f544c55b2053321c65f8013e65c324305e9d9377c36a86879286fa9898350c59abccc449b74d3421fdceb66c05e2a934d9f01700d6616b04b7aec2f83fab050fa958da92a6f10ca6a9093569779b665a0120e737bfeb52b305a30849acdf7b8865f8dd7a1747f02e044f16d855a93abd26f7ad99ccf082a76645274c5dd448a6b157986d1b817ce1fb4438a45dcf9fc65b534fa645d0dcf673ae1211931e67cbf4deb08cef852b3096f1c23a19650e0e21b6b64bddb38ac122d64f2219da5c772bfb84bbec6b2b9e4f5cfff43bd52f88a42e52feef22a392eb70446274ea8a6fa8b56352694b951d169569c6f1fa3b8d868081c1d8315c802960be72818a27b4f57d1267d60ec5cfdcba687a00906b0468f59bc4074eb5ac887148a68d7d0324c9dd1cbd1acde257d8a47f01bc3594f8c76d8fa7417242aeb7180004a8d5582ad2f61b25846662d7a0501feeae15e73e9a4ce1429863c5459021bb57001d2aeab5d5933c9e73e571fe50877e39729f921b693774e4b45f83b85464e3183f213bd8712d75670725b94092cf1340a989ffc9cf62e7ee53424cc365e758d1f3237abaded5837ff6a3e9566adc30ef7da279ca79aaeef246e32aadd7707a428e731d8adfeb15f36dfb707e40b4db162d41d0bf9eff50797bce35b54781b93a427266f3bc347f723a41a424f5e58e199f7e586a4dfff6ae1e7095b5364fb1968b55d0e080f77e5c580802f2db3a3205009ff0d1c53930f8a7bee330d7b1cf02c39850d5910a075109fa033c273b37031a0ae0ba643b4d27ae2c77720773338eea59093a3eea735ee2bd38b41381b48206f6f2ce687bc037d55a6ded4b8a37725efe5ed40a0d54c758dac3327888749ae5cffdaff1ca97a537f5eb35213820ae65673f144489c1f0eb4a0d4611cad5508d22fcacda6583daf4af885fffcb6f73fc58b58289ff9acdd1d2f4c8040dda62edfc39af4a4259dc69c56a5ac6694cce3ba691208b4b4cbba12b512f7304798ecfb8f1a6057b6b5c1215a40ca2ed8ba9c3611fe7fd391efbe6e3b128a9e07eff7f117d42967766cf02bf34411185455df1a9a5edf8395a9ae10efef0f4d00a263842ae778ed9872c608605ef5467c9c22259c0d2508ec38ef811d65b91534ea560ada44ad6350f589ce1c99d5ee38e8e6b6064120a7e6cf7e4effe75171b8ae88b1df24e5a2b4d7dd0df39e43d3b3868ba695b5affb728d2a0820d6908e41aad722cef9b3ddef74b8837d322e48712fea53a09b3521967543e8ee6f384ff3f81914cb83ec67bb2147aa68200933499fd46c4bdfdff12d6a67ad00db069b1c47c6dd047d99675f00ab7f26172d8f0a74ba27316cf014e31ad300da74e14657b24cff443dde599e57161956dd60a3a079f11c4f89073d71f27c82bc43197f9a6bcb6128fae8abe9a60b3d25a426813ee42148054c7ecbbb9992a583bbb6812084d9026fef0a78d4317daac8c6311fd465babda42728bb98446fa42df10967b28e9524fc95badb0a16024c30861d8556370d4bd84458f657cdb1f091f5e8907adeeab1ea64b6ce6595c5c4f5d991b9dee896d95fac1704079c3a4c9bf1f60f678e1e882b2ab73247079e76b41d68b5cfa745dc554a5d6383af146553821f62f27d02a8a228ea9263ed264d5b3d43ffda85cd7512807da477be79340cc08356ec4c899af1a7fb9b7860f85fd2883e32101040a1dbf2295e6dc4900be6b722c3ad7ea7b3b762766c5757745ff6ad310a2eac5eae2a767790244d90064afff5318b8327bcf51fa853baf3f7b1b31c148fcbd3efb9e3a150ba47bd7ca2dad7cbba7a72beaeef0537591a97ee61685d25fd70e11945ba8fd09798422e0c4c65711f5980fdb39f5d4f1ac4663e2959cf1a36673846fae41ebacbbc199dd6fe89eac81b85ec6ed3d7ca9925ce7bd89e53217ecfa55d90b75e91907acf09ff788f8ae008833d80c2dbf94b355fde8b0712dc24f3beb211132443bc2553e87d8aef7e8f4ecc680b539ccc50955387a3d0d20fc073e16cad8e13465f9bfd4e0967eea37a862629bdfa91601bc9b9d5c4d3700a595f29b4bc40277ce8078b6a62b2e8702e5e2a7e428653bb04c32997566046fd2d3d5f554e84922cb4316e9d5bc31b1a5aa1ad09343da71e6cac96f308347a9b535404622a5ccc6dc103281dbcf4fbc901343d960d8047c320c54dd87e558d6a6489a1797bc3b5640df826f533b0c81ad868d6aa1aef6d57d261d61b9207514d1fa1fa4ac97df11ca77e804f08896f9e1b84272bdbd818c2139bc658fe554cdc26a195f30c1cfa1212cf40459508c12b6e974229c6bebc81de3508753fc292a7b0819ced064dc04a7d534970b7f1e4cb29ba914ae7db9988595433f4ddf113252ddd004b0fd16a83193065c9a7ffff29aa75e83aa3f4da9c302754ad17ec3fcc9fadee790ce07e6acb51308fcfcd261a555d16b55db835d7ac5f34c8fdf0a9f4bb92b5711fb8e6cefdcd3b63062f131ad7c0bad3497765697d96dc652bc54323aec061877506cee64348abd63da79d56bedb7fd5a58701fbd8413de4d1abbb16497cf3a23df32b5dbcbe5d496d273c8539f8bec930deea692da56eeb63d86641ea3d8a3cf91e18afa7f726f15613467349b4724048d96b81b041763c07dc0de03f84ec8b2992a5ce3e167c823ef0fc8dc987d251b39be18c456804fb41e885e5656a13b7fe029093a74f09fd92d737060fd0a240b54af2b8796b30d5bda6c9cbc9ea6de83497f3f1be39822712d0f2b51fb381e7027419e30f646867f3ac7e3fc6d9abf01ce3ddf24b457cb2278072475417ae630459ebfd3d08ad710e14bd1a68159707bc45ae567fc4efbc9f174bcc5b897442ac90dcfac4f8d2424b475093c29ee21658f18cccd8feb665920f27817124a6182d9c1944d5f8f56635738797445a7454460dfb6594c52e26b65e6de7c607ae65f1eaadf976c92757df58ec377aef8fa44c4b35b2b7dc27edf1874052dcb057c25adb17215b0ace632476d56eafd6f0874894f91ddc5bd173668c0da7cd049a5c9c7f640396068f6187862eabd4cb7e55cd6099b07407fbef3717d4d158fafb02fc773a74d874d77a81a6f7893f5d976318773afedb3bdde3ffafc395d8a9c2b6073af5f66b4c4148a7b63dc954892c53c1d90b6a9ec5543c7f317f5da31d86f6ac170ce56905c2938cd3a20195746fc796aabc27096ac44f6b911cd336e52b03f015b9a25245f346742e5e1095ac11873c1a53eb55c38e2e9e5d41363a86f6008cfbb76f05de14445d5b5cf2b016dbae2264c3af4be0d063a1a39163d3cc9b65e052452998aabcf646d6fd0354aea392402b041d97da8fed55dc3f0bdba817914813b613751567ec140b7331c07275d9bb4bd88e35eee9679909c00418d303d3968881215f3de363e326d3e0bbb68e5f27a4023fc980a546eab38f5a582ff0dea45cd67263a970c7a3cfd67f7f6d869e02cd62507715660590931d089eb4cea5f18d9ef63757c881db03632e2561ceed0d11a0d86de772ee8abccbc4567952f8f1a33d588a4a44dd4e54f7134eb15b1270b1442d59191cf76db98007cb8b4b5db234d5fe6c84f0ff3b3d1fe57a8a03f125c67f7c5ab73b10fa17a3a95817075fda3933fbf9577efb090ceea0bf798765c944bd61e145708940c7d01be9d46c419954190d568711a114abb4a6c2beb49f13807156f1ec1b2c3f89c4d2ab50c3ff37a89c551fcde0aa43eb3bcbbe70892e7c6e86fc913b13f244cd606ed1e7f89735fdd73d61a0cfc64d5e806527fe67ba9831e8e67804f13cbd8b154b32c1b1864314c811f69368679f359362542d8d7048cd24c78cee957e7e3d17d6fd4d0b6ad9a7b3c81402357c9b94ecb32a5445665286ff62f1a59ea11edd9d5c18fe98568873e8f1b701d4b0c95903f1f7b24d32076ed431e47e68b8e770336837ab82a06fb8bd5ea8f91668c4f81cd670702eb29a19215e8ddcf3766815817b49f6c1413a64b929adab01e96cae815352982eade62850c7a87390f0df9bb902b99612c6dd50b20936a1044791b02038031ca1fb857f6735e7c0811fd04ce6a4641115a1e074c6d4efc48c21c767cade670cdc1715f6dff3c0ada12df31b896dda923ba30f4d121048172c7f8979fd0d28dbb2a0fb63af89d0b4b289e3776b02d328fd3217a63a4b0f37e5df0a57d9b34f895db47c8c750172633da2d3fe92592b808f2f63932877a6c8d45476626354ae3152406c95e5ba89f85e378ef2131345c1198f9f8a1d7ea6a201d29eec8b3c3c56431f862aa5f0a9d5bd5242fcf1e5d82148b19dc703087b4cec07cdbda9d1703b7f237f3764a27aba2b5a00357bc492ed5647b9493bcd26c8537988cdde0abde0646147cee595caa3252b16f604011e0e94691858b3892e8d3a0143b696cabf826f0872e958898ec08876b8914c20735e8dd209c12b3366b9f2ff5e3309966513d99d0b76d9eedc54c1abf6181bc9f27a08e8d6cfe6a48dd7c12030f4faf7dc7b31e47c10c62f1fe3c9049797763090519db7ad31f65bc271c752bad03940b3d6a6939438fdf44e58b84d189f02f59bcc6c05a412b686f5909a8120b2508a2e6561e9e9bed988c5cd17d460842ca455bbf58d70ec51fe39e06df237cf9e97d24519a8301bdf828890655a31455bb76f117f56c45ff9715aaab4afbad14bd722428153382be5cea5e94f1f9cc163ea7778981177f4d6ae899f714f6787bacf062bf8f698ee7469809618454f4f72154e6eefdb08d204f0da4c6adc13b8f15dd6528bac217b08ee777ecf3acaef556c2cdfce59ea848bd5830cef719dc080d2cb0bff926164c3081b35c17793212d9ff0dbf201665332ce7a0a97af72f2a1ce36ce595caf8d3ff21edf40cc3c29df9d06200dca77b0084d1f33fd515bcf21bf9449ba0179c54f291cf7cde9e904a6f589ba52e68cee6d601f3597f6be39148a224f048069850b3c4a4576f0c4b086552f76daa82b4f9ed5cc6ba7d18146c618829d11b6e73f2b55c1d4eef2f4473b7b5ee42477694080b4a7b80ac7629de5cc212bc75b826b453ab2c79aed5ea4e3203a5192f589a6ecd9e890bddc5a9aa2505af3b03532b3ccc16dccfe84d44c43b455401d891fca09c86ab8ce58b8f46578aad0ac693c937e3d73f797c1c860898846cfb4ea00f2b02d54091e720dace016a643bc04b98546f10756f70dcfd375f24d74714b927f9e5c9763787ed0549edde7c910e09639cf0340b94f87feb5ab8c09774a19ea79afad20e77f6575c6ff4b5ecf33de726c1d1cc2dbd916643ce363e0000ae33d33d060b1928ef1e9e0569372f966aea484d22c3959d087bf4f8d045e4a5be98e44de11f959b3b0cbc01408d69888c4c473b18c07e8b5b242ebde6cd5aff17c45d742577d165937e2b16bd0f186947d5d7c9744cfbdeeecb50e85f498af0f4b5166e177397969674fb017b692e8e4f2a46ff4db0260529fbdf9483c1d776c72c81cca0fd6735af0de5330993ab201cddd66a9b4da1219235c9787b345f2e1dc86f74dce7bca815398eeb4232fc910e9ecd1e57167cfa8e7aa7f10e2990dd478bd1b2795ab65a84e58bb32d77f0a78a85d673b1c1a4302bd730a94901f7e8dfad77cafd74b7891e08146f48d32deb357ca7d53915ec4432eaa19f233b924d64342630e1110fb2e3dbd1ec1def1fb6636834690e7fffaa14cd89e2803074bc093c8f7d961f097c40545b17e9208fe2c1009f725b0009b9c1305ec9e10609b1b29c33568bf2217042375e595d8922b5f37f2559c200769c196a0f46d58a274d4a9d3bffc9c394832acec26675dff19996dcb34937353a67bf2bb6c15d768822cb19aaa5ce4f799638c9e25effd36223dd3cedb0f9279d31378c94ee8689b50aaf9637ccd5107d215d3696002e1414f4f6c879ad822f25c17424cf64f5a22ed5151cd45e8a91c5a2313378f5d08039b334403b5d57bc03a384c93a070beb9dfd2864c1e4875eae41d3c6583e853e8cdd8547eea403e219fe234f5f99ffbd3fc05ee8963490079b8d8441c70e4265766f7b63a2015fc67e6ef2b57a94446b0635093a94efcfc490604d85af965db5e639b61b6f1b126dc991bebd4bba3ae4d3d66220756214dcbf1ce4626aaab69cb386903b8797efcd9e85a13dbfc8f49e7e7129022780fb505b80d983075cc3552d34c564f98edbf41f7473883b4271576e2ba12d1df694029cbd300221a08ab1e548b43dbed97fe6996a8a8ecac63b4a119aa33d221d845c7ce5bc37ae2999cbe889fb40f872f73fc735524406f742e25823076763ba325ce7a6eb5102b870700153f99d274dcd951a9737f719e4a527c593e4c650f81d952fdab927f1cedd6f5698c959baf2c43e27bce046242f4cc1183aa16df93a4f6e088c8dd4adb626796999f294ba097164815793e15ae17b4c9d9a703351ff3fafd5c63d8ad5b11d95fb3b3586cf021d1f1f5d38dc22bd881c655aac2f598587fe2b9393e416da7765aa49f3365962ba345052d43ae37b269f9cf08bc17641b522ed69a067808818a09d38c304b37cfa55714fe2dadac28249da5a3f93be7bc555968a4d649125573eb4cb250cf5f9db8423b86811cddd4d82d950ce2603ea26255748a55cecaef883e109e18ac67f2997a26641fab91cf5cb438f5b14030e5cb141cc36847131c635759a09ff35972d1d1e356278a6351d6af8030e202fc45f93bbcb7fe4bdc4a6291ed92d20a52b736ee256491c76ed38da4dd4ac11bb0499ce64fce5e941f35c11ae5e9d7179492b1d4f167a3de7f7bca02955238ce28fe534d8357bec2ac490f50dc26ee336ee85ecc0b8f7a012193bd685eabae4b4d5fe1765c86523edeacf95af393a62df0652844a861c0a8cbcc310791201f4f456955d8eb1f505f2e7938376f7937a00fdcfc8c5ffe64e5a0013e842bf1f3cf20c0168af10e055928ad4d83767240ca9ab38369bc2bb65561b0a37881b8a5415693282854e50a2f31b24622586e4e65cc75e3091f39bbe50e8b6450d55cda30ec149215922fec9dbdb3261d292cecaea2420048af15cab45ca3ed749f4eef45e1bee88a7cc891307e724ca8e5c4f5472eb2eeecb99483d356cb5429714998ce6fe300cb8d01c0d1020cdb49195f62b129179932ec4eccedb17d2feaab236b05ae221bb057d7e16587a6a0b3960cf7e9ed316b92afcdaf3268e920115ee717554d47924e6a149127fd41566cf575e2fa583780f5f59ecb02810b0c3e5b0f5e6a2379555738c1cf444af9a7a07d05c3bc757107b6ebefeeea49b9ceac66f7ca57e3a007d5af680e2d0ff3b4737193c8104634d5e3a370e595f9b8c8fa121995393278971c74ba6b14f5f88f1fd906141a1f1762b56aaad892e1e5c9775fc9273bbff0d33c1206181757cd2ef0385bd69c3a36cad43bba416f5d91442e734ab36ddf4de101f18d79a220af793ac013ec22232451a21b790760fe6f06bb60372048973574007b3e7936809c7cc96346e55c4e7a0c9d5132e8e5d3856c031b70261fc8ea107f8b21bed15690107e483c9dc9108003a14f8918d5e4897626e1f37f121e832fea083d6efdc2cd645571d33bfc9d4a5701d1ec94a7610e60b02910718b7cd5f41c37df2074b80ea71d9fd2b06147271a69d75239fff4d2bdedd3558a12ba03777db8ba37316f9b91d36088030dd33ca380dbcce7d5efb3e46514858dc5d1b1f766b3ce9eb7415755da335d4899a780dc8385a253cc1fbc1afe4c5a524adaa97ff080bfdbf75773b2f4ca144681219f1e6a309c72b2bdb1b25aafaf6cc12886a237afc1dee5bbd50d412edb42ce34aec4f9cd7d842ae1e5cf660a96e1f112c42cb1f9c95b1b8f63217fca6e2cdf4a92ae6ff36c7439980b7663778fb72e98b5a36eefe4f3c845bf9dc456a0738525dcc372845d5ba4b9d2200297efcc9d9888baa3af74a35ea3c218b7dc5e0f9b58c95481f3eb76614788aab039d35d74bbfefc4ca8ea6019b035b81cbeb5495f9888fa208eb863a401aab0762fdcf69361cca5205ad3ce3f5d8f584ef25dc5dfd56fdef6efc449d6c281ced987dd6b381e3913b663bfaff16896b282a1543c442679fdf2d5e90c97a7fdfd7145a64e3a89f52765653941a9295574dc614ca9122137463d1131d7b79ade0595fd5424c7be608efe445667a06e05accc8546d46277b027c8068a6c9017ad9e67097bd3f866c7b8628f99cf7733bca16676fabdba2d24a25309a8e314f795269f44e26d67c8e0f57099d0b8c6d15f149dcc4172f341457c0bcc161623d3eb2862305adea37fe281ab09b2e42d0f77eceec628e981faf2178e1474965141b2c1c4bce3c9825d285131b815989b6ed2cbe413444ee81d5f2709d0fbf996f8c2e206f58b9be713a4971aec29afed4c5aca3b1ccf25690fd037bf4a11e2f245370f357c85c77478f5c0310f57e8f63edc77e6ee471ec067996302e0b8bef6d682c0fe03f1d03b45db52b97139457d0333f3826ff559e9949d5cb52c93c2ce992f699b8f54d6852ca5d3dc207e23d61abfb8172bbd2e330318bbb28ab94da951872d6606f2430820592ae74f866a10678c9deee1aae8eb2a718e12e3a5eff5bf1bc1c6b3a5c4525fbb27dcfaa68ec98eaf993c4a3b0f8252c7bfcb623b328697a6eb77ff5f06abd7d9d47156a83749f07b060ba9bfdcbe5b909d620e909088a68cacd85617653484661f23007e7ca4ab8550bedbee28ac98afe709f37b8a28732aac1815b2c54f20c75ffebd2067c87d3b1e92446a53311f13e79976c78797b79de5b7e57dc31dbc7eeba97d0b6afd1abbe51d9307ece50ed4c5cd1802080e6ab8a1f84e289240f4b63b19a76cb4153f7f89492cdcfe899fecb38fb024896e176cdd4592fd3cc1811b4c1d1506b234ec2ca1f86787369853ffc9d13ab65bdde19568de5ee377af5916caacc541dad4e7630b56a7368d0260939736d00ac305bd4e6708f284affa664dcc59cef492f10a4d18adcd2686a321ff352b41ef897ba55ebc68da53687092195ded86784358cb2e2ffe0cd640da5edea5a536f1f57812b12a0dc25adaf0437a1e15c3ee7f3c364d34dbf3c0f766fca90698b907e4cc48bdc108df9c492747cb7dee1120a23e602c43578708d05da48f5bcf841814ffc56ab6cf598d763be170b18efb83715dea82ad1afae28c6fb30b1d9e6addfc2d616be0eb7d4ff4e27dc2882cf5d4506d9943a00d9400dd4d023d425e4636d405d871ab7ecc7d2df210974f972d9ae2fc2319a58d84225d17054e45047be76d540c4127b4ac69f55ddced2186c581600b59a45ba389c989cec0af313f93f7d991d18a6d319d3a6d04486d6a7a1e3d39854b1312341d17fbc878b094a1ca26c45f031869ed4bdac02f9343555dea19a78c415c8de7189d0c3d08b00a77e573ec554c1ba7e814176e1308bb280cd5ca9ed686fe0ce3aad0cb5b133ecbb3fc58cfc43cb46ffca60253051756ae8c2a1da0790219a2c0dfb800440aaa587665705d384e2f5968d218a7d79d6deb3a2da421f9736a57f052255b900e845298d968ee1256fb9dfa94ef932c184033c519ddae42e956df62236422d3d9c23d83f5fa8672c64eccddea0241a04d1c1c079ee4f708b9bb291c0455a815e82900929ce911a0d8c9ea9ef3737e7353b6523210fba1d1622e966e5fa011f0021905cfc44ffd071844f6eea87711e13913529e4fbddd0771032c69c02230de5a84df7489292781b22d1773e7718c8706c3f1230c65d3419862f6ac3d72dbf0b4e2f4c6ae94262a2001f97e8970e37f4a23376f495150f6d0097fa0daf2ca724d71f5ff1f337f20ce50686cbd48b519e56daaa188b2c05b2c043cfe47f37e453486b5a8438525b7b8509421641025702692638e647b85a631b4369c5e341b26f754db5affdbfbd92e73edb289da3bb9a824461f42f50bb1c4715ace7985fe97f8ddcb8699bdafa53e20543bc4dd694dadc48485f71cdc979bdb0daa5b2f559b06c68f352233bc9da413dc81c842af5d48811531f1e7de4de80173748e368c2bbebe3e4acaf70f30d2ad5d90a947e46a5a037465f42a5dc72e69eabefd32004a5fb01a0f6073eb2557e8f9308a1a7638352d7b0f6cd11e2a529c47b18d3c457a7ca47ce80b9916c3b650f4821cbe15b7c0c1be32ccf9c53d2197f0f75456b3323f9693c11d90526b36868b12d3d216d5f151332645cd10607bc77c5a9c8a26c6f5b9b788dcfefdfc42b1a78adee305913d5a46579c5daedef22b44e258306595afb99f39a42f2ea8e275723e21039aa2d0b40b72f78d6653890bf7d5228f67bb1f6831f36865fcd851f3d167a8acefcd2fe4cf6d117a58943fbd64e683121f9f7b34a4f5e387cac727039ad6b35f1cfa5e2fe329b32ebc7d653df6a3e540b8a9b3e7647876ae5a9b609f79cc9edede9dd35d5c5e16865263d31204fc6b9fe80c690c05aa2f4396f601036c159091084b5c71782b4eda82abf08d0d418672a1d482b0722bc61b4b0b76357fb03d370e3b3ee16248e702e67ec77ff778a05032de8ec85de4c616e94c118336d458950d658f7173bcfcd27b320b4c07daf79bf7b4165d54bb6b8be539db7232d0d2f662cc9cc1878bc51d6eedb6b86c92a3956bc8d09b89c4e27d022955d7395d25d3f93fea48521dff817edbfb9a9047992d9ab53c66e8b4b721c4087d54579a129a7166144fc480b1b3242ea8c881518d6807cd0e12e5560197cf033679560f3562e1814464777aa5928fc29d7692d2701733f444d3f9325688daac4d2d4736056ffa660b3db1032feaeafb080255e7014979886b60ed66e2e5008dbdaff7d7f538df367b7ef7df3777b14fc23c06e460dd6eed6712e7e6f96db8eb09f85f2fea6189fe4a835f6d46a014d83ef49f25e4b07b4c5c70653ab4afc779ec6288f78b3e6bf85014fdce5a9511060b33ee07a52917386ac183c346d5702106ea08f4352214bb1a3efb85e0413fe8a05264f5b318695413bdcb99259e7af99673e3f760837c583d764ab46021e8debdc5e7cf7b72d53819de5fed6dd0e865af67340a3af0d10bbfe6a046990320efe4da2b559d45fa05899a5687ad220d9c662b1aa4c4fab67d19f8b06c891d5a781e4413a3ffc0feefede4e306680afac7eaa77aa0723e5f84d974bbb779e5ebc58120413b00fe466afb3a3d901a22afb72c373ac90e2226e3cbf2b972bba7c30462ef2db8a05fb4a3ee41a162e57d95a0bd2815d5221e1811553a42282f6ed0dc1297e7ecfe9d942150105c21124e1a5e3bccb167469823c91f6df2de6d3ef7e670b34cb75629922ca465db076518e8c1f67b483c97a9671590a523d20cb032f65622368123a3a0f438c98e1216841f16ce09848aae22135732b1e12892e44efe7e53f9a046cf0242e8a4a4e2f27b5a02c30b777df448c00dbb017cd82060e253f84751ed98483f8dc935fea8ba3f486deb997b6be3dc5804cbe4c2681b8249bda3135e2e037b6734221a15eec7c255227030cc35eee151ea0a819e94f55103cfc735cea41e70b483922e19dd1ed5ed6f2098b40c30b2524eb91a5d285cc1d162210dbfd44b085bd95dc200239795897c0ddec304ba90f09eb24bc3d6731ddff4763f032ee8c70eeb942c91f2706a292fa74ad917a008ab4478c5eecac5b88d0554cb77115fc61ed52627d8855bd85ddd1d12d09e7c4e04a3601d814f376fbd9c2f2c082cac904352f51aab4c8e878e0601ce7b5bc50cf89af0f51055bb348b400379da82df3e9611d1131539e1e5cfe08fb917719cc778ee1056af9fc205f1ea74dd46429944f415c8a905ba9b330c746e17e45513be82a8cdfc4e04a97780a4fe36bd358060fed96f6bfa8b8cae8966b22bb934182fea6d7aeef1fc237b7ef79ad1d0d0ed7c4ef9946d1d1e43897268ba289e62b7c251f14b9b03e2c89ae3d92cffbd816ffb07cecfd69c90117e988db86c282c319094d6ecba4a123af0ea3496156e7ee7bd3cb40e4e2ee99be770f118e519de2cf7bad5e551859e3b7aa581663e601ea43fd3ecc95b44e8423fb63b373a00fb321fcbd10141022d8900e626081fc956658e36dc83a95043ea9a560c08d1e1d41ff3e493f99a1b0bd52c372a227a304cd280e00b39b91250f167baaf9510df76ad824b77649cd9b6a93ef6d4360813b7760db0063ff1f1863e01ee78329865532db44ba931493e5d415469fd468e22560ead1f398b594961947fb244b417e5d6933dbd095cc8837e85a0401992357d4f2aab3756b8ee3a55917a5f7dca6ea02bb0aa24d75ef55549b9dcd678152d5edacda44c1f2bab8cc96743b44bda9765dd0f0bcc7bff82b88f33c9e4fa0ac6ae8c9c5f75fe1af1209c563df76cd8d0c36fdc0fcada6a2c8d73ec40e66231bd383cff932636dfae19446b0e7ed15c45112b97d6b96f71faa293ca2224f12573134aa26d14669c22c9ce9abdf25b689a5b5990cbe182c076b7596aa02232ed928da7fc514c2c53af2e3a3ad9873512d6558cc3b946701936c5d94541503a4eb4b45093bf4f2b600eb2187c37f9d03080abad00927b41c6ed617c1e4e9960eae2fb7b0c323211e467e567e941ba46150360137ce02654cf1b0e89c571e073ecd7d65d3b291d6f1b17a85e1ba7fb65f8f74f11c9ac32967653611863e436d8de6f7eb4afb1f5cb0171b53f6ee914f837625d815976733c135eaa9622f7a7039fb662eb4bdb22935974a7bff91b60620aa8cf27e824e9f8188a014a9093a66eeae2efa588d53eaae8b1c5a728bc1aa12ec87e3f5c3527c36d1ba9ed89c11e96eac1dbbce16ac4ed7e32b549ef4d877bb93f2a33a0b57129b1c6a1e91bfec53f4f21502d98043722c7c1ba3b68e9217b27213ff4d2fc830f750acaa26285def20ce1fa7e07547d868a13f4140c8fe7d7afa0cc7d35c470ad5c8589f92ebc73d69a8b0690f4e6433a943ec5b93d74bb295c43f518a07a11fc3b9d969f06b0d1666553c5520490eff2601a938b367b0986e4f7b8004b6a183e870d235a380f9adec9b83b9f42ec8ec303e613b26cc56ddb0d53233bd949f7e29dbb7895fcbb8b68ab381a26b6d3d4a04c43c0cb98e2f497e346a8ee37fdc32205da3b7eda50411492f9ae2e6a5695b0a2f02e55d257060590509fec05330907fc25c8e7260b1c3fb35bdf6c480b65e5994c1ac74c28236fc99a0da5ebab6d0a41af67b2b70743face9c20115e79c1e9b5db551a11e8bb96ad4ac278febb7a953d8351f5c4912a66066a369e9b2727561f1d19d1a30e4cb2c988ab2a661f4194ed7171a45dc8a83b8996228d2219f54eb276801f6bff4f0833792081fdd1672375b92e5c22bf7a53b3f31f1dc329d921951aead37b2b67a935bfb69d3bdedd871761e793c9efbe7aa5a5fef52baa82904d78a0561c5dee1a000941ffac201859c59b366c12558f6f96ddd5c459d87d5c177c384119c159fdd07d587da7654bbd99cec6e7730d598c3818dddd4089a76810590446b44dbeb73695a00db710eee7675f719c4b1fdd2eed45107725d58162e2ebcdb1e312ab43efe214e0c66d3055303e9b477ed3261b5398c65fdf822ddc3eb6fba05fd0356cda60951b94846af4dce89195201cdc135552a6d368d37024e9807c42b45ca8848d8d522c27b05f547e5a303d04c255816b364df06fe3a44106128d3c1cbb6bcda013b7cb4b9c35a25d6e9bdffd6e8a1177d6e53eaf975e11de8218804273ffacf4d32513405af0e57cd2c7f3d70d0139a35a388f91009e3fa30849ed29289674a6d995b8e0f1e655682b98f122f1b71b230314e687a893afeaebd6e56658c31822069f512978037cf7664c7f5e3e7e4ff2dc622577bca863e9a811911dbcc41e05428f3917126c85aaf18fd55e25297776e5060450cbd41636218699768435a737c40b3a260cc2382b57fb4e20312d257addc7aca9c855300ffa9308b4bbd877add6cee5521def1f918ad5faaee17f13f296102bf7ebb6d6fa36f20803e1077685f96b9fcdefe6c78134a441aa9fb904ec89df9f9d410c971393491f320a27ff356526fe90248d8512392a72632e5076fb2846cbcff61ffb03f593e29afb82bf30416ba2ce3c07d00da44e2023579548cb1674414268f5ccacc95e5a1a0fafa8ba511b51997d15d551c14c88587e44d4332d8def7b1d457ff940f65577812b7a307517a66d9545a0092c163bb87b493d7b4bba8435bbdc4b26a02a15057c71899ed843984a8095e838049fbc6f4bae05dad93d64e9e6947157d1dcbd69187799c638f6249d5cbfcb01b747b476994d7c0b704712a926e8b077a4d1522df93d9ae972fed775e6c2c34c5100048ab1281b0db5d401432a96d6c69ae4cc2418e293f480ede9e22fdcc861f8fcb99cef64ac301f5fca9aefc1c8424bb8594feaad7ea2e0d9b462206e0bd744fbbf4235e8aeb41d900271e8ab173fd25c168c73df02896e27e98cc5ab7a33642ecd412781fe35a4cbdfdef905c8a9d125f0c852bf3bf0b02854434f988c468f831a7e3ad2df71b04c3ed5316537edf84709ec6f7621bb865a1ba1801e35aaf62b9fe69805cd05466f20d75714983fe24f5a30e007b3680bd82138be10cf25e1dcbf1023b2e53cb68134850d4319bef4bf945fd6e11c40035fc34f8fd230e3c3c3a25f60a671669782ae7dcd9f2d17d0362d501a5a82d0c935bb3a29efbd9a6eb4557ecacab24c2b6cff1c642ea88a1537efbadff2e4e8607edd4474c8f7097d17d0e831153ab4ce6a902a6e987b20c94b9ead42b2cb07cb582ee3d8894a89d1047b83a7666c9136f6d96e0e06d8ab9c321feb803d51f44099d2492e99368613b4bffca2a832ce94b17420147ee9855653a0a658cde74ef6f8f0579164a5a6c06f02528725f29368b2bb6ad9edfa9f8194031e009e833bebfc31ee4c744d4d1401acc1bee6b66f672d369adaf78931c09f3af8ea45b33dc79cdf67cdd05a91035ab11209a82b4c2f0e60ea5fadd23e49811ba3453e7bca9d88b45ebaafd057d61998dae446107cc57e8304039962aad0d4872aa6760ff6f2439a27277555a6c7c5a88d7a8f773aa1e65fadc08dd5563b24ced6c858f5ccf9351fae789287ec320b5a152544fad4ad033b272b1d08f5c580ce7ad9dbdead2dbed10c1a8fdb9b15c595a6f23c88989a25ab94073b5746864bc452206315976e1307746325acb0430c1a7739f5324d7048690f24945b645b4189e062dbf6fcbc58a1f6d3ab583c76425fb74695e81bfa8e7c19f9f974b18d88a42110329cf54e8d4246206c051cc92f8b8db4b06b041bfeab6d16112a93f6774abf07ac413f1a5b0fa896298d67a798bcba122df8615d1cb9575d96b927729d708d078d73fd6fdef7d8e849f52ff6518682060c7431a35e4822a8b6a697cc23c720c64d58ea62b6d3fefb811aad544664a7aa555abd1d9c6374a5a18db4a92bd4391c4e80a53e8192634e6ec8fc34415a794cefff9d673feee83e40c4399d34f236f4dfe331bd073253a414d3c5065356c435d99d159f277f6b1388edb818ebc014a2f5710cb6bd3240c8df98c1ff8e479d84036ceb0388a9d9a534614d6cba4ebb20267103a4ddf16e0d5bb66fbfa41891ab4a300d37fb400ef024fc74328410f21b219b5be9ce7b26b3359e93cec189b44e9e6dddd8c6cdcfbf03ca16631485af9e99b357019fee925bfe909587635388112f7fe3c7fe5add11d713bc17adb183b17e7a94e3bca9f79e8f2e3ca6d47c57001e385d535ff8a773b5056945705d4fa35b990b1639dce0ee1ce52ad8209cbb555300d64e337765c4f904f6d883a31a47e30e4ee3cc7d8ce3dcdc95401380ab505bcbf5fb4f600b043f468fbeb502f215d89e9e899b568fbcde6f902ef782016a15735c775704735e8d8761655421ae732e73ebcb6f3d46df3130959fe67a05f5f5eb41add81c9a4ac7765d1da77a78bfa8856446224db472399f12c6599b5712cec32d8b65db694e96c40c79d814141a0d6bc7e63ccd28b9e9c62b860418884bcbada932d7b2d7bc9406a329fead7900c4b70d0f4f707007ab1f585c61a728a5357095e42015372117958f05b0a8980a096e7c1339389f32529880c74be14d4b87b8f296b08b0a40865eff0bdd5e5b46dffea86c4fc42df84ac43e7a87ebe127409f85648bc4a276a55f687619380ad3451531a2cf4ad6a0afdcb29abb37f4d1f529a5667ffdebf39ae44ebfc9ddec01a0c978d4b5aa702aee7be15631d9712dd197e91826ea40b5d02bc8bf1bdf97613cc41c9ffd645f445d6f461762421f75ca5f5b75cc175a8951e8efc867ca825ba2670defda67c605581c06f5c77510a1aa0be9af53398f539799f298f45f40ac31004954547b7be4dce6142d62cfbd03b4e5485bd18933cb79b09644a4f354e481f4583d5f02119df5bcc6f81ae3075c8c3ecd86a9e456e1d73f227e58eee59bd8abaf646383223bc84fcf28e1478d00a801c662e5d976f7aa87237b21bd16470c782143eb15baab2cc1246dfcb8e3b6faabbfbce1fff30a1a4ea90dee0c4cb880042e099c3150216bce497b644228f1965cda490d3759e7850e6e3f97b94e01edee0a213df4a8f2bf17f0559d736f4b6126deb8f12d55a8ca7eccfe085165d9d8b11523e1bcc9e9590222ce58bac0fb03fc2c03c20deb3a4b8145cc839845e49cb89129fbef21ff2bf184bdfefdce9caa5cc2ac4ed82fdafb18cc830128c5899df7d67332c2fc0027359b27f022741960834034caae95f7a5675621e8c2fc220fef6e663b55dac2893ff6f32e75b0f46dea5b3b0678b7f51b9e6172ab0f08ca7acdf476a43f4bfddbb3b0a94d70dc3e44a191a4c2010e86a320a163aa12aef9c7ced1f357a4893c52d3c4c40807d1110434e75dd64ab2fd65d1109c2f5deb2cf443c6ad');


--
-- Data for Name: maintenance_leases; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.maintenance_leases VALUES ('retention_watermark', 86400000, '2026-12-27 04:05:37.142558+00', NULL, NULL, 1, '2026-12-26 04:05:37.198456+00', '2026-12-26 04:05:37.450092+00', 252, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('traces_prune', 60000, '2026-12-26 04:06:37.147791+00', NULL, NULL, 1, '2026-12-26 04:05:37.202397+00', '2026-12-26 04:05:37.485961+00', 284, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('analytics_prune', 60000, '2026-12-26 04:06:37.153764+00', NULL, NULL, 1, '2026-12-26 04:05:37.203065+00', '2026-12-26 04:05:37.533788+00', 331, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('kv_sweep', 60000, '2026-12-26 04:06:37.125794+00', NULL, NULL, 1, '2026-12-26 04:05:37.193625+00', '2026-12-26 04:05:37.553791+00', 360, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('stats_refresh', 10000, '2026-12-26 04:05:47.132469+00', NULL, NULL, 1, '2026-12-26 04:05:37.202795+00', '2026-12-26 04:05:37.665726+00', 463, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('retention', 5000, '2026-12-26 04:05:42.110662+00', NULL, NULL, 1, '2026-12-26 04:05:37.186141+00', '2026-12-26 04:05:37.666237+00', 480, 1, true);


--
-- Data for Name: position_metadata; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.position_metadata VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'export', 'file-7');


--
-- Data for Name: queue_minutes; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.queue_minutes VALUES ('02daf991-5b32-40e1-bf5d-7ea4b05644c1', '2026-12-26 04:05:00+00', 'queen-a409e1c0', 1, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, NULL);
INSERT INTO queen.queue_minutes VALUES ('203d741c-b4f7-4ab0-86d9-871e872c4ec7', '2026-12-26 04:05:00+00', 'queen-a409e1c0', 4, 4, 2, 5, 0, 1, 0, 1, 1, 0, 764.084, 221.266, 0, NULL);
INSERT INTO queen.queue_minutes VALUES ('81ad95a0-1753-4f35-b151-f9c5cde817fc', '2026-12-26 04:05:00+00', 'queen-a409e1c0', 1, 1200, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, NULL);
INSERT INTO queen.queue_minutes VALUES ('dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', '2026-12-26 04:05:00+00', 'queen-a409e1c0', 3, 5, 3, 5, 1, 1, 2, 0, 0, 1, 2610.219, 1384.536, 0, NULL);


--
-- Data for Name: queue_stats; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: queues; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.queues VALUES ('dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', '00000000-0000-0000-0000-000000000001', 'orders', 'orders', '', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-26 04:05:39.349311+00', 0);
INSERT INTO queen.queues VALUES ('203d741c-b4f7-4ab0-86d9-871e872c4ec7', '00000000-0000-0000-0000-000000000001', 'repeats', '', '', 0, 300, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 0, '', 604800, '2026-12-26 04:05:39.857327+00', 0);
INSERT INTO queen.queues VALUES ('02daf991-5b32-40e1-bf5d-7ea4b05644c1', '00000000-0000-0000-0000-000000000001', 'secrets', '', '', 0, 300, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, true, 0, 0, 0, 3600, '', 604800, '2026-12-26 04:05:40.235563+00', 0);
INSERT INTO queen.queues VALUES ('81ad95a0-1753-4f35-b151-f9c5cde817fc', '00000000-0000-0000-0000-000000000001', 'large', 'large', '', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-26 04:05:40.55336+00', 0);


--
-- Data for Name: retention_history; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: stats_state; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.stats_state VALUES (true, '2026-12-26 04:05:37.356062+00', 234);


--
-- Data for Name: stream_queries; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.stream_queries VALUES ('1ce9866e-e5c7-4f28-b6e4-b6c97cb159c5', '00000000-0000-0000-0000-000000000001', 'totals', 'orders', NULL, 'h', '2026-12-26 04:05:40.693298+00');


--
-- Data for Name: stream_state; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.stream_state VALUES ('3cee56dc-d044-4431-9bdd-f0b85af55e5a', '1ce9866e-e5c7-4f28-b6e4-b6c97cb159c5', 'w', '{"sum": 7, "windowEnd": 5}', 5, '2026-12-26 04:05:40.78578+00', false);


--
-- Data for Name: system_state; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: timer_stats; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: traces; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.traces OVERRIDING SYSTEM VALUE VALUES (1, '209d6faa-9596-46cc-a385-70529f29e5db', 'dc7bd687-9a56-4032-8a4d-5e32a4e10fb7', '3cee56dc-d044-4431-9bdd-f0b85af55e5a', 'a', 'a1', 'totals', 'info', '{order-17}', '{"step": 1}', 'queen-a409e1c0', '2026-12-26 04:05:40.994322+00');


--
-- Name: kv_version; Type: SEQUENCE SET; Schema: queen; Owner: -
--

SELECT pg_catalog.setval('queen.kv_version', 1, true);


--
-- Name: replication_barrier; Type: SEQUENCE SET; Schema: queen; Owner: -
--

SELECT pg_catalog.setval('queen.replication_barrier', 1, false);


--
-- Name: retention_history_id_seq; Type: SEQUENCE SET; Schema: queen; Owner: -
--

SELECT pg_catalog.setval('queen.retention_history_id_seq', 1, false);


--
-- Name: traces_seq_seq; Type: SEQUENCE SET; Schema: queen; Owner: -
--

SELECT pg_catalog.setval('queen.traces_seq_seq', 1, true);


--
-- Name: broker_minutes broker_minutes_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.broker_minutes
    ADD CONSTRAINT broker_minutes_pkey PRIMARY KEY (minute, process);


--
-- Name: cluster_counts cluster_counts_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.cluster_counts
    ADD CONSTRAINT cluster_counts_pkey PRIMARY KEY (name);


--
-- Name: consumer_groups_metadata consumer_groups_metadata_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.consumer_groups_metadata
    ADD CONSTRAINT consumer_groups_metadata_pkey PRIMARY KEY (id);


--
-- Name: consumer_groups_metadata consumer_groups_metadata_tenant_id_consumer_group_queue_id__key; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.consumer_groups_metadata
    ADD CONSTRAINT consumer_groups_metadata_tenant_id_consumer_group_queue_id__key UNIQUE NULLS NOT DISTINCT (tenant_id, consumer_group, queue_id, partition_name, namespace, task);


--
-- Name: consumer_watermarks consumer_watermarks_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.consumer_watermarks
    ADD CONSTRAINT consumer_watermarks_pkey PRIMARY KEY (queue_id, consumer_group);


--
-- Name: count_sources count_sources_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.count_sources
    ADD CONSTRAINT count_sources_pkey PRIMARY KEY (source);


--
-- Name: group_stats group_stats_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.group_stats
    ADD CONSTRAINT group_stats_pkey PRIMARY KEY (queue_id, consumer_group);


--
-- Name: hotlist_repairs hotlist_repairs_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.hotlist_repairs
    ADD CONSTRAINT hotlist_repairs_pkey PRIMARY KEY (tenant_id, queue_name, consumer_group);


--
-- Name: kv kv_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.kv
    ADD CONSTRAINT kv_pkey PRIMARY KEY (tenant_id, namespace, key);


--
-- Name: kv_stats kv_stats_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.kv_stats
    ADD CONSTRAINT kv_stats_pkey PRIMARY KEY (tenant_id);


--
-- Name: log_consumers log_consumers_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_consumers
    ADD CONSTRAINT log_consumers_pkey PRIMARY KEY (partition_id, consumer_group);


--
-- Name: log_dlq log_dlq_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_dlq
    ADD CONSTRAINT log_dlq_pkey PRIMARY KEY (id);


--
-- Name: log_dropped log_dropped_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_dropped
    ADD CONSTRAINT log_dropped_pkey PRIMARY KEY (queue_id, partition_id, "offset");


--
-- Name: log_partition_keys log_partition_keys_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partition_keys
    ADD CONSTRAINT log_partition_keys_pkey PRIMARY KEY (id);


--
-- Name: log_partition_keys log_partition_keys_queue_id_name_key; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partition_keys
    ADD CONSTRAINT log_partition_keys_queue_id_name_key UNIQUE (queue_id, name);


--
-- Name: log_segments log_segments_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_segments
    ADD CONSTRAINT log_segments_pkey PRIMARY KEY (partition_id, base_offset);


--
-- Name: log_timers log_timers_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_timers
    ADD CONSTRAINT log_timers_pkey PRIMARY KEY (tenant_id, queue, timer_key);


--
-- Name: log_txns log_txns_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_txns
    ADD CONSTRAINT log_txns_pkey PRIMARY KEY (partition_id, base_offset);


--
-- Name: maintenance_leases maintenance_leases_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.maintenance_leases
    ADD CONSTRAINT maintenance_leases_pkey PRIMARY KEY (task);


--
-- Name: position_metadata position_metadata_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.position_metadata
    ADD CONSTRAINT position_metadata_pkey PRIMARY KEY (partition_id, consumer_group);


--
-- Name: queue_minutes queue_minutes_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queue_minutes
    ADD CONSTRAINT queue_minutes_pkey PRIMARY KEY (queue_id, minute, broker);


--
-- Name: queue_stats queue_stats_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queue_stats
    ADD CONSTRAINT queue_stats_pkey PRIMARY KEY (queue_id);


--
-- Name: queues queues_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queues
    ADD CONSTRAINT queues_pkey PRIMARY KEY (id);


--
-- Name: queues queues_tenant_id_name_key; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queues
    ADD CONSTRAINT queues_tenant_id_name_key UNIQUE (tenant_id, name);


--
-- Name: retention_history retention_history_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.retention_history
    ADD CONSTRAINT retention_history_pkey PRIMARY KEY (id);


--
-- Name: stats_state stats_state_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.stats_state
    ADD CONSTRAINT stats_state_pkey PRIMARY KEY (only_row);


--
-- Name: stream_queries stream_queries_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.stream_queries
    ADD CONSTRAINT stream_queries_pkey PRIMARY KEY (id);


--
-- Name: stream_queries stream_queries_tenant_id_name_key; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.stream_queries
    ADD CONSTRAINT stream_queries_tenant_id_name_key UNIQUE (tenant_id, name);


--
-- Name: stream_state stream_state_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.stream_state
    ADD CONSTRAINT stream_state_pkey PRIMARY KEY (partition_id, query_id, key);


--
-- Name: system_state system_state_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.system_state
    ADD CONSTRAINT system_state_pkey PRIMARY KEY (key);


--
-- Name: timer_stats timer_stats_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.timer_stats
    ADD CONSTRAINT timer_stats_pkey PRIMARY KEY (tenant_id);


--
-- Name: traces traces_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.traces
    ADD CONSTRAINT traces_pkey PRIMARY KEY (seq);


--
-- Name: consumer_groups_metadata_queue; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX consumer_groups_metadata_queue ON queen.consumer_groups_metadata USING btree (queue_id, consumer_group);


--
-- Name: hotlist_repairs_at; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX hotlist_repairs_at ON queen.hotlist_repairs USING btree (repair_at);


--
-- Name: idx_log_timers_visible; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX idx_log_timers_visible ON queen.log_timers USING btree (shard, visible_at);


--
-- Name: kv_expiry; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX kv_expiry ON queen.kv USING btree (expires_at) WHERE (expires_at < 'infinity'::timestamp with time zone);


--
-- Name: log_dlq_message; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_dlq_message ON queen.log_dlq USING btree (hashtextextended(transaction_id, (uuid_hash(partition_id))::bigint));


--
-- Name: log_dlq_partition; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_dlq_partition ON queen.log_dlq USING btree (partition_id, failed_at DESC);


--
-- Name: log_dlq_position; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_dlq_position ON queen.log_dlq USING btree (partition_id, "offset");


--
-- Name: log_dlq_queue; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_dlq_queue ON queen.log_dlq USING btree (queue_id, failed_at DESC, id DESC);


--
-- Name: log_leases_worker; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_leases_worker ON queen.log_leases USING btree (worker_id);


--
-- Name: log_partitions_id; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_id ON queen.log_partitions USING btree (id);


--
-- Name: log_partitions_idle; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_idle ON queen.log_partitions USING btree (last_write_at, id) WHERE (oldest_live_at IS NULL);


--
-- Name: log_partitions_live; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_live ON queen.log_partitions USING btree (queue_id, oldest_live_at, id) WHERE (oldest_live_at IS NOT NULL);


--
-- Name: log_partitions_name; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_name ON queen.log_partitions USING btree (queue_id, name);


--
-- Name: log_partitions_purgeable; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_purgeable ON queen.log_partitions USING btree (queue_id, oldest_txn_at, id) WHERE (txns_start < log_start);


--
-- Name: log_partitions_walked; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_walked ON queen.log_partitions USING btree (queue_id, id);


--
-- Name: log_partitions_written; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_written ON queen.log_partitions USING btree (queue_id, last_write_at, id);


--
-- Name: log_timers_line; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_timers_line ON queen.log_timers USING btree (tenant_id, queen._timer_place(attempts, deliver_at, visible_at)) WHERE (attempts >= 0);


--
-- Name: queue_minutes_minute; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX queue_minutes_minute ON queen.queue_minutes USING btree (minute);


--
-- Name: queue_stats_large; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX queue_stats_large ON queen.queue_stats USING btree (queue_id) WHERE (as_of IS NOT NULL);


--
-- Name: retention_history_executed; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX retention_history_executed ON queen.retention_history USING btree (executed_at DESC);


--
-- Name: traces_message; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX traces_message ON queen.traces USING btree (partition_id, hashtextextended(transaction_id, (0)::bigint));


--
-- Name: traces_names; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX traces_names ON queen.traces USING gin (names);


--
-- Name: traces_queue; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX traces_queue ON queen.traces USING btree (queue_id);


--
-- Name: log_partitions delete_key; Type: TRIGGER; Schema: queen; Owner: -
--

CREATE TRIGGER delete_key AFTER DELETE ON queen.log_partitions FOR EACH ROW EXECUTE FUNCTION queen._delete_partition_key();


--
-- Name: log_partitions insert_key; Type: TRIGGER; Schema: queen; Owner: -
--

CREATE TRIGGER insert_key BEFORE INSERT ON queen.log_partitions FOR EACH ROW EXECUTE FUNCTION queen._insert_partition_key();


--
-- Name: log_partitions reject_key_update; Type: TRIGGER; Schema: queen; Owner: -
--

CREATE TRIGGER reject_key_update BEFORE UPDATE OF id, queue_id, name ON queen.log_partitions FOR EACH STATEMENT EXECUTE FUNCTION queen._reject_partition_key_update();


--
-- Name: log_consumers skip_expired; Type: TRIGGER; Schema: queen; Owner: -
--

CREATE TRIGGER skip_expired AFTER UPDATE OF committed ON queen.log_consumers FOR EACH ROW WHEN ((new.expired_to IS NOT NULL)) EXECUTE FUNCTION queen._skip_expired();


--
-- Name: consumer_groups_metadata consumer_groups_metadata_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.consumer_groups_metadata
    ADD CONSTRAINT consumer_groups_metadata_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: consumer_watermarks consumer_watermarks_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.consumer_watermarks
    ADD CONSTRAINT consumer_watermarks_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: group_stats group_stats_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.group_stats
    ADD CONSTRAINT group_stats_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: log_consumers log_consumers_partition_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_consumers
    ADD CONSTRAINT log_consumers_partition_id_fkey FOREIGN KEY (partition_id) REFERENCES queen.log_partition_keys(id) ON DELETE CASCADE;


--
-- Name: log_dlq log_dlq_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_dlq
    ADD CONSTRAINT log_dlq_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: log_partition_keys log_partition_keys_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partition_keys
    ADD CONSTRAINT log_partition_keys_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: log_partitions log_partitions_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partitions
    ADD CONSTRAINT log_partitions_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: position_metadata position_metadata_partition_id_consumer_group_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.position_metadata
    ADD CONSTRAINT position_metadata_partition_id_consumer_group_fkey FOREIGN KEY (partition_id, consumer_group) REFERENCES queen.log_consumers(partition_id, consumer_group) ON DELETE CASCADE;


--
-- Name: queue_minutes queue_minutes_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queue_minutes
    ADD CONSTRAINT queue_minutes_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: queue_stats queue_stats_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queue_stats
    ADD CONSTRAINT queue_stats_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: stream_state stream_state_partition_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.stream_state
    ADD CONSTRAINT stream_state_partition_id_fkey FOREIGN KEY (partition_id) REFERENCES queen.log_partition_keys(id) ON DELETE CASCADE;


--
-- Name: stream_state stream_state_query_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.stream_state
    ADD CONSTRAINT stream_state_query_id_fkey FOREIGN KEY (query_id) REFERENCES queen.stream_queries(id) ON DELETE CASCADE;


--
-- Name: traces traces_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.traces
    ADD CONSTRAINT traces_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: SEQUENCE replication_barrier; Type: ACL; Schema: queen; Owner: -
--

GRANT UPDATE ON SEQUENCE queen.replication_barrier TO PUBLIC;


--
-- PostgreSQL database dump complete
--


