-- Decides which version of a declaration counts while workers with different code run.
--
-- A subject is one application's options for a queue, or one schedule. Its versions are ranked by their first
-- appearance, and at most one is current: the newest that a live worker (liveness.sql) declares. Workers repeat
-- their version five times in each retention period.
--
-- Locks: the caller holds the queue's creation key for options, and the tenant's schedules key for a schedule.

-- All versions with the same subject as v. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._versions_like(v queen.declared_versions) RETURNS SETOF queen.declared_versions
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.declared_versions o
    WHERE (o.tenant_id, o.queue, o.kind, o.subject) = (v.tenant_id, v.queue, v.kind, v.subject)
$$;

CREATE OR REPLACE FUNCTION queen._digest(p_content text) RETURNS text
LANGUAGE sql STABLE AS $$ SELECT encode(sha256(convert_to(p_content, 'UTF8')), 'base64') $$;

-- Whether a live worker declares v. With p_may_change, only those count whose role allows them to apply it.
CREATE OR REPLACE FUNCTION queen._has_live_worker(v queen.declared_versions, p_now timestamptz, p_may_change boolean)
RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen._live_workers(v.tenant_id, v.queue, v.kind, v.subject, p_now) w
                   WHERE w.digest = v.digest AND (w.may_change OR NOT p_may_change));
END $$;

-- Records that a worker declares a version, and clears that version's condition.
CREATE OR REPLACE FUNCTION queen._see_version(w queen.declaring_workers) RETURNS queen.declared_versions
LANGUAGE plpgsql AS $$
DECLARE
    c_remembered CONSTANT integer := 50;  -- versions of a subject; a guess
    v_seen queen.declared_versions;
BEGIN
    PERFORM queen._see_worker(w);
    INSERT INTO queen.declared_versions AS v
        (tenant_id, queue, kind, subject, digest, rank, retention, since, seen_at, may_change)
    SELECT w.tenant_id, w.queue, w.kind, w.subject, w.digest, coalesce(max(o.rank), 0) + 1, w.retention, w.seen_at,
           w.seen_at, w.may_change
    FROM queen.declared_versions o
    WHERE (o.tenant_id, o.queue, o.kind, o.subject) = (w.tenant_id, w.queue, w.kind, w.subject)
    ON CONFLICT (tenant_id, queue, kind, subject, digest) DO UPDATE SET
        since = CASE WHEN w.seen_at - v.seen_at <= v.retention * 2 / 5 THEN v.since ELSE w.seen_at END,
        seen_at = w.seen_at, retention = w.retention, reason = NULL, detail = NULL,
        may_change = w.may_change OR v.may_change AND queen._has_live_worker(v, w.seen_at, p_may_change => true)
    RETURNING * INTO v_seen;
    IF NOT v_seen.accepted THEN
        DELETE FROM queen.declared_versions v
        WHERE (v.tenant_id, v.queue, v.kind, v.subject) = (w.tenant_id, w.queue, w.kind, w.subject) AND v.owns IS NULL
          AND v.rank IN (SELECT o.rank FROM queen._versions_like(v_seen) o
                         ORDER BY o.seen_at DESC, o.rank DESC OFFSET c_remembered);
    END IF;
    RETURN v_seen;
END $$;

-- Whether a version that has just been seen must wait for a newer one. It waits for none that cannot be applied, and
-- for no worker with a lower role than its own.
CREATE OR REPLACE FUNCTION queen._is_superseded(v queen.declared_versions) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN v.owns IS NULL AND EXISTS (
        SELECT FROM queen._versions_like(v) o
        WHERE o.rank > v.rank AND o.accepted AND (o.owns IS NOT NULL OR o.reason IS DISTINCT FROM 'declaration_failed')
          AND queen._has_live_worker(o, v.seen_at, v.may_change));
END $$;

-- A takeover also ends the conditions of the other versions. Those that are still declared report theirs again.
CREATE OR REPLACE FUNCTION queen._make_current(v queen.declared_versions, p_owns jsonb) RETURNS void
LANGUAGE sql AS $$
    UPDATE queen.declared_versions o
    SET owns = CASE WHEN o.rank = v.rank THEN p_owns END, accepted = o.accepted OR o.rank = v.rank, reason = NULL
    WHERE (o.tenant_id, o.queue, o.kind, o.subject) = (v.tenant_id, v.queue, v.kind, v.subject)
      AND v.owns IS DISTINCT FROM p_owns AND (o.rank = v.rank OR num_nonnulls(o.owns, o.reason) > 0)
$$;

CREATE OR REPLACE FUNCTION queen._waiting_detail(v queen.declared_versions) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT format('this older version waits until the workers with newer code have stopped, or have been silent for '
                  '%s s (see `queenctl workers list`; different programs need different App names)',
                  trim_scale(extract(epoch FROM v.retention)))
$$;

CREATE OR REPLACE FUNCTION queen._set_version_condition(v queen.declared_versions, p_reason text, p_detail text)
RETURNS void
LANGUAGE sql AS $$
    UPDATE queen.declared_versions o SET reason = p_reason, detail = p_detail
    WHERE (o.tenant_id, o.queue, o.kind, o.subject, o.digest) = (v.tenant_id, v.queue, v.kind, v.subject, v.digest)
$$;

-- The conditions of the versions that are still declared: for each queue and reason, the latest. A failure or a
-- conflict outlasts its worker, which may have exited because of it.
CREATE OR REPLACE FUNCTION queen._version_conditions(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, reason text, at timestamptz, since timestamptz, detail text)
LANGUAGE sql STABLE AS $$
    SELECT q.id, c.*
    FROM queen.queues q,
         LATERAL (SELECT DISTINCT ON (v.reason) v.reason, v.seen_at, v.since, concat(' ', CASE
                             WHEN v.kind = 'schedule' THEN 'Timer ' || v.subject
                             WHEN v.subject = '' THEN 'An App without a name'
                             ELSE 'App ' || v.subject END, ': ', v.detail, '.')
                  FROM queen.declared_versions v
                  WHERE v.tenant_id = q.tenant_id AND v.queue = q.name AND v.reason IS NOT NULL
                    AND p_now - v.seen_at <= v.retention
                    AND (v.reason IN ('declaration_failed', 'declaration_conflict')
                         OR queen._has_live_worker(v, p_now, p_may_change => false))
                  ORDER BY v.reason, v.seen_at DESC) c
    WHERE q.id = ANY (p_qids)
$$;
