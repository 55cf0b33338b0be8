-- Supplies the broker's search through the payloads of a queue, which SQL cannot read.
--
-- A place is (source, key, pos). The sources come in the order in which a job passes through them:
--
--   0  timers        by their keys; in a scan for `removable` jobs, pos is a checksum of the payload
--   1  messages      by the id of their partition, and then by descending offset
--   2  dead letters  newest first; key is the id, and pos the microsecond of the failure
--   3  timers again  only for `removable` jobs, because a workflow may have suspended since the first pass
--   4  cancelled     the jobs that were cancelled as timers, by their ids

CREATE OR REPLACE FUNCTION queen._in_microseconds(p_at timestamptz) RETURNS bigint
LANGUAGE sql STABLE AS $$ SELECT (extract(epoch FROM p_at) * 1000000)::bigint $$;

CREATE OR REPLACE FUNCTION queen._payload_checksum(p_payload bytea) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT ('x' || left(encode(sha256(p_payload), 'hex'), 12))::bit(48)::bigint $$;

-- The next rows of a source that may hold a job in p_state. That can also be `unfinished`, or `removable`, which adds
-- the recurring timers. With a null p_key, they start at its beginning. A segment has the messages from `first` to
-- `pos`. A row without `stored` only holds a place. There are no rows at the end of the source.
CREATE OR REPLACE FUNCTION queen.scan_payloads_v1(
    p_qid uuid, p_state text, p_source integer, p_key text, p_pos bigint)
RETURNS TABLE (key text, first bigint, pos bigint, stored bytea, encrypted boolean, compressed boolean)
LANGUAGE plpgsql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET enable_sort = off
SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    -- The bounds of one call; all are guesses.
    c_rows     CONSTANT integer := 5000;
    c_jobs     CONSTANT integer := 50000;
    v_messages bigint := 50000;
    v_bytes    bigint := 4 << 20;
    v_queue    queen.queues := (SELECT q FROM queen.queues q WHERE q.id = p_qid);
    v_open     boolean := p_state IN ('waiting', 'running', 'retrying', 'unfinished', 'removable');
    v_id       uuid := coalesce(CASE WHEN p_source IN (1, 2) THEN p_key END,
                                '00000000-0000-0000-0000-000000000000')::uuid;
    v_rows     refcursor;
BEGIN
    IF p_source = 0 AND coalesce(p_state IN ('scheduled', 'suspended', 'unfinished', 'removable'), true)
       OR p_source = 3 AND p_state = 'removable' THEN
        OPEN v_rows NO SCROLL FOR
        SELECT t.timer_key, c.pos, c.pos,
               CASE WHEN t.recurrence IS NULL OR p_state = 'removable' AND p_source = 0 THEN t.payload END,
               t.encrypted, t.payload_zstd
        FROM queen.log_timers t,
             LATERAL (SELECT CASE WHEN p_state = 'removable' THEN queen._payload_checksum(t.payload) ELSE 0 END) c (pos)
        WHERE t.tenant_id = v_queue.tenant_id AND t.queue = v_queue.name COLLATE "C"
          AND t.timer_key > coalesce(p_key, '') COLLATE "C"
        ORDER BY t.timer_key;
    ELSIF p_source = 1 AND coalesce(p_state NOT IN ('scheduled', 'suspended'), true) THEN
        OPEN v_rows NO SCROLL FOR
        SELECT p.id::text, coalesce(s.base_offset, 0), least(coalesce(s.end_offset, 0), p.last), s.blob, false, false
        FROM (SELECT p.id, CASE WHEN p.id = v_id THEN p_pos - 1 ELSE p.last_offset END AS last,
                     coalesce((SELECT h.base_offset FROM queen._cursor(p.id, queen._queue_mode()) c,
                                                         queen._hash_row(p.id, c.committed + 1) h WHERE v_open), 0)
                         AS first
              FROM queen.log_partitions p WHERE (p.queue_id, p.id) >= (p_qid, v_id) AND p.queue_id <= p_qid
              ORDER BY p.queue_id, p.id OFFSET 0) p
        LEFT JOIN LATERAL (
            SELECT s.base_offset, s.end_offset,
                   CASE WHEN coalesce(s.only_group = queen._queue_mode(), true) THEN s.blob END AS blob
            FROM queen.log_segments s WHERE s.partition_id = p.id AND s.base_offset BETWEEN p.first AND p.last
            ORDER BY s.base_offset DESC OFFSET 0) s ON true
        WHERE p.id <> v_id OR s.base_offset IS NOT NULL;
    ELSIF p_source = 2 AND coalesce(p_state = 'dead', true) THEN
        OPEN v_rows NO SCROLL FOR
        SELECT l.id::text, queen._in_microseconds(l.failed_at), queen._in_microseconds(l.failed_at),
               CASE WHEN l.consumer_group = queen._queue_mode() THEN l.payload END, l.encrypted, false
        FROM queen.log_dlq l
        WHERE l.queue_id = p_qid AND (l.failed_at, l.id) < (
            CASE WHEN p_key IS NULL THEN 'infinity' ELSE timestamptz 'epoch' + p_pos * interval '1 us' END, v_id)
        ORDER BY l.failed_at DESC, l.id DESC;
    ELSIF p_source = 4 AND coalesce(p_state = 'cancelled', true) THEN
        OPEN v_rows NO SCROLL FOR
        SELECT j.job_id, 0::bigint, 0::bigint, j.payload, j.payload_encrypted IS TRUE, j.payload_zstd IS TRUE
        FROM (SELECT j.job_id, j.payload, j.payload_encrypted, j.payload_zstd,
                     row_number() OVER (ORDER BY j.job_id) AS n
              FROM queen.jobs j WHERE j.queue_id = p_qid AND j.job_id > coalesce(p_key, '') COLLATE "C"
              ORDER BY j.job_id LIMIT c_jobs) j
        WHERE j.payload IS NOT NULL OR j.n = c_jobs;
    ELSE
        RETURN;
    END IF;
    FOR i IN 1..c_rows LOOP
        FETCH v_rows INTO key, first, pos, stored, encrypted, compressed;
        EXIT WHEN NOT FOUND;
        RETURN NEXT;
        v_messages := v_messages - (pos - first + 1);
        v_bytes := v_bytes - coalesce(octet_length(stored), 0);
        EXIT WHEN least(v_messages, v_bytes) <= 0;
    END LOOP;
    CLOSE v_rows;
END $$;

-- The job at a place as a list shows it; null if it has gone, or belongs to another place.
CREATE OR REPLACE FUNCTION queen._job_at_place(q queen.queues, p_source integer, p_key text, p_pos bigint) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_timer     queen.log_timers;
    v_letter    queen.log_dlq;
    v_job       queen.jobs;
    v_untracked jsonb;
BEGIN
    IF p_source = 0 THEN
        SELECT * INTO v_timer FROM queen.log_timers t
        WHERE t.tenant_id = q.tenant_id AND t.queue = q.name COLLATE "C" AND t.timer_key = p_key COLLATE "C";
        v_untracked := CASE WHEN FOUND THEN queen._untracked_timer_json(v_timer) END;
        v_job := (SELECT j FROM queen.jobs j WHERE j.queue_id = q.id AND j.job_id = v_timer.job_id COLLATE "C");
    ELSIF p_source = 4 THEN
        v_job := (SELECT j FROM queen.jobs j
                  WHERE j.queue_id = q.id AND j.job_id = p_key COLLATE "C" AND j.payload IS NOT NULL);
    ELSIF p_source = 2 THEN
        SELECT * INTO v_letter FROM queen.log_dlq l WHERE l.id = p_key::uuid;
        v_untracked := CASE WHEN FOUND THEN queen._untracked_dead_letter_json(v_letter) END;
        v_job := (SELECT j FROM queen._job_at(v_letter.partition_id, v_letter."offset") j);
    ELSE
        v_untracked := queen._untracked_message_json(
            p_key::uuid, (SELECT c.whole FROM queen._cursor(p_key::uuid, queen._queue_mode()) c), p_pos,
            queen._clock());
        v_job := (SELECT j FROM queen._job_at(p_key::uuid, p_pos) j WHERE v_untracked IS NOT NULL);
    END IF;
    RETURN coalesce((SELECT queen._job_json(v_job, q, s.state, s.run, s.run_at) - 'errors'
                     FROM queen._job_status(v_job) s WHERE queen._shown_job_id(v_job.job_id) IS NOT NULL),
                    jsonb_build_object('queue', q.name, 'jobId', NULL) || v_untracked);
END $$;

-- The first p_limit jobs at some places of one source that have the state. n is the place's index, from 0.
CREATE OR REPLACE FUNCTION queen.jobs_at_places_v1(
    p_qid uuid, p_state text, p_source integer, p_keys text[], p_positions bigint[], p_limit integer)
RETURNS TABLE (n integer, job jsonb)
LANGUAGE sql STABLE SET enable_seqscan = off SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan AS $$
    SELECT u.n::integer - 1, j.job - 'taskName'
    FROM unnest(p_keys, p_positions) WITH ORDINALITY AS u (key, pos, n),
         queen._job_at_place((SELECT q FROM queen.queues q WHERE q.id = p_qid), p_source, u.key, u.pos) AS j (job)
    WHERE j.job IS NOT NULL AND queen._selects_state(
        p_state, CASE WHEN j.job -> 'suspended' = 'true' THEN 'suspended' ELSE j.job ->> 'state' END)
    ORDER BY u.n LIMIT p_limit
$$;
