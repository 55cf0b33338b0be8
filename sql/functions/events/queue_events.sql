-- Records when something began to happen, and last happened, to a queue, for its conditions.

-- Records that something has just happened. It does not wait for another transaction that has updated the row.
-- Events are one incident if they are closer together than the longest time for which one counts.
CREATE OR REPLACE FUNCTION queen._note_event(p_qid uuid, p_kind text, p_group text DEFAULT '') RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM queen.queue_events e
               WHERE (e.queue_id, e.kind, e.consumer_group) = (p_qid, p_kind, p_group)) THEN
        UPDATE queen.queue_events e SET
            at = queen._clock(),
            since = CASE WHEN e.at > queen._clock() - interval '6 minutes' THEN least(e.since, e.at) END
        WHERE e.ctid = (SELECT l.ctid FROM queen.queue_events l
                        WHERE (l.queue_id, l.kind, l.consumer_group) = (p_qid, p_kind, p_group)
                          AND l.at NOT BETWEEN queen._clock() - interval '1 s' AND queen._clock()
                        FOR NO KEY UPDATE SKIP LOCKED);
    ELSIF pg_try_advisory_xact_lock(queen._lock_number('queue_event'), hashtext(p_qid || p_kind || p_group) & 127) THEN
        INSERT INTO queen.queue_events
        SELECT q.id, p_kind, p_group, queen._clock() FROM queen.queues q WHERE q.id = p_qid FOR KEY SHARE SKIP LOCKED
        ON CONFLICT DO NOTHING;
    END IF;
END $$;

-- p_errors has a text for each event, which is empty for most kinds.
CREATE OR REPLACE FUNCTION queen.note_events_v2(p_events queen.queue_event[], p_errors text[]) RETURNS void
LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
    v_new record;
BEGIN
    PERFORM queen._note_event(q.id, e.kind, e.consumer_group)
    FROM unnest(p_events) e,
         LATERAL (SELECT q.id FROM queen.queues q WHERE q.tenant_id = e.tenant AND q.name = e.queue LIMIT 1) q;
    -- These have a task in place of the group, and clients choose those names.
    DELETE FROM queen.queue_events o WHERE o.ctid = ANY (ARRAY(
        SELECT l.ctid FROM unnest(p_events) e, queen.queue_events l
        WHERE e.kind IN ('unknown_task', 'code_error') AND l.queue_id = (queen._queue(e.tenant, e.queue)).id
          AND l.kind = e.kind AND l.at < queen._clock() - interval '1 hour' FOR UPDATE OF l SKIP LOCKED));
    FOR v_new IN SELECT * FROM unnest(p_events, p_errors) AS n (tenant, queue, kind, subject, error) WHERE n.error <> ''
    LOOP
        UPDATE queen.queue_events e SET error = v_new.error
        WHERE e.ctid = (SELECT l.ctid FROM queen.queue_events l
                        WHERE l.queue_id = (queen._queue(v_new.tenant, v_new.queue)).id
                          AND (l.kind, l.consumer_group) = (v_new.kind, v_new.subject)
                        FOR NO KEY UPDATE SKIP LOCKED);
    END LOOP;
END $$;
