-- The states of cursors and runs, as docs/internals/deliveries.md names them. The planner inlines these functions.
-- Those of a cursor are false for a missing one.

-- Whether a lease or a delay still holds. It has ended at its deadline.
CREATE OR REPLACE FUNCTION queen._is_live(p_deadline timestamptz, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (p_deadline > p_now) IS TRUE $$;

-- Whether a cursor has leased a cumulative batch.
CREATE OR REPLACE FUNCTION queen._is_leased(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT c.batch_end IS NOT NULL AND queen._is_live(c.lease_expires_at, p_now) $$;

CREATE OR REPLACE FUNCTION queen._is_leased_by(c queen.log_consumers, p_lease text, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT c.worker_id = p_lease AND queen._is_leased(c, p_now) $$;

-- Whether a cursor without runs waits for a retry delay.
CREATE OR REPLACE FUNCTION queen._is_delayed(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT c.batch_end IS NULL AND c.unfinished IS NULL AND queen._is_live(c.lease_expires_at, p_now)
$$;

-- Whether a cursor can lease a cumulative batch.
CREATE OR REPLACE FUNCTION queen._is_idle(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT c.unfinished IS NULL AND NOT queen._is_live(c.lease_expires_at, p_now) $$;

-- Whether a run of a cursor may be visible.
CREATE OR REPLACE FUNCTION queen._may_redeliver(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT c.lease_expires_at IS NOT NULL AND NOT queen._is_live(c.lease_expires_at, p_now) $$;

-- Whether a limit of its key keeps a cursor from delivering.
CREATE OR REPLACE FUNCTION queen._is_limited(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT queen._is_live(greatest(c.full_until, c.limited_until), p_now) $$;

-- Whether leases, retry delays or limits do.
CREATE OR REPLACE FUNCTION queen._is_held(c queen.log_consumers, p_last_offset bigint, p_now timestamptz)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._is_live(c.lease_expires_at, p_now) AND (c.shared AND c.delivered_to < p_last_offset) IS NOT TRUE
           OR queen._is_limited(c, p_now)
$$;

-- How long a cursor stays held, if nobody changes it.
CREATE OR REPLACE FUNCTION queen._held_ms(c queen.log_consumers, p_now timestamptz) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$
    SELECT greatest(ceil(extract(epoch FROM CASE WHEN queen._is_limited(c, p_now)
                                                 THEN greatest(c.full_until, c.limited_until)
                                                 ELSE c.lease_expires_at END - p_now) * 1000), 0)::bigint
$$;

CREATE OR REPLACE FUNCTION queen._run_is_leased(r queen.log_runs, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT r.lease IS NOT NULL AND queen._is_live(r.visible_at, p_now) $$;

CREATE OR REPLACE FUNCTION queen._run_is_delayed(r queen.log_runs, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT r.lease IS NULL AND r.state <> 'waiting' AND queen._is_live(r.visible_at, p_now) $$;

-- When the attempt began that a run holds. That of a workflow goes on through its suspensions.
CREATE OR REPLACE FUNCTION queen._attempt_start(j queen.jobs, p_run queen.log_runs) RETURNS timestamptz
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN p_run.attempts > 1 OR j.outcome <> 'cancelled' THEN p_run.charged_at
                ELSE coalesce(j.attempt_at, p_run.charged_at) END
$$;

-- The next message of a cursor without runs, as the run that it would be if it had failed individually.
CREATE OR REPLACE FUNCTION queen._head_run(c queen.log_consumers, p_now timestamptz) RETURNS queen.log_runs
LANGUAGE sql IMMUTABLE AS $$
    SELECT queen._new_run(
        c, queen._span(c.committed + 1, c.committed + 1), p_last_offset => c.committed + 1, p_state => 'released',
        p_visible_at => coalesce(c.lease_expires_at, p_now), p_attempts => c.attempt_count,
        p_failures => CASE WHEN c.retry_offset = c.committed + 1 THEN c.batch_retry_count ELSE 0 END,
        p_error => c.last_error)
$$;

-- Whether an ack goes to _ack_individually. A cumulative lease from before a change of mode, or of a
-- conflating group, is acknowledged as it was delivered.
CREATE OR REPLACE FUNCTION queen._acks_individually(p_cursor queen.log_consumers, p_queue queen.queues)
RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT p_cursor.unfinished IS NOT NULL OR p_queue.ack_mode = 'individual' AND p_cursor.batch_end IS NULL
$$;

-- Whether a cursor delivers new messages. After a change of mode, those of the old mode finish first.
CREATE OR REPLACE FUNCTION queen._takes_new(c queen.log_consumers, q queen.queues) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT q.ack_mode = 'individual' AND c.shared = (q.ordering = 'none') $$;

-- The first offset that a cursor has never delivered.
CREATE OR REPLACE FUNCTION queen._first_new(c queen.log_consumers) RETURNS bigint
LANGUAGE sql IMMUTABLE AS $$ SELECT coalesce(c.delivered_to, c.committed) + 1 $$;

-- The number of the delivery of a cumulative batch that starts at p_first, from the cursor's fields of those names.
CREATE OR REPLACE FUNCTION queen._next_attempt(p_attempt_offset bigint, p_attempt_count integer, p_first bigint)
RETURNS integer
LANGUAGE sql IMMUTABLE AS $$ SELECT CASE WHEN p_attempt_offset = p_first THEN p_attempt_count + 1 ELSE 1 END $$;

-- How many leases have expired on the message at p_first of a cursor that has no live lease.
CREATE OR REPLACE FUNCTION queen._expiries_at(c queen.log_consumers, p_first bigint) RETURNS integer
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN c.attempt_offset = p_first THEN coalesce(c.expiries, 0) + (c.batch_end IS NOT NULL)::integer
                ELSE 0 END
$$;

-- Whether the next cumulative batch of a cursor begins with a message that has been delivered.
CREATE OR REPLACE FUNCTION queen._redelivers_next(c queen.log_consumers) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$ SELECT (greatest(c.attempt_offset, c.narrowed_to) > c.committed) IS TRUE $$;

-- Whether a cursor of a queue without ordering delivers new messages next. No limit holds it, none of its runs can be
-- visible, and nothing is left of another mode.
CREATE OR REPLACE FUNCTION queen._delivers_new_next(c queen.log_consumers, p_now timestamptz) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT c.full_until IS NULL AND NOT queen._is_limited(c, p_now) AND NOT queen._may_redeliver(c, p_now)
           AND coalesce(c.shared, c.lease_expires_at IS NULL AND c.attempt_offset IS NULL)
$$;
