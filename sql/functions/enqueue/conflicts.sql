-- An id never drops the job of another task or key in silence. A push learns those of the first job, and its caller
-- decides. A staged job has no caller to tell, so it becomes a dead letter.

-- For each duplicate, the task of the delayed push that has taken its timer's key, or else the task and the partition
-- of the job with its id. The arrays are parallel, and what is not known is null.
CREATE OR REPLACE FUNCTION queen.first_jobs_v1(p_tenants uuid[], p_queues text[], p_timers text[], p_job_ids text[])
RETURNS TABLE (task text, partition text)
LANGUAGE plpgsql STABLE SET plan_cache_mode = force_generic_plan SET enable_seqscan = off AS $$
BEGIN
    RETURN QUERY
    SELECT coalesce(k.task, j.task), CASE WHEN k.found IS NULL THEN j.partition END
    FROM unnest(p_tenants, p_queues, p_timers, p_job_ids) WITH ORDINALITY AS d (tenant, queue, timer, job_id, n)
    LEFT JOIN LATERAL (SELECT true AS found, k.task FROM queen.log_timer_keys k
                       WHERE k.tenant_id = d.tenant AND k.queue = d.queue COLLATE "C"
                         AND k.timer_key = d.timer COLLATE "C" AND k.expires_at >= queen._clock() OFFSET 0) k ON true
    LEFT JOIN LATERAL (SELECT j.task, queen._job_partition(queen._queue(d.tenant, d.queue), j) AS partition
                       FROM queen._find_job(d.tenant, d.queue, d.job_id) j OFFSET 0) j ON true
    ORDER BY d.n;
END $$;

-- Deletes staged rows that the relay has found to be duplicates. One becomes a dead letter with the given payload if
-- its first job has another task and none of its aliases, or if p_other_keys names that job's partition. The arrays
-- are parallel. Returns the number of dead letters.
--
-- Like that of a timer, such a dead letter has a group of its own, the offset -1, and its queue's id as its partition.
-- It has no job id, because that names the first job.
CREATE OR REPLACE FUNCTION queen.log_staged_reject_v1(
    p_ids bigint[], p_first_tasks text[], p_other_keys text[], p_payloads bytea[], p_encrypted boolean[])
RETURNS bigint
LANGUAGE plpgsql SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET lock_timeout = '100ms' AS $$
DECLARE
    v_rows queen.log_staged[];  -- those that become dead letters
BEGIN
    WITH removed AS (
        DELETE FROM queen.log_staged s
        WHERE s.id = ANY (ARRAY(SELECT l.id FROM queen.log_staged l WHERE l.id = ANY (p_ids) FOR UPDATE SKIP LOCKED))
        RETURNING s AS whole, s.id, s.task, s.task_aliases)
    SELECT array_agg(s.whole) INTO v_rows
    FROM removed s JOIN unnest(p_ids, p_first_tasks, p_other_keys) AS r (id, task, key) USING (id)
    WHERE r.task <> s.task AND (s.task_aliases ? r.task) IS NOT TRUE OR r.key IS NOT NULL;
    IF v_rows IS NULL THEN
        RETURN 0;
    END IF;
    PERFORM queen._provision_queues(array_agg(s.tenant_id), array_agg(s.queue)) FROM unnest(v_rows) s;
    INSERT INTO queen.log_dlq (queue_id, partition_id, partition_name, consumer_group, "offset", transaction_id,
                               payload, encrypted, error, error_type, created_at, failed_at, priority, task)
    SELECT q.id, q.id, s.partition, '__enqueue__', -1, coalesce(s.transaction_id, s.job_id), r.payload, r.encrypted,
           format('the id %s belongs to a job of task %s%s, so this job of task %s was not enqueued',
                  coalesce(s.job_id, s.transaction_id), r.task, ' with the key ' || r.key, s.task),
           'IdConflict', s.created_at, queen._clock(), s.priority, s.task
    FROM unnest(v_rows) s
    JOIN unnest(p_ids, p_first_tasks, p_other_keys, p_payloads, p_encrypted) AS r (id, task, key, payload, encrypted)
        USING (id)
    CROSS JOIN queen._queue(s.tenant_id, s.queue) q;
    RETURN cardinality(v_rows);
END $$;
