-- Removes expired messages, their hashes, unused partitions and whole queues.
--
-- Retention removes only whole segments, from the front of a partition. It has three rules:
--   retention               Older than retentionSeconds, consumed or not. Needs retentionEnabled.
--   completed_retention     Older than completedRetentionSeconds and consumed by every known group.
--                           Needs retentionEnabled. A group is known if it has a cursor in the
--                           partition. A group that is registered with the queue or its labels, or
--                           that a seek has created, is known too. It counts from where its cursor
--                           would start. Without a known group nothing is removed, because the first
--                           one may still arrive.
--   max_wait_time_eviction  Older than maxWaitTimeSeconds, or than ttl if that was set explicitly.
--                           Applies even without retentionEnabled.
-- An age of zero disables its rule. functions/retention/free.sql reaches behind unfinished messages.
-- Leased messages stay (functions/retention/expiry.sql). A cursor
-- below log_start continues with the next segment that exists.
--
-- Each step is one short transaction that is bounded in rows and bytes and locks one partition. The
-- cleanup needs many partitions, so it locks them in id order and skips those in use. The lock order
-- is timers, creation key, queue, partitions by id, cursors, leaf tables.
--
-- The functions assume READ COMMITTED: they lock in one statement and read what they decide on in a
-- later one. They raise 22004 for a missing cutoff, and 55P03 if a row stays locked.

-- Deletes a queue with its partitions, segments, hashes, cursors, subscriptions and watermarks. It
-- also deletes the queue's timers, which would otherwise recreate it when they fire. Returns true if
-- any of that existed.
--
-- It waits for pushes and timer fires in progress. A push that waited for the deletion finds its
-- partition gone and fails with 40001, and a later fire finds its timers gone. Pops skip the locked
-- rows.
CREATE OR REPLACE FUNCTION queen.delete_queue_v1(p_tenant uuid, p_name text) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_qid  uuid;
    v_pids uuid[];
    v_rows tid[] := '{}';
    v_staged boolean;
BEGIN
    -- Timers come first in the lock order. Their table is missing until the installer creates it.
    IF to_regclass('queen.log_timers') IS NOT NULL THEN
        v_rows := ARRAY(SELECT t.ctid FROM queen.log_timers t
                        WHERE t.tenant_id = p_tenant AND t.queue = p_name
                        ORDER BY t.timer_key FOR UPDATE);
        DELETE FROM queen.log_timers t WHERE t.ctid = ANY (v_rows);
    END IF;
    DELETE FROM queen.log_timer_keys k WHERE k.tenant_id = p_tenant AND k.queue = p_name;
    -- The relay would create the queue again for its staged messages.
    DELETE FROM queen.log_staged s WHERE s.tenant_id = p_tenant AND s.queue = p_name;
    v_staged := FOUND;
    PERFORM pg_advisory_xact_lock(queen._queue_lock(p_tenant, p_name));
    SELECT q.id INTO v_qid FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_name
    FOR UPDATE;
    IF NOT FOUND THEN
        RETURN cardinality(v_rows) > 0 OR v_staged;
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
    DELETE FROM queen.jobs j WHERE j.queue_id = v_qid;
    DELETE FROM queen.queues q WHERE q.id = v_qid;
    UPDATE queen.queue_declarations d
    SET forget_at = queen._clock() + interval '1 day', overrides = d.overrides - queen._option_names(d.overrides)
    WHERE d.tenant_id = p_tenant AND d.name = p_name;
    RETURN true;
END $$;

-- How long a queue keeps the hashes of removed messages, in seconds since they were pushed.
CREATE OR REPLACE FUNCTION queen._hash_lifetime(p_dedup_window integer, p_completed_retention integer)
RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT greatest(p_dedup_window, p_completed_retention, 900) $$;

-- A page of the partitions in which a rule may have work, after the given key; nulls start at the
-- beginning. p_work is retention, max_wait or txns. Rows come queue by queue, oldest first, and a
-- page shorter than p_limit is the last. The cutoffs come from the queue's options and the database
-- clock, and are null for a disabled rule. Only retention has a completed_cutoff.
--
-- The cost depends on the partitions that are due, not on how many exist. The scan alternates
-- between the next queue that has data and the next that has a rule, so empty queues cost nothing.
--
-- A hash is kept for the longest of the dedup window, completedRetentionSeconds and 900 s. It also
-- stays as long as its message, because an ack can name a message of any age by its hash.
CREATE OR REPLACE FUNCTION queen.log_due_v1(
    p_work text, p_after_queue uuid, p_after_at timestamptz, p_after_id uuid, p_limit integer)
RETURNS TABLE (queue_id uuid, oldest_at timestamptz, partition_id uuid, cutoff timestamptz,
               completed_cutoff timestamptz)
LANGUAGE plpgsql STABLE
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_incremental_sort = off SET max_parallel_workers_per_gather = 0
SET plan_cache_mode = force_generic_plan AS $$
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
                         WHEN 'retention' THEN queen._retention_age(q)
                         WHEN 'max_wait' THEN queen._max_wait(q)
                         ELSE queen._hash_lifetime(q.dedup_window_seconds,
                                                   q.completed_retention_seconds)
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

-- Bytes of stored segments after which a step stops: large segments are many rows outside of the
-- table, and the lock of the partition is held while they go. A guess.
CREATE OR REPLACE FUNCTION queen._step_bytes() RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT 67108864::bigint $$;

-- How long a step waits for a row: what is not had is due again in the next turn.
CREATE OR REPLACE FUNCTION queen._step_lock_timeout() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '2s' $$;

-- Where each known group stands in a partition. Read under a lock that keeps cursors from being created. The planner
-- inlines this.
CREATE OR REPLACE FUNCTION queen._group_positions(p_pid uuid)
RETURNS TABLE (consumer_group text, committed bigint, delivered_to bigint, expired_to bigint)
LANGUAGE sql STABLE AS $$
    SELECT g.*
    FROM (SELECT c.consumer_group, c.committed, c.delivered_to, c.expired_to
          FROM queen.log_consumers c WHERE c.partition_id = p_pid
          UNION ALL
          SELECT m.consumer_group,
                 queen._offset_before(p.id, m.subscription_timestamp, p.log_start, p.last_offset, p.newest_at),
                 NULL, NULL
          FROM queen.log_partitions p
          CROSS JOIN LATERAL (SELECT * FROM queen.queues q WHERE q.id = p.queue_id OFFSET 0) q
          CROSS JOIN LATERAL (
              SELECT m.consumer_group, m.subscription_timestamp, m.partition_name
              FROM queen.consumer_groups_metadata m WHERE m.queue_id = q.id
              UNION ALL
              SELECT s.consumer_group, s.at, '' FROM queen.group_seeks s WHERE s.queue_id = q.id
              UNION ALL  -- subscriptions to labels that have not reached the queue yet
              SELECT m.consumer_group, m.subscription_timestamp, m.partition_name
              FROM (SELECT * FROM queen.consumer_groups_metadata d WHERE d.queue_id IS NULL OFFSET 0) m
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

-- The last offset that every known group has consumed, null when none is known. With p_but_runs, the messages of runs
-- count as consumed.
CREATE OR REPLACE FUNCTION queen._consumed_by_all(p_pid uuid, p_but_runs boolean DEFAULT false) RETURNS bigint
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT min(coalesce(CASE WHEN p_but_runs THEN g.delivered_to END, g.committed))
            FROM queen._group_positions(p_pid) g);
END $$;

-- Removes whole segments from the front of a partition: those older than p_all_cutoff, and those
-- older than p_completed_cutoff that every known group has consumed. A null cutoff disables its rule.
-- A step stops at p_max_rows segments or _step_bytes(), but removes at least one segment that is due.
-- The scan starts at log_start and reads one segment more than it may remove, so it reads neither
-- the dead rows of earlier steps nor all of a long expired backlog.
--
-- done means that these cutoffs have nothing left to remove. The consumed_ columns count the part
-- that was removed because it was consumed. p_history_type replaces 'retention' in the history.
--
-- The partition lock also keeps cursors from being created or moved back. A group is therefore
-- either known to this step, or starts after the removed segments.
CREATE OR REPLACE FUNCTION queen.log_retention_step_v1(
    p_pid uuid, p_all_cutoff timestamptz, p_completed_cutoff timestamptz, p_max_rows integer,
    p_history_type text DEFAULT NULL)
RETURNS TABLE (deleted bigint, new_log_start bigint, done boolean, messages bigint, bytes bigint,
               consumed_deleted bigint, consumed_messages bigint, consumed_bytes bigint)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    v_part record;
    v_upto bigint;
    v_read bigint;  -- the last offset whose removal is no loss
    v_keep bigint;  -- the first offset that a lease protects
    v_walk record;
    v_hashes_expired boolean;
    v_freed bigint := 0;
    v_notified queen.queues;
    v_is_loss boolean := p_history_type IS DISTINCT FROM 'purge';
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR UPDATE;
    IF p_completed_cutoff IS NOT NULL THEN
        v_upto := queen._consumed_by_all(p_pid);
    END IF;
    SELECT p.queue_id, p.log_start, p.txns_start, p.last_offset, p.oldest_live_at, p.jobs_to INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN QUERY SELECT 0::bigint, 0::bigint, true, 0::bigint, 0::bigint, 0::bigint, 0::bigint,
                            0::bigint;
        RETURN;
    END IF;
    IF p_all_cutoff IS NOT NULL THEN
        v_read := CASE WHEN p_history_type = 'purge' THEN v_part.last_offset
                       ELSE coalesce(v_upto, queen._consumed_by_all(p_pid)) END;
        IF p_history_type = 'max_wait_time_eviction' THEN
            v_notified := (SELECT q FROM queen.queues q WHERE q.id = v_part.queue_id);
        END IF;
        PERFORM queen._expire_deliveries(p_pid, v_part.log_start, v_part.last_offset, p_all_cutoff, v_notified,
                                         v_is_loss);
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
           max(w.created_at) FILTER (WHERE w.goes) AS newest_removed,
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
        IF v_read < v_walk.start - 1 THEN
            PERFORM queen._note_loss(p_pid, g.consumer_group, v_walk.start - 1 - min(
                        greatest(g.committed, g.delivered_to, g.expired_to, v_part.log_start - 1)))
            FROM queen._group_positions(p_pid) g GROUP BY g.consumer_group;
        END IF;
        IF queen._has_notices(v_notified, queen._clock()) THEN
            PERFORM queen._notify_messages(v_notified, p_pid, queen._from(queen._span(0, v_walk.start - 1), coalesce(
                (SELECT coalesce(c.delivered_to, c.committed) + 1
                 FROM queen._cursor(p_pid, queen._queue_mode()) c), 0)),
                'expired', NULL, NULL, NULL, NULL);
        END IF;
        -- Hashes move to log_txns, unless they have expired too and no older ones are left there.
        SELECT v_part.txns_start = v_part.log_start
               AND v_walk.newest_removed < queen._clock() - make_interval(
                   secs => queen._hash_lifetime(q.dedup_window_seconds, q.completed_retention_seconds))
        INTO v_hashes_expired FROM queen.queues q WHERE q.id = v_part.queue_id;
        WITH removed AS (
            DELETE FROM queen.log_segments s
            WHERE s.partition_id = p_pid AND s.base_offset >= v_part.log_start
              AND s.base_offset < v_walk.start
            RETURNING s.partition_id, s.base_offset, s.end_offset, s.created_at, s.hashes)
        INSERT INTO queen.log_txns
        SELECT * FROM removed r WHERE r.hashes IS NOT NULL AND NOT v_hashes_expired;
        DELETE FROM queen.log_txns t
        WHERE v_hashes_expired AND t.partition_id = p_pid AND t.base_offset >= v_part.txns_start
          AND t.base_offset < v_walk.start;
        DELETE FROM queen.log_dropped d
        WHERE d.queue_id = v_part.queue_id AND d.partition_id = p_pid AND d."offset" < v_walk.start;
        IF v_part.jobs_to >= v_part.log_start THEN
            DELETE FROM queen.log_withdrawn w WHERE w.partition_id = p_pid AND w."offset" < v_walk.start;
            PERFORM queen._note_lost_messages(v_part.queue_id, p_pid, v_part.log_start, v_walk.start - 1)
            WHERE v_walk.frames > v_walk.consumed_frames;
        END IF;
        DELETE FROM queen.log_priorities r
        WHERE v_part.jobs_to >= v_part.log_start AND r.partition_id = p_pid AND r.priority = ANY ('{1,2,3,4,5}')
          AND r.end_offset >= v_part.log_start AND r.end_offset < v_walk.start;
        UPDATE queen.log_partitions p SET
            log_start = v_walk.start,
            segment_count = p.segment_count - v_walk.segments,
            stored_bytes = p.stored_bytes - v_walk.size,
            oldest_live_at = v_walk.oldest,
            txns_start = CASE WHEN v_hashes_expired THEN v_walk.start ELSE p.txns_start END,
            oldest_txn_at = CASE WHEN v_hashes_expired THEN v_walk.oldest ELSE p.oldest_txn_at END
        WHERE p.id = p_pid;
        PERFORM queen._record_removal(v_part.queue_id, coalesce(p_history_type, 'retention'),
                                      v_walk.frames - v_walk.consumed_frames);
        PERFORM queen._record_removal(v_part.queue_id, 'completed_retention', v_walk.consumed_frames);
        -- Without a group, the messages may have been read by fetches.
        IF v_walk.frames > v_walk.consumed_frames AND coalesce(v_read < v_walk.start - 1, NOT EXISTS (
               SELECT FROM queen.queue_events e WHERE e.queue_id = v_part.queue_id AND e.kind = 'polled')) THEN
            PERFORM queen._note_event(v_part.queue_id, 'expired');
        END IF;
    ELSIF v_walk.oldest IS DISTINCT FROM v_part.oldest_live_at THEN
        -- Else a watermark that is wrong would bring the partition here for ever.
        UPDATE queen.log_partitions p SET oldest_live_at = v_walk.oldest WHERE p.id = p_pid;
    END IF;
    IF v_keep IS NOT NULL AND NOT v_walk.more THEN
        PERFORM queen._expire_behind_leases(p_pid, queen._offset_until(
            p_pid, p_all_cutoff - interval '1 microsecond',
            coalesce(v_walk.start, v_part.log_start) - 1, v_part.last_offset), v_is_loss);
    END IF;
    IF v_upto IS NOT NULL AND NOT v_walk.more THEN
        v_freed := queen._free_finished(p_pid, p_completed_cutoff, p_max_rows);
    END IF;
    RETURN QUERY SELECT v_walk.segments, coalesce(v_walk.start, v_part.log_start), NOT v_walk.more AND v_freed = 0,
                        v_walk.frames, v_walk.size + v_freed, v_walk.consumed, v_walk.consumed_frames,
                        v_walk.consumed_size + v_freed;
END $$;

-- The step for maxWaitTimeSeconds and ttl: removal by age, recorded under its own name in the history.
CREATE OR REPLACE FUNCTION queen.log_evict_max_wait_step_v1(
    p_pid uuid, p_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (deleted bigint, new_log_start bigint, done boolean, messages bigint, bytes bigint)
LANGUAGE plpgsql AS $$
BEGIN
    IF p_cutoff IS NULL THEN
        RAISE EXCEPTION 'a cutoff is required' USING ERRCODE = '22004';
    END IF;
    RETURN QUERY
    SELECT s.deleted, s.new_log_start, s.done, s.messages, s.bytes
    FROM queen.log_retention_step_v1(p_pid, p_cutoff, NULL, p_max_rows,
                                     'max_wait_time_eviction') s;
END $$;

-- Removes hashes that are older than p_cutoff and whose messages are gone, at most p_max_rows rows
-- from the front. Below txns_start nothing is left to compare with and nothing to be acked.
CREATE OR REPLACE FUNCTION queen.log_txns_purge_step_v1(
    p_pid uuid, p_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (deleted bigint, new_txns_start bigint, done boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off AS $$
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
           least(min(w.created_at) FILTER (WHERE NOT w.goes),
                 (SELECT s.created_at FROM queen._next_segment(p_pid, v_part.log_start) s)) AS oldest,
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

-- When the oldest segment and the oldest hashes of a partition were stored.
CREATE OR REPLACE FUNCTION queen._watermarks(p_pid uuid, p_log_start bigint, p_txns_start bigint)
RETURNS TABLE (live timestamptz, txn timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT o.live, least(o.live, (SELECT t.created_at FROM queen.log_txns t
                                  WHERE t.partition_id = p_pid AND t.base_offset >= p_txns_start
                                  ORDER BY t.base_offset LIMIT 1))
    FROM (SELECT (SELECT s.created_at FROM queen.log_segments s
                  WHERE s.partition_id = p_pid AND s.base_offset >= p_log_start
                  ORDER BY s.base_offset LIMIT 1) AS live OFFSET 0) o
$$;

-- One page of the scan that corrects each partition's oldest_live_at and oldest_txn_at. It starts
-- after p_after, or at the beginning for null. After an upgrade from a release without these columns,
-- the scan fills them in, and retention does not see a partition until then. Correct rows are not
-- written, and a page ends after 200 corrections. Rows are locked in id order and recomputed under
-- the lock, so a concurrent push or retention step is not undone.
CREATE OR REPLACE FUNCTION queen.log_watermark_walk_step_v1(
    p_after uuid, p_max_rows integer DEFAULT 5000)
RETURNS TABLE (scanned bigint, repaired bigint, last_id uuid, done boolean)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET enable_hashjoin = off SET enable_mergejoin = off SET max_parallel_workers_per_gather = 0 AS $$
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
                 o.live, o.txn
          FROM (SELECT l.id, l.log_start, l.txns_start, l.oldest_live_at, l.oldest_txn_at
                FROM queen.log_partitions l
                WHERE l.id > coalesce(p_after, '00000000-0000-0000-0000-000000000000')
                ORDER BY l.id LIMIT v_limit) p,
               queen._watermarks(p.id, p.log_start, p.txns_start) o) w;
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
                SELECT * FROM queen._watermarks(p.id, p.log_start, p.txns_start))
        WHERE p.id = ANY (v_wrong);
    END IF;
    RETURN QUERY SELECT v_page.rows, cardinality(v_wrong)::bigint, v_page.last,
                        v_page.rows < v_limit AND cardinality(v_wrong) < c_repairs;
END $$;
