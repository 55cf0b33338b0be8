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
-- Each step is one short transaction that is bounded in rows and bytes. A step for one partition waits
-- for its lock, and a step for several skips those in use. The lock order is timers, creation key,
-- queue, partitions by id, cursors, leaf tables.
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
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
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
    -- With an equality, the index of all ids would provide the order, and be read whole.
    v_pids := ARRAY(SELECT p.id FROM queen.log_partitions p WHERE p.queue_id BETWEEN v_qid AND v_qid
                    ORDER BY p.queue_id, p.id FOR UPDATE);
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

-- log_due_v1, and whether a step would find work in each partition.
CREATE OR REPLACE FUNCTION queen.log_due_work_v1(
    p_work text, p_after_queue uuid, p_after_at timestamptz, p_after_id uuid, p_limit integer)
RETURNS TABLE (queue_id uuid, oldest_at timestamptz, partition_id uuid, cutoff timestamptz,
               completed_cutoff timestamptz, has_work boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
    SELECT d.*, CASE WHEN d.oldest_at < d.cutoff OR d.completed_cutoff IS NULL THEN true
                     ELSE EXISTS (SELECT FROM queen._has_finished(d.partition_id, d.completed_cutoff) f
                                  WHERE f.has OFFSET 0) END
    FROM queen.log_due_v1(p_work, p_after_queue, p_after_at, p_after_id, p_limit) d;
END $$;

-- How long a step waits for a row: what is not had is due again in the next turn.
CREATE OR REPLACE FUNCTION queen._step_lock_timeout() RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT '2s' $$;

-- Begins a step of several partitions, and returns those that it could lock at once.
CREATE OR REPLACE FUNCTION queen._try_lock_partitions(p_pids uuid[]) RETURNS uuid[]
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    RETURN ARRAY(SELECT p.id FROM unnest(p_pids) w (id),
                      LATERAL (SELECT l.id FROM queen.log_partitions l WHERE l.id = w.id
                               LIMIT 1 FOR UPDATE SKIP LOCKED) p);
END $$;

-- Removes whole segments from the front of a partition: those older than p_all_cutoff, and those
-- older than p_completed_cutoff that every known group has consumed. A null cutoff disables its rule.
-- A step stops at p_max_rows segments or _step_bytes(), but removes at least one segment that is due.
--
-- done means that these cutoffs have nothing left to remove. The consumed_ columns count the part
-- that was removed because it was consumed. p_history_type replaces 'retention' in the history.
CREATE OR REPLACE FUNCTION queen.log_retention_step_v1(
    p_pid uuid, p_all_cutoff timestamptz, p_completed_cutoff timestamptz, p_max_rows integer,
    p_history_type text DEFAULT NULL)
RETURNS TABLE (deleted bigint, new_log_start bigint, done boolean, messages bigint, bytes bigint,
               consumed_deleted bigint, consumed_messages bigint, consumed_bytes bigint)
LANGUAGE plpgsql
SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    v_now  timestamptz := queen._clock();
    v_part record;
    v_upto bigint;
    v_last bigint;  -- the last offset that is gone after the step
    v_read bigint;  -- the last offset whose removal is no loss
    v_keep bigint;  -- the first offset that a lease protects
    v_front queen.log_front;
    v_freed bigint := 0;
    v_notified queen.queues;
    v_is_loss boolean := p_history_type IS DISTINCT FROM 'purge';
BEGIN
    PERFORM set_config('lock_timeout', queen._step_lock_timeout(), true);
    PERFORM 1 FROM queen.log_partitions p WHERE p.id = p_pid FOR UPDATE;
    IF p_completed_cutoff IS NOT NULL THEN
        SELECT c.upto INTO v_upto FROM queen._completed_to(p_pid, v_now) c;
    END IF;
    SELECT p.queue_id, p.log_start, p.last_offset INTO v_part
    FROM queen.log_partitions p WHERE p.id = p_pid;
    IF NOT FOUND THEN
        RETURN QUERY SELECT 0::bigint, 0::bigint, true, 0::bigint, 0::bigint, 0::bigint, 0::bigint,
                            0::bigint;
        RETURN;
    END IF;
    IF p_all_cutoff IS NOT NULL THEN
        v_read := CASE WHEN p_history_type = 'purge' THEN v_part.last_offset
                       ELSE queen._consumed_by_all(p_pid) END;
        IF p_history_type = 'max_wait_time_eviction' THEN
            v_notified := (SELECT q FROM queen.queues q WHERE q.id = v_part.queue_id);
        END IF;
        PERFORM queen._expire_deliveries(p_pid, v_part.log_start, v_part.last_offset, p_all_cutoff, v_notified,
                                         v_is_loss);
        v_keep := queen._first_leased_offset(p_pid, v_part.log_start, v_part.last_offset,
                                             p_all_cutoff);
    END IF;

    SELECT * INTO v_front FROM queen._front(p_pid, p_all_cutoff, v_keep, p_completed_cutoff, v_upto, p_max_rows,
                                            queen._step_bytes(), v_now);
    v_last := v_front.new_start - 1;
    IF v_front.segments > 0 THEN
        IF v_read < v_last THEN
            PERFORM queen._note_loss(p_pid, g.consumer_group, v_last - min(
                        greatest(g.committed, g.delivered_to, g.expired_to, v_part.log_start - 1)))
            FROM queen._group_positions(p_pid) g GROUP BY g.consumer_group;
        END IF;
        IF queen._has_notices(v_notified, queen._clock()) THEN
            PERFORM queen._notify_messages(v_notified, p_pid, queen._from(queen._span(0, v_last), coalesce(
                (SELECT coalesce(c.delivered_to, c.committed) + 1
                 FROM queen._cursor(p_pid, queen._queue_mode()) c), 0)),
                'expired', NULL, NULL, NULL, NULL);
        END IF;
    END IF;
    PERFORM queen._remove_fronts(ARRAY[v_front]);
    IF v_front.frames > v_front.consumed_frames THEN
        PERFORM queen._note_lost_messages(v_part.queue_id, p_pid, v_part.log_start, v_last) WHERE v_front.has_jobs;
        PERFORM queen._record_removal(v_part.queue_id, coalesce(p_history_type, 'retention'),
                                      v_front.frames - v_front.consumed_frames);
        -- Without a group, the messages may have been read by fetches.
        IF coalesce(v_read < v_last, NOT EXISTS (
               SELECT FROM queen.queue_events e WHERE e.queue_id = v_part.queue_id AND e.kind = 'polled')) THEN
            PERFORM queen._note_event(v_part.queue_id, 'expired');
        END IF;
    END IF;
    PERFORM queen._record_removal(v_part.queue_id, 'completed_retention', v_front.consumed_frames);
    IF v_keep IS NOT NULL AND NOT v_front.more THEN
        PERFORM queen._expire_behind_leases(p_pid, queen._offset_until(
            p_pid, p_all_cutoff - interval '1 microsecond', v_last, v_part.last_offset), v_is_loss);
    END IF;
    IF v_upto IS NOT NULL AND NOT v_front.more THEN
        v_freed := queen._free_finished(p_pid, p_completed_cutoff, p_max_rows);
    END IF;
    RETURN QUERY SELECT v_front.segments, v_front.new_start, NOT v_front.more AND v_freed = 0,
                        v_front.frames, v_front.size + v_freed, v_front.consumed, v_front.consumed_frames,
                        v_front.consumed_size + v_freed;
END $$;

-- One step of completed_retention for several partitions, which share p_max_rows and _step_bytes() equally. Most of a
-- step's cost is fixed, and a partition seldom has more than a few segments due.
--
-- It waits for no partition. `finished` lists those that need no step of their own: it could lock them, and has left
-- nothing to remove or to free.
CREATE OR REPLACE FUNCTION queen.log_shared_retention_step_v1(
    p_pids uuid[], p_completed_cutoff timestamptz, p_max_rows integer)
RETURNS TABLE (deleted bigint, messages bigint, bytes bigint, finished uuid[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET enable_bitmapscan = off
SET enable_memoize = off AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_rows   integer := p_max_rows / greatest(cardinality(p_pids), 1);
    v_bytes  bigint := queen._step_bytes() / greatest(cardinality(p_pids), 1);
    v_locked uuid[] := queen._try_lock_partitions(p_pids);
    v_fronts queen.log_front[];
BEGIN
    v_fronts := ARRAY(SELECT f FROM unnest(v_locked) w (id), queen._completed_to(w.id, v_now) c,
                           queen._front(w.id, NULL, NULL, p_completed_cutoff, c.upto, v_rows, v_bytes, v_now) f);
    PERFORM queen._remove_fronts(v_fronts);
    PERFORM queen._record_removal(f.queue_id, 'completed_retention', sum(f.frames)::bigint)
    FROM unnest(v_fronts) f GROUP BY f.queue_id;
    RETURN QUERY
    SELECT coalesce(sum(f.segments), 0)::bigint, coalesce(sum(f.frames), 0)::bigint, coalesce(sum(f.size), 0)::bigint,
           coalesce(array_agg(f.partition_id) FILTER (WHERE CASE
               WHEN f.more THEN false
               WHEN f.oldest < p_completed_cutoff
               THEN NOT EXISTS (SELECT FROM queen._freeable(f.partition_id, p_completed_cutoff, 1))
               ELSE true END), '{}')
    FROM unnest(v_fronts) f;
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
