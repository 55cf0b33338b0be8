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

-- The value of the option `weights`.
CREATE OR REPLACE FUNCTION queen._declared_weights(p_qid uuid) RETURNS jsonb
LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT coalesce(jsonb_object_agg(queen._pattern(w.key, w.prefix), w.weight), '{}')
            FROM queen.key_weights w WHERE w.queue_id = p_qid AND w.declared);
END $$;

CREATE OR REPLACE FUNCTION queen._is_weight(p_value jsonb) RETURNS boolean
LANGUAGE sql IMMUTABLE AS $$
    SELECT CASE WHEN jsonb_typeof(p_value) = 'number'
                THEN p_value::numeric BETWEEN 1 AND 1000 AND p_value::numeric % 1 = 0 ELSE false END
$$;

-- Why a value is not valid for the option `weights`; null if it is.
CREATE OR REPLACE FUNCTION queen._weights_error(p_weights jsonb, p_most bigint) RETURNS text
LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF jsonb_typeof(p_weights) <> 'object' THEN
        RETURN 'weights must be an object';
    END IF;
    RETURN (SELECT CASE WHEN count(*) > p_most THEN format('weights can have at most %s entries', p_most)
                        WHEN bool_or(octet_length(w.key) NOT BETWEEN 1 AND 255)
                        THEN 'weights must have keys of 1 to 255 bytes'
                        ELSE min(format('weights must be integers from 1 to 1000, got %s for "%s"', w.value, w.key))
                             FILTER (WHERE NOT queen._is_weight(w.value)) END
            FROM jsonb_each(p_weights) w);
END $$;

-- Replaces the declared weights of a locked queue.
CREATE OR REPLACE FUNCTION queen._declare_weights(p_qid uuid, p_weights jsonb) RETURNS void
LANGUAGE plpgsql AS $$
BEGIN
    DELETE FROM queen.key_weights w WHERE w.queue_id = p_qid AND w.declared;
    INSERT INTO queen.key_weights
    SELECT p_qid, queen._is_prefix(w.key), queen._key_of(w.key), true, w.value::numeric FROM jsonb_each(p_weights) w;
    PERFORM queen._update_key_flags(p_qid);
END $$;

-- Stores an operator's weight in a locked queue. Returns a validation error, or null.
CREATE OR REPLACE FUNCTION queen._set_weight(q queen.queues, p_key text, p_prefix boolean, p_weight jsonb) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    IF NOT queen._is_weight(p_weight) THEN
        RETURN 'weight must be an integer from 1 to 1000';
    ELSIF p_prefix AND queen._max_prefixes() <= (
            SELECT count(*) FROM queen.key_weights w
            WHERE w.queue_id = q.id AND w.prefix AND NOT w.declared AND w.key <> p_key COLLATE "C") THEN
        RETURN format('a queue can have weights for at most %s prefixes', queen._max_prefixes());
    END IF;
    INSERT INTO queen.key_weights VALUES (q.id, p_prefix, p_key, false, p_weight::numeric)
    ON CONFLICT (queue_id, prefix, key, declared) DO UPDATE SET weight = excluded.weight;
    RETURN NULL;
END $$;

-- The p_most heaviest weights of a queue.
CREATE OR REPLACE FUNCTION queen.key_weights_v1(p_tenant uuid, p_queue text, p_most integer)
RETURNS TABLE (declared boolean, prefix boolean, key text, weight integer)
LANGUAGE sql STABLE AS $$
    SELECT w.declared, w.prefix, w.key, w.weight::integer
    FROM queen.key_weights w
    WHERE w.queue_id = (SELECT q.id FROM queen.queues q WHERE q.tenant_id = p_tenant AND q.name = p_queue)
    ORDER BY w.weight DESC, w.key LIMIT p_most
$$;
