-- Replays dead letters: appends them to queues and deletes them, atomically. dead_letters.sql has the lock order.

-- The transaction id of a replayed message. A second replay is therefore a duplicate, and it does not matter whether
-- the original id is still in the dedup window.
CREATE OR REPLACE FUNCTION queen._replay_id(p_letter uuid) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'dlq:' || p_letter::text $$;

-- Completes the segment of some locked dead letters, which are in the order of its frames. The messages keep their
-- priorities. One that returns to its own queue continues its job.
CREATE OR REPLACE FUNCTION queen._replayed_segment(INOUT p_segment queen.segment_v2, p_ids uuid[])
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_qid uuid := (queen._queue(p_segment.tenant, p_segment.queue)).id;
BEGIN
    IF coalesce(p_segment.queue, '') = '' OR coalesce(p_segment.partition, '') = '' THEN
        RAISE EXCEPTION 'QDLQ: empty queue or partition name' USING ERRCODE = '22023';
    END IF;
    -- A replay deletes its dead letter, so only a push that imitates one can have stored its id. Comparing the
    -- newest messages is enough for that, and keeps the cost flat.
    p_segment.verified := coalesce((SELECT greatest(p.last_offset - 1000, -1)
                                    FROM queen._partition_by_name(v_qid, p_segment.partition) p), -1);
    SELECT array_agg(l.frame) FILTER (WHERE (l.frame).priority > 0 OR (l.frame).job_id IS NOT NULL),
           coalesce(p_segment.encrypted, bool_or(l.encrypted))
    INTO p_segment.jobs, p_segment.encrypted
    FROM unnest(p_ids) WITH ORDINALITY AS u (id, n),
         LATERAL (SELECT l.encrypted, ROW(u.n - 1, l.priority, CASE WHEN l.queue_id = v_qid THEN queen._job_of_letter(
                             l.job_id, l.partition_id, l.consumer_group, l."offset") END,
                             queen._replay_id(l.id), l.task)::queen.job_frame_v2 AS frame
                  FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l;
END $$;

-- p_frames says which dead letter each frame of p_segments holds. The segments belong to one tenant and to distinct
-- partitions, which are created if necessary. One that does not say whether it is encrypted is like its dead letters.
-- With p_to_group, only the group that failed receives a segment, so its dead letters must share that group. A timer's
-- dead letter has no such group, and goes to all.
--
-- A segment is stored whole or not at all. Returns a row for each frame:
--
--   moved      with the new message's partition and offset
--   duplicate  with those of the existing message
--   job_exists its job's id belongs to an unfinished job
--   gone       the dead letter does not exist, or a concurrent replay locked it first and moved it
--   refused    the destination needs the encryption mode `encrypted`
--   again      another frame has kept the segment from being stored
--
-- A dead letter whose job a hook undoes stays, with the result of _compensation.
CREATE OR REPLACE FUNCTION queen.log_dlq_move_v3(
    p_frames queen.replayed_frame[], p_segments queen.segment_v2[], p_to_group boolean)
RETURNS TABLE (id uuid, result text, partition_id uuid, "offset" bigint, encrypted boolean, priority integer)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    v_tenant   uuid := (p_segments[1]).tenant;
    v_ids      uuid[] := queen._own_letters(v_tenant, ARRAY(SELECT f.id FROM unnest(p_frames) f));
    v_segments queen.segment_v2[] := '{}';  -- those whose dead letters all exist
    v_places   integer[] := '{}';           -- their positions in p_segments
    v_groups   text[] := '{}';              -- their only groups
    v_undone   uuid[];
    v_results  queen.append_result[];
    v_at       record;
BEGIN
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    PERFORM FROM queen.queues q
    WHERE q.id = ANY (ARRAY(SELECT (l.letter).queue_id FROM unnest(v_ids) AS u (id),
                                 LATERAL (SELECT l AS letter FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l))
    ORDER BY q.name FOR KEY SHARE;
    SELECT array_agg(l.id) FILTER (WHERE l.compensated IS NULL),
           array_agg(l.id) FILTER (WHERE l.compensated IS NOT NULL)
    INTO v_ids, v_undone
    FROM (SELECT l.id, l.compensated FROM queen.log_dlq l WHERE l.id = ANY (v_ids) ORDER BY l.id FOR UPDATE) l;
    FOR v_at IN SELECT f.segment, array_agg(f.id ORDER BY f.frame) AS ids FROM unnest(p_frames) f
                GROUP BY 1 HAVING bool_and(f.id IN (SELECT unnest(v_ids))) ORDER BY 1
    LOOP
        v_segments := array_append(v_segments, queen._replayed_segment(p_segments[v_at.segment], v_at.ids));
        v_places := array_append(v_places, v_at.segment);
        v_groups := array_append(v_groups, (SELECT l.consumer_group FROM queen.log_dlq l
                                            WHERE l.id = v_at.ids[1] AND p_to_group AND l."offset" >= 0));
    END LOOP;
    FOR v_at IN SELECT DISTINCT s.queue FROM unnest(v_segments) WITH ORDINALITY s
                WHERE v_groups[s.ordinality] IS NOT NULL ORDER BY 1
    LOOP
        PERFORM queen._provision_queues(ARRAY[v_tenant], ARRAY[v_at.queue]);
        PERFORM queen._allow_group_segments(v_tenant, v_at.queue);
    END LOOP;
    v_results := queen.log_append_v3(v_segments, true, NULL);
    PERFORM queen._restrict_to_group(r, v_groups[r.n]) FROM unnest(v_results) r
    WHERE r.status = 'queued' AND v_groups[r.n] IS NOT NULL;
    PERFORM queen._drop_notices(ARRAY(SELECT f.id FROM unnest(p_frames) f
                                      WHERE (v_results[array_position(v_places, f.segment)]).status = 'queued'));
    RETURN QUERY
    WITH outcomes AS (
        SELECT f.id, r.status, r.partition_id, r.encrypted,
               CASE WHEN r.status = 'queued' THEN r.base_offset + f.frame
                    ELSE r.offsets[array_position(r.frames, f.frame)] END AS pos
        FROM unnest(p_frames) f, LATERAL (SELECT (v_results[array_position(v_places, f.segment)]).*) r),
    deleted AS (
        DELETE FROM queen.log_dlq l WHERE l.id = ANY (ARRAY(SELECT o.id FROM outcomes o WHERE o.status = 'queued')))
    SELECT o.id, CASE WHEN o.status = 'queued' THEN 'moved' WHEN o.status = 'form' THEN 'refused'
                      WHEN o.pos >= 0 THEN 'duplicate' WHEN o.pos < 0 THEN 'job_exists'
                      WHEN o.id = ANY (v_undone) THEN queen._compensation(o.id)
                      WHEN o.id IN (SELECT unnest(v_ids)) THEN 'again' ELSE 'gone' END,
           CASE WHEN o.pos >= 0 THEN o.partition_id END, o.pos, o.encrypted,
           coalesce((SELECT l.priority FROM queen.log_dlq l WHERE l.id = o.id), 0)
    FROM outcomes o;
END $$;
