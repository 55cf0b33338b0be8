-- Frees the space of finished messages that lie behind an unfinished one, in queues without ordering.
--
-- Segments are deleted only from the front of a partition. A freed segment therefore keeps its row and its hashes
-- until the front reaches it. It loses its blob and is meant for no group, so claims step over it. log_freed
-- remembers the offsets, so that later steps do not read those rows again.

-- Up to p_limit segments older than p_cutoff whose messages every known group has finished.
CREATE OR REPLACE FUNCTION queen._freeable(p_pid uuid, p_cutoff timestamptz, p_limit integer)
RETURNS TABLE (base_offset bigint, end_offset bigint, bytes integer)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_part     record;
    v_last     bigint;
    v_finished int8multirange;
BEGIN
    SELECT p.log_start, p.last_offset INTO v_part FROM queen.log_partitions p
    WHERE p.id = p_pid AND EXISTS (SELECT FROM queen.log_consumers c WHERE c.partition_id = p_pid AND c.shared);
    IF NOT FOUND THEN
        RETURN;
    END IF;
    v_last := least(queen._consumed_by_all(p_pid, true),
                    queen._offset_until(p_pid, p_cutoff - interval '1 microsecond', v_part.log_start - 1,
                                        v_part.last_offset));
    SELECT queen._span(v_part.log_start, v_last) - coalesce(range_agg(r.offsets), '{}')
           - coalesce((SELECT f.offsets FROM queen.log_freed f WHERE f.partition_id = p_pid), '{}')
    INTO v_finished
    FROM queen.log_consumers c, queen._runs_between(c, 0, v_last) r WHERE c.partition_id = p_pid;
    RETURN QUERY
    SELECT g.* FROM unnest(v_finished) f,
         LATERAL (SELECT g.base_offset, g.end_offset, octet_length(g.blob) FROM queen.log_segments g
                  WHERE g.partition_id = p_pid AND g.base_offset >= lower(f) AND g.base_offset < upper(f)
                    AND g.end_offset < upper(f)
                  ORDER BY g.base_offset OFFSET 0) g
    LIMIT p_limit;
END $$;

-- Frees up to p_max_rows segments of a locked partition, within _step_bytes(). Returns their stored size.
CREATE OR REPLACE FUNCTION queen._free_finished(p_pid uuid, p_cutoff timestamptz, p_max_rows integer)
RETURNS bigint
LANGUAGE plpgsql AS $$
DECLARE
    v_part    record;
    v_bases   bigint[];
    v_offsets int8multirange;
    v_bytes   bigint;
BEGIN
    SELECT array_agg(s.base_offset), range_agg(int8range(s.base_offset, s.end_offset + 1)), sum(s.bytes)
    INTO v_bases, v_offsets, v_bytes
    FROM (SELECT f.*, sum(f.bytes) OVER (ROWS UNBOUNDED PRECEDING) - f.bytes AS before
          FROM queen._freeable(p_pid, p_cutoff, greatest(p_max_rows, 1)) f) s
    WHERE s.before < queen._step_bytes();
    IF v_bases IS NULL THEN
        RETURN 0;
    END IF;
    SELECT p.queue_id, p.log_start INTO v_part FROM queen.log_partitions p WHERE p.id = p_pid;
    IF NOT (SELECT q.has_group_segments FROM queen.queues q WHERE q.id = v_part.queue_id) THEN
        -- The queue comes before the partition in the lock order, so this must not wait.
        UPDATE queen.queues q SET has_group_segments = true
        WHERE q.id = (SELECT l.id FROM queen.queues l WHERE l.id = v_part.queue_id FOR NO KEY UPDATE SKIP LOCKED);
        IF NOT FOUND THEN
            RETURN 0;
        END IF;
    END IF;
    UPDATE queen.log_segments g SET blob = '', only_group = ''
    WHERE g.partition_id = p_pid AND g.base_offset = ANY (v_bases);
    UPDATE queen.log_partitions p SET stored_bytes = p.stored_bytes - v_bytes WHERE p.id = p_pid;
    INSERT INTO queen.log_freed AS f VALUES (p_pid, v_offsets)
    ON CONFLICT (partition_id) DO UPDATE SET offsets = f.offsets + v_offsets - queen._span(0, v_part.log_start - 1);
    RETURN v_bytes;
END $$;

-- Whether completedRetentionSeconds has work in a partition. It takes no lock. Most partitions that have none
-- wait for a consumer, which one lookup shows. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._has_finished(p_pid uuid, p_cutoff timestamptz) RETURNS TABLE (has boolean)
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN EXISTS (SELECT FROM queen.log_consumers c WHERE c.partition_id = p_pid
                               AND coalesce(c.delivered_to, c.committed) < p.log_start OFFSET 0)
                THEN false
                ELSE coalesce((SELECT g.created_at < p_cutoff AND g.end_offset <= (
                                          SELECT k.upto FROM queen._completed_to(p_pid, queen._clock()) k) IS TRUE
                               FROM queen.log_segments g
                               WHERE g.partition_id = p_pid AND g.base_offset >= p.log_start
                               ORDER BY g.base_offset LIMIT 1), true)
                     OR EXISTS (SELECT FROM queen._freeable(p_pid, p_cutoff, 1)) END
    FROM (SELECT l.log_start FROM queen.log_partitions l WHERE l.id = p_pid LIMIT 1) p
$$;
