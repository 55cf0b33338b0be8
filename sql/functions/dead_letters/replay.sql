-- Replays dead letters: appends them to queues and deletes them, atomically. dead_letters.sql has the lock order.

-- The transaction id of a replayed message. A second replay is therefore a duplicate, and it does not matter whether
-- the original id is still in the dedup window.
CREATE OR REPLACE FUNCTION queen._replay_id(p_letter uuid) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT 'dlq:' || p_letter::text $$;

-- Completes the segment of some locked dead letters, which are in the order of its frames. The messages keep their
-- priorities. One that returns to queue mode of its own queue continues its job. p_group is their only group, if any.
CREATE OR REPLACE FUNCTION queen._replayed_segment(INOUT p_segment queen.segment_v2, p_ids uuid[], p_group text)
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
         LATERAL (SELECT l.encrypted, ROW(u.n - 1, l.priority,
                             CASE WHEN l.queue_id = v_qid AND coalesce(p_group = queen._queue_mode(), true)
                                  THEN l.job_id END,
                             queen._replay_id(l.id), l.task)::queen.job_frame_v2 AS frame
                  FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l;
END $$;

-- The only group that receives a dead letter; null if all do. A timer's dead letter has no group of its own.
CREATE OR REPLACE FUNCTION queen._recipient(l queen.log_dlq, p_to_group boolean, p_group text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(p_group, CASE WHEN p_to_group AND l."offset" >= 0 THEN l.consumer_group END)
$$;

-- Whether a message that is stored for one group can reach it. Other groups skip it, and retention then removes it.
-- Another queue that nobody has read yet, or that is missing, may get its consumer afterwards; with
-- p_may_follow, that counts.
CREATE OR REPLACE FUNCTION queen._can_receive(q queen.queues, p_group text, p_may_follow boolean) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN queen._group_uses(q.id, p_group)
           OR EXISTS (SELECT FROM queen.consumer_groups_metadata m
                      WHERE m.tenant_id = q.tenant_id AND m.consumer_group = p_group AND m.queue_id IS NULL
                        AND m.namespace IN ('', q.namespace) AND m.task IN ('', q.task))
           OR p_may_follow AND NOT EXISTS (SELECT FROM queen._consuming_groups(q.id));
END $$;

-- The job that a dead letter would run again. A job that dies again after a seek may have several, and the
-- others stay at its old message when one is replayed.
CREATE OR REPLACE FUNCTION queen._job_behind(l queen.log_dlq) RETURNS queen.jobs
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((SELECT j FROM queen._job_at(l.partition_id, l."offset") j),
                    (SELECT j FROM queen.jobs j
                     WHERE j.queue_id = l.queue_id AND j.job_id = l.job_id COLLATE "C"
                       AND j.created_at <= l.failed_at));
END $$;

-- The locked dead letters that must stay, as {id: {result, parent}}. The arguments are those of log_dlq_move_v5.
CREATE OR REPLACE FUNCTION queen._kept_letters(
    p_frames queen.replayed_frame[], p_segments queen.segment_v2[], p_to_group boolean, p_group text)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (
        WITH letters AS MATERIALIZED (
            SELECT f.id, (p_segments[f.segment]).queue, l.*,
                   -- A named group runs its own copy of the message, and not the job.
                   queen._queue_mode() IN (l.consumer_group, coalesce(l.recipient, queen._queue_mode())) AS runs_job
            FROM unnest(p_frames) f, LATERAL (
                SELECT l.queue_id, l.consumer_group, l.compensated, queen._job_behind(l) AS job,
                       queen._recipient(l, p_to_group, p_group) AS recipient
                FROM queen.log_dlq l WHERE l.id = f.id OFFSET 0) l),
        absent AS MATERIALIZED (
            SELECT d.* FROM (SELECT DISTINCT l.queue, l.queue_id, l.recipient FROM letters l
                             WHERE l.recipient IS NOT NULL OFFSET 0) d,
                            LATERAL (SELECT queen._queue((p_segments[1]).tenant, d.queue) AS q OFFSET 0) k
            WHERE NOT queen._can_receive(k.q, d.recipient, p_group IS NULL AND (k.q).id IS DISTINCT FROM d.queue_id))
        SELECT coalesce(jsonb_object_agg(l.id, jsonb_build_object('result', o.result, 'parent', CASE
                            WHEN o.result = 'given_up' THEN queen._given_up_by(l.job) END)), '{}')
        FROM letters l, LATERAL (SELECT coalesce(
            CASE WHEN l.runs_job AND ((l.job).undone OR (l.job).parent_run IS NOT NULL)
                 THEN queen._replay_obstacle(l.job) END,
            CASE WHEN l.compensated THEN queen._compensation(l.id) END,
            -- A job that a seek has revived keeps its dead letter, and can then be cancelled like any other.
            CASE WHEN (l.job).outcome = 'cancelled' AND l.consumer_group = queen._queue_mode()
                      OR l.runs_job AND queen._stays_dead((l.job).outcome, (l.job).stays_dead, (l.job).parent_run)
                 THEN 'cancelled' END,
            (SELECT 'no_group' FROM absent a
             WHERE (a.queue, a.queue_id, a.recipient) = (l.queue, l.queue_id, l.recipient))) AS result OFFSET 0) o
        WHERE o.result IS NOT NULL);
END $$;

-- Marks the first messages of untracked jobs whose dead letters have returned to their locked partition. As for a
-- tracked job, only the new message then counts, and a seek runs the job once.
CREATE OR REPLACE FUNCTION queen._leave_dead_messages(p_pid uuid, p_letters uuid[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_offsets bigint[] := ARRAY(
        SELECT DISTINCT l."offset"
        FROM unnest(p_letters) AS u (id), LATERAL (SELECT * FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l
        WHERE l.partition_id = p_pid AND l."offset" >= 0 AND l.job_id IS NULL AND l.consumer_group = queen._queue_mode()
          AND (SELECT q.ack_mode FROM queen.queues q WHERE q.id = l.queue_id) = 'individual' ORDER BY 1);
    v_last    bigint := v_offsets[cardinality(v_offsets)];
BEGIN
    IF v_last IS NOT NULL THEN
        PERFORM queen._record_withdrawn(p_pid, v_offsets, true);
        -- Counts, claims and retention look for such marks only up to this offset.
        UPDATE queen.log_partitions p SET jobs_to = v_last WHERE p.id = p_pid AND coalesce(p.jobs_to, -1) < v_last;
    END IF;
END $$;

-- p_frames says which dead letter each frame of p_segments holds. The segments belong to one tenant and to distinct
-- partitions, which are created if necessary. One that does not say whether it is encrypted is like its dead letters.
-- With p_to_group, only the group that failed receives a segment, so its dead letters must share that group. With
-- p_group, only that group does.
--
-- A segment is stored whole or not at all. Returns a row for each frame:
--
--   moved      with the new message's partition and offset
--   duplicate  with those of the existing message
--   job_exists its job's id belongs to an unfinished job
--   gone       the dead letter does not exist, or a concurrent replay locked it first and moved it
--   refused    the destination needs the encryption mode `encrypted`
--   again      another frame has kept the segment from being stored
--   no_group   the group that would receive it does not read the destination
--   cancelled  its job has been cancelled
--
-- A dead letter whose job must not run again stays, with the result of _replay_obstacle and the job's parent. One that
-- has moved to a single named group without a consumer has that group in unserved_group.
CREATE OR REPLACE FUNCTION queen.log_dlq_move_v5(
    p_frames queen.replayed_frame[], p_segments queen.segment_v2[], p_to_group boolean, p_group text)
RETURNS TABLE (id uuid, result text, partition_id uuid, "offset" bigint, encrypted boolean, priority integer,
               parent_queue text, parent_id text, unserved_group text)
LANGUAGE plpgsql SET enable_seqscan = off AS $$
#variable_conflict use_column
DECLARE
    v_tenant   uuid := (p_segments[1]).tenant;
    v_ids      uuid[] := queen._own_letters(v_tenant, ARRAY(SELECT f.id FROM unnest(p_frames) f));
    v_segments queen.segment_v2[] := '{}';  -- those whose dead letters all exist
    v_places   integer[] := '{}';           -- their positions in p_segments
    v_groups   text[] := '{}';              -- their only groups
    v_unserved text[] := '{}';              -- by their positions in p_segments
    v_kept     jsonb;
    v_results  queen.append_result[];
    v_at       record;
    v_place    integer;
BEGIN
    PERFORM set_config('lock_timeout', queen._push_lock_timeout(), true);
    PERFORM FROM queen.queues q
    WHERE q.id = ANY (ARRAY(SELECT (l.letter).queue_id FROM unnest(v_ids) AS u (id),
                                 LATERAL (SELECT l AS letter FROM queen.log_dlq l WHERE l.id = u.id OFFSET 0) l))
    ORDER BY q.name FOR KEY SHARE;
    v_ids := ARRAY(SELECT l.id FROM queen.log_dlq l WHERE l.id = ANY (v_ids) ORDER BY l.id FOR UPDATE);
    v_kept := queen._kept_letters(ARRAY(SELECT f FROM unnest(p_frames) f WHERE f.id IN (SELECT unnest(v_ids))),
                                  p_segments, p_to_group, p_group);
    FOR v_at IN SELECT f.segment, array_agg(f.id ORDER BY f.frame) AS ids FROM unnest(p_frames) f
                GROUP BY 1 HAVING bool_and(f.id IN (SELECT unnest(v_ids)) AND NOT v_kept ? f.id::text) ORDER BY 1
    LOOP
        v_groups := array_append(v_groups, (SELECT queen._recipient(l, p_to_group, p_group) FROM queen.log_dlq l
                                            WHERE l.id = v_at.ids[1]));
        v_segments := array_append(v_segments, queen._replayed_segment(p_segments[v_at.segment], v_at.ids,
                                                                       v_groups[cardinality(v_groups)]));
        v_places := array_append(v_places, v_at.segment);
    END LOOP;
    FOR v_at IN SELECT s.queue, v_groups[s.ordinality] AS only_group, array_agg(v_places[s.ordinality]) AS places
                FROM unnest(v_segments) WITH ORDINALITY s WHERE v_groups[s.ordinality] IS NOT NULL
                GROUP BY 1, 2 ORDER BY 1, 2
    LOOP
        PERFORM queen._provision_queues(ARRAY[v_tenant], ARRAY[v_at.queue]);
        PERFORM queen._allow_group_segments(v_tenant, v_at.queue);
        CONTINUE WHEN v_at.only_group = queen._queue_mode()
                      OR queen._has_consumer(queen._queue(v_tenant, v_at.queue), v_at.only_group, queen._clock());
        FOREACH v_place IN ARRAY v_at.places LOOP
            v_unserved[v_place] := v_at.only_group;
        END LOOP;
    END LOOP;
    v_results := queen.log_append_v3(v_segments, true, NULL);
    PERFORM queen._restrict_to_group(r, v_groups[r.n]) FROM unnest(v_results) r
    WHERE r.status = 'queued' AND v_groups[r.n] IS NOT NULL;
    PERFORM queen._leave_dead_messages(r.partition_id,
                                       ARRAY(SELECT f.id FROM unnest(p_frames) f WHERE f.segment = v_places[r.n]))
    FROM unnest(v_results) r WHERE r.status = 'queued' AND coalesce(v_groups[r.n] = queen._queue_mode(), true);
    PERFORM queen._drop_notices(ARRAY(SELECT f.id FROM unnest(p_frames) f
                                      WHERE (v_results[array_position(v_places, f.segment)]).status = 'queued'));
    RETURN QUERY
    WITH outcomes AS (
        SELECT f.id, f.segment, r.status, r.partition_id, r.encrypted,
               CASE WHEN r.status = 'queued' THEN r.base_offset + f.frame
                    ELSE r.offsets[array_position(r.frames, f.frame)] END AS pos
        FROM unnest(p_frames) f, LATERAL (SELECT (v_results[array_position(v_places, f.segment)]).*) r),
    deleted AS (
        DELETE FROM queen.log_dlq l WHERE l.id = ANY (ARRAY(SELECT o.id FROM outcomes o WHERE o.status = 'queued')))
    SELECT o.id, CASE WHEN o.status = 'queued' THEN 'moved' WHEN o.status = 'form' THEN 'refused'
                      WHEN o.pos >= 0 THEN 'duplicate' WHEN o.pos < 0 THEN 'job_exists'
                      WHEN v_kept ? o.id::text THEN v_kept -> o.id::text ->> 'result'
                      WHEN o.id IN (SELECT unnest(v_ids)) THEN 'again' ELSE 'gone' END,
           CASE WHEN o.pos >= 0 THEN o.partition_id END, o.pos, o.encrypted,
           coalesce((SELECT l.priority FROM queen.log_dlq l WHERE l.id = o.id), 0),
           v_kept -> o.id::text -> 'parent' ->> 'queue', v_kept -> o.id::text -> 'parent' ->> 'jobId',
           CASE WHEN o.status = 'queued' THEN v_unserved[o.segment] END
    FROM outcomes o;
END $$;
