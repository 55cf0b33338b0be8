-- Which workers are live. A worker is live until it stops cleanly, or has been silent for its retention period.
-- The time in which no broker could reach the database does not count, because an outage silences all workers.
--
-- Locks: those of the subject's versions (versions.sql). Whatever touches another worker's row skips a locked one.

-- Whether a broker whose last heartbeat was at p_beat has had the database since. Brokers send one every 20 s.
CREATE OR REPLACE FUNCTION queen._is_connected(p_beat timestamptz, p_now timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT p_beat >= greatest(p_now - interval '45 s', pg_postmaster_start_time())
$$;

-- The time up to which silence counts: now, or the start of an outage that no heartbeat has ended yet.
CREATE OR REPLACE FUNCTION queen._connected_until(p_now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_beat timestamptz := (SELECT max(b.seen_at) FROM queen.brokers b);
BEGIN
    RETURN CASE WHEN NOT queen._is_connected(v_beat, p_now) THEN v_beat ELSE p_now END;
END $$;

-- Comes before a broker's heartbeat. If that broker is new or was cut off, the time since the last heartbeat of any
-- broker may have been an outage.
CREATE OR REPLACE FUNCTION queen._discount_outage(p_process uuid, p_now timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_beat timestamptz;
BEGIN
    IF queen._is_connected((SELECT b.seen_at FROM queen.brokers b WHERE b.process = p_process), p_now) THEN
        RETURN;
    END IF;
    PERFORM pg_advisory_xact_lock(queen._lock_key('outage', 'outage'));  -- brokers return together, and one does this
    v_beat := (SELECT max(b.seen_at) FROM queen.brokers b);
    UPDATE queen.declaring_workers w SET seen_at = least(w.seen_at + (p_now - v_beat), p_now)
    WHERE v_beat < p_now AND w.ctid = ANY (ARRAY(
        SELECT l.ctid FROM queen.declaring_workers l WHERE queen._is_live(l, v_beat) FOR UPDATE SKIP LOCKED));
END $$;

CREATE OR REPLACE FUNCTION queen._is_live(w queen.declaring_workers, p_at timestamptz) RETURNS boolean
LANGUAGE sql STABLE AS $$ SELECT NOT w.stopped AND w.seen_at + w.retention > p_at $$;

-- The live workers of a subject, whatever their versions. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._live_workers(
    p_tenant uuid, p_queue text, p_kind text, p_subject text, p_now timestamptz)
RETURNS SETOF queen.declaring_workers
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.declaring_workers w
    WHERE (w.tenant_id, w.queue, w.kind, w.subject) = (p_tenant, p_queue, p_kind, p_subject)
      AND queen._is_live(w, (SELECT queen._connected_until(p_now)))
$$;

-- Describes a worker that declares a version now.
CREATE OR REPLACE FUNCTION queen._declarer(
    p_tenant uuid, p_queue text, p_kind text, p_subject text, p_digest text, p_worker uuid, p_retention_ms bigint,
    p_may_change boolean DEFAULT true)
RETURNS queen.declaring_workers
LANGUAGE sql AS $$
    SELECT p_tenant, p_queue, p_kind, p_subject, p_worker, p_digest, p_may_change,
           p_retention_ms * interval '1 ms' AS retention, queen._clock() AS seen_at, false AS stopped
$$;

-- Records a declaration. The first one of a worker also deletes the subject's workers that have fallen silent.
CREATE OR REPLACE FUNCTION queen._see_worker(w queen.declaring_workers) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.declaring_workers o SET seen_at = w.seen_at, retention = w.retention
    WHERE (o.tenant_id, o.queue, o.kind, o.subject, o.worker, o.digest, o.may_change)
        = (w.tenant_id, w.queue, w.kind, w.subject, w.worker, w.digest, w.may_change);
    IF FOUND THEN
        RETURN;
    END IF;
    DELETE FROM queen.declaring_workers o WHERE o.ctid = ANY (ARRAY(
        SELECT l.ctid FROM queen.declaring_workers l
        WHERE (l.tenant_id, l.queue, l.kind, l.subject) = (w.tenant_id, w.queue, w.kind, w.subject)
          AND l.seen_at + l.retention <= (SELECT queen._connected_until(w.seen_at)) FOR UPDATE SKIP LOCKED));
    INSERT INTO queen.declaring_workers SELECT w.*;
END $$;

-- The row stays, so that a declaration that was still on its way does not make the worker live again.
CREATE OR REPLACE FUNCTION queen._stop_worker(p_tenant uuid, p_queue text, p_kind text, p_subject text, p_worker uuid)
RETURNS void
LANGUAGE sql AS $$
    UPDATE queen.declaring_workers w SET stopped = true
    WHERE (w.tenant_id, w.queue, w.kind, w.subject, w.worker) = (p_tenant, p_queue, p_kind, p_subject, p_worker)
$$;
