-- Finds, extends and releases leases.

-- The cursors on which a worker holds a live lease. A null tenant matches any.
CREATE OR REPLACE FUNCTION queen._leased_cursors(p_tenant uuid, p_worker text, p_now timestamptz)
RETURNS TABLE (partition_id uuid, consumer_group text, individual boolean)
LANGUAGE sql STABLE AS $$
    SELECT l.partition_id, l.consumer_group, false
    FROM queen.log_leases l,
         queen._cursor(l.partition_id, l.consumer_group) c,
         queen._partition_names(l.partition_id) p
    WHERE l.worker_id = p_worker AND c.worker_id = p_worker AND c.lease_expires_at > p_now
      AND p.tenant_id = coalesce(p_tenant, p.tenant_id)
    UNION
    SELECT l.partition_id, l.consumer_group, true
    FROM (SELECT DISTINCT d.partition_id, d.consumer_group FROM queen._deliveries_of(p_worker) d
          WHERE d.visible_at > p_now) l,
         queen._partition_names(l.partition_id) p
    WHERE p.tenant_id = coalesce(p_tenant, p.tenant_id)
$$;

-- Extends every live lease of a worker to p_seconds from now, at least one second. It never shortens
-- a lease. p_pids, if given, limits it to those partitions.
CREATE OR REPLACE FUNCTION queen._renew_lease(
    p_tenant uuid, p_worker text, p_seconds integer, p_pids uuid[],
    OUT o_renewed integer, OUT o_earliest timestamptz)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_now      timestamptz := queen._clock();
    v_until    timestamptz := v_now + make_interval(secs => greatest(p_seconds, 1));
    v_cursor   record;
    v_expires  timestamptz;
BEGIN
    o_renewed := 0;
    FOR v_cursor IN
        SELECT * FROM queen._leased_cursors(p_tenant, p_worker, v_now) l
        WHERE p_pids IS NULL OR l.partition_id = ANY (p_pids)
        ORDER BY l.partition_id, l.consumer_group
    LOOP
        IF v_cursor.individual THEN
            v_expires := queen._reset_lease(v_cursor.partition_id, v_cursor.consumer_group, p_worker, v_until);
        ELSE
            UPDATE queen.log_consumers c SET lease_expires_at = greatest(c.lease_expires_at, v_until)
            WHERE c.partition_id = v_cursor.partition_id AND c.consumer_group = v_cursor.consumer_group
              AND c.worker_id = p_worker AND c.lease_expires_at > v_now
            RETURNING c.lease_expires_at INTO v_expires;
        END IF;
        o_renewed := o_renewed + (v_expires IS NOT NULL)::integer;
        o_earliest := least(o_earliest, v_expires);
    END LOOP;
END $$;

-- Deletes the ended leases in p_pages pages of log_leases, and returns whether more pages follow.
-- A range of pages bounds the work however many of its leases are live, and needs no index.
CREATE OR REPLACE FUNCTION queen.log_purge_leases_step_v1(p_first_page bigint, p_pages integer)
RETURNS boolean
LANGUAGE plpgsql SET jit = off SET enable_seqscan = off AS $$
DECLARE
    v_from  tid := format('(%s,0)', p_first_page)::tid;
    v_until tid := format('(%s,0)', p_first_page + p_pages)::tid;
BEGIN
    DELETE FROM queen.log_leases l
    WHERE l.ctid >= v_from AND l.ctid < v_until
      AND NOT EXISTS (SELECT FROM queen._cursor(l.partition_id, l.consumer_group) c
                      WHERE c.worker_id = l.worker_id);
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
        UPDATE queen.log_consumers c SET
            worker_id = NULL, lease_expires_at = NULL, lease_acquired_at = NULL, batch_end = NULL,
            attempt_offset = c.prior_attempt_offset, attempt_count = c.prior_attempt_count,
            prior_attempt_offset = NULL, prior_attempt_count = 0
        WHERE c.partition_id = p_pids[v_n] AND c.consumer_group = p_group
          AND c.worker_id = p_worker AND p_worker <> '' AND c.lease_expires_at > queen._clock();
        IF FOUND THEN
            RETURN NEXT v_n;
        ELSIF EXISTS (SELECT FROM queen._deliveries_of(p_worker) d WHERE d.partition_id = p_pids[v_n]) THEN
            CONTINUE WHEN queen._reset_lease(p_pids[v_n], p_group, p_worker, NULL) IS NULL;
            RETURN NEXT v_n;
        END IF;
    END LOOP;
END $$;

-- The same for one partition, for brokers of earlier releases.
CREATE OR REPLACE FUNCTION queen.log_release_undelivered_v1(
    p_pid uuid, p_group text, p_worker text)
RETURNS boolean
LANGUAGE sql AS $$
    SELECT count(*) > 0 FROM queen.log_release_batches_v1(ARRAY[p_pid], p_group, p_worker)
$$;
