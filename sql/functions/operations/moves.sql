-- The state of the tasks that move a queue's messages to other queues. The broker moves the messages.

CREATE OR REPLACE FUNCTION queen._move_lease() RETURNS timestamptz
LANGUAGE sql VOLATILE AS $$ SELECT queen._clock() + interval '30 s' $$;

-- Returns the new move's id, or null if the queue is gone or already has a running move.
CREATE OR REPLACE FUNCTION queen.start_move_v1(
    p_tenant uuid, p_queue text, p_destination text, p_per_second integer, p_total bigint)
RETURNS uuid
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_qid uuid;
    v_id  uuid;
BEGIN
    SELECT q.id INTO v_qid FROM queen.queues q
    WHERE q.tenant_id = p_tenant AND q.name = p_queue FOR KEY SHARE;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    INSERT INTO queen.queue_moves AS m (queue_id, started_at, lease_until, total, per_second, destination)
    VALUES (v_qid, queen._clock(), queen._move_lease(), p_total, p_per_second, p_destination)
    ON CONFLICT (queue_id) WHERE status = 'running' DO NOTHING
    RETURNING m.id INTO v_id;
    DELETE FROM queen.queue_moves m
    WHERE m.status <> 'running' AND m.id = ANY (ARRAY(
        SELECT o.id FROM queen.queue_moves o WHERE o.queue_id = v_qid ORDER BY o.started_at DESC OFFSET 10));
    RETURN v_id;
END $$;

-- Counts moved messages and renews the lease. Only a running move takes the new status. Returns whether
-- the move is still running.
CREATE OR REPLACE FUNCTION queen.update_move_v1(p_id uuid, p_moved bigint, p_status text, p_failure text)
RETURNS boolean
LANGUAGE sql SET enable_seqscan = off AS $$
    WITH updated AS (
        UPDATE queen.queue_moves m
        SET moved = m.moved + p_moved, lease_until = queen._move_lease(),
            status = CASE m.status WHEN 'running' THEN p_status ELSE m.status END,
            failure = CASE m.status WHEN 'running' THEN p_failure ELSE m.failure END
        WHERE m.id = p_id
        RETURNING m.status)
    SELECT EXISTS (SELECT FROM updated u WHERE u.status = 'running')
$$;

-- The moves out of a queue, newest first.
CREATE OR REPLACE FUNCTION queen.list_moves_v1(p_tenant uuid, p_queue text)
RETURNS TABLE (id uuid, tenant text, source text, destination text, per_second integer, total bigint,
               moved bigint, status text, failure text, started_at timestamptz)
LANGUAGE sql STABLE SET enable_seqscan = off AS $$
    SELECT m.id, q.tenant_id::text, q.name::text, m.destination, m.per_second, m.total, m.moved, m.status,
           m.failure, m.started_at
    FROM queen.queues q JOIN queen.queue_moves m ON m.queue_id = q.id
    WHERE q.tenant_id = p_tenant AND q.name = p_queue
    ORDER BY m.started_at DESC
$$;

-- Takes over the running moves whose lease has expired.
CREATE OR REPLACE FUNCTION queen.adopt_moves_v1()
RETURNS TABLE (id uuid, tenant text, source text, destination text, per_second integer, total bigint,
               moved bigint, status text, failure text, started_at timestamptz)
LANGUAGE sql SET enable_seqscan = off AS $$
    UPDATE queen.queue_moves m SET lease_until = queen._move_lease()
    FROM queen.queues q
    WHERE q.id = m.queue_id AND m.id = ANY (ARRAY(
        SELECT o.id FROM queen.queue_moves o
        WHERE o.status = 'running' AND o.lease_until < queen._clock() LIMIT 100 FOR UPDATE SKIP LOCKED))
    RETURNING m.id, q.tenant_id::text, q.name::text, m.destination, m.per_second, m.total, m.moved,
              m.status, m.failure, m.started_at
$$;
