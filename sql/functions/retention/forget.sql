-- Deletes what has been kept for long enough: finished jobs, the keys of delayed messages, implied messages, the
-- names and declarations of deleted queues, and dead letters. Nothing here waits for a lock.

-- Visits up to p_limit jobs whose check_at has passed, and returns their number.
CREATE OR REPLACE FUNCTION queen._forget_jobs(p_now timestamptz, p_limit integer) RETURNS integer
LANGUAGE plpgsql AS $$
DECLARE
    v_due tid[] := ARRAY(SELECT j.ctid FROM queen.jobs j WHERE j.check_at <= p_now
                         ORDER BY j.check_at LIMIT p_limit FOR UPDATE SKIP LOCKED);
BEGIN
    MERGE INTO queen.jobs j
    USING (SELECT j.ctid AS tid, q.q, j.finished_at + make_interval(secs => (q.q).job_retention_seconds) AS until,
                  -- A dead job is needed as long as its dead letter, and a cancelled one as its message. A hook reads
                  -- the steps of both. One that is undone or stays dead has to keep a seek from delivering its message.
                  ((j.outcome IS NULL OR j.outcome = 'cancelled' OR j.run_id IS NOT NULL) AND queen._is_needed(j)
                   OR j.outcome = 'dead' AND queen._dead_letter_of(j) IS NOT NULL
                   OR j.outcome IS NOT NULL AND queen._keeps_messages(j)
                   OR j.run_id IS NOT NULL AND j.outcome <> 'completed'
                      AND queen._is_hook_owed(j.queue_id, queen._ending_of(j))
                   OR (j.undone OR queen._stays_dead(j.outcome, j.stays_dead, j.parent_run)) AND j."offset" >= (
                       SELECT p.log_start FROM queen.log_partitions p WHERE p.id = j.partition_id)
                   OR j.parent_run IS NOT NULL AND j.errors IS NOT NULL AND queen._awaits_recount(j)) IS TRUE AS needed
           FROM queen.jobs j LEFT JOIN LATERAL (SELECT q FROM queen.queues q WHERE q.id = j.queue_id OFFSET 0) q ON true
           WHERE j.ctid = ANY (v_due) OFFSET 0) d
    ON j.ctid = d.tid
    WHEN MATCHED AND ((d.q).id IS NULL OR NOT d.needed AND d.until <= p_now) THEN DELETE
    WHEN MATCHED AND d.needed THEN UPDATE SET check_at = queen._job_check_time(d.q, p_now)
    WHEN MATCHED AND j.outcome IS NULL THEN UPDATE SET
        outcome = 'removed', finished_at = p_now, check_at = queen._job_check_time(d.q, p_now)
    WHEN MATCHED THEN UPDATE SET check_at = d.until;
    RETURN cardinality(v_due);
END $$;

-- Handles up to p_limit rows of each kind, and returns whether there may be more.
CREATE OR REPLACE FUNCTION queen.forget_step_v1(p_limit integer DEFAULT 2000) RETURNS boolean
LANGUAGE plpgsql SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    v_now     timestamptz := queen._clock();
    v_jobs    integer := queen._forget_jobs(v_now, p_limit);
    v_keys    integer;
    v_implied integer;
    v_removed integer;
    v_letters integer;
BEGIN
    DELETE FROM queen.log_timer_keys k WHERE k.ctid = ANY (ARRAY(
        SELECT e.ctid FROM queen.log_timer_keys e WHERE e.expires_at < v_now LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_keys = ROW_COUNT;
    DELETE FROM queen.log_implied i WHERE i.ctid = ANY (ARRAY(
        SELECT e.ctid FROM queen.log_implied e WHERE e.expires_at < v_now LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_implied = ROW_COUNT;
    DELETE FROM queen.log_unreceived u WHERE u.ctid = ANY (ARRAY(
        SELECT e.ctid FROM queen.log_unreceived e WHERE e.expires_at < v_now LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS v_removed = ROW_COUNT;
    DELETE FROM queen.deleted_queues d WHERE d.ctid = ANY (ARRAY(
        SELECT e.ctid FROM queen.deleted_queues e WHERE e.until < v_now FOR UPDATE SKIP LOCKED));
    WITH forgotten AS (
        DELETE FROM queen.queue_declarations d WHERE d.ctid = ANY (ARRAY(
            SELECT e.ctid FROM queen.queue_declarations e WHERE e.forget_at < v_now FOR UPDATE SKIP LOCKED))
        RETURNING d.tenant_id, d.name),
    workers AS (
        DELETE FROM queen.declaring_workers w WHERE w.ctid = ANY (ARRAY(
            SELECT e.ctid FROM forgotten f, LATERAL (
                SELECT e.ctid FROM queen.declaring_workers e
                WHERE e.tenant_id = f.tenant_id AND e.queue = f.name FOR UPDATE SKIP LOCKED) e)))
    DELETE FROM queen.declared_versions v WHERE v.ctid = ANY (ARRAY(
        SELECT e.ctid FROM forgotten f, LATERAL (
            SELECT e.ctid FROM queen.declared_versions e
            WHERE e.tenant_id = f.tenant_id AND e.queue = f.name FOR UPDATE SKIP LOCKED) e));
    DELETE FROM queen.log_dlq d WHERE d.ctid = ANY (ARRAY(
        SELECT l.ctid FROM queen.queues q,
             LATERAL (SELECT l.ctid FROM queen.log_dlq l
                      WHERE l.queue_id = q.id
                        AND l.failed_at < v_now - make_interval(secs => q.dead_letter_retention_seconds)
                      LIMIT p_limit FOR UPDATE SKIP LOCKED) l
        WHERE q.dead_letter_retention_seconds > 0 LIMIT p_limit));
    GET DIAGNOSTICS v_letters = ROW_COUNT;
    RETURN greatest(v_jobs, v_keys, v_implied, v_removed, v_letters) >= p_limit;
END $$;

-- Whether a job's row is needed: its message or timer may still be delivered, or it has to stop its message, or to
-- start or stop its children.
CREATE OR REPLACE FUNCTION queen._is_needed(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_status record := queen._job_status(j);
BEGIN
    RETURN queen._is_unfinished(v_status.state) OR (v_status.run).state IS NOT NULL
           OR (v_status.state = 'cancelled'
               AND queen._is_undelivered(j, (SELECT c.whole
                                             FROM queen._cursor(j.partition_id, queen._queue_mode()) c))) IS TRUE
           OR j.run_id IS NOT NULL AND queen._is_stopping(j.run_id, NULL)
           OR EXISTS (SELECT FROM queen.job_children c WHERE c.run_id = j.run_id AND c.outcome IS NULL)
              AND (queen._cancels_children(j) OR EXISTS (
                       SELECT FROM queen.job_steps s
                       WHERE s.run_id = j.run_id AND s.started < queen._children_created(s.run_id, s.name)));
END $$;
