-- Counts the messages that retention removes before a group has finished them. The table is a leaf in the lock order.

-- Losses that are closer together than this are one incident.
CREATE OR REPLACE FUNCTION queen._loss_period() RETURNS interval
LANGUAGE sql IMMUTABLE AS $$ SELECT interval '1 hour' $$;

-- It skips a row that another step has locked, so that parallel steps never wait for each other.
CREATE OR REPLACE FUNCTION queen._note_loss(p_pid uuid, p_group text, p_messages bigint) RETURNS void
LANGUAGE plpgsql STRICT AS $$
DECLARE
    v_now    timestamptz := queen._clock();
    v_qid    uuid;
    v_cutoff timestamptz;
BEGIN
    IF p_messages <= 0 THEN
        RETURN;
    END IF;
    v_qid := (SELECT k.queue_id FROM queen.log_partition_keys k WHERE k.id = p_pid);
    v_cutoff := (SELECT v_now - make_interval(secs => queen._lifetime(q)) FROM queen.queues q WHERE q.id = v_qid);
    UPDATE queen.group_losses l SET
        at = v_now, total = l.total + p_messages, unlogged = l.unlogged + p_messages,
        cutoff = greatest(l.cutoff, v_cutoff),
        recent = p_messages + CASE WHEN l.at > v_now - queen._loss_period() THEN l.recent ELSE 0 END,
        since = CASE WHEN l.at > v_now - queen._loss_period() THEN least(l.since, l.at) END
    WHERE l.queue_id = v_qid AND l.consumer_group = p_group
      AND l.id = (SELECT o.id FROM queen.group_losses o WHERE o.queue_id = v_qid AND o.consumer_group = p_group
                  LIMIT 1 FOR UPDATE SKIP LOCKED);
    IF NOT FOUND THEN
        INSERT INTO queen.group_losses (queue_id, consumer_group, at, total, recent, unlogged, cutoff)
        SELECT q.id, p_group, v_now, p_messages, p_messages, p_messages, v_cutoff
        FROM queen.queues q WHERE q.id = v_qid FOR KEY SHARE SKIP LOCKED;
    END IF;
END $$;
