-- Finds, extends and releases leases.

-- The messages of a lease whose jobs are cancelled. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._cancelled_under(p_tenant uuid, p_lease text)
RETURNS TABLE (partition_id uuid, "offset" bigint)
LANGUAGE sql STABLE AS $$
    SELECT r.partition_id, j."offset"
    FROM (SELECT * FROM queen.log_runs r WHERE r.lease = p_lease OFFSET 0) r,
         queen._jobs_in(r.partition_id, r.offsets) j, queen._partition_names(r.partition_id) p
    WHERE r.consumer_group = queen._queue_mode() AND j.outcome = 'cancelled' AND p.tenant_id = p_tenant
$$;

-- The same for several leases, each with its position. It writes nothing.
CREATE OR REPLACE FUNCTION queen.cancelled_jobs_v1(p_tenant uuid, p_leases text[])
RETURNS TABLE (n integer, partition_id uuid, "offset" bigint)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    RETURN QUERY SELECT i, c.* FROM generate_subscripts(p_leases, 1) i, queen._cancelled_under(p_tenant, p_leases[i]) c;
END $$;

-- Those of a worker's partitions on which it should start no further message, each with its position in the parallel
-- arrays. `ended` says that the lease no longer holds the partition; otherwise its queue is paused, or its key is held.
CREATE OR REPLACE FUNCTION queen.stopped_partitions_v1(p_tenant uuid, p_leases text[], p_pids uuid[])
RETURNS TABLE (n integer, ended boolean)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    WITH held AS MATERIALIZED (
        SELECT l.lease, c.partition_id, queen._is_paused(c.partition_id) AS paused
        FROM (SELECT DISTINCT unnest(p_leases)) AS l (lease), queen._leased_cursors(p_tenant, l.lease, v_now) c)
    SELECT w.n::integer, h.paused IS NULL
    FROM unnest(p_leases, p_pids) WITH ORDINALITY AS w (lease, partition_id, n)
    LEFT JOIN held h USING (lease, partition_id)
    WHERE h.paused IS NOT FALSE ORDER BY w.n;
END $$;

CREATE OR REPLACE FUNCTION queen._is_paused(p_pid uuid) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.log_partition_keys k,
                               LATERAL (SELECT q AS queue FROM queen.queues q WHERE q.id = k.queue_id OFFSET 0) q
                   WHERE k.id = p_pid AND (queen._is_stopped(q.queue) OR queen._has_hold(k.queue_id, k.name)));
END $$;

-- Extends each live lease to its seconds from now, at least one, on all its cursors. It never shortens a lease.
-- Returns the number of cursors and their earliest deadline. Without p_wait, it skips a lease if any of its
-- cursors is locked. The two arrays name the lease's messages whose jobs are cancelled.
CREATE OR REPLACE FUNCTION queen.log_renew_leases_v2(p_extensions queen.lease_extension[], p_wait boolean)
RETURNS TABLE (n integer, renewed integer, expires_at timestamptz, cancelled_in uuid[], cancelled bigint[])
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
DECLARE
    v_now timestamptz;
    v_one queen.lease_extension;
BEGIN
    FOR i IN 1..cardinality(p_extensions) LOOP
        v_one := p_extensions[i];
        v_now := queen._clock();
        CONTINUE WHEN NOT p_wait AND (SELECT bool_and(queen._lock_cursor_now(l.partition_id, l.consumer_group))
                                      FROM queen._leased_cursors(v_one.tenant, v_one.lease, v_now) l) IS FALSE;
        -- A consumer that renews its lease is there, even if it has had no room for a pop.
        PERFORM queen._note_event((SELECT k.queue_id FROM queen.log_partition_keys k WHERE k.id = l.partition_id),
                                  'polled', l.consumer_group)
        FROM (SELECT * FROM queen._leased_cursors(v_one.tenant, v_one.lease, v_now) LIMIT 1) l;
        RETURN QUERY
        WITH held AS MATERIALIZED (SELECT * FROM queen._leased_cursors(v_one.tenant, v_one.lease, v_now)
                                   ORDER BY 1, 2)
        SELECT i, r.*, c.*
        FROM (SELECT count(r.until)::integer, min(r.until)
              FROM (SELECT queen._renew(l.partition_id, l.consumer_group, v_one.lease,
                                        v_now + make_interval(secs => greatest(v_one.seconds, 1))) AS until
                    FROM held l OFFSET 0) r) r,
             (SELECT array_agg(j.partition_id), array_agg(j."offset")
              FROM queen._cancelled_under(v_one.tenant, v_one.lease) j) c;
    END LOOP;
END $$;

-- Deletes the ended leases in p_pages pages of log_leases, and returns whether more pages follow.
-- A range of pages bounds the work however many of its leases are live, and needs no index.
CREATE OR REPLACE FUNCTION queen.log_purge_leases_step_v1(p_first_page bigint, p_pages integer)
RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_from  tid := format('(%s,0)', p_first_page)::tid;
    v_until tid := format('(%s,0)', p_first_page + p_pages)::tid;
BEGIN
    DELETE FROM queen.log_leases l
    WHERE l.ctid >= v_from AND l.ctid < v_until
      AND NOT EXISTS (SELECT FROM queen._cursor(l.partition_id, l.consumer_group) c
                      WHERE (c.whole).worker_id = l.worker_id);
    RETURN (p_first_page + p_pages) * current_setting('block_size')::integer
           < pg_relation_size('queen.log_leases');
END $$;

-- Releases leased batches as if they had never been delivered, because the response could not be
-- written. Returns the positions in p_pids of the partitions on which the worker held a live lease.
CREATE OR REPLACE FUNCTION queen.log_release_batches_v1(p_pids uuid[], p_group text, p_worker text)
RETURNS SETOF integer
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_n integer;
BEGIN
    FOR v_n IN SELECT i FROM generate_subscripts(p_pids, 1) i ORDER BY p_pids[i] LOOP
        IF queen._release(p_pids[v_n], p_group, p_worker) THEN
            RETURN NEXT v_n;
        END IF;
    END LOOP;
END $$;

-- What is leased, by the consumer's tag at the end of the lease id. It examines a bounded number of leases. The
-- tasks are those of tracked jobs and retried messages.
CREATE OR REPLACE FUNCTION queen.held_messages_v1(p_tenant uuid, p_tag_length integer)
RETURNS TABLE (queue text, consumer_group text, tag text, messages bigint, tasks text[])
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT p.queue, h.consumer_group, right(h.lease, p_tag_length), sum(h.messages)::bigint,
           coalesce((array_agg(DISTINCT h.task) FILTER (WHERE h.task IS NOT NULL))[:5], '{}')
    FROM (SELECT r.partition_id, r.consumer_group, r.lease COLLATE "C", queen._size(r.offsets) AS messages,
                 coalesce(r.task, (SELECT j.task FROM queen._job_at(r.partition_id, lower(r.offsets)) j)) AS task
          FROM (SELECT * FROM queen.log_runs r WHERE r.lease IS NOT NULL ORDER BY r.lease LIMIT 10000) r
          WHERE queen._run_is_leased(r, queen._clock())
          UNION ALL
          SELECT DISTINCT l.partition_id, l.consumer_group, l.worker_id, (c.whole).batch_end - c.committed, NULL
          FROM (SELECT * FROM queen.log_leases l ORDER BY l.worker_id DESC LIMIT 10000) l,
               queen._cursor(l.partition_id, l.consumer_group) c
          WHERE queen._is_leased_by(c.whole, l.worker_id, queen._clock())) h,
         queen._partition_names(h.partition_id) p
    WHERE p.tenant_id = p_tenant
    GROUP BY 1, 2, 3
$$;
