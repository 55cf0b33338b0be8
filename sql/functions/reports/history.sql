-- The history of a tracked job, as the console and queenctl show it. docs/reference/http/jobs.md describes its rows.
-- They come from the stored events (see functions/jobs/history.sql), the records and the children.

CREATE OR REPLACE FUNCTION queen._history_row(
    p_kind text, p_name text, p_state text, p_start timestamptz, p_end timestamptz, p_facts jsonb DEFAULT '{}')
RETURNS jsonb
LANGUAGE sql STABLE AS $$
    SELECT jsonb_build_object('kind', p_kind, 'name', p_name, 'state', p_state, 'startedAt', queen._iso_ms(p_start),
                              'endedAt', queen._iso_ms(p_end)) || jsonb_strip_nulls(p_facts)
$$;

-- The events of a history in the order of their times. `error` is missing once the job's last errors have displaced it.
CREATE OR REPLACE FUNCTION queen._events_in(p_history jsonb, p_errors jsonb)
RETURNS TABLE (kind text, at timestamptz, attempt integer, started_at timestamptz, next_at timestamptz, facts jsonb)
LANGUAGE sql STABLE AS $$
    SELECT e.kind, e.at, e.attempt, e."startedAt", lead(e.at) OVER (ORDER BY e.at, e.n), jsonb_build_object(
               'worker', e.worker, 'steps', e.steps, 'error', coalesce(
                   CASE WHEN e."hasError" THEN p_errors -> -e.newer_errors::integer ->> 'error' END, e."errorType"))
    FROM (SELECT e.*, u.n, count(e."hasError") OVER (ORDER BY u.n DESC) AS newer_errors
          FROM jsonb_array_elements(p_history -> 'events') WITH ORDINALITY AS u (event, n),
               jsonb_to_record(u.event) AS e (kind text, at timestamptz, attempt integer, "startedAt" timestamptz,
                                              "errorType" text, "hasError" boolean, worker text, steps jsonb)) e
    ORDER BY e.at, e.n
$$;

CREATE OR REPLACE FUNCTION queen._attempt_name(p_first integer, p_last integer, p_after text) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN p_first < p_last THEN format('Attempts %s to %s', p_first, p_last)
                ELSE concat('Attempt', ' ' || p_last) END || coalesce(' after ' || p_after, '')
$$;

-- The worker that has last written to a job's log in an attempt.
CREATE OR REPLACE FUNCTION queen._logging_worker(j queen.jobs, p_attempt integer) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN jsonb_build_object('worker', (
        SELECT nullif(o.source, '') FROM queen.job_output o
        WHERE o.output_id = j.output_id AND o.is_log AND o.attempt = p_attempt ORDER BY o.last DESC LIMIT 1));
END $$;

-- The attempts and the commands, in their order. Only the numbers of later attempts tell of one whose lease has
-- expired, so it has no times. p_state is that of the last row, and p_end its time if the job has finished.
CREATE OR REPLACE FUNCTION queen._attempt_rows(
    j queen.jobs, p_run queen.log_runs, p_history jsonb, p_state text, p_end timestamptz)
RETURNS TABLE (at timestamptz, shown jsonb)
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_number   integer := greatest(coalesce(p_run.attempts, j.attempts), 1) + coalesce(j.earlier_attempts, 0);
    v_first    timestamptz := least(j.started_at, p_run.first_at);
    v_start    timestamptz := CASE WHEN p_run.state IS NULL THEN j.attempt_at ELSE queen._attempt_start(j, p_run) END;
    v_next     integer := CASE WHEN p_history -> 'omitted' = '0' THEN 1 END;
    v_last_end timestamptz;  -- of an attempt or of the job
    v_after    text;         -- what has made a finished job run again
    v_is_over  boolean := false;
    e          record;
BEGIN
    FOR e IN SELECT * FROM queen._events_in(p_history, j.errors) LOOP
        IF e.attempt > v_next THEN
            at := coalesce(v_last_end, (p_history ->> 'startedAt')::timestamptz, j.created_at);
            shown := queen._history_row('attempt', queen._attempt_name(v_next, e.attempt - 1, v_after),
                                        'no_end_recorded', NULL, NULL);
            RETURN NEXT;
        END IF;
        IF e.attempt IS NOT NULL THEN
            at := coalesce(e.started_at, v_last_end, (p_history ->> 'startedAt')::timestamptz, v_first, e.at);
            shown := queen._history_row('attempt', queen._attempt_name(e.attempt, e.attempt, v_after), e.kind,
                                        e.started_at, e.at, e.facts);
            RETURN NEXT;
            v_next := greatest(v_next, e.attempt + 1);
        END IF;
        -- A seek leaves no event, and the numbers of the attempts need not begin again after it.
        IF e.kind IN ('dead', 'completed', 'removed') THEN
            SELECT NULL, 'seek', true, e.at INTO v_next, v_after, v_is_over, v_last_end;
        ELSIF e.kind = 'retried' AND v_is_over THEN
            SELECT 1, 'retry', false, e.at INTO v_next, v_after, v_is_over, v_last_end;
        ELSIF e.attempt IS NOT NULL THEN
            SELECT false, e.at INTO v_is_over, v_last_end;
        END IF;
        at := e.at;
        CONTINUE WHEN e.kind IN ('failed', 'postponed');
        shown := CASE WHEN e.kind IN ('retried', 'forgot', 'cancelled')
                      THEN queen._history_row('command', 'Command', e.kind, NULL, e.at, e.facts)
                      ELSE queen._history_row('job', 'Job', e.kind, CASE WHEN e.next_at IS NOT NULL THEN e.at END,
                                              coalesce(e.next_at, e.at)) END;
        RETURN NEXT;
    END LOOP;
    IF v_first IS NULL OR j.outcome <> 'cancelled' AND p_end IS NULL AND p_run.first_at IS NULL OR j.stays_dead THEN
        RETURN;  -- it has not started since its creation, its retry or a seek
    END IF;
    v_start := coalesce(v_start, CASE WHEN v_number = 1 AND (v_first < v_last_end) IS NOT TRUE THEN v_first END);
    IF v_number > v_next THEN
        at := greatest(v_last_end, v_first);
        shown := queen._history_row('attempt', queen._attempt_name(v_next, v_number - 1, v_after), 'no_end_recorded',
                                    NULL, NULL, queen._logging_worker(j, v_number - 1));
        RETURN NEXT;
    END IF;
    IF v_number >= v_next OR v_start > v_last_end OR p_state IN ('running', 'cancelling', 'suspended', 'completed') THEN
        at := coalesce(v_start, greatest(v_last_end, v_first));
        shown := queen._history_row(
            'attempt', queen._attempt_name(v_number, v_number, v_after),
            CASE WHEN p_state IN ('retrying', 'waiting') AND p_run.state <> 'waiting' THEN 'no_end_recorded'
                 ELSE p_state END, v_start, p_end, queen._logging_worker(j, v_number));
        RETURN NEXT;
    END IF;
END $$;

-- How a record of job_steps is shown. A pending one of a finished job has ended with it. A wait that the job's
-- suspension leaves out has lost a race.
CREATE OR REPLACE FUNCTION queen._step_state(s queen.job_steps, p_ended_as text, p_has_lost boolean) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_has_lost THEN 'abandoned'
                WHEN s.kind IN ('wait', 'join', 'attempt') AND p_ended_as IS NOT NULL
                THEN CASE WHEN p_ended_as = 'cancelled' THEN 'cancelled' ELSE 'unfinished' END
                WHEN s.sleeps AND s.kind = 'wait' THEN 'sleeping'
                WHEN s.sleeps AND s.kind = 'timeout' THEN 'slept'
                ELSE coalesce('{"wait": "waiting", "join": "waiting_for_children", "attempt": "retrying",
                                "timeout": "time_elapsed", "failure": "caught_failure", "sent": "signal_not_taken",
                                "unread": "unread_message", "unstorable": "value_not_stored"}'::jsonb ->> s.kind,
                              s.kind) END
$$;

-- The records of a job, and its fan-outs and its failed step if they have none. Values are left out, because only the
-- broker can decrypt them.
CREATE OR REPLACE FUNCTION queen._step_rows(j queen.jobs, p_state text, p_end timestamptz)
RETURNS TABLE (at timestamptz, seq integer, fan_out text, shown jsonb)
LANGUAGE sql STABLE AS $$
    WITH records AS (
        SELECT s AS whole, s.*,
               CASE s.kind WHEN 'unread' THEN s.topic WHEN 'sent' THEN substr(s.name, 2)
                           WHEN 'interrupted' THEN substr(s.name, 2) ELSE s.name END AS shown_name,
               s.kind IN ('wait', 'join', 'attempt') AND r.lost_at IS NULL AS is_pending, r.lost_at
        FROM queen.job_steps s, LATERAL (
            SELECT min(w.at) AS lost_at FROM queen.job_steps w
            WHERE s.kind = 'wait' AND s.name <> ALL (j.awaits) AND w.run_id = s.run_id AND w.at >= s.started_at
              AND queen._is_entry(w.kind)) r
        WHERE s.run_id = j.run_id AND s.name > '' AND s.kind NOT IN ('list', 'read', 'cancelling', 'stopping')),
    listed AS (
        SELECT * FROM records r
        WHERE (r.kind <> 'sent' OR r.shown_name NOT IN (SELECT t.signal FROM records t WHERE t.signal IS NOT NULL))
          AND (r.kind <> 'interrupted' OR r.shown_name NOT IN (SELECT t.name FROM records t)
                                          AND r.shown_name IS DISTINCT FROM queen._failed_step(j))),
    steps AS (SELECT * FROM listed l WHERE queen._is_step_name(l.name)),
    -- The last error names its step, even if the job has passed that since.
    failed AS (SELECT queen._failed_step(j) COLLATE "C" AS name, (j.errors -> -1 ->> 'at')::timestamptz AS at
               WHERE p_state IN ('dead', 'retrying') AND queen._failed_step(j) IS NOT NULL),
    fan_outs AS (SELECT f.name COLLATE "C" AS name FROM unnest(queen._fan_outs(j.run_id)) f)
    SELECT coalesce(l.started_at, l.at), l.seq, o.name, queen._history_row(
               'step', l.shown_name,
               CASE WHEN f.name IS NOT NULL THEN 'failed'
                    ELSE queen._step_state(l.whole, CASE WHEN p_end IS NOT NULL THEN p_state END,
                                           l.lost_at IS NOT NULL) END,
               l.started_at, CASE WHEN l.is_pending THEN p_end ELSE coalesce(l.lost_at, l.at) END, jsonb_build_object(
                   'parent', l.parent, 'attempts', l.attempts, 'took', coalesce(l.signal, CASE
                       WHEN l.kind = 'message' THEN l.topic END),
                   'signals', CASE WHEN l.is_pending AND NOT l.sleeps THEN nullif(l.signals, '{}') END,
                   'topics', CASE WHEN l.is_pending THEN l.topics END,
                   'until', CASE WHEN l.is_pending AND p_end IS NULL THEN queen._iso_ms(l.deadline) END,
                   'error', CASE WHEN f.name IS NOT NULL THEN j.errors -> -1 -> 'error' END))
    FROM listed l LEFT JOIN failed f ON f.name = l.name LEFT JOIN fan_outs o ON o.name = l.name
    UNION ALL
    SELECT f.at + interval '1 ms', NULL, NULL,  -- its time was rounded down
           queen._history_row('step', f.name, 'failed', NULL, f.at,
                              jsonb_build_object('error', j.errors -> -1 -> 'error'))
    FROM failed f WHERE f.name NOT IN (SELECT s.name FROM steps s)
    UNION ALL
    SELECT coalesce(k.at, j.created_at), NULL, o.name, queen._history_row('step', o.name, 'children', NULL, k.at)
    FROM fan_outs o,
         LATERAL (SELECT (SELECT k.created_at FROM queen.job_children c, queen._child_job(c) k
                          WHERE c.run_id = j.run_id AND c.step = o.name ORDER BY c.n LIMIT 1) AS at) k
    WHERE o.name NOT IN (SELECT s.name FROM steps s)
$$;

-- A few children of a fan-out, and a row for the others. The dead and the unfinished come first, because they explain
-- the state of their parent. Without p_any_queue, the errors of children in other queues are left out.
CREATE OR REPLACE FUNCTION queen._child_rows(j queen.jobs, p_step text, p_total bigint, p_any_queue boolean)
RETURNS jsonb[]
LANGUAGE plpgsql STABLE AS $$
DECLARE
    c_shown CONSTANT integer := 6;
BEGIN
    RETURN ARRAY(
        SELECT queen._history_row(
                   'child', (c.child).job_id,
                   coalesce((c.child).outcome, queen._listed_state(k, s.state), 'waiting'),
                   coalesce(least(k.started_at, (s.run).first_at), k.created_at), (c.child).ended_at,
                   jsonb_build_object(
                       'queue', (SELECT q.name FROM queen.queues q WHERE q.id = k.queue_id),
                       'error', CASE WHEN (c.child).outcome IS DISTINCT FROM 'completed'
                                          AND (p_any_queue OR (c.child).queue_id = j.queue_id)
                                     THEN coalesce((c.child).error, k.errors -> -1 ->> 'error') END))
        FROM (SELECT c AS child, c.n, array_position('{dead,NULL,cancelled,removed,completed}', c.outcome) AS rank
              FROM queen.job_children c WHERE c.run_id = j.run_id AND c.step = p_step COLLATE "C"
              ORDER BY rank, c.n LIMIT c_shown) c
        LEFT JOIN LATERAL (SELECT * FROM queen._child_job(c.child) OFFSET 0) AS k ON true
        LEFT JOIN LATERAL (SELECT * FROM queen._job_status(ROW(k.*)::queen.jobs) WHERE k.job_id IS NOT NULL) s ON true
        ORDER BY c.rank, c.n)
        || CASE WHEN p_total > c_shown
                THEN ARRAY[queen._history_row('more', format('%s more', p_total - c_shown), 'not_shown', NULL, NULL)]
           END;
END $$;

-- {omitted, rows}. The arguments after the job come from _job_status.
CREATE OR REPLACE FUNCTION queen._job_history(
    j queen.jobs, p_state text, p_run queen.log_runs, p_run_at timestamptz, p_any_queue boolean)
RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
DECLARE
    v_is_held boolean := queen._run_is_leased(p_run, queen._clock());
    v_is_open boolean := queen._is_unfinished(p_state) OR v_is_held;
    v_state   text := CASE WHEN v_is_held AND p_state = 'cancelled' THEN 'cancelling'
                           ELSE queen._listed_state(j, p_state) END;
    v_end     timestamptz := CASE WHEN NOT v_is_open THEN coalesce(j.finished_at, queen._clock()) END;
    -- An outcome that is not the last thing to have happened takes its place among the events.
    v_history jsonb := coalesce(CASE WHEN v_is_open OR j.stays_dead THEN queen._with_outcome(j) END,
                                queen._history_of(j));
    v_events  record;
    v_waited  timestamptz;
    v_rows    jsonb[] := '{}';
    v_row     record;
    v_counts  jsonb;
BEGIN
    SELECT max(e.at) AS last, min(e.at) FILTER (WHERE e.kind IN ('dead', 'removed')) AS first_end INTO v_events
    FROM queen._events_in(v_history, NULL) e;
    v_waited := least((v_history ->> 'startedAt')::timestamptz, j.started_at, p_run.first_at, v_events.first_end, v_end);
    IF v_waited IS NOT NULL THEN
        v_rows := v_rows || queen._history_row('wait', 'In the queue', 'waited', j.created_at, v_waited);
    END IF;
    FOR v_row IN
        SELECT a.at, 0 AS part, a.ordinality AS n, NULL AS fan_out, a.shown
        FROM queen._attempt_rows(j, p_run, v_history, v_state, v_end) WITH ORDINALITY a
        UNION ALL
        SELECT s.at, 1, s.seq, s.fan_out, s.shown FROM queen._step_rows(j, v_state, v_end) s
        ORDER BY 1, 2, 3, 5
    LOOP
        IF v_row.fan_out IS NULL THEN
            v_rows := array_append(v_rows, v_row.shown);
        ELSE
            v_counts := queen._child_counts(j.run_id, ARRAY[v_row.fan_out COLLATE "default"]);
            v_rows := array_append(v_rows, v_row.shown || jsonb_build_object('children', v_counts));
            v_rows := v_rows || queen._child_rows(j, v_row.fan_out, (v_counts -> 'total')::bigint, p_any_queue);
        END IF;
    END LOOP;
    RETURN jsonb_build_object('omitted', v_history -> 'omitted', 'rows', v_rows || queen._history_row(
        'job', CASE WHEN v_waited IS NULL THEN 'In the queue' ELSE 'Job' END, v_state,
        CASE WHEN v_waited IS NULL THEN j.created_at
             WHEN v_state IN ('retrying', 'waiting') AND p_run.state = 'released'
                  OR v_state = 'waiting' AND j.started_at IS NULL THEN v_events.last END,
        CASE WHEN NOT v_is_open THEN greatest(v_end, v_events.last) END,
        jsonb_build_object('until', CASE WHEN v_state <> 'suspended' THEN queen._iso_ms(p_run_at) END)));
END $$;
