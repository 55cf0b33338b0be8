-- The weights of keys. SQL only stores them; the candidate source shares the workers by them.

-- An operator's weight beats a declared one. Within each kind, the key itself beats the longest prefix.
CREATE OR REPLACE FUNCTION queen._key_weight(q queen.queues, p_key text) RETURNS integer
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN coalesce((
        SELECT m.weight
        FROM (SELECT * FROM queen.key_weights w WHERE w.queue_id = q.id AND NOT w.prefix AND w.key = p_key COLLATE "C"
              UNION ALL
              SELECT * FROM queen.key_weights w
              WHERE w.queue_id = q.id AND w.prefix AND w.key <= p_key COLLATE "C" AND starts_with(p_key, w.key)) m
        ORDER BY m.declared, m.prefix, m.key DESC LIMIT 1), 1);
END $$;
