-- Reads the records of messages that were purged or removed before any group received them. functions/push/freed_ids.sql
-- writes those.

-- Whether the message at an offset was recorded by p_when. A cancelled job keeps its id, and so does not count.
CREATE OR REPLACE FUNCTION queen._was_unreceived(p_pid uuid, p_offset bigint, p_when timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.log_unreceived r
                   WHERE r.partition_id = p_pid AND r.removed_at <= p_when AND r.offsets @> p_offset)
           AND NOT EXISTS (SELECT FROM queen._job_at(p_pid, p_offset) j WHERE j.outcome = 'cancelled');
END $$;

-- Whether a new delayed job may take the id of an earlier one that has been appended with p_hash. It may, if the last
-- message with that hash was recorded.
CREATE OR REPLACE FUNCTION queen._frees_timer_key(p_tenant uuid, p_op queen.timer_operation_v2, p_hash bytea)
RETURNS boolean
LANGUAGE plpgsql AS $$
BEGIN
    RETURN p_hash IS NOT NULL AND p_op.task IS NOT NULL AND EXISTS (
        SELECT FROM queen._find_partition(p_tenant, p_op.queue COLLATE "default", p_op.partition) p,
            LATERAL (SELECT min(lower(r.offsets)) AS first FROM queen.log_unreceived r WHERE r.partition_id = p.id) r,
            LATERAL (SELECT max(h.pos) AS pos
                     FROM queen._find_hashes(p.id, p_hash, queen._span(r.first, p.last_offset), '-infinity') h
                     WHERE r.first IS NOT NULL) h
        WHERE queen._was_unreceived(p.id, h.pos, queen._clock()));
END $$;
