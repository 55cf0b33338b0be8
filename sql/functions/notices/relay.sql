-- Turns the records of functions/jobs/notices.sql into messages of the notice queue.

-- Creates a queue's notice queue if it is missing, and encrypts it if the queue is encrypted.
CREATE OR REPLACE FUNCTION queen._prepare_notice_queue(q queen.queues) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_name   text := queen._notice_queue(q.name);
    v_stored queen.queues := queen._queue(q.tenant_id, v_name);
BEGIN
    IF v_stored.ordering IS DISTINCT FROM 'none' THEN
        PERFORM queen.configure_queue_v1(v_name, '{"ordering": "none", "leaseTime": 30, "retryLimit": 9,
            "maxDeliveries": 10, "retryDelay": 5000, "retryBackoff": 2, "retryDelayMax": 3600000, "ttl": 2592000,
            "retentionEnabled": true, "completedRetentionSeconds": 86400,
            "jobRetentionSeconds": 2592000}', q.tenant_id);
    END IF;
    IF q.encryption_enabled AND v_stored.encryption_enabled IS NOT TRUE THEN
        PERFORM queen.configure_queue_v1(v_name, '{"encryptionEnabled": true, "mode": "merge"}', q.tenant_id);
    END IF;
END $$;

-- Makes a queue record notices for 30 days. Returns {queue} or {error}, and null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.subscribe_notices_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_queue queen.queues := queen._queue(p_tenant, p_queue);
    v_until timestamptz := queen._clock() + interval '30 days';
    v_error text := CASE WHEN v_queue.ack_mode <> 'individual' THEN 'failure notices need ackMode "individual"'
                         WHEN p_queue LIKE queen._notice_queue('%') THEN 'a notice queue has no notices itself'
                         WHEN octet_length(queen._notice_queue(p_queue)) > 255
                         THEN 'the name of a queue with failure notices can have at most 246 bytes' END;
BEGIN
    IF v_queue.id IS NULL THEN
        RETURN NULL;
    ELSIF v_error IS NOT NULL THEN
        RETURN jsonb_build_object('error', v_error);
    END IF;
    UPDATE queen.queues q SET notices_until = v_until
    WHERE q.id = v_queue.id AND (q.notices_until > v_until - interval '1 hour') IS NOT TRUE;
    PERFORM queen._prepare_notice_queue(v_queue);
    RETURN jsonb_build_object('queue', queen._notice_queue(p_queue));
END $$;

-- Up to p_most queues that have due notices. The order is random, so that no bound starves a queue.
CREATE OR REPLACE FUNCTION queen._queues_with_notices(p_most integer, p_now timestamptz) RETURNS uuid[]
LANGUAGE plpgsql AS $$
BEGIN
    RETURN ARRAY(
        WITH RECURSIVE heads AS (
            (SELECT n.queue_id, n.due_at FROM queen.notices n ORDER BY 1, 2 LIMIT 1)
            UNION ALL
            SELECT f.* FROM heads h, LATERAL (
                SELECT n.queue_id, n.due_at FROM queen.notices n WHERE n.queue_id > h.queue_id ORDER BY 1, 2 LIMIT 1) f)
        SELECT h.queue_id FROM heads h WHERE h.due_at <= p_now ORDER BY random() LIMIT p_most);
END $$;

-- Gives an expired job the message that has woken it, as _job_ended does for other endings. An expired job may get its
-- outcome only after its hook has run. Returns false if the job is locked.
CREATE OR REPLACE FUNCTION queen._settle_expired_job(p_uid uuid) RETURNS boolean
LANGUAGE plpgsql AS $$
DECLARE
    v_job queen.jobs;
BEGIN
    IF NOT EXISTS (SELECT FROM queen.jobs j
                   WHERE j.run_id = p_uid AND queen._has_deferred_wake(j) AND j.is_entity IS NOT TRUE) THEN
        RETURN true;
    END IF;
    SELECT * INTO v_job FROM queen.jobs j WHERE j.run_id = p_uid FOR NO KEY UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    PERFORM queen._take_waking_message(v_job) WHERE (queen._job_status(v_job)).state = 'removed';
    RETURN true;
END $$;

-- Reserves up to p_rows due notices for ten seconds, within a bound on their size. A row with a base_offset but neither
-- payload nor blob shares the blob of the row before it. Each queue gets an equal share of the rows.
--
-- It leaves out those of frozen tenants, of cancelled jobs that a worker still holds, and of expired jobs that are
-- locked. It drops those whose job has completed after all, or whose queue is gone.
--
-- A broker that has reserved a notice before lets the others go first, because it may lack the key.
CREATE OR REPLACE FUNCTION queen.take_notices_v1(p_rows integer, p_taker uuid DEFAULT NULL)
RETURNS TABLE (id bigint, tenant text, queue text, ending text, facts jsonb, payload bytea, payload_zstd boolean,
               encrypted boolean, encrypts boolean, "offset" bigint, base_offset bigint, blob bytea)
LANGUAGE plpgsql SET enable_seqscan = off SET enable_sort = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    v_now     timestamptz := queen._clock();
    v_qids    uuid[] := queen._queues_with_notices(p_rows, v_now);
    v_bytes   bigint := 0;
    v_dropped bigint[] := '{}';
    v_at      record;
    v_queue   queen.queues;
    v_outcome text;
    v_held    boolean;
    v_segment text;
BEGIN
    FOR v_at IN SELECT d.* FROM unnest(v_qids) AS u (qid), LATERAL (
                    SELECT * FROM queen.notices n WHERE n.queue_id BETWEEN u.qid AND u.qid AND n.due_at <= v_now
                      AND (p_taker = ANY (n.takers) AND n.due_at > v_now - interval '5 s') IS NOT TRUE
                    ORDER BY n.queue_id, n.due_at, n.id + 0  -- as in notices_of_queue
                    LIMIT p_rows / cardinality(v_qids) FOR UPDATE SKIP LOCKED) d
    LOOP
        IF v_queue.id IS DISTINCT FROM v_at.queue_id THEN
            v_queue := (SELECT q FROM queen.queues q WHERE q.id = v_at.queue_id);
        END IF;
        v_outcome := CASE WHEN v_at.facts ->> 'state' = 'cancelled'
                          THEN queen._confirm_cancellation(v_at.partition_id, v_at."offset") END;
        IF v_queue.id IS NULL OR v_outcome = 'completed' THEN
            v_dropped := array_append(v_dropped, v_at.id);
            CONTINUE;
        END IF;
        v_held := CASE WHEN v_at.facts ->> 'cause' = 'expired'
                       THEN NOT queen._settle_expired_job((v_at.facts ->> 'uid')::uuid)
                       ELSE v_outcome IS NOT DISTINCT FROM 'held' END;
        UPDATE queen.notices n SET
            due_at = v_now + CASE WHEN v_held THEN interval '500 ms' ELSE interval '10 s' END,
            takers = CASE WHEN v_held THEN n.takers ELSE array_remove(n.takers, p_taker) || p_taker END
        WHERE n.id = v_at.id;
        CONTINUE WHEN v_held OR v_queue.frozen;
        blob := CASE WHEN v_at.partition_id || '/' || v_at.base_offset || '/' || v_at.writer IS DISTINCT FROM v_segment
            THEN (
            SELECT s.blob FROM queen.notice_segments s
            WHERE (s.partition_id, s.base_offset, s.writer) = (v_at.partition_id, v_at.base_offset, v_at.writer)) END;
        v_segment := v_at.partition_id || '/' || v_at.base_offset || '/' || v_at.writer;
        RETURN QUERY SELECT v_at.id, v_queue.tenant_id::text, queen._notice_queue(v_queue.name),
            v_at.ending COLLATE "default",
                            v_at.facts || jsonb_build_object('queue', v_queue.name), v_at.payload, v_at.payload_zstd,
                            v_at.encrypted, v_queue.encryption_enabled, v_at."offset", v_at.base_offset,
                            take_notices_v1.blob;
        v_bytes := v_bytes + coalesce(octet_length(v_at.payload), queen._uncompressed_size(take_notices_v1.blob), 0);
        EXIT WHEN v_bytes > queen._result_bytes();
    END LOOP;
    PERFORM queen._delete_notices(v_dropped);
END $$;

-- Replaces notices of one tenant with timers; the arrays are parallel. A notice stays if the hook for an earlier
-- ending of the same name has not finished.
CREATE OR REPLACE FUNCTION queen.send_notices_v1(p_tenant uuid, p_ids bigint[], p_operations queen.timer_operation_v2[])
RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET lock_timeout = '1s' AS $$
DECLARE
    v_sent bigint[] := '{}';
    v_qid  uuid;
    v_seen uuid;
    v_uid  uuid;
BEGIN
    FOR i IN 1..cardinality(p_ids) LOOP
        SELECT n.queue_id, n.facts ->> 'uid' INTO v_qid, v_uid
        FROM queen.notices n WHERE n.id = p_ids[i] FOR UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        PERFORM queen._prepare_notice_queue(q) FROM queen.queues q WHERE q.id = v_qid AND v_qid IS DISTINCT FROM v_seen;
        v_seen := v_qid;
        IF (queen._apply_timer(p_tenant, p_operations[i])).status = 'scheduled' THEN
            v_sent := array_append(v_sent, p_ids[i]);
            UPDATE queen.jobs j SET ended_run = v_uid
            WHERE v_uid IS NOT NULL AND j.queue_id = (queen._queue(p_tenant, (p_operations[i]).queue)).id
              AND j.job_id = (p_operations[i]).job_id COLLATE "C";
        END IF;
    END LOOP;
    PERFORM queen._delete_notices(v_sent);
END $$;
