-- What outlasts a run of a job. An entity is a job whose id has had a start call: its unread messages, message ids and
-- output pass to the next job with that id. functions/workflows/entities.sql starts those jobs.
--
-- A row of `mailboxes` has the latest start call, and the ids of the messages that earlier runs have read. A job that
-- has only continued has one for those ids. Whoever writes it holds the lock of the job, except for a purge.

-- Whether a job has unread messages that retention must keep. The planner inlines this.
CREATE OR REPLACE FUNCTION queen._keeps_messages(j queen.jobs) RETURNS boolean
LANGUAGE sql STABLE AS $$ SELECT j.is_entity IS TRUE AND queen._has_messages(j.run_id, 'unread') $$;

CREATE OR REPLACE FUNCTION queen._hands_over(j queen.jobs, q queen.queues) RETURNS boolean
LANGUAGE sql STABLE AS $$ SELECT j.is_entity IS TRUE AND NOT queen._is_past_retention(j, q, queen._clock()) $$;

CREATE OR REPLACE FUNCTION queen._message_hash(p_key text) RETURNS uuid
LANGUAGE sql IMMUTABLE AS $$ SELECT md5(p_key)::uuid $$;

-- Replaces the records of a job's read messages by their ids, of which it keeps the last 1,000.
CREATE OR REPLACE FUNCTION queen._remember_read_messages(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_ids uuid[];
BEGIN
    WITH gone AS (DELETE FROM queen.job_steps s WHERE s.run_id = j.run_id AND s.kind = 'read' RETURNING s.name, s.place)
    SELECT array_agg(queen._message_hash(g.name) ORDER BY g.place) INTO v_ids FROM gone g;
    IF v_ids IS NOT NULL THEN
        v_ids := (SELECT m.read_ids FROM queen.mailboxes m WHERE m.run_id = j.run_id) || v_ids;
        INSERT INTO queen.mailboxes (run_id, queue_id, was_active, read_ids)
        VALUES (j.run_id, j.queue_id, true, v_ids[cardinality(v_ids) - 999:])
        ON CONFLICT (run_id) DO UPDATE SET was_active = true, read_ids = excluded.read_ids;
    END IF;
END $$;

-- Whether the latest start call must follow a job. After a job that has neither read nor been sent a message, the next
-- one would read none either.
CREATE OR REPLACE FUNCTION queen._needs_successor(j queen.jobs) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN j.outcome IS NOT DISTINCT FROM 'completed' AND queen._keeps_messages(j) AND EXISTS (
        SELECT FROM queen.mailboxes m, queen.queues q
        WHERE m.run_id = j.run_id AND q.id = j.queue_id AND q.ack_mode = 'individual' AND m.payload IS NOT NULL
          AND (m.was_active OR queen._has_messages(j.run_id, 'read')));
END $$;

-- Follows a change of an entity's outcome or start call, or a message to one that is dead.
CREATE OR REPLACE FUNCTION queen._review_mailbox(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_goes_on boolean := queen._needs_successor(j);
    v_is_left boolean := j.outcome IS NOT NULL AND NOT v_goes_on AND queen._keeps_messages(j);
BEGIN
    PERFORM queen._ask_for_check(j.queue_id, j.run_id, false) WHERE v_goes_on;
    UPDATE queen.mailboxes m SET left_at = CASE WHEN v_is_left THEN queen._clock() END
    WHERE m.run_id = j.run_id AND v_is_left = (m.left_at IS NULL);
END $$;

CREATE OR REPLACE FUNCTION queen._end_succession(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.mailboxes m SET payload = NULL, encrypted = NULL WHERE m.run_id = j.run_id;
    PERFORM queen._review_mailbox(j);
END $$;

-- Ends an entity whose message has gone without an ack, so that it gives back a message that no handler has seen.
CREATE OR REPLACE FUNCTION queen._end_lost_entity(p_uid uuid) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    UPDATE queen.jobs k SET outcome = 'removed', finished_at = queen._clock()
    WHERE k.ctid = (SELECT j.ctid FROM queen.jobs j
                    WHERE j.run_id = p_uid
                      AND CASE WHEN j.outcome IS NULL THEN (queen._job_status(j)).state = 'removed' END
                    FOR UPDATE SKIP LOCKED);
END $$;

-- j is the row of an entity as it was before another job took its id.
CREATE OR REPLACE FUNCTION queen._hand_over(j queen.jobs) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_next queen.jobs := queen._with_run((SELECT k FROM queen.jobs k
                                          WHERE k.queue_id = j.queue_id AND k.job_id = j.job_id));
BEGIN
    PERFORM queen._end_lost_entity(j.run_id) WHERE j.outcome IS NULL;
    PERFORM queen._remember_read_messages(j);
    DELETE FROM queen.mailboxes m WHERE m.run_id = v_next.run_id;  -- a replay may have brought an older job back
    UPDATE queen.mailboxes m SET run_id = v_next.run_id, was_active = false, left_at = NULL WHERE m.run_id = j.run_id;
    DELETE FROM queen.job_steps s WHERE s.run_id = v_next.run_id AND s.name = ANY (ARRAY(
        SELECT u.name FROM queen.job_steps u WHERE u.run_id = j.run_id AND u.kind = 'unread'));
    UPDATE queen.job_steps s SET run_id = v_next.run_id WHERE s.run_id = j.run_id AND s.kind = 'unread';
    IF v_next.output_id IS NULL THEN
        j := queen._end_run_values(j);
        UPDATE queen.jobs k SET output_id = j.output_id, output_from = j.output_from, output_kept = j.output_kept,
                                earlier_runs = coalesce(j.earlier_runs, 0) + 1
        WHERE k.run_id = v_next.run_id;
        UPDATE queen.jobs k SET output_id = NULL, output_lease = NULL, output_steps = NULL, output_from = NULL,
                                output_kept = NULL
        WHERE k.run_id = j.run_id;
    END IF;
    UPDATE queen.jobs k SET is_entity = CASE WHEN k.run_id = v_next.run_id THEN true END
    WHERE k.run_id IN (j.run_id, v_next.run_id);
    DELETE FROM queen.jobs k WHERE k.run_id = j.run_id AND NOT queen._outlasts_its_id(j);
END $$;

-- Deletes the unread messages that the entities of a queue, or of one of its keys, had at p_until.
CREATE OR REPLACE FUNCTION queen._purge_mailboxes(p_qid uuid, p_key text, p_until timestamptz) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    v_uid uuid;
BEGIN
    PERFORM queen._end_lost_entity(m.run_id) FROM queen.mailboxes m
    WHERE m.queue_id = p_qid AND m."partition" = coalesce(p_key, m."partition");
    FOR v_uid IN SELECT m.run_id FROM queen.mailboxes m
                 WHERE m.queue_id = p_qid AND m."partition" = coalesce(p_key, m."partition")
                   AND queen._has_messages(m.run_id, 'unread') FOR UPDATE
    LOOP
        DELETE FROM queen.job_steps s WHERE s.ctid = ANY (ARRAY(  -- a locked one is being received
            SELECT u.ctid FROM queen.job_steps u WHERE u.run_id = v_uid AND u.kind = 'unread' AND u.at <= p_until
            FOR UPDATE SKIP LOCKED));
        UPDATE queen.mailboxes m SET left_at = NULL WHERE m.run_id = v_uid AND NOT queen._has_messages(v_uid, 'unread');
    END LOOP;
END $$;
