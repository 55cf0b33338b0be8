-- Creates, starts, cancels and discards the children of a job.
--
-- The children of a list wait as parked timers, which reserves their job ids. The list wins with its last request, and
-- checks then make the timers due in batches. A list that fits one request, and one without an id, are appended at
-- once.

-- The options of a queue that a child creates, given the queue of its parent. It inherits the lease, retries, retention
-- and encryption. Expiry, delays and limits are sized for the parents, and so is a retry limit of 0.
CREATE OR REPLACE FUNCTION queen._child_queue_options(p_parent queen.queues) RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_object_agg(o.key, o.value) || '{"ordering": "none"}'
    FROM jsonb_each(queen._options_of(p_parent) - queen._unset_options(p_parent)) o
    WHERE o.key IN ('leaseTime', 'retryDelay', 'retryBackoff', 'retryDelayMax', 'maxDeliveries', 'deadLetterQueue',
                    'dlqAfterMaxRetries', 'retentionEnabled', 'retentionSeconds', 'completedRetentionSeconds',
                    'jobRetentionSeconds', 'deadLetterRetentionSeconds', 'dedupWindowSeconds', 'encryptionEnabled')
       OR o.key = 'retryLimit' AND p_parent.retry_limit > 0
$$;

-- Creates the missing ones among the queues of some children, whose parent is in the partition p_pid. Returns whether
-- each is encrypted; null for one that cannot track jobs.
CREATE OR REPLACE FUNCTION queen.open_child_queues_v1(p_tenant uuid, p_pid uuid, p_queues text[]) RETURNS boolean[]
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_parent queen.queues := (SELECT queen._queue(p_tenant, k.queue) FROM queen._partition_names(p_pid) k
                              WHERE k.tenant_id = p_tenant);
BEGIN
    PERFORM queen._reject_frozen(ARRAY[p_tenant]);
    PERFORM queen.declare_queue_v1(p_tenant, n, queen._child_queue_options(v_parent), NULL)
    FROM (SELECT DISTINCT unnest(p_queues) ORDER BY 1) AS u (n)
    WHERE v_parent.id IS NOT NULL AND (queen._queue(p_tenant, n)).id IS NULL;
    RETURN ARRAY(SELECT CASE WHEN q.ack_mode = 'individual' THEN q.encryption_enabled END
                 FROM unnest(p_queues) n, queen._queue(p_tenant, n) q);
END $$;

-- Rolls the creation of children back. The message starts with a status of _fenced_job.
CREATE OR REPLACE FUNCTION queen._reject_children(p_status text, p_error text) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    RAISE EXCEPTION '%', p_status || coalesce(': ' || p_error, '') USING ERRCODE = 'QSTP0';
END $$;

-- Appends children. Returns the results, and an id that is in use.
CREATE OR REPLACE FUNCTION queen._append_children(
    p_segments queen.segment_v2[], OUT o_results queen.append_result[], OUT o_taken text)
LANGUAGE plpgsql AS $$
BEGIN
    o_results := queen.log_append_v3(p_segments, true, NULL);
    IF EXISTS (SELECT FROM unnest(o_results) r WHERE r.status = 'form') THEN
        RAISE serialization_failure USING MESSAGE = 'the queue of a child has just changed';
    END IF;
    o_taken := (SELECT f.job_id FROM unnest(o_results) r, unnest((p_segments[r.n]).jobs) f
                WHERE r.status <> 'queued' AND f.frame = r.frames[1] LIMIT 1);
END $$;

-- Stores children as parked timers. Returns an id that is in use.
CREATE OR REPLACE FUNCTION queen._park_children(p_tenant uuid, p_timers queen.timer_operation_v2[]) RETURNS text
LANGUAGE plpgsql AS $$
DECLARE
    v_now   timestamptz := queen._clock();
    v_seed  text := gen_random_uuid();
    v_at    record;
    v_taken integer[];
BEGIN
    PERFORM pg_advisory_xact_lock_shared(queen._lock_number('deletion'), s.stripe)
    FROM (SELECT DISTINCT queen._deletion_stripe(p_tenant, o.queue) AS stripe FROM unnest(p_timers) o ORDER BY 1) s;
    FOR v_at IN SELECT queen._queue(p_tenant, o.queue) AS queue, bool_and(o.encrypted) AS encrypted,
                       array_agg(ROW(o.ordinality, o.priority, o.job_id, o.transaction_id,
                                     o.task)::queen.job_frame_v2) AS jobs
                FROM unnest(p_timers) WITH ORDINALITY o GROUP BY o.queue ORDER BY o.queue
    LOOP
        IF (v_at.queue).ack_mode IS DISTINCT FROM 'individual' OR (v_at.queue).encryption_enabled <> v_at.encrypted THEN
            RAISE serialization_failure USING MESSAGE = 'the queue of a child has just changed';
        END IF;
        v_taken := queen._register_jobs(v_at.queue, v_at.jobs, NULL, 0, v_seed);
        IF v_taken <> '{}' THEN
            RETURN (p_timers[v_taken[1]]).job_id;
        END IF;
    END LOOP;
    INSERT INTO queen.log_timers (tenant_id, queue, timer_key, "partition", deliver_at, txn, message_id, payload,
                                  encrypted, producer_sub, created_at, updated_at, priority, job_id, task, parked)
    SELECT p_tenant, o.queue, queen._frame_timer(v_seed, o.ordinality), o.partition, v_now + interval '100 years',
           o.transaction_id, o.message_id, o.payload, o.encrypted, nullif(o.producer, ''), v_now, v_now,
           nullif(o.priority, 0), o.job_id, o.task, true
    FROM unnest(p_timers) WITH ORDINALITY o;
    RETURN NULL;
END $$;

-- Adds children to the step w.name from the position p_first on: p_segments at once, or p_timers parked. p_queues and
-- p_ids name them in order. With p_last, the list p_list wins. w.kind is empty, `cancel_on_timeout`, or `owned` for one
-- child that the join also owns. The statuses:
--
--   saved   the step has `created` children. Unless it had exactly p_first, nothing was added.
--   exists  another list has won
--   again   it has discarded a part of an earlier list, and the caller must repeat the call
CREATE OR REPLACE FUNCTION queen.create_children_v3(
    p_tenant uuid, w queen.step_request_v2, p_list uuid, p_first integer, p_last boolean,
    p_segments queen.segment_v2[], p_timers queen.timer_operation_v2[], p_queues text[], p_ids text[],
    OUT status text, OUT created integer, OUT results queen.append_result[])
LANGUAGE plpgsql SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off
SET lock_timeout = '5s' SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_job    queen.jobs := (SELECT j
                            FROM queen._job_at(w.partition_id, w."offset") j, queen._partition_names(w.partition_id) k
                            WHERE k.tenant_id = p_tenant);
    v_step   queen.job_steps := (SELECT s FROM queen._step(v_job.run_id, w.name) s);
    v_adds   boolean;
    v_taken  text;
    v_at     record;
    v_held   record;
    v_starts boolean := p_last AND cardinality(p_timers) = 0 AND p_first = 0;
BEGIN
    status := 'saved';
    created := queen._children_created(v_job.run_id, w.name);
    results := '{}';
    IF v_step.list = queen._discarded_list() THEN
        PERFORM queen._discard_children(v_job.run_id, w.name);
        status := 'again';
        RETURN;
    END IF;
    v_adds := created = p_first AND CASE WHEN p_list IS NULL THEN v_step.list IS NULL
                                         WHEN v_step.name IS NULL THEN created = 0
                                         ELSE v_step.kind = 'list' AND v_step.list = p_list END;
    IF v_adds AND cardinality(p_timers) > 0 THEN  -- timers and partitions are locked before cursors
        v_taken := queen._park_children(p_tenant, p_timers);
    ELSIF v_adds AND cardinality(p_segments) > 0 THEN
        SELECT * INTO results, v_taken FROM queen._append_children(p_segments);
    END IF;
    v_at := queen._lock_for_ack(p_tenant, w.partition_id, queen._queue_mode(), false);
    v_held := queen._fenced_job(v_at.cursor, w."offset", w.lease);
    PERFORM queen._reject_children(v_held.o_status, v_held.o_error) WHERE v_held.o_status IS NOT NULL;
    v_job := queen._with_run(v_held.o_job);
    IF queen._children_created(v_job.run_id, w.name) <> created
       OR (SELECT (s.kind, s.list) FROM queen._step(v_job.run_id, w.name) s)::text
          IS DISTINCT FROM (CASE WHEN v_step.name IS NOT NULL THEN (v_step.kind, v_step.list) END)::text THEN
        RAISE serialization_failure USING MESSAGE = 'the children have just changed';
    ELSIF v_step.kind = 'list' AND v_step.list IS DISTINCT FROM p_list THEN
        PERFORM queen._reject_children('rejected', 'this list of children was discarded')
        WHERE p_first > 0 AND p_list IS NOT NULL;
        UPDATE queen.job_steps s SET list = queen._discarded_list()
        WHERE s.run_id = v_job.run_id AND s.name = v_step.name;
        status := 'again';
        RETURN;
    ELSIF NOT v_adds OR cardinality(p_ids) = 0 AND NOT p_last THEN
        status := CASE WHEN p_list IS NULL OR v_step.list = p_list OR v_step.name IS NULL AND created = 0 THEN 'saved'
                       ELSE 'exists' END;
        RETURN;
    END IF;
    created := p_first + cardinality(p_ids);
    PERFORM queen._reject_children('rejected', e.error) FROM (SELECT CASE
        WHEN NOT (v_at.cursor).shared THEN 'waiting for children needs a queue with ordering none'
        WHEN v_taken IS NOT NULL THEN format('the job id %s is in use', v_taken)
        WHEN queen._is_entry(v_step.kind) THEN 'a step with this name has finished'
        WHEN v_job.depth >= 10 AND created > 0 THEN 'children can be nested at most 10 deep; start more from one job'
        WHEN created > 1000000 THEN 'a step can have at most 1000000 children; give each child several items'
        WHEN v_step.name IS NULL THEN queen._exceeded_limit((queen._step_totals(v_job.run_id)).names + 1, 0)
        END AS error) e
    WHERE e.error IS NOT NULL;
    WITH children AS (
        UPDATE queen.jobs j SET parent_run = v_job.run_id, parent_step = w.name, parent_index = p_first + c.n - 1,
                                depth = coalesce(v_job.depth, 0) + 1
        FROM unnest(p_queues, p_ids) WITH ORDINALITY AS c (queue, id, n)
        WHERE j.ctid = (SELECT k.ctid FROM queen.queues q, queen.jobs k
                        WHERE q.tenant_id = p_tenant AND q.name = c.queue AND k.queue_id = q.id
                          AND k.job_id = c.id COLLATE "C")
        RETURNING j.parent_run, j.queue_id, j.parent_index, j.parent_step, j.job_id)
    INSERT INTO queen.job_children (run_id, queue_id, n, step, job_id) TABLE children;
    IF queen._children_created(v_job.run_id, w.name) <> created THEN
        PERFORM queen._reject_children('rejected', 'the queue of a child cannot track jobs');
    ELSIF p_list IS NOT NULL AND (p_last OR v_step.name IS NULL) THEN
        INSERT INTO queen.job_steps (run_id, at, encrypted, name, kind, value, started_at, deadline, parent, list,
                                     started, expired, ownership, requires_all)
        VALUES (v_job.run_id, v_now, false, w.name, CASE WHEN p_last THEN 'join' ELSE 'list' END, 'null', v_now,
                v_now + coalesce(w.wait_ms * interval '1 ms', queen._default_wait()), w.parent, p_list,
                CASE WHEN v_starts THEN created WHEN p_last THEN 0 END,
                CASE WHEN w.kind IN ('cancel_on_timeout', 'owned') THEN false END,
                CASE WHEN w.kind = 'owned' THEN 'owned' END, w.requires_all)
        ON CONFLICT (run_id, name) DO UPDATE SET kind = excluded.kind, started = excluded.started;
        PERFORM queen._ask_for_check(v_job.queue_id, v_job.run_id, false) WHERE p_last AND NOT v_starts;
    END IF;
END $$;

-- Makes the next parked children of a list that has won due. A queue gets them as its maxPending allows, and only when
-- the earlier ones have fired, so that other timers do not wait behind them. Returns how many may run by now.
CREATE OR REPLACE FUNCTION queen._start_children(s queen.job_steps) RETURNS integer
LANGUAGE plpgsql AS $$
DECLARE
    c_batch CONSTANT integer := 500;
    v_now   timestamptz := queen._clock();
    v_next  queen.job_children[] := ARRAY(SELECT c FROM queen.job_children c
                                          WHERE c.run_id = s.run_id AND c.step = s.name AND c.n >= s.started
                                          ORDER BY c.n LIMIT c_batch);
    v_end   integer;
BEGIN
    WITH rooms AS MATERIALIZED (
        SELECT c.queue_id, coalesce((SELECT least(c_batch, queen._room_for_pending(q)) - queen._due_timers(q, v_now)
                                     FROM queen.queues q WHERE q.id = c.queue_id), c_batch) AS room
        FROM (SELECT DISTINCT c.queue_id FROM unnest(v_next) c) c)
    SELECT coalesce(min(c.n) FILTER (WHERE c.place > r.room), max(c.n) + 1, s.started) INTO v_end
    FROM (SELECT c.queue_id, c.n, row_number() OVER (PARTITION BY c.queue_id ORDER BY c.n) AS place
          FROM unnest(v_next) c) c JOIN rooms r USING (queue_id);
    UPDATE queen.log_timers t SET parked = NULL, deliver_at = v_now - (v_end - d.n) * interval '1 microsecond'
    FROM (SELECT c.n, (SELECT t.ctid FROM queen._child_job(v_next[c.ordinality]) j,
                            LATERAL (SELECT q.tenant_id, q.name FROM queen.queues q WHERE q.id = j.queue_id OFFSET 0) q,
                            LATERAL (SELECT t.ctid FROM queen.log_timers t
                                     WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C"
                                       AND t.timer_key = j.timer_key AND t.parked FOR UPDATE OFFSET 0) t) AS tid
          FROM unnest(v_next) WITH ORDINALITY c WHERE c.n < v_end OFFSET 0) d
    WHERE t.ctid = d.tid;
    UPDATE queen.job_steps k SET started = v_end WHERE k.run_id = s.run_id AND k.name = s.name AND k.list = s.list
                                                   AND k.started < v_end;
    RETURN v_end;
END $$;

-- Locks the next children of a job that share a queue: those of one step, or with null the unfinished ones of all.
CREATE OR REPLACE FUNCTION queen._lock_children(
    p_uid uuid, p_step text, OUT o_queue queen.queues, OUT o_rows tid[], OUT o_jobs queen.jobs[])
LANGUAGE plpgsql AS $$
DECLARE
    c_batch CONSTANT integer := 200;
    v_qid   uuid;
    v_ids   text[];
BEGIN
    SELECT c.queue_id, array_agg(c.job_id), array_agg(c.tid) INTO v_qid, v_ids, o_rows
    FROM ((SELECT c.ctid AS tid, c.queue_id, c.job_id FROM queen.job_children c
           WHERE c.run_id = p_uid AND c.step = p_step COLLATE "C" ORDER BY c.n DESC LIMIT c_batch)
          UNION ALL
          (SELECT c.ctid, c.queue_id, c.job_id FROM queen.job_children c
           WHERE c.run_id = p_uid AND p_step IS NULL AND c.outcome IS NULL LIMIT c_batch)) c
    GROUP BY 1 ORDER BY count(*) DESC LIMIT 1;
    o_queue := (SELECT q FROM queen.queues q WHERE q.id = v_qid);
    o_jobs := ARRAY(SELECT j FROM unnest(CASE WHEN v_ids IS NOT NULL THEN queen._lock_jobs(o_queue, v_ids) END) j
                    WHERE j.parent_run = p_uid AND j.parent_step = coalesce(p_step, j.parent_step));
END $$;

-- Cancels some unfinished children of a job. Returns whether there were any.
CREATE OR REPLACE FUNCTION queen._cancel_children(p_uid uuid) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_at record := queen._lock_children(p_uid, NULL);
BEGIN
    PERFORM queen._cancel_jobs(v_at.o_queue, v_at.o_jobs) WHERE v_at.o_jobs <> '{}';
    UPDATE queen.job_children c SET outcome = coalesce((SELECT j.outcome FROM queen._child_job(c) j), 'removed'),
                                    ended_at = queen._clock()
    WHERE c.ctid = ANY (v_at.o_rows) AND c.outcome IS NULL;
    RETURN v_at.o_rows IS NOT NULL;
END $$;

-- Forgets some children of a step whose list is discarded, or whose job is gone. One that has not started is deleted,
-- unless the job has continued from a list that had won. The others go on without a parent. Returns whether there were
-- any.
CREATE OR REPLACE FUNCTION queen._discard_children(p_uid uuid, p_step text) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_at     record;
    v_parked text[];
BEGIN
    -- A slower call would discard the next list.
    PERFORM pg_advisory_xact_lock(queen._lock_number('discard_children'), uuid_hash(p_uid));
    IF NOT EXISTS (SELECT FROM queen._step(p_uid, p_step) s WHERE s.list = queen._discarded_list())
       AND EXISTS (SELECT FROM queen.jobs j WHERE j.run_id = p_uid) THEN
        RETURN false;
    END IF;
    v_at := queen._lock_children(p_uid, p_step);
    IF v_at.o_rows IS NULL THEN
        DELETE FROM queen.job_steps s WHERE s.run_id = p_uid AND s.name = p_step COLLATE "C" AND s.kind = 'list';
        UPDATE queen.job_steps s SET list = NULL, has_won = NULL WHERE s.run_id = p_uid AND s.name = p_step COLLATE "C";
        RETURN false;
    END IF;
    DELETE FROM queen.job_children c WHERE c.ctid = ANY (v_at.o_rows);
    UPDATE queen.log_timers t SET parked = NULL, deliver_at = queen._clock()
    WHERE t.ctid = ANY (queen._timer_rows(v_at.o_queue, v_at.o_jobs)) AND t.parked
      AND (SELECT s.has_won FROM queen._step(p_uid, p_step) s);
    WITH gone AS (
        DELETE FROM queen.log_timers t WHERE t.ctid = ANY (queen._timer_rows(v_at.o_queue, v_at.o_jobs)) AND t.parked
        RETURNING t.job_id)
    SELECT array_agg(g.job_id) INTO v_parked FROM gone g;
    DELETE FROM queen.jobs j WHERE j.ctid = ANY (ARRAY(SELECT r.tid FROM queen._job_rows(v_at.o_queue, v_parked) r));
    UPDATE queen.jobs j SET parent_run = NULL, parent_step = NULL, parent_index = NULL
    WHERE j.ctid = ANY (ARRAY(SELECT r.tid
                              FROM unnest(v_at.o_jobs) k, queen._job_rows(v_at.o_queue, ARRAY[k.job_id]) r));
    RETURN true;
END $$;
