-- The level of a condition follows from what happens to the work, whatever the cause. docs/api/conditions.md states the
-- rule. All thresholds are guesses.
--
-- A condition has one of these outcomes, or none:
--   overdue  work is overdue, and nothing has progressed within the tolerance
--   alert    work is older than the queue's alertAfterSeconds
--   lost     work is being lost
--   broken   the broker cannot read or move stored messages

CREATE OR REPLACE FUNCTION queen._level(p_outcome text, p_needs_action boolean) RETURNS text
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_outcome IS NOT NULL THEN 'critical' WHEN p_needs_action THEN 'warning' END
$$;

-- No work of the queue is overdue before this time has passed. A rate allows pauses between starts.
CREATE OR REPLACE FUNCTION queen._least_tolerance(q queen.queues) RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT coalesce(make_interval(secs => nullif(q.tolerated_wait_seconds, 0)),
                    interval '5 minutes' + coalesce((queen._queue_limits(q)).period, 2 * q.rate_gap, '0'))
$$;

-- A declared wait replaces the estimate. It does not shorten the time that jobs may run while nothing waits for them.
CREATE OR REPLACE FUNCTION queen._tolerance_of(q queen.queues, w queen.unfinished_work, p_usual interval)
RETURNS interval
LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(queen._least_tolerance(q), CASE WHEN q.tolerated_wait_seconds = 0 OR w.cause = 'hanging'
                                                    THEN coalesce(3 * p_usual, w.timeout) END)
$$;

-- The outcome of work that has exceeded its tolerance. A few jobs that hold up no others may just be bad ones.
CREATE OR REPLACE FUNCTION queen._stall_outcome(p_waits boolean, p_started numeric) RETURNS text
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_waits OR p_started >= 5 THEN 'overdue' END $$;

-- The outcome for a group that nobody consumes, and whose work has been due since p_since. There is none while the
-- queue tolerates that. Cron and autoscalers need time to start a consumer, so work is not overdue at once, unless
-- retention removes it before it can grow old. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._unserved_state(q queen.queues, p_group text, p_since timestamptz, p_now timestamptz)
RETURNS TABLE (outcome text, is_tolerated boolean)
LANGUAGE sql STABLE AS $$
    SELECT CASE WHEN greatest(p_since, g.excused_at, g.progress_at) >= t.old THEN NULL
                WHEN q.tolerated_wait_seconds > 0 OR greatest(p_since, g.excused_at) <= t.recent
                     OR EXISTS (SELECT FROM queen.queue_events e
                                WHERE e.queue_id = q.id AND e.kind = 'expired' AND e.at > t.recent) THEN 'overdue' END,
           greatest(p_since, g.excused_at) >= t.old
    FROM (SELECT queen._older(p_now, q.tolerated_wait_seconds) AS old, p_now - interval '2 minutes' AS recent) t
    LEFT JOIN queen.group_progress g ON g.queue_id = q.id AND g.consumer_group = p_group
    WHERE p_since IS NOT NULL AND (q.tolerated_wait_seconds > 0 OR greatest(p_since, g.excused_at) < t.old)
$$;

-- Whether a few completions are the exception in an outage. A check reads only about 2,000 failing jobs, so 500 of them
-- outnumber any completions.
CREATE OR REPLACE FUNCTION queen._are_outnumbered(p_completed numeric, p_failed numeric, p_failing bigint)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_completed > 0 AND p_failed > 9 * p_completed AND p_failing > least(9 * p_completed, 500)
$$;

-- Whether so many of the jobs that have ended are dead that it counts as a loss.
CREATE OR REPLACE FUNCTION queen._are_many_dead(p_dead numeric, p_completed numeric) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT p_dead >= greatest(10, p_completed) $$;

-- The outcome of a loss. A ttl says that messages may expire, and not that they may fail. Only SQS stores metadata.
CREATE OR REPLACE FUNCTION queen._loss_outcome(p_qid uuid, p_expired boolean) RETURNS text
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT 'lost' FROM queen.queues q
            WHERE q.id = p_qid AND NOT q.loss_expected AND (p_expired AND q.ttl > 0) IS NOT TRUE
              AND NOT EXISTS (SELECT FROM queen.queue_metadata m WHERE m.queue_id = p_qid));
END $$;

-- The sentence that names the option with which a critical condition of p_queue would end; null if there is none.
CREATE OR REPLACE FUNCTION queen._option_hint(p_queue text, p_reason text, p_outcome text) RETURNS text
LANGUAGE sql STABLE AS $$
    SELECT ' If this is normal, ' || CASE
        WHEN p_outcome = 'overdue' THEN 'raise the queue''s toleratedWaitSeconds.'
        WHEN p_outcome = 'alert' THEN 'raise the queue''s alertAfterSeconds.'
        WHEN p_outcome = 'lost' AND p_reason = 'hook_dead'
        THEN 'set lossExpected on the queue ' || queen._notice_queue(p_queue) || '.'
        WHEN p_outcome = 'lost' THEN 'set the queue''s lossExpected.' END
$$;
