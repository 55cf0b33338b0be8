-- What the libraries' workers report about themselves. The table has no other index, so that a report is a HOT update.

-- live, lost or stopped; null once it is no longer listed.
CREATE OR REPLACE FUNCTION queen._worker_state(w queen.workers, p_now timestamptz) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN w.stopped THEN CASE WHEN w.seen_at > p_now - interval '5 minutes' THEN 'stopped' END
                WHEN w.seen_at > p_now - interval '25 s' THEN 'live'
                WHEN w.seen_at > p_now - interval '1 hour' THEN 'lost' END
$$;

-- The groups for which a report says why its worker does not pop. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._reported_waits(p_report jsonb)
RETURNS TABLE (queue text, consumer_group text, waits_for text, wait interval)
LANGUAGE sql STABLE AS $$
    SELECT e.name, coalesce(g.name, queen._queue_mode()), g."waitsFor",
           least(coalesce(g."waitMs", 0), 1e12) * interval '1 ms'
    FROM jsonb_to_recordset(p_report -> 'queues') AS e (name text, groups jsonb),
         jsonb_to_recordset(e.groups) AS g (name text, "waitsFor" text, "waitMs" bigint)
    WHERE g."waitsFor" IS NOT NULL
$$;

-- The same for the live workers of a group.
CREATE OR REPLACE FUNCTION queen._waiting_workers(q queen.queues, p_group text, p_now timestamptz)
RETURNS TABLE (waits_for text, wait interval)
LANGUAGE sql STABLE AS $$
    SELECT r.waits_for, r.wait FROM queen.workers w, queen._reported_waits(w.report) r
    WHERE w.tenant_id = q.tenant_id AND q.name = ANY (w.queues) AND queen._worker_state(w, p_now) = 'live'
      AND r.queue = q.name AND r.consumer_group = p_group
$$;

-- The groups of some queues that have a live worker which cannot reach its HTTP endpoint.
CREATE OR REPLACE FUNCTION queen._groups_without_endpoint(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, consumer_group text)
LANGUAGE plpgsql STABLE ROWS 1 AS $$
BEGIN
    RETURN QUERY
    SELECT q.id, e.consumer_group
    FROM (SELECT DISTINCT w.tenant_id, r.queue, r.consumer_group FROM queen.workers w, queen._reported_waits(w.report) r
          WHERE w.tenant_id IN (SELECT k.tenant_id FROM queen.queues k WHERE k.id = ANY (p_qids))
            AND queen._worker_state(w, p_now) = 'live' AND r.waits_for = 'endpoint') e,
         queen._queue(e.tenant_id, e.queue) q
    WHERE q.id = ANY (p_qids);
END $$;

-- Stores reports, in the order of their keys. A tenant keeps at most p_most workers, and a new one displaces those that
-- have been silent longest. A worker that says why it does not pop counts as a consumer of its group.
CREATE OR REPLACE FUNCTION queen.store_worker_reports_v1(p_reports queen.worker_report[], p_most integer)
RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    v_now timestamptz := queen._clock();
    v_new record;
BEGIN
    FOR v_new IN SELECT * FROM unnest(p_reports) WITH ORDINALITY r ORDER BY r.tenant, r.id COLLATE "C", r.ordinality
    LOOP
        UPDATE queen.workers w SET
            seen_at = v_now, stopped = v_new.stopped, queues = v_new.queues, report = v_new.report
        WHERE w.tenant_id = v_new.tenant AND w.id = v_new.id COLLATE "C"
          AND (v_new.any_queue OR w.queues <@ v_new.queues);
        CONTINUE WHEN FOUND;
        DELETE FROM queen.workers w WHERE w.ctid = ANY (ARRAY(
            SELECT l.ctid FROM queen.workers l WHERE l.ctid = ANY (ARRAY(
                SELECT o.tid FROM (SELECT o.ctid AS tid, queen._worker_state(o, v_now) AS state,
                                          row_number() OVER (ORDER BY o.seen_at DESC) AS place
                                   FROM queen.workers o WHERE o.tenant_id = v_new.tenant) o
                WHERE o.state IS NULL OR o.place >= p_most)) FOR UPDATE SKIP LOCKED));
        INSERT INTO queen.workers
        VALUES (v_new.tenant, v_new.id, v_new.tag, v_now, v_new.stopped, v_new.queues, v_new.report)
        ON CONFLICT DO NOTHING;
    END LOOP;
    PERFORM queen._note_event(q.id, 'polled', w.consumer_group)
    FROM (SELECT DISTINCT r.tenant, w.queue, w.consumer_group
          FROM unnest(p_reports) r, queen._reported_waits(r.report) w WHERE NOT r.stopped) w,
         LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = w.tenant AND q.name = w.queue LIMIT 1) q;
END $$;

-- {total, counts, workers}: a page of the workers of a tenant, or of one of its queues. Lost ones come first.
CREATE OR REPLACE FUNCTION queen.list_workers_v1(p_tenant uuid, p_queue text, p_limit integer, p_offset integer)
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    WITH listed AS (
        SELECT w.id, w.seen_at, w.report, s.state
        FROM queen._clock() AS now (at), queen.workers w, queen._worker_state(w, now.at) AS s (state)
        WHERE w.tenant_id = p_tenant AND s.state IS NOT NULL AND (p_queue IS NULL OR p_queue = ANY (w.queues)))
    SELECT jsonb_build_object(
        'total', count(*),
        'counts', jsonb_build_object('live', count(*) FILTER (WHERE l.state = 'live'),
                                     'lost', count(*) FILTER (WHERE l.state = 'lost'),
                                     'stopped', count(*) FILTER (WHERE l.state = 'stopped')),
        'workers', ARRAY(
            SELECT p.report || jsonb_build_object('state', p.state, 'seenAt', queen._iso_ms(p.seen_at)) || CASE
                WHEN p_queue IS NULL THEN '{}' ELSE jsonb_build_object(  -- the caller may not know the other queues
                    'queues', jsonb_path_query_array(p.report, '$.queues[*] ? (@.name == $q)',
                                                     jsonb_build_object('q', p_queue)),
                    'jobs', jsonb_path_query_array(p.report, '$.jobs[*] ? (@.queue == $q)',
                                                   jsonb_build_object('q', p_queue))) END
            FROM (SELECT * FROM listed ORDER BY array_position('{lost,live,stopped}', state), id
                  LIMIT p_limit OFFSET p_offset) p))
    FROM listed l
$$;

-- The worker that has a lease in a queue; null if its consumer does not report.
CREATE OR REPLACE FUNCTION queen._lease_holder(p_tenant uuid, p_queue text, p_lease text) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_tag CONSTANT integer := 6;  -- the broker's kConsumerTagLength
    v_now timestamptz := queen._clock();  -- a volatile argument would keep _worker_state from being inlined
BEGIN
    RETURN (SELECT jsonb_build_object('id', w.id, 'app', w.report -> 'app', 'host', w.report -> 'host',
                                      'pid', w.report -> 'pid',
                                      'state', coalesce(queen._worker_state(w, v_now), 'lost'))
            FROM queen.workers w
            WHERE w.tenant_id = p_tenant AND w.tag = right(p_lease, c_tag) AND p_queue = ANY (w.queues)
            ORDER BY w.seen_at DESC LIMIT 1);
END $$;

-- For each of these queues that has had workers: whether one is live, and when one last reported.
CREATE OR REPLACE FUNCTION queen._queue_workers(p_qids uuid[], p_now timestamptz)
RETURNS TABLE (queue_id uuid, live boolean, seen_at timestamptz)
LANGUAGE sql STABLE AS $$
    SELECT q.id, w.live, w.seen_at
    FROM (SELECT w.tenant_id, n.name, bool_or(queen._worker_state(w, p_now) = 'live') AS live, max(w.seen_at) AS seen_at
          FROM queen.workers w, unnest(w.queues) AS n (name)
          WHERE w.tenant_id IN (SELECT q.tenant_id FROM queen.queues q WHERE q.id = ANY (p_qids))
            AND queen._worker_state(w, p_now) IS NOT NULL GROUP BY 1, 2) w
    JOIN queen.queues q ON q.tenant_id = w.tenant_id AND q.name = w.name WHERE q.id = ANY (p_qids)
$$;

CREATE OR REPLACE FUNCTION queen._has_worker_for(q queen.queues, p_task text, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.workers w
                   WHERE w.tenant_id = q.tenant_id AND queen._worker_state(w, p_now) = 'live' AND w.report -> 'queues'
                         @> jsonb_build_array(jsonb_build_object('name', q.name, 'tasks', ARRAY[p_task])));
END $$;

-- When a worker of a queue last reported that it may run a task. Of stopped workers, only the recent ones are known.
CREATE OR REPLACE FUNCTION queen._last_listed(q queen.queues, p_task text) RETURNS timestamptz
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT max(w.seen_at)
            FROM queen.workers w, jsonb_to_recordset(w.report -> 'queues')
                     AS e (name text, tasks jsonb, "moreTasks" boolean, fallback boolean)
            WHERE w.tenant_id = q.tenant_id AND q.name = ANY (w.queues) AND e.name = q.name
              AND (e.tasks ? p_task OR e."moreTasks" OR e.fallback));
END $$;

-- A pop is recorded up to this long after the last report of its worker. A later one is another consumer's.
CREATE OR REPLACE FUNCTION queen._pop_record_lag() RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT interval '14 s' $$;

-- Whether a named group has a live worker, or another consumer that has asked for messages in the last two minutes.
CREATE OR REPLACE FUNCTION queen._has_consumer(q queen.queues, p_group text, p_now timestamptz) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT bool_or(queen._worker_state(w, p_now) = 'live') IS TRUE
                   OR (SELECT max(e.at) FROM queen.queue_events e
                       WHERE e.queue_id = q.id AND e.kind = 'polled' AND e.consumer_group IN ('', p_group))
                      > greatest(max(w.seen_at) + queen._pop_record_lag(), p_now - interval '2 minutes')
            FROM queen.workers w
            WHERE w.tenant_id = q.tenant_id AND w.report -> 'queues' @> jsonb_build_array(jsonb_build_object(
                      'name', q.name, 'groups', jsonb_build_array(jsonb_build_object('name', p_group))))) IS TRUE;
END $$;

-- How many jobs of a queue its live workers can run at once, within its limit; 0 if that is not known.
CREATE OR REPLACE FUNCTION queen.worker_slots_v1(
    p_tenant uuid, p_queue text, OUT o_slots bigint, OUT o_has_weights boolean)
LANGUAGE plpgsql AS $$
DECLARE
    q     queen.queues := queen._queue(p_tenant, p_queue);
    v_now timestamptz := queen._clock();
BEGIN
    SELECT sum(least((e.queue ->> 'slots')::numeric, 1000000)) INTO o_slots
    FROM queen.workers w, jsonb_array_elements(w.report -> 'queues') AS e (queue)
    WHERE w.tenant_id = p_tenant AND p_queue = ANY (w.queues) AND queen._worker_state(w, v_now) = 'live'
      AND e.queue ->> 'name' = p_queue AND e.queue ->> 'slots' IS NOT NULL;
    o_slots := coalesce(least(o_slots, nullif(q.max_running, 0)), 0);
    o_has_weights := q.has_weights IS TRUE;
END $$;
