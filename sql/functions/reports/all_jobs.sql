-- Lists the tracked and the untracked jobs of a queue together, with their payloads.
--
-- An untracked job has no row of its own: it is a message of queue mode, a timer or a dead letter. Each
-- of these sources, and the list of tracked jobs, returns a bounded number of rows before a position, in descending
-- order of (at, key). A source that has more marks its last row as `cut`, and the page ends at the first such row.
-- A row whose `job` is null only holds a position.

-- The key of a tracked job is its id. These keys sort below all ids, so that one cursor serves both kinds.
CREATE OR REPLACE FUNCTION queen._untracked_key(p_source text, p_name text) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT chr(1) || p_source || ' ' || p_name $$;

CREATE OR REPLACE FUNCTION queen._untracked_message_key(p_pid uuid, p_offset bigint) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._untracked_key(p_pid::text, lpad(p_offset::text, 19, '0')) $$;

-- A debounced call has a row in `jobs` without being tracked.
CREATE OR REPLACE FUNCTION queen._is_untracked(p_pid uuid, p_offset bigint) RETURNS boolean
LANGUAGE sql STABLE AS $$
    SELECT NOT EXISTS (SELECT FROM queen._job_at(p_pid, p_offset) j
                       WHERE queen._shown_job_id(j.job_id) IS NOT NULL OR j.outcome = 'cancelled')
$$;

-- The offsets of a partition that precede a position and may have the state. Only with p_finished, they include those
-- that queue mode has finished.
CREATE OR REPLACE FUNCTION queen._offsets_to_list(
    p queen.log_partitions, c queen.log_consumers, p_state text, p_at timestamptz, p_key text, p_now timestamptz,
    p_finished boolean)
RETURNS int8multirange
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_last    bigint := p.last_offset;
    v_offsets int8multirange := '{}';
    v_ended   boolean := p_finished AND p_state IN ('finished', 'removed');
BEGIN
    p_state := CASE WHEN v_ended THEN NULL ELSE p_state END;
    IF starts_with(p_key, queen._untracked_key(p.id::text, '')) AND p_key ~ ' 0\d{18}$' THEN
        v_last := least(v_last, right(p_key, 19)::bigint - 1);
    ELSIF p.newest_at >= p_at THEN
        IF queen._untracked_message_key(p.id, 0) >= p_key COLLATE "C" THEN
            p_at := p_at - interval '1 us';
        END IF;
        v_last := queen._offset_until(p.id, p_at, p.log_start - 1, v_last);
    END IF;
    IF c.unfinished IS NOT NULL THEN
        SELECT coalesce(range_agg(r.offsets), '{}') INTO v_offsets FROM queen._runs_between(c, 0, v_last) r
        WHERE queen._selects_state(p_state, queen._delivery_state(queen._run_is_leased(r, p_now), r.attempts));
    END IF;
    -- These have no run: they are new, or in a cumulative batch.
    v_offsets := v_offsets + queen._span(
        coalesce(c.delivered_to, c.committed, -1) + 1,
        CASE WHEN queen._selects_state(p_state, 'waiting') THEN v_last
             ELSE coalesce(c.batch_end, c.attempt_offset) END);
    IF p_finished AND p_state IS NULL THEN
        v_offsets := queen._span(0, v_last) - CASE WHEN v_ended THEN v_offsets ELSE '{}' END;
    END IF;
    RETURN v_offsets * queen._span(p.log_start, v_last)
           - coalesce((SELECT f.offsets FROM queen.log_freed f WHERE f.partition_id = p.id), '{}');
END $$;

-- The partition with the n-th newest message contributes p_most / n of its messages. The work thus stays near p_most,
-- whether the newest messages are in one partition or in many.
CREATE OR REPLACE FUNCTION queen._untracked_messages(
    p_qid uuid, p_state text, p_at timestamptz, p_key text, p_most integer, p_finished boolean)
RETURNS TABLE (at timestamptz, key text, cut boolean, job jsonb)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_now timestamptz := queen._clock();
BEGIN
    RETURN QUERY
    WITH wanted AS MATERIALIZED (
        SELECT p.id, c.whole, queen._offsets_to_list(p, c.whole, p_state, p_at, p_key, v_now, p_finished) AS offsets
        FROM queen._partitions_of(p_qid, NULL) p LEFT JOIN queen._cursor(p.id, queen._queue_mode()) c ON true
        WHERE p.last_offset >= greatest(p.log_start, CASE WHEN NOT p_finished THEN c.committed + 1 END)),
    ranked AS (
        SELECT u.*, row_number() OVER (ORDER BY s.created_at DESC, u.id DESC) AS n
        FROM wanted u, queen._hash_row(u.id, upper(u.offsets) - 1) s
        ORDER BY n LIMIT p_most),
    newest AS (
        SELECT r.id, r.whole, o.pos, s.created_at, s.only_group,
               o.pos = min(o.pos) OVER (PARTITION BY r.id) AND o.pos > lower(r.offsets) AS has_more,
               row_number() OVER (ORDER BY s.created_at DESC, r.id DESC, o.pos DESC) AS n
        FROM ranked r,
             LATERAL (SELECT generate_series(upper(g.span) - 1, lower(g.span), -1) AS pos
                      FROM (SELECT span FROM unnest(r.offsets) span ORDER BY span DESC) g LIMIT p_most / r.n) o,
             LATERAL (SELECT s.created_at, s.only_group FROM queen.log_segments s
                      WHERE s.partition_id = r.id AND s.base_offset <= o.pos ORDER BY s.base_offset DESC LIMIT 1) s
        ORDER BY n LIMIT p_most)
    SELECT m.created_at, queen._untracked_message_key(m.id, m.pos), m.has_more OR m.n = p_most,
           CASE WHEN coalesce(m.only_group = queen._queue_mode(), true) AND queen._is_untracked(m.id, m.pos)
                THEN (SELECT j FROM queen._untracked_message_json(m.id, m.whole, m.pos, v_now) j
                      WHERE queen._selects_state(p_state, j ->> 'state')) END
    FROM newest m;
END $$;

CREATE OR REPLACE FUNCTION queen._untracked_timers(q queen.queues, p_at timestamptz, p_key text, p_most integer)
RETURNS TABLE (at timestamptz, key text, cut boolean, job jsonb)
LANGUAGE sql STABLE AS $$
    SELECT t.created_at, t.key, row_number() OVER (ORDER BY t.created_at DESC, t.key DESC) = p_most,
           (SELECT queen._untracked_timer_json(r) FROM queen.log_timers r WHERE r.ctid = t.tid)
    FROM (SELECT t.created_at, k.key, t.ctid AS tid
          FROM queen.log_timers t, LATERAL (SELECT queen._untracked_key('timer', t.timer_key) COLLATE "C" AS key) k
          WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.recurrence IS NULL
            AND queen._shown_job_id(t.job_id) IS NULL AND (t.created_at, k.key) < (p_at, p_key COLLATE "C")
          ORDER BY t.created_at DESC, k.key DESC LIMIT p_most) t
$$;

-- Their place in the list is the time of their failure, because an index has that order. The dead letters of tracked
-- jobs are passed over with one lookup each, up to a hundred times p_most.
CREATE OR REPLACE FUNCTION queen._untracked_dead_letters(p_qid uuid, p_at timestamptz, p_key text, p_most integer)
RETURNS TABLE (at timestamptz, key text, cut boolean, job jsonb)
LANGUAGE sql STABLE AS $$
    SELECT l.failed_at, queen._untracked_key('dead', l.id::text),
           l.n = 100 * p_most OR row_number() OVER (ORDER BY l.failed_at DESC, l.id DESC) = p_most,
           (SELECT queen._untracked_dead_letter_json(r) FROM queen.log_dlq r
            WHERE r.ctid = l.tid AND r.consumer_group = queen._queue_mode()
              AND queen._is_untracked(r.partition_id, r."offset"))
    FROM (SELECT * FROM (
              SELECT l.ctid AS tid, l.failed_at, l.id, l.partition_id, l."offset", l.job_id,
                     row_number() OVER (ORDER BY l.failed_at DESC, l.id DESC ROWS UNBOUNDED PRECEDING) AS n
              FROM queen.log_dlq l
              WHERE l.queue_id = p_qid AND l.failed_at <= p_at
                AND (l.failed_at < p_at OR queen._untracked_key('dead', l.id::text) < p_key COLLATE "C")
              ORDER BY l.failed_at DESC, l.id DESC LIMIT 100 * p_most) l
          WHERE l.n = 100 * p_most OR queen._shown_job_id(l.job_id) IS NULL
             OR (SELECT queen._shown_job_id(j.job_id) FROM queen._job_at(l.partition_id, l."offset") j) IS NULL
          ORDER BY l.failed_at DESC, l.id DESC LIMIT p_most) l
$$;

CREATE OR REPLACE FUNCTION queen._tracked_jobs(q queen.queues, s queen.selection_v2, p_after text, p_most integer)
RETURNS TABLE (at timestamptz, key text, cut boolean, job jsonb)
LANGUAGE sql STABLE AS $$
    WITH page AS MATERIALIZED (SELECT queen.list_jobs_v2(q.tenant_id, q.name, s, p_after, p_most, false) AS body)
    SELECT (SELECT j.created_at FROM queen.jobs j WHERE j.queue_id = q.id AND j.job_id = e ->> 'jobId'),
           e ->> 'jobId', false, e
    FROM page, jsonb_array_elements(page.body -> 'jobs') e
    UNION ALL
    SELECT k[1]::timestamptz, k[2], true, NULL
    FROM page, queen._page_keys(page.body ->> 'next', 'timestamptz', 'text') k WHERE k IS NOT NULL
$$;

-- The payload of a listed job, if its timer, its dead letter or its own row has it. Otherwise it is in a segment,
-- or gone.
CREATE OR REPLACE FUNCTION queen._payload_in_row(q queen.queues, p_job jsonb)
RETURNS TABLE (payload bytea, encrypted boolean, compressed boolean)
LANGUAGE sql STABLE AS $$
    SELECT t.payload, t.encrypted, t.payload_zstd FROM queen.log_timers t
    WHERE p_job ->> 'state' = 'scheduled' AND t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C"
      AND t.timer_key = p_job ->> 'timerKey'
    UNION ALL
    SELECT l.payload, l.encrypted, false FROM queen.log_dlq l
    WHERE p_job ->> 'state' = 'dead' AND l.partition_id = (p_job ->> 'partitionId')::uuid
      AND l."offset" = (p_job ->> 'offset')::bigint AND l.consumer_group = queen._queue_mode()
    UNION ALL
    SELECT j.payload, j.payload_encrypted, j.payload_zstd FROM queen.jobs j
    WHERE p_job ->> 'state' = 'cancelled' AND p_job ->> 'timerKey' IS NOT NULL
      AND j.queue_id = q.id AND j.job_id = (p_job ->> 'jobId') COLLATE "C"
    LIMIT 1
$$;

-- A row for each job of a page, where `next` is the cursor after that job, and a last row without a job, which has
-- the page's cursor. There is no row for an unknown queue. Of the selection, only `state` and `task` count.
--
-- `stored` is the job's payload. If `frame` is set, the payload is instead that message of a segment. The page's
-- segments are numbered from 0, and `stored` has each one where it is first used.
--
-- Only the caller can read the task of an untracked message. It must then filter by task, and apply the limit.
CREATE OR REPLACE FUNCTION queen.list_all_jobs_v1(
    p_tenant uuid, p_queue text, s queen.selection_v2, p_after text, p_limit integer, p_finished boolean DEFAULT false)
RETURNS TABLE (next text, job jsonb, task text, stored bytea, encrypted boolean, compressed boolean, segment integer,
               frame integer)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    c_examined CONSTANT integer := 1000;     -- rows of each source; the largest page
    c_bytes    CONSTANT integer := 8 << 20;  -- as for a page of messages
    v_queue    queen.queues := queen._queue(p_tenant, p_queue);
    v_keys     text[] := queen._page_keys(p_after, 'timestamptz', 'text');
    v_at       timestamptz := coalesce(v_keys[1]::timestamptz, 'infinity');
    v_key      text := coalesce(v_keys[2], '');
    v_bytes    bigint := 0;
    v_segments text[] := '{}';
    v_segment  record;
    v_row      record;
BEGIN
    IF v_queue.id IS NULL THEN
        RETURN;
    END IF;
    FOR v_row IN
        SELECT * FROM (
            SELECT * FROM queen._tracked_jobs(v_queue, s, p_after, p_limit)
            UNION ALL
            SELECT * FROM queen._untracked_messages(v_queue.id, s.state, v_at, v_key, c_examined, p_finished)
            WHERE coalesce(s.state IN ('waiting', 'running', 'retrying'), true)
               OR p_finished AND s.state IN ('finished', 'removed')
            UNION ALL
            SELECT * FROM queen._untracked_timers(v_queue, v_at, v_key, c_examined)
            WHERE queen._selects_state(s.state, 'scheduled')
            UNION ALL
            SELECT * FROM queen._untracked_dead_letters(v_queue.id, v_at, v_key, c_examined)
            WHERE queen._selects_state(s.state, 'dead')) r
        ORDER BY r.at DESC, r.key COLLATE "C" DESC, r.cut
    LOOP
        next := queen._page_cursor(queen._iso(v_row.at), v_row.key);
        task := v_row.job ->> 'taskName';
        job := jsonb_build_object('queue', p_queue, 'jobId', NULL) || (v_row.job - 'taskName');
        IF job IS NOT NULL AND (task IS NULL OR queen._selects_name(s.task, task)) THEN
            SELECT * INTO stored, encrypted, compressed FROM queen._payload_in_row(v_queue, job);
            SELECT (job ->> 'partitionId') || g.base_offset AS name, g.base_offset, g.blob INTO v_segment
            FROM queen.log_segment_at_v1((job ->> 'partitionId')::uuid, (job ->> 'offset')::bigint) g
            WHERE stored IS NULL;
            IF FOUND AND v_segment.name <> ALL (v_segments) THEN
                v_segments := v_segments || v_segment.name;
                stored := v_segment.blob;
            END IF;
            segment := array_position(v_segments, v_segment.name) - 1;
            frame := (job ->> 'offset')::bigint - v_segment.base_offset;
            RETURN NEXT;
            v_bytes := v_bytes + coalesce(octet_length(stored), 0);
            p_limit := p_limit - (task IS NOT NULL OR s.task IS NULL)::integer;
        END IF;
        EXIT WHEN v_row.cut OR p_limit = 0 OR v_bytes >= c_bytes;
        next := NULL;
    END LOOP;
    job := NULL;
    stored := NULL;
    RETURN NEXT;
END $$;

-- {count, atLeast, states} for the list with finished jobs; null for an unknown queue.
CREATE OR REPLACE FUNCTION queen.count_all_jobs_v1(p_tenant uuid, p_queue text) RETURNS jsonb
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_queue  queen.queues := queen._queue(p_tenant, p_queue);
    v_now    timestamptz := queen._clock();
    v_states jsonb := queen.job_counts_v1(p_tenant, p_queue) - '{queue,ready,limited}'::text[];
BEGIN
    SELECT v_states || jsonb_build_object(
               'waiting', (v_states -> 'waiting')::bigint - (v_states -> 'retrying')::bigint,
               'finished', coalesce(sum(queen._size(f.offsets) - o.known), 0),
               -- A tracked job outlasts its dead letter.
               'dead', (v_states -> 'dead')::bigint + (
                   SELECT count(*) FROM queen.jobs j
                   WHERE j.queue_id = v_queue.id AND j.outcome = 'dead' AND CASE
                       WHEN NOT EXISTS (SELECT FROM queen._dead_letters_at(j.partition_id, j."offset") OFFSET 0)
                       THEN queen._shown_job_id(j.job_id) IS NOT NULL AND (queen._job_status(j)).state = 'dead'
                            AND NOT queen._is_past_retention(j, v_queue, v_now) END),
               'removed', (v_states -> 'removed')::bigint + coalesce(sum(o.removed), 0))
    INTO v_states
    FROM queen._partitions_of(v_queue.id, NULL) p, queen._cursor(p.id, queen._queue_mode()) c,
         queen._offsets_to_list(p, c.whole, 'finished', 'infinity', '', v_now, true) AS f (offsets),
         LATERAL (SELECT count(*) AS known, count(*) FILTER (WHERE k.removed) AS removed
                  FROM (SELECT bool_and(u.removed) AS removed
                        FROM (SELECT j."offset", false AS removed FROM queen.jobs j
                              WHERE j.partition_id = p.id AND j."offset" >= p.log_start
                                AND queen._shown_job_id(j.job_id) IS NOT NULL
                              UNION ALL
                              SELECT l."offset", false FROM queen.log_dlq l
                              WHERE l.partition_id = p.id AND l.consumer_group = queen._queue_mode()
                              UNION ALL
                              SELECT w."offset", NOT w.moved FROM queen.log_withdrawn w WHERE w.partition_id = p.id) u
                        WHERE f.offsets @> u."offset" GROUP BY u."offset") k) o
    WHERE p.segment_count > 0;
    RETURN (SELECT jsonb_build_object('atLeast', false, 'states', v_states, 'count', sum(s.value::bigint))
            FROM jsonb_each(v_states) s HAVING count(*) > 0);
END $$;
