-- An operator's hold of a key. key_holds has it by name, and every claim obeys that table. The key's cursors also get a
-- deadline, so that nobody polls them. A claim renews a deadline that has passed.

CREATE OR REPLACE FUNCTION queen._has_hold(p_qid uuid, p_key text) RETURNS boolean
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN EXISTS (SELECT FROM queen.key_holds h WHERE h.queue_id = p_qid AND h.key = p_key COLLATE "C");
END $$;

-- The deadline for a cursor of a held key. The lock makes a release wait for this transaction, so that it finds the
-- deadline and ends it. If a release came first, the deadline is short. The day is a guess.
CREATE OR REPLACE FUNCTION queen._hold_deadline(p_pid uuid, p_now timestamptz) RETURNS timestamptz
LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM queen.log_partitions p,
                 LATERAL (SELECT FROM queen.key_holds h WHERE h.queue_id = p.queue_id AND h.key = p.name COLLATE "C"
                          FOR KEY SHARE SKIP LOCKED) h
    WHERE p.id = p_pid;
    RETURN p_now + CASE WHEN FOUND THEN interval '24 hours' ELSE interval '1 s' END;
END $$;
