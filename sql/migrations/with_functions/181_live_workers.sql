-- The workers that are running during the upgrade are live, so that no older version takes over.
INSERT INTO queen.declaring_workers (tenant_id, queue, kind, subject, worker, digest, may_change, retention, seen_at)
SELECT v.tenant_id, v.queue, v.kind, v.subject, '00000000-0000-0000-0000-000000000000', v.digest, true, v.retention,
       v.seen_at
FROM queen.declared_versions v WHERE v.accepted;
