-- Decides which version of a declaration counts while workers with different code run.
--
-- A subject is one application's options for a queue, or one schedule. Its versions are ranked by their first
-- appearance, and at most one is current. Workers repeat their version five times in each retention period.
--
-- Locks: the caller holds the queue's creation key for options, and the tenant's schedules key for a schedule.

-- All versions with the same subject as v. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._versions_like(v queen.declared_versions) RETURNS SETOF queen.declared_versions
LANGUAGE sql STABLE AS $$
    SELECT * FROM queen.declared_versions o
    WHERE (o.tenant_id, o.queue, o.kind, o.subject) = (v.tenant_id, v.queue, v.kind, v.subject)
$$;

-- Records that a worker declares a version now, and clears that version's condition.
CREATE OR REPLACE FUNCTION queen._see_version(
    p_tenant uuid, p_queue text, p_kind text, p_subject text, p_digest text, p_retention_ms bigint)
RETURNS queen.declared_versions
LANGUAGE plpgsql AS $$
DECLARE
    c_remembered CONSTANT integer := 50;  -- versions of a subject; a guess
    v_now  timestamptz := queen._clock();
    v_seen queen.declared_versions;
BEGIN
    INSERT INTO queen.declared_versions AS v
    SELECT p_tenant, p_queue, p_kind, p_subject, p_digest, coalesce(max(o.rank), 0) + 1,
           p_retention_ms * interval '1 ms', v_now, v_now
    FROM queen.declared_versions o
    WHERE (o.tenant_id, o.queue, o.kind, o.subject) = (p_tenant, p_queue, p_kind, p_subject)
    ON CONFLICT (tenant_id, queue, kind, subject, digest) DO UPDATE SET
        since = CASE WHEN v_now - v.seen_at <= v.retention * 2 / 5 THEN v.since ELSE v_now END,
        seen_at = v_now, retention = excluded.retention, reason = NULL, detail = NULL
    RETURNING * INTO v_seen;
    IF NOT v_seen.accepted THEN
        DELETE FROM queen.declared_versions v
        WHERE (v.tenant_id, v.queue, v.kind, v.subject) = (p_tenant, p_queue, p_kind, p_subject) AND v.owns IS NULL
          AND v.rank IN (SELECT o.rank FROM queen._versions_like(v_seen) o
                         ORDER BY o.seen_at DESC, o.rank DESC OFFSET c_remembered);
    END IF;
    RETURN v_seen;
END $$;

-- Whether v has been declared without a gap for a whole retention period in which p_other was silent. Silence alone
-- is not enough, because an outage silences all versions.
CREATE OR REPLACE FUNCTION queen._outlives(v queen.declared_versions, p_other queen.declared_versions) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT v.seen_at - greatest(v.since, p_other.seen_at) >= greatest(v.retention, p_other.retention)
$$;

-- Whether a version that has just been seen is current, or may become so.
CREATE OR REPLACE FUNCTION queen._may_be_current(v queen.declared_versions) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_current bigint := (SELECT o.rank FROM queen._versions_like(v) o WHERE o.owns IS NOT NULL);
BEGIN
    -- A subject without a current version is new, or newer code has removed it.
    RETURN coalesce(v.rank >= v_current, NOT v.accepted)
           OR v.seen_at - v.since >= v.retention AND NOT EXISTS (
               SELECT FROM queen._versions_like(v) o
               WHERE o.accepted AND o.rank > v.rank AND NOT queen._outlives(v, o));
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
    SELECT format('this older version waits until it has been the newest running one for %s s',
                  trim_scale(extract(epoch FROM v.retention)))
$$;

CREATE OR REPLACE FUNCTION queen._set_version_condition(v queen.declared_versions, p_reason text, p_detail text)
RETURNS void
LANGUAGE sql AS $$
    UPDATE queen.declared_versions o SET reason = p_reason, detail = p_detail
    WHERE (o.tenant_id, o.queue, o.kind, o.subject, o.digest) = (v.tenant_id, v.queue, v.kind, v.subject, v.digest)
$$;

-- The conditions of the versions that are still declared: for each queue and reason, the latest.
CREATE OR REPLACE FUNCTION queen._declaration_conditions(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, reason text, at timestamptz, detail text)
LANGUAGE sql STABLE AS $$
    SELECT q.id, c.*
    FROM queen.queues q,
         LATERAL (SELECT DISTINCT ON (v.reason) v.reason, v.seen_at, concat(' ', CASE
                             WHEN v.kind = 'schedule' THEN 'Timer ' || v.subject
                             WHEN v.subject = '' THEN 'An App without a name'
                             ELSE 'App ' || v.subject END, ': ', v.detail, '.')
                  FROM queen.declared_versions v
                  WHERE v.tenant_id = q.tenant_id AND v.queue = q.name AND v.reason IS NOT NULL
                    AND p_now - v.seen_at <= v.retention
                  ORDER BY v.reason, v.seen_at DESC) c
    WHERE q.id = ANY (p_qids)
$$;
