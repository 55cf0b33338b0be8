-- Schema 2 with data written by the released broker (commit 496789d). Made by pg_dump --inserts.
-- README.md lists the data. Never edit this file.
--
-- PostgreSQL database dump
--


-- Dumped from database version 15.18 (Debian 15.18-0+deb12u1)
-- Dumped by pg_dump version 15.18 (Debian 15.18-0+deb12u1)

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

COMMENT ON SCHEMA queen IS 'queen broker schema, version 2';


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
              AND p.last_write_at >= queen._scan_floor(u.qid, p_group, v_now)
              AND (c.partition_id IS NULL OR p.last_offset > c.committed)
              AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                   OR c.lease_expires_at < v_now)
            LIMIT 1) l);
END $$;


--
-- Name: _append(uuid, integer, integer, bytea, bigint, bytea, uuid, bigint, bigint, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._append(p_pid uuid, p_window integer, p_count integer, p_hashes bytea, p_verified bigint, p_blob bytea, p_vouch_pid uuid DEFAULT NULL::uuid, p_vouch_from bigint DEFAULT NULL::bigint, p_vouch_upto bigint DEFAULT NULL::bigint, p_vouch_at timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_part   record;
    v_now    timestamptz;
    v_start  timestamptz;
    v_base   bigint;
    v_bound  bigint;
    v_from   bigint;
    v_probed bigint := 0;
    v_after  timestamptz;
    v_dups   jsonb;
BEGIN
    IF p_count IS NULL OR p_count < 1 OR p_hashes IS NULL OR p_blob IS NULL
       OR octet_length(p_hashes) <> 16 * p_count::bigint THEN
        RAISE EXCEPTION 'QPUSH: % messages need % bytes of hashes, got %',
            p_count, 16 * p_count::bigint, octet_length(p_hashes) USING ERRCODE = '22023';
    END IF;

    IF p_window > 0 THEN
        SELECT p.last_offset, p.txns_start, p.newest_at INTO v_part
        FROM queen.log_partitions p WHERE p.id = p_pid
        FOR NO KEY UPDATE;
        IF FOUND THEN
            v_now := greatest(queen._clock(), v_part.newest_at);
            v_after := v_part.newest_at;
            v_start := v_now - make_interval(secs => p_window);
            -- The caller compared every offset up to p_verified, and below txns_start nothing is
            -- left to compare with.
            v_bound := greatest(coalesce(p_verified, -1), v_part.txns_start - 1);
            IF p_vouch_pid = p_pid AND p_vouch_upto <= v_part.last_offset
               -- In parentheses: an IF of PL/pgSQL ends at the first THEN outside of any.
               AND p_vouch_at = (CASE WHEN p_vouch_upto = v_part.last_offset THEN v_part.newest_at
                   ELSE (SELECT t.created_at FROM queen.log_txns t
                         WHERE t.partition_id = p_pid AND t.base_offset <= p_vouch_upto
                         ORDER BY t.base_offset DESC LIMIT 1) END)
               AND (p_vouch_from < v_part.txns_start
                    OR (SELECT t.created_at FROM queen.log_txns t
                        WHERE t.partition_id = p_pid AND t.base_offset <= p_vouch_from
                        ORDER BY t.base_offset DESC LIMIT 1) < v_start)
            THEN
                v_bound := greatest(v_bound, p_vouch_upto);
            END IF;
            IF v_part.last_offset > v_bound THEN
                -- First row to compare: the one that holds v_bound + 1, unless the window starts
                -- later; that is found backwards, so neither walk leaves window and span.
                v_from := coalesce((SELECT t.base_offset FROM queen.log_txns t
                                    WHERE t.partition_id = p_pid AND t.base_offset <= v_bound + 1
                                    ORDER BY t.base_offset DESC LIMIT 1), v_bound + 1);
                v_from := coalesce((SELECT t.end_offset + 1 FROM queen.log_txns t
                                    WHERE t.partition_id = p_pid AND t.base_offset >= v_from
                                      AND t.created_at < v_start
                                    ORDER BY t.base_offset DESC LIMIT 1), v_from);
                v_probed := v_part.last_offset - greatest(v_from - 1, v_bound);
                SELECT jsonb_agg(jsonb_build_object('i', d.i, 'off', d.off) ORDER BY d.i)
                INTO v_dups
                FROM (SELECT n.idx AS i, min(t.base_offset + u.idx) AS off
                      -- Concatenation reads a large value once; OFFSET 0 keeps it to itself.
                      FROM (SELECT s.base_offset, s.hashes || ''::bytea AS hashes
                            FROM queen.log_txns s
                            WHERE s.partition_id = p_pid AND s.base_offset >= v_from
                            OFFSET 0) t
                      CROSS JOIN LATERAL queen.log_unnest_hashes(t.hashes) u
                      JOIN queen.log_unnest_hashes(p_hashes) n ON n.h = u.h
                      WHERE t.base_offset + u.idx > v_bound
                      GROUP BY n.idx) d;
                IF v_dups IS NOT NULL THEN
                    RETURN jsonb_build_object(
                        'status', 'duplicate', 'partitionId', p_pid, 'dups', v_dups,
                        'window', p_window, 'probed', v_probed);
                END IF;
            END IF;
        END IF;
    END IF;

    -- With no window this update is the serializer. Its expressions are evaluated after the wait
    -- for the row, so the stamp is younger than that of the push before; once, by the subquery. What
    -- retention looks for is written as it was unless the partition was empty: the update stays HOT.
    UPDATE queen.log_partitions p SET
        last_offset = p.last_offset + p_count,
        (newest_at, oldest_live_at, oldest_txn_at) = (
            SELECT s.at, CASE WHEN p.segment_count = 0 THEN s.at ELSE p.oldest_live_at END,
                   CASE WHEN p.txns_start > p.last_offset THEN s.at ELSE p.oldest_txn_at END
            FROM (SELECT greatest(queen._clock(), p.newest_at, v_now) AS at OFFSET 0) s),
        segment_count = p.segment_count + 1,
        stored_bytes = p.stored_bytes + octet_length(p_blob),
        last_write_at = CASE WHEN queen._clock() - p.last_write_at > interval '1 s'
                             THEN queen._clock() ELSE p.last_write_at END
    WHERE p.id = p_pid
    RETURNING p.last_offset - p_count + 1, p.newest_at INTO v_base, v_now;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'QVANISHED: partition % was deleted', p_pid USING ERRCODE = '40001';
    END IF;

    INSERT INTO queen.log_segments (partition_id, base_offset, end_offset, created_at, blob)
    VALUES (p_pid, v_base, v_base + p_count - 1, v_now, p_blob);
    INSERT INTO queen.log_txns (partition_id, base_offset, end_offset, created_at, hashes)
    VALUES (p_pid, v_base, v_base + p_count - 1, v_now, p_hashes);
    RETURN jsonb_build_object('status', 'queued', 'partitionId', p_pid,
                              'baseOffset', v_base, 'createdAt', queen._iso(v_now),
                              'window', p_window, 'probed', v_probed,
                              'after', queen._iso(v_after));
END $$;


--
-- Name: _claim(uuid[], text[], text, integer, integer, text, boolean, integer, text, timestamp with time zone, boolean, boolean, timestamp with time zone, uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._claim(p_qids uuid[], p_names text[], p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean, p_max_partitions integer, p_mode text, p_at timestamp with time zone, p_skip_window boolean, p_name_queue boolean, p_now timestamp with time zone, p_conflated uuid[], OUT o_parts jsonb[], OUT o_blobs bytea[], OUT o_names text[], OUT o_ids uuid[], OUT o_lasts bigint[], OUT o_untils timestamp with time zone[], OUT o_took integer[], OUT o_reached integer) RETURNS record
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    AS $$
DECLARE
    c_all       CONSTANT integer := 2147483647;
    v_left      integer := greatest(coalesce(p_budget, 1), 1);
    v_max       integer := CASE WHEN p_max_partitions > 0 THEN p_max_partitions ELSE c_all END;
    v_bytes     bigint := 0;                -- taken
    v_from      integer := 1;               -- the first candidate of this round
    v_next      integer;                    -- and of the next one
    v_least     integer := 1;               -- rows this round locks in any case
    v_seen      integer := 0;               -- places used in o_names and its like
    v_row       record;
    v_committed bigint;
    v_skipped   integer[] := '{}';
    v_claimed   integer;                    -- locked in this round:
    v_places    integer[];
    v_pids      uuid[];
    v_cursors   bigint[];
    v_ripes     timestamptz[];
    v_tails     bigint[];
    v_newest    boolean[];
    v_messages  bigint;                     -- at most so many do they hold
    v_stored    bigint;                     -- and so many bytes
    v_before    integer;
    v_place     integer;
    v_first     bigint;
    v_take      integer;
    v_size      integer;
    v_of_one    bigint;                     -- bytes looked at in one partition
    v_cut       boolean;
    v_n         integer := 0;               -- partitions taken:
    v_ids       uuid[] := '{}';
    v_firsts    bigint[] := '{}';
    v_ends      bigint[] := '{}';
    v_taken     integer[] := '{}';
    v_alone     boolean[] := '{}';          -- with its newest message only
    v_queues    text[] := '{}';             -- by place
    v_leases    integer[] := '{}';
    v_attempts  integer[];
    v_of        integer[] := '{}';          -- segments taken: the partition each belongs to
    v_bases     bigint[] := '{}';
    v_starts    integer[] := '{}';
    v_takes     integer[] := '{}';
    v_counts    integer[] := '{}';
    v_times     timestamptz[] := '{}';
    v_rows      NO SCROLL CURSOR FOR
        SELECT n.i, n.qid, n.name, p.pid, p.last_offset, p.stored_bytes, p.queue, p.lease, p.ripe,
               p.quiet, l.committed AS locked, c.committed, c.until, n.newest,
               CASE WHEN n.newest THEN 1
                    ELSE p.last_offset - greatest(c.committed, p.log_start - 1) END AS pending
        FROM (SELECT u.qid, u.name, min(u.i)::integer AS i, u.qid = ANY (p_conflated) AS newest
              FROM unnest(p_qids, p_names) WITH ORDINALITY AS u (qid, name, i)
              GROUP BY u.qid, u.name HAVING min(u.i) >= v_from
              ORDER BY 3 OFFSET 0) n
        LEFT JOIN LATERAL (
            SELECT p.id AS pid, p.last_offset, p.log_start, p.stored_bytes, q.name AS queue,
                   queen._lease_seconds(p_lease_s, q.lease_time) AS lease,
                   queen._older(p_now, q.delayed_processing) AS ripe,
                   p_skip_window OR p.newest_at IS NULL
                       OR p.newest_at <= queen._older(p_now, q.window_buffer) AS quiet
            FROM queen.log_partitions p
            JOIN queen.queues q ON q.id = p.queue_id
            WHERE p.queue_id = n.qid AND p.name = n.name
            OFFSET 0) p ON true
        LEFT JOIN LATERAL (
            SELECT k.committed, CASE WHEN k.worker_id IS NOT NULL AND k.lease_expires_at >= p_now
                                     THEN k.lease_expires_at END AS until
            FROM queen.log_consumers k
            WHERE k.partition_id = p.pid AND k.consumer_group = p_group
            OFFSET 0) c ON true
        LEFT JOIN LATERAL (
            SELECT k.committed
            FROM queen.log_consumers k
            WHERE k.partition_id = p.pid AND k.consumer_group = p_group
              AND p.quiet AND c.until IS NULL AND c.committed < p.last_offset
              AND (k.worker_id IS NULL OR k.lease_expires_at IS NULL
                   OR k.lease_expires_at < p_now)
              AND k.committed < p.last_offset
            FOR UPDATE SKIP LOCKED) l ON true;
BEGIN
    o_parts := '{}';
    o_blobs := '{}';
    o_names := '{}';
    o_ids := '{}';
    o_lasts := '{}';
    o_untils := '{}';
    o_took := '{}';
    o_reached := c_all;
    LOOP
        v_claimed := 0;
        v_places := '{}';
        v_pids := '{}';
        v_cursors := '{}';
        v_ripes := '{}';
        v_tails := '{}';
        v_newest := '{}';
        v_messages := 0;
        v_stored := 0;
        v_next := c_all;
        FOR v_got IN v_rows LOOP
            v_committed := v_got.locked;
            -- Claim first, create only what is missing: an insert on each pop made pops wait for
            -- each other's transactions (F-9). A cursor that this pop may not reach is not created
            -- yet: if it does, that name comes first in the next round.
            IF v_committed IS NULL AND v_got.pid IS NOT NULL AND v_got.committed IS NULL
               AND v_got.quiet THEN
                IF v_claimed > 0
                   AND (v_claimed >= v_max OR v_messages >= v_left
                        OR v_bytes + v_stored >= queen._pop_bytes()) THEN
                    v_next := v_got.i;
                    EXIT;
                END IF;
                IF queen._create_cursor(v_got.qid, v_got.pid, p_group, p_mode, p_at) THEN
                    SELECT k.committed INTO v_committed
                    FROM queen.log_consumers k
                    WHERE k.partition_id = v_got.pid AND k.consumer_group = p_group
                      AND (k.worker_id IS NULL OR k.lease_expires_at IS NULL
                           OR k.lease_expires_at < p_now)
                    FOR UPDATE SKIP LOCKED;
                END IF;
            END IF;
            v_seen := v_seen + 1;
            o_names[v_seen] := v_got.name;
            o_ids[v_seen] := v_got.pid;
            o_lasts[v_seen] := v_got.last_offset;
            o_untils[v_seen] := v_got.until;
            IF v_committed IS NULL THEN
                IF v_got.until IS NULL AND v_got.quiet
                   AND (v_got.committed IS NULL OR v_got.committed < v_got.last_offset) THEN
                    v_skipped := array_append(v_skipped, v_seen);
                END IF;
                CONTINUE;
            END IF;
            v_queues[v_seen] := v_got.queue;
            v_leases[v_seen] := v_got.lease;
            v_claimed := v_claimed + 1;
            v_places[v_claimed] := v_seen;
            v_pids[v_claimed] := v_got.pid;
            v_cursors[v_claimed] := v_committed;
            v_ripes[v_claimed] := v_got.ripe;
            v_tails[v_claimed] := v_got.last_offset;
            v_newest[v_claimed] := v_got.newest;
            v_messages := v_messages + v_got.pending;
            v_stored := v_stored + v_got.stored_bytes;
            IF v_claimed >= v_least AND (v_claimed >= v_max OR v_messages >= v_left) THEN
                v_next := v_got.i + 1;
                EXIT;
            END IF;
        END LOOP;
        EXIT WHEN v_claimed = 0;

        -- The walk. Where a partition begins: the head probe is one step back, and the test whether
        -- that segment holds the wanted offset stands outside of it, so that a miss cannot walk the
        -- consumed head (CL-5); else the first segment after the gap. From there on offsets have no
        -- gaps (001), so a range of offsets holds the budget, and a deep backlog costs no more than
        -- what is delivered; a hole that should not be there only makes a batch shorter. What the
        -- delay withholds is a suffix, for stamps never go back (CL-6). Places and
        -- blobs are of one snapshot: retention cannot come in between.
        -- The newest message alone is the last of the last visible segment: one step back from the
        -- end, or from where a search by halves finds the edge of what the delay withholds.
        v_place := 0;
        v_before := v_n;
        FOR v_row IN
            SELECT u.place, u.pid, u.committed, u.newest, s.base_offset, s.end_offset,
                   s.created_at, s.blob
            FROM (SELECT w.place, w.pid, w.committed, w.ripe, w.tail, w.newest
                  FROM unnest(v_places, v_pids, v_cursors, v_ripes, v_tails, v_newest)
                       AS w (place, pid, committed, ripe, tail, newest)
                  ORDER BY w.place OFFSET 0) u
            CROSS JOIN LATERAL (
                SELECT coalesce(
                    (SELECT h.base_offset
                     FROM (SELECT g.base_offset, g.end_offset
                           FROM queen.log_segments g
                           WHERE g.partition_id = u.pid AND g.base_offset <= u.committed + 1
                           ORDER BY g.base_offset DESC LIMIT 1) h
                     WHERE h.end_offset > u.committed),
                    (SELECT g.base_offset
                     FROM queen.log_segments g
                     WHERE g.partition_id = u.pid AND g.base_offset > u.committed + 1
                     ORDER BY g.base_offset LIMIT 1)) AS base
                OFFSET 0) f
            CROSS JOIN LATERAL (
                (SELECT g.base_offset, g.end_offset, g.created_at, g.blob
                 FROM queen.log_segments g
                 WHERE NOT u.newest AND g.partition_id = u.pid AND g.base_offset >= f.base
                   AND g.base_offset < greatest(f.base, u.committed + 1) + v_left
                   AND g.created_at <= u.ripe
                 ORDER BY g.base_offset)
                UNION ALL
                (SELECT g.base_offset, g.end_offset, g.created_at, g.blob
                 FROM queen.log_segments g
                 WHERE u.newest AND g.partition_id = u.pid AND g.base_offset >= f.base
                   AND g.base_offset <= CASE
                       WHEN u.ripe = 'infinity' THEN 9223372036854775807
                       ELSE queen._offset_until(u.pid, u.ripe, f.base - 1, u.tail) END
                   AND g.created_at <= u.ripe
                 ORDER BY g.base_offset DESC LIMIT 1)
                OFFSET 0) s
        LOOP
            v_first := CASE WHEN v_row.newest THEN v_row.end_offset
                            ELSE greatest(v_row.base_offset, v_row.committed + 1) END;
            IF v_row.place <> v_place THEN
                EXIT WHEN v_max <= 0 OR v_bytes >= queen._pop_bytes();
                ASSERT v_row.place > v_place, 'partitions come in order';
                v_place := v_row.place;
                v_max := v_max - 1;
                v_n := v_n + 1;
                o_took[v_n] := v_place;
                v_ids[v_n] := v_row.pid;
                v_alone[v_n] := v_row.newest;
                v_firsts[v_n] := v_first;
                v_ends[v_n] := v_first - 1;
                v_taken[v_n] := 0;
                v_of_one := 0;
                v_cut := false;
            END IF;
            CONTINUE WHEN v_cut;
            v_size := octet_length(v_row.blob);
            v_of_one := v_of_one + v_size;
            v_cut := v_taken[v_n] > 0 AND v_of_one > queen._pop_bytes();
            CONTINUE WHEN v_cut;
            ASSERT v_first > v_ends[v_n], 'segments come in order';
            v_take := least(v_row.end_offset - v_first + 1, v_left);
            v_left := v_left - v_take;
            v_bytes := v_bytes + v_size;
            v_taken[v_n] := v_taken[v_n] + v_take;
            v_ends[v_n] := v_first + v_take - 1;
            v_of := array_append(v_of, v_n);
            v_bases := array_append(v_bases, v_row.base_offset);
            v_starts := array_append(v_starts, (v_first - v_row.base_offset)::integer);
            v_takes := array_append(v_takes, v_take);
            v_counts := array_append(v_counts,
                                     (v_row.end_offset - v_row.base_offset + 1)::integer);
            v_times := array_append(v_times, v_row.created_at);
            o_blobs := array_append(o_blobs, v_row.blob);
            EXIT WHEN v_left <= 0;
        END LOOP;
        IF v_left <= 0 OR v_max <= 0 OR v_bytes >= queen._pop_bytes() THEN
            o_reached := o_took[v_n];
            v_next := c_all;
        END IF;

        -- Seal: retention emptied the partition, so the cursor goes to the offset that was read
        -- above and the partition stops looking pending (CL-8, F-11). Never past segments that
        -- exist, withheld or pushed meanwhile (F-12). Lease and attempts stay as they are.
        IF v_claimed > v_n - v_before THEN
            UPDATE queen.log_consumers k
            SET committed = o_lasts[v_places[array_position(v_pids, k.partition_id)]]
            WHERE k.partition_id = ANY (v_pids) AND k.consumer_group = p_group
              AND NOT k.partition_id = ANY (v_ids)
              AND v_places[array_position(v_pids, k.partition_id)] <= o_reached
              AND k.committed < o_lasts[v_places[array_position(v_pids, k.partition_id)]]
              AND (SELECT g.base_offset FROM queen.log_segments g
                   WHERE g.partition_id = k.partition_id LIMIT 1) IS NULL;
        END IF;
        EXIT WHEN v_next = c_all;
        v_from := v_next;
        v_least := least(v_least * 2, 1024);
    END LOOP;

    -- What was skipped, once more without locks: its holder may have left a lease, or nothing.
    IF cardinality(v_skipped) > 0 THEN
        FOR v_row IN
            SELECT u.place,
                   CASE WHEN k.worker_id IS NOT NULL AND k.lease_expires_at >= p_now
                        THEN k.lease_expires_at
                        WHEN k.committed IS NULL OR k.committed < o_lasts[u.place]
                        THEN p_now + interval '250 ms' END AS until
            FROM unnest(v_skipped) AS u (place)
            LEFT JOIN LATERAL (
                SELECT k.committed, k.worker_id, k.lease_expires_at
                FROM queen.log_consumers k
                WHERE k.partition_id = o_ids[u.place] AND k.consumer_group = p_group
                OFFSET 0) k ON true
        LOOP
            o_untils[v_row.place] := v_row.until;
        END LOOP;
    END IF;
    IF v_n = 0 THEN
        RETURN;
    END IF;

    -- Without a join: the planner may begin a join at the table, with every row of the group.
    IF p_auto_ack THEN
        UPDATE queen.log_consumers k SET
            worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
            (committed, total_consumed) = (
                SELECT v_ends[n], k.total_consumed + v_taken[n]
                FROM array_position(v_ids, k.partition_id) n)
        WHERE k.partition_id = ANY (v_ids) AND k.consumer_group = p_group;
        v_attempts := array_fill(1, ARRAY[v_n]);
    ELSE
        WITH leased AS (
            UPDATE queen.log_consumers k SET
                worker_id = p_worker, lease_acquired_at = p_now,
                prior_attempt_offset = k.attempt_offset, prior_attempt_count = k.attempt_count,
                (lease_expires_at, batch_end, lease_conflated, attempt_offset, attempt_count) = (
                    SELECT p_now + make_interval(secs => v_leases[o_took[n]]), v_ends[n],
                           v_alone[n], v_firsts[n],
                           CASE WHEN k.attempt_offset IS NOT DISTINCT FROM v_firsts[n]
                                THEN k.attempt_count + 1 ELSE 1 END
                    FROM array_position(v_ids, k.partition_id) n)
            WHERE k.partition_id = ANY (v_ids) AND k.consumer_group = p_group
            RETURNING k.partition_id, k.attempt_count)
        SELECT array_agg(l.attempt_count ORDER BY array_position(v_ids, l.partition_id))
        INTO v_attempts FROM leased l;
    END IF;
    SELECT array_agg(t.part ORDER BY t.n) INTO o_parts
    FROM (SELECT s.n,
                 jsonb_build_object(
                     'partition', o_names[o_took[s.n]], 'partitionId', o_ids[o_took[s.n]],
                     'deliveryAttempt', v_attempts[s.n], 'lastOff', o_lasts[o_took[s.n]],
                     'batchEnd', v_ends[s.n],
                     'segments', jsonb_agg(jsonb_build_object(
                         'seq', s.base, 'startOff', s.start, 'take', s.take, 'msgCount', s.count,
                         'createdAt', queen._iso(s.at)) ORDER BY s.base))
                 || CASE WHEN p_auto_ack THEN '{}' ELSE jsonb_build_object(
                        'leaseLeftMs', v_leases[o_took[s.n]] * 1000::bigint) END
                 || CASE WHEN p_name_queue THEN jsonb_build_object(
                        'queue', v_queues[o_took[s.n]]) ELSE '{}' END AS part
          FROM unnest(v_of, v_bases, v_starts, v_takes, v_counts, v_times)
               AS s (n, base, start, take, count, at)
          GROUP BY s.n) t;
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
          JOIN queen.queues q ON q.id = p.queue_id
          JOIN queen.consumer_groups_metadata m
            ON m.queue_id = q.id
            -- A discovery that has not met the queue yet.
            OR (m.queue_id IS NULL AND m.tenant_id = q.tenant_id
                AND (m.namespace = '' OR m.namespace = q.namespace)
                AND (m.task = '' OR m.task = q.task)
                AND NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata r
                                WHERE r.queue_id = q.id
                                  AND r.consumer_group = m.consumer_group))
          WHERE p.id = p_pid AND m.partition_name = ''
            AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                            WHERE c.partition_id = p_pid
                              AND c.consumer_group = m.consumer_group)) g
$$;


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
        WHERE m.queue_id = u.qid AND m.partition_name = ''
          AND m.consumer_group = coalesce(p_group, m.consumer_group)
          AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                          WHERE c.partition_id = p.id
                            AND c.consumer_group = m.consumer_group)) g
    CROSS JOIN LATERAL (SELECT greatest(g.at, p.log_start - 1) AS done) d
    LEFT JOIN LATERAL (
        SELECT s.created_at FROM queen.log_segments s
        WHERE s.partition_id = p.id AND s.base_offset <= d.done + 1 AND p.last_offset > d.done
        ORDER BY s.base_offset DESC LIMIT 1) o ON true
$$;


--
-- Name: _fire_lock_timeout(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._fire_lock_timeout() RETURNS text
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT '1s' $$;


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
          WHERE m.queue_id = p_qid AND m.partition_name = '' AND m.consumer_group = p_group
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
          JOIN queen.log_dlq l ON l.id = w.id) d
    JOIN queen.queues q ON q.id = d.queue_id
    LEFT JOIN queen.log_partitions p ON p.id = d.partition_id
    ORDER BY d.ord
$$;


--
-- Name: _lost_leases(uuid, text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._lost_leases(p_tenant uuid, p_leases text[]) RETURNS text[]
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'on'
    AS $$
    SELECT ARRAY(SELECT unnest(p_leases)
                 EXCEPT SELECT c.worker_id
                 FROM queen.log_consumers c
                 JOIN queen.log_partitions p ON p.id = c.partition_id
                 JOIN queen.queues q ON q.id = p.queue_id AND q.tenant_id = p_tenant
                 WHERE c.worker_id = ANY (p_leases) AND c.lease_expires_at > queen._clock()
                 ORDER BY 1)
$$;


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
    WHERE m.queue_id = p_qid AND m.partition_name = '' AND m.consumer_group <> '__QUEUE_MODE__'
      AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                      WHERE c.partition_id = p_pid AND c.consumer_group = m.consumer_group)
$$;


--
-- Name: _message_place(uuid, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_place(p_pid uuid, p_now timestamp with time zone) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'id', p.id, 'partition', p.name, 'queue', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'priority', q.priority,
        'groups', (SELECT coalesce(jsonb_agg(jsonb_build_object(
                              'name', g.name, 'committed', g.committed, 'leasedTo', g.leased_to,
                              'expires', (extract(epoch FROM g.expires_at) * 1000000)::bigint)
                              ORDER BY g.name), '[]')
                   FROM queen._message_groups(q.id, p.id, p.log_start, p.last_offset, p.newest_at,
                                              p_now) g))
    FROM queen.log_partitions p JOIN queen.queues q ON q.id = p.queue_id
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
            FROM (SELECT DISTINCT l."offset" AS at FROM queen.log_dlq l
                  WHERE l.partition_id = p_pid AND l."offset" >= p_low AND l."offset" <= p_high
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
-- Name: _message_stats(numeric, numeric, numeric, numeric, numeric); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._message_stats(p_total numeric, p_backlog numeric, p_processing numeric, p_dead numeric, p_dead_kept numeric) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT jsonb_build_object(
        'total', coalesce(p_total, 0),
        'pending', coalesce(p_backlog - p_processing, 0),
        'processing', coalesce(p_processing, 0),
        'completed', coalesce(greatest(p_total - p_backlog - p_dead_kept, 0), 0),
        'failed', NULL, 'deadLetter', coalesce(p_dead, 0))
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
BEGIN
    FOREACH v_qid IN ARRAY p_qids LOOP
        SELECT w.last_empty_scan_at, w.updated_at INTO v_mark
        FROM queen.consumer_watermarks w
        WHERE w.queue_id = v_qid AND w.consumer_group = p_group;
        IF NOT FOUND THEN
            -- Somebody who moved cursors back has deleted it: the scan starts at the epoch again.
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
                  AND p.last_write_at >= queen._scan_floor(v_qid, p_group, p_scan_at)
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


SET default_tablespace = '';

SET default_table_access_method = heap;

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
-- Name: _other_form(boolean, boolean, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._other_form(p_enabled boolean, p_encrypted boolean, p_queue text) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE
    AS $$
BEGIN
    IF p_encrypted IS NULL THEN
        RAISE EXCEPTION 'QENCRYPT: queue % is encrypted, and this broker''s version does not encrypt',
            p_queue USING ERRCODE = '22023';
    END IF;
    RETURN jsonb_build_object('status', 'form', 'encrypted', p_enabled);
END $$;


--
-- Name: _page_end(bigint, integer, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._page_end(p_rows bigint, p_limit integer, p_last text) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT to_jsonb(CASE WHEN p_rows > p_limit THEN p_last END) $$;


--
-- Name: _policy(boolean, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._policy(p_is boolean, p_asked boolean) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    AS $$
    SELECT CASE WHEN p_is THEN '{"conflation": true}' ELSE '{}' END::jsonb
        || CASE WHEN p_asked <> p_is THEN '{"conflationConflict": true}' ELSE '{}' END::jsonb
$$;


--
-- Name: _pop_bytes(); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._pop_bytes() RETURNS bigint
    LANGUAGE sql IMMUTABLE
    AS $$ SELECT 67108864::bigint $$;


--
-- Name: _provision(uuid[], text[], text[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._provision(p_tenants uuid[], p_queues text[], p_partitions text[]) RETURNS void
    LANGUAGE plpgsql
    AS $$
BEGIN
    PERFORM 1
    FROM unnest(p_tenants, p_queues, p_partitions) AS w (tenant, queue, part)
    WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                      JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = w.part
                      WHERE q.tenant_id = w.tenant AND q.name = w.queue);
    IF NOT FOUND THEN
        RETURN;
    END IF;

    PERFORM queen._provision_queues(p_tenants, p_queues);

    INSERT INTO queen.log_partitions (queue_id, name, last_write_at)
    SELECT q.id, w.part, queen._clock()
    FROM (SELECT DISTINCT u.tenant, u.queue, u.part
          FROM unnest(p_tenants, p_queues, p_partitions) AS u (tenant, queue, part)) w
    JOIN queen.queues q ON q.tenant_id = w.tenant AND q.name = w.queue
    WHERE NOT EXISTS (SELECT 1 FROM queen.log_partitions p
                      WHERE p.queue_id = q.id AND p.name = w.part)
    ORDER BY q.id, w.part
    ON CONFLICT (queue_id, name) DO NOTHING;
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
                            WHERE q.tenant_id = w.tenant AND q.name = w.queue)
          ORDER BY 1) k;
    IF FOUND THEN
        INSERT INTO queen.queues (tenant_id, name, namespace, task)
        SELECT w.tenant, w.queue, l.namespace, l.task
        FROM (SELECT DISTINCT u.tenant, u.queue
              FROM unnest(p_tenants, p_queues) AS u (tenant, queue)) w
        CROSS JOIN LATERAL queen._labels(w.queue) l
        WHERE NOT EXISTS (SELECT 1 FROM queen.queues q
                          WHERE q.tenant_id = w.tenant AND q.name = w.queue)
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
    WHERE (r.tenant_id, r.queue_name, r.consumer_group) IN (
        SELECT o.tenant_id, o.queue_name, o.consumer_group
        FROM queen.hotlist_repairs o
        WHERE o.repair_at < p_now - interval '1 hour'
        FOR UPDATE SKIP LOCKED)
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

CREATE FUNCTION queen._queue_figures(p_qids uuid[], p_now timestamp with time zone) RETURNS TABLE(queue_id uuid, pid uuid, name text, created_at timestamp with time zone, last_write_at timestamp with time zone, newest_at timestamp with time zone, log_start bigint, last_offset bigint, segments bigint, bytes bigint, total bigint, done bigint, backlog bigint, processing bigint, held boolean, consumed bigint, dead bigint, dead_kept bigint)
    LANGUAGE sql STABLE
    AS $$
    SELECT p.queue_id, p.id, p.name, p.created_at, p.last_write_at, p.newest_at, p.log_start,
           p.last_offset, p.segment_count, p.stored_bytes, p.last_offset - p.log_start + 1, d.done,
           greatest(p.last_offset - d.done, 0),
           least(coalesce(k.leased, 0)::bigint, greatest(p.last_offset - d.done, 0)),
           coalesce(k.held, false), coalesce(k.consumed, 0)::bigint, x.dead, x.kept
    FROM unnest(p_qids) AS u (qid)
    CROSS JOIN LATERAL (
        SELECT array_agg(m.consumer_group) AS names
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = u.qid AND m.partition_name = ''
          AND m.consumer_group <> '__QUEUE_MODE__') g
    CROSS JOIN LATERAL (
        SELECT EXISTS (SELECT 1 FROM queen.log_dlq l WHERE l.queue_id = u.qid) AS has_any) y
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
          AND m.queue_id = u.qid AND m.partition_name = ''
          AND m.consumer_group <> '__QUEUE_MODE__'
          AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                          WHERE c.partition_id = p.id
                            AND c.consumer_group = m.consumer_group)) r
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
-- Name: _queue_list(uuid, jsonb); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_list(p_tenant uuid, p_rows jsonb) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'queues', coalesce(p_rows, '[]'),
        'queueCount', (SELECT count(*) FROM queen.queues q WHERE q.tenant_id = p_tenant),
        'kvRows', 0, 'kvBytes', 0,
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
-- Name: _queue_row(queen.queues, bigint, numeric, numeric, numeric, numeric, numeric, numeric, numeric); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._queue_row(q queen.queues, p_partitions bigint, p_bytes numeric, p_segments numeric, p_total numeric, p_backlog numeric, p_processing numeric, p_dead numeric, p_dead_kept numeric) RETURNS jsonb
    LANGUAGE sql STABLE
    AS $$
    SELECT jsonb_build_object(
        'id', q.id, 'name', q.name, 'queue', q.name, 'namespace', coalesce(q.namespace, ''),
        'task', coalesce(q.task, ''), 'storage', 'segments',
        'createdAt', queen._iso_ms(q.created_at), 'partitions', coalesce(p_partitions, 0),
        'retainedBytes', coalesce(p_bytes, 0),
        'messages', queen._message_stats(p_total, p_backlog, p_processing, p_dead, p_dead_kept)
                    - 'failed',
        'segments', jsonb_build_object('segments', coalesce(p_segments, 0),
                                       'messages', coalesce(p_total, 0)),
        'options', queen._options_of(q) - 'namespace' - 'task')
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
    sampled_consumed bigint[] NOT NULL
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
                 WHEN c.at < p_now - interval '345 seconds' THEN 300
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
-- Name: _resolve(uuid, bytea[], bigint, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._resolve(p_pid uuid, p_hashes bytea[], p_from bigint, p_to bigint) RETURNS TABLE(n integer, pos bigint)
    LANGUAGE plpgsql STABLE
    AS $$
DECLARE
    v_base bigint := coalesce((SELECT t.base_offset FROM queen.log_txns t
                               WHERE t.partition_id = p_pid AND t.base_offset <= p_from
                               ORDER BY t.base_offset DESC LIMIT 1), p_from);
BEGIN
    RETURN QUERY
    WITH wanted AS (
        SELECT u.ord::integer AS ord, u.hash,
               row_number() OVER (PARTITION BY u.hash ORDER BY u.ord) AS rank
        FROM unnest(p_hashes) WITH ORDINALITY AS u (hash, ord)),
    found AS (
        SELECT h.h AS hash, t.base_offset + h.idx AS pos,
               row_number() OVER (PARTITION BY h.h ORDER BY t.base_offset + h.idx) AS rank,
               count(*) OVER (PARTITION BY h.h) AS ranks
        -- Concatenation reads a large value once; OFFSET 0 keeps it to itself.
        FROM (SELECT s.base_offset, s.hashes || ''::bytea AS hashes
              FROM queen.log_txns s
              WHERE s.partition_id = p_pid AND s.base_offset BETWEEN v_base AND p_to
              OFFSET 0) t
        CROSS JOIN LATERAL queen.log_unnest_hashes(t.hashes) h
        WHERE t.base_offset + h.idx BETWEEN p_from AND p_to
          AND h.h IN (SELECT w.hash FROM wanted w))
    SELECT w.ord, f.pos
    FROM wanted w
    JOIN found f ON f.hash = w.hash AND f.rank = least(w.rank, f.ranks);
END $$;


--
-- Name: _scan_and_claim(uuid[], text, integer, integer, text, boolean, integer, text, timestamp with time zone, boolean, uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._scan_and_claim(p_qids uuid[], p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean, p_max_partitions integer, p_mode text, p_at timestamp with time zone, p_name_queue boolean, p_conflated uuid[], OUT o_parts jsonb[], OUT o_blobs bytea[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_cap   integer := CASE WHEN p_max_partitions BETWEEN 1 AND 127
                            THEN least(greatest(p_max_partitions * 4, 64), 512) ELSE 512 END;
    v_qids  uuid[];
    v_names text[];
BEGIN
    -- OFFSET 0 makes the planner go queue by queue, over the queue's own index range, instead of
    -- joining every partition of the database to the list (F-54).
    SELECT array_agg(s.queue_id), array_agg(s.name) INTO v_qids, v_names
    FROM (SELECT l.queue_id, l.name
          FROM unnest(p_qids) AS u (qid)
          CROSS JOIN LATERAL (
              SELECT p.queue_id, p.name
              FROM queen.log_partitions p
              LEFT JOIN queen.log_consumers c
                ON c.partition_id = p.id AND c.consumer_group = p_group
              WHERE p.queue_id = u.qid
                AND p.last_write_at >= queen._scan_floor(u.qid, p_group, v_now)
                AND (c.partition_id IS NULL OR p.last_offset > c.committed)
                AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                     OR c.lease_expires_at < v_now)
              OFFSET 0) l
          ORDER BY random()
          LIMIT v_cap) s;
    SELECT m.o_parts, m.o_blobs INTO o_parts, o_blobs
    FROM queen._claim(v_qids, v_names, p_group, p_budget, p_lease_s, p_worker, p_auto_ack,
                      p_max_partitions, p_mode, p_at, false, p_name_queue, v_now,
                      p_conflated) m;
    IF cardinality(o_parts) = 0 THEN
        PERFORM queen._note_empty_scan(p_qids, p_group, v_now);
    END IF;
END $$;


--
-- Name: _scan_floor(uuid, text, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._scan_floor(p_qid uuid, p_group text, p_now timestamp with time zone) RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    AS $$
    SELECT coalesce((SELECT w.last_empty_scan_at FROM queen.consumer_watermarks w
                     WHERE w.queue_id = p_qid AND w.consumer_group = p_group
                       AND w.last_empty_scan_at <= p_now),
                    'epoch') - interval '2 minutes'
$$;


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
    v_least uuid := '00000000-0000-0000-0000-000000000000';   -- of the partitions that are moved
    v_most  uuid := 'ffffffff-ffff-ffff-ffff-ffffffffffff';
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
        SELECT q.id, q.namespace, q.task, q.delayed_processing > 0 OR q.window_buffer > 0 AS waits
        INTO v_queue
        FROM queen.queues q WHERE q.id = v_queue.id FOR KEY SHARE;
    END IF;
    IF NOT FOUND OR NOT EXISTS (SELECT 1 FROM queen.log_partitions p
                                WHERE p.queue_id = v_queue.id) THEN
        RETURN jsonb_build_object('error', 'Queue not found or has no partitions');
    END IF;
    IF p_partition IS NOT NULL THEN
        SELECT p.id INTO v_pid FROM queen.log_partitions p
        WHERE p.queue_id = v_queue.id AND p.name = p_partition;
        IF NOT FOUND THEN
            RETURN jsonb_build_object('error', 'Partition not found');
        END IF;
        v_least := v_pid;
        v_most := v_pid;
    END IF;
    IF p_group <> '__QUEUE_MODE__'
       AND NOT EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                       WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group
                         AND (m.queue_id = v_queue.id
                              OR m.queue_id IS NULL
                                 AND m.namespace IN ('', v_queue.namespace)
                                 AND m.task IN ('', v_queue.task)))
       AND NOT EXISTS (SELECT 1 FROM queen.log_partitions p
                       JOIN queen.log_consumers c
                         ON c.partition_id = p.id AND c.consumer_group = p_group
                       WHERE p.queue_id = v_queue.id) THEN
        RETURN jsonb_build_object('error', 'Consumer group not found');
    END IF;

    v_new := ARRAY(SELECT p.id FROM queen.log_partitions p
                   WHERE p.queue_id = v_queue.id AND p.id BETWEEN v_least AND v_most
                     AND NOT EXISTS (SELECT 1 FROM queen.log_consumers c
                                     WHERE c.partition_id = p.id AND c.consumer_group = p_group)
                   ORDER BY p.id FOR KEY SHARE);
    PERFORM 1 FROM queen.log_partitions p
    JOIN queen.log_consumers c ON c.partition_id = p.id AND c.consumer_group = p_group
    WHERE p.queue_id = v_queue.id AND p.id BETWEEN v_least AND v_most
    ORDER BY p.id FOR UPDATE OF c;

    INSERT INTO queen.log_consumers (partition_id, consumer_group)
    SELECT n.pid, p_group FROM unnest(v_new) AS n (pid);
    UPDATE queen.log_consumers c SET
        committed = CASE WHEN p_to_end OR p.newest_at < p_at THEN p.last_offset
                         ELSE queen._offset_until(p.id, p_at - interval '1 microsecond',
                                                  p.log_start - 1, p.last_offset) END,
        worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
        lease_conflated = false, batch_retry_count = 0, retry_offset = NULL,
        attempt_offset = NULL, attempt_count = 0, prior_attempt_offset = NULL,
        prior_attempt_count = 0
    FROM queen.log_partitions p
    WHERE p.queue_id = v_queue.id AND p.id BETWEEN v_least AND v_most
      AND c.partition_id = p.id AND c.consumer_group = p_group;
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
-- Name: _settle(uuid, text, bigint, boolean, bigint, boolean, bigint, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._settle(p_pid uuid, p_group text, p_committed bigint, p_release boolean, p_charge bigint, p_reset boolean, p_consumed bigint, p_hold timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS void
    LANGUAGE sql
    AS $$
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
    WHERE c.partition_id = p_pid AND c.consumer_group = p_group
$$;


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
-- Name: _timer_shards(bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._timer_shards(p_shards bigint) RETURNS SETOF smallint
    LANGUAGE sql IMMUTABLE ROWS 64 PARALLEL SAFE
    AS $$
    SELECT s::smallint FROM generate_series(0, 63) s WHERE (p_shards >> s) & 1 = 1
$$;


--
-- Name: _timers_held(uuid[], text[], text[], uuid[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._timers_held(p_tenants uuid[], p_queues text[], p_keys text[], p_tokens uuid[]) RETURNS integer[]
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    AS $$
BEGIN
    RETURN ARRAY(
        SELECT k.n::integer
        FROM unnest(p_tenants, p_queues, p_keys, p_tokens) WITH ORDINALITY
             AS k (tenant, queue, key, token, n)
        JOIN queen.log_timers t
          ON t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
        WHERE t.claim_token = k.token
        ORDER BY t.tenant_id, t.queue, t.timer_key
        FOR UPDATE OF t SKIP LOCKED);
END $$;


--
-- Name: _wire(jsonb, bytea[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen._wire(p_meta jsonb, p_blobs bytea[]) RETURNS jsonb
    LANGUAGE sql IMMUTABLE
    AS $$
    SELECT p_meta || jsonb_build_object('partitions', coalesce(
        (SELECT jsonb_agg(w.part || jsonb_build_object('segments', w.segments) ORDER BY w.np)
         FROM (SELECT n.np, n.part,
                      jsonb_agg(n.seg || jsonb_build_object('blob',
                          translate(encode(p_blobs[n.n], 'base64'), E'\n', '')) ORDER BY n.n)
                      AS segments
               FROM (SELECT p.np, p.part, s.seg, row_number() OVER (ORDER BY p.np, s.ns) AS n
                     FROM jsonb_array_elements(p_meta -> 'partitions') WITH ORDINALITY
                          AS p (part, np)
                     CROSS JOIN LATERAL jsonb_array_elements(p.part -> 'segments')
                          WITH ORDINALITY AS s (seg, ns)) n
               GROUP BY n.np, n.part) w), '[]'))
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
                   coalesce(greatest(extract(epoch FROM v_now - min(g.waits_oldest)), 0), 0) AS age
            FROM queen.group_stats g JOIN queen.queues q ON q.id = g.queue_id
            GROUP BY q.name, g.consumer_group
            ORDER BY sum(g.backlog) DESC, q.name, g.consumer_group LIMIT p_most) l),
        'age', nullif(queen._stats_age(v_now), -1));
END $$;


--
-- Name: configure_queue_v1(text, jsonb, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.configure_queue_v1(p_name text, p_options jsonb, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS jsonb
    LANGUAGE plpgsql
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
    AS $$
DECLARE
    v_ids  uuid[];
    v_gone bigint;
BEGIN
    v_ids := ARRAY(SELECT l.id FROM queen.log_dlq l
                   WHERE l.partition_id = p_pid AND l.transaction_id = p_txn
                     AND EXISTS (SELECT 1 FROM queen.queues q
                                 WHERE q.id = l.queue_id AND q.tenant_id = p_tenant)
                   ORDER BY l.id FOR UPDATE);
    DELETE FROM queen.log_dlq l WHERE l.id = ANY (v_ids);
    GET DIAGNOSTICS v_gone = ROW_COUNT;
    RETURN v_gone;
END $$;


--
-- Name: delete_queue_v1(uuid, text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.delete_queue_v1(p_tenant uuid, p_name text) RETURNS boolean
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_qid  uuid;
    v_pids uuid[];
    v_keys text[] := '{}';
BEGIN
    -- First of all (LK-1). During the boot that makes that table there is none yet.
    IF to_regclass('queen.log_timers') IS NOT NULL THEN
        v_keys := ARRAY(SELECT t.timer_key FROM queen.log_timers t
                        WHERE t.tenant_id = p_tenant AND t.queue = p_name
                        ORDER BY t.timer_key FOR UPDATE);
        DELETE FROM queen.log_timers t
        WHERE t.tenant_id = p_tenant AND t.queue = p_name AND t.timer_key = ANY (v_keys);
    END IF;
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    SELECT q.id INTO v_qid FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_name
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN cardinality(v_keys) > 0;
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
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q
                           WHERE q.tenant_id = p_tenant AND q.name = coalesce(p_queue, q.name));
    v_rows jsonb;
BEGIN
    WITH figures AS (
        SELECT f.*, q.name AS queue, row_number() OVER (
                   ORDER BY q.name COLLATE "C", f.name COLLATE "C") AS place
        FROM queen._cursor_figures(v_qids, p_group, v_now) f
        JOIN queen.queues q ON q.id = f.queue_id),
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
    FROM queen.queues q
    LEFT JOIN by_queue b ON b.queue_id = q.id
    LEFT JOIN queen.consumer_groups_metadata m
      ON m.queue_id = q.id AND m.consumer_group = p_group AND m.partition_name = ''
    WHERE q.id = ANY (v_qids) AND (b.queue_id IS NOT NULL OR m.id IS NOT NULL);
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
        WHERE m.queue_id = ANY (v_qids) AND m.partition_name = ''),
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
          LEFT JOIN queen.queues q ON q.id = l.queue_id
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
    JOIN queen.queues q ON q.id = l.queue_id;
    RETURN coalesce(v_rows, '[]');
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
    v_qids   uuid[];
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
    v_qids := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant
                      AND CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END
                          = ANY (v_labels[:10000]));
    WITH figures AS (
        SELECT f.queue_id, count(*) AS partitions, sum(f.total) AS total,
               sum(f.backlog - f.processing) AS pending
        FROM queen._queue_figures(v_qids, v_now) f
        GROUP BY f.queue_id),
    labels AS (
        SELECT CASE p_label WHEN 'task' THEN q.task ELSE q.namespace END AS label,
               count(*) AS queues, coalesce(sum(f.partitions), 0) AS partitions,
               coalesce(sum(f.total), 0) AS total, coalesce(sum(f.pending), 0) AS pending
        FROM queen.queues q
        LEFT JOIN figures f ON f.queue_id = q.id
        WHERE q.id = ANY (v_qids)
        GROUP BY 1)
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
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant
                           ORDER BY q.created_at DESC, q.name LIMIT 10000);
    v_rows jsonb;
BEGIN
    SELECT jsonb_agg(queen._queue_row(q, f.partitions, f.bytes, f.segments, f.total, f.backlog,
                                      f.processing, f.dead, f.dead_kept)
                     ORDER BY q.created_at DESC, q.name)
    INTO v_rows
    FROM queen.queues q
    LEFT JOIN queen.queue_stats f ON f.queue_id = q.id
    WHERE q.id = ANY (v_qids);
    RETURN queen._queue_list(p_tenant, v_rows)
        || jsonb_build_object('statsAge', queen._stats_age(v_now));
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
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant
                           ORDER BY q.created_at DESC, q.name LIMIT 10000);
    v_rows jsonb;
BEGIN
    WITH figures AS (
        SELECT f.queue_id, count(*) AS partitions, sum(f.bytes) AS bytes,
               sum(f.segments) AS segments, sum(f.total) AS total, sum(f.backlog) AS backlog,
               sum(f.processing) AS processing, sum(f.dead) AS dead,
               sum(f.dead_kept) AS dead_kept
        FROM queen._queue_figures(v_qids, v_now) f
        GROUP BY f.queue_id)
    SELECT jsonb_agg(queen._queue_row(q, f.partitions, f.bytes, f.segments, f.total, f.backlog,
                                      f.processing, f.dead, f.dead_kept)
                     ORDER BY q.created_at DESC, q.name)
    INTO v_rows
    FROM queen.queues q
    LEFT JOIN figures f ON f.queue_id = q.id
    WHERE q.id = ANY (v_qids);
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
    FROM queen.log_partitions p
    JOIN queen.queues q ON q.id = p.queue_id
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
-- Name: log_ack_by_hash_v1(uuid, text, text, bytea[], text[], uuid, text[], bigint[], uuid[], text[], uuid[], text[], bytea[], boolean[], timestamp with time zone[], boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_ack_by_hash_v1(p_pid uuid, p_group text, p_worker text, p_hashes bytea[], p_statuses text[], p_tenant uuid DEFAULT NULL::uuid, p_errors text[] DEFAULT NULL::text[], p_letter_offsets bigint[] DEFAULT NULL::bigint[], p_letter_ids uuid[] DEFAULT NULL::uuid[], p_letter_txns text[] DEFAULT NULL::text[], p_letter_traces uuid[] DEFAULT NULL::uuid[], p_letter_producers text[] DEFAULT NULL::text[], p_letter_payloads bytea[] DEFAULT NULL::bytea[], p_letter_encrypted boolean[] DEFAULT NULL::boolean[], p_letter_times timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_last boolean DEFAULT false) RETURNS jsonb
    LANGUAGE plpgsql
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
    v_dropped    boolean := false;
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
           q.retry_limit, q.retry_delay,
           q.dead_letter_queue OR q.dlq_after_max_retries AS dead_letters
    INTO v_part
    FROM queen.log_partitions p
    JOIN queen.queues q ON q.id = p.queue_id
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
            v_dropped := true;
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
        'ok', true, 'acked', v_to - v_row.committed, 'off', v_head, 'dropped', v_dropped,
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
                   JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = p_partition
                   WHERE q.tenant_id = p_tenant AND q.name = p_queue);
BEGIN
    IF v_pid IS NULL THEN
        RETURN jsonb_build_object('ok', false, 'acked', 0, 'error', 'partition not found',
                                  'leaseReleased', false, 'covered', false);
    END IF;
    RETURN queen.log_ack_at_v1(v_pid, p_group, p_worker, p_upto, p_ok, p_acked_count);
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
    v_pids    uuid[];
    v_touched uuid[];
    v_records bigint := 0;
    v_names   text[];
    v_name    text;
BEGIN
    -- Queues where the group has a subscription or a cursor. One that appears while this waits is
    -- first contact after the delete.
    v_qids := ARRAY(
        SELECT q.id FROM queen.queues q
        WHERE q.tenant_id = p_tenant AND q.name = coalesce(p_queue, q.name)
          AND (EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                       WHERE m.queue_id = q.id AND m.consumer_group = p_group)
               OR EXISTS (SELECT 1 FROM queen.log_partitions p
                          JOIN queen.log_consumers c
                            ON c.partition_id = p.id AND c.consumer_group = p_group
                          WHERE p.queue_id = q.id))
        ORDER BY queen._group_lock(q.id, p_group));
    FOREACH v_qid IN ARRAY v_qids LOOP
        PERFORM pg_advisory_xact_lock(queen._group_lock(v_qid, p_group));
    END LOOP;
    PERFORM 1 FROM queen.queues q WHERE q.id = ANY (v_qids) ORDER BY q.name FOR KEY SHARE;
    v_pids := ARRAY(
        SELECT c.partition_id
        FROM unnest(v_qids) AS u (qid)
        JOIN queen.log_partitions p ON p.queue_id = u.qid
        JOIN queen.log_consumers c ON c.partition_id = p.id AND c.consumer_group = p_group
        ORDER BY c.partition_id FOR UPDATE OF c);
    WITH gone AS (
        DELETE FROM queen.log_consumers c
        USING unnest(v_pids) AS u (pid)
        WHERE c.partition_id = u.pid AND c.consumer_group = p_group
        RETURNING c.partition_id)
    SELECT array_agg(DISTINCT p.queue_id) INTO v_touched
    FROM gone g JOIN queen.log_partitions p ON p.id = g.partition_id;
    IF p_metadata THEN
        WITH gone AS (
            DELETE FROM queen.consumer_groups_metadata m
            WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group
              AND (m.queue_id = ANY (v_qids) OR m.queue_id IS NULL AND p_queue IS NULL)
            RETURNING m.queue_id)
        SELECT count(*), coalesce(v_touched, '{}')
                         || coalesce(array_agg(g.queue_id) FILTER (WHERE g.queue_id IS NOT NULL), '{}')
        INTO v_records, v_touched
        FROM gone g;
    END IF;
    DELETE FROM queen.consumer_watermarks w
    WHERE w.queue_id = ANY (v_qids) AND w.consumer_group = p_group;
    v_names := ARRAY(SELECT q.name FROM queen.queues q WHERE q.id = ANY (v_touched)
                     ORDER BY q.name COLLATE "C");
    FOREACH v_name IN ARRAY v_names LOOP
        PERFORM queen._note_repair(p_tenant, v_name, p_group, NULL, 'group deleted');
    END LOOP;
    PERFORM queen._prune_repairs(queen._clock());
    RETURN jsonb_build_object('deletedPartitions', cardinality(v_pids),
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
    JOIN queen.queues q ON q.id = d.queue_id AND q.tenant_id = p_tenant
    CROSS JOIN LATERAL queen._letters(ARRAY[d.id], 0) x
    WHERE d.id = p_id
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
    v_qids  uuid[];
    v_pids  uuid[];
    v_ids   uuid[];
    v_total bigint;
BEGIN
    IF (p_after_at, p_after_id) < (v_at, v_id) THEN
        v_at := p_after_at;
        v_id := p_after_id;
    END IF;
    IF p_queue IS NULL THEN
        v_qids := ARRAY(SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant);
    ELSE
        v_qids := ARRAY(SELECT q.id FROM queen.queues q
                        WHERE q.tenant_id = p_tenant AND q.name = p_queue);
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
        v_pids := v_qids || ARRAY(
            SELECT p.id FROM unnest(v_qids) AS u (qid)
            JOIN queen.log_partitions p ON p.queue_id = u.qid AND p.name = p_partition);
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
    WHERE q.tenant_id = p_tenant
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
    SELECT x.*
    FROM (SELECT l.id FROM queen.log_dlq l
          JOIN queen.queues q ON q.id = l.queue_id AND q.tenant_id = p_tenant
          WHERE l.partition_id = p_pid AND l.transaction_id = p_txn
          ORDER BY l.failed_at DESC, l.id DESC LIMIT 1) d
    CROSS JOIN LATERAL queen._letters(ARRAY[d.id], 0) x
$$;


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
    AS $$
DECLARE
    c_nobody CONSTANT uuid := '00000000-0000-0000-0000-000000000000';
    v_now    timestamptz := queen._clock();
    v_left   integer := greatest(p_limit, 1);
    v_at     timestamptz;
    v_id     uuid;
    v_found  integer;
    v_queue  record;
BEGIN
    IF p_work NOT IN ('retention', 'max_wait', 'txns') THEN
        RAISE EXCEPTION 'unknown work "%"; allowed: retention, max_wait, txns', p_work
            USING ERRCODE = '22023';
    END IF;
    FOR v_queue IN
        SELECT w.id, v_now - make_interval(secs => w.age) AS first_cutoff,
               v_now - make_interval(secs => w.completed_age) AS second_cutoff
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
              WHERE q.id >= coalesce(p_after_queue, c_nobody)
              ORDER BY q.id OFFSET 0) w
        WHERE w.age IS NOT NULL OR w.completed_age IS NOT NULL
    LOOP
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
    SELECT r.tenant_id, r.queue_name, r.consumer_group, r.partition_name, r.repair_at, p.id,
           coalesce(q.delayed_processing > 0 OR q.window_buffer > 0, false)
    FROM queen.hotlist_repairs r
    LEFT JOIN queen.queues q ON q.tenant_id = r.tenant_id AND q.name = r.queue_name
    LEFT JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = r.partition_name
$$;


--
-- Name: log_hotlist_reseed_v1(text, text, uuid, integer, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_hotlist_reseed_v1(p_queue text, p_group text, p_after uuid, p_limit integer, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS TABLE(id uuid, name text)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
    v_qid   uuid := (SELECT q.id FROM queen.queues q
                     WHERE q.tenant_id = p_tenant AND q.name = p_queue);
    v_limit integer := greatest(p_limit, 1);
    v_after uuid := coalesce(p_after, '00000000-0000-0000-0000-000000000000');
BEGIN
    -- One partition more than the page looks at tells whether there is another page.
    RETURN QUERY
    SELECT CASE WHEN s.ord <= v_limit THEN s.pid ELSE s.before END,
           CASE WHEN s.ord <= v_limit THEN s.pname END
    FROM (SELECT l.pid, l.pname, l.last_offset,
                 row_number() OVER (ORDER BY l.qid, l.pid) AS ord,
                 lag(l.pid) OVER (ORDER BY l.qid, l.pid) AS before
          FROM (SELECT p.queue_id AS qid, p.id AS pid, p.name AS pname, p.last_offset
                FROM queen.log_partitions p
                WHERE (p.queue_id, p.id) > (v_qid, v_after) AND p.queue_id <= v_qid
                ORDER BY p.queue_id, p.id
                LIMIT v_limit::bigint + 1) l) s
    WHERE s.ord > v_limit
       OR s.last_offset > coalesce((SELECT c.committed FROM queen.log_consumers c
                                    WHERE c.partition_id = s.pid AND c.consumer_group = p_group),
                                   -2);
END $$;


--
-- Name: log_hotlist_reseed_window_v1(text, text, timestamp with time zone, uuid, integer, bigint, uuid, timestamp with time zone); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_hotlist_reseed_window_v1(p_queue text, p_group text, p_after_write timestamp with time zone, p_after uuid, p_limit integer, p_window_ms bigint, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_cutoff timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS TABLE(id uuid, name text, write timestamp with time zone, cutoff timestamp with time zone)
    LANGUAGE plpgsql STABLE
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
DECLARE
    v_qid    uuid := (SELECT q.id FROM queen.queues q
                      WHERE q.tenant_id = p_tenant AND q.name = p_queue);
    v_limit  integer := greatest(p_limit, 1);
    v_cutoff timestamptz := coalesce(p_cutoff, CASE WHEN p_window_ms > 0
        THEN queen._clock() - p_window_ms * interval '1 ms' - queen._write_lag()
        ELSE '-infinity' END);
    v_write  timestamptz := coalesce(p_after_write, '-infinity');
    v_after  uuid := coalesce(p_after, '00000000-0000-0000-0000-000000000000');
BEGIN
    IF v_write < v_cutoff THEN
        v_write := v_cutoff;
        v_after := '00000000-0000-0000-0000-000000000000';
    END IF;
    RETURN QUERY
    SELECT CASE WHEN s.ord <= v_limit THEN s.pid ELSE s.before END,
           CASE WHEN s.ord <= v_limit THEN s.pname END,
           CASE WHEN s.ord <= v_limit THEN s.at ELSE s.before_at END, v_cutoff
    FROM (SELECT l.pid, l.pname, l.at, l.last_offset,
                 row_number() OVER (ORDER BY l.qid, l.at, l.pid) AS ord,
                 lag(l.pid) OVER (ORDER BY l.qid, l.at, l.pid) AS before,
                 lag(l.at) OVER (ORDER BY l.qid, l.at, l.pid) AS before_at
          FROM (SELECT p.queue_id AS qid, p.id AS pid, p.name AS pname, p.last_write_at AS at,
                       p.last_offset
                FROM queen.log_partitions p
                WHERE (p.queue_id, p.last_write_at, p.id) > (v_qid, v_write, v_after)
                  AND p.queue_id <= v_qid
                ORDER BY p.queue_id, p.last_write_at, p.id
                LIMIT v_limit::bigint + 1) l) s
    WHERE s.ord > v_limit
       OR s.last_offset > coalesce((SELECT c.committed FROM queen.log_consumers c
                                    WHERE c.partition_id = s.pid AND c.consumer_group = p_group),
                                   -2);
END $$;


--
-- Name: log_message_v1(uuid, uuid, bytea); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_message_v1(p_tenant uuid, p_pid uuid, p_hash bytea) RETURNS TABLE(place jsonb, options jsonb, "offset" bigint, base_offset bigint, created_at timestamp with time zone, blob bytea)
    LANGUAGE sql STABLE
    AS $$
    SELECT queen._message_place(p.id, queen._clock()),
           queen._options_of(q) - 'namespace' - 'task', t.at, s.base_offset, s.created_at, s.blob
    FROM queen.log_partitions p
    JOIN queen.queues q ON q.id = p.queue_id AND q.tenant_id = p_tenant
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
    v_dead     boolean := p_status IS NOT DISTINCT FROM 'dead_letter';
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
                   WHERE p_partition IS NOT NULL AND b.queue_id = u.qid AND b.name = p_partition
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
        SELECT d.pid, row_number() OVER (ORDER BY d.pid) - 1 AS nth
        FROM (SELECT DISTINCT s.pid FROM slices s) d)
    SELECT jsonb_build_object(
        'complete', v_complete,
        'places', (SELECT coalesce(jsonb_agg(queen._message_place(p.pid, v_now) ORDER BY p.nth),
                                   '[]')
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
                        WHERE q.id IN (SELECT p.queue_id FROM queen.log_partitions p
                                       WHERE p.id = ANY (v_pids))
                        ORDER BY q.tenant_id, q.name
                        FOR NO KEY UPDATE SKIP LOCKED);
        v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p
                        WHERE p.id = ANY (v_pids) AND p.queue_id = ANY (v_qids)
                        ORDER BY p.id
                        FOR UPDATE SKIP LOCKED);
        PERFORM 1 FROM queen.log_consumers c WHERE c.partition_id = ANY (v_pids)
        ORDER BY c.partition_id, c.consumer_group FOR UPDATE;
        v_pids := ARRAY(SELECT u.pid FROM unnest(v_pids) AS u (pid)
                        WHERE queen.log_partition_dead_v1(u.pid, p_cutoff));
        UPDATE queen.queues q SET partitions_deleted = q.partitions_deleted + w.n
        FROM (SELECT p.queue_id, count(*) AS n FROM queen.log_partitions p
              WHERE p.id = ANY (v_pids) GROUP BY p.queue_id) w
        WHERE q.id = w.queue_id;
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
        JOIN queen.queues q ON q.id = p.queue_id
        WHERE p.id = p_pid AND p.created_at < p_cutoff AND p.last_write_at < p_cutoff
          AND p.segment_count = 0
          AND (p.newest_at IS NULL
               OR p.newest_at < queen._clock() - make_interval(secs => q.dedup_window_seconds))
          AND NOT EXISTS (SELECT 1 FROM queen.log_segments s WHERE s.partition_id = p.id)
          AND NOT EXISTS (SELECT 1 FROM queen.log_dlq d WHERE d.partition_id = p.id)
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
                                           AND m.partition_name = '')))))
$$;


--
-- Name: log_partition_has_pending_v1(text, text, text, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_partition_has_pending_v1(p_queue text, p_partition text, p_group text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS boolean
    LANGUAGE sql
    AS $$
    SELECT coalesce((
        SELECT c.partition_id IS NULL
            OR (p.last_offset > greatest(c.committed, p.log_start - 1)
                AND (c.worker_id IS NULL OR c.lease_expires_at IS NULL
                     OR c.lease_expires_at < queen._clock()))
        FROM queen.queues q
        JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = p_partition
        LEFT JOIN queen.log_consumers c ON c.partition_id = p.id AND c.consumer_group = p_group
        WHERE q.tenant_id = p_tenant AND q.name = p_queue), true)
$$;


--
-- Name: log_pop_discover_bin_v1(text, text, text, integer, integer, text, boolean, integer, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_discover_bin_v1(p_namespace text, p_task text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean, OUT meta jsonb, OUT blobs bytea[]) RETURNS record
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_ns     text := coalesce(p_namespace, '');
    v_task   text := coalesce(p_task, '');
    v_asked  record := queen._subscription(p_sub_mode, p_sub_from);
    v_sub    record;
    v_qid    uuid;
    v_policy boolean;
    v_mixed  boolean := false;
    v_ready  uuid[] := '{}';
    v_newest uuid[] := '{}';
    v_seeded boolean := true;
    v_parts  jsonb[] := '{}';
BEGIN
    IF v_ns = '' AND v_task = '' THEN
        RAISE EXCEPTION 'namespace or task is required' USING ERRCODE = '22023';
    END IF;
    blobs := '{}';
    FOR v_try IN 1..2 LOOP
        SELECT m.subscription_mode AS mode, m.subscription_timestamp AS at, m.conflation
        INTO v_sub
        FROM queen.consumer_groups_metadata m
        WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group AND m.queue_id IS NULL
          AND m.partition_name = '' AND m.namespace = v_ns AND m.task = v_task;
        EXIT WHEN FOUND;
        v_seeded := v_try = 1 AND pg_try_advisory_xact_lock(hashtextextended(
            p_tenant || '/' || v_ns || '/' || v_task || '/' || p_group, 45));
        EXIT WHEN NOT v_seeded;
        INSERT INTO queen.consumer_groups_metadata
            (tenant_id, consumer_group, namespace, task, subscription_mode,
             subscription_timestamp, conflation)
        VALUES (p_tenant, p_group, v_ns, v_task,
                CASE WHEN p_group = '__QUEUE_MODE__' THEN 'all' ELSE v_asked.mode END,
                CASE WHEN p_group = '__QUEUE_MODE__' THEN 'epoch' ELSE v_asked.at END,
                queen._conflates(p_group, p_conflate))
        ON CONFLICT DO NOTHING;
    END LOOP;
    IF v_seeded THEN
        FOR v_qid IN
            SELECT q.id FROM queen.queues q
            WHERE q.tenant_id = p_tenant AND (v_ns = '' OR q.namespace = v_ns)
              AND (v_task = '' OR q.task = v_task)
            ORDER BY q.name
        LOOP
            v_policy := queen._register_group(p_tenant, v_qid, p_group, v_sub.mode, v_sub.at,
                                              v_sub.conflation);
            IF v_policy IS NULL THEN
                v_seeded := false;
                CONTINUE;
            END IF;
            v_ready := array_append(v_ready, v_qid);
            v_mixed := v_mixed OR coalesce(v_policy <> p_conflate, false);
            IF v_policy THEN
                v_newest := array_append(v_newest, v_qid);
            END IF;
        END LOOP;
        SELECT s.o_parts, s.o_blobs INTO v_parts, blobs
        FROM queen._scan_and_claim(v_ready, p_group, p_budget, p_lease_s, p_worker, p_auto_ack,
                                   p_max_partitions, v_sub.mode, v_sub.at, true, v_newest) s;
    END IF;
    meta := jsonb_build_object('partitions', to_jsonb(v_parts), 'seeded', v_seeded,
                               'delay', 0, 'window', 0)
        || CASE WHEN v_mixed THEN '{"conflationConflict": true}' ELSE '{}' END::jsonb
        || queen._policy(coalesce(v_sub.conflation, queen._conflates(p_group, p_conflate)),
                         p_conflate);
END $$;


--
-- Name: log_pop_discover_wire_v1(text, text, text, integer, integer, text, boolean, integer, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_discover_wire_v1(p_namespace text, p_task text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean) RETURNS jsonb
    LANGUAGE sql
    AS $$
    SELECT queen._wire(b.meta, b.blobs)
    FROM queen.log_pop_discover_bin_v1(p_namespace, p_task, p_group, p_budget, p_lease_s, p_worker,
                                       p_auto_ack, p_max_partitions, p_sub_mode, p_sub_from,
                                       p_tenant, p_conflate) b
$$;


--
-- Name: log_pop_list_v1(text, text, text[], integer, integer, text, boolean, integer, text, text, boolean, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_list_v1(p_queue text, p_group text, p_names text[], p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_skip_window boolean DEFAULT false, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean, OUT meta jsonb, OUT blobs bytea[], OUT states jsonb) RETURNS record
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    AS $$
DECLARE
    v_sub    record := queen._subscription(p_sub_mode, p_sub_from);
    v_now    timestamptz := queen._clock();
    v_queue  record;
    v_policy boolean;
    v_claim  record;
BEGIN
    SELECT q.id, q.delayed_processing AS delay, q.window_buffer AS wait,
           q.min_pop_wait_time AS min_wait,
           (SELECT m.conflation FROM queen.consumer_groups_metadata m
            WHERE m.queue_id = q.id AND m.consumer_group = p_group LIMIT 1) AS policy
    INTO v_queue
    FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
    v_policy := coalesce(v_queue.policy, queen._conflates(p_group, p_conflate));
    v_claim := queen._claim(
        array_fill(v_queue.id, ARRAY[coalesce(cardinality(p_names), 0)]), p_names, p_group,
        p_budget, p_lease_s, p_worker, p_auto_ack, p_max_partitions, v_sub.mode, v_sub.at,
        p_skip_window, false, v_now, CASE WHEN v_policy THEN ARRAY[v_queue.id] ELSE '{}' END);
    SELECT coalesce(jsonb_agg(
               CASE WHEN n.id IS NULL THEN jsonb_build_object('p', n.name, 's', 'empty')
                    WHEN n.i = ANY (v_claim.o_took) THEN jsonb_build_object(
                        'p', n.name, 'id', n.id, 's', 'took', 'lastOff', n.last_off)
                    WHEN n.until IS NOT NULL THEN jsonb_build_object(
                        'p', n.name, 'id', n.id, 's', 'leased', 'until', queen._iso(n.until),
                        'leftMs', ceil(extract(epoch FROM n.until - v_now) * 1000)::bigint)
                    ELSE jsonb_build_object('p', n.name, 'id', n.id, 's', 'empty') END
               ORDER BY n.i), '[]')
    INTO states
    FROM unnest(v_claim.o_names, v_claim.o_ids, v_claim.o_untils, v_claim.o_lasts) WITH ORDINALITY
         AS n (name, id, until, last_off, i)
    WHERE n.i <= v_claim.o_reached;
    meta := jsonb_build_object(
        'partitions', to_jsonb(v_claim.o_parts), 'seeded', v_queue.policy IS NOT NULL,
        'delay', coalesce(v_queue.delay, 0), 'window', coalesce(v_queue.wait, 0),
        'minWait', coalesce(v_queue.min_wait, 0)) || queen._policy(v_policy, p_conflate);
    blobs := v_claim.o_blobs;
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
-- Name: log_pop_specific_v1(text, text, text, integer, integer, text, boolean, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_specific_v1(p_queue text, p_partition text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_part jsonb;
BEGIN
    SELECT queen._wire(b.meta, b.blobs) -> 'partitions' -> 0 INTO v_part
    FROM queen.log_pop_specific_bin_v1(p_queue, p_partition, p_group, p_budget, p_lease_s,
                                       p_worker, p_auto_ack, p_sub_mode, p_sub_from, p_tenant,
                                       p_conflate) b;
    RETURN jsonb_build_object('segments', coalesce(v_part -> 'segments', '[]'),
                              'partitionId', v_part -> 'partitionId',
                              'deliveryAttempt', v_part -> 'deliveryAttempt');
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
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_sub    record := queen._subscription(p_sub_mode, p_sub_from);
    v_queue  record;
    v_policy boolean;  -- null until the group is registered
    v_parts  jsonb[] := '{}';
BEGIN
    blobs := '{}';
    FOR v_try IN 1..2 LOOP
        SELECT q.id, q.delayed_processing, q.window_buffer, q.min_pop_wait_time INTO v_queue
        FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue;
        EXIT WHEN FOUND OR v_try = 2
            OR NOT pg_try_advisory_xact_lock(queen._queue_lock(p_tenant, p_queue));
        INSERT INTO queen.queues (tenant_id, name, namespace, task)
        SELECT p_tenant, p_queue, l.namespace, l.task FROM queen._labels(p_queue) l
        ON CONFLICT (tenant_id, name) DO NOTHING;
    END LOOP;
    IF v_queue.id IS NOT NULL THEN
        v_policy := queen._register_group(p_tenant, v_queue.id, p_group, v_sub.mode, v_sub.at,
                                          p_conflate);
    END IF;
    IF v_policy IS NOT NULL THEN
        SELECT s.o_parts, s.o_blobs INTO v_parts, blobs
        FROM queen._scan_and_claim(ARRAY[v_queue.id], p_group, p_budget, p_lease_s, p_worker,
                                   p_auto_ack, p_max_partitions, v_sub.mode, v_sub.at, false,
                                   CASE WHEN v_policy THEN ARRAY[v_queue.id] ELSE '{}' END) s;
    END IF;
    meta := jsonb_build_object(
        'partitions', to_jsonb(v_parts), 'seeded', v_policy IS NOT NULL,
        'delay', coalesce(v_queue.delayed_processing, 0),
        'window', coalesce(v_queue.window_buffer, 0),
        'minWait', coalesce(v_queue.min_pop_wait_time, 0))
        || queen._policy(coalesce(v_policy, queen._conflates(p_group, p_conflate)), p_conflate);
END $$;


--
-- Name: log_pop_wildcard_wire_v1(text, text, integer, integer, text, boolean, integer, text, text, uuid, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_pop_wildcard_wire_v1(p_queue text, p_group text, p_budget integer, p_lease_s integer, p_worker text, p_auto_ack boolean DEFAULT false, p_max_partitions integer DEFAULT NULL::integer, p_sub_mode text DEFAULT 'all'::text, p_sub_from text DEFAULT ''::text, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_conflate boolean DEFAULT NULL::boolean) RETURNS jsonb
    LANGUAGE sql
    AS $$
    SELECT queen._wire(b.meta, b.blobs)
    FROM queen.log_pop_wildcard_bin_v1(p_queue, p_group, p_budget, p_lease_s, p_worker, p_auto_ack,
                                       p_max_partitions, p_sub_mode, p_sub_from, p_tenant,
                                       p_conflate) b
$$;


--
-- Name: log_push_multi_v1(text[], text[], integer[], bytea[], bigint[], bytea[], uuid[], uuid[], bigint[], bigint[], timestamp with time zone[], boolean[]); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_push_multi_v1(p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[], p_verified bigint[], p_blobs bytea[], p_tenants uuid[] DEFAULT NULL::uuid[], p_vouch_pids uuid[] DEFAULT NULL::uuid[], p_vouch_from bigint[] DEFAULT NULL::bigint[], p_vouch_upto bigint[] DEFAULT NULL::bigint[], p_vouch_at timestamp with time zone[] DEFAULT NULL::timestamp with time zone[], p_encrypted boolean[] DEFAULT NULL::boolean[]) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_n       integer := coalesce(cardinality(p_queues), 0);
    v_tenants uuid[] := coalesce(p_tenants,
        array_fill('00000000-0000-0000-0000-000000000001'::uuid, ARRAY[v_n]));
    v_results jsonb[] := array_fill(NULL::jsonb, ARRAY[v_n]);
    v_done    integer := 0;
    v_held    uuid[];       -- the partitions this call has locked
    v_at      integer := 1; -- how far the segments have come in them
    v_seg     record;
BEGIN
    IF coalesce(cardinality(p_partitions), 0) <> v_n OR coalesce(cardinality(p_counts), 0) <> v_n
       OR coalesce(cardinality(p_hashes), 0) <> v_n OR coalesce(cardinality(p_verified), 0) <> v_n
       OR coalesce(cardinality(p_blobs), 0) <> v_n OR cardinality(v_tenants) <> v_n
       OR coalesce(cardinality(p_vouch_pids), v_n) <> v_n
       OR cardinality(p_vouch_from) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR cardinality(p_vouch_upto) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR cardinality(p_vouch_at) IS DISTINCT FROM cardinality(p_vouch_pids)
       OR coalesce(cardinality(p_encrypted), v_n) <> v_n THEN
        RAISE EXCEPTION 'QMULTI: arrays of different length' USING ERRCODE = '22023';
    END IF;
    IF v_n = 0 THEN
        RETURN '[]';
    END IF;
    PERFORM 1 FROM unnest(v_tenants, p_queues, p_partitions) AS w (tenant, queue, part)
    WHERE w.tenant IS NULL OR coalesce(w.queue, '') = '' OR coalesce(w.part, '') = '';
    IF FOUND THEN
        RAISE EXCEPTION 'QMULTI: empty tenant, queue or partition name' USING ERRCODE = '22023';
    END IF;

    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    PERFORM queen._provision(v_tenants, p_queues, p_partitions);
    -- One pass takes every row lock in ascending order; the locks below find them held.
    v_held := ARRAY(
        SELECT l.id FROM queen.log_partitions l
        WHERE l.id IN (SELECT p.id
                       FROM unnest(v_tenants, p_queues, p_partitions) AS w (tenant, queue, part)
                       JOIN queen.queues q ON q.tenant_id = w.tenant AND q.name = w.queue
                       JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = w.part)
        ORDER BY l.id
        FOR NO KEY UPDATE);

    FOR v_seg IN
        SELECT w.ord::integer AS ord, p.id AS pid, q.dedup_window_seconds AS win,
               q.encryption_enabled AS enabled
        FROM unnest(v_tenants, p_queues, p_partitions) WITH ORDINALITY
             AS w (tenant, queue, part, ord)
        JOIN queen.queues q ON q.tenant_id = w.tenant AND q.name = w.queue
        JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = w.part
        ORDER BY p.id, w.ord
    LOOP
        -- A queue that was deleted and made anew while the pass waited has partitions that it did
        -- not lock. Locking them here, above others, would be out of order (LK-2): both arrays
        -- ascend, and the first that is not held ends it.
        WHILE v_held[v_at] < v_seg.pid LOOP
            v_at := v_at + 1;
        END LOOP;
        EXIT WHEN v_held[v_at] IS DISTINCT FROM v_seg.pid;
        IF v_seg.enabled = coalesce(p_encrypted[v_seg.ord], false) THEN
            v_results[v_seg.ord] := queen._append(
                v_seg.pid, v_seg.win, p_counts[v_seg.ord], p_hashes[v_seg.ord],
                p_verified[v_seg.ord], p_blobs[v_seg.ord], p_vouch_pids[v_seg.ord],
                p_vouch_from[v_seg.ord], p_vouch_upto[v_seg.ord], p_vouch_at[v_seg.ord]);
        ELSE
            v_results[v_seg.ord] := queen._other_form(
                v_seg.enabled, p_encrypted[v_seg.ord], p_queues[v_seg.ord]);
        END IF;
        v_done := v_done + 1;
    END LOOP;
    IF v_done <> v_n THEN
        RAISE EXCEPTION 'QVANISHED: % of % partitions were deleted', v_n - v_done, v_n
            USING ERRCODE = '40001';
    END IF;
    RETURN to_jsonb(v_results);
END $$;


--
-- Name: log_push_one_v1(text, text, integer, bytea, bigint, bytea, uuid, integer, uuid, uuid, bigint, bigint, timestamp with time zone, boolean); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_push_one_v1(p_queue text, p_partition text, p_count integer, p_hashes bytea, p_verified bigint, p_blob bytea, p_pid uuid DEFAULT NULL::uuid, p_window integer DEFAULT NULL::integer, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid, p_vouch_pid uuid DEFAULT NULL::uuid, p_vouch_from bigint DEFAULT NULL::bigint, p_vouch_upto bigint DEFAULT NULL::bigint, p_vouch_at timestamp with time zone DEFAULT NULL::timestamp with time zone, p_encrypted boolean DEFAULT NULL::boolean) RETURNS jsonb
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_pid     uuid := p_pid;
    v_window  integer := p_window;
    v_enabled boolean;
BEGIN
    IF v_pid IS NULL OR v_window IS NULL THEN
        IF coalesce(p_queue, '') = '' OR coalesce(p_partition, '') = '' THEN
            RAISE EXCEPTION 'QPUSH: empty queue or partition name' USING ERRCODE = '22023';
        END IF;
        PERFORM queen._provision(ARRAY[p_tenant], ARRAY[p_queue], ARRAY[p_partition]);
        SELECT p.id, q.dedup_window_seconds, q.encryption_enabled INTO v_pid, v_window, v_enabled
        FROM queen.queues q
        JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = p_partition
        WHERE q.tenant_id = p_tenant AND q.name = p_queue;
        IF NOT FOUND THEN
            RAISE EXCEPTION 'QVANISHED: partition % of queue % was deleted', p_partition, p_queue
                USING ERRCODE = '40001';
        END IF;
    ELSE
        SELECT q.encryption_enabled INTO v_enabled
        FROM queen.log_partitions p JOIN queen.queues q ON q.id = p.queue_id
        WHERE p.id = v_pid;
    END IF;
    IF v_enabled <> coalesce(p_encrypted, false) THEN -- a partition that is gone: _append says so
        RETURN queen._other_form(v_enabled, p_encrypted, p_queue);
    END IF;
    RETURN queen._append(v_pid, v_window, p_count, p_hashes, p_verified, p_blob,
                         p_vouch_pid, p_vouch_from, p_vouch_upto, p_vouch_at);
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
    AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_result jsonb;
BEGIN
    PERFORM 1 FROM queen.log_consumers c
    WHERE c.worker_id = p_worker AND p_worker <> '' AND c.lease_expires_at > v_now
      AND (p_pids IS NULL OR c.partition_id = ANY (p_pids))
      AND (p_tenant IS NULL OR EXISTS (
              SELECT FROM queen.log_partitions p JOIN queen.queues q ON q.id = p.queue_id
              WHERE p.id = c.partition_id AND q.tenant_id = p_tenant))
    ORDER BY c.partition_id, c.consumer_group
    FOR UPDATE;
    WITH renewed AS (
        UPDATE queen.log_consumers c SET lease_expires_at = greatest(
            c.lease_expires_at,
            v_now + make_interval(secs => greatest(coalesce(p_seconds, 1), 1)))
        WHERE c.worker_id = p_worker AND p_worker <> '' AND c.lease_expires_at > v_now
          AND (p_pids IS NULL OR c.partition_id = ANY (p_pids))
          AND (p_tenant IS NULL OR EXISTS (
                  SELECT FROM queen.log_partitions p JOIN queen.queues q ON q.id = p.queue_id
                  WHERE p.id = c.partition_id AND q.tenant_id = p_tenant))
        RETURNING c.lease_expires_at)
    SELECT jsonb_build_object('renewed', count(*),
                              'expiresAt', queen._iso(min(r.lease_expires_at)))
    INTO v_result
    FROM renewed r;
    RETURN v_result;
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
    v_walk record;
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    IF p_completed_cutoff IS NULL THEN
        PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR NO KEY UPDATE;
    ELSE
        PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR UPDATE;
        v_upto := queen._consumed_by_all(p_pid);
    END IF;
    SELECT p.log_start, p.oldest_live_at INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN QUERY SELECT 0::bigint, 0::bigint, true, 0::bigint, 0::bigint, 0::bigint, 0::bigint,
                            0::bigint;
        RETURN;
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
                             coalesce(g.created_at < p_all_cutoff, false) AS aged,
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
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    AS $$
#variable_conflict use_column
DECLARE
    v_now    timestamptz := queen._clock();
    v_rows   bigint := greatest(p_rows, 1);
    v_share  bigint := greatest(
        ceil(v_rows / greatest((SELECT count(*) FROM queen._timer_shards(p_shards)), 1)::numeric), 8);
    v_window bigint := 2 * v_share;
    v_free   bigint := 0;
    v_shard  integer;
    v_keys   record;
BEGIN
    FOR v_shard IN SELECT s.shard FROM queen._timer_shards(p_shards) AS s (shard) ORDER BY 1 LOOP
        IF pg_try_advisory_xact_lock(778120025, v_shard) THEN
            v_free := v_free | (1::bigint << v_shard);
        END IF;
    END LOOP;
    WITH seen AS (
        SELECT s.shard, w.*
        FROM queen._timer_shards(v_free) AS s (shard)
        CROSS JOIN LATERAL (
            (SELECT t.tenant_id, t.queue, t.timer_key, t.visible_at, octet_length(t.payload) AS bytes
             FROM queen.log_timers t
             WHERE t.shard = s.shard AND t.visible_at <= v_now
             ORDER BY t.visible_at LIMIT v_window)
            UNION
            (SELECT t.tenant_id, t.queue, t.timer_key, t.visible_at, octet_length(t.payload)
             FROM queen.log_timers t
             WHERE t.shard = s.shard AND t.visible_at <= v_now
             ORDER BY t.visible_at DESC LIMIT v_window)) w),
    turns AS (
        SELECT s.*, row_number() OVER (PARTITION BY s.shard, s.tenant_id
                                       ORDER BY s.visible_at, s.queue, s.timer_key) AS turn
        FROM seen s),
    places AS (
        SELECT t.*, row_number() OVER (PARTITION BY t.shard ORDER BY t.turn, t.visible_at) AS place,
               row_number() OVER (PARTITION BY t.tenant_id ORDER BY t.turn, t.visible_at) AS of_tenant
        FROM turns t),
    ranked AS (
        SELECT p.*, row_number() OVER (ORDER BY p.place > v_share, p.of_tenant, p.visible_at) AS n
        FROM places p
        WHERE p.of_tenant <= greatest(p_per_tenant, 1)),
    summed AS (
        SELECT r.*, sum(r.bytes) OVER (ORDER BY r.n) - r.bytes AS bytes_before
        FROM ranked r
        WHERE r.n <= 2 * v_rows)
    SELECT array_agg(s.tenant_id ORDER BY s.n) AS tenants, array_agg(s.queue ORDER BY s.n) AS queues,
           array_agg(s.timer_key ORDER BY s.n) AS keys
    INTO v_keys
    FROM summed s
    WHERE s.bytes_before < greatest(p_bytes, 1);
    IF v_keys.keys IS NULL THEN
        RETURN;
    END IF;
    RETURN QUERY
    WITH taken AS (
        UPDATE queen.log_timers t SET
            claimed_until = v_now + greatest(p_lease_ms, 1) * interval '1 millisecond',
            claim_token = gen_random_uuid()
        FROM (SELECT l.tenant_id, l.queue, l.timer_key, l.visible_at
              FROM unnest(v_keys.tenants, v_keys.queues, v_keys.keys) WITH ORDINALITY
                   AS k (tenant, queue, key, n)
              JOIN queen.log_timers l
                ON l.tenant_id = k.tenant AND l.queue = k.queue AND l.timer_key = k.key
              WHERE l.visible_at <= v_now
              ORDER BY k.n
              LIMIT v_rows
              FOR UPDATE OF l SKIP LOCKED) w
        WHERE t.tenant_id = w.tenant_id AND t.queue = w.queue AND t.timer_key = w.timer_key
        RETURNING t.*, w.visible_at AS was_visible)
    SELECT t.tenant_id, t.queue, t.timer_key, t."partition", t.claim_token, t.txn, t.message_id,
           t.payload, t.payload_zstd, t.encrypted, t.producer_sub, t.attempts,
           (extract(epoch FROM v_now - t.deliver_at) * 1000000)::bigint
    FROM taken t
    ORDER BY t.was_visible, t.tenant_id, t.queue, t.timer_key;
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
    AS $$
DECLARE
    v_now timestamptz := queen._clock();
    v_ok  integer[];
    v_n   bigint;
BEGIN
    v_ok := ARRAY(
        SELECT k.n::integer
        FROM unnest(p_tenants, p_queues, p_keys) WITH ORDINALITY AS k (tenant, queue, key, n)
        JOIN queen.log_timers t
          ON t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
        WHERE t.claim_token IS NULL AND t.attempts >= p_most
        ORDER BY t.tenant_id, t.queue, t.timer_key
        FOR UPDATE OF t SKIP LOCKED);
    IF cardinality(v_ok) = 0 THEN
        RETURN 0;
    END IF;
    PERFORM queen._provision_queues(ARRAY(SELECT p_tenants[k] FROM unnest(v_ok) k),
                                    ARRAY(SELECT p_queues[k] FROM unnest(v_ok) k));
    WITH gone AS (
        DELETE FROM queen.log_timers t USING unnest(v_ok) k
        WHERE t.tenant_id = p_tenants[k] AND t.queue = p_queues[k] AND t.timer_key = p_keys[k]
        RETURNING t.*)
    INSERT INTO queen.log_dlq
        (queue_id, partition_id, partition_name, timer_key, consumer_group, "offset", message_id,
         transaction_id, producer_sub, payload, encrypted, error, retry_count, created_at,
         failed_at)
    SELECT q.id, q.id, g."partition", g.timer_key, '__timer__', -1, g.message_id, g.txn,
           g.producer_sub, l.payload, l.encrypted, g.last_error, g.attempts, g.created_at, v_now
    FROM gone g
    JOIN queen.queues q ON q.tenant_id = g.tenant_id AND q.name = g.queue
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
    v_ok     integer[];
    v_locked bigint := 0;
BEGIN
    v_ok := queen._timers_held(p_tenants, p_queues, p_keys, p_tokens);
    IF cardinality(v_ok) < cardinality(p_keys) THEN
        SELECT count(*) INTO v_locked
        FROM unnest(p_tenants, p_queues, p_keys, p_tokens) WITH ORDINALITY
             AS k (tenant, queue, key, token, n)
        JOIN queen.log_timers t
          ON t.tenant_id = k.tenant AND t.queue = k.queue AND t.timer_key = k.key
        WHERE t.claim_token = k.token AND NOT k.n = ANY (v_ok);
    END IF;
    RETURN QUERY
    WITH given AS (
        UPDATE queen.log_timers t SET
            claim_token = NULL,
            claimed_until = CASE WHEN p_backoff_ms > 0
                                 THEN v_now + p_backoff_ms * interval '1 millisecond' END,
            attempts = t.attempts + p_counted::integer,
            last_error = CASE WHEN p_counted THEN p_error ELSE t.last_error END,
            updated_at = v_now
        FROM unnest(v_ok) k
        WHERE t.tenant_id = p_tenants[k] AND t.queue = p_queues[k] AND t.timer_key = p_keys[k]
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
    SET enable_seqscan TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    v_n           integer := coalesce(cardinality(p_tenants), 0);
    v_rows        integer := coalesce(cardinality(p_row_segments), 0);
    v_row_tenants uuid[];
    v_row_queues  text[];
    v_ok          integer[];
    v_live        integer[]; -- segments whose rows are all there
    v_statuses    text[] := array_fill('stale'::text, ARRAY[v_n]);
    v_pids        uuid[] := array_fill(NULL::uuid, ARRAY[v_n]);
    v_firsts      bigint[] := array_fill(NULL::bigint, ARRAY[v_n]);
    v_held        uuid[];
    v_at          integer := 1;
    v_done        integer := 0;
    v_seg         record;
    v_pushed      jsonb;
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
    FROM unnest(p_tenants, p_queues, p_partitions, p_counts) WITH ORDINALITY
         AS s (tenant, queue, part, count, n)
    WHERE s.tenant IS NULL OR coalesce(s.queue, '') = '' OR coalesce(s.part, '') = ''
       OR s.count IS DISTINCT FROM (SELECT count(*) FROM unnest(p_row_segments) r
                                    WHERE r = s.n)
       OR s.count < 1;
    IF FOUND THEN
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

    SELECT array_agg(p_tenants[r.seg] ORDER BY r.n), array_agg(p_queues[r.seg] ORDER BY r.n)
    INTO v_row_tenants, v_row_queues
    FROM unnest(p_row_segments) WITH ORDINALITY AS r (seg, n);
    v_ok := queen._timers_held(v_row_tenants, v_row_queues, p_row_keys, p_row_tokens);
    v_live := ARRAY(
        SELECT s.n::integer FROM unnest(p_counts) WITH ORDINALITY AS s (count, n)
        WHERE s.count = (SELECT count(*) FROM unnest(v_ok) k WHERE p_row_segments[k] = s.n)
        ORDER BY s.n);
    UPDATE queen.log_timers t SET claim_token = NULL, claimed_until = NULL
    FROM (SELECT v_row_tenants[k] AS tenant, v_row_queues[k] AS queue, p_row_keys[k] AS key
          FROM unnest(v_ok) k
          WHERE NOT p_row_segments[k] = ANY (v_live)) w
    WHERE t.tenant_id = w.tenant AND t.queue = w.queue AND t.timer_key = w.key;

    IF cardinality(v_live) > 0 THEN
        PERFORM set_config('lock_timeout', queen._fire_lock_timeout(), true);
        PERFORM queen._provision(ARRAY(SELECT p_tenants[s] FROM unnest(v_live) s),
                                 ARRAY(SELECT p_queues[s] FROM unnest(v_live) s),
                                 ARRAY(SELECT p_partitions[s] FROM unnest(v_live) s));
        v_held := ARRAY(
            SELECT l.id FROM queen.log_partitions l
            WHERE l.id IN (SELECT p.id
                           FROM unnest(v_live) s
                           JOIN queen.queues q
                             ON q.tenant_id = p_tenants[s] AND q.name = p_queues[s]
                           JOIN queen.log_partitions p
                             ON p.queue_id = q.id AND p.name = p_partitions[s])
            ORDER BY l.id
            FOR NO KEY UPDATE);
        FOR v_seg IN
            SELECT s AS n, p.id AS pid, p.last_offset, q.dedup_window_seconds AS win
            FROM unnest(v_live) s
            JOIN queen.queues q ON q.tenant_id = p_tenants[s] AND q.name = p_queues[s]
            JOIN queen.log_partitions p ON p.queue_id = q.id AND p.name = p_partitions[s]
            ORDER BY p.id
        LOOP
            -- As in log_push_multi_v1: a partition made anew meanwhile was not locked in order.
            WHILE v_held[v_at] < v_seg.pid LOOP
                v_at := v_at + 1;
            END LOOP;
            EXIT WHEN v_held[v_at] IS DISTINCT FROM v_seg.pid;
            v_pushed := queen._append(v_seg.pid, v_seg.win, p_counts[v_seg.n], p_hashes[v_seg.n],
                                      v_seg.last_offset, p_blobs[v_seg.n]);
            IF v_pushed ->> 'status' = 'queued' THEN
                v_statuses[v_seg.n] := 'fired';
                v_pids[v_seg.n] := v_seg.pid;
                v_firsts[v_seg.n] := (v_pushed ->> 'baseOffset')::bigint;
            ELSE
                v_statuses[v_seg.n] := 'duplicate';
            END IF;
            v_done := v_done + 1;
        END LOOP;
        IF v_done <> cardinality(v_live) THEN
            RAISE EXCEPTION 'QVANISHED: % of % partitions were deleted',
                cardinality(v_live) - v_done, cardinality(v_live) USING ERRCODE = '40001';
        END IF;

        DELETE FROM queen.log_timers t
        USING (SELECT v_row_tenants[k] AS tenant, v_row_queues[k] AS queue, p_row_keys[k] AS key
               FROM unnest(v_ok) k
               WHERE p_row_segments[k] = ANY (v_live)) w
        WHERE t.tenant_id = w.tenant AND t.queue = w.queue AND t.timer_key = w.key;
    END IF;
    RETURN QUERY
    SELECT r.status, r.pid, r.first
    FROM unnest(v_statuses, v_pids, v_firsts) WITH ORDINALITY AS r (status, pid, first, n)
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
-- Name: log_transaction_v1(uuid, text[], text[], integer[], bytea[], bigint[], bytea[], uuid[], bigint[], bigint[], timestamp with time zone[], uuid[], text[], text[], bytea[], text[], text[], text[], uuid[], bigint[], uuid[], text[], uuid[], text[], bytea[], boolean[], timestamp with time zone[], boolean, boolean[], text[], text[], text[], text[], text[], bigint[], uuid[], bytea[], boolean[], boolean[], text); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.log_transaction_v1(p_tenant uuid, p_queues text[], p_partitions text[], p_counts integer[], p_hashes bytea[], p_verified bigint[], p_blobs bytea[], p_vouch_pids uuid[], p_vouch_from bigint[], p_vouch_upto bigint[], p_vouch_at timestamp with time zone[], p_ack_pids uuid[], p_ack_groups text[], p_ack_workers text[], p_ack_hashes bytea[], p_ack_statuses text[], p_ack_errors text[], p_leases text[], p_letter_pids uuid[] DEFAULT '{}'::uuid[], p_letter_offsets bigint[] DEFAULT '{}'::bigint[], p_letter_ids uuid[] DEFAULT '{}'::uuid[], p_letter_txns text[] DEFAULT '{}'::text[], p_letter_traces uuid[] DEFAULT '{}'::uuid[], p_letter_producers text[] DEFAULT '{}'::text[], p_letter_payloads bytea[] DEFAULT '{}'::bytea[], p_letter_encrypted boolean[] DEFAULT '{}'::boolean[], p_letter_times timestamp with time zone[] DEFAULT '{}'::timestamp with time zone[], p_last boolean DEFAULT false, p_encrypted boolean[] DEFAULT NULL::boolean[], p_timer_kinds text[] DEFAULT '{}'::text[], p_timer_queues text[] DEFAULT '{}'::text[], p_timer_keys text[] DEFAULT '{}'::text[], p_timer_txns text[] DEFAULT '{}'::text[], p_timer_partitions text[] DEFAULT '{}'::text[], p_timer_delays bigint[] DEFAULT '{}'::bigint[], p_timer_ids uuid[] DEFAULT '{}'::uuid[], p_timer_payloads bytea[] DEFAULT '{}'::bytea[], p_timer_zstd boolean[] DEFAULT '{}'::boolean[], p_timer_encrypted boolean[] DEFAULT '{}'::boolean[], p_timer_producer text DEFAULT NULL::text) RETURNS jsonb
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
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
            p_vouch_pids, p_vouch_from, p_vouch_upto, p_vouch_at, p_encrypted);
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
            'filed', (SELECT coalesce(jsonb_agg(v_ack.items[f::integer + 1]), '[]')
                      FROM jsonb_array_elements(v_answer -> 'filedItems') f));
    END LOOP;
    IF v_wanted <> '[]' THEN
        RAISE EXCEPTION 'QDLQ: % acks want dead letters', jsonb_array_length(v_wanted)
            USING ERRCODE = 'QDLQ0', DETAIL = v_wanted::text;
    END IF;
    RETURN jsonb_build_object('pushes', v_pushes, 'acks', to_jsonb(v_acks))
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
    FROM queen.log_partitions p JOIN queen.queues q ON q.id = p.queue_id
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
                                                    f.dead_kept) AS stats,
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
                 sum(f.dead_kept) AS dead_kept, coalesce(sum(f.segments), 0) AS segments,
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
                                       v_is.dead_kept),
        'retainedBytes', v_is.bytes,
        'segments', jsonb_build_object('segments', v_is.segments,
                                       'messages', coalesce(v_is.total, 0)),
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
-- Name: refresh_stats_step_v1(uuid, integer); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.refresh_stats_step_v1(p_after uuid, p_limit integer, OUT queues bigint, OUT partitions bigint, OUT written bigint, OUT next uuid) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    AS $$
#variable_conflict use_column
DECLARE
    v_now  timestamptz := queen._clock();
    v_page uuid[] := ARRAY(SELECT q.id FROM queen.queues q
                           WHERE q.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                           ORDER BY q.id LIMIT p_limit + 1);
    v_qids uuid[] := ARRAY(SELECT q.id FROM queen.queues q WHERE q.id = ANY (v_page[:p_limit])
                           ORDER BY q.id FOR KEY SHARE SKIP LOCKED);
    v_rows bigint;
BEGIN
    queues := cardinality(v_qids);
    next := CASE WHEN cardinality(v_page) > p_limit THEN v_page[p_limit] END;
    WITH figures AS (
        SELECT f.queue_id, count(*) AS partitions, sum(f.segments)::bigint AS segments,
               sum(f.bytes)::bigint AS bytes, sum(f.total)::bigint AS total,
               sum(f.backlog)::bigint AS backlog, sum(f.processing)::bigint AS processing,
               sum(f.dead)::bigint AS dead, sum(f.dead_kept)::bigint AS dead_kept,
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
               coalesce(f.consumed, 0) AS consumed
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
                    ELSE o.sampled_consumed END
        FROM now_is n
        LEFT JOIN queen.queue_stats o ON o.queue_id = n.queue_id
        CROSS JOIN LATERAL (
            SELECT (o.pushed, o.consumed) IS DISTINCT FROM (n.pushed, n.consumed) AS moved,
                   o.queue_id IS NULL AND n.created_at > v_now - interval '5 minutes' AS born,
                   (o.pushed, o.consumed) IS DISTINCT FROM (n.pushed, n.consumed)
                       AND coalesce(o.sampled_at[1] <= v_now - interval '45 seconds', true)
                       AS sampled) c
        WHERE o.queue_id IS NULL
           OR (o.partitions, o.segments, o.bytes, o.total, o.backlog, o.processing, o.dead,
               o.dead_kept, o.behind, o.lag_min, o.lag_max, o.lag_median, o.waits_oldest,
               o.waits_newest, o.waits_mean, o.waits_median, o.pushed, o.consumed)
              IS DISTINCT FROM
              (n.partitions, n.segments, n.bytes, n.total, n.backlog, n.processing, n.dead,
               n.dead_kept, n.behind, n.lag_min, n.lag_max, n.lag_median, n.waits_oldest,
               n.waits_newest, n.waits_mean, n.waits_median, n.pushed, n.consumed)
        ORDER BY n.queue_id
        ON CONFLICT (queue_id) DO UPDATE SET
            partitions = excluded.partitions, segments = excluded.segments,
            bytes = excluded.bytes, total = excluded.total, backlog = excluded.backlog,
            processing = excluded.processing, dead = excluded.dead,
            dead_kept = excluded.dead_kept, behind = excluded.behind, lag_min = excluded.lag_min,
            lag_max = excluded.lag_max, lag_median = excluded.lag_median,
            waits_oldest = excluded.waits_oldest, waits_newest = excluded.waits_newest,
            waits_mean = excluded.waits_mean, waits_median = excluded.waits_median,
            pushed = excluded.pushed, consumed = excluded.consumed,
            counted_at = excluded.counted_at, sampled_at = excluded.sampled_at,
            sampled_pushed = excluded.sampled_pushed,
            sampled_consumed = excluded.sampled_consumed
        RETURNING 1)
    SELECT (SELECT coalesce(sum(n.partitions), 0)::bigint FROM now_is n),
           (SELECT count(*) FROM stored)
    INTO partitions, v_rows;
    written := v_rows;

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
        FROM seen w JOIN queen.queue_stats q ON q.queue_id = w.queue_id
        WHERE w.partitions = q.partitions),
    rest AS (
        SELECT w.queue_id, w.consumer_group FROM seen w
        UNION
        SELECT m.queue_id, m.consumer_group
        FROM queen.consumer_groups_metadata m
        WHERE m.queue_id = ANY (v_qids) AND m.partition_name = ''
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
        LEFT JOIN queen.group_stats o
               ON o.queue_id = n.queue_id AND o.consumer_group = n.consumer_group
        WHERE o.queue_id IS NULL
           OR (o.backlog, o.waits_oldest) IS DISTINCT FROM (n.backlog, n.waits_oldest)
        ORDER BY n.queue_id, n.consumer_group
        ON CONFLICT (queue_id, consumer_group) DO UPDATE SET
            backlog = excluded.backlog, waits_oldest = excluded.waits_oldest
        RETURNING 1)
    SELECT (SELECT count(*) FROM gone) + (SELECT count(*) FROM stored) INTO v_rows;
    written := written + v_rows;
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
           sum(s.dead_kept) AS dead_kept, sum(s.behind) AS behind,
           sum(s.backlog)::numeric / nullif(sum(s.behind), 0) AS lag_mean,
           min(s.lag_min) AS lag_min, max(s.lag_max) AS lag_max,
           min(s.waits_oldest) AS oldest, max(s.waits_newest) AS newest,
           sum(extract(epoch FROM v_now - s.waits_mean) * s.behind) / nullif(sum(s.behind), 0)
               AS mean_age,
           sum(r.pushed) AS pushed, sum(r.consumed) AS consumed
    INTO v_is
    FROM queen.queue_stats s
    CROSS JOIN LATERAL (
        SELECT * FROM (SELECT 1) one
        LEFT JOIN queen._rates(s, v_now, s.pushed, s.consumed) g ON true) r
    WHERE s.queue_id = ANY (v_qids);
    v_lags := queen._spread_of(v_is.lag_mean, (
        SELECT min(m.lag_median) FROM (
            SELECT s.lag_median, sum(s.behind) OVER (ORDER BY s.lag_median) AS upto
            FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids) AND s.behind > 0) m
        WHERE m.upto * 2 >= v_is.behind), v_is.lag_min, v_is.lag_max);
    v_ages := queen._spread_of(v_is.mean_age, extract(epoch FROM v_now - (
        SELECT min(m.waits_median) FROM (
            SELECT s.waits_median, sum(s.behind) OVER (ORDER BY s.waits_median) AS upto
            FROM queen.queue_stats s WHERE s.queue_id = ANY (v_qids) AND s.behind > 0) m
        WHERE m.upto * 2 >= v_is.behind)), extract(epoch FROM v_now - v_is.newest),
        extract(epoch FROM v_now - v_is.oldest));
    RETURN jsonb_build_object(
        'queues', cardinality(v_qids), 'partitions', v_is.partitions,
        'namespaces', v_names.namespaces, 'tasks', v_names.tasks,
        'messages', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                         v_is.dead_kept),
        'lag', jsonb_build_object('time', v_ages, 'offset', v_lags),
        'throughput', jsonb_build_object(
            'ingestedPerSecond', trim_scale(round(v_is.pushed, 3)),
            'processedPerSecond', trim_scale(round(v_is.consumed, 3))),
        'timestamp', queen._iso_ms(v_now), 'statsAge', queen._stats_age(v_now));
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
        SELECT w.queue_id, w.total, w.backlog, w.processing, w.dead, w.dead_kept, w.consumed,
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
                 sum(f.dead_kept) AS dead_kept, queen._spread(array_agg(f.age)) AS ages,
                 queen._spread(array_agg(f.backlog) FILTER (WHERE f.backlog > 0)) AS offsets,
                 coalesce(sum(f.ingested), 0) AS ingested
          FROM parts f) t
    CROSS JOIN (SELECT sum(g.consumed) AS consumed
                FROM (SELECT f.queue_id, sum(f.consumed)::bigint AS consumed
                      FROM parts f GROUP BY f.queue_id) f
                JOIN queen.queue_stats s ON s.queue_id = f.queue_id
                CROSS JOIN LATERAL queen._rates(s, v_now, s.pushed, f.consumed) g) r;
    RETURN jsonb_build_object(
        'queues', cardinality(v_qids), 'partitions', v_is.partitions,
        'namespaces', v_names.namespaces, 'tasks', v_names.tasks,
        'messages', queen._message_stats(v_is.total, v_is.backlog, v_is.processing, v_is.dead,
                                         v_is.dead_kept),
        'lag', jsonb_build_object('time', v_is.ages, 'offset', v_is.offsets),
        'throughput', jsonb_build_object(
            'ingestedPerSecond', trim_scale(round(v_is.ingested / 300, 3)),
            'processedPerSecond', trim_scale(round(v_is.consumed, 3))),
        'timestamp', queen._iso_ms(v_now), 'statsAge', 0);
END $$;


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
-- Name: task_claim_v1(text, text, bigint); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.task_claim_v1(p_task text, p_holder text, p_lease_ms bigint) RETURNS TABLE(fence bigint, late_ms bigint)
    LANGUAGE sql
    AS $$
    UPDATE queen.maintenance_leases l SET
        lease_until = queen._clock() + p_lease_ms * interval '1 ms',
        holder = p_holder, fence = l.fence + 1, last_start_at = queen._clock()
    WHERE l.task = p_task AND l.enabled AND l.next_due_at <= queen._clock()
      AND (l.lease_until IS NULL OR l.lease_until <= queen._clock())
    RETURNING l.fence,
              (extract(epoch FROM queen._clock() - l.next_due_at) * 1000)::bigint
$$;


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
-- Name: update_consumer_group_subscription_v1(text, timestamp with time zone, uuid); Type: FUNCTION; Schema: queen; Owner: -
--

CREATE FUNCTION queen.update_consumer_group_subscription_v1(p_group text, p_at timestamp with time zone, p_tenant uuid DEFAULT '00000000-0000-0000-0000-000000000001'::uuid) RETURNS bigint
    LANGUAGE plpgsql
    AS $$
DECLARE
    v_ids uuid[];
BEGIN
    IF p_group = '__QUEUE_MODE__' THEN
        RETURN 0;  -- it begins at the start, always
    END IF;
    PERFORM 1 FROM queen.queues q
    WHERE q.tenant_id = p_tenant
      AND EXISTS (SELECT 1 FROM queen.consumer_groups_metadata m
                  WHERE m.queue_id = q.id AND m.consumer_group = p_group)
    ORDER BY q.name FOR KEY SHARE;
    v_ids := ARRAY(SELECT m.id FROM queen.consumer_groups_metadata m
                   WHERE m.tenant_id = p_tenant AND m.consumer_group = p_group
                   ORDER BY m.id FOR UPDATE);
    UPDATE queen.consumer_groups_metadata m
    SET subscription_mode = 'timestamp', subscription_timestamp = p_at
    WHERE m.id = ANY (v_ids);
    -- Where the scan need not look was found out with another subscription.
    DELETE FROM queen.consumer_watermarks w
    USING queen.consumer_groups_metadata m
    WHERE m.id = ANY (v_ids) AND w.queue_id = m.queue_id AND w.consumer_group = p_group;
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
    lease_conflated boolean DEFAULT false NOT NULL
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
-- Data for Name: cluster_counts; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.cluster_counts VALUES ('ack_completed', 2);
INSERT INTO queen.cluster_counts VALUES ('ack_dlq', 2);
INSERT INTO queen.cluster_counts VALUES ('ack_failed', 1);
INSERT INTO queen.cluster_counts VALUES ('ack_messages', 5);
INSERT INTO queen.cluster_counts VALUES ('ack_requests', 5);
INSERT INTO queen.cluster_counts VALUES ('dlq', 2);
INSERT INTO queen.cluster_counts VALUES ('pop_messages', 10);
INSERT INTO queen.cluster_counts VALUES ('pop_requests', 9);
INSERT INTO queen.cluster_counts VALUES ('push_messages', 24);
INSERT INTO queen.cluster_counts VALUES ('push_requests', 12);


--
-- Data for Name: consumer_groups_metadata; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.consumer_groups_metadata VALUES ('073bc15d-b633-4659-98a1-3f340a81f0ff', '00000000-0000-0000-0000-000000000001', 'late', 'f9941cef-8187-4267-9861-bfdb6df5255a', '', '', '', 'new', '2026-12-25 00:05:00.503522+00', '2026-12-25 00:05:00.503146+00', false);
INSERT INTO queen.consumer_groups_metadata VALUES ('dbf5c985-334e-4edb-9a33-5adc6e003d17', '00000000-0000-0000-0000-000000000001', 'archive', NULL, '', 'mail', 'send', 'all', '1970-01-01 00:00:00+00', '2026-12-25 00:05:00.518996+00', false);
INSERT INTO queen.consumer_groups_metadata VALUES ('7d5e70a2-74c9-4fa7-8947-06180aadafaa', '00000000-0000-0000-0000-000000000001', 'archive', '87ffb32b-8333-402c-b1ea-8f6e28b77f18', '', '', '', 'all', '1970-01-01 00:00:00+00', '2026-12-25 00:05:00.518996+00', false);


--
-- Data for Name: consumer_watermarks; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.consumer_watermarks VALUES ('f9941cef-8187-4267-9861-bfdb6df5255a', 'late', '2026-12-25 00:05:00.506079+00', '2026-12-25 00:05:00.506079+00');
INSERT INTO queen.consumer_watermarks VALUES ('87ffb32b-8333-402c-b1ea-8f6e28b77f18', 'archive', '1970-01-01 00:00:00+00', '1970-01-01 00:00:00+00');


--
-- Data for Name: count_sources; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.count_sources VALUES ('01a2aa83-e46c-704d-a4b2-3ecec23c0d9c', 2, '2026-12-25 00:05:07.954144+00');


--
-- Data for Name: group_stats; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.group_stats VALUES ('611d2c41-ec78-4243-8986-294cbc0d80a5', 'vault', 1, '2026-12-25 00:05:00.558303+00');
INSERT INTO queen.group_stats VALUES ('87ffb32b-8333-402c-b1ea-8f6e28b77f18', 'archive', 0, NULL);
INSERT INTO queen.group_stats VALUES ('97a2ed5c-8f1b-47a3-af0c-b777f3d197f6', 'audit', 4, '2026-12-25 00:05:00.280291+00');
INSERT INTO queen.group_stats VALUES ('97a2ed5c-8f1b-47a3-af0c-b777f3d197f6', 'billing', 3, '2026-12-25 00:05:00.280291+00');
INSERT INTO queen.group_stats VALUES ('db9f0075-1033-4595-a3db-fc5247c56602', 'ticker', 3, '2026-12-25 00:05:00.771705+00');
INSERT INTO queen.group_stats VALUES ('f9941cef-8187-4267-9861-bfdb6df5255a', 'late', 0, NULL);
INSERT INTO queen.group_stats VALUES ('f9941cef-8187-4267-9861-bfdb6df5255a', 'ledger', 5, '2026-12-25 00:05:00.383177+00');


--
-- Data for Name: hotlist_repairs; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: log_consumers; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_consumers VALUES ('0f9be0fd-5d61-46d5-93f6-ef4313b27686', 'billing', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 1, '2026-12-25 00:05:00.31318+00', false);
INSERT INTO queen.log_consumers VALUES ('7119550c-47d7-4c81-9336-bbd111450b71', 'audit', -1, 0, '01a2aa83-e53e-70dc-aef4-267448fe5b80', '2026-12-25 00:06:00.35133+00', '2026-12-25 00:05:00.35133+00', 0, NULL, 0, 1, NULL, 0, 0, '2026-12-25 00:05:00.350956+00', false);
INSERT INTO queen.log_consumers VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 'ledger', 0, NULL, NULL, NULL, NULL, 1, 1, 1, 1, NULL, 0, 1, '2026-12-25 00:05:00.426272+00', false);
INSERT INTO queen.log_consumers VALUES ('81752fd4-ae9e-4622-a024-45a0f89dff7e', 'ledger', 0, 2, '01a2aa83-e5c6-7000-af82-49da55f87c48', '2026-12-25 00:10:00.486932+00', '2026-12-25 00:05:00.486932+00', 0, NULL, 1, 1, NULL, 0, 1, '2026-12-25 00:05:00.486605+00', false);
INSERT INTO queen.log_consumers VALUES ('68f63415-9687-4ccd-871d-448281c9f792', 'late', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 0, '2026-12-25 00:05:00.503146+00', false);
INSERT INTO queen.log_consumers VALUES ('81752fd4-ae9e-4622-a024-45a0f89dff7e', 'late', 2, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 0, '2026-12-25 00:05:00.503146+00', false);
INSERT INTO queen.log_consumers VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 'late', 2, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 0, '2026-12-25 00:05:00.503146+00', false);
INSERT INTO queen.log_consumers VALUES ('762a039f-b7d8-45fd-b78c-12380386b260', 'archive', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 1, '2026-12-25 00:05:00.518996+00', false);
INSERT INTO queen.log_consumers VALUES ('79b375d3-1aaf-4ee5-a30e-7d06d9db2369', 'vault', 0, NULL, NULL, NULL, NULL, 0, NULL, NULL, 0, NULL, 0, 1, '2026-12-25 00:05:00.566639+00', false);
INSERT INTO queen.log_consumers VALUES ('66d31e05-05a2-4313-a143-9ab0273b120a', 'ticker', -1, 2, '01a2aa83-e6e9-702f-bfc0-0c0ef4f0a15f', '2026-12-25 00:06:00.777809+00', '2026-12-25 00:05:00.777809+00', 0, NULL, 2, 1, NULL, 0, 0, '2026-12-25 00:05:00.777635+00', true);


--
-- Data for Name: log_dlq; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_dlq VALUES ('2e1e508b-aeb8-4e3e-930b-0dd810eea5b8', 'f9941cef-8187-4267-9861-bfdb6df5255a', 'f649be83-6362-40e5-a685-873cdbf7c87b', 'ledger', 0, '01a2aa83-e55a-726b-a7a0-3cbc490a5d69', 'e1', NULL, NULL, '\x7b226e223a317d', false, 'card declined', 0, '2026-12-25 00:05:00.383177+00', '2026-12-25 00:05:00.451607+00', NULL, NULL);
INSERT INTO queen.log_dlq VALUES ('a04912c1-918c-4298-b84f-29d73d1d76d3', '611d2c41-ec78-4243-8986-294cbc0d80a5', '79b375d3-1aaf-4ee5-a30e-7d06d9db2369', 'vault', 0, '01a2aa83-e5fe-735a-87c9-4ff0d442bcc1', 's1', NULL, NULL, '\x7b22656e63727970746564223a2276705647756f59755a513d3d222c226976223a226436654865336e434b656e47565775374f4a66345a673d3d222c2261757468546167223a2252494b514f6b36776967455030424f62657a6a466c673d3d227d', true, 'card declined', 0, '2026-12-25 00:05:00.558303+00', '2026-12-25 00:05:00.578933+00', NULL, NULL);
INSERT INTO queen.log_dlq VALUES ('55eacfb0-f178-4cbf-b752-355f90221aef', '4f7727a2-485e-42e2-afde-cd9025256ac8', '4f7727a2-485e-42e2-afde-cd9025256ac8', '__timer__', -1, '01a2aa83-e713-7123-9bbb-0d56a532624d', 'broken', NULL, NULL, '\x7b225f7a737464223a20747275652c20225f7261775f623634223a202265794a306157316c63694936496d4a796232746c62694a39227d', false, 'timer ''broken'' of queue ''reminders'': its compressed payload cannot be read: segment is damaged: it is not a zstd frame', 5, '2026-12-25 00:05:00.819861+00', '2026-12-25 00:05:01.209921+00', 'p', 'broken');


--
-- Data for Name: log_partitions; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_partitions VALUES ('0f9be0fd-5d61-46d5-93f6-ef4313b27686', '97a2ed5c-8f1b-47a3-af0c-b777f3d197f6', 'a', 2, 0, 0, 1, 85, '2026-12-25 00:05:00.280291+00', '2026-12-25 00:05:00.27515+00', '2026-12-25 00:05:00.266088+00', '2026-12-25 00:05:00.280291+00', '2026-12-25 00:05:00.280291+00');
INSERT INTO queen.log_partitions VALUES ('7119550c-47d7-4c81-9336-bbd111450b71', '97a2ed5c-8f1b-47a3-af0c-b777f3d197f6', 'b', 0, 0, 0, 1, 41, '2026-12-25 00:05:00.295261+00', '2026-12-25 00:05:00.293045+00', '2026-12-25 00:05:00.29123+00', '2026-12-25 00:05:00.295261+00', '2026-12-25 00:05:00.295261+00');
INSERT INTO queen.log_partitions VALUES ('762a039f-b7d8-45fd-b78c-12380386b260', '87ffb32b-8333-402c-b1ea-8f6e28b77f18', 'Default', 0, 0, 0, 1, 41, '2026-12-25 00:05:00.30769+00', '2026-12-25 00:05:00.306063+00', '2026-12-25 00:05:00.302842+00', '2026-12-25 00:05:00.30769+00', '2026-12-25 00:05:00.30769+00');
INSERT INTO queen.log_partitions VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 'f9941cef-8187-4267-9861-bfdb6df5255a', 'eu', 2, 0, 0, 2, 109, '2026-12-25 00:05:00.396262+00', '2026-12-25 00:05:00.381049+00', '2026-12-25 00:05:00.379273+00', '2026-12-25 00:05:00.383177+00', '2026-12-25 00:05:00.383177+00');
INSERT INTO queen.log_partitions VALUES ('81752fd4-ae9e-4622-a024-45a0f89dff7e', 'f9941cef-8187-4267-9861-bfdb6df5255a', 'us', 2, 0, 0, 1, 85, '2026-12-25 00:05:00.409827+00', '2026-12-25 00:05:00.407668+00', '2026-12-25 00:05:00.405606+00', '2026-12-25 00:05:00.409827+00', '2026-12-25 00:05:00.409827+00');
INSERT INTO queen.log_partitions VALUES ('68f63415-9687-4ccd-871d-448281c9f792', 'f9941cef-8187-4267-9861-bfdb6df5255a', 'Zürich', 0, 0, 0, 1, 59, '2026-12-25 00:05:00.417406+00', '2026-12-25 00:05:00.416803+00', '2026-12-25 00:05:00.415096+00', '2026-12-25 00:05:00.417406+00', '2026-12-25 00:05:00.417406+00');
INSERT INTO queen.log_partitions VALUES ('79b375d3-1aaf-4ee5-a30e-7d06d9db2369', '611d2c41-ec78-4243-8986-294cbc0d80a5', 'p', 1, 0, 0, 1, 213, '2026-12-25 00:05:00.558303+00', '2026-12-25 00:05:00.543573+00', '2026-12-25 00:05:00.542776+00', '2026-12-25 00:05:00.558303+00', '2026-12-25 00:05:00.558303+00');
INSERT INTO queen.log_partitions VALUES ('6d1ebd79-8e57-4d2e-934b-daaa647c4980', 'e43d7e22-4eeb-43d2-b833-3048fb57900f', 'p', 3, 0, 0, 1, 425, '2026-12-25 00:05:00.75363+00', '2026-12-25 00:05:00.753201+00', '2026-12-25 00:05:00.751878+00', '2026-12-25 00:05:00.75363+00', '2026-12-25 00:05:00.75363+00');
INSERT INTO queen.log_partitions VALUES ('66d31e05-05a2-4313-a143-9ab0273b120a', 'db9f0075-1033-4595-a3db-fc5247c56602', 'p', 2, 0, 0, 1, 85, '2026-12-25 00:05:00.771705+00', '2026-12-25 00:05:00.771382+00', '2026-12-25 00:05:00.770383+00', '2026-12-25 00:05:00.771705+00', '2026-12-25 00:05:00.771705+00');
INSERT INTO queen.log_partitions VALUES ('0194f314-0cac-4894-b30b-c2a4f80a7742', '68b34a45-a899-4bd8-b490-4c6739258ca2', 'p', 2, 2, 0, 1, 41, '2026-12-25 00:05:07.919692+00', '2026-12-25 00:05:07.919694+00', '2026-12-25 00:05:00.794874+00', '2026-12-25 00:05:07.919692+00', '2026-12-25 00:05:00.796153+00');


--
-- Data for Name: log_segments; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_segments VALUES ('0f9be0fd-5d61-46d5-93f6-ef4313b27686', 0, 2, '2026-12-25 00:05:00.280291+00', '\x28b52ffd206065020004041c0000000001a2aa83e4e573e0aa42463362ee06e4020061317b226e223a317dabf55ad8afbb39d50200613232acd6a02af96e0222020061337b226e223a337d0300400a20248c433d01');
INSERT INTO queen.log_segments VALUES ('7119550c-47d7-4c81-9336-bbd111450b71', 0, 0, '2026-12-25 00:05:00.295261+00', '\x28b52ffd20200101001c0000000001a2aa83e5027338a783b5f5986f7819020062317b226e223a317d');
INSERT INTO queen.log_segments VALUES ('762a039f-b7d8-45fd-b78c-12380386b260', 0, 0, '2026-12-25 00:05:00.30769+00', '\x28b52ffd20200101001c0000000001a2aa83e50b708a99e461d2366b701502006d317b226e223a317d');
INSERT INTO queen.log_segments VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 0, 1, '2026-12-25 00:05:00.383177+00', '\x28b52ffd2040dd010034031c0000000001a2aa83e55a726ba7a03cbc490a5d69020065317b226e223a317da85d587c6ace3e05020065327b226e223a327d010018877a02');
INSERT INTO queen.log_segments VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 2, 2, '2026-12-25 00:05:00.396262+00', '\x28b52ffd20200101001c0000000001a2aa83e566735a897920fb260b30c4020065337b226e223a317d');
INSERT INTO queen.log_segments VALUES ('81752fd4-ae9e-4622-a024-45a0f89dff7e', 0, 2, '2026-12-25 00:05:00.409827+00', '\x28b52ffd206065020004041c0000000001a2aa83e575737d84f22166e0979416020075317b226e223a317d85ddb026bffe9dca0200753232861f7d79e947fe9a020075337b226e223a337d0300400a20248c433d01');
INSERT INTO queen.log_segments VALUES ('68f63415-9687-4ccd-871d-448281c9f792', 0, 0, '2026-12-25 00:05:00.417406+00', '\x28b52ffd20329101002e0000000001a2aa83e57e73d7bd35a6686042d66e02007a317b2274657874223a226772c3bcc39f6520e4b896e7958c227d');
INSERT INTO queen.log_segments VALUES ('79b375d3-1aaf-4ee5-a30e-7d06d9db2369', 0, 1, '2026-12-25 00:05:00.558303+00', '\x28b52ffd20f4650600b40b760000000401a2aa83e5fe735a87c94ff0d442bcc1020073317b22656e63727970746564223a2276705647756f59755a513d3d222c226976223a226436654865336e434b656e47565775374f4a66345a6761757468546167223a2252494b514f6b36776967455030424f62657a6a466c673d3d227d8833ed72f1ee644702007332614a744f51683447446758617a62703948434545346a52573751464954454d414c2b3451415036432b4c6635645568616d386b6130673d3d227d0500406f60432027f6e13e1a973203');
INSERT INTO queen.log_segments VALUES ('6d1ebd79-8e57-4d2e-934b-daaa647c4980', 0, 3, '2026-12-25 00:05:00.75363+00', '\x28b52ffd80586c0080001c0100d8170020000001a2aa83e6ba73a1a90e183f30898d3202006c31227801008bffe7600c0200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010783c0100e87822170020000001a2aa83e6ba73a1aae9037430839d9602006c32227802001cff83dc1770050200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010783c0100e87822170020000001a2aa83e6ba73a1ab2147799ae41a6202006c3322780200b0fe83dc73822b0200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010783c0100e87822170020000001a2aa83e6ba73a1ac4f61baac87c8bb02006c342278020044fe83dc1905570200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010780200107802001078020010784500001078220100270542');
INSERT INTO queen.log_segments VALUES ('66d31e05-05a2-4313-a143-9ab0273b120a', 0, 2, '2026-12-25 00:05:00.771705+00', '\x28b52ffd206065020004041c0000000001a2aa83e6e27186a9481ff81d5a60ed020070317b226e223a317daa3c1f4779edacf50200703232abb08f8fabebd2aa020070337b226e223a337d0300400a20248c433d01');
INSERT INTO queen.log_segments VALUES ('0194f314-0cac-4894-b30b-c2a4f80a7742', 2, 2, '2026-12-25 00:05:07.919692+00', '\x28b52ffd20200101001c0000000001a2aa8402ce71c6ba28450b45fce3d9020072337b226e223a317d');


--
-- Data for Name: log_timers; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_timers VALUES ('00000000-0000-0000-0000-000000000001', 'reminders', 't1', 'p', '2026-12-26 00:05:00.806822+00', 't1', '01a2aa83-e704-71c3-9737-0f246000bd76', '\x7b2274696d6572223a227431227d', false, false, NULL, 0, NULL, NULL, NULL, DEFAULT, DEFAULT, '2026-12-25 00:05:00.806822+00', '2026-12-25 00:05:00.806822+00');
INSERT INTO queen.log_timers VALUES ('00000000-0000-0000-0000-000000000001', 'reminders', 't2', 'p', '2026-12-27 00:05:00.807361+00', 't2', '01a2aa83-e704-71c3-98b4-3fcfd174d569', '\x7b2274696d6572223a227432227d', false, false, NULL, 0, NULL, NULL, NULL, DEFAULT, DEFAULT, '2026-12-25 00:05:00.807361+00', '2026-12-25 00:05:00.807361+00');
INSERT INTO queen.log_timers VALUES ('00000000-0000-0000-0000-000000000001', 'secrets', 't3', 'p', '2026-12-26 00:05:00.807504+00', 't3', '01a2aa83-e704-71c3-9908-fd50eee70670', '\x7b22656e63727970746564223a227139684d766349784536536b364373353434303d222c226976223a224e43565a614c4e657465574638464e4e62504f314d413d3d222c2261757468546167223a22787a6f70517947626571613236654e4a4979644b77513d3d227d', false, true, NULL, 0, NULL, NULL, NULL, DEFAULT, DEFAULT, '2026-12-25 00:05:00.807504+00', '2026-12-25 00:05:00.807504+00');
INSERT INTO queen.log_timers VALUES ('00000000-0000-0000-0000-000000000001', 'unborn', 't4', 'p', '2026-12-26 00:05:00.807614+00', 't4', '01a2aa83-e704-71c3-9ab8-78c5b4d67f85', '\x7b2274696d6572223a227434227d', false, false, NULL, 0, NULL, NULL, NULL, DEFAULT, DEFAULT, '2026-12-25 00:05:00.807614+00', '2026-12-25 00:05:00.807614+00');


--
-- Data for Name: log_txns; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.log_txns VALUES ('0f9be0fd-5d61-46d5-93f6-ef4313b27686', 0, 2, '2026-12-25 00:05:00.280291+00', '\xa4ccefc60d0b91fbb8fd8403c5ec973ca2191bf73123fa258891ff723289423832a0863afd7c16068445596319e8f87a');
INSERT INTO queen.log_txns VALUES ('7119550c-47d7-4c81-9336-bbd111450b71', 0, 0, '2026-12-25 00:05:00.295261+00', '\xd0f8e90671ac306907ebb745a9af4972');
INSERT INTO queen.log_txns VALUES ('762a039f-b7d8-45fd-b78c-12380386b260', 0, 0, '2026-12-25 00:05:00.30769+00', '\x9a6b019f95a49a9af4edaab5e5c1529d');
INSERT INTO queen.log_txns VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 0, 1, '2026-12-25 00:05:00.383177+00', '\x37115c6703754b2f1f7e24023b50eaef7e4bea719abdb2b8916658fbd43a97b4');
INSERT INTO queen.log_txns VALUES ('f649be83-6362-40e5-a685-873cdbf7c87b', 2, 2, '2026-12-25 00:05:00.396262+00', '\x05ff8cd7f305f7655a80ad712e350b15');
INSERT INTO queen.log_txns VALUES ('81752fd4-ae9e-4622-a024-45a0f89dff7e', 0, 2, '2026-12-25 00:05:00.409827+00', '\x794ce9f2bf410d7d9dc02546854d5df17cb1c25371dbbfff7f89c7ec957f7b4eb4c4a736b55af287fed659b4e0d89875');
INSERT INTO queen.log_txns VALUES ('68f63415-9687-4ccd-871d-448281c9f792', 0, 0, '2026-12-25 00:05:00.417406+00', '\x6d49cf03a9effa1764f0561995ad9805');
INSERT INTO queen.log_txns VALUES ('79b375d3-1aaf-4ee5-a30e-7d06d9db2369', 0, 1, '2026-12-25 00:05:00.558303+00', '\xa240618b9e4162f59a275e3f454930d1761565babed19b05c74b0b91b3f34aba');
INSERT INTO queen.log_txns VALUES ('6d1ebd79-8e57-4d2e-934b-daaa647c4980', 0, 3, '2026-12-25 00:05:00.75363+00', '\xa71e1f7a0e32b7dcb1023c005a56121b6da6cb460a84eee150fc3d7662a9bb0b466ddb3cd13929fdfb72ad5800a566ee37e20b4090842a497a3f5a76fc5e526b');
INSERT INTO queen.log_txns VALUES ('66d31e05-05a2-4313-a143-9ab0273b120a', 0, 2, '2026-12-25 00:05:00.771705+00', '\xbe84658b697c9cd6cc49fdcc510be364fa1d63ce7bfdc0fcf8a5a42463c5a3b10fc8ec25c309d1e2a82c52b0072abeee');
INSERT INTO queen.log_txns VALUES ('0194f314-0cac-4894-b30b-c2a4f80a7742', 0, 1, '2026-12-25 00:05:00.796153+00', '\x0843045e54ea1b1cc082ff223c116753cbd487bdbf495de519121663e28b12af');
INSERT INTO queen.log_txns VALUES ('0194f314-0cac-4894-b30b-c2a4f80a7742', 2, 2, '2026-12-25 00:05:07.919692+00', '\x2c3e3846aedaa0aba5c467355ace94a5');


--
-- Data for Name: maintenance_leases; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.maintenance_leases VALUES ('retention_watermark', 86400000, '2026-12-26 00:05:00.236749+00', NULL, NULL, 1, '2026-12-25 00:05:00.244054+00', '2026-12-25 00:05:00.265924+00', 22, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('stats_refresh', 10000, '2026-12-25 00:05:10.233455+00', NULL, NULL, 1, '2026-12-25 00:05:00.238784+00', '2026-12-25 00:05:00.309611+00', 71, 1, true);
INSERT INTO queen.maintenance_leases VALUES ('retention', 5000, '2026-12-25 00:05:10.222617+00', NULL, NULL, 2, '2026-12-25 00:05:05.262613+00', '2026-12-25 00:05:05.28175+00', 19, 2, true);


--
-- Data for Name: queue_stats; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.queue_stats VALUES ('4f7727a2-485e-42e2-afde-cd9025256ac8', 0, 0, 0, 0, 0, 0, 0, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, 0, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('611d2c41-ec78-4243-8986-294cbc0d80a5', 1, 1, 213, 2, 1, 0, 1, 1, 1, 1, 1, 1, '2026-12-25 00:05:00.558303+00', '2026-12-25 00:05:00.558303+00', '2026-12-25 00:05:00.558303+00', '2026-12-25 00:05:00.558303+00', 2, 1, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('68b34a45-a899-4bd8-b490-4c6739258ca2', 1, 1, 41, 1, 1, 0, 0, 0, 1, 1, 1, 1, '2026-12-25 00:05:07.919692+00', '2026-12-25 00:05:07.919692+00', '2026-12-25 00:05:07.919692+00', '2026-12-25 00:05:07.919692+00', 3, 0, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('849f238b-01bd-48fe-97bd-7091c4f0b32b', 0, 0, 0, 0, 0, 0, 0, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 0, 0, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('87ffb32b-8333-402c-b1ea-8f6e28b77f18', 1, 1, 41, 1, 0, 0, 0, 0, 0, NULL, NULL, NULL, NULL, NULL, NULL, NULL, 1, 1, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('97a2ed5c-8f1b-47a3-af0c-b777f3d197f6', 2, 2, 126, 4, 3, 1, 0, 0, 2, 1, 2, 1, '2026-12-25 00:05:00.280291+00', '2026-12-25 00:05:00.295261+00', '2026-12-25 00:05:00.287776+00', '2026-12-25 00:05:00.280291+00', 4, 1, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('db9f0075-1033-4595-a3db-fc5247c56602', 1, 1, 85, 3, 3, 3, 0, 0, 1, 3, 3, 3, '2026-12-25 00:05:00.771705+00', '2026-12-25 00:05:00.771705+00', '2026-12-25 00:05:00.771705+00', '2026-12-25 00:05:00.771705+00', 3, 0, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('e43d7e22-4eeb-43d2-b833-3048fb57900f', 1, 1, 425, 4, 4, 0, 0, 0, 1, 4, 4, 4, '2026-12-25 00:05:00.75363+00', '2026-12-25 00:05:00.75363+00', '2026-12-25 00:05:00.75363+00', '2026-12-25 00:05:00.75363+00', 4, 0, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');
INSERT INTO queen.queue_stats VALUES ('f9941cef-8187-4267-9861-bfdb6df5255a', 3, 4, 253, 7, 4, 2, 1, 1, 2, 2, 2, 2, '2026-12-25 00:05:00.383177+00', '2026-12-25 00:05:00.409827+00', '2026-12-25 00:05:00.396502+00', '2026-12-25 00:05:00.383177+00', 7, 2, '2026-12-25 00:05:07.922592+00', '{"1970-01-01 00:00:00+00"}', '{0}', '{0}');


--
-- Data for Name: queues; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.queues VALUES ('97a2ed5c-8f1b-47a3-af0c-b777f3d197f6', '00000000-0000-0000-0000-000000000001', 'orders', 'orders', '', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.266088+00', 0);
INSERT INTO queen.queues VALUES ('87ffb32b-8333-402c-b1ea-8f6e28b77f18', '00000000-0000-0000-0000-000000000001', 'mail.send', 'mail', 'send', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.302842+00', 0);
INSERT INTO queen.queues VALUES ('f9941cef-8187-4267-9861-bfdb6df5255a', '00000000-0000-0000-0000-000000000001', 'payments', '', '', 0, 300, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.363148+00', 0);
INSERT INTO queen.queues VALUES ('611d2c41-ec78-4243-8986-294cbc0d80a5', '00000000-0000-0000-0000-000000000001', 'secrets', '', '', 0, 300, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, true, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.534826+00', 0);
INSERT INTO queen.queues VALUES ('e43d7e22-4eeb-43d2-b833-3048fb57900f', '00000000-0000-0000-0000-000000000001', 'large', 'large', '', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.751878+00', 0);
INSERT INTO queen.queues VALUES ('849f238b-01bd-48fe-97bd-7091c4f0b32b', '00000000-0000-0000-0000-000000000001', 'empty', '', '', 3, 300, 3, NULL, NULL, true, true, 5, 0, 86400, 0, true, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.763787+00', 0);
INSERT INTO queen.queues VALUES ('db9f0075-1033-4595-a3db-fc5247c56602', '00000000-0000-0000-0000-000000000001', 'prices', 'prices', '', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.770383+00', 0);
INSERT INTO queen.queues VALUES ('4f7727a2-485e-42e2-afde-cd9025256ac8', '00000000-0000-0000-0000-000000000001', 'reminders', 'reminders', '', 0, 60, 3, NULL, NULL, true, true, 0, 0, 0, 0, false, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:01.209636+00', 0);
INSERT INTO queen.queues VALUES ('68b34a45-a899-4bd8-b490-4c6739258ca2', '00000000-0000-0000-0000-000000000001', 'trimmed', '', '', 0, 300, 3, NULL, NULL, true, true, 0, 0, 86400, 0, true, false, 0, 0, 0, 3600, '', 604800, '2026-12-25 00:05:00.786738+00', 0);


--
-- Data for Name: retention_history; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.retention_history OVERRIDING SYSTEM VALUE VALUES (1, '0194f314-0cac-4894-b30b-c2a4f80a7742', 2, 'retention', '2026-12-25 00:05:05.271861+00');


--
-- Data for Name: stats_state; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.stats_state VALUES (true, '2026-12-25 00:05:07.922164+00', 24);


--
-- Data for Name: system_state; Type: TABLE DATA; Schema: queen; Owner: -
--



--
-- Data for Name: timer_stats; Type: TABLE DATA; Schema: queen; Owner: -
--

INSERT INTO queen.timer_stats VALUES ('00000000-0000-0000-0000-000000000001', 4, 147, '2026-12-25 00:05:07.94961+00');


--
-- Name: retention_history_id_seq; Type: SEQUENCE SET; Schema: queen; Owner: -
--

SELECT pg_catalog.setval('queen.retention_history_id_seq', 1, true);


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
-- Name: log_partitions log_partitions_pkey; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partitions
    ADD CONSTRAINT log_partitions_pkey PRIMARY KEY (id);


--
-- Name: log_partitions log_partitions_queue_id_name_key; Type: CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partitions
    ADD CONSTRAINT log_partitions_queue_id_name_key UNIQUE (queue_id, name);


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
-- Name: log_partitions_idle; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_idle ON queen.log_partitions USING btree (last_write_at, id) WHERE (oldest_live_at IS NULL);


--
-- Name: log_partitions_live; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX log_partitions_live ON queen.log_partitions USING btree (queue_id, oldest_live_at, id) WHERE (oldest_live_at IS NOT NULL);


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
-- Name: retention_history_executed; Type: INDEX; Schema: queen; Owner: -
--

CREATE INDEX retention_history_executed ON queen.retention_history USING btree (executed_at DESC);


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
    ADD CONSTRAINT log_consumers_partition_id_fkey FOREIGN KEY (partition_id) REFERENCES queen.log_partitions(id) ON DELETE CASCADE;


--
-- Name: log_dlq log_dlq_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_dlq
    ADD CONSTRAINT log_dlq_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: log_partitions log_partitions_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_partitions
    ADD CONSTRAINT log_partitions_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- Name: log_segments log_segments_partition_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.log_segments
    ADD CONSTRAINT log_segments_partition_id_fkey FOREIGN KEY (partition_id) REFERENCES queen.log_partitions(id) ON DELETE CASCADE;


--
-- Name: queue_stats queue_stats_queue_id_fkey; Type: FK CONSTRAINT; Schema: queen; Owner: -
--

ALTER TABLE ONLY queen.queue_stats
    ADD CONSTRAINT queue_stats_queue_id_fkey FOREIGN KEY (queue_id) REFERENCES queen.queues(id) ON DELETE CASCADE;


--
-- PostgreSQL database dump complete
--


